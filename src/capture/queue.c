/*
 * queue.c
 *	  The event queue: three rotating tables, read by commit visibility.
 *
 * Writing.  capture.c appends rows to the current one of the tables queue_0 to
 * queue_2 in the user's transaction.  There is no index, and pages are never
 * reused before a TRUNCATE.  Which table is current is a hint in shared memory:
 * a row in another table is found as well.
 *
 * Reading: reader.c.
 */
#include "postgres.h"

#include "access/heapam.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/namespace.h"
#include "storage/bufmgr.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

#include "base/extension.h"
#include "base/invalidate.h"
#include "capture/queue.h"
#include "capture/queue_row.h"
#include "runtime/shmem.h"

#define Natts_queue			6

static Oid	queue_relids[RA_QUEUE_TABLES];
static bool queue_relids_valid = false;
static uint64 queue_invalidations = 0;

static void note_for(RaShare *share, int table, BlockNumber block);
static void note_block(int32 stream_id, int table, BlockNumber block);
static void queue_invalidate(Oid relid);
#ifdef USE_ASSERT_CHECKING
static bool matches_table(RaQueueRow *row, TupleDesc desc);
#endif


/*
 * What heap_form_tuple() would make, in a fraction of its time.  This runs once
 * for each row that a user writes.
 */
void
ra_queue_make_row(RaQueueRow *row, Size len)
{
	Size		hoff = MAXALIGN(SizeofHeapTupleHeader + (len == 0 ? BITMAPLEN(Natts_queue) : 0));
	Size		at = hoff + QUEUE_ROW_SIZE;
	bool		is_short = len + VARHDRSZ_SHORT <= VARATT_SHORT_MAX;
	HeapTupleHeader tuple;

	if (len > 0 && !is_short)
		at = INTALIGN(at);
	row->tuple.t_len = at;
	if (len > 0)
		row->tuple.t_len += (is_short ? VARHDRSZ_SHORT : VARHDRSZ) + len;
	row->tuple.t_data = tuple = palloc(row->tuple.t_len);
	ItemPointerSetInvalid(&row->tuple.t_self);
	row->tuple.t_tableOid = InvalidOid;

	/* the header, the fixed part and what stands between it and the data */
	memset(tuple, 0, at);
	ItemPointerSetInvalid(&tuple->t_ctid);
	HeapTupleHeaderSetNatts(tuple, Natts_queue);
	tuple->t_hoff = (uint8) hoff;
	if (len == 0)
	{
		tuple->t_infomask = HEAP_HASNULL;
		tuple->t_bits[0] = (1 << (Natts_queue - 1)) - 1;
		row->data = NULL;
	}
	else
	{
		char	   *value = (char *) tuple + at;

		tuple->t_infomask = HEAP_HASVARWIDTH;
		if (is_short)
			SET_VARSIZE_SHORT(value, len + VARHDRSZ_SHORT);
		else
			SET_VARSIZE(value, len + VARHDRSZ);
		row->data = VARDATA_ANY(value);
	}
}

void
ra_queue_append(RaQueueRow *row, int32 stream_id, int32 layout_id, char op)
{
	RaDatabase *db = ra_my_database();
	int			current = db ? pg_atomic_read_u32(&db->queue_current) % RA_QUEUE_TABLES : 0;
	Relation	rel = table_open(ra_queue_relid(current), RowExclusiveLock);
	QueueRow   *fixed = queue_row(row->tuple.t_data);

	fixed->arrived = ra_arrival();
	fixed->xid = U64FromFullTransactionId(GetTopFullTransactionId());
	fixed->stream_id = stream_id;
	fixed->layout_id = layout_id;
	fixed->op = op;
	Assert(matches_table(row, RelationGetDescr(rel)));
	Assert(HaveRegisteredOrActiveSnapshot());	/* required for a table with TOAST */
	/* NO_LOGICAL: the queue is of no use to subscribers, so their senders need not decode it */
	heap_insert(rel, &row->tuple, GetCurrentCommandId(true),
				HEAP_INSERT_SKIP_FSM | HEAP_INSERT_NO_LOGICAL, NULL);
	note_block(stream_id, current, ItemPointerGetBlockNumber(&row->tuple.t_self));
	pfree(row->tuple.t_data);

	/* the lock stays until commit: it tells the reader that rows may come */
	table_close(rel, NoLock);
}

