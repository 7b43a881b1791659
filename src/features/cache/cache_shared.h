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
	Oid			dboid;			/* the instance's database; protected by instance_lock */
	int32		stream_id;
	uint64		layout_hash;
	pg_atomic_uint32 serial;	/* serial number of the instance; 0 if the slot is free */
	pg_atomic_uint64 followed;	/* state that unapplied.c keeps for the instance; see ra_cache_followed() */
	pg_atomic_uint64 noted_elsewhere;	/* latest xid that may have recorded changes for other features only */
	pg_atomic_uint64 version;	/* version of the rule set for which the worker maintains the windows */
	pg_atomic_uint64 skips;
	uint64		stamp;			/* nonzero if the instance holds shared windows; see ra_cache_stamp() */
	pg_atomic_uint64 uncached;	/* time (an int64) of the latest event that is in no cached window */
	pg_atomic_uint32 counted;	/* census counter; odd if a census is complete and "uncached" is valid */

	/* The instance's name.  Also keeps the read-mostly fields above and the counters below in different cache lines. */
	char		label[NAMEDATALEN * 2];

	pg_atomic_uint64 horizon;	/* events up to this time have expired; a hint for eviction */
	pg_atomic_uint64 entities;
	pg_atomic_uint64 bytes;
	pg_atomic_uint64 hits;
	pg_atomic_uint64 rebuilds;
	pg_atomic_uint64 evictions;
	pg_atomic_uint64 wide;
	pg_atomic_uint64 checked;	/* number of windows that were compared with the table */
	pg_atomic_uint64 differing;
	pg_atomic_uint64 late[2];	/* number of out-of-order events: [0] not screened, [1] screened */
	pg_atomic_uint64 late_by[2];	/* largest delay of those events, in us */
	uint8		seen[1 << SEEN_BITS];	/* HyperLogLog registers of the entities that were read
										 * from the table; only the worker writes them */
	char		apart[64];		/* padding, to keep the next slot out of the counters' cache line */
} InstanceSlot;

/* A lock partition.  Its counters share the lock's cache line. */
typedef struct Partition
{
	LWLock		lock;
	uint32		entries;
	uint32		changes;		/* counter from which the partition's windows get their change numbers */
} pg_attribute_aligned(64) Partition;

/* A part of the cache's memory; see cache.c */
typedef struct Zone
{
	LWLock		lock;			/* protects the heap and the threshold */
	RaHeap	   *heap;
	Size		reserve;		/* bytes that windows leave free */
	double		threshold;		/* score above which a window is evicted; see should_evict() */
} pg_attribute_aligned(64) Zone;

typedef struct CacheShared
{
	int			tranche;
	int			zone_tranche;
	LWLock		instance_lock;
	pg_atomic_uint32 clock;		/* number of entries created so far, used to age them; wraps around */
	Zone		main;			/* the zone that holds only windows */
	Zone		mixed;			/* the zone that holds windows and the memory of ra_cache_alloc() */
	Partition	partitions[CACHE_PARTITIONS];
	uint32		masks[CACHE_PARTITIONS];	/* per partition, the mask that maps a hash position to its chain;
											 * protected by the partition's lock, rarely written */
	pg_atomic_uint32 chains_used;	/* upper bound on the number of chains that any partition uses */
	uint64		seed[2];		/* secret seed of entity hashes */
	uint32		nchains;		/* number of hash chains; a power of two */
	Size		size;			/* total size of both zones, in bytes */
	pg_atomic_uint32 next_serial;
	int			ninstances;
	InstanceSlot instances[FLEXIBLE_ARRAY_MEMBER];
	/* the chain array and the zones' heaps follow */
} CacheShared;

/* The cache's control structure; NULL if the library was not preloaded */
extern CacheShared *ra_cache_shared;

/* Like ra_cache_note_uncached(), but needs no live instance, and may run under any lock */
extern void ra_slot_note_uncached(InstanceSlot *slot, int64 time);

/* Free the windows of instances that have ended */
extern void ra_cache_reclaim(void);

#endif							/* RA_CACHE_SHARED_H */
