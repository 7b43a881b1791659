/*
 * model_read.c
 *	  Detecting the format of a model file, and parsing the elements common to all formats.
 *
 * Numbers are parsed by the C library.  This relies on LC_NUMERIC being "C", as it is in a server.
 */
#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/model/model_read.h"

#define SHOWN 40				/* maximum length of a value quoted in a message */

#define HINT_SAVE "Save it again, with save_model('model.json') of XGBoost or " \
	"save_model('model.txt') of LightGBM."

static bool read_file(const RaModelReader *r, const char *text);
static bool refuse_json(const RaModelReader *r, const char *text, const char *at, bool too_deep);
static int	shown_length(const char *value, const char *ends);
static bool end_number(const RaModelReader *r, const char *name, const char **at, const char *end);

bool
ra_model_read(const char *text, RaAllocate allocate, RaModelFile *file)
{
	size_t		ncodes = 0;
	RaModelReader r = {allocate, file, NULL, &ncodes};
	const char *calibration;

	memset(file, 0, sizeof(RaModelFile));
	if (!ra_read_limit(&r, "bytes", strlen(text), RA_MODEL_MAX_BYTES))
		return false;
	if (strncmp(text, RA_MODEL_OPTIONS "{", strlen(RA_MODEL_OPTIONS) + 1) == 0)
	{
		r.options = ra_read_json_line(&r, text + strlen(RA_MODEL_OPTIONS));
		if (r.options == NULL)
			return false;
		text += strcspn(text, "\r\n");
	}
	calibration = ra_json_member(r.options, "calibration");
	return read_file(&r, text) && (calibration == NULL || ra_read_calibration(&r, calibration));
}

/* Detect the format, and call its reader */
static bool
read_file(const RaModelReader *r, const char *text)
{
	static const char *const names[] = {"learner", "version", "tree_info", "coef", "format",
	"features_info"};
	const char *members[6];
	const char *root = text + strspn(text, " \t\r\n");
	const char *wrong;
	bool		too_deep;

	if (*root == '\0')
		return ra_read_refuse(r, RA_MODEL_DAMAGED, HINT_SAVE, "The file is empty.");
	if (strncmp(root, "tree", 4) == 0 && strchr(" \t\r\n", root[4]) != NULL)
		return ra_read_lightgbm_text(r, root);
	if (*root != '{')
		return ra_read_refuse(r, RA_MODEL_DAMAGED,
							  "Pass what save_model() has written, not the name of the file: "
							  "pg_read_binary_file('/path/model.json')",
							  "It is neither a JSON object nor a text of LightGBM: \"%.*s\".",
							  shown_length(root, "\r\n"), root);
	wrong = ra_json_check(root, &too_deep);
	if (wrong != NULL)
		return refuse_json(r, text, wrong, too_deep);

	ra_json_members(root, 6, names, members);
	if (members[0] != NULL)
		return ra_read_xgboost(r, members[0], members[1]);
	if (members[2] != NULL)
		return ra_read_lightgbm_json(r, root);
	if (members[3] != NULL)
		return ra_read_logistic(r, root);
	if (ra_json_is(members[4], "trees"))
		return ra_read_trees(r, root);
	if (members[5] != NULL)
		return ra_read_refuse(r, RA_MODEL_UNSUPPORTED, RA_HINT_CONVERT, "It is a CatBoost model.");
	return ra_read_refuse(r, RA_MODEL_DAMAGED, HINT_SAVE,
						  "It has no \"learner\" (XGBoost), \"tree_info\" (LightGBM), \"coef\" "
						  "(logistic regression) or \"format\": \"trees\".");
}

const char *
ra_read_json_line(const RaModelReader *r, const char *line)
{
	size_t		len = strcspn(line, "\r\n");
	char	   *copy = ra_read_allocate(r, len + 1);
	const char *wrong;
	bool		too_deep;

	if (copy == NULL)
		return NULL;
	wrong = ra_json_check(memcpy(copy, line, len), &too_deep);
	if (wrong == NULL)
		return copy + strspn(copy, " \t");
	(void) refuse_json(r, copy, wrong, too_deep);
	return NULL;
}

