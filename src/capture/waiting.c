/*
 * waiting.c
 *	  Counts each stream's unprocessed events in the queue, for statistics.
 *
 * The three queue tables are read once, however many streams there are.  An event is waiting if the
 * statement's snapshot sees its row, and if risk_alert.queue_position, queue_share and queue_lane,
 * read with the same snapshot, do not show it as processed.  The worker may truncate a table
 * meanwhile.  Its rows were already processed, so an older snapshot may count too few events, but
 * never counts one twice.
 */
#include "postgres.h"

#include "access/heapam.h"
#include "access/htup_details.h"
#include "access/relation.h"
#include "access/tableam.h"
#include "fmgr.h"
#include "funcapi.h"
#include "miscadmin.h"
#include "storage/bufmgr.h"
#include "utils/fmgroids.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"
#include "utils/tuplestore.h"
#include "utils/xid8.h"

#include "base/compat.h"
#include "base/extension.h"
#include "capture/queue.h"
#include "capture/queue_row.h"
#include "capture/xidset.h"
#include "runtime/shmem.h"

/* columns of risk_alert.queue_position */
#define Anum_position_low			3

/* columns of risk_alert.queue_lane */
#define Anum_lane_stream			1
#define Anum_lane_xid				2
#define Anum_lane_low				3
#define Anum_lane_done_through		4
#define Anum_lane_share				6
#define Anum_lane_done_by_time		7

/* columns of risk_alert.queue_share */
#define Anum_share_share			1
#define Anum_share_streams			2
#define Anum_share_low				3

/* The events of a stream that was held up: those of the transactions in low are processed */
typedef struct StreamLane
{
	int32		stream_id;
	RaXidSet   *low;
} StreamLane;

/* The progress of a large transaction in a stream: its events that arrived up to done_through are processed */
typedef struct TransactionLane
{
	uint64		xid;
	int			share;
	int32		stream_id;		/* 0 for all streams of the share */
	int64		done_through;
	int64		done_by_time;	/* number of later events processed in order of event time */
} TransactionLane;

/* Which events the workers have processed; none of a share whose "low" is NULL */
typedef struct QueuePosition
{
	RaXidSet   *low[RA_MAX_WORKERS];	/* by share */
	uint8		share_of[RA_STREAM_GROUPS];
	StreamLane *streams;		/* by stream_id: there may be many */
	int			nstreams;
	List	   *transactions;	/* of TransactionLane */
} QueuePosition;

/* The number of a stream's waiting events, and the arrival time of the oldest */
typedef struct StreamCount
{
	int32		stream_id;		/* hash key */
	char		status;
	int64		events;
	int64		oldest;
} StreamCount;

#define SH_PREFIX counts
#define SH_ELEMENT_TYPE StreamCount
#define SH_KEY_TYPE int32
#define SH_KEY stream_id
#define SH_HASH_KEY(tb, key) ((uint32) (key) * 0x9E3779B1U)
#define SH_EQUAL(tb, a, b) ((a) == (b))
#define SH_SCOPE static inline
#define SH_DECLARE
#define SH_DEFINE
#include "lib/simplehash.h"

PG_FUNCTION_INFO_V1(ra_waiting);

static void read_position(Snapshot snapshot, QueuePosition *position);
static void count_table(Relation rel, Snapshot snapshot, const QueuePosition *position,
						counts_hash *counts);

/* risk_alert_internal._queued(): for each stream, count the waiting events and find the oldest */
Datum
ra_waiting(PG_FUNCTION_ARGS)
{
	ReturnSetInfo *rsinfo = (ReturnSetInfo *) fcinfo->resultinfo;
	Snapshot	snapshot = GetActiveSnapshot();
	counts_hash *counts = counts_create(CurrentMemoryContext, 64, NULL);
	counts_iterator iterator;
	StreamCount *count;
	QueuePosition position;
	int			t;
	ListCell   *lc;

	ra_check_version();
	InitMaterializedSRF(fcinfo, 0);
	read_position(snapshot, &position);
	for (t = 0; t < RA_QUEUE_TABLES; t++)
	{
		char		name[NAMEDATALEN];
		Oid			relid;
		Relation	rel;

		snprintf(name, sizeof(name), "queue_%d", t);
		relid = ra_extension_relid(name);
		rel = OidIsValid(relid) ? try_relation_open(relid, AccessShareLock) : NULL;
		if (rel == NULL)
			continue;
		count_table(rel, snapshot, &position, counts);
		relation_close(rel, AccessShareLock);
	}

	foreach(lc, position.transactions)
	{
		const TransactionLane *lane = lfirst(lc);

		if ((count = counts_lookup(counts, lane->stream_id)) != NULL)
			count->events = Max(count->events - lane->done_by_time, 0);
	}

	counts_start_iterate(counts, &iterator);
	while ((count = counts_iterate(counts, &iterator)) != NULL)
	{
		Datum		values[3];
		bool		nulls[3] = {false};

		values[0] = Int32GetDatum(count->stream_id);
		values[1] = Int64GetDatum(count->events);
		values[2] = TimestampTzGetDatum(count->oldest);
		tuplestore_putvalues(rsinfo->setResult, rsinfo->setDesc, values, nulls);
	}
	return (Datum) 0;
}

