/*
 * fed_rows.c
 *	  Updates the reservation and the review of a payment that replication changes.
 *
 * The source database has already committed a replicated change, so it cannot be refused.  A change
 * that the screen would have refused raises an alert instead.  That applies if the source pays a
 * row that is denied or waits for a verdict, or writes "approve" to such a row.  An approval ends
 * when the payment is released again or gets new terms.  The trigger confirm() calls us before the
 * row is stored, and review.c raises the alert afterwards.  sql/install/feeds/reservations.sql
 * changes the review, and decisions.sql replaces an approval at the source that no review gave.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "catalog/pg_type.h"
#include "miscadmin.h"
#include "utils/builtins.h"
#include "utils/rel.h"
#include "utils/timestamp.h"

#include "capture/capture.h"
#include "features/define/computed.h"
#include "features/eval/identity.h"
#include "rules/api/assess.h"
#include "screen/json/followed.h"
#include "screen/review/fed_rows.h"
#include "screen/review/review.h"
#include "screen/row/key.h"
#include "screen/row/mark.h"
#include "screen/row/query.h"
#include "screen/row/row.h"
#include "screen/row/setup.h"

typedef struct Classifying
{
	int32		stream_id;
	const RaReplicatedChange *change;
	MemoryContext cxt;			/* for draft_columns */

	/* Results */
	RaTransition transition;	/* new_terms is set for any action */
	bool		is_history;		/* true if the old row is too old to matter for limits */
	Bitmapset  *draft_columns;
} Classifying;

static RaFedChange latest;

static bool try_to_classify(Classifying *c);
static void classify(void *arg);
static HeapTuple fill_nulls(TupleDesc desc, HeapTuple row, HeapTuple from);
static bool has_review(int32 stream_id, const char *key);
static bool follow_review(const Classifying *classified, const char *key, bool new_terms);

static inline bool
names(const char *text, RaDecision decision)
{
	return text != NULL && ra_names_decision(text, decision);
}

void
ra_fed_row_changes(RaReplicatedChange *change)
{
	bool		screened;
	Classifying c = {ra_capture_stream(RelationGetRelid(change->rel), &screened), change, CurrentMemoryContext,
	{RA_OPEN, RA_OPEN, RA_STAY}};
	const RaTransition *transition = &c.transition;
	const RaStreamRow *stream = c.stream_id != 0 ? ra_read_stream(c.stream_id, NULL) : NULL;
	bool		denied = names(change->decision, RA_DENY);
	bool		stopped = denied || (names(change->decision, RA_REVIEW) && ra_has_reviews(c.stream_id));
	bool		overrules = stopped && names(change->claimed, RA_APPROVE);
	const char *key;
	bool		pays;
	bool		reopens;
	bool		renewed;

	latest = (RaFedChange) {0};
	if (stream == NULL || (change->decision == NULL && !ra_has_lifecycle(c.stream_id)))
		return;

	/* a new row, as in a second copy, takes no room if the source has it as denied and unpaid */
	if (change->is_insert)
	{
		if (!ra_has_lifecycle(c.stream_id) || !try_to_classify(&c) ||
			ra_may_be_paid(transition->to) || transition->forced)
			change->decision = NULL;
		return;
	}

	if (ra_has_lifecycle(c.stream_id) && try_to_classify(&c))
	{
		pays = transition->to == RA_PAID && transition->from != RA_PAID;
		change->stays_reserved = change->is_reserved && transition->to == RA_DRAFT;
		change->draft_columns = c.draft_columns;
		change->is_new_payment = change->now != 0 && !denied && transition->to >= RA_OPEN &&
			(transition->action == RA_RELEASE || (transition->new_terms && !c.is_history));
		if (change->stays_reserved)
			c.transition = (RaTransition) {RA_OPEN, RA_OPEN, RA_STAY};

		/*
		 * Clear the decision: a paid row must count for limits despite a denial, and an approval
		 * does not cover a new release or new terms.
		 */
		if (denied ? transition->to == RA_PAID : !stopped && (transition->action == RA_RELEASE || transition->new_terms))
			change->decision = NULL;
	}
	else
	{
		/*
		 * without a life cycle, a reserved row that arrives has been paid, unless its own decision
		 * is deny or review
		 */
		pays = denied && change->is_reserved && !names(change->claimed, RA_DENY) && !names(change->claimed, RA_REVIEW);
		if (denied && (pays || overrules))
			change->decision = NULL;
	}

	/*
	 * Saving a stale copy of the row can undo both its payout and its verdict.  If we approved it
	 * again, it would be paid twice.
	 */
	reopens = transition->from == RA_PAID && transition->to == RA_OPEN && !names(change->claimed, RA_APPROVE);
	key = ra_stored_key(stream, ra_screen_slot(change->rel, change->old));
	change->has_review = has_review(c.stream_id, key);
	renewed = change->has_review && follow_review(&c, key, transition->new_terms || reopens);
	if (renewed && transition->to != RA_PAID)
		change->decision = "review";
	else if (transition->to == RA_OPEN && names(change->claimed, RA_APPROVE) &&
			 (denied || (!stopped && (transition->action == RA_RELEASE || transition->new_terms))))
		ra_send_decision(c.stream_id, key);

	latest.new_terms = transition->new_terms && transition->to >= RA_OPEN;
	if (stopped && pays)
		latest.reason = "the payment was made although it had been stopped";
	else if (overrules)
		latest.reason = "the source has approved a payment that had been stopped";
	else if (renewed)
		latest.reason = reopens ? "the source has opened the payment again after it was paid" :
			"the source has changed the payment after it was held";
	else if (transition->from == RA_PAID && transition->to == RA_DRAFT)
		latest.reason = "a paid row has become a draft again, which frees its room";
	else if (transition->leaves_limit)
		latest.reason = "a paid row has left the entity of a limit, which frees its room";
}

