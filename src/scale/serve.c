/*
 * serve.c
 *	  The SQL functions by which nodes ask each other about shared entities.
 *
 * Each takes the stream's name and the caller's signature (routing.c), and returns NULL if this
 * node disagrees or cannot serve the stream right now.  They leave connecting to other nodes to the
 * exchange process: a caller has a backend on each of n nodes, and each of these would need n more.
 */
#include "postgres.h"

#include "access/twophase.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "storage/latch.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/rls.h"
#include "utils/timestamp.h"
#include "utils/wait_event.h"

#include "capture/stream.h"
#include "features/eval/identity.h"
#include "features/eval/trial.h"
#include "features/load/owner.h"
#include "guc.h"
#include "kept_plan.h"
#include "rules/api/assess.h"
#include "rules/load/locks.h"
#include "scale/exchange.h"
#include "scale/message.h"
#include "scale/owner.h"
#include "shmem.h"

/* The arguments that the functions have in common */
enum
{
	ARG_STREAM, ARG_SIGNATURE, ARG_ORIGIN, ARG_REQUESTS
};

typedef char *(*Service) (RaFeatureSet *fs, RaRouting *routing, List *requests,
						  FunctionCallInfo fcinfo);

PG_FUNCTION_INFO_V1(ra_send_changes);
PG_FUNCTION_INFO_V1(ra_take_changes);
PG_FUNCTION_INFO_V1(ra_answer_requests);

static RaFeatureSet *agreed_stream(FunctionCallInfo fcinfo, RaRouting **routing);
static void await_prepared(void);
static Datum serve(FunctionCallInfo fcinfo, Service service, bool questions);
static char *take_changes(RaFeatureSet *fs, RaRouting *routing, List *requests,
						  FunctionCallInfo fcinfo);
static char *answer_requests(RaFeatureSet *fs, RaRouting *routing, List *requests,
							 FunctionCallInfo fcinfo);

/* _send_changes(stream, signature, await_prepared): this node's part of the barrier */
Datum
ra_send_changes(PG_FUNCTION_ARGS)
{
	RaRouting  *routing;
	RaFeatureSet *fs;

	if (PG_GETARG_BOOL(2))
		await_prepared();
	fs = agreed_stream(fcinfo, &routing);
	if (fs == NULL || !ra_exchange_send(fs->stream_id))
		PG_RETURN_NULL();

	/* screens and workers must get the same token, or each would discard the other's windows */
	fs = &ra_ruleset_known(fs->stream_id, RA_COMPLETE)->fs;
	PG_RETURN_INT64((int64) (ra_shared_state(fs, ra_routing(fs)) +
							 ra_exchange_gaps(fs->stream_id)));
}

/*
 * Wait briefly for transactions of Citus or ours that have just been prepared.  The worker that
 * asks may be scoring rows of one that has committed on its node, but not yet on this one.
 */
static void
await_prepared(void)
{
	static SPIPlanPtr plan = NULL;
	TimestampTz start = GetCurrentTimestamp();
	int			patience = ra_node_timeout / 3;

	if (max_prepared_xacts == 0)
		return;
	SPI_connect();
	ra_kept_plan(&plan, "SELECT FROM pg_catalog.pg_prepared_xact() x"
				 " WHERE x.prepared OPERATOR(pg_catalog.<=) $1"
				 " AND x.prepared OPERATOR(pg_catalog.>) $2 AND x.dbid OPERATOR(pg_catalog.=) $3"
				 " AND x.gid OPERATOR(pg_catalog.~) '^(citus_|ra:)'", 3,
				 (Oid[]) {TIMESTAMPTZOID, TIMESTAMPTZOID, OIDOID});
	for (int waited = 0; waited < patience; waited++)
	{
		TimestampTz oldest = TimestampTzPlusMilliseconds(GetCurrentTimestamp(), -patience);
		Datum		args[] = {TimestampTzGetDatum(start), TimestampTzGetDatum(oldest),
		ObjectIdGetDatum(MyDatabaseId)};

		if (SPI_execute_plan(plan, args, NULL, true, 1) != SPI_OK_SELECT || SPI_processed == 0)
			break;
		(void) WaitLatch(MyLatch, WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, 1, PG_WAIT_EXTENSION);
		CHECK_FOR_INTERRUPTS();
	}
	SPI_finish();
}

