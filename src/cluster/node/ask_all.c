/*
 * ask_all.c
 *	  One question to many nodes at once, where one that fails spoils nothing.
 *
 * What may fail for one node happens in a subtransaction, so the others are not concerned.
 * Connections are taken in such a one, too, and are the calling transaction's when it has ended.
 */
#include "postgres.h"

#include "executor/spi.h"
#include "fmgr.h"
#include "funcapi.h"
#include "portability/instr_time.h"
#include "utils/builtins.h"
#include "utils/guc.h"
#include "utils/timestamp.h"
#include "utils/tuplestore.h"

#include "base/arguments.h"
#include "base/compat.h"
#include "base/guc.h"
#include "cluster/node/ask_all.h"
#include "cluster/node/try.h"
#include "runtime/shmem.h"

/* For cancelling statements on all nodes that have not answered in time */
#define CANCEL_SECONDS 1

/* How exactly it is known when an answer came, in ms */
#define LOOK_INTERVAL 20

/* A step with one node */
typedef struct Step
{
	RaAsked    *asked;
	const char *sql;
} Step;

/* What _ask_nodes() returns of a node */
typedef struct Answer
{
	RaAsked		asked;
	const char *sql;
	char	   *text;
	char	   *denied;			/* the role there that lacks a right */
} Answer;

/* Its columns: texts, and two times */
#define TEXT_COLUMNS 5
#define ASKED_AT 5
#define ANSWERED_AT 6
#define COLUMNS 7

PG_FUNCTION_INFO_V1(ra_ask_nodes);

static void try_step(void (*function) (void *arg), Step *step);
static void connect_step(void *arg);
static void send_step(void *arg);
static void wait_for_answers(RaAsked **asked, int n, int timeout);
static void miss(RaAsked *asked, const char *message, const char *detail, const char *hint);
static void ask_here(void *arg);
static void take_answer(Answer *answer);

void
ra_ask_all(RaAsked **asked, int n, const char *sql, int connect_ms, int answer_ms)
{
	RaConn	  **conns = palloc(Max(n, 1) * sizeof(RaConn *));
	int			nconns = 0;
	int			i;

	for (i = 0; i < n; i++)
	{
		Step		step = {asked[i], sql};

		try_step(connect_step, &step);
		if (asked[i]->conn)
			conns[nconns++] = asked[i]->conn;
	}
	(void) ra_conn_connect_all(conns, nconns, connect_ms);
	for (i = 0; i < n; i++)
	{
		Step		step = {asked[i], sql};

		if (asked[i]->conn)
			try_step(send_step, &step);
	}
	wait_for_answers(asked, n, answer_ms);

	nconns = 0;
	for (i = 0; i < n; i++)
	{
		if (asked[i]->conn == NULL || !ra_conn_busy(asked[i]->conn))
			continue;
		miss(asked[i], "it did not answer in time",
			 psprintf("It has been given %g s.", answer_ms / 1000.0), NULL);
		asked[i]->silent = true;
		conns[nconns++] = asked[i]->conn;
		asked[i]->conn = NULL;
	}
	ra_conn_abandon_all(conns, nconns, CANCEL_SECONDS);
	pfree(conns);
}

/* What fails makes the node a missing one */
static void
try_step(void (*function) (void *arg), Step *step)
{
	ErrorData  *error = ra_try(function, step);

	if (error == NULL)
		return;
	miss(step->asked, error->message, error->detail, error->hint);

	/* one that an earlier step has taken */
	if (step->asked->conn)
		ra_conn_abandon_all(&step->asked->conn, 1, 0);
	step->asked->conn = NULL;
}

static void
connect_step(void *arg)
{
	Step	   *step = arg;

	/* not to be seen by try_step() if it fails: then it is given back already */
	step->asked->conn = ra_conn_begin(step->asked->node);
}

static void
send_step(void *arg)
{
	Step	   *step = arg;

	step->asked->silent = ra_conn_silent(step->asked->conn);
	ra_conn_connected(step->asked->conn);
	step->asked->asked_at = GetCurrentTimestamp();
	ra_conn_send(step->asked->conn, step->sql, step->asked->nparams, step->asked->params, false);
}

/* Until all have answered, or the time is up; notes when each has */
static void
wait_for_answers(RaAsked **asked, int n, int timeout)
{
	instr_time	start;
	instr_time	now;
	RaConn	  **conns = palloc(Max(n, 1) * sizeof(RaConn *));
	int			nconns = 0;
	bool		done;
	int			i;

	for (i = 0; i < n; i++)
	{
		if (asked[i]->conn)
			conns[nconns++] = asked[i]->conn;
	}
	INSTR_TIME_SET_CURRENT(start);
	do
	{
		done = ra_conn_wait_all_for(conns, nconns, Min(timeout, LOOK_INTERVAL));
		for (i = 0; i < n; i++)
		{
			if (asked[i]->conn && asked[i]->answered_at == 0 && !ra_conn_busy(asked[i]->conn))
				asked[i]->answered_at = GetCurrentTimestamp();
		}
		INSTR_TIME_SET_CURRENT(now);
		INSTR_TIME_SUBTRACT(now, start);
	} while (!done && INSTR_TIME_GET_MILLISEC(now) < timeout);
	pfree(conns);
}

