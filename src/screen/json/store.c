/*
 * store.c
 *	  decide(), ingest() and update_event(): write events that are given as JSON to a stream's table.
 *
 * Each runs ordinary statements with the caller's rights, so defaults, triggers, constraints and
 * row-level security apply.  The stream's key makes a repeated call harmless: ON CONFLICT leaves the
 * stored row alone, and waits for a transaction that is still inserting it.
 *
 * The verdict of a review is written in the same way, but as the table's owner (owner_session.c).
 */
#include "postgres.h"

#include "access/table.h"
#include "access/xact.h"
#include "catalog/pg_trigger.h"
#include "catalog/pg_type.h"
#include "commands/trigger.h"
#include "funcapi.h"
#include "miscadmin.h"
#include "optimizer/optimizer.h"
#include "rewrite/rewriteHandler.h"
#include "storage/lock.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/date.h"
#include "utils/datetime.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/timestamp.h"
#include "utils/ruleutils.h"
#include "utils/typcache.h"

#include "base/arguments.h"
#include "base/compat.h"
#include "base/extension.h"
#include "base/kept_plan.h"
#include "base/trigger_depth.h"
#include "capture/bypass/migrations.h"
#include "capture/bypass/replicated.h"
#include "capture/capture.h"
#include "capture/stream.h"
#include "features/define/computed.h"
#include "features/define/owner.h"
#include "features/eval/identity.h"
#include "features/eval/owner_session.h"
#include "features/table/equality.h"
#include "rules/api/assess.h"
#include "rules/api/event.h"
#include "rules/api/generated.h"
#include "rules/load/catalog/config.h"
#include "runtime/warm_start.h"
#include "screen/json/store.h"
#include "screen/refusal/refused.h"
#include "screen/row/mark.h"
#include "screen/score/result.h"

/* For this long, events with the same unknown fields do not wait for another check of the source */
#define UNFIT_PAUSE_MS 10000

/* How often decide() tries to insert a row whose duplicate it then cannot find */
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

/* Positions of the columns that append_answer() selects; the key's columns start at STORED_KEY */
enum
{
	STORED_RESULT = 1, STORED_DECISION, STORED_SCORE, STORED_KEY
};

/* The stream that is being written */
typedef struct Target
{
	int32		stream_id;
	char	   *name;
	Relation	rel;
	char	   *table;			/* quoted and qualified */
	List	   *key;			/* attribute numbers */
	AttrNumber	time;			/* the event time */
	char	   *payload;		/* the column that takes a whole new event, or NULL */
	Bitmapset  *marked;			/* the columns that screens and reservations fill in */
	RaScreenOptions screen;		/* options of the last INSERT screen that records its decision */
	bool		screened;		/* true if the table has a screen of any kind */
	bool		locks;			/* true if an INSERT screen locks entities until the commit */
	bool		refuses;		/* true if an INSERT screen has on_deny=skip or on_deny=error */
	bool		skips;			/* true if an INSERT screen has on_deny=skip */
	AttrNumber	reserved;		/* the column that holds a reservation's expiry, or 0 */
	char	   *draft;			/* the life cycle's SQL condition for drafts, or NULL */
	bool		has_lifecycle;	/* if true, a payment may be refused or held whatever the screen's options */
} Target;

/* A statement that is being built */
typedef struct Statement
{
	StringInfoData sql;
	List	   *args;			/* RaEventFields */
	bool		unforced;		/* true to bypass the table's forced row-level security */
} Statement;

/* The argument of update_decision() */
typedef struct Verdict
{
	const Target *target;
	List	   *key;
	const char *decision;
} Verdict;

PG_FUNCTION_INFO_V1(ra_check_events);
PG_FUNCTION_INFO_V1(ra_decide_event);
PG_FUNCTION_INFO_V1(ra_ingest);
PG_FUNCTION_INFO_V1(ra_update_event);
PG_FUNCTION_INFO_V1(ra_stored_decision);
PG_FUNCTION_INFO_V1(ra_write_verdict);
PG_FUNCTION_INFO_V1(ra_deny_unpaid);
PG_FUNCTION_INFO_V1(ra_canonical_key);

/* The UPDATE that is writing a verdict */
typedef struct Writing
{
	int32		stream_id;		/* 0 if there is none */
	int			depth;			/* pg_trigger_depth() of its own triggers */
} Writing;

static Writing writing;

