/*
 * summary.h
 *	  Checkpoints of large windows, stored so that a restart need not read all their events.
 *
 * In identifiers, "summary" means checkpoint, "journal" change log, "past" bucketed history, and
 * "span" bucket.
 */
#ifndef RA_SUMMARY_H
#define RA_SUMMARY_H

#include "postgres.h"

#include "features/update/feed.h"

/* Unless noted otherwise, the stream's worker calls these in a transaction, outside trials. */

/* At the start of a batch, discard checkpoints that no longer match the stream's definitions */
extern void ra_summaries_begin(RaFeed *feed);

/*
 * Record that an event at this time was added, changed or removed.  That part of the checkpoint
 * will have to be read from the table again.
 */
extern void ra_summary_note(RaFeed *feed, int entity, RaEntityId id, int64 time);

/* Record a change that the cached window could apply, so that a restore can replay it */
extern void ra_summary_change(RaFeed *feed, int entity, RaEntityId id, const RaPastChange *change);

/* Consider a cached window for a checkpoint; "rows" is how many rows it had to read again */
extern void ra_summary_consider(RaFeed *feed, int entity, RaEntityHash hash, uint32 rows);

/* The same for a window that was just read, whose entity need not occur in the batch's events */
extern void ra_summary_consider_read(RaFeed *feed, int entity, RaEntityHash hash,
									 const RaRebuild *rebuild);

/* At the end of a batch, write the recorded changes and the checkpoints that are due */
extern void ra_summaries_store(RaFeed *feed);

/* Discard the stream's checkpoints, because its windows were invalidated */
extern void ra_summaries_forget(RaFeed *feed);

/* Stop using the checkpoint of a wrong window, and delete it soon.  Needs no transaction. */
extern void ra_summary_is_wrong(RaFeed *feed, uint64 layout_hash, RaEntityHash hash);

/*
 * Restore an entity's window from its checkpoint and the table's later rows, complete from about
 * "lower" on.  Returns NULL if there is no usable checkpoint.  May be called in a trial.
 */
extern RaWindow *ra_summary_resume(RaFeed *feed, int entity, RaEntityHash hash, int64 lower);

/*
 * Restore the windows whose checkpoints were found at startup, and verify them against the table,
 * stopping by the time "until".  Call after ra_apply().  Returns true if there is more to do.
 */
extern bool ra_summaries_tend(RaFeed *feed, TimestampTz until);

/* Does ra_summaries_tend() have work to do? */
extern bool ra_summaries_untended(const RaFeed *feed);

#endif							/* RA_SUMMARY_H */