static void
miss(RaAsked *asked, const char *message, const char *detail, const char *hint)
{
	asked->why.message = pstrdup(message);
	asked->why.detail = detail ? pstrdup(detail) : NULL;
	asked->why.hint = hint ? pstrdup(hint) : NULL;
}

/*
 * risk_alert_internal._ask_nodes(nodes, sql, connect_ms, answer_ms): the first column of the first
 * row that each answers, or why it doesn't; as the caller, as on_node() does.  This node takes no
 * connection: its answer is found here, after those of the others.
 */
Datum
ra_ask_nodes(PG_FUNCTION_ARGS)
{
	ReturnSetInfo *rsinfo = (ReturnSetInfo *) fcinfo->resultinfo;
	const char *sql = text_to_cstring(PG_GETARG_TEXT_PP(1));
	char	  **names;
	int			n;
	Answer	   *answers;
	RaAsked   **others;
	int			nothers = 0;
	int			i;

	ra_require_preload();
	InitMaterializedSRF(fcinfo, 0);
	names = ra_texts(PG_GETARG_ARRAYTYPE_P(0), "nodes", &n);
	answers = palloc0(Max(n, 1) * sizeof(Answer));
	others = palloc(Max(n, 1) * sizeof(RaAsked *));
	for (i = 0; i < n; i++)
	{
		answers[i].asked.node = names[i];
		answers[i].sql = sql;
		if (strcmp(names[i], ra_node_name) != 0)
			others[nothers++] = &answers[i].asked;
	}
	ra_ask_all(others, nothers, sql, Max(PG_GETARG_INT32(2), 0), Max(PG_GETARG_INT32(3), 0));
	for (i = 0; i < n; i++)
	{
		Answer	   *answer = &answers[i];
		RaAsked    *asked = &answer->asked;
		const char *texts[TEXT_COLUMNS];
		Datum		values[COLUMNS] = {0};
		bool		isnull[COLUMNS] = {false};
		int			column;

		if (asked->conn)
			take_answer(answer);
		else if (strcmp(asked->node, ra_node_name) == 0)
		{
			ErrorData  *error;

			asked->asked_at = GetCurrentTimestamp();
			error = ra_try(ask_here, answer);
			asked->answered_at = GetCurrentTimestamp();
			if (error)
				miss(asked, error->message, error->detail, error->hint);
		}

		texts[0] = asked->node;
		texts[1] = answer->text;
		texts[2] = asked->why.message ? ra_error_reason(asked->why.message, asked->why.detail) : NULL;
		texts[3] = asked->why.hint;
		texts[4] = answer->denied;
		for (column = 0; column < TEXT_COLUMNS; column++)
		{
			isnull[column] = texts[column] == NULL;
			if (texts[column])
				values[column] = CStringGetTextDatum(texts[column]);
		}
		values[ASKED_AT] = TimestampTzGetDatum(asked->asked_at);
		isnull[ASKED_AT] = asked->asked_at == 0;
		values[ANSWERED_AT] = TimestampTzGetDatum(asked->answered_at);
		isnull[ANSWERED_AT] = asked->answered_at == 0;
		tuplestore_putvalues(rsinfo->setResult, rsinfo->setDesc, values, isnull);
	}
	PG_RETURN_NULL();
}

static void
ask_here(void *arg)
{
	Answer	   *answer = arg;
	MemoryContext cxt = CurrentMemoryContext;
	int			gucs = NewGUCNestLevel();	/* what it sets is for a transaction of its own */

	SPI_connect();
	if (SPI_execute(answer->sql, true, 1) != SPI_OK_SELECT)
		elog(ERROR, "could not run the question");
	if (SPI_processed > 0)
	{
		char	   *text = SPI_getvalue(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1);

		answer->text = text ? MemoryContextStrdup(cxt, text) : NULL;
	}
	SPI_finish();
	AtEOXact_GUC(false, gucs);
}

/* What a node says against it, a cancellation there too, is its answer: nothing is thrown */
static void
take_answer(Answer *answer)
{
	RaConn	   *conn = answer->asked.conn;
	PGresult   *res = ra_conn_result(conn);

	if (ra_conn_failed(conn, &answer->asked.why))
	{
		const char *state = PQresultErrorField(res, PG_DIAG_SQLSTATE);

		if (state && strcmp(state, "42501") == 0)
			answer->denied = pstrdup(PQuser(ra_conn_pg(conn)));
	}
	else if (PQntuples(res) > 0 && PQnfields(res) > 0 && !PQgetisnull(res, 0, 0))
		answer->text = pstrdup(PQgetvalue(res, 0, 0));
	ra_conn_abandon_all(&answer->asked.conn, 1, 0);
	answer->asked.conn = NULL;
}
