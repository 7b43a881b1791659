/*
 * assess.c
 *	  risk_score() and risk_assess(): scoring on demand, in any backend.
 *
 * Rules and features run with their owners' rights and under fixed settings, as in the
 * worker.  A rule that fails does not fire (features/eval/trial.h), but in a parallel worker its
 * error ends the query.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "access/xact.h"
#include "catalog/partition.h"
#include "catalog/pg_type.h"
#include "executor/executor.h"
#include "funcapi.h"
#include "storage/lmgr.h"
#include "utils/builtins.h"
#include "utils/fmgrprotos.h"
#include "utils/datum.h"
#include "utils/jsonb.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"
#include "utils/typcache.h"

#include "base/citus.h"
#include "base/compat.h"
#include "base/extension.h"
#include "capture/stream.h"
#include "features/define/json.h"
#include "features/define/placement.h"
#include "features/eval/identity.h"
#include "features/eval/trial.h"
#include "features/overlay/statement_rows.h"
#include "rules/api/assess.h"
#include "rules/api/event.h"
#include "rules/api/generated.h"
#include "rules/load/catalog/locks.h"
#include "rules/load/ruleset.h"
#include "rules/newrow/session_windows.h"
#include "rules/score/score.h"
#include "rules/score/unknown.h"
#include "runtime/shmem.h"

PG_FUNCTION_INFO_V1(ra_risk_score_row);
PG_FUNCTION_INFO_V1(ra_risk_score_json);
PG_FUNCTION_INFO_V1(ra_risk_assess_row);
PG_FUNCTION_INFO_V1(ra_risk_assess_json);

/* One call's answer; rs->fs.row and rs->fs.values are stored for reasons and features */
typedef struct Assessment
{
	RaRuleSet  *rs;
	RaScore		score;
} Assessment;

/* The arguments of ra_assess_new() */
typedef struct NewRowTask
{
	RaRuleSet  *rs;
	RaRow	   *row;
	RaNewRow   *new;
	RaScore    *score;
} NewRowTask;

static bool has_assessed = false;

static void assess_row(HeapTupleHeader header, Assessment *result);
static RaRuleSetKind choose_kind(int32 stream_id);
static void assess_json(text *stream, Jsonb *event, Assessment *result);
static void score_new_row(RaReading *reading, void *arg);
static void check_time(const RaRuleSet *rs, const RaRow *row);
static int32 assessment_score(FunctionCallInfo fcinfo, const Assessment *a);
static Datum unknown_rules(const Assessment *a);
static Datum assessment_record(FunctionCallInfo fcinfo, Assessment *a);

Datum
ra_risk_score_row(PG_FUNCTION_ARGS)
{
	Assessment	a;

	assess_row(PG_GETARG_HEAPTUPLEHEADER(0), &a);
	PG_RETURN_INT32(assessment_score(fcinfo, &a));
}

Datum
ra_risk_score_json(PG_FUNCTION_ARGS)
{
	Assessment	a;

	assess_json(PG_GETARG_TEXT_PP(0), PG_GETARG_JSONB_P(1), &a);
	PG_RETURN_INT32(assessment_score(fcinfo, &a));
}

Datum
ra_risk_assess_row(PG_FUNCTION_ARGS)
{
	Assessment	a;

	assess_row(PG_GETARG_HEAPTUPLEHEADER(0), &a);
	return assessment_record(fcinfo, &a);
}

Datum
ra_risk_assess_json(PG_FUNCTION_ARGS)
{
	Assessment	a;

	assess_json(PG_GETARG_TEXT_PP(0), PG_GETARG_JSONB_P(1), &a);

	/* once for each query */
	if (fcinfo->flinfo->fn_extra == NULL &&
		ra_event_warn_of_unknown(&a.rs->fs, PG_GETARG_JSONB_P(1)))
		fcinfo->flinfo->fn_extra = fcinfo->flinfo;
	return assessment_record(fcinfo, &a);
}

