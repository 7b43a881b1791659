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
 * Run the first two passes: read the rows that doubts->history needs, and compute most of the
 * needed features.  Sets *reader to the reader to use with ra_stored_row().  *doubts is complete
 * only after ra_past_features_next() has been called for all rows.  The caller must be connected to
 * SPI.
 */
extern RaPastFeatures *ra_past_features(RaDoubts *doubts, const RaNeeded *needed,
										RaSourceWindows *sources, RaProgress *progress,
										const RaStoredRows **reader);

/* Return the next *n rows, which are valid until the next call.  *n is 0 at the end. */
extern const RaStoredRow *ra_past_features_rows(RaPastFeatures *past, Size *n);

/*
 * Make the next row from ra_past_features_rows() the current one.  It may be earlier than the
 * tested period.  "now" has its present values.  Its features are allocated in the current memory
 * context.
 */
extern void ra_past_features_next(RaPastFeatures *past, const RaStoredRow *stored,
								  const RaRow *now);

/*
 * Store the current row and its needed features in the feature set's slots; some features may be
 * left in *deferred instead.  "row" is the row with its label hidden.  If "screened" is true, the
 * columns that were set after it was first scored (RaUnseen) are hidden too.  The caller must have
 * begun an RaTrial.
 */
extern void ra_past_features_store(RaPastFeatures *past, const RaRow *row, bool screened,
								   RaDeferred *deferred);

/* Delete the temporary files */
extern void ra_past_features_end(RaPastFeatures *past);

#endif							/* RA_PAST_FEATURES_H */
