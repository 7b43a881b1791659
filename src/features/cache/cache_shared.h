/*
 * cache_shared.h
 *	  The control structure of the feature cache in shared memory; private to cache.c,
 *	  instances.c and invariants.c.
 */
#ifndef RA_CACHE_SHARED_H
#define RA_CACHE_SHARED_H

#include "postgres.h"

#include "storage/lwlock.h"

#include "core/heap.h"
#include "features/cache/cache.h"

#define CACHE_PARTITIONS	128

/* Register width of InstanceSlot.seen; the standard error is 4.6 % */
#define SEEN_BITS			9

typedef struct InstanceSlot
{
	Oid			dboid;			/* under instance_lock */
	int32		stream_id;
	uint64		layout_hash;
	pg_atomic_uint32 serial;	/* 0: free */
	pg_atomic_uint64 followed;	/* see ra_cache_followed() */
	pg_atomic_uint64 noted_elsewhere;	/* see ra_cache_begin_instance() */
	pg_atomic_uint64 version;	/* see ra_cache_confirm() */
	pg_atomic_uint64 skips;
	uint64		stamp;			/* see ra_cache_stamp() */
	pg_atomic_uint64 uncached;	/* see ra_cache_note_uncached(); an int64 */
	pg_atomic_uint32 counted;	/* odd: a census is complete, and "uncached" is valid */

	/* Keeps the read-mostly fields above and the counters below in different cache lines */
	char		label[NAMEDATALEN * 2];

	pg_atomic_uint64 horizon;	/* events up to this time have expired; a hint for eviction */
	pg_atomic_uint64 entities;
	pg_atomic_uint64 bytes;
	pg_atomic_uint64 hits;
	pg_atomic_uint64 rebuilds;
	pg_atomic_uint64 evictions;
	pg_atomic_uint64 wide;
	pg_atomic_uint64 checked;	/* see ra_cache_note_check() */
	pg_atomic_uint64 differing;
	pg_atomic_uint64 late[2];	/* see ra_cache_note_late(); by "screened" */
	pg_atomic_uint64 late_by[2];	/* the largest delay, in us */
	uint8		seen[1 << SEEN_BITS];	/* HyperLogLog registers of the entities that were read
										 * from the table; only the worker writes them */
	char		apart[64];		/* separates the counters from the next slot */
} InstanceSlot;

/* A lock partition.  Its counters share the lock's cache line. */
typedef struct Partition
{
	LWLock		lock;
	uint32		entries;
	uint32		changes;		/* source of change numbers for its windows */
} pg_attribute_aligned(64) Partition;

/* A part of the cache's memory; see cache.c */
typedef struct Zone
{
	LWLock		lock;			/* protects the heap and the threshold */
	RaHeap	   *heap;
	Size		reserve;		/* bytes that windows leave free */
	double		threshold;		/* see should_evict() */
} pg_attribute_aligned(64) Zone;

typedef struct CacheShared
{
	int			tranche;
	int			zone_tranche;
	LWLock		instance_lock;
	pg_atomic_uint32 clock;		/* counts the entries made; wraps around */
	Zone		main;			/* has only windows */
	Zone		mixed;			/* also has the memory of ra_cache_alloc() */
	Partition	partitions[CACHE_PARTITIONS];
	uint32		masks[CACHE_PARTITIONS];	/* bits of a position that give its chain; protected
											 * by the partition's lock, rarely written */
	pg_atomic_uint32 chains_used;	/* no partition uses a chain from here on */
	uint64		seed[2];		/* secret seed of entity hashes */
	uint32		nchains;		/* power of two */
	Size		size;			/* of both zones */
	pg_atomic_uint32 next_serial;
	int			ninstances;
	InstanceSlot instances[FLEXIBLE_ARRAY_MEMBER];
	/* the chain array and the zones' heaps follow */
} CacheShared;

/* NULL: the library was not preloaded */
extern CacheShared *ra_cache_shared;

/* The part of ra_cache_note_uncached() that needs no live instance, and may run under any lock */
extern void ra_slot_note_uncached(InstanceSlot *slot, int64 time);

/* Free the windows of instances that have ended */
extern void ra_cache_reclaim(void);

#endif							/* RA_CACHE_SHARED_H */
