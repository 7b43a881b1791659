/*
 * payment.c
 *	  Enforces a stream's life cycle for the rows of a screened table.
 *
 * rules/score/lifecycle.c classifies a change.  The screen judges a row that is released or gets
 * new terms.  Any other change keeps the decision of the stored row, whatever the statement has
 * written to the screen's columns.  A row whose decision is review or deny cannot become paid.
 *
 * Later BEFORE triggers may still change the row, so like a constraint, it is checked again once it
 * is stored.  The screen leaves a hash of the state and terms that it has judged.  A stored row
 * that should have been judged, and has no such hash, is judged then.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "utils/hsearch.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/timestamp.h"

#include "capture/bypass/replicated.h"
#include "features/eval/identity.h"
#include "features/load/table_rows.h"
#include "rules/api/assess.h"
#include "rules/ddl/depend.h"
#include "screen/decide.h"
#include "screen/mark.h"
#include "screen/payment.h"
#include "screen/refusal/held.h"
#include "screen/refusal/outcome.h"
#include "screen/refusal/refused.h"
#include "screen/refusal/review.h"
#include "screen/screen.h"
#include "screen/store.h"

/* How many judged rows with one hash have yet to be stored */
typedef struct Judged
{
	uint64		hash;			/* hash key */
	int64		rows;
} Judged;

/* The judged rows; kept in the transaction's memory, since a cascade is captured after its statement has ended */
static HTAB *judged = NULL;

static void load_rules(void *screen);
static RaTransition find_transition(const RaRuleSet *rs, Relation rel, TupleTableSlot *old,
									TupleTableSlot *slot, bool stored, RaRow rows[2]);
static void set_event_time(RaScreen *screen, RaRow rows[2]);
static int64 time_within_limits(const RaScreen *screen, int64 time, bool may_change);
static void store_time(RaScreen *screen, const int64 *time);
static void keep_decision(RaScreen *screen, const Trigger *trigger);
static RaDecision find_hold(int32 stream_id, Relation rel, const Trigger *trigger, TupleTableSlot *row);
static uint64 hash_payment(const RaRuleSet *rs, const RaRow *row);
static bool take_judged(uint64 hash);
static void forget_judged(void *arg);

/* Does the row become paid, or is a paid row judged again? */
static inline bool
moves_money(const RaTransition *transition)
{
	return !transition->forced && ra_may_be_paid(transition->to) &&
		(transition->action != RA_STAY || transition->new_terms);
}

/* Return the transition to assume if the row's states are unknown: the strictest one, a payout with new terms */
static inline RaTransition
unknown_transition(const TupleTableSlot *old)
{
	return (RaTransition) {old != NULL ? RA_OPEN : RA_ABSENT, RA_UNCLEAR, RA_PAY, false, true};
}

bool
ra_has_lifecycle(int32 stream_id)
{
	const RaRuleSet *rs = ra_assess_ruleset_ready(stream_id);

	return rs != NULL ? rs->lifecycle.declared : ra_read_options(stream_id, NULL).has_lifecycle;
}

bool
ra_payment_prepare(RaScreen *screen, const Trigger *trigger)
{
	RaTransition *transition = &screen->transition;
	TupleTableSlot *old = screen->replaced;
	RaDecision	hold = RA_APPROVE;
	RaRow		rows[2];

	screen->has_lifecycle = true;
	if (old == NULL)
		ra_held_note_insert();
	if ((screen->rs = ra_assess_ruleset_ready(screen->stream_id)) == NULL)
		ra_screen_describe(screen, load_rules, screen);

	/* without the rules, the state is not known, and the option on_failure applies */
	if (screen->rs == NULL)
		*transition = unknown_transition(old);
	else
		*transition = find_transition(screen->rs, screen->rel, old, screen->slot, false, rows);

	/* the source has committed a replicated row, so refusing it would only stop the subscription */
	transition->forced |= ra_replicated_is_settled();
	if (screen->rs != NULL)
		set_event_time(screen, rows);

	if (old != NULL && !transition->forced && transition->to >= RA_OPEN)
	{
		if (transition->action == RA_RELEASE)
			hold = ra_review_holds(screen->stream_id, screen->rel, trigger, old, RA_DENY) ? RA_DENY : RA_APPROVE;
		else if (transition->action == RA_PAY || transition->new_terms)
			hold = find_hold(screen->stream_id, screen->rel, trigger, old);
	}

	/* a row that was marked before reviews were switched on has no review; judge it again, so that it gets one */
	if (hold == RA_REVIEW && !ra_review_holds(screen->stream_id, screen->rel, trigger, old, RA_REVIEW))
		return transition->new_terms = true;
	if (hold != RA_APPROVE && moves_money(transition))
		ra_refuse_payout(screen->stream_id, screen->rel, old, hold);

	/* a referenced row may have changed the terms, and only a review records what they were */
	if (transition->action == RA_PAY && !transition->new_terms && screen->rs->lifecycle.joins_terms)
		transition->new_terms = ra_review_has_other_parties(screen->rs, &rows[1], old) ||
			(screen->rs->lifecycle.joins_amount &&
			 !ra_review_holds(screen->stream_id, screen->rel, trigger, old, RA_APPROVE));

	/* judge the row again if a party is blocked, so that a block stops the payout of a row approved earlier */
	if (transition->action == RA_PAY && !transition->new_terms && !transition->forced &&
		screen->rs->lifecycle.blockable != NIL)
	{
		int			level = ra_ruleset_settings(screen->rs);

		transition->new_terms = ra_has_blocked_party(screen->rs, &rows[1]);
		ra_settings_leave(level);
	}
	if (ra_is_judged(transition) &&
		!(hold == RA_DENY && ra_review_holds(screen->stream_id, screen->rel, trigger, old, RA_DENY)))
		return true;
	keep_decision(screen, trigger);
	return false;
}

