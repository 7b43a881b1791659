/*
 * reply.c
 *	  Errors and notices as JSON, and the HTTP status of an SQLSTATE.
 */
#include <string.h>

#include "serve/reply.h"

const Refusal reply_session_ended = {401, "08003", "your session has ended", NULL, "Log in again."};

/*
 * The first entry whose prefix matches gives the status, and 400 is the default.  There is no 401, which
 * means that the session has ended, and no 408, after which browsers repeat the request.
 */
static const struct
{
	const char *prefix;
	unsigned int status;
}			statuses[] =
{
	{"42501", 403},				/* insufficient privilege */
	{"57014", 409},				/* cancelled, or timed out */
	{"23", 409},				/* constraint violation */
	{"40", 409},				/* transaction rollback */
	{"55", 409},				/* object not in prerequisite state */
	{"08", 503},				/* connection to another node */
	{"53", 503},				/* insufficient resources */
	{"57", 503},				/* operator intervention */
	{"58", 500},				/* system error */
	{"XX", 500},				/* internal error */
};

static void begin_error(Reply *reply, const Refusal *refusal);
static void append_message(Text *text, const char *message, const char *detail, const char *hint);

/* Make this error the reply, in place of whatever the reply had */
void
reply_refusal(Reply *reply, const Refusal *refusal)
{
	begin_error(reply, refusal);
	text_append(&reply->body, ",\"position\":null,\"internal_position\":null,\"internal_query\":null}}");
}

/* The same for an error of PostgreSQL, which must have an SQLSTATE */
void
reply_database_error(Reply *reply, const PGresult *error)
{
	const char *position = PQresultErrorField(error, PG_DIAG_STATEMENT_POSITION);
	const char *internal_position = PQresultErrorField(error, PG_DIAG_INTERNAL_POSITION);
	Refusal		refusal = {
		.status = 400,
		.sqlstate = PQresultErrorField(error, PG_DIAG_SQLSTATE),
		.message = PQresultErrorField(error, PG_DIAG_MESSAGE_PRIMARY),
		.detail = PQresultErrorField(error, PG_DIAG_MESSAGE_DETAIL),
		.hint = PQresultErrorField(error, PG_DIAG_MESSAGE_HINT),
	};

	for (size_t i = 0; i < sizeof(statuses) / sizeof(statuses[0]); i++)
	{
		if (strncmp(refusal.sqlstate, statuses[i].prefix, strlen(statuses[i].prefix)) == 0)
		{
			refusal.status = statuses[i].status;
			break;
		}
	}
	begin_error(reply, &refusal);
	text_appendf(&reply->body, ",\"position\":%s,\"internal_position\":%s,\"internal_query\":",
				 position != NULL ? position : "null", internal_position != NULL ? internal_position : "null");
	text_append_json(&reply->body, PQresultErrorField(error, PG_DIAG_INTERNAL_QUERY));
	text_append(&reply->body, "}}");
}

/* Add the member "sql" to the JSON object that is the reply's body */
void
reply_add_sql(Reply *reply, const char *sql)
{
	reply->body.length--;
	text_append(&reply->body, ",\"sql\":");
	text_append_json(&reply->body, sql);
	text_append(&reply->body, "}");
}

/* Append a notice to the elements of a JSON array */
void
reply_append_notice(Text *notices, const PGresult *notice)
{
	text_append(notices, notices->length > 0 ? ",{\"severity\":" : "{\"severity\":");
	text_append_json(notices, PQresultErrorField(notice, PG_DIAG_SEVERITY_NONLOCALIZED));
	append_message(notices, PQresultErrorField(notice, PG_DIAG_MESSAGE_PRIMARY),
				   PQresultErrorField(notice, PG_DIAG_MESSAGE_DETAIL),
				   PQresultErrorField(notice, PG_DIAG_MESSAGE_HINT));
	text_append(notices, "}");
}

void
reply_free(Reply *reply)
{
	text_free(&reply->body);
	text_free(&reply->cookie);
}

/* Reset the body, and write the members that all errors have */
static void
begin_error(Reply *reply, const Refusal *refusal)
{
	reply->status = refusal->status;
	text_free(&reply->body);
	text_append(&reply->body, "{\"error\":{\"sqlstate\":");
	text_append_json(&reply->body, refusal->sqlstate);
	append_message(&reply->body, refusal->message, refusal->detail, refusal->hint);
}

static void
append_message(Text *text, const char *message, const char *detail, const char *hint)
{
	text_append(text, ",\"message\":");
	text_append_json(text, message);
	text_append(text, ",\"detail\":");
	text_append_json(text, detail);
	text_append(text, ",\"hint\":");
	text_append_json(text, hint);
}
