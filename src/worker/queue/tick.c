/*
 * tick.c
 *	  Takes events from the queue, batch by batch.
 *
 * A tick is the set of events that one scan of the queue finds.  A batch is the part of a tick that
 * the worker processes in one transaction.  A user's transaction is never split, so that its net
 * effect on a row is known when the row is scored: a batch has as many transactions as fit into
 * risk_alert.batch_size events, but at least one.  Transactions are taken in the order of their
 * IDs, so that an RaXidSet can always describe what is processed.  Within a batch, events are in
 * order of arrival.
 *
 * The exception is a transaction with more than ten batches' worth of events.  It gets a lane for
 * each of its streams, and is located and processed in portions, in the order that survey.c
 * chooses.  These portions, like the batches of a held stream, are sized to take a few
 * milliseconds, because other streams' events are waiting.  If the main lane's batches take long,
 * the portions grow with them, so that a busy worker does not starve any stream.
 *
 * Windows are rebuilt from the table, which also has the rows of later batches.  These rows must be
 * left out, or they would count before rows that arrived earlier.  So while a tick has more
 * batches, a hash table maps each inserted row to its place in the order of processing.  Rows of
 * transactions that no tick has taken yet are recognized by their xmin (capture/savepoints.c).
 */
#include "postgres.h"

#include "access/subtrans.h"
#include "access/transam.h"
#include "miscadmin.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"

#include "base/guc.h"
#include "capture/capture.h"
#include "capture/history/change_log.h"
#include "capture/history/commit_order.h"
#include "capture/savepoints.h"
#include "features/table/covering.h"
#include "runtime/shmem.h"
#include "worker/large/pending.h"
#include "worker/queue/survey.h"
#include "worker/queue/tick.h"
#include "worker/state/streams.h"
#include "worker/state/unpack.h"

/*
 * A transaction is large if it has more events than LARGE_BATCHES batches.  A tick collects at most
 * TICK_BATCHES batches.
 */
#define LARGE_BATCHES	10
#define TICK_BATCHES	100

/*
 * A tick may have this many events per kB of risk_alert.feature_memory, and then uses a fifth of
 * that memory.  The limit is never below LEAST_TICK.
 */
#define TICK_EVENTS_KB	4
#define LEAST_TICK		100000

/* Target duration of a side lane's batch in microseconds, and the size of its first batch */
#define TURN_US			INT64CONST(10000)
#define FIRST_PORTION	12

/* A side lane's batch may also take as long as the main lane's latest batch, divided by this */
#define TURN_DIVISOR	4

/*
 * A batch has at most one event per EVENT_KB of risk_alert.feature_memory, but this limit is never
 * below FEW_EVENTS.
 */
#define EVENT_KB		8
#define FEW_EVENTS		100

/*
 * State for skip(), set by ra_tick_skip().  "current" is the lane whose batch is being processed.
 * "ordinary" is the lane that has the stream's events, except those of large transactions.  "large"
 * is the lane of the stream's active large transaction, or NULL.  "finished" lists the large
 * transactions that are done with this stream but not with others.
 */
static RaLane *current;
static RaLane *ordinary;
static RaLane *large;
static uint64 *finished;
static int	nfinished;
static List *rewrites;			/* recent transactions that have rewritten the table */
static uint64 next_xid;			/* an ID later than any that the batch's snapshot sees */

static void clear_tick(RaTick *tick);
static bool note_all(RaLane *lane, RaQueueReader *reader, Snapshot snapshot, TimestampTz until);
static bool split_by_stream(RaLane *lane);
static void choose_sorted(RaLane *lane);
static void end_portion(RaLane *lane);
static uint64 batch_size(const RaLane *lane);
static int64 turn_duration(void);
static void adapt_portion(RaLane *lane);
static void choose_portion(RaLane *lane, RaQueueReader *reader, Snapshot snapshot);
static void note_unlocked(RaLane *lane, RaQueueReader *reader);
static void note_pending(RaTick *tick, RaQueueReader *reader, int32 stream_id);
static bool can_unpack(int32 stream_id);
static RaSkipVerdict skip(int32 stream_id, uint64 key, TransactionId xmin);
static bool is_taken(const RaXidSet *processed, uint64 xid);

