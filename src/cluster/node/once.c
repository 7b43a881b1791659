/*
 * once.c
 *	  Runs the job of run_once() locally, with the caller's privileges and settings.
 *
 * See sql/install/cluster/run_once.sql for how the nodes agree on which of them runs the job.
 */
#include "postgres.h"

#include "executor/spi.h"
#include "fmgr.h"
#include "utils/builtins.h"

#include "base/arguments.h"

PG_FUNCTION_INFO_V1(ra_run_job);

/* risk_alert_internal._run_job(sql): execute the statements and return true */
Datum
ra_run_job(PG_FUNCTION_ARGS)
{
	int			result;

	ra_refuse_null(fcinfo, 0, "sql");
	SPI_connect();
	result = SPI_execute(text_to_cstring(PG_GETARG_TEXT_PP(0)), false, 0);
	if (result < 0)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("run_once() can't run this statement"),
				 errdetail("COPY from or to the client, and statements that begin or end transactions, "
						   "do not work within a function.")));
	SPI_finish();
	PG_RETURN_BOOL(true);
}
