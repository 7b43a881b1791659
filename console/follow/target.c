/*
 * target.c
 *	  Creates the tables, the streams and the subscription on the risk server.
 *
 * Each step first looks whether it is done, so the command can be run again after any failure.
 * The tables have a primary key and no other constraint, so that they refuse nothing that the
 * source has accepted.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "follow.h"
#include "log.h"

#define POLLS_PER_SECOND 5

/* Between two lines about the copy's progress */
#define REPORT_SECONDS 5

/* The copy has failed if no process has worked on it for this long */
#define PATIENCE_SECONDS 60

#define HAS_COLUMN "SELECT FROM pg_attribute WHERE attrelid = $1::regclass AND attname = $2"

#define HAS_TRIGGER \
"SELECT FROM pg_trigger WHERE tgrelid = to_regclass($1) AND tgtype & 1 = 1 AND tgfoid = to_regproc('risk_alert.' || $2)"

#define HAS_SUBSCRIPTION \
"SELECT oid FROM pg_subscription" \
" WHERE subname = $1 AND subdbid = (SELECT oid FROM pg_database WHERE datname = current_database())"

static void add_columns(const FoTable *table, bool exists);
static void check_renamed(const FoTable *table, const char *added);
static void add_reservations(const FoTable *table);

void
fo_check_target(void)
{
	if (!fo_exists(follow.target, "SELECT WHERE current_setting('is_superuser')::bool"))
	{
		fo_obstacle("the role on the risk server is no superuser", "Name another user in --database.");
		exit(EXIT_FAILURE);
	}
	if (!fo_exists(follow.target, "SELECT WHERE current_setting('shared_preload_libraries') ~ 'risk_alert'"))
		fo_obstacle("the risk server has not loaded risk_alert",
					"Add risk_alert to shared_preload_libraries, and restart it.");
	follow.subscribed = fo_exists(follow.target, HAS_SUBSCRIPTION, follow.name);

	/* the subscription's statement has the source's password */
	(void) fo_query(follow.target, "SET log_statement = none; SET log_min_error_statement = panic;"
					" SET log_min_duration_statement = -1", NULL);
}

void
fo_find_table(FoTable *table)
{
	table->subscribed = fo_exists(follow.target, "SELECT FROM pg_subscription_rel WHERE srrelid = to_regclass($2)"
								  " AND srsubid = (" HAS_SUBSCRIPTION ")", follow.name, table->name);

	/* the copy replaces reservations, so decide() can go on */
	if (!table->subscribed && fo_exists(follow.target, FO_HAS_TABLE, table->name) &&
		fo_exists(follow.target, fo_format("SELECT FROM %s %s LIMIT 1", table->name,
										   fo_exists(follow.target, HAS_TRIGGER, table->name, "confirm") ?
										   "WHERE risk_reserved_until IS NULL" : "")))
		fo_obstacle(fo_format("%s has rows on the risk server, with which the copy could collide", table->name),
					fo_format("TRUNCATE %s -- there, after saving what you need", table->name));
}

void
fo_create_table(const FoTable *table)
{
	if (!fo_exists(follow.target, "SELECT WHERE to_regnamespace($1) IS NOT NULL", table->schema))
		fo_change(follow.target, "CREATE SCHEMA IF NOT EXISTS %s", table->schema);
	add_columns(table, fo_exists(follow.target, FO_HAS_TABLE, table->name));

	/* while the table has this row and no subscription, protection says so, and waits are held */
	if (!table->subscribed)
		fo_change(follow.target, "INSERT INTO risk_alert.followed VALUES (%s, %s)"
				  " ON CONFLICT (relation) DO UPDATE SET since = excluded.since", fo_literal(table->name), table->since);
	if (table->event_time == NULL)
		return;
	if (!fo_exists(follow.target, HAS_TRIGGER, table->name, "capture"))
		fo_change(follow.target, "SELECT risk_alert.watch(%s, event_time => %s)", fo_literal(table->name),
				  fo_literal(table->time_column));
	if (!fo_exists(follow.target, HAS_TRIGGER " AND tgenabled = 'A'", table->name, "capture"))
		fo_change(follow.target, "ALTER TABLE %s ENABLE ALWAYS TRIGGER risk_alert_capture", table->name);
	if (table->reserve != NULL)
		add_reservations(table);
}

