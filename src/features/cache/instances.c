/*
 * instances.c
 *	  The instances that own the cached windows, and their statistics.
 *
 * A window is correct only while a worker applies every event to it.  So windows belong to an
 * instance, which the worker announces in shared memory, and they end with it: a new serial number
 * makes all old windows unreachable, and they are freed.
 *
 * Locking. instance_lock protects the assignment of slots to instances; serial and the counters are
 * atomics. stream_id is written under the lock, before the serial, and does not
 * change while the instance lives.  So a process that has found the instance may read it without
 * the lock.  If the instance ends meanwhile, the process may read the values of the slot's next
 * instance.  That is harmless, since no window is found under the old serial.  A write could harm
 * the next instance, so it needs the lock: see ra_cache_follow().
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "fmgr.h"
#include "funcapi.h"
#include "lib/hyperloglog.h"
#include "miscadmin.h"
#include "utils/builtins.h"
#include "utils/tuplestore.h"

#include "features/cache/cache_shared.h"
#include "features/cache/invariants.h"
#include "runtime/shmem.h"

PG_FUNCTION_INFO_V1(ra_cache_status);
PG_FUNCTION_INFO_V1(ra_cache_places);
PG_FUNCTION_INFO_V1(ra_late_events);

RaInstance
ra_cache_begin_instance(uint64 layout_hash, int32 stream_id, const char *label,
						uint64 noted_elsewhere)
{
	CacheShared *shared = ra_cache_shared;
	RaInstance	instance = {-1, 0};
	int			i;
	int			free_slot = -1;

	Assert(ra_holds_no_lock());
	if (shared == NULL)
		return instance;

	LWLockAcquire(&shared->instance_lock, LW_EXCLUSIVE);
	for (i = 0; i < shared->ninstances; i++)
	{
		InstanceSlot *slot = &shared->instances[i];
		bool		used = pg_atomic_read_u32(&slot->serial) != 0;

		if (used && slot->dboid == MyDatabaseId && slot->layout_hash == layout_hash)
			pg_atomic_write_u32(&slot->serial, 0);
		/* a slot is reused only when none of its windows is left */
		if (free_slot < 0 && pg_atomic_read_u32(&slot->serial) == 0 &&
			pg_atomic_read_u64(&slot->entities) == 0)
			free_slot = i;
	}
	if (free_slot >= 0)
	{
		InstanceSlot *slot = &shared->instances[free_slot];

		slot->dboid = MyDatabaseId;
		slot->stream_id = stream_id;
		slot->layout_hash = layout_hash;
		strlcpy(slot->label, label, sizeof(slot->label));
		pg_atomic_write_u64(&slot->followed, 0);
		pg_atomic_write_u64(&slot->noted_elsewhere, noted_elsewhere);
		pg_atomic_write_u64(&slot->version, 0);
		slot->stamp = 0;
		pg_atomic_write_u32(&slot->counted, 0);
		pg_atomic_write_u64(&slot->uncached, PG_INT64_MAX);
		pg_atomic_write_u64(&slot->horizon, 0);
		pg_atomic_write_u64(&slot->hits, 0);
		pg_atomic_write_u64(&slot->rebuilds, 0);
		pg_atomic_write_u64(&slot->evictions, 0);
		pg_atomic_write_u64(&slot->checked, 0);
		pg_atomic_write_u64(&slot->differing, 0);
		memset(slot->seen, 0, sizeof(slot->seen));
		for (int k = 0; k < (int) lengthof(slot->late); k++)
		{
			pg_atomic_write_u64(&slot->late[k], 0);
			pg_atomic_write_u64(&slot->late_by[k], 0);
		}
		instance.slot = free_slot;
		do
			instance.serial = pg_atomic_fetch_add_u32(&shared->next_serial, 1);
		while (instance.serial == 0);
		pg_atomic_write_u32(&slot->serial, instance.serial);
	}
	LWLockRelease(&shared->instance_lock);
	return instance;
}

