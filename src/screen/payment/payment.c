/*
 * payment.c
 *	  Enforces a stream's life cycle for the rows of a screened table.
 *
 * rules/score/lifecycle.c finds a change's transition, and this file adds what only the screen
 * knows, such as the row's review.  row/change.c then classifies the change.  The screen judges a
 * row that is released or gets new terms.  Its terms are what an approval is given for, such as the
 * amount and the parties.  A row whose decision is review or deny cannot become paid, and payout.c
 * checks the others once more.
 *
 * A stored row that should have been judged is judged then, unless it has the state and terms that
 * the screen has seen (row/checked.c).
 */
#include "postgres.h"

#include "utils/memutils.h"
#include "utils/rel.h"

#include "capture/bypass/replicated.h"
#include "features/eval/identity.h"
#include "rules/api/assess.h"
#include "rules/ddl/depend.h"
#include "screen/payment/event_time.h"
#include "screen/payment/payment.h"
#include "screen/payment/payout.h"
#include "screen/refusal/outcome.h"
#include "screen/review/details.h"
#include "screen/review/held.h"
#include "screen/review/identity.h"
#include "screen/review/review.h"
#include "screen/review/verdict.h"
#include "screen/row/checked.h"
#include "screen/row/mark.h"
#include "screen/row/setup.h"
#include "screen/score/decide.h"

static void load_rules(void *screen);
static RaTransition find_transition(const RaRuleSet *rs, Relation rel, TupleTableSlot *old,
									TupleTableSlot *slot, bool stored, RaRow rows[2]);
static RaDecision find_hold(int32 stream_id, Relation rel, const Trigger *trigger, TupleTableSlot *row);
static uint64 hash_payment(const RaRuleSet *rs, const RaRow *row, const RaTransition *transition);

/* Does the row become paid, or is a paid row judged again? */
static inline bool
moves_money(const RaTransition *transition)
{
	return !transition->forced && ra_may_be_paid(transition->to) &&
		(transition->action != RA_STAY || transition->new_terms);
}

/*
 * Return the transition to assume if the row's states are unknown: the strictest one, a payout with
 * new terms
 */
static inline RaTransition
unknown_transition(const TupleTableSlot *old)
{
	return (RaTransition) {old != NULL ? RA_OPEN : RA_ABSENT, RA_UNCLEAR, RA_PAY, false, true};
}

