/*
 * model_xgboost.c
 *	  Reader for the JSON model files of XGBoost 1, 2 and 3.
 *
 * Margins match Booster.predict() of the version that wrote the file.  Later major versions are
 * refused, because past versions have changed the meaning of files without changing their syntax.
 */
#include <math.h>

#include "core/model/model_read.h"

#define VERSION(major, minor, patch) (((uint64_t) (major) * 1000 + (minor)) * 1000 + (patch))

/* The first XGBoost version that keeps base_score at least CLAMP away from 0 and 1 */
#define CLAMPS_SINCE VERSION(3, 2, 0)
#define CLAMP 1e-6f

/* Codes of categories are below this number, up to which floats are exact */
#define CODE_LIMIT (1 << 24)

/* Members of "learner" */
enum
{
	PARAMETERS, OBJECTIVE, BOOSTER, FEATURE_NAMES, ATTRIBUTES, NPARTS
};

/* Members of a tree: arrays with one element per node */
enum
{
	LEFT, RIGHT, INPUT, MISSING_LEFT, VALUE, COVER, NARRAYS
};

/* Further members of a tree, which describe its categorical splits */
enum
{
	SPLIT_TYPE = NARRAYS, SET_NODES, SET_STARTS, SET_SIZES, SET_CODES, NMEMBERS
};

static const char *const array_names[] = {"left_children", "right_children", "split_indices",
	"default_left", "split_conditions", "sum_hessian", "split_type", "categories_nodes",
"categories_segments", "categories_sizes", "categories"};

static bool read_version(const RaModelReader *r, const char *array, uint64_t *version);
static bool read_optional(const RaModelReader *r, const char *object, const char *name,
						  uint32_t *count);
static bool read_parameters(const RaModelReader *r, const char *const *parts, uint64_t version,
							RaForest *forest);
static bool read_booster(const RaModelReader *r, const char *const *parts, uint64_t version,
						 RaForest *forest, const char **categories);
static bool read_tree(const RaModelReader *r, const char *object, float weight, RaTree *tree);
static bool read_element(const RaModelReader *r, int array, const char **at, RaTreeNode *node);
static bool read_sets(const RaModelReader *r, const char *const *arrays, RaTree *tree);
static bool next_count(const RaModelReader *r, const char *name, const char **at, uint32_t *count);
static bool read_categories(const RaModelReader *r, const char *array);
static bool read_strings(const RaModelReader *r, const char *offsets, const char *bytes,
						 RaCategoryList *list);

bool
ra_read_xgboost(const RaModelReader *r, const char *learner, const char *version_array)
{
	static const char *const names[] = {"learner_model_param", "objective", "gradient_booster",
	"feature_names", "attributes"};
	const char *parts[NPARTS];
	RaForest	forest = {.arithmetic = RA_TREES_FLOATS};
	uint64_t	version = 0;
	const char *categories = NULL;

	ra_json_members(learner, NPARTS, names, parts);
	return read_version(r, version_array, &version) &&
		read_parameters(r, parts, version, &forest) &&
		read_booster(r, parts, version, &forest, &categories) &&
		(ra_json_length(parts[FEATURE_NAMES]) == 0 ||
		 ra_read_names(r, "feature_names", parts[FEATURE_NAMES], forest.ninputs)) &&
		ra_read_compile(r, RA_MODEL_XGBOOST, &forest) &&
		read_categories(r, categories);
}

static bool
read_version(const RaModelReader *r, const char *array, uint64_t *version)
{
	if (ra_json_length(array) != 3)
		return ra_read_wrong(r, "version", array);
	for (const char *at = array; ra_json_next(&at, NULL); at = ra_json_skip(at))
	{
		uint32_t	part;

		if (!ra_read_count(r, "version", at, &part))
			return false;
		*version = *version * 1000 + part;
	}
	return *version < VERSION(4, 0, 0) ||
		ra_read_refuse(r, RA_MODEL_UNSUPPORTED, "Train it with XGBoost 1, 2 or 3.",
					   "XGBoost %u has written it.", (unsigned) (*version / VERSION(1, 0, 0)));
}

