/*
 * broker.c
 *	  The one process of a server that talks to the coordination service.
 *
 * It owns the session that proves this server alive, and asks for locks on
 * behalf of all sessions (lock.c), which tell it by putting an entry of the lock table
 * into its queue.  One entry stands for any number of sessions that want the
 * same lock.  It also keeps this server in the list of members, and asks for
 * the one lock whose holder is the leader.
 *
 * The service's client library is loaded here and nowhere else, through a
 * provider (src/provider/provider.h); its callbacks run in this process's main
 * thread, but for ra_decisions_stands() and _wake().  They must not throw through the library's
 * frames, so they only copy and note; what they log goes through broker_report.h.
 *
 * When this process ends, so does its session: locks are lost and their
 * holders find out by the epoch.  When it had no chance to say goodbye (the
 * server crashed), its successor ends the old session first, so that
 * nobody has to wait for a timeout.
 *
 * A server in recovery is no member, queues for no leadership and takes no lock.  It may have the
 * same node name as its primary server, whose entries at the service it must leave alone.  So the
 * broker of a standby only watches the list of members, in a session under a name of its own.  When
 * the server has been promoted, the broker ends that session and begins one as the node, as soon
 * as no other member has the name.
 *
 * So does that of any server that is in doubt whether it is the node: see identity.c.
 */
#include "postgres.h"

#include "access/xlog.h"
#include "fmgr.h"
#include "libpq/pqsignal.h"
#include "miscadmin.h"
#include "postmaster/bgworker.h"
#include "postmaster/interrupt.h"
#include "storage/ipc.h"
#include "storage/latch.h"
#include "storage/proc.h"
#include "storage/procsignal.h"
#include "utils/guc.h"
#include "utils/memutils.h"
#include "utils/timestamp.h"

#include "base/compat.h"
#include "base/extension.h"
#include "base/guc.h"
#include "base/installation.h"
#include "cluster/broker/broker.h"
#include "cluster/broker/broker_list.h"
#include "cluster/broker/broker_report.h"
#include "cluster/broker/credentials.h"
#include "cluster/broker/sessionfile.h"
#include "cluster/decision/decision.h"
#include "cluster/decision/decision_list.h"
#include "cluster/decision/register.h"
#include "cluster/lock/fence.h"
#include "cluster/lock/locktable.h"
#include "cluster/member/identity.h"
#include "cluster/member/members.h"
#include "cluster/member/place.h"
#include "cluster/twophase/globalstate.h"
#include "provider/provider.h"
#include "runtime/process.h"

/* the leader's lock; users' keys begin with 't' or 'i' */
#define LEADER_KEY "leader"

/* how long a shutdown may wait for the service */
#define CLOSE_MS 1000

#define MEMBER_INTERVAL_MS 1000

/* as a client and a session need for a round trip of theirs; plus what the kernel adds */
#define LINGER_US 30

/* One request made to the provider.  Belongs to it until it says that it is over. */
typedef struct Request
{
	RaLockEntry *entry;			/* NULL: given up, or the leader's */
	bool		leader;
	RaProviderRequest *handle;
} Request;

static const RaProviderOps *ops;
static RaProvider *provider;
static bool observing;			/* the session is not that of the node */
static uint32 place_mark;		/* ra_place_mark() since we are the node */
static RaPlace step_down_to = RA_PLACE_OURS;	/* else a copy of us is the member */
static int	session_ms;			/* how long a silent session lasts, as the service has decided */
static Request *leader_request;
static bool leading;
static uint64 member_told_at;	/* ra_boottime(); 0: tell them now */

static void broker_exit(int code, Datum arg);
static void begin(void);
static void end_observing(void);
static bool may_be_node(void);
static void open_provider(void);
static void broker_fail(const char *message, const char *hint);
static void set_state(RaBrokerState state, const char *detail);
static void new_epoch(bool session);
static void linger(void);
static void serve_queue(void);
static bool of_use(const RaLockEntry *entry);
static void serve_entry(RaLockEntry *entry);
static void give_up(RaLockEntry *entry);
static bool nobody_wants(RaLockEntry *entry);
static void ask_for_leadership(void);
static void tell_member(void);

