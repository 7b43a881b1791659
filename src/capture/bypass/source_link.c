/*
 * source_link.c
 *	  A session's connections to the sources of followed tables.
 *
 * decide() asks the source for its WAL position in every call (sql/install/feeds/catch_up.sql), so
 * the connection is kept.  It is an ordinary one, since a source has few WAL senders.  A connection
 * whose query was interrupted is closed at its next use.
 */
#include "postgres.h"

#include "fmgr.h"
#include "libpq-fe.h"
#include "miscadmin.h"
#include "storage/fd.h"
#include "storage/latch.h"
#include "utils/builtins.h"
#include "utils/memutils.h"
#include "utils/timestamp.h"
#include "utils/wait_event.h"

#include "base/compat.h"

typedef struct Link
{
	Oid			subscription;
	char	   *conninfo;
	PGconn	   *conn;			/* NULL if it is closed */
	bool		idle;			/* true if its latest query has succeeded */
} Link;

static List *links = NIL;

PG_FUNCTION_INFO_V1(ra_query_kept);

static Link *find_link(Oid subscription);
static bool open_link(Link *link, const char *conninfo, TimestampTz deadline);
static char *run_query(Link *link, const char *query, TimestampTz deadline);
static bool await_socket(const Link *link, int event, TimestampTz deadline);

/*
 * _query_kept(subscription, conninfo, query, deadline): return the first value of a query at the
 * source.  After a failure, log its cause and return NULL.
 */
Datum
ra_query_kept(PG_FUNCTION_ARGS)
{
	TimestampTz deadline = PG_GETARG_TIMESTAMPTZ(3);
	Link	   *link;
	char	   *conninfo;
	char	   *query;
	char	   *value = NULL;

	/* only conninfo may be NULL, for a subscription that names a foreign server */
	if (PG_ARGISNULL(0) || PG_ARGISNULL(2) || PG_ARGISNULL(3))
		PG_RETURN_NULL();
	link = find_link(PG_GETARG_OID(0));
	conninfo = PG_ARGISNULL(1) ? ra_subscription_server_conninfo(link->subscription) :
		text_to_cstring(PG_GETARG_TEXT_PP(1));
	query = text_to_cstring(PG_GETARG_TEXT_PP(2));

	/* the source may have closed a kept connection, so its failure does not count */
	if (link->idle && strcmp(link->conninfo, conninfo) == 0)
		value = run_query(link, query, deadline);
	if (value == NULL && open_link(link, conninfo, deadline))
		value = run_query(link, query, deadline);
	if (value != NULL)
		PG_RETURN_TEXT_P(cstring_to_text(value));
	ereport(LOG,
			(errmsg("could not ask the source of subscription %u: %s", link->subscription,
					GetCurrentTimestamp() >= deadline ? "timeout" :
					pchomp(PQerrorMessage(link->conn)))));
	PG_RETURN_NULL();
}

static Link *
find_link(Oid subscription)
{
	MemoryContext cxt;
	Link	   *link;
	ListCell   *lc;

	foreach(lc, links)
	{
		if (((Link *) lfirst(lc))->subscription == subscription)
			return lfirst(lc);
	}
	cxt = MemoryContextSwitchTo(TopMemoryContext);
	link = palloc(sizeof(Link));
	*link = (Link) {subscription, pstrdup("")};
	links = lappend(links, link);
	MemoryContextSwitchTo(cxt);
	ReserveExternalFD();
	return link;
}

/* Replace the link's connection by a new one, and return whether that has succeeded */
static bool
open_link(Link *link, const char *conninfo, TimestampTz deadline)
{
	static const char *const keywords[] = {"dbname", "fallback_application_name", NULL};
	char	   *copy = MemoryContextStrdup(TopMemoryContext, conninfo);
	PostgresPollingStatusType status = PGRES_POLLING_WRITING;

	pfree(link->conninfo);
	link->conninfo = copy;
	link->idle = false;
	PQfinish(link->conn);
	link->conn = PQconnectStartParams(keywords,
									  (const char *[]) {conninfo, "risk_alert decide", NULL}, 1);
	while (status != PGRES_POLLING_OK)
	{
		if (status == PGRES_POLLING_FAILED || PQstatus(link->conn) == CONNECTION_BAD ||
			!await_socket(link, status == PGRES_POLLING_READING ? WL_SOCKET_READABLE :
						  WL_SOCKET_WRITEABLE, deadline))
			return false;
		status = PQconnectPoll(link->conn);
	}
	return true;
}

/* Return the first value of the query's last statement, or NULL after a failure */
static char *
run_query(Link *link, const char *query, TimestampTz deadline)
{
	char	   *value = NULL;
	PGresult   *result;

	link->idle = false;
	if (!PQsendQuery(link->conn, query))
		return NULL;
	for (;;)
	{
		while (PQisBusy(link->conn))
		{
			if (!await_socket(link, WL_SOCKET_READABLE, deadline) || !PQconsumeInput(link->conn))
				return NULL;
		}
		if ((result = PQgetResult(link->conn)) == NULL)
			break;
		value = PQntuples(result) > 0 && PQnfields(result) > 0 ?
			pstrdup(PQgetvalue(result, 0, 0)) : NULL;
		PQclear(result);
		if (PQstatus(link->conn) == CONNECTION_BAD)
			return NULL;
	}
	link->idle = value != NULL;
	return value;
}

/* Wait for an event of the link's socket.  Returns false if the deadline passes first. */
static bool
await_socket(const Link *link, int event, TimestampTz deadline)
{
	int			events = 0;
	long		ms;

	while ((events & event) == 0)
	{
		if ((ms = TimestampDifferenceMilliseconds(GetCurrentTimestamp(), deadline)) == 0)
			return false;
		events = WaitLatchOrSocket(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH | event,
								   PQsocket(link->conn), ms, PG_WAIT_EXTENSION);
		ResetLatch(MyLatch);
		CHECK_FOR_INTERRUPTS();
	}
	return true;
}
