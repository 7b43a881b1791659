/*
 * query.h
 *	  Runs one of the extension's SQL functions on behalf of a payment.
 */
#ifndef RA_SCREEN_QUERY_H
#define RA_SCREEN_QUERY_H

#include "postgres.h"

#include "executor/spi.h"

/*
 * Run a query that returns one boolean, as the extension's owner.  Its plan is kept in *plan.  An
 * error is not caught, and so fails the payment.
 */
extern bool ra_screen_call(SPIPlanPtr *plan, const char *sql, int n, Oid *types, Datum *values);

#endif							/* RA_SCREEN_QUERY_H */
