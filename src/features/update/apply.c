/*
 * apply.c
 *	  A batch's events and the windows of their entities.
 *
 * 1. Every event is applied in order of arrival to the windows that the cache has: to their single
 *    events here, to aggregates of older ones in older.c.  Many late events of one window are put
 *    in at once (late.c).  Applying puts an event behind the others of its time, unless the window
 *    sorts these by key (peers.c).
 * 2. An UPDATE is put behind the others as well, but did not arrive.  If there are any, the rows
 *    that did are put behind them once more.
 * 3. Windows that scored events need, and that the cache lacks or does not hold far enough back,
 *    were noted on the way.  They are read from the table (missing.c).  So are some that only
 *    screens need; see should_load().  The window of an entity that is known to be new is not read,
 *    but begun in step 1 (ra_cache_latest_uncached()).
 *
 * Afterwards each window is what the table holds as of the batch's snapshot, in order of arrival,
 * whether it came from the cache or not.
 */
#include "postgres.h"

#include "access/transam.h"
#include "port/pg_bitutils.h"
#include "utils/memutils.h"
#include "utils/timestamp.h"

#include "features/cache/invariants.h"
#include "features/define/placement.h"
#include "features/update/apply.h"
#include "features/update/disorder.h"
#include "features/update/late.h"
#include "features/update/missing.h"
#include "features/update/older.h"
#include "runtime/shmem.h"

/* How many events ahead memory is fetched */
#define PREFETCH_EVENT 16
#define PREFETCH_IDS 12
#define PREFETCH_CHAIN 8
#define PREFETCH_ENTRY 4

/* A window that no rule has needed is loaded after this many events */
#define FREQUENT_EVENTS 32

/* What a change is part of */
typedef enum Purpose
{
	CHANGED,
	SCORED,						/* the event reads the window that it goes into */
	SCREENED,					/* only its screen has read it */
	UNREAD,						/* no rule has needed it */
	REORDERED					/* it is there already */
} Purpose;

static bool was_followed(const RaFeed *feed, int entity);
static const char *describe_rows(const RaEntity *entity);
static void begin_batch(RaFeed *feed, Snapshot snapshot, RaSkipEvent skip);
static bool is_update(const RaBatchEvent *event);
static bool may_fit_again(const RaEntity *entity, const RaWindow *window, int64 time);
static Purpose purpose_of(const RaBatchEvent *event, int entity);
static bool should_load(const RaFeed *feed, int entity, RaEntityHash hash, Purpose purpose);
static bool was_missed_before(RaInstance instance, RaEntityHash hash);
static bool is_frequent(RaEntityHash hash);
static void note_foreign(RaFeed *feed, RaBatchEvent *event);
static void apply_in_order(RaFeed *feed, int n);
static bool apply_by_window(RaFeed *feed, int n);
static void prefetch_entity(RaFeed *feed, int e, int n);
static void apply_event(RaFeed *feed, int n, const RaBatchEvent *event);
static void apply_arrival(RaFeed *feed, RaBatchEvent *event);
static void apply_remove(RaFeed *feed, int n, RaEntityId id, const RaRow *row);
static void apply_add(RaFeed *feed, int n, const RaBatchEvent *event, Purpose purpose);
static bool start_empty_window(RaFeed *feed, int n, RaEntityHash hash, const RaEvent *event,
							   Purpose purpose);
static void note_uncached(RaFeed *feed, int n);
static void note_incomplete(RaFeed *feed, int n, const RaBatchEvent *event, bool folded,
							int64 newest);
static void make_wide(RaFeed *feed, int n, RaEntityHash hash, int64 time);

