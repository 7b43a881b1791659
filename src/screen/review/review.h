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
#include "rules/score/lifecycle.h"

/* Note that a screen has marked a row of this transaction for review, and owes it an alert */
extern void ra_review_expect(void);

/* Is a stored row marked with this decision, and is its review in the matching state? */
extern bool ra_review_holds(int32 stream_id, Relation rel, const Trigger *trigger,
							TupleTableSlot *row, RaDecision decision);

/*
 * If a stored row is marked for review, start its review, and add an alert to the screen's result
 * if that has none.  "old" is the row before an UPDATE, or NULL.  "raises_number" says that the
 * UPDATE changes a numeric column that a holding or denying rule reads.  "transition" is NULL unless
 * the stream has a life cycle.
 */
extern void ra_review_stored(int32 stream_id, Relation rel, TupleTableSlot *old,
							 TupleTableSlot *row, bool raises_number, const RaTransition *transition,
							 RaRuling *screened);

/* Does a stored row have a review that was begun for other parties than those in "values"? */
extern bool ra_review_has_other_parties(const RaRuleSet *rs, const RaRow *values, TupleTableSlot *row);

/* Run a query for one boolean as the extension's owner, with a kept plan.  An error fails the payment. */
extern bool ra_review_call(SPIPlanPtr *plan, const char *sql, int n, Oid *types, Datum *values);

/*
 * If the key of a row that has just been inserted has the review of an earlier payment, retire that.
 * "judged" says that the screen has decided about the row.
 */
extern void ra_review_take_key(int32 stream_id, Relation rel, TupleTableSlot *row, bool judged,
							   const RaTransition *transition);

#endif							/* RA_SCREEN_REVIEW_H */
