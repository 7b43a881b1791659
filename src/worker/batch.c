/*
 * batch.c
 *	  One round of the worker: take events from the queue, score them.
 *
 * A batch is what tick.c chooses of the events that a lane (lane.c) has not processed yet.  It is
 * processed in one transaction:
 *	 1. unpack the events, find the net effect on each row (events.c),
 *	 2. apply them to the windows (features/update/apply.c),
 *	 3. score each inserted row as of its own time, raise alerts (scoring.c),
 *	 4. write statistics (statistics.c) and how far the lane has come.
 *
 * The latter is written with every alert, so an alert and the progress that
 * made it commit together.  A batch without alerts may leave it for later (a
 * tenth of a second): after a crash its events come again, and change nothing.
 *
 * One stream's trouble must not hold up the others.  If its table is locked, if the table's owner
 * may not read it, or if an error comes up while its events are processed, the stream gets a lane
 * of its own, and follows later.  We never wait for a lock on a user's table for longer than a
 * moment: who waits for us could wait for long, or be the victim of a deadlock.
 *
 * After an error the batch is done again: nothing it did outlives the rollback but windows, whose
 * changes are facts.
 */
#include "postgres.h"

#include "access/xact.h"
#include "miscadmin.h"
#include "storage/condition_variable.h"
#include "storage/ipc.h"
#include "storage/lock.h"
#include "storage/proc.h"
#include "utils/guc.h"
#include "utils/hsearch.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"
#include "utils/timestamp.h"

#include "base/guc.h"
#include "base/invalidate.h"
#include "base/readers.h"
#include "base/stop_point.h"
#include "capture/capture.h"
#include "capture/savepoints.h"
#include "features/compute/shared.h"
#include "features/define/owner.h"
#include "features/eval/trial.h"
#include "features/overlay/source_changes.h"
#include "features/overlay/unapplied.h"
#include "runtime/process.h"
#include "screen/refusal/refused.h"
#include "worker/batch.h"
#include "worker/queue/lane.h"
#include "worker/queue/share.h"
#include "worker/queue/tick.h"
#include "worker/score/events.h"
#include "worker/score/overtaken.h"
#include "worker/score/scoring.h"
#include "worker/score/timers.h"
#include "worker/score/unchecked.h"
#include "worker/state/rule_counters.h"
#include "worker/state/scoring_scope.h"
#include "worker/state/streams.h"
#include "worker/state/transaction.h"
#include "worker/stats/statistics.h"
#include "worker/windows/prepared.h"
#include "worker/windows/resume.h"
#include "worker/worker.h"

/* How long progress without alerts, and counters of rules, may stay unwritten */
#define FLUSH_INTERVAL_MS	100
#define RULE_FLUSH_INTERVAL_MS 1000

/* A full batch takes some megabytes: for the kernel to clear them anew costs a tenth of its time */
#define KEPT_BYTES			(32 << 20)

/* Pauses before a stream that was held up is tried again */
#define MIN_RETRY_MS		20
#define MAX_RETRY_MS		1000
#define DENIED_RETRY_MS		1000	/* a right is missing: it costs a look only */
#define SHORTAGE_RETRY_MS	10000	/* memory, or locks: others need them, too */

/* How soon a large transaction looks again whether its stream is free */
#define HELD_RETRY_MS		200

/*
 * After so many failures in a row, a stream's events are taken one by one; after more, the one that
 * fails is passed over
 */
#define FAILURES_TO_SINGLE	3
#define FAILURES_TO_SKIP	6

/* One transaction of a lane */
typedef struct Step
{
	RaDatabase *db;
	RaLane	   *lane;
	uint64		drain;			/* the latest drain() call before the snapshot was taken */
	bool		draining;		/* that call is not answered yet */
	TimestampTz began;			/* before the snapshot was taken */
	Snapshot	snapshot;

	/* what its batch has done */
	uint64		events;
	int			alerts;			/* raised or folded */
	RaXidSet   *reached;		/* the lane's position after it; NULL for a large transaction */
	bool		tick_done;		/* it was the last batch of the tick */
	bool		gone;			/* the lane is not needed any more */
} Step;

static bool exit_registered = false;
static MemoryContext worker_cxt;	/* lives as long as the worker */

static RaQueueReader *reader;

uint64		ra_batch_events = 0;

static TimestampTz tick_began;	/* the main lane's tick has all that was committed by then */
static TimestampTz ticked_until;	/* the same for the latest tick that it has completed */
static uint64 tick_number = 1;	/* grows when it completes one */
static bool in_timers;			/* timers are being evaluated */
static RaXidSet *tick_ended;	/* what had ended when it began; NULL before the first tick */
static MemoryContext tick_cxt;	/* holds that */
static bool sides_turn;			/* side lanes and the main lane take turns */
static uint64 drained;			/* drain() calls that the main lane has answered */
static uint64 retried_for;		/* the latest one for which failing rules were tried again */
static bool had_side_lanes;		/* when drain() was last to be answered */

