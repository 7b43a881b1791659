/*
 * stored_rows.h
 *	  Reads a stream's table in the order in which a backtest scores its rows.
 */
#ifndef RA_STORED_ROWS_H
#define RA_STORED_ROWS_H

#include "postgres.h"

#include "backtest/order/arrival.h"
#include "backtest/spill/spool.h"
#include "features/define/feature.h"

typedef struct RaStoredRows RaStoredRows;

typedef struct RaStoredRow
{
	Datum	   *values;			/* values of the query's columns */
	bool	   *nulls;
	HeapTuple	tuple;			/* the tuple that holds the values; NULL in a restored row */
	uint64		number;			/* in a restored row, the number that it was saved with */
	RaArrival	arrival;
	RaArrivalKind kind;
	RaInserter	inserter;
	bool		updated;		/* true if an UPDATE has written the row; see ra_stored_rows_find_updates() */

	/* position among the rows with its event time */
	uint64		rank;
	uint64		step;
	Size		key_order;
} RaStoredRow;

/*
 * Begin reading the rows with first <= event time < end: their captured columns, and the "extra"
 * ones.  If "arrivals" is NULL, all rows count as history.  The caller must be connected to SPI.
 */
extern RaStoredRows *ra_stored_rows_open(RaFeatureSet *fs, RaArrivals *arrivals,
										 const Bitmapset *extra, int64 first, int64 end);

/* Likewise for a stored row, and the rows with its event time in the windows that it reads */
extern RaStoredRows *ra_stored_rows_ties(RaFeatureSet *fs, RaArrivals *arrivals, const RaRow *row);
extern void ra_stored_rows_close(RaStoredRows *rows);

/* Set RaStoredRow.updated also for rows that were never captured, which reads their pages again */
extern void ra_stored_rows_find_updates(RaStoredRows *rows);

/* Return the planner's estimate of the number of rows */
extern double ra_stored_rows_expected(const RaStoredRows *rows);

/* Read the next *n rows, which are valid until the next call.  *n is 0 at the end. */
extern const RaStoredRow *ra_stored_rows_next(RaStoredRows *rows, Size *n);

/* Return the captured columns of a row, without copying them, or its i-th extra column */
extern RaRow ra_stored_row(const RaStoredRows *rows, const RaStoredRow *row);
extern Datum ra_stored_row_extra(const RaStoredRows *rows, const RaStoredRow *row, int i,
								 bool *isnull);

/* Append a row to a spool */
extern void ra_stored_row_save(const RaStoredRow *row, uint64 number, RaSpool *spool);

/* Like ra_stored_rows_next(), but read saved rows.  The reader must have been closed. */
extern const RaStoredRow *ra_stored_rows_restore(RaStoredRows *rows, RaSpool *spool, Size *n);

#endif							/* RA_STORED_ROWS_H */
