/*
 * cache.c
 *	  The shared feature cache: windows of recently active entities.
 *
 * A fixed piece of shared memory (risk_alert.feature_memory) holds two heaps (core/heap.h), called
 * zones, and an array of hash chains.  An entry is one allocation: a header, then the entity's
 * window (core/window/window.h), which has no pointers.
 *
 * Chains.  Which chain an entity is in is told by the low bits of its position,
 * by as many as its partition uses: with half as many entries as chains, a partition
 * doubles these.  There is room for as many chains as the memory can need; but to spread
 * few entities over all of them would cost each look-up a miss in the
 * processor's cache and another one of its address translation.
 *
 * Locking.  Chain i is protected by partition lock i % CACHE_PARTITIONS, as is
 * how many chains the partition uses.  A
 * reader holds it shared while it aggregates; a writer exclusively while it
 * adds an event, and while it aggregates, since that leaves hints.  Between
 * finding an entry and leaving the partition nothing throws or allocates.  Only one
 * process writes windows of an instance: the worker that its stream belongs to.  So a worker may
 * leave the lock, allocate, and come back without anybody having
 * changed the window meanwhile; but any process may evict or move any window, so a
 * pointer never outlives the lock.  Each zone has a lock, which is taken before a partition's.
 *
 * Eviction.  When no free block is large enough, the zone's hand goes over the entries in order of
 * address.  It evicts those that are least worth keeping, see should_evict(), and slides the others
 * down, so that the freed pieces become one.  A large window thus evicts about its own size.  When
 * no room can be made, the window is not cached, and is read from the table when needed again.
 *
 * Zones.  The memory of ra_cache_alloc() cannot be moved.  Scattered over the whole cache, it would
 * leave no room for a large window, so it is confined to the mixed zone.  Windows leave a reserve
 * there, so that a payment seldom has to evict anything.
 *
 * Windows belong to instances (instances.c), and end with them.
 */
#include "postgres.h"

#include "access/xlog.h"
#include "catalog/pg_control.h"
#include "common/hashfn.h"
#include "lib/hyperloglog.h"
#include "miscadmin.h"
#include "port/atomics.h"
#include "storage/lwlock.h"
#include "utils/memutils.h"

#include "base/compat.h"
#include "base/guc.h"
#include "features/cache/cache_shared.h"
#include "features/cache/invariants.h"
#include "runtime/shmem.h"

#define KB_PER_INSTANCE		128 /* of feature memory: sizes the table of instances */
#define MIN_INSTANCES		32
#define MAX_INSTANCES		65536
#define BYTES_PER_CHAIN		256 /* of feature memory: sizes the chain array */
#define CHAINS_AT_FIRST		1024	/* a multiple of CACHE_PARTITIONS */

#define MIXED_SHARE			3	/* the mixed zone is this part of the memory ... */
#define RESERVE_SHARE		32	/* ... and windows leave this part of it free */
#define SPARE_SHARE			16	/* with this part of a zone free, sliding should make room */
#define VICTIM_SHARE		8	/* one in this many windows that the hand passes is evicted */
#define THRESHOLD_STEP		(1.0 / 256) /* how fast Zone.threshold adapts to that */
#define THRESHOLD_DROP		16	/* it is divided by this after a round without an eviction */
#define MAX_MIXED_EVICTING	65536	/* a larger window evicts nothing in the mixed zone */
#define QUERY_EVENTS		8	/* reading a window costs as much as this many more events */
#define HISTORY_EVENTS		32768	/* and its bucketed history counts as this many */
#define EXPIRED_FACTOR		64	/* a window without current events ages this much faster */

typedef struct CacheEntry
{
	RaOffset	next;
	uint64		h[2];
	uint32		serial;
	uint16		slot;
	bool		wide;
	uint32		used;			/* the clock at its latest use; set also under a shared lock */
	uint32		change;			/* number of its latest change, see Partition */
	/* the window follows, MAXALIGNed */
} CacheEntry;

#define ENTRY_WINDOW(entry) ((RaWindow *) ((char *) (entry) + MAXALIGN(sizeof(CacheEntry))))

CacheShared *ra_cache_shared = NULL;
int64		ra_cache_past_until = PG_INT64_MIN;

static CacheShared *cache = NULL;
static RaOffset *chains = NULL;

static uint32 position_of(uint32 serial, uint64 h);
static uint32 chain_of(uint32 position);
static LWLock *chain_lock(uint32 position);
static uint32 chain_acquire(RaInstance instance, RaEntityHash hash, LWLockMode mode);
static void partition_double(uint32 partition);
static CacheEntry *entry_find(uint32 chain, RaInstance instance, RaEntityHash hash,
							  RaOffset *self, RaOffset *prev);
