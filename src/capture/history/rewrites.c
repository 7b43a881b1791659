/*
 * rewrites.c
 *	  Records for backtests and the worker that ALTER TABLE has rewritten a watched table.
 *
 * A rewrite gives all rows the same xmin, which hides the order of their arrival, and may convert
 * their values.  The catalog shows that only until the column is altered again, and not at all for
 * SET LOGGED.  A rewrite is recognized by the new files that it gives to the table or a partition.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "catalog/namespace.h"
#include "catalog/pg_class.h"
#include "catalog/pg_inherits.h"
#include "utils/syscache.h"

#include "base/compat.h"
#include "base/extension.h"
#include "capture/capture.h"
#include "capture/history/change_log.h"
#include "capture/history/rewrites.h"
#include "capture/stream.h"

static bool may_rewrite(const AlterTableStmt *statement, List **converted);
static List *files_of(Oid relid);

void
ra_rewrites_command(RaCommand *command)
{
	const AlterTableStmt *statement = (const AlterTableStmt *) command->pstmt->utilityStmt;
	List	   *converted = NIL;
	List	   *files = NIL;
	Oid			relid = InvalidOid;
	int32		stream_id = 0;

	if (IsA(statement, AlterTableStmt) && may_rewrite(statement, &converted) &&
		ra_extension_concerned())
		relid = RangeVarGetRelid(statement->relation, NoLock, true);
	if (OidIsValid(relid) && (stream_id = ra_stream_by_relid(relid)) != 0)
		files = files_of(relid);

	ra_command_run(command);

	if (stream_id == 0)
		return;
	if (equal(files, files_of(relid)))
		return;
	ra_change_log_rewritten(stream_id, converted);

	/* the conversion may have changed values in windows that other streams cache of this table */
	if (converted != NIL && ra_source_changed_hook)
		ra_source_changed_hook(relid, NULL);
}

/* Can the command rewrite rows?  Adds the names of the columns that it converts to *converted. */
static bool
may_rewrite(const AlterTableStmt *statement, List **converted)
{
	bool		result = false;
	ListCell   *lc;

	foreach(lc, statement->cmds)
	{
		const AlterTableCmd *cmd = lfirst_node(AlterTableCmd, lc);
		bool		converts = cmd->subtype == AT_AlterColumnType ||
			RA_IS_SET_EXPRESSION(cmd->subtype);

		if (converts)
			*converted = lappend(*converted, pstrdup(cmd->name));
		result |= converts || cmd->subtype == AT_AddColumn || cmd->subtype == AT_SetLogged ||
			cmd->subtype == AT_SetUnLogged || cmd->subtype == AT_SetAccessMethod;
	}
	return result;
}

/* Return the file numbers of a table and its partitions */
static List *
files_of(Oid relid)
{
	List	   *files = NIL;
	ListCell   *lc;

	foreach(lc, find_all_inheritors(relid, NoLock, NULL))
	{
		HeapTuple	tuple = SearchSysCache1(RELOID, ObjectIdGetDatum(lfirst_oid(lc)));

		if (!HeapTupleIsValid(tuple))
			continue;
		files = lappend_oid(files, ((Form_pg_class) GETSTRUCT(tuple))->relfilenode);
		ReleaseSysCache(tuple);
	}
	return files;
}
