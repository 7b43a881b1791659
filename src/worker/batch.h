/*
 * batch.h
 *	  One round of the worker: take events from the queue, score them.
 */
#ifndef RA_BATCH_H
#define RA_BATCH_H

#include "postgres.h"

#include "storage/itemptr.h"

#include "alerts/alert.h"
#include "capture/reader.h"
#include "features/update/apply.h"
#include "rules/load/ruleset.h"
#include "rules/score/score.h"
#include "runtime/shmem.h"
#include "worker/score/overtaken.h"

/* Prepare this process; called in a transaction, again when the extension is new */
extern void ra_batch_init(void);

/*
 * Process one batch in a transaction of its own, and answer drain() calls.
 * True if there is more to do right away.
 */
extern bool ra_batch_run(RaDatabase *db);

/* How many events this process has processed */
extern uint64 ra_batch_events;

/* What outcomes.c counts of a stream's scored events */
typedef struct RaOutcomeCounts
{
	/* in the current minute */
	TimestampTz minute;			/* its start */
	int64		scored;
	int64		passed;			/* screened rows that should have been denied ... */
	int64		reported;		/* ... and their number when that was last reported */

	/* under one version of the rules, with older events weighing less */
	int64		version;
	TimestampTz weighed_at;
	double		weight;
	double		approved;		/* by a rule that overrides the others */
} RaOutcomeCounts;

/* A stream as this worker maintains it */
typedef struct RaStream
{
	int32		stream_id;		/* hash key */
	RaRuleSet  *rs;				/* NULL: no such stream */
	uint64		generation;		/* of the configuration when rs was fetched */
	RaFeed		feed;			/* its windows, and the events of the batch at hand */
	RaOrder		order;
	uint64		locked_in;		/* the batch for which we have locked its table ... */
	uint64		ready_in;		/* ... and for which nothing else holds its events up */
	uint64		blocked_in;		/* the batch in which we did not get its locks ... */
	Oid			blocked_by;		/* ... and the table or index that was in the way */
	uint64		remembered_in;	/* the transaction before which its rules' counters were saved */

	/* counted since statistics were last written ... */
	RaStreamCounters total;
	/* ... and in this batch: added to total when it has committed */
	RaStreamCounters batch;
	const char *last_skip;		/* why an event could not be scored ... */
	const char *last_skip_plain;	/* ... for those who may not see values; NULL: it has none */
	char	   *broken;			/* what its rule set said last of that; outlives it */
	RaOutcomeCounts outcomes;
	int64		last_event_time;
	bool		has_event_time;
	ItemPointerData stat_place; /* of its row in stream_stat, when we wrote it last */
} RaStream;

/* Why an event could not be scored; plain: see RaStream */
static inline void
ra_note_skip(RaStream *stream, const char *reason, const char *plain)
{
	stream->last_skip = reason;
	stream->last_skip_plain = plain;
}

/*
 * Begin a transaction of the worker's: the snapshot that it has, and memory until the next one.
 * NULL: the extension is going away, or the worker is not ready, and nothing has begun.
 */
extern Snapshot ra_batch_begin(void);

/* Is there something to do later, which no latch will announce? */
extern bool ra_batch_waiting(void);

/* Rules were evaluated outside a batch: have the next batch write their counters */
extern void ra_batch_rules_counted(void);

/* Counts the worker's transactions */
extern uint64 ra_batch_number;

/* Whose events are being processed: an error may be theirs.  0: nobody's */
extern int32 ra_at_stream;

/* The streams that this worker knows: streams.c */

extern HTAB *ra_streams;		/* of RaStream */

/* Prepare this process; what is kept goes into the given context */
extern void ra_streams_init(MemoryContext cxt);

/* End the windows of streams that are no longer watched */
extern void ra_streams_release(void);

/* Note what rules have counted before a batch; go back to that if it fails */
extern void ra_streams_remember(void);
extern void ra_stream_remember(RaStream *stream);
extern void ra_streams_undo(void);

