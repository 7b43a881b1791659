/*
 * calls.c
 *	  reserve(), spend() and cancel(): the calls of a gate.
 *
 * A gate is an ordinary table with a life cycle and a marking screen (sql/install/gates/gates.sql).
 * These calls only write its rows, so the screen makes every decision.  They run as the table's
 * owner, and turn the screen's refusals into answers.
 *
 * reserve() stores the row as reserved, or brings a stored row up to date.  spend() does the same,
 * and then makes the row paid, which has the screen check it once more.  A denied or cancelled
 * payment stays so under its key, since a repeated call must not bring it back.  A spent payment
 * keeps its values, since the provider may have charged them although the application heard
 * nothing.
 */
#include "postgres.h"

#include "access/heaptoast.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "funcapi.h"
#include "miscadmin.h"
#include "utils/builtins.h"
#include "utils/fmgrprotos.h"

#include "base/api_key.h"
#include "base/arguments.h"
#include "base/extension.h"
#include "features/define/owner.h"
#include "features/eval/owner_session.h"
#include "screen/gates/payment.h"
#include "screen/review/review_table.h"
#include "screen/row/errcodes.h"
#include "screen/row/query.h"

#define ROW_COLUMNS "result, decision, state, expires_at, forced"
#define RETURNING " RETURNING " ROW_COLUMNS

/* The positions of these columns.  select_row() adds the payment's fields. */
enum
{
	ROW_RESULT = 1, ROW_DECISION, ROW_STATE, ROW_EXPIRES_AT, ROW_FORCED, ROW_FIELDS
};

/* The columns of the calls' result */
enum
{
	OUT_DECISION, OUT_CODE, OUT_STATE, OUT_LIMIT, OUT_RESETS_AT, OUT_EXPIRES_AT, OUT_DUPLICATE,
	OUT_SCORE, OUT_REASONS, OUT_COLUMNS
};

typedef struct Call Call;

struct Call
{
	/* what is asked */
	MemoryContext cxt;			/* of the caller; the members below are allocated in it */
	RaTarget	target;
	void		(*step) (Call *call);
	RaEventField key;
	Jsonb	   *payment;		/* NULL if none is given */
	List	   *fields;			/* the payment's RaEventFields */
	bool		forced;

	/* the row as the latest statement has returned it */
	HeapTuple	row;			/* NULL if there is none */
	TupleDesc	desc;

	/* how the answer differs from that row */
	const char *decision;		/* NULL: it does not */
	const char *code;
	const char *limit;
	bool		changed;		/* false if the call repeats an earlier one */
	char	   *event;			/* the row as JSON, if a limit has denied it */
};

PG_FUNCTION_INFO_V1(ra_gate_reserve);
PG_FUNCTION_INFO_V1(ra_gate_spend);
PG_FUNCTION_INFO_V1(ra_gate_cancel);

static Datum serve(FunctionCallInfo fcinfo, void (*step) (Call *call));
static void run_step(void *arg);
static void reserve(Call *call);
static void spend(Call *call);
static void cancel(Call *call);
static bool insert_row(Call *call);
static bool select_row(Call *call);
static void renew_row(Call *call);
static List *changed_fields(const Call *call);
static bool update_row(Call *call, const char *assignments, List *fields, const char *condition);
static bool attempt(Call *call, const RaTargetSql *statement);
static void count_from_now(Call *call);
static const RaReview *find_review(const Call *call);
static bool is_listed_by_now(const Call *call);
static void keep_row(Call *call);
static void deny(Call *call, const char *code);
static void read_denied_event(Call *call);
static Datum make_answer(const Call *call, TupleDesc desc);
static const char *shoppers_code(const Call *call, const char *decision, bool is_limit);
static bool find_reset(const Call *call, const char **time);
static char *column_text(const Call *call, int column);
static char *result_field(const Call *call, const char *name);
static const char *stored_decision(const Call *call);

/* Is a text, which may be NULL, this word? */
static inline bool
is(const char *text, const char *word)
{
	return text != NULL && strcmp(text, word) == 0;
}

