/*
 * outbox.c
 *	  The SQL calls with which one destination is served from one database; see sql/install/alerts/delivery.sql.
 *
 * Each call is a whole transaction in one message to the server.  So a sender that freezes or loses its network never
 * holds a lock that another sender needs, and a transaction pooler can be in between.
 *
 * A function that returns false has logged the error and closed the connection.  Opening it again declares the
 * destination again, which repairs whatever a restore or drop_destination() has removed.
 */
#include <stdlib.h>
#include <string.h>

#include "outbox.h"
#include "text.h"

/* The columns of lease_deliveries() */
enum
{
	COLUMN_LEASE,
	COLUMN_MESSAGE_ID,
	COLUMN_PART,
	COLUMN_ALERT_ID,
	COLUMN_HEADING,
	COLUMN_CONTENT
};

static bool connect_database(DlOutbox *outbox);
static char *declaration(const DlSection *destination);
static void put_list(FILE *out, const char *key, const DlList *list);
static int	read_message(const PGresult *rows, int first, DlMessage *message);
static FILE *begin_call(DlText *sql, const DlOutbox *outbox, const char *function);
static void put_literal(FILE *out, const DlOutbox *outbox, const char *text);
static PGresult *run(DlOutbox *outbox, DlText *sql);
static bool fail(DlOutbox *outbox, const PGresult *result);
static const char *hint_for(const char *sqlstate);
static void log_notice(void *argument, const PGresult *notice);

void
dl_outbox_init(DlOutbox *outbox, const DlSection *database, const DlSection *destination)
{
	*outbox = (DlOutbox) {.database = database, .destination = destination};
	snprintf(outbox->label, sizeof(outbox->label), "%s %s, database %s",
			 dl_kind_name(destination->kind), destination->name, database->name);
}

/* Connects and declares the destination.  A dry run rolls the declaration back. */
bool
dl_outbox_open(DlOutbox *outbox, bool dry_run)
{
	DlText		sql;
	char	   *json;
	PGresult   *result;

	if (!connect_database(outbox))
		return fail(outbox, NULL);

	json = declaration(outbox->destination);
	fputs("BEGIN ISOLATION LEVEL READ COMMITTED; SELECT risk_alert.declare_destinations(", dl_text_begin(&sql));
	put_literal(sql.out, outbox, json);
	fputs(dry_run ? "); ROLLBACK" : "); COMMIT", sql.out);
	free(json);
	result = run(outbox, &sql);
	PQclear(result);
	return outbox->connection != NULL;
}

/* Moves new events into the outbox.  Sets *more if the next call would probably move more. */
bool
dl_outbox_queue(DlOutbox *outbox, bool *more)
{
	DlText		sql;
	PGresult   *result;

	fputc(')', begin_call(&sql, outbox, "queue_deliveries"));
	result = run(outbox, &sql);
	*more = result != NULL && strcmp(PQgetvalue(result, 0, 0), "t") == 0;
	PQclear(result);
	return outbox->connection != NULL;
}

/* Leases messages that are due, for well over the time that sending may take, and passes each to the handler. */
bool
dl_outbox_lease(DlOutbox *outbox, int max_messages, DlMessageHandler *handle, void *argument)
{
	const DlSection *destination = outbox->destination;
	DlText		sql;
	PGresult   *rows;

	fprintf(begin_call(&sql, outbox, "lease_deliveries"), ", %d, '%d seconds', %s, ",
			max_messages, 2 * destination->timeout + 1, destination->customer_values ? "true" : "false");
	put_literal(sql.out, outbox, outbox->database->console_url);
	fputc(')', sql.out);
	rows = run(outbox, &sql);
	if (rows == NULL)
		return false;

	for (int row = 0, count = 0; row < PQntuples(rows) && count < max_messages; count++)
	{
		DlMessage	message = {.console_url = outbox->database->console_url};
		const char *lease = PQgetvalue(rows, row, COLUMN_LEASE);

		row = read_message(rows, row, &message);
		if ((destination->kind == DL_WEBHOOK) != (message.payload != NULL))
		{
			dl_log("%s: another sender has declared this name as a destination of another kind", outbox->label);
			break;
		}
		handle(argument, lease, &message);
	}
	PQclear(rows);

	if (outbox->logged_error != NULL)
		dl_log("%s: the database works again", outbox->label);
	free(outbox->logged_error);
	outbox->logged_error = NULL;
	return true;
}

