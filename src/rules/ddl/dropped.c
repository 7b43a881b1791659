/*
 * dropped.c
 *	  Keeps the stream of a dropped table from naming another table.
 *
 * The stream outlives its table.  A dump has the table's OID as a number then, and the server that
 * restores it may give that OID to any table.  So the OID is replaced with one from the very end of
 * the range, which a new server does not reach.  The upgrade from 0.2 does the same.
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
#include "rules/load/config.h"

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
 * Whoever has locked the stream may be waiting for the table, so it is then left to a later DROP.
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
