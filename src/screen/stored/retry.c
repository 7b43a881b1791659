/*
 * retry.c
 *	  Recognizes new rows that are duplicates in a unique index.
 *
 * A BEFORE trigger fires before the indexes are checked, so the retry of a stored payment is scored
 * as a second payment.  If the result is anything but approval, the screen asks here what the
 * INSERT would do with the row.  With ON CONFLICT, it asks before scoring too.
 *
 * The answer could be out of date when the server checks the index: the stored row may be deleted
 * meanwhile, or a later trigger may change the key.  So the screen does not rely on the index to
 * stop a denied duplicate.  The screen itself leaves it out (DO NOTHING) or raises the index's
 * error.  Only DO UPDATE needs the row.  Then the stored row is locked first, and a guard fails the
 * statement if a later trigger makes a new row of the duplicate.  The update itself is screened
 * when the server makes it (ra_statement_screen_upserts()).
 *
 * DO SELECT (version 19) needs the row too, and is treated like DO UPDATE.  If it asks for no lock,
 * a share lock is taken: without one, the duplicate might be stored unscored.
 */
#include "postgres.h"

#include "access/sysattr.h"
#include "access/tableam.h"
#include "access/xact.h"
#include "executor/executor.h"
#include "lib/ilist.h"
#include "miscadmin.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

#include "base/compat.h"
#include "features/eval/identity.h"
#include "screen/row/errcodes.h"
#include "screen/row/row.h"
#include "screen/stored/retry.h"

/* The arguments and the result of search_indexes() */
typedef struct Search
{
	RaRetry    *retry;
	OnConflictAction action;	/* what applies to the conflict */
	bool		found;
} Search;

/*
 * Marks a statement that has let a duplicate through to later triggers; in the statement's memory
 */
typedef struct Guard
{
	dlist_node	node;
	int32		stream_id;
	MemoryContextCallback ended;
} Guard;

static dlist_head guards = DLIST_STATIC_INIT(guards);

static void search_indexes(void *arg);
static bool policies_allow(const RaRetry *retry);
static TM_Result lock_stored(RaRetry *retry, LockWaitPolicy wait);
static void check_visible(const RaRetry *retry);
static void remove_guard(void *arg);


bool
ra_retry_is_expected(const RaRetry *retry)
{
	return retry->target.node != NULL &&
		((ModifyTable *) retry->target.node->ps.plan)->onConflictAction != ONCONFLICT_NONE;
}

RaRetryKind
ra_retry_examine(RaRetry *retry, bool lock)
{
	for (;;)
	{
		Search		search = {.retry = retry};
		TM_Result	result;

		/* a row for which a generated column or an index expression fails is no duplicate */
		if (ra_attempt(GetUserId(), search_indexes, &search) != NULL || !search.found)
			return RA_RETRY_NONE;
		if (!policies_allow(retry))
			return RA_RETRY_NONE;
		if (TransactionIdIsValid(retry->conflict.writer))
			return RA_RETRY_UNDECIDED;
		if (search.action == ONCONFLICT_NONE)
			return RA_RETRY_VIOLATION;
		if (search.action == ONCONFLICT_NOTHING)
		{
			check_visible(retry);
			return RA_RETRY_IGNORED;
		}
		result = lock ? lock_stored(retry, LockWaitSkip) : TM_Ok;
		if (result == TM_WouldBlock)
			return RA_RETRY_UNDECIDED;

		/* if this statement wrote the row, the server reports an error */
		if (result != TM_Updated && result != TM_Deleted)
			return RA_RETRY_UPDATE;
		CHECK_FOR_INTERRUPTS();
	}
}

/* Look for a conflict in the server's order: first in the indexes of ON CONFLICT, then in all */
static void
search_indexes(void *arg)
{
	Search	   *search = arg;
	RaRetry    *retry = search->retry;
	Relation	rel = retry->call->tg_relation;
	List	   *arbiters = NIL;

	retry->row = ra_screen_complete(rel, retry->tuple);
	search->action = ONCONFLICT_NONE;
	if (retry->target.node != NULL)
	{
		search->action = ((ModifyTable *) retry->target.node->ps.plan)->onConflictAction;
		arbiters = retry->target.table->ri_onConflictArbiterIndexes;
	}
	if (arbiters != NIL)
	{
		search->found = ra_unique_conflict(rel, arbiters, retry->row, &retry->conflict);
		if (search->found)
			return;
		search->action = ONCONFLICT_NONE;
	}
	search->found = ra_unique_conflict(rel, RelationGetIndexList(rel), retry->row,
									   &retry->conflict);
}

