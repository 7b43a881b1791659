/*
 * problems.c
 *	  Tells SQL code which objects of a stream cannot be loaded.
 */
#include "postgres.h"

#include "funcapi.h"
#include "utils/builtins.h"
#include "utils/memutils.h"
#include "utils/tuplestore.h"

#include "rules/load/load.h"

PG_FUNCTION_INFO_V1(ra_load_problems);

/*
 * risk_alert_internal._load_problems(stream_id int): kind, name, SQLSTATE, message and hint for each reference,
 * feature, model and rule that cannot be loaded, whatever its status.  The current transaction's changes are included.
 */
Datum
ra_load_problems(PG_FUNCTION_ARGS)
{
	ReturnSetInfo *result = (ReturnSetInfo *) fcinfo->resultinfo;
	RaUses		uses;
	RaRuleSet  *rs;

	InitMaterializedSRF(fcinfo, 0);
	rs = ra_ruleset_load_all(PG_GETARG_INT32(0), CurrentMemoryContext, &uses);
	if (rs == NULL)
		return (Datum) 0;
	for (int i = 0; i < rs->nproblems; i++)
	{
		const RaProblem *problem = &rs->problems[i];
		Datum		values[] = {
			CStringGetTextDatum(problem->kind),
			CStringGetTextDatum(problem->name),
			CStringGetTextDatum(unpack_sql_state(problem->errcode)),
			CStringGetTextDatum(problem->error),
			CStringGetTextDatum(problem->hint != NULL ? problem->hint : "")
		};
		bool		nulls[lengthof(values)] = {false};

		tuplestore_putvalues(result->setResult, result->setDesc, values, nulls);
	}
	MemoryContextDelete(rs->fs.cxt);
	return (Datum) 0;
}
