/*
 * repack.c
 *	  Refuses REPACK (CONCURRENTLY) for the tables that scoring depends on.
 *
 * Unlike plain REPACK, it reinserts all rows with its own transaction ID, so the table looks empty
 * to an earlier snapshot.  The worker would then skip queued events, and a screen that has waited
 * for a partition would count none of its payments.  Also, xmin would no longer show when a row
 * arrived, which a worker with a backlog, backtests and two-phase commit rely on.
 */
#include "postgres.h"

#include "catalog/dependency.h"
#include "catalog/namespace.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_inherits.h"
#include "catalog/pg_type.h"
#include "commands/defrem.h"
#include "commands/extension.h"
#include "commands/tablecmds.h"
#include "executor/spi.h"
#include "utils/syscache.h"

#include "base/compat.h"
#include "base/extension.h"
#include "capture/stream.h"
#include "features/eval/identity.h"
#include "features/reference/uses.h"
#include "rules/ddl/repack.h"

/*
 * Finds a function or operator that a stream uses (see depend.c), and that may read table $1.  The
 * server records what a function reads only if it has an SQL-standard body.  So one whose body is a
 * string may read any table, unless it is immutable.
 */
static const char *const reader_query =
	"WITH RECURSIVE used (reader, classid, objid) AS ("
	"  SELECT pg_describe_object(d.refclassid, d.refobjid, 0), d.refclassid, d.refobjid"
	"    FROM pg_trigger g JOIN pg_depend d ON (d.classid, d.objid) = (g.tableoid, g.oid)"
	"   WHERE g.tgfoid = 'risk_alert.capture()'::regprocedure"
	"     AND d.refclassid IN ('pg_proc'::regclass, 'pg_operator'::regclass)"
	"   UNION"
	"  SELECT u.reader, d.refclassid, d.refobjid FROM used u"
	"    LEFT JOIN pg_rewrite r ON u.classid = 'pg_class'::regclass AND r.ev_class = u.objid"
	"    JOIN pg_depend d ON d.classid = COALESCE(r.tableoid, u.classid)"
	"                    AND d.objid = COALESCE(r.oid, u.objid)"
	"), ancestors (relid) AS ("
	"  SELECT $1 UNION SELECT inhparent FROM pg_inherits JOIN ancestors ON inhrelid = relid)"
	"SELECT min(u.reader) FROM used u"
	" WHERE u.classid = 'pg_class'::regclass AND u.objid IN (TABLE ancestors)"
	"    OR EXISTS (SELECT FROM pg_proc p JOIN pg_language l ON l.oid = p.prolang"
	"                WHERE (p.tableoid, p.oid) = (u.classid, u.objid) AND p.provolatile <> 'i'"
	"                  AND p.prosqlbody IS NULL AND l.lanname NOT IN ('c', 'internal'))";

static void check_table(const RangeVar *table);
static bool is_in_use(Oid relid);
static char *find_reader(Oid relid);


void
ra_repack_command(RaCommand *command)
{
	RangeVar   *table = NULL;
	bool		concurrently = false;
	ListCell   *lc;

	foreach(lc, ra_repack_options(command->pstmt->utilityStmt, &table))
	{
		if (strcmp(lfirst_node(DefElem, lc)->defname, "concurrently") == 0)
			concurrently |= defGetBoolean(lfirst(lc));
	}
	if (concurrently && ra_extension_concerned())
		check_table(table);
	ra_command_run(command);
}

/* Raise an error if scoring depends on the table.  Takes REPACK's lock, so that watch() cannot run meanwhile. */
static void
check_table(const RangeVar *table)
{
	Oid			relid = RangeVarGetRelidExtended(table, ShareUpdateExclusiveLock, 0,
												 RangeVarCallbackMaintainsTable, NULL);
	char	   *reader;

	if (is_in_use(relid))
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("cannot repack table \"%s\" concurrently because risk_alert uses it",
						table->relname),
				 errdetail("Events could be scored as if the table were empty."),
				 errhint("Use VACUUM, or REPACK without CONCURRENTLY.")));
	reader = find_reader(relid);
	if (reader != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("cannot repack table \"%s\" concurrently because %s may read it",
						table->relname, reader),
				 errdetail("risk_alert calls it, and could score events as if the table were empty."),
				 errhint("Use VACUUM, or REPACK without CONCURRENTLY. A function whose body is a "
						 "string counts as reading all tables, unless it is IMMUTABLE.")));
}

/* Is the table watched, referenced, or our own? */
static bool
is_in_use(Oid relid)
{
	ListCell   *lc;

	foreach(lc, ra_reference_uses(InvalidOid))
	{
		const RaReferenceUse *use = lfirst(lc);

		if (SearchSysCacheExists1(RELOID, ObjectIdGetDatum(use->relid)) &&
			list_member_oid(find_all_inheritors(use->relid, NoLock, NULL), relid))
			return true;
	}
	return ra_stream_by_relid(relid) != 0 ||
		getExtensionOfObject(RelationRelationId, relid) == get_extension_oid(RA_EXTENSION, false);
}

/* Return the description of a function or operator in use that may read the table, or NULL */
static char *
find_reader(Oid relid)
{
	MemoryContext cxt = CurrentMemoryContext;
	Oid			type = OIDOID;
	Datum		value = ObjectIdGetDatum(relid);
	int			nestlevel = ra_settings_enter();
	RaIdentity	caller;
	char	   *reader;

	ra_become(BOOTSTRAP_SUPERUSERID, &caller);
	SPI_connect();
	if (SPI_execute_with_args(reader_query, 1, &type, &value, NULL, false, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not find the functions that read table %u", relid);
	reader = SPI_getvalue(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1);
	if (reader != NULL)
		reader = MemoryContextStrdup(cxt, reader);
	SPI_finish();
	ra_unbecome(&caller);
	ra_settings_leave(nestlevel);
	return reader;
}
