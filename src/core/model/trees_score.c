/*
 * trees_score.c
 *	  Scoring rows with compiled trees.
 *
 * Leaves are added in tree order, with the precision of the training library.  There are two
 * branch-free ways to find the leaves:
 *
 * Walking.  One row descends a group of trees at once, to the depth of the deepest tree.  While one
 * tree waits for memory, the CPU continues with the others.
 *
 * Sweeping.  A batch of rows visits every split of a tree, and each split advances the rows that
 * are currently at that node.  This is more work, but one AVX2 instruction handles 16 rows.  It is
 * faster unless the trees are very large or the rows are few.
 *
 * Trees with categorical splits are walked one at a time, with ordinary branches.
 */
#include <math.h>
#include <string.h>

#include "core/model/trees_layout.h"

#if defined(__x86_64__) && defined(__GNUC__)
#include <immintrin.h>
#define CAN_SWEEP
#endif

/* LightGBM treats inputs up to this magnitude as 0 */
#define NEXT_TO_ZERO 1e-35f

/* Cost of one vectorised split, and of adding one tree's leaves to a batch, in scalar steps */
#define SPLIT_COST 3
#define SUM_COST 40

bool
ra_trees_takes(const RaTrees *t, double input)
{
	return !isinf(t->arithmetic == RA_TREES_FLOATS ? (float) input : input);
}

bool
ra_trees_by_category(const RaTrees *t, uint32_t input)
{
	return ARRAY_OF(t, Input, inputs)[input].by_category;
}

/* Put the codes of categorical inputs into a row.  Both libraries cut off a fraction. */
static void
put_codes(const RaTrees *t, const double *inputs, uint16_t *row)
{
	for (size_t i = 0; i < t->ninputs; i++)
	{
		double		x = t->arithmetic == RA_TREES_FLOATS ? (float) inputs[i] : trunc(inputs[i]);
		uint32_t	code;

		if (!ARRAY_OF(t, Input, inputs)[i].by_category)
			continue;
		code = isnan(x) ? MISSING_CODE : x >= 0 && x <= INT32_MAX ? (uint32_t) x : INVALID_CODE;
		row[2 * i] = (uint16_t) code;
		row[2 * i + 1] = (uint16_t) (code >> 16);
	}
}

void
ra_trees_row(const RaTrees *t, const double *inputs, uint16_t *row)
{
	const double *thresholds = ARRAY_OF(t, double, thresholds);

	for (size_t i = 0; i < t->ninputs; i++)
	{
		const Input *input = &ARRAY_OF(t, Input, inputs)[i];
		double		x = inputs[i];
		uint32_t	missing;
		uint32_t	rank;

		if (t->arithmetic == RA_TREES_FLOATS)
			x = (float) x;
		else if (fabs(x) <= NEXT_TO_ZERO && t->arithmetic == RA_TREES_DOUBLES)
			x = input->zero_missing ? NAN : 0;
		missing = isnan(x) ? UINT16_MAX : 0;
		rank = rank_among(thresholds + input->thresholds, input->nthresholds, x);
		row[2 * i] = (uint16_t) rank;	/* NaN has rank 0 */
		row[2 * i + 1] = (uint16_t) (rank | missing);
	}
	if (t->has_sets)
		put_codes(t, inputs, row);
}

static inline uint32_t
depth_of(const Tree *group)
{
	uint32_t	depth = 0;

	for (int k = 0; k < GROUP; k++)
		depth = group[k].depth > depth ? group[k].depth : depth;
	return depth;
}

