/*
 * replay.c
 *	  Scores a stream's stored history again.
 *
 * Stored rows are scored in event-time order, each as the worker does it: with the features that it
 * had at its arrival (windows/past_features.c), and with the clock and the lists of that moment
 * (order/timeline.c).
 *
 * Reading rows in arrival order would be simpler.  But windows would have to keep everything that a
 * late row might need, and the arrival of some rows is unknown.
 *
 * Whether a payment was a fraud becomes known days later, but the stored row already says so, and
 * features that count frauds would see the future.  Such a "late" column therefore has its default
 * value until the label delay has passed.  The event is then replaced in its windows, as after an
 * UPDATE.
 *
 * screen() scores a row before it fills in the score and the decision.  If rules or features read
 * those columns, the row is scored without them, as it was live.  The worker then scores the stored
 * row as well, so the worker's result is used if it is worse and raises an alert.  The same applies to
 * a column that the application sets later, unless the option "rescore" leaves it out.
 *
 * A rule is evaluated only for the rows for which it may fire (sieve.c).
 *
 * A replay can also save ("keep") the features instead of scoring the rows, or read the features that
 * an earlier replay has kept (kept/kept.c).
 */
#include "postgres.h"

#include "access/xact.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "port/pg_bitutils.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"

#include "backtest/kept/chunks.h"
#include "backtest/replay/replay.h"
#include "backtest/replay/sieve.h"
#include "backtest/replay/sources.h"
#include "backtest/warnings/failures.h"
#include "backtest/warnings/late_references.h"
#include "backtest/warnings/recorded.h"
#include "backtest/windows/past_features.h"
#include "base/guc.h"
#include "features/compute/hops.h"
#include "features/define/owner.h"
#include "features/define/placement.h"
#include "features/eval/identity.h"
#include "features/eval/trial.h"
#include "features/overlay/xact_cache.h"
#include "features/reference/copy.h"
#include "features/reference/query.h"
#include "rules/list/list.h"
#include "rules/list/list_at.h"
#include "rules/score/guard.h"
#include "rules/score/lifecycle.h"
#include "rules/score/waited.h"

/* Progress is reported once for this many rows */
#define PROGRESS_ROWS 16

typedef struct Replay
{
	const RaHistory *history;
	RaReplayed	then;			/* callback that sees each row as it was scored, or NULL */
	RaReplayed	now;			/* callback that sees each row with its present values */
	void	   *arg;			/* argument of the callbacks */

	RaFeatureSet *fs;
	RaArrivals *arrivals;		/* the rows' order of arrival; NULL if it is ignored */
	RaTimeline *timeline;		/* the rows' times of arrival; NULL if they are ignored or no
								 * expression depends on them */
	RaTimeline *wait_timeline;	/* times of arrival for rules that wait and read features, or NULL */
	int64		overdue;		/* number of events that arrived after a rule's wait had already passed */
	int64		over_budget;	/* number of evaluations in which hops() exceeded its budget */
	RaNeeded	needed;			/* the features that must be computed */
	RaDeferred *deferred;		/* the current row's features that are not yet converted to Datums */
	List	   *sieved;			/* an RaSieveNode for each rule; NIL if the sieve is not used */
	RaPastFeatures *features;	/* computes the features; NULL if kept features are read instead */
	RaChunks   *chunks;			/* kept features that are read or written, or NULL */
	bool		keeps;			/* true if features are written to "chunks" instead of being scored */
	const RaStoredRows *rows;	/* reader of the stored rows */
	RaSourceWindows *sources;	/* the windows of other streams */
	RaPrivateWindows *ahead;	/* the windows of rules that wait, which end after the current row */
	RaUnseen	unseen;			/* columns that got their values after a row was scored live */
	RaDoubts	doubts;			/* causes for the warnings that are raised at the end */
	RaRecorded *recorded;		/* the recorded live results to compare with, or NULL */
	RaProgress *progress;
	RaFailures *failures;

	/* the current row */
	const RaStoredRow *stored;
	int64		time;			/* the row's event time */
	RaScore		score;
} Replay;

