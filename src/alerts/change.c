/*
 * change.c
 *	  Adds further events to existing alerts.
 *
 * Most events only increase the alert's event count.  An event that raises the alert's score,
 * decision or severity escalates the alert: this is recorded in alert_change and reported to
 * listeners (notification.c).  The alert keeps the reasons of its highest-scoring event, so that
 * their points add up to its score.
 *
 * The alerts are locked, so they have not changed since look_up() in alert.c read them.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "utils/builtins.h"

#include "alerts/amount.h"
#include "alerts/draft.h"
#include "alerts/insert.h"
#include "alerts/rows.h"

/* Column "magnitude" counts how many of these event-count thresholds an alert has reached */
#define MAGNITUDES 2, 5, 10, 20, 50, 100, 200, 500, 1000, 2000, 5000, 10000
#define AS_TEXT(...) #__VA_ARGS__
#define LIST_AS_TEXT(...) AS_TEXT(__VA_ARGS__)

/* SET clauses that add the events of a row d (events, last_event_time, amount) to alert a */
#define COUNT_EVENTS "events = a.events + d.events," \
	" amount = coalesce(a.amount + d.amount, a.amount, d.amount)," \
	" magnitude = width_bucket(a.events + d.events, '{" LIST_AS_TEXT(MAGNITUDES) "}'::bigint[])," \
	" last_event_time = greatest(a.last_event_time, d.last_event_time)"

static bool count_directly(const RaAlertDraft *draft);
static void count_events(const RaRows *rows);
static void escalate(const RaRows *rows);
static void note_escalations(RaAlertDraft *const *drafts, int ndrafts);


void
ra_alerts_change(RaAlertDraft *const *drafts, int ndrafts)
{
	static TupleDesc counted_columns = NULL;
	static TupleDesc escalated_columns = NULL;
	RaRows		counted;
	RaRows		escalated;

	ra_rows_begin(&counted, &counted_columns, ndrafts, 4,
				  (Oid[]) {INT8OID, INT8OID, TIMESTAMPTZOID, NUMERICOID});
	ra_rows_begin(&escalated, &escalated_columns, ndrafts, 12,
				  (Oid[]) {INT8OID, INT8OID, TIMESTAMPTZOID, INT4OID, TEXTOID, TEXTOID,
				  TEXTARRAYOID, JSONBOID, JSONBOID, INT8OID, INT8OID, NUMERICOID});
	for (int i = 0; i < ndrafts; i++)
	{
		RaAlertTarget *target = drafts[i]->target;
		const RaAlertDraft *worst;

		if (target == NULL || target->raised || target->changed)
			continue;
		target->changed = true;
		worst = target->worst;
		if (target->escalates == NULL && worst == NULL && count_directly(drafts[i]))
			continue;
		if (target->escalates == NULL && worst == NULL)
			ra_rows_add(&counted, (Datum[]) {Int64GetDatum(target->alert_id),
						Int64GetDatum(target->events),
						TimestampTzGetDatum(target->last_event_time),
						target->amount});
		else
			ra_rows_add(&escalated, (Datum[]) {Int64GetDatum(target->alert_id),
						Int64GetDatum(target->events),
						TimestampTzGetDatum(target->last_event_time),
						Int32GetDatum(target->level.score),
						CStringGetTextDatum(ra_decision_names[target->level.decision]),
						CStringGetTextDatum(ra_severity_names[target->level.severity]),
						worst ? worst->rules : (Datum) 0,
						worst ? worst->reasons : (Datum) 0,
						worst ? worst->features : (Datum) 0,
						Int64GetDatum(worst ? worst->version : 0),
						Int64GetDatum(worst ? worst->epoch : 0),
						target->amount});
	}
	if (counted.n > 0)
		count_events(&counted);
	if (escalated.n > 0)
	{
		escalate(&escalated);
		note_escalations(drafts, ndrafts);
	}
}

/* Locked alerts are passed over, because the worker must not wait */
void
ra_alerts_uncount(const RaRows *rows)
{
	static SPIPlanPtr plan = NULL;

	ra_rows_by_index(rows, &plan, "UPDATE risk_alert.alert a SET events = a.events - d.events,"
					 " amount = a.amount - coalesce(d.amount, 0)"
					 " FROM (SELECT u.alert_id, count(*) AS events, sum(u.amount) AS amount"
					 " FROM unnest($1) AS u (alert_id bigint, amount numeric)"
					 " GROUP BY u.alert_id) d,"
					 " LATERAL (SELECT FROM risk_alert.alert l WHERE l.alert_id = d.alert_id"
					 " FOR NO KEY UPDATE SKIP LOCKED) l"
					 " WHERE a.alert_id = d.alert_id",
					 SPI_OK_UPDATE);
}

