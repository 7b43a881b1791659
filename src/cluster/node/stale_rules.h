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

/* If "answers" other nodes have reported their publications, could the rest be a majority with a further one? */
extern bool ra_rest_may_publish(int answers);

#endif							/* RA_STALE_RULES_H */
