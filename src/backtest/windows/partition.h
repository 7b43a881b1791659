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
 * Run the second pass: replace each partition's spool of visits with a spool of results, ready for
 * reading.  The spool of an empty partition is NULL.  Returns the causes for warnings that were
 * found.  This evaluates no user expressions.
 */
extern RaFindings ra_compute_partitions(const RaWindowJob *job, FileSet *files,
										RaSpool *spools[RA_PARTITIONS]);

#endif							/* RA_PARTITION_H */
