/*
 * trust.h
 *	  Checks that a superuser's rule runs only code that superusers control.
 */
#ifndef RA_TRUST_H
#define RA_TRUST_H

#include "postgres.h"

#include "parser/parse_node.h"

/* A role that is restricted like a superuser while it loads expressions of another role, if any */
extern Oid	ra_trust_stand_in;

/*
 * True while a superuser parses for an owner who cannot (stored.c); all roles are then restricted
 */
extern bool ra_trust_nobody;

/* True while the stand-in is restricted for checking a stream's label; this changes messages */
extern bool ra_trust_label;

/* The same for checking the expressions in a rule's entity and reason */
extern bool ra_trust_alert_text;

/*
 * Must expressions of this owner go through the functions below?  That is so if they are restricted
 * to code owned by superusers, and for all owners while an earlier version is loaded.
 */
extern bool ra_trust_needed(Oid owner);

/*
 * Raise an error if evaluating the expression may run untrusted code.  "kept" means that its value
 * is also stored, printed and compared, so the functions for that are checked too.
 */
extern void ra_trust_expression(ParseState *pstate, Node *expr, bool kept);

extern bool ra_superuser_owns_operator(Oid opno);

/* Raise an error if printing a value of the type may run untrusted code */
extern void ra_trust_shown(ParseState *pstate, Oid type, int location);

/*
 * Raise an error if converting a literal to the type may run untrusted code.  Returns the role to
 * run the conversion as, or InvalidOid to keep the current one.
 */
extern Oid	ra_trust_constant(ParseState *pstate, Oid type, int location);

#endif							/* RA_TRUST_H */
