/*
 * cache.h
 *	  The shared feature cache: windows of recently active entities.
 */
#ifndef RA_CACHE_H
#define RA_CACHE_H

#include "postgres.h"

#include "port/atomics.h"

#include "base/shmem_area.h"
#include "core/bucket/window_past.h"
#include "core/window/window.h"

extern const RaShmemArea ra_cache_shmem;

/*
 * Windows belong to an instance: one definition of an entity (stream, columns,
 * measures) as one worker maintains it.  Ending an instance voids all its
 * windows at once.
 */
typedef struct RaInstance
{
	int			slot;
	uint32		serial;			/* 0: none */
} RaInstance;

/* A 128-bit hash of an entity's values; what a window is found by */
typedef struct RaEntityHash
{
	uint64		h[2];
} RaEntityHash;

static inline bool
ra_same_entity(RaEntityHash a, RaEntityHash b)
{
	return a.h[0] == b.h[0] && a.h[1] == b.h[1];
}

/* Secret seeds (0 or 1) of the hashes of keys and entities; a standby has its primary's */
extern uint64 ra_cache_seed(int i);

/*
 * The worker's: make a new instance, replacing any of the same layout.  Transactions up to the one
 * named last may have noted changes for others only (unapplied.c).
 */
extern RaInstance ra_cache_begin_instance(uint64 layout_hash, int32 stream_id, const char *label,
										  uint64 noted_elsewhere);
extern uint64 ra_cache_noted_elsewhere(RaInstance instance);
extern void ra_cache_end_instance(RaInstance instance);

/*
 * Record the version of the rule set for which the worker maintains an instance.  If it has skipped
 * versions, noted_elsewhere is the latest transaction that may have used one of them, and otherwise 0.
 * ra_cache_confirmed() returns the version, and how often versions were skipped.
 */
extern void ra_cache_confirm(RaInstance instance, int64 version, uint64 noted_elsewhere);
extern int64 ra_cache_confirmed(RaInstance instance, uint64 *skips);

/*
 * The owner of shared entities keeps their windows in instances with a stamp, which is never 0; see
 * scale/owner/owner.c.  ra_cache_end_owned() ends those of a stream.
 */
extern void ra_cache_set_stamp(RaInstance instance, uint64 stamp);
extern uint64 ra_cache_stamp(RaInstance instance);
extern void ra_cache_end_owned(int32 stream_id);

/* End only those whose stamp has the bits of "like" that are in the mask */
extern void ra_cache_end_stamped(int32 stream_id, uint64 mask, uint64 like);

/* End all instances of this database's streams that are this worker's */
extern void ra_cache_end_all(void);

/* The stream of an instance that is live */
extern int32 ra_cache_stream(RaInstance instance);

/* The instance that this database's worker maintains for the layout, or none */
extern RaInstance ra_cache_find_instance(uint64 layout_hash);

/* Is the instance still the one that is maintained? */
extern bool ra_cache_instance_live(RaInstance instance);

typedef enum RaCacheUse
{
	RA_CACHE_READ,				/* shared lock */
	RA_CACHE_PEEK,				/* likewise, but it does not count as a use */
	RA_CACHE_READ_NOTE,			/* exclusive: to leave hints in the window */
	RA_CACHE_WRITE				/* exclusive */
} RaCacheUse;

/*
 * Lock the partition of hash and return the entity's window, or NULL (locked
 * all the same).  *wide: the entity's values exceed what a window can hold; the
 * window is empty, and its complete_from is the time of the latest value that is known
 * to be too large.  Nothing that can throw may happen before ra_cache_unlock().
 */
extern RaWindow *ra_cache_lock(RaInstance instance, RaEntityHash hash, RaCacheUse use, bool *wide);
extern void ra_cache_unlock(RaInstance instance, RaEntityHash hash);

/*
 * A copy of the entity's window in the current context, and the number of its latest change.  NULL:
 * there is none.
 */
extern RaWindow *ra_cache_copy(RaInstance instance, RaEntityHash hash, uint32 *change);

/* Has the window not been touched since that change? */
extern bool ra_cache_unchanged(RaInstance instance, RaEntityHash hash, uint32 change);

/* A window was compared with the table: view stat_features counts that */
extern void ra_cache_note_check(RaInstance instance, bool differs);

/*
 * The worker's: an event arrived after one of its entity whose time is "by" microseconds later.
 * "screened" tells whether screen() has scored it.  check_setup() reports these events.
 */
extern void ra_cache_note_late(RaInstance instance, bool screened, int64 by);

