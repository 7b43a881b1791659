/*
 * preload.h
 *	  Loads a stream's large windows before a payment needs them.
 */
#ifndef RA_PRELOAD_H
#define RA_PRELOAD_H

#include "postgres.h"

#include "features/update/feed.h"

/*
 * Load the large windows that screens read, largest first, and stop at the time "until".  Call
 * after ra_apply().  Sets *found if there are any.  Returns true if more remain.
 */
extern bool ra_preload(RaFeed *feed, TimestampTz until, bool *found);

/* Can the windows of the feed's n-th entity be loaded from a stored row's columns and an index? */
extern bool ra_can_preload(const RaFeed *feed, int n);

#endif							/* RA_PRELOAD_H */
