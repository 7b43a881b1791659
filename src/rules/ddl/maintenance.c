/*
 * maintenance.c
 *	  Limits how long VACUUM FULL, CLUSTER and REPACK wait for the extension's tables.
 *
 * While such a command waits for a long reader, such as pg_dump, payments queue up behind it.
 * Payments cannot give up instead: without the configuration and the queue, a row can be neither
 * scored nor captured.  So the command gets a lock_timeout if it has none.
 */
#include "postgres.h"

#include <limits.h>

#include "catalog/namespace.h"
#include "commands/defrem.h"
#include "storage/proc.h"
#include "tcop/utility.h"
#include "utils/lsyscache.h"

#include "compat.h"
#include "extension.h"
#include "rules/ddl/maintenance.h"

/* Added to deadlock_timeout, so that the server can first cancel a blocking autovacuum */
#define EXTRA_WAIT_MS 1000

static bool rewrites_our_table(Node *statement);
static bool covers_our_table(const RangeVar *table);
static void explain_timeout(void *arg);


void
ra_maintenance_command(RaCommand *command)
{
	ErrorContextCallback context = {error_context_stack, explain_timeout};

	if (LockTimeout != 0 || !rewrites_our_table(command->pstmt->utilityStmt))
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

/* Is this VACUUM FULL, CLUSTER or REPACK of one of our tables, or of the whole database? */
static bool
rewrites_our_table(Node *statement)
{
	const VacuumStmt *vacuum = (VacuumStmt *) statement;
	RangeVar   *table;
	bool		full = false;
	ListCell   *lc;

	/* CLUSTER without a name takes only the tables that were clustered before */
	if (!IsA(statement, VacuumStmt))
		return ra_is_cluster_or_repack(statement, &table) && covers_our_table(table) &&
			(table != NULL || CreateCommandTag(statement) != CMDTAG_CLUSTER);
	foreach(lc, vacuum->options)
	{
		if (strcmp(lfirst_node(DefElem, lc)->defname, "full") == 0)
			full = defGetBoolean(lfirst(lc));
	}
	if (!full)
		return false;
	foreach(lc, vacuum->rels)
	{
		if (covers_our_table(lfirst_node(VacuumRelation, lc)->relation))
			return true;
	}
	return vacuum->rels == NIL && covers_our_table(NULL);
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
