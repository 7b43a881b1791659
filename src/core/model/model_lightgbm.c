/*
 * model_lightgbm.c
 *	  Reader for LightGBM models: the text of save_model(), and the JSON of dump_model().
 *
 * The text format consists of "name=values" lines: a header, then a section for each tree that
 * begins with "Tree=".  It stores splits and leaves in separate arrays.  In the JSON format, nodes
 * are nested.
 */
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "core/model/model_read.h"

/* Header fields, in both formats */
enum
{
	OBJECTIVE, CLASSES, LAST_INPUT, FEATURE_NAMES, AVERAGE, TREES, INFOS, PANDAS, NHEAD
};

static const char *const head_names[] = {"objective", "num_class", "max_feature_idx",
"feature_names", "average_output", "tree_info", "feature_infos", "pandas_categorical"};

/* Fields of a tree's nodes, in both formats */
enum
{
	INPUT, THRESHOLD, DECISION, LEFT, RIGHT, COVER, LEAF, LEAF_COVER, LINEAR, LEAVES, DEFAULT_LEFT,
	MISSING, SET_ENDS, SET_WORDS, NFIELDS
};

static const char *const field_names[] = {"split_feature", "threshold", "decision_type",
	"left_child", "right_child", "internal_count", "leaf_value", "leaf_count", "leaf_const",
"num_leaves", "default_left", "missing_type", "cat_boundaries", "cat_threshold"};

#define PANDAS_LINE "\npandas_categorical:"

/* Bits of "decision_type" in the text */
#define BY_CATEGORY		1
#define MISSING_LEFT	2
#define MISSING_ZERO	4
#define MISSING_NAN		8

static bool read_head(const RaModelReader *r, const char *const *head, RaForest *forest,
					  double *slope);
static bool compile_forest(const RaModelReader *r, const RaForest *forest, double slope,
						   bool average);
static bool read_leaves(const RaModelReader *r, const char *value, RaTree *tree);
static bool read_split(const RaModelReader *r, const char **fields, int decision, RaTreeNode *node);
static bool read_leaf(const RaModelReader *r, const char **fields, bool alone, RaTreeNode *node);
static const char *read_lines(const char *line, int n, const char *const *names,
							  const char **values);
static bool read_text_names(const RaModelReader *r, const char *line, uint32_t n);
static bool read_text_tree(const RaModelReader *r, const char **fields, RaTree *tree);
static bool read_text_child(const RaModelReader *r, const char **fields, int side, int32_t nsplits,
							int32_t *child);
static bool read_text_set(const RaModelReader *r, const char **fields, int32_t *nsets,
						  int32_t *nwords, RaTreeNode *node);
static bool read_json_set(const RaModelReader *r, const char *value, RaTreeNode *node);
static void use_set(RaTreeNode *node, const RaCodeSet *set);
static bool read_json_node(const RaModelReader *r, const char **at, RaTree *tree, uint32_t *used);

static inline bool
starts_with(const char *text, const char *word)
{
	return text != NULL && strncmp(text, word, strlen(word)) == 0;
}

/* Advance a field of the text format to its next value */
static inline const char **
next_value(const char **field)
{
	if (*field != NULL)
		*field += strspn(*field, " \t");
	return field;
}

static inline bool
ends_line(const char *field)
{
	return field == NULL || strchr("\r\n", **next_value(&field)) != NULL;
}

bool
ra_read_lightgbm_text(const RaModelReader *r, const char *text)
{
	const char *head[NHEAD];
	const char *first = read_lines(text, NHEAD, head_names, head);
	const char *line = first;
	const char *pandas;
	RaForest	forest = {.arithmetic = RA_TREES_DOUBLES};
	size_t		ntrees = 0;
	double		slope;

	for (; starts_with(line, "Tree="); ntrees++)
		line = read_lines(line, 0, NULL, NULL);
	if (*line == '\0')
		return ra_read_refuse(r, RA_MODEL_DAMAGED, "Save it again, with save_model('model.txt').",
							  "The file ends too early.");
	if (!read_head(r, head, &forest, &slope) || !ra_read_forest(r, ntrees, &forest) ||
		!read_text_names(r, head[FEATURE_NAMES], forest.ninputs))
		return false;
	line = first;
	for (uint32_t k = 0; k < ntrees; k++)
	{
		const char *fields[NFIELDS];
		uint32_t	number;

		if (!ra_read_count(r, "Tree", line + strlen("Tree="), &number) || number != k)
			return ra_read_wrong(r, "Tree", line);
		line = read_lines(line, NFIELDS, field_names, fields);
		if (!read_text_tree(r, fields, &forest.trees[k]))
			return false;
	}

	/* the Python package appends this line */
	pandas = strstr(line, PANDAS_LINE);
	if (pandas != NULL)
		pandas = ra_read_json_line(r, pandas + strlen(PANDAS_LINE));
	return r->file->fault == RA_MODEL_OK &&
		compile_forest(r, &forest, slope, head[AVERAGE] != NULL) &&
		ra_read_pandas(r, pandas, head[INFOS], false);
}

