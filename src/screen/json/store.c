/*
 * store.c
 *	  decide(), ingest() and update_event(): write events that are given as JSON to a stream's
 *	  table.
 *
 * Each runs ordinary statements with the caller's rights, so defaults, triggers, constraints and
 * row-level security apply.  The stream's key makes a repeated call harmless: ON CONFLICT leaves
 * the stored row alone, and waits for a transaction that is still inserting it.
 */
#include "postgres.h"

#include "access/table.h"
#include "access/xact.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "funcapi.h"
#include "miscadmin.h"
#include "storage/lock.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/date.h"
#include "utils/datetime.h"
#include "utils/fmgrprotos.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/timestamp.h"

#include "base/arguments.h"
#include "base/compat.h"
#include "capture/bypass/migrations.h"
#include "features/define/computed.h"
#include "features/eval/identity.h"
#include "rules/api/assess.h"
#include "rules/api/event.h"
#include "rules/api/generated.h"
#include "rules/load/catalog/config.h"
#include "screen/json/followed.h"
#include "screen/json/store.h"
#include "screen/json/target.h"
#include "screen/row/errcodes.h"
#include "screen/row/key.h"
#include "screen/score/result.h"

/*
 * After a check of the source has not helped, events with the same unknown fields do not wait for
 * another check for this long
 */
#define UNFIT_PAUSE_MS 10000

/* How many times decide() tries an INSERT that conflicts with a row which it then cannot find */
#define ATTEMPTS 3

/*
 * Field 4 of the advisory lock that lets one batch of a stream be stored at a time.
 * console/api/pool.c has this number too.
 */
#define INGEST_LOCK_KIND 0x696e

/* The columns of decide() */
enum
{
	OUT_KEY, OUT_DECISION, OUT_SCORE, OUT_REASONS, OUT_VERSION, OUT_DUPLICATE, OUT_SKIPPED,
	OUT_LIMIT, OUT_COLUMNS
};

PG_FUNCTION_INFO_V1(ra_check_events);
PG_FUNCTION_INFO_V1(ra_decide_event);
PG_FUNCTION_INFO_V1(ra_ingest);
PG_FUNCTION_INFO_V1(ra_update_event);
PG_FUNCTION_INFO_V1(ra_stored_decision);
PG_FUNCTION_INFO_V1(ra_canonical_key);

static RaTarget open_for_decision(FunctionCallInfo fcinfo);
static bool is_stored_draft(const RaTarget *target, List *fields);
static bool marks_draft(const RaTarget *target, AttrNumber attno);
static bool release_draft(const RaTarget *target, List *fields, RaAwaitedResult *awaited);
static void read_result(Datum json, char **texts);
static uint32 hash_field_names(Jsonb *events);
static RaTarget open_target_for(FunctionCallInfo fcinfo, int events);
static void require_marking_screen(const RaTarget *target);
static List *read_event(const RaTarget *target, Jsonb *event);
static List *read_fields(const RaTarget *target, Jsonb *event);
static void check_time(const RaTarget *target, List *fields);
static bool is_real_time(Form_pg_attribute att, const RaEventField *field);
static List *key_of(const RaTarget *target, List *fields);
static void refuse_column(const RaTarget *target, AttrNumber attno, int code, const char *problem);
static RaTargetSql insert_statement(const RaTarget *target, List *fields);
static bool find_stored(const RaTarget *target, List *fields, const char *request);
static HeapTuple make_answer(const RaTarget *target, TupleDesc desc, const char *result,
							 bool duplicate);
static char *key_text(const RaTarget *target);
static void name_event(void *number);

/*
 * decide(stream, event): store an event and return its decision; a retry gets the stored decision
 */
