/*
 * owner.c
 *	  The windows of shared entities that this node owns.
 *
 * They are a cache of all nodes' tables, in the same shared memory as the worker's windows but in instances of
 * their own.  Nothing is stored on disk.  A lock on the stream's windows makes one process at a time their writer.
 * The lock is never held while rows are read from the tables.
 *
 * A change is ignored if its window is not cached, and applying it twice does no harm.  While a window or one of
 * its buckets is read, its changes are logged, and then replayed on the result.  Transaction IDs cannot tell
 * whether a bucket already includes a change from another node, so a change that falls into a bucket just marks the
 * bucket to be read again.
 *
 * Windows that are read while a node is down lack its rows.  They are kept in separate instances,
 * which serve only for that outage.
 */
#include "postgres.h"

#include "common/hashfn.h"
#include "executor/executor.h"
#include "miscadmin.h"
#include "storage/lock.h"
#include "utils/snapmgr.h"

#include "features/update/apply.h"
#include "scale/owner/owner.h"

/* Field 4 of the advisory lock; PostgreSQL's own functions use 1 and 2 */
#define WINDOWS_LOCK_KIND 0x726f

/* Reading one event from another node takes about as long as moving this many events within a window */
#define MOVES_PER_READ 400

/* Bit in an instance's stamp that is set for the RaSharedGroup that is kept apart */
#define APART_BIT 2

/* What the cache has for a group of questions */
typedef enum Presence
{
	ABSENT, PRESENT, TOO_WIDE
} Presence;

/* A running ra_owned_load() */
typedef struct Loading
{
	RaOwned    *owned;
	uint64		outage;			/* RaOwned.outage when the load began */
	List	   *down;
} Loading;

static void set_lock(const RaOwned *owned, bool locked);
static RaInstance writable_instance(RaOwned *owned, int entity, bool partial);
static RaEvent measure_request(RaOwned *owned, const RaRequest *request);
static bool is_worth_changing(const RaRequestGroup *group, RaInstance instance);
static bool change_event(const RaEntity *entity, const RaRequestGroup *group, RaInstance instance,
						 const RaEvent *event);
static Presence presence(const RaOwned *owned, const RaRequestGroup *group,
						 const RaInstance *instances);
static bool cache_if_empty(RaOwned *owned, const RaRequestGroup *group);
static Loading begin_reading(RaOwned *owned);
static RaRequestStatus end_reading(Loading *loading, const RaRequestGroup *group, RaWindow **window,
								   int64 upper);
static void cache_window(RaFeatureSet *fs, const RaRequestGroup *group, const RaRebuild *result,
						 void *arg);
static RaWindow *read_bucket(RaWindowSource *source, const RaLack *lack);
static void make_partial(RaOwned *owned, const RaRequestGroup *group);

/* Return the index of a group's entity */
static inline int
entity_of(const RaOwned *owned, const RaRequestGroup *group)
{
	return owned->fs->lookups[group->lookup].entity;
}

/* Identify a group's window for the ledger */
static inline RaWindowId
id_of(const RaOwned *owned, const RaRequestGroup *group)
{
	return (RaWindowId) {owned->fs->entities[entity_of(owned, group)].layout_hash, group->hash};
}

/* Return the layout hash of an owned instance; it must differ from layout_hash, which names the worker's instance */
static inline uint64
owned_layout(const RaEntity *entity, bool partial)
{
	return ~entity->layout_hash ^ partial;
}

/* Return the stamp for a new instance: the outage, the group's APART_BIT, and a low bit that makes it nonzero */
static inline uint64
stamp_of(const RaOwned *owned)
{
	return owned->outage << 2 | (owned->routing->apart ? APART_BIT : 0) | 1;
}

/*
 * Take or release the windows' lock.  The top transaction owns the lock, because an error in an expression rolls
 * back the current subtransaction (trial.h), and must not release the lock.
 */
static void
set_lock(const RaOwned *owned, bool locked)
{
	ResourceOwner owner = CurrentResourceOwner;
	LOCKTAG		tag;

	SET_LOCKTAG_ADVISORY(tag, MyDatabaseId, owned->fs->stream_id, 0, WINDOWS_LOCK_KIND);
	CurrentResourceOwner = TopTransactionResourceOwner;
	if (locked)
		(void) LockAcquire(&tag, ExclusiveLock, false, false);
	else
		(void) LockRelease(&tag, ExclusiveLock, false);
	CurrentResourceOwner = owner;
}

