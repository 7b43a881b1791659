/*
 * identity.h
 *	  The role and settings under which users' expressions are parsed and evaluated.
 */
#ifndef RA_IDENTITY_H
#define RA_IDENTITY_H

#include "postgres.h"

#include "features/eval/may_fail.h"

/*
 * State saved by ra_become(), which switches to the owner in security-restricted mode, and restored
 * by ra_unbecome()
 */
typedef struct RaIdentity
{
	Oid			userid;
	int			sec_context;
	int			gucs;			/* GUC nest level after which SETs are undone; -1 if there is none */
} RaIdentity;
extern void ra_become(Oid owner, RaIdentity *save);
extern void ra_unbecome(const RaIdentity *save);

/*
 * A cheaper ra_become() for evaluating expressions of that nature.  Undoing SET costs more than
 * most rules, and is not needed if they call only built-in immutable functions.
 */
extern void ra_become_to_evaluate(Oid owner, const RaNature *nature, RaIdentity *save);

/*
 * Switch to the fixed settings under which expressions are parsed, printed and evaluated: the
 * worker's search_path, TimeZone (UTC), DateStyle, IntervalStyle, lc_numeric and so on, and the
 * database's values for the settings of other extensions.  Returns the GUC nest level to pass to
 * ra_settings_leave().  If the settings are already in force, the call is cheap and returns -1.
 *
 * ra_settings_enter_scoring() also hides the session's own variables, such as app.tenant.  Do not
 * use it to read a table for the caller, whose row-level security policies may need them.
 */
extern int	ra_settings_enter(void);
extern int	ra_settings_enter_scoring(void);
extern void ra_settings_leave(int nestlevel);

/*
 * Run step(arg) as "owner" in a subtransaction.  Returns the error message if it fails, else NULL.
 * Errors that are not the step's fault (cancel, deadlock, resources, I/O) are rethrown.  In
 * parallel mode there is no subtransaction, and any error of the step ends the query.
 */
extern char *ra_attempt(Oid owner, void (*step) (void *arg), void *arg);

/* Return the SQLSTATE, and the hint or NULL, of the error that the latest ra_attempt() reported */
extern int	ra_attempt_errcode(void);
extern const char *ra_attempt_hint(void);

#endif							/* RA_IDENTITY_H */