static bool
refuse_json(const RaModelReader *r, const char *text, const char *at, bool too_deep)
{
	if (too_deep)
		return ra_read_refuse(r, RA_MODEL_DAMAGED, HINT_SAVE,
							  "Its JSON is nested more than %d levels deep.", RA_JSON_MAX_DEPTH);
	if (*at == '\0')
		return ra_read_refuse(r, RA_MODEL_DAMAGED, HINT_SAVE, "The file ends too early.");
	return ra_read_refuse(r, RA_MODEL_DAMAGED, HINT_SAVE, "It is no JSON at byte %td: \"%.*s\".",
						  at - text + 1, shown_length(at, "\r\n"), at);
}

bool
ra_read_refuse(const RaModelReader *r, RaModelFault fault, const char *hint,
			   const char *format,...)
{
	va_list		args;

	if (r->file->fault != RA_MODEL_OK)
		return false;
	r->file->fault = fault;
	r->file->hint = hint;
	va_start(args, format);
	(void) vsnprintf(r->file->detail, sizeof(r->file->detail), format, args);
	va_end(args);
	for (char *p = r->file->detail; *p != '\0'; p++)
		if (*p < ' ' || *p > '~')
			*p = '?';
	return false;
}

static int
shown_length(const char *value, const char *ends)
{
	size_t		len = strcspn(value, ends);

	return len < SHOWN ? (int) len : SHOWN;
}

bool
ra_read_wrong(const RaModelReader *r, const char *name, const char *value)
{
	if (value == NULL)
		return ra_read_refuse(r, RA_MODEL_DAMAGED, NULL, "\"%s\" is missing.", name);
	return ra_read_refuse(r, RA_MODEL_DAMAGED, NULL,
						  "\"%s\" has a wrong value, or a wrong number of them, at: %.*s", name,
						  shown_length(value, "\r\n"), value);
}

bool
ra_read_other(const RaModelReader *r, const char *name, const char *value, const char *hint)
{
	if (value == NULL)
		return ra_read_refuse(r, RA_MODEL_DAMAGED, hint, "It names no %s.", name);
	value += *value == '"';
	return ra_read_refuse(r, RA_MODEL_UNSUPPORTED, hint, "Its %s is \"%.*s\".", name,
						  shown_length(value, "\",} \r\n"), value);
}

bool
ra_read_limit(const RaModelReader *r, const char *what, size_t n, size_t most)
{
	return n <= most ||
		ra_read_refuse(r, RA_MODEL_TOO_LARGE, "Train a smaller model.",
					   "It has %zu %s. At most %zu are possible.", n, what, most);
}

void *
ra_read_allocate(const RaModelReader *r, size_t size)
{
	void	   *memory = r->allocate(size);

	if (memory == NULL)
		(void) ra_read_refuse(r, RA_MODEL_NO_MEMORY, NULL, "There is no memory for it.");
	return memory;
}

/*
 * Check that a number was parsed and ends at a delimiter, and advance *at.  Leading white space is
 * rejected, because the C library would skip it and take a number from the next line.
 */
static bool
end_number(const RaModelReader *r, const char *name, const char **at, const char *end)
{
	if (end == *at || **at <= ' ' || strchr(", ]}\"\t\r\n", *end) == NULL)
		return ra_read_wrong(r, name, *at);
	*at = end;
	return true;
}

bool
ra_read_double(const RaModelReader *r, const char *name, const char **at, double *x)
{
	char	   *end = NULL;

	*x = *at != NULL ? strtod(*at, &end) : 0;
	return end_number(r, name, at, end);
}

bool
ra_read_float(const RaModelReader *r, const char *name, const char **at, float *x)
{
	char	   *end = NULL;

	*x = *at != NULL ? strtof(*at, &end) : 0;
	return end_number(r, name, at, end);
}

bool
ra_read_integer(const RaModelReader *r, const char *name, const char **at, int32_t *x)
{
	char	   *end = NULL;
	long long	value = *at != NULL ? strtoll(*at, &end, 10) : 0;

	*x = 0;
	if (*at == NULL || value < INT32_MIN || value > INT32_MAX)
		return ra_read_wrong(r, name, *at);
	if (end == *at && (strncmp(end, "true", 4) == 0 || strncmp(end, "false", 5) == 0))
	{
		value = *end == 't';
		end += 5 - value;
	}
	*x = (int32_t) value;
	return end_number(r, name, at, end);
}

