/*
 * trees_layout.h
 *	  Memory layout of compiled trees; for the files that build and read them.
 *
 * The trees depend only on how many of an input's thresholds are less than or equal to its value.
 * This number, the input's rank, has 16 bits whatever arithmetic the library uses.  A row stores
 * each rank twice.  For a missing input, one copy is the lowest rank and the other the highest, and
 * each node reads the copy that leads to its branch for missing inputs.
 *
 * The nodes of a tree are stored in breadth-first order, so siblings are adjacent, and the children
 * of the k-th split are the tree's nodes 2k + 1 and 2k + 2.  A leaf points to itself.
 *
 * For an input that is split by categories, the two entries of a row hold the halves of its code
 * instead.  Trees with such splits are walked by separate code, which looks the code up in the
 * node's sorted set.
 */
#ifndef RA_CORE_TREES_LAYOUT_H
#define RA_CORE_TREES_LAYOUT_H

#include "core/model/trees.h"

#define GROUP 8					/* number of trees that are walked together */
#define MISSING_CODE UINT32_MAX
#define INVALID_CODE (UINT32_MAX - 1)	/* a category code that is in no set */
#define LANES 4					/* number of quadrature points that are computed together */
#define MAX_POINTS ((RA_TREES_MAX_DEPTH + 1) / 2)

typedef struct Node
{
	uint16_t	rank;			/* rank of the threshold; inputs of higher rank go right; UINT16_MAX in a leaf */
	uint16_t	column;			/* index of the tested value in a row of inputs */
	uint32_t	left;			/* index of the left child among the nodes of all trees */
} Node;

/* A copy of an inner node for SIMD instructions, which compare signed numbers */
typedef struct Split
{
	int16_t		rank;			/* Node.rank minus 2^15, so that it fits a signed number */
	uint16_t	column;
	uint16_t	node;			/* index of the node within its tree */
} Split;

typedef struct Tree
{
	uint32_t	root;			/* index of its first node */
	uint32_t	splits;			/* index of its first split */
	uint16_t	nsplits;
	uint16_t	depth;
} Tree;

typedef struct Input
{
	uint32_t	thresholds;		/* index of its lowest threshold */
	uint32_t	nthresholds;
	bool		zero_missing;
	bool		by_category;
} Input;

struct RaTrees
{
	uint32_t	ninputs;
	uint32_t	ntrees;			/* number of trees, padded to a multiple of GROUP with trees that add 0 */
	RaArithmetic arithmetic;
	double		before;
	double		after;
	bool		has_sets;		/* true if some split is categorical */

	/* quadrature points and weights, for explanations */
	uint32_t	npoints;		/* number of quadrature points, a multiple of LANES */
	double		points[MAX_POINTS];
	double		weights[MAX_POINTS];

	/* byte offsets of the arrays from the start of this struct, with their element types */
	size_t		inputs;			/* offset of Input[] */
	size_t		thresholds;		/* offset of double[] */
	size_t		trees;			/* offset of Tree[] */
	size_t		splits;			/* offset of Split[] */
	size_t		nodes;			/* offset of Node[] */
	size_t		leaves;			/* offset of double[]: by node, the value of a leaf */
	size_t		shares;			/* offset of float[]: by node, its fraction of the parent's cover */
	size_t		set_of;			/* offset of uint32_t[], if has_sets: by node, its index in "sets", or 0 */
	size_t		sets;			/* offset of uint32_t[]: for each set, its size and its ascending codes */
};

#define ARRAY_OF(t, type, array) ((type *) ((uintptr_t) (t) + (t)->array))

/* Return how many of n ascending thresholds are <= x */
static inline uint32_t
rank_among(const double *thresholds, uint32_t n, double x)
{
	uint32_t	rank = 0;

	if (n == 0)
		return 0;
	for (; n > 1; n -= n / 2)
		rank += thresholds[rank + n / 2] <= x ? n / 2 : 0;
	return rank + (thresholds[rank] <= x);
}

/* Does a row go right at this node?  For trees with or without categorical splits. */
static inline bool
goes_right(const RaTrees *t, const Node *node, const uint16_t *row)
{
	const Node *nodes = ARRAY_OF(t, Node, nodes);
	uint32_t	set = t->has_sets ? ARRAY_OF(t, uint32_t, set_of)[node - nodes] : 0;
	const uint32_t *codes;
	uint32_t	code;
	uint32_t	n;

	if (set == 0)
		return node->rank < row[node->column];
	code = (uint32_t) row[node->column | 1U] << 16 | row[node->column & ~1U];
	if (code == MISSING_CODE)
		return node->column & 1U;
	codes = ARRAY_OF(t, uint32_t, sets) + set;
	for (n = *codes++; n > 1; n -= n / 2)
		codes += codes[n / 2] <= code ? n / 2 : 0;
	return n > 0 && *codes == code;
}

/* Convert inputs to a row of ranks.  "row" must have room for two entries per input. */
extern void ra_trees_row(const RaTrees *t, const double *inputs, uint16_t *row);

/* Set the quadrature points and weights, for paths that test at most "inputs" distinct inputs */
extern void ra_trees_prepare_explanations(RaTrees *t, uint32_t inputs);

#endif							/* RA_CORE_TREES_LAYOUT_H */
