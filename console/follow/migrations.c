/*
 * migrations.c
 *	  Waits until the risk server has applied the source's renames.
 *
 * The risk server does that by itself (sql/install/feeds/migrations.sql), but the rest of the command
 * finds tables and columns by name.  Only a table that has taken the place of another needs more: it
 * must be published instead of that.
 */
#include <stdlib.h>
#include <unistd.h>

#include "follow.h"

/* How often, and how long, to look whether the feed has reached a rename */
#define POLL_MICROSECONDS 200000
#define POLLS 300

#define IS_MIGRATING "SELECT FROM risk_alert.source_table WHERE migrating AND subscription = (" FO_HAS_SUBSCRIPTION ")"

/*
 * Finds our copy of a table of the source, with the OID that its source had.  That is the table with the
 * name $2.  If there is none, it is one whose source has one of the OIDs $3, or else one that had that name.
 */
static const char same_table[] =
"SELECT relation::regclass, source_oid FROM risk_alert.source_table WHERE subscription = (" FO_HAS_SUBSCRIPTION ")"
"   AND (relation = to_regclass($2) OR to_regclass($2) IS NULL AND (source_oid = ANY ($3) OR EXISTS ("
"        SELECT FROM generate_series(1, cardinality(former_names), 2) i WHERE former_names[i:i + 1] = parse_ident($2))))"
" ORDER BY source_oid <> ALL ($3)";

static bool is_given(const char *name);

/* Set table->here and table->replaces, given table->name */
void
fo_identify_table(FoTable *table)
{
	PGresult   *found;

	table->here = table->name;
	if (!follow.subscribed || !fo_exists(follow.target, FO_HAS_TABLE, "risk_alert.source_table"))
		return;
	found = fo_query(follow.source, "SELECT array_agg(relid::oid) || $1::regclass::oid FROM pg_partition_tree($1)", table->name, NULL);
	found = fo_query(follow.target, same_table, follow.name, table->name, PQgetvalue(found, 0, 0), NULL);

	if (PQntuples(found) == 0)
		return;

	/* a new table under a former name is one more to follow, if the renamed table is named too */
	if (fo_exists(follow.source, "SELECT WHERE $1::regclass <> $2::oid", table->name, PQgetvalue(found, 0, 1)) &&
		is_given(PQgetvalue(found, 0, 1)))
		return;
	table->here = PQgetvalue(found, 0, 0);
	found = fo_query(follow.source, "SELECT prrelid::regclass FROM pg_publication_rel JOIN pg_publication p ON p.oid = prpubid"
					 " WHERE pubname = $1 AND prrelid = $2 AND prrelid <> $3::regclass", follow.name, PQgetvalue(found, 0, 1),
					 table->name, NULL);
	table->replaces = PQntuples(found) > 0 ? PQgetvalue(found, 0, 0) : NULL;
}

/* Does a --table name the source's table with this OID? */
static bool
is_given(const char *oid)
{
	bool		given = false;

	(void) fo_query(follow.source, "RESET search_path", NULL);
	for (int i = 0; i < follow.ntables && !given; i++)
		given = fo_exists(follow.source, "SELECT WHERE pg_catalog.to_regclass($1)::pg_catalog.oid OPERATOR(pg_catalog.=) $2",
						  follow.tables[i].given, oid);
	(void) fo_query(follow.source, FO_SAFE_PATH, NULL);
	return given;
}

void
fo_await_renames(const char *conninfo)
{
	if (!follow.subscribed || follow.unstarted)
		return;
	for (FoTable *table = follow.tables; table < follow.tables + follow.ntables; table++)
	{
		if (table->replaces != NULL)
			fo_publish(table);
		else if (!follow.dry_run)
			(void) fo_query(follow.target, "UPDATE risk_alert.source_table SET former_names = '{}'"
							" WHERE relation = to_regclass($1)", table->here, NULL);
		table->replaces = NULL;
	}
	if (follow.dry_run)
		return;
	fo_update_connection(conninfo);
	fo_check_feed();
	for (int polls = 0; fo_exists(follow.target, IS_MIGRATING, follow.name); polls++)
	{
		if (polls == 0)
			fo_change(follow.target, "ALTER SUBSCRIPTION \"%s\" ENABLE", follow.name);
		if (polls == POLLS)
		{
			fo_obstacle("the feed has not got past a rename at the source",
						"If it is only behind, run this command again. Otherwise mend the error in the risk server's log.");
			exit(EXIT_FAILURE);
		}
		usleep(POLL_MICROSECONDS);
		fo_check_feed();
	}
}

/* Have the risk server check the source now, which also records the identity of new tables */
void
fo_check_feed(void)
{
	if (!follow.dry_run)
		(void) fo_query(follow.target, "SELECT risk_alert_internal._check_source((" FO_HAS_SUBSCRIPTION "))", follow.name, NULL);
}