static bool remove_entry(RaInstance instance, RaEntityHash hash);
static int64 latest_time(const RaWindow *window, bool wide);
static void entry_evict(uint32 chain, CacheEntry *entry, RaOffset self, RaOffset prev);
static void entry_unlink(uint32 chain, CacheEntry *entry, RaOffset self, RaOffset prev);
static RaOffset entry_make(RaInstance instance, RaEntityHash hash, Size window_size, bool wide);
static void entry_link(RaInstance instance, RaOffset made);
static RaOffset entry_alloc(Size size, RaEntityHash hash);
static RaOffset zone_alloc(Zone *zone, Size size, bool pinned, bool evict);
static bool sweep_entry(Zone *zone, CacheEntry *entry, bool may_evict, bool may_slide);
static bool should_evict(Zone *zone, const CacheEntry *entry);

/* Return the entry at an offset from the start of the cache */
static inline CacheEntry *
entry_at(RaOffset p)
{
	return (CacheEntry *) ((char *) cache + p);
}

static uint32
chain_count(void)
{
	uint64		want = (uint64) ra_feature_memory * 1024 / BYTES_PER_CHAIN;
	uint32		n = CHAINS_AT_FIRST;

	while (n < want && n < (1U << 26))
		n <<= 1;
	return n;
}

static int
instance_count(void)
{
	return Max(Min(ra_feature_memory / KB_PER_INSTANCE, MAX_INSTANCES), MIN_INSTANCES);
}

static Size
shared_size(void)
{
	return MAXALIGN(offsetof(CacheShared, instances) + instance_count() * sizeof(InstanceSlot));
}

static Size
area_size(void)
{
	Size		size = shared_size();

	size = add_size(size, MAXALIGN(mul_size(chain_count(), sizeof(RaOffset))));
	return add_size(size, (Size) ra_feature_memory * 1024);
}

static void
init_area(void *memory, LWLockPadded *locks)
{
	Size		chains_size = MAXALIGN((Size) chain_count() * sizeof(RaOffset));
	Size		mixed = MAXALIGN((Size) ra_feature_memory * 1024 / MIXED_SHARE);
	char	   *place = (char *) memory + shared_size() + chains_size;
	int			i;

	ra_cache_shared = cache = memory;
	chains = (RaOffset *) ((char *) cache + shared_size());
	memset(cache, 0, shared_size());
	cache->ninstances = instance_count();
	cache->tranche = ra_new_tranche("risk_alert_features");
	cache->zone_tranche = ra_new_tranche("risk_alert_features_memory");
	LWLockInitialize(&cache->instance_lock, cache->tranche);
	for (i = 0; i < CACHE_PARTITIONS; i++)
	{
		LWLockInitialize(&cache->partitions[i].lock, cache->tranche);
		cache->masks[i] = CHAINS_AT_FIRST - 1;
	}
	pg_atomic_init_u32(&cache->chains_used, CHAINS_AT_FIRST);

	/* a secret that initdb has made, so that hashes stay the same after a restart */
	for (i = 0; i < (int) lengthof(cache->seed); i++)
		cache->seed[i] = hash_bytes_extended((unsigned char *) GetMockAuthenticationNonce(),
											 MOCK_AUTH_NONCE_LEN, i + 1);
	cache->nchains = chain_count();
	cache->size = (Size) ra_feature_memory * 1024;
	pg_atomic_init_u32(&cache->clock, 0);
	pg_atomic_init_u32(&cache->next_serial, 1);
	for (i = 0; i < cache->ninstances; i++)
	{
		InstanceSlot *slot = &cache->instances[i];

		pg_atomic_init_u32(&slot->serial, 0);
		pg_atomic_init_u64(&slot->followed, 0);
		pg_atomic_init_u64(&slot->noted_elsewhere, 0);
		pg_atomic_init_u64(&slot->version, 0);
		pg_atomic_init_u64(&slot->skips, 0);
		pg_atomic_init_u64(&slot->uncached, PG_INT64_MAX);
		pg_atomic_init_u32(&slot->counted, 0);
		pg_atomic_init_u64(&slot->horizon, 0);
		pg_atomic_init_u64(&slot->entities, 0);
		pg_atomic_init_u64(&slot->wide, 0);
		pg_atomic_init_u64(&slot->bytes, 0);
		pg_atomic_init_u64(&slot->hits, 0);
		pg_atomic_init_u64(&slot->rebuilds, 0);
		pg_atomic_init_u64(&slot->evictions, 0);
		pg_atomic_init_u64(&slot->checked, 0);
		pg_atomic_init_u64(&slot->differing, 0);
		for (int k = 0; k < (int) lengthof(slot->late); k++)
		{
			pg_atomic_init_u64(&slot->late[k], 0);
			pg_atomic_init_u64(&slot->late_by[k], 0);
		}
	}
	for (i = 0; i < (int) cache->nchains; i++)
		chains[i] = 0;

	cache->main.heap = ra_heap_init(place, cache->size - mixed);
	cache->mixed.heap = ra_heap_init(place + cache->size - mixed, mixed);
	cache->mixed.reserve = mixed / RESERVE_SHARE;
	cache->main.threshold = cache->mixed.threshold = PG_UINT32_MAX;
	LWLockInitialize(&cache->main.lock, cache->zone_tranche);
	LWLockInitialize(&cache->mixed.lock, cache->zone_tranche);
}

