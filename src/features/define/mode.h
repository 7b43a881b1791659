/*
 * mode.h
 *	  The mode aggregate: the most frequent value.
 */
#ifndef RA_MODE_H
#define RA_MODE_H

#include "postgres.h"

#include "features/define/featureset.h"

/*
 * Return the most frequent value, or the smallest of them in a tie.  "own", unless NULL, is one
 * additional value.  There must be at least one value.
 */
extern RaValue ra_mode(const RaMeasure *measure, const RaValues *values, const RaValue *own);

/* Return the mode of n Datums read from rows */
extern Datum ra_mode_exact(const RaMeasure *measure, const Datum *values, int64 n);

/* Return the last of n Datums that equals "value", which must be among them */
extern Datum ra_last_equal(const RaMeasure *measure, const Datum *values, int64 n, Datum value);

/* Can equal values of the measure be stored as different bytes, as those of citext can? */
extern bool ra_has_several_spellings(const RaMeasure *measure);

#endif							/* RA_MODE_H */
