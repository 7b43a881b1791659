/*
 * rewritten.c
 *	  Detects that a snapshot is too old to read a table.
 *
 * TRUNCATE and rewrites ignore snapshots: to an earlier one, the reloaded table looks empty.  A
 * query avoids that by locking its tables before it takes its snapshot, but references and sources
 * are locked later.  TRUNCATE and rewrites update the table's row in pg_class, so we detect them by
 * comparing that row's xmin with the snapshot.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "access/table.h"
#include "access/transam.h"
#include "access/xact.h"
#include "catalog/pg_class.h"
#include "partitioning/partdesc.h"
#include "storage/lmgr.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"

#include "features/eval/budget.h"
#include "features/table/rewritten.h"

static bool partition_rewritten_after(Oid relid, Snapshot snapshot);


bool
ra_rewritten_after(Oid relid, Snapshot snapshot)
{
	HeapTuple	tuple = SearchSysCache1(RELOID, ObjectIdGetDatum(relid));
	TransactionId xmin;
	bool		partitioned;

	if (!HeapTupleIsValid(tuple))
		return false;
	xmin = HeapTupleHeaderGetXmin(tuple->t_data);
	partitioned = ((Form_pg_class) GETSTRUCT(tuple))->relkind == RELKIND_PARTITIONED_TABLE;
	ReleaseSysCache(tuple);
	if (partitioned)
		return partition_rewritten_after(relid, snapshot);

	/* a cached row is not frozen with the stored one, so a very old ID can look recent */
	return TransactionIdIsNormal(xmin) && TransactionIdFollowsOrEquals(xmin, snapshot->xmin) &&
		TransactionIdPrecedes(xmin, ReadNextTransactionId()) &&
		!TransactionIdIsCurrentTransactionId(xmin) && XidInMVCCSnapshot(xmin, snapshot);
}

/*
 * Like ra_rewritten_after(), for the partitions of a table.  Returns false if the table cannot be locked at
 * once: it is being changed right now, and reading it will wait.
 */
static bool
partition_rewritten_after(Oid relid, Snapshot snapshot)
{
	Relation	rel;
	PartitionDesc desc;
	List	   *partitions = NIL;
	bool		rewritten = false;
	ListCell   *lc;

	if (!ConditionalLockRelationOid(relid, AccessShareLock))
		return false;
	rel = try_table_open(relid, NoLock);
	if (rel == NULL)
		return false;
	desc = RelationGetPartitionDesc(rel, true);
	for (int i = 0; i < desc->nparts; i++)
		partitions = lappend_oid(partitions, desc->oids[i]);
	table_close(rel, AccessShareLock);

	foreach(lc, partitions)
		rewritten = rewritten || ra_rewritten_after(lfirst_oid(lc), snapshot);
	list_free(partitions);
	return rewritten;
}

Snapshot
ra_snapshot_for_table(Oid relid, Snapshot snapshot)
{
	/*
	 * Keep the snapshot: the worker has checked its tables (rules/load/catalog/locks.c), and a parallel query cannot
	 * take another.
	 */
	if (ra_budget_in_worker() || IsInParallelMode())
		return snapshot;
	LockRelationOid(relid, AccessShareLock);
	return ra_rewritten_after(relid, snapshot) ? GetLatestSnapshot() : snapshot;
}
