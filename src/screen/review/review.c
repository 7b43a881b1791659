/*
 * review.c
 *	  Makes sure that a row which a screen marks for review reaches a person.
 *
 * This looks at the row as it is stored, and needs no rule set, since the row may be marked because
 * the rules could not be loaded.  The review begins in the row's transaction, so every committed
 * row has one.  sql/install/reviews/reviews.sql does the rest.
 *
 * Switching reviews off only prevents new ones.  Those that have begun still guard their rows.
 */
#include "postgres.h"

#include "access/xact.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "utils/builtins.h"
#include "utils/datum.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/timestamp.h"

#include "alerts/stopped.h"
#include "base/compat.h"
#include "base/extension.h"
#include "base/kept_plan.h"
#include "capture/bypass/replicated.h"
#include "capture/bypass/restoring.h"
#include "features/define/owner.h"
#include "features/eval/identity.h"
#include "rules/api/assess.h"
#include "screen/review/details.h"
#include "screen/review/fed_rows.h"
#include "screen/review/identity.h"
#include "screen/review/review.h"
#include "screen/review/verdict.h"
#include "screen/row/key.h"
#include "screen/row/mark.h"
#include "screen/row/query.h"
#include "screen/row/setup.h"
#include "screen/row/statements.h"

/* The latest transaction that has called ra_review_expect() */
static FullTransactionId expecting = {0};

static TimestampTz event_time(const RaStreamRow *stream, TupleTableSlot *row);
static void retire_review(int32 stream_id, const RaReview *review);
static void announce_withdrawal(int32 stream_id, Relation rel, const Trigger *trigger,
								TupleTableSlot *old, TupleTableSlot *row);
static bool begin_review(int32 stream_id, const RaOptionsRow *options, const char *key,
						 TimestampTz time, bool is_update, bool unscored_change);
static bool follow_transition(int32 stream_id, Relation rel, const Trigger *trigger, TupleTableSlot *old,
							  TupleTableSlot *row, const RaTransition *transition, RaRuling *screened);
static void note_terms(int32 stream_id, Relation rel, const Trigger *trigger, TupleTableSlot *row,
					   bool begins);
static Datum parties_digest(const RaRuleSet *rs, const RaRow *row);
static bool guard_review(int32 stream_id, Relation rel, const Trigger *trigger, TupleTableSlot *old,
						 TupleTableSlot *row, bool raises_number);
static bool lifts_denial(int32 stream_id, Relation rel, const Trigger *trigger, TupleTableSlot *old,
						 TupleTableSlot *row);
static void refuse_if_stopped(int32 stream_id, Relation rel, TupleTableSlot *row);
static bool move_review(int32 stream_id, const char *former_key, const char *key);
static void alert_if_amount_changed(int32 stream_id, TupleTableSlot *old, TupleTableSlot *row,
									bool raises_number, RaRuling *screened);
static void renew_alert(int32 stream_id, TupleTableSlot *row, const char *cause, const char *reason,
						RaRuling *screened);
static void defer_alert(RaRuling *screened, RaAlertDraft *draft);
static bool may_have_review(int32 stream_id);
static bool has_review(int32 stream_id, TupleTableSlot *row, const char *state);
static bool repeat_verdict(int32 stream_id, const char *key);
static bool changes_amount(const RaOptionsRow *options, TupleTableSlot *old, TupleTableSlot *row,
						   bool raises_number);

void
ra_review_expect(void)
{
	expecting = GetTopFullTransactionId();
}

bool
ra_review_holds(int32 stream_id, Relation rel, const Trigger *trigger, TupleTableSlot *row,
				RaDecision decision)
{
	return ra_is_marked(rel, trigger, row, decision) &&
		has_review(stream_id, row, decision == RA_DENY ? "denied" :
				   decision == RA_APPROVE ? "approved" : "waiting");
}

