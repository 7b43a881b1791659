/*
 * literal.h
 *	  Delays the conversion of string literals until their types have been checked.
 */
#ifndef RA_LITERAL_H
#define RA_LITERAL_H

#include "postgres.h"

#include "nodes/bitmapset.h"
#include "nodes/pg_list.h"
#include "parser/parse_node.h"

typedef struct RaLiterals
{
	List	   *strings;		/* the hidden A_Consts, numbered from 1 */
	Bitmapset  *casts;			/* numbers of the strings that are explicitly cast */
	Node	   *cast;			/* argument of the most recently visited cast */
} RaLiterals;

/*
 * ra_literals_hide() replaces the string literals of a raw parse tree with parameters, in place,
 * and installs parser hooks that convert them during parse analysis.  ra_literals_restore() then
 * puts back the literals that were given no type.  pstate->p_ref_hook_state must point to a struct
 * whose first member is *literals.
 */
extern void ra_literals_hide(RaLiterals *literals, ParseState *pstate, Node *raw);
extern Node *ra_literals_restore(RaLiterals *literals, ParseState *pstate, Node *expr);

#endif							/* RA_LITERAL_H */
