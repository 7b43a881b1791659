/*
 * exchange.c
 *	  The process that sends a database's changes to their owners.
 *
 * It is a second reader of the queue, so it does not depend on how far the worker has come.  It
 * works in rounds, and only on request: a session increments "requested", and waits until "done"
 * has caught up.  One round serves all requests that were made before it began.
 *
 * If changes cannot be read or delivered, there is a gap, and the owners are brought in sync again
 * (send.c).  A new process begins with a gap, which covers crashes and restarts.  While an owner is
 * out of sync or reservations are open, there is also a round every second.
 *
 * A session or worker that needs the process starts it.  The process exits when it has been idle for IDLE_MS, or
 * after an error that does not concern a single stream.
 */
#include "postgres.h"

#include "access/xact.h"
#include "access/xlog.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "storage/ipc.h"
#include "storage/procarray.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"
#include "utils/timeout.h"
#include "utils/timestamp.h"

#include "base/guc.h"
#include "capture/reader.h"
#include "cluster/lock/locktable.h"
#include "cluster/node/try.h"
#include "features/eval/identity.h"
#include "features/eval/trial.h"
#include "rules/load/catalog/locks.h"
#include "rules/load/ruleset.h"
#include "runtime/shmem.h"
#include "scale/area.h"
#include "scale/origin/exchange.h"
#include "scale/origin/send.h"
#include "scale/scale.h"
#include "scale/transport/calls.h"

/* With more waiting changes than this, owners read their windows from the tables instead */
#define MOST_CHANGES 100000

#define IDLE_MS (3600L * 1000)
#define RETRY_MS 1000

/* How often a waiting session checks that the process is still there */
#define CHECK_MS 100

/* Size of Exchange.prepared.  If two transactions fall into one slot, the earlier one commits without waiting. */
#define PREPARED_SLOTS 64

/* Shared state of the exchange process, for each element of RaShared.databases */
typedef struct Exchange
{
	pg_atomic_uint64 requested;
	pg_atomic_uint64 done;
	ConditionVariable progress; /* broadcast when "done" has advanced */
	volatile bool reserving;	/* true if this node has seen a reservation */
	pg_atomic_uint64 discarded; /* RA_STREAM_BITs of the streams whose unsent events may be discarded */

	/* Prepared transactions with changes that are not reserved; each is 2 * xid, plus 1 for a bulk change */
	pg_atomic_uint64 prepared[PREPARED_SLOTS];
} Exchange;

/* A round's work for one stream, and for each of its RaOrigins in turn */
typedef struct Task
{
	int32		stream_id;
	List	   *events;			/* RaQueueEvents */
	RaOrigin   *origin;
	RaNews		news;
	bool		sent;			/* true if each owner has got everything, or has lost its ticket */
	bool		in_sync;		/* true if all owners have a ticket */
} Task;

static Exchange *exchanges = NULL;

/* In a worker: the streams for which ra_exchange_release() has failed in its latest call */
static uint64 unreleased = 0;

/* The state of the process itself */
static RaDatabase *my_slot = NULL;
static RaQueueReader *reader = NULL;
static RaXidSet *position = NULL;	/* the transactions that earlier rounds have covered */

static bool await_round(RaDatabase *db, int ms);
static bool wake_process(RaDatabase *db);
static bool run_round(Exchange *exchange);
static List *read_queue(Exchange *exchange, List *origins);
static Task *task_for(List **tasks, int32 stream_id);
static void note_gaps(uint64 streams);
static void try_task(Task *task);
static void run_task(void *arg);
static void run_strictly(void *task);

static inline Exchange *
exchange_of(const RaDatabase *db)
{
	return &exchanges[db - ra_shared->databases];
}

static void
init_area(void *memory, LWLockPadded *locks)
{
	exchanges = memory;
	for (Exchange *exchange = exchanges; exchange < exchanges + RA_MAX_DATABASES;
		 exchange++)
	{
		pg_atomic_init_u64(&exchange->requested, 0);
		pg_atomic_init_u64(&exchange->done, 0);
		ConditionVariableInit(&exchange->progress);
		pg_atomic_init_u64(&exchange->discarded, 0);
		exchange->reserving = false;
		for (int i = 0; i < PREPARED_SLOTS; i++)
			pg_atomic_init_u64(&exchange->prepared[i], 0);
	}
}

