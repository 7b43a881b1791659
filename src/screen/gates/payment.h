/*
 * payment.h
 *	  Checks the arguments of a gate's calls.
 */
#ifndef RA_GATES_PAYMENT_H
#define RA_GATES_PAYMENT_H

#include "postgres.h"

#include "screen/json/target.h"

/* Raise an error unless the stream is a gate whose screen is running */
extern void ra_gate_check(const RaTarget *target);

extern RaEventField ra_gate_key(const RaTarget *target, const text *key);

/* Return the RaEventFields of a payment.  Only a forced one may have a time. */
extern List *ra_gate_fields(const RaTarget *target, Jsonb *payment, bool forced);

/* Do the fields have what a new payment needs? */
extern bool ra_gate_is_whole(const RaTarget *target, const List *fields);

/* Do they lack a column that is NOT NULL and has no default? */
extern bool ra_gate_lacks_column(const RaTarget *target, const List *fields);

/* Raise the error for a new payment that is not whole */
extern void ra_gate_refuse_part(const RaTarget *target);

/* Return the stream's review_within as an SQL expression */
extern char *ra_gate_review_time(const RaTarget *target);

#endif							/* RA_GATES_PAYMENT_H */
