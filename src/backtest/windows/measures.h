/*
 * measures.h
 *	  Evaluates the needed measures of an entity for the rows of a backtest.
 */
#ifndef RA_BACKTEST_MEASURES_H
#define RA_BACKTEST_MEASURES_H

#include "postgres.h"

#include "backtest/replay/sieve.h"
#include "features/define/feature.h"

typedef struct RaMeasurer RaMeasurer;

/*
 * Prepare to evaluate the entity's measures that are in the bitmap "needed".  "sieve" must have
 * been created for the entity's feature set.
 */
extern RaMeasurer *ra_measurer(RaSieve *sieve, const RaEntity *entity, uint64 needed);

/* Like ra_measure_row(), but the row does not count for the measures that are not needed */
extern bool ra_measure_needed(RaFeatureSet *fs, RaMeasurer *measurer, RaValue *values);

#endif							/* RA_BACKTEST_MEASURES_H */
