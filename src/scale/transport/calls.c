/*
 * calls.c
 *	  Statements that the server itself runs on the nodes of a stream.
 *
 * Callers put their calls into shared memory, and the relay (relay.c) runs them over its
 * connections.  A standby has no relay, and neither has a server that is out of background workers.
 * There a session queries the nodes over connections of its own.
 */
#include "postgres.h"

#include "access/xlog.h"
#include "miscadmin.h"
#include "storage/ipc.h"
#include "utils/wait_event.h"

#include "base/compat.h"
#include "base/extension.h"
#include "cluster/node/ask_all.h"
#include "cluster/node/try.h"
#include "features/define/owner.h"
#include "features/define/placement.h"
#include "scale/transport/relay.h"

/* How often a waiting caller checks that the relay is still there */
#define CHECK_MS 100

/* Time within which other nodes notice that we answer again; it exceeds the intervals of their probes and retries */
#define RECOVERY_MS 3000

/* The longest sleep of ra_back_off() */
#define MOST_BACK_OFF_MS 20

static bool wake_relay(void);
static void submit(RaCall *call, TimestampTz now);
static TimestampTz deadline_of(const RaCall *call, TimestampTz now);
static void await_calls(List *calls);
static void abandon_calls(int code, Datum calls);
static void run_directly(List *calls);
static void unpack(RaCall *call, const RaPackedResult *packed);
static void fail(RaCall *call, const char *error);

RaCall *
ra_call(const char *node, RaChannel channel, const char *sql, List *params)
{
	RaCall	   *call = palloc(sizeof(RaCall));

	*call = (RaCall) {node, channel, sql, params};
	return call;
}

char *
ra_call_value(const RaCall *call)
{
	return call->errcode == 0 && call->nrows == 1 && call->ncolumns == 1 ? call->values[0] : NULL;
}

Oid
ra_extension_owner(void)
{
	return ra_owner_of(ra_extension_relid("stream"));
}

void
ra_become_extension_owner(RaIdentity *save)
{
	ra_become(ra_extension_owner(), save);
}

bool
ra_relay_runs(void)
{
	RaDatabase *db = ra_my_database();

	return db != NULL && (db->relay.latch != NULL || wake_relay());
}

/* Wake or start the relay; false if that is not possible */
static bool
wake_relay(void)
{
	RaDatabase *db = ra_my_database();

	return db != NULL && ra_process_wake(&db->relay, "risk_alert relay", "ra_relay_main");
}

uint32
ra_node_outage(const char *node, char **reason)
{
	RaNodeState *state = ra_node_state(node);
	uint32		changes = *(volatile uint32 *) &state->changes;

	if (!*(volatile bool *) &state->wanted)
	{
		state->wanted = true;
		pg_memory_barrier();
		(void) wake_relay();
	}
	if (changes % 2 == 0)
		return 0;
	if (reason != NULL)
	{
		*reason = palloc(sizeof(state->reason));
		LWLockAcquire(ra_area_lock(), LW_SHARED);
		memcpy(*reason, state->reason, sizeof(state->reason));
		LWLockRelease(ra_area_lock());
	}
	return changes;
}

bool
ra_node_disowns(const char *node)
{
	return *(volatile bool *) &ra_node_state(node)->disowns;
}

bool
ra_just_recovered(void)
{
	RaInbox    *inbox = ra_inbox();
	TimestampTz now = GetCurrentTimestamp();
	bool		just;

	LWLockAcquire(ra_area_lock(), LW_SHARED);
	just = TimestampDifferenceExceeds(inbox->awake_at, now, RA_HANG_MS) ||
		!TimestampDifferenceExceeds(inbox->recovered_at, now, RECOVERY_MS);
	LWLockRelease(ra_area_lock());
	return just;
}

void
ra_calls_run(List *calls)
{
	TimestampTz now = GetCurrentTimestamp();
	ListCell   *lc;

	if (calls == NIL)
		return;
	if (!ra_relay_runs())
	{
		run_directly(calls);
		return;
	}
	PG_ENSURE_ERROR_CLEANUP(abandon_calls, PointerGetDatum(calls));
	{
		foreach(lc, calls)
			submit(lfirst(lc), now);
		await_calls(calls);
	}
	PG_END_ENSURE_ERROR_CLEANUP(abandon_calls, PointerGetDatum(calls));
}

