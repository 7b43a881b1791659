/*
 * globalstate.c
 *	  What the processes of a server share about global transactions.
 *
 * It vanishes when the server stops or crashes, and nothing here needs to survive that.
 * The epoch tells such lives of the server apart: it is drawn anew whenever shared memory
 * is made.
 */
#include "postgres.h"

#include "miscadmin.h"
#include "storage/latch.h"
#include "storage/proc.h"
#include "storage/procarray.h"

#include "cluster/lock/locktable.h"
#include "cluster/twophase/globalstate.h"

/* once half full, recovery is asked so often to make room */
#define WAKE_EVERY 512

RaGlobalState *ra_global_state = NULL;

static void
init_area(void *memory, LWLockPadded *locks)
{
	ra_global_state = memory;
	memset(ra_global_state, 0, sizeof(RaGlobalState));
	ra_global_state->lock = &locks->lock;
	pg_atomic_init_u64(&ra_global_state->number, 0);
	pg_atomic_init_u64(&ra_global_state->admissions, 0);
	while (ra_global_state->epoch == 0)
	{
		if (!pg_strong_random(&ra_global_state->epoch, sizeof(ra_global_state->epoch)))
			ereport(ERROR,
					(errcode(ERRCODE_INTERNAL_ERROR),
					 errmsg("could not generate random values")));
	}
}

const RaShmemArea ra_global_shmem = {
	.name = "risk_alert global transactions", .size = sizeof(RaGlobalState),
	.tranche = "risk_alert_global", .nlocks = 1, .init = init_area
};

RaRecovery *
ra_recovery_slot(Oid dboid, bool make)
{
	RaRecovery *unused = NULL;
	int			i;

	Assert(LWLockHeldByMe(ra_global_state->lock));
	for (i = 0; i < RA_MAX_DATABASES; i++)
	{
		RaRecovery *slot = &ra_global_state->databases[i];

		if (slot->dboid == dboid)
			return slot;
		if (unused == NULL && !OidIsValid(slot->dboid))
			unused = slot;
	}
	if (!make)
		return NULL;
	if (unused == NULL)
	{
		/* dropped databases are not told to us: any one that nobody serves */
		for (i = 0; i < RA_MAX_DATABASES && unused == NULL; i++)
		{
			if (ra_global_state->databases[i].pid == 0)
				unused = &ra_global_state->databases[i];
		}
		if (unused == NULL)
			return NULL;
	}
	memset(unused, 0, sizeof(RaRecovery));
	pg_atomic_init_u64(&unused->majority_at, 0);
	pg_atomic_init_u64(&unused->no_majority_since, 0);
	unused->dboid = dboid;
	return unused;
}

void
ra_majority_note(bool there)
{
	uint64		now = ra_boottime();
	RaRecovery *slot;

	LWLockAcquire(ra_global_state->lock, LW_SHARED);
	slot = ra_recovery_slot(MyDatabaseId, false);
	if (slot)
	{
		pg_atomic_write_u64(&slot->majority_at, there ? now : 0);
		if (there || pg_atomic_read_u64(&slot->no_majority_since) == 0)
			pg_atomic_write_u64(&slot->no_majority_since, there ? 0 : now);
	}
	LWLockRelease(ra_global_state->lock);
}

bool
ra_majority_known(int ms, uint64 *missing_since)
{
	RaRecovery *slot;
	uint64		at = 0;

	*missing_since = 0;
	LWLockAcquire(ra_global_state->lock, LW_SHARED);
	slot = ra_recovery_slot(MyDatabaseId, false);
	if (slot)
	{
		at = pg_atomic_read_u64(&slot->majority_at);
		*missing_since = pg_atomic_read_u64(&slot->no_majority_since);
	}
	LWLockRelease(ra_global_state->lock);
	return at != 0 && ra_boottime() - at < (uint64) ms * 1000000;
}

void
ra_global_done(uint64 number)
{
	RaGlobalState *state = ra_global_state;
	RaRecovery *slot = NULL;
	pid_t		pid = 0;

	LWLockAcquire(state->lock, LW_EXCLUSIVE);
	if (state->ndone < RA_DONE_MAX)
		state->done[state->ndone++] = (RaDone) {MyDatabaseId, number};
	if (state->ndone >= RA_DONE_MAX / 2 && state->ndone < RA_DONE_MAX && state->ndone % WAKE_EVERY == 0)
		slot = ra_recovery_slot(MyDatabaseId, false);
	if (slot)
		pid = slot->pid;
	LWLockRelease(state->lock);

	/* before there is no room for more */
	if (pid != 0)
		ra_recovery_wake(pid);
}

void
ra_recovery_wake(pid_t pid)
{
	PGPROC	   *proc = BackendPidGetProc(pid);

	if (proc)
		SetLatch(&proc->procLatch);
}

void
ra_global_lock_tag(LOCKTAG *tag, uint64 number)
{
	SET_LOCKTAG_ADVISORY(*tag, MyDatabaseId, (uint32) (number >> 32), (uint32) number, RA_GLOBAL_LOCK_CLASS);
}
