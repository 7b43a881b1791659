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

/* The output of the first pass.  The spools are still open for writing. */
typedef struct RaSplit
{
	RaSpool    *partitions[RA_PARTITIONS];	/* each partition's spool of visits; NULL if there are none */
	RaSpool    *resident;		/* the visits that change the windows of resident.c */
	RaSpool    *rows;			/* the rows of the period, and earlier ones for hops() */
	RaStoredRows *reader;		/* the reader of the table; it is closed, but can restore the spooled rows */
	bool	   *varies;			/* by entity, true if it has visits with RA_VISIT_SCREENED */
	uint64		nrows;			/* number of rows that were read */
	uint64		nspooled;		/* number of rows in the spool "rows" */
	uint64		nvisits;
} RaSplit;

/*
 * Read the rows that are needed for the period of doubts->history, and evaluate their entities and
 * measures.  The caller sets fs, needed and progress in *job, and this function sets the other
 * fields.  "share" is the estimated fraction of the backtest's time that this pass takes.  The
 * caller must be connected to SPI.
 */
extern RaSplit ra_split_rows(RaWindowJob *job, RaDoubts *doubts, RaSourceWindows *sources,
							 FileSet *files, double share);

#endif							/* RA_SPLIT_H */
