/*
 * condition.h
 *	  Evaluates ad hoc expressions in the same way as rule conditions.
 */
#ifndef RA_CONDITION_H
#define RA_CONDITION_H

#include "postgres.h"

#include "nodes/execnodes.h"

#include "rules/load/ruleset.h"
#include "rules/parse/expr.h"

/*
 * Compile an expression that ra_expr_parse() built from "names", in the current memory context.  It
 * is evaluated in the rule set's econtext, over the stored row and features.
 */
extern ExprState *ra_condition_compile(RaRuleSet *rs, const RaNames *names, Node *expr);

/*
 * Return true if the condition holds.  As in a rule, the functions that it calls cannot score an
 * event, because the rule set handles one event at a time.
 */
extern bool ra_condition_holds(const RaRuleSet *rs, ExprState *condition, bool *isnull);

/* Like ra_condition_holds(), but return the value, which is valid until the next evaluation */
extern Datum ra_condition_value(const RaRuleSet *rs, ExprState *expr, bool *isnull);

/* Return the index of a feature's or model's value in fs->values, or -1 if it is broken */
extern int	ra_value_index(const RaFeatureSet *fs, const char *name);

#endif							/* RA_CONDITION_H */
