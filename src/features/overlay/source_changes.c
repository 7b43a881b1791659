/*
 * source_changes.c
 *	  Keeps the cached windows of sources valid while their tables change.
 *
 * The worker of a stream caches the large windows that its features read of another stream
 * (source.c).  Such a window is complete up to its last event, and readers take the later rows from
 * the table.  So it needs to know only where earlier rows have changed.
 *
 * The worker publishes the columns of these entities.  Writers of the source then record the entity
 * and time of each changed row (unapplied.c), for which they need no rule set and evaluate no
 * expression.  A reader cuts its copy of the window off before that time, or marks the bucket
 * stale.  The worker does the same to the cached window before it removes the record.  The source's
 * own worker plays no part.
 *
 * An entry belongs to the owner of the instance with its slot number, and is valid while that
 * instance lives.  Its serial is written last, so no lock is needed.
 */
#include "postgres.h"

#include "access/transam.h"
#include "access/xact.h"
#include "executor/tuptable.h"
#include "miscadmin.h"
#include "port/atomics.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/rel.h"

#include "features/cache/invariants.h"
#include "features/load/rebuild.h"
#include "features/overlay/source_changes.h"
#include "features/overlay/unapplied.h"
#include "runtime/shmem.h"

/* Instances with a higher slot number, and entities with more columns, are not cached */
#define MAX_FOLLOWED	1024
#define MAX_COLUMNS		8

/* A transaction that needs more records spoils the instance, to leave memory for other changes */
#define MAX_TOUCHES		10000

/* An entity of a source whose windows an instance holds */
typedef struct Followed
{
	uint32		serial;			/* serial number of the instance */
	bool		spoiled;		/* true if a change went unrecorded; any process may set this */
	Oid			dboid;
	Oid			relid;			/* the source's root table */
	int32		stream_id;		/* the stream that reads the source */
	int			ncolumns;
	AttrNumber	attnos[MAX_COLUMNS + 1];	/* the entity's columns, then the event time */
	Oid			types[MAX_COLUMNS + 1];
	uint64		identity;		/* identity_hash of the entity that stands for the source in that stream */
	uint64		layout;
	uint64		since;			/* transactions with a lower xid may not have seen this entry */
} Followed;

typedef struct SourcesShared
{
	pg_atomic_uint32 used;		/* entries from this index on have never been used */
	Followed	entries[MAX_FOLLOWED];
} SourcesShared;

bool		(*ra_source_changing_hook) (const RaFeatureSet *source) = NULL;

static SourcesShared *sources = NULL;

/* In a worker: the window layout of each slot, for ra_source_absorb(), which has no rule set */
static RaWindowSpec **specs = NULL;

static bool is_spoiled(RaInstance instance);
static bool note_row(const Followed *followed, RaInstance instance, Relation rel,
					 TupleTableSlot *slot);
static void invalidate(RaWindow *window, const RaWindowSpec *spec, int64 time);


static void
init_area(void *memory, LWLockPadded *locks)
{
	sources = memory;
	memset(sources, 0, sizeof(SourcesShared));
	pg_atomic_init_u32(&sources->used, 0);
}

const RaShmemArea ra_source_shmem = {
	.name = "risk_alert followed sources", .size = sizeof(SourcesShared), .init = init_area
};

bool
ra_source_follow(int32 stream_id, const RaEntity *own, RaInstance instance, Snapshot snapshot)
{
	const RaEntity *entity = ra_source_entity(own);
	Followed   *entry;
	uint32		used;

	Assert(ra_is_worker_of(stream_id));
	if (instance.serial == 0 || instance.slot >= MAX_FOLLOWED || entity->columns.n > MAX_COLUMNS)
		return false;
	entry = &sources->entries[instance.slot];
	if (entry->serial == instance.serial)
		return ra_as_of(snapshot).settled >= entry->since;

	if (specs == NULL)
		specs = (RaWindowSpec **) MemoryContextAllocZero(TopMemoryContext,
														 MAX_FOLLOWED * sizeof(RaWindowSpec *));
	if (specs[instance.slot] == NULL)
		specs[instance.slot] = MemoryContextAlloc(TopMemoryContext, sizeof(RaWindowSpec));
	*specs[instance.slot] = entity->spec;
	*entry = (Followed) {.dboid = MyDatabaseId, .relid = own->source->relid, .stream_id = stream_id,
	.ncolumns = entity->columns.n, .identity = own->identity_hash, .layout = own->values_hash};
	memcpy(entry->attnos, entity->columns.attnos, entry->ncolumns * sizeof(AttrNumber));
	memcpy(entry->types, entity->columns.types, entry->ncolumns * sizeof(Oid));
	entry->attnos[entry->ncolumns] = own->source->time_attno;
	entry->types[entry->ncolumns] = own->source->time_type;
	pg_write_barrier();
	entry->serial = instance.serial;
	used = pg_atomic_read_u32(&sources->used);
	while (used <= (uint32) instance.slot &&
		   !pg_atomic_compare_exchange_u32(&sources->used, &used, instance.slot + 1))
		;

	/* a transaction that gets its ID after this sees the entry */
	entry->since = U64FromFullTransactionId(ReadNextFullTransactionId());
	return ra_as_of(snapshot).settled >= entry->since;
}

bool
ra_source_any_followed(void)
{
	return specs != NULL;
}

