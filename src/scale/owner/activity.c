/*
 * activity.c
 *	  Lets an owner know without a query that an entity has no rows in a window.
 *
 * Many payments come from a new address or device.  Reading their empty windows would make every node work for
 * them.  But an owner gets all changes of its entities, so it can keep an upper bound on the latest event time of
 * each entity.  If the bound lies before the window's start, the window is empty.
 *
 * The bounds are kept in an array of fixed size, as in a count-min sketch: a window raises two
 * slots, and the lower of them is its bound.  A collision only causes an unnecessary query.
 *
 * For the rows that the owner has not been sent, each origin reports a bound when it gets in sync.  So a window can
 * be known to be empty only from one window length after that sync.  While a node is down, no query can read all
 * rows, and these bounds are the only way to decide about a new entity.  For that case, a census (owner_census.c)
 * enters the stored rows into the array too.
 */
#include "postgres.h"

#include "access/table.h"
#include "common/hashfn.h"
#include "utils/memutils.h"
#include "utils/timestamp.h"

#include "base/guc.h"
#include "base/no_wait.h"
#include "cluster/node/try.h"
#include "features/load/table_rows.h"
#include "scale/area.h"
#include "scale/owner/activity.h"

/* The array of slots takes 1/MEMORY_SHARE of risk_alert.feature_memory, on top of that budget */
#define MEMORY_SHARE 32

/* A slot counts seconds from 1970 on.  PG_UINT32_MAX means that the time has no upper bound. */
#define FIRST_TIME ((UNIX_EPOCH_JDATE - POSTGRES_EPOCH_JDATE) * USECS_PER_DAY)
#define LAST_TIME (FIRST_TIME + (int64) (PG_UINT32_MAX - 1) * USECS_PER_SEC)

struct RaActivity
{
	int64		reported;		/* the highest bound that an origin has reported */
	int64		unlisted;		/* latest event time of a change that could not be noted in a slot */
	bool		allocated;		/* true if allocating the slots was tried; it failed if nslots is 0 */
	uint32		nslots;
	dsa_pointer slots;

	uint64		syncs;			/* number of resets and syncs of origins */
	int64		counted;		/* the slots cover all rows after this time */
	TimestampTz census_due;		/* when a census is due; 0 if none is wanted, DT_NOEND once it is over */
	RaInstance	loaded;			/* the instance that the latest census loaded windows into; serial 0 if none */
	uint64		features;		/* hash of the features that the windows are for */
};

/* The argument and result of read_bound() */
typedef struct Bounding
{
	RaFeatureSet *fs;
	int64		latest;
} Bounding;

static void read_without_waiting(void *arg);
static void read_bound(void *arg);
static void allocate_slots(RaActivity *activity);

/* Return the first or the second slot of a window */
static inline uint32 *
slot_of(const RaActivity *activity, RaWindowId window, int which)
{
	uint64		hash = hash_combine64(window.layout, window.hash.h[0]);

	return (uint32 *) dsa_get_address(ra_area(), activity->slots) +
		(uint32) (hash >> (32 * which)) % activity->nslots;
}

RaActivity *
ra_activity(int32 stream_id, bool apart)
{
	return ra_area_record(RA_RECORD_ACTIVITY, stream_id, apart ? "apart" : "", sizeof(RaActivity));
}

void
ra_activity_reset(RaActivity *activity, uint64 features)
{
	RaActivity	before = *activity;

	*activity = (RaActivity) {PG_INT64_MAX, PG_INT64_MIN, .syncs = before.syncs + 1, .counted = PG_INT64_MAX,
	.features = features};
	if (before.nslots > 0)
		dsa_free(ra_area(), before.slots);
}

uint64
ra_activity_features(const RaActivity *activity)
{
	return activity->features;
}

int64
ra_activity_bound(RaFeatureSet *fs)
{
	Bounding	bounding = {fs, PG_INT64_MAX};

	/* use at least the current time, which covers past rows that are loaded without triggers */
	return ra_try(read_without_waiting, &bounding) != NULL ? PG_INT64_MAX :
		Max(bounding.latest, GetCurrentTimestamp());
}

