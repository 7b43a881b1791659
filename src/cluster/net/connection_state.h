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
	dlist_node	list;			/* in ra_connections */

	/* what the connection is for */
	char		node[NAMEDATALEN];
	Oid			mapping;
	Oid			role;			/* InvalidOid if the mapping names the remote user */
	bool		trusted;		/* may connect without a password */
	RaConnPurpose purpose;
	RaSessionKind kind;			/* what the server's options ask for */
	uint32		server_hash;	/* syscache hash values, for invalidation */
	uint32		mapping_hash;

	PGconn	   *pg;				/* NULL until it is connected */
	uint64		serial;			/* identifies its socket */
	RaConnecting connecting;
	bool		connected;		/* connected and checked */
	RaGreeting	greeting;		/* must be sent before anything else */
	bool		greeting_runs;	/* the message in flight starts with the greeting */
	bool		row_by_row;		/* the statement's rows are wanted one at a time */
	int			position;		/* whose results come next: 0 greeting, 1 statement */
	bool		failed;			/* the greeting or the statement failed */
	PGresult   *result;			/* the latest result */
	uint64		last_taken;		/* sequence number of its latest use */
	bool		invalidated;	/* server or mapping has changed */
	bool		lost;			/* closed by the node */
	bool		unreplicated;	/* see ra_conn_unreplicated() */
	uint32		notes;			/* for use by its owner */
	char		part[RA_PART_NAME_SIZE];	/* see ra_conn_part() */

	bool		taken;
	bool		adopted;		/* released by its owner, not at transaction end */
	int			nestlevel;		/* the (sub)transaction that has taken it */
	bool		busy;			/* a statement was sent and has not finished */

	RaCancel	cancel;			/* valid while "cancelling" */
	bool		cancelling;
};

/* All connections of this session */
extern dlist_head ra_connections;

/* Can PQgetResult() be called without blocking? */
extern bool ra_conn_result_ready(RaConn *conn);

/*
 * Fetch a result that is ready.  *res is the statement's next result, or NULL if what arrived was
 * something else.  Returns true if no more results follow.
 */
extern bool ra_conn_take_result(RaConn *conn, PGresult **res);

/* Release a connection.  "good" means that nothing is running on it any more. */
extern void ra_conn_give_back(RaConn *conn, bool good);
extern void ra_conn_close(RaConn *conn);

#endif							/* RA_CONNECTION_STATE_H */
