/*
 * update_at.h
 *	  Updates a frequently changing row by its TID.
 */
#ifndef RA_WORKER_UPDATE_AT_H
#define RA_WORKER_UPDATE_AT_H

#include "postgres.h"

#include "executor/spi.h"
#include "storage/itemptr.h"

/*
 * Execute the plan of an UPDATE ... RETURNING ctid, which usually selects its row by ctid.  Returns
 * true if one row was updated.  *place is then its new TID, provided that the transaction commits.
 */
extern bool ra_update_at(ItemPointer place, SPIPlanPtr plan, Datum *values, const char *nulls);

#endif							/* RA_WORKER_UPDATE_AT_H */