static void worker_exit(int code, Datum arg);
static void function_changed(int cacheid, uint32 hash);
static RaLane *choose_lane(void);
static bool is_due(const RaLane *lane);
static bool run_lane(RaDatabase *db, RaLane *lane);
static bool step_main(Step *step);
static bool step_held(Step *step);
static bool step_large(Step *step);
static void open_queue(const RaLane *lane);
static void take_batch(Step *step);
static void commit_batch(const Step *step);
static bool finish_step(const Step *step);
static void end_transaction(void);
static void fire_timers(Step *step, TimestampTz horizon);
static void resume_windows(bool any_event, Snapshot snapshot);
static bool waits(int32 stream_id);
static void note_refused(RaDatabase *db);
static bool rules_to_count(int32 stream_id, RaRuleSet **rs);
static bool is_more(RaDatabase *db);
static bool may_go_on(RaLane *lane);
static bool is_its_turn(const RaLane *lane);
static RaStream *ready_stream(const RaLane *lane, int32 stream_id);
static void put_aside(int32 stream_id, const char *reason);
static bool is_denied(RaStream *stream, const RaLane *held, RaDenial *denial);
static void deny(RaLane *lane, const RaStream *stream, const RaDenial *denial);
static void flush(RaLane *lane, const RaXidSet *reached, bool gone, bool durable, bool rules);
static void answer_drain(RaDatabase *db);
static int	process_batch(RaLane *lane, Snapshot snapshot);
static bool servers_fault(int sqlerrcode);
static bool lacks_file_space(int sqlerrcode);
static bool handle_failure(MemoryContext cxt, RaLane *lane);
static void hold_up(RaLane *lane, const ErrorData *error, const char *expression);

void
ra_batch_init(void)
{
	ra_batch_ready = false;
	ra_keep_freed_memory((int) Min(KEPT_BYTES, (int64) ra_feature_memory * 1024 / 4));
	ra_side_lanes = NIL;
	if (worker_cxt)
		MemoryContextDelete(worker_cxt);
	worker_cxt = AllocSetContextCreate(TopMemoryContext, "risk_alert worker",
									   ALLOCSET_DEFAULT_SIZES);
	ra_batch_cxt = AllocSetContextCreate(worker_cxt, "risk_alert batch", ALLOCSET_DEFAULT_SIZES);
	tick_cxt = AllocSetContextCreate(worker_cxt, "risk_alert ended", ALLOCSET_SMALL_SIZES);
	tick_ended = NULL;
	reader = ra_queue_reader(worker_cxt);

	ra_streams_init(worker_cxt);
	ra_events_init(worker_cxt);
	ra_scoring_init(worker_cxt);
	ra_resume_init(worker_cxt);
	ra_timers_init(worker_cxt);
	ra_rule_counters_init(worker_cxt);
	ra_progress.dirty = false;
	ra_at_stream = 0;
	ra_progress.last_flush = ra_progress.last_rule_flush = GetCurrentTimestamp();

	if (!exit_registered)
	{
		before_shmem_exit(worker_exit, (Datum) 0);
		ra_on_syscache(PROCOID, function_changed);
	}
	exit_registered = true;
	ra_cache_end_all();
	ra_budget_init();
	ra_lanes_load(worker_cxt);
	ra_batch_ready = true;
}

/* Windows that nobody keeps up to date must not be read */
static void
worker_exit(int code, Datum arg)
{
	ra_cache_end_all();
	ra_recent_forget_ended();
}

/*
 * The right to call a function may be back, for want of which streams wait.  Other rights are
 * looked at in any case.
 */
static void
function_changed(int cacheid, uint32 hash)
{
	TimestampTz soon = TimestampTzPlusMilliseconds(GetCurrentTimestamp(), DENIED_RETRY_MS);
	ListCell   *lc;

	foreach(lc, ra_side_lanes)
	{
		RaLane	   *lane = lfirst(lc);

		if (lane->denials > 0)
			lane->retry_at = Min(lane->retry_at, soon);
	}
}

bool
ra_batch_run(RaDatabase *db)
{
	MemoryContext old = CurrentMemoryContext;
	RaLane	   *volatile lane = choose_lane();
	volatile bool more = false;
	ErrorContextCallback notice = {error_context_stack, ra_notice_lock_timeout};

	PG_TRY();
	{
		error_context_stack = &notice;
		more = run_lane(db, lane);
	}
	PG_CATCH();
	{
		pg_atomic_write_u32(&db->rebuilding, 0);
		if (!handle_failure(old, lane))
			PG_RE_THROW();
		more = true;
	}
	PG_END_TRY();

	MemoryContextSwitchTo(old);
	return more;
}

/*
 * If an earlier worker has begun with a large transaction, its streams wait until it is looked up
 * again (ready_stream()): only then is it known which of its rows belong into windows.
 */
