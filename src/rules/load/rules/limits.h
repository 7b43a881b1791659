/*
 * limits.h
 *	  Recognizes the rules that are limits, and loads what is needed to enforce them.
 */
#ifndef RA_LOAD_LIMITS_H
#define RA_LOAD_LIMITS_H

#include "postgres.h"

#include "rules/load/loader.h"

/* Compile a limit's maximum, filter and tests of the amount, and make its parsed condition obey overrides */
extern void ra_load_limit(RaLoader *loader, RaRule *rule, Node *condition, Oid owner);

/* If the condition is a call of near_limit(), set rule->warns_of and make it obey overrides */
extern void ra_load_warning(RaLoader *loader, RaRule *rule, Node *condition, Oid owner);

/* If the rule is a limit, make the parsed expression of its reason show the overridden maximum */
extern void ra_override_in_reason(RaLoader *loader, const RaRule *rule, Node *reason, Oid owner);

/* Link the limits with their features, after ra_find_active() */
extern void ra_link_limits(RaRuleSet *rs);

/* Is the rule a limit whose entity or whole amount is in one of these references? */
extern bool ra_limit_is_joined(const RaRuleSet *rs, const RaRule *rule, uint32 references);

#endif							/* RA_LOAD_LIMITS_H */