void
ra_tick_begin(RaLane *lane, RaQueueReader *reader, Snapshot snapshot, uint64 drain)
{
	RaTick	   *tick = &lane->tick;
	RaQueueRange range = {0};
	MemoryContext old;
	ListCell   *lc;
	const RaLane *first = lane->kind == RA_LANE_HELD ? ra_lane_active(lane->stream_id) : NULL;

	Assert(tick->state == RA_TICK_IDLE && lane->kind != RA_LANE_LARGE);
	clear_tick(tick);
	tick->drain = drain;
	old = MemoryContextSwitchTo(tick->cxt);
	range.low = lane->low;
	range.stream_id = lane->stream_id;
	range.before = first != NULL ? first->xid : 0;
	range.most = Min((uint64) ra_batch_size * TICK_BATCHES,
					 Max((uint64) ra_feature_memory * TICK_EVENTS_KB, LEAST_TICK));
	if (lane->kind == RA_LANE_HELD)
	{
		tick->now = ra_xidset_copy(ra_main_lane->low, tick->cxt);
		range.large = PG_UINT64_MAX;
	}
	else
	{
		tick->now = ra_xidset_from_snapshot(snapshot, tick->cxt);
		foreach(lc, ra_side_lanes)
		{
			if (((RaLane *) lfirst(lc))->kind == RA_LANE_LARGE)
				ra_xidset_exclude(tick->now, ((RaLane *) lfirst(lc))->xid, tick->cxt);
		}
		range.large = (uint64) ra_batch_size * LARGE_BATCHES;
	}
	range.now = tick->now;
	tick->items = ra_queue_collect(reader, snapshot, &range, &tick->nitems);
	tick->cut = range.cut;
	if (tick->cut != PG_UINT64_MAX)
		tick->drain = 0;		/* events are left for the next tick, so this one cannot answer
								 * drain() */
	else if (lane->kind == RA_LANE_MAIN)
		ra_commit_order_taken();
	for (int i = 0; i < range.nlarge; i++)
		(void) ra_lane_large(0, range.large_xids[i]);
	tick->target = ra_xidset_advance(lane->low, tick->now, tick->cut, tick->cxt);
	tick->state = RA_TICK_OPEN;
	MemoryContextSwitchTo(old);
}

static void
clear_tick(RaTick *tick)
{
	MemoryContextReset(tick->cxt);
	tick->pending = NULL;
	tick->noted = false;
	tick->unnoted = NIL;
	tick->drain = 0;
	tick->next = tick->end = tick->sorted = 0;
	tick->old = false;
}

void
ra_tick_choose(RaLane *lane, RaQueueReader *reader, Snapshot snapshot)
{
	RaTick	   *tick = &lane->tick;
	uint64		end = tick->next;

	/*
	 * Update the main lane's map of pending rows for any lane, since large transactions use it too.
	 */
	note_unlocked(ra_main_lane, reader);
	if (lane->kind == RA_LANE_HELD)
		note_unlocked(lane, reader);

	lane->chosen_at = GetCurrentTimestamp();
	if (lane->kind == RA_LANE_LARGE)
	{
		if (lane->by_time != NULL)
			choose_sorted(lane);
		else
			choose_portion(lane, reader, snapshot);
		return;
	}

	/*
	 * Choose new transactions only if the previous ones are done; a failed batch is retried with
	 * the same ones.
	 */
	if (tick->next >= tick->sorted)
	{
		while (end < tick->nitems)
		{
			uint64		begin = end;

			while (end < tick->nitems && tick->items[end].xid == tick->items[begin].xid)
				end++;
			if (begin > tick->next && end - tick->next > batch_size(lane))
			{
				end = begin;
				break;
			}
		}
		ra_queue_sort(tick->items + tick->next, end - tick->next);
		tick->sorted = end;
	}
	tick->end = tick->sorted;
	if (tick->next < tick->nitems && tick->items[tick->next].arrived <= lane->single_through)
		tick->end = tick->next + 1;

	if (!tick->noted && tick->end < tick->nitems)
	{
		tick->pending = ra_pending_create(tick->cxt, tick->nitems - tick->next, false);
		note_pending(tick, reader, 0);
		tick->noted = true;
	}
}

