/*
 * risk_alert.c
 *	  Entry of the library: settings, hooks, the launcher.
 *
 * Everything hangs on shared memory, so the library does nothing at all unless
 * it is loaded through shared_preload_libraries; ra_shared stays NULL then, and
 * CREATE EXTENSION says what to do (ra_require_preload()).
 *
 * This file knows all the others and starts them; none of them knows it.
 */
#include "postgres.h"

#include <limits.h>

#include "fmgr.h"
#include "miscadmin.h"
#include "storage/ipc.h"
#include "storage/lwlock.h"
#include "storage/shmem.h"
#include "utils/guc.h"

#include "alerts/hits.h"
#include "backtest/replay/progress.h"
#include "base/guc.h"
#include "base/invalidate.h"
#include "capture/bypass/migrations.h"
#include "capture/bypass/untriggered.h"
#include "capture/history/commit_order.h"
#include "cluster/broker/broker.h"
#include "cluster/decision/decision.h"
#include "cluster/decision/register.h"
#include "cluster/lock/locktable.h"
#include "cluster/member/members.h"
#include "cluster/member/witness.h"
#include "cluster/net/known_names.h"
#include "cluster/node/catchup.h"
#include "cluster/node/nodestat.h"
#include "cluster/node/stale_rules.h"
#include "cluster/recovery/recovery.h"
#include "cluster/twophase/globalstate.h"
#include "convert/files.h"
#include "features/cache/cache.h"
#include "features/define/name_score.h"
#include "features/eval/settings.h"
#include "features/overlay/outdated.h"
#include "features/overlay/running.h"
#include "features/overlay/source_changes.h"
#include "features/overlay/unapplied.h"
#include "features/overlay/unrecorded.h"
#include "features/reference/marks.h"
#include "features/reference/shared_index.h"
#include "features/table/reloaded.h"
#include "hooks.h"
#include "models/shared.h"
#include "rules/load/ruleset.h"
#include "runtime/launcher.h"
#include "runtime/migration.h"
#include "runtime/process.h"
#include "runtime/replication.h"
#include "runtime/shmem.h"
#include "runtime/warm_start.h"
#include "scale/area.h"
#include "scale/origin/exchange.h"
#include "scale/scale.h"
#include "screen/after_row.h"
#include "screen/refusal/refused.h"
#include "screen/row/statements.h"
#include "screen/stats/counters.h"
#include "screen/stats/stalls.h"
#include "worker/attempts.h"
#include "worker/protection/inspector.h"
#include "worker/queue/subscriptions.h"

PG_MODULE_MAGIC;

/* settings, see define_settings() */
static bool preload_transliteration = true;
static bool require_approval = false;	/* SQL asks for it */
bool		ra_allow_superuser_rules = false;
bool		ra_backtest_by_time = false;
int			ra_backtest_memory = 1024 * 1024;
bool		ra_backtest_present_lists = false;
int			ra_batch_size = 10000;
bool		ra_debug_backtest_by_row = false;
int			ra_debug_fold_events = 0;
int			ra_catch_up_timeout = 300;
int			ra_stale_rules_grace = 60;
char	   *ra_cluster_name = "risk_alert";
int			ra_commit_order_retention = 90 * 24 * 60;
static int	commit_order_size = 1024;	/* read by _prune_commit_order() */
int			ra_commit_register = RA_REGISTER_LOCAL;
int			ra_commit_timeout = 30000;
char	   *ra_coordination_password_file = "";
bool		ra_coordination_tls = false;
char	   *ra_coordination_tls_ca_file = "";
char	   *ra_coordination_tls_cert_file = "";
char	   *ra_coordination_tls_key_file = "";
char	   *ra_coordination_tls_key_password_file = "";
char	   *ra_debug_stop_at = "";
bool		ra_debug_stop_points = false;
int			ra_feature_memory = 128 * 1024;
int			ra_reference_memory = 256 * 1024;
bool		ra_filter_publications = true;
int			ra_lock_cohort_limit = 32;
int			ra_lock_provider = RA_LOCK_PROVIDER_LOCAL;
int			ra_max_locks = 8192;
char	   *ra_node_name = "";
int			ra_node_timeout = 5000;
char	   *ra_paxos_acceptors = "";
bool		ra_paxos_readmit = false;
int			ra_prepared_warning = 300;
int			ra_protection_delay = 5000;
int			ra_queue_rotate_size = 64 * 1024;
int			ra_recovery_interval = 5000;
char	   *ra_redis_hosts = "";
int			ra_decision_retention = 3600;
int			ra_register_retention = 86400;
int			ra_rule_error_limit = 100;
int			ra_rule_timeout = 100;
int			ra_session_timeout = 10000;
int			ra_startup_wait = 10000;
bool		ra_update_at_start = true;
bool		ra_use_server_internals = true;
bool		ra_warm_cache = true;
int			ra_window_check_interval = 10000;
int			ra_workers = 2;
char	   *ra_zookeeper_hosts = "";
int			ra_zookeeper_maxbuffer = 1024;

