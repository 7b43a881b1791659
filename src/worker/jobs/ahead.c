/*
 * ahead.c
 *	  Builds what payments will need before they need it: compiled models, and indexes in memory.
 *
 * When it starts and after each change of the configuration, the first worker loads the rule sets
 * that have models or references.  That compiles the models for all processes, and the compiled
 * models stay in shared memory for as long as the worker keeps the rule sets (models/shared.c).
 *
 * Building an index can take seconds, so the worker only requests it, and a separate process builds
 * it (features/reference/shared_index.c).  The requests are repeated, since unused indexes expire.
 */
#include "postgres.h"

#include "access/xact.h"
#include "miscadmin.h"
#include "postmaster/bgworker.h"
#include "storage/ipc.h"
#include "storage/lmgr.h"
#include "storage/proc.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"

#include "capture/stream.h"
#include "features/reference/query.h"
#include "features/reference/shared_index.h"
#include "rules/load/catalog/config.h"
#include "rules/load/catalog/locks.h"
#include "rules/load/ruleset.h"
#include "runtime/process.h"
#include "worker/jobs/ahead.h"
#include "worker/state/extension_lock.h"

#define REPEAT_MS 60000
#define RETRY_MS 1000			/* pause before the next attempt if a table was locked */

/* The index builder must give up quickly, since the session that waits for it may hold the lock */
#define BUILDER_LOCK_TIMEOUT_MS 10

static bool prepare_stream(const RaStreamRow *stream, MemoryContext cxt);

void
ra_ahead_tick(void)
{
	static MemoryContext held = NULL;
	static uint64 generation = 0;
	static TimestampTz done_at = 0;
	static long pause_ms = 0;
	static long rest_ms = 0;	/* minimum pause, so that a series of changes does not keep the
								 * worker busy */
	TimestampTz now = GetCurrentTimestamp();
	MemoryContext cxt;
	ListCell   *lc;

	if (llabs(now - done_at) / 1000 < (generation == ra_config_generation ? pause_ms : rest_ms))
		return;
	done_at = now;
	pause_ms = REPEAT_MS;
	SetCurrentStatementStartTimestamp();
	StartTransactionCommand();
	generation = ra_config_generation;
	cxt = AllocSetContextCreate(CurrentMemoryContext, "risk_alert ahead", ALLOCSET_SMALL_SIZES);
	if (ra_worker_lock_extension())
	{
		ra_ruleset_listen();
		PushActiveSnapshot(GetTransactionSnapshot());
		foreach(lc, ra_read_streams())
		{
			if (!prepare_stream(lfirst(lc), cxt))
				pause_ms = RETRY_MS;
		}
		PopActiveSnapshot();
	}

	/*
	 * Free the old rule sets only after loading the new ones, or models that both use would be
	 * compiled again.
	 */
	if (held != NULL)
		MemoryContextDelete(held);
	MemoryContextSetParent(cxt, TopMemoryContext);
	held = cxt;
	CommitTransactionCommand();
	ra_shared_indexes_expire();
	rest_ms = Min(10 * TimestampDifferenceMilliseconds(now, GetCurrentTimestamp()), RETRY_MS);
}

/* Load a stream's rule set into cxt and request its indexes.  Returns false if it is locked. */
static bool
prepare_stream(const RaStreamRow *stream, MemoryContext cxt)
{
	RaRuleSet  *rs;

	if (ra_read_references(stream->stream_id, NULL) == NIL &&
		ra_read_models(stream->stream_id, NULL, false) == NIL)
		return true;
	if (!ConditionalLockRelationOid(stream->relid, AccessShareLock) ||
		!ra_referenced_lock(stream->stream_id, NULL))
		return false;
	rs = ra_ruleset_load(stream->stream_id, cxt);
	for (int i = 0; rs != NULL && i < rs->fs.nreferences; i++)
		(void) ra_reference_indexing(&rs->fs, &rs->fs.references[i], true);
	return true;
}

void
ra_index_builder_main(Datum main_arg)
{
	int32		stream_id;
	Oid			relid;
	RaRuleSet  *rs = NULL;

	stream_id = ra_shared_index_accept(&relid);
	if (stream_id == 0)
		proc_exit(0);			/* the request has expired, or another builder has taken it */
	ra_job_start(main_arg);
	LockTimeout = BUILDER_LOCK_TIMEOUT_MS;
	ra_job_begin();
	if (!ConditionalLockRelationOid(relid, AccessShareLock))
		proc_exit(0);

	/*
	 * Load the rule set in a subtransaction, whose rollback unlocks the other tables.  If we kept
	 * these locks, DDL would queue up behind them and block payments.
	 */
	BeginInternalSubTransaction(NULL);
	if (ConditionalLockRelationOid(ra_stream_relation(stream_id), AccessShareLock) &&
		ra_referenced_lock(stream_id, NULL))
		rs = ra_ruleset_load(stream_id, TopTransactionContext);
	RollbackAndReleaseCurrentSubTransaction();
	if (rs != NULL)
		ra_shared_index_build(&rs->fs);
	ra_job_commit();
	proc_exit(0);
}
