/*
 * score_again.c
 *	  Scores one stored event again, before its review ends.
 *
 * A verdict must see what has changed, so this uses the present windows and lists.  In other
 * respects it reproduces the original scoring: the clock is set to the given time, rows of the same
 * event time that arrived later do not count (backtest/order/ties.c), and the row is also scored as
 * screen() saw it.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "catalog/objectaddress.h"
#include "catalog/pg_type.h"
#include "funcapi.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/timestamp.h"

#include "alerts/hits.h"
#include "backtest/order/ties.h"
#include "backtest/replay/hidden.h"
#include "backtest/replay/inputs.h"
#include "capture/stream.h"
#include "features/define/placement.h"
#include "features/eval/identity.h"
#include "features/eval/trial.h"
#include "rules/api/assess.h"
#include "rules/api/stored_event.h"
#include "rules/api/visible.h"
#include "rules/load/catalog/version.h"
#include "rules/newrow/session_windows.h"
#include "rules/score/unknown.h"
#include "rules/score/waited.h"

#define RESULT_COLUMNS 5

PG_FUNCTION_INFO_V1(ra_score_again);

static void assess_afresh(RaRuleSet *rs, RaRow *row, RaRow *screened, RaScore *score);
static char *describe_obstacle(const RaRuleSet *rs, const RaScore *score);


/*
 * risk_alert_internal._score_again(stream text, event_key text, version bigint, clock timestamptz,
 * wait bigint, OUT score int, OUT rules text[], OUT pairs text[], OUT unknown text[],
 * OUT obstacle text)
 *
 * Score the event as of its own time.  Returns NULL if the event no longer exists.
 * "unknown" lists the rules that could not be evaluated; for "obstacle", see describe_obstacle().
 */
Datum
ra_score_again(PG_FUNCTION_ARGS)
{
	char	   *name = text_to_cstring(PG_GETARG_TEXT_PP(0));
	int64		version = PG_GETARG_INT64(2);
	int32		stream_id = ra_stream_by_name(name);
	RaRuleSet  *rs;
	bool		earlier;
	RaVersion	rows;
	RaInputs	inputs;
	RaScore		score;
	RaRow		row;
	RaHidden	outputs;
	RaRow	   *screened;
	TupleDesc	desc;
	Datum		values[RESULT_COLUMNS];
	bool		nulls[RESULT_COLUMNS] = {false};
	Datum	   *names;
	char	   *obstacle;
	ErrorContextCallback notice = {error_context_stack, ra_notice_lock_timeout};
	int			level;
	ListCell   *lc;

	if (get_call_result_type(fcinfo, NULL, &desc) != TYPEFUNC_COMPOSITE)
		elog(ERROR, "return type must be a row type");
	if (stream_id == 0)
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_OBJECT),
				 errmsg("stream \"%s\" does not exist", name),
				 errhint("The view risk_alert.streams lists the streams.")));
	rs = ra_assess_ruleset_locked(stream_id, RA_COMPLETE, name);
	earlier = version != rs->fs.version;
	if (earlier)
	{
		ra_check_row_security(rs->fs.relid);
		rs = ra_version_load(rs, version, NULL, &rows);
	}
	inputs = ra_inputs_of_rules(&rs, earlier);
	if (!ra_stored_event(&rs->fs, text_to_cstring(PG_GETARG_TEXT_PP(1)), &row))
		PG_RETURN_NULL();
	outputs = ra_hidden_by_screen(&rs->fs, inputs.columns);
	screened = ra_hide(&outputs, &rs->fs, &row);

	/* ra_check_hidden_rows() knows only the stream's own table, so check the others here */
	foreach(lc, ra_joined_tables(&rs->fs))
		ra_check_row_security(lfirst_oid(lc));
	if (!ra_row_is_visible(&rs->fs, &row) || !ra_entities_are_visible(&rs->fs, &row) ||
		(screened != NULL && !ra_entities_are_visible(&rs->fs, screened)))
		ra_check_hidden_rows(rs->fs.relid);
	ra_clock_set(PG_GETARG_TIMESTAMPTZ(3));
	ra_values_incomplete = false;
	error_context_stack = &notice;
	if (PG_GETARG_INT64(4) == 0)
		assess_afresh(rs, &row, screened, &score);
	else
		ra_assess_waited(rs, &row, PG_GETARG_INT64(4), &score);
	error_context_stack = notice.previous;

	level = ra_settings_enter();
	values[2] = ra_hits(rs, &score, RA_MAX_HITS).pairs;
	nulls[2] = values[2] == (Datum) 0;
	names = palloc(Max(score.nfired, 1) * sizeof(Datum));
	for (int i = 0; i < score.nfired; i++)
		names[i] = CStringGetTextDatum(rs->rules[score.fired[i]].expr.name);
	values[0] = Int32GetDatum(score.score);
	values[1] = PointerGetDatum(construct_array(names, score.nfired, TEXTOID, -1, false,
												TYPALIGN_INT));
	values[3] = PointerGetDatum(strlist_to_textarray(ra_rule_names(rs, score.unknown)));
	obstacle = describe_obstacle(rs, &score);
	values[4] = obstacle != NULL ? CStringGetTextDatum(obstacle) : (Datum) 0;
	nulls[4] = obstacle == NULL;
	ra_settings_leave(level);
	return HeapTupleGetDatum(heap_form_tuple(BlessTupleDesc(desc), values, nulls));
}

/* Score a row without using the windows that this session has cached */
static void
assess_afresh(RaRuleSet *rs, RaRow *row, RaRow *screened, RaScore *score)
{
	PG_TRY();
	{
		ra_session_windows_forget();
		ra_assess_stored(rs, row, screened, score);
	}
	PG_CATCH();
	{
		ra_session_windows_forget();
		PG_RE_THROW();
	}
	PG_END_TRY();

	/*
	 * Forget the cached windows, since they are keyed by the rule set's address, which may be
	 * reused.
	 */
	ra_session_windows_forget();
}

/*
 * Return a message that says why a rule could not be evaluated.  Returns NULL if all rules were evaluated, or
 * failed only because of the event's own values.
 */
static char *
describe_obstacle(const RaRuleSet *rs, const RaScore *score)
{
	for (int r = -1; (r = bms_next_member(score->unknown, r)) >= 0;)
	{
		const char *error = rs->rules[r].error;

		if (r == score->failed && !ra_is_caused_by_values(score->errcode))
			error = score->error;
		if (error != NULL)
			return psprintf("rule \"%s\": %s", rs->rules[r].expr.name, error);
	}

	/* missing nodes or features can also cause a data error, such as a division by a count of zero */
	if (ra_missing_nodes(&rs->fs) != NULL)
		return psprintf("no answer came from %s", ra_missing_nodes(&rs->fs));
	return ra_values_incomplete || score->lacking != NULL ? "a feature cannot be computed now" : NULL;
}
