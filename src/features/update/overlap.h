/*
 * overlap.h
 *	  Finds out whether a window may have changed after a screen has read it.
 */
#ifndef RA_OVERLAP_H
#define RA_OVERLAP_H

#include "postgres.h"

#include "features/update/feed.h"

/* Remember that this batch may change any window */
extern void ra_overlap_note_all(RaFeed *feed, Snapshot snapshot);

/* Remember which windows the batch's events change.  Call once their entities are identified. */
extern void ra_overlap_note(RaFeed *feed, Snapshot snapshot);

/*
 * May the window of an event's lookup have a change of another row that the event's screen has
 * missed?  xmin and xmax are those of a snapshot that was taken before the screen ran.
 */
extern bool ra_overlaps(const RaFeed *feed, const RaBatchEvent *event, int lookup,
						TransactionId xmin, TransactionId xmax);

#endif							/* RA_OVERLAP_H */
