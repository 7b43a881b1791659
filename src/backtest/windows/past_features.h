/*
 * past_features.h
 *	  The features that stored rows had when they arrived.
 */
#ifndef RA_PAST_FEATURES_H
#define RA_PAST_FEATURES_H

#include "postgres.h"

#include "backtest/order/stored_rows.h"
#include "backtest/replay/progress.h"
#include "backtest/warnings/doubts.h"
#include "backtest/windows/cells.h"
#include "backtest/windows/needed.h"
#include "features/compute/source.h"

typedef struct RaPastFeatures RaPastFeatures;

/*
 * Read the rows for doubts->history, and compute most of the needed features.  *doubts is complete
 * once all rows are passed.  *reader is set for ra_stored_row().  The caller must be connected
 * to SPI.
 */
extern RaPastFeatures *ra_past_features(RaDoubts *doubts, const RaNeeded *needed,
										RaSourceWindows *sources, RaProgress *progress,
										const RaStoredRows **reader);

/* Return the next *n rows, which are valid until the next call.  *n is 0 at the end. */
extern const RaStoredRow *ra_past_features_rows(RaPastFeatures *past, Size *n);

/*
 * Move on to the next of those rows, which may lie before the period.  Its features are allocated
 * in the current memory context.
 */
extern void ra_past_features_pass(RaPastFeatures *past, const RaStoredRow *stored,
								  const RaRow *now);

/*
 * Store the current row and its needed features in the slots of the feature set, or in *deferred.
 * "row" lacks the label and, if "screened" is set, the unseen columns.  A trial must be under way.
 */
extern void ra_past_features_store(RaPastFeatures *past, const RaRow *row, bool screened,
								   RaDeferred *deferred);

/* Delete the temporary files */
extern void ra_past_features_end(RaPastFeatures *past);

#endif							/* RA_PAST_FEATURES_H */
