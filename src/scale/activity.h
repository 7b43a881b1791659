/*
 * activity.h
 *	  Lets an owner know without a query that an entity has no rows in a window.
 *
 * All functions but ra_activity() need the lock on the stream's windows (ra_owned_lock()).
 */
#ifndef RA_ACTIVITY_H
#define RA_ACTIVITY_H

#include "postgres.h"

#include "scale/ledger.h"

typedef struct RaActivity RaActivity;

/* There is one for each RaSharedGroup */
extern RaActivity *ra_activity(int32 stream_id, bool apart);

/* Forget everything.  Each origin must report its latest time before the next question. */
extern void ra_activity_reset(RaActivity *activity);

/* In an origin: return a time that none of its rows exceeds, or PG_INT64_MAX if that is costly */
extern int64 ra_activity_bound(RaFeatureSet *fs);

/* Set the highest of the bounds that the origins have reported */
extern void ra_activity_set_reported(RaActivity *activity, int64 time);

/* Record that a window may have a row of this time */
extern void ra_activity_note(RaActivity *activity, RaWindowId window, int64 time);

/* Return a time that no row of the window exceeds.  All origins must be in sync. */
extern int64 ra_activity_latest(const RaActivity *activity, RaWindowId window);

#endif							/* RA_ACTIVITY_H */
