/*
 * batch_look.c
 *	  Computes the features of a batch's events.
 *
 * All events of the batch are already in the windows, so the order of computation does not affect
 * the features.  It does affect the cost: a window remembers where its last time ranges were, a
 * large window keeps the events around these places, and a window that does not fit into the cache
 * is read when it is needed.  So if windows are large or events are late, features are computed in
 * advance, window by window and within each window in order of time.  The same order lets events
 * of equal time share a copy of their window, if they need one (peers.c).
 */
#include "postgres.h"

#include "executor/executor.h"
#include "miscadmin.h"
#include "utils/datum.h"
#include "utils/memutils.h"

#include "features/checkpoint/summary.h"
#include "features/source.h"
#include "features/spread/shared.h"
#include "features/update/batch_look.h"
#include "features/update/missing.h"
#include "features/update/peers.h"

/* Features that are computed ahead take no more memory than that, and their values as much */
#define AHEAD_BYTES ((Size) 16 << 20)
#define AHEAD_BLOCK ((Size) 64 << 10)

/* What the functions of an RaWindowAccess have to know */
typedef struct Looking
{
	RaFeed	   *feed;
	RaBatchEvent *event;
} Looking;

/*
 * Events that a late one has needed one by one, while the window has aggregates of them.  Others of
 * the batch may be as late.
 */
typedef struct RaReread
{
	RaWindowKey key;
	int64		from;
	int64		to;
	RaWindow   *window;
} RaReread;

/* For skip_later_peer(), which has no argument for it */
static Looking looking;

static RaWindowAccess begin_looking(RaFeed *feed, RaBatchEvent *event);
static void correct_for_peers(RaFeed *feed, RaBatchEvent *event, int lookup,
							  RaFeatureResult *results);
static RaWindow *given_view(const RaWindowAccess *look, int lookup, int64 needed);
static RaWindow *read_for_view(const RaWindowAccess *look, int lookup, RaLack *lack);
static void note_view_moved(const RaWindowAccess *look, int lookup, const RaWindow *window,
							RaWindow *next);
static bool is_ahead_cheaper(RaFeed *feed);
static void look_ahead(RaFeed *feed, RaBatchEvent *event, int lookup, RaFeatureResult *results,
					   MemoryContext kept);
static Snapshot batch_snapshot(const RaWindowAccess *look);
static RaWindow *make_window(const RaWindowAccess *look, int lookup, int64 needed);
static RaWindow *make_without_row(const RaWindowAccess *look, int lookup, int64 needed);
static RaWindow *read_span(const RaWindowAccess *look, int lookup, RaLack *lack);
static RaWindow *read_events(const RaWindowAccess *look, int lookup, RaLack *lack);
static int	first_later(RaBatchEvent *const *by_time, int n, int64 time);
static RaWindow *read_each(const RaWindowAccess *look, int lookup, RaLack *lack);
static void note_made(const RaWindowAccess *look, int lookup, const RaWindow *window,
					  RaWindow *next);
static uint32 later_peers(const RaWindowAccess *look, int lookup, const RaWindow *window);
static RaSkipVerdict skip_later_peer(int32 stream_id, uint64 key, TransactionId xmin);

void
ra_batch_features(RaFeed *feed, RaBatchEvent *event, RaFeatureResult *results)
{
	RaFeatureSet *fs = feed->fs;

	if (event->features == NULL)
	{
		RaWindowAccess	look = begin_looking(feed, event);

		ra_features_compute(fs, &look, results);
		for (int l = 0; l < fs->nlookups; l++)
			correct_for_peers(feed, event, l, results);
		return;
	}
	ExecClearTuple(fs->values);
	memcpy(fs->values->tts_values, event->features, fs->nfeatures * sizeof(Datum));
	memcpy(fs->values->tts_isnull, event->features + fs->nfeatures, fs->nfeatures * sizeof(bool));
	ExecStoreVirtualTuple(fs->values);
}

void
ra_batch_read_sources(RaFeed *feed)
{
	List	   *rows = NIL;

	feed->sources = NULL;
	if (feed->fs->sources == NIL)
		return;
	for (int e = 0; e < feed->nevents; e++)
	{
		if (feed->events[e].score)
			rows = lappend(rows, &feed->events[e].row);
	}
	feed->sources = ra_source_windows();
	ra_source_prefetch(feed->fs, feed->sources, rows, feed->snapshot);
}

