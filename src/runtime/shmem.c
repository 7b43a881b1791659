/*
 * shmem.c
 *	  What the processes of a server share about risk_alert, and the functions
 *	  that sessions use to talk to their database's worker.
 *
 * Locking.  ra_shared->lock protects which slot belongs to which database and
 * the first part of each slot.  It is held for a few instructions only: no I/O,
 * no waiting, nothing that can throw.  The rest of a slot is atomics, and
 * latches, which are read without a lock: those of processes live in
 * shared memory for good, so that the worst a stale pointer can do is to wake
 * somebody for nothing.
 *
 * A slot is made by whoever first needs it: the launcher, or a session of the
 * database.  It is freed when the database is dropped, or has turned out not
 * to have the extension.  A session caches the pointer to its slot; as a slot of a
 * database in use may be freed only in the second case, comparing dboid tells
 * whether the pointer is still good.  Should the slot change hands right after
 * the comparison, the session was about to wake a worker of a database
 * without the extension: harmless.
 *
 * Shared memory vanishes with a crash of any process; nothing here needs to
 * survive that.
 */
#include "postgres.h"

#include "access/xlog.h"
#include "commands/dbcommands.h"
#include "datatype/timestamp.h"
#include "fmgr.h"
#include "funcapi.h"
#include "miscadmin.h"
#include "portability/instr_time.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/timestamp.h"
#include "utils/tuplestore.h"

#include "base/compat.h"
#include "base/extension.h"
#include "base/readers.h"
#include "runtime/shmem.h"
#include "runtime/stale.h"

#define STATUS_COLUMNS 11

RaShared   *ra_shared = NULL;
RaStalePeriod (*ra_stale_period_hook) (void) = NULL;
int			ra_my_share = 0;

PG_FUNCTION_INFO_V1(ra_require_preload_fn);
PG_FUNCTION_INFO_V1(ra_drain);
PG_FUNCTION_INFO_V1(ra_worker_status);

/* What a drain() call waits for; it holds as long as the streams are divided as they were */
typedef struct Awaited
{
	uint64		drain;
	uint32		divisions;
	int			nshares;
	uint64		refused[RA_MAX_WORKERS];
} Awaited;

static void share_init(RaShare *share, bool first);
static void wake_share(RaShare *share);
static void wake_share_soon(RaShare *share);
static void wake_share_later(RaShare *share);
static void wake_within(RaShare *share, pg_atomic_uint32 *request, uint32 ms);
static void wake(uint64 streams, void (*wake_one) (RaShare *share));
static bool is_unsettled(RaShare *share);
static void await(RaDatabase *db, Awaited *awaited);
static bool is_answered(RaDatabase *db, Awaited *awaited);
static long elapsed_ms(instr_time start);
static const char *status_name(RaDatabase *db);

static void
init_area(void *memory, LWLockPadded *locks)
{
	int			i;

	ra_shared = memory;
	memset(ra_shared, 0, sizeof(RaShared));
	ra_shared->lock = &locks->lock;
	pg_atomic_init_u64(&ra_shared->arrived, 0);
	for (i = 0; i < RA_MAX_DATABASES; i++)
	{
		RaDatabase *db = &ra_shared->databases[i];

		db->dboid = InvalidOid;
		pg_atomic_init_u32(&db->queue_current, 0);
		pg_atomic_init_u32(&db->empty_queue, 0);
		for (int t = 0; t < RA_MAX_CHANGING; t++)
		{
			pg_atomic_init_u32(&db->changing[t], 0);
			pg_atomic_init_u64(&db->prepared[t], 0);
		}
		pg_atomic_init_u64(&db->drain_requested, 0);
		pg_atomic_init_u32(&db->syncs, 0);
		pg_atomic_init_u64(&db->refused_changes, 0);
		pg_atomic_init_u64(&db->rules_written, 0);
		pg_atomic_init_u64(&db->caught_up, 0);
		pg_atomic_init_u64(&db->members_asked, 0);
		pg_atomic_init_u64(&db->catching_up, 0);
		pg_atomic_init_u64(&db->complete_in, 0);
		pg_atomic_init_u64(&db->stale_since, 0);
		pg_atomic_init_u64(&db->stale_until, 0);
		pg_atomic_init_u32(&db->rebuilding, 0);
		pg_atomic_init_u32(&db->prepared_noted, 0);
		pg_atomic_init_u32(&db->misfit, 0);
		pg_atomic_init_u64(&db->batches, 0);
		pg_atomic_init_u64(&db->events, 0);
		pg_atomic_init_u64(&db->wakeups, 0);
		pg_atomic_init_u64(&db->last_batch_at, 0);
		pg_atomic_init_u64(&db->reloaded_at, 0);
		pg_atomic_init_u64(&db->next_round, 0);
		pg_atomic_init_u64(&db->next_inspector, 0);
		pg_atomic_init_u32(&db->nshares, 0);
		pg_atomic_init_u32(&db->divisions, 0);
		pg_atomic_init_u32(&db->most, 0);
		pg_atomic_init_u32(&db->crowded_out, 0);
		pg_atomic_init_u32(&db->held, 0);
		for (int k = 0; k < RA_MAX_WORKERS; k++)
			share_init(&db->shares[k], k == 0);
		share_init(&db->exchange, false);
		share_init(&db->relay, false);
		ConditionVariableInit(&db->drain_cv);
		ConditionVariableInit(&db->worker_cv);
	}
}

