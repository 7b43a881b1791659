/*
 * connection.c
 *	  This session's connections to nodes.
 *
 * Pool.  A connection belongs to a user mapping, and stays open after use,
 * until the session ends, its server or mapping changes, the node is no longer what option
 * target_session_attrs asks for, or more than MAX_CONNECTIONS are open, when the one
 * longest unused is closed.  What a
 * connection may do depends on the mapping and on whether it was made with a
 * password that the mapping holds; so one that a superuser made without is not handed to
 * somebody who shares the mapping (FOR PUBLIC) after SET ROLE.
 *
 * Waiting.  Nothing here blocks but on the process latch, with a socket besides, so
 * that statement_timeout, pg_cancel_backend() and shutdown work at any time.
 * How connections are made, and what passwords have to do with it, is in connect.c.
 *
 * Errors.  What becomes of a connection whose transaction aborts is in connection_abort.c.
 *
 * The first message on a connection begins with a greeting (greeting.c), which fails unless
 * the right node is there.  The statement follows in the same transaction, and so is not run
 * then.  If it fails itself, that undoes the settings, too, and the next message begins with the
 * greeting again.  A standby is greeted each time that its connection is taken: it may have been
 * promoted meanwhile, and be passive now.
 *
 * Settings.  Dates, intervals and numbers arrive in a form that does not depend on the
 * settings of either side.  Everything else, search_path included, is as the
 * node has it for that user.  What a statement sets there stays set for later
 * ones of this session; if it changes how values arrive, its connection is not
 * used again.
 */
#include "postgres.h"

#include <poll.h>

#include "access/xact.h"
#include "catalog/pg_foreign_server.h"
#include "catalog/pg_user_mapping.h"
#include "foreign/foreign.h"
#include "lib/ilist.h"
#include "mb/pg_wchar.h"
#include "miscadmin.h"
#include "portability/instr_time.h"
#include "storage/fd.h"
#include "storage/ipc.h"
#include "storage/latch.h"
#include "utils/builtins.h"
#include "utils/inval.h"
#include "utils/memutils.h"
#include "utils/syscache.h"

#include "base/compat.h"
#include "base/guc.h"
#include "base/invalidate.h"
#include "cluster/net/connect.h"
#include "cluster/net/connection_state.h"
#include "cluster/net/greeting.h"
#include "cluster/net/hosts.h"
#include "cluster/net/options.h"
#include "cluster/net/statement.h"
#include "cluster/net/waiting.h"
#include "cluster/node/nodestat.h"
#include "cluster/recovery/part.h"

/* open at the same time, unless more are in use */
#define MAX_CONNECTIONS 16

/* how values arrive; the node reports the first two whenever they change */
#define DATESTYLE "ISO, MDY"
#define INTERVALSTYLE "postgres"

dlist_head	ra_connections = DLIST_STATIC_INIT(ra_connections);
static int	most_open = MAX_CONNECTIONS;
static uint64 taken_counter = 0;
static uint32 wait_event = 0;

static void initialize(void);
static RaConn *take(const char *node, RaConnPurpose purpose, bool *again);
static UserMapping *find_mapping(ForeignServer *server, Oid userid);
static RaConn *find_connection(const UserMapping *mapping, bool trusted, RaConnPurpose purpose);
static RaConn *make_connection(ForeignServer *server, UserMapping *mapping, bool trusted,
							   RaConnPurpose purpose);
static void make_room(void);
static int	number_open(RaConn **oldest);
static void notice(void *arg, const PGresult *res);
static bool usable(RaConn *conn);
static bool worth_keeping(RaConn *conn);
static bool settings_right(RaConn *conn);
static void make_greeting(RaConn *conn, ForeignServer *server);
static void greet(RaConn *conn);
static void wait_for_any(RaConn **conns, int n, long timeout);
static void statement_ended(RaConn *conn);
static void keep_result(RaConn *conn, PGresult *res);
static void invalidate(int cacheid, uint32 hash);
static void close_all(int code, Datum arg);

RaConn *
ra_conn_get(const char *node, RaConnPurpose purpose)
{
	bool		again;
	RaConn	   *conn = take(node, purpose, &again);

	if (again)
		return conn;

	/* a branch sends by itself what goes over a connection that it has used before */
	if (purpose == RA_CONN_BRANCH && conn->connected && conn->greeting.sql)
		greet(conn);
	(void) ra_conn_connect_all(&conn, 1, -1);
	ra_conn_connected(conn);
	return conn;
}