/*
 * Prefetch an entity that will be looked up soon: first the head of its chain, and a few events
 * later the entry that this leads to.
 */
extern void ra_cache_prefetch_chain(RaInstance instance, RaEntityHash hash);
extern void ra_cache_prefetch_entry(RaInstance instance, RaEntityHash hash);

/*
 * Only an instance's one writer calls what follows, without holding a lock of the cache.
 * Put a copy of the window, replacing the one there; false: no room, and that one is dropped.
 */
extern bool ra_cache_put(RaInstance instance, RaEntityHash hash, const RaWindow *window, bool wide);

/* The same for the first window of a new entity, in a live instance */
extern bool ra_cache_put_new(RaInstance instance, RaEntityHash hash, const RaWindow *window);

/* Count an entity that was not in the cache, for advice on its size; "read": the table was read */
extern void ra_cache_note_miss(RaInstance instance, RaEntityHash hash, bool read);

/* Like ra_cache_put(), for a window that was not read from the table */
extern bool ra_cache_replace(RaInstance instance, RaEntityHash hash, const RaWindow *window,
							 bool wide);

/*
 * Replace the entity's window by one with room for the event, perhaps folded; false: no room,
 * dropped.  Events up to the horizon go, aggregates of events up to "forget".
 */
extern bool ra_cache_grow(RaInstance instance, RaEntityHash hash, const RaWindowSpec *spec,
						  const RaEvent *event, int64 horizon, int64 forget,
						  const RaFolding *folding);

/* No window that this process has put there has aggregates of later events; else PG_INT64_MIN */
extern int64 ra_cache_past_until;

/* Put events there that the window's past lacked; false: no room, and nothing changed */
extern bool ra_cache_learn(RaInstance instance, RaEntityHash hash, const RaWindowSpec *spec,
						   const RaWindow *events, const RaLack *lack);
extern void ra_cache_drop(RaInstance instance, RaEntityHash hash);

/* How many windows an instance has, and how many bytes these take */
extern void ra_cache_usage(RaInstance instance, uint64 *windows, uint64 *bytes);

/* Does the cache have the entity's window?  This does not count as a use of it. */
static inline bool
ra_cache_has(RaInstance instance, RaEntityHash hash)
{
	bool		wide;
	bool		has = ra_cache_lock(instance, hash, RA_CACHE_PEEK, &wide) != NULL;

	ra_cache_unlock(instance, hash);
	return has;
}

/*
 * An instance can know the latest time of all rows whose entities have no window.  Such an entity
 * then has no later row, so a new card's first payment need not read the table.
 *
 * The worker calls ra_cache_begin_census(), and notes the times of the table's rows that have no
 * window, up to ra_cache_end_census().  From the beginning on, it also notes those of the events that
 * it puts into no window.  The cache itself notes the windows that it loses.
 */
extern void ra_cache_begin_census(RaInstance instance);
extern void ra_cache_note_uncached(RaInstance instance, int64 time);
extern void ra_cache_end_census(RaInstance instance);

/* Return that time, or PG_INT64_MAX if it is not known */
extern int64 ra_cache_latest_uncached(RaInstance instance);

/* The same, but PG_INT64_MAX also if the entity has a window */
extern int64 ra_cache_empty_since(RaInstance instance, RaEntityHash hash);

/* Return the part of the cache, from 0 to 1, that the windows of all live instances take */
extern double ra_cache_fullness(void);

/* Is so much of the cache free that further windows evict none? */
extern bool ra_cache_has_room(void);

/* Windows larger than this are not cached (bytes) */
extern Size ra_cache_max_window(void);

/* An allocation's offset from the start of the cache; 0 stands for none */
typedef Size RaOffset;

/*
 * Allocate memory of the cache for other shared data, at the cost of windows; 0 if there is none.
 * It can be up to a third of the cache.  The caller of alloc and free holds no lock of the cache.
 */
extern RaOffset ra_cache_alloc(Size size);
extern void ra_cache_free(RaOffset p);
extern void *ra_cache_address(RaOffset p);

/*
 * What unapplied.c knows of an instance: 0 in a new one, and after ra_cache_unfollow(), which
 * concerns all of a stream.  NULL: the instance has ended.  Set it only with ra_cache_follow().
 */
extern pg_atomic_uint64 *ra_cache_followed(RaInstance instance);
extern void ra_cache_follow(RaInstance instance, uint64 state);
extern void ra_cache_unfollow(int32 stream_id);

#endif							/* RA_CACHE_H */
