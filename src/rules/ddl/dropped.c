/*
 * dropped.c
 *	  Keeps a stream whose table was dropped from pointing to another table that reuses the OID.
 *
 * The stream outlives its table.  A dump then has the dropped table's OID as a plain number, and the server that
 * restores it may give that OID to any table.  So the OID is replaced with one from the very end of the range, which a
 * new server does not reach.
 */
#include "postgres.h"

#include "catalog/pg_authid.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"

#include "base/extension.h"
#include "features/eval/identity.h"
#include "rules/ddl/dropped.h"
#include "rules/load/catalog/config.h"

static void detach(int32 stream_id, Oid placeholder);

void
ra_dropped_command(RaCommand *command)
{
	NodeTag		tag = nodeTag(command->pstmt->utilityStmt);
	ListCell   *lc;

	ra_command_run(command);
	if ((tag != T_DropStmt && tag != T_DropOwnedStmt) || !ra_extension_concerned())
		return;
	foreach(lc, ra_read_streams())
	{
		const RaStreamRow *stream = lfirst(lc);
		Oid			placeholder = OID_MAX - stream->stream_id;

		if (stream->relid != placeholder &&
			!SearchSysCacheExists1(RELOID, ObjectIdGetDatum(stream->relid)))
			detach(stream->stream_id, placeholder);
	}
}

/*
 * Replace the stream's table with the placeholder, whatever the caller's privileges and snapshot.
 * If another transaction has locked the stream's row, it may be waiting for the table.  To avoid a deadlock, the row is
 * then skipped, and left to a later DROP.
 */
static void
detach(int32 stream_id, Oid placeholder)
{
	Oid			types[] = {INT4OID, REGCLASSOID};
	Datum		values[] = {Int32GetDatum(stream_id), ObjectIdGetDatum(placeholder)};
	RaIdentity	caller;
	SPIPlanPtr	plan;

	ra_become(BOOTSTRAP_SUPERUSERID, &caller);
	SPI_connect();
	plan = SPI_prepare("UPDATE risk_alert.stream SET relation = $2"
					   " WHERE stream_id OPERATOR(pg_catalog.=) ("
					   "SELECT stream_id FROM risk_alert.stream"
					   " WHERE stream_id OPERATOR(pg_catalog.=) $1 FOR UPDATE SKIP LOCKED)",
					   lengthof(types), types);
	if (plan == NULL ||
		SPI_execute_snapshot(plan, values, NULL, GetLatestSnapshot(), InvalidSnapshot, false, true,
							 0) != SPI_OK_UPDATE)
		elog(ERROR, "could not detach stream %d from its dropped table", stream_id);
	SPI_finish();
	ra_unbecome(&caller);
}
