/*
 * login.c
 *	  Turns a role's name and password into a session.
 *
 * PostgreSQL checks the password.  The console makes sure that it has really done so, that the role cannot
 * take over the server, and that the database is one that the pages can work with.
 *
 * Each connection that the server refuses, or accepts without a password, counts as a wrong guess.  libpq
 * may connect twice, with TLS and without, and reports only whether the second attempt used the password.
 * The first may have tried it.
 *
 * With single sign-on there is no password.  The console still connects as the user's role, and PostgreSQL
 * authenticates the console instead, by "peer" or "cert" with a map that lists the roles.  So session_user is the
 * person, as approval needs it, and there is no login of the console to which a statement could return.
 */
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "query.h"
#include "serve/backend.h"
#include "serve/login/login.h"
#include "serve/login/throttle.h"

/* A login in progress takes connection slots of the server, even with a wrong password */
#define MAX_CONCURRENT_LOGINS 10

#define SIGN_ON_HINT \
	"Ask an administrator to create your role, and to admit the console as that role in pg_hba.conf and pg_ident.conf."

typedef struct Attempt
{
	const Credentials *credentials;
	const char *address;
	Reply	   *reply;
	bool		wrong_guess;	/* the server may have tried the password, and refused it */
} Attempt;

/*
 * Before PostgreSQL 16, CREATEROLE lets a role grant itself the roles for the server's files and programs.
 * A newer extension is accepted, as each release keeps the interface of the earlier ones.
 */
static const char admission_query[] =
	"SET LOCAL search_path = pg_catalog, pg_temp;"
	"SELECT (SELECT rolname FROM pg_roles"
	"        WHERE (rolsuper OR (rolcreaterole AND current_setting('server_version_num')::int < 160000)"
	"               OR rolname IN ('pg_execute_server_program', 'pg_read_server_files', 'pg_write_server_files'))"
	"          AND pg_has_role(session_user, oid, 'MEMBER')"
	"        ORDER BY rolname <> session_user, rolname LIMIT 1),"
	"       pg_is_in_recovery(),"
	"       extversion,"
	"       string_to_array(extversion, '.')::int[] < string_to_array('" RA_CONSOLE_VERSION "', '.')::int[],"
	"       EXISTS (SELECT FROM pg_roles"
	"               WHERE rolname IN ('risk_alert_analyst', 'risk_alert_admin', 'risk_alert_reader')"
	"                 AND pg_has_role(oid, 'USAGE')),"
	"       quote_ident(session_user)"
	" FROM (SELECT) one LEFT JOIN pg_extension ON extname = 'risk_alert'";

/* The columns of admission_query */
enum
{
	PRIVILEGED_ROLE,
	IS_STANDBY,
	EXTENSION_VERSION,
	IS_OUTDATED,
	IS_MEMBER,
	QUOTED_USER,
};

static atomic_int concurrent_logins;

static Session *run_attempt(Attempt *attempt);
static Session *open_session(Attempt *attempt);
static PGconn *open_connection(Attempt *attempt, int timeout);
static void refuse_failed_connection(Attempt *attempt, PGconn *conn);
static bool admit_role(Attempt *attempt, PGconn *conn);
static PGresult *run_query(Attempt *attempt, PGconn *conn, const char *query);
static bool run_command(Attempt *attempt, PGconn *conn, const char *command);
static void refuse(Attempt *attempt, Refusal refusal);

Session *
login_attempt(const Credentials *credentials, const char *address, Reply *reply)
{
	Attempt		attempt = {credentials, address, reply, false};
	Session    *session;

	/* For an empty value, libpq would use the account and the password file of the console's own user */
	if (credentials->user[0] == '\0' || credentials->password[0] == '\0')
	{
		reply_refusal(reply, &(Refusal) {400, "28P01", "role name and password must not be empty"});
		return NULL;
	}

	reply->retry_after = throttle_charge(credentials->user, address);
	if (reply->retry_after > 0)
	{
		char		hint[64];

		snprintf(hint, sizeof(hint), "Try again in %d second%s.",
				 reply->retry_after, reply->retry_after > 1 ? "s" : "");
		reply_refusal(reply, &(Refusal) {429, "28000", "too many failed logins", NULL, hint});
		return NULL;
	}

	session = run_attempt(&attempt);
	if (!attempt.wrong_guess)
		throttle_refund(credentials->user, address);
	return session;
}

