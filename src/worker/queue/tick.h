/*
 * tick.h
 *	  Takes events from the queue, batch by batch.
 */
#ifndef RA_TICK_H
#define RA_TICK_H

#include "postgres.h"

#include "features/load/rebuild.h"
#include "worker/queue/lane.h"

/*
 * Locate the events of the lane's large transaction, and create a lane for each stream that it
 * wrote to.  Works for a short time only, so that other lanes need not wait; returns false if there
 * is more to do.
 */
extern bool ra_tick_search(RaLane *lane, RaQueueReader *reader, Snapshot snapshot);

/*
 * Begin a tick: collect the lane's events that the snapshot sees.  "drain" is the latest drain()
 * request that is answered once all of them are processed.
 */
extern void ra_tick_begin(RaLane *lane, RaQueueReader *reader, Snapshot snapshot, uint64 drain);

/*
 * Choose the next batch.  It consists of the tick's items from "next" up to, but not including,
 * "end".
 */
extern void ra_tick_choose(RaLane *lane, RaQueueReader *reader, Snapshot snapshot);

/*
 * Return the position that the lane will have after the chosen batch.  For a large transaction,
 * ra_tick_reached() returns NULL, and the other two return done_through and done_by_time.
 */
extern RaXidSet *ra_tick_reached(const RaLane *lane, MemoryContext cxt);
extern int64 ra_tick_through(const RaLane *lane);
extern int64 ra_tick_by_time(const RaLane *lane);

/*
 * Return the xmax that the stream's queue position will have after the chosen batch.  No
 * transaction with this or a later ID counts as processed then.
 */
extern uint64 ra_tick_unreached_from(const RaLane *lane);

/*
 * Advance the lane after its batch has committed.  Returns true if that was the tick's last batch.
 */
extern bool ra_tick_advance(RaLane *lane, RaXidSet *reached);

/* Discard the tick.  The next tick finds its unprocessed events again. */
extern void ra_tick_forget(RaLane *lane);

/*
 * Return the callback that tells a window rebuild which rows of the stream to leave out, because
 * the snapshot sees them but their events are not processed yet.  Returns NULL if there are no such
 * rows.  "lane" is the lane whose batch is being processed, or NULL between batches.  Call after
 * taking the snapshot.
 */
extern RaSkipEvent ra_tick_skip(RaLane *lane, int32 stream_id);

#endif							/* RA_TICK_H */
