/*
 * columns.c
 *	  Keeps the columns of a table on the risk server in step with those at the source.
 *
 * Replication matches columns by name.  So a renamed column looks like a new one, and rules would go on
 * reading the old one.  What takes a decision or a long lock is left to the user, with its statement.
 */
#include <stdio.h>

#include "follow.h"
#include "log.h"

#define HAS_COLUMN "SELECT FROM pg_attribute WHERE attrelid = $1::regclass AND attname = $2"

/* The comment of a new column until it is filled, so that an interrupted run is continued */
#define UNFILLED "'not filled yet: run risk-alert-console follow again'"

/* Might column $2 of table $1 refuse values of type $3?  Types of the user's are not judged. */
static const char too_narrow[] =
"SELECT FROM pg_attribute JOIN pg_type t ON t.oid = atttypid, to_regtype($3) s"
" WHERE attrelid = $1::regclass AND attname = $2 AND typnamespace = 'pg_catalog'::regnamespace"
"   AND s NOT IN (t.oid, typelem) AND 'text'::regtype NOT IN (t.oid, typelem) AND typname !~ 'varchar'"
"   AND NOT EXISTS (SELECT FROM pg_cast WHERE castsource = s AND casttarget IN (t.oid, typelem) AND castcontext = 'i')";

static const char *find_type(const FoTable *table, int column);
static void report_type(const FoTable *table, const char *name, const char *type);
static void check_gone(const FoTable *table, const char *added);

/* Create the table, or add the columns that it lacks */
void
fo_add_columns(const FoTable *table)
{
	bool		exists = fo_exists(follow.target, FO_HAS_TABLE, table->name);
	const char *list = "";
	const char *added = NULL;

	for (int i = 0; i < PQntuples(table->columns); i++)
	{
		const char *name = PQgetvalue(table->columns, i, FO_COLUMN_NAME);
		const char *column = fo_identifier(name);
		const char *element = find_type(table, i);
		const char *type = fo_format("%s%s", element, PQgetvalue(table->columns, i, FO_COLUMN_ARRAY));

		if (!exists)
			list = fo_format("%s%s %s, ", list, column, type);
		else if (!fo_exists(follow.target, HAS_COLUMN, table->name, name))
		{
			added = column;
			fo_change(follow.target, "ALTER TABLE %s ADD COLUMN %s %s", table->name, column, type);
			if (table->subscribed && table->event_time == NULL)
				fo_change(follow.target, "COMMENT ON COLUMN %s.%s IS " UNFILLED, table->name, column);
			else if (table->subscribed)
				log_line("warning: new column %s of %s is NULL in the events that are here already, also for features",
						 column, table->name);
		}
		else if (fo_exists(follow.target, too_narrow, table->name, name, element))
			report_type(table, name, type);
	}
	if (exists)
		check_gone(table, added);
	else
		fo_change(follow.target, "CREATE TABLE %s (%sPRIMARY KEY (%s))", table->name, list, table->key_columns);
}

/* Return the type of a column or of its elements, and create its extension */
static const char *
find_type(const FoTable *table, int column)
{
	const char *type = fo_identifier(PQgetvalue(table->columns, column, FO_COLUMN_TYPE));
	const char *extension = PQgetvalue(table->columns, column, FO_COLUMN_EXTENSION);
	PGresult   *found;

	if (extension[0] == '\0')
		return type;
	found = fo_query(follow.target, "SELECT COALESCE(extnamespace::regnamespace::text, quote_ident(schema), 'public'), e.oid"
					 " FROM pg_available_extension_versions LEFT JOIN pg_extension e ON extname = name WHERE name = $1",
					 extension, NULL);
	if (PQntuples(found) == 0)
		return "text";
	if (PQgetisnull(found, 0, 1))
		fo_change(follow.target, "CREATE EXTENSION IF NOT EXISTS %s SCHEMA %s CASCADE", fo_identifier(extension),
				  PQgetvalue(found, 0, 0));
	return fo_format("%s.%s", PQgetvalue(found, 0, 0), type);
}

/* Name the statements that change a column's type.  If rules use it, a capture trigger is in the way. */
static void
report_type(const FoTable *table, const char *name, const char *type)
{
	const char *column = fo_identifier(name);
	PGresult   *around = fo_query(follow.target,
		"SELECT string_agg(format('DROP TRIGGER %I ON %s; ', tgname, tgrelid::regclass), ''),"
		"       string_agg(format('SELECT risk_alert.alter_stream(name) FROM risk_alert.stream WHERE relation = %1$L::regclass;"
		" ALTER TABLE %1$s ENABLE ALWAYS TRIGGER %2$I; ', tgrelid::regclass, tgname), '')"
		"  FROM pg_trigger WHERE tgname = 'risk_alert_capture' AND oid IN ("
		"       SELECT objid FROM pg_depend JOIN pg_attribute ON (attrelid, attnum) = (refobjid, refobjsubid)"
		"        WHERE classid = 'pg_trigger'::regclass AND attrelid = $1::regclass AND attname = $2)", table->name, name, NULL);

	fo_obstacle(fo_format("column %s of %s has a wider or another type at the source", column, table->name),
				fo_format("BEGIN; %sALTER TABLE %s ALTER %s TYPE %s USING %s::%s; %sCOMMIT -- on the risk server",
						  PQgetvalue(around, 0, 0), table->name, column, type, column, type, PQgetvalue(around, 0, 1)));
}

