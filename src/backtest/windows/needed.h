/*
 * needed.h
 *	  Decides which features a backtest computes, and where.
 */
#ifndef RA_NEEDED_H
#define RA_NEEDED_H

#include "postgres.h"

#include "features/feature.h"

/* The arrays by feature can serve as RaWindowAccess.only */
typedef struct RaNeeded
{
	/* by feature */
	bool	   *features;		/* is it computed at all? */
	bool	   *in_partitions;	/* is it computed there? */
	bool	   *in_session;		/* or else while the row is scored? */

	/* by entity */
	bool	   *partitioned;	/* do its windows in partitions keep their events? */
	bool	   *resident;		/* does the session keep its windows too? */
} RaNeeded;

/* Find what it takes to compute the features with the indexes in "used" */
extern RaNeeded ra_needed(const RaFeatureSet *fs, const Bitmapset *used);

/* Has a lookup any of these features? */
static inline bool
ra_lookup_has_any(const RaFeatureSet *fs, int lookup, const bool *features)
{
	for (int i = 0; i < fs->lookups[lookup].nfeatures; i++)
	{
		if (features[fs->lookups[lookup].features[i]])
			return true;
	}
	return false;
}

#endif							/* RA_NEEDED_H */
