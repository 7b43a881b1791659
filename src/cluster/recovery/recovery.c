/*
 * recovery.c
 *	  Finishes branches of global transactions that were left prepared.
 *
 * A worker of its own in each database where there is something to do: it may have to wait
 * for other nodes, which the worker that handles events can't afford.  That one looks,
 * every recovery_interval, whether branches of this cluster are prepared in the database or transactions of
 * its own are not known to be finished, or may be forgotten, and starts this one, which ends when nothing
 * has been left to do for a while.
 *
 * A round:
 *	 1. List the branches that are prepared in this database, by their gids; nothing else is
 *	    ever touched.  Those whose coordinator or register didn't answer last time come last, so
 *	    that they hold up nobody but themselves.
 *	 2. Finish each, in a transaction of its own, as its register says (settle()).
 *	 3. Catch up with what was published while this node was no member (catchup.c).
 *	 4. After a promotion, ask the other nodes what this one has lost (part.c), and then the
 *	    registers (lost_decisions.c).
 *	 5. Note which transactions of ours are finished: those whose coordinator has told so, and
 *	    now and then others, when the participants have no such branch.  Delete their
 *	    decision rows after decision_retention (decision_rows.c).  Tell other registers, when no
 *	    node has a branch any more, of transactions that were finished here, and of such that
 *	    nobody else has told them of (ra_forget_left()).
 *	 6. Tell the other nodes what operators have decided here, and compare (byhand.c).
 *
 * A passive server has no rounds.  It may have to find out whether it is the node (witness.c).
 *
 * When to ask.  A branch that was prepared a moment ago is most likely none of our business.
 * Asking does no harm: register "local" says "in progress" as long as the coordinator's
 * transaction lives.  In other registers we propose abort, which would end a transaction that is
 * alive: so only if its coordinator says that it is over, or doesn't answer, or the
 * transaction is older than the time in which a coordinator may propose commit.  That is
 * courtesy; what is right depends on no clock.
 *
 * Others finish branches too: coordinators, operators.  What is gone or busy when we come to it
 * is theirs.
 */
#include "postgres.h"

#include "access/twophase.h"
#include "access/xact.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "postmaster/bgworker.h"
#include "postmaster/interrupt.h"
#include "storage/ipc.h"
#include "storage/latch.h"
#include "storage/proc.h"
#include "storage/procarray.h"
#include "tcop/tcopprot.h"
#include "utils/builtins.h"
#include "utils/guc.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"

#include "base/compat.h"
#include "base/extension.h"
#include "base/guc.h"
#include "cluster/decision/acceptor.h"
#include "cluster/decision/decision_rows.h"
#include "cluster/decision/forget.h"
#include "cluster/decision/register.h"
#include "cluster/decision/register_local.h"
#include "cluster/lock/locktable.h"
#include "cluster/member/members.h"
#include "cluster/member/witness.h"
#include "cluster/net/options.h"
#include "cluster/node/ask.h"
#include "cluster/node/catchup.h"
#include "cluster/recovery/byhand.h"
#include "cluster/recovery/lost_decisions.h"
#include "cluster/recovery/part.h"
#include "cluster/recovery/recovery.h"
#include "cluster/twophase/globalstate.h"
#include "core/gid.h"
#include "runtime/process.h"
#include "runtime/shmem.h"

#define GRACE 5000				/* ms after commit_timeout */
#define MUTE_MS 1000			/* a register that takes so long to say nothing is not asked again in the round */
#define DEPARTED_ASK_MS 1000	/* timeout for a coordinator that is no longer a member */
#define IDLE_ROUNDS 12			/* then the worker ends */
#define CATCH_UP_INTERVAL 500	/* ms between attempts */
#define PORTION_PAUSE 20		/* ms, see in_portions() */
#define WITNESS_PAUSE 50		/* ms between looks whether this server is the node by now */
#define PORTIONS_MAX_MS 1000
#define SWEEP_ROUNDS 12			/* between looks at what participants have */

typedef struct Found
{
	char	   *text;
	RaGid		gid;
	TimestampTz prepared;
	int			rank;			/* > 0: somebody didn't answer last time; the branch that found out comes last */
} Found;

