/*
 * model_categories.c
 *	  The categories of a model's inputs: storing their values, and finding their codes.
 *
 * Trees know a category only by its code, which is its position in the list that training used.  A
 * value that is not in the list is a missing input.
 */
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "core/model/model_read.h"

static bool is_spelled_by_python(const char *category);
static bool write_categories(const RaModelReader *r, const RaCategoryList *list,
							 RaCategory *categories, size_t *text_offset);
static int	compare_numbers(const void *a, const void *b);
static int	compare_texts(const void *a, const void *b);

RaCodeSet *
ra_read_set(const RaModelReader *r, size_t n)
{
	RaCodeSet  *set = NULL;

	*r->ncodes += n;
	if (ra_read_limit(r, "categories in its splits", *r->ncodes, RA_MAX_CODES))
		set = ra_read_allocate(r, sizeof(RaCodeSet) + n * sizeof(uint32_t));
	if (set != NULL)
		set->n = (uint32_t) n;
	return set;
}

bool
ra_read_category_list(const RaModelReader *r, const char *name, const char *array,
					  RaCategoryList *list)
{
	const char *at = array;

	if (array == NULL || *array != '[')
		return ra_read_wrong(r, name, array);
	list->n = (uint32_t) ra_json_length(array);
	list->numbers = ra_read_allocate(r, list->n * sizeof(double));
	list->texts = ra_read_allocate(r, list->n * sizeof(char *));
	if (list->numbers == NULL || list->texts == NULL)
		return false;
	for (uint32_t i = 0; ra_json_next(&at, NULL); i++, at = ra_json_skip(at))
	{
		RaInputKind kind = *at == '"' ? RA_INPUT_TEXT : RA_INPUT_NUMBER;
		const char *number = *at == 't' ? "1" : *at == 'f' ? "0" : at;

		if (i > 0 && kind != list->kind)
			return ra_read_refuse(r, RA_MODEL_UNSUPPORTED, "Train it with one type per column.",
								  "The categories of an input are partly text and partly numbers.");
		list->kind = kind;
		if (kind == RA_INPUT_TEXT)
			list->texts[i] = ra_read_string(r, name, at);
		else if (!ra_read_double(r, name, &number, &list->numbers[i]) || isnan(list->numbers[i]))
			return ra_read_wrong(r, name, at);
		if (r->file->fault != RA_MODEL_OK)
			return false;
	}
	return true;
}

bool
ra_read_encodings(const RaModelReader *r, const RaCategoryList *lists)
{
	RaCompiledModel *model = r->file->model;
	size_t		ninputs = model->ninputs;
	size_t		total = 0;
	size_t		bytes = 0;
	size_t		offset;
	size_t		text_offset;

	for (uint32_t i = 0; i < ninputs; i++)
	{
		uint32_t	n = lists != NULL ? lists[i].n : 0;

		if (n == 0 && r->file->coded_input == 0 && ra_trees_by_category((void *) model->body, i))
			r->file->coded_input = (int) i + 1;
		total += n;
		for (uint32_t k = 0; k < n && lists[i].kind == RA_INPUT_TEXT; k++)
		{
			bytes += strlen(lists[i].texts[k]) + 1;
			if (r->file->python_input == 0 && is_spelled_by_python(lists[i].texts[k]))
			{
				r->file->python_input = (int) i + 1;
				r->file->python_category = lists[i].texts[k];
			}
		}
	}
	if (lists == NULL)
		return true;
	if (!ra_read_limit(r, "categories", total, RA_MAX_CATEGORIES))
		return false;
	offset = ra_read_extend(r, ninputs * sizeof(RaEncoding) + total * sizeof(RaCategory) + bytes);
	if (offset == 0)
		return false;
	model = r->file->model;
	model->encodings = offset;
	offset += ninputs * sizeof(RaEncoding);
	text_offset = offset + total * sizeof(RaCategory);
	for (size_t i = 0; i < ninputs; i++)
	{
		PART_OF(model, RaEncoding, model->encodings)[i] =
			(RaEncoding) {lists[i].kind, lists[i].n, offset};
		if (!write_categories(r, &lists[i], PART_OF(model, RaCategory, offset), &text_offset))
			return false;
		offset += lists[i].n * sizeof(RaCategory);
	}
	return true;
}

