/*
 * running.c
 *	  Tells other sessions whether a statement that has reserved rows is still running.
 *
 * A reservation (unapplied.h) expires with its statement.  Each session has a counter in shared
 * memory that is odd while such a statement runs, so one increment cancels all its reservations.
 */
#include "postgres.h"

#include "miscadmin.h"
#include "port/atomics.h"
#include "storage/latch.h"
#include "storage/proc.h"
#include "utils/wait_event.h"

#include "features/overlay/running.h"

/* An ID has the session's number in its low bits, and the counter in the others */
#define SESSION_BITS	20
#define SESSION_MASK	((UINT64CONST(1) << SESSION_BITS) - 1)

#define LONGEST_NAP_MS	16

static pg_atomic_uint64 *counters = NULL;
static RaStatementId current = 0;

static Size
area_size(void)
{
	return MaxBackends * sizeof(pg_atomic_uint64);
}

static void
init_area(void *memory, LWLockPadded *locks)
{
	counters = memory;
	for (int i = 0; i < MaxBackends; i++)
		pg_atomic_init_u64(&counters[i], 0);
}

const RaShmemArea ra_running_shmem = {
	.name = "risk_alert running statements", .compute_size = area_size, .init = init_area
};

RaStatementId
ra_running_begin(void)
{
	uint64		session = MyProc - ProcGlobal->allProcs;

	if (current == 0)
		current = pg_atomic_add_fetch_u64(&counters[session], 1) << SESSION_BITS | session;

	/* the counter is odd, unless an earlier statement or session has missed ra_running_end() */
	Assert((current >> SESSION_BITS) % 2 == 1);
	return current;
}

bool
ra_running_has_begun(void)
{
	return current != 0;
}

void
ra_running_end(void)
{
	if (current != 0)
		pg_atomic_fetch_add_u64(&counters[current & SESSION_MASK], 1);
	current = 0;
}

bool
ra_running(RaStatementId statement)
{
	uint64		counter = pg_atomic_read_u64(&counters[statement & SESSION_MASK]);

	return counter << SESSION_BITS == (statement & ~SESSION_MASK);
}

void
ra_running_wait(const List *statements, int *budget)
{
	int			nap = 1;
	ListCell   *lc;

	foreach(lc, statements)
	{
		while (*budget > 0 && ra_running(*(RaStatementId *) lfirst(lc)))
		{
			(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, nap,
							 PG_WAIT_EXTENSION);
			ResetLatch(MyLatch);
			CHECK_FOR_INTERRUPTS();
			*budget -= nap;
			nap = Min(2 * nap, LONGEST_NAP_MS);
		}
	}
}
