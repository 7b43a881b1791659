/*
 * call.c
 *	  Runs a route in a session.
 *
 * PostgreSQL reads and writes the JSON.  A call is one transaction, with these steps:
 *
 * 1. json_each_text() splits the request's body into the values of the parameters.
 * 2. The route's statement is prepared, to learn the names and types of its columns.
 * 3. It runs inside a query that turns each row into a JSON object.  The rows are fetched one at a time, so
 *    that the statement can be cancelled as soon as its result exceeds the limit.
 *
 * Slow routes take turns on the session's second connection.  Other routes use the first, or the second if the
 * first is held up and the second is free.
 *
 * Only the thread that runs a statement cancels it; other threads ask for that by storing the call's id in the
 * session.  So a cancel request cannot hit the statement of another call.
 */
#include <poll.h>
#include <stdio.h>
#include <string.h>

#include "query.h"
#include "serve/session/call.h"

#define MAX_RESULT_BYTES (32 << 20)

/* How often a waiting call checks whether it is still wanted */
#define CHECK_MS 50

/* A read that is no longer wanted may run this long, since most end sooner than a cancel request would arrive */
#define READ_CANCEL_MS 500

/* A cancel request is lost if it arrives before the statement has started, so it is repeated */
#define CANCEL_AGAIN_MS 500

/* A server that exceeds the statement timeout by this much is taken to be unreachable */
#define GRACE_SECONDS 30

/* OIDs of built-in types, which never change */
enum
{
	TYPE_INT8 = 20,
	TYPE_BOOL_ARRAY = 1000,
	TYPE_INT2_ARRAY = 1005,
	TYPE_INT4_ARRAY = 1007,
	TYPE_INT8_ARRAY = 1016,
	TYPE_FLOAT4_ARRAY = 1021,
	TYPE_FLOAT8_ARRAY = 1022,
	TYPE_NUMERIC_ARRAY = 1231,
	TYPE_NUMERIC = 1700,
};

typedef struct Call
{
	Session    *session;
	const Route *route;
	Reply	   *reply;			/* has a status as soon as a step has failed */
	PGconn	   *conn;
	int			timeout;		/* of a statement, in seconds */
	int64_t		cancel_at;		/* earliest time for a cancel request; 0 if none may be sent */
	CallClient	client;

	PGresult   *arguments;		/* owns the values */
	const char *values[ROUTE_MAX_PARAMETERS];
	Text		rows;			/* elements of a JSON array */
} Call;

static const Refusal cancelled = {409, "57014", "canceling statement due to user request"};
static const Refusal busy = {503, "55P03", "an earlier request of your session is still running", NULL,
	"Try again in a moment."};
static const Refusal too_large = {400, "54000", "the result is larger than 32 MB", NULL,
	"Ask for fewer rows, or run the statement in psql."};
static const Refusal commit_unknown = {401, "08007", "the connection to the database was lost while saving",
	"The change may or may not have been saved.", "Log in again, and check."};

static Connection *await_connection(Call *call);
static void run_transaction(Call *call, const char *arguments, Text *sql);
static bool read_arguments(Call *call, const char *arguments);
static bool fetch_rows(Call *call);
static void build_json_query(Text *query, const char *statement, const PGresult *description);
static const char *cast_for_json(Oid type);
static bool run_command(Call *call, const char *command);
static bool finish_command(Call *call, int sent, PGresult **kept);
static void note_failure(Call *call, const PGresult *result);
static PGresult *await_result(Call *call);
static bool is_unwanted(const Call *call);

void
call_route(Session *session, const Route *route, const char *arguments, CallClient client, Reply *reply)
{
	Text		sql = {0};
	Call		call = {
		.session = session,
		.route = route,
		.reply = reply,
		.timeout = route->kind >= ROUTE_SLOW ? serve_options.backtest_timeout : serve_options.statement_timeout,
		.client = client,
	};
	Connection *connection = await_connection(&call);

	if (connection == NULL)
	{
		reply_refusal(reply, session->ended ? &reply_session_ended : is_unwanted(&call) ? &cancelled : &busy);
		return;
	}
	call.conn = connection->conn;

	if (is_unwanted(&call))
		reply_refusal(reply, &cancelled);
	else
		run_transaction(&call, arguments, &sql);

	if (reply->status == 0)
	{
		reply->status = 200;
		text_appendf(&reply->body, "{\"rows\":[%s],\"notices\":[%s]}", call.rows.length > 0 ? call.rows.data : "",
					 connection->notices.length > 0 ? connection->notices.data : "");
	}
	session_unlock(session, connection);

	if (session->ended && reply->status != 200 && reply->status != 401)
		reply_refusal(reply, &reply_session_ended);
	reply_add_sql(reply, sql.data);

	PQclear(call.arguments);
	text_free(&call.rows);
	text_free(&sql);
}

