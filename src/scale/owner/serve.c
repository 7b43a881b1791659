/*
 * serve.c
 *	  The SQL function that serves other nodes' messages about shared entities (message.h).
 *
 * A message is declined if this node has another signature (routing.c), or cannot serve the stream
 * right now.  The failure of one message does not affect the others of its statement.
 */
#include "postgres.h"

#include "access/twophase.h"
#include "access/xlog.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "funcapi.h"
#include "miscadmin.h"
#include "storage/latch.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/rls.h"
#include "utils/tuplestore.h"
#include "utils/wait_event.h"

#include "base/arguments.h"
#include "base/kept_plan.h"
#include "capture/stream.h"
#include "cluster/lock/locktable.h"
#include "cluster/node/try.h"
#include "features/define/owner.h"
#include "features/eval/trial.h"
#include "rules/api/assess.h"
#include "rules/load/catalog/locks.h"
#include "runtime/shmem.h"
#include "scale/origin/exchange.h"
#include "scale/owner/steps.h"
#include "scale/transport/message.h"

/* A message that is being served */
typedef struct Serving
{
	const char *text;
	RaMessage	message;
	const char *sender;
	uint64		ticket;
	bool		has_limits;		/* true if the stream has limits, and the message is for the screens' group */
	bool		in_doubt;		/* true if origins that seem to be in sync may not be, as after a hang */
	RaOwned		owned;
	StringInfo	reply;
} Serving;

PG_FUNCTION_INFO_V1(ra_serve);

static void serve_message(void *arg);
static void agree(Serving *serving);
static void require_trigger_privilege(const RaFeatureSet *fs);
static void cross_barrier(Serving *serving);
static void await_prepared(void);
static void serve_as_owner(void *arg);
static void take_changes(Serving *serving);
static void take_sync(Serving *serving);
static void answer_questions(Serving *serving);
static bool is_ready(Serving *serving, bool *lacking);
static bool is_behind(Serving *serving, List *groups);
static void answer_group(RaOwned *owned, RaRequestGroup *group, bool lacking);
static void write_features(const RaRouting *routing, RaRequest *request);
static List *requests_of_kind(List *requests, const char *kinds);
static List *peer_names(const RaRouting *routing, const Bitmapset *peers);

/* _serve(VARIADIC messages): return one reply for each message */
Datum
ra_serve(PG_FUNCTION_ARGS)
{
	ReturnSetInfo *result = (ReturnSetInfo *) fcinfo->resultinfo;
	int			n;
	char	  **messages = ra_texts(PG_GETARG_ARRAYTYPE_P(0), "messages", &n);
	MemoryContext cxt = AllocSetContextCreate(CurrentMemoryContext, "risk_alert message",
											  ALLOCSET_DEFAULT_SIZES);
	Datum		reply = 0;
	int			level;

	ra_require_preload();
	InitMaterializedSRF(fcinfo, MAT_SRF_USE_EXPECTED_DESC);
	level = ra_settings_enter_scoring();
	for (int i = 0; i < n; i++)
	{
		/* a message that equals the previous one gets the same reply, so one barrier serves many payments */
		if (i == 0 || strcmp(messages[i], messages[i - 1]) != 0)
		{
			MemoryContext caller = MemoryContextSwitchTo(cxt);
			Serving		serving = {messages[i]};
			const ErrorData *error;

			MemoryContextReset(cxt);
			error = ra_try(serve_message, &serving);
			if (error != NULL)
			{
				ra_culprit = NULL;
				serving.reply = ra_reply_begin(RA_REPLY_DECLINED);
				ra_message_add(serving.reply, error->message);
			}
			reply = CStringGetTextDatum(ra_message_finish(serving.reply));
			MemoryContextSwitchTo(caller);
		}
		tuplestore_putvalues(result->setResult, result->setDesc, &reply, &(bool) {false});
	}
	ra_settings_leave(level);
	PG_RETURN_NULL();
}

/* Serve a message, or raise the reason why it is declined */
static void
serve_message(void *arg)
{
	Serving    *serving = arg;
	RaTrial		trial;

	serving->message = ra_message_open(serving->text);
	agree(serving);
	if (serving->message.kind == RA_MESSAGE_BARRIER)
	{
		cross_barrier(serving);
		return;
	}
	ra_trial_begin(&trial);
	PG_TRY();
	{
		ra_evaluate_strictly(serve_as_owner, serving);
	}
	PG_CATCH();
	{
		ra_owned_end(&serving->owned);
		ra_trial_abandon(&trial);
	}
	PG_END_TRY();
	ra_owned_end(&serving->owned);
	ra_trial_end(&trial);
}

