/*
 * source.c
 *	  Features whose windows hold the rows of another stream.
 *
 * For each source, the stream has a second feature set over the source's table, with just these
 * features.  In the stream's own set, they belong to an entity without windows, whose lookup
 * supplies the values that select a window of the source.
 *
 * That window is read from the source's table with the caller's snapshot.  So every committed row
 * counts, however far the source's worker has come.  The worker and backtests keep the windows for
 * as long as they use one snapshot.
 *
 * After a batch, the worker caches the large ones, mostly as buckets.  A reader then takes from the
 * table only the latest rows and the buckets that have changed (overlay/source_changes.c).
 */
#include "postgres.h"

#include "access/transam.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "utils/datum.h"
#include "utils/memutils.h"
#include "utils/timestamp.h"

#include "base/guc.h"
#include "features/compute/confirmed.h"
#include "features/compute/source.h"
#include "features/define/placement.h"
#include "features/eval/identity.h"
#include "features/load/table_rows.h"
#include "features/overlay/source_changes.h"
#include "features/overlay/xact_cache.h"
#include "features/table/rewritten.h"
#include "features/update/apply.h"

/* Windows are prefetched only if the events' times lie within this many window lengths */
#define PREFETCH_SPANS 16

/* A window with this many events is cached, and from twice as many on it gets buckets */
#define CACHED_EVENTS 128

/* How often the worker checks that a source's changes are captured */
#define CAPTURE_CHECK_MS 1000

/*
 * No row up to this event time has a higher arrival number.  In a backtest, the notes of a kept
 * window have one of these for each row that raises the number.
 */
typedef struct Latest
{
	int64		time;
	uint64		arrival;
} Latest;

/* Private data of the RaWindowMethods */
typedef struct Reading
{
	const RaWindowAccess *outer;
	RaFeatureSet *source;
	const RaEntity *own;		/* the entity of the reading stream that represents the source's */
	int			own_no;			/* index of that entity */
	RaPrivateWindow *kept;		/* the entry of the window, if it is kept */
} Reading;

static void prefetch_lookup(const RaFeatureSet *fs, const RaLookup *lookup,
							RaSourceWindows *windows, List *rows, int64 first, int64 last,
							Snapshot snapshot);
static int64 place_of(const RaSourceWindows *windows, int own_no);
static bool is_cached(const RaSourceWindows *windows, int own_no, RaEntityHash hash);
static bool can_cache(const RaEntity *own);
static bool is_captured(Oid relid);
static RaWindow *compact(const RaFeed *feed, const RaEntity *own, RaWindow *window);
static Snapshot outer_snapshot(const RaWindowAccess *look);
static RaWindow *load_window(RaFeatureSet *fs, const RaWindowAccess *look, int lookup,
							 int64 needed);
static RaWindow *read_confirmed(const RaWindowAccess *look, int lookup, int64 needed);
static RaConfirmations confirmations_of(const RaWindowAccess *look);
static RaWindow *complete_window(const RaWindowAccess *look, int lookup, int64 needed,
								 RaRebuild rebuild, int64 upper);
static RaWindow *load_range(RaFeatureSet *fs, const RaWindowAccess *look, int lookup, RaLack *lack,
							bool borrow);
static void note_moved(const RaWindowAccess *look, int lookup, const RaWindow *window,
					   RaWindow *next);
static RaWindow *read_window(const RaWindowAccess *look, int lookup, RaRebuild rebuild,
							 int64 upper);
static bool note_arrival(const RaTableRows *rows, const RaRow *row, void *arg);
static bool had_arrived(const RaTableRows *rows, const RaRow *row, void *arg);
static const RaRow *visible_row(const RaWindowAccess *look, const RaTableRows *rows,
								const RaRow *other);
static uint64 latest_arrival(const RaPrivateWindow *kept, int64 time);

uint64		ra_large_source_reads = 0;

/* Return the minimum number of events for which a window is cached */
static inline uint32
least_cached(void)
{
	return ra_debug_fold_events > 0 ? 1 : CACHED_EVENTS;
}

static const RaWindowMethods methods = {
	.load = load_window,
	.load_range = load_range,
	.moved = note_moved,
	.visible = visible_row,
	.snapshot = outer_snapshot
};


RaSourceWindows *
ra_source_windows(void)
{
	RaSourceWindows *windows = palloc0(sizeof(RaSourceWindows));

	windows->kept = ra_private_windows(RA_PRIVATE_BYTES);
	return windows;
}

