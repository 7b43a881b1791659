/*
 * commit_order.c
 *	  Records the transactions whose IDs do not tell when their rows arrived, for backtests.
 *
 * A backtest orders rows by xmin.  That is the order of their commits, unless
 *	- a transaction with a higher ID has committed first,
 *	- one transaction has inserted rows under several IDs, as after savepoints, or
 *	- the transaction was prepared, and committed at an unknown later time.
 * Only such transactions write a record to table commit_order.  The worker replaces old records by
 * one without a position, which tells backtests that their order is lost (_prune_commit_order()).
 *
 * Each transaction that inserts into a watched table, changes a list or logs refused rows gets a
 * position just before it commits.  Positions increase strictly.  A transaction's position is
 * derived from its ID if that is high enough, and else is the previous position plus one.
 *
 * The last position is an atomic variable in shared memory.  It starts at zero after a restart,
 * when all new IDs are higher than the old ones.  Databases may share a variable, which causes some
 * needless records.  All workers share "taken", so it may be too high for a stream that lags.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "catalog/indexing.h"
#include "fmgr.h"
#include "miscadmin.h"
#include "port/atomics.h"
#include "storage/lmgr.h"
#include "utils/fmgroids.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"

#include "base/extension.h"
#include "base/guc.h"
#include "capture/history/change_log.h"
#include "capture/history/commit_order.h"

/* Table commit_order has the fields of RaCommitRecord, and then the time */
#define Anum_last_xid		2
#define Natts_commit_order	9

#define SLOTS 256

typedef struct Positions
{
	pg_atomic_uint64 committed; /* the last position that was given out */
	pg_atomic_uint64 taken;		/* its value when a worker last read the queue */
} Positions;

static Positions *slots = NULL;

/* What this transaction has noted; the list is in TopTransactionContext */
static List *xmins = NIL;		/* as OIDs, without adjacent duplicates */
static uint64 committed_before; /* the last position at the time of the first note */

/* In a worker: the last position before its current snapshot */
static uint64 before_snapshot;

PG_FUNCTION_INFO_V1(ra_note_commit);

static uint64 *sort_xids(const List *noted, bool *in_order);
static void write_records(RaCommitRecord *record, const uint64 *xids, int n);


static void
init_area(void *memory, LWLockPadded *locks)
{
	slots = memory;
	for (int i = 0; i < SLOTS; i++)
	{
		pg_atomic_init_u64(&slots[i].committed, 0);
		pg_atomic_init_u64(&slots[i].taken, 0);
	}
}

const RaShmemArea ra_commit_order_shmem = {
	.name = "risk_alert commit order", .size = SLOTS * sizeof(Positions), .init = init_area
};

static inline Positions *
my_positions(void)
{
	return &slots[MyDatabaseId % SLOTS];
}

void
ra_commit_order_note(TransactionId xmin)
{
	MemoryContext caller;

	if (slots == NULL || (xmins != NIL && llast_oid(xmins) == xmin))
		return;
	if (xmins == NIL)
		committed_before = pg_atomic_read_u64(&my_positions()->committed);
	caller = MemoryContextSwitchTo(TopTransactionContext);
	xmins = lappend_oid(xmins, xmin);
	MemoryContextSwitchTo(caller);
}

/* risk_alert_internal._note_commit(): give a transaction that changes a list a position in the commit order */
Datum
ra_note_commit(PG_FUNCTION_ARGS)
{
	if (!list_member_oid(xmins, GetTopTransactionId()))
		ra_commit_order_note(GetTopTransactionId());
	PG_RETURN_VOID();
}

void
ra_commit_order_before_snapshot(void)
{
	before_snapshot = pg_atomic_read_u64(&my_positions()->committed);
}

void
ra_commit_order_taken(void)
{
	pg_atomic_write_u64(&my_positions()->taken, before_snapshot);
}

void
ra_commit_order_xact(XactEvent event)
{
	List	   *noted = xmins;
	int			n = list_length(noted);
	RaCommitRecord record = {.prepared = event == XACT_EVENT_PRE_PREPARE};
	Positions  *positions;
	uint64	   *xids;

	xmins = NIL;
	if (n == 0 || (event != XACT_EVENT_PRE_COMMIT && !record.prepared))
		return;
	positions = my_positions();
	xids = sort_xids(noted, &record.in_order);
	record.began = Max(ra_commit_position(xids[0]), committed_before + 1);
	record.taken = pg_atomic_read_u64(&positions->taken);
	record.preceding = pg_atomic_read_u64(&positions->committed);
	do
		record.position = Max(ra_commit_position(xids[n - 1]), record.preceding + 1);
	while (!pg_atomic_compare_exchange_u64(&positions->committed, &record.preceding,
										   record.position));

	if (ra_commit_order_retention != 0 &&
		(record.prepared || record.position != ra_commit_position(xids[0])))
		write_records(&record, xids, n);
}