void
ra_source_end_spoiled(void)
{
	for (int slot = 0; specs != NULL && slot < (int) pg_atomic_read_u32(&sources->used); slot++)
	{
		const Followed *entry = &sources->entries[slot];
		RaInstance	instance = {slot, entry->serial};

		pg_read_barrier();
		if (entry->spoiled && entry->dboid == MyDatabaseId && ra_share_is_mine(entry->stream_id) &&
			ra_cache_instance_live(instance))
			ra_cache_end_instance(instance);
	}
}

/* Has a change gone unrecorded, or has the instance ended?  Its windows are then useless. */
static bool
is_spoiled(RaInstance instance)
{
	bool		spoiled = instance.serial != 0 && instance.slot < MAX_FOLLOWED &&
		sources->entries[instance.slot].serial == instance.serial &&
		sources->entries[instance.slot].spoiled;

	/* ra_source_follow() reuses the entry, and clears the flag, only after the instance has ended */
	pg_read_barrier();
	return spoiled || !ra_cache_instance_live(instance);
}

void
ra_source_changed(Oid root, const TriggerData *call)
{
	int			used = sources != NULL ? (int) pg_atomic_read_u32(&sources->used) : 0;

	for (int slot = 0; slot < used; slot++)
	{
		Followed   *entry = &sources->entries[slot];
		RaInstance	instance = {slot, entry->serial};
		Followed	followed;

		pg_read_barrier();
		if (entry->relid != root || entry->dboid != MyDatabaseId || entry->spoiled)
			continue;
		followed = *entry;
		pg_read_barrier();

		/* ignore transactions before "since": no window is cached until they have all ended */
		if (ra_cache_instance_live(instance) && ra_writer_self().top >= followed.since &&
			(call == NULL || !note_row(&followed, instance, call->tg_relation, call->tg_trigslot) ||
			 (TRIGGER_FIRED_BY_UPDATE(call->tg_event) &&
			  !note_row(&followed, instance, call->tg_relation, call->tg_newslot))))
			entry->spoiled = true;
	}
}

/* Record the entity and time of a changed row of the table or a partition.  Returns false on failure. */
static bool
note_row(const Followed *followed, RaInstance instance, Relation rel, TupleTableSlot *slot)
{
	static uint64 transaction = 0;
	static int	touches;
	int			n = followed->ncolumns;
	RaColumns	columns = ra_columns_allocate(n);
	Datum		values[MAX_COLUMNS + 1];
	Oid			type = InvalidOid;
	int64		time;

	if (transaction != ra_writer_self().top)
		touches = 0;
	transaction = ra_writer_self().top;
	if (touches == MAX_TOUCHES)
		return false;
	touches++;
	for (int i = 0; i <= n; i++)
	{
		const char *name = get_attname(followed->relid, followed->attnos[i], true);
		AttrNumber	attno = name != NULL ? get_attnum(RelationGetRelid(rel), name) : 0;
		bool		isnull;

		/* the worker may not have noticed yet that a column has changed */
		type = attno > 0 ? getBaseType(get_atttype(RelationGetRelid(rel), attno)) : InvalidOid;
		if (type != followed->types[i])
			return false;
		values[i] = slot_getattr(slot, attno, &isnull);
		if (isnull)
			return true;
		if (i < n)
			ra_columns_set_column(&columns, i, rel, attno);
	}
	return !ra_time_value(&(RaFeatureSet) {.time_type = type}, values[n], &time) ||
		ra_recent_touch(followed->stream_id, instance, followed->identity, followed->layout,
						ra_entity_id_of(&columns, values).hash, time);
}

void
ra_source_absorb(RaInstance instance, RaEntityHash hash, int64 time)
{
	bool		wide;
	RaWindow   *window = ra_cache_lock(instance, hash, RA_CACHE_WRITE, &wide);

	if (window != NULL)
		invalidate(window, specs[instance.slot], time);
	ra_cache_unlock(instance, hash);
}

/* Remove from a window what a change at this time may have outdated */
static void
invalidate(RaWindow *window, const RaWindowSpec *spec, int64 time)
{
	Assert(ra_window_is_private(window) || ra_window_is_locked(window, LW_EXCLUSIVE));
	if (time <= window->complete_from)
		ra_past_doubt(window, time);
	else
		ra_window_cut(window, spec, ra_window_bound(window, time - 1));
}

RaWindow *
ra_source_cached(const RaEntity *own, RaInstance instance, RaEntityHash hash)
{
	RaRecent	recent;
	RaWindow   *window;
	uint32		unused;

	if (is_spoiled(instance))
		return NULL;

	/* collect the records before copying the window: a record that is gone has been applied to it */
	ra_recent_collect(own, hash, false, NIL, &recent);

	/* with a long backlog, reading the table is cheaper, and writers can stop recording */
	if (recent.nrows > MAX_TOUCHES && instance.slot < MAX_FOLLOWED)
		sources->entries[instance.slot].spoiled = true;
	window = recent.unknown ? NULL : ra_cache_copy(instance, hash, &unused);
	if (window == NULL || is_spoiled(instance) ||
		(TransactionIdIsValid(GetTopTransactionIdIfAny()) && ra_source_changing_hook(own->source)))
		return NULL;
	for (int i = 0; i < recent.nrows; i++)
		invalidate(window, &ra_source_entity(own)->spec, recent.rows[i].change.time);
	return window;
}
