/*
 * partition.h
 *	  Computes the features of one partition, window by window.
 */
#ifndef RA_PARTITION_H
#define RA_PARTITION_H

#include "postgres.h"

#include "backtest/spill/spool.h"
#include "backtest/windows/job.h"

/*
 * Replace each partition's spool of visits by one of its results, ready for reading.  A spool is
 * NULL if the partition is empty.  No expression is evaluated.
 */
extern RaFindings ra_compute_partitions(const RaWindowJob *job, FileSet *files,
										RaSpool *spools[RA_PARTITIONS]);

#endif							/* RA_PARTITION_H */
