/*
 * invariants.c
 *	  Checks of the feature cache's locks and windows, for use in assertions.
 *
 * The code in core/ must not abort, so windows are checked here: completely when one is copied into
 * the cache, and only at both ends when its lock is released, which happens for every event.
 */
#include "postgres.h"

#include "features/cache/cache_shared.h"
#include "features/cache/invariants.h"
#include "features/overlay/outdated.h"
#include "runtime/shmem.h"

#ifdef USE_ASSERT_CHECKING

/* Number of a window's latest events that are checked when it is unlocked */
#define CHECKED_EVENTS 16

/* The window that this process has locked, and what it held at that time */
static struct
{
	const RaWindow *window;		/* the locked window; NULL if there is none */
	LWLock	   *lock;
	RaCacheUse	use;
	uint32		count;
	int64		complete_from;
	int64		latest;
}			watched;

static bool is_valid_from(const RaWindow *window, uint32 first);
static int64 latest_time(const RaWindow *window);

bool
ra_holds_no_lock(void)
{
	CacheShared *shared = ra_cache_shared;

	return shared == NULL ||
		(ra_holds_at_most_zone_lock() && !LWLockHeldByMe(&shared->main.lock) &&
		 !LWLockHeldByMe(&shared->mixed.lock));
}

bool
ra_holds_at_most_zone_lock(void)
{
	CacheShared *shared = ra_cache_shared;

	return !LWLockHeldByMe(ra_shared->lock) && !LWLockHeldByMe(&shared->instance_lock) &&
		!LWLockAnyHeldByMe(&shared->partitions[0].lock, CACHE_PARTITIONS, sizeof(Partition)) &&
		!ra_recent_holds_lock() && !ra_outdated_holds_lock();
}

/* Any process may write to an instance that has a stamp, because a lock in scale/owner/owner.c serializes its writers */
bool
ra_cache_may_write(RaInstance instance)
{
	const InstanceSlot *slot;

	if (instance.serial == 0)
		return true;
	slot = &ra_cache_shared->instances[instance.slot];
	if (slot->stamp != 0 || ra_is_worker_of(slot->stream_id))
		return true;

	/* if the instance has ended, the stamp and stream_id just read may belong to the slot's next instance */
	pg_read_barrier();
	return !ra_cache_instance_live(instance);
}

bool
ra_window_is_valid(const RaWindow *window)
{
	return is_valid_from(window, 0);
}

/* Check the window's header, its oldest event, and the order of the events from "first" on */
static bool
is_valid_from(const RaWindow *window, uint32 first)
{
	if (window->count > window->capacity || window->past > window->size ||
		window->bytes_live > window->bytes_used || window->bytes_used > window->bytes_capacity)
		return false;

	/*
	 * Events must be later than complete_from.  The exception is a window of an entity's earliest events:
	 * removing one of them invalidates it (PG_INT64_MAX), but the other events stay in it.
	 */
	if (window->count > 0 && window->complete_from != PG_INT64_MAX &&
		ra_window_time(window, 0) <= window->complete_from)
		return false;
	for (uint32 i = first + 1; i < window->count; i++)
	{
		if (ra_window_time(window, i - 1) > ra_window_time(window, i))
			return false;
	}
	return true;
}

bool
ra_window_is_private(const RaWindow *window)
{
	const CacheShared *shared = ra_cache_shared;

	/* the mixed zone follows the main one */
	return shared == NULL || (uintptr_t) window - (uintptr_t) shared->main.heap >= shared->size;
}

bool
ra_window_is_locked(const RaWindow *window, LWLockMode mode)
{
	return window != NULL && window == watched.window &&
		(LWLockHeldByMeInMode(watched.lock, mode) ||
		 LWLockHeldByMeInMode(watched.lock, LW_EXCLUSIVE));
}

void
ra_cache_watch(const RaWindow *window, LWLock *lock, RaCacheUse use)
{
	watched.window = window;
	if (window == NULL)
		return;
	watched.lock = lock;
	watched.use = use;
	watched.count = window->count;
	watched.complete_from = window->complete_from;
	watched.latest = latest_time(window);
}

bool
ra_cache_is_watching(void)
{
	return watched.window != NULL;
}

/*
 * Only the instance's writer may change a window's events between locking and unlocking it.  A session must undo
 * its temporary changes (overlay/replay.c) before it unlocks, or else empty the window.
 */
bool
ra_cache_watched_is_intact(RaInstance instance)
{
	const RaWindow *window = watched.window;

	if (window == NULL)
		return true;
	if (watched.use == RA_CACHE_WRITE &&
		!is_valid_from(window, window->count - Min(window->count, CHECKED_EVENTS)))
		return false;
	if (window->count == watched.count && window->complete_from == watched.complete_from &&
		latest_time(window) == watched.latest)
		return true;
	return watched.use == RA_CACHE_WRITE &&
		(ra_cache_may_write(instance) ||
		 (window->count == 0 && window->complete_from == PG_INT64_MAX));
}

/* Return the time of the window's latest event, or PG_INT64_MIN if it has none */
static int64
latest_time(const RaWindow *window)
{
	return window->count > 0 ? ra_window_time(window, window->count - 1) : PG_INT64_MIN;
}

#endif							/* USE_ASSERT_CHECKING */
