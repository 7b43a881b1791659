/*
 * equality.h
 *	  Finds the equality operator of a column's type, for generated queries.
 */
#ifndef RA_EQUALITY_H
#define RA_EQUALITY_H

#include "postgres.h"

/* Return the type's equality operator, as in OPERATOR(pg_catalog.=).  ERROR if it has none. */
extern const char *ra_equality_operator(Oid type);

/* Return any operator in the form OPERATOR(schema.name) */
extern const char *ra_operator_text(Oid operator);

#endif							/* RA_EQUALITY_H */