RaConn *
ra_conn_begin(const char *node)
{
	bool		again;

	return take(node, RA_CONN_QUERY, &again);
}

ForeignServer *
ra_conn_credentials(const char *node, UserMapping **mapping, bool *trusted)
{
	Oid			userid = GetUserId();
	ForeignServer *server;

	if (!SearchSysCacheExists1(AUTHOID, ObjectIdGetDatum(userid)))
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_OBJECT),
				 errmsg("the role of this session has been dropped"),
				 errhint("Connect again, as another role.")));
	server = ra_node_server(node, false);
	if (!ra_may_use_server(server->serverid, userid))
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("permission denied for node \"%s\"", server->servername),
				 errhint("GRANT USAGE ON FOREIGN SERVER %s TO %s",
						 quote_identifier(server->servername),
						 quote_identifier(GetUserNameFromId(userid, false)))));
	*mapping = find_mapping(server, userid);
	*trusted = superuser_arg(userid) ||
		!ra_option_bool((*mapping)->options, "password_required", true);
	return server;
}

/* From the pool, or one that has begun to connect.  again: it was taken before. */
static RaConn *
take(const char *node, RaConnPurpose purpose, bool *again)
{
	ForeignServer *server;
	UserMapping *mapping;
	bool		trusted;
	RaConn	   *conn;

	initialize();
	server = ra_conn_credentials(node, &mapping, &trusted);
	conn = find_connection(mapping, trusted, purpose);
	*again = conn && conn->taken;
	if (*again)
	{
		if (purpose == RA_CONN_BRANCH)
			return conn;
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_IN_USE),
				 errmsg("the connection to node \"%s\" is in use", server->servername),
				 errdetail("A statement that runs there waits for something that would run there, too.")));
	}

	/* one that was closed since its last use is replaced here, before anything is sent */
	if (conn && !usable(conn))
	{
		ra_conn_close(conn);
		conn = NULL;
	}
	if (conn == NULL)
		conn = make_connection(server, mapping, trusted, purpose);
	else if (conn->greeting.sql == NULL)
	{
		const char *standby = PQparameterStatus(conn->pg, "in_hot_standby");

		if (standby && strcmp(standby, "on") == 0)
			ra_greeting_make(&conn->greeting, server, NULL, purpose != RA_CONN_LOOK);
	}

	conn->taken = true;
	conn->nestlevel = GetCurrentTransactionNestLevel();
	conn->last_taken = ++taken_counter;
	return conn;
}

bool
ra_conn_connect_all(RaConn **conns, int n, int timeout)
{
	RaConnecting **all = palloc(n * sizeof(RaConnecting *));
	int			waiting = 0;
	bool		done;
	int			i;

	for (i = 0; i < n; i++)
	{
		if (!conns[i]->connected)
			all[waiting++] = &conns[i]->connecting;
	}
	done = waiting == 0 || ra_connect_wait(all, waiting, timeout);
	pfree(all);
	return done;
}

void
ra_conn_keep_open(int n)
{
	most_open = Max(most_open, n);
}

bool
ra_conn_silent(RaConn *conn)
{
	return !conn->connected && conn->connecting.status == PGRES_POLLING_READING;
}

void
ra_conn_connected(RaConn *conn)
{
	if (!conn->connected)
	{
		conn->pg = ra_connect_finish(&conn->connecting, conn->node);
		conn->serial = ra_socket_serial();
		PQsetNoticeReceiver(conn->pg, notice, conn);
		ra_nodestat_reached(conn->node, true);
	}
	conn->connected = true;
}

void
ra_conn_release(RaConn *conn)
{
	PGTransactionStatusType status = PQtransactionStatus(conn->pg);
	char	   *node = pstrdup(conn->node);

	Assert(conn->taken && !conn->busy);
	PQclear(conn->result);
	conn->result = NULL;
	conn->taken = conn->adopted = false;
	if (status == PQTRANS_IDLE && worth_keeping(conn) && number_open(NULL) <= most_open)
		return;

	ra_conn_close(conn);
	if (status == PQTRANS_INTRANS || status == PQTRANS_INERROR)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_TRANSACTION_STATE),
				 errmsg("a statement has left a transaction open on node \"%s\"", node),
				 errdetail("It was rolled back."),
				 errhint("Each statement is a transaction of its own there.")));
	pfree(node);
}