void
ra_batch_compute_shared(RaFeed *feed)
{
	RaFeatureSet *fs = feed->fs;
	List	   *requests = NIL;

	for (int e = 0; e < feed->nevents && ra_has_shared(fs); e++)
	{
		RaBatchEvent *event = &feed->events[e];

		event->shared = event->score ? ra_known_features(fs) : NULL;
		for (int l = 0; l < fs->nlookups && event->score; l++)
		{
			if (fs->entities[fs->lookups[l].entity].shared && event->lookups[l].present)
				requests = lappend(requests,
								   ra_make_request(event->arrived ? RA_SCORE_NEW : RA_SCORE_OTHER,
												   &event->row, l, event->shared));
		}
	}
	if (requests != NIL)
		ra_shared_compute(fs, requests);
}

void
ra_batch_look_ahead(RaFeed *feed, RaFeatureResult *results, MemoryContext cxt)
{
	RaFeatureSet *fs = feed->fs;
	Size		each = MAXALIGN(fs->nfeatures * (sizeof(Datum) + sizeof(bool)));
	MemoryContext caller = CurrentMemoryContext;
	MemoryContext kept;
	RaBatchEvent **by_time;
	RaBatchEvent **events;
	char	   *features;
	int			n = 0;

	if (!is_ahead_cheaper(feed))
		return;
	kept = AllocSetContextCreate(feed->cxt, "risk_alert features", ALLOCSET_DEFAULT_MINSIZE,
								 AHEAD_BLOCK, AHEAD_BLOCK);
	by_time = MemoryContextAllocHuge(feed->cxt, 2 * sizeof(RaBatchEvent *) * feed->nevents);
	events = by_time + feed->nevents;
	for (int e = 0; e < feed->nevents && (n + 1) * each <= AHEAD_BYTES; e++)
	{
		RaBatchEvent *event = ra_feed_by_time(feed)[e];

		if (event->score)
			by_time[n++] = event;
	}
	features = MemoryContextAlloc(feed->cxt, n * each);
	for (int i = 0; i < n; i++)
		by_time[i]->features = (Datum *) (features + i * each);

	for (int l = 0; l < fs->nlookups; l++)
	{
		memcpy((void *) events, (void *) by_time, n * sizeof(RaBatchEvent *));
		ra_feed_cluster(events, n, true, l);
		MemoryContextSwitchTo(cxt);
		for (int i = 0; i < n; i++)
		{
			CHECK_FOR_INTERRUPTS();
			MemoryContextReset(cxt);
			ra_feed_prefetch(feed, events, i, n, fs->lookups[l].entity, l);
			if (MemoryContextMemAllocated(kept, false) > AHEAD_BYTES / fs->nlookups * (l + 1))
				events[i]->features = NULL;
			if (events[i]->features != NULL)
				look_ahead(feed, events[i], l, results, kept);
		}
		MemoryContextSwitchTo(caller);
	}
}

/*
 * Compute a lookup's features once more if the event's place in the window is not its place in the
 * order of arrival.
 */
static void
correct_for_peers(RaFeed *feed, RaBatchEvent *event, int lookup, RaFeatureResult *results)
{
	RaFeatureSet *fs = feed->fs;
	RaWindowAccess look;
	RaWindow   *view;

	if (event->rescores || !fs->entities[fs->lookups[lookup].entity].spec.ordered ||
		fs->entities[fs->lookups[lookup].entity].shared ||
		(view = ra_peers_view(feed, event, lookup)) == NULL)
		return;
	look = begin_looking(feed, event);
	look.instances = palloc0(fs->nentities * sizeof(RaInstance));	/* bypass the cache */
	look.later = NULL;
	look.make = given_view;
	look.read = read_for_view;
	look.read_each = NULL;
	look.made = note_view_moved;
	look.arg = view;
	ra_lookup_compute(fs, &look, lookup, results);
}

static RaWindow *
given_view(const RaWindowAccess *look, int lookup, int64 needed)
{
	return look->arg;
}

static RaWindow *
read_for_view(const RaWindowAccess *look, int lookup, RaLack *lack)
{
	RaWindow   *events = read_events(look, lookup, lack);

	if (events != NULL)
		ra_peers_hide(looking.feed, events);
	return events;
}

static void
note_view_moved(const RaWindowAccess *look, int lookup, const RaWindow *window, RaWindow *next)
{
	ra_peers_view_moved(looking.feed, next);
}

