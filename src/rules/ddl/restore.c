/*
 * restore.c
 *	  Refreshes streams after a restore from a dump or after pg_upgrade.
 *
 * A dump contains a stream's configuration but not the layout of its events, because column numbers
 * and types may differ in the new database.  So the stream must be refreshed after the restore.  A
 * restore creates the tables, then loads the users' data and ours, and creates triggers last.  When
 * it creates the capture trigger, everything that the refresh needs exists, and no row can have
 * been captured yet.  Only the privileges of the rules' authors come later still, so the stream is
 * refreshed again when these are granted.  A parallel restore may also fill our tables after it has
 * created a trigger, so the streams whose trigger exists are refreshed each time that one of our tables has been
 * loaded.
 *
 * Timers may be due as soon as they are restored, but their rows or the authors' privileges can come
 * later.  So a session that restores timers holds a lock that defers the timers until the session ends.
 *
 * The streams of an earlier version are converted when the restore has ended; see runtime/migration.c.
 *
 * pg_upgrade creates the triggers while our tables are empty, and transfers the data files
 * afterwards.  Columns and types are unchanged, but the dependencies that prevent dropping them are
 * missing.  The first worker that the new server starts recreates them.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/namespace.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_extension.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "nodes/parsenodes.h"
#include "storage/bufmgr.h"
#include "storage/lmgr.h"
#include "storage/lock.h"
#include "utils/guc.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"

#include "base/extension.h"
#include "capture/bypass/restoring.h"
#include "capture/stream.h"
#include "features/eval/identity.h"
#include "rules/ddl/depend.h"
#include "rules/ddl/restore.h"
#include "runtime/migration.h"

/* Selects the IDs of the streams whose table has a capture trigger */
#define TRIGGERED_STREAMS \
	"SELECT s.stream_id FROM risk_alert.stream s" \
	" WHERE EXISTS (SELECT FROM pg_catalog.pg_trigger g WHERE g.tgrelid = s.relation" \
	" AND g.tgfoid = 'risk_alert.capture()'::pg_catalog.regprocedure)"

/* Last field of the lock's tag; the advisory locks of SQL have 1 or 2 there */
#define TIMERS_LOCK_KIND 0x7274

static void create_trigger(RaCommand *command);
static bool loads_our_table(const Node *statement);
static void take_turn(void);
static LOCKTAG timers_lock(void);
static void hold_timers(void);
static void note_old_streams(void);
static bool is_grant(const Node *statement);
static void granted(const GrantStmt *grant);
static List *select_streams(const char *query);
static void refresh_all(List *streams);
static void try_refresh(int32 stream_id, const char *table);
static void refresh(void *stream_id);

void
ra_restore_command(RaCommand *command)
{
	Node	   *statement = command->pstmt->utilityStmt;

	/* ignore triggers created by watch(), which refreshes the stream itself */
	bool		top_level = command->context == PROCESS_UTILITY_TOPLEVEL;

	if (top_level && IsTransactionState() && ra_is_restore_session())
		ra_migration_defer();
	if (top_level && IsA(statement, CreateTrigStmt) && ra_extension_concerned())
		create_trigger(command);
	else if (top_level && is_grant(statement) && ra_is_restore_session() &&
			 ra_extension_usable())
	{
		GrantStmt  *grant = copyObject((GrantStmt *) statement);

		ra_command_run(command);
		granted(grant);
	}
	else if (top_level && loads_our_table(statement) && ra_is_restore_session() &&
			 ra_extension_usable())
	{
		ra_command_run(command);
		take_turn();
		hold_timers();
		note_old_streams();
		refresh_all(select_streams(TRIGGERED_STREAMS));
	}
	else
		ra_command_run(command);
}

static void
create_trigger(RaCommand *command)
{
	const CreateTrigStmt *statement = (CreateTrigStmt *) command->pstmt->utilityStmt;
	RangeVar   *relation = copyObject(statement->relation);
	bool		restored = list_length(statement->funcname) == 2 &&
		strcmp(strVal(linitial(statement->funcname)), RA_EXTENSION) == 0 && ra_is_restore_session();
	Oid			relid;
	int32		stream_id;

	if (restored)
		take_turn();
	ra_command_run(command);

	/* the command's lock prevents a concurrent rename or drop */
	relid = RangeVarGetRelid(relation, NoLock, true);
	if (!OidIsValid(relid))
		return;
	stream_id = ra_stream_by_relid(relid);
	if (stream_id == 0 || ra_stream_layout(stream_id) != 0 || !ra_extension_usable())
		return;
	if (restored)
	{
		hold_timers();
		note_old_streams();
	}
	try_refresh(stream_id, relation->relname);
}

static bool
loads_our_table(const Node *statement)
{
	const CopyStmt *copy = (const CopyStmt *) statement;

	return IsA(statement, CopyStmt) && copy->is_from && copy->relation->schemaname != NULL &&
		strcmp(copy->relation->schemaname, RA_EXTENSION) == 0;
}

/*
 * Wait for the other transactions of the restore that refresh streams, so that the last one sees
 * the work of all.  The lock is on a sub-object, because workers lock the extension itself.
 */
static void
take_turn(void)
{
	char	   *version;

	LockDatabaseObject(ExtensionRelationId, ra_extension_oid(&version), 1, ExclusiveLock);
}

/*
 * Return the tag of the lock that defers timers.  It is an advisory lock, since an error during the restore would
 * release any other kind.
 */
static LOCKTAG
timers_lock(void)
{
	LOCKTAG		tag;

	SET_LOCKTAG_ADVISORY(tag, MyDatabaseId, ra_extension_relid("timer"), 0, TIMERS_LOCK_KIND);
	return tag;
}

