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

/* An existing or new alert that receives events of the current batch */
typedef struct RaAlertTarget
{
	int64		alert_id;		/* hash key */
	bool		raised;			/* new in this batch */
	bool		changed;		/* existing alert: its update is done */
	int64		events;			/* number of its events in this batch */
	Datum		amount;			/* what they add to its amount, see amount.h */
	TimestampTz last_event_time;	/* latest time among those events */
	Datum		status;			/* existing alert: its status (text) ... */
	RaAlertLevel before;		/* ... and its level before this batch */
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
	int64		version;		/* of the rule set */
	int64		epoch;
	TimestampTz time;
	int64		wait;			/* of the rules that raise it; each wait may have an alert */
	TimestampTz fold_after;		/* an alert with a time between these two ... */
	TimestampTz fold_before;	/* ... absorbs the event */
	RaAlertLevel level;
	bool		sample;			/* an audit sample of the approved events */
	bool		snoozed;		/* suppressed by a snooze */
	bool		revises;		/* see ra_alert_may_revise() */
	bool		stays;			/* only a stricter decision takes it out of a resolved alert */
	bool		partial;		/* see ra_alert_may_add_rules() */
	Datum		key;			/* these Datums are text unless noted */
	Datum		id;
	Datum		entity;			/* 0: there is none */
	int64		entity_hash;	/* see spelling.c; 0: the text identifies the entity */
	Datum		amount;			/* see amount.h */
	Datum		lead_rule;
	Datum		rules;			/* text[] */
	Datum		reasons;		/* jsonb, like features */
	Datum		features;
	RaHits		hits;

	/* results of look_up() in alert.c */
	bool		known;			/* the event already has an alert */
	bool		new_pair;		/* it leaves the one that it has, for new hits or a new review */
	Datum		all_pairs;		/* if it revises the event: its pairs and the event's (text[], valid
								 * until SPI_finish()), or 0 if the event had none */
	bool		counted;		/* alert open_id has the event already, with a milder result */
	Datum		counted_amount; /* if so: the amount that the event had then */
	bool		extends;		/* and: it fires a further rule, and either all that the alert
								 * shows or the alert shows its former rules */
	Datum		all_rules;		/* if it is partial and revises the event: its rules and the event's
								 * (text[], valid until SPI_finish()) ... */
	int			former_score;	/* ... and the event's result so far */
	bool		was_denied;
	int64		open_id;		/* latest alert that can absorb the event, or 0 */
	TimestampTz open_time;
	RaAlertLevel open_level;
	Datum		open_status;	/* text, valid until SPI_finish() */

	RaAlertTarget *target;		/* the alert that receives the event */
	bool		raises;			/* the event creates that alert */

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