/* There is nothing to guess, so this is not throttled */
Session *
login_sign_on(const Credentials *credentials, const char *address, Reply *reply)
{
	return run_attempt(&(Attempt) {credentials, address, reply, false});
}

/* Open a session and log that, unless too many logins are in progress */
static Session *
run_attempt(Attempt *attempt)
{
	Session    *session = NULL;

	if (++concurrent_logins <= MAX_CONCURRENT_LOGINS)
		session = open_session(attempt);
	else
		refuse(attempt, (Refusal) {503, "53300", "too many logins are in progress", NULL, "Try again in a moment."});
	concurrent_logins--;

	if (session != NULL)
		log_line("login of \"%s\" from %s", attempt->credentials->user, attempt->address);
	return session;
}

static Session *
open_session(Attempt *attempt)
{
	PGconn	   *main_conn = open_connection(attempt, serve_options.statement_timeout);
	PGconn	   *slow_conn = NULL;
	Session    *session;

	if (main_conn != NULL && admit_role(attempt, main_conn) && run_command(attempt, main_conn, EVENTS_LISTEN))
		slow_conn = open_connection(attempt, serve_options.backtest_timeout);
	if (slow_conn == NULL)
	{
		PQfinish(main_conn);
		return NULL;
	}

	session = session_create(main_conn, slow_conn);
	if (session == NULL)
		refuse(attempt, (Refusal) {503, "53300", "the console has too many sessions", NULL,
			   "Try again later, or have the console started with a higher --max-sessions."});
	return session;
}

/* Connect as the role, with this statement timeout in seconds.  Returns NULL after a refusal. */
static PGconn *
open_connection(Attempt *attempt, int timeout)
{
	PGconn	   *conn = backend_connect(attempt->credentials);
	char		settings[256];

	/* The console has its own idle limit, and the slow connection is idle most of the time */
	snprintf(settings, sizeof(settings),
			 "SET statement_timeout = '%ds'; SET idle_session_timeout = 0; SET client_min_messages = notice;"
			 "SET IntervalStyle = iso_8601; SET standard_conforming_strings = on", timeout);

	/* Also if libpq has found one: a password in the console's environment is not meant for whoever has that name */
	if (serve_options.user_header != NULL && PQconnectionUsedPassword(conn))
		refuse(attempt, (Refusal) {403, "28000", "the database asks for a password",
			   "With single sign-on, the database must authenticate the console by peer or cert.", SIGN_ON_HINT});
	else if (PQstatus(conn) != CONNECTION_OK)
		refuse_failed_connection(attempt, conn);
	else if (serve_options.user_header == NULL && !PQconnectionUsedPassword(conn))
	{
		attempt->wrong_guess = true;
		refuse(attempt, (Refusal) {403, "28000", "the database did not ask for the password",
			   "With an authentication method such as trust or peer, anybody could log in to the console as this role.",
			   "In pg_hba.conf, use scram-sha-256 for connections from the console, and reload the server."});
	}
	else if (run_command(attempt, conn, settings))
		return conn;
	PQfinish(conn);
	return NULL;
}

/*
 * libpq has no SQLSTATE for a failed connection.  What the server has said is passed on, as psql would show
 * it.  What libpq itself says names hosts and files, and goes only to the log.
 */
static void
refuse_failed_connection(Attempt *attempt, PGconn *conn)
{
	/* libpq writes this after the severity of a server's message; the severity itself may be translated */
	static const char marker[] = ":  ";
	const char *said = strstr(PQerrorMessage(conn), marker);
	char		detail[512] = "";
	bool		wrong_password;

	if (said != NULL)
	{
		said += strlen(marker);
		snprintf(detail, sizeof(detail), "The database said: %.*s.", (int) strcspn(said, "\n"), said);
	}
	log_line("login of \"%s\" from %s failed: %s", attempt->credentials->user, attempt->address, PQerrorMessage(conn));

	/* A standby that has accepted the password says nothing, and libpq goes on to the next host */
	wrong_password = PQconnectionUsedPassword(conn) && (said != NULL || PQconnectionNeedsPassword(conn));
	attempt->wrong_guess = said != NULL || wrong_password;
	if (serve_options.user_header != NULL && said != NULL)
		reply_refusal(attempt->reply, &(Refusal) {403, "28000", "could not sign on", detail, SIGN_ON_HINT});
	else if (wrong_password)
		reply_refusal(attempt->reply, &(Refusal) {401, "28P01", "could not log in", said != NULL ? detail : NULL,
					  "Use the name and the password of your database role."});
	else
		reply_refusal(attempt->reply, &(Refusal) {503, "08001", "could not connect to the database",
					  said != NULL ? detail : NULL,
					  "Check that the server runs and that pg_hba.conf admits the console. "
					  "The console's log has details."});
}

