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

#include "features/compute/batch_look.h"
#include "features/compute/equal_times.h"
#include "features/compute/private_windows.h"
#include "features/compute/shared.h"
#include "features/compute/source.h"
#include "features/load/table_rows.h"
#include "features/update/missing.h"
#include "features/update/peers.h"

/* Memory limit for the arrays of features computed in advance, and separately for their by-reference values */
#define AHEAD_BYTES ((Size) 16 << 20)
#define AHEAD_BLOCK ((Size) 64 << 10)

/* The access to an event's windows, with the private data of its methods */
typedef struct Looking
{
	RaWindowAccess look;
	RaFeed	   *feed;
	RaBatchEvent *event;
	RaWindow   *view;			/* unless NULL, the window to use; see ra_peers_view() */
} Looking;

static void begin_looking(Looking *looking, RaFeed *feed, RaBatchEvent *event);
static int	sample_window(const RaWindow *window, int64 from, int64 until, int64 *times, int room);
static int	sample_table(const RaWindowAccess *look, int lookup, int64 until, int64 *times, int room);
static void correct_for_peers(RaFeed *feed, RaBatchEvent *event, int lookup,
							  RaFeatureResult *results);
static bool is_ahead_cheaper(RaFeed *feed);
static void look_ahead(RaFeed *feed, RaBatchEvent *event, int lookup, RaFeatureResult *results,
					   MemoryContext kept);
static RaWindow *load_window(RaFeatureSet *fs, const RaWindowAccess *look, int lookup,
							 int64 needed);
static RaWindow *load_range(RaFeatureSet *fs, const RaWindowAccess *look, int lookup, RaLack *lack,
							bool borrow);
static RaWindow *read_events(const RaWindowAccess *look, int lookup, RaLack *lack);
static int	first_later(RaBatchEvent *const *by_time, int n, int64 time);
static RaWindow *read_each(const RaWindowAccess *look, int lookup, RaLack *lack);
static void note_moved(const RaWindowAccess *look, int lookup, const RaWindow *window,
					   RaWindow *next);
static const RaRow *visible_row(const RaWindowAccess *look, const RaTableRows *rows,
								const RaRow *other);
static uint32 count_later(const RaWindowAccess *look, int lookup, const RaWindow *window);

static const RaWindowMethods methods = {
	.load = load_window,
	.load_range = load_range,
	.moved = note_moved,
	.visible = visible_row,
	.count_later = count_later
};

