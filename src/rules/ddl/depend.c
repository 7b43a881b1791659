/*
 * depend.c
 *	  What a stream's configuration depends on.
 *
 * The server itself guards what rules use: the capture trigger of the watched
 * table gets, beside its dependency on risk_alert.capture(), a normal dependency
 * on every column, function, operator and type that the stream's features and
 * rules refer to, as if these stood in its WHEN clause.  So DROP COLUMN and DROP
 * FUNCTION are refused, and so is ALTER COLUMN TYPE.  bypassing.c refuses the
 * CASCADE that would drop the trigger.
 *
 * Objects of the extension itself are left out: DROP EXTENSION is about the
 * trigger anyway, and an upgrade may replace what rules use.
 *
 * A refresh evaluates all features and rules of the stream.  So that creating a thousand
 * rules in one transaction does not do it a thousand times, a change of one rule only adds what
 * this rule uses, and puts the refresh off until the transaction commits, or until a command of
 * it may drop or alter something.
 *
 * A refresh holds the lock on the stream's row, and reads what is committed when
 * it has got it: of two concurrent changes of a stream the later one sees the
 * earlier one's rows.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/relation.h"
#include "access/stratnum.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/catalog.h"
#include "catalog/dependency.h"
#include "catalog/indexing.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_class.h"
#include "catalog/pg_collation.h"
#include "catalog/pg_depend.h"
#include "catalog/pg_operator.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_trigger.h"
#include "catalog/pg_type.h"
#include "commands/extension.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "nodes/makefuncs.h"
#include "nodes/nodeFuncs.h"
#include "parser/parse_func.h"
#include "rewrite/rewriteManip.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/inval.h"
#include "utils/memutils.h"
#include "utils/syscache.h"

#include "base/arguments.h"
#include "base/extension.h"
#include "capture/bypass/restoring.h"
#include "capture/queue.h"
#include "features/cache/cache.h"
#include "features/eval/identity.h"
#include "features/reference/uses.h"
#include "rules/check/entity.h"
#include "rules/ddl/depend.h"
#include "rules/ddl/roles.h"
#include "rules/load/load.h"
#include "rules/parse/reason.h"
#include "runtime/announce.h"

/* What expressions depend on, other than what the server cannot lose */
typedef struct RaWanted
{
	Oid			relid;			/* the table that Vars are of */
	List	   *objects;		/* ObjectAddresses, each once */
} RaWanted;

/* A rule, on its way into what its stream captures and depends on */
typedef struct RaAddedRule
{
	RaStreamRow *stream;
	const char *condition;
	const char *reason;
	const char *entity;			/* a list of columns, or NULL */
	Oid			owner;
	RaStored	stored;
	RaUses		uses;
	bool		new_references; /* it reads a column of a reference that was not in use */
} RaAddedRule;

/* Streams whose refresh is put off, and by which transaction */
static List *put_off = NIL;
static TransactionId put_off_by = InvalidTransactionId;

/* The latest transaction that has made others reload a stream */
static uint64 invalidated_by = 0;

static void put_refresh_off(int32 stream_id);
static bool add_rule(RaAddedRule *rule, bool runs);
static void parse_rule(void *arg);
static bool is_in_use(const RaNames *names, int paramid);
static bool lock_stream(int32 stream_id);
static void store_layout(int32 stream_id, int32 layout_id, TupleDesc desc,
						 const Bitmapset *columns);
static Oid	capture_function(void);
static void refresh_dependencies(Oid relid, const RaUses *uses, bool all);
static List *trigger_nodes(Oid trigoid, Relation rel);
static void depend_on(Oid trigoid, Oid relid, Node *uses, Oid capture, bool all);
static bool wanted_walker(Node *node, RaWanted *wanted);
static void want(RaWanted *wanted, Oid classid, Oid objid, int subid);

PG_FUNCTION_INFO_V1(ra_refresh_stream);
PG_FUNCTION_INFO_V1(ra_refresh_rule);
PG_FUNCTION_INFO_V1(ra_refresh_put_off);
PG_FUNCTION_INFO_V1(ra_invalidate_rules);
PG_FUNCTION_INFO_V1(ra_invalidate_stream);

