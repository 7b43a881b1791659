/*
 * test_model.c
 *	  Tests of src/core/model/model*.c: the files in test/models give the same predictions as the
 *	  libraries that trained them, and damaged files are rejected.  An optional argument names
 *	  another directory of such files.
 */
#define _POSIX_C_SOURCE 200809L	/* NOLINT(bugprone-reserved-identifier) */

#include <glob.h>
#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "core/model/model.h"
#include "pool.h"

#define INPUTS 4

static glob_t models;
static RaModelFile file;

static char *
slurp(const char *path)
{
	FILE	   *stream = fopen(path, "rb");
	char	   *text = NULL;
	size_t		room = 0;

	assert_non_null(stream);
	assert_true(getdelim(&text, &room, '\0', stream) > 0);
	fclose(stream);
	return text;
}

static RaModelFault
read_model(const char *text)
{
	bool		read;

	pool_reset(POOL_FOR(strlen(text)));
	read = ra_model_read(text, pool_allocate, &file);
	assert_int_equal(read, file.fault == RA_MODEL_OK);
	return file.fault;
}

/* Read a file with the option that load_model() records for LightGBM's categories */
static RaModelFault
read_as_loaded(const char *text)
{
	size_t		size = strlen(text) + 100;
	char	   *stored = malloc(size);
	RaModelFault fault;

	assert_non_null(stored);
	snprintf(stored, size, RA_MODEL_OPTIONS "{\"categories\": true}\n%s", text);
	fault = read_model(stored);
	free(stored);
	return fault;
}

/* Read the next word of a case as a category, and return its code */
static double
read_category(char **at, uint32_t input)
{
	char		word[100];
	int			len;

	assert_int_equal(sscanf(*at, "%99s%n", word, &len), 1);
	*at += len;
	return ra_model_code(file.model, input, word);
}

/* How many cases come out otherwise */
static int
count_wrong(const char *model_path)
{
	char		path[1000];
	char	   *cases;
	int			wrong = 0;
	void	   *work = pool_allocate(ra_model_work_size(file.model));

	snprintf(path, sizeof(path), "%.*s.cases", (int) (strrchr(model_path, '.') - model_path),
			 model_path);
	cases = slurp(path);
	for (char *at = cases; at[1] != '\0';)
	{
		double		line[2 * INPUTS + 2];
		double		parts[INPUTS];
		double		margin;
		double		in_batch;
		double		apart = 0;

		for (int i = 0; i < 2 * INPUTS + 2; i++)
		{
			bool		text = i < INPUTS &&
				ra_model_input_kind(file.model, (uint32_t) i) == RA_INPUT_TEXT;

			line[i] = text ? read_category(&at, (uint32_t) i) : strtod(at, &at);
		}
		ra_model_margins(file.model, line, 1, &in_batch, work);
		margin = ra_model_margin(file.model, line);
		ra_model_explain(file.model, line, parts);
		for (int i = 0; i < INPUTS; i++)
			apart += fabs(parts[i] - line[INPUTS + 2 + i]);
		if (!(margin == line[INPUTS] && margin == in_batch && apart < 1e-4 &&
			  fabs(ra_model_probability(file.model, margin) - line[INPUTS + 1]) < 1e-7) &&
			wrong++ == 0)
			print_error("%s: margin %.17g for %.17g, contributions %g apart\n", path, margin,
						line[INPUTS], apart);
	}
	free(cases);
	return wrong;
}

static void
libraries_agree(void **state)
{
	int			wrong = 0;

	(void) state;
	for (size_t i = 0; i < models.gl_pathc; i++)
	{
		const char *path = models.gl_pathv[i];
		char	   *text = slurp(path);
		bool		refused = strstr(path, "refused") != NULL;

		if (read_as_loaded(text) != (refused ? RA_MODEL_UNSUPPORTED : RA_MODEL_OK))
			fail_msg("%s: fault %d: %s", path, (int) file.fault, file.detail);
		wrong += refused ? 0 : count_wrong(path);
		free(text);
	}
	assert_int_equal(wrong, 0);
}

static void
ubjson_is_converted(void **state)
{
	static const char path[] = "../models/xgboost-3.4.2-binary.ubj";
	static unsigned char bytes[20000];
	FILE	   *stream = fopen(path, "rb");
	size_t		len;
	const char *json;

	(void) state;
	assert_non_null(stream);
	len = fread(bytes, 1, sizeof(bytes), stream);
	fclose(stream);
	pool_reset(POOL_FOR(len));
	for (size_t part = 0; part < len; part += 7)
		assert_null(ra_model_from_ubjson(bytes, part, pool_allocate, &file));
	json = ra_model_from_ubjson(bytes, len, pool_allocate, &file);
	assert_non_null(json);
	assert_true(ra_model_read(json, pool_allocate, &file));
	assert_int_equal(count_wrong(path), 0);
}

