/*
 * constraints.c
 *	  Applies the source's CHECK constraints to reservations.
 *
 * A reservation counts for limits at once.  One that the source would refuse, such as a negative
 * amount, must not make room under a limit.  Replicated rows are exempt, so that a constraint which
 * the source has relaxed since cannot stop the feed.
 */
#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "follow.h"
#include "log.h"

#define PREFIX "risk_alert_check_"

/* The columns of source_checks */
enum
{
	CHECK_NAME, CHECK_CONDITION,
	CHECK_COLUMN,				/* what VALUE stands for in the constraint of a domain */
	CHECK_READS_NUMBER,
	CHECK_DEFAULTS				/* its columns that have a default */
};

/* The constraints of table $1, and of the domains of its columns other than $2 */
static const char source_checks[] =
"WITH RECURSIVE d (attname, type, has_default) AS ("
" SELECT attname, atttypid, atthasdef FROM pg_attribute WHERE attrelid = $1::regclass AND attnum > 0 AND attname <> ALL ($2)"
" UNION ALL SELECT attname, typbasetype, has_default OR typdefault IS NOT NULL"
"   FROM d JOIN pg_type t ON t.oid = d.type AND typtype = 'd')"
" SELECT conname, pg_get_expr(conbin, conrelid), NULL, a.* FROM pg_constraint, LATERAL ("
"        SELECT bool_or(typcategory = 'N'), array_agg(attname) FILTER (WHERE atthasdef)"
"          FROM pg_attribute JOIN pg_type t ON t.oid = atttypid WHERE attrelid = conrelid AND attnum = ANY (conkey)) a"
"  WHERE conrelid = $1::regclass AND contype = 'c'"
" UNION ALL SELECT conname, pg_get_expr(conbin, 0), attname, typcategory = 'N',"
"                  CASE WHEN has_default OR typdefault IS NOT NULL THEN ARRAY[attname] END"
"   FROM d JOIN pg_type t ON t.oid = d.type JOIN pg_constraint ON contypid = t.oid AND contype = 'c'";

#define HAS_CONSTRAINT "SELECT FROM pg_constraint WHERE conrelid = to_regclass($1) AND conname IN ($2, $3)"

/* The source's owner must not get the risk server to run a function that reads or changes anything */
static const char is_unsafe[] =
"SELECT FROM pg_constraint, regexp_matches(conbin::text, ':(?:op)?funcid (\\d+)', 'g') m JOIN pg_proc p ON p.oid = m[1]::oid"
" WHERE conrelid = $1::regclass AND conname = $2 AND (provolatile <> 'i' OR pronamespace <> 'pg_catalog'::regnamespace)";

static const char *make_condition(const PGresult *checks, int row);
static const char *copy_expression(const char *expression, const char *column);
static void add_constraint(const FoTable *table, const PGresult *checks, int row, const char *name,
						   const char *condition);

/* Within the transaction that creates the tables */
void
fo_copy_constraints(const FoTable *table)
{
	PGresult   *checks = fo_query(follow.source, source_checks, table->name, table->left_out, NULL);
	const char *wanted = "";
	PGresult   *stale;

	for (int i = 0; i < PQntuples(checks); i++)
	{
		const char *condition = make_condition(checks, i);
		const char *name = PQgetvalue(fo_query(follow.target, "SELECT '" PREFIX "' || left(encode(sha256(convert_to($1,"
											   " 'UTF8')), 'hex'), 8)", condition, NULL), 0, 0);

		wanted = fo_format("%s %s", wanted, name);
		if (!fo_exists(follow.target, HAS_CONSTRAINT, table->name, name, PQgetvalue(checks, i, CHECK_NAME)))
			add_constraint(table, checks, i, name, condition);
	}
	stale = fo_query(follow.target, "SELECT quote_ident(conname) FROM pg_constraint WHERE conrelid = to_regclass($1)"
					 " AND starts_with(conname, '" PREFIX "') AND strpos($2, conname) = 0", table->name, wanted, NULL);
	for (int i = 0; i < PQntuples(stale); i++)
		fo_change(follow.target, "ALTER TABLE %s DROP CONSTRAINT %s", table->name, PQgetvalue(stale, i, 0));
}

