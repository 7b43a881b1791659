/*
 * deadline.c
 *	  Time limit for screening a row.
 *
 * When the time is up, a timer cancels the work in progress as statement_timeout would, whether
 * that is a lock wait, a table scan or a rule.  The cancellation aborts only a subtransaction, and
 * the statement continues.
 *
 * The server has a single flag for a pending cancellation, so ours could hide one that must end the
 * statement.  All other cancellations, statement_timeout included, arrive as SIGINT, and ours does
 * not.  To tell them apart, we install a SIGINT handler that runs before the server's.
 *
 * No public interface says who has requested a cancellation.  Without the handler, a cancel request
 * that coincides with the timeout would be lost, and the statement would go on.  If
 * risk_alert.use_server_internals is off, new sessions do not install the handler;
 * 134_server_internals.pl tests that.
 */
#include "postgres.h"

#include <signal.h>

#include "access/xact.h"
#include "miscadmin.h"
#include "storage/latch.h"
#include "storage/proc.h"
#include "utils/memutils.h"
#include "utils/resowner.h"
#include "utils/timeout.h"
#include "utils/timestamp.h"

#include "base/guc.h"
#include "features/define/name_score.h"
#include "features/define/placement.h"
#include "screen/timeout/deadline.h"

static volatile sig_atomic_t running = false;	/* a step is running and may be cancelled */
static volatile sig_atomic_t late = false;
static volatile sig_atomic_t cancelled = false; /* true if a real cancel request arrived during
												 * the step */

/*
 * The timeout is suspended for at most this long while the session does one-time work for name
 * matching (ra_names_preparing).  "excusable" is the number of timer periods that are left of that
 * allowance.
 */
#define MAX_PREPARING_MS 10000
static volatile sig_atomic_t excusable = 0;

/* The expression that was being evaluated when time ran out */
static const RaExpression *volatile interrupted = NULL;

static TimeoutId timer;
static int	limit_ms;			/* of the running step */
static TimestampTz ends_at;

static struct sigaction server_action;

/*
 * SIGINT handler: note the cancel request, and call the server's handler.  lock_timeout sends the
 * signal too, but is not noted, since it should fail only the wait for the lock.
 */
static void
note_cancel(int signo, siginfo_t *info, void *context)
{
	if (!get_timeout_indicator(LOCK_TIMEOUT, false))
		cancelled = true;
	if (server_action.sa_flags & SA_SIGINFO)
		server_action.sa_sigaction(signo, info, context);
	else
		server_action.sa_handler(signo);
}

/* Put note_cancel() in front of the server's handler, for the rest of the session */
static void
watch_for_cancels(void)
{
	struct sigaction action;

	if (sigaction(SIGINT, NULL, &action) != 0 ||
		action.sa_handler == SIG_IGN || action.sa_handler == SIG_DFL)
		return;
	server_action = action;
	action.sa_sigaction = note_cancel;
	action.sa_flags |= SA_SIGINFO;
	(void) sigaction(SIGINT, &action, NULL);
}

/* Timeout handler.  It fires repeatedly, because a C function can discard a cancellation. */
static void
time_is_up(void)
{
	bool		preparing = ra_names_preparing && MyProc->waitLock == NULL && excusable > 0;
	bool		excused = preparing || (ra_names_prepared && !ra_names_preparing);

	/* once the preparation has ended, the row gets one more full period */
	excusable -= preparing;
	ra_names_prepared = preparing;
	if (!running || excused)
		return;
	if (!late)
		interrupted = ra_culprit;
	late = true;
	QueryCancelPending = true;
	InterruptPending = true;
	SetLatch(MyLatch);
}

void
ra_deadline_subxact(SubXactEvent event)
{
	if (event == SUBXACT_EVENT_ABORT_SUB && running && late)
		InterruptPending = QueryCancelPending = true;
}

/*
 * Start the timer with "periods" times the step's limit.  Waits for other nodes end a quarter of a
 * period earlier, which leaves time to decide without them.
 */
static void
start_timer(int periods)
{
	int			ms = (int) Min((int64) limit_ms * periods, INT_MAX);

	ends_at = TimestampTzPlusMilliseconds(GetCurrentTimestamp(), ms);
	enable_timeout_every(timer, ends_at, limit_ms);
	ra_nodes_limit(ms - limit_ms / 4);
}

void
ra_deadline_restart(int periods)
{
	if (running && !late)
		start_timer(periods);
}

int
ra_deadline_left(void)
{
	return (int) Max(TimestampDifferenceMilliseconds(GetCurrentTimestamp(), ends_at), 1);
}

const RaExpression *
ra_interrupted_expression(void)
{
	return interrupted;
}

bool
ra_within_time(int ms, void (*step) (void *arg), void *arg)
{
	static bool registered = false;
	MemoryContext cxt = CurrentMemoryContext;
	ResourceOwner owner = CurrentResourceOwner;
	volatile bool finished = false;
#ifdef USE_ASSERT_CHECKING
	int			level = GetCurrentTransactionNestLevel();
#endif

	if (running)
	{
		step(arg);
		return true;
	}
	if (!registered)
	{
		timer = RegisterTimeout(USER_TIMEOUT, time_is_up);
		registered = true;
	}
	if (server_action.sa_handler == NULL && ra_use_server_internals)
		watch_for_cancels();

	BeginInternalSubTransaction(NULL);
	MemoryContextSwitchTo(cxt);
	late = cancelled = false;
	limit_ms = ms;
	ra_names_prepared = false;
	excusable = MAX_PREPARING_MS / Max(ms, 1);
	if (QueryCancelPending)
		cancelled = true;
	PG_TRY();
	{
		running = true;
		start_timer(1);
		step(arg);
		ra_nodes_limit(0);
		finished = true;
		running = false;
		if (late)
			ereport(ERROR,
					(errcode(ERRCODE_QUERY_CANCELED),
					 errmsg("canceling statement due to a timeout")));
		disable_timeout(timer, false);
		ReleaseCurrentSubTransaction();
		MemoryContextSwitchTo(cxt);
		CurrentResourceOwner = owner;
	}
	PG_CATCH();
	{
		ErrorData  *error;

		running = false;
		ra_nodes_limit(0);
		disable_timeout(timer, false);
		MemoryContextSwitchTo(cxt);
		error = CopyErrorData();
		FlushErrorState();
		RollbackAndReleaseCurrentSubTransaction();
		MemoryContextSwitchTo(cxt);
		CurrentResourceOwner = owner;

		/*
		 * Clear our own cancellation, which may still be pending and must not hit later work.  That
		 * would also clear a real cancel request, so raise such a request first, unless the step's
		 * error already reports it.  A statement timeout has not been reported if its indicator is
		 * still set.
		 */
		if (cancelled && (finished || error->sqlerrcode != ERRCODE_QUERY_CANCELED ||
						  get_timeout_indicator(STATEMENT_TIMEOUT, false)))
			CHECK_FOR_INTERRUPTS();
		if (late)
			QueryCancelPending = false;
		if (!late || cancelled || error->sqlerrcode != ERRCODE_QUERY_CANCELED)
			ReThrowError(error);
		FreeErrorData(error);
	}
	PG_END_TRY();

	/* the step has left no subtransaction of its own open, even after an error */
	Assert(GetCurrentTransactionNestLevel() == level);
	return !late;
}
