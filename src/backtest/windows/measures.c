/*
 * measures.c
 *	  Evaluates the needed measures of an entity for the rows of a backtest.
 *
 * Most filters of measures are simple comparisons, which replay/sieve.c can decide without the
 * executor.  The measures are therefore evaluated in a copy of the entity.  For each row, the
 * filters that are certainly true are removed from the copy, and measures that certainly do not
 * count are skipped.
 */
#include "postgres.h"

#include "backtest/windows/measures.h"

struct RaMeasurer
{
	RaEntity	copy;
	const RaMeasure *measures;	/* the measures of the original entity, not those of "copy" */
	uint64		unneeded;
	RaSieveNode *filters[RA_MAX_MEASURES];	/* by measure, its filter; NULL if there is none to test */
};

RaMeasurer *
ra_measurer(RaSieve *sieve, const RaEntity *entity, uint64 needed)
{
	RaMeasurer *measurer = palloc(sizeof(RaMeasurer));
	int			n = entity->spec.nmeasures - (entity->spec.ordered ? 1 : 0);

	*measurer = (RaMeasurer) {*entity, entity->measures};
	measurer->copy.measures = memcpy(palloc(n * sizeof(RaMeasure)), entity->measures,
									 n * sizeof(RaMeasure));
	for (int m = 0; m < n; m++)
	{
		const RaMeasure *measure = &entity->measures[m];

		/* a window expects a value for each measure marked "always", even if no feature needs it */
		if ((needed & (UINT64CONST(1) << m)) == 0 && !entity->spec.measures[m].always)
			measurer->unneeded |= UINT64CONST(1) << m;
		else if (measure->filter != NULL && !measure->is_packed)
			measurer->filters[m] = ra_sieve_add(sieve, measure->filter->expr);
	}
	return measurer;
}

bool
ra_measure_needed(RaFeatureSet *fs, RaMeasurer *measurer, RaValue *values)
{
	RaEntity   *copy = &measurer->copy;

	copy->left_out = measurer->unneeded;
	for (int m = 0; m < copy->spec.nmeasures; m++)
	{
		int			outcomes;

		if (measurer->filters[m] == NULL)
			continue;
		outcomes = ra_sieve_test(measurer->filters[m]);
		copy->measures[m].filter = outcomes == RA_MAY_BE_TRUE ? NULL : measurer->measures[m].filter;
		if (!ra_may_fire(outcomes) && !copy->measures[m].compared)
			copy->left_out |= UINT64CONST(1) << m;
	}
	return ra_measure_row(fs, copy, values);
}
