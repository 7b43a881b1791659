/*
 * prepared.c
 *	  Restores the record of rows written by prepared transactions after a server restart.
 *
 * Sessions record in shared memory what they write to screened tables, so that other sessions
 * can count these rows before they are committed or processed by the worker
 * (features/overlay/unapplied.c).  A prepared transaction survives a restart, but shared memory
 * does not.  The records are therefore rebuilt from the transaction's events in the queue.
 *
 * That needs the stream's rule set, and so its tables, which may be locked.  The stream then stays
 * marked as unread (features/overlay/unrecorded.h) and is tried again.  Meanwhile its payments
 * wait, and the nodes that own its shared entities are not told that their list of reservations is
 * complete.
 */
#include "postgres.h"

#include "catalog/pg_class.h"
#include "executor/executor.h"
#include "executor/spi.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"

#include "capture/capture.h"
#include "features/compute/shared.h"
#include "features/eval/trial.h"
#include "features/overlay/outdated.h"
#include "features/overlay/unapplied.h"
#include "features/overlay/unrecorded.h"
#include "runtime/shmem.h"
#include "worker/state/streams.h"
#include "worker/state/unpack.h"
#include "worker/windows/prepared.h"

/* Pause before unread rows are tried again */
#define RETRY_MS 500

static void list_transactions(void);
static uint64 note_transaction(RaQueueReader *reader, uint64 xid, uint64 streams, bool record);
static bool note_event(const RaQueueEvent *event, bool record);
static bool measure_row(RaFeatureSet *fs, const RaRow *row, RaEntityId **ids, RaValue ***measures);

void
ra_note_prepared(RaQueueReader *reader)
{
	static TimestampTz tried_at = 0;
	RaDatabase *db = ra_my_database();
	bool		first = pg_atomic_read_u32(&db->prepared_noted) != RA_PREPARED_NOTED;
	uint64		xid;
	uint64		streams;

	/* only the first worker restores the records, for all streams */
	if (ra_my_share != 0 ||
		(!first && llabs(GetCurrentTimestamp() - tried_at) < RETRY_MS * INT64CONST(1000)))
		return;
	tried_at = GetCurrentTimestamp();
	if (first)
		list_transactions();
	for (int position = 0; (xid = ra_unrecorded_next_unread(&position, &streams)) != 0;)
	{
		/*
		 * A stream's rows are recorded only if all can be, since the next attempt would repeat
		 * them.
		 */
		uint64		unread = note_transaction(reader, xid, streams, false);

		unread |= note_transaction(reader, xid, streams & ~unread, true);
		ra_unrecorded_set_unread(xid, unread);
	}
	pg_write_barrier();			/* pairs with ra_recent_require_prepared() */
	pg_atomic_write_u32(&db->prepared_noted, RA_PREPARED_NOTED);
}

/* Mark each prepared transaction of this database as unread for all streams */
static void
list_transactions(void)
{
	SPI_connect();
	if (SPI_execute("SELECT transaction FROM pg_catalog.pg_prepared_xacts"
					" WHERE database = pg_catalog.current_database()", true, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not look for prepared transactions");
	for (uint64 i = 0; i < SPI_processed; i++)
	{
		bool		isnull;
		Datum		xid = SPI_getbinval(SPI_tuptable->vals[i], SPI_tuptable->tupdesc, 1, &isnull);

		ra_unrecorded_set_unread(ra_widen_xid(DatumGetTransactionId(xid)), PG_UINT64_MAX);
	}
	SPI_finish();
}

/*
 * Call note_event() for a transaction's events of these streams.  Returns the bitmap of the streams
 * for which it fails.
 */
static uint64
note_transaction(RaQueueReader *reader, uint64 xid, uint64 streams, bool record)
{
	RaQueueTransaction *transaction = ra_queue_find(reader, xid, 0);
	uint64		unread = 0;
	SnapshotData dirty;

	/*
	 * A dirty snapshot sees uncommitted events, but not those that were rolled back to a savepoint.
	 */
	InitDirtySnapshot(dirty);
	for (int p = 0; p < transaction->npages; p++)
	{
		int			nitems;
		RaQueueItem *items = ra_queue_page(reader, &dirty, transaction, p, PG_INT64_MIN, &nitems);

		for (int i = 0; i < nitems; i++)
		{
			RaQueueEvent event;

			ra_queue_fetch(reader, &items[i], &event);
			if ((streams & ~unread & RA_STREAM_BIT(event.stream_id)) == 0)
				continue;
			if (!note_event(&event, record))
				unread |= RA_STREAM_BIT(event.stream_id);
		}
	}
	return unread;
}

/*
 * Compute the entities and values of the row that an event has written, and record them in shared
 * memory if "record" is true.  Returns false if this must be tried again later.
 */
static bool
note_event(const RaQueueEvent *event, bool record)
{
	RaStream   *stream = ra_stream(event->stream_id);
	RaFeatureSet *fs = stream && stream->rs ? &stream->rs->fs : NULL;
	RaEntityId *ids;
	RaValue   **measures;
	RaRow		row = {0};
	bool		complete = false;
	bool		screened;
	bool		inserted = event->op == RA_OP_INSERT;
	uint32		stamp = ra_outdated_stamp(event->stream_id);

	if (stream == NULL)
		return false;
	if (fs == NULL || stream->rs->broken != NULL || ra_capture_stream(fs->relid, &screened) == 0)
		return true;

	/* a partition can have a screen of its own */
	if (!screened && get_rel_relkind(fs->relid) != RELKIND_PARTITIONED_TABLE)
		return true;

	if (inserted || event->op == RA_OP_UPDATE)
		complete = ra_events_new_row(event, &row);

	/*
	 * Only a complete INSERT can be recorded exactly; for any other event, note that the record is
	 * incomplete.
	 */
	if (!inserted || !complete)
		ra_recent_lose(event->xid);
	if (!row.timed)
		return true;
	if (!measure_row(fs, &row, &ids, &measures))
		return false;
	if (!record)
		return true;

	/*
	 * The event may lack a column that the rules have begun to read; payments of its entities must
	 * then wait.
	 */
	ra_values_incomplete = !complete;
	ra_recent_note(fs, NULL, &(RaMeasured) {&row, ids, measures, stamp}, !inserted,
				   &(RaWriter) {(TransactionId) event->xid, event->xid, 0});
	ra_values_incomplete = false;
	if (ra_has_shared(fs))
		ra_reserve_prepared_hook(fs, &row, event->xid, !inserted);
	return true;
}

/* Compute a row's entities and values.  False if they cannot be evaluated now. */
static bool
measure_row(RaFeatureSet *fs, const RaRow *row, RaEntityId **ids, RaValue ***measures)
{
	void		(*hook) (const RaFeatureSet *, RaExpression *, const RaFailure *) = ra_failure_hook;
	volatile bool measured = false;
	RaTrial		trial;

	/*
	 * Do not record errors here: they recur when the worker processes the event, and are reported
	 * then.
	 */
	ra_failure_hook = NULL;
	ra_trial_begin(&trial);
	PG_TRY();
	{
		ra_measure_entities_wide(fs, row, ids, measures);
		ra_trial_end(&trial);
		measured = true;
	}
	PG_CATCH();
	{
		(void) ra_trial_dismiss(&trial);
	}
	PG_END_TRY();
	ra_failure_hook = hook;
	return measured;
}