Datum
ra_refresh_stream(PG_FUNCTION_ARGS)
{
	ra_stream_refresh(PG_GETARG_INT32(0));
	PG_RETURN_VOID();
}

/*
 * risk_alert_internal._refresh_rule(stream_id int, condition text, reason text, status text,
 * owner oid, entity text): after a change of one rule; NULL: it was dropped
 */
Datum
ra_refresh_rule(PG_FUNCTION_ARGS)
{
	int32		stream_id;

	ra_check_version();
	ra_refuse_null(fcinfo, 0, "stream_id");
	stream_id = PG_GETARG_INT32(0);
	if (!PG_ARGISNULL(1))
	{
		RaAddedRule rule = {0};
		char	   *status;

		ra_refuse_null(fcinfo, 2, "reason");
		ra_refuse_null(fcinfo, 3, "status");
		ra_refuse_null(fcinfo, 4, "owner");
		status = text_to_cstring(PG_GETARG_TEXT_PP(3));
		rule.stream = ra_read_stream(stream_id, NULL);
		rule.condition = text_to_cstring(PG_GETARG_TEXT_PP(1));
		rule.reason = text_to_cstring(PG_GETARG_TEXT_PP(2));
		rule.owner = PG_GETARG_OID(4);
		if (!PG_ARGISNULL(5))
			rule.entity = text_to_cstring(PG_GETARG_TEXT_PP(5));
		if (rule.stream == NULL ||
			!add_rule(&rule, strcmp(status, "shadow") == 0 || strcmp(status, "active") == 0))
		{
			ra_stream_refresh(stream_id);
			PG_RETURN_VOID();
		}
	}
	put_refresh_off(stream_id);
	ra_stream_invalidate(stream_id);
	PG_RETURN_VOID();
}

/*
 * risk_alert_internal._refresh_put_off(stream_id int): refresh the stream if that was put off
 */
Datum
ra_refresh_put_off(PG_FUNCTION_ARGS)
{
	int32		stream_id = PG_GETARG_INT32(0);

	if (put_off_by == GetTopTransactionIdIfAny() && list_member_int(put_off, stream_id) &&
		ra_read_stream(stream_id, NULL) != NULL)
		ra_stream_refresh(stream_id);
	PG_RETURN_VOID();
}

/* What was put off must be done before a command that dependencies may forbid or allow */
void
ra_depend_command(RaCommand *command)
{
	NodeTag		tag = nodeTag(command->pstmt->utilityStmt);

	if (put_off != NIL && (tag == T_DropStmt || tag == T_DropOwnedStmt ||
						   tag == T_DropRoleStmt || tag == T_AlterTableStmt) &&
		put_off_by == GetTopTransactionIdIfAny())
	{
		List	   *streams = list_copy(put_off);
		Oid			user;
		int			sec_context;
		ListCell   *lc;

		/* whoever types the command need not have rights on our tables */
		GetUserIdAndSecContext(&user, &sec_context);
		SetUserIdAndSecContext(BOOTSTRAP_SUPERUSERID, sec_context | SECURITY_LOCAL_USERID_CHANGE);
		foreach(lc, streams)
		{
			if (ra_read_stream(lfirst_int(lc), NULL) != NULL)
				ra_stream_refresh(lfirst_int(lc));
		}
		SetUserIdAndSecContext(user, sec_context);
	}
	ra_command_run(command);
}

static void
put_refresh_off(int32 stream_id)
{
	MemoryContext old = MemoryContextSwitchTo(TopMemoryContext);

	if (put_off_by != GetTopTransactionId())
	{
		list_free(put_off);
		put_off = NIL;
		put_off_by = GetTopTransactionId();
	}
	put_off = list_append_unique_int(put_off, stream_id);
	MemoryContextSwitchTo(old);
}

/*
 * Add what the rule uses to what is captured and what the triggers depend on.  False: it can't be
 * parsed, or the stream was not refreshed so far, which only a refresh can tell about or mend.
 */
