/*
 * calendar.h
 *	  Calendar windows, which start at the beginning of a day, week, month or year.
 */
#ifndef RA_CALENDAR_H
#define RA_CALENDAR_H

#include "postgres.h"

#include "pgtime.h"

#include "features/define/featureset.h"

/*
 * Return the time zone of a stored "since" such as 'day in Europe/Berlin'.  Returns NULL if "since"
 * is a condition or NULL.
 */
extern pg_tz *ra_calendar_zone(const char *since);

/* Like ra_calendar_zone(), but return the name of the zone, without looking it up */
extern const char *ra_calendar_zone_name(const char *since);

/*
 * Return the last microsecond before the start of the period that contains "time".  The period is the feature's
 * day, week, month or year.
 */
extern int64 ra_calendar_begin(const RaFeature *feature, int64 time);

#endif							/* RA_CALENDAR_H */
