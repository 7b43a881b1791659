/*
 * publications.c
 *	  A short-lived process that asks sources what is wrong with their publications.
 *
 * A table leaves its publication if it is rebuilt, or if a column of its column list is dropped
 * with CASCADE, as some migration tools do.  A new replica identity can make its UPDATEs fail.
 * A publication can leave out changes, columns or rows.  The subscription then looks healthy, and
 * only the source knows, as it does of a lost slot.  The worker must not wait for a network, so it
 * leaves the question to this process.
 *
 * Each source has its own transaction and timeout, so one that hangs hides no other's answer.
 */
#include "postgres.h"

#include "access/htup_details.h"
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
#include "utils/tuplestore.h"

#include "compat.h"
#include "extension.h"
#include "process.h"
#include "worker/publications.h"

#define NAME "risk_alert publication check"

/* For each source */
#define TIMEOUT_MS 10000

static void begin_transaction(void);
static void end_transaction(void);
static void try_source(HeapTuple question, TupleDesc desc);
static void ask_source(HeapTuple question, TupleDesc desc);
static void report_failure(HeapTuple question, TupleDesc desc, const char *failure);


void
ra_publications_start(void)
{
	static BackgroundWorkerHandle *handle = NULL;

	if (!ra_start_once(NAME, "ra_publications_main", &handle))
		ereport(WARNING,
				(errcode(ERRCODE_CONFIGURATION_LIMIT_EXCEEDED),
				 errmsg("no process is free to check the publications of subscriptions"),
				 errhint("Raise max_worker_processes, and restart the server.")));
}

void
ra_publications_main(Datum main_arg)
{
	List	   *questions = NIL;
	ListCell   *lc;
	TupleDesc	desc;

	pqsignal(SIGTERM, die);
	BackgroundWorkerUnblockSignals();
	BackgroundWorkerInitializeConnectionByOid(DatumGetObjectId(main_arg), InvalidOid, 0);
	ra_process_settings(NAME);
	load_file("libpqwalreceiver", false);

	begin_transaction();
	if (SPI_execute("SELECT * FROM risk_alert_internal._publication_queries()", false, 0) !=
		SPI_OK_SELECT)
		elog(ERROR, "could not list the subscriptions");
	MemoryContextSwitchTo(TopMemoryContext);
	desc = CreateTupleDescCopy(SPI_tuptable->tupdesc);
	for (uint64 i = 0; i < SPI_processed; i++)
		questions = lappend(questions, heap_copytuple(SPI_tuptable->vals[i]));
	end_transaction();
	foreach(lc, questions)
		try_source(lfirst(lc), desc);
	proc_exit(0);
}

/* Start a transaction with SPI and the timeout.  Ends the process if the extension is gone. */
static void
begin_transaction(void)
{
	Oid			extension;
	char	   *version = NULL;

	SetCurrentStatementStartTimestamp();
	StartTransactionCommand();
	enable_timeout_after(STATEMENT_TIMEOUT, TIMEOUT_MS);
	extension = ra_extension_oid(&version);
	if (!OidIsValid(extension) || strcmp(version, RA_VERSION) != 0)
		proc_exit(0);			/* nothing to check; the process is never restarted */
	LockDatabaseObject(ExtensionRelationId, extension, 0, AccessShareLock);
	PushActiveSnapshot(GetTransactionSnapshot());
	SPI_connect();
}

/* Commit what begin_transaction() has started */
static void
end_transaction(void)
{
	disable_timeout(STATEMENT_TIMEOUT, false);
	SPI_finish();
	PopActiveSnapshot();
	CommitTransactionCommand();
}

/* Call ask_source() in a transaction.  After an error, its connection ends with the process. */
static void
try_source(HeapTuple question, TupleDesc desc)
{
	PG_TRY();
	{
		begin_transaction();
		ask_source(question, desc);
		end_transaction();
	}
	PG_CATCH();
	{
		char	   *failure;

		disable_timeout(STATEMENT_TIMEOUT, false);
		MemoryContextSwitchTo(TopMemoryContext);
		failure = CopyErrorData()->message;
		FlushErrorState();
		AbortCurrentTransaction();
		report_failure(question, desc, failure);
	}
	PG_END_TRY();
}

/* Run a row of _publication_queries() at its source, and record the answer */
static void
ask_source(HeapTuple question, TupleDesc desc)
{
	bool		isnull;
	Datum		arguments[2] = {SPI_getbinval(question, desc, 1, &isnull)};
	char	   *failure = NULL;
	char	   *conninfo = SPI_getvalue(question, desc, 3);
	WalReceiverConn *conn;
	WalRcvExecResult *result = NULL;
	TupleTableSlot *slot;

	if (conninfo == NULL)
		conninfo = ra_subscription_server_conninfo(DatumGetObjectId(arguments[0]));
	conn = ra_walrcv_connect(conninfo, NAME, &failure);
	if (conn != NULL)
	{
		result = walrcv_exec(conn, SPI_getvalue(question, desc, 4), 1, (Oid[]) {JSONBOID});
		walrcv_disconnect(conn);
	}
	if (result == NULL || result->status != WALRCV_OK_TUPLES)
	{
		report_failure(question, desc, result != NULL ? result->err : failure);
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

/* Warn that a source has given no answer.  This needs no transaction. */
static void
report_failure(HeapTuple question, TupleDesc desc, const char *failure)
{
	bool		isnull;

	ereport(WARNING,
			(errcode(ERRCODE_CONNECTION_FAILURE),
			 errmsg("could not check the publications of subscription \"%s\": %s",
					NameStr(*DatumGetName(SPI_getbinval(question, desc, 2, &isnull))), failure)));
}
