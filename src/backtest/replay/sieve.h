/*
 * sieve.h
 *	  Finds out cheaply that a condition cannot be true for a row.
 */
#ifndef RA_SIEVE_H
#define RA_SIEVE_H

#include "postgres.h"

#include "backtest/windows/cells.h"

/* What evaluating a condition may give; a set of these bits */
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

/* Translate a planned condition.  NULL stands for one that must always be evaluated. */
extern RaSieveNode *ra_sieve_add(RaSieve *sieve, Expr *condition);

/* Return the outcomes that a condition may have for the stored row.  This never fails. */
extern int	ra_sieve_test(RaSieveNode *condition);

/* Return a bitmap of those in a list of RaSieveNodes that must be evaluated */
extern uint64 ra_sieve_candidates(const List *conditions);

#endif							/* RA_SIEVE_H */
