/*
 * backtest.c
 *	  backtest(), backtest_events() and backtest_models(): how rules would have scored past events.
 */
#include "postgres.h"

#include <math.h>

#include "catalog/pg_type.h"
#include "funcapi.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/jsonb.h"
#include "utils/timestamp.h"
#include "utils/tuplestore.h"

#include "backtest/api/request.h"
#include "base/compat.h"
#include "rules/load/features/models.h"
#include "rules/score/decision.h"

#define EVENT_COLUMNS 7
#define MODEL_COLUMNS 8
#define RULE_COLUMNS 10

/* Counters for one rule, or for all rules together */
typedef struct Found
{
	RaTally		fired;
	int64		alerts;			/* number of events in "fired" that were reviewed or denied */
	int64		overrode;		/* number of events whose decision would differ without the rule's own decision */
} Found;

typedef struct Summary
{
	RaBacktest	test;
	RaTally    *due;			/* for each wait of the rule set, the events for which it has passed */
	bool		alerted;		/* true if the current event has been counted in "all" */
	Found		all;
	Found	   *rules;			/* the counters of each rule, in the order of rs->rules */
} Summary;

PG_FUNCTION_INFO_V1(ra_backtest);
PG_FUNCTION_INFO_V1(ra_backtest_events);
PG_FUNCTION_INFO_V1(ra_backtest_models);

static void count_event(const RaRow *row, const RaScore *score, void *arg);
static Found *found_by(const Summary *summary, int rule);
static void count_found(const RaBacktest *test, Found *found, const RaScore *score, RaLabel label);
static void put_found(const Summary *summary, const RaRule *rule, const Found *found);
static int	wait_number(const RaRuleSet *rs, int64 wait);
static void put_event(const RaRow *row, const RaScore *score, void *arg);
static void put_models(const RaRow *row, const RaScore *score, void *arg);


/*
 * backtest(stream text, from_time timestamptz, to_time timestamptz, label text,
 * label_delay interval, amount text, version bigint)
 */
Datum
ra_backtest(PG_FUNCTION_ARGS)
{
	Summary		summary = {0};
	RaBacktest *test = &summary.test;
	RaRuleSet  *rs;

	InitMaterializedSRF(fcinfo, 0);
	ra_backtest_begin(test, fcinfo, ra_backtest_stream(fcinfo), 1);
	ra_backtest_read_label(test, fcinfo, 3);
	ra_backtest_use_version(test, fcinfo, 6);
	ra_backtest_prepare(test);
	ra_backtest_compile_label(test);
	rs = test->history.rs;
	summary.rules = palloc0(Max(rs->nrules, 1) * sizeof(Found));
	summary.due = palloc0((rs->nwaits + 1) * sizeof(RaTally));
	test->history.waited = count_event;
	ra_replay(&test->history, NULL, count_event, &summary);

	put_found(&summary, NULL, &summary.all);
	for (int r = 0; r < rs->nrules; r++)
	{
		if (!rs->rules[r].former)
			put_found(&summary, &rs->rules[r], &summary.rules[r]);
	}
	PG_RETURN_NULL();
}

/* backtest_events(stream text, from_time timestamptz, to_time timestamptz, version bigint) */
Datum
ra_backtest_events(PG_FUNCTION_ARGS)
{
	RaBacktest	test;

	InitMaterializedSRF(fcinfo, 0);
	ra_backtest_begin(&test, fcinfo, ra_backtest_stream(fcinfo), 1);
	ra_backtest_use_label_delay(&test);
	ra_backtest_use_version(&test, fcinfo, 3);
	ra_backtest_prepare(&test);
	ra_backtest_compile_label(&test);
	test.history.waited = put_event;
	test.history.all_features = true;
	ra_replay(&test.history, NULL, put_event, &test);
	PG_RETURN_NULL();
}

/*
 * backtest_models(stream text, from_time timestamptz, to_time timestamptz, label text,
 * label_delay interval)
 */
Datum
ra_backtest_models(PG_FUNCTION_ARGS)
{
	RaBacktest	test;

	InitMaterializedSRF(fcinfo, 0);
	ra_backtest_begin(&test, fcinfo, ra_backtest_stream(fcinfo), 1);
	ra_backtest_read_label_only(&test, fcinfo, 3);
	ra_backtest_prepare(&test);
	ra_backtest_compile_label(&test);
	if (test.history.rs->nmodels > 0)
		ra_replay(&test.history, NULL, put_models, &test);
	PG_RETURN_NULL();
}

static void
count_event(const RaRow *row, const RaScore *score, void *arg)
{
	Summary    *summary = arg;
	const RaBacktest *test = &summary->test;
	const RaRuleSet *rs = test->history.rs;
	RaLabel		label = ra_backtest_label(test);

	ra_tally_add(test, &summary->due[wait_number(rs, score->wait)], label, (Datum) 0);
	summary->alerted &= score->wait != 0;
	if (ra_is_alert(score->decision) && !summary->alerted)
		count_found(test, &summary->all, score, label);
	summary->alerted |= ra_is_alert(score->decision);
	if (ra_lead_overrides(rs, score))
	{
		found_by(summary, score->lead)->overrode++;
		summary->all.overrode++;
	}
	for (int f = 0; f < score->nfired; f++)
		count_found(test, found_by(summary, score->fired[f]), score, label);
	for (int f = 0; f < score->nshadow; f++)
		count_found(test, found_by(summary, score->fired[rs->nrules - 1 - f]), score, label);
}

