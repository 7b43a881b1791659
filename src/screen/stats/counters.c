/*
 * counters.c
 *	  Per-stream counters of screen()'s decisions, for the view stat_screen.
 *
 * Shared memory has a fixed number of slots ("places"), one per stream of any database.  A stream
 * takes a slot when it is first screened.  If none is free, the least recently screened stream is
 * evicted, and its counters restart from zero when it returns.
 *
 * The lock protects the ownership of slots, the error and the large reads.  Sessions count without
 * the lock, and each remembers the slot that it used last.  A session whose stream has just been
 * evicted may thus add to the next owner's counters, which is harmless.
 */
#include "postgres.h"

#include "access/xact.h"
#include "fmgr.h"
#include "funcapi.h"
#include "mb/pg_wchar.h"
#include "miscadmin.h"
#include "port/atomics.h"
#include "storage/lwlock.h"
#include "utils/builtins.h"
#include "utils/timestamp.h"
#include "utils/tuplestore.h"

#include "base/extension.h"
#include "base/readers.h"
#include "features/table/large_reads.h"
#include "screen/stats/counters.h"

#define PLACES 1024
#define STATUS_COLUMNS (RA_SCREEN_COUNTS + 6)

/* A series of large reads ends after a pause of this length */
#define SERIES_MS 60000

/* An error counts as repeated if it follows another within this time */
#define REPEAT_MS 600000

typedef struct Place
{
	Oid			dboid;			/* 0 if the slot is free */
	int32		stream_id;
	TimestampTz last_at;		/* when a row was last screened; accessed without the lock, like
								 * the counters below */
	pg_atomic_uint64 counts[RA_SCREEN_COUNTS];
	pg_atomic_uint64 time;		/* total screening time, in microseconds */
	pg_atomic_uint64 max_time;

	TimestampTz error_at;		/* time of the last error; 0 if there was none */
	int			errcode;
	char		error[256];
	TimestampTz mattered_at;	/* time of the last error that could have changed a decision */
	TimestampTz repeated_at;	/* time of the last such error within REPEAT_MS of another */

	/* the latest series of large reads, all for one object and one version of the rule set */
	int64		large_version;
	int64		large_reads;	/* number of statements */
	TimestampTz large_statement;	/* start of the latest one */
	TimestampTz large_read_at;
	char		large_read[RA_LARGE_READ_NAME];
} Place;

typedef struct Places
{
	LWLock	   *lock;
	Place		places[PLACES];
} Places;

static Places *shared = NULL;

PG_FUNCTION_INFO_V1(ra_screen_status);
PG_FUNCTION_INFO_V1(ra_list_large_reads);
PG_FUNCTION_INFO_V1(ra_screen_failed_again);

static Place *find_place(int32 stream_id);


static void
init_area(void *memory, LWLockPadded *locks)
{
	shared = memory;
	memset(shared, 0, sizeof(Places));
	shared->lock = &locks->lock;
	for (int i = 0; i < PLACES; i++)
	{
		Place	   *place = &shared->places[i];

		for (int c = 0; c < RA_SCREEN_COUNTS; c++)
			pg_atomic_init_u64(&place->counts[c], 0);
		pg_atomic_init_u64(&place->time, 0);
		pg_atomic_init_u64(&place->max_time, 0);
	}
}

const RaShmemArea ra_counters_shmem = {
	.name = "risk_alert screening", .size = sizeof(Places), .tranche = "risk_alert_screen",
	.nlocks = 1, .init = init_area
};

void
ra_screen_count(int32 stream_id, RaScreenCount what)
{
	Place	   *place = find_place(stream_id);

	if (place != NULL)
		pg_atomic_fetch_add_u64(&place->counts[what], 1);
}

