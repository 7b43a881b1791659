/*
 * share.c
 *	  Divides the streams of a database among its workers.
 *
 * The launcher starts the first worker, which starts the others.  Each worker processes its share
 * of the streams independently: it has its own position in the queue and its own lanes, and it
 * writes the windows of these streams.  So a busy stream does not delay the streams of other
 * workers.  Tasks for the whole database belong to the first worker: truncating the queue, alarms,
 * and the duties that other modules register (process.h).
 *
 * A worker is started only when its share has a stream.  Until then the first worker answers
 * drain() requests on its behalf.
 *
 * When the first worker exits, the others follow, and its successor waits until they are gone.  The
 * successor is therefore alone when it divides the streams (division.c).  Streams are divided at no
 * other time.
 */
#include "postgres.h"

#include "access/xact.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "postmaster/bgworker.h"
#include "storage/condition_variable.h"
#include "storage/latch.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"

#include "base/compat.h"
#include "base/guc.h"
#include "base/invalidate.h"
#include "capture/capture.h"
#include "features/cache/cache.h"
#include "rules/load/catalog/config.h"
#include "runtime/launcher.h"
#include "runtime/process.h"
#include "screen/refusal/refused.h"
#include "worker/queue/division.h"
#include "worker/queue/lane.h"
#include "worker/queue/share.h"
#include "worker/state/extension_lock.h"

/* A worker's count of consecutive failures is reset if it has run this long */
#define HEALTHY_MS		60000

/* How long we wait for a free worker slot before we limit the number of workers */
#define STARVED_MS		1000
#define STARVED_RETRY_MS 100

/*
 * Number of background worker slots that we leave free, as many as a parallel query takes by
 * default.
 */
#define SLOTS_FOR_QUERIES 2

/*
 * We give up one worker if too few slots are free for this long.  The delay keeps short-lived
 * processes from causing that.
 */
#define CRAMPED_MS		10000

/*
 * How long a limit on the number of workers lasts before we try again; doubled after each failed
 * try.
 */
#define CROWDED_OUT_MS	60000
#define MAX_DOUBLINGS	6

/* How long a worker may take to exit before it is terminated */
#define LEAVE_MS		500

/*
 * Longest time between two calls of ra_shares_tend(), and longest pause before a worker is
 * restarted.
 */
#define IDLE_MS			60000

/* One of the other workers, which the first worker has started */
typedef struct Helper
{
	BackgroundWorkerHandle *handle;
	TimestampTz started_at;
	int			failures;		/* number of consecutive failures */
	TimestampTz next_start;		/* earliest time for restarting it */
} Helper;

static Helper helpers[RA_MAX_WORKERS];
static uint32 occupied = 0;		/* bitmap of the shares that have had a stream */
static bool streams_stale = true;
static TimestampTz starved_since = 0;

static void look_for_lanes(void);
static int	workers_wanted(RaDatabase *db);
static void expel_workers(RaDatabase *db);
static void publish_division(RaDatabase *db, const RaDivision *division);
static void relation_changed(Oid relid);
static bool start_worker(int share, BackgroundWorkerHandle **handle);
static int	spare_slots(void);
static bool is_cramped(void);
static void limit_workers(RaDatabase *db, int leaving);
static void look_for_room(RaDatabase *db);

void
ra_shares_open(RaDatabase *db)
{
	static bool registered = false;
	RaDivision	division = {1};

	if (!registered)
		ra_on_relcache(relation_changed);
	registered = true;
	streams_stale = true;

	expel_workers(db);
	StartTransactionCommand();
	PushActiveSnapshot(GetTransactionSnapshot());
	if (ra_worker_lock_extension())
	{
		ra_divide(workers_wanted(db), &division);
		look_for_lanes();
	}
	PopActiveSnapshot();
	CommitTransactionCommand();
	publish_division(db, &division);
}

/*
 * Mark the shares that have stored lanes as occupied: a worker must remove the lanes, even if their
 * streams are gone.
 */