static void on_session(void *arg, const char *description, uint64_t generation, int timeout_ms);
static void on_connected(void *arg, bool connected, const char *detail);
static void on_session_lost(void *arg, const char *detail);
static void on_lease(void *arg, int64_t valid_until);
static void on_granted(void *arg, void *owner, uint64_t token, bool waited);
static void on_refused(void *arg, void *owner);
static void on_released(void *arg, void *owner);
static void on_lost(void *arg, void *owner);
static void on_contended(void *arg, void *owner, bool contended);
static void on_members(void *arg, const RaProviderMember *members, int n);
static void on_log(void *arg, RaProviderLevel level, const char *message, const char *hint);

static const RaProviderCallbacks callbacks = {
	.session = on_session,
	.connected = on_connected,
	.session_lost = on_session_lost,
	.lease = on_lease,
	.granted = on_granted,
	.refused = on_refused,
	.released = on_released,
	.lost = on_lost,
	.contended = on_contended,
	.members = on_members,
	.listed = ra_broker_list_add,
	.decided = ra_decisions_answer,
	.stands = ra_decisions_stands,
	.wake = ra_decisions_wake,
	.left = ra_decisions_left,
	.recalled = ra_decision_list_add,
	.log = on_log,
};

void
ra_broker_register(void)
{
	BackgroundWorker worker;

	if (!ra_broker_needed())
		return;
	worker = ra_describe_process("risk_alert broker", "ra_broker_main", InvalidOid);
	worker.bgw_start_time = BgWorkerStart_ConsistentState;
	worker.bgw_restart_time = 5;
	RegisterBackgroundWorker(&worker);
}

/* One process has one service: with locks of Redis, registers have none */
bool
ra_broker_serves_zookeeper(void)
{
	if (ra_lock_provider != RA_LOCK_PROVIDER_LOCAL)
		return ra_lock_provider == RA_LOCK_PROVIDER_ZOOKEEPER;
	return ra_commit_register == RA_REGISTER_ZOOKEEPER;
}

bool
ra_broker_needed(void)
{
	return ra_lock_provider != RA_LOCK_PROVIDER_LOCAL || ra_broker_serves_zookeeper();
}

