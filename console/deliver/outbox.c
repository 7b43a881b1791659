/*
 * outbox.c
 *	  The SQL calls with which one destination is served from one database; see sql/install/delivery/delivery.sql.
 *
 * Each call is a whole transaction in one message to the server.  So a sender that freezes or loses its network never
 * holds a lock that another sender needs, and a transaction pooler can be in between.
 *
 * A function that returns false has logged the error and closed the connection.  Opening it again declares the
 * destination again, which repairs whatever a restore or drop_destination() has removed.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "log.h"
#include "outbox.h"
#include "query.h"
#include "text.h"
#include "tls.h"

/* A server that takes longer for a call may be frozen, so the primary is sought again */
#define ANSWER_SECONDS 30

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
static bool check_node_name(DlOutbox *outbox);
static int	lease_seconds(const DlSection *destination);
static char *declaration(const DlSection *destination, const char *since);
static void put_list(Text *out, const char *key, const DlList *list);
static int	read_message(const PGresult *rows, int first, DlMessage *message);
static void begin_call(Text *sql, const DlOutbox *outbox, const char *function);
static void put_literal(Text *out, const DlOutbox *outbox, const char *text);
static PGresult *run(DlOutbox *outbox, Text *sql);
static bool fail(DlOutbox *outbox, const PGresult *result);
static bool give_up(DlOutbox *outbox, char *error);
static const char *hint_for(const char *sqlstate);
static void log_notice(void *argument, const PGresult *notice);

/* "node" is NULL for the database that the section connects to. */
void
dl_outbox_init(DlOutbox *outbox, const DlSection *database, const DlSection *destination, const DlNode *node)
{
	*outbox = (DlOutbox) {.database = database, .destination = destination};
	if (node != NULL)
		outbox->node = *node;
	snprintf(outbox->label, sizeof(outbox->label), "%s %s, database %s%s%s", dl_kind_name(destination->kind),
			 destination->name, database->name, node != NULL ? ", node " : "", node != NULL ? node->name : "");
}

/* Connects and declares the destination.  A dry run rolls the declaration back. */
bool
dl_outbox_open(DlOutbox *outbox, bool dry_run)
{
	Text		sql = {0};
	char	   *json;
	PGresult   *result;

	if (!connect_database(outbox))
		return fail(outbox, NULL);
	if (outbox->node.name[0] != '\0' && !check_node_name(outbox))
		return false;

	json = declaration(outbox->destination, outbox->node.since);
	text_append(&sql, "BEGIN ISOLATION LEVEL READ COMMITTED; SELECT risk_alert.declare_destinations(");
	put_literal(&sql, outbox, json);
	text_append(&sql, dry_run ? "); ROLLBACK" : "); COMMIT");
	free(json);
	result = run(outbox, &sql);
	PQclear(result);

	/* If the destination is dropped later, declaring it again must not send the old alerts again. */
	if (outbox->connection != NULL)
		outbox->node.since[0] = '\0';
	return outbox->connection != NULL;
}

/* Returns the number of the cluster's other nodes, or -1 after an error.  The caller frees *nodes. */
int
dl_outbox_nodes(DlOutbox *outbox, DlNode **nodes)
{
	Text		sql = {0};
	PGresult   *rows;
	int			count;

	*nodes = NULL;
	begin_call(&sql, outbox, "delivery_nodes");
	text_append(&sql, ")");
	rows = run(outbox, &sql);
	if (rows == NULL)
		return -1;

	count = PQntuples(rows);
	*nodes = text_allocated(calloc((size_t) count + 1, sizeof(DlNode)));
	for (int i = 0; i < count; i++)
	{
		DlNode	   *node = &(*nodes)[i];

		snprintf(node->name, sizeof(node->name), "%s", PQgetvalue(rows, i, 0));
		snprintf(node->host, sizeof(node->host), "%s", PQgetvalue(rows, i, 1));
		snprintf(node->hostaddr, sizeof(node->hostaddr), "%s", PQgetvalue(rows, i, 2));
		snprintf(node->port, sizeof(node->port), "%s", PQgetvalue(rows, i, 3));
		snprintf(node->dbname, sizeof(node->dbname), "%s", PQgetvalue(rows, i, 4));
		snprintf(node->since, sizeof(node->since), "%s", PQgetvalue(rows, i, 5));
	}
	PQclear(rows);
	return count;
}

/* Returns why a section does not serve another node of its cluster, or NULL if it does. */
const char *
dl_why_unserved(const DlSection *database, const DlNode *node)
{
	if (node->host[0] == '\0' && node->hostaddr[0] == '\0')
		return "not served by this section, since add_node() has not defined it; it needs a section of its own";
	if (!database->all_nodes)
		return "not served by this section; it needs a section of its own, or all_nodes = yes";
	return NULL;
}