/* Put a call into the relay's inbox, unless it is bound to fail */
static void
submit(RaCall *call, TimestampTz now)
{
	RaInbox    *inbox = ra_inbox();
	List	   *texts = lcons(unconstify(char *, call->node),
							  lcons(call->sql != NULL ? unconstify(char *, call->sql) : "",
									list_copy(call->params)));
	Size		size = offsetof(RaRelayed, texts);
	char	   *reason;
	dsa_pointer pointer;
	RaRelayed  *relayed;
	char	   *next;
	ListCell   *lc;

	call->deadline = deadline_of(call, now);
	if (ra_node_outage(call->node, &reason) != 0)
	{
		fail(call, reason);
		return;
	}
	if (call->deadline <= now)
	{
		fail(call, NULL);
		return;
	}
	foreach(lc, texts)
		size += strlen(lfirst(lc)) + 1;
	pointer = dsa_allocate(ra_area(), size);
	relayed = dsa_get_address(ra_area(), pointer);
	*relayed = (RaRelayed) {.self = pointer, .latch = MyLatch, .channel = call->channel,
	.nparams = list_length(call->params)};
	pg_atomic_init_u32(&relayed->state, RA_RELAYED_WAITING);
	next = relayed->texts;
	foreach(lc, texts)
		next = stpcpy(next, lfirst(lc)) + 1;

	LWLockAcquire(ra_area_lock(), LW_EXCLUSIVE);
	relayed->next = inbox->calls;
	inbox->calls = pointer;
	LWLockRelease(ra_area_lock());
	call->relayed = relayed;
}

/*
 * Return a call's deadline.  A screen's time limit counts from when the node began
 * to owe an answer.  Otherwise payments that queue for a card's lock would each wait in turn for a
 * node that has just begun to hang, and the later ones would time out without the lock.
 */
static TimestampTz
deadline_of(const RaCall *call, TimestampTz now)
{
	const RaNodeState *state = ra_node_state(call->node);
	int64		ms = ra_channel_ms(call->channel);
	TimestampTz deadline = Min(TimestampTzPlusMilliseconds(now, ms), ra_nodes_deadline());
	RaChannel	channels[] = {RA_CHANNEL_QUICK, call->channel};

	if (ra_nodes_patience == 0)
		return deadline;
	LWLockAcquire(ra_area_lock(), LW_SHARED);
	for (int i = 0; i < lengthof(channels); i++)
	{
		TimestampTz since = state->busy_since[channels[i]];

		/* send a request for a large window even if that channel is busy, so that the owner loads it for later */
		if (since != 0 && channels[i] != RA_CHANNEL_LARGE)
			deadline = Min(deadline, TimestampTzPlusMilliseconds(since, ra_nodes_patience));
	}
	LWLockRelease(ra_area_lock());
	return deadline;
}

/* Wait until each call has a result or has reached its deadline */
static void
await_calls(List *calls)
{
	static uint32 wait_event = 0;
	bool		runs = wake_relay();

	for (;;)
	{
		TimestampTz now = GetCurrentTimestamp();
		TimestampTz next = PG_INT64_MAX;
		ListCell   *lc;

		foreach(lc, calls)
		{
			RaCall	   *call = lfirst(lc);

			if (call->relayed == NULL)
				continue;
			if (pg_atomic_read_u32(&call->relayed->state) == RA_RELAYED_DONE)
			{
				pg_read_barrier();
				unpack(call, dsa_get_address(ra_area(), call->relayed->result));
			}
			else if (runs && now < call->deadline)
			{
				next = Min(next, call->deadline);
				continue;
			}
			else
				fail(call, runs ? NULL : "the relay process cannot be started");
			(void) ra_relayed_leave(call->relayed, RA_RELAYED_ABANDONED);
			call->relayed = NULL;
		}
		if (next == PG_INT64_MAX)
			return;
		(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH,
						 Min(TimestampDifferenceMilliseconds(now, next), CHECK_MS),
						 ra_wait_event(&wait_event, "RiskAlertNode"));
		ResetLatch(MyLatch);
		CHECK_FOR_INTERRUPTS();
		runs = ra_relay_runs();
	}
}

/* After an error, leave the calls that are still under way to the relay */
static void
abandon_calls(int code, Datum calls)
{
	ListCell   *lc;

	foreach(lc, (List *) DatumGetPointer(calls))
	{
		RaCall	   *call = lfirst(lc);

		if (call->relayed != NULL)
			(void) ra_relayed_leave(call->relayed, RA_RELAYED_ABANDONED);
		call->relayed = NULL;
	}
}

bool
ra_relayed_leave(RaRelayed *call, RaRelayedState state)
{
	if (pg_atomic_exchange_u32(&call->state, state) == RA_RELAYED_WAITING)
		return true;
	if (DsaPointerIsValid(call->result))
		dsa_free(ra_area(), call->result);
	dsa_free(ra_area(), call->self);
	return false;
}

