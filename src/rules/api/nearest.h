/*
 * nearest.h
 *	  Finds the nearest value that would have changed the result of a comparison.
 */
#ifndef RA_NEAREST_H
#define RA_NEAREST_H

#include "postgres.h"

#include "rules/load/ruleset.h"
#include "rules/parse/expr.h"

typedef struct RaNearest
{
	char	   *actual;			/* the tested value; NULL if null, or if no numbers or times are compared */
	char	   *threshold;		/* the value that "actual" is compared with; NULL in the same cases */
	char	   *nearest;		/* the nearest value that would have changed the result, or NULL */
} RaNearest;

/*
 * Analyze an expression from ra_expr_parse(), using the row and features stored in the rule set.
 * "holds" says whether the expression is true.  The caller must have switched to the rule's owner
 * and called ra_settings_enter().
 */
extern void ra_nearest(RaRuleSet *rs, const RaNames *names, Node *expr, bool holds,
					   RaNearest *result);

#endif							/* RA_NEAREST_H */
