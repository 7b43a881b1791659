/*
 * effect.c
 *	  What a new or changed row does to the sums and counts of its entity.
 *
 * A limit can be an upper one (spent > 1000) or a lower one (balance < -500).  Screening does not
 * analyze the rules to find out which.  A row can only break a limit in the direction in which it
 * moves the sum, so that direction tells which of several possible windows is the worst case.
 */
#include "postgres.h"

#include <math.h>

#include "utils/float.h"
#include "utils/fmgrprotos.h"

#include "features/define/aggregate.h"
#include "features/define/effect.h"

static int	sign(const RaMeasure *measure, const RaValue *value);

bool
ra_is_cumulative(const RaFeature *feature)
{
	RaAggregateFunction function = feature->last != NULL && !feature->last->reads_inner ?
		feature->written : feature->function;

	return function == RA_AGG_SUM || function == RA_AGG_COUNT ||
		function == RA_AGG_COUNT_DISTINCT || function == RA_AGG_COUNT_SAME;
}

bool
ra_is_plain_total(const RaFeatureSet *fs, const RaFeature *feature)
{
	const RaLookup *lookup = &fs->lookups[feature->lookup];
	const RaEntity *entity = &fs->entities[lookup->entity];

	return ra_is_cumulative(feature) && feature->function != RA_AGG_COUNT_SAME &&
		feature->last == NULL && feature->include_current && lookup->own &&
		ra_entity_has_windows(entity) && entity->delay == 0;
}

RaEffect
ra_effect(const RaEntity *entity, const RaValue *values, const RaValue *before)
{
	RaEffect	effect = {0};

	for (int m = 0; m < entity->spec.nmeasures; m++)
	{
		const RaValue *old = before != NULL ? &before[m] : NULL;

		if (old != NULL ? ra_values_equal(entity, m, &values[m], old) :
			!ra_value_counts(&values[m]))
			continue;
		effect.changed |= RA_MEASURE_BIT(m);
		if (entity->spec.measures[m].sum &&
			ra_summand_compare(&entity->measures[m], &values[m], old) < 0)
			effect.lowered |= RA_MEASURE_BIT(m);
	}
	return effect;
}

bool
ra_values_equal(const RaEntity *entity, int m, const RaValue *a, const RaValue *b)
{
	if (!ra_value_counts(a) || !ra_value_counts(b))
		return ra_value_counts(a) == ra_value_counts(b);
	if (entity->spec.measures[m].decimal)
		return ra_summand_compare(&entity->measures[m], a, b) == 0;
	if (entity->spec.measures[m].kind == RA_MEASURE_BYTES)
		return a->len == b->len && memcmp(a->v.p, b->v.p, a->len) == 0;
	return a->v.h == b->v.h;
}

int
ra_summand_compare(const RaMeasure *measure, const RaValue *a, const RaValue *b)
{
	int			of_a = sign(measure, a);
	int			of_b = sign(measure, b);

	if (of_a != of_b || of_a == 0)
		return of_a - of_b;
	if (measure->value_class == RA_CLASS_FLOAT8)
		return float8_cmp_internal(a->v.f, b->v.f);
	if (measure->value_class == RA_CLASS_NUMERIC)
		return DatumGetInt32(DirectFunctionCall2(numeric_cmp, ra_value_datum(measure, a),
												 ra_value_datum(measure, b)));
	return (a->v.i > b->v.i) - (a->v.i < b->v.i);
}

/* NaN is positive, since PostgreSQL sorts it after all numbers */
static int
sign(const RaMeasure *measure, const RaValue *value)
{
	if (value == NULL || !ra_value_counts(value))
		return 0;
	if (measure->value_class == RA_CLASS_FLOAT8)
		return isnan(value->v.f) ? 1 : (value->v.f > 0) - (value->v.f < 0);
	if (ra_value_is_wide(value))
		return DatumGetInt32(DirectFunctionCall1(numeric_int4,
												 DirectFunctionCall1(numeric_sign,
																	 PointerGetDatum(value->v.p))));
	if (value->state != RA_VALUE_FINITE)
		return value->state == RA_VALUE_NINF ? -1 : 1;
	return (value->v.i > 0) - (value->v.i < 0);
}
