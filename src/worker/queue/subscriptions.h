/*
 * subscriptions.h
 *	  Tracks how far the subscriptions that feed streams have caught up with their sources.
 */
#ifndef RA_SUBSCRIPTIONS_H
#define RA_SUBSCRIPTIONS_H

#include "postgres.h"

#include "datatype/timestamp.h"

#include "base/shmem_area.h"

extern const RaShmemArea ra_subscriptions_shmem;

/*
 * Install the hook that notices when a subscription stops because of a schema change at its source.
 */
extern void ra_subscriptions_init(void);

/*
 * Return true if a subscription of this database has stopped because of a schema change at its
 * source, and the check of publications has not yet fetched the error.
 */
extern bool ra_subscriptions_stopped(void);

/*
 * Return the time up to which the commits of the stream's sources have all arrived: DT_NOEND if
 * no subscription feeds it, DT_NOBEGIN if that is not known.  Needs an SPI connection.
 */
extern TimestampTz ra_subscriptions_complete(int32 stream_id);

/* Delete the reservations that no payment has confirmed in time.  Needs an SPI connection. */
extern void ra_subscriptions_void(void);

/* Run each statement that the query returns, as the role in its first column */
extern void ra_end_reservations(const char *query);

#endif							/* RA_SUBSCRIPTIONS_H */