void
ra_owned_begin(RaOwned *owned)
{
	const RaFeatureSet *fs = owned->fs;

	owned->ledger = ra_ledger(fs->stream_id, owned->routing->apart);
	owned->activity = ra_activity(fs->stream_id, owned->routing->apart);
	owned->whole = palloc0(fs->nentities * sizeof(RaInstance));
	owned->partial = palloc0(fs->nentities * sizeof(RaInstance));
	ra_owned_lock(owned);
}

void
ra_owned_lock(RaOwned *owned)
{
	const RaFeatureSet *fs = owned->fs;
	ListCell   *lc;

	set_lock(owned, true);
	owned->locked = true;
	owned->down = NIL;
	owned->outage = 0;
	foreach(lc, owned->routing->peers)
	{
		char	   *name = ((RaPeer *) lfirst(lc))->name;
		uint32		outage = ra_node_outage(name, NULL);

		if (outage == 0)
			continue;
		owned->down = lappend(owned->down, name);
		owned->outage = hash_combine64(hash_combine64(owned->outage, outage),
									   foreach_current_index(lc)) | 1;
	}
	for (int e = 0; e < fs->nentities; e++)
	{
		if (!ra_is_routed(owned->routing, &fs->entities[e]))
			continue;
		owned->whole[e] = ra_cache_find_instance(owned_layout(&fs->entities[e], false));
		owned->partial[e] = owned->outage == 0 ? (RaInstance) {0} :
			ra_cache_find_instance(owned_layout(&fs->entities[e], true));
		if (owned->partial[e].serial != 0 && ra_cache_stamp(owned->partial[e]) != stamp_of(owned))
		{
			ra_cache_end_instance(owned->partial[e]);
			owned->partial[e].serial = 0;
		}
	}
}

void
ra_owned_unlock(RaOwned *owned)
{
	owned->locked = false;
	set_lock(owned, false);
}

void
ra_owned_end(RaOwned *owned)
{
	if (owned->locked)
		ra_owned_unlock(owned);
	UnregisterSnapshotFromOwner(owned->snapshot, TopTransactionResourceOwner);
	owned->snapshot = NULL;
}

void
ra_owned_discard(const RaOwned *owned)
{
	ra_cache_end_stamped(owned->fs->stream_id, APART_BIT, stamp_of(owned));
}

/* Return the instance for whole or partial windows of an entity, beginning it if necessary */
static RaInstance
writable_instance(RaOwned *owned, int entity, bool partial)
{
	const RaEntity *it = &owned->fs->entities[entity];
	RaInstance *instance = partial ? &owned->partial[entity] : &owned->whole[entity];

	if (instance->serial == 0)
	{
		*instance = ra_cache_begin_instance(owned_layout(it, partial), owned->fs->stream_id,
											psprintf("%s (owned%s)", ra_instance_label(it),
													 partial ? ", partial" : ""), 0);
		ra_cache_set_stamp(*instance, stamp_of(owned));
	}
	return *instance;
}

/* Return the event of a request's row.  Its "values" is NULL for a removal, or if they do not fit a window. */
static RaEvent
measure_request(RaOwned *owned, const RaRequest *request)
{
	RaFeatureSet *fs = owned->fs;
	RaEntity   *entity = &fs->entities[fs->lookups[request->lookup].entity];
	RaValue    *values = palloc(entity->spec.nmeasures * sizeof(RaValue));

	CHECK_FOR_INTERRUPTS();
	ResetExprContext(fs->econtext);
	ra_row_store(fs, request->row);
	return (RaEvent) {request->row->time, request->row->key,
	request->kind != RA_REMOVE_ROW && ra_measure_row(fs, entity, values) ? values : NULL};
}

void
ra_owned_reserve(RaOwned *owned, List *groups, bool inherited)
{
	ListCell   *lc;
	ListCell   *cell;

	foreach(lc, groups)
	{
		const RaRequestGroup *group = lfirst(lc);

		foreach(cell, group->requests)
		{
			RaRequest  *request = lfirst(cell);
			RaEvent		event = measure_request(owned, request);
			RaReservation reservation = ra_reservation_from_note(request->note, NULL);

			ra_ledger_reserve(owned->ledger, owned->origin, &reservation, inherited,
							  id_of(owned, group), &owned->fs->entities[entity_of(owned, group)],
							  &event);
			request->status = RA_REQUEST_DONE;
		}
	}
}

