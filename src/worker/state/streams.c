/*
 * streams.c
 *	  The worker's state for each stream: its rule set, its windows, and the rule counters of the
 *	  current batch.
 *
 * A batch must read a table with a snapshot that is newer than the table's storage, since the rows
 * of a rewritten table look deleted to an older snapshot.  But only the snapshot tells which
 * streams have events, so it is taken before their tables are locked.  ra_stream() therefore takes
 * the locks, and leaves the stream to the next snapshot if its storage has changed in between.  A
 * stream's partitions can be too many to lock, so the worker checks before the batch commits that
 * they have not changed.
 */
#include "postgres.h"

#include "access/transam.h"
#include "storage/lmgr.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"

#include "capture/stream.h"
#include "features/define/placement.h"
#include "features/table/storage.h"
#include "rules/load/catalog/config.h"
#include "rules/load/catalog/locks.h"
#include "runtime/shmem.h"
#include "worker/state/rule_counters.h"
#include "worker/state/streams.h"
#include "worker/state/transaction.h"

HTAB	   *ra_streams = NULL;

static RaStream *block_stream(RaStream *stream, Oid relid);

void
ra_streams_init(MemoryContext cxt)
{
	HASHCTL		ctl = {.keysize = sizeof(int32), .entrysize = sizeof(RaStream), .hcxt = cxt};

	ra_streams = hash_create("risk_alert streams", 16, &ctl, HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
}

RaStream *
ra_stream(int32 stream_id)
{
	RaStream   *stream;
	bool		found;

	stream = hash_search(ra_streams, &stream_id, HASH_ENTER, &found);
	if (!found)
	{
		memset(stream, 0, sizeof(RaStream));
		stream->stream_id = stream_id;
	}

	/* a stream keeps its rule set and its locks for the whole batch */
	if (stream->feed.nevents > 0 || stream->ready_in == ra_batch_number)
		return stream;
	if (stream->blocked_in == ra_batch_number)
		return NULL;
	if (stream->locked_in != ra_batch_number)
	{
		Oid			relid = stream->rs ? stream->rs->fs.relid : ra_stream_relation(stream_id);

		if (OidIsValid(relid) && !ConditionalLockRelationOid(relid, AccessShareLock))
			return block_stream(stream, relid);

		/*
		 * Also lock the tables that the rules read, unless the rule set is stale and may name one
		 * that is no longer read.
		 */
		if (stream->rs != NULL && !stream->rs->stale && !ra_referenced_lock(stream_id, &stream->rs->fs))
			return block_stream(stream, ra_unavailable_table);
		stream->locked_in = ra_batch_number;
	}

	/*
	 * Our pointer to the rule set is still valid, since nothing else in this process loads rule
	 * sets (assess.c).
	 */
	if (!found || stream->rs == NULL || stream->generation != ra_config_generation ||
		stream->rs->stale || stream->rs->check_storage)
	{
		RaRuleSet  *before = stream->rs;
		int32		outer = ra_at_stream;
		ListCell   *lc;

		if (!ra_referenced_lock(stream_id, NULL))
			return block_stream(stream, ra_unavailable_table);
		if (before)
			ra_rule_counters_absorb(before);
		stream->rs = NULL;
		stream->feed.fs = NULL;
		if (ra_share_is_mine(stream_id))
			ra_at_stream = stream_id;
		stream->rs = ra_ruleset_get(stream_id, RA_COMPLETE);
		ra_at_stream = outer;

		/*
		 * If a table was locked while the rule set was loaded, some rules are missing.  Using the
		 * rule set would drop their windows, so wait for the next batch.
		 */
		if (stream->rs != NULL && ra_ruleset_met_lock(stream->rs))
		{
			stream->rs = NULL;
			return block_stream(stream, InvalidOid);
		}
		stream->feed.stream_id = stream_id;
		stream->feed.fs = stream->rs ? &stream->rs->fs : NULL;
		stream->generation = ra_config_generation;
		if (stream->rs != NULL)
			ra_placement_begin(&stream->rs->fs, RA_FOR_OWN_ROW);
		if (stream->rs != NULL && stream->rs->storage != NIL &&
			((const RaStorage *) linitial(stream->rs->storage))->detachers != NIL)
			stream->order.detached_before = U64FromFullTransactionId(ReadNextFullTransactionId());

		/*
		 * Set up windows only for our own streams; prepared.c also loads those of other workers,
		 * for their columns.
		 */
		if (ra_share_is_mine(stream_id))
			ra_apply_instances(&stream->feed);
		foreach(lc, stream->rs != NULL ? stream->rs->storage : NIL)
		{
			if (ra_storage_is_newer(lfirst(lc), GetActiveSnapshot()))
				return block_stream(stream, ((const RaStorage *) lfirst(lc))->relid);
		}
		if (stream->rs != NULL && !ra_referenced_lock(stream_id, &stream->rs->fs))
			return block_stream(stream, ra_unavailable_table);
	}
	return stream;
}

/* Leave the stream out of this batch because of a table or index, and return NULL */
static RaStream *
block_stream(RaStream *stream, Oid relid)
{
	stream->blocked_in = ra_batch_number;
	stream->blocked_by = relid;
	return NULL;
}

const char *
ra_stream_obstacle(int32 stream_id)
{
	const RaStream *stream = hash_search(ra_streams, &stream_id, HASH_FIND, NULL);
	const char *name = get_rel_name(stream->blocked_by);

	return name == NULL ? "a table that its rules read is locked" :
		psprintf("%s \"%s\" is locked",
				 get_rel_relkind(stream->blocked_by) == RELKIND_INDEX ? "index" : "table", name);
}

void
ra_streams_check_storage(void)
{
	HASH_SEQ_STATUS seq;
	RaStream   *stream;

	hash_seq_init(&seq, ra_streams);
	while ((stream = hash_seq_search(&seq)) != NULL)
	{
		if (stream->ready_in != ra_batch_number || stream->rs == NULL ||
			!ra_ruleset_lost_storage(stream->rs))
			continue;
		ra_at_stream = stream->stream_id;
		ereport(ERROR,
				(errcode(ERRCODE_LOCK_NOT_AVAILABLE),
				 errmsg("partitions have changed during the batch")));
	}
}

/* End the windows that count refused rows.  New ones start when the stream is next looked up. */
void
ra_batch_end_windows(int32 stream_id)
{
	RaStream   *stream = ra_streams ? hash_search(ra_streams, &stream_id, HASH_FIND, NULL) : NULL;

	if (stream == NULL)
		return;
	for (int i = 0; i < stream->feed.nentities; i++)
	{
		if (stream->feed.fs != NULL && stream->feed.fs->entities[i].counts == RA_COUNTS_STORED)
			continue;
		ra_cache_end_instance(stream->feed.instances[i]);
		stream->feed.instances[i].serial = 0;
	}
	stream->feed.events = NULL;
	stream->feed.nevents = stream->feed.nalloc = 0;
	stream->generation = ra_config_generation - 1;
	stream->ready_in = 0;
}

void
ra_batch_forget_events(void)
{
	HASH_SEQ_STATUS seq;
	RaStream   *stream;

	hash_seq_init(&seq, ra_streams);
	while ((stream = hash_seq_search(&seq)) != NULL)
	{
		stream->feed.events = NULL;
		stream->feed.nevents = stream->feed.nalloc = 0;
		stream->feed.settled = stream->feed.forget = stream->feed.inputs_changed = false;
		stream->feed.changed_inputs = NIL;
		stream->feed.forgotten = 0;
		stream->feed.reference_changes = NIL;
		memset(&stream->batch, 0, sizeof(stream->batch));
	}
}

/*
 * Discard the windows of streams that are no longer watched.  Such a stream gets no more events, so
 * no batch would notice that its rule set is gone.
 */
void
ra_streams_release(void)
{
	static uint64 generation = 0;
	uint64		now = ra_config_generation;
	bool		all = true;
	List	   *watched = NIL;
	HASH_SEQ_STATUS seq;
	RaStream   *stream;
	ListCell   *lc;

	if (generation == now)
		return;
	foreach(lc, ra_read_streams())
		watched = lappend_int(watched, ((RaStreamRow *) lfirst(lc))->stream_id);
	hash_seq_init(&seq, ra_streams);
	while ((stream = hash_seq_search(&seq)) != NULL)
	{
		if (stream->feed.nentities > 0 && !list_member_int(watched, stream->stream_id))
			all = ra_stream(stream->stream_id) != NULL && all;
	}
	if (all)
		generation = now;
}

/* Save the rule counters, in case the batch fails */
void
ra_streams_remember(void)
{
	HASH_SEQ_STATUS seq;
	RaStream   *stream;

	hash_seq_init(&seq, ra_streams);
	while ((stream = hash_seq_search(&seq)) != NULL)
	{
		if (stream->feed.nevents > 0)
			ra_stream_remember(stream);
	}
}

void
ra_stream_remember(RaStream *stream)
{
	if (stream->rs == NULL || stream->remembered_in == ra_batch_number)
		return;
	stream->remembered_in = ra_batch_number;
	for (int i = 0; i < stream->rs->nrules; i++)
	{
		RaRule	   *r = &stream->rs->rules[i];

		r->evaluated_before = r->evaluated;
		r->fired_before = r->fired;
		r->errors_before = r->errors;
		r->errors_in_row_before = r->errors_in_row;
		r->suspended_before = r->suspended;
	}
}

/* Restore the rule counters after the batch was rolled back */
void
ra_streams_undo(void)
{
	HASH_SEQ_STATUS seq;
	RaStream   *stream;

	hash_seq_init(&seq, ra_streams);
	while ((stream = hash_seq_search(&seq)) != NULL)
	{
		bool		scored = stream->rs != NULL && stream->remembered_in == ra_batch_number;

		for (int i = 0; scored && i < stream->rs->nrules; i++)
		{
			RaRule	   *r = &stream->rs->rules[i];

			r->evaluated = Min(r->evaluated, r->evaluated_before);
			r->fired = Min(r->fired, r->fired_before);
			r->errors = Min(r->errors, r->errors_before);
			r->errors_in_row = r->errors_in_row_before;
			r->suspended = r->suspended_before;
		}

		/*
		 * The windows keep the rows of the failed batch, although their events will be processed
		 * again as new.  See misses_removal() in windows/referenced.c.
		 */
		if (stream->feed.nevents > 0)
			stream->feed.removals_seen_until = U64FromFullTransactionId(ReadNextFullTransactionId());
		memset(&stream->batch, 0, sizeof(stream->batch));
		stream->feed.events = NULL;
		stream->feed.nevents = stream->feed.nalloc = 0;
	}
}
