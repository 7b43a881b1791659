/*
 * local_time.h
 *	  Detects local times in an event time column that has no time zone.
 */
#ifndef RA_LOCAL_TIME_H
#define RA_LOCAL_TIME_H

#include "postgres.h"

#include "features/update/feed.h"

/* The largest offset of a zone from UTC, in quarters of an hour */
#define RA_ZONE_QUARTERS (14 * 4)

/* The evidence for local times that a stream's events have given so far; initially all zeros */
typedef struct RaLocalTimes
{
	int64		balance;		/* number of events whose time differs from their arrival by a
								 * zone's offset, minus the number with other differences */
	int64		minute;			/* the minute in which a negative balance was last halved */
	uint64		xid;			/* transaction of the latest event that was counted in
								 * "sightings" */
	int64		seen_at;		/* arrival time of that event */
	int			sightings[2 * RA_ZONE_QUARTERS + 1];	/* how often each zone's offset was seen */
} RaLocalTimes;

/*
 * Examine a new event.  Returns 1 if it shows that the column holds local times, -1 if it refutes
 * that, else 0.
 */
extern int	ra_local_times_judge(RaLocalTimes *times, const RaBatchEvent *event);

#endif							/* RA_LOCAL_TIME_H */
