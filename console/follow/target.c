/*
 * target.c
 *	  Creates the tables, the streams and the subscription on the risk server.
 *
 * Each step first looks whether it is done, so the command can be run again after any failure.
 * The tables refuse nothing that the source has accepted: they have a primary key, and other
 * constraints apply only to reservations (constraints.c).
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

#define HAS_TRIGGER \
"SELECT FROM pg_trigger WHERE tgrelid = to_regclass($1) AND tgtype & 1 = 1 AND tgfoid = to_regproc('risk_alert.' || $2)"

static void mend_triggers(const FoTable *table);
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
	follow.subscribed = fo_exists(follow.target, FO_HAS_SUBSCRIPTION, follow.name);
	follow.unstarted = fo_exists(follow.target, FO_HAS_SUBSCRIPTION " AND NOT subenabled AND oid NOT IN"
								 " (SELECT srsubid FROM pg_subscription_rel WHERE srsubstate <> 'i')", follow.name);
	follow.mark = PQgetvalue(fo_query(follow.target, "SELECT obj_description((" FO_HAS_SUBSCRIPTION "), 'pg_subscription')",
									  follow.name, NULL), 0, 0);

	/* the subscription's statement has the source's password */
	(void) fo_query(follow.target, "SET log_statement = none; SET log_min_error_statement = panic;"
					" SET log_min_duration_statement = -1", NULL);
}

/* Columns that were left out, such as card numbers, must not arrive because an option is forgotten */
void
fo_find_left_out(FoTable *table)
{
	if (table->without == NULL && fo_exists(follow.target, FO_HAS_TABLE, "risk_alert.followed"))
		table->without = PQgetvalue(fo_query(follow.target,
			"SELECT string_agg(quote_ident(c), ',') FROM risk_alert.followed, unnest(left_out) c"
			" WHERE relation = to_regclass($1)", table->here, NULL), 0, 0);
	if (table->without == NULL)
		table->without = "";
}

void
fo_find_table(FoTable *table)
{
	table->subscribed = fo_exists(follow.target, "SELECT FROM pg_subscription_rel WHERE srrelid = to_regclass($2)"
								  " AND srsubid = (" FO_HAS_SUBSCRIPTION ")", follow.name, table->name);

	/* a second table would get a stream without rules */
	if (!table->subscribed && fo_exists(follow.target, "SELECT WHERE to_regclass($1) IS DISTINCT FROM to_regclass($2)"
										" AND to_regclass($1) IS NOT NULL", table->here, table->name))
		fo_obstacle(fo_format("%s still has the name %s on the risk server", table->name, table->here),
					"Run this command without --dry-run. If another table has the new name there, rename that one.");

	/* confirm() merges the copy into the rows that are here, which keep their decisions */
	if (!table->subscribed && fo_exists(follow.target, FO_HAS_TABLE, table->name) &&
		!fo_exists(follow.target, HAS_TRIGGER, table->name, "confirm") &&
		fo_exists(follow.target, fo_format("SELECT FROM %s LIMIT 1", table->name)))
		fo_obstacle(fo_format("%s has rows on the risk server, with which the copy could collide", table->name),
					fo_format("TRUNCATE %s -- there, after saving what you need", table->name));
}

void
fo_create_table(const FoTable *table)
{
	if (!fo_exists(follow.target, "SELECT WHERE to_regnamespace($1) IS NOT NULL", table->schema))
		fo_change(follow.target, "CREATE SCHEMA IF NOT EXISTS %s", table->schema);
	fo_add_columns(table);
	mend_triggers(table);

	/* while the table has this row and no subscription, protection says so, and waits are held */
	if (!table->subscribed)
		fo_change(follow.target, "INSERT INTO risk_alert.followed VALUES (%s, %s)"
				  " ON CONFLICT (relation) DO UPDATE SET since = excluded.since", fo_literal(table->name), table->since);
	fo_change(follow.target, "UPDATE risk_alert.followed SET left_out = %s WHERE relation = %s::regclass",
			  fo_literal(table->left_out), fo_literal(table->name));
	if (table->event_time == NULL)
		return;
	if (!fo_exists(follow.target, HAS_TRIGGER, table->name, "capture"))
	{
		fo_change(follow.target, "SELECT risk_alert.watch(%s, event_time => %s)", fo_literal(table->name),
				  fo_literal(table->time_column));
		fo_change(follow.target, "ALTER TABLE %s ENABLE ALWAYS TRIGGER risk_alert_capture", table->name);
	}
	if (table->reserve != NULL)
		add_reservations(table);
	if (table->reserve != NULL || fo_exists(follow.target, HAS_TRIGGER, table->name, "confirm"))
		fo_copy_constraints(table);
	if (table->write_back != NULL)
		fo_set_write_back(table);
}