/* Forget the events that streams have of an earlier batch: ra_stream() looks anew then */
extern void ra_batch_forget_events(void);

/* Void the stream's windows that have refused rows, whatever may have happened */
extern void ra_batch_end_windows(int32 stream_id);

/*
 * The stream's entry, with its rule set as of now.  NULL: its table is locked, and nobody should
 * wait for that.  The lock is not tried again in the same batch.
 */
extern RaStream *ra_stream(int32 stream_id);

/* Say why ra_stream() has returned NULL */
extern const char *ra_stream_obstacle(int32 stream_id);

/* Before a batch commits: raise an error if it may have read a partition that was rewritten meanwhile */
extern void ra_streams_check_storage(void);

/* From queued events to rows: events.c */

/* Prepare this process; what is kept goes into the given context */
extern void ra_events_init(MemoryContext cxt);

/* Unpack a queued event into its stream's list */
extern void ra_events_take(RaStream *stream, const RaQueueEvent *queued, Snapshot snapshot);

/*
 * Hashes of the row's key before and after a queued event; false: it is of no row, or its stream or
 * its columns are not known any more.
 */
extern bool ra_events_keys(const RaQueueEvent *queued, uint64 *before, uint64 *after);

/*
 * Unpack the new row of an INSERT or UPDATE for the present rule set.  Returns false if the event
 * lacks values, which are then NULL.  row->timed is false if it cannot be read at all.
 */
extern bool ra_events_new_row(const RaQueueEvent *queued, RaRow *row);

/* The latest event taken is an INSERT of a row that another event has left as it is now */
extern void ra_events_replace(RaStream *stream, const RaQueueEvent *queued, Snapshot snapshot);

/* The latest event taken inserts a row again.  "first" has the row as the transaction found it. */
extern void ra_events_reinsert(RaStream *stream, const RaQueueEvent *first);

/* Leave a stream's drafts unscored, and score the updates that release a payment or change its terms */
extern void ra_events_follow_lifecycle(RaStream *stream);

/* Of a stream's events: which are scored, and with which values */
extern void ra_events_settle(RaStream *stream);

/*
 * Tell features/overlay/unapplied.c what prepared transactions have inserted into screened tables,
 * if the server has been started since: prepared.c
 */
extern void ra_note_prepared(RaQueueReader *reader);

/* Loading large windows ahead of their events: resume.c */

/* Prepare this process; what is kept goes into the given context */
extern void ra_resume_init(MemoryContext cxt);

/* Note that the stream has work for ra_warm() */
extern void ra_resume_note_cold(int32 stream_id);

/* Does any stream wait for its turn? */
extern bool ra_resume_waiting(void);

/* Is such work due that payments depend on? */
extern bool ra_resume_is_urgent(void);

/* After a batch of the main lane: whose turn is it?  0: nobody's.  If none of its events waits: */
extern int32 ra_resume_next(void);
extern void ra_resume(RaStream *stream, Snapshot snapshot, bool any_event);

/* From a stream's settled events to scores and alerts: scoring.c */

/* Prepare this process; what is kept goes into the given context */
extern void ra_scoring_init(MemoryContext cxt);

/* Whom each of the stream's events is about, and what it counts for in their windows */
extern void ra_scoring_identify(RaStream *stream);

/* Draft the alert of the event that was just scored; call in a trial */
extern void ra_scoring_draft(RaStream *stream, const RaBatchEvent *event, const RaScore *score);

/* Around the scoring of a batch's streams; after an error there is no end */
extern void ra_scoring_begin(void);
extern void ra_scoring_end(void);

/*
 * Apply and score a stream's events, and write their alerts; returns how many events raised one
 * or were folded into one.  skip tells which rows that the snapshot sees are not there yet; may
 * be NULL.
 */
extern int	ra_score_stream(RaStream *stream, Snapshot snapshot, RaSkipEvent skip);

#endif							/* RA_BATCH_H */