/* Read a LightGBM model of two inputs with these feature_infos and pandas_categorical */
static RaModelFault
read_pandas(const char *options, const char *infos, const char *lists)
{
	char		text[600];

	snprintf(text, sizeof(text),
			 "%stree\nnum_class=1\nmax_feature_idx=1\nobjective=binary sigmoid:1\n"
			 "feature_names=a b\nfeature_infos=%s\nTree=0\nnum_leaves=2\nsplit_feature=1\n"
			 "threshold=0.5\ndecision_type=2\nleft_child=-1\nright_child=-2\nleaf_value=3 4\n"
			 "leaf_count=1 1\ninternal_count=2\nend of trees\npandas_categorical:%s\n",
			 options, infos, lists);
	return read_model(text);
}

static void
lists_of_pandas_find_their_inputs(void **state)
{
	static const char options[] = RA_MODEL_OPTIONS "{\"categories\": true}\n";

	(void) state;
	assert_int_equal(read_pandas(options, "[0:1] [0:2]", "[[70, 50, 60]]"), RA_MODEL_OK);
	assert_true(ra_model_margin(file.model, (double[]) {0, 70}) == 3);
	assert_int_equal(file.guessed_input, 1);
	assert_int_equal(read_pandas(options, "-1:0:2 [0:1]", "[[70, 50, 60]]"), RA_MODEL_OK);
	assert_int_equal(file.guessed_input, 1);

	/* categorical_feature named the first input, or the second is a number with as many values */
	assert_int_equal(read_pandas(options, "-1:0:1 [0:2]", "[[70, 50, 60]]"), RA_MODEL_UNSUPPORTED);
	assert_int_equal(read_pandas(options, "-1:0:2 [0:2]", "[[70, 50, 60]]"), RA_MODEL_UNSUPPORTED);
	assert_int_equal(read_pandas(options, "[0:9] [0:2]", "[[70, 50, 60]]"), RA_MODEL_OK);
	assert_int_equal(file.guessed_input, 0);

	/* the types of the inputs will tell whether the strings are in the right place */
	assert_int_equal(read_pandas(options, "[0:1] [0:2]", "[[\"x\", \"y\", \"z\"]]"), RA_MODEL_OK);
	assert_int_equal(file.guessed_input, 0);

	assert_int_equal(read_pandas(options, "none [0:1]", "[[\"x\"], [true, false]]"), RA_MODEL_OK);
	assert_int_equal(ra_model_input_kind(file.model, 0), RA_INPUT_TEXT);
	assert_int_equal(read_pandas(options, "none [0:1]", "[[], null]"), RA_MODEL_OK);
	assert_int_equal(ra_model_input_kind(file.model, 0), RA_INPUT_IGNORED);
	assert_int_equal(read_pandas(options, "none -1:0:1", "[[true, false]]"), RA_MODEL_OK);
	assert_int_equal(ra_model_input_kind(file.model, 0), RA_INPUT_IGNORED);
	assert_true(ra_model_margin(file.model, (double[]) {0, 0}) == 4);
	assert_int_equal(read_pandas(options, "[0:2] [0:2]", "[[70, 50, 60]]"), RA_MODEL_UNSUPPORTED);
	assert_int_equal(read_pandas(options, "[0:9] [0:9]", "[[70, 50, 60]]"), RA_MODEL_DAMAGED);

	/* as version 0.2 has stored it */
	assert_int_equal(read_pandas("", "[0:1] [0:2]", "[[70, 50, 60]]"), RA_MODEL_OK);
	assert_true(ra_model_margin(file.model, (double[]) {0, 70}) == 4);
}

static void
categories_in_the_spelling_of_python_are_noticed(void **state)
{
	static const char options[] = RA_MODEL_OPTIONS "{\"categories\": true}\n";
	static const char *const noticed[] = {"[null, [\"AT\", \"nan\"]]", "[null, [\"7995.0\"]]",
	"[null, [\"False\"]]"};

	(void) state;
	for (size_t i = 0; i < 3; i++)
	{
		assert_int_equal(read_pandas(options, "", noticed[i]), RA_MODEL_OK);
		assert_int_equal(file.python_input, 2);
	}
	assert_int_equal(read_pandas(options, "", "[null, [\"true\", \"1.05\", \".0\"]]"), RA_MODEL_OK);
	assert_int_equal(file.python_input, 0);
}

