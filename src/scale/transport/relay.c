/*
 * relay.c
 *	  The process that makes a database's calls to other nodes, and knows which nodes are down.
 *
 * It keeps one connection per node and channel (calls.h), however many sessions there are.  The
 * messages that wait for a connection go out in one statement, so a message costs less as the load
 * rises.  The process never blocks, and evaluates nothing: it only moves texts.
 *
 * It also probes the nodes in use, so that a failure is usually known before a payment meets it.  A node is down
 * from when it cannot be reached, or owes an answer on the quick channel for RA_DOWN_MS, until it answers there
 * again.  Meanwhile all its calls fail at once.  A connection that owes an answer stays open for
 * risk_alert.node_timeout, since the node may only be slow.  If the node comes back on a new connection, its other
 * connections are replaced too: they may lead to a frozen primary whose standby has taken over.
 *
 * A probe also asks whether the node still has a foreign server for this one.  That is how a node
 * learns that it was removed from the cluster while it was cut off.
 */
#include "postgres.h"

#include "access/xact.h"
#include "mb/pg_wchar.h"
#include "miscadmin.h"
#include "storage/fd.h"
#include "storage/ipc.h"
#include "utils/memutils.h"
#include "utils/syscache.h"
#include "utils/wait_event.h"

#include "base/compat.h"
#include "base/invalidate.h"
#include "base/stop_point.h"
#include "cluster/net/connect.h"
#include "cluster/net/greeting.h"
#include "cluster/node/catchup.h"
#include "cluster/node/nodestat.h"
#include "cluster/node/try.h"
#include "scale/transport/relay.h"

/* Maximum number of messages in one statement */
#define BATCH 64

/* The pause between attempts to reach a node that is down doubles within these limits */
#define MIN_PAUSE_MS 20
#define MAX_PAUSE_MS 500

/* A node that nobody has used for this long is disconnected and not probed.  Without nodes, the process exits. */
#define UNUSED_MS 600000

/*
 * PROBE returns no row if the other node has removed node $1.  If the other node has left the cluster instead, it
 * has no foreign server for itself either, and PROBE returns a row.
 */
#define HAS_SERVER(name) "EXISTS (SELECT FROM pg_catalog.pg_foreign_server WHERE srvname OPERATOR(pg_catalog.=) " name ")"
#define PROBE "SELECT WHERE " HAS_SERVER("$1") " OR NOT " HAS_SERVER("pg_catalog.current_setting('risk_alert.node_name', true)")

/* A channel's connection to a node */
typedef struct Link
{
	struct Peer *node;
	RaChannel	channel;
	RaConnecting connecting;
	RaGreeting	greeting;		/* the first statement; greeting.sql is NULL once it has run */
	PGconn	   *pg;				/* the connection; NULL unless it is established */
	bool		outdated;		/* true if a foreign server or user mapping has changed since connecting */
	bool		probing;		/* true if the running statement is PROBE */
	bool		writing;		/* true if the socket has not taken the whole statement yet */
	TimestampTz busy_since;		/* when connecting or the statement began, or 0 */
	dlist_head	waiting;		/* RaRelayed calls that have not been sent yet */
	dlist_head	sent;			/* RaRelayed calls that the running statement serves */
	PGresult   *result;			/* the running statement's latest result */
} Link;

typedef struct Peer
{
	const char *name;
	RaNodeState *state;
	TimestampTz wanted_at;		/* when "wanted" was last cleared; 0 if the node is left alone */
	TimestampTz heard_at;		/* when the quick channel last answered or failed */
	TimestampTz probed_at;		/* when the latest probe was sent */
	int			pause;			/* milliseconds until the next attempt, while the node is down */
	Link		links[RA_CHANNELS];
} Peer;

static List *nodes = NIL;
static MemoryContext loop_cxt;
static TimestampTz now;
static WaitEventSet *events = NULL; /* wait events for all open sockets; NULL if it must be rebuilt */

