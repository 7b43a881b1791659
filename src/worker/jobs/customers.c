/*
 * customers.c
 *	  The helpers of sql/install/sanctions/customers.sql that need C.
 */
#include "postgres.h"

#include "catalog/pg_inherits.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "storage/lmgr.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"

#include "capture/bypass/replicated.h"
#include "features/define/owner.h"

PG_FUNCTION_INFO_V1(ra_query_as_owner);
PG_FUNCTION_INFO_V1(ra_await_writers);

/*
 * risk_alert_internal._query_as_owner(table, query, as_feed): run a query as the table's owner.
 * The query may write only if as_feed is true.
 */
Datum
ra_query_as_owner(PG_FUNCTION_ARGS)
{
	MemoryContext cxt = CurrentMemoryContext;
	Oid			owner = ra_owner_of(PG_GETARG_OID(0));
	RaIdentity	caller;
	int			status;
	char	   *value;
	text	   *result;

	if (!OidIsValid(owner))
		ereport(ERROR, (errcode(ERRCODE_UNDEFINED_TABLE), errmsg("its table has been dropped")));
	ra_owner_become(owner, &caller);
	SPI_connect();
	ra_repairing_feed = PG_GETARG_BOOL(2);
	PG_TRY();
	{
		status = SPI_execute(text_to_cstring(PG_GETARG_TEXT_PP(1)), !ra_repairing_feed, 1);
	}
	PG_FINALLY();
	{
		ra_repairing_feed = false;
	}
	PG_END_TRY();
	if (status != SPI_OK_SELECT || SPI_processed != 1 ||
		(value = SPI_getvalue(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1)) == NULL)
		ereport(ERROR, (errcode(ERRCODE_NO_DATA_FOUND), errmsg("the query has returned no value")));
	MemoryContextSwitchTo(cxt);
	result = cstring_to_text(value);
	SPI_finish();
	ra_unbecome(&caller);
	PG_RETURN_TEXT_P(result);
}

/*
 * risk_alert_internal._await_writers(table): wait for the table's writers, as CREATE INDEX
 * CONCURRENTLY does.
 */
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