static bool insert_event(const Target *target, const Statement *insert, RaAwaitedResult *awaited);
static bool is_stored_draft(const Target *target, List *fields);
static bool marks_draft(const Target *target, AttrNumber attno);
static bool release_draft(const Target *target, List *fields, RaAwaitedResult *awaited);
static void read_result(Datum json, char **texts);
static bool select_answer(const Target *target, List *key, const char *locking);
static TimestampTz select_time(const Target *target, List *key);
static char *stored_decision(void);
static void update_decision(void *arg);
static uint32 hash_field_names(Jsonb *events);
static Target open_target_for(FunctionCallInfo fcinfo, int events);
static Target open_target(FunctionCallInfo fcinfo);
static void find_screens(Target *target, bool disabled_too);
static void require_marking_screen(const Target *target);
static List *read_event(const Target *target, Jsonb *event);
static List *read_fields(const Target *target, Jsonb *event);
static void check_time(const Target *target, List *fields);
static bool is_real_time(Form_pg_attribute att, const RaEventField *field);
static List *key_of(const Target *target, List *fields);
static void refuse_column(const Target *target, AttrNumber attno, int code, const char *problem);
static Statement insert_statement(const Target *target, List *fields);
static void append_answer(const Target *target, Statement *statement);
static void append_key_condition(const Target *target, Statement *statement, List *key);
static uint64 run(const Target *target, const Statement *statement);
static SPIPlanPtr prepare_unforced(const char *sql, int n, Oid *types);
static void rethrow_with_column(const Target *target);
static bool find_stored(const Target *target, List *fields);
static bool is_same_value(Form_pg_attribute att, Datum a, Datum b);
static HeapTuple make_answer(const Target *target, TupleDesc desc, const char *result,
							 bool duplicate);
static char *result_field(Datum result, const char *name);
static TupleDesc key_desc(const Target *target);
static char *key_text(const Target *target);
static char *format_key(TupleDesc desc, Datum *values, bool *nulls);
static List *key_from_text(const Target *target, char *text);
static void name_event(void *number);

/* Return a column of the table */
static inline Form_pg_attribute
column(const Target *target, int attno)
{
	return TupleDescAttr(RelationGetDescr(target->rel), attno - 1);
}

/* Return a column's name for a statement, or the text "NULL" if attno is 0 */
static inline const char *
quoted(const Target *target, int attno)
{
	return attno != 0 ? quote_identifier(NameStr(column(target, attno)->attname)) : "NULL";
}

/* Add a field to a statement's arguments, and return its number */
static inline int
add_argument(Statement *statement, RaEventField *field)
{
	statement->args = lappend(statement->args, field);
	return list_length(statement->args);
}