static RaLane *
choose_lane(void)
{
	ListCell   *lc;

	foreach(lc, ra_side_lanes)
	{
		RaLane	   *lane = lfirst(lc);

		if (sides_turn && is_due(lane))
		{
			sides_turn = false;
			ra_lane_turn(lane);
			return lane;
		}
	}
	sides_turn = true;
	return ra_main_lane;
}

static bool
is_due(const RaLane *lane)
{
	TimestampTz now = GetCurrentTimestamp();

	if (lane->kind == RA_LANE_LARGE || lane->behind != 0)
	{
		const RaLane *first = ra_lane_active(lane->stream_id);

		if (lane->kind == RA_LANE_LARGE ? lane != first :
			first != NULL && first->xid == lane->behind)
			return false;
	}

	/* no pause is longer than that: if this one seems to be, the clock was set back */
	return lane->retry_at <= now ||
		lane->retry_at > TimestampTzPlusMilliseconds(now, SHORTAGE_RETRY_MS);
}

/*
 * One transaction: a batch, or just a look whether there is one.  True: there is more right away.
 */
static bool
run_lane(RaDatabase *db, RaLane *lane)
{
	Step		step = {.db = db, .lane = lane};

	step.drain = pg_atomic_read_u64(&db->drain_requested);
	step.draining = step.drain > pg_atomic_read_u64(&db->shares[ra_my_share].drain_done);
	step.began = GetCurrentTimestamp();
	step.snapshot = ra_batch_begin();
	if (step.snapshot == NULL)
		return false;
	ra_streams_release();
	if (ra_my_share == 0)
		ra_shares_look(step.drain);
	note_refused(db);

	/* each of these ends the transaction */
	switch (lane->kind)
	{
		case RA_LANE_MAIN:
			return step_main(&step);
		case RA_LANE_HELD:
			return step_held(&step);
		case RA_LANE_LARGE:
			return step_large(&step);
	}
	pg_unreachable();
}

/* Process the main lane's next batch.  The end of a tick answers the drain() calls before it. */
static bool
step_main(Step *step)
{
	RaLane	   *lane = step->lane;

	open_queue(lane);
	if (lane->tick.state == RA_TICK_IDLE)
	{
		if (step->drain > retried_for)
			ra_timers_retry_owed();
		retried_for = step->drain;
		ra_tick_begin(lane, reader, step->snapshot, step->drain);
		tick_began = step->began;
		tick_ended = NULL;
		MemoryContextReset(tick_cxt);

		/* unlike tick.now, this includes the large transactions that side lanes process */
		tick_ended = ra_xidset_from_snapshot(step->snapshot, tick_cxt);
	}
	take_batch(step);
	resume_windows(step->events > 0, step->snapshot);
	step->tick_done = lane->tick.end == lane->tick.nitems;
	if (step->tick_done)
		fire_timers(step, tick_began);
	step->reached = ra_tick_reached(lane, worker_cxt);
	commit_batch(step);

	if (ra_tick_advance(lane, step->reached))
	{
		if (!ra_timers_left() && !ra_timers_postponed(tick_began))
			drained = Max(drained, lane->tick.drain);
		ticked_until = tick_began;
		tick_number++;
	}
	return finish_step(step) || ra_timers_left();
}

/* Evaluate the timers of the lane's streams that were due at "horizon", which the lane has reached */
static void
fire_timers(Step *step, TimestampTz horizon)
{
	bool		begun = false;
	int32		stream_id;

	while ((stream_id = ra_timers_next(horizon, step->lane->stream_id)) != 0)
	{
		RaStream   *stream = step->lane == ra_main_lane && waits(stream_id) ? NULL :
			ready_stream(step->lane, stream_id);

		if (stream == NULL)
			continue;
		if (!begun && step->events == 0)
			ra_batch_forget_events();
		if (!begun)
			ra_scoring_begin();
		begun = true;
		ra_stream_remember(stream);
		ra_at_stream = stream_id;
		in_timers = true;
		step->alerts += ra_timers_fire(stream, horizon, step->snapshot);
		in_timers = false;
		ra_at_stream = 0;
	}
	if (begun)
		ra_scoring_end();
	if (ra_timers_written())
		ra_note_progress();
}

/*
 * Process the next batch of a stream that was held up, unless it still is.  The lane ends when it
 * has caught up with the main lane.
 */
static bool
step_held(Step *step)
{
	RaLane	   *lane = step->lane;
	const RaLane *large;

	if (!may_go_on(lane))
	{
		end_transaction();
		return is_more(step->db);
	}
	open_queue(lane);
	if (lane->tick.state == RA_TICK_IDLE)
		ra_tick_begin(lane, reader, step->snapshot, step->drain);
	take_batch(step);
	step->reached = ra_tick_reached(lane, worker_cxt);
	step->tick_done = lane->tick.end == lane->tick.nitems;
	step->gone = step->tick_done && ra_xidset_equal(step->reached, ra_main_lane->low);

	/* a failed timer is tried again here, where it cannot roll back the batches of other streams */
	step->gone &= lane->timer_failed_in < tick_number;
	if (step->gone && lane->timer_failed_in != 0 && ra_lane_active(lane->stream_id) == NULL &&
		ra_lane_active(0) == NULL)
		fire_timers(step, ticked_until);
	commit_batch(step);

	/* if the tick stopped at a large transaction of the stream, that one comes next */
	large = ra_lane_active(lane->stream_id);
	lane->behind = step->tick_done && large != NULL && large->xid == lane->tick.cut
		? large->xid : 0;
	(void) ra_tick_advance(lane, step->reached);
	return finish_step(step);
}

