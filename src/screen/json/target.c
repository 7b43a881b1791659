/*
 * target.c
 *	  Builds and runs SQL statements on the rows of a stream's table.
 *
 * The statements run through SPI, so the caller must be connected.  Their results stay in
 * SPI_tuptable, where ra_target_decision() and the callers read them.
 */
#include "postgres.h"

#include "access/table.h"
#include "catalog/pg_trigger.h"
#include "catalog/pg_type.h"
#include "commands/trigger.h"
#include "executor/spi.h"
#include "funcapi.h"
#include "miscadmin.h"
#include "optimizer/optimizer.h"
#include "utils/fmgroids.h"
#include "utils/jsonb.h"
#include "utils/lsyscache.h"
#include "utils/typcache.h"

#include "base/arguments.h"
#include "base/compat.h"
#include "base/extension.h"
#include "base/kept_plan.h"
#include "capture/bypass/replicated.h"
#include "capture/capture.h"
#include "capture/stream.h"
#include "features/define/owner.h"
#include "features/eval/identity.h"
#include "features/table/equality.h"
#include "rules/load/catalog/config.h"
#include "runtime/warm_start.h"
#include "screen/json/target.h"
#include "screen/row/mark.h"

static SPIPlanPtr prepare_unforced(const char *sql, int n, Oid *types);
static void rethrow_with_column(const RaTarget *target);

RaTarget
ra_target_open(FunctionCallInfo fcinfo)
{
	RaTarget	target = {0};
	RaStreamRow *stream;
	RaOptionsRow options;
	ListCell   *lc;

	ra_refuse_null(fcinfo, 0, "stream");
	ra_await_update();
	ra_check_version();
	target.name = text_to_cstring(PG_GETARG_TEXT_PP(0));
	target.stream_id = ra_stream_by_name(target.name);
	if (target.stream_id != 0)
		target.rel = try_table_open(ra_stream_relation(target.stream_id), AccessShareLock);

	/* read the stream only after locking the table, so that the key's column names cannot change */
	stream = target.rel != NULL ? ra_read_stream(target.stream_id, NULL) : NULL;
	if (stream == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_OBJECT),
				 errmsg("stream \"%s\" does not exist", target.name),
				 errhint("The view risk_alert.streams lists the streams.")));
	target.table = quote_qualified_identifier(get_namespace_name(RelationGetNamespace(target.rel)),
											  RelationGetRelationName(target.rel));
	foreach(lc, stream->key)
	{
		target.key = lappend_int(target.key, get_attnum(stream->relid, lfirst(lc)));
		if (llast_int(target.key) <= 0)
			ereport(ERROR,
					(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
					 errmsg("key column \"%s\" of stream \"%s\" no longer exists",
							(char *) lfirst(lc), target.name),
					 errhint("SELECT * FROM risk_alert.check_setup()")));
	}
	target.time = get_attnum(stream->relid, stream->event_time);
	options = ra_read_options(target.stream_id, NULL);
	target.payload = options.payload;
	target.has_lifecycle = options.has_lifecycle;
	target.draft = options.lifecycle[RA_IF_DRAFT];
	ra_target_find_screens(&target, false);
	return target;
}

void
ra_target_find_screens(RaTarget *target, bool disabled_too)
{
	const TriggerDesc *triggers = CopyTriggerDesc(target->rel->trigdesc);
	char		idle = SessionReplicationRole == SESSION_REPLICATION_ROLE_REPLICA ?
		TRIGGER_FIRES_ON_ORIGIN : TRIGGER_FIRES_ON_REPLICA;

	for (int i = 0; triggers != NULL && i < triggers->numtriggers; i++)
	{
		const Trigger *trigger = &triggers->triggers[i];
		RaScreenOptions options;

		if (trigger->tgnargs > 0 && ra_replicated_is_confirm(trigger->tgfoid))
		{
			target->reserved = Max(0, get_attnum(RelationGetRelid(target->rel), trigger->tgargs[0]));
			target->marked = bms_add_member(target->marked, target->reserved);
		}
		if (trigger->tgfoid != ra_screen_function())
			continue;
		ra_screen_options(target->rel, trigger, &options);
		target->screened = true;
		target->marked = bms_join(target->marked,
								  ra_marked_columns(&(RaScreen) {.options = options}));
		if (!TRIGGER_FOR_INSERT(trigger->tgtype) ||
			(!disabled_too &&
			 (trigger->tgenabled == TRIGGER_DISABLED || trigger->tgenabled == idle)))
			continue;
		target->locks |= options.concurrency == RA_CONCURRENCY_SERIAL;
		target->refuses |= options.on_deny != RA_DENY_MARK;
		target->skips |= options.on_deny == RA_DENY_SKIP;
		if (options.decision_attno != 0 || options.result_attno != 0)
			target->screen = options;
	}
}

