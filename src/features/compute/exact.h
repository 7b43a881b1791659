/*
 * exact.h
 *	  Computes features from the table, row by row, when the numbers do not fit a window.
 */
#ifndef RA_EXACT_H
#define RA_EXACT_H

#include "postgres.h"

#include "features/compute/look.h"

/*
 * Compute the wanted features of one lookup into fs->values.  "lower" has the exclusive lower bound
 * of each wanted feature's window.
 */
extern void ra_exact_features(RaFeatureSet *fs, const RaWindowAccess *look, int lookup,
							  const int64 *lower);

#endif							/* RA_EXACT_H */
