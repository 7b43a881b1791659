/*
 * feed.c
 *	  A feed: the events of one stream in a batch, and the windows that they update.
 */
#include "postgres.h"

#include "access/transam.h"
#include "utils/timestamp.h"

#include "features/update/feed.h"

/*
 * A batch is processed window by window if it has at least CLUSTER_EVENTS events, and the cache has at least
 * CLUSTER_WINDOWS windows with a mean size of CLUSTER_BYTES or more
 */
#define CLUSTER_EVENTS	1000
#define CLUSTER_WINDOWS	16
#define CLUSTER_BYTES	4096

/* How many events ahead each kind of data is prefetched when a batch is processed window by window */
#define PREFETCH_EVENT	12
#define PREFETCH_IDS	8
#define PREFETCH_CHAIN	6
#define PREFETCH_ENTRY	4
#define PREFETCH_VALUES	2

RaBatchEvent *
ra_feed_add(RaFeed *feed)
{
	if (feed->nevents == feed->nalloc)
	{
		feed->nalloc = feed->nalloc ? feed->nalloc * 2 : 64;
		if (feed->events)
			feed->events = repalloc_huge(feed->events, feed->nalloc * sizeof(RaBatchEvent));
		else
			feed->events = palloc(feed->nalloc * sizeof(RaBatchEvent));
	}
	return memset(&feed->events[feed->nevents++], 0, sizeof(RaBatchEvent));
}

bool
ra_is_replaced(const RaBatchEvent *event, int entity)
{
	return event->old.time == event->row.time && event->old.key == event->row.key &&
		event->old.timed && event->row.timed &&
		event->old_ids[entity].present && event->ids[entity].present &&
		ra_same_entity(event->old_ids[entity].hash, event->ids[entity].hash);
}

static int
compare_times(const void *a, const void *b)
{
	const RaBatchEvent *x = *(RaBatchEvent *const *) a;
	const RaBatchEvent *y = *(RaBatchEvent *const *) b;

	if (x->row.time != y->row.time)
		return x->row.time < y->row.time ? -1 : 1;
	return x < y ? -1 : x > y;
}

/* Return the events sorted by time.  Most are in order already, so sort only the late ones and merge them in. */
RaBatchEvent **
ra_feed_by_time(RaFeed *feed)
{
	Size		size = Max(feed->nevents, 1) * sizeof(RaBatchEvent *);
	RaBatchEvent **all;
	RaBatchEvent **late;
	int			n = 0;
	int			nlate = 0;

	if (feed->by_time != NULL)
		return feed->by_time;
	all = MemoryContextAllocHuge(feed->cxt, size);
	late = MemoryContextAllocHuge(feed->cxt, size);
	for (RaBatchEvent *event = feed->events; event < feed->events + feed->nevents; event++)
	{
		if (n > 0 && event->row.time < all[n - 1]->row.time)
			late[nlate++] = event;
		else
			all[n++] = event;
	}
	qsort((void *) late, nlate, sizeof(RaBatchEvent *), compare_times);
	for (int to = feed->nevents - 1; nlate > 0; to--)
	{
		if (n > 0 && compare_times((void *) &all[n - 1], (void *) &late[nlate - 1]) > 0)
			all[to] = all[--n];
		else
			all[to] = late[--nlate];
	}
	pfree((void *) late);
	feed->by_time = all;
	return all;
}

bool
ra_feed_clusters(const RaFeed *feed, int entity)
{
	uint64		windows;
	uint64		bytes;

	if (feed->nevents < CLUSTER_EVENTS)
		return false;
	ra_cache_usage(feed->instances[entity], &windows, &bytes);
	return windows >= CLUSTER_WINDOWS && bytes / windows >= CLUSTER_BYTES;
}

typedef struct Keyed
{
	RaBatchEvent *event;
	uint8		high;
} Keyed;