static inline bool
has_state(const Call *call, const char *state)
{
	return call->row != NULL && is(column_text(call, ROW_STATE), state);
}

static inline bool
is_approved(const Call *call)
{
	return is(stored_decision(call), "approve") || is(stored_decision(call), "challenge");
}

/* reserve(gate text, key text, payment jsonb, forced bool) */
Datum
ra_gate_reserve(PG_FUNCTION_ARGS)
{
	ra_refuse_null(fcinfo, 2, "payment");
	return serve(fcinfo, reserve);
}

/* spend(gate text, key text, payment jsonb, forced bool) */
Datum
ra_gate_spend(PG_FUNCTION_ARGS)
{
	/* the API replies only after it has committed */
	if (IsTransactionBlock() && !ra_serves_api_request())
		ereport(ERROR,
				(errcode(ERRCODE_ACTIVE_SQL_TRANSACTION),
				 errmsg("spend() cannot run inside a transaction block"),
				 errdetail("A rollback would undo the record of a payment that has been made."),
				 errhint("Call it as a statement of its own, on a connection that is not in a "
						 "transaction.")));
	ForceSyncCommit();
	return serve(fcinfo, spend);
}

/* cancel(gate text, key text) */
Datum
ra_gate_cancel(PG_FUNCTION_ARGS)
{
	return serve(fcinfo, cancel);
}

/* Read the arguments, run the step as the table's owner, and return its answer */
static Datum
serve(FunctionCallInfo fcinfo, void (*step) (Call *call))
{
	Call		call = {.cxt = CurrentMemoryContext, .step = step};
	TupleDesc	desc;
	Datum		answer;

	ra_refuse_null(fcinfo, 0, "gate");
	ra_refuse_null(fcinfo, 1, "key");
	call.target = ra_target_open(fcinfo);
	ra_gate_check(&call.target);
	call.key = ra_gate_key(&call.target, PG_GETARG_TEXT_PP(1));
	call.payment = PG_NARGS() > 2 && !PG_ARGISNULL(2) ? PG_GETARG_JSONB_P(2) : NULL;
	call.forced = PG_NARGS() > 3 && !PG_ARGISNULL(3) && PG_GETARG_BOOL(3);

	/* a session of the owner discards all plans, so use one only for the table's own code */
	if (ra_has_own_code(call.target.rel))
		ra_in_owner_session(call.target.rel, run_step, &call);
	else
	{
		RaIdentity	caller;

		ra_owner_become(call.target.rel->rd_rel->relowner, &caller);
		run_step(&call);
		ra_unbecome(&caller);
	}
	(void) get_call_result_type(fcinfo, NULL, &desc);
	answer = make_answer(&call, desc);
	table_close(call.target.rel, NoLock);
	return answer;
}

/* ra_in_owner_session() may roll this back and call it again, so it begins afresh */
static void
run_step(void *arg)
{
	Call	   *call = arg;

	call->fields = call->payment == NULL ? NIL :
		ra_gate_fields(&call->target, call->payment, call->forced);
	call->row = NULL;
	call->decision = call->code = call->limit = call->event = NULL;
	call->changed = false;
	SPI_connect();
	call->step(call);
	read_denied_event(call);
	SPI_finish();
}

/* Leave a row that is reserved with the payment's values, unless it is spent or cannot be */
static void
reserve(Call *call)
{
	/* an INSERT checks NOT NULL before it finds that the key is known */
	bool		found = ra_gate_lacks_column(&call->target, call->fields) && select_row(call);

	if (!found && ra_gate_is_whole(&call->target, call->fields) &&
		(insert_row(call) || call->decision != NULL))
		return;
	if (found || select_row(call))
		renew_row(call);
	else if (call->fields == NIL && call->step == spend)
		deny(call, "unknown");
	else
		ra_gate_refuse_part(&call->target);
}

