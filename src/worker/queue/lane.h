/*
 * lane.h
 *	  The worker's positions in the queue: overall, for streams that are held up, and within large
 *	  transactions.
 */
#ifndef RA_LANE_H
#define RA_LANE_H

#include "postgres.h"

#include "nodes/pg_list.h"

#include "capture/reader.h"
#include "worker/large/neteffect.h"
#include "worker/large/time_order.h"

typedef enum RaTickState
{
	RA_TICK_IDLE,				/* no events are collected; the next state is RA_TICK_OPEN, or
								 * RA_TICK_SEARCHING for a large transaction */
	RA_TICK_SEARCHING,			/* a large transaction's events are being located; the next state is
								 * RA_TICK_OPEN or RA_TICK_IDLE */
	RA_TICK_OPEN				/* events are being taken in batches; the tick becomes idle when all
								 * are taken, or when the queue's tables are rewritten */
} RaTickState;

/* A tick holds the events that one scan of the queue has found for a lane */
typedef struct RaTick
{
	RaTickState state;
	MemoryContext cxt;			/* holds all data of the tick */
	RaXidSet   *now;			/* the transactions that had ended when the queue was scanned */
	uint64		cut;			/* only transactions before this one were collected */
	RaXidSet   *target;			/* the lane's position after the whole tick */
	bool		old;			/* true if the scan used an older snapshot than the current batch */
	RaQueueItem *items;			/* the events, sorted by transaction */
	uint64		nitems;
	uint64		next;			/* index of the first unprocessed item */
	uint64		end;			/* the current batch ends before this item */
	uint64		sorted;			/* items before this index belong to batches already chosen, and are
								 * sorted by arrival */
	struct RaPending *pending;	/* maps each inserted row to its place in the order of processing;
								 * NULL until needed */
	bool		noted;			/* true if "pending" has been filled in */
	List	   *unnoted;		/* IDs of streams that "pending" lacks, since their events could not
								 * be unpacked */
	uint64		drain;			/* the latest drain() request that is answered when the tick is
								 * done */
} RaTick;

/*
 * A lane is a sequence of events that are processed in order.  The main lane always exists; the
 * others, called side lanes, mostly last a short time.  A lane never changes its kind.
 */
typedef enum RaLaneKind
{
	RA_LANE_MAIN,				/* all events that belong to no side lane */
	RA_LANE_HELD,				/* a stream that lags behind, because its table is locked or
								 * because of an error that affects only this stream */
	RA_LANE_LARGE				/* one stream's events of a very large transaction, which are
								 * processed in portions while other lanes go on */
} RaLaneKind;

typedef struct RaLane
{
	RaLaneKind	kind;
	int32		stream_id;		/* the stream; 0 in the main lane, and until a large
								 * transaction's streams are known */
	uint64		xid;			/* the large transaction; 0 in other kinds */
	RaXidSet   *low;			/* the lane's position: the transactions whose events are all
								 * processed */
	int64		done_through;	/* in a large transaction: events up to this arrival time are
								 * processed */
	int64		done_by_time;	/* number of further events that were processed in order of event
								 * time */
	RaTick		tick;

	/* batch size of a side lane */
	uint64		portion;		/* events per batch; 0 until first adapted */
	int			step;			/* last change of "portion": doubled (1), halved (-1) or none (0) */
	double		cost;			/* microseconds per event in the latest batch */
	TimestampTz chosen_at;		/* start of that batch */
	int64		took;			/* its duration in microseconds; also set for the main lane */

	/* large transactions only */
	RaQueueSearch *search;		/* the search for its events in the queue */
	RaQueueTransaction *transaction;	/* where its events are in the queue; NULL until the search
										 * has ended */
	struct RaSurvey *survey;	/* state of survey.c; NULL until the survey begins */
	RaTimeOrder *by_time;		/* its events in sorted order; NULL if they need no sorting */
	int64		single_by_time; /* up to this number in "by_time", events are processed one by one
								 * to find the one that fails */
	int64		resume_after;	/* done_through when the search began */
	int			first_page;		/* index in transaction->pages at which the current batch begins */
	int			page;			/* index of the first page after that batch */
	RaNetEffects *effects;		/* net effects on its rows; NULL if it has only inserted */

	/* state of a lane that is held up */
	uint64		behind;			/* ID of a large transaction of the stream that must be processed
								 * first, or 0 */
	TimestampTz retry_at;		/* when to try the next batch */
	bool		denied;			/* true if the table's owner lacks the right to read it */
	int			denials;		/* consecutive permission errors */
	int			failures;		/* consecutive errors that an event may have caused */
	int			retries;		/* consecutive errors of any kind */
	TimestampTz waiting_since;	/* when it was first held up; 0 if it is not */
	uint64		timer_failed_in;	/* number of the main lane's tick in which one of the stream's
									 * timers failed, or 0 */
	int64		single_through; /* process events one by one up to this arrival time, to find the
								 * one that fails */
	int64		skip;			/* arrival time of an event that must be skipped, or 0 */
	char	   *reason;			/* why the lane is held up */
	char		plain[4 * NAMEDATALEN]; /* "reason" without data values; see readers.h */
} RaLane;

/* The main lane and the side lanes, as of the last committed transaction */
extern RaLane *ra_main_lane;
extern List *ra_side_lanes;

/* Load the positions that the previous worker stored.  Call in a transaction. */
extern void ra_lanes_load(MemoryContext cxt);

/*
 * Store the positions of all lanes in the current transaction.  "lane" is stored with position
 * "low", or removed if "gone" is true.  Call ra_lanes_stored() after the commit.
 */
extern void ra_lanes_store(const RaLane *lane, const RaXidSet *low, bool gone);
extern void ra_lanes_stored(void);

/* Note that the side lanes must be stored, because one has advanced or waits for a new reason */
extern void ra_lanes_moved(void);

/*
 * Create a side lane for a stream that is held up, or for a large transaction.  ra_lane_hold()
 * returns the stream's existing held lane if there is one.  A held lane takes over all unprocessed
 * events of its stream, except those of large transactions.  These keep their own lanes, and are
 * processed when the held lane reaches their transaction IDs.
 */
extern RaLane *ra_lane_hold(int32 stream_id);
extern RaLane *ra_lane_large(int32 stream_id, uint64 xid);

/* Return the stream's held lane, or NULL */
extern RaLane *ra_lane_of(int32 stream_id);

extern void ra_lane_remove(RaLane *lane);

/* Move a side lane to the end of the list, so that the others get their turn first */
extern void ra_lane_turn(RaLane *lane);

/*
 * Record why the lane is held up.  "plain" is the reason without data values.  Returns true if the
 * reason has changed.
 */
extern bool ra_lane_explain(RaLane *lane, const char *reason, const char *plain);

/* Return the lane of the stream's current or next large transaction, or NULL */
extern RaLane *ra_lane_active(int32 stream_id);

/* Has any event of the lane's large transaction been processed? */
static inline bool
ra_lane_begun(const RaLane *lane)
{
	return lane->done_through != PG_INT64_MIN || lane->done_by_time > 0;
}

/*
 * Return true if a restart or an error has interrupted the lane's large transaction, so that its
 * events must be located again.
 */
extern bool ra_lane_interrupted(const RaLane *lane);

/* Does the large transaction have unprocessed events of the stream? */
extern bool ra_lane_has(uint64 xid, int32 stream_id);

/* Is this the last remaining lane of its large transaction? */
extern bool ra_lane_is_last(const RaLane *lane);

#endif							/* RA_LANE_H */
