/*
 * audit.c
 *	  Records in the audit log who adds, changes, disables or drops a screen.
 *
 * A screen is a trigger, which the table's owner can also change by hand.  So the table's screens
 * are compared before and after each command on its triggers, including those of add_screen().
 */
#include "postgres.h"

#include "catalog/namespace.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "nodes/parsenodes.h"
#include "utils/builtins.h"

#include "base/citus.h"
#include "base/extension.h"
#include "capture/bypass/restoring.h"
#include "capture/stream.h"
#include "features/define/owner.h"
#include "features/eval/identity.h"
#include "screen/ddl/audit.h"

static RangeVar *table_of(const Node *statement);
static char *ask(const char *query);

void
ra_screen_audit_command(RaCommand *command)
{
	RangeVar   *table = table_of(command->pstmt->utilityStmt);
	Oid			relid = InvalidOid;
	int32		stream_id = 0;
	char	   *before = NULL;

	if (table != NULL && ra_extension_usable() && !ra_is_restore_session())
		relid = RangeVarGetRelid(table, NoLock, true);
	if (OidIsValid(relid) && (stream_id = ra_stream_by_relid(ra_root_table(relid))) != 0)
		before = ask(psprintf("SELECT risk_alert_internal._screen_state('%u')", relid));
	ra_command_run(command);
	if (before != NULL)
		(void) ask(psprintf("SELECT risk_alert_internal._audit_screen(%d, '%u', %s, '%u')",
							stream_id, relid, quote_literal_cstr(before), GetOuterUserId()));
}

/* Return the table whose triggers a statement changes, or NULL */
static RangeVar *
table_of(const Node *statement)
{
	ListCell   *lc;

	if (IsA(statement, CreateTrigStmt))
		return ((const CreateTrigStmt *) statement)->relation;
	if (IsA(statement, DropStmt) && ((const DropStmt *) statement)->removeType == OBJECT_TRIGGER)
	{
		const List *names = linitial(((const DropStmt *) statement)->objects);

		return makeRangeVarFromNameList(list_truncate(list_copy(names), list_length(names) - 1));
	}
	foreach(lc, IsA(statement, AlterTableStmt) ? ((const AlterTableStmt *) statement)->cmds : NIL)
	{
		AlterTableType type = lfirst_node(AlterTableCmd, lc)->subtype;

		if (type >= AT_EnableTrig && type <= AT_DisableTrigUser)
			return ((const AlterTableStmt *) statement)->relation;
	}
	return NULL;
}

/* Run a query as the extension's owner, and return its value, which must not be NULL */
static char *
ask(const char *query)
{
	MemoryContext cxt = CurrentMemoryContext;
	RaIdentity	caller;
	char	   *value;

	ra_become(ra_owner_of(ra_extension_relid("stream")), &caller);
	SPI_connect();
	if (SPI_execute(query, false, 1) != SPI_OK_SELECT)
		elog(ERROR, "could not execute %s", query);
	value = MemoryContextStrdup(cxt, SPI_getvalue(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1));
	SPI_finish();
	ra_unbecome(&caller);
	return value;
}
