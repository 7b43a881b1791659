/*
 * publications.c
 *	  A short-lived process that asks sources what is wrong with their publications.
 *
 * A table leaves its publication if it is rebuilt, or if a column of its column list is dropped
 * with CASCADE, as some migration tools do.  A new replica identity can make its UPDATEs fail.
 * The subscription then looks healthy, and only the source knows.  The worker must not wait for a
 * network, so it leaves the question to this process.
 */
#include "postgres.h"

#include "access/xact.h"
#include "catalog/pg_extension.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "replication/walreceiver.h"
#include "storage/ipc.h"
#include "storage/lmgr.h"
#include "tcop/tcopprot.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"
#include "utils/timeout.h"

#include "compat.h"
#include "extension.h"
#include "process.h"
#include "worker/publications.h"

#define NAME "risk_alert publication check"

/* For all sources together */
#define TIMEOUT_MS 20000

static void ask_source(HeapTuple question, TupleDesc desc);


void
ra_publications_start(void)
{
	static BackgroundWorkerHandle *handle = NULL;
	BackgroundWorker worker = ra_describe_process(NAME, "ra_publications_main", MyDatabaseId);
	MemoryContext caller;
	pid_t		pid;

	if (handle != NULL && GetBackgroundWorkerPid(handle, &pid) != BGWH_STOPPED)
		return;
	if (handle != NULL)
		pfree(handle);
	handle = NULL;
	caller = MemoryContextSwitchTo(TopMemoryContext);
	if (!RegisterDynamicBackgroundWorker(&worker, &handle))
		ereport(WARNING,
				(errcode(ERRCODE_CONFIGURATION_LIMIT_EXCEEDED),
				 errmsg("no process is free to check the publications of subscriptions"),
				 errhint("Raise max_worker_processes, and restart the server.")));
	MemoryContextSwitchTo(caller);
}

void
ra_publications_main(Datum main_arg)
{
	SPITupleTable *questions;
	Oid			extension;
	char	   *version = NULL;

	pqsignal(SIGTERM, die);
	BackgroundWorkerUnblockSignals();
	BackgroundWorkerInitializeConnectionByOid(DatumGetObjectId(main_arg), InvalidOid, 0);
	ra_process_settings(NAME);
	load_file("libpqwalreceiver", false);

	SetCurrentStatementStartTimestamp();
	StartTransactionCommand();
	enable_timeout_after(STATEMENT_TIMEOUT, TIMEOUT_MS);
	extension = ra_extension_oid(&version);
	if (!OidIsValid(extension) || strcmp(version, RA_VERSION) != 0)
		proc_exit(0);			/* nothing to check; the process is never restarted */
	LockDatabaseObject(ExtensionRelationId, extension, 0, AccessShareLock);
	PushActiveSnapshot(GetTransactionSnapshot());
	SPI_connect();
	if (SPI_execute("SELECT * FROM risk_alert_internal._publication_queries()", false, 0) !=
		SPI_OK_SELECT)
		elog(ERROR, "could not list the subscriptions");
	questions = SPI_tuptable;
	for (uint64 i = 0; i < questions->numvals; i++)
		ask_source(questions->vals[i], questions->tupdesc);
	SPI_finish();
	PopActiveSnapshot();
	CommitTransactionCommand();
	proc_exit(0);
}

/* Run a row of _publication_queries() at its source, and record the answer */
static void
ask_source(HeapTuple question, TupleDesc desc)
{
	bool		isnull;
	Datum		arguments[2] = {SPI_getbinval(question, desc, 1, &isnull)};
	char	   *failure = NULL;
	WalReceiverConn *conn = ra_walrcv_connect(SPI_getvalue(question, desc, 3), NAME, &failure);
	WalRcvExecResult *result = NULL;
	TupleTableSlot *slot;

	if (conn != NULL)
	{
		result = walrcv_exec(conn, SPI_getvalue(question, desc, 4), 1, (Oid[]) {JSONBOID});
		walrcv_disconnect(conn);
	}
	if (result == NULL || result->status != WALRCV_OK_TUPLES)
	{
		ereport(WARNING,
				(errcode(ERRCODE_CONNECTION_FAILURE),
				 errmsg("could not check the publications of subscription \"%s\": %s",
						SPI_getvalue(question, desc, 2), result != NULL ? result->err : failure)));
		return;
	}
	slot = MakeSingleTupleTableSlot(result->tupledesc, &TTSOpsMinimalTuple);
	if (!tuplestore_gettupleslot(result->tuplestore, true, false, slot))
		return;
	arguments[1] = slot_getattr(slot, 1, &isnull);
	if (SPI_execute_with_args("SELECT risk_alert_internal._record_publication_faults($1, $2)", 2,
							  (Oid[]) {OIDOID, JSONBOID}, arguments, isnull ? " n" : NULL, false,
							  0) != SPI_OK_SELECT)
		elog(ERROR, "could not record the faults of publications");
}
