/*
 * effect.h
 *	  What a new or changed row does to the sums and counts of its entity.
 */
#ifndef RA_EFFECT_H
#define RA_EFFECT_H

#include "postgres.h"

#include "features/define/feature.h"

/* Sets of an entity's measures, with a bit for each */
typedef struct RaEffect
{
	uint64		changed;		/* measures to which the row adds a value, or another value than before */
	uint64		lowered;		/* measures whose sum the row makes smaller, as a refund does */
} RaEffect;

#define RA_MEASURE_BIT(m) (UINT64CONST(1) << (m))

/*
 * Is the feature a sum or a count over the stream's own rows?  Screening enforces limits on these
 * in any order of arrival.  With "last", it must read neither the event nor another feature.
 */
extern bool ra_is_cumulative(const RaFeature *feature);

/* Is the feature a sum or count of all rows of the scored row's own entity, up to and including that row? */
extern bool ra_is_plain_total(const RaFeatureSet *fs, const RaFeature *feature);

/* Return the measure that a feature with windows reads */
static inline RaMeasure *
ra_feature_measure(const RaFeatureSet *fs, const RaFeature *feature)
{
	return &fs->entities[fs->lookups[feature->lookup].entity].measures[feature->measure];
}

/*
 * Compute the effect of a row with these values on the entity's measures.  "before" has the values of the row's
 * former version if that version had the same entity and time; otherwise it is NULL.
 */
extern RaEffect ra_effect(const RaEntity *entity, const RaValue *values, const RaValue *before);

/* Are two values of measure m equal?  Values that do not count (see ra_value_counts()) all equal each other. */
extern bool ra_values_equal(const RaEntity *entity, int m, const RaValue *a, const RaValue *b);

/*
 * Compare what two values add to a sum; the result is negative, zero or positive.  NULL and a value
 * that does not count stand for zero.
 */
extern int	ra_summand_compare(const RaMeasure *measure, const RaValue *a, const RaValue *b);

#endif							/* RA_EFFECT_H */
