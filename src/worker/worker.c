/*
 * worker.c
 *	  A process that handles events of one database.
 *
 * The work itself is batch.c's; here is what keeps it going: attaching to the
 * database's slot, settings, waiting, errors, leaving.
 *
 * Attaching and leaving.  The worker enters its pid into the slot before it
 * connects to the database, and takes it out after it has left the list of
 * processes that work there (worker_detach()).  So whoever wants the database for
 * himself (utility.c) raises the slot's hold count, under the lock, and then
 * needs only look at worker_pid: if it is 0, no worker is inside, and one that
 * comes later sees the hold and goes away before it connects.
 *
 * Further workers.  The first one may start others (share.c), which run the same code here but for
 * what concerns the database as a whole.  They leave when it does, and whoever wants the database
 * waits for all of them.
 *
 * No extension.  The launcher starts us in databases it knows nothing about.
 * If there is no extension, we say so in the slot, and nobody will look again
 * until CREATE EXTENSION takes that back when it commits.  It must not do so just before we say
 * it, so we say it first and look once more: either that look comes after the
 * commit and sees the extension, or CREATE EXTENSION comes after our word and
 * takes it back.
 *
 * DROP EXTENSION.  Each transaction of a batch locks the extension itself
 * (ra_worker_lock_extension()), by its OID, so it can't go away under the batch, and
 * one dropped and created anew is not mistaken for the old one.  Its tables'
 * relcache invalidations tell us when to look whether it is still there.
 *
 * Batch size.  A batch has whatever was committed while the worker was busy or asleep.  Only events
 * that cannot raise an alert, or that a screen has checked, leave it asleep (capture/waking.c).
 *
 * Errors.  An error in a batch is logged, and the batch is tried again after a
 * pause that grows to ten seconds; the process stays.  Only FATAL ends it.
 *
 * Exit codes.  The postmaster never restarts a worker, whatever its exit code:
 * the launcher does, judging by the state that we leave in the slot.  So code 0
 * just means: no line in the server log.
 */
#include "postgres.h"

#include <signal.h>

#include "access/twophase.h"
#include "access/xact.h"
#include "mb/pg_wchar.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "postmaster/bgworker.h"
#include "postmaster/interrupt.h"
#include "storage/ipc.h"
#include "storage/latch.h"
#include "storage/proc.h"
#include "tcop/tcopprot.h"
#include "utils/guc.h"
#include "utils/inval.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"
#include "utils/timeout.h"
#include "utils/timestamp.h"

#include "alerts/alert.h"
#include "base/compat.h"
#include "base/extension.h"
#include "base/guc.h"
#include "base/invalidate.h"
#include "convert/files.h"
#include "features/eval/budget.h"
#include "rules/ddl/restore.h"
#include "runtime/launcher.h"
#include "runtime/process.h"
#include "runtime/shmem.h"
#include "worker/batch.h"
#include "worker/jobs/ahead.h"
#include "worker/jobs/periodic.h"
#include "worker/protection/rounds.h"
#include "worker/queue/share.h"
#include "worker/score/timers.h"
#include "worker/state/extension_lock.h"
#include "worker/update.h"
#include "worker/windows/window_check.h"
#include "worker/worker.h"

/*
 * The timed poll.  Sessions wake us when they commit, but nobody does when a
 * subscription's apply worker commits a prepared transaction, and batch.c may
 * have things to finish (a rotation that waits for a transaction to end).
 */
#define POLL_MS			1000
#define BUSY_POLL_MS	100		/* progress is to be written */
#define LAZY_POLL_MS	10000	/* nothing happens, and nothing can be prepared */
#define LAZY_AFTER_MS	60000	/* what "nothing happens" means */

/* between looks whether events may be taken; who has caught up wakes us */
#define HOLD_POLL_MS	200

/* the library and the extension differ in version: nothing can be done */
#define MISFIT_POLL_MS	60000

/* pauses after errors */
#define MIN_ERROR_PAUSE_MS	100
#define MAX_ERROR_PAUSE_MS	10000

/* so long in good health, and earlier failures are forgotten */
#define HEALTHY_MS		60000

/* Where we belong */
static Oid	my_dboid = InvalidOid;
static RaDatabase *my_slot = NULL;
static RaShare *my_share = NULL;

