/*
 * apply.c
 *	  A batch's events and the windows of their entities.
 *
 * Every event is applied in order of arrival to the windows that the cache has.
 * Those that scored events need and the cache lacks, or does not hold far enough
 * back, are noted on the way, rebuilt from the table under the batch's snapshot,
 * all at once, and the events are applied to them too.  Applying is idempotent (an event that
 * the rebuild has read already is found by its key), and puts an event behind
 * the others of its time; so afterwards each window is what the table holds as of the
 * snapshot, in order of arrival, whether it came from the cache or not.  An UPDATE is
 * put behind the others as well, but did not arrive: if there are any, the rows that
 * did are put behind them once more.
 *
 * A window that doesn't fit the cache lives in the batch's memory.  One that was
 * evicted between applying and scoring is made again there.
 */
#include "postgres.h"

#include "access/transam.h"
#include "access/xact.h"
#include "common/hashfn.h"
#include "executor/executor.h"
#include "miscadmin.h"
#include "utils/hsearch.h"
#include "utils/memutils.h"

#include "capture/capture.h"
#include "features/apply.h"
#include "features/trial.h"
#include "shmem.h"

/* How many events ahead memory is fetched */
#define PREFETCH_EVENT 16
#define PREFETCH_IDS 12
#define PREFETCH_CHAIN 8
#define PREFETCH_ENTRY 4
#define PREFETCH_WINDOW 2
#define PREFETCH_VALUES 1

/*
 * A late event moves all that stand behind it.  When so many have been moved for each that the
 * window has, in one batch, reading it anew costs less; moves of fewer than that are not counted.
 */
#define MOVES_PER_EVENT 200
#define FEW_MOVES		1024

/* A window of this batch, rebuilt */
typedef struct LocalKey
{
	uint64		h[2];
	int32		stream_id;
	int32		entity;
} LocalKey;

typedef struct LocalWindow
{
	LocalKey	key;
	int			rebuild;		/* index while being collected */
	RaWindow   *window;			/* NULL: it is in the cache */
	bool		wide;
} LocalWindow;

/* How many events a batch has moved in a window */
typedef struct Moves
{
	LocalKey	key;
	uint64		n;
} Moves;

static HTAB *moves = NULL;		/* of the stream being processed; NULL: none yet */

/*
 * Events that a late one has needed one by one, while the window has aggregates of them.  Others of
 * the batch may be as late.
 */
static struct
{
	LocalKey	key;
	int64		from;
	int64		to;
	RaWindow   *window;			/* NULL: there was none yet */
} reread;

/* The event whose features are being computed */
static RaFeed *scored_feed;
static RaBatchEvent *scored_event;
static Snapshot scored_snapshot;

/* Windows to rebuild, of one entity definition */
typedef struct Missing
{
	int			n;
	int			nalloc;
	RaRebuild  *rebuilds;
	LocalWindow **windows;
	bool		read_own;		/* events read the windows that they are in */
} Missing;

/* Aggregates of older events that this transaction has changed */
typedef struct Changed
{
	RaInstance	instance;
	RaEntityHash hash;
	int64		time;
} Changed;

static Changed *changed = NULL;
static int	nchanged = 0;
static int	changed_alloc = 0;

static Missing *missing;		/* by entity */
static HTAB *locals = NULL;		/* of the stream being processed; NULL: none so far */
static MemoryContext locals_cxt;

/* Time of the oldest event that the batch scores: nothing it needs may expire */
static int64 oldest_scored;
/* Events that the snapshot sees but that belong to a later batch of the tick */
static RaSkipEvent skip_event;
/* Does the batch change rows, so that new ones have to be put behind these again? */
static bool any_update;
/* May windows that grow be folded? */
static bool may_fold;

static uint32 later_peers(const RaLookUp *look, int lookup, const RaWindow *window);
static Snapshot batch_snapshot(const RaLookUp *look);
static RaWindow *make_window(const RaLookUp *look, int lookup, int64 needed);
static RaWindow *read_events(const RaLookUp *look, int lookup, int64 from, int64 to);
static RaWindow *read_each(const RaLookUp *look, int lookup, int64 from, int64 to);
static void note_made(const RaLookUp *look, int lookup, const RaWindow *window, RaWindow *next);
static Datum *entity_values(RaFeatureSet *fs, const RaColumns *columns, const RaRow *row);
static RaSkipVerdict skip_later_peer(int32 stream_id, uint64 key, TransactionId xmin);
static void note_missing(RaFeed *feed, int n, const RaColumns *columns, RaEntityId id,
						 const RaRow *row, int64 time);
static void count_moves(RaFeed *feed, int n, RaEntityId id, const RaRow *row, uint32 moved,
						uint32 events, int64 newest);
static LocalKey local_key(const RaFeed *feed, int entity, RaEntityHash hash);
static void note_foreign(RaFeed *feed, RaBatchEvent *event);
static bool rebuild_missing(RaFeed *feed, Snapshot snapshot);
static void read_windows(RaFeatureSet *fs, int entity, int n, RaRebuild *rebuilds,
						 Snapshot snapshot);
static LocalWindow *local_find(RaFeed *feed, int entity, RaEntityHash hash, bool create,
							   bool *found);
