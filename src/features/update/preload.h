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
 * after ra_apply().  *done counts the windows of earlier calls, and starts at 0.  Returns true if
 * more remain.
 */
extern bool ra_preload(RaFeed *feed, int *done, TimestampTz until);

#endif							/* RA_PRELOAD_H */