RaFedChange
ra_fed_change_take(void)
{
	RaFedChange result = latest;

	latest = (RaFedChange) {0};
	return result;
}

/*
 * Classify the change.  Returns false if the rules are unusable, which must not stop replication.
 * The change is then treated as one of the terms, so no approval covers it.
 */
static bool
try_to_classify(Classifying *c)
{
	const char *failure = ra_attempt(GetUserId(), classify, c);

	if (failure == NULL)
		return true;
	ereport(LOG, (errmsg("could not tell the state of a replicated payment: %s", failure)));
	c->transition.new_terms = true;
	return false;
}

/* Fill in the results of a Classifying; runs in ra_attempt() */
static void
classify(void *arg)
{
	Classifying *c = arg;
	Relation	rel = c->change->rel;
	const RaRuleSet *rs = ra_assess_ruleset(c->stream_id, RA_FOR_SCREENS, NULL);
	int			level = ra_ruleset_settings(rs);
	const RaComputed *draft = ra_computed(&rs->fs, rs->lifecycle.conditions[RA_IF_DRAFT]);
	RaRow		rows[2];
	MemoryContext old_cxt;

	ra_screen_row(rel, rs, ra_screen_slot(rel, c->change->old), true, &rows[0]);
	ra_screen_row(rel, rs, ra_screen_slot(rel, c->change->new), false, &rows[1]);
	c->transition = ra_transition(rs, &rows[0], &rows[1]);
	c->is_history = ra_is_history(rs, &rows[0]);

	/* it is no change if the source fills in a default for a column that decide() left NULL */
	if (c->change->is_reserved)
		ra_screen_row(rel, rs, ra_screen_slot(rel, fill_nulls(RelationGetDescr(rel), c->change->old, c->change->new)),
					  true, &rows[0]);
	c->transition.new_terms = ra_has_new_terms(rs, &rows[0], &rows[1], c->transition.from == RA_PAID);
	ra_settings_leave(level);

	old_cxt = MemoryContextSwitchTo(c->cxt);
	c->draft_columns = draft != NULL ? bms_difference(draft->columns, rs->lifecycle.term_columns) : NULL;
	MemoryContextSwitchTo(old_cxt);
}

/* Return a copy of "row" in which each NULL is replaced by the value in "from" */
static HeapTuple
fill_nulls(TupleDesc desc, HeapTuple row, HeapTuple from)
{
	Datum	   *values = palloc(desc->natts * sizeof(Datum));
	bool	   *nulls = palloc(desc->natts * sizeof(bool));

	heap_deform_tuple(row, desc, values, nulls);
	for (int i = 0; i < desc->natts; i++)
	{
		if (nulls[i])
			values[i] = heap_getattr(from, i + 1, desc, &nulls[i]);
	}
	return heap_form_tuple(desc, values, nulls);
}

/* Does the row have a review, in any state? */
static bool
has_review(int32 stream_id, const char *key)
{
	static SPIPlanPtr plan = NULL;

	return ra_screen_call(&plan, "SELECT risk_alert_internal._review_has_state($1, $2, 'any')", 2,
						  (Oid[]) {INT4OID, TEXTOID},
						  (Datum[]) {Int32GetDatum(stream_id), CStringGetTextDatum(key)});
}

/* Call _follow_review().  Returns true if the analysts must see the payment again. */
static bool
follow_review(const Classifying *classified, const char *key, bool new_terms)
{
	static SPIPlanPtr plan = NULL;
	const RaReplicatedChange *change = classified->change;
	RaPaymentState state = classified->transition.to;

	return ra_screen_call(&plan,
						  "SELECT risk_alert_internal._follow_review($1, $2, $3, $4, $5, $6)", 6,
						  (Oid[]) {INT4OID, TEXTOID, TEXTOID, BOOLOID, TEXTOID, TIMESTAMPTZOID},
						  (Datum[]) {Int32GetDatum(classified->stream_id), CStringGetTextDatum(key),
									 CStringGetTextDatum(state == RA_PAID ? "paid" : state >= RA_OPEN ? "open" : "none"),
									 BoolGetDatum(new_terms),
									 CStringGetTextDatum(change->claimed != NULL ? change->claimed : "review"),
									 TimestampTzGetDatum(change->is_new_payment ? change->now : DT_NOBEGIN)});
}
