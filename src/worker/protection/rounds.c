/*
 * rounds.c
 *	  Runs the checks of view protection periodically, and tracks the progress of workers.
 *
 * A round is one run of all checks.  It calls _judge_protection()
 * (sql/install/protection/alerts.sql), which records problems and raises or resolves their alerts.
 * The first worker of a database runs the rounds between its batches.  If it misses them, an
 * inspector (inspector.c) or a program that delivers alerts runs them instead.  All state on which
 * these alerts depend is in tables, so it does not matter which process runs a round.
 */
#include "postgres.h"

#include <limits.h>

#include "access/xact.h"
#include "access/xlog.h"
#include "executor/spi.h"
#include "fmgr.h"
#include "funcapi.h"
#include "miscadmin.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"
#include "utils/tuplestore.h"

#include "base/compat.h"
#include "base/guc.h"
#include "screen/stats/stalls.h"
#include "worker/protection/rounds.h"
#include "worker/state/extension_lock.h"

/* Bounds of the time between two rounds */
#define MIN_INTERVAL_MS 50
#define MAX_INTERVAL_MS 1000

/*
 * After a round, the worker pauses for PAUSE_FACTOR times its duration, so that checking many
 * streams does not slow it down.  A long pause can miss a short outage, so it exceeds LONG_PAUSE_MS
 * only if LONG_PAUSE_FACTOR times the duration does.
 */
#define PAUSE_FACTOR 50
#define LONG_PAUSE_FACTOR 10
#define LONG_PAUSE_MS 2000
#define MAX_PAUSE_MS 10000

/* While nothing is written, a round runs only after this multiple of risk_alert.protection_delay */
#define IDLE_FACTOR 4

/* A row that has waited this long for the worker is reported as a problem */
#define STALL_MS 2000

/* If a round is this late, another process runs it */
#define OVERDUE_MS 1000

PG_FUNCTION_INFO_V1(ra_protection_overdue_fn);
PG_FUNCTION_INFO_V1(ra_worker_progress);

static bool may_skip_round(TimestampTz now);
static long pause_after(long duration);
static bool is_due(TimestampTz when, TimestampTz now);

long
ra_protection_period(void)
{
	if (ra_protection_delay == 0)
		return LONG_MAX;
	return Min(Max(ra_protection_delay / 5, MIN_INTERVAL_MS), MAX_INTERVAL_MS);
}

long
ra_protection_sleep_ms(void)
{
	TimestampTz next;
	long		left;

	if (ra_protection_delay == 0 || ra_my_share != 0)
		return ra_protection_period();
	next = (TimestampTz) pg_atomic_read_u64(&ra_my_database()->next_round);
	left = TimestampDifferenceMilliseconds(GetCurrentTimestamp(), next);
	return Min(Max(left, MIN_INTERVAL_MS), ra_protection_period());
}

void
ra_protection_tick(void)
{
	static long last_duration = 0;
	static bool failed = false;
	RaDatabase *db = ra_my_database();
	TimestampTz began = GetCurrentTimestamp();
	TimestampTz alert_due = DT_NOEND;
	TimestampTz next;
	long		duration;
	long		pause;

	if (ra_protection_delay == 0 || !is_due((TimestampTz) pg_atomic_read_u64(&db->next_round), began))
		return;

	/*
	 * Schedule the next round in case this one fails; pause long after a failure, so errors do not
	 * flood the log.
	 */
	pause = failed ? MAX_PAUSE_MS : ra_protection_period();
	pg_atomic_write_u64(&db->next_round, TimestampTzPlusMilliseconds(began, pause));
	if (!failed && may_skip_round(began))
		return;
	failed = true;

	SetCurrentStatementStartTimestamp();
	StartTransactionCommand();
	PushActiveSnapshot(GetTransactionSnapshot());
	if (ra_worker_lock_extension())
		alert_due = ra_protection_round();
	PopActiveSnapshot();
	CommitTransactionCommand();
	failed = false;

	/*
	 * Use the shorter of the last two durations, so that one slow round does not lengthen the
	 * pause.
	 */
	duration = TimestampDifferenceMilliseconds(began, GetCurrentTimestamp());
	pause = pause_after(Min(duration, last_duration));
	last_duration = duration;
	next = TimestampTzPlusMilliseconds(began, Max(pause, ra_protection_period()));

	/*
	 * Run the next round early if an alert becomes due before it.  Otherwise the problem could end
	 * before its alert is raised.
	 */
	pg_atomic_write_u64(&db->next_round, Min(next, alert_due));
}

