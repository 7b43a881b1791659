/*
 * connection_abort.c
 *	  Cancels statements on node connections, and releases the connections at transaction end.
 *
 * When a (sub)transaction that has taken a connection aborts, its statement is cancelled (clean_up()).  This must
 * neither throw nor take long, so it uses poll(2) with a deadline.  A connection whose statement has not ended by
 * the deadline is closed.  So is one that turns out to be unusable when it is next taken.  If the cancel request
 * does not reach the node, the statement may keep running there for a while.
 */
#include "postgres.h"

#include <poll.h>

#include "access/xact.h"
#include "portability/instr_time.h"

#include "cluster/net/connection_state.h"
#include "cluster/net/waiting.h"

#define CANCEL_TIMEOUT 5		/* total seconds to wait for all connections of a transaction */
#define CANCEL_REPEAT_MS 1000

static void start_cancelling(RaConn *conn);
static bool await_cancel(RaConn *conn, instr_time start, int seconds);
static bool end_cancelling(RaConn *conn, instr_time start, int seconds);
static bool drain_results(RaConn *conn, instr_time start, int seconds);

/*
 * Release the connections taken at this transaction nesting level or deeper.  All statements are
 * cancelled first and awaited afterwards, so that one deadline covers them all.  Never throws.
 */
static void
clean_up(int nestlevel)
{
	instr_time	start;
	dlist_mutable_iter iter;

	INSTR_TIME_SET_CURRENT(start);
	dlist_foreach_modify(iter, &ra_connections)
	{
		RaConn	   *conn = dlist_container(RaConn, list, iter.cur);

		if (conn->taken && !conn->adopted && conn->nestlevel >= nestlevel && conn->busy)
			start_cancelling(conn);
	}
	dlist_foreach_modify(iter, &ra_connections)
	{
		RaConn	   *conn = dlist_container(RaConn, list, iter.cur);

		if (conn->taken && !conn->adopted && conn->nestlevel >= nestlevel)
			ra_conn_give_back(conn, !conn->busy || end_cancelling(conn, start, CANCEL_TIMEOUT));
	}
}

void
ra_conn_cancel_all(RaConn **conns, bool *good, int n, int seconds)
{
	instr_time	start;
	int			i;

	INSTR_TIME_SET_CURRENT(start);
	for (i = 0; i < n; i++)
		start_cancelling(conns[i]);
	for (i = 0; i < n; i++)
		good[i] = await_cancel(conns[i], start, seconds);
}

void
ra_conn_abandon_all(RaConn **conns, int n, int seconds)
{
	instr_time	start;
	int			i;

	INSTR_TIME_SET_CURRENT(start);
	for (i = 0; i < n; i++)
		start_cancelling(conns[i]);
	for (i = 0; i < n; i++)
		ra_conn_give_back(conns[i], end_cancelling(conns[i], start, seconds));
}

static void
start_cancelling(RaConn *conn)
{
	if (PQtransactionStatus(conn->pg) != PQTRANS_ACTIVE)
		return;
	ra_cancel_start(&conn->cancel, conn->pg, CANCEL_TIMEOUT);
	conn->cancelling = true;
}

/* Wait until no cancel request is in flight; return false if its outcome is unknown */
static bool
await_cancel(RaConn *conn, instr_time start, int seconds)
{
	bool		good = true;

	if (conn->cancelling)
		good = ra_cancel_end(&conn->cancel, ra_ms_left(start, seconds));
	conn->cancelling = false;
	return good;
}

static bool
end_cancelling(RaConn *conn, instr_time start, int seconds)
{
	return await_cancel(conn, start, seconds) && drain_results(conn, start, seconds);
}

/*
 * Discard a cancelled statement's remaining results; return false if their end is not reached.
 *
 * The cancel request is repeated while the statement goes on, because a server drops a pending cancel request when
 * it reads the statement's next protocol message.
 */
static bool
drain_results(RaConn *conn, instr_time start, int seconds)
{
	int			repeat_at = ra_ms_left(start, seconds) - CANCEL_REPEAT_MS;

	for (;;)
	{
		PGresult   *res;
		ExecStatusType status;
		bool		ended;

		/* libpq would wait for the results of a message that was only partly sent */
		if (ra_conn_lost(conn))
			return false;
		while (!ra_conn_result_ready(conn))
		{
			struct pollfd socket = {.fd = PQsocket(conn->pg),.events = POLLIN};
			int			left = ra_ms_left(start, seconds);

			if (left == 0)
				return false;
			if (left <= repeat_at)
			{
				start_cancelling(conn);
				if (!await_cancel(conn, start, seconds))
					return false;
				repeat_at = ra_ms_left(start, seconds) - CANCEL_REPEAT_MS;
				continue;
			}
			if (PQflush(conn->pg) > 0)
				socket.events |= POLLOUT;
			if (poll(&socket, 1, left - Max(repeat_at, 0)) > 0 && (socket.revents & ~POLLOUT) &&
				!PQconsumeInput(conn->pg))
				return false;
		}
		ended = ra_conn_take_result(conn, &res);
		if (ra_conn_lost(conn))
		{
			PQclear(res);
			return false;
		}
		if (ended)
			return true;
		if (res == NULL)
			continue;
		status = PQresultStatus(res);
		PQclear(res);
		if (status == PGRES_COPY_IN || status == PGRES_COPY_OUT || status == PGRES_COPY_BOTH)
			return false;
	}
}

void
ra_conn_xact(XactEvent event)
{
	dlist_mutable_iter iter;

	if (dlist_is_empty(&ra_connections))
		return;
	switch (event)
	{
		case XACT_EVENT_COMMIT:
		case XACT_EVENT_PARALLEL_COMMIT:
		case XACT_EVENT_ABORT:
		case XACT_EVENT_PARALLEL_ABORT:
		case XACT_EVENT_PREPARE:
			clean_up(0);
			dlist_foreach_modify(iter, &ra_connections)
			{
				RaConn	   *conn = dlist_container(RaConn, list, iter.cur);

				if (conn->invalidated && !conn->taken)
					ra_conn_close(conn);
			}
			break;
		default:
			break;
	}
}

void
ra_conn_subxact(SubXactEvent event)
{
	int			level = GetCurrentTransactionNestLevel();
	dlist_iter	iter;

	if (dlist_is_empty(&ra_connections))
		return;
	if (event == SUBXACT_EVENT_ABORT_SUB)
		clean_up(level);
	else if (event == SUBXACT_EVENT_COMMIT_SUB)
	{
		dlist_foreach(iter, &ra_connections)
		{
			RaConn	   *conn = dlist_container(RaConn, list, iter.cur);

			if (conn->taken && conn->nestlevel == level)
				conn->nestlevel--;
		}
	}
}