/* decide(stream, event): store an event and return its decision; a retry gets the stored decision */
Datum
ra_decide_event(PG_FUNCTION_ARGS)
{
	Target		target = open_target_for(fcinfo, 1);
	RaAwaitedResult awaited = {target.stream_id, CurrentMemoryContext};
	List	   *fields;
	Statement	insert;
	TupleDesc	desc;
	HeapTuple	answer = NULL;

	ra_refuse_null(fcinfo, 1, "event");
	require_marking_screen(&target);
	(void) get_call_result_type(fcinfo, NULL, &desc);
	fields = read_event(&target, PG_GETARG_JSONB_P(1));
	insert = insert_statement(&target, fields);
	appendStringInfoString(&insert.sql, " RETURNING ");
	append_answer(&target, &insert);

	SPI_connect();
	for (int attempt = 0; attempt < ATTEMPTS && answer == NULL; attempt++)
	{
		bool		inserted = insert_event(&target, &insert, &awaited);

		if (!inserted && !awaited.refused && is_stored_draft(&target, fields))
			inserted = release_draft(&target, fields, &awaited);
		if (awaited.refused)
		{
			char	   *texts[OUT_COLUMNS] = {[OUT_KEY] = awaited.refused_key,
											  [OUT_DUPLICATE] = awaited.repeated ? "true" : "false"};

			read_result(DirectFunctionCall1(jsonb_in, CStringGetDatum(awaited.result)), texts);
			answer = SPI_copytuple(BuildTupleFromCStrings(TupleDescGetAttInMetadata(desc), texts));
		}
		else if (inserted || find_stored(&target, fields))
			answer = SPI_copytuple(make_answer(&target, desc, inserted ? awaited.result : NULL,
											   !inserted));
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

/*
 * Run the INSERT of decide(), and return whether it has stored a row.  In a stream with a life
 * cycle, a payment that is refused or held is an answer too, and not an error.
 */
static bool
insert_event(const Target *target, const Statement *insert, RaAwaitedResult *awaited)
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
		inserted = run(target, insert) > 0;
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

/* Has the source of a table with reservations stored the event as a draft? */
static bool
is_stored_draft(const Target *target, List *fields)
{
	Statement	select = {0};

	if (target->reserved == 0 || target->draft == NULL || key_of(target, fields) == NIL)
		return false;
	initStringInfo(&select.sql);
	appendStringInfo(&select.sql, "SELECT FROM %s", target->table);
	append_key_condition(target, &select, key_of(target, fields));
	appendStringInfo(&select.sql, " AND (%s)", target->draft);
	return run(target, &select) > 0;
}

/*
 * Does this column only say whether the source has a draft?  A reservation keeps the source's value
 * there, so that it can become the draft again.
 */
static bool
marks_draft(const Target *target, AttrNumber attno)
{
	const RaRuleSet *rs;
	const RaComputed *draft;

	if (target->reserved == 0 || target->draft == NULL)
		return false;
	rs = ra_assess_ruleset(target->stream_id, RA_FOR_SCREENS, target->name);
	draft = ra_computed(&rs->fs, rs->lifecycle.conditions[RA_IF_DRAFT]);
	return draft != NULL && bms_is_member(attno, draft->columns) && !bms_is_member(attno, rs->lifecycle.term_columns);
}

/* Turn a stored draft into a reservation with the event's values; return true if a row was stored */
static bool
release_draft(const Target *target, List *fields, RaAwaitedResult *awaited)
{
	Statement	update = {0};
	ListCell   *lc;

	initStringInfo(&update.sql);
	appendStringInfo(&update.sql, "UPDATE %s SET %s = DEFAULT", target->table, quoted(target, target->reserved));
	foreach(lc, fields)
	{
		RaEventField *field = lfirst(lc);

		if (!list_member_int(target->key, field->attno) && !marks_draft(target, field->attno))
			appendStringInfo(&update.sql, ", %s = $%d", quoted(target, field->attno), add_argument(&update, field));
	}
	append_key_condition(target, &update, key_of(target, fields));
	appendStringInfo(&update.sql, " AND (%s) RETURNING ", target->draft);
	append_answer(target, &update);
	return insert_event(target, &update, awaited);
}

/* ingest(stream, events): the number of rows stored */
Datum
ra_ingest(PG_FUNCTION_ARGS)
{
	Target		target = open_target_for(fcinfo, 1);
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

	/* two batches would lock entities in different orders, and wait for each other until denied */
	SET_LOCKTAG_ADVISORY(tag, MyDatabaseId, target.stream_id, 0, INGEST_LOCK_KIND);
	if (target.locks && JB_ROOT_COUNT(events) > 1)
		(void) LockAcquire(&tag, ExclusiveLock, false, false);
	SPI_connect();
	cxt = AllocSetContextCreate(CurrentMemoryContext, "risk_alert event", ALLOCSET_DEFAULT_SIZES);
	error_context_stack = &context;
	for (; number < JB_ROOT_COUNT(events); number++)
	{
		Statement	insert;

		CHECK_FOR_INTERRUPTS();
		MemoryContextReset(cxt);
		MemoryContextSwitchTo(cxt);
		insert = insert_statement(&target, read_event(&target, JsonbValueToJsonb(
			getIthJsonbValueFromContainer(&events->root, number))));
		stored += run(&target, &insert);
	}
	error_context_stack = context.previous;
	SPI_finish();
	table_close(target.rel, NoLock);
	PG_RETURN_INT64((int64) stored);
}

/* update_event(stream, event_key, changes): was there such a row? */
Datum
ra_update_event(PG_FUNCTION_ARGS)
{
	Target		target = open_target_for(fcinfo, 2);
	Statement	update = {0};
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
		appendStringInfo(&update.sql, "%s = $%d", quoted(&target, field->attno),
						 add_argument(&update, field));
	}
	if (update.args == NIL)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("changes must have at least one field")));
	append_key_condition(&target, &update,
						 key_from_text(&target, text_to_cstring(PG_GETARG_TEXT_PP(1))));
	SPI_connect();
	found = run(&target, &update) > 0;
	SPI_finish();
	table_close(target.rel, NoLock);
	PG_RETURN_BOOL(found);
}

/*
 * _stored_decision(stream, event_key): the key, decision, score, reasons and event time of a row, or
 * NULL.  The time is NULL if the caller may not read it.
 */
