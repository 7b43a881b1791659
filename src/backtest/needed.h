/*
 * needed.h
 *	  Decides which features a backtest computes.
 */
#ifndef RA_NEEDED_H
#define RA_NEEDED_H

#include "postgres.h"

#include "features/feature.h"

/* Which windows this process maintains; see parallel.c */
typedef enum RaShare
{
	RA_SHARE_ALL, RA_SHARE_LEADER, RA_SHARE_WORKER
} RaShare;

/* The leader's share of the windows, in 256ths.  It is small because the leader also runs rules. */
#define RA_LEADER_PARTS 64

typedef struct RaNeeded
{
	bool	   *features;		/* by feature, as RaWindowAccess.only takes them */
	bool	   *lookups;		/* by lookup: has it any of these features? */
	bool	   *entities;		/* likewise, by entity */
	bool	   *foreign;		/* by entity: does one read a window that the event is not in? */
	RaWindowReads *reads;		/* by entity: the parts of its windows that they read */
	RaShare		share;
} RaNeeded;

/* Find what it takes to compute the features with the indexes in "used" */
extern RaNeeded ra_needed(const RaFeatureSet *fs, const Bitmapset *used);

/* Does the window with this hash belong to this process? */
static inline bool
ra_needed_here(const RaNeeded *needed, RaEntityHash hash)
{
	return needed->share == RA_SHARE_ALL ||
		(needed->share == RA_SHARE_LEADER) == (hash.h[1] % 256 < RA_LEADER_PARTS);
}

#endif							/* RA_NEEDED_H */
