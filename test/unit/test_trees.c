/*
 * test_trees.c
 *	  Tests of src/core/model/trees*.c: random trees give bit-identical results to a naive
 *	  traversal, contributions match their definition, and damaged trees are rejected.
 */
#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "core/model/trees.h"
#include "pool.h"
#include "seed.h"

#define MAX_NODES 600
#define MAX_TREES 40
#define INPUTS 10

typedef struct Tree
{
	uint32_t	n;
	RaTreeNode	nodes[MAX_NODES];
} Tree;

static Tree trees[MAX_TREES];
static uint64_t random_state;

static uint32_t
draw(uint32_t below)
{
	random_state = random_state * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
	return (uint32_t) (random_state >> 33) % below;
}

/* Some values come often, so that inputs are equal to them */
static float
draw_value(void)
{
	return draw(2) ? (float) draw(5) : (float) (draw(100000) / 7.0 - 3000);
}

/* A node, and all below it; returns its number.  Numbers are in no order. */
static int32_t
draw_node(Tree *tree, uint32_t depth, float cover)
{
	uint32_t	at = tree->n++;
	float		part = cover * (float) (draw(9) + 1) / 10;

	tree->nodes[at] = (RaTreeNode) {-1, -1, (int32_t) draw(INPUTS), draw_value() / 1000, cover,
		draw(2) == 0, false, NULL};
	if (depth > 0 && draw(8) > 0 && tree->n < MAX_NODES - 30)
	{
		int32_t		first = draw_node(tree, depth - 1, part);
		int32_t		second = draw_node(tree, depth - 1, cover - part);

		tree->nodes[at].value = draw_value();
		tree->nodes[at].left = first;
		tree->nodes[at].right = second;
	}
	return (int32_t) at;
}

static RaTrees *
make(uint32_t n, uint32_t depth, RaArithmetic arithmetic)
{
	RaTree		all[MAX_TREES];
	const char *fault;
	size_t		size;
	RaTrees    *t;

	for (uint32_t i = 0; i < n; i++)
	{
		trees[i].n = 0;
		draw_node(&trees[i], depth - draw(3), 1000);
		all[i] = (RaTree) {trees[i].n, trees[i].nodes};
	}
	pool_reset(SIZE_MAX);
	t = ra_trees_build(&(RaForest) {INPUTS, n, all, arithmetic, 0.25, 0}, pool_allocate, &size,
					   &fault);
	assert_non_null(t);
	return t;
}

static void
draw_inputs(double *inputs)
{
	for (int i = 0; i < INPUTS; i++)
		inputs[i] = draw(4) == 0 ? (double) NAN : draw_value();
}

static bool
goes_left(const RaTreeNode *node, const double *inputs)
{
	double		x = inputs[node->input];

	return isnan(x) ? node->missing_left : x < node->value;
}

static double
walk(uint32_t n, const double *inputs, RaArithmetic arithmetic)
{
	volatile float in_floats = 0.25f;
	double		in_doubles = 0.25;

	for (uint32_t i = 0; i < n; i++)
	{
		const RaTreeNode *node = &trees[i].nodes[0];

		while (node->left >= 0)
			node = &trees[i].nodes[goes_left(node, inputs) ? node->left : node->right];
		in_floats = in_floats + (float) node->value;
		in_doubles += node->value;
	}
	return arithmetic == RA_TREES_FLOATS ? in_floats : in_doubles;
}

/* One by one, and in batches with and without vector instructions */
static void
margins_are_exact(void **state)
{
	(void) state;
	for (uint32_t seed = 1; seed <= 400; seed++)
	{
		RaArithmetic arithmetic = seed % 2 ? RA_TREES_FLOATS : RA_TREES_DOUBLES;
		uint32_t	n = seed % (MAX_TREES + 1);
		uint32_t	nrows = seed % 3 ? RA_TREES_BATCH : 1 + seed % RA_TREES_BATCH;
		double		rows[RA_TREES_BATCH * INPUTS];
		double		expected[RA_TREES_BATCH];
		RaTrees    *t;

		random_state = test_seed(seed);
		t = make(n, 2 + draw(8), arithmetic);
		for (size_t k = 0; k < nrows; k++)
		{
			draw_inputs(rows + k * INPUTS);
			expected[k] = walk(n, rows + k * INPUTS, arithmetic);
			assert_true(ra_trees_margin(t, rows + k * INPUTS) == expected[k]);
		}
		for (int vectors = 0; vectors < 2; vectors++)
		{
			double		margins[RA_TREES_BATCH] = {0};

			ra_trees_margins(t, rows, nrows, margins, pool_allocate(ra_trees_work_size(t)),
							 vectors);
			assert_memory_equal(margins, expected, nrows * sizeof(double));
		}
	}
}

/* What a tree says if only some inputs are known: others go both ways, as the training data did */
static double
expected_value(const Tree *tree, const RaTreeNode *node, const double *inputs, unsigned known)
{
	const RaTreeNode *left;
	const RaTreeNode *right;

	if (node->left < 0)
		return node->value;
	left = &tree->nodes[node->left];
	right = &tree->nodes[node->right];
	if (known & 1U << node->input)
		return expected_value(tree, goes_left(node, inputs) ? left : right, inputs, known);
	return (left->cover * expected_value(tree, left, inputs, known) +
			right->cover * expected_value(tree, right, inputs, known)) / node->cover;
}

/* Shapley's formula, over all sets of other inputs; values: of each set */
static double
shapley(const double *values, int input)
{
	double		sum = 0;

	for (unsigned known = 0; known < 1U << INPUTS; known++)
	{
		int			n = __builtin_popcount(known);

		if (!(known & 1U << input))
			sum += tgamma(n + 1) * tgamma(INPUTS - n) / tgamma(INPUTS + 1) *
				(values[known | 1U << input] - values[known]);
	}
	return sum;
}