/* What worker_detach() leaves in the slot */
static RaWorkerState exit_state = RA_WORKER_FAILED;
static char exit_error[sizeof(((RaDatabase *) 0)->last_error)] = "";
static int	exit_errcode = 0;

/* SIGTERM has come */
static volatile sig_atomic_t terminated = false;

/* The extension as found last */
static Oid	extension_marker = InvalidOid;	/* see ra_extension_marker() */
static bool extension_fits = false; /* it is of the library's version */
static bool update_due = false; /* we are to update it, and have not tried yet */
static bool update_tried = false;

static bool initialized = false;	/* ra_batch_init() was called */
static int	error_pause = 0;	/* ms; 0: the last batch went well */

static emit_log_hook_type prev_emit_log = NULL;

static void worker_sigterm(SIGNAL_ARGS);
static bool worker_attach(Oid dboid);
static bool attach_first(RaDatabase *db);
static bool attach_further(RaDatabase *db);
static void detach_first(void);
static void worker_detach(int code, Datum arg);
static void worker_emit_log(ErrorData *edata);
static void note_state(RaWorkerState state, const char *error, int errcode);
static bool extension_look(void);
static void extension_invalidate(Oid relid);
static void update_extension(void);
static void end_for_successor(void);
static bool run_batch(void);
static void initialize(void);
static bool look_after_duties(void);
static bool look_after(const RaWorkerDuties *duties);
static void leave_duties(void);
static void check_signals(void);
static bool may_process(void);
static void wait_for_work(long ms);

void
ra_worker_main(Datum main_arg)
{
	TimestampTz busy_at;
	long		tend = LAZY_POLL_MS;	/* until then ra_shares_tend() has nothing to do */

	pqsignal(SIGHUP, SignalHandlerForConfigReload);
	pqsignal(SIGTERM, worker_sigterm);
	BackgroundWorkerUnblockSignals();

	/* others than the first one are told which they are */
	memcpy(&ra_my_share, MyBgworkerEntry->bgw_extra, sizeof(ra_my_share));
	if (ra_my_share == RA_MAX_WORKERS)
		proc_exit(0);			/* this was to see whether there is room: share.c */

	/* no slot, one with a worker, or one that is held: not needed (any more) */
	if (!worker_attach(DatumGetObjectId(main_arg)))
		proc_exit(0);
	prev_emit_log = emit_log_hook;
	emit_log_hook = worker_emit_log;

	ra_process_connect(my_dboid, "risk_alert worker");
	ra_process_skip_audit();
	ra_on_relcache(extension_invalidate);

	if (!extension_look() && ra_my_share == 0)
	{
		/* in this order: see the top of this file */
		note_state(RA_WORKER_NO_EXTENSION, NULL, 0);
		if (!extension_look())
		{
			exit_state = RA_WORKER_NO_EXTENSION;
			proc_exit(0);		/* nothing to do here */
		}
	}
	note_state(RA_WORKER_RUNNING, NULL, 0);

	busy_at = GetCurrentTimestamp();
	for (;;)
	{
		bool		more = false;
		bool		lazy;
		TimestampTz now;
		uint64		events;

		check_signals();
		pg_atomic_write_u64(&my_share->alive_at, GetCurrentTimestamp());

		if (ra_worker_extension_stale)
		{
			Oid			before = ra_worker_extension;

			if (!extension_look() || ra_worker_extension != before)
			{
				/*
				 * Dropped; perhaps created anew, but all we remember is of
				 * the old one.  The launcher sends another worker to see.
				 */
				end_for_successor();
			}
		}
		if (!extension_fits)
		{
			if (ra_my_share != 0)
				end_for_successor();
			if (update_due)
			{
				update_extension();
				continue;
			}

			/* whoever wakes us may have run ALTER EXTENSION, perhaps by COMMIT PREPARED */
			pg_atomic_write_u32(&my_share->queue_unsettled, 1);
			wait_for_work(MISFIT_POLL_MS);
			ra_worker_extension_stale = true;
			continue;
		}

		if (!may_process())
		{
			wait_for_work(HOLD_POLL_MS);
			continue;
		}
		if (ra_my_share == 0 && initialized && ra_shares_due(my_slot))
			end_for_successor();
		now = GetCurrentTimestamp();
		events = ra_batch_events;
		more = run_batch();
		events = ra_batch_events - events;
		if (ra_my_share == 0)
			tend = ra_shares_tend(my_slot);
		if (ra_my_share == 0 && initialized && !ra_worker_extension_stale)
			(void) look_after(&(RaWorkerDuties) {.tick = ra_ahead_tick});
		if (events > 0)
			busy_at = now;
		if ((more || ra_worker_extension_stale) && error_pause == 0)
			continue;

		lazy = max_prepared_xacts == 0 &&
			now >= TimestampTzPlusMilliseconds(busy_at, LAZY_AFTER_MS);
		if (error_pause == 0)
		{
			pg_atomic_write_u64(&my_share->caught_up_at, GetCurrentTimestamp());
			ra_window_check();
			wait_for_work(ra_timers_pause(Min(events > 0 || ra_batch_waiting() ? BUSY_POLL_MS :
											  lazy ? LAZY_POLL_MS : POLL_MS,
											  Min(tend, ra_protection_sleep_ms()))));
		}
		else
		{
			TimestampTz until = TimestampTzPlusMilliseconds(GetCurrentTimestamp(), error_pause);
			long		left;

			/* commits that wake us don't shorten the pause; a clock set back ends it */
			for (;;)
			{
				left = TimestampDifferenceMilliseconds(GetCurrentTimestamp(), until);
				if (left <= 0 || left > error_pause)
					break;
				wait_for_work(left);
				check_signals();
			}
		}
	}
}

