/*
 * owner.c
 *	  The windows of shared entities that this node owns.
 *
 * They are a cache of all nodes' tables, in the same shared memory as the worker's windows but in
 * instances of their own.  Nothing is stored on disk.  They keep every event, without buckets,
 * because buckets rely on this server's transaction IDs.
 *
 * A change is ignored if its window is not cached, and applying it twice does no harm.  That is
 * right as long as no change slips in between reading a window and caching it.  So all functions
 * here hold a lock on the stream's windows, which also makes them the cache's only writer.  Reading
 * rows on other nodes takes no such lock, so nodes cannot deadlock.
 */
#include "postgres.h"

#include "executor/executor.h"
#include "miscadmin.h"
#include "storage/lock.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"

#include "features/update/apply.h"
#include "scale/owner.h"

/* Field 4 of the advisory lock; PostgreSQL's own functions use 1 and 2 */
#define WINDOWS_LOCK_KIND 0x726f

/* Reading an event from another node takes about as long as moving this many within a window */
#define MOVES_PER_READ 400

static RaInstance *lock_windows(const RaFeatureSet *fs);
static void unlock_windows(const RaFeatureSet *fs);
static void renew_instances(const RaFeatureSet *fs, RaInstance *instances, uint64 stamp);
static void change_window(RaFeatureSet *fs, const RaRequestGroup *group, RaInstance instance);
static bool change_event(const RaEntity *entity, const RaRequestGroup *group, RaInstance instance,
						 const RaEvent *event);
static bool is_missing(const RaFeatureSet *fs, const RaRequestGroup *group,
					   const RaInstance *instances);
static void cache_window(RaFeatureSet *fs, const RaRequestGroup *group, const RaRebuild *result,
						 void *instances);

/* The worker has an instance with the plain layout hash, which stays empty */
static inline uint64
owned_layout(const RaEntity *entity)
{
	return ~entity->layout_hash;
}

static inline LOCKTAG
windows_lock(const RaFeatureSet *fs)
{
	LOCKTAG		tag;

	SET_LOCKTAG_ADVISORY(tag, MyDatabaseId, fs->stream_id, 0, WINDOWS_LOCK_KIND);
	return tag;
}

/*
 * Lock the stream's windows, and return their instances by entity.  The lock belongs to the top
 * transaction, since a failing expression rolls back the trial.
 */
static RaInstance *
lock_windows(const RaFeatureSet *fs)
{
	RaInstance *instances = palloc0(fs->nentities * sizeof(RaInstance));
	ResourceOwner owner = CurrentResourceOwner;
	LOCKTAG		tag = windows_lock(fs);

	CurrentResourceOwner = TopTransactionResourceOwner;
	(void) LockAcquire(&tag, ExclusiveLock, false, false);
	CurrentResourceOwner = owner;
	for (int e = 0; e < fs->nentities; e++)
	{
		if (fs->entities[e].shared)
			instances[e] = ra_cache_find_instance(owned_layout(&fs->entities[e]));
	}
	return instances;
}

static void
unlock_windows(const RaFeatureSet *fs)
{
	ResourceOwner owner = CurrentResourceOwner;
	LOCKTAG		tag = windows_lock(fs);

	CurrentResourceOwner = TopTransactionResourceOwner;
	(void) LockRelease(&tag, ExclusiveLock, false);
	CurrentResourceOwner = owner;
}

void
ra_owned_change(RaFeatureSet *fs, List *groups, TimestampTz deadline)
{
	RaInstance *instances = lock_windows(fs);
	bool		late = GetCurrentTimestamp() >= deadline;
	ListCell   *lc;

	foreach(lc, groups)
	{
		const RaRequestGroup *group = lfirst(lc);
		RaInstance	instance = instances[fs->lookups[group->lookup].entity];

		/*
		 * A late message could undo changes that were sent after it.  Without an instance, any
		 * windows are of another layout, and would miss these changes.
		 */
		if (late || instance.serial == 0)
		{
			ra_cache_end_owned(fs->stream_id);
			break;
		}
		change_window(fs, group, instance);
	}
	unlock_windows(fs);
}

/* Apply a group's changes, or drop the window if reading it again is cheaper or necessary */
static void
change_window(RaFeatureSet *fs, const RaRequestGroup *group, RaInstance instance)
{
	RaEntity   *entity = &fs->entities[fs->lookups[group->lookup].entity];
	bool		wide;
	RaWindow   *window = ra_cache_lock(instance, group->hash, RA_CACHE_PEEK, &wide);
	uint64		count = window != NULL ? window->count : 0;
	uint64		moves = 0;
	bool		kept;
	ListCell   *lc;

	foreach(lc, window != NULL ? group->requests : NIL)
	{
		const RaRequest *request = lfirst(lc);
		int64		time = request->row->time;

		if (time > window->complete_from)
			moves += count - ra_window_bound(window, time - (request->kind == RA_REMOVE_ROW));
	}
	ra_cache_unlock(instance, group->hash);
	if (window == NULL || wide)
		return;
	kept = moves <= MOVES_PER_READ * (count + list_length(group->requests));
	for (int i = 0; kept && i < list_length(group->requests); i++)
	{
		const RaRequest *request = list_nth(group->requests, i);
		RaValue		values[RA_MAX_MEASURES];
		RaEvent		event = {request->row->time, request->row->key,
		request->kind == RA_ADD_ROW ? values : NULL};

		CHECK_FOR_INTERRUPTS();
		ResetExprContext(fs->econtext);
		ra_row_store(fs, request->row);
		kept = (event.values == NULL || ra_measure_row(fs, entity, values)) &&
			change_event(entity, group, instance, &event);
	}
	if (!kept)
		ra_cache_drop(instance, group->hash);
}

