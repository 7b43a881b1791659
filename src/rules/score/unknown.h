/*
 * unknown.h
 *	  Rules of which it is not known whether they fire for an event.
 */
#ifndef RA_UNKNOWN_H
#define RA_UNKNOWN_H

#include "postgres.h"

#include "rules/score/score.h"

/* Note that the rule with this index is unknown, and why.  A rule that cannot affect the decision is ignored. */
extern void ra_note_unknown(const RaRuleSet *rs, RaScore *score, int rule, int errcode,
							const char *error);

/*
 * Collect the failures of features while a session scores a row.  ra_failures_end() must also be
 * called after an error.  ra_note_failed_features() makes the rules that read them unknown; it
 * must be called between the two, after the rules were evaluated.
 */
extern void ra_failures_begin(const RaFeatureSet *fs, const RaRow *row);
extern void ra_note_failed_features(const RaRuleSet *rs, RaScore *score);
extern void ra_failures_end(void);

/* Does the result of a rule, or the value of a feature, depend on an expression of a feature? */
extern bool ra_rule_depends_on(const RaRuleSet *rs, const RaRule *rule, const RaExpression *expr);
extern bool ra_feature_depends_on(const RaFeatureSet *fs, int feature, const RaExpression *expr);

/* Return the lookups whose windows are incomplete if another node does not answer */
extern Bitmapset *ra_remote_lookups(const RaFeatureSet *fs);

/* Make the rules unknown whose windows may lack rows of other nodes, or of concurrent payments */
extern void ra_note_missing_nodes(const RaRuleSet *rs, RaScore *score);
extern void ra_note_missing_payments(const RaRuleSet *rs, RaScore *score, bool limits_too);

/*
 * Remove the unknown rules that have fired in the event's favour from the score, and decide again
 */
extern void ra_withdraw_unknown(const RaRuleSet *rs, RaScore *score);

/* Return the score's decision, or that of on_failure if it is stricter and an unknown rule matters */
extern RaDecision ra_decision_or(const RaRuleSet *rs, const RaScore *score, RaOnFailure on_failure);

/* Return the strictest decision that a row could have got if its unknown rules were known */
extern RaDecision ra_worst_decision(const RaRuleSet *rs, const RaScore *score);

/*
 * Return the decision of on_failure for a row that could have got the decision "worst".  The default is that decision,
 * but a review takes the place of a denial if the stream can hold the row.
 */
extern RaDecision ra_failure_decision(RaOnFailure on_failure, RaDecision worst, bool can_hold);

/* Could the decision be another one if all rules were known? */
extern bool ra_unknown_matters(const RaRuleSet *rs, const RaScore *score);

/* Return a limit that could not be checked for the stored row, or NULL */
extern const RaRule *ra_unknown_limit(const RaRuleSet *rs, const RaScore *score);

/* Return the distinct names of some rules, which are given by their indexes */
extern List *ra_rule_names(const RaRuleSet *rs, const Bitmapset *rules);

#endif							/* RA_UNKNOWN_H */
