/*
 * attempts.c
 *	  Adds refused rows to the cached windows, and evaluates shadow rules for them.
 *
 * screen/refusal/refused.c has stored the rows in their table.  Here they enter the windows of the
 * features that count them, in the same way as the events of a batch.
 *
 * Any window that the rules read for these rows is also built, if it is not cached.  A card that is
 * refused repeatedly is looked up each time, but may never have a stored row that would make the
 * worker build its window.  Each attempt would then read the card's history from the table.  For
 * the same reason, the buckets of large windows that screens had to read for these rows are loaded
 * too.
 *
 * A screen does not evaluate shadow rules.  Their counters must include the rows that it refuses,
 * so they are evaluated for these rows here.  Long texts are clipped (truncated) in the table of
 * refused rows and in the windows, so the rules get the original row instead if the screen could
 * pass it on.  A rule that would read a clipped value fails.
 *
 * If the rows cannot be added, the windows that count refused rows are invalidated, and later
 * rebuilt from the tables.  The usual cause is a locked table.  The rows then wait in memory until
 * the shadow rules can be evaluated.
 */
#include "postgres.h"

#include "access/xact.h"
#include "miscadmin.h"
#include "storage/proc.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"

#include "capture/capture.h"
#include "features/compute/batch_look.h"
#include "features/define/json.h"
#include "rules/load/features/models.h"
#include "rules/newrow/session_windows.h"
#include "rules/score/suspend.h"
#include "worker/attempts.h"
#include "worker/batch.h"
#include "worker/queue/tick.h"
#include "worker/score/scoring.h"
#include "worker/state/failure.h"
#include "worker/state/scoring_scope.h"
#include "worker/state/streams.h"
#include "worker/state/transaction.h"

/* At most this many rows wait for their shadow rules; further ones are not counted */
#define MAX_POSTPONED 10000

/* The refused rows, of all streams, that wait for their shadow rules to be evaluated */
static RaRefusedEvent *postponed = NULL;
static int	npostponed = 0;

static void postpone(const RaRefusedEvent *refused, int n);
static Jsonb *keep_json(const Jsonb *json);
static void forget_postponed(int32 stream_id);
static bool is_first(const RaRefusedEvent *refused, int i);
static bool concern_windows(const RaRefusedEvent *refused, int n);
static bool try_apply(const RaRefusedEvent *refused, int n, bool to_windows);
static void apply_refused(const RaRefusedEvent *refused, int n, bool to_windows,
						  volatile bool *applied);
static void load_buckets(RaFeed *feed, const RaRefusedEvent *refused);
static Bitmapset *shadow_rules(const RaRuleSet *rs);
static bool count_shadow_rules(RaStream *stream, const RaRefusedEvent *refused, Snapshot snapshot);
static void use_whole_row(const RaFeatureSet *fs, RaRefusedEvent refused, RaRow *row);
static Bitmapset *fail_clipped(RaRuleSet *rs, const Bitmapset *rules,
							   const RaRefusedEvent *refused);
static RaRefusedEvent *make_events(RaFeed *feed, const RaRefusedEvent *refused, int n);

void
ra_attempts_apply(const RaRefusedEvent *refused, int n)
{
	for (int i = 0; i < n; i++)
	{
		if (is_first(refused, i) && concern_windows(refused + i, n - i) &&
			!try_apply(refused + i, n - i, true))
		{
			ra_batch_end_windows(refused[i].stream_id);
			postpone(refused + i, n - i);
		}
	}
}

void
ra_attempts_tick(void)
{
	for (int i = 0; i < npostponed;)
	{
		if (is_first(postponed, i) && try_apply(postponed + i, npostponed - i, false))
			forget_postponed(postponed[i].stream_id);
		else
			i++;
	}
}

/*
 * Copy the rows that belong to the stream of refused[0], so that ra_attempts_tick() can retry them.
 */
static void
postpone(const RaRefusedEvent *refused, int n)
{
	if (postponed == NULL)
		postponed = MemoryContextAlloc(TopMemoryContext, MAX_POSTPONED * sizeof(RaRefusedEvent));
	for (int i = 0; i < n && npostponed < MAX_POSTPONED; i++)
	{
		RaRefusedEvent copy = refused[i];

		if (copy.stream_id != refused->stream_id)
			continue;
		copy.event = keep_json(copy.event);
		copy.whole = keep_json(copy.whole);
		postponed[npostponed++] = copy;
	}
}

/* Copy a document, which may be NULL, to long-lived memory */
static Jsonb *
keep_json(const Jsonb *json)
{
	if (json == NULL)
		return NULL;
	return memcpy(MemoryContextAlloc(TopMemoryContext, VARSIZE(json)), json, VARSIZE(json));
}

/* Free the postponed rows of a stream */
static void
forget_postponed(int32 stream_id)
{
	int			kept = 0;

	for (int i = 0; i < npostponed; i++)
	{
		if (postponed[i].stream_id != stream_id)
		{
			postponed[kept++] = postponed[i];
			continue;
		}
		pfree(postponed[i].event);
		if (postponed[i].whole != NULL)
			pfree(postponed[i].whole);
	}
	npostponed = kept;
}