#ifdef USE_ASSERT_CHECKING
/* Does the server find the same values in the row as code that reads it through QueueRow? */
static bool
matches_table(RaQueueRow *row, TupleDesc desc)
{
	const QueueRow *fixed = queue_row(row->tuple.t_data);
	Datum		values[Natts_queue];
	bool		nulls[Natts_queue];
	const char *data;

	if (desc->natts != Natts_queue)
		return true;			/* a superuser has altered the table */
	heap_deform_tuple(&row->tuple, desc, values, nulls);
	if (DatumGetInt64(values[0]) != fixed->arrived || DatumGetUInt64(values[1]) != fixed->xid ||
		DatumGetInt32(values[2]) != fixed->stream_id ||
		DatumGetInt32(values[3]) != fixed->layout_id || DatumGetChar(values[4]) != fixed->op)
		return false;
	if (nulls[5])
		return row->data == NULL;
	data = DatumGetPointer(values[5]);
	return VARDATA_ANY(data) == row->data &&
		data + VARSIZE_ANY(data) == (char *) row->tuple.t_data + row->tuple.t_len;
}
#endif

/*
 * Tell the stream's worker where a row was written.  The slot is looked up only now: if
 * there is none yet, its worker has not begun, and will read everything.  Nor has the worker of a
 * share that the stream is moved to after we have looked.
 */
static void
note_block(int32 stream_id, int table, BlockNumber block)
{
	RaDatabase *db = ra_my_database();

	if (db == NULL)
		return;
	note_for(&db->shares[ra_share_of(db, stream_id)], table, block);

	/* the exchange process, too, reads everything when it starts */
	if (*(volatile pid_t *) &db->exchange.pid != 0)
		note_for(&db->exchange, table, block);
}

static void
note_for(RaShare *share, int table, BlockNumber block)
{
	pg_atomic_uint64 *notes = &share->queue_notes[table][block % RA_QUEUE_NOTES / 64];
	uint64		note = UINT64CONST(1) << (block % 64);

	/*
	 * The row is on its page before the note is read: a reader that takes a note which covers the
	 * block looks at the page after that.  And the note is there before queue_noted is read, which
	 * readers reset before they take notes.
	 */
	pg_memory_barrier();
	if ((pg_atomic_read_u64(notes) & note) == 0)
		pg_atomic_fetch_or_u64(notes, note);
	pg_memory_barrier();
	if (pg_atomic_read_u32(&share->queue_noted[table]) == 0)
		pg_atomic_write_u32(&share->queue_noted[table], 1);
}

Oid
ra_queue_relid(int i)
{
	static bool registered = false;

	if (!registered)
	{
		ra_on_relcache(queue_invalidate);
		registered = true;
	}
	if (!queue_relids_valid)
	{
		Oid			schema = get_namespace_oid("risk_alert", false);
		uint64		before = queue_invalidations;
		Oid			relids[RA_QUEUE_TABLES];
		int			t;

		for (t = 0; t < RA_QUEUE_TABLES; t++)
		{
			char		name[NAMEDATALEN];

			snprintf(name, sizeof(name), "queue_%d", t);
			relids[t] = get_relname_relid(name, schema);
			if (!OidIsValid(relids[t]))
				ereport(ERROR,
						(errcode(ERRCODE_UNDEFINED_TABLE),
						 errmsg("table \"risk_alert.%s\" does not exist", name),
						 errhint("Create the extension anew, or drop the trigger.")));
		}
		memcpy(queue_relids, relids, sizeof(queue_relids));
		queue_relids_valid = queue_invalidations == before;
	}
	return queue_relids[i];
}

static void
queue_invalidate(Oid relid)
{
	int			t;

	queue_invalidations++;
	if (relid == InvalidOid)
		queue_relids_valid = false;
	for (t = 0; t < RA_QUEUE_TABLES; t++)
		if (relid == queue_relids[t])
			queue_relids_valid = false;
}
