/*
 * model_logistic.c
 *	  Reader for logistic regression models, in the JSON format that doc/exact/models.md describes.
 */
#include <math.h>
#include <string.h>

#include "core/model/model_read.h"

enum
{
	FEATURES, COEF, IMPUTE, INTERCEPT, LINK, NMEMBERS
};

static bool read_by_name(const RaModelReader *r, const char *what, const char *object,
						 double *numbers);
static bool read_number(const RaModelReader *r, const char *what, const char *value, double *x);

bool
ra_read_logistic(const RaModelReader *r, const char *root)
{
	static const char *const names[] = {"features", "coef", "impute", "intercept", "link"};
	const char *members[NMEMBERS];
	size_t		n;
	double	   *body;

	ra_json_members(root, NMEMBERS, names, members);
	if (members[LINK] != NULL && !ra_json_is(members[LINK], "logit"))
		return ra_read_other(r, "link", members[LINK], "That of logistic regression is logit.");
	n = ra_json_length(members[FEATURES]);
	if (!ra_read_limit(r, "inputs", n, RA_MODEL_MAX_INPUTS) ||
		!ra_read_names(r, "features", members[FEATURES], n) ||
		!ra_read_begin_model(r, RA_MODEL_LOGISTIC, (uint32_t) n, (2 * n + 1) * sizeof(double)))
		return false;
	body = r->file->model->body;
	return read_by_name(r, "coef", members[COEF], body) &&
		(members[IMPUTE] == NULL || read_by_name(r, "impute", members[IMPUTE], body + n)) &&
		read_number(r, "intercept", members[INTERCEPT], body + 2 * n);
}

/* Read an object that has exactly one number for each input, keyed by the input's name */
static bool
read_by_name(const RaModelReader *r, const char *what, const char *object, double *numbers)
{
	static const char hint[] = "It needs one number for each name of \"features\", as in "
		"{\"amount\": 0.01}.";
	uint32_t	n = r->file->model->ninputs;
	char	  **names = r->file->names;
	const char *key;

	if (*object != '{')
		return ra_read_refuse(r, RA_MODEL_DAMAGED, hint, "\"%s\" is no object.", what);
	for (uint32_t i = 0; i < n; i++)
		numbers[i] = NAN;
	for (const char *at = object; ra_json_next(&at, &key); at = ra_json_skip(at))
	{
		const char *name = ra_read_string(r, what, key);
		uint32_t	i = 0;

		if (name == NULL)
			return false;
		while (i < n && strcmp(names[i], name) != 0)
			i++;
		if (i == n || !isnan(numbers[i]))
			return ra_read_refuse(r, RA_MODEL_DAMAGED, hint, "\"%s\" has one too many: \"%.63s\".",
								  what, name);
		if (!read_number(r, what, at, &numbers[i]))
			return false;
	}
	for (uint32_t i = 0; i < n; i++)
		if (isnan(numbers[i]))
			return ra_read_refuse(r, RA_MODEL_DAMAGED, hint, "\"%s\" lacks \"%.63s\".", what,
								  names[i]);
	return true;
}

static bool
read_number(const RaModelReader *r, const char *what, const char *value, double *x)
{
	const char *at = value;

	return (ra_read_double(r, what, &at, x) && fabs(*x) <= RA_LOGISTIC_MAX) ||
		ra_read_wrong(r, what, value);
}
