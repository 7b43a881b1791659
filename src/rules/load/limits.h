/*
 * limits.h
 *	  Recognizes the rules that are limits, and loads what enforcing them takes.
 */
#ifndef RA_LOAD_LIMITS_H
#define RA_LOAD_LIMITS_H

#include "postgres.h"

#include "rules/load/loader.h"

/* Compile the parts of a limit whose parsed condition is given */
extern void ra_load_limit(RaLoader *loader, RaRule *rule, Node *condition);

/* Link the limits with their features, after ra_find_active() */
extern void ra_link_limits(RaRuleSet *rs);

#endif							/* RA_LOAD_LIMITS_H */
