/*
 * partitions.c
 *	  Reads tables with many partitions without locking all of them.
 *
 * A query locks each partition that it touches, and its indexes, until the transaction ends.  The
 * server's lock table has a limited size and is shared by all sessions.  And a payment must not
 * wait for the maintenance of a partition that is older than its windows.
 */
#include "postgres.h"

#include "access/table.h"
#include "access/twophase.h"
#include "miscadmin.h"
#include "nodes/parsenodes.h"
#include "partitioning/partbounds.h"
#include "partitioning/partdesc.h"
#include "storage/lmgr.h"
#include "storage/lock.h"
#include "utils/partcache.h"
#include "utils/rel.h"

#include "features/define/feature.h"
#include "features/load/partitions.h"

/* A query that may read more partitions is planned each time */
#define FEW_PARTITIONS	16

static bool is_by_time(const RaFeatureSet *fs, Relation rel, PartitionBoundInfo bounds);

/*
 * A custom plan knows the time range, and locks only the partitions that it reads.  A generic plan
 * avoids repeated planning, but locks all partitions that its constant conditions leave.  So it
 * gets the start of the first partition that is needed as a constant.
 */
RaPartitionPlan
ra_partitions_plan(const RaFeatureSet *fs, int64 from, bool lock)
{
	Relation	rel = table_open(fs->relid, AccessShareLock);
	RaPartitionPlan plan = {CURSOR_OPT_GENERIC_PLAN, PG_INT64_MIN};
	PartitionDesc partitions = rel->rd_rel->relkind == RELKIND_PARTITIONED_TABLE ?
		RelationGetPartitionDesc(rel, true) : NULL;
	PartitionBoundInfo bounds = partitions != NULL ? partitions->boundinfo : NULL;
	List	   *needed = NIL;
	ListCell   *lc;

	if (is_by_time(fs, rel, bounds))
	{
		/* indexes[i + 1] is the partition that starts at bound i, or -1 */
		for (int i = bounds->ndatums - 1; i >= 0 && plan.floor == PG_INT64_MIN; i--)
		{
			int64		start;

			if (bounds->indexes[i + 1] >= 0)
				needed = lappend_int(needed, bounds->indexes[i + 1]);
			if (bounds->kind[i][0] == PARTITION_RANGE_DATUM_VALUE &&
				ra_time_value(fs, bounds->datums[i][0], &start) && start <= from)
				plan.floor = start;
		}
		if (bounds->default_index >= 0)
			needed = lappend_int(needed, bounds->default_index);
	}
	else
	{
		for (int i = 0; bounds != NULL && i < partitions->nparts; i++)
			needed = lappend_int(needed, i);
	}
	foreach(lc, needed)
	{
		if (list_length(needed) > FEW_PARTITIONS || !partitions->is_leaf[lfirst_int(lc)])
			plan = (RaPartitionPlan) {CURSOR_OPT_CUSTOM_PLAN, PG_INT64_MIN};
	}

	/* the descriptor stays valid while the table is open, even if a lock invalidates it */
	foreach(lc, lock && plan.options == CURSOR_OPT_GENERIC_PLAN ? needed : NIL)
	{
		if (!ConditionalLockRelationOid(partitions->oids[lfirst_int(lc)], AccessShareLock))
			ereport(ERROR,
					(errcode(ERRCODE_LOCK_NOT_AVAILABLE),
					 errmsg("could not obtain lock on a partition of table \"%s\"",
							RelationGetRelationName(rel))));
	}
	list_free(needed);
	table_close(rel, AccessShareLock);
	return plan;
}

/* Is the table partitioned by ranges of the event time?  "bounds" is NULL without partitions. */
static bool
is_by_time(const RaFeatureSet *fs, Relation rel, PartitionBoundInfo bounds)
{
	return bounds != NULL && bounds->strategy == PARTITION_STRATEGY_RANGE && fs->time_attno != 0 &&
		RelationGetPartitionKey(rel)->partattrs[0] == fs->time_attno;
}

/*
 * Windows are normally read to the table's end, so that they are complete for later events.  For a
 * very old event, as when history is loaded, that may mean thousands of partitions.  In that case
 * the window is not cached, and each event reads only its own time range.
 */
int64
ra_partitions_horizon(const RaFeatureSet *fs)
{
	Relation	rel = table_open(fs->relid, AccessShareLock);
	int64		horizon = PG_INT64_MIN;

	if (rel->rd_rel->relkind == RELKIND_PARTITIONED_TABLE)
	{
		PartitionBoundInfo bounds = RelationGetPartitionDesc(rel, true)->boundinfo;

		/* a partition takes a lock, and each of its indexes; most of the room is left to others */
		int64		most = (int64) max_locks_per_xact * (MaxBackends + max_prepared_xacts) / 3 /
			(1 + list_length(RelationGetIndexList(rel)));

		if (is_by_time(fs, rel, bounds) && bounds->ndatums > most)
		{
			int			i = bounds->ndatums - 1 - (int) most;

			if (bounds->kind[i][0] != PARTITION_RANGE_DATUM_VALUE ||
				!ra_time_value(fs, bounds->datums[i][0], &horizon))
				horizon = PG_INT64_MIN;
		}
	}
	table_close(rel, AccessShareLock);
	return horizon;
}
