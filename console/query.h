/*
 * query.h
 *	  Calls of libpq that give up on a server which does not answer.
 */
#ifndef RA_CONSOLE_QUERY_H
#define RA_CONSOLE_QUERY_H

#include <libpq-fe.h>
#include <stdbool.h>

#define QUERY_NO_ANSWER "the database server does not answer"

/* Like PQexec(), but returns NULL after this many seconds.  The connection must then be closed. */
extern PGresult *query_run(PGconn *conn, const char *sql, int seconds);

/* Cancel the running statement.  Returns false if the server has not confirmed that in time. */
extern bool query_cancel(PGconn *conn, int seconds);

#endif							/* RA_CONSOLE_QUERY_H */
