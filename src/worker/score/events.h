/*
 * events.h
 *	  Turns queued events into the rows that a batch applies and scores.
 */
#ifndef RA_WORKER_EVENTS_H
#define RA_WORKER_EVENTS_H

#include "postgres.h"

#include "capture/reader.h"
#include "worker/state/streams.h"

/* Initialize this process.  Long-lived data is allocated in the given context. */
extern void ra_events_init(MemoryContext cxt);

/* Unpack a queued event, and append it to its stream's events in the batch */
extern void ra_events_take(RaStream *stream, const RaQueueEvent *queued, Snapshot snapshot);

/*
 * Give the INSERT that was just taken its row's final values.  These are in "queued", a later event
 * of the same large transaction.
 */
extern void ra_events_replace(RaStream *stream, const RaQueueEvent *queued, Snapshot snapshot);

/*
 * Treat the INSERT that was just taken as a change of an existing row, which its large transaction
 * has deleted earlier.  The event "first" has the row's values from before the transaction.
 */
extern void ra_events_reinsert(RaStream *stream, const RaQueueEvent *first);

/* Leave drafts unscored, and score the UPDATEs that release a payment or change its terms */
extern void ra_events_follow_lifecycle(RaStream *stream);

/*
 * Settle the stream's events: merge the changes of each row within the batch, and so decide which
 * events are scored and with which values.
 */
extern void ra_events_settle(RaStream *stream);

#endif							/* RA_WORKER_EVENTS_H */