static void
look_for_lanes(void)
{
	SPI_connect();
	if (SPI_execute("SELECT DISTINCT share FROM risk_alert.queue_lane WHERE share > 0", false, 0) !=
		SPI_OK_SELECT)
		elog(ERROR, "could not read table risk_alert.queue_lane");
	for (uint64 i = 0; i < SPI_processed; i++)
	{
		bool		isnull;

		occupied |= 1U << DatumGetInt32(SPI_getbinval(SPI_tuptable->vals[i], SPI_tuptable->tupdesc,
													  1, &isnull));
	}
	SPI_finish();
}

static int
workers_wanted(RaDatabase *db)
{
	int			most = (int) pg_atomic_read_u32(&db->most);

	return most > 0 ? Min(ra_workers, most) : ra_workers;
}

bool
ra_shares_due(RaDatabase *db)
{
	return workers_wanted(db) != ra_share_count(db);
}

/* Wait for our predecessor's workers to finish their batches and exit; terminate slow ones */
static void
expel_workers(RaDatabase *db)
{
	TimestampTz begun = GetCurrentTimestamp();

	for (;;)
	{
		bool		late = TimestampDifferenceExceeds(begun, GetCurrentTimestamp(), LEAVE_MS);
		bool		gone = true;

		LWLockAcquire(ra_shared->lock, LW_SHARED);
		for (int k = 1; k < RA_MAX_WORKERS; k++)
		{
			if (db->shares[k].pid == 0)
				continue;
			gone = false;
			if (late)
				kill(db->shares[k].pid, SIGTERM);
		}
		LWLockRelease(ra_shared->lock);
		if (gone)
			return;
		(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, 10,
						 PG_WAIT_EXTENSION);
		ResetLatch(MyLatch);
		CHECK_FOR_INTERRUPTS();
	}
}

/*
 * Tell sessions which worker has which streams.  A session that still saw the old division has
 * already written its row, so the other workers will find it when they first scan the queue.
 */
static void
publish_division(RaDatabase *db, const RaDivision *division)
{
	uint64		drained = PG_UINT64_MAX;
	bool		same = pg_atomic_read_u32(&db->nshares) == (uint32) division->nshares;

	for (int g = 0; g < RA_STREAM_GROUPS; g++)
		same = same && db->share_of[g] == division->share_of[g];
	if (same)
		return;

	/*
	 * A worker's answer to drain() does not cover streams that it takes over, so reset all to the
	 * lowest answer.
	 */
	for (int k = 0; k < ra_share_count(db); k++)
		drained = Min(drained, pg_atomic_read_u64(&db->shares[k].drain_done));
	for (int k = 0; k < RA_MAX_WORKERS; k++)
		pg_atomic_write_u64(&db->shares[k].drain_done, drained);
	pg_write_barrier();			/* ra_recent_suffices() reads share_of, then drain_done */

	/*
	 * Assign all streams to this worker for a moment, so that ra_cache_end_all() discards all
	 * windows.
	 */
	for (int g = 0; g < RA_STREAM_GROUPS; g++)
		db->share_of[g] = 0;
	ra_cache_end_all();
	for (int g = 0; g < RA_STREAM_GROUPS; g++)
		db->share_of[g] = division->share_of[g];
	pg_atomic_write_u32(&db->nshares, division->nshares);
	ra_refused_divide(db);
	pg_memory_barrier();
	pg_atomic_fetch_add_u32(&db->divisions, 1);
}

/* Relcache callback.  It notices new streams, because creating one adds triggers to its table. */
static void
relation_changed(Oid relid)
{
	streams_stale = true;
}

/*
 * Find the shares that have streams, and answer drain() for the others.  "drain" was read before
 * the transaction began, and thus before we look for streams.
 */