static void read_clock(void);
static void take_calls(void);
static Peer *find_node(RaNodeState *state);
static TimestampTz tend_node(Peer *node);
static TimestampTz next_probe(const Peer *node);
static void set_down(Peer *node, const char *reason);
static void rest_node(Peer *node);
static void start_link(Link *link);
static void begin_connecting(void *arg);
static void finish_connecting(void *arg);
static void send_calls(Link *link);
static void send_statement(Link *link, const char *sql, int n, const char *const *params);
static void flush_link(Link *link);
static void wait_for_events(TimestampTz until);
static void read_link(Link *link);
static void end_statement(Link *link);
static bool try_step(Link *link, void (*step) (void *arg));
static void fail_link(Link *link, const char *reason);
static void close_link(Link *link, const char *reason);
static void set_busy(Link *link, TimestampTz since);
static void fail_calls(dlist_head *calls, const RaPackedResult *error);
static void finish_call(RaRelayed *call, const RaPackedResult *result);
static void forget_events(void);
static void server_changed(int cacheid, uint32 hash);
static void leave(int code, Datum arg);

/* Return the text after this one in RaRelayed.texts */
static inline const char *
next_text(const char *text)
{
	return text + strlen(text) + 1;
}

/* Are the link's calls queries, as opposed to messages for _serve()? */
static inline bool
carries_queries(const Link *link)
{
	return link->channel == RA_CHANNEL_READ || link->channel == RA_CHANNEL_BULK_READ;
}

/* Is the node down? */
static inline bool
is_down(const Peer *node)
{
	return node->state->changes % 2 == 1;
}

void
ra_relay_main(Datum main_arg)
{
	RaDatabase *db = ra_process_attach(DatumGetObjectId(main_arg), offsetof(RaDatabase, relay),
									   "risk_alert relay");

	loop_cxt = AllocSetContextCreate(TopMemoryContext, "risk_alert relay", ALLOCSET_DEFAULT_SIZES);
	ra_on_syscache(FOREIGNSERVEROID, server_changed);
	ra_on_syscache(USERMAPPINGOID, server_changed);
	before_shmem_exit(leave, (Datum) 0);
	read_clock();
	take_calls();
	while (ra_process_may_stay(db))
	{
		TimestampTz until = PG_INT64_MAX;
		ListCell   *lc;

		foreach(lc, nodes)
		{
			TimestampTz next = tend_node(lfirst(lc));

			until = Min(until, next);
		}
		if (until == PG_INT64_MAX && TimestampDifferenceExceeds(MyStartTimestamp, now, UNUSED_MS))
			break;
		MemoryContextReset(loop_cxt);
		wait_for_events(Min(until, TimestampTzPlusMilliseconds(now, RA_TICK_MS)));
	}
	proc_exit(0);
}

/* Set "now".  If this process has not run for RA_HANG_MS, record the end of that hang (ra_just_recovered()). */
static void
read_clock(void)
{
	RaInbox    *inbox = ra_inbox();

	now = GetCurrentTimestamp();
	LWLockAcquire(ra_area_lock(), LW_EXCLUSIVE);
	if (inbox->awake_at != 0 && TimestampDifferenceExceeds(inbox->awake_at, now, RA_HANG_MS))
		inbox->recovered_at = now;
	inbox->awake_at = now;
	LWLockRelease(ra_area_lock());
}

/* Notice new nodes and changes of the catalog, and move the inbox's calls to their links */
static void
take_calls(void)
{
	RaInbox    *inbox = ra_inbox();
	dlist_head	taken;
	dsa_pointer next;
	ListCell   *lc;

	LWLockAcquire(ra_area_lock(), LW_EXCLUSIVE);
	next = inbox->calls;
	inbox->calls = InvalidDsaPointer;
	LWLockRelease(ra_area_lock());

	/* a caller may have seen a catalog change that we have not; starting a transaction accepts invalidations */
	StartTransactionCommand();
	CommitTransactionCommand();
	MemoryContextSwitchTo(loop_cxt);
	foreach(lc, ra_area_records(RA_RECORD_NODE))
		(void) find_node(lfirst(lc));

	dlist_init(&taken);
	for (RaRelayed *call; (call = dsa_get_address(ra_area(), next)) != NULL; next = call->next)
		dlist_push_head(&taken, &call->list);
	while (!dlist_is_empty(&taken))
	{
		RaRelayed  *call = dlist_container(RaRelayed, list, dlist_pop_head_node(&taken));
		Peer	   *node = find_node(ra_node_state(call->texts));

		node->state->wanted = true;
		dlist_push_tail(&node->links[call->channel].waiting, &call->list);
	}
}

