/*
 * replay.c
 *	  Scores a stream's stored history again.
 *
 * Stored rows are read in event-time order (stored_rows.c).  Each row is scored as the worker does
 * it: against the events that had arrived before it (as_of.c), and with the clock and the lists of
 * its arrival (timeline.c).  It then enters its entities' windows, which are kept until all their
 * events have expired.  Refused rows enter the windows of features that count them, and are not
 * scored.
 *
 * Only the features that the question needs are computed (needed.c).  Rows are taken in small
 * groups, whose windows are prefetched together; waiting for memory would otherwise take as long as
 * all other work.  A parallel worker may maintain some of the windows (parallel.c).  If a rule
 * fails meanwhile, the replay starts again without the worker, and reports no event twice.
 *
 * Reading rows in arrival order would be simpler.  But windows would have to keep everything that a
 * late row might need, and the arrival of some rows is unknown.
 *
 * To fill the windows, reading starts one longest window before the first scored event.  With a
 * screen, it may also go on after the last one, to find the later events that the screen has seen.
 *
 * Whether a payment was a fraud becomes known days later, but the stored row already says so, and
 * features that count frauds would see the future.  Such a "late" column therefore has its default
 * value until the label delay has passed.  The event is then replaced in its windows, as after an
 * UPDATE.
 *
 * screen() scores a row before it fills in the score and the decision.  If rules or features read
 * those columns, the row is scored without them, as it was live.  The worker then scores the stored
 * row as well, so that result is used if it raises an alert with a worse result.
 */
#include "postgres.h"

#include "access/xact.h"
#include "catalog/pg_type.h"
#include "common/hashfn.h"
#include "executor/executor.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"

#include "backtest/order/as_of.h"
#include "backtest/doubts.h"
#include "backtest/memory_limit.h"
#include "backtest/needed.h"
#include "backtest/parallel.h"
#include "backtest/progress.h"
#include "backtest/recorded.h"
#include "backtest/replay.h"
#include "backtest/screened.h"
#include "backtest/sources.h"
#include "backtest/order/replayed_rows.h"
#include "backtest/order/stored_rows.h"
#include "capture/xidset.h"
#include "features/equal_times.h"
#include "features/eval/identity.h"
#include "features/eval/trial.h"
#include "features/hops.h"
#include "features/load/owner.h"
#include "features/load/rebuild.h"
#include "features/load/refused_rows.h"
#include "features/load/table_rows.h"
#include "features/look.h"
#include "features/reference/query.h"
#include "features/spread/placement.h"
#include "guc.h"
#include "rules/list/list.h"
#include "rules/list/list_at.h"
#include "rules/score/waited.h"

/* Number of rows scored in one trial, and of corrections freed at a time */
#define PORTION 1000

/* A pending change of a row's late columns, from their defaults to the stored values */
typedef struct Correction
{
	RaRow		before;
	RaRow		after;
	MemoryContext cxt;			/* shared by all corrections of one portion */
} Correction;

/* The recipient of the results.  It outlives a parallel replay that fails. */
typedef struct Recipient
{
	RaReplayed	then;
	RaReplayed	now;
	void	   *arg;
	int64		delivered;		/* events for which "now" has been called */
	bool		resumable;		/* if an error occurs now, a serial replay may take over */
} Recipient;

typedef struct Replay
{
	const RaHistory *history;
	RaFeatureSet *fs;
	RaNeeded	needed;			/* the features that are computed */
	int64		span;			/* length of the longest window */
	int64		first;			/* event time from which rows are read */
	RaStreamStart start;
	RaArrivals *arrivals;		/* NULL if arrival order is ignored */
	RaTimeline *timeline;		/* NULL if the time of arrival is ignored or does not matter */
	RaTimeline *wait_timeline;	/* the same for rules that wait, which always need it */
	int64		overdue;		/* events that arrived after a wait of theirs had passed */
	int64		over_budget;	/* evaluations for which a search of hops() gave up */
	RaThen	   *past;			/* all windows */
	RaSourceWindows *sources;	/* those of other streams */
	RaPrivateWindows *ahead;	/* those of rules that wait */
	RaStoredRows *rows;
	RaRefusedReader *reader;	/* of refused rows; NULL: no feature counts them */
	const RaRow *refused;		/* next refused row, or NULL */
	RaFeatureResult *results;
	RaHidden	outputs;		/* used columns that screen() fills in */
	AttrNumber	serial;			/* a key column that may grow with arrival, or 0 */
	bool		has_sequence;	/* that column takes its values from a sequence */
	RaDoubts	doubts;
	RaScreened *screened;		/* NULL if no screen can cause doubts */
	RaRecorded *recorded;		/* live results; NULL if they are not compared */

	/* the current group of rows */
	RaRow		group[RA_THEN_GROUP];
	RaEntityId *group_ids;		/* by row and entity; not present for a computed entity */

	/* the current row */
	const RaStoredRow *stored;
	int			member;			/* its index in the group */
	int64		time;			/* its event time */

	/* set by prepare_windows() */
	RaEntityId *ids;			/* by entity */
	RaValue   **measures;		/* likewise; NULL if a number is too large, or none is needed */
	RaValue   **measures_room;	/* what "measures" points to */
	uint64		row_serial;		/* while fs->row_serial equals this, the row is in fs->row */

	RaEntityId *lookups;		/* set by compute_features() */

	/* for row_as_of() */
	RaReplayedRows *seen;		/* stored and refused ones; NULL if there are no windows */
	int64		seen_span;		/* how long they are needed */

	List	   *corrections;	/* in order of time */
	int			ncorrected;		/* number of corrections already applied */
	MemoryContext list_cxt;		/* of the list */
	MemoryContext corrections_cxt;	/* for corrections from the current portion */

	RaScore		score;
	pg_atomic_uint64 *read;		/* progress counter: rows read */
	Recipient  *recipient;		/* NULL in a parallel worker */
	RaParallel *parallel;		/* NULL in a serial replay */
	uint64		checksum;		/* of the rows so far; the same in the leader and the worker */
} Replay;

