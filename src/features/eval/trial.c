/*
 * trial.c
 *	  Confines an error in a user's expression to the current event.
 *
 * To continue after an error, the server must roll back a subtransaction.  One subtransaction per
 * evaluation would cost more than the evaluation, while one per batch costs almost nothing.  So
 * many evaluations share one subtransaction, the "trial", in which nothing is written.  When an
 * evaluation fails, the trial is rolled back, which loses nothing, and a new trial begins so that
 * the caller can continue with the next expression.
 *
 * Results of evaluations live in the caller's memory context and survive the rollback.  Resources
 * do not: code that holds any (a query result, for example) while expressions are evaluated must
 * begin its own trial after acquiring them.
 *
 * A lock timeout does not immediately count as a failure of the expression; see is_blocked().
 *
 * Parallel workers cannot use subtransactions, so there an error ends the query.
 */
#include "postgres.h"

#include "access/xact.h"
#include "miscadmin.h"
#include "storage/proc.h"
#include "utils/memutils.h"
#include "utils/timestamp.h"

#include "base/guc.h"
#include "base/readers.h"
#include "features/eval/trial.h"

/* How long a stream waits for a lock that a rule or feature needs */
#define BLOCKED_MAX_MS	10000

/* A lock timeout later than this after the previous one starts a new waiting period */
#define BLOCKED_AGAIN_MS 1000

void		(*ra_failure_hook) (const struct RaFeatureSet *fs, RaExpression *expr,
								const RaFailure *failure) = NULL;

bool		(*ra_outdated_hook) (void) = NULL;

/* Nest level of the innermost open trial, or 0 */
static int	trial_level = 0;

void
ra_trial_begin(RaTrial *trial)
{
	trial->cxt = CurrentMemoryContext;
	trial->owner = CurrentResourceOwner;
	trial->lock_timeout = ra_budget_wait_briefly();
	trial->level = IsInParallelMode() ? 0 : GetCurrentTransactionNestLevel();
	trial->around = trial->level > 1 ? trial_level : 0;
	if (trial->level > 0)
	{
		BeginInternalSubTransaction(NULL);
		MemoryContextSwitchTo(trial->cxt);
		trial_level = trial->level + 1;
	}
}

void
ra_trial_end(const RaTrial *trial)
{
	LockTimeout = trial->lock_timeout;
	trial_level = trial->around;
	if (trial->level > 0)
	{
		ReleaseCurrentSubTransaction();
		MemoryContextSwitchTo(trial->cxt);
		CurrentResourceOwner = trial->owner;
	}
}

/* Roll back to the state before the trial, and return the error that ended it */
static ErrorData *
roll_back_trial(const RaTrial *trial)
{
	ErrorData  *error;

	ra_culprit = NULL;
	LockTimeout = trial->lock_timeout;
	trial_level = trial->around;
	if (trial->level == 0)
		PG_RE_THROW();
	MemoryContextSwitchTo(trial->cxt);
	error = CopyErrorData();
	FlushErrorState();
	while (GetCurrentTransactionNestLevel() > trial->level)
		RollbackAndReleaseCurrentSubTransaction();
	MemoryContextSwitchTo(trial->cxt);
	CurrentResourceOwner = trial->owner;
	return error;
}

void
ra_trial_abandon(const RaTrial *trial)
{
	ReThrowError(roll_back_trial(trial));
}

char *
ra_trial_caught(const RaTrial *trial, int *errcode)
{
	ErrorData  *error = roll_back_trial(trial);

	if (ra_evaluation_disturbed(error->sqlerrcode))
		ReThrowError(error);
	*errcode = error->sqlerrcode;
	return error->message != NULL ? error->message : pstrdup("unknown error");
}

/*
 * Should the stream wait, instead of failing the expression?  The worker waits only briefly for a
 * lock (ra_budget_wait_briefly()).  After a timeout the stream releases its locks and is retried
 * soon, for at most BLOCKED_MAX_MS.
 */
static bool
is_blocked(RaExpression *expr)
{
	TimestampTz now = GetCurrentTimestamp();

	if (expr == NULL || geterrcode() != ERRCODE_LOCK_NOT_AVAILABLE || LockTimeout == 0)
		return false;
	if (TimestampDifferenceExceeds(expr->blocked_at, now, BLOCKED_AGAIN_MS))
		expr->blocked_since = now;
	expr->blocked_at = now;
	return !TimestampDifferenceExceeds(expr->blocked_since, now, BLOCKED_MAX_MS);
}

void
ra_trial_failed(RaFailure *failure, MemoryContext cxt)
{
	const RaExpression *culprit = ra_culprit;
	ErrorData  *error;

	if (ra_evaluation_disturbed(geterrcode()) ||
		(ra_budget_in_worker() && is_blocked(ra_culprit)) ||
		(geterrcode() == ERRCODE_INSUFFICIENT_PRIVILEGE && ra_outdated_hook &&
		 ra_outdated_hook()) ||
		(!IsInParallelMode() && trial_level != GetCurrentTransactionNestLevel()))
		PG_RE_THROW();

	/* from here on the timer finds nothing to cancel */
	ra_culprit = NULL;
	MemoryContextSwitchTo(cxt);
	if (IsInParallelMode())
		ra_throw_plain(culprit == NULL ? "reading a value"
					   : psprintf("%s \"%s\"", culprit->is_feature ? "feature" : "rule",
								  culprit->name), cxt);
	error = CopyErrorData();
	FlushErrorState();
	failure->out_of_time = ra_budget_exceeded();
	failure->sqlerrcode = failure->out_of_time ? ERRCODE_QUERY_CANCELED : error->sqlerrcode;
	if (failure->out_of_time)
		failure->message = psprintf("took longer than risk_alert.rule_timeout (%d ms)",
									ra_rule_timeout);
	else
		failure->message = pstrdup(error->message ? error->message : "unknown error");
	FreeErrorData(error);

	RollbackAndReleaseCurrentSubTransaction();
	BeginInternalSubTransaction(NULL);
	MemoryContextSwitchTo(cxt);
}
