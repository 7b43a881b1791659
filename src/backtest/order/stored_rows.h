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
	HeapTuple	tuple;			/* the tuple that holds the values; NULL in a row read back from a
								 * spool */
	uint64		number;			/* in a row read back from a spool, the number that it was saved
								 * with */
	RaArrival	arrival;
	RaArrivalKind kind;
	RaInserter	inserter;
	bool		updated;		/* true if an UPDATE has written the row; see ra_stored_rows_find_updates() */

	/* sort keys among the rows of equal event time, most significant first; see order_ties() */
	uint64		rank;
	uint64		step;
	Size		key_order;
} RaStoredRow;

/*
 * Begin reading the rows with first <= event time < end.  The captured columns are read, and also
 * those in "extra".  If "arrivals" is NULL, every row gets the kind RA_ARRIVAL_HISTORY.  The caller
 * must be connected to SPI.  If "wanted" lists some RaRows, rows of entities that these do not look
 * up may be left out; entities and lookups must then be plain columns.
 */
extern RaStoredRows *ra_stored_rows_open(RaFeatureSet *fs, RaArrivals *arrivals,
										 const Bitmapset *extra, int64 first, int64 end,
										 const List *wanted);

/*
 * Like ra_stored_rows_open(), but read only the given stored row and the rows with the same event
 * time in the windows that it reads.
 */
extern RaStoredRows *ra_stored_rows_ties(RaFeatureSet *fs, RaArrivals *arrivals, const RaRow *row);
extern void ra_stored_rows_close(RaStoredRows *rows);

/*
 * Make the reader set RaStoredRow.updated for rows that were never captured, too.  This costs
 * another read of their pages.
 */
extern void ra_stored_rows_find_updates(RaStoredRows *rows);

/* Return the planner's estimate of the number of rows */
extern double ra_stored_rows_expected(const RaStoredRows *rows);

/* Read the next *n rows, which are valid until the next call.  *n is 0 at the end. */
extern const RaStoredRow *ra_stored_rows_next(RaStoredRows *rows, Size *n);

/* Return a row's captured columns without copying them, or the value of its i-th extra column */
extern RaRow ra_stored_row(const RaStoredRows *rows, const RaStoredRow *row);
extern Datum ra_stored_row_extra(const RaStoredRows *rows, const RaStoredRow *row, int i,
								 bool *isnull);

/* Append a row to a spool */
extern void ra_stored_row_save(const RaStoredRow *row, uint64 number, RaSpool *spool);

/*
 * Like ra_stored_rows_next(), but read the rows that ra_stored_row_save() wrote to a spool.  The
 * reader must have been closed.
 */
extern const RaStoredRow *ra_stored_rows_restore(RaStoredRows *rows, RaSpool *spool, Size *n);

#endif							/* RA_STORED_ROWS_H */
