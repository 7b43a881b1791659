/*
 * predict.c
 *	  Computes predictions from an event's columns and features; predict() and predict_rows().
 *
 * If an input fails or is infinite, the model has no prediction for that event.  Each rule that
 * uses the model then fails with the model's error, so that error counters and on_failure apply as
 * usual.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "executor/executor.h"
#include "funcapi.h"
#include "miscadmin.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/float.h"
#include "utils/jsonb.h"
#include "utils/memutils.h"
#include "utils/tuplestore.h"
#include "utils/varlena.h"

#include "base/arguments.h"
#include "base/guc.h"
#include "capture/stream.h"
#include "core/decimal.h"
#include "features/eval/identity.h"
#include "models/file.h"
#include "rules/api/assess.h"
#include "rules/load/features/models.h"
#include "rules/score/suspend.h"

PG_FUNCTION_INFO_V1(ra_predict);
PG_FUNCTION_INFO_V1(ra_predict_rows);

static void probe_inputs(RaRuleSet *rs, void *model);
static void try_inputs(RaRuleSet *rs, RaModel *model, double *values, RaFailure *failure);
static void compute_inputs(RaRuleSet *rs, RaModel *model, double *values);
static double numeric_as_double(Datum value);
static void check_inputs(const RaModel *model, const double *values);
static int	compare_contributions(const void *a, const void *b);
static void read_row(const RaModel *model, const JsonbValue *row, double *inputs);
static const RaModel *find_model(const char *stream, const char *name);

void
ra_models_take(RaRuleSet *rs, int place)
{
	for (int m = 0; m < rs->nmodels; m++)
		ra_model_take(rs, &rs->models[m], place);
}

/*
 * Compute a model's inputs for the event at index "place", or record their failure.  A timeout is retried once, as for
 * rules.  After risk_alert.rule_error_limit consecutive timeouts the inputs are no longer evaluated, provided that no
 * payer's values are the cause (suspend.c).
 */
void
ra_model_take(RaRuleSet *rs, RaModel *model, int place)
{
	double	   *values = model->values + (Size) place * model->compiled->ninputs;
	RaFailure  *failure = &model->failures[place];

	if (ra_rule_error_limit > 0 && model->timeouts >= ra_rule_error_limit)
	{
		*failure = (RaFailure) {ERRCODE_QUERY_CANCELED, true, "its inputs took too long too often",
		RA_ERROR_NOT_NOW};
		return;
	}
	try_inputs(rs, model, values, failure);
	if (failure->out_of_time)
		try_inputs(rs, model, values, failure);
	model->timeouts = failure->out_of_time ? model->timeouts + 1 : 0;
	if (failure->out_of_time && model->timeouts == ra_rule_error_limit && !model->challenger &&
		!ra_is_slow_for_any_event(rs, probe_inputs, model))
		model->timeouts = 0;
}

/* Compute a model's inputs, and ignore the result */
static void
probe_inputs(RaRuleSet *rs, void *model)
{
	compute_inputs(rs, model, palloc(((RaModel *) model)->compiled->ninputs * sizeof(double)));
}

static void
try_inputs(RaRuleSet *rs, RaModel *model, double *values, RaFailure *failure)
{
	MemoryContext cxt = CurrentMemoryContext;

	*failure = (RaFailure) {0};
	PG_TRY();
	{
		compute_inputs(rs, model, values);
	}
	PG_CATCH();
	{
		ra_trial_failed(failure, cxt);
	}
	PG_END_TRY();
}

static void
compute_inputs(RaRuleSet *rs, RaModel *model, double *values)
{
	ExprContext *econtext = rs->fs.econtext;
	MemoryContext old = MemoryContextSwitchTo(econtext->ecxt_per_tuple_memory);
	RaIdentity	save;

	ra_become_to_evaluate(model->owner, &rs->nature, &save);
	ra_evaluation_begin(&model->expr);
	for (uint32 i = 0; i < model->compiled->ninputs; i++)
	{
		RaInput    *input = &model->inputs[i];
		bool		isnull;
		Datum		value = ExecEvalExpr(input->expr, econtext, &isnull);

		if (isnull)
			values[i] = get_float8_nan();
		else if (input->category)
			values[i] = ra_model_encode(model->compiled, (int) i, ra_input_text(input, value));
		else
			values[i] = ra_input_number(input, value);
	}
	check_inputs(model, values);
	ra_evaluation_end();
	model->expr.hung = 0;
	ra_unbecome(&save);
	MemoryContextSwitchTo(old);
}

static double
numeric_as_double(Datum value)
{
	const struct varlena *number = PG_DETOAST_DATUM_PACKED(value);
	double		result;

	if (ra_decimal_to_double(VARDATA_ANY(number), VARSIZE_ANY_EXHDR(number), &result))
		return result;
	return DatumGetFloat8(DirectFunctionCall1(numeric_float8, value));
}

double
ra_input_number(const RaInput *input, Datum value)
{
	return input->numeric ? numeric_as_double(value) : DatumGetFloat8(value);
}

