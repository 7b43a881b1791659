/*
 * look.h
 *	  Computes an event's features from windows, or from the table if necessary.
 *
 * The caller says which rows the event sees (access.h).
 *
 * "Lack" (RaLack) is a range of events that a large window holds only as bucket aggregates, but
 * that a feature needs individually.
 */
#ifndef RA_LOOK_H
#define RA_LOOK_H

#include "postgres.h"

#include "features/compute/access.h"
#include "features/define/aggregate.h"

/* The latest event time that must be read from the table for a window of this entity */
extern int64 ra_look_upper(const RaWindowAccess *look, const RaEntity *entity);

/*
 * The exclusive lower bound of the window of a feature without a delay, for an event at "time".
 * "row" supplies the zone and anchor of a calendar window.  If it is NULL, the bound is early
 * enough for any row.  No window may be locked.
 */
extern int64 ra_feature_lower(const RaFeature *feature, const RaRow *row, int64 time);

/* The same for an event that happens now */
extern int64 ra_present_lower(const RaFeature *feature, const RaRow *row);

/* The first event time whose window no longer contains "time", or DT_NOEND */
extern int64 ra_leaving_time(const RaFeature *feature, const RaRow *row, int64 time);

/* Like ra_feature_lower(), for a window that ends at "end", taking look->closed_at into account */
extern int64 ra_look_lower(const RaWindowAccess *look, const RaFeature *feature, int64 end);

/* Allocate raw results for all features of fs in the current memory context */
extern RaFeatureResult *ra_feature_results(const RaFeatureSet *fs);

/* Compute all features of the event into fs->values, where conditions read them */
extern void ra_features_compute(RaFeatureSet *fs, const RaWindowAccess *look,
								RaFeatureResult *results);

/* Compute the features of one lookup, without marking the slot fs->values as valid */
extern void ra_lookup_compute(RaFeatureSet *fs, const RaWindowAccess *look, int lookup,
							  RaFeatureResult *results);

/*
 * Like ra_lookup_compute(), but only for the features in look->only, and from the cache alone.  Returns false if
 * the cache cannot supply them all.
 */
extern bool ra_lookup_cached(RaFeatureSet *fs, const RaWindowAccess *look, int lookup,
							 RaFeatureResult *results);

/* Like ra_lookup_compute(), but return false instead of computing the features from the table row by row */
extern bool ra_lookup_from_windows(RaFeatureSet *fs, const RaWindowAccess *look, int lookup,
								   RaFeatureResult *results);

/* Like ra_lookup_from_windows(), but leave the raw results in "results" and evaluate no expression */
extern bool ra_lookup_read(RaFeatureSet *fs, const RaWindowAccess *look, int lookup,
						   RaFeatureResult *results);

/*
 * Return a feature as of the event's time, for the window that another row looks up.  The result is
 * in the current memory context.
 */
extern Datum ra_feature_for_row(RaFeatureSet *fs, const RaWindowAccess *look, int feature,
								const RaRow *row, bool *isnull);

#endif							/* RA_LOOK_H */