/* Create the table, or add the columns that it lacks */
static void
add_columns(const FoTable *table, bool exists)
{
	const char *list = "";

	for (int i = 0; i < PQntuples(table->columns); i++)
	{
		const char *name = PQgetvalue(table->columns, i, FO_COLUMN_NAME);
		const char *type = PQgetvalue(table->columns, i, FO_COLUMN_TYPE);
		const char *extension = PQgetvalue(table->columns, i, FO_COLUMN_EXTENSION);
		const char *column;

		if (exists && fo_exists(follow.target, HAS_COLUMN, table->name, name))
			continue;
		if (fo_exists(follow.target, "SELECT FROM pg_available_extensions WHERE name = $1", extension))
			fo_change(follow.target, "CREATE EXTENSION IF NOT EXISTS %s CASCADE", fo_identifier(extension));
		else if (extension[0] != '\0')
			type = "text";
		column = fo_format("%s %s%s", fo_identifier(name), fo_identifier(type),
						   PQgetvalue(table->columns, i, FO_COLUMN_ARRAY));
		if (!exists)
		{
			list = fo_format("%s%s, ", list, column);
			continue;
		}
		check_renamed(table, name);
		fo_change(follow.target, "ALTER TABLE %s ADD COLUMN %s", table->name, column);
		log_line("warning: new column %s of %s is NULL in the rows that are here already", fo_identifier(name),
				 table->name);
	}
	if (!exists)
		fo_change(follow.target, "CREATE TABLE %s (%sPRIMARY KEY (%s))", table->name, list, table->key_columns);
}

/* If the source lacks a column that rules use, the new one may be that: they would read NULL from now on */
static void
check_renamed(const FoTable *table, const char *added)
{
	PGresult   *used = fo_query(follow.target,
		"SELECT attname FROM pg_attribute WHERE attrelid = $1::regclass AND attgenerated = '' AND attname !~ '^risk_'"
		" AND ('pg_trigger'::regclass, attrelid, attnum) IN (SELECT classid, refobjid, refobjsubid FROM pg_depend)",
		table->name, NULL);

	for (int i = 0; i < PQntuples(used); i++)
	{
		const char *name = PQgetvalue(used, i, 0);

		if (fo_exists(follow.source, HAS_COLUMN, table->name, name))
			continue;
		fo_obstacle(fo_format("rules use column %s, which %s lacks at the source", fo_identifier(name), table->name),
					fo_format("ALTER TABLE %s RENAME %s TO %s -- on the risk server; or add that column there yourself",
							  table->name, fo_identifier(name), fo_identifier(added)));
		exit(EXIT_FAILURE);
	}
}

/* Let decide() store a row before the payment, which replaces it when it arrives */
static void
add_reservations(const FoTable *table)
{
	const char *name = table->name;

	if (!fo_exists(follow.target, "SELECT WHERE $1::text ~* '[a-z:]' AND $1::interval >= '1 second'", table->reserve))
		fo_obstacle("--reserve has no unit, or is shorter than a second", "Give a time such as '10 minutes'.");
	if (fo_exists(follow.target, HAS_TRIGGER, name, "screen") &&
		!fo_exists(follow.target, HAS_TRIGGER " AND (risk_alert_internal._trigger_arguments(tgrelid, tgname))[2]"
				   " = 'risk_decision'", name, "screen"))
		fo_obstacle(fo_format("the screen of %s does not fill risk_decision, which reservations need", name),
					fo_format("SELECT risk_alert.drop_screen(name) FROM risk_alert.stream WHERE relation = %s::regclass"
							  " -- on the risk server; this command then adds one", fo_literal(name)));
	if (!fo_exists(follow.target, HAS_TRIGGER, name, "confirm"))
	{
		fo_change(follow.target, "ALTER TABLE %s ADD COLUMN IF NOT EXISTS risk_score int,"
				  " ADD COLUMN IF NOT EXISTS risk_decision text, ADD COLUMN IF NOT EXISTS risk_result jsonb,"
				  " ADD COLUMN risk_reserved_until timestamptz, ALTER %s SET DEFAULT %s", name, table->time_column,
				  table->zoneless ? FO_UTC_NOW : "now()");
		fo_change(follow.target, "CREATE INDEX ON %s (risk_reserved_until)"
				  " WHERE risk_reserved_until IS NOT NULL AND risk_decision IS DISTINCT FROM 'deny'", name);
		fo_change(follow.target, "CREATE TRIGGER risk_alert_confirm BEFORE INSERT ON %s FOR EACH ROW EXECUTE FUNCTION"
				  " risk_alert.confirm('risk_reserved_until', 'risk_decision', 'risk_score', 'risk_result')", name);
		fo_change(follow.target, "ALTER TABLE %s ENABLE REPLICA TRIGGER risk_alert_confirm", name);
	}
	if (!fo_exists(follow.target, "SELECT FROM pg_attrdef WHERE adrelid = to_regclass($1) AND pg_get_expr(adbin, adrelid)"
				   " = format('(clock_timestamp() + %L::interval)', $2::interval)", name, table->reserve))
		fo_change(follow.target, "ALTER TABLE %s ALTER risk_reserved_until SET DEFAULT clock_timestamp() + interval %s",
				  name, fo_literal(table->reserve));
	if (!fo_exists(follow.target, HAS_TRIGGER, name, "screen"))
		fo_change(follow.target, "SELECT risk_alert.add_screen(name, 'risk_score', 'risk_decision',"
				  " concurrency => 'serial', timeout => '1s', on_failure => 'closed', result_column => 'risk_result')"
				  " FROM risk_alert.stream WHERE relation = %s::regclass", fo_literal(name));
}