/*
 * Look up a large transaction's events, which may take several steps, then process one portion of
 * them in each step.  The lane ends with the last portion.
 */
static bool
step_large(Step *step)
{
	RaLane	   *lane = step->lane;
	int32		stream_id = lane->stream_id;

	if (stream_id != 0 && !may_go_on(lane))
	{
		end_transaction();
		return is_more(step->db);
	}
	open_queue(lane);
	if (lane->tick.state != RA_TICK_OPEN && !ra_tick_search(lane, reader, step->snapshot))
	{
		ra_queue_release(reader);
		end_transaction();
		if (lane->stream_id != stream_id)
		{
			ra_lanes_moved();
			ra_note_progress();
		}
		return true;
	}
	if (!is_its_turn(lane))
	{
		/* it was looked up, that is all */
		ra_queue_release(reader);
		end_transaction();
		lane->retry_at = TimestampTzPlusMilliseconds(GetCurrentTimestamp(), HELD_RETRY_MS);
		return is_more(step->db);
	}
	take_batch(step);
	step->tick_done = lane->tick.end == lane->tick.nitems &&
		lane->page == lane->transaction->npages;
	step->gone = step->tick_done;
	commit_batch(step);

	(void) ra_tick_advance(lane, NULL);
	if (step->gone && ra_lane_is_last(lane))
	{
		ListCell   *lc;

		/* now the whole transaction is processed, for the other lanes too */
		ra_xidset_include(ra_main_lane->low, lane->xid);
		foreach(lc, ra_side_lanes)
		{
			RaLane	   *side = lfirst(lc);

			if (side->kind == RA_LANE_HELD)
				ra_xidset_include(side->low, lane->xid);
		}
	}
	return finish_step(step);
}

/* Open the queue's tables, and make lanes forget their ticks if the events have moved */
static void
open_queue(const RaLane *lane)
{
	ListCell   *lc;

	/* where nothing was found earlier, only what has changed is opened, by ra_tick_begin() */
	switch (ra_side_lanes != NIL || lane->tick.state == RA_TICK_OPEN ? ra_queue_open(reader)
			: RA_QUEUE_SAME)
	{
		case RA_QUEUE_SAME:
			break;
		case RA_QUEUE_MOVED:
			/*
			 * somebody has rewritten a table, so that events are no longer where we have found them
			 */
			ra_tick_forget(ra_main_lane);
			foreach(lc, ra_side_lanes)
				ra_tick_forget(lfirst(lc));
			break;
		case RA_QUEUE_GONE:
			ereport(ERROR,
					(errcode(ERRCODE_UNDEFINED_TABLE),
					 errmsg("the queue of risk_alert is gone")));
	}
	ra_note_prepared(reader);
}

/* Choose the next batch of the lane's open tick, and process it */
static void
take_batch(Step *step)
{
	RaLane	   *lane = step->lane;

	ra_savepoints_begin();
	ra_tick_choose(lane, reader, step->snapshot);
	step->events = lane->tick.end - lane->tick.next;
	if (step->events > 0)
		ra_stop_point("batch_chosen");
	step->alerts = step->events > 0 ? process_batch(lane, step->snapshot) : 0;
	ra_queue_release(reader);
}

