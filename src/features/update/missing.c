/*
 * missing.c
 *	  Loads the windows that a batch needs and that are not cached.
 *
 * The windows are read from the table with the batch's snapshot, many at once.  Then the batch's
 * events are applied to each.  Applying an event is idempotent (an event that was already read is
 * found by its key), and puts it behind other events of equal time.  So the window ends up the same
 * as if it had been cached.
 *
 * A window that does not fit into the cache, or was evicted between applying and scoring, lives in
 * the batch's private memory.  That memory is limited, too; windows that do not fit there are read
 * again.
 */
#include "postgres.h"

#include "utils/datum.h"
#include "utils/memutils.h"

#include "base/guc.h"
#include "base/stop_point.h"
#include "features/define/placement.h"
#include "features/update/missing.h"
#include "runtime/shmem.h"

/* The batch's private windows may take 1/OWN_SHARE of risk_alert.feature_memory, plus two windows */
#define OWN_SHARE 4

/* A window that the batch needs and that was not cached */
typedef struct Window
{
	RaWindowKey key;
	List	   *events;			/* the batch's events that belong, or belonged, to it */
	int			noted;			/* its index in Noted.rebuilds + 1; 0 if it is not to be read */
	RaWindow   *window;			/* NULL if it is not in the batch's memory */
	bool		wide;
	Size		size;			/* as counted in own_size */
} Window;

/* Windows to be read, of one entity definition */
typedef struct Noted
{
	int			n;
	int			room;
	RaRebuild  *rebuilds;
	List	   *windows;
	bool		listed;			/* true once list_events() has filled in Window.events */
} Noted;

typedef struct RaMissing
{
	HTAB	   *windows;
	List	   *own;			/* the windows that are in the batch's memory */
	Size		own_size;
	bool		crowded;		/* true if some of them were evicted for lack of memory */
	Noted		noted[FLEXIBLE_ARRAY_MEMBER];	/* by entity */
} RaMissing;

static RaRebuild *note_window(RaFeed *feed, int entity, RaEntityHash hash, int64 time);
static Window *find_window(RaFeed *feed, int entity, RaEntityHash hash, bool create);
static void read_noted(RaFeed *feed, int entity);
static void sort_by_shard(const RaFeatureSet *fs, int entity, Noted *noted, int n);
static bool is_elsewhere(const RaFeatureSet *fs, int entity, const RaRebuild *rebuild);
static int	read_some(RaFeed *feed, int entity, int n, RaRebuild *rebuilds);
static void adopt_window(RaFeed *feed, Window *window, RaRebuild *rebuild, bool cache);
static void list_events(RaFeed *feed, int entity);
static void replay_event(const RaFeed *feed, const Window *window, const RaBatchEvent *event,
						 RaRebuild *rebuild);
static void make_room(RaMissing *missing);

static inline Size
own_room(void)
{
	return (Size) ra_feature_memory * 1024 / OWN_SHARE;
}

void
ra_missing_note(RaFeed *feed, int entity, RaEntityHash hash, const RaColumns *columns,
				const RaRow *row, int64 time)
{
	RaRebuild  *rebuild = note_window(feed, entity, hash, time);

	if (rebuild->values == NULL)
		rebuild->values = ra_entity_values(feed->fs, columns, row);
}

void
ra_missing_note_values(RaFeed *feed, int entity, RaEntityHash hash, const Datum *values, int64 time)
{
	const RaColumns *columns = &feed->fs->entities[entity].columns;
	RaRebuild  *rebuild = note_window(feed, entity, hash, time);

	if (rebuild->values != NULL)
		return;
	rebuild->values = palloc(columns->n * sizeof(Datum));
	for (int i = 0; i < columns->n; i++)
		rebuild->values[i] = datumCopy(values[i], columns->typbyvals[i], columns->typlens[i]);
}

/* Note that an event at this time needs a window, and return its RaRebuild.  The caller sets "values" of a new one. */
static RaRebuild *
note_window(RaFeed *feed, int entity, RaEntityHash hash, int64 time)
{
	Window	   *window = find_window(feed, entity, hash, true);
	Noted	   *noted = &feed->missing->noted[entity];
	int64		lower = ra_kept_from(&feed->fs->entities[entity], time);

	if (window->noted > 0)
	{
		RaRebuild  *rebuild = &noted->rebuilds[window->noted - 1];

		rebuild->lower = Min(rebuild->lower, lower);
		return rebuild;
	}
	if (noted->n == noted->room)
	{
		noted->room = Max(noted->room * 2, 64);
		noted->rebuilds = noted->n == 0 ? palloc(noted->room * sizeof(RaRebuild))
			: repalloc_huge(noted->rebuilds, noted->room * sizeof(RaRebuild));
	}
	noted->rebuilds[noted->n++] = (RaRebuild) {.lower = lower, .fold = true};
	noted->windows = lappend(noted->windows, window);
	window->noted = noted->n;
	return &noted->rebuilds[noted->n - 1];
}