/* Return a rule's counters.  While a rule is being changed, its former condition shares these counters. */
static Found *
found_by(const Summary *summary, int rule)
{
	return &summary->rules[summary->test.history.rs->rules[rule].former ? rule - 1 : rule];
}

static void
count_found(const RaBacktest *test, Found *found, const RaScore *score, RaLabel label)
{
	ra_tally_add(test, &found->fired, label,
				 label == RA_FRAUD ? ra_backtest_amount(test) : (Datum) 0);
	found->alerts += ra_is_alert(score->decision);
}

/* Return the 1-based index of a wait in rs->waits, or 0 for no wait */
static int
wait_number(const RaRuleSet *rs, int64 wait)
{
	int			n = 0;

	while (n < rs->nwaits && rs->waits[n] <= wait)
		n++;
	return n;
}

/*
 * Emit a row of backtest(): (rule, events, fired, alerts, true_positives, false_positives,
 * precision, recall, amount_caught, overrode).  "rule" is NULL for all rules together.
 */
static void
put_found(const Summary *summary, const RaRule *rule, const Found *found)
{
	const RaBacktest *test = &summary->test;
	const RaTally *due =
		&summary->due[rule != NULL ? wait_number(test->history.rs, rule->wait) : 0];
	const RaTally *fired = &found->fired;
	Datum		values[RULE_COLUMNS];
	bool		nulls[RULE_COLUMNS] = {false};

	nulls[0] = rule == NULL;
	values[0] = rule != NULL ? CStringGetTextDatum(rule->expr.name) : (Datum) 0;
	values[1] = Int64GetDatum(due->events);
	values[2] = Int64GetDatum(fired->events);
	values[3] = Int64GetDatum(found->alerts);
	nulls[4] = nulls[5] = test->label == NULL;
	values[4] = Int64GetDatum(fired->frauds);
	values[5] = Int64GetDatum(fired->legitimate);
	values[6] = ra_share(fired->frauds, fired->frauds + fired->legitimate, &nulls[6]);
	values[7] = ra_share(fired->frauds, due->frauds, &nulls[7]);
	values[8] = ra_tally_amount(test, fired, &nulls[8]);
	values[9] = Int64GetDatum(found->overrode);
	tuplestore_putvalues(test->result->setResult, test->result->setDesc, values, nulls);
}

/*
 * Emit a row of backtest_events(): (event_key, event_time, score, decision, rules, features,
 * wait)
 */
static void
put_event(const RaRow *row, const RaScore *score, void *arg)
{
	RaBacktest *test = arg;
	RaRuleSet  *rs = test->history.rs;
	Datum	   *rules = palloc(Max(score->nfired, 1) * sizeof(Datum));
	Interval	wait = {.time = score->wait % USECS_PER_DAY, .day = score->wait / USECS_PER_DAY};
	Datum		values[EVENT_COLUMNS];
	bool		nulls[EVENT_COLUMNS] = {false};

	for (int f = 0; f < score->nfired; f++)
		rules[f] = CStringGetTextDatum(rs->rules[score->fired[f]].expr.name);
	values[0] = CStringGetTextDatum(ra_key_text(&rs->fs, row));
	values[1] = TimestampTzGetDatum(row->time);
	values[2] = Int32GetDatum(score->score);
	values[3] = CStringGetTextDatum(ra_decision_names[score->decision]);
	values[4] = PointerGetDatum(construct_array(rules, score->nfired, TEXTOID, -1, false,
												TYPALIGN_INT));
	values[5] = JsonbPGetDatum(ra_score_features(rs, false));
	values[6] = IntervalPGetDatum(&wait);
	nulls[6] = score->wait == 0;
	tuplestore_putvalues(test->result->setResult, test->result->setDesc, values, nulls);
}

/*
 * Emit a row of backtest_models() for each model: (event_key, event_time, decision, fraud, model,
 * version, probability, inputs)
 */
static void
put_models(const RaRow *row, const RaScore *score, void *arg)
{
	RaBacktest *test = arg;
	const RaRuleSet *rs = test->history.rs;
	Datum		values[MODEL_COLUMNS];
	bool		nulls[MODEL_COLUMNS] = {false};
	RaLabel		label = ra_backtest_label(test);

	values[0] = CStringGetTextDatum(ra_key_text(&rs->fs, row));
	values[1] = TimestampTzGetDatum(row->time);
	values[2] = CStringGetTextDatum(ra_decision_names[score->decision]);
	values[3] = BoolGetDatum(label == RA_FRAUD);
	nulls[3] = label == RA_UNLABELLED;
	for (const RaModel *model = rs->models; model < rs->models + rs->nmodels; model++)
	{
		int			n = (int) model->compiled->ninputs;
		Datum	   *inputs = palloc(n * sizeof(Datum));
		bool	   *missing = palloc(n * sizeof(bool));

		for (int i = 0; i < n; i++)
		{
			inputs[i] = Float8GetDatum(ra_model_inputs(rs, model)[i]);
			missing[i] = isnan(DatumGetFloat8(inputs[i]));
		}
		values[4] = CStringGetTextDatum(model->name);
		values[5] = Int32GetDatum(model->version);
		values[6] = Float8GetDatum(ra_model_says(rs, model));
		values[7] = PointerGetDatum(construct_md_array(inputs, missing, 1, &n, (int[]) {1},
													   FLOAT8OID, sizeof(float8), FLOAT8PASSBYVAL,
													   TYPALIGN_DOUBLE));
		nulls[6] = nulls[7] = ra_model_error(rs, model) != NULL;
		tuplestore_putvalues(test->result->setResult, test->result->setDesc, values, nulls);
	}
}