const RaShmemArea ra_cache_shmem = {
	.name = "risk_alert feature cache", .compute_size = area_size, .init = init_area
};

uint64
ra_cache_seed(int i)
{
	return cache ? cache->seed[i] : 0;
}

RaWindow *
ra_cache_lock(RaInstance instance, RaEntityHash hash, RaCacheUse use, bool *wide)
{
	uint32		chain;
	CacheEntry *entry;

	/* an error under the lock would have skipped ra_cache_unlock() */
	Assert(!ra_cache_is_watching());

	*wide = false;
	if (instance.serial == 0)
		return NULL;
	chain = chain_acquire(instance, hash,
						  use == RA_CACHE_READ || use == RA_CACHE_PEEK ? LW_SHARED : LW_EXCLUSIVE);

	/* under the lock: an instance that has ended is not maintained any more */
	if (pg_atomic_read_u32(&cache->instances[instance.slot].serial) != instance.serial)
		return NULL;
	entry = entry_find(chain, instance, hash, NULL, NULL);
	if (entry == NULL)
		return NULL;
	*wide = entry->wide;
	Assert(!entry->wide || ENTRY_WINDOW(entry)->count == 0);
#ifdef USE_ASSERT_CHECKING
	ra_cache_watch(ENTRY_WINDOW(entry), chain_lock(chain), use);
#endif
	if (use == RA_CACHE_PEEK)
		return ENTRY_WINDOW(entry);
	entry->used = pg_atomic_read_u32(&cache->clock);
	if (use != RA_CACHE_WRITE)
		pg_atomic_fetch_add_u64(&cache->instances[instance.slot].hits, 1);
	else
		entry->change = ++cache->partitions[chain % CACHE_PARTITIONS].changes;
	return ENTRY_WINDOW(entry);
}

void
ra_cache_unlock(RaInstance instance, RaEntityHash hash)
{
#ifdef USE_ASSERT_CHECKING
	Assert(ra_cache_watched_is_intact(instance));
	ra_cache_watch(NULL, NULL, RA_CACHE_READ);
#endif
	if (instance.serial != 0)
		LWLockRelease(chain_lock(position_of(instance.serial, hash.h[0])));
}

RaWindow *
ra_cache_copy(RaInstance instance, RaEntityHash hash, uint32 *change)
{
	RaWindow   *copy = NULL;
	Size		room = 0;

	if (instance.serial == 0)
		return NULL;
	for (;;)
	{
		uint32		chain = chain_acquire(instance, hash, LW_SHARED);
		CacheEntry *entry = NULL;
		Size		size = 0;

		if (ra_cache_instance_live(instance))
			entry = entry_find(chain, instance, hash, NULL, NULL);
		if (entry != NULL && !entry->wide)
			size = ENTRY_WINDOW(entry)->size;
		if (size > 0 && size <= room)
		{
			memcpy(copy, ENTRY_WINDOW(entry), size);
			*change = entry->change;
		}
		LWLockRelease(chain_lock(chain));
		if (size <= room)
			return size > 0 ? copy : NULL;
		room = size;
		copy = palloc_extended(room, MCXT_ALLOC_HUGE);
	}
}

bool
ra_cache_unchanged(RaInstance instance, RaEntityHash hash, uint32 change)
{
	uint32		chain;
	CacheEntry *entry;
	bool		unchanged;

	chain = chain_acquire(instance, hash, LW_SHARED);
	entry = entry_find(chain, instance, hash, NULL, NULL);
	unchanged = entry != NULL && entry->change == change && ra_cache_instance_live(instance);
	LWLockRelease(chain_lock(chain));
	return unchanged;
}

