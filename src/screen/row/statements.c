/*
 * statements.c
 *	  Tracks the running statements that modify tables.
 *
 * AFTER triggers report a statement's changes only when it ends.  Until then,
 * features/overlay/statement_rows.c accounts for the rows that it has inserted.  But a statement
 * may also have updated or deleted rows of the same table: MERGE, ON CONFLICT, a data-modifying
 * WITH, or an UPDATE that moves rows between partitions or whose triggers insert.  Windows must
 * then be read from the table.  The changes of a foreign key's cascade are reported even later,
 * when the statement that caused it ends.
 *
 * A trigger is not told which statement calls it, nor what the transaction did before.  The screen
 * needs both to tell new rows from stored ones, so both are tracked here.
 */
#include "postgres.h"

#include "access/table.h"
#include "catalog/namespace.h"
#include "catalog/pg_trigger.h"
#include "executor/executor.h"
#include "lib/ilist.h"
#include "nodes/plannodes.h"
#include "parser/parsetree.h"
#include "pgstat.h"
#include "utils/memutils.h"
#include "utils/rel.h"

#include "base/compat.h"
#include "capture/bypass/missed.h"
#include "capture/capture.h"
#include "screen/row/statements.h"

typedef struct Running
{
	dlist_node	node;
	const PlannedStmt *plan;
	const EState *estate;
	List	   *nodes;			/* its ModifyTableStates */
	uint64		updated;		/* rows that the transaction had updated in its tables before */
	bool		is_cascade;
	List	   *cascaded;		/* OIDs of the tables that its cascades have changed */
	MemoryContextCallback ended;
} Running;

/* RaStatementRows, and what is needed to count the rows of a COPY */
typedef struct Counted
{
	RaStatementRows rows;
	dlist_node	node;
	MemoryContext cxt;
	const char *trigger;		/* its name, which is the same in all partitions */
	List	   *tables;			/* the Relations that it has fired for */
	int64		before;			/* rows that the transaction had inserted into them by then */
	bool		unknown;		/* true if rows may be inserted that are not counted */
	MemoryContextCallback ended;
} Counted;

static dlist_head running = DLIST_STATIC_INIT(running);
static dlist_head counted = DLIST_STATIC_INIT(counted);

/* OIDs of the tables that DELETE or MERGE had as targets; in the transaction's memory */
static List *delete_targets = NIL;

/* OIDs of the tables that running COPY commands write */
static List *copy_targets = NIL;

static ExecutorStart_hook_type prev_executor_start = NULL;

static void executor_start(QueryDesc *query, int eflags);
static void statement_ended(void *arg);
static void note_cascade(const Running *cascade);
static void forget_counted(void *arg);
static int64 count_inserted(Relation rel);
static bool changes(const Running *statement, const Plan *plan, int32 stream_id, bool inserted,
					uint64 unchanged);
static uint64 count_updated(const List *relations);
static bool any_changed(const List *relations, uint64 *unchanged);
static bool can_delete(const ModifyTableState *node);
static void note_delete_targets(const ModifyTableState *node);
static void forget_delete_targets(void *arg);
static int64 count_deleted(Oid relid);
static ResultRelInfo *find_table(const List *tables, const FmgrInfo *trigger);


void
ra_statements_init(void)
{
	prev_executor_start = ExecutorStart_hook;
	ExecutorStart_hook = executor_start;
}

void
ra_statements_command(RaCommand *command)
{
	const CopyStmt *copy = (const CopyStmt *) command->pstmt->utilityStmt;
	List	   *outer = copy_targets;

	if (!IsA(copy, CopyStmt) || !copy->is_from)
	{
		ra_command_run(command);
		return;
	}
	copy_targets = lappend_oid(list_copy(outer), RangeVarGetRelid(copy->relation, NoLock, true));
	PG_TRY();
	{
		ra_command_run(command);
	}
	PG_FINALLY();
	{
		copy_targets = outer;
	}
	PG_END_TRY();
}

bool
ra_statements_copying(int32 stream_id)
{
	bool		screened;
	ListCell   *lc;

	foreach(lc, copy_targets)
	{
		if (OidIsValid(lfirst_oid(lc)) && ra_capture_stream(lfirst_oid(lc), &screened) == stream_id)
			return true;
	}
	return false;
}

