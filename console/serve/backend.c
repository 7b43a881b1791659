/*
 * backend.c
 *	  Where the database is, and how to connect to it safely.
 *
 * The connection parameters are fixed at start-up.  A login adds only a role's name and password, which
 * libpq gets as separate values, so that they cannot redirect the connection.
 */
#include <pthread.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "serve/backend.h"
#include "serve/serve.h"
#include "text.h"
#include "tls.h"

/* More than libpq has keywords */
#define MAX_PARAMETERS 128

/* How long backend_is_reachable() repeats its answer */
#define PING_MS 1000

/* Parameters for libpq; both arrays end with NULL */
typedef struct Parameters
{
	const char *keywords[MAX_PARAMETERS];
	const char *values[MAX_PARAMETERS];
} Parameters;

static Parameters configured;

/* Owns strings of "configured" until the program ends; volatile, so that leak checkers find the pointer */
static PQconninfoOption *volatile given;

static void parse_database_option(void);
static void configure_api(void);
static void require_verified_tls(void);
static const char *get_parameter(const char *keyword, const char *variable);
static void set_parameter(Parameters *parameters, const char *keyword, const char *value);
static void set_default(const char *keyword, const char *variable, const char *value);

/* Does a parameter have several values? */
static inline bool
is_list(const char *value)
{
	return value != NULL && strchr(value, ',') != NULL;
}

/* Check --database and complete it, or exit */
void
backend_configure(void)
{
	parse_database_option();

	if (serve_options.api && get_parameter("password", NULL) != NULL)
		serve_refuse_start("Put it into the variable PGPASSWORD, or into a file that passfile= names.",
						   "--database must not contain a password, since other users can see it");
	if ((!serve_options.api && get_parameter("user", NULL) != NULL) || get_parameter("password", NULL) != NULL)
		serve_refuse_start("Remove them: each person logs in with their own role.",
						   "--database must not name a user or a password");
	/* A service file could name a remote host without our knowing */
	if (get_parameter("service", "PGSERVICE") != NULL)
		serve_refuse_start("Give host, port and dbname in --database, and unset PGSERVICE.",
						   "connection services are not supported");
	if (get_parameter("dbname", "PGDATABASE") == NULL)
		serve_refuse_start("Name the database that has the extension, such as --database 'dbname=payments'.",
						   "no database is given");

	/* On the Unix socket, libpq's own default, servers usually ask people for no password */
	if (!serve_options.api && serve_options.user_header == NULL && get_parameter("hostaddr", "PGHOSTADDR") == NULL)
		set_default("host", "PGHOST", "localhost");
	if (tls_need(configured.keywords, configured.values, 0) != TLS_NOT_NEEDED)
		require_verified_tls();

	if (serve_options.api)
		configure_api();

	/* With a single server, login.c has a better message for a standby */
	if (is_list(get_parameter("host", "PGHOST")) || is_list(get_parameter("hostaddr", "PGHOSTADDR")))
		set_default("target_session_attrs", "PGTARGETSESSIONATTRS", "primary");
	set_default("application_name", "PGAPPNAME", "risk-alert-console");
	set_default("connect_timeout", "PGCONNECT_TIMEOUT", "10");
	set_default("keepalives_idle", NULL, "60");
	set_default("tcp_user_timeout", NULL, "60000");
	set_parameter(&configured, "client_encoding", "UTF8");
}

/*
 * Does the server accept connections?  The console has no account, so this is all that it can check before
 * somebody logs in.  Anybody may ask, so one thread pings at a time, and its answer is kept for a moment.
 */
bool
backend_is_reachable(void)
{
	static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
	static int64_t valid_until;
	static bool reachable;
	bool		answer;

	pthread_mutex_lock(&lock);
	if (serve_now_ms() >= valid_until)
	{
		Parameters	parameters = configured;

		/* In a container the account may have no name, and libpq would then not try */
		if (getpwuid(geteuid()) == NULL)
			set_parameter(&parameters, "user", "risk-alert-console");
		reachable = PQpingParams(parameters.keywords, parameters.values, 0) == PQPING_OK;
		valid_until = serve_now_ms() + PING_MS;
	}
	answer = reachable;
	pthread_mutex_unlock(&lock);
	return answer;
}

