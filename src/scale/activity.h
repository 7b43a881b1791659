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
#include "scale/ledger.h"

typedef struct RaActivity RaActivity;

/* There is one for each RaSharedGroup */
extern RaActivity *ra_activity(int32 stream_id, bool apart);

/*
 * Forget everything, because the windows begin anew for the features with this hash.  Each origin
 * must report its latest time before the next question.
 */
extern void ra_activity_reset(RaActivity *activity, uint64 features);

/* Return that hash, or 0.  This needs no lock. */
extern uint64 ra_activity_features(const RaActivity *activity);

/* In an origin: return a time that none of its rows exceeds, or PG_INT64_MAX if that is costly */
extern int64 ra_activity_bound(RaFeatureSet *fs);

/* Set the highest of the bounds that the origins have reported */
extern void ra_activity_set_reported(RaActivity *activity, int64 time);

/* Record that a window may have a row of this time */
extern void ra_activity_note(RaActivity *activity, RaWindowId window, int64 time);

/*
 * Return a time that no row of the window exceeds.  All origins must be in sync.  "by_census" also
 * trusts the census, which lacks any rows that have been loaded without triggers since.
 */
extern int64 ra_activity_latest(const RaActivity *activity, RaWindowId window, bool by_census);

/* Have a census taken, unless that has been asked for since an origin last got in sync */
extern void ra_activity_want_census(RaActivity *activity);

/* Should a census begin now?  This needs no lock. */
extern bool ra_activity_census_is_due(const RaActivity *activity);

/* Try the census again after so many milliseconds; -1 waits for the next sync.  This needs no lock. */
extern void ra_activity_put_off_census(RaActivity *activity, int ms);

/* A census that is being taken */
typedef struct RaCensusMark
{
	uint64		syncs;			/* how often origins had got in sync when it began */
	int64		reported;		/* the highest bound that they had reported */
} RaCensusMark;

/* Begin a census.  Returns false if there is no memory for its notes. */
extern bool ra_activity_begin_census(RaActivity *activity, RaCensusMark *mark);

/* Have all origins stayed in sync since the census began? */
extern bool ra_activity_census_holds(const RaActivity *activity, RaCensusMark mark);

/*
 * End a census that has noted all rows after a time.  PG_INT64_MAX gives it up.  It is due again
 * when the instance ends into which it has loaded windows.
 */
extern void ra_activity_end_census(RaActivity *activity, int64 after, RaInstance loaded);

#endif							/* RA_ACTIVITY_H */
