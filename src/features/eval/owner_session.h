/*
 * owner_session.h
 *	  Runs a statement on an application's table as a new session of the table's owner would.
 */
#ifndef RA_OWNER_SESSION_H
#define RA_OWNER_SESSION_H

#include "postgres.h"

#include "utils/relcache.h"

#include "base/command.h"

/*
 * Call step() with the privileges and settings of the table's owner.  If the step defers a constraint, the step is
 * rolled back and called again, and all constraints are immediate afterwards.
 */
extern void ra_in_owner_session(Relation rel, void (*step) (void *arg), void *arg);

/* May a statement on the table run the application's triggers, rules or policies? */
extern bool ra_has_own_code(Relation rel);

extern void ra_owner_session_command(RaCommand *command);

#endif							/* RA_OWNER_SESSION_H */
