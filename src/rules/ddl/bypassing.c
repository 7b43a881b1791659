/*
 * bypassing.c
 *	  Refuses the changes of a schema after which rows would get past a stream's rules.
 *
 * These are a CASCADE that drops a capture trigger along with something that rules use (depend.c), a
 * new inheritance child, whose rows fire none of the parent's triggers, and a new expression or type for a
 * virtual column, since rules contain the expression that the column had when they were written.
 * Under a limit, the event time must not get a default that depends on the session's time zone, as
 * an ORM may give it.
 *
 * The checks raise their errors after the command, when it has checked privileges and holds its locks.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/stratnum.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/namespace.h"
#include "catalog/pg_trigger.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/syscache.h"

#include "base/compat.h"
#include "base/extension.h"
#include "capture/capture.h"
#include "capture/stream.h"
#include "features/define/owner.h"
#include "features/eval/identity.h"
#include "features/reference/uses.h"
#include "rules/ddl/bypassing.h"
#include "rules/load/catalog/config.h"

/* What a statement does that may have to be refused */
typedef struct Effects
{
	bool		cascades;		/* it may drop triggers that it does not name */
	RangeVar   *table;			/* that it creates or alters */
	List	   *parents;		/* RangeVars of the tables that this comes to inherit from */
	List	   *regenerated;	/* names of its columns that get another expression or type */
	List	   *defaulted;		/* names of its columns that get another default or type */
} Effects;

static Effects find_effects(const Node *stmt);
static List *list_captured_streams(void);
static bool has_capture_trigger(Oid relid);
static void check_still_captured(const RaStreamRow *stream);
static void check_parent(const RangeVar *parent, const RangeVar *child);
static void check_regenerated(const RangeVar *table, const char *column);
static void check_default(const RangeVar *table, const char *column);

void
ra_bypassing_command(RaCommand *command)
{
	Effects		effects = find_effects(command->pstmt->utilityStmt);
	List	   *captured;
	ListCell   *lc;

	if ((!effects.cascades && effects.parents == NIL && effects.regenerated == NIL &&
		 effects.defaulted == NIL) ||
		IsBinaryUpgrade || !ra_extension_concerned())
	{
		ra_command_run(command);
		return;
	}
	captured = effects.cascades ? list_captured_streams() : NIL;
	ra_command_run(command);
	CommandCounterIncrement();

	/* the command may have dropped the extension */
	if (!ra_extension_concerned())
		return;
	foreach(lc, captured)
		check_still_captured(lfirst(lc));
	foreach(lc, effects.parents)
		check_parent(lfirst(lc), effects.table);
	foreach(lc, effects.regenerated)
		check_regenerated(effects.table, lfirst(lc));
	foreach(lc, effects.defaulted)
		check_default(effects.table, lfirst(lc));
}

/* The result is a copy, since the statement may be freed while it runs */
static Effects
find_effects(const Node *stmt)
{
	Effects		effects = {0};
	ListCell   *lc;

	if (IsA(stmt, DropStmt))
		effects.cascades = ((const DropStmt *) stmt)->behavior == DROP_CASCADE &&
			((const DropStmt *) stmt)->removeType != OBJECT_TRIGGER;
	else if (IsA(stmt, DropOwnedStmt))
		effects.cascades = ((const DropOwnedStmt *) stmt)->behavior == DROP_CASCADE;
	else if (IsA(stmt, CreateStmt) || IsA(stmt, CreateForeignTableStmt))
	{
		const CreateStmt *create = (const CreateStmt *) stmt;

		if (create->partbound != NULL || create->inhRelations == NIL ||
			(create->if_not_exists && OidIsValid(RangeVarGetRelid(create->relation, NoLock, true))))
			return effects;
		effects.table = copyObjectImpl(create->relation);
		effects.parents = copyObjectImpl(create->inhRelations);
	}
	foreach(lc, IsA(stmt, AlterTableStmt) ? ((const AlterTableStmt *) stmt)->cmds : NIL)
	{
		const AlterTableCmd *cmd = lfirst(lc);

		effects.table = copyObjectImpl(((const AlterTableStmt *) stmt)->relation);
		effects.cascades |= cmd->subtype == AT_DropColumn && cmd->behavior == DROP_CASCADE;
		if (cmd->subtype == AT_AddInherit)
			effects.parents = lappend(effects.parents, copyObjectImpl(cmd->def));
		else if (RA_IS_SET_EXPRESSION(cmd->subtype) || cmd->subtype == AT_AlterColumnType)
			effects.regenerated = lappend(effects.regenerated, pstrdup(cmd->name));
		if (cmd->subtype == AT_ColumnDefault || cmd->subtype == AT_AlterColumnType)
			effects.defaulted = lappend(effects.defaulted, pstrdup(cmd->name));
	}
	return effects;
}

static List *
list_captured_streams(void)
{
	List	   *captured = NIL;
	ListCell   *lc;

	foreach(lc, ra_read_streams())
	{
		if (has_capture_trigger(((const RaStreamRow *) lfirst(lc))->relid))
			captured = lappend(captured, lfirst(lc));
	}
	return captured;
}

