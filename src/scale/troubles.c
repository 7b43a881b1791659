/*
 * troubles.c
 *	  Tells the view protection what this node knows of a stream's other nodes.
 *
 * The check waits for no node.  It runs every second, and so keeps the relay watching them.
 */
#include "postgres.h"

#include "access/xlog.h"
#include "funcapi.h"
#include "utils/builtins.h"
#include "utils/tuplestore.h"

#include "cluster/lock/locktable.h"
#include "runtime/shmem.h"
#include "scale/calls.h"
#include "scale/exchange.h"
#include "scale/origin.h"

PG_FUNCTION_INFO_V1(ra_node_troubles);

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

/* _node_troubles(stream_id): the kinds are down, owner and process */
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

		if (ra_node_outage(lfirst(lc), &reason) != 0)
			add_trouble(fcinfo, "down", lfirst(lc), reason);
		else if ((reason = ra_origin_refusal(origin, lfirst(lc), RA_DOWN_MS)) != NULL)
			add_trouble(fcinfo, "owner", lfirst(lc), reason);
	}
	PG_RETURN_NULL();
}
