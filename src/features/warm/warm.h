/*
 * warm.h
 *	  Loads the windows of all recently active entities in the background.
 */
#ifndef RA_WARM_H
#define RA_WARM_H

#include "postgres.h"

#include "features/update/feed.h"

/*
 * Load more windows of a screened stream, until the time "until" or until the worker's latch is
 * set.  Call after ra_apply().  Returns true if more remain.
 */
extern bool ra_warm(RaFeed *feed, TimestampTz until);

/* Call after a batch.  Returns true if ra_warm() had finished, but must run again to repeat a census. */
extern bool ra_warm_again(RaFeed *feed);

#endif							/* RA_WARM_H */
