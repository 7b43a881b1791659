/*
 * former_names.c
 *	  Records the former names of enum labels and of the columns of referenced tables.
 *
 * Earlier versions of a rule set and their alerts keep the names of their time, and are translated
 * when they are used (sql/install/rules/former_names.sql).  A former name must be recorded after rename.c has made a
 * new version for the same command, so this file's hook wraps the hook of rename.c.  rename.c itself records the
 * columns of watched tables.
 */
#include "postgres.h"

#include "catalog/namespace.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_inherits.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "nodes/makefuncs.h"
#include "parser/parse_type.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"

#include "base/extension.h"
#include "features/eval/identity.h"
#include "rules/ddl/former_names.h"

static void record_name(Oid type, const char *former_name, const char *new_name);

void
ra_former_names_command(RaCommand *command)
{
	Node	   *stmt = command->pstmt->utilityStmt;

	ra_command_run(command);

	if (IsA(stmt, AlterEnumStmt) && ((AlterEnumStmt *) stmt)->oldVal != NULL &&
		ra_extension_concerned())
	{
		AlterEnumStmt *alter = (AlterEnumStmt *) stmt;

		record_name(typenameTypeId(NULL, makeTypeNameFromNameList(alter->typeName)), alter->oldVal,
					alter->newVal);
	}
	else if (IsA(stmt, RenameStmt) && ((RenameStmt *) stmt)->renameType == OBJECT_COLUMN &&
			 ra_extension_concerned())
	{
		RenameStmt *alter = (RenameStmt *) stmt;
		Oid			relid = RangeVarGetRelid(alter->relation, NoLock, true);
		ListCell   *lc;

		foreach(lc, OidIsValid(relid) ? find_all_inheritors(relid, NoLock, NULL) : NIL)
		{
			if (!get_rel_relispartition(lfirst_oid(lc)))
				record_name(get_rel_type_id(lfirst_oid(lc)), alter->subname, alter->newname);
		}
	}
}

/* Record a renamed label of an enum type, or a renamed column of the table with this row type */
static void
record_name(Oid type, const char *former_name, const char *new_name)
{
	Oid			types[3] = {REGTYPEOID, TEXTOID, TEXTOID};
	Datum		values[3] = {ObjectIdGetDatum(type), CStringGetTextDatum(former_name),
	CStringGetTextDatum(new_name)};
	RaIdentity	caller;

	ra_check_version();
	ra_become(BOOTSTRAP_SUPERUSERID, &caller);
	(void) ra_settings_enter(); /* safe search_path, until ra_unbecome() */
	SPI_connect();
	if (SPI_execute_with_args("SELECT risk_alert_internal._record_former_name($1, $2, $3)", 3,
							  types, values, NULL, false, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not record the former name \"%s\"", former_name);
	SPI_finish();
	ra_unbecome(&caller);
}
