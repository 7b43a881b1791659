/*
 * preload.c
 *	  Loads a stream's large windows before a payment needs them.
 *
 * A payment whose window is not cached reads it from the table.  For a card that takes less than a
 * millisecond, but for a large merchant it can exceed a screen's timeout.  So the worker loads such
 * windows when it starts and when the rules change.
 *
 * It finds them in a sample of the table's latest rows, which needs neither statistics nor an
 * index.  A window's size is estimated from its entity's share of the sample and from the time that
 * the sample covers.  Computed entities are left to their first event.  The windows of sources are
 * read for the latest rows, as a batch would read them.
 *
 * A shared window is loaded by asking its owner for the features of a row.  That is repeated
 * whenever this node has got in sync with an owner, which then discards its windows.
 */
#include "postgres.h"

#include "common/hashfn.h"
#include "utils/memutils.h"
#include "utils/timestamp.h"

#include "features/compute/shared.h"
#include "features/compute/source.h"
#include "features/load/latest.h"
#include "features/overlay/unapplied.h"
#include "features/update/missing.h"
#include "features/warm/preload.h"
#include "runtime/shmem.h"

#define SAMPLE_ROWS		2000
#define SOURCE_ROWS		500

/* An entity must occur this often in the sample, since once or twice says nothing of its rate */
#define MIN_OCCURRENCES 4

/* A window with fewer events is read within a few milliseconds */
#define MIN_EVENTS		5000

/* MIN_EVENTS for a shared window, estimated from the sample of one node or shard.  Its rows also cost more to read. */
#define MIN_SHARED_EVENTS 300

/* warm_up() sends this many recent rows to the owners, but gives up if they are slow */
#define WARM_UP_ROWS	20
#define WARM_UP_MS		1000

/* A window that occurs in the sample */
typedef struct Candidate
{
	RaWindowKey key;
	const RaRow *row;			/* the window's latest sampled row, preferring one not dated in the future */
	int			occurrences;
	double		events;			/* estimated size of the window */
} Candidate;

/* Hashes of the windows already tried, so that one that fails to load, or does not fit, is not read again */
static List *tried = NIL;

#define MAX_TRIED		5000

static void warm_up(const RaFeed *feed, int entity, const List *sample);
static bool try_once_per_sync(const RaFeed *feed, int entity, uint64 hash);
static void ask_owners(RaFeatureSet *fs, int entity, const RaRow *row, RaAsking how);
static void load_sources(RaFeed *feed, List *sample);
static bool try_once(RaInstance instance, uint64 hash);
static List *read_sample(const RaFeed *feed);
static int	compare_times(const ListCell *a, const ListCell *b);
static List *find_large_windows(const RaFeed *feed, const List *sample, double period);
static int	compare_sizes(const ListCell *a, const ListCell *b);


bool
ra_preload(RaFeed *feed, TimestampTz until, bool *found)
{
	List	   *sample = read_sample(feed);
	const RaRow *newer;
	const RaRow *older;
	ListCell   *lc;

	if (list_length(sample) < SAMPLE_ROWS)
		return false;

	/* measure the period on the sample's middle half, since updated old rows are also at the table's end */
	newer = list_nth(sample, SAMPLE_ROWS / 4);
	older = list_nth(sample, SAMPLE_ROWS * 3 / 4);

	/* ra_recent_suffices() returns false on its first call for an instance; make that call here, not in a payment */
	for (int n = 0; n < feed->nentities; n++)
	{
		if (ra_entity_has_windows(&feed->fs->entities[n]) && !feed->fs->entities[n].apart)
			(void) ra_recent_suffices(feed->instances[n], feed->version);
	}
	foreach(lc, find_large_windows(feed, sample,
								   2 * ((double) newer->time - (double) older->time + 1)))
	{
		const Candidate *next = lfirst(lc);
		int			entity = (int) next->key.entity;

		*found = true;
		if (feed->fs->entities[entity].shared)
		{
			if (!try_once_per_sync(feed, entity, next->key.hash.h[0]))
				continue;
			ask_owners(feed->fs, entity, next->row, RA_ASK_AHEAD);
		}
		else
		{
			if (ra_cache_has(feed->instances[entity], next->key.hash) ||
				!try_once(feed->instances[entity], next->key.hash.h[0]))
				continue;
			feed->missing = NULL;
			ra_missing_note(feed, entity, next->key.hash, &feed->fs->entities[entity].columns,
							next->row, Min(newer->time, GetCurrentTimestamp()));
			ra_missing_read(feed);
		}
		if (GetCurrentTimestamp() >= until)
			return true;
	}
	for (int n = 0; n < feed->nentities; n++)
	{
		if (!feed->fs->entities[n].shared || feed->fs->entities[n].apart ||
			!try_once_per_sync(feed, n, 0))
			continue;
		warm_up(feed, n, sample);
		if (GetCurrentTimestamp() >= until)
			return true;
	}
	load_sources(feed, sample);
	return false;
}

bool
ra_can_preload(const RaFeed *feed, int n)
{
	const RaEntity *entity = &feed->fs->entities[n];

	return ra_entity_has_windows(entity) && !entity->apart && !entity->columns.computed &&
		entity->counts != RA_COUNTS_REFUSED && entity->spec.earliest == 0 && entity->has_index &&
		feed->instances[n].serial != 0;
}

/*
 * Open the connections to the owners, so that their backends load the rules before the first
 * payment.  Rows alternate between the worker's connections and the screens'.  They are sent one at
 * a time, so that a payment waits for at most one.
 */