static bool
add_rule(RaAddedRule *rule, bool runs)
{
	int32		stream_id = rule->stream->stream_id;
	int			nestlevel = ra_settings_enter();
	Oid			type = INT4OID;
	Datum		value = Int32GetDatum(rule->stream->layout_id);
	Bitmapset  *captured = NULL;
	bool		added = ra_attempt_stored(&rule->stored, rule->owner, parse_rule, rule) == NULL &&
		!rule->new_references;

	if (added)
	{
		MemoryContext cxt = CurrentMemoryContext;

		SPI_connect();
		SPI_execute_with_args("SELECT unnest(attnums)::int FROM risk_alert.capture_layout"
							  " WHERE layout_id = $1", 1, &type, &value, NULL, false, 0);
		added = SPI_processed > 0;
		for (uint64 i = 0; i < SPI_processed; i++)
		{
			bool		isnull;
			MemoryContext old = MemoryContextSwitchTo(cxt);
			Datum		attnum = SPI_getbinval(SPI_tuptable->vals[i], SPI_tuptable->tupdesc, 1,
											   &isnull);

			captured = bms_add_member(captured, DatumGetInt32(attnum));
			MemoryContextSwitchTo(old);
		}
		SPI_finish();
	}
	if (added)
	{
		if (runs && !bms_is_subset(rule->uses.columns, captured))
		{
			Relation	rel = table_open(rule->stream->relid, AccessShareLock);
			TupleDesc	desc = RelationGetDescr(rel);

			for (int attno = -1; (attno = bms_next_member(captured, attno)) >= 0;)
			{
				if (attno > desc->natts || TupleDescAttr(desc, attno - 1)->attisdropped)
					captured = bms_del_member(captured, attno);
			}
			store_layout(stream_id, rule->stream->layout_id, desc,
						 bms_add_members(captured, rule->uses.columns));
			table_close(rel, NoLock);
		}
		refresh_dependencies(rule->stream->relid, &rule->uses, false);
	}
	ra_settings_leave(nestlevel);
	return added;
}

/* A step of ra_attempt() */
static void
parse_rule(void *arg)
{
	RaAddedRule *rule = arg;
	RaNames		names;
	bool		computed = ra_entity_has_expressions(rule->entity);
	List	   *params = NIL;
	ListCell   *lc;

	ra_names_load(rule->stream, ra_read_features(rule->stream->stream_id, NULL), &names);
	names.stored = &rule->stored;
	rule->uses.exprs = lcons(ra_expr_parse(&names, rule->condition, RA_EXPR_CONDITION, rule->owner),
							 computed ? ra_entity_stored(&names, NIL, rule->entity, rule->owner) : NIL);
	foreach(lc, computed ? NIL : ra_split_columns(rule->entity))
	{
		AttrNumber	attno = ra_column_by_name(names.rel, lfirst(lc));

		if (attno != 0)
			rule->uses.columns = bms_add_member(rule->uses.columns, attno);
	}
	foreach(lc, ra_reason_parse_all(&names, rule->reason, rule->owner))
	{
		RaReasonPiece *piece = lfirst(lc);

		if (piece->attno > 0)
			rule->uses.columns = bms_add_member(rule->uses.columns, piece->attno);
		params = ra_reference_params((Node *) piece->reference, params);
		if (piece->expr != NULL)
			rule->uses.exprs = lappend(rule->uses.exprs, piece->expr);
	}
	rule->uses.columns = ra_expr_columns((Node *) rule->uses.exprs, rule->uses.columns);
	params = ra_reference_params((Node *) rule->uses.exprs, params);
	foreach(lc, params)
		rule->new_references |= !is_in_use(&names, lfirst_node(Param, lc)->paramid);
	relation_close(names.rel, NoLock);
}

/* Is it on record that this column of a reference is in use? */
static bool
is_in_use(const RaNames *names, int paramid)
{
	const RaReference *reference = &names->references[ra_paramid_reference(paramid)];
	ListCell   *lc;

	foreach(lc, ra_reference_uses(reference->relid))
	{
		const RaReferenceUse *use = lfirst(lc);

		if (use->reference_id == reference->id)
			return list_member_int(use->attnos, ra_paramid_attno(paramid));
	}
	return false;
}

Datum
ra_invalidate_rules(PG_FUNCTION_ARGS)
{
	ra_stream_invalidate(PG_GETARG_INT32(0));
	PG_RETURN_VOID();
}

Datum
ra_invalidate_stream(PG_FUNCTION_ARGS)
{
	ra_stream_invalidate(PG_GETARG_INT32(0));
	ra_cache_end_owned(PG_GETARG_INT32(0));
	PG_RETURN_VOID();
}