static void begin_replay(Replay *replay);
static void begin_sieving(Replay *replay);
static void replay_rows(Replay *replay);
static void replay_kept(Replay *replay, MemoryContext row_cxt);
static void report_doubts(Replay *replay);
static void score_portion(Replay *replay, const RaStoredRow *rows, Size n, MemoryContext row_cxt);
static void advance_kept(Replay *replay);
static void score_row(Replay *replay, const RaRow *now);
static void keep_features(Replay *replay, const RaRow *row, const RaRow *screened);
static void set_moment(Replay *replay);
static void evaluate_row(Replay *replay, const RaRow *row, bool screened);
static void evaluate_rules(Replay *replay);
static void store_others(Replay *replay, bool known);
static void score_waits(Replay *replay, const RaRow *row);
static int64 shortest_wait(const RaRuleSet *rs);
static bool is_overdue(const Replay *replay);
static void report_overdue(int64 events);
static void report_over_budget(int64 times);


void
ra_replay(const RaHistory *history, RaReplayed then, RaReplayed now, void *arg)
{
	Replay		replay = {history, then, now, arg, &history->rs->fs};
	int			level = ra_settings_enter_scoring();

	ra_owner_check(replay.fs);
	ra_lists_forget_past();
	SPI_connect();
	ra_references_begin_replay();
	ra_reference_copies_begin();
	begin_replay(&replay);
	replay.progress = ra_progress_begin(replay.fs->stream_id);
	replay.failures = ra_backtest_failures_begin();
	PG_TRY();
	{
		replay_rows(&replay);
	}
	PG_FINALLY();
	{
		ra_backtest_failures_end(replay.failures);
		ra_progress_end(replay.progress);
	}
	PG_END_TRY();
	if (!replay.keeps)
		report_doubts(&replay);
	SPI_finish();
	ra_lists_forget_past();
	ra_settings_leave(level);
}

/* Set up the state for evaluating rules and for collecting the causes of warnings */
static void
begin_replay(Replay *replay)
{
	const RaHistory *history = replay->history;
	RaFeatureSet *fs = replay->fs;
	RaStreamStart start = ra_stream_start(fs->stream_id);

	replay->needed = ra_needed(fs, history->all_features && fs->nfeatures > 0 ?
							   bms_add_range(NULL, 0, fs->nfeatures - 1) :
							   history->inputs.features);
	begin_sieving(replay);
	ra_placement_begin(fs, RA_FOR_HISTORY);
	if (ra_uses_arrivals(fs))
		replay->arrivals = ra_arrivals(fs->stream_id, fs->relid,
									   start.restored ? PG_UINT64_MAX : start.xid);
	if (replay->arrivals != NULL && history->inputs.by_time)
		replay->timeline = ra_timeline(replay->arrivals, fs->stream_id);
	if (replay->arrivals != NULL && history->waited != NULL && shortest_wait(history->rs) > 0)
		replay->wait_timeline = ra_timeline(replay->arrivals, fs->stream_id);
	replay->sources = ra_sources_begin(fs);
	replay->ahead = ra_private_windows(RA_PRIVATE_BYTES);
	replay->unseen = ra_unseen(history->rs, history->inputs.columns, history->pack_columns);
	replay->score.fired = palloc(Max(history->rs->nrules, 1) * sizeof(int));
	ra_doubts_begin(&replay->doubts, history, &replay->unseen, replay->arrivals, start,
					ra_time_before(history->from, replay->needed.span));
	replay->keeps = history->kept != NULL && history->kept->writing;
	if (!replay->keeps && !history->unlike_live)
		replay->recorded = ra_recorded_open(history, replay->arrivals, start.restored);
}

/*
 * Add each rule's condition to the sieve, which skips rules that cannot fire (sieve.c).  The sieve
 * is not used if there are too many rules, or if there are models, which need all features anyway.
 */
