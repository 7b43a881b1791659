/*
 * limits.c
 *	  Enforces limits regardless of a screen's options, also for rows that it has not checked.
 *
 * The screen evaluates a limit together with the other rules.  It counts concurrent payments even
 * if its option is concurrency=committed, and denies the row if a limit cannot be evaluated.
 *
 * A screen sees neither plain updates nor what later triggers make of a row.  So, like a
 * constraint, limits are also checked after a row is stored (ra_screen_stored() in screen.c), which
 * can only fail the statement.  That check reads the table, and is skipped for a row that is stored
 * with the values that the screen has checked (row/checked.c).
 */
#include "postgres.h"

#include "executor/tuptable.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"

#include "base/citus.h"
#include "features/define/effect.h"
#include "rules/score/unknown.h"
#include "screen/row/checked.h"
#include "screen/row/mark.h"
#include "screen/score/limits.h"

/* Return the number of the entity whose windows a limit reads */
static inline int
entity_of(const RaFeatureSet *fs, const RaRule *rule)
{
	return fs->lookups[rule->limit.feature->lookup].entity;
}

/* Does the row count towards a limit?  "measures" is indexed by entity. */
static inline bool
counts_for(const RaFeatureSet *fs, const RaRule *rule, RaValue *const *measures)
{
	return ra_value_counts(&measures[entity_of(fs, rule)][rule->limit.feature->measure]);
}

/*
 * Change concurrency=committed to pending, which adds no waits or deadlocks to the application.
 * For a limit on a shared entity, change serial too, since only pending works across nodes.
 */
void
ra_limits_strengthen(RaScreen *screen)
{
	const RaRuleSet *rs = screen->rs;

	if (screen->question.at_payout && screen->question.limits != RA_LIMITS_ONLY)
		return;
	for (const RaRule *rule = rs->rules; rs->has_limits && rule < rs->rules + rs->nrules; rule++)
	{
		if (rule->is_limit &&
			(screen->concurrency == RA_CONCURRENCY_COMMITTED ||
			 (rule->limit.feature != NULL && rs->fs.entities[entity_of(&rs->fs, rule)].shared)))
			screen->concurrency = RA_CONCURRENCY_PENDING;
	}
}

/*
 * Return true if limits have fired, and all of them can be left to the check of the stored row.
 * With on_deny=error they always can, since that check fails the statement too.  Otherwise a limit
 * is postponed only if the row lacks its entity or amount, which a later trigger may fill in, or
 * if the limit's feature is not loaded.
 */
bool
ra_limits_postpone(const RaScreen *screen)
{
	const RaFeatureSet *fs = &screen->rs->fs;
	bool		any = false;

	for (int i = 0; i < screen->score.nfired; i++)
	{
		const RaRule *rule = ra_score_fired(screen->rs, &screen->score, i);

		if (!rule->is_limit)
			continue;
		if (screen->on_deny != RA_DENY_ERROR && rule->limit.feature != NULL &&
			screen->answer.ids[entity_of(fs, rule)].present &&
			counts_for(fs, rule, screen->answer.own_measures))
			return false;
		any = true;
	}
	return any;
}

bool
ra_limits_apply(const RaScreen *screen)
{
	RaRuleSet  *rs = screen->rs;

	ra_row_store(&rs->fs, &screen->row);
	for (const RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
	{
		if (rule->is_limit && (rule->idle || ra_gate_is_open(rs, rule)))
			return true;
	}
	return false;
}

const char *
ra_limits_refusing(const RaScreen *screen)
{
	const RaRule *unchecked = screen->scored ? ra_unknown_limit(screen->rs, &screen->score) : NULL;

	for (int i = 0; screen->scored && i < screen->score.nfired; i++)
	{
		if (ra_score_fired(screen->rs, &screen->score, i)->is_limit)
			return ra_score_fired(screen->rs, &screen->score, i)->expr.name;
	}
	return unchecked != NULL ? unchecked->expr.name : NULL;
}

/*
 * Refuse the row with an error.  If the row were marked as denied, the limit would no longer
 * count a payment that has already been made.
 */
void
ra_limits_keep_stored(RaScreen *screen, const Trigger *trigger)
{
	if (screen->decision == RA_DENY && screen->on_deny == RA_DENY_MARK &&
		(!screen->scored || ra_limits_refusing(screen) != NULL) &&
		!ra_is_marked(screen->rel, trigger, screen->replaced, RA_DENY))
		screen->on_deny = RA_DENY_ERROR;
}

bool
ra_limits_are_settled(const RaScreen *screen)
{
	const RaRuleSet *rs = screen->rs;

	if (!screen->readable)
		return false;

	/* a denied row may be stored only if it says that it is denied */
	if (screen->decision == RA_DENY)
		return ra_screen_marks(&screen->options);
	if (!ra_screen_is_complete(screen) || screen->question.limits != RA_LIMITS_TOO)
		return false;

	/* a limit's filter may include the row only after the decision has been written to it */
	for (const RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
	{
		if (rule->is_limit && rule->limit.feature != NULL &&
			counts_for(&rs->fs, rule, screen->answer.measures) &&
			!counts_for(&rs->fs, rule, screen->answer.own_measures))
			return false;
	}
	return true;
}

/*
 * The hash is forgotten when the statement ends, since a row that was not stored after all may
 * exceed a limit when it is tried again.
 */
void
ra_limits_remember(const RaScreen *screen, HeapTuple tuple)
{
	const RaRuleSet *rs = screen->rs;
	RaRow		row = screen->row;

	if (ra_screen_reads(screen->rel, &rs->fs, ra_marked_columns(screen)))
		row = ra_screen_marked_row(screen->rel, &rs->fs, &row, ra_marked_columns(screen), tuple);
	ra_checked_remember(RA_CHECKED_LIMITS, screen->cxt,
						ra_screen_fingerprint_of(&rs->fs, &row, rs->limit_columns),
						screen->partial && screen->decision != RA_DENY ? screen->stream_id : 0);
}

bool
ra_limits_were_checked(const RaRuleSet *rs, const RaRow *row)
{
	return ra_checked_take(RA_CHECKED_LIMITS, rs->fs.stream_id,
						   ra_screen_fingerprint_of(&rs->fs, row, rs->limit_columns));
}
