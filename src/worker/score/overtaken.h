/*
 * overtaken.h
 *	  Handles events that are processed after a later event of the same row.
 */
#ifndef RA_OVERTAKEN_H
#define RA_OVERTAKEN_H

#include "postgres.h"

#include "utils/snapshot.h"

#include "features/update/feed.h"
#include "worker/state/streams.h"

/* Read what earlier workers have stored in stream_stat.  Further calls do nothing. */
extern void ra_overtaken_begin(RaOrder *order, int32 stream_id);

/* Record an event that may have changed any row: a TRUNCATE, or an event that was skipped */
extern void ra_overtaken_all(RaOrder *order, int64 came);

/*
 * Compare each row whose events may have been processed out of order with the table, and append an
 * event to the batch that corrects the windows if they differ.  Call after ra_events_settle().
 */
extern void ra_overtaken_mend(RaOrder *order, RaFeed *feed, Snapshot snapshot);

#endif							/* RA_OVERTAKEN_H */