/* Read the message's header.  Check the caller's privileges, and that the nodes agree. */
static void
agree(Serving *serving)
{
	char	   *name = ra_message_text(&serving->message);
	bool		apart = ra_message_number(&serving->message) != 0;
	uint64		signature = (uint64) ra_message_number(&serving->message);
	int32		stream_id = ra_stream_by_name(name);
	RaOwned    *owned = &serving->owned;
	RaRuleSet  *rs;
	RaFeatureSet *fs;

	serving->sender = ra_message_text(&serving->message);
	serving->ticket = (uint64) ra_message_number(&serving->message);
	if (stream_id == 0 || RecoveryInProgress() || ra_cluster->passive ||
		!ra_lock_stream_nowait(stream_id, ra_group_ruleset(apart)))
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg(stream_id == 0 ? "it has no stream \"%s\"" :
						"it is a standby, or the table of stream \"%s\" is locked", name)));
	rs = ra_assess_ruleset(stream_id, ra_group_ruleset(apart), name);
	fs = owned->fs = &rs->fs;
	serving->has_limits = rs->has_limits && !apart;
	if (GetUserId() != ra_owner_of(fs->relid) &&
		(pg_class_aclcheck(fs->relid, GetUserId(), ACL_SELECT) != ACLCHECK_OK ||
		 check_enable_rls(fs->relid, InvalidOid, true) == RLS_ENABLED))
		aclcheck_error(ACLCHECK_NO_PRIV, OBJECT_TABLE, get_rel_name(fs->relid));
	if (ra_has_shared(fs) && fs->placement->groups[apart].columns != NULL)
		owned->routing = ra_routing(fs, apart);
	if (owned->routing == NULL || owned->routing->signature != signature)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("it has other features, column types or nodes for stream \"%s\"", name)));
	owned->origin = ra_peer_position(owned->routing, serving->sender);
}

/*
 * Require the TRIGGER privilege on the table.  Forged changes could defeat a screen, so they are accepted only from
 * a role that could drop the screen anyway.
 */
static void
require_trigger_privilege(const RaFeatureSet *fs)
{
	if (pg_class_aclcheck(fs->relid, GetUserId(), ACL_TRIGGER) != ACLCHECK_OK)
		aclcheck_error(ACLCHECK_NO_PRIV, OBJECT_TABLE, get_rel_name(fs->relid));
}

/* Serve a barrier: have this node's changes sent, and reply with the owners that may still lack some */
static void
cross_barrier(Serving *serving)
{
	int64		flags = ra_message_number(&serving->message);
	const RaFeatureSet *fs = serving->owned.fs;
	const RaRouting *routing = serving->owned.routing;
	RaOrigin   *origin = ra_origin(fs->stream_id, routing->apart);
	List	   *lacking = NIL;

	if ((flags & RA_BARRIER_PREPARED) != 0)
		await_prepared();
	if (!ra_exchange_send(origin, (flags & RA_BARRIER_VERIFY) != 0) ||
		!ra_origin_has_state(origin, ra_shared_state(fs, routing)))
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("its exchange process has not sent the changes of stream \"%s\"",
						fs->name)));
	for (int o = 0; o < routing->nowners; o++)
	{
		if (ra_origin_ticket(origin, routing, o, 0) == 0)
			lacking = lappend(lacking, unconstify(char *, routing->owners[o].name));
	}
	serving->reply = ra_reply_begin(RA_REPLY_OK);
	ra_message_add_names(serving->reply, lacking);
}

/*
 * Wait briefly for transactions of Citus or ours that have just been prepared.  The worker that asks may be scoring
 * rows of such a transaction, which has committed on the worker's node but not yet here.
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

/* Serve changes or questions, under the lock on the stream's windows */
static void
serve_as_owner(void *arg)
{
	Serving    *serving = arg;
	RaOwned    *owned = &serving->owned;
	RaFeatureSet *fs = owned->fs;
	uint64		state = ra_shared_state(fs, owned->routing);

	ra_owned_begin(owned);
	if (ra_ledger_adopt(owned->ledger, state, list_length(owned->routing->peers)))
	{
		ra_owned_discard(owned);
		ra_activity_reset(owned->activity, ra_hash_shared_features(fs, owned->routing, 1));
	}
	if (serving->message.kind == RA_MESSAGE_QUESTIONS)
	{
		answer_questions(serving);
		return;
	}
	require_trigger_privilege(fs);
	ra_message_require(owned->origin >= 0);
	serving->reply = ra_reply_begin(RA_REPLY_OK);
	if (serving->message.kind == RA_MESSAGE_SYNC &&
		ra_ledger_redeem(owned->ledger, owned->origin, serving->ticket))
		take_sync(serving);
	else if (serving->message.kind == RA_MESSAGE_CHANGES && serving->ticket != 0 &&
			 ra_ledger_in_sync(owned->ledger, owned->origin, serving->ticket))
		take_changes(serving);
	else
	{
		serving->reply = ra_reply_begin(RA_REPLY_OFFER);
		ra_message_add_number(serving->reply,
							  (int64) ra_ledger_offer(owned->ledger, owned->origin));
	}
}

