/*
 * impact.c
 *	  rule_variants(): backtests of conditions that are not rules yet.
 *
 * One pass over the events serves all conditions.  Only those that may hold are evaluated.
 * A few go through the sieve (sieve.c).  Many have a predicate index of their own
 * (rules/score/guard.c), so that the thresholds of one feature share a binary search.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "funcapi.h"
#include "port/pg_bitutils.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/tuplestore.h"

#include "backtest/kept/kept.h"
#include "backtest/replay/sieve.h"
#include "base/compat.h"
#include "features/eval/trial.h"
#include "rules/load/loader.h"
#include "rules/load/rules/condition.h"
#include "rules/score/guard.h"

#define COLUMNS 11				/* result columns of rule_variants() */
#define MAX_VARIANTS 200

/* With more conditions than this, the predicate index is used instead of the sieve */
#define MOST_SIEVED 16

typedef struct Candidate
{
	ExprState  *condition;
	int64		errors;			/* number of events for which the condition raised an error */
	RaTally		fired;
	RaTally		added;			/* the events in "fired" that the present rules approve */
} Candidate;

typedef struct Impact
{
	RaBacktest	test;
	RaTally		all;
	int			ncandidates;
	Candidate  *candidates;
	RaRuleSet	index;			/* a rule set with the conditions as rules, for its predicate index */
	List	   *sieved;			/* the conditions' RaSieveNodes, if "index" is not used */

	/* the current event */
	const uint64 *possible;		/* bitmap of the candidates that may hold for the event */
	int			nwords;
	uint64		passed;			/* storage for "possible", if the sieve has computed it */
	int			current;		/* index of the candidate that is being evaluated */
	int			nfired;
	int			fired[MAX_VARIANTS];	/* indexes of the candidates that hold for the event */
} Impact;

PG_FUNCTION_INFO_V1(ra_rule_variants);

static void run(FunctionCallInfo fcinfo, const Datum *conditions, const bool *missing, int n);
static void build_index(Impact *impact);
static void try_conditions(const RaRow *row, const RaScore *score, void *arg);
static void try_remaining(Impact *impact);
static void count_conditions(const RaRow *row, const RaScore *score, void *arg);
static void put_candidate(const Impact *impact, const Candidate *candidate, Datum condition);


/*
 * rule_variants(stream text, conditions text[], from_time timestamptz, to_time timestamptz,
 * label text, label_delay interval, amount text, kept text, new_columns boolean)
 */
Datum
ra_rule_variants(PG_FUNCTION_ARGS)
{
	Datum	   *conditions;
	bool	   *missing;
	int			n;

	if (PG_ARGISNULL(1))
		ereport(ERROR,
				(errcode(ERRCODE_NULL_VALUE_NOT_ALLOWED),
				 errmsg("conditions must not be null")));
	deconstruct_array(PG_GETARG_ARRAYTYPE_P(1), TEXTOID, -1, false, TYPALIGN_INT, &conditions,
					  &missing, &n);
	if (n > MAX_VARIANTS)
		ereport(ERROR,
				(errcode(ERRCODE_PROGRAM_LIMIT_EXCEEDED),
				 errmsg("there are too many conditions"),
				 errdetail("There are %d; at most %d are possible.", n, MAX_VARIANTS),
				 errhint("Pass them in several calls.")));
	run(fcinfo, conditions, missing, n);
	PG_RETURN_NULL();
}

static void
run(FunctionCallInfo fcinfo, const Datum *conditions, const bool *missing, int n)
{
	Impact		impact = {.ncandidates = n, .candidates = palloc0(Max(n, 1) * sizeof(Candidate))};
	RaBacktest *test = &impact.test;

	InitMaterializedSRF(fcinfo, 0);
	ra_backtest_begin(test, fcinfo, ra_backtest_stream(fcinfo), 2);
	ra_backtest_use_kept(test, fcinfo, 2, 7);
	ra_backtest_read_label(test, fcinfo, 4);
	if (!PG_ARGISNULL(8) && !PG_GETARG_BOOL(8))
		ra_backtest_use_no_rules(test);
	ra_backtest_prepare(test);
	for (int i = 0; i < n; i++)
	{
		if (missing[i])
			ereport(ERROR,
					(errcode(ERRCODE_NULL_VALUE_NOT_ALLOWED),
					 errmsg("condition must not be null")));
		impact.candidates[i].condition =
			ra_backtest_condition(test, TextDatumGetCString(conditions[i]));
	}
	ra_backtest_compile_label(test);
	build_index(&impact);
	ra_replay(&test->history, try_conditions, count_conditions, &impact);
	for (int i = 0; i < n; i++)
		put_candidate(&impact, &impact.candidates[i], conditions[i]);
}

