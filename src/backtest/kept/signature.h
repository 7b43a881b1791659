/*
 * signature.h
 *	  Hashes of all that the features of a period depend on.
 */
#ifndef RA_SIGNATURE_H
#define RA_SIGNATURE_H

#include "postgres.h"

#include "backtest/api/request.h"

/* Hash the feature definitions, and the screens and settings that affect how rows are replayed */
extern int64 ra_sign_features(const RaBacktest *test);

/* Hash the columns that label_delay hides from features, and the delay */
extern int64 ra_sign_label(const RaBacktest *test);

/*
 * Hash the versions of all rows that the features of a period read.  Raises an error if some are on
 * other nodes.  The caller must be connected to SPI, and have called ra_settings_enter().
 */
extern int64 ra_sign_rows(RaFeatureSet *fs, int64 from, int64 to);

#endif							/* RA_SIGNATURE_H */
