/*
 * source.c
 *	  Checks the source and its tables, and publishes them.
 *
 * The role needs to own the tables, to create a publication, and to replicate; no superuser.
 *
 * Publishing a table makes its UPDATEs and DELETEs fail if it has no replica identity, so such tables
 * are refused.  That goes for future partitions too, which get only the primary key.
 *
 * A table is published whole, since a column list blocks migrations of its columns.  The risk server
 * adds new columns by itself.  Only --without makes a list, which must cover the replica identity.
 */
#include <string.h>

#include "follow.h"
#include "log.h"
#include "tls.h"

/* How the comment of our publications and subscriptions begins; a random part follows */
#define MARK "made by risk-alert-console follow, "

#define HAS_PUBLICATION "SELECT obj_description(oid, 'pg_publication') FROM pg_publication WHERE pubname = $1"

/* What is wrong with the server, and the remedy.  $1 is our name, $2 follow.subscribed, $3 follow.unstarted. */
static const char server_problems[] =
"SELECT problem, remedy FROM (SELECT) x LEFT JOIN pg_replication_slots s ON s.slot_name = $1::text, LATERAL (VALUES"
" (pg_is_in_recovery(), 'the source is a standby', 'Name the primary.'),"
/* From version 19 on, a logical slot turns on logical decoding also under wal_level = replica */
" (current_setting('wal_level') NOT IN ('logical',"
"      CASE WHEN current_setting('server_version_num')::int >= 190000 THEN 'replica' ELSE 'logical' END),"
"  'wal_level is not logical at the source',"
"  'Set wal_level = logical, and restart it. RDS and Aurora: rds.logical_replication = 1."
" Cloud SQL: cloudsql.logical_decoding = on.'),"
" (current_setting('synchronous_standby_names') ~ '[*]', 'commits at the source could wait for the risk server',"
"  'Name the standbys in synchronous_standby_names, instead of *.'),"
" (NOT $2 AND s IS NULL AND (SELECT count(*) + 2 FROM pg_replication_slots)"
"                           > current_setting('max_replication_slots')::int,"
"  'the source has fewer than two free replication slots', 'Raise max_replication_slots, and restart it.'),"
" (NOT $2 AND s.slot_name IS NOT NULL, format('the source has a slot \"%s\" already', $1),"
"  'If another risk server uses it, choose another --name. If it is left over, run this command with --drop"
" and without --database.'),"
" ($2 AND NOT ($3 AND s.slot_name IS NULL) AND (s.database IS DISTINCT FROM current_database() OR s.wal_status = 'lost'),"
"  format('subscription \"%s\" exists, but this source has no usable slot for it', $1),"
"  'If the slot is lost, run this command with --drop, and begin again.'),"
" (NOT has_database_privilege(current_database(), 'CREATE') AND $1 NOT IN (SELECT pubname FROM pg_publication),"
"  'the role may not create a publication', format('GRANT CREATE ON DATABASE %I TO %I', current_database(), user))"
") v (holds, problem, remedy) WHERE holds";

/* Table $1, with its replica identity or else its primary key, and whether a partition has FULL */
#define TABLE_FACTS \
"WITH t AS (SELECT c.*, n.nspname, format('%I.%I', n.nspname, c.relname) AS name," \
"  ARRAY(SELECT a.attname::text FROM pg_index i, unnest(i.indkey) WITH ORDINALITY k (attnum, n), pg_attribute a" \
"         WHERE i.indrelid = c.oid AND i.indimmediate AND i.indisvalid AND k.n <= i.indnkeyatts" \
"           AND CASE c.relreplident WHEN 'i' THEN i.indisreplident ELSE i.indisprimary END" \
"           AND (a.attrelid, a.attnum) = (c.oid, k.attnum) ORDER BY k.n) AS identity," \
"  ARRAY(SELECT attname::text FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped" \
"           AND attgenerated = '') AS columns," \
"  ARRAY(SELECT attname::text FROM pg_attribute WHERE attrelid = c.oid AND attgenerated <> '') AS generated," \
"  ARRAY(SELECT COALESCE((SELECT k FROM pg_attribute WHERE attrelid = c.oid AND attname = k), (parse_ident(k))[1])" \
"          FROM unnest(string_to_array($2, ',')) k) AS key," \
"  ARRAY(SELECT COALESCE((SELECT k FROM pg_attribute WHERE attrelid = c.oid AND attname = k), (parse_ident(k))[1])" \
"          FROM unnest(string_to_array($4, ',')) k) AS left_out," \
"  COALESCE((SELECT attname::text FROM pg_attribute WHERE attrelid = c.oid AND attname = $3::text)," \
"           (parse_ident(NULLIF($3, '')))[1]) AS event_time," \
"  c.relreplident = 'f' OR EXISTS (SELECT FROM pg_partition_tree(c.oid) p JOIN pg_class l ON l.oid = p.relid" \
"                                   WHERE l.relreplident = 'f') AS is_full" \
" FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace WHERE c.oid = $1::regclass) "