bool
ra_protection_overdue(RaDatabase *db)
{
	TimestampTz next = (TimestampTz) pg_atomic_read_u64(&db->next_round);

	return ra_protection_delay > 0 &&
		is_due(TimestampTzPlusMilliseconds(next, OVERDUE_MS), GetCurrentTimestamp());
}

TimestampTz
ra_protection_round(void)
{
	Datum		result;
	bool		isnull;
	TimestampTz alert_due;

	SPI_connect();
	if (SPI_execute("SELECT risk_alert_internal._judge_protection()", false, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not check the protection of streams");
	result = SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1, &isnull);
	alert_due = isnull ? DT_NOEND : DatumGetTimestampTz(result);
	SPI_finish();
	return alert_due;
}

/*
 * risk_alert_internal._protection_overdue(): should this session run a round?  True at most once
 * per interval.  Without shared memory there is no worker, so rounds are always overdue.
 */
Datum
ra_protection_overdue_fn(PG_FUNCTION_ARGS)
{
	static TimestampTz next = 0;
	RaDatabase *db = ra_my_database();
	TimestampTz now = GetCurrentTimestamp();

	if (ra_protection_delay == 0 || !is_due(next, now) || (db != NULL && !ra_protection_overdue(db)))
		PG_RETURN_BOOL(false);
	next = TimestampTzPlusMilliseconds(now, ra_protection_period());
	PG_RETURN_BOOL(true);
}

/*
 * risk_alert_internal._worker_progress(): return a row for each group of streams, with the PID of
 * its worker, the time at which that worker was last alive (or will wake up, if it sleeps), and the
 * time at which it last had no events left.
 */
Datum
ra_worker_progress(PG_FUNCTION_ARGS)
{
	ReturnSetInfo *rsinfo = (ReturnSetInfo *) fcinfo->resultinfo;
	RaDatabase *db = ra_my_database();

	InitMaterializedSRF(fcinfo, 0);
	for (int group = 0; db != NULL && group < RA_STREAM_GROUPS; group++)
	{
		RaShare    *share = &db->shares[ra_share_of(db, group)];
		TimestampTz alive_at = (TimestampTz) pg_atomic_read_u64(&share->wakes_at);
		Datum		values[4];
		bool		nulls[4] = {false};

		/* a worker that wakes up sets alive_at before it clears wakes_at */
		pg_read_barrier();
		if (alive_at == 0)
			alive_at = (TimestampTz) pg_atomic_read_u64(&share->alive_at);
		values[0] = Int32GetDatum(group);
		values[2] = TimestampTzGetDatum(alive_at);
		values[3] = TimestampTzGetDatum((TimestampTz) pg_atomic_read_u64(&share->caught_up_at));

		LWLockAcquire(ra_shared->lock, LW_SHARED);
		values[1] = Int32GetDatum((int32) share->pid);
		nulls[1] = share->pid == 0;
		LWLockRelease(ra_shared->lock);
		tuplestore_putvalues(rsinfo->setResult, rsinfo->setDesc, values, nulls);
	}
	return (Datum) 0;
}

/*
 * Return true if the server is idle, so that a round would find nothing new.  That is so if nothing
 * has been written or screened for long enough to raise or resolve an alert.  Problems that arise
 * with time alone, such as a stale list, are then found by an occasional round.
 */
static bool
may_skip_round(TimestampTz now)
{
	static XLogRecPtr written = InvalidXLogRecPtr;
	static TimestampTz busy_at;
	static TimestampTz checked_at;
	XLogRecPtr	position = GetXLogInsertRecPtr();

	if (position != written || ra_any_screening() || now < busy_at)
		busy_at = now;
	written = position;
	if (TimestampDifferenceMilliseconds(busy_at, now) > (long) ra_protection_delay + STALL_MS &&
		now >= checked_at &&
		TimestampDifferenceMilliseconds(checked_at, now) < (long) IDLE_FACTOR * ra_protection_delay)
		return true;
	checked_at = now;
	return false;
}

/* Return the milliseconds until the next round, given the duration of a round in milliseconds */
static long
pause_after(long duration)
{
	if (LONG_PAUSE_FACTOR * duration > LONG_PAUSE_MS)
		return Min(LONG_PAUSE_FACTOR * duration, MAX_PAUSE_MS);
	return Min(PAUSE_FACTOR * duration, LONG_PAUSE_MS);
}

/*
 * Return true if "when" has come, or is further ahead than any pause, which means that the clock
 * was set back.
 */
static bool
is_due(TimestampTz when, TimestampTz now)
{
	return now >= when || when > TimestampTzPlusMilliseconds(now, 2L * MAX_PAUSE_MS);
}
