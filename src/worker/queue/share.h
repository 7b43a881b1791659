/*
 * share.h
 *	  Divides the streams of a database among its workers.
 *
 * A share is the set of streams of one worker.  Only the first worker calls these functions.
 */
#ifndef RA_SHARE_H
#define RA_SHARE_H

#include "postgres.h"

#include "capture/xidset.h"
#include "runtime/shmem.h"

/* Divide the streams.  Call at startup, before anything else, while no other worker is running. */
extern void ra_shares_open(RaDatabase *db);

/*
 * Return true if the number of workers has to change.  The first worker then exits, and its
 * successor divides the streams again.
 */
extern bool ra_shares_due(RaDatabase *db);

/*
 * Find out which shares have streams, and answer drain() requests for those that have none.  Call
 * in each transaction.
 */
extern void ra_shares_look(uint64 drain);

/*
 * Start or restart the workers of the other shares.  Call between batches.  Returns the maximum
 * number of milliseconds until the next call.
 */
extern long ra_shares_tend(RaDatabase *db);

/*
 * Return an array with the stored queue position of each share, using "first" for the first share.
 * Returns NULL if another worker has a side lane, since that lane's events lag behind its position.
 * Runs in the current transaction, and allocates in the current memory context.
 */
extern RaXidSet **ra_shares_reached(const RaXidSet *first);

#endif							/* RA_SHARE_H */
