/*
 * tune.c
 *	  Reads a sample of past events, and fits the thresholds of rules to it (core/tune/fit.c).
 *
 * sql/install/quality/tune_rules.sql splits the rules into conditions and thresholds, builds the
 * query that returns the sample, and applies the result.
 */
#include "postgres.h"

#include <math.h>

#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "funcapi.h"
#include "miscadmin.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/memutils.h"

#include "core/tune/fit.h"

#define ROWS_PER_FETCH 1000

/*
 * With fewer than LEAST_FRAUDS frauds, labels are ignored.  With at least CONCLUSIVE_FRAUDS, the fit to the frauds
 * is accepted even if it turns every rule off.
 */
#define LEAST_FRAUDS 10
#define CONCLUSIVE_FRAUDS 100

/* An event's amount.  The fitted rules are compared with a simple threshold on the amount. */
typedef struct Amount
{
	double		value;
	double		weight;			/* number of events that the sampled event stands for */
} Amount;

typedef struct Sample
{
	RaFit		fit;
	Size		room;			/* allocated length of fit.events and of "amounts" */
	Size	   *rule_room;		/* for each rule, the allocated length of its array of events */
	Amount	   *amounts;		/* the amount of each event */
	int			ninputs;		/* length of the array that the query returns for each event */
	double		weight;			/* total weight of all events */
	double		frauds;			/* total weight of the frauds */
} Sample;

PG_FUNCTION_INFO_V1(ra_fit_rules);

static void read_rules(Sample *sample, ArrayType *counts, ArrayType *strict, ArrayType *originals);
static void read_events(Sample *sample, const char *query);
static void add_event(Sample *sample, const Datum *row);
static Datum make_result(FunctionCallInfo fcinfo, Sample *sample, bool labelled);
static int	compare_amounts(const void *a, const void *b);

static void
check_interrupts(void)
{
	CHECK_FOR_INTERRUPTS();
}

/*
 * _fit_rules(query text, counts int[], strict bool[], originals float8[], share float8)
 *
 * Fit the rules' thresholds to the events that the query returns.  "counts" has each rule's number of thresholds.
 * "strict" and "originals" describe all thresholds in order.  The query returns each event's weight, whether the
 * event is a fraud, whether it is recent, and an array.  The array has the amount, and then for each rule 1 if the
 * rule's other conditions hold, followed by the values that the rule compares with its thresholds.
 */
Datum
ra_fit_rules(PG_FUNCTION_ARGS)
{
	Sample		sample = {.fit = {.share = PG_GETARG_FLOAT8(4), .check_interrupts = check_interrupts}};
	bool		labelled = false;

	read_rules(&sample, PG_GETARG_ARRAYTYPE_P(1), PG_GETARG_ARRAYTYPE_P(2), PG_GETARG_ARRAYTYPE_P(3));
	read_events(&sample, TextDatumGetCString(PG_GETARG_DATUM(0)));
	if (sample.frauds >= LEAST_FRAUDS)
		ra_fit_to_frauds(&sample.fit);
	for (int r = 0; r < sample.fit.nrules; r++)
		labelled |= sample.fit.rules[r].on || sample.frauds >= CONCLUSIVE_FRAUDS;
	if (!labelled)
		ra_fit_to_budget(&sample.fit);
	return make_result(fcinfo, &sample, labelled);
}

static void
require(bool condition)
{
	if (!condition)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("the arguments of _fit_rules() do not fit together")));
}

static int
count_elements(ArrayType *array)
{
	require(!array_contains_nulls(array));
	return ArrayGetNItems(ARR_NDIM(array), ARR_DIMS(array));
}