/* Write progress and statistics if they are due, commit, and count the batch */
static void
commit_batch(const Step *step)
{
	RaDatabase *db = step->db;
	RaLane	   *lane = step->lane;
	TimestampTz now = GetCurrentTimestamp();
	bool		write;
	bool		rules;

	ra_streams_check_storage();

	/*
	 * Rules are many.  Somebody waits for an alert, so their counters are left to
	 * a batch without any, if one comes soon.
	 */
	if (step->events > 0)
		ra_note_progress();
	if (step->tick_done && step->draining)
		rules = true;
	else if (step->alerts > 0)
		rules = TimestampDifferenceExceeds(ra_progress.dirty_since, now,
										   2 * RULE_FLUSH_INTERVAL_MS);
	else
		rules = TimestampDifferenceExceeds(ra_progress.last_rule_flush, now,
										   RULE_FLUSH_INTERVAL_MS);
	write = step->alerts > 0 || step->gone || ra_timers_written() || ra_savepoints_written() ||
		(step->tick_done && ra_side_lanes == NIL && ra_my_share == 0 &&
		 ra_queue_rotation_due(reader)) ||
		(ra_progress.dirty &&
		 (rules || TimestampDifferenceExceeds(ra_progress.last_flush, now, FLUSH_INTERVAL_MS)));
	rules = rules && write;
	if (write)
		flush(lane, step->reached, step->gone, step->alerts > 0, rules);
	if (step->events > 0)
		ra_stop_point("batch_scored");
	end_transaction();
	if (step->events > 0)
		ra_stop_point("batch_committed");
	MemoryContextSwitchTo(worker_cxt);

	/* now it has happened */
	ra_statistics_written(ra_streams, write, rules);
	if (write)
	{
		ra_lanes_stored();
		ra_progress.last_flush = GetCurrentTimestamp();
		ra_progress.dirty = !rules;
	}
	else if (lane->kind != RA_LANE_MAIN)
		ra_lanes_moved();
	if (rules)
		ra_progress.last_rule_flush = ra_progress.last_flush;
	if (step->events > 0)
	{
		pg_atomic_fetch_add_u64(&db->batches, 1);
		pg_atomic_fetch_add_u64(&db->events, step->events);
		ra_batch_events += step->events;
		pg_atomic_write_u64(&db->last_batch_at, (uint64) GetCurrentTimestamp());
	}
	lane->failures = lane->denials = 0;
	if (lane->waiting_since != 0 && lane->timer_failed_in == 0)
	{
		lane->retries = 0;
		lane->waiting_since = 0;
		ra_lanes_moved();
		ra_note_progress();
	}
	lane->skip = 0;
}

/* After a batch: drop the lane if it has ended, and tell sessions how far events are processed */
static bool
finish_step(const Step *step)
{
	if (step->gone)
		ra_lane_remove(step->lane);
	if (tick_ended != NULL)
		ra_recent_forget(ra_main_lane->low, tick_ended, waits);
	ra_source_end_spoiled();
	answer_drain(step->db);
	return is_more(step->db);
}

/* Commit the transaction that ra_batch_begin() has started */
static void
end_transaction(void)
{
	PopActiveSnapshot();
	CommitTransactionCommand();
}

/* The main lane's batch is processed: perhaps it is time to load a stream's windows */
static void
resume_windows(bool any_event, Snapshot snapshot)
{
	int32		stream_id = ra_resume_next();
	RaStream   *stream;
	RaDenial	denial;

	if (stream_id == 0 || waits(stream_id))
		return;
	if (!any_event)
		ra_batch_forget_events();
	stream = ra_stream(stream_id);
	if (stream == NULL ||
		(stream->rs != NULL && !stream->rs->broken && is_denied(stream, NULL, &denial)))
		return;
	ra_at_stream = stream_id;
	ra_resume(stream, snapshot, any_event);
	ra_at_stream = 0;
}

/* Are there events of the stream that the main lane has left out, or leaves to another worker? */
static bool
waits(int32 stream_id)
{
	ListCell   *lc;

	if (!ra_share_is_mine(stream_id))
		return true;
	foreach(lc, ra_side_lanes)
	{
		const RaLane *lane = lfirst(lc);

		if (lane->stream_id == stream_id || lane->stream_id == 0)
			return true;
	}
	return false;
}

/*
 * Refused rows are no events, but rules count them.  If all rows are refused, nothing else comes.
 */
static void
note_refused(RaDatabase *db)
{
	static uint64 noted = 0;
	uint64		written = pg_atomic_read_u64(&db->shares[ra_my_share].refused_written);

	if (written != noted)
		ra_note_progress();
	noted = written;
	ra_refused_count(rules_to_count);
}

/* Callback of ra_refused_count(); false while the stream's table is locked */
static bool
rules_to_count(int32 stream_id, RaRuleSet **rs)
{
	RaStream   *stream = ra_stream(stream_id);

	if (stream == NULL)
		return false;
	*rs = stream->rs;
	ra_note_progress();
	return true;
}

/* Is there something to do right away? */
static bool
is_more(RaDatabase *db)
{
	ListCell   *lc;

	if (ra_main_lane->tick.state == RA_TICK_OPEN || ra_resume_is_urgent() ||
		pg_atomic_read_u64(&db->drain_requested) > drained)
		return true;
	foreach(lc, ra_side_lanes)
	{
		if (is_due(lfirst(lc)))
			return true;
	}
	return false;
}

/* Is there something to do later, which no latch will announce? */
bool
ra_batch_waiting(void)
{
	return ra_progress.dirty || ra_side_lanes != NIL || ra_resume_waiting();
}

