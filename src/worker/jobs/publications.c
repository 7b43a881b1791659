/*
 * publications.c
 *	  A short-lived process that checks a database's subscriptions at their sources.
 *
 * A subscription can look healthy while it misses rows.  Only the source knows that a table has
 * left its publication, that the slot is lost, or that rows differ from ours.  The worker must not
 * wait for a network, so it leaves these questions to this process.  The checks are written in SQL
 * (sql/install/feeds/publications.sql and feed_rows.sql), and reach the source by _ask_source().
 *
 * Each check has its own transaction and timeout, so a source that hangs does not prevent the
 * checks of other sources.
 */
#include "postgres.h"

#include "access/xact.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "replication/walreceiver.h"
#include "storage/ipc.h"
#include "utils/builtins.h"
#include "utils/datum.h"
#include "utils/memutils.h"
#include "utils/timeout.h"
#include "utils/timestamp.h"
#include "utils/tuplestore.h"

#include "base/compat.h"
#include "capture/bypass/migrations.h"
#include "runtime/process.h"
#include "worker/jobs/publications.h"

#define NAME "risk_alert publication check"

/*
 * Timeouts for querying a source's publications, and for comparing rows, which may have to wait for
 * the feed.
 */
#define ASK_MS 10000
#define COMPARE_MS 30000

/* Timeouts at the source, so that a check neither burdens it for long nor holds up a migration */
#define SOURCE_SETTINGS "SET statement_timeout = '8s'; SET lock_timeout = '2s'; "

PG_FUNCTION_INFO_V1(ra_query_source);

static bool check_source(const char *subid);
static List *run(const char *sql, int timeout);
static bool try_to_run(const char *sql, int timeout, const char *subid, List **values);

bool
ra_publications_start(void)
{
	static BackgroundWorkerHandle *handle = NULL;

	if (ra_start_once(NAME, "ra_publications_main", &handle))
		return true;
	ereport(WARNING,
			(errcode(ERRCODE_CONFIGURATION_LIMIT_EXCEEDED),
			 errmsg("no process is free to check the publications of subscriptions"),
			 errhint("Raise max_worker_processes, and restart the server.")));
	return false;
}

void
ra_publications_main(Datum main_arg)
{
	List	   *sources;
	ListCell   *lc;

	ra_job_start(main_arg);
	ra_process_skip_audit();

	sources = run("SELECT subid FROM risk_alert_internal._sources_to_ask()", ASK_MS);
	foreach(lc, sources)
	{
		bool		answered = check_source(lfirst(lc));

		(void) run(psprintf("SELECT risk_alert_internal._note_source(%s, %s)", (char *) lfirst(lc),
							answered ? "true" : "false"), ASK_MS);
	}
	proc_exit(0);
}

/* Run the checks of one subscription.  Returns false if one has failed. */
static bool
check_source(const char *subid)
{
	List	   *tables = NIL;
	TimestampTz began = GetCurrentTimestamp();
	bool		answered;
	ListCell   *lc;

	answered = try_to_run(psprintf("SELECT risk_alert_internal._check_source(%s)::oid", subid),
						  ASK_MS, subid, &tables);
	ra_migrations_checked(atooid(subid), began);
	foreach(lc, tables)
	{
		List	   *ignored;

		answered &= try_to_run(psprintf("SELECT risk_alert_internal._compare_sample(%s, %s::oid)",
										subid, (char *) lfirst(lc)), COMPARE_MS, subid, &ignored);
	}
	return answered;
}

/*
 * Run a query in a transaction of its own, and return the texts of its first column.  Ends the
 * process if the extension is gone.
 */
static List *
run(const char *sql, int timeout)
{
	List	   *values = NIL;

	enable_timeout_after(STATEMENT_TIMEOUT, timeout);
	ra_job_begin();
	SPI_connect();
	if (SPI_execute(sql, false, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not execute %s", sql);
	MemoryContextSwitchTo(TopMemoryContext);
	for (uint64 i = 0; i < SPI_processed; i++)
		values = lappend(values, SPI_getvalue(SPI_tuptable->vals[i], SPI_tuptable->tupdesc, 1));
	disable_timeout(STATEMENT_TIMEOUT, false);
	SPI_finish();
	ra_job_commit();
	MemoryContextSwitchTo(TopMemoryContext);
	return values;
}

/* Like run(), but after an error it logs a warning and returns false */
static bool
try_to_run(const char *sql, int timeout, const char *subid, List **values)
{
	char	   *volatile failure = NULL;

	PG_TRY();
	{
		*values = run(sql, timeout);
	}
	PG_CATCH();
	{
		disable_timeout(STATEMENT_TIMEOUT, false);
		MemoryContextSwitchTo(TopMemoryContext);
		failure = CopyErrorData()->message;
		FlushErrorState();
		AbortCurrentTransaction();
		MemoryContextSwitchTo(TopMemoryContext);
	}
	PG_END_TRY();
	if (failure != NULL)
	{
		List	   *name = run(psprintf("SELECT subname FROM pg_subscription WHERE oid = %s",
										subid), ASK_MS);

		ereport(WARNING,
				(errcode(ERRCODE_CONNECTION_FAILURE),
				 errmsg("could not check the publications of subscription \"%s\": %s",
						name != NIL ? (char *) linitial(name) : subid, failure)));
	}
	return failure == NULL;
}

/*
 * _query_source(subscription, conninfo, query, limited): run a query at the source, and return its
 * jsonb value.
 */
Datum
ra_query_source(PG_FUNCTION_ARGS)
{
	char	   *conninfo;
	char	   *query;
	char	   *failure = NULL;
	WalReceiverConn *conn;
	WalRcvExecResult *volatile result = NULL;
	TupleTableSlot *slot;
	Datum		value;

	if (PG_ARGISNULL(0) || PG_ARGISNULL(2) || PG_ARGISNULL(3))
		PG_RETURN_NULL();
	conninfo = PG_ARGISNULL(1) ? ra_subscription_server_conninfo(PG_GETARG_OID(0)) :
		text_to_cstring(PG_GETARG_TEXT_PP(1));
	query = psprintf("%s%s", PG_GETARG_BOOL(3) ? SOURCE_SETTINGS : "",
					 text_to_cstring(PG_GETARG_TEXT_PP(2)));
	load_file("libpqwalreceiver", false);
	if ((conn = ra_walrcv_connect(conninfo, NAME, &failure)) == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_CONNECTION_FAILURE),
				 errmsg("could not connect to the source: %s", failure)));
	PG_TRY();
	{
		result = walrcv_exec(conn, query, 1, (Oid[]) {JSONBOID});
	}
	PG_FINALLY();
	{
		walrcv_disconnect(conn);
	}
	PG_END_TRY();
	if (result->status != WALRCV_OK_TUPLES)
		ereport(ERROR,
				(errcode(ERRCODE_CONNECTION_EXCEPTION),
				 errmsg("a query has failed at the source: %s", result->err)));
	slot = MakeSingleTupleTableSlot(result->tupledesc, &TTSOpsMinimalTuple);
	fcinfo->isnull = !tuplestore_gettupleslot(result->tuplestore, true, false, slot) ||
		slot_attisnull(slot, 1);
	value = fcinfo->isnull ? (Datum) 0 : datumCopy(slot->tts_values[0], false, -1);
	ExecDropSingleTupleTableSlot(slot);
	walrcv_clear_result(result);
	return value;
}
