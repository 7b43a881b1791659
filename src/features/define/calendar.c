/*
 * calendar.c
 *	  Calendar windows, which start at the beginning of a period such as a day or a month.
 *
 * Such a feature stores a text like 'day in Europe/Berlin' as its "since".  If its zone or anchor
 * is an expression, it stores a call of risk_alert.calendar() instead, and each row's window
 * begins with that row's own period.  The cached windows do not depend on the zone or the anchor.
 *
 * Periods repeat before and after an anchor, which is a local time.  Each start is computed from
 * the anchor itself, so the months from 31 January begin on 28 February and on 31 March.  A day has
 * 23 to 25 hours, but an hour always has 60 minutes.  A date column holds local dates already, so
 * its periods are computed without the zone, from the anchor's date.
 *
 * 'ever' and 'payment' have no periods.  The first is a window without a beginning.  The second
 * marks the feature of a limit on single payments, whose rule does not depend on the window.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "nodes/nodeFuncs.h"
#include "utils/builtins.h"
#include "utils/date.h"
#include "utils/datetime.h"
#include "utils/lsyscache.h"
#include "utils/timestamp.h"

#include "features/define/calendar.h"

/* The anchor of ordinary periods: midnight on Monday, 1 January 2001 */
#define USUAL_ANCHOR (366 * USECS_PER_DAY)

/* Times closer than this to the ends of the timestamp range have no period */
#define MARGIN (800 * USECS_PER_DAY)

typedef struct Unit
{
	const char *name;
	int64		span;
	int32		months;
	bool		repeats;
} Unit;

static const Unit units[] = {
	{"hour", USECS_PER_HOUR, 0, true},
	{"day", USECS_PER_DAY, 0, true},
	{"week", 7 * USECS_PER_DAY, 0, true},
	{"month", 0, 1, true},
	{"quarter", 0, 3, true},
	{"year", 0, MONTHS_PER_YEAR, true},
	{"ever", RA_FOREVER, 0, false},
	{"payment", USECS_PER_SEC, 0, false}
};

PG_FUNCTION_INFO_V1(ra_period_start);

static const Unit *find_unit(const char *text, const char *followed_by);
static void set_period(RaFeature *feature, const char *unit, bool on_dates);
static bool set_calendar(RaFeature *feature, Datum zone, Datum anchor, Oid anchor_type);
static int64 period_start(const RaFeature *feature, int64 time);
static int	month_number(Timestamp local, int *day);
static Timestamp local_time(TimestampTz time, pg_tz *zone);
static TimestampTz first_instant(Timestamp local, pg_tz *zone);

static inline int64
floor_mod(int64 a, int64 b)
{
	return (a % b + b) % b;
}

static inline bool
has_period(int64 time)
{
	return time > MIN_TIMESTAMP + MARGIN && time < END_TIMESTAMP - MARGIN;
}

/* risk_alert.period_start(period text, at anyelement, zone text, anchor anycompatible) */
Datum
ra_period_start(PG_FUNCTION_ARGS)
{
	RaFeatureSet fs = {.time_type = getBaseType(get_fn_expr_argtype(fcinfo->flinfo, 1))};
	RaFeature	feature = {0};
	int64		time;

	if (fs.time_type != DATEOID && fs.time_type != TIMESTAMPOID && fs.time_type != TIMESTAMPTZOID)
		ereport(ERROR,
				(errcode(ERRCODE_DATATYPE_MISMATCH),
				 errmsg("\"at\" must be a timestamp or a date")));
	set_period(&feature, text_to_cstring(PG_GETARG_TEXT_PP(0)), fs.time_type == DATEOID);
	if (!set_calendar(&feature, PG_GETARG_DATUM(2), PG_GETARG_DATUM(3),
					  getBaseType(get_fn_expr_argtype(fcinfo->flinfo, 3))) ||
		!ra_time_value(&fs, PG_GETARG_DATUM(1), &time) || !has_period(time))
		PG_RETURN_NULL();
	time = period_start(&feature, time);
	if (fs.time_type == DATEOID)
		PG_RETURN_DATEADT((DateADT) (time / USECS_PER_DAY));
	PG_RETURN_TIMESTAMP(time);
}

