/*
 * ask_owners.c
 *	  Sends requests to the owners of shared entities, until they are answered or cannot be.
 *
 * An answer must count all committed rows.  Either each of them was reserved at the owner before
 * its commit, or the asker first passes a barrier: every node sends its changes to the owners.
 *
 * Usually one round is enough.  Further rounds follow if an owner must load a window, or has lost track of an
 * origin.  Requests that no owner answers are left to the caller, who reads the tables.
 */
#include "postgres.h"

#include "access/xact.h"
#include "access/xlog.h"

#include "cluster/lock/locktable.h"
#include "cluster/node/try.h"
#include "features/define/owner.h"
#include "runtime/shmem.h"
#include "scale/origin/ask_owners.h"
#include "scale/origin/exchange.h"
#include "scale/origin/origin.h"
#include "scale/scale.h"
#include "scale/transport/message.h"

/* The requests of one round that go to the same owner, on the same channel */
typedef struct Parcel
{
	int			owner;
	RaChannel	channel;
	List	   *requests;
	RaCall	   *call;			/* the call to the owner; NULL if the owner is known not to be in sync */
} Parcel;

/* The state of ra_inquire() */
typedef struct Asking
{
	RaInquiry  *inquiry;
	RaRouting  *routing;
	RaOrigin   *origin;
	TimestampTz began;
	bool		verified;		/* true if a barrier has brought the owners in sync, as far as possible */

	/* what has to be done before the next round */
	bool		verify;
	bool		pause;
	List	   *behind;			/* names of nodes that must pass a barrier */
} Asking;

/* The arguments of read_features() */
typedef struct Answered
{
	const RaRouting *routing;
	List	   *requests;
} Answered;

static void cross_barrier(RaInquiry *inquiry, List *nodes, int flags);
static List *make_parcels(Asking *asking, List *requests);
static RaChannel channel_for(const RaInquiry *inquiry, const RaRequest *request);
static void send_parcels(Asking *asking, List *parcels);
static void take_reply(Asking *asking, const Parcel *parcel);
static void take_results(Asking *asking, const Parcel *parcel, RaMessage *reply);
static bool may_try_again(Asking *asking, const Parcel *parcel);
static void end_requests(List *requests, RaRequestStatus status);
static void note_missing(RaInquiry *inquiry, const char *node, const char *reason);
static void read_features(void *arg);

/* Has the request yet to get its final status? */
static inline bool
is_open(const RaRequest *request)
{
	return request->status == RA_REQUEST_OPEN || request->status == RA_REQUEST_LOAD ||
		request->status == RA_REQUEST_LARGE || request->status == RA_REQUEST_WAIT;
}

void
ra_ask_owners(RaFeatureSet *fs, List *requests, RaAsking how)
{
	bool		batch = how == RA_ASK_FOR_BATCH || how == RA_ASK_FOR_RESERVED;
	bool		ahead = how == RA_ASK_AHEAD || how == RA_ASK_LIKE_SCREEN;

	if (batch)
		pg_atomic_write_u32(&ra_my_database()->shares[ra_my_share].soon_ms, RA_SOON_SPREAD_MS);
	for (int apart = 0; apart < 2; apart++)
	{
		bool		careful = how == RA_ASK_FOR_RESERVED && !apart &&
			ra_exchange_released(fs->stream_id);
		RaInquiry	inquiry = {fs, apart, .barrier = !careful && how != RA_ASK_AHEAD,
			.load = how != RA_ASK_ON_DEMAND, .batch = batch, .careful = careful,
		.ahead = ahead, .batch_channel = batch || how == RA_ASK_AHEAD};
		const RaRouting *routing = ra_routing(fs, apart);
		List	   *routed = NIL;
		ListCell   *lc;

		foreach(lc, requests)
		{
			if (routing->features[((RaRequest *) lfirst(lc))->lookup] != NIL)
				routed = lappend(routed, lfirst(lc));
		}
		if (routed == NIL)
			continue;
		ra_inquire(&inquiry, routed);
		(void) ra_decode(fs, read_features, &(Answered) {routing, routed});
	}
}

bool
ra_decode(const RaFeatureSet *fs, void (*step) (void *arg), void *arg)
{
	RaIdentity	caller;
	bool		decoded;

	ra_become(ra_owner_of(fs->relid), &caller);
	decoded = ra_try(step, arg) == NULL;
	ra_unbecome(&caller);
	return decoded;
}

