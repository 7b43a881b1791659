/*
 * suspend.h
 *	  Counts the errors of rules in the worker, and suspends a rule that would hold it up.
 */
#ifndef RA_SUSPEND_H
#define RA_SUSPEND_H

#include "postgres.h"

#include "features/eval/trial.h"
#include "rules/load/ruleset.h"

/* Count a rule's error for the event in the slot, and suspend the rule if that is due.  Call in a trial. */
extern void ra_count_rule_error(RaRuleSet *rs, RaRule *rule, const RaFailure *failure);

/*
 * Does step(rs, arg) exceed the time limit even for made-up events, which have nothing from a
 * payer?  The step must bracket its work as an evaluation.  Call in a trial.
 */
extern bool ra_is_slow_for_any_event(RaRuleSet *rs, void (*step) (RaRuleSet *rs, void *arg),
									 void *arg);

#endif							/* RA_SUSPEND_H */
