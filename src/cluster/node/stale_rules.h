/*
 * stale_rules.h
 *	  Knows since when this node may lack rules or lists that were published without it.
 */
#ifndef RA_STALE_RULES_H
#define RA_STALE_RULES_H

#include "postgres.h"

#include "runtime/stale.h"

/* Return the latest period in which this node may have lacked published rules; see ra_stale_period_hook */
extern RaStalePeriod ra_stale_period(void);

/*
 * "answers" is the number of other nodes that have reported their publications to this one.  Return true if the
 * nodes that have not reported are a majority, and so may have published something that we have not heard of.
 */
extern bool ra_rest_may_publish(int answers);

#endif							/* RA_STALE_RULES_H */