Datum
ra_stored_decision(PG_FUNCTION_ARGS)
{
	Target		target = open_target(fcinfo);
	MemoryContext caller = CurrentMemoryContext;
	TupleDesc	desc;
	HeapTuple	answer = NULL;
	List	   *key;

	ra_refuse_null(fcinfo, 1, "event_key");
	(void) get_call_result_type(fcinfo, NULL, &desc);
	SPI_connect();
	key = key_from_text(&target, text_to_cstring(PG_GETARG_TEXT_PP(1)));
	if (select_answer(&target, key, ""))
	{
		bool		isnull;
		Datum		result = SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc,
										   STORED_RESULT, &isnull);
		char	   *texts[] = {key_text(&target), stored_decision(),
							   isnull ? SPI_getvalue(SPI_tuptable->vals[0], SPI_tuptable->tupdesc,
													 STORED_SCORE) : result_field(result, "score"),
							   isnull ? NULL : result_field(result, "reasons"), NULL};
		Oid			relid = RelationGetRelid(target.rel);

		MemoryContextSwitchTo(caller);
		answer = BuildTupleFromCStrings(TupleDescGetAttInMetadata(desc), texts);
		if (pg_class_aclcheck(relid, GetUserId(), ACL_SELECT) == ACLCHECK_OK ||
			pg_attribute_aclcheck(relid, target.time, GetUserId(), ACL_SELECT) == ACLCHECK_OK)
		{
			Datum		time = TimestampTzGetDatum(select_time(&target, key));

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

/*
 * _write_verdict(stream, event_key, decision): lock a row, and give it the decision if it is marked
 * for review or not at all.  Returns the decision that it has then, or NULL if the row is
 * gone.  Any value of the application's other than approve, such as "cancelled", counts as deny.
 * With the decision "review", the row is only locked.
 */
Datum
ra_write_verdict(PG_FUNCTION_ARGS)
{
	Target		target = open_target(fcinfo);
	char	   *decision = text_to_cstring(PG_GETARG_TEXT_PP(2));
	RaIdentity	caller;
	List	   *key;
	bool		writes = false;

	if (target.screen.decision_attno == 0 && target.screen.result_attno == 0)
		find_screens(&target, true);

	/* during a restore, the reviews are there before the triggers */
	if (target.screen.decision_attno == 0 && target.screen.result_attno == 0)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("the verdict could not be written to table %s", target.table),
				 errdetail("It has no screen with a decision_column or a result_column."),
				 errhint("Give it one with risk_alert.add_screen() or "
						 "risk_alert.alter_screen().")));
	ra_owner_become(target.rel->rd_rel->relowner, &caller);
	key = key_from_text(&target, text_to_cstring(PG_GETARG_TEXT_PP(1)));
	SPI_connect();
	if (select_answer(&target, key, " FOR NO KEY UPDATE"))
	{
		char	   *present = stored_decision();

		if (present != NULL && !ra_names_decision(present, RA_REVIEW))
			decision = ra_names_decision(present, RA_APPROVE) ? "approve" : "deny";
		else
			writes = !ra_names_decision(decision, RA_REVIEW);
	}
	else
		decision = NULL;
	SPI_finish();
	ra_unbecome(&caller);
	if (writes)
		ra_in_owner_session(target.rel, update_decision, &(Verdict) {&target, key, decision});
	table_close(target.rel, NoLock);
	if (decision == NULL)
		PG_RETURN_NULL();
	PG_RETURN_TEXT_P(cstring_to_text(decision));
}

/*
 * _deny_unpaid(stream, event_key, event_time): lock a row, and mark it as denied if it is approved
 * and not paid.  A row with another time is a later payment that has taken the key.
 */
Datum
ra_deny_unpaid(PG_FUNCTION_ARGS)
{
	Target		target = open_target(fcinfo);
	const char *paid = ra_read_options(target.stream_id, NULL).lifecycle[RA_IF_PAID];
	RaIdentity	caller;
	List	   *key;
	bool		writes;

	if (paid != NULL && (target.screen.decision_attno != 0 || target.screen.result_attno != 0))
	{
		ra_owner_become(target.rel->rd_rel->relowner, &caller);
		key = key_from_text(&target, text_to_cstring(PG_GETARG_TEXT_PP(1)));
		SPI_connect();
		writes = select_answer(&target, key, psprintf(" AND NOT (%s) FOR NO KEY UPDATE", paid)) &&
			stored_decision() != NULL && ra_names_decision(stored_decision(), RA_APPROVE);
		writes = writes && select_time(&target, key) == PG_GETARG_TIMESTAMPTZ(2);
		SPI_finish();
		ra_unbecome(&caller);
		if (writes)
			ra_in_owner_session(target.rel, update_decision, &(Verdict) {&target, key, "deny"});
	}
	table_close(target.rel, NoLock);
	PG_RETURN_VOID();
}

/* _canonical_key(stream, event_key): parse a key, and return it in the form that alerts show */
Datum
ra_canonical_key(PG_FUNCTION_ARGS)
{
	Target		target = open_target(fcinfo);
	List	   *key = key_from_text(&target, text_to_cstring(PG_GETARG_TEXT_PP(1)));
	Datum	   *values = palloc(list_length(key) * sizeof(Datum));
	bool	   *nulls = palloc(list_length(key) * sizeof(bool));
	char	   *text;

	for (int k = 0; k < list_length(key); k++)
	{
		values[k] = ((RaEventField *) list_nth(key, k))->value;
		nulls[k] = ((RaEventField *) list_nth(key, k))->isnull;
	}
	text = format_key(key_desc(&target), values, nulls);
	table_close(target.rel, NoLock);
	PG_RETURN_TEXT_P(cstring_to_text(text));
}

TupleTableSlot *
ra_select_event(FunctionCallInfo fcinfo, Relation rel, char *key)
{
	Target		target = open_target(fcinfo);
	TupleTableSlot *row = MakeSingleTupleTableSlot(CreateTupleDescCopyConstr(RelationGetDescr(rel)), &TTSOpsVirtual);
	Statement	select = {0};
	bool		isnull;
	bool		found;

	initStringInfo(&select.sql);
	appendStringInfo(&select.sql, "SELECT COALESCE(event.*) FROM %s event", target.table);
	append_key_condition(&target, &select, key_from_text(&target, key));
	SPI_connect();
	found = run(&target, &select) > 0;
	if (found)
	{
		ExecStoreHeapTupleDatum(SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1, &isnull), row);
		ExecMaterializeSlot(row);
	}
	SPI_finish();
	table_close(target.rel, NoLock);
	return found ? row : NULL;
}