bool
ra_read_lightgbm_json(const RaModelReader *r, const char *root)
{
	static const char *const names[] = {"num_leaves", "tree_structure"};
	const char *head[NHEAD];
	RaForest	forest = {.arithmetic = RA_TREES_DOUBLES};
	RaTree	   *tree;
	double		slope;

	ra_json_members(root, NHEAD, head_names, head);
	if (!read_head(r, head, &forest, &slope) ||
		!ra_read_forest(r, ra_json_length(head[TREES]), &forest) ||
		!ra_read_names(r, "feature_names", head[FEATURE_NAMES], forest.ninputs))
		return false;
	tree = forest.trees;
	for (const char *at = head[TREES]; ra_json_next(&at, NULL); at = ra_json_skip(at), tree++)
	{
		const char *members[2];
		uint32_t	used = 0;

		ra_json_members(at, 2, names, members);
		if (!read_leaves(r, members[0], tree) || !read_json_node(r, &members[1], tree, &used))
			return false;
		if (used != tree->nnodes)
			return ra_read_wrong(r, "num_leaves", members[0]);
	}
	return compile_forest(r, &forest, slope, starts_with(head[AVERAGE], "true")) &&
		ra_read_pandas(r, head[PANDAS], head[INFOS], true);
}


/*
 * Code for both formats
 */

static bool
read_head(const RaModelReader *r, const char *const *head, RaForest *forest, double *slope)
{
	static const char binary[] = "binary sigmoid:";
	static const char entropy[] = "cross_entropy";
	const char *at = starts_with(head[OBJECTIVE], "\"") ? head[OBJECTIVE] + 1 : head[OBJECTIVE];
	uint32_t	classes;

	*slope = 1;
	if (!ra_read_count(r, "num_class", head[CLASSES], &classes) ||
		!ra_read_count(r, "max_feature_idx", head[LAST_INPUT], &forest->ninputs))
		return false;
	forest->ninputs++;
	if (classes != 1)
		return ra_read_refuse(r, RA_MODEL_UNSUPPORTED, RA_HINT_CLASSES,
							  "It has several classes, and a score takes one number.");
	if (starts_with(at, entropy) && strchr("\" \r\n", at[strlen(entropy)]) != NULL)
		return true;
	if (!starts_with(at, binary))
		return ra_read_other(r, "objective", at,
							 "These give a probability: binary, cross_entropy.");
	at += strlen(binary);
	return (ra_read_double(r, "objective", &at, slope) && *slope > 0 && isfinite(*slope)) ||
		ra_read_wrong(r, "objective", head[OBJECTIVE]);
}

/* Compile the model.  A random forest's margin is also a sum, but its probability uses the mean. */
static bool
compile_forest(const RaModelReader *r, const RaForest *forest, double slope, bool average)
{
	if (!ra_read_compile(r, RA_MODEL_LIGHTGBM, forest))
		return false;
	r->file->model->slope = average ? slope / forest->ntrees : slope;
	return true;
}

static bool
read_leaves(const RaModelReader *r, const char *value, RaTree *tree)
{
	uint32_t	leaves;

	return ra_read_count(r, "num_leaves", value, &leaves) &&
		ra_read_tree(r, leaves > 0 ? 2 * (size_t) leaves - 1 : 0, tree);
}

/* Read a split node, except for its children and for the threshold field of a categorical split */
static bool
read_split(const RaModelReader *r, const char **fields, int decision, RaTreeNode *node)
{
	double		threshold;

	if (!ra_read_integer(r, field_names[INPUT], next_value(&fields[INPUT]), &node->input) ||
		!ra_read_float(r, field_names[COVER], next_value(&fields[COVER]), &node->cover))
		return false;
	if (decision & BY_CATEGORY)
		return true;
	if (!ra_read_double(r, field_names[THRESHOLD], next_value(&fields[THRESHOLD]), &threshold))
		return false;

	/*
	 * a value equal to the threshold goes left; if training saw no missing values, they count as 0
	 */
	node->value = nextafter(threshold, INFINITY);
	node->zero_missing = (decision & MISSING_ZERO) != 0;
	node->missing_left = decision & (MISSING_ZERO | MISSING_NAN) ? (decision & MISSING_LEFT) != 0
		: 0 <= threshold;
	return true;
}

/*
 * Make a split categorical, after its children are known.  In LightGBM the set goes left, and all
 * else goes right, also a missing input.  In compiled trees the set goes right.
 */
