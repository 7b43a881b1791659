/*
 * late.h
 *	  Merges many late events and changes into a window in one pass.
 */
#ifndef RA_LATE_H
#define RA_LATE_H

#include "postgres.h"

#include "features/update/feed.h"

/* Are this window's changes being collected, instead of applied one by one? */
extern bool ra_late_collects(const RaFeed *feed, int entity, RaEntityHash hash);

/* Collect a change: add the event, or remove it if it has no values */
extern void ra_late_collect(RaFeed *feed, int entity, RaEntityHash hash, const RaEvent *event);

/* The work caused by a change in the middle of a window */
typedef struct RaMoved
{
	uint32		behind;			/* events after the change; 0 if there are few */
	uint32		held;			/* events in the window */
	bool		in_place;		/* true if no event had to be moved */
} RaMoved;

/* Measure a change's work while the window is locked, and record it after unlocking */
extern RaMoved ra_late_moved(const RaWindow *window, const RaWindowSpec *spec, int64 time,
							 bool replaced);
extern void ra_late_note(RaFeed *feed, int entity, RaEntityHash hash, RaMoved moved);

/* Apply the collected changes */
extern void ra_late_merge(RaFeed *feed);

#endif							/* RA_LATE_H */