void
backend_warn_if_unreachable(void)
{
	if (backend_is_reachable())
		return;
	log_line("warning: the database server does not accept connections, so nobody can log in yet");
	log_line("hint: Check that it runs, and the host and port in --database.");
}

/* Never returns NULL, but the connection may have failed.  The API passes no credentials. */
PGconn *
backend_connect(const Credentials *credentials)
{
	Parameters	parameters = configured;

	if (credentials != NULL)
	{
		set_parameter(&parameters, "user", credentials->user);
		set_parameter(&parameters, "password", credentials->password);
	}
	return text_allocated(PQconnectdbParams(parameters.keywords, parameters.values, 0));
}

/* As in psql, the option is a connection string, a URI, or just the name of a database */
static void
parse_database_option(void)
{
	const char *option = serve_options.database;
	char	   *error = NULL;

	if (strchr(option, '=') == NULL && strstr(option, "://") == NULL)
	{
		set_parameter(&configured, "dbname", option);
		return;
	}
	given = PQconninfoParse(option, &error);
	if (given == NULL)
		serve_refuse_start("Give a connection string such as 'host=localhost dbname=payments'.",
						   "invalid value for --database: %s", (char *) text_allocated(error));
	for (const PQconninfoOption *parameter = given; parameter->keyword != NULL; parameter++)
		if (parameter->val != NULL)
			set_parameter(&configured, parameter->keyword, parameter->val);
}

/*
 * Add the API's parameters.  Its settings are start-up options, because the reset after each request
 * returns to these.
 */
static void
configure_api(void)
{
	const char *options = get_parameter("options", "PGOPTIONS");

	set_parameter(&configured, "options",
				  text_format("-c statement_timeout=%ds -c client_connection_check_interval=1s -c timezone=UTC "
							  "-c jit=off -c default_transaction_isolation=read\\ committed %s",
							  serve_options.statement_timeout, options != NULL ? options : ""));
	set_default("application_name", "PGAPPNAME", "risk-alert-api");
	set_default("connect_timeout", "PGCONNECT_TIMEOUT", "3");
	set_default("target_session_attrs", "PGTARGETSESSIONATTRS", "read-write");
}

/* Apply the rule of tls.c once, since the parameters are fixed at start-up */
static void
require_verified_tls(void)
{
	const char *mode = get_parameter("sslmode", "PGSSLMODE");

	if (mode != NULL && strcmp(mode, "verify-full") != 0)
		serve_refuse_start(TLS_HINT, "sslmode \"%s\" is not safe for a database on another host", mode);
	set_parameter(&configured, "sslmode", "verify-full");
	/* libpq prefers GSSAPI encryption, and then ignores sslmode */
	set_parameter(&configured, "gssencmode", "disable");
}

/* The value that libpq will use: the configured one, else that of the environment variable, else NULL */
static const char *
get_parameter(const char *keyword, const char *variable)
{
	const char *inherited = variable != NULL ? getenv(variable) : NULL;

	for (int i = 0; configured.keywords[i] != NULL; i++)
		if (strcmp(configured.keywords[i], keyword) == 0 && configured.values[i][0] != '\0')
			return configured.values[i];
	return inherited != NULL && inherited[0] != '\0' ? inherited : NULL;
}

static void
set_parameter(Parameters *parameters, const char *keyword, const char *value)
{
	int			i = 0;

	while (parameters->keywords[i] != NULL && strcmp(parameters->keywords[i], keyword) != 0)
		i++;
	parameters->keywords[i] = keyword;
	parameters->values[i] = value;
}

static void
set_default(const char *keyword, const char *variable, const char *value)
{
	if (get_parameter(keyword, variable) == NULL)
		set_parameter(&configured, keyword, value);
}
