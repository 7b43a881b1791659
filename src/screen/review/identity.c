/*
 * identity.c
 *	  Says which payment a review belongs to.
 *
 * A stored payment is identified by its key.  A key can be used again, for example after DELETE or
 * TRUNCATE. The new INSERT then retires the review of the earlier payment: the review keeps its
 * verdict, but gets another value in its column "generation".  Alerts and labels tell such payments
 * apart by their event times.
 *
 * A payment that was held has no row, and is identified by a digest of its terms and details.  The
 * digest includes the key columns that the application chooses, since a retry repeats them.  It
 * includes neither the event time nor values that the table generates.
 *
 * If the held statement is an UPDATE of a committed row, as when a draft is paid, the review is
 * tied to that row: it holds or denies the row whatever the new terms are, and no other row can use
 * its approval.
 *
 * In a stream over several nodes, a payment that needs a review may already have one on another
 * node; see sql/install/scale/retries.sql.
 */
#include "postgres.h"

#include "access/xact.h"
#include "utils/builtins.h"

#include "base/compat.h"
#include "features/define/placement.h"
#include "features/eval/identity.h"
#include "rules/api/assess.h"
#include "screen/review/details.h"
#include "screen/review/identity.h"
#include "screen/row/mark.h"

/* This last item in a review's terms marks the review as tied to a committed row */
static const char tie[RA_DETAIL_SIZE] = "\0\0\0\0its row";

/* The latest transaction that has called ra_note_insert() */
static FullTransactionId inserting = {0};

static Datum digest_of(const RaScreen *screen, RaTermsKind kind);
static Datum terms_of(const RaScreen *screen, RaTermsKind kind, Datum earlier, bool tied);
static RaTermsKind terms_kind(const RaScreen *screen);
static bool stops_row(const RaReview *review, const RaScreen *screen);
static bool is_retry(RaScreen *screen, RaReview *approval);
static RaReview *best_fit(RaScreen *screen, RaTermsKind kind, const List *reviews);

void
ra_note_insert(void)
{
	inserting = GetTopFullTransactionId();
}

Datum
ra_held_terms(const RaScreen *screen)
{
	RaTermsKind kind = terms_kind(screen);

	return terms_of(screen, kind, (Datum) 0, kind == RA_TERMS_OF_ROW);
}

Datum
ra_stored_terms(const RaScreen *stored, Datum earlier)
{
	return terms_of(stored, RA_TERMS_OF_ROW, earlier, false);
}

static Datum
digest_of(const RaScreen *screen, RaTermsKind kind)
{
	int			level = ra_ruleset_settings(screen->rs);
	Datum		digest = ra_terms_digest(screen->rs, &screen->row, kind);

	ra_settings_leave(level);
	return digest;
}

/* Return the digest of the screened row's terms, followed by the items of ra_append_details() */
static Datum
terms_of(const RaScreen *screen, RaTermsKind kind, Datum earlier, bool tied)
{
	StringInfoData terms;

	initStringInfo(&terms);
	appendBinaryStringInfo(&terms, VARDATA(DatumGetPointer(digest_of(screen, kind))), RA_TERMS_SIZE);
	ra_append_details(screen, earlier, &terms);
	if (tied)
		appendBinaryStringInfo(&terms, tie, sizeof(tie));
	return PointerGetDatum(cstring_to_text_with_len(terms.data, terms.len));
}

/*
 * Return how a retry of the screened row is recognized: as an UPDATE of the same committed row, or
 * by the terms of the attempt
 */
static RaTermsKind
terms_kind(const RaScreen *screen)
{
	TupleTableSlot *old = screen->replaced;
	bool		isnull;

	if (old == NULL)
		return RA_TERMS_OF_ATTEMPT;
	if (!FullTransactionIdEquals(inserting, GetTopFullTransactionId()))
		return RA_TERMS_OF_ROW;

	/*
	 * if this transaction has inserted the row, a retry inserts it again, perhaps with another key
	 */
	return old == screen->slot || !TTS_IS_BUFFERTUPLE(old) ||
		TransactionIdIsCurrentTransactionId(DatumGetTransactionId(
			slot_getsysattr(old, MinTransactionIdAttributeNumber, &isnull))) ?
		RA_TERMS_OF_ATTEMPT : RA_TERMS_OF_ROW;
}

char *
ra_replaced_key(const RaScreen *screen)
{
	int			level = ra_settings_enter();
	char	   *key = ra_key_text(&screen->rs->fs, &screen->old_row);

	ra_settings_leave(level);
	return key;
}

