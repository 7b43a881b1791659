/*
 * disorder.c
 *	  Notices events that arrive after a later event of their entity.
 *
 * An event does not see events with later times, and scores are not revised.  So if two events of
 * an entity arrive in the wrong order, neither may count the other.  check_setup() reports that,
 * and worker/outcomes.c tries limits and denying rules again at the later time.
 *
 * The worker remembers the latest event of recently active entities in a table that is
 * indexed by the entity's hash.  For other entities it asks the cached window.  If there is none,
 * the event is not noticed, so the numbers are a lower bound.
 *
 * The worker scores the rows of one transaction together, so their order matters only if screen()
 * has scored them one by one.
 */
#include "postgres.h"

#include "utils/memutils.h"

#include "features/update/disorder.h"

/* Size of the table of latest events.  It is large, since a window that only screens read may not be cached. */
#define SLOTS 131072

/* The event with the latest time among those of an entity that have arrived */
typedef struct Latest
{
	uint64		entity;			/* hash of the entity and its instance */
	int64		time;
	uint64		xid;
} Latest;

static Latest *slots = NULL;

/*
 * noted_through is the latest arrival time of a noted event. repeated_through is its value when a batch last failed;
 * events up to that time are being repeated, and are not counted again.
 */
static int64 noted_through = PG_INT64_MIN;
static int64 repeated_through = PG_INT64_MIN;

static void note_event(RaFeed *feed, int n, RaBatchEvent *event);
static int64 latest_cached(RaInstance instance, RaEntityHash hash);

void
ra_disorder_note(RaFeed *feed)
{
	int64		newest = feed->newest;

	if (slots == NULL)
		slots = MemoryContextAllocZero(TopMemoryContext, SLOTS * sizeof(Latest));
	for (int e = feed->forgotten; e < feed->nevents; e++)
	{
		RaBatchEvent *event = &feed->events[e];

		/* only the worker compares an unscreened row with limits, so a repeated batch must do that again */
		if (!event->score || event->refused || (event->came <= repeated_through && event->ruling != NULL))
			continue;
		noted_through = Max(noted_through, event->came);
		newest = Max(newest, event->row.time);
		for (int n = 0; n < feed->nentities; n++)
		{
			const RaEntity *entity = &feed->fs->entities[n];

			if (event->ids[n].present && entity->delay == 0 && entity->spec.earliest == 0)
				note_event(feed, n, event);
		}
	}
	feed->newest = newest;
}

/* Transaction callback.  A failed batch is repeated, and its events must not count as late for their successors. */
void
ra_disorder_xact(XactEvent event)
{
	if (event == XACT_EVENT_ABORT)
		repeated_through = noted_through;
}

static void
note_event(RaFeed *feed, int n, RaBatchEvent *event)
{
	RaInstance	instance = feed->instances[n];
	uint64		entity = event->ids[n].hash.h[0] + instance.serial;
	Latest	   *latest = &slots[entity % SLOTS];
	int64		time = event->row.time;

	/* a window can hold a later event only if an earlier batch had one */
	if (latest->entity != entity)
		*latest = (Latest) {
			.entity = entity,
			.time = time < feed->newest ? latest_cached(instance, event->ids[n].hash) : time
		};

	if (time >= latest->time)
	{
		*latest = (Latest) {entity, time, event->xid};
		return;
	}
	if (event->ruling != NULL || (latest->xid != event->xid && (event->released || !event->rescores)))
	{
		event->overtaken_at = event->overtaken ? Max(event->overtaken_at, latest->time) :
			latest->time;
		event->overtaken = true;
	}
	if (event->came > repeated_through &&
		(event->ruling != NULL ? !event->ruling->raised : latest->xid != event->xid))
		ra_cache_note_late(instance, event->ruling != NULL,
						   (int64) Min((uint64) latest->time - (uint64) time, RA_FOREVER));
}

/* Return the time of the last event in an entity's window, or PG_INT64_MIN if there is none */
static int64
latest_cached(RaInstance instance, RaEntityHash hash)
{
	bool		wide;
	const RaWindow *window = ra_cache_lock(instance, hash, RA_CACHE_PEEK, &wide);
	int64		time = PG_INT64_MIN;

	if (window != NULL && window->count > 0)
		time = ra_window_time(window, window->count - 1);
	ra_cache_unlock(instance, hash);
	return time;
}
