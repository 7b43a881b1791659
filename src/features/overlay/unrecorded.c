/*
 * unrecorded.c
 *	  Open transactions whose new rows are not recorded in unapplied.c.
 *
 * A limit must count uncommitted rows, but a bulk load can have more than memory holds.  Of such a
 * row, only the stream, the entity and the transaction are noted here.  A payment of that entity
 * waits for the transaction to end, and then reads the table.  Other payments are not affected.
 *
 * Each such transaction has a slot, and its entities are in a Bloom filter that all slots share.  So
 * noting a row cannot fail, but a false positive makes an unrelated payment wait too.  The filter is
 * cleared when a transaction needs it and no other does.  A slot is freed by the next process that
 * finds its transaction ended.
 *
 * One lock protects all of this.  Usually no slot is in use, which is tested without the lock.
 */
#include "postgres.h"

#include "access/transam.h"
#include "access/twophase.h"
#include "access/xact.h"
#include "common/hashfn.h"
#include "miscadmin.h"
#include "storage/lwlock.h"
#include "storage/procarray.h"

#include "base/compat.h"
#include "base/guc.h"
#include "features/overlay/unrecorded.h"
#include "runtime/shmem.h"

/* The Bloom filter takes 1/FILTER_SHARE of risk_alert.feature_memory, but at least MIN_FILTER bytes */
#define FILTER_SHARE	32
#define MIN_FILTER		((Size) 1 << 19)

/* Bits per entity.  With 4 MB and a million entities, 5 of a million others are false positives. */
#define PROBES			8

typedef struct Slot
{
	uint64		xid;			/* the transaction; 0 if the slot is free */
	Oid			dboid;
	uint64		streams;		/* RA_STREAM_BITs of the streams that have entities in the filter */
	uint64		unread;			/* RA_STREAM_BITs of the streams whose prepared rows the worker has yet to read */
} Slot;

typedef struct UnrecordedShared
{
	LWLock		lock;
	pg_atomic_uint32 used;		/* all slots from this index on are free */
	Slot		slots[FLEXIBLE_ARRAY_MEMBER];	/* one for each possible transaction */
	/* the filter follows */
} UnrecordedShared;

static UnrecordedShared *shared = NULL;

static Slot *lock_slot(uint64 xid);
static bool next_open_slot(int *position, Slot *copy);
static bool probe_filter(uint64 xid, uint64 identity, RaEntityHash hash, bool add);

static inline int
slot_count(void)
{
	return MaxBackends + max_prepared_xacts;
}

static inline Size
filter_size(void)
{
	return Max((Size) ra_feature_memory * 1024 / FILTER_SHARE, MIN_FILTER);
}

static Size
area_size(void)
{
	return offsetof(UnrecordedShared, slots) + slot_count() * sizeof(Slot) + filter_size();
}

static void
init_area(void *memory, LWLockPadded *locks)
{
	shared = memory;
	LWLockInitialize(&shared->lock, ra_new_tranche("risk_alert_recent"));
	pg_atomic_init_u32(&shared->used, 0);
}

const RaShmemArea ra_unrecorded_shmem = {
	.name = "risk_alert unrecorded rows", .compute_size = area_size, .init = init_area
};

void
ra_unrecorded_add(uint64 xid, int32 stream_id, uint64 identity, RaEntityHash hash)
{
	Slot	   *own = lock_slot(xid);
	bool		in_use = false;

	for (uint32 i = 0; i < pg_atomic_read_u32(&shared->used); i++)
		in_use |= shared->slots[i].xid != 0 && shared->slots[i].streams != 0;
	if (!in_use)
		memset(shared->slots + slot_count(), 0, filter_size());
	own->streams |= RA_STREAM_BIT(stream_id);
	(void) probe_filter(xid, identity, hash, true);
	LWLockRelease(&shared->lock);
}

TransactionId
ra_unrecorded_writer(int32 stream_id, uint64 identity, RaEntityHash hash)
{
	Slot		slot;

	for (int position = 0; next_open_slot(&position, &slot);)
	{
		bool		found;

		if (slot.dboid != MyDatabaseId || (slot.streams & RA_STREAM_BIT(stream_id)) == 0 ||
			TransactionIdIsCurrentTransactionId((TransactionId) slot.xid))
			continue;
		LWLockAcquire(&shared->lock, LW_SHARED);
		found = probe_filter(slot.xid, identity, hash, false);
		LWLockRelease(&shared->lock);
		if (found)
			return (TransactionId) slot.xid;
	}
	return InvalidTransactionId;
}