/* What is wrong with table $1, whose key may be $2 and whose event time may be $3 */
static const char table_problems[] = TABLE_FACTS
"SELECT format(problem, name), remedy FROM t, LATERAL (VALUES"
" (relkind NOT IN ('r', 'p') OR relpersistence <> 'p' OR relispartition,"
"  '%s cannot be followed', 'Name a logged table, or the root of a partitioned table.'),"
" (relkind = 'r' AND t.oid IN (SELECT inhparent FROM pg_inherits),"
"  '%s cannot be followed, since the rows of its child tables are not replicated as its own',"
"  'Move their rows into it and drop them, or use declarative partitioning. Then run this command again.'),"
" (NOT pg_has_role(relowner, 'USAGE'), 'only the owner of %s may publish it',"
"  format('GRANT %s TO %I', relowner::regrole, user)),"
" (row_security_active(t.oid), 'row-level security would hide rows of %s from the copy',"
"  format('ALTER ROLE %I BYPASSRLS', user)),"
" (identity = '{}' AND (relreplident <> 'f' OR key = '{}' OR relkind = 'p'),"
"  '%s has no primary key that is not deferrable', 'Add one. Without it, publishing would make UPDATE and DELETE fail.'),"
" (identity && generated OR is_full AND generated <> '{}' AND current_setting('server_version_num')::int >= 180000,"
"  'the replica identity of %s has a generated column', 'Choose another one with ALTER TABLE ... REPLICA IDENTITY.'),"
" (NOT key <@ CASE relreplident WHEN 'f' THEN columns ELSE identity END,"
"  '--key is not a part of the key of %s', 'Choose among: ' || array_to_string(identity, ', ')),"
" (NOT left_out <@ (columns || generated) OR left_out && (identity || key || event_time),"
"  '--without names the key or the event time of %s, or a column that it does not have',"
"  'Pass --without with some of: ' || array_to_string(columns, ', ')),"
" (left_out <> '{}' AND (is_full OR current_setting('server_version_num')::int < 150000),"
"  'columns of %s cannot be left out', 'That needs PostgreSQL 15 at the source, and a replica identity other than FULL.'),"
" (event_time <> ALL (columns), '--event-time names no replicated column of %s',"
"  'Choose among: ' || array_to_string(columns, ', '))"
") v (holds, problem, remedy) WHERE holds"
" UNION ALL SELECT format('with its replica identity, publishing %s could make UPDATE and DELETE fail', l.oid::regclass),"
"                  format('ALTER TABLE %s REPLICA IDENTITY DEFAULT', l.oid::regclass)"
" FROM t JOIN pg_class l ON l.oid = t.oid OR l.oid IN (SELECT relid FROM pg_partition_tree(t.oid))"
" WHERE t.relkind IN ('r', 'p') AND (l.relreplident = 'n' OR l.relreplident = 'i' AND t.relkind = 'p')";

/*
 * The columns of table $1, except $2, with types that accept whatever the source's may come to hold: without a
 * length or precision, the base type for a domain, and text for an enum or another type of the user's
 */