static void
spend(Call *call)
{
	const char *payable = call->forced ? " AND state = 'reserved'" :
		" AND state = 'reserved' AND decision IN ('approve', 'challenge')";

	/* the screen has not judged a forced reservation, and does so once that stops being forced */
	const char *spent = call->forced ? "state = 'spent'" : "state = 'spent', forced = false";

	/* the usual case takes one statement */
	if (call->payment == NULL && !call->forced &&
		(update_row(call, spent, NIL, payable) || call->decision != NULL))
		return;
	reserve(call);
	if (call->decision == NULL && has_state(call, "reserved"))
		(void) update_row(call, spent, NIL, payable);
}

static void
cancel(Call *call)
{
	if (!update_row(call, "state = 'cancelled'", NIL, " AND state <> 'cancelled'") &&
		call->decision == NULL && !select_row(call))
		deny(call, "unknown");
}

/* Store a new payment as reserved.  Returns false if its key is known, or the screen refuses it. */
static bool
insert_row(Call *call)
{
	RaTargetSql insert = {.args = lcons(&call->key, list_copy(call->fields))};
	ListCell   *lc;

	initStringInfo(&insert.sql);
	appendStringInfo(&insert.sql, "INSERT INTO %s (forced", call->target.table);
	foreach(lc, insert.args)
		appendStringInfo(&insert.sql, ", %s",
						 ra_target_quote(&call->target, ((RaEventField *) lfirst(lc))->attno));
	appendStringInfo(&insert.sql, ") VALUES (%s", call->forced ? "true" : "false");
	for (int i = 1; i <= list_length(insert.args); i++)
		appendStringInfo(&insert.sql, ", $%d", i);
	appendStringInfoString(&insert.sql, ") ON CONFLICT (key) DO NOTHING" RETURNING);
	return attempt(call, &insert);
}

/* Lock and read the stored row, with its values for the payment's fields */
static bool
select_row(Call *call)
{
	RaTargetSql select = {0};
	ListCell   *lc;

	initStringInfo(&select.sql);
	appendStringInfoString(&select.sql, "SELECT " ROW_COLUMNS);
	foreach(lc, call->fields)
		appendStringInfo(&select.sql, ", %s",
						 ra_target_quote(&call->target, ((RaEventField *) lfirst(lc))->attno));
	appendStringInfo(&select.sql, " FROM %s", call->target.table);
	ra_target_append_where(&call->target, &select, list_make1(&call->key));
	appendStringInfoString(&select.sql, " FOR NO KEY UPDATE");
	if (ra_target_run(&call->target, &select) == 0)
		return false;
	keep_row(call);
	return true;
}

/*
 * Bring the row that select_row() has read up to date.  The screen judges it again if it gets other
 * values, or has given its room back.
 */
static void
renew_row(Call *call)
{
	List	   *fields = changed_fields(call);
	const char *revival = "state = 'reserved', forced = false, expires_at = DEFAULT, "
		"created_at = DEFAULT";
	const RaReview *review;

	if (call->forced)
	{
		if (has_state(call, "cancelled") || has_state(call, "expired"))
			(void) update_row(call, "forced = true, state = 'reserved', expires_at = DEFAULT",
							  fields, "");
		else if (fields != NIL || !is(column_text(call, ROW_FORCED), "t"))
			(void) update_row(call, "forced = true", fields, "");
	}
	else if (has_state(call, "cancelled"))
		return;
	else if (has_state(call, "spent") ||
			 (has_state(call, "reserved") && is(column_text(call, ROW_FORCED), "t")))
	{
		if (fields != NIL)
			deny(call, "conflict");
		else if (call->step == spend && has_state(call, "spent") && is_listed_by_now(call))
			deny(call, "declined");
	}
	else if (is(stored_decision(call), "deny"))
	{
		/* a denial that was made without all rules is not final */
		if (result_field(call, "skipped") != NULL && result_field(call, "reviewed") == NULL &&
			update_row(call, "state = 'expired'", NIL, ""))
			(void) update_row(call, revival, fields, "");
	}
	else if (has_state(call, "expired"))
		(void) update_row(call, revival, fields, "");
	else if (fields != NIL)
		(void) update_row(call, NULL, fields, "");

	/* the row does not show a review that spend() has opened, since that UPDATE was rolled back */
	if (call->step == reserve && !call->forced && call->decision == NULL &&
		has_state(call, "reserved") && is_approved(call) &&
		(review = find_review(call)) != NULL && review->state == RA_WAITING)
		call->decision = "review";
}