RaXidSet *
ra_tick_reached(const RaLane *lane, MemoryContext cxt)
{
	const RaTick *tick = &lane->tick;
	uint64		cut = tick->cut;

	if (lane->kind == RA_LANE_LARGE)
		return NULL;
	if (tick->end < tick->sorted)
		return ra_xidset_copy(lane->low, cxt);	/* the batch covers only a part of its transactions,
												 * so do not advance */
	if (tick->end < tick->nitems)
		cut = tick->items[tick->end].xid;
	return ra_xidset_advance(lane->low, tick->now, cut, cxt);
}

uint64
ra_tick_unreached_from(const RaLane *lane)
{
	const RaLane *held;

	if (lane->kind != RA_LANE_LARGE)
		return ra_tick_reached(lane, CurrentMemoryContext)->xmax;
	held = ra_lane_of(lane->stream_id);
	return (held != NULL ? held : ra_main_lane)->low->xmax;
}

/*
 * Return done_through as it will be after the chosen batch.  Pages are sorted by their first
 * arrival, so no event on the remaining pages arrived before the first event of the next page.
 */
int64
ra_tick_through(const RaLane *lane)
{
	const RaQueueTransaction *all = lane->transaction;
	const RaTick *tick = &lane->tick;
	int64		through = PG_INT64_MAX;

	if (lane->by_time != NULL)
		return lane->done_through;
	if (lane->page < all->npages)
		through = all->pages[lane->page].first - 1;
	if (tick->end < tick->nitems)
		through = Min(through, tick->items[tick->end].arrived - 1);
	return Max(lane->done_through, through);
}

int64
ra_tick_by_time(const RaLane *lane)
{
	return lane->by_time != NULL ? (int64) ra_time_order_fetched(lane->by_time) : 0;
}

bool
ra_tick_advance(RaLane *lane, RaXidSet *reached)
{
	RaTick	   *tick = &lane->tick;

	lane->took = GetCurrentTimestamp() - lane->chosen_at;
	if (lane->kind != RA_LANE_MAIN)
		adapt_portion(lane);
	if (lane->kind == RA_LANE_LARGE)
	{
		lane->done_through = ra_tick_through(lane);
		lane->done_by_time = ra_tick_by_time(lane);
		tick->next = tick->end;
		if (tick->next < tick->nitems)
			return false;
		lane->first_page = lane->page;
		if (lane->page < lane->transaction->npages)
			return false;
	}
	else
	{
		RaXidSet   *before = lane->low;

		lane->low = reached;
		if (before->running)
			pfree(before->running);
		pfree(before);
		tick->next = tick->end;
		if (tick->next < tick->nitems)
		{
			tick->old = true;
			return false;
		}
	}
	ra_tick_forget(lane);
	return true;
}

void
ra_tick_forget(RaLane *lane)
{
	lane->tick.state = RA_TICK_IDLE;
	lane->tick.items = NULL;
	lane->tick.nitems = lane->tick.next = lane->tick.end = lane->tick.sorted = 0;
	lane->tick.pending = NULL;
	lane->tick.noted = false;
	lane->tick.unnoted = NIL;
	lane->search = NULL;
	lane->transaction = NULL;
	lane->survey = NULL;
	lane->by_time = NULL;
	if (lane->effects)
		ra_net_effects_end(lane->effects);
	lane->effects = NULL;
	MemoryContextReset(lane->tick.cxt);
}

