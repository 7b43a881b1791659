/*
 * payout.h
 *	  Checks a payment against today's data when it becomes paid.
 */
#ifndef RA_SCREEN_PAYOUT_H
#define RA_SCREEN_PAYOUT_H

#include "postgres.h"

#include "screen/row/state.h"

/*
 * Does the row become paid, and could a rule stop the payout?  "rs" is NULL if the rules could not
 * be loaded, in which case we assume that one could.
 */
static inline bool
ra_payout_is_checked(const RaRuleSet *rs, const RaTransition *transition)
{
	return transition->action == RA_PAY && !transition->forced && (rs == NULL || rs->lifecycle.checks_payout);
}

/* Prepare the screen to evaluate only the rules of a payout */
extern void ra_payout_begin(RaScreen *screen);

/* Approve the payout, unless the rules have found something that no analyst has accepted yet */
extern void ra_payout_conclude(RaScreen *screen);

/*
 * Raise an error if the stored row, which an UPDATE would pay or give new terms, is a confirmed
 * fraud
 */
extern void ra_refuse_fraud(RaFeatureSet *fs, TupleTableSlot *slot, const RaRow *stored);

#endif							/* RA_SCREEN_PAYOUT_H */
