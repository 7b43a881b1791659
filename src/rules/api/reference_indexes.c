/*
 * reference_indexes.c
 *	  Tells SQL code which indexes a stream's references lack.
 */
#include "postgres.h"

#include "funcapi.h"
#include "utils/builtins.h"
#include "utils/memutils.h"
#include "utils/tuplestore.h"

#include "features/eval/identity.h"
#include "features/reference/query.h"
#include "features/reference/table_index.h"
#include "rules/load/ruleset.h"

PG_FUNCTION_INFO_V1(ra_reference_indexes);

/*
 * risk_alert_internal._reference_indexes(stream_id int, build bool): reference, state, definition
 * and lacks_time_index of each usable reference.  "state" is an RaIndexing.
 */
Datum
ra_reference_indexes(PG_FUNCTION_ARGS)
{
	static const char *const states[] = {"indexed", "small", "large", "failed"};
	ReturnSetInfo *result = (ReturnSetInfo *) fcinfo->resultinfo;
	int			level = ra_settings_enter();
	RaRuleSet  *rs = ra_ruleset_load(PG_GETARG_INT32(0), CurrentMemoryContext);

	InitMaterializedSRF(fcinfo, 0);
	for (int i = 0; rs != NULL && i < rs->fs.nreferences; i++)
	{
		RaReference *reference = &rs->fs.references[i];
		const char *definition;
		RaIndexing	indexing;

		if (reference->error != NULL)
			continue;
		definition = ra_index_definition(reference);
		indexing = ra_reference_indexing(&rs->fs, reference, PG_GETARG_BOOL(1));
		tuplestore_putvalues(result->setResult, result->setDesc, (Datum[]) {
			CStringGetTextDatum(reference->name),
			CStringGetTextDatum(states[indexing]),
			CStringGetTextDatum(definition != NULL ? definition : ""),
			BoolGetDatum(reference->time_attno != 0 && reference->in_windows != NULL &&
						 !ra_has_time_index(&rs->fs, reference))
		}, (bool[]) {false, false, definition == NULL, false});
	}
	if (rs != NULL)
		MemoryContextDelete(rs->fs.cxt);
	ra_settings_leave(level);
	return (Datum) 0;
}
