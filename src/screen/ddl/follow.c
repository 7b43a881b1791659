/*
 * follow.c
 *	  Keeps the column names in the arguments of screen() and confirm() triggers valid.
 *
 * The trigger's arguments name the columns that it fills in and the columns of entities.  To the
 * server they are plain strings, so the next INSERT would fail after such a column was renamed or
 * dropped.  Therefore RENAME COLUMN also rewrites the arguments, and DROP COLUMN is refused.  A
 * catalog dependency would prevent the drop too, but would also forbid changing the column's type.
 *
 * A stream's rule set depends on its screens, so it is invalidated when a partition gains or loses
 * a trigger.  DETACH PARTITION is passed on to detached.c.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/indexing.h"
#include "catalog/namespace.h"
#include "catalog/pg_inherits.h"
#include "catalog/pg_trigger.h"
#include "miscadmin.h"
#include "nodes/parsenodes.h"
#include "parser/parse_func.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/varlena.h"

#include "base/citus.h"
#include "base/compat.h"
#include "base/extension.h"
#include "capture/bypass/replicated.h"
#include "rules/load/catalog/screen_arguments.h"
#include "screen/ddl/follow.h"
#include "screen/stored/detached.h"

/* The renaming or dropping of a column */
typedef struct Change
{
	const char *column;
	const char *new_name;		/* NULL if the column is dropped */
	bool		named;			/* out: true if the trigger's arguments name the column */
} Change;

static RangeVar *table_of_trigger(const Node *stmt);
static void invalidate_root(const RangeVar *table);
static void each_trigger(const RangeVar *relation, Change change);
static void look_at_triggers(Relation triggers, Oid relid, Oid screen, Change *change);
static bytea *new_arguments(bytea *old, int n, bool all_columns, Change *change);
static char *new_entity(const char *columns, Change *change);
static const char *new_column(const char *name, Change *change);

void
ra_screen_follow_command(RaCommand *command)
{
	Node	   *stmt = command->pstmt->utilityStmt;
	RenameStmt *renamed = NULL;
	AlterTableStmt *detaching = NULL;
	RangeVar   *triggered = table_of_trigger(stmt);

	if (IsA(stmt, RenameStmt) && ((RenameStmt *) stmt)->renameType == OBJECT_COLUMN &&
		((RenameStmt *) stmt)->relation != NULL && ra_extension_concerned())
		renamed = copyObject((RenameStmt *) stmt);
	if (IsA(stmt, AlterTableStmt))
	{
		ListCell   *lc;

		foreach(lc, ((AlterTableStmt *) stmt)->cmds)
		{
			const AlterTableCmd *cmd = lfirst_node(AlterTableCmd, lc);

			if (cmd->subtype == AT_DropColumn && ra_extension_concerned())
				each_trigger(((AlterTableStmt *) stmt)->relation, (Change) {cmd->name});
			if ((cmd->subtype == AT_DetachPartition ||
				 cmd->subtype == AT_DetachPartitionFinalize) && ra_extension_concerned())
				detaching = copyObject((AlterTableStmt *) stmt);
		}
	}
	ra_command_run(command);
	if (triggered != NULL && ra_extension_concerned())
		invalidate_root(triggered);
	if (detaching != NULL)
		ra_detached_note(detaching);
	if (renamed != NULL)
	{
		CommandCounterIncrement();
		each_trigger(renamed->relation, (Change) {renamed->subname, renamed->newname});
		CommandCounterIncrement();
	}
}

/* Return the table of CREATE TRIGGER or DROP TRIGGER, or NULL for other commands */
static RangeVar *
table_of_trigger(const Node *stmt)
{
	List	   *name;

	if (IsA(stmt, CreateTrigStmt))
		return copyObject(((const CreateTrigStmt *) stmt)->relation);
	if (!IsA(stmt, DropStmt) || ((const DropStmt *) stmt)->removeType != OBJECT_TRIGGER)
		return NULL;

	/* the trigger's name follows that of the table */
	name = copyObject((List *) linitial(((const DropStmt *) stmt)->objects));
	return makeRangeVarFromNameList(list_delete_last(name));
}

/* If the table is a partition, invalidate the partitioned table at the top */
static void
invalidate_root(const RangeVar *table)
{
	Oid			relid = RangeVarGetRelid(table, NoLock, true);

	if (OidIsValid(relid) && get_rel_relispartition(relid))
		CacheInvalidateRelcacheByRelid(ra_root_table(relid));
}

