/*
 * score.h
 *	  Rules over a row and its features: score, decision, reasons.
 */
#ifndef RA_SCORE_H
#define RA_SCORE_H

#include "postgres.h"

#include "features/define/feature.h"
#include "rules/load/ruleset.h"
#include "utils/jsonb.h"

/* Which features a screen has computed for its row so far; see rules/newrow/lazy.c */
typedef struct RaFetched
{
	bool	   *known;			/* by feature */
	bool	   *used;			/* by feature: the score depends on it */
	const Bitmapset *needed;	/* those that the rule under way is waiting for, or NULL */
	int			part;			/* of that rule */
	bool		timed;			/* the rules are timed for this row */
} RaFetched;

/* Only one in this many evaluations is timed, since reading the clock costs as much as a rule */
#define RA_TIME_SAMPLE 64

typedef struct RaScore
{
	int			score;			/* 0..100 */
	RaDecision	decision;
	RaSeverity	severity;		/* worst of the fired rules */
	int			nfired;			/* active rules that fired, and count for the entity */
	int		   *fired;			/* their indexes in rs->rules; room for all ... */
	int			nshadow;		/* ... and at its end, backwards, others that fired */
	int			lead;			/* the one that decides, or else has most points; or -1 */
	int			nfailed;		/* rules whose evaluation raised an error */

	/* see unknown.c */
	Bitmapset  *unknown;		/* indexes of the unknown rules that have a say */
	Bitmapset  *lacking;		/* those of them that only lack rows of other nodes or transactions */
	Bitmapset  *owed;			/* unknown rules whose cause is not the event's data */
	int			failed;			/* the first rule that is unknown because of an error, or -1 */
	int			errcode;		/* that error */
	const char *error;
	bool		partial;		/* only some features were computed (rules/newrow/salvage.c) */

	/* where the evaluation is; it outlives errors of rules */
	int64		wait;			/* of the rules that are evaluated */
	int			total;			/* points so far */
	const uint64 *candidates;	/* rules to evaluate, see guard.h */
	int			nwords;
	bool		chosen;			/* the caller has chosen them, and guards were not asked */
	int			rule;			/* index of the one under way */
	bool		again;			/* it has failed, and is tried once more */
	RaFetched  *fetched;		/* NULL if all features are stored */
} RaScore;

extern const char *const ra_decision_names[];
extern const char *const ra_severity_names[];

/* Does the decision raise an alert? */
static inline bool
ra_is_alert(RaDecision decision)
{
	return decision >= RA_REVIEW;
}

/* Orders results from the mildest to the worst: by decision, then by score */
static inline int
ra_rank(RaDecision decision, int score)
{
	return (int) decision * 101 + score;
}

static inline int
ra_score_rank(const RaScore *score)
{
	return ra_rank(score->decision, score->score);
}

/*
 * How much the rule can change the decision that a row gets at once, in points.  One that stops
 * a payment by its own decision, or overrules such a decision, weighs as much as the largest.
 */
static inline int
ra_rule_weight(const RaRule *rule)
{
	if (rule->status != RA_RULE_ACTIVE || rule->wait != 0)
		return 0;
	return rule->stops ? 100 : abs(rule->points);
}

/* Does a screen deny a row for this rule alone, unless another rule overrides it? */
static inline bool
ra_rule_denies(const RaRuleSet *rs, const RaRule *rule)
{
	return ra_rule_is_screened(rule) &&
		((rule->decides && rule->decision == RA_DENY) || rule->points >= rs->deny_at);
}

/* Does a row wait for a verdict because of this rule alone, unless another rule overrides it? */
static inline bool
ra_rule_holds(const RaRuleSet *rs, const RaRule *rule)
{
	return rs->has_reviews && ra_rule_is_screened(rule) &&
		((rule->decides && rule->decision == RA_REVIEW) || rule->points >= rs->review_at);
}

/* Does the rule speak against an event for which it fires? */
static inline bool
ra_rule_accuses(const RaRule *rule)
{
	return rule->points > 0 || (rule->decides && ra_is_alert(rule->decision));
}