void
ra_cache_prefetch_chain(RaInstance instance, RaEntityHash hash)
{
	uint32		position;

	if (instance.serial == 0)
		return;
	position = position_of(instance.serial, hash.h[0]);
	__builtin_prefetch(&chains[chain_of(position)]);
	__builtin_prefetch(chain_lock(position), 1);
}

void
ra_cache_prefetch_entry(RaInstance instance, RaEntityHash hash)
{
	RaOffset	p;

	if (instance.serial == 0)
		return;

	/* without the lock: whatever it points to by now, a prefetch can't fault */
	p = chains[chain_of(position_of(instance.serial, hash.h[0]))];
	for (Size at = 0; p != 0 && at < 192; at += 64)
		__builtin_prefetch((char *) ra_cache_address(p) + at);
}

void
ra_cache_note_miss(RaInstance instance, RaEntityHash hash, bool read)
{
	InstanceSlot *slot;

	if (instance.serial == 0)
		return;
	slot = &cache->instances[instance.slot];
	pg_atomic_fetch_add_u64(&slot->rebuilds, read);
	addHyperLogLog(&(hyperLogLogState) {.registerWidth = SEEN_BITS, .hashesArr = slot->seen},
				   murmurhash32((uint32) hash.h[1]));
}

bool
ra_cache_put(RaInstance instance, RaEntityHash hash, const RaWindow *window, bool wide)
{
	ra_cache_note_miss(instance, hash, true);
	if (instance.serial != 0 && !wide)
		pg_atomic_write_u64(&cache->instances[instance.slot].horizon, (uint64) ra_past_from(window));
	return ra_cache_replace(instance, hash, window, wide);
}

bool
ra_cache_put_new(RaInstance instance, RaEntityHash hash, const RaWindow *window)
{
	ra_cache_note_miss(instance, hash, false);
	pg_atomic_write_u64(&cache->instances[instance.slot].horizon, (uint64) window->complete_from);
	return ra_cache_replace(instance, hash, window, false);
}

bool
ra_cache_replace(RaInstance instance, RaEntityHash hash, const RaWindow *window, bool wide)
{
	RaOffset	made;

	Assert(ra_cache_may_write(instance));
	Assert(ra_window_is_private(window));
	if (instance.serial == 0)
		return false;
	made = entry_make(instance, hash, window->size, wide);
	if (made == 0)
	{
		ra_cache_note_uncached(instance, latest_time(window, wide));
		remove_entry(instance, hash);
		return false;
	}
	memcpy(ENTRY_WINDOW(entry_at(made)), window, window->size);
	entry_link(instance, made);
	return true;
}

/* An entry for a window of that size, which nobody finds yet; 0 if there is no room */
static RaOffset
entry_make(RaInstance instance, RaEntityHash hash, Size window_size, bool wide)
{
	Size		size = MAXALIGN(sizeof(CacheEntry)) + window_size;
	RaOffset	made;
	CacheEntry *entry;

	if (size > ra_cache_max_window())
		return 0;
	made = entry_alloc(size, hash);
	if (made == 0)
		return made;
	entry = entry_at(made);
	entry->h[0] = hash.h[0];
	entry->h[1] = hash.h[1];
	entry->serial = instance.serial;
	entry->slot = instance.slot;
	entry->wide = wide;
	entry->used = pg_atomic_add_fetch_u32(&cache->clock, 1);
	return made;
}

/* Put the entry in the place of the entity's present one, if any */
static void
entry_link(RaInstance instance, RaOffset made)
{
	CacheEntry *entry = entry_at(made);
	RaEntityHash hash = {{entry->h[0], entry->h[1]}};
	InstanceSlot *slot = &cache->instances[instance.slot];
	RaOffset	self,
				prev;
	CacheEntry *present;
	Partition  *partition;
	uint32		mask;
	uint32		chain;

	Assert(ra_window_is_valid(ENTRY_WINDOW(entry)));
	Assert(MAXALIGN(sizeof(CacheEntry)) + ENTRY_WINDOW(entry)->size <= ra_heap_size(entry));
	if (ENTRY_WINDOW(entry)->past != 0)
		ra_cache_past_until = Max(ra_cache_past_until, ENTRY_WINDOW(entry)->complete_from);
	chain = chain_acquire(instance, hash, LW_EXCLUSIVE);
	partition = &cache->partitions[chain % CACHE_PARTITIONS];
	mask = cache->masks[chain % CACHE_PARTITIONS];
	present = entry_find(chain, instance, hash, &self, &prev);
	if (present)
		entry_unlink(chain, present, self, prev);
	else if (partition->entries >= (mask + 1) / CACHE_PARTITIONS / 2 && mask < cache->nchains - 1)
	{
		partition_double(chain % CACHE_PARTITIONS);
		chain = chain_of(position_of(instance.serial, hash.h[0]));
	}
	entry->next = chains[chain];
	chains[chain] = made;
	entry->change = ++partition->changes;
	partition->entries++;
	pg_atomic_fetch_add_u64(&slot->entities, 1);
	pg_atomic_fetch_add_u64(&slot->wide, entry->wide);
	pg_atomic_fetch_add_u64(&slot->bytes, ra_heap_size(entry));
	LWLockRelease(chain_lock(chain));
	if (present)
		ra_cache_free(self);
}

