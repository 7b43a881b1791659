/*
 * stepwise.c
 *	  Short-lived processes for the jobs that the worker must not wait for.
 *
 * Comparing customers can take minutes, ending a review runs the triggers of the application's
 * table, and writing a verdict back waits for the source.  So the worker only notices that such a
 * job is due (periodic.c), and starts a process.  That process calls an SQL function in one
 * transaction after another, until the function returns false.  If no process is free, view
 * protection reports the job as overdue.
 *
 * A trigger can hang, catch a cancellation, or end its process.  So an attempt to end a review is
 * recorded beforehand, in a separate transaction, and the process is terminated when the attempt's
 * time is up.  Such a review is then left to a second process, which allows the attempt more time
 * unless it blocks other sessions.
 */
#include "postgres.h"

#include <signal.h>

#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "storage/ipc.h"
#include "utils/builtins.h"
#include "utils/memutils.h"
#include "utils/timeout.h"

#include "runtime/process.h"
#include "worker/jobs/stepwise.h"

#define SLOW_DEADLINES "risk_alert slow review deadlines"

/*
 * Timeout for writing one verdict to a source; the statement at the source times out after 8
 * seconds.
 */
#define WRITE_BACK_MS 10000

static BackgroundWorkerHandle *slow_handle = NULL;

static bool expire_review(bool slow, TimeoutId timer);
static void terminate_self(void);
static bool run_step(const char *query);
static Datum result_column(int column);

void
ra_customers_start(void)
{
	static BackgroundWorkerHandle *handle = NULL;

	(void) ra_start_once("risk_alert customer check", "ra_customers_main", &handle);
}

void
ra_customers_main(Datum main_arg)
{
	ra_job_start(main_arg);
	while (run_step("SELECT risk_alert_internal._next_comparison(true)"))
		CHECK_FOR_INTERRUPTS();
	proc_exit(0);
}

void
ra_write_back_start(void)
{
	static BackgroundWorkerHandle *handle = NULL;

	(void) ra_start_once("risk_alert write-back", "ra_write_back_main", &handle);
}

void
ra_write_back_main(Datum main_arg)
{
	ra_job_start(main_arg);
	do
		enable_timeout_after(STATEMENT_TIMEOUT, WRITE_BACK_MS);
	while (run_step("SELECT risk_alert_internal._write_back_next()"));
	proc_exit(0);
}

void
ra_deadlines_start(void)
{
	static BackgroundWorkerHandle *handle = NULL;

	(void) ra_start_once("risk_alert review deadlines", "ra_deadlines_main", &handle);
}

void
ra_slow_deadlines_start(void)
{
	(void) ra_start_once(SLOW_DEADLINES, "ra_deadlines_main", &slow_handle);
}

bool
ra_slow_deadlines_run(pid_t *pid)
{
	return slow_handle != NULL && GetBackgroundWorkerPid(slow_handle, pid) == BGWH_STARTED;
}

void
ra_deadlines_main(Datum main_arg)
{
	TimeoutId	timer;

	ra_job_start(main_arg);
	timer = RegisterTimeout(USER_TIMEOUT, terminate_self);
	while (expire_review(strcmp(MyBgworkerEntry->bgw_type, SLOW_DEADLINES) == 0, timer))
		CHECK_FOR_INTERRUPTS();
	proc_exit(0);
}

/* Claim a review that is due, and try to end it.  Returns false if there is none. */
static bool
expire_review(bool slow, TimeoutId timer)
{
	Datum		stream_id = 0;
	char	   *event_id = NULL;
	int			seconds = 0;

	ra_job_begin();
	SPI_connect();
	(void) SPI_execute_with_args("SELECT * FROM risk_alert_internal._claim_review($1)", 1,
								 (Oid[]) {BOOLOID}, (Datum[]) {BoolGetDatum(slow)}, NULL, false, 0);
	if (SPI_processed > 0)
	{
		stream_id = result_column(1);
		event_id = MemoryContextStrdup(TopMemoryContext, TextDatumGetCString(result_column(2)));
		seconds = DatumGetInt32(result_column(3));
	}
	SPI_finish();
	ra_job_commit();
	if (event_id == NULL)
		return false;

	/*
	 * The commit is not timed: it runs none of the application's code, but may wait for a standby.
	 */
	ra_job_begin();
	SPI_connect();
	enable_timeout_after(timer, seconds * 1000);
	(void) SPI_execute_with_args("SELECT risk_alert_internal._expire_review($1, $2)", 2,
								 (Oid[]) {INT4OID, TEXTOID},
								 (Datum[]) {stream_id, CStringGetTextDatum(event_id)}, NULL, false, 0);
	disable_timeout(timer, false);
	SPI_finish();
	ra_job_commit();
	pfree(event_id);
	return true;
}

static void
terminate_self(void)
{
	(void) kill(MyProcPid, SIGTERM);
}

/* Run the query in a transaction, and return its result */
static bool
run_step(const char *query)
{
	bool		found;

	ra_job_begin();
	SPI_connect();
	if (SPI_execute(query, false, 1) != SPI_OK_SELECT)
		elog(ERROR, "could not execute %s", query);
	found = DatumGetBool(result_column(1));
	SPI_finish();
	ra_job_commit();
	return found;
}

/* Return a column of the latest query's first row */
static Datum
result_column(int column)
{
	bool		isnull;

	return SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, column, &isnull);
}