bool
ra_worker_must_leave(void)
{
	return my_slot != NULL &&
		(*(volatile int *) &my_slot->holds > 0 ||
		 (ra_my_share != 0 &&
		  *(volatile pid_t *) &my_slot->worker_pid != MyBgworkerEntry->bgw_notify_pid));
}

/* Try the update once.  After a success, a process without the old version's plans takes over. */
static void
update_extension(void)
{
	ErrorData  *error = ra_update_extension();

	if (error == NULL)
		end_for_successor();
	update_tried = true;
	(void) extension_look();
	note_state(RA_WORKER_RUNNING, error->message, error->sqlerrcode);
}

/* Nothing is wrong, but somebody else is to go on */
static void
end_for_successor(void)
{
	exit_state = RA_WORKER_NONE;
	proc_exit(0);
}

/*
 * As die(), which ends us at the next CHECK_FOR_INTERRUPTS(), in the middle of
 * a batch too; but remember that this is no failure.
 */
static void
worker_sigterm(SIGNAL_ARGS)
{
	terminated = true;
	die(RA_SIGNAL_ARGS);
}

/* Make the slot ours; false: not to be */
static bool
worker_attach(Oid dboid)
{
	RaDatabase *db;
	bool		ours = false;

	my_dboid = dboid;
	LWLockAcquire(ra_shared->lock, LW_EXCLUSIVE);
	db = ra_slot_find(dboid);
	if (db)
		ours = ra_my_share == 0 ? attach_first(db) : attach_further(db);
	if (ours)
	{
		my_slot = db;
		my_share = &db->shares[ra_my_share];
		my_share->pid = MyProcPid;
		my_share->latch = MyLatch;
	}
	LWLockRelease(ra_shared->lock);

	if (ours)
	{

		/*
		 * Registered before we connect, so called after the server's own
		 * callback that takes us out of the list of processes.
		 */
		on_shmem_exit(worker_detach, (Datum) 0);
	}
	return ours;
}

/* The two of them: the caller holds the lock */
static bool
attach_first(RaDatabase *db)
{
	if (db->worker_pid != 0)
		return false;
	if (db->holds > 0)
	{
		db->state = RA_WORKER_NONE; /* later, then */
		return false;
	}
	db->state = RA_WORKER_STARTING;
	pg_atomic_write_u32(&db->rebuilding, 0);	/* its predecessor's last word */
	db->worker_pid = MyProcPid;
	db->started_at = GetCurrentTimestamp();
	return true;
}

static bool
attach_further(RaDatabase *db)
{
	if (db->worker_pid != MyBgworkerEntry->bgw_notify_pid || db->holds > 0 ||
		db->shares[ra_my_share].pid != 0)
		return false;
	pg_atomic_write_u32(&db->shares[ra_my_share].queue_unsettled, 1);
	return true;
}

