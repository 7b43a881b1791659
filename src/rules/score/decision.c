/*
 * decision.c
 *	  Chooses an event's decision from its score and from the rules that decide.
 *
 * The candidates are the decisions of the rules that fired, and that of the score with priority 0.
 * The highest priority wins, and among equal priorities the strictest decision.  A rule with
 * at_least() in its condition then replaces the result only if it is at least as strict.  Last, a
 * trusted party is spared a review, unless a binding rule has fired.
 */
#include "postgres.h"

#include "rules/score/decision.h"

/*
 * Return the decision, considering score->fired from index "from" on. *winner is set to the index of the rule that has
 * decided, or to -1 if the score has.
 */
static RaDecision
choose(const RaRuleSet *rs, const RaScore *score, int from, int *winner)
{
	RaDecision	decision = score->score >= rs->deny_at ? RA_DENY :
		score->score >= rs->review_at ? RA_REVIEW : RA_APPROVE;
	int			priority = 0;
	bool		has_at_least = false;
	int			trust = -1;

	*winner = -1;

	/* backwards, so that the first of equal candidates wins */
	for (int i = score->nfired - 1; i >= from; i--)
	{
		const RaRule *rule = &rs->rules[score->fired[i]];

		has_at_least |= rule->at_least;
		trust = rule->trusts ? i : trust;
		if (rule->decides && !rule->at_least &&
			(rule->priority > priority || (rule->priority == priority && rule->decision >= decision)))
		{
			decision = rule->decision;
			priority = rule->priority;
			*winner = i;
		}
	}
	for (int i = score->nfired - 1; i >= from && has_at_least; i--)
	{
		const RaRule *rule = &rs->rules[score->fired[i]];

		if (rule->decides && rule->at_least && rule->priority >= priority &&
			rule->decision >= decision)
		{
			decision = rule->decision;
			*winner = i;
		}
	}
	if (trust >= 0 && decision == RA_REVIEW && !ra_is_binding(rs, score))
	{
		decision = RA_APPROVE;
		*winner = trust;
	}
	return decision;
}

bool
ra_is_binding(const RaRuleSet *rs, const RaScore *score)
{
	for (int i = 0; i < score->nfired; i++)
	{
		const RaRule *rule = &rs->rules[score->fired[i]];

		if ((rule->is_binding || rule->needs_two) && ra_rule_accuses(rule))
			return true;
	}
	return false;
}

void
ra_decide(const RaRuleSet *rs, RaScore *score)
{
	int			winner;

	score->decision = choose(rs, score, 0, &winner);
	score->lead = score->nfired > 0 ? score->fired[Max(winner, 0)] : -1;
	if (winner > 0)
	{
		memmove(score->fired + 1, score->fired, winner * sizeof(int));
		score->fired[0] = score->lead;
	}
}

RaDecision
ra_decision_of(const RaRuleSet *rs, const RaScore *score)
{
	int			winner;

	return choose(rs, score, 0, &winner);
}

bool
ra_lead_overrides(const RaRuleSet *rs, const RaScore *score)
{
	int			winner;

	return score->lead >= 0 && choose(rs, score, 1, &winner) != score->decision;
}