/* of the worker that starts us */
static BackgroundWorkerHandle *handle = NULL;
static bool epoch_noted = false;
static TimestampTz tried_at = 0;	/* to note the epoch */
static TimestampTz looked_at = 0;

/* of ours */
static volatile sig_atomic_t terminated = false;
static Oid	my_dboid = InvalidOid;
static MemoryContext round_cxt = NULL;
static bool unfinished = false; /* this round has left work of which there was much */
static List *silent = NIL;		/* coordinators that didn't answer last time (char *) */
static uint32 mute = 0;			/* registers that didn't, by kind */
static char mute_for[RA_GID_SIZE] = ""; /* which has cost one branch its time */

static void recovery_sigterm(SIGNAL_ARGS);
static bool may_start(TimestampTz now);
static void start_recovery(void);
static bool something_to_do(void);
static bool recovery_attach(void);
static void recovery_detach(int code, Datum arg);
static void check_leave(void);
static void witness_work(void *arg);
static void in_portions(void (*work) (void *arg));
static int	run_round(void);
static int	list_branches(Found **found);
static bool is_silent(const char *node);
static bool is_mute(const RaGid *gid);
static bool settle(const Found *found);
static RaRuling find_decision(const Found *found, char **reason);
static bool over(const Found *found, int64 age, char **reason);
static bool has_departed(const char *node);
static void run_safely(void (*work) (void *arg), void *arg);
static void warn_of(const Found *oldest);
static void note_error(const char *message, int errcode);

/* ---------------------------------------------------------------- the starter's side */

void
ra_recovery_tick(void)
{
	TimestampTz now;

	if (ra_node_name[0] == '\0' || RecoveryInProgress())
		return;
	now = GetCurrentTimestamp();

	/* before anything is written: a copy may wait for the synchronous standby of its original */
	if (ra_witness_wanted() && may_start(now) && ra_witness_any())
		start_recovery();

	/* also by a passive server: where this run began can't be told later */
	if (!epoch_noted && (now < tried_at || now >= TimestampTzPlusMilliseconds(tried_at, 1000)))
	{
		tried_at = now;
		ra_local_note_epoch();
		epoch_noted = true;
	}
	if (!ra_cluster->passive && may_start(now) && (ra_catch_up_due() || something_to_do()))
		start_recovery();
}

/* Is it time to look for work, and does no recovery run? */
static bool
may_start(TimestampTz now)
{
	int			interval = ra_recovery_interval;
	BgwHandleStatus status;
	pid_t		pid;

	if (ra_catch_up_wanted())
		interval = Min(interval, CATCH_UP_INTERVAL);
	if (now >= looked_at && now < TimestampTzPlusMilliseconds(looked_at, interval))
		return false;
	looked_at = now;
	if (handle == NULL)
		return true;
	status = GetBackgroundWorkerPid(handle, &pid);
	if (status == BGWH_STARTED && ra_catch_up_wanted())
		ra_recovery_wake(pid);
	if (status != BGWH_STOPPED)
		return false;
	pfree(handle);
	handle = NULL;
	return true;
}

static void
start_recovery(void)
{
	BackgroundWorker worker =
		ra_describe_process("risk_alert recovery", "ra_recovery_main", MyDatabaseId);

	worker.bgw_notify_pid = MyProcPid;
	MemoryContextSwitchTo(TopMemoryContext);
	if (!RegisterDynamicBackgroundWorker(&worker, &handle))
	{
		static bool complained = false;

		handle = NULL;
		if (!complained)
			ereport(WARNING,
					(errcode(ERRCODE_CONFIGURATION_LIMIT_EXCEEDED),
					 errmsg("no background worker is left to finish global transactions"),
					 errdetail("Their locks stay until one can be started; this message is not repeated."),
					 errhint("Increase max_worker_processes.")));
		complained = true;
	}
}

void
ra_recovery_leave(void)
{
	if (handle == NULL)
		return;
	TerminateBackgroundWorker(handle);
}