static void
worker_detach(int code, Datum arg)
{
	if (ra_my_share == 0)
		leave_duties();
	LWLockAcquire(ra_shared->lock, LW_EXCLUSIVE);
	if (my_slot->dboid == my_dboid && my_share->pid == MyProcPid)
	{
		my_share->latch = NULL;
		my_share->pid = 0;
		if (exit_error[0])
		{
			strlcpy(my_slot->last_error, exit_error, sizeof(my_slot->last_error));
			my_slot->last_errcode = exit_errcode;
		}

		/* who was asked to go has not failed: back at once */
		if (exit_state == RA_WORKER_FAILED && terminated)
			exit_state = RA_WORKER_NONE;
		if (ra_my_share == 0)
			detach_first();
		else
			my_share->failing = exit_state == RA_WORKER_FAILED;
		ra_slot_wake(my_slot);
	}
	LWLockRelease(ra_shared->lock);

	ConditionVariableBroadcast(&my_slot->worker_cv);
	ra_wake_launcher(false);
}

/* The caller holds the lock */
static void
detach_first(void)
{
	TimestampTz now = GetCurrentTimestamp();

	my_slot->worker_pid = 0;
	if (exit_state != RA_WORKER_FAILED ||
		now >= TimestampTzPlusMilliseconds(my_slot->started_at, HEALTHY_MS))
		my_slot->failures = 0;
	my_slot->next_start = now;
	if (exit_state == RA_WORKER_FAILED)
	{
		my_slot->failures++;
		my_slot->next_start =
			TimestampTzPlusMilliseconds(now, ra_restart_delay(my_slot->failures));
	}

	/* CREATE EXTENSION may have had the last word */
	if (exit_state != RA_WORKER_NO_EXTENSION)
		my_slot->state = exit_state;
}

/* Note what we die of, for the slot */
static void
worker_emit_log(ErrorData *edata)
{
	if (edata->elevel >= FATAL && !terminated && edata->message)
	{
		exit_errcode = edata->sqlerrcode;
		strlcpy(exit_error, edata->message, sizeof(exit_error));
	}
	if (prev_emit_log)
		prev_emit_log(edata);
}

static void
note_state(RaWorkerState state, const char *error, int errcode)
{
	LWLockAcquire(ra_shared->lock, LW_EXCLUSIVE);
	if (my_slot->dboid == my_dboid && my_share->pid == MyProcPid)
	{
		if (ra_my_share == 0)
			my_slot->state = state;
		else
			my_share->failing = state == RA_WORKER_FAILED;
		if (error)
		{
			int			len = pg_mbcliplen(error, strlen(error), sizeof(my_slot->last_error) - 1);

			memcpy(my_slot->last_error, error, len);
			my_slot->last_error[len] = '\0';
			my_slot->last_errcode = errcode;
		}
	}
	LWLockRelease(ra_shared->lock);
}

/*
 * Find the extension; false: there is none.  Complains once about a version
 * that isn't ours.
 */
static bool
extension_look(void)
{
	static char complained[64] = "";
	char	   *version = NULL;

	SetCurrentStatementStartTimestamp();
	StartTransactionCommand();

	/* an invalidation that comes while we look makes us look again */
	ra_worker_extension_stale = false;
	extension_marker = ra_extension_marker();
	ra_worker_extension = ra_extension_oid(&version);
	extension_fits = OidIsValid(ra_worker_extension) && strcmp(version, RA_VERSION) == 0;
	update_due = ra_update_at_start && !update_tried && ra_extension_is_older();
	if (ra_my_share == 0)
		pg_atomic_write_u32(&my_slot->misfit,
							OidIsValid(ra_worker_extension) && !extension_fits && !update_due);
	if (OidIsValid(ra_worker_extension) && !extension_fits && !update_due && ra_my_share == 0 &&
		strcmp(version, complained) != 0)
	{
		char		message[sizeof(my_slot->last_error)];

		strlcpy(complained, version, sizeof(complained));
		snprintf(message, sizeof(message),
				 "extension \"%s\" has version %s here, but the server has loaded its library of version %s",
				 RA_EXTENSION, version, RA_VERSION);
		note_state(RA_WORKER_RUNNING, message, 0);
		ereport(WARNING,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("%s", message),
				 errdetail("Events of this database wait until the versions agree; this message is not repeated."),
				 errhint("Run ALTER EXTENSION risk_alert UPDATE; if the library is the older one, restart the server.")));
	}
	CommitTransactionCommand();
	return OidIsValid(ra_worker_extension);
}

