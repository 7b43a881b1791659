/*
 * fuzz_model.c
 *	  libFuzzer target for model files of all formats.
 *
 * Memory in proportion to a file's length must be enough.  What is accepted must give finite
 * numbers, and the same for a row alone as in a batch.
 */
#include <math.h>
#include <string.h>

#include "core/model/json.h"
#include "core/model/model.h"
#include "../unit/pool.h"

int			LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void
use(const RaCompiledModel *model)
{
	static const double some[] = {0, NAN, 1, -0.7, 3e38, 0.4, -2};
	size_t		n = model->ninputs;
	double	   *inputs = pool_allocate(RA_MODEL_BATCH * n * sizeof(double));
	double	   *contributions = pool_allocate(n * sizeof(double));
	double		margins[RA_MODEL_BATCH];

	for (size_t i = 0; i < RA_MODEL_BATCH * n; i++)
		inputs[i] = some[i % 7];
	ra_model_margins(model, inputs, RA_MODEL_BATCH, margins,
					 pool_allocate(ra_model_work_size(model)));
	for (size_t i = 0; i < 7; i++)
		if (!isfinite(margins[i]) || margins[i] != ra_model_margin(model, inputs + i * n) ||
			isnan(ra_model_probability(model, margins[i])))
			abort();
	ra_model_explain(model, inputs, contributions);
	for (size_t i = 0; i < n; i++)
	{
		uint32_t	input = (uint32_t) i;

		if (!isfinite(contributions[i]) ||
			(ra_model_input_kind(model, input) == RA_INPUT_TEXT &&
			 ra_model_code(model, input, ra_model_category(model, input, 0)) != 0))
			abort();
	}
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	RaModelFile file;
	const char *text;
	bool		too_deep;

	pool_reset(POOL_FOR(size));
	text = ra_model_from_ubjson(data, size, pool_allocate, &file);
	if (text == NULL)
		text = memcpy(pool_allocate(size + 1), data, size);
	else if (ra_json_check(text, &too_deep) != NULL)
		abort();
	if (ra_model_read(text, pool_allocate, &file))
	{
		pool_left = SIZE_MAX;
		use(file.model);
	}
	else if (file.fault == RA_MODEL_OK || file.fault == RA_MODEL_NO_MEMORY)
		abort();
	pool_reset(0);
	return 0;
}