bool
ra_cache_grow(RaInstance instance, RaEntityHash hash, const RaWindowSpec *spec,
			  const RaEvent *event, int64 horizon, int64 forget, const RaFolding *folding)
{
	uint32		chain;
	CacheEntry *entry;
	RaWindow   *window;
	RaGrowth	growth;
	int64		complete_from;

	Assert(ra_cache_may_write(instance));

	/*
	 * Make an entry with more room, copy the window there while others may read
	 * it, then exchange the two.  What is too old for any feature makes room
	 * first.  A larger share of room to grow would save little time, but
	 * memory of all windows.
	 */
	chain = chain_acquire(instance, hash, LW_EXCLUSIVE);
	entry = entry_find(chain, instance, hash, NULL, NULL);
	if (entry == NULL)
	{
		LWLockRelease(chain_lock(chain));
		ra_cache_note_uncached(instance, event->time);
		return false;
	}
	window = ENTRY_WINDOW(entry);
	pg_atomic_write_u64(&cache->instances[instance.slot].horizon, (uint64) horizon);
	ra_window_trim(window, spec, horizon);
	(void) ra_past_grow(window, spec, folding, event, 8, forget, &growth);
	complete_from = window->complete_from;
	LWLockRelease(chain_lock(chain));

	if (growth.size > 0)
	{
		RaOffset	made = entry_make(instance, hash, growth.size, false);

		if (made != 0)
		{
			/* meanwhile the window may have been evicted, or emptied by ra_overlay_take_back() */
			chain = chain_acquire(instance, hash, LW_SHARED);
			entry = entry_find(chain, instance, hash, NULL, NULL);
			if (entry && ENTRY_WINDOW(entry)->complete_from != complete_from)
				entry = NULL;
			if (entry)
				ra_past_move(ENTRY_WINDOW(entry_at(made)), ENTRY_WINDOW(entry), spec,
							 &growth);
			LWLockRelease(chain_lock(chain));
			if (entry)
			{
				entry_link(instance, made);
				return true;
			}
			ra_cache_free(made);
		}
	}

	ra_cache_note_uncached(instance, event->time);
	if (remove_entry(instance, hash))
		pg_atomic_fetch_add_u64(&cache->instances[instance.slot].evictions, 1);
	return false;
}

bool
ra_cache_learn(RaInstance instance, RaEntityHash hash, const RaWindowSpec *spec,
			   const RaWindow *events, const RaLack *lack)
{
	uint32		chain = chain_acquire(instance, hash, LW_EXCLUSIVE);
	CacheEntry *entry = entry_find(chain, instance, hash, NULL, NULL);
	bool		done = entry != NULL;
	Size		size = 0;
	RaOffset	made;
	RaWindow   *window = NULL;

	Assert(ra_cache_may_write(instance));
	if (entry != NULL && !lack->keep)
		ra_past_refresh(ENTRY_WINDOW(entry), spec, events, lack);
	else if (entry != NULL && !ra_past_exchange(ENTRY_WINDOW(entry), spec, events, lack))
	{
		size = ra_past_make_room(ENTRY_WINDOW(entry), spec, events, lack);
		done = false;
	}
	LWLockRelease(chain_lock(chain));
	if (size == 0)
		return done;

	made = entry_make(instance, hash, size, false);
	if (made == 0)
		return false;
	chain = chain_acquire(instance, hash, LW_SHARED);
	entry = entry_find(chain, instance, hash, NULL, NULL);
	if (entry != NULL)
		window = ra_past_keep(ENTRY_WINDOW(entry_at(made)), ENTRY_WINDOW(entry), spec,
							  events, lack);
	LWLockRelease(chain_lock(chain));
	if (window != NULL)
		entry_link(instance, made);
	else
		ra_cache_free(made);
	return window != NULL;
}