/* Write statistics and progress; empty what the queue no longer needs */
static void
flush(RaLane *lane, const RaXidSet *reached, bool gone, bool durable, bool rules)
{
	ra_statistics_write(ra_streams, rules);
	ra_lanes_store(lane, reached, gone);
	if (lane->kind == RA_LANE_MAIN && ra_side_lanes == NIL && ra_my_share == 0 &&
		lane->tick.end == lane->tick.nitems)
		ra_queue_rotate(reader, ra_queue_rotation_due(reader) ? ra_shares_reached(reached) : NULL);

	/* progress without alerts can be repeated, so nobody waits for the disk */
	if (!durable)
		(void) set_config_option("synchronous_commit", "off", PGC_USERSET, PGC_S_SESSION,
								 GUC_ACTION_LOCAL, true, 0, false);
}

/*
 * Answer the drain() calls that the main lane has completed, unless side lanes have events left.
 * The main lane skips the timers of their streams, so after the last of them it completes these
 * calls once more.
 */
static void
answer_drain(RaDatabase *db)
{
	pg_atomic_uint64 *done = &db->shares[ra_my_share].drain_done;

	if (had_side_lanes && ra_side_lanes == NIL)
		drained = Min(drained, pg_atomic_read_u64(done));
	had_side_lanes = ra_side_lanes != NIL;
	if (ra_side_lanes == NIL && drained > pg_atomic_read_u64(done))
	{
		pg_atomic_write_u64(done, drained);
		ConditionVariableBroadcast(&db->drain_cv);
	}
}

/* Is what has held up the lane's stream over?  If not, it is looked at again soon. */
static bool
may_go_on(RaLane *lane)
{
	int			pause = lane->kind == RA_LANE_LARGE ? HELD_RETRY_MS : MIN_RETRY_MS;

	/*
	 * A large transaction that was interrupted is looked up even if others come first, since the
	 * stream's windows have a part of its rows.
	 */
	if ((lane->kind != RA_LANE_LARGE || is_its_turn(lane) || ra_lane_interrupted(lane)) &&
		ready_stream(lane, lane->stream_id) != NULL)
		return true;
	if (lane->denied)
		pause = DENIED_RETRY_MS;
	lane->retry_at = TimestampTzPlusMilliseconds(GetCurrentTimestamp(), pause);
	return false;
}

/*
 * Is the large transaction next?  If its stream was held up, what was committed in the meantime is
 * processed in the order of transactions, as it would have been.
 */
static bool
is_its_turn(const RaLane *lane)
{
	const RaLane *held = ra_lane_of(lane->stream_id);

	return held == NULL || held->behind == lane->xid;
}

/*
 * The stream, if its events can be processed now in this lane.  Else NULL, and from now on the
 * stream has a lane of its own, which says why.
 */
static RaStream *
ready_stream(const RaLane *lane, int32 stream_id)
{
	RaStream   *stream = ra_stream(stream_id);
	RaLane	   *held;
	RaLane	   *large;
	RaDenial	denial;

	if (stream != NULL && stream->ready_in == ra_batch_number)
		return stream;
	held = ra_lane_of(stream_id);
	if (stream == NULL)
	{
		put_aside(stream_id, ra_stream_obstacle(stream_id));
		return NULL;
	}
	large = ra_side_lanes != NIL ? ra_lane_active(stream_id) : NULL;
	if (large != NULL && large != lane && ra_lane_interrupted(large))
	{
		put_aside(stream_id, "a large transaction has to be looked up again");
		return NULL;
	}

	if (stream->rs != NULL && !stream->rs->broken && is_denied(stream, held, &denial))
	{
		deny(ra_lane_hold(stream_id), stream, &denial);
		return NULL;
	}
	if (held != NULL && held->denied)
	{
		held->denied = false;
		ra_lanes_moved();
	}
	if (stream->rs != NULL)
		ra_placement_begin(&stream->rs->fs, RA_FOR_OWN_ROW);
	if (stream->rs != NULL && ra_has_shared(&stream->rs->fs))
		ra_send_changes_hook(stream_id);
	stream->ready_in = ra_batch_number;
	return stream;
}

/* Have the stream wait in a lane of its own.  The reason must have no values of events. */
static void
put_aside(int32 stream_id, const char *reason)
{
	RaLane	   *held = ra_lane_hold(stream_id);

	if (!held->denied && ra_lane_explain(held, reason, reason))
		ra_note_progress();		/* for stat_streams and protection */
}

/*
 * Does the owner of the table lack a right to read it?  Where there are features, a window has to
 * be read sooner or later, so nobody waits for that to fail.  What has failed is tried.
 */
static bool
is_denied(RaStream *stream, const RaLane *held, RaDenial *denial)
{
	int32		outer = ra_at_stream;
	bool		result;

	ra_at_stream = stream->stream_id;
	if (held != NULL && held->denied)
		result = ra_owner_denied(&stream->rs->fs, denial);
	else
		result = stream->rs->fs.nentities > 0 && ra_owner_lacks(&stream->rs->fs, denial);
	ra_at_stream = outer;
	return result;
}

