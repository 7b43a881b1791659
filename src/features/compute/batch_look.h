/*
 * batch_look.h
 *	  Computes the features of a batch's events.
 */
#ifndef RA_BATCH_LOOK_H
#define RA_BATCH_LOOK_H

#include "postgres.h"

#include "features/compute/look.h"
#include "features/update/feed.h"

/* Read the windows of other streams that the events need.  Call before computing features. */
extern void ra_batch_read_sources(RaFeed *feed);

/* Compute an event's features into fs->values, from the windows as ra_apply() left them */
extern void ra_batch_features(RaFeed *feed, RaBatchEvent *event, RaFeatureResult *results);

/*
 * Store up to "room" event times of the feature's entity, after the event's own and up to "until".  They are ascending
 * and evenly sampled.  Returns their number.  Without may_read, only the cache is used.
 */
extern int	ra_batch_later_times(RaFeed *feed, RaBatchEvent *event, const RaFeature *feature,
								 int64 until, bool may_read, int64 *times, int room);

/*
 * Compute the features of events in advance, if another order is much cheaper than the batch's.
 * The given context is reset for each event.  ra_batch_features() then uses the saved values.
 */
extern void ra_batch_look_ahead(RaFeed *feed, RaFeatureResult *results, MemoryContext cxt);

/*
 * Load the buckets in which the event's time ranges begin into its cached windows.  This is for an
 * event whose features the worker does not compute, since only the worker can keep a bucket loaded.
 */
extern void ra_batch_load_buckets(RaFeed *feed, RaBatchEvent *event, RaFeatureResult *results);

/* Compute the features over shared entities for all events of the batch.  Call outside a trial. */
extern void ra_batch_compute_shared(RaFeed *feed);

#endif							/* RA_BATCH_LOOK_H */
