/*
 * maintenance.c
 *	  Limits how long VACUUM FULL, CLUSTER, REPACK and REINDEX wait for the extension's tables.
 *
 * While such a command waits for a long reader, such as pg_dump, payments queue up behind it.
 * Payments cannot give up instead: without the configuration and the queue, a row can be neither
 * scored nor captured.  So the command gets a lock_timeout if it has none.  An explicit LOCK only
 * gets a warning, since a timeout would not limit how long it is held.
 */
#include "postgres.h"

#include <limits.h>

#include "catalog/namespace.h"
#include "commands/defrem.h"
#include "commands/extension.h"
#include "storage/proc.h"
#include "tcop/utility.h"
#include "utils/lsyscache.h"

#include "compat.h"
#include "extension.h"
#include "rules/ddl/maintenance.h"

/* Added to deadlock_timeout, so that the server can first cancel a blocking autovacuum */
#define EXTRA_WAIT_MS 1000

static void warn_of_lock(const LockStmt *lock);
static bool rewrites_our_table(Node *statement);
static bool reindexes_our_table(const ReindexStmt *reindex);
static bool has_option(const List *options, const char *name);
static bool covers_our_table(const RangeVar *table);
static void explain_timeout(void *arg);


void
ra_maintenance_command(RaCommand *command)
{
	ErrorContextCallback context = {error_context_stack, explain_timeout};
	Node	   *statement = command->pstmt->utilityStmt;

	if (IsA(statement, LockStmt) && !creating_extension)
		warn_of_lock((LockStmt *) statement);
	if (LockTimeout != 0 || !rewrites_our_table(statement))
	{
		ra_command_run(command);
		return;
	}

	/* a local setting would end with the first of the command's transactions */
	LockTimeout = Min(DeadlockTimeout, INT_MAX - EXTRA_WAIT_MS) + EXTRA_WAIT_MS;
	PG_TRY();
	{
		error_context_stack = &context;
		ra_command_run(command);
	}
	PG_FINALLY();
	{
		LockTimeout = 0;
	}
	PG_END_TRY();
}

/* Warn of a lock on the configuration, which view protection cannot report since it waits too */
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

/* Error context callback: say where the timeout comes from */
static void
explain_timeout(void *arg)
{
	if (geterrcode() == ERRCODE_LOCK_NOT_AVAILABLE)
		errhint("risk_alert limits this wait, since payments can queue up behind it. "
				"Try again later, name only your own tables, or set lock_timeout.");
}