bool
ra_read_count(const RaModelReader *r, const char *name, const char *value, uint32_t *count)
{
	const char *at = value != NULL && *value == '"' ? value + 1 : value;
	int32_t		x;

	*count = 0;
	if (!ra_read_integer(r, name, &at, &x) || x < 0)
		return ra_read_wrong(r, name, value);
	*count = (uint32_t) x;
	return true;
}

bool
ra_read_numbers(const RaModelReader *r, const char *name, const char *array, size_t n,
				double *numbers)
{
	if (n == 0 || ra_json_length(array) != n)
		return ra_read_wrong(r, name, array);
	for (const char *at = array; ra_json_next(&at, NULL); numbers++)
		if (!ra_read_double(r, name, &at, numbers) || !(fabs(*numbers) <= RA_LOGISTIC_MAX))
			return ra_read_wrong(r, name, array);
	return true;
}

char *
ra_read_string(const RaModelReader *r, const char *name, const char *value)
{
	char	   *text = NULL;

	if (*value == '"' || ra_read_wrong(r, name, value))
		text = ra_read_allocate(r, (size_t) (ra_json_skip(value) - value));
	if (text != NULL)
		ra_json_unquote(value, text);
	return text;
}

bool
ra_read_names(const RaModelReader *r, const char *name, const char *array, size_t n)
{
	char	  **names;

	if (n == 0 || ra_json_length(array) != n)
		return ra_read_wrong(r, name, array);
	names = r->file->names = ra_read_allocate(r, n * sizeof(char *));
	if (names == NULL)
		return false;
	for (const char *at = array; ra_json_next(&at, NULL); at = ra_json_skip(at))
	{
		*names = ra_read_string(r, name, at);
		if (*names++ == NULL)
			return false;
	}
	return true;
}

bool
ra_read_forest(const RaModelReader *r, size_t ntrees, RaForest *forest)
{
	if (ntrees == 0)
		return ra_read_refuse(r, RA_MODEL_DAMAGED, "Train it before you save it.",
							  "It has no trees.");
	if (!ra_read_limit(r, "inputs", forest->ninputs, RA_TREES_MAX_INPUTS) ||
		!ra_read_limit(r, "trees", ntrees, RA_TREES_MAX_TREES))
		return false;
	forest->ntrees = (uint32_t) ntrees;
	forest->trees = ra_read_allocate(r, ntrees * sizeof(RaTree));
	return forest->trees != NULL;
}

bool
ra_read_tree(const RaModelReader *r, size_t nnodes, RaTree *tree)
{
	if (nnodes == 0)
		return ra_read_refuse(r, RA_MODEL_DAMAGED, HINT_SAVE, "A tree has no nodes.");
	if (!ra_read_limit(r, "nodes in one tree", nnodes, RA_TREES_MAX_NODES))
		return false;
	tree->nnodes = (uint32_t) nnodes;
	tree->nodes = ra_read_allocate(r, nnodes * sizeof(RaTreeNode));
	return tree->nodes != NULL;
}

bool
ra_read_begin_model(const RaModelReader *r, RaModelFormat format, uint32_t ninputs, size_t size)
{
	size += sizeof(RaCompiledModel);
	r->file->model = ra_read_allocate(r, size);
	if (r->file->model != NULL)
		*r->file->model = (RaCompiledModel) {.size = size, .format = format, .ninputs = ninputs,
		.slope = 1};
	return r->file->model != NULL;
}

bool
ra_read_compile(const RaModelReader *r, RaModelFormat format, const RaForest *forest)
{
	const char *fault;
	size_t		size;
	const RaTrees *trees = ra_trees_build(forest, r->allocate, &size, &fault);

	if (trees == NULL && fault == NULL)
		return ra_read_refuse(r, RA_MODEL_NO_MEMORY, NULL, "There is no memory for it.");
	if (trees == NULL)
		return ra_read_refuse(r, RA_MODEL_DAMAGED, NULL, "%s", fault);
	if (!ra_read_begin_model(r, format, forest->ninputs, size))
		return false;
	memcpy(r->file->model->body, trees, size);
	r->file->model->ntrees = forest->ntrees;
	return true;
}

size_t
ra_read_extend(const RaModelReader *r, size_t size)
{
	size_t		offset = (r->file->model->size + 7) / 8 * 8;
	RaCompiledModel *larger = ra_read_allocate(r, offset + size);

	if (larger == NULL)
		return 0;
	r->file->model = memcpy(larger, r->file->model, r->file->model->size);
	larger->size = offset + size;
	return offset;
}