char *
ra_input_text(RaInput *input, Datum value)
{
	return OutputFunctionCall(&input->output, value);
}

static void
check_inputs(const RaModel *model, const double *values)
{
	int			i = ra_model_bad_input(model->compiled, values);

	if (i >= 0)
		ereport(ERROR,
				(errcode(ERRCODE_NUMERIC_VALUE_OUT_OF_RANGE),
				 errmsg("input %d is infinite or too large: %s", i + 1, model->inputs[i].text),
				 errhint("NULL and NaN stand for a missing input.")));
}

/* Compute the margins of n events.  Events whose inputs failed get meaningless values. */
void
ra_models_predict(RaRuleSet *rs, int n)
{
	for (RaModel *model = rs->models; model < rs->models + rs->nmodels; model++)
	{
		if (n == 1)
			model->margins[0] = ra_model_margin(model->compiled, model->values);
		else
			ra_model_margins(model->compiled, model->values, n, model->margins, model->work);
	}
}

void
ra_models_store(RaRuleSet *rs, int place)
{
	TupleTableSlot *slot = rs->fs.values;

	rs->model_place = place;
	rs->model_failed = false;
	for (int m = 0; m < rs->nmodels; m++)
	{
		const RaModel *model = &rs->models[m];
		bool		failed = ra_model_error(rs, model) != NULL;

		slot->tts_isnull[rs->fs.nfeatures + m] = failed;
		slot->tts_values[rs->fs.nfeatures + m] =
			Float8GetDatum(ra_model_probability(model->compiled, model->margins[place]));
		rs->model_failed |= failed && !model->challenger;
	}
}

void
ra_models_require(const RaRuleSet *rs, const Bitmapset *models)
{
	for (int m = -1; (m = bms_next_member(models, m)) >= 0;)
	{
		const RaFailure *failure = &rs->models[m].failures[rs->model_place];

		if (failure->message != NULL)
			ereport(ERROR,
					(errcode(failure->sqlerrcode),
					 errmsg("model \"%s\": %s", rs->models[m].name, failure->message)));
	}
}

RaContribution *
ra_model_contributions(const RaRuleSet *rs, const RaModel *model)
{
	int			n = (int) model->compiled->ninputs;
	double	   *margins = palloc(n * sizeof(double));
	RaContribution *all = palloc(n * sizeof(RaContribution));
	double		raised = 0;

	ra_model_explain(model->compiled, ra_model_inputs(rs, model), margins);
	for (int i = 0; i < n; i++)
		raised += Max(margins[i], 0);
	for (int i = 0; i < n; i++)
		all[i] = (RaContribution) {i, margins[i], margins[i] > 0 ? margins[i] / raised : 0};
	qsort(all, n, sizeof(RaContribution), compare_contributions);
	return all;
}

static int
compare_contributions(const void *a, const void *b)
{
	const RaContribution *x = a;
	const RaContribution *y = b;

	return x->margin != y->margin ? float8_cmp_internal(y->margin, x->margin) : x->input - y->input;
}

/* predict(stream text, model text, inputs float8[]): return a model's margin and probability for these inputs */
Datum
ra_predict(PG_FUNCTION_ARGS)
{
	const RaModel *model;
	Datum	   *elements;
	bool	   *missing;
	double	   *inputs;
	double		margin;
	int			n;
	Datum		values[2];
	bool		nulls[2] = {false};
	TupleDesc	desc;

	ra_refuse_null(fcinfo, 0, "stream");
	ra_refuse_null(fcinfo, 1, "model");
	ra_refuse_null(fcinfo, 2, "inputs");
	if (get_call_result_type(fcinfo, NULL, &desc) != TYPEFUNC_COMPOSITE)
		elog(ERROR, "return type must be a row type");
	deconstruct_array(PG_GETARG_ARRAYTYPE_P(2), FLOAT8OID, sizeof(float8), FLOAT8PASSBYVAL,
					  TYPALIGN_DOUBLE, &elements, &missing, &n);
	model = find_model(text_to_cstring(PG_GETARG_TEXT_PP(0)),
					   text_to_cstring(PG_GETARG_TEXT_PP(1)));
	if (n != model->compiled->ninputs)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("the model has %u inputs, not %d", model->compiled->ninputs, n),
				 errhint("The view risk_alert.models lists them. NULL is a missing one.")));
	inputs = palloc(n * sizeof(double));
	for (int i = 0; i < n; i++)
		inputs[i] = missing[i] ? get_float8_nan() : DatumGetFloat8(elements[i]);
	check_inputs(model, inputs);
	margin = ra_model_margin(model->compiled, inputs);
	values[0] = Float8GetDatum(margin);
	values[1] = Float8GetDatum(ra_model_probability(model->compiled, margin));
	PG_RETURN_DATUM(HeapTupleGetDatum(heap_form_tuple(BlessTupleDesc(desc), values, nulls)));
}