static bool
is_ahead_cheaper(RaFeed *feed)
{
	for (int n = 0; n < feed->nentities; n++)
	{
		if (ra_feed_clusters(feed, n))
			return true;
	}
	return feed->nlate > 1 || ra_missing_crowded(feed) || ra_peers_unsorted(feed);
}

static RaWindowAccess
begin_looking(RaFeed *feed, RaBatchEvent *event)
{
	RaWindowAccess	look = {
		.row = &event->row,
		.ids = event->ids,
		.lookups = event->lookups,
		.measures = event->measures,
		.instances = feed->instances,
		.known = event->shared,
		.snapshot = batch_snapshot,
		.hints = true,
		.skip = skip_later_peer,
		.later = later_peers,
		.make = make_window,
		.read = read_span,
		.read_each = read_each,
		.made = note_made,
		.sources = feed->sources
	};

	/* an updated row did not arrive, so all rows of its time count, as for risk_assess() */
	if (event->rescores)
	{
		look.all_peers = true;
		look.skip = feed->skip;
		look.later = NULL;
		look.make = make_without_row;
	}
	looking = (Looking) {feed, event};
	return look;
}

static void
look_ahead(RaFeed *feed, RaBatchEvent *event, int lookup, RaFeatureResult *results,
		   MemoryContext kept)
{
	RaFeatureSet *fs = feed->fs;
	RaWindowAccess	look = begin_looking(feed, event);
	bool	   *nulls = (bool *) (event->features + fs->nfeatures);

	ra_lookup_compute(fs, &look, lookup, results);
	correct_for_peers(feed, event, lookup, results);
	kept = MemoryContextSwitchTo(kept);
	for (int i = 0; i < fs->lookups[lookup].nfeatures; i++)
	{
		int			f = fs->lookups[lookup].features[i];
		Datum		value = fs->values->tts_values[f];

		nulls[f] = fs->values->tts_isnull[f];
		event->features[f] = nulls[f] || fs->features[f].result_typbyval ? value
			: datumCopy(value, false, fs->features[f].result_typlen);
	}
	MemoryContextSwitchTo(kept);
}

static Snapshot
batch_snapshot(const RaWindowAccess *look)
{
	return looking.feed->snapshot;
}

static RaWindow *
make_window(const RaWindowAccess *look, int lookup, int64 needed)
{
	return ra_missing_window(looking.feed, looking.event, lookup);
}

/* The batch's own windows contain the row, so this one is read from the table */
static RaWindow *
make_without_row(const RaWindowAccess *look, int lookup, int64 needed)
{
	const RaFeatureSet *fs = looking.feed->fs;
	RaWindow   *window = read_events(look, lookup,
									 &(RaLack) {.from = needed, .to = look->row->time});

	if (window != NULL && ra_look_is_own(fs, look, lookup))
		(void) ra_window_remove(window, &fs->entities[fs->lookups[lookup].entity].spec,
								look->row->time, look->row->key);
	return window;
}

/*
 * Read the events of a bucket.  A checkpoint lacks the same data, so count them towards a new one,
 * unless they are read only to be kept as individual events.
 */
static RaWindow *
read_span(const RaWindowAccess *look, int lookup, RaLack *lack)
{
	if (!lack->keep)
		ra_summary_consider(looking.feed, looking.feed->fs->lookups[lookup].entity,
							look->lookups[lookup].hash, lack->events);
	return read_events(look, lookup, lack);
}

/*
 * Read events of the entity that the current event looks up.  Returns NULL if their numbers do not
 * fit into a window.
 */
static RaWindow *
read_events(const RaWindowAccess *look, int lookup, RaLack *lack)
{
	RaFeed	   *feed = looking.feed;
	RaFeatureSet *fs = feed->fs;
	int			entity = fs->lookups[lookup].entity;
	RaBatchEvent **by_time = ra_feed_by_time(feed);
	RaRebuild	rebuild = {.values = ra_entity_values(fs, &fs->lookups[lookup].columns, look->row),
		.lower = lack->from, .events = lack->events};

	ra_rebuild(fs, entity, &rebuild, lack->to, feed->snapshot, feed->skip);
	ra_row_store(fs, look->row);
	if (rebuild.wide)
		return NULL;
	lack->as_of = ra_as_of(feed->snapshot);

	/* new rows go behind the others of their time, wherever the table has them */
	for (int e = first_later(by_time, feed->nevents, lack->from);
		 e < feed->nevents && by_time[e]->row.time <= lack->to && rebuild.window != NULL; e++)
	{
		const RaBatchEvent *event = by_time[e];
		RaEvent		again = {event->row.time, event->row.key};

		if (!ra_has_arrived(event) || event - feed->events < feed->forgotten ||
			!event->ids[entity].present || event->measures[entity] == NULL ||
			!ra_same_entity(event->ids[entity].hash, look->lookups[lookup].hash) ||
			ra_window_find(rebuild.window, again.time, again.key) < 0)
			continue;
		again.values = event->measures[entity];
		rebuild.window = ra_window_append(rebuild.window, &fs->entities[entity].spec, &again);

		/* a later batch may have given the row other values */
		lack->as_of.settled = 0;
	}
	return rebuild.window;
}

