/*
 * trial.h
 *	  Confines an error in a user's expression to the current event.
 *
 * A "trial" is a read-only subtransaction that many evaluations share; see trial.c.
 */
#ifndef RA_TRIAL_H
#define RA_TRIAL_H

#include "postgres.h"

#include "utils/resowner.h"

#include "base/compat.h"
#include "features/eval/budget.h"
#include "features/eval/error_kind.h"

struct RaFeatureSet;

/* The caller's state, restored when the trial ends */
typedef struct RaTrial
{
	MemoryContext cxt;
	ResourceOwner owner;
	int			lock_timeout;	/* previous LockTimeout */
	int			level;			/* caller's transaction nest level; 0 in parallel mode */
	int			around;			/* nest level of the enclosing trial, or 0 */
} RaTrial;

/* Why an expression could not be evaluated */
typedef struct RaFailure
{
	int			sqlerrcode;
	bool		out_of_time;
	char	   *message;
	RaErrorKind kind;			/* class of the error; never RA_ERROR_UNCLEAR */
} RaFailure;

/*
 * Begin and end a trial, within which errors of expressions can be caught.  Nothing may be written
 * during a trial, because the next error would roll it back.
 */
extern void ra_trial_begin(RaTrial *trial);
extern void ra_trial_end(const RaTrial *trial);

/* In PG_CATCH(): roll back and end the trial, then rethrow the error */
pg_noreturn extern void ra_trial_abandon(const RaTrial *trial);

/*
 * In PG_CATCH(): roll back and end the trial, and return the failure.  Rethrows what
 * ra_trial_failed() would.
 */
extern RaFailure ra_trial_caught(const RaTrial *trial);

/*
 * Like ra_trial_caught(), for a detail of an alert that is raised anyway.  Rethrows only lock timeouts
 * and interruptions, since an error that lasts would hold up the alert.  Returns the SQLSTATE.
 */
extern int	ra_trial_omit(const RaTrial *trial);

/*
 * Like ra_trial_caught(), for optional work such as making a copy of a table.  Rethrows only an
 * interruption of a user's statement.  Returns the error's message.
 */
extern char *ra_trial_dismiss(const RaTrial *trial);

/*
 * In PG_CATCH(), after an expression has failed: roll back the trial and start a new one.  Fills in
 * *failure, with the message allocated in cxt.  Rethrows an interruption of a user's statement, all
 * errors in parallel mode, and RA_ERROR_NOT_NOW if evaluation is strict.  In the worker, a rule's
 * "not now" is returned instead if it may last.
 */
extern void ra_trial_failed(RaFailure *failure, MemoryContext cxt);

/* Run a step with strict evaluation, in which transient errors are rethrown, as in the worker; see trial.c */
extern void ra_evaluate_strictly(void (*step) (void *arg), void *arg);

/*
 * Return the rule or feature whose error is ending the worker's transaction, as in 'rule "large"',
 * or NULL.
 */
extern const char *ra_postponed_expression(void);

/* Clear the postponed expression at the end of a transaction */
extern void ra_trial_xact(XactEvent event);

/*
 * True if a feature has had an RA_ERROR_NOT_NOW that was not rethrown; reset before each row.  The values that were
 * computed for the row may then be incomplete, and must not be relied on.
 */
extern bool ra_values_incomplete;

/*
 * Called for a failure that will not be retried; fs->row holds the event.  The worker records
 * failures, a backtest counts them, and a session finds the rules that they make unknown.
 */
extern void (*ra_failure_hook) (const struct RaFeatureSet *fs, RaExpression *expr,
								const RaFailure *failure);

#endif							/* RA_TRIAL_H */