void
fo_subscribe(const char *conninfo)
{
	const char *connection = fo_literal(fo_conninfo(conninfo, !follow.dry_run));

	if (follow.subscribed)
	{
		if (!fo_exists(follow.target, HAS_SUBSCRIPTION " AND subconninfo = $2", follow.name,
					   fo_conninfo(conninfo, true)) && !follow.dry_run)
			fo_change(follow.target, "ALTER SUBSCRIPTION \"%s\" CONNECTION %s", follow.name, connection);
		fo_change(follow.target, "ALTER SUBSCRIPTION \"%s\" ENABLE", follow.name);
		fo_change(follow.target, "ALTER SUBSCRIPTION \"%s\" REFRESH PUBLICATION", follow.name);
		return;
	}

	/*
	 * The slot comes last, so that a failure leaves none that nobody reads.  CREATE SUBSCRIPTION
	 * cannot make it if both databases are on one server.
	 */
	fo_change(follow.target, "CREATE SUBSCRIPTION \"%s\" CONNECTION %s PUBLICATION \"%s\""
			  " WITH (create_slot = false, enabled = false)", follow.name, connection, follow.name);
	if (!follow.dry_run)
		puts("creating the slot, which waits for the source's open transactions");
	fo_change(follow.source, "SET lock_timeout = 0");
	fo_change(follow.source, "SELECT pg_create_logical_replication_slot('%s', 'pgoutput')", follow.name);
	fo_change(follow.source, "SET lock_timeout = '3s'");
	fo_change(follow.target, "ALTER SUBSCRIPTION \"%s\" ENABLE", follow.name);
	follow.subscribed = true;
}

void
fo_await_copy(void)
{
	const char *errors = NULL;
	int			idle = 0;

	for (int polls = 0; !follow.dry_run; polls++)
	{
		PGresult   *state = fo_query(follow.target,
			"SELECT string_agg(concat(b.srrelid::regclass, ' (' || p.tuples_processed || ' rows)'), ', '),"
			"       max(t.sync_error_count), count(w.pid)"
			"  FROM pg_subscription_rel b JOIN pg_stat_subscription_stats t ON t.subid = b.srsubid"
			"  LEFT JOIN pg_stat_subscription w ON (w.subid, w.relid) = (b.srsubid, b.srrelid)"
			"  LEFT JOIN pg_stat_progress_copy p USING (pid)"
			" WHERE b.srsubid = (" HAS_SUBSCRIPTION ") AND b.srsubstate NOT IN ('s', 'r')", follow.name, NULL);

		if (PQgetisnull(state, 0, 0))
			return;
		errors = errors != NULL ? errors : PQgetvalue(state, 0, 1);
		idle = PQgetvalue(state, 0, 2)[0] == '0' ? idle + 1 : 0;
		if (strcmp(errors, PQgetvalue(state, 0, 1)) != 0 || idle > PATIENCE_SECONDS * POLLS_PER_SECOND)
		{
			fo_obstacle("the copy fails, and the source keeps WAL while the risk server tries again",
						"See the risk server's log. Then run this command again, or with --drop to give up.");
			exit(EXIT_FAILURE);
		}
		if (polls % (REPORT_SECONDS * POLLS_PER_SECOND) == 0)
			printf("copying %s\n", PQgetvalue(state, 0, 0));
		usleep(1000000 / POLLS_PER_SECOND);
	}
}

void
fo_unsubscribe(void)
{
	if (follow.subscribed &&
		!fo_exists(follow.source, "SELECT FROM pg_replication_slots WHERE slot_name = $1", follow.name))
	{
		fo_change(follow.target, "ALTER SUBSCRIPTION \"%s\" DISABLE", follow.name);
		fo_change(follow.target, "ALTER SUBSCRIPTION \"%s\" SET (slot_name = NONE)", follow.name);
	}
	fo_change(follow.target, "DROP SUBSCRIPTION IF EXISTS \"%s\"", follow.name);
}
