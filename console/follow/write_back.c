/*
 * write_back.c
 *	  Checks and records the column of the source that takes verdicts.
 *
 * The risk server writes them; see sql/install/feeds/reservations.sql.
 */
#include "follow.h"
#include "log.h"

/* The name of column $2 of table $1, and whether it can take verdicts.  $3 has the columns that are left out. */
static const char source_column[] =
"SELECT attname, attgenerated = '' AND attname <> ALL ($3::name[]) AND has_column_privilege(attrelid, attnum, 'UPDATE')"
"       AND CASE typcategory WHEN 'S' THEN atttypmod < 0 OR atttypmod >= 4 + length('approve')"
"           ELSE (SELECT count(*) = 2 FROM pg_enum WHERE enumtypid = atttypid AND enumlabel IN ('approve', 'deny')) END"
"  FROM pg_attribute JOIN pg_type t ON t.oid = atttypid"
" WHERE attrelid = $1::regclass AND attnum > 0 AND $2::text IN (attname, quote_ident(attname))";

void
fo_set_write_back(const FoTable *table)
{
	PGresult   *column = fo_query(follow.source, source_column, table->name, table->write_back, table->left_out, NULL);
	bool		ends = table->write_back[0] == '\0';

	if (!ends && PQntuples(column) == 0)
		fo_obstacle(fo_format("--write-back names no column of %s", table->name),
					fo_format("ALTER TABLE %s ADD %s text -- at the source", table->name, fo_identifier(table->write_back)));
	else if (!ends && PQgetvalue(column, 0, 1)[0] != 't')
		fo_obstacle(fo_format("column %s of %s cannot take verdicts", table->write_back, table->name),
					"Name a replicated column of type text, or of an enum with the labels approve and deny, that the role may update.");
	else if (!ends && table->reserve == NULL &&
			 !fo_exists(follow.target, "SELECT FROM pg_trigger WHERE tgrelid = to_regclass($1) AND tgname = 'risk_alert_confirm'", table->name))
		fo_obstacle("without --reserve, no payment waits for a verdict", "Add --reserve '10 minutes'.");
	else
	{
		fo_change(follow.target, "UPDATE risk_alert.followed SET write_back = %s WHERE relation = %s::regclass",
				  ends ? "NULL" : fo_literal(PQgetvalue(column, 0, 0)), fo_literal(table->name));
		if (!ends && !follow.dry_run &&
			!fo_exists(follow.target, "SELECT FROM risk_alert.streams WHERE to_regclass(table_name) = $1::regclass AND paid IS NOT NULL", table->name))
			log_line("warning: verdicts are written to %s once risk_alert.set_lifecycle() has said which rows are paid", table->name);
	}
}