/* Does a rule speak against a row because of a list?  An approval lifts it only if the analyst has seen that. */
static inline bool
ra_rule_finds_hits(const RaRule *rule)
{
	return rule->hit_references != 0 || (rule->reads_list && ra_rule_accuses(rule));
}

/* Is a rule other than a limit evaluated again when a row becomes paid?  One in the row's favour always is. */
static inline bool
ra_rule_checks_payout(const RaRule *rule)
{
	return bms_is_empty(rule->lookups) || rule->is_binding || !ra_rule_accuses(rule);
}

/*
 * Evaluate models and rules; row and features must be stored, and a trial (features/eval/trial.h)
 * under way.  A rule that fails does not fire.
 */
extern void ra_score_rules(RaRuleSet *rs, RaScore *result);

/* The same for at most 64 rules and no models, if only those in a bitmap can fire or fail */
extern void ra_score_among(RaRuleSet *rs, uint64 candidates, RaScore *result);

/* The same as ra_score_rules() with the rules that have this wait instead of none */
extern void ra_score_wait(RaRuleSet *rs, int64 wait, RaScore *result);

/* The same when ra_models_store() has been called for the event */
extern void ra_score_predicted(RaRuleSet *rs, RaScore *result);

/*
 * Scoring in steps.  ra_score_begin() leaves an empty result; result->fired must be allocated.
 * ra_score_chosen() adds some rules to it, whose features and models must be stored.
 * ra_score_end() sets the score and the decision.
 */
extern void ra_score_begin(RaScore *result);
extern void ra_score_chosen(RaRuleSet *rs, const Bitmapset *rules, RaScore *result);
extern void ra_score_end(const RaRuleSet *rs, RaScore *result);

/*
 * Instead of ra_score_chosen(): ra_score_select() sets result->candidates by the guards, and
 * returns a copy that the caller may thin out.  ra_score_resume() evaluates the candidates.  With
 * result->fetched, it leaves their gates to the caller, and returns false whenever features are
 * missing.  The caller then stores these, and calls it again.
 */
extern uint64 *ra_score_select(RaRuleSet *rs, RaScore *result);
extern bool ra_score_resume(RaRuleSet *rs, RaScore *result);

/* Can a rule fire for the stored row, as far as its gate tells?  Needs no trial. */
extern bool ra_gate_is_open(const RaRuleSet *rs, const RaRule *rule);

/* The i-th rule that has fired; the first score->nfired count, the next score->nshadow do not */
static inline RaRule *
ra_score_fired(const RaRuleSet *rs, const RaScore *score, int i)
{
	return &rs->rules[score->fired[i < score->nfired ? i : rs->nrules - 1 - (i - score->nfired)]];
}

/* A screen has refused a row, for which the rules of these numbers fired: count that */
extern void ra_score_count(RaRuleSet *rs, int nfired, const int32 *fired);

/*
 * [{"rule": ..., "points": ..., "text": ...}, ...], most points first.  plain: without values,
 * one of which has a type that could not write it.
 */
extern Jsonb *ra_score_reasons(RaRuleSet *rs, const RaScore *score, bool plain);

/* {"feature": value, ...}; plain: {} */
extern Jsonb *ra_score_features(RaRuleSet *rs, bool plain);

/* 'card_id=7' for a lookup of the row, shortened if it is very long; NULL if a column is NULL */
extern char *ra_entity_text(RaRuleSet *rs, int lookup, const RaRow *row);

/* The same for a member of rs->entities */
extern char *ra_columns_text(const RaRuleSet *rs, const RaColumns *entity, const RaRow *row);

/*
 * Return the entity that a scored row's alert is about, and set *columns to its columns.  It is
 * that of the lead rule or, if that has none or a value is null, the stream's.  NULL if there is
 * none.
 */
extern char *ra_score_entity(const RaRuleSet *rs, const RaScore *score, const RaRow *row,
							 const RaColumns **columns);

#endif							/* RA_SCORE_H */
