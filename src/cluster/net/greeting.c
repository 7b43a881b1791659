/*
 * greeting.c
 *	  The first statement on a node connection, which applies settings and verifies the node's
 *	  identity.
 *
 * Settings are not passed at connection time, because a pooler (PgBouncer) rejects startup
 * parameters that it does not know.
 *
 * An address may lead to the wrong server, because it was mistyped or reassigned.  Nothing must be
 * read or written there.  So the greeting checks the node name, the cluster name and the system
 * identifier, which initdb assigns and standbys share.
 *	- The expected name is the foreign server's name, or its option node_name.  A database may have foreign servers
 *	  for several databases of one node, and only one of these servers can bear the node's name.  So any foreign
 *	  server may also lead to node N, if foreign server N is for a different database.  This exception never applies
 *	  to a foreign server with a live member's name.
 *	- A server without a node name is accepted, since on_node() can query any PostgreSQL server, but
 *	  not in place of a live member.
 *	- The system identifier is compared with the one that the live member of that name publishes, or with option
 *	  system_identifier.  It is not remembered from earlier connections, because it would then have to be reset when
 *	  a node moves to a new server.
 *	- A copy of the node passes all three checks, but knows that it is passive (identity.c) and
 *	  reports that.  A standby is not passive, and can be read.
 *
 * The greeting also refuses a node whose extension is older than the previous release, so that no
 * other code needs to allow for what such a node lacks.
 *
 * In plain SQL, a failing cast is the only way to raise an error with our own text.  The error also
 * appears in the node's log.
 */
#include "postgres.h"

#include "commands/dbcommands.h"
#include "lib/stringinfo.h"
#include "miscadmin.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"

#include "base/extension.h"
#include "base/guc.h"
#include "cluster/lock/locktable.h"
#include "cluster/member/members.h"
#include "cluster/net/deadlines.h"
#include "cluster/net/greeting.h"
#include "cluster/net/options.h"

#define MARK "risk_alert: this is node "
#define MARK_PASSIVE "risk_alert: this server is passive, and not node "
#define MARK_OLD "risk_alert: this node is too old, with version "

/* The remote query for the extension's version; it returns NULL unless that is too old */
#define OLD_VERSION \
	"SELECT e.extversion FROM pg_catalog.pg_extension e" \
	" WHERE CASE WHEN e.extname OPERATOR(pg_catalog.=) '" RA_EXTENSION "' THEN" \
	" pg_catalog.string_to_array(e.extversion, '.')::pg_catalog.int4[] OPERATOR(pg_catalog.<)" \
	" pg_catalog.string_to_array('" RA_PREVIOUS_VERSION "', '.')::pg_catalog.int4[] END"

/* Stands for an empty name; valid names contain no parentheses */
#define NOBODY "(none)"

/* Return the live member of that name according to the coordination service, or NULL */
static const RaMember *
find_member(const char *name)
{
	RaMember   *members;
	int			n;
	int			i;

	if (ra_lock_provider == RA_LOCK_PROVIDER_LOCAL)
		return NULL;
	n = ra_members(&members, NULL);
	for (i = 0; i < n; i++)
	{
		if (members[i].live && strcmp(members[i].name, name) == 0)
			return &members[i];
	}
	return NULL;
}

static const char *
server_dbname(const ForeignServer *server)
{
	const char *name = ra_option(server->options, "dbname");

	return name ? name : get_database_name(MyDatabaseId);
}

static void
add_name(StringInfo names, const char *name)
{
	appendStringInfo(names, "%s%s", names->len > 0 ? ", " : "", quote_literal_cstr(name));
}