const char *
ra_calendar_zone_name(const char *since)
{
	const Unit *unit = since != NULL ? find_unit(since, " in ") : NULL;

	return unit != NULL ? since + strlen(unit->name) + strlen(" in ") : NULL;
}

bool
ra_is_calendar_call(const char *since)
{
	static const char call[] = "risk_alert.calendar(";

	return since != NULL && strncmp(since, call, strlen(call)) == 0;
}

void
ra_calendar_load(RaFeature *feature, const char *since, const RaFeatureSet *fs)
{
	const Unit *unit = find_unit(since, " in ");

	if (!unit->repeats)
	{
		feature->span = unit->span;
		feature->span_months = 0;
		feature->per_payment = unit->span != RA_FOREVER;
		return;
	}
	set_period(feature, unit->name, fs->time_type == DATEOID);
	feature->zone = pg_tzset(ra_calendar_zone_name(since));
	if (feature->zone == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("time zone \"%s\" not recognized", ra_calendar_zone_name(since))));
}

void
ra_calendar_load_call(RaFeature *feature, const FuncExpr *call, const AttrNumber *attnos,
					  RaFeatureSet *fs)
{
	const Const *unit = linitial(call->args);

	set_period(feature, IsA(unit, Const) && !unit->constisnull ?
			   TextDatumGetCString(unit->constvalue) : "", fs->time_type == DATEOID);
	feature->zone = pg_tzset("UTC");
	feature->calendar.fs = fs;
	feature->calendar.zone = attnos[0];
	feature->calendar.anchor = attnos[1];
	feature->calendar.anchor_type = getBaseType(exprType(lthird(call->args)));
}

bool
ra_calendar_bind(RaFeature *copy, const RaRow *row)
{
	const RaFeatureSet *fs = copy->calendar.fs;
	bool		isnull = row == NULL;
	Datum		zone;
	Datum		anchor;

	if (fs == NULL)
		return true;
	copy->calendar.fs = NULL;
	zone = isnull ? (Datum) 0 : ra_row_value(fs, row, copy->calendar.zone, &isnull);
	anchor = isnull ? (Datum) 0 : ra_row_value(fs, row, copy->calendar.anchor, &isnull);
	if (!isnull && set_calendar(copy, zone, anchor, copy->calendar.anchor_type))
		return true;
	copy->zone = NULL;
	copy->span += (copy->span_months * 31 + 1) * USECS_PER_DAY;
	copy->span_months = 0;
	return false;
}

int64
ra_calendar_begin(const RaFeature *feature, const RaRow *row, int64 time)
{
	RaFeature	bound = *feature;

	if (!has_period(time))
		return PG_INT64_MIN;
	return ra_calendar_bind(&bound, row) ? period_start(&bound, time) - 1 : time - bound.span;
}

int64
ra_calendar_event_time(const RaFeature *feature, const RaRow *row, int64 instant)
{
	RaFeature	bound = *feature;

	if (!feature->on_dates || !ra_calendar_bind(&bound, row) || bound.zone == NULL)
		return instant;
	instant = local_time(instant, bound.zone);
	return instant - floor_mod(instant, USECS_PER_DAY);
}

int64
ra_calendar_instant(const RaFeature *bound, int64 time)
{
	return bound->on_dates && bound->zone != NULL ? first_instant(time, bound->zone) : time;
}

/* Return the unit whose name, and then "followed_by", the text begins with; or NULL */
static const Unit *
find_unit(const char *text, const char *followed_by)
{
	for (const Unit *unit = units; unit < units + lengthof(units); unit++)
	{
		size_t		length = strlen(unit->name);

		if (strncmp(text, unit->name, length) == 0 &&
			strncmp(text + length, followed_by, strlen(followed_by)) == 0)
			return unit;
	}
	return NULL;
}

/* Make the feature's window one period long, with the usual anchor */
static void
set_period(RaFeature *feature, const char *name, bool on_dates)
{
	const Unit *unit = find_unit(name, "");

	if (unit == NULL || !unit->repeats || strcmp(name, unit->name) != 0)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("\"%s\" is not a period", name),
				 errhint("Write hour, day, week, month, quarter or year.")));
	feature->span = unit->span;
	feature->span_months = unit->months;
	feature->on_dates = on_dates;
	feature->anchor = USUAL_ANCHOR;
}