/* Select the columns from STORED_RESULT on; false if no row has this key */
static bool
select_answer(const Target *target, List *key, const char *locking)
{
	Statement	select = {0};

	initStringInfo(&select.sql);
	appendStringInfoString(&select.sql, "SELECT ");
	append_answer(target, &select);
	appendStringInfo(&select.sql, " FROM %s", target->table);
	append_key_condition(target, &select, key);
	appendStringInfoString(&select.sql, locking);
	return run(target, &select) > 0;
}

/* Return the event time of the row with this key, or DT_NOBEGIN if it has none */
static TimestampTz
select_time(const Target *target, List *key)
{
	RaFeatureSet types = {.time_type = getBaseType(column(target, target->time)->atttypid)};
	Statement	select = {0};
	bool		isnull = true;
	Datum		value = (Datum) 0;
	int64		time;

	initStringInfo(&select.sql);
	appendStringInfo(&select.sql, "SELECT %s FROM %s", quoted(target, target->time), target->table);
	append_key_condition(target, &select, key);
	if (run(target, &select) > 0)
		value = SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1, &isnull);
	return !isnull && ra_time_value(&types, value, &time) ? time : DT_NOBEGIN;
}

/* Return the decision of the latest statement's row, or NULL */
static char *
stored_decision(void)
{
	char	   *decision = SPI_getvalue(SPI_tuptable->vals[0], SPI_tuptable->tupdesc,
										STORED_DECISION);
	bool		isnull;
	Datum		result = SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, STORED_RESULT,
									   &isnull);

	return decision != NULL || isnull ? decision : result_field(result, "decision");
}

/* Write a decision to the screen's columns, and check that the row has kept it */
static void
update_decision(void *arg)
{
	const Verdict *verdict = arg;
	const Target *target = verdict->target;
	const char *decision = verdict->decision;
	AttrNumber	attno = target->screen.decision_attno;
	const char *result = quoted(target, target->screen.result_attno);
	Statement	update = {0};
	Writing		outer = writing;
	volatile bool updated = false;

	/* no policy may hide the payment itself, but the actions of a rewrite rule must obey theirs */
	update.unforced = target->rel->rd_rules == NULL;
	SPI_connect();
	initStringInfo(&update.sql);
	appendStringInfo(&update.sql, "UPDATE %s SET ", target->table);
	if (attno != 0)
		appendStringInfo(&update.sql, "%s = %s%s", quoted(target, attno),
						 quote_literal_cstr(decision),
						 target->screen.result_attno != 0 ? ", " : "");
	if (target->screen.result_attno != 0)
		appendStringInfo(&update.sql,
						 "%s = COALESCE(%s::pg_catalog.jsonb, '{}') OPERATOR(pg_catalog.||)"
						 " '{\"decision\": \"%s\", \"reviewed\": true}'", result, result, decision);

	/* restart the reservation's expiry, so that the application has the full time to make the payment */
	if (target->reserved != 0 && column(target, target->reserved)->atthasdef)
		appendStringInfo(&update.sql, ", %1$s = CASE WHEN %1$s IS NOT NULL THEN %2$s END", quoted(target, target->reserved),
						 deparse_expression(build_column_default(target->rel, target->reserved), NIL, false, false));
	append_key_condition(target, &update, verdict->key);
	appendStringInfoString(&update.sql, " RETURNING ");
	append_answer(target, &update);
	writing = (Writing) {target->stream_id, ra_trigger_depth() + 1};
	PG_TRY();
	{
		updated = run(target, &update) > 0;
	}
	PG_FINALLY();
	{
		writing = outer;
	}
	PG_END_TRY();
	if (!updated || stored_decision() == NULL ||
		strncmp(stored_decision(), decision, strlen(decision)) != 0)
		ereport(ERROR,
				(errcode(ERRCODE_TRIGGERED_DATA_CHANGE_VIOLATION),
				 errmsg("the verdict could not be written to table %s", target->table),
				 errdetail("A trigger has skipped the update, or has changed the decision."),
				 errhint("Let the table's triggers pass an update of the screen's columns.")));
	SPI_finish();
}

bool
ra_is_writing_verdict(int32 stream_id)
{
	return writing.stream_id == stream_id && writing.depth == ra_trigger_depth();
}