/*
 * Large transactions
 */

bool
ra_tick_search(RaLane *lane, RaQueueReader *reader, Snapshot snapshot)
{
	RaTick	   *tick = &lane->tick;
	TimestampTz until = GetCurrentTimestamp() + turn_duration();
	MemoryContext old;
	bool		found;

	if (tick->state == RA_TICK_IDLE)
		clear_tick(tick);
	old = MemoryContextSwitchTo(tick->cxt);
	if (tick->state == RA_TICK_IDLE)
	{
		lane->effects = NULL;
		lane->transaction = NULL;
		lane->first_page = lane->page = 0;
		lane->resume_after = lane->done_through;
		lane->search = ra_queue_search(lane->xid, lane->stream_id);
		tick->state = RA_TICK_SEARCHING;
	}
	if (lane->transaction == NULL)
	{
		lane->transaction = ra_queue_search_on(reader, lane->search, until);
		found = lane->transaction != NULL && lane->stream_id == 0 && !split_by_stream(lane);
	}
	else
		found = note_all(lane, reader, snapshot, until);
	if (found)
		tick->state = RA_TICK_OPEN;
	MemoryContextSwitchTo(old);
	return found;
}

/* Give each of our streams in the large transaction a lane.  Returns false if none is ours. */
static bool
split_by_stream(RaLane *lane)
{
	List	   *streams = NIL;
	ListCell   *lc;

	foreach(lc, lane->transaction->streams)
	{
		if (ra_share_is_mine(lfirst_int(lc)))
			streams = lappend_int(streams, lfirst_int(lc));
	}
	if (streams == NIL)
	{
		lane->transaction->npages = 0;
		return false;
	}
	lane->stream_id = linitial_int(streams);
	for (int i = 1; i < list_length(streams); i++)
		(void) ra_lane_large(list_nth_int(streams, i), lane->xid);

	/*
	 * If the transaction has several streams, each lane must search again for its own events.
	 * Otherwise all events that were found belong to this lane.
	 */
	if (list_length(lane->transaction->streams) > 1)
		ra_tick_forget(lane);
	else
		lane->transaction->stream_id = lane->stream_id;
	return true;
}

/*
 * Compute the large transaction's net effect on each row, and the order in which its events are
 * processed.  Returns false if there is more to do.
 */
static bool
note_all(RaLane *lane, RaQueueReader *reader, Snapshot snapshot, TimestampTz until)
{
	const RaQueueTransaction *all = lane->transaction;

	if (!all->inserts_only)
	{
		if (lane->effects == NULL)
			lane->effects = ra_net_effects(all, lane->tick.cxt);
		if (!ra_net_effects_build(lane->effects, reader, snapshot, until))
			return false;
	}
	return ra_survey(lane, reader, snapshot, until);
}

static void
choose_portion(RaLane *lane, RaQueueReader *reader, Snapshot snapshot)
{
	RaTick	   *tick = &lane->tick;
	MemoryContext old;

	/* take the next portion from the pages already read, if they have events left */
	if (tick->next < tick->nitems)
	{
		end_portion(lane);
		return;
	}

	old = MemoryContextSwitchTo(tick->cxt);
	if (tick->items)
		pfree(tick->items);
	tick->items = NULL;
	tick->nitems = 0;
	for (lane->page = lane->first_page; lane->page < lane->transaction->npages; lane->page++)
	{
		int			n;
		RaQueueItem *items;

		CHECK_FOR_INTERRUPTS();
		if (tick->nitems >= batch_size(lane))
			break;
		items = ra_queue_page(reader, snapshot, lane->transaction, lane->page, lane->resume_after,
							  &n);
		if (n == 0)
			continue;
		tick->items = tick->items ?
			repalloc_huge(tick->items, (tick->nitems + n) * sizeof(RaQueueItem)) :
			palloc(n * sizeof(RaQueueItem));
		memcpy(tick->items + tick->nitems, items, n * sizeof(RaQueueItem));
		tick->nitems += n;
		pfree(items);
	}
	ra_queue_sort(tick->items, tick->nitems);
	tick->next = 0;
	tick->sorted = tick->nitems;
	end_portion(lane);
	MemoryContextSwitchTo(old);
}