void
ra_broker_main(Datum main_arg)
{
	static uint32 wait_event = 0;
	WaitEventSet *set = NULL;
	int			set_fd = -1;
	int			position = -1;
	bool		set_writable = false;

	pqsignal(SIGHUP, SignalHandlerForConfigReload);
	/* the default handler would exit from within whatever the library is doing */
	pqsignal(SIGTERM, SignalHandlerForShutdownRequest);
	/* there is no query to cancel */
	pqsignal(SIGINT, PG_SIG_IGN);
	BackgroundWorkerUnblockSignals();

	/* To no database; else pg_stat_activity and pg_terminate_backend() don't know us */
	BackgroundWorkerInitializeConnection(NULL, NULL, 0);

	before_shmem_exit(broker_exit, (Datum) 0);
	ra_cluster->broker_pid = MyProcPid;
	set_state(RA_BROKER_CONNECTING, "the broker has just been started");
	begin();
	ra_cluster->broker_latch = MyLatch;

	for (;;)
	{
		WaitEvent	events[2];
		bool		writable = false;
		int64_t		until = INT64_MAX;
		uint64		boottime;
		long		timeout;
		int			fd;

		ResetLatch(MyLatch);
		if (ShutdownRequestPending)
			proc_exit(1);		/* to be started again, unless at shutdown */
		if (ConfigReloadPending)
		{
			ConfigReloadPending = false;
			ProcessConfigFile(PGC_SIGHUP);
		}
		if (ProcSignalBarrierPending)
			ProcessProcSignalBarrier();
		if (step_down_to != RA_PLACE_OURS)
		{
			/* locks and leadership end with this process; the next one only observes */
			ra_identity_give_way(step_down_to);
			proc_exit(1);
		}
		if (observing && may_be_node())
		{
			end_observing();
			begin();
			/* the new session's descriptor may have the number of the old one */
			if (set)
				FreeWaitEventSet(set);
			set = NULL;
		}

		linger();
		serve_queue();
		ra_broker_list_serve(ops, provider);
		ra_decisions_serve(ops, provider);
		ra_decision_list_serve(ops, provider);
		tell_member();
		ops->process(provider);

		fd = ops->wait_for(provider, &writable, &until);
		if (set == NULL || fd != set_fd)
		{
			if (set)
				FreeWaitEventSet(set);
			set = ra_create_wait_event_set(3, true);
			AddWaitEventToSet(set, WL_LATCH_SET, PGINVALID_SOCKET, MyLatch, NULL);
			AddWaitEventToSet(set, WL_EXIT_ON_PM_DEATH, PGINVALID_SOCKET, NULL, NULL);
			position = -1;
			if (fd >= 0)
				position = AddWaitEventToSet(set,
											 WL_SOCKET_READABLE | (writable ? WL_SOCKET_WRITEABLE : 0),
											 fd, NULL, NULL);
			set_fd = fd;
			set_writable = writable;
		}
		else if (position >= 0 && writable != set_writable)
		{
			ModifyWaitEvent(set, position,
							WL_SOCKET_READABLE | (writable ? WL_SOCKET_WRITEABLE : 0), NULL);
			set_writable = writable;
		}

		timeout = MEMBER_INTERVAL_MS;
		boottime = ra_boottime();
		if (until <= (int64_t) boottime)
			timeout = 0;
		else if (until - (int64_t) boottime < (int64_t) MEMBER_INTERVAL_MS * 1000000)
			timeout = (until - (int64_t) boottime + 999999) / 1000000;
		WaitEventSetWait(set, timeout, events, lengthof(events),
						 ra_wait_event(&wait_event, "RiskAlertBroker"));
	}
}

/*
 * However this process ends, holders must not trust their locks from here on:
 * first the epoch, then the session.
 */
static void
broker_exit(int code, Datum arg)
{
	LWLockReleaseAll();
	ra_cluster->broker_latch = NULL;
	if (pg_atomic_read_u64(&ra_cluster->epoch) & 1)
		new_epoch(false);
	if (provider)
	{
		ops->close(provider, (int64_t) ra_boottime() + (int64_t) CLOSE_MS * 1000000);
		provider = NULL;
		ra_session_file_remove();
	}
	ra_cluster->broker_pid = 0;
	if (ra_cluster->state != RA_BROKER_FAILED)
		set_state(RA_BROKER_STARTING, "the broker has ended");
}

/* A session as what the server is now: a member, or one that isn't, or not yet */
static void
begin(void)
{
	observing = !ra_identity_begin();
	open_provider();
	if (observing)
		return;
	place_mark = ra_place_mark();
	ask_for_leadership();
}

/* While observing: is it time to become the node? */
static bool
may_be_node(void)
{
	if (ra_cluster->state != RA_BROKER_CONNECTED)
		ra_identity_unheard();
	return ra_identity_may_be_node(session_ms);
}

/* The server was promoted, or has moved.  This session has no locks that could be lost. */
static void
end_observing(void)
{
	new_epoch(false);
	ops->close(provider, (int64_t) ra_boottime() + (int64_t) CLOSE_MS * 1000000);
	provider = NULL;
	ra_session_file_remove();

	/* there will be no answer to a list that was asked for: the next session asks again */
	ra_broker_list_forget();
	set_state(RA_BROKER_CONNECTING, "this server has just become the node");
}

