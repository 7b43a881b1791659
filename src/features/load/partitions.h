/*
 * partitions.h
 *	  Reads tables with many partitions without locking all of them.
 */
#ifndef RA_PARTITIONS_H
#define RA_PARTITIONS_H

#include "features/define/featureset.h"

/* How to plan a query that is kept */
typedef struct RaPartitionPlan
{
	int			options;		/* CURSOR_OPT_* flags for the planner */
	int64		floor;			/* bound for an added condition "time >= floor"; PG_INT64_MIN for none */
} RaPartitionPlan;

/*
 * Return how to plan a query that reads no rows before "from".  With "lock", also lock the
 * partitions of a generic plan, and raise "lock not available" instead of waiting for one.
 */
extern RaPartitionPlan ra_partitions_plan(const RaFeatureSet *fs, int64 from, bool lock);

/*
 * Return the earliest time from which a window may be read to the table's end without touching too
 * many partitions, or PG_INT64_MIN if there is no limit.
 */
extern int64 ra_partitions_horizon(const RaFeatureSet *fs);

#endif							/* RA_PARTITIONS_H */