/* Records results.  It is safe to pass them again after a failure. */
bool
dl_outbox_finish(DlOutbox *outbox, const DlReport *reports, int count)
{
	static const char *const outcomes[] = {"delivered", "refused", "unavailable", "gone", "interrupted"};
	DlText		json;
	DlText		sql;

	fputc('[', dl_text_begin(&json));
	for (int i = 0; i < count; i++)
	{
		const DlResult *result = &reports[i].result;

		fprintf(json.out, "%s{\"lease\":\"%s\",\"outcome\":\"%s\",\"retry_after\":%lld,\"error\":",
				i > 0 ? "," : "", reports[i].lease, outcomes[result->outcome], result->retry_after);
		dl_put_json(json.out, result->error);
		fputc('}', json.out);
	}
	fputc(']', json.out);

	fputs(", ", begin_call(&sql, outbox, "finish_deliveries"));
	put_literal(sql.out, outbox, dl_text_end(&json));
	fputc(')', sql.out);
	free(json.data);
	PQclear(run(outbox, &sql));
	return outbox->connection != NULL;
}

void
dl_outbox_free(DlOutbox *outbox)
{
	PQfinish(outbox->connection);
	free(outbox->logged_error);
}

/*
 * Connects to the database.  The defaults here detect a dead server within a minute, and choose the primary among
 * several hosts.  The operator's connection string overrides those that come before "dbname".
 */
static bool
connect_database(DlOutbox *outbox)
{
	const char *const keys[] = {
		"connect_timeout", "keepalives_idle", "keepalives_interval", "tcp_user_timeout", "target_session_attrs",
		"fallback_application_name", "dbname", "client_encoding", NULL
	};
	const char *const values[] = {
		"10", "30", "10", "60000", "read-write",
		"risk-alert-console deliver", outbox->database->connection, "UTF8", NULL
	};
	const char *encoding;

	outbox->connection = dl_allocated(PQconnectdbParams(keys, values, 1));
	if (PQstatus(outbox->connection) != CONNECTION_OK)
		return false;
	PQsetNoticeReceiver(outbox->connection, log_notice, outbox);

	/* Turn off conversion for SQL_ASCII: one value that is not UTF-8 would raise an error, and hold up all alerts. */
	encoding = PQparameterStatus(outbox->connection, "server_encoding");
	return encoding == NULL || strcmp(encoding, "SQL_ASCII") != 0 ||
		PQsetClientEncoding(outbox->connection, "SQL_ASCII") == 0;
}

/* Returns the argument of declare_destinations(): the route and the timing, but no address and no secret. */
static char *
declaration(const DlSection *destination)
{
	DlText		json;
	FILE	   *out = dl_text_begin(&json);

	fprintf(out, "[{\"kind\":\"%s\",\"name\":", dl_kind_name(destination->kind));
	dl_put_json(out, destination->name);
	if (destination->former_name != NULL)
	{
		fputs(",\"former_name\":", out);
		dl_put_json(out, destination->former_name);
	}
	put_list(out, "streams", &destination->streams);
	put_list(out, "rules", &destination->rules);
	put_list(out, "severities", &destination->severities);
	put_list(out, "events", &destination->events);
	put_list(out, "urgent", &destination->urgent);
	fprintf(out, ",\"group_wait\":\"%d s\",\"group_interval\":\"%d s\"",
			destination->group_wait, destination->group_interval);
	fprintf(out, ",\"retry_wait\":\"%d s\",\"retry_for\":\"%d s\"}]", destination->retry_wait, destination->retry_for);
	return dl_text_end(&json);
}

/* Writes a further member of a JSON object, if the list was given. */
static void
put_list(FILE *out, const char *key, const DlList *list)
{
	if (list->items == NULL)
		return;
	fprintf(out, ",\"%s\":[", key);
	for (int i = 0; i < list->count; i++)
	{
		if (i > 0)
			fputc(',', out);
		dl_put_json(out, list->items[i]);
	}
	fputc(']', out);
}

