/*
 * stale.h
 *	  Tells screens and the worker whether this node may lack rules or lists that others have.
 */
#ifndef RA_STALE_H
#define RA_STALE_H

#include "postgres.h"

#include "datatype/timestamp.h"

/* The latest period in which this node may have missed rules or lists that were published to the cluster */
typedef struct RaStalePeriod
{
	TimestampTz began;			/* start of the period; 0 if there was none since the server started */
	TimestampTz ended;			/* end of the period; DT_NOEND while it lasts */
} RaStalePeriod;

/*
 * Returns the latest stale period, and needs a transaction.  risk_alert.c sets this hook to ra_stale_period() of
 * cluster/node/stale_rules.c.
 */
extern RaStalePeriod (*ra_stale_period_hook) (void);

static inline bool
ra_is_stale(RaStalePeriod period)
{
	return period.ended == DT_NOEND;
}

#endif							/* RA_STALE_H */
