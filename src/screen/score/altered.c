/*
 * altered.c
 *	  Finds the rules whose columns a trigger has changed after the screen saw the row.
 *
 * A later BEFORE trigger may fill in a value that a rule denies, such as a country.  So for each
 * rule, the screen remembers a hash of the columns that it reads (row/checked.c).  If the stored
 * row has another hash, it is scored again as at a payout, and refused if that rule helps to deny
 * it (ra_screen_judge_altered() in screen.c).
 *
 * No other rule may cause that refusal, since the statement has had effects by then: its later rows
 * are stored, and an AFTER trigger may have lowered a balance.  For the same reason, rules on
 * windows are not tracked.
 */
#include "postgres.h"

#include "catalog/pg_trigger.h"
#include "common/hashfn.h"
#include "utils/memutils.h"
#include "utils/rel.h"

#include "capture/capture.h"
#include "screen/row/checked.h"
#include "screen/row/setup.h"
#include "screen/score/altered.h"

static uint64 hash_new_inputs(const RaRuleSet *rs, const RaRule *rule, const RaRow *old,
							  const RaRow *row, const RaTransition *transition);

bool
ra_may_be_altered(Relation rel, bool is_update, const RaTransition *transition)
{
	int16		event = is_update ? TRIGGER_TYPE_UPDATE : TRIGGER_TYPE_INSERT;
	int			before = 0;
	const Trigger *screen;

	/* a payout has its own check, and a paid row keeps its decision */
	if (transition->forced || transition->to < RA_OPEN ||
		(transition->to != RA_OPEN && !ra_is_judged(transition)))
		return false;

	/* this runs for every row, so first look at what needs no catalog */
	for (int i = 0; i < rel->trigdesc->numtriggers; i++)
		before += TRIGGER_TYPE_MATCHES(rel->trigdesc->triggers[i].tgtype, TRIGGER_TYPE_ROW,
									   TRIGGER_TYPE_BEFORE, event);
	if (before < 2 || (screen = ra_screen_trigger(rel)) == NULL)
		return false;

	/* a screen with WHEN or UPDATE OF skips rows, which would all look altered */
	return (screen->tgtype & event) != 0 && screen->tgqual == NULL && screen->tgnattr == 0 &&
		ra_has_later_triggers(rel, screen, event);
}

/* The hashes last as long as the transaction, like those of payment/payment.c */
void
ra_altered_remember(const RaRuleSet *rs, const RaRow *old, const RaRow *row,
					const RaTransition *transition)
{
	for (const RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
	{
		uint64		hash = hash_new_inputs(rs, rule, old, row, transition);

		if (hash != 0)
			ra_checked_remember(RA_CHECKED_RULE, TopTransactionContext, hash, 0);
	}
}

List *
ra_altered_rules(const RaRuleSet *rs, const RaRow *old, const RaRow *row,
				 const RaTransition *transition)
{
	List	   *rule_ids = NIL;

	for (const RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
	{
		uint64		hash = hash_new_inputs(rs, rule, old, row, transition);

		if (hash != 0 && !ra_checked_take(RA_CHECKED_RULE, rs->fs.stream_id, hash))
			rule_ids = lappend_int(rule_ids, rule->expr.id);
	}
	return rule_ids;
}

bool
ra_altered_rules_matter(const RaScreen *screen, const List *rule_ids)
{
	const RaRuleSet *rs = screen->rs;
	const RaScore *score = &screen->score;
	Bitmapset  *counted;
	bool		adds_points = false;
	int			points = 0;

	if (!screen->scored)
		return true;
	counted = bms_copy(score->unknown);
	for (int i = 0; i < score->nfired; i++)
		counted = bms_add_member(counted, score->fired[i]);
	for (int r = -1; (r = bms_next_member(counted, r)) >= 0;)
	{
		const RaRule *rule = &rs->rules[r];
		bool		is_altered = list_member_int(rule_ids, rule->expr.id);

		if (is_altered && (ra_rule_denies(rs, rule) || ra_rule_finds_hits(rule)))
			return true;

		/* the screen has accepted the row, so any other rule that denies it is an effect of it */
		if (ra_rule_is_screened(rule) && !ra_rule_denies(rs, rule))
			points += rule->points;
		adds_points |= is_altered && rule->points > 0;
	}
	return adds_points && points >= rs->deny_at;
}

/*
 * Hash the columns that a rule reads.  Returns 0 if the rule is not tracked, or if an UPDATE keeps
 * these values and does not have the row judged as a new payment.
 */
static uint64
hash_new_inputs(const RaRuleSet *rs, const RaRule *rule, const RaRow *old, const RaRow *row,
				const RaTransition *transition)
{
	Bitmapset  *columns = NULL;
	Bitmapset  *features = NULL;
	uint64		hash = 0;

	if (!ra_rule_is_screened(rule) || !ra_rule_accuses(rule) || rule->is_limit ||
		!bms_is_empty(rule->lookups))
		return 0;
	ra_add_rule_inputs(rs, rule, &columns, &features);
	if (columns != NULL)
		hash = ra_screen_fingerprint_of(&rs->fs, row, columns);
	if (columns != NULL && old != NULL && !ra_is_judged(transition) &&
		hash == ra_screen_fingerprint_of(&rs->fs, old, columns))
		hash = 0;

	/* the same value in another column or stream must not stand for this one */
	if (hash != 0)
		hash = hash_combine64(hash, (uint64) rs->fs.stream_id << 32 | bms_hash_value(columns));
	bms_free(columns);
	return hash;
}
