/*
 * census.h
 *	  Makes sure that every entity with recent rows has a window, so that a missing one is empty.
 */
#ifndef RA_CENSUS_H
#define RA_CENSUS_H

#include "postgres.h"

#include "datatype/timestamp.h"

#include "features/update/feed.h"

/* Can this entity have a census at all? */
extern bool ra_census_applies(const RaFeed *feed, int entity);

/* Restart a census from the beginning */
extern void ra_census_reset(RaCensus *census);

/* Continue a stream's census until about the time "until".  Returns true if there is more to do. */
extern bool ra_census(RaFeed *feed, RaCensus *census, TimestampTz until);

#endif							/* RA_CENSUS_H */