/* If there are timers, keep the worker from evaluating them until this session ends */
static void
hold_timers(void)
{
	LOCKTAG		tag = timers_lock();
	Relation	rel = table_open(ra_extension_relid("timer"), AccessShareLock);

	if (RelationGetNumberOfBlocks(rel) > 0)
		(void) LockAcquire(&tag, RowExclusiveLock, true, false);
	table_close(rel, AccessShareLock);
}

/* If a stream of an earlier version has its trigger by now, have it converted as soon as the restore has ended */
static void
note_old_streams(void)
{
	if (select_streams(TRIGGERED_STREAMS " EXCEPT SELECT stream_id FROM risk_alert.migrated_stream"
					   " WHERE format IS NOT NULL") != NIL)
		ra_migration_set_due(true);
}

bool
ra_restore_holds_timers(void)
{
	LOCKTAG		tag = timers_lock();

	if (LockAcquire(&tag, ShareLock, false, true) == LOCKACQUIRE_NOT_AVAIL)
		return true;
	(void) LockRelease(&tag, ShareLock, false);
	return false;
}

static bool
is_grant(const Node *statement)
{
	const GrantStmt *grant = (const GrantStmt *) statement;

	return IsA(statement, GrantStmt) && grant->is_grant && grant->targtype == ACL_TARGET_OBJECT &&
		(grant->objtype == OBJECT_TABLE || grant->objtype == OBJECT_SCHEMA);
}

/* After a GRANT on a table, refresh the streams that read the table.  After a GRANT on a schema, refresh all. */
static void
granted(const GrantStmt *grant)
{
	List	   *streams = NIL;
	ListCell   *lc;

	if (grant->objtype == OBJECT_SCHEMA)
		streams = select_streams("SELECT stream_id FROM risk_alert.stream");
	else
		streams = select_streams(psprintf(
			"WITH direct AS (SELECT stream_id, relation::pg_catalog.oid FROM risk_alert.stream"
			" UNION ALL SELECT stream_id, relation::pg_catalog.oid FROM risk_alert.reference),"
			" reader AS (SELECT stream_id FROM direct WHERE relation OPERATOR(pg_catalog.=) %u::pg_catalog.oid)"
			" TABLE reader UNION SELECT f.stream_id FROM risk_alert.feature f"
			" JOIN reader r ON r.stream_id OPERATOR(pg_catalog.=) f.source_id ORDER BY 1",
			RangeVarGetRelid(linitial(grant->objects), NoLock, true)));
	foreach(lc, streams)
	{
		char	   *table;

		if (lfirst_int(lc) == 0 || ra_stream_layout(lfirst_int(lc)) == 0)
			continue;
		table = get_rel_name(ra_stream_relation(lfirst_int(lc)));
		if (table != NULL)
			try_refresh(lfirst_int(lc), table);
	}
}

/* Return the stream IDs that the query selects */
static List *
select_streams(const char *query)
{
	MemoryContext cxt = CurrentMemoryContext;
	List	   *streams = NIL;

	SPI_connect();
	if (SPI_execute(query, false, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not read the streams");
	for (uint64 i = 0; i < SPI_processed; i++)
	{
		bool		isnull;
		Datum		id = SPI_getbinval(SPI_tuptable->vals[i], SPI_tuptable->tupdesc, 1, &isnull);
		MemoryContext spi_cxt = MemoryContextSwitchTo(cxt);

		streams = lappend_int(streams, DatumGetInt32(id));
		MemoryContextSwitchTo(spi_cxt);
	}
	SPI_finish();
	return streams;
}

void
ra_restore_dependencies(void)
{
	List	   *streams = select_streams(
		TRIGGERED_STREAMS
		" AND NOT EXISTS (SELECT FROM pg_catalog.pg_trigger g"
		" JOIN pg_catalog.pg_depend d ON d.classid = 'pg_catalog.pg_trigger'::pg_catalog.regclass"
		" AND d.objid = g.oid WHERE g.tgrelid = s.relation"
		" AND g.tgfoid = 'risk_alert.capture()'::pg_catalog.regprocedure"
		" AND d.refclassid = 'pg_catalog.pg_class'::pg_catalog.regclass"
		" AND d.refobjid = s.relation AND d.refobjsubid > 0)");

	/* Do not delay events for long if a table is locked */
	if (streams != NIL)
		(void) set_config_option("lock_timeout", "1s", PGC_SUSET, PGC_S_SESSION, GUC_ACTION_LOCAL,
								 true, 0, false);
	refresh_all(streams);
}

static void
refresh_all(List *streams)
{
	ListCell   *lc;

	foreach(lc, streams)
	{
		char	   *table = get_rel_name(ra_stream_relation(lfirst_int(lc)));

		if (table != NULL)
			try_refresh(lfirst_int(lc), table);
	}
}

/* Refresh a stream.  A failure is only a warning, so that the restore or the worker continues. */
static void
try_refresh(int32 stream_id, const char *table)
{
	char	   *error = ra_attempt(BOOTSTRAP_SUPERUSERID, refresh, &stream_id);

	if (error)
		ereport(WARNING,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("the stream of table \"%s\" could not be refreshed: %s", table, error),
				 errdetail("Nothing keeps what its rules use from being dropped."),
				 errhint("SELECT risk_alert.alter_stream(stream) FROM risk_alert.streams")));
}

static void
refresh(void *stream_id)
{
	ra_stream_refresh(*(int32 *) stream_id);
}
