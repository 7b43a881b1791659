/*
 * calendar.h
 *	  Calendar windows, which start at the beginning of a period such as a day or a month.
 */
#ifndef RA_CALENDAR_H
#define RA_CALENDAR_H

#include "postgres.h"

#include "pgtime.h"

#include "features/define/feature.h"

/* Return the zone's name if a stored "since" is like 'day in Europe/Berlin', or else NULL */
extern const char *ra_calendar_zone_name(const char *since);

/* Is a stored "since" a call of risk_alert.calendar()? */
extern bool ra_is_calendar_call(const char *since);

/* Give a feature the period that a "since" like 'day in Europe/Berlin' names */
extern void ra_calendar_load(RaFeature *feature, const char *since, const RaFeatureSet *fs);

/*
 * Give a feature the period of a call of risk_alert.calendar().  "attnos" stand for the call's zone
 * and anchor, as in RaColumns.
 */
extern void ra_calendar_load_call(RaFeature *feature, const FuncExpr *call,
								  const AttrNumber *attnos, RaFeatureSet *fs);

/*
 * Give a copy of a feature the zone and anchor of a row, so that its periods no longer depend on
 * the row.  Returns false if one of them is null or invalid, or "row" is NULL.  The copy then has
 * a sliding window that is longer than any of its periods.
 */
extern bool ra_calendar_bind(RaFeature *copy, const RaRow *row);

/* Return the last microsecond before the row's period that contains "time" */
extern int64 ra_calendar_begin(const RaFeature *feature, const RaRow *row, int64 time);

/*
 * Convert an instant to the event time that a row would get then, and back.  They differ only for
 * a date column, whose dates are those of the calendar's zone.
 */
extern int64 ra_calendar_event_time(const RaFeature *feature, const RaRow *row, int64 instant);
extern int64 ra_calendar_instant(const RaFeature *bound, int64 time);

#endif							/* RA_CALENDAR_H */
