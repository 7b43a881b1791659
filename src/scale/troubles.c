/*
 * troubles.c
 *	  Tells SQL what this node knows of a stream's other nodes.
 *
 * These functions wait for no node.  The checks of view "protection" call _node_troubles() every second, which
 * keeps the relay probing the nodes.
 */
#include "postgres.h"

#include "access/xlog.h"
#include "funcapi.h"
#include "miscadmin.h"
#include "utils/builtins.h"
#include "utils/tuplestore.h"

#include "cluster/lock/locktable.h"
#include "rules/load/ruleset.h"
#include "runtime/shmem.h"
#include "scale/origin/exchange.h"
#include "scale/origin/origin.h"
#include "scale/owner/activity.h"
#include "scale/transport/calls.h"
#include "scale/transport/routing.h"

PG_FUNCTION_INFO_V1(ra_node_troubles);
PG_FUNCTION_INFO_V1(ra_node_needed_for_change);

/* Add a row to the function's result; node and reason may be NULL */
static void
add_trouble(FunctionCallInfo fcinfo, const char *kind, const char *node, const char *reason)
{
	ReturnSetInfo *result = (ReturnSetInfo *) fcinfo->resultinfo;
	Datum		values[] = {CStringGetTextDatum(kind), node != NULL ? CStringGetTextDatum(node) : 0,
	reason != NULL ? CStringGetTextDatum(reason) : 0};

	tuplestore_putvalues(result->setResult, result->setDesc, values,
						 (bool[]) {false, node == NULL, reason == NULL});
}

/* _node_troubles(stream_id): list the problems with a stream's nodes, of the kinds down, disowns, owner and process */
Datum
ra_node_troubles(PG_FUNCTION_ARGS)
{
	int32		stream_id = PG_GETARG_INT32(0);
	RaOrigin   *origin;
	List	   *names;
	ListCell   *lc;

	InitMaterializedSRF(fcinfo, 0);
	if (ra_my_database() == NULL || RecoveryInProgress() || ra_cluster->passive)
		PG_RETURN_NULL();
	if (!ra_relay_runs() || !ra_exchange_runs())
	{
		add_trouble(fcinfo, "process", NULL, "no background worker is left");
		PG_RETURN_NULL();
	}

	/* the exchange process keeps the list of nodes current, so no rule set has to be loaded here */
	origin = ra_origin(stream_id, false);
	if ((names = ra_origin_peers(origin)) == NIL)
	{
		names = ra_origin_peers(ra_origin(stream_id, true));
		ra_origin_request(ra_origin(stream_id, true), false);
	}
	ra_origin_request(origin, false);
	ra_exchange_wake();
	foreach(lc, names)
	{
		char	   *reason;

		if (strcmp(lfirst(lc), ra_node_name) != 0 && ra_node_disowns(lfirst(lc)))
			add_trouble(fcinfo, "disowns", lfirst(lc), NULL);
		if (ra_node_outage(lfirst(lc), &reason) != 0)
			add_trouble(fcinfo, "down", lfirst(lc), reason);
		else if ((reason = ra_origin_refusal(origin, lfirst(lc), RA_DOWN_MS)) != NULL)
			add_trouble(fcinfo, "owner", lfirst(lc), reason);
	}
	PG_RETURN_NULL();
}

/*
 * _node_needed_for_change(stream_id): if this transaction has changed the shared features of a stream with limits,
 * return a node that is down.  After such a change, owners would discard their windows, and could not load any
 * without that node.  In a background worker the result is NULL, since a node that catches up must accept what was
 * published.
 */
Datum
ra_node_needed_for_change(PG_FUNCTION_ARGS)
{
	int32		stream_id = PG_GETARG_INT32(0);
	uint64		features;
	const char *down = NULL;
	RaRuleSet  *rs;
	ListCell   *lc;

	if (ra_my_database() == NULL || ra_cluster->passive || MyBackendType == B_BG_WORKER ||
		(features = ra_activity_features(ra_activity(stream_id, false))) == 0)
		PG_RETURN_NULL();
	foreach(lc, ra_origin_peers(ra_origin(stream_id, false)))
		down = ra_node_is_down(lfirst(lc)) ? lfirst(lc) : down;
	rs = down != NULL ? ra_ruleset_get(stream_id, RA_FOR_SCREENS) : NULL;
	if (rs == NULL || rs->broken != NULL || !rs->has_limits || !ra_has_shared(&rs->fs) ||
		rs->fs.placement->groups[false].columns == NULL ||
		ra_hash_shared_features(&rs->fs, ra_routing(&rs->fs, false), 1) == features)
		PG_RETURN_NULL();
	PG_RETURN_TEXT_P(cstring_to_text(down));
}