/* Return this process's data about a node, creating them if necessary */
static Peer *
find_node(RaNodeState *state)
{
	MemoryContext caller;
	Peer	   *node;
	ListCell   *lc;

	foreach(lc, nodes)
	{
		if (((Peer *) lfirst(lc))->state == state)
			return lfirst(lc);
	}
	caller = MemoryContextSwitchTo(TopMemoryContext);
	node = palloc0(sizeof(Peer));
	node->name = ra_record_name(state);
	node->state = state;
	for (int c = 0; c < RA_CHANNELS; c++)
	{
		node->links[c] = (Link) {node, (RaChannel) c};
		dlist_init(&node->links[c].waiting);
		dlist_init(&node->links[c].sent);
	}
	nodes = lappend(nodes, node);
	MemoryContextSwitchTo(caller);
	return node;
}

/* Do what is due for a node, and return when to look at it again */
static TimestampTz
tend_node(Peer *node)
{
	Link	   *quick = &node->links[RA_CHANNEL_QUICK];

	if (node->wanted_at == 0 || TimestampDifferenceExceeds(node->wanted_at, now, UNUSED_MS))
	{
		if (!node->state->wanted)
		{
			if (node->wanted_at != 0)
				rest_node(node);
			return PG_INT64_MAX;
		}
		node->state->wanted = false;
		node->wanted_at = now;
	}
	if (quick->busy_since != 0 && !is_down(node) &&
		TimestampDifferenceExceeds(quick->busy_since, now, RA_DOWN_MS))
		set_down(node, "it did not answer in time");

	for (Link *link = node->links; link < node->links + RA_CHANNELS; link++)
	{
		if (is_down(node) && !dlist_is_empty(&link->waiting))
			fail_calls(&link->waiting,
					   ra_pack_error(ERRCODE_CONNECTION_FAILURE, node->state->reason));
		if (link->busy_since != 0 &&
			now >= TimestampTzPlusMilliseconds(link->busy_since, is_down(node) ? ra_node_timeout :
											   ra_channel_ms(link->channel)))
			close_link(link, "it did not answer in time");
		if (link->busy_since == 0 &&
			(!dlist_is_empty(&link->waiting) || (link == quick && next_probe(node) <= now)))
			start_link(link);
	}

	/* the other links' time limits are checked whenever a probe is due */
	if (quick->busy_since == 0)
		return next_probe(node);
	return TimestampTzPlusMilliseconds(quick->busy_since,
									   is_down(node) ? ra_node_timeout : RA_DOWN_MS);
}

/* Return when the quick channel is to be probed.  That is sooner while another channel is busy. */
static TimestampTz
next_probe(const Peer *node)
{
	TimestampTz next = TimestampTzPlusMilliseconds(node->heard_at,
												   is_down(node) ? node->pause : RA_DOWN_MS);

	for (const Link *link = node->links; link < node->links + RA_CHANNELS; link++)
	{
		if (link->busy_since != 0 && !is_down(node))
			next = Min(next, TimestampTzPlusMilliseconds(Max(link->busy_since, node->heard_at),
														 RA_DOWN_MS / 10 + 1));
	}
	return node->heard_at > now ? now : next;	/* the clock may have been set back */
}

/* Record that a node is down and fail its calls; or, if "reason" is NULL, that it answers again */
static void
set_down(Peer *node, const char *reason)
{
	RaNodeState *state = node->state;
	RaInbox    *inbox = ra_inbox();

	if (reason == NULL && !is_down(node))
		return;
	ra_nodestat_reached(node->name, reason == NULL);
	if (reason == NULL)
	{
		ereport(LOG, (errmsg("node \"%s\" answers again", node->name)));
		ra_catch_up_again();	/* it may have published list entries meanwhile */
	}
	else if (!is_down(node))
		ereport(LOG,
				(errcode(ERRCODE_CONNECTION_FAILURE),
				 errmsg("node \"%s\" is down: %s", node->name, reason)));
	node->pause = is_down(node) ? Min(2 * node->pause, MAX_PAUSE_MS) : MIN_PAUSE_MS;
	LWLockAcquire(ra_area_lock(), LW_EXCLUSIVE);
	state->changes += (reason != NULL) != is_down(node);
	if (reason == NULL)
		inbox->recovered_at = now;
	else
		strlcpy(state->reason, reason,
				pg_mbcliplen(reason, (int) strlen(reason), sizeof(state->reason) - 1) + 1);
	LWLockRelease(ra_area_lock());
	for (Link *link = node->links; reason != NULL && link < node->links + RA_CHANNELS; link++)
	{
		fail_calls(&link->sent, ra_pack_error(ERRCODE_CONNECTION_FAILURE, reason));
		fail_calls(&link->waiting, ra_pack_error(ERRCODE_CONNECTION_FAILURE, reason));
	}
}

