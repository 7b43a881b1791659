/*
 * feed.c
 *	  The events of a batch that a stream's windows are fed with.
 */
#include "postgres.h"

#include "access/transam.h"
#include "utils/timestamp.h"

#include "features/feed.h"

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

/* Most events are in order already: only the late ones are sorted, and merged with them */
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
	*folding = ra_folding(entity, newest, as_of);
	folding->told = feed->told;

	/* what is folded while late events still come there has to be read again */
	if (feed->unruly > 0)
		folding->events *= 2;
	return ra_kept_from(entity, Min(newest, feed->oldest_scored));
}