/* Entries that an earlier broker served, or that were queued while there was none */
static void
begin_anew(RaLockEntry *entry, void *arg)
{
	entry->state = RA_ENTRY_IDLE;
	entry->request = NULL;
	entry->give_up = false;
	entry->look = false;
	ra_entry_disown(entry);
	if (entry->waiters > 0)
		ra_entry_queue(entry);
	else
		ra_entry_tidy(entry);
}

static void
open_provider(void)
{
	RaProviderConfig config;
	char		error[256];
	char		library[MAXPGPATH];
	char		observer[32];
	const char *name;
	RaProviderEntryPoint entry_point;
	char	   *previous;
	RaLockEntry *entry;

	while ((entry = ra_entry_dequeue()) != NULL)
	{
		LWLock	   *partition = ra_lock_partition(&entry->key);

		LWLockAcquire(partition, LW_EXCLUSIVE);
		entry->queued = false;
		LWLockRelease(partition);
	}
	/* local locks are none of our business */
	if (ra_lock_provider != RA_LOCK_PROVIDER_LOCAL)
		ra_entries_visit(begin_anew, NULL);
	ra_decisions_begin();
	ra_decision_list_begin();

	name = ra_cluster->zookeeper ? "zookeeper" : "redis";
	memset(&config, 0, sizeof(config));
	config.hosts = ra_cluster->zookeeper ? ra_zookeeper_hosts : ra_redis_hosts;
	if (ra_node_name[0] == '\0')
		broker_fail("risk_alert.node_name is not set", NULL);
	if (config.hosts[0] == '\0')
		broker_fail(psprintf("risk_alert.%s_hosts is not set", name), NULL);

	PG_TRY();
	{
		snprintf(library, sizeof(library), "%s/risk_alert_%s", ra_library_directory(), name);
		entry_point = (RaProviderEntryPoint)
			load_external_function(library, RA_PROVIDER_SYMBOL, true, NULL);
		ops = entry_point();
		if (ops->api != RA_PROVIDER_API)
			elog(ERROR, "library \"%s\" is of another version of risk_alert", library);
		ra_coordination_credentials(ops, &config);
		config.generation_seen = ra_generation_seen();
	}
	PG_CATCH();
	{
		ErrorData  *edata;

		MemoryContextSwitchTo(TopMemoryContext);
		edata = CopyErrorData();
		FlushErrorState();
		broker_fail(edata->message, edata->hint);
	}
	PG_END_TRY();

	previous = ra_session_file_read();
	config.cluster = ra_cluster_name;
	/* a name that no two such servers have; the providers copy it */
	snprintf(observer, sizeof(observer), "standby.%08x", ra_global_state->epoch);
	config.node = observing ? observer : ra_node_name;
	config.session_timeout_ms = ra_session_timeout;
	config.session_bytes = (int64) ra_zookeeper_maxbuffer * 1024;
	config.previous_session = previous;
	provider = ops->open(&config, &callbacks, NULL, error, sizeof(error));
	ra_coordination_forget(&config);
	if (provider == NULL)
		broker_fail(error, NULL);
	if (previous)
		pfree(previous);
	set_state(RA_BROKER_CONNECTING, "not connected yet");
}

/* Waiting would not help: tell whoever asks for a lock, and try again with the next process */
static void
broker_fail(const char *message, const char *hint)
{
	set_state(RA_BROKER_FAILED, message);
	ereport(FATAL,
			(errcode(ERRCODE_CONFIG_FILE_ERROR),
			 errmsg("risk_alert broker can't work: %s", message),
			 hint ? errhint("%s", hint) :
			 errhint("Correct the setting, or install what is missing; advisory locks of the cluster are not available meanwhile.")));
}

static void
wake_waiters(RaLockEntry *entry, void *arg)
{
	if (entry->waiters > 0)
		ConditionVariableBroadcast(&entry->changed);
}

