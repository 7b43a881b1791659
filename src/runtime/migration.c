/*
 * migration.c
 *	  Tells when an earlier version's dump can be converted.
 *
 * The conversion, _migrate(), needs all of a dump: our tables, the triggers and the privileges.  A parallel restore
 * creates these in no fixed order, and no statement marks its end.  So each session of a restore holds a lock for as
 * long as it is connected, and the worker converts when nobody holds that lock (worker/jobs/periodic.c).
 *
 * A restore that has loaded such streams also marks the conversion as due.  The worker then runs it at once, and new
 * connections wait for it (warm_start.c), so that their payments meet converted streams.  The mark is only a hint: the
 * worker also looks for such streams when it starts, and once a minute.
 */
#include "postgres.h"

#include "miscadmin.h"
#include "port/atomics.h"
#include "storage/lock.h"

#include "runtime/migration.h"

/* Last field of the lock's tag; the advisory locks of SQL have 1 or 2 there */
#define RESTORE_LOCK_KIND 0x726d

#define MARKS 64

/* In shared memory: the databases whose conversion is due, each at its OID modulo MARKS */
static pg_atomic_uint32 *marks = NULL;

static LOCKTAG restore_lock(void);


static void
init_area(void *memory, LWLockPadded *locks)
{
	marks = memory;
	for (int i = 0; i < MARKS; i++)
		pg_atomic_init_u32(&marks[i], InvalidOid);
}

const RaShmemArea ra_migration_shmem = {
	.name = "risk_alert migration", .size = MARKS * sizeof(pg_atomic_uint32), .init = init_area
};

void
ra_migration_defer(void)
{
	LOCKTAG		tag = restore_lock();

	(void) LockAcquire(&tag, RowExclusiveLock, true, false);
}

bool
ra_migration_is_deferred(void)
{
	LOCKTAG		tag = restore_lock();

	if (LockAcquire(&tag, ShareLock, true, true) == LOCKACQUIRE_NOT_AVAIL)
		return true;
	(void) LockRelease(&tag, ShareLock, true);
	return false;
}

void
ra_migration_set_due(bool due)
{
	if (due || ra_migration_is_due())
		pg_atomic_write_u32(&marks[MyDatabaseId % MARKS], due ? MyDatabaseId : InvalidOid);
}

bool
ra_migration_is_due(void)
{
	return pg_atomic_read_u32(&marks[MyDatabaseId % MARKS]) == MyDatabaseId;
}

/* Return the lock's tag.  It is an advisory lock, since an error during the restore would release any other kind. */
static LOCKTAG
restore_lock(void)
{
	LOCKTAG		tag;

	SET_LOCKTAG_ADVISORY(tag, MyDatabaseId, 0, 0, RESTORE_LOCK_KIND);
	return tag;
}
