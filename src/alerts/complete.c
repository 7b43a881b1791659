/*
 * complete.c
 *	  Adds the features that a screen does not compute to the alerts that it has raised.
 *
 * A screen computes only what active rules read (rules/load/rules/screened.c), but analysts expect all
 * features in an alert.  The worker scores the row again anyway, and adds the missing ones before
 * listeners are notified.  The screen's own values stay, since they explain its decision.
 *
 * An alert that somebody has locked is left as it is.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "utils/builtins.h"
#include "utils/datum.h"

#include "alerts/alert.h"
#include "alerts/complete.h"
#include "alerts/rows.h"
#include "features/eval/trial.h"

/* The features of one event */
typedef struct Noted
{
	int32		stream_id;
	Datum		key;			/* the event's key, as text */
	TimestampTz time;
	int64		version;
	Datum		features;		/* the event's features, as jsonb */
} Noted;

static List *noted = NIL;

void
ra_alert_note_features(RaRuleSet *rs, const RaRow *row)
{
	MemoryContext cxt = CurrentMemoryContext;

	PG_TRY();
	{
		char	   *key = ra_key_text(&rs->fs, row);
		Datum		features = JsonbPGetDatum(ra_score_features(rs, false));
		Noted	   *event;

		MemoryContextSwitchTo(ra_alert_context());
		event = palloc(sizeof(Noted));
		*event = (Noted) {rs->fs.stream_id, CStringGetTextDatum(key), row->time, rs->fs.version,
		datumCopy(features, false, -1)};
		noted = lappend(noted, event);
		MemoryContextSwitchTo(cxt);
	}
	PG_CATCH();
	{
		RaFailure	failure;

		/* a type's output function has failed, so the alert keeps only the screen's features */
		ra_trial_failed(&failure, cxt);
	}
	PG_END_TRY();
}

/* Each alert gets the features of the first of its events that has the alert's score and rules */
void
ra_alert_complete_features(void)
{
	static SPIPlanPtr plan = NULL;
	static TupleDesc columns = NULL;
	RaRows		rows;
	ListCell   *lc;

	if (noted == NIL)
		return;
	SPI_connect();
	ra_rows_begin(&rows, &columns, list_length(noted), 6,
				  (Oid[]) {INT4OID, INT4OID, TEXTOID, TIMESTAMPTZOID, INT8OID, JSONBOID});
	foreach(lc, noted)
	{
		const Noted *event = lfirst(lc);

		ra_rows_add(&rows, (Datum[]) {Int32GetDatum(foreach_current_index(lc)),
					Int32GetDatum(event->stream_id),
					event->key,
					TimestampTzGetDatum(event->time),
					Int64GetDatum(event->version),
					event->features});
	}
	noted = NIL;
	ra_rows_by_index(&rows, &plan,
					 "UPDATE risk_alert.alert u"
					 " SET features = (c.features - '_missing_nodes') || u.features"
					 " FROM (SELECT DISTINCT ON (a.alert_id) a.alert_id, d.features"
					 " FROM unnest($1) AS d (n int, stream_id int, event_key text,"
					 " event_time timestamptz, version bigint, features jsonb),"
					 " LATERAL (SELECT a.alert_id FROM risk_alert.alert_event e"
					 " JOIN risk_alert.alert a USING (alert_id)"
					 " WHERE e.stream_id = d.stream_id AND e.event_time = d.event_time"
					 " AND e.wait = 0"
					 " AND e.event_id = risk_alert_internal._event_id(d.event_key)"
					 " AND (a.score, a.rules, a.rule_set_version) = (e.score, e.rules, d.version)"
					 " AND (d.features - '_missing_nodes') || a.features <> a.features"
					 " FOR NO KEY UPDATE OF a SKIP LOCKED) a"
					 " ORDER BY a.alert_id, d.n) c"
					 " WHERE u.alert_id = c.alert_id", SPI_OK_UPDATE);
	SPI_finish();
}

void
ra_alert_forget_features(void)
{
	noted = NIL;
}