/* Prepare the sieve, and a rule set for ra_guard_candidates() that reads the stream's slots */
static void
build_index(Impact *impact)
{
	RaRuleSet  *index = &impact->index;
	const RaHistory *history = &impact->test.history;
	RaSieve    *sieve = ra_sieve(&history->rs->fs, history->deferred);

	index->fs = history->rs->fs;
	index->fs.cxt = impact->test.cxt;
	index->nrules = impact->ncandidates;
	index->rules = palloc0(index->nrules * sizeof(RaRule));
	for (int i = 0; i < index->nrules; i++)
	{
		RaRule	   *rule = &index->rules[i];

		rule->expr.name = "condition";
		rule->condition = impact->candidates[i].condition;
		rule->guard = ra_guard_find(rule->condition->expr);
		rule->features = ra_features_used(history->rs, rule->condition);
		if (index->nrules <= MOST_SIEVED && history->rs->nmodels == 0)
			impact->sieved = lappend(impact->sieved, ra_sieve_add(sieve, rule->condition->expr));
	}
}

/* Find the conditions that hold.  As in a rule, an error means that a condition does not fire. */
static void
try_conditions(const RaRow *row, const RaScore *score, void *arg)
{
	Impact	   *impact = arg;
	MemoryContext cxt = CurrentMemoryContext;
	volatile bool done = false;

	impact->current = impact->nfired = 0;
	impact->possible = NULL;
	if (ra_guard_is_blind(impact->test.history.rs))
		impact->possible = ra_guard_all(&impact->index, &impact->nwords);
	else if (impact->sieved != NIL)
	{
		impact->passed = ra_sieve_candidates(impact->sieved);
		impact->possible = &impact->passed;
		done = impact->passed == 0;
	}
	else
		ra_deferred_store_all(impact->test.history.deferred);
	while (!done)
	{
		PG_TRY();
		{
			if (impact->possible == NULL)
				impact->possible = ra_guard_candidates(&impact->index, &impact->nwords);
			try_remaining(impact);
			done = true;
		}
		PG_CATCH();
		{
			RaFailure	failure;

			ra_trial_failed(&failure, cxt);

			/*
			 * If the error came from the predicate index, evaluate all conditions; otherwise count it for the current
			 * one.
			 */
			if (impact->possible == NULL)
				impact->possible = ra_guard_all(&impact->index, &impact->nwords);
			else
				impact->candidates[impact->current++].errors++;
		}
		PG_END_TRY();
	}
}

/* Evaluate the possible conditions from impact->current on */
static void
try_remaining(Impact *impact)
{
	while (impact->current < impact->ncandidates)
	{
		uint64		rest = impact->possible[impact->current / 64] >> (impact->current % 64);
		bool		isnull;

		if (rest == 0)
		{
			impact->current += 64 - impact->current % 64;
			continue;
		}
		impact->current += pg_rightmost_one_pos64(rest);
		ra_deferred_store(impact->test.history.deferred,
						  impact->index.rules[impact->current].features);
		if (ra_condition_holds(impact->test.history.rs,
							   impact->candidates[impact->current].condition, &isnull))
			impact->fired[impact->nfired++] = impact->current;
		impact->current++;
	}
}

static void
count_conditions(const RaRow *row, const RaScore *score, void *arg)
{
	Impact	   *impact = arg;
	const RaBacktest *test = &impact->test;
	RaLabel		label = ra_backtest_label(test);
	Datum		amount = (Datum) 0;

	ra_tally_add(test, &impact->all, label, (Datum) 0);
	for (int i = 0; i < impact->nfired; i++)
	{
		Candidate  *c = &impact->candidates[impact->fired[i]];

		if (label == RA_FRAUD && amount == (Datum) 0)
			amount = ra_backtest_amount(test);
		ra_tally_add(test, &c->fired, label, amount);
		if (!ra_is_alert(score->decision))
			ra_tally_add(test, &c->added, label, (Datum) 0);
	}
}

/*
 * Emit (condition, events, fired, new_alerts, true_positives, false_positives, new_true_positives,
 * precision, recall, errors, amount_caught)
 */
static void
put_candidate(const Impact *impact, const Candidate *candidate, Datum condition)
{
	const RaBacktest *test = &impact->test;
	const RaTally *fired = &candidate->fired;
	Datum		values[COLUMNS] = {condition};
	bool		nulls[COLUMNS] = {false};

	values[1] = Int64GetDatum(impact->all.events);
	values[2] = Int64GetDatum(fired->events);
	values[3] = Int64GetDatum(candidate->added.events);
	values[4] = Int64GetDatum(fired->frauds);
	values[5] = Int64GetDatum(fired->legitimate);
	values[6] = Int64GetDatum(candidate->added.frauds);
	nulls[4] = nulls[5] = nulls[6] = test->label == NULL;
	nulls[3] = test->history.unlike_live;
	nulls[6] |= nulls[3];
	values[7] = ra_share(fired->frauds, fired->frauds + fired->legitimate, &nulls[7]);
	values[8] = ra_share(fired->frauds, impact->all.frauds, &nulls[8]);
	values[9] = Int64GetDatum(candidate->errors);
	values[10] = ra_tally_amount(test, fired, &nulls[10]);
	tuplestore_putvalues(test->result->setResult, test->result->setDesc, values, nulls);
}