static bool try_parallel(const RaHistory *history, Recipient *recipient);
static void run_replay(const RaHistory *history, Recipient *recipient, bool parallel);
static void begin_replay(Replay *replay, const RaHistory *history);
static void begin_scoring(Replay *replay);
static void open_rows(Replay *replay, int64 end);
static void replay_rows(Replay *replay);
static void finish_scoring(Replay *replay);
static void begin_windows(Replay *replay);
static void begin_seen(Replay *replay);
static AttrNumber find_serial(const RaFeatureSet *fs);
static void next_refused(Replay *replay);
static void score_portion(Replay *replay, const RaStoredRow *rows, Size n, MemoryContext row_cxt);
static void begin_group(Replay *replay, const RaStoredRow *rows, int n);
static void add_to_checksum(Replay *replay, const RaRow *row, uint64 number, bool certain);
static void replay_row(Replay *replay);
static void replay_row_for_leader(Replay *replay);
static void set_moment(Replay *replay);
static void store_others(Replay *replay, bool known);
static void add_refused(Replay *replay, int64 time);
static void check_refused(Replay *replay);
static RaRow *row_at_the_time(Replay *replay, const RaRow *row);
static void apply_corrections(Replay *replay, int64 until);
static void forget_corrections(Replay *replay);
static void score_row(Replay *replay, const RaRow *row, const RaRow *now);
static void deliver(Replay *replay, const RaRow *row);
static void score_waits(Replay *replay, const RaRow *row);
static int64 shortest_wait(const RaRuleSet *rs);
static bool is_overdue(const Replay *replay);
static void report_overdue(int64 events);
static void report_over_budget(int64 times);
static void evaluate_row(Replay *replay, const RaRow *row);
static void compute_features(Replay *replay, const RaRow *row);
static void prepare_windows(Replay *replay, const RaRow *row);
static bool needs_measures(const Replay *replay, int entity);
static void add_row(Replay *replay, const RaRow *row);
static void note_doubt(Replay *replay, const RaRow *row, RaOrderDoubt doubt);
static int64 serial_of(const Replay *replay, const RaRow *row);
static void note_seen(Replay *replay, const RaRow *row, uint64 number);
static const RaRow *row_as_of(const RaWindowAccess *look, const RaTableRows *rows,
							  const RaRow *other);
static const RaRow *hide_label(const Replay *replay, const RaRow *row);
static void read_again(const RaArrival *arrival, int entity, RaEvent *event, void *arg);
static void begin_nested(RaWindowAccess *look, int feature);
static RaWindow *find_window(RaFeatureSet *fs, const RaWindowAccess *look, int lookup,
							 int64 needed);

static const RaWindowMethods methods = {
	.load = find_window,
	.visible = row_as_of,
	.begin_nested = begin_nested
};


void
ra_replay(const RaHistory *history, RaReplayed then, RaReplayed now, void *arg)
{
	Recipient	recipient = {then, now, arg};
	int			level = ra_settings_enter_scoring();

	ra_owner_check(&history->rs->fs);
	if (!ra_parallel_is_possible(history) || !try_parallel(history, &recipient))
		run_replay(history, &recipient, false);
	ra_settings_leave(level);
}

/* Replay with a parallel worker if there is one.  Returns false if a serial replay must follow. */
static bool
try_parallel(const RaHistory *history, Recipient *recipient)
{
	volatile bool done = false;
	RaTrial		trial;

	ra_trial_begin(&trial);
	PG_TRY();
	{
		run_replay(history, recipient, true);
		ra_trial_end(&trial);
		done = true;
	}
	PG_CATCH();
	{
		int			code;
		const char *message;

		/* a single process would need even more memory */
		if (!recipient->resumable || geterrcode() == ERRCODE_CONFIGURATION_LIMIT_EXCEEDED)
			ra_trial_abandon(&trial);
		message = ra_trial_caught(&trial, &code);
		ereport(DEBUG1,
				(errmsg_internal("the backtest starts again without a parallel worker"),
				 errdetail_log("%s", message)));
	}
	PG_END_TRY();
	return done;
}

/* Replay and score all rows, and raise the warnings */
static void
run_replay(const RaHistory *history, Recipient *recipient, bool parallel)
{
	Replay		replay = {.recipient = recipient};
	double		expected;

	ra_lists_forget_past();
	SPI_connect();
	ra_references_begin_replay();
	begin_replay(&replay, history);
	begin_scoring(&replay);
	open_rows(&replay, replay.screened != NULL ? ra_screened_end(replay.screened) : history->to);
	expected = ra_stored_rows_expected(replay.rows);
	replay.read = ra_progress_begin(replay.fs->stream_id, expected);
	PG_TRY();
	{
		recipient->resumable = parallel;
		if (parallel)
			replay.parallel = ra_parallel_begin(history, &replay.needed, expected);
		recipient->resumable = replay.parallel != NULL;
		replay.needed.share = replay.parallel != NULL ? RA_SHARE_LEADER : RA_SHARE_ALL;
		replay_rows(&replay);
		if (replay.parallel != NULL)
			ra_parallel_end(replay.parallel);
		recipient->resumable = false;
	}
	PG_FINALLY();
	{
		ra_progress_end(replay.read);
	}
	PG_END_TRY();
	finish_scoring(&replay);
	SPI_finish();
	ra_lists_forget_past();
}