/* A step for ra_decode(): store the features of the requests that are answered */
static void
read_features(void *arg)
{
	const Answered *answered = arg;
	ListCell   *lc;
	ListCell   *f;

	foreach(lc, answered->requests)
	{
		const RaRequest *request = lfirst(lc);
		List	   *features = answered->routing->features[request->lookup];

		if (request->status != RA_REQUEST_DONE)
			continue;
		ra_message_require(list_length(request->reply) == list_length(features));
		foreach(f, features)
		{
			NullableDatum *value = &request->known->values[lfirst_int(f)];

			value->value = ra_codec_read(&answered->routing->feature_codecs[lfirst_int(f)],
										 list_nth(request->reply, foreach_current_index(f)),
										 &value->isnull);
		}
		request->known->lookups[request->lookup] = true;
	}
}

void
ra_inquire(RaInquiry *inquiry, List *requests)
{
	Asking		asking = {inquiry, .began = GetCurrentTimestamp()};
	int			flags = inquiry->batch ? RA_BARRIER_PREPARED : 0;
	int			pause = 0;
	List	   *parcels;
	ListCell   *lc;

	if (ra_shared == NULL || IsInParallelMode() || RecoveryInProgress() || ra_cluster->passive ||
		!ra_relay_runs())
	{
		if (inquiry->reservation != 0)
			note_missing(inquiry, ra_node_name, "the relay process cannot be started");
		end_requests(requests, RA_REQUEST_FAILED);
		return;
	}
	asking.routing = ra_routing(inquiry->fs, inquiry->apart);
	asking.origin = ra_origin(inquiry->fs->stream_id, inquiry->apart);
	inquiry->fs->placement->asked = true;
	if (inquiry->barrier)
		cross_barrier(inquiry, NIL, flags);
	inquiry->barrier = false;

	while ((parcels = make_parcels(&asking, requests)) != NIL)
	{
		send_parcels(&asking, parcels);
		foreach(lc, parcels)
			take_reply(&asking, lfirst(lc));
		if (asking.pause)
			ra_back_off(&pause);
		if (asking.verify || asking.behind != NIL)
		{
			cross_barrier(inquiry, asking.verify ? NIL : asking.behind,
						 flags | (asking.verify ? RA_BARRIER_VERIFY : 0));
			inquiry->careful = false;
		}
		asking.verified |= asking.verify;
		asking.verify = asking.pause = false;
		asking.behind = NIL;
	}
}

List *
ra_call_barrier(const RaFeatureSet *fs, const RaRouting *routing, List *nodes, int flags)
{
	/*
	 * Slow barriers use the batch channel, so as not to delay other barriers.  A barrier is slow if it waits for
	 * prepared transactions, or is for the group that is kept apart, for which nodes must load all rules.
	 */
	bool		slow = (flags & RA_BARRIER_PREPARED) != 0 ||
		(routing->apart && ra_budget_in_worker());
	RaChannel	channel = slow ? RA_CHANNEL_BATCH : RA_CHANNEL_BARRIER;
	List	   *calls = NIL;
	ListCell   *lc;

	foreach(lc, routing->peers)
	{
		const RaPeer *peer = lfirst(lc);
		StringInfo	message;

		if (nodes != NIL && !ra_has_name(nodes, peer->name))
			continue;
		message = ra_message_begin(RA_MESSAGE_BARRIER, fs, routing, 0);
		ra_message_add_number(message, flags);
		calls = lappend(calls, ra_message_call(message, peer->name, channel));
	}
	ra_calls_run(calls);
	return calls;
}

/*
 * Have "nodes" (all, if NIL) send their changes to the owners, and note which nodes have failed and which owners
 * are out of sync.  For a reserved row, the owners are asked even if a node has failed.
 */
