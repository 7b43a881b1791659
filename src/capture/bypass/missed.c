/*
 * missed.c
 *	  Detects rows that a transaction has written to a watched table without the capture trigger.
 *
 * There are many ways past a trigger, so this checks the outcome.  The server counts the rows that
 * a transaction inserts, updates and deletes in each table, for its statistics.  Before the commit,
 * these counts are compared with the calls of the trigger.  If rows are missing, the stream's
 * windows are invalidated, and the worker records the gap for view protection (worker/score/outcomes.c).
 *
 * Rows that a subscription writes without the trigger are history, and no gap.  They only invalidate
 * the windows of a screened stream.  Nothing is compared while a stream is being restored or with
 * Citus, where rows arrive without triggers by design, nor if track_counts is off.
 */
#include "postgres.h"

#include "access/relation.h"
#include "access/transam.h"
#include "catalog/namespace.h"
#include "catalog/pg_class.h"
#include "replication/logicalworker.h"
#include "storage/lmgr.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/pgstat_internal.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

#include "base/citus.h"
#include "base/compat.h"
#include "base/extension.h"
#include "capture/bypass/missed.h"
#include "capture/bypass/restoring.h"
#include "capture/capture.h"

/* The rows of a stream that the server has counted, less those that were captured */
typedef struct Balance
{
	int32		stream_id;
	int			level;			/* nesting level of the subtransaction */
	Oid			table;			/* a table of the stream that the server has counted, or InvalidOid */
	int64		inserted;
	int64		updated;
	int64		deleted;
} Balance;

/* In TopTransactionContext, in ascending order of their levels */
static List *balances = NIL;

static bool expects_conflicts = false;

static Balance *find_balance(int32 stream_id);
static void add_statistics(void);
static void report_differences(void);

void
ra_missed_count(int32 stream_id, TriggerEvent event)
{
	Balance    *balance = find_balance(stream_id);

	balance->inserted -= TRIGGER_FIRED_BY_INSERT(event);
	balance->updated -= TRIGGER_FIRED_BY_UPDATE(event);
	balance->deleted -= TRIGGER_FIRED_BY_DELETE(event);
}

void
ra_missed_expect_conflicts(void)
{
	expects_conflicts = true;
}

/* Return the balance of a stream in the current subtransaction; create it if necessary */
static Balance *
find_balance(int32 stream_id)
{
	int			level = GetCurrentTransactionNestLevel();
	MemoryContext caller;
	Balance    *balance;

	for (int i = list_length(balances) - 1; i >= 0; i--)
	{
		balance = list_nth(balances, i);
		if (balance->level < level)
			break;
		if (balance->stream_id == stream_id)
			return balance;
	}
	caller = MemoryContextSwitchTo(TopTransactionContext);
	balance = palloc(sizeof(Balance));
	*balance = (Balance) {stream_id, level};
	balances = lappend(balances, balance);
	MemoryContextSwitchTo(caller);
	return balance;
}

/* Discard the balances of a subtransaction, or add them to those of its parent.  Does not throw. */
void
ra_missed_subxact(SubXactEvent event)
{
	int			level = GetCurrentTransactionNestLevel();

	if (event != SUBXACT_EVENT_COMMIT_SUB && event != SUBXACT_EVENT_ABORT_SUB)
		return;
	for (int i = list_length(balances) - 1; i >= 0; i--)
	{
		Balance    *own = list_nth(balances, i);
		bool		settled = event == SUBXACT_EVENT_ABORT_SUB;

		if (own->level < level)
			break;
		own->level--;
		for (int k = 0; k < i && !settled; k++)
		{
			Balance    *parent = list_nth(balances, k);

			settled = parent->level == own->level && parent->stream_id == own->stream_id;
			if (settled)
			{
				parent->inserted += own->inserted;
				parent->updated += own->updated;
				parent->deleted += own->deleted;
			}
		}
		if (settled)
		{
			balances = list_delete_nth_cell(balances, i);
			pfree(own);
		}
	}
}