void
ra_replay_for_leader(const RaHistory *history, RaParallel *leader)
{
	Replay		replay = {.parallel = leader};

	SPI_connect();
	begin_replay(&replay, history);
	replay.needed.share = RA_SHARE_WORKER;
	open_rows(&replay, history->to);
	replay_rows(&replay);
	if (replay.reader != NULL)
		ra_refused_rows_close(replay.reader);
	SPI_finish();
}

/* Prepare to maintain windows */
static void
begin_replay(Replay *replay, const RaHistory *history)
{
	RaFeatureSet *fs = &history->rs->fs;

	for (int i = 0; i < fs->nentities; i++)
		replay->span = Max(replay->span, fs->entities[i].max_span);
	replay->first = history->from < PG_INT64_MIN + replay->span ? PG_INT64_MIN :
		history->from - replay->span;
	replay->history = history;
	replay->fs = fs;
	replay->start = ra_stream_start(fs->stream_id);
	ra_placement_begin(fs, RA_FOR_HISTORY);
	if (ra_uses_arrivals(fs))
		replay->arrivals = ra_arrivals(fs->stream_id, fs->relid,
									   replay->start.restored ? PG_UINT64_MAX : replay->start.xid);
	begin_windows(replay);
	begin_seen(replay);
}

/* Prepare to evaluate rules, and to find the causes of warnings */
static void
begin_scoring(Replay *replay)
{
	const RaHistory *history = replay->history;
	RaFeatureSet *fs = replay->fs;

	if (replay->arrivals != NULL && history->inputs.by_time)
		replay->timeline = ra_timeline(replay->arrivals, fs->stream_id);
	if (replay->arrivals != NULL && history->waited != NULL && shortest_wait(history->rs) > 0)
		replay->wait_timeline = ra_timeline(replay->arrivals, fs->stream_id);
	replay->sources = ra_sources_begin(fs);
	replay->ahead = ra_private_windows(RA_PRIVATE_BYTES);
	replay->outputs = ra_hidden_by_screen(fs, history->inputs.columns);
	replay->serial = find_serial(fs);
	replay->has_sequence = replay->serial != 0 && ra_column_has_sequence(fs->relid, replay->serial);
	replay->list_cxt = CurrentMemoryContext;
	replay->score.fired = palloc(Max(history->rs->nrules, 1) * sizeof(int));
	ra_doubts_begin(&replay->doubts, history, replay->arrivals, replay->start, replay->first);
	replay->screened = ra_screened_begin(&replay->doubts, replay->serial);
	replay->recorded = ra_recorded_open(history, replay->arrivals, replay->start.restored);
}

/* Begin reading the stored and refused rows before "end" */
static void
open_rows(Replay *replay, int64 end)
{
	RaFeatureSet *fs = replay->fs;

	for (int i = 0; i < fs->nentities && replay->reader == NULL; i++)
	{
		if (fs->entities[i].counts != RA_COUNTS_STORED)
			replay->reader = ra_refused_rows_all(fs, replay->first, end);
	}
	if (replay->reader != NULL)
		next_refused(replay);
	replay->rows = ra_stored_rows_open(fs, replay->arrivals, replay->history->columns,
									   replay->first, end);
}

/* Replay all stored rows, and close their reader */
static void
replay_rows(Replay *replay)
{
	MemoryContext row_cxt = AllocSetContextCreate(CurrentMemoryContext, "risk_alert replayed row",
												  ALLOCSET_DEFAULT_SIZES);
	Size		n;

	do
	{
		const RaStoredRow *rows = ra_stored_rows_next(replay->rows, &n);

		for (Size i = 0; i < n; i += PORTION)
		{
			score_portion(replay, rows + i, Min(n - i, PORTION), row_cxt);
			ra_check_backtest_memory(CurrentMemoryContext, replay->fs->name);
		}
	} while (n > 0);
	ra_stored_rows_close(replay->rows);
}

/* Check the remaining refused rows, and raise the warnings */
static void
finish_scoring(Replay *replay)
{
	const RaHistory *history = replay->history;

	for (; replay->screened != NULL && replay->refused != NULL; next_refused(replay))
		check_refused(replay);
	if (replay->reader != NULL)
		ra_refused_rows_close(replay->reader);
	replay->doubts.differs = replay->recorded != NULL && ra_recorded_close(replay->recorded);
	replay->doubts.warned |= ra_sources_report(replay->sources, history->from, history->to);
	if (!ra_doubts_report(&replay->doubts) && replay->doubts.differs)
		ra_recorded_report(replay->recorded, replay->outputs.columns);
	if (replay->overdue > 0)
		report_overdue(replay->overdue);
	if (replay->over_budget > 0)
		report_over_budget(replay->over_budget);
}

