/*
 * stale_rules.h
 *	  Knows since when this node may lack rules or lists that were published without it.
 */
#ifndef RA_STALE_RULES_H
#define RA_STALE_RULES_H

#include "postgres.h"

#include "runtime/stale.h"

/* See ra_stale_period_hook */
extern RaStalePeriod ra_stale_period(void);

/* If so many other nodes have told their publications, could the rest have one that these lack? */
extern bool ra_rest_may_publish(int answers);

#endif							/* RA_STALE_RULES_H */
