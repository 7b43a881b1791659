/*
 * late.c
 *	  Merges many late events and changes into a window in one pass.
 *
 * Inserting an event into the middle of a window moves all events after it.  That is fast once, but
 * a batch may have thousands of such events.  So when the moves have cost as much as rewriting the
 * events would, the batch's further changes to that window are collected.  At the end of the batch
 * they are sorted by time and merged with the window's events in one pass.
 *
 * Sessions that read the window meanwhile know that it lacks the batch's events (unapplied.c).  If
 * the batch fails, it is repeated.
 */
#include "postgres.h"

#include "miscadmin.h"

#include "features/update/late.h"

/* A change that moves at most this many events is not counted towards a merge */
#define FEW_MOVES		256

/* Costs of merging one event and of copying one, in units of moving one event */
#define MERGE_COST		24
#define COPY_COST		3

/* Correcting the sums of the events after a change is this many times cheaper than moving those events */
#define IN_PLACE_GAIN	16

/* After a merge, a stream counts as having many late events ("unruly") for this many batches */
#define UNRULY_BATCHES	16

/* In an unruly stream, a batch this large probably needs a merge too, so it starts collecting that many times sooner */
#define UNRULY_EVENTS	4096
#define UNRULY_SOONER	8

typedef struct Change
{
	RaEvent		event;			/* the event to add; to remove, if it has no values */
	int			number;			/* sequence number, which keeps the order of equal times */
} Change;

typedef struct LateWindow
{
	RaWindowKey key;
	uint64		cost;			/* cost of the batch's changes so far, in moved events */
	uint32		farthest;		/* largest number of events that followed a change */
	Change	   *changes;		/* NULL while changes are applied one by one */
	int			n;
	int			room;
} LateWindow;

typedef struct RaLate
{
	HTAB	   *windows;
	List	   *collecting;		/* the windows whose changes are being collected */
} RaLate;

static LateWindow *find_late(const RaFeed *feed, int entity, RaEntityHash hash);
static void merge_window(RaFeed *feed, LateWindow *late);
static bool merge_changes(RaWindow **window, const RaWindow *old, const RaWindowSpec *spec,
						  const LateWindow *late);
static RaWindow *compact_window(const RaFeed *feed, const RaEntity *entity, RaWindow *window);
static void sort_changes(Change *changes, int n);
static int	compare_changes(const void *a, const void *b);

bool
ra_late_collects(const RaFeed *feed, int entity, RaEntityHash hash)
{
	const LateWindow *late;

	if (feed->late == NULL || feed->late->collecting == NIL)
		return false;
	late = find_late(feed, entity, hash);
	return late != NULL && late->changes != NULL;
}

void
ra_late_collect(RaFeed *feed, int entity, RaEntityHash hash, const RaEvent *event)
{
	LateWindow *late = find_late(feed, entity, hash);

	if (late->n == late->room)
	{
		late->room *= 2;
		late->changes = repalloc_huge(late->changes, late->room * sizeof(Change));
	}
	late->changes[late->n] = (Change) {*event, late->n};
	late->n++;
}

RaMoved
ra_late_moved(const RaWindow *window, const RaWindowSpec *spec, int64 time, bool replaced)
{
	RaMoved		moved = {0, window->count, replaced};

	if (window->count <= FEW_MOVES || time >= ra_window_time(window, window->count - 1 - FEW_MOVES))
		return moved;
	moved.behind = window->count - ra_window_bound(window, time);
	for (int m = 0; m < spec->nmeasures; m++)
	{
		const RaMeasureSpec *measure = &spec->measures[m];

		if (measure->kind == RA_MEASURE_HASH || measure->kind == RA_MEASURE_BYTES ||
			measure->sumsq || (measure->kind == RA_MEASURE_FLOAT && measure->sum))
			moved.in_place = false;
	}
	return moved;
}

void
ra_late_note(RaFeed *feed, int entity, RaEntityHash hash, RaMoved moved)
{
	RaWindowKey key = {hash, entity};
	LateWindow *late;
	bool		found;
	int			sooner = feed->unruly > 0 && feed->nevents >= UNRULY_EVENTS ? UNRULY_SOONER : 1;

	if (moved.behind == 0)
		return;
	if (feed->late == NULL)
	{
		feed->late = palloc0(sizeof(RaLate));
		feed->late->windows = ra_feed_table(feed, sizeof(LateWindow));
	}
	late = hash_search(feed->late->windows, &key, HASH_ENTER, &found);
	if (!found)
		*late = (LateWindow) {key};
	late->cost += moved.in_place ? moved.behind / IN_PLACE_GAIN : moved.behind;
	late->farthest = Max(late->farthest, moved.behind);
	if (late->cost * sooner <
		(uint64) late->farthest * MERGE_COST + (uint64) moved.held * COPY_COST)
		return;
	late->room = 256;
	late->changes = palloc(late->room * sizeof(Change));
	feed->late->collecting = lappend(feed->late->collecting, late);
}