/* Return the margin plus the leaves that a row reaches in a group of trees */
static inline double
walk_group(const RaTrees *t, const Tree *group, uint32_t depth, const uint16_t *row, double margin)
{
	const Node *nodes = ARRAY_OF(t, Node, nodes);
	const double *leaves = ARRAY_OF(t, double, leaves);
	size_t		at[GROUP];
	float		sum = (float) margin;

#pragma GCC unroll 8
	for (int k = 0; k < GROUP; k++)
		at[k] = group[k].root;
	for (; depth > 0; depth--)
	{
#pragma GCC unroll 8
		for (int k = 0; k < GROUP; k++)
		{
			const Node *node = &nodes[at[k]];

			at[k] = node->left + (node->rank < row[node->column]);
		}
	}
#pragma GCC unroll 8
	for (int k = 0; k < GROUP; k++)
	{
		margin += leaves[at[k]];
		sum += (float) leaves[at[k]];
	}
	return t->arithmetic == RA_TREES_FLOATS ? sum : margin;
}

/* Like walk_group(), for trees with categorical splits */
static double
walk_group_with_sets(const RaTrees *t, const Tree *group, const uint16_t *row, double margin)
{
	const Node *nodes = ARRAY_OF(t, Node, nodes);

	for (int k = 0; k < GROUP; k++)
	{
		uint32_t	at = group[k].root;
		double		leaf;

		while (nodes[at].left != at)
			at = nodes[at].left + goes_right(t, &nodes[at], row);
		leaf = ARRAY_OF(t, double, leaves)[at];
		margin = t->arithmetic == RA_TREES_FLOATS ? (float) margin + (float) leaf : margin + leaf;
	}
	return margin;
}

static inline double
finish_margin(const RaTrees *t, double margin)
{
	return t->arithmetic == RA_TREES_FLOATS ? (float) margin + (float) t->after : margin + t->after;
}

double
ra_trees_margin(const RaTrees *t, const double *inputs)
{
	const Tree *trees = ARRAY_OF(t, Tree, trees);
	uint16_t	row[2 * RA_TREES_MAX_INPUTS];
	double		margin = t->before;

	ra_trees_row(t, inputs, row);
	if (t->has_sets)
		for (uint32_t k = 0; k < t->ntrees; k += GROUP)
			margin = walk_group_with_sets(t, trees + k, row, margin);
	else
		for (uint32_t k = 0; k < t->ntrees; k += GROUP)
			margin = walk_group(t, trees + k, depth_of(trees + k), row, margin);
	return finish_margin(t, margin);
}

#ifdef CAN_SWEEP

#define VECTORS (RA_TREES_BATCH / 16)

static bool
sweeping_pays(const Tree *group, uint32_t depth, uint32_t n)
{
	uint32_t	cost = 0;

	for (int k = 0; k < GROUP; k++)
		cost += SPLIT_COST * group[k].nsplits + SUM_COST;
	return cost < n * GROUP * (depth + 1);
}

/* Convert rows to column-major order, and their ranks to signed numbers */
static void
transpose(const uint16_t *rows, size_t width, size_t n, int16_t *columns)
{
	memset(columns, 0, width * RA_TREES_BATCH * sizeof(int16_t));
	for (size_t c = 0; c < width; c++)
		for (size_t i = 0; i < n; i++)
			columns[c * RA_TREES_BATCH + i] = (int16_t) (rows[i * width + c] + INT16_MIN);
}

