/*
 * held.c
 *	  Reviews of payments that are not stored while they wait for a verdict.
 *
 * A payment that needs a review and would be paid at once is "held": its statement fails with
 * SQLSTATE RA003.  Its transaction rolls back, so the refusal reaches the worker in a file, like
 * any refusal with an alert (refused.c).  The file also has a digest of the payment's terms, with
 * which the worker opens the review.
 *
 * That review decides about each later attempt with the same terms.  The attempt is held while the
 * review is open, and refused if the verdict is deny.  After an approval, one attempt passes, and
 * uses the approval up in its own transaction.  A verdict stays in force for as long as the payment
 * could have waited for it.
 *
 * identity.c finds the review of a payment.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "miscadmin.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/guc.h"
#include "utils/numeric.h"
#include "utils/timestamp.h"

#include "alerts/draft.h"
#include "alerts/stopped.h"
#include "features/eval/identity.h"
#include "screen/review/details.h"
#include "screen/review/held.h"
#include "screen/review/identity.h"
#include "screen/review/review.h"
#include "screen/row/query.h"

/*
 * The list hits that a screen has found.  An approval covers them if its alert has the same rules
 * and pairs.
 */
typedef struct Hits
{
	const RaScreen *screen;
	Datum		rules;			/* text[]: the names of the rules that the analyst must have seen */
	Datum		pairs;			/* text[]: see RaHits */
	bool		coverable;		/* false if the hits could not be read, or a list test is true
								 * that was not at the review */
} Hits;

static bool use_approval(const RaScreen *screen, const RaReview *approval);
static bool has_seen(const RaScreen *screen, const RaReview *approval, bool all_rules);
static Hits find_hits(const RaScreen *screen, Datum terms, bool all_rules);
static void find_pairs(void *arg);
static Datum pairs_of(const RaAlertDraft *draft);


void
ra_held_apply_review(RaScreen *screen)
{
	RaReview   *review = ra_review_of_payment(screen);
	bool		lifts;

	if (review == NULL)
		return;
	if (review->state != RA_APPROVED)
	{
		screen->review_key = review->key;
		screen->held = review->state == RA_WAITING;
		screen->decision = screen->held ? RA_REVIEW : RA_DENY;
		return;
	}

	/*
	 * An approval that is no longer in force applies only to the retry of a failed payment, and
	 * only if no further rule counts against the row.
	 */
	if (review->in_force || review->node != NULL)
		lifts = use_approval(screen, review);
	else
		lifts = ra_screen_is_complete(screen) && bms_is_empty(screen->score.unknown) &&
			has_seen(screen, review, true);
	if (lifts && screen->decision == RA_REVIEW)
	{
		screen->excuse = RA_RULING_APPROVED;
		screen->decision = RA_APPROVE;
	}
}

void
ra_held_note_branch(void)
{
	(void) set_config_option("risk_alert.commit_register", "local", PGC_USERSET, PGC_S_SESSION, GUC_ACTION_LOCAL,
							 true, 0, false);
}

/* Use up an approval.  Returns false if another attempt was faster, or the row has a new hit. */
static bool
use_approval(const RaScreen *screen, const RaReview *approval)
{
	static SPIPlanPtr plan = NULL;
	static SPIPlanPtr elsewhere = NULL;
	Hits		hits = find_hits(screen, approval->terms, false);
	Datum		key = CStringGetTextDatum(approval->key);

	if (!hits.coverable)
		return false;
	if (approval->node == NULL)
	{
		int			level = ra_settings_enter();
		char	   *own_key = ra_key_text(&screen->rs->fs, &screen->row);

		ra_settings_leave(level);
		return ra_screen_call(&plan,
							  "SELECT risk_alert_internal._use_approval($1, $2, $3, $4, $5, $6)", 6,
							  (Oid[]) {INT4OID, TEXTOID, BYTEAOID, TEXTARRAYOID, TEXTARRAYOID, TEXTOID},
							  (Datum[]) {Int32GetDatum(screen->stream_id), key, approval->terms,
										 hits.rules, hits.pairs,
										 CStringGetTextDatum(own_key != NULL ? own_key : "")});
	}
	ra_held_note_branch();
	return ra_screen_call(&elsewhere,
						  "SELECT risk_alert_internal._use_approval_on($1, $2, $3, $4, $5, $6)", 6,
						  (Oid[]) {TEXTOID, TEXTOID, TEXTOID, BYTEAOID, TEXTARRAYOID, TEXTARRAYOID},
						  (Datum[]) {CStringGetTextDatum(approval->node),
									 CStringGetTextDatum(screen->rs->fs.name), key, approval->terms,
									 hits.rules, hits.pairs});
}