/*
 * Return the payment's fields that differ from the selected row.  An empty field changes nothing,
 * or else a payment could shed the customer whose limit or block applies to it.
 */
static List *
changed_fields(const Call *call)
{
	List	   *changed = NIL;
	ListCell   *lc;

	foreach(lc, call->fields)
	{
		RaEventField *field = lfirst(lc);
		Form_pg_attribute att = ra_target_column(&call->target, field->attno);
		bool		isnull;
		Datum		stored = SPI_getbinval(call->row, call->desc,
										   ROW_FIELDS + foreach_current_index(lc), &isnull);

		if (!field->isnull && (isnull || !ra_is_same_value(att, stored, field->value)))
			changed = lappend(changed, field);
	}
	return changed;
}

/*
 * Update the row if it meets a condition, and return whether it has.  "assignments" may be NULL,
 * and "fields" are further ones.
 */
static bool
update_row(Call *call, const char *assignments, List *fields, const char *condition)
{
	RaTargetSql update = {0};
	ListCell   *lc;

	initStringInfo(&update.sql);
	appendStringInfo(&update.sql, "UPDATE %s SET %s", call->target.table,
					 assignments != NULL ? assignments : "");
	foreach(lc, fields)
	{
		RaEventField *field = lfirst(lc);

		appendStringInfoString(&update.sql, assignments != NULL || update.args != NIL ? ", " : "");
		appendStringInfo(&update.sql, "%s = $%d", ra_target_quote(&call->target, field->attno),
						 ra_target_add_argument(&update, field));
	}
	ra_target_append_where(&call->target, &update, list_make1(&call->key));
	appendStringInfo(&update.sql, "%s" RETURNING, condition);
	if (attempt(call, &update))
		return true;

	/* a review that the statement has opened keeps the reservation until its deadline */
	if (is(call->decision, "review") && call->code == NULL)
	{
		call->code = "pending";
		(void) update_row(call, psprintf("expires_at = GREATEST(expires_at, pg_catalog.now() + %s)",
										 ra_gate_review_time(&call->target)), NIL, "");
	}
	else if (call->decision != NULL && call->row == NULL)
		(void) select_row(call);
	return false;
}

/*
 * Run a statement that writes the row, and return whether it has.  If the screen refuses or holds
 * the row with an error, that becomes the call's decision.  count_from_now() runs in the same
 * subtransaction, so that its refusal leaves the payment unspent.
 */
static bool
attempt(Call *call, const RaTargetSql *statement)
{
	MemoryContext cxt = CurrentMemoryContext;
	ResourceOwner owner = CurrentResourceOwner;
	HeapTuple	before = call->row;
	TupleDesc	desc_before = call->desc;
	ErrorData  *volatile error = NULL;
	volatile bool written = false;

	BeginInternalSubTransaction(NULL);
	MemoryContextSwitchTo(cxt);
	PG_TRY();
	{
		written = ra_target_run(&call->target, statement) > 0;
		if (written)
			keep_row(call);
		if (written && call->step == spend && !call->forced && has_state(call, "spent") &&
			find_review(call) != NULL)
			count_from_now(call);
		ReleaseCurrentSubTransaction();
	}
	PG_CATCH();
	{
		MemoryContextSwitchTo(cxt);
		written = false;
		call->row = before;
		call->desc = desc_before;
		error = CopyErrorData();
		FlushErrorState();
		RollbackAndReleaseCurrentSubTransaction();
	}
	PG_END_TRY();
	MemoryContextSwitchTo(cxt);
	CurrentResourceOwner = owner;
	call->changed |= written || error != NULL;
	if (error == NULL)
		return written;

	/* the detail of a constraint's error has the row's values, which the caller may not read */
	if (ERRCODE_TO_CATEGORY(error->sqlerrcode) == ERRCODE_INTEGRITY_CONSTRAINT_VIOLATION)
		error->detail = NULL;
	if (error->sqlerrcode != RA_ERRCODE_REFUSED && error->sqlerrcode != RA_ERRCODE_HELD)
		ReThrowError(error);
	call->decision = error->sqlerrcode == RA_ERRCODE_HELD ? "review" : "deny";
	if (error->sqlerrcode == RA_ERRCODE_REFUSED && error->constraint_name != NULL)
		call->limit = MemoryContextStrdup(call->cxt, error->constraint_name);
	return false;
}

