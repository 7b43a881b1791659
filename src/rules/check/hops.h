/*
 * hops.h
 *	  Checks the definition of a feature with hops().
 */
#ifndef RA_PARSE_HOPS_H
#define RA_PARSE_HOPS_H

#include "postgres.h"

#include "nodes/parsenodes.h"
#include "parser/parse_node.h"

#include "features/compute/hops.h"
#include "rules/parse/expr.h"

/* Return the limits of a call hops(a, event.b, n), and leave ROW(a, event.b) as its one argument */
extern RaHopsLimits ra_hops_take_limits(ParseState *pstate, FuncCall *call);

/*
 * Raise an error unless the parsed entity, lookup and argument are suitable columns.  Returns the
 * numbers of the argument's two columns.
 */
extern void ra_hops_check_columns(const RaNames *names, List *entity, List *lookup, Node *value,
								  AttrNumber *next, AttrNumber *target);

#endif							/* RA_PARSE_HOPS_H */