/*
 * Set the feature's zone and anchor, or return false if one is invalid.  The zone must be a place
 * or UTC: "CET" is also an abbreviation, and pg_tzset() takes any text with a number for an offset.
 */
static bool
set_calendar(RaFeature *feature, Datum zone, Datum anchor, Oid anchor_type)
{
	char	   *name = TextDatumGetCString(zone);
	RaFeatureSet fs = {.time_type = anchor_type};
	bool		is_place = strchr(name, '/') != NULL &&
		(strpbrk(name, "0123456789") == NULL || pg_strncasecmp(name, "Etc/GMT", 7) == 0);

	if (anchor_type != DATEOID && anchor_type != TIMESTAMPOID && anchor_type != TIMESTAMPTZOID)
		ereport(ERROR,
				(errcode(ERRCODE_DATATYPE_MISMATCH),
				 errmsg("anchor must be a timestamp or a date")));
	feature->zone = is_place || pg_strcasecmp(name, "UTC") == 0 ? pg_tzset(name) : NULL;
	pfree(name);
	if (feature->zone == NULL || !ra_time_value(&fs, anchor, &feature->anchor) ||
		!has_period(feature->anchor))
		return false;
	if (anchor_type == TIMESTAMPTZOID)
		feature->anchor = local_time(feature->anchor, feature->zone);
	if (feature->on_dates)
		feature->anchor -= floor_mod(feature->anchor, USECS_PER_DAY);
	return true;
}

/* Return the start of the period that contains "time", for a feature that has a zone and anchor */
static int64
period_start(const RaFeature *feature, int64 time)
{
	Timestamp	local = feature->on_dates ? time : local_time(time, feature->zone);
	int			step = feature->span_months;
	int			month = 0;
	int			day = 0;

	if (step == 0)
	{
		int64		elapsed = floor_mod(floor_mod(local, feature->span) -
										floor_mod(feature->anchor, feature->span), feature->span);

		if (feature->span == USECS_PER_HOUR)
			return time - elapsed;
		local -= elapsed;
	}
	else
	{
		month = month_number(local, &day);
		month -= (int) floor_mod(month - month_number(feature->anchor, &day), step);
	}

	/* begin with the next period, which has started already if clocks have just gone back */
	for (int n = 1;; n--)
	{
		Timestamp	start = local + n * feature->span;

		if (step != 0)
		{
			int			m = (int) floor_mod(month + n * step, MONTHS_PER_YEAR);
			int			year = (month + n * step - m) / MONTHS_PER_YEAR;
			int			date = date2j(year, m + 1, Min(day, day_tab[isleap(year)][m]));

			start = (date - POSTGRES_EPOCH_JDATE) * USECS_PER_DAY +
				floor_mod(feature->anchor, USECS_PER_DAY);
		}
		if (!feature->on_dates)
			start = first_instant(start, feature->zone);
		if (start <= time)
			return start;
	}
}

/* Return the number of months from the year 0 to a local time, and set its day of the month */
static int
month_number(Timestamp local, int *day)
{
	int			year;
	int			month;

	j2date((int) ((local - floor_mod(local, USECS_PER_DAY)) / USECS_PER_DAY) + POSTGRES_EPOCH_JDATE,
		   &year, &month, day);
	return year * MONTHS_PER_YEAR + month - 1;
}

/* Return what the zone's clocks show at this instant */
static Timestamp
local_time(TimestampTz time, pg_tz *zone)
{
	struct pg_tm tm;
	fsec_t		fsec;
	int			west;

	return timestamp2tm(time, &west, &tm, &fsec, NULL, zone) == 0 ?
		time - west * USECS_PER_SEC : time;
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
	int64		fraction = floor_mod(local, USECS_PER_SEC);
	pg_time_t	seconds = (local - fraction) / USECS_PER_SEC + epoch;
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
	else if (seconds - after >= change)
		seconds -= after;
	else
		return (change - epoch) * USECS_PER_SEC;
	return (seconds - epoch) * USECS_PER_SEC + fraction;
}