/* A step of ra_screen_describe(): load the rules, which are left NULL if that fails */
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

/*
 * Set the row's event time to the moment when the payment is released.  A time that is not NULL is replaced by that
 * only in a stream with drafts, since elsewhere the column may mean something else.
 */
static void
set_event_time(RaScreen *screen, RaRow rows[2])
{
	/* the time given to the last new row, which ON CONFLICT DO UPDATE may copy from EXCLUDED */
	static int64 proposed = DT_NOBEGIN;
	const RaFeatureSet *fs = &screen->rs->fs;
	const RaTransition *transition = &screen->transition;
	bool		has_drafts = screen->rs->lifecycle.conditions[RA_IF_DRAFT] != 0;
	bool		begins = transition->action == RA_RELEASE ||
		(transition->from == RA_ABSENT && transition->to == RA_VOID);
	int64		times[2] = {0};
	bool		timed[2] = {false};
	bool		isnull = false;
	int64		time;

	for (int i = screen->replaced != NULL ? 0 : 1; i < 2; i++)
	{
		Datum		value = ra_row_value(fs, &rows[i], fs->time_attno, &isnull);

		timed[i] = !isnull && ra_time_value(fs, value, &times[i]);
	}
	if (transition->from == RA_DRAFT && transition->to == RA_VOID && !isnull)
	{
		store_time(screen, NULL);	/* a voided draft has never been an event */
		return;
	}

	if (begins && (isnull || (has_drafts && timed[0] && times[0] == times[1])))
		time = GetCurrentTimestamp();
	else if (transition->from >= RA_OPEN && transition->to != RA_DRAFT && timed[0] &&
			 (isnull || times[1] == proposed || (has_drafts && times[1] < times[0])))
		time = times[0];		/* the application saves a copy from before the time was filled in */
	else if (timed[1])
		time = times[1];
	else
		return;

	if (screen->replaced != NULL && !ra_may_be_paid(transition->from) && ra_is_judged(transition))
		time = time_within_limits(screen, time, has_drafts);
	if (timed[1] && time == times[1])
		return;
	store_time(screen, &time);
	if (screen->replaced == NULL)
		proposed = time;
}

/*
 * Return the event time for an unpaid row with new terms, or a void one that comes back, which must count against the
 * present limits.  If "time" has left a limit's window, return the present time if may_change.  Otherwise refuse the
 * row, unless it is less than a day old, since a limit per minute would refuse most retries.
 */
static int64
time_within_limits(const RaScreen *screen, int64 time, bool may_change)
{
	for (const RaRule *rule = screen->rs->rules; rule < screen->rs->rules + screen->rs->nrules; rule++)
	{
		if (!rule->is_limit || !ra_has_left_window(rule, time))
			continue;
		if (may_change)
			return GetCurrentTimestamp();
		if (time <= GetCurrentTimestamp() - USECS_PER_DAY)
			ereport(ERROR,
					(errcode(RA_ERRCODE_REFUSED),
					 errmsg("a row of table \"%s\" is refused", get_rel_name(screen->rs->fs.relid)),
					 errdetail("It %s, and its event time lies before the window of limit \"%s\".",
							   screen->transition.new_terms ? "has new terms" : "was void", rule->expr.name),
					 errhint("Set its event time to now() in the same UPDATE, or insert a new payment."),
					 err_generic_string(PG_DIAG_CONSTRAINT_NAME, rule->expr.name)));
	}
	return time;
}

/* Write the event time, or NULL, into the screened row */
static void
store_time(RaScreen *screen, const int64 *time)
{
	const RaFeatureSet *fs = &screen->rs->fs;
	int			attno = get_attnum(RelationGetRelid(screen->rel), get_attname(fs->relid, fs->time_attno, false));
	Datum		value = time != NULL ? ra_time_datum(fs, *time) : (Datum) 0;

	screen->tuple = heap_modify_tuple_by_cols(screen->tuple, RelationGetDescr(screen->rel), 1, &attno,
											  &value, &(bool) {time == NULL});
	screen->slot = ra_screen_slot(screen->rel, screen->tuple);
}

