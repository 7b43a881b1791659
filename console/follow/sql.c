/*
 * sql.c
 *	  Connections, statements and messages of "risk-alert-console follow".
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "follow.h"
#include "log.h"
#include "text.h"
#include "tls.h"

#define MAX_PARAMETERS 4

/* The command is short-lived, so it keeps what it allocates: an array of pointers */
static Text kept;

static void *keep(void *memory);
static _Noreturn void fail(PGconn *conn);

PGconn *
fo_connect(const char *conninfo, const char *what)
{
	PGconn	   *conn;

	tls_check(conninfo);
	conn = tls_connect(
		(const char *[]) {"connect_timeout", "target_session_attrs", "dbname", "client_encoding",
		"fallback_application_name", NULL},
		(const char *[]) {"30", strchr(conninfo, ',') != NULL ? "primary" : NULL, conninfo, "UTF8", "risk-alert-console follow", NULL});

	if (PQstatus(keep(conn)) != CONNECTION_OK)
	{
		log_line("could not connect to %s: %s", what, PQerrorMessage(conn));
		exit(EXIT_FAILURE);
	}

	if (PQserverVersion(conn) >= 140000)
		(void) fo_query(conn, "SET idle_session_timeout = 0", NULL);
	if (PQserverVersion(conn) >= 170000)
		(void) fo_query(conn, "SET transaction_timeout = 0", NULL);

	/* never keep others waiting in a lock's queue for long; but creating a slot takes its time */
	(void) fo_query(conn, "SET client_min_messages = warning; SET lock_timeout = '3s';"
					" SET statement_timeout = 0; SET DateStyle = ISO; SET IntervalStyle = postgres;"
					" SET extra_float_digits = 3; SET standard_conforming_strings = on; " FO_SAFE_PATH, NULL);
	return conn;
}

PGresult *
fo_query(PGconn *conn, const char *sql,...)
{
	const char *values[MAX_PARAMETERS + 1];
	int			n = 0;
	va_list		arguments;
	PGresult   *result;

	va_start(arguments, sql);
	while (n < MAX_PARAMETERS && (values[n] = va_arg(arguments, const char *)) != NULL)
		n++;
	va_end(arguments);
	result = n == 0 ? PQexec(conn, sql) : PQexecParams(conn, sql, n, NULL, values, NULL, NULL, 0);
	if (PQresultStatus(result) != PGRES_TUPLES_OK && PQresultStatus(result) != PGRES_COMMAND_OK)
	{
		PQclear(result);
		fail(conn);
	}
	return keep(result);
}

void
fo_change(PGconn *conn, const char *format,...)
{
	static PGconn *previous = NULL;
	Text		sql = {0};
	va_list		arguments;

	va_start(arguments, format);
	text_vappendf(&sql, format, arguments);
	va_end(arguments);
	(void) keep(sql.data);
	if (!follow.dry_run)
		(void) fo_query(conn, sql.data, NULL);
	else if (conn == previous)
		printf("%s;\n", sql.data);
	else
		printf("\n-- on the %s\n%s;\n", conn == follow.source ? "source" : "risk server", sql.data);
	previous = conn;
}

const char *
fo_format(const char *format,...)
{
	Text		text = {0};
	va_list		arguments;

	va_start(arguments, format);
	text_vappendf(&text, format, arguments);
	va_end(arguments);
	return keep(text.data);
}

const char *
fo_identifier(const char *name)
{
	Text		text = {0};

	text_append_identifier(&text, name);
	return keep(text.data);
}

const char *
fo_literal(const char *value)
{
	char	   *literal = PQescapeLiteral(follow.source, value, strlen(value));

	if (literal == NULL)
		fail(follow.source);
	return keep(literal);
}

void
fo_obstacle(const char *problem, const char *remedy)
{
	log_line("error: %s", problem);
	log_line("hint: %s", remedy);
	follow.obstacles++;
}

/*
 * The risk server does not have our environment and files, so what came from there is spelled out.
 * The source's timeouts are turned off, since a copy is one long statement.
 */
const char *
fo_conninfo(const char *given, bool with_password)
{
	PQconninfoOption *used = keep(PQconninfo(follow.source));
	PQconninfoOption *written = PQconninfoParse(given, NULL);
	Text		text = {0};

	/* both arrays list all options in the same order */
	for (int i = 0; used[i].keyword != NULL; i++)
	{
		const char *word = fo_format(" %s ", used[i].keyword);
		const char *value = written != NULL && !strstr(" service passfile ", word) ? written[i].val : NULL;

		if (strstr(" host hostaddr port user dbname sslmode ", word) ||
			(strcmp(word, " gssencmode ") == 0 && tls_need_of(given) != TLS_NOT_NEEDED) ||
			(strcmp(word, " target_session_attrs ") == 0 && strcmp(used[i].val, "any") != 0))
			value = used[i].val;
		else if (strcmp(word, " options ") == 0)
			value = fo_format("%s%s-c statement_timeout=0 -c lock_timeout=0 -c idle_in_transaction_session_timeout=0%s",
							  value != NULL ? value : "", value != NULL ? " " : "",
							  PQserverVersion(follow.source) >= 170000 ? " -c transaction_timeout=0" : "");
		else if (strcmp(word, " password ") == 0)
			value = with_password || PQpass(follow.source)[0] == '\0' ? PQpass(follow.source) : "...";
		if (value == NULL || value[0] == '\0')
			continue;
		text_appendf(&text, "%s%s='", text.length > 0 ? " " : "", used[i].keyword);
		for (; *value != '\0'; value++)
			text_appendf(&text, "%s%c", strchr("'\\", *value) ? "\\" : "", *value);
		text_append(&text, "'");
	}
	PQconninfoFree(written);
	return keep(text.data);
}

/* Keep an allocation until the program ends, and return it */
static void *
keep(void *memory)
{
	memory = text_allocated(memory);
	text_append_bytes(&kept, (const char *) &memory, sizeof(memory));
	return memory;
}

/* Report the connection's error, and end the program */
static _Noreturn void
fail(PGconn *conn)
{
	log_line("on the %s: %s", conn == follow.source ? "source" : "risk server", PQerrorMessage(conn));
	exit(EXIT_FAILURE);
}