void
ra_source_prefetch(RaFeatureSet *fs, RaSourceWindows *windows, List *rows, Snapshot snapshot)
{
	int64		first = PG_INT64_MAX;
	int64		last = PG_INT64_MIN;
	ListCell   *lc;

	foreach(lc, rows)
	{
		first = Min(first, ((RaRow *) lfirst(lc))->time);
		last = Max(last, ((RaRow *) lfirst(lc))->time);
	}
	for (int l = 0; l < fs->nlookups && list_length(rows) > 1; l++)
	{
		if (fs->entities[fs->lookups[l].entity].source != NULL)
			prefetch_lookup(fs, &fs->lookups[l], windows, rows, first, last, snapshot);
	}
}

static void
prefetch_lookup(const RaFeatureSet *fs, const RaLookup *lookup, RaSourceWindows *windows,
				List *rows, int64 first, int64 last, Snapshot snapshot)
{
	const RaEntity *own = &fs->entities[lookup->entity];
	RaFeatureSet *source = own->source;
	int			entity_no = source->lookups[own->source_lookup].entity;
	const RaEntity *entity = &source->entities[entity_no];
	RaRebuild  *rebuilds = palloc0(list_length(rows) * sizeof(RaRebuild));
	RaPrivateWindow **kept = palloc(list_length(rows) * sizeof(RaPrivateWindow *));
	RaPrivateWindows *set = windows->kept;
	int64		lower = ra_time_before(first, entity->max_span);
	int			n = 0;
	MemoryContext caller;
	ListCell   *lc;

	if (source->confirmed || last / PREFETCH_SPANS - first / PREFETCH_SPANS > entity->max_span)
		return;
	foreach(lc, rows)
	{
		RaEntityHash hash;

		rebuilds[n].values = ra_lookup_values(fs, &lookup->columns, lfirst(lc));
		if (rebuilds[n].values == NULL)
			continue;
		hash = ra_entity_id_of(&entity->columns, rebuilds[n].values).hash;
		kept[n] = ra_private_find(set, entity, hash, place_of(windows, lookup->entity));
		if (kept[n]->lower != PG_INT64_MAX || is_cached(windows, lookup->entity, hash))
			continue;
		kept[n]->lower = rebuilds[n].lower = lower;
		n++;
	}

	snapshot = ra_snapshot_for_table(source->relid, snapshot);
	caller = MemoryContextSwitchTo(set->cxt);
	for (int done = 0; done < n && MemoryContextMemAllocated(set->cxt, false) < set->limit / 2;)
	{
		int			end = done + ra_rebuild_some(source, entity_no, n - done, rebuilds + done, last,
												 snapshot, NULL, set->limit / 4);

		for (; done < end; done++)
		{
			kept[done]->upper = last;
			kept[done]->window = rebuilds[done].wide ? NULL : rebuilds[done].window;
		}
	}
	MemoryContextSwitchTo(caller);
}

/* Return a key that separates the kept windows of entities with separate caches, like a payer's and a payee's */
static int64
place_of(const RaSourceWindows *windows, int own_no)
{
	return windows->instances != NULL ? own_no : 0;
}

/* Does the cache have this window? */
static bool
is_cached(const RaSourceWindows *windows, int own_no, RaEntityHash hash)
{
	RaInstance	instance = windows->instances ? windows->instances[own_no] : (RaInstance) {0};
	bool		wide;
	bool		found = ra_cache_lock(instance, hash, RA_CACHE_PEEK, &wide) != NULL;

	ra_cache_unlock(instance, hash);
	return found;
}

void
ra_source_store(RaFeed *feed)
{
	HASH_SEQ_STATUS seq;
	RaPrivateWindow *kept;

	ra_source_end_spoiled();
	for (int n = 0; n < feed->nentities; n++)
	{
		if (feed->fs->entities[n].source != NULL && feed->instances[n].serial != 0 &&
			!ra_cache_instance_live(feed->instances[n]))
			ra_apply_renew(feed, n);
	}
	if (feed->sources == NULL || feed->sources->kept->table == NULL)
		return;
	hash_seq_init(&seq, feed->sources->kept->table);
	while ((kept = hash_seq_search(&seq)) != NULL)
	{
		int			n = (int) kept->key.ahead;
		const RaEntity *own = &feed->fs->entities[n];

		if (kept->window == NULL ||
			(kept->window->past == 0 && kept->window->count < least_cached()) || !can_cache(own))
			continue;
		if (ra_source_follow(feed->stream_id, own, feed->instances[n], feed->snapshot))
			(void) ra_cache_replace(feed->instances[n], kept->key.hash,
									compact(feed, own, kept->window), false);
	}
}

