/*
 * private_windows.c
 *	  Keeps windows that were read under one snapshot, so that they serve further events.
 *
 * Reading a window for each event would take quadratic time.  Yet the cache lacks the latest rows
 * of a source (source.c), windows that reach to the end of a wait or leave the event out
 * (rules/score/waited.c), and the single events of a bucketed history (compute/batch_look.c).  The
 * table does not change under one snapshot, so such a window can be kept or discarded at will.
 *
 * If events come in order of time, a window can slide along with them.  It starts as a copy of the
 * cached window if possible, and each further row is read from the table once.  To leave an event
 * out, it is removed, and put back when the window is used next.  Both move the events after it, so
 * the window should not be read far ahead.
 *
 * Windows that change while they are kept belong to the code that changes them: those of a batch to
 * update/missing.c, those of a transaction to overlay/xact_cache.c, and those of a backtest to
 * backtest/windows/as_of.c.
 */
#include "postgres.h"

#include "utils/memutils.h"

#include "features/compute/private_windows.h"
#include "features/overlay/xact_cache.h"

static void copy_cached(RaPrivateWindow *kept, RaInstance instance, int64 needed, int64 upper);
static void remove_event(RaPrivateWindow *kept, const RaRow *row);
static void put_back(RaPrivateWindow *kept);
static void empty_entry(RaPrivateWindow *kept);


RaPrivateWindows *
ra_private_windows(Size limit)
{
	RaPrivateWindows *set = palloc0(sizeof(RaPrivateWindows));

	set->limit = limit;
	set->cxt = AllocSetContextCreate(CurrentMemoryContext, "risk_alert private windows",
									 ALLOCSET_DEFAULT_SIZES);
	return set;
}

RaPrivateWindow *
ra_private_find(RaPrivateWindows *set, const RaEntity *entity, RaEntityHash hash, int64 ahead)
{
	RaPrivateKey key = {hash, ahead, entity};
	RaPrivateWindow *kept;
	bool		found;

	if (set->table == NULL)
	{
		HASHCTL		ctl = {.keysize = offsetof(RaPrivateKey, entity) + sizeof(RaEntity *),
		.entrysize = sizeof(RaPrivateWindow), .hcxt = set->cxt};

		set->table = hash_create("risk_alert private windows", 64, &ctl,
								 HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
	}
	kept = hash_search(set->table, &key, HASH_ENTER, &found);
	if (!found)
		*kept = (RaPrivateWindow) {key, NULL, PG_INT64_MAX, PG_INT64_MIN};
	return kept;
}

RaPrivateWindow *
ra_private_renew(RaPrivateWindows *set, RaPrivateWindow *kept)
{
	RaPrivateKey key = kept->key;

	if (MemoryContextMemAllocated(set->cxt, true) <= set->limit)
	{
		empty_entry(kept);
		return kept;
	}
	MemoryContextReset(set->cxt);
	set->table = NULL;
	return ra_private_find(set, key.entity, key.hash, key.ahead);
}

RaWindow *
ra_private_slide(RaPrivateWindows *set, RaFeatureSet *fs, const RaWindowAccess *look, int lookup,
				 int64 needed, int64 ahead, const RaInstance *instances)
{
	int			entity_no = fs->lookups[lookup].entity;
	const RaEntity *entity = &fs->entities[entity_no];
	int64		time = look->row->time;
	int64		upper = Min(time, PG_INT64_MAX - 1 - ahead) + ahead;
	RaRebuild	rebuild = {.lower = needed, .values = ra_look_values(fs, look, lookup)};
	RaPrivateWindow *kept = ra_private_find(set, entity, look->lookups[lookup].hash, ahead);
	MemoryContext caller;

	/* the window serves many events, so it cannot depend on which rows one of them sees */
	Assert(look->methods->visible == NULL);

	/*
	 * A window may be larger than the limit, and is then kept as long as no other one is needed.
	 * A window that keeps only the earliest events cannot take a removed event back, so it is read
	 * again each time.
	 */
	if (kept->window == NULL || entity->spec.earliest > 0)
		kept = ra_private_renew(set, kept);
	caller = MemoryContextSwitchTo(set->cxt);
	put_back(kept);
	if (kept->window != NULL && (kept->window->complete_from > needed || kept->upper < needed))
		empty_entry(kept);
	if (kept->window == NULL && entity->spec.earliest == 0 && instances != NULL)
		copy_cached(kept, instances[entity_no], needed, upper);
	if (kept->window != NULL && kept->upper < time)
	{
		/* read only the rows that it lacks */
		(void) ra_window_trim(kept->window, &entity->spec,
							  Min(needed, ra_time_before(kept->upper, entity->max_span)));
		rebuild.window = kept->window;
		rebuild.lower = kept->upper;
	}
	if (kept->window == NULL || kept->upper < time)
	{
		(void) ra_look_read(fs, look, lookup, &rebuild, upper, ra_look_snapshot(look), NULL);
		kept->window = rebuild.window;
		kept->lower = kept->window->complete_from;
		kept->upper = upper;
		if (rebuild.wide)
			empty_entry(kept);
	}
	if (kept->window != NULL && look->replaced != NULL)
		remove_event(kept, look->replaced);
	MemoryContextSwitchTo(caller);
	return kept->window;
}

/* Copy the cached window up to "upper", if it holds every event after "needed" individually, not in buckets */
static void
copy_cached(RaPrivateWindow *kept, RaInstance instance, int64 needed, int64 upper)
{
	uint32		change;

	kept->window = ra_cache_copy(instance, kept->key.hash, &change);
	if (kept->window == NULL || kept->window->past != 0 || kept->window->complete_from > needed)
	{
		empty_entry(kept);
		return;
	}
	ra_window_cut(kept->window, &kept->key.entity->spec, ra_window_bound(kept->window, upper));
	kept->lower = kept->window->complete_from;
	kept->upper = upper;
}

/* Take a row out of the window, and keep a copy of its event in one allocation */
static void
remove_event(RaPrivateWindow *kept, const RaRow *row)
{
	const RaWindowSpec *spec = &kept->key.entity->spec;
	int64		at = ra_window_find(kept->window, row->time, row->key);
	Size		size = spec->nmeasures * sizeof(RaValue);
	RaValue		values[RA_MAX_MEASURES];
	RaValue    *copies;
	RaEvent		event;
	char	   *bytes;

	Assert(kept->removed == NULL);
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
put_back(RaPrivateWindow *kept)
{
	RaWindow   *window;

	if (kept->removed == NULL)
		return;
	window = ra_window_append(kept->window, &kept->key.entity->spec, kept->removed);
	pfree(kept->removed);
	kept->removed = NULL;
	if (window != NULL)
		kept->window = window;
	else
		empty_entry(kept);
}

/* Free what an entry holds, so that it covers no time */
static void
empty_entry(RaPrivateWindow *kept)
{
	if (kept->window != NULL)
		pfree(kept->window);
	if (kept->removed != NULL)
		pfree(kept->removed);
	list_free_deep(kept->notes);
	*kept = (RaPrivateWindow) {kept->key, NULL, PG_INT64_MAX, PG_INT64_MIN};
}
