/*
 * shared.c
 *	  Computes the features of shared entities, whose rows are on several nodes.
 *
 * The tables of all nodes together are the truth, and a window can always be gathered from them.
 * One node, the entity's owner, caches that window (scale/owner/owner.c).  Both ways use the code here.
 *
 * Nodes have no common order of arrival.  So a row counts all committed rows of its own time,
 * except for new ones that follow it in the same list of requests.
 */
#include "postgres.h"

#include "executor/executor.h"
#include "miscadmin.h"
#include "utils/datum.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"

#include "features/compute/equal_times.h"
#include "features/compute/last.h"
#include "features/compute/shared.h"
#include "features/eval/trial.h"
#include "features/overlay/open_rows.h"
#include "features/update/feed.h"

/* Gathered windows are used and freed as soon as they take this much memory */
#define GATHERED_BYTES ((Size) 64 << 20)

void		(*ra_ask_owners_hook) (RaFeatureSet *fs, List *requests, RaAsking how) = NULL;
void		(*ra_reserve_prepared_hook) (const RaFeatureSet *fs, const RaRow *row, uint64 xid,
										 bool replaces) = NULL;
void		(*ra_send_changes_hook) (int32 stream_id) = NULL;

static int	compare_requests(const ListCell *a, const ListCell *b);
static void answer_gathered(RaFeatureSet *fs, const RaRequestGroup *group, const RaRebuild *result,
							void *snapshot);
static bool has_ties(const RaRequestGroup *group, const RaWindow *window);
static void answer_each(RaWindowSource *source, const RaRequestGroup *group);
static void answer_ties(RaWindowSource *source, const RaRequestGroup *group, const RaWindow *whole);
static void put_back(RaWindowSource *source, const RaWindowSpec *spec, const RaWindow *whole,
					 uint32 index);
static void answer(RaWindowSource *source, const RaRequest *request);
static RaWindow *source_window(RaFeatureSet *fs, const RaWindowAccess *look, int lookup,
							   int64 needed);
static RaWindow *source_range(RaFeatureSet *fs, const RaWindowAccess *look, int lookup,
							  RaLack *lack, bool borrow);
static void source_moved(const RaWindowAccess *look, int lookup, const RaWindow *window,
						 RaWindow *next);
static Snapshot refuse_snapshot(const RaWindowAccess *look);

static const RaWindowMethods methods = {
	.load = source_window,
	.load_range = source_range,
	.moved = source_moved,
	.snapshot = refuse_snapshot
};

static inline RaWindow *
copy_window(const RaWindow *window)
{
	return memcpy(palloc_extended(window->size, MCXT_ALLOC_HUGE), window, window->size);
}

RaKnownFeatures *
ra_known_features(const RaFeatureSet *fs)
{
	RaKnownFeatures *known = palloc0(sizeof(RaKnownFeatures));

	known->lookups = palloc0(fs->nlookups * sizeof(bool));
	known->values = palloc(fs->nfeatures * sizeof(NullableDatum));
	return known;
}

const RaColumns *
ra_request_columns(const RaFeatureSet *fs, const RaRequest *request)
{
	const RaLookup *lookup = &fs->lookups[request->lookup];

	return ra_is_question(request) ? &lookup->columns : &fs->entities[lookup->entity].columns;
}