/* Do what COUNT_EVENTS does without a statement, if that is possible for the draft's alert */
static bool
count_directly(const RaAlertDraft *draft)
{
	static const RaInsertColumn columns[] = {
		{"events", INT8OID}, {"amount", NUMERICOID}, {"magnitude", INT4OID},
		{"last_event_time", TIMESTAMPTZOID}
	};
	static RaInsert update = {"alert", columns, lengthof(columns), .updates = true};
	const RaAlertCount *before = &draft->open_count;

	return draft->open_row != NULL &&
		ra_update_row(&update, draft->open_row, (Datum[]) {Int64GetDatum(before->events + 1),
					  ra_amount_add(before->amount, draft->amount),
					  Int32GetDatum(ra_alert_magnitude(before->events + 1)),
					  TimestampTzGetDatum(Max(before->last_event_time, draft->time))});
}

static void
count_events(const RaRows *rows)
{
	static SPIPlanPtr plan = NULL;

	ra_rows_by_index(rows, &plan, "UPDATE risk_alert.alert a SET " COUNT_EVENTS
					 " FROM unnest($1) AS d (alert_id bigint, events bigint,"
					 " last_event_time timestamptz, amount numeric) WHERE a.alert_id = d.alert_id",
					 SPI_OK_UPDATE);
}

static void
escalate(const RaRows *rows)
{
	static SPIPlanPtr plan = NULL;

	ra_rows_by_index(rows, &plan, "UPDATE risk_alert.alert a SET " COUNT_EVENTS ","
					 " score = d.score, decision = d.decision, severity = d.severity,"
					 " first_rules = CASE WHEN d.rules IS NULL THEN a.first_rules"
					 " ELSE coalesce(a.first_rules, a.rules) END,"
					 " rules = coalesce(d.rules, a.rules),"
					 " reasons = coalesce(d.reasons, a.reasons),"
					 " features = coalesce(d.features, a.features),"
					 " rule_set_version = CASE WHEN d.rules IS NULL THEN a.rule_set_version"
					 " ELSE d.version END,"
					 " epoch = CASE WHEN d.rules IS NULL THEN a.epoch ELSE nullif(d.epoch, 0) END"
					 " FROM unnest($1) AS d (alert_id bigint, events bigint,"
					 " last_event_time timestamptz, score int, decision text, severity text,"
					 " rules text[], reasons jsonb, features jsonb, version bigint, epoch bigint,"
					 " amount numeric) WHERE a.alert_id = d.alert_id",
					 SPI_OK_UPDATE);
}

/* Insert one alert_change row per escalated alert, however many events of the batch escalated it */
static void
note_escalations(RaAlertDraft *const *drafts, int ndrafts)
{
	static const RaInsertColumn columns[] = {
		{"alert_id", INT8OID}, {"action", TEXTOID}, {"old_status", TEXTOID},
		{"new_status", TEXTOID}, {"event_key", TEXTOID},
		{"old_score", INT4OID}, {"new_score", INT4OID}, {"old_decision", TEXTOID},
		{"new_decision", TEXTOID}, {"old_severity", TEXTOID}, {"new_severity", TEXTOID}
	};
	static RaInsert insert = {"alert_change", columns, lengthof(columns)};

	ra_insert_begin(&insert, ndrafts);
	for (int i = 0; i < ndrafts; i++)
	{
		const RaAlertTarget *target = drafts[i]->target;

		if (target == NULL || target->escalates != drafts[i])
			continue;
		ra_insert_row(&insert, (Datum[]) {Int64GetDatum(target->alert_id),
					CStringGetTextDatum("escalated"),
					target->status,
					target->status,
					drafts[i]->key,
					Int32GetDatum(target->before.score),
					Int32GetDatum(target->level.score),
					CStringGetTextDatum(ra_decision_names[target->before.decision]),
					CStringGetTextDatum(ra_decision_names[target->level.decision]),
					CStringGetTextDatum(ra_severity_names[target->before.severity]),
					CStringGetTextDatum(ra_severity_names[target->level.severity])});
	}
	ra_insert_end(&insert);
}

int
ra_alert_magnitude(int64 events)
{
	static const int64 magnitudes[] = {MAGNITUDES};
	int			reached = 0;

	while (reached < lengthof(magnitudes) && events >= magnitudes[reached])
		reached++;
	return reached;
}