void
ra_late_merge(RaFeed *feed)
{
	List	   *collecting = feed->late != NULL ? feed->late->collecting : NIL;
	ListCell   *lc;

	feed->unruly = collecting != NIL ? UNRULY_BATCHES : Max(feed->unruly - 1, 0);
	foreach(lc, collecting)
		merge_window(feed, lfirst(lc));
	feed->late = NULL;
}

static LateWindow *
find_late(const RaFeed *feed, int entity, RaEntityHash hash)
{
	RaWindowKey key = {hash, entity};

	return hash_search(feed->late->windows, &key, HASH_FIND, NULL);
}

static void
merge_window(RaFeed *feed, LateWindow *late)
{
	int			n = (int) late->key.entity;
	const RaEntity *entity = &feed->fs->entities[n];
	RaWindow   *window;
	RaWindow   *old;
	uint32		change;

	old = late->n > 0 ? ra_cache_copy(feed->instances[n], late->key.hash, &change) : NULL;
	if (old == NULL)
		return;
	sort_changes(late->changes, late->n);
	window = memcpy(palloc_extended(old->size, MCXT_ALLOC_HUGE), old, old->size);
	if (merge_changes(&window, old, &entity->spec, late))
	{
		window = compact_window(feed, entity, window);
		(void) ra_cache_replace(feed->instances[n], late->key.hash, window, false);
	}
	else
		ra_cache_drop(feed->instances[n], late->key.hash);
	pfree(window);
	pfree(old);
}

/*
 * Merge the changes into *window, a copy of "old" that may be enlarged.  Returns false if the
 * numbers do not fit into a window.
 */
static bool
merge_changes(RaWindow **window, const RaWindow *old, const RaWindowSpec *spec,
			  const LateWindow *late)
{
	uint32		i = ra_window_bound(old, late->changes[0].event.time);
	const Change *change = late->changes;
	const Change *end = late->changes + late->n;
	RaValue		values[RA_MAX_MEASURES];

	ra_window_cut(*window, spec, i);
	while (i < old->count || change < end)
	{
		RaWindow   *next = *window;
		RaEvent		event;

		CHECK_FOR_INTERRUPTS();
		if (i < old->count && (change == end || ra_window_time(old, i) <= change->event.time))
			event = ra_window_event(old, spec, i++, values);
		else
			event = change++->event;
		if (event.values != NULL)
			next = ra_window_append(next, spec, &event);
		else
			(void) ra_window_remove(next, spec, event.time, event.key);
		if (next == NULL)
			return false;
		*window = next;
	}
	return true;
}

/* Like ra_cache_grow(): drop expired events, perhaps bucket old ones, and shrink to fit */
static RaWindow *
compact_window(const RaFeed *feed, const RaEntity *entity, RaWindow *window)
{
	RaValue		values[RA_MAX_MEASURES];
	RaFolding	folding;
	RaGrowth	growth;
	RaEvent		last;
	RaWindow   *next;
	int64		horizon;

	if (window->count == 0)
		return window;
	last = ra_window_event(window, &entity->spec, window->count - 1, values);
	horizon = ra_feed_horizon(feed, entity, last.time, &folding);
	(void) ra_window_trim(window, &entity->spec, horizon);
	if (ra_past_grow(window, &entity->spec, &folding, &last, 8, ra_needed_from(entity, horizon),
					 &growth) == 0)
		return window;
	next = ra_past_move(palloc_extended(growth.size, MCXT_ALLOC_HUGE), window, &entity->spec,
						&growth);
	pfree(window);
	return next;
}

/* Sort by time.  Most changes are in order: sort only the others, then merge from the end. */
static void
sort_changes(Change *changes, int n)
{
	Change	   *late = palloc_extended(n * sizeof(Change), MCXT_ALLOC_HUGE);
	int			nlate = 0;
	int			in_time = 0;

	for (int i = 0; i < n; i++)
	{
		if (in_time > 0 && changes[i].event.time < changes[in_time - 1].event.time)
			late[nlate++] = changes[i];
		else
			changes[in_time++] = changes[i];
	}
	qsort(late, nlate, sizeof(Change), compare_changes);
	while (nlate > 0)
	{
		if (in_time > 0 && compare_changes(&changes[in_time - 1], &late[nlate - 1]) > 0)
			changes[--n] = changes[--in_time];
		else
			changes[--n] = late[--nlate];
	}
	pfree(late);
}

static int
compare_changes(const void *a, const void *b)
{
	const Change *x = a;
	const Change *y = b;

	if (x->event.time != y->event.time)
		return x->event.time < y->event.time ? -1 : 1;
	return x->number - y->number;
}