void
ra_conn_send(RaConn *conn, const char *sql, int nparams, const char *const *params, bool row_by_row)
{
	bool		sent;

	Assert(conn->taken && !conn->busy);
	if (conn->greeting.sql && !ra_may_follow(sql))
		greet(conn);
	PQclear(conn->result);
	conn->result = NULL;

	conn->busy = true;
	conn->greeting_runs = conn->greeting.sql != NULL;
	conn->row_by_row = row_by_row;
	conn->position = 0;
	conn->failed = false;
	ra_nodestat_begin(conn->node);
	sent = (!conn->greeting_runs ||
			(PQenterPipelineMode(conn->pg) &&
			 PQsendQueryParams(conn->pg, conn->greeting.sql, 0, NULL, NULL, NULL, NULL, 0))) &&
		PQsendQueryParams(conn->pg, sql, nparams, NULL, params, NULL, NULL, 0) &&
		(!conn->greeting_runs || PQpipelineSync(conn->pg));
	if (!sent)
	{
		conn->lost = true;		/* as good as */
		ereport(ERROR,
				(errcode(ERRCODE_CONNECTION_FAILURE),
				 errmsg("could not send a statement to node \"%s\"", conn->node),
				 errdetail_internal("%s", pchomp(PQerrorMessage(conn->pg)))));
	}
	if (row_by_row && !conn->greeting_runs)
		PQsetSingleRowMode(conn->pg);

	/* trouble shows when the answer is waited for */
	(void) PQflush(conn->pg);
}

PGresult *
ra_conn_next(RaConn *conn)
{
	for (;;)
	{
		PGresult   *res;

		while (!ra_conn_result_ready(conn))
			wait_for_any(&conn, 1, -1);
		if (ra_conn_take_result(conn, &res))
		{
			statement_ended(conn);
			ra_conn_check(conn);
			return NULL;
		}
		if (res == NULL)
			continue;
		keep_result(conn, res);
		if (!ra_conn_is_failure(conn->result))
			return conn->result;
	}
}

void
ra_conn_wait_all(RaConn **conns, int n)
{
	(void) ra_conn_wait_all_for(conns, n, -1);
}

bool
ra_conn_wait_all_for(RaConn **conns, int n, int timeout)
{
	instr_time	start;
	instr_time	now;
	long		left = -1;
	bool		done;

	INSTR_TIME_SET_CURRENT(start);
	do
	{
		int			i;

		done = true;
		for (i = 0; i < n; i++)
		{
			RaConn	   *conn = conns[i];

			while (conn->busy && ra_conn_result_ready(conn))
			{
				PGresult   *res;

				if (ra_conn_take_result(conn, &res))
					statement_ended(conn);
				else if (res)
					keep_result(conn, res);
			}
			if (conn->busy)
				done = false;
		}
		if (!done && timeout >= 0)
		{
			INSTR_TIME_SET_CURRENT(now);
			INSTR_TIME_SUBTRACT(now, start);
			left = timeout - (long) INSTR_TIME_GET_MILLISEC(now);
			if (left <= 0)
				break;
		}
		if (!done)
			wait_for_any(conns, n, left);
	} while (!done);
	return done;
}

bool
ra_conn_busy(RaConn *conn)
{
	return conn->busy;
}

PGresult *
ra_conn_result(RaConn *conn)
{
	return conn->result;
}

const char *
ra_conn_node(RaConn *conn)
{
	return conn->node;
}

PGconn *
ra_conn_pg(RaConn *conn)
{
	return conn->pg;
}

uint64
ra_conn_serial(RaConn *conn)
{
	return conn->serial;
}

void
ra_conn_adopt(RaConn *conn)
{
	Assert(conn->taken && !conn->busy && conn->purpose == RA_CONN_BRANCH);
	conn->adopted = true;
}

void
ra_conn_drop(RaConn *conn)
{
	if (conn->connected && ra_conn_lost(conn))
		ra_nodestat_reached(conn->node, false);
	ra_conn_close(conn);
}

bool *
ra_conn_unreplicated(RaConn *conn)
{
	return &conn->unreplicated;
}

uint32 *
ra_conn_notes(RaConn *conn)
{
	return &conn->notes;
}

char *
ra_conn_part(RaConn *conn)
{
	return conn->part;
}

bool
ra_conn_refused(RaConn *conn, const PGresult *res, RaConnFailure *why)
{
	return ra_greeting_refused(&conn->greeting, conn->node, res, why);
}

