/*
 * waited_windows.c
 *	  Private windows for rules that wait, kept from one event to the next.
 *
 * A backtest has no windows that reach to the end of a wait, and the worker's contain the event,
 * which some features must leave out.  Reading such a window for each event would take quadratic
 * time.  Events come in order of time, so the window is kept and slides along with them.  It starts
 * as a copy of the cached window if possible, and each further row is read from the table once.
 *
 * To leave an event out, it is removed, and put back when the window is used next.  Both move the
 * events after it.  So a window is read no further ahead than one more wait.
 */
#include "postgres.h"

#include "utils/memutils.h"

#include "features/overlay/xact_cache.h"
#include "rules/score/waited_windows.h"

/* All windows are discarded when they take more memory than this */
#define KEPT_BYTES ((Size) 64 << 20)

typedef struct KeptKey
{
	RaEntityHash hash;
	int64		entity;
	int64		wait;
} KeptKey;

typedef struct Kept
{
	KeptKey		key;
	RaWindow   *window;			/* or NULL */
	int64		upper;			/* it has the rows up to this time ... */
	RaEvent    *removed;		/* ... except this one, unless NULL */
} Kept;

struct RaWaitedWindows
{
	RaFeatureSet *fs;
	const RaInstance *instances;
	MemoryContext cxt;			/* holds the table and its windows */
	HTAB	   *table;			/* NULL if there is no window */
};

static Kept *find_kept(RaWaitedWindows *windows, KeptKey key);
static void copy_cached(const RaWaitedWindows *windows, Kept *kept, int64 needed, int64 upper);
static void read_rows(RaFeatureSet *fs, Kept *kept, RaRebuild *rebuild, int64 upper,
					  Snapshot snapshot);
static void remove_event(Kept *kept, const RaWindowSpec *spec, const RaRow *row);
static void put_back(Kept *kept, const RaWindowSpec *spec);
static void drop_window(Kept *kept);


RaWaitedWindows *
ra_waited_windows(RaFeatureSet *fs, const RaInstance *instances)
{
	RaWaitedWindows *windows = palloc0(sizeof(RaWaitedWindows));

	windows->fs = fs;
	windows->instances = instances;
	windows->cxt = AllocSetContextCreate(CurrentMemoryContext, "risk_alert windows of waits",
										 ALLOCSET_DEFAULT_SIZES);
	return windows;
}

RaWindow *
ra_waited_window(RaWaitedWindows *windows, const RaWindowAccess *look, int lookup, int64 needed,
				 int64 wait)
{
	RaFeatureSet *fs = windows->fs;
	int			entity_no = fs->lookups[lookup].entity;
	const RaEntity *entity = &fs->entities[entity_no];
	int64		time = look->row->time;
	int64		upper = Min(time, PG_INT64_MAX - 1 - wait) + wait;
	RaRebuild	rebuild = {.lower = needed, .values = ra_look_values(fs, look, lookup)};
	Kept	   *kept = find_kept(windows, (KeptKey) {look->lookups[lookup].hash, entity_no, wait});
	MemoryContext caller = MemoryContextSwitchTo(windows->cxt);

	put_back(kept, &entity->spec);

	/* a window of the earliest events is short, and cannot take back an event */
	if (kept->window != NULL &&
		(kept->window->complete_from > needed || kept->upper < needed || entity->spec.earliest > 0))
		drop_window(kept);
	if (kept->window == NULL && entity->spec.earliest == 0)
		copy_cached(windows, kept, needed, upper);
	if (kept->window == NULL || kept->upper < time)
	{
		read_rows(fs, kept, &rebuild, upper, ra_look_snapshot(look));
		ra_row_store(fs, look->row);
	}
	if (kept->window != NULL && look->replaced != NULL)
		remove_event(kept, &entity->spec, look->replaced);
	MemoryContextSwitchTo(caller);
	return kept->window;
}

