/*
 * reason.h
 *	  Reason templates: text with {names} in it.
 */
#ifndef RA_REASON_H
#define RA_REASON_H

#include "postgres.h"

#include "rules/parse/expr.h"

/* Literal text, then perhaps a value */
typedef struct RaReasonPiece
{
	char	   *literal;		/* never NULL */
	AttrNumber	attno;			/* a column, or 0 */
	int			feature;		/* index in RaNames.features, or -1 */
	Param	   *reference;		/* a column of a reference, or NULL */
	char	   *source;			/* the text of an expression, or NULL ... */
	Node	   *expr;			/* ... and its tree, after ra_reason_parse_all() */
} RaReasonPiece;

/*
 * List of RaReasonPiece; ERROR with position if a name isn't known, or owner (if
 * valid) may not read a column.  Expressions are found, but not parsed.
 */
extern List *ra_reason_parse(const RaNames *names, const char *text, Oid owner);

/* The same, and parse the expressions as ra_expr_parse() does */
extern List *ra_reason_parse_all(const RaNames *names, const char *text, Oid owner);

/* The template that parses to these pieces */
extern char *ra_reason_print(const RaNames *names, List *pieces);

#endif							/* RA_REASON_H */
