/*
 * replayed_rows.h
 *	  Remembers the rows that a backtest has replayed, for as long as they are in a window.
 */
#ifndef RA_REPLAYED_ROWS_H
#define RA_REPLAYED_ROWS_H

#include "postgres.h"

#include "features/feature.h"

typedef struct RaReplayedRows RaReplayedRows;

/* Create an empty set in the current memory context.  It keeps each row for at least "span". */
extern RaReplayedRows *ra_replayed_rows(int64 span);

/* Add a row and the number of its arrival, or 0 if that is uncertain.  Rows come in time order. */
extern void ra_replayed_rows_add(RaReplayedRows *seen, const RaRow *row, uint64 number);

/* Has the row been added?  If so, *number is set to the number of its arrival. */
extern bool ra_replayed_rows_find(RaReplayedRows *seen, const RaRow *row, uint64 *number);

#endif							/* RA_REPLAYED_ROWS_H */