uint64
ra_cache_noted_elsewhere(RaInstance instance)
{
	CacheShared *shared = ra_cache_shared;

	return ra_cache_instance_live(instance) ?
		pg_atomic_read_u64(&shared->instances[instance.slot].noted_elsewhere) : 0;
}

void
ra_cache_confirm(RaInstance instance, int64 version, uint64 noted_elsewhere)
{
	InstanceSlot *slot;

	if (!ra_cache_instance_live(instance))
		return;
	slot = &ra_cache_shared->instances[instance.slot];
	if (noted_elsewhere != 0)
	{
		pg_atomic_write_u64(&slot->noted_elsewhere, noted_elsewhere);
		pg_atomic_fetch_add_u64(&slot->skips, 1);	/* also orders the two writes */
	}
	pg_atomic_write_u64(&slot->version, version);
}

int64
ra_cache_confirmed(RaInstance instance, uint64 *skips)
{
	InstanceSlot *slot = &ra_cache_shared->instances[instance.slot];
	int64		version = (int64) pg_atomic_read_u64(&slot->version);

	pg_read_barrier();
	*skips = pg_atomic_read_u64(&slot->skips);
	return version;
}

void
ra_cache_end_instance(RaInstance instance)
{
	CacheShared *shared = ra_cache_shared;

	Assert(ra_holds_no_lock());
	Assert(ra_cache_may_write(instance));
	if (shared == NULL || instance.serial == 0)
		return;
	LWLockAcquire(&shared->instance_lock, LW_EXCLUSIVE);
	if (pg_atomic_read_u32(&shared->instances[instance.slot].serial) == instance.serial)
		pg_atomic_write_u32(&shared->instances[instance.slot].serial, 0);
	LWLockRelease(&shared->instance_lock);
	ra_cache_reclaim();
}

void
ra_cache_set_stamp(RaInstance instance, uint64 stamp)
{
	Assert(ra_holds_no_lock());
	Assert(stamp != 0);
	LWLockAcquire(&ra_cache_shared->instance_lock, LW_EXCLUSIVE);
	if (ra_cache_instance_live(instance))
		ra_cache_shared->instances[instance.slot].stamp = stamp;
	LWLockRelease(&ra_cache_shared->instance_lock);
}

uint64
ra_cache_stamp(RaInstance instance)
{
	return ra_cache_instance_live(instance) ? ra_cache_shared->instances[instance.slot].stamp : 0;
}

void
ra_cache_end_owned(int32 stream_id)
{
	ra_cache_end_stamped(stream_id, 0, 0);
}

void
ra_cache_end_stamped(int32 stream_id, uint64 mask, uint64 like)
{
	CacheShared *shared = ra_cache_shared;
	bool		any = false;

	Assert(ra_holds_no_lock());
	if (shared == NULL)
		return;
	LWLockAcquire(&shared->instance_lock, LW_EXCLUSIVE);
	for (InstanceSlot *slot = shared->instances; slot < shared->instances + shared->ninstances;
		 slot++)
	{
		if (slot->dboid == MyDatabaseId && slot->stream_id == stream_id && slot->stamp != 0 &&
			((slot->stamp ^ like) & mask) == 0)
			any |= pg_atomic_exchange_u32(&slot->serial, 0) != 0;
	}
	LWLockRelease(&shared->instance_lock);
	if (any)
		ra_cache_reclaim();
}

void
ra_cache_end_all(void)
{
	CacheShared *shared = ra_cache_shared;
	int			i;

	Assert(ra_holds_no_lock());
	Assert(ra_is_worker());
	if (shared == NULL)
		return;
	LWLockAcquire(&shared->instance_lock, LW_EXCLUSIVE);
	for (i = 0; i < shared->ninstances; i++)
	{
		if (shared->instances[i].dboid == MyDatabaseId &&
			ra_share_is_mine(shared->instances[i].stream_id))
			pg_atomic_write_u32(&shared->instances[i].serial, 0);
	}
	LWLockRelease(&shared->instance_lock);
	ra_cache_reclaim();
}

