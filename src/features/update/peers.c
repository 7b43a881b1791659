/*
 * peers.c
 *	  The order of arrival among a batch's events of equal time.
 *
 * An event's peers are the events with the same entity and time.  Those that arrived before it
 * count for its features, and those that arrived later do not.  All events of a batch are in the
 * windows before the first one is scored, and the features of an event are computed from what
 * precedes it there.
 *
 * That is right if peers are in arrival order.  But a window that serves lag(), first() or "since"
 * keeps them in key order (key_order.c), which differs for keys like random UUIDs.  The features
 * are then computed from a view: a private copy of the window without the event and its later
 * peers.  The next peer needs the same view with one more event, so a group of peers is copied only
 * once if its events are taken one after another (batch_look.c).
 */
#include "postgres.h"

#include "miscadmin.h"

#include "features/define/key_order.h"
#include "features/load/table_rows.h"
#include "features/update/missing.h"
#include "features/update/peers.h"

/* A row that this batch has inserted, as a member of its group of peers */
typedef struct Peer
{
	const RaBatchEvent *event;
	const RaValue *values;		/* its measures */
	struct Peer *next;			/* the peer that arrived next, or NULL */
	uint32		count;			/* length of the list from this peer on */
	bool		sorted;			/* true if the keys ascend from this peer on */
	bool		hidden;			/* true if it was removed from the view's individual events */
} Peer;

typedef struct GroupKey
{
	RaEntityHash hash;
	int64		time;
} GroupKey;

typedef struct PeerGroup
{
	GroupKey	key;
	Peer	   *first;
} PeerGroup;

typedef struct RaPeers
{
	/*
	 * By lookup and event: the first peer that must not precede the event, which is the event
	 * itself if it is in the window.  NULL for a lookup whose window is not sorted by key.
	 */
	Peer	 ***from;
	bool		unsorted;		/* true if the keys of some group do not ascend */

	/* the current view; see the file header */
	RaWindow   *view;			/* NULL if there is none */
	int			entity;
	RaEntityHash hash;
	Peer	   *hidden;			/* list of the events that it lacks */
} RaPeers;

/* State of skip_later(), since an RaSkipEvent has no private argument */
static const RaFeed *skipping_feed;
static const RaBatchEvent *skipping_after;

static RaSkipVerdict skip_later(int32 stream_id, uint64 key, TransactionId xmin);
static RaPeers *find_peers(RaFeed *feed);
static void link_peers(RaFeed *feed, RaPeers *peers, int entity);
static bool is_in_place(RaWindow *window, const RaWindowSpec *spec, int64 time, const Peer *from);
static bool window_serves(RaFeed *feed, const RaBatchEvent *event, int lookup, const Peer *from);
static RaWindow *copy_window(RaFeed *feed, const RaBatchEvent *event, int lookup);
static void reveal_until(RaPeers *peers, const RaWindowSpec *spec, const Peer *end);
static void hide_from(RaPeers *peers, const RaWindowSpec *spec, Peer *from);

uint32
ra_peers_count_later(const RaFeed *feed, const RaBatchEvent *event, int entity, RaEntityHash hash,
					 const RaWindow *window)
{
	int64		time = event->row.time;
	uint32		hi = ra_window_bound(window, time);
	uint32		n = 0;

	if (hi == 0 || ra_window_time(window, hi - 1) != time)
		return 0;
	for (const RaBatchEvent *later = event + 1; later < feed->events + feed->nevents; later++)
	{
		if (ra_has_arrived(later) && later->row.time == time && later->ids[entity].present &&
			ra_same_entity(later->ids[entity].hash, hash) &&
			ra_window_find(window, time, later->row.key) >= 0)
			n++;
	}
	return n;
}

bool
ra_peers_is_later(const RaFeed *feed, const RaBatchEvent *event, const RaTableRows *rows)
{
	skipping_feed = feed;
	skipping_after = event;
	return ra_table_rows_skipped(rows, skip_later);
}

/* An RaSkipEvent for the rows that a later event of this batch, or a later batch, inserts */
static RaSkipVerdict
skip_later(int32 stream_id, uint64 key, TransactionId xmin)
{
	const RaFeed *feed = skipping_feed;
	const RaBatchEvent *end = feed->events + feed->nevents;

	for (const RaBatchEvent *later = skipping_after + 1; later < end; later++)
	{
		if (later->arrived && later->row.key == key)
			return RA_SKIP;
	}
	return feed->skip != NULL ? feed->skip(stream_id, key, xmin) : RA_KEEP;
}

