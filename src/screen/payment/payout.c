/*
 * payout.c
 *	  Checks a payment against today's data when it becomes paid.
 *
 * Hours or days can pass between a payment's acceptance and its payout.  Meanwhile its payee may be
 * sanctioned, put on a list, blocked, or renamed in a referenced table.  So the rules that read no
 * window run again.  They stop the payout if they deny the row, or find a hit on a list that no
 * approval of the row covers.  Any other reason for a review already existed when the payment was
 * accepted, so it causes no second review.
 *
 * Rules on windows do not run, so this takes no locks, and a payment is never refused because of
 * later payments.  Limits that read a referenced table are checked again once the row is stored
 * (after_row.c).
 */
#include "postgres.h"

#include "utils/lsyscache.h"
#include "utils/snapmgr.h"

#include "features/compute/confirmed.h"
#include "features/eval/error_kind.h"
#include "features/load/table_rows.h"
#include "rules/score/unknown.h"
#include "screen/payment/payout.h"
#include "screen/refusal/outcome.h"
#include "screen/review/held.h"
#include "screen/review/passes.h"
#include "screen/row/errcodes.h"

static bool needs_review(const RaScreen *screen);

void
ra_payout_begin(RaScreen *screen)
{
	screen->question.at_payout = true;
	screen->question.limits = RA_LIMITS_LATER;
	screen->concurrency = RA_CONCURRENCY_COMMITTED;
}

void
ra_payout_conclude(RaScreen *screen)
{
	if (!screen->scored || screen->overdue)
		return;
	if (screen->decision == RA_DENY ? ra_pass_has_covered(screen) : screen->decision < RA_REVIEW || !needs_review(screen))
		screen->decision = RA_APPROVE;
}

/* Must a payout that has the decision review wait for an analyst? */
static bool
needs_review(const RaScreen *screen)
{
	const RaRuleSet *rs = screen->rs;
	const RaScore *score = &screen->score;
	bool		has_hit = false;

	for (int r = -1; (r = bms_next_member(score->unknown, r)) >= 0;)
	{
		if (ra_rule_finds_hits(&rs->rules[r]))
			return true;
	}

	/*
	 * A rule that could deny the row is unknown.  If it fails because of the row's own values, it
	 * has failed before too, and an approval has accepted that.
	 */
	if (ra_worst_decision(rs, score) == RA_DENY)
		return score->failed < 0 || !ra_is_caused_by_values(score->errcode) || !ra_approval_covers(screen);
	for (int i = 0; i < score->nfired; i++)
		has_hit |= ra_rule_finds_hits(ra_score_fired(rs, score, i));
	return has_hit && !ra_approval_covers(screen);
}

void
ra_refuse_fraud(RaFeatureSet *fs, TupleTableSlot *slot, const RaRow *stored)
{
	int64		time;

	if (!ra_row_time(fs, stored, &time) ||
		!ra_is_confirmed(&(RaConfirmations) {fs, SnapshotSelf, DT_NOEND}, stored, time))
		return;
	ereport(ERROR,
			(errcode(RA_ERRCODE_REFUSED),
			 errmsg("a row of table \"%s\" is refused", get_rel_name(fs->relid)),
			 errdetail("It is a confirmed fraud, and cannot be paid.%s", ra_name_row(fs->stream_id, slot, true)),
			 errhint("Make it void.")));
}
