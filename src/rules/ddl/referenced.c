/*
 * referenced.c
 *	  Protects the tables and columns that references and features over other streams use.
 *
 * Entries in pg_depend would have to belong to the stream's capture trigger, so CASCADE would drop that trigger and
 * stop all scoring.  So the columns in use are noted before a command, and compared after it.  With CASCADE a drop
 * succeeds, and only the reference and what uses it stop working.  A column can get another type if the rules and
 * features that worked before still work with it.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "access/xact.h"
#include "catalog/namespace.h"
#include "catalog/pg_attribute.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_type.h"
#include "commands/tablecmds.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/syscache.h"

#include "base/extension.h"
#include "capture/capture.h"
#include "capture/stream.h"
#include "features/eval/identity.h"
#include "features/reference/uses.h"
#include "rules/ddl/depend.h"
#include "rules/ddl/referenced.h"
#include "rules/ddl/rename.h"
#include "rules/load/catalog/config.h"
#include "rules/load/load.h"

/* A column in use, as it was before the command */
typedef struct Column
{
	const RaReferenceUse *use;
	char	   *table;
	bool		was_partition;
	FormData_pg_attribute before;
} Column;

PG_FUNCTION_INFO_V1(ra_retype_reader);

static bool may_remove(Node *stmt, bool *cascade);
static List *note_columns(void);
static bool read_column(Oid relid, AttrNumber attno, FormData_pg_attribute *column);
static void check_attached(const Column *column);
static bool check_column(const Column *column, bool cascade);
static bool is_retyped(const Column *column);
static List *note_problems(Node *stmt, const List *columns);
static void follow_types(const List *columns, const List *known);
static void check_usable(int32 stream_id, const char *action, const List *known);
static RaRuleSet *load_all(int32 stream_id);
static String *problem_key(int32 stream_id, const RaProblem *problem);
static bool is_captured(Oid relid);
static const char *reference_name(const RaReferenceUse *use);
static void detach(int32 reference_id);

void
ra_referenced_command(RaCommand *command)
{
	bool		cascade = false;
	List	   *columns = NIL;
	List	   *known;
	const RaReferenceUse *reported = NULL;
	ListCell   *lc;

	if (may_remove(command->pstmt->utilityStmt, &cascade) && ra_extension_concerned())
		columns = note_columns();
	known = note_problems(command->pstmt->utilityStmt, columns);
	ra_command_run(command);
	if (columns != NIL)
		CommandCounterIncrement();
	foreach(lc, columns)
	{
		const Column *column = lfirst(lc);

		check_attached(column);
		if (column->use != reported && !check_column(column, cascade))
			reported = column->use;
	}
	follow_types(columns, known);
}

/* risk_alert_internal._retype_reader(stream_id int, caller regrole, known text[]) */
Datum
ra_retype_reader(PG_FUNCTION_ARGS)
{
	ArrayIterator keys = array_create_iterator(PG_GETARG_ARRAYTYPE_P(2), 0, NULL);
	List	   *known = NIL;
	Datum		key;
	bool		isnull;

	while (array_iterate(keys, &key, &isnull))
	{
		if (!isnull)
			known = lappend(known, makeString(TextDatumGetCString(key)));
	}
	ra_renew_types(PG_GETARG_INT32(0), PG_GETARG_OID(1));
	check_usable(PG_GETARG_INT32(0), "change the reference", known);
	PG_RETURN_VOID();
}

/* Can the statement drop a table or column, change a column's type, or attach a partition? */
static bool
may_remove(Node *stmt, bool *cascade)
{
	bool		result = false;
	ListCell   *lc;

	if (IsA(stmt, DropStmt))
	{
		*cascade = ((DropStmt *) stmt)->behavior == DROP_CASCADE;
		return ((DropStmt *) stmt)->removeType == OBJECT_TABLE || *cascade;
	}
	if (IsA(stmt, DropOwnedStmt))
	{
		*cascade = ((DropOwnedStmt *) stmt)->behavior == DROP_CASCADE;
		return true;
	}
	foreach(lc, IsA(stmt, AlterTableStmt) ? ((AlterTableStmt *) stmt)->cmds : NIL)
	{
		const AlterTableCmd *cmd = lfirst(lc);

		result |= cmd->subtype == AT_DropColumn || cmd->subtype == AT_AlterColumnType ||
			cmd->subtype == AT_AttachPartition;
		*cascade |= cmd->subtype == AT_DropColumn && cmd->behavior == DROP_CASCADE;
	}
	return result;
}

static List *
note_columns(void)
{
	List	   *columns = NIL;
	ListCell   *lc;

	foreach(lc, ra_reference_uses(InvalidOid))
	{
		const RaReferenceUse *use = lfirst(lc);
		ListCell   *attno;

		foreach(attno, use->attnos)
		{
			Column	   *column = palloc(sizeof(Column));

			column->use = use;
			column->table = get_rel_name(use->relid);
			column->was_partition = get_rel_relispartition(use->relid);
			if (column->table != NULL && read_column(use->relid, lfirst_int(attno), &column->before))
				columns = lappend(columns, column);
		}
	}
	return columns;
}