bool
ra_conn_lost(RaConn *conn)
{
	return conn->lost || PQstatus(conn->pg) != CONNECTION_OK;
}

bool
ra_conn_wanted(RaConn *conn)
{
	return ra_session_is(conn->pg, conn->kind);
}

static void
initialize(void)
{
	static bool initialized = false;

	if (initialized)
		return;
	ra_on_syscache(FOREIGNSERVEROID, invalidate);
	ra_on_syscache(USERMAPPINGOID, invalidate);
	on_proc_exit(close_all, (Datum) 0);
	initialized = true;
}

static UserMapping *
find_mapping(ForeignServer *server, Oid userid)
{
	if (!SearchSysCacheExists2(USERMAPPINGUSERSERVER, ObjectIdGetDatum(userid),
							   ObjectIdGetDatum(server->serverid)) &&
		!SearchSysCacheExists2(USERMAPPINGUSERSERVER, ObjectIdGetDatum(InvalidOid),
							   ObjectIdGetDatum(server->serverid)))
	{
		const char *user = quote_identifier(GetUserNameFromId(userid, false));

		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_OBJECT),
				 errmsg("role %s has no user mapping for node \"%s\"", user, server->servername),
				 errhint("Make one with CREATE USER MAPPING; its options user and password say who "
						 "connects.")));
	}
	return GetUserMapping(userid, server->serverid);
}

/* A mapping that names no user connects each role under its own name, even if it is for PUBLIC */
static Oid
connecting_role(const UserMapping *mapping)
{
	const char *user = ra_option(mapping->options, "user");

	return user == NULL || user[0] == '\0' ? mapping->userid : InvalidOid;
}

static RaConn *
find_connection(const UserMapping *mapping, bool trusted, RaConnPurpose purpose)
{
	dlist_iter	iter;

	dlist_foreach(iter, &ra_connections)
	{
		RaConn	   *conn = dlist_container(RaConn, list, iter.cur);

		if (conn->mapping == mapping->umid && conn->trusted == trusted &&
			conn->purpose == purpose && conn->role == connecting_role(mapping))
			return conn;
	}
	return NULL;
}

static RaConn *
make_connection(ForeignServer *server, UserMapping *mapping, bool trusted, RaConnPurpose purpose)
{
	RaConn	   *conn;

	make_room();
	conn = MemoryContextAllocZero(TopMemoryContext, sizeof(RaConn));
	strlcpy(conn->node, server->servername, NAMEDATALEN);
	conn->mapping = mapping->umid;
	conn->role = connecting_role(mapping);
	conn->trusted = trusted;
	conn->purpose = purpose;
	conn->kind = ra_session_kind(server->options);
	conn->server_hash = GetSysCacheHashValue1(FOREIGNSERVEROID, ObjectIdGetDatum(server->serverid));
	conn->mapping_hash = GetSysCacheHashValue1(USERMAPPINGOID, ObjectIdGetDatum(mapping->umid));
	dlist_push_tail(&ra_connections, &conn->list);

	PG_TRY();
	{
		make_greeting(conn, server);
		ra_connect_start(&conn->connecting, server, mapping, trusted);
	}
	PG_CATCH();
	{
		ra_conn_close(conn);
		PG_RE_THROW();
	}
	PG_END_TRY();
	return conn;
}

static void
make_room(void)
{
	RaConn	   *oldest;

	if (number_open(&oldest) >= most_open && oldest)
		ra_conn_close(oldest);
}

/* *oldest: the one longest unused, or NULL */
static int
number_open(RaConn **oldest)
{
	int			n = 0;
	dlist_iter	iter;

	if (oldest)
		*oldest = NULL;
	dlist_foreach(iter, &ra_connections)
	{
		RaConn	   *conn = dlist_container(RaConn, list, iter.cur);

		n++;
		if (oldest && !conn->taken && (*oldest == NULL || conn->last_taken < (*oldest)->last_taken))
			*oldest = conn;
	}
	return n;
}

/*
 * What a node says besides results is dropped, and must not end up in the server's
 * log.  An error while nothing runs is its last word.
 *
 * One warning matters.  If somebody cancels the wait for a synchronous standby, COMMIT and
 * PREPARE TRANSACTION succeed all the same, and only warn.  That warning has no SQLSTATE of its
 * own, and other words in each language, but it names the function that it comes from.
 */