int32
ra_cache_stream(RaInstance instance)
{
	CacheShared *shared = ra_cache_shared;

	return shared->instances[instance.slot].stream_id;
}

RaInstance
ra_cache_find_instance(uint64 layout_hash)
{
	CacheShared *shared = ra_cache_shared;
	RaInstance	instance = {-1, 0};
	int			i;

	Assert(ra_holds_no_lock());
	if (shared == NULL)
		return instance;
	LWLockAcquire(&shared->instance_lock, LW_SHARED);
	for (i = 0; i < shared->ninstances; i++)
	{
		InstanceSlot *slot = &shared->instances[i];
		uint32		serial = pg_atomic_read_u32(&slot->serial);

		if (serial != 0 && slot->dboid == MyDatabaseId && slot->layout_hash == layout_hash)
		{
			instance.slot = i;
			instance.serial = serial;
			break;
		}
	}
	LWLockRelease(&shared->instance_lock);
	return instance;
}

bool
ra_cache_instance_live(RaInstance instance)
{
	CacheShared *shared = ra_cache_shared;

	return instance.serial != 0 &&
		pg_atomic_read_u32(&shared->instances[instance.slot].serial) == instance.serial;
}

void
ra_cache_begin_census(RaInstance instance)
{
	Assert(ra_cache_may_write(instance));
	if (!ra_cache_instance_live(instance))
		return;
	if (pg_atomic_read_u32(&ra_cache_shared->instances[instance.slot].counted) % 2 == 1)
		(void) pg_atomic_fetch_add_u32(&ra_cache_shared->instances[instance.slot].counted, 1);
	(void) pg_atomic_exchange_u64(&ra_cache_shared->instances[instance.slot].uncached,
								  (uint64) PG_INT64_MIN);
}

void
ra_cache_note_uncached(RaInstance instance, int64 time)
{
	if (ra_cache_instance_live(instance))
		ra_slot_note_uncached(&ra_cache_shared->instances[instance.slot], time);
}

void
ra_slot_note_uncached(InstanceSlot *slot, int64 time)
{
	uint64		before = pg_atomic_read_u64(&slot->uncached);

	while ((int64) before < time &&
		   !pg_atomic_compare_exchange_u64(&slot->uncached, &before, (uint64) time))
		;
}

void
ra_cache_end_census(RaInstance instance)
{
	Assert(ra_cache_may_write(instance));
	if (ra_cache_instance_live(instance))
		(void) pg_atomic_fetch_or_u32(&ra_cache_shared->instances[instance.slot].counted, 1);
}

int64
ra_cache_latest_uncached(RaInstance instance)
{
	InstanceSlot *slot;
	uint32		counted;
	int64		latest;

	if (instance.serial == 0)
		return PG_INT64_MAX;
	slot = &ra_cache_shared->instances[instance.slot];
	counted = pg_atomic_read_u32(&slot->counted);
	if (counted % 2 == 0)
		return PG_INT64_MAX;
	pg_read_barrier();
	latest = (int64) pg_atomic_read_u64(&slot->uncached);

	/* meanwhile, another census may have begun, or the slot may have passed to another instance */
	pg_read_barrier();
	return pg_atomic_read_u32(&slot->counted) == counted && ra_cache_instance_live(instance) ?
		latest : PG_INT64_MAX;
}

/* The cache notes a lost window's time before unlinking it, so read the time after looking for the window */
int64
ra_cache_empty_since(RaInstance instance, RaEntityHash hash)
{
	bool		wide;
	int64		since = ra_cache_lock(instance, hash, RA_CACHE_PEEK, &wide) != NULL ? PG_INT64_MAX :
		ra_cache_latest_uncached(instance);

	ra_cache_unlock(instance, hash);
	return since;
}

