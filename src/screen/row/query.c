/*
 * query.c
 *	  Runs one of the extension's SQL functions on behalf of a payment.
 */
#include "postgres.h"

#include "base/extension.h"
#include "base/kept_plan.h"
#include "features/define/owner.h"
#include "features/eval/identity.h"
#include "screen/row/query.h"

bool
ra_screen_call(SPIPlanPtr *plan, const char *sql, int n, Oid *types, Datum *values)
{
	RaIdentity	caller;
	bool		isnull;
	bool		result;

	ra_become(ra_owner_of(ra_extension_relid("review")), &caller);
	SPI_connect();
	if (SPI_execute_plan(ra_kept_plan(plan, sql, n, types), values, NULL, false, 0) !=
		SPI_OK_SELECT)
		elog(ERROR, "could not execute %s", sql);
	result = DatumGetBool(SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1, &isnull));
	SPI_finish();
	ra_unbecome(&caller);
	return result;
}