/* Return true if the windows can be cached: writers of the source must identify them without running users' code */
static bool
can_cache(const RaEntity *own)
{
	const RaEntity *entity = ra_source_entity(own);
	RaNature	nature = {0};

	for (int i = 0; i < entity->columns.n; i++)
		ra_type_nature(entity->columns.types[i], &nature);
	return !nature.may_fail && (entity->columns.n == 0 || !entity->columns.computed) &&
		entity->references == 0 && entity->has_index && entity->spec.earliest == 0 &&
		!ra_is_spread(own->source) && is_captured(own->source->relid);
}

/*
 * Return true if the capture trigger reports every change of the table by the end of its statement, which it may not
 * for a subscription.  If it does not, invalidate the windows that are already cached.
 */
static bool
is_captured(Oid relid)
{
	static struct
	{
		Oid			relid;
		TimestampTz at;
		bool		captured;
	}			checks[31], *check;
	TimestampTz now = GetCurrentTimestamp();

	check = &checks[relid % lengthof(checks)];
	if (check->relid == relid && !TimestampDifferenceExceeds(check->at, now, CAPTURE_CHECK_MS))
		return check->captured;
	SPI_connect();
	if (SPI_execute_with_args("SELECT FROM risk_alert_internal._subscribed WHERE relation = $1"
							  " UNION ALL SELECT FROM risk_alert_internal._captures"
							  " WHERE relation = $1 AND problem IS NOT NULL"
							  " UNION ALL SELECT FROM pg_catalog.pg_trigger"
							  " WHERE tgfoid = 'risk_alert.capture()'::regprocedure"
							  " AND tgtype & 1 = 1 AND (tgenabled IN ('D', 'R') OR tgdeferrable)"
							  " AND $1 IN (tgrelid, pg_catalog.pg_partition_root(tgrelid))",
							  1, (Oid[]) {OIDOID}, (Datum[]) {ObjectIdGetDatum(relid)}, NULL, true,
							  1) != SPI_OK_SELECT)
		elog(ERROR, "could not check the triggers of table %u", relid);
	check->relid = relid;
	check->at = now;
	check->captured = SPI_processed == 0;
	SPI_finish();
	if (!check->captured)
		ra_source_changed(relid, NULL);
	return check->captured;
}

/*
 * Return the window without expired events, and with the older ones in buckets, so that it is quick
 * to copy and a late row outdates little of it.  Features that need every event prevent buckets.
 */
static RaWindow *
compact(const RaFeed *feed, const RaEntity *own, RaWindow *window)
{
	const RaLookup *lookup = &own->source->lookups[own->source_lookup];
	const RaEntity *entity = ra_source_entity(own);
	RaFolding	folding;
	int64		horizon = ra_feed_horizon(feed, entity, feed->oldest_scored, &folding);
	RaValue		values[RA_MAX_MEASURES];
	RaEvent		last;
	RaGrowth	growth;

	if (window->past == 0)
		(void) ra_window_trim(window, &entity->spec, horizon);
	for (int i = 0; i < lookup->nfeatures; i++)
	{
		const RaFeature *feature = &own->source->features[lookup->features[i]];

		if (feature->needs_values || feature->last != NULL)
			return window;
	}
	folding.events = Min(folding.events, 2 * CACHED_EVENTS);
	if (window->count < folding.events || window->count == 0)
		return window;
	last = ra_window_event(window, &entity->spec, window->count - 1, values);
	if (ra_past_grow(window, &entity->spec, &folding, &last, 2, horizon, &growth) == 0)
		return window;
	return ra_past_move(palloc_extended(growth.size, MCXT_ALLOC_HUGE), window, &entity->spec,
						&growth);
}