/* Remove a window that may be wrong.  It does not tell when the entity's latest row was. */
void
ra_cache_drop(RaInstance instance, RaEntityHash hash)
{
	ra_cache_note_uncached(instance, PG_INT64_MAX);
	(void) remove_entry(instance, hash);
}

/* Remove an entity's window.  Returns false if there is none. */
static bool
remove_entry(RaInstance instance, RaEntityHash hash)
{
	uint32		chain;
	RaOffset	self,
				prev;
	CacheEntry *entry;

	Assert(ra_cache_may_write(instance));
	if (instance.serial == 0)
		return false;
	chain = chain_acquire(instance, hash, LW_EXCLUSIVE);
	entry = entry_find(chain, instance, hash, &self, &prev);
	if (entry)
		entry_evict(chain, entry, self, prev);
	LWLockRelease(chain_lock(chain));
	if (entry)
		ra_cache_free(self);
	return entry != NULL;
}

/* Return a time that no row of a window's entity is later than */
static int64
latest_time(const RaWindow *window, bool wide)
{
	if (wide)
		return PG_INT64_MAX;
	return window->count == 0 ? window->complete_from :
		Max(window->complete_from, ra_window_time(window, window->count - 1));
}

/* The free space is read without the zones' locks, as a hint */
bool
ra_cache_has_room(void)
{
	return cache != NULL &&
		cache->main.heap->free + cache->mixed.heap->free > 2 * cache->size / SPARE_SHARE;
}

Size
ra_cache_max_window(void)
{
	return cache ? cache->size / 8 : 0;
}

RaOffset
ra_cache_alloc(Size size)
{
	return cache != NULL ? zone_alloc(&cache->mixed, size, true, true) : 0;
}

void
ra_cache_free(RaOffset p)
{
	char	   *address = ra_cache_address(p);
	Zone	   *zone = address > (char *) cache->mixed.heap ? &cache->mixed : &cache->main;

	Assert(ra_holds_no_lock());
	LWLockAcquire(&zone->lock, LW_EXCLUSIVE);
	ra_heap_free(zone->heap, address);
	LWLockRelease(&zone->lock);
}

void *
ra_cache_address(RaOffset p)
{
	return entry_at(p);
}

/* Where an entity belongs.  Its lowest bits tell the partition. */
static uint32
position_of(uint32 serial, uint64 h)
{
	return (uint32) (h ^ (cache->seed[0] + serial * UINT64CONST(0x9E3779B97F4A7C15)));
}

/* The chain as of now: right for who holds the partition's lock, else a hint */
static uint32
chain_of(uint32 position)
{
	return position & cache->masks[position % CACHE_PARTITIONS];
}

static LWLock *
chain_lock(uint32 position)
{
	return &cache->partitions[position % CACHE_PARTITIONS].lock;
}

/* Lock the entity's partition; which chain it is in then */
static uint32
chain_acquire(RaInstance instance, RaEntityHash hash, LWLockMode mode)
{
	uint32		position = position_of(instance.serial, hash.h[0]);

	Assert(ra_holds_at_most_zone_lock());
	LWLockAcquire(chain_lock(position), mode);
	return chain_of(position);
}

/*
 * Spread the partition's entries over twice as many chains; the caller holds
 * its lock exclusively.  What leaves a chain goes to one of a higher number, so
 * that who goes through all chains upwards does not miss it.
 */
static void
partition_double(uint32 partition)
{
	uint32		mask = cache->masks[partition];
	uint32		used = pg_atomic_read_u32(&cache->chains_used);
	uint32		chain;

	Assert(LWLockHeldByMeInMode(chain_lock(partition), LW_EXCLUSIVE));

	/* before there can be anything in the chains */
	while (used < 2 * (mask + 1) &&
		   !pg_atomic_compare_exchange_u32(&cache->chains_used, &used, 2 * (mask + 1)))
		;
	cache->masks[partition] = 2 * mask + 1;
	for (chain = partition; chain <= mask; chain += CACHE_PARTITIONS)
	{
		RaOffset   *stay = &chains[chain];
		RaOffset   *leave = &chains[chain + mask + 1];

		Assert(*leave == 0);
		while (*stay != 0)
		{
			RaOffset	p = *stay;
			CacheEntry *entry = entry_at(p);

			if (chain_of(position_of(entry->serial, entry->h[0])) == chain)
				stay = &entry->next;
			else
			{
				*stay = entry->next;
				entry->next = *leave;
				*leave = p;
			}
		}
	}
}

