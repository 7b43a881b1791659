/*
 * inspector.c
 *	  A short-lived process that runs the checks of view "protection" if a database's worker fails
 *	  to run them.
 *
 * A worker that is stuck, or fails again and again, cannot raise the alert about itself.  So the
 * launcher starts an inspector, which runs one round (rounds.c) and exits.  A healthy database thus
 * needs no further process.  If no background worker slot is free for an inspector, a program that
 * delivers alerts runs the round in its session.
 *
 * The launcher postpones the next inspector by RETRY_MS, and an inspector that succeeds shortens
 * that delay.  So inspectors that hang or fail neither pile up nor flood the log.
 */
#include "postgres.h"

#include "miscadmin.h"
#include "postmaster/bgworker.h"
#include "storage/ipc.h"

#include "base/guc.h"
#include "runtime/process.h"
#include "worker/protection/inspector.h"
#include "worker/protection/rounds.h"

#define RETRY_MS 60000

static bool needs_inspector(RaDatabase *db, TimestampTz now);
static bool start_inspector(Oid dboid);

long
ra_inspectors_start(void)
{
	TimestampTz now = GetCurrentTimestamp();
	RaDatabase *chosen = NULL;
	Oid			dboid = InvalidOid;
	bool		starting = false;

	/* start at most one inspector per call, for the database that has waited longest */
	LWLockAcquire(ra_shared->lock, LW_SHARED);
	for (RaDatabase *db = ra_shared->databases; db < ra_shared->databases + RA_MAX_DATABASES; db++)
	{
		if (!OidIsValid(db->dboid))
			continue;
		starting |= db->state == RA_WORKER_STARTING && db->worker_pid == 0;
		if (needs_inspector(db, now) &&
			(chosen == NULL ||
			 pg_atomic_read_u64(&db->next_inspector) < pg_atomic_read_u64(&chosen->next_inspector)))
		{
			chosen = db;
			dboid = db->dboid;
		}
	}
	LWLockRelease(ra_shared->lock);

	/* do not take a background worker slot that a starting worker needs */
	if (chosen != NULL && !starting)
	{
		pg_atomic_write_u64(&chosen->next_inspector, TimestampTzPlusMilliseconds(now, RETRY_MS));
		if (!start_inspector(dboid))
			pg_atomic_write_u64(&chosen->next_inspector, now);
	}
	return ra_protection_period();
}

void
ra_inspector_main(Datum main_arg)
{
	RaDatabase *db;

	ra_job_start(main_arg);
	ra_process_skip_audit();
	ra_job_begin();
	ra_protection_round();
	ra_job_commit();

	db = ra_my_database();
	if (db != NULL)
		pg_atomic_write_u64(&db->next_inspector, GetCurrentTimestamp());
	proc_exit(0);
}

/*
 * Return true if the database's rounds of checks are overdue, although its worker is running or has
 * failed.  If the worker could not even be started, an inspector could not be either.  The caller
 * holds ra_shared->lock.
 */
static bool
needs_inspector(RaDatabase *db, TimestampTz now)
{
	TimestampTz next = TimestampTzPlusMilliseconds((TimestampTz) pg_atomic_read_u64(&db->next_inspector),
												   Min(ra_protection_period(), RETRY_MS));

	/* a time further ahead than any pause means that the clock was set back */
	return (db->worker_pid != 0 || db->state == RA_WORKER_FAILED) && db->holds == 0 &&
		pg_atomic_read_u32(&db->misfit) == 0 && ra_protection_overdue(db) &&
		(now >= next || next > TimestampTzPlusMilliseconds(now, 2L * RETRY_MS));
}

/* Ask the postmaster for an inspector.  Returns false if no background worker slot is free. */
static bool
start_inspector(Oid dboid)
{
	BackgroundWorker worker =
		ra_describe_process("risk_alert inspector", "ra_inspector_main", dboid);

	return RegisterDynamicBackgroundWorker(&worker, NULL);
}