Datum
ra_decide_event(PG_FUNCTION_ARGS)
{
	RaTarget	target = open_for_decision(fcinfo);
	RaAwaitedResult awaited = {target.stream_id, CurrentMemoryContext};
	List	   *fields;
	RaTargetSql insert;
	TupleDesc	desc;
	HeapTuple	answer = NULL;
	char	   *request = NULL;

	ra_refuse_null(fcinfo, 1, "event");
	require_marking_screen(&target);
	(void) get_call_result_type(fcinfo, NULL, &desc);
	fields = read_event(&target, PG_GETARG_JSONB_P(1));
	insert = insert_statement(&target, fields);
	appendStringInfoString(&insert.sql, " RETURNING ");
	ra_target_append_answer(&target, &insert);

	/* the source may change the row, so its result has a hash by which a retry is recognized */
	if (target.reserved != 0)
	{
		Datum		json = CStringGetTextDatum(JsonbToCString(NULL, &PG_GETARG_JSONB_P(1)->root,
															  0));
		bytea	   *digest = DatumGetByteaPP(DirectFunctionCall1(sha256_bytea, json));

		request = TextDatumGetCString(DirectFunctionCall2(binary_encode, PointerGetDatum(digest),
														  CStringGetTextDatum("base64")));
		awaited.members = psprintf(", \"request\": \"%s\"", request);
		awaited.fails_on_timeout = true;
	}

	SPI_connect();
	for (int attempt = 0; attempt < ATTEMPTS && answer == NULL; attempt++)
	{
		bool		inserted = ra_store_screened(&target, &insert, &awaited);

		if (!inserted && !awaited.refused && is_stored_draft(&target, fields))
			inserted = release_draft(&target, fields, &awaited);
		if (!inserted && !awaited.refused)
			awaited.result = NULL;
		if (!inserted && !awaited.refused && target.reserved != 0 && target.has_lifecycle &&
			find_stored(&target, fields, request) && ra_target_decision() == NULL)
		{
			char	   *key = key_text(&target);

			ra_followed_judge(&target, key_of(&target, fields), false, &awaited);
			ra_send_decision(target.stream_id, key);
		}
		if (awaited.refused)
		{
			char	   *texts[OUT_COLUMNS] = {[OUT_KEY] = awaited.refused_key,
											  [OUT_DUPLICATE] = awaited.repeated ? "true" : "false"};

			read_result(DirectFunctionCall1(jsonb_in, CStringGetDatum(awaited.result)), texts);
			answer = SPI_copytuple(BuildTupleFromCStrings(TupleDescGetAttInMetadata(desc), texts));
		}
		else if (inserted || find_stored(&target, fields, request))
			answer = SPI_copytuple(make_answer(&target, desc, inserted ? awaited.result : NULL,
											   !inserted && awaited.result == NULL));
	}
	SPI_finish();
	if (answer == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_UNIQUE_VIOLATION),
				 errmsg("the event was not stored in stream \"%s\"", target.name),
				 errdetail("A trigger has skipped it, or its key belongs to a row that you cannot "
						   "see.")));
	table_close(target.rel, NoLock);
	PG_RETURN_DATUM(HeapTupleGetDatum(answer));
}

static RaTarget
open_for_decision(FunctionCallInfo fcinfo)
{
	ra_followed_catch_up(fcinfo);
	return open_target_for(fcinfo, 1);
}

bool
ra_store_screened(const RaTarget *target, const RaTargetSql *insert, RaAwaitedResult *awaited)
{
	RaAwaitedResult *outer = ra_awaited_result;
	MemoryContext cxt = CurrentMemoryContext;
	ResourceOwner owner = CurrentResourceOwner;
	ErrorData  *volatile error = NULL;
	volatile bool inserted = false;

	awaited->result = NULL;
	awaited->refused = false;
	if (target->has_lifecycle)
		BeginInternalSubTransaction(NULL);
	MemoryContextSwitchTo(cxt);
	ra_awaited_result = awaited;
	PG_TRY();
	{
		inserted = ra_target_run(target, insert) > 0;
	}
	PG_CATCH();
	{
		ra_awaited_result = outer;
		if (!target->has_lifecycle)
			PG_RE_THROW();
		MemoryContextSwitchTo(cxt);
		error = CopyErrorData();
		FlushErrorState();
	}
	PG_END_TRY();
	ra_awaited_result = outer;
	if (error != NULL)
		RollbackAndReleaseCurrentSubTransaction();
	else if (target->has_lifecycle)
		ReleaseCurrentSubTransaction();
	MemoryContextSwitchTo(cxt);
	CurrentResourceOwner = owner;
	awaited->refused &= error != NULL &&
		(error->sqlerrcode == RA_ERRCODE_REFUSED || error->sqlerrcode == RA_ERRCODE_HELD);
	if (error != NULL && !awaited->refused)
		ReThrowError(error);
	return inserted;
}

/*
 * Is the event already stored as a draft?  That is checked only for a replicated table with
 * reservations, whose drafts come from the source database.
 */
