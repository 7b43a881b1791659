/*
 * calls.h
 *	  Statements that the server itself runs on the nodes of a stream.
 */
#ifndef RA_CALLS_H
#define RA_CALLS_H

#include "postgres.h"

#include "base/guc.h"
#include "features/eval/identity.h"

/*
 * The relay has one connection to each node for each channel, so that slow calls do not delay quick ones.  A node
 * that serves a query makes no calls of its own.  One that serves a message may wait for queries, and for messages
 * on channels that come earlier in this list.  Add new channels at the end, since messages contain these numbers.
 */
typedef enum RaChannel
{
	RA_CHANNEL_QUICK,			/* changes, and screens' questions about cached windows */
	RA_CHANNEL_READ,			/* queries of a table */
	RA_CHANNEL_BARRIER,
	RA_CHANNEL_LOAD,			/* questions for which the owner may load small windows */
	RA_CHANNEL_BATCH,			/* the same questions from the worker, and the worker's barriers */
	RA_CHANNEL_LARGE,			/* questions for which the owner may load a window of any size */
	RA_CHANNEL_BULK_READ		/* queries that load windows for BATCH and LARGE */
} RaChannel;

#define RA_CHANNELS (RA_CHANNEL_BULK_READ + 1)

/* A node is down if it owes an answer on the quick channel for this many milliseconds */
#define RA_DOWN_MS (ra_node_timeout / 5)

/* The longest wait for a large window, or for a round of the exchange process */
#define RA_LONGEST_MS (12 * (int64) ra_node_timeout)

/* How many milliseconds a call on a channel may take */
static inline int64
ra_channel_ms(RaChannel channel)
{
	return channel == RA_CHANNEL_LARGE ? RA_LONGEST_MS : ra_node_timeout;
}

/* RaCall.errcode of a call that has run out of time */
#define RA_ERRCODE_LATE ERRCODE_QUERY_CANCELED

typedef struct RaCall
{
	const char *node;
	RaChannel	channel;
	const char *sql;			/* the query; NULL if the only parameter is a message for _serve() */
	List	   *params;			/* the parameters, as C strings */

	int			errcode;		/* out: 0 if the call has succeeded */
	const char *error;
	int			nrows;
	int			ncolumns;
	char	  **values;			/* out: the result's values, row by row; NULL for a null value */

	struct RaRelayed *relayed;	/* private: the call's copy in shared memory while the relay has it */
	TimestampTz deadline;
} RaCall;

extern RaCall *ra_call(const char *node, RaChannel channel, const char *sql, List *params);

/*
 * Run a list of calls in parallel.  Calls to a node that is down fail at once.  The others fail after
 * risk_alert.node_timeout, or earlier within a screen's timeout (ra_nodes_deadline()).
 */
extern void ra_calls_run(List *calls);

/* Return a call's only value, or NULL if that is null or the call has failed */
extern char *ra_call_value(const RaCall *call);

/* Try to start the relay; return whether it runs.  Without it only queries work, over the session's connections. */
extern bool ra_relay_runs(void);

/*
 * Return 0 unless the node is known to be down, and otherwise a number that identifies this outage.
 * Also has the relay watch the node.  *reason is set if it is given and the node is down.
 */
extern uint32 ra_node_outage(const char *node, char **reason);

static inline bool
ra_node_is_down(const char *node)
{
	return ra_node_outage(node, NULL) != 0;
}

/* Is the node known to have no foreign server for this one, as after remove_node()? */
extern bool ra_node_disowns(const char *node);

/*
 * Has this node recently hung, or recently seen another node come back?  Then other nodes may have considered this
 * node down, and may not have told it yet that it has missed changes.
 */
extern bool ra_just_recovered(void);

/* Sleep for *ms milliseconds, but not beyond ra_nodes_deadline().  Pass 0 at first; each call raises *ms. */
extern void ra_back_off(int *ms);

extern Oid	ra_extension_owner(void);

/* Become the extension's owner, whose user mappings are used for all calls to nodes */
extern void ra_become_extension_owner(RaIdentity *save);

#endif							/* RA_CALLS_H */
