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
#include "scale/calls.h"

/* The record of a node.  Only the relay writes it, except for "wanted". */
typedef struct RaNodeState
{
	bool		wanted;			/* somebody has used the node since the relay last looked */
	uint32		changes;		/* how often it went down or came back; odd while it is down */
	bool		disowns;		/* at the latest probe, it had no foreign server for this node */
	char		reason[256];	/* why it is down */
	TimestampTz busy_since[RA_CHANNELS];	/* since when it owes an answer, or 0 */
} RaNodeState;

/* The relay looks at the clock at least this often, and takes a longer gap for a hang */
#define RA_TICK_MS (RA_DOWN_MS / 4)
#define RA_HANG_MS (RA_DOWN_MS - RA_TICK_MS)

/* The relay's own record */
typedef struct RaInbox
{
	dsa_pointer calls;			/* those that it has not taken yet, latest first */
	TimestampTz awake_at;		/* when it last looked at the clock */
	TimestampTz recovered_at;	/* when a hang of this node, or an outage of another, last ended */
} RaInbox;

/* Of caller and relay, the one that is done with a call last frees it */
typedef enum RaRelayedState
{
	RA_RELAYED_WAITING,
	RA_RELAYED_DONE,
	RA_RELAYED_ABANDONED
} RaRelayedState;

/* A call in the area */
typedef struct RaRelayed
{
	dsa_pointer self;
	dsa_pointer next;			/* in the inbox */
	dlist_node	list;			/* for the relay */
	pg_atomic_uint32 state;
	Latch	   *latch;			/* the caller's */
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

/* Give up one side's interest in a call.  Returns false if the other side had done so already. */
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