/* Report columns that the source lacks.  If one is being added, that may be the same under a new name. */
static void
check_gone(const FoTable *table, const char *added)
{
	PGresult   *here = fo_query(follow.target,
		"SELECT attname FROM pg_attribute WHERE attrelid = $1::regclass AND attnum > 0 AND NOT attisdropped"
		" AND attgenerated = '' AND attname !~ '^risk_(score|decision|result|reserved_until)$'"
		" AND col_description(attrelid, attnum) IS DISTINCT FROM 'local'", table->name, NULL);

	for (int i = 0; i < PQntuples(here); i++)
	{
		const char *column = fo_identifier(PQgetvalue(here, i, 0));
		const char *problem = fo_format("%s has no column %s at the source", table->name, column);
		const char *remedy = fo_format("If it was dropped: ALTER TABLE %s DROP %s; if it is your own:"
									   " COMMENT ON COLUMN %s.%s IS 'local'", table->name, column, table->name, column);

		if (fo_exists(follow.source, HAS_COLUMN, table->name, PQgetvalue(here, i, 0)))
			continue;
		if (added == NULL)
			log_line("warning: %s, so rules read old values or NULL. %s", problem, remedy);
		else
			fo_obstacle(fo_format("%s, but a new column %s", problem, added),
						fo_format("On the risk server, if it was renamed: ALTER TABLE %s RENAME %s TO %s. %s",
								  table->name, column, added, remedy));
	}
}

/* A change can be applied only if it names the row by all columns of our primary key.  A stream keeps its key. */
void
fo_check_key(const FoTable *table)
{
	PGresult   *key = fo_query(follow.target,
		"SELECT conname, regexp_replace(pg_get_constraintdef(c.oid), '^PRIMARY KEY', ', ADD UNIQUE')"
		"  FROM pg_constraint c JOIN pg_attribute ON attrelid = conrelid AND attnum = ANY (conkey)"
		" WHERE conrelid = to_regclass($1) AND contype = 'p' AND attname <> ALL ($2::name[])",
		table->name, table->identity, NULL);

	if (PQntuples(key) > 0)
		fo_obstacle(fo_format("%s has another key at the source, so its UPDATEs and DELETEs stop the feed", table->name),
					fo_format("Run this command with --drop, and begin again after this on the risk server: TRUNCATE %s;"
							  " ALTER TABLE %s DROP CONSTRAINT %s, ADD PRIMARY KEY (%s)%s", table->name, table->name,
							  fo_identifier(PQgetvalue(key, 0, 0)), table->key_columns,
							  table->event_time != NULL ? PQgetvalue(key, 0, 1) : ""));
}

/*
 * Fill the new columns of a referenced table.  The changes that were published without them must have
 * arrived.  The lock holds back the later ones, which would otherwise be overwritten with older values.
 */
void
fo_fill_columns(const FoTable *table)
{
	PGresult   *unfilled = fo_query(follow.target, "SELECT quote_ident(attname) FROM pg_attribute"
		" WHERE attrelid = to_regclass($1) AND col_description(attrelid, attnum) = " UNFILLED, table->name, NULL);

	for (int i = 0; i < PQntuples(unfilled) && !follow.dry_run; i++)
	{
		const char *column = PQgetvalue(unfilled, i, 0);
		const char *query = fo_format("SELECT %s, %s AS risk_alert_value FROM %s", table->key_columns, column, table->name);

		printf("filling %s of %s\n", column, table->given);
		fo_change(follow.target, "BEGIN; LOCK %s IN SHARE MODE; CREATE TEMP TABLE fill ON COMMIT DROP AS %s LIMIT 0",
				  table->name, query);
		fo_copy(query, "pg_temp.fill");

		/* keys are compared as text, since their operators may be outside the search path */
		fo_change(follow.target, "UPDATE %s SET %s = risk_alert_value FROM (SELECT ROW(%s)::text AS risk_alert_key,"
				  " risk_alert_value FROM pg_temp.fill) risk_alert_fill WHERE ROW(%s)::text = risk_alert_key;"
				  " COMMENT ON COLUMN %s.%s IS NULL; COMMIT", table->name, column, table->key_columns,
				  table->key_columns, table->name, column);
	}
}
