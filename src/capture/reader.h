/*
 * reader.h
 *	  The worker's side of the event queue.
 */
#ifndef RA_READER_H
#define RA_READER_H

#include "postgres.h"

#include "datatype/timestamp.h"
#include "nodes/pg_list.h"
#include "storage/itemptr.h"
#include "utils/snapshot.h"

#include "capture/xidset.h"

/* The location of an event in the queue */
typedef struct RaQueueItem
{
	int64		arrived;		/* when the event was queued */
	uint64		xid;			/* top-level transaction that wrote the event */
	uint8		table;			/* which of the queue's tables has it */
	ItemPointerData tid;
} RaQueueItem;

typedef struct RaQueueEvent
{
	int64		arrived;
	uint64		xid;
	uint64		subxid;			/* the subtransaction that wrote it; xid if none */
	int32		stream_id;
	int32		layout_id;
	char		op;
	char	   *data;			/* may be NULL */
	uint32		len;
} RaQueueEvent;

/* What a worker remembers about the queue's pages; one per worker */
typedef struct RaQueueReader RaQueueReader;

extern RaQueueReader *ra_queue_reader(MemoryContext cxt);

/* Forget the state of all pages, so that the next scan reads all of them */
extern void ra_queue_reader_reset(RaQueueReader *reader);

/* Selects the events for ra_queue_collect(), and returns what was left out */
typedef struct RaQueueRange
{
	const RaXidSet *low;		/* transactions that are already processed */
	RaXidSet   *now;			/* ended transactions; the call removes the large ones from this set */
	int32		stream_id;		/* the stream; 0 for all streams of this worker */
	uint64		exchanged;		/* in the exchange process: the wanted streams, as RA_STREAM_BITs */
	uint64		before;			/* if not 0, collect only transactions before this one */
	uint64		most;			/* approximate limit on the number of events */
	uint64		large;			/* a transaction with more events than this is large, and left out */

	uint64		cut;			/* out: only transactions before this one were collected */
	int			nlarge;			/* out: the number of large transactions */
	uint64	   *large_xids;		/* out: their IDs */
} RaQueueRange;

/*
 * Collect the events that are visible in snapshot (whose running transactions are range->now)
 * and not processed, whole transactions only.  They are sorted by transaction and then by
 * arrival.  The snapshot must have been taken before the call.  Result in the current context.
 */
extern RaQueueItem *ra_queue_collect(RaQueueReader *reader, Snapshot snapshot, RaQueueRange *range,
									 uint64 *nitems);

/* Sort by arrival */
extern void ra_queue_sort(RaQueueItem *items, uint64 nitems);

/*
 * A queue page with events of a large transaction.  Such a transaction, or its part for one stream,
 * is described by a list of pages instead of a list of events.
 */
typedef struct RaQueuePage
{
	int64		first;			/* arrival time of its first event on the page */
	BlockNumber block;
	uint8		table;
} RaQueuePage;

typedef struct RaQueueTransaction
{
	uint64		xid;
	int32		stream_id;		/* the stream; 0 for all streams */
	List	   *streams;		/* IDs of the streams that have events */
	uint64		nevents;
	bool		inserts_only;
	int			npages;
	RaQueuePage *pages;			/* by arrival */
} RaQueueTransaction;

/* Find the events of an ended transaction; result in the current context */
extern RaQueueTransaction *ra_queue_find(RaQueueReader *reader, uint64 xid, int32 stream_id);

/*
 * ra_queue_find() in several steps.  The steps may run in different transactions, but must use the
 * same memory context.  A step ends by the time "until", and returns NULL if there is more to do.
 */
typedef struct RaQueueSearch RaQueueSearch;

extern RaQueueSearch *ra_queue_search(uint64 xid, int32 stream_id);
extern RaQueueTransaction *ra_queue_search_on(RaQueueReader *reader, RaQueueSearch *search,
											  TimestampTz until);

/*
 * Return the events on the transaction's n-th page that arrived later than "after", sorted by
 * arrival and allocated in the current context.
 */
extern RaQueueItem *ra_queue_page(RaQueueReader *reader, Snapshot snapshot,
								  const RaQueueTransaction *transaction, int n, int64 after,
								  int *nitems);

/* The state of the queue's tables when a later transaction opens them again */
typedef enum RaQueueState
{
	RA_QUEUE_SAME,
	RA_QUEUE_MOVED,				/* rewritten since (VACUUM FULL, TRUNCATE): collect again */
	RA_QUEUE_GONE				/* dropped with the extension */
} RaQueueState;

/*
 * Open the tables for ra_queue_fetch().  This is needed in transactions after that of
 * ra_queue_collect(), which opens the tables that it needs by itself.
 */
extern RaQueueState ra_queue_open(RaQueueReader *reader);

/* Read the event that item points to; event->data is palloc'd */
extern void ra_queue_fetch(RaQueueReader *reader, const RaQueueItem *item, RaQueueEvent *event);

/*
 * Release the tables and buffer pins held by collect and fetch.  Call before the transaction ends.
 */
extern void ra_queue_release(RaQueueReader *reader);

/* Request an early rotation, so that the events queued so far are removed as soon as possible */
extern void ra_queue_empty_soon(void);

/* Would ra_queue_rotate() have something to do? */
extern bool ra_queue_rotation_due(RaQueueReader *reader);

/*
 * Switch to another table if the current one is large, and truncate the tables whose events are all
 * processed.  "low" has the durably stored position of each share; if it is NULL, the positions are
 * unknown and nothing is truncated.  Runs in the caller's transaction and never waits for a lock.
 */
extern void ra_queue_rotate(RaQueueReader *reader, RaXidSet *const *low);

#endif							/* RA_READER_H */