const RaTransition *
ra_payment_prepare(RaScreen *screen, const Trigger *trigger)
{
	RaTransition *transition = &screen->change.transition;
	TupleTableSlot *old = screen->replaced;
	RaDecision	hold = RA_APPROVE;
	RaRow		rows[2];

	if (!ra_has_lifecycle(screen->stream_id))
		return NULL;
	if (old == NULL)
		ra_note_insert();
	if ((screen->rs = ra_assess_ruleset_ready(screen->stream_id)) == NULL)
		ra_screen_describe(screen, load_rules, screen);

	/* without the rules, the state is not known, and the option on_failure applies */
	if (screen->rs == NULL)
		*transition = unknown_transition(old);
	else
		*transition = find_transition(screen->rs, screen->rel, old, screen->slot, false, rows);

	if (screen->rs != NULL && transition->to >= RA_OPEN &&
		ra_is_judged_late(screen->stream_id))
		*transition = (RaTransition) {RA_DRAFT, transition->to, RA_RELEASE, transition->forced};

	/* the source has committed a replicated row, so refusing it would only stop the subscription */
	transition->forced |= ra_replicated_is_settled();

	/*
	 * Judge a paid row that is reopened as if it had new terms.  Its payee can change without a
	 * check while it is paid, so its approval may no longer cover it.
	 */
	if (transition->from == RA_PAID && transition->to == RA_OPEN && screen->rs->has_reviews)
		transition->new_terms = true;
	if (screen->rs != NULL)
		ra_set_event_time(screen, rows);

	if (screen->rs != NULL && old != NULL && (transition->from != RA_PAID || transition->to != RA_PAID) && !transition->forced &&
		(transition->action == RA_STAY || transition->action == RA_PAY))
		screen->changed_detail = ra_changed_detail(screen);
	transition->new_inputs = !transition->forced && (transition->new_inputs || screen->changed_detail != NULL);

	if (old != NULL && !transition->forced && transition->to >= RA_OPEN)
	{
		if (transition->action == RA_RELEASE)
			hold = ra_review_holds(screen->stream_id, screen->rel, trigger, old, RA_DENY) ? RA_DENY : RA_APPROVE;
		else if (transition->action == RA_PAY || transition->new_terms || transition->new_inputs)
			hold = find_hold(screen->stream_id, screen->rel, trigger, old);
	}

	if (hold != RA_DENY && screen->rs != NULL && old != NULL && transition->from != RA_PAID && !transition->forced &&
		(ra_is_judged(transition) || transition->action == RA_PAY))
		ra_refuse_fraud(&screen->rs->fs, old, &rows[0]);

	/*
	 * a row that was marked before reviews were switched on has no review; judge it again, so that
	 * it gets one
	 */
	if (hold == RA_REVIEW && !ra_review_holds(screen->stream_id, screen->rel, trigger, old, RA_REVIEW))
	{
		transition->new_terms = true;
		return transition;
	}
	if (hold != RA_APPROVE && moves_money(transition))
		ra_refuse_payout(screen->stream_id, screen->rel, old, hold);

	/*
	 * Terms that come from a referenced table can change without an UPDATE of this row.  Only a
	 * review records their earlier values.
	 */
	if (transition->action == RA_PAY && !transition->new_terms &&
		(screen->rs->lifecycle.joins_terms || screen->rs->lifecycle.joined != NIL))
		transition->new_terms = ra_review_has_other_parties(screen, &rows[1]) ||
			(screen->rs->lifecycle.joins_amount &&
			 !ra_review_holds(screen->stream_id, screen->rel, trigger, old, RA_APPROVE));
	return transition;
}

/* Load the rules, and leave screen->rs NULL if that fails; runs in ra_screen_describe() */
static void
load_rules(void *screen)
{
	if (!ra_screen_read(screen))
		((RaScreen *) screen)->rs = NULL;
}

/* Classify a change, and leave the old and the new row in "rows" */
static RaTransition
find_transition(const RaRuleSet *rs, Relation rel, TupleTableSlot *old, TupleTableSlot *slot,
				bool stored, RaRow rows[2])
{
	int			level = ra_ruleset_settings(rs);
	RaTransition transition;

	if (old != NULL)
		ra_screen_row(rel, rs, old, true, &rows[0]);
	ra_screen_row(rel, rs, slot, stored, &rows[1]);
	transition = ra_transition(rs, old != NULL ? &rows[0] : NULL, &rows[1]);
	ra_settings_leave(level);
	return transition;
}

/* Return deny or review if the row's decision keeps it from being paid, else approve */
static RaDecision
find_hold(int32 stream_id, Relation rel, const Trigger *trigger, TupleTableSlot *row)
{
	const char *mark = ra_stored_mark(rel, trigger, row);

	if (mark != NULL && ra_names_decision(mark, RA_DENY))
		return RA_DENY;

	/*
	 * if reviews are off, the decision review does not stop a payout, since nobody could approve it
	 */
	return mark != NULL && ra_names_decision(mark, RA_REVIEW) &&
		(ra_has_reviews(stream_id) || ra_review_holds(stream_id, rel, trigger, row, RA_REVIEW)) ?
		RA_REVIEW : RA_APPROVE;
}

