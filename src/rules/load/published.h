/*
 * published.h
 *	  Whether publications of other nodes can change how a stream is scored.
 */
#ifndef RA_PUBLISHED_H
#define RA_PUBLISHED_H

#include "postgres.h"

#include "rules/load/ruleset.h"
#include "runtime/stale.h"

/* Was the stream ever published, or does it read lists in a database that has published ones? */
extern bool ra_takes_publications(const RaRuleSet *rs);

/* Has the stream been scored with possibly outdated rules for longer than the grace allows? */
extern bool ra_rules_are_overdue(const RaRuleSet *rs);

#endif							/* RA_PUBLISHED_H */
