/*
 * columns.c
 *	  Keeps the columns of a table on the risk server in step with those at the source.
 *
 * The risk server renames columns by itself.  It also adds new ones, and marks them with a comment until
 * the next run.  A change of type that could alter what rules mean is left to the user, with its statement.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "follow.h"
#include "log.h"

#define HAS_COLUMN "SELECT FROM pg_attribute WHERE attrelid = $1::regclass AND attname = $2"

/* As in _add_source_columns() */
#define IS_ADDED "col_description(attrelid, attnum) = 'added by risk_alert'"

/* Might column $2 of table $1 refuse values of type $3?  Types of the user's are not judged. */
static const char too_narrow[] =
"SELECT FROM pg_attribute JOIN pg_type t ON t.oid = atttypid, to_regtype($3) s"
" WHERE attrelid = $1::regclass AND attname = $2 AND typnamespace = 'pg_catalog'::regnamespace"
"   AND s NOT IN (t.oid, typelem) AND 'text'::regtype NOT IN (t.oid, typelem) AND typname !~ 'varchar'"
"   AND NOT EXISTS (SELECT FROM pg_cast WHERE castsource = s AND casttarget IN (t.oid, typelem) AND castcontext = 'i')";

/* Has column $2 of table $1 a narrower type of number than $3?  As in _widen_source_columns(). */
static const char narrower_number[] =
"SELECT FROM pg_attribute, CAST('{int2,int4,int8,float4,float8,numeric}' AS regtype[]) w WHERE attrelid = $1::regclass"
"   AND attname = $2 AND array_position(w, atttypid::regtype) < array_position(w, to_regtype($3))";

static const char *find_type(const FoTable *table, int column);
static const char *find_collation(const FoTable *table, int column);
static const char *create_collation(const FoTable *table, int column);
static void report_type(const FoTable *table, int number, const char *type, const char *collation);
static void check_gone(const FoTable *table, bool adds);