/* _take_changes(stream, signature, origin, requests, deadline) */
Datum
ra_take_changes(PG_FUNCTION_ARGS)
{
	return serve(fcinfo, take_changes, false);
}

static char *
take_changes(RaFeatureSet *fs, RaRouting *routing, List *requests, FunctionCallInfo fcinfo)
{
	/* false changes would defeat a screen, so this takes the privilege that can drop one */
	if (pg_class_aclcheck(fs->relid, GetUserId(), ACL_TRIGGER) != ACLCHECK_OK)
		aclcheck_error(ACLCHECK_NO_PRIV, OBJECT_TABLE, get_rel_name(fs->relid));
	ra_owned_change(fs, ra_requests_by_window(fs, requests), PG_GETARG_INT64(4));
	return "";
}

/* _answer_requests(stream, signature, origin, requests, stamp, load) */
Datum
ra_answer_requests(PG_FUNCTION_ARGS)
{
	return serve(fcinfo, answer_requests, true);
}

static char *
answer_requests(RaFeatureSet *fs, RaRouting *routing, List *requests, FunctionCallInfo fcinfo)
{
	uint64		stamp = (uint64) PG_GETARG_INT64(4) | 1;

	if (!ra_owned_answer(fs, ra_requests_by_window(fs, requests), stamp) && PG_GETARG_BOOL(5))
	{
		List	   *groups = ra_requests_by_window(fs, requests);
		List	   *earliest = NIL;
		ListCell   *lc;

		foreach(lc, groups)
			earliest = lappend(earliest, linitial(((RaRequestGroup *) lfirst(lc))->requests));
		if (ra_exchange_load(fs->stream_id, routing->signature,
							 ra_write_requests(fs, routing, earliest)))
			(void) ra_owned_answer(fs, groups, stamp);
	}
	return ra_write_answers(fs, routing, requests);
}

/* Read the requests, which must be questions or else changes, and run a service in a trial */
static Datum
serve(FunctionCallInfo fcinfo, Service service, bool questions)
{
	RaRouting  *routing;
	RaFeatureSet *fs = agreed_stream(fcinfo, &routing);
	char	   *volatile result = NULL;
	List	   *requests;
	RaTrial		trial;
	int			level;

	if (fs == NULL)
		PG_RETURN_NULL();
	level = ra_settings_enter_scoring();
	requests = ra_read_requests(fs, routing, text_to_cstring(PG_GETARG_TEXT_PP(ARG_ORIGIN)),
								text_to_cstring(PG_GETARG_TEXT_PP(ARG_REQUESTS)), questions);
	ra_trial_begin(&trial);
	PG_TRY();
	{
		result = service(fs, routing, requests, fcinfo);
	}
	PG_CATCH();
	{
		ra_trial_abandon(&trial);
	}
	PG_END_TRY();
	ra_trial_end(&trial);
	ra_settings_leave(level);
	PG_RETURN_TEXT_P(cstring_to_text(result));
}

/* Return the named stream if it has the caller's signature, and the caller may read all its rows */
static RaFeatureSet *
agreed_stream(FunctionCallInfo fcinfo, RaRouting **routing)
{
	char	   *name = text_to_cstring(PG_GETARG_TEXT_PP(ARG_STREAM));
	int32		stream_id = ra_stream_by_name(name);
	RaFeatureSet *fs;

	ra_require_preload();
	if (stream_id == 0 || !ra_lock_stream_nowait(stream_id))
		return NULL;
	fs = &ra_assess_ruleset(stream_id, RA_COMPLETE, name)->fs;
	if (!ra_has_shared(fs))
		return NULL;
	if (GetUserId() != ra_owner_of(fs->relid) &&
		(pg_class_aclcheck(fs->relid, GetUserId(), ACL_SELECT) != ACLCHECK_OK ||
		 check_enable_rls(fs->relid, InvalidOid, true) == RLS_ENABLED))
		aclcheck_error(ACLCHECK_NO_PRIV, OBJECT_TABLE, get_rel_name(fs->relid));
	return ra_agreed_features(stream_id, (uint64) PG_GETARG_INT64(ARG_SIGNATURE), routing);
}
