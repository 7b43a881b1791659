/*
 * kept_plan.c
 *	  Statements that a process prepares once and keeps.
 */
#include "postgres.h"

#include "utils/memutils.h"

#include "base/kept_plan.h"

/* How many plans ra_plan_of_text() keeps */
#define KEPT_PLANS 64

typedef struct KeptPlan
{
	char	   *key;			/* lookup key, made of the statement and its parameters' types */
	SPIPlanPtr	plan;
} KeptPlan;

/* Prepare a statement, and keep its plan */
static SPIPlanPtr
prepare(const char *sql, int nargs, Oid *types, int options)
{
	SPIPlanPtr	plan = SPI_prepare_cursor(sql, nargs, types, options);

	if (plan == NULL)
		elog(ERROR, "could not prepare a statement: %s", SPI_result_code_string(SPI_result));
	SPI_keepplan(plan);
	return plan;
}

SPIPlanPtr
ra_kept_plan(SPIPlanPtr *plan, const char *sql, int nargs, Oid *types)
{
	if (*plan == NULL)
		*plan = prepare(sql, nargs, types, CURSOR_OPT_GENERIC_PLAN);
	return *plan;
}

SPIPlanPtr
ra_plan_of_text(const char *sql, int nargs, Oid *types, int options)
{
	static KeptPlan kept[KEPT_PLANS];
	static int	oldest = 0;
	StringInfo	key = makeStringInfo();
	KeptPlan	made;

	for (int i = 0; i < nargs; i++)
		appendStringInfo(key, "%u ", types[i]);
	appendStringInfo(key, ": %s", sql);
	for (int i = 0; i < KEPT_PLANS && kept[i].key != NULL; i++)
	{
		if (strcmp(kept[i].key, key->data) == 0)
			return kept[i].plan;
	}
	made.plan = prepare(sql, nargs, types, options);
	made.key = MemoryContextStrdup(TopMemoryContext, key->data);
	if (kept[oldest].key != NULL)
	{
		SPI_freeplan(kept[oldest].plan);
		pfree(kept[oldest].key);
	}
	kept[oldest] = made;
	oldest = (oldest + 1) % KEPT_PLANS;
	return made.plan;
}