void
ra_apply_instances(RaFeed *feed)
{
	RaFeatureSet  *fs = feed->fs;
	int			n = fs ? fs->nentities : 0;
	RaInstance *instances = MemoryContextAllocZero(TopMemoryContext, Max(n, 1) * sizeof(RaInstance));
	uint64	   *hashes = MemoryContextAllocZero(TopMemoryContext, Max(n, 1) * sizeof(uint64));
	uint64	   *stamps = MemoryContextAlloc(TopMemoryContext,
											(fs ? fs->nfeatures + 1 : 1) * sizeof(uint64));
	uint64		latest = U64FromFullTransactionId(ReadNextFullTransactionId()) - 1;
	int			i,
				k;

	Assert(ra_is_worker_of(feed->stream_id));
	if (fs == NULL || !ra_has_shared(fs))
		ra_cache_end_owned(feed->stream_id);

	/* keep what is defined as before, end what is not, begin what is new */
	for (i = 0; i < n; i++)
	{
		hashes[i] = fs->entities[i].layout_hash;
		for (k = 0; k < feed->nentities; k++)
		{
			if (feed->layout_hashes[k] == hashes[i] && feed->instances[k].serial != 0 &&
				was_followed(feed, i))
			{
				instances[i] = feed->instances[k];
				feed->instances[k].serial = 0;
			}
		}
	}
	for (k = 0; k < feed->nentities; k++)
		ra_cache_end_instance(feed->instances[k]);
	for (i = 0; i < n; i++)
	{
		if (instances[i].serial == 0)
			instances[i] = ra_cache_begin_instance(hashes[i], feed->stream_id,
												   ra_instance_label(&fs->entities[i]), latest);
		ra_cache_confirm(instances[i], fs->version, fs->version > feed->version + 1 ? latest : 0);
	}
	if (feed->instances)
	{
		pfree(feed->instances);
		pfree(feed->layout_hashes);
		pfree(feed->stamps);
	}
	feed->instances = instances;
	feed->layout_hashes = hashes;
	feed->nentities = n;
	feed->stamps = stamps;
	feed->version = fs ? fs->version : 0;
	for (feed->nstamps = 0; fs && feed->nstamps < fs->nfeatures; feed->nstamps++)
		stamps[feed->nstamps] = fs->features[feed->nstamps].stamp;
}

/*
 * Have the windows of an entity had all changes since the last rule set?  Under versions that we
 * have not seen, an UPDATE may have been no event, unless a feature has kept its column in use.
 */
static bool
was_followed(const RaFeed *feed, int entity)
{
	const RaFeatureSet *fs = feed->fs;
	const RaWindowSpec *spec = &fs->entities[entity].spec;
	uint64		kept = 0;

	if (fs->version <= feed->version + 1)
		return true;
	for (const RaFeature *feature = fs->features; feature < fs->features + fs->nfeatures; feature++)
	{
		for (int k = 0; k < feed->nstamps && fs->lookups[feature->lookup].entity == entity; k++)
		{
			if (feed->stamps[k] != feature->stamp)
				continue;
			kept |= UINT64CONST(1) << feature->measure;
			if (feature->function == RA_AGG_LAG)
				kept |= UINT64CONST(1) << feature->which;
			if (feature->since >= 0)
				kept |= UINT64CONST(1) << feature->since;
		}
	}

	/* the features of a source's entity have no measures here */
	if (fs->entities[entity].source != NULL)
		return kept != 0;

	/* the key's columns are always in use */
	return pg_popcount64(kept) + spec->ordered == spec->nmeasures;
}

void
ra_apply_forget(RaFeed *feed)
{
	ra_cache_end_owned(feed->stream_id);
	for (int i = 0; i < feed->nentities; i++)
		ra_apply_renew(feed, i);
}

void
ra_apply_forget_referencing(RaFeed *feed, uint32 references)
{
	for (int i = 0; i < feed->nentities; i++)
	{
		if ((feed->fs->entities[i].references & references) != 0)
			ra_apply_renew(feed, i);
	}
}

void
ra_apply_renew(RaFeed *feed, int entity)
{
	uint64		noted_elsewhere = ra_cache_noted_elsewhere(feed->instances[entity]);

	Assert(ra_is_worker_of(feed->stream_id));
	ra_cache_end_instance(feed->instances[entity]);
	feed->instances[entity] = ra_cache_begin_instance(feed->layout_hashes[entity], feed->stream_id,
													  ra_instance_label(&feed->fs->entities[entity]),
													  noted_elsewhere);
	ra_cache_confirm(feed->instances[entity], feed->version, 0);
}