/* Decide which features to compute, and allocate what that takes for each row */
static void
begin_windows(Replay *replay)
{
	const RaFeatureSet *fs = replay->fs;
	const Bitmapset *used = replay->history->all_features ?
		bms_add_range(NULL, 0, fs->nfeatures - 1) : replay->history->inputs.features;

	replay->needed = ra_needed(fs, used);
	replay->past = ra_then(fs, &replay->needed, read_again, replay);
	replay->results = ra_feature_results(fs);
	replay->group_ids = palloc0(fs->nentities * sizeof(RaEntityId) * RA_THEN_GROUP);
	replay->ids = palloc(fs->nentities * sizeof(RaEntityId));
	replay->lookups = palloc(fs->nlookups * sizeof(RaEntityId));
	replay->measures = palloc0(fs->nentities * sizeof(RaValue *));
	replay->measures_room = palloc(fs->nentities * sizeof(RaValue *));
	for (int i = 0; i < fs->nentities; i++)
		replay->measures_room[i] = palloc(fs->entities[i].spec.nmeasures * sizeof(RaValue));
}

/* Prepare for row_as_of() */
static void
begin_seen(Replay *replay)
{
	const RaFeatureSet *fs = replay->fs;

	for (const RaEntity *entity = fs->entities; entity < fs->entities + fs->nentities; entity++)
	{
		if (entity->spec.earliest == 0)
			replay->seen_span = Max(replay->seen_span, entity->max_span);
	}
	if (replay->seen_span > 0)
		replay->seen = ra_replayed_rows(replay->seen_span);
}

/* Return the key's last integer column, which may come from a sequence, or 0 if it has none */
static AttrNumber
find_serial(const RaFeatureSet *fs)
{
	AttrNumber	serial = 0;

	for (int k = 0; k < fs->key.n; k++)
	{
		Oid			type = getBaseType(fs->key.types[k]);

		if (type == INT4OID || type == INT8OID)
			serial = fs->key.attnos[k];
	}
	return serial;
}

static void
next_refused(Replay *replay)
{
	int			entity;

	replay->refused = ra_refused_rows_next(replay->reader, &entity);
}


/*
 * Scoring
 */

static void
score_portion(Replay *replay, const RaStoredRow *rows, Size n, MemoryContext row_cxt)
{
	MemoryContext caller = CurrentMemoryContext;
	RaTrial		trial;

	if (replay->recorded != NULL)
		ra_recorded_advance(replay->recorded, rows[n - 1].arrival.time);
	replay->corrections_cxt = NULL;
	ra_trial_begin(&trial);
	PG_TRY();
	{
		for (Size i = 0; i < n; i++)
		{
			CHECK_FOR_INTERRUPTS();
			MemoryContextReset(row_cxt);
			MemoryContextSwitchTo(row_cxt);
			replay->member = (int) (i % RA_THEN_GROUP);
			if (replay->member == 0)
				begin_group(replay, rows + i, (int) Min(n - i, RA_THEN_GROUP));
			replay->stored = &rows[i];
			add_to_checksum(replay, &replay->group[replay->member], rows[i].arrival.number,
							ra_arrival_is_certain(rows[i].kind));
			if (replay->needed.share == RA_SHARE_WORKER)
				replay_row_for_leader(replay);
			else
				replay_row(replay);
		}
	}
	PG_CATCH();
	{
		ra_lists_now();
		ra_trial_abandon(&trial);
	}
	PG_END_TRY();
	ra_lists_now();
	ra_trial_end(&trial);
	MemoryContextSwitchTo(caller);
}

/*
 * Identify the next n rows and their entities, and prefetch their windows.  A computed entity is
 * left to prepare_windows(), because its expression must see the row as it was at the time.
 */
static void
begin_group(Replay *replay, const RaStoredRow *rows, int n)
{
	const RaFeatureSet *fs = replay->fs;

	for (int r = 0; r < n; r++)
	{
		replay->group[r] = ra_stored_row(replay->rows, &rows[r]);
		for (int i = 0; i < fs->nentities; i++)
		{
			RaEntityId *id = &replay->group_ids[r * fs->nentities + i];

			if (fs->entities[i].columns.computed)
				continue;
			*id = ra_own_id(fs, &fs->entities[i], &replay->group[r], false);

			/* the leader checks the order of rows in all windows; the worker needs only its own */
			if (replay->needed.share == RA_SHARE_WORKER)
				id->present = id->present && ra_needed_here(&replay->needed, id->hash);
		}
	}
	ra_then_prefetch(replay->past, replay->group_ids, n);
}

/* Add a row to the checksum, with all that decides which windows it is in at a given time */
static void
add_to_checksum(Replay *replay, const RaRow *row, uint64 number, bool certain)
{
	replay->checksum = hash_combine64(hash_combine64(replay->checksum, row->key + certain), number);
}

/* Advance to the event time of the current row, score it if it is in the period, and add it */
static void
replay_row(Replay *replay)
{
	RaFeatureSet *fs = replay->fs;
	const RaStoredRow *stored = replay->stored;
	const RaRow *now = &replay->group[replay->member];
	const RaRow *row;

	pg_atomic_write_u64(replay->read, pg_atomic_read_u64(replay->read) + 1);
	replay->time = now->time;
	add_refused(replay, now->time);
	if (replay->screened != NULL)
		ra_screened_row(replay->screened, stored, now, serial_of(replay, now));
	if (now->time >= replay->history->to)
		return;
	ResetExprContext(fs->econtext);
	ra_then_at(replay->past, NULL, false);
	apply_corrections(replay, now->time);
	ra_then_at(replay->past, &stored->arrival, ra_arrival_is_certain(stored->kind));
	ra_doubts_row(&replay->doubts, &stored->arrival, stored->kind, replay->span);

	row = row_at_the_time(replay, now);
	if (now->time >= replay->history->from)
		score_row(replay, row, now);
	else
		prepare_windows(replay, row);
	add_row(replay, row);
	ra_then_forget(replay->past, now->time);
}