void
ra_review_take_key(int32 stream_id, Relation rel, TupleTableSlot *row, bool judged,
				   const RaTransition *transition)
{
	const RaRuleSet *rs = ra_ruleset_known(stream_id, RA_FOR_SCREENS);
	const RaStreamRow *stream;
	const Trigger *trigger;
	RaReview   *review;
	char	   *key;

	if ((rs != NULL && rs->broken == NULL ? !rs->has_reviews : !ra_has_reviews(stream_id)) ||
		ra_version_differs() || !ra_had_any_review(stream_id) ||
		(stream = ra_read_stream(stream_id, NULL)) == NULL ||
		(key = ra_stored_key(stream, row)) == NULL ||
		(review = ra_review_of_key(stream_id, key)) == NULL)
		return;

	/*
	 * A replicated row may be the payment of a held attempt, and then keeps that review.  But if
	 * the review had a row or a reservation, that must have been deleted, or this would be an
	 * UPDATE. The review is then retired, unless the transaction may be putting the deleted row
	 * back.
	 */
	if (ra_replicated_is_settled())
	{
		if ((!review->of_attempt || review->is_used) && ra_replicated_is_streamed() &&
			ra_statements_count_deleted(list_make1_oid(RelationGetRelid(rel))) == 0)
			retire_review(stream_id, review);
		return;
	}

	/* a row that is restored, or that its transaction has deleted and puts back, is not judged */
	if (!judged && (ra_is_restore_session() || ra_statements_deleted_from(stream_id) != NIL))
		return;
	if ((trigger = ra_screen_trigger(rel)) != NULL &&
		ra_is_of_earlier_payment(review, transition->to >= RA_OPEN,
								 ra_stored_mark(rel, trigger, row)))
		retire_review(stream_id, review);
}

/*
 * Retire a review, so that a new payment can use its key.  Unless the review is tied to a row, its
 * verdict still applies to attempts with the same terms.
 */
static void
retire_review(int32 stream_id, const RaReview *review)
{
	static SPIPlanPtr plan = NULL;

	(void) ra_screen_call(&plan, "SELECT risk_alert_internal._retire_review($1, $2, $3)", 3,
						  (Oid[]) {INT4OID, TEXTOID, BOOLOID},
						  (Datum[]) {Int32GetDatum(stream_id), CStringGetTextDatum(review->key),
									 BoolGetDatum(ra_is_tied_to_row(review))});
}