const RaShmemArea ra_main_shmem = {
	.name = "risk_alert", .size = sizeof(RaShared), .tranche = RA_EXTENSION, .nlocks = 1,
	.init = init_area
};

/* Only the first worker can find queue rows from before it started */
static void
share_init(RaShare *share, bool first)
{
	share->pid = 0;
	share->failing = false;
	share->latch = NULL;
	for (int t = 0; t < (int) lengthof(share->queue_noted); t++)
	{
		for (int w = 0; w < RA_QUEUE_NOTES / 64; w++)
			pg_atomic_init_u64(&share->queue_notes[t][w], 0);
		pg_atomic_init_u32(&share->queue_noted[t], first);
	}
	pg_atomic_init_u32(&share->queue_unsettled, first);
	pg_atomic_init_u64(&share->drain_done, 0);
	pg_atomic_init_u64(&share->refused, 0);
	pg_atomic_init_u64(&share->refused_written, 0);
	pg_atomic_init_u64(&share->wakes_at, 0);
	pg_atomic_init_u32(&share->look_soon, 0);
	pg_atomic_init_u32(&share->look_now, 0);
	pg_atomic_init_u32(&share->soon_ms, RA_SOON_MS);
	pg_atomic_init_u32(&share->look_later, 0);
	pg_atomic_init_u64(&share->alive_at, 0);
	pg_atomic_init_u64(&share->caught_up_at, 0);
}

RaDatabase *
ra_slot_find(Oid dboid)
{
	int			i;

	Assert(LWLockHeldByMe(ra_shared->lock));
	for (i = 0; i < RA_MAX_DATABASES; i++)
	{
		if (ra_shared->databases[i].dboid == dboid)
			return &ra_shared->databases[i];
	}
	return NULL;
}

RaDatabase *
ra_slot_make(Oid dboid)
{
	RaDatabase *db = ra_slot_find(dboid);

	Assert(LWLockHeldByMeInMode(ra_shared->lock, LW_EXCLUSIVE));
	if (db == NULL)
		db = ra_slot_find(InvalidOid);
	if (db == NULL || db->dboid == dboid)
		return db;

	db->state = RA_WORKER_NONE;
	db->worker_pid = 0;
	db->holds = 0;
	db->failures = 0;
	db->next_start = 0;
	db->started_at = 0;
	db->last_error[0] = '\0';
	db->last_errcode = 0;
	pg_atomic_write_u32(&db->queue_current, 0);
	pg_atomic_write_u32(&db->empty_queue, 0);
	for (int g = 0; g < RA_STREAM_GROUPS; g++)
		pg_atomic_init_u64(&db->quiet_events[g], 0);
	pg_atomic_write_u64(&db->drain_requested, 0);
	pg_atomic_write_u64(&db->refused_changes, 0);
	pg_atomic_write_u64(&db->rules_written, 0);
	pg_atomic_write_u64(&db->caught_up, 0);
	pg_atomic_write_u64(&db->members_asked, 0);
	pg_atomic_write_u64(&db->catching_up, 0);
	pg_atomic_write_u64(&db->complete_in, 0);
	pg_atomic_write_u64(&db->stale_since, 0);
	pg_atomic_write_u64(&db->stale_until, 0);
	pg_atomic_write_u32(&db->prepared_noted, 0);
	pg_atomic_write_u64(&db->batches, 0);
	pg_atomic_write_u64(&db->events, 0);
	pg_atomic_write_u64(&db->wakeups, 0);
	pg_atomic_write_u64(&db->last_batch_at, 0);
	pg_atomic_write_u64(&db->next_round, GetCurrentTimestamp());
	pg_atomic_write_u64(&db->next_inspector, 0);
	pg_atomic_write_u32(&db->nshares, 0);
	pg_atomic_write_u32(&db->most, 0);
	pg_atomic_write_u32(&db->crowded_out, 0);
	pg_atomic_write_u32(&db->held, 0);
	for (int g = 0; g < RA_STREAM_GROUPS; g++)
		db->share_of[g] = 0;
	for (int k = 0; k < RA_MAX_WORKERS; k++)
		share_init(&db->shares[k], k == 0);

	/* a session without the lock takes the slot for its own from here on */
	pg_write_barrier();
	db->dboid = dboid;
	return db;
}

