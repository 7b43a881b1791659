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

static void ask(RaAsked **asked, int n, const char *sql, int timeout);
static void note_silence(const char *node);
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
	ListCell   *lc;

	ra_conn_keep_open(list_length(calls) + 1);
	foreach(lc, calls)
	{
		RaAsked    *call = lfirst(lc);

		if (ra_node_is_silent(call->node))
			call->why.message = pstrdup("it did not answer in time");
		else
			asked[n++] = call;
	}
	ask(asked, n, sql, timeout);
}

/*
 * Run calls as the extension's owner, and note which nodes hang.  If the caller is interrupted, for
 * example by a screen's timeout, their connections are closed at once: the rollback would wait
 * several seconds for their statements to be cancelled.
 */
static void
ask(RaAsked **asked, int n, const char *sql, int timeout)
{
	RaIdentity	caller;

	ra_become_extension_owner(&caller);
	PG_TRY();
	{
		ra_ask_all(asked, n, sql, timeout, timeout);
	}
	PG_FINALLY();
	{
		for (int i = 0; i < n; i++)
		{
			RaAsked    *call = asked[i];

			if (call->conn != NULL && (ra_conn_silent(call->conn) || ra_conn_busy(call->conn)))
			{
				call->silent = true;
				ra_conn_abandon_all(&call->conn, 1, 0);
				call->conn = NULL;
			}
			if (call->silent)
				note_silence(call->node);
		}
	}
	PG_END_TRY();
	ra_unbecome(&caller);
}

static void
note_silence(const char *node)
{
	Silence    *silence = silence_of(node);

	/* it may only have been slow, so the first probe is due at once */
	silence->probed_at = silence->pause == 0 ? 0 : GetCurrentTimestamp();
	silence->pause = silence->pause == 0 ? MIN_PAUSE_MS : Min(2 * silence->pause, MAX_PAUSE_MS);
}

bool
ra_node_is_silent(const char *node)
{
	Silence    *silence = silence_of(node);
	TimestampTz now;
	RaAsked    *probe;

	if (silence->pause == 0)
		return false;
	now = GetCurrentTimestamp();
	if (now >= silence->probed_at &&
		!TimestampDifferenceExceeds(silence->probed_at, now, silence->pause))
		return true;
	probe = ra_call(node, NIL);
	ask(&probe, 1, "SELECT", silence->pause / 10);
	ra_calls_end(list_make1(probe));
	if (!probe->silent)
		silence->pause = 0;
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
