/*
 * local_time.h
 *	  Recognizes local times in an event time without a zone.
 */
#ifndef RA_LOCAL_TIME_H
#define RA_LOCAL_TIME_H

#include "postgres.h"

#include "features/update/feed.h"

/* No zone is more quarters of an hour away from UTC */
#define RA_ZONE_QUARTERS (14 * 4)

/* What a stream's events have shown so far; begins as zeros */
typedef struct RaLocalTimes
{
	int64		balance;		/* events that fit a zone, less those that are off by other times */
	int64		minute;			/* when a negative balance was last halved */
	uint64		xid;			/* transaction of the latest sighting */
	int64		seen_at;		/* and its arrival */
	int			sightings[2 * RA_ZONE_QUARTERS + 1];	/* by zone */
} RaLocalTimes;

/* Take a new event.  Returns 1 if it shows local times, -1 if it refutes them, and otherwise 0. */
extern int	ra_local_times_judge(RaLocalTimes *times, const RaBatchEvent *event);

#endif							/* RA_LOCAL_TIME_H */