void
ra_screen_time(int32 stream_id, instr_time since)
{
	Place	   *place = find_place(stream_id);
	instr_time	now;
	uint64		time;
	uint64		max;

	if (place == NULL)
		return;
	INSTR_TIME_SET_CURRENT(now);
	INSTR_TIME_SUBTRACT(now, since);
	time = INSTR_TIME_GET_MICROSEC(now);
	pg_atomic_fetch_add_u64(&place->time, time);
	max = pg_atomic_read_u64(&place->max_time);
	while (time > max && !pg_atomic_compare_exchange_u64(&place->max_time, &max, time))
		;
	place->last_at = GetCurrentTimestamp();
}

void
ra_screen_error(int32 stream_id, const char *error, int sqlerrcode, bool matters)
{
	Place	   *place = find_place(stream_id);
	int			len;

	if (place == NULL)
		return;
	len = pg_mbcliplen(error, strlen(error), sizeof(place->error) - 1);
	LWLockAcquire(shared->lock, LW_EXCLUSIVE);

	/* check the slot's owner under the lock, so that no other database can read this text */
	if (place->dboid == MyDatabaseId && place->stream_id == stream_id)
	{
		memcpy(place->error, error, len);
		place->error[len] = '\0';
		place->errcode = sqlerrcode;
		place->error_at = GetCurrentTimestamp();
		if (matters && place->mattered_at != 0 &&
			!TimestampDifferenceExceeds(place->mattered_at, place->error_at, REPEAT_MS))
			place->repeated_at = place->error_at;
		if (matters)
			place->mattered_at = place->error_at;
	}
	LWLockRelease(shared->lock);
}

void
ra_screen_large_read(int32 stream_id, int64 version, const char *object)
{
	TimestampTz statement = GetCurrentStatementStartTimestamp();
	Place	   *place = find_place(stream_id);
	TimestampTz now = GetCurrentTimestamp();

	if (place == NULL)
		return;
	LWLockAcquire(shared->lock, LW_EXCLUSIVE);
	if (place->dboid == MyDatabaseId && place->stream_id == stream_id)
	{
		if (TimestampDifferenceExceeds(place->large_read_at, now, SERIES_MS) ||
			place->large_version != version)
		{
			place->large_version = version;
			strlcpy(place->large_read, object, sizeof(place->large_read));
			place->large_reads = 0;
		}
		if (strcmp(place->large_read, object) == 0)
		{
			/* a bulk load counts once, since it reads each of its large windows only once */
			place->large_reads += place->large_statement != statement;
			place->large_statement = statement;
			place->large_read_at = now;
		}
	}
	LWLockRelease(shared->lock);
}

/* Find or allocate the stream's slot; NULL if there is no shared memory */
static Place *
find_place(int32 stream_id)
{
	static Place *latest = NULL;
	Place	   *oldest;

	if (latest != NULL && latest->dboid == MyDatabaseId && latest->stream_id == stream_id)
		return latest;
	if (shared == NULL)
		return NULL;
	oldest = &shared->places[0];

	LWLockAcquire(shared->lock, LW_EXCLUSIVE);
	latest = NULL;
	for (int i = 0; i < PLACES && latest == NULL; i++)
	{
		Place	   *place = &shared->places[i];

		if (place->dboid == MyDatabaseId && place->stream_id == stream_id)
			latest = place;
		else if (place->last_at < oldest->last_at)
			oldest = place;		/* a free slot has last_at 0, so it is taken first */
	}
	if (latest == NULL)
	{
		latest = oldest;
		latest->dboid = MyDatabaseId;
		latest->stream_id = stream_id;
		latest->last_at = GetCurrentTimestamp();
		latest->error_at = latest->mattered_at = latest->repeated_at = latest->large_read_at = 0;
		for (int c = 0; c < RA_SCREEN_COUNTS; c++)
			pg_atomic_write_u64(&latest->counts[c], 0);
		pg_atomic_write_u64(&latest->time, 0);
		pg_atomic_write_u64(&latest->max_time, 0);
	}
	LWLockRelease(shared->lock);
	return latest;
}

/*
 * risk_alert_internal._screen_status(): one row per stream of this database that was screened
 */
