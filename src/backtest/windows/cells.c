/*
 * cells.c
 *	  Converts cells, the compact feature values that sliding.c computes, to Datums.
 *
 * The conversion uses features/define/aggregate.c, as live scoring does, so that both give exactly
 * the same digits.
 */
#include "postgres.h"

#include <float.h>
#include <math.h>

#include "catalog/pg_type.h"

#include "backtest/windows/cells.h"
#include "backtest/windows/needed.h"

/* A bound on the relative error that numeric's rounding adds to a quotient or its root */
#define QUOTIENT_ERROR 1e-5

static void store_summary(RaFeatureSet *fs, int f, const RaCell *cell);


RaDeferred *
ra_deferred(RaFeatureSet *fs)
{
	RaDeferred *deferred = palloc(sizeof(RaDeferred));

	*deferred = (RaDeferred) {fs, palloc0(fs->nfeatures * sizeof(RaCell *))};
	return deferred;
}

Size
ra_cell_size(const RaFeature *feature, const RaMeasure *measure)
{
	const RaAggregateKind *kind = &ra_aggregates[feature->function];

	if (feature->last != NULL)
		return 0;
	if (kind->look == RA_READ_LAST && measure->value_class == RA_CLASS_BYTES)
		return offsetof(RaCell, value) + RA_CELL_BYTES;
	if (kind->look == RA_READ_LAST || kind->look == RA_READ_DISTINCT ||
		kind->look == RA_READ_SAME || feature->function == RA_AGG_COUNT)
		return sizeof(RaCell);

	/* doubles get no cell: a window sums them without rounding, which needs much more room than a cell has */
	if (kind->look != RA_READ_SUMMARY || measure->value_class == RA_CLASS_FLOAT8)
		return 0;
	return sizeof(RaCell) + ((kind->want & RA_WANT_SUMSQ) != 0 ? sizeof(ra_uint128) : 0);
}

void
ra_cell_store(RaDeferred *deferred, int f, const RaCell *cell)
{
	RaFeatureSet *fs = deferred->fs;
	const RaFeature *feature = ra_window_feature(fs, f);
	const RaAggregateKind *kind = &ra_aggregates[feature->function];

	if (kind->look != RA_READ_SUMMARY || feature->function == RA_AGG_COUNT)
	{
		fs->values->tts_values[f] =
			feature->result_typbyval ? (Datum) cell->value : PointerGetDatum(&cell->value);
		fs->values->tts_isnull[f] = cell->n == 0;
	}
	else if (feature->result_type == NUMERICOID && cell->n >= (uint32) kind->least)
		deferred->cells[f] = cell;
	else
		store_summary(fs, f, cell);
}

/* Store in fs->values a sum, minimum or maximum, or an aggregate derived from sums, such as avg */
static void
store_summary(RaFeatureSet *fs, int f, const RaCell *cell)
{
	RaAggregateFunction function = ra_window_feature(fs, f)->function;
	RaFeatureResult raw;
	RaAggregate *a = &raw.aggregate;

	a->n = cell->n;
	a->nan = a->pinf = a->ninf = 0;
	a->sum = a->min = a->max = cell->value;
	a->sumsq = (ra_aggregates[function].want & RA_WANT_SUMSQ) != 0 ? cell->squares[0] : 0;
	a->scale = (int) cell->scale;
	a->dscale = a->min_dscale = a->max_dscale = cell->dscale;
	fs->values->tts_values[f] = ra_aggregate_value(function, ra_window_measure(fs, f), &raw,
												   &fs->values->tts_isnull[f]);
}

/* Store a feature if it was deferred */
static inline void
store_deferred(RaDeferred *deferred, int f)
{
	if (deferred->cells[f] != NULL)
		store_summary(deferred->fs, f, deferred->cells[f]);
	deferred->cells[f] = NULL;
}

void
ra_deferred_store(RaDeferred *deferred, const Bitmapset *features)
{
	for (int f = -1; (f = bms_next_member(features, f)) >= 0 && f < deferred->fs->nfeatures;)
		store_deferred(deferred, f);
}

void
ra_deferred_store_all(RaDeferred *deferred)
{
	for (int f = 0; f < deferred->fs->nfeatures; f++)
		store_deferred(deferred, f);
}

double
ra_deferred_estimate(const RaDeferred *deferred, int f, double *error)
{
	static const double powers[] = {1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8};
	RaAggregateFunction function = ra_window_feature(deferred->fs, f)->function;
	const RaCell *cell = deferred->cells[f];
	double		unit = (uint8) cell->scale < lengthof(powers) ? powers[cell->scale] :
		pow(10, cell->scale);
	double		value = (double) cell->value / unit;

	*error = 0;
	if (function == RA_AGG_AVG)
		value /= cell->n;
	else if (function == RA_AGG_STDDEV || function == RA_AGG_VARIANCE)
	{
		double		squares = (double) cell->squares[0] / (unit * unit);

		/* the subtraction below can lose all precision, so the error depends on "squares" */
		*error = 16 * DBL_EPSILON * squares / (cell->n - 1);
		value = Max(squares - value * value / cell->n, 0) / (cell->n - 1);
	}
	if (function == RA_AGG_STDDEV)
	{
		*error = sqrt(*error);
		value = sqrt(value);
	}
	*error += fabs(value) * QUOTIENT_ERROR;
	return value;
}