static void
extension_invalidate(Oid relid)
{
	if (relid == InvalidOid || relid == extension_marker)
		ra_worker_extension_stale = true;
}

/*
 * One batch, whatever may happen in it; true: there is more to do right now.
 */
static bool
run_batch(void)
{
	MemoryContext cxt = CurrentMemoryContext;
	volatile bool more = false;

	pgstat_report_activity(STATE_RUNNING, "risk_alert: processing events");
	PG_TRY();
	{
		/* each transaction of the batch begins now, as now() tells */
		SetCurrentStatementStartTimestamp();
		if (!initialized)
			initialize();
		more = ra_batch_run(my_slot);
		if (error_pause != 0)
		{
			error_pause = 0;
			note_state(RA_WORKER_RUNNING, NULL, 0);
		}
	}
	PG_CATCH();
	{
		ErrorData  *edata;

		HOLD_INTERRUPTS();
		error_context_stack = NULL;
		disable_all_timeouts(false);
		QueryCancelPending = false;

		MemoryContextSwitchTo(cxt);
		edata = CopyErrorData();
		EmitErrorReport();
		AbortOutOfAnyTransaction();	/* there may be subtransactions */
		if (!IsTransactionState())
			LWLockReleaseAll();
		FlushErrorState();
		MemoryContextSwitchTo(cxt);

		error_pause = error_pause == 0 ? MIN_ERROR_PAUSE_MS
			: Min(error_pause * 2, MAX_ERROR_PAUSE_MS);
		note_state(RA_WORKER_FAILED, edata->message, edata->sqlerrcode);
		FreeErrorData(edata);

		/* it may have come of the extension's going away */
		ra_worker_extension_stale = true;
		RESUME_INTERRUPTS();
	}
	PG_END_TRY();

	/* what it declines to report now, it will after the next poll */
	(void) pgstat_report_stat(false);
	pgstat_report_activity(STATE_IDLE, NULL);
	return more;
}

static void
initialize(void)
{
	if (ra_my_share == 0)
	{
		ra_convert_refusal_files();
		ra_shares_open(my_slot);
	}
	StartTransactionCommand();
	ra_batch_init();
	CommitTransactionCommand();
	initialized = true;
	if (ra_my_share != 0)
		return;

	StartTransactionCommand();
	PushActiveSnapshot(GetTransactionSnapshot());
	if (ra_worker_lock_extension())
		ra_restore_dependencies();
	PopActiveSnapshot();
	CommitTransactionCommand();
}

/* The first worker decides for all; the others hear of it when they look next */
static bool
may_process(void)
{
	bool		may = look_after_duties();

	if (ra_my_share != 0)
		return pg_atomic_read_u32(&my_slot->held) == 0;
	pg_atomic_write_u32(&my_slot->held, !may);
	return may;
}

/* False: events must wait until this node has caught up with the others */
static bool
look_after_duties(void)
{
	static const RaWorkerDuties migration = {.tick = ra_migration_tick};
	static const RaWorkerDuties breakers = {.tick = ra_breaker_tick};
	static const RaWorkerDuties alarms = {.tick = ra_alarm_tick};
	static const RaWorkerDuties pruning = {.tick = ra_prune_tick};
	static const RaWorkerDuties feeds = {.tick = ra_feeds_tick};
	static const RaWorkerDuties gates = {.tick = ra_gates_tick};
	static const RaWorkerDuties customers = {.tick = ra_customers_tick};
	static const RaWorkerDuties deadlines = {.tick = ra_deadlines_tick};
	static const RaWorkerDuties protection = {.tick = ra_protection_tick};
	bool		hold = false;

	if (ra_my_share == 0)
	{
		hold = look_after(&migration);
		hold = look_after(&breakers) || hold;
		hold = look_after(&alarms) || hold;
		hold = look_after(&pruning) || hold;
		hold = look_after(&feeds) || hold;
		hold = look_after(&gates) || hold;
		hold = look_after(&customers) || hold;
		hold = look_after(&deadlines) || hold;
		hold = look_after(&protection) || hold;
	}
	for (const RaWorkerDuties *duties = ra_worker_duties; duties != NULL; duties = duties->next)
	{
		if (duties->everyone || ra_my_share == 0)
			hold = look_after(duties) || hold;
	}
	return !hold;
}