void
ra_owned_note(RaOwned *owned, const RaRequestGroup *group)
{
	ra_activity_note(owned->activity, id_of(owned, group), group->last);
}

void
ra_owned_change(RaOwned *owned, List *groups)
{
	ListCell   *lc;

	foreach(lc, groups)
	{
		const RaRequestGroup *group = lfirst(lc);
		int			e = entity_of(owned, group);
		const RaEntity *entity = &owned->fs->entities[e];
		RaInstance	instances[] = {owned->whole[e], owned->partial[e]};
		bool		cached[] = {is_worth_changing(group, instances[0]),
		is_worth_changing(group, instances[1])};
		bool		logged = ra_ledger_touch(owned->ledger, id_of(owned, group));

		ra_owned_note(owned, group);
		for (int r = 0; r < list_length(group->requests) && (cached[0] || cached[1] || logged); r++)
		{
			const RaRequest *request = list_nth(group->requests, r);
			RaEvent		event = measure_request(owned, request);
			bool		fits = event.values != NULL || request->kind == RA_REMOVE_ROW;

			if (logged && fits)
				ra_ledger_log(owned->ledger, id_of(owned, group), entity, &event);
			else if (logged)
				ra_ledger_spoil(owned->ledger, id_of(owned, group));
			for (int i = 0; i < lengthof(instances); i++)
			{
				if (!cached[i] || (fits && change_event(entity, group, instances[i], &event)))
					continue;
				ra_cache_drop(instances[i], group->hash);
				cached[i] = false;
			}
		}
	}
}

/* Does the instance have a window to apply the changes to?  Drops the window if reading it again is cheaper. */
static bool
is_worth_changing(const RaRequestGroup *group, RaInstance instance)
{
	bool		wide;
	const RaWindow *window = ra_cache_lock(instance, group->hash, RA_CACHE_PEEK, &wide);
	bool		cached = window != NULL && !wide;
	uint64		count = cached ? window->count : 0;
	uint64		moves = 0;
	ListCell   *lc;

	foreach(lc, cached && window->past == 0 ? group->requests : NIL)
	{
		const RaRequest *request = lfirst(lc);
		int64		time = request->row->time;

		if (time > window->complete_from)
			moves += count - ra_window_bound(window, time - (request->kind == RA_REMOVE_ROW));
	}
	ra_cache_unlock(instance, group->hash);
	if (moves <= MOVES_PER_READ * (count + list_length(group->requests)))
		return cached;
	ra_cache_drop(instance, group->hash);
	return false;
}

/* Add an event, or remove it if it has no values.  Returns false if the window cannot take it. */
static bool
change_event(const RaEntity *entity, const RaRequestGroup *group, RaInstance instance,
			 const RaEvent *event)
{
	for (int attempt = 0; attempt < 2; attempt++)
	{
		bool		wide;
		RaWindow   *window = ra_cache_lock(instance, group->hash, RA_CACHE_WRITE, &wide);
		RaWindowResult result = RA_WINDOW_OK;
		int64		newest;
		RaFolding	folding;

		if (window != NULL && window->past != 0 && event->time <= window->complete_from)
			ra_past_doubt(window, event->time);
		else if (window != NULL && event->values != NULL)
			result = ra_window_add(window, &entity->spec, event);
		else if (window != NULL)
			(void) ra_window_remove(window, &entity->spec, event->time, event->key);
		ra_cache_unlock(instance, group->hash);
		if (result != RA_WINDOW_FULL)
			return result != RA_WINDOW_RANGE;

		/* an event dated in the future must not expire what is current */
		newest = Min(group->first, GetCurrentTimestamp());
		folding = ra_folding(entity, newest, ra_kept_from(entity, newest),
							 (RaAsOf) {0, PG_UINT64_MAX});
		if (!ra_cache_grow(instance, group->hash, &entity->spec, event, folding.kept_from,
						   folding.kept_from, &folding))
			break;
	}
	return false;
}

/*
 * Return whether an instance has the group's window.  A "wide" entry only records, in complete_from, a time at
 * which the window did not fit.  Loading is tried again once that time is before the window's start.
 */
