/*
 * needed.h
 *	  Decides which features a backtest computes.
 */
#ifndef RA_NEEDED_H
#define RA_NEEDED_H

#include "postgres.h"

#include "features/featureset.h"

typedef struct RaNeeded
{
	bool	   *features;		/* by feature, as RaWindowAccess.only takes them */
	bool	   *lookups;		/* by lookup: has it any of these features? */
	bool	   *entities;		/* likewise, by entity */
	RaWindowReads *reads;		/* by entity: the parts of its windows that they read */
} RaNeeded;

/* Find what it takes to compute the features with the indexes in "used" */
extern RaNeeded ra_needed(const RaFeatureSet *fs, const Bitmapset *used);

#endif							/* RA_NEEDED_H */