/* Choose the next portion of a transaction whose events are sorted by time */
static void
choose_sorted(RaLane *lane)
{
	RaTick	   *tick = &lane->tick;
	uint64		left = ra_time_order_total(lane->by_time) - ra_time_order_fetched(lane->by_time);
	uint64		n = batch_size(lane);
	RaTimedEvent event;

	/* the previous portion must be done, since a failure would have discarded the tick */
	Assert(tick->next == tick->nitems);

	/*
	 * After repeated failures, hold_up() asks for events to be taken one by one up to an arrival
	 * time.  That time says nothing about the sorted order, so take the next two batches' worth of
	 * events one by one instead.  The failed batch began at our position.
	 */
	if (lane->single_through != 0)
		lane->single_by_time = lane->done_by_time + (int64) (2 * n);
	lane->single_through = 0;
	if (lane->done_by_time < lane->single_by_time)
		n = Min(left, 1);
	else if (n + n / 2 > left)
		n = left;

	if (tick->items)
		pfree(tick->items);
	tick->items = MemoryContextAllocHuge(tick->cxt, Max(n, 1) * sizeof(RaQueueItem));
	for (uint64 i = 0; i < n && ra_time_order_next(lane->by_time, &event); i++)
		tick->items[i] = (RaQueueItem) {event.arrived, lane->xid, event.table, event.tid};
	tick->next = 0;
	tick->nitems = tick->sorted = tick->end = n;
	if (n == left)
		lane->page = lane->transaction->npages;
}

static void
end_portion(RaLane *lane)
{
	RaTick	   *tick = &lane->tick;

	/* take a small remainder along, since a batch of its own may cost as much as a full one */
	tick->end = tick->next + batch_size(lane);
	if (tick->end + batch_size(lane) / 2 > tick->nitems)
		tick->end = tick->nitems;
	if (tick->next < tick->nitems && tick->items[tick->next].arrived <= lane->single_through)
		tick->end = tick->next + 1;
}

/*
 * Return the maximum number of events in a batch.  Windows that are evicted before the whole batch
 * is applied and scored must be read again one by one, so allow some kilobytes for each event.
 */
static uint64
batch_size(const RaLane *lane)
{
	uint64		most = Min(ra_batch_size, Max(ra_feature_memory / EVENT_KB, FEW_EVENTS));

	/*
	 * The main lane's batch size is not adapted to our speed, because features can depend on which
	 * events share a batch.
	 */
	if (lane->kind == RA_LANE_MAIN)
		return most;
	return Min(lane->portion != 0 ? lane->portion : FIRST_PORTION, most);
}

/* Return how long a side lane's next step should take, in microseconds */
static int64
turn_duration(void)
{
	return Max(TURN_US, ra_main_lane->took / TURN_DIVISOR);
}

/*
 * Choose the size of a side lane's next batch.  Shrink it if the last batch took too long, unless
 * that makes each event much more expensive: a batch of any size may have to wait for the disk at
 * commit, or read a large window.
 */
