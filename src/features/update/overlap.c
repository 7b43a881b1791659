/*
 * overlap.c
 *	  Finds out whether a window may have changed after a screen has read it.
 *
 * A screen counts all transactions that have committed before it.  The worker knows that a change
 * is among them if one of two things holds for a snapshot that the screen's session had before:
 *
 * 1. The change's transaction is older than the snapshot's xmin.  That is the usual case, also in a
 *	  backlog, but not while some transaction stays open for long.
 * 2. The worker has processed the change under an older snapshot, which a lower xmax proves.
 *
 * So the worker keeps both numbers for the latest changes of each window, cached or not.  When it
 * has too many, or learns that any window may have changed, one pair of numbers stands for all.
 */
#include "postgres.h"

#include "utils/memutils.h"

#include "features/update/overlap.h"

/* The hash table is emptied when a batch finds more windows than this in it */
#define MANY_WINDOWS 50000

typedef struct Window
{
	uint64		hash;			/* hash key: a hash of the entity and its instance */
	uint64		row;			/* key of the row that has changed it last */
	RaChanges	all;
	RaChanges	earlier;		/* bounds for the changes before that row's own events */
	char		status;			/* for simplehash.h */
} Window;

#define SH_PREFIX windows
#define SH_ELEMENT_TYPE Window
#define SH_KEY_TYPE uint64
#define SH_KEY hash
#define SH_HASH_KEY(table, key) ((uint32) (key))
#define SH_EQUAL(table, a, b) ((a) == (b))
#define SH_SCOPE static inline
#define SH_DECLARE
#define SH_DEFINE
#include "lib/simplehash.h"

static windows_hash *windows = NULL;

/* Combined bounds for the changes of all windows that were removed from the hash table, and of all that are in it */
static RaChanges removed;
static RaChanges present;

static void note_change(const RaFeed *feed, const RaBatchEvent *event, int entity, RaEntityId id,
						RaChanges change);

static inline RaChanges
combine(RaChanges a, RaChanges b)
{
	return (RaChanges) {Max(a.before_xid, b.before_xid), Max(a.worker_xmax, b.worker_xmax)};
}

static inline uint64
hash_window(const RaFeed *feed, int entity, RaEntityId id)
{
	return id.hash.h[0] + feed->instances[entity].serial * UINT64CONST(0x9E3779B97F4A7C15);
}


void
ra_overlap_note_all(RaFeed *feed, Snapshot snapshot)
{
	uint64		xmax = ra_as_of(snapshot).next;

	feed->unnoted = (RaChanges) {xmax, xmax};
}

void
ra_overlap_note(RaFeed *feed, Snapshot snapshot)
{
	uint64		xmax = ra_as_of(snapshot).next;
	uint64		instances = ra_feed_generation(feed);

	/* new instances mean a restart of the worker or changes without events, so any window may have changed */
	if (instances != feed->noted_instances)
		ra_overlap_note_all(feed, snapshot);

	/* track nothing until the first ruling; noted_instances stays unset, so that ruling finds all windows changed */
	for (int e = 0; e < feed->nevents && !feed->has_rulings; e++)
		feed->has_rulings = feed->events[e].ruling != NULL;
	if (!feed->has_rulings)
		return;
	feed->noted_instances = instances;

	if (windows == NULL)
		windows = windows_create(TopMemoryContext, 1024, NULL);
	if (windows->members > MANY_WINDOWS)
	{
		windows_reset(windows);
		removed = present;
	}
	for (const RaBatchEvent *event = feed->events; event < feed->events + feed->nevents; event++)
	{
		RaChanges	change = {event->xid + 1, xmax};

		for (int n = 0; n < feed->nentities && event->usable; n++)
		{
			note_change(feed, event, n, event->ids[n], change);
			if (event->op == RA_OP_UPDATE && !ra_is_replaced(event, n))
				note_change(feed, event, n, event->old_ids[n], change);
		}
		present = combine(present, change);
	}
}

/* Record that an event changes a window */
static void
note_change(const RaFeed *feed, const RaBatchEvent *event, int entity, RaEntityId id,
			RaChanges change)
{
	Window	   *window;
	bool		found;

	if (!id.present)
		return;
	window = windows_insert(windows, hash_window(feed, entity, id), &found);
	if (!found)
		window->all = window->earlier = (RaChanges) {0};
	else if (event->op != RA_OP_UPDATE || !event->again || window->row != event->row.key)
		window->earlier = window->all;
	window->all = combine(window->all, change);
	window->row = event->row.key;
}

bool
ra_overlaps(const RaFeed *feed, const RaBatchEvent *event, int lookup, TransactionId xmin,
			TransactionId xmax)
{
	int			n = feed->fs->lookups[lookup].entity;
	const RaEntity *entity = &feed->fs->entities[n];
	RaEntityId	id = event->lookups[lookup];
	RaChanges	changes = combine(removed, feed->unnoted);
	const Window *window;

	/* assume an overlap for hops() and refused rows, which change without an event of the entity, or without a cache */
	if (entity->hops != NULL || entity->counts != RA_COUNTS_STORED ||
		feed->instances[n].serial == 0)
		return true;
	if (!id.present)
		return false;
	window = windows_lookup(windows, hash_window(feed, n, id));
	if (window != NULL)
		changes = combine(changes, window->row == event->row.key ? window->earlier : window->all);

	/* widen the snapshot's 32-bit IDs by their distance from the event's transaction, which is small */
	return changes.before_xid > event->xid + (int32) (xmin - (uint32) event->xid) &&
		changes.worker_xmax >= event->xid + (int32) (xmax - (uint32) event->xid);
}