/* The row's type names the stream */
static void
assess_row(HeapTupleHeader header, Assessment *result)
{
	Oid			type = HeapTupleHeaderGetTypeId(header);
	Oid			relid = type == RECORDOID ? InvalidOid : get_typ_typrelid(getBaseType(type));
	int32		stream_id = OidIsValid(relid) ? ra_stream_by_relid(relid) : 0;
	RaRuleSet  *rs;
	TupleDesc	desc;
	HeapTupleData tuple;
	Datum	   *values;
	bool	   *nulls;
	RaRow		row;
	int			i;

	/* Citus passes the rows of shards */
	if (stream_id == 0 && OidIsValid(relid))
		stream_id = ra_stream_by_relid(ra_root_table(relid));
	if (stream_id == 0)
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_OBJECT),
				 errmsg("type %s is not the row type of a watched table", format_type_be(type)),
				 errhint("Pass a row of the table itself, as in SELECT risk_alert.risk_score(t) FROM payments t, "
						 "or name the stream: risk_alert.risk_score('payments', to_jsonb(t)).")));
	rs = ra_assess_ruleset(stream_id, choose_kind(stream_id), NULL);

	desc = lookup_rowtype_tupdesc(type, HeapTupleHeaderGetTypMod(header));
	tuple.t_len = HeapTupleHeaderGetDatumLength(header);
	ItemPointerSetInvalid(&tuple.t_self);
	tuple.t_tableOid = InvalidOid;
	tuple.t_data = header;
	values = palloc(desc->natts * sizeof(Datum));
	nulls = palloc(desc->natts * sizeof(bool));
	heap_deform_tuple(&tuple, desc, values, nulls);
	ra_generate_columns(&rs->fs, desc, values, nulls, NULL);

	row.values = palloc0(Max(rs->fs.ncaptured, 1) * sizeof(Datum));
	row.nulls = palloc(Max(rs->fs.ncaptured, 1) * sizeof(bool));
	for (i = 0; i < rs->fs.ncaptured; i++)
	{
		AttrNumber	attno = rs->fs.captured[i];

		/* a partition may have its columns in another order */
		if (relid != rs->fs.relid)
			attno = get_attnum(relid, get_attname(rs->fs.relid, attno, false));
		row.nulls[i] = attno <= 0 || attno > desc->natts || nulls[attno - 1];
		if (!row.nulls[i])
			row.values[i] = values[attno - 1];
	}
	ReleaseTupleDesc(desc);
	result->rs = rs;
	ra_assess(rs, &row, true, &result->score);
}

/*
 * The result has all features.  But while a referenced table is locked, it has only those of the
 * active rules, so that the caller does not wait for a table that cannot affect the decision.
 */
static RaRuleSetKind
choose_kind(int32 stream_id)
{
	const RaRuleSet *rs = ra_ruleset_current(stream_id, RA_COMPLETE);

	if (rs == NULL)
		ra_check_version();
	return IsInParallelMode() || ra_referenced_lock(stream_id, rs != NULL ? &rs->fs : NULL) ?
		RA_COMPLETE : RA_FOR_SCREENS;
}

static void
assess_json(text *stream, Jsonb *event, Assessment *result)
{
	char	   *name = text_to_cstring(stream);
	int32		stream_id = ra_assess_stream(name, event);
	RaRow		row;

	result->rs = ra_assess_ruleset_locked(stream_id, choose_kind(stream_id), name);
	ra_event_row(&result->rs->fs, event, &row);
	ra_assess(result->rs, &row, true, &result->score);
}

int32
ra_assess_stream(const char *name, const Jsonb *event)
{
	int32		stream_id = ra_stream_by_name(name);

	if (stream_id == 0)
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_OBJECT),
				 errmsg("stream \"%s\" does not exist", name),
				 errhint("The view risk_alert.streams lists the streams.")));
	if (event != NULL && !JB_ROOT_IS_OBJECT(event))
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("an event must be a JSON object with the columns of stream \"%s\"", name)));
	return stream_id;
}

/* After an error that nobody here caught, nothing is being evaluated */
void
ra_assess_xact(XactEvent event)
{
	if (has_assessed && (event == XACT_EVENT_ABORT || event == XACT_EVENT_PARALLEL_ABORT))
		ra_culprit = NULL;
}

RaRuleSet *
ra_assess_ruleset_ready(int32 stream_id)
{
	RaRuleSet  *rs = ra_ruleset_current(stream_id, RA_FOR_SCREENS);

	return rs == NULL || rs->broken || !has_assessed || !ra_version_fits() ||
		ra_culprit != NULL || ra_ruleset_loading() || ra_budget_in_worker() ? NULL : rs;
}