const RaShmemArea ra_exchange_shmem = {
	.name = "risk_alert exchanges", .size = RA_MAX_DATABASES * sizeof(Exchange), .init = init_area
};

bool
ra_exchange_send(RaOrigin *origin, bool verify)
{
	RaDatabase *db = ra_my_database();

	if (db == NULL)
		return false;
	ra_origin_request(origin, verify);

	/* wait for only half of node_timeout, so that the node that asks gets our reply before it gives up */
	return await_round(db, ra_node_timeout / 2);
}

void
ra_exchange_release(int32 stream_id)
{
	Exchange   *exchange = exchange_of(ra_my_database());

	/* if the stream's bit in "discarded" is still set, the next round records a gap, which covers these events too */
	if ((pg_atomic_read_u64(&exchange->discarded) & RA_STREAM_BIT(stream_id)) == 0 &&
		ra_exchange_send(ra_origin(stream_id, false), false))
	{
		unreleased &= ~RA_STREAM_BIT(stream_id);
		return;
	}
	unreleased |= RA_STREAM_BIT(stream_id);
	pg_atomic_fetch_or_u64(&exchange->discarded, RA_STREAM_BIT(stream_id));
}

bool
ra_exchange_released(int32 stream_id)
{
	return (unreleased & RA_STREAM_BIT(stream_id)) == 0;
}

void
ra_exchange_wake(void)
{
	RaDatabase *db = ra_my_database();
	Latch	   *latch;

	if (db == NULL)
		return;
	pg_atomic_add_fetch_u64(&exchange_of(db)->requested, 1);
	latch = db->exchange.latch;
	if (latch != NULL)
		SetLatch(latch);
}

void
ra_exchange_note_reserving(void)
{
	RaDatabase *db = ra_my_database();

	if (db != NULL)
		exchange_of(db)->reserving = true;
}

/* Return the database's Exchange if commits have to wait for a round, or else NULL */
static Exchange *
reserving_exchange(void)
{
	RaDatabase *db = ra_my_database();

	return db != NULL && db->exchange.latch != NULL && exchange_of(db)->reserving ?
		exchange_of(db) : NULL;
}

void
ra_exchange_after_commit(bool bulk)
{
	if (reserving_exchange() != NULL)
		(void) await_round(ra_my_database(), (int) Min(bulk ? RA_LONGEST_MS : RA_DOWN_MS, INT_MAX));
}

bool
ra_exchange_before_prepare(bool bulk)
{
	Exchange   *exchange = reserving_exchange();
	TransactionId xid = GetTopTransactionId();

	if (exchange != NULL)
		pg_atomic_write_u64(&exchange->prepared[xid % PREPARED_SLOTS], 2 * (uint64) xid + bulk);
	return exchange != NULL;
}

/*
 * After COMMIT PREPARED, wait until the transaction's changes are sent to the owners.  The command does not name
 * the xid, so check which transactions of Exchange.prepared end while it runs.
 */
void
ra_exchange_command(RaCommand *command)
{
	const TransactionStmt *statement = (TransactionStmt *) command->pstmt->utilityStmt;
	Exchange   *exchange = IsA(statement, TransactionStmt) &&
		statement->kind == TRANS_STMT_COMMIT_PREPARED ? reserving_exchange() : NULL;
	uint64		open[PREPARED_SLOTS];
	int			n = 0;

	for (int i = 0; exchange != NULL && i < PREPARED_SLOTS; i++)
	{
		uint64		entry = pg_atomic_read_u64(&exchange->prepared[i]);

		if (entry != 0 && TransactionIdIsInProgress((TransactionId) (entry / 2)))
			open[n++] = entry;
		else if (entry != 0)
			(void) pg_atomic_compare_exchange_u64(&exchange->prepared[i], &entry, 0);
	}
	ra_command_run(command);
	while (n-- > 0)
	{
		if (TransactionIdIsInProgress((TransactionId) (open[n] / 2)))
			continue;

		/* the transaction is committed, so a cancel must not report an error */
		HOLD_INTERRUPTS();
		ra_exchange_after_commit(open[n] % 2 == 1);
		RESUME_INTERRUPTS();
	}
}