/* Read a count, leaving *count unchanged if the object has no such member */
static bool
read_optional(const RaModelReader *r, const char *object, const char *name, uint32_t *count)
{
	const char *value = ra_json_member(object, name);

	return value == NULL || ra_read_count(r, name, value, count);
}

static bool
read_parameters(const RaModelReader *r, const char *const *parts, uint64_t version,
				RaForest *forest)
{
	const char *objective = ra_json_member(parts[OBJECTIVE], "name");
	const char *base_score = ra_json_member(parts[PARAMETERS], "base_score");
	const char *at = base_score;
	bool		raw = ra_json_is(objective, "binary:logitraw");
	uint32_t	classes = 1;
	uint32_t	targets = 1;
	float		base;

	if (!ra_read_count(r, "num_feature", ra_json_member(parts[PARAMETERS], "num_feature"),
					   &forest->ninputs) ||
		!read_optional(r, parts[PARAMETERS], "num_class", &classes) ||
		!read_optional(r, parts[PARAMETERS], "num_target", &targets))
		return false;
	if (classes > 1 || targets > 1)
		return ra_read_refuse(r, RA_MODEL_UNSUPPORTED, RA_HINT_CLASSES,
							  "It has several classes or targets, and a score takes one number.");
	if (!raw && !ra_json_is(objective, "binary:logistic") && !ra_json_is(objective, "reg:logistic"))
		return ra_read_other(r, "objective", objective,
							 "These give a probability: binary:logistic, binary:logitraw, "
							 "reg:logistic.");

	/* base_score is a string, with brackets since 3.1 */
	if (at != NULL && *at == '"')
		at += 1 + (at[1] == '[');
	if (!ra_read_float(r, "base_score", &at, &base))
		return false;
	if (!raw && version >= CLAMPS_SINCE && base >= 0 && base <= 1)
		base = fminf(fmaxf(base, CLAMP), 1 - CLAMP);
	if (!raw || version < VERSION(1, 3, 1))
		base = -logf(1.0f / base - 1.0f);
	if (!(fabsf(base) < 1e30f) || (*base_score == '"' && *at == ','))
		return ra_read_wrong(r, "base_score", base_score);
	forest->before = base;
	return true;
}

static bool
read_booster(const RaModelReader *r, const char *const *parts, uint64_t version, RaForest *forest,
			 const char **categories)
{
	static const char *const outer_names[] = {"name", "model", "gbtree", "weight_drop"};
	static const char *const inner_names[] = {"trees", "gbtree_model_param", "weight_drop", "cats"};
	const char *outer[4];
	const char *inner[4];
	const char *weights;
	RaTree	   *tree;
	bool		dart;
	uint32_t	claimed;
	uint32_t	in_round = 1;
	uint32_t	best = INT32_MAX;
	uint32_t	rounds = INT32_MAX;

	ra_json_members(parts[BOOSTER], 4, outer_names, outer);
	dart = ra_json_is(outer[0], "dart");
	if (!dart && !ra_json_is(outer[0], "gbtree"))
		return ra_read_other(r, "booster", outer[0], "These have trees: gbtree, dart.");
	ra_json_members(dart ? ra_json_member(outer[2], "model") : outer[1], 4, inner_names, inner);
	*categories = ra_json_member(inner[3], "enc");
	if (!ra_read_forest(r, ra_json_length(inner[0]), forest))
		return false;
	claimed = forest->ntrees;
	if (!read_optional(r, inner[1], "num_trees", &claimed) ||
		!read_optional(r, inner[1], "num_parallel_tree", &in_round) ||
		!read_optional(r, parts[ATTRIBUTES], "best_iteration", &best) ||
		!read_optional(r, r->options, "rounds", &rounds))
		return false;
	if (claimed != forest->ntrees)
		return ra_read_wrong(r, "num_trees", ra_json_member(inner[1], "num_trees"));
	if (rounds == 0 || in_round == 0)
		return ra_read_refuse(r, RA_MODEL_DAMAGED, NULL, "Its rounds have no trees.");

	/* later 3.x versions save dart as a gbtree with weights */
	weights = outer[3] != NULL ? outer[3] : inner[2];
	if (!dart && weights != NULL && *weights == '[' && ra_json_length(weights) == 0)
		weights = NULL;
	if ((dart || weights != NULL) && ra_json_length(weights) != forest->ntrees)
		return ra_read_wrong(r, "weight_drop", weights);

	/* early versions sum the trees first, and add the base score last */
	if (version < (dart ? VERSION(1, 4, 0) : VERSION(1, 3, 0)))
	{
		forest->after = forest->before;
		forest->before = 0;
	}

	tree = forest->trees;
	for (const char *at = inner[0]; ra_json_next(&at, NULL); at = ra_json_skip(at))
	{
		float		weight = 1;

		if (weights != NULL && ra_json_next(&weights, NULL) &&
			!ra_read_float(r, "weight_drop", &weights, &weight))
			return false;
		if (!read_tree(r, at, weight, tree++))
			return false;
	}
	if ((uint64_t) rounds * in_round < forest->ntrees)
		forest->ntrees = rounds * in_round;
	if (((uint64_t) best + 1) * in_round < forest->ntrees)
		r->file->best_rounds = best + 1;
	return true;
}