void
ra_unrecorded_set_unread(uint64 xid, uint64 streams)
{
	lock_slot(xid)->unread = streams;
	LWLockRelease(&shared->lock);
}

uint64
ra_unrecorded_next_unread(int *position, uint64 *streams)
{
	Slot		slot;

	while (next_open_slot(position, &slot))
	{
		*streams = slot.unread;
		if (slot.dboid == MyDatabaseId && slot.unread != 0)
			return slot.xid;
	}
	return 0;
}

bool
ra_unrecorded_is_unread(int32 stream_id)
{
	uint64		streams;

	for (int position = 0; ra_unrecorded_next_unread(&position, &streams) != 0;)
	{
		if ((streams & RA_STREAM_BIT(stream_id)) != 0)
			return true;
	}
	return false;
}

bool
ra_transaction_is_open(uint64 xid)
{
	uint64		next = U64FromFullTransactionId(ReadNextFullTransactionId());

	/* the 32-bit ID of a very old transaction may stand for another one by now */
	return xid >= next || (next - xid <= PG_INT32_MAX && TransactionIdIsInProgress((TransactionId) xid));
}

/* Take the lock exclusively, and return the transaction's slot, which may be a new one */
static Slot *
lock_slot(uint64 xid)
{
	for (bool swept = false;; swept = true)
	{
		Slot	   *end;
		Slot	   *vacant;
		Slot		unused;

		LWLockAcquire(&shared->lock, LW_EXCLUSIVE);
		vacant = end = shared->slots + pg_atomic_read_u32(&shared->used);
		for (Slot *slot = shared->slots; slot < end; slot++)
		{
			if (slot->xid == xid)
				return slot;
			if (slot->xid == 0 && vacant == end)
				vacant = slot;
		}
		if (swept && vacant < shared->slots + slot_count())
		{
			if (vacant == end)
				pg_atomic_fetch_add_u32(&shared->used, 1);
			*vacant = (Slot) {xid, MyDatabaseId};
			return vacant;
		}

		/* first free the slots of ended transactions */
		LWLockRelease(&shared->lock);
		for (int position = 0; next_open_slot(&position, &unused);)
			;
	}
}

/* Copy the next slot of an open transaction, and free those of ended ones on the way */
static bool
next_open_slot(int *position, Slot *copy)
{
	pg_read_barrier();
	while (shared != NULL && *position < (int) pg_atomic_read_u32(&shared->used))
	{
		Slot	   *slot = &shared->slots[(*position)++];
		uint32		used;

		LWLockAcquire(&shared->lock, LW_SHARED);
		*copy = *slot;
		LWLockRelease(&shared->lock);
		if (copy->xid == 0)
			continue;
		if (ra_transaction_is_open(copy->xid))
			return true;

		LWLockAcquire(&shared->lock, LW_EXCLUSIVE);
		if (slot->xid == copy->xid)
			slot->xid = 0;
		used = pg_atomic_read_u32(&shared->used);
		while (used > 0 && shared->slots[used - 1].xid == 0)
			used--;
		pg_atomic_write_u32(&shared->used, used);
		LWLockRelease(&shared->lock);
	}
	return false;
}

/* Test whether the filter has a transaction's entity, or add it.  The caller holds the lock. */
static bool
probe_filter(uint64 xid, uint64 identity, RaEntityHash hash, bool add)
{
	uint8	   *filter = (uint8 *) (shared->slots + slot_count());
	uint64		key[] = {xid, identity, hash.h[0], hash.h[1]};

	for (int i = 0; i < PROBES; i++)
	{
		uint64		bit = hash_bytes_extended((unsigned char *) key, sizeof(key), i) %
			((uint64) filter_size() * BITS_PER_BYTE);

		if (add)
			filter[bit / BITS_PER_BYTE] |= 1 << bit % BITS_PER_BYTE;
		else if ((filter[bit / BITS_PER_BYTE] & 1 << bit % BITS_PER_BYTE) == 0)
			return false;
	}
	return true;
}
