/*
 * migrations.c
 *	  What sessions know of the migrations at the source of a followed table.
 *
 * The check of the source (worker/jobs/publications.c) applies migrations, and records the other
 * names of columns.  An application can use a new name before that check is due.  Its session then
 * asks for one, and waits until a check that began afterwards has ended.  The worker starts at most
 * one a second, whatever the number of such events.  RaShared.lock protects the requests.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/relscan.h"
#include "access/stratnum.h"
#include "access/table.h"
#include "access/xlog.h"
#include "fmgr.h"
#include "miscadmin.h"
#include "storage/latch.h"
#include "utils/fmgroids.h"
#include "utils/rel.h"
#include "utils/timestamp.h"
#include "utils/wait_event.h"

#include "base/extension.h"
#include "capture/bypass/migrations.h"
#include "runtime/shmem.h"

/* Beyond this many subscriptions, the oldest request is forgotten */
#define MAX_REQUESTS 64

/* How long a session waits for a check, and how often it looks */
#define AWAIT_MS 5000
#define POLL_MS 10

/* Columns of the tables column_alias and source_table, which both begin with the relation */
#define ALIAS_NAME 2
#define ALIAS_ATTNUM 3
#define SOURCE_SUBSCRIPTION 2

typedef struct Request
{
	Oid			subscription;
	Oid			database;
	TimestampTz wanted_at;		/* when a session last asked */
	TimestampTz checked_at;		/* when the latest finished check began */
} Request;

static Request *requests = NULL;

PG_FUNCTION_INFO_V1(ra_await_check);

static SysScanDesc begin_scan(const char *table, Oid relid);
static void end_scan(SysScanDesc scan);


static void
init_area(void *memory, LWLockPadded *locks)
{
	requests = memory;
	memset(requests, 0, MAX_REQUESTS * sizeof(Request));
}

const RaShmemArea ra_migrations_shmem = {
	.name = "risk_alert migrations", .size = MAX_REQUESTS * sizeof(Request), .init = init_area
};

List *
ra_migrations_aliases(Oid relid)
{
	SysScanDesc scan = begin_scan("column_alias", relid);
	List	   *aliases = NIL;
	HeapTuple	tuple;

	while ((tuple = systable_getnext(scan)) != NULL)
	{
		TupleDesc	desc = RelationGetDescr(scan->heap_rel);
		RaAlias    *alias = palloc(sizeof(RaAlias));
		bool		isnull;

		alias->name = *DatumGetName(heap_getattr(tuple, ALIAS_NAME, desc, &isnull));
		alias->attno = DatumGetInt16(heap_getattr(tuple, ALIAS_ATTNUM, desc, &isnull));
		aliases = lappend(aliases, alias);
	}
	end_scan(scan);
	return aliases;
}

Oid
ra_migrations_subscription(Oid relid)
{
	SysScanDesc scan = begin_scan("source_table", relid);
	Oid			subscription = InvalidOid;
	HeapTuple	tuple;
	bool		isnull;

	if ((tuple = systable_getnext(scan)) != NULL)
		subscription = DatumGetObjectId(heap_getattr(tuple, SOURCE_SUBSCRIPTION,
													 RelationGetDescr(scan->heap_rel), &isnull));
	end_scan(scan);
	return subscription;
}

bool
ra_migrations_follows_any(void)
{
	SysScanDesc scan = begin_scan("followed", InvalidOid);
	bool		found = systable_getnext(scan) != NULL;

	end_scan(scan);
	return found;
}

/* Begin a scan of the latest committed rows in one of our tables: those about "relid", or all */
static SysScanDesc
begin_scan(const char *table, Oid relid)
{
	ScanKeyData key;

	ra_check_version();
	ScanKeyInit(&key, 1, BTEqualStrategyNumber, F_OIDEQ, ObjectIdGetDatum(relid));
	return systable_beginscan(table_open(ra_extension_relid(table), AccessShareLock), InvalidOid,
							  false, NULL, OidIsValid(relid) ? 1 : 0, &key);
}

/* End a scan from begin_scan(), and close its table */
static void
end_scan(SysScanDesc scan)
{
	Relation	rel = scan->heap_rel;

	systable_endscan(scan);
	table_close(rel, AccessShareLock);
}

/* _await_check(subscription) */
Datum
ra_await_check(PG_FUNCTION_ARGS)
{
	ra_migrations_await_check(PG_GETARG_OID(0));
	PG_RETURN_VOID();
}

void
ra_migrations_await_check(Oid subscription)
{
	TimestampTz asked = GetCurrentTimestamp();
	Request    *request = requests;
	bool		checked = false;

	if (requests == NULL || RecoveryInProgress())
		return;
	LWLockAcquire(ra_shared->lock, LW_EXCLUSIVE);
	for (int i = 1; i < MAX_REQUESTS && request->subscription != subscription; i++)
	{
		if (requests[i].subscription == subscription || requests[i].wanted_at < request->wanted_at)
			request = &requests[i];
	}
	if (request->subscription != subscription)
		*request = (Request) {subscription, MyDatabaseId};
	request->wanted_at = Max(request->wanted_at, asked);
	LWLockRelease(ra_shared->lock);
	ra_wake_first_worker();
	while (!checked && !TimestampDifferenceExceeds(asked, GetCurrentTimestamp(), AWAIT_MS))
	{
		(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, POLL_MS,
						 PG_WAIT_EXTENSION);
		ResetLatch(MyLatch);
		CHECK_FOR_INTERRUPTS();
		LWLockAcquire(ra_shared->lock, LW_SHARED);
		checked = request->subscription != subscription || request->checked_at >= asked;
		LWLockRelease(ra_shared->lock);
	}
}

bool
ra_migrations_awaited(void)
{
	TimestampTz now = GetCurrentTimestamp();
	bool		found = false;

	LWLockAcquire(ra_shared->lock, LW_SHARED);
	for (const Request *request = requests; request < requests + MAX_REQUESTS; request++)
		found |= request->database == MyDatabaseId && request->wanted_at > request->checked_at &&
			!TimestampDifferenceExceeds(request->wanted_at, now, AWAIT_MS);
	LWLockRelease(ra_shared->lock);
	return found;
}

void
ra_migrations_checked(Oid subscription, TimestampTz began)
{
	LWLockAcquire(ra_shared->lock, LW_EXCLUSIVE);
	for (Request *request = requests; request < requests + MAX_REQUESTS; request++)
	{
		if (request->subscription == subscription)
			request->checked_at = began;
	}
	LWLockRelease(ra_shared->lock);
}
