/*
 * retype.h
 *	  Adapts stored expressions to columns whose type has changed.
 */
#ifndef RA_RETYPE_H
#define RA_RETYPE_H

#include "postgres.h"

#include "rules/parse/expr.h"

/* The previous types of a table's columns */
typedef struct RaOldTypes
{
	int			natts;
	Oid		   *types;			/* old types, indexed by attribute number - 1; InvalidOid if unknown */
} RaOldTypes;

/* Has the type of any column changed? */
extern bool ra_types_differ(const RaOldTypes *old, Relation rel);

/*
 * Like ra_expr_parse(), for text stored before the change: constants of a column's old type get the
 * column's new type.
 */
extern Node *ra_expr_parse_retyped(const RaNames *names, const char *text, RaExprKind kind,
								   Oid owner, const RaOldTypes *old);

/*
 * Return a feature's value expression without the cast that was added only because windows store
 * real as double precision (see ra_expr_parse_aggregate()).
 */
extern const char *ra_value_retyped(const RaNames *names, const char *text, const RaOldTypes *old);

/*
 * Raise an error if a key column's type has changed its category while payments wait for a verdict.  Their reviews
 * identify them by the text of the key, and would no longer find them.
 */
extern void ra_check_retyped_key(int32 stream_id, const RaOldTypes *old);

#endif							/* RA_RETYPE_H */
