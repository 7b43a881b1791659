/*
 * outdated.c
 *	  Ranges of event time in which cached windows may differ from the table.
 *
 * Some changes are not recorded row by row (unapplied.c): a new exchange rate, a purge, a backlog or whatever
 * finds no room.  The transaction only notes which event times they affect.  Until the worker has processed it,
 * a screen takes the events from the start of that range on from the table, and the earlier ones from the cache.
 * So a new rate costs only the rows since it came into force, and a purge of rows that are older than a window
 * makes nobody read that window.
 *
 * Other sessions cannot see the changes before they are committed, so the ranges are published just
 * before COMMIT or PREPARE.  A range is not narrowed again by ROLLBACK TO SAVEPOINT.
 *
 * A recorded change of the same rows is outdated too, and must not be replayed without the range:
 *
 * - If it was committed earlier, the worker removes it before the range.  A reader therefore looks
 *   at the ranges before it collects the changes.
 * - If its transaction was still open, it may hold a value from a reference's former row.  So each
 *   change carries its stream's stamp, which the worker advances when it gets a reference's change.
 */
#include "postgres.h"

#include "access/transam.h"
#include "miscadmin.h"
#include "port/atomics.h"
#include "storage/lwlock.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"

#include "base/compat.h"
#include "features/cache/invariants.h"
#include "features/load/rebuild.h"
#include "features/overlay/outdated.h"
#include "features/overlay/replay.h"
#include "features/overlay/xact_cache.h"
#include "features/reference/reference.h"
#include "runtime/shmem.h"

#define SLOTS		256
#define STAMPS		256			/* number of stamps; streams that share one cause each other needless reads */

/* Beyond this many ranges of one stream and reference, the latest one is extended */
#define MANY_RANGES 8

typedef struct Slot
{
	RaOutdated	range;
	Oid			dboid;
	uint64		xid;			/* the latest of the transactions whose changes the range covers */
	uint64		entities;		/* bitmap of the affected entities (ra_outdate_ended()); 0 for all */
} Slot;

typedef struct OutdatedShared
{
	LWLock		lock;			/* protects the slots, and changes of "used" */
	pg_atomic_uint32 used;
	pg_atomic_uint32 count;
	pg_atomic_uint32 stamps[STAMPS];
	Slot		slots[SLOTS];
} OutdatedShared;

static OutdatedShared *shared = NULL;

/* The transaction's RaOutdateds, one per stream and reference, in TopTransactionContext */
static List *own_ranges = NIL;

/* True once own_ranges has been published.  Another extension's callback can still write a row after that. */
static bool published = false;

static bool extend(RaOutdated *range, const RaOutdated *other);
static void publish(const RaOutdated *range);
static void occupy_slot(Slot new, const RaXidSet *ended);
static bool concerns(const RaOutdated *range, const RaFeatureSet *fs, const RaEntity *entity);

static inline bool
same_cause(const RaOutdated *a, const RaOutdated *b)
{
	return a->stream_id == b->stream_id && a->reference_id == b->reference_id;
}

static inline pg_atomic_uint32 *
stamp_of(int32 stream_id)
{
	return &shared->stamps[(MyDatabaseId * 31 + (uint32) stream_id) % STAMPS];
}

static void
init_area(void *memory, LWLockPadded *locks)
{
	shared = memory;
	LWLockInitialize(&shared->lock, ra_new_tranche("risk_alert_recent"));
	pg_atomic_init_u32(&shared->used, 0);
	pg_atomic_init_u32(&shared->count, 0);
	for (int i = 0; i < STAMPS; i++)
		pg_atomic_init_u32(&shared->stamps[i], 0);
}

const RaShmemArea ra_outdated_shmem = {
	.name = "risk_alert outdated ranges", .size = sizeof(OutdatedShared), .init = init_area
};

void
ra_outdate(RaOutdated range)
{
	MemoryContext caller;
	ListCell   *lc;

	Assert(range.from <= range.to);
	if (shared == NULL)
		return;
	if (published)
	{
		publish(&range);
		return;
	}
	foreach(lc, own_ranges)
	{
		if (extend(lfirst(lc), &range))
			return;
	}
	caller = MemoryContextSwitchTo(TopTransactionContext);
	own_ranges = lappend(own_ranges, memcpy(palloc(sizeof(range)), &range, sizeof(range)));
	MemoryContextSwitchTo(caller);
}