void
ra_stream_refresh(int32 stream_id)
{
	bool		restoring = ra_is_restore_session();	/* before search_path is replaced */
	int			nestlevel = ra_settings_enter();
	RaRuleSet  *rs;
	RaUses		uses;

	if (!lock_stream(stream_id))
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_OBJECT),
				 errmsg("stream with ID %d does not exist", stream_id)));

	rs = ra_ruleset_load_all(stream_id, CurrentMemoryContext, &uses);
	if (uses.excess != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_PROGRAM_LIMIT_EXCEEDED),
				 errmsg("%s", uses.excess),
				 errhint("Use fewer features of that entity.")));

	/* a restore grants the privileges on tables later, and then refreshes again */
	for (int i = 0; i < rs->nproblems; i++)
	{
		if (restoring && rs->problems[i].errcode == ERRCODE_INSUFFICIENT_PRIVILEGE)
			break;				/* later problems may follow from this one */
		ereport(WARNING,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("%s \"%s\" of stream \"%s\" cannot be used: %s", rs->problems[i].kind,
						rs->problems[i].name, rs->fs.name, rs->problems[i].error)));
	}

	/* a broken stream is left as it is: that it is broken can be seen */
	if (rs->broken == NULL)
	{
		Bitmapset  *captured = NULL;

		for (int i = 0; i < rs->fs.ncaptured; i++)
			captured = bms_add_member(captured, rs->fs.captured[i]);
		store_layout(stream_id, rs->layout_id, rs->fs.row->tts_tupleDescriptor, captured);
		refresh_dependencies(rs->fs.relid, &uses, true);
		ra_reference_uses_store(&rs->fs);
	}
	ra_pin_roles(stream_id, uses.roles);
	MemoryContextDelete(rs->fs.cxt);
	ra_stream_invalidate(stream_id);
	ra_settings_leave(nestlevel);

	/* in a subtransaction all of this may be undone */
	if (GetCurrentTransactionNestLevel() == 1)
		put_off = list_delete_int(put_off, stream_id);
}

void
ra_stream_invalidate(int32 stream_id)
{
	Oid			stream_table = ra_extension_relid("stream");
	RaStreamRow *stream;

	if (!OidIsValid(stream_table))
		return;
	stream = ra_read_stream(stream_id, NULL);

	/*
	 * The watched table's entry for those who keep something about it; our own
	 * for those who don't know yet that it is watched.
	 */
	if (stream != NULL && SearchSysCacheExists1(RELOID, ObjectIdGetDatum(stream->relid)))
		CacheInvalidateRelcacheByRelid(stream->relid);
	CacheInvalidateRelcacheByRelid(stream_table);
	ra_announce_change();
	invalidated_by = U64FromFullTransactionId(GetTopFullTransactionId());
}

bool
ra_stream_invalidated(void)
{
	return invalidated_by != 0 &&
		invalidated_by == U64FromFullTransactionId(GetTopFullTransactionIdIfAny());
}