/* May this role use the console, in this database? */
static bool
admit_role(Attempt *attempt, PGconn *conn)
{
	PGresult   *facts = run_query(attempt, conn, admission_query);
	Refusal		refusal = {0};
	Text		detail = {0};
	Text		hint = {0};

	if (facts == NULL)
		return false;

	if (!PQgetisnull(facts, 0, PRIVILEGED_ROLE))
	{
		refusal = (Refusal) {403, "42501", "superusers and roles that can become one must not use the console"};
		text_appendf(&detail,
					 "Role \"%s\" is a superuser, can create roles, or can use the server's files or programs.",
					 PQgetvalue(facts, 0, PRIVILEGED_ROLE));
		text_append(&hint, "Log in with a role of your own, created like this: "
					"CREATE ROLE ann LOGIN IN ROLE risk_alert_analyst; "
					"Then set its password with \\password ann in psql.");
	}
	else if (*PQgetvalue(facts, 0, IS_STANDBY) == 't')
	{
		refusal = (Refusal) {503, "25006", "the database is a standby"};
		text_append(&hint, "Start the console with the primary in --database, or with all servers of the node.");
	}
	else if (PQgetisnull(facts, 0, EXTENSION_VERSION))
	{
		refusal = (Refusal) {503, "55000", "extension \"risk_alert\" is not installed"};
		text_appendf(&detail, "The console is connected to database \"%s\".", PQdb(conn));
		text_append(&hint, "Name another database in --database, or run as a superuser: CREATE EXTENSION risk_alert;");
	}
	else if (*PQgetvalue(facts, 0, IS_OUTDATED) == 't')
	{
		refusal = (Refusal) {503, "55000", "extension \"risk_alert\" is older than the console"};
		text_appendf(&detail, "The extension has version %s, and the console needs " RA_CONSOLE_VERSION ".",
					 PQgetvalue(facts, 0, EXTENSION_VERSION));
		text_append(&hint, "Install the new version, and run as a superuser: ALTER EXTENSION risk_alert UPDATE;");
	}
	else if (*PQgetvalue(facts, 0, IS_MEMBER) != 't')
	{
		refusal = (Refusal) {403, "42501", "your role has no access to risk_alert"};
		text_append(&detail,
					"The console needs the privileges of risk_alert_analyst, risk_alert_admin or risk_alert_reader.");
		text_appendf(&hint, "Ask an administrator to run: GRANT risk_alert_analyst TO %s;",
					 PQgetvalue(facts, 0, QUOTED_USER));
	}

	if (refusal.status != 0)
	{
		refusal.detail = detail.data;
		refusal.hint = hint.data;
		refuse(attempt, refusal);
	}
	text_free(&detail);
	text_free(&hint);
	PQclear(facts);
	return refusal.status == 0;
}

/* The result of the query's last statement, or NULL after a refusal */
static PGresult *
run_query(Attempt *attempt, PGconn *conn, const char *query)
{
	PGresult   *result = query_run(conn, query, serve_options.statement_timeout + 5);

	if (PQresultStatus(result) == PGRES_COMMAND_OK || PQresultStatus(result) == PGRES_TUPLES_OK)
		return result;
	refuse(attempt, (Refusal) {503, "08006", "could not set up the session",
		   result != NULL ? PQerrorMessage(conn) : QUERY_NO_ANSWER, NULL});
	PQclear(result);
	return NULL;
}

static bool
run_command(Attempt *attempt, PGconn *conn, const char *command)
{
	PGresult   *result = run_query(attempt, conn, command);
	bool		succeeded = result != NULL;

	PQclear(result);
	return succeeded;
}

/* Tell both the user and the log */
static void
refuse(Attempt *attempt, Refusal refusal)
{
	log_line("login of \"%s\" from %s refused: %s", attempt->credentials->user, attempt->address, refusal.message);
	reply_refusal(attempt->reply, &refusal);
}
