/*
 * constraints.c
 *	  Applies the source's CHECK constraints to reservations.
 *
 * A reservation counts for limits at once.  One that the source would refuse, such as a negative
 * amount, must not make room under a limit.  Replicated rows are exempt, so that a constraint which
 * the source has relaxed since cannot stop the feed.
 */
#include <stdio.h>

#include "follow.h"
#include "log.h"

#define PREFIX "risk_alert_check_"

/* The constraints of table $1 and of its columns' domains: our name, theirs, the condition, and whether it reads a number */
static const char source_checks[] =
"WITH RECURSIVE d (attname, type) AS ("
" SELECT attname, atttypid FROM pg_attribute WHERE attrelid = $1::regclass AND attnum > 0 AND attname <> ALL ($2)"
" UNION ALL SELECT attname, typbasetype FROM d JOIN pg_type t ON t.oid = d.type AND typtype = 'd')"
" SELECT DISTINCT '" PREFIX "' || left(md5(e), 8), conname, e, is_number FROM ("
" SELECT conname, pg_get_expr(conbin, conrelid), EXISTS ("
"        SELECT FROM pg_attribute JOIN pg_type t ON t.oid = atttypid"
"         WHERE attrelid = conrelid AND attnum = ANY (conkey) AND typcategory = 'N')"
"   FROM pg_constraint WHERE conrelid = $1::regclass AND contype = 'c'"
" UNION ALL SELECT conname, regexp_replace(pg_get_expr(conbin, 0), '\\mVALUE\\M', quote_ident(attname), 'g'), typcategory = 'N'"
"   FROM d JOIN pg_type t ON t.oid = d.type JOIN pg_constraint ON contypid = t.oid AND contype = 'c') c (conname, e, is_number)";

#define HAS_CONSTRAINT "SELECT FROM pg_constraint WHERE conrelid = to_regclass($1) AND conname IN ($2, $3)"

/* The source's owner must not get the risk server to run a function that reads or changes anything */
static const char is_unsafe[] =
"SELECT FROM pg_constraint, regexp_matches(conbin::text, ':(?:op)?funcid (\\d+)', 'g') m JOIN pg_proc p ON p.oid = m[1]::oid"
" WHERE conrelid = $1::regclass AND conname = $2 AND (provolatile <> 'i' OR pronamespace <> 'pg_catalog'::regnamespace)";

static void add_constraint(const FoTable *table, const PGresult *checks, int row);

/* Within the transaction that creates the tables */
void
fo_copy_constraints(const FoTable *table)
{
	PGresult   *checks = fo_query(follow.source, source_checks, table->name, table->left_out, NULL);
	const char *wanted = "";
	PGresult   *stale;

	for (int i = 0; i < PQntuples(checks); i++)
	{
		wanted = fo_format("%s %s", wanted, PQgetvalue(checks, i, 0));
		if (!fo_exists(follow.target, HAS_CONSTRAINT, table->name, PQgetvalue(checks, i, 0), PQgetvalue(checks, i, 1)))
			add_constraint(table, checks, i);
	}
	stale = fo_query(follow.target, "SELECT quote_ident(conname) FROM pg_constraint WHERE conrelid = to_regclass($1)"
					 " AND starts_with(conname, '" PREFIX "') AND strpos($2, conname) = 0", table->name, wanted, NULL);
	for (int i = 0; i < PQntuples(stale); i++)
		fo_change(follow.target, "ALTER TABLE %s DROP CONSTRAINT %s", table->name, PQgetvalue(stale, i, 0));
}

/* Add one constraint.  If that is not possible, it is an obstacle if it guards a number, and else a warning. */
static void
add_constraint(const FoTable *table, const PGresult *checks, int row)
{
	const char *name = PQgetvalue(checks, row, 0);
	const char *theirs = fo_identifier(PQgetvalue(checks, row, 1));
	const char *statement = fo_format("ALTER TABLE %s ADD CONSTRAINT %s CHECK (risk_reserved_until IS NULL OR %s) NOT VALID",
									  table->name, name, PQgetvalue(checks, row, 2));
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
	if (PQgetvalue(checks, row, 3)[0] != 't')
		log_line("warning: %s", problem);
	else
		fo_obstacle(problem, fo_format("A reservation that the source refuses could lift a limit. Run this command with"
									   " --prepare and without --reserve, and then write a constraint of the same name on"
									   " the risk server: ALTER TABLE %s ADD CONSTRAINT %s CHECK (...) NOT VALID",
									   table->name, theirs));
}