bool
ra_exchange_runs(void)
{
	RaDatabase *db = ra_my_database();

	return db != NULL && (db->exchange.latch != NULL || wake_process(db));
}

/* Wake or start the process; false if that is not possible */
static bool
wake_process(RaDatabase *db)
{
	static bool complained = false;

	if (ra_process_wake(&db->exchange, "risk_alert exchange", "ra_exchange_main"))
		return true;
	if (!complained && *(volatile int *) &db->holds == 0)
		ereport(WARNING,
				(errcode(ERRCODE_CONFIGURATION_LIMIT_EXCEEDED),
				 errmsg("no background worker is left to exchange changes with other nodes"),
				 errdetail("Shared entities are read from the tables of all nodes, which is slow."),
				 errhint("Increase max_worker_processes.")));
	complained = true;
	return false;
}

/* Request a round, and wait up to "ms" milliseconds for it */
static bool
await_round(RaDatabase *db, int ms)
{
	Exchange   *exchange = exchange_of(db);
	uint64		round = pg_atomic_add_fetch_u64(&exchange->requested, 1);
	TimestampTz start = GetCurrentTimestamp();
	bool		runs;

	if (RecoveryInProgress() || ra_cluster->passive)
		return false;
	ConditionVariablePrepareToSleep(&exchange->progress);
	runs = wake_process(db);
	while (runs && pg_atomic_read_u64(&exchange->done) < round &&
		   !TimestampDifferenceExceeds(start, GetCurrentTimestamp(), ms))
	{
		(void) ConditionVariableTimedSleep(&exchange->progress, CHECK_MS, PG_WAIT_EXTENSION);
		runs = ra_exchange_runs();
	}
	ConditionVariableCancelSleep();
	pg_memory_barrier();
	return pg_atomic_read_u64(&exchange->done) >= round;
}

void
ra_exchange_main(Datum main_arg)
{
	Exchange   *exchange;
	bool		again = false;
	bool		due = false;

	my_slot = ra_process_attach(DatumGetObjectId(main_arg), offsetof(RaDatabase, exchange),
								"risk_alert exchange");
	exchange = exchange_of(my_slot);
	reader = ra_queue_reader(TopMemoryContext);
	while (ra_process_may_stay(my_slot))
	{
		if (due || pg_atomic_read_u64(&exchange->requested) > pg_atomic_read_u64(&exchange->done))
		{
			again = run_round(exchange);
			due = false;
			continue;			/* waiting for nodes may have reset the latch */
		}
		due = (WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH,
						 again ? RETRY_MS : IDLE_MS, PG_WAIT_EXTENSION) & WL_LATCH_SET) == 0;
		ResetLatch(MyLatch);
		if (due && !again)
			break;
	}
	proc_exit(0);
}

/* Send the changes that are committed by now.  Returns whether another round must follow soon. */
static bool
run_round(Exchange *exchange)
{
	uint64		round = pg_atomic_read_u64(&exchange->requested);
	bool		again = false;
	List	   *origins;
	List	   *tasks;
	ListCell   *lc;

	SetCurrentStatementStartTimestamp();
	StartTransactionCommand();
	enable_timeout_after(STATEMENT_TIMEOUT, (int) Min(RA_LONGEST_MS, INT_MAX));
	PushActiveSnapshot(GetTransactionSnapshot());
	origins = ra_area_records(RA_RECORD_ORIGIN);
	tasks = read_queue(exchange, origins);
	foreach(lc, origins)
	{
		Task	   *task = task_for(&tasks, ra_record_stream(lfirst(lc)));

		*task = (Task) {task->stream_id, task->events, lfirst(lc),
		ra_origin_news(lfirst(lc), position)};
		again |= task->news.open;
		if (task->events == NIL && task->news.settled == NIL && !task->news.due)
			continue;
		try_task(task);
		if (!task->sent && (task->events != NIL || task->news.settled != NIL))
			ra_origin_gap(task->origin);
		again |= !task->in_sync;
	}
	PopActiveSnapshot();
	disable_timeout(STATEMENT_TIMEOUT, false);
	CommitTransactionCommand();
	pg_atomic_exchange_u64(&exchange->done, round);
	ConditionVariableBroadcast(&exchange->progress);
	return again;
}