static void
executor_start(QueryDesc *query, int eflags)
{
	Running    *statement;
	MemoryContext caller;
	ListCell   *lc;

	if (prev_executor_start)
		prev_executor_start(query, eflags);
	else
		standard_ExecutorStart(query, eflags);
	if (query->plannedstmt->commandType == CMD_SELECT && !query->plannedstmt->hasModifyingCTE)
		return;

	/* the entry is removed when the query's memory is freed, also after an error */
	statement = MemoryContextAlloc(query->estate->es_query_cxt, sizeof(Running));
	statement->plan = query->plannedstmt;
	statement->estate = query->estate;
	caller = MemoryContextSwitchTo(query->estate->es_query_cxt);
	statement->nodes = list_copy(query->estate->es_auxmodifytables);
	if (IsA(query->planstate, ModifyTableState))
		statement->nodes = lappend(statement->nodes, query->planstate);
	MemoryContextSwitchTo(caller);
	foreach(lc, statement->nodes)
	{
		if (can_delete(lfirst(lc)))
			note_delete_targets(lfirst(lc));
		if (((ModifyTable *) ((PlanState *) lfirst(lc))->plan)->onConflictAction != ONCONFLICT_NONE)
			ra_missed_expect_conflicts();
	}
	statement->updated = count_updated(query->estate->es_opened_result_relations);
	statement->is_cascade = (eflags & EXEC_FLAG_SKIP_TRIGGERS) != 0;
	statement->cascaded = NIL;
	if (statement->is_cascade)
		note_cascade(statement);
	statement->ended.func = statement_ended;
	statement->ended.arg = statement;
	dlist_push_head(&running, &statement->node);
	MemoryContextRegisterResetCallback(query->estate->es_query_cxt, &statement->ended);
}

static void
statement_ended(void *arg)
{
	dlist_delete(&((Running *) arg)->node);
}

/*
 * Record a cascade's table in the enclosing statement, which will fire the cascade's AFTER triggers
 */
static void
note_cascade(const Running *cascade)
{
	dlist_iter	i;

	dlist_foreach(i, &running)
	{
		Running    *outer = dlist_container(Running, node, i.cur);
		MemoryContext caller;
		ListCell   *lc;

		if (outer->is_cascade)
			continue;
		caller = MemoryContextSwitchTo(outer->estate->es_query_cxt);
		foreach(lc, cascade->nodes)
		{
			Relation	rel = ((ModifyTableState *) lfirst(lc))->rootResultRelInfo->ri_RelationDesc;

			outer->cascaded = list_append_unique_oid(outer->cascaded, RelationGetRelid(rel));
		}
		MemoryContextSwitchTo(caller);
		return;
	}
}

bool
ra_statements_change(int32 stream_id, bool inserted, MemoryContext cxt, uint64 unchanged)
{
	dlist_iter	i;

	dlist_foreach(i, &running)
	{
		const Running *statement = dlist_container(Running, node, i.cur);
		bool		own = statement->estate->es_query_cxt == cxt;
		bool		around = inserted && !own;
		bool		screened;
		ListCell   *lc;

		foreach(lc, statement->cascaded)
		{
			if (ra_capture_stream(lfirst_oid(lc), &screened) == stream_id)
				return true;
		}
		if (changes(statement, statement->plan->planTree, stream_id, around, own ? unchanged : 0))
			return true;
		foreach(lc, statement->plan->subplans)
		{
			if (changes(statement, lfirst(lc), stream_id, around, 0))
				return true;
		}
	}
	return false;
}

/*
 * May this plan node have changed rows of the stream?  Plain inserts count only if "inserted".
 * "unchanged" is the number of its updates that are known to have changed nothing.
 */
static bool
changes(const Running *statement, const Plan *plan, int32 stream_id, bool inserted,
		uint64 unchanged)
{
	const ModifyTable *modify = (const ModifyTable *) plan;
	Index		table;
	bool		screened;

	if (plan == NULL || !IsA(plan, ModifyTable))
		return false;
	if (modify->operation == CMD_INSERT && modify->onConflictAction != ONCONFLICT_UPDATE &&
		!inserted)
		return false;
	unchanged += statement->updated;
	if (!any_changed(statement->estate->es_opened_result_relations, &unchanged) &&
		!any_changed(statement->estate->es_tuple_routing_result_relations, &unchanged) &&
		(!inserted || (modify->canSetTag && statement->estate->es_processed == 0)))
		return false;
	table = modify->rootRelation > 0 ? modify->rootRelation : linitial_int(modify->resultRelations);
	return ra_capture_stream(rt_fetch(table, statement->plan->rtable)->relid,
							 &screened) == stream_id;
}

/* Count the rows that the transaction has updated in these ResultRelInfos' tables */
static uint64
count_updated(const List *relations)
{
	uint64		updated = 0;
	ListCell   *lc;

	foreach(lc, relations)
	{
		const Relation rel = ((const ResultRelInfo *) lfirst(lc))->ri_RelationDesc;
		const PgStat_TableXactStatus *counts = rel->pgstat_info ? rel->pgstat_info->trans : NULL;

		for (; counts != NULL; counts = counts->upper)
			updated += counts->tuples_updated;
	}
	return updated;
}