void
ra_slot_free(RaDatabase *db)
{
	Assert(LWLockHeldByMeInMode(ra_shared->lock, LW_EXCLUSIVE));
	Assert(!ra_slot_in_use(db));
	db->dboid = InvalidOid;
	db->state = RA_WORKER_NONE;
}

bool
ra_slot_in_use(const RaDatabase *db)
{
	bool		in_use = db->worker_pid != 0 || db->exchange.pid != 0 || db->relay.pid != 0;

	for (int k = 0; k < RA_MAX_WORKERS; k++)
		in_use = in_use || db->shares[k].pid != 0;
	return in_use;
}

void
ra_slot_kill(const RaDatabase *db, int signal)
{
	for (int k = 0; k < RA_MAX_WORKERS; k++)
	{
		if (db->shares[k].pid != 0)
			kill(db->shares[k].pid, signal);
	}
	if (db->exchange.pid != 0)
		kill(db->exchange.pid, signal);
	if (db->relay.pid != 0)
		kill(db->relay.pid, signal);
}

void
ra_slot_wake(const RaDatabase *db)
{
	Latch	   *exchange = db->exchange.latch;
	Latch	   *relay = db->relay.latch;

	if (exchange)
		SetLatch(exchange);
	if (relay)
		SetLatch(relay);
	for (int k = 0; k < RA_MAX_WORKERS; k++)
	{
		Latch	   *latch = db->shares[k].latch;

		if (latch)
			SetLatch(latch);
	}
}

void
ra_wake_launcher(bool check)
{
	Latch	   *latch;

	LWLockAcquire(ra_shared->lock, LW_EXCLUSIVE);
	if (check)
		ra_shared->check_databases = true;
	latch = ra_shared->launcher_latch;
	LWLockRelease(ra_shared->lock);
	if (latch)
		SetLatch(latch);
}

RaDatabase *
ra_my_database(void)
{
	static RaDatabase *mine = NULL;

	if (ra_shared == NULL || !OidIsValid(MyDatabaseId))
		return NULL;
	if (mine && mine->dboid == MyDatabaseId)
	{
		pg_read_barrier();		/* pairs with the barrier before dboid is set */
		return mine;
	}

	LWLockAcquire(ra_shared->lock, LW_SHARED);
	mine = ra_slot_find(MyDatabaseId);
	LWLockRelease(ra_shared->lock);
	if (mine == NULL)
	{
		LWLockAcquire(ra_shared->lock, LW_EXCLUSIVE);
		mine = ra_slot_make(MyDatabaseId);
		LWLockRelease(ra_shared->lock);
		if (mine)
			ra_wake_launcher(true);
	}
	return mine;
}

#ifdef USE_ASSERT_CHECKING
/* Return this worker's slot, or NULL in any other process.  ra_my_database() might make one. */
static const RaDatabase *
find_worker_slot(void)
{
	for (int i = 0; ra_shared != NULL && i < RA_MAX_DATABASES; i++)
	{
		const RaDatabase *db = &ra_shared->databases[i];

		/* no lock is needed: only we store our pid there, and the slot is not freed meanwhile */
		if (db->shares[ra_my_share].pid == MyProcPid)
			return db;
	}
	return NULL;
}

bool
ra_is_worker(void)
{
	return find_worker_slot() != NULL;
}

bool
ra_is_worker_of(int32 stream_id)
{
	const RaDatabase *db = find_worker_slot();

	return db != NULL && ra_share_of(db, stream_id) == ra_my_share;
}
#endif

void
ra_wake_worker(void)
{
	wake(PG_UINT64_MAX, wake_share);
}

