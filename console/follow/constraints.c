/*
 * constraints.c
 *	  Applies the source's defaults and CHECK constraints to reservations.
 *
 * The risk server does that by itself too (sql/install/feeds/definitions.sql).  But only this
 * command can refuse a set-up whose constraints cannot be copied.
 */
#include "follow.h"
#include "log.h"

/* Within the transaction that creates the tables */
void
fo_copy_constraints(const FoTable *table)
{
	const char *oid;
	PGresult   *found;

	if (follow.dry_run)
		return;
	oid = PQgetvalue(fo_query(follow.source, "SELECT $1::regclass::oid", table->name, NULL), 0, 0);
	found = fo_query(follow.target, "SELECT 'SELECT ' || risk_alert_internal._definition_sql($1::oid || '::oid')", oid, NULL);
	found = fo_query(follow.source, PQgetvalue(found, 0, 0), NULL);
	found = fo_query(follow.target, "SELECT * FROM risk_alert_internal._copy_definition($1, $2, '[]')", table->name,
					 PQgetvalue(found, 0, 0), NULL);
	for (int i = 0; i < PQntuples(found); i++)
	{
		const char *name = fo_identifier(PQgetvalue(found, i, 0));
		const char *problem = fo_format("check constraint %s of %s cannot be applied to reservations: %s", name, table->name,
										PQgetvalue(found, i, 1));

		if (PQgetvalue(found, i, 2)[0] != 't')
			log_line("warning: %s", problem);
		else
			fo_obstacle(problem, fo_format("A reservation that the source refuses could lift a limit. Run this command with"
										   " --prepare and without --reserve, and then write a constraint of the same name on"
										   " the risk server: ALTER TABLE %s ADD CONSTRAINT %s CHECK (...) NOT VALID",
										   table->name, name));
	}
}