/* Run calls over this session's connections.  All calls must have the same query, and go to different nodes. */
static void
run_directly(List *calls)
{
	const char *sql = ((RaCall *) linitial(calls))->sql;
	int			n = list_length(calls);
	RaAsked   **asked = (RaAsked **) palloc(n * sizeof(RaAsked *));
	int			timeout = ra_nodes_patience > 0 ? ra_nodes_patience / 2 : ra_node_timeout;
	RaIdentity	caller;

	for (int i = 0; i < n; i++)
	{
		RaCall	   *call = list_nth(calls, i);
		ListCell   *lc;

		fail(call, "the relay process cannot be started");
		asked[i] = palloc0(sizeof(RaAsked));
		asked[i]->node = call->node;
		asked[i]->params = (const char **) palloc(list_length(call->params) * sizeof(char *));
		foreach(lc, call->params)
			asked[i]->params[asked[i]->nparams++] = lfirst(lc);
	}
	if (sql == NULL)
		return;
	ra_conn_keep_open(n + 1);
	ra_become_extension_owner(&caller);
	ra_ask_all(asked, n, sql, timeout, timeout);
	ra_unbecome(&caller);
	for (int i = 0; i < n; i++)
	{
		RaCall	   *call = list_nth(calls, i);
		const PGresult *result = asked[i]->conn != NULL ? ra_conn_result(asked[i]->conn) : NULL;

		if (result == NULL)
		{
			fail(call, ra_error_reason(asked[i]->why.message, asked[i]->why.detail));
			continue;
		}
		unpack(call, PQresultStatus(result) == PGRES_TUPLES_OK ?
			   ra_pack_rows(result, 0, PQntuples(result)) : ra_pack_failure(result));
		ra_conn_abandon_all(&asked[i]->conn, 1, 0);
	}
}

RaPackedResult *
ra_pack_rows(const PGresult *rows, int first, int n)
{
	Size		size = offsetof(RaPackedResult, data);
	int			ncolumns = PQnfields(rows);
	RaPackedResult *packed;
	char	   *next;

	for (int r = first; r < first + n; r++)
	{
		for (int c = 0; c < ncolumns; c++)
			size += PQgetlength(rows, r, c) + 2;
	}
	packed = palloc_extended(size, MCXT_ALLOC_HUGE);
	*packed = (RaPackedResult) {size, 0, n, ncolumns};
	next = packed->data;
	for (int r = first; r < first + n; r++)
	{
		for (int c = 0; c < ncolumns; c++)
		{
			*next++ = PQgetisnull(rows, r, c) ? 'n' : 'v';
			next = stpcpy(next, PQgetvalue(rows, r, c)) + 1;
		}
	}
	return packed;
}

RaPackedResult *
ra_pack_error(int errcode, const char *message)
{
	Size		size = offsetof(RaPackedResult, data) + strlen(message) + 1;
	RaPackedResult *packed = palloc(size);

	*packed = (RaPackedResult) {size, errcode};
	memcpy(packed->data, message, strlen(message) + 1);
	return packed;
}

RaPackedResult *
ra_pack_failure(const PGresult *result)
{
	const char *state = PQresultErrorField(result, PG_DIAG_SQLSTATE);
	const char *message = PQresultErrorField(result, PG_DIAG_MESSAGE_PRIMARY);

	if (state == NULL || strlen(state) != 5 || message == NULL)
		return ra_pack_error(ERRCODE_CONNECTION_FAILURE, "the connection was lost");
	return ra_pack_error(MAKE_SQLSTATE(state[0], state[1], state[2], state[3], state[4]),
						 ra_error_reason(message,
										 PQresultErrorField(result, PG_DIAG_MESSAGE_DETAIL)));
}

/* Copy a packed result into a call.  "packed" is NULL if the relay had no memory for the result. */
static void
unpack(RaCall *call, const RaPackedResult *packed)
{
	RaPackedResult *copy;
	Size		n;
	char	   *next;

	if (packed == NULL)
	{
		fail(call, "there is not enough shared memory for its answer");
		return;
	}
	copy = memcpy(palloc_extended(packed->size, MCXT_ALLOC_HUGE), packed, packed->size);
	n = (Size) copy->nrows * copy->ncolumns;
	call->errcode = copy->errcode;
	call->error = copy->errcode != 0 ? copy->data : NULL;
	call->nrows = copy->nrows;
	call->ncolumns = copy->ncolumns;
	call->values = (char **) palloc_extended(n * sizeof(char *), MCXT_ALLOC_HUGE);
	next = copy->data;
	for (Size i = 0; i < n; i++, next += strlen(next) + 1)
		call->values[i] = next[0] == 'v' ? next + 1 : NULL;
}

/* Mark a call as failed.  A NULL error means that it has timed out. */
static void
fail(RaCall *call, const char *error)
{
	call->errcode = error != NULL ? ERRCODE_CONNECTION_FAILURE : RA_ERRCODE_LATE;
	call->error = error != NULL ? error : "it did not answer in time";
}

void
ra_back_off(int *ms)
{
	long		left = ra_nodes_patience == 0 ? MOST_BACK_OFF_MS :
		TimestampDifferenceMilliseconds(GetCurrentTimestamp(), ra_nodes_deadline());

	if (*ms > 0)
		(void) WaitLatch(MyLatch, WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, Min(*ms, left),
						 PG_WAIT_EXTENSION);
	CHECK_FOR_INTERRUPTS();
	*ms = Min(Max(2 * *ms, 1), MOST_BACK_OFF_MS);
}