void
ra_wake_first_worker(void)
{
	wake_share(&ra_my_database()->shares[0]);
}

void
ra_wake_workers_of(uint64 streams)
{
	wake(streams, wake_share);
}

void
ra_wake_workers_soon(uint64 streams)
{
	wake(streams, wake_share_soon);
}

void
ra_wake_workers_later(uint64 streams)
{
	wake(streams, wake_share_later);
}

void
ra_wake_idle_workers(uint64 streams)
{
	RaDatabase *db = ra_my_database();
	TimestampTz last = db != NULL ? (TimestampTz) pg_atomic_read_u64(&db->last_batch_at) : 0;
	bool		idle = TimestampDifferenceExceeds(last, GetCurrentTimestamp(), RA_LATER_MS);

	wake(streams, idle ? wake_share : wake_share_later);
}

/* The first worker starts any worker that is not running */
static void
wake(uint64 streams, void (*wake_one) (RaShare *share))
{
	RaDatabase *db = ra_my_database();
	uint32		woken = 0;

	if (db == NULL)
		return;
	if (ra_share_count(db) == 1)
	{
		wake_one(&db->shares[0]);
		return;
	}
	for (int g = 0; g < RA_STREAM_GROUPS; g++)
	{
		int			k = db->share_of[g];

		if ((streams & (UINT64CONST(1) << g)) == 0)
			continue;
		if (db->shares[k].pid == 0)
			k = 0;
		if ((woken & (1U << k)) == 0)
			wake_one(&db->shares[k]);
		woken |= 1U << k;
	}
}

static void
wake_share(RaShare *share)
{
	Latch	   *latch = share->latch;

	/*
	 * The caller's transaction has become visible before this.  Either the
	 * worker has announced its latch already, or it will take its first
	 * snapshot after announcing it; so a worker that we don't see here sees
	 * our events.  SetLatch() brings the memory barrier for the other case, in
	 * which the worker is about to sleep.
	 */
	pg_memory_barrier();
	if (pg_atomic_read_u32(&share->look_now) == 0)
		pg_atomic_write_u32(&share->look_now, 1);
	if (latch)
		SetLatch(latch);
}

static void
wake_share_soon(RaShare *share)
{
	wake_within(share, &share->look_soon, pg_atomic_read_u32(&share->soon_ms));
}

static void
wake_share_later(RaShare *share)
{
	wake_within(share, &share->look_later, RA_LATER_MS);
}

/*
 * Have a worker run a batch within some time.  Before it sleeps, it publishes until when, and then
 * reads the request.  So it either sees our request, or we see that it sleeps for too long.
 */
static void
wake_within(RaShare *share, pg_atomic_uint32 *request, uint32 ms)
{
	if (pg_atomic_read_u32(request) == 0)
		pg_atomic_write_u32(request, 1);
	pg_memory_barrier();
	if ((TimestampTz) pg_atomic_read_u64(&share->wakes_at) >
		TimestampTzPlusMilliseconds(GetCurrentTimestamp(), ms))
		wake_share(share);
}

bool
ra_queue_unsettled(void)
{
	RaDatabase *db = ra_my_database();

	if (db == NULL)
		return true;
	for (int k = 0; k < ra_share_count(db); k++)
	{
		if (is_unsettled(&db->shares[k]))
			return true;
	}
	return false;
}

static bool
is_unsettled(RaShare *share)
{
	pg_memory_barrier();		/* what has been committed is visible */
	for (int t = 0; t < (int) lengthof(share->queue_noted); t++)
	{
		if (pg_atomic_read_u32(&share->queue_noted[t]) != 0)
			return true;
	}
	pg_read_barrier();			/* a note is taken after that was set */
	return pg_atomic_read_u32(&share->queue_unsettled) != 0;
}

int64
ra_arrival(void)
{
	static int64 last = 0;
	int64		now = GetCurrentTimestamp();
	uint64		prev;

	if (ra_shared == NULL)
	{
		last = Max(last + 1, now);
		return last;
	}

	/* the clock may step back, arrivals never do */
	prev = pg_atomic_read_u64(&ra_shared->arrived);
	do
	{
		last = Max((int64) prev + 1, now);
	} while (!pg_atomic_compare_exchange_u64(&ra_shared->arrived, &prev, (uint64) last));
	return last;
}

