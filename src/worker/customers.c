/*
 * customers.c
 *	  A short-lived process that compares stored customers with the sanctions lists.
 *
 * A comparison can take minutes, so the worker only notices that one is due, and starts this
 * process.  It runs each comparison in a transaction of its own, and ends when none is left.  The
 * work is done in sql/install/sanctions/customers.sql, whose helpers in C are here too.
 */
#include "postgres.h"

#include "access/xact.h"
#include "catalog/pg_extension.h"
#include "catalog/pg_inherits.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "storage/ipc.h"
#include "storage/lmgr.h"
#include "tcop/tcopprot.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"

#include "extension.h"
#include "features/load/owner.h"
#include "process.h"
#include "worker/customers.h"

#define NAME "risk_alert customer check"

PG_FUNCTION_INFO_V1(ra_query_as_owner);
PG_FUNCTION_INFO_V1(ra_await_writers);

static bool compare_next(void);


void
ra_customers_start(void)
{
	static BackgroundWorkerHandle *handle = NULL;

	/* if no process is free, the view protection reports the comparison as due */
	(void) ra_start_once(NAME, "ra_customers_main", &handle);
}

void
ra_customers_main(Datum main_arg)
{
	pqsignal(SIGTERM, die);
	BackgroundWorkerUnblockSignals();
	BackgroundWorkerInitializeConnectionByOid(DatumGetObjectId(main_arg), InvalidOid, 0);
	ra_process_settings(NAME);
	while (compare_next())
		CHECK_FOR_INTERRUPTS();
	proc_exit(0);				/* never restarted; the worker starts another if need be */
}

/* Run one comparison in a transaction.  Returns false if none is due. */
static bool
compare_next(void)
{
	char	   *version = NULL;
	Oid			extension;
	bool		isnull;
	bool		found;

	SetCurrentStatementStartTimestamp();
	StartTransactionCommand();
	extension = ra_extension_oid(&version);
	if (!OidIsValid(extension) || strcmp(version, RA_VERSION) != 0)
		return false;
	LockDatabaseObject(ExtensionRelationId, extension, 0, AccessShareLock);
	PushActiveSnapshot(GetTransactionSnapshot());
	SPI_connect();
	if (SPI_execute("SELECT risk_alert_internal._next_comparison(true)", false, 1) != SPI_OK_SELECT)
		elog(ERROR, "could not compare customers");
	found = DatumGetBool(SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1, &isnull));
	SPI_finish();
	PopActiveSnapshot();
	CommitTransactionCommand();
	return found;
}

/* risk_alert_internal._query_as_owner(table, query) */
Datum
ra_query_as_owner(PG_FUNCTION_ARGS)
{
	MemoryContext cxt = CurrentMemoryContext;
	Oid			owner = ra_owner_of(PG_GETARG_OID(0));
	RaIdentity	caller;
	char	   *value;
	text	   *result;

	if (!OidIsValid(owner))
		ereport(ERROR, (errcode(ERRCODE_UNDEFINED_TABLE), errmsg("its table has been dropped")));
	ra_owner_become(owner, &caller);
	SPI_connect();
	if (SPI_execute(text_to_cstring(PG_GETARG_TEXT_PP(1)), true, 1) != SPI_OK_SELECT ||
		SPI_processed != 1 ||
		(value = SPI_getvalue(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1)) == NULL)
		ereport(ERROR, (errcode(ERRCODE_NO_DATA_FOUND), errmsg("the query has returned no value")));
	MemoryContextSwitchTo(cxt);
	result = cstring_to_text(value);
	SPI_finish();
	ra_unbecome(&caller);
	PG_RETURN_TEXT_P(result);
}

/* risk_alert_internal._await_writers(table): waits as CREATE INDEX CONCURRENTLY does */
Datum
ra_await_writers(PG_FUNCTION_ARGS)
{
	Oid			relid = PG_GETARG_OID(0);
	List	   *tags = NIL;
	ListCell   *lc;

	if (get_rel_name(relid) == NULL)
		PG_RETURN_VOID();
	foreach(lc, find_all_inheritors(relid, NoLock, NULL))
	{
		LOCKTAG    *tag = palloc(sizeof(LOCKTAG));

		SET_LOCKTAG_RELATION(*tag, MyDatabaseId, lfirst_oid(lc));
		tags = lappend(tags, tag);
	}
	WaitForLockersMultiple(tags, ShareLock, false);
	PG_RETURN_VOID();
}