static bool passive_unused = false; /* ra_show_passive() tells the value */

static const struct config_enum_entry lock_providers[] = {
	{"local", RA_LOCK_PROVIDER_LOCAL, false},
	{"zookeeper", RA_LOCK_PROVIDER_ZOOKEEPER, false},
	{"redis", RA_LOCK_PROVIDER_REDIS, false},
	{NULL, 0, false}
};

static const struct config_enum_entry commit_registers[] = {
	{"local", RA_REGISTER_LOCAL, false},
	{"zookeeper", RA_REGISTER_ZOOKEEPER, false},
	{"paxos", RA_REGISTER_PAXOS, false},
	{NULL, 0, false}
};

static const RaWorkerDuties shadow_duties = {
	.tick = ra_attempts_tick,
	.everyone = true
};

static const RaWorkerDuties screen_duties = {
	.tick = ra_refused_write,
	.everyone = true,
	.next = &shadow_duties
};

static const RaWorkerDuties census_duties = {
	.tick = ra_owner_census_tick,
	.next = &screen_duties
};

static const RaWorkerDuties citus_duties = {
	.tick = ra_citus_tick,
	.next = &census_duties
};

static const RaWorkerDuties cluster_duties = {
	.hold = ra_catch_up_hold,
	.tick = ra_recovery_tick,
	.leave = ra_recovery_leave,
	.next = &citus_duties
};

static shmem_request_hook_type prev_shmem_request = NULL;
static shmem_startup_hook_type prev_shmem_startup = NULL;

void		_PG_init(void);

static long launcher_duties(bool all_started);
static void define_settings(void);
static bool check_name(const char *value);
static bool check_cluster_name(char **newval, void **extra, GucSource source);
static bool check_node_name(char **newval, void **extra, GucSource source);
static void shmem_request(void);
static void shmem_startup(void);

void
_PG_init(void)
{
	ra_hooks_init(process_shared_preload_libraries_in_progress);
	ra_reference_clearing_hook = ra_skip_cleared;
	ra_gather_hook = ra_gather;
	ra_ask_owners_hook = ra_ask_owners;
	ra_send_changes_hook = ra_exchange_release;
	ra_reserve_prepared_hook = ra_reserve_prepared;
	ra_owner_hooks = &ra_consult_hooks;
	ra_stale_period_hook = ra_stale_period;
	if (!process_shared_preload_libraries_in_progress)
		return;

	ra_node_name = ra_default_node_name();
	define_settings();
	if (preload_transliteration)
		ra_names_preload();

	prev_shmem_request = shmem_request_hook;
	shmem_request_hook = shmem_request;
	prev_shmem_startup = shmem_startup_hook;
	shmem_startup_hook = shmem_startup;
	ra_settings_init();
	ra_invalidate_init();
	ra_untriggered_init();
	ra_replication_init();
	ra_subscriptions_init();
	ra_screen_note_init();
	ra_statements_init();
	ra_reloaded_init();
	ra_refused_written_hook = ra_attempts_apply;
	ra_worker_duties = &cluster_duties;
	ra_launcher_duty = launcher_duties;

	/* pg_upgrade runs both servers: nothing may be processed meanwhile */
	if (!IsBinaryUpgrade)
	{
		ra_launcher_register();
		ra_broker_register();
	}
}

/* What the launcher does besides starting workers; see RaLauncherDuty */
static long
launcher_duties(bool all_started)
{
	long		witness_ms = ra_witness_judge(all_started);
	long		inspectors_ms = ra_inspectors_start();

	return Min(witness_ms, inspectors_ms);
}

