/*
 * entity.h
 *	  The entity and the lookup of a feature: lists of columns or expressions.
 *
 * Both are parsed into a List with a Var for each column and a tree for each expression.
 */
#ifndef RA_PARSE_ENTITY_H
#define RA_PARSE_ENTITY_H

#include "postgres.h"

#include "rules/parse/expr.h"

/* Parse what a user has written; "what" names the argument in errors */
extern List *ra_entity_parse(const RaNames *names, const char *text, const char *what, Oid owner);

/* Parse what is stored: the text if it is not NULL, or else the names of the columns */
extern List *ra_entity_stored(const RaNames *names, List *columns, const char *text, Oid owner);

/* Does a rule's entity, as a definition has it, have expressions?  The text may be NULL. */
extern bool ra_entity_has_expressions(const char *text);

/* Return the text to store, or NULL if all parts are columns */
extern char *ra_entity_canonical(const RaNames *names, List *parts, Oid owner);

/* Return the name of a part in alerts and views */
extern char *ra_entity_label(const RaNames *names, Node *part);

/*
 * Raise an error unless the parts can be an entity, and the lookup can select its windows.  Returns
 * the lookup with the conversions to the entity's types.  The two may be of different tables.
 */
extern List *ra_entity_check(const RaNames *entity_names, List *entity, const RaNames *lookup_names,
							 List *lookup);

#endif							/* RA_PARSE_ENTITY_H */