static LocalWindow *local_make(RaFeed *feed, RaBatchEvent *event, int lookup, Snapshot snapshot);
static void prefetch_entities(RaFeed *feed, int e, bool ranges);
static void prefetch_values(RaFeed *feed, const RaBatchEvent *event, int n);
static void apply_event(RaFeed *feed, RaBatchEvent *event, bool rebuilt_only);
static bool is_replaced(const RaBatchEvent *event, int n);
static void apply_past(RaFeed *feed, int n, const RaBatchEvent *event);
static bool is_update(const RaBatchEvent *event);
static void apply_arrival(RaFeed *feed, RaBatchEvent *event);
static bool has_arrived(const RaBatchEvent *event);
static void arrive_in_past(RaFeed *feed, int n, const RaBatchEvent *event);
static bool is_rebuilt(RaFeed *feed, int n, RaEntityId id);
static bool is_past(RaFeed *feed, int n, RaEntityId id, int64 time);
static void change_past(RaFeed *feed, int n, RaEntityId id, const RaBatchEvent *event,
						const RaRow *before, const RaRow *after);
static void note_changed(RaInstance instance, RaEntityHash hash, int64 time);
static void batch_ended(XactEvent event, void *arg);
static uint32 moved_by(const RaWindow *window, int64 time, uint32 *events, int64 *newest);
static void apply_remove(RaFeed *feed, int entity, RaEntityId id, const RaRow *row);
static void apply_add(RaFeed *feed, int entity, RaEntityId id, const RaRow *row,
					  const RaValue *values, bool score);
static void local_apply(RaFeed *feed, LocalWindow *local, const RaBatchEvent *event);
static bool is_local(const LocalWindow *local, RaEntityId id);
static void local_add(RaFeed *feed, LocalWindow *local, const RaEvent *event);
static const char *instance_label(const RaEntity *entity);
static int64 needed_from(const RaEntity *entity, int64 time);
static bool may_fit_again(const RaEntity *entity, const RaWindow *window, int64 time);

void
ra_apply_instances(RaFeed *feed)
{
	RaFeatureSet  *fs = feed->fs;
	int			n = fs ? fs->nentities : 0;
	RaInstance *instances = MemoryContextAllocZero(TopMemoryContext, Max(n, 1) * sizeof(RaInstance));
	uint64	   *hashes = MemoryContextAllocZero(TopMemoryContext, Max(n, 1) * sizeof(uint64));
	uint64		latest = U64FromFullTransactionId(ReadNextFullTransactionId()) - 1;
	int			i,
				k;

	/* keep what is defined as before, end what is not, begin what is new */
	for (i = 0; i < n; i++)
	{
		hashes[i] = fs->entities[i].layout_hash;
		for (k = 0; k < feed->nentities; k++)
		{
			if (feed->layout_hashes[k] == hashes[i] && feed->instances[k].serial != 0)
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
												   instance_label(&fs->entities[i]), latest);
	}
	if (feed->instances)
	{
		pfree(feed->instances);
		pfree(feed->layout_hashes);
	}
	feed->instances = instances;
	feed->layout_hashes = hashes;
	feed->nentities = n;
}

void
ra_apply_forget(RaFeed *feed)
{
	int			i;

	for (i = 0; i < feed->nentities; i++)
	{
		uint64		noted_elsewhere = ra_cache_noted_elsewhere(feed->instances[i]);

		ra_cache_end_instance(feed->instances[i]);
		feed->instances[i] = ra_cache_begin_instance(feed->layout_hashes[i], feed->stream_id,
													 instance_label(&feed->fs->entities[i]),
													 noted_elsewhere);
	}
}

/* As view stat_features shows it */
static const char *
instance_label(const RaEntity *entity)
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

void
ra_apply(RaFeed *feed, Snapshot snapshot, RaSkipEvent skip)
{
	int			e;

	locals = NULL;
	locals_cxt = CurrentMemoryContext;
	moves = NULL;
	reread.window = NULL;
	skip_event = skip;
	oldest_scored = PG_INT64_MAX;
	for (e = 0; e < feed->nevents; e++)
		if (feed->events[e].score)
			oldest_scored = Min(oldest_scored, feed->events[e].row.time);

	missing = palloc0(Max(feed->nentities, 1) * sizeof(Missing));
	for (e = 0; e < feed->fs->nlookups; e++)
		if (feed->fs->lookups[e].own)
			missing[feed->fs->lookups[e].entity].read_own = true;
	may_fold = true;
	for (e = 0; e < feed->nevents; e++)
	{
		prefetch_entities(feed, e, false);
		apply_event(feed, &feed->events[e], false);
		note_foreign(feed, &feed->events[e]);
	}

	/* what a later event takes back must not become a part of aggregates */
	may_fold = false;
	if (rebuild_missing(feed, snapshot))
	{
		for (e = 0; e < feed->nevents; e++)
			apply_event(feed, &feed->events[e], true);
	}

	any_update = false;
	for (e = 0; e < feed->nevents && !any_update; e++)
		any_update = is_update(&feed->events[e]);
	for (e = 0; e < feed->nevents && any_update; e++)
		apply_arrival(feed, &feed->events[e]);
}