void
ra_missing_read(RaFeed *feed)
{
	for (int entity = 0; feed->missing != NULL && entity < feed->nentities; entity++)
		read_noted(feed, entity);
}

RaWindow *
ra_missing_window(RaFeed *feed, const RaBatchEvent *event, int lookup_no)
{
	const RaLookup *lookup = &feed->fs->lookups[lookup_no];
	const RaEntity *entity = &feed->fs->entities[lookup->entity];
	MemoryContext old = MemoryContextSwitchTo(feed->cxt);
	Window	   *window = find_window(feed, lookup->entity, event->lookups[lookup_no].hash, true);

	if (!window->wide &&
		(window->window == NULL ||
		 ra_past_from(window->window) > ra_needed_from(entity, event->row.time)))
	{
		RaRebuild	rebuild = {.values = ra_entity_values(feed->fs, &lookup->columns, &event->row),
			.lower = ra_kept_from(entity, event->row.time), .fold = true};

		(void) read_some(feed, lookup->entity, 1, &rebuild);
		adopt_window(feed, window, &rebuild, false);

		/* reading the window has stored other rows, so store this event's row again for scoring */
		ra_row_store(feed->fs, &event->row);
	}
	MemoryContextSwitchTo(old);
	return window->wide ? NULL : window->window;
}

void
ra_missing_replace(RaFeed *feed, int entity, RaEntityHash hash, const RaWindow *old, RaWindow *next)
{
	Window	   *window = find_window(feed, entity, hash, false);

	if (window == NULL || window->window != old)
		return;
	feed->missing->own_size += next->size - window->size;
	window->window = next;
	window->size = next->size;
}

bool
ra_missing_crowded(const RaFeed *feed)
{
	return feed->missing != NULL && feed->missing->crowded;
}

static Window *
find_window(RaFeed *feed, int entity, RaEntityHash hash, bool create)
{
	RaWindowKey key = {hash, entity};
	Window	   *window;
	bool		found;

	/* most batches miss no window, so the state is created only when needed */
	if (feed->missing == NULL && !create)
		return NULL;
	if (feed->missing == NULL)
	{
		feed->missing = palloc0(offsetof(RaMissing, noted) + feed->nentities * sizeof(Noted));
		feed->missing->windows = ra_feed_table(feed, sizeof(Window));
	}
	window = hash_search(feed->missing->windows, &key, create ? HASH_ENTER : HASH_FIND, &found);
	if (create && !found)
		*window = (Window) {key};
	return window;
}

static void
read_noted(RaFeed *feed, int entity)
{
	Noted	   *noted = &feed->missing->noted[entity];
	int			n = noted->n;

	if (n > 1 && ra_shard_count(feed->fs) > 1)
		sort_by_shard(feed->fs, entity, noted, n);
	for (int i = 0; i < n;)
	{
		int			end = i + read_some(feed, entity, n - i, noted->rebuilds + i);

		for (; i < end; i++)
			adopt_window(feed, list_nth(noted->windows, i), &noted->rebuilds[i], true);
	}
}

/* Bring the n noted windows into the order of their shards, which are read one at a time */
static void
sort_by_shard(const RaFeatureSet *fs, int entity, Noted *noted, int n)
{
	List	  **by_shard = (List **) palloc0(ra_shard_count(fs) * sizeof(List *));
	RaRebuild  *rebuilds = noted->rebuilds;
	List	   *windows = noted->windows;
	ListCell   *lc;

	for (int i = 0; i < n; i++)
	{
		int			shard = ra_shard_of(fs, &fs->entities[entity].columns, rebuilds[i].values);

		by_shard[shard] = lappend_int(by_shard[shard], i);
	}
	noted->rebuilds = palloc_extended(noted->room * sizeof(RaRebuild), MCXT_ALLOC_HUGE);
	noted->windows = NIL;
	for (int shard = 0; shard < ra_shard_count(fs); shard++)
	{
		foreach(lc, by_shard[shard])
		{
			noted->rebuilds[list_length(noted->windows)] = rebuilds[lfirst_int(lc)];
			noted->windows = lappend(noted->windows, list_nth(windows, lfirst_int(lc)));
		}
	}
}

/* Return true if the window's shard has moved to another node, so that this node does not see its changes */
static bool
is_elsewhere(const RaFeatureSet *fs, int entity, const RaRebuild *rebuild)
{
	return ra_is_elsewhere(fs, &fs->entities[entity],
						   ra_shard_of(fs, &fs->entities[entity].columns, rebuild->values));
}