bool
ra_peers_unsorted(RaFeed *feed)
{
	return find_peers(feed)->unsorted;
}

RaWindow *
ra_peers_view(RaFeed *feed, const RaBatchEvent *event, int lookup)
{
	RaPeers    *peers = find_peers(feed);
	int			n = feed->fs->lookups[lookup].entity;
	const RaEntity *entity = &feed->fs->entities[n];
	Peer	   *from = peers->from[lookup] ? peers->from[lookup][event - feed->events] : NULL;
	MemoryContext old;

	if (from == NULL || window_serves(feed, event, lookup, from))
		return NULL;

	old = MemoryContextSwitchTo(feed->cxt);
	if (peers->view != NULL && peers->entity == n &&
		ra_same_entity(peers->hash, event->lookups[lookup].hash) &&
		ra_past_from(peers->view) <= ra_needed_from(entity, event->row.time))
		reveal_until(peers, &entity->spec, from);
	else if (peers->view != NULL)
	{
		pfree(peers->view);
		peers->view = NULL;
	}
	if (peers->view == NULL)
	{
		peers->view = copy_window(feed, event, lookup);
		peers->entity = n;
		peers->hash = event->lookups[lookup].hash;
		peers->hidden = NULL;
	}
	if (peers->view != NULL && peers->hidden == NULL)
		hide_from(peers, &entity->spec, from);
	MemoryContextSwitchTo(old);
	return peers->view;
}

void
ra_peers_view_moved(RaFeed *feed, RaWindow *next)
{
	feed->peers->view = next;
}

void
ra_peers_hide(const RaFeed *feed, RaWindow *events)
{
	const RaWindowSpec *spec = &feed->fs->entities[feed->peers->entity].spec;

	for (const Peer *peer = feed->peers->hidden; peer != NULL; peer = peer->next)
		(void) ra_window_remove(events, spec, peer->event->row.time, peer->event->row.key);
}

/* Return the batch's groups of peers, finding them on the first call */
static RaPeers *
find_peers(RaFeed *feed)
{
	MemoryContext old;

	if (feed->peers != NULL)
		return feed->peers;
	old = MemoryContextSwitchTo(feed->cxt);
	feed->peers = palloc0(sizeof(RaPeers));
	feed->peers->from = palloc0(Max(feed->fs->nlookups, 1) * sizeof(Peer **));
	for (int n = 0; n < feed->fs->nentities; n++)
	{
		/* an entity with a delay needs no links, since an event's range ends before its peers */
		if (feed->fs->entities[n].spec.ordered && feed->fs->entities[n].delay == 0)
			link_peers(feed, feed->peers, n);
	}
	MemoryContextSwitchTo(old);
	return feed->peers;
}