void
ra_apply_prefetch(RaFeed *feed, int e)
{
	prefetch_entities(feed, e, true);
}

void
ra_apply_features(RaFeed *feed, RaBatchEvent *event, Snapshot snapshot, RaFeatureResult *results)
{
	RaLookUp	look = {
		.row = &event->row,
		.ids = event->ids,
		.lookups = event->lookups,
		.measures = event->measures,
		.instances = feed->instances,
		.snapshot = batch_snapshot,
		.hints = true,
		.skip = skip_later_peer,
		.later = later_peers,
		.make = make_window,
		.read = read_events,
		.read_each = read_each,
		.made = note_made
	};

	scored_feed = feed;
	scored_event = event;
	scored_snapshot = snapshot;
	ra_features_compute(feed->fs, &look, results);
}

bool
ra_apply_reads_past(RaFeed *feed, const RaBatchEvent *event)
{
	bool		any = false;

	for (int l = 0; ra_cache_any_past && l < feed->fs->nlookups && !any; l++)
	{
		RaInstance	instance = feed->instances[feed->fs->lookups[l].entity];
		const RaWindow *window;
		bool		wide;

		if (!event->lookups[l].present)
			continue;
		window = ra_cache_lock(instance, event->lookups[l].hash, RA_CACHE_READ, &wide);
		any = window != NULL && !wide && window->past != 0;
		ra_cache_unlock(instance, event->lookups[l].hash);
	}
	return any;
}

static Snapshot
batch_snapshot(const RaLookUp *look)
{
	return scored_snapshot;
}

static RaWindow *
make_window(const RaLookUp *look, int lookup, int64 needed)
{
	LocalWindow *local = local_make(scored_feed, scored_event, lookup, scored_snapshot);

	return local->wide ? NULL : local->window;
}

/* Events of the entity that the event at hand looks up; NULL: their numbers don't fit a window */
static RaWindow *
read_events(const RaLookUp *look, int lookup, int64 from, int64 to)
{
	RaFeatureSet *fs = scored_feed->fs;
	const RaRow *row = &scored_event->row;
	int			entity = fs->lookups[lookup].entity;
	RaRebuild	rebuild = {.lower = from};

	rebuild.values = entity_values(fs, &fs->lookups[lookup].columns, row);
	ra_rebuild(fs, entity, 1, &rebuild, to, scored_snapshot, skip_event);
	ra_row_store(fs, row);
	if (rebuild.wide)
		return NULL;

	/* new rows go behind the others of their time, wherever the table has them */
	for (const RaBatchEvent *event = scored_feed->events + scored_feed->forgotten;
		 event < scored_feed->events + scored_feed->nevents && rebuild.window != NULL; event++)
	{
		RaEvent		again = {event->row.time, event->row.key};

		if (!has_arrived(event) || event->row.time <= from || event->row.time > to ||
			!event->ids[entity].present || event->measures[entity] == NULL ||
			event->ids[entity].hash.h[0] != look->lookups[lookup].hash.h[0] ||
			event->ids[entity].hash.h[1] != look->lookups[lookup].hash.h[1] ||
			ra_window_find(rebuild.window, again.time, again.key) < 0)
			continue;
		again.values = event->measures[entity];
		rebuild.window = ra_window_append(rebuild.window, &fs->entities[entity].spec, &again);
	}
	return rebuild.window;
}

/* The same for all late events of the batch: who comes to another time has more read around it */
static RaWindow *
read_each(const RaLookUp *look, int lookup, int64 from, int64 to)
{
	LocalKey	key = local_key(scored_feed, scored_feed->fs->lookups[lookup].entity,
								look->lookups[lookup].hash);
	MemoryContext old;

	if (reread.window != NULL && memcmp(&reread.key, &key, sizeof(key)) == 0)
	{
		if (reread.from <= from && reread.to >= to)
			return reread.window;
		if (from > PG_INT64_MIN / 2 && to < PG_INT64_MAX / 2)
		{
			int64		more = (to - from) / 2;

			from -= more;
			to += more;
		}
		from = Min(from, reread.from);
		to = Max(to, reread.to);
	}
	if (reread.window != NULL)
		pfree(reread.window);
	reread.window = NULL;
	old = MemoryContextSwitchTo(locals_cxt);
	reread.window = read_events(look, lookup, from, to);
	MemoryContextSwitchTo(old);
	reread.key = key;
	reread.from = from;
	reread.to = to;
	return reread.window;
}

static void
note_made(const RaLookUp *look, int lookup, const RaWindow *window, RaWindow *next)
{
	bool		found;
	LocalWindow *local = local_find(scored_feed, scored_feed->fs->lookups[lookup].entity,
									look->lookups[lookup].hash, false, &found);

	/* it may as well be a copy for the event at hand */
	if (local != NULL && local->window == window)
		local->window = next;
}

static Datum *
entity_values(RaFeatureSet *fs, const RaColumns *columns, const RaRow *row)
{
	Datum	   *values = palloc(columns->n * sizeof(Datum));

	for (int i = 0; i < columns->n; i++)
	{
		bool		isnull;

		values[i] = ra_row_value(fs, row, columns->attnos[i], &isnull);
	}
	return values;
}

