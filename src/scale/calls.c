/*
 * calls.c
 *	  Statements that the server itself runs on the nodes of a stream.
 *
 * A node that refuses connections costs little, and is tried every time.  A node that hangs costs a
 * whole timeout, during which the worker serves no other stream.  So after that has happened once,
 * the node is skipped until it answers a short probe.  Probes take at most a tenth of the time.
 */
#include "postgres.h"

#include "utils/hsearch.h"
#include "utils/timestamp.h"

#include "extension.h"
#include "features/load/owner.h"
#include "scale/calls.h"

/* The pause between two probes of a silent node doubles within these limits */
#define MIN_PAUSE_MS 1000
#define MAX_PAUSE_MS 8000

typedef struct Silence
{
	char		node[NAMEDATALEN];	/* hash key */
	int			pause;			/* milliseconds between probes; 0 if the node answers */
	TimestampTz probed_at;
} Silence;

static bool is_silent(const char *node);
static Silence *silence_of(const char *node);

RaAsked *
ra_call(const char *node, List *params)
{
	RaAsked    *call = palloc0(sizeof(RaAsked));
	ListCell   *lc;

	call->node = node;
	call->params = (const char **) palloc(list_length(params) * sizeof(char *));
	foreach(lc, params)
		call->params[call->nparams++] = lfirst(lc);
	return call;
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

void
ra_calls_run(List *calls, const char *sql, int timeout)
{
	RaAsked   **asked = (RaAsked **) palloc(list_length(calls) * sizeof(RaAsked *));
	int			n = 0;
	RaIdentity	caller;
	ListCell   *lc;

	ra_conn_keep_open(list_length(calls) + 1);
	ra_become_extension_owner(&caller);
	foreach(lc, calls)
	{
		RaAsked    *call = lfirst(lc);

		if (is_silent(call->node))
			call->why.message = pstrdup("it did not answer in time");
		else
			asked[n++] = call;
	}
	ra_ask_all(asked, n, sql, timeout, timeout);
	ra_unbecome(&caller);

	for (int i = 0; i < n; i++)
	{
		Silence    *silence = asked[i]->silent ? silence_of(asked[i]->node) : NULL;

		if (silence == NULL)
			continue;
		silence->pause = MIN_PAUSE_MS;
		silence->probed_at = 0;	/* it may only have been slow, so the first probe is due at once */
	}
}

/* Is the node known to hang?  Probes it if that is due. */
static bool
is_silent(const char *node)
{
	Silence    *silence = silence_of(node);
	TimestampTz now;
	RaAsked    *probe;

	if (silence->pause == 0)
		return false;
	now = GetCurrentTimestamp();
	if (now >= silence->probed_at && !TimestampDifferenceExceeds(silence->probed_at, now, silence->pause))
		return true;
	probe = ra_call(node, NIL);
	ra_ask_all(&probe, 1, "SELECT", silence->pause / 10, silence->pause / 10);
	ra_calls_end(list_make1(probe));
	silence->pause = probe->silent ? Min(2 * silence->pause, MAX_PAUSE_MS) : 0;
	silence->probed_at = GetCurrentTimestamp();
	return probe->silent;
}

void
ra_calls_end(List *calls)
{
	ListCell   *lc;

	foreach(lc, calls)
	{
		RaAsked    *call = lfirst(lc);

		if (call->conn != NULL)
			ra_conn_abandon_all(&call->conn, 1, 0);
		call->conn = NULL;
	}
}

PGresult *
ra_call_rows(RaAsked *call)
{
	if (call->conn != NULL && !ra_conn_failed(call->conn, &call->why))
		return ra_conn_result(call->conn);
	elog(DEBUG1, "call of node \"%s\" failed: %s", call->node, call->why.message);
	return NULL;
}

char *
ra_call_value(RaAsked *call)
{
	const PGresult *rows = ra_call_rows(call);

	return rows != NULL && PQntuples(rows) == 1 && !PQgetisnull(rows, 0, 0) ?
		PQgetvalue(rows, 0, 0) : NULL;
}

static Silence *
silence_of(const char *node)
{
	static HTAB *nodes = NULL;
	HASHCTL		ctl = {.keysize = NAMEDATALEN, .entrysize = sizeof(Silence)};
	Silence    *silence;
	bool		found;

	if (nodes == NULL)
		nodes = hash_create("risk_alert silent nodes", 16, &ctl, HASH_ELEM | HASH_STRINGS);
	silence = hash_search(nodes, node, HASH_ENTER, &found);
	if (!found)
		silence->pause = 0;
	return silence;
}