/* A step for ra_try(): run read_bound() without waiting for locks, since a wait would delay all streams' changes */
static void
read_without_waiting(void *arg)
{
	ra_without_waiting(read_bound, arg);
}

/* Read the latest event time, if the table has an index on it */
static void
read_bound(void *arg)
{
	Bounding   *bounding = arg;
	Relation	rel = table_open(bounding->fs->relid, AccessShareLock);
	bool		indexed = ra_entity_has_index(rel, 0, NULL, bounding->fs->time_attno);

	table_close(rel, NoLock);
	if (indexed)
		bounding->latest = ra_read_latest_time(bounding->fs);
}

void
ra_activity_set_reported(RaActivity *activity, int64 time)
{
	activity->reported = time;
	activity->syncs++;
	activity->counted = PG_INT64_MAX;
	activity->census_due = 0;
}

/* Allocate the array of slots.  After a failure, nslots stays 0 until the activity record is reset. */
static void
allocate_slots(RaActivity *activity)
{
	Size		size = Min((Size) ra_feature_memory * 1024 / MEMORY_SHARE, MaxAllocSize / 8);

	activity->allocated = true;
	activity->slots = dsa_allocate_extended(ra_area(), size, DSA_ALLOC_ZERO | DSA_ALLOC_NO_OOM);
	if (DsaPointerIsValid(activity->slots))
		activity->nslots = (uint32) (size / sizeof(uint32));
}

void
ra_activity_note(RaActivity *activity, RaWindowId window, int64 time)
{
	uint32		seconds = time > LAST_TIME ? PG_UINT32_MAX :
		(uint32) ((Max(time, FIRST_TIME) - FIRST_TIME + USECS_PER_SEC - 1) / USECS_PER_SEC);

	if (!activity->allocated && time > activity->reported)
		allocate_slots(activity);
	if (activity->nslots == 0)
	{
		activity->unlisted = Max(activity->unlisted, time);
		return;
	}
	for (int which = 0; which < 2; which++)
		*slot_of(activity, window, which) = Max(*slot_of(activity, window, which), seconds);
}

int64
ra_activity_latest(const RaActivity *activity, RaWindowId window, bool by_census)
{
	int64		unnoted = Max(activity->reported, activity->unlisted);
	uint32		seconds = activity->nslots == 0 ? 0 :
		Min(*slot_of(activity, window, 0), *slot_of(activity, window, 1));

	if (by_census)
		unnoted = Min(unnoted, activity->counted);
	return seconds == PG_UINT32_MAX ? PG_INT64_MAX :
		Max(unnoted, FIRST_TIME + seconds * USECS_PER_SEC);
}

void
ra_activity_want_census(RaActivity *activity)
{
	if (activity->census_due == 0 && ra_warm_cache)
		activity->census_due = GetCurrentTimestamp();
}

bool
ra_activity_census_is_due(const RaActivity *activity)
{
	TimestampTz due = *(const volatile TimestampTz *) &activity->census_due;
	RaInstance	loaded = activity->loaded;

	/* repeat a finished census if the windows that it loaded were discarded, as happens when a worker starts */
	if (due == DT_NOEND)
		return loaded.serial != 0 && !ra_cache_instance_live(loaded);
	return due != 0 && due <= GetCurrentTimestamp();
}

void
ra_activity_put_off_census(RaActivity *activity, int ms)
{
	activity->loaded.serial = 0;
	activity->census_due = ms < 0 ? DT_NOEND : TimestampTzPlusMilliseconds(GetCurrentTimestamp(), ms);
}

bool
ra_activity_begin_census(RaActivity *activity, RaCensusMark *mark)
{
	if (!activity->allocated)
		allocate_slots(activity);
	*mark = (RaCensusMark) {activity->syncs, activity->reported};
	return activity->nslots > 0;
}

bool
ra_activity_census_holds(const RaActivity *activity, RaCensusMark mark)
{
	return activity->syncs == mark.syncs;
}

void
ra_activity_end_census(RaActivity *activity, int64 after, RaInstance loaded)
{
	activity->loaded = loaded;
	activity->counted = after;
	activity->census_due = DT_NOEND;
}
