/*
 * parallel.h
 *	  Computes the partitions of a backtest, with parallel workers if that is worth it.
 */
#ifndef RA_PARALLEL_H
#define RA_PARALLEL_H

#include "postgres.h"

#include "storage/dsm.h"
#include "storage/shm_toc.h"

#include "backtest/spill/files.h"
#include "backtest/spill/spool.h"
#include "backtest/windows/job.h"

/*
 * Replace each partition's spool of visits by one of its results, ready for reading.  A spool is
 * NULL if the partition is empty.  "rows" is the number of rows that the visits come from.
 */
extern RaFindings ra_compute_partitions(RaWindowJob *job, RaBacktestFiles files,
										RaSpool *spools[RA_PARTITIONS], uint64 rows);

extern PGDLLEXPORT void ra_parallel_main(dsm_segment *segment, shm_toc *toc);

#endif							/* RA_PARALLEL_H */