static const char column_types[] =
"WITH RECURSIVE t (attnum, attname, attcollation, type, is_array, depth) AS ("
" SELECT attnum, attname, attcollation, atttypid, false, 0 FROM pg_attribute"
"  WHERE attrelid = $1::regclass AND attnum > 0 AND NOT attisdropped AND attgenerated = '' AND attname <> ALL ($2)"
" UNION ALL SELECT attnum, attname, attcollation, CASE typtype WHEN 'd' THEN typbasetype ELSE typelem END,"
"                  is_array OR typtype <> 'd', depth + 1"
"  FROM t JOIN pg_type y ON y.oid = t.type WHERE typtype = 'd' OR typinput = 'array_in'::regproc)"
" SELECT DISTINCT ON (attnum) attname,"
"  CASE WHEN e.oid IS NOT NULL OR typnamespace = 'pg_catalog'::regnamespace AND typname !~ '^reg'"
"       THEN typname ELSE 'text' END, CASE WHEN is_array THEN '[]' END, e.extname, NULLIF(c.collname, 'default'),"
"  CASE WHEN NOT c.collisdeterministic THEN COALESCE(j ->> 'colllocale', j ->> 'colliculocale', j ->> 'collcollate') END,"
"  j ->> 'collicurules'"
" FROM t JOIN pg_type y ON y.oid = t.type LEFT JOIN pg_collation c ON c.oid = t.attcollation CROSS JOIN to_jsonb(c) j"
" LEFT JOIN pg_depend d ON (d.classid, d.objid, d.deptype) = ('pg_type'::regclass, y.oid, 'e') AND y.typtype = 'b'"
" LEFT JOIN pg_extension e ON e.oid = d.refobjid ORDER BY attnum, depth DESC";

/* Is the default of column $2 of table $1 a local time? */
static const char local_default[] =
"SELECT e !~* 'utc|gmt' AND (e ~ 'AT TIME ZONE|timezone[(]' OR EXISTS ("
"        SELECT FROM generate_series(now(), now() + '1 year', '3 months') t WHERE extract(timezone FROM t) <> 0))"
"  FROM pg_attribute LEFT JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum), pg_get_expr(adbin, adrelid) e"
" WHERE attrelid = $1::regclass AND attname = $2";

/*
 * When the oldest open transaction began, and whether that is a guess.  Other roles' times are hidden,
 * but their locks are not.
 */
static const char oldest_transaction[] =
"SELECT LEAST(now(), min(COALESCE(began, known - interval '1 hour'))), bool_or(began IS NULL) FROM ("
" SELECT xact_start, now() FROM pg_stat_activity WHERE datname = current_database() AND usesysid IS NOT NULL"
"    AND pid NOT IN (SELECT pid FROM pg_stat_replication)"
"    AND (xact_start IS NOT NULL OR COALESCE(state, 'disabled') = 'disabled'"
"                                   AND pid IN (SELECT pid FROM pg_locks WHERE locktype = 'virtualxid'))"
" UNION ALL SELECT NULL, prepared FROM pg_prepared_xacts WHERE database = current_database()) t (began, known)";

static bool refuse_hypertable(const FoTable *table);
static void check_time_zone(FoTable *table);
static int	report(const PGresult *problems);
static const char *join_identifiers(const PGresult *rows, int column);

/* Is the publication ours?  Names are alike everywhere, and addresses change in a failover; comments stay. */
bool
fo_check_publication(bool dropping)
{
	const char *name = follow.name;
	PGresult   *found = fo_query(follow.source, HAS_PUBLICATION, name, NULL);
	const char *mark = PQntuples(found) > 0 ? PQgetvalue(found, 0, 0) : "";
	bool		marked = strncmp(mark, MARK, strlen(MARK)) == 0;

	if (follow.subscribed && (!marked || strcmp(mark, follow.mark) != 0))
		fo_obstacle(fo_format("this command has not made subscription \"%s\" for this source", name),
					!dropping ? "Correct --source. For a second source, choose another --name." :
					fo_format("Correct --source. If that is gone: ALTER SUBSCRIPTION \"%s\" DISABLE; ALTER SUBSCRIPTION"
							  " \"%s\" SET (slot_name = NONE); DROP SUBSCRIPTION \"%s\"", name, name, name));
	else if (PQntuples(found) > 0 && !marked)
		fo_obstacle(fo_format("the source has a publication \"%s\" that this command has not made", name),
					dropping ? "Correct --name, or drop it yourself." : "Choose another --name.");
	else
	{
		follow.mark = marked ? mark :
			PQgetvalue(fo_query(follow.source, "SELECT '" MARK "' || now() || ', ' || random()", NULL), 0, 0);
		return true;
	}
	return false;
}