/* Return the entity's columns, and which of its rows the windows hold */
static const char *
describe_rows(const RaEntity *entity)
{
	if (entity->delay > 0)
		return psprintf("%s (%s%.15g s before)", entity->label,
						entity->counts == RA_COUNTS_STORED ? "" :
						entity->counts == RA_COUNTS_ALL ? "all, " : "refused, ",
						(double) entity->delay / USECS_PER_SEC);
	if (entity->spec.earliest > 0)
		return psprintf("%s (first)", entity->label);
	switch (entity->counts)
	{
		case RA_COUNTS_STORED:
			break;
		case RA_COUNTS_REFUSED:
			return psprintf("%s (refused)", entity->label);
		case RA_COUNTS_ALL:
			return psprintf("%s (all)", entity->label);
	}
	return entity->label;
}

const char *
ra_instance_label(const RaEntity *entity)
{
	return psprintf("%s%s%s", describe_rows(entity), entity->is_short ? " (short)" : "",
					entity->unscreened ? " (unscreened)" : "");
}

void
ra_apply(RaFeed *feed, Snapshot snapshot, RaSkipEvent skip)
{
	begin_batch(feed, snapshot, skip);
	ra_disorder_note(feed);
	for (int n = 0; n < feed->nentities; n++)
	{
		if (feed->fs->entities[n].shared)
			continue;			/* the owners keep its windows */
		if (!ra_feed_clusters(feed, n) || !apply_by_window(feed, n))
			apply_in_order(feed, n);
	}
	for (int e = 0; e < feed->nevents; e++)
		note_foreign(feed, &feed->events[e]);
	ra_late_merge(feed);
	for (int e = 0; e < feed->nevents && feed->any_update; e++)
		apply_arrival(feed, &feed->events[e]);
	ra_missing_read(feed);
	for (int n = 0; n < feed->nentities; n++)
	{
		if (feed->unsure[n])
			note_uncached(feed, n);
	}
}

void
ra_apply_prefetch(RaFeed *feed, int e)
{
	for (int n = 0; n < feed->nentities; n++)
		prefetch_entity(feed, e, n);
}

static void
begin_batch(RaFeed *feed, Snapshot snapshot, RaSkipEvent skip)
{
	feed->cxt = CurrentMemoryContext;
	feed->snapshot = snapshot;
	feed->skip = skip;
	feed->oldest_scored = PG_INT64_MAX;
	feed->has_room = ra_cache_has_room();
	feed->unsure = palloc0(feed->nentities);
	feed->any_update = false;
	feed->nlate = 0;
	feed->by_time = NULL;
	feed->missing = NULL;
	feed->late = NULL;
	feed->reread = NULL;
	feed->peers = NULL;
	for (int e = 0; e < feed->nevents; e++)
	{
		const RaBatchEvent *event = &feed->events[e];

		if (event->score)
			feed->oldest_scored = Min(feed->oldest_scored, event->row.time);
		feed->any_update |= is_update(event);
		feed->told = Max(feed->told, event->xid + 1);
	}

	/* rows that were read back have what later transactions have made of them */
	if (feed->settled)
		feed->told = Max(feed->told, ra_as_of(snapshot).next);
}

static bool
is_update(const RaBatchEvent *event)
{
	return event->usable && (event->op == RA_OP_UPDATE ||
							 (event->op == RA_OP_INSERT && !event->arrived));
}

/*
 * An entity has no window because of numbers that don't fit one.  May the last known of them
 * have left, as seen from an event at time?
 */
static bool
may_fit_again(const RaEntity *entity, const RaWindow *window, int64 time)
{
	return ra_kept_from(entity, time) >= window->complete_from;
}

/* Return why a scored event needs its window of an entity */
static Purpose
purpose_of(const RaBatchEvent *event, int entity)
{
	if (ra_reads_entity(event, entity))
		return SCORED;
	return event->reads[entity] == RA_SCREEN_HAS_READ ? SCREENED : UNREAD;
}

/*
 * Decide whether to load a missing window.  When the cache is full, most entities are evicted before
 * they pay again, so one that the worker does not need itself has to be missed twice.
 */
static bool
should_load(const RaFeed *feed, int entity, RaEntityHash hash, Purpose purpose)
{
	if (purpose != SCREENED)
		return purpose == SCORED || (purpose == UNREAD && is_frequent(hash));
	if (feed->has_room || was_missed_before(feed->instances[entity], hash))
		return true;
	ra_cache_note_miss(feed->instances[entity], hash, true);
	return false;
}

