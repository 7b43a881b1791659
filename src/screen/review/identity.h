/*
 * identity.h
 *	  Says which payment a review belongs to.
 */
#ifndef RA_SCREEN_IDENTITY_H
#define RA_SCREEN_IDENTITY_H

#include "postgres.h"

#include "screen/review/review_table.h"
#include "screen/row/state.h"

/* Record that this transaction inserts a payment */
extern void ra_note_insert(void);

/* Return the terms by which a retry of the screened row is recognized, as a bytea */
extern Datum ra_held_terms(const RaScreen *screen);

/*
 * Return the terms that a review records for a stored row, as a bytea.  If "earlier" is not 0, the
 * results of list tests are copied from these earlier terms.
 */
extern Datum ra_stored_terms(const RaScreen *stored, Datum earlier);

/* Return the key of the row that the screened UPDATE replaces */
extern char *ra_replaced_key(const RaScreen *screen);

/*
 * Return the review that decides about the screened row, or NULL. If a review differs from the row
 * only in a detail, screen->changed_detail is set to that column's name.
 */
extern RaReview *ra_review_of_payment(RaScreen *screen);

/*
 * A row has just been inserted with the key of a review.  Does that review belong to an earlier
 * payment with the same key?  is_payment is false for a draft or void row, and "mark" is the row's
 * decision, or NULL.
 */
extern bool ra_is_of_earlier_payment(const RaReview *review, bool is_payment, const char *mark);

/* Is the review about one stored row, rather than about any attempt with its terms? */
extern bool ra_is_tied_to_row(const RaReview *review);

#endif							/* RA_SCREEN_IDENTITY_H */