/*
 * Process those of the refused rows that belong to the stream of refused[0]: add them to its
 * windows if to_windows is set, and evaluate the shadow rules for them.  Returns false if the rows
 * must be tried again later.
 */
static bool
try_apply(const RaRefusedEvent *refused, int n, bool to_windows)
{
	MemoryContext caller = CurrentMemoryContext;
	volatile bool applied = false;

	PG_TRY();
	{
		/*
		 * Process the committed events first.  Windows that are built here leave out rows whose
		 * transactions the worker has not seen, since it expects their events later.  But restored
		 * rows have no events, because they were loaded before the triggers, and would stay
		 * missing.
		 */
		if (to_windows)
			(void) ra_batch_run(ra_my_database());
		apply_refused(refused, n, to_windows, &applied);
	}
	PG_CATCH();
	{
		HOLD_INTERRUPTS();
		MemoryContextSwitchTo(caller);

		/*
		 * Do not log these errors: check_setup() reports a missing privilege, and a lock is
		 * transient.
		 */
		if (geterrcode() != ERRCODE_INSUFFICIENT_PRIVILEGE &&
			geterrcode() != ERRCODE_LOCK_NOT_AVAILABLE)
			EmitErrorReport();

		/* postponed rows are tried again only after a lock conflict */
		if (!to_windows && geterrcode() != ERRCODE_LOCK_NOT_AVAILABLE)
			applied = true;
		AbortOutOfAnyTransaction();
		FlushErrorState();
		ra_batch_forget_events();
		ra_budget_end();
		LockTimeout = 0;
		RESUME_INTERRUPTS();
	}
	PG_END_TRY();
	MemoryContextSwitchTo(caller);
	return applied;
}

/*
 * Return true if the rows that belong to the stream of refused[0] need any work.  They need none if
 * the stream has no shadow rule, no feature counts them, and the windows that they read are cached.
 */
static bool
concern_windows(const RaRefusedEvent *refused, int n)
{
	const RaRuleSet *rs = ra_ruleset_known(refused->stream_id, RA_COMPLETE);

	if (rs == NULL || rs->stale)
		return true;
	for (int r = 0; r < rs->nrules; r++)
		if (rs->rules[r].status == RA_RULE_SHADOW)
			return true;
	for (int i = 0; i < rs->fs.nentities; i++)
		if (rs->fs.entities[i].counts != RA_COUNTS_STORED)
			return true;
	for (int i = 0; i < n; i++)
		if (refused[i].stream_id == refused->stream_id && refused[i].read)
			return true;
	return false;
}

/* Is refused[i] the first row of its stream? */
static bool
is_first(const RaRefusedEvent *refused, int i)
{
	for (int k = i - 1; k >= 0; k--)
		if (refused[k].stream_id == refused[i].stream_id)
			return false;
	return true;
}

/*
 * Add the refused rows to the windows and evaluate the shadow rules, for try_apply(). *applied is
 * set as soon as the windows have the rows, so that a shadow rule's error cannot invalidate the
 * windows.
 */
static void
apply_refused(const RaRefusedEvent *refused, int n, bool to_windows, volatile bool *applied)
{
	int32		stream_id = refused->stream_id;
	Snapshot	snapshot = ra_batch_begin();
	RaStream   *stream;
	RaFeed	   *feed;
	bool		counted = false;

	*applied = snapshot == NULL;	/* no batch could begin, so there are no windows to update */
	if (snapshot == NULL)
		return;
	ra_batch_forget_events();
	stream = ra_stream(stream_id);
	*applied = stream != NULL && (stream->rs == NULL || stream->rs->broken);
	if (stream != NULL && !*applied)
	{
		feed = &stream->feed;
		refused = make_events(feed, refused, n);
		ra_scoring_begin();
		ra_failure_stream(stream);
		ra_scoring_identify(stream);
		if (to_windows)
			ra_apply(feed, snapshot, ra_tick_skip(NULL, stream_id));
		*applied = true;
		if (to_windows)
			load_buckets(feed, refused);
		counted = count_shadow_rules(stream, refused, snapshot);
		ra_scoring_end();
		feed->events = NULL;
		feed->nevents = feed->nalloc = 0;
	}
	PopActiveSnapshot();
	CommitTransactionCommand();

	/*
	 * Write the rule counters at once, since a caller of drain() expects to see them when it
	 * returns.
	 */
	if (counted)
	{
		ra_batch_rules_counted();
		(void) ra_batch_run(ra_my_database());
	}
}

/* Load the buckets that screens had to read from the table, so that the next attempts find them */
static void
load_buckets(RaFeed *feed, const RaRefusedEvent *refused)
{
	RaFeatureResult *results = ra_feature_results(feed->fs);
	RaTrial		trial;

	ra_trial_begin(&trial);
	for (int e = 0; e < feed->nevents; e++)
	{
		CHECK_FOR_INTERRUPTS();
		if (refused[e].read && feed->events[e].score)
			ra_batch_load_buckets(feed, &feed->events[e], results);
	}
	ra_trial_end(&trial);
}