static bool
read_tree(const RaModelReader *r, const char *object, float weight, RaTree *tree)
{
	const char *arrays[NMEMBERS];

	ra_json_members(object, NMEMBERS, array_names, arrays);
	if (!ra_read_tree(r, ra_json_length(arrays[LEFT]), tree))
		return false;

	for (int a = 0; a < NARRAYS; a++)
	{
		const char *at = arrays[a];
		uint32_t	n = 0;

		if (at == NULL || *at != '[')
			return ra_read_wrong(r, array_names[a], at);
		while (n <= tree->nnodes && ra_json_next(&at, NULL))
			if (n++ < tree->nnodes && !read_element(r, a, &at, &tree->nodes[n - 1]))
				return false;
		if (n != tree->nnodes)
			return ra_read_wrong(r, array_names[a], arrays[a]);
	}
	for (RaTreeNode *node = tree->nodes; node < tree->nodes + tree->nnodes; node++)
		if (node->left == -1)
			node->value = (float) node->value * weight;

	/* early versions have no split_type */
	return arrays[SPLIT_TYPE] == NULL || read_sets(r, arrays, tree);
}

static bool
read_element(const RaModelReader *r, int array, const char **at, RaTreeNode *node)
{
	const char *name = array_names[array];
	int32_t		integer = 0;
	float		real = 0;

	if (array < VALUE ? !ra_read_integer(r, name, at, &integer) :
		!ra_read_float(r, name, at, &real))
		return false;
	if (array == LEFT)
		node->left = integer;
	else if (array == RIGHT)
		node->right = integer;
	else if (array == INPUT)
		node->input = integer;
	else if (array == MISSING_LEFT)
		node->missing_left = integer != 0;
	else if (array == VALUE)
		node->value = real;
	else
		node->cover = real;
	return true;
}

/* Read the sets of a tree's categorical splits.  The file has them in the order of the nodes. */
static bool
read_sets(const RaModelReader *r, const char *const *arrays, RaTree *tree)
{
	const char *at[NMEMBERS];
	size_t		ncodes = ra_json_length(arrays[SET_CODES]);
	size_t		used = 0;

	for (int a = SPLIT_TYPE; a < NMEMBERS; a++)
		at[a] = arrays[a] != NULL && *arrays[a] == '[' ? arrays[a] : NULL;
	for (uint32_t i = 0; i < tree->nnodes; i++)
	{
		uint32_t	counts[NMEMBERS];
		RaCodeSet  *set;

		if (!next_count(r, array_names[SPLIT_TYPE], &at[SPLIT_TYPE], &counts[SPLIT_TYPE]))
			return false;
		if (counts[SPLIT_TYPE] == 0)
			continue;
		for (int a = SET_NODES; a <= SET_SIZES; a++)
			if (!next_count(r, array_names[a], &at[a], &counts[a]))
				return false;
		if (counts[SPLIT_TYPE] != 1 || counts[SET_NODES] != i || counts[SET_STARTS] != used ||
			counts[SET_SIZES] > ncodes - used)
			return ra_read_wrong(r, array_names[SET_NODES], arrays[SET_NODES]);
		tree->nodes[i].set = set = ra_read_set(r, counts[SET_SIZES]);
		if (set == NULL)
			return false;
		for (uint32_t k = 0; k < set->n; k++)
			if (!next_count(r, array_names[SET_CODES], &at[SET_CODES], &set->codes[k]) ||
				set->codes[k] >= CODE_LIMIT)
				return ra_read_wrong(r, array_names[SET_CODES], arrays[SET_CODES]);
		used += set->n;
	}
	return at[SPLIT_TYPE] == NULL || !ra_json_next(&at[SPLIT_TYPE], NULL) ||
		ra_read_wrong(r, array_names[SPLIT_TYPE], arrays[SPLIT_TYPE]);
}