void
ra_source_compute(RaFeatureSet *fs, const RaWindowAccess *outer, int lookup_no, const RaRow *row)
{
	const RaLookup *lookup = &fs->lookups[lookup_no];
	RaFeatureSet *source = fs->entities[lookup->entity].source;
	int			l = fs->entities[lookup->entity].source_lookup;
	RaEntityId *lookups = palloc0(source->nlookups * sizeof(RaEntityId));
	Reading		reading = {outer, source, &fs->entities[lookup->entity], lookup->entity};
	RaRow		moment = {
		.values = palloc0(source->ncaptured * sizeof(Datum)),
		.nulls = memset(palloc(source->ncaptured), true, source->ncaptured),
		.timed = true,
		.time = outer->row->time
	};
	RaWindowAccess look = {
		.methods = &methods,
		.arg = &reading,
		.row = &moment,
		.lookups = lookups,
		.measures = palloc0(source->nentities * sizeof(RaValue *)),
		.given = ra_lookup_values(fs, &lookup->columns, row),
		.foreign = true,
		.closed_at = outer->closed_at
	};
	RaLaterEvents later;

	if (look.given != NULL)
		lookups[l] = ra_entity_id_of(&source->lookups[l].columns, look.given);

	/* the source's later rows were accepted without this row, so it must fit their windows too */
	if (source->mutual && outer->later != NULL)
	{
		later = (RaLaterEvents) {
			.until = outer->later->until,
			.next = palloc(source->nlookups * sizeof(int64)),
			.resets = palloc0(source->nlookups * sizeof(uint64)),
			.windows = palloc0(source->nlookups * sizeof(RaWindow *))
		};
		later.next[l] = PG_INT64_MAX;
		look.later = &later;
	}
	ra_lookup_compute(source, &look, l, ra_feature_results(source));
	if (look.later != NULL)
		outer->later->next[lookup_no] = later.next[l];
	for (int i = 0; i < lookup->nfeatures; i++)
	{
		int			f = lookup->features[i];
		int			there = fs->features[f].source_feature;

		fs->values->tts_values[f] = source->values->tts_values[there];
		fs->values->tts_isnull[f] = source->values->tts_isnull[there];
	}
}

/* Return the snapshot of the event's own access, unless the source was rewritten after it */
static Snapshot
outer_snapshot(const RaWindowAccess *look)
{
	const Reading *reading = look->arg;

	return ra_snapshot_for_table(reading->source->relid, ra_look_snapshot(reading->outer));
}

/* Return a kept window if it has the right rows, or else read one */
static RaWindow *
load_window(RaFeatureSet *fs, const RaWindowAccess *look, int lookup, int64 needed)
{
	Reading    *reading = look->arg;
	RaSourceWindows *windows = reading->outer->sources;
	const RaEntity *entity = &fs->entities[fs->lookups[lookup].entity];
	int64		time = look->row->time;
	RaPrivateWindow *kept;

	if (fs->confirmed)
		return read_confirmed(look, lookup, needed);
	if (windows == NULL)
		return complete_window(look, lookup, needed, (RaRebuild) {.lower = needed},
							   look->later != NULL ? ra_look_upper(look, entity) : time);
	kept = ra_private_find(windows->kept, entity, look->lookups[lookup].hash,
						   place_of(windows, reading->own_no));
	reading->kept = kept;
	if (kept->lower > needed || kept->upper < time)
	{
		MemoryContext caller;

		reading->kept = kept = ra_private_renew(windows->kept, kept);

		/* read a margin on both sides, so that the window also serves the following events and slightly late ones */
		kept->lower = ra_time_before(needed, entity->max_span / 4);
		time += Min(entity->max_span, PG_INT64_MAX - 1 - Max(time, 0));
		caller = MemoryContextSwitchTo(windows->kept->cxt);
		kept->window = complete_window(look, lookup, needed, (RaRebuild) {.lower = kept->lower,
		.filter = windows->arrival_of != NULL ? note_arrival : NULL}, time);
		MemoryContextSwitchTo(caller);
		if (kept->window != NULL)
			kept->lower = ra_past_from(kept->window);
		kept->upper = time;
	}
	if (windows->arrival != 0 && latest_arrival(kept, look->row->time) > windows->arrival)
		return read_window(look, lookup, (RaRebuild) {.lower = needed, .filter = had_arrived},
						   look->row->time);
	return kept->window;
}

/* Read the window of a feature that counts confirmed frauds */
static RaWindow *
read_confirmed(const RaWindowAccess *look, int lookup, int64 needed)
{
	RaConfirmations confirmations = confirmations_of(look);
	int			level = confirmations.fs->nature.by_settings ? ra_settings_enter() : -1;
	RaWindow   *window = ra_confirmed_window(&confirmations, look, lookup, needed);

	ra_settings_leave(level);
	return window;
}

/* Return the verdicts that count for the event */
static RaConfirmations
confirmations_of(const RaWindowAccess *look)
{
	const Reading *reading = look->arg;
	const RaSourceWindows *windows = reading->outer->sources;

	return (RaConfirmations) {reading->source, outer_snapshot(look),
							  windows != NULL && windows->replays ? look->row->time : DT_NOEND};
}

