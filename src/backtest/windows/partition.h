/*
 * partition.h
 *	  Computes the features of one partition, window by window.
 */
#ifndef RA_PARTITION_H
#define RA_PARTITION_H

#include "postgres.h"

#include "backtest/windows/job.h"
#include "backtest/windows/spool.h"

/*
 * The features that a row reads through one lookup.  Each of RaNeeded.in_partitions follows as
 * datumSerialize() writes it.  For a feature with "last", that is a bytea with the rows that
 * ra_last_read() has copied, after their number as a uint32.
 */
typedef struct RaResult
{
	int32		vl_len_;		/* see ra_spool_append() */
	int16		lookup;
	bool		screened;		/* the visit had RA_VISIT_SCREENED */
	bool		known;			/* false: the numbers do not fit a window, and nothing follows */
	uint64		row;
	char		values[FLEXIBLE_ARRAY_MEMBER];
} RaResult;

/* Return the partition of a window */
static inline int
ra_partition_of(int entity, RaEntityHash hash)
{
	return (int) ((hash.h[1] + entity) % RA_PARTITIONS);
}

typedef struct RaPartitions RaPartitions;

/* Prepare this process to compute partitions, one after another, and to add to *findings */
extern RaPartitions *ra_partitions_begin(const RaWindowJob *job, RaFindings *findings);
extern void ra_partitions_end(RaPartitions *state);

/*
 * Carry out the visits, which are in the order of their rows, and end their spool.  Appends the
 * RaResults to "results" in the same order.  No expression is evaluated.
 */
extern void ra_partition_compute(RaPartitions *state, RaSpool *visits, RaSpool *results);

#endif							/* RA_PARTITION_H */
