/*
 * unchecked.h
 *	  Makes sure that forced and replicated rows cannot exceed a limit without an alert.
 */
#ifndef RA_UNCHECKED_H
#define RA_UNCHECKED_H

#include "postgres.h"

#include "worker/state/streams.h"

/*
 * Mark UPDATEs and reinserted rows for a comparison with the limits, if an unchecked row of their
 * entity may have been scored before they were counted.  Call before ra_events_settle().
 */
extern void ra_unchecked_score_changes(RaStream *stream);

/* Do the same for one event, which ra_events_settle() has found to reinsert its row */
extern void ra_unchecked_score_reinserted(RaStream *stream, RaBatchEvent *event);

/*
 * Mark the screened events that were uncommitted while an unchecked row of their entity was scored,
 * so that they are compared with the limits again.  Call once the batch's entities are known.
 */
extern void ra_unchecked_mark_concurrent(RaStream *stream);

/*
 * Is this an unchecked UPDATE or reinserted row that may add to a limit which has fired for it?  It
 * deserves a new alert even if the row has had one.  Call after ra_trial_begin().
 */
extern bool ra_unchecked_raises_limit(RaRuleSet *rs, const RaBatchEvent *event,
									  const RaScore *score);

#endif							/* RA_UNCHECKED_H */
