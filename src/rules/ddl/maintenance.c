/*
 * maintenance.c
 *	  Limits how long VACUUM FULL, CLUSTER, REPACK and REINDEX wait for the extension's tables.
 *
 * While such a command waits for a long reader, such as pg_dump, payments queue up behind it.
 * Payments cannot give up instead: without the configuration and the queue, a row can be neither
 * scored nor captured.  So a command without a lock_timeout is cancelled when it has waited too
 * long for one of our tables.  A timer checks which lock the command is waiting for, because setting lock_timeout would
 * also apply to the other tables of the database.  An explicit LOCK only gets a warning, since a timeout would not
 * limit how long it is held.
 */
#include "postgres.h"

#include <signal.h>

#include "access/heapam.h"
#include "access/table.h"
#include "access/tableam.h"
#include "catalog/namespace.h"
#include "catalog/pg_class.h"
#include "commands/defrem.h"
#include "commands/extension.h"
#include "miscadmin.h"
#include "storage/proc.h"
#include "tcop/utility.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/timeout.h"
#include "utils/timestamp.h"

#include "base/compat.h"
#include "base/extension.h"
#include "rules/ddl/maintenance.h"

/* Added to deadlock_timeout, so that the server can first cancel a blocking autovacuum */
#define EXTRA_WAIT_MS 1000

#define LOOK_MS 100

static List *our_relations = NIL;	/* OIDs of tables and indexes, in TopMemoryContext */
static volatile sig_atomic_t gave_up = false;

static void list_our_relations(void);
static void look_at_wait(void);
static void warn_of_lock(const LockStmt *lock);
static bool rewrites_our_table(Node *statement);
static bool reindexes_our_table(const ReindexStmt *reindex);
static bool has_option(const List *options, const char *name);
static bool covers_our_table(const RangeVar *table);
static void explain_timeout(void *arg);


void
ra_maintenance_command(RaCommand *command)
{
	static TimeoutId timer = MAX_TIMEOUTS;
	ErrorContextCallback context = {error_context_stack, explain_timeout};
	Node	   *statement = command->pstmt->utilityStmt;

	if (IsA(statement, LockStmt) && !creating_extension)
		warn_of_lock((LockStmt *) statement);
	if (LockTimeout != 0 || !rewrites_our_table(statement))
	{
		ra_command_run(command);
		return;
	}

	if (timer == MAX_TIMEOUTS)
		timer = RegisterTimeout(USER_TIMEOUT, look_at_wait);
	disable_timeout(timer, false);	/* already running if called from an index's function */
	list_our_relations();
	gave_up = false;
	enable_timeout_every(timer, GetCurrentTimestamp(), LOOK_MS);
	PG_TRY();
	{
		error_context_stack = &context;
		ra_command_run(command);
	}
	PG_FINALLY();
	{
		disable_timeout(timer, false);
	}
	PG_END_TRY();
}

/* Fill our_relations, since the timer cannot read the catalog */
static void
list_our_relations(void)
{
	Oid			schema = get_namespace_oid(RA_EXTENSION, false);
	Relation	classes = table_open(RelationRelationId, AccessShareLock);
	TableScanDesc scan = table_beginscan_catalog(classes, 0, NULL);
	HeapTuple	tuple;

	list_free(our_relations);
	our_relations = NIL;
	while ((tuple = heap_getnext(scan, ForwardScanDirection)) != NULL)
	{
		Form_pg_class class = (Form_pg_class) GETSTRUCT(tuple);
		MemoryContext caller = MemoryContextSwitchTo(TopMemoryContext);

		if (class->relnamespace == schema)
			our_relations = lappend_oid(our_relations, class->oid);
		MemoryContextSwitchTo(caller);
	}
	table_endscan(scan);
	table_close(classes, AccessShareLock);
}

/*
 * Timer, in a signal handler: cancel the command if it has waited too long for a table of ours.
 * The process that grants the lock clears waitLock, but the lock then exists as long as we hold it.
 */