/* Add an event, or remove it if it has no values.  Returns false if the window cannot take it. */
static bool
change_event(const RaEntity *entity, const RaRequestGroup *group, RaInstance instance,
			 const RaEvent *event)
{
	int64		horizon = ra_kept_from(entity, group->first);

	for (int attempt = 0; attempt < 2; attempt++)
	{
		bool		wide;
		RaWindow   *window = ra_cache_lock(instance, group->hash, RA_CACHE_WRITE, &wide);
		RaWindowResult result = RA_WINDOW_OK;

		if (window != NULL && event->values != NULL)
			result = ra_window_add(window, &entity->spec, event);
		else if (window != NULL)
			(void) ra_window_remove(window, &entity->spec, event->time, event->key);
		ra_cache_unlock(instance, group->hash);
		if (result != RA_WINDOW_FULL)
			return result != RA_WINDOW_RANGE;
		if (!ra_cache_grow(instance, group->hash, &entity->spec, event, horizon, PG_INT64_MIN,
						   NULL))
			break;
	}
	return false;
}

bool
ra_owned_answer(RaFeatureSet *fs, List *groups, uint64 stamp)
{
	RaInstance *instances = lock_windows(fs);
	bool		complete = true;
	ListCell   *lc;

	for (int e = 0; e < fs->nentities; e++)
	{
		if (fs->entities[e].shared && ra_cache_stamp(instances[e]) != stamp)
		{
			renew_instances(fs, instances, stamp);
			break;
		}
	}
	foreach(lc, groups)
	{
		if (is_missing(fs, lfirst(lc), instances))
			complete = false;
		else
			ra_shared_from_cache(fs, lfirst(lc), instances);
	}
	unlock_windows(fs);
	return complete;
}

/* Replace the stream's instances with empty ones */
static void
renew_instances(const RaFeatureSet *fs, RaInstance *instances, uint64 stamp)
{
	ra_cache_end_owned(fs->stream_id);
	for (int e = 0; e < fs->nentities; e++)
	{
		const RaEntity *entity = &fs->entities[e];

		if (!entity->shared)
			continue;
		instances[e] = ra_cache_begin_instance(owned_layout(entity), fs->stream_id,
											   psprintf("%s (owned)", ra_instance_label(entity)),
											0);
		ra_cache_set_stamp(instances[e], stamp);
	}
}

/*
 * Should the group's window be read?  A "wide" entry only records, in complete_from, a time at
 * which the window did not fit.  It is tried again when that time has left the window.
 */
static bool
is_missing(const RaFeatureSet *fs, const RaRequestGroup *group, const RaInstance *instances)
{
	int			e = fs->lookups[group->lookup].entity;
	int64		needed = ra_needed_from(&fs->entities[e], group->first);
	bool		wide;
	const RaWindow *window = ra_cache_lock(instances[e], group->hash, RA_CACHE_PEEK, &wide);
	bool		missing = window == NULL ||
		(wide ? window->complete_from <= needed : window->complete_from > needed);

	ra_cache_unlock(instances[e], group->hash);
	return missing && instances[e].serial != 0;
}

void
ra_owned_load(RaFeatureSet *fs, List *groups)
{
	RaInstance *instances = lock_windows(fs);
	List	   *volatile missing = NIL;
	ListCell   *lc;

	/* taken under the lock, so it sees every change that was ignored before */
	Snapshot	snapshot = RegisterSnapshotOnOwner(GetLatestSnapshot(),
												   TopTransactionResourceOwner);

	foreach(lc, groups)
	{
		if (is_missing(fs, lfirst(lc), instances))
			missing = lappend(missing, lfirst(lc));
	}
	ra_placement_begin(fs, RA_FOR_ANY_ROW);
	PG_TRY();
	{
		ra_shared_gather(fs, missing, true, snapshot, cache_window, instances);
	}
	PG_FINALLY();
	{
		UnregisterSnapshotFromOwner(snapshot, TopTransactionResourceOwner);
		unlock_windows(fs);
	}
	PG_END_TRY();
}

/* Cache a window that has the rows of all nodes, or a note that it is too large */
static void
cache_window(RaFeatureSet *fs, const RaRequestGroup *group, const RaRebuild *result,
			 void *instances)
{
	int			e = fs->lookups[group->lookup].entity;
	bool		too_large = result->window->size > ra_cache_max_window();

	if (fs->placement->missing == NIL)
		(void) ra_cache_put(((RaInstance *) instances)[e], group->hash, !too_large ?
			result->window :
							ra_window_empty(&fs->entities[e].spec, group->last),
							result->wide || too_large);
}
