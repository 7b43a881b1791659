/*
 * references.h
 *	  Names of references and their columns in users' expressions.
 */
#ifndef RA_PARSE_REFERENCES_H
#define RA_PARSE_REFERENCES_H

#include "postgres.h"

#include "features/reference/by_name.h"
#include "rules/parse/expr.h"

/*
 * Let expressions use these references, given as RaReferenceDefinitions.  Their tables stay
 * locked.  The result is in the current memory context, and has room for one more reference.
 */
extern void ra_names_add_references(RaNames *names, List *rows);

/* Index of a reference by exact name, or -1 */
extern int	ra_reference_by_name(const RaNames *names, const char *name);

/*
 * Return the Param for a column of a reference, or NULL if its table has no such column.  Raises an
 * error if the reference is unusable.
 */
extern Param *ra_reference_column(const RaNames *names, int index, const char *column);

/* Raise an error unless both the role and the reference's owner may read all rows of the column */
extern void ra_check_reference_rights(const RaNames *names, int paramid, Oid role);

/* The names that the match and order of a reference may use: it is the last one among them */
extern RaNames ra_names_of_reference(const RaNames *names, int index);

#endif							/* RA_PARSE_REFERENCES_H */