/* Does a row trigger of the table call capture()?  This takes no lock on the table. */
static bool
has_capture_trigger(Oid relid)
{
	Relation	triggers = table_open(TriggerRelationId, AccessShareLock);
	Oid			schema = get_namespace_oid(RA_EXTENSION, true);
	bool		found = false;
	ScanKeyData key;
	SysScanDesc scan;
	HeapTuple	tuple;

	ScanKeyInit(&key, Anum_pg_trigger_tgrelid, BTEqualStrategyNumber, F_OIDEQ, ObjectIdGetDatum(relid));
	scan = systable_beginscan(triggers, TriggerRelidNameIndexId, true, NULL, 1, &key);
	while (!found && HeapTupleIsValid(tuple = systable_getnext(scan)))
	{
		Form_pg_trigger trigger = (Form_pg_trigger) GETSTRUCT(tuple);

		found = TRIGGER_FOR_ROW(trigger->tgtype) && get_func_namespace(trigger->tgfoid) == schema &&
			strcmp(get_func_name(trigger->tgfoid), "capture") == 0;
	}
	systable_endscan(scan);
	table_close(triggers, AccessShareLock);
	return found;
}

/* Raise an error if the stream has lost its trigger, unless its table or the stream itself is gone too */
static void
check_still_captured(const RaStreamRow *stream)
{
	const char *table = has_capture_trigger(stream->relid) ? NULL : get_rel_name(stream->relid);

	if (table != NULL && ra_read_stream(stream->stream_id, NULL) != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_DEPENDENT_OBJECTS_STILL_EXIST),
				 errmsg("cannot drop an object that stream \"%s\" uses", stream->name),
				 errdetail("CASCADE would also drop the trigger that captures the rows of table \"%s\".", table),
				 errhint("First change the rules, features, models, references or options that use it, "
						 "or unwatch the table.")));
}

/* Raise an error if a table that is not watched itself inherits from a watched one */
static void
check_parent(const RangeVar *parent, const RangeVar *child)
{
	Oid			parent_id = RangeVarGetRelid(parent, NoLock, true);
	Oid			child_id = RangeVarGetRelid(child, NoLock, true);

	if (OidIsValid(parent_id) && OidIsValid(child_id) &&
		ra_stream_by_relid(parent_id) != 0 && ra_stream_by_relid(child_id) == 0)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("cannot inherit from table \"%s\" because risk_alert watches it", parent->relname),
				 errdetail("The rows of table \"%s\" would appear in it without being scored or screened.",
						   child->relname),
				 errhint("Use declarative partitioning. Or create the table with LIKE, watch it, and then "
						 "let it inherit.")));
}

/* Raise an error if the column is virtual, and rules may contain its former expression */
static void
check_regenerated(const RangeVar *table, const char *column)
{
	Oid			relid = RangeVarGetRelid(table, NoLock, true);
	HeapTuple	tuple = SearchSysCacheCopyAttName(relid, column);

	if (HeapTupleIsValid(tuple) && ra_attribute_is_virtual((Form_pg_attribute) GETSTRUCT(tuple)) &&
		(ra_stream_by_relid(relid) != 0 || ra_reference_uses(relid) != NIL))
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("cannot change virtual column \"%s\" because risk_alert reads table \"%s\"",
						column, table->relname),
				 errdetail("Rules, features and limits that were written with the column would keep its former definition."),
				 errhint("In one transaction, drop the column, add it with the new definition, and write again "
						 "whatever should read it.")));
}

/*
 * Raise an error if the column is the event time of a limit, and its default is the session's
 * local time
 */
static void
check_default(const RangeVar *table, const char *column)
{
	Oid			relid = RangeVarGetRelid(table, NoLock, true);
	int32		stream_id = OidIsValid(relid) && !ra_version_differs() ?
		ra_stream_by_relid(relid) : 0;
	const RaStreamRow *stream = stream_id != 0 ? ra_read_stream(stream_id, NULL) : NULL;
	RaIdentity	caller;

	if (stream == NULL || strcmp(stream->event_time, column) != 0 || !ra_capture_has_limits(relid))
		return;
	ra_become(ra_owner_of(ra_extension_relid("stream")), &caller);
	SPI_connect();
	SPI_execute_with_args("SELECT WHERE risk_alert_internal._has_local_default($1, $2)", 2,
						  (Oid[]) {REGCLASSOID, TEXTOID},
						  (Datum[]) {ObjectIdGetDatum(relid), CStringGetTextDatum(column)}, NULL,
							  false, 1);
	if (SPI_processed > 0)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_OBJECT_DEFINITION),
				 errmsg("the default of column \"%s\" would depend on the session's time zone",
						column),
				 errdetail("Payments from sessions in different zones would fall into different "
						   "windows of the limits of stream \"%s\".",
						   stream->name),
				 errhint("Declare the default as timezone('UTC', now()), also in your "
						 "application's model of the table.")));
	SPI_finish();
	ra_unbecome(&caller);
}