bool
ra_approval_covers(const RaScreen *screen)
{
	RaReview   *review = ra_review_of_key(screen->stream_id, ra_replaced_key(screen));

	return review != NULL && review->state == RA_APPROVED && has_seen(screen, review, false);
}

/* Did the analyst who approved a stored row see the hits that it has now?  See find_hits(). */
static bool
has_seen(const RaScreen *screen, const RaReview *approval, bool all_rules)
{
	static SPIPlanPtr plan = NULL;
	Hits		hits = find_hits(screen, approval->terms, all_rules);

	return hits.coverable &&
		ra_screen_call(&plan, "SELECT risk_alert_internal._approval_covers($1, $2, $3, $4)", 4,
					   (Oid[]) {INT4OID, TEXTOID, TEXTARRAYOID, TEXTARRAYOID},
					   (Datum[]) {Int32GetDatum(screen->stream_id), CStringGetTextDatum(approval->key),
								  hits.rules, hits.pairs});
}

/*
 * Return the screened row's list hits, for comparison with a review whose terms are "terms".  With
 * all_rules, every fired rule that counts against the row is treated as a hit.  A rule that needs
 * two approvals always is, since a review that did not show it needed only one.
 */
static Hits
find_hits(const RaScreen *screen, Datum terms, bool all_rules)
{
	ArrayBuildState *rules = initArrayResult(TEXTOID, CurrentMemoryContext, false);
	Hits		hits = {screen};

	for (int i = 0; screen->scored && i < screen->score.nfired; i++)
	{
		const RaRule *rule = ra_score_fired(screen->rs, &screen->score, i);

		if (ra_rule_finds_hits(rule) || rule->needs_two || (all_rules && ra_rule_accuses(rule)))
			(void) accumArrayResult(rules, CStringGetTextDatum(rule->expr.name), false, TEXTOID, CurrentMemoryContext);
	}
	hits.coverable = rules->nelems == 0 ||
		(ra_attempt(GetUserId(), find_pairs, &hits) == NULL && !ra_has_new_listing(screen, terms));
	hits.rules = makeArrayResult(rules, CurrentMemoryContext);
	if (hits.pairs == (Datum) 0)
		hits.pairs = PointerGetDatum(construct_empty_array(TEXTOID));
	return hits;
}

/* A step of ra_attempt(): set Hits.pairs */
static void
find_pairs(void *arg)
{
	Hits	   *hits = arg;
	int			level = ra_settings_enter_scoring();

	hits->pairs = ra_hits(hits->screen->rs, &hits->screen->score, RA_MAX_HITS).pairs;
	ra_settings_leave(level);
}

bool
ra_held_was_approved(const RaAlertDraft *draft)
{
	static SPIPlanPtr plan = NULL;

	return draft->level.decision == RA_REVIEW &&
		ra_screen_call(&plan,
					   "SELECT risk_alert_internal._attempt_was_approved($1, $2, $3, $4, $5)", 5,
					   (Oid[]) {INT4OID, TEXTOID, TEXTARRAYOID, TEXTARRAYOID, NUMERICOID},
					   (Datum[]) {Int32GetDatum(draft->stream_id), draft->key, draft->rules, pairs_of(draft),
								  draft->amount != (Datum) 0 ? draft->amount :
								  NumericGetDatum(int64_to_numeric(0))});
}

/* Return the digests of a draft's hits, as an array that may be empty */
static Datum
pairs_of(const RaAlertDraft *draft)
{
	return draft->hits.pairs != (Datum) 0 ? draft->hits.pairs :
		PointerGetDatum(construct_empty_array(TEXTOID));
}

bool
ra_held_open_review(RaAlertDraft *draft, const char *terms, int len, TimestampTz refused_at)
{
	static SPIPlanPtr plan = NULL;
	RaReview	attempt = {.terms = PointerGetDatum(cstring_to_text_with_len(terms, len))};

	/* an unchanged retry is the same event, whose alert may be resolved; so treat it as new */
	ra_alert_renew(draft);
	return ra_screen_call(&plan, "SELECT risk_alert_internal._review_refused($1, $2, $3, $4, $5, $6, $7, $8, $9)", 9,
						  (Oid[]) {INT4OID, TEXTOID, TIMESTAMPTZOID, INT8OID, BYTEAOID, TIMESTAMPTZOID, TEXTARRAYOID,
								   TEXTARRAYOID, BOOLOID},
						  (Datum[]) {Int32GetDatum(draft->stream_id), draft->key,
									 TimestampTzGetDatum(draft->time), Int64GetDatum(draft->wait),
									 attempt.terms,
									 TimestampTzGetDatum(refused_at), draft->rules,
									 pairs_of(draft),
									 BoolGetDatum(ra_is_tied_to_row(&attempt))});
}