static Presence
presence(const RaOwned *owned, const RaRequestGroup *group, const RaInstance *instances)
{
	int			e = entity_of(owned, group);
	int64		needed = ra_needed_from(&owned->fs->entities[e], group->first);
	bool		wide;
	const RaWindow *window = ra_cache_lock(instances[e], group->hash, RA_CACHE_PEEK, &wide);
	Presence	result = ABSENT;

	if (window != NULL && wide && window->complete_from > needed)
		result = TOO_WIDE;
	else if (window != NULL && !wide && ra_past_from(window) <= needed)
		result = PRESENT;
	ra_cache_unlock(instances[e], group->hash);
	return result;
}

RaOwnedWindow
ra_owned_window(RaOwned *owned, const RaRequestGroup *group)
{
	RaOwnedWindow window = {{owned->fs, owned->whole, .read_bucket = read_bucket}, owned, group,
	id_of(owned, group), RA_REQUEST_DONE};
	Presence	found = presence(owned, group, owned->whole);

	if (found == ABSENT && owned->outage != 0)
	{
		window.source.instances = owned->partial;
		found = presence(owned, group, owned->partial);
	}

	/* a substitute must itself see an outage; otherwise nodes may still be sending changes to the usual owner */
	if (found == TOO_WIDE ||
		(owned->outage == 0 && ((RaRequest *) linitial(group->requests))->substitute))
		window.status = RA_REQUEST_UNABLE;
	else if (found == ABSENT)
		window.status = ra_ledger_need(owned->ledger, window.id);
	if (window.status == RA_REQUEST_LOAD && cache_if_empty(owned, group))
	{
		window.source.instances = owned->whole;
		window.status = RA_REQUEST_DONE;
	}
	return window;
}

/*
 * Cache an empty window for a group, if its entity is known to have no rows in the period that the group needs.
 * This works during an outage too, but not on a substitute for the owner, which knows nothing of the entity's past.
 */
static bool
cache_if_empty(RaOwned *owned, const RaRequestGroup *group)
{
	int			e = entity_of(owned, group);
	const RaEntity *entity = &owned->fs->entities[e];
	int64		latest = ra_activity_latest(owned->activity, id_of(owned, group), owned->outage != 0);

	return latest <= ra_needed_from(entity, group->first) &&
		!((RaRequest *) linitial(group->requests))->substitute &&
		(owned->outage == 0 || ra_ledger_all_in_sync(owned->ledger)) &&
		ra_cache_put(writable_instance(owned, e, false), group->hash,
					 ra_window_empty(&entity->spec,
									 Max(latest, ra_kept_from(entity, group->first))), false);
}

void
ra_set_status(const RaRequestGroup *group, RaRequestStatus status)
{
	ListCell   *lc;

	foreach(lc, group->requests)
		((RaRequest *) lfirst(lc))->status = status;
}

void
ra_owned_load(RaOwned *owned, List *groups)
{
	List	   *missing = NIL;
	Loading		loading;
	ListCell   *lc;

	foreach(lc, owned->channel >= RA_CHANNEL_LOAD ? groups : NIL)
	{
		RaOwnedWindow window = ra_owned_window(owned, lfirst(lc));

		if ((window.status == RA_REQUEST_LOAD ||
			 (window.status == RA_REQUEST_LARGE && owned->channel == RA_CHANNEL_LARGE)) &&
			ra_ledger_begin_load(owned->ledger, window.id))
			missing = lappend(missing, lfirst(lc));
	}
	if (missing == NIL)
		return;
	loading = begin_reading(owned);
	owned->fs->placement->only_small = owned->channel != RA_CHANNEL_LARGE;
	ra_shared_gather(owned->fs, missing, true, owned->snapshot, cache_window, &loading);
	ra_owned_lock(owned);
	ra_ledger_end_loads(owned->ledger);
}

/*
 * Release the lock, and prepare to read rows from the tables.  The new snapshot sees every change that was ignored
 * so far because its window was not cached.
 */
static Loading
begin_reading(RaOwned *owned)
{
	ra_owned_end(owned);
	owned->snapshot = RegisterSnapshotOnOwner(GetLatestSnapshot(), TopTransactionResourceOwner);
	ra_placement_begin(owned->fs, RA_FOR_ANY_ROW);
	owned->fs->placement->bulk = owned->channel > RA_CHANNEL_LOAD;
	return (Loading) {owned, owned->outage, owned->down};
}

