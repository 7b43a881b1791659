/*
 * outcomes.h
 *	  Detects, from the results of scoring, that screens or limits do not work as intended.
 */
#ifndef RA_WORKER_OUTCOMES_H
#define RA_WORKER_OUTCOMES_H

#include "postgres.h"

#include "capture/reader.h"
#include "features/compute/look.h"
#include "worker/state/streams.h"

/* Record the rows that an RA_OP_FORGET event reports as missed (capture/bypass/missed.h), if any */
extern void ra_outcomes_note_missed(const RaQueueEvent *queued);

/*
 * Count a scored event, which must be the current row (ra_row_store()).  "score" is NULL if the
 * screen's ruling stands.  Call after ra_trial_begin().
 */
extern void ra_outcomes_count(RaStream *stream, const RaBatchEvent *event, const RaScore *score);

/*
 * ra_outcomes_begin() expires old counts before a batch; ra_outcomes_end() reports problems after
 * the batch.
 */
extern void ra_outcomes_begin(RaStream *stream);
extern void ra_outcomes_end(RaStream *stream);

/* Count an UPDATE that lets a row pass the filter of a limit.  Call after ra_trial_begin(). */
extern void ra_outcomes_count_update(RaStream *stream, const RaBatchEvent *event);

#endif							/* RA_WORKER_OUTCOMES_H */
