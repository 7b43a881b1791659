/*
 * sieve.h
 *	  The sieve, a fast pre-check that finds the conditions that cannot be true for a row.
 */
#ifndef RA_SIEVE_H
#define RA_SIEVE_H

#include "postgres.h"

#include "backtest/windows/cells.h"

/* The possible outcomes of a condition; ra_sieve_test() returns a bitmask of these */
#define RA_MAY_BE_TRUE	0x1
#define RA_MAY_BE_FALSE 0x2
#define RA_MAY_BE_NULL	0x4
#define RA_MAY_FAIL		0x8

/* With more conditions than this, the predicate index (rules/score/guard.c) is faster */
#define RA_MOST_SIEVED 63

typedef struct RaSieve RaSieve;
typedef struct RaSieveNode RaSieveNode;

/* Must a condition with these outcomes be evaluated? */
static inline bool
ra_may_fire(int outcomes)
{
	return (outcomes & (RA_MAY_BE_TRUE | RA_MAY_FAIL)) != 0;
}

/* Create a sieve for the row and the features that are stored in fs.  "deferred" may be NULL. */
extern RaSieve *ra_sieve(const RaFeatureSet *fs, const RaDeferred *deferred);

/*
 * Translate a planned condition for ra_sieve_test().  If "condition" is NULL, the result allows
 * every outcome, so that the caller always evaluates it.
 */
extern RaSieveNode *ra_sieve_add(RaSieve *sieve, Expr *condition);

/*
 * Return the outcomes that a condition may have for the row in the feature set's slot.  This never
 * raises an error.
 */
extern int	ra_sieve_test(RaSieveNode *condition);

/* Test a list of RaSieveNodes, and return a bitmap of those that the executor must evaluate */
extern uint64 ra_sieve_candidates(const List *conditions);

#endif							/* RA_SIEVE_H */