/* Read some windows, while the worker's state shows "rebuilding".  After an error, ra_batch_run() resets that state. */
static int
read_some(RaFeed *feed, int entity, int n, RaRebuild *rebuilds)
{
	RaDatabase *db = ra_my_database();

	pg_atomic_write_u32(&db->rebuilding, 1);
	ra_stop_point("rebuilding");
	n = ra_rebuild_some(feed->fs, entity, n, rebuilds, PG_INT64_MAX, feed->snapshot, feed->skip,
						own_room() / 4);
	pg_atomic_write_u32(&db->rebuilding, 0);
	return n;
}

/* Apply the batch's events to a window that was just read, and store the window */
static void
adopt_window(RaFeed *feed, Window *window, RaRebuild *rebuild, bool cache)
{
	RaMissing  *missing = feed->missing;
	int			entity = (int) window->key.entity;
	ListCell   *lc;

	list_events(feed, entity);
	foreach(lc, window->events)
		replay_event(feed, window, lfirst(lc), rebuild);
	foreach(lc, window->events)
	{
		const RaBatchEvent *latest = ra_latest_version(feed, lfirst(lc));

		if (feed->any_update && ra_has_arrived(lfirst(lc)) && !latest->gone)
			replay_event(feed, window, latest, rebuild);
	}
	window->wide = rebuild->wide;
	if (cache && !rebuild->distant && !is_elsewhere(feed->fs, entity, rebuild) &&
		ra_cache_put(feed->instances[entity], window->key.hash, rebuild->window, rebuild->wide))
	{
		pfree(rebuild->window);
		return;
	}
	if (cache && rebuild->distant)
		ra_cache_note_uncached(feed->instances[entity], PG_INT64_MAX);

	make_room(missing);
	if (window->window == NULL)
		missing->own = lappend(missing->own, window);
	else
	{
		missing->own_size -= window->size;
		pfree(window->window);
	}
	window->window = rebuild->window;
	window->size = window->window->size;
	missing->own_size += window->size;
}

/* Tell each window of an entity definition which events of the batch concern it */
static void
list_events(RaFeed *feed, int entity)
{
	if (feed->missing->noted[entity].listed)
		return;
	feed->missing->noted[entity].listed = true;
	for (int e = feed->forgotten; e < feed->nevents; e++)
	{
		RaBatchEvent *event = &feed->events[e];
		Window	   *window = NULL;
		Window	   *before;

		if (!event->usable)
			continue;
		if (event->row.timed && event->ids[entity].present)
		{
			window = find_window(feed, entity, event->ids[entity].hash, true);
			window->events = lappend(window->events, event);
		}
		if (event->op != RA_OP_UPDATE || !event->old.timed || !event->old_ids[entity].present)
			continue;
		before = find_window(feed, entity, event->old_ids[entity].hash, true);
		if (before != window)
			before->events = lappend(before->events, event);
	}
}

static inline bool
is_of(const Window *window, RaEntityId id)
{
	return id.present && ra_same_entity(id.hash, window->key.hash);
}

/*
 * Apply an event to the individual events of a window just read.  Its buckets already include it.
 */
static void
replay_event(const RaFeed *feed, const Window *window, const RaBatchEvent *event,
			 RaRebuild *rebuild)
{
	int			n = (int) window->key.entity;
	const RaWindowSpec *spec = &feed->fs->entities[n].spec;
	RaEvent		add = {event->row.time, event->row.key};
	RaWindow   *next = NULL;

	if (rebuild->wide)
		return;
	if (event->op == RA_OP_UPDATE && event->old.timed && !ra_is_replaced(event, n) &&
		is_of(window, event->old_ids[n]))
		(void) ra_window_remove(rebuild->window, spec, event->old.time, event->old.key);
	if (!event->row.timed || !is_of(window, event->ids[n]))
		return;
	if (event->op == RA_OP_DELETE)
	{
		(void) ra_window_remove(rebuild->window, spec, add.time, add.key);
		return;
	}
	add.values = event->measures[n];
	if (add.values != NULL)
		next = ra_window_append(rebuild->window, spec, &add);
	if (next == NULL)
	{
		pfree(rebuild->window);
		next = ra_window_empty(spec, add.time);
		rebuild->wide = true;
	}
	rebuild->window = next;
}

/* Evict the oldest private windows if they take too much memory */
static void
make_room(RaMissing *missing)
{
	int			n = 0;

	if (missing->own_size <= own_room())
		return;
	missing->crowded = true;
	while (missing->own_size > own_room() / 2 && n < list_length(missing->own) - 1)
	{
		Window	   *window = list_nth(missing->own, n++);

		missing->own_size -= window->size;
		pfree(window->window);
		window->window = NULL;
	}
	missing->own = list_delete_first_n(missing->own, n);
}