/* Apply an origin's changes, and then end the reservations that they replace */
static void
take_changes(Serving *serving)
{
	RaOwned    *owned = &serving->owned;
	uint64		oldest = (uint64) ra_message_number(&serving->message);
	List	   *settled = NIL;
	List	   *requests;

	for (int64 n = ra_message_number(&serving->message); n > 0; n--)
	{
		int64		id = ra_message_number(&serving->message);
		RaReservation *reservation = palloc0(sizeof(RaReservation));

		reservation->id = id < 0 ? -(uint64) id : id;
		reservation->ended = id < 0;
		settled = lappend(settled, reservation);
	}
	requests = ra_read_requests(&serving->message, owned->fs, owned->routing, serving->sender);
	ra_owned_change(owned, ra_requests_by_window(owned->fs, requests_of_kind(requests, "+-")));
	ra_ledger_settle(owned->ledger, owned->origin, settled, oldest);
}

/* Discard the windows, which may lack an origin's rows, and take its reservations */
static void
take_sync(Serving *serving)
{
	RaOwned    *owned = &serving->owned;
	int64		latest = ra_message_number(&serving->message);
	List	   *requests = ra_read_requests(&serving->message, owned->fs, owned->routing,
											serving->sender);

	ra_owned_discard(owned);
	ra_owned_reserve(owned, ra_requests_by_window(owned->fs, requests_of_kind(requests, "r")),
					 true);
	ra_activity_set_reported(owned->activity,
							 ra_ledger_synced(owned->ledger, owned->origin, latest));
	if (serving->has_limits && ra_ledger_all_in_sync(owned->ledger))
		ra_activity_want_census(owned->activity);
}

/* Take the reservations among the requests, and answer the questions */
static void
answer_questions(Serving *serving)
{
	RaOwned    *owned = &serving->owned;
	RaFeatureSet *fs = owned->fs;
	RaChannel	channel = (RaChannel) ra_message_number(&serving->message);
	bool		careful = ra_message_number(&serving->message) != 0;
	bool		confirmed = ra_message_number(&serving->message) != 0;
	List	   *requests = ra_read_requests(&serving->message, fs, owned->routing, serving->sender);
	List	   *reservations = requests_of_kind(requests, "r");
	List	   *groups = ra_requests_by_window(fs, requests_of_kind(requests, "nos"));
	bool		lacking;
	ListCell   *lc;

	owned->channel = channel;
	serving->in_doubt = !confirmed && groups != NIL && ra_just_recovered();
	if (!is_ready(serving, &lacking) || (careful && is_behind(serving, groups)))
		return;
	if (reservations != NIL)
	{
		require_trigger_privilege(fs);
		ra_message_require(serving->ticket != 0);
		ra_exchange_note_reserving();
		ra_activity_want_census(owned->activity);
		ra_owned_reserve(owned, ra_requests_by_window(fs, reservations), false);
	}
	ra_owned_load(owned, groups);
	foreach(lc, groups)
	{
		/* release the lock between groups, so that other messages are served; they may put an origin out of sync */
		if (channel != RA_CHANNEL_QUICK)
		{
			ra_owned_unlock(owned);
			ra_owned_lock(owned);
			if (!is_ready(serving, &lacking))
				return;
		}
		if (((RaRequest *) linitial(((RaRequestGroup *) lfirst(lc))->requests))->status !=
			RA_REQUEST_WAIT)
			answer_group(owned, lfirst(lc), lacking);
	}
	serving->reply = ra_reply_begin(RA_REPLY_OK);
	ra_message_add_names(serving->reply, owned->down);
	ra_message_add_names(serving->reply, peer_names(owned->routing, owned->reserving));
	ra_write_results(serving->reply, requests);
}

/*
 * Are all live origins in sync, and does the sender hold its ticket?  If not, set the reply to RA_REPLY_NOT_READY.
 * *lacking is set if an origin that is down is out of sync.
 */