/* Apply the change to the screen() triggers of the table and of its partitions or children */
static void
each_trigger(const RangeVar *relation, Change change)
{
	Oid			relid = RangeVarGetRelid(relation, NoLock, true);
	Oid			screen = LookupFuncName(list_make2(makeString("risk_alert"), makeString("screen")),
										0, NULL, true);
	Relation	triggers;
	ListCell   *lc;

	/*
	 * skip a user who does not own the table: the command will fail, and our error must not reveal
	 * triggers
	 */
	if (!OidIsValid(relid) || !OidIsValid(screen) || !ra_owns_relation(relid, GetUserId()))
		return;
	triggers = table_open(TriggerRelationId, RowExclusiveLock);
	foreach(lc, relation->inh ? find_all_inheritors(relid, NoLock, NULL) : list_make1_oid(relid))
		look_at_triggers(triggers, lfirst_oid(lc), screen, &change);
	table_close(triggers, RowExclusiveLock);
}

static void
look_at_triggers(Relation triggers, Oid relid, Oid screen, Change *change)
{
	ScanKeyData key;
	SysScanDesc scan;
	HeapTuple	tuple;

	ScanKeyInit(&key, Anum_pg_trigger_tgrelid, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(relid));
	scan = systable_beginscan(triggers, TriggerRelidNameIndexId, true, NULL, 1, &key);
	while ((tuple = systable_getnext(scan)) != NULL)
	{
		Form_pg_trigger trigger = (Form_pg_trigger) GETSTRUCT(tuple);
		int			attno = Anum_pg_trigger_tgargs;
		bool		isnull;
		Datum		arguments = heap_getattr(tuple, attno, RelationGetDescr(triggers), &isnull);
		bool		confirms = change->new_name != NULL && ra_replicated_is_confirm(trigger->tgfoid);
		HeapTuple	new;

		if ((trigger->tgfoid != screen && !confirms) || isnull)
			continue;
		change->named = false;
		arguments = PointerGetDatum(new_arguments(DatumGetByteaPP(arguments), trigger->tgnargs,
												  confirms, change));
		if (!change->named)
			continue;
		if (change->new_name == NULL)
			ereport(ERROR,
					(errcode(ERRCODE_DEPENDENT_OBJECTS_STILL_EXIST),
					 errmsg("cannot drop column \"%s\" of table \"%s\" because trigger \"%s\" needs "
							"it", change->column, get_rel_name(relid), NameStr(trigger->tgname)),
					 errdetail("Rows could not be inserted any more."),
					 errhint("DROP TRIGGER %s ON %s", quote_identifier(NameStr(trigger->tgname)),
							 quote_qualified_identifier(get_namespace_name(get_rel_namespace(relid)),
														get_rel_name(relid)))));
		new = heap_modify_tuple_by_cols(tuple, RelationGetDescr(triggers), 1, &attno, &arguments,
										&isnull);
		CatalogTupleUpdate(triggers, &new->t_self, new);
		CacheInvalidateRelcacheByRelid(relid);
	}
	systable_endscan(scan);
}

/* Apply the change to a trigger's arguments, which are n zero-terminated strings */
static bytea *
new_arguments(bytea *old, int n, bool all_columns, Change *change)
{
	const char *argument = VARDATA_ANY(old);
	StringInfoData new;

	initStringInfo(&new);
	for (int i = 0; i < n; i++)
	{
		const char *value = argument;
		RaScreenArgument which = all_columns ? RA_ARG_UNKNOWN :
			ra_screen_argument(i, argument, &value);

		appendBinaryStringInfo(&new, argument, (int) (value - argument));
		if (all_columns || which < RA_SCREEN_COLUMNS)
			value = new_column(value, change);
		else if (which == RA_ARG_ENTITY)
			value = new_entity(value, change);
		appendBinaryStringInfo(&new, value, strlen(value) + 1);
		argument += strlen(argument) + 1;
	}
	return DatumGetByteaPP(PointerGetDatum(cstring_to_text_with_len(new.data, new.len)));
}

/* Apply the change to an entity's list of columns */
static char *
new_entity(const char *columns, Change *change)
{
	List	   *names;
	StringInfoData new;
	ListCell   *lc;

	initStringInfo(&new);
	if (!SplitIdentifierString(pstrdup(columns), ',', &names))
		return pstrdup(columns);
	foreach(lc, names)
		appendStringInfo(&new, "%s%s", foreach_current_index(lc) > 0 ? ", " : "",
						 quote_identifier(new_column(lfirst(lc), change)));
	return new.data;
}

static const char *
new_column(const char *name, Change *change)
{
	if (strcmp(name, change->column) != 0)
		return name;
	change->named = true;
	return change->new_name != NULL ? change->new_name : "";
}