void
fo_check_source(const char *conninfo)
{
	PGconn	   *probe;

	if (PQserverVersion(follow.source) < 130000)
	{
		fo_obstacle("the source is older than PostgreSQL 13", "Upgrade it, or make the subscription by hand.");
		return;
	}
	(void) report(fo_query(follow.source, server_problems, follow.name, follow.subscribed ? "t" : "f",
						   follow.unstarted ? "t" : "f", NULL));

	/* each service grants this in its own way, so try it */
	probe = tls_connect((const char *[]) {"connect_timeout", "dbname", "replication", NULL},
						(const char *[]) {"30", conninfo, "database", NULL});
	if (PQstatus(probe) != CONNECTION_OK)
		fo_obstacle(fo_format("could not connect to the source for replication: %s", PQerrorMessage(probe)),
					fo_format(fo_exists(follow.source, "SELECT FROM pg_roles WHERE rolname = 'rds_replication'") ?
							  "GRANT rds_replication TO %s" : "ALTER ROLE %s REPLICATION",
							  fo_identifier(PQuser(follow.source))));
	PQfinish(probe);
	if (fo_exists(follow.source, "SELECT WHERE current_setting('max_slot_wal_keep_size') = '-1'"))
		log_line("warning: while the risk server is away, the source keeps WAL until its disk is full;"
				 " set max_slot_wal_keep_size there");
}

void
fo_check_table(FoTable *table)
{
	const char *key = table->key != NULL ? table->key : "";
	const char *event_time = table->event_time != NULL ? table->event_time : "";
	PGresult   *facts;

	(void) fo_query(follow.source, "RESET search_path", NULL);
	facts = fo_query(follow.source, "SELECT pg_catalog.to_regclass($1)::pg_catalog.oid", table->given, NULL);
	(void) fo_query(follow.source, FO_SAFE_PATH, NULL);
	if (PQgetisnull(facts, 0, 0))
	{
		fo_obstacle(fo_format("table %s does not exist at the source", table->given),
					"Correct --table. If it was renamed, pass its new name.");
		return;
	}
	facts = fo_query(follow.source, "SELECT format('%I.%I', nspname, relname) FROM pg_class c"
					 " JOIN pg_namespace n ON n.oid = relnamespace WHERE c.oid = $1", PQgetvalue(facts, 0, 0), NULL);
	table->name = PQgetvalue(facts, 0, 0);
	if (refuse_hypertable(table))
		return;
	fo_identify_table(table);
	fo_find_left_out(table);
	if (report(fo_query(follow.source, table_problems, table->name, key, event_time, table->without, NULL)) > 0)
		return;
	facts = fo_query(follow.source, TABLE_FACTS "SELECT nspname, relname, event_time, is_full,"
					 " array_to_string(generated, ', '), unnest(COALESCE(NULLIF(key, '{}'), identity)),"
					 " CASE relreplident WHEN 'f' THEN columns ELSE identity END, left_out FROM t",
					 table->name, key, event_time, table->without, NULL);
	table->schema = fo_identifier(PQgetvalue(facts, 0, 0));
	table->name = fo_format("%s.%s", table->schema, fo_identifier(PQgetvalue(facts, 0, 1)));
	table->time_name = PQgetvalue(facts, 0, 2);
	table->time_column = fo_identifier(table->time_name);
	table->left_out = PQgetvalue(facts, 0, 7);
	table->key_columns = join_identifiers(facts, 5);
	table->identity = PQgetvalue(facts, 0, 6);
	table->blocked = PQserverVersion(follow.source) >= 150000 &&
		fo_exists(follow.source, "SELECT FROM pg_publication_rel JOIN pg_publication p ON p.oid = prpubid"
				  " JOIN pg_attribute ON attrelid = prrelid AND attname = ANY ($3::name[])"
				  " WHERE pubname = $1 AND prrelid = $2::regclass AND prattrs IS NOT NULL"
				  " AND ($4 OR attnum <> ALL (prattrs))", follow.name, table->name, table->identity, PQgetvalue(facts, 0, 3));
	table->columns = fo_query(follow.source, column_types, table->name, table->left_out, NULL);
	check_time_zone(table);
	if (table->without[0] != '\0')
		log_line("warning: leaving out columns of %s puts a column list on it. At the source, its other columns then cannot"
				 " change their types or be dropped, and REPLICA IDENTITY FULL or a key on a new column makes UPDATE fail."
				 " New columns arrive only when this command is run again.", table->name);
	if (PQgetlength(facts, 0, 4) > 0)
		log_line("warning: generated columns of %s are left out: %s", table->name, PQgetvalue(facts, 0, 4));
}