/*
 * How many of the batch's events behind the one at hand have its time and belong
 * to the entity that it looks up.  (Asked only if the window does not hold the event
 * itself: it is of another entity, or deleted by now.)
 */
static uint32
later_peers(const RaLookUp *look, int lookup, const RaWindow *window)
{
	int			entity = scored_feed->fs->lookups[lookup].entity;
	RaEntityId	id = look->lookups[lookup];
	uint32		hi;
	uint32		n = 0;
	RaBatchEvent *event;

	hi = ra_window_bound(window, scored_event->row.time);
	if (hi == 0 || ra_window_time(window, hi - 1) != scored_event->row.time)
		return 0;
	for (event = scored_event + 1; event < scored_feed->events + scored_feed->nevents; event++)
	{
		if (event->usable && event->arrived && !event->gone && event->row.timed &&
			event->row.time == scored_event->row.time && event->ids[entity].present &&
			event->ids[entity].hash.h[0] == id.hash.h[0] &&
			event->ids[entity].hash.h[1] == id.hash.h[1] &&
			ra_window_find(window, event->row.time, event->row.key) >= 0)
			n++;
	}
	return n;
}

/* Did the event of that key, of the same time as the one at hand, arrive later? */
static RaSkipVerdict
skip_later_peer(int32 stream_id, uint64 key, TransactionId xmin)
{
	RaBatchEvent *event;

	for (event = scored_event + 1; event < scored_feed->events + scored_feed->nevents; event++)
	{
		if (event->arrived && event->row.key == key)
			return RA_SKIP;
	}
	return skip_event ? skip_event(stream_id, key, xmin) : RA_KEEP;
}

/* From when on a window must be complete for an event at time */
static int64
needed_from(const RaEntity *entity, int64 time)
{
	return time < PG_INT64_MIN + entity->max_span ? PG_INT64_MIN : time - entity->max_span;
}

/*
 * What is rebuilt goes back a little further than needed, so that events that
 * arrive late find their window complete.
 */
static int64
rebuild_from(const RaEntity *entity, int64 time)
{
	int64		slack = entity->max_span / 16;
	int64		from = needed_from(entity, time);

	return from < PG_INT64_MIN + slack ? PG_INT64_MIN : from - slack;
}

/*
 * An entity has no window because of numbers that don't fit one.  May the last known of them
 * have left, as seen from an event at time?
 */
static bool
may_fit_again(const RaEntity *entity, const RaWindow *window, int64 time)
{
	return rebuild_from(entity, time) >= window->complete_from;
}

/*
 * A scored event, of that time, needs a window that isn't there, or doesn't go far enough back; row
 * has the entity's values
 */
static void
note_missing(RaFeed *feed, int n, const RaColumns *columns, RaEntityId id, const RaRow *row,
			 int64 time)
{
	RaEntity   *entity = &feed->fs->entities[n];
	Missing    *m = &missing[n];
	LocalWindow *local;
	RaRebuild  *rebuild;
	bool		found;

	local = local_find(feed, n, id.hash, true, &found);
	if (found)
	{
		rebuild = &m->rebuilds[local->rebuild];
		rebuild->lower = Min(rebuild->lower, rebuild_from(entity, time));
		return;
	}

	if (m->n == m->nalloc)
	{
		m->nalloc = m->nalloc ? m->nalloc * 2 : 64;
		m->rebuilds = m->rebuilds ? repalloc_huge(m->rebuilds, m->nalloc * sizeof(RaRebuild))
			: palloc(m->nalloc * sizeof(RaRebuild));
		m->windows = m->windows ? repalloc_huge(m->windows, m->nalloc * sizeof(LocalWindow *))
			: palloc(m->nalloc * sizeof(LocalWindow *));
	}
	local->rebuild = m->n;
	local->window = NULL;
	local->wide = false;
	rebuild = &m->rebuilds[m->n];
	rebuild->lower = rebuild_from(entity, time);
	rebuild->fold = true;
	rebuild->values = entity_values(feed->fs, columns, row);
	m->windows[m->n++] = local;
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

		if ((lookup->own && !event->refused) || !id.present)
			continue;
		window = ra_cache_lock(feed->instances[lookup->entity], id.hash, RA_CACHE_READ, &wide);
		if (window == NULL)
			present = false;
		else if (wide)
			present = !may_fit_again(&fs->entities[lookup->entity], window, event->row.time);
		else
			present = ra_past_from(window) <= needed_from(&fs->entities[lookup->entity],
														  event->row.time);
		ra_cache_unlock(feed->instances[lookup->entity], id.hash);
		if (!present)
			note_missing(feed, lookup->entity, &lookup->columns, id, &event->row,
						 event->row.time);
	}
}

/* Rebuild windows from the stream's table, which the worker's state says meanwhile */
static void
read_windows(RaFeatureSet *fs, int entity, int n, RaRebuild *rebuilds, Snapshot snapshot)
{
	RaDatabase *db = ra_my_database();

	pg_atomic_write_u32(&db->rebuilding, 1);
	ra_rebuild(fs, entity, n, rebuilds, PG_INT64_MAX, snapshot, skip_event);
	pg_atomic_write_u32(&db->rebuilding, 0);	/* after an error: ra_batch_run() */
}

