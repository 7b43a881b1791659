/*
 * transaction.c
 *	  Begins the worker's transactions, and tracks whether they have left anything unwritten.
 */
#include "postgres.h"

#include "access/xact.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"

#include "capture/history/commit_order.h"
#include "runtime/announce.h"
#include "worker/state/extension_lock.h"
#include "worker/state/transaction.h"

bool		ra_batch_ready = false;
MemoryContext ra_batch_cxt;
uint64		ra_batch_number = 0;
int32		ra_at_stream = 0;
RaProgress	ra_progress;

Snapshot
ra_batch_begin(void)
{
	Snapshot	snapshot;

	if (!ra_batch_ready)
		return NULL;
	StartTransactionCommand();
	ra_batch_number++;

	/*
	 * Taking the lock also processes invalidations.  Any change of the configuration that they
	 * report is visible in the snapshot that is taken next.
	 */
	if (!ra_worker_lock_extension())
	{
		CommitTransactionCommand();
		return NULL;
	}
	ra_commit_order_before_snapshot();
	PushActiveSnapshot(GetTransactionSnapshot());
	/* use the pushed copy, since later statements overwrite the transaction snapshot */
	snapshot = GetActiveSnapshot();
	ra_await_announcements(snapshot);
	MemoryContextReset(ra_batch_cxt);
	MemoryContextSwitchTo(ra_batch_cxt);
	return snapshot;
}

void
ra_note_progress(void)
{
	if (!ra_progress.dirty)
		ra_progress.dirty_since = GetCurrentTimestamp();
	ra_progress.dirty = true;
}

void
ra_batch_rules_counted(void)
{
	ra_note_progress();
	ra_progress.last_rule_flush = 0;
}
