/*
 * stopped.c
 *	  Drafts for payments that a screen has stopped, and that would raise no ordinary alert.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/fmgrprotos.h"
#include "utils/json.h"
#include "utils/memutils.h"

#include "alerts/draft.h"
#include "alerts/stopped.h"

static Datum parse_json(const char *json);

void
ra_alert_of_refusal(RaAlertDraft *draft, Datum event)
{
	/* identify the refusal by a negative hash of its event, kept in "wait"; view refused_events computes the same */
	draft->wait = event == (Datum) 0 ? -1 :
		DatumGetInt64(DirectFunctionCall2(jsonb_hash_extended, event, Int64GetDatum(0))) |
		PG_INT64_MIN;
}

void
ra_alert_renew(RaAlertDraft *draft)
{
	draft->new_pair = true;
}

void
ra_alert_ignore_snooze(RaAlertDraft *draft)
{
	draft->snoozed = false;
}

void
ra_alert_for_review(RaAlertDraft *draft, const char *cause, const char *reason)
{
	MemoryContext caller = MemoryContextSwitchTo(GetMemoryChunkContext(draft));
	StringInfoData json;

	initStringInfo(&json);
	appendStringInfo(&json, "[{\"rule\": \"%s\", \"points\": 0, \"text\": ", cause);
	escape_json(&json, reason);
	appendStringInfoString(&json, "}]");
	draft->reasons = DirectFunctionCall2(jsonb_concat, parse_json(json.data), draft->reasons);
	draft->lead_rule = CStringGetTextDatum(cause);
	draft->level.decision = RA_REVIEW;
	draft->level.severity = Max(draft->level.severity, RA_SEVERITY_MEDIUM);
	draft->sample = draft->snoozed = false;
	MemoryContextSwitchTo(caller);
}

RaAlertDraft *
ra_alert_unscored(const RaStreamRow *stream, const char *key, TimestampTz time, const char *cause,
				  const char *reason)
{
	RaAlertDraft *draft = palloc(sizeof(RaAlertDraft));

	*draft = (RaAlertDraft) {
		.stream_id = stream->stream_id, .stream = stream->name,
		.version = stream->version, .epoch = stream->epoch,
		.time = time, .fold_after = time, .fold_before = time,
		.key = CStringGetTextDatum(key),
		.rules = PointerGetDatum(construct_empty_array(TEXTOID)),
		.reasons = parse_json("[]"), .features = parse_json("{}")
	};
	draft->id = DirectFunctionCall1(ra_event_id_fn, draft->key);
	ra_alert_for_review(draft, cause, reason);
	return draft;
}

/* Return a jsonb value */
static Datum
parse_json(const char *json)
{
	return DirectFunctionCall1(jsonb_in, CStringGetDatum(json));
}
