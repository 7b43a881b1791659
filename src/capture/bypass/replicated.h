/*
 * replicated.h
 *	  Rows that a subscription brings: history, new events, and payments that were decided before.
 */
#ifndef RA_REPLICATED_H
#define RA_REPLICATED_H

#include "postgres.h"

#include "executor/tuptable.h"

/* Is this a row of the initial copy of a followed table, from before it was followed? */
extern bool ra_replicated_is_history(Oid root, TupleTableSlot *row);

/* Is confirm() replacing a reservation in this table? */
extern bool ra_replicated_confirms(Oid relid);

/* Is this the trigger function risk_alert.confirm()? */
extern bool ra_replicated_is_confirm(Oid function);

#endif							/* RA_REPLICATED_H */
