/*
 * greeting.h
 *	  The first statement on a node connection, which applies settings and verifies the node's
 *	  identity.
 *
 *	ra_greeting_make(&g, server, RA_GREETING_QUERY, true);
 *	... g.sql is the first statement of the first message ...
 *	if (ra_greeting_refused(&g, node, res, &why))		-- failed on the wrong server
 *	ra_greeting_free(&g);
 *
 * On the wrong node the greeting fails, so the statements after it in the same transaction do not
 * run.  It can therefore be sent along with them, and costs no extra round trip.
 */
#ifndef RA_GREETING_H
#define RA_GREETING_H

#include "postgres.h"

#include "foreign/foreign.h"
#include "libpq-fe.h"

#include "cluster/net/connection.h"

/* Session settings, as set_config() calls.  See connection.c for how values are transferred. */
#define RA_GREETING_QUERY \
	"pg_catalog.set_config('datestyle', 'ISO, MDY', false), " \
	"pg_catalog.set_config('intervalstyle', 'postgres', false), " \
	"pg_catalog.set_config('extra_float_digits', '3', false), " \
	"pg_catalog.set_config('bytea_output', 'hex', false)"

/* The connection of a branch must receive warnings: only a warning tells that the branch was not replicated */
#define RA_GREETING_BRANCH \
	RA_GREETING_QUERY ", pg_catalog.set_config('client_min_messages', 'warning', false)"

typedef struct RaGreeting
{
	char	   *sql;			/* the statement; NULL once the greeting is done */
	char		name[NAMEDATALEN];	/* expected node name */
	char		cluster[NAMEDATALEN];	/* expected cluster; empty for any */
	char		system[24];		/* expected system identifier; empty for any */
	bool		named;			/* true if the foreign server has the option node_name */
	bool		member;			/* true if "system" comes from the live member, not from an option */
} RaGreeting;

/*
 * Build the greeting.  With "check", it fails on any node but the one that the foreign server's
 * name or options specify.  "settings" is NULL for a connection that has been greeted before.
 */
extern void ra_greeting_make(RaGreeting *greeting, ForeignServer *server, const char *settings,
							 bool check);
extern void ra_greeting_free(RaGreeting *greeting);

/* Return true if the error in res means a wrong or passive server, and fill in *why (palloc'd) */
extern bool ra_greeting_refused(const RaGreeting *greeting, const char *node, const PGresult *res,
								RaConnFailure *why);

#endif							/* RA_GREETING_H */