static CacheEntry *
entry_find(uint32 chain, RaInstance instance, RaEntityHash hash, RaOffset *self, RaOffset *prev)
{
	RaOffset	p = chains[chain];
	RaOffset	before = 0;

	Assert(LWLockHeldByMe(chain_lock(chain)));

	/* a chain that was computed without the lock may be outdated */
	Assert(chain == chain_of(position_of(instance.serial, hash.h[0])));

	while (p != 0)
	{
		CacheEntry *entry = entry_at(p);

		if (entry->h[0] == hash.h[0] && entry->h[1] == hash.h[1] && entry->serial == instance.serial)
		{
			if (self)
				*self = p;
			if (prev)
				*prev = before;
			return entry;
		}
		before = p;
		p = entry->next;
	}
	return NULL;
}

/* Like entry_unlink(), for a window that no other replaces */
static void
entry_evict(uint32 chain, CacheEntry *entry, RaOffset self, RaOffset prev)
{
	ra_slot_note_uncached(&cache->instances[entry->slot],
						  latest_time(ENTRY_WINDOW(entry), entry->wide));
	entry_unlink(chain, entry, self, prev);
}

/* Caller holds the chain's lock exclusively and frees self afterwards */
static void
entry_unlink(uint32 chain, CacheEntry *entry, RaOffset self, RaOffset prev)
{
	InstanceSlot *slot = &cache->instances[entry->slot];

	Assert(entry_at(self) == entry);
	Assert(LWLockHeldByMeInMode(chain_lock(chain), LW_EXCLUSIVE));
	Assert(self == (prev != 0 ? entry_at(prev)->next : chains[chain]));
	Assert(pg_atomic_read_u64(&slot->bytes) >= ra_heap_size(entry));
	if (prev != 0)
		entry_at(prev)->next = entry->next;
	else
		chains[chain] = entry->next;
	cache->partitions[chain % CACHE_PARTITIONS].entries--;
	pg_atomic_fetch_sub_u64(&slot->entities, 1);
	pg_atomic_fetch_sub_u64(&slot->wide, entry->wide);
	pg_atomic_fetch_sub_u64(&slot->bytes, ra_heap_size(entry));
}

/*
 * Free the windows of instances that have ended, so that their slots can be
 * used again.  Looks at every chain; ending an instance is rare.
 */
void
ra_cache_reclaim(void)
{
	uint32		chain;

	for (chain = 0; chain < pg_atomic_read_u32(&cache->chains_used); chain++)
	{
		RaOffset	victims = 0;
		RaOffset	p,
					prev;

		/* a peek without the lock: nobody adds to an ended instance */
		if (chains[chain] == 0)
			continue;
		LWLockAcquire(chain_lock(chain), LW_EXCLUSIVE);
		prev = 0;
		p = chains[chain];
		while (p != 0)
		{
			CacheEntry *entry = entry_at(p);
			RaOffset	next = entry->next;

			if (pg_atomic_read_u32(&cache->instances[entry->slot].serial) == entry->serial)
				prev = p;
			else
			{
				entry_unlink(chain, entry, p, prev);
				entry->next = victims;
				victims = p;
			}
			p = next;
		}
		LWLockRelease(chain_lock(chain));
		while (victims != 0)
		{
			p = victims;
			victims = entry_at(p)->next;
			ra_cache_free(p);
		}
	}
}

/* Return memory for an entry, evicting others if need be; 0 if there is none */
static RaOffset
entry_alloc(Size size, RaEntityHash hash)
{
	const RaHeap *mixed = cache->mixed.heap;
	RaOffset	p = zone_alloc(&cache->main, size, false, false);

	/*
	 * Each zone gets its share of the evictions, but the mixed zone is skipped if its pinned blocks
	 * may leave no room between them.  Their number is read without the lock, as a hint.
	 * Making room for a large window there would hold up the payments that record changes.
	 */
	if (p == 0)
		p = zone_alloc(&cache->mixed, size, false,
					   hash.h[1] % MIXED_SHARE == 0 && size <= MAX_MIXED_EVICTING &&
					   mixed->pinned * size < mixed->size / 8);
	return p != 0 ? p : zone_alloc(&cache->main, size, false, true);
}