/* Return the entry of a window.  A new one, or one that was dropped, has no window. */
static Kept *
find_kept(RaWaitedWindows *windows, KeptKey key)
{
	HASHCTL		ctl = {.keysize = sizeof(KeptKey), .entrysize = sizeof(Kept), .hcxt = windows->cxt};
	Kept	   *kept;
	bool		found;

	/* a window may be larger than the limit, and is then kept as long as no other one is needed */
	if (windows->table != NULL && windows->fs->entities[key.entity].spec.earliest == 0 &&
		(kept = hash_search(windows->table, &key, HASH_FIND, NULL)) != NULL && kept->window != NULL)
		return kept;
	if (MemoryContextMemAllocated(windows->cxt, true) > KEPT_BYTES)
	{
		MemoryContextReset(windows->cxt);
		windows->table = NULL;
	}
	if (windows->table == NULL)
		windows->table = hash_create("risk_alert windows of waits", 64, &ctl,
									 HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
	kept = hash_search(windows->table, &key, HASH_ENTER, &found);
	if (!found)
		*kept = (Kept) {key};
	return kept;
}

/* Copy the cached window up to "upper", if it holds every event after "needed" singly */
static void
copy_cached(const RaWaitedWindows *windows, Kept *kept, int64 needed, int64 upper)
{
	uint32		change;

	if (windows->instances == NULL)
		return;
	kept->window = ra_cache_copy(windows->instances[kept->key.entity], kept->key.hash, &change);
	if (kept->window == NULL)
		return;
	if (kept->window->past != 0 || kept->window->complete_from > needed)
	{
		drop_window(kept);
		return;
	}
	ra_window_cut(kept->window, &windows->fs->entities[kept->key.entity].spec,
				  ra_window_bound(kept->window, upper));
	kept->upper = upper;
}

/* Read the window up to "upper", or the rows that it lacks.  If they do not fit, none is left. */
static void
read_rows(RaFeatureSet *fs, Kept *kept, RaRebuild *rebuild, int64 upper, Snapshot snapshot)
{
	const RaEntity *entity = &fs->entities[kept->key.entity];

	if (kept->window != NULL)
	{
		(void) ra_window_trim(kept->window, &entity->spec,
							  Min(rebuild->lower, ra_time_before(kept->upper, entity->max_span)));
		rebuild->window = kept->window;
		rebuild->lower = kept->upper;
	}
	ra_rebuild(fs, (int) kept->key.entity, rebuild, upper, snapshot, NULL);
	kept->window = rebuild->window;
	kept->upper = upper;
	if (rebuild->wide)
		drop_window(kept);
}

/* Take a row out of the window, and keep a copy of its event in one allocation */
static void
remove_event(Kept *kept, const RaWindowSpec *spec, const RaRow *row)
{
	int64		at = ra_window_find(kept->window, row->time, row->key);
	Size		size = spec->nmeasures * sizeof(RaValue);
	RaValue		values[RA_MAX_MEASURES];
	RaValue    *copies;
	RaEvent		event;
	char	   *bytes;

	if (at < 0)
		return;
	event = ra_window_event(kept->window, spec, (uint32) at, values);
	kept->removed = palloc(sizeof(RaEvent) + size + ra_window_event_bytes(spec, &event));
	copies = memcpy(kept->removed + 1, values, size);
	*kept->removed = (RaEvent) {row->time, row->key, copies};
	bytes = (char *) copies + size;
	for (int m = 0; m < spec->nmeasures; m++)
	{
		if (spec->measures[m].kind != RA_MEASURE_BYTES || values[m].state == RA_VALUE_NONE)
			continue;
		copies[m].v.p = memcpy(bytes, values[m].v.p, values[m].len);
		bytes += values[m].len;
	}
	(void) ra_window_remove(kept->window, spec, row->time, row->key);
}

/* Undo remove_event() */
static void
put_back(Kept *kept, const RaWindowSpec *spec)
{
	RaWindow   *window;

	if (kept->removed == NULL)
		return;
	window = ra_window_append(kept->window, spec, kept->removed);
	if (window != NULL)
		kept->window = window;
	else
		drop_window(kept);
	pfree(kept->removed);
	kept->removed = NULL;
}

static void
drop_window(Kept *kept)
{
	pfree(kept->window);
	kept->window = NULL;
}