static void
contributions_are_shapley_values(void **state)
{
	(void) state;
	for (uint32_t seed = 1; seed <= 60; seed++)
	{
		double		inputs[INPUTS];
		double		contributions[INPUTS];
		double		values[1U << INPUTS] = {0};

		random_state = test_seed(seed);
		draw_inputs(inputs);
		ra_trees_explain(make(3, 2 + seed % 20, RA_TREES_FLOATS), inputs, contributions);
		for (unsigned known = 0; known < 1U << INPUTS; known++)
			for (int k = 0; k < 3; k++)
				values[known] += expected_value(&trees[k], trees[k].nodes, inputs, known);
		for (int i = 0; i < INPUTS; i++)
			assert_true(fabs(contributions[i] - shapley(values, i)) < 1e-5);
	}
}

/* What is wrong with a tree of two leaves and this root */
static const char *
fault_of(int32_t left, int32_t right, int32_t input, double value, float cover)
{
	const RaTreeNode leaf = {-1, -1, 0, 1, 1, false, false, NULL};
	RaTreeNode	nodes[] = {{left, right, input, value, cover, 0, 0, NULL}, leaf, leaf};
	RaTree		tree = {3, nodes};
	const char *fault;
	size_t		size;

	return ra_trees_build(&(RaForest) {2, 1, &tree, RA_TREES_FLOATS, 0, 0}, pool_allocate, &size,
						  &fault) != NULL ? "nothing" : fault;
}

static void
damaged_trees_are_refused(void **state)
{
	(void) state;
	assert_string_equal(fault_of(1, 2, 1, 5, 2), "nothing");
	assert_non_null(strstr(fault_of(1, 3, 1, 5, 2), "child"));
	assert_non_null(strstr(fault_of(1, -1, 1, 5, 2), "child"));
	assert_non_null(strstr(fault_of(-1, 2, 1, 5, 2), "child"));
	assert_non_null(strstr(fault_of(1, 1, 1, 5, 2), "two ways"));
	assert_non_null(strstr(fault_of(1, 0, 1, 5, 2), "cycle"));
	assert_non_null(strstr(fault_of(1, 2, 2, 5, 2), "input"));
	assert_non_null(strstr(fault_of(1, 2, -1, 5, 2), "input"));
	assert_non_null(strstr(fault_of(1, 2, 1, NAN, 2), "threshold"));
	assert_non_null(strstr(fault_of(-1, -1, 1, INFINITY, 2), "leaf"));
	assert_non_null(strstr(fault_of(1, 2, 1, 5, -2), "weight"));
}

/* Trees that count how many of the thresholds 1, 2, 3 ... their input has reached */
static RaTrees *
make_counter(uint32_t thresholds, uint32_t depth)
{
	RaForest	forest = {1, thresholds / depth, NULL, RA_TREES_FLOATS, 0, 0};
	const char *fault;
	size_t		size;

	forest.trees = pool_allocate(forest.ntrees * sizeof(RaTree));
	for (uint32_t k = 0; k < forest.ntrees; k++)
	{
		RaTreeNode *node = pool_allocate((2 * depth + 1) * sizeof(RaTreeNode));

		forest.trees[k] = (RaTree) {2 * depth + 1, node};
		for (int32_t d = 0; d <= (int32_t) depth; d++)
		{
			if (d < (int32_t) depth)
				*node++ = (RaTreeNode) {2 * d + 1, 2 * d + 2, 0, k * depth + d + 1, 1, 0, 0, NULL};
			*node++ = (RaTreeNode) {-1, -1, 0, d, 1, 0, 0, NULL};
		}
	}
	return ra_trees_build(&forest, pool_allocate, &size, &fault);
}

static void
limits_are_reached(void **state)
{
	RaTrees    *t = make_counter(RA_TREES_MAX_THRESHOLDS, 7);
	double		inputs[RA_TREES_BATCH] = {NAN, 32767, 32768, 32769, 65533, 65534};
	double		margins[RA_TREES_BATCH];

	(void) state;
	ra_trees_margins(t, inputs, RA_TREES_BATCH, margins, pool_allocate(ra_trees_work_size(t)), 1);
	inputs[0] = RA_TREES_MAX_THRESHOLDS;
	assert_memory_equal(margins, inputs, sizeof(inputs));
	assert_null(make_counter(RA_TREES_MAX_THRESHOLDS + 1, 5));
	assert_true(ra_trees_margin(make_counter(255, RA_TREES_MAX_DEPTH), inputs) == 255);
	assert_null(make_counter(256, RA_TREES_MAX_DEPTH + 1));
}

static void
infinite_inputs_are_refused(void **state)
{
	(void) state;
	assert_true(ra_trees_takes(make(0, 2, RA_TREES_FLOATS), NAN));
	assert_true(ra_trees_takes(make(0, 2, RA_TREES_FLOATS), 3e38));
	assert_false(ra_trees_takes(make(0, 2, RA_TREES_FLOATS), 4e38));
	assert_true(ra_trees_takes(make(0, 2, RA_TREES_DOUBLES), 4e38));
	assert_false(ra_trees_takes(make(0, 2, RA_TREES_DOUBLES), -INFINITY));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(margins_are_exact),
		cmocka_unit_test(contributions_are_shapley_values),
		cmocka_unit_test(damaged_trees_are_refused),
		cmocka_unit_test(limits_are_reached),
		cmocka_unit_test(infinite_inputs_are_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