/* Close a node's connections, and stop watching it */
static void
rest_node(Peer *node)
{
	const char *reason = "the relay process has ended";

	for (Link *link = node->links; link < node->links + RA_CHANNELS; link++)
	{
		close_link(link, reason);
		fail_calls(&link->waiting, ra_pack_error(ERRCODE_CONNECTION_FAILURE, reason));
	}
	node->state->changes += is_down(node);
	node->state->wanted = false;
	node->wanted_at = node->heard_at = 0;
}

/* Give an idle link work: connecting, its waiting calls, or else a probe */
static void
start_link(Link *link)
{
	if (link->outdated)
		close_link(link, "");
	if (link->pg != NULL)
	{
		send_calls(link);
		return;
	}
	set_busy(link, now);
	forget_events();
	if (try_step(link, begin_connecting) && link->connecting.ended)
		read_link(link);
}

/* A step for try_step(): start to connect as the extension's owner */
static void
begin_connecting(void *arg)
{
	Link	   *link = arg;
	RaIdentity	caller;
	ForeignServer *server;
	UserMapping *mapping;
	bool		trusted;

	ra_become_extension_owner(&caller);
	server = ra_conn_credentials(link->node->name, &mapping, &trusted);
	ra_greeting_make(&link->greeting, server, RA_GREETING_QUERY, true);
	ra_connect_start(&link->connecting, server, mapping, trusted);
	ra_unbecome(&caller);
}

/* A step for try_step(): take over the connection, or raise the reason why there is none */
static void
finish_connecting(void *arg)
{
	Link	   *link = arg;

	link->pg = ra_connect_finish(&link->connecting, link->node->name);
}

/* Send the first waiting query, or several messages.  The quick channel may be probed instead. */
static void
send_calls(Link *link)
{
	const char *messages[BATCH];
	StringInfoData sql;
	int			n = 0;

	link->probing = link->channel == RA_CHANNEL_QUICK &&
		(dlist_is_empty(&link->waiting) ||
		 TimestampDifferenceExceeds(link->node->probed_at, now, 2 * RA_DOWN_MS));
	if (link->probing)
	{
		link->node->probed_at = now;
		send_statement(link, PROBE, 1, (const char *[]) {ra_node_name});
		return;
	}
	if (!dlist_is_empty(&link->waiting))
		ra_stop_point("relay_sending");
	initStringInfo(&sql);
	while (n < BATCH && !dlist_is_empty(&link->waiting))
	{
		RaRelayed  *call = dlist_container(RaRelayed, list, dlist_pop_head_node(&link->waiting));
		const char *query = next_text(call->texts);
		const char **params;

		if (pg_atomic_read_u32(&call->state) == RA_RELAYED_ABANDONED)
		{
			finish_call(call, NULL);
			continue;
		}
		dlist_push_tail(&link->sent, &call->list);
		if (!carries_queries(link))
		{
			messages[n++] = next_text(query);
			appendStringInfo(&sql, n == 1 ? "SELECT risk_alert_internal._serve($%d" : ", $%d", n);

			/* a statement's replies arrive together, so large windows are requested one by one */
			if (link->channel == RA_CHANNEL_LARGE)
				break;
			continue;
		}
		params = (const char **) palloc(call->nparams * sizeof(char *));
		for (int i = 0; i < call->nparams; i++)
			params[i] = next_text(i == 0 ? query : params[i - 1]);
		send_statement(link, query, call->nparams, params);
		return;
	}
	appendStringInfoChar(&sql, ')');
	if (n > 0)
		send_statement(link, sql.data, n, messages);
}

/* Start a statement on a link that is connected */
static void
send_statement(Link *link, const char *sql, int n, const char *const *params)
{
	set_busy(link, now);
	if (PQsendQueryParams(link->pg, sql, n, NULL, params, NULL, NULL, 0))
		flush_link(link);
	else
		fail_link(link, "the connection was lost");
}

