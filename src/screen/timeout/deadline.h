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

/* Restart the running step's timer with "periods" times its limit, to allow for one-time work such as loading */
extern void ra_deadline_restart(int periods);

/* After ra_within_time() has returned true: the ms that the step has not used, and at least 1 */
extern int	ra_deadline_left(void);

/* After ra_within_time() has returned false: the expression that was running then, or NULL */
extern const RaExpression *ra_interrupted_expression(void);

/* Cancel the step again if a function has caught its cancellation */
extern void ra_deadline_subxact(SubXactEvent event);

#endif							/* RA_DEADLINE_H */