/* Set up the sample's rules and thresholds from the arguments of _fit_rules() */
static void
read_rules(Sample *sample, ArrayType *counts, ArrayType *strict, ArrayType *originals)
{
	RaFit	   *fit = &sample->fit;
	int			n = count_elements(strict);
	RaThreshold *thresholds = palloc0((n + 1) * sizeof(RaThreshold));
	int			used = 0;

	fit->nrules = count_elements(counts);
	require(n == count_elements(originals) && fit->nrules <= PG_UINT16_MAX);
	for (int t = 0; t < n; t++)
	{
		double		original = ((double *) ARR_DATA_PTR(originals))[t];

		/* the fit works on discrete levels; a threshold between two levels gets the lower one */
		thresholds[t] = (RaThreshold) {((bool *) ARR_DATA_PTR(strict))[t], Max(ra_level_of(original, false), 1)};
	}
	fit->rules = palloc0((fit->nrules + 1) * sizeof(RaFitRule));
	sample->rule_room = palloc0((fit->nrules + 1) * sizeof(Size));
	for (int r = 0; r < fit->nrules; r++)
	{
		int			count = ((int32 *) ARR_DATA_PTR(counts))[r];

		require(count >= 0 && count <= n - used);
		fit->rules[r] = (RaFitRule) {count, thresholds + used, 0, palloc(0), palloc(0)};
		used += count;
	}
	fit->events = palloc(0);
	sample->amounts = palloc(0);
	sample->ninputs = 1 + fit->nrules + used;
}

/* Run the query, and add each of its rows to the sample */
static void
read_events(Sample *sample, const char *query)
{
	static const Oid types[] = {FLOAT8OID, BOOLOID, BOOLOID, FLOAT8ARRAYOID};
	MemoryContext cxt = AllocSetContextCreate(CurrentMemoryContext, "risk_alert sample", ALLOCSET_DEFAULT_SIZES);
	Portal		portal;

	SPI_connect();
	portal = SPI_cursor_open_with_args(NULL, query, 0, NULL, NULL, NULL, true, 0);
	require(portal->tupDesc->natts == lengthof(types));
	for (int c = 0; c < (int) lengthof(types); c++)
		require(TupleDescAttr(portal->tupDesc, c)->atttypid == types[c]);
	for (SPI_cursor_fetch(portal, true, ROWS_PER_FETCH); SPI_processed > 0; SPI_cursor_fetch(portal, true, ROWS_PER_FETCH))
	{
		MemoryContext old = MemoryContextSwitchTo(cxt);

		for (uint64 i = 0; i < SPI_processed; i++)
		{
			Datum		row[lengthof(types)];
			bool		nulls[lengthof(types)];

			heap_deform_tuple(SPI_tuptable->vals[i], SPI_tuptable->tupdesc, row, nulls);
			require(memchr(nulls, true, sizeof(nulls)) == NULL);
			add_event(sample, row);
		}
		MemoryContextSwitchTo(old);
		MemoryContextReset(cxt);
		SPI_freetuptable(SPI_tuptable);
	}
	SPI_cursor_close(portal);
	SPI_finish();
	MemoryContextDelete(cxt);
}

