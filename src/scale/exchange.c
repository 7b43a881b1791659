/*
 * exchange.c
 *	  The process that sends a database's changes to their owners, and loads the windows it owns.
 *
 * It is a second reader of the queue, so it does not depend on how far the worker has come.  It
 * works in rounds, and only on request: a session increments "requested", and waits until "done"
 * has caught up.  One round serves all requests that were made before it began.
 *
 * Nothing is retried or stored.  If changes cannot be delivered, the stream's gap mark changes,
 * and owners discard their windows before they answer again (ask_owners.c).  A new process starts
 * with new marks, which covers crashes and restarts.
 *
 * Whoever needs the process starts it.  It exits when it has been idle for long, or after an error
 * that does not concern a single stream.
 */
#include "postgres.h"

#include "access/xact.h"
#include "access/xlog.h"
#include "common/pg_prng.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "postmaster/bgworker.h"
#include "postmaster/interrupt.h"
#include "storage/dsm.h"
#include "storage/ipc.h"
#include "storage/shmem.h"
#include "tcop/tcopprot.h"
#include "utils/guc.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"
#include "utils/timeout.h"
#include "utils/timestamp.h"

#include "capture/reader.h"
#include "cluster/lock/locktable.h"
#include "cluster/node/try.h"
#include "features/eval/identity.h"
#include "features/eval/trial.h"
#include "guc.h"
#include "process.h"
#include "rules/load/locks.h"
#include "rules/load/ruleset.h"
#include "scale/exchange.h"
#include "scale/message.h"
#include "scale/owner.h"
#include "scale/send.h"
#include "shmem.h"

/* With more waiting changes than this, owners read their windows from the tables instead */
#define MOST_CHANGES 100000

/* Number of sessions that can wait for windows at the same time */
#define LOAD_SLOTS 64

#define IDLE_MS (3600L * 1000)

/* A round is cancelled after this many times risk_alert.node_timeout: an expression may not end */
#define ROUND_TIMEOUTS 12

/* How often a waiting session checks that the process is still there */
#define CHECK_MS 100

/*
 * In shared memory, for each element of RaShared.databases.  Sets of streams have RA_STREAM_BITs.
 */
typedef struct Exchange
{
	pg_atomic_uint64 requested;
	pg_atomic_uint64 done;
	ConditionVariable progress; /* "done" has grown */
	pg_atomic_uint64 wanted;	/* the streams that were ever asked for */
	pg_atomic_uint64 discarded; /* those whose unsent events the queue may have discarded */
	pg_atomic_uint64 gaps[RA_STREAM_GROUPS];	/* random numbers; see ra_exchange_gaps() */
	pg_atomic_uint32 loads[LOAD_SLOTS]; /* handles of segments with a Load, or 0 */
} Exchange;

typedef struct Load
{
	int32		stream_id;
	uint64		signature;
	char		message[FLEXIBLE_ARRAY_MEMBER];
} Load;

/* The work for one stream: either to load windows, or to send changes */
typedef struct Task
{
	int32		stream_id;
	const Load *load;
	List	   *events;			/* RaQueueEvents */
	bool		sent;
} Task;

static Exchange *exchanges = NULL;

/* The state of the process itself */
static RaDatabase *my_slot = NULL;
static RaQueueReader *reader = NULL;
static RaXidSet *position = NULL;	/* the transactions that earlier rounds have covered */

static bool await_round(RaDatabase *db);
static BackgroundWorkerHandle *start_process(void);
static bool attach(Oid dboid);
static void detach(int code, Datum arg);
static void run_round(Exchange *exchange);
static List *read_queue(Exchange *exchange);
static Task *task_for(List **tasks, int32 stream_id);
static void note_gaps(Exchange *exchange, uint64 streams);
static void try_task(Task *task);
static void run_task(void *arg);

static inline Exchange *
exchange_of(const RaDatabase *db)
{
	return &exchanges[db - ra_shared->databases];
}

Size
ra_exchange_shmem_size(void)
{
	return MAXALIGN(RA_MAX_DATABASES * sizeof(Exchange));
}

