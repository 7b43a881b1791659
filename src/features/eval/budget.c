/*
 * budget.c
 *	  Time limits for evaluating users' expressions.
 *
 * statement_timeout does not apply to background workers, so the worker runs a periodic timer with
 * a period of half of risk_alert.rule_timeout.  Each evaluation of a rule's condition, or of a
 * feature's value and filter for one row, gets a new number.  While the timer keeps seeing the same
 * number, it accumulates two costs:
 *
 * - CPU time.  An evaluation that has used risk_alert.rule_timeout of CPU time is cancelled like a
 *   query.  The limit is therefore independent of the load on the machine.
 * - Waiting time.  A process that waits for a lock, the disk or a sleep uses no CPU between two
 *   timer ticks.  This limit is much higher, but shrinks with each consecutive timeout, so that a
 *   rule that always hangs does not delay other streams for long.  Waiting for the CPU is not
 *   counted: the process handles no ticks until it runs again.
 *
 * Time spent reloading a list, or other stale data, is not charged to the evaluation.  Loading a
 * rule or feature also has a budget, because the planner evaluates its constant parts; that budget
 * is generous, since loading reads catalogs.
 *
 * A function can catch a cancellation.  To do so it must roll back a subtransaction, and then the
 * cancellation is raised again (ra_budget_subxact()).  PL/pgSQL notices that before the handler's
 * first statement.  A function in another language can hold up the worker, which the view
 * protection then reports.
 */
#include "postgres.h"

#include <time.h>

#include "miscadmin.h"
#include "storage/latch.h"
#include "storage/proc.h"
#include "utils/timeout.h"
#include "utils/timestamp.h"
#include "utils/wait_event.h"

#include "base/guc.h"
#include "features/eval/budget.h"

/*
 * How long the worker waits for a lock that a user may keep, in ms.  This is the shortest possible
 * timeout, because each session can have its own deadlock_timeout.
 */
#define LOCK_WAIT_MS 1

/* Minimum budget for loading a rule, in us */
#define LOADING_US INT64CONST(2000000)

/* While ra_budget_relax() is in effect, the CPU time charged to an evaluation is divided by this factor */
#define RELAXED_BY 100

/* Minimum waiting time before the first cancellation, in us */
#define WAITING_US INT64CONST(2000000)

/* Bounds of the CPU time per tick, in us, below which the process counts as waiting */
#define IDLE_MIN_US 100
#define IDLE_MAX_US 500

RaExpression *ra_culprit = NULL;

static TimeoutId budget_timeout;
static bool budget_registered = false;
static volatile sig_atomic_t budget_active = false;
static volatile uint32 evaluation = 0;

/* The timer's record of the current evaluation; times are in us */
static struct
{
	uint32		evaluation;
	int64		cpu;			/* CPU clock at the last tick */
	int64		used;			/* CPU time used since the first tick */
	int64		waited;			/* time spent waiting since the first tick */
	int64		next_cancel;	/* value of used + waited at which to cancel again */
	bool		own_fault;		/* true if the evaluation was cancelled while computing or in pg_sleep() */
} seen;

/* Timer period and limits for the current evaluation or loading, in us */
static volatile int64 period;
static volatile int64 limit_used;
static volatile int64 limit_waited;

/* CPU time not charged to evaluations, and the CPU clock when the current pause began */
static volatile int64 excused = 0;
static volatile int64 paused_at = -1;
static volatile sig_atomic_t out_of_time = false;

/* Number of calls of ra_budget_relax() that are in effect */
static volatile sig_atomic_t relaxed = 0;

/* Has the current evaluation met a lock timeout?  See ra_evaluation_met_lock(). */
static bool met_lock = false;

/* Is a rule or feature being loaded? */
static volatile sig_atomic_t loading = false;

static void budget_start(void);
static int64 cpu_clock(void);
static void budget_handler(void);


void
ra_budget_init(void)
{
	if (!budget_registered)
	{
		budget_timeout = RegisterTimeout(USER_TIMEOUT, budget_handler);
		budget_registered = true;
	}
}

bool
ra_budget_in_worker(void)
{
	return budget_registered;
}

int
ra_budget_wait_briefly(void)
{
	int			before = LockTimeout;

	if (budget_registered)
		LockTimeout = LOCK_WAIT_MS;
	return before;
}

void
ra_budget_begin(void)
{
	limit_used = ra_rule_timeout * INT64CONST(1000);
	limit_waited = Max(10 * limit_used, WAITING_US);
	budget_start();
}

/* Start the timer.  The caller has set the limits. */
static void
budget_start(void)
{
	if (budget_registered && ra_rule_timeout > 0)
	{
		int			period_ms = Max(ra_rule_timeout / 2, 1);

		period = period_ms * INT64CONST(1000);
		seen.evaluation = evaluation - 1;
		paused_at = -1;
		budget_active = true;
		enable_timeout_every(budget_timeout,
							 TimestampTzPlusMilliseconds(GetCurrentTimestamp(), period_ms),
							 period_ms);
	}
}