/* Add a row of the query to the sample.  The arrays stay in their original memory context when they grow. */
static void
add_event(Sample *sample, const Datum *row)
{
	RaFit	   *fit = &sample->fit;
	RaFitEvent	event = {(float) DatumGetFloat8(row[0]), DatumGetBool(row[1]), DatumGetBool(row[2]), 0};
	Datum	   *inputs;
	bool	   *nulls;
	int			n;
	int			at = 1;

	deconstruct_array(DatumGetArrayTypeP(row[3]), FLOAT8OID, sizeof(float8), FLOAT8PASSBYVAL, TYPALIGN_DOUBLE,
					  &inputs, &nulls, &n);
	require(n == sample->ninputs && fit->nevents < PG_UINT32_MAX);
	if (fit->nevents == sample->room)
	{
		sample->room = 2 * sample->room + 1024;
		fit->events = repalloc_huge(fit->events, sample->room * sizeof(RaFitEvent));
		sample->amounts = repalloc_huge(sample->amounts, sample->room * sizeof(Amount));
	}
	for (RaFitRule *rule = fit->rules; rule < fit->rules + fit->nrules; at += 1 + rule++->nthresholds)
	{
		Size	   *room = &sample->rule_room[rule - fit->rules];

		if (nulls[at] || DatumGetFloat8(inputs[at]) != 1 || memchr(nulls + at + 1, true, rule->nthresholds) != NULL)
			continue;
		if (rule->nevents == *room)
		{
			*room += *room / 2 + 1024;
			rule->events = repalloc_huge(rule->events, *room * sizeof(uint32));
			rule->levels = repalloc_huge(rule->levels, *room * rule->nthresholds * sizeof(uint16));
		}
		for (int t = 0; t < rule->nthresholds; t++)
			rule->levels[rule->nevents * rule->nthresholds + t] =
				(uint16) ra_level_of(DatumGetFloat8(inputs[at + 1 + t]), rule->thresholds[t].strict);
		rule->events[rule->nevents++] = (uint32) fit->nevents;
	}
	sample->amounts[fit->nevents] = (Amount) {nulls[0] || isnan(DatumGetFloat8(inputs[0])) ? -INFINITY :
		DatumGetFloat8(inputs[0]), event.weight};
	fit->events[fit->nevents++] = event;
	sample->weight += event.weight;
	sample->frauds += event.fraud ? event.weight : 0;
}

/* Build the result row of _fit_rules().  "labelled" is true if the rules were fitted to frauds. */
static Datum
make_result(FunctionCallInfo fcinfo, Sample *sample, bool labelled)
{
	const RaFit *fit = &sample->fit;
	ArrayBuildState *on = initArrayResult(BOOLOID, CurrentMemoryContext, false);
	ArrayBuildState *rare = initArrayResult(BOOLOID, CurrentMemoryContext, false);
	ArrayBuildState *thresholds = initArrayResult(FLOAT8OID, CurrentMemoryContext, false);
	double		caught = 0;
	double		above = 0;
	double		amount = -INFINITY;
	TupleDesc	desc;

	for (const RaFitRule *rule = fit->rules; rule < fit->rules + fit->nrules; rule++)
	{
		accumArrayResult(on, BoolGetDatum(rule->on), false, BOOLOID, CurrentMemoryContext);
		accumArrayResult(rare, BoolGetDatum(rule->rare), false, BOOLOID, CurrentMemoryContext);
		for (const RaThreshold *t = rule->thresholds; t < rule->thresholds + rule->nthresholds; t++)
			accumArrayResult(thresholds, Float8GetDatum(ra_level_value(t->level)), !rule->on || t->level == t->original,
							 FLOAT8OID, CurrentMemoryContext);
	}
	for (size_t e = 0; e < fit->nevents; e++)
		caught += fit->events[e].fraud && fit->events[e].fired > 0 ? fit->events[e].weight : 0;
	qsort(sample->amounts, fit->nevents, sizeof(Amount), compare_amounts);
	for (size_t e = 0; e < fit->nevents && above <= fit->share * sample->weight; above += sample->amounts[e++].weight)
		amount = sample->amounts[e].value;
	(void) get_call_result_type(fcinfo, NULL, &desc);
	return HeapTupleGetDatum(heap_form_tuple(BlessTupleDesc(desc), (Datum[]) {
		makeArrayResult(on, CurrentMemoryContext), makeArrayResult(rare, CurrentMemoryContext),
		makeArrayResult(thresholds, CurrentMemoryContext), Float8GetDatum(amount),
		Float8GetDatum(sample->frauds), Float8GetDatum(caught), BoolGetDatum(labelled)
	}, (bool[]) {false, false, false, isinf(amount), false, false, false}));
}

/* Sort amounts in descending order */
static int
compare_amounts(const void *a, const void *b)
{
	double		x = ((const Amount *) a)->value;
	double		y = ((const Amount *) b)->value;

	return (x < y) - (x > y);
}