/* Remember a miss, for about as long as the default cache would keep the window */
static bool
was_missed_before(RaInstance instance, RaEntityHash hash)
{
	static uint16 tags[1 << 17];
	uint16	   *tag = &tags[(hash.h[0] + instance.serial) % lengthof(tags)];
	uint16		before = *tag;

	*tag = (uint16) hash.h[1] | 1;
	return *tag == before;
}

/*
 * Count an event of a window that is missing and not needed, and return whether to load it anyway.
 * The window of a busy entity could take too long for the first screen that does need it.
 */
static bool
is_frequent(RaEntityHash hash)
{
	static struct
	{
		uint32		tag;
		uint32		events;
	}			counts[4096], *count;

	count = &counts[hash.h[0] % lengthof(counts)];
	if (count->tag != (uint32) hash.h[1])
		count->events = 0;
	count->tag = (uint32) hash.h[1];
	return ++count->events % FREQUENT_EVENTS == 0;
}

/*
 * Windows that an event reads without being in them: those of other lookups.  Who was refused may
 * try again, so all that he reads is kept at hand.
 */
static void
note_foreign(RaFeed *feed, RaBatchEvent *event)
{
	RaFeatureSet  *fs = feed->fs;
	int			l;

	if (!event->score)
		return;
	for (l = 0; l < fs->nlookups; l++)
	{
		RaLookup   *lookup = &fs->lookups[l];
		RaEntityId	id = event->lookups[l];
		RaWindow   *window;
		bool		present;
		bool		wide;

		if ((lookup->own && !event->refused) || !id.present || fs->entities[lookup->entity].shared)
			continue;
		window = ra_cache_lock(feed->instances[lookup->entity], id.hash, RA_CACHE_READ, &wide);
		if (window == NULL)
			present = false;
		else if (wide)
			present = !may_fit_again(&fs->entities[lookup->entity], window, event->row.time);
		else
			present = ra_past_from(window) <= ra_needed_from(&fs->entities[lookup->entity],
															 event->row.time);
		ra_cache_unlock(feed->instances[lookup->entity], id.hash);
		if (!present && should_load(feed, lookup->entity, id.hash, purpose_of(event, lookup->entity)))
			ra_missing_note(feed, lookup->entity, id.hash, &lookup->columns, &event->row,
							event->row.time);
	}
}

static void
apply_in_order(RaFeed *feed, int n)
{
	for (int e = feed->forgotten; e < feed->nevents; e++)
	{
		prefetch_entity(feed, e, n);
		if (feed->events[e].usable)
			apply_event(feed, n, &feed->events[e]);
	}
}

/* False: an event concerns two windows, and nothing was done */
static bool
apply_by_window(RaFeed *feed, int n)
{
	RaBatchEvent **events = MemoryContextAllocHuge(feed->cxt,
												   feed->nevents * sizeof(RaBatchEvent *));
	int			count = 0;

	for (int e = feed->forgotten; e < feed->nevents; e++)
	{
		RaBatchEvent *event = &feed->events[e];

		if (!event->usable)
			continue;
		if (event->op == RA_OP_UPDATE && event->old_ids[n].present &&
			!(event->ids[n].present && ra_same_entity(event->old_ids[n].hash, event->ids[n].hash)))
			return false;
		events[count++] = event;
	}
	ra_feed_cluster(events, count, false, n);
	for (int i = 0; i < count; i++)
	{
		ra_feed_prefetch(feed, events, i, count, n, -1);
		apply_event(feed, n, events[i]);
	}
	pfree((void *) events);
	return true;
}

/* Prefetch the cache entries of the events after event number e */
static void
prefetch_entity(RaFeed *feed, int e, int n)
{
	if (e + PREFETCH_EVENT < feed->nevents)
		__builtin_prefetch(&feed->events[e + PREFETCH_EVENT].ids);
	if (e + PREFETCH_IDS < feed->nevents)
		__builtin_prefetch(feed->events[e + PREFETCH_IDS].ids);
	if (e + PREFETCH_CHAIN < feed->nevents)
	{
		RaEntityId *id = &feed->events[e + PREFETCH_CHAIN].ids[n];

		if (id->present)
			ra_cache_prefetch_chain(feed->instances[n], id->hash);
	}
	if (e + PREFETCH_ENTRY < feed->nevents)
	{
		RaEntityId *id = &feed->events[e + PREFETCH_ENTRY].ids[n];

		if (id->present)
			ra_cache_prefetch_entry(feed->instances[n], id->hash);
	}
}

