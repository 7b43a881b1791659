/*
 * streams.h
 *	  The worker's state for each stream.
 */
#ifndef RA_WORKER_STREAMS_H
#define RA_WORKER_STREAMS_H

#include "postgres.h"

#include "storage/itemptr.h"
#include "utils/hsearch.h"

#include "alerts/alert.h"
#include "features/update/apply.h"
#include "rules/load/ruleset.h"

/* The latest arrival times among a stream's processed events; 0 if there is no such event */
typedef struct RaLastCame
{
	int64		any;
	int64		change;			/* the latest among events other than INSERT */
} RaLastCame;

/* What is known about the order in which a stream's events were processed; initially all zeros */
typedef struct RaOrder
{
	RaLastCame	ours;			/* for the events that this worker has processed; stored in
								 * stream_stat */
	RaLastCame	earlier;		/* for the events that earlier workers have processed */
	uint64		earlier_before; /* their events are from transactions before this ID; 0 until
								 * "earlier" is read */
	uint64		earlier_horizon;	/* stream_stat.horizon as they left it, or 0; see
									 * score/unchecked.c */
	int64		forgotten;		/* arrival of the latest event that may have changed any row */
	uint64		detached_before;	/* earlier transactions may have rows in a partition whose
									 * detach is pending */
} RaOrder;

/* What score/outcomes.c counts of a stream's scored events */
typedef struct RaOutcomeCounts
{
	/* counts of the current minute */
	TimestampTz minute;			/* start of that minute */
	int64		scored;
	int64		undenied;		/* screened rows that should have been denied */
	int64		reported;		/* value of "undenied" when the problem was last reported */

	/* counts under one version of the rules, in which older events weigh less */
	int64		version;
	TimestampTz weighed_at;		/* when the weights were last reduced */
	double		weight;			/* weight of all scored events */
	double		approved;		/* weight of those that an allow rule has approved */
} RaOutcomeCounts;

/* The worker's state for one stream */
typedef struct RaStream
{
	int32		stream_id;		/* hash key */
	RaRuleSet  *rs;				/* NULL if the stream does not exist */
	uint64		generation;		/* ra_config_generation when "rs" was fetched */
	RaFeed		feed;			/* its windows, and its events in the current batch */
	RaOrder		order;			/* used by score/overtaken.c */

	/* each field "..._in" holds the ra_batch_number of the latest batch in which: */
	uint64		locked_in;		/* we locked the stream's tables */
	uint64		ready_in;		/* we found that nothing holds up its events */
	uint64		blocked_in;		/* we could not get one of its locks */
	Oid			blocked_by;		/* the table or index that could not be locked */
	uint64		remembered_in;	/* we saved its rules' counters */

	/* counts of committed batches that are not written to stream_stat yet */
	RaStreamCounters total;
	/* counts of the current batch, which are written with it or else added to "total" */
	RaStreamCounters batch;
	const char *last_skip;		/* why an event could not be scored */
	const char *last_skip_plain;	/* the same without data values; NULL if it has none */
	char	   *broken;			/* a copy of rs->broken that outlives the rule set */
	RaOutcomeCounts outcomes;
	int64		last_event_time;
	bool		has_event_time;
	ItemPointerData stat_place; /* TID of its row in stream_stat after our last write */
} RaStream;

/* Record why an event could not be scored.  "plain" is as RaStream.last_skip_plain. */
static inline void
ra_note_skip(RaStream *stream, const char *reason, const char *plain)
{
	stream->last_skip = reason;
	stream->last_skip_plain = plain;
}

/* The RaStream of each stream that this worker has looked up */
extern HTAB *ra_streams;

/* Create ra_streams in the given context */
extern void ra_streams_init(MemoryContext cxt);

/* Discard the windows of streams that are no longer watched */
extern void ra_streams_release(void);

/*
 * Save the rule counters of all streams that have events, or of one stream.  ra_streams_undo()
 * restores them if the batch fails.
 */
extern void ra_streams_remember(void);
extern void ra_stream_remember(RaStream *stream);
extern void ra_streams_undo(void);

/* Discard the events and counts of the previous batch, so that ra_stream() checks streams again */
extern void ra_batch_forget_events(void);

/* Discard the stream's windows that count refused rows.  This is safe after an error. */
extern void ra_batch_end_windows(int32 stream_id);

/*
 * Lock the stream's tables, and return its entry with the current rule set.  Returns NULL instead
 * of waiting for a lock, and then does not try again in the same batch.
 */
extern RaStream *ra_stream(int32 stream_id);

/* Return a message that says why ra_stream() has returned NULL */
extern const char *ra_stream_obstacle(int32 stream_id);

/* Raise an error if the batch may have read a partition that was rewritten.  Call before commit. */
extern void ra_streams_check_storage(void);

#endif							/* RA_WORKER_STREAMS_H */