static bool
is_stored_draft(const RaTarget *target, List *fields)
{
	RaTargetSql select = {0};

	if (target->reserved == 0 || target->draft == NULL || key_of(target, fields) == NIL)
		return false;
	initStringInfo(&select.sql);
	appendStringInfo(&select.sql, "SELECT FROM %s", target->table);
	ra_target_append_where(target, &select, key_of(target, fields));
	appendStringInfo(&select.sql, " AND (%s)", target->draft);
	return ra_target_run(target, &select) > 0;
}

/*
 * Does this column serve only to tell drafts from payments?  A reservation keeps the source
 * database's value in such a column, so that the row can become a draft again.
 */
static bool
marks_draft(const RaTarget *target, AttrNumber attno)
{
	const RaRuleSet *rs;
	const RaComputed *draft;

	if (target->reserved == 0 || target->draft == NULL)
		return false;
	rs = ra_assess_ruleset(target->stream_id, RA_FOR_SCREENS, target->name);
	draft = ra_computed(&rs->fs, rs->lifecycle.conditions[RA_IF_DRAFT]);
	return draft != NULL && bms_is_member(attno, draft->columns) && !bms_is_member(attno, rs->lifecycle.term_columns);
}

/*
 * Turn a stored draft into a reservation with the event's values; return true if a row was stored
 */
static bool
release_draft(const RaTarget *target, List *fields, RaAwaitedResult *awaited)
{
	RaTargetSql update = {0};
	ListCell   *lc;

	initStringInfo(&update.sql);
	appendStringInfo(&update.sql, "UPDATE %s SET %s = DEFAULT", target->table,
					 ra_target_quote(target, target->reserved));
	foreach(lc, fields)
	{
		RaEventField *field = lfirst(lc);

		if (!list_member_int(target->key, field->attno) && !marks_draft(target, field->attno))
			appendStringInfo(&update.sql, ", %s = $%d", ra_target_quote(target, field->attno),
							 ra_target_add_argument(&update, field));
	}
	ra_target_append_where(target, &update, key_of(target, fields));
	appendStringInfo(&update.sql, " AND (%s) RETURNING ", target->draft);
	ra_target_append_answer(target, &update);
	return ra_store_screened(target, &update, awaited);
}

/* ingest(stream, events): store an array of events, and return the number of new rows */
Datum
ra_ingest(PG_FUNCTION_ARGS)
{
	RaTarget	target = open_target_for(fcinfo, 1);
	Jsonb	   *events;
	uint32		number = 0;
	ErrorContextCallback context = {error_context_stack, name_event, &number};
	uint64		stored = 0;
	MemoryContext cxt;
	LOCKTAG		tag;

	ra_refuse_null(fcinfo, 1, "events");
	events = PG_GETARG_JSONB_P(1);
	if (!JB_ROOT_IS_ARRAY(events) || JB_ROOT_IS_SCALAR(events))
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("events must be a JSON array of objects"),
				 errhint("Put a single event in brackets too.")));

	/*
	 * Store one batch at a time.  Two batches would lock entities in different orders, and wait for
	 * each other until their rows are denied.
	 */
	SET_LOCKTAG_ADVISORY(tag, MyDatabaseId, target.stream_id, 0, INGEST_LOCK_KIND);
	if (target.locks && JB_ROOT_COUNT(events) > 1)
		(void) LockAcquire(&tag, ExclusiveLock, false, false);
	SPI_connect();
	cxt = AllocSetContextCreate(CurrentMemoryContext, "risk_alert event", ALLOCSET_DEFAULT_SIZES);
	error_context_stack = &context;
	for (; number < JB_ROOT_COUNT(events); number++)
	{
		RaTargetSql insert;

		CHECK_FOR_INTERRUPTS();
		MemoryContextReset(cxt);
		MemoryContextSwitchTo(cxt);
		insert = insert_statement(&target, read_event(&target, JsonbValueToJsonb(
			getIthJsonbValueFromContainer(&events->root, number))));
		stored += ra_target_run(&target, &insert);
	}
	error_context_stack = context.previous;
	SPI_finish();
	table_close(target.rel, NoLock);
	PG_RETURN_INT64((int64) stored);
}