void
ra_require_preload(void)
{
	if (ra_shared == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("risk_alert must be loaded via shared_preload_libraries"),
				 errhint("Add it to the configuration, as in shared_preload_libraries = 'risk_alert', and restart the server.")));
}

/*
 * risk_alert_internal._require_preload(): for the install script
 */
Datum
ra_require_preload_fn(PG_FUNCTION_ARGS)
{
	ra_require_preload();
	PG_RETURN_VOID();
}

/*
 * risk_alert.drain(timeout): wait until all events that had been committed
 * before the call are processed, and all rows that had been refused are in
 * refused_events; false when that takes longer.
 *
 * We draw a number, which each worker reads before it takes a snapshot for its
 * next tick and publishes in drain_done once all that the snapshot shows of its streams is
 * processed.  So whatever was committed when we drew the number is included.
 */
Datum
ra_drain(PG_FUNCTION_ARGS)
{
	static uint32 wait_event = 0;
	Interval   *timeout = PG_GETARG_INTERVAL_P(0);
	RaDatabase *db;
	Awaited		awaited;
	double		limit;
	instr_time	start;
	bool		done;

	ra_require_preload();
	ra_check_version();
	if (RecoveryInProgress())
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("events are not processed during recovery"),
				 errhint("Call drain() on the primary server.")));
	db = ra_my_database();
	if (db == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_CONFIGURATION_LIMIT_EXCEEDED),
				 errmsg("no worker can serve this database"),
				 errdetail("At most %d databases of a server can use risk_alert.", RA_MAX_DATABASES)));

	/* months count 30 days, as they do in comparisons of intervals */
	limit = (double) timeout->time / 1000.0 +
		(timeout->day + timeout->month * (double) DAYS_PER_MONTH) * SECS_PER_DAY * 1000.0;

	INSTR_TIME_SET_CURRENT(start);
	await(db, &awaited);
	awaited.drain = pg_atomic_fetch_add_u64(&db->drain_requested, 1) + 1;
	ra_wake_worker();

	ConditionVariablePrepareToSleep(&db->drain_cv);
	for (;;)
	{
		double		left;

		done = is_answered(db, &awaited);
		left = limit - (double) elapsed_ms(start);
		if (done || left <= 0)
			break;
		ConditionVariableTimedSleep(&db->drain_cv, (long) Min(left + 1, 3600000.0),
									ra_wait_event(&wait_event, "RiskAlertDrain"));
	}
	ConditionVariableCancelSleep();

	if (!done)
	{
		RaDatabase	now;

		LWLockAcquire(ra_shared->lock, LW_SHARED);
		now = *db;
		LWLockRelease(ra_shared->lock);
		if (now.worker_pid == 0 || now.state != RA_WORKER_RUNNING)
			ereport(WARNING,
					(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
					 errmsg("events of this database are not being processed"),
					 errdetail("The state of its worker is \"%s\".", status_name(&now)),
					 errhint("See the views risk_alert.stat_workers and pg_stat_activity, and the server log.")));
	}
	PG_RETURN_BOOL(done);
}

/* Note which rows have been refused by now */
static void
await(RaDatabase *db, Awaited *awaited)
{
	awaited->divisions = pg_atomic_read_u32(&db->divisions);
	pg_read_barrier();
	awaited->nshares = ra_share_count(db);
	for (int k = 0; k < awaited->nshares; k++)
		awaited->refused[k] = pg_atomic_read_u64(&db->shares[k].refused);
}

/* If the streams are divided anew, what was answered before is no answer */
static bool
is_answered(RaDatabase *db, Awaited *awaited)
{
	for (;;)
	{
		bool		answered = true;

		for (int k = 0; k < awaited->nshares; k++)
		{
			RaShare    *share = &db->shares[k];

			if (pg_atomic_read_u64(&share->drain_done) < awaited->drain ||
				pg_atomic_read_u64(&share->refused_written) < awaited->refused[k])
				answered = false;
		}
		pg_read_barrier();
		if (awaited->divisions == pg_atomic_read_u32(&db->divisions))
			return answered;
		await(db, awaited);
	}
}

static long
elapsed_ms(instr_time start)
{
	instr_time	now;

	INSTR_TIME_SET_CURRENT(now);
	INSTR_TIME_SUBTRACT(now, start);
	return (long) INSTR_TIME_GET_MILLISEC(now);
}

/*
 * risk_alert_internal._worker_status(): one row per database that has the extension (or
 * is being looked at for it).  _worker_status_for() has the last two columns, too.
 */