bool
ra_target_select_answer(const RaTarget *target, List *key, const char *locking)
{
	RaTargetSql select = {0};

	initStringInfo(&select.sql);
	appendStringInfoString(&select.sql, "SELECT ");
	ra_target_append_answer(target, &select);
	appendStringInfo(&select.sql, " FROM %s", target->table);
	ra_target_append_where(target, &select, key);
	appendStringInfoString(&select.sql, locking);
	return ra_target_run(target, &select) > 0;
}

TimestampTz
ra_target_select_time(const RaTarget *target, List *key)
{
	RaFeatureSet types = {.time_type =
		getBaseType(ra_target_column(target, target->time)->atttypid)};
	RaTargetSql select = {0};
	bool		isnull = true;
	Datum		value = (Datum) 0;
	int64		time;

	initStringInfo(&select.sql);
	appendStringInfo(&select.sql, "SELECT %s FROM %s", ra_target_quote(target, target->time),
					 target->table);
	ra_target_append_where(target, &select, key);
	if (ra_target_run(target, &select) > 0)
		value = SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1, &isnull);
	return !isnull && ra_time_value(&types, value, &time) ? time : DT_NOBEGIN;
}

char *
ra_target_decision(void)
{
	char	   *decision = SPI_getvalue(SPI_tuptable->vals[0], SPI_tuptable->tupdesc,
										RA_STORED_DECISION);
	bool		isnull;
	Datum		result = SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc,
									   RA_STORED_RESULT,
									   &isnull);

	return decision != NULL || isnull ? decision : ra_target_result_field(result, "decision");
}

char *
ra_target_result_field(Datum result, const char *name)
{
	bool		isnull;
	Datum		path = CStringGetTextDatum(name);
	Datum		value = jsonb_get_element(DatumGetJsonbP(result), &path, 1, &isnull, true);

	return isnull ? NULL : TextDatumGetCString(value);
}

void
ra_target_append_answer(const RaTarget *target, RaTargetSql *statement)
{
	ListCell   *lc;

	appendStringInfo(&statement->sql,
					 "%s::pg_catalog.jsonb, %s::pg_catalog.text,"
					 " %s::pg_catalog.text::pg_catalog.numeric::pg_catalog.int4",
					 ra_target_quote(target, target->screen.result_attno),
					 ra_target_quote(target, target->screen.decision_attno),
					 ra_target_quote(target, target->screen.score_attno));
	foreach(lc, target->key)
		appendStringInfo(&statement->sql, ", %s", ra_target_quote(target, lfirst_int(lc)));
}

void
ra_target_append_where(const RaTarget *target, RaTargetSql *statement, List *key)
{
	ListCell   *lc;

	foreach(lc, key)
	{
		RaEventField *field = lfirst(lc);

		appendStringInfo(&statement->sql, " %s %s %s $%d",
						 foreach_current_index(lc) == 0 ? "WHERE" : "AND",
						 ra_target_quote(target, field->attno),
						 ra_equality_operator(ra_target_column(target, field->attno)->atttypid),
						 ra_target_add_argument(statement, field));
	}
}

uint64
ra_target_run(const RaTarget *target, const RaTargetSql *statement)
{
	static bool running = false;
	bool		nested = running;
	MemoryContext cxt = CurrentMemoryContext;
	int			n = list_length(statement->args);
	Oid		   *types = palloc(n * sizeof(Oid));
	Datum	   *values = palloc(n * sizeof(Datum));
	char	   *nulls = palloc(n);

	for (int i = 0; i < n; i++)
	{
		const RaEventField *field = list_nth(statement->args, i);

		types[i] = ra_target_column(target, field->attno)->atttypid;
		values[i] = field->value;
		nulls[i] = field->isnull ? 'n' : ' ';
	}
	running = true;
	PG_TRY();
	{
		/* a call from a trigger must not replace the kept plan that is running */
		const char *sql = statement->sql.data;
		SPIPlanPtr	plan = statement->unforced ? prepare_unforced(sql, n, types) :
			nested ? NULL : ra_plan_of_text(sql, n, types, 0);

		if ((plan != NULL ? SPI_execute_plan(plan, values, nulls, false, 0) :
			 SPI_execute_with_args(sql, n, types, values, nulls, false, 0)) < 0)
			elog(ERROR, "could not write an event of stream \"%s\"", target->name);
	}
	PG_CATCH();
	{
		running = nested;
		if (geterrcode() != ERRCODE_CHECK_VIOLATION)
			PG_RE_THROW();
		MemoryContextSwitchTo(cxt);
		rethrow_with_column(target);
	}
	PG_END_TRY();
	running = nested;
	return SPI_processed;
}