/* Return the node names that are acceptable for this foreign server, as elements for ARRAY[] */
static char *
acceptable_names(ForeignServer *server, const RaMember *member)
{
	const char *name = ra_option(server->options, "node_name");
	const char *there = server_dbname(server);
	StringInfoData names;
	ListCell   *lc;

	initStringInfo(&names);
	add_name(&names, name ? name : server->servername);
	if (name || member)
		return names.data;
	add_name(&names, "");
	if (ra_node_name[0] && strcmp(there, get_database_name(MyDatabaseId)) != 0)
		add_name(&names, ra_node_name);
	foreach(lc, ra_node_names())
	{
		ForeignServer *other = ra_node_server(lfirst(lc), true);

		if (other && strcmp(server_dbname(other), there) != 0 &&
			strcmp(other->servername, ra_node_name) != 0)
			add_name(&names, other->servername);
	}
	return names.data;
}

void
ra_greeting_make(RaGreeting *greeting, ForeignServer *server, const char *settings,
				 bool check)
{
	const char *name = ra_option(server->options, "node_name");
	const char *cluster = ra_option(server->options, "cluster_name");
	const char *system = ra_option(server->options, "system_identifier");
	const RaMember *member;
	StringInfoData sql;

	memset(greeting, 0, sizeof(RaGreeting));
	initStringInfo(&sql);
	appendStringInfo(&sql, "SELECT pg_catalog.set_config('risk_alert_asked.node', %s, false)",
					 quote_literal_cstr(ra_node_name[0] ? ra_node_name : NOBODY));
	if (settings != NULL)
	{
		appendStringInfo(&sql, ", %s, ", settings);
		ra_append_deadlines(&sql, server);
	}
	if (check)
	{
		greeting->named = name != NULL;
		if (name == NULL)
			name = server->servername;
		strlcpy(greeting->name, name, NAMEDATALEN);
		member = cluster && strcmp(cluster, ra_cluster_name) != 0 ? NULL : find_member(name);

		/* a server without a node name belongs to no cluster */
		if (cluster || ra_node_name[0])
			strlcpy(greeting->cluster, cluster ? cluster : ra_cluster_name, NAMEDATALEN);
		if (system)
			strlcpy(greeting->system, system, sizeof(greeting->system));
		else if (member)
			greeting->member = ra_member_word(member, "id", greeting->system,
											  sizeof(greeting->system));

		appendStringInfo(&sql, ", (SELECT CASE WHEN i.node OPERATOR(pg_catalog.=) ANY (ARRAY[%s])",
						 acceptable_names(server, member));
		if (greeting->cluster[0])
			appendStringInfo(&sql, " AND (i.node OPERATOR(pg_catalog.=) ''"
							 " OR i.cluster OPERATOR(pg_catalog.=) %s)",
							 quote_literal_cstr(greeting->cluster));
		if (greeting->system[0])
			appendStringInfo(&sql, " AND i.system OPERATOR(pg_catalog.=) %s",
							 quote_literal_cstr(greeting->system));
		appendStringInfoString(&sql, " THEN CASE WHEN"
							   " pg_catalog.current_setting('risk_alert.passive', true)"
							   " OPERATOR(pg_catalog.=) 'on' THEN"
							   " pg_catalog.concat('" MARK_PASSIVE "', i.node)::pg_catalog.int4"
							   " WHEN i.node OPERATOR(pg_catalog.<>) '' AND i.old IS NOT NULL THEN"
							   " pg_catalog.concat('" MARK_OLD "', i.old)::pg_catalog.int4"
							   " END");
		appendStringInfo(&sql, " ELSE pg_catalog.format('" MARK "%%s of cluster %%s"
						 " with system identifier %%s, not node %%s',"
						 " COALESCE(NULLIF(i.node, ''), '" NOBODY "'),"
						 " COALESCE(NULLIF(i.cluster, ''), '" NOBODY "'),"
						 " i.system, %s::pg_catalog.text)::pg_catalog.int4 END"
						 " FROM (SELECT"
						 " COALESCE(pg_catalog.current_setting('risk_alert.node_name', true), '') AS node,"
						 " COALESCE(pg_catalog.current_setting('risk_alert.cluster_name', true), '') AS cluster,"
						 " (" OLD_VERSION ") AS old,"
						 " (SELECT c.system_identifier::pg_catalog.text"
						 "    FROM pg_catalog.pg_control_system() c) AS system) i)",
						 quote_literal_cstr(name));
	}
	greeting->sql = MemoryContextStrdup(TopMemoryContext, sql.data);
	pfree(sql.data);
}