/* A hypertable has no children until its first row, so ask TimescaleDB's catalog */
static bool
refuse_hypertable(const FoTable *table)
{
	if (!fo_exists(follow.source, "SELECT FROM pg_extension WHERE extname = 'timescaledb'") ||
		!fo_exists(follow.source, "SELECT FROM _timescaledb_catalog.hypertable"
				   " WHERE format('%I.%I', schema_name, table_name) = $1", table->name))
		return false;
	fo_obstacle(fo_format("%s is a hypertable of TimescaleDB, whose rows are in other tables", table->name),
				"Use a table with declarative partitioning.");
	return true;
}

/* An event time without a zone is read as UTC.  If it is not, reservations and payments are hours apart. */
static void
check_time_zone(FoTable *table)
{
	const char *column = table->time_name;
	const char *time = table->time_column;

	for (int i = 0; i < PQntuples(table->columns); i++)
	{
		const char *type = PQgetvalue(table->columns, i, FO_COLUMN_TYPE);

		if (strcmp(PQgetvalue(table->columns, i, FO_COLUMN_NAME), column) == 0)
			table->zoneless = strcmp(type, "timestamp") == 0 || strcmp(type, "date") == 0;
	}
	if (!table->zoneless)
		return;
	table->local_time = PQgetvalue(fo_query(follow.source, local_default, table->name, column, NULL), 0, 0)[0] == 't';
	if (table->reserve != NULL &&
		(table->local_time ||
		 fo_exists(follow.source, fo_format("SELECT FROM %s WHERE %s BETWEEN " FO_UTC_NOW " + '10 minutes' AND "
											FO_UTC_NOW " + '14 hours' LIMIT 1", table->name, time))))
		fo_obstacle(fo_format("--reserve needs UTC, but %s of %s seems to hold local time: its default does, or rows"
							  " lie in the future", time, table->name),
					fo_format("Name a timestamptz column in --event-time. If there is none, add one at the source:"
							  " ALTER TABLE %s ADD event_time timestamptz; ALTER TABLE %s ALTER event_time SET DEFAULT"
							  " now(); and fill it in the rows that features need.", table->name, table->name));
}

/*
 * Find the event time from which copied rows are scored.  An open transaction stores the time at which
 * it began.  A time without a zone may be hours behind UTC, but not behind the table's newest row.
 */
void
fo_find_boundaries(void)
{
	PGresult   *oldest;
	bool		guessed = false;

	(void) fo_query(follow.source, "BEGIN ISOLATION LEVEL REPEATABLE READ", NULL);
	oldest = fo_query(follow.source, oldest_transaction, NULL);
	for (FoTable *table = follow.tables; table < follow.tables + follow.ntables; table++)
	{
		const PGresult *since = oldest;

		if (table->subscribed)
			continue;
		if (table->zoneless)
			since = fo_query(follow.source, fo_format(
				"SELECT COALESCE((max(%s) + interval '1 microsecond') AT TIME ZONE 'UTC', now() - interval '1 day')"
				" - (now() - $1::timestamptz) FROM %s WHERE %s < LEAST(" FO_UTC_NOW ", %s)", table->time_column, table->name,
				table->time_column, table->local_time ? "localtimestamp" : "NULL"), PQgetvalue(oldest, 0, 0), NULL);
		table->since = fo_literal(PQgetvalue(since, 0, 0));
		guessed |= table->event_time != NULL && PQgetvalue(oldest, 0, 1)[0] == 't';
	}
	(void) fo_query(follow.source, "COMMIT", NULL);
	if (guessed)
		log_line("warning: the age of an open transaction is hidden, so the last hour's rows are scored too;"
				 " a member of pg_read_all_stats sees it");
}

