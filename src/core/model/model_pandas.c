/*
 * model_pandas.c
 *	  Assigns the lists of LightGBM's pandas_categorical to the model's inputs.
 *
 * The file has one list for each categorical column of the data frame, in column order, but does
 * not say which columns these were.  feature_infos tells what training saw of each input: a list of
 * codes, a range of numbers (also for an ordered category), or nothing if the input was of no use.
 *
 * A file with an entry for every input leaves no doubt.  risk-alert-model writes such files, with
 * null for the inputs that have no categories.  For other files the columns must be inferred.
 *
 * Each pair of a list and an input gets a rating, and dynamic programming finds the assignments in
 * column order with the highest sum.  If these differ for an input that matters, the file is
 * refused.
 *
 * The best assignment is only the most likely one.  If it takes text for a number, or the reverse,
 * the check of the inputs' types refuses the model.  Any other mistake would go unnoticed, so two
 * more searches look for another assignment with the same types.  The file is refused if such an
 * assignment reaches equally high codes; any other one causes a warning.
 */
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "core/model/model_read.h"

/* Ratings.  One pair with a higher rating outweighs any number of pairs with a lower one. */
#define IMPOSSIBLE	(-(1 << 30))
#define FITS		0			/* score of an input that has whole numbers within the list's codes */
#define USELESS		1			/* score of an input of which nothing is known */
#define SAME_RANGE	(RA_MODEL_MAX_INPUTS + 1)	/* score if the input spans the first code to the last */
#define CODES		(SAME_RANGE * SAME_RANGE)	/* score if the input is categorical, with codes that the list has */

#define HINT "Load it with \"risk-alert-model load\" and its option --category."

/* What training saw of an input */
typedef struct Seen
{
	bool		useless;
	bool		categorical;
	double		min;
	double		max;
	bool		text;			/* true if the best assignment gives the input a list of strings */
} Seen;

typedef int32_t (*Rate) (const Seen *seen, const RaCategoryList *list);

static bool read_text_infos(const RaModelReader *r, const char *line, Seen *seen);
static bool read_json_infos(const RaModelReader *r, const char *object, Seen *seen);
static bool assign_lists(const RaModelReader *r, Seen *seen, const RaCategoryList *lists,
						 size_t nlists, RaCategoryList *by_input);

bool
ra_read_pandas(const RaModelReader *r, const char *array, const char *infos, bool json)
{
	const char *asked = ra_json_member(r->options, "categories");
	size_t		ninputs = r->file->model->ninputs;
	size_t		nlists = ra_json_length(array);
	RaCategoryList *lists;
	RaCategoryList *list;
	Seen	   *seen;

	/* version 0.2 accepted only files without categorical splits, and ignored their lists */
	if (nlists == 0 || (*r->ncodes == 0 && (asked == NULL || *asked != 't')))
		return ra_read_encodings(r, NULL);
	if (nlists > ninputs)
		return ra_read_wrong(r, "pandas_categorical", array);
	list = lists = ra_read_allocate(r, (nlists + ninputs) * sizeof(RaCategoryList));
	seen = ra_read_allocate(r, ninputs * sizeof(Seen));
	if (lists == NULL || seen == NULL)
		return false;
	for (const char *at = array; ra_json_next(&at, NULL); at = ra_json_skip(at), list++)
	{
		if (nlists == ninputs && *at == 'n')
			*list = (RaCategoryList) {.kind = RA_INPUT_NUMBER};
		else if (!ra_read_category_list(r, "pandas_categorical", at, list))
			return false;
		else if (list->n == 0 && nlists == ninputs &&
				 !ra_trees_by_category((void *) r->file->model->body, (uint32_t) (list - lists)))
			list->kind = RA_INPUT_IGNORED;	/* always missing in training, of whatever type */
	}
	if (nlists == ninputs)
		return ra_read_encodings(r, lists);
	return (json ? read_json_infos(r, infos, seen) : read_text_infos(r, infos, seen)) &&
		assign_lists(r, seen, lists, nlists, lists + nlists) &&
		ra_read_encodings(r, lists + nlists);
}