static void
truncated_files_are_refused(void **state)
{
	(void) state;
	for (size_t i = 0; i < models.gl_pathc; i++)
	{
		char	   *text = slurp(models.gl_pathv[i]);
		const char *end = *text == '{' ? strrchr(text, '}') : strstr(text, "end of trees");

		for (long len = end - text; len >= 0; len -= 1 + len / 100)
		{
			char	   *part = strndup(text, (size_t) len);

			assert_int_equal(read_model(part), RA_MODEL_DAMAGED);
			free(part);
		}
		free(text);
	}
}

static void
memory_may_run_out(void **state)
{
	(void) state;
	for (size_t i = 0; i < models.gl_pathc; i++)
	{
		char	   *text = slurp(models.gl_pathv[i]);
		RaModelFault with_enough = read_model(text);
		size_t		limit = 0;

		do
		{
			pool_reset(limit);
			limit += 1 + limit / 4;
		} while (!ra_model_read(text, pool_allocate, &file) && file.fault == RA_MODEL_NO_MEMORY);
		assert_int_equal(file.fault, with_enough);
		free(text);
	}
}

static RaModelFault
read_stump(const char *last_input, const char *leaves, const char *left)
{
	char		text[500];

	snprintf(text, sizeof(text),
			 "tree\r\nnum_class=1\r\nmax_feature_idx=%s\r\nobjective=binary sigmoid:1\r\n"
			 "feature_names=a\r\nTree=0\r\nnum_leaves=%s\r\nsplit_feature=0\r\nthreshold=0.1\r\n"
			 "decision_type=2\r\nleft_child=%s\r\nright_child=-2\r\nleaf_value=3 4\r\n"
			 "leaf_count=1 1\r\ninternal_count=2\r\nend of trees", last_input, leaves, left);
	return read_model(text);
}

static void
counts_are_not_believed(void **state)
{
	(void) state;
	assert_int_equal(read_stump("0", "2", "-1"), RA_MODEL_OK);
	assert_true(ra_model_margin(file.model, (double[]) {0.1}) == 3);
	assert_true(ra_model_margin(file.model, (double[]) {nextafter(0.1, 1)}) == 4);
	assert_int_equal(read_stump("2147483647", "2", "-1"), RA_MODEL_TOO_LARGE);
	assert_int_equal(read_stump("0", "2147483647", "-1"), RA_MODEL_TOO_LARGE);
	assert_int_equal(read_stump("0", "99999999999999999999", "-1"), RA_MODEL_DAMAGED);
	assert_int_equal(read_stump("0", "30000", "-1"), RA_MODEL_DAMAGED);
	assert_int_equal(read_stump("0", "1", "-1"), RA_MODEL_DAMAGED);
	assert_int_equal(read_stump("0", "2", "-2147483648"), RA_MODEL_DAMAGED);
	assert_int_equal(read_stump("0", "2", "0"), RA_MODEL_DAMAGED);
}

static void
names_may_have_escapes(void **state)
{
	(void) state;
	assert_int_equal(read_model("{\"features\": [\"\\u00e4\\\"\\u20ac\\ud83d\\udcb3\"], "
								"\"coef\": {\"ä\\\"€💳\": 2}, \"intercept\": 1}"), RA_MODEL_OK);
	assert_string_equal(file.names[0], "ä\"€💳");
	assert_true(ra_model_margin(file.model, (double[]) {3}) == 7);
}

int
main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(libraries_agree),
		cmocka_unit_test(ubjson_is_converted),
		cmocka_unit_test(lists_of_pandas_find_their_inputs),
		cmocka_unit_test(categories_in_the_spelling_of_python_are_noticed),
		cmocka_unit_test(truncated_files_are_refused),
		cmocka_unit_test(memory_may_run_out),
		cmocka_unit_test(counts_are_not_believed),
		cmocka_unit_test(names_may_have_escapes),
	};
	char		pattern[1000];

	snprintf(pattern, sizeof(pattern), "%s/*.model", argc > 1 ? argv[1] : "../models");
	if (glob(pattern, 0, NULL, &models) != 0)
		return 1;
	return cmocka_run_group_tests(tests, NULL, NULL);
}