/*
 * Prepare a statement of the table's owner without the table's row-level security policies.
 * Policies are added while the statement is prepared, and that is not repeated for a plan that is
 * not kept.  So triggers are still subject to them.
 */
static SPIPlanPtr
prepare_unforced(const char *sql, int n, Oid *types)
{
	RaIdentity	owner;
	SPIPlanPtr	plan;

	ra_owner_become(GetUserId(), &owner);
	plan = SPI_prepare(sql, n, types);
	ra_unbecome(&owner);
	return plan;
}

/*
 * Rethrow the current error.  If it comes from a CHECK on a single column, add that column's name.
 */
static void
rethrow_with_column(const RaTarget *target)
{
	const TupleConstr *constraints = RelationGetDescr(target->rel)->constr;
	ErrorData  *error = CopyErrorData();

	FlushErrorState();
	for (int i = 0; constraints != NULL && i < constraints->num_check; i++)
	{
		Bitmapset  *columns = NULL;
		int			member;

		if (error->constraint_name == NULL ||
			strcmp(error->constraint_name, constraints->check[i].ccname) != 0)
			continue;
		pull_varattnos(stringToNode(constraints->check[i].ccbin), 1, &columns);
		if (bms_get_singleton_member(columns, &member) &&
			(member += FirstLowInvalidHeapAttributeNumber) > 0)
			error->column_name = NameStr(ra_target_column(target, member)->attname);
	}
	ReThrowError(error);
}

TupleDesc
ra_target_key_desc(const RaTarget *target)
{
	TupleDesc	desc = CreateTemplateTupleDesc(list_length(target->key));

	for (int k = 0; k < desc->natts; k++)
	{
		Form_pg_attribute att = ra_target_column(target, list_nth_int(target->key, k));

		/* omit the type modifier, which could round or truncate a key into that of another row */
		TupleDescInitEntry(desc, (AttrNumber) (k + 1), NameStr(att->attname),
						   getBaseType(att->atttypid), -1, 0);
	}
	ra_finish_desc(desc);
	return BlessTupleDesc(desc);
}

List *
ra_target_parse_key(const RaTarget *target, char *text)
{
	TupleDesc	desc = ra_target_key_desc(target);
	int			level = ra_settings_enter();
	HeapTupleHeader record = desc->natts == 1 ?
		BuildTupleFromCStrings(TupleDescGetAttInMetadata(desc), &text)->t_data :
		DatumGetHeapTupleHeader(OidInputFunctionCall(F_RECORD_IN, text, RECORDOID, desc->tdtypmod));
	List	   *key = NIL;

	ra_settings_leave(level);
	for (int k = 0; k < desc->natts; k++)
	{
		RaEventField *field = palloc(sizeof(RaEventField));

		field->attno = (AttrNumber) list_nth_int(target->key, k);
		field->value = GetAttributeByNum(record, (AttrNumber) (k + 1), &field->isnull);
		key = lappend(key, field);
	}
	return key;
}

bool
ra_is_same_value(Form_pg_attribute att, Datum a, Datum b)
{
	TypeCacheEntry *type = lookup_type_cache(getBaseType(att->atttypid), TYPECACHE_EQ_OPR_FINFO);
	Oid			output;
	bool		varlena;

	if (OidIsValid(type->eq_opr))
		return DatumGetBool(FunctionCall2Coll(&type->eq_opr_finfo, att->attcollation, a, b));
	getTypeOutputInfo(att->atttypid, &output, &varlena);
	return strcmp(OidOutputFunctionCall(output, a), OidOutputFunctionCall(output, b)) == 0;
}

/* create_gate() marks its table with a CHECK constraint of this name */
bool
ra_target_is_gate(const RaTarget *target)
{
	const TupleConstr *constraints = RelationGetDescr(target->rel)->constr;

	for (int i = 0; constraints != NULL && i < constraints->num_check; i++)
	{
		if (strcmp(constraints->check[i].ccname, "risk_alert_gate") == 0)
			return true;
	}
	return false;
}