/* Moves new events into the outbox.  Sets *more if the next call would probably move more. */
bool
dl_outbox_queue(DlOutbox *outbox, bool *more)
{
	Text		sql = {0};
	PGresult   *result;

	begin_call(&sql, outbox, "queue_deliveries");
	text_append(&sql, ")");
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
	Text		sql = {0};
	PGresult   *rows;

	begin_call(&sql, outbox, "lease_deliveries");
	text_appendf(&sql, ", %d, '%d seconds', %s, ",
				 max_messages, lease_seconds(destination), destination->customer_values ? "true" : "false");
	put_literal(&sql, outbox, outbox->database->console_url);
	text_append(&sql, ")");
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
			log_line("%s: another sender has declared this name as a destination of another kind", outbox->label);
			break;
		}
		handle(argument, lease, &message);
	}
	PQclear(rows);

	if (outbox->logged_error != NULL)
		log_line("%s: the database works again", outbox->label);
	free(outbox->logged_error);
	outbox->logged_error = NULL;
	return true;
}

/* Records results.  It is safe to pass them again after a failure. */
bool
dl_outbox_finish(DlOutbox *outbox, const DlReport *reports, int count)
{
	static const char *const outcomes[] = {"delivered", "refused", "unavailable", "gone", "interrupted", "sending"};
	Text		json = {0};
	Text		sql = {0};

	text_append(&json, "[");
	for (int i = 0; i < count; i++)
	{
		const DlResult *result = &reports[i].result;

		text_appendf(&json, "%s{\"lease\":\"%s\",\"outcome\":\"%s\",\"retry_after\":%lld,\"error\":",
					 i > 0 ? "," : "", reports[i].lease, outcomes[result->outcome], result->retry_after);
		text_append_json(&json, result->error);
		text_append(&json, ",\"reached\":");
		text_append_json(&json, result->reached);
		text_append(&json, "}");
	}
	text_append(&json, "]");

	begin_call(&sql, outbox, "finish_deliveries");
	text_append(&sql, ", ");
	put_literal(&sql, outbox, json.data);
	text_append(&sql, ")");
	text_free(&json);
	PQclear(run(outbox, &sql));
	return outbox->connection != NULL;
}

/* Extends a lease. */
bool
dl_outbox_renew(DlOutbox *outbox, const char *lease)
{
	DlReport	report = {.result = {.outcome = DL_SENDING, .retry_after = lease_seconds(outbox->destination)}};

	snprintf(report.lease, sizeof(report.lease), "%s", lease);
	return dl_outbox_finish(outbox, &report, 1);
}

void
dl_outbox_free(DlOutbox *outbox)
{
	PQfinish(outbox->connection);
	free(outbox->logged_error);
}

/*
 * Connects to the database.  The defaults here detect a dead server within a minute, and choose the primary among
 * several hosts.  The operator's connection string overrides those that come before "dbname".  Another node's address
 * overrides the string in turn; libpq ignores empty values.
 */
static bool
connect_database(DlOutbox *outbox)
{
	const char *const keys[] = {
		"connect_timeout", "keepalives_idle", "keepalives_interval", "tcp_user_timeout", "target_session_attrs",
		"fallback_application_name", "dbname", "client_encoding", "host", "hostaddr", "port", "dbname", NULL
	};
	const char *const values[] = {
		"10", "30", "10", "60000", "read-write",
		"risk-alert-console deliver", outbox->database->connection, "UTF8",
		outbox->node.host, outbox->node.hostaddr, outbox->node.port, outbox->node.dbname, NULL
	};
	const char *encoding;

	outbox->connection = tls_connect(keys, values);
	if (PQstatus(outbox->connection) != CONNECTION_OK)
		return false;
	PQsetNoticeReceiver(outbox->connection, log_notice, outbox);

	/* Turn off conversion for SQL_ASCII: one value that is not UTF-8 would raise an error, and hold up all alerts. */
	encoding = PQparameterStatus(outbox->connection, "server_encoding");
	return encoding == NULL || strcmp(encoding, "SQL_ASCII") != 0 ||
		PQsetClientEncoding(outbox->connection, "SQL_ASCII") == 0;
}

/* Checks that the expected node has answered.  A "hostaddr" in the operator's string leads every host to one server. */
static bool
check_node_name(DlOutbox *outbox)
{
	Text		sql = {0};
	PGresult   *result;

	text_append(&sql, "SELECT pg_catalog.current_setting('risk_alert.node_name', true)");
	result = run(outbox, &sql);
	if (result != NULL && strcmp(PQgetvalue(result, 0, 0), outbox->node.name) != 0)
		give_up(outbox, text_format("node \"%s\" has answered instead; check the address, and use host and not "
									"hostaddr in the connection", PQgetvalue(result, 0, 0)));
	PQclear(result);
	return outbox->connection != NULL;
}