void
ra_review_stored(int32 stream_id, Relation rel, TupleTableSlot *old, TupleTableSlot *row,
				 bool raises_number, const RaRowChange *change, RaRuling *screened)
{
	const RaTransition *transition = &change->transition;
	bool		expected = FullTransactionIdEquals(expecting, GetTopFullTransactionId());
	const Trigger *trigger;
	const RaStreamRow *stream;
	RaOptionsRow options;
	char	   *key;
	TimestampTz time;
	bool		was_marked;
	bool		by_screen;
	bool		waits;
	bool		has_moved = false;
	bool		unscored_change = false;
	bool		judged = screened->alert != RA_RULING_NONE;
	RaFedChange fed = ra_fed_change_take();

	if (fed.reason != NULL)
		renew_alert(stream_id, row, "source", fed.reason, screened);
	else if (fed.new_terms)
		screened->rescore = screened->raised = true;
	if (transition->limit_alert != NULL)
		renew_alert(stream_id, row, "limit", transition->limit_alert, screened);

	/* only the screen or an UPDATE can mark a row for review, or change a marked row */
	if ((!expected && old == NULL) || (trigger = ra_screen_trigger(rel)) == NULL)
		return;
	if (old != NULL && !ra_is_writing_verdict(stream_id))
		announce_withdrawal(stream_id, rel, trigger, old, row);
	if (change->has_terms)
	{
		if (ra_is_writing_verdict(stream_id))
			return;

		/* the screen may have stopped the row for a change that is no part of its terms */
		judged |= expected && old != NULL && !ra_is_marked(rel, trigger, old, RA_REVIEW);
		if (!follow_transition(stream_id, rel, trigger, old, row, transition, screened) && !judged)
		{
			/*
			 * update the review's terms, since the amount may have fallen or a detail been filled
			 * in
			 */
			if (old != NULL && ra_review_holds(stream_id, rel, trigger, row, RA_REVIEW))
				note_terms(stream_id, rel, trigger, row, false);
			return;
		}
	}
	else if (old != NULL && !ra_is_writing_verdict(stream_id))
	{
		if (!ra_is_marked(rel, trigger, old, RA_APPROVE))
		{
			has_moved = guard_review(stream_id, rel, trigger, old, row, raises_number);
			if (screened->raised && lifts_denial(stream_id, rel, trigger, old, row))
				renew_alert(stream_id, row, "on_deny", "an UPDATE has removed the row's denial",
							screened);
		}
		else if (screened->raised && screened->rescore &&
				 ra_is_marked(rel, trigger, row, RA_APPROVE))
			alert_if_amount_changed(stream_id, old, row, raises_number, screened);
	}
	if (!ra_is_marked(rel, trigger, row, RA_REVIEW))
		return;
	was_marked = old != NULL && ra_is_marked(rel, trigger, old, RA_REVIEW) &&
		transition->action != RA_RELEASE;
	by_screen = expected && !was_marked;

	/* without reviews, the only case left is a row that the screen has marked but not scored */
	if (!(by_screen && screened->alert == RA_RULING_NONE) &&
		!(old != NULL ? may_have_review(stream_id) : ra_has_reviews(stream_id)))
		return;
	if ((stream = ra_read_stream(stream_id, NULL)) == NULL)
		return;
	key = ra_stored_key(stream, row);
	time = event_time(stream, row);
	options = ra_read_options(stream_id, NULL);
	waits = options.on_review_timeout != NULL ||
		(old != NULL && has_review(stream_id, row, "waiting"));

	/*
	 * Add an alert if the ruling has none.  With reviews off, the screen also respects a snooze,
	 * but that must not hide a change to a row that still waits for a verdict.
	 */
	if (screened->alert == RA_RULING_NONE ||
		(screened->alert == RA_RULING_SNOOZED && waits && options.on_review_timeout == NULL))
	{
		unscored_change = change->has_terms ? transition->new_terms && was_marked :
			old != NULL && changes_amount(&options, old, row, raises_number);
		if (!by_screen && !unscored_change &&
			((was_marked && !has_moved) || repeat_verdict(stream_id, key)))
			return;
		if (!by_screen && !waits)
			return;
		defer_alert(screened, by_screen ?
					ra_alert_unscored(stream, key, time, "on_failure",
									  "the row could not be scored") :
					ra_alert_unscored(stream, key, time, "review_within", "the row was updated"));
	}

	/* the analyst must see the row's present values, in an alert that is open */
	if (waits)
		screened->renews = begin_review(stream_id, &options, key, time, old != NULL,
										unscored_change);
	if (waits && change->has_terms)
		note_terms(stream_id, rel, trigger, row, true);
}

/* If an UPDATE makes an approved row wait or denies it, have the application hear of that */
static void
announce_withdrawal(int32 stream_id, Relation rel, const Trigger *trigger, TupleTableSlot *old,
					TupleTableSlot *row)
{
	static SPIPlanPtr plan = NULL;
	const char *decision = ra_is_marked(rel, trigger, row, RA_REVIEW) ? "review" :
		ra_is_marked(rel, trigger, row, RA_DENY) ? "deny" : NULL;
	const RaStreamRow *stream;

	if (decision == NULL ||
		(!ra_is_marked(rel, trigger, old, RA_APPROVE) &&
		 !ra_is_marked(rel, trigger, old, RA_CHALLENGE)) ||
		!may_have_review(stream_id) || (stream = ra_read_stream(stream_id, NULL)) == NULL)
		return;
	(void) ra_screen_call(&plan,
						  "SELECT risk_alert_internal._withdraw_approval($1, $2, $3, 0, $4)", 4,
						  (Oid[]) {INT4OID, TEXTOID, TIMESTAMPTZOID, TEXTOID},
						  (Datum[]) {Int32GetDatum(stream_id),
									 CStringGetTextDatum(ra_stored_key(stream, row)),
									 TimestampTzGetDatum(event_time(stream, row)),
									 CStringGetTextDatum(decision)});
}