static bool
something_to_do(void)
{
	bool		result;

	SetCurrentStatementStartTimestamp();
	StartTransactionCommand();
	SPI_connect();
	PushActiveSnapshot(GetTransactionSnapshot());
	if (SPI_execute("SELECT FROM pg_catalog.pg_prepared_xacts x"
					" WHERE x.database OPERATOR(pg_catalog.=) pg_catalog.current_database()"
					"   AND pg_catalog.starts_with(x.gid, 'ra:')"
					" UNION ALL (SELECT FROM risk_alert_internal._global_unfinished LIMIT 1)"
					" UNION ALL (SELECT FROM risk_alert.global_finished f WHERE f.finished_at OPERATOR(pg_catalog.<) (pg_catalog.now() OPERATOR(pg_catalog.-) pg_catalog.current_setting('risk_alert.decision_retention')::pg_catalog.interval) LIMIT 1)"
					" UNION ALL (SELECT FROM risk_alert.global_recovered LIMIT 1)", true, 1) != SPI_OK_SELECT)
		elog(ERROR, "could not look for prepared transactions");
	result = SPI_processed > 0 || ra_anything_to_forget() || ra_part_anything_to_do() ||
		ra_by_hand_left() || ra_acceptor_may_return();
	PopActiveSnapshot();
	SPI_finish();
	CommitTransactionCommand();
	return result;
}

/* ---------------------------------------------------------------- the worker */

void
ra_recovery_main(Datum main_arg)
{
	static uint32 wait_event = 0;
	int			idle = 0;

	pqsignal(SIGHUP, SignalHandlerForConfigReload);
	pqsignal(SIGTERM, recovery_sigterm);
	BackgroundWorkerUnblockSignals();

	my_dboid = DatumGetObjectId(main_arg);
	if (!recovery_attach())
		proc_exit(0);			/* there is one already */
	ra_process_connect(my_dboid, "risk_alert recovery");
	ra_process_skip_audit();
	round_cxt = AllocSetContextCreate(TopMemoryContext, "risk_alert recovery round", ALLOCSET_DEFAULT_SIZES);

	while (ra_witness_wanted())
	{
		check_leave();
		run_safely(witness_work, NULL);
		MemoryContextReset(round_cxt);
		idle = IDLE_ROUNDS - 1;	/* it stays if it finds other work */
		(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, WITNESS_PAUSE,
						 ra_wait_event(&wait_event, "RiskAlertRecovery"));
		ResetLatch(MyLatch);
	}
	while (idle < IDLE_ROUNDS && !ra_cluster->passive)
	{
		check_leave();
		idle = run_round() > 0 ? 0 : idle + 1;
		MemoryContextReset(round_cxt);

		pgstat_report_activity(STATE_IDLE, NULL);
		/* or less, when the latch is set, or when the round had to stop before it was done */
		(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH,
						 unfinished ? PORTION_PAUSE : ra_recovery_interval,
						 ra_wait_event(&wait_event, "RiskAlertRecovery"));
		ResetLatch(MyLatch);
	}
	proc_exit(0);				/* nothing to do: started again when there is */
}

/* It ends what we wait for, too; but it is no failure */
static void
recovery_sigterm(SIGNAL_ARGS)
{
	terminated = true;
	die(RA_SIGNAL_ARGS);
}

static bool
recovery_attach(void)
{
	RaRecovery *slot;
	bool		ours;

	LWLockAcquire(ra_global_state->lock, LW_EXCLUSIVE);
	slot = ra_recovery_slot(my_dboid, true);
	ours = slot && slot->pid == 0;
	if (ours)
		slot->pid = MyProcPid;
	LWLockRelease(ra_global_state->lock);
	if (ours)
		on_shmem_exit(recovery_detach, (Datum) 0);
	return ours;
}

static void
recovery_detach(int code, Datum arg)
{
	RaRecovery *slot;

	LWLockAcquire(ra_global_state->lock, LW_EXCLUSIVE);
	slot = ra_recovery_slot(my_dboid, false);
	if (slot && slot->pid == MyProcPid)
	{
		slot->pid = 0;
		slot->waiting = 0;
	}
	LWLockRelease(ra_global_state->lock);
}

