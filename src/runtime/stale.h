/*
 * stale.h
 *	  Tells screens and the worker whether this node may lack rules or lists that others have.
 */
#ifndef RA_STALE_H
#define RA_STALE_H

#include "postgres.h"

#include "datatype/timestamp.h"

/* The latest period in which a publication may have left this node out */
typedef struct RaStalePeriod
{
	TimestampTz began;			/* 0 if there was none since the server started */
	TimestampTz ended;			/* DT_NOEND while it lasts */
} RaStalePeriod;

/* Set by risk_alert.c to ra_stale_period() of cluster/node/stale_rules.c.  Needs a transaction. */
extern RaStalePeriod (*ra_stale_period_hook) (void);

static inline bool
ra_is_stale(RaStalePeriod period)
{
	return period.ended == DT_NOEND;
}

#endif							/* RA_STALE_H */