static bool
lock_stream(int32 stream_id)
{
	Oid			type = INT4OID;
	Datum		value = Int32GetDatum(stream_id);
	bool		found;

	SPI_connect();
	if (SPI_execute_with_args("SELECT FROM risk_alert.stream WHERE stream_id = $1 FOR UPDATE",
							  1, &type, &value, NULL, false, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not lock stream %d", stream_id);
	found = SPI_processed > 0;
	SPI_finish();
	return found;
}

/*
 * Capture layout
 */

/* Have the stream capture these columns of the table that desc describes */
static void
store_layout(int32 stream_id, int32 layout_id, TupleDesc desc, const Bitmapset *columns)
{
	int			n = bms_num_members(columns);
	Datum	   *attnums = palloc(n * sizeof(Datum));
	Datum	   *types = palloc(n * sizeof(Datum));
	Oid			argtypes[3] = {INT4OID, INT2ARRAYOID, OIDARRAYOID};
	Datum		args[3];
	bool		isnull;
	Datum		stored = (Datum) 0;
	int			i = 0;

	for (int attno = -1; (attno = bms_next_member(columns, attno)) >= 0; i++)
	{
		attnums[i] = Int16GetDatum(attno);
		types[i] = ObjectIdGetDatum(TupleDescAttr(desc, attno - 1)->atttypid);
	}
	args[0] = Int32GetDatum(stream_id);
	args[1] = PointerGetDatum(construct_array(attnums, n, INT2OID, 2, true, TYPALIGN_SHORT));
	args[2] = PointerGetDatum(construct_array(types, n, OIDOID, 4, true, TYPALIGN_INT));

	SPI_connect();

	/* going back to an earlier layout is common: a feature made and dropped */
	SPI_execute_with_args("SELECT layout_id FROM risk_alert.capture_layout"
						  " WHERE stream_id = $1 AND attnums = $2 AND types = $3"
						  " ORDER BY layout_id LIMIT 1",
						  3, argtypes, args, NULL, false, 1);
	if (SPI_processed == 0)
		SPI_execute_with_args("INSERT INTO risk_alert.capture_layout (stream_id, attnums, types)"
							  " VALUES ($1, $2, $3) RETURNING layout_id",
							  3, argtypes, args, NULL, false, 0);
	if (SPI_processed == 1)
		stored = SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1, &isnull);
	else
		elog(ERROR, "could not store the capture layout of stream %d", stream_id);

	if (DatumGetInt32(stored) != layout_id)
	{
		argtypes[1] = INT4OID;
		args[1] = stored;
		SPI_execute_with_args("UPDATE risk_alert.stream SET layout_id = $2 WHERE stream_id = $1",
							  2, argtypes, args, NULL, false, 0);
	}
	SPI_finish();
}

/*
 * Dependencies
 */

/*
 * Calls of our own functions count for nothing but their arguments
 */
static Node *
strip_own_mutator(Node *node, Oid *extension)
{
	if (node == NULL)
		return NULL;
	if (IsA(node, FuncExpr) &&
		getExtensionOfObject(ProcedureRelationId, ((FuncExpr *) node)->funcid) == *extension)
	{
		FuncExpr   *call = (FuncExpr *) node;
		CoalesceExpr *args = makeNode(CoalesceExpr);

		/* anything that has arguments and depends on nothing else */
		args->coalescetype = call->funcresulttype;
		args->coalescecollid = call->funccollid;
		args->args = (List *) expression_tree_mutator((Node *) call->args,
													  strip_own_mutator, (void *) extension);
		args->location = -1;
		return (Node *) args;
	}
	return expression_tree_mutator(node, strip_own_mutator, (void *) extension);
}

static Var *
column_var(Relation rel, AttrNumber attno)
{
	Form_pg_attribute att = TupleDescAttr(RelationGetDescr(rel), attno - 1);

	return makeVar(1, attno, att->atttypid, att->atttypmod, att->attcollation, 0);
}

static Oid
capture_function(void)
{
	return LookupFuncName(list_make2(makeString("risk_alert"), makeString("capture")), 0, NULL, true);
}

List *
ra_capture_triggers(Oid relid)
{
	Oid			capture = capture_function();
	List	   *triggers = NIL;
	Relation	trigrel;
	SysScanDesc scan;
	ScanKeyData key;
	HeapTuple	tuple;

	/* in a dump that is being restored, or during pg_upgrade, it may be missing */
	if (!OidIsValid(capture))
		return NIL;
	trigrel = table_open(TriggerRelationId, AccessShareLock);
	ScanKeyInit(&key, Anum_pg_trigger_tgrelid, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(relid));
	scan = systable_beginscan(trigrel, TriggerRelidNameIndexId, true, NULL, 1, &key);
	while ((tuple = systable_getnext(scan)) != NULL)
	{
		Form_pg_trigger trigger = (Form_pg_trigger) GETSTRUCT(tuple);

		if (trigger->tgfoid == capture && !trigger->tgisinternal &&
			!OidIsValid(trigger->tgparentid) && TRIGGER_FOR_ROW(trigger->tgtype))
			triggers = lappend_oid(triggers, trigger->oid);
	}
	systable_endscan(scan);
	table_close(trigrel, AccessShareLock);
	return triggers;
}

/*
 * Have the capture triggers of the table depend on what is used.  all: and on nothing else.
 */
static void
refresh_dependencies(Oid relid, const RaUses *uses, bool all)
{
	Oid			capture = capture_function();
	Oid			extension = get_extension_oid("risk_alert", true);
	Relation	rel;
	List	   *triggers;
	List	   *nodes = NIL;
	ListCell   *lc;
	int			attno = -1;

	/* what is used stays until we commit, and then is protected */
	rel = table_open(relid, AccessShareLock);
	triggers = ra_capture_triggers(relid);

	if (OidIsValid(extension))
		nodes = (List *) strip_own_mutator((Node *) uses->exprs, &extension);
	else
		nodes = list_copy(uses->exprs);
	while ((attno = bms_next_member(uses->columns, attno)) >= 0)
		nodes = lappend(nodes, column_var(rel, attno));

	foreach(lc, triggers)
		depend_on(lfirst_oid(lc), relid,
				  (Node *) list_concat(trigger_nodes(lfirst_oid(lc), rel), nodes), capture, all);
	table_close(rel, NoLock);
}

/*
 * What CREATE TRIGGER has recorded of a trigger that somebody wrote by hand with
 * a column list or a WHEN clause
 */
static List *
trigger_nodes(Oid trigoid, Relation rel)
{
	Relation	trigrel = table_open(TriggerRelationId, AccessShareLock);
	List	   *nodes = NIL;
	ScanKeyData key;
	SysScanDesc scan;
	HeapTuple	tuple;

	ScanKeyInit(&key, Anum_pg_trigger_oid, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(trigoid));
	scan = systable_beginscan(trigrel, TriggerOidIndexId, true, NULL, 1, &key);
	tuple = systable_getnext(scan);
	if (HeapTupleIsValid(tuple))
	{
		Form_pg_trigger form = (Form_pg_trigger) GETSTRUCT(tuple);
		bool		isnull;
		Datum		qual = heap_getattr(tuple, Anum_pg_trigger_tgqual,
										RelationGetDescr(trigrel), &isnull);

		for (int i = 0; i < form->tgattr.dim1; i++)
			nodes = lappend(nodes, column_var(rel, form->tgattr.values[i]));
		if (!isnull)
		{
			Node	   *node = stringToNode(TextDatumGetCString(qual));

			/* OLD and NEW are the one table */
			ChangeVarNodes(node, PRS2_NEW_VARNO, PRS2_OLD_VARNO, 0);
			nodes = lappend(nodes, node);
		}
	}
	systable_endscan(scan);
	table_close(trigrel, AccessShareLock);
	return nodes;
}

/*
 * Make the trigger's normal dependencies, other than the one on its function,
 * those of the expressions; without all, these besides.
 *
 * What is wanted already stays untouched: a set-up makes dozens of changes, and
 * each dead entry of pg_depend is visited by whoever looks for what else depends
 * on a column, as the rewriter does for an INSERT into a table with an identity
 * column.  The server has no function that tells what expressions depend on
 * without recording it.  So we find out by ourselves for the expressions that
 * people write; with any other node in them, the server records all anew.
 */
static void
depend_on(Oid trigoid, Oid relid, Node *uses, Oid capture, bool all)
{
	Relation	deprel = table_open(DependRelationId, RowExclusiveLock);
	RaWanted	wanted = {relid, NIL};
	bool		known = !wanted_walker(uses, &wanted);
	ObjectAddress trigger;
	ScanKeyData keys[2];
	SysScanDesc scan;
	HeapTuple	tuple;
	ListCell   *lc;

	ScanKeyInit(&keys[0], Anum_pg_depend_classid, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(TriggerRelationId));
	ScanKeyInit(&keys[1], Anum_pg_depend_objid, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(trigoid));
	scan = systable_beginscan(deprel, DependDependerIndexId, true, NULL, 2, keys);
	while ((tuple = systable_getnext(scan)) != NULL)
	{
		Form_pg_depend dep = (Form_pg_depend) GETSTRUCT(tuple);
		bool		keep = false;

		if (dep->deptype != DEPENDENCY_NORMAL ||
			(dep->refclassid == ProcedureRelationId && dep->refobjid == capture))
			continue;
		if (known)
		{
			foreach(lc, wanted.objects)
			{
				ObjectAddress *object = lfirst(lc);

				if (object->classId == dep->refclassid && object->objectId == dep->refobjid &&
					object->objectSubId == dep->refobjsubid)
				{
					wanted.objects = foreach_delete_current(wanted.objects, lc);
					keep = true;
					break;
				}
			}
		}
		if (!keep && all)
			CatalogTupleDelete(deprel, &tuple->t_self);
	}
	systable_endscan(scan);
	table_close(deprel, RowExclusiveLock);
	CommandCounterIncrement();

	ObjectAddressSet(trigger, TriggerRelationId, trigoid);
	if (!known)
		recordDependencyOnSingleRelExpr(&trigger, uses, relid,
										DEPENDENCY_NORMAL, DEPENDENCY_NORMAL, false);
	else
	{
		foreach(lc, wanted.objects)
			recordDependencyOn(&trigger, lfirst(lc), DEPENDENCY_NORMAL);
	}
}

/*
 * Collect what recordDependencyOnSingleRelExpr() would record.  True: there is a
 * node of which we don't know that.
 */
static bool
wanted_walker(Node *node, RaWanted *wanted)
{
	if (node == NULL)
		return false;
	switch (nodeTag(node))
	{
		case T_Var:
			if (((Var *) node)->varattno != InvalidAttrNumber)
				want(wanted, RelationRelationId, wanted->relid, ((Var *) node)->varattno);
			break;
		case T_Const:
			{
				Const	   *con = (Const *) node;

				/* regclass and the like depend on what they name */
				if (strncmp(format_type_be(con->consttype), "reg", 3) == 0)
					return true;
				want(wanted, TypeRelationId, con->consttype, 0);
				want(wanted, CollationRelationId, con->constcollid, 0);
			}
			break;
		case T_Param:
			want(wanted, TypeRelationId, ((Param *) node)->paramtype, 0);
			want(wanted, CollationRelationId, ((Param *) node)->paramcollid, 0);
			break;
		case T_FuncExpr:
			want(wanted, ProcedureRelationId, ((FuncExpr *) node)->funcid, 0);
			break;
		case T_OpExpr:
		case T_DistinctExpr:
		case T_NullIfExpr:		/* one struct */
			want(wanted, OperatorRelationId, ((OpExpr *) node)->opno, 0);
			break;
		case T_ScalarArrayOpExpr:
			want(wanted, OperatorRelationId, ((ScalarArrayOpExpr *) node)->opno, 0);
			break;
		case T_RelabelType:
			want(wanted, TypeRelationId, ((RelabelType *) node)->resulttype, 0);
			want(wanted, CollationRelationId, ((RelabelType *) node)->resultcollid, 0);
			break;
		case T_CoerceViaIO:
			want(wanted, TypeRelationId, ((CoerceViaIO *) node)->resulttype, 0);
			want(wanted, CollationRelationId, ((CoerceViaIO *) node)->resultcollid, 0);
			break;
		case T_ArrayCoerceExpr:
			want(wanted, TypeRelationId, ((ArrayCoerceExpr *) node)->resulttype, 0);
			want(wanted, CollationRelationId, ((ArrayCoerceExpr *) node)->resultcollid, 0);
			break;
		case T_CollateExpr:
			want(wanted, CollationRelationId, ((CollateExpr *) node)->collOid, 0);
			break;
		case T_List:
		case T_BoolExpr:
		case T_NullTest:
		case T_BooleanTest:
		case T_CaseExpr:
		case T_CaseWhen:
		case T_CaseTestExpr:
		case T_CoalesceExpr:
		case T_MinMaxExpr:
		case T_ArrayExpr:
		case T_NamedArgExpr:
		case T_SQLValueFunction:
			break;				/* nothing but what is below them */
		default:
			return true;
	}
	return expression_tree_walker(node, wanted_walker, (void *) wanted);
}

static void
want(RaWanted *wanted, Oid classid, Oid objid, int subid)
{
	ObjectAddress *object;
	ListCell   *lc;

	/* what cannot be dropped is not recorded */
	if (!OidIsValid(objid) || IsPinnedObject(classid, objid))
		return;
	foreach(lc, wanted->objects)
	{
		object = lfirst(lc);
		if (object->classId == classid && object->objectId == objid && object->objectSubId == subid)
			return;
	}
	object = palloc(sizeof(ObjectAddress));
	ObjectAddressSubSet(*object, classid, objid, subid);
	wanted->objects = lappend(wanted->objects, object);
}