/* Read one word for each input: "none", "[min:max]" or "code:code:code" */
static bool
read_text_infos(const RaModelReader *r, const char *line, Seen *seen)
{
	const char *at = line;

	if (line == NULL)
		return ra_read_wrong(r, "feature_infos", NULL);
	for (Seen *last = seen + r->file->model->ninputs; seen < last; seen++)
	{
		const char *end;

		at += strspn(at, " \t");
		end = at + strcspn(at, " \t\r\n");
		if (at == end)
			return ra_read_wrong(r, "feature_infos", line);
		*seen = (Seen) {*at == 'n', *at != 'n' && *at != '[', INFINITY, -INFINITY, false};
		for (at += *at == '['; !seen->useless && at < end;)
		{
			char	   *after;
			double		x = strtod(at, &after);

			if (after == at || after > end)
				return ra_read_wrong(r, "feature_infos", line);
			seen->min = fmin(seen->min, x);
			seen->max = fmax(seen->max, x);
			at = after + (after < end);
		}
		at = end;
	}
	return true;
}

/* Read an object that has a member for each useful input, in any order: jsonb sorts them */
static bool
read_json_infos(const RaModelReader *r, const char *object, Seen *seen)
{
	static const char *const names[] = {"min_value", "max_value", "values"};
	uint32_t	n = r->file->model->ninputs;
	const char *key;

	if (object == NULL || *object != '{')
		return ra_read_wrong(r, "feature_infos", object);
	for (uint32_t i = 0; i < n; i++)
		seen[i].useless = true;
	for (const char *at = object; ra_json_next(&at, &key); at = ra_json_skip(at))
	{
		const char *name = ra_read_string(r, "feature_infos", key);
		const char *members[3];
		uint32_t	i = 0;

		while (name != NULL && i < n && strcmp(r->file->names[i], name) != 0)
			i++;
		if (name == NULL || i == n || !seen[i].useless)
			return ra_read_wrong(r, "feature_infos", key);
		ra_json_members(at, 3, names, members);
		seen[i].useless = false;
		seen[i].categorical = ra_json_length(members[2]) > 0;
		if (!ra_read_double(r, names[0], &members[0], &seen[i].min) ||
			!ra_read_double(r, names[1], &members[1], &seen[i].max))
			return false;
	}
	return true;
}

/* Rate the assumption that an input had this list of categories */
static int32_t
rate_likely(const Seen *seen, const RaCategoryList *list)
{
	if (seen->useless)
		return USELESS;
	if (!(seen->max < list->n))
		return IMPOSSIBLE;
	if (seen->categorical)
		return CODES;
	if (seen->min < 0 || seen->min != floor(seen->min) || seen->max != floor(seen->max))
		return IMPOSSIBLE;
	return seen->min == 0 && seen->max == list->n - 1 ? SAME_RANGE : FITS;
}

/* Rate so that all possible assignments in which the same inputs are text have the highest sum */
static int32_t
rate_possible(const Seen *seen, const RaCategoryList *list)
{
	if (seen->useless)
		return 0;
	if (rate_likely(seen, list) == IMPOSSIBLE || (list->kind == RA_INPUT_TEXT) != seen->text)
		return IMPOSSIBLE;
	return seen->text ? 1 : 0;
}

/* Like rate_possible(), but prefer the input whose values reach further into the list */
static int32_t
rate_reach(const Seen *seen, const RaCategoryList *list)
{
	int32_t		possible = rate_possible(seen, list);

	return possible == IMPOSSIBLE || seen->useless ? possible : (int32_t) fmax(seen->max, 0) + 1;
}

static inline int32_t
add_ratings(int32_t a, int32_t b)
{
	return a == IMPOSSIBLE || b == IMPOSSIBLE ? IMPOSSIBLE : a + b;
}

