/*
 * training.c
 *	  training_data(): the inputs that a model would have got for each past event, and its label.
 *
 * The inputs are parsed and converted by the code that does so for a loaded model, so a model is
 * trained on the values that it will see live.  An event for which an input fails would get no
 * score from the model, and is left out.
 */
#include "postgres.h"

#include <math.h>

#include "access/xact.h"
#include "catalog/pg_type.h"
#include "funcapi.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/float.h"
#include "utils/memutils.h"
#include "utils/timestamp.h"
#include "utils/tuplestore.h"

#include "backtest/kept/kept.h"
#include "base/compat.h"
#include "rules/load/features/models.h"
#include "rules/load/rules/condition.h"

#define COLUMNS 5

/* One value for each input, as the elements of an array */
typedef struct Elements
{
	Datum	   *values;
	bool	   *nulls;
} Elements;

typedef struct Training
{
	RaBacktest	test;
	int			ninputs;
	RaInput    *inputs;
	bool		any_category;

	/* the current event */
	MemoryContext event_cxt;
	Elements	numbers;
	Elements	categories;
	int			current;		/* the input that is being evaluated; ninputs if none has failed */
	RaFailure	failure;

	int64		left_out;		/* number of events for which an input has failed */
	char	   *first_failure;
} Training;

PG_FUNCTION_INFO_V1(ra_training_data);

static void compile_inputs(Training *training, ArrayType *array);
static Elements make_elements(int n);
static void try_inputs(const RaRow *row, const RaScore *score, void *arg);
static void compute_input(Training *training, int i);
static void put_event(const RaRow *row, const RaScore *score, void *arg);


/*
 * training_data(stream text, inputs text[], label text, label_delay interval,
 * from_time timestamptz, to_time timestamptz, kept text)
 */
Datum
ra_training_data(PG_FUNCTION_ARGS)
{
	Training	training = {0};
	RaBacktest *test = &training.test;
	RaHistory  *history = &test->history;

	InitMaterializedSRF(fcinfo, 0);
	ra_backtest_begin(test, fcinfo, ra_backtest_stream(fcinfo), 4);
	if (PG_ARGISNULL(1))
		ereport(ERROR,
				(errcode(ERRCODE_NULL_VALUE_NOT_ALLOWED),
				 errmsg("inputs must not be null")));
	ra_backtest_use_kept(test, fcinfo, 4, 6);
	ra_backtest_read_label_only(test, fcinfo, 2);
	ra_backtest_prepare(test);
	compile_inputs(&training, PG_GETARG_ARRAYTYPE_P(1));
	ra_backtest_compile_label(test);

	/* end the period one label delay before now, since the labels of later events are not known yet */
	if (history->delay > 0)
		history->to = Min(history->to, GetCurrentTransactionStartTimestamp() - history->delay + 1);
	history->to = Max(history->to, MIN_TIMESTAMP);

	training.event_cxt = AllocSetContextCreate(CurrentMemoryContext, "risk_alert training event",
											   ALLOCSET_DEFAULT_SIZES);
	ra_replay(history, try_inputs, put_event, &training);
	if (training.left_out > 0)
		ereport(WARNING,
				(errmsg_plural("%lld event is left out, because an input failed",
							   "%lld events are left out, because an input failed",
							   (unsigned long) training.left_out, (long long) training.left_out),
				 errdetail("%s", training.first_failure),
				 errhint("A model would fail for such an event too. Make the input NULL instead, "
						 "as in a / NULLIF(b, 0).")));
	PG_RETURN_NULL();
}

