/*
 * stepwise.c
 *	  Short-lived processes for the jobs that the worker must not wait for.
 *
 * Comparing customers can take minutes, and ending a review runs the triggers of the application's
 * table.  So the worker only notices that such a job is due (periodic.c), and starts a process.
 * That calls an SQL function in one transaction after another, until it returns false.  If no
 * process is free, view protection reports the job as overdue.
 */
#include "postgres.h"

#include "executor/spi.h"
#include "miscadmin.h"
#include "storage/ipc.h"

#include "runtime/process.h"
#include "worker/jobs/stepwise.h"

static void run_steps(Datum database, const char *query);
static bool run_step(const char *query);

void
ra_customers_start(void)
{
	static BackgroundWorkerHandle *handle = NULL;

	(void) ra_start_once("risk_alert customer check", "ra_customers_main", &handle);
}

void
ra_customers_main(Datum main_arg)
{
	run_steps(main_arg, "SELECT risk_alert_internal._next_comparison(true)");
}

void
ra_deadlines_start(void)
{
	static BackgroundWorkerHandle *handle = NULL;

	(void) ra_start_once("risk_alert review deadlines", "ra_deadlines_main", &handle);
}

void
ra_deadlines_main(Datum main_arg)
{
	run_steps(main_arg, "SELECT risk_alert_internal._expire_review()");
}

/* The whole life of such a process */
static void
run_steps(Datum database, const char *query)
{
	ra_job_start(database);
	while (run_step(query))
		CHECK_FOR_INTERRUPTS();
	proc_exit(0);
}

/* Run the query in a transaction, and return its result */
static bool
run_step(const char *query)
{
	bool		isnull;
	bool		found;

	ra_job_begin();
	SPI_connect();
	if (SPI_execute(query, false, 1) != SPI_OK_SELECT)
		elog(ERROR, "could not execute %s", query);
	found = DatumGetBool(SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1, &isnull));
	SPI_finish();
	ra_job_commit();
	return found;
}