/* In a parallel worker: send the features of the current row, and add it to its windows */
static void
replay_row_for_leader(Replay *replay)
{
	const RaStoredRow *stored = replay->stored;
	const RaRow *row = &replay->group[replay->member];

	replay->time = row->time;
	add_refused(replay, row->time);
	ra_then_at(replay->past, &stored->arrival, ra_arrival_is_certain(stored->kind));
	prepare_windows(replay, row);
	if (row->time >= replay->history->from)
		compute_features(replay, row);
	for (int i = 0; i < replay->fs->nentities; i++)
	{
		if (replay->ids[i].present)
			ra_then_add(replay->past, i, replay->ids[i].hash,
						&(RaEvent) {row->time, row->key, replay->measures[i]}, false);
	}
	note_seen(replay, row, ra_arrival_is_certain(stored->kind) ? stored->arrival.number : 0);
	ra_then_forget(replay->past, row->time);
}

/* Set the clock and the lists to the moment at which the current row arrived */
static void
set_moment(Replay *replay)
{
	const RaStoredRow *stored = replay->stored;
	RaMoment	moment = {replay->time, replay->time, replay->time, replay->time, true};

	if (replay->timeline != NULL)
		moment = ra_timeline_moment(replay->timeline, &stored->arrival, stored->kind,
									&stored->inserter);
	else if (replay->arrivals == NULL && !ra_backtest_by_time)
	{
		/* rows of several nodes: this one may have arrived at any time since watch() */
		moment.earliest = Min(replay->time, replay->doubts.start.watched_at);
		moment.latest = Max(replay->time, GetCurrentStatementStartTimestamp());
		moment.unknown = true;
	}
	ra_clock_set(moment.clock);
	ra_lists_at(moment.lists);
	ra_lists_between(moment.earliest, moment.latest, moment.unknown);
	replay->doubts.scored++;
	replay->doubts.untimed += !moment.exact;
	replay->doubts.misleading |= moment.misleading;
}

/*
 * Store the extra, uncaptured columns in the slot.  Late columns get their defaults unless "known".
 */
static void
store_others(Replay *replay, bool known)
{
	const RaHidden *late = &replay->history->late;
	TupleTableSlot *slot = replay->fs->row;
	int			column = 0;
	int			attno = -1;

	while ((attno = bms_next_member(replay->history->columns, attno)) >= 0)
	{
		slot->tts_values[attno - 1] = ra_stored_row_extra(replay->rows, replay->stored, column++,
														  &slot->tts_isnull[attno - 1]);
		if (known || !bms_is_member(attno, late->columns))
			continue;
		slot->tts_values[attno - 1] = late->values[attno];
		slot->tts_isnull[attno - 1] = late->nulls[attno];
	}
}

/* Add the refused rows up to "time" to their windows */
static void
add_refused(Replay *replay, int64 time)
{
	RaFeatureSet *fs = replay->fs;

	while (replay->refused != NULL && replay->refused->time <= time)
	{
		const RaRow *row = replay->refused;
		RaArrival	arrival = {.time = row->time};
		TransactionId xmin = ra_refused_rows_xmin(replay->reader, &arrival.place);

		if (replay->arrivals != NULL)
			arrival.number = ra_arrival_of_refusal(replay->arrivals, &arrival.place, xmin);
		add_to_checksum(replay, row, arrival.number, true);
		ra_then_at(replay->past, &arrival, true);
		ResetExprContext(fs->econtext);
		for (int i = 0; i < fs->nentities; i++)
		{
			RaEntityId	id = ra_own_id(fs, &fs->entities[i], row, true);
			RaEvent		event = {row->time, row->key};
			RaValue		values[RA_MAX_MEASURES];

			if (!id.present)
				continue;
			(void) ra_then_as_of(replay->past, i, id.hash);
			ra_row_store(fs, row);
			if (ra_measure_row(fs, &fs->entities[i], values))
				event.values = values;
			ra_then_add(replay->past, i, id.hash, &event, true);
		}
		note_seen(replay, row, arrival.number);
		check_refused(replay);
		next_refused(replay);
	}
}

/* Pass the next refused row to screened.c, if it is known when it was recorded */
static void
check_refused(Replay *replay)
{
	RaArrivals *arrivals = replay->arrivals;
	ItemPointerData place;
	TransactionId xmin = ra_refused_rows_xmin(replay->reader, &place);

	CHECK_FOR_INTERRUPTS();
	if (replay->screened != NULL && ra_arrival_of_refusal(arrivals, &place, xmin) != 0)
		ra_screened_attempt(replay->screened, replay->refused,
							ra_arrival_position(arrivals, ra_widen_xid_at(xmin, arrivals->next)));
}

/* Return the row as it was at its event time.  If that differs from now, queue a correction. */
static RaRow *
row_at_the_time(Replay *replay, const RaRow *row)
{
	const RaFeatureSet *fs = replay->fs;
	RaRow	   *before = ra_hide(&replay->history->late, fs, row);
	MemoryContext caller;
	Correction *correction;

	if (before == NULL)
		return (RaRow *) row;

	if (replay->corrections_cxt == NULL)
		replay->corrections_cxt = AllocSetContextCreate(replay->list_cxt, "risk_alert corrections",
														ALLOCSET_SMALL_SIZES);
	caller = MemoryContextSwitchTo(replay->corrections_cxt);
	correction = palloc(sizeof(Correction));
	correction->cxt = replay->corrections_cxt;
	correction->before = ra_copy_row(fs, before);
	correction->after = ra_copy_row(fs, row);
	MemoryContextSwitchTo(replay->list_cxt);
	replay->corrections = lappend(replay->corrections, correction);
	MemoryContextSwitchTo(caller);
	return before;
}

