/*
 * alert_count.c
 *	  Counts recent alerts by rule, for view rule_performance.
 *
 * The counting is done in SQL (_count_alerts() in sql/install/alerts/alerts.sql), in a separate
 * transaction between two batches.  The view is correct without it, but gets slower with each
 * uncounted alert.  So an error here does not hold up events; the count is retried later.
 */
#include "postgres.h"

#include "access/xact.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"

#include "alerts/alert.h"
#include "worker/worker.h"

/* Maximum number of alerts counted in one transaction, and how long alerts may stay uncounted */
#define COUNT_AT_A_TIME		10000
#define COUNT_INTERVAL_MS	60000

static bool
count_alerts(void)
{
	bool		more = false;

	StartTransactionCommand();
	PushActiveSnapshot(GetTransactionSnapshot());
	if (ra_worker_lock_extension())
	{
		char	   *sql = psprintf("SELECT risk_alert_internal._count_alerts(%d)", COUNT_AT_A_TIME);
		bool		isnull;

		SPI_connect();
		if (SPI_execute(sql, false, 1) != SPI_OK_SELECT || SPI_processed != 1)
			elog(ERROR, "could not count alerts");
		more = DatumGetBool(SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1,
										  &isnull));
		SPI_finish();
	}
	PopActiveSnapshot();
	CommitTransactionCommand();
	return more;
}

bool
ra_alert_count(void)
{
	static volatile bool more = true;	/* initially true, since the previous worker may have left uncounted alerts */
	static uint64 raised = 0;
	static TimestampTz counted_at = 0;
	MemoryContext cxt = CurrentMemoryContext;
	TimestampTz now = GetCurrentTimestamp();

	if (!more && ra_alerts_raised - raised < COUNT_AT_A_TIME &&
		now < TimestampTzPlusMilliseconds(counted_at, COUNT_INTERVAL_MS))
		return false;
	more = false;
	raised = ra_alerts_raised;
	counted_at = now;

	PG_TRY();
	{
		more = count_alerts();
	}
	PG_CATCH();
	{
		HOLD_INTERRUPTS();
		error_context_stack = NULL;
		QueryCancelPending = false;
		EmitErrorReport();
		AbortCurrentTransaction();
		FlushErrorState();
		RESUME_INTERRUPTS();
	}
	PG_END_TRY();
	MemoryContextSwitchTo(cxt);
	return more;
}