/* Without the worker that has started us we are alone in a database that others may want */
static void
check_leave(void)
{
	RaDatabase *db;
	bool		leave;

	LWLockAcquire(ra_shared->lock, LW_SHARED);
	db = ra_slot_find(my_dboid);
	leave = db == NULL || db->worker_pid != MyBgworkerEntry->bgw_notify_pid || db->holds > 0;
	LWLockRelease(ra_shared->lock);
	if (leave || terminated)
		proc_exit(0);			/* as above */
	CHECK_FOR_INTERRUPTS();
	if (ConfigReloadPending)
	{
		ConfigReloadPending = false;
		ProcessConfigFile(PGC_SIGHUP);
	}
}

/* What a round works with */
typedef struct Round
{
	Found	   *found;
	int			n;
	int			current;
	int			settled;
	int			left;			/* decision rows */
} Round;

static void
witness_work(void *arg)
{
	ra_witness_ask();
}

static void
list_work(void *arg)
{
	Round	   *round = arg;

	round->n = list_branches(&round->found);
}

static void
settle_work(void *arg)
{
	Round	   *round = arg;

	if (settle(&round->found[round->current]))
		round->settled++;
}

static void
catch_up_work(void *arg)
{
	*(uint64 *) arg = ra_catch_up();
}

static void
caught_up_work(void *arg)
{
	ra_catch_up_done(*(uint64 *) arg);
}

static void
done_work(void *arg)
{
	ra_decision_rows_done();
}

static void
gaps_work(void *arg)
{
	ra_decision_rows_close_gaps();
}

static void
delete_work(void *arg)
{
	*(bool *) arg = ra_decision_rows_expire();
}

static void
sweep_work(void *arg)
{
	Round	   *round = arg;

	round->left += ra_decision_rows_sweep();
}

static void
tell_work(void *arg)
{
	Round	   *round = arg;

	round->left += ra_recovered_tell();
}

static void
expire_work(void *arg)
{
	*(bool *) arg = ra_forget_expired();
}

static void
by_hand_work(void *arg)
{
	Round	   *round = arg;

	round->left += ra_by_hand_compare();
}

static void
forget_work(void *arg)
{
	ra_forget_left();
}

static void
compare_work(void *arg)
{
	static int	pause = 0;		/* rounds without asking, after a node was silent */
	Round	   *round = arg;
	bool		silent = false;
	char	   *why = NULL;

	if (pause > 0)
	{
		pause--;
		round->left++;			/* this process shall stay */
		return;
	}
	round->left += ra_part_compare(&silent);
	if (!silent && ra_lost_decisions_step(&why))
		unfinished = true;
	if (why != NULL)
		note_error(psprintf("the registers can't be compared with: %s", why), 0);
	if (silent || why != NULL)
		pause = SWEEP_ROUNDS;
}

static void
return_work(void *arg)
{
	ra_acceptor_return();
}

static void
part_work(void *arg)
{
	*(bool *) arg = ra_part_expire();
}

/*
 * Work that says whether there is more of it: a little at a time, as those who commit share the
 * disk and the processors with us, and not for long, as branches may wait for the next round
 */
static void
in_portions(void (*work) (void *arg))
{
	static uint32 wait_event = 0;
	uint64		until = ra_boottime() + Min(ra_recovery_interval, PORTIONS_MAX_MS) * UINT64CONST(1000000);
	bool		more = true;

	while (more && ra_boottime() < until)
	{
		check_leave();
		more = false;
		run_safely(work, &more);
		if (more)
			(void) WaitLatch(NULL, WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, PORTION_PAUSE,
							 ra_wait_event(&wait_event, "RiskAlertRecovery"));
	}
	unfinished = unfinished || more;
}