static void
notice(void *arg, const PGresult *res)
{
	RaConn	   *conn = arg;
	const char *severity = PQresultErrorField(res, PG_DIAG_SEVERITY_NONLOCALIZED);
	const char *function = PQresultErrorField(res, PG_DIAG_SOURCE_FUNCTION);

	if (severity && (strcmp(severity, "FATAL") == 0 || strcmp(severity, "PANIC") == 0))
		conn->lost = true;
	if (function && strcmp(function, "SyncRepWaitForLSN") == 0)
		conn->unreplicated = true;
}

/* Is a connection on which nothing runs as good as a new one? */
static bool
usable(RaConn *conn)
{
	while (PQstatus(conn->pg) == CONNECTION_OK && !conn->lost)
	{
		struct pollfd socket = {.fd = PQsocket(conn->pg),.events = POLLIN};
		PGnotify   *notify;
		int			rc = poll(&socket, 1, 0);

		if (rc < 0 && errno == EINTR)
			continue;
		if (rc <= 0)
			break;
		if (!PQconsumeInput(conn->pg))
			return false;
		(void) PQisBusy(conn->pg);	/* has a look at what has arrived */
		while ((notify = PQnotifies(conn->pg)) != NULL)
			PQfreemem(notify);
	}
	return worth_keeping(conn) && (conn->greeting.sql || settings_right(conn));
}

/* As far as is known: who takes it next has a closer look */
static bool
worth_keeping(RaConn *conn)
{
	return PQstatus(conn->pg) == CONNECTION_OK && !conn->lost && !conn->invalidated && conn->connected &&
		ra_conn_wanted(conn);
}

static bool
settings_right(RaConn *conn)
{
	const char *datestyle;
	const char *intervalstyle;
	const char *encoding;

	datestyle = PQparameterStatus(conn->pg, "DateStyle");
	intervalstyle = PQparameterStatus(conn->pg, "IntervalStyle");
	encoding = PQparameterStatus(conn->pg, "client_encoding");
	return datestyle && strcmp(datestyle, DATESTYLE) == 0 &&
		intervalstyle && strcmp(intervalstyle, INTERVALSTYLE) == 0 &&
		encoding && pg_char_to_encoding(encoding) == GetDatabaseEncoding();
}

static void
make_greeting(RaConn *conn, ForeignServer *server)
{
	const char *settings = conn->purpose == RA_CONN_BRANCH ? RA_GREETING_BRANCH : RA_GREETING_QUERY;

	ra_greeting_make(&conn->greeting, server, settings, conn->purpose != RA_CONN_LOOK);
}

/* The greeting as a message of its own, for a statement that can't follow it in one transaction */
static void
greet(RaConn *conn)
{
	ra_conn_send(conn, "SELECT", 0, NULL, false);
	ra_conn_wait_all(&conn, 1);
	ra_conn_check(conn);
}

/* Never throws */
void
ra_conn_close(RaConn *conn)
{
	dlist_delete(&conn->list);
	if (!conn->connected && ra_connect_is_unreachable(&conn->connecting))
		ra_nodestat_reached(conn->node, false);
	if (conn->busy)
		ra_nodestat_end(conn->node);
	PQclear(conn->result);
	ra_connect_end(&conn->connecting);
	ra_greeting_free(&conn->greeting);
	if (conn->pg)
	{
		PQfinish(conn->pg);
		ReleaseExternalFD();
	}
	pfree(conn);
}

bool
ra_conn_result_ready(RaConn *conn)
{
	if (PQstatus(conn->pg) != CONNECTION_OK || conn->lost || PQflush(conn->pg) < 0)
		return true;
	return !PQisBusy(conn->pg);
}

bool
ra_conn_take_result(RaConn *conn, PGresult **res)
{
	*res = PQgetResult(conn->pg);
	if (!conn->greeting_runs)
		return *res == NULL;
	if (*res == NULL)
	{
		if (ra_conn_lost(conn))
			return true;
		if (conn->position++ == 0 && conn->row_by_row)
			PQsetSingleRowMode(conn->pg);
		return false;
	}
	switch (PQresultStatus(*res))
	{
		case PGRES_PIPELINE_SYNC:
			PQclear(*res);
			*res = NULL;
			(void) PQexitPipelineMode(conn->pg);
			conn->greeting_runs = false;
			if (!conn->failed)
				ra_greeting_free(&conn->greeting);
			return true;
		case PGRES_PIPELINE_ABORTED:
			PQclear(*res);
			*res = NULL;
			return false;
		default:
			break;
	}
	if (ra_conn_is_failure(*res))
	{
		conn->failed = true;
		if (conn->position == 0)
			conn->invalidated = true;	/* who is there is of no use */
	}
	else if (conn->position == 0)
	{
		PQclear(*res);
		*res = NULL;
	}
	return false;
}