/* Bring the event's windows of entity definition n up to date */
static void
apply_event(RaFeed *feed, int n, const RaBatchEvent *event)
{
	/* screens must not see an outdated version while its correction waits at the batch's end */
	if (event->op == RA_OP_UPDATE && event->gone && ra_is_replaced(event, n))
		return;
	if (event->op == RA_OP_UPDATE || event->row.time <= ra_cache_past_until)
		ra_older_apply(feed, n, event);
	if (event->op == RA_OP_UPDATE && event->old.timed && !ra_is_replaced(event, n))
		apply_remove(feed, n, event->old_ids[n], &event->old);
	if (!event->row.timed)
		return;
	if (event->op == RA_OP_DELETE)
		apply_remove(feed, n, event->ids[n], &event->row);
	else
		apply_add(feed, n, event, !event->score || !feed->fs->entities[n].read_own ? CHANGED :
				  purpose_of(event, n));
}

/* A new row, as it is by now, goes behind all others of its time so far */
static void
apply_arrival(RaFeed *feed, RaBatchEvent *event)
{
	const RaBatchEvent *latest = ra_latest_version(feed, event);

	if (!ra_has_arrived(event) || event - feed->events < feed->forgotten || latest->gone ||
		!latest->row.timed)
		return;
	for (int n = 0; n < feed->nentities; n++)
	{
		if (latest->row.time <= ra_cache_past_until && latest->measures[n] != NULL)
			ra_older_arrive(feed, n, latest);
		apply_add(feed, n, latest, REORDERED);
	}
}

static void
apply_remove(RaFeed *feed, int n, RaEntityId id, const RaRow *row)
{
	const RaWindowSpec *spec = &feed->fs->entities[n].spec;
	RaEvent		event = {row->time, row->key, NULL};
	RaMoved		moved = {0};
	RaWindow   *window;
	bool		wide;

	if (!id.present)
		return;
	if (ra_late_collects(feed, n, id.hash))
	{
		ra_late_collect(feed, n, id.hash, &event);
		return;
	}
	window = ra_cache_lock(feed->instances[n], id.hash, RA_CACHE_WRITE, &wide);
	if (window && !wide && ra_window_remove(window, spec, row->time, row->key))
		moved = ra_late_moved(window, spec, row->time, false);
	ra_cache_unlock(feed->instances[n], id.hash);
	ra_late_note(feed, n, id.hash, moved);
}

/*
 * Put the event's row into its window of entity n.  If a number of it is too large, the entity is
 * computed from the table from now on.
 */