/* predict_rows(stream text, model text, rows jsonb): return row_number, margin and probability for each row */
Datum
ra_predict_rows(PG_FUNCTION_ARGS)
{
	ReturnSetInfo *result = (ReturnSetInfo *) fcinfo->resultinfo;
	const RaModel *model;
	Jsonb	   *rows;
	double	   *inputs;
	MemoryContext row_cxt;
	MemoryContext old;

	ra_refuse_null(fcinfo, 0, "stream");
	ra_refuse_null(fcinfo, 1, "model");
	ra_refuse_null(fcinfo, 2, "rows");
	rows = PG_GETARG_JSONB_P(2);
	InitMaterializedSRF(fcinfo, 0);
	model = find_model(text_to_cstring(PG_GETARG_TEXT_PP(0)),
					   text_to_cstring(PG_GETARG_TEXT_PP(1)));
	if (!JB_ROOT_IS_ARRAY(rows) || JB_ROOT_IS_SCALAR(rows))
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("rows must be a JSON array"),
				 errhint("Pass one array for each row, as in [[12.5, \"AT\"], [80, null]].")));
	inputs = palloc(model->compiled->ninputs * sizeof(double));
	row_cxt = AllocSetContextCreate(CurrentMemoryContext, "risk_alert row", ALLOCSET_DEFAULT_SIZES);
	old = MemoryContextSwitchTo(row_cxt);
	for (uint32 i = 0; i < JB_ROOT_COUNT(rows); i++)
	{
		Datum		values[3] = {Int64GetDatum((int64) i + 1)};
		bool		nulls[3] = {false};
		double		margin;

		CHECK_FOR_INTERRUPTS();
		read_row(model, getIthJsonbValueFromContainer(&rows->root, i), inputs);
		check_inputs(model, inputs);
		margin = ra_model_margin(model->compiled, inputs);
		values[1] = Float8GetDatum(margin);
		values[2] = Float8GetDatum(ra_model_probability(model->compiled, margin));
		tuplestore_putvalues(result->setResult, result->setDesc, values, nulls);
		MemoryContextReset(row_cxt);
	}
	MemoryContextSwitchTo(old);
	MemoryContextDelete(row_cxt);
	return (Datum) 0;
}

/* Convert a JSON array of input values to the numbers that the model gets */
static void
read_row(const RaModel *model, const JsonbValue *row, double *inputs)
{
	int			n = (int) model->compiled->ninputs;

	if (row->type != jbvBinary || !JsonContainerIsArray(row->val.binary.data) ||
		JsonContainerSize(row->val.binary.data) != n)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("each row must be an array of the model's %d inputs", n),
				 errhint("The view risk_alert.models lists them. null is a missing one.")));
	for (int i = 0; i < n; i++)
	{
		const JsonbValue *value = getIthJsonbValueFromContainer(row->val.binary.data, i);

		if (value->type == jbvBinary)
			ereport(ERROR,
					(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
					 errmsg("input %d of a row is an array or an object", i + 1),
					 errhint("Pass a number, a string, a boolean or null.")));
		if (value->type != jbvNull)
			ra_model_check_type(model->compiled, i, value->type == jbvString,
								model->inputs[i].text);
		if (value->type == jbvString)
			inputs[i] = ra_model_encode(model->compiled, i,
										pnstrdup(value->val.string.val, value->val.string.len));
		else if (value->type == jbvNumeric)
			inputs[i] = numeric_as_double(NumericGetDatum(value->val.numeric));
		else
			inputs[i] = value->type == jbvBool ? (double) value->val.boolean : get_float8_nan();
	}
}

/* Find a model by "name" or "name@version", first literally and then as an SQL identifier */
static const RaModel *
find_model(const char *stream, const char *name)
{
	const RaRuleSet *rs = ra_assess_ruleset(ra_stream_by_name(stream), RA_COMPLETE, stream);
	List	   *read = NIL;

	if (!SplitIdentifierString(pstrdup(name), ',', &read) || list_length(read) != 1)
		read = list_make1(pstrdup(name));
	for (int round = 0; round < 2; round++)
	{
		const char *wanted = round == 0 ? name : linitial(read);

		for (const RaModel *model = rs->models; model < rs->models + rs->nmodels; model++)
			if (strcmp(model->expr.name, wanted) == 0 ||
				strcmp(psprintf("%s@%d", model->name, model->version), wanted) == 0)
				return model;
		for (const RaProblem *p = rs->problems; p < rs->problems + rs->nproblems; p++)
			if (strcmp(p->kind, "model") == 0 && strcmp(p->name, wanted) == 0)
				ereport(ERROR,
						(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
						 errmsg("model \"%s\" cannot be computed: %s", wanted, p->error),
						 errhint("SELECT * FROM risk_alert.check_setup()")));
	}
	ereport(ERROR,
			(errcode(ERRCODE_UNDEFINED_OBJECT),
			 errmsg("stream \"%s\" has no model \"%s\" in use", stream, name),
			 errhint("SELECT model, version, status FROM risk_alert.models WHERE stream = %s",
					 quote_literal_cstr(stream))));
}
