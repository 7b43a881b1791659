/*
 * slot.c
 *	  Creates the replication slot at the source.
 *
 * From PostgreSQL 17 on, the slot is marked so that the source's standbys keep a copy of it.  The
 * feed then goes on after a failover there.
 */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "follow.h"

/* How often, and how long, to look whether the feed has let go of the slot */
#define POLL_MICROSECONDS 100000
#define POLLS 300

static void check_timeouts(void);

/* The subscription must exist, and is still disabled */
void
fo_create_slot(void)
{
	if (!follow.dry_run)
	{
		check_timeouts();
		puts("creating the slot, which waits for the source's open transactions");
	}
	fo_change(follow.source, "SET lock_timeout = 0");
	fo_change(follow.source, "SELECT pg_create_logical_replication_slot('%s', 'pgoutput'%s)", follow.name,
			  PQserverVersion(follow.source) >= 170000 ? ", failover => true" : "");
	fo_change(follow.source, "SET lock_timeout = '3s'");
}

/* Older minor versions of PostgreSQL ignore the options of a subscription's connection, so ask through one */
static void
check_timeouts(void)
{
	const char *left = PQgetvalue(fo_query(follow.target,
		"SELECT risk_alert_internal._ask_source((" FO_HAS_SUBSCRIPTION "), $2, false) #>> '{}'", follow.name,
		"SELECT to_jsonb(string_agg(name, ' and ')) FROM pg_settings"
		" WHERE name IN ('statement_timeout', 'transaction_timeout') AND setting <> '0'", NULL), 0, 0);

	if (left[0] == '\0')
		return;
	fo_obstacle(fo_format("the source's %s would end a long copy, and this risk server cannot turn it off", left),
				"Update PostgreSQL on the risk server. Or follow with a role that has no timeout at the source, as after:"
				" ALTER ROLE ... SET statement_timeout = 0");
	exit(EXIT_FAILURE);
}

/* Mark an existing slot.  That leaves the subscription disabled, since the slot must be idle. */
void
fo_let_slot_fail_over(const char *conninfo)
{
	PGconn	   *replication;

	if (PQserverVersion(follow.source) < 170000 || !fo_exists(follow.source, FO_HAS_SLOT " AND NOT failover", follow.name))
		return;
	fo_change(follow.target, "ALTER SUBSCRIPTION \"%s\" DISABLE", follow.name);
	for (int i = 0; i < POLLS && !follow.dry_run && fo_exists(follow.source, FO_HAS_SLOT " AND active", follow.name); i++)
		usleep(POLL_MICROSECONDS);
	if (PQserverVersion(follow.target) >= 170000)
	{
		fo_change(follow.target, "ALTER SUBSCRIPTION \"%s\" SET (failover)", follow.name);
		return;
	}
	replication = PQconnectdbParams((const char *[]) {"dbname", "replication", NULL},
									(const char *[]) {fo_conninfo(conninfo, true), "database", NULL}, 1);
	fo_change(follow.dry_run ? follow.source : replication, "ALTER_REPLICATION_SLOT \"%s\" (FAILOVER)", follow.name);
	PQfinish(replication);
}
