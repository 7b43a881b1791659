/*
 * notification.c
 *	  Builds and sends the NOTIFY payload for an alert.
 *
 * Every role that can connect may LISTEN, so the payload only identifies the alert.
 */
#include "postgres.h"

#include "commands/async.h"
#include "utils/json.h"

#include "alerts/draft.h"

char *
ra_alert_notification(const RaAlertDraft *draft)
{
	StringInfoData payload;

	if (!draft->raises && draft->target->escalates != draft)
		return NULL;
	initStringInfo(&payload);
	appendStringInfo(&payload, "{\"alert_id\": " INT64_FORMAT ", \"stream\": ", draft->target->alert_id);
	escape_json(&payload, draft->stream);
	appendStringInfo(&payload, ", \"event\": \"%s\"}", draft->raises ? "raised" : "escalated");
	return payload.data;
}

void
ra_alert_notify(const char *notification)
{
	Async_Notify("risk_alert", notification);
}
