/*
 * periodic.c
 *	  Runs the worker's periodic jobs: circuit breakers, alarms, pruning, and voiding reservations.
 *
 * The jobs are written in SQL, and run in a transaction between two batches.  Circuit breakers
 * are checked whenever rule counters have been written.  Alarms are checked once a minute, because
 * events may have stopped altogether.  An error does not hold up events; the job is retried later.
 */
#include "postgres.h"

#include "access/xact.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "replication/walreceiver.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"

#include "base/guc.h"
#include "capture/bypass/migrations.h"
#include "rules/load/ruleset.h"
#include "runtime/migration.h"
#include "worker/jobs/periodic.h"
#include "worker/jobs/publications.h"
#include "worker/jobs/stepwise.h"
#include "worker/queue/subscriptions.h"
#include "worker/state/extension_lock.h"
#include "worker/stats/statistics.h"

/* Pause before a job is retried after an error */
#define RETRY_MS 10000

#define ALARMS_MS 60000

/* Interval between calls of _migrate(), and the shorter one while a lock keeps it from finishing */
#define MIGRATE_MS 60000
#define MIGRATE_AGAIN_MS 1000

/* Interval between checks for expired records, and pause between two portions of deleting them */
#define PRUNE_MS 60000
#define PRUNE_AGAIN_MS 100

/* Interval between checks of the subscriptions, and the longer one while there are none */
#define FEEDS_MS 1000
#define NO_FEEDS_MS 5000

/* Interval between checks of the subscriptions' publications, if wal_receiver_timeout is off */
#define PUBLICATIONS_MS 30000

/* Interval between checks for customers to compare with the sanctions lists */
#define CUSTOMERS_MS 3000

/* Interval between checks for reviews whose deadlines have passed */
#define DEADLINES_MS 900

/* Interval between checks for expired reservations, and the longer one while there is no gate */
#define GATES_MS 1000
#define NO_GATES_MS 5000

static void expire_reservations(void);
static bool is_due(TimestampTz *next, int pause);
static bool run_job(const char *sql, void (*then) (void));

void
ra_migration_tick(void)
{
	static TimestampTz next = 0;

	if (ra_migration_is_deferred() || !(is_due(&next, MIGRATE_MS) || ra_migration_is_due()))
		return;
	PG_TRY();
	{
		if (run_job("SELECT risk_alert_internal._migrate()", NULL))
			next = TimestampTzPlusMilliseconds(GetCurrentTimestamp(), MIGRATE_AGAIN_MS);
	}
	PG_FINALLY();
	{
		ra_migration_set_due(false);
	}
	PG_END_TRY();
}

void
ra_breaker_tick(void)
{
	static uint64 judged = 0;	/* ra_rules_written() at the latest check */
	static uint64 without = 0;	/* configuration generation in which no rule had a breaker */
	static TimestampTz next = 0;
	uint64		generation = ra_config_generation;
	uint64		written = ra_rules_written();

	if (judged == written || without == generation || !is_due(&next, RETRY_MS))
		return;
	judged = written;
	if (!run_job("SELECT risk_alert_internal._judge_rules()", NULL))
		without = generation;
	next = 0;
}

void
ra_alarm_tick(void)
{
	static TimestampTz next = 0;

	if (is_due(&next, ALARMS_MS))
		(void) run_job("SELECT risk_alert_internal._judge_alarms()", NULL);
}

void
ra_prune_tick(void)
{
	static TimestampTz next = 0;
	static int	retention = 0;

	if (retention != ra_commit_order_retention)
		next = 0;
	retention = ra_commit_order_retention;
	if (is_due(&next, PRUNE_MS) &&
		run_job("SELECT bool_or(more) FROM (VALUES (risk_alert_internal._prune_commit_order()),"
				" (risk_alert_internal._prune_savepoints()),"
				" (risk_alert_internal._prune_kept())) jobs (more)", NULL))
		next = TimestampTzPlusMilliseconds(GetCurrentTimestamp(), PRUNE_AGAIN_MS);
}

void
ra_gates_tick(void)
{
	static TimestampTz next = 0;

	if (is_due(&next, NO_GATES_MS) &&
		run_job("SELECT EXISTS (SELECT FROM risk_alert.stream"
				" WHERE risk_alert_internal._is_gate(relation))", expire_reservations))
		next = TimestampTzPlusMilliseconds(GetCurrentTimestamp(), GATES_MS);
}

