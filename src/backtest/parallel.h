/*
 * parallel.h
 *	  Shares the windows of a backtest with a parallel worker.
 */
#ifndef RA_PARALLEL_H
#define RA_PARALLEL_H

#include "postgres.h"

#include "storage/dsm.h"
#include "storage/shm_toc.h"

#include "backtest/needed.h"
#include "backtest/replay.h"

/* One process's end of the connection between the leader and the worker */
typedef struct RaParallel RaParallel;

/* May a worker take part in this replay? */
extern bool ra_parallel_is_possible(const RaHistory *history);

/*
 * Enter parallel mode and start the worker for a replay, given its estimated number of rows.
 * Returns NULL, outside parallel mode, if that is not worth it or no worker is available.
 */
extern RaParallel *ra_parallel_begin(const RaHistory *history, const RaNeeded *needed, double rows);

/* Wait for the worker to finish, and leave parallel mode */
extern void ra_parallel_end(RaParallel *parallel);

/*
 * Pass the needed features of a lookup from the worker's fs->values to the leader's.  Both call
 * these for the same rows and lookups, in the same order.  The leader allocates the values in the
 * current memory context.  "checksum" covers all rows read so far and their arrivals; it is an
 * error if the two differ.
 */
extern void ra_parallel_send(RaParallel *parallel, uint64 checksum, int lookup);
extern void ra_parallel_receive(RaParallel *parallel, uint64 checksum, int lookup);

extern PGDLLEXPORT void ra_parallel_main(dsm_segment *segment, shm_toc *toc);

#endif							/* RA_PARALLEL_H */
