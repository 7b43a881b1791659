/*
 * payment.h
 *	  Enforces a stream's life cycle for the rows of a screened table.
 */
#ifndef RA_SCREEN_PAYMENT_H
#define RA_SCREEN_PAYMENT_H

#include "postgres.h"

#include "screen/row/state.h"

/*
 * Return the transition of the change that the trigger has fired for, and give the row its event
 * time.  Raises an error if a row that is denied or waits for a verdict would become paid.  Returns
 * NULL and does nothing if the stream has no life cycle.
 */
extern const RaTransition *ra_payment_prepare(RaScreen *screen, const Trigger *trigger);

/*
 * Adjust the decision of a judged row.  An earlier review of the payment is applied first.  If the
 * row then has the decision review or deny but cannot be stored with it, it is held or refused.
 */
extern void ra_payment_conclude(RaScreen *screen, const Trigger *trigger);

/*
 * Remember that the screen's row need not be judged again, if it is stored with this state and
 * terms
 */
extern void ra_payment_remember(const RaScreen *screen);

/*
 * Check a row of a stream with a life cycle after it is stored, and return its transition.  "old"
 * is the row before an UPDATE, or NULL.  If the rules have yet to judge the row, *judge_with is set
 * to the screen's trigger, and the caller must hand that to ra_screen_judge_stored().  Otherwise it
 * is left alone.
 */
extern RaTransition ra_payment_stored(int32 stream_id, Relation rel, TupleTableSlot *old,
									  TupleTableSlot *row, const Trigger **judge_with);

#endif							/* RA_SCREEN_PAYMENT_H */