/*
 * Update a row's review after a change in a stream with a life cycle.  Returns true if the row may
 * need a new review or alert.  guard_review() is not needed here, since the screen has kept the
 * row's decision.
 */
static bool
follow_transition(int32 stream_id, Relation rel, const Trigger *trigger, TupleTableSlot *old,
				  TupleTableSlot *row, const RaTransition *transition, RaRuling *screened)
{
	static SPIPlanPtr plan = NULL;
	const char *mark = old != NULL ? ra_stored_mark(rel, trigger, old) : NULL;
	const RaStreamRow *stream;
	const RaReview *review;
	bool		has_moved = false;

	if (mark != NULL && !ra_names_decision(mark, RA_APPROVE) && may_have_review(stream_id) &&
		(stream = ra_read_stream(stream_id, NULL)) != NULL)
	{
		char	   *key = ra_stored_key(stream, row);

		has_moved = move_review(stream_id, ra_stored_key(stream, old), key);
		if (transition->action == RA_END && ra_names_decision(mark, RA_REVIEW))
			(void) ra_screen_call(&plan, "SELECT risk_alert_internal._void_review($1, $2)", 2,
								  (Oid[]) {INT4OID, TEXTOID},
								  (Datum[]) {Int32GetDatum(stream_id), CStringGetTextDatum(key)});
		else if (ra_is_marked(rel, trigger, row, RA_APPROVE))
			refuse_if_stopped(stream_id, rel, row);	/* a later trigger has changed the decision */
	}
	if (mark != NULL && transition->forced && transition->to == RA_PAID && transition->from != RA_PAID &&
		(ra_names_decision(mark, RA_DENY) || ra_names_decision(mark, RA_REVIEW)))
		renew_alert(stream_id, row, "forced", "the payment was made although it had been stopped", screened);
	if (transition->from == RA_PAID && transition->to == RA_DRAFT)
		renew_alert(stream_id, old, "draft", "a paid row has become a draft again, which frees its room", screened);

	/*
	 * Filling in a missing party is not judged.  So clearing an approved party and then filling in
	 * another would replace it unnoticed.
	 */
	if (transition->loses_party && (stream = ra_read_stream(stream_id, NULL)) != NULL &&
		(review = ra_review_of_key(stream_id, ra_stored_key(stream, row))) != NULL &&
		review->state == RA_APPROVED)
		renew_alert(stream_id, row, "review_within", "a paid row has lost a party that was approved",
					screened);
	if (transition->leaves_limit)
		renew_alert(stream_id, row, "limit",
					"a paid row has left the entity of a limit, which frees its room", screened);
	return ra_is_judged(transition) || (has_moved && transition->to >= RA_OPEN);
}

/*
 * Record the row's terms and details in its review.  If "begins" is set and the parties come from a
 * referenced table, also record a digest of the parties alone, since they can change without an
 * UPDATE of the row.
 */
static void
note_terms(int32 stream_id, Relation rel, const Trigger *trigger, TupleTableSlot *row, bool begins)
{
	static SPIPlanPtr plan = NULL;
	char	   *key = ra_stored_key(ra_read_stream(stream_id, NULL), row);
	RaReview   *review = begins ? NULL : ra_review_of_key(stream_id, key);
	Datum		earlier = review != NULL ? review->terms : (Datum) 0;
	RaScreen	stored = {.stream_id = stream_id, .rel = rel, .slot = row};
	Datum		terms;

	if ((stored.rs = ra_ruleset_known(stream_id, RA_FOR_SCREENS)) == NULL || stored.rs->broken != NULL)
		return;
	ra_screen_configure(&stored, trigger);
	ra_screen_row(rel, stored.rs, row, true, &stored.row);
	terms = ra_stored_terms(&stored, earlier);
	if (earlier != (Datum) 0 && datumIsEqual(terms, earlier, false, -1))
		return;
	(void) ra_screen_call(&plan,
						  "SELECT risk_alert_internal._note_terms($1, $2, $3, NULLIF($4, ''))", 4,
						  (Oid[]) {INT4OID, TEXTOID, BYTEAOID, BYTEAOID},
						  (Datum[]) {Int32GetDatum(stream_id), CStringGetTextDatum(key), terms,
									 begins && stored.rs->lifecycle.joins_terms ?
									 parties_digest(stored.rs, &stored.row) : CStringGetTextDatum("")});
}

