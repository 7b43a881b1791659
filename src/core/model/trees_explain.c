/*
 * trees_explain.c
 *	  SHAP values: each input's contribution to a margin.
 *
 * The Shapley value of an input is the change in the margin when the input becomes known, averaged
 * over all orders in which the inputs can become known.  At a split on an unknown input, a row
 * follows both branches, in the same proportions as the training data.
 *
 * Consider the path to one leaf.  For each input tested on the path, let z be the fraction of the
 * training data that passes all its splits, and let o be 1 if the row passes them, else 0.  If each
 * input is known with probability p, the row's weight at the leaf is the product of all f = z + (o
 * - z) p.  The leaf's part of the input's Shapley value is the integral over p, from 0 to 1, of
 *
 *	leaf * product * (o - z) / f
 *
 * This is a polynomial of degree less than the depth, so Gauss-Legendre quadrature with half that
 * many points is exact.  One visit to each node is enough: the product is passed down, and the sum
 * of leaf * product is passed up.  Each edge is credited with that sum times its change of (o - z)
 * / f.  If an input is tested again, the changes add up to the value at the leaf.
 */
#include <math.h>
#include <string.h>

#include "core/model/trees_layout.h"

/* One number for each of LANES quadrature points p */
typedef struct Lanes
{
	double		at[LANES];
} Lanes;

/* State of an input on the path to the current node, as long as o is 1 */
typedef struct OnPath
{
	double		z;
	Lanes		inverse;		/* 1 / f for each quadrature point; the file header defines f */
} OnPath;

typedef struct Explanation
{
	const RaTrees *with_sets;	/* the trees, if they have categorical splits; else NULL */
	const Node *nodes;
	const double *leaves;
	const float *shares;
	double	   *contributions;
	Lanes		p;
	Lanes		left_behind;	/* the value of (o - z) / f for an input whose o is 0; see the file header */
	uint16_t	row[2 * RA_TREES_MAX_INPUTS];
	const OnPath *on_path[RA_TREES_MAX_INPUTS];	/* by input, its state on the path; NULL if its o is 0 */
} Explanation;

static void explain_split(Explanation *e, const Node *node, Lanes *product);

/* The points are the roots of the Legendre polynomial, by Newton's method, mapped to (0, 1) */
void
ra_trees_prepare_explanations(RaTrees *t, uint32_t inputs)
{
	uint32_t	n = (inputs + 2 * LANES - 1) / (2 * LANES) * LANES;

	t->npoints = n;
	for (uint32_t i = 0; i < n; i++)
	{
		double		x = cos(acos(-1) * (i + 0.75) / (n + 0.5));
		double		slope = 1;

		for (int round = 0; round < 8; round++)
		{
			double		before = 1;
			double		value = x;

			for (uint32_t k = 2; k <= n; k++)
			{
				double		next = ((2 * k - 1) * x * value - (k - 1) * before) / k;

				before = value;
				value = next;
			}
			slope = n * (x * value - before) / (x * x - 1);
			x -= value / slope;
		}
		t->points[i] = (x + 1) / 2;
		t->weights[i] = 1 / ((1 - x * x) * slope * slope);
	}
}

/* Turns the product at a node into the sum of leaf * product over the leaves below it */
static inline void
explain_node(Explanation *e, uint32_t at, Lanes *product)
{
	double		leaf = e->leaves[at];

	if (e->nodes[at].left != at)
		explain_split(e, &e->nodes[at], product);
	else
		for (int k = 0; k < LANES; k++)
			product->at[k] *= leaf;
}

void
ra_trees_explain(const RaTrees *t, const double *inputs, double *contributions)
{
	static const OnPath not_asked = {1, {{1, 1, 1, 1}}};
	Explanation e;

	e.with_sets = t->has_sets ? t : NULL;
	e.nodes = ARRAY_OF(t, Node, nodes);
	e.leaves = ARRAY_OF(t, double, leaves);
	e.shares = ARRAY_OF(t, float, shares);
	e.contributions = contributions;
	ra_trees_row(t, inputs, e.row);
	for (uint32_t i = 0; i < t->ninputs; i++)
	{
		contributions[i] = 0;
		e.on_path[i] = &not_asked;
	}
	for (uint32_t first = 0; first < t->npoints; first += LANES)
	{
		for (uint32_t k = 0; k < LANES; k++)
		{
			e.p.at[k] = t->points[first + k];
			e.left_behind.at[k] = -1 / (1 - e.p.at[k]);
		}
		for (uint32_t i = 0; i < t->ntrees; i++)
		{
			Lanes		product;

			memcpy(&product, t->weights + first, sizeof(product));
			explain_node(&e, ARRAY_OF(t, Tree, trees)[i].root, &product);
		}
	}
}

static void
explain_split(Explanation *e, const Node *node, Lanes *product)
{
	uint32_t	input = node->column / 2U;
	uint32_t	right = __builtin_expect(e->with_sets == NULL, 1) ?
		node->rank < e->row[node->column] : goes_right(e->with_sets, node, e->row);
	double		taken_share = e->shares[node->left + right];
	double		other_share = e->shares[node->left + !right];
	const OnPath *before = e->on_path[input];
	OnPath		after;
	Lanes		taken;
	Lanes		other;
	Lanes		credit;

	if (before == NULL)
	{
		for (int k = 0; k < LANES; k++)
		{
			taken.at[k] = product->at[k] * taken_share;
			other.at[k] = product->at[k] * other_share;
		}
	}
	else
	{
		after.z = before->z * taken_share;
		for (int k = 0; k < LANES; k++)
		{
			double		rest = product->at[k] * before->inverse.at[k];
			double		f = after.z + (1 - after.z) * e->p.at[k];

			after.inverse.at[k] = 1 / f;
			taken.at[k] = rest * f;
			other.at[k] = rest * (before->z * other_share) * (1 - e->p.at[k]);
		}
		e->on_path[input] = &after;
	}
	explain_node(e, node->left + right, &taken);
	e->on_path[input] = NULL;
	explain_node(e, node->left + !right, &other);
	e->on_path[input] = before;

	for (int k = 0; k < LANES; k++)
		product->at[k] = taken.at[k] + other.at[k];
	if (before == NULL)
		return;
	for (int k = 0; k < LANES; k++)
		credit.at[k] = taken.at[k] * (1 - after.z) * after.inverse.at[k] +
			other.at[k] * e->left_behind.at[k] -
			product->at[k] * (1 - before->z) * before->inverse.at[k];
	e->contributions[input] += (credit.at[0] + credit.at[2]) + (credit.at[1] + credit.at[3]);
}