/* Let our triggers fire for replicated rows again, which ENABLE TRIGGER ALL ends */
static void
mend_triggers(const FoTable *table)
{
	PGresult   *found = fo_query(follow.target,
		"SELECT tgrelid::regclass, CASE tgname WHEN 'risk_alert_confirm' THEN 'REPLICA' ELSE 'ALWAYS' END, tgname"
		"  FROM pg_trigger WHERE COALESCE(pg_partition_root(tgrelid), tgrelid::regclass) = to_regclass($1)"
		"   AND (tgname IN ('risk_alert_confirm', 'risk_alert_reference') OR tgname = 'risk_alert_capture' AND $2)"
		"   AND tgenabled <> 'A' AND (tgname, tgenabled) <> ('risk_alert_confirm', 'R')",
		table->name, table->event_time != NULL ? "t" : "f", NULL);

	for (int i = 0; i < PQntuples(found); i++)
		fo_change(follow.target, "ALTER TABLE %s ENABLE %s TRIGGER %s", PQgetvalue(found, i, 0),
				  PQgetvalue(found, i, 1), PQgetvalue(found, i, 2));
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

		/* the event time is named, since the source's may be an earlier or a local one */
		fo_change(follow.target, "CREATE TRIGGER risk_alert_confirm BEFORE INSERT OR UPDATE ON %s FOR EACH ROW EXECUTE FUNCTION"
				  " risk_alert.confirm('risk_reserved_until', 'risk_decision', 'risk_score', 'risk_result', %s)",
				  name, fo_literal(table->time_name));
		fo_change(follow.target, "ALTER TABLE %s ENABLE REPLICA TRIGGER risk_alert_confirm", name);

		/* set_lifecycle() extends the condition for drafts, so that a reserved row does not count as one */
		fo_change(follow.target, "SELECT risk_alert.set_lifecycle(stream, draft, paid, void, forced) FROM risk_alert.streams"
				  " WHERE to_regclass(table_name) = %s::regclass AND draft IS NOT NULL", fo_literal(name));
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
fo_update_connection(const char *conninfo)
{
	const char *connection = fo_conninfo(conninfo, true);

	if (!follow.dry_run && !fo_exists(follow.target, FO_HAS_SUBSCRIPTION " AND subconninfo = $2", follow.name, connection))
		fo_change(follow.target, "ALTER SUBSCRIPTION \"%s\" CONNECTION %s", follow.name, fo_literal(connection));
}

void
fo_subscribe(const char *conninfo)
{
	const char *connection = fo_literal(fo_conninfo(conninfo, !follow.dry_run));
	bool		refresh = follow.subscribed;

	/*
	 * The slot comes last, so that a failure leaves none that nobody reads.  CREATE SUBSCRIPTION
	 * cannot make it if both databases are on one server.
	 */
	if (!follow.subscribed)
		fo_change(follow.target, "CREATE SUBSCRIPTION \"%s\" CONNECTION %s PUBLICATION \"%s\""
				  " WITH (create_slot = false, enabled = false%s); COMMENT ON SUBSCRIPTION \"%s\" IS %s",
				  follow.name, connection, follow.name, PQserverVersion(follow.source) >= 170000 &&
				  PQserverVersion(follow.target) >= 170000 ? ", failover" : "", follow.name, fo_literal(follow.mark));
	else
		fo_update_connection(conninfo);
	if (!follow.subscribed || (follow.unstarted && !fo_exists(follow.source, FO_HAS_SLOT, follow.name)))
		fo_create_slot();
	else
		fo_let_slot_fail_over(conninfo);
	fo_change(follow.target, "ALTER SUBSCRIPTION \"%s\" ENABLE", follow.name);
	if (refresh)
		fo_change(follow.target, "ALTER SUBSCRIPTION \"%s\" REFRESH PUBLICATION", follow.name);
	follow.subscribed = true;
	follow.unstarted = false;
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
			"       max(COALESCE(to_jsonb(t) ->> 'sync_table_error_count',"
			"                    to_jsonb(t) ->> 'sync_error_count')::int8), count(w.pid)"
			"  FROM pg_subscription_rel b JOIN pg_stat_subscription_stats t ON t.subid = b.srsubid"
			"  LEFT JOIN pg_stat_subscription w ON (w.subid, w.relid) = (b.srsubid, b.srrelid)"
			"  LEFT JOIN pg_stat_progress_copy p USING (pid)"
			" WHERE b.srsubid = (" FO_HAS_SUBSCRIPTION ") AND b.srsubstate NOT IN ('s', 'r')", follow.name, NULL);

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

/* One error may be from before this run has mended its cause */
void
fo_await_changes(void)
{
	const char *end = PQgetvalue(fo_query(follow.source, "SELECT pg_current_wal_flush_lsn()", NULL), 0, 0);
	const char *errors = NULL;
	int			idle = 0;

	for (int polls = 1; !follow.dry_run; polls++)
	{
		PGresult   *state = fo_query(follow.target,
			"SELECT w.latest_end_lsn >= $2, t.apply_error_count, t.apply_error_count > $3::bigint + 1, w.pid"
			"  FROM pg_stat_subscription w JOIN pg_stat_subscription_stats t USING (subid)"
			" WHERE subid = (" FO_HAS_SUBSCRIPTION ") AND w.relid IS NULL", follow.name, end, errors != NULL ? errors : "0", NULL);

		if (PQntuples(state) == 0 || PQgetvalue(state, 0, 0)[0] == 't')
			return;
		idle = PQgetisnull(state, 0, 3) ? idle + 1 : 0;
		if ((errors != NULL && PQgetvalue(state, 0, 2)[0] == 't') || idle > PATIENCE_SECONDS * POLLS_PER_SECOND)
		{
			fo_obstacle("the feed fails, and the source keeps WAL while the risk server tries again",
						"Mend the error in the risk server's log. Or run this command with --drop, and begin again.");
			exit(EXIT_FAILURE);
		}
		errors = errors != NULL ? errors : PQgetvalue(state, 0, 1);
		if (polls % (REPORT_SECONDS * POLLS_PER_SECOND) == 0)
			puts("waiting for the feed to catch up");
		usleep(1000000 / POLLS_PER_SECOND);
	}
}

void
fo_unsubscribe(void)
{
	bool		has_slot = fo_exists(follow.source, FO_HAS_SLOT, follow.name);
	int			before = follow.obstacles;

	if (has_slot && !follow.subscribed)
		fo_obstacle(fo_format("this risk server has no subscription \"%s\", so the slot may be another one's", follow.name),
					"Name that one in --database. If it is gone, leave out --database.");

	/* a clone of the source has the publication too */
	if (!has_slot && fo_exists(follow.target, "SELECT FROM pg_stat_subscription WHERE subid = (" FO_HAS_SUBSCRIPTION ")"
							   " AND received_lsn IS NOT NULL", follow.name))
		fo_obstacle(fo_format("subscription \"%s\" is running, but not from this source", follow.name),
					"Name its source in --source.");
	if (follow.obstacles > before)
		exit(EXIT_FAILURE);
	if (follow.subscribed && !has_slot)
	{
		fo_change(follow.target, "ALTER SUBSCRIPTION \"%s\" DISABLE", follow.name);
		fo_change(follow.target, "ALTER SUBSCRIPTION \"%s\" SET (slot_name = NONE)", follow.name);
	}
	fo_change(follow.target, "DROP SUBSCRIPTION IF EXISTS \"%s\"", follow.name);
}
