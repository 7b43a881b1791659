/*
 * timed_query.c
 *	  Runs a query whose result is optional, within a time limit.
 *
 * statement_timeout cannot be set for a part of a statement, so this uses the screens' timer.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "utils/builtins.h"
#include "utils/guc.h"

#include "features/eval/identity.h"
#include "screen/timeout/deadline.h"

typedef struct TimedQuery
{
	const char *sql;
	MemoryContext cxt;			/* for the result */
	Datum		result;			/* 0: none */
} TimedQuery;

PG_FUNCTION_INFO_V1(ra_query_within);

static void attempt_query(void *arg);
static void run_query(void *arg);


/* risk_alert_internal._query_within(query text, ms int): the query's jsonb value, or NULL */
Datum
ra_query_within(PG_FUNCTION_ARGS)
{
	TimedQuery	query = {text_to_cstring(PG_GETARG_TEXT_PP(0)), CurrentMemoryContext};

	if (!ra_within_time(Max(PG_GETARG_INT32(1), 1), attempt_query, &query) || query.result == (Datum) 0)
		PG_RETURN_NULL();
	PG_RETURN_DATUM(query.result);
}

/* The step of ra_within_time(); an error only leaves the query without a result */
static void
attempt_query(void *arg)
{
	(void) ra_attempt(GetUserId(), run_query, arg);
}

/* Run the query without its warnings, and keep its value */
static void
run_query(void *arg)
{
	TimedQuery *query = arg;
	int			level = NewGUCNestLevel();
	bool		isnull = true;
	Datum		value = (Datum) 0;

	(void) set_config_option("client_min_messages", "error", PGC_USERSET, PGC_S_SESSION, GUC_ACTION_SAVE,
							 true, 0, false);
	SPI_connect();
	if (SPI_execute(query->sql, false, 1) == SPI_OK_SELECT && SPI_processed > 0 &&
		SPI_gettypeid(SPI_tuptable->tupdesc, 1) == JSONBOID)
		value = SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1, &isnull);
	MemoryContextSwitchTo(query->cxt);
	if (!isnull)
		query->result = PointerGetDatum(PG_DETOAST_DATUM_COPY(value));
	SPI_finish();
	AtEOXact_GUC(false, level);
}