/*
 * Move a payment that has just been spent after a review to the present.  It may have left the
 * window of a limit while it waited, and is refused if it no longer fits.
 *
 * This takes a second UPDATE, since only the limits check a new time of a paid row.  An open row
 * would be judged again by all rules, if one of them reads the time.
 */
static void
count_from_now(Call *call)
{
	RaTargetSql update = {0};

	initStringInfo(&update.sql);
	appendStringInfo(&update.sql, "UPDATE %s SET created_at = DEFAULT", call->target.table);
	ra_target_append_where(&call->target, &update, list_make1(&call->key));
	(void) ra_target_run(&call->target, &update);
}

static const RaReview *
find_review(const Call *call)
{
	return ra_review_of_key(call->target.stream_id, TextDatumGetCString(call->key.value));
}

/* Copy the row that the latest statement has returned, so that it outlives SPI_finish() */
static void
keep_row(Call *call)
{
	MemoryContext cxt = MemoryContextSwitchTo(call->cxt);

	call->desc = CreateTupleDescCopy(SPI_tuptable->tupdesc);
	call->row = toast_flatten_tuple(SPI_tuptable->vals[0], call->desc);
	MemoryContextSwitchTo(cxt);
}

/*
 * Does a block, a list or a sanctions check deny a spent payment by now?  The application may have
 * crashed before it called its provider, so a repeated spend() can precede the first charge.
 */
static bool
is_listed_by_now(const Call *call)
{
	static SPIPlanPtr plan = NULL;
	const char *reasons = result_field(call, "reasons");
	Datum		arguments[] = {Int32GetDatum(call->target.stream_id), call->key.value,
	CStringGetTextDatum(reasons != NULL ? reasons : "[]")};

	return ra_screen_call(&plan, "SELECT risk_alert_internal._is_listed_by_now($1, $2, $3)", 3,
						  (Oid[]) {INT4OID, TEXTOID, TEXTOID}, arguments);
}

/* Deny the call, whatever the row says */
static void
deny(Call *call, const char *code)
{
	call->decision = "deny";
	call->code = code;
}

/* If a limit has denied the payment, read its values, from which find_reset() takes the entity */
static void
read_denied_event(Call *call)
{
	RaTargetSql select = {0};

	if (call->decision == NULL && is(stored_decision(call), "deny") &&
		result_field(call, "limit") != NULL)
		call->limit = MemoryContextStrdup(call->cxt, result_field(call, "limit"));
	if (call->limit == NULL || call->row == NULL)
		return;
	initStringInfo(&select.sql);
	appendStringInfo(&select.sql, "SELECT pg_catalog.to_jsonb(t.*) - 'created_at' FROM %s t",
					 call->target.table);
	ra_target_append_where(&call->target, &select, list_make1(&call->key));
	if (ra_target_run(&call->target, &select) > 0)
		call->event = MemoryContextStrdup(call->cxt, SPI_getvalue(SPI_tuptable->vals[0],
																  SPI_tuptable->tupdesc, 1));
}

