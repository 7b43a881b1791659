/*
 * calendar.c
 *	  Calendar windows, which start at the beginning of a day, week, month or year.
 *
 * Such a feature stores a text like 'day in Europe/Berlin' as its "since", and one such unit as the
 * length of its window.  A day has 23 to 25 hours, and a week begins on Monday.
 */
#include "postgres.h"

#include "utils/datetime.h"
#include "utils/timestamp.h"

#include "features/define/calendar.h"

static TimestampTz first_instant(Timestamp local, pg_tz *zone);

const char *
ra_calendar_zone_name(const char *since)
{
	static const char *const units[] = {"day in ", "week in ", "month in ", "year in "};

	for (int i = 0; since != NULL && i < lengthof(units); i++)
	{
		if (strncmp(since, units[i], strlen(units[i])) == 0)
			return since + strlen(units[i]);
	}
	return NULL;
}

pg_tz *
ra_calendar_zone(const char *since)
{
	const char *name = ra_calendar_zone_name(since);
	pg_tz	   *zone = name != NULL ? pg_tzset(name) : NULL;

	if (name != NULL && zone == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("time zone \"%s\" not recognized", name)));
	return zone;
}

int64
ra_calendar_begin(const RaFeature *feature, int64 time)
{
	struct pg_tm tm;
	fsec_t		fsec;
	int			offset;
	Timestamp	midnight;

	if (timestamp2tm(time, &offset, &tm, &fsec, NULL, feature->zone) != 0)
		return PG_INT64_MIN;
	if (feature->span_months > 0)
		tm.tm_mday = 1;
	if (feature->span_months == MONTHS_PER_YEAR)
		tm.tm_mon = 1;
	if (feature->span == 7 * USECS_PER_DAY)
	{
		int			day = date2j(tm.tm_year, tm.tm_mon, tm.tm_mday);

		/* j2day(): 0 is Sunday */
		j2date(day - (j2day(day) + 6) % 7, &tm.tm_year, &tm.tm_mon, &tm.tm_mday);
	}
	tm.tm_hour = tm.tm_min = tm.tm_sec = 0;
	if (tm2timestamp(&tm, 0, NULL, &midnight) != 0)
		return PG_INT64_MIN;
	return first_instant(midnight, feature->zone) - 1;
}

/*
 * Return the first instant at which the zone's clocks show at least this local time.  If clocks go
 * back, the time may occur twice; date_trunc() would choose the second occurrence.  If they go
 * forward, it may not occur at all.
 */
static TimestampTz
first_instant(Timestamp local, pg_tz *zone)
{
	const int64 epoch = (int64) (POSTGRES_EPOCH_JDATE - UNIX_EPOCH_JDATE) * SECS_PER_DAY;
	pg_time_t	seconds = local / USECS_PER_SEC + epoch;
	pg_time_t	day_before = seconds - SECS_PER_DAY;	/* no zone is a day ahead of UTC */
	pg_time_t	change;
	long		before;
	long		after;
	int			isdst;
	int			changes = pg_next_dst_boundary(&day_before, &before, &isdst, &change, &after,
											   &isdst, zone);

	if (changes < 0)
		return local;
	if (changes == 0 || seconds - before < change)
		seconds -= before;
	else
		seconds = Max(seconds - after, change);
	return (seconds - epoch) * USECS_PER_SEC;
}
