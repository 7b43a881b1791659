/*
 * guard.h
 *	  Which rules can fire at all, found by index.
 */
#ifndef RA_GUARD_H
#define RA_GUARD_H

#include "postgres.h"

#include "rules/load/ruleset.h"
#include "nodes/primnodes.h"

/*
 * The comparison of a planned condition that can stand for it, in the current
 * memory context; NULL if there is none.
 */
extern struct RaGuard *ra_guard_find(Expr *condition);

/*
 * The rules that must be evaluated for the event whose row and features are
 * stored: a set of nwords words of bits, by index in rs->rules.  Valid until the next
 * call for the rule set.
 */
extern const uint64 *ra_guard_candidates(RaRuleSet *rs, int *nwords);

/* The same if that has failed: all rules */
extern const uint64 *ra_guard_all(RaRuleSet *rs, int *nwords);

/*
 * Has a model or a search of hops() failed for the stored event?  Guards cannot tell, and would
 * rule out conditions that have to fail, so the caller must use ra_guard_all().
 */
extern bool ra_guard_is_blind(const RaRuleSet *rs);

/* The features that ra_guard_candidates() reads, by index */
extern Bitmapset *ra_guard_features(RaRuleSet *rs);

/* Has its guard ruled the rule out for an event since this was asked last? */
extern bool ra_guard_passed(RaRuleSet *rs, RaRule *rule);

/* Take the rule out of use */
extern void ra_guard_suspend(RaRuleSet *rs, RaRule *rule);

/*
 * Rules' counters of evaluations leave out the events for which a guard has ruled
 * them out, until they are settled at the end of a batch.  What a failed batch
 * has left is forgotten when the next one begins.
 */
extern void ra_guard_begin(RaRuleSet *rs);
extern void ra_guard_settle(RaRuleSet *rs);

#endif							/* RA_GUARD_H */
