/*
 * relay.h
 *	  What the relay (relay.c) and its callers (calls.c) share.
 */
#ifndef RA_RELAY_H
#define RA_RELAY_H

#include "postgres.h"

#include "fmgr.h"
#include "lib/ilist.h"
#include "libpq-fe.h"

#include "scale/area.h"
#include "scale/transport/calls.h"

/* The record of a node.  Only the relay writes it, except for "wanted". */
typedef struct RaNodeState
{
	bool		wanted;			/* true if a process has used the node since the relay last looked */
	uint32		changes;		/* number of times the node went down or came back; odd while it is down */
	bool		disowns;		/* true if the node had no foreign server for this one at the latest probe */
	char		reason[256];	/* why the node is down */
	TimestampTz busy_since[RA_CHANNELS];	/* by channel, since when an answer is outstanding, or 0 */
} RaNodeState;

/* The relay reads the clock every RA_TICK_MS; a gap of more than RA_HANG_MS means that it has hung */
#define RA_TICK_MS (RA_DOWN_MS / 4)
#define RA_HANG_MS (RA_DOWN_MS - RA_TICK_MS)

/* The relay's own record */
typedef struct RaInbox
{
	dsa_pointer calls;			/* list of the calls that the relay has not taken yet, latest first */
	TimestampTz awake_at;		/* when the relay last read the clock */
	TimestampTz recovered_at;	/* when a hang of this node, or an outage of another, last ended */
} RaInbox;

/* State of a call.  The caller or the relay, whichever is done with the call last, frees it. */
typedef enum RaRelayedState
{
	RA_RELAYED_WAITING,
	RA_RELAYED_DONE,
	RA_RELAYED_ABANDONED
} RaRelayedState;

/* A call in shared memory */
typedef struct RaRelayed
{
	dsa_pointer self;
	dsa_pointer next;			/* next call in the inbox */
	dlist_node	list;			/* link in one of the relay's private lists */
	pg_atomic_uint32 state;
	Latch	   *latch;			/* the caller's latch */
	dsa_pointer result;			/* an RaPackedResult, once the state is DONE; may be invalid */
	RaChannel	channel;
	int			nparams;
	char		texts[FLEXIBLE_ARRAY_MEMBER];	/* node, SQL (empty for a message), parameters */
} RaRelayed;

/* The result of a call in one piece of memory */
typedef struct RaPackedResult
{
	Size		size;
	int			errcode;		/* if not 0, "data" is the error message */
	int			nrows;
	int			ncolumns;
	char		data[FLEXIBLE_ARRAY_MEMBER];	/* each value: 'n' if null, else 'v' and its text */
} RaPackedResult;

extern RaPackedResult *ra_pack_rows(const PGresult *rows, int first, int n);
extern RaPackedResult *ra_pack_error(int errcode, const char *message);

/* Pack the error that a result reports */
extern RaPackedResult *ra_pack_failure(const PGresult *result);

/* Mark a call as done or abandoned.  If the other side has done so already, free the call and return false. */
extern bool ra_relayed_leave(RaRelayed *call, RaRelayedState state);

static inline RaNodeState *
ra_node_state(const char *node)
{
	return ra_area_record(RA_RECORD_NODE, 0, node, sizeof(RaNodeState));
}

static inline RaInbox *
ra_inbox(void)
{
	return ra_area_record(RA_RECORD_INBOX, 0, "", sizeof(RaInbox));
}

extern PGDLLEXPORT void ra_relay_main(Datum main_arg);

#endif							/* RA_RELAY_H */