/* How much there was to do, or is left */
static int
run_round(void)
{
	static uint32 rounds = 0;
	Round		round = {0};
	RaRecovery *slot;
	const Found *oldest = NULL;	/* of those that are left */

	pgstat_report_activity(STATE_RUNNING, "risk_alert: recovery of global transactions");
	unfinished = false;
	run_safely(list_work, &round);
	list_free_deep(silent);
	silent = NIL;
	mute = 0;
	mute_for[0] = '\0';
	for (round.current = 0; round.current < round.n; round.current++)
	{
		const Found *found = &round.found[round.current];
		int			before = round.settled;

		check_leave();
		run_safely(settle_work, &round);
		if (round.settled == before && (oldest == NULL || found->prepared < oldest->prepared))
			oldest = found;
	}
	if (oldest)
		warn_of(oldest);
	if (round.settled > 0)
		ra_wake_worker();		/* there may be events in it */
	if (ra_catch_up_due())
	{
		uint64		session = 0;

		run_safely(catch_up_work, &session);
		run_safely(caught_up_work, &session);
	}
	run_safely(compare_work, &round);
	run_safely(done_work, NULL);
	run_safely(gaps_work, NULL);
	in_portions(delete_work);
	in_portions(expire_work);
	in_portions(part_work);
	/* not in the first: what is merely in progress is over in the next */
	if (rounds++ % SWEEP_ROUNDS == 1)
	{
		run_safely(sweep_work, &round);
		run_safely(tell_work, &round);
		run_safely(forget_work, NULL);
		run_safely(by_hand_work, &round);
		run_safely(return_work, NULL);
	}

	LWLockAcquire(ra_global_state->lock, LW_EXCLUSIVE);
	slot = ra_recovery_slot(my_dboid, true);
	if (slot)
	{
		slot->rounds++;
		slot->waiting = round.n - round.settled;
		slot->last_run = GetCurrentTimestamp();
	}
	LWLockRelease(ra_global_state->lock);
	return round.n + round.left + (unfinished ? 1 : 0);
}

/* A piece of work in a transaction; an error is logged, noted, and no obstacle to the next piece */
static void
run_safely(void (*work) (void *arg), void *arg)
{
	PG_TRY();
	{
		SetCurrentStatementStartTimestamp();
		StartTransactionCommand();
		work(arg);
		CommitTransactionCommand();
	}
	PG_CATCH();
	{
		ErrorData  *edata;

		HOLD_INTERRUPTS();
		error_context_stack = NULL;
		QueryCancelPending = false;
		MemoryContextSwitchTo(round_cxt);
		edata = CopyErrorData();

		/* somebody else finishes it */
		if (edata->sqlerrcode != ERRCODE_UNDEFINED_OBJECT && edata->sqlerrcode != ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE)
		{
			static char logged[256] = "";

			/* what happens again in each round is no news */
			if (strncmp(edata->message, logged, sizeof(logged) - 1) != 0)
				EmitErrorReport();
			strlcpy(logged, edata->message, sizeof(logged));
			note_error(edata->message, edata->sqlerrcode);
		}
		AbortCurrentTransaction();
		FlushErrorState();
		RESUME_INTERRUPTS();
	}
	PG_END_TRY();
	MemoryContextSwitchTo(round_cxt);
}

/* ---------------------------------------------------------------- branches */

static int
compare_found(const void *a, const void *b)
{
	const Found *x = a;
	const Found *y = b;

	if (x->rank != y->rank)
		return x->rank - y->rank;
	return x->prepared < y->prepared ? -1 : x->prepared > y->prepared;
}