void
call_cancel(Session *session, unsigned long id)
{
	session->cancelled_call = id;
}

/* Lock a connection for the call.  Returns NULL if none is free in time, or the call is no longer wanted. */
static Connection *
await_connection(Call *call)
{
	Session    *session = call->session;
	Connection *usual = call->route->kind >= ROUTE_SLOW ? &session->slow : &session->main;
	int64_t		deadline = serve_now_ms() + seconds_to_ms(call->timeout);

	do
	{
		if (session_lock_within(usual, CHECK_MS))
			return usual;
		if (session_lock_within(&session->slow, 0))
			return &session->slow;
	} while (!is_unwanted(call) && serve_now_ms() < deadline);
	return NULL;
}

/* Run all steps, and leave the connection idle or the session ended.  Also writes the statement to show. */
static void
run_transaction(Call *call, const char *arguments, Text *sql)
{
	RouteKind	kind = call->route->kind;
	char		begin[128];

	/* The time limit is that of the route, on either connection */
	snprintf(begin, sizeof(begin), "BEGIN ISOLATION LEVEL READ COMMITTED%s; SET LOCAL statement_timeout = '%ds'",
			 kind == ROUTE_READ ? " READ ONLY" : "", call->timeout);
	if (run_command(call, begin) && read_arguments(call, arguments))
	{
		bool		fetched;

		routes_append_sql(sql, call->route, call->conn, call->values);

		/* Only the statement may be cancelled, not the end of the transaction */
		call->cancel_at = serve_now_ms() + (kind == ROUTE_READ ? READ_CANCEL_MS : 0);
		fetched = fetch_rows(call);
		call->cancel_at = 0;

		if (fetched && (kind == ROUTE_WRITE || kind == ROUTE_KEEP) && !run_command(call, "COMMIT") &&
			PQtransactionStatus(call->conn) != PQTRANS_IDLE)
			reply_refusal(call->reply, &commit_unknown);
	}

	if (PQtransactionStatus(call->conn) == PQTRANS_INTRANS || PQtransactionStatus(call->conn) == PQTRANS_INERROR)
		run_command(call, "ROLLBACK");
	if (PQtransactionStatus(call->conn) != PQTRANS_IDLE)
		session_end(call->session, "its database connection was lost");
}

/* Step 1.  A parameter that the body lacks is NULL, and a key that is no parameter is ignored. */
static bool
read_arguments(Call *call, const char *arguments)
{
	static const char query[] = "SELECT key, value FROM pg_catalog.json_each_text($1)";
	int			sent = PQsendQueryParams(call->conn, query, 1, NULL, &arguments, NULL, NULL, 0);

	if (!finish_command(call, sent, &call->arguments))
		return false;
	for (int row = 0; row < PQntuples(call->arguments); row++)
		for (int i = 0; i < call->route->nparameters; i++)
			if (strcmp(PQgetvalue(call->arguments, row, 0), call->route->parameters[i]) == 0)
				call->values[i] = PQgetisnull(call->arguments, row, 1) ? NULL : PQgetvalue(call->arguments, row, 1);
	return true;
}

/* Steps 2 and 3 */
static bool
fetch_rows(Call *call)
{
	const Route *route = call->route;
	PGresult   *description = NULL;
	Text		query = {0};
	int			sent;

	if (!finish_command(call, PQsendPrepare(call->conn, "", route->statement, 0, NULL), NULL) ||
		!finish_command(call, PQsendDescribePrepared(call->conn, ""), &description))
	{
		PQclear(description);
		return false;
	}
	build_json_query(&query, route->statement, description);
	PQclear(description);

	sent = PQsendQueryParams(call->conn, query.data, route->nparameters, NULL, call->values, NULL, NULL, 0);
	text_free(&query);
	PQsetSingleRowMode(call->conn);
	return finish_command(call, sent, NULL);
}

/*
 * Wrap a statement so that each row is one JSON object.  MATERIALIZED keeps the order of the rows, and keeps
 * the statement's plan what it would be on its own.
 */