/* Apply the corrections whose label delay has passed at "until", replacing their events */
static void
apply_corrections(Replay *replay, int64 until)
{
	RaFeatureSet *fs = replay->fs;

	while (replay->ncorrected < list_length(replay->corrections))
	{
		const Correction *next = list_nth(replay->corrections, replay->ncorrected);
		RaEntityId *ids;
		RaValue   **measures;

		if (next->after.time > until - replay->history->delay)
			break;
		ra_measure_entities(fs, &next->before, &ids, &measures);
		for (int i = 0; i < fs->nentities; i++)
		{
			if (!ids[i].present)
				continue;
			(void) ra_then_as_of(replay->past, i, ids[i].hash);
			ra_then_remove(replay->past, i, ids[i].hash, next->before.time, next->before.key);
		}
		ra_measure_entities(fs, &next->after, &ids, &measures);
		for (int i = 0; i < fs->nentities; i++)
		{
			if (ids[i].present)
				ra_then_add(replay->past, i, ids[i].hash,
							&(RaEvent) {next->after.time, next->after.key, measures[i]}, false);
		}
		replay->ncorrected++;
	}
	if (replay->ncorrected >= PORTION)
		forget_corrections(replay);
}

/* Free applied corrections, except those of the last one's portion, which may have pending ones */
static void
forget_corrections(Replay *replay)
{
	const Correction *latest = list_nth(replay->corrections, replay->ncorrected - 1);
	MemoryContext cxt = NULL;
	int			n = 0;

	for (; n < replay->ncorrected; n++)
	{
		const Correction *each = list_nth(replay->corrections, n);

		if (each->cxt == latest->cxt)
			break;
		if (cxt != NULL && cxt != each->cxt)
			MemoryContextDelete(cxt);
		cxt = each->cxt;
	}
	if (cxt != NULL)
		MemoryContextDelete(cxt);
	replay->corrections = list_delete_first_n(replay->corrections, n);
	replay->ncorrected -= n;
}

/*
 * Score a row and call the callbacks.  "now" is the same row with its present values.  Includes
 * prepare_windows().
 */
static void
score_row(Replay *replay, const RaRow *row, const RaRow *now)
{
	const RaRow *screened = ra_hide(&replay->outputs, replay->fs, row);

	set_moment(replay);
	replay->sources->arrival = ra_arrival_is_certain(replay->stored->kind) ?
		replay->stored->arrival.number : 0;
	evaluate_row(replay, row);
	if (screened != NULL)
	{
		RaScore		worker = ra_copy_score(&replay->score);

		evaluate_row(replay, screened);
		if (ra_worker_prevails(&worker, &replay->score))
			evaluate_row(replay, row);
	}
	if (replay->fs->hops != NULL)
		replay->over_budget += ra_hops_unknown(replay->fs, replay->fs->hops) >= 0;
	if (replay->recorded != NULL)
		ra_recorded_compare(replay->recorded, replay->stored, row, &replay->score);
	if (replay->recipient->then != NULL)
		replay->recipient->then(row, &replay->score, replay->recipient->arg);
	if (replay->fs->row_serial != replay->row_serial || screened != NULL ||
		replay->history->delay > 0)
		ra_row_store(replay->fs, now);
	if (replay->history->delay > 0)
		store_others(replay, true);
	deliver(replay, row);

	if (replay->history->waited != NULL)
		score_waits(replay, now);

	/* windows hold the row as it was stored */
	if (screened != NULL)
		prepare_windows(replay, row);
}

/* Call "now" for the current event, unless a parallel replay did so before it failed */
static void
deliver(Replay *replay, const RaRow *row)
{
	Recipient  *recipient = replay->recipient;

	if (replay->doubts.scored <= recipient->delivered)
		return;

	/* an error could leave the event partly counted */
	recipient->resumable = false;
	recipient->now(row, &replay->score, recipient->arg);
	recipient->delivered++;
	recipient->resumable = replay->parallel != NULL;
}

/*
 * Score the row with the rules whose wait has passed.  Their windows lie ahead of the replay, and
 * are read separately (features/load/private_windows.c).
 */
static void
score_waits(Replay *replay, const RaRow *row)
{
	RaRuleSet  *rs = replay->history->rs;
	RaWaited	how = {GetActiveSnapshot(), NULL, replay->sources, replay->ahead,
	replay->history->all_features};

	replay->overdue += is_overdue(replay);
	replay->sources->arrival = 0;
	for (int i = 0; i < rs->nwaits && row->time <= GetCurrentStatementStartTimestamp() - rs->waits[i];
		 i++)
	{
		ra_clock_set(row->time + rs->waits[i]);
		ra_lists_at(row->time + rs->waits[i]);
		ra_score_waited(rs, row, rs->waits[i], &how, &replay->score);
		replay->over_budget += ra_hops_unknown(replay->fs, replay->fs->hops) >= 0;
		store_others(replay, true);
		replay->history->waited(row, &replay->score, replay->recipient->arg);
	}
}