Datum
ra_screen_status(PG_FUNCTION_ARGS)
{
	ReturnSetInfo *rsinfo = (ReturnSetInfo *) fcinfo->resultinfo;
	Place	   *place = palloc(sizeof(Place));

	ra_check_version();
	InitMaterializedSRF(fcinfo, 0);
	for (int i = 0; shared != NULL && i < PLACES; i++)
	{
		Datum		values[STATUS_COLUMNS];
		bool		nulls[STATUS_COLUMNS] = {false};
		int			n = 0;
		Place	   *live = &shared->places[i];

		/*
		 * Copy the fields that the lock protects.  The counters are read from "live", since they
		 * change without the lock and their copies may be torn.
		 */
		LWLockAcquire(shared->lock, LW_SHARED);
		*place = *live;
		LWLockRelease(shared->lock);
		if (place->dboid != MyDatabaseId)
			continue;
		values[n++] = Int32GetDatum(place->stream_id);
		for (int c = 0; c < RA_SCREEN_COUNTS; c++)
			values[n++] = Int64GetDatum((int64) pg_atomic_read_u64(&live->counts[c]));
		values[n++] = Int64GetDatum((int64) pg_atomic_read_u64(&live->time));
		values[n++] = Int64GetDatum((int64) pg_atomic_read_u64(&live->max_time));
		nulls[n] = nulls[n + 1] = nulls[n + 2] = place->error_at == 0;
		values[n++] = TimestampTzGetDatum(place->error_at);
		values[n++] = CStringGetTextDatum(place->error);
		values[n++] = CStringGetTextDatum(ra_plain_error(place->errcode));
		tuplestore_putvalues(rsinfo->setResult, rsinfo->setDesc, values, nulls);
	}
	PG_RETURN_NULL();
}

/*
 * risk_alert_internal._screen_failed_again(stream_id int): return the latest time at which an error
 * followed another within REPEAT_MS, or NULL. Only errors that could have changed a decision count.
 */
Datum
ra_screen_failed_again(PG_FUNCTION_ARGS)
{
	TimestampTz repeated_at = 0;

	for (int i = 0; shared != NULL && i < PLACES; i++)
	{
		const Place *place = &shared->places[i];

		if (place->dboid != MyDatabaseId || place->stream_id != PG_GETARG_INT32(0))
			continue;
		LWLockAcquire(shared->lock, LW_SHARED);
		repeated_at = place->repeated_at;
		LWLockRelease(shared->lock);
	}
	if (repeated_at == 0)
		PG_RETURN_NULL();
	PG_RETURN_TIMESTAMPTZ(repeated_at);
}

/*
 * risk_alert_internal._large_reads(): one row for each stream of this database that has had a large
 * read within SERIES_MS
 */
Datum
ra_list_large_reads(PG_FUNCTION_ARGS)
{
	ReturnSetInfo *rsinfo = (ReturnSetInfo *) fcinfo->resultinfo;
	TimestampTz now = GetCurrentTimestamp();

	InitMaterializedSRF(fcinfo, 0);
	for (int i = 0; shared != NULL && i < PLACES; i++)
	{
		Place		place;

		if (shared->places[i].dboid != MyDatabaseId)
			continue;
		LWLockAcquire(shared->lock, LW_SHARED);
		memcpy(&place, &shared->places[i], sizeof(Place));
		LWLockRelease(shared->lock);
		if (place.dboid == MyDatabaseId &&
			!TimestampDifferenceExceeds(place.large_read_at, now, SERIES_MS))
		{
			Datum		values[] = {Int32GetDatum(place.stream_id),
				CStringGetTextDatum(place.large_read), Int64GetDatum(place.large_reads),
			Int64GetDatum(place.large_version)};
			bool		nulls[lengthof(values)] = {false};

			tuplestore_putvalues(rsinfo->setResult, rsinfo->setDesc, values, nulls);
		}
	}
	PG_RETURN_NULL();
}