/*
 * May our transaction have updated or deleted rows of these relations, going by its statistics?  Up
 * to *unchanged updates are ignored, and subtracted from that number.
 */
static bool
any_changed(const List *relations, uint64 *unchanged)
{
	ListCell   *lc;

	foreach(lc, relations)
	{
		const Relation rel = ((const ResultRelInfo *) lfirst(lc))->ri_RelationDesc;
		const PgStat_TableXactStatus *counts = NULL;

		if (!rel->pgstat_enabled)
			return true;
		if (rel->pgstat_info != NULL)
			counts = rel->pgstat_info->trans;
		for (; counts != NULL; counts = counts->upper)
		{
			if ((uint64) counts->tuples_updated > *unchanged || counts->tuples_deleted > 0)
				return true;
			*unchanged -= counts->tuples_updated;
		}
	}
	return false;
}

RaStatementRows *
ra_statement_rows(const TriggerData *call, MemoryContext cxt)
{
	MemoryContext caller = MemoryContextSwitchTo(cxt);
	Relation	rel = call->tg_relation;
	Counted    *entry = NULL;
	dlist_iter	i;

	dlist_foreach(i, &counted)
	{
		Counted    *other = dlist_container(Counted, node, i.cur);

		if (other->cxt == cxt && strcmp(other->trigger, call->tg_trigger->tgname) == 0)
			entry = other;
	}
	if (entry == NULL)
	{
		entry = palloc0(sizeof(Counted));
		entry->cxt = cxt;
		entry->trigger = pstrdup(call->tg_trigger->tgname);
		entry->ended.func = forget_counted;
		entry->ended.arg = entry;
		dlist_push_head(&counted, &entry->node);
		MemoryContextRegisterResetCallback(cxt, &entry->ended);
	}

	/* with a WHEN condition, rows may have been stored before the trigger first fires */
	entry->unknown |= call->tg_trigger->tgqual != NULL || !pgstat_should_count_relation(rel);
	if (!entry->unknown)
	{
		entry->tables = lappend(entry->tables, rel);
		entry->before += count_inserted(rel);
	}
	MemoryContextSwitchTo(caller);
	return &entry->rows;
}

static void
forget_counted(void *arg)
{
	dlist_delete(&((Counted *) arg)->node);
}

/* Count the rows that our transaction has inserted into a table, going by its statistics */
static int64
count_inserted(Relation rel)
{
	int64		count = 0;

	/* this also renews pgstat_info after the relation's cache entry was rebuilt */
	if (!pgstat_should_count_relation(rel))
		return 0;
	for (const PgStat_TableXactStatus *counts = rel->pgstat_info->trans; counts != NULL;
		 counts = counts->upper)
		count += counts->tuples_inserted;
	return count;
}

uint64
ra_statement_stored(const RaStatementRows *rows)
{
	const Counted *entry = (const Counted *) rows;
	int64		inserted = 0;
	dlist_iter	i;
	ListCell   *lc;

	dlist_foreach(i, &running)
	{
		const Running *statement = dlist_container(Running, node, i.cur);

		/*
		 * es_processed counts the inserted rows only in a plain INSERT.  DO SELECT adds the
		 * duplicates that it returns, which is safe: too high a count only bypasses the cache.
		 */
		if (statement->estate->es_query_cxt == entry->cxt)
			return statement->plan->commandType == CMD_INSERT && !statement->plan->hasModifyingCTE ?
				statement->estate->es_processed - rows->unchanged : PG_UINT64_MAX;
	}

	/* COPY does not go through the executor */
	if (entry->unknown)
		return PG_UINT64_MAX;
	foreach(lc, entry->tables)
		inserted += count_inserted(lfirst(lc));
	return inserted - entry->before;
}

RaStatementTarget
ra_statement_target(const FmgrInfo *trigger)
{
	dlist_iter	i;

	dlist_foreach(i, &running)
	{
		const Running *statement = dlist_container(Running, node, i.cur);
		ResultRelInfo *table = find_table(statement->estate->es_opened_result_relations, trigger);
		ListCell   *lc;

		if (table == NULL)
			table = find_table(statement->estate->es_tuple_routing_result_relations, trigger);
		if (table == NULL)
			continue;
		foreach(lc, statement->nodes)
		{
			ModifyTableState *node = lfirst(lc);

			if (node->rootResultRelInfo == table ||
				node->rootResultRelInfo == table->ri_RootResultRelInfo)
				return (RaStatementTarget) {node, table};
		}
	}
	return (RaStatementTarget) {NULL, NULL};
}

/* Find the result relation that this trigger function belongs to */
static ResultRelInfo *
find_table(const List *tables, const FmgrInfo *trigger)
{
	ListCell   *lc;

	foreach(lc, tables)
	{
		ResultRelInfo *table = lfirst(lc);

		for (int i = 0; table->ri_TrigDesc != NULL && i < table->ri_TrigDesc->numtriggers; i++)
		{
			if (&table->ri_TrigFunctions[i] == trigger)
				return table;
		}
	}
	return NULL;
}