/* update_event(stream, event_key, changes): update a row, and return whether it exists */
Datum
ra_update_event(PG_FUNCTION_ARGS)
{
	RaTarget	target = open_target_for(fcinfo, 2);
	RaTargetSql update = {0};
	bool		found;
	ListCell   *lc;

	ra_refuse_null(fcinfo, 1, "event_key");
	ra_refuse_null(fcinfo, 2, "changes");
	initStringInfo(&update.sql);
	appendStringInfo(&update.sql, "UPDATE %s SET ", target.table);
	foreach(lc, read_fields(&target, PG_GETARG_JSONB_P(2)))
	{
		RaEventField *field = lfirst(lc);

		if (list_member_int(target.key, field->attno))
			refuse_column(&target, field->attno, ERRCODE_INVALID_PARAMETER_VALUE,
						  "It belongs to the stream's key, which does not change.");
		appendStringInfoString(&update.sql, update.args != NIL ? ", " : "");
		appendStringInfo(&update.sql, "%s = $%d", ra_target_quote(&target, field->attno),
						 ra_target_add_argument(&update, field));
	}
	if (update.args == NIL)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("changes must have at least one field")));
	ra_target_append_where(&target, &update,
						   ra_target_parse_key(&target, text_to_cstring(PG_GETARG_TEXT_PP(1))));
	SPI_connect();
	found = ra_target_run(&target, &update) > 0;
	SPI_finish();
	table_close(target.rel, NoLock);
	PG_RETURN_BOOL(found);
}

/*
 * _stored_decision(stream, event_key): the key, decision, score, reasons and event time of a row,
 * or NULL.  The time is NULL if the caller may not read it.
 */
Datum
ra_stored_decision(PG_FUNCTION_ARGS)
{
	RaTarget	target = ra_target_open(fcinfo);
	MemoryContext caller = CurrentMemoryContext;
	TupleDesc	desc;
	HeapTuple	answer = NULL;
	List	   *key;

	ra_refuse_null(fcinfo, 1, "event_key");
	(void) get_call_result_type(fcinfo, NULL, &desc);
	SPI_connect();
	key = ra_target_parse_key(&target, text_to_cstring(PG_GETARG_TEXT_PP(1)));
	if (ra_target_select_answer(&target, key, ""))
	{
		bool		isnull;
		Datum		result = SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc,
										   RA_STORED_RESULT, &isnull);
		char	   *texts[] = {key_text(&target), ra_target_decision(),
							   isnull ? SPI_getvalue(SPI_tuptable->vals[0], SPI_tuptable->tupdesc,
													 RA_STORED_SCORE) : ra_target_result_field(result, "score"),
							   isnull ? NULL : ra_target_result_field(result, "reasons"), NULL};
		Oid			relid = RelationGetRelid(target.rel);

		MemoryContextSwitchTo(caller);
		answer = BuildTupleFromCStrings(TupleDescGetAttInMetadata(desc), texts);
		if (pg_class_aclcheck(relid, GetUserId(), ACL_SELECT) == ACLCHECK_OK ||
			pg_attribute_aclcheck(relid, target.time, GetUserId(), ACL_SELECT) == ACLCHECK_OK)
		{
			Datum		time = TimestampTzGetDatum(ra_target_select_time(&target, key));

			MemoryContextSwitchTo(caller);
			answer = heap_modify_tuple_by_cols(answer, desc, 1, &desc->natts, &time, &(bool) {false});
		}
	}
	SPI_finish();
	table_close(target.rel, NoLock);
	if (answer == NULL)
		PG_RETURN_NULL();
	PG_RETURN_DATUM(HeapTupleGetDatum(answer));
}

/* _canonical_key(stream, event_key): parse a key, and return it in the form that alerts show */
Datum
ra_canonical_key(PG_FUNCTION_ARGS)
{
	RaTarget	target = ra_target_open(fcinfo);
	List	   *key = ra_target_parse_key(&target, text_to_cstring(PG_GETARG_TEXT_PP(1)));
	Datum	   *values = palloc(list_length(key) * sizeof(Datum));
	bool	   *nulls = palloc(list_length(key) * sizeof(bool));
	char	   *text;

	for (int k = 0; k < list_length(key); k++)
	{
		values[k] = ((RaEventField *) list_nth(key, k))->value;
		nulls[k] = ((RaEventField *) list_nth(key, k))->isnull;
	}
	text = ra_format_key(ra_target_key_desc(&target), values, nulls);
	table_close(target.rel, NoLock);
	PG_RETURN_TEXT_P(cstring_to_text(text));
}