Datum
ra_worker_status(PG_FUNCTION_ARGS)
{
	ReturnSetInfo *rsinfo = (ReturnSetInfo *) fcinfo->resultinfo;
	bool		sees_values = ra_sees_values(InvalidOid, ra_reader(fcinfo));
	RaDatabase *copies;
	int			n = 0;
	int			i;

	InitMaterializedSRF(fcinfo, 0);
	if (ra_shared == NULL)
		PG_RETURN_NULL();

	copies = palloc(RA_MAX_DATABASES * sizeof(RaDatabase));
	LWLockAcquire(ra_shared->lock, LW_SHARED);
	for (i = 0; i < RA_MAX_DATABASES; i++)
	{
		RaDatabase *db = &ra_shared->databases[i];

		if (!OidIsValid(db->dboid) || db->state == RA_WORKER_NO_EXTENSION)
			continue;
		copies[n] = *db;

		/* the lock does not cover these, and a plain copy of 64 bits may be torn */
		pg_atomic_init_u64(&copies[n].batches, pg_atomic_read_u64(&db->batches));
		pg_atomic_init_u64(&copies[n].events, pg_atomic_read_u64(&db->events));
		pg_atomic_init_u64(&copies[n].wakeups, pg_atomic_read_u64(&db->wakeups));
		pg_atomic_init_u64(&copies[n].last_batch_at, pg_atomic_read_u64(&db->last_batch_at));
		n++;
	}
	LWLockRelease(ra_shared->lock);

	for (i = 0; i < n; i++)
	{
		RaDatabase *db = &copies[i];
		char	   *name = get_database_name(db->dboid);
		Datum		values[STATUS_COLUMNS];
		bool		nulls[STATUS_COLUMNS] = {false};
		NameData	datname;
		int			workers = 0;
		char	   *p;

		if (name == NULL)
			continue;			/* dropped meanwhile */
		namestrcpy(&datname, name);

		/* its text is in the encoding of the other database */
		if (db->dboid != MyDatabaseId)
		{
			for (p = db->last_error; *p; p++)
				if (IS_HIGHBIT_SET(*p))
					*p = '?';
		}

		for (int k = 0; k < RA_MAX_WORKERS; k++)
			workers += db->shares[k].pid != 0;

		values[0] = NameGetDatum(&datname);
		values[1] = Int32GetDatum((int32) db->worker_pid);
		nulls[1] = db->worker_pid == 0;
		values[2] = CStringGetTextDatum(status_name(db));
		values[3] = TimestampTzGetDatum(db->started_at);
		nulls[3] = db->worker_pid == 0;
		values[4] = Int64GetDatum((int64) pg_atomic_read_u64(&db->batches));
		values[5] = Int64GetDatum((int64) pg_atomic_read_u64(&db->events));
		values[6] = Int64GetDatum((int64) pg_atomic_read_u64(&db->wakeups));
		values[7] = TimestampTzGetDatum((TimestampTz) pg_atomic_read_u64(&db->last_batch_at));
		nulls[7] = pg_atomic_read_u64(&db->last_batch_at) == 0;
		values[8] = CStringGetTextDatum(db->last_errcode == 0 || sees_values ? db->last_error
										: ra_plain_error(db->last_errcode));
		nulls[8] = db->last_error[0] == '\0';
		values[9] = Int32GetDatum(workers);
		values[10] = BoolGetDatum(pg_atomic_read_u32(&db->most) != 0);
		tuplestore_putvalues(rsinfo->setResult, rsinfo->setDesc, values, nulls);
	}
	PG_RETURN_NULL();
}

static const char *
status_name(RaDatabase *db)
{
	if (RecoveryInProgress())
		return "standby";
	if (db->holds > 0)
		return "paused";
	switch (db->state)
	{
		case RA_WORKER_NONE:
			return "waiting";
		case RA_WORKER_STARTING:
			return "starting";
		case RA_WORKER_RUNNING:
			if (pg_atomic_read_u32(&db->misfit))
				return "waiting for ALTER EXTENSION risk_alert UPDATE";
			for (int k = 1; k < ra_share_count(db); k++)
			{
				if (db->shares[k].failing)
					return "failed";
			}
			return pg_atomic_read_u32(&db->rebuilding) ? "rebuilding" : "running";
		case RA_WORKER_NO_EXTENSION:
			return "no extension";
		case RA_WORKER_FAILED:
			return "failed";
	}
	return "unknown";
}
