/*
 * budget.h
 *	  Time limits for evaluating users' expressions.
 */
#ifndef RA_BUDGET_H
#define RA_BUDGET_H

#include "postgres.h"

#include "access/xact.h"
#include "utils/timestamp.h"

/* The expressions of one rule or feature, as the unit that time limits and errors apply to */
typedef struct RaExpression
{
	bool		is_feature;		/* true for a feature, false for a rule */
	int32		id;				/* rule_id or feature_id */
	const char *name;
	bool		reported;		/* true if the expression's first failure has been logged */
	int			hung;			/* number of consecutive cancellations for waiting too long */
	bool		advisory;		/* true for a challenger model, on which no alert depends */
	TimestampTz unclear_at;		/* time of the expression's last RA_ERROR_UNCLEAR in the worker */
} RaExpression;

/*
 * The expression being evaluated, or NULL; error handlers use it to attribute the error.  It points
 * to the first member of a RaRule or RaMeasure, or to the expression of a model.
 */
extern RaExpression *ra_culprit;

/* Register the budget timer in this process.  Only workers call this. */
extern void ra_budget_init(void);

/* Is this process a worker? */
extern bool ra_budget_in_worker(void);

/*
 * In a worker, shorten LockTimeout, so that the worker gives up before a user's session can detect
 * a deadlock with it.  Returns the previous value, which the caller must restore.
 */
extern int	ra_budget_wait_briefly(void);

/* Start and stop the budget timer around the scoring of a batch */
extern void ra_budget_begin(void);
extern void ra_budget_end(void);

typedef enum RaOverrun
{
	RA_IN_TIME,
	RA_OVER_BUDGET,				/* the expression has computed or slept for too long */
	RA_KEPT_WAITING				/* the expression has waited too long for the disk, the network or a process */
} RaOverrun;

/* Which time limit, if any, has caused the error being handled?  Clears that state. */
extern RaOverrun ra_budget_exceeded(void);

/*
 * Stop and restart the clock around work that should not be charged to the expression, such as
 * loading a list or one of its entries.  Calls must not be nested.
 */
extern void ra_budget_pause(void);
extern void ra_budget_resume(void);

/*
 * Bracket work that may take a hundred times the limit, such as comparing all names of a list.
 * Calls can be nested.  ra_budget_restore() must also be called after an error.
 */
extern void ra_budget_relax(void);
extern void ra_budget_restore(void);

/*
 * Bracket each evaluation of a rule or measure.  ra_evaluation_begin() sets ra_culprit and starts a
 * new budget.  ra_evaluation_end() raises an error if the budget was exceeded; it is not called
 * after an error.
 */
extern void ra_evaluation_begin(RaExpression *expr);
extern void ra_evaluation_end(void);

/*
 * Bracket the loading of a rule or feature, during which the planner evaluates constant
 * subexpressions.  ra_loading_end() must also be called after an error, and returns whether the
 * budget was exceeded.
 */
extern void ra_loading_begin(void);
extern bool ra_loading_end(void);

/*
 * An error context callback that notes a lock timeout during an evaluation.  A function may catch
 * that with WHEN OTHERS, so ra_evaluation_end() raises it again.
 */
extern void ra_notice_lock_timeout(void *unused);

/* Has ra_notice_lock_timeout() seen a lock timeout in the current evaluation?  Clears that state. */
extern bool ra_evaluation_met_lock(void);

/* Cancel the evaluation again if a function has caught its cancellation */
extern void ra_budget_subxact(SubXactEvent event);

#endif							/* RA_BUDGET_H */
