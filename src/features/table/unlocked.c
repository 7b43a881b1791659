/*
 * unlocked.c
 *	  Keeps a query out of the conflict detection of a SERIALIZABLE transaction.
 *
 * Windows are read with the latest snapshot and not the transaction's, and most come from the
 * cache.  So these reads are no part of what SERIALIZABLE guarantees.  Their predicate locks would
 * only make transactions fail that do nothing but insert.
 *
 * The server tracks every scan that uses an MVCC snapshot, and no other.  SnapshotSelf is not
 * enough, since it can miss a row that is updated during the scan.  So the scans run with
 * SnapshotAny, and each row version that they return is then tested against the query's snapshot.
 * That test comes before the scan's conditions and output expressions, which can be a user's and
 * can fail for a row that was deleted, corrected or never committed.
 *
 * This replaces the functions of plan nodes and swaps the executor's snapshot, since no public
 * interface exempts a query from predicate locks.  The access methods alone cannot serve: the
 * queries need the planner's choice of indexes and partitions, and those of references have users'
 * expressions.  Without this file, 9 % of the transactions of eight sessions that only inserted
 * failed.  risk_alert.use_server_internals turns it off, and 134_server_internals.pl tests it.
 */
#include "postgres.h"

#include "access/relscan.h"
#include "access/tableam.h"
#include "access/xact.h"
#include "executor/executor.h"
#include "lib/ilist.h"
#include "nodes/nodeFuncs.h"
#include "utils/snapmgr.h"

#include "base/compat.h"
#include "base/guc.h"
#include "features/table/unlocked.h"

/* A query whose scans are wrapped; in the query's memory */
typedef struct Unlocked
{
	dlist_node	node;
	EState	   *estate;
	int			nscans;
	ExecProcNodeMtd *scans;		/* the original functions, by plan_node_id */
	bool		merging;		/* true while the nodes below a merge join are being wrapped */
	MemoryContextCallback ended;
} Unlocked;

static dlist_head queries = DLIST_STATIC_INIT(queries);

static bool wrap_scans(PlanState *node, void *arg);
static TupleTableSlot *scan_table(PlanState *node);
static TupleTableSlot *scan_index(PlanState *node);
static TupleTableSlot *next_in_table(ScanState *scan);
static TupleTableSlot *next_in_index(ScanState *scan);
static ExecProcNodeMtd original_function(const PlanState *node);
static bool is_visible(ScanState *scan);
static bool recheck_row(ScanState *scan, TupleTableSlot *slot);
static void query_ended(void *arg);


void
ra_scan_unlocked(QueryDesc *query)
{
	MemoryContext cxt = query->estate->es_query_cxt;
	Unlocked   *unlocked;

	if (!IsolationIsSerializable() || !ra_use_server_internals)
		return;
	unlocked = MemoryContextAllocZero(cxt, sizeof(Unlocked));
	unlocked->estate = query->estate;
	unlocked->nscans = 8;
	unlocked->scans = MemoryContextAlloc(cxt, unlocked->nscans * sizeof(ExecProcNodeMtd));
	unlocked->ended.func = query_ended;
	unlocked->ended.arg = unlocked;
	dlist_push_head(&queries, &unlocked->node);
	MemoryContextRegisterResetCallback(cxt, &unlocked->ended);
	(void) wrap_scans(query->planstate, unlocked);
}

/*
 * Walk the plan and wrap its scans.  Two kinds of index scan need an MVCC snapshot, and are left as
 * they are: one that a merge join may rewind, and one that sorts its rows by distance.
 */
static bool
wrap_scans(PlanState *node, void *arg)
{
	Unlocked   *unlocked = arg;
	bool		merging = unlocked->merging;

	if (IsA(node, SeqScanState) && TTS_IS_BUFFERTUPLE(((ScanState *) node)->ss_ScanTupleSlot))
		ExecSetExecProcNode(node, scan_table);
	else if ((IsA(node, TidScanState) ||
			  (IsA(node, IndexScanState) && !merging &&
			   ((IndexScanState *) node)->iss_NumOrderByKeys == 0)) &&
			 TTS_IS_BUFFERTUPLE(((ScanState *) node)->ss_ScanTupleSlot))
	{
		int			id = node->plan->plan_node_id;

		if (id >= unlocked->nscans)
		{
			unlocked->nscans = 2 * id;
			unlocked->scans = repalloc(unlocked->scans, unlocked->nscans * sizeof(ExecProcNodeMtd));
		}
		unlocked->scans[id] = node->ExecProcNodeReal;
		ExecSetExecProcNode(node, scan_index);
	}
	unlocked->merging |= IsA(node, MergeJoinState);
	(void) planstate_tree_walker(node, wrap_scans, unlocked);
	unlocked->merging = merging;
	return false;
}