/*
 * All settings, sorted by name.  Those that decide about scores are not
 * settable in a session: the worker and all sessions must agree.
 */
/* Assign hook of what decides which rules can be used */
static void
look_at_rules(bool value, void *extra)
{
	ra_config_generation++;
}

static void
define_settings(void)
{
	DefineCustomBoolVariable("risk_alert.allow_superuser_rules",
							 "Allows rules and features owned by superusers to call functions of "
							 "other roles.",
							 "These functions run with superuser privileges, so their owners can "
							 "act as superusers. Leave this off unless all owners are trusted.",
							 &ra_allow_superuser_rules,
							 false,
							 PGC_SIGHUP, 0,
							 NULL, look_at_rules, NULL);

	DefineCustomBoolVariable("risk_alert.backtest_by_time",
							 "Makes backtests treat late rows as if they had arrived at their "
							 "event times.",
							 "When off, an event is scored without the rows that arrived after it.",
							 &ra_backtest_by_time,
							 false,
							 PGC_USERSET, 0,
							 NULL, NULL, NULL);

	DefineCustomIntVariable("risk_alert.backtest_memory",
							"Sets the most memory that each process of a backtest may use for "
							"windows and rows.",
							"The rest goes to temporary files. One entity's window must fit in "
							"half of it.",
							&ra_backtest_memory,
							1024 * 1024, 1024, MAX_KILOBYTES,
							PGC_USERSET, GUC_UNIT_KB,
							NULL, NULL, NULL);

	DefineCustomBoolVariable("risk_alert.backtest_present_lists",
							 "Makes backtests use the current contents of lists.",
							 "When off, a value counts as listed only from the time when it was "
							 "added.",
							 &ra_backtest_present_lists,
							 false,
							 PGC_USERSET, 0,
							 NULL, NULL, NULL);

	DefineCustomIntVariable("risk_alert.batch_size",
							"Sets the number of events that a worker aims to process in one "
							"transaction.",
							"Larger batches raise the throughput during a backlog, but their "
							"alerts become visible later.",
							&ra_batch_size,
							10000, 1, 1000000,
							PGC_SIGHUP, 0,
							NULL, NULL, NULL);

	DefineCustomIntVariable("risk_alert.catch_up_timeout",
							"Sets how long scoring waits for this node to fetch publications that "
							"it has missed.",
							"After this time, events are scored with the node's current rules and "
							"lists. 0 waits indefinitely.",
							&ra_catch_up_timeout,
							300, 0, INT_MAX / 1000,
							PGC_SIGHUP, GUC_UNIT_S,
							NULL, NULL, NULL);

	DefineCustomStringVariable("risk_alert.cluster_name",
							   "Sets the name of the cluster that this node belongs to.",
							   "It must be the same on all nodes. The cluster's shared state is "
							   "stored under this name.",
							   &ra_cluster_name,
							   "risk_alert",
							   PGC_POSTMASTER, 0,
							   check_cluster_name, NULL, NULL);

	DefineCustomIntVariable("risk_alert.commit_order_retention",
							"Sets how long the order of concurrent commits is kept for backtests.",
							"Backtests of earlier rows order them by transaction ID, and warn. 0 "
							"records nothing, and -1 keeps the records forever.",
							&ra_commit_order_retention,
							90 * 24 * 60, -1, 100 * 366 * 24 * 60,
							PGC_SIGHUP, GUC_UNIT_MIN,
							NULL, NULL, NULL);

	DefineCustomIntVariable("risk_alert.commit_order_size",
							"Sets how much of the order of concurrent commits is kept.",
							"Beyond this size, the oldest records are deleted before "
							"risk_alert.commit_order_retention is over, unless that is -1.",
							&commit_order_size,
							1024, 1, INT_MAX,
							PGC_SIGHUP, GUC_UNIT_MB,
							NULL, NULL, NULL);

	DefineCustomEnumVariable("risk_alert.commit_register",
							 "Sets where the commit decision of a global transaction is stored.",
							 "With local, the coordinator stores it, and other nodes wait while "
							 "the coordinator is down. With zookeeper or paxos, surviving nodes "
							 "can read it without the coordinator.",
							 &ra_commit_register,
							 RA_REGISTER_LOCAL, commit_registers,
							 PGC_USERSET, 0,
							 NULL, NULL, NULL);

	DefineCustomIntVariable("risk_alert.commit_timeout",
							"Sets how long the nodes of a global transaction may take to prepare "
							"it.",
							"A transaction that takes longer is rolled back. Other nodes leave a "
							"prepared transaction to its coordinator for this long.",
							&ra_commit_timeout,
							30000, 100, 3600000,
							PGC_SIGHUP, GUC_UNIT_MS,
							NULL, NULL, NULL);

	DefineCustomStringVariable("risk_alert.coordination_password_file",
							   "Sets the file that holds user:password for the coordination "
							   "service.",
							   "The file has one line and must not be readable by other users. It "
							   "is read when the broker starts. Leave this empty if the service "
							   "requires no password.",
							   &ra_coordination_password_file,
							   "",
							   PGC_SIGHUP, GUC_SUPERUSER_ONLY,
							   NULL, NULL, NULL);

	DefineCustomBoolVariable("risk_alert.coordination_tls",
							 "Encrypts the connection to the coordination service.",
							 "The broker does not connect if the client library lacks TLS support. "
							 "This setting and the TLS file names are read when the broker starts.",
							 &ra_coordination_tls,
							 false,
							 PGC_SIGHUP, 0,
							 NULL, NULL, NULL);

	DefineCustomStringVariable("risk_alert.coordination_tls_ca_file",
							   "Sets the file of CA certificates used to verify the coordination "
							   "service.",
							   "Only these certificates are trusted; the system's trust store is "
							   "not used.",
							   &ra_coordination_tls_ca_file,
							   "",
							   PGC_SIGHUP, GUC_SUPERUSER_ONLY,
							   NULL, NULL, NULL);

	DefineCustomStringVariable("risk_alert.coordination_tls_cert_file",
							   "Sets this node's client certificate file for the coordination "
							   "service.",
							   "The ZooKeeper client library requires one. Leave this empty if "
							   "Redis requires no client certificate.",
							   &ra_coordination_tls_cert_file,
							   "",
							   PGC_SIGHUP, GUC_SUPERUSER_ONLY,
							   NULL, NULL, NULL);

	DefineCustomStringVariable("risk_alert.coordination_tls_key_file",
							   "Sets the private key file for coordination_tls_cert_file.",
							   "The file must not be readable by other users.",
							   &ra_coordination_tls_key_file,
							   "",
							   PGC_SIGHUP, GUC_SUPERUSER_ONLY,
							   NULL, NULL, NULL);

	DefineCustomStringVariable("risk_alert.coordination_tls_key_password_file",
							   "Sets the file that holds the password of "
							   "coordination_tls_key_file.",
							   "The file has one line and must not be readable by other users. "
							   "Leave this empty if the key is not encrypted.",
							   &ra_coordination_tls_key_password_file,
							   "",
							   PGC_SIGHUP, GUC_SUPERUSER_ONLY,
							   NULL, NULL, NULL);

	DefineCustomBoolVariable("risk_alert.debug_backtest_by_row",
							 "For tests: backtests compute no feature by column, and "
							 "evaluate every rule.",
							 NULL,
							 &ra_debug_backtest_by_row,
							 false,
							 PGC_USERSET, GUC_NO_SHOW_ALL | GUC_NOT_IN_SAMPLE,
							 NULL, NULL, NULL);

	DefineCustomIntVariable("risk_alert.debug_fold_events",
							"For tests: windows of so many events keep aggregates of the older half.",
							"Even if features need each event.  0: as usual.",
							&ra_debug_fold_events,
							0, 0, INT_MAX,
							PGC_SIGHUP, GUC_NO_SHOW_ALL | GUC_NOT_IN_SAMPLE,
							NULL, NULL, NULL);

	DefineCustomStringVariable("risk_alert.debug_stop_at",
							   "For tests: stops the commit of a global transaction at the step of that name.",
							   "While file risk_alert.stop is in the data directory.",
							   &ra_debug_stop_at,
							   "",
							   PGC_SUSET, GUC_NO_SHOW_ALL | GUC_NOT_IN_SAMPLE | GUC_DISALLOW_IN_FILE,
							   NULL, NULL, NULL);

	DefineCustomBoolVariable("risk_alert.debug_stop_points",
							 "For tests: lets files in the data directory stop background processes.",
							 NULL,
							 &ra_debug_stop_points,
							 false,
							 PGC_POSTMASTER, GUC_NO_SHOW_ALL | GUC_NOT_IN_SAMPLE,
							 NULL, NULL, NULL);

	DefineCustomIntVariable("risk_alert.decision_retention",
							"Sets how long the decision to commit a global transaction is kept "
							"after all its branches are finished.",
							"The local and zookeeper registers keep it for nodes that are restored "
							"from a backup. An operator must resolve a branch that has been "
							"prepared for longer and has no known decision. Use the same value on "
							"all nodes.",
							&ra_decision_retention,
							3600, 1, 30 * 86400,
							PGC_SIGHUP, GUC_UNIT_S,
							NULL, NULL, NULL);

	DefineCustomIntVariable("risk_alert.feature_memory",
							"Sets the amount of shared memory for the windows of recently active "
							"entities.",
							"Windows that do not fit are rebuilt from the watched table on demand. "
							"A low value slows scoring down but does not change results.",
							&ra_feature_memory,
							128 * 1024, 1024, MAX_KILOBYTES,
							PGC_POSTMASTER, GUC_UNIT_KB,
							NULL, NULL, NULL);

	DefineCustomBoolVariable("risk_alert.filter_publications",
							 "Leaves the tables of risk_alert out of publications FOR ALL TABLES.",
							 "In databases that have the extension, logical replication "
							 "connections then use a wrapper around the output plugin pgoutput. "
							 "When off, subscribers get these tables and must have them. A "
							 "connection reads the setting when it starts.",
							 &ra_filter_publications,
							 true,
							 PGC_SUSET, 0,
							 NULL, NULL, NULL);

	DefineCustomIntVariable("risk_alert.lock_cohort_limit",
							"Sets how many consecutive times a node may pass a lock between its "
							"own sessions while other nodes wait.",
							"Passing a lock locally saves a round trip to the coordination "
							"service. 0 releases the lock to the service every time.",
							&ra_lock_cohort_limit,
							32, 0, 10000,
							PGC_SIGHUP, 0,
							NULL, NULL, NULL);

	DefineCustomEnumVariable("risk_alert.lock_provider",
							 "Selects the provider of cluster-wide advisory locks.",
							 "Use local for a single node without a coordination service. With "
							 "zookeeper or redis, all nodes must use the same service.",
							 &ra_lock_provider,
							 RA_LOCK_PROVIDER_LOCAL, lock_providers,
							 PGC_POSTMASTER, 0,
							 NULL, NULL, NULL);

	DefineCustomIntVariable("risk_alert.max_locks",
							"Sets the maximum number of distinct cluster-wide advisory locks in "
							"use on this server.",
							"Each takes about 600 bytes of shared memory.",
							&ra_max_locks,
							8192, 16, 10000000,
							PGC_POSTMASTER, 0,
							NULL, NULL, NULL);

	DefineCustomStringVariable("risk_alert.node_name",
							   "Sets this node's name in the cluster.",
							   "The name must be unique, and must match the foreign server that "
							   "represents this node on the other nodes. Leave this empty if the "
							   "server is not part of a cluster.",
							   &ra_node_name,
							   ra_node_name,
							   PGC_POSTMASTER, 0,
							   check_node_name, NULL, NULL);

	DefineCustomIntVariable("risk_alert.node_timeout",
							"Sets how long scoring waits for the rows of another node.",
							"After this time, features are computed without that node's rows, "
							"and are marked as incomplete. Screens wait for a fifth of it.",
							&ra_node_timeout,
							5000, 100, 3600000,
							PGC_SIGHUP, GUC_UNIT_MS,
							NULL, NULL, NULL);

	/* a setting, since any role in any database can ask for it: see cluster/net/greeting.c */
	DefineCustomBoolVariable("risk_alert.passive",
							 "Shows whether this server is excluded from the cluster.",
							 "It is on if another server is, or may be, active under the same node "
							 "name.",
							 &passive_unused,
							 false,
							 PGC_INTERNAL,
							 GUC_NO_SHOW_ALL | GUC_NOT_IN_SAMPLE | GUC_DISALLOW_IN_FILE,
							 NULL, NULL, ra_show_passive);

	DefineCustomStringVariable("risk_alert.paxos_acceptors",
							   "Sets the nodes whose majority decides run_once() and, with "
							   "commit_register paxos, global transactions.",
							   "This is a comma-separated list that must be the same on all nodes; "
							   "3 or 5 acceptors are enough. An empty list means all nodes. After "
							   "a change, run risk_alert.paxos_admit() on each.",
							   &ra_paxos_acceptors,
							   "",
							   PGC_SIGHUP, 0,
							   NULL, NULL, NULL);

	DefineCustomBoolVariable("risk_alert.paxos_readmit",
							 "Lets a promoted standby take over its primary's Paxos vote "
							 "automatically.",
							 "Turn this on only if failover guarantees that the old primary has "
							 "stopped, as Patroni does. Otherwise run risk_alert.paxos_admit().",
							 &ra_paxos_readmit,
							 false,
							 PGC_SIGHUP, 0,
							 NULL, NULL, NULL);

	DefineCustomBoolVariable("risk_alert.preload_transliteration",
							 "Loads the rules that transliterate names when the server starts.",
							 "When off, the first name in another script delays each session, by "
							 "a tenth of a second or more for Chinese.",
							 &preload_transliteration,
							 true,
							 PGC_POSTMASTER, 0,
							 NULL, NULL, NULL);

	DefineCustomIntVariable("risk_alert.prepared_warning",
							"Sets how long a branch may be prepared before check_setup() and the "
							"log warn of it.",
							"Until it is finished, a prepared branch holds its locks and keeps "
							"VACUUM from removing rows.",
							&ra_prepared_warning,
							300, 1, INT_MAX,
							PGC_SIGHUP, GUC_UNIT_S,
							NULL, NULL, NULL);

	DefineCustomIntVariable("risk_alert.protection_delay",
							"Sets how long a stream may be degraded or off before an alert is "
							"raised.",
							"The alert is resolved when the stream has been protecting for as long. "
							"0 disables these alerts, but not the view protection.",
							&ra_protection_delay,
							5000, 0, 86400000,
							PGC_SIGHUP, GUC_UNIT_MS,
							NULL, NULL, NULL);

	DefineCustomIntVariable("risk_alert.queue_rotate_size",
							"Sets the size at which the event queue switches to its next table.",
							"The previous table is truncated later. Larger values use more disk "
							"space; smaller values cause more frequent truncation.",
							&ra_queue_rotate_size,
							64 * 1024, 64, MAX_KILOBYTES,
							PGC_SIGHUP, GUC_UNIT_KB,
							NULL, NULL, NULL);

	DefineCustomIntVariable("risk_alert.recovery_interval",
							"Sets how often a node looks for abandoned branches of global "
							"transactions.",
							"A shorter interval releases their locks sooner.",
							&ra_recovery_interval,
							5000, 100, 3600000,
							PGC_SIGHUP, GUC_UNIT_MS,
							NULL, NULL, NULL);

	DefineCustomStringVariable("risk_alert.redis_hosts",
							   "Sets the Redis servers, as a comma-separated list of host:port.",
							   "It is read when the broker starts.",
							   &ra_redis_hosts,
							   "",
							   PGC_SIGHUP, 0,
							   NULL, NULL, NULL);

	DefineCustomIntVariable("risk_alert.register_retention",
							"Sets how long the zookeeper and paxos registers keep the outcome of a "
							"finished global transaction.",
							"It must exceed the time that any transaction takes to be decided. "
							"Otherwise a delayed commit could be accepted after the record of its "
							"abort has been removed.",
							&ra_register_retention,
							86400, 7200, 30 * 86400,
							PGC_SIGHUP, GUC_UNIT_S,
							NULL, NULL, NULL);

	DefineCustomIntVariable("risk_alert.reference_memory",
							"Sets the maximum memory for an index or a copy of a referenced table.",
							"It limits each index that the server keeps in memory, such as that "
							"of a list of names. A backtest's copy may use a sixteenth of it.",
							&ra_reference_memory,
							256 * 1024, 0, MAX_KILOBYTES,
							PGC_SUSET, GUC_UNIT_KB,
							NULL, NULL, NULL);

	DefineCustomBoolVariable("risk_alert.require_approval",
							 "Requires a second role to approve changes of active rules.",
							 "Set it with ALTER DATABASE, so that it also holds after a failover.",
							 &require_approval,
							 false,
							 PGC_SUSET, 0,
							 NULL, NULL, NULL);

	DefineCustomIntVariable("risk_alert.rule_error_limit",
							"Sets the number of consecutive failures after which a rule that "
							"takes too long is suspended.",
							"A suspended rule is unknown until it is altered. 0 disables "
							"suspension, so a rule that always times out slows down every event.",
							&ra_rule_error_limit,
							100, 0, INT_MAX,
							PGC_SIGHUP, 0,
							NULL, NULL, NULL);

	DefineCustomIntVariable("risk_alert.rule_timeout",
							"Sets the CPU time that a rule may take for one event.",
							"A rule that exceeds it fails for that event. Later events wait while "
							"the rule runs. 0 disables the limit.",
							&ra_rule_timeout,
							100, 0, INT_MAX,
							PGC_SIGHUP, GUC_UNIT_MS,
							NULL, NULL, NULL);

	DefineCustomIntVariable("risk_alert.session_timeout",
							"Sets how long the coordination service waits for an unresponsive node "
							"before releasing its locks.",
							"ZooKeeper may adjust the value to between 2 and 20 of its ticks. It "
							"is read when the broker starts.",
							&ra_session_timeout,
							10000, 100, 3600000,
							PGC_SIGHUP, GUC_UNIT_MS,
							NULL, NULL, NULL);

	DefineCustomIntVariable("risk_alert.stale_rules_grace",
							"Sets how long screens go on deciding while this node may lack "
							"published rules or lists.",
							"After this time, each screen's option on_failure applies to all rows. "
							"-1 never applies it.",
							&ra_stale_rules_grace,
							60, -1, INT_MAX / 1000,
							PGC_SIGHUP, GUC_UNIT_S,
							NULL, NULL, NULL);

	DefineCustomIntVariable("risk_alert.startup_wait",
							"Sets how long the first connections after a restart may wait for "
							"large windows to be loaded.",
							"It applies only to databases whose screens have such windows. With 0, "
							"the first payments read them from the table, and may time out.",
							&ra_startup_wait,
							10000, 0, 50000,
							PGC_SIGHUP, GUC_UNIT_MS,
							NULL, NULL, NULL);

	DefineCustomBoolVariable("risk_alert.update_at_start",
							 "Updates the extension when the server starts with a newer library.",
							 "New connections wait for that, for up to a minute. When off, screens "
							 "cannot score until a superuser has run ALTER EXTENSION.",
							 &ra_update_at_start,
							 true,
							 PGC_SIGHUP, 0,
							 NULL, NULL, NULL);

	DefineCustomBoolVariable("risk_alert.use_server_internals",
							 "Enables the code that depends on internals of PostgreSQL.",
							 "Turn it off only to diagnose a fault. Results stay the same, but "
							 "windows are read more slowly, screens add serialization failures "
							 "to SERIALIZABLE transactions, and a cancel can be lost if it arrives "
							 "while a row is past its screen's timeout.",
							 &ra_use_server_internals,
							 true,
							 PGC_SUSET, 0,
							 NULL, NULL, NULL);

	DefineCustomBoolVariable("risk_alert.warm_cache",
							 "Loads the windows of all recently active entities of screened "
							 "streams in the background.",
							 "The worker does so after a restart and after features have changed, "
							 "until feature_memory is two thirds full. When off, it loads only "
							 "large windows, and an entity's first row reads the others.",
							 &ra_warm_cache,
							 true,
							 PGC_SIGHUP, 0,
							 NULL, NULL, NULL);

	DefineCustomIntVariable("risk_alert.window_check_interval",
							"Sets how often the worker compares a window in memory with the table.",
							"Checks run only while the worker is idle. 0 disables them.",
							&ra_window_check_interval,
							10000, 0, 86400000,
							PGC_SIGHUP, GUC_UNIT_MS,
							NULL, NULL, NULL);

	DefineCustomIntVariable("risk_alert.workers",
							"Sets the number of workers that share the streams of a database.",
							"A busy worker delays only its own streams. Each counts against "
							"max_worker_processes; if too few slots are free, fewer workers serve "
							"all streams.",
							&ra_workers,
							2, 1, RA_MAX_WORKERS,
							PGC_SIGHUP, 0,
							NULL, NULL, NULL);

	DefineCustomStringVariable("risk_alert.zookeeper_hosts",
							   "Sets the ZooKeeper servers, as a comma-separated list of "
							   "host:port.",
							   "An optional /path after the last server is the root of all "
							   "entries. The setting is read when the broker starts.",
							   &ra_zookeeper_hosts,
							   "",
							   PGC_SIGHUP, 0,
							   NULL, NULL, NULL);

	DefineCustomIntVariable("risk_alert.zookeeper_maxbuffer",
							"Declares the jute.maxbuffer value of the ZooKeeper servers.",
							"It limits how many locks this server can hold. If it exceeds the "
							"smallest value among the ZooKeeper servers, the end of this server's "
							"session can make ZooKeeper permanently unavailable. It is read when "
							"the broker starts.",
							&ra_zookeeper_maxbuffer,
							1024, 64, 1024 * 1024,
							PGC_SIGHUP, GUC_UNIT_KB,
							NULL, NULL, NULL);

	MarkGUCPrefixReserved("risk_alert");
}

