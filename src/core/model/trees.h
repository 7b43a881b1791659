/*
 * trees.h
 *	  Boosted decision trees, scored bit for bit like the library that trained them.
 *
 * Compiled trees are one position-independent block of memory, so that they can be copied and
 * shared.  Only ra_trees_build() allocates.  Nothing locks, or fails other than by its return
 * value.
 */
#ifndef RA_CORE_TREES_H
#define RA_CORE_TREES_H

#include <stdbool.h>
#include <stdint.h>

#include "core/model/arena.h"

#define RA_TREES_MAX_INPUTS		1000
#define RA_TREES_MAX_TREES		50000
#define RA_TREES_MAX_NODES		65535	/* maximum number of nodes in a tree */
#define RA_TREES_MAX_DEPTH		255
#define RA_TREES_MAX_THRESHOLDS	65534	/* maximum number of distinct thresholds for an input */

/* Number of rows that are scored together */
#define RA_TREES_BATCH 64

typedef struct RaTrees RaTrees;

/* The categories that go right at a split, by their codes */
typedef struct RaCodeSet
{
	uint32_t	n;
	uint32_t	codes[];		/* the category codes, each at most INT32_MAX */
} RaCodeSet;

/* A node as stored in model files.  Nodes are numbered by position in their tree; the root is 0. */
typedef struct RaTreeNode
{
	int32_t		left;			/* child for inputs below "value" */
	int32_t		right;			/* child for other inputs; both are -1 in a leaf, which adds "value"
								 * to the margin */
	int32_t		input;
	double		value;
	float		cover;			/* weight of the training data that reached the node */
	bool		missing_left;	/* true if missing inputs go to the left child */
	bool		zero_missing;	/* true if an input of 0 also counts as missing */
	const RaCodeSet *set;		/* in a categorical split, the codes that go right, in place of "value"; else NULL */
} RaTreeNode;

typedef struct RaTree
{
	uint32_t	nnodes;
	RaTreeNode *nodes;
} RaTree;

/* The arithmetic that the training library uses */
typedef enum RaArithmetic
{
	RA_TREES_FLOATS,			/* XGBoost: 32-bit inputs and sums */
	RA_TREES_DOUBLES,			/* LightGBM: 64-bit, and inputs near 0 count as 0 */
	RA_TREES_PLAIN				/* 64-bit, with no special case */
} RaArithmetic;

typedef struct RaForest
{
	uint32_t	ninputs;
	uint32_t	ntrees;
	RaTree	   *trees;
	RaArithmetic arithmetic;
	double		before;			/* initial margin, before the first tree */
	double		after;			/* constant that is added to the margin after the last tree */
} RaForest;

/*
 * Validate and compile a forest.  On failure, returns NULL and sets *fault to a sentence that gives
 * the reason, or to NULL if out of memory.
 */
extern RaTrees *ra_trees_build(const RaForest *forest, RaAllocate allocate, size_t *size,
							   const char **fault);

/* Do the trees split this input by categories? */
extern bool ra_trees_by_category(const RaTrees *t, uint32_t input);

/* Would the library accept this input?  NaN means a missing input. */
extern bool ra_trees_takes(const RaTrees *t, double input);

/*
 * Return the margin, the sum of the leaves reached.  For a logistic objective it is the log-odds.
 */
extern double ra_trees_margin(const RaTrees *t, const double *inputs);

/*
 * Compute the margins of up to RA_TREES_BATCH rows, which are stored consecutively in "inputs".
 * "work" is scratch space of ra_trees_work_size() bytes.  With "vectors", SIMD instructions are
 * used if the CPU has them; the results are identical.
 */
extern size_t ra_trees_work_size(const RaTrees *t);
extern void ra_trees_margins(const RaTrees *t, const double *inputs, uint32_t n, double *margins,
							 void *work, bool vectors);

/* Compute each input's contribution to the margin: SHAP values (Lundberg et al., 2018) */
extern void ra_trees_explain(const RaTrees *t, const double *inputs, double *contributions);

#endif							/* RA_CORE_TREES_H */