static bool
is_ready(Serving *serving, bool *lacking)
{
	const RaOwned *owned = &serving->owned;
	List	   *awaited = NIL;
	ListCell   *lc;

	*lacking = false;
	ra_message_require(serving->ticket == 0 || owned->origin >= 0);
	foreach(lc, owned->routing->peers)
	{
		char	   *name = ((RaPeer *) lfirst(lc))->name;
		int			origin = foreach_current_index(lc);

		if (ra_ledger_in_sync(owned->ledger, origin,
							  origin == owned->origin ? serving->ticket : 0) &&
			(!serving->in_doubt || ra_has_name(owned->down, name)))
			continue;
		if (origin != owned->origin && ra_has_name(owned->down, name))
			*lacking = true;
		else
			awaited = lappend(awaited, name);
	}
	if (awaited == NIL)
		return true;
	serving->reply = ra_reply_begin(RA_REPLY_NOT_READY);
	ra_message_add_names(serving->reply, awaited);
	return false;
}

/* Do other origins have reserved rows that would count if committed?  If so, set the reply to RA_REPLY_BEHIND. */
static bool
is_behind(Serving *serving, List *groups)
{
	RaOwned    *owned = &serving->owned;
	Bitmapset  *origins = NULL;
	ListCell   *lc;
	ListCell   *cell;

	foreach(lc, groups)
	{
		const RaRequestGroup *group = lfirst(lc);
		const RaEntity *entity = &owned->fs->entities[owned->fs->lookups[group->lookup].entity];
		RaWindowId	window = {entity->layout_hash, group->hash};

		foreach(cell, ra_ledger_open_rows(owned->ledger, window, entity, -1, &(RaReservation) {0}))
		{
			const RaOpenRow *row = lfirst(cell);

			if (row->origin != owned->origin && row->event.time <= group->last)
				origins = bms_add_member(origins, row->origin);
		}
	}
	if (origins == NULL)
		return false;
	serving->reply = ra_reply_begin(RA_REPLY_BEHIND);
	ra_message_add_names(serving->reply, peer_names(owned->routing, origins));
	return true;
}

/* Answer the questions about one window, and set their status */
static void
answer_group(RaOwned *owned, RaRequestGroup *group, bool lacking)
{
	RaRequest  *first = linitial(group->requests);
	RaOwnedWindow window = ra_owned_window(owned, group);
	ListCell   *lc;

	/* give up on a window that could not be loaded or was evicted at once, or the asker would retry forever */
	if (first->status == RA_REQUEST_UNABLE ||
		(window.status == RA_REQUEST_LOAD && owned->channel >= RA_CHANNEL_LOAD))
		window.status = RA_REQUEST_UNABLE;
	if (first->kind == RA_SCORE_SCREENED)
		ra_answer_screened(&window, first);
	else if (window.status == RA_REQUEST_DONE)
		ra_shared_from_cache(&window.source, group);
	ra_set_status(group, window.status);
	foreach(lc, group->requests)
	{
		RaRequest  *request = lfirst(lc);

		request->partial = lacking || window.source.instances == owned->partial;
		if (request->kind != RA_SCORE_SCREENED && request->status == RA_REQUEST_DONE)
			write_features(owned->routing, request);
	}
}

/* Put a request's features into its reply, if they have been computed */
static void
write_features(const RaRouting *routing, RaRequest *request)
{
	ListCell   *lc;

	if (!request->known->lookups[request->lookup])
	{
		request->status = RA_REQUEST_UNABLE;
		return;
	}
	foreach(lc, routing->features[request->lookup])
	{
		NullableDatum value = request->known->values[lfirst_int(lc)];

		request->reply = lappend(request->reply,
								 ra_codec_write(&routing->feature_codecs[lfirst_int(lc)],
												value.value, value.isnull));
	}
}

/* Return the requests whose RaRequestKind is one of these letters */
static List *
requests_of_kind(List *requests, const char *kinds)
{
	List	   *chosen = NIL;
	ListCell   *lc;

	foreach(lc, requests)
	{
		if (strchr(kinds, ((RaRequest *) lfirst(lc))->kind) != NULL)
			chosen = lappend(chosen, lfirst(lc));
	}
	return chosen;
}

/* Return the names of the peers at these positions */
static List *
peer_names(const RaRouting *routing, const Bitmapset *peers)
{
	List	   *names = NIL;

	for (int i = -1; (i = bms_next_member(peers, i)) >= 0;)
		names = lappend(names, ((RaPeer *) list_nth(routing->peers, i))->name);
	return names;
}
