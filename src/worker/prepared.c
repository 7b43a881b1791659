/*
 * prepared.c
 *	  Restores the record of rows written by prepared transactions after a server restart.
 *
 * Sessions record in shared memory what they write to screened tables, so that other sessions
 * can count these rows before they are committed or processed by the worker
 * (features/overlay/unapplied.c).  A prepared transaction survives a restart, but shared memory
 * does not.  The records are therefore rebuilt from the transaction's events in the queue.
 */
#include "postgres.h"

#include "access/twophase.h"
#include "catalog/pg_class.h"
#include "executor/executor.h"
#include "executor/spi.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"

#include "capture/capture.h"
#include "features/compute/shared.h"
#include "features/eval/trial.h"
#include "features/overlay/outdated.h"
#include "features/overlay/unapplied.h"
#include "worker/batch.h"

static void note_transaction(RaQueueReader *reader, uint64 xid);
static bool note_event(const RaQueueEvent *event);


void
ra_note_prepared(RaQueueReader *reader)
{
	RaDatabase *db = ra_my_database();
	uint64		n;
	TransactionId *xids;

	/* the first worker does it for all streams */
	if (ra_my_share != 0 || pg_atomic_read_u32(&db->prepared_noted) == RA_PREPARED_NOTED)
		return;
	SPI_connect();
	if (SPI_execute("SELECT transaction FROM pg_catalog.pg_prepared_xacts"
					" WHERE database = pg_catalog.current_database()", true, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not look for prepared transactions");
	n = max_prepared_xacts > 0 ? SPI_processed : 0;
	xids = SPI_palloc(Max(n, 1) * sizeof(TransactionId));
	for (uint64 i = 0; i < n; i++)
	{
		bool		isnull;

		xids[i] = DatumGetTransactionId(SPI_getbinval(SPI_tuptable->vals[i], SPI_tuptable->tupdesc,
													  1, &isnull));
	}
	SPI_finish();
	for (uint64 i = 0; i < n; i++)
		note_transaction(reader, ra_widen_xid(xids[i]));
	pg_write_barrier();			/* pairs with ra_recent_require_prepared() */
	pg_atomic_write_u32(&db->prepared_noted, RA_PREPARED_NOTED);
}

static void
note_transaction(RaQueueReader *reader, uint64 xid)
{
	RaQueueTransaction *transaction = ra_queue_find(reader, xid, 0);
	SnapshotData dirty;

	/* it sees what is not committed, but not what was rolled back to a savepoint */
	InitDirtySnapshot(dirty);
	for (int p = 0; p < transaction->npages; p++)
	{
		int			nitems;
		RaQueueItem *items = ra_queue_page(reader, &dirty, transaction, p, PG_INT64_MIN, &nitems);

		for (int i = 0; i < nitems; i++)
		{
			RaQueueEvent event;

			ra_queue_fetch(reader, &items[i], &event);
			if (note_event(&event))
				continue;
			if (event.op == RA_OP_INSERT)
				ra_recent_note_unseen(xid);
			ra_recent_lose(xid);
		}
	}
}

/*
 * Record the row that an event has written.  Returns true if that is its whole effect on windows.
 * An update also removes the old row.
 */
static bool
note_event(const RaQueueEvent *event)
{
	RaStream   *stream = ra_stream(event->stream_id);
	RaFeatureSet *fs = stream && stream->rs ? &stream->rs->fs : NULL;
	RaEntityId *ids;
	RaValue   **measures;
	void		(*hook) (const RaFeatureSet *fs, RaExpression *expr, const RaFailure *failure);
	RaTrial		trial;
	RaRow		row;
	bool		screened;
	bool		inserted = event->op == RA_OP_INSERT;
	uint32		stamp = ra_outdated_stamp(event->stream_id);

	if (fs != NULL && ra_capture_stream(fs->relid, &screened) == 0)
		return true;

	/* a partition can have a screen of its own */
	if (fs != NULL && !screened && get_rel_relkind(fs->relid) != RELKIND_PARTITIONED_TABLE)
		return true;
	if ((!inserted && event->op != RA_OP_UPDATE) || !ra_events_new_row(event, &row))
		return false;
	if (!row.timed)
		return inserted;

	/* if a value fails, it will do so again when the event's turn comes, and be reported then */
	hook = ra_failure_hook;
	ra_failure_hook = NULL;
	ra_trial_begin(&trial);
	ra_measure_entities_wide(fs, &row, &ids, &measures);
	ra_trial_end(&trial);
	ra_failure_hook = hook;
	ra_recent_note(fs, NULL, &(RaMeasured) {&row, ids, measures, stamp}, !inserted,
				   &(RaWriter) {(TransactionId) event->xid, event->xid, 0});
	if (ra_has_shared(fs))
		ra_reserve_prepared_hook(fs, &row, event->xid, !inserted);
	return inserted;
}
