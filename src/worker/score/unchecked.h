/*
 * unchecked.h
 *	  Makes sure that forced and replicated rows cannot exceed a limit without an alert.
 */
#ifndef RA_UNCHECKED_H
#define RA_UNCHECKED_H

#include "postgres.h"

#include "worker/state/streams.h"

/*
 * A row is unchecked if no screen has checked it against the limits.  Mark the UPDATEs and
 * reinserted rows that must be compared with the limits, because an unchecked row of their entity
 * may have been scored without counting them.  Call before ra_events_settle().
 */
extern void ra_unchecked_score_changes(RaStream *stream);

/*
 * Like ra_unchecked_score_changes(), for one event that ra_events_settle() has found to reinsert
 * its row.
 */
extern void ra_unchecked_score_reinserted(RaStream *stream, RaBatchEvent *event);

/*
 * Mark the screened events that were uncommitted while an unchecked row of their entity was scored,
 * so that they are compared with the limits again.  Call once the batch's entities are known.
 */
extern void ra_unchecked_mark_concurrent(RaStream *stream);

/*
 * Return true if the event is an unchecked UPDATE or a reinserted row, and may add to a limit that
 * has fired for it.  The row then gets a new alert even if it has had one before.  Call after
 * ra_trial_begin().
 */
extern bool ra_unchecked_raises_limit(RaRuleSet *rs, const RaBatchEvent *event,
									  const RaScore *score);

#endif							/* RA_UNCHECKED_H */
