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
} RaFailure;

/* Is it an error that the values of one row cause, unlike a missing privilege or a lock timeout? */
static inline bool
ra_is_caused_by_values(int errcode)
{
	int			category = ERRCODE_TO_CATEGORY(errcode);

	return category == ERRCODE_DATA_EXCEPTION || category == ERRCODE_PLPGSQL_ERROR ||
		category == ERRCODE_INTEGRITY_CONSTRAINT_VIOLATION ||
		category == ERRCODE_PROGRAM_LIMIT_EXCEEDED;
}

/*
 * Begin and end a trial, within which errors of expressions can be caught.  Nothing may be written
 * during a trial, because the next error would roll it back.
 */
extern void ra_trial_begin(RaTrial *trial);
extern void ra_trial_end(const RaTrial *trial);

/* In PG_CATCH(): roll back and end the trial, then rethrow the error */
pg_noreturn extern void ra_trial_abandon(const RaTrial *trial);

/*
 * In PG_CATCH(): roll back and end the trial, and return the error's message and SQLSTATE.
 * Rethrows errors for which ra_evaluation_disturbed() is true, and all errors in parallel mode.
 */
extern char *ra_trial_caught(const RaTrial *trial, int *errcode);

/*
 * In PG_CATCH(), after an expression has failed: roll back the trial and start a new one.  Fills in
 * *failure, with the message allocated in cxt.  Rethrows errors that are not the expression's fault
 * (see ra_evaluation_disturbed()), lock timeouts for which the worker's stream should wait, and all
 * errors in parallel mode.
 */
extern void ra_trial_failed(RaFailure *failure, MemoryContext cxt);

/*
 * In a worker: has the rule set been invalidated during this batch?  A new one may choose other
 * roles, so ra_trial_failed() then rethrows a missing privilege, and the batch is repeated.
 */
extern bool (*ra_outdated_hook) (void);

/*
 * Called for a failure that will not be retried; fs->row holds the event.  The worker records
 * failures, a backtest counts them, and a session finds the rules that they make unknown.
 */
extern void (*ra_failure_hook) (const struct RaFeatureSet *fs, RaExpression *expr,
								const RaFailure *failure);

#endif							/* RA_TRIAL_H */
