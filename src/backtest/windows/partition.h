/*
 * partition.h
 *	  Computes the features of one partition, window by window.
 */
#ifndef RA_PARTITION_H
#define RA_PARTITION_H

#include "postgres.h"

#include "backtest/spill/spool.h"
#include "backtest/windows/job.h"

typedef struct RaPartitions RaPartitions;

/* Prepare this process to compute partitions, one after another, and to add to *findings */
extern RaPartitions *ra_partitions_begin(const RaWindowJob *job, RaFindings *findings);
extern void ra_partitions_end(RaPartitions *state);

/*
 * Carry out the visits, which are RaBlocks in row order, and end their spool.  Appends
 * RaBlocks of RaCells and RaResults to "results" in the same order.  No expression is evaluated.
 */
extern void ra_partition_compute(RaPartitions *state, RaSpool *visits, RaSpool *results);

#endif							/* RA_PARTITION_H */