static Datum
make_answer(const Call *call, TupleDesc desc)
{
	const char *decision = call->decision != NULL ? call->decision :
		has_state(call, "cancelled") ? "deny" : stored_decision(call);
	const char *texts[OUT_COLUMNS] = {
		[OUT_DECISION] = decision,
		[OUT_LIMIT] = call->limit,
		[OUT_DUPLICATE] = call->changed || call->decision != NULL ? "false" : "true"
	};
	bool		is_limit;

	if (decision == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("no screen has decided the payment"),
				 errdetail("Its row was stored in gate \"%s\" while the screen did not run.",
						   call->target.name),
				 errhint("Cancel it, and use a new key.")));
	is_limit = call->event != NULL ? find_reset(call, &texts[OUT_RESETS_AT]) : call->limit != NULL;
	texts[OUT_CODE] = shoppers_code(call, decision, is_limit);
	if (call->row != NULL)
	{
		bool		is_denied = is(stored_decision(call), "deny") &&
			!is(column_text(call, ROW_FORCED), "t");

		texts[OUT_STATE] = is_denied && !has_state(call, "spent") && !has_state(call, "cancelled") ?
			"denied" : column_text(call, ROW_STATE);
		if (is(texts[OUT_STATE], "reserved") && !is(decision, "review"))
			texts[OUT_EXPIRES_AT] = column_text(call, ROW_EXPIRES_AT);
	}
	if (call->decision == NULL)
	{
		texts[OUT_SCORE] = result_field(call, "score");
		texts[OUT_REASONS] = result_field(call, "reasons");
	}
	return HeapTupleGetDatum(BuildTupleFromCStrings(TupleDescGetAttInMetadata(desc),
													(char **) texts));
}

/* Return a word that a shopper may see.  It tells nothing about rules, lists or sanctions. */
static const char *
shoppers_code(const Call *call, const char *decision, bool is_limit)
{
	if (call->code != NULL)
		return call->code;
	if (has_state(call, "cancelled"))
		return "cancelled";
	if (is(decision, "approve"))
		return NULL;
	if (is(decision, "challenge"))
		return "authenticate";
	if (is(decision, "review"))
		return "pending";
	if (call->decision == NULL && result_field(call, "skipped") != NULL &&
		result_field(call, "reviewed") == NULL)
		return "try_again";
	return is_limit ? "limit" : "declined";
}

/*
 * Set *time to when the limit next has more room for the payment's entity, or to NULL if never.
 * Returns false if the limit has denied the payment because it has no entity.
 */
static bool
find_reset(const Call *call, const char **time)
{
	Datum		arguments[] = {CStringGetTextDatum(call->target.name),
							   CStringGetTextDatum(call->limit),
	CStringGetTextDatum(call->event)};
	RaIdentity	caller;
	bool		found;

	SPI_connect();
	ra_become(ra_owner_of(ra_extension_relid("alert")), &caller);
	if (SPI_execute_with_args("SELECT risk_alert_internal._resets_at($1, $2, $3)", 3,
							  (Oid[]) {TEXTOID, TEXTOID, TEXTOID}, arguments, NULL, false,
							  0) != SPI_OK_SELECT)
		elog(ERROR, "could not find when limit \"%s\" resets", call->limit);
	ra_unbecome(&caller);
	found = SPI_processed > 0;
	*time = found ? SPI_getvalue(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1) : NULL;
	*time = *time != NULL ? MemoryContextStrdup(call->cxt, *time) : NULL;
	SPI_finish();
	return found;
}

static char *
column_text(const Call *call, int column)
{
	return SPI_getvalue(call->row, call->desc, column);
}

/* Return a field of the screen's result in the row, or NULL */
static char *
result_field(const Call *call, const char *name)
{
	bool		isnull = true;
	Datum		result = call->row != NULL ?
		SPI_getbinval(call->row, call->desc, ROW_RESULT, &isnull) : (Datum) 0;

	return isnull ? NULL : ra_target_result_field(result, name);
}

static const char *
stored_decision(const Call *call)
{
	return call->row != NULL ? column_text(call, ROW_DECISION) : NULL;
}