/* A column of type pg_snapshot, or NULL */
static RaXidSet *
snapshot_value(HeapTuple tuple, int column, TupleDesc desc)
{
	bool		isnull;
	Datum		value = heap_getattr(tuple, column, desc, &isnull);

	return isnull ? NULL : ra_xidset_from_text(OidOutputFunctionCall(F_PG_SNAPSHOT_OUT, value),
											   CurrentMemoryContext);
}

static int
compare_streams(const void *a, const void *b)
{
	int32		left = ((const StreamLane *) a)->stream_id;
	int32		right = ((const StreamLane *) b)->stream_id;

	return (left > right) - (left < right);
}

static void
read_position(Snapshot snapshot, QueuePosition *position)
{
	Relation	rel = relation_open(ra_extension_relid("queue_position"), AccessShareLock);
	TupleDesc	desc = RelationGetDescr(rel);
	TableScanDesc scan = ra_table_beginscan(rel, snapshot, 0, NULL);
	HeapTuple	tuple;
	bool		isnull;
	Datum		value;
	int			nalloc = 16;

	memset(position, 0, sizeof(QueuePosition));
	while ((tuple = heap_getnext(scan, ForwardScanDirection)) != NULL)
		position->low[0] = snapshot_value(tuple, Anum_position_low, desc);
	table_endscan(scan);
	relation_close(rel, AccessShareLock);

	rel = relation_open(ra_extension_relid("queue_share"), AccessShareLock);
	desc = RelationGetDescr(rel);
	scan = ra_table_beginscan(rel, snapshot, 0, NULL);
	while ((tuple = heap_getnext(scan, ForwardScanDirection)) != NULL)
	{
		int			share = DatumGetInt32(heap_getattr(tuple, Anum_share_share, desc, &isnull)) %
			RA_MAX_WORKERS;
		uint64		groups = DatumGetInt64(heap_getattr(tuple, Anum_share_streams, desc, &isnull));

		position->low[share] = snapshot_value(tuple, Anum_share_low, desc);
		for (int g = 0; g < RA_STREAM_GROUPS; g++)
		{
			if (groups & (UINT64CONST(1) << g))
				position->share_of[g] = share;
		}
	}
	table_endscan(scan);
	relation_close(rel, AccessShareLock);

	rel = relation_open(ra_extension_relid("queue_lane"), AccessShareLock);
	desc = RelationGetDescr(rel);
	scan = ra_table_beginscan(rel, snapshot, 0, NULL);
	position->streams = palloc(nalloc * sizeof(StreamLane));
	while ((tuple = heap_getnext(scan, ForwardScanDirection)) != NULL)
	{
		int32		stream_id = DatumGetInt32(heap_getattr(tuple, Anum_lane_stream, desc, &isnull));

		value = heap_getattr(tuple, Anum_lane_xid, desc, &isnull);
		if (isnull)
		{
			if (position->nstreams == nalloc)
				position->streams = repalloc(position->streams, (nalloc *= 2) * sizeof(StreamLane));
			position->streams[position->nstreams].stream_id = stream_id;
			position->streams[position->nstreams++].low = snapshot_value(tuple, Anum_lane_low,
																		 desc);
		}
		else
		{
			TransactionLane *lane = palloc(sizeof(TransactionLane));

			lane->xid = U64FromFullTransactionId(DatumGetFullTransactionId(value));
			lane->stream_id = stream_id;
			lane->share = DatumGetInt32(heap_getattr(tuple, Anum_lane_share, desc, &isnull));
			value = heap_getattr(tuple, Anum_lane_done_through, desc, &isnull);
			lane->done_through = isnull ? DT_NOBEGIN : DatumGetTimestampTz(value);
			lane->done_by_time =
				DatumGetInt64(heap_getattr(tuple, Anum_lane_done_by_time, desc, &isnull));
			position->transactions = lappend(position->transactions, lane);
		}
	}
	qsort(position->streams, position->nstreams, sizeof(StreamLane), compare_streams);
	table_endscan(scan);
	relation_close(rel, AccessShareLock);
}

