/*
 * probe.h
 *	  Finds a reference's row in an index of its table, without a query.
 */
#ifndef RA_REFERENCE_PROBE_H
#define RA_REFERENCE_PROBE_H

#include "postgres.h"

#include "utils/array.h"

#include "features/reference/reference.h"

/* Set reference->probe from its shape, in the current memory context, as the match's role */
extern void ra_probe_prepare(RaReference *reference);

/* Add an item of the reference's order_by, compiled for the candidate row like the match */
extern void ra_probe_add_order(RaReference *reference, ExprState *item, bool descending,
							   bool nulls_first);

/* Drop the plan of the scans, because the reference's columns have changed */
extern void ra_probe_forget(RaReference *reference);

/*
 * Set *row to the row for the event in fs->row, or to NULL; it is valid until the next call.
 * Returns false if a query has to find it.  The caller has become the reference's owner.
 */
extern bool ra_probe_find(RaFeatureSet *fs, RaReference *reference, const RaReferenceRow **row);

/*
 * Add the keys of the rows whose expression equals an element of the array, by the active snapshot.
 * Returns false if a query has to find them.  The caller has become the reference's owner.
 */
extern bool ra_probe_keys(const RaReference *reference, Node *expr, Datum array,
						  ArrayBuildState *keys);

/* Would a B-tree of the table serve the match, if its ranges were known not to be nested? */
extern bool ra_probe_can_step_back(const RaReference *reference);

#endif							/* RA_REFERENCE_PROBE_H */
