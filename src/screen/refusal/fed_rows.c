/*
 * fed_rows.c
 *	  Lets reservations and reviews follow what the source does with a payment.
 *
 * The source has committed a replicated change, so nothing can be refused.  What the screen would
 * have refused raises an alert: paying a row that waits or is denied, and writing "approve" to it.
 * The trigger confirm() calls us before the row is stored, and review.c raises the alert afterwards.
 * sql/install/streams/reservations.sql changes the review.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "miscadmin.h"
#include "utils/builtins.h"
#include "utils/rel.h"

#include "capture/capture.h"
#include "features/eval/identity.h"
#include "rules/api/assess.h"
#include "screen/mark.h"
#include "screen/payment.h"
#include "screen/refusal/fed_rows.h"
#include "screen/refusal/review.h"
#include "screen/row.h"
#include "screen/store.h"

typedef struct Classifying
{
	int32		stream_id;
	const RaReplicatedChange *change;
	RaTransition transition;
} Classifying;

static RaFedChange latest;

static bool try_to_classify(Classifying *c);
static void classify(void *arg);
static bool has_review(int32 stream_id, const char *key);
static bool follow_review(const Classifying *classified, const char *key);

static inline bool
names(const char *text, RaDecision decision)
{
	return text != NULL && ra_names_decision(text, decision);
}

void
ra_fed_row_changes(RaReplicatedChange *change)
{
	bool		screened;
	Classifying c = {ra_capture_stream(RelationGetRelid(change->rel), &screened), change, {RA_OPEN, RA_OPEN, RA_STAY}};
	const RaStreamRow *stream = c.stream_id != 0 ? ra_read_stream(c.stream_id, NULL) : NULL;
	bool		denied = names(change->decision, RA_DENY);
	bool		held = names(change->decision, RA_REVIEW) && ra_has_reviews(c.stream_id);
	bool		overrules = names(change->claimed, RA_APPROVE);
	const char *key;
	bool		pays;
	bool		renewed;

	latest = (RaFedChange) {0};
	if (stream == NULL)
		return;

	/* without a life cycle, the row's arrival is the payment, unless the row says that it was stopped */
	if (ra_has_lifecycle(c.stream_id) && try_to_classify(&c))
	{
		pays = c.transition.to == RA_PAID && c.transition.from != RA_PAID;
		change->is_draft = c.transition.to == RA_DRAFT;
		change->counts = denied && c.transition.to == RA_PAID;
	}
	else
	{
		pays = denied && change->arrives && !names(change->claimed, RA_DENY) && !names(change->claimed, RA_REVIEW);
		change->counts = pays || (denied && overrules);
	}

	/* the source's draft is older than the reservation, and does not end it */
	if (change->is_draft && change->is_reserved)
		c.transition = (RaTransition) {RA_OPEN, RA_OPEN, RA_STAY, false, false};
	key = ra_stored_key(stream, ra_screen_slot(change->rel, change->old));
	change->has_review = has_review(c.stream_id, key);
	renewed = change->has_review && follow_review(&c, key);
	latest.new_terms = c.transition.new_terms;
	latest.reason = (denied || held) && pays ? "the payment was made although it had been stopped" :
		(denied || held) && overrules ? "the source has approved a payment that had been stopped" :
		renewed ? "the source has changed the payment after it was held" : NULL;
}

RaFedChange
ra_fed_change_take(void)
{
	RaFedChange result = latest;

	latest = (RaFedChange) {0};
	return result;
}

/* Unusable rules must not stop the feed.  The change then counts as new terms, which no approval covers. */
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

/* A step of ra_attempt() */
static void
classify(void *arg)
{
	Classifying *c = arg;
	Relation	rel = c->change->rel;
	const RaRuleSet *rs = ra_assess_ruleset(c->stream_id, RA_FOR_SCREENS, NULL);
	int			level = ra_ruleset_settings(rs);
	RaRow		rows[2];

	ra_screen_row(rel, rs, ra_screen_slot(rel, c->change->old), true, &rows[0]);
	ra_screen_row(rel, rs, ra_screen_slot(rel, c->change->new), false, &rows[1]);
	c->transition = ra_transition(rs, &rows[0], &rows[1]);
	ra_settings_leave(level);
}

/* Has the row a review, in any state? */
static bool
has_review(int32 stream_id, const char *key)
{
	static SPIPlanPtr plan = NULL;

	return ra_review_call(&plan, "SELECT risk_alert_internal._review_has_state($1, $2, 'any')", 2, (Oid[]) {INT4OID, TEXTOID},
						  (Datum[]) {Int32GetDatum(stream_id), CStringGetTextDatum(key)});
}

/* Call _follow_review().  Returns true if the analysts must see the payment again. */
static bool
follow_review(const Classifying *classified, const char *key)
{
	static SPIPlanPtr plan = NULL;
	const RaTransition *transition = &classified->transition;
	const char *claimed = classified->change->claimed;

	return ra_review_call(&plan, "SELECT risk_alert_internal._follow_review($1, $2, $3, $4)", 4,
						  (Oid[]) {INT4OID, TEXTOID, TEXTOID, BOOLOID},
						  (Datum[]) {Int32GetDatum(classified->stream_id), CStringGetTextDatum(key),
									 CStringGetTextDatum(transition->action == RA_END ? "ends" :
														 transition->action == RA_RELEASE ? "returns" :
														 transition->new_terms ? "changes" : "stays"),
									 BoolGetDatum(claimed == NULL || names(claimed, RA_REVIEW))});
}