void
ra_cache_note_check(RaInstance instance, bool differs)
{
	CacheShared *shared = ra_cache_shared;

	pg_atomic_fetch_add_u64(&shared->instances[instance.slot].checked, 1);
	if (differs)
		pg_atomic_fetch_add_u64(&shared->instances[instance.slot].differing, 1);
}

void
ra_cache_note_late(RaInstance instance, bool screened, int64 by)
{
	InstanceSlot *slot;

	Assert(ra_cache_may_write(instance));
	if (!ra_cache_instance_live(instance))
		return;

	/* only the stream's worker writes the statistics of late events, so no lock is needed */
	slot = &ra_cache_shared->instances[instance.slot];
	if ((uint64) by > pg_atomic_read_u64(&slot->late_by[screened]))
		pg_atomic_write_u64(&slot->late_by[screened], by);
	pg_atomic_fetch_add_u64(&slot->late[screened], 1);
}

void
ra_cache_usage(RaInstance instance, uint64 *windows, uint64 *bytes)
{
	*windows = *bytes = 0;
	if (instance.serial == 0)
		return;
	*windows = pg_atomic_read_u64(&ra_cache_shared->instances[instance.slot].entities);
	*bytes = pg_atomic_read_u64(&ra_cache_shared->instances[instance.slot].bytes);
}

double
ra_cache_fullness(void)
{
	CacheShared *shared = ra_cache_shared;
	uint64		bytes = 0;

	for (int i = 0; i < shared->ninstances; i++)
	{
		if (pg_atomic_read_u32(&shared->instances[i].serial) != 0)
			bytes += pg_atomic_read_u64(&shared->instances[i].bytes);
	}
	return (double) bytes / (double) shared->size;
}

pg_atomic_uint64 *
ra_cache_followed(RaInstance instance)
{
	CacheShared *shared = ra_cache_shared;

	return ra_cache_instance_live(instance) ? &shared->instances[instance.slot].followed : NULL;
}

void
ra_cache_follow(RaInstance instance, uint64 state)
{
	CacheShared *shared = ra_cache_shared;

	Assert(ra_holds_no_lock());

	/* the lock keeps the slot from passing to another instance between the check and the write */
	LWLockAcquire(&shared->instance_lock, LW_SHARED);
	if (ra_cache_instance_live(instance))
		pg_atomic_write_u64(&shared->instances[instance.slot].followed, state);
	LWLockRelease(&shared->instance_lock);
}

void
ra_cache_unfollow(int32 stream_id)
{
	CacheShared *shared = ra_cache_shared;

	for (int i = 0; shared != NULL && i < shared->ninstances; i++)
	{
		InstanceSlot *slot = &shared->instances[i];

		/* no lock is needed: 0 is also the right state for an instance that is just beginning */
		if (slot->stream_id == stream_id && slot->dboid == MyDatabaseId)
			pg_atomic_write_u64(&slot->followed, 0);
	}
}