RaRuleSet *
ra_assess_ruleset(int32 stream_id, RaRuleSetKind kind, const char *name)
{
	const RaRuleSet *known;
	RaRuleSet  *rs;

	/*
	 * The rule set's slots and contexts serve one event at a time, and a rule's
	 * function that scores an event may be evaluated for the same stream.
	 */
	if (ra_culprit != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("an event cannot be scored while a rule or feature of another one is evaluated"),
				 errhint("Remove the call of risk_score() or risk_assess() from what the rule or feature calls.")));

	/*
	 * Nor is there one while it is being loaded, when planning evaluates what
	 * is constant.  And the worker relies on being the only one there that has
	 * rule sets loaded anew.
	 */
	if (ra_ruleset_loading() || ra_budget_in_worker())
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("an event cannot be scored while rules are loaded or events are processed"),
				 errhint("Remove the call of risk_score() or risk_assess() from what rules, features and tables' columns call.")));
	has_assessed = true;
	ra_check_version();
	known = ra_ruleset_known(stream_id, kind);
	rs = ra_ruleset_get(stream_id, kind);
	if (known != NULL && rs != known && ra_my_database() != NULL)
		pg_atomic_write_u64(&ra_my_database()->reloaded_at, (uint64) GetCurrentTimestamp());
	if (rs == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_OBJECT),
				 errmsg("stream \"%s\" does not exist", name ? name : "?")));
	if (rs->broken)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("stream \"%s\" can't be scored", rs->fs.name),
				 errdetail("%s", rs->broken),
				 errhint("See risk_alert.check_setup().")));
	ra_placement_begin(&rs->fs, RA_FOR_HISTORY);
	return rs;
}

RaRuleSet *
ra_assess_ruleset_locked(int32 stream_id, RaRuleSetKind kind, const char *name)
{
	RaRuleSet  *rs = ra_assess_ruleset(stream_id, kind, name);

	LockRelationOid(rs->fs.relid, AccessShareLock);
	return rs->stale ? ra_assess_ruleset(stream_id, kind, name) : rs;
}

void
ra_assess(RaRuleSet *rs, RaRow *row, bool active_only, RaScore *score)
{
	RaReading	reading = {.snapshot = GetActiveSnapshot(), .cxt = CurrentMemoryContext};
	int			level = ra_ruleset_settings(rs);

	ra_failures_begin(&rs->fs, row);
	ra_reading_try(&reading);
	rs->active_only = active_only;
	PG_TRY();
	{
		ra_row_identify(&rs->fs, row);
		check_time(rs, row);
		ra_session_assess(rs, row, &reading, score);
		ra_note_failed_features(rs, score);
	}
	PG_CATCH();
	{
		rs->active_only = false;
		ra_failures_end();
		ra_trial_abandon(&reading.trial);
	}
	PG_END_TRY();
	rs->active_only = false;
	ra_failures_end();
	ra_trial_end(&reading.trial);
	ra_settings_leave(level);
	if (ra_missing_nodes(&rs->fs) == NULL)
		return;
	ra_note_missing_nodes(rs, score);
	ereport(WARNING,
			(errcode(ERRCODE_CONNECTION_FAILURE),
			 errmsg("an event of stream \"%s\" is scored without the rows of some nodes",
					rs->fs.name),
			 errdetail("No answer came from: %s.", ra_missing_nodes(&rs->fs)),
			 errhint("SELECT * FROM risk_alert.cluster_health")));
}

char *
ra_assess_new(RaRuleSet *rs, RaRow *row, const RaQuestion *question, RaAnswer *answer,
			  RaScore *score, int *errcode)
{
	RaNewRow	new = {question, answer, {.open_too = question->pending}};
	NewRowTask	task = {rs, row, &new, score};

	answer->missing_nodes = NULL;
	return ra_assess_step(rs, score_new_row, &task, errcode);
}

/* The step of ra_assess_new() */
static void
score_new_row(RaReading *reading, void *arg)
{
	const NewRowTask *task = arg;
	RaRuleSet  *rs = task->rs;
	RaNewRow   *new = task->new;

	ra_failures_begin(&rs->fs, task->row);
	if (rs->nature.may_fail || rs->fs.nature.may_fail || new->question->pending ||
		new->question->replaced != NULL || ra_proposed_count() > 0)
		ra_reading_try(reading);
	ra_row_identify(&rs->fs, task->row);
	if (!task->row->timed)
		ra_reading_try(reading);
	check_time(rs, task->row);
	if (new->question->replaced != NULL)
		ra_row_identify(&rs->fs, new->question->replaced);
	if (new->question->overwritten != NULL)
		ra_row_identify(&rs->fs, new->question->overwritten);
	ra_session_answer(rs, task->row, new, reading, task->score);
	ra_note_failed_features(rs, task->score);
	new->answer->read = reading->missed_cache;
	new->answer->missing_nodes = ra_missing_nodes(&rs->fs);
}