/* Return the arrival time up to which the transaction's events of this stream are processed */
static int64
processed_through(const QueuePosition *position, uint64 xid, int32 stream_id)
{
	StreamLane	key = {stream_id};
	const StreamLane *held = NULL;
	int			share = position->share_of[RA_STREAM_GROUP(stream_id)];
	const RaXidSet *low = position->low[share];
	bool		is_large = false;
	ListCell   *lc;

	foreach(lc, position->transactions)
	{
		const TransactionLane *lane = lfirst(lc);

		if (lane->share != share)
			continue;
		if (lane->xid == xid && (lane->stream_id == stream_id || lane->stream_id == 0))
			return lane->done_through;
		is_large = is_large || lane->xid == xid;
	}
	if (is_large)
		return DT_NOEND;		/* it has lanes only for other streams, so this one is done */
	if (position->nstreams > 0)
		held = bsearch(&key, position->streams, position->nstreams, sizeof(StreamLane),
					   compare_streams);
	if (held != NULL)
		return ra_xidset_ended(held->low, xid) ? DT_NOEND : DT_NOBEGIN;
	return low != NULL && ra_xidset_ended(low, xid) ? DT_NOEND : DT_NOBEGIN;
}

static void
add_run(counts_hash *counts, const StreamCount *run)
{
	StreamCount *count;
	bool		found;

	if (run->events == 0)
		return;
	count = counts_insert(counts, run->stream_id, &found);
	count->oldest = found ? Min(count->oldest, run->oldest) : run->oldest;
	count->events = found ? count->events + run->events : run->events;
}

static void
count_table(Relation rel, Snapshot snapshot, const QueuePosition *position, counts_hash *counts)
{
	BlockNumber nblocks = RelationGetNumberOfBlocks(rel);
	BufferAccessStrategy strategy = GetAccessStrategy(BAS_BULKREAD);
	StreamCount run = {0};		/* rows of one stream mostly come together */
	uint64		xid = 0;		/* and so do those of a transaction */
	int32		stream_id = 0;
	int64		processed = DT_NOEND;
	TransactionId visible_xmin = InvalidTransactionId;
	BlockNumber block;

	for (block = 0; block < nblocks; block++)
	{
		Buffer		buffer;
		Page		page;
		OffsetNumber off,
					max;

		CHECK_FOR_INTERRUPTS();
		buffer = ReadBufferExtended(rel, MAIN_FORKNUM, block, RBM_NORMAL, strategy);
		LockBuffer(buffer, BUFFER_LOCK_SHARE);
		page = BufferGetPage(buffer);
		max = PageIsNew(page) ? 0 : PageGetMaxOffsetNumber(page);
		for (off = FirstOffsetNumber; off <= max; off++)
		{
			ItemId		lp = PageGetItemId(page, off);
			HeapTupleData tuple;
			const QueueRow *row;
			bool		settled;

			if (!ItemIdIsNormal(lp))
				continue;
			tuple.t_data = (HeapTupleHeader) PageGetItem(page, lp);
			row = queue_row(tuple.t_data);
			if (row->xid != xid || row->stream_id != stream_id)
			{
				xid = row->xid;
				stream_id = row->stream_id;
				processed = processed_through(position, xid, stream_id);
			}
			if (row->arrived <= processed)
				continue;

			/* skip the visibility check for a committed row with the same xmin as the last visible one */
			settled = (tuple.t_data->t_infomask & (HEAP_XMIN_COMMITTED | HEAP_XMAX_INVALID)) ==
				(HEAP_XMIN_COMMITTED | HEAP_XMAX_INVALID);
			if (!settled || HeapTupleHeaderGetXmin(tuple.t_data) != visible_xmin)
			{
				tuple.t_len = ItemIdGetLength(lp);
				tuple.t_tableOid = RelationGetRelid(rel);
				ItemPointerSet(&tuple.t_self, block, off);
				if (!HeapTupleSatisfiesVisibility(&tuple, snapshot, buffer))
					continue;
				if (settled)
					visible_xmin = HeapTupleHeaderGetXmin(tuple.t_data);
			}

			if (run.events == 0 || run.stream_id != row->stream_id)
			{
				add_run(counts, &run);
				run.stream_id = row->stream_id;
				run.events = 0;
				run.oldest = row->arrived;
			}
			run.events++;
			run.oldest = Min(run.oldest, row->arrived);
		}
		UnlockReleaseBuffer(buffer);
	}
	add_run(counts, &run);
	FreeAccessStrategy(strategy);
}
