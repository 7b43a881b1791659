/*
 * model_rows.c
 *	  Microseconds of CPU time per row: our trees, libxgboost, and the same trees compiled as C.
 *
 * Usage: model_rows MODEL.json ROWS.csv ROUNDS.  Prints a line for each round, with a column for
 * each Way.  All margins must be the same.
 */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include <xgboost/c_api.h>

#include "core/model/model.h"

#define INPUTS 24
#define MAX_ROWS 16384
#define SECONDS 0.3

typedef enum Way
{
	OURS, OURS_BATCH, OURS_PORTABLE, COMPILED, LIBRARY, LIBRARY_BATCH, OURS_SHAP, LIBRARY_SHAP, WAYS
} Way;

extern float compiled_margin(const float *x);

static double doubles[MAX_ROWS * INPUTS];
static float floats[MAX_ROWS * INPUTS];
static double expected[MAX_ROWS];
static RaModelFile file;
static BoosterHandle booster;
static void *work;

static void
require(bool ok, const char *message)
{
	if (ok)
		return;
	fprintf(stderr, "model_rows: %s %s\n", message, XGBGetLastError());
	exit(1);
}

static void *
allocate(size_t size)
{
	return calloc(1, size + 1);
}

/* what: 1 for margins, 4 for contributions */
static void
ask_library(size_t row, int n, int what, double *margins)
{
	DMatrixHandle matrix;
	const float *result = NULL;
	bst_ulong	len;

	require(XGDMatrixCreateFromMat(floats + row * INPUTS, n, INPUTS, NAN, &matrix) == 0 &&
			XGBoosterPredict(booster, matrix, what, 0, 0, &len, &result) == 0, "no prediction");
	for (int i = 0; i < n; i++)
		margins[i] = result[i];
	XGDMatrixFree(matrix);
}

/* Returns how many rows it has done */
static int
step(Way way, size_t row, double *out)
{
	const double *inputs = doubles + row * INPUTS;
	int			n = way < OURS_SHAP ? RA_MODEL_BATCH : 1;

	if (way == OURS_BATCH || way == OURS_PORTABLE)
		ra_trees_margins((const void *) file.model->body, inputs, n, out, work, way == OURS_BATCH);
	else if (way == LIBRARY_BATCH || way == LIBRARY_SHAP)
		ask_library(row, n, way == LIBRARY_SHAP ? 4 : 1, out);
	else if (way == OURS_SHAP)
		ra_model_explain(file.model, inputs, out);
	for (int i = 0; i < n && way < OURS_SHAP; i++)
	{
		if (way == OURS)
			out[i] = ra_model_margin(file.model, inputs + (size_t) i * INPUTS);
		else if (way == COMPILED)
			out[i] = compiled_margin(floats + (row + i) * INPUTS);
		else if (way == LIBRARY)
			ask_library(row + i, 1, 1, out + i);
		require(out[i] == expected[row + i], "margins differ");
	}
	return n;
}

int
main(int argc, char **argv)
{
	FILE	   *model = argc == 4 ? fopen(argv[1], "r") : NULL;
	FILE	   *rows = argc == 4 ? fopen(argv[2], "r") : NULL;
	char	   *text = NULL;
	size_t		room = 0;
	size_t		n = 0;

	require(model && rows && getdelim(&text, &room, '\0', model) > 0, "cannot read the files");
	require(ra_model_read(text, allocate, &file), file.detail);
	require(XGBoosterCreate(NULL, 0, &booster) == 0 && XGBoosterLoadModel(booster, argv[1]) == 0 &&
			XGBoosterSetParam(booster, "nthread", "1") == 0, "cannot load the model");
	work = allocate(ra_model_work_size(file.model));
	for (; n < (size_t) MAX_ROWS * INPUTS && fscanf(rows, "%lf,", &doubles[n]) == 1; n++)
		floats[n] = (float) doubles[n];
	n = n / INPUTS / RA_MODEL_BATCH * RA_MODEL_BATCH;
	require(n > 0, "too few rows");
	ask_library(0, (int) n, 1, expected);

	for (int round = 0; round < atoi(argv[3]); round++)
	{
		for (Way way = 0; way < WAYS; way++)
		{
			double		out[RA_MODEL_BATCH];
			clock_t		began = clock();
			size_t		done = 0;

			while ((double) (clock() - began) < SECONDS * CLOCKS_PER_SEC)
				done += step(way, done % n, out);
			printf("%g ", 1e6 * (double) (clock() - began) / CLOCKS_PER_SEC / (double) done);
		}
		printf("\n");
	}
	return 0;
}