static void
apply_add(RaFeed *feed, int n, const RaBatchEvent *added, Purpose purpose)
{
	RaEntity   *entity = &feed->fs->entities[n];
	RaInstance	instance = feed->instances[n];
	RaEntityHash hash = added->ids[n].hash;
	RaEvent		event = {added->row.time, added->row.key, added->measures[n]};
	bool		collected;

	if (!added->ids[n].present)
		return;
	collected = event.values != NULL && ra_late_collects(feed, n, hash);
	if (collected)
	{
		ra_late_collect(feed, n, hash, &event);
		feed->unsure[n] = true;
	}

	for (int attempt = 0; attempt < 2; attempt++)
	{
		RaWindowResult result = event.values != NULL ? RA_WINDOW_OLD : RA_WINDOW_RANGE;
		RaMoved		moved = {0};
		int64		newest = event.time;
		int64		horizon = 0;
		RaFolding	folding;
		bool		incomplete;
		bool		folded;
		bool		wide;
		RaWindow   *window = ra_cache_lock(instance, hash, RA_CACHE_WRITE, &wide);

		if (window == NULL || wide)
		{
			incomplete = window == NULL || may_fit_again(entity, window, event.time);
			if (window && event.values == NULL)
				window->complete_from = Max(window->complete_from, event.time);
			ra_cache_unlock(instance, hash);
			if (window == NULL && start_empty_window(feed, n, hash, &event, purpose))
				return;
			if (incomplete && should_load(feed, n, hash, purpose))
				note_incomplete(feed, n, added, false, newest);
			return;
		}
		incomplete = ra_past_from(window) > ra_needed_from(entity, event.time);
		folded = window->past != 0;
		if (event.values != NULL && !collected)
			result = ra_window_add(window, &entity->spec, &event);
		if ((result == RA_WINDOW_OK || result == RA_WINDOW_REPLACED) && purpose != REORDERED)
			moved = ra_late_moved(window, &entity->spec, event.time, result == RA_WINDOW_REPLACED);
		if (window->count > 0)
			newest = Max(newest, ra_window_time(window, window->count - 1));
		if (result == RA_WINDOW_FULL || result == RA_WINDOW_RANGE)
			horizon = ra_feed_horizon(feed, entity, newest, &folding);

		/* numbers may fit without those that no feature needs any more */
		if (result == RA_WINDOW_RANGE && event.values != NULL &&
			ra_window_trim(window, &entity->spec, horizon) > 0)
			result = ra_window_add(window, &entity->spec, &event);

		/* a window of the first events accepts a later one without keeping it */
		Assert((result != RA_WINDOW_OK && result != RA_WINDOW_REPLACED) ||
			   entity->spec.earliest > 0 || ra_window_find(window, event.time, event.key) >= 0);
		ra_cache_unlock(instance, hash);

		if (incomplete && (purpose == SCORED || purpose == SCREENED))
			note_incomplete(feed, n, added, folded, newest);
		feed->nlate += moved.behind > 0 && added->score;
		ra_late_note(feed, n, hash, moved);
		if (result == RA_WINDOW_RANGE)
			make_wide(feed, n, hash, event.time);
		if (result != RA_WINDOW_FULL ||
			!ra_cache_grow(instance, hash, &entity->spec, &event, horizon,
						   ra_needed_from(entity, horizon), &folding))
			return;
	}

	/* screens that have lent the window their rows have used up the new room, so it would lack this event */
	ra_cache_drop(instance, hash);
}

/*
 * Make a window of just this event, if the entity is known to have no other row that it would need.
 * Returns false if the event is in no window.
 */
static bool
start_empty_window(RaFeed *feed, int n, RaEntityHash hash, const RaEvent *event, Purpose purpose)
{
	const RaEntity *entity = &feed->fs->entities[n];
	int64		since = feed->unsure[n] ? PG_INT64_MAX : ra_cache_latest_uncached(feed->instances[n]);
	RaWindow   *window = NULL;
	bool		cached;

	if (event->time <= since && since != PG_INT64_MAX)
		return false;
	if (since <= ra_needed_from(entity, event->time) && event->values != NULL &&
		(purpose == SCORED || purpose == SCREENED || feed->has_room))
		window = ra_window_append(ra_window_empty(&entity->spec,
												  Max(since, ra_kept_from(entity, event->time))),
								  &entity->spec, event);
	cached = window != NULL && ra_cache_put_new(feed->instances[n], hash, window);
	if (window != NULL)
		pfree(window);
	feed->unsure[n] |= !cached;
	return cached;
}

/* Tell an instance of the batch's events that have ended up in no window */
static void
note_uncached(RaFeed *feed, int n)
{
	int64		latest = PG_INT64_MIN;

	for (int e = feed->nevents - 1; e >= 0; e--)
	{
		const RaBatchEvent *event = &feed->events[e];

		if (event->usable && event->row.timed && event->row.time > latest &&
			event->ids[n].present && !ra_cache_has(feed->instances[n], event->ids[n].hash))
			latest = event->row.time;
	}
	ra_cache_note_uncached(feed->instances[n], latest);
}

/* The window that a scored event is in isn't there, or doesn't go far enough back */
static void
note_incomplete(RaFeed *feed, int n, const RaBatchEvent *event, bool folded, int64 newest)
{
	const RaEntity *entity = &feed->fs->entities[n];

	/* what has many events is read once for all that are late by less than its length */
	ra_missing_note(feed, n, event->ids[n].hash, &entity->columns, &event->row,
					folded ? Min(event->row.time, ra_needed_from(entity, newest))
					: event->row.time);
}

/* The entity has a number of that time that no window can hold */
static void
make_wide(RaFeed *feed, int n, RaEntityHash hash, int64 time)
{
	RaWindow   *empty = ra_window_empty(&feed->fs->entities[n].spec, time);

	(void) ra_cache_put(feed->instances[n], hash, empty, true);
	pfree(empty);
}