/* Return a Task for each stream with new events.  Events that are left out count as a gap. */
static List *
read_queue(Exchange *exchange, List *origins)
{
	RaXidSet   *now = ra_xidset_from_snapshot(GetActiveSnapshot(), TopMemoryContext);
	RaQueueRange range = {.low = position, .now = ra_xidset_copy(now, CurrentMemoryContext),
	.most = MOST_CHANGES, .large = MOST_CHANGES};
	RaQueueItem *items = NULL;
	uint64		nitems = 0;
	uint64		skipped;
	List	   *tasks = NIL;
	ListCell   *lc;

	foreach(lc, origins)
		range.exchanged |= RA_STREAM_BIT(ra_record_stream(lfirst(lc)));
	if (position != NULL && range.exchanged != 0)
		items = ra_queue_collect(reader, GetActiveSnapshot(), &range, &nitems);

	/* read "discarded" after collecting: the worker sets a stream's bit before it discards events, so we miss no gap */
	skipped = pg_atomic_exchange_u64(&exchange->discarded, 0);
	if (position == NULL || range.cut != PG_UINT64_MAX || range.nlarge > 0)
		skipped = PG_UINT64_MAX;
	note_gaps(skipped);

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

/* Return a stream's task, adding it to the list if necessary */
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

/* Drop the tickets of the streams that have these RA_STREAM_BITs */
static void
note_gaps(uint64 streams)
{
	ListCell   *lc;

	foreach(lc, streams != 0 ? ra_area_records(RA_RECORD_ORIGIN) : NIL)
	{
		if ((streams & RA_STREAM_BIT(ra_record_stream(lfirst(lc)))) != 0)
			ra_origin_gap(lfirst(lc));
	}
}

/* Run a task, and log its error if it fails */
static void
try_task(Task *task)
{
	const ErrorData *error = ra_try(run_strictly, task);

	ra_culprit = NULL;
	if (error != NULL)
		ereport(LOG,
				(errcode(error->sqlerrcode),
				 errmsg("could not exchange rows of stream %d with other nodes: %s",
						task->stream_id,
						error->message)));
}

/* Run a task with strict evaluation, so that a transient error does not make a row seem to have no entity */
static void
run_strictly(void *task)
{
	ra_evaluate_strictly(run_task, task);
}

/* Send a stream's changes and RaNews to the owners, unless the stream is locked or its rules cannot be loaded */
static void
run_task(void *arg)
{
	Task	   *task = arg;
	bool		apart = ra_origin_is_apart(task->origin);
	bool		locked = ra_lock_stream_nowait(task->stream_id, ra_group_ruleset(apart));
	RaRuleSet  *rs = locked ? ra_ruleset_get(task->stream_id, ra_group_ruleset(apart)) : NULL;
	RaTrial		trial;
	int			level;

	if (!locked)
		return;
	if (rs == NULL || rs->broken != NULL || !ra_has_shared(&rs->fs) ||
		rs->fs.placement->groups[apart].columns == NULL)
	{
		ra_origin_reset(task->origin, NULL, 0);
		task->in_sync = true;
		return;
	}
	level = ra_settings_enter_scoring();
	ra_trial_begin(&trial);
	PG_TRY();
	{
		task->in_sync = ra_send_events(&rs->fs, ra_routing(&rs->fs, apart), task->events,
									   &task->news);
		task->sent = true;
	}
	PG_CATCH();
	{
		ra_trial_abandon(&trial);
	}
	PG_END_TRY();
	ra_trial_end(&trial);
	ra_settings_leave(level);
}