static void
cross_barrier(RaInquiry *inquiry, List *nodes, int flags)
{
	List	   *calls = ra_call_barrier(inquiry->fs, ra_routing(inquiry->fs, inquiry->apart), nodes,
										flags);
	ListCell   *lc;

	inquiry->confirmed = nodes == NIL || inquiry->confirmed;
	inquiry->unconfirmed = nodes == NIL ? NIL : inquiry->unconfirmed;
	foreach(lc, calls)
	{
		const RaCall *call = lfirst(lc);
		RaMessage	reply = ra_reply_open(call);

		if (reply.kind == RA_REPLY_OK)
			inquiry->unconfirmed = list_concat(inquiry->unconfirmed, ra_message_names(&reply));
		else if (inquiry->reservation != 0)
			inquiry->confirmed &= ra_node_is_down(call->node);
		else if (strcmp(call->node, ra_node_name) != 0 &&	/* our own table can still be read */
				 (ra_node_is_down(call->node) ||
				  (call->errcode == RA_ERRCODE_LATE && ra_nodes_patience > 0)))
			note_missing(inquiry, call->node, call->error);
		else
			inquiry->all_lagging = true;
	}
}

/* Divide the open requests into Parcels.  Requests that no owner can take are marked as failed. */
static List *
make_parcels(Asking *asking, List *requests)
{
	RaInquiry  *inquiry = asking->inquiry;
	RaRouting  *routing = asking->routing;
	Parcel	   *all = palloc0(sizeof(Parcel) * routing->nowners * RA_CHANNELS);
	List	   *parcels = NIL;
	ListCell   *lc;

	foreach(lc, requests)
	{
		RaRequest  *request = lfirst(lc);
		RaChannel	channel = channel_for(inquiry, request);
		int			first = is_open(request) ? ra_first_owner(inquiry->fs, routing, request) : -1;
		int			owner = first >= 0 ? ra_live_owner(inquiry->fs, routing, request) : -1;
		Parcel	   *parcel;

		request->substitute = owner != first;
		if (request->substitute && inquiry->reservation != 0)
			note_missing(inquiry, routing->owners[first].name, NULL);
		if (owner < 0 || (request->substitute && request->kind == RA_RESERVE_ROW) ||
			(channel != RA_CHANNEL_QUICK && !inquiry->load) || inquiry->all_lagging ||
			(inquiry->reservation == 0 &&
			 ra_has_name(inquiry->unconfirmed, routing->owners[owner].name)))
		{
			end_requests(list_make1(request), RA_REQUEST_FAILED);
			continue;
		}
		parcel = &all[owner * RA_CHANNELS + channel];
		if (parcel->requests == NIL)
			parcels = lappend(parcels, parcel);
		*parcel = (Parcel) {owner, channel, lappend(parcel->requests, request)};
	}
	return parcels;
}

/* Return the channel for a request's next round */
static RaChannel
channel_for(const RaInquiry *inquiry, const RaRequest *request)
{
	if (request->status == RA_REQUEST_LARGE)
		return RA_CHANNEL_LARGE;
	if (inquiry->batch_channel)
		return RA_CHANNEL_BATCH;
	return request->status == RA_REQUEST_LOAD ? RA_CHANNEL_LOAD : RA_CHANNEL_QUICK;
}

/* Make the calls of a round, and run them */
static void
send_parcels(Asking *asking, List *parcels)
{
	const RaInquiry *inquiry = asking->inquiry;
	bool		ticketed = inquiry->reservation != 0 || inquiry->careful;
	List	   *calls = NIL;
	ListCell   *lc;

	foreach(lc, parcels)
	{
		Parcel	   *parcel = lfirst(lc);
		const char *owner = asking->routing->owners[parcel->owner].name;
		uint64		ticket = !ticketed ? 0 :
			ra_origin_ticket(asking->origin, asking->routing, parcel->owner, inquiry->reservation);
		StringInfo	message;

		if (ticketed && ticket == 0)
			continue;
		message = ra_message_begin(RA_MESSAGE_QUESTIONS, inquiry->fs, asking->routing, ticket);
		ra_message_add_number(message, parcel->channel);
		ra_message_add_number(message, inquiry->careful);
		ra_message_add_number(message,
							  inquiry->confirmed && !ra_has_name(inquiry->unconfirmed, owner));
		ra_write_requests(message, asking->routing, parcel->requests);
		parcel->call = ra_message_call(message, owner, parcel->channel);
		calls = lappend(calls, parcel->call);
	}
	ra_calls_run(calls);
}

