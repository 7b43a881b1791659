/*
 * source.c
 *	  Features whose windows hold the rows of another stream.
 *
 * For each source, the stream has a second feature set over the source's table, with just these
 * features.  In the stream's own set, they belong to an entity without windows, whose lookup
 * supplies the values that select a window of the source.
 *
 * That window is read from the source's table with the caller's snapshot.  So every committed row
 * counts, however far the source's worker has come, and the source's writers do no extra work.  The
 * worker and backtests keep the windows for as long as they use one snapshot.
 */
#include "postgres.h"

#include "utils/datum.h"
#include "utils/memutils.h"

#include "features/eval/identity.h"
#include "features/load/rewritten.h"
#include "features/load/table_rows.h"
#include "features/overlay/xact_cache.h"
#include "features/source.h"

/* Windows are prefetched only if the events' times lie within this many window lengths */
#define PREFETCH_SPANS 16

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
	RaPrivateWindow *filling;	/* the window being read in full */
} Reading;

static void prefetch_lookup(const RaFeatureSet *fs, const RaLookup *lookup,
							RaSourceWindows *windows, List *rows, int64 first, int64 last,
							Snapshot snapshot);
static Snapshot outer_snapshot(const RaWindowAccess *look);
static RaWindow *load_window(RaFeatureSet *fs, const RaWindowAccess *look, int lookup,
							 int64 needed);
static RaWindow *read_window(const RaWindowAccess *look, int lookup, int64 lower, int64 upper,
							 RaRowFilter filter);
static bool note_arrival(const RaTableRows *rows, const RaRow *row, void *arg);
static bool had_arrived(const RaTableRows *rows, const RaRow *row, void *arg);
static const RaRow *visible_row(const RaWindowAccess *look, const RaTableRows *rows,
								const RaRow *other);
static uint64 latest_arrival(const RaPrivateWindow *kept, int64 time);

static const RaWindowMethods methods = {
	.load = load_window,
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

	if (last / PREFETCH_SPANS - first / PREFETCH_SPANS > entity->max_span)
		return;
	foreach(lc, rows)
	{
		rebuilds[n].values = ra_lookup_values(fs, &lookup->columns, lfirst(lc));
		if (rebuilds[n].values == NULL)
			continue;
		kept[n] = ra_private_find(set, entity,
								  ra_entity_id_of(&entity->columns, rebuilds[n].values).hash, 0);
		if (kept[n]->lower != PG_INT64_MAX)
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

void
ra_source_compute(RaFeatureSet *fs, const RaWindowAccess *outer, int lookup_no, const RaRow *row)
{
	const RaLookup *lookup = &fs->lookups[lookup_no];
	RaFeatureSet *source = fs->entities[lookup->entity].source;
	int			l = fs->entities[lookup->entity].source_lookup;
	RaEntityId *lookups = palloc0(source->nlookups * sizeof(RaEntityId));
	Reading		reading = {outer, source};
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

	if (look.given != NULL)
		lookups[l] = ra_entity_id_of(&source->lookups[l].columns, look.given);
	ra_lookup_compute(source, &look, l, ra_feature_results(source));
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

	if (windows == NULL)
		return read_window(look, lookup, needed, time, NULL);
	kept = ra_private_find(windows->kept, entity, look->lookups[lookup].hash, 0);
	if (kept->lower > needed || kept->upper < time)
	{
		MemoryContext caller;

		kept = ra_private_renew(windows->kept, kept);

		/* the margins serve the following events, and those that are a little late */
		kept->lower = ra_time_before(needed, entity->max_span / 4);
		time += Min(entity->max_span, PG_INT64_MAX - 1 - Max(time, 0));
		reading->filling = kept;
		caller = MemoryContextSwitchTo(windows->kept->cxt);
		kept->window = read_window(look, lookup, kept->lower, time,
								   windows->arrival_of != NULL ? note_arrival : NULL);
		MemoryContextSwitchTo(caller);
		kept->upper = time;
	}
	if (windows->arrival != 0 && latest_arrival(kept, look->row->time) > windows->arrival)
		return read_window(look, lookup, needed, look->row->time, had_arrived);
	return kept->window;
}

/* Returns NULL if the numbers do not fit a window */
static RaWindow *
read_window(const RaWindowAccess *look, int lookup, int64 lower, int64 upper, RaRowFilter filter)
{
	RaFeatureSet *source = ((Reading *) look->arg)->source;
	Snapshot	snapshot = outer_snapshot(look);	/* may begin a trial, which comes first */
	int			level = ra_settings_enter();
	RaRebuild	rebuild = {.lower = lower, .filter = filter, .arg = look->arg};
	RaWindow   *window = ra_look_read(source, look, lookup, &rebuild, upper, snapshot, NULL);

	ra_settings_leave(level);
	return window;
}

/* An RaRowFilter that takes every row, and notes the arrivals in the window being read */
static bool
note_arrival(const RaTableRows *rows, const RaRow *row, void *arg)
{
	Reading    *reading = arg;
	RaSourceWindows *windows = reading->outer->sources;
	List	  **latest = &reading->filling->notes;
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

/* In a backtest, leave out the rows that arrived after the event */
static const RaRow *
visible_row(const RaWindowAccess *look, const RaTableRows *rows, const RaRow *other)
{
	const RaSourceWindows *windows = ((const Reading *) look->arg)->outer->sources;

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
