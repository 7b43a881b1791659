/*
 * inputs.h
 *	  Finds what a rule set's results depend on, and lets its expressions read an earlier clock.
 */
#ifndef RA_INPUTS_H
#define RA_INPUTS_H

#include "postgres.h"

#include "rules/load/ruleset.h"

/* A call of a function whose result can change over time */
typedef struct RaStableCall
{
	const char *caller;			/* description of what calls the function, such as: rule "new_account" */
	Oid			function;
} RaStableCall;

typedef struct RaInputs
{
	Bitmapset  *columns;		/* columns that features, models and conditions read */
	Bitmapset  *features;		/* indexes of the features that models and conditions read */
	List	   *clock_readers;	/* what reads the clock, each described as in RaStableCall.caller */
	List	   *clock_casts;	/* descriptions of what has a cast like 'now'::text::timestamptz */
	List	   *setting_readers;	/* descriptions of what calls current_setting() */
	List	   *calls;			/* RaStableCalls of users' functions, which may read tables */
	uint32		references;		/* bitmap of the references that are read */
	bool		by_time;		/* true if some expression is not immutable */
} RaInputs;

/* Load a copy of a rule set that the caller may change */
extern RaRuleSet *ra_private_rules(const RaRuleSet *rs);

/*
 * Find what the rules and models of *rs read, and make their expressions take the time from
 * ra_clock_set().  If that changes an expression, *rs is first replaced with a private copy, unless
 * "is_private" says that it already is one.
 */
extern RaInputs ra_inputs_of_rules(RaRuleSet **rs, bool is_private);

/*
 * Add what one more expression reads to *inputs.  "expr" must have been compiled for rs.  Returns
 * the expression to evaluate, which is a new one if "expr" reads the clock.
 */
extern ExprState *ra_inputs_add(RaInputs *inputs, RaRuleSet *rs, ExprState *expr,
								const char *description);

/* Find the inputs of the features alone */
extern RaInputs ra_inputs_of_features(const RaFeatureSet *fs);

/* Return the ExprStates of all features, without those that a source evaluates */
extern List *ra_feature_expressions(const RaFeatureSet *fs);

/* Set the time that now(), CURRENT_DATE and the like return in the expressions adapted above */
extern void ra_clock_set(TimestampTz time);

#endif							/* RA_INPUTS_H */
