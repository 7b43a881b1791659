/*
 * assumed.h
 *	  Rows that count as if they were stored, so that the payments of one call of payable() count each other.
 */
#ifndef RA_ASSUMED_H
#define RA_ASSUMED_H

#include "postgres.h"

#include "utils/hsearch.h"

#include "core/window/window.h"
#include "rules/newrow/new_row.h"

/* Return an empty set of rows, in the current memory context */
extern HTAB *ra_assumed_create(void);

/* Add a row that has been scored */
extern void ra_assume_stored(HTAB *assumed, const RaFeatureSet *fs, const RaRow *row, const RaAnswer *answer);

/* Add an entity's rows to its private window.  Returns the window, or NULL if the numbers do not fit. */
extern RaWindow *ra_assumed_add(HTAB *assumed, RaWindow *window, const RaEntity *entity, RaEntityHash hash);

#endif							/* RA_ASSUMED_H */