/*
 * Do the row-level security policies allow the new row?  The server checks them before the indexes.
 * So a forbidden row must end the same way whether or not its key exists, and must not cause the
 * stored row to be waited for, locked, or shown to the expressions of DO UPDATE.
 *
 * This must not run in a subtransaction: a policy's subquery keeps its scans open.
 */
static bool
policies_allow(const RaRetry *retry)
{
	const ResultRelInfo *table = retry->target.table;
	ExprContext *econtext;
	ListCell   *option;
	ListCell   *qual;

	/* COPY FROM is not allowed under row-level security */
	if (table == NULL)
		return true;
	econtext = GetPerTupleExprContext(retry->target.node->ps.state);
	econtext->ecxt_scantuple = retry->row;
	forboth(option, table->ri_WithCheckOptions, qual, table->ri_WithCheckOptionExprs)
	{
		if (lfirst_node(WithCheckOption, option)->kind == WCO_RLS_INSERT_CHECK &&
			!ExecQual(lfirst(qual), econtext))
			return false;
	}
	return true;
}

/* Lock the stored row until ON CONFLICT finds it, in the mode that the statement is going to use */
static TM_Result
lock_stored(RaRetry *retry, LockWaitPolicy wait)
{
	Relation	rel = retry->call->tg_relation;
	EState	   *estate = retry->target.node->ps.state;
	TupleTableSlot *slot = table_slot_create(rel, NULL);
	LockTupleMode mode = ra_conflict_only_reads((ModifyTable *) retry->target.node->ps.plan) ?
		LockTupleShare : ExecUpdateLockMode(estate, retry->target.table);
	TM_FailureData failure;
	TM_Result	result;

	result = table_tuple_lock(rel, &retry->conflict.tid, estate->es_snapshot, slot,
							  estate->es_output_cid, mode, wait, 0, &failure);
	ExecDropSingleTupleTableSlot(slot);
	return result;
}

/*
 * Raise a serialization failure, as DO NOTHING does under REPEATABLE READ, if the stored row is not
 * visible
 */
static void
check_visible(const RaRetry *retry)
{
	Relation	rel = retry->call->tg_relation;
	ItemPointerData tid = retry->conflict.tid;
	TupleTableSlot *slot;
	bool		isnull;

	if (!IsolationUsesXactSnapshot())
		return;
	slot = table_slot_create(rel, NULL);
	if (table_tuple_fetch_row_version(rel, &tid, SnapshotAny, slot) &&
		!table_tuple_satisfies_snapshot(rel, slot, retry->target.node->ps.state->es_snapshot))
	{
		Datum		xmin = slot_getsysattr(slot, MinTransactionIdAttributeNumber, &isnull);

		if (!TransactionIdIsCurrentTransactionId(DatumGetTransactionId(xmin)))
			ereport(ERROR,
					(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
					 errmsg("could not serialize access due to concurrent update")));
	}
	ExecDropSingleTupleTableSlot(slot);
}

void
ra_retry_check_constraints(const RaRetry *retry)
{
	if (RelationGetDescr(retry->call->tg_relation)->constr != NULL)
		ExecConstraints(retry->target.table, retry->row, retry->target.node->ps.state);
}

void
ra_retry_wait(RaRetry *retry)
{
	if (TransactionIdIsValid(retry->conflict.writer))
		ra_unique_wait(retry->call->tg_relation, &retry->conflict);
	else
		(void) lock_stored(retry, LockWaitBlock);
}

void
ra_retry_guard(int32 stream_id, MemoryContext cxt)
{
	Guard	   *guard = MemoryContextAlloc(cxt, sizeof(Guard));

	guard->stream_id = stream_id;
	guard->ended.func = remove_guard;
	guard->ended.arg = guard;
	dlist_push_head(&guards, &guard->node);
	MemoryContextRegisterResetCallback(cxt, &guard->ended);
}

static void
remove_guard(void *arg)
{
	dlist_delete(&((Guard *) arg)->node);
}

void
ra_retry_check_stored(int32 stream_id, Relation rel)
{
	dlist_iter	i;

	dlist_foreach(i, &guards)
	{
		if (dlist_container(Guard, node, i.cur)->stream_id == stream_id)
			ereport(ERROR,
					(errcode(RA_ERRCODE_REFUSED),
					 errmsg("a row of table \"%s\" is refused", RelationGetRelationName(rel)),
					 errdetail("It was screened as the duplicate of a stored row, but a later "
							   "trigger has changed its key."),
					 errhint("Rename that trigger so that it fires before the screen.")));
	}
}
