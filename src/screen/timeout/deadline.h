/*
 * deadline.h
 *	  Time limit for screening a row.
 */
#ifndef RA_DEADLINE_H
#define RA_DEADLINE_H

#include "postgres.h"

#include "features/eval/budget.h"

/*
 * Run step in a subtransaction.  Returns false if it exceeded the limit and was rolled back.  Other
 * errors are rethrown.  A nested call runs under the outer call's limit instead of its own.
 */
extern bool ra_within_time(int ms, void (*step) (void *arg), void *arg);

/*
 * Restart the running step's timer with "periods" times its limit.  This leaves time for work that
 * is done only once, such as loading the rules.
 */
extern void ra_deadline_restart(int periods);

/*
 * Return the milliseconds that the latest step has left, but at least 1.  Call this only after
 * ra_within_time() has returned true.
 */
extern int	ra_deadline_left(void);

/*
 * Return the expression that was running when time ran out, or NULL. Call this only after
 * ra_within_time() has returned false.
 */
extern const RaExpression *ra_interrupted_expression(void);

/* Cancel the step again if a function has caught its cancellation */
extern void ra_deadline_subxact(SubXactEvent event);

#endif							/* RA_DEADLINE_H */