/*
 * Find the assignments with the highest sum.  Returns the first useful input, from 1, for which
 * they differ, or 0.  by_input, unless it is NULL, gets the list of each input that has one.
 *
 * best[i * (nlists + 1) + k] is set to the highest sum for the lists from k on and the inputs from
 * i on.  Its elements for k = nlists must be 0.
 */
static int
search(const Seen *seen, size_t ninputs, const RaCategoryList *lists, size_t nlists, Rate rate,
	   int32_t *best, RaCategoryList *by_input)
{
	size_t		width = nlists + 1;

	/* reached[k]: does a best assignment give exactly k lists to the inputs so far? */
	bool		reached[RA_MODEL_MAX_INPUTS + 1] = {true};

	for (size_t k = 0; k < nlists; k++)
		best[ninputs * width + k] = IMPOSSIBLE;
	for (size_t i = ninputs; i-- > 0;)
	{
		for (size_t k = 0; k < nlists; k++)
		{
			const int32_t *next = &best[(i + 1) * width + k];
			int32_t		taken = add_ratings(rate(&seen[i], &lists[k]), next[1]);

			best[i * width + k] = taken > next[0] ? taken : next[0];
		}
	}

	for (size_t i = 0; i < ninputs; i++)
	{
		bool		without = false;
		int			choices = 0;

		for (size_t k = width; k-- > 0;)
		{
			const int32_t *next = &best[(i + 1) * width + k];
			int32_t		sum = best[i * width + k];

			if (reached[k] && k < nlists && add_ratings(rate(&seen[i], &lists[k]), next[1]) == sum)
			{
				if (by_input != NULL)
					by_input[i] = lists[k];
				reached[k + 1] = true;
				choices++;
			}
			reached[k] = reached[k] && next[0] == sum;
			without |= reached[k];
		}
		if (!seen[i].useless && choices + without > 1)
			return (int) i + 1;
	}
	return 0;
}

/* Fill by_input with each input's list */
static bool
assign_lists(const RaModelReader *r, Seen *seen, const RaCategoryList *lists, size_t nlists,
			 RaCategoryList *by_input)
{
	size_t		ninputs = r->file->model->ninputs;
	int32_t    *best = ra_read_allocate(r, (ninputs + 1) * (nlists + 1) * sizeof(int32_t));
	RaCategoryList *by_reach = ra_read_allocate(r, ninputs * sizeof(RaCategoryList));
	int			disputed;

	if (best == NULL || by_reach == NULL)
		return false;
	disputed = search(seen, ninputs, lists, nlists, rate_likely, best, by_input);
	if (best[0] == IMPOSSIBLE)
		return ra_read_refuse(r, RA_MODEL_DAMAGED, NULL,
							  "Its \"pandas_categorical\" does not fit its \"feature_infos\".");
	for (size_t i = 0; i < ninputs; i++)
	{
		if (seen[i].useless)
			by_input[i] = (RaCategoryList) {.kind = RA_INPUT_IGNORED};
		seen[i].text = by_input[i].kind == RA_INPUT_TEXT;
	}
	r->file->guessed_input = search(seen, ninputs, lists, nlists, rate_possible, best, NULL);
	if (disputed == 0 && r->file->guessed_input > 0)
	{
		disputed = search(seen, ninputs, lists, nlists, rate_reach, best, by_reach);

		/* compare lists by their "numbers" pointers: every list has its own array, even a list of strings */
		for (size_t i = 0; disputed == 0 && i < ninputs; i++)
			if (!seen[i].useless && by_reach[i].numbers != by_input[i].numbers)
				disputed = (int) i + 1;
	}
	if (disputed > 0)
		return ra_read_refuse(r, RA_MODEL_UNSUPPORTED, HINT,
							  "It does not tell which of its lists of categories, if any, "
							  "belongs to input \"%.63s\".", r->file->names[disputed - 1]);
	return true;
}
