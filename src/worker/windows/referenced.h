/*
 * referenced.h
 *	  Applies changes of referenced tables to the windows.
 */
#ifndef RA_WORKER_REFERENCED_H
#define RA_WORKER_REFERENCED_H

#include "postgres.h"

#include "features/update/feed.h"
#include "rules/load/ruleset.h"

/*
 * Append an event to the batch for each of the stream's rows that a change of a referenced table
 * (feed->reference_changes) may affect, so that its values in the windows are recomputed.
 */
extern void ra_referenced_mend(const RaRuleSet *rs, RaFeed *feed, Snapshot snapshot, RaSkipEvent skip);

#endif							/* RA_WORKER_REFERENCED_H */