static void
look_at_wait(void)
{
	const LOCK *lock = *(LOCK *volatile *) &MyProc->waitLock;
	TimestampTz since = (TimestampTz) pg_atomic_read_u64(&MyProc->waitStart);

	if (gave_up || lock == NULL || since == 0 || lock->tag.locktag_type != LOCKTAG_RELATION ||
		GetCurrentTimestamp() <
		TimestampTzPlusMilliseconds(since, (int64) DeadlockTimeout + EXTRA_WAIT_MS) ||
		!list_member_oid(our_relations, lock->tag.locktag_field2))
		return;
	gave_up = true;
	kill(MyProcPid, SIGINT);
}

/*
 * Warn of an exclusive LOCK on a configuration table.  The view risk_alert.protection cannot report that lock, because
 * the view would have to wait for it too.
 */
static void
warn_of_lock(const LockStmt *lock)
{
	ListCell   *lc;

	foreach(lc, lock->mode == AccessExclusiveLock ? lock->relations : NIL)
	{
		const RangeVar *table = lfirst(lc);

		if ((strcmp(table->relname, "stream") == 0 || strcmp(table->relname, "rule") == 0 ||
			 strcmp(table->relname, "feature") == 0) && covers_our_table(table))
			ereport(WARNING,
					(errcode(ERRCODE_OBJECT_IN_USE),
					 errmsg("locking table \"%s\" can hold up payments", table->relname),
					 errdetail("Screens and view protection wait until this transaction ends."),
					 errhint("To keep out changes only, lock it IN SHARE MODE.")));
	}
}

/* Is this VACUUM FULL, CLUSTER, REPACK or REINDEX of a table of ours, or of the whole database? */
static bool
rewrites_our_table(Node *statement)
{
	const VacuumStmt *vacuum = (VacuumStmt *) statement;
	RangeVar   *table;
	ListCell   *lc;

	if (IsA(statement, ReindexStmt))
		return reindexes_our_table((ReindexStmt *) statement);

	/* CLUSTER without a name takes only the tables that were clustered before */
	if (!IsA(statement, VacuumStmt))
		return ra_is_cluster_or_repack(statement, &table) && covers_our_table(table) &&
			(table != NULL || CreateCommandTag(statement) != CMDTAG_CLUSTER);
	if (!has_option(vacuum->options, "full"))
		return false;
	foreach(lc, vacuum->rels)
	{
		if (covers_our_table(lfirst_node(VacuumRelation, lc)->relation))
			return true;
	}
	return vacuum->rels == NIL && covers_our_table(NULL);
}

/* Does this REINDEX cover one of our tables?  CONCURRENTLY is exempt, as it blocks no payment. */
static bool
reindexes_our_table(const ReindexStmt *reindex)
{
	if (has_option(reindex->params, "concurrently") || reindex->kind == REINDEX_OBJECT_SYSTEM ||
		(reindex->kind == REINDEX_OBJECT_SCHEMA && strcmp(reindex->name, RA_EXTENSION) != 0))
		return false;
	return covers_our_table(reindex->relation);
}

/* Is a command's Boolean option on? */
static bool
has_option(const List *options, const char *name)
{
	bool		on = false;
	ListCell   *lc;

	foreach(lc, options)
	{
		if (strcmp(lfirst_node(DefElem, lc)->defname, name) == 0)
			on = defGetBoolean(lfirst(lc));
	}
	return on;
}

/* Is the table one of ours?  NULL stands for all tables. */
static bool
covers_our_table(const RangeVar *table)
{
	return ra_extension_concerned() &&
		(table == NULL || get_rel_namespace(RangeVarGetRelid(table, NoLock, true)) ==
		 get_namespace_oid(RA_EXTENSION, false));
}

/* Error context callback: report our cancellation as the lock timeout that it is */
static void
explain_timeout(void *arg)
{
	if (!gave_up || geterrcode() != ERRCODE_QUERY_CANCELED)
		return;
	errcode(ERRCODE_LOCK_NOT_AVAILABLE);
	errmsg("canceling statement due to lock timeout");
	errhint("risk_alert limits the wait for its own tables, since payments can queue up behind it. "
			"Try again later, name only your own tables, or set lock_timeout.");
}