TupleTableSlot *
ra_select_event(FunctionCallInfo fcinfo, Relation rel, char *key)
{
	RaTarget	target = ra_target_open(fcinfo);
	TupleTableSlot *row = MakeSingleTupleTableSlot(CreateTupleDescCopyConstr(RelationGetDescr(rel)), &TTSOpsVirtual);
	RaTargetSql select = {0};
	bool		isnull;
	bool		found;

	initStringInfo(&select.sql);
	appendStringInfo(&select.sql, "SELECT COALESCE(event.*) FROM %s event", target.table);
	ra_target_append_where(&target, &select, ra_target_parse_key(&target, key));
	SPI_connect();
	found = ra_target_run(&target, &select) > 0;
	if (found)
	{
		ExecStoreHeapTupleDatum(SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1, &isnull), row);
		ExecMaterializeSlot(row);
	}
	SPI_finish();
	table_close(target.rel, NoLock);
	return found ? row : NULL;
}

/*
 * check_events(stream, events, need_keys): raise an error for an invalid event, else return the
 * events unchanged
 */
Datum
ra_check_events(PG_FUNCTION_ARGS)
{
	RaTarget	target = open_target_for(fcinfo, 1);
	Jsonb	   *events = PG_GETARG_JSONB_P(1);
	bool		need_keys = PG_GETARG_BOOL(2);
	bool		many = JB_ROOT_IS_ARRAY(events) && !JB_ROOT_IS_SCALAR(events);
	Form_pg_attribute key = ra_target_column(&target, linitial_int(target.key));
	uint32		i = 0;
	ErrorContextCallback context = {error_context_stack, name_event, &i};

	if (need_keys && key->attidentity == ATTRIBUTE_IDENTITY_ALWAYS)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("the key of stream \"%s\" is always generated", target.name),
				 errdetail("To recognize a retry, the caller must choose the key."),
				 errhint("ALTER TABLE %s ALTER %s SET GENERATED BY DEFAULT", target.table,
						 ra_target_quote(&target, key->attnum))));
	error_context_stack = many ? &context : error_context_stack;
	for (; i < (many ? JB_ROOT_COUNT(events) : 1); i++)
	{
		List	   *fields = read_event(&target, !many ? events : JsonbValueToJsonb(
			getIthJsonbValueFromContainer(&events->root, i)));

		if (need_keys && key_of(&target, fields) == NIL)
			refuse_column(&target, key->attnum, ERRCODE_NOT_NULL_VIOLATION,
						  "Without its key, a retry would be stored as another event.");
	}
	error_context_stack = context.previous;
	table_close(target.rel, NoLock);
	PG_RETURN_JSONB_P(events);
}

/*
 * Like ra_target_open(), for a function whose argument number "events" holds events.  If the table
 * is replicated and the events do not fit it, its source may have been migrated.  In that case, ask
 * for a check of the source and wait for it (capture/bypass/migrations.h).  The table is unlocked
 * meanwhile, since our lock would hinder that check.
 */
static RaTarget
open_target_for(FunctionCallInfo fcinfo, int events)
{
	/*
	 * Hash of the field names for which waiting last did not help.  It keeps a faulty client from
	 * waiting on every call.
	 */
	static uint32 unfit_fields = 0;
	static TimestampTz unfit_at = 0;
	RaTarget	target = ra_target_open(fcinfo);
	Oid			subscription = ra_migrations_subscription(RelationGetRelid(target.rel));
	uint32		fields;

	if (!OidIsValid(subscription) || target.payload != NULL || PG_ARGISNULL(events) ||
		ra_event_fits(target.rel, PG_GETARG_JSONB_P(events)))
		return target;
	fields = hash_field_names(PG_GETARG_JSONB_P(events));
	if (fields == unfit_fields && !TimestampDifferenceExceeds(unfit_at, GetCurrentTimestamp(), UNFIT_PAUSE_MS))
		return target;
	table_close(target.rel, AccessShareLock);
	ra_migrations_await_check(subscription);
	target = ra_target_open(fcinfo);
	if (!ra_event_fits(target.rel, PG_GETARG_JSONB_P(events)))
	{
		unfit_fields = fields;
		unfit_at = GetCurrentTimestamp();
	}
	return target;
}