/* Read what is missing; false: nothing was */
static bool
rebuild_missing(RaFeed *feed, Snapshot snapshot)
{
	bool		any = false;
	int			n,
				i;

	for (n = 0; n < feed->nentities; n++)
	{
		Missing    *m = &missing[n];

		if (m->n == 0)
			continue;
		any = true;
		read_windows(feed->fs, n, m->n, m->rebuilds, snapshot);
		for (i = 0; i < m->n; i++)
		{
			LocalWindow *local = m->windows[i];
			RaEntityHash hash = {{local->key.h[0], local->key.h[1]}};

			local->wide = m->rebuilds[i].wide;
			local->window = m->rebuilds[i].window;
			if (!m->rebuilds[i].distant &&
				ra_cache_put(feed->instances[n], hash, m->rebuilds[i].window, local->wide))
			{
				pfree(m->rebuilds[i].window);
				local->window = NULL;
			}
		}
	}
	return any;
}

static LocalKey
local_key(const RaFeed *feed, int entity, RaEntityHash hash)
{
	return (LocalKey) {{hash.h[0], hash.h[1]}, feed->stream_id, entity};
}

static LocalWindow *
local_find(RaFeed *feed, int entity, RaEntityHash hash, bool create, bool *found)
{
	LocalKey	key = local_key(feed, entity, hash);

	/* mostly nothing is rebuilt */
	if (locals == NULL && !create)
	{
		*found = false;
		return NULL;
	}
	if (locals == NULL)
	{
		HASHCTL		ctl = {.keysize = sizeof(LocalKey), .entrysize = sizeof(LocalWindow),
			.hcxt = locals_cxt};

		locals = hash_create("risk_alert windows of a batch", 64, &ctl,
							 HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
	}
	return hash_search(locals, &key, create ? HASH_ENTER : HASH_FIND, found);
}

/* The window that a scored event needs and the cache lacks by now */
static LocalWindow *
local_make(RaFeed *feed, RaBatchEvent *event, int lookup_no, Snapshot snapshot)
{
	RaFeatureSet  *fs = feed->fs;
	RaLookup   *lookup = &fs->lookups[lookup_no];
	RaEntity   *entity = &fs->entities[lookup->entity];
	MemoryContext old = MemoryContextSwitchTo(locals_cxt);
	RaEntityHash hash = event->lookups[lookup_no].hash;
	LocalWindow *local;
	RaRebuild	rebuild;
	bool		found;
	int			e;

	local = local_find(feed, lookup->entity, hash, true, &found);
	if (found && (local->wide ||
				  (local->window &&
				   ra_past_from(local->window) <= needed_from(entity, event->row.time))))
	{
		MemoryContextSwitchTo(old);
		return local;
	}

	rebuild.lower = rebuild_from(entity, event->row.time);
	rebuild.fold = true;
	rebuild.values = entity_values(fs, &lookup->columns, &event->row);
	read_windows(fs, lookup->entity, 1, &rebuild, snapshot);
	local->window = rebuild.window;
	local->wide = rebuild.wide;
	if (!local->wide)
	{
		/* put the batch's own events in order of arrival */
		for (e = feed->forgotten; e < feed->nevents && !local->wide; e++)
			local_apply(feed, local, &feed->events[e]);
		for (e = feed->forgotten; e < feed->nevents && !local->wide && any_update; e++)
		{
			if (feed->events[e].arrived && !feed->events[e].gone)
				local_apply(feed, local, &feed->events[e]);
		}
	}

	/* rebuilding stored other rows: this event's is the one to score */
	ra_row_store(fs, &event->row);
	MemoryContextSwitchTo(old);
	return local;
}

/* Bring a window of this batch up to date */
static void
local_apply(RaFeed *feed, LocalWindow *local, const RaBatchEvent *event)
{
	int			n = local->key.entity;
	RaWindowSpec *spec = &feed->fs->entities[n].spec;
	RaEvent		add;

	if (!event->usable)
		return;
	if (event->op == RA_OP_UPDATE && event->old.timed && is_local(local, event->old_ids[n]))
		ra_window_remove(local->window, spec, event->old.time, event->old.key);
	if (!event->row.timed || !is_local(local, event->ids[n]))
		return;
	if (event->op == RA_OP_DELETE)
		ra_window_remove(local->window, spec, event->row.time, event->row.key);
	else if (event->measures[n] == NULL)
		local->wide = true;
	else
	{
		add.time = event->row.time;
		add.key = event->row.key;
		add.values = event->measures[n];
		local_add(feed, local, &add);
	}
}

static bool
is_local(const LocalWindow *local, RaEntityId id)
{
	return id.present && id.hash.h[0] == local->key.h[0] && id.hash.h[1] == local->key.h[1];
}

/*
 * Fetch ahead what the events behind event number e will need to be applied, or
 * (ranges) to be scored.
 */
static void
prefetch_entities(RaFeed *feed, int e, bool ranges)
{
	int			n;

	if (e + PREFETCH_EVENT < feed->nevents)
		__builtin_prefetch(&feed->events[e + PREFETCH_EVENT].ids);
	if (e + PREFETCH_IDS < feed->nevents)
		__builtin_prefetch(feed->events[e + PREFETCH_IDS].ids);
	for (n = 0; n < feed->nentities; n++)
	{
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
		if (e + PREFETCH_WINDOW < feed->nevents)
		{
			RaEntityId *id = &feed->events[e + PREFETCH_WINDOW].ids[n];

			if (id->present)
				ra_cache_prefetch_window(feed->instances[n], id->hash,
										 &feed->fs->entities[n].spec, ranges);
		}
		if (!ranges && e + PREFETCH_VALUES < feed->nevents && feed->fs->entities[n].has_distinct)
			prefetch_values(feed, &feed->events[e + PREFETCH_VALUES], n);
	}
}

/* Fetch ahead what an event's values will be compared with where they are looked for */
static void
prefetch_values(RaFeed *feed, const RaBatchEvent *event, int n)
{
	RaWindow   *window;
	bool		wide;

	if (!event->usable || event->op == RA_OP_DELETE || !event->row.timed || !event->ids[n].present ||
		event->measures[n] == NULL)
		return;
	window = ra_cache_lock(feed->instances[n], event->ids[n].hash, RA_CACHE_WRITE, &wide);
	if (window && !wide)
		ra_window_prefetch_values(window, &feed->fs->entities[n].spec, event->measures[n]);
	ra_cache_unlock(feed->instances[n], event->ids[n].hash);
}

/* Bring the event's windows up to date; rebuilt_only: those rebuilt just now */
static void
apply_event(RaFeed *feed, RaBatchEvent *event, bool rebuilt_only)
{
	int			n;

	if (!event->usable || event - feed->events < feed->forgotten)
		return;
	for (n = 0; n < feed->nentities; n++)
	{
		if (!rebuilt_only && ra_cache_any_past)
			apply_past(feed, n, event);
		if (event->op == RA_OP_UPDATE && event->old.timed && !is_replaced(event, n) &&
			(!rebuilt_only || is_rebuilt(feed, n, event->old_ids[n])))
			apply_remove(feed, n, event->old_ids[n], &event->old);
		if (!event->row.timed || (rebuilt_only && !is_rebuilt(feed, n, event->ids[n])))
			continue;
		if (event->op == RA_OP_DELETE)
			apply_remove(feed, n, event->ids[n], &event->row);
		else
			apply_add(feed, n, event->ids[n], &event->row, event->measures[n],
					  event->score && !rebuilt_only);
	}
}

/* Does the new row take the old one's place in the entity's window? */
static bool
is_replaced(const RaBatchEvent *event, int n)
{
	RaEntityId	old = event->old_ids[n];
	RaEntityId	new = event->ids[n];

	return event->old.time == event->row.time && event->old.key == event->row.key &&
		event->old.timed && event->row.timed && old.present && new.present &&
		old.hash.h[0] == new.hash.h[0] && old.hash.h[1] == new.hash.h[1];
}

/* Bring the aggregates of older events up to date */
static void
apply_past(RaFeed *feed, int n, const RaBatchEvent *event)
{
	const RaRow *after = event->row.timed && event->op != RA_OP_DELETE ? &event->row : NULL;
	const RaRow *before = NULL;
	RaEntityId	old_id = event->ids[n];
	RaEntityId	id = event->ids[n];

	if (event->op == RA_OP_DELETE && event->row.timed)
		before = &event->row;
	if (event->op == RA_OP_UPDATE && event->old.timed)
	{
		before = &event->old;
		old_id = event->old_ids[n];
	}
	if (before != NULL && !is_past(feed, n, old_id, before->time))
		before = NULL;
	if (after != NULL && !is_past(feed, n, id, after->time))
		after = NULL;
	if (before != NULL && after != NULL && is_replaced(event, n))
		change_past(feed, n, id, event, before, after);
	else
	{
		if (before != NULL)
			change_past(feed, n, old_id, event, before, NULL);
		if (after != NULL)
			change_past(feed, n, id, event, NULL, after);
	}
}

static bool
is_update(const RaBatchEvent *event)
{
	return event->usable && (event->op == RA_OP_UPDATE ||
							 (event->op == RA_OP_INSERT && !event->arrived));
}

/* A new row, as it is by now, goes behind all others of its time so far */
static void
apply_arrival(RaFeed *feed, RaBatchEvent *event)
{
	int			n;

	if (!has_arrived(event) || event - feed->events < feed->forgotten)
		return;
	for (n = 0; n < feed->nentities; n++)
	{
		if (ra_cache_any_past && event->measures[n] != NULL)
			arrive_in_past(feed, n, event);
		apply_add(feed, n, event->ids[n], &event->row, event->measures[n], false);
	}
}

/* Was it a new row, which is still there? */
static bool
has_arrived(const RaBatchEvent *event)
{
	return event->usable && event->arrived && !event->gone && event->row.timed;
}

/* The same among the older events that a large window has at hand */
static void
arrive_in_past(RaFeed *feed, int n, const RaBatchEvent *event)
{
	RaEntityId	id = event->ids[n];
	RaEvent		again = {event->row.time, event->row.key, event->measures[n]};
	RaWindow   *window;
	bool		wide;

	if (!id.present)
		return;
	window = ra_cache_lock(feed->instances[n], id.hash, RA_CACHE_WRITE, &wide);
	if (window != NULL && !wide)
		ra_past_arrive(window, &feed->fs->entities[n].spec, &again);
	ra_cache_unlock(feed->instances[n], id.hash);
}

static bool
is_rebuilt(RaFeed *feed, int n, RaEntityId id)
{
	bool		found;

	return id.present && local_find(feed, n, id.hash, false, &found) != NULL;
}

/* How many events stand behind that time; 0: few.  If not, also how many the window has, and when. */
static uint32
moved_by(const RaWindow *window, int64 time, uint32 *events, int64 *newest)
{
	uint32		moved;

	if (window->count <= FEW_MOVES ||
		time >= ra_window_time(window, window->count - 1 - FEW_MOVES))
		return 0;
	moved = window->count - ra_window_bound(window, time);
	*events = window->count;
	*newest = ra_window_time(window, window->count - 1);
	return moved;
}

/* An event was put among others, or taken out: read the window anew if there are too many of these */
static void
count_moves(RaFeed *feed, int n, RaEntityId id, const RaRow *row, uint32 moved, uint32 events,
			int64 newest)
{
	LocalKey	key = local_key(feed, n, id.hash);
	Moves	   *entry;
	bool		found;

	if (moves == NULL)
	{
		HASHCTL		ctl = {.keysize = sizeof(LocalKey), .entrysize = sizeof(Moves),
			.hcxt = locals_cxt};

		moves = hash_create("risk_alert late events", 16, &ctl,
							HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
	}
	entry = hash_search(moves, &key, HASH_ENTER, &found);
	entry->n = (found ? entry->n : 0) + moved;
	if (entry->n / MOVES_PER_EVENT < events)
		return;
	ra_cache_drop(feed->instances[n], id.hash);
	note_missing(feed, n, &feed->fs->entities[n].columns, id, row, newest);
}

static void
apply_remove(RaFeed *feed, int n, RaEntityId id, const RaRow *row)
{
	RaEntity   *entity = &feed->fs->entities[n];
	LocalWindow *local;
	RaWindow   *window;
	uint32		moved = 0;
	uint32		events = 0;
	int64		newest = 0;
	bool		wide;
	bool		found;

	if (!id.present)
		return;
	window = ra_cache_lock(feed->instances[n], id.hash, RA_CACHE_WRITE, &wide);
	if (window && !wide && ra_window_remove(window, &entity->spec, row->time, row->key))
		moved = moved_by(window, row->time, &events, &newest);
	ra_cache_unlock(feed->instances[n], id.hash);
	if (moved > 0)
		count_moves(feed, n, id, row, moved, events, newest);

	local = local_find(feed, n, id.hash, false, &found);
	if (local && local->window && !local->wide)
		ra_window_remove(local->window, &entity->spec, row->time, row->key);
}

/*
 * Is there more than one window can hold of that time, so that it has aggregates of it?  They take
 * each change once: what was read in this batch has it already.
 */
static bool
is_past(RaFeed *feed, int n, RaEntityId id, int64 time)
{
	const RaWindow *window;
	bool		wide;
	bool		past;

	if (!id.present)
		return false;
	window = ra_cache_lock(feed->instances[n], id.hash, RA_CACHE_WRITE, &wide);
	past = window != NULL && !wide && window->past != 0 && time <= window->complete_from &&
		time > ra_past_from(window);
	ra_cache_unlock(feed->instances[n], id.hash);
	return past;
}

/* An event has changed from one row to another, or from or to none; both of one time */
static void
change_past(RaFeed *feed, int n, RaEntityId id, const RaBatchEvent *event, const RaRow *before,
			const RaRow *after)
{
	RaEntity   *entity = &feed->fs->entities[n];
	const RaRow *row = after != NULL ? after : before;
	RaPastChange change = {.time = row->time, .key = row->key};
	bool		known = !feed->settled && event->scored_row == NULL && !event->again;
	RaWindow   *window;
	bool		wide;
	bool		done = false;

	if (after != NULL)
	{
		change.after = event->measures[n];
		known = known && change.after != NULL;
	}
	if (before != NULL && known)
	{
		RaValue    *values = palloc(entity->spec.nmeasures * sizeof(RaValue));
		RaTrial		trial;

		ra_trial_begin(&trial);
		ra_row_store(feed->fs, before);
		ResetExprContext(feed->fs->econtext);
		known = ra_measure_row(feed->fs, entity, values);
		ra_trial_end(&trial);
		change.before = values;
	}
	if (known)
		change.xid = event->xid;

	/* noted first: for want of memory this may fail, and then nothing must have changed */
	note_changed(feed->instances[n], id.hash, change.time);
	window = ra_cache_lock(feed->instances[n], id.hash, RA_CACHE_WRITE, &wide);
	if (window != NULL && !wide)
		done = ra_past_change(window, &entity->spec, &change);
	ra_cache_unlock(feed->instances[n], id.hash);
	if (!done)
		nchanged--;
}

/* If the batch fails, it comes again, and this change with it */
static void
note_changed(RaInstance instance, RaEntityHash hash, int64 time)
{
	static bool registered = false;

	if (!registered)
	{
		RegisterXactCallback(batch_ended, NULL);
		registered = true;
	}
	if (nchanged == changed_alloc)
	{
		int			n = Max(2 * changed_alloc, 64);

		changed = changed == NULL ? MemoryContextAlloc(TopMemoryContext, n * sizeof(Changed))
			: repalloc_huge(changed, n * sizeof(Changed));
		changed_alloc = n;
	}
	changed[nchanged++] = (Changed) {instance, hash, time};
}

static void
batch_ended(XactEvent event, void *arg)
{
	for (int i = 0; i < nchanged && event == XACT_EVENT_ABORT; i++)
	{
		bool		wide;
		RaWindow   *window = ra_cache_lock(changed[i].instance, changed[i].hash, RA_CACHE_WRITE, &wide);

		if (window != NULL && !wide)
			ra_past_doubt(window, changed[i].time);
		ra_cache_unlock(changed[i].instance, changed[i].hash);
	}
	if (event == XACT_EVENT_ABORT || event == XACT_EVENT_COMMIT)
		nchanged = 0;
}

/*
 * values NULL: too large a number, the entity is computed from the table from
 * now on.  score: the event will be scored, so its window must be there.
 */
static void
apply_add(RaFeed *feed, int n, RaEntityId id, const RaRow *row, const RaValue *values, bool score)
{
	RaEntity   *entity = &feed->fs->entities[n];
	RaInstance	instance = feed->instances[n];
	LocalWindow *local;
	RaEvent		event;
	bool		too_large = values == NULL;
	bool		found;
	int			attempt;

	if (!id.present)
		return;
	event.time = row->time;
	event.key = row->key;
	event.values = values;

	for (attempt = 0; attempt < 2; attempt++)
	{
		RaWindowResult result = RA_WINDOW_OLD;
		RaWindow   *window;
		int64		newest = row->time;
		uint32		moved = 0;
		uint32		events = 0;
		int64		horizon = 0;
		RaFolding	folding;
		bool		incomplete;
		bool		folded;
		bool		wide;

		window = ra_cache_lock(instance, id.hash, RA_CACHE_WRITE, &wide);
		if (window == NULL || wide)
		{
			bool		lacking = window == NULL || may_fit_again(entity, window, row->time);

			if (window && too_large)
				window->complete_from = Max(window->complete_from, row->time);
			ra_cache_unlock(instance, id.hash);
			if (lacking && score && missing[n].read_own)
				note_missing(feed, n, &entity->columns, id, row, row->time);
			break;
		}
		incomplete = ra_past_from(window) > needed_from(entity, row->time);
		folded = window->past != 0;
		if (!too_large)
			result = ra_window_add(window, &entity->spec, &event);
		if (result == RA_WINDOW_OK)
			moved = moved_by(window, row->time, &events, &newest);
		if (window->count > 0)
			newest = Max(newest, ra_window_time(window, window->count - 1));
		/* an event dated in the future must not expire what is current */
		if (result == RA_WINDOW_FULL || result == RA_WINDOW_RANGE)
		{
			newest = Min(newest, GetCurrentTimestamp());
			horizon = rebuild_from(entity, Min(newest, oldest_scored));
			folding = ra_folding(entity, newest,
								 U64FromFullTransactionId(ReadNextFullTransactionId()));
			if (!may_fold)
				folding.events = 0;
		}
		/* numbers may fit without those that no feature needs any more */
		if (result == RA_WINDOW_RANGE && ra_window_trim(window, &entity->spec, horizon) > 0)
			result = ra_window_add(window, &entity->spec, &event);
		ra_cache_unlock(instance, id.hash);
		/* what has many events is read once for all that are late by less than its length */
		if (incomplete && score && missing[n].read_own)
			note_missing(feed, n, &entity->columns, id, row,
						 folded ? Min(row->time, needed_from(entity, newest)) : row->time);
		if (moved > 0)
			count_moves(feed, n, id, row, moved, events, newest);

		if (too_large || result == RA_WINDOW_RANGE)
		{
			Size		size = ra_window_size(&entity->spec, NULL, 0, 0);
			RaWindow   *empty = ra_window_init(palloc(size), &entity->spec, NULL, 0, 0, row->time);

			if (!ra_cache_put(instance, id.hash, empty, true))
				ra_cache_drop(instance, id.hash);
			pfree(empty);
			break;
		}
		if (result != RA_WINDOW_FULL)
			break;
		if (!ra_cache_grow(instance, id.hash, &entity->spec, &event, horizon,
						   needed_from(entity, horizon), &folding))
			break;
	}

	local = local_find(feed, n, id.hash, false, &found);
	if (local && local->window && !local->wide)
	{
		if (too_large)
			local->wide = true;
		else
			local_add(feed, local, &event);
	}
}

static void
local_add(RaFeed *feed, LocalWindow *local, const RaEvent *event)
{
	const RaWindowSpec *spec = &feed->fs->entities[local->key.entity].spec;
	MemoryContext old = MemoryContextSwitchTo(locals_cxt);
	RaWindow   *window = ra_window_append(local->window, spec, event);

	MemoryContextSwitchTo(old);
	if (window != NULL)
		local->window = window;
	else
		local->wide = true;
}