/* Returns false if the column or its table has been dropped */
static bool
read_column(Oid relid, AttrNumber attno, FormData_pg_attribute *column)
{
	HeapTuple	tuple = SearchSysCacheAttNum(relid, attno);

	if (!HeapTupleIsValid(tuple))
		return false;
	memcpy(column, GETSTRUCT(tuple), ATTRIBUTE_FIXED_PART_SIZE);
	ReleaseSysCache(tuple);
	return true;
}

/* Raise an error if a referenced table has become a partition */
static void
check_attached(const Column *column)
{
	const RaReferenceUse *use = column->use;
	const char *name;

	if (column->was_partition || !get_rel_relispartition(use->relid))
		return;
	name = reference_name(use);
	if (name != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_DEPENDENT_OBJECTS_STILL_EXIST),
				 errmsg("cannot attach table \"%s\" as a partition because reference \"%s\" uses it",
						column->table, name),
				 errhint("In one transaction, point the reference at the partitioned table with "
						 "risk_alert.alter_reference(), and then attach this one.")));
}

/*
 * Returns true if the column still exists.  Otherwise raises an error, or warns and returns false.
 */
static bool
check_column(const Column *column, bool cascade)
{
	const RaReferenceUse *use = column->use;
	FormData_pg_attribute now;
	bool		has_table = get_rel_name(use->relid) != NULL;
	const RaStreamRow *stream;
	const char *name;
	char	   *what;
	char	   *user;

	if (read_column(use->relid, column->before.attnum, &now))
		return true;
	stream = ra_read_stream(use->stream_id, NULL);
	if (stream == NULL)
		return false;
	name = reference_name(use);
	if (!has_table && name != NULL)
		detach(use->reference_id);
	if (get_rel_name(stream->relid) == NULL)
		return false;

	what = has_table ? psprintf("column \"%s\" of table \"%s\"", NameStr(column->before.attname),
								column->table) : psprintf("table \"%s\"", column->table);
	user = name != NULL ? psprintf("reference \"%s\" of stream \"%s\"", name, stream->name) :
		psprintf("a feature of stream \"%s\"", stream->name);

	/* pg_restore --clean drops all triggers first, and then the tables in any order */
	if (!has_table && !cascade)
		cascade = !is_captured(stream->relid);
	if (!cascade)
		ereport(ERROR,
				(errcode(ERRCODE_DEPENDENT_OBJECTS_STILL_EXIST),
				 errmsg("cannot drop %s because %s uses it", what, user),
				 name != NULL ?
				 errhint("First change the reference with risk_alert.alter_reference(), or drop it "
						 "and the rules and features that use it.") :
				 errhint("SELECT feature FROM risk_alert.features WHERE stream = %s"
						 " AND source IS NOT NULL -- and drop those that read it",
						 quote_literal_cstr(stream->name))));
	ereport(WARNING,
			(errcode(ERRCODE_DEPENDENT_OBJECTS_STILL_EXIST),
			 errmsg("%s has lost %s", user, what),
			 errdetail("Rules and features that use it no longer work."),
			 errhint("SELECT * FROM risk_alert.check_setup()")));
	return false;
}

/* Has the column got another type or collation? */
static bool
is_retyped(const Column *column)
{
	FormData_pg_attribute now;

	return read_column(column->use->relid, column->before.attnum, &now) &&
		(now.atttypid != column->before.atttypid ||
		 now.attcollation != column->before.attcollation);
}

/* If the statement changes column types, return the problems that the streams reading the table already have */
static List *
note_problems(Node *stmt, const List *columns)
{
	Oid			relid = InvalidOid;
	List	   *streams = NIL;
	List	   *known = NIL;
	ListCell   *lc;

	foreach(lc, columns != NIL && IsA(stmt, AlterTableStmt) ? ((AlterTableStmt *) stmt)->cmds : NIL)
	{
		if (lfirst_node(AlterTableCmd, lc)->subtype == AT_AlterColumnType)
			relid = RangeVarGetRelid(((AlterTableStmt *) stmt)->relation, NoLock, true);
	}
	foreach(lc, columns)
	{
		const RaReferenceUse *use = ((Column *) lfirst(lc))->use;

		if (use->relid == relid)
			streams = list_append_unique_int(streams, use->stream_id);
	}
	if (streams == NIL)
		return NIL;
	ra_check_version();

	/*
	 * Take ALTER TABLE's lock now.  Loading a rule set would take a weak lock on the referenced table, and upgrading
	 * that lock could deadlock.  A watched table is left to rename.c, which must lock the stream first.
	 */
	if (ra_stream_by_relid(relid) == 0)
		(void) AlterTableLookupRelation((AlterTableStmt *) stmt, AccessExclusiveLock);
	foreach(lc, streams)
	{
		RaRuleSet  *rs = load_all(lfirst_int(lc));

		if (rs == NULL)
			continue;
		for (int i = 0; i < rs->nproblems; i++)
			known = lappend(known, problem_key(lfirst_int(lc), &rs->problems[i]));
		MemoryContextDelete(rs->fs.cxt);
	}
	return known;
}

