/*
 * cells.h
 *	  Cells, which hold the values of features in a compact form until Datums are needed.
 *
 * sliding.c computes a feature "by column", that is, in one loop for all rows of a window.  It
 * stores each row's result in a fixed-size cell.
 */
#ifndef RA_CELLS_H
#define RA_CELLS_H

#include "postgres.h"

#include "features/define/aggregate.h"

/* Room in a cell for a by-reference result of lag(); by_row.c computes longer results */
#define RA_CELL_BYTES 32

/*
 * The header of the cells that one row reads through one lookup.  Each feature's cell follows at
 * the offset given in RaNeeded.cell_at.
 */
typedef struct RaCells
{
	uint64		row;			/* the row's number in the order of the replay */
	int32		lookup;
	bool		screened;		/* true if the visit had RA_VISIT_SCREENED */
	bool		filled;			/* true if the cells are filled in; otherwise by_row.c computes the
								 * features */
} RaCells;

/*
 * The value of one feature for one row.  For counts, is_new() and lag(), n is 0 if the result is
 * NULL.  Otherwise "value" holds the result, or a by-reference result of n bytes begins there.  For
 * the other aggregates, the fields mean the same as in RaAggregate.
 */
typedef struct RaCell
{
	uint32		n;
	int8		scale;
	uint8		dscale;
	int64		value;			/* the sum, the minimum or the maximum */
	ra_uint128	squares[FLEXIBLE_ARRAY_MEMBER]; /* sum of the squares, for stddev and variance */
} RaCell;

/*
 * The current row's deferred features, whose cells have not been converted to Datums in fs->values
 * yet.  Making a numeric is slow, and often no rule needs it.
 */
typedef struct RaDeferred
{
	RaFeatureSet *fs;
	const RaCell **cells;		/* by feature, its cell; NULL if the feature is not deferred */
} RaDeferred;

/* Create an RaDeferred in which no feature is deferred yet */
extern RaDeferred *ra_deferred(RaFeatureSet *fs);

/* Return the size of a feature's cell, or 0 if the feature cannot be computed by column */
extern Size ra_cell_size(const RaFeature *feature, const RaMeasure *measure);

/*
 * Convert a cell to a Datum in fs->values, or defer that if the result is a numeric aggregate.  The
 * cell must stay valid while its row is scored.
 */
extern void ra_cell_store(RaDeferred *deferred, int feature, const RaCell *cell);

/*
 * Convert the deferred features among "features", or all deferred features, to Datums in
 * fs->values.  The Datums are allocated in the current memory context.
 */
extern void ra_deferred_store(RaDeferred *deferred, const Bitmapset *features);
extern void ra_deferred_store_all(RaDeferred *deferred);

/* Return a deferred feature's approximate value, and set *error to a bound on its error */
extern double ra_deferred_estimate(const RaDeferred *deferred, int feature, double *error);

#endif							/* RA_CELLS_H */