static void
set_state(RaBrokerState state, const char *detail)
{
	bool		wake;

	LWLockAcquire(ra_cluster->lock, LW_EXCLUSIVE);
	wake = state != ra_cluster->state;
	if (wake)
		ra_cluster->since = GetCurrentTimestamp();
	ra_cluster->state = state;
	strlcpy(ra_cluster->last_error, detail ? detail : "", sizeof(ra_cluster->last_error));
	LWLockRelease(ra_cluster->lock);

	/* whoever waits may have to give up, or to begin */
	if (wake)
		ra_entries_visit(wake_waiters, NULL);
}

/* Only this process writes the epoch */
static void
new_epoch(bool session)
{
	uint64		epoch = pg_atomic_read_u64(&ra_cluster->epoch);

	/* in this order: the new epoch must not be seen with the old one's lease */
	pg_atomic_write_u64(&ra_cluster->valid_until, 0);
	pg_memory_barrier();
	pg_atomic_write_u64(&ra_cluster->epoch, ((epoch + 1) | 1) + (session ? 0 : 1));
	pg_memory_barrier();
}

/*
 * If all that is to be done is to give up locks that no other node is known to want: a
 * session that locks and unlocks in a loop comes back within this time, and takes its lock again
 * without the service.
 */
static void
linger(void)
{
	bool		urgent = ra_cluster->urgent;

	ra_cluster->urgent = false;
	if (!urgent && ra_entries_queued())
		pg_usleep(LINGER_US);
}

static void
serve_queue(void)
{
	RaLockEntry *entry;

	/* a session that asks just now, as the server has been promoted, is served by the next turn */
	if (observing)
		return;
	while ((entry = ra_entry_dequeue()) != NULL)
	{
		LWLock	   *partition = ra_lock_partition(&entry->key);

		LWLockAcquire(partition, LW_EXCLUSIVE);
		entry->queued = false;
		if (entry->state == RA_ENTRY_HELD && entry->look)
		{
			entry->look = false;
			ops->look(provider, ((Request *) entry->request)->handle);
		}
		if (entry->state == RA_ENTRY_HELD && entry->users == 0 && entry->waiters == 0 &&
			!entry->give_up)
		{
			/* kept for a session that was about to get it: is it still there? */
			LWLockRelease(partition);
			if (nobody_wants(entry))
				continue;
			LWLockAcquire(partition, LW_EXCLUSIVE);
		}
		else
			serve_entry(entry);
		ra_entry_tidy(entry);
		LWLockRelease(partition);
	}
}

/* Under the partition's lock: can what was granted be given to those who wait? */
static bool
of_use(const RaLockEntry *entry)
{
	return (entry->exclusive || !entry->wants_exclusive) &&
		entry->sequence < RA_TOKEN_SEQUENCE_MAX &&
		entry->epoch == pg_atomic_read_u64(&ra_cluster->epoch);
}

/*
 * Under the partition's lock: make what is asked of the service what the
 * sessions need.
 */
static void
serve_entry(RaLockEntry *entry)
{
	if (entry->state == RA_ENTRY_WAITING &&
		(entry->waiters == 0 || (entry->wants_exclusive && !entry->exclusive)))
		give_up(entry);
	if (entry->state == RA_ENTRY_HELD && entry->users == 0 &&
		(entry->give_up || (entry->waiters > 0 && !of_use(entry))))
		give_up(entry);			/* nothing that waiters wait for: it is asked for anew below */
	if (entry->state == RA_ENTRY_IDLE && entry->waiters > 0)
	{
		Request    *request = malloc(sizeof(Request));

		if (request == NULL)
			return;				/* see recheck() */
		request->entry = entry;
		request->leader = false;
		entry->request = request;
		entry->state = RA_ENTRY_WAITING;
		entry->exclusive = entry->wants_exclusive;
		entry->nowait = entry->nowait_waiters == entry->waiters;
		pg_atomic_fetch_add_u64(&ra_cluster->requests, 1);
		request->handle = ops->acquire(provider, request, entry->name.data, entry->name.len,
									   entry->exclusive ? RA_PROVIDER_EXCLUSIVE : RA_PROVIDER_SHARED,
									   entry->nowait);
		if (request->handle == NULL && entry->request == request)
		{
			/* without memory, see recheck() */
			if (errno == ENOSPC)
			{
				entry->no_room++;
				ConditionVariableBroadcast(&entry->changed);
			}
			entry->request = NULL;
			entry->state = RA_ENTRY_IDLE;
			free(request);
		}
	}
}