static void
build_json_query(Text *query, const char *statement, const PGresult *description)
{
	int			ncolumns = PQnfields(description);

	if (ncolumns == 0)
	{
		text_append(query, statement);
		return;
	}
	text_append(query, "WITH route_rows (");
	for (int i = 0; i < ncolumns; i++)
		text_appendf(query, "%sc%d", i > 0 ? ", " : "", i);
	text_appendf(query, ") AS MATERIALIZED (\n%s\n) SELECT pg_catalog.row_to_json(r.*) FROM (SELECT ", statement);
	for (int i = 0; i < ncolumns; i++)
	{
		text_appendf(query, "%sc%d%s AS ", i > 0 ? ", " : "", i, cast_for_json(PQftype(description, i)));
		text_append_identifier(query, PQfname(description, i));
	}
	text_append(query, " FROM route_rows) r");
}

/* JavaScript would round large and exact numbers, so they become strings, as do the elements of arrays */
static const char *
cast_for_json(Oid type)
{
	switch (type)
	{
		case TYPE_INT8:
		case TYPE_NUMERIC:
			return "::pg_catalog.text";
		case TYPE_BOOL_ARRAY:
		case TYPE_INT2_ARRAY:
		case TYPE_INT4_ARRAY:
		case TYPE_INT8_ARRAY:
		case TYPE_FLOAT4_ARRAY:
		case TYPE_FLOAT8_ARRAY:
		case TYPE_NUMERIC_ARRAY:
			return "::pg_catalog.text[]";
		default:
			return "";
	}
}

static bool
run_command(Call *call, const char *command)
{
	return finish_command(call, PQsendQuery(call->conn, command), NULL);
}

/*
 * Read all results of a command; "sent" is what the libpq function that sent it has returned.  Single rows
 * are added to the call's rows.  If "kept" is not NULL, it gets the complete result, which the caller must
 * clear.  Returns whether the call is still free of errors.
 */
static bool
finish_command(Call *call, int sent, PGresult **kept)
{
	for (PGresult *result; sent && (result = await_result(call)) != NULL;)
	{
		ExecStatusType status = PQresultStatus(result);

		if (status == PGRES_SINGLE_TUPLE && call->reply->status == 0)
		{
			if (call->rows.length + (size_t) PQgetlength(result, 0, 0) > MAX_RESULT_BYTES)
			{
				reply_refusal(call->reply, &too_large);
				(void) query_cancel(call->conn, GRACE_SECONDS);
			}
			else
			{
				text_append(&call->rows, call->rows.length > 0 ? "," : "");
				text_append(&call->rows, PQgetvalue(result, 0, 0));
			}
		}
		else if (status != PGRES_COMMAND_OK && status != PGRES_TUPLES_OK)
			note_failure(call, result);
		else if (kept != NULL && *kept == NULL)
		{
			*kept = result;
			continue;
		}
		PQclear(result);
	}
	if (!sent || PQtransactionStatus(call->conn) == PQTRANS_ACTIVE || PQstatus(call->conn) != CONNECTION_OK)
		note_failure(call, NULL);
	return call->reply->status == 0;
}

/* Make the call's first error its reply.  Without an error from the server, the connection is unusable. */
static void
note_failure(Call *call, const PGresult *result)
{
	if (call->reply->status != 0)
		return;
	if (PQresultErrorField(result, PG_DIAG_SQLSTATE) != NULL)
		reply_database_error(call->reply, result);
	else
	{
		session_end(call->session, "its database connection was lost");
		reply_refusal(call->reply, &reply_session_ended);
	}
}

/*
 * PQgetResult() that cancels a statement which is no longer wanted.  Also returns NULL if the connection
 * breaks or the server does not answer; the connection is then not idle.
 */
static PGresult *
await_result(Call *call)
{
	int64_t		started_at = serve_now_ms();

	while (PQisBusy(call->conn))
	{
		struct pollfd watched = {.fd = PQsocket(call->conn),.events = POLLIN};
		int64_t		now = serve_now_ms();

		if (now - started_at > seconds_to_ms(call->timeout + GRACE_SECONDS))
			return NULL;
		if (call->cancel_at != 0 && now >= call->cancel_at && is_unwanted(call))
		{
			if (!query_cancel(call->conn, GRACE_SECONDS))
				return NULL;
			call->cancel_at = now + CANCEL_AGAIN_MS;
		}
		if (poll(&watched, 1, CHECK_MS) > 0 && !PQconsumeInput(call->conn))
			return NULL;
	}
	return PQgetResult(call->conn);
}

/* Has the session ended?  Except for a write also: has the call been cancelled, or has its browser left? */
static bool
is_unwanted(const Call *call)
{
	if (call->session->ended)
		return true;
	return call->route->kind != ROUTE_WRITE &&
		((call->client.id != 0 && call->client.id == call->session->cancelled_call) ||
		 serve_client_has_left(call->client.socket));
}