static void
use_set(RaTreeNode *node, const RaCodeSet *set)
{
	int32_t		left = node->left;

	node->left = node->right;
	node->right = left;
	node->missing_left = true;
	node->set = set;
}

/* Read a leaf.  If it is the tree's only node ("alone"), the file may have no count for it. */
static bool
read_leaf(const RaModelReader *r, const char **fields, bool alone, RaTreeNode *node)
{
	if (fields[LINEAR] != NULL)
		return ra_read_refuse(r, RA_MODEL_UNSUPPORTED, "Train it without linear_tree.",
							  "Its leaves are linear models.");
	node->left = node->right = -1;
	if (alone)
		fields[LEAF_COVER] = "1";
	return ra_read_double(r, field_names[LEAF], next_value(&fields[LEAF]), &node->value) &&
		ra_read_float(r, field_names[LEAF_COVER], next_value(&fields[LEAF_COVER]), &node->cover);
}


/*
 * Text
 */

/*
 * Find the named fields in the section that follows this line.  Returns the start of the next tree,
 * or the end of the trees.
 */
static const char *
read_lines(const char *line, int n, const char *const *names, const char **values)
{
	for (int i = 0; i < n; i++)
		values[i] = NULL;
	for (;;)
	{
		size_t		len;

		line += strcspn(line, "\r\n");
		line += strspn(line, " \t\r\n");
		if (*line == '\0' || starts_with(line, "Tree=") || starts_with(line, "end of trees"))
			return line;
		len = strcspn(line, "= \t\r\n");
		for (int i = 0; i < n; i++)
			if (strlen(names[i]) == len && starts_with(line, names[i]))
				values[i] = line + len + (line[len] == '=');
	}
}

static bool
read_text_names(const RaModelReader *r, const char *line, uint32_t n)
{
	const char *at = line;
	char	  **names = r->file->names = ra_read_allocate(r, n * sizeof(char *));
	uint32_t	i = 0;

	for (; names != NULL && i < n && !ends_line(at); i++)
	{
		size_t		len = strcspn(*next_value(&at), " \t\r\n");

		names[i] = ra_read_allocate(r, len + 1);
		if (names[i] == NULL)
			return false;
		memcpy(names[i], at, len);
		at += len;
	}
	return (i == n && ends_line(at)) || ra_read_wrong(r, "feature_names", line);
}

/* Read one tree.  Its split nodes are stored first, then its leaves. */
static bool
read_text_tree(const RaModelReader *r, const char **fields, RaTree *tree)
{
	int32_t		nsplits;
	int32_t		nsets = 0;
	int32_t		nwords = 0;

	if (!read_leaves(r, fields[LEAVES], tree))
		return false;
	nsplits = (int32_t) tree->nnodes / 2;
	for (RaTreeNode *node = tree->nodes; node < tree->nodes + nsplits; node++)
	{
		const char *at = fields[DECISION];
		int32_t		decision;

		if (!ra_read_integer(r, field_names[DECISION], next_value(&fields[DECISION]), &decision) ||
			decision < 0 || decision >= (MISSING_ZERO | MISSING_NAN))
			return ra_read_wrong(r, field_names[DECISION], at);
		if (!read_split(r, fields, decision, node) ||
			!read_text_child(r, fields, LEFT, nsplits, &node->left) ||
			!read_text_child(r, fields, RIGHT, nsplits, &node->right) ||
			((decision & BY_CATEGORY) && !read_text_set(r, fields, &nsets, &nwords, node)))
			return false;
	}
	for (int32_t i = 0; i <= nsplits; i++)
		if (!read_leaf(r, fields, nsplits == 0, &tree->nodes[nsplits + i]))
			return false;
	for (int f = INPUT; f <= LEAF_COVER; f++)
		if (!ends_line(fields[f]))
			return ra_read_wrong(r, field_names[f], fields[f]);
	return true;
}

/*
 * Read the next set of a tree, which is a bitmap of 32-bit words.  *nsets and *nwords count what
 * has been read of this tree.
 */
