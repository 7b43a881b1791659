/*
 * hops.h
 *	  The aggregate hops(): the shortest chain of rows between two accounts.
 */
#ifndef RA_HOPS_H
#define RA_HOPS_H

#include "postgres.h"

#include "features/compute/look.h"

#define RA_MAX_HOPS 10
#define RA_MAX_HOPS_BUDGET 1000000

/* A search may read this many times its budget, including the rows that fail the filter */
#define RA_HOPS_READ_FACTOR 10

/* The value of a feature whose search exceeded its budget */
#define RA_HOPS_UNKNOWN (-1)

#define RA_HOPS_BUDGET_HINT \
	"Pass a larger budget as the fourth argument of hops(), or filter out the rows that lead to " \
	"hubs. To skip the search for payments to a hub, test a column of the event in the filter."

/* A row leads from the account in its entity column to the account in column "next" */
typedef struct RaHops
{
	RaHopsLimits limits;
	AttrNumber	next;
	AttrNumber	target;			/* the event's column with the account at which a chain ends */
	RaMeasure	test;			/* the filter, if any, as a measure without a value */
	RaMeasure	event_test;		/* the same for the filter's conjuncts that read only event.x */
	TupleTableSlot *event;		/* the inner slot, from which the filter reads event.x */
} RaHops;

/* Compute a hops() feature and store it in fs->values.  The lookup's entity must have "hops" set. */
extern void ra_hops_compute(RaFeatureSet *fs, const RaWindowAccess *look, int lookup);

/* Return the first of these features whose value in fs->values is RA_HOPS_UNKNOWN, or -1 */
extern int	ra_hops_unknown(const RaFeatureSet *fs, const Bitmapset *features);

/* Raise an error if one of these features is a hops() search that has exceeded its budget */
extern void ra_hops_require(const RaFeatureSet *fs, const Bitmapset *features);

/* Is feature f a search that has exceeded its budget, according to fs->values? */
static inline bool
ra_hops_is_unknown(const RaFeatureSet *fs, int f)
{
	return bms_is_member(f, fs->hops) && !fs->values->tts_isnull[f] &&
		DatumGetInt32(fs->values->tts_values[f]) == RA_HOPS_UNKNOWN;
}

#endif							/* RA_HOPS_H */