static void
begin_sieving(Replay *replay)
{
	const RaRuleSet *rs = replay->history->rs;
	RaSieve    *sieve;

	replay->deferred = replay->history->deferred != NULL ? replay->history->deferred :
		ra_deferred(replay->fs);
	sieve = ra_sieve(replay->fs, replay->deferred);
	if (rs->nmodels > 0 || rs->nrules > RA_MOST_SIEVED)
		return;
	for (const RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
		replay->sieved = lappend(replay->sieved,
								 ra_sieve_add(sieve, rule->condition != NULL && !rule->suspended ?
											  rule->condition->expr : NULL));
}

/* Compute the features of all rows, and score them */
static void
replay_rows(Replay *replay)
{
	MemoryContext row_cxt = AllocSetContextCreate(CurrentMemoryContext, "risk_alert replayed row",
												  ALLOCSET_DEFAULT_SIZES);
	RaKept	   *kept = replay->history->kept;

	if (kept != NULL && (replay->keeps || ra_kept_is_fresh(kept)))
		replay->chunks = ra_chunks_open(replay->history, replay->needed.features);
	if (replay->chunks != NULL && !replay->keeps)
	{
		replay_kept(replay, row_cxt);
		return;
	}
	replay->features = ra_past_features(&replay->doubts, &replay->needed, replay->sources,
										replay->progress, &replay->rows);
	ra_late_references_rewind(&replay->doubts);
	for (;;)
	{
		Size		n;
		const RaStoredRow *rows = ra_past_features_rows(replay->features, &n);

		if (n == 0)
			break;
		score_portion(replay, rows, n, row_cxt);
		if (replay->keeps)
			ra_chunks_flush(replay->chunks);
	}
	ra_past_features_end(replay->features);
	if (replay->keeps)
	{
		List	   *findings = list_make3(ra_doubts_save(&replay->doubts),
										  ra_sources_changed(replay->sources),
										  ra_backtest_failures_save(replay->failures));

		kept->findings = MemoryContextStrdup(kept->test->cxt, nodeToString(findings));
	}
}

/* Score all rows with the features that keep_features() has saved, instead of computing them */
static void
replay_kept(Replay *replay, MemoryContext row_cxt)
{
	const RaHistory *history = replay->history;
	const List *findings = stringToNode(history->kept->findings);
	bool		reads_earlier = ra_doubts_restore(&replay->doubts, linitial(findings));
	RaStoredRows *reader = ra_stored_rows_open(replay->fs, replay->arrivals, history->columns,
											   reads_earlier ? replay->doubts.first : history->from,
											   history->to, NIL);

	replay->rows = reader;
	if (ra_unseen_needs_updates(&replay->unseen))
		ra_stored_rows_find_updates(reader);
	ra_sources_note_changed(replay->sources, lsecond(findings));
	ra_backtest_failures_restore(replay->failures, lthird(findings));
	ra_progress_phase(replay->progress, RA_PHASE_READING, ra_stored_rows_expected(reader), 1);
	for (;;)
	{
		Size		n;
		const RaStoredRow *rows = ra_stored_rows_next(reader, &n);

		if (n == 0)
			break;
		score_portion(replay, rows, n, row_cxt);
	}
	ra_stored_rows_close(reader);
	ra_chunks_close(replay->chunks);
}

/* Warn of everything that may make the replay's results differ from the live ones */
static void
report_doubts(Replay *replay)
{
	const RaHistory *history = replay->history;

	replay->doubts.differs = replay->recorded != NULL && ra_recorded_close(replay->recorded);
	ra_sources_report(replay->sources, replay->fs, replay->needed.features, history->from,
					  history->to);
	ra_unseen_report(&replay->unseen, replay->fs, replay->doubts.start.restored);
	ra_doubts_report(&replay->doubts);
	if (replay->doubts.differs)
		ra_recorded_report(replay->recorded, replay->unseen.updated.columns);
	ra_backtest_failures_report(replay->failures, history->rs);
	if (replay->overdue > 0)
		report_overdue(replay->overdue);
	if (replay->over_budget > 0)
		report_over_budget(replay->over_budget);
}

/* Score n rows within one RaTrial, which lets the errors of expressions be caught */
static void
score_portion(Replay *replay, const RaStoredRow *rows, Size n, MemoryContext row_cxt)
{
	MemoryContext caller = CurrentMemoryContext;
	RaTrial		trial;

	if (replay->recorded != NULL)
		ra_recorded_advance(replay->recorded, rows[n - 1].arrival.time);
	ra_trial_begin(&trial);
	PG_TRY();
	{
		for (Size i = 0; i < n; i++)
		{
			RaRow		now;

			CHECK_FOR_INTERRUPTS();
			MemoryContextReset(row_cxt);
			MemoryContextSwitchTo(row_cxt);
			now = ra_stored_row(replay->rows, &rows[i]);
			replay->stored = &rows[i];
			replay->time = now.time;
			if (i % PROGRESS_ROWS == 0)
				ra_progress_add(replay->progress, Min(n - i, PROGRESS_ROWS));
			if (replay->features != NULL)
				ra_past_features_next(replay->features, &rows[i], &now);
			else
				advance_kept(replay);
			if (now.time >= replay->history->from &&
				(replay->history->wants == NULL || replay->history->wants(&now, replay->arg)))
				score_row(replay, &now);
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

/* Advance the reader of kept features to the current row.  Rows before the tested period have no kept features. */
static void
advance_kept(Replay *replay)
{
	const RaStoredRow *stored = replay->stored;

	ra_doubts_row(&replay->doubts, &stored->arrival, stored->kind, replay->needed.span);
	if (replay->time >= replay->history->from)
		ra_chunks_next(replay->chunks, stored);
}

/* Score the current row, which has the present values "now", and call the callbacks */
static void
score_row(Replay *replay, const RaRow *now)
{
	const RaRow *before = ra_hide(&replay->history->late, replay->fs, now);
	const RaRow *row = before != NULL ? before : now;
	const RaRow *screened = ra_hide(ra_unseen_by(&replay->unseen, replay->stored->updated),
									replay->fs, row);

	set_moment(replay);
	ra_late_references_row(&replay->doubts, &replay->stored->arrival, replay->stored->kind);
	replay->sources->arrival = ra_arrival_is_certain(replay->stored->kind) ?
		replay->stored->arrival.number : 0;
	if (replay->keeps)
	{
		keep_features(replay, row, screened);
		return;
	}
	if (screened == NULL)
		evaluate_row(replay, row, false);
	else if (!ra_is_scored_again(&replay->unseen, replay->fs, screened, row))
		evaluate_row(replay, screened, true);
	else
	{
		RaScore		worker;

		evaluate_row(replay, row, false);
		worker = ra_copy_score(&replay->score);
		evaluate_row(replay, screened, true);
		if (ra_worker_prevails(&worker, &replay->score))
			evaluate_row(replay, row, false);
	}
	if (replay->fs->hops != NULL)
		replay->over_budget += ra_hops_unknown(replay->fs, replay->fs->hops) >= 0;
	if (replay->recorded != NULL)
		ra_recorded_compare(replay->recorded, replay->stored, row, &replay->score);
	if (replay->then != NULL)
		replay->then(row, &replay->score, replay->arg);
	if (screened != NULL || before != NULL)
		ra_row_store(replay->fs, now);
	if (replay->history->delay > 0 || replay->unseen.later != NULL)
		store_others(replay, true);
	replay->now(row, &replay->score, replay->arg);
	if (replay->history->waited != NULL)
		score_waits(replay, now);
}

/* Save the features of the current row.  Unless "screened" is NULL, also save those of the row as the screen saw it. */
static void
keep_features(Replay *replay, const RaRow *row, const RaRow *screened)
{
	ra_past_features_store(replay->features, row, false, replay->deferred);
	ra_deferred_store_all(replay->deferred);
	ra_chunks_add(replay->chunks, replay->stored, false);
	if (screened == NULL)
		return;
	ra_past_features_store(replay->features, screened, true, replay->deferred);
	ra_deferred_store_all(replay->deferred);
	ra_chunks_add(replay->chunks, replay->stored, true);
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
		/* with rows on several nodes, this row may have arrived at any time since watch() */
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

/* Evaluate the rules.  The row and its features are left in the rule set's slots. */
static void
evaluate_row(Replay *replay, const RaRow *row, bool screened)
{
	if (replay->features != NULL)
		ra_past_features_store(replay->features, row, screened, replay->deferred);
	else
		ra_chunks_store(replay->chunks, row, screened);
	store_others(replay, false);
	evaluate_rules(replay);
	if (replay->history->deferred == NULL || replay->history->all_features)
		ra_deferred_store_all(replay->deferred);
}

/* Score the row in the rule set's slot, evaluating only the rules that the sieve cannot exclude */
static void
evaluate_rules(Replay *replay)
{
	RaRuleSet  *rs = replay->history->rs;
	uint64		candidates;

	if (ra_is_draft(rs, NULL))
	{
		ra_score_among(rs, 0, &replay->score);
		return;
	}
	if ((replay->sieved == NIL && rs->nrules + rs->nmodels > 0) || ra_guard_is_blind(rs))
	{
		ra_deferred_store_all(replay->deferred);
		ra_score_rules(rs, &replay->score);
		return;
	}
	candidates = ra_sieve_candidates(replay->sieved);
	for (uint64 rest = candidates; rest != 0; rest &= rest - 1)
		ra_deferred_store(replay->deferred, rs->rules[pg_rightmost_one_pos64(rest)].features);
	ra_score_among(rs, candidates, &replay->score);
}

/*
 * Store the extra, uncaptured columns in the row's slot.  Columns that got their values after the row was scored
 * are set to their defaults, unless "known" is true.
 */
static void
store_others(Replay *replay, bool known)
{
	const RaHidden *late = &replay->history->late;
	const RaHidden *unseen = ra_unseen_by(&replay->unseen, replay->stored->updated);
	TupleTableSlot *slot = replay->fs->row;
	int			column = 0;
	int			attno = -1;

	while ((attno = bms_next_member(replay->history->columns, attno)) >= 0)
	{
		const RaHidden *hidden = bms_is_member(attno, replay->unseen.later) &&
			bms_is_member(attno, unseen->columns) ? unseen : late;

		slot->tts_values[attno - 1] = ra_stored_row_extra(replay->rows, replay->stored, column++,
														  &slot->tts_isnull[attno - 1]);
		if (known || !bms_is_member(attno, hidden->columns))
			continue;
		slot->tts_values[attno - 1] = hidden->values[attno];
		slot->tts_isnull[attno - 1] = hidden->nulls[attno];
	}
}

/*
 * Score the row with the rules whose wait has passed.  Their windows end later than the replay's current row, and
 * are therefore read separately (features/compute/private_windows.c).
 */
static void
score_waits(Replay *replay, const RaRow *row)
{
	RaRuleSet  *rs = replay->history->rs;
	TimestampTz now = GetCurrentStatementStartTimestamp();
	RaWaited	how = {GetActiveSnapshot(), NULL, replay->sources, replay->ahead,
	replay->history->all_features};

	replay->overdue += is_overdue(replay);
	replay->sources->arrival = 0;
	for (int i = 0; i < rs->nwaits && row->time <= now - rs->waits[i]; i++)
	{
		ra_clock_set(row->time + rs->waits[i]);
		ra_lists_at(row->time + rs->waits[i]);
		ra_score_waited(rs, row, rs->waits[i], &how, &replay->score);
		replay->over_budget += ra_hops_unknown(replay->fs, replay->fs->hops) >= 0;
		store_others(replay, true);
		replay->history->waited(row, &replay->score, replay->arg);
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

/* Is it certain that the current row arrived after the shortest wait of a rule had passed? */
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
