/*
 * cells.h
 *	  The value of a feature that was computed by column, before it becomes a Datum.
 */
#ifndef RA_CELLS_H
#define RA_CELLS_H

#include "postgres.h"

#include "features/define/aggregate.h"

/* A longer result of lag() is computed from a window instead */
#define RA_CELL_BYTES 32

/* The features that one row reads through one lookup.  Their cells follow at RaNeeded.cell_at. */
typedef struct RaCells
{
	uint64		row;			/* the row's number in the order of the replay */
	int32		lookup;
	bool		screened;		/* true if the visit had RA_VISIT_SCREENED */
	bool		filled;			/* true if the cells are filled in; else a window computes the features */
} RaCells;

/*
 * For counts, is_new() and lag(), n is 0 if the result is NULL.  Otherwise "value" is the result,
 * or the first of its n bytes.  The other aggregates have their fields as in RaAggregate.
 */
typedef struct RaCell
{
	uint32		n;
	int8		scale;
	uint8		dscale;
	int64		value;			/* the sum, the minimum or the maximum */
	ra_uint128	squares[FLEXIBLE_ARRAY_MEMBER]; /* sum of the squares, for stddev and variance */
} RaCell;

/* The current row's features that are not in fs->values yet, since a numeric is slow to make */
typedef struct RaDeferred
{
	RaFeatureSet *fs;
	const RaCell **cells;		/* by feature, its cell; NULL if the feature is not deferred */
} RaDeferred;

/* Create an RaDeferred without features */
extern RaDeferred *ra_deferred(RaFeatureSet *fs);

/* Return the size of a feature's cell, or 0 if the feature cannot be computed by column */
extern Size ra_cell_size(const RaFeature *feature, const RaMeasure *measure);

/* Store a feature in fs->values, or defer it.  The cell must last while its row is scored. */
extern void ra_cell_store(RaDeferred *deferred, int feature, const RaCell *cell);

/* Store those of these features that were deferred, or all, in the current memory context */
extern void ra_deferred_store(RaDeferred *deferred, const Bitmapset *features);
extern void ra_deferred_store_all(RaDeferred *deferred);

/* Return a deferred feature as a double, which is at most *error off */
extern double ra_deferred_estimate(const RaDeferred *deferred, int feature, double *error);

#endif							/* RA_CELLS_H */