static uint32
hash_field_names(Jsonb *events)
{
	JsonbIterator *it = JsonbIteratorInit(&events->root);
	JsonbIteratorToken token;
	JsonbValue	value;
	uint32		hash = 0;

	while ((token = JsonbIteratorNext(&it, &value, false)) != WJB_DONE)
	{
		if (token == WJB_KEY)
			JsonbHashScalarValue(&value, &hash);
	}
	return hash;
}

/*
 * Raise an error unless the table's screen stores every row with its decision, so that a retry gets
 * the same answer.  With a life cycle, on_deny=error is accepted too, since the retry of a refused
 * row is judged again or decided by its review.
 */
static void
require_marking_screen(const RaTarget *target)
{
	bool		has_column = get_attnum(RelationGetRelid(target->rel), "risk") != 0;

	if (!target->refuses && (target->screen.decision_attno != 0 || target->screen.result_attno != 0))
		return;
	if (target->has_lifecycle && target->refuses && !target->skips)
		return;

	/* the hint has no SQL to replace a screen, since applications may rely on its refusals */
	ereport(ERROR,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("stream \"%s\" has no screen that marks its rows", target->name),
			 errdetail("decide() needs an enabled screen with on_deny => 'mark', and with a "
					   "result_column or a decision_column."),
			 target->screened ? errhint("Replace its screen with drop_screen() and add_screen().") :
			 errhint("%sSELECT risk_alert.add_screen(%s, result_column => 'risk')",
					 has_column ? "" :
					 psprintf("ALTER TABLE %s ADD COLUMN risk jsonb; ", target->table),
					 quote_literal_cstr(target->name))));
}

/*
 * Return the RaEventFields of a new event.  For a stream with a payload column, these are the
 * payload and the columns that are generated from it.
 */
static List *
read_event(const RaTarget *target, Jsonb *event)
{
	List	   *fields;

	if (target->payload == NULL)
		return read_fields(target, event);
	fields = read_fields(target, ra_event_as_payload(target->payload, target->rel->rd_id, event));
	fields = list_concat(fields, ra_generate_fields(target->rel, linitial(fields)));
	check_time(target, fields);
	return fields;
}

/*
 * Return the RaEventFields of a JSON object.  The screen's columns are refused, so no decision can
 * be forged.
 */
static List *
read_fields(const RaTarget *target, Jsonb *event)
{
	int			level = ra_settings_enter();
	List	   *fields = ra_event_fields(target->name, target->rel, event);
	ListCell   *lc;

	ra_settings_leave(level);
	check_time(target, fields);
	foreach(lc, fields)
	{
		AttrNumber	attno = ((const RaEventField *) lfirst(lc))->attno;

		if (bms_is_member(attno, target->marked))
			refuse_column(target, attno, ERRCODE_INVALID_PARAMETER_VALUE, "risk_alert fills it in.");
		if (ra_target_column(target, attno)->attgenerated ||
			ra_target_column(target, attno)->attidentity == ATTRIBUTE_IDENTITY_ALWAYS)
			refuse_column(target, attno, ERRCODE_INVALID_PARAMETER_VALUE, "It is generated.");
	}
	return fields;
}

/* Refuse an event time that no limit would count */
static void
check_time(const RaTarget *target, List *fields)
{
	ListCell   *lc;

	foreach(lc, fields)
	{
		const RaEventField *field = lfirst(lc);

		if (field->attno == target->time &&
			!is_real_time(ra_target_column(target, target->time), field))
			refuse_column(target, target->time, ERRCODE_DATETIME_VALUE_OUT_OF_RANGE,
						  "An event time cannot be null, infinite, the year 1 or "
						  "1970-01-01T00:00Z.");
	}
}

/*
 * Return false for NULL, infinity, or the zero time that some languages send for a time that is not
 * set
 */
static bool
is_real_time(Form_pg_attribute att, const RaEventField *field)
{
	Timestamp	time;

	if (field->isnull)
		return false;
	time = att->attlen != sizeof(DateADT) ? DatumGetTimestamp(field->value) :
		ra_date_to_timestamp(DatumGetDateADT(field->value));
	return !TIMESTAMP_NOT_FINITE(time) && time != SetEpochTimestamp() &&
		time >= (date2j(2, 1, 1) - POSTGRES_EPOCH_JDATE) * USECS_PER_DAY;
}

