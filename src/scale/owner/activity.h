/*
 * activity.h
 *	  Lets an owner know without a query that an entity has no rows in a window.
 *
 * Unless stated otherwise, functions other than ra_activity() need the lock on the stream's windows (ra_owned_lock()).
 */
#ifndef RA_ACTIVITY_H
#define RA_ACTIVITY_H

#include "postgres.h"

#include "features/cache/cache.h"
#include "scale/owner/ledger.h"

typedef struct RaActivity RaActivity;

/* Return the activity record of a stream's RaSharedGroup */
extern RaActivity *ra_activity(int32 stream_id, bool apart);

/*
 * Forget everything, because the windows begin anew for the features with this hash.  Each origin
 * must report its latest time before the next question.
 */
extern void ra_activity_reset(RaActivity *activity, uint64 features);

/* Return the hash that was passed to ra_activity_reset(), or 0.  This needs no lock. */
extern uint64 ra_activity_features(const RaActivity *activity);

/* In an origin: return an upper bound on its rows' event times, or PG_INT64_MAX if none is cheap to find */
extern int64 ra_activity_bound(RaFeatureSet *fs);

/* Set the highest of the bounds that the origins have reported */
extern void ra_activity_set_reported(RaActivity *activity, int64 time);

/* Record that a window may have a row of this time */
extern void ra_activity_note(RaActivity *activity, RaWindowId window, int64 time);

/*
 * Return an upper bound on the event times of a window's rows.  All origins must be in sync.  With "by_census",
 * also rely on the census, although it misses rows that were loaded without triggers after it was taken.
 */
extern int64 ra_activity_latest(const RaActivity *activity, RaWindowId window, bool by_census);

/* Request a census, unless one has been requested since an origin last got in sync */
extern void ra_activity_want_census(RaActivity *activity);

/* Should a census begin now?  This needs no lock. */
extern bool ra_activity_census_is_due(const RaActivity *activity);

/* Postpone the census by "ms" milliseconds, or until the next sync if that is -1.  This needs no lock. */
extern void ra_activity_put_off_census(RaActivity *activity, int ms);

/* A census that is being taken */
typedef struct RaCensusMark
{
	uint64		syncs;			/* number of syncs of origins when the census began */
	int64		reported;		/* highest bound that the origins had reported by then */
} RaCensusMark;

/* Begin a census.  Returns false if there is no memory for its notes. */
extern bool ra_activity_begin_census(RaActivity *activity, RaCensusMark *mark);

/* Have all origins stayed in sync since the census began? */
extern bool ra_activity_census_holds(const RaActivity *activity, RaCensusMark mark);

/*
 * End a census that has noted all rows later than "after"; PG_INT64_MAX means that it was given up.  A new census
 * is due when "loaded", the instance into which it has loaded windows, ends.
 */
extern void ra_activity_end_census(RaActivity *activity, int64 after, RaInstance loaded);

#endif							/* RA_ACTIVITY_H */
