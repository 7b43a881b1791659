/*
 * invariants.h
 *	  Checks of the feature cache's locks and windows, for use in assertions.
 *
 * All code takes locks in this order:
 *
 * 1. The extension itself, in share mode by its OID, so that it cannot be dropped during a batch.
 * 2. Users' tables.  The worker waits for these locks for 1 ms at most (load/table_rows.c).  If it
 *    does not get one, the stream waits in a lane of its own.
 * 3. Rows: of table "stream" when the configuration changes, and of open alerts in a batch,
 *    skipping those that an analyst has locked.  screen() takes advisory locks on entities, in the
 *    order of their hashes, before it reads anything.
 * 4. Lightweight locks.  RaShared.lock protects the databases' slots, and no other lock is taken
 *    under it.  cache.c has one lock for instances and one per partition of windows, and
 *    overlay/unapplied.c one per partition of changes; no process holds two of these.  The lock of
 *    a zone of the cache's memory comes before them.  Nothing throws or allocates under a
 *    partition's lock.  The order of the cluster's locks is in cluster/lock/locktable.c.  Under the
 *    lock of scale/area.c, only that area's own locks are taken.
 */
#ifndef RA_CACHE_INVARIANTS_H
#define RA_CACHE_INVARIANTS_H

#include "postgres.h"

#include "storage/lwlock.h"

#include "features/cache/cache.h"

#ifdef USE_ASSERT_CHECKING

/*
 * Is this process free of RaShared.lock and of all locks of the cache and the overlay?  It must be
 * in order to take one of them, to throw, or to read a table.  Only a zone's lock may be held when
 * a partition's is taken.
 */
extern bool ra_holds_no_lock(void);
extern bool ra_holds_at_most_zone_lock(void);

/* May this process change the windows of the instance? */
extern bool ra_cache_may_write(RaInstance instance);

/* Do the window's counters agree with each other, and are its events in order of time? */
extern bool ra_window_is_valid(const RaWindow *window);

/* Is the window, which may be NULL, outside the cache's memory? */
extern bool ra_window_is_private(const RaWindow *window);

/* Is the window the one that ra_cache_lock() has returned, and locked in this mode at least? */
extern bool ra_window_is_locked(const RaWindow *window, LWLockMode mode);

/*
 * For cache.c.  ra_cache_watch() remembers the window that ra_cache_lock() returns, or forgets it
 * if that is NULL.  ra_cache_watched_is_intact() says whether its lock may be released.
 */
extern void ra_cache_watch(const RaWindow *window, LWLock *lock, RaCacheUse use);
extern bool ra_cache_is_watching(void);
extern bool ra_cache_watched_is_intact(RaInstance instance);

#endif							/* USE_ASSERT_CHECKING */

#endif							/* RA_CACHE_INVARIANTS_H */