/* Make a range cover another one.  Returns false if they have different streams or references. */
static bool
extend(RaOutdated *range, const RaOutdated *other)
{
	if (!same_cause(range, other))
		return false;
	range->from = Min(range->from, other->from);
	range->to = Max(range->to, other->to);
	return true;
}

void
ra_outdated_xact(XactEvent event)
{
	ListCell   *lc;

	/* the ranges were published before the changes became visible */
	Assert((event != XACT_EVENT_COMMIT && event != XACT_EVENT_PREPARE) || own_ranges == NIL);

	published = event == XACT_EVENT_PRE_COMMIT || event == XACT_EVENT_PRE_PREPARE;
	foreach(lc, published ? own_ranges : NIL)
		publish(lfirst(lc));
	own_ranges = NIL;
}

/* Make a range of the current transaction known to other sessions */
static void
publish(const RaOutdated *range)
{
	occupy_slot((Slot) {*range, MyDatabaseId, U64FromFullTransactionId(GetTopFullTransactionId())},
				ra_xidset_from_snapshot(GetLatestSnapshot(), CurrentMemoryContext));
}

/*
 * Label the range with the next transaction ID, so that it stays until the worker has processed all
 * transactions that have ended by now.
 */
void
ra_outdate_ended(Oid dboid, const RaOutdated *range, uint64 entities)
{
	occupy_slot((Slot) {*range, dboid, U64FromFullTransactionId(ReadNextFullTransactionId()), entities},
				NULL);
}

/*
 * Put a range into a slot.  It can take over the slot of a transaction that has a lower ID and has
 * ended, because the worker processes that transaction first.  "ended" is NULL for ra_outdate_ended().
 */
static void
occupy_slot(Slot new, const RaXidSet *ended)
{
	Slot	   *latest = NULL;
	int			alike = 0;
	uint32		used;

	Assert(ra_holds_no_lock());
	LWLockAcquire(&shared->lock, LW_EXCLUSIVE);
	used = pg_atomic_read_u32(&shared->used);
	for (Slot *slot = shared->slots; slot < shared->slots + used; slot++)
	{
		if (slot->dboid != new.dboid || !same_cause(&slot->range, &new.range) ||
			(slot->entities == 0) != (new.entities == 0))
			continue;
		alike++;
		if ((ended == NULL || (slot->xid < new.xid && ra_xidset_ended(ended, slot->xid))) &&
			(latest == NULL || slot->xid > latest->xid))
			latest = slot;
	}
	if (latest != NULL && (alike >= MANY_RANGES || used == SLOTS || latest->xid == new.xid))
	{
		(void) extend(&latest->range, &new.range);
		latest->xid = Max(latest->xid, new.xid);
		latest->entities |= new.entities;
	}
	else if (used < SLOTS)
	{
		shared->slots[used] = new;
		pg_atomic_write_u32(&shared->used, used + 1);
	}
	else
		ra_recent_lose(new.xid);

	/*
	 * Advancing the counter invalidates the windows that transactions cache locally (xact_cache.c).  That is
	 * unnecessary for a range of ended transactions, whose rows are in those windows already.
	 */
	if (ended != NULL)
		pg_atomic_fetch_add_u32(&shared->count, 1);
	LWLockRelease(&shared->lock);
}

void
ra_outdated_forget(bool (*gone) (int32 stream_id, uint64 xid, void *arg), void *arg)
{
	uint32		used;

	Assert(ra_holds_no_lock());
	Assert(ra_is_worker());
	if (shared == NULL || pg_atomic_read_u32(&shared->used) == 0)
		return;
	LWLockAcquire(&shared->lock, LW_EXCLUSIVE);
	used = pg_atomic_read_u32(&shared->used);
	for (int i = (int) used - 1; i >= 0; i--)
	{
		Slot	   *slot = &shared->slots[i];

		if (slot->dboid == MyDatabaseId && gone(slot->range.stream_id, slot->xid, arg))
			*slot = shared->slots[--used];
	}
	(void) pg_atomic_exchange_u32(&shared->used, used);
	LWLockRelease(&shared->lock);
}