void
ra_payment_conclude(RaScreen *screen, const Trigger *trigger)
{
	bool		has_reviews = screen->readable ? screen->rs->has_reviews : ra_has_reviews(screen->stream_id);
	bool		can_wait = !ra_may_be_paid(screen->change.transition.to) &&
		ra_screen_marks(&screen->options);

	if (has_reviews && screen->readable && screen->decision != RA_DENY)
		ra_held_apply_review(screen);
	if (has_reviews && screen->decision == RA_REVIEW && !can_wait)
	{
		/* a review needs the row's terms, so deny a row that could not be read */
		screen->held = screen->readable;
		screen->decision = screen->readable ? RA_REVIEW : RA_DENY;
	}

	/* fail if a denied row becomes paid now, cannot be marked, or already waits for a verdict */
	if (screen->decision == RA_DENY && screen->question.at_payout)
		screen->on_deny = RA_DENY_ERROR;
	if (screen->decision == RA_DENY && screen->on_deny == RA_DENY_MARK &&
		(!can_wait || (screen->replaced != NULL &&
					   ra_review_holds(screen->stream_id, screen->rel, trigger, screen->replaced, RA_REVIEW))))
		screen->on_deny = RA_DENY_ERROR;
}

/*
 * The hash lasts as long as the transaction, since the rows of a foreign key's cascade are captured
 * after their own statement has ended.
 */
void
ra_payment_remember(const RaScreen *screen)
{
	if (screen->readable && screen->rs->lifecycle.declared)
		ra_checked_remember(RA_CHECKED_PAYMENT, TopTransactionContext,
							hash_payment(screen->rs, &screen->row, &screen->change.transition), 0);
}

/*
 * Hash the columns that determine a row's state and terms.  For a row that becomes paid, hash the
 * columns that the payout check reads.
 */
static uint64
hash_payment(const RaRuleSet *rs, const RaRow *row, const RaTransition *transition)
{
	return ra_screen_fingerprint_of(&rs->fs, row, transition->action == RA_PAY ? rs->lifecycle.payout_columns :
									rs->lifecycle.columns) + rs->fs.stream_id;
}

RaTransition
ra_payment_stored(int32 stream_id, Relation rel, TupleTableSlot *old, TupleTableSlot *row,
				  const Trigger **judge_with)
{
	RaRuleSet  *rs = ra_ruleset_known(stream_id, RA_FOR_SCREENS);
	const Trigger *trigger;
	RaTransition transition;
	RaDecision	hold;
	RaRow		rows[2];

	/*
	 * a replicated row cannot be refused, and the screen has applied on_failure if the rules are
	 * unusable
	 */
	if (ra_replicated_is_settled() || (rs != NULL && rs->broken != NULL && !rs->stale))
		return unknown_transition(old);

	/* rules that have become stale during the statement still fit its table */
	if (rs == NULL || rs->broken != NULL || !rs->lifecycle.declared || ra_stream_invalidated())
	{
		if (ra_screen_trigger(rel) == NULL)
			return unknown_transition(old);
		rs = ra_assess_ruleset(stream_id, RA_FOR_SCREENS, RelationGetRelationName(rel));
	}
	transition = find_transition(rs, rel, old, row, true, rows);
	if (transition.forced && transition.from >= RA_OPEN && transition.new_terms && ra_rises_too_late(rs, rows))
		transition.limit_alert = "the amount of a payment that has left the window of a limit was raised";
	if ((!ra_is_judged(&transition) && !moves_money(&transition)) ||
		ra_checked_take(RA_CHECKED_PAYMENT, stream_id, hash_payment(rs, &rows[1], &transition)) ||
		(trigger = ra_screen_trigger(rel)) == NULL)
		return transition;

	hold = find_hold(stream_id, rel, trigger, row);
	if (transition.from >= RA_OPEN && !ra_is_writing_verdict(stream_id))
		hold = Max(hold, find_hold(stream_id, rel, trigger, old));
	if (hold != RA_APPROVE && moves_money(&transition))
		ra_refuse_payout(stream_id, rel, row, hold);
	if (old != NULL && transition.from != RA_PAID && moves_money(&transition))
		ra_refuse_fraud(&rs->fs, old, &rows[0]);
	if (hold == RA_APPROVE && (ra_is_judged(&transition) || ra_payout_is_checked(rs, &transition)))
		*judge_with = trigger;
	return transition;
}