/* Called with AddinShmemInitLock held */
void
ra_exchange_shmem_startup(void)
{
	bool		found;

	exchanges = ShmemInitStruct("risk_alert exchanges", ra_exchange_shmem_size(), &found);
	for (Exchange *exchange = exchanges; !found && exchange < exchanges + RA_MAX_DATABASES;
		 exchange++)
	{
		pg_atomic_init_u64(&exchange->requested, 0);
		pg_atomic_init_u64(&exchange->done, 0);
		ConditionVariableInit(&exchange->progress);
		pg_atomic_init_u64(&exchange->wanted, 0);
		pg_atomic_init_u64(&exchange->discarded, 0);
		for (int g = 0; g < RA_STREAM_GROUPS; g++)
			pg_atomic_init_u64(&exchange->gaps[g], 0);
		for (int i = 0; i < LOAD_SLOTS; i++)
			pg_atomic_init_u32(&exchange->loads[i], 0);
	}
}

bool
ra_exchange_send(int32 stream_id)
{
	RaDatabase *db = ra_my_database();

	if (db == NULL)
		return false;
	pg_atomic_fetch_or_u64(&exchange_of(db)->wanted, RA_STREAM_BIT(stream_id));
	return await_round(db);
}

void
ra_exchange_release(int32 stream_id)
{
	Exchange   *exchange = exchange_of(ra_my_database());

	/* if the bit is still set, the next round records a gap, which covers these events too */
	if ((pg_atomic_read_u64(&exchange->discarded) & RA_STREAM_BIT(stream_id)) == 0 &&
		!ra_exchange_send(stream_id))
		pg_atomic_fetch_or_u64(&exchange->discarded, RA_STREAM_BIT(stream_id));
}

bool
ra_exchange_load(int32 stream_id, uint64 signature, const char *message)
{
	RaDatabase *db = ra_my_database();
	dsm_segment *segment = dsm_create(offsetof(Load, message) + strlen(message) + 1, 0);
	Load	   *load = dsm_segment_address(segment);
	bool		queued = false;
	bool		done;

	load->stream_id = stream_id;
	load->signature = signature;
	memcpy(load->message, message, strlen(message) + 1);
	for (int i = 0; db != NULL && i < LOAD_SLOTS && !queued; i++)
		queued = pg_atomic_compare_exchange_u32(&exchange_of(db)->loads[i], &(uint32) {0},
												dsm_segment_handle(segment));
	done = queued && await_round(db);
	dsm_detach(segment);
	return done;
}

uint64
ra_exchange_gaps(int32 stream_id)
{
	return pg_atomic_read_u64(&exchange_of(ra_my_database())->gaps[RA_STREAM_GROUP(stream_id)]);
}

/* Request a round and wait for it, but not so long that the node that asks gives up on us */
static bool
await_round(RaDatabase *db)
{
	Exchange   *exchange = exchange_of(db);
	uint64		round = pg_atomic_add_fetch_u64(&exchange->requested, 1);
	TimestampTz start = GetCurrentTimestamp();
	BackgroundWorkerHandle *started = NULL;
	Latch	   *latch = db->exchange.latch;
	pid_t		pid;

	if (RecoveryInProgress() || ra_cluster->passive)
		return false;
	ConditionVariablePrepareToSleep(&exchange->progress);
	if (latch != NULL)
		SetLatch(latch);
	while (pg_atomic_read_u64(&exchange->done) < round &&
		   !TimestampDifferenceExceeds(start, GetCurrentTimestamp(), ra_node_timeout / 2))
	{
		if (db->exchange.latch == NULL)
		{
			if (started == NULL)
				started = start_process();
			if (started == NULL || (GetBackgroundWorkerPid(started, &pid) == BGWH_STOPPED &&
									db->exchange.latch == NULL))
				break;
		}
		(void) ConditionVariableTimedSleep(&exchange->progress, CHECK_MS, PG_WAIT_EXTENSION);
	}
	ConditionVariableCancelSleep();
	pg_memory_barrier();
	return pg_atomic_read_u64(&exchange->done) >= round;
}