/* Act on an owner's reply, or on the lack of one */
static void
take_reply(Asking *asking, const Parcel *parcel)
{
	RaInquiry  *inquiry = asking->inquiry;
	char	   *owner = unconstify(char *, asking->routing->owners[parcel->owner].name);
	RaMessage	reply = parcel->call != NULL ? ra_reply_open(parcel->call) : (RaMessage) {0};
	ListCell   *lc;

	if (reply.kind == RA_REPLY_OK)
		take_results(asking, parcel, &reply);
	else if (reply.kind == RA_REPLY_BEHIND)
		asking->behind = list_concat(asking->behind, ra_message_names(&reply));
	else if (ra_nodes_out_of_time() ||
			 (parcel->call != NULL && parcel->call->errcode == RA_ERRCODE_LATE))
	{
		note_missing(inquiry, owner, NULL);
		end_requests(parcel->requests, RA_REQUEST_LATE);
	}
	else if (ra_node_is_down(owner))
		return;					/* the next round goes to a substitute */
	else if (may_try_again(asking, parcel))
	{
		asking->pause |= asking->verified;
		asking->verify = true;
	}
	else
	{
		/* the tables have the committed rows, but a limit cannot be held without the owner */
		foreach(lc, inquiry->reservation == 0 ? NIL :
				reply.kind == RA_REPLY_NOT_READY ? ra_message_names(&reply) : list_make1(owner))
			note_missing(inquiry, lfirst(lc), NULL);
		end_requests(parcel->requests, RA_REQUEST_FAILED);
	}
}

/* Take the results of a parcel's requests from the reply */
static void
take_results(Asking *asking, const Parcel *parcel, RaMessage *reply)
{
	RaInquiry  *inquiry = asking->inquiry;
	List	   *down = ra_message_names(reply);
	ListCell   *lc;
	ListCell   *node;

	foreach(lc, ra_message_names(reply))
		inquiry->reserving = ra_add_name(inquiry->reserving, lfirst(lc));
	ra_read_results(reply, parcel->requests);
	if (inquiry->reservation != 0)
		(void) ra_origin_trouble(asking->origin, asking->routing, parcel->owner, false);
	foreach(lc, parcel->requests)
	{
		RaRequest  *request = lfirst(lc);

		if (request->status == RA_REQUEST_OPEN)
			request->status = RA_REQUEST_FAILED;	/* the owner finds no entity in the row */
		asking->pause |= request->status == RA_REQUEST_WAIT;
		if (is_open(request) &&
			(ra_nodes_out_of_time() ||
			 GetCurrentTimestamp() > TimestampTzPlusMilliseconds(asking->began, RA_LONGEST_MS)))
		{
			note_missing(inquiry, asking->routing->owners[parcel->owner].name, NULL);
			request->status = RA_REQUEST_LATE;
		}
		foreach(node, request->partial && !is_open(request) ? down : NIL)
			note_missing(inquiry, lfirst(node), NULL);
	}
}

/*
 * Should an owner that has not taken a parcel be brought in sync and asked again?  Normally that is tried once.  A
 * reserved row keeps trying, since nodes disagree for a moment whenever features are published.  But once the owner
 * has been failing for RA_DOWN_MS, reserved rows also try only once, so that not every payment waits.
 */
static bool
may_try_again(Asking *asking, const Parcel *parcel)
{
	const RaInquiry *inquiry = asking->inquiry;

	if (inquiry->reservation == 0)
		return !asking->verified;
	if (ra_origin_trouble(asking->origin, asking->routing, parcel->owner, true) < RA_DOWN_MS &&
		!TimestampDifferenceExceeds(asking->began, GetCurrentTimestamp(), RA_DOWN_MS))
		return true;
	return !asking->verified;
}

/* Give the requests that are still open a final status */
static void
end_requests(List *requests, RaRequestStatus status)
{
	ListCell   *lc;

	foreach(lc, requests)
	{
		RaRequest  *request = lfirst(lc);

		if (is_open(request))
			request->status = status;
	}
}

/* Note that an answer lacks a node's rows.  The worker may wait for the node instead. */
static void
note_missing(RaInquiry *inquiry, const char *node, const char *reason)
{
	char	   *known = "it did not answer in time";

	if (inquiry->ahead)
		return;
	(void) ra_node_outage(node, &known);
	ra_node_is_missing(inquiry->fs, node, reason != NULL ? reason : known, false);
}