/*
 * Return a constraint's condition for the risk server.  Defaults are not copied, so a reservation may lack a value that
 * the source would fill in.  That is allowed unless the constraint guards a number.
 */
static const char *
make_condition(const PGresult *checks, int row)
{
	const char *defaults = PQgetvalue(checks, row, CHECK_DEFAULTS);
	const char *exempt = "";

	if (defaults[0] != '\0' && PQgetvalue(checks, row, CHECK_READS_NUMBER)[0] != 't')
		exempt = PQgetvalue(fo_query(follow.target, "SELECT string_agg(format('%I IS NULL OR ', c), '')"
									 " FROM unnest($1::name[]) c", defaults, NULL), 0, 0);
	return fo_format("risk_reserved_until IS NULL OR %s(%s)", exempt,
					 copy_expression(PQgetvalue(checks, row, CHECK_CONDITION), PQgetvalue(checks, row, CHECK_COLUMN)));
}

/*
 * Copy an expression of the source, with the column in place of VALUE.  The text becomes part of a superuser's statement,
 * so it must stay within its parentheses.  If it might not, the result is empty, which is a syntax error.
 */
static const char *
copy_expression(const char *expression, const char *column)
{
	const char *copy = "";
	const char *copied = expression;
	int			depth = 0;

	for (const char *p = expression; *p != '\0'; p++)
	{
		bool		after_word = p > expression && (isalnum((unsigned char) p[-1]) || p[-1] == '_');

		depth += (*p == '(') - (*p == ')');
		if (depth < 0 || *p == ';' || *p == '$' || strncmp(p, "--", 2) == 0 || strncmp(p, "/*", 2) == 0)
			return "";
		if (*p == '\'' || *p == '"')
		{
			/* in E'...', a backslash could hide a quote */
			if (after_word || (p = strchr(p + 1, *p)) == NULL)
				return "";
		}
		else if (column[0] != '\0' && !after_word && strncmp(p, "VALUE", strlen("VALUE")) == 0)
		{
			copy = fo_format("%s%.*s%s", copy, (int) (p - copied), copied, fo_identifier(column));
			copied = p + strlen("VALUE");
		}
	}
	return depth == 0 ? fo_format("%s%s", copy, copied) : "";
}

/* Add one constraint.  If that is not possible, it is an obstacle if it guards a number, and else a warning. */
static void
add_constraint(const FoTable *table, const PGresult *checks, int row, const char *name, const char *condition)
{
	const char *theirs = fo_identifier(PQgetvalue(checks, row, CHECK_NAME));
	const char *statement = fo_format("ALTER TABLE %s ADD CONSTRAINT %s CHECK (%s) NOT VALID", table->name, name, condition);
	const char *failure;
	const char *problem;

	if (follow.dry_run)
	{
		fo_change(follow.target, "%s", statement);
		return;
	}
	if ((failure = fo_try(statement)) == NULL && fo_exists(follow.target, is_unsafe, table->name, name))
	{
		fo_change(follow.target, "ROLLBACK TO attempt");
		failure = "it calls a function that is not built in and immutable";
	}
	if (failure == NULL)
		return;
	problem = fo_format("check constraint %s of %s cannot be applied to reservations: %s", theirs, table->name, failure);
	if (PQgetvalue(checks, row, CHECK_READS_NUMBER)[0] != 't')
		log_line("warning: %s", problem);
	else
		fo_obstacle(problem, fo_format("A reservation that the source refuses could lift a limit. Run this command with"
									   " --prepare and without --reserve, and then write a constraint of the same name on"
									   " the risk server: ALTER TABLE %s ADD CONSTRAINT %s CHECK (...) NOT VALID",
									   table->name, theirs));
}
