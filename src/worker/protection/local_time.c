/*
 * local_time.c
 *	  Detects local times in an event time column that has no time zone.
 *
 * Such a column is read as UTC.  A local time differs from the event's arrival by a zone's offset,
 * which is a multiple of 15 minutes.  Loaded history, or a feed that catches up, also has some
 * events with such a difference, but most of its events have other differences.  So a zone must be
 * seen several times, and events that fit a zone must outnumber those that are off by other times.
 * Events whose time is close to their arrival are no evidence against a zone, since perhaps only
 * some sessions write local times.
 */
#include "postgres.h"

#include <math.h>

#include "datatype/timestamp.h"

#include "worker/protection/local_time.h"

#define QUARTER (15 * USECS_PER_MINUTE)
#define TOLERANCE (30 * USECS_PER_SEC)
#define SIGHTINGS 3

int
ra_local_times_judge(RaLocalTimes *times, const RaBatchEvent *event)
{
	double		offset = (double) event->row.time - (double) event->came;
	double		zone = rint(offset / QUARTER);
	int64		minute = event->came / USECS_PER_MINUTE;
	int		   *sightings;

	if (fabs(zone) < 3)			/* event time is close to arrival time */
		return 0;

	/*
	 * Halve a negative balance each minute, so that an earlier load of history does not hide local
	 * times for long.
	 */
	for (; times->balance < 0 && times->minute < minute; times->minute++)
		times->balance /= 2;
	times->minute = minute;

	if (fabs(zone) < 4 || fabs(zone) > RA_ZONE_QUARTERS ||
		fabs(offset - zone * QUARTER) > TOLERANCE)
	{
		if (--times->balance >= 0)
			return 0;
		memset(times->sightings, 0, sizeof(times->sightings));
		return -1;
	}

	/*
	 * Times in the past may be loaded history, so count at most one sighting per transaction and
	 * per second.
	 */
	if (++times->balance <= 0 ||
		(zone < 0 && (event->xid == times->xid || event->came < times->seen_at + USECS_PER_SEC)))
		return 0;
	times->xid = event->xid;
	times->seen_at = event->came;
	sightings = &times->sightings[(int) zone + RA_ZONE_QUARTERS];
	*sightings = Min(*sightings + 1, SIGHTINGS);
	return *sightings == SIGHTINGS;
}
