/*
 * partitions.c
 *	  Reads tables with many partitions without locking all of them.
 *
 * A query locks each partition that it touches, and its indexes, until the transaction ends.  The
 * server's lock table has a limited size and is shared by all sessions.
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

#include "features/feature.h"
#include "features/load/partitions.h"

/* Of a table with more partitions, only those that a window needs are touched */
#define FEW_PARTITIONS	16

static bool has_many_partitions(Relation rel);

/*
 * A generic plan avoids repeated planning, but locks all partitions.  A custom plan knows the time
 * range, and locks only the partitions that it reads.
 */
int
ra_partitions_plan_options(const RaFeatureSet *fs)
{
	Relation	rel = table_open(fs->relid, AccessShareLock);
	bool		many = rel->rd_rel->relkind == RELKIND_PARTITIONED_TABLE && has_many_partitions(rel);

	table_close(rel, AccessShareLock);
	return many ? CURSOR_OPT_CUSTOM_PLAN : CURSOR_OPT_GENERIC_PLAN;
}

void
ra_partitions_lock_nowait(const RaFeatureSet *fs)
{
	Relation	rel = table_open(fs->relid, AccessShareLock);

	if (rel->rd_rel->relkind == RELKIND_PARTITIONED_TABLE && !has_many_partitions(rel))
	{
		PartitionDesc partitions = RelationGetPartitionDesc(rel, true);

		/* the descriptor stays valid while the table is open, even if a lock invalidates it */
		for (int i = 0; i < partitions->nparts; i++)
		{
			if (!ConditionalLockRelationOid(partitions->oids[i], AccessShareLock))
				ereport(ERROR,
						(errcode(ERRCODE_LOCK_NOT_AVAILABLE),
						 errmsg("could not obtain lock on a partition of table \"%s\"",
								RelationGetRelationName(rel))));
		}
	}
	table_close(rel, AccessShareLock);
}

/* Does the partitioned table have more than a few partitions, or more than one level of them? */
static bool
has_many_partitions(Relation rel)
{
	PartitionDesc partitions = RelationGetPartitionDesc(rel, true);
	bool		many = partitions->nparts > FEW_PARTITIONS;

	for (int i = 0; i < partitions->nparts && !many; i++)
		many = !partitions->is_leaf[i];
	return many;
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
		PartitionKey key = RelationGetPartitionKey(rel);
		PartitionBoundInfo bounds = RelationGetPartitionDesc(rel, true)->boundinfo;

		/* a partition takes a lock, and each of its indexes; most of the room is left to others */
		int64		most = (int64) max_locks_per_xact * (MaxBackends + max_prepared_xacts) / 3 /
			(1 + list_length(RelationGetIndexList(rel)));

		if (bounds != NULL && bounds->strategy == PARTITION_STRATEGY_RANGE &&
			key->partattrs[0] == fs->time_attno && bounds->ndatums > most)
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