/* check_events(stream, events, need_keys): raise an error for an invalid event, else return the events unchanged */
Datum
ra_check_events(PG_FUNCTION_ARGS)
{
	Target		target = open_target_for(fcinfo, 1);
	Jsonb	   *events = PG_GETARG_JSONB_P(1);
	bool		need_keys = PG_GETARG_BOOL(2);
	bool		many = JB_ROOT_IS_ARRAY(events) && !JB_ROOT_IS_SCALAR(events);
	Form_pg_attribute key = column(&target, linitial_int(target.key));
	uint32		i = 0;
	ErrorContextCallback context = {error_context_stack, name_event, &i};

	if (need_keys && key->attidentity == ATTRIBUTE_IDENTITY_ALWAYS)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("the key of stream \"%s\" is always generated", target.name),
				 errdetail("To recognize a retry, the caller must choose the key."),
				 errhint("ALTER TABLE %s ALTER %s SET GENERATED BY DEFAULT", target.table,
						 quoted(&target, key->attnum))));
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
 * Like open_target(), for the events in an argument.  If they do not fit a followed table, its source
 * may have been migrated.  So wait for a check of that, without the lock that would hinder it.
 */
static Target
open_target_for(FunctionCallInfo fcinfo, int events)
{
	/* hash of the field names for which waiting last failed to help, so that a faulty client does not wait each time */
	static uint32 unfit_fields = 0;
	static TimestampTz unfit_at = 0;
	Target		target = open_target(fcinfo);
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
	target = open_target(fcinfo);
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

/* Find the stream that the first argument names, and lock its table */
static Target
open_target(FunctionCallInfo fcinfo)
{
	Target		target = {0};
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
	find_screens(&target, false);
	return target;
}

/* Fill in the fields of the target that describe the table's screens */
static void
find_screens(Target *target, bool disabled_too)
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
		ra_screen_options(target->rel, trigger->tgnargs, trigger->tgargs, &options);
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

/*
 * Raise an error unless the table's screen stores every row with its decision, which lets a retry get the first answer.
 * With a life cycle, on_deny=error will do: a refused row is judged again, or meets its review.
 */
static void
require_marking_screen(const Target *target)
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

/* Return the RaEventFields of a new event: also the columns that are generated from a payload */
static List *
read_event(const Target *target, Jsonb *event)
{
	List	   *fields;

	if (target->payload == NULL)
		return read_fields(target, event);
	fields = read_fields(target, ra_event_as_payload(target->payload, target->rel->rd_id, event));
	fields = list_concat(fields, ra_generate_fields(target->rel, linitial(fields)));
	check_time(target, fields);
	return fields;
}

/* Return the RaEventFields of a JSON object.  The screen's columns are refused, so no decision can be forged. */
static List *
read_fields(const Target *target, Jsonb *event)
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
		if (column(target, attno)->attgenerated ||
			column(target, attno)->attidentity == ATTRIBUTE_IDENTITY_ALWAYS)
			refuse_column(target, attno, ERRCODE_INVALID_PARAMETER_VALUE, "It is generated.");
	}
	return fields;
}

/* Refuse an event time that no limit would count */
static void
check_time(const Target *target, List *fields)
{
	ListCell   *lc;

	foreach(lc, fields)
	{
		const RaEventField *field = lfirst(lc);

		if (field->attno == target->time && !is_real_time(column(target, target->time), field))
			refuse_column(target, target->time, ERRCODE_DATETIME_VALUE_OUT_OF_RANGE,
						  "An event time cannot be null, infinite, the year 1 or "
						  "1970-01-01T00:00Z.");
	}
}

/* Return false for NULL, infinity, or the zero time that some languages send for a time that is not set */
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
key_of(const Target *target, List *fields)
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
refuse_column(const Target *target, AttrNumber attno, int code, const char *problem)
{
	ereport(ERROR,
			(errcode(code),
			 errmsg(code == ERRCODE_NOT_NULL_VIOLATION ? "field \"%s\" must have a value" :
					code == ERRCODE_DATETIME_VALUE_OUT_OF_RANGE ? "field \"%s\" has no real time" :
					"field \"%s\" must be left out", NameStr(column(target, attno)->attname)),
			 errdetail("%s", problem),
			 errtablecol(target->rel, attno)));
}

/* Build the INSERT of an event, which does nothing if its key is known */
static Statement
insert_statement(const Target *target, List *fields)
{
	Statement	insert = {.args = target->payload != NULL ? list_make1(linitial(fields)) : fields};
	List	   *key = key_of(target, fields);
	bool		timed = target->time <= 0 || column(target, target->time)->atthasdef ||
		(target->has_lifecycle && target->screened);
	ListCell   *lc;

	foreach(lc, fields)
		timed |= ((RaEventField *) lfirst(lc))->attno == target->time;
	if (!timed && !column(target, target->time)->attnotnull)
		refuse_column(target, target->time, ERRCODE_NOT_NULL_VIOLATION,
					  "It is the event time, and has no default.");
	initStringInfo(&insert.sql);
	appendStringInfo(&insert.sql, "INSERT INTO %s ", target->table);
	foreach(lc, insert.args)
		appendStringInfo(&insert.sql, "%s%s", foreach_current_index(lc) == 0 ? "(" : ", ",
						 quoted(target, ((RaEventField *) lfirst(lc))->attno));
	for (int i = 1; i <= list_length(insert.args); i++)
		appendStringInfo(&insert.sql, i == 1 ? ") VALUES ($%d" : ", $%d", i);
	appendStringInfoString(&insert.sql, fields != NIL ? ")" : "DEFAULT VALUES");
	foreach(lc, key != NIL ? target->key : NIL)
		appendStringInfo(&insert.sql, "%s%s",
						 foreach_current_index(lc) == 0 ? " ON CONFLICT (" : ", ",
						 quoted(target, lfirst_int(lc)));
	appendStringInfoString(&insert.sql, key != NIL ? ") DO NOTHING" : "");
	return insert;
}