/* Write as much of the statement as the socket accepts without blocking */
static void
flush_link(Link *link)
{
	int			rest = PQflush(link->pg);

	if (link->writing != (rest > 0))
		forget_events();
	link->writing = rest > 0;
	if (rest < 0)
		fail_link(link, "the connection was lost");
}

/* Wait for the sockets and the latch, and handle what has happened */
static void
wait_for_events(TimestampTz until)
{
	WaitEvent	happened[BATCH];
	int			n;
	ListCell   *lc;

	if (events == NULL)
	{
		events = ra_create_wait_event_set(RA_CHANNELS * list_length(nodes) + 2, true);
		AddWaitEventToSet(events, WL_LATCH_SET, PGINVALID_SOCKET, MyLatch, NULL);
		AddWaitEventToSet(events, WL_EXIT_ON_PM_DEATH, PGINVALID_SOCKET, NULL, NULL);
		foreach(lc, nodes)
		{
			Peer	   *node = lfirst(lc);

			for (Link *link = node->links; link < node->links + RA_CHANNELS; link++)
			{
				if (link->pg != NULL || link->connecting.dial != NULL)
					AddWaitEventToSet(events,
									  WL_SOCKET_READABLE |
									  (link->writing ? WL_SOCKET_WRITEABLE : 0),
									  link->pg != NULL ? PQsocket(link->pg) :
									  ra_dial_socket(link->connecting.dial), NULL, link);
			}
		}
	}
	n = WaitEventSetWait(events, TimestampDifferenceMilliseconds(now, until), happened,
						 lengthof(happened), PG_WAIT_EXTENSION);

	/* a set latch hides ready sockets, so poll again, or their nodes would seem silent */
	if (n > 0 && (happened[0].events & WL_LATCH_SET) != 0)
	{
		ResetLatch(MyLatch);
		take_calls();
		n = WaitEventSetWait(events, 0, happened, lengthof(happened), PG_WAIT_EXTENSION);
	}
	read_clock();
	for (int i = 0; i < n; i++)
	{
		if (happened[i].user_data != NULL)
			read_link(happened[i].user_data);
	}
}

/* Go on with connecting, or with a statement.  An idle link is read to notice that it is lost. */
static void
read_link(Link *link)
{
	if (link->connecting.dial != NULL)
	{
		if (!ra_connect_poll(&link->connecting))
			return;
		forget_events();
		if (try_step(link, finish_connecting))
			send_statement(link, link->greeting.sql, 0, NULL);
		return;
	}
	if (link->writing)
		flush_link(link);
	if (link->pg != NULL && !PQconsumeInput(link->pg))
		fail_link(link, "the connection was lost");
	while (link->pg != NULL && link->busy_since != 0 && !PQisBusy(link->pg))
	{
		PGresult   *result = PQgetResult(link->pg);

		if (result == NULL)
			end_statement(link);
		else
		{
			PQclear(link->result);
			link->result = result;
		}
	}
}

/* Distribute a finished statement's result to its calls: a query gets all rows, and each message one row */
static void
end_statement(Link *link)
{
	const PGresult *result = link->result;
	bool		failed = PQresultStatus(result) != PGRES_TUPLES_OK;
	RaConnFailure why;

	if (failed && link->greeting.sql != NULL)
	{
		fail_link(link, ra_greeting_refused(&link->greeting, link->node->name, result, &why) ?
				  ra_error_reason(why.message, why.detail) : ra_pack_failure(result)->data);
		return;
	}
	if (link->probing && !failed)
		link->node->state->disowns = PQntuples(result) == 0;
	if (!dlist_is_empty(&link->sent))
		ra_stop_point("relay_answered");
	for (int row = 0; !failed && !dlist_is_empty(&link->sent); row++)
	{
		RaRelayed  *call = dlist_container(RaRelayed, list, dlist_pop_head_node(&link->sent));

		finish_call(call, carries_queries(link) ?
					ra_pack_rows(result, 0, PQntuples(result)) :
					ra_pack_rows(result, row, row < PQntuples(result)));
	}
	if (failed)
		fail_calls(&link->sent, ra_pack_failure(result));
	if (link->channel == RA_CHANNEL_QUICK && link->greeting.sql != NULL && is_down(link->node))
	{
		for (Link *other = link->node->links; other < link->node->links + RA_CHANNELS; other++)
		{
			if (other != link)
				close_link(other, link->node->state->reason);
		}
	}
	ra_greeting_free(&link->greeting);
	PQclear(link->result);
	link->result = NULL;
	set_busy(link, 0);
	if (link->channel == RA_CHANNEL_QUICK)
	{
		link->node->heard_at = now;
		set_down(link->node, NULL);
	}
}

