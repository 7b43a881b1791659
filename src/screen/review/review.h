/*
 * review.h
 *	  Makes sure that a row which a screen marks for review reaches a person.
 */
#ifndef RA_SCREEN_REVIEW_H
#define RA_SCREEN_REVIEW_H

#include "postgres.h"

#include "executor/spi.h"
#include "executor/tuptable.h"
#include "utils/relcache.h"

#include "capture/ruling.h"
#include "screen/row/change.h"

/* Note that a screen has marked a row of this transaction for review, so the row needs an alert */
extern void ra_review_expect(void);

/* Is a stored row marked with this decision, and is its review in the matching state? */
extern bool ra_review_holds(int32 stream_id, Relation rel, const Trigger *trigger,
							TupleTableSlot *row, RaDecision decision);

/*
 * Start the review of a stored row that is marked for review, and add an alert to the ruling
 * "screened" if that has none.  "old" is the row before an UPDATE, or NULL. raises_number is true
 * if the UPDATE changes a numeric column that a holding or denying rule reads.
 */
extern void ra_review_stored(int32 stream_id, Relation rel, TupleTableSlot *old,
							 TupleTableSlot *row, bool raises_number, const RaRowChange *change,
							 RaRuling *screened);

/* Was the row that the screen updates reviewed with other parties than those in "values"? */
extern bool ra_review_has_other_parties(const RaScreen *screen, const RaRow *values);

/*
 * If an earlier payment has left a review under the key of a newly inserted row, retire that review
 * (see identity.c).  "judged" is true if the screen has decided about the row.
 */
extern void ra_review_take_key(int32 stream_id, Relation rel, TupleTableSlot *row, bool judged,
							   const RaTransition *transition);

#endif							/* RA_SCREEN_REVIEW_H */
