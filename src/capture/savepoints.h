/*
 * savepoints.h
 *	  Remembers the transactions of savepoints whose IDs are beyond the worker's position.
 */
#ifndef RA_SAVEPOINTS_H
#define RA_SAVEPOINTS_H

#include "postgres.h"

#include "capture/reader.h"

/* Reset the cached state; call at the start of each batch */
extern void ra_savepoints_begin(void);

/* Record the savepoint that has written the event */
extern void ra_savepoint_record(const RaQueueEvent *event);

/* Has the current batch recorded a savepoint? */
extern bool ra_savepoints_written(void);

/* Return the top-level transaction that is recorded for xid, or else xid itself */
extern uint64 ra_savepoint_top_xid(uint64 xid);

#endif							/* RA_SAVEPOINTS_H */