bool
ra_review_has_other_parties(const RaScreen *screen, const RaRow *values)
{
	static SPIPlanPtr plan = NULL;
	int32		stream_id = screen->stream_id;
	const RaReview *own;
	const RaReview *approval;
	char	   *key;

	if (!may_have_review(stream_id))
		return false;
	key = ra_stored_key(ra_read_stream(stream_id, NULL), screen->replaced);
	own = ra_review_of_key(stream_id, key);
	approval = own != NULL && own->state == RA_APPROVED ? own : ra_review_used_by(stream_id, key);
	if (approval != NULL && approval->terms != (Datum) 0 && !screen->change.transition.forced &&
		ra_joined_party_differs(screen, values, approval->terms))
		return true;
	return own != NULL && screen->rs->lifecycle.joins_terms &&
		ra_screen_call(&plan, "SELECT risk_alert_internal._has_other_parties($1, $2, $3)", 3,
					   (Oid[]) {INT4OID, TEXTOID, BYTEAOID},
					   (Datum[]) {Int32GetDatum(stream_id), CStringGetTextDatum(key),
								  parties_digest(screen->rs, values)});
}

/* Return the digest of a row's parties, under the settings of scoring */
static Datum
parties_digest(const RaRuleSet *rs, const RaRow *row)
{
	int			level = ra_ruleset_settings(rs);
	Datum		digest = ra_terms_digest(rs, row, RA_TERMS_OF_PARTIES);

	ra_settings_leave(level);
	return digest;
}

/*
 * Make sure that an UPDATE of an unapproved row does not bypass its review, as when the application
 * saves a stale copy.  Returns true if the review has moved to another key.
 */
static bool
guard_review(int32 stream_id, Relation rel, const Trigger *trigger, TupleTableSlot *old,
			 TupleTableSlot *row, bool raises_number)
{
	RaOptionsRow options;
	const RaStreamRow *stream;
	char	   *key;
	bool		has_moved;

	if (!may_have_review(stream_id) || (stream = ra_read_stream(stream_id, NULL)) == NULL)
		return false;
	options = ra_read_options(stream_id, NULL);
	key = ra_stored_key(stream, row);
	has_moved = move_review(stream_id, ra_stored_key(stream, old), key);

	if (ra_is_marked(rel, trigger, row, RA_APPROVE))
		refuse_if_stopped(stream_id, rel, row);
	else if (ra_is_marked(rel, trigger, old, RA_DENY))
	{
		/*
		 * if the UPDATE has cleared a review's denial, have a background process write the denial
		 * again
		 */
		if (!ra_is_marked(rel, trigger, row, RA_DENY) && has_review(stream_id, row, "denied"))
			(void) repeat_verdict(stream_id, key);
	}
	else if (!ra_is_marked(rel, trigger, row, RA_REVIEW) &&
			 changes_amount(&options, old, row, raises_number) &&
			 has_review(stream_id, row, "waiting"))
	{
		/*
		 * the UPDATE has changed both the mark and the amount, so a timeout must not approve the
		 * row
		 */
		(void) begin_review(stream_id, &options, key, event_time(stream, row), true, true);
	}
	return has_moved;
}

/*
 * Does an UPDATE change the decision from deny to approve or NULL? Returns false if a review has
 * denied the row, since guard_review() then restores the denial.
 */