RaReview *
ra_review_of_payment(RaScreen *screen)
{
	const RaPlacement *placement = screen->rs->fs.placement;
	RaReview   *own = NULL;
	RaReview   *found = NULL;
	RaTermsKind kind;

	/* a stream with only limits has no reviews, and the digest costs more than finding that out */
	if (screen->decision != RA_REVIEW && !ra_had_any_review(screen->stream_id))
		return NULL;
	if (screen->replaced != NULL)
		own = ra_review_of_key(screen->stream_id, ra_replaced_key(screen));
	if (own != NULL && stops_row(own, screen))
		return own;
	if (screen->question.at_payout && screen->decision == RA_APPROVE)
		return NULL;
	if (own != NULL && own->in_force)
		found = best_fit(screen, RA_TERMS_OF_ROW,
						 ra_reviews_of_terms(screen->stream_id, digest_of(screen, RA_TERMS_OF_ROW)));
	kind = terms_kind(screen);
	if (found == NULL)
		found = best_fit(screen, kind, ra_reviews_of_terms(screen->stream_id, digest_of(screen, kind)));
	if (found != NULL || screen->decision != RA_REVIEW)
		return found;
	if (own != NULL && is_retry(screen, own))
		return own;

	/* without Citus, the same key on another node is another row, so its review does not apply */
	if (placement == NULL || (kind == RA_TERMS_OF_ROW && placement->citus == NULL))
		return NULL;
	return best_fit(screen, kind, ra_reviews_elsewhere(screen->rs->fs.name, digest_of(screen, kind)));
}

/*
 * Does the review under a row's key hold or deny every UPDATE of the row that is judged?  The
 * denial of a payout does not expire.  Its event time distinguishes it from the denial of an
 * earlier attempt with the same key.
 */
static bool
stops_row(const RaReview *review, const RaScreen *screen)
{
	if (review->in_force)
		return review->state != RA_APPROVED;
	return review->of_attempt && review->state == RA_DENIED &&
		screen->change.transition.from != RA_PAID && screen->old_row.timed &&
		screen->old_row.time == review->event_time;
}

/* Is the row the retry of a failed payment that was approved with the same terms and details? */
static bool
is_retry(RaScreen *screen, RaReview *approval)
{
	const RaTransition *change = &screen->change.transition;

	return (change->from == RA_VOID || (change->from == RA_PAID && change->to == RA_OPEN)) &&
		approval->state == RA_APPROVED && (approval->is_used || !approval->of_attempt) &&
		approval->terms != (Datum) 0 &&
		memcmp(VARDATA(DatumGetPointer(approval->terms)),
			   VARDATA(DatumGetPointer(digest_of(screen, RA_TERMS_OF_ROW))), RA_TERMS_SIZE) == 0 &&
		best_fit(screen, RA_TERMS_OF_ROW, list_make1(approval)) != NULL;
}

/*
 * Return the review with the screened row's details, or NULL.  Of several, a denial comes first,
 * and then the latest approval, whose analyst has seen the most hits.
 */
static RaReview *
best_fit(RaScreen *screen, RaTermsKind kind, const List *reviews)
{
	Datum		own = reviews != NIL ? terms_of(screen, kind, (Datum) 0, false) : (Datum) 0;
	RaReview   *best = NULL;
	ListCell   *lc;

	foreach(lc, reviews)
	{
		RaReview   *review = lfirst(lc);

		if (screen->replaced == NULL && review->state == RA_APPROVED && ra_is_tied_to_row(review))
			continue;
		if (ra_has_reviewed_details(screen, review->terms, own, &screen->changed_detail) &&
			(best == NULL || review->state > best->state ||
			 (review->state == best->state && review->decided_at > best->decided_at)))
			best = review;
	}
	return best;
}

bool
ra_is_of_earlier_payment(const RaReview *review, bool is_payment, const char *mark)
{
	if (!review->of_attempt || ra_is_tied_to_row(review))
		return true;

	/* this transaction may have used the approval for this very row */
	if (review->is_used)
		return !review->is_ours;

	/* a draft may be about to repeat the held attempt, so keep a review that is open or approved */
	if (!is_payment)
		return review->state == RA_DENIED;

	/* a row that is marked as denied repeats the denied attempt, so it is the same payment */
	return mark == NULL || !ra_names_decision(mark, RA_DENY);
}

bool
ra_is_tied_to_row(const RaReview *review)
{
	const char *terms = DatumGetPointer(review->terms);

	return terms != NULL && memcmp(terms + VARSIZE(terms) - sizeof(tie), tie, sizeof(tie)) == 0;
}
