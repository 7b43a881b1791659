/*
 * last.h
 *	  Features over the last n events of a window.
 */
#ifndef RA_LAST_H
#define RA_LAST_H

#include "postgres.h"

#include "features/compute/look.h"

#define RA_MAX_LAST 10000

/*
 * Copy the packed rows of [lo, hi) that a feature needs into result->bytes, the latest first.
 * "own" is the event's row if it counts, else NULL.  Returns true if earlier rows cannot matter.
 * Does not throw.
 */
extern bool ra_last_read(const RaEntity *entity, const RaFeature *feature, const RaWindow *window,
						 uint32 lo, uint32 hi, const RaValue *own, RaFeatureResult *result);

/* Compute a feature into fs->values from what ra_last_read() has copied */
extern void ra_last_from_result(RaFeatureSet *fs, const RaWindowAccess *look, int feature,
								const RaFeatureResult *result);

/* Like ra_last_from_result(), but from n packed rows in order of time, which may be more than the feature needs */
extern void ra_last_from_rows(RaFeatureSet *fs, const RaWindowAccess *look, int feature,
							  const Datum *rows, int64 n);

/* Does a feature of the lookup read the windows of further entities? */
extern bool ra_lookup_has_nested(const RaFeatureSet *fs, const RaLookup *lookup);

#endif							/* RA_LAST_H */
