/*
 * draft.h
 *	  Alerts that are not written yet.  Shared by the files in src/alerts.
 *
 * To "fold" an event is to deduplicate it: the event joins an alert instead of raising a new one.
 */
#ifndef RA_DRAFT_H
#define RA_DRAFT_H

#include "postgres.h"

#include "alerts/alert.h"
#include "alerts/hits.h"
#include "alerts/rows.h"

/* The level of an alert.  Each field is the maximum over the alert's events. */
typedef struct RaAlertLevel
{
	int			score;
	RaDecision	decision;
	RaSeverity	severity;
} RaAlertLevel;

/* The columns of an alert that change with each further event */
typedef struct RaAlertCount
{
	int64		events;
	Datum		amount;
	TimestampTz last_event_time;
} RaAlertCount;

/* An existing or new alert that receives events of the current batch */
typedef struct RaAlertTarget
{
	int64		alert_id;		/* hash key */
	bool		raised;			/* true if the alert is new in this batch */
	bool		changed;		/* true if the alert existed, and its update is done */
	int64		events;			/* number of its events in this batch */
	Datum		amount;			/* the amount that these events add to the alert; see amount.h */
	TimestampTz last_event_time;	/* latest event time among its events in this batch */
	Datum		status;			/* an existing alert's status, as text */
	RaAlertLevel before;		/* an existing alert's level before this batch */
	RaAlertLevel level;
	const RaAlertDraft *worst;	/* event that supplies the reasons; NULL: unchanged */
	const RaAlertDraft *escalates;	/* last event to escalate an existing alert */
} RaAlertTarget;

/* An event that deserves an alert */
struct RaAlertDraft
{
	RaStreamCounters *counters;
	int32		stream_id;
	const char *stream;
	int64		version;		/* version of the rule set that scored the event */
	int64		epoch;
	TimestampTz time;
	int64		wait;			/* the wait of the rules that raise the alert; each wait may have an alert */
	TimestampTz fold_after;		/* start of the range of times in which an alert absorbs the event */
	TimestampTz fold_before;	/* end of the range of times in which an alert absorbs the event */
	RaAlertLevel level;
	bool		sample;			/* true if the event is an audit sample of the approved events */
	bool		snoozed;		/* true if a snooze suppresses the alert */
	bool		revises;		/* true if it may revise an earlier result; see ra_alert_may_revise() */
	bool		stays;			/* true if only a stricter decision takes the event out of a resolved alert */
	bool		follows;		/* true if the entity may be new; see ra_alert_follow_entity() */
	bool		partial;		/* true if it may add rules to the event's result; see ra_alert_may_add_rules() */
	Datum		key;			/* the event's key; this and the following Datums are text unless noted */
	Datum		id;
	Datum		entity;			/* the alert's entity; 0 if there is none */
	int64		entity_hash;	/* the entity's hash (spelling.c); 0 if the text identifies the entity */
	Datum		amount;			/* the event's amount; see amount.h */
	Datum		lead_rule;
	Datum		rules;			/* names of the fired rules, as text[] */
	Datum		reasons;		/* the alert's reasons; jsonb, as is "features" */
	Datum		features;
	RaHits		hits;

	/* results of look_up() in alert.c */
	bool		known;			/* true if the event already has an alert */
	bool		new_pair;		/* true if the event leaves its present alert, for new hits or a new review */
	Datum		all_pairs;	/* in a revision, the old and new pairs as text[], until SPI_finish(); 0 if no old ones */
	bool		counted;		/* true if alert open_id has the event already, with a milder result */
	Datum		counted_amount; /* if "counted", the amount with which the event was counted */
	bool		extends;		/* if "counted", true if the alert should show this result's further rule */
	Datum		all_rules;		/* in a partial revision, the old and new rules as text[], until SPI_finish() */
	Datum		former_reasons; /* in a partial revision, the reasons of the other rules, or 0 */
	int			former_score;	/* in a partial revision, the event's score so far */
	bool		was_denied;
	int64		open_id;		/* latest alert that can absorb the event, or 0 */
	TimestampTz open_time;
	RaAlertLevel open_level;
	Datum		open_status;	/* status of alert open_id, as text; valid until SPI_finish() */
	HeapTuple	open_row;		/* the row of alert open_id if no statement has found it, or NULL */
	RaAlertCount open_count;	/* if open_row is set, what it has counted so far */

	RaAlertTarget *target;		/* the alert that receives the event */
	bool		raises;			/* true if the event creates the alert "target" */

	/* the next older draft of the batch whose alert may absorb the same events */
	RaAlertDraft *raised_before;
};

/* Add the drafts' events to existing alerts, and record escalations */
extern void ra_alerts_change(RaAlertDraft *const *drafts, int ndrafts);

/* Subtract events that have moved to other alerts.  "rows" has (alert_id, amount) for each. */
extern void ra_alerts_uncount(const RaRows *rows);

/* risk_alert_internal._event_id(), which makes RaAlertDraft.id of a key */
extern PGDLLEXPORT Datum ra_event_id_fn(PG_FUNCTION_ARGS);

/* Return the value of column "magnitude" for an alert with this many events */
extern int	ra_alert_magnitude(int64 events);

#endif							/* RA_DRAFT_H */