static void
adapt_portion(RaLane *lane)
{
	uint64		portion = batch_size(lane);
	uint64		n = lane->tick.end - lane->tick.next;
	int64		target = turn_duration();
	double		cost;
	bool		gains;			/* true if each event costs less in larger batches */

	/* ignore a batch that is far from the intended size, such as the last one of a transaction */
	if (n < portion / 2 || n > 2 * portion || n == 0)
		return;
	cost = (double) lane->took / (double) n;
	if (lane->step > 0)
		gains = cost < 0.75 * lane->cost;
	else if (lane->step < 0)
		gains = 0.75 * cost > lane->cost;
	else
		gains = lane->portion == 0; /* try a larger batch once, at the start */
	if (gains || lane->took < target / 2)
		lane->step = 1;
	else
		lane->step = lane->took > 2 * target ? -1 : 0;
	lane->cost = cost;
	lane->portion = lane->step > 0 ? 2 * portion : lane->step < 0 ? Max(portion / 2, 1) : portion;
}

/* The following functions leave the rows of later batches out of rebuilt windows. */

/*
 * Complete the tick's map of pending rows for the streams that were locked or broken when the map
 * was made, and are usable now.  A stream that is still unusable needs no entries yet: it is not
 * scored in this batch, since ra_stream() tries a lock only once per batch.
 */
static void
note_unlocked(RaLane *lane, RaQueueReader *reader)
{
	RaTick	   *tick = &lane->tick;
	ListCell   *lc;

	foreach(lc, tick->unnoted)
	{
		if (!can_unpack(lfirst_int(lc)))
			continue;
		note_pending(tick, reader, lfirst_int(lc));
		tick->unnoted = foreach_delete_current(tick->unnoted, lc);
	}
}

/*
 * Add each row that the rest of the tick inserts into a stream to the map of pending rows, with its
 * index in tick->items.  A stream_id of 0 means all streams.
 */
static void
note_pending(RaTick *tick, RaQueueReader *reader, int32 stream_id)
{
	MemoryContext event_cxt = AllocSetContextCreate(CurrentMemoryContext, "risk_alert queued event",
													ALLOCSET_DEFAULT_SIZES);
	MemoryContext old = MemoryContextSwitchTo(event_cxt);

	for (uint64 i = tick->next; i < tick->nitems; i++)
	{
		RaQueueEvent queued;
		uint64		before;
		uint64		after;

		if (i % 1024 == 0)
		{
			CHECK_FOR_INTERRUPTS();
			MemoryContextReset(event_cxt);
		}
		ra_queue_fetch(reader, &tick->items[i], &queued);
		if (queued.op != RA_OP_INSERT || (stream_id != 0 && queued.stream_id != stream_id))
			continue;
		if (ra_events_keys(&queued, &before, &after))
			ra_pending_note(tick->pending, ra_pending_row(queued.stream_id, after), (int64) i);
		else if (!can_unpack(queued.stream_id))
		{
			MemoryContextSwitchTo(tick->cxt);
			tick->unnoted = list_append_unique_int(tick->unnoted, queued.stream_id);
			MemoryContextSwitchTo(event_cxt);
		}
	}
	MemoryContextSwitchTo(old);
	MemoryContextDelete(event_cxt);
}

/* Can the stream's events be unpacked?  That needs a working rule set, and locks on its tables. */
static bool
can_unpack(int32 stream_id)
{
	const RaStream *stream = ra_stream(stream_id);

	return stream != NULL && stream->rs != NULL && !stream->rs->broken;
}

RaSkipEvent
ra_tick_skip(RaLane *lane, int32 stream_id)
{
	bool		left = false;	/* true if a large transaction's lane has events of the stream */
	ListCell   *lc;

	current = lane;
	next_xid = U64FromFullTransactionId(ReadNextFullTransactionId());
	ordinary = ra_lane_of(stream_id);
	if (ordinary == NULL)
		ordinary = ra_main_lane;
	ra_note_processed_before(ordinary->low->xmin);
	large = ra_lane_active(stream_id);
	finished = palloc(Max(list_length(ra_side_lanes), 1) * sizeof(uint64));
	nfinished = 0;
	foreach(lc, ra_side_lanes)
	{
		const RaLane *side = lfirst(lc);

		if (side->kind != RA_LANE_LARGE)
			continue;
		if (ra_lane_has(side->xid, stream_id))
			left = true;
		else
			finished[nfinished++] = side->xid;
	}
	if (lane == ra_main_lane && !left && !lane->tick.old &&
		lane->tick.end == lane->tick.nitems && lane->tick.cut == PG_UINT64_MAX)
		return NULL;
	rewrites = ra_change_log_rewrites(stream_id, ordinary->low->xmin);
	return skip;
}