/* Read the next element of an array, which must have one */
static bool
next_count(const RaModelReader *r, const char *name, const char **at, uint32_t *count)
{
	*count = 0;
	if (*at == NULL || !ra_json_next(at, NULL))
		return ra_read_wrong(r, name, NULL);
	if (!ra_read_count(r, name, *at, count))
		return false;
	*at = ra_json_skip(*at);
	return true;
}

/* Read the values of each input's categories, which files have since version 3.1 */
static bool
read_categories(const RaModelReader *r, const char *array)
{
	static const char *const names[] = {"offsets", "values"};
	size_t		n = ra_json_length(array);
	RaCategoryList *lists;
	RaCategoryList *list;

	if (n == 0)
		return ra_read_encodings(r, NULL);
	if (n != r->file->model->ninputs)
		return ra_read_wrong(r, "enc", array);
	list = lists = ra_read_allocate(r, n * sizeof(RaCategoryList));
	if (lists == NULL)
		return false;
	for (const char *at = array; ra_json_next(&at, NULL); at = ra_json_skip(at), list++)
	{
		const char *members[2];

		ra_json_members(at, 2, names, members);
		if (ra_json_length(members[0]) > 1 ? !read_strings(r, members[0], members[1], list) :
			!ra_read_category_list(r, "values", members[1], list))
			return false;

		/* in a file without categorical splits, ignore an input's categories; version 0.2 accepted a number for it */
		if (*r->ncodes == 0 && list->n > 0)
			*list = (RaCategoryList) {.kind = RA_INPUT_IGNORED};
	}
	return ra_read_encodings(r, lists);
}

/* Read strings that are stored as one array of signed bytes, and the offsets of their ends */
static bool
read_strings(const RaModelReader *r, const char *offsets, const char *bytes, RaCategoryList *list)
{
	size_t		nbytes = ra_json_length(bytes);
	const char *at = offsets;
	uint32_t	done;
	char	   *text;

	list->kind = RA_INPUT_TEXT;
	list->n = (uint32_t) ra_json_length(offsets) - 1;
	list->texts = ra_read_allocate(r, list->n * sizeof(char *));
	text = ra_read_allocate(r, nbytes + list->n);
	if (list->texts == NULL || text == NULL || !next_count(r, "offsets", &at, &done))
		return false;
	if (done != 0)
		return ra_read_wrong(r, "offsets", offsets);
	for (uint32_t i = 0; i < list->n; i++, text++)
	{
		uint32_t	end;

		if (!next_count(r, "offsets", &at, &end) || end < done || end > nbytes)
			return ra_read_wrong(r, "offsets", offsets);
		for (list->texts[i] = text; done < end; done++)
		{
			int32_t		byte;

			if (!ra_json_next(&bytes, NULL) || !ra_read_integer(r, "values", &bytes, &byte) ||
				byte == 0 || byte < INT8_MIN || byte > UINT8_MAX)
				return ra_read_wrong(r, "values", bytes);
			*text++ = (char) byte;
		}
	}
	return done == nbytes || ra_read_wrong(r, "offsets", offsets);
}