/* Return the indexes of the shadow rules that have no wait, or NULL if there are none */
static Bitmapset *
shadow_rules(const RaRuleSet *rs)
{
	Bitmapset  *rules = NULL;

	for (int r = 0; r < rs->nrules; r++)
	{
		if (rs->rules[r].status == RA_RULE_SHADOW && rs->rules[r].wait == 0)
			rules = bms_add_member(rules, r);
	}
	return rules;
}

/*
 * Evaluate and count the shadow rules for the refused rows in the feed.  False if there are none.
 */
static bool
count_shadow_rules(RaStream *stream, const RaRefusedEvent *refused, Snapshot snapshot)
{
	RaRuleSet  *rs = stream->rs;
	const Bitmapset *rules = shadow_rules(rs);
	RaReading	reading = {.snapshot = snapshot, .cxt = CurrentMemoryContext};
	RaScore		score = {.fired = palloc((rs->nrules + 1) * sizeof(int))};
	MemoryContext row_cxt;

	if (rules == NULL)
		return false;
	for (int e = 0; e < stream->feed.nevents; e++)
		use_whole_row(&rs->fs, refused[e], &stream->feed.events[e].row);
	row_cxt = AllocSetContextCreate(reading.cxt, "risk_alert refused row", ALLOCSET_DEFAULT_SIZES);
	ra_reading_try(&reading);
	MemoryContextSwitchTo(row_cxt);
	for (int e = 0; e < stream->feed.nevents; e++)
	{
		if (!stream->feed.events[e].score)
			continue;
		CHECK_FOR_INTERRUPTS();
		MemoryContextReset(row_cxt);
		ra_session_refused(rs, &stream->feed.events[e].row, &reading);
		ra_models_take(rs, 0);
		ra_models_predict(rs, 1);
		ra_models_store(rs, 0);
		ra_score_begin(&score);
		ra_score_chosen(rs, fail_clipped(rs, rules, &refused[e]), &score);
	}
	ra_trial_end(&reading.trial);
	MemoryContextDelete(row_cxt);
	return true;
}

/*
 * Replace a refused row's clipped (truncated) values by the complete ones, if the screen has passed
 * them on.
 */
static void
use_whole_row(const RaFeatureSet *fs, RaRefusedEvent refused, RaRow *row)
{
	refused.event = refused.whole;
	if (refused.event != NULL)
		ra_refused_rows(fs, 1, &refused, &row);
}

/*
 * Count an error for each rule in "rules" that would read a clipped value.  Returns the other
 * rules.
 */
static Bitmapset *
fail_clipped(RaRuleSet *rs, const Bitmapset *rules, const RaRefusedEvent *refused)
{
	const RaFeatureSet *fs = &rs->fs;
	Bitmapset  *in_log = ra_clipped_columns(fs, refused->event, refused->text_max);
	Bitmapset  *in_row = refused->whole ? ra_clipped_columns(fs, refused->whole, INT_MAX) : in_log;
	Bitmapset  *others = bms_copy(rules);
	RaFailure	failure = {.sqlerrcode = ERRCODE_PROGRAM_LIMIT_EXCEEDED,
	.message = "it reads a value of a refused row that was not kept in full"};

	for (int r = -1; in_log != NULL && (r = bms_next_member(rules, r)) >= 0;)
	{
		RaRule	   *rule = &rs->rules[r];
		Bitmapset  *columns = NULL;
		Bitmapset  *features = NULL;
		bool		clipped;

		ra_add_rule_inputs(rs, rule, &columns, &features);
		clipped = bms_overlap(columns, in_row);

		/*
		 * Windows that count refused rows hold this row's values as the table of refused rows has
		 * them, which may be clipped.
		 */
		for (int f = -1; (f = bms_next_member(features, f)) >= 0;)
		{
			const RaEntity *entity = &fs->entities[fs->lookups[fs->features[f].lookup].entity];

			if (entity->counts != RA_COUNTS_STORED)
				clipped |= bms_overlap(rs->feature_columns[f], in_log);
		}
		if (!clipped || rule->suspended)
			continue;
		rule->evaluated++;
		ra_count_rule_error(rs, rule, &failure);
		others = bms_del_member(others, r);
	}
	return others;
}

/*
 * Add an INSERT event to the feed for each refused row of its stream, and return those rows in the
 * same order.
 */
static RaRefusedEvent *
make_events(RaFeed *feed, const RaRefusedEvent *refused, int n)
{
	RaRefusedEvent *ours = palloc(n * sizeof(RaRefusedEvent));
	RaRow	  **rows = palloc(n * sizeof(RaRow *));

	feed->events = palloc0(n * sizeof(RaBatchEvent));
	for (int i = 0; i < n; i++)
	{
		RaBatchEvent *event = &feed->events[feed->nevents];

		if (refused[i].stream_id != feed->stream_id)
			continue;
		event->op = RA_OP_INSERT;
		event->refused = event->usable = event->arrived = event->score = true;
		rows[feed->nevents] = &event->row;
		ours[feed->nevents++] = refused[i];
	}
	ra_refused_rows(feed->fs, feed->nevents, ours, rows);
	return ours;
}