/* Returns how long a lease lasts. */
static int
lease_seconds(const DlSection *destination)
{
	return 2 * destination->timeout + 1;
}

/* Returns the argument of declare_destinations(): the route and the timing, but no address and no secret. */
static char *
declaration(const DlSection *destination, const char *since)
{
	Text		json = {0};

	text_appendf(&json, "[{\"kind\":\"%s\",\"name\":", dl_kind_name(destination->kind));
	text_append_json(&json, destination->name);
	if (destination->former_name != NULL)
	{
		text_append(&json, ",\"former_name\":");
		text_append_json(&json, destination->former_name);
	}
	if (*since != '\0')
	{
		text_append(&json, ",\"since\":");
		text_append_json(&json, since);
	}
	put_list(&json, "streams", &destination->streams);
	put_list(&json, "rules", &destination->rules);
	put_list(&json, "severities", &destination->severities);
	put_list(&json, "events", &destination->events);
	put_list(&json, "urgent", &destination->urgent);
	text_appendf(&json, ",\"group_wait\":\"%d s\",\"group_interval\":\"%d s\"",
				 destination->group_wait, destination->group_interval);
	if (destination->retry_for > 0)
		text_appendf(&json, ",\"retry_for\":\"%d s\"", destination->retry_for);
	text_appendf(&json, ",\"retry_wait\":\"%d s\"}]", destination->retry_wait);
	return json.data;
}

/* Writes a further member of a JSON object, if the list was given. */
static void
put_list(Text *out, const char *key, const DlList *list)
{
	if (list->items == NULL)
		return;
	text_appendf(out, ",\"%s\":[", key);
	for (int i = 0; i < list->count; i++)
	{
		if (i > 0)
			text_append(out, ",");
		text_append_json(out, list->items[i]);
	}
	text_append(out, "]");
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
		else if (strcmp(part, "reached") == 0)
			message->reached = content;
		else if (strcmp(part, "alert") == 0 && message->line_count < (int) lengthof(message->lines))
			message->lines[message->line_count++] = (DlLine) {
				PQgetvalue(rows, row, COLUMN_ALERT_ID), PQgetvalue(rows, row, COLUMN_HEADING), content
			};
	}
	return row;
}

/* Writes a call up to its first argument.  The functions rely on READ COMMITTED, whatever the database's default. */
static void
begin_call(Text *sql, const DlOutbox *outbox, const char *function)
{
	text_appendf(sql, "SET TRANSACTION ISOLATION LEVEL READ COMMITTED; SELECT * FROM risk_alert.%s(", function);
	put_literal(sql, outbox, outbox->destination->name);
}

/* Quoting can fail only for lack of memory, since all text here is valid UTF-8. */
static void
put_literal(Text *out, const DlOutbox *outbox, const char *text)
{
	char	   *literal = text != NULL ? text_allocated(PQescapeLiteral(outbox->connection, text, strlen(text))) : NULL;

	text_append(out, literal != NULL ? literal : "NULL");
	PQfreemem(literal);
}

/* Runs and frees the statements.  Returns the last one's result, or NULL after an error. */
static PGresult *
run(DlOutbox *outbox, Text *sql)
{
	PGresult   *result = query_run(outbox->connection, sql->data, ANSWER_SECONDS);

	text_free(sql);
	if (PQresultStatus(result) == PGRES_TUPLES_OK || PQresultStatus(result) == PGRES_COMMAND_OK)
		return result;
	if (result == NULL)
		give_up(outbox, text_copy(QUERY_NO_ANSWER));
	else
		fail(outbox, result);
	PQclear(result);
	return NULL;
}

/* Gives up with the error of a result, or else of the connection. */
static bool
fail(DlOutbox *outbox, const PGresult *result)
{
	const char *message = PQresultErrorField(result, PG_DIAG_MESSAGE_PRIMARY);

	return give_up(outbox, text_format("%s%s", message != NULL ? message : PQerrorMessage(outbox->connection),
									   hint_for(PQresultErrorField(result, PG_DIAG_SQLSTATE))));
}

/* Logs the error, unless it repeats the last one, and closes the connection.  The outbox keeps the string. */
static bool
give_up(DlOutbox *outbox, char *error)
{
	if (outbox->logged_error == NULL || strcmp(outbox->logged_error, error) != 0)
		log_line("%s: %s", outbox->label, error);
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
		log_line("%s: warning: %s", outbox->label, message);
}