/* Returns NULL if there is no room for the process */
static BackgroundWorkerHandle *
start_process(void)
{
	static bool complained = false;
	BackgroundWorkerHandle *handle;
	BackgroundWorker worker =
		ra_describe_process("risk_alert exchange", "ra_exchange_main", MyDatabaseId);

	if (RegisterDynamicBackgroundWorker(&worker, &handle))
		return handle;
	if (!complained)
		ereport(WARNING,
				(errcode(ERRCODE_CONFIGURATION_LIMIT_EXCEEDED),
				 errmsg("no background worker is left to exchange changes with other nodes"),
				 errdetail("Shared entities are read from the tables of all nodes, which is slow."),
				 errhint("Increase max_worker_processes.")));
	complained = true;
	return NULL;
}

void
ra_exchange_main(Datum main_arg)
{
	Exchange   *exchange;

	pqsignal(SIGHUP, SignalHandlerForConfigReload);
	pqsignal(SIGTERM, die);
	BackgroundWorkerUnblockSignals();
	if (!attach(DatumGetObjectId(main_arg)))
		proc_exit(0);			/* there is one already, or the database is about to go */
	BackgroundWorkerInitializeConnectionByOid(DatumGetObjectId(main_arg), InvalidOid, 0);
	ra_process_settings("risk_alert exchange");
	exchange = exchange_of(my_slot);
	reader = ra_queue_reader(TopMemoryContext);

	do
	{
		ResetLatch(MyLatch);
		CHECK_FOR_INTERRUPTS();
		if (ConfigReloadPending)
		{
			ConfigReloadPending = false;
			ProcessConfigFile(PGC_SIGHUP);
		}
		if (pg_atomic_read_u64(&exchange->requested) > pg_atomic_read_u64(&exchange->done))
		{
			run_round(exchange);
			SetLatch(MyLatch);	/* waiting for nodes may have reset it */
		}
	} while (*(volatile int *) &my_slot->holds == 0 &&
			 (WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, IDLE_MS,
						PG_WAIT_EXTENSION) & WL_LATCH_SET) != 0);
	proc_exit(0);
}

/* Enter this process into the database's slot, as a worker does */
static bool
attach(Oid dboid)
{
	RaDatabase *db;

	LWLockAcquire(ra_shared->lock, LW_EXCLUSIVE);
	db = ra_slot_find(dboid);
	if (db != NULL && db->holds == 0 && db->exchange.pid == 0)
	{
		my_slot = db;
		db->exchange.pid = MyProcPid;
		db->exchange.latch = MyLatch;
		on_shmem_exit(detach, (Datum) 0);
	}
	LWLockRelease(ra_shared->lock);
	return my_slot != NULL;
}

static void
detach(int code, Datum arg)
{
	LWLockAcquire(ra_shared->lock, LW_EXCLUSIVE);
	my_slot->exchange.latch = NULL;
	my_slot->exchange.pid = 0;
	LWLockRelease(ra_shared->lock);
	ConditionVariableBroadcast(&my_slot->worker_cv);
}

/* Send the changes that are committed by now, and load the windows that sessions wait for */
static void
run_round(Exchange *exchange)
{
	uint64		round = pg_atomic_read_u64(&exchange->requested);
	ListCell   *lc;

	SetCurrentStatementStartTimestamp();
	StartTransactionCommand();
	enable_timeout_after(STATEMENT_TIMEOUT, ROUND_TIMEOUTS * ra_node_timeout);
	PushActiveSnapshot(GetTransactionSnapshot());
	foreach(lc, read_queue(exchange))
	{
		Task	   *task = lfirst(lc);

		try_task(task);
		if (!task->sent)
			note_gaps(exchange, RA_STREAM_BIT(task->stream_id));
	}
	for (int i = 0; i < LOAD_SLOTS; i++)
	{
		dsm_handle	handle = pg_atomic_exchange_u32(&exchange->loads[i], 0);
		dsm_segment *segment = handle != 0 ? dsm_attach(handle) : NULL;
		const Load *load = segment != NULL ? dsm_segment_address(segment) : NULL;

		if (load == NULL)
			continue;
		try_task(&(Task) {load->stream_id, load});
		dsm_detach(segment);
	}
	PopActiveSnapshot();
	disable_timeout(STATEMENT_TIMEOUT, false);
	CommitTransactionCommand();
	pg_atomic_exchange_u64(&exchange->done, round);
	ConditionVariableBroadcast(&exchange->progress);
}