/* Link the peers of one entity definition, going from the batch's last event to its first */
static void
link_peers(RaFeed *feed, RaPeers *peers, int entity)
{
	const RaFeatureSet *fs = feed->fs;
	int			order = fs->entities[entity].spec.nmeasures - 1;
	HASHCTL		ctl = {.keysize = sizeof(GroupKey), .entrysize = sizeof(PeerGroup),
		.hcxt = feed->cxt};
	HTAB	   *groups = hash_create("risk_alert peers", feed->nevents, &ctl,
									 HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
	Peer	   *all = MemoryContextAllocHuge(feed->cxt, feed->nevents * sizeof(Peer));

	for (int l = 0; l < fs->nlookups; l++)
	{
		if (fs->lookups[l].entity == entity)
			peers->from[l] = palloc_extended(feed->nevents * sizeof(Peer *),
											 MCXT_ALLOC_HUGE | MCXT_ALLOC_ZERO);
	}
	for (int e = feed->nevents - 1; e >= 0; e--)
	{
		const RaBatchEvent *event = &feed->events[e];
		Peer	   *peer = NULL;

		if (ra_has_arrived(event) && event->ids[entity].present && event->measures[entity] != NULL)
		{
			GroupKey	key = {event->ids[entity].hash, event->row.time};
			bool		found;
			PeerGroup  *group = hash_search(groups, &key, HASH_ENTER, &found);
			Peer	   *next = found ? group->first : NULL;
			const RaValue *latest = ra_latest_measures(feed, event, entity);

			peer = group->first = &all[e];
			*peer = (Peer) {event, latest != NULL ? latest : event->measures[entity], next,
							next ? next->count + 1 : 1};
			peer->sorted = next == NULL ||
				(next->sorted &&
				 ra_key_order_compare(fs, &peer->values[order], &next->values[order]) <= 0);
			peers->unsorted |= !peer->sorted;
		}
		for (int l = 0; l < fs->nlookups && event->score; l++)
		{
			GroupKey	key = {event->lookups[l].hash, event->row.time};
			PeerGroup  *group;

			if (fs->lookups[l].entity != entity || !event->lookups[l].present)
				continue;
			if (peer != NULL && fs->lookups[l].own)
				peers->from[l][e] = peer;
			else if ((group = hash_search(groups, &key, HASH_FIND, NULL)) != NULL)
				peers->from[l][e] = group->first;
		}
	}
	hash_destroy(groups);
}

/* Are the listed peers the last events of their time in the window, in this order? */
static bool
is_in_place(RaWindow *window, const RaWindowSpec *spec, int64 time, const Peer *from)
{
	uint32		hi;

	if (time <= window->complete_from)
	{
		RaLack		lack = {0};

		if (window->past == 0 || time <= ra_past_from(window))
			return false;
		window = ra_past_piece(window, spec, time, false, &lack);
		if (window == NULL)
			return false;
	}
	hi = ra_window_bound(window, time);
	return from->sorted && hi >= from->count &&
		ra_window_find_before(window, hi - from->count + 1, time, from->event->row.key) ==
		(int64) (hi - from->count);
}

/* Return true if the lookup's window gives the event the right values, or if they were computed from the table */
static bool
window_serves(RaFeed *feed, const RaBatchEvent *event, int lookup, const Peer *from)
{
	int			n = feed->fs->lookups[lookup].entity;
	const RaEntity *entity = &feed->fs->entities[n];
	RaEntityHash hash = event->lookups[lookup].hash;
	bool		wide;
	RaWindow   *window = ra_cache_lock(feed->instances[n], hash, RA_CACHE_PEEK, &wide);
	bool		cached = window != NULL &&
		(wide || ra_past_from(window) <= ra_needed_from(entity, event->row.time));
	bool		serves = cached &&
		(wide || is_in_place(window, &entity->spec, event->row.time, from));

	ra_cache_unlock(feed->instances[n], hash);
	if (cached)
		return serves;
	window = ra_missing_window(feed, event, lookup);
	return window == NULL || is_in_place(window, &entity->spec, event->row.time, from);
}

/* Copy the lookup's window.  Returns NULL if the entity's numbers do not fit into one. */
static RaWindow *
copy_window(RaFeed *feed, const RaBatchEvent *event, int lookup)
{
	int			n = feed->fs->lookups[lookup].entity;
	uint32		change;
	RaWindow   *window = ra_cache_copy(feed->instances[n], event->lookups[lookup].hash, &change);

	if (window != NULL &&
		ra_past_from(window) <= ra_needed_from(&feed->fs->entities[n], event->row.time))
		return window;
	if (window != NULL)
		pfree(window);
	window = ra_missing_window(feed, event, lookup);
	return window == NULL ? NULL :
		memcpy(palloc_extended(window->size, MCXT_ALLOC_HUGE), window, window->size);
}

/*
 * Put hidden events back into the view until "end" is reached, or all of them if it is not in their
 * list.  Drops the view if an event does not fit.
 */
static void
reveal_until(RaPeers *peers, const RaWindowSpec *spec, const Peer *end)
{
	for (; peers->hidden != NULL && peers->hidden != end; peers->hidden = peers->hidden->next)
	{
		const Peer *peer = peers->hidden;
		RaEvent		event = {peer->event->row.time, peer->event->row.key, peer->values};
		RaWindow   *next;

		CHECK_FOR_INTERRUPTS();
		ra_past_doubt(peers->view, event.time);
		if (!peer->hidden)
			continue;
		next = ra_window_append(peers->view, spec, &event);
		if (next == NULL)
			pfree(peers->view);
		peers->view = next;
		if (next == NULL)
			return;
	}
}

/*
 * Remove the listed events from the view.  If they are in its bucketed history, their bucket is
 * read again instead, and ra_peers_hide() removes them from what is read.
 */
static void
hide_from(RaPeers *peers, const RaWindowSpec *spec, Peer *from)
{
	ra_past_doubt(peers->view, from->event->row.time);
	peers->hidden = from;
	for (Peer *peer = from; peer != NULL; peer = peer->next)
	{
		CHECK_FOR_INTERRUPTS();
		peer->hidden = ra_window_remove(peers->view, spec, peer->event->row.time,
										peer->event->row.key);
	}
}