static int
list_branches(Found **found)
{
	int			n = 0;
	uint64		i;

	SPI_connect();
	PushActiveSnapshot(GetTransactionSnapshot());
	if (SPI_execute("SELECT x.gid, x.prepared FROM pg_catalog.pg_prepared_xacts x"
					" WHERE x.database OPERATOR(pg_catalog.=) pg_catalog.current_database()"
					"   AND pg_catalog.starts_with(x.gid, 'ra:')", true, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not list prepared transactions");
	*found = MemoryContextAllocZero(round_cxt, Max(SPI_processed, 1) * sizeof(Found));
	for (i = 0; i < SPI_processed; i++)
	{
		Found	   *f = &(*found)[n];
		const char *text = SPI_getvalue(SPI_tuptable->vals[i], SPI_tuptable->tupdesc, 1);
		bool		isnull;

		if (!ra_gid_parse(text, strlen(text), &f->gid) || f->gid.branch == 0 ||
			strcmp(f->gid.cluster, ra_cluster_name) != 0)
			continue;
		f->text = MemoryContextStrdup(round_cxt, text);
		f->prepared = DatumGetTimestampTz(SPI_getbinval(SPI_tuptable->vals[i], SPI_tuptable->tupdesc, 2, &isnull));
		f->rank = strcmp(f->text, mute_for) == 0 ? 2 : is_silent(f->gid.coordinator) || is_mute(&f->gid) ? 1 : 0;
		n++;
	}
	PopActiveSnapshot();
	SPI_finish();
	qsort(*found, n, sizeof(Found), compare_found);
	return n;
}

static bool
is_silent(const char *node)
{
	ListCell   *lc;

	foreach(lc, silent)
	{
		if (strcmp(lfirst(lc), node) == 0)
			return true;
	}
	return false;
}

static bool
is_mute(const RaGid *gid)
{
	RaRegisterKind kind;

	return ra_register_by_letter(gid->register_letter, &kind) && (mute & (1u << kind)) != 0;
}

/* It didn't answer: not to be asked again in this round */
static void
note_silent(const char *node)
{
	MemoryContext before = MemoryContextSwitchTo(TopMemoryContext);

	if (!is_silent(node))
		silent = lappend(silent, pstrdup(node));
	MemoryContextSwitchTo(before);
}

static bool
settle(const Found *found)
{
	RaRecovery *slot;
	char	   *reason = NULL;
	RaRuling	decision = find_decision(found, &reason);

	if (decision != RA_DECISION_COMMIT && decision != RA_DECISION_ABORT)
	{
		if (reason)
			note_error(psprintf("branch \"%s\": %s", found->text, reason), 0);
		return false;
	}
	if (decision == RA_DECISION_COMMIT && found->gid.register_letter != ra_register_letter(RA_REGISTER_LOCAL))
	{
		RaGid		transaction = found->gid;
		char		name[RA_GID_SIZE];

		transaction.branch = 0;
		if (ra_gid_format(&transaction, name))
			ra_recovered_note(name);
	}
	FinishPreparedTransaction(found->text, decision == RA_DECISION_COMMIT);
	ereport(LOG,
			(errmsg("recovery has %s branch \"%s\"",
					decision == RA_DECISION_COMMIT ? "committed" : "rolled back", found->text)));
	LWLockAcquire(ra_global_state->lock, LW_EXCLUSIVE);
	slot = ra_recovery_slot(my_dboid, true);
	if (slot && decision == RA_DECISION_COMMIT)
		slot->committed++;
	else if (slot)
		slot->aborted++;
	LWLockRelease(ra_global_state->lock);
	return true;
}

/* What to do with a branch; NONE or UNKNOWN: nothing for now */
static RaRuling
find_decision(const Found *found, char **reason)
{
	RaGid		transaction = found->gid;
	bool		own = strcmp(found->gid.coordinator, ra_node_name) == 0 && found->gid.database == MyDatabaseId;
	int64		age = (GetCurrentTimestamp() - found->prepared) / 1000;
	const RaRegister *decider;
	RaRegisterKind kind;
	RaRuling	decision;
	char		name[RA_GID_SIZE];
	uint64		began;

	/* (a clock that was set back must not make it young for ever: then we ask) */
	if (own ? ra_coordinator_alive(&found->gid) : age >= 0 && age < Min(ra_recovery_interval, 1000))
		return RA_DECISION_NONE;
	if (!own && is_silent(found->gid.coordinator) && found->gid.register_letter == ra_register_letter(RA_REGISTER_LOCAL))
		return RA_DECISION_UNKNOWN;

	transaction.branch = 0;
	if (!ra_register_by_letter(found->gid.register_letter, &kind) || !ra_gid_format(&transaction, name))
	{
		*reason = psprintf("unknown register \"%c\"", found->gid.register_letter);
		return RA_DECISION_UNKNOWN;
	}
	if (is_mute(&found->gid))
		return RA_DECISION_UNKNOWN;
	decider = ra_register(kind);
	began = ra_boottime();
	decision = decider->read(name, RA_RECOVERY_ASK_MS, reason);
	if (decision == RA_DECISION_UNKNOWN && kind == RA_REGISTER_LOCAL)
	{
		if (!own && ra_coordinator_silent)
			note_silent(found->gid.coordinator);
	}
	else if (decision == RA_DECISION_UNKNOWN && ra_boottime() - began >= MUTE_MS * UINT64CONST(1000000))
	{
		mute |= 1u << kind;
		strlcpy(mute_for, found->text, sizeof(mute_for));
	}
	if ((decision == RA_DECISION_UNKNOWN && kind == RA_REGISTER_LOCAL && (own || !ra_coordinator_silent)) ||
		(decision == RA_DECISION_NONE && ra_may_be_forgotten(kind, found->prepared)))
	{
		char	   *why;

		/* the decision was lost or removed, but other nodes may have acted on it */
		if (ra_part_committed(name, &why))
			return RA_DECISION_COMMIT;
	}
	if (decision == RA_DECISION_NONE && ra_may_be_forgotten(kind, found->prepared))
	{
		*reason = psprintf("register %s knows nothing of the transaction, but may have known: the branch is older than decisions are kept; decide with risk_alert.resolve_global()", decider->name);
		return RA_DECISION_UNKNOWN;
	}
	if (decision == RA_DECISION_NONE && kind != RA_REGISTER_LOCAL && (own || over(found, age, reason)))
		decision = decider->propose(name, RA_DECISION_ABORT, RA_RECOVERY_ASK_MS, reason);
	return decision;
}

/*
 * Is it time to propose abort for a transaction of another node?
 *
 * A silent coordinator gets two recovery intervals, unless the coordination service has given it up
 * already.  Even then it is asked, briefly: it may have lost nothing but its session there.
 */
static bool
over(const Found *found, int64 age, char **reason)
{
	char	   *alive = NULL;

	if (age < 0 || age > (int64) ra_commit_timeout + GRACE)
		return true;
	if (ra_node_server(found->gid.coordinator, true) == NULL)
		return false;			/* nobody can say */
	if (!is_silent(found->gid.coordinator))
	{
		int			timeout = has_departed(found->gid.coordinator) ? DEPARTED_ASK_MS
			: RA_RECOVERY_ASK_MS;

		if (ra_ask_node_within(found->gid.coordinator,
							   "SELECT risk_alert_internal._coordinator_alive($1)",
							   found->text, timeout, timeout, &alive, 1, reason))
			return alive && strcmp(alive, "f") == 0;
		note_silent(found->gid.coordinator);
	}

	/* look at the members and the clock again, since asking may have taken seconds */
	return has_departed(found->gid.coordinator) ||
		TimestampDifferenceExceeds(found->prepared, GetCurrentTimestamp(),
								   2 * ra_recovery_interval);
}

/* Is the node missing from the service's list of members?  False if there is no current list. */
static bool
has_departed(const char *node)
{
	RaMember   *members;
	int			n;

	if (ra_lock_provider == RA_LOCK_PROVIDER_LOCAL)
		return false;
	n = ra_members(&members, NULL);
	for (int i = 0; i < n; i++)
	{
		if (!members[i].live || strcmp(members[i].name, node) == 0)
			return false;
	}
	return n > 0;
}

/* To the log, once for each that comes to be the oldest: not everybody looks at views */
static void
warn_of(const Found *oldest)
{
	static char warned[RA_GID_SIZE] = "";

	if (strcmp(oldest->text, warned) == 0 ||
		!TimestampDifferenceExceeds(oldest->prepared, GetCurrentTimestamp(), (int) Min((int64) ra_prepared_warning * 1000, INT_MAX)))
		return;
	strlcpy(warned, oldest->text, sizeof(warned));
	ereport(WARNING,
			(errcode(ERRCODE_WARNING),
			 errmsg("branch \"%s\" of a global transaction is prepared for longer than risk_alert.prepared_warning", oldest->text),
			 errdetail("Node \"%s\" coordinates it.  It holds its locks, and keeps VACUUM from removing rows.", oldest->gid.coordinator),
			 errhint("SELECT * FROM risk_alert.check_setup()")));
}

static void
note_error(const char *message, int errcode)
{
	RaRecovery *slot;

	LWLockAcquire(ra_global_state->lock, LW_EXCLUSIVE);
	slot = ra_recovery_slot(my_dboid, true);
	if (slot)
	{
		strlcpy(slot->last_error, message, sizeof(slot->last_error));
		slot->last_errcode = errcode;
		slot->last_error_at = GetCurrentTimestamp();
	}
	LWLockRelease(ra_global_state->lock);
}