void
ra_shares_look(uint64 drain)
{
	RaDatabase *db = ra_my_database();
	int			nshares = ra_share_count(db);
	bool		answered = false;

	if (nshares == 1)
		return;
	if (streams_stale)
	{
		ListCell   *lc;

		streams_stale = false;
		foreach(lc, ra_read_streams())
			occupied |= 1U << ra_share_of(db, ((RaStreamRow *) lfirst(lc))->stream_id);
	}
	for (int k = 1; k < nshares; k++)
	{
		RaShare    *share = &db->shares[k];

		/* a share with unwritten refused rows needs a worker, even if their stream is gone */
		if (pg_atomic_read_u64(&share->refused) != pg_atomic_read_u64(&share->refused_written))
			occupied |= 1U << k;
		if ((occupied & (1U << k)) != 0 || pg_atomic_read_u64(&share->drain_done) >= drain)
			continue;
		pg_atomic_write_u64(&share->drain_done, drain);
		answered = true;
	}
	if (answered)
		ConditionVariableBroadcast(&db->drain_cv);
}

long
ra_shares_tend(RaDatabase *db)
{
	long		pause = IDLE_MS;

	if (pg_atomic_read_u32(&db->most) != 0)
		look_for_room(db);
	if (ra_share_count(db) > 1 && is_cramped())
		limit_workers(db, 1);
	for (int k = 1; k < ra_share_count(db); k++)
	{
		Helper	   *helper = &helpers[k];
		TimestampTz now;
		pid_t		pid;

		/*
		 * The share's "pid" and "failing" are read without the lock.  If pid is out of date because
		 * the worker has just ended, the postmaster wakes us again; if the worker has just begun,
		 * its handle says so.  "failing" is used only after the process has stopped, when nothing
		 * writes it.
		 */
		if ((occupied & (1U << k)) == 0 || db->shares[k].pid != 0)
			continue;
		now = GetCurrentTimestamp();
		if (helper->handle != NULL)
		{
			/* the worker has not stopped yet; the postmaster wakes us when it does */
			if (GetBackgroundWorkerPid(helper->handle, &pid) != BGWH_STOPPED)
				continue;
			pfree(helper->handle);
			helper->handle = NULL;
			if (!db->shares[k].failing ||
				now >= TimestampTzPlusMilliseconds(helper->started_at, HEALTHY_MS))
				helper->failures = 0;
			if (db->shares[k].failing)
				helper->failures++;
			helper->next_start = TimestampTzPlusMilliseconds(now,
															 ra_restart_delay(helper->failures));
		}

		/*
		 * Wait for next_start, unless it is further ahead than any pause, which means that the
		 * clock was set back.
		 */
		if (now < helper->next_start &&
			helper->next_start <= TimestampTzPlusMilliseconds(now, IDLE_MS))
			pause = Min(pause, TimestampDifferenceMilliseconds(now, helper->next_start));
		else if (start_worker(k, &helper->handle))
		{
			helper->started_at = now;
			starved_since = 0;
		}
		else
		{
			if (starved_since == 0 || starved_since > now)
				starved_since = now;
			if (TimestampDifferenceExceeds(starved_since, now, STARVED_MS))
				limit_workers(db, 0);
			pause = Min(pause, STARVED_RETRY_MS);
		}
	}
	return pause;
}

/* Return the number of free worker slots, less those that are left for parallel queries */
static int
spare_slots(void)
{
	return ra_spare_processes() - Min(max_parallel_workers, SLOTS_FOR_QUERIES);
}

/*
 * Return true if too few slots have been free for parallel queries during CRAMPED_MS.  Checks once
 * a second.
 */
static bool
is_cramped(void)
{
	static TimestampTz looked_at = 0;
	static TimestampTz roomy_at = 0;
	TimestampTz now = GetCurrentTimestamp();

	if (now >= looked_at && !TimestampDifferenceExceeds(looked_at, now, 1000))
		return false;
	looked_at = now;
	if (roomy_at == 0 || roomy_at > now || spare_slots() >= 0)
		roomy_at = now;
	if (!TimestampDifferenceExceeds(roomy_at, now, CRAMPED_MS))
		return false;
	roomy_at = now;
	return true;
}