/* Fills the message from row "first" and the following rows with the same lease.  Returns the next row's number. */
static int
read_message(const PGresult *rows, int first, DlMessage *message)
{
	const char *lease = PQgetvalue(rows, first, COLUMN_LEASE);
	int			row;

	message->id = PQgetvalue(rows, first, COLUMN_MESSAGE_ID);
	message->title = message->footer = "";
	for (row = first; row < PQntuples(rows) && strcmp(PQgetvalue(rows, row, COLUMN_LEASE), lease) == 0; row++)
	{
		const char *part = PQgetvalue(rows, row, COLUMN_PART);
		const char *content = PQgetvalue(rows, row, COLUMN_CONTENT);

		if (strcmp(part, "payload") == 0)
			message->payload = content;
		else if (strcmp(part, "title") == 0)
			message->title = content;
		else if (strcmp(part, "footer") == 0)
			message->footer = content;
		else if (strcmp(part, "alert") == 0 && message->line_count < (int) dl_lengthof(message->lines))
			message->lines[message->line_count++] = (DlLine) {
				PQgetvalue(rows, row, COLUMN_ALERT_ID), PQgetvalue(rows, row, COLUMN_HEADING), content
			};
	}
	return row;
}

/* Writes a call up to its first argument.  The functions rely on READ COMMITTED, whatever the database's default. */
static FILE *
begin_call(DlText *sql, const DlOutbox *outbox, const char *function)
{
	dl_text_begin(sql);
	fprintf(sql->out, "SET TRANSACTION ISOLATION LEVEL READ COMMITTED; SELECT * FROM risk_alert.%s(", function);
	put_literal(sql->out, outbox, outbox->destination->name);
	return sql->out;
}

/* Quoting can fail only for lack of memory, since all text here is valid UTF-8. */
static void
put_literal(FILE *out, const DlOutbox *outbox, const char *text)
{
	char	   *literal = text != NULL ? dl_allocated(PQescapeLiteral(outbox->connection, text, strlen(text))) : NULL;

	fputs(literal != NULL ? literal : "NULL", out);
	PQfreemem(literal);
}

/* Runs and frees the statements.  Returns the last one's result, or NULL after an error. */
static PGresult *
run(DlOutbox *outbox, DlText *sql)
{
	PGresult   *result = PQexec(outbox->connection, dl_text_end(sql));

	free(sql->data);
	if (PQresultStatus(result) == PGRES_TUPLES_OK || PQresultStatus(result) == PGRES_COMMAND_OK)
		return result;
	fail(outbox, result);
	PQclear(result);
	return NULL;
}

/* Logs the error, unless it repeats the last one, and closes the connection. */
static bool
fail(DlOutbox *outbox, const PGresult *result)
{
	const char *message = PQresultErrorField(result, PG_DIAG_MESSAGE_PRIMARY);
	char	   *error = dl_format("%s%s", message != NULL ? message : PQerrorMessage(outbox->connection),
								  hint_for(PQresultErrorField(result, PG_DIAG_SQLSTATE)));

	if (outbox->logged_error == NULL || strcmp(outbox->logged_error, error) != 0)
		dl_log("%s: %s", outbox->label, error);
	free(outbox->logged_error);
	outbox->logged_error = error;
	PQfinish(outbox->connection);
	outbox->connection = NULL;
	return false;
}

/* Returns the remedy for the usual mistakes of a first start. */
static const char *
hint_for(const char *sqlstate)
{
	if (sqlstate == NULL)
		return "";
	if (strcmp(sqlstate, "42501") == 0)
		return "; grant the role risk_alert_delivery to the sender's user";
	if (strcmp(sqlstate, "3F000") == 0)
		return "; check dbname, or run CREATE EXTENSION risk_alert";
	if (strcmp(sqlstate, "42883") == 0)
		return "; run ALTER EXTENSION risk_alert UPDATE";
	return "";
}

static void
log_notice(void *argument, const PGresult *notice)
{
	const DlOutbox *outbox = argument;
	const char *message = PQresultErrorField(notice, PG_DIAG_MESSAGE_PRIMARY);

	if (message != NULL)
		dl_log("%s: warning: %s", outbox->label, message);
}