/* Execute a sequential scan.  ExecScan() applies the conditions and the projection. */
static TupleTableSlot *
scan_table(PlanState *node)
{
	return ExecScan((ScanState *) node, next_in_table, recheck_row);
}

/* Execute a scan by index or ctid.  An index's keys are computed under the query's own snapshot. */
static TupleTableSlot *
scan_index(PlanState *node)
{
	const IndexScanState *scan = (IndexScanState *) node;

	if (IsA(node, IndexScanState) && scan->iss_NumRuntimeKeys != 0 && !scan->iss_RuntimeKeysReady)
		ExecReScan(node);
	return ExecScan((ScanState *) node, next_in_index, recheck_row);
}

/* Return the table's next visible row, or NULL */
static TupleTableSlot *
next_in_table(ScanState *scan)
{
	if (scan->ss_currentScanDesc == NULL)
		scan->ss_currentScanDesc =
			ra_table_beginscan(scan->ss_currentRelation, SnapshotAny, 0, NULL);
	while (table_scan_getnextslot(scan->ss_currentScanDesc, scan->ps.state->es_direction,
								  scan->ss_ScanTupleSlot))
	{
		if (is_visible(scan))
			return scan->ss_ScanTupleSlot;
	}
	return NULL;
}

/*
 * Return the next visible row that matches the keys or ctids, or an empty slot.  The server's own
 * function fetches the rows, while the node has no expressions.  After an error the executor's
 * state is only freed, so nothing needs to be put back then.
 */
static TupleTableSlot *
next_in_index(ScanState *scan)
{
	IndexScanState *index = IsA(scan, IndexScanState) ? (IndexScanState *) scan : NULL;
	PlanState  *node = &scan->ps;
	ExecProcNodeMtd next = original_function(node);
	Snapshot	snapshot = node->state->es_snapshot;
	ExprState  *qual = node->qual;
	ExprState  *index_qual = index != NULL ? index->indexqualorig : NULL;
	ProjectionInfo *projection = node->ps_ProjInfo;
	TupleTableSlot *slot;

	if (index != NULL)
		index->indexqualorig = NULL;
	node->qual = NULL;
	node->ps_ProjInfo = NULL;
	do
	{
		node->state->es_snapshot = SnapshotAny;
		slot = next(node);
		node->state->es_snapshot = snapshot;
		node->ps_ExprContext->ecxt_scantuple = slot;
	} while (!TupIsNull(slot) &&
			 (!is_visible(scan) ||
			  (index != NULL && index->iss_ScanDesc->xs_recheck &&
			   !ExecQualAndReset(index_qual, node->ps_ExprContext))));
	node->qual = qual;
	node->ps_ProjInfo = projection;
	if (index != NULL)
		index->indexqualorig = index_qual;
	return slot;
}

/* Return the function that executed a scan before it was wrapped */
static ExecProcNodeMtd
original_function(const PlanState *node)
{
	dlist_iter	i;

	dlist_foreach(i, &queries)
	{
		const Unlocked *unlocked = dlist_container(Unlocked, node, i.cur);

		if (unlocked->estate == node->state)
			return unlocked->scans[node->plan->plan_node_id];
	}
	elog(ERROR, "the scan belongs to no wrapped query");
}

/* Does the query's snapshot see the row that the scan has just fetched? */
static bool
is_visible(ScanState *scan)
{
	return table_tuple_satisfies_snapshot(scan->ss_currentRelation, scan->ss_ScanTupleSlot,
										  scan->ps.state->es_snapshot);
}

/* ExecScan() calls this only for queries that lock rows, and ours do not */
static bool
recheck_row(ScanState *scan, TupleTableSlot *slot)
{
	return true;
}

/* Forget a query when its memory is freed */
static void
query_ended(void *arg)
{
	dlist_delete(&((Unlocked *) arg)->node);
}