/* The stream waits until he has it, which is no event's fault */
static void
deny(RaLane *lane, const RaStream *stream, const RaDenial *denial)
{
	bool		news = ra_lane_explain(lane, psprintf("the owner of its table may not read it: %s",
													  denial->reason), "");

	if (news || !lane->denied)
	{
		lane->denied = true;
		ra_lanes_moved();
		ra_note_progress();		/* stat_streams tells it */
		ereport(WARNING,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("events of stream \"%s\" wait: %s", stream->rs->fs.name, lane->reason),
				 denial->remedy != NULL ? errhint("%s", denial->remedy) : 0));
	}
}

/* Adjust the event that was just taken to what the rest of its large transaction does to the row */
static void
apply_net_effect(RaLane *lane, RaStream *stream, const RaQueueEvent *queued, Snapshot snapshot)
{
	RaBatchEvent *event = &stream->feed.events[stream->feed.nevents - 1];
	RaQueueItem image;
	RaQueueEvent other;

	switch (ra_net_effect(lane->effects, queued->arrived, &image))
	{
		case RA_NET_KEEP:
			break;
		case RA_NET_VOID:
			event->usable = event->score = event->arrived = false;
			break;
		case RA_NET_REPLACED:
			ra_queue_fetch(reader, &image, &other);
			ra_events_reinsert(stream, &other);
			break;
		case RA_NET_IMAGE:
			ra_queue_fetch(reader, &image, &other);
			ra_events_replace(stream, &other, snapshot);
			break;
	}
}

/* The lane's batch; returns how many alerts it made or folded */
static int
process_batch(RaLane *lane, Snapshot snapshot)
{
	RaTick	   *tick = &lane->tick;
	HASH_SEQ_STATUS seq;
	RaStream   *stream;
	int			alerts = 0;
	uint64		unreached = ra_tick_unreached_from(lane);

	ra_batch_forget_events();
	for (uint64 i = tick->next; i < tick->end; i++)
	{
		RaQueueEvent queued;

		ra_queue_fetch(reader, &tick->items[i], &queued);
		if (lane->kind == RA_LANE_MAIN && ra_side_lanes != NIL &&
			ra_lane_of(queued.stream_id) != NULL)
			continue;
		stream = ready_stream(lane, queued.stream_id);

		/* the main lane leaves the event to a new side lane; a side lane must repeat its batch */
		if (stream == NULL && lane->kind == RA_LANE_MAIN)
			continue;
		if (stream == NULL)
		{
			ra_at_stream = queued.stream_id;
			ereport(ERROR, (errcode(ERRCODE_LOCK_NOT_AVAILABLE),
							errmsg("%s", ra_lane_of(queued.stream_id)->reason)));
		}

		/* record a savepoint beyond the new position, or its rows would look unprocessed */
		if (queued.subxid != queued.xid && queued.subxid >= unreached)
			ra_savepoint_record(&queued);

		/*
		 * An event beyond the position that this batch stores may be processed again.  Buckets
		 * would count it twice, so they must be marked stale instead of being adjusted.
		 */
		if (lane->effects != NULL)
			stream->feed.settled |= ra_net_effects_any(lane->effects) ||
				queued.arrived > ra_tick_through(lane);
		else
			stream->feed.settled |= lane->kind != RA_LANE_LARGE && tick->end < tick->sorted;

		/* the notice of capture/later_changes.c is a transaction's last event, in another batch */
		if ((lane->kind == RA_LANE_LARGE || tick->end < tick->sorted) && stream->rs != NULL)
			stream->feed.inputs_changed |= ra_reads_other_tables(stream->rs);
		if (lane->skip != 0 && queued.arrived == lane->skip)
		{
			stream->batch.processed++;
			stream->batch.skipped++;
			ra_note_skip(stream, lane->reason, lane->plain);
			/* the windows lack it */
			ra_overtaken_all(&stream->order, queued.arrived);
			if (stream->rs)
				ra_apply_forget(&stream->feed);
			continue;
		}

		ra_at_stream = queued.stream_id;
		ra_events_take(stream, &queued, snapshot);
		if (lane->effects != NULL && stream->feed.nevents > 0)
			apply_net_effect(lane, stream, &queued, snapshot);
		ra_at_stream = 0;
	}

	ra_streams_remember();
	ra_scoring_begin();
	hash_seq_init(&seq, ra_streams);
	while ((stream = hash_seq_search(&seq)) != NULL)
	{
		if (stream->feed.nevents == 0)
			continue;
		ra_at_stream = stream->stream_id;
		alerts += ra_score_stream(stream, snapshot, ra_tick_skip(lane, stream->stream_id));
		ra_at_stream = 0;
	}
	ra_scoring_end();
	return alerts;
}

/* Is the error one of the server or the network, which no event can have caused? */
static bool
servers_fault(int sqlerrcode)
{
	return ra_is_interruption(sqlerrcode) ||
		ERRCODE_TO_CATEGORY(sqlerrcode) == ERRCODE_CONNECTION_EXCEPTION;
}

