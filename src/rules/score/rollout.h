/*
 * rollout.h
 *	  Gradual rollout: rules that apply to only a percentage of the entities.
 */
#ifndef RA_ROLLOUT_H
#define RA_ROLLOUT_H

#include "postgres.h"

#include "rules/load/catalog/config.h"
#include "rules/load/ruleset.h"

/*
 * Does the rule apply to the row in rs->fs.row?  The answer is stable for an entity, and an
 * included entity stays included when the percentage grows.  A former condition applies to the
 * entities that are not included.
 */
extern bool ra_rollout_includes(const RaRuleSet *rs, const RaRule *rule);

/* Return the rule with the condition, points and owner that apply to the row in rs->fs.row */
extern const RaRuleRow *ra_rule_in_force(const RaRuleSet *rs, const RaRuleRow *row);

/* Complete the rules that have a partial rollout, after all rules are loaded */
extern void ra_rollout_prepare(RaRuleSet *rs);

#endif							/* RA_ROLLOUT_H */