/* Return a Task for each stream with new events.  Events that are left out count as a gap. */
static List *
read_queue(Exchange *exchange)
{
	RaXidSet   *now = ra_xidset_from_snapshot(GetActiveSnapshot(), TopMemoryContext);
	RaQueueRange range = {.low = position, .now = ra_xidset_copy(now, CurrentMemoryContext),
		.exchanged = pg_atomic_read_u64(&exchange->wanted), .most = MOST_CHANGES,
	.large = MOST_CHANGES};
	RaQueueItem *items = NULL;
	uint64		nitems = 0;
	uint64		skipped;
	List	   *tasks = NIL;

	if (position != NULL && range.exchanged != 0)
		items = ra_queue_collect(reader, GetActiveSnapshot(), &range, &nitems);

	/* after collecting: the worker sets a bit before it can discard events */
	skipped = pg_atomic_exchange_u64(&exchange->discarded, 0);
	if (position == NULL || range.cut != PG_UINT64_MAX || range.nlarge > 0)
		skipped = PG_UINT64_MAX;
	note_gaps(exchange, skipped);

	ra_queue_sort(items, nitems);
	for (uint64 i = 0; i < nitems && skipped != PG_UINT64_MAX; i++)
	{
		RaQueueEvent *event = palloc(sizeof(RaQueueEvent));
		Task	   *task;

		ra_queue_fetch(reader, &items[i], event);
		if ((skipped & RA_STREAM_BIT(event->stream_id)) != 0)
			continue;
		task = task_for(&tasks, event->stream_id);
		task->events = lappend(task->events, event);
	}
	ra_queue_release(reader);
	if (position != NULL && position->running != NULL)
		pfree(position->running);
	if (position != NULL)
		pfree(position);
	position = now;
	return tasks;
}

static Task *
task_for(List **tasks, int32 stream_id)
{
	Task	   *task;
	ListCell   *lc;

	foreach(lc, *tasks)
	{
		if (((Task *) lfirst(lc))->stream_id == stream_id)
			return lfirst(lc);
	}
	task = palloc0(sizeof(Task));
	task->stream_id = stream_id;
	*tasks = lappend(*tasks, task);
	return task;
}

static void
note_gaps(Exchange *exchange, uint64 streams)
{
	for (int g = 0; g < RA_STREAM_GROUPS; g++)
	{
		if ((streams & RA_STREAM_BIT(g)) != 0)
			pg_atomic_write_u64(&exchange->gaps[g], pg_prng_uint64(&pg_global_prng_state));
	}
}

/* Run a task, and log its error if it fails */
static void
try_task(Task *task)
{
	const ErrorData *error = ra_try(run_task, task);

	ra_culprit = NULL;
	if (error != NULL)
		ereport(LOG,
				(errcode(error->sqlerrcode),
				 errmsg("could not exchange rows of stream %d with other nodes: %s",
						task->stream_id,
						error->message)));
}

static void
run_task(void *arg)
{
	Task	   *task = arg;
	RaRuleSet  *rs = ra_lock_stream_nowait(task->stream_id) ?
		ra_ruleset_get(task->stream_id, RA_COMPLETE) : NULL;
	RaFeatureSet *volatile fs = rs != NULL && rs->broken == NULL ? &rs->fs : NULL;
	RaRouting  *routing;
	RaTrial		trial;
	int			level;

	/* a stream without shared entities may have the same RA_STREAM_BIT as one with them */
	task->sent = fs != NULL && !ra_has_shared(fs) && rs->nproblems == 0;
	if (fs == NULL || !ra_has_shared(fs))
		return;
	if (task->load == NULL)
		routing = ra_routing(fs);
	else if ((fs = ra_agreed_features(task->stream_id, task->load->signature, &routing)) == NULL)
		return;
	level = ra_settings_enter_scoring();
	ra_trial_begin(&trial);
	PG_TRY();
	{
		if (task->load == NULL)
			task->sent = ra_send_events(fs, routing, task->events);
		else
			ra_owned_load(fs, ra_requests_by_window(fs, ra_read_requests(fs, routing, ra_node_name,
																		 task->load->message,
																		true)));
	}
	PG_CATCH();
	{
		ra_trial_abandon(&trial);
	}
	PG_END_TRY();
	ra_trial_end(&trial);
	ra_settings_leave(level);
}