void
ra_budget_end(void)
{
	budget_active = false;
	loading = false;
	ra_culprit = NULL;
	if (budget_registered)
		disable_timeout(budget_timeout, false);
}

RaOverrun
ra_budget_exceeded(void)
{
	RaOverrun	answer = !out_of_time ? RA_IN_TIME :
		seen.own_fault ? RA_OVER_BUDGET : RA_KEPT_WAITING;

	/* if another error came first, the pending cancel must not hit later work */
	if (out_of_time)
		QueryCancelPending = false;
	out_of_time = false;
	return answer;
}

void
ra_budget_pause(void)
{
	if (budget_active)
		paused_at = cpu_clock();
}

void
ra_budget_resume(void)
{
	if (paused_at >= 0)
	{
		excused += cpu_clock() - paused_at;
		paused_at = -1;
	}
}

void
ra_budget_relax(void)
{
	relaxed++;
}

void
ra_budget_restore(void)
{
	relaxed--;
}

/* CPU time of this process, in us; may be called by a signal handler */
static int64
cpu_clock(void)
{
	struct timespec t;

	clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
	return t.tv_sec * INT64CONST(1000000) + t.tv_nsec / 1000;
}

/* Timer signal handler: charge the tick to the current evaluation and enforce the limits */
static void
budget_handler(void)
{
	int64		cpu;
	int64		patience;

	if (!budget_active || (ra_culprit == NULL && !loading) || paused_at >= 0)
		return;
	cpu = cpu_clock() - excused;
	if (evaluation != seen.evaluation)
	{
		seen.evaluation = evaluation;
		seen.cpu = cpu;
		seen.used = seen.waited = seen.next_cancel = 0;
		return;
	}
	seen.used += (cpu - seen.cpu) / (relaxed > 0 ? RELAXED_BY : 1);
	if (cpu - seen.cpu < Max(IDLE_MIN_US, Min(IDLE_MAX_US, period / 20)))
		seen.waited += period;
	seen.cpu = cpu;

	patience = limit_waited;
	if (ra_culprit != NULL)
		patience = Max(patience >> Min(ra_culprit->hung, 16), 2 * limit_used);
	if ((seen.used >= limit_used || seen.waited >= patience) &&
		seen.used + seen.waited >= seen.next_cancel)
	{
		/* cancel again after another budget, in case a C function discards this one */
		seen.next_cancel = seen.used + seen.waited + limit_used;
		if (ra_culprit != NULL && seen.waited >= patience)
			ra_culprit->hung++;
		seen.own_fault = seen.used >= limit_used || *my_wait_event_info == WAIT_EVENT_PG_SLEEP;
		out_of_time = true;
		QueryCancelPending = true;
		InterruptPending = true;
		SetLatch(MyLatch);
	}
}

void
ra_budget_subxact(SubXactEvent event)
{
	if (event == SUBXACT_EVENT_ABORT_SUB && out_of_time && (ra_culprit != NULL || loading))
		InterruptPending = QueryCancelPending = true;
}

void
ra_loading_begin(void)
{
	if (!budget_registered)
		return;
	evaluation++;
	out_of_time = false;
	loading = true;
	limit_used = Max(ra_rule_timeout * INT64CONST(10000), LOADING_US);
	limit_waited = 5 * limit_used;
	budget_start();
}

bool
ra_loading_end(void)
{
	bool		exceeded;

	if (!loading)
		return false;
	ra_budget_end();
	exceeded = out_of_time;
	out_of_time = false;

	/* the cancel came too late to be processed; discard it */
	if (exceeded)
		QueryCancelPending = false;
	return exceeded;
}

void
ra_evaluation_begin(RaExpression *expr)
{
	evaluation++;
	out_of_time = false;
	met_lock = false;
	ra_culprit = expr;
}

void
ra_evaluation_end(void)
{
	/*
	 * Either the cancel is still pending and must not hit later work, or a function caught it and
	 * the result must not be used.
	 */
	if (unlikely(out_of_time))
	{
		CHECK_FOR_INTERRUPTS();
		ereport(ERROR,
				(errcode(ERRCODE_QUERY_CANCELED),
				 ra_culprit->is_feature ? errmsg("feature \"%s\" took too long", ra_culprit->name)
				 : errmsg("rule \"%s\" took too long", ra_culprit->name)));
	}
	if (unlikely(met_lock))
		ereport(ERROR,
				(errcode(ERRCODE_LOCK_NOT_AVAILABLE), errmsg("a function has caught a lock timeout")));
	ra_culprit = NULL;
}

void
ra_notice_lock_timeout(void *unused)
{
	met_lock |= ra_culprit != NULL && geterrcode() == ERRCODE_LOCK_NOT_AVAILABLE;
}

bool
ra_evaluation_met_lock(void)
{
	bool		answer = met_lock;

	met_lock = false;
	return answer;
}
