/*
 * owner.h
 *	  The windows of shared entities that this node owns.
 *
 * All functions take lists of RaRequestGroups, and must be called in a trial.
 */
#ifndef RA_SCALE_OWNER_H
#define RA_SCALE_OWNER_H

#include "postgres.h"

#include "features/spread/shared.h"

/* Apply changes to the windows that are cached.  Their sender waits until the deadline. */
extern void ra_owned_change(RaFeatureSet *fs, List *groups, TimestampTz deadline);

/*
 * Answer questions from the cache, after discarding it if it has another stamp.  Returns false if
 * ra_owned_load() would make more answers possible.
 */
extern bool ra_owned_answer(RaFeatureSet *fs, List *groups, uint64 stamp);

/* Read the windows that the cache lacks for these questions from all nodes */
extern void ra_owned_load(RaFeatureSet *fs, List *groups);

#endif							/* RA_SCALE_OWNER_H */
