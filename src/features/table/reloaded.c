/*
 * reloaded.c
 *	  Fails an expression whose function reads a table that was reloaded after its snapshot.
 *
 * Such a table looks empty (see table/rewritten.c), so a blocked card would pass unnoticed.  A
 * reference can take a newer snapshot, but a user's function cannot.  The error has the SQLSTATE
 * of a lock timeout: a screen then applies on_failure, and the worker tries again.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/heapam.h"
#include "access/htup_details.h"
#include "catalog/pg_class.h"
#include "catalog/pg_inherits.h"
#include "executor/executor.h"
#include "utils/fmgroids.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

#include "features/eval/budget.h"
#include "features/table/reloaded.h"
#include "features/table/rewritten.h"

/* How many rows are read to tell a reload from VACUUM FULL */
#define SAMPLE_ROWS 1000

static ExecutorStart_hook_type prev_executor_start = NULL;

static void executor_start(QueryDesc *query, int eflags);
static bool has_new_file(Relation rel, Snapshot snapshot);
static bool has_only_new_rows(Relation rel, Snapshot snapshot);


void
ra_reloaded_init(void)
{
	prev_executor_start = ExecutorStart_hook;
	ExecutorStart_hook = executor_start;
}

/* Check the tables of a query that an expression runs */
static void
executor_start(QueryDesc *query, int eflags)
{
	if (prev_executor_start)
		prev_executor_start(query, eflags);
	else
		standard_ExecutorStart(query, eflags);
	if (ra_culprit == NULL || query->snapshot == InvalidSnapshot ||
		!IsMVCCSnapshot(query->snapshot))
		return;

	for (Index i = 0; i < query->estate->es_range_table_size; i++)
	{
		Relation	rel = query->estate->es_relations[i];

		if (rel != NULL && rel->rd_tableam == GetHeapamTableAmRoutine() &&
			ra_rewritten_after(RelationGetRelid(rel), query->snapshot) &&
			has_new_file(rel, query->snapshot) && has_only_new_rows(rel, query->snapshot))
			ereport(ERROR,
					(errcode(ERRCODE_LOCK_NOT_AVAILABLE),
					 errmsg("table \"%s\" was reloaded by a concurrent transaction",
							RelationGetRelationName(rel)),
					 errdetail("It would look empty to \"%s\".", ra_culprit->name),
					 errhint("Reload it with DELETE instead of TRUNCATE.")));
	}
}

/* Is the table's file newer than the snapshot?  GRANT, for example, keeps the file. */
static bool
has_new_file(Relation rel, Snapshot snapshot)
{
	Relation	pg_class = table_open(RelationRelationId, AccessShareLock);
	ScanKeyData key;
	SysScanDesc scan;
	HeapTuple	tuple;
	bool		differs;

	ScanKeyInit(&key, Anum_pg_class_oid, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(RelationGetRelid(rel)));
	scan = systable_beginscan(pg_class, ClassOidIndexId, true, snapshot, 1, &key);
	tuple = systable_getnext(scan);

	/* a new table may replace a dropped one, but a new partition or child only adds rows */
	differs = tuple == NULL ? !has_superclass(RelationGetRelid(rel)) :
		((Form_pg_class) GETSTRUCT(tuple))->relfilenode != rel->rd_rel->relfilenode;
	systable_endscan(scan);
	table_close(pg_class, AccessShareLock);
	return differs;
}

/* Are the first rows all newer than the snapshot?  Those of VACUUM FULL or COPY FREEZE are not. */
static bool
has_only_new_rows(Relation rel, Snapshot snapshot)
{
	TableScanDesc scan = table_beginscan_strat(rel, SnapshotAny, 0, NULL, false, false);
	HeapTuple	tuple;
	bool		is_new = false;

	for (int i = 0;
		 i < SAMPLE_ROWS && (tuple = heap_getnext(scan, ForwardScanDirection)) != NULL; i++)
	{
		TransactionId xmin = HeapTupleHeaderGetXmin(tuple->t_data);

		is_new = XidInMVCCSnapshot(xmin, snapshot) && !TransactionIdIsCurrentTransactionId(xmin);
		if (!is_new)
			break;
	}
	table_endscan(scan);
	return is_new;
}
