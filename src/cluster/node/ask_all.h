/*
 * ask_all.h
 *	  Runs one query on many nodes in parallel.  A node that fails does not affect the others.
 *
 *	ra_ask_all(asked, n, sql, 3000, 5000);
 *	if (asked[i]->conn)
 *		...										-- ra_conn_result() is its result or error
 *	ra_conn_abandon_all(&asked[i]->conn, 1, 0);
 */
#ifndef RA_ASK_ALL_H
#define RA_ASK_ALL_H

#include "postgres.h"

#include "datatype/timestamp.h"

#include "cluster/net/connection.h"

typedef struct RaAsked
{
	const char *node;
	int			nparams;
	const char **params;		/* the query's parameters, as texts */

	RaConn	   *conn;			/* the connection that has the answer; NULL if there is none, see "why" */
	RaConnFailure why;
	bool		silent;			/* true if there is no answer because the time has run out */
	TimestampTz asked_at;		/* local time of asking; the node answered between this and answered_at */
	TimestampTz answered_at;
} RaAsked;

/*
 * Query the nodes in parallel, with the current user's privileges on each node.  Connecting may take connect_ms for
 * all nodes together, and answering another answer_ms.  Statements that are still running are then cancelled,
 * within a second.  Raises an ERROR only if the caller is cancelled.
 */
extern void ra_ask_all(RaAsked **asked, int n, const char *sql, int connect_ms, int answer_ms);

#endif							/* RA_ASK_ALL_H */
