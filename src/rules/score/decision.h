/*
 * decision.h
 *	  Chooses an event's decision from its score and from the rules that decide.
 */
#ifndef RA_DECISION_H
#define RA_DECISION_H

#include "postgres.h"

#include "rules/score/score.h"

/* Set the decision and the lead rule, given the score and the fired rules */
extern void ra_decide(const RaRuleSet *rs, RaScore *score);

/* Did the lead rule decide, and would the decision be another one without it? */
extern bool ra_lead_overrides(const RaRuleSet *rs, const RaScore *score);

/* Return the decision that ra_decide() would set */
extern RaDecision ra_decision_of(const RaRuleSet *rs, const RaScore *score);

/* Has a binding rule fired against the event?  Neither a trusted party nor a pass overrides such a rule. */
extern bool ra_is_binding(const RaRuleSet *rs, const RaScore *score);

#endif							/* RA_DECISION_H */