/* Append the columns from STORED_RESULT on */
static void
append_answer(const Target *target, Statement *statement)
{
	ListCell   *lc;

	appendStringInfo(&statement->sql,
					 "%s::pg_catalog.jsonb, %s::pg_catalog.text,"
					 " %s::pg_catalog.text::pg_catalog.numeric::pg_catalog.int4",
					 quoted(target, target->screen.result_attno),
					 quoted(target, target->screen.decision_attno),
					 quoted(target, target->screen.score_attno));
	foreach(lc, target->key)
		appendStringInfo(&statement->sql, ", %s", quoted(target, lfirst_int(lc)));
}

/* Append the WHERE clause for the row with these key fields */
static void
append_key_condition(const Target *target, Statement *statement, List *key)
{
	ListCell   *lc;

	foreach(lc, key)
	{
		RaEventField *field = lfirst(lc);

		appendStringInfo(&statement->sql, " %s %s %s $%d",
						 foreach_current_index(lc) == 0 ? "WHERE" : "AND",
						 quoted(target, field->attno),
						 ra_equality_operator(column(target, field->attno)->atttypid),
						 add_argument(statement, field));
	}
}

/* Run a statement, and return the number of its rows */
static uint64
run(const Target *target, const Statement *statement)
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

		types[i] = column(target, field->attno)->atttypid;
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
 * Prepare a statement of the table's owner without the table's policies.  They are added during
 * parsing, which is not repeated for a plan that is not kept, so triggers are not affected.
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

/* Throw the current error again, with the column's name if it is of a CHECK on only one column */
static void
rethrow_with_column(const Target *target)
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
			error->column_name = NameStr(column(target, member)->attname);
	}
	ReThrowError(error);
}

/*
 * Select the stored row that has the event's key.  Returns false if there is none, and raises an
 * error if it has other values.  Of a payload, only the generated columns are compared, since
 * providers change fields such as a count of attempts when they send it again.
 */