/*
 * Take the lock again, and apply the logged changes with event times up to "upper" to the window that has been
 * read.  Returns RA_REQUEST_DONE if the result may be cached.
 */
static RaRequestStatus
end_reading(Loading *loading, const RaRequestGroup *group, RaWindow **window, int64 upper)
{
	RaOwned    *owned = loading->owned;
	const RaEntity *entity = &owned->fs->entities[entity_of(owned, group)];
	List	   *logged;
	ListCell   *lc;

	ra_owned_lock(owned);
	if (owned->outage != loading->outage ||
		!ra_ledger_logged(owned->ledger, id_of(owned, group), entity, &logged))
		return RA_REQUEST_WAIT;
	foreach(lc, owned->fs->placement->missing)
	{
		if (!ra_has_name(loading->down, lfirst(lc)))
			return RA_REQUEST_UNABLE;
	}
	foreach(lc, *window != NULL ? logged : NIL)
	{
		const RaEvent *event = lfirst(lc);
		RaWindow   *next = *window;

		if (event->time > upper)
			continue;
		if (next->past != 0 && event->time <= next->complete_from)
			ra_past_doubt(next, event->time);
		else if (event->values == NULL)
			(void) ra_window_remove(next, &entity->spec, event->time, event->key);
		else if ((next = ra_window_append(next, &entity->spec, event)) == NULL)
			return RA_REQUEST_UNABLE;
		*window = next;
	}
	return RA_REQUEST_DONE;
}

/* Cache a window that has been read, or a note that it does not fit */
static void
cache_window(RaFeatureSet *fs, const RaRequestGroup *group, const RaRebuild *result, void *arg)
{
	RaOwned    *owned = ((Loading *) arg)->owned;
	RaWindow  **window = &unconstify(RaRebuild *, result)->window;
	RaWindow   *none = NULL;
	RaRequestStatus status = end_reading(arg, group, result->wide ? &none : window, PG_INT64_MAX);
	int			e = entity_of(owned, group);
	bool		too_large = (*window)->size > ra_cache_max_window();

	if (status == RA_REQUEST_DONE && result->unread)
		ra_ledger_note_large(owned->ledger, id_of(owned, group));
	else if (status == RA_REQUEST_DONE &&
			 !ra_cache_put(writable_instance(owned, e, owned->outage != 0), group->hash,
						   too_large ? ra_window_empty(&fs->entities[e].spec, group->last) :
						   *window,
						   result->wide || too_large))
		status = RA_REQUEST_UNABLE;
	if (status != RA_REQUEST_DONE)
		ra_set_status(group, status);
	ra_owned_unlock(owned);
}

/* Read a bucket of a window from all nodes (RaWindowSource.read_bucket).  On failure, RaOwnedWindow.status says why. */
static RaWindow *
read_bucket(RaWindowSource *source, const RaLack *lack)
{
	RaOwnedWindow *window = (RaOwnedWindow *) source;
	RaOwned    *owned = window->owned;
	RaRebuild	rebuild = {window->group->values, lack->from, .events = lack->events};
	Loading		loading;

	window->status = RA_REQUEST_LOAD;
	if (owned->channel < RA_CHANNEL_LOAD)
		return NULL;
	window->status = RA_REQUEST_WAIT;
	if (owned->outage != 0 && presence(owned, window->group, owned->whole) == PRESENT)
	{
		make_partial(owned, window->group);
		return NULL;
	}
	if (!ra_ledger_begin_load(owned->ledger, window->id))
		return NULL;
	loading = begin_reading(owned);
	ra_rebuild(owned->fs, entity_of(owned, window->group), &rebuild, lack->to, owned->snapshot,
			   NULL);
	window->status = end_reading(&loading, window->group, &rebuild.window, lack->to);
	ra_ledger_end_loads(owned->ledger);
	return window->status == RA_REQUEST_DONE && !rebuild.wide ? rebuild.window : NULL;
}

/* Move a window to the instance for partial windows, since a bucket that is read during an outage lacks rows */
static void
make_partial(RaOwned *owned, const RaRequestGroup *group)
{
	int			e = entity_of(owned, group);
	uint32		change;
	RaWindow   *copy = ra_cache_copy(owned->whole[e], group->hash, &change);

	ra_cache_drop(owned->whole[e], group->hash);
	if (copy != NULL)
		(void) ra_cache_replace(writable_instance(owned, e, true), group->hash, copy, false);
}
