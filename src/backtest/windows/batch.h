/*
 * batch.h
 *	  Collects the visits of consecutive rows, and writes them to the partitions as blocks.
 */
#ifndef RA_BATCH_H
#define RA_BATCH_H

#include "postgres.h"

#include "backtest/spill/spool.h"
#include "backtest/windows/job.h"
#include "backtest/windows/visit.h"

typedef struct RaBatch RaBatch;

/*
 * Create a batch that writes visits to the spools in partitions[], and set job->batch_rows.  A
 * spool that is NULL is created on first use, in the memory context and resource owner that are
 * current now.
 */
extern RaBatch *ra_batch(RaWindowJob *job, FileSet *files, RaSpool *partitions[RA_PARTITIONS]);

/*
 * Begin the row with this number, before adding its visits.  If the batch is full, this first
 * writes out the visits of the earlier rows.
 */
extern void ra_batch_begin_row(RaBatch *batch, uint64 row);

/* Add a copy of a visit */
extern void ra_batch_add(RaBatch *batch, const RaVisit *visit);

/* Write the remaining visits, and free the batch */
extern void ra_batch_end(RaBatch *batch);

#endif							/* RA_BATCH_H */