/* Adapt the streams that read a column whose type has changed, or raise an error */
static void
follow_types(const List *columns, const List *known)
{
	List	   *streams = NIL;
	const Column *retyped = NULL;
	ListCell   *lc;

	foreach(lc, columns)
	{
		const Column *column = lfirst(lc);
		const RaStreamRow *stream;

		if (!is_retyped(column) ||
			(stream = ra_read_stream(column->use->stream_id, NULL)) == NULL ||
			get_rel_name(stream->relid) == NULL)
			continue;
		retyped = column;
		if (column->use->in_windows != NIL)
			ra_capture_truncate(stream->relid);

		/* streams with a reference to the table are adapted first, then the streams that use them as a source */
		streams = list_delete_int(streams, stream->stream_id);
		streams = reference_name(column->use) != NULL ? lcons_int(stream->stream_id, streams) :
			lappend_int(streams, stream->stream_id);
	}
	if (retyped == NULL)
		return;
	foreach(lc, streams)
		ra_renew_types(lfirst_int(lc), GetUserId());

	/* of several streams that would break, always name the oldest */
	list_sort(streams, list_int_cmp);
	foreach(lc, streams)
		check_usable(lfirst_int(lc),
					 psprintf("change the column types of table \"%s\"", retyped->table), known);
}

/* Refuse an action after which a part of the rule set cannot be loaded, except the "known" parts */
static void
check_usable(int32 stream_id, const char *action, const List *known)
{
	RaRuleSet  *rs = load_all(stream_id);

	if (rs == NULL)
		return;
	for (int i = 0; i < rs->nproblems; i++)
	{
		const RaProblem *problem = &rs->problems[i];

		if (!list_member(known, problem_key(stream_id, problem)))
			ereport(ERROR,
					(errcode(ERRCODE_DEPENDENT_OBJECTS_STILL_EXIST),
					 errmsg("cannot %s because %s \"%s\" of stream \"%s\" would not work", action,
							problem->kind, problem->name, rs->fs.name),
					 errdetail("%s", problem->error),
					 errhint("First change that %s, for example by adding a cast, or drop it.",
							 problem->kind)));
	}
	MemoryContextDelete(rs->fs.cxt);
}

/* Load a stream's rule set, including the rules that do not run */
static RaRuleSet *
load_all(int32 stream_id)
{
	RaIdentity	caller;
	RaRuleSet  *rs;
	RaUses		uses;

	ra_become(BOOTSTRAP_SUPERUSERID, &caller);
	(void) ra_settings_enter();		/* safe search_path, until ra_unbecome() */
	rs = ra_ruleset_load_all(stream_id, CurrentMemoryContext, &uses);
	ra_unbecome(&caller);
	return rs;
}

/* Return a text that identifies the broken object; _apply_references() builds the same */
static String *
problem_key(int32 stream_id, const RaProblem *problem)
{
	return makeString(psprintf("%d %s %s", stream_id, problem->kind, problem->name));
}

/* Does the table have a capture trigger?  The current user may have no privilege on our schema. */
static bool
is_captured(Oid relid)
{
	RaIdentity	caller;
	bool		captured;

	ra_become(BOOTSTRAP_SUPERUSERID, &caller);
	captured = ra_capture_triggers(relid) != NIL;
	ra_unbecome(&caller);
	return captured;
}

static const char *
reference_name(const RaReferenceUse *use)
{
	ListCell   *lc;

	foreach(lc, ra_read_references(use->stream_id, NULL))
	{
		const RaReferenceDefinition *row = lfirst(lc);

		if (row->reference_id == use->reference_id)
			return row->name;
	}
	return NULL;
}

/* Clear the OID of a dropped table, which could name another table after a restore */
static void
detach(int32 reference_id)
{
	Oid			type = INT4OID;
	Datum		value = Int32GetDatum(reference_id);
	RaIdentity	caller;

	ra_become(BOOTSTRAP_SUPERUSERID, &caller);
	(void) ra_settings_enter();		/* safe search_path, until ra_unbecome() */
	SPI_connect();
	if (SPI_execute_with_args("UPDATE risk_alert.reference SET relation = 0 WHERE reference_id = $1",
							  1, &type, &value, NULL, false, 0) != SPI_OK_UPDATE)
		elog(ERROR, "could not detach reference %d from its dropped table", reference_id);
	SPI_finish();
	ra_unbecome(&caller);
}
