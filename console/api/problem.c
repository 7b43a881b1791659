/*
 * problem.c
 *	  The API's errors, in the format of RFC 9457, and the HTTP status of an SQLSTATE.
 */
#include <stdlib.h>
#include <string.h>

#include <microhttpd.h>

#include "api/problem.h"

/* See name_event() in src/screen/json/store.c */
#define EVENT_CONTEXT "event at index "

const Refusal problem_unavailable = {503, "08006", "the database is not available",
	"The request may or may not have taken effect.", "Send the same request again."};

/* The first entry whose prefix matches gives the status.  503 means that a retry can succeed. */
static const struct
{
	const char *prefix;
	unsigned int status;
}			statuses[] =
{
	{"28000", 401},				/* the key is not valid */
	{"42501", 403},				/* insufficient privilege */
	{"42704", 404},				/* no such stream, list or alert */
	{"23505", 409},				/* the same key with other values */
	{"4270", 422},				/* unknown or ambiguous field */
	{"428C9", 422},				/* value for a generated column */
	{"22", 422},				/* invalid value */
	{"23", 422},				/* constraint violation */
	{"54", 413},				/* limit exceeded */
	{"55P03", 503},				/* lock not available */
	{"55", 409},				/* object not in prerequisite state */
	{"25006", 503},				/* the server has become read-only */
	{"0800", 503},				/* connection to another node */
	{"08P01", 503},
	{"4000", 503},				/* serialization failure */
	{"40P01", 503},				/* deadlock */
	{"53000", 503},				/* insufficient resources */
	{"53100", 503},
	{"53200", 503},
	{"53300", 503},
	{"53400", 503},
	{"57000", 503},				/* timeout or shutdown */
	{"57014", 503},
	{"57P0", 503},
	{"0", 500},					/* PostgreSQL's classes for faults of code or server */
	{"2", 500},
	{"3", 500},
	{"42", 500},
	{"58", 500},
	{"72", 500},
	{"F0", 500},
	{"HV", 500},
	{"XX", 500},
	{"", 422},					/* refused by a screen or trigger, maybe with a code of its own */
};

static void append_member(Text *body, const char *name, const char *value);

void
problem_reply(Reply *reply, const Refusal *refusal, const char *field)
{
	reply->status = refusal->status;
	reply->content_type = "application/problem+json";
	text_free(&reply->body);
	text_appendf(&reply->body, "{\"status\":%u", refusal->status);
	append_member(&reply->body, "title", MHD_get_reason_phrase_for(refusal->status));
	append_member(&reply->body, "detail", refusal->message);
	append_member(&reply->body, "field", field);
	append_member(&reply->body, "explanation", refusal->detail);
	append_member(&reply->body, "hint", refusal->hint);
	append_member(&reply->body, "sqlstate", refusal->sqlstate);
	text_append(&reply->body, "}");
}

/* An error without an SQLSTATE is libpq's own, and means that the connection is lost */
void
problem_reply_database(Reply *reply, const PGresult *error, const char *field)
{
	Refusal		refusal = {
		.sqlstate = PQresultErrorField(error, PG_DIAG_SQLSTATE),
		.message = PQresultErrorField(error, PG_DIAG_MESSAGE_PRIMARY),
		.detail = PQresultErrorField(error, PG_DIAG_MESSAGE_DETAIL),
		.hint = PQresultErrorField(error, PG_DIAG_MESSAGE_HINT),
	};
	const char *context = PQresultErrorField(error, PG_DIAG_CONTEXT);
	const char *source = PQresultErrorField(error, PG_DIAG_SOURCE_FUNCTION);

	if (refusal.sqlstate == NULL)
		refusal = problem_unavailable;
	for (size_t i = 0; refusal.status == 0; i++)
		if (strncmp(refusal.sqlstate, statuses[i].prefix, strlen(statuses[i].prefix)) == 0)
			refusal.status = statuses[i].status;

	/* RAISE in PL/pgSQL is deliberate, whichever class its code is in */
	if (refusal.status == 500 && source != NULL && strcmp(source, "exec_stmt_raise") == 0 &&
		strcmp(refusal.sqlstate, "XX000") != 0)
		refusal.status = 422;
	if (refusal.status == 500)
		log_line("a request has failed with SQLSTATE %s; see PostgreSQL's log", refusal.sqlstate);
	problem_reply(reply, &refusal, field != NULL ? field : PQresultErrorField(error, PG_DIAG_COLUMN_NAME));

	/* the outermost line of the context comes last, and says which event of a batch it was */
	if (context != NULL && strrchr(context, '\n') != NULL)
		context = strrchr(context, '\n') + 1;
	if (context != NULL && strncmp(context, EVENT_CONTEXT, strlen(EVENT_CONTEXT)) == 0)
	{
		reply->body.length--;	/* the closing brace */
		text_appendf(&reply->body, ",\"index\":%lu}", strtoul(context + strlen(EVENT_CONTEXT), NULL, 10));
	}
}

/* Append a member to a JSON object that has one already, unless the value is NULL */
static void
append_member(Text *body, const char *name, const char *value)
{
	if (value == NULL)
		return;
	text_appendf(body, ",\"%s\":", name);
	text_append_json(body, value);
}
