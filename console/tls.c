/*
 * tls.c
 *	  The rule for all connections to a database: another host is reached only over verified TLS.
 *
 * Anything less than verify-full would give passwords and payments to whoever can pose as the server.  add_node() has
 * the same rule.
 */
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "log.h"
#include "serve/request.h"
#include "text.h"
#include "tls.h"

#define EXIT_MISTAKE 2

/* More than libpq has keywords */
#define MAX_PARAMETERS 128

/* Parameters for libpq; both arrays end with NULL, and the last value of a keyword counts */
typedef struct Parameters
{
	int			count;
	const char *keywords[MAX_PARAMETERS];
	const char *values[MAX_PARAMETERS];
} Parameters;

static void add_parameter(Parameters *parameters, const char *keyword, const char *value);
static bool names_remote_host(const char *hosts);

TlsNeed
tls_need(const char *const *keywords, const char *const *values, int expand_dbname)
{
	const char *inherited = getenv("PGSSLMODE");
	Parameters	parameters = {0};
	PGconn	   *conn;
	PQconninfoOption *options;
	bool		remote = false;
	bool		weak = false;

	add_parameter(&parameters, "sslmode", inherited != NULL && inherited[0] != '\0' ? inherited : "verify-full");
	for (int i = 0; keywords[i] != NULL; i++)
		add_parameter(&parameters, keywords[i], values[i]);

	/* libpq resolves services and defaults only for a connection.  An invalid value keeps it from connecting. */
	add_parameter(&parameters, "gssencmode", "invalid");
	conn = text_allocated(PQconnectStartParams(parameters.keywords, parameters.values, expand_dbname));
	options = text_allocated(PQconninfo(conn));
	for (const PQconninfoOption *option = options; option->keyword != NULL; option++)
	{
		if (option->val == NULL)
			continue;
		if (strcmp(option->keyword, "host") == 0 || strcmp(option->keyword, "hostaddr") == 0)
			remote = remote || names_remote_host(option->val);
		else if (strcmp(option->keyword, "sslmode") == 0)
			weak = strcmp(option->val, "verify-full") != 0;
	}
	PQconninfoFree(options);
	PQfinish(conn);
	return !remote ? TLS_NOT_NEEDED : weak ? TLS_TOO_WEAK : TLS_NEEDED;
}

TlsNeed
tls_need_of(const char *conninfo)
{
	return tls_need((const char *[]) {"dbname", NULL}, (const char *[]) {conninfo, NULL}, 1);
}

void
tls_check(const char *conninfo)
{
	if (tls_need_of(conninfo) != TLS_TOO_WEAK)
		return;
	log_line("this sslmode is not safe for a database on another host");
	log_line("hint: " TLS_HINT);
	exit(EXIT_MISTAKE);
}

PGconn *
tls_connect(const char *const *keywords, const char *const *values)
{
	Parameters	parameters = {0};

	for (int i = 0; keywords[i] != NULL; i++)
		add_parameter(&parameters, keywords[i], values[i]);
	if (tls_need(keywords, values, 1) != TLS_NOT_NEEDED)
	{
		add_parameter(&parameters, "sslmode", "verify-full");
		/* libpq prefers GSSAPI encryption, and then ignores sslmode */
		add_parameter(&parameters, "gssencmode", "disable");
	}
	return text_allocated(PQconnectdbParams(parameters.keywords, parameters.values, 1));
}

static void
add_parameter(Parameters *parameters, const char *keyword, const char *value)
{
	parameters->keywords[parameters->count] = keyword;
	parameters->values[parameters->count++] = value;
}

/* Does this comma-separated list have an entry that is neither a Unix socket nor a loopback address? */
static bool
names_remote_host(const char *hosts)
{
	char	   *copy = text_copy(hosts);
	char	   *rest = copy;
	bool		remote = false;

	for (const char *host; (host = strsep(&rest, ",")) != NULL;)
		if (host[0] != '\0' && host[0] != '/' && host[0] != '@' && !request_host_is_loopback(host))
			remote = true;
	free(copy);
	return remote;
}
