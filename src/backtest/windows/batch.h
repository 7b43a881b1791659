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
 * Begin to write to the spools in partitions[], and set job->batch_rows.  A spool that is NULL is
 * created when it is needed, in the current memory context and resource owner.
 */
extern RaBatch *ra_batch(RaWindowJob *job, FileSet *files, RaSpool *partitions[RA_PARTITIONS]);

/* Call this before the visits of each row, with its number.  It may write the earlier ones. */
extern void ra_batch_begin_row(RaBatch *batch, uint64 row);

/* Add a copy of a visit */
extern void ra_batch_add(RaBatch *batch, const RaVisit *visit);

/* Write the remaining visits, and free the batch */
extern void ra_batch_end(RaBatch *batch);

#endif							/* RA_BATCH_H */