void
fo_publish(const FoTable *table)
{
	static bool exists = false;
	const char *drop = "";
	const char *filter = "";
	PGresult   *published;

	if (!exists && !fo_exists(follow.source, HAS_PUBLICATION, follow.name))
		fo_change(follow.source, "CREATE PUBLICATION \"%s\" WITH (publish_via_partition_root);"
				  " COMMENT ON PUBLICATION \"%s\" IS %s", follow.name, follow.name, fo_literal(follow.mark));
	exists = true;

	/* in one transaction, so that no change of the table is left out */
	published = fo_query(follow.source, fo_format(
		"SELECT %s FROM pg_publication_rel r JOIN pg_publication p ON p.oid = r.prpubid"
		" WHERE p.pubname = $1 AND r.prrelid = $2::regclass",
		PQserverVersion(follow.source) >= 150000 ? "pg_get_expr(prqual, prrelid)" : "NULL"), follow.name, table->name, NULL);
	if (PQntuples(published) > 0)
		drop = fo_format("ALTER PUBLICATION \"%s\" DROP TABLE ONLY %s; ", follow.name, table->name);
	else if (table->subscribed)
		log_line("warning: %s was removed from the publication, and its changes since then are missing", table->name);
	if (table->replaces != NULL)
	{
		log_line("warning: %s leaves the publication, since %s has taken its place", table->replaces, table->name);
		drop = fo_format("%sALTER PUBLICATION \"%s\" DROP TABLE ONLY %s; ", drop, follow.name, table->replaces);
	}
	if (PQntuples(published) > 0 && !PQgetisnull(published, 0, 0))
	{
		filter = fo_format(" WHERE (%s)", PQgetvalue(published, 0, 0));
		log_line("warning: %s keeps its row filter, so other rows are missing:%s", table->name, filter);
	}
	fo_change(follow.source, "BEGIN; %sALTER PUBLICATION \"%s\" ADD TABLE ONLY %s%s%s; COMMIT", drop, follow.name,
			  table->name, table->without[0] != '\0' ?
			  fo_format(" (%s)", join_identifiers(table->columns, FO_COLUMN_NAME)) : "", filter);
}

/* Undo what others have done to the publication.  A table keeps its place in it when it is renamed. */
void
fo_mend_publication(void)
{
	PGresult   *published = fo_query(follow.source, "SELECT format('%I.%I', schemaname, tablename)"
									 " FROM pg_publication_tables WHERE pubname = $1", follow.name, NULL);

	for (int i = 0; i < PQntuples(published); i++)
	{
		const char *name = PQgetvalue(published, i, 0);

		if (fo_exists(follow.target, FO_HAS_TABLE, name))
			continue;
		log_line("warning: %s leaves the publication, since the risk server has no such table", name);
		fo_change(follow.source, "ALTER PUBLICATION \"%s\" DROP TABLE ONLY %s", follow.name, name);
	}
	if (fo_exists(follow.source, "SELECT FROM pg_publication WHERE pubname = $1"
				  " AND NOT (pubinsert AND pubupdate AND pubdelete AND pubtruncate)", follow.name))
	{
		log_line("warning: the publication left out some kinds of changes, and those are missing");
		fo_change(follow.source, "ALTER PUBLICATION \"%s\" SET (publish = 'insert, update, delete, truncate')", follow.name);
	}
}

void
fo_drop_at_source(void)
{
	/* this fails while somebody uses the slot, and then the publication stays too */
	fo_change(follow.source, "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots"
			  " WHERE slot_name = '%s' AND database = current_database()", follow.name);
	fo_change(follow.source, "DROP PUBLICATION IF EXISTS \"%s\"", follow.name);
}

/* Report each row of a problem and its remedy, and return their number */
static int
report(const PGresult *problems)
{
	for (int i = 0; i < PQntuples(problems); i++)
		fo_obstacle(PQgetvalue(problems, i, 0), PQgetvalue(problems, i, 1));
	return PQntuples(problems);
}

/* Return a column of a result as a list of quoted names */
static const char *
join_identifiers(const PGresult *rows, int column)
{
	const char *list = "";

	for (int i = 0; i < PQntuples(rows); i++)
		list = fo_format("%s%s%s", list, i > 0 ? ", " : "", fo_identifier(PQgetvalue(rows, i, column)));
	return list;
}
