/*
 * trees.c
 *	  Validating and compiling the trees of a model file.
 *
 * 1. Put the nodes of each tree in breadth-first order, which also finds every defect of the tree.
 *    Unreachable nodes, which pruning leaves behind, are ignored.
 * 2. Sort the thresholds of each input.
 * 3. Now that its size is known, write the block (trees_layout.h).
 */
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "core/model/trees_layout.h"

/* Limit on leaf values, so that their sum cannot overflow a float */
#define MAX_LEAF 1e30

typedef struct Builder
{
	const RaForest *forest;
	Tree	   *trees;
	Input	   *inputs;
	const RaTreeNode **order;	/* nodes of all trees; 0 is reserved for the padding tree */
	uint32_t   *seen_in;		/* by node number: last tree (from 1) that reached it */
	double	   *thresholds;
	uint32_t	nnodes;
	uint32_t	nsplits;
	uint32_t	nthresholds;
	uint32_t	depth;
	size_t		set_words;		/* length of the array of sets; entry 0 is not used */
	uint32_t	sets_written;
} Builder;

static const char *order_tree(Builder *b, uint32_t k);
static const char *add_split(Builder *b, uint32_t k, const RaTreeNode *node);
static const char *sort_thresholds(Builder *b);
static int	compare_doubles(const void *a, const void *b);
static size_t reserve_bytes(size_t *size, size_t bytes);
static void write_tree(Builder *b, const Tree *tree, RaTrees *t);
static uint32_t write_set(Builder *b, const RaCodeSet *set, RaTrees *t);
static int	compare_codes(const void *a, const void *b);

RaTrees *
ra_trees_build(const RaForest *forest, RaAllocate allocate, size_t *size, const char **fault)
{
	Builder		b = {.forest = forest, .nnodes = 1, .set_words = 1, .sets_written = 1};
	RaTrees		head = {.ninputs = forest->ninputs, .arithmetic = forest->arithmetic,
	.before = forest->before, .after = forest->after};
	RaTrees    *t;
	size_t		most = 1;
	uint32_t	largest = 0;

	*fault = "It has too many inputs, trees or nodes, or none.";
	if (forest->ninputs == 0 || forest->ninputs > RA_TREES_MAX_INPUTS ||
		forest->ntrees > RA_TREES_MAX_TREES)
		return NULL;
	for (uint32_t k = 0; k < forest->ntrees; k++)
	{
		uint32_t	n = forest->trees[k].nnodes;

		if (n == 0 || n > RA_TREES_MAX_NODES)
			return NULL;
		most += n;
		largest = n > largest ? n : largest;
	}

	*fault = NULL;
	head.ntrees = (forest->ntrees + GROUP - 1) / GROUP * GROUP;
	b.trees = allocate(head.ntrees * sizeof(Tree));
	b.inputs = allocate(head.ninputs * sizeof(Input));
	b.order = allocate(most * sizeof(void *));
	b.seen_in = allocate(largest * sizeof(uint32_t));
	b.thresholds = allocate(most / 2 * sizeof(double));
	if (!b.trees || !b.inputs || !b.order || !b.seen_in || !b.thresholds)
		return NULL;
	for (uint32_t k = 0; k < forest->ntrees && *fault == NULL; k++)
		*fault = order_tree(&b, k);
	if (*fault == NULL)
		*fault = sort_thresholds(&b);
	if (*fault != NULL)
		return NULL;

	*size = sizeof(RaTrees);
	head.inputs = reserve_bytes(size, head.ninputs * sizeof(Input));
	head.thresholds = reserve_bytes(size, b.nthresholds * sizeof(double));
	head.trees = reserve_bytes(size, head.ntrees * sizeof(Tree));
	head.splits = reserve_bytes(size, b.nsplits * sizeof(Split));
	head.nodes = reserve_bytes(size, b.nnodes * sizeof(Node));
	head.leaves = reserve_bytes(size, b.nnodes * sizeof(double));
	head.shares = reserve_bytes(size, b.nnodes * sizeof(float));
	head.has_sets = b.set_words > 1;
	head.set_of = reserve_bytes(size, head.has_sets ? b.nnodes * sizeof(uint32_t) : 0);
	head.sets = reserve_bytes(size, b.set_words * sizeof(uint32_t));
	t = allocate(*size);
	if (t == NULL)
		return NULL;
	*t = head;
	memcpy(ARRAY_OF(t, Input, inputs), b.inputs, t->ninputs * sizeof(Input));
	memcpy(ARRAY_OF(t, double, thresholds), b.thresholds, b.nthresholds * sizeof(double));
	memcpy(ARRAY_OF(t, Tree, trees), b.trees, t->ntrees * sizeof(Tree));
	ARRAY_OF(t, Node, nodes)[0].rank = UINT16_MAX;
	for (uint32_t k = 0; k < forest->ntrees; k++)
		write_tree(&b, &b.trees[k], t);
	ra_trees_prepare_explanations(t, b.depth < t->ninputs ? b.depth : t->ninputs);
	return t;
}

/*
 * Append the nodes of tree k to b->order, breadth first.  This and the next two functions return an
 * error message, or NULL on success.
 */
static const char *
order_tree(Builder *b, uint32_t k)
{
	Tree	   *tree = &b->trees[k];
	uint32_t	level_end = b->nnodes + 1;
	const char *fault = NULL;

	tree->root = b->nnodes;
	tree->splits = b->nsplits;
	b->order[b->nnodes++] = b->forest->trees[k].nodes;
	b->seen_in[0] = k + 1;
	for (uint32_t i = tree->root; i < b->nnodes && fault == NULL; i++)
	{
		const RaTreeNode *node = b->order[i];

		if (i == level_end)
		{
			level_end = b->nnodes;
			tree->depth++;
		}
		if (tree->depth > RA_TREES_MAX_DEPTH)
			fault = "A tree is more than 255 levels deep.";
		else if (!isfinite(node->cover) || node->cover < 0)
			fault = "The weight of a node is negative, or not finite.";
		else if (node->left != -1 || node->right != -1)
			fault = add_split(b, k, node);
		else if (!(fabs(node->value) <= MAX_LEAF))
			fault = "A leaf is too large, or not a number.";
	}
	tree->nsplits = (uint16_t) (b->nsplits - tree->splits);
	b->depth = tree->depth > b->depth ? tree->depth : b->depth;
	return fault;
}

