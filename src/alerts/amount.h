/*
 * amount.h
 *	  The amounts of events and alerts.  An amount is a numeric Datum, or 0 for NULL.
 */
#ifndef RA_AMOUNT_H
#define RA_AMOUNT_H

#include "postgres.h"

#include "rules/score/score.h"

/* Return the row's amount, in the current memory context */
extern Datum ra_amount(const RaRuleSet *rs, const RaRow *row);

/* Can a numeric be added up?  False for NaN, the infinities and numbers of over 100 digits. */
extern bool ra_amount_is_valid(Datum amount);

/* Add and negate amounts.  As in sum(), a NULL counts for nothing. */
extern Datum ra_amount_add(Datum a, Datum b);
extern Datum ra_amount_negate(Datum amount);

#endif							/* RA_AMOUNT_H */