void
ra_greeting_free(RaGreeting *greeting)
{
	if (greeting->sql)
		pfree(greeting->sql);
	greeting->sql = NULL;
}

bool
ra_greeting_refused(const RaGreeting *greeting, const char *node, const PGresult *res,
					RaConnFailure *why)
{
	const char *message = greeting->sql ? PQresultErrorField(res, PG_DIAG_MESSAGE_PRIMARY) : NULL;
	const char *said = message ? strstr(message, MARK) : NULL;
	const char *old;
	char		name[NAMEDATALEN];
	char		cluster[NAMEDATALEN];
	char		system[24];

	StaticAssertDecl(NAMEDATALEN == 64, "names are read with a limit of 63");
	if (message && strstr(message, MARK_PASSIVE))
	{
		why->message = psprintf("the server that answers as node \"%s\" is passive", node);
		why->detail = pstrdup("It is a copy of the node, or was promoted and is no member yet.");
		why->hint = pstrdup("After a failover, try again. Otherwise correct host and port of the "
							"server.");
		return true;
	}
	if (message && (old = strstr(message, MARK_OLD)) != NULL)
	{
		old += strlen(MARK_OLD);
		why->message = psprintf("node \"%s\" has too old a version of risk_alert", node);
		why->detail = psprintf("It has %.*s, and this server works only with %s or later.",
							   (int) strspn(old, "0123456789."), old, RA_PREVIOUS_VERSION);
		why->hint = pstrdup("ALTER EXTENSION risk_alert UPDATE -- on that node, after installing "
							"the new version and restarting");
		return true;
	}
	if (said == NULL ||
		sscanf(said + strlen(MARK), "%63s of cluster %63s with system identifier %23[0-9]",
			   name, cluster, system) != 3)
		return false;

	if (greeting->system[0] && strcmp(system, greeting->system) != 0 &&
		strcmp(name, greeting->name) == 0)
	{
		why->message = psprintf("the server that answers as node \"%s\" is not the one that is known by this name", node);
		why->detail = psprintf(greeting->member ?
							   "Its system identifier is %s, and that of the live member of the cluster is %s." :
							   "Its system identifier is %s, and option \"system_identifier\" has %s.",
							   system, greeting->system);
		why->hint = greeting->member ?
			pstrdup("Two servers have the same risk_alert.node_name: give one of them another, or have host and port lead to the member.") :
			psprintf("ALTER SERVER %s OPTIONS (SET system_identifier '%s') -- if the node has moved to that server",
					 quote_identifier(node), system);
	}
	else if (greeting->cluster[0] && strcmp(name, NOBODY) != 0 &&
			 strcmp(cluster, greeting->cluster) != 0)
	{
		why->message = psprintf("node \"%s\" is of another cluster", node);
		why->detail = psprintf("risk_alert.cluster_name is \"%s\" there, and \"%s\" here.",
							   cluster, greeting->cluster);
		why->hint = pstrdup("See whether host and port of the server lead to the right node; if so, set the name where it is wrong, and restart that server.");
	}
	else
	{
		bool		nobody = strcmp(name, NOBODY) == 0;

		why->message = psprintf("the address of node \"%s\" leads to another server", node);
		why->detail = nobody ? pstrdup("Setting risk_alert.node_name is empty there.") :
			psprintf("That is node \"%s\".", name);
		why->hint = nobody ? pstrdup("See whether host and port of the server are right.") :
			psprintf("ALTER SERVER %s OPTIONS (%s node_name '%s') -- if it is meant to lead there; if not, correct its host and port",
					 quote_identifier(node), greeting->named ? "SET" : "ADD", name);
	}
	return true;
}
