/*
 * older.c
 *	  Applies changes to events in the bucketed history of a large window.
 *
 * Applying an event to individual events is idempotent, but applying it to a bucket's aggregates is
 * not.  A failed batch is repeated, so on abort the buckets that it changed are marked stale.
 */
#include "postgres.h"

#include "access/xact.h"
#include "executor/executor.h"
#include "utils/memutils.h"

#include "features/eval/trial.h"
#include "features/update/older.h"

/* A bucket whose aggregates this transaction has changed */
typedef struct Changed
{
	RaInstance	instance;
	RaEntityHash hash;
	int64		time;
} Changed;

static Changed *changed = NULL;
static int	nchanged = 0;
static int	changed_alloc = 0;

static bool is_past(RaFeed *feed, int n, RaEntityId id, int64 time);
static void change_past(RaFeed *feed, int n, RaEntityId id, const RaBatchEvent *event,
						const RaRow *before, const RaRow *after);
static void note_changed(RaInstance instance, RaEntityHash hash, int64 time);

void
ra_older_apply(RaFeed *feed, int n, const RaBatchEvent *event)
{
	const RaRow *after = event->row.timed && event->op != RA_OP_DELETE ? &event->row : NULL;
	const RaRow *before = NULL;
	RaEntityId	old_id = event->ids[n];
	RaEntityId	id = event->ids[n];

	if (event->op == RA_OP_DELETE && event->row.timed)
		before = &event->row;
	if (event->op == RA_OP_UPDATE && event->old.timed)
	{
		before = &event->old;
		old_id = event->old_ids[n];
	}
	if (before != NULL && !is_past(feed, n, old_id, before->time))
		before = NULL;
	if (after != NULL && !is_past(feed, n, id, after->time))
		after = NULL;
	feed->nlate += after != NULL && event->score;
	if (before != NULL && after != NULL && ra_is_replaced(event, n))
		change_past(feed, n, id, event, before, after);
	else
	{
		if (before != NULL)
			change_past(feed, n, old_id, event, before, NULL);
		if (after != NULL)
			change_past(feed, n, id, event, NULL, after);
	}
}

void
ra_older_arrive(RaFeed *feed, int n, const RaBatchEvent *event)
{
	RaEntityId	id = event->ids[n];
	RaEvent		again = {event->row.time, event->row.key, event->measures[n]};
	RaWindow   *window;
	bool		wide;

	if (!id.present)
		return;
	window = ra_cache_lock(feed->instances[n], id.hash, RA_CACHE_WRITE, &wide);
	if (window != NULL && !wide)
		ra_past_arrive(window, &feed->fs->entities[n].spec, &again, feed->told);
	ra_cache_unlock(feed->instances[n], id.hash);
}

/* Does the window's bucketed history cover this time? */
static bool
is_past(RaFeed *feed, int n, RaEntityId id, int64 time)
{
	const RaWindow *window;
	bool		wide;
	bool		past;

	if (!id.present || time > ra_cache_past_until)
		return false;
	window = ra_cache_lock(feed->instances[n], id.hash, RA_CACHE_WRITE, &wide);
	past = window != NULL && !wide && window->past != 0 && time <= window->complete_from &&
		time > ra_past_from(window);
	ra_cache_unlock(feed->instances[n], id.hash);
	return past;
}

/* Apply a change from row "before" to row "after".  Either may be NULL; both have the same time. */
static void
change_past(RaFeed *feed, int n, RaEntityId id, const RaBatchEvent *event, const RaRow *before,
			const RaRow *after)
{
	RaEntity   *entity = &feed->fs->entities[n];
	const RaRow *row = after != NULL ? after : before;
	RaPastChange change = {.time = row->time, .key = row->key, .told = feed->told,
	.arrived = event->came};

	/* the values that the bucket holds for the row are known only for an exact change that uses no reference */
	bool		known = !feed->settled && event->scored_row == NULL && !event->again &&
		entity->references == 0;
	RaWindow   *window;
	bool		wide;
	bool		done = false;

	if (after != NULL)
	{
		change.after = event->measures[n];
		known = known && change.after != NULL;
	}
	if (before != NULL && known)
	{
		RaValue    *values = palloc(entity->spec.nmeasures * sizeof(RaValue));
		RaTrial		trial;

		if (feed->fs->nature.may_fail)
			ra_trial_begin(&trial);
		ra_row_store(feed->fs, before);
		ResetExprContext(feed->fs->econtext);
		known = ra_measure_row(feed->fs, entity, values);
		if (feed->fs->nature.may_fail)
			ra_trial_end(&trial);
		change.before = values;
	}
	if (known)
		change.xid = event->xid;

	/* note the change before making it, since noting can run out of memory */
	note_changed(feed->instances[n], id.hash, change.time);
	window = ra_cache_lock(feed->instances[n], id.hash, RA_CACHE_WRITE, &wide);
	if (window != NULL && !wide)
		done = ra_past_change(window, &entity->spec, &change);
	ra_cache_unlock(feed->instances[n], id.hash);
	if (!done)
		nchanged--;
}

/* Remember a changed bucket, so that it can be marked stale if the batch aborts */
static void
note_changed(RaInstance instance, RaEntityHash hash, int64 time)
{
	if (nchanged == changed_alloc)
	{
		int			n = Max(2 * changed_alloc, 64);

		changed = changed == NULL ? MemoryContextAlloc(TopMemoryContext, n * sizeof(Changed))
			: repalloc_huge(changed, n * sizeof(Changed));
		changed_alloc = n;
	}
	changed[nchanged++] = (Changed) {instance, hash, time};
}

void
ra_older_xact(XactEvent event)
{
	for (int i = 0; i < nchanged && event == XACT_EVENT_ABORT; i++)
	{
		bool		wide;
		RaWindow   *window = ra_cache_lock(changed[i].instance, changed[i].hash, RA_CACHE_WRITE,
										   &wide);

		if (window != NULL && !wide)
			ra_past_doubt(window, changed[i].time);
		ra_cache_unlock(changed[i].instance, changed[i].hash);
	}
	if (event == XACT_EVENT_ABORT || event == XACT_EVENT_COMMIT)
		nchanged = 0;
}