/*
 * The service may take its time over the release; a new request for the same
 * key can follow at once, as it is queued behind.
 */
static void
give_up(RaLockEntry *entry)
{
	Request    *request = entry->request;

	request->entry = NULL;
	entry->request = NULL;
	entry->state = RA_ENTRY_IDLE;
	entry->give_up = false;
	entry->look = false;
	ops->release(provider, request->handle);
}

/*
 * Is no session there any more that has the local lock, or waits for it?  Then the
 * entry has been given up.  Without the partition's lock: a local lock is taken
 * first.  We look, and don't take the local lock for that, as somebody's try_ function might run into
 * it.  So a session may come just now; it finds the entry given up, and asks anew.
 */
static bool
nobody_wants(RaLockEntry *entry)
{
	LOCKTAG		tag;
	RaLockKey	key = entry->key;
	LWLock	   *partition = ra_lock_partition(&key);

	ra_lock_tag(&tag, &key);
	if (ra_locally_locked(&tag))
		return false;			/* whoever has it will decide */
	LWLockAcquire(partition, LW_EXCLUSIVE);
	/* it can't have gone: it is held, and only we could change that */
	if (entry->state == RA_ENTRY_HELD && entry->users == 0 && entry->waiters == 0)
		give_up(entry);
	ra_entry_tidy(entry);
	LWLockRelease(partition);
	return true;
}

static void
ask_for_leadership(void)
{
	Request    *request = malloc(sizeof(Request));

	if (request == NULL)
		return;
	request->entry = NULL;
	request->leader = true;
	leader_request = request;
	request->handle = ops->acquire(provider, request, LEADER_KEY, strlen(LEADER_KEY),
								   RA_PROVIDER_EXCLUSIVE, false);
	if (request->handle == NULL)
	{
		/* no memory, or no room: with the next report to the members */
		leader_request = NULL;
		free(request);
	}
}

/*
 * Kept for a session that was about to get it, as it seems for a while now; or
 * there was no memory to ask for it
 */
static void
recheck(RaLockEntry *entry, void *arg)
{
	if ((entry->state == RA_ENTRY_HELD && entry->users == 0) ||
		(entry->state == RA_ENTRY_IDLE && entry->waiters > 0))
		ra_entry_queue(entry);
}

/* What other nodes shall know about this one */
static void
tell_member(void)
{
	char		data[RA_MEMBER_DATA];
	uint64		now = ra_boottime();

	if (observing ||
		(member_told_at != 0 && now - member_told_at < (uint64) MEMBER_INTERVAL_MS * 1000000))
		return;
	member_told_at = now;
	ra_entries_visit(recheck, NULL);
	if (leader_request == NULL)
		ask_for_leadership();
	if (leading)
		ra_decisions_sweep(ops, provider);

	ra_member_describe(data, sizeof(data), leading, place_mark);
	ops->set_member(provider, data);
}

/* ---- callbacks: see provider.h */