/* Return the fields of the key, in its order; NIL if the table is to generate all of them */
static List *
key_of(const RaTarget *target, List *fields)
{
	List	   *key = NIL;
	AttrNumber	missing = 0;
	ListCell   *k;
	ListCell   *lc;

	foreach(k, target->key)
	{
		RaEventField *found = NULL;

		foreach(lc, fields)
			found = ((RaEventField *) lfirst(lc))->attno == lfirst_int(k) ? lfirst(lc) : found;
		if (found != NULL)
			key = lappend(key, found);
		if (found == NULL || found->isnull)
			missing = (AttrNumber) lfirst_int(k);
	}
	if (key != NIL && missing != 0)
		refuse_column(target, missing, ERRCODE_NOT_NULL_VIOLATION,
					  "It belongs to the stream's key, so a retry cannot be recognized without it.");
	return key;
}

/* Raise an error about the field of a column */
static void
refuse_column(const RaTarget *target, AttrNumber attno, int code, const char *problem)
{
	ereport(ERROR,
			(errcode(code),
			 errmsg(code == ERRCODE_NOT_NULL_VIOLATION ? "field \"%s\" must have a value" :
					code == ERRCODE_DATETIME_VALUE_OUT_OF_RANGE ? "field \"%s\" has no real time" :
					"field \"%s\" must be left out",
					NameStr(ra_target_column(target, attno)->attname)),
			 errdetail("%s", problem),
			 errtablecol(target->rel, attno)));
}

/* Build the INSERT of an event, which does nothing if its key is known */
static RaTargetSql
insert_statement(const RaTarget *target, List *fields)
{
	RaTargetSql insert = {.args = target->payload != NULL ? list_make1(linitial(fields)) : fields};
	List	   *key = key_of(target, fields);
	bool		timed = target->time <= 0 || ra_target_column(target, target->time)->atthasdef ||
		(target->has_lifecycle && target->screened);
	ListCell   *lc;

	foreach(lc, fields)
		timed |= ((RaEventField *) lfirst(lc))->attno == target->time;
	if (!timed && !ra_target_column(target, target->time)->attnotnull)
		refuse_column(target, target->time, ERRCODE_NOT_NULL_VIOLATION,
					  "It is the event time, and has no default.");
	initStringInfo(&insert.sql);
	appendStringInfo(&insert.sql, "INSERT INTO %s ", target->table);
	foreach(lc, insert.args)
		appendStringInfo(&insert.sql, "%s%s", foreach_current_index(lc) == 0 ? "(" : ", ",
						 ra_target_quote(target, ((RaEventField *) lfirst(lc))->attno));
	for (int i = 1; i <= list_length(insert.args); i++)
		appendStringInfo(&insert.sql, i == 1 ? ") VALUES ($%d" : ", $%d", i);
	appendStringInfoString(&insert.sql, fields != NIL ? ")" : "DEFAULT VALUES");
	foreach(lc, key != NIL ? target->key : NIL)
		appendStringInfo(&insert.sql, "%s%s",
						 foreach_current_index(lc) == 0 ? " ON CONFLICT (" : ", ",
						 ra_target_quote(target, lfirst_int(lc)));
	appendStringInfoString(&insert.sql, key != NIL ? ") DO NOTHING" : "");
	return insert;
}

/*
 * Select the stored row that has the event's key.  Returns false if there is none, and raises an
 * error if it has other values.  Of a payload, only the generated columns are compared, since
 * providers change fields such as a count of attempts when they send it again.  Nothing is
 * compared if the row's result has the hash "request", which may be NULL.
 */
