/*
 * stopped.h
 *	  Drafts for payments that a screen has stopped, and that would raise no ordinary alert.
 */
#ifndef RA_ALERTS_STOPPED_H
#define RA_ALERTS_STOPPED_H

#include "postgres.h"

#include "alerts/alert.h"
#include "rules/load/catalog/config.h"

/*
 * Mark an unpacked draft as a refusal.  "event" is the jsonb of refused_event.event, or 0.  Its
 * hash becomes a negative alert_event.wait, so only an unchanged retry is the same event.
 */
extern void ra_alert_of_refusal(RaAlertDraft *draft, Datum event);

/* Is an event or review with this "wait" that of a refused row?  In SQL, use _is_refused(). */
static inline bool
ra_is_refused(int64 wait)
{
	return wait < 0;
}

/* The same test as text, for queries that C code runs */
#define RA_IS_REFUSED_SQL(wait) "(" wait " < 0)"

/* Treat the event of a draft as new, even if it has had an alert */
extern void ra_alert_renew(RaAlertDraft *draft);

/* Let the draft raise an alert even if its rules are snoozed */
extern void ra_alert_ignore_snooze(RaAlertDraft *draft);

/* Have the draft ask for a review.  "cause" is an option's name, and stands for the lead rule. */
extern void ra_alert_for_review(RaAlertDraft *draft, const char *cause, const char *reason);

/* Return such a draft for a row without a score */
extern RaAlertDraft *ra_alert_unscored(const RaStreamRow *stream, const char *key, TimestampTz time,
									   const char *cause, const char *reason);

#endif							/* RA_ALERTS_STOPPED_H */