/* Create the table, or add the columns that it lacks */
void
fo_add_columns(const FoTable *table)
{
	bool		exists = fo_exists(follow.target, FO_HAS_TABLE, table->name);
	const char *list = "";
	bool		adds = false;

	for (int i = 0; i < PQntuples(table->columns); i++)
	{
		const char *name = PQgetvalue(table->columns, i, FO_COLUMN_NAME);
		const char *column = fo_identifier(name);
		const char *element = find_type(table, i);
		const char *type = fo_format("%s%s", element, PQgetisnull(table->columns, i, FO_COLUMN_ARRAY) ? "" : "[]");
		const char *collation = find_collation(table, i);
		bool		is_missing = !exists || !fo_exists(follow.target, HAS_COLUMN, table->name, name);
		bool		is_new = exists && (is_missing || fo_exists(follow.target, HAS_COLUMN " AND " IS_ADDED, table->name, name));

		adds |= is_missing;
		if (!exists)
			list = fo_format("%s%s %s%s, ", list, column, type, collation);
		else if (is_missing)
			fo_change(follow.target, "ALTER TABLE %s ADD COLUMN %s %s%s", table->name, column, type, collation);
		else if (fo_exists(follow.target, narrower_number, table->name, name, type))
			fo_change(follow.target, "SELECT risk_alert_internal._widen_column(%s, %s, %s)", fo_literal(table->name),
					  fo_literal(name), fo_literal(type));
		else if (fo_exists(follow.target, too_narrow, table->name, name, element) ||
				 (!PQgetisnull(table->columns, i, FO_COLUMN_LOCALE) &&
				  !fo_exists(follow.target, HAS_COLUMN " AND attcollation IN (SELECT oid FROM pg_collation"
							 " WHERE NOT collisdeterministic)", table->name, name)))
			report_type(table, i, type, collation);
		else if (is_new)
			fo_change(follow.target, "COMMENT ON COLUMN %s.%s IS NULL", table->name, column);
		if (is_new && table->subscribed && table->event_time != NULL)
			log_line("warning: new column %s of %s is NULL in earlier events; if a rule needs their values,"
					 " protection says so", column, table->name);
	}
	if (exists)
		check_gone(table, adds);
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

/* Return a column's COLLATE clause.  A collation under which different texts are equal is created. */
static const char *
find_collation(const FoTable *table, int column)
{
	const char *name = PQgetvalue(table->columns, column, FO_COLUMN_COLLATION);

	if (!PQgetisnull(table->columns, column, FO_COLUMN_LOCALE))
	{
		fo_change(follow.target, "%s", create_collation(table, column));
		return fo_format(" COLLATE %s.%s", table->schema, fo_identifier(name));
	}
	if (name[0] == '\0')
		return "";
	if (fo_exists(follow.target, "SELECT WHERE to_regcollation($1) IS NOT NULL", fo_identifier(name)))
		return fo_format(" COLLATE %s", fo_identifier(name));
	log_line("warning: the risk server has no collation \"%s\", so column \"%s\" of %s sorts differently here", name,
			 PQgetvalue(table->columns, column, FO_COLUMN_NAME), table->name);
	return "";
}

/* Return the statement that creates a column's nondeterministic collation */
static const char *
create_collation(const FoTable *table, int column)
{
	const char *rules = PQgetvalue(table->columns, column, FO_COLUMN_RULES);

	return fo_format("CREATE COLLATION IF NOT EXISTS %s.%s (provider = icu, deterministic = false, locale = %s%s)",
					 table->schema, fo_identifier(PQgetvalue(table->columns, column, FO_COLUMN_COLLATION)),
					 fo_literal(PQgetvalue(table->columns, column, FO_COLUMN_LOCALE)),
					 rules[0] != '\0' ? fo_format(", rules = %s", fo_literal(rules)) : "");
}

/* Name the statements that change a column's type.  If rules use it, a capture trigger is in the way. */
static void
report_type(const FoTable *table, int number, const char *type, const char *collation)
{
	const char *name = PQgetvalue(table->columns, number, FO_COLUMN_NAME);
	const char *create = "";
	const char *column = fo_identifier(name);
	PGresult   *around = fo_query(follow.target,
		"SELECT string_agg(format('DROP TRIGGER %I ON %s; ', tgname, tgrelid::regclass), ''),"
		"       string_agg(format('SELECT risk_alert.alter_stream(name) FROM risk_alert.stream WHERE relation = %1$L::regclass;"
		" ALTER TABLE %1$s ENABLE ALWAYS TRIGGER %2$I; ', tgrelid::regclass, tgname), '')"
		"  FROM pg_trigger WHERE tgname = 'risk_alert_capture' AND oid IN ("
		"       SELECT objid FROM pg_depend JOIN pg_attribute ON (attrelid, attnum) = (refobjid, refobjsubid)"
		"        WHERE classid = 'pg_trigger'::regclass AND attrelid = $1::regclass AND attname = $2)", table->name, name, NULL);

	/* this run's transaction is rolled back */
	if (!PQgetisnull(table->columns, number, FO_COLUMN_LOCALE))
		create = fo_format("%s; ", create_collation(table, number));
	fo_obstacle(fo_format("column %s of %s has another type or collation at the source", column, table->name),
				fo_format("BEGIN; %s%sALTER TABLE %s ALTER %s TYPE %s%s USING %s::%s; %sCOMMIT -- on the risk server", create,
						  PQgetvalue(around, 0, 0), table->name, column, type, collation, column, type,
						  PQgetvalue(around, 0, 1)));
}

/*
 * Report columns that the source lacks, or that are left out.  One that this run adds may have taken over, or be the same
 * after a rename that came before the first check.
 */
static void
check_gone(const FoTable *table, bool adds)
{
	PGresult   *here = fo_query(follow.target,
		"SELECT attname, attname = ANY ($2) FROM pg_attribute WHERE attrelid = $1::regclass AND attnum > 0 AND NOT attisdropped"
		" AND attgenerated = '' AND attname !~ '^risk_(score|decision|result|reserved_until)$'"
		" AND col_description(attrelid, attnum) IS DISTINCT FROM 'local' AND (" IS_ADDED ") IS NOT TRUE",
		table->name, table->left_out, NULL);

	for (int i = 0; i < PQntuples(here); i++)
	{
		const char *column = fo_identifier(PQgetvalue(here, i, 0));
		const char *problem = fo_format("%s has no column %s at the source", table->name, column);
		const char *remedy = fo_format("If it was dropped: ALTER TABLE %s DROP %s; if it is your own:"
									   " COMMENT ON COLUMN %s.%s IS 'local'", table->name, column, table->name, column);

		if (PQgetvalue(here, i, 1)[0] == 't')
			log_line("warning: column %s is left out, but the risk server keeps its earlier values until: ALTER TABLE %s DROP %s",
					 column, table->name, column);
		if (fo_exists(follow.source, HAS_COLUMN, table->name, PQgetvalue(here, i, 0)))
			continue;
		if (adds)
			fo_obstacle(fo_format("%s, but a new column", problem),
						fo_format("Do one of these on the risk server. If that has taken its place: ALTER TABLE %s RENAME %s"
								  " TO its name. %s", table->name, column, remedy));
		else
			log_line("warning: %s, so rules read old values or NULL. %s", problem, remedy);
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

/* Copy the rows that are missing here or differ; see sql/install/feeds/feed_rows.sql */
void
fo_repair_rows(const FoTable *table)
{
	PGresult   *statements;
	long		copied = 0;

	if (!table->subscribed || follow.dry_run)
		return;
	statements = fo_query(follow.target, "SELECT * FROM risk_alert_internal._repair_statements($1, $2)", follow.name,
						  table->name, NULL);
	if (PQntuples(statements) > 0)
		printf("comparing %s with the source\n", table->given);
	for (int i = 0; i < PQntuples(statements); i++)
		copied += strtol(PQgetvalue(fo_query(follow.target, PQgetvalue(statements, i, 0), NULL), 0, 0), NULL, 10);
	if (copied > 0)
		printf("copied %ld rows of %s that were missing or differed\n", copied, table->given);
	if (copied > 0 && table->event_time != NULL)
		log_line("warning: rows of %s that differed are not scored again; risk_alert.rescan() does that", table->given);
}