/*
 * Until something has happened on a connection that has no result yet, or the
 * latch is set, or so many milliseconds are over (-1: without limit)
 */
static void
wait_for_any(RaConn **conns, int n, long timeout)
{
	RaSocket   *sockets = palloc(n * sizeof(RaSocket));
	RaConn	  **waiting = palloc(n * sizeof(RaConn *));
	int			nwaiting = 0;
	bool		latch;
	int			i;

	for (i = 0; i < n; i++)
	{
		RaConn	   *conn = conns[i];
		int			unsent;

		if (!conn->busy || ra_conn_result_ready(conn))
			continue;
		unsent = PQflush(conn->pg);
		if (unsent < 0 || PQsocket(conn->pg) == PGINVALID_SOCKET)
		{
			conn->lost = true;	/* just now */
			timeout = 0;
			continue;
		}
		waiting[nwaiting] = conn;
		sockets[nwaiting++] = (RaSocket)
		{
			.fd = PQsocket(conn->pg),.serial = conn->serial,
				.events = WL_SOCKET_READABLE | (unsent > 0 ? WL_SOCKET_WRITEABLE : 0)
		};
	}
	latch = ra_wait_for_sockets(sockets, nwaiting, timeout, ra_wait_event(&wait_event, "RiskAlertNode"));
	for (i = 0; i < nwaiting; i++)
	{
		if (sockets[i].ready && !PQconsumeInput(waiting[i]->pg))
			waiting[i]->lost = true;
	}
	pfree(sockets);
	pfree(waiting);
	if (latch)
		CHECK_FOR_INTERRUPTS();
}

static void
statement_ended(RaConn *conn)
{
	conn->busy = false;
	ra_nodestat_end(conn->node);
	if (conn->result != NULL && !ra_conn_is_failure(conn->result))
		ra_nodestat_reached(conn->node, true);
}

/*
 * The first failure stays: when a node ends a connection, another one follows
 * that tells less.  COPY wants a dialogue, and is refused; clean_up() closes the
 * connection.
 */
static void
keep_result(RaConn *conn, PGresult *res)
{
	ExecStatusType status = PQresultStatus(res);

	if (conn->result && ra_conn_is_failure(conn->result))
	{
		PQclear(res);
		return;
	}
	PQclear(conn->result);
	conn->result = res;
	if (status == PGRES_COPY_IN || status == PGRES_COPY_OUT || status == PGRES_COPY_BOTH)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("COPY from or to the client cannot be run on a node"),
				 errcontext("statement on node \"%s\"", conn->node)));
}

void
ra_conn_give_back(RaConn *conn, bool good)
{
	/* a node that has not even answered a cancel request counts as unreachable too */
	if (conn->connected && (ra_conn_lost(conn) || (!good && PQisBusy(conn->pg))))
		ra_nodestat_reached(conn->node, false);
	if (conn->busy)
		statement_ended(conn);
	PQclear(conn->result);
	conn->result = NULL;
	conn->taken = false;
	if (!good || PQtransactionStatus(conn->pg) != PQTRANS_IDLE || !worth_keeping(conn))
		ra_conn_close(conn);
}

static void
invalidate(int cacheid, uint32 hash)
{
	dlist_iter	iter;

	dlist_foreach(iter, &ra_connections)
	{
		RaConn	   *conn = dlist_container(RaConn, list, iter.cur);

		if (hash == 0 || hash == (cacheid == FOREIGNSERVEROID ? conn->server_hash : conn->mapping_hash))
			conn->invalidated = true;
	}
}

/* The transaction has ended, and shared memory is out of reach */
static void
close_all(int code, Datum arg)
{
	dlist_mutable_iter iter;

	dlist_foreach_modify(iter, &ra_connections)
	{
		RaConn	   *conn = dlist_container(RaConn, list, iter.cur);

		conn->busy = false;
		ra_connect_end(&conn->connecting);
		ra_conn_close(conn);
	}
}