static int
first_later(RaBatchEvent *const *by_time, int n, int64 time)
{
	int			lo = 0;

	while (lo < n)
	{
		int			middle = lo + (n - lo) / 2;

		if (by_time[middle]->row.time <= time)
			lo = middle + 1;
		else
			n = middle;
	}
	return lo;
}

/*
 * Like read_events(), but the result is shared by the batch's late events.  When another time range
 * of the same window is needed, a margin around it is read too.
 */
static RaWindow *
read_each(const RaWindowAccess *look, int lookup, RaLack *lack)
{
	RaFeed	   *feed = looking.feed;
	RaWindowKey key = {look->lookups[lookup].hash, feed->fs->lookups[lookup].entity};
	RaLack		wanted = *lack;
	RaReread   *reread;
	MemoryContext old;

	if (feed->reread == NULL)
		feed->reread = MemoryContextAllocZero(feed->cxt, sizeof(RaReread));
	reread = feed->reread;
	if (reread->window != NULL && memcmp(&reread->key, &key, sizeof(key)) == 0)
	{
		if (reread->from <= lack->from && reread->to >= lack->to)
			return reread->window;
		if (lack->from > PG_INT64_MIN / 2 && lack->to < PG_INT64_MAX / 2)
		{
			wanted.from -= (lack->to - lack->from) / 2;
			wanted.to += (lack->to - lack->from) / 2;
		}

		/* in the order of time, nobody comes back */
		if (feed->nlate < 2)
		{
			wanted.from = Min(wanted.from, reread->from);
			wanted.to = Max(wanted.to, reread->to);
		}
	}
	if (reread->window != NULL)
		pfree(reread->window);
	reread->window = NULL;
	old = MemoryContextSwitchTo(feed->cxt);
	*reread = (RaReread) {key, wanted.from, wanted.to, read_events(look, lookup, &wanted)};
	MemoryContextSwitchTo(old);
	return reread->window;
}

static void
note_made(const RaWindowAccess *look, int lookup, const RaWindow *window, RaWindow *next)
{
	ra_missing_replace(looking.feed, looking.feed->fs->lookups[lookup].entity,
					   look->lookups[lookup].hash, window, next);
}

/*
 * Count the later events of the batch that have the current event's time and belong to the entity
 * that it looks up.  Needed only if the window does not hold the event itself, because the event
 * belongs to another entity or has been deleted.
 */
static uint32
later_peers(const RaWindowAccess *look, int lookup, const RaWindow *window)
{
	int			entity = looking.feed->fs->lookups[lookup].entity;
	RaEntityId	id = look->lookups[lookup];
	uint32		hi;
	uint32		n = 0;
	RaBatchEvent *end = looking.feed->events + looking.feed->nevents;
	RaBatchEvent *event;

	hi = ra_window_bound(window, looking.event->row.time);
	if (hi == 0 || ra_window_time(window, hi - 1) != looking.event->row.time)
		return 0;
	for (event = looking.event + 1; event < end; event++)
	{
		if (event->usable && event->arrived && !event->gone && event->row.timed &&
			event->row.time == looking.event->row.time && event->ids[entity].present &&
			ra_same_entity(event->ids[entity].hash, id.hash) &&
			ra_window_find(window, event->row.time, event->row.key) >= 0)
			n++;
	}
	return n;
}

/* Did the event with this key, which has the current event's time, arrive after it? */
static RaSkipVerdict
skip_later_peer(int32 stream_id, uint64 key, TransactionId xmin)
{
	RaBatchEvent *end = looking.feed->events + looking.feed->nevents;
	RaBatchEvent *event;

	for (event = looking.event + 1; event < end; event++)
	{
		if (event->arrived && event->row.key == key)
			return RA_SKIP;
	}
	return looking.feed->skip ? looking.feed->skip(stream_id, key, xmin) : RA_KEEP;
}