/* _cache_status(): return the size and counters of each instance of this database */
Datum
ra_cache_status(PG_FUNCTION_ARGS)
{
	CacheShared *shared = ra_cache_shared;
	ReturnSetInfo *rsinfo = (ReturnSetInfo *) fcinfo->resultinfo;
	hyperLogLogState seen;
	int			i;

	InitMaterializedSRF(fcinfo, 0);
	initHyperLogLog(&seen, SEEN_BITS);
	for (i = 0; shared != NULL && i < shared->ninstances; i++)
	{
		InstanceSlot *slot = &shared->instances[i];
		Datum		values[11];
		bool		nulls[11] = {false};
		char		label[sizeof(slot->label)];
		bool		mine;

		LWLockAcquire(&shared->instance_lock, LW_SHARED);
		mine = pg_atomic_read_u32(&slot->serial) != 0 && slot->dboid == MyDatabaseId;
		memcpy(label, slot->label, sizeof(label));
		values[0] = Int32GetDatum(slot->stream_id);
		LWLockRelease(&shared->instance_lock);
		if (!mine)
			continue;
		values[1] = CStringGetTextDatum(label);
		values[2] = Int64GetDatum((int64) pg_atomic_read_u64(&slot->entities));
		values[3] = Int64GetDatum((int64) pg_atomic_read_u64(&slot->bytes));
		values[4] = Int64GetDatum((int64) pg_atomic_read_u64(&slot->hits));
		values[5] = Int64GetDatum((int64) pg_atomic_read_u64(&slot->rebuilds));
		values[6] = Int64GetDatum((int64) pg_atomic_read_u64(&slot->evictions));
		values[7] = Int64GetDatum((int64) pg_atomic_read_u64(&slot->wide));
		values[8] = Int64GetDatum((int64) pg_atomic_read_u64(&slot->checked));
		values[9] = Int64GetDatum((int64) pg_atomic_read_u64(&slot->differing));
		memcpy(seen.hashesArr, slot->seen, sizeof(slot->seen));
		values[10] = Int64GetDatum((int64) (estimateHyperLogLog(&seen) + 0.5));
		tuplestore_putvalues(rsinfo->setResult, rsinfo->setDesc, values, nulls);
	}
	return (Datum) 0;
}

/* _late_events(): return the counts of out-of-order events for each instance of this database */
Datum
ra_late_events(PG_FUNCTION_ARGS)
{
	CacheShared *shared = ra_cache_shared;
	ReturnSetInfo *rsinfo = (ReturnSetInfo *) fcinfo->resultinfo;

	InitMaterializedSRF(fcinfo, 0);
	for (int i = 0; shared != NULL && i < shared->ninstances; i++)
	{
		InstanceSlot *slot = &shared->instances[i];

		for (int k = 0; k < (int) lengthof(slot->late); k++)
		{
			Datum		values[5];
			bool		nulls[5] = {false};
			char		label[sizeof(slot->label)];
			bool		mine;

			if (pg_atomic_read_u64(&slot->late[k]) == 0)
				continue;
			LWLockAcquire(&shared->instance_lock, LW_SHARED);
			mine = pg_atomic_read_u32(&slot->serial) != 0 && slot->dboid == MyDatabaseId;
			memcpy(label, slot->label, sizeof(label));
			values[0] = Int32GetDatum(slot->stream_id);
			values[2] = BoolGetDatum(k != 0);
			values[3] = Int64GetDatum((int64) pg_atomic_read_u64(&slot->late[k]));
			values[4] = Int64GetDatum((int64) pg_atomic_read_u64(&slot->late_by[k]));
			LWLockRelease(&shared->instance_lock);
			if (!mine || DatumGetInt64(values[3]) == 0)
				continue;
			values[1] = CStringGetTextDatum(label);
			tuplestore_putvalues(rsinfo->setResult, rsinfo->setDesc, values, nulls);
		}
	}
	return (Datum) 0;
}

/*
 * _cache_places(): return the number of instances in all databases, and the maximum.  An instance that has ended
 * counts until its windows are freed.
 */
Datum
ra_cache_places(PG_FUNCTION_ARGS)
{
	CacheShared *shared = ra_cache_shared;
	TupleDesc	desc;
	Datum		values[2];
	bool		nulls[2] = {false};
	int			used = 0;
	int			i;

	if (get_call_result_type(fcinfo, NULL, &desc) != TYPEFUNC_COMPOSITE)
		elog(ERROR, "risk_alert_internal._cache_places must return a row");
	for (i = 0; shared != NULL && i < shared->ninstances; i++)
	{
		if (pg_atomic_read_u32(&shared->instances[i].serial) != 0 ||
			pg_atomic_read_u64(&shared->instances[i].entities) != 0)
			used++;
	}
	values[0] = Int32GetDatum(used);
	values[1] = Int32GetDatum(shared != NULL ? shared->ninstances : 0);
	PG_RETURN_DATUM(HeapTupleGetDatum(heap_form_tuple(BlessTupleDesc(desc), values, nulls)));
}
