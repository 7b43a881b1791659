/*
 * batch.h
 *	  One round of the worker: take events from the queue, score them.
 */
#ifndef RA_BATCH_H
#define RA_BATCH_H

#include "postgres.h"

#include "runtime/shmem.h"

/* Prepare this process; called in a transaction, again when the extension is new */
extern void ra_batch_init(void);

/*
 * Process one batch in a transaction of its own, and answer drain() calls.
 * True if there is more to do right away.
 */
extern bool ra_batch_run(RaDatabase *db);

/* How many events this process has processed */
extern uint64 ra_batch_events;

/* Is there something to do later, which no latch will announce? */
extern bool ra_batch_waiting(void);

#endif							/* RA_BATCH_H */
