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
 * An evaluation ends with a value, an error of the data, or "not now" (error_kind.c).  A screen has
 * to answer at once, so there both errors make the rule unknown (rules/score/unknown.c).  Where the
 * result is stored, evaluation is "strict": "not now" is rethrown, and the caller repeats the work.
 * That applies to the worker, rescan() and the owners of shared windows.
 *
 * Parallel workers cannot use subtransactions, so there an error ends the query.
 */
#include "postgres.h"

#include "access/xact.h"
#include "miscadmin.h"
#include "storage/proc.h"
#include "utils/memutils.h"

#include "base/guc.h"
#include "base/readers.h"
#include "features/eval/trial.h"

/* An unclear error counts as recurring within this time, which must exceed that of a batch */
#define RECURS_WITHIN_MS 600000

void		(*ra_failure_hook) (const struct RaFeatureSet *fs, RaExpression *expr,
								const RaFailure *failure) = NULL;

bool		ra_values_incomplete = false;

/* Nest level of the innermost open trial, or 0 */
static int	trial_level = 0;

/* Is ra_evaluate_strictly() running? */
static bool strict = false;

/* The result of ra_postponed_expression(); empty if there is none */
static char postponed[3 * NAMEDATALEN];

static RaFailure classify_failure(RaExpression *culprit, ErrorData *error);
static RaErrorKind settle_unclear(RaExpression *culprit, int errcode);
static bool must_rethrow(const RaExpression *culprit, const RaFailure *failure);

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

RaFailure
ra_trial_caught(const RaTrial *trial)
{
	RaExpression *culprit = ra_culprit;
	ErrorData  *error = roll_back_trial(trial);
	RaFailure	failure = classify_failure(culprit, error);

	if (must_rethrow(culprit, &failure))
		ReThrowError(error);
	return failure;
}

int
ra_trial_omit(const RaTrial *trial)
{
	RaExpression *culprit = ra_culprit;
	ErrorData  *error = roll_back_trial(trial);
	RaFailure	failure = classify_failure(culprit, error);

	if ((failure.sqlerrcode == ERRCODE_LOCK_NOT_AVAILABLE || ra_is_interruption(failure.sqlerrcode)) &&
		must_rethrow(culprit, &failure))
		ReThrowError(error);
	postponed[0] = '\0';
	return failure.sqlerrcode;
}

char *
ra_trial_dismiss(const RaTrial *trial)
{
	ErrorData  *error = roll_back_trial(trial);

	postponed[0] = '\0';
	(void) ra_evaluation_met_lock();
	if (!ra_budget_in_worker() && ra_is_interruption(error->sqlerrcode))
		ReThrowError(error);
	return error->message != NULL ? error->message : pstrdup("unknown error");
}