/* Add one tree's leaves to the margins of a whole batch */
__attribute__((target("avx2")))
static void
sweep_tree(const RaTrees *t, const Tree *tree, const int16_t *columns, double *margins)
{
	const Split *split = ARRAY_OF(t, Split, splits) + tree->splits;
	const double *leaves = ARRAY_OF(t, double, leaves) + tree->root;
	__m256i		left = _mm256_set1_epi16(1);
	__m256i		at[VECTORS];
	uint16_t	leaf[RA_TREES_BATCH];

#pragma GCC unroll 4
	for (int v = 0; v < VECTORS; v++)
		at[v] = _mm256_setzero_si256();
	for (const Split *end = split + tree->nsplits; split < end; split++)
	{
		const int16_t *column = columns + (size_t) split->column * RA_TREES_BATCH;
		__m256i		rank = _mm256_set1_epi16(split->rank);
		__m256i		node = _mm256_set1_epi16((int16_t) split->node);

#pragma GCC unroll 4
		for (size_t v = 0; v < VECTORS; v++)
		{
			/*
			 * A true comparison yields -1, so subtracting it selects the right child.  Children have higher
			 * numbers than their parents, so the maximum advances only the rows that are at this node.
			 */
			__m256i		ranks = _mm256_loadu_si256((const void *) (column + 16 * v));
			__m256i		child = _mm256_sub_epi16(left, _mm256_cmpgt_epi16(ranks, rank));
			__m256i		here = _mm256_cmpeq_epi16(at[v], node);

			at[v] = _mm256_max_epu16(at[v], _mm256_and_si256(child, here));
		}
		left = _mm256_add_epi16(left, _mm256_set1_epi16(2));
	}
#pragma GCC unroll 4
	for (size_t v = 0; v < VECTORS; v++)
		_mm256_storeu_si256((void *) (leaf + 16 * v), at[v]);

	for (int i = 0; i < RA_TREES_BATCH; i += 4)
	{
		__m256d		sum = _mm256_add_pd(_mm256_loadu_pd(margins + i),
										_mm256_setr_pd(leaves[leaf[i]], leaves[leaf[i + 1]],
													   leaves[leaf[i + 2]], leaves[leaf[i + 3]]));

		/* doubles have more than twice the bits of floats, so rounding twice does no harm */
		if (t->arithmetic == RA_TREES_FLOATS)
			sum = _mm256_cvtps_pd(_mm256_cvtpd_ps(sum));
		_mm256_storeu_pd(margins + i, sum);
	}
}

#endif							/* CAN_SWEEP */

/* Space for the rows and their transposed copy, plus padding to align them to a cache line */
size_t
ra_trees_work_size(const RaTrees *t)
{
	return (size_t) t->ninputs * 2 * RA_TREES_BATCH * 2 * sizeof(uint16_t) + 64;
}

void
ra_trees_margins(const RaTrees *t, const double *inputs, uint32_t n, double *margins, void *work,
				 bool vectors)
{
	const Tree *trees = ARRAY_OF(t, Tree, trees);
	size_t		width = 2 * (size_t) t->ninputs;
	uint16_t   *rows = (uint16_t *) (((uintptr_t) work + 63) / 64 * 64);
	int16_t    *columns = NULL;
	double		sums[RA_TREES_BATCH];

	for (size_t i = 0; i < RA_TREES_BATCH; i++)
		sums[i] = t->before;
	for (size_t i = 0; i < n; i++)
		ra_trees_row(t, inputs + i * t->ninputs, rows + i * width);

	/* score all rows with a few trees at a time, so that these trees stay in the CPU cache */
	for (const Tree *group = trees; group < trees + t->ntrees; group += GROUP)
	{
		uint32_t	depth = depth_of(group);

		if (t->has_sets)
		{
			for (size_t i = 0; i < n; i++)
				sums[i] = walk_group_with_sets(t, group, rows + i * width, sums[i]);
			continue;
		}
#ifdef CAN_SWEEP
		if (vectors && __builtin_cpu_supports("avx2") && sweeping_pays(group, depth, n))
		{
			if (columns == NULL)
			{
				columns = (int16_t *) rows + width * RA_TREES_BATCH;
				transpose(rows, width, n, columns);
			}
			for (int k = 0; k < GROUP; k++)
				sweep_tree(t, group + k, columns, sums);
			continue;
		}
#else
		(void) vectors;
		(void) columns;
#endif
		for (size_t i = 0; i < n; i++)
			sums[i] = walk_group(t, group, depth, rows + i * width, sums[i]);
	}
	for (size_t i = 0; i < n; i++)
		margins[i] = finish_margin(t, sums[i]);
}
