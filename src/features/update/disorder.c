/*
 * disorder.c
 *	  Notices events that arrive after a later event of their entity.
 *
 * An event does not see events with later times, and scores are not revised.  So if two events of
 * an entity arrive in the wrong order, neither may count the other.  check_setup() reports that,
 * and worker/score/late_rows.c tries denying rules again for a screened row.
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
 * events up to that time are being repeated, and are not noted again.
 */
static int64 noted_through = PG_INT64_MIN;
static int64 repeated_through = PG_INT64_MIN;

static bool counts_in_window(const RaEntity *entity, const RaValue *measures);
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

		if (!event->score || event->refused || event->came <= repeated_through)
			continue;
		noted_through = Max(noted_through, event->came);
		newest = Max(newest, event->row.time);
		for (int n = 0; n < feed->nentities; n++)
		{
			const RaEntity *entity = &feed->fs->entities[n];

			if (event->ids[n].present && entity->delay == 0 && entity->spec.earliest == 0 &&
				counts_in_window(entity, event->measures[n]))
				note_event(feed, n, event);
		}
	}
	feed->newest = newest;
}

/* Transaction callback.  A failed batch is repeated, and its events must not be compared with their own successors. */
void
ra_disorder_xact(XactEvent event)
{
	if (event == XACT_EVENT_ABORT)
		repeated_through = noted_through;
}

/* Does any feature count the row?  The order of other rows, such as void ones, does not matter. */
static bool
counts_in_window(const RaEntity *entity, const RaValue *measures)
{
	for (int m = 0; m < entity->spec.nmeasures; m++)
	{
		if (measures == NULL || ra_value_counts(&measures[m]))
			return true;
	}
	return false;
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
	if (event->ruling != NULL)
	{
		event->overtaken_at = event->overtaken ? Max(event->overtaken_at, latest->time) :
			latest->time;
		event->overtaken = true;
	}
	if (event->ruling != NULL ? !event->ruling->raised : latest->xid != event->xid)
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