static bool
lifts_denial(int32 stream_id, Relation rel, const Trigger *trigger, TupleTableSlot *old,
			 TupleTableSlot *row)
{
	const char *mark;

	if (!ra_is_marked(rel, trigger, old, RA_DENY))
		return false;
	mark = ra_stored_mark(rel, trigger, row);
	return (mark == NULL || ra_names_decision(mark, RA_APPROVE)) &&
		!has_review(stream_id, row, "denied");
}

/* Raise an error if a row that an UPDATE approves waits for a verdict, or was denied by one */
static void
refuse_if_stopped(int32 stream_id, Relation rel, TupleTableSlot *row)
{
	if (has_review(stream_id, row, "denied"))
		ereport(ERROR,
				(errcode(ERRCODE_CHECK_VIOLATION),
				 errmsg("a review has denied this row of table \"%s\"",
						RelationGetRelationName(rel)),
				 errdetail("An UPDATE cannot approve it."),
				 errhint("Insert the payment again with another key."), errtable(rel)));
	if (has_review(stream_id, row, "waiting"))
		ereport(ERROR,
				(errcode(ERRCODE_CHECK_VIOLATION),
				 errmsg("this row of table \"%s\" waits for a verdict",
						RelationGetRelationName(rel)),
				 errdetail("An UPDATE cannot approve it."),
				 errhint("Read the row again before you save it, or leave its decision out. "
						 "An analyst can call risk_alert.approve_event()."), errtable(rel)));
}

/* Move a review to the row's new key, if that differs.  Returns true if a review has moved. */
static bool
move_review(int32 stream_id, const char *former_key, const char *key)
{
	static SPIPlanPtr plan = NULL;

	return strcmp(former_key, key) != 0 &&
		ra_screen_call(&plan, "SELECT risk_alert_internal._move_review($1, $2, $3)", 3,
					 (Oid[]) {INT4OID, TEXTOID, TEXTOID},
					 (Datum[]) {Int32GetDatum(stream_id), CStringGetTextDatum(former_key),
								CStringGetTextDatum(key)});
}

/*
 * Renew the alert of an approved row if an unscreened UPDATE changes its amount.  The approval was
 * for the old amount, and the worker would leave the alert resolved if the score is the same.
 */
static void
alert_if_amount_changed(int32 stream_id, TupleTableSlot *old, TupleTableSlot *row,
						bool raises_number, RaRuling *screened)
{
	RaOptionsRow options = ra_read_options(stream_id, NULL);

	if (changes_amount(&options, old, row, raises_number) &&
		has_review(stream_id, row, "approved"))
		renew_alert(stream_id, row, "review_within", "the amount was changed after its approval",
					screened);
}

/* Give the row an open alert, even if its earlier one is resolved */
static void
renew_alert(int32 stream_id, TupleTableSlot *row, const char *cause, const char *reason,
			RaRuling *screened)
{
	const RaStreamRow *stream = ra_read_stream(stream_id, NULL);

	if (stream == NULL)
		return;
	defer_alert(screened, ra_alert_unscored(stream, ra_stored_key(stream, row),
											event_time(stream, row), cause, reason));
	screened->renews = true;
}

/* Have the worker write the alert, and then score the row */
static void
defer_alert(RaRuling *screened, RaAlertDraft *draft)
{
	*screened = (RaRuling) {.alert = RA_RULING_DEFERRED, .rescore = true,
							 .reserved = screened->reserved};
	screened->draft = ra_alert_pack(draft, &screened->draft_len);
}

/* Are reviews switched on, or does the stream still have reviews from when they were? */
static bool
may_have_review(int32 stream_id)
{
	/* row/gate.c lets no change pass that a review could concern */
	return !ra_version_differs() && (ra_has_reviews(stream_id) || ra_any_review(stream_id));
}