static void
on_session(void *arg, const char *description, uint64_t generation, int timeout_ms)
{
	MemoryContext context = CurrentMemoryContext;
	char		message[256];

	session_ms = timeout_ms;
	if (!ra_session_file_write(description))
	{
		snprintf(message, sizeof(message), "could not write the session's file: %m");
		ra_broker_report(LOG, message, NULL,
						 "After a crash of this server its locks become free when the session "
						 "expires.");
	}
	if (ra_lock_provider != RA_LOCK_PROVIDER_LOCAL)
		pg_atomic_write_u64(&ra_cluster->generation, generation);
	PG_TRY();
	{
		ra_generation_note(generation);
	}
	PG_CATCH();
	{
		/* the next one that is seen will be noted; time keeps it growing too */
		MemoryContextSwitchTo(context);
		ra_broker_report_caught();
	}
	PG_END_TRY();

	/* a generation that was raised within the session leaves its locks as they are */
	if (pg_atomic_read_u64(&ra_cluster->epoch) & 1)
		return;
	new_epoch(true);
	member_told_at = 0;			/* what it says names the session */

	set_state(RA_BROKER_CONNECTED, NULL);
	snprintf(message, sizeof(message), "session at %s begun, timeout %d ms", ops->name, timeout_ms);
	ra_broker_report(LOG, message, NULL, NULL);
}

static void
on_connected(void *arg, bool connected, const char *detail)
{
	bool		session = pg_atomic_read_u64(&ra_cluster->epoch) & 1;

	ra_identity_unheard();
	if (session)
		set_state(connected ? RA_BROKER_CONNECTED : RA_BROKER_DISCONNECTED, detail);
	else
		set_state(RA_BROKER_CONNECTING, detail);
}

static void
on_session_lost(void *arg, const char *detail)
{
	char		message[512];

	ra_session_file_remove();
	leading = false;
	pg_atomic_fetch_add_u64(&ra_cluster->losses, 1);
	new_epoch(false);
	set_state(RA_BROKER_CONNECTING, detail);
	snprintf(message, sizeof(message), "session at %s lost: %s", ops->name, detail ? detail : "expired");
	ra_broker_report(LOG, message,
		   "Cluster-wide advisory locks held until now are lost; transactions that hold one will fail.", NULL);
}

static void
on_lease(void *arg, int64_t valid_until)
{
	uint64		before = pg_atomic_read_u64(&ra_cluster->valid_until);

	if (!(pg_atomic_read_u64(&ra_cluster->epoch) & 1) || (uint64) valid_until <= before)
		return;
	pg_atomic_write_u64(&ra_cluster->valid_until, (uint64) valid_until);

	/* sessions that found a lease run out wait for it */
	if (before <= ra_boottime())
		ra_entries_visit(wake_waiters, NULL);
}

static void
on_granted(void *arg, void *owner, uint64_t token, bool waited)
{
	Request    *request = owner;
	RaLockEntry *entry = request->entry;
	LWLock	   *partition;
	bool		mine;
	bool		wake;

	if (request->leader)
	{
		leading = true;
		pg_atomic_write_u64(&ra_cluster->leader_epoch, pg_atomic_read_u64(&ra_cluster->epoch));
		member_told_at = 0;
		return;
	}
	if (entry == NULL)
		return;
	partition = ra_lock_partition(&entry->key);

	/* a provider may answer from within acquire(), which serve_entry() calls */
	mine = LWLockHeldByMe(partition);
	if (!mine)
		LWLockAcquire(partition, LW_EXCLUSIVE);
	entry->state = RA_ENTRY_HELD;
	entry->epoch = pg_atomic_read_u64(&ra_cluster->epoch);
	entry->generation = pg_atomic_read_u64(&ra_cluster->generation);
	entry->token = token;
	entry->sequence = 0;
	entry->handovers = 0;
	entry->contended = false;
	entry->waited = waited;
	entry->look = false;
	entry->give_up = entry->waiters == 0;
	wake = !entry->give_up;
	if (entry->give_up)
		ra_entry_queue(entry);
	if (!mine)
		LWLockRelease(partition);

	/*
	 * Not sooner, as who wakes up wants the partition's lock.  The entry is still there: only
	 * this process can make it idle.
	 */
	if (wake)
		ConditionVariableBroadcast(&entry->changed);
}

