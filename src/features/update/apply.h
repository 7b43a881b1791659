/*
 * apply.h
 *	  Applies a batch's events to the windows of their entities.
 */
#ifndef RA_APPLY_H
#define RA_APPLY_H

#include "postgres.h"

#include "features/update/feed.h"

/* Set up the cache instances that this worker maintains for the stream's current rule set */
extern void ra_apply_instances(RaFeed *feed);

/* The name under which view stat_features shows the windows of an entity */
extern const char *ra_instance_label(const RaEntity *entity);

/* Invalidate all windows of the stream */
extern void ra_apply_forget(RaFeed *feed);

/* Replace the instance of an entity by one without windows */
extern void ra_apply_renew(RaFeed *feed, int entity);

/* Invalidate the windows that depend on one of the references in a bitmap */
extern void ra_apply_forget_referencing(RaFeed *feed, uint32 references);

/*
 * Apply the batch's events to their windows, rebuilding those that are not cached.  The current
 * memory context must last until the events are scored.
 */
extern void ra_apply(RaFeed *feed, Snapshot snapshot, RaSkipEvent skip);

/* Prefetch memory for upcoming events.  Call just before event number e is scored. */
extern void ra_apply_prefetch(RaFeed *feed, int e);

#endif							/* RA_APPLY_H */
