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
	Oid		   *types;			/* by attribute number - 1; InvalidOid if unknown */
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

/* Refuse a key's change to another kind of type while reviews wait, which would lose their rows */
extern void ra_check_retyped_key(int32 stream_id, const RaOldTypes *old);

#endif							/* RA_RETYPE_H */
