/*
 * savepoints.c
 *	  Remembers the transactions of savepoints whose IDs are beyond the worker's position.
 *
 * In a backlog, the worker takes transactions in the order of their top-level IDs, and tells by a
 * row's xmin whether it has processed the row.  A row that was inserted in a savepoint has a higher
 * xmin than its transaction's ID, so it can look unprocessed for a long time.  pg_subtrans cannot
 * help, because PostgreSQL discards its entries soon after the commit.
 *
 * So the worker records such savepoints in table queue_savepoint when it processes their events.
 * _prune_savepoints() deletes the records that the worker has passed.  Without a backlog, the
 * table stays empty.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "catalog/indexing.h"
#include "utils/fmgroids.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

#include "base/extension.h"
#include "capture/savepoints.h"

/* A row of table queue_savepoint */
typedef struct SavepointRow
{
	uint64		xid;
	uint64		top_xid;
	int32		stream_id;
} SavepointRow;

#define Anum_xid 1

/* The current batch's latest record; its xid is 0 if there is none */
static SavepointRow latest;

/* A cached range of IDs without records: [gap_begin, gap_end) */
static uint64 gap_begin;
static uint64 gap_end;


void
ra_savepoints_begin(void)
{
	latest.xid = 0;
	gap_end = 0;
}

void
ra_savepoint_record(const RaQueueEvent *event)
{
	Datum		values[] = {
		UInt64GetDatum(event->subxid), UInt64GetDatum(event->xid), Int32GetDatum(event->stream_id)
	};
	bool		nulls[lengthof(values)] = {false};
	Relation	rel;
	HeapTuple	tuple;

	if (event->subxid == latest.xid && event->stream_id == latest.stream_id)
		return;
	rel = table_open(ra_extension_relid("queue_savepoint"), RowExclusiveLock);
	tuple = heap_form_tuple(RelationGetDescr(rel), values, nulls);
	CatalogTupleInsert(rel, tuple);
	heap_freetuple(tuple);
	table_close(rel, NoLock);
	latest = (SavepointRow) {event->subxid, event->xid, event->stream_id};
	gap_end = 0;
}

bool
ra_savepoints_written(void)
{
	return latest.xid != 0;
}

uint64
ra_savepoint_top_xid(uint64 xid)
{
	Relation	rel;
	Relation	index;
	ScanKeyData key;
	SysScanDesc scan;
	HeapTuple	tuple;
	const SavepointRow *next;

	if (xid >= gap_begin && xid < gap_end)
		return xid;
	rel = table_open(ra_extension_relid("queue_savepoint"), AccessShareLock);
	index = index_open(ra_extension_relid("queue_savepoint_xid"), AccessShareLock);
	ScanKeyInit(&key, Anum_xid, BTGreaterEqualStrategyNumber, F_XID8GE, UInt64GetDatum(xid));

	/* SnapshotSelf also sees the records of the current batch */
	scan = systable_beginscan_ordered(rel, index, SnapshotSelf, 1, &key);
	tuple = systable_getnext_ordered(scan, ForwardScanDirection);
	next = tuple != NULL ? (const SavepointRow *) GETSTRUCT(tuple) : NULL;
	gap_begin = xid;
	gap_end = next != NULL ? next->xid : PG_UINT64_MAX;
	if (next != NULL && next->xid == xid)
		xid = next->top_xid;
	systable_endscan_ordered(scan);
	index_close(index, NoLock);
	table_close(rel, NoLock);
	return xid;
}