static bool
find_stored(const Target *target, List *fields)
{
	Statement	select = {0};
	List	   *key = key_of(target, fields);
	int			at = STORED_KEY + list_length(target->key);
	ListCell   *lc;

	if (target->payload != NULL)
		fields = list_copy_tail(fields, 1);
	initStringInfo(&select.sql);
	appendStringInfoString(&select.sql, "SELECT ");
	append_answer(target, &select);
	foreach(lc, fields)
		appendStringInfo(&select.sql, ", %s", quoted(target, ((RaEventField *) lfirst(lc))->attno));
	appendStringInfo(&select.sql, " FROM %s", target->table);
	append_key_condition(target, &select, key);
	if (key == NIL || run(target, &select) == 0)
		return false;
	foreach(lc, fields)
	{
		const RaEventField *field = lfirst(lc);
		Form_pg_attribute att = column(target, field->attno);
		bool		isnull;
		Datum		stored = SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, at++,
										   &isnull);

		if ((isnull != field->isnull || (!isnull && !is_same_value(att, stored, field->value))) &&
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

/* Compare two values of a column by its type's equality, or else as texts */
static bool
is_same_value(Form_pg_attribute att, Datum a, Datum b)
{
	TypeCacheEntry *type = lookup_type_cache(getBaseType(att->atttypid), TYPECACHE_EQ_OPR_FINFO);
	Oid			output;
	bool		varlena;

	if (OidIsValid(type->eq_opr))
		return DatumGetBool(FunctionCall2Coll(&type->eq_opr_finfo, att->attcollation, a, b));
	getTypeOutputInfo(att->atttypid, &output, &varlena);
	return strcmp(OidOutputFunctionCall(output, a), OidOutputFunctionCall(output, b)) == 0;
}

/*
 * Build the row of decide() from that of the latest statement.  "result" is the screen's, or NULL;
 * it serves if the table has no result_column.
 */
static HeapTuple
make_answer(const Target *target, TupleDesc desc, const char *result, bool duplicate)
{
	HeapTuple	row = SPI_tuptable->vals[0];
	TupleDesc	row_desc = SPI_tuptable->tupdesc;
	bool		isnull;
	Datum		json = SPI_getbinval(row, row_desc, STORED_RESULT, &isnull);
	char	   *texts[OUT_COLUMNS] = {
		[OUT_DECISION] = SPI_getvalue(row, row_desc, STORED_DECISION),
		[OUT_SCORE] = SPI_getvalue(row, row_desc, STORED_SCORE),
		[OUT_DUPLICATE] = duplicate ? "true" : "false"
	};

	if (isnull && result != NULL)
		json = DirectFunctionCall1(jsonb_in, CStringGetDatum(result));
	if (!isnull || result != NULL)
		read_result(json, texts);
	texts[OUT_KEY] = key_text(target);

	/* a screen that fails open leaves its decision column NULL; any other NULL is no approval */
	if (texts[OUT_DECISION] == NULL && target->screen.result_attno == 0 &&
		target->screen.on_failure == RA_FAIL_OPEN)
		texts[OUT_DECISION] = "approve";
	if (texts[OUT_DECISION] == NULL && !target->has_lifecycle)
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
	texts[OUT_DECISION] = result_field(json, "decision");
	texts[OUT_SCORE] = result_field(json, "score");
	texts[OUT_REASONS] = result_field(json, "reasons");
	texts[OUT_VERSION] = result_field(json, "version");
	texts[OUT_SKIPPED] = result_field(json, "skipped");
	texts[OUT_LIMIT] = result_field(json, "limit");
}

/* Return a field of a screen's result as text, or NULL */
static char *
result_field(Datum result, const char *name)
{
	bool		isnull;
	Datum		path = CStringGetTextDatum(name);
	Datum		value = jsonb_get_element(DatumGetJsonbP(result), &path, 1, &isnull, true);

	return isnull ? NULL : TextDatumGetCString(value);
}

/* Describe the key as a record */
static TupleDesc
key_desc(const Target *target)
{
	TupleDesc	desc = CreateTemplateTupleDesc(list_length(target->key));

	for (int k = 0; k < desc->natts; k++)
	{
		Form_pg_attribute att = column(target, list_nth_int(target->key, k));

		/* without the type's modifier, which could round or cut a key to that of another row */
		TupleDescInitEntry(desc, (AttrNumber) (k + 1), NameStr(att->attname),
						   getBaseType(att->atttypid), -1, 0);
	}
	ra_finish_desc(desc);
	return BlessTupleDesc(desc);
}

/* Return the key of the latest statement's row as alerts show it */
static char *
key_text(const Target *target)
{
	TupleDesc	desc = SPI_tuptable->tupdesc;
	Datum	   *values = palloc(desc->natts * sizeof(Datum));
	bool	   *nulls = palloc(desc->natts * sizeof(bool));

	heap_deform_tuple(SPI_tuptable->vals[0], desc, values, nulls);
	return format_key(key_desc(target), values + STORED_KEY - 1, nulls + STORED_KEY - 1);
}

char *
ra_stored_key(const RaStreamRow *stream, TupleTableSlot *row)
{
	TupleDesc	desc = CreateTemplateTupleDesc(list_length(stream->key));
	Datum	   *values = palloc0(desc->natts * sizeof(Datum));
	bool	   *nulls = palloc(desc->natts * sizeof(bool));

	for (int k = 0; k < desc->natts; k++)
	{
		int			attno = SPI_fnumber(row->tts_tupleDescriptor, list_nth(stream->key, k));

		TupleDescInitEntry(desc, (AttrNumber) (k + 1), "key", attno <= 0 ? TEXTOID :
						   getBaseType(SPI_gettypeid(row->tts_tupleDescriptor, attno)), -1, 0);
		nulls[k] = attno <= 0;
		if (attno > 0)
			values[k] = slot_getattr(row, attno, &nulls[k]);
	}
	ra_finish_desc(desc);
	return format_key(BlessTupleDesc(desc), values, nulls);
}

/* Return the text of a key whose columns a blessed descriptor has */
static char *
format_key(TupleDesc desc, Datum *values, bool *nulls)
{
	int			level = ra_settings_enter();
	char	   *text = "";
	Oid			output;
	bool		varlena;

	getTypeOutputInfo(TupleDescAttr(desc, 0)->atttypid, &output, &varlena);
	if (desc->natts > 1)
		text = OidOutputFunctionCall(F_RECORD_OUT,
									 HeapTupleGetDatum(heap_form_tuple(desc, values, nulls)));
	else if (!nulls[0])
		text = OidOutputFunctionCall(output, values[0]);
	ra_settings_leave(level);
	return text;
}

/* The reverse of key_text(): return the key's RaEventFields */
static List *
key_from_text(const Target *target, char *text)
{
	TupleDesc	desc = key_desc(target);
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

/* Error context callback: name the event of ingest() by its index */
static void
name_event(void *number)
{
	errcontext("event at index %u of the array", *(uint32 *) number);
}