/* Does the row have a review in this state? */
static bool
has_review(int32 stream_id, TupleTableSlot *row, const char *state)
{
	static SPIPlanPtr plan = NULL;
	const RaStreamRow *stream;

	if (!may_have_review(stream_id) || (stream = ra_read_stream(stream_id, NULL)) == NULL)
		return false;
	return ra_screen_call(&plan, "SELECT risk_alert_internal._review_has_state($1, $2, $3)", 3,
						(Oid[]) {INT4OID, TEXTOID, TEXTOID},
						(Datum[]) {Int32GetDatum(stream_id),
								   CStringGetTextDatum(ra_stored_key(stream, row)),
								   CStringGetTextDatum(state)});
}

/* Have the verdict written to the row again.  Returns false if the key has no verdict. */
static bool
repeat_verdict(int32 stream_id, const char *key)
{
	static SPIPlanPtr plan = NULL;

	return may_have_review(stream_id) &&
		ra_screen_call(&plan, "SELECT risk_alert_internal._repeat_verdict($1, $2)", 2,
					 (Oid[]) {INT4OID, TEXTOID},
					 (Datum[]) {Int32GetDatum(stream_id), CStringGetTextDatum(key)});
}

/* Does an UPDATE change the stream's amount?  If the stream has none, return raises_number. */
static bool
changes_amount(const RaOptionsRow *options, TupleTableSlot *old, TupleTableSlot *row,
			   bool raises_number)
{
	int			attno = options->amount != NULL ?
		SPI_fnumber(row->tts_tupleDescriptor, options->amount) : 0;
	Form_pg_attribute att;

	if (attno <= 0)
		return raises_number;
	att = TupleDescAttr(row->tts_tupleDescriptor, attno - 1);
	slot_getsomeattrs(old, attno);
	slot_getsomeattrs(row, attno);
	return old->tts_isnull[attno - 1] != row->tts_isnull[attno - 1] ||
		(!row->tts_isnull[attno - 1] &&
		 !datum_image_eq(old->tts_values[attno - 1], row->tts_values[attno - 1], att->attbyval,
						 att->attlen));
}

/* Return the row's event time, or the present if it has none */
static TimestampTz
event_time(const RaStreamRow *stream, TupleTableSlot *row)
{
	TupleDesc	desc = row->tts_tupleDescriptor;
	int			attno = SPI_fnumber(desc, stream->event_time);
	bool		isnull = true;
	Datum		value = attno > 0 ? slot_getattr(row, attno, &isnull) : 0;
	int64		time;

	if (isnull ||
		!ra_time_value(&(RaFeatureSet) {.time_type = getBaseType(SPI_gettypeid(desc, attno))},
					   value, &time))
		return GetCurrentTimestamp();
	return time;
}

/*
 * Begin a review of the row.  Returns true if it replaces an earlier one.  With reviews off, call
 * this only for a row that waits for a verdict; its deadline is kept.
 */
static bool
begin_review(int32 stream_id, const RaOptionsRow *options, const char *key, TimestampTz time,
			 bool is_update, bool unscored_change)
{
	static SPIPlanPtr plan = NULL;
	static SPIPlanPtr continuing = NULL;
	const char *on_timeout = options->on_review_timeout ? options->on_review_timeout : "deny";
	Oid			types[] = {INT4OID, TEXTOID, TIMESTAMPTZOID, INTERVALOID, TEXTOID, BOOLOID,
		BOOLOID};
	Datum		values[] = {Int32GetDatum(stream_id), CStringGetTextDatum(key),
							TimestampTzGetDatum(time), PointerGetDatum(&options->review_within),
							CStringGetTextDatum(on_timeout),
							BoolGetDatum(is_update), BoolGetDatum(unscored_change)};
	RaReview   *earlier = ra_review_of_key(stream_id, key);
	bool		replaces;

	if (earlier != NULL && earlier->state == RA_DENIED && earlier->of_attempt)
		retire_review(stream_id, earlier);
	replaces = ra_screen_call(&plan,
							  "SELECT risk_alert_internal._begin_review($1, $2, $3, $4, $5, $6, $7)",
							  lengthof(types), types, values);
	return replaces || (ra_key_has_retired(stream_id, key) &&
						ra_screen_call(&continuing,
									   "SELECT risk_alert_internal._continue_review($1, $2)",
									   2, types, values));
}