bool
ra_statement_moves_row(RaStatementTarget target)
{
	return target.node != NULL &&
		(target.node->operation == CMD_UPDATE ||
		 (target.node->operation == CMD_MERGE && ra_merge_is_updating(target.node)));
}

bool
ra_statement_is_cascade(RaStatementTarget target)
{
	return target.node != NULL &&
		(target.node->ps.state->es_top_eflags & EXEC_FLAG_SKIP_TRIGGERS) != 0;
}

bool
ra_statement_is_upsert(RaStatementTarget target)
{
	return target.node != NULL &&
		((ModifyTable *) target.node->ps.plan)->onConflictAction == ONCONFLICT_UPDATE;
}

/*
 * Add UPDATE to the trigger's events, in the statement's own copy of the table's triggers.  A real
 * trigger for UPDATE would make every other update of the table lock and copy its row first, and
 * not every screen has one.
 */
void
ra_statement_screen_upserts(RaStatementTarget target, Trigger *trigger)
{
	TriggerDesc *desc = target.table->ri_TrigDesc;

	Assert(trigger >= desc->triggers && trigger < desc->triggers + desc->numtriggers);
	trigger->tgtype |= TRIGGER_TYPE_UPDATE;
	trigger->tgnattr = 0;
	desc->trig_update_before_row = true;
}

List *
ra_statements_deleted_from(int32 stream_id)
{
	List	   *tables = NIL;
	ListCell   *lc;

	foreach(lc, delete_targets)
	{
		bool		screened;

		/* a DELETE often has all partitions as targets, also those that lose no rows */
		if (ra_capture_stream(lfirst_oid(lc), &screened) == stream_id &&
			count_deleted(lfirst_oid(lc)) != 0)
			tables = lappend_oid(tables, lfirst_oid(lc));
	}
	return tables;
}

/*
 * Statements that have deleted nothing yet count too: a DELETE in WITH may run only after the main
 * statement
 */
bool
ra_statements_deleting(int32 stream_id)
{
	dlist_iter	i;

	dlist_foreach(i, &running)
	{
		ListCell   *lc;

		foreach(lc, dlist_container(Running, node, i.cur)->nodes)
		{
			const ModifyTableState *node = lfirst(lc);
			Oid			relid = RelationGetRelid(node->rootResultRelInfo->ri_RelationDesc);
			bool		screened;

			if (can_delete(node) && ra_capture_stream(relid, &screened) == stream_id)
				return true;
		}
	}
	return false;
}

int64
ra_statements_count_deleted(const List *tables)
{
	int64		total = 0;
	ListCell   *lc;

	foreach(lc, tables)
	{
		int64		count = count_deleted(lfirst_oid(lc));

		if (count < 0)
			return -1;
		total += count;
	}
	return total;
}

/* Count the rows that our transaction has deleted from a table; -1 if statistics are turned off */
static int64
count_deleted(Oid relid)
{
	Relation	rel = try_table_open(relid, AccessShareLock);
	int64		count = 0;

	/* it may have been dropped since */
	if (rel == NULL)
		return 0;
	if (!pgstat_should_count_relation(rel))
		count = -1;
	else
	{
		for (const PgStat_TableXactStatus *counts = rel->pgstat_info->trans; counts != NULL;
			 counts = counts->upper)
			count += counts->tuples_deleted;
	}
	table_close(rel, AccessShareLock);
	return count;
}

static bool
can_delete(const ModifyTableState *node)
{
	return node->operation == CMD_DELETE ||
		(node->operation == CMD_MERGE && (node->mt_merge_subcommands & MERGE_DELETE) != 0);
}

/* Add the node's tables to delete_targets.  A table without triggers is not screened. */
static void
note_delete_targets(const ModifyTableState *node)
{
	static MemoryContextCallback ended = {.func = forget_delete_targets};
	MemoryContext caller = MemoryContextSwitchTo(TopTransactionContext);

	for (int i = 0; i < node->mt_nrels; i++)
	{
		Relation	rel = node->resultRelInfo[i].ri_RelationDesc;
		bool		first = delete_targets == NIL;

		if (rel->trigdesc == NULL || rel->rd_rel->relkind != RELKIND_RELATION)
			continue;
		delete_targets = list_append_unique_oid(delete_targets, RelationGetRelid(rel));
		if (first)
			MemoryContextRegisterResetCallback(TopTransactionContext, &ended);
	}
	MemoryContextSwitchTo(caller);
}

static void
forget_delete_targets(void *arg)
{
	delete_targets = NIL;
}
