/*
 * update.c
 *	  Updates the extension to the library's version, for risk_alert.update_at_start.
 *
 * No screen can score while the extension is older than the library.  So the first worker of a
 * database runs ALTER EXTENSION before anything else, and new connections wait for it
 * (warm_start.c).  They hold no locks on our tables yet, so they cannot hold up the update.
 */
#include "postgres.h"

#include "access/xact.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "tcop/tcopprot.h"
#include "utils/guc.h"
#include "utils/snapmgr.h"
#include "utils/timeout.h"

#include "base/extension.h"
#include "worker/update.h"

#define STATEMENT "ALTER EXTENSION " RA_EXTENSION " UPDATE TO '" RA_VERSION "'"

#define PREPARED \
	"SELECT pg_catalog.string_agg(pg_catalog.quote_literal(gid), ', ')" \
	" FROM pg_catalog.pg_prepared_xacts WHERE database = pg_catalog.current_database()"

static void run_update(void);

ErrorData *
ra_update_extension(void)
{
	MemoryContext caller = CurrentMemoryContext;
	ErrorData  *volatile error = NULL;

	PG_TRY();
	{
		run_update();
		ereport(LOG,
				errmsg("extension \"%s\" was updated to version %s", RA_EXTENSION, RA_VERSION));
	}
	PG_CATCH();
	{
		HOLD_INTERRUPTS();
		disable_all_timeouts(false);
		QueryCancelPending = false;
		MemoryContextSwitchTo(caller);
		error = CopyErrorData();
		EmitErrorReport();
		AbortOutOfAnyTransaction();
		FlushErrorState();
		RESUME_INTERRUPTS();
	}
	PG_END_TRY();
	debug_query_string = NULL;
	pgstat_report_activity(STATE_IDLE, NULL);
	MemoryContextSwitchTo(caller);
	return error;
}

/* Run ALTER EXTENSION, and commit */
static void
run_update(void)
{
	const char *prepared;

	debug_query_string = STATEMENT;
	SetCurrentStatementStartTimestamp();
	StartTransactionCommand();
	pgstat_report_activity(STATE_RUNNING, STATEMENT);
	PushActiveSnapshot(GetTransactionSnapshot());

	/* other servers of Citus may still have the old library, so do not send the update to them */
	if (GetConfigOption("citus.enable_ddl_propagation", true, false) != NULL)
		SetConfigOption("citus.enable_ddl_propagation", "off", PGC_SUSET, PGC_S_SESSION);
	SPI_connect();
	if (SPI_execute(PREPARED, true, 1) == SPI_OK_SELECT &&
		(prepared = SPI_getvalue(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1)) != NULL)
		ereport(WARNING,
				(errmsg("the update of extension \"%s\" may wait for prepared transactions: %s",
						RA_EXTENSION, prepared),
				 errhint("Finish them with COMMIT PREPARED or ROLLBACK PREPARED.")));
	if (SPI_execute(STATEMENT, false, 0) != SPI_OK_UTILITY)
		elog(ERROR, "could not execute %s", STATEMENT);
	SPI_finish();
	PopActiveSnapshot();
	CommitTransactionCommand();
}