/* Start a share's worker.  Returns false if the server has no worker slot to spare. */
static bool
start_worker(int share, BackgroundWorkerHandle **handle)
{
	BackgroundWorker worker = *MyBgworkerEntry;
	MemoryContext old = MemoryContextSwitchTo(TopMemoryContext);
	bool		started;

	/* a separate backend type lets administrators tell this worker from the first one */
	snprintf(worker.bgw_type, BGW_MAXLEN, "risk_alert worker %d", share + 1);
	snprintf(worker.bgw_name, BGW_MAXLEN, "%.70s (%d)", MyBgworkerEntry->bgw_name, share + 1);
	memcpy(worker.bgw_extra, &share, sizeof(share));
	worker.bgw_notify_pid = MyProcPid;
	started = spare_slots() > 0 && RegisterDynamicBackgroundWorker(&worker, handle);
	MemoryContextSwitchTo(old);
	return started;
}

/*
 * Limit the number of workers to those that are running, less "leaving".  This makes
 * ra_shares_due() true.
 */
static void
limit_workers(RaDatabase *db, int leaving)
{
	int			running = 1;

	for (int k = 1; k < ra_share_count(db); k++)
		running += helpers[k].handle != NULL;
	running -= leaving;
	if (running == 0)
		return;
	if (pg_atomic_fetch_add_u32(&db->crowded_out, 1) == 0)
		ereport(WARNING,
				(errcode(ERRCODE_CONFIGURATION_LIMIT_EXCEEDED),
				 errmsg("no background worker is left for worker %d of risk_alert in this database",
						running + 1),
				 errdetail("The others process all streams; this message is not repeated."),
				 errhint("ALTER SYSTEM SET max_worker_processes = %d -- then restart the server",
						 max_worker_processes + 8)));
	pg_atomic_write_u32(&db->most, running);
}

/*
 * Test whether the server has a free worker slot, by starting a worker that exits at once.  We test
 * first because dividing the streams again discards their windows.
 */
static void
look_for_room(RaDatabase *db)
{
	static TimestampTz look_at = 0;
	int64		pause = (int64) CROWDED_OUT_MS <<
		Min(Max(pg_atomic_read_u32(&db->crowded_out), 1) - 1, MAX_DOUBLINGS);
	TimestampTz now = GetCurrentTimestamp();
	BackgroundWorkerHandle *handle;
	int			more = pg_atomic_read_u32(&db->most) + 1;

	if (more > ra_workers)
		return;
	if (look_at != 0 && now >= look_at && start_worker(RA_MAX_WORKERS, &handle))
	{
		pfree(handle);
		pg_atomic_write_u32(&db->most, more < ra_workers ? more : 0);
	}
	if (look_at == 0 || now >= look_at || look_at > now + pause * 1000)
		look_at = now + pause * 1000;
}

RaXidSet **
ra_shares_reached(const RaXidSet *first)
{
	RaXidSet  **reached = palloc0(RA_MAX_WORKERS * sizeof(RaXidSet *));
	int			nshares = ra_share_count(ra_my_database());
	MemoryContext cxt = CurrentMemoryContext;
	bool		known = true;

	reached[0] = ra_xidset_copy(first, cxt);
	if (nshares == 1)
		return reached;
	SPI_connect();
	if (SPI_execute("SELECT share, low::text FROM risk_alert.queue_share"
					" WHERE NOT EXISTS (SELECT FROM risk_alert.queue_lane WHERE share > 0)",
					true, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not read table risk_alert.queue_share");
	for (uint64 i = 0; i < SPI_processed; i++)
	{
		HeapTuple	row = SPI_tuptable->vals[i];
		bool		isnull;
		int			share = DatumGetInt32(SPI_getbinval(row, SPI_tuptable->tupdesc, 1, &isnull));

		if (share < nshares)
			reached[share] = ra_xidset_from_text(SPI_getvalue(row, SPI_tuptable->tupdesc, 2), cxt);
	}
	SPI_finish();
	for (int k = 0; k < nshares; k++)
	{
		/*
		 * A share without streams has no events that anyone will process, so it must not hold back
		 * the queue.
		 */
		if (reached[k] != NULL && k > 0 && (occupied & (1U << k)) == 0)
			reached[k] = ra_xidset_before(PG_UINT64_MAX, cxt);
		known = known && reached[k] != NULL;
	}
	return known ? reached : NULL;
}
