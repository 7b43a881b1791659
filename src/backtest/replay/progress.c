/*
 * progress.c
 *	  Progress reporting for backtests (view stat_progress).
 *
 * PostgreSQL reports progress only for its own commands.  So shared memory has a fixed number of
 * slots ("places"), one for each running backtest in any database.  The lock protects all but the
 * number of steps, which is an atomic counter.  If all slots are taken, a backtest runs without
 * being shown.
 *
 * The view shows a single progress figure for the whole backtest, in which each phase is weighted
 * by its expected duration.
 */
#include "postgres.h"

#include <math.h>

#include "fmgr.h"
#include "funcapi.h"
#include "miscadmin.h"
#include "port/atomics.h"
#include "storage/ipc.h"
#include "storage/lwlock.h"
#include "utils/builtins.h"
#include "utils/timestamp.h"
#include "utils/tuplestore.h"

#include "backtest/replay/progress.h"

#define PLACES 64
#define COLUMNS 7

struct RaProgress
{
	int			pid;			/* process that runs the backtest; 0 if the slot is free */
	Oid			dboid;
	int32		stream_id;
	TimestampTz started_at;
	double		events;			/* number of events; an estimate until the first phase has ended */
	int			first_phase;	/* the backtest's first RaPhase; -1 until it has begun */

	/* the current phase */
	RaPhase		phase;
	TimestampTz phase_began;
	double		before;			/* fraction of the work that was done when the phase began */
	double		share;			/* fraction of the work that this phase does */
	double		steps;
	pg_atomic_uint64 done;
};

typedef struct Places
{
	LWLock	   *lock;
	RaProgress	places[PLACES];
} Places;

static const char *const phase_names[] = {"reading rows", "computing features", "evaluating rules"};

static Places *shared = NULL;
static bool leaves = false;		/* true if the exit callback is registered */

PG_FUNCTION_INFO_V1(ra_backtest_status);

static void release_places(int code, Datum arg);
static void put_progress(ReturnSetInfo *rsinfo, const RaProgress *place, double done);


static void
init_area(void *memory, LWLockPadded *locks)
{
	shared = memory;
	memset(shared, 0, sizeof(Places));
	shared->lock = &locks->lock;
	for (int i = 0; i < PLACES; i++)
		pg_atomic_init_u64(&shared->places[i].done, 0);
}

const RaShmemArea ra_progress_shmem = {
	.name = "risk_alert backtests", .size = sizeof(Places), .tranche = "risk_alert_backtest",
	.nlocks = 1, .init = init_area
};

RaProgress *
ra_progress_begin(int32 stream_id)
{
	TimestampTz now = GetCurrentTimestamp();
	RaProgress *place = NULL;

	if (shared == NULL)
		return NULL;
	if (!leaves)
		before_shmem_exit(release_places, (Datum) 0);
	leaves = true;
	LWLockAcquire(shared->lock, LW_EXCLUSIVE);
	for (int i = 0; i < PLACES && place == NULL; i++)
	{
		if (shared->places[i].pid == 0)
			place = &shared->places[i];
	}
	if (place != NULL)
	{
		place->pid = MyProcPid;
		place->dboid = MyDatabaseId;
		place->stream_id = stream_id;
		place->started_at = now;
		place->first_phase = -1;
		place->before = place->share = 0;
	}
	LWLockRelease(shared->lock);
	return place;
}

void
ra_progress_end(RaProgress *progress)
{
	if (progress == NULL)
		return;
	LWLockAcquire(shared->lock, LW_EXCLUSIVE);
	progress->pid = 0;
	LWLockRelease(shared->lock);
}

void
ra_progress_phase(RaProgress *progress, RaPhase phase, double steps, double share)
{
	if (progress == NULL)
		return;
	LWLockAcquire(shared->lock, LW_EXCLUSIVE);
	if (progress->first_phase < 0)
	{
		progress->first_phase = phase;
		progress->events = steps;
	}
	else if (progress->phase == RA_PHASE_READING)
		progress->events = (double) pg_atomic_read_u64(&progress->done);
	progress->phase = phase;
	progress->phase_began = GetCurrentTimestamp();
	progress->before += progress->share;
	progress->share = (1 - progress->before) * share;
	progress->steps = steps;
	pg_atomic_write_u64(&progress->done, 0);
	LWLockRelease(shared->lock);
}

void
ra_progress_add(RaProgress *progress, uint64 steps)
{
	if (progress != NULL)
		(void) pg_atomic_fetch_add_u64(&progress->done, (int64) steps);
}

/* Exit callback: free this process's slots, as a terminated process skips ra_progress_end() */
static void
release_places(int code, Datum arg)
{
	LWLockAcquire(shared->lock, LW_EXCLUSIVE);
	for (int i = 0; i < PLACES; i++)
	{
		if (shared->places[i].pid == MyProcPid)
			shared->places[i].pid = 0;
	}
	LWLockRelease(shared->lock);
}

/*
 * risk_alert_internal._backtest_status(): (pid int, stream_id int, started_at timestamptz,
 * events_read bigint, events bigint, ends_at timestamptz, phase text)
 */
Datum
ra_backtest_status(PG_FUNCTION_ARGS)
{
	InitMaterializedSRF(fcinfo, 0);
	for (int i = 0; shared != NULL && i < PLACES; i++)
	{
		RaProgress	place;
		uint64		done;

		LWLockAcquire(shared->lock, LW_SHARED);
		place = shared->places[i];
		done = pg_atomic_read_u64(&shared->places[i].done);
		LWLockRelease(shared->lock);
		if (place.pid != 0 && place.dboid == MyDatabaseId && place.first_phase >= 0)
			put_progress((ReturnSetInfo *) fcinfo->resultinfo, &place, (double) done);
	}
	PG_RETURN_NULL();
}

/* Emit the row of one backtest.  Its end time is extrapolated from the current phase's speed. */
static void
put_progress(ReturnSetInfo *rsinfo, const RaProgress *place, double done)
{
	TimestampTz now = GetCurrentTimestamp();
	double		in_phase = place->share * done / Max(Max(place->steps, done), 1);
	double		part = place->before + in_phase;
	double		events = Max(place->events, place->phase == place->first_phase ? done : 0);
	double		left = in_phase > 0 ?
		(double) (now - place->phase_began) / in_phase * (1 - part) : 0;
	Datum		values[COLUMNS] = {
		Int32GetDatum(place->pid), Int32GetDatum(place->stream_id),
		TimestampTzGetDatum(place->started_at),
		Int64GetDatum((int64) rint(events * part)), Int64GetDatum((int64) events),
		TimestampTzGetDatum(now + (int64) Min(left, 1e17)),
		CStringGetTextDatum(phase_names[place->phase])
	};
	bool		nulls[COLUMNS] = {[5] = in_phase == 0};

	tuplestore_putvalues(rsinfo->setResult, rsinfo->setDesc, values, nulls);
}