/* Return the shortest wait of a rule that reads features, or 0 if there is none */
static int64
shortest_wait(const RaRuleSet *rs)
{
	int64		shortest = 0;

	for (const RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
	{
		if (rule->wait > 0 && !bms_is_empty(rule->features) &&
			(shortest == 0 || rule->wait < shortest))
			shortest = rule->wait;
	}
	return shortest;
}

/* Is it certain that the current row arrived after that wait had passed? */
static bool
is_overdue(const Replay *replay)
{
	const RaStoredRow *stored = replay->stored;
	RaMoment	moment;

	if (replay->wait_timeline == NULL || !ra_arrival_is_certain(stored->kind))
		return false;
	moment = ra_timeline_moment(replay->wait_timeline, &stored->arrival, stored->kind,
								&stored->inserter);
	return moment.earliest - shortest_wait(replay->history->rs) > replay->time;
}

static void
report_overdue(int64 events)
{
	ereport(WARNING,
			(errmsg_plural("%lld event arrived after its wait had passed",
						   "%lld events arrived after their wait had passed",
						   (unsigned long) events, (long long) events),
			 errdetail("Live, rules that wait were evaluated at once, perhaps before the following "
					   "rows had arrived. The backtest counts those rows."),
			 errhint("Load a backlog in one transaction, or choose a wait that also covers the "
					 "delay of the rows.")));
}

static void
report_over_budget(int64 times)
{
	ereport(WARNING,
			(errmsg_plural("hops() exceeded its budget %lld time",
						   "hops() exceeded its budget %lld times",
						   (unsigned long) times, (long long) times),
			 errdetail("For these events the feature is -1, and the rules that read it failed."),
			 errhint(RA_HOPS_BUDGET_HINT)));
}

/* Compute the row's features and evaluate the rules.  The row is left in the rule set's slot. */
static void
evaluate_row(Replay *replay, const RaRow *row)
{
	prepare_windows(replay, row);
	compute_features(replay, row);
	ra_score_rules(replay->history->rs, &replay->score);
}

/* After prepare_windows(): store the row and its needed features in the rule set's slots */
static void
compute_features(Replay *replay, const RaRow *row)
{
	RaFeatureSet *fs = replay->fs;
	RaEntityId *lookups = replay->lookups;
	bool		in_worker = replay->needed.share == RA_SHARE_WORKER;
	RaWindowAccess look = {
		.methods = &methods,
		.arg = replay,
		.row = row,
		.ids = replay->ids,
		.lookups = lookups,
		.measures = replay->measures,
		.snapshot = GetActiveSnapshot(),
		.sources = replay->sources,
		.only = replay->needed.features
	};

	for (int l = 0; l < fs->nlookups; l++)
	{
		const RaLookup *lookup = &fs->lookups[l];

		lookups[l] = ra_look_lookup_id(fs, &look, l);
		if (lookups[l].present && !ra_then_as_of(replay->past, lookup->entity, lookups[l].hash))
			replay->doubts.first_seen = true;
	}
	if (fs->row_serial != replay->row_serial)
		ra_row_store(fs, row);
	store_others(replay, false);
	ExecClearTuple(fs->values);
	memset(fs->values->tts_isnull, true, fs->nfeatures * sizeof(bool));
	for (int l = 0; l < fs->nlookups; l++)
	{
		/* an event without this entity has no window, and the leader computes that case */
		bool		here = lookups[l].present ? ra_needed_here(&replay->needed, lookups[l].hash) :
			!in_worker;

		if (!replay->needed.lookups[l])
			continue;
		if (here)
			ra_lookup_compute(fs, &look, l, replay->results);
		if (here && in_worker)
			ra_parallel_send(replay->parallel, replay->checksum, l);
		else if (!here && !in_worker)
			ra_parallel_receive(replay->parallel, replay->checksum, l);
	}
	ExecStoreVirtualTuple(fs->values);
}

/* Find the row's entities and measures, and bring its own windows to the moment of its arrival */
static void
prepare_windows(Replay *replay, const RaRow *row)
{
	RaFeatureSet *fs = replay->fs;
	bool		unchanged = row == &replay->group[replay->member];

	ResetExprContext(fs->econtext);
	ra_row_store(fs, row);
	replay->row_serial = fs->row_serial;
	for (int i = 0; i < fs->nentities; i++)
	{
		RaEntity   *entity = &fs->entities[i];
		RaValue    *values = replay->measures_room[i];

		if (unchanged && !entity->columns.computed)
			replay->ids[i] = replay->group_ids[replay->member * fs->nentities + i];
		else
			replay->ids[i] = ra_own_id(fs, entity, row, false);
		replay->measures[i] =
			needs_measures(replay, i) && ra_measure_row(fs, entity, values) ? values : NULL;
	}

	/* this may read other rows into the slot */
	for (int i = 0; i < fs->nentities; i++)
	{
		if (replay->ids[i].present)
			(void) ra_then_as_of(replay->past, i, replay->ids[i].hash);
	}
}

/* Does this process need the current row's measures for an entity? */
static bool
needs_measures(const Replay *replay, int entity)
{
	const RaNeeded *needed = &replay->needed;
	const RaEntityId *id = &replay->ids[entity];

	return needed->entities[entity] &&
		(needed->share == RA_SHARE_ALL || needed->foreign[entity] ||
		 (id->present && ra_needed_here(needed, id->hash)));
}

/* Add the current row to its windows, and note if its place in any that it uses is in doubt */
static void
add_row(Replay *replay, const RaRow *row)
{
	const RaFeatureSet *fs = replay->fs;
	const RaEntityId *ids = replay->ids;
	const RaStoredRow *stored = replay->stored;
	bool		scored = row->time >= replay->history->from;
	RaOrderedRow ordered = {
		.kind = stored->kind,
		.inserter = &stored->inserter,
		.lost = ra_doubts_lost_arrival(&replay->doubts, &stored->arrival, stored->kind),
		.clustered = replay->arrivals != NULL &&
		stored->arrival.number < replay->arrivals->tables[stored->arrival.table].clustered,
		.serial = serial_of(replay, row),
		.has_sequence = replay->has_sequence
	};

	for (int i = 0; i < fs->nentities; i++)
	{
		RaOrderDoubt doubt;

		if (!ids[i].present)
			continue;
		ra_then_add(replay->past, i, ids[i].hash,
					&(RaEvent) {row->time, row->key, replay->measures[i]}, false);
		doubt = ra_then_check_added(replay->past, i, ids[i].hash, &ordered);
		if (scored)
			note_doubt(replay, row, doubt);
	}
	for (int l = 0; scored && replay->arrivals != NULL && l < fs->nlookups; l++)
	{
		const RaLookup *lookup = &fs->lookups[l];
		const RaEntityId *own = &ids[lookup->entity];
		RaEntityId	id = lookup->own ? *own : ra_entity_id(fs, &lookup->columns, row);

		if (id.present && (!own->present || memcmp(&id.hash, &own->hash, sizeof(id.hash)) != 0))
			note_doubt(replay, row,
					   ra_then_check_read(replay->past, lookup->entity, id.hash, &ordered));
	}
	note_seen(replay, row, ra_arrival_is_certain(stored->kind) ? stored->arrival.number : 0);
}

static void
note_doubt(Replay *replay, const RaRow *row, RaOrderDoubt doubt)
{
	if (doubt.blame >= 0)
		replay->doubts.unordered[doubt.blame] = true;
	if (doubt.overlaps)
		ra_doubts_overlap(&replay->doubts, row, doubt.prepared);
}

/* Return RaOrderedRow.serial */
static int64
serial_of(const Replay *replay, const RaRow *row)
{
	const RaFeatureSet *fs = replay->fs;
	bool		isnull = true;
	Datum		value = replay->serial ? ra_row_value(fs, row, replay->serial, &isnull) : (Datum) 0;

	if (isnull)
		return -(int64) pg_atomic_read_u64(replay->read);
	if (TupleDescAttr(fs->row->tts_tupleDescriptor, replay->serial - 1)->attlen == sizeof(int32))
		return DatumGetInt32(value);
	return DatumGetInt64(value);
}


/*
 * Rows that are read again
 */

/* Remember a replayed row and the number of its arrival, until it has left all windows */
static void
note_seen(Replay *replay, const RaRow *row, uint64 number)
{
	if (replay->seen != NULL)
		ra_replayed_rows_add(replay->seen, row, number);
}

/*
 * Restrict the table's rows to those that a window would hold.  They are read for hops(), and if
 * numbers are too large for a window.
 */
static const RaRow *
row_as_of(const RaWindowAccess *look, const RaTableRows *rows, const RaRow *other)
{
	const Replay *replay = look->arg;
	uint64		number = replay->stored->arrival.number;
	uint64		arrived;

	/* only first_seen reaches back so far */
	if (other->time <= replay->time - replay->seen_span)
		return other;
	if (replay->seen == NULL || !ra_replayed_rows_find(replay->seen, other, &arrived) ||
		(number != 0 && arrived > number))
		return NULL;
	return hide_label(replay, other);
}

/* Return an earlier row without its late columns, if the label delay has not passed yet */
static const RaRow *
hide_label(const Replay *replay, const RaRow *row)
{
	const RaRow *before = NULL;

	if (row->time > replay->time - replay->history->delay)
		before = ra_hide(&replay->history->late, replay->fs, row);
	return before != NULL ? before : row;
}

/* RaThenRead callback */
static void
read_again(const RaArrival *arrival, int entity, RaEvent *event, void *arg)
{
	Replay	   *replay = arg;
	RaFeatureSet *fs = replay->fs;
	RaValue    *values = palloc(Max(fs->entities[entity].spec.nmeasures, 1) * sizeof(RaValue));
	RaRow		row = ra_stored_row_again(replay->rows, arrival);

	ra_row_store(fs, hide_label(replay, &row));
	*event = (RaEvent) {row.time, row.key, values};
	if (!ra_measure_row(fs, &fs->entities[entity], values))
		event->values = NULL;
}

/* Bring the window of a nested feature to the moment of the current row's arrival */
static void
begin_nested(RaWindowAccess *look, int feature)
{
	Replay	   *replay = look->arg;
	int			l = replay->fs->features[feature].lookup;

	if (look->lookups[l].present &&
		!ra_then_as_of(replay->past, replay->fs->lookups[l].entity, look->lookups[l].hash))
		replay->doubts.first_seen = true;
}

/* Return a lookup's window without the current row, or NULL if the window is incomplete */
static RaWindow *
find_window(RaFeatureSet *fs, const RaWindowAccess *look, int lookup, int64 needed)
{
	Replay	   *replay = look->arg;
	int			entity = fs->lookups[lookup].entity;
	const RaWindowSpec *spec = &fs->entities[entity].spec;
	RaWindow   *window = ra_then_find(replay->past, entity, look->lookups[lookup].hash);

	if (window != NULL)
	{
		/* keys that contain a NULL are all equal; the latest row counts, as in the worker */
		(void) ra_remove_own_row(fs, look, lookup, window);
		return window->complete_from <= needed ? window : NULL;
	}
	return ra_window_init(palloc(ra_window_size(spec, NULL, 0, 0)), spec, NULL, 0, 0, PG_INT64_MIN);
}