/* Trouble, with global transactions for instance, must not hold up anything else */
static bool
look_after(const RaWorkerDuties *duties)
{
	MemoryContext cxt = CurrentMemoryContext;
	volatile bool hold = false;

	PG_TRY();
	{
		hold = duties->hold != NULL && duties->hold(my_slot);
		if (duties->tick != NULL)
			duties->tick();
	}
	PG_CATCH();
	{
		HOLD_INTERRUPTS();
		error_context_stack = NULL;
		QueryCancelPending = false;
		EmitErrorReport();
		AbortCurrentTransaction();
		FlushErrorState();
		ra_worker_extension_stale = true;
		RESUME_INTERRUPTS();
	}
	PG_END_TRY();
	MemoryContextSwitchTo(cxt);
	return hold;
}

static void
leave_duties(void)
{
	for (const RaWorkerDuties *duties = ra_worker_duties; duties != NULL; duties = duties->next)
	{
		if (duties->leave != NULL)
			duties->leave();
	}
}

/* Leave if asked to, reload the configuration if told to */
static void
check_signals(void)
{
	if (terminated || ra_worker_must_leave())
	{
		if (ra_my_share == 0)
			leave_duties();
		end_for_successor();	/* the launcher knows when to start another */
	}

	/* a cancel request is meant for what runs, and nothing does */
	QueryCancelPending = false;
	CHECK_FOR_INTERRUPTS();

	if (ConfigReloadPending)
	{
		int			before = ra_workers;

		ConfigReloadPending = false;
		ProcessConfigFile(PGC_SIGHUP);

		/* somebody wants to know whether there is room now */
		if (ra_my_share == 0 && ra_workers != before)
		{
			pg_atomic_write_u32(&my_slot->most, 0);
			pg_atomic_write_u32(&my_slot->crowded_out, 0);
		}
	}
}

/* Sleep until woken, or for that long */
static void
wait_for_work(long ms)
{
	static uint32 wait_event = 0;

	TimestampTz now = GetCurrentTimestamp();
	sigset_t	timer;

	/* what others say from here on has our latch set, or can wait until then */
	pg_atomic_write_u64(&my_share->wakes_at, TimestampTzPlusMilliseconds(now, ms));
	pg_memory_barrier();
	if (pg_atomic_exchange_u32(&my_share->look_soon, 0) != 0)
		ms = Min(ms, pg_atomic_read_u32(&my_share->soon_ms));
	if (pg_atomic_exchange_u32(&my_share->look_later, 0) != 0)
		ms = Min(ms, RA_LATER_MS);

	/* a lock wait resets the latch, so a wake-up during it shows only in look_now */
	if (pg_atomic_read_u32(&my_share->look_now) != 0)
		ms = 0;
	pg_atomic_write_u64(&my_share->wakes_at, TimestampTzPlusMilliseconds(now, ms));

	/*
	 * No timeout is active here.  But the server leaves the timer of the rules' budget running
	 * after it is disabled, and its last signal would set our latch and begin a needless batch.
	 */
	sigemptyset(&timer);
	sigaddset(&timer, SIGALRM);
	sigprocmask(SIG_BLOCK, &timer, NULL);
	(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, ms,
					 ra_wait_event(&wait_event, "RiskAlertWorker"));
	sigprocmask(SIG_UNBLOCK, &timer, NULL);
	pg_atomic_write_u64(&my_share->alive_at, GetCurrentTimestamp());
	pg_write_barrier();
	pg_atomic_write_u64(&my_share->wakes_at, 0);
	ResetLatch(MyLatch);
	(void) pg_atomic_exchange_u32(&my_share->look_now, 0);
	pg_atomic_fetch_add_u64(&my_slot->wakeups, 1);
}