/* The request is over, other than by the user's wish: the entry is as if never asked for */
static void
request_ended(Request *request, bool refused)
{
	RaLockEntry *entry = request->entry;

	if (request->leader)
	{
		/* asked for again with the next report to the members */
		leader_request = NULL;
		leading = false;
		pg_atomic_write_u64(&ra_cluster->leader_epoch, 0);
	}
	else if (entry)
	{
		LWLock	   *partition = ra_lock_partition(&entry->key);
		bool		mine = LWLockHeldByMe(partition);

		if (!mine)
			LWLockAcquire(partition, LW_EXCLUSIVE);
		entry->request = NULL;
		entry->state = RA_ENTRY_IDLE;
		entry->give_up = false;
		entry->look = false;
		/* if it was lost, its users have it no longer */
		ra_entry_disown(entry);
		if (refused)
			entry->refusals++;
		if (entry->waiters > 0)
		{
			if (entry->waiters > entry->nowait_waiters || !refused)
				ra_entry_queue(entry);
			ConditionVariableBroadcast(&entry->changed);
		}
		if (!mine)
		{
			ra_entry_tidy(entry);
			LWLockRelease(partition);
		}
	}
	free(request);
}

static void
on_refused(void *arg, void *owner)
{
	request_ended(owner, true);
}

static void
on_released(void *arg, void *owner)
{
	request_ended(owner, false);
}

static void
on_lost(void *arg, void *owner)
{
	request_ended(owner, false);
}

static void
on_contended(void *arg, void *owner, bool contended)
{
	Request    *request = owner;
	RaLockEntry *entry = request->entry;
	LWLock	   *partition;
	bool		mine;

	if (entry == NULL)
		return;
	partition = ra_lock_partition(&entry->key);
	mine = LWLockHeldByMe(partition);
	if (!mine)
		LWLockAcquire(partition, LW_EXCLUSIVE);
	entry->contended = contended;
	if (!contended)
	{
		/* readers may have been kept waiting in case it were */
		entry->handovers = 0;
		if (entry->waiters > 0)
			ConditionVariableBroadcast(&entry->changed);
	}
	if (!mine)
		LWLockRelease(partition);
}

static void
on_members(void *arg, const RaProviderMember *members, int n)
{
	bool		taken = false;
	int			i;

	for (i = 0; i < n; i++)
	{
		if (members[i].self || strcmp(members[i].node, ra_node_name) != 0)
			continue;
		taken = true;
		if (!observing && step_down_to == RA_PLACE_OURS)
			step_down_to = ra_member_leaves_us(members[i].data, place_mark);
	}
	if (step_down_to != RA_PLACE_OURS)
	{
		ra_cluster->passive = true;
		SetLatch(MyLatch);
	}
	if (ra_identity_heard(taken))
		SetLatch(MyLatch);		/* for may_be_node() */

	LWLockAcquire(ra_cluster->lock, LW_EXCLUSIVE);
	ra_cluster->nmembers = Min(n, RA_MAX_MEMBERS);
	for (i = 0; i < ra_cluster->nmembers; i++)
	{
		RaMemberSlot *slot = &ra_cluster->members[i];

		strlcpy(slot->name, members[i].node, sizeof(slot->name));
		strlcpy(slot->data, members[i].data, sizeof(slot->data));
		slot->self = members[i].self;
	}
	ra_cluster->members_version++;
	ra_cluster->members_at = GetCurrentTimestamp();
	LWLockRelease(ra_cluster->lock);
}

static void
on_log(void *arg, RaProviderLevel level, const char *message, const char *hint)
{
	ra_broker_report(level == RA_PROVIDER_WARNING ? WARNING :
					 level == RA_PROVIDER_INFO ? LOG : DEBUG1, message, NULL, hint);
	if (level == RA_PROVIDER_WARNING)
	{
		LWLockAcquire(ra_cluster->lock, LW_EXCLUSIVE);
		strlcpy(ra_cluster->last_error, message, sizeof(ra_cluster->last_error));
		LWLockRelease(ra_cluster->lock);
	}
}