#ifdef USE_ASSERT_CHECKING
bool
ra_outdated_holds_lock(void)
{
	return shared != NULL && LWLockHeldByMe(&shared->lock);
}
#endif

uint32
ra_outdated_count(void)
{
	return pg_atomic_read_u32(&shared->count);
}

uint32
ra_outdated_stamp(int32 stream_id)
{
	uint32		stamp = shared != NULL ? pg_atomic_read_u32(stamp_of(stream_id)) : 0;

	/* writers set a reference's mark before the stamp, so callers must read it after the stamp */
	pg_read_barrier();
	return stamp;
}

void
ra_outdated_advance_stamp(int32 stream_id)
{
	Assert(ra_is_worker_of(stream_id));
	pg_atomic_fetch_add_u32(stamp_of(stream_id), 1);
}

int64
ra_outdated_from(const RaFeatureSet *fs, const RaEntity *entity, RaEntityHash hash, int64 time,
				 bool *by_others)
{
	int64		lower = ra_time_before(time, entity->max_span);
	int64		from = PG_INT64_MAX;
	bool		any;
	ListCell   *lc;

	Assert(ra_holds_no_lock());
	foreach(lc, own_ranges)
	{
		const RaOutdated *range = lfirst(lc);

		if (concerns(range, fs, entity) && range->to > lower)
			from = Min(from, range->from);
	}

	/* there are usually none, which is tested without the lock */
	pg_read_barrier();
	any = shared != NULL && pg_atomic_read_u32(&shared->used) > 0;
	pg_read_barrier();
	if (!any)
		return from;
	LWLockAcquire(&shared->lock, LW_SHARED);
	for (uint32 i = 0; i < pg_atomic_read_u32(&shared->used); i++)
	{
		const Slot *slot = &shared->slots[i];

		if (slot->dboid != MyDatabaseId || !concerns(&slot->range, fs, entity) ||
			(slot->entities != 0 && (slot->entities & ra_outdated_entity_bit(hash)) == 0))
			continue;
		*by_others |= slot->entities == 0;
		if (slot->range.to > lower)
			from = Min(from, slot->range.from);
	}
	LWLockRelease(&shared->lock);
	return from;
}

/* Can the changes behind a range affect the entity's windows? */
static bool
concerns(const RaOutdated *range, const RaFeatureSet *fs, const RaEntity *entity)
{
	if (range->stream_id != fs->stream_id)
		return false;
	if (range->reference_id == 0)
		return entity->counts != RA_COUNTS_REFUSED && entity->source == NULL;
	for (int r = 0; r < fs->nreferences; r++)
	{
		if (fs->references[r].id == range->reference_id)
			return (entity->references & 1U << r) != 0;
	}
	return false;
}

RaWindow *
ra_outdated_valid_part(const RaEntity *entity, RaInstance instance, RaEntityHash hash,
					   const RaRecent *recent, int64 needed, int64 *until)
{
	RaRecent	committed = *recent;
	uint32		unused;
	RaWindow   *window;
	int64		last_valid;

	if (recent->outdated_from <= needed || entity->spec.earliest > 0 ||
		(window = ra_cache_copy(instance, hash, &unused)) == NULL)
		return NULL;
	last_valid = recent->outdated_from - 1;
	committed.nopen = 0;
	window = ra_overlay_replay(window, entity, &committed, PG_INT64_MAX);

	/* the caller can add an uncommitted row only to single events, not to a bucket */
	if (window == NULL || ra_past_from(window) > needed ||
		(window->past != 0 && recent->nopen > 0 && recent->open[0].time <= window->complete_from))
		return NULL;
	if (window->past != 0)
	{
		for (uint32 i = ra_past_span_after(window, last_valid); i < ra_past_spans(window); i++)
			ra_past_doubt(window, ra_past_span(window, i).to);
	}
	ra_window_cut(window, &entity->spec, ra_window_bound(window, last_valid));
	*until = Max(last_valid, window->complete_from);
	return window;
}
