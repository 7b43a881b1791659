/*
 * overtaken.c
 *	  Handles events that are processed after a later event of the same row.
 *
 * Transactions are processed in the order of their IDs, and large ones alongside the others
 * (tick.c).  So a row's DELETE may be processed before its INSERT, which would then bring the row
 * back.  The arrival times of one row's events are in the true order, however.  If an event that
 * arrived later may already have been processed, the row is read from the table.  If the table
 * differs, an extra event is added to the batch to correct the windows.  The row is still scored as
 * it was inserted.
 *
 * The first phase of DETACH PARTITION CONCURRENTLY hides rows without queuing an event, and the
 * second may never come.  So we treat the detach as a later event for every row whose transaction
 * had begun when the worker noticed the detach.
 *
 * The latest arrival times are kept in an array that is indexed by a part of the row's hash.  Rows
 * that share an element are read needlessly, and may get their next values slightly early.  For the
 * events that an earlier worker has processed, only the latest arrival times are known, not the
 * rows.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "access/transam.h"
#include "catalog/pg_type.h"
#include "common/hashfn.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "utils/datum.h"
#include "utils/memutils.h"
#include "utils/timestamp.h"
#include "utils/xid8.h"

#include "features/load/table_rows.h"
#include "worker/score/overtaken.h"
#include "worker/state/streams.h"

#define BUCKETS 65536

static RaLastCame *by_row = NULL;	/* array of BUCKETS entries, shared by all streams */

static void mend_event(const RaOrder *order, RaFeed *feed, int e, Snapshot snapshot);
static bool mend_row(RaFeed *feed, RaRow row, bool there, Snapshot snapshot);
static bool is_same_row(const RaFeatureSet *fs, const RaRow *a, const RaRow *b);

static inline RaLastCame *
of_row(const RaFeed *feed, const RaRow *row)
{
	return &by_row[(row->key + murmurhash32(feed->stream_id)) % BUCKETS];
}

static inline void
note_arrival(RaLastCame *last, int64 came, bool change)
{
	last->any = Max(last->any, came);
	if (change)
		last->change = Max(last->change, came);
}

/*
 * Return true if a processed event arrived after "came".  INSERTs count only if the row is gone
 * ("there" is false).
 */
static inline bool
has_later(const RaLastCame *last, int64 came, bool there)
{
	return (there ? last->change : last->any) > came;
}

/*
 * Return true if a later event of the row may have been processed.  "there" is false if this event
 * removes the row.
 */
static inline bool
may_be_overtaken(const RaOrder *order, const RaFeed *feed, const RaBatchEvent *event,
				 const RaRow *row, bool there)
{
	return (there && event->xid < order->detached_before) ||
		(has_later(&order->ours, event->came, there) &&
		 (order->forgotten > event->came || has_later(of_row(feed, row), event->came, there))) ||
		(event->xid < order->earlier_before && has_later(&order->earlier, event->came, there));
}

void
ra_overtaken_all(RaOrder *order, int64 came)
{
	order->forgotten = Max(order->forgotten, came);
	note_arrival(&order->ours, came, true);
}

void
ra_overtaken_mend(RaOrder *order, RaFeed *feed, Snapshot snapshot)
{
	int			n = feed->nevents;

	if (by_row == NULL)
		by_row = MemoryContextAllocZero(TopMemoryContext, BUCKETS * sizeof(RaLastCame));
	for (int e = feed->forgotten; e < n && feed->nentities > 0; e++)
		mend_event(order, feed, e, snapshot);

	for (const RaBatchEvent *event = feed->events; event < feed->events + n; event++)
	{
		bool		change = event->op != RA_OP_INSERT;

		note_arrival(&order->ours, event->came, change);
		note_arrival(of_row(feed, &event->row), event->came, change);
		if (event->op == RA_OP_UPDATE)
			note_arrival(of_row(feed, &event->old), event->came, change);
	}
}

void
ra_overtaken_begin(RaOrder *order, int32 stream_id)
{
	if (order->earlier_before != 0)
		return;
	SPI_connect();
	if (SPI_execute_with_args("SELECT last_arrival, last_change, horizon"
							  " FROM risk_alert.stream_stat WHERE stream_id = $1",
							  1, (Oid[]) {INT4OID}, (Datum[]) {Int32GetDatum(stream_id)},
							  NULL, true, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not read statistics of stream %d", stream_id);
	if (SPI_processed == 1)
	{
		Datum		values[3];
		bool		nulls[3];

		heap_deform_tuple(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, values, nulls);
		if (!nulls[0])
			note_arrival(&order->earlier, DatumGetTimestampTz(values[0]), false);
		if (!nulls[1])
			note_arrival(&order->earlier, DatumGetTimestampTz(values[1]), true);
		if (!nulls[2])
			order->earlier_horizon = U64FromFullTransactionId(DatumGetFullTransactionId(values[2]));
	}
	SPI_finish();

	/*
	 * Only older transactions are compared with these times, since the clock may have been set
	 * back.
	 */
	order->earlier_before = U64FromFullTransactionId(ReadNextFullTransactionId());
}

static void
mend_event(const RaOrder *order, RaFeed *feed, int e, Snapshot snapshot)
{
	const RaBatchEvent event = feed->events[e];	/* a copy, since adding an event may move the
												 * array */

	/*
	 * Also check an INSERT that its own transaction has undone, since it may have hidden a later
	 * row with the same key.
	 */
	bool		there = event.op != RA_OP_DELETE && event.usable;

	if (!event.usable && event.op != RA_OP_INSERT)
		return;
	if (event.op == RA_OP_UPDATE && event.old.key != event.row.key &&
		may_be_overtaken(order, feed, &event, &event.old, false))
		(void) mend_row(feed, event.old, false, snapshot);
	if (may_be_overtaken(order, feed, &event, &event.row, there) &&
		mend_row(feed, event.row, there, snapshot))
		feed->events[e].gone = true;
}

/* Compare the row with the table, and add a correcting event.  Returns false if none is needed. */
static bool
mend_row(RaFeed *feed, RaRow row, bool there, Snapshot snapshot)
{
	int			columns = feed->fs->ncaptured;
	RaRow		stored = row;
	RaBatchEvent *event;
	bool		found;

	CHECK_FOR_INTERRUPTS();
	stored.values = memcpy(palloc(columns * sizeof(Datum)), row.values, columns * sizeof(Datum));
	stored.nulls = memcpy(palloc(columns * sizeof(bool)), row.nulls, columns * sizeof(bool));
	found = ra_reread_row(feed->fs, &stored, snapshot);
	if (found == there && (!found || is_same_row(feed->fs, &row, &stored)))
		return false;

	/*
	 * The stored row may come from any visible transaction, and the values that windows hold for it
	 * are unknown.
	 */
	event = ra_feed_add(feed);
	event->xid = ra_as_of(snapshot).next - 1;
	event->usable = event->again = true;
	event->op = found ? RA_OP_UPDATE : RA_OP_DELETE;
	event->old = row;
	event->row = found ? stored : row;
	return true;
}

static bool
is_same_row(const RaFeatureSet *fs, const RaRow *a, const RaRow *b)
{
	for (int i = 0; i < fs->ncaptured; i++)
	{
		Form_pg_attribute att = TupleDescAttr(fs->row->tts_tupleDescriptor, fs->captured[i] - 1);

		if (a->nulls[i] != b->nulls[i] ||
			(!a->nulls[i] &&
			 !datum_image_eq(a->values[i], b->values[i], att->attbyval, att->attlen)))
			return false;
	}
	return true;
}
