/*
 * referenced.h
 *	  Applies changes of referenced tables to the windows.
 */
#ifndef RA_WORKER_REFERENCED_H
#define RA_WORKER_REFERENCED_H

#include "postgres.h"

#include "features/update/feed.h"
#include "rules/load/ruleset.h"

/* Append an event to the batch for each row whose values feed->reference_changes may have changed */
extern void ra_referenced_mend(const RaRuleSet *rs, RaFeed *feed, Snapshot snapshot, RaSkipEvent skip);

#endif							/* RA_WORKER_REFERENCED_H */