/* Allocate in a zone; with "evict", make room if necessary.  The caller holds no cache lock. */
static RaOffset
zone_alloc(Zone *zone, Size size, bool pinned, bool evict)
{
	RaHeap	   *heap = zone->heap;
	uint64		needed = size + (pinned ? 0 : zone->reserve);
	uint64		passed = 0;		/* bytes of the entries that were kept ... */
	uint64		evicted = 0;	/* ... and of the others */
	uint64		evicted_before = PG_UINT64_MAX; /* "evicted" when the hand last started over */
	int			idle_rounds = 0;
	char	   *p = NULL;

	Assert(ra_holds_no_lock());
	Assert(!pinned || zone == &cache->mixed);
	LWLockAcquire(&zone->lock, LW_EXCLUSIVE);
	while ((heap->free < needed || (p = ra_heap_alloc(heap, size, pinned)) == NULL) && evict)
	{
		CacheEntry *entry = ra_heap_next(heap);
		uint64		free_before = heap->free;
		Size		bytes;
		bool		spare;

		/* give up when a whole round has met no window that could still be evicted */
		if (entry == NULL && ++idle_rounds > 1)
			break;
		if (entry == NULL)
		{
			/* with few windows among many pinned blocks, small steps would take many rounds */
			if (evicted == evicted_before)
				zone->threshold /= THRESHOLD_DROP;
			evicted_before = evicted;
			continue;
		}
		bytes = ra_heap_size(entry);

		/* with enough free space, only slide, until the bytes passed far exceed the request */
		spare = heap->free >= needed + heap->size / SPARE_SHARE &&
			passed < Min((uint64) size * 4 * SPARE_SHARE, heap->size);
		if (sweep_entry(zone, entry, !spare, bytes / VICTIM_SHARE <= size + evicted))
		{
			passed += bytes;
			idle_rounds = 0;
		}
		evicted += heap->free - free_before;
	}
	LWLockRelease(&zone->lock);
	return p != NULL ? (RaOffset) (p - (char *) cache) : 0;
}

/*
 * Evict, slide or skip the allocation at a zone's hand.  Returns true if it is a cached window and
 * was kept.  The caller holds the zone's lock.
 */
static bool
sweep_entry(Zone *zone, CacheEntry *entry, bool may_evict, bool may_slide)
{
	RaInstance	instance;
	RaEntityHash hash;
	RaOffset	self,
				prev;
	uint32		chain;
	bool		kept = false;

	Assert(LWLockHeldByMeInMode(&zone->lock, LW_EXCLUSIVE));
	if (ra_heap_is_pinned(entry))
	{
		ra_heap_skip(zone->heap);
		return false;
	}

	/* an entry that is being made or freed may have any header, but is in no chain */
	instance = (RaInstance) {entry->slot, entry->serial};
	hash = (RaEntityHash) {{entry->h[0], entry->h[1]}};
	chain = chain_acquire(instance, hash, LW_EXCLUSIVE);
	if (entry_find(chain, instance, hash, &self, &prev) != entry)
		ra_heap_skip(zone->heap);
	else if (may_evict && should_evict(zone, entry))
	{
		entry_evict(chain, entry, self, prev);
		ra_heap_free(zone->heap, entry);
	}
	else
	{
		if (may_slide)
			*(prev != 0 ? &entry_at(prev)->next : &chains[chain]) =
				(RaOffset) ((char *) ra_heap_slide(zone->heap) - (char *) cache);
		else
			ra_heap_skip(zone->heap);
		kept = true;
	}
	LWLockRelease(chain_lock(chain));
	return kept;
}

/*
 * Decide whether to evict an entry, and count the eviction.  The time since its latest use is
 * divided by the cost of reading it again, so that many small windows do not displace a large one.
 * The result is compared with a threshold that follows the highest results of the zone.
 */
static bool
should_evict(Zone *zone, const CacheEntry *entry)
{
	InstanceSlot *slot = &cache->instances[entry->slot];
	const RaWindow *window = ENTRY_WINDOW(entry);
	uint32		events = window->count + (window->past != 0 ? HISTORY_EVENTS : 0);
	double		idle = 1.0 + (uint32) (pg_atomic_read_u32(&cache->clock) - entry->used);

	if (pg_atomic_read_u32(&slot->serial) != entry->serial)
		return true;
	if (!entry->wide && window->past == 0 &&
		(events == 0 ||
		 ra_window_time(window, events - 1) <= (int64) pg_atomic_read_u64(&slot->horizon)))
		idle *= EXPIRED_FACTOR;
	else
		idle /= 1.0 + (double) events / QUERY_EVENTS;

	if (idle < zone->threshold)
	{
		zone->threshold *= 1 - THRESHOLD_STEP;
		return false;
	}
	zone->threshold *= 1 + (VICTIM_SHARE - 1) * THRESHOLD_STEP;
	pg_atomic_fetch_add_u64(&slot->evictions, 1);
	return true;
}
