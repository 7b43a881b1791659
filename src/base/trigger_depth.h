/*
 * trigger_depth.h
 *	  How deeply triggers are nested, which the server offers only as an SQL function.
 */
#ifndef RA_TRIGGER_DEPTH_H
#define RA_TRIGGER_DEPTH_H

#include "postgres.h"

#include "utils/fmgrprotos.h"

/* Return pg_trigger_depth() */
static inline int
ra_trigger_depth(void)
{
	LOCAL_FCINFO(fcinfo, 0);

	InitFunctionCallInfoData(*fcinfo, NULL, 0, InvalidOid, NULL, NULL);
	return DatumGetInt32(pg_trigger_depth(fcinfo));
}

#endif							/* RA_TRIGGER_DEPTH_H */