/* The former comes of temp_file_limit */
static bool
lacks_file_space(int sqlerrcode)
{
	return sqlerrcode == ERRCODE_CONFIGURATION_LIMIT_EXCEEDED || sqlerrcode == ERRCODE_DISK_FULL;
}

/*
 * Handle an error that has ended the transaction.  Returns true if the stream has a lane of its own
 * now, and the others can go on at once.  Otherwise the caller reports the error, and pauses.
 */
static bool
handle_failure(MemoryContext cxt, RaLane *lane)
{
	int32		stream_id = ra_at_stream;
	bool		by_timer = in_timers;
	char	   *expression = NULL;
	ErrorData  *error;

	ra_budget_end();
	ra_at_stream = 0;
	in_timers = false;
	LockTimeout = 0;
	ra_queue_reader_reset(reader);
	lane->tick.old = true;		/* the next try has another snapshot */
	if (ra_streams)
		ra_streams_undo();
	ra_timers_undo(stream_id == 0);

	/*
	 * More locks than there is room for, or too large a value, may be the stream's own trouble.  A
	 * large transaction's temporary files are its own in any case.
	 */
	if (lane->kind == RA_LANE_LARGE && lacks_file_space(geterrcode()))
		stream_id = lane->stream_id;
	else if (stream_id == 0 ||
			 (servers_fault(geterrcode()) && geterrcode() != ERRCODE_OUT_OF_MEMORY &&
			  ra_postponed_expression() == NULL))
	{
		if (lane->kind == RA_LANE_LARGE)
			ra_tick_forget(lane);
		return false;
	}

	MemoryContextSwitchTo(cxt);
	error = CopyErrorData();
	FlushErrorState();
	if (ra_postponed_expression() != NULL)
		expression = pstrdup(ra_postponed_expression());
	AbortOutOfAnyTransaction();
	MemoryContextSwitchTo(cxt);
	if (by_timer && lane->kind == RA_LANE_MAIN)
		ra_lane_hold(stream_id)->timer_failed_in = tick_number;
	if (lane->kind == RA_LANE_MAIN || lane->stream_id != stream_id ||
		(error->sqlerrcode == ERRCODE_INSUFFICIENT_PRIVILEGE && expression == NULL))
		hold_up(ra_lane_hold(stream_id), error, expression);
	else
		hold_up(lane, error, expression);
	if (lane->kind == RA_LANE_LARGE)
		ra_tick_forget(lane);	/* its net effects are read once */
	FreeErrorData(error);
	if (expression != NULL)
		pfree(expression);
	return true;
}

/*
 * Have a side lane try again later.  "expression" names the rule or feature that could not be
 * evaluated, or is NULL.  Only if an event's data may be the cause does the lane go on event by
 * event, and at last skip the one that fails.
 */
static void
hold_up(RaLane *lane, const ErrorData *error, const char *expression)
{
	const RaTick *tick = &lane->tick;
	int			code = error->sqlerrcode;
	bool		locked = code == ERRCODE_LOCK_NOT_AVAILABLE;
	bool		denied = code == ERRCODE_INSUFFICIENT_PRIVILEGE && expression == NULL;
	MemoryContext caller = MemoryContextSwitchTo(ra_batch_cxt);
	const char *prefix = expression != NULL ? psprintf("%s: ", expression) : "";
	bool		news = ra_lane_explain(lane, psprintf("%s%s", prefix, error->message),
									   psprintf("%s%s", prefix, ra_plain_error(code)));
	int			pause = Min(MIN_RETRY_MS << Min(lane->retries, 10), MAX_RETRY_MS);

	MemoryContextSwitchTo(caller);
	lane->retries++;
	ra_note_progress();

	/* after the first denial, the next attempt may find out what is missing, and report that */
	if (!locked && !(denied && lane->denials == 0))
		ereport(news || (denied && lane->denials == 1) ? WARNING : DEBUG1,
				(errmsg("events of stream %d wait: %s", lane->stream_id, lane->reason),
				 errhint("SELECT * FROM risk_alert.check_setup()")));
	if (ERRCODE_TO_CATEGORY(code) == ERRCODE_INSUFFICIENT_RESOURCES && expression == NULL)
		pause = SHORTAGE_RETRY_MS;
	else if (denied)
	{
		pause = Min(MIN_RETRY_MS << Min(2 * lane->denials, 10), SHORTAGE_RETRY_MS);
		lane->denied = true;
		lane->denials++;
		ra_lanes_moved();
	}
	else if (expression == NULL && ra_error_kind(error) != RA_ERROR_NOT_NOW)
	{
		lane->failures++;
		if (lane->failures == FAILURES_TO_SINGLE && tick->end > tick->next)
			lane->single_through = Max(lane->single_through, tick->items[tick->end - 1].arrived);
		if (lane->failures >= FAILURES_TO_SKIP && tick->end - tick->next == 1)
			lane->skip = tick->items[tick->next].arrived;
	}
	lane->retry_at = TimestampTzPlusMilliseconds(GetCurrentTimestamp(), pause);
}
