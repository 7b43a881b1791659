/*
 * model.c
 *	  Scoring and explaining inputs with a compiled model.
 */
#include <math.h>

#include "core/model/model_read.h"

static inline const RaTrees *
trees_of(const RaCompiledModel *model)
{
	return model->format == RA_MODEL_LOGISTIC ? NULL : (const void *) model->body;
}

static inline bool
needs_preparing(const RaCompiledModel *model)
{
	return model->encodings != 0 || model->float_inputs;
}

/* Return the number that the trees get for an input */
static double
prepare_input(const RaCompiledModel *model, size_t i, double x)
{
	if (model->encodings != 0)
	{
		const RaEncoding *encoding = PART_OF(model, RaEncoding, model->encodings) + i;

		if (encoding->kind == RA_INPUT_NUMBER && encoding->ncategories > 0)
			x = ra_code_of_number(model, encoding, x);
	}
	return model->float_inputs ? (float) x : x;
}

/* Return n rows as the trees get them: either "inputs" itself, or "buffer" after filling it */
static inline const double *
prepare_rows(const RaCompiledModel *model, const double *inputs, size_t n, double *buffer)
{
	if (!needs_preparing(model))
		return inputs;
	for (size_t first = 0; first < n * model->ninputs; first += model->ninputs)
		for (size_t i = 0; i < model->ninputs; i++)
			buffer[first + i] = prepare_input(model, i, inputs[first + i]);
	return buffer;
}

int
ra_model_bad_input(const RaCompiledModel *model, const double *inputs)
{
	const RaTrees *trees = trees_of(model);
	double		buffer[RA_MODEL_MAX_INPUTS];

	inputs = prepare_rows(model, inputs, 1, buffer);
	for (uint32_t i = 0; i < model->ninputs; i++)
		if (trees != NULL ? !ra_trees_takes(trees, inputs[i]) : fabs(inputs[i]) > RA_LOGISTIC_MAX)
			return (int) i;
	return -1;
}

double
ra_model_margin(const RaCompiledModel *model, const double *inputs)
{
	size_t		n = model->ninputs;
	double		buffer[RA_MODEL_MAX_INPUTS];
	double		sum = 0;

	if (trees_of(model) != NULL)
		return ra_trees_margin(trees_of(model), prepare_rows(model, inputs, 1, buffer));
	for (size_t i = 0; i < n; i++)
		sum += model->body[i] * (isnan(inputs[i]) ? model->body[n + i] : inputs[i]);
	return sum + model->body[2 * n];
}

/* exp(LN_2 * x) replaces exp2(x), which rounds differently on x86 and ARM */
#define LN_2 0.6931471805599453

double
ra_model_probability(const RaCompiledModel *model, double margin)
{
	const RaCalibration *calibration = PART_OF(model, RaCalibration, model->calibration);
	double		p;

	if (model->link == RA_LINK_LOGISTIC)
		p = 1 / (1 + exp(-model->slope * margin));
	else
		p = fmin(fmax(model->link == RA_LINK_ISOLATION ? exp(LN_2 * margin) : margin, 0), 1);
	if (model->calibration == 0)
		return p;

	/* XGBoost's probability is a float, and a steep calibration magnifies its rounding */
	if (model->format == RA_MODEL_XGBOOST && model->link == RA_LINK_LOGISTIC)
		p = 1 / (1 + expf((float) (-model->slope * margin)));
	return ra_calibrate(calibration, calibration->of_margin ? margin : p);
}

/* The scratch space begins with the prepared rows, if there are any */
static size_t
prepared_size(const RaCompiledModel *model)
{
	return needs_preparing(model) ? sizeof(double) * RA_MODEL_BATCH * model->ninputs : 0;
}

size_t
ra_model_work_size(const RaCompiledModel *model)
{
	return trees_of(model) != NULL ? prepared_size(model) + ra_trees_work_size(trees_of(model)) : 0;
}

void
ra_model_margins(const RaCompiledModel *model, const double *inputs, uint32_t n, double *margins,
				 void *work)
{
	if (trees_of(model) != NULL)
		ra_trees_margins(trees_of(model), prepare_rows(model, inputs, n, work), n, margins,
						 (char *) work + prepared_size(model), true);
	else
		for (size_t i = 0; i < n; i++)
			margins[i] = ra_model_margin(model, inputs + i * model->ninputs);
}

/* For logistic regression, a contribution is relative to the input's imputed value */
void
ra_model_explain(const RaCompiledModel *model, const double *inputs, double *contributions)
{
	size_t		n = model->ninputs;
	double		buffer[RA_MODEL_MAX_INPUTS];

	if (trees_of(model) != NULL)
		ra_trees_explain(trees_of(model), prepare_rows(model, inputs, 1, buffer), contributions);
	else
		for (size_t i = 0; i < n; i++)
			contributions[i] = isnan(inputs[i]) ? 0 :
				model->body[i] * (inputs[i] - model->body[n + i]);
}
