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

/*
 * Return the row of a stream's table that has this key, or NULL.  It is read with the caller's
 * privileges.  "stream" is the first argument of the function that fcinfo describes.
 */
extern TupleTableSlot *ra_select_event(FunctionCallInfo fcinfo, Relation rel, char *key);

#endif							/* RA_SCREEN_STORE_H */