/* Give a row that is not judged the decision that it had.  A forced payment without one is approved. */
static void
keep_decision(RaScreen *screen, const Trigger *trigger)
{
	TupleTableSlot *old = screen->replaced;

	if (screen->transition.action == RA_RELEASE && screen->transition.forced &&
		(old == NULL || ra_stored_mark(screen->rel, trigger, old) == NULL))
		screen->tuple = ra_mark_as_approved(screen);
	else if (old != NULL)
		screen->tuple = ra_mark_as_stored(screen, old);
}

/* Return deny or review if the row's decision keeps it from being paid, else approve */
static RaDecision
find_hold(int32 stream_id, Relation rel, const Trigger *trigger, TupleTableSlot *row)
{
	const char *mark = ra_stored_mark(rel, trigger, row);

	if (mark != NULL && ra_names_decision(mark, RA_DENY))
		return RA_DENY;

	/* without reviews, that decision only raises an alert, and nobody could approve the row */
	return mark != NULL && ra_names_decision(mark, RA_REVIEW) &&
		(ra_has_reviews(stream_id) || ra_review_holds(stream_id, rel, trigger, row, RA_REVIEW)) ?
		RA_REVIEW : RA_APPROVE;
}

void
ra_payment_conclude(RaScreen *screen, const Trigger *trigger)
{
	bool		has_reviews = screen->readable ? screen->rs->has_reviews : ra_has_reviews(screen->stream_id);
	bool		can_wait = !ra_may_be_paid(screen->transition.to) &&
		(screen->options.decision_attno != InvalidAttrNumber ||
		 screen->options.result_attno != InvalidAttrNumber);

	if (has_reviews && screen->readable && screen->decision != RA_DENY)
		ra_held_apply_review(screen);
	if (has_reviews && screen->decision == RA_REVIEW && !can_wait)
	{
		/* a review needs the row's terms, so deny a row that could not be read */
		screen->held = screen->readable;
		screen->decision = screen->readable ? RA_REVIEW : RA_DENY;
	}

	/* fail instead of marking the row if it is paid at once, or waits for a verdict */
	if (screen->decision == RA_DENY && screen->options.on_deny == RA_DENY_MARK &&
		(!can_wait || (screen->replaced != NULL &&
					   ra_review_holds(screen->stream_id, screen->rel, trigger, screen->replaced, RA_REVIEW))))
		screen->options.on_deny = RA_DENY_ERROR;
}

void
ra_payment_pass(const RaScreen *screen)
{
	static MemoryContextCallback ended = {.func = forget_judged};
	uint64		hash;
	Judged	   *entry;
	bool		found;

	if (!screen->readable || !screen->rs->lifecycle.declared)
		return;
	if (judged == NULL)
	{
		judged = hash_create("risk_alert judged payments", 8,
							 &(HASHCTL) {.keysize = sizeof(uint64), .entrysize = sizeof(Judged),
										 .hcxt = TopTransactionContext},
							 HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
		MemoryContextRegisterResetCallback(TopTransactionContext, &ended);
	}
	hash = hash_payment(screen->rs, &screen->row);
	entry = hash_search(judged, &hash, HASH_ENTER, &found);
	entry->rows = found ? entry->rows + 1 : 1;
}

/* Hash the columns that decide a row's state and terms */
static uint64
hash_payment(const RaRuleSet *rs, const RaRow *row)
{
	return ra_screen_fingerprint_of(&rs->fs, row, rs->lifecycle.columns) + rs->fs.stream_id;
}

/* Has the screen judged a row with this hash?  Each call of ra_payment_pass() counts once. */
static bool
take_judged(uint64 hash)
{
	Judged	   *entry = judged != NULL ? hash_search(judged, &hash, HASH_FIND, NULL) : NULL;

	if (entry != NULL && --entry->rows == 0)
		(void) hash_search(judged, &hash, HASH_REMOVE, NULL);
	return entry != NULL;
}

/* Forget the judged rows when the transaction's memory is reset */
static void
forget_judged(void *arg)
{
	judged = NULL;
}

RaTransition
ra_payment_stored(int32 stream_id, Relation rel, TupleTableSlot *old, TupleTableSlot *row)
{
	RaRuleSet  *rs = ra_ruleset_known(stream_id, RA_FOR_SCREENS);
	const Trigger *trigger;
	RaTransition transition;
	RaDecision	hold;
	RaRow		rows[2];

	/* a replicated row cannot be refused, and the screen has applied on_failure if the rules are unusable */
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
	if ((!ra_is_judged(&transition) && !moves_money(&transition)) ||
		take_judged(hash_payment(rs, &rows[1])) || (trigger = ra_screen_trigger(rel)) == NULL)
		return transition;

	hold = find_hold(stream_id, rel, trigger, row);
	if (transition.from >= RA_OPEN && !ra_is_writing_verdict(stream_id))
		hold = Max(hold, find_hold(stream_id, rel, trigger, old));
	if (hold != RA_APPROVE && moves_money(&transition))
		ra_refuse_payout(stream_id, rel, row, hold);
	if (hold == RA_APPROVE && ra_is_judged(&transition))
		ra_screen_judge_stored(stream_id, rel, trigger, row, &transition);
	return transition;
}
