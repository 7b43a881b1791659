/*
 * query.c
 *	  Calls of libpq that give up on a server which does not answer.
 *
 * The kernel of a frozen server still acknowledges packets and accepts connections, so neither
 * keepalives nor tcp_user_timeout notice it.  Its standby may have been promoted long ago.
 */
#include <poll.h>
#include <pthread.h>
#include <time.h>

#include "log.h"
#include "query.h"

#define POLL_MS 500

static void *send_cancel(void *argument);

PGresult *
query_run(PGconn *conn, const char *sql, int seconds)
{
	PGresult   *last = NULL;
	struct timespec began;
	struct timespec now;

	clock_gettime(CLOCK_MONOTONIC, &began);
	if (PQsetnonblocking(conn, 1) != 0 || !PQsendQuery(conn, sql))
		return PQmakeEmptyPGresult(conn, PGRES_FATAL_ERROR);
	do
	{
		struct pollfd watched = {.fd = PQsocket(conn),.events = PQflush(conn) > 0 ? POLLIN | POLLOUT : POLLIN};

		while (!PQisBusy(conn))
		{
			PGresult   *result = PQgetResult(conn);

			if (result == NULL)
			{
				(void) PQsetnonblocking(conn, 0);
				return last;
			}

			/* the first error tells more than the loss of the connection that may follow it */
			if (last != NULL && PQresultStatus(last) == PGRES_FATAL_ERROR)
				PQclear(result);
			else
			{
				PQclear(last);
				last = result;
			}
		}
		if (poll(&watched, 1, POLL_MS) > 0 && !PQconsumeInput(conn))
			return last != NULL && PQresultStatus(last) == PGRES_FATAL_ERROR ? last :
				(PQclear(last), PQmakeEmptyPGresult(conn, PGRES_FATAL_ERROR));
		clock_gettime(CLOCK_MONOTONIC, &now);
	} while (!PQisBusy(conn) || now.tv_sec - began.tv_sec <= seconds);
	PQclear(last);
	return NULL;
}

/* PQcancel() has no timeout, so it gets a thread that can be left behind */
bool
query_cancel(PGconn *conn, int seconds)
{
	PGcancel   *cancel = PQgetCancel(conn);
	struct timespec until;
	pthread_t	thread;

	if (cancel == NULL || pthread_create(&thread, NULL, send_cancel, cancel) != 0)
	{
		PQfreeCancel(cancel);
		return false;
	}
	clock_gettime(CLOCK_REALTIME, &until);
	until.tv_sec += seconds;
	if (pthread_timedjoin_np(thread, NULL, &until) == 0)
		return true;
	pthread_detach(thread);
	return false;
}

/* Thread: send a cancel request, wait until the server has signalled the backend, and free it */
static void *
send_cancel(void *argument)
{
	char		error[256];

	if (!PQcancel(argument, error, sizeof(error)))
		log_line("could not cancel a statement: %s", error);
	PQfreeCancel(argument);
	return NULL;
}
