/*
 * published.h
 *	  Finds out whether rules or lists that other nodes publish can change how a stream is scored.
 */
#ifndef RA_PUBLISHED_H
#define RA_PUBLISHED_H

#include "postgres.h"

#include "rules/load/ruleset.h"
#include "runtime/stale.h"

/* Were the stream's rules ever published, or do they read lists in a database that has published lists? */
extern bool ra_takes_publications(const RaRuleSet *rs);

/* Have the stream's rules possibly been outdated for longer than risk_alert.stale_rules_grace? */
extern bool ra_rules_are_overdue(const RaRuleSet *rs);

#endif							/* RA_PUBLISHED_H */