/* Return the noted IDs in 64 bits and sorted.  *in_order tells whether they were sorted already. */
static uint64 *
sort_xids(const List *noted, bool *in_order)
{
	uint64		top = U64FromFullTransactionId(GetTopFullTransactionId());
	uint64	   *xids = palloc(list_length(noted) * sizeof(uint64));

	*in_order = true;
	for (int i = 0; i < list_length(noted); i++)
	{
		xids[i] = top + (uint32) (list_nth_oid(noted, i) - (uint32) top);
		*in_order &= i == 0 || xids[i] > xids[i - 1];
	}
	if (!*in_order)
		qsort(xids, list_length(noted), sizeof(uint64), ra_compare_xids);
	return xids;
}

/* Write a record for each run of consecutive IDs.  If the table is locked, write none, so that a commit never waits. */
static void
write_records(RaCommitRecord *record, const uint64 *xids, int n)
{
	Oid			relid = ra_extension_relid("commit_order");
	bool		nulls[Natts_commit_order] = {false};
	Relation	rel;

	/* capture also runs while the versions differ, and the extension may have been dropped */
	if (!OidIsValid(relid) || !ConditionalLockRelationOid(relid, RowExclusiveLock) ||
		(rel = try_table_open(relid, NoLock)) == NULL)
		return;
	for (int first = 0, i = 1; i <= n; i++)
	{
		Datum		values[Natts_commit_order] = {
			UInt64GetDatum(xids[first]), UInt64GetDatum(xids[i - 1]),
			UInt64GetDatum(record->began), UInt64GetDatum(record->position),
			UInt64GetDatum(record->preceding), UInt64GetDatum(record->taken),
			BoolGetDatum(record->in_order), BoolGetDatum(record->prepared),
			TimestampTzGetDatum(GetCurrentTransactionStartTimestamp())
		};
		HeapTuple	tuple;

		if (i < n && xids[i] <= xids[i - 1] + 1)
			continue;
		tuple = heap_form_tuple(RelationGetDescr(rel), values, nulls);
		CatalogTupleInsert(rel, tuple);
		heap_freetuple(tuple);
		first = i;
	}
	table_close(rel, NoLock);
}

/*
 * Look for the record with position 0, which marks the pruned range.  It is the first one, unless transactions were
 * running when it was written and have added theirs before it.  Those are fewer than the server's processes.
 */
uint64
ra_commit_order_pruned_until(void)
{
	RaCommitRecord record = {0};

	for (int i = 0; i <= MaxBackends && ra_commit_order_next(record.last_xid + 1, &record); i++)
	{
		if (record.position == 0)
			return record.last_xid;
	}
	return 0;
}

/* This scans with SnapshotSelf, which takes no predicate locks, so a serializable reader makes no writer fail */
bool
ra_commit_order_next(uint64 xid, RaCommitRecord *record)
{
	Relation	rel = table_open(ra_extension_relid("commit_order"), AccessShareLock);
	Relation	index = index_open(ra_extension_relid("commit_order_xid"), AccessShareLock);
	Datum		values[Natts_commit_order];
	bool		nulls[Natts_commit_order];
	ScanKeyData key;
	SysScanDesc scan;
	HeapTuple	tuple;

	ScanKeyInit(&key, Anum_last_xid, BTGreaterEqualStrategyNumber, F_XID8GE, UInt64GetDatum(xid));
	scan = systable_beginscan_ordered(rel, index, SnapshotSelf, 1, &key);
	tuple = systable_getnext_ordered(scan, ForwardScanDirection);
	if (tuple != NULL)
	{
		heap_deform_tuple(tuple, RelationGetDescr(rel), values, nulls);
		*record = (RaCommitRecord) {
			DatumGetUInt64(values[0]), DatumGetUInt64(values[1]), DatumGetUInt64(values[2]),
			DatumGetUInt64(values[3]), DatumGetUInt64(values[4]), DatumGetUInt64(values[5]),
			DatumGetBool(values[6]), DatumGetBool(values[7])
		};
	}
	systable_endscan_ordered(scan);
	index_close(index, NoLock);
	table_close(rel, NoLock);
	return tuple != NULL;
}