/* Run a step that needs the catalog.  If it raises an error, the link fails. */
static bool
try_step(Link *link, void (*step) (void *arg))
{
	const ErrorData *error;

	StartTransactionCommand();
	MemoryContextSwitchTo(loop_cxt);
	error = ra_try(step, link);
	CommitTransactionCommand();
	MemoryContextSwitchTo(loop_cxt);
	if (error != NULL)
		fail_link(link, ra_error_reason(error->message, error->detail));
	return error == NULL;
}

/*
 * Close a link that has failed.  If it had worked before, only its backend may be gone, so the next
 * probe decides whether the node is down.
 */
static void
fail_link(Link *link, const char *reason)
{
	bool		worked = link->pg != NULL && link->greeting.sql == NULL;

	close_link(link, reason);
	if (worked)
		link->node->heard_at = 0;
	else if (link->channel != RA_CHANNEL_QUICK)
		fail_calls(&link->waiting, ra_pack_error(ERRCODE_CONNECTION_FAILURE, reason));
	else
	{
		link->node->heard_at = now;
		set_down(link->node, reason);
	}
}

/* Close a link's connection, and fail the calls that it has sent */
static void
close_link(Link *link, const char *reason)
{
	forget_events();
	ra_connect_end(&link->connecting);
	ra_greeting_free(&link->greeting);
	PQclear(link->result);
	if (link->pg != NULL)
	{
		PQfinish(link->pg);
		ReleaseExternalFD();
	}
	link->pg = NULL;
	link->result = NULL;
	link->outdated = link->writing = link->probing = false;
	set_busy(link, 0);
	fail_calls(&link->sent, ra_pack_error(ERRCODE_CONNECTION_FAILURE, reason));
}

/* Record since when a link owes an answer (0 if idle), both here and in shared memory for deadline_of() */
static void
set_busy(Link *link, TimestampTz since)
{
	link->busy_since = since;
	LWLockAcquire(ra_area_lock(), LW_EXCLUSIVE);
	link->node->state->busy_since[link->channel] = since;
	LWLockRelease(ra_area_lock());
}

/* Finish all calls of a list with an error */
static void
fail_calls(dlist_head *calls, const RaPackedResult *error)
{
	while (!dlist_is_empty(calls))
		finish_call(dlist_container(RaRelayed, list, dlist_pop_head_node(calls)), error);
}

/* Hand a call back to its caller, with a copy of "result" unless that is NULL.  The call must be in no list. */
static void
finish_call(RaRelayed *call, const RaPackedResult *result)
{
	Latch	   *latch = call->latch;

	if (result != NULL)
		call->result = dsa_allocate_extended(ra_area(), result->size,
											 DSA_ALLOC_HUGE | DSA_ALLOC_NO_OOM);
	if (result != NULL && DsaPointerIsValid(call->result))
		memcpy(dsa_get_address(ra_area(), call->result), result, result->size);
	if (ra_relayed_leave(call, RA_RELAYED_DONE))
		SetLatch(latch);
}

/* Discard the wait event set, because a socket is about to change; it is rebuilt when needed */
static void
forget_events(void)
{
	if (events != NULL)
		FreeWaitEventSet(events);
	events = NULL;
}

/* Syscache listener: reconnect, and retry nodes that are down without delay */
static void
server_changed(int cacheid, uint32 hash)
{
	ListCell   *lc;

	foreach(lc, nodes)
	{
		Peer	   *node = lfirst(lc);

		node->heard_at = node->probed_at = 0;
		for (int c = 0; c < RA_CHANNELS; c++)
			node->links[c].outdated = node->links[c].pg != NULL;
	}
}

/* Exit callback: fail all calls.  Those in the inbox are left to the next process. */
static void
leave(int code, Datum arg)
{
	ListCell   *lc;

	LWLockReleaseAll();
	foreach(lc, nodes)
		rest_node(lfirst(lc));
}
