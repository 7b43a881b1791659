/*
 * stored.h
 *	  Parses stored expressions, whose privileges were checked when they were written.
 */
#ifndef RA_STORED_H
#define RA_STORED_H

#include "postgres.h"

#include "nodes/nodes.h"

/* The state of parsing one stored object.  RaNames.stored must point to it meanwhile. */
typedef struct RaStored
{
	Oid			owner;
	bool		stand_in;		/* true if a superuser parses, since the owner is gone or lacks a privilege */
	bool		needs_role;		/* true if the parsed expression can only run as the owner */
} RaStored;

/* Like ra_attempt(), for a step that parses an object's texts.  The step may be run twice. */
extern char *ra_attempt_stored(RaStored *stored, Oid owner, void (*step) (void *arg), void *arg);

/* Return the role to plan and evaluate as, for the expressions that were parsed so far */
extern Oid	ra_stored_role(const RaStored *stored);

/* The parser reports what an expression uses.  The first returns true if the call needs a role. */
extern bool ra_stored_calls(RaStored *stored, Oid function);
extern void ra_stored_converts_to(RaStored *stored, Oid type);
extern void ra_stored_has_node(RaStored *stored, const Node *node, Oid opno);

#endif							/* RA_STORED_H */