void
ra_missed_xact(XactEvent event)
{
	if (event != XACT_EVENT_PRE_COMMIT && event != XACT_EVENT_PRE_PREPARE)
	{
		balances = NIL;
		expects_conflicts = false;
	}
	else if (TransactionIdIsValid(GetTopTransactionIdIfAny()))
	{
		add_statistics();
		report_differences();
	}
}

/* Does a trigger of the table call a function in this schema? */
static bool
has_trigger_in(Oid table, Oid schema)
{
	Relation	rel = relation_open(table, AccessShareLock);
	bool		found = false;

	for (int i = 0; rel->trigdesc != NULL && i < rel->trigdesc->numtriggers; i++)
		found |= get_func_namespace(rel->trigdesc->triggers[i].tgfoid) == schema;
	relation_close(rel, AccessShareLock);
	return found;
}

/* Add what the server has counted for watched tables and their partitions */
static void
add_statistics(void)
{
	Oid			ours = get_namespace_oid(RA_EXTENSION, true);
	bool		may_look = false;

	if (!OidIsValid(ours))
		return;
	for (const PgStat_TableXactStatus *counts = pgstat_get_xact_stack_level(1)->first;
		 counts != NULL; counts = counts->next)
	{
		Oid			table = RA_COUNTED_TABLE(counts->parent);
		bool		screened;
		int32		stream_id;
		Balance    *balance;

		/* the kind is unknown for a table that the transaction has dropped */
		if (table < FirstNormalObjectId || get_rel_relkind(table) != RELKIND_RELATION ||
			get_rel_namespace(table) == ours || get_rel_persistence(table) == RELPERSISTENCE_TEMP)
			continue;

		/* a lock on our configuration must not hold up the commits of all other tables */
		if (!may_look && balances == NIL && !ra_extension_concerned())
			return;
		if (!may_look)
			may_look = ConditionalLockRelationOid(ra_extension_relid("stream"), AccessShareLock);
		if (!may_look && !has_trigger_in(table, ours))
			continue;
		stream_id = ra_capture_stream(table, &screened);
		if (stream_id == 0 || (IsLogicalWorker() && !screened))
			continue;
		balance = find_balance(stream_id);
		balance->table = table;
		balance->inserted += counts->tuples_inserted;
		balance->updated += counts->tuples_updated;
		balance->deleted += counts->tuples_deleted;
	}
}

/*
 * Report the streams that have more changes than were captured.  They can have fewer, since
 * TRUNCATE resets the server's counts.
 */
static void
report_differences(void)
{
	ListCell   *lc;

	foreach(lc, balances)
	{
		const Balance *balance = lfirst(lc);

		/*
		 * With ON CONFLICT, the server counts a row that loses the race for its key as inserted and deleted; ignore it.
		 */
		int64		lost = expects_conflicts ? Max(Min(balance->inserted, balance->deleted), 0) : 0;
		int64		unscored = Max(balance->inserted - lost, 0) + Max(balance->updated, 0);

		if ((unscored == 0 && balance->deleted <= lost) || balance->table == InvalidOid ||
			ra_citus_installed() || ra_restores_stream(balance->stream_id, balance->table))
			continue;
		PushActiveSnapshot(GetTransactionSnapshot());
		if (unscored > 0 && !IsLogicalWorker())
			ra_missed_report(ra_root_table(balance->table), Max(balance->inserted - lost, 1));
		else
			ra_capture_truncate(ra_root_table(balance->table));
		PopActiveSnapshot();
	}
}

void
ra_missed_report(Oid root, int64 rows)
{
	RaMissed	missed = {GetCurrentTransactionStartTimestamp(), rows};

	ra_capture_notice(root, RA_OP_FORGET, (const char *) &missed, sizeof(missed));
}