static bool
find_stored(const RaTarget *target, List *fields, const char *request)
{
	RaTargetSql select = {0};
	List	   *key = key_of(target, fields);
	int			at = RA_STORED_KEY + list_length(target->key);
	const char *first;
	Datum		result;
	bool		isnull;
	ListCell   *lc;

	if (target->payload != NULL)
		fields = list_copy_tail(fields, 1);
	initStringInfo(&select.sql);
	appendStringInfoString(&select.sql, "SELECT ");
	ra_target_append_answer(target, &select);
	foreach(lc, fields)
		appendStringInfo(&select.sql, ", %s",
						 ra_target_quote(target, ((RaEventField *) lfirst(lc))->attno));
	appendStringInfo(&select.sql, " FROM %s", target->table);
	ra_target_append_where(target, &select, key);
	if (key == NIL || ra_target_run(target, &select) == 0)
		return false;
	result = SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, RA_STORED_RESULT, &isnull);
	if (request != NULL && !isnull && (first = ra_target_result_field(result, "request")) != NULL &&
		strcmp(first, request) == 0)
		return true;
	foreach(lc, fields)
	{
		const RaEventField *field = lfirst(lc);
		Form_pg_attribute att = ra_target_column(target, field->attno);
		Datum		stored = SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, at++,
										   &isnull);

		if ((isnull != field->isnull || (!isnull &&
										 !ra_is_same_value(att, stored, field->value))) &&
			!marks_draft(target, field->attno))
			ereport(ERROR,
					(errcode(ERRCODE_UNIQUE_VIOLATION),
					 errmsg("stream \"%s\" already has another event with the key %s", target->name,
							key_text(target)),
					 errdetail("Field \"%s\" has a different value there.", NameStr(att->attname)),
					 errhint("If this is a retry, its first request has been stored already. "
							 "Only another event needs a new key."),
					 errtablecol(target->rel, field->attno)));
	}
	return true;
}

/*
 * Build the result row of decide() from the row that the latest statement has returned.  "result"
 * is the screen's JSON result, or NULL. It is used if the row has no result of its own.
 */
static HeapTuple
make_answer(const RaTarget *target, TupleDesc desc, const char *result, bool duplicate)
{
	HeapTuple	row = SPI_tuptable->vals[0];
	TupleDesc	row_desc = SPI_tuptable->tupdesc;
	bool		isnull;
	Datum		json = SPI_getbinval(row, row_desc, RA_STORED_RESULT, &isnull);
	char	   *texts[OUT_COLUMNS] = {
		[OUT_DECISION] = SPI_getvalue(row, row_desc, RA_STORED_DECISION),
		[OUT_SCORE] = SPI_getvalue(row, row_desc, RA_STORED_SCORE),
		[OUT_DUPLICATE] = duplicate ? "true" : "false"
	};

	if (isnull && result != NULL)
		json = DirectFunctionCall1(jsonb_in, CStringGetDatum(result));
	if (!isnull || result != NULL)
		read_result(json, texts);
	texts[OUT_KEY] = key_text(target);

	/* a screen that fails open leaves its decision column NULL; only then does NULL mean approve */
	if (texts[OUT_DECISION] == NULL && target->screen.result_attno == 0 &&
		target->screen.on_failure == RA_FAIL_OPEN)
		texts[OUT_DECISION] = "approve";
	if (texts[OUT_DECISION] == NULL &&
		(!target->has_lifecycle || (target->reserved != 0 && duplicate)))
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("no screen has decided the event with the key %s", texts[OUT_KEY]),
				 duplicate ? errdetail("It was stored before, by replication or without a screen.") :
				 errdetail("The screen is disabled on its partition, or has a WHEN condition."),
				 duplicate ? errhint("Ask for the decision before you make the payment.") :
				 errhint("SELECT * FROM risk_alert.protection")));
	return BuildTupleFromCStrings(TupleDescGetAttInMetadata(desc), texts);
}

/* Fill in the columns of decide() that a screen's result has */
static void
read_result(Datum json, char **texts)
{
	texts[OUT_DECISION] = ra_target_result_field(json, "decision");
	texts[OUT_SCORE] = ra_target_result_field(json, "score");
	texts[OUT_REASONS] = ra_target_result_field(json, "reasons");
	texts[OUT_VERSION] = ra_target_result_field(json, "version");
	texts[OUT_SKIPPED] = ra_target_result_field(json, "skipped");
	texts[OUT_LIMIT] = ra_target_result_field(json, "limit");
}

/* Return the key of the latest statement's row as alerts show it */
static char *
key_text(const RaTarget *target)
{
	TupleDesc	desc = SPI_tuptable->tupdesc;
	Datum	   *values = palloc(desc->natts * sizeof(Datum));
	bool	   *nulls = palloc(desc->natts * sizeof(bool));

	heap_deform_tuple(SPI_tuptable->vals[0], desc, values, nulls);
	return ra_format_key(ra_target_key_desc(target), values + RA_STORED_KEY - 1,
						 nulls + RA_STORED_KEY - 1);
}

/* Error context callback: name the event of ingest() by its index */
static void
name_event(void *number)
{
	errcontext("event at index %u of the array", *(uint32 *) number);
}