void
ra_batch_features(RaFeed *feed, RaBatchEvent *event, RaFeatureResult *results)
{
	RaFeatureSet *fs = feed->fs;

	if (event->features == NULL)
	{
		Looking		looking;

		begin_looking(&looking, feed, event);
		if (event->wanted != NULL)
			memset(fs->values->tts_isnull, true, fs->nfeatures * sizeof(bool));
		ra_features_compute(fs, &looking.look, results);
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
ra_batch_load_buckets(RaFeed *feed, RaBatchEvent *event, RaFeatureResult *results)
{
	for (int l = 0; l < feed->fs->nlookups; l++)
	{
		int			n = feed->fs->lookups[l].entity;
		const RaEntity *entity = &feed->fs->entities[n];
		RaEntityId	id = event->lookups[l];
		const RaWindow *window;
		Looking		looking;
		bool		wide;
		bool		has_buckets;

		if (!id.present || entity->shared || !ra_entity_has_windows(entity))
			continue;
		window = ra_cache_lock(feed->instances[n], id.hash, RA_CACHE_PEEK, &wide);
		has_buckets = window != NULL && !wide && window->past != 0;
		ra_cache_unlock(feed->instances[n], id.hash);
		if (!has_buckets)
			continue;
		begin_looking(&looking, feed, event);
		ra_row_store(feed->fs, &event->row);
		(void) ra_lookup_read(feed->fs, &looking.look, l, results);
	}
}

int
ra_batch_later_times(RaFeed *feed, RaBatchEvent *event, const RaFeature *feature, int64 until,
					 bool may_read, int64 *times, int room)
{
	int			lookup = feature->lookup;
	RaInstance	instance = feed->instances[feed->fs->lookups[lookup].entity];
	RaEntityHash hash = event->lookups[lookup].hash;
	int64		from = event->row.time;
	Looking		looking;
	RaWindow   *window;
	bool		wide;
	int			n = -1;

	if (!event->lookups[lookup].present)
		return 0;
	window = ra_cache_lock(instance, hash, RA_CACHE_PEEK, &wide);
	if (window != NULL && (!may_read || (!wide && window->complete_from <= from)))
		n = sample_window(window, from, until, times, room);
	ra_cache_unlock(instance, hash);
	if (n >= 0 || !may_read)
		return Max(n, 0);

	/* read the earlier events too, so that the windows at these times need no further read */
	begin_looking(&looking, feed, event);
	window = read_each(&looking.look, lookup,
					   &(RaLack) {.from = ra_feature_lower(feature, &event->row, from),
								  .to = until});
	return window != NULL ? sample_window(window, from, until, times, room) :
		sample_table(&looking.look, lookup, until, times, room);
}

/* Take up to "room" evenly spaced event times in (from, until], among them the last.  Returns their number. */
static int
sample_window(const RaWindow *window, int64 from, int64 until, int64 *times, int room)
{
	int64		first = ra_window_bound(window, from);
	int64		count = ra_window_bound(window, until) - first;
	int64		steps = Min(count, room);
	int			n = 0;

	for (int64 step = 1; step <= steps; step++)
	{
		times[n] = ra_window_time(window, first + step * count / steps - 1);
		n += n == 0 || times[n] != times[n - 1];
	}
	return n;
}

/* Like sample_window(), for an entity whose numbers do not fit into a window */
static int
sample_table(const RaWindowAccess *look, int lookup, int64 until, int64 *times, int room)
{
	RaFeed	   *feed = ((const Looking *) look->arg)->feed;
	RaFeatureSet *fs = feed->fs;
	RaRebuild	range = {.values = ra_look_values(fs, look, lookup), .lower = look->row->time};
	int64		size = room;
	int64	   *all = palloc(size * sizeof(int64));
	int64		count = 0;
	int64		steps;
	RaTableRows *rows;
	const RaRow *row;
	int			entity;

	rows = ra_table_rows_open(fs, fs->lookups[lookup].entity, 1, &range, until, feed->snapshot);
	while ((row = ra_table_rows_next(rows, &entity)) != NULL)
	{
		if (row->time <= range.lower || (count > 0 && row->time == all[count - 1]))
			continue;
		if (count == size)
		{
			size *= 2;
			all = repalloc_huge(all, size * sizeof(int64));
		}
		all[count++] = row->time;
	}
	ra_table_rows_close(rows);
	ra_row_store(fs, look->row);
	steps = Min(count, room);
	for (int64 step = 1; step <= steps; step++)
		times[step - 1] = all[step * count / steps - 1];
	pfree(all);
	return (int) steps;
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
		if (feed->events[e].score && feed->events[e].wanted == NULL)
			rows = lappend(rows, &feed->events[e].row);
	}
	feed->sources = ra_source_windows();
	feed->sources->instances = feed->instances;
	ra_source_prefetch(feed->fs, feed->sources, rows, feed->snapshot);
}

void
ra_batch_compute_shared(RaFeed *feed)
{
	RaFeatureSet *fs = feed->fs;
	List	   *requests = NIL;
	bool		reserved = true;

	for (int e = 0; e < feed->nevents && ra_has_shared(fs); e++)
	{
		RaBatchEvent *event = &feed->events[e];

		event->shared = event->score ? ra_known_features(fs) : NULL;
		for (int l = 0; l < fs->nlookups && event->score; l++)
		{
			const RaEntity *entity = &fs->entities[fs->lookups[l].entity];

			if (!entity->shared || !event->lookups[l].present)
				continue;
			reserved &= event->ruling != NULL && event->ruling->reserved;
			requests = lappend(requests,
							   ra_make_request(event->arrived ? RA_SCORE_NEW : RA_SCORE_OTHER,
											   &event->row, l, event->shared));
		}
	}
	if (requests != NIL)
		ra_shared_compute(fs, requests, reserved ? RA_ASK_FOR_RESERVED : RA_ASK_FOR_BATCH);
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

/* Compute a lookup's features again if the event's position in the window differs from its order of arrival. */
static void
correct_for_peers(RaFeed *feed, RaBatchEvent *event, int lookup, RaFeatureResult *results)
{
	RaFeatureSet *fs = feed->fs;
	Looking		looking;
	RaWindow   *view;

	if (event->rescores || !fs->entities[fs->lookups[lookup].entity].spec.ordered ||
		!ra_reads_entity(event, fs->lookups[lookup].entity) ||
		fs->entities[fs->lookups[lookup].entity].shared ||
		(view = ra_peers_view(feed, event, lookup)) == NULL)
		return;
	begin_looking(&looking, feed, event);
	looking.view = view;
	looking.look.instances = NULL;
	ra_lookup_compute(fs, &looking.look, lookup, results);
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

/* Set up the access to an event's windows */
static void
begin_looking(Looking *looking, RaFeed *feed, RaBatchEvent *event)
{
	looking->feed = feed;
	looking->event = event;
	looking->view = NULL;
	looking->look = (RaWindowAccess) {
		.methods = &methods,
		.arg = looking,
		.row = &event->row,
		.ids = event->ids,
		.lookups = event->lookups,
		.measures = event->measures,

		/* an UPDATE has no place in the order of arrival, so all rows of its time count, as for risk_assess() */
		.order = event->rescores ? RA_AFTER_ALL_PEERS : RA_AS_ARRIVED,
		.snapshot = feed->snapshot,
		.instances = feed->instances,
		.hints = true,
		.known = event->shared,
		.sources = feed->sources,
		.only = event->wanted
	};
}

static void
look_ahead(RaFeed *feed, RaBatchEvent *event, int lookup, RaFeatureResult *results,
		   MemoryContext kept)
{
	RaFeatureSet *fs = feed->fs;
	Looking		looking;
	bool	   *nulls = (bool *) (event->features + fs->nfeatures);

	begin_looking(&looking, feed, event);
	ra_lookup_compute(fs, &looking.look, lookup, results);
	correct_for_peers(feed, event, lookup, results);
	kept = MemoryContextSwitchTo(kept);
	for (int i = 0; i < fs->lookups[lookup].nfeatures; i++)
	{
		int			f = fs->lookups[lookup].features[i];
		Datum		value = fs->values->tts_values[f];

		nulls[f] = fs->values->tts_isnull[f] || !ra_look_wants(&looking.look, f);
		event->features[f] = nulls[f] || fs->features[f].result_typbyval ? value
			: datumCopy(value, false, fs->features[f].result_typlen);
	}
	MemoryContextSwitchTo(kept);
}

/* Return a window that is not cached, or whose cached form has the row in the wrong place */
static RaWindow *
load_window(RaFeatureSet *fs, const RaWindowAccess *look, int lookup, int64 needed)
{
	const Looking *looking = look->arg;
	RaWindow   *window;

	if (looking->view != NULL)
		return looking->view;
	if (look->order == RA_AS_ARRIVED)
		return ra_missing_window(looking->feed, looking->event, lookup);

	/* the batch's own windows contain the row, so this one is read from the table */
	window = read_events(look, lookup, &(RaLack) {.from = needed, .to = look->row->time});
	if (window != NULL)
		(void) ra_remove_own_row(fs, look, lookup, window);
	return window;
}

/* Read events that a window holds only as aggregates */
static RaWindow *
load_range(RaFeatureSet *fs, const RaWindowAccess *look, int lookup, RaLack *lack, bool borrow)
{
	const Looking *looking = look->arg;

	if (looking->view != NULL)
	{
		RaWindow   *events = read_events(look, lookup, lack);

		if (events != NULL)
			ra_peers_hide(looking->feed, events);
		return events;
	}
	if (borrow)
		return read_each(look, lookup, lack);
	return read_events(look, lookup, lack);
}

/*
 * Read events of the entity that the current event looks up.  Returns NULL if their numbers do not
 * fit into a window.
 */
static RaWindow *
read_events(const RaWindowAccess *look, int lookup, RaLack *lack)
{
	RaFeed	   *feed = ((const Looking *) look->arg)->feed;
	RaFeatureSet *fs = feed->fs;
	int			entity = fs->lookups[lookup].entity;
	RaBatchEvent **by_time = ra_feed_by_time(feed);
	RaRebuild	rebuild = {.lower = lack->from, .events = lack->events};

	if (ra_look_read(fs, look, lookup, &rebuild, lack->to, feed->snapshot, feed->skip) == NULL)
		return NULL;
	lack->as_of = ra_as_of(feed->snapshot);

	/* new rows go behind the others of their time, wherever the table has them */
	for (int e = first_later(by_time, feed->nevents, lack->from);
		 e < feed->nevents && by_time[e]->row.time <= lack->to && rebuild.window != NULL; e++)
	{
		const RaBatchEvent *event = by_time[e];
		RaEvent		again = {event->row.time, event->row.key};

		if (!ra_has_arrived(event) || event - feed->events < feed->forgotten ||
			!event->ids[entity].present || ra_latest_measures(feed, event, entity) == NULL ||
			!ra_same_entity(event->ids[entity].hash, look->lookups[lookup].hash) ||
			ra_window_find(rebuild.window, again.time, again.key) < 0)
			continue;
		again.values = ra_latest_measures(feed, event, entity);
		rebuild.window = ra_window_append(rebuild.window, &fs->entities[entity].spec, &again);

		/*
		 * the table may have had newer values for the row, so these events do not reflect a known set of transactions
		 */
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
 * Like read_events(), but the latest result is kept for the batch's other late events.  When
 * another time range of the same window is needed, a margin around it is read too.
 */
static RaWindow *
read_each(const RaWindowAccess *look, int lookup, RaLack *lack)
{
	RaFeed	   *feed = ((const Looking *) look->arg)->feed;
	const RaEntity *entity = &feed->fs->entities[feed->fs->lookups[lookup].entity];
	RaLack		wanted = *lack;
	RaPrivateWindow *reread;
	MemoryContext old;

	if (feed->reread == NULL)
	{
		old = MemoryContextSwitchTo(feed->cxt);
		feed->reread = ra_private_windows(0);	/* keeps only the latest window */
		MemoryContextSwitchTo(old);
	}
	reread = ra_private_find(feed->reread, entity, look->lookups[lookup].hash, 0);
	if (reread->window != NULL)
	{
		if (reread->lower <= lack->from && reread->upper >= lack->to)
			return reread->window;
		if (lack->from > PG_INT64_MIN / 2 && lack->to < PG_INT64_MAX / 2)
		{
			wanted.from -= (lack->to - lack->from) / 2;
			wanted.to += (lack->to - lack->from) / 2;
		}

		/* keep the range read before too, unless several events are late: those go in order of time and never return */
		if (feed->nlate < 2)
		{
			wanted.from = Min(wanted.from, reread->lower);
			wanted.to = Max(wanted.to, reread->upper);
		}
	}
	reread = ra_private_renew(feed->reread, reread);
	old = MemoryContextSwitchTo(feed->reread->cxt);
	reread->window = read_events(look, lookup, &wanted);
	reread->lower = wanted.from;
	reread->upper = wanted.to;
	MemoryContextSwitchTo(old);
	return reread->window;
}

/* Tell peers.c or missing.c, whichever holds the window, that it was reallocated */
static void
note_moved(const RaWindowAccess *look, int lookup, const RaWindow *window, RaWindow *next)
{
	const Looking *looking = look->arg;
	RaFeed	   *feed = looking->feed;

	if (looking->view != NULL)
		ra_peers_view_moved(feed, next);
	else
		ra_missing_replace(feed, feed->fs->lookups[lookup].entity, look->lookups[lookup].hash,
						   window, next);
}

/* Leave out the peers that belong to a later batch, or that arrived later in this one */
static const RaRow *
visible_row(const RaWindowAccess *look, const RaTableRows *rows, const RaRow *other)
{
	const Looking *looking = look->arg;

	if (other->time != look->row->time)
		return other;
	if (look->order == RA_AS_ARRIVED)
		return ra_peers_is_later(looking->feed, looking->event, rows) ? NULL : other;
	return ra_table_rows_skipped(rows, looking->feed->skip) ? NULL : other;
}

/* Count the peers in a window that arrived after the event.  A view has none. */
static uint32
count_later(const RaWindowAccess *look, int lookup, const RaWindow *window)
{
	const Looking *looking = look->arg;

	return looking->view != NULL ? 0 :
		ra_peers_count_later(looking->feed, looking->event,
							 looking->feed->fs->lookups[lookup].entity, look->lookups[lookup].hash,
							 window);
}
