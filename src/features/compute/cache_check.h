/*
 * cache_check.h
 *	  Verifies cached windows against the table.
 */
#ifndef RA_CACHE_CHECK_H
#define RA_CACHE_CHECK_H

#include "postgres.h"

#include "features/cache/cache.h"
#include "features/define/feature.h"

typedef enum RaCheckResult
{
	RA_CHECK_IMPOSSIBLE,		/* the window is not cached, the row is gone, ... */
	RA_CHECK_SAME,
	RA_CHECK_DIFFERS			/* tentative until ra_check_stands() confirms it */
} RaCheckResult;

typedef struct RaCheck
{
	/* the window, and the number of its latest change when it was copied */
	RaInstance	instance;
	RaEntityHash hash;
	uint32		change;

	/* the feature that differs, or else the last one compared; a NULL string means SQL NULL */
	int			feature;		/* index in RaFeatureSet.features */
	char	   *value;			/* from the window */
	char	   *expected;		/* from the table */
	const char *error;			/* the error that made the check impossible, or NULL */
} RaCheck;

/*
 * Compare the features of a stored event with what SQL computes.  "row" must have the event's key
 * and entity, and is overwritten with the stored row.  Compares all features that use the lookup,
 * or only one if feature >= 0, and stops at the first difference.
 *
 * An error in a feature's expression yields RA_CHECK_IMPOSSIBLE.  Other errors, such as a query
 * cancel, are thrown.
 */
extern RaCheckResult ra_check_event(RaFeatureSet *fs, RaRow *row, int lookup, int feature,
									RaCheck *check);

/*
 * Confirm a difference.  Call after the worker has processed everything that was committed when
 * ra_check_event() returned.  Returns false if the window has changed since, so that the result is
 * unknown.
 */
extern bool ra_check_stands(const RaCheck *check);

#endif							/* RA_CACHE_CHECK_H */
