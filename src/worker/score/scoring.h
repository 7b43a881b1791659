/*
 * scoring.h
 *	  Turns a stream's events into scores and alerts.
 */
#ifndef RA_WORKER_SCORING_H
#define RA_WORKER_SCORING_H

#include "postgres.h"

#include "rules/score/score.h"
#include "worker/state/streams.h"

/* Initialize this process.  Long-lived data is allocated in the given context. */
extern void ra_scoring_init(MemoryContext cxt);

/* Find the entities of each of the stream's events, and the values that it adds to their windows */
extern void ra_scoring_identify(RaStream *stream);

/* Draft the alert of the event that was just scored.  Call after ra_trial_begin(). */
extern void ra_scoring_draft(RaStream *stream, const RaBatchEvent *event, const RaScore *score);

/*
 * Apply a stream's events to its windows, score them, and write their alerts.  Returns the number
 * of events that raised an alert or joined one.  "skip" identifies the rows that the snapshot sees
 * but whose events are not processed yet, and may be NULL.
 */
extern int	ra_score_stream(RaStream *stream, Snapshot snapshot, RaSkipEvent skip);

#endif							/* RA_WORKER_SCORING_H */
