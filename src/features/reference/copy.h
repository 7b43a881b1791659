/*
 * copy.h
 *	  A referenced table in the memory of this process.
 */
#ifndef RA_REFERENCE_COPY_H
#define RA_REFERENCE_COPY_H

#include "postgres.h"

#include "features/reference/reference.h"

/*
 * Set *row to the reference's row for the event in fs->row, or to NULL if it has none.  Returns
 * false if the table must be asked instead.  The caller has become the reference's owner.
 */
extern bool ra_reference_copy_find(RaFeatureSet *fs, RaReference *reference,
								   const RaReferenceRow **row);

/* After ra_references_begin_replay(): let the backtest have copies of its own, until it ends */
extern void ra_reference_copies_begin(void);

/* Drop the copy, because the reference's columns have changed */
extern void ra_reference_copy_forget(RaReference *reference);

#endif							/* RA_REFERENCE_COPY_H */