static void
compile_inputs(Training *training, ArrayType *array)
{
	Datum	   *texts;
	bool	   *missing;
	int			n;

	deconstruct_array(array, TEXTOID, -1, false, TYPALIGN_INT, &texts, &missing, &n);
	if (n == 0)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("there are no inputs"),
				 errhint("Name columns, features or expressions, as for "
						 "risk_alert.load_model().")));
	if (n > RA_MODEL_MAX_INPUTS)
		ereport(ERROR,
				(errcode(ERRCODE_PROGRAM_LIMIT_EXCEEDED),
				 errmsg("there are too many inputs"),
				 errdetail("There are %d; a model can have at most %d.", n, RA_MODEL_MAX_INPUTS)));
	training->ninputs = n;
	training->inputs = palloc0(n * sizeof(RaInput));
	training->numbers = make_elements(n);
	training->categories = make_elements(n);
	for (int i = 0; i < n; i++)
	{
		if (missing[i])
			ereport(ERROR,
					(errcode(ERRCODE_NULL_VALUE_NOT_ALLOWED),
					 errmsg("input %d is NULL", i + 1),
					 errhint("One that is always missing is 'NULL::float8'.")));
		ra_backtest_input(&training->test, TextDatumGetCString(texts[i]), i + 1,
						  &training->inputs[i]);
		training->any_category |= training->inputs[i].category;
	}
}

/* Return n elements that are all null */
static Elements
make_elements(int n)
{
	return (Elements) {palloc0(n * sizeof(Datum)), memset(palloc(n), true, n)};
}

/* Compute the inputs from the row as it was live, that is, before its label was known */
static void
try_inputs(const RaRow *row, const RaScore *score, void *arg)
{
	Training   *training = arg;
	MemoryContext caller = CurrentMemoryContext;

	MemoryContextReset(training->event_cxt);
	MemoryContextSwitchTo(training->event_cxt);
	PG_TRY();
	{
		for (training->current = 0; training->current < training->ninputs; training->current++)
			compute_input(training, training->current);
	}
	PG_CATCH();
	{
		ra_trial_failed(&training->failure, training->event_cxt);
	}
	PG_END_TRY();
	MemoryContextSwitchTo(caller);
}

static void
compute_input(Training *training, int i)
{
	RaInput    *input = &training->inputs[i];
	bool		isnull;
	Datum		value = ra_condition_value(training->test.history.rs, input->expr, &isnull);
	double		number;

	if (input->category)
	{
		training->categories.nulls[i] = isnull;
		if (!isnull)
			training->categories.values[i] = CStringGetTextDatum(ra_input_text(input, value));
		return;
	}
	number = isnull ? get_float8_nan() : ra_input_number(input, value);
	if (isinf(number))
		ereport(ERROR,
				(errcode(ERRCODE_NUMERIC_VALUE_OUT_OF_RANGE),
				 errmsg("the value is infinite")));
	training->numbers.nulls[i] = isnan(number);
	training->numbers.values[i] = Float8GetDatum(number);
}

/* Emit (event_key, event_time, label, inputs, categories), or count the event as left out */
static void
put_event(const RaRow *row, const RaScore *score, void *arg)
{
	Training   *training = arg;
	const RaBacktest *test = &training->test;
	const char *key = ra_key_text(&test->history.rs->fs, row);
	int			lower = 1;
	RaLabel		label;
	Datum		values[COLUMNS] = {0};
	bool		nulls[COLUMNS] = {false};

	if (training->current < training->ninputs)
	{
		if (training->left_out++ == 0)
			training->first_failure =
				MemoryContextStrdup(test->cxt,
									psprintf("The first is event %s, where input %d (%s) "
											 "failed: %s.",
											 key, training->current + 1,
											 training->inputs[training->current].text,
											 training->failure.message));
		return;
	}
	label = ra_backtest_label(test);
	values[0] = CStringGetTextDatum(key);
	values[1] = TimestampTzGetDatum(row->time);
	values[2] = BoolGetDatum(label == RA_FRAUD);
	nulls[2] = label == RA_UNLABELLED;
	values[3] = PointerGetDatum(construct_md_array(training->numbers.values,
												   training->numbers.nulls, 1, &training->ninputs,
												   &lower, FLOAT8OID, sizeof(float8),
												   FLOAT8PASSBYVAL, TYPALIGN_DOUBLE));
	nulls[4] = !training->any_category;
	if (training->any_category)
		values[4] = PointerGetDatum(construct_md_array(training->categories.values,
													   training->categories.nulls, 1,
													   &training->ninputs, &lower, TEXTOID, -1,
													   false, TYPALIGN_INT));
	tuplestore_putvalues(test->result->setResult, test->result->setDesc, values, nulls);
}
