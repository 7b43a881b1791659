/*
 * list_calls.h
 *	  Fixes the type by which each call of in_list() in an expression compares.
 */
#ifndef RA_LIST_CALLS_H
#define RA_LIST_CALLS_H

#include "postgres.h"

#include "nodes/primnodes.h"

/* Is this a call of in_list()? */
extern bool ra_is_list_call(const FuncExpr *call);

/* Rewrite the calls in an analyzed expression, in place */
extern void ra_resolve_list_calls(Node *expr, List *old_calls);

/* Return the locations of the calls in a raw tree that have the form in which 0.2 stored them */
extern List *ra_old_list_calls(Node *raw);

#endif							/* RA_LIST_CALLS_H */
