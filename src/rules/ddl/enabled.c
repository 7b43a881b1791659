/*
 * enabled.c
 *	  Keeps our triggers firing for replicated rows after ENABLE TRIGGER ALL.
 *
 * Loaders and pg_restore put DISABLE TRIGGER ALL and ENABLE TRIGGER ALL around their work.  Afterwards all triggers
 * fire in the default mode, although some of ours were enabled ALWAYS or for replicas only.
 */
#include "postgres.h"

#include "catalog/namespace.h"
#include "executor/spi.h"
#include "nodes/parsenodes.h"

#include "base/extension.h"
#include "features/define/owner.h"
#include "features/eval/identity.h"
#include "rules/ddl/enabled.h"

static bool enables_all(const Node *statement);
static void repair_triggers(Oid relid);

void
ra_enabled_command(RaCommand *command)
{
	const Node *statement = command->pstmt->utilityStmt;
	RangeVar   *table = NULL;

	/* copy the table's name, since the command may free the statement */
	if (enables_all(statement) && ra_extension_usable())
		table = copyObject(((const AlterTableStmt *) statement)->relation);
	ra_command_run(command);
	if (table != NULL)
		repair_triggers(RangeVarGetRelid(table, NoLock, true));
}

/* Is this ALTER TABLE with ENABLE TRIGGER ALL or USER? */
static bool
enables_all(const Node *statement)
{
	ListCell   *lc;

	foreach(lc, IsA(statement, AlterTableStmt) ? ((const AlterTableStmt *) statement)->cmds : NIL)
	{
		AlterTableType type = lfirst_node(AlterTableCmd, lc)->subtype;

		if (type == AT_EnableTrigAll || type == AT_EnableTrigUser)
			return true;
	}
	return false;
}

/* Call _repair_triggers() as the extension's owner */
static void
repair_triggers(Oid relid)
{
	RaIdentity	caller;

	if (!OidIsValid(relid))
		return;
	ra_become(ra_owner_of(ra_extension_relid("stream")), &caller);
	SPI_connect();
	if (SPI_execute(psprintf("SELECT risk_alert_internal._repair_triggers('%u')", relid), false,
					0) != SPI_OK_SELECT)
		elog(ERROR, "could not repair the triggers of table %u", relid);
	SPI_finish();
	ra_unbecome(&caller);
}