/* Is this how str() writes a missing value, a boolean, or a whole number of type float? */
static bool
is_spelled_by_python(const char *category)
{
	static const char *const words[] = {"nan", "None", "<NA>", "NaT", "True", "False"};
	size_t		digits = strspn(category, "-0123456789");

	for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++)
		if (strcmp(category, words[i]) == 0)
			return true;
	return digits > 0 && strcmp(category + digits, ".0") == 0;
}

/* Store one input's categories in the order of their values, and advance *text_offset */
static bool
write_categories(const RaModelReader *r, const RaCategoryList *list, RaCategory *categories,
				 size_t *text_offset)
{
	bool		text = list->kind == RA_INPUT_TEXT;
	int			(*compare) (const void *, const void *) = text ? compare_texts : compare_numbers;
	const void **order = ra_read_allocate(r, list->n * sizeof(void *));

	if (order == NULL)
		return false;
	for (uint32_t i = 0; i < list->n; i++)
		order[i] = text ? (const void *) &list->texts[i] : (const void *) &list->numbers[i];
	qsort(order, list->n, sizeof(void *), compare);
	for (uint32_t i = 0; i < list->n; i++)
	{
		/* refuse categories that compare equal, such as two integers beyond 2^53 that round to the same double */
		if (i > 0 && compare(&order[i - 1], &order[i]) == 0)
			return ra_read_refuse(r, RA_MODEL_UNSUPPORTED, "Train it with these values as text.",
								  "Two categories of an input cannot be told apart.");
		if (text)
		{
			char	   *const *value = order[i];
			size_t		size = strlen(*value) + 1;

			categories[i] = (RaCategory) {0, *text_offset, (uint32_t) (value - list->texts)};
			memcpy(PART_OF(r->file->model, char, *text_offset), *value, size);
			*text_offset += size;
		}
		else
		{
			const double *value = order[i];

			categories[i] = (RaCategory) {*value, 0, (uint32_t) (value - list->numbers)};
		}
	}
	return true;
}

static int
compare_numbers(const void *a, const void *b)
{
	const double *x = *(const void *const *) a;
	const double *y = *(const void *const *) b;

	return (*x > *y) - (*x < *y);
}

static int
compare_texts(const void *a, const void *b)
{
	char	   *const *x = *(const void *const *) a;
	char	   *const *y = *(const void *const *) b;

	return strcmp(*x, *y);
}

RaInputKind
ra_model_input_kind(const RaCompiledModel *model, uint32_t input)
{
	return model->encodings == 0 ? RA_INPUT_NUMBER :
		PART_OF(model, RaEncoding, model->encodings)[input].kind;
}

/* Return the code of a text, or of a number if "text" is NULL; NaN if there is no such category */
static double
find_code(const RaCompiledModel *model, const RaEncoding *encoding, const char *text, double number)
{
	const RaCategory *categories = PART_OF(model, RaCategory, encoding->categories);
	uint32_t	low = 0;
	uint32_t	high = encoding->ncategories;

	while (low < high)
	{
		uint32_t	middle = (low + high) / 2;
		const RaCategory *category = &categories[middle];
		int			order = text != NULL ? strcmp(text, PART_OF(model, char, category->text)) :
			(number > category->number) - (number < category->number);

		if (order == 0)
			return category->code;
		if (order < 0)
			high = middle;
		else
			low = middle + 1;
	}

	/* a fraction such as 0.1 may be a real on one side and a double on the other */
	for (uint32_t i = low - (low > 0); text == NULL && i <= low && i < encoding->ncategories; i++)
	{
		double		category = categories[i].number;

		if (number != floor(number) && category != floor(category) &&
			(float) number == (float) category)
			return categories[i].code;
	}
	return NAN;
}

double
ra_code_of_number(const RaCompiledModel *model, const RaEncoding *encoding, double x)
{
	return isnan(x) ? x : find_code(model, encoding, NULL, x);
}

double
ra_model_code(const RaCompiledModel *model, uint32_t input, const char *category)
{
	return find_code(model, PART_OF(model, RaEncoding, model->encodings) + input, category, 0);
}

const char *
ra_model_category(const RaCompiledModel *model, uint32_t input, double code)
{
	const RaEncoding *encoding = PART_OF(model, RaEncoding, model->encodings) + input;
	const RaCategory *categories = PART_OF(model, RaCategory, encoding->categories);

	for (uint32_t i = 0; i < encoding->ncategories; i++)
		if (categories[i].code == code)
			return PART_OF(model, char, categories[i].text);
	return NULL;
}