void
ra_trial_failed(RaFailure *failure, MemoryContext cxt)
{
	RaExpression *culprit = ra_culprit;
	ErrorData  *error;

	if ((!ra_budget_in_worker() && ra_is_interruption(geterrcode())) ||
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
	*failure = classify_failure(culprit, error);
	if (must_rethrow(culprit, failure))
		ReThrowError(error);
	FreeErrorData(error);

	RollbackAndReleaseCurrentSubTransaction();
	BeginInternalSubTransaction(NULL);
	MemoryContextSwitchTo(cxt);
}

/* Classify an error.  A timeout also gets a message of our own. */
static RaFailure
classify_failure(RaExpression *culprit, ErrorData *error)
{
	RaOverrun	overrun = ra_budget_exceeded();
	RaErrorKind kind = ra_error_kind(error);

	if (overrun != RA_IN_TIME)
	{
		kind = overrun == RA_OVER_BUDGET ? RA_ERROR_OF_DATA : RA_ERROR_NOT_NOW;
		error->sqlerrcode = ERRCODE_QUERY_CANCELED;
		error->message = psprintf("took longer than risk_alert.rule_timeout (%d ms)", ra_rule_timeout);
	}
	else if (ra_evaluation_met_lock())
	{
		/* a function may have caught the lock timeout, and raised another error */
		kind = RA_ERROR_NOT_NOW;
		error->sqlerrcode = ERRCODE_LOCK_NOT_AVAILABLE;
	}
	else if (postponed[0] != '\0')
		kind = RA_ERROR_NOT_NOW;	/* an inner trial has rethrown the error */
	else if (kind == RA_ERROR_UNCLEAR)
		kind = settle_unclear(culprit, error->sqlerrcode);

	ra_values_incomplete |= kind == RA_ERROR_NOT_NOW && culprit != NULL && culprit->is_feature &&
		!ra_budget_in_worker();
	return (RaFailure) {error->sqlerrcode, overrun != RA_IN_TIME,
	pstrdup(error->message != NULL ? error->message : "unknown error"), kind};
}

/*
 * Decide what an unclear error counts as.  In the worker, the first one stays unclear and repeats
 * the batch.  One that recurs counts as an error of the data, as does any outside the worker.
 */
static RaErrorKind
settle_unclear(RaExpression *culprit, int errcode)
{
	TimestampTz before;

	/*
	 * A rule's function may have failed to reach an external service.  Retry later, since a rule, unlike a
	 * feature, can wait without holding up the stream.
	 */
	if (culprit != NULL && !culprit->is_feature &&
		ERRCODE_TO_CATEGORY(errcode) == ERRCODE_EXTERNAL_ROUTINE_EXCEPTION)
		return RA_ERROR_NOT_NOW;
	if (!ra_budget_in_worker() || culprit == NULL)
		return RA_ERROR_OF_DATA;
	before = culprit->unclear_at;
	culprit->unclear_at = GetCurrentTimestamp();
	return TimestampDifferenceExceeds(before, culprit->unclear_at, RECURS_WITHIN_MS) ?
		RA_ERROR_UNCLEAR : RA_ERROR_OF_DATA;
}

/* Must the failure be rethrown to end the caller's work?  In the worker, also note the postponed expression. */
static bool
must_rethrow(const RaExpression *culprit, const RaFailure *failure)
{
	if (failure->kind == RA_ERROR_OF_DATA)
		return false;
	if (!ra_budget_in_worker())
		return strict || ra_is_interruption(failure->sqlerrcode);
	if (culprit == NULL)
		return true;

	/*
	 * A missing table or privilege may last, and must not hold up the other rules.  The caller
	 * leaves the rule for later (worker/score/owed.c).  A feature has to wait, since windows keep its values.
	 */
	if ((!culprit->is_feature || culprit->advisory) && failure->kind == RA_ERROR_NOT_NOW &&
		failure->sqlerrcode != ERRCODE_LOCK_NOT_AVAILABLE &&
		(failure->sqlerrcode != ERRCODE_QUERY_CANCELED || failure->out_of_time))
		return false;
	snprintf(postponed, sizeof(postponed), "%s \"%s\"", culprit->is_feature ? "feature" : "rule",
			 culprit->name != NULL ? culprit->name : "?");
	return true;
}

void
ra_evaluate_strictly(void (*step) (void *arg), void *arg)
{
	bool		outer = strict;
	ErrorContextCallback notice = {error_context_stack, ra_notice_lock_timeout};

	strict = true;
	PG_TRY();
	{
		error_context_stack = &notice;
		step(arg);
	}
	PG_FINALLY();
	{
		strict = outer;
	}
	PG_END_TRY();
}

const char *
ra_postponed_expression(void)
{
	return postponed[0] != '\0' ? postponed : NULL;
}

void
ra_trial_xact(XactEvent event)
{
	if (event == XACT_EVENT_COMMIT || event == XACT_EVENT_ABORT || event == XACT_EVENT_PREPARE)
		postponed[0] = '\0';
}