/* Group the events by window, with a stable radix sort on two bytes of the entity's hash */
void
ra_feed_cluster(RaBatchEvent **events, int n, bool lookups, int k)
{
	Keyed	   *halfway = palloc_extended(Max(n, 1) * sizeof(Keyed), MCXT_ALLOC_HUGE);
	uint16	   *keys = palloc_extended(Max(n, 1) * sizeof(uint16), MCXT_ALLOC_HUGE);
	int			low[257] = {0};
	int			high[257] = {0};

	for (int i = 0; i < n; i++)
	{
		const RaEntityId *id = lookups ? &events[i]->lookups[k] : &events[i]->ids[k];

		keys[i] = id->present ? (uint16) id->hash.h[1] : 0;
		low[keys[i] % 256 + 1]++;
		high[keys[i] / 256 + 1]++;
	}
	for (int b = 1; b < 256; b++)
	{
		low[b] += low[b - 1];
		high[b] += high[b - 1];
	}
	for (int i = 0; i < n; i++)
		halfway[low[keys[i] % 256]++] = (Keyed) {events[i], keys[i] / 256};
	for (int i = 0; i < n; i++)
		events[high[halfway[i].high]++] = halfway[i].event;
	pfree(halfway);
	pfree(keys);
}

/*
 * Return the entity of events[i] if that is the first event of its window, else NULL.  A lookup of
 * -1 means the event's own entity.
 */
static inline const RaEntityId *
first_id(RaBatchEvent *const *events, int i, int n, int entity, int lookup)
{
	const RaEntityId *id;
	const RaEntityId *before;

	if (i >= n)
		return NULL;
	id = lookup >= 0 ? &events[i]->lookups[lookup] : &events[i]->ids[entity];
	before = lookup >= 0 ? &events[i - 1]->lookups[lookup] : &events[i - 1]->ids[entity];
	return id->present && id->hash.h[0] != before->hash.h[0] ? id : NULL;
}

void
ra_feed_prefetch(const RaFeed *feed, RaBatchEvent *const *events, int i, int n, int entity,
				 int lookup)
{
	RaInstance	instance = feed->instances[entity];
	const RaEntityId *id;

	for (Size at = 0; i + PREFETCH_EVENT < n && at < sizeof(RaBatchEvent) + 63; at += 64)
		__builtin_prefetch((const char *) events[i + PREFETCH_EVENT] + at);
	if (i + PREFETCH_IDS < n)
	{
		const RaBatchEvent *event = events[i + PREFETCH_IDS];

		__builtin_prefetch(&event->ids[entity]);
		__builtin_prefetch(&event->lookups[Max(lookup, 0)]);
		__builtin_prefetch(&event->measures[entity]);
		__builtin_prefetch(event->features);
	}
	if ((id = first_id(events, i + PREFETCH_CHAIN, n, entity, lookup)) != NULL)
		ra_cache_prefetch_chain(instance, id->hash);
	if ((id = first_id(events, i + PREFETCH_ENTRY, n, entity, lookup)) != NULL)
		ra_cache_prefetch_entry(instance, id->hash);
	if (i + PREFETCH_VALUES < n && events[i + PREFETCH_VALUES]->op != RA_OP_DELETE &&
		events[i + PREFETCH_VALUES]->row.timed)
		__builtin_prefetch(events[i + PREFETCH_VALUES]->measures[entity]);
}

HTAB *
ra_feed_table(const RaFeed *feed, Size entrysize)
{
	HASHCTL		ctl = {.keysize = sizeof(RaWindowKey), .entrysize = entrysize, .hcxt = feed->cxt};

	return hash_create("risk_alert windows of a batch", 64, &ctl,
					   HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
}

int64
ra_needed_from(const RaEntity *entity, int64 time)
{
	return time < PG_INT64_MIN + entity->max_span ? PG_INT64_MIN : time - entity->max_span;
}

int64
ra_kept_from(const RaEntity *entity, int64 time)
{
	int64		slack = entity->max_span / 16;
	int64		from = ra_needed_from(entity, time);

	return from < PG_INT64_MIN + slack ? PG_INT64_MIN : from - slack;
}

int64
ra_feed_horizon(const RaFeed *feed, const RaEntity *entity, int64 newest, RaFolding *folding)
{
	RaAsOf		as_of = {0, U64FromFullTransactionId(ReadNextFullTransactionId())};

	/* an event dated in the future must not expire what is current */
	newest = Min(newest, GetCurrentTimestamp());
	*folding = ra_folding(entity, newest, ra_kept_from(entity, Min(newest, feed->oldest_scored)),
						  as_of);
	folding->told = feed->told;

	/* while many events are late, keep twice as many out of buckets, since late events make buckets be read again */
	if (feed->unruly > 0)
		folding->events *= 2;
	return folding->kept_from;
}
