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

/* Return what identifies a retry of the screened row, as a bytea */
extern Datum ra_held_terms(const RaScreen *screen);

/*
 * Return what a review records of a stored row, as a bytea.  It keeps the list tests of "earlier",
 * unless that is 0.
 */
extern Datum ra_stored_terms(const RaScreen *stored, Datum earlier);

/* Return the key of the row that the screened UPDATE replaces */
extern char *ra_replaced_key(const RaScreen *screen);

/*
 * Return the review that decides about the screened row, or NULL.  If one differs only in a detail,
 * screen->changed_detail names that.
 */
extern RaReview *ra_review_of_payment(RaScreen *screen);

/*
 * Does a review belong to an earlier payment than the row that has just been inserted with its key?
 * "mark" is the row's decision, or NULL.
 */
extern bool ra_is_of_earlier_payment(const RaReview *review, bool is_payment, const char *mark);

/* Is the review about one stored row, rather than about any attempt with its terms? */
extern bool ra_is_tied_to_row(const RaReview *review);

#endif							/* RA_SCREEN_IDENTITY_H */