static void
expire_reservations(void)
{
	ra_end_reservations("SELECT * FROM risk_alert_internal._expiries()");
}

void
ra_feeds_tick(void)
{
	static TimestampTz next = 0;
	static TimestampTz next_check = 0;
	bool		due;

	if (!is_due(&next, NO_FEEDS_MS) ||
		!run_job("SELECT risk_alert_internal._note_feeds()", ra_subscriptions_void))
		return;
	next = TimestampTzPlusMilliseconds(GetCurrentTimestamp(), FEEDS_MS);
	(void) run_job("SELECT EXISTS (SELECT FROM risk_alert.review WHERE send_at <= now())"
				   " OR EXISTS (SELECT FROM risk_alert.unsent_decision WHERE send_at <= now())",
				   ra_write_back_start);

	/* check the publications as often as an idle subscription pings its source */
	due = is_due(&next_check,
				 wal_receiver_timeout > 0 ? wal_receiver_timeout / 2 : PUBLICATIONS_MS);
	if ((due || ra_subscriptions_stopped() || ra_migrations_awaited()) && !ra_publications_start())
		(void) run_job("SELECT risk_alert_internal._note_source(NULL, false)", NULL);
}

void
ra_customers_tick(void)
{
	static TimestampTz next = 0;

	if (is_due(&next, CUSTOMERS_MS))
		(void) run_job("SELECT risk_alert_internal._next_comparison(false)", ra_customers_start);
}

void
ra_deadlines_tick(void)
{
	static TimestampTz next = 0;
	pid_t		pid;
	char		sql[256];

	if (!is_due(&next, DEADLINES_MS))
		return;

	/*
	 * Terminate the process that retries slow reviews if it blocks other sessions.  A trigger that
	 * hangs may have locked a row that payments need.
	 */
	if (ra_slow_deadlines_run(&pid))
	{
		snprintf(sql, sizeof(sql),
				 "SELECT count(pg_terminate_backend(%1$d)) > 0 FROM pg_locks"
				 " WHERE waitstart < now() - interval '0.5 s' AND %1$d = ANY (pg_blocking_pids(pid))",
				 (int) pid);
		(void) run_job(sql, NULL);
	}
	if (run_job("SELECT EXISTS (SELECT FROM risk_alert.review WHERE due_at <= now())", NULL))
	{
		(void) run_job("SELECT EXISTS (SELECT FROM risk_alert.review"
					   " WHERE due_at <= now() AND unfinished = 0)", ra_deadlines_start);
		(void) run_job("SELECT EXISTS (SELECT FROM risk_alert.review"
					   " WHERE due_at <= now() AND unfinished > 0)", ra_slow_deadlines_start);
	}
	if (run_job("SELECT risk_alert_internal._file_verdicts()", NULL))
		next = 0;
}

/*
 * Has the time *next come?  If so, set it to "pause" milliseconds from now.  A wait longer than the
 * pause means that the clock was set back, and counts as due.
 */
static bool
is_due(TimestampTz *next, int pause)
{
	TimestampTz now = GetCurrentTimestamp();

	if (now < *next && *next <= TimestampTzPlusMilliseconds(now, pause))
		return false;
	*next = TimestampTzPlusMilliseconds(now, pause);
	return true;
}

/*
 * Run a job's query in its own transaction, and return its result, which is false if the job has
 * nothing left to do.  If it is true, call "then" unless that is NULL.
 */
static bool
run_job(const char *sql, void (*then) (void))
{
	bool		any = true;

	SetCurrentStatementStartTimestamp();
	StartTransactionCommand();
	PushActiveSnapshot(GetTransactionSnapshot());
	if (ra_worker_lock_extension())
	{
		bool		isnull;

		SPI_connect();
		if (SPI_execute(sql, false, 1) != SPI_OK_SELECT || SPI_processed != 1)
			elog(ERROR, "could not execute %s", sql);
		any = DatumGetBool(SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1, &isnull));
		if (any && then != NULL)
			then();
		SPI_finish();
	}
	PopActiveSnapshot();
	CommitTransactionCommand();
	return any;
}
