/*
 * store.h
 *	  Reads a row of a stream's table by its key.
 */
#ifndef RA_SCREEN_STORE_H
#define RA_SCREEN_STORE_H

#include "postgres.h"

#include "executor/tuptable.h"
#include "fmgr.h"
#include "utils/relcache.h"

#include "screen/json/target.h"
#include "screen/score/result.h"

/*
 * Return the row of a stream's table that has this key, or NULL.  It is read with the caller's
 * privileges.  "stream" is the first argument of the function that fcinfo describes.
 */
extern TupleTableSlot *ra_select_event(FunctionCallInfo fcinfo, Relation rel, char *key);

/*
 * Run a statement of decide(), and return whether it has stored a row.  In a stream with a life
 * cycle, a payment that is refused or held is an answer too, and not an error.
 */
extern bool ra_store_screened(const RaTarget *target, const RaTargetSql *insert,
							  RaAwaitedResult *awaited);

#endif							/* RA_SCREEN_STORE_H */