static void
warm_up(const RaFeed *feed, int entity, const List *sample)
{
	TimestampTz until = TimestampTzPlusMilliseconds(GetCurrentTimestamp(), WARM_UP_MS);

	for (int i = 0; i < WARM_UP_ROWS && GetCurrentTimestamp() < until; i++)
		ask_owners(feed->fs, entity, list_nth(sample, i),
				   i % 2 == 0 ? RA_ASK_AHEAD : RA_ASK_LIKE_SCREEN);
}

/* Like try_once(), but returns true again after each resync with an owner */
static bool
try_once_per_sync(const RaFeed *feed, int entity, uint64 hash)
{
	return try_once(feed->instances[entity],
					hash + murmurhash32(pg_atomic_read_u32(&ra_my_database()->syncs)));
}

/* Have the owners load a row's windows of an entity */
static void
ask_owners(RaFeatureSet *fs, int entity, const RaRow *row, RaAsking how)
{
	List	   *requests = NIL;

	for (int l = 0; l < fs->nlookups; l++)
	{
		if (fs->lookups[l].entity == entity)
			requests = lappend(requests,
							   ra_make_request(RA_SCORE_OTHER, row, l, ra_known_features(fs)));
	}
	ra_shared_ask(fs, requests, how);
}

/* Cache the large windows of sources that the latest rows look up */
static void
load_sources(RaFeed *feed, List *sample)
{
	bool		any = false;

	for (int n = 0; n < feed->nentities; n++)
	{
		if (feed->fs->entities[n].source != NULL && !feed->fs->entities[n].apart)
			any |= try_once(feed->instances[n], 0);
	}
	if (!any)
		return;
	feed->sources = ra_source_windows();
	feed->sources->instances = feed->instances;
	ra_source_prefetch(feed->fs, feed->sources, list_truncate(sample, SOURCE_ROWS), feed->snapshot);
	ra_source_store(feed);
}

/* Return true the first time that it is called for a window of an instance */
static bool
try_once(RaInstance instance, uint64 hash)
{
	Oid			key = (Oid) (hash ^ instance.serial);
	MemoryContext caller;

	if (list_member_oid(tried, key))
		return false;
	caller = MemoryContextSwitchTo(TopMemoryContext);
	if (list_length(tried) == MAX_TRIED)
		tried = list_delete_first(tried);
	tried = lappend_oid(tried, key);
	MemoryContextSwitchTo(caller);
	return true;
}

/* Return up to SAMPLE_ROWS of the latest rows, in descending order of event time */
static List *
read_sample(const RaFeed *feed)
{
	RaLatestRows *latest = ra_latest_begin(feed->fs, feed->snapshot);
	List	   *sample = NIL;
	RaRow		row;

	for (int n = 0; n < 2 * SAMPLE_ROWS && list_length(sample) < SAMPLE_ROWS; n++)
	{
		if (!ra_latest_next(latest, &row))
			break;
		if (row.timed)
			sample = lappend(sample, memcpy(palloc(sizeof(RaRow)), &row, sizeof(RaRow)));
	}
	ra_latest_end(latest);
	list_sort(sample, compare_times);
	return sample;
}

/* list_sort() comparator: later rows first */
static int
compare_times(const ListCell *a, const ListCell *b)
{
	int64		x = ((const RaRow *) lfirst(a))->time;
	int64		y = ((const RaRow *) lfirst(b))->time;

	return (x < y) - (x > y);
}

/* Return a Candidate for each large window, largest first.  The sample covers "period". */
static List *
find_large_windows(const RaFeed *feed, const List *sample, double period)
{
	HTAB	   *candidates = ra_feed_table(feed, sizeof(Candidate));
	List	   *large = NIL;
	TimestampTz now = GetCurrentTimestamp();
	HASH_SEQ_STATUS seq;
	Candidate  *candidate;
	ListCell   *lc;

	for (int n = 0; n < feed->nentities; n++)
	{
		const RaEntity *entity = &feed->fs->entities[n];

		if (!ra_can_preload(feed, n))
			continue;
		foreach(lc, sample)
		{
			RaEntityId	id = ra_entity_id(feed->fs, &entity->columns, lfirst(lc));
			RaWindowKey key = {id.hash, n};
			bool		found;

			if (!id.present)
				continue;
			candidate = hash_search(candidates, &key, HASH_ENTER, &found);
			if (!found)
				*candidate = (Candidate) {key, lfirst(lc)};
			if (candidate->row->time > now)
				candidate->row = lfirst(lc);
			candidate->occurrences++;
			candidate->events += (double) entity->max_span / period;
		}
	}
	hash_seq_init(&seq, candidates);
	while ((candidate = hash_seq_search(&seq)) != NULL)
	{
		bool		shared = feed->fs->entities[candidate->key.entity].shared;

		if (candidate->occurrences >= MIN_OCCURRENCES &&
			candidate->events >= (shared ? MIN_SHARED_EVENTS : MIN_EVENTS))
			large = lappend(large, candidate);
	}
	list_sort(large, compare_sizes);
	return large;
}

/* list_sort() comparator: larger windows first */
static int
compare_sizes(const ListCell *a, const ListCell *b)
{
	double		x = ((const Candidate *) lfirst(a))->events;
	double		y = ((const Candidate *) lfirst(b))->events;

	return (x < y) - (x > y);
}
