/*
 * deadlines.c
 *	  Makes both ends of a node connection notice when the other one has vanished.
 *
 * A machine that loses power or its network closes no connection.  With the kernel's defaults, the caller then
 * waits for a quarter of an hour, and the node keeps the caller's transaction open for two hours, with its locks.
 * So both ends use TCP keepalives and a user timeout.  The other end's kernel answers keepalives even while its
 * process is busy, so a statement may still run for as long as it needs.
 *
 * When the node's end expires, its backend exits, which rolls back an unprepared branch.  A backend
 * that is busy or waits for a lock notices that through client_connection_check_interval.
 */
#include "postgres.h"

#include "cluster/net/deadlines.h"
#include "cluster/net/options.h"

static const struct
{
	const char *option;			/* name of the libpq option */
	const char *setting;		/* name of the corresponding server setting */
	const char *value;
}			defaults[RA_DEADLINE_PARAMETERS] = {
	{"keepalives_idle", "tcp_keepalives_idle", "5"},
	{"keepalives_interval", "tcp_keepalives_interval", "1"},
	{"keepalives_count", "tcp_keepalives_count", "5"},
	{"tcp_user_timeout", "tcp_user_timeout", CppAsString2(RA_DEADLINE_MS)}
};

void
ra_deadline_parameters(const char **keywords, const char **values)
{
	for (int i = 0; i < RA_DEADLINE_PARAMETERS; i++)
	{
		keywords[i] = defaults[i].option;
		values[i] = defaults[i].value;
	}
}

/*
 * The foreign server's keepalive options apply to the node's end too, but only to settings that are still at their
 * default there.  The join with pg_settings checks that, and also skips settings that an older server lacks.
 */
void
ra_append_deadlines(StringInfo sql, const ForeignServer *server)
{
	const char *keepalives = ra_option(server->options, "keepalives");

	appendStringInfoString(sql, "(SELECT pg_catalog.count(pg_catalog.set_config(s.name, d.value, false))"
						   " FROM pg_catalog.pg_settings s JOIN (VALUES");
	for (int i = 0; i < RA_DEADLINE_PARAMETERS && (keepalives == NULL || atoi(keepalives) != 0); i++)
	{
		const char *given = ra_option(server->options, defaults[i].option);

		appendStringInfo(sql, " ('%s', '%d'),", defaults[i].setting,
						 Max(atoi(given != NULL ? given : defaults[i].value), 0));
	}

	/* enable client_connection_check_interval only on Linux, since servers on Windows reject it */
	appendStringInfoString(sql, " ('client_connection_check_interval',"
						   " CASE WHEN pg_catalog.version() OPERATOR(pg_catalog.~) 'linux' THEN '1000' ELSE '0' END))"
						   " d (name, value) ON d.name OPERATOR(pg_catalog.=) s.name"
						   " WHERE s.source OPERATOR(pg_catalog.=) 'default')");
}
