/*
 * replay.h
 *	  Replays unapplied changes on a cached window, or on a copy of it.
 */
#ifndef RA_OVERLAY_REPLAY_H
#define RA_OVERLAY_REPLAY_H

#include "postgres.h"

#include "features/overlay/unapplied.h"

/* Changes that are made to a shared window only for as long as it is locked */
typedef struct RaLoan RaLoan;

/* Prepare the changes that matter to a row of this time, or return NULL if none does */
extern RaLoan *ra_overlay_loan(const RaEntity *entity, const RaRecent *recent, int64 time);

/*
 * Make the changes in a window that is locked exclusively.  Returns false if they need a copy.
 * Either way, ra_overlay_take_back() must follow before the lock is released.  Neither throws.
 */
extern bool ra_overlay_lend(RaWindow *window, RaLoan *loan);
extern void ra_overlay_take_back(RaWindow *window, RaLoan *loan);

/*
 * Make the changes that matter to a row of this time in a private window.  Buckets may be stale
 * afterwards.  Returns the window, which may have moved, or NULL if it cannot hold the result.
 */
extern RaWindow *ra_overlay_replay(RaWindow *window, const RaEntity *entity, const RaRecent *recent,
								   int64 time);

#endif							/* RA_OVERLAY_REPLAY_H */
