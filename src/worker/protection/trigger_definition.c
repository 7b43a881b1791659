/*
 * trigger_definition.c
 *	  Prints a trigger for the checks of view protection, which must not wait for users' tables.
 */
#include "postgres.h"

#include "storage/lmgr.h"
#include "utils/fmgrprotos.h"

#include "features/eval/identity.h"

PG_FUNCTION_INFO_V1(ra_trigger_definition);

/*
 * risk_alert_internal._trigger_definition(trigger, table): pg_get_triggerdef() with fixed settings.
 * Returns NULL if the table is locked, since printing a WHEN condition would then wait.
 */
Datum
ra_trigger_definition(PG_FUNCTION_ARGS)
{
	Oid			relid = PG_GETARG_OID(1);
	int			nestlevel;
	Datum		definition;

	if (!ConditionalLockRelationOid(relid, AccessShareLock))
		PG_RETURN_NULL();
	nestlevel = ra_settings_enter();

	/*
	 * pg_get_triggerdef() reads our first argument, and sets our result to NULL if the trigger is
	 * gone.
	 */
	definition = pg_get_triggerdef(fcinfo);
	ra_settings_leave(nestlevel);
	UnlockRelationOid(relid, AccessShareLock);
	return definition;
}
