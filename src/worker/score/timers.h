/*
 * timers.h
 *	  Schedules and evaluates the rules that wait for some time after an event.
 */
#ifndef RA_TIMERS_H
#define RA_TIMERS_H

#include "postgres.h"

#include "worker/state/streams.h"

/* Initialize the timer state of this process, which is allocated in the given context */
extern void ra_timers_init(MemoryContext cxt);

/*
 * Store a timer for each new row of the stream's batch, and move the timers of rows whose key or
 * time was updated.  Call after ra_events_settle().
 */
extern void ra_timers_set(RaStream *stream);

/*
 * Give a row that was just scored a timer for each rule that has missed it (owed.c).  This may be
 * called in a trial; ra_timers_store_owed() writes the timers afterwards.
 */
extern void ra_timers_owe(const RaRuleSet *rs, const RaRow *row, const RaScore *score);
extern void ra_timers_store_owed(void);

/*
 * If this node may lack rules or lists that other nodes have published, give each scored event a
 * timer, so that it is scored again once the node has caught up (owed.c).
 */
extern void ra_timers_owe_stale(RaStream *stream, Snapshot snapshot);

/* Does the worker know of timers of the stream? */
extern bool ra_timers_exist(int32 stream_id);

/* Make the rules that have missed events due for a retry at once.  This is for drain(). */
extern void ra_timers_retry_owed(void);

/*
 * Return a stream with a timer that was due at "horizon", or 0.  Each stream is returned at most
 * once per transaction.  If "only" is not 0, no other stream is returned.
 */
extern int32 ra_timers_next(TimestampTz horizon, int32 only);

/*
 * Evaluate some of the stream's timers that were due at "horizon".  The stream's windows must have
 * all that was committed by then.  Returns the number of events that raised an alert or joined an
 * open one.
 */
extern int	ra_timers_fire(RaStream *stream, TimestampTz horizon, Snapshot snapshot);

/* Has this transaction changed timers? */
extern bool ra_timers_written(void);

/* Are due timers left that did not fit into this transaction? */
extern bool ra_timers_left(void);

/* Return true if an error has postponed the evaluation of timers until after "horizon" */
extern bool ra_timers_postponed(TimestampTz horizon);

/*
 * After an aborted transaction, forget when timers are due.  They are read again at once, or later
 * if "pause" is set.
 */
extern void ra_timers_undo(bool pause);

/* Return the milliseconds until the next timer is due, but at most "longest" */
extern long ra_timers_pause(long longest);

#endif							/* RA_TIMERS_H */
