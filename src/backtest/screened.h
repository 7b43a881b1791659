/*
 * screened.h
 *	  Finds the rows for which a screen may have seen other events than a backtest does.
 */
#ifndef RA_SCREENED_H
#define RA_SCREENED_H

#include "postgres.h"

#include "backtest/doubts.h"
#include "backtest/order/stored_rows.h"

typedef struct RaScreened RaScreened;

/*
 * Begin to collect findings in *doubts.  Returns NULL if there can be none: the stream has no
 * screen or no windows, or the order of arrival is ignored.  "serial" is an integer column of the
 * key, or 0.
 */
extern RaScreened *ra_screened_begin(RaDoubts *doubts, AttrNumber serial);

/* Return the event time up to which rows must be passed.  It can be after the end of the period. */
extern int64 ra_screened_end(const RaScreened *screened);

/*
 * Check the next stored row or refused attempt, in the backtest's order.  "serial" is the value of
 * that column.  "position" is that of the commit that recorded the attempt.
 */
extern void ra_screened_row(RaScreened *screened, const RaStoredRow *stored, const RaRow *row,
							int64 serial);
extern void ra_screened_attempt(RaScreened *screened, const RaRow *row, uint64 position);

#endif							/* RA_SCREENED_H */
