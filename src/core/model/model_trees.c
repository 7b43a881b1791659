/*
 * model_trees.c
 *	  Reader for the format "trees", which doc/exact/models.md describes.
 */
#include <math.h>

#include "core/model/model_read.h"

/* Members of the file */
enum
{
	VERSION, FEATURES, INPUTS, BASE, LINK, TREES, CALIBRATION, NMEMBERS
};

static const char *const member_names[] = {"version", "features", "inputs", "base", "link", "trees",
"calibration"};

/* Members of a tree: arrays with one element per node */
enum
{
	LEFT, RIGHT, FEATURE, MISSING_LEFT, THRESHOLD, VALUE, COVER, NARRAYS
};

static const char *const array_names[] = {"left", "right", "feature", "missing_left", "threshold",
"value", "cover"};

static bool read_tree(const RaModelReader *r, const char *object, RaTree *tree);
static bool read_element(const RaModelReader *r, int array, const char **at, RaTreeNode *node);
static bool read_link(const RaModelReader *r, const char *value);
static bool read_precision(const RaModelReader *r, const char *value);

bool
ra_read_trees(const RaModelReader *r, const char *root)
{
	const char *members[NMEMBERS];
	const char *base;
	RaForest	forest = {.arithmetic = RA_TREES_PLAIN};
	RaTree	   *tree;
	uint32_t	version;

	ra_json_members(root, NMEMBERS, member_names, members);
	if (!ra_read_count(r, "version", members[VERSION], &version))
		return false;
	if (version != 1)
		return ra_read_other(r, "version", members[VERSION], "This release reads version 1.");
	base = members[BASE];
	if (!ra_read_double(r, "base", &base, &forest.before) || !(fabs(forest.before) < 1e30))
		return ra_read_wrong(r, "base", members[BASE]);
	forest.ninputs = (uint32_t) ra_json_length(members[FEATURES]);
	if (!ra_read_forest(r, ra_json_length(members[TREES]), &forest) ||
		!ra_read_names(r, "features", members[FEATURES], forest.ninputs))
		return false;
	tree = forest.trees;
	for (const char *at = members[TREES]; ra_json_next(&at, NULL); at = ra_json_skip(at))
		if (!read_tree(r, at, tree++))
			return false;
	return ra_read_compile(r, RA_MODEL_TREES, &forest) && read_link(r, members[LINK]) &&
		read_precision(r, members[INPUTS]) &&
		(members[CALIBRATION] == NULL || ra_read_calibration(r, members[CALIBRATION]));
}

static bool
read_tree(const RaModelReader *r, const char *object, RaTree *tree)
{
	const char *arrays[NARRAYS];

	ra_json_members(object, NARRAYS, array_names, arrays);
	if (!ra_read_tree(r, ra_json_length(arrays[LEFT]), tree))
		return false;
	for (int a = 0; a < NARRAYS; a++)
	{
		const char *at = arrays[a];

		if (ra_json_length(at) != tree->nnodes)
			return ra_read_wrong(r, array_names[a], at);
		for (RaTreeNode *node = tree->nodes; ra_json_next(&at, NULL); node++)
			if (!read_element(r, a, &at, node))
				return false;
	}
	return true;
}

/* Read one field of a node.  Its children must have been read before its threshold and value. */
static bool
read_element(const RaModelReader *r, int array, const char **at, RaTreeNode *node)
{
	const char *name = array_names[array];
	int32_t		integer = 0;
	double		real = 0;

	if (array < THRESHOLD ? !ra_read_integer(r, name, at, &integer) :
		!ra_read_double(r, name, at, &real))
		return false;
	if (array == LEFT)
		node->left = integer;
	else if (array == RIGHT)
		node->right = integer;
	else if (array == FEATURE)
		node->input = integer;
	else if (array == MISSING_LEFT)
		node->missing_left = integer != 0;
	else if (array == THRESHOLD)
		node->value = nextafter(real, INFINITY);	/* an equal input goes left */
	else if (array == VALUE && node->left == -1)
		node->value = real;
	else if (array == COVER)
		node->cover = (float) real;
	return true;
}

static bool
read_link(const RaModelReader *r, const char *value)
{
	if (ra_json_is(value, "identity"))
		r->file->model->link = RA_LINK_IDENTITY;
	else if (ra_json_is(value, "isolation"))
		r->file->model->link = RA_LINK_ISOLATION;
	else if (!ra_json_is(value, "logistic"))
		return ra_read_other(r, "link", value, "Links are: logistic, identity, isolation.");
	return true;
}

static bool
read_precision(const RaModelReader *r, const char *value)
{
	r->file->model->float_inputs = ra_json_is(value, "float32");
	return r->file->model->float_inputs || ra_json_is(value, "float64") ||
		ra_read_wrong(r, "inputs", value);
}