char *
ra_assess_step(RaRuleSet *rs, void (*step) (RaReading *reading, void *arg), void *arg, int *errcode)
{
	RaReading  *reading = palloc0(sizeof(RaReading));
	char	   *volatile failure = NULL;
	int			level = ra_ruleset_settings(rs);

	reading->owner = CurrentResourceOwner;
	reading->cxt = CurrentMemoryContext;
	reading->level = GetCurrentTransactionNestLevel();

	PG_TRY();
	{
		step(reading, arg);
		ra_failures_end();
		if (reading->trying)
			ra_trial_end(&reading->trial);
	}
	PG_CATCH();
	{
		RaFailure	caught;

		ra_failures_end();

		/* nothing of ours, then: the server has run out of memory, say */
		if (!reading->trying)
		{
			ra_culprit = NULL;
			PG_RE_THROW();
		}
		if (reading->snapshot != NULL)
			UnregisterSnapshotFromOwner(reading->snapshot, reading->owner);
		reading->snapshot = NULL;
		caught = ra_trial_caught(&reading->trial);
		failure = caught.message;
		*errcode = caught.sqlerrcode;
	}
	PG_END_TRY();
	if (reading->snapshot != NULL)
		UnregisterSnapshotFromOwner(reading->snapshot, reading->owner);
	ra_settings_leave(level);
	return failure;
}

int
ra_ruleset_settings(const RaRuleSet *rs)
{
	return rs->nature.by_settings || rs->fs.nature.by_settings ? ra_settings_enter_scoring() : -1;
}

static void
check_time(const RaRuleSet *rs, const RaRow *row)
{
	if (!row->timed)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("the event time of stream \"%s\" must be neither null nor infinite",
						rs->fs.name)));
}

/* Return the score.  It cannot show unknown rules, so the first such row of a query gives a warning. */
static int32
assessment_score(FunctionCallInfo fcinfo, const Assessment *a)
{
	if (a->score.failed >= 0 && fcinfo->flinfo->fn_extra == NULL)
	{
		fcinfo->flinfo->fn_extra = fcinfo->flinfo;
		ereport(WARNING,
				(errmsg("rule \"%s\" of stream \"%s\" could not be evaluated, and is missing from a score",
						a->rs->rules[a->score.failed].expr.name, a->rs->fs.name),
				 errhint("Call risk_alert.risk_assess(), whose features list such rules under _unknown_rules.")));
	}
	return a->score.score;
}

/* Return {"_unknown_rules": [names]}.  A further column would break INSERT ... SELECT * in triggers. */
static Datum
unknown_rules(const Assessment *a)
{
	JsonbParseState *json = NULL;
	ListCell   *lc;

	ra_jsonb_push(&json, WJB_BEGIN_OBJECT, NULL);
	ra_json_string(&json, WJB_KEY, "_unknown_rules");
	ra_jsonb_push(&json, WJB_BEGIN_ARRAY, NULL);
	foreach(lc, ra_rule_names(a->rs, a->score.unknown))
		ra_json_string(&json, WJB_ELEM, lfirst(lc));
	ra_jsonb_push(&json, WJB_END_ARRAY, NULL);
	return JsonbPGetDatum(JsonbValueToJsonb(ra_jsonb_push(&json, WJB_END_OBJECT, NULL)));
}

/* Return the columns of risk_assess() */
static Datum
assessment_record(FunctionCallInfo fcinfo, Assessment *a)
{
	TupleDesc	desc;
	Datum		values[6];
	bool		nulls[6] = {false};
	int			level = ra_settings_enter_scoring();

	if (get_call_result_type(fcinfo, NULL, &desc) != TYPEFUNC_COMPOSITE)
		elog(ERROR, "return type must be a row type");
	values[0] = Int32GetDatum(a->score.score);
	values[1] = CStringGetTextDatum(ra_decision_names[ra_decision_or(a->rs, &a->score,
																	 a->rs->on_failure)]);
	values[2] = JsonbPGetDatum(ra_score_reasons(a->rs, &a->score, false));
	values[3] = JsonbPGetDatum(ra_score_features(a->rs, false));
	values[4] = Int64GetDatum(a->rs->fs.version);
	values[5] = Int64GetDatum(a->rs->epoch);
	nulls[5] = a->rs->epoch == 0;
	if (!bms_is_empty(a->score.unknown))
		values[3] = DirectFunctionCall2(jsonb_concat, values[3], unknown_rules(a));
	ra_settings_leave(level);
	return HeapTupleGetDatum(heap_form_tuple(BlessTupleDesc(desc), values, nulls));
}