/* Like read_window(), but start from the cached window if that is complete from "needed" on */
static RaWindow *
complete_window(const RaWindowAccess *look, int lookup, int64 needed, RaRebuild rebuild,
				int64 upper)
{
	const Reading *reading = look->arg;
	const RaSourceWindows *windows = reading->outer->sources;
	const RaInstance *instances = windows != NULL ? windows->instances : reading->outer->instances;
	RaWindow   *cached = NULL;
	int64		last;

	(void) outer_snapshot(look);
	if (instances != NULL && instances[reading->own_no].serial != 0)
		cached = ra_source_cached(reading->own, instances[reading->own_no],
								  look->lookups[lookup].hash);
	if (cached == NULL)
		return read_window(look, lookup, rebuild, upper);
	last = cached->count > 0 ? ra_window_time(cached, cached->count - 1) : cached->complete_from;
	if (ra_past_from(cached) <= needed && last >= needed)
		rebuild = (RaRebuild) {.lower = last, .window = cached};
	return rebuild.lower < upper || rebuild.window == NULL ?
		read_window(look, lookup, rebuild, upper) : cached;
}

/* Read the events of a bucket */
static RaWindow *
load_range(RaFeatureSet *fs, const RaWindowAccess *look, int lookup, RaLack *lack, bool borrow)
{
	return read_window(look, lookup, (RaRebuild) {.lower = lack->from}, lack->to);
}

/* Update the pointer to a kept window that was reallocated to take in a bucket's events */
static void
note_moved(const RaWindowAccess *look, int lookup, const RaWindow *window, RaWindow *next)
{
	RaPrivateWindow *kept = ((const Reading *) look->arg)->kept;

	if (kept != NULL && kept->window == window)
		kept->window = next;
}

/* Read rows of the source up to "upper".  Returns NULL if the numbers do not fit a window. */
static RaWindow *
read_window(const RaWindowAccess *look, int lookup, RaRebuild rebuild, int64 upper)
{
	RaFeatureSet *source = ((Reading *) look->arg)->source;
	Snapshot	snapshot = outer_snapshot(look);	/* may begin a trial, so it must come first */
	int			level = source->nature.by_settings ? ra_settings_enter() : -1;
	uint32		cached = rebuild.window != NULL ? rebuild.window->count : 0;
	RaWindow   *window;

	rebuild.arg = look->arg;
	window = ra_look_read(source, look, lookup, &rebuild, upper, snapshot, NULL);
	ra_large_source_reads += window != NULL && window->count >= cached + least_cached();
	ra_settings_leave(level);
	return window;
}

/* An RaRowFilter that accepts every row, and records its arrival number in the kept window's notes */
static bool
note_arrival(const RaTableRows *rows, const RaRow *row, void *arg)
{
	Reading    *reading = arg;
	RaSourceWindows *windows = reading->outer->sources;
	List	  **latest = &reading->kept->notes;
	Latest		next = {row->time, windows->arrival_of(windows, reading->source, rows)};

	if (next.arrival > (*latest != NIL ? ((Latest *) llast(*latest))->arrival : 0))
	{
		MemoryContext caller = MemoryContextSwitchTo(windows->kept->cxt);

		*latest = lappend(*latest, memcpy(palloc(sizeof(Latest)), &next, sizeof(Latest)));
		MemoryContextSwitchTo(caller);
	}
	return true;
}

/* An RaRowFilter that leaves out the rows that arrived after the event */
static bool
had_arrived(const RaTableRows *rows, const RaRow *row, void *arg)
{
	Reading    *reading = arg;
	RaSourceWindows *windows = reading->outer->sources;

	return windows->arrival_of(windows, reading->source, rows) <= windows->arrival ||
		windows->arrival == 0;
}

/* Leave out the rows that are not confirmed frauds if only those count, and in a backtest those that arrived later */
static const RaRow *
visible_row(const RaWindowAccess *look, const RaTableRows *rows, const RaRow *other)
{
	const RaSourceWindows *windows = ((const Reading *) look->arg)->outer->sources;

	if (((const Reading *) look->arg)->source->confirmed)
	{
		RaConfirmations confirmations = confirmations_of(look);

		return ra_is_confirmed(&confirmations, other, other->time) ? other : NULL;
	}
	if (windows == NULL || windows->arrival_of == NULL)
		return other;
	return had_arrived(rows, other, look->arg) ? other : NULL;
}

/* Return the highest arrival number among the rows up to an event time */
static uint64
latest_arrival(const RaPrivateWindow *kept, int64 time)
{
	int			lo = 0;
	int			hi = list_length(kept->notes);

	while (lo < hi)
	{
		int			middle = lo + (hi - lo) / 2;

		if (((Latest *) list_nth(kept->notes, middle))->time <= time)
			lo = middle + 1;
		else
			hi = middle;
	}
	return lo > 0 ? ((Latest *) list_nth(kept->notes, lo - 1))->arrival : 0;
}
