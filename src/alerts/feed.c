/*
 * feed.c
 *	  Positions of alerts in the feed that alerts_since() returns.
 *
 * A position is the ID of the transaction that raised or escalated the alert, plus an offset that
 * table alert_feed stores for each installation.  The offset makes new positions in a restored
 * database greater than those in the dump: see sql/install/alerts/alerts_since.sql.
 */
#include "postgres.h"

#include "access/table.h"
#include "access/tableam.h"
#include "access/xact.h"
#include "fmgr.h"
#include "executor/tuptable.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

#include "base/compat.h"
#include "base/extension.h"

PG_FUNCTION_INFO_V1(ra_feed_position);

static int64 read_feed_offset(Oid relid);


/* risk_alert_internal._feed_position(): the position of the current transaction */
Datum
ra_feed_position(PG_FUNCTION_ARGS)
{
	static Oid	known = InvalidOid;
	static int64 ahead;
	Oid			relid = ra_extension_relid("alert_feed");

	/* re-creating the extension creates a new table, with a new offset */
	if (relid != known || !OidIsValid(relid))
	{
		ahead = read_feed_offset(relid);
		known = relid;
	}
	PG_RETURN_INT64(ahead + (int64) U64FromFullTransactionId(GetTopFullTransactionId()));
}

static int64
read_feed_offset(Oid relid)
{
	Relation	table = table_open(relid, AccessShareLock);
	TupleTableSlot *slot = table_slot_create(table, NULL);
	Snapshot	snapshot = RegisterSnapshot(GetLatestSnapshot());
	TableScanDesc scan = ra_table_beginscan(table, snapshot, 0, NULL);
	bool		isnull;
	int64		ahead;

	if (!table_scan_getnextslot(scan, ForwardScanDirection, slot))
		elog(ERROR, "table alert_feed is empty");
	ahead = DatumGetInt64(slot_getattr(slot, 2, &isnull));
	table_endscan(scan);
	UnregisterSnapshot(snapshot);
	ExecDropSingleTupleTableSlot(slot);
	table_close(table, AccessShareLock);
	return ahead;
}
