/*
 * ask_owners.c
 *	  Gets the features of shared entities from their owners, in two round trips.
 *
 * 1. The barrier.  Every node sends its committed changes to the owners, and returns a token.  The
 *	  token changes whenever the owners may have missed a change of that node.
 * 2. The questions go to the owners, with a stamp made of all tokens.  An owner that sees a new
 *	  stamp discards its windows first.
 *
 * So an answer counts all that was committed on any node before the barrier.  Whatever fails here,
 * the requests just stay unanswered, and the caller reads the windows from the tables.
 */
#include "postgres.h"

#include "access/xact.h"
#include "access/xlog.h"
#include "common/hashfn.h"
#include "utils/builtins.h"

#include "cluster/lock/locktable.h"
#include "cluster/node/try.h"
#include "guc.h"
#include "scale/calls.h"
#include "scale/message.h"
#include "scale/scale.h"
#include "shmem.h"

/* An owner's reply */
typedef struct Reply
{
	const RaFeatureSet *fs;
	const RaRouting *routing;
	List	   *requests;
	const char *answers;
} Reply;

static void read_reply(void *arg);
static int64 pass_barrier(const RaFeatureSet *fs, const RaRouting *routing);

void
ra_ask_owners(RaFeatureSet *fs, List *requests, bool load)
{
	RaRouting  *routing;
	List	  **by_owner;
	List	   *calls = NIL;
	int64		stamp;
	int			next = 0;

	if (ra_shared == NULL || IsInParallelMode() || RecoveryInProgress() || ra_cluster->passive)
		return;
	routing = ra_routing(fs);
	stamp = pass_barrier(fs, routing);
	if (stamp == 0)
		return;
	fs->placement->asked = true;

	by_owner = ra_requests_by_owner(fs, routing, requests);
	for (int o = 0; o < routing->nowners; o++)
	{
		List	   *params;

		if (by_owner[o] == NIL)
			continue;
		params = list_make5(fs->name, ra_int8_text(routing->signature), ra_node_name,
							ra_write_requests(fs, routing, by_owner[o]), ra_int8_text(stamp));
		calls = lappend(calls, ra_call(routing->owners[o].name,
									   lappend(params, load ? "true" : "false")));
	}
	ra_calls_run(calls, "SELECT risk_alert_internal._answer_requests($1, $2, $3, $4, $5, $6)",
				 ra_node_timeout);
	for (int o = 0; o < routing->nowners; o++)
	{
		const char *answers = by_owner[o] != NIL ? ra_call_value(list_nth(calls, next++)) : NULL;

		if (answers != NULL)
			(void) ra_try(read_reply, &(Reply) {fs, routing, by_owner[o], answers});
	}
	ra_calls_end(calls);
}

/* Fails if a value is not valid on this node yet, such as a new label of an enum */
static void
read_reply(void *arg)
{
	const Reply *reply = arg;

	ra_read_answers(reply->fs, reply->routing, reply->requests, reply->answers);
}

/* Return the stamp, or 0 if a node has not sent its changes */
static int64
pass_barrier(const RaFeatureSet *fs, const RaRouting *routing)
{
	List	   *params = list_make3(fs->name, ra_int8_text(routing->signature),
									ra_budget_in_worker() ? "true" : "false");
	List	   *calls = NIL;
	uint64		stamp = 0;
	bool		complete = true;
	ListCell   *lc;

	foreach(lc, routing->peers)
	{
		const RaPeer *peer = lfirst(lc);

		/* the barrier cannot be passed, and the other nodes may be waiting for that one too */
		if (ra_node_is_silent(peer->name))
			return 0;
		calls = lappend(calls, ra_call(peer->name, params));
	}
	ra_calls_run(calls, "SELECT risk_alert_internal._send_changes($1, $2, $3)", ra_node_timeout);
	foreach(lc, calls)
	{
		RaAsked    *call = lfirst(lc);
		const char *token = ra_call_value(call);

		if (token != NULL)
			stamp = hash_bytes_extended((const unsigned char *) token, (int) strlen(token), stamp);
		complete &= token != NULL;
	}
	ra_calls_end(calls);
	return complete ? (int64) (stamp | 1) : 0;
}
