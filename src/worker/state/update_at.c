/*
 * update_at.c
 *	  Updates a frequently changing row by its TID.
 *
 * Some rows change in each batch.  An index scan or a sequential scan would visit all the versions
 * of such a row that an old snapshot keeps alive.
 */
#include "postgres.h"

#include "optimizer/cost.h"

#include "worker/state/update_at.h"

bool
ra_update_at(ItemPointer place, SPIPlanPtr plan, Datum *values, const char *nulls)
{
	bool		seqscan = enable_seqscan;
	bool		isnull;
	int			result;

	/* forbid a sequential scan, since a small table may grow while the plan is cached */
	enable_seqscan = false;
	PG_TRY();
	{
		result = SPI_execute_plan(plan, values, nulls, false, 0);
	}
	PG_FINALLY();
	{
		enable_seqscan = seqscan;
	}
	PG_END_TRY();
	if (result != SPI_OK_UPDATE_RETURNING)
		elog(ERROR, "could not update a row by its place: %s", SPI_result_code_string(result));
	if (SPI_processed != 1)
		return false;
	*place = *(ItemPointer) DatumGetPointer(SPI_getbinval(SPI_tuptable->vals[0],
														  SPI_tuptable->tupdesc, 1, &isnull));
	return true;
}
