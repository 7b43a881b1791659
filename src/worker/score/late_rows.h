/*
 * late_rows.h
 *	  Checks whether a row that arrives late makes a rule fire for the payments after it.
 */
#ifndef RA_LATE_ROWS_H
#define RA_LATE_ROWS_H

#include "postgres.h"

#include "features/compute/look.h"
#include "worker/state/streams.h"

/* Call once for each batch of a stream, before ra_apply() */
extern void ra_late_rows_begin(const RaFeed *feed);

/* Return false if ra_late_rows_compare() has nothing to do for a scored event */
extern bool ra_late_rows_wanted(const RaRuleSet *rs, const RaBatchEvent *event);

/*
 * If a limit or an alerting rule fires for a later window that contains the event's row, have the
 * event scored with the sums and counts of that window.  Call after ra_trial_begin().
 */
extern void ra_late_rows_compare(RaStream *stream, RaBatchEvent *event, RaFeatureResult *results);

#endif							/* RA_LATE_ROWS_H */