/* Such names can be part of a path in any coordination service */
static bool
check_name(const char *value)
{
	if (strlen(value) < NAMEDATALEN &&
		strspn(value, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_.-") == strlen(value))
		return true;
	GUC_check_errdetail("Names have up to %d characters, which are letters and digits of ASCII, \"_\", \".\" and \"-\".",
						NAMEDATALEN - 1);
	return false;
}

static bool
check_cluster_name(char **newval, void **extra, GucSource source)
{
	if ((*newval)[0] == '\0')
	{
		GUC_check_errdetail("The name of a cluster is not empty.");
		return false;
	}
	return check_name(*newval);
}

static bool
check_node_name(char **newval, void **extra, GucSource source)
{
	return check_name(*newval);
}

/* The fixed areas of shared memory, in the order in which they are initialized */
static const RaShmemArea *const areas[] = {
	&ra_main_shmem, &ra_warm_start_shmem, &ra_migration_shmem, &ra_commit_order_shmem,
	&ra_cache_shmem, &ra_reference_shmem, &ra_shared_index_shmem,
	&ra_recent_shmem, &ra_running_shmem, &ra_source_shmem, &ra_outdated_shmem, &ra_unrecorded_shmem,
	&ra_model_shmem, &ra_counters_shmem, &ra_stalls_shmem, &ra_refused_shmem,
	&ra_progress_shmem, &ra_subscriptions_shmem,
	&ra_migrations_shmem,
	&ra_locktable_shmem, &ra_decisions_shmem, &ra_nodestat_shmem, &ra_global_shmem,
	&ra_known_names_shmem, &ra_area_shmem, &ra_exchange_shmem
};

static Size
area_size(const RaShmemArea *area)
{
	return area->compute_size != NULL ? area->compute_size() : area->size;
}

static void
shmem_request(void)
{
	if (prev_shmem_request)
		prev_shmem_request();
	for (int i = 0; i < lengthof(areas); i++)
	{
		RequestAddinShmemSpace(CACHELINEALIGN(area_size(areas[i])));
		if (areas[i]->hash_size != NULL)
			RequestAddinShmemSpace(areas[i]->hash_size());
		if (areas[i]->tranche != NULL)
			RequestNamedLWLockTranche(areas[i]->tranche, areas[i]->nlocks);
	}
}

static void
shmem_startup(void)
{
	if (prev_shmem_startup)
		prev_shmem_startup();
	ra_convert_server_files();
	LWLockAcquire(AddinShmemInitLock, LW_EXCLUSIVE);
	for (int i = 0; i < lengthof(areas); i++)
	{
		const RaShmemArea *area = areas[i];
		bool		found;
		void	   *memory = ShmemInitStruct(area->name, area_size(area), &found);

		Assert(!found);
		area->init(memory, area->tranche != NULL ? GetNamedLWLockTranche(area->tranche) : NULL);
	}
	LWLockRelease(AddinShmemInitLock);
}