/*
 * Should a window that is rebuilt leave this row out, because its event is yet to come?
 *
 * The xmin of a frozen row may by chance be that of a recent transaction.  So xmin alone never
 * yields RA_SKIP: with RA_SKIP_IF_INSERTED the caller checks the row's header.
 */
static RaSkipVerdict
skip(int32 stream_id, uint64 key, TransactionId xmin)
{
	const RaTick *tick = &ordinary->tick;
	bool		has_places = tick->state == RA_TICK_OPEN && !list_member_int(tick->unnoted, stream_id);
	const RaXidSet *processed = has_places ? tick->target : ordinary->low;
	uint64		xid = ra_widen_xid_at(xmin, next_xid);
	int64		place;

	/*
	 * Most rows are older than all unprocessed transactions.  The test also holds for
	 * subtransactions, whose IDs are later than their parents'.
	 */
	if (xid == 0 || xid < ordinary->low->xmin)
		return RA_KEEP;

	/*
	 * This ID was not assigned yet, so the row must be old and frozen.  Do not look it up, since
	 * its page of pg_subtrans may not exist.
	 */
	if (xid == next_xid)
		return RA_KEEP;

	/* the row may belong to the large transaction that is in progress */
	if (large != NULL && large->tick.state == RA_TICK_OPEN)
	{
		int64		through = large == current ? ra_tick_through(large) : large->done_through;

		if (large->by_time != NULL)
			through = large == current ? ra_tick_by_time(large) : large->done_by_time;
		place = ra_pending_place(large->tick.pending, ra_pending_row(stream_id, key));
		if (place >= 0)
			return place > through ? RA_SKIP : RA_KEEP;
	}

	/* the row may be inserted by an event of the current tick */
	place = ra_pending_place(tick->pending, ra_pending_row(stream_id, key));
	if (place >= 0)
	{
		uint64		processed_through = ordinary == current ? tick->end : tick->next;

		return place >= (int64) processed_through ? RA_SKIP : RA_KEEP;
	}

	/*
	 * Keep the row: a rewriting ALTER TABLE gives its own xmin to all rows, and no event would add
	 * them later.
	 */
	if (list_member_oid(rewrites, xmin))
		return RA_KEEP;

	/*
	 * Find the top-level transaction.  Try our records of savepoints first, and then pg_subtrans,
	 * which is valid only from TransactionXmin on.
	 */
	if (xid >= processed->xmax)
		xid = ra_savepoint_top_xid(xid);
	if (xid >= ra_widen_xid_at(TransactionXmin, next_xid))
		xid = ra_widen_xid_at(SubTransGetTopmostTransaction((TransactionId) xid), next_xid);
	return is_taken(processed, xid) ? RA_KEEP : RA_SKIP_IF_INSERTED;
}

/*
 * Has the worker taken this top-level transaction's events of the stream?  For a large transaction,
 * "processed" is not enough: an open tick lists it as running even after its lane has finished.
 */
static bool
is_taken(const RaXidSet *processed, uint64 xid)
{
	if (large != NULL && large->tick.state == RA_TICK_OPEN && large->xid == xid)
		return true;
	for (int i = 0; i < nfinished; i++)
	{
		if (finished[i] == xid)
			return true;
	}
	return ra_xidset_ended(processed, xid) || ra_xidset_ended(ordinary->low, xid);
}
