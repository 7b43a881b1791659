/*
 * restoring.c
 *	  Recognizes the sessions of a restore, and the rows that it loads after creating our triggers.
 *
 * A restore usually creates triggers last.  They come before the rows if the schema and the data
 * are restored separately, or if a parallel restore creates the triggers of a partitioned table,
 * for which it waits for no partition.  Such rows must be neither screened nor scored.  Rows that
 * are restored into a stream that is in use must be, because they are new to it.
 *
 * So rows count as restored if a restore session copies them into an empty table, and the stream is
 * either still missing, or has come from a dump and has been neither changed nor used since.
 */
#include "postgres.h"

#include "catalog/namespace.h"
#include "catalog/partition.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "utils/builtins.h"
#include "utils/guc.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"

#include "base/extension.h"
#include "capture/bypass/restoring.h"
#include "capture/stream.h"

/* The table that the running COPY restores, if any */
static Oid	restored_table = InvalidOid;

static bool is_restored(Oid relid);
static bool finds_row(const char *query);

bool
ra_restoring(Oid relid)
{
	return OidIsValid(restored_table) &&
		(relid == restored_table ||
		 (get_rel_relispartition(relid) &&
		  list_member_oid(get_partition_ancestors(relid), restored_table)));
}

bool
ra_is_restore_session(void)
{
	return !check_function_bodies && namespace_search_path[0] == '\0' && !IsBinaryUpgrade &&
		superuser();
}

/* A stream counts as in use if it has statistics of scored events, since a dump does not contain those */
bool
ra_restores_stream(int32 stream_id, Oid relid)
{
	bool		in_use;

	if (!ra_is_restore_session())
		return false;
	PushActiveSnapshot(GetTransactionSnapshot());
	in_use = finds_row(psprintf("SELECT FROM risk_alert.stream_stat s, pg_trigger g"
								" WHERE s.stream_id = %d AND s.scored > 0 AND g.tgrelid = %u"
								" AND g.tgname = 'risk_alert_capture'", stream_id, relid));
	PopActiveSnapshot();
	return !in_use;
}

void
ra_restoring_command(RaCommand *command)
{
	const CopyStmt *copy = (const CopyStmt *) command->pstmt->utilityStmt;
	Oid			relid = InvalidOid;

	if (IsA(copy, CopyStmt) && copy->is_from && command->context == PROCESS_UTILITY_TOPLEVEL &&
		ra_is_restore_session() && ra_extension_concerned())
		relid = RangeVarGetRelid(copy->relation, RowExclusiveLock, true);
	if (!OidIsValid(relid) || !is_restored(relid))
	{
		ra_command_run(command);
		return;
	}
	restored_table = relid;
	PG_TRY();
	{
		ra_command_run(command);
	}
	PG_FINALLY();
	{
		restored_table = InvalidOid;
	}
	PG_END_TRY();
}

/*
 * Do rows that are copied into the table now count as restored?  A partitioned table counts as
 * empty, since --load-via-partition-root copies into it once for each partition.
 */
static bool
is_restored(Oid relid)
{
	int32		stream_id = ra_stream_by_relid(relid);
	char	   *query;

	if (stream_id == 0)
		return true;

	/*
	 * Look for signs of use: statistics, which are not dumped; a rule set version that was made here; or a row.  A
	 * version made here has its own xmin in column xid.  One from a dump can match by chance, but then other versions
	 * have the same xmin and another xid.
	 */
	query = psprintf("SELECT FROM risk_alert.stream_stat WHERE stream_id = %d AND scored > 0"
					 " UNION ALL SELECT FROM risk_alert.rule_set v"
					 " WHERE stream_id = %d AND xid::xid = xmin AND NOT EXISTS ("
					 "SELECT FROM risk_alert.rule_set o WHERE o.xmin = v.xmin AND o.xid <> v.xid)"
					 " UNION ALL SELECT FROM ONLY %s LIMIT 1", stream_id, stream_id,
					 quote_qualified_identifier(get_namespace_name(get_rel_namespace(relid)),
												get_rel_name(relid)));
	return !finds_row(query);
}

static bool
finds_row(const char *query)
{
	bool		found;

	SPI_connect();
	if (SPI_execute(query, false, 1) != SPI_OK_SELECT)
		elog(ERROR, "could not find out whether a stream is in use");
	found = SPI_processed > 0;
	SPI_finish();
	return found;
}
