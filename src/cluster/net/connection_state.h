/*
 * connection_state.h
 *	  The fields of a node connection.  Private to src/cluster/net/connection*.c.
 */
#ifndef RA_CONNECTION_STATE_H
#define RA_CONNECTION_STATE_H

#include "postgres.h"

#include "lib/ilist.h"

#include "cluster/net/cancel.h"
#include "cluster/net/connect.h"
#include "cluster/net/connection.h"
#include "cluster/net/greeting.h"
#include "cluster/net/hosts.h"
#include "cluster/recovery/part.h"

struct RaConn
{
	dlist_node	list;			/* link in the list ra_connections */

	/* what the connection is for */
	char		node[NAMEDATALEN];
	Oid			mapping;
	Oid			role;			/* the connecting role; InvalidOid if the mapping names the remote user */
	bool		trusted;		/* true if it may connect without a password */
	RaConnPurpose purpose;
	RaSessionKind kind;			/* the kind of session that the foreign server's options ask for */
	uint32		server_hash;	/* syscache hash value of the foreign server, for invalidation */
	uint32		mapping_hash;

	PGconn	   *pg;				/* the libpq connection; NULL until it is connected */
	uint64		serial;			/* number that identifies the connection's socket */
	RaConnecting connecting;
	bool		connected;		/* true if the connection is established and checked */
	RaGreeting	greeting;		/* the statement that must be sent before any other */
	bool		greeting_runs;	/* true if the message in flight starts with the greeting */
	bool		row_by_row;		/* true if the statement's rows are wanted one at a time */
	int			position;		/* 0 if the greeting's results come next, 1 if the statement's do */
	bool		failed;			/* true if the greeting or the statement has failed */
	PGresult   *result;			/* the latest result */
	uint64		last_taken;		/* sequence number of the connection's latest use */
	bool		invalidated;	/* true if the foreign server or user mapping has changed */
	bool		lost;			/* true if the remote node has closed the connection */
	bool		unreplicated;	/* true if the node stopped waiting for its synchronous standby at a commit */
	uint32		notes;			/* flags for the connection's owner; see ra_conn_notes() */
	char		part[RA_PART_NAME_SIZE];	/* the remote database's name in global transactions; see part.h */

	bool		taken;
	bool		adopted;		/* true if its owner releases it, rather than the end of the transaction */
	int			nestlevel;		/* nesting level of the (sub)transaction that has taken the connection */
	bool		busy;			/* true if a statement was sent and has not finished */

	RaCancel	cancel;			/* the cancel request in progress; valid while "cancelling" is set */
	bool		cancelling;
};

/* All connections of this session */
extern dlist_head ra_connections;

/* Can PQgetResult() be called without blocking? */
extern bool ra_conn_result_ready(RaConn *conn);

/*
 * Fetch a result that is ready.  *res is the statement's next result, or the greeting's error.  It is NULL for the
 * results of a successful greeting, for pipeline markers, and at the end of the results.  Returns true if no more
 * results follow.
 */
extern bool ra_conn_take_result(RaConn *conn, PGresult **res);

/* Release a connection.  "good" means that nothing is running on it any more. */
extern void ra_conn_give_back(RaConn *conn, bool good);
extern void ra_conn_close(RaConn *conn);

#endif							/* RA_CONNECTION_STATE_H */
