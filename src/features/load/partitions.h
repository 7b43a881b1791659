/*
 * partitions.h
 *	  Reads tables with many partitions without locking all of them.
 */
#ifndef RA_PARTITIONS_H
#define RA_PARTITIONS_H

#include "features/featureset.h"

/* Return the CURSOR_OPT_* flags for planning a query that reads windows */
extern int	ra_partitions_plan_options(const RaFeatureSet *fs);

/*
 * Lock the partitions that a generic plan would lock, and raise "lock not available" instead of
 * waiting for one.  Does nothing for a table that is read with custom plans.
 */
extern void ra_partitions_lock_nowait(const RaFeatureSet *fs);

/*
 * Return the earliest time from which a window may be read to the table's end without touching too
 * many partitions, or PG_INT64_MIN if there is no limit.
 */
extern int64 ra_partitions_horizon(const RaFeatureSet *fs);

#endif							/* RA_PARTITIONS_H */