static const char *
add_split(Builder *b, uint32_t k, const RaTreeNode *node)
{
	const RaTree *tree = &b->forest->trees[k];
	Input	   *input;

	for (int side = 0; side < 2; side++)
	{
		uint32_t	child = (uint32_t) (side == 0 ? node->left : node->right);

		if (child >= tree->nnodes)
			return "A node has a child that is not there.";
		if (b->seen_in[child] == k + 1)
			return "A tree has a cycle, or two ways to one node.";
		b->seen_in[child] = k + 1;
		b->order[b->nnodes++] = &tree->nodes[child];
	}
	if ((uint32_t) node->input >= b->forest->ninputs)
		return "A tree asks for an input that is not there.";
	input = &b->inputs[node->input];
	b->nsplits++;
	if (node->set != NULL ? input->nthresholds > 0 : input->by_category)
		return "An input is split both by categories and as a number.";
	if (node->set != NULL)
	{
		input->by_category = true;
		b->set_words += 1 + (size_t) node->set->n;
		return NULL;
	}
	if (isnan(node->value))
		return "A threshold is not a number.";
	if (input->nthresholds++ > 0 && input->zero_missing != node->zero_missing)
		return "Some trees take 0 for a missing input, and others do not.";
	input->zero_missing = node->zero_missing;
	return NULL;
}

static const char *
sort_thresholds(Builder *b)
{
	uint32_t	end = 0;

	/* each input's part of the array is filled from its end */
	for (uint32_t i = 0; i < b->forest->ninputs; i++)
	{
		end += b->inputs[i].nthresholds;
		b->inputs[i].thresholds = end;
	}
	for (uint32_t i = 1; i < b->nnodes; i++)
		if (b->order[i]->left != -1 && b->order[i]->set == NULL)
			b->thresholds[--b->inputs[b->order[i]->input].thresholds] = b->order[i]->value;

	for (uint32_t i = 0; i < b->forest->ninputs; i++)
	{
		Input	   *input = &b->inputs[i];
		double	   *all = b->thresholds + input->thresholds;

		qsort(all, input->nthresholds, sizeof(double), compare_doubles);
		input->thresholds = b->nthresholds;
		for (uint32_t k = 0; k < input->nthresholds; k++)
			if (k == 0 || all[k] != b->thresholds[b->nthresholds - 1])
				b->thresholds[b->nthresholds++] = all[k];
		input->nthresholds = b->nthresholds - input->thresholds;
		if (input->nthresholds > RA_TREES_MAX_THRESHOLDS)
			return "An input is compared with more than 65534 different numbers.";
	}
	return NULL;
}

static int
compare_doubles(const void *a, const void *b)
{
	double		x = *(const double *) a;
	double		y = *(const double *) b;

	return (x > y) - (x < y);
}

/* Reserve aligned space at the end of the block, and return its offset */
static size_t
reserve_bytes(size_t *size, size_t bytes)
{
	size_t		begin = *size;

	*size += (bytes + 7) / 8 * 8;
	return begin;
}

static void
write_tree(Builder *b, const Tree *tree, RaTrees *t)
{
	Node	   *nodes = ARRAY_OF(t, Node, nodes);
	Split	   *split = ARRAY_OF(t, Split, splits) + tree->splits;
	uint32_t	child = tree->root + 1;

	for (uint32_t i = tree->root; i < child; i++)
	{
		const RaTreeNode *node = b->order[i];
		const Input *input;

		if (node->left == -1)
		{
			nodes[i] = (Node) {UINT16_MAX, 0, i};
			ARRAY_OF(t, double, leaves)[i] = node->value;
			continue;
		}
		input = &b->inputs[node->input];
		if (node->set != NULL)
			ARRAY_OF(t, uint32_t, set_of)[i] = write_set(b, node->set, t);
		else
			nodes[i].rank = (uint16_t) (rank_among(b->thresholds + input->thresholds,
												   input->nthresholds, node->value) - 1);
		nodes[i].column = (uint16_t) (2 * node->input + !node->missing_left);
		nodes[i].left = child;
		*split++ = (Split) {(int16_t) (nodes[i].rank + INT16_MIN), nodes[i].column,
		(uint16_t) (i - tree->root)};
		for (int side = 0; side < 2; side++, child++)
			ARRAY_OF(t, float, shares)[child] =
				node->cover > 0 ? fminf(b->order[child]->cover / node->cover, 1) : 0.5f;
	}
}

/* Append a sorted copy of a set to the array of sets, and return its index */
static uint32_t
write_set(Builder *b, const RaCodeSet *set, RaTrees *t)
{
	uint32_t	index = b->sets_written;
	uint32_t   *copy = ARRAY_OF(t, uint32_t, sets) + index;

	*copy++ = set->n;
	memcpy(copy, set->codes, set->n * sizeof(uint32_t));
	qsort(copy, set->n, sizeof(uint32_t), compare_codes);
	b->sets_written += 1 + set->n;
	return index;
}

static int
compare_codes(const void *a, const void *b)
{
	uint32_t	x = *(const uint32_t *) a;
	uint32_t	y = *(const uint32_t *) b;

	return (x > y) - (x < y);
}
