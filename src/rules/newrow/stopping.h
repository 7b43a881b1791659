/*
 * stopping.h
 *	  Determines which rules can affect whether a payment is denied or held.
 */
#ifndef RA_STOPPING_H
#define RA_STOPPING_H

#include "postgres.h"

#include "rules/load/ruleset.h"

/*
 * Return a threshold: only active rules that add or subtract at least this many points can affect
 * the decision.  Returns 1 if no event can be stopped at all.
 */
extern int	ra_stopping_points(RaRuleSet *rs);

#endif							/* RA_STOPPING_H */