static bool
read_text_set(const RaModelReader *r, const char **fields, int32_t *nsets, int32_t *nwords,
			  RaTreeNode *node)
{
	const char *name = field_names[SET_ENDS];
	const char *ends = fields[SET_ENDS];
	const char *words = fields[SET_WORDS];
	RaCodeSet  *set = NULL;
	int32_t		number;
	int32_t		end = 0;

	if (!ra_read_integer(r, field_names[THRESHOLD], next_value(&fields[THRESHOLD]), &number) ||
		(*nsets == 0 && !ra_read_integer(r, name, next_value(&fields[SET_ENDS]), &end)))
		return false;
	if (number != (*nsets)++ || end != 0 ||
		!ra_read_integer(r, name, next_value(&fields[SET_ENDS]), &end) || end < *nwords ||
		end - *nwords > INT32_MAX / 32)
		return ra_read_wrong(r, name, ends);

	/* the first round counts the codes, and the second stores them */
	for (int round = 0; round < 2; round++)
	{
		size_t		n = 0;

		fields[SET_WORDS] = words;
		for (uint32_t w = 0; w < (uint32_t) (end - *nwords); w++)
		{
			double		word;

			if (!ra_read_double(r, field_names[SET_WORDS], next_value(&fields[SET_WORDS]), &word) ||
				!(word >= 0 && word <= UINT32_MAX))
				return ra_read_wrong(r, field_names[SET_WORDS], words);
			for (uint32_t bits = (uint32_t) word; bits != 0; bits &= bits - 1, n++)
				if (set != NULL)
					set->codes[n] = 32 * w + (uint32_t) __builtin_ctz(bits);
		}
		set = set != NULL ? set : ra_read_set(r, n);
		if (set == NULL)
			return false;
	}
	*nwords = end;
	use_set(node, set);
	return true;
}

/* Read a child reference.  The file numbers leaves from -1 downwards. */
static bool
read_text_child(const RaModelReader *r, const char **fields, int side, int32_t nsplits,
				int32_t *child)
{
	const char *at = *next_value(&fields[side]);

	if (!ra_read_integer(r, field_names[side], &fields[side], child) || *child >= nsplits ||
		*child < -1 - nsplits)
		return ra_read_wrong(r, field_names[side], at);
	if (*child < 0)
		*child = nsplits - 1 - *child;
	return true;
}


/*
 * JSON
 */

/* Read a node and its subtree in one pass, and advance *at past it */
static bool
read_json_node(const RaModelReader *r, const char **at, RaTree *tree, uint32_t *used)
{
	const char *fields[NFIELDS + 1] = {NULL};
	const char *name;
	RaTreeNode *node;
	int32_t		decision;

	if (!starts_with(*at, "{") || *used == tree->nnodes)
		return ra_read_wrong(r, "tree_structure", *at);
	node = &tree->nodes[(*used)++];
	node->left = node->right = -1;
	while (ra_json_next(at, &name))
	{
		int			f = 0;

		while (f < NFIELDS && !ra_json_is(name, field_names[f]))
			f++;
		fields[f] = *at;
		if (f != LEFT && f != RIGHT)
		{
			*at = ra_json_skip(*at);
			continue;
		}
		*(f == LEFT ? &node->left : &node->right) = (int32_t) *used;
		if (!read_json_node(r, at, tree, used))
			return false;
	}
	if (fields[LEFT] == NULL && fields[RIGHT] == NULL)
		return read_leaf(r, fields, tree->nnodes == 1, node);

	if (!ra_read_integer(r, field_names[DEFAULT_LEFT], &fields[DEFAULT_LEFT], &decision))
		return false;
	decision = decision != 0 ? MISSING_LEFT : 0;
	if (ra_json_is(fields[DECISION], "=="))
		decision |= BY_CATEGORY;
	else if (!ra_json_is(fields[DECISION], "<="))
		return ra_read_wrong(r, field_names[DECISION], fields[DECISION]);
	if (ra_json_is(fields[MISSING], "Zero"))
		decision |= MISSING_ZERO;
	else if (ra_json_is(fields[MISSING], "NaN"))
		decision |= MISSING_NAN;
	else if (!ra_json_is(fields[MISSING], "None"))
		return ra_read_wrong(r, field_names[MISSING], fields[MISSING]);
	return read_split(r, fields, decision, node) &&
		(!(decision & BY_CATEGORY) || read_json_set(r, fields[THRESHOLD], node));
}

/* Read a set that is written as "1||4||7" */
static bool
read_json_set(const RaModelReader *r, const char *value, RaTreeNode *node)
{
	const char *at = value;
	size_t		bars = 0;
	RaCodeSet  *set;

	if (!starts_with(value, "\""))
		return ra_read_wrong(r, field_names[THRESHOLD], value);
	for (const char *p = value + 1; *p != '"'; p++)
		bars += *p == '|';
	set = ra_read_set(r, bars / 2 + 1);
	if (set == NULL)
		return false;
	for (uint32_t i = 0; i < set->n; i++)
	{
		char	   *end;
		long long	code = strtoll(at + 1, &end, 10);

		if (end == at + 1 || code < 0 || code > INT32_MAX ||
			!starts_with(end, i + 1 < set->n ? "||" : "\""))
			return ra_read_wrong(r, field_names[THRESHOLD], value);
		set->codes[i] = (uint32_t) code;
		at = end + 1;
	}
	use_set(node, set);
	return true;
}