List *
ra_requests_by_window(const RaFeatureSet *fs, List *requests)
{
	HASHCTL		ctl = {.keysize = offsetof(RaRequestGroup, values),
	.entrysize = sizeof(RaRequestGroup), .hcxt = CurrentMemoryContext};
	HTAB	   *by_window = hash_create("risk_alert requests", list_length(requests) + 1, &ctl,
										HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
	List	   *groups = NIL;
	ListCell   *lc;

	foreach(lc, requests)
	{
		RaRequest  *request = lfirst(lc);
		const RaColumns *columns = ra_request_columns(fs, request);
		RaRequestGroup key = {.lookup = request->lookup};
		RaRequestGroup *group;
		bool		found;

		if (!request->row->timed || (request->known != NULL && request->known->lookups[key.lookup]))
			continue;
		key.values = ra_lookup_values(fs, columns, request->row);
		if (key.values == NULL)
			continue;
		key.hash = ra_entity_id_of(columns, key.values).hash;
		group = hash_search(by_window, &key, HASH_ENTER, &found);
		if (!found)
		{
			*group = key;
			groups = lappend(groups, group);
		}
		request->position = foreach_current_index(lc);
		group->requests = lappend(group->requests, request);
	}
	foreach(lc, groups)
	{
		RaRequestGroup *group = lfirst(lc);

		list_sort(group->requests, compare_requests);
		group->first = ((RaRequest *) linitial(group->requests))->row->time;
		group->last = ((RaRequest *) llast(group->requests))->row->time;
	}
	return groups;
}

static int
compare_requests(const ListCell *a, const ListCell *b)
{
	const RaRequest *x = lfirst(a);
	const RaRequest *y = lfirst(b);

	if (x->row->time != y->row->time)
		return x->row->time < y->row->time ? -1 : 1;
	return x->position - y->position;
}

void
ra_shared_gather(RaFeatureSet *fs, List *groups, bool to_keep, Snapshot snapshot,
				 RaGatheredCallback callback, void *arg)
{
	RaRebuild  *rebuilds = palloc(list_length(groups) * sizeof(RaRebuild));

	for (int l = 0; l < fs->nlookups; l++)
	{
		const RaEntity *entity = &fs->entities[fs->lookups[l].entity];
		int64		upper = to_keep ? PG_INT64_MAX - 1 : PG_INT64_MIN;
		List	   *chosen = NIL;
		ListCell   *lc;

		foreach(lc, groups)
		{
			RaRequestGroup *group = lfirst(lc);

			if (group->lookup != l)
				continue;
			rebuilds[list_length(chosen)] = (RaRebuild) {.values = group->values,
			.lower = (to_keep ? ra_kept_from : ra_needed_from) (entity, group->first),
			.fold = to_keep};
			upper = Max(upper, group->last);
			chosen = lappend(chosen, group);
		}
		for (int i = 0; i < list_length(chosen);)
		{
			int			end = i + ra_rebuild_some(fs, fs->lookups[l].entity,
												  list_length(chosen) - i,
												  rebuilds + i, upper, snapshot, NULL,
												  GATHERED_BYTES);

			for (; i < end; i++)
			{
				callback(fs, list_nth(chosen, i), &rebuilds[i], arg);
				pfree(rebuilds[i].window);
			}
		}
	}
}

void
ra_shared_ask(RaFeatureSet *fs, List *requests, RaAsking how)
{
	RaTrial		trial;

	ra_trial_begin(&trial);
	ra_ask_owners_hook(fs, requests, how);
	ra_trial_end(&trial);
}

void
ra_shared_compute(RaFeatureSet *fs, List *requests, RaAsking how)
{
	Snapshot	snapshot;
	RaTrial		trial;

	ra_shared_ask(fs, requests, how);

	/* take a new snapshot: asking the owners may have waited for transactions that were committing on several nodes */
	snapshot = RegisterSnapshot(GetLatestSnapshot());
	ra_trial_begin(&trial);
	ra_shared_gather(fs, ra_requests_by_window(fs, requests), false, snapshot, answer_gathered,
					 snapshot);
	ra_trial_end(&trial);
	UnregisterSnapshot(snapshot);
}

static void
answer_gathered(RaFeatureSet *fs, const RaRequestGroup *group, const RaRebuild *result,
				void *snapshot)
{
	RaWindowSource source = {fs, NULL, result->wide ? NULL : result->window, snapshot};

	if (source.window != NULL && has_ties(group, source.window))
		answer_ties(&source, group, source.window);
	else
		answer_each(&source, group);
}

void
ra_shared_from_cache(RaWindowSource *cache, const RaRequestGroup *group)
{
	RaInstance	instance = cache->instances[cache->fs->lookups[group->lookup].entity];
	bool		wide;
	RaWindow   *window = ra_cache_lock(instance, group->hash, RA_CACHE_PEEK, &wide);
	bool		tied = window != NULL && has_ties(group, window);
	bool		single = window != NULL && window->complete_from < group->first;
	uint32		change;

	ra_cache_unlock(instance, group->hash);
	if (!tied)
		answer_each(cache, group);
	else if (single && (window = ra_cache_copy(instance, group->hash, &change)) != NULL)
	{
		answer_ties(cache, group, window);
		pfree(window);
	}
}

/* Return true if a new row of the group is followed by a peer in the window.  Does not throw. */
static bool
has_ties(const RaRequestGroup *group, const RaWindow *window)
{
	ListCell   *lc;

	foreach(lc, group->requests)
	{
		const RaRequest *request = lfirst(lc);

		if (request->kind == RA_SCORE_NEW && ra_is_among_peers(window, request->row))
			return true;
	}
	return false;
}

/* Answer the requests of a group one by one */
static void
answer_each(RaWindowSource *source, const RaRequestGroup *group)
{
	ListCell   *lc;

	foreach(lc, group->requests)
		answer(source, lfirst(lc));
}

/*
 * Answer from a copy of the window that is cut off before the first new row.  The other events are
 * put back as time advances, and each new row after it has been answered.
 */
static void
answer_ties(RaWindowSource *source, const RaRequestGroup *group, const RaWindow *whole)
{
	const RaFeatureSet *fs = source->fs;
	const RaWindowSpec *spec = &fs->entities[fs->lookups[group->lookup].entity].spec;
	RaWindowSource before = *source;
	int64	   *indexes = palloc(list_length(group->requests) * sizeof(int64));
	Bitmapset  *is_new = NULL;
	uint32		next;
	ListCell   *lc;

	foreach(lc, group->requests)
	{
		const RaRequest *request = lfirst(lc);
		int64		index = request->kind != RA_SCORE_NEW ? -1 :
			ra_window_find(whole, request->row->time, request->row->key);

		indexes[foreach_current_index(lc)] = index;
		if (index >= 0)
			is_new = bms_add_member(is_new, (int) index);
	}
	next = bms_next_member(is_new, -1);
	source->instances = NULL;
	source->window = copy_window(whole);
	ra_window_cut(source->window, spec, next);
	foreach(lc, group->requests)
	{
		const RaRequest *request = lfirst(lc);

		for (uint32 end = ra_window_bound(whole, request->row->time); next < end; next++)
		{
			if (!bms_is_member((int) next, is_new))
				put_back(source, spec, whole, next);
		}
		answer(source, request);
		if (indexes[foreach_current_index(lc)] >= 0)
			put_back(source, spec, whole, (uint32) indexes[foreach_current_index(lc)]);
	}
	if (source->window != NULL)
		pfree(source->window);
	*source = before;
	bms_free(is_new);
}

/* Add an event of the whole window to the source's copy */
static void
put_back(RaWindowSource *source, const RaWindowSpec *spec, const RaWindow *whole, uint32 index)
{
	RaValue		values[RA_MAX_MEASURES];
	RaEvent		event = ra_window_event(whole, spec, index, values);

	if (source->window != NULL)
		source->window = ra_window_append(source->window, spec, &event);
}

/* Compute the features of one request.  On an owner, the request may remain unanswered. */
static void
answer(RaWindowSource *source, const RaRequest *request)
{
	RaFeatureSet *fs = source->fs;
	const RaLookup *lookup = &fs->lookups[request->lookup];
	MemoryContext caller = CurrentMemoryContext;
	MemoryContext scratch = AllocSetContextCreate(caller, "risk_alert row", ALLOCSET_DEFAULT_SIZES);
	RaWindowAccess look;
	bool		computed = true;

	CHECK_FOR_INTERRUPTS();
	MemoryContextSwitchTo(scratch);
	look = ra_shared_look(source, request->row, request->lookup);
	if (source->snapshot != NULL)
		ra_lookup_compute(fs, &look, request->lookup, ra_feature_results(fs));
	else
		computed = ra_lookup_from_windows(fs, &look, request->lookup, ra_feature_results(fs));
	MemoryContextSwitchTo(caller);
	for (int i = 0; i < lookup->nfeatures && computed; i++)
	{
		int			f = lookup->features[i];
		NullableDatum *value = &request->known->values[f];

		value->isnull = fs->values->tts_isnull[f];
		value->value = value->isnull ? (Datum) 0 :
			datumCopy(fs->values->tts_values[f], fs->features[f].result_typbyval,
					  fs->features[f].result_typlen);
	}
	request->known->lookups[request->lookup] = computed;
	MemoryContextDelete(scratch);
}

RaWindowAccess
ra_shared_look(RaWindowSource *source, const RaRow *row, int lookup)
{
	RaFeatureSet *fs = source->fs;
	RaEntityId *ids = palloc0(fs->nentities * sizeof(RaEntityId));
	RaEntityId *lookups = palloc0(fs->nlookups * sizeof(RaEntityId));
	RaWindowAccess look = {.methods = &methods, .arg = source, .row = row, .ids = ids,
		.lookups = lookups, .measures = (RaValue **) palloc0(fs->nentities * sizeof(RaValue *)),
	.snapshot = source->snapshot, .instances = source->instances, .hints = true};
	bool		all = ra_lookup_has_nested(fs, &fs->lookups[lookup]);

	ResetExprContext(fs->econtext);
	ra_row_store(fs, row);
	for (int e = 0; e < fs->nentities; e++)
	{
		RaValue    *values;

		if (!all && e != fs->lookups[lookup].entity)
			continue;
		ids[e] = ra_own_id(fs, &fs->entities[e], row, false);
		values = palloc(fs->entities[e].spec.nmeasures * sizeof(RaValue));
		look.measures[e] = ra_measure_row(fs, &fs->entities[e], values) ? values : NULL;
	}
	lookups[lookup] = ra_look_lookup_id(fs, &look, lookup);
	return look;
}

/* Return the source's window; if the row lies among others of its time, a copy without the row */
static RaWindow *
source_window(RaFeatureSet *fs, const RaWindowAccess *look, int lookup, int64 needed)
{
	RaWindow   *window = ((const RaWindowSource *) look->arg)->window;

	if (window == NULL || !ra_is_among_peers(window, look->row))
		return window;
	window = copy_window(window);
	(void) ra_window_remove(window, &fs->entities[fs->lookups[lookup].entity].spec, look->row->time,
							look->row->key);
	return window;
}

/*
 * Read a bucket of a cached window.  If open rows fall into it, the window is a private copy.
 * A feature that needs all events is left to the asking node.
 */
static RaWindow *
source_range(RaFeatureSet *fs, const RaWindowAccess *look, int lookup, RaLack *lack, bool borrow)
{
	RaWindowSource *source = look->arg;
	RaWindow   *events = borrow ? NULL : source->read_bucket(source, lack);

	ra_row_store(fs, look->row);
	return events == NULL || look->recent == NULL ? events :
		ra_open_rows_add_range(events, &fs->entities[fs->lookups[lookup].entity],
							   &look->recent[lookup], lack);
}

/* Update the source's pointer to its window, which was reallocated to take in a bucket's events */
static void
source_moved(const RaWindowAccess *look, int lookup, const RaWindow *window, RaWindow *next)
{
	RaWindowSource *source = look->arg;

	if (source->window == window)
		source->window = next;
}

/* Raise an error instead of returning a snapshot: an owner does not read tables, so the asking node must do it */
static Snapshot
refuse_snapshot(const RaWindowAccess *look)
{
	const RaWindowSource *source = look->arg;

	ereport(ERROR,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("a window of stream \"%s\" is not in memory", source->fs->name)));
}
