/*
 * split.h
 *	  The first pass of a backtest: reads the rows, and splits their visits into partitions.
 */
#ifndef RA_SPLIT_H
#define RA_SPLIT_H

#include "postgres.h"

#include "backtest/order/stored_rows.h"
#include "backtest/spill/spool.h"
#include "backtest/windows/job.h"
#include "features/compute/source.h"

/* What the first pass leaves.  The spools are still open for writing. */
typedef struct RaSplit
{
	RaSpool    *partitions[RA_PARTITIONS];	/* each partition's spool of visits; NULL if there are none */
	RaSpool    *resident;		/* the visits that change the windows that the session keeps */
	RaSpool    *rows;			/* the rows of the period, and earlier ones for hops() */
	RaStoredRows *reader;		/* the reader of the table; it is closed, but can restore the spooled rows */
	bool	   *varies;			/* by entity, true if it has visits with RA_VISIT_SCREENED */
	uint64		nrows;			/* number of rows that were read */
	uint64		nspooled;		/* number of rows in the spool "rows" */
	uint64		nvisits;
} RaSplit;

/*
 * Read the rows that the period of doubts->history needs, and evaluate their entities and measures.
 * The caller has set fs, needed and progress in *job, and this sets the rest.  "share" is the part
 * of the backtest's time that this will take.  The caller must be connected to SPI.
 */
extern RaSplit ra_split_rows(RaWindowJob *job, RaDoubts *doubts, RaSourceWindows *sources,
							 FileSet *files, double share);

#endif							/* RA_SPLIT_H */
