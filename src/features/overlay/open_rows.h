/*
 * open_rows.h
 *	  How uncommitted rows of other transactions count with concurrency=pending.
 */
#ifndef RA_OPEN_ROWS_H
#define RA_OPEN_ROWS_H

#include "postgres.h"

#include "features/overlay/unapplied.h"

/* Do two policies differ in any of the applicable measures? */
extern bool ra_open_policies_differ(RaOpenPolicy a, RaOpenPolicy b, RaOpenPolicy applicable);

/*
 * Prepare the uncommitted events of "recent" for a policy.  Afterwards they are sorted by time and
 * key, with one event per row.
 */
extern void ra_open_rows_prepare(const RaFeatureSet *fs, const RaEntity *entity,
								 RaOpenPolicy policy, RaRecent *recent);

/*
 * Compute the values with which a prepared event counts.  "stored" has the values of the row's
 * committed version, or is NULL if there is none.
 */
extern void ra_open_row_values(const RaEntity *entity, const RaRecent *recent, const RaEvent *event,
							   const RaValue *stored, RaValue *values);

/*
 * Return the values of measure m that the row can end up with, apart from the one that
 * ra_open_row_values() gives it, as a list of RaValues.  count(DISTINCT) and count_same must count
 * these too.
 */
extern List *ra_open_row_alternatives(const RaEntity *entity, const RaRecent *recent,
									  const RaEvent *event, const RaValue *stored, int m);

/*
 * Add the prepared events to a private window with the committed rows.  Returns the window, which
 * may have moved, or NULL if the numbers do not fit or a row has alternative values.
 */
extern RaWindow *ra_open_rows_add(RaWindow *window, const RaEntity *entity, const RaRecent *recent);

/* Like ra_open_rows_add(), for the events of a range that has been read for a bucketed history */
extern RaWindow *ra_open_rows_add_range(RaWindow *events, const RaEntity *entity,
										const RaRecent *recent, const RaLack *lack);

#endif							/* RA_OPEN_ROWS_H */
