/*
 * decide.c
 *	  The steps of scoring a screened row; screen.c chooses their order.
 *
 * An error in scoring must not fail the payment by itself.  So everything that can fail, except
 * locking, runs in a subtransaction.  After an error or a timeout, the rules that it does not
 * affect are still evaluated (rules/newrow/salvage.c).  The option on_failure applies if the
 * remaining rules could have changed the decision (rules/score/unknown.c).
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/table.h"
#include "common/pg_prng.h"
#include "miscadmin.h"
#include "storage/lmgr.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

#include "alerts/stopped.h"
#include "base/extension.h"
#include "base/no_wait.h"
#include "capture/later_changes.h"
#include "features/define/placement.h"
#include "features/eval/identity.h"
#include "features/overlay/outdated.h"
#include "features/overlay/statement_rows.h"
#include "features/reference/marks.h"
#include "features/reference/reference.h"
#include "rules/api/assess.h"
#include "rules/ddl/depend.h"
#include "rules/load/catalog/published.h"
#include "rules/newrow/owners.h"
#include "rules/newrow/raised.h"
#include "rules/newrow/salvage.h"
#include "rules/score/basis.h"
#include "rules/score/unknown.h"
#include "runtime/shmem.h"
#include "screen/row/mark.h"
#include "screen/row/row.h"
#include "screen/row/setup.h"
#include "screen/row/statements.h"
#include "screen/score/decide.h"
#include "screen/score/limits.h"
#include "screen/score/result.h"
#include "screen/stats/counters.h"
#include "screen/stats/stalls.h"
#include "screen/timeout/deadline.h"
#include "screen/timeout/expired.h"

/*
 * For LOADING_MS after a change of rules, a row with shared entities gets LOADING_PERIODS times its
 * timeout, since the nodes that own these entities must load the rules too.
 */
#define LOADING_MS 1000
#define LOADING_PERIODS 3

/*
 * A row that waits for reserved rows pauses between its attempts.  The upper bound of the pause
 * starts at 1 ms, and is doubled at most this many times.
 */
#define MOST_DOUBLINGS 6

static void note_result(RaScreen *screen, bool in_time);
static void lock_and_ask(void *arg);
static void read_or_note_failure(RaScreen *screen);
static void attempt_reading(void *screen);
static void read_and_lock(void *arg);
static void pose_question(RaScreen *screen);
static bool has_unreported_rows(const RaScreen *screen);
static void ask_rules(void *arg);
static void read_marked(void *arg);
static void read_without_waiting(void *arg);
static void try_reading(void *arg);
static void try_awaiting(void *arg);
static void await_transaction(void *xid);
static char *attempt(RaScreen *screen, void (*step) (void *arg));
static bool has_sanctions_list(void);
static void note_missing_lists(RaScreen *screen);
static RaDecision decide_unscored(const RaScreen *screen);
static bool misses_limits(const RaScreen *screen);
static void read_row(void *arg);
static bool needs_alert(const RaScreen *screen);
static void watch_inputs(const RaRuleSet *rs);
static MemoryContext decided_context(const RaScreen *screen);
static void draft_alert(void *arg);
static void make_draft(void *arg);
#ifdef USE_ASSERT_CHECKING
static bool is_valid_score(const RaRuleSet *rs, const RaScore *score);
static bool is_valid_decision(const RaScreen *screen);
#endif

bool
ra_screen_read(RaScreen *screen)
{
	return attempt(screen, read_row) == NULL;
}

void
ra_screen_evaluate(RaScreen *screen)
{
	screen->answer = (RaAnswer) {0};
	screen->stamp = ra_outdated_stamp(screen->stream_id);
	ra_values_incomplete = false;
	screen->assumed_decision = RA_APPROVE;
	screen->assumed_score = 0;
	note_result(screen,
				ra_run_watched(screen->stream_id, screen->options.timeout, lock_and_ask, screen));
}

void
ra_screen_ask_again(RaScreen *screen)
{
	int			ms = screen->options.timeout > 0 ? ra_deadline_left() : 0;

	note_result(screen, ra_run_watched(screen->stream_id, ms, ask_rules, screen));
}

/* Set screen->scored after an evaluation, and record a timeout as the row's failure */
static void
note_result(RaScreen *screen, bool in_time)
{
	screen->timed_out = !in_time;
	if (screen->timed_out)
	{
		screen->failure = psprintf("it took longer than %d ms", screen->options.timeout);
		screen->errcode = ERRCODE_QUERY_CANCELED;
		ra_screen_count(screen->stream_id, RA_SCREEN_TIMED_OUT);
		ra_timeout_note(screen->stream_id, screen->options.timeout);
	}
	screen->scored = screen->failure == NULL;
}

/* Read the row, lock its entities and ask the rules; an error is left in screen->failure */
static void
lock_and_ask(void *arg)
{
	RaScreen   *screen = arg;

	read_and_lock(screen);
	if (screen->failure != NULL)
		return;
	pose_question(screen);
	if (screen->no_wait)
		ra_without_waiting(ask_rules, screen);
	else
		ask_rules(screen);
}

/* Read the row, without waiting for a table if RaScreen.no_wait is set */
static void
read_or_note_failure(RaScreen *screen)
{
	if (screen->no_wait)
		ra_without_waiting(attempt_reading, screen);
	else
		attempt_reading(screen);
}

/* Read the row; an error is left in screen->failure */
static void
attempt_reading(void *screen)
{
	((RaScreen *) screen)->failure = attempt(screen, read_row);
}

/*
 * Read the row and lock its entities.  If the rules change during the wait and need other entities,
 * start over.
 */
static void
read_and_lock(void *arg)
{
	RaScreen   *screen = arg;
	int			locks = ra_screen_locks();
	int			long_locks = ra_screen_long_locks();

	read_or_note_failure(screen);
	while (screen->failure == NULL && screen->concurrency != RA_CONCURRENCY_COMMITTED)
	{
		RaScreenEntities locked = screen->entities;

		screen->locking = true;
		screen->unguarded = !ra_screen_lock(&locked,
											screen->concurrency == RA_CONCURRENCY_SERIAL);
		screen->locking = false;
		if (!screen->rs->stale)
			return;
		read_or_note_failure(screen);
		if (screen->failure != NULL || screen->entities.n == 0 ||
			(screen->entities.n == locked.n &&
			 memcmp(screen->entities.keys, locked.keys, locked.n * sizeof(uint64)) == 0))
			return;

		/* release the old locks first, since locks must be taken in ascending order */
		ra_screen_unlock(locks);
		ra_screen_unlock_long(long_locks);
	}
}

/* Fill in the parts of screen->question that depend on the locks and the rules */
static void
pose_question(RaScreen *screen)
{
	RaQuestion *question = &screen->question;

	question->noted = screen->noted && !has_unreported_rows(screen) && !ra_stream_invalidated() &&
		!ra_references_unreported(&screen->rs->fs);
	question->stored = screen->partial && screen->replaced == NULL ?
		ra_statement_stored(screen->rows) : 0;
	question->found = &screen->rows->found;
	question->all_features = screen->unguarded || ra_result_is_wanted(screen);
	question->pending = screen->concurrency == RA_CONCURRENCY_PENDING && !screen->baseline;
	question->as_new = screen->baseline || question->limits == RA_LIMITS_ONLY ||
		ra_is_judged_late(screen->stream_id);
	question->zone = session_timezone;
	question->reserves = question->pending && screen->entities.reserved;
	question->subxact = screen->subxact;
	question->combined = screen->entities.combined;

	/*
	 * Also check the windows of later rows.  That matters for a deleted row that is put back too,
	 * since later rows may have used its room under a limit.
	 */
	question->later_too = screen->concurrency != RA_CONCURRENCY_COMMITTED ||
		screen->takes_deleted || screen->baseline;
	question->marked = question->later_too && !screen->baseline &&
		ra_screen_reads(screen->rel, &screen->rs->fs, ra_marked_columns(screen)) ?
		&screen->marked_row : NULL;
}

/*
 * May running statements have changed rows that capture has yet to report?  For a new row, the
 * earlier rows of its own INSERT are no obstacle, since statement_rows.c records them.
 */
static bool
has_unreported_rows(const RaScreen *screen)
{
	if (screen->replaced != NULL)
		return ra_statements_copying(screen->stream_id) ||
			ra_statements_change(screen->stream_id, true, NULL, 0);
	return ra_statements_change(screen->stream_id, screen->partial, screen->cxt,
								screen->rows->unchanged);
}

/*
 * Evaluate the rules, assuming that the row is stored with screen->assumed_decision and
 * screen->assumed_score
 */
static void
ask_rules(void *arg)
{
	RaScreen   *screen = arg;

	if (screen->question.marked != NULL)
	{
		RaScreen	assumed = {.options = screen->options, .rel = screen->rel, .rs = screen->rs,
							   .tuple = screen->tuple, .scored = true,
							   .score.score = screen->assumed_score,
							   .decision = screen->assumed_decision};

		screen->failure = ra_attempt(GetUserId(), read_marked, &assumed);
		if (screen->failure != NULL)
		{
			screen->errcode = ra_attempt_errcode();
			return;
		}
		screen->marked_row = assumed.row;
	}
	Assert(ra_screen_locks_suffice(screen));
	screen->failure = ra_assess_new(screen->rs, &screen->row, &screen->question, &screen->answer,
									&screen->score, &screen->errcode);
	screen->unguarded |= screen->answer.open_missing;
}

/*
 * Write the assumed result into the row, and extract its columns into screen->row.  A domain's
 * constraint or a generated column can raise an error here.
 */
static void
read_marked(void *arg)
{
	RaScreen   *screen = arg;

	ra_screen_row(screen->rel, screen->rs, ra_screen_slot(screen->rel, ra_mark(screen)), false,
				  &screen->row);
}

void
ra_screen_salvage(RaScreen *screen)
{
	bool		timed_out = screen->timed_out;
	RaSalvage  *state;

	/*
	 * Loading the rules may have failed because a table that one of them reads is locked.  Load
	 * them again without that table.
	 */
	if (!screen->readable && (timed_out || screen->errcode == ERRCODE_LOCK_NOT_AVAILABLE))
	{
		(void) ra_run_watched(screen->stream_id, screen->options.timeout, read_without_waiting,
							  screen);
		timed_out = false;
	}
	if (!screen->readable)
		return;
	state = ra_salvage_begin(screen->rs, &screen->row, &screen->question, &screen->answer,
							 &screen->score, timed_out,
							 timed_out ? ra_interrupted_expression() : NULL);
	(void) ra_run_watched(screen->stream_id, screen->options.timeout, ra_salvage_run, state);
	screen->scored = ra_salvage_end(state, screen->errcode, screen->failure);

	/* the locks of the row's entities may have been released, or never taken */
	screen->unguarded |= screen->scored && screen->concurrency != RA_CONCURRENCY_COMMITTED;
}

/* Read the row with a rule set that leaves out the locked tables */
static void
read_without_waiting(void *arg)
{
	ra_without_waiting(try_reading, arg);
}

/* The step of read_without_waiting(); screen->readable tells whether it has succeeded */
static void
try_reading(void *arg)
{
	RaScreen   *screen = arg;
	int			errcode = screen->errcode;

	(void) attempt(screen, read_row);
	screen->errcode = errcode;
}

void
ra_screen_conclude(RaScreen *screen)
{
	if (screen->scored && screen->answer.missing_nodes != NULL)
		ra_note_missing_nodes(screen->rs, &screen->score);
	if (screen->scored && screen->unguarded)
		ra_note_missing_payments(screen->rs, &screen->score,
								 !(screen->score.partial && screen->checked_later));
	if (screen->scored && screen->rs->sanctions_rules != NULL && !has_sanctions_list())
		note_missing_lists(screen);
	if (screen->scored)
		screen->decision = ra_decision_or(screen->rs, &screen->score, screen->on_failure);
	else
		screen->decision = misses_limits(screen) ? RA_DENY : decide_unscored(screen);
	screen->overdue = screen->scored && screen->on_failure != RA_FAIL_OPEN &&
		ra_rules_are_overdue(screen->rs) && screen->decision < decide_unscored(screen);
	if (screen->overdue)
		screen->decision = decide_unscored(screen);

	/* at this point, screen->failure is set exactly if the score is incomplete */
	Assert(ra_screen_is_complete(screen) == (screen->failure == NULL));
	Assert(!screen->scored || (screen->readable && is_valid_score(screen->rs, &screen->score)));
	Assert(is_valid_decision(screen));
}

/* Is any sanctions list loaded? */
static bool
has_sanctions_list(void)
{
	Relation	rel = table_open(ra_extension_relid("sanctions_list"), AccessShareLock);
	SysScanDesc scan = systable_beginscan(rel, InvalidOid, false, SnapshotSelf, 0, NULL);
	bool		found = systable_getnext(scan) != NULL;

	systable_endscan(scan);
	table_close(rel, AccessShareLock);
	return found;
}

/* Mark the rules that read sanctions lists as unknown, because no such list is loaded */
static void
note_missing_lists(RaScreen *screen)
{
	for (int r = -1; (r = bms_next_member(screen->rs->sanctions_rules, r)) >= 0;)
		ra_note_unknown(screen->rs, &screen->score, r, ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE,
						"no sanctions list is loaded");
}

/* Return the decision that on_failure gives to a row without a reliable score */
static RaDecision
decide_unscored(const RaScreen *screen)
{
	RaDecision	worst = RA_DENY;
	bool		can_hold = screen->change.guards_payout || ra_screen_marks(&screen->options);

	/*
	 * Find the worst decision that the rules could have made.  A table without a stream has no
	 * rules.  If the row could be read, we know which rules might have fired.
	 */
	if (screen->stream_id == 0)
		worst = RA_APPROVE;
	else if (screen->readable && !screen->scored)
		worst = ra_worst_decision(screen->rs, &screen->score);
	return ra_failure_decision(screen->on_failure, worst,
							   worst == RA_DENY && can_hold && ra_has_reviews(screen->stream_id));
}

/*
 * Must a row without a score be denied because its limits could not be checked?  An UPDATE need
 * not, since it is checked again once it is stored.  Neither must a row that has no event time and
 * that the filters of all limits exclude.
 */
static bool
misses_limits(const RaScreen *screen)
{
	return screen->has_limits &&
		(screen->replaced == NULL || screen->question.limits == RA_LIMITS_ONLY) &&
		!(screen->readable && !screen->row.timed && !ra_limits_apply(screen));
}

void
ra_screen_await_nodes(RaScreen *screen, int waits)
{
	const RaSharedRow *shared = &screen->answer.shared;
	TimestampTz start = GetCurrentTimestamp();
	int			most = 1 << Min(waits, MOST_DOUBLINGS);
	int			pause = most / 4;

	/*
	 * The rows that we wait for may be waiting for this one at another owner node.  Withdraw our
	 * reservation, and pause for a random time.
	 */
	if (shared->undecided && (!shared->blocked || screen->question.combined))
	{
		ra_owner_hooks->settle(false);
		pause = (int) pg_prng_uint64_range(&pg_global_prng_state, 0, most);
	}
	ra_nodes_limit(*screen->patience);
	PG_TRY();
	{
		ra_owner_hooks->catch_up(&screen->rs->fs, shared->reserving, pause);
	}
	PG_FINALLY();
	{
		ra_nodes_limit(0);
	}
	PG_END_TRY();
	*screen->patience -=
		(int) Max(TimestampDifferenceMilliseconds(start, GetCurrentTimestamp()), 1);
}

bool
ra_screen_await_uncounted(RaScreen *screen)
{
	TimestampTz start = GetCurrentTimestamp();
	bool		limited = screen->options.timeout > 0;

	if (limited && *screen->patience <= 0)
		return false;
	(void) ra_run_watched(screen->stream_id, limited ? *screen->patience : 0, try_awaiting, screen);
	if (limited)
		*screen->patience -= (int) TimestampDifferenceMilliseconds(start, GetCurrentTimestamp());
	return !TransactionIdIsValid(screen->answer.uncounted);
}

/* Wait for the transaction RaAnswer.uncounted, and reset that field if the wait succeeds */
static void
try_awaiting(void *arg)
{
	RaAnswer   *answer = &((RaScreen *) arg)->answer;

	if (ra_attempt(GetUserId(), await_transaction, &answer->uncounted) == NULL)
		answer->uncounted = InvalidTransactionId;
}

/* Wait in the lock manager, which detects deadlocks and shows the wait in pg_blocking_pids() */
static void
await_transaction(void *xid)
{
	XactLockTableWait(*(TransactionId *) xid, NULL, NULL, XLTW_None);
}

void
ra_screen_describe(const RaScreen *screen, void (*step) (void *arg), void *arg)
{
	if (screen->options.timeout > 0 || screen->score.partial)
		ra_without_waiting(step, arg);
	else
		step(arg);
}

void
ra_screen_lock_stored(const RaScreen *screen, TupleTableSlot *stored)
{
	RaScreen	other = *screen;

	if (screen->concurrency != RA_CONCURRENCY_SERIAL)
		return;
	other.slot = stored;
	(void) ra_run_watched(screen->stream_id, screen->options.timeout, read_and_lock, &other);
}

/*
 * Run a step and return its error message, or NULL.  A subtransaction costs a microsecond, so it is
 * used only if the step can fail.
 */
static char *
attempt(RaScreen *screen, void (*step) (void *arg))
{
	char	   *failure;

	screen->row.values = NULL;	/* old values may belong to another rule set */
	screen->identified = screen->readable = false;
	screen->score = (RaScore) {0};
	screen->rs = ra_assess_ruleset_ready(screen->stream_id);
	if (screen->rs != NULL && !screen->rs->fs.nature.may_fail && !ra_screen_computes(screen->rel))
	{
		step(screen);
		return NULL;
	}
	failure = ra_attempt(GetUserId(), step, screen);
	if (failure != NULL)
		screen->errcode = ra_attempt_errcode();
	return failure;
}

/* Have the rules just changed, so that the owners of shared entities may still be loading them? */
static bool
owners_may_be_loading(void)
{
	RaDatabase *db = ra_my_database();

	return db != NULL &&
		!TimestampDifferenceExceeds((TimestampTz) pg_atomic_read_u64(&db->reloaded_at),
									GetCurrentTimestamp(), LOADING_MS);
}

/* Load the rules, extract the columns that they need, and compute the row's lock keys */
static void
read_row(void *arg)
{
	RaScreen   *screen = arg;
	RaRuleSet  *rs = screen->rs;

	if (rs == NULL)
	{
		const RaRuleSet *known = ra_ruleset_known(screen->stream_id, RA_FOR_SCREENS);

		rs = screen->rs = ra_assess_ruleset(screen->stream_id, RA_FOR_SCREENS,
											RelationGetRelationName(screen->rel));
		if (rs != known)
			ra_deadline_restart(1);
	}
	if (ra_has_shared(&rs->fs) && owners_may_be_loading())
		ra_deadline_restart(LOADING_PERIODS);
	ra_screen_row(screen->rel, rs, ra_mark_reset(screen), false, &screen->row);
	if (screen->replaced != NULL)
	{
		ra_screen_row(screen->rel, rs, screen->replaced, true, &screen->old_row);
		screen->question.replaced = &screen->old_row;
		ra_row_identify(&rs->fs, &screen->row);
		screen->identified = true;
	}
	if (screen->overwritten != NULL)
	{
		ra_screen_row(screen->rel, rs, screen->overwritten, true, &screen->overwritten_row);
		screen->question.overwritten = &screen->overwritten_row;
	}
	if (screen->question.check_move)
		ra_screen_row(screen->rel, rs, screen->slot, false, &screen->question.given);
	screen->readable = true;
	rs->fs.busy_lookup = -1;
	ra_idle_reset(rs, &screen->question);
	ra_limits_strengthen(screen);
	if (screen->concurrency != RA_CONCURRENCY_COMMITTED)
		ra_screen_entities(rs, &screen->row, screen->options.entities,
						   screen->concurrency == RA_CONCURRENCY_PENDING,
						   &screen->entities);
}

RaDecided *
ra_screen_decided(RaScreen *screen)
{
	const RaScore *score = &screen->score;
	const RaBasis *basis = screen->answer.basis;
	int			n = score->nfired + score->nshadow;
	RaDecided  *decided;

	Assert(ra_screen_is_complete(screen) && !ra_screen_refuses(screen));
	if (score->nfailed > 0 ||
		(needs_alert(screen) && ra_attempt(GetUserId(), draft_alert, screen) != NULL))
		return NULL;

	decided = MemoryContextAlloc(decided_context(screen),
								 offsetof(RaDecided, fired) + n * sizeof(int32));
	decided->draft = screen->draft;
	decided->fingerprint = ra_screen_fingerprint(&screen->rs->fs, &screen->row);
	decided->reserved = screen->answer.shared.reserved;
	decided->denied = screen->decision == RA_DENY;
	decided->excuse = screen->excuse;
	decided->basis = NULL;

	/*
	 * The basis lets the worker confirm the score without computing it.  Keep none if this
	 * transaction has changed the rules, since all its changes have the same version number.
	 */
	if (basis != NULL && bms_is_empty(score->unknown) && !ra_has_shared(&screen->rs->fs) &&
		!ra_stream_invalidated())
	{
		decided->basis = memcpy(MemoryContextAlloc(decided_context(screen), basis->size), basis,
								basis->size);
		watch_inputs(screen->rs);
	}
	decided->nfired = n;
	for (int i = 0; i < n; i++)
		decided->fired[i] = ra_score_fired(screen->rs, score, i)->expr.id;
	return decided;
}

bool
ra_screen_owes_alert(const RaScreen *screen)
{
	return ra_is_alert(screen->decision) &&
		(screen->failure != NULL || ra_has_reviews(screen->stream_id));
}

RaDecided *
ra_screen_alert_only(RaScreen *screen)
{
	RaDecided  *decided;

	if (!ra_screen_owes_alert(screen) || !screen->scored || !screen->row.timed ||
		!needs_alert(screen) || ra_attempt(GetUserId(), draft_alert, screen) != NULL)
		return NULL;
	decided = palloc0(sizeof(RaDecided));
	decided->draft = screen->draft;
	decided->denied = screen->decision == RA_DENY;
	return decided;
}

/* Do a score's rules call for an alert? */
static inline bool
rules_alert(const RaScore *score)
{
	return ra_is_alert(score->decision) && score->lead >= 0;
}

/* Does a scored row get an alert?  A denial by on_failure alone needs none. */
static bool
needs_alert(const RaScreen *screen)
{
	return (rules_alert(&screen->score) && screen->excuse == RA_RULING_NONE) ||
		(screen->decision == RA_REVIEW && ra_screen_owes_alert(screen));
}

/*
 * Make the worker score the row again if this transaction goes on to change a list, a model,
 * another stream or a referenced table that the rules read.
 */
static void
watch_inputs(const RaRuleSet *rs)
{
	const RaFeatureSet *fs = &rs->fs;
	ListCell   *lc;

	if (rs->reads_lists || rs->nmodels > 0)
		ra_later_changes_watch(fs->relid, InvalidOid);
	foreach(lc, fs->sources)
		ra_later_changes_watch(fs->relid, ((const RaFeatureSet *) lfirst(lc))->relid);
	for (int r = 0; r < fs->nreferences; r++)
		ra_later_changes_watch(fs->relid, fs->references[r].relid);
}

/*
 * Return the memory context for the row's decision.  A new row's decision must last as long as the
 * statement.  An updated row's need not, since stored/updates.c copies it.
 */
static MemoryContext
decided_context(const RaScreen *screen)
{
	return screen->replaced == NULL ? screen->cxt : CurrentMemoryContext;
}

/* Draft the alert.  If an output function fails here, the worker raises the alert instead. */
static void
draft_alert(void *arg)
{
	ra_screen_describe(arg, make_draft, arg);
}

/*
 * Build screen->draft, the row's alert.  If no rule calls for an alert, say in it why the row is
 * reviewed.
 */
static void
make_draft(void *arg)
{
	static RaStreamCounters counters;	/* a dummy: only the worker counts alerts */
	RaScreen   *screen = arg;
	int			level = ra_settings_enter_scoring();

	screen->draft = ra_alert_draft(decided_context(screen), screen->rs, &counters, &screen->row,
								   &screen->score, false);
	if (!rules_alert(&screen->score))
	{
		const char *skipped = ra_screen_skipped(screen);

		ra_alert_for_review(screen->draft, screen->failure != NULL ? "on_failure" : "review_at",
							screen->failure == NULL ? "every row is reviewed" :
							skipped != NULL ? psprintf("not evaluated: %s", skipped) :
							"the row could be scored only in part");
		ra_alert_identify(screen->draft, screen->rs, &screen->row);
	}
	else if (ra_alert_snoozed(screen->draft) && screen->decision == RA_REVIEW &&
			 ra_has_reviews(screen->stream_id))
		ra_alert_ignore_snooze(screen->draft);
	ra_settings_leave(level);
}

#ifdef USE_ASSERT_CHECKING
/*
 * Are all fired rules active, and is the score the sum of their points?  The sum is not checked if
 * a model sets a rule's points, since these change when a user's function scores another row.
 */
static bool
is_valid_score(const RaRuleSet *rs, const RaScore *score)
{
	int			total = 0;
	bool		graded = false;

	if (score->nfired + score->nshadow > rs->nrules)
		return false;
	for (int i = 0; i < score->nfired; i++)
	{
		if (score->fired[i] < 0 || score->fired[i] >= rs->nrules ||
			rs->rules[score->fired[i]].status != RA_RULE_ACTIVE)
			return false;
		total += rs->rules[score->fired[i]].worth;
		graded |= rs->rules[score->fired[i]].graded != NULL;
	}
	return score->score == Max(0, Min(100, graded ? score->total : total));
}

/*
 * Does the decision follow from the score or from on_failure?  on_failure decides about a row
 * without a score.  It can also make the decision stricter if a rule is unknown or may be outdated.
 */
static bool
is_valid_decision(const RaScreen *screen)
{
	if (!screen->scored)
		return screen->decision == (misses_limits(screen) ? RA_DENY : decide_unscored(screen));
	if (ra_unknown_limit(screen->rs, &screen->score) != NULL)
		return screen->decision == RA_DENY;
	return screen->decision == screen->score.decision ||
		(screen->on_failure != RA_FAIL_OPEN && screen->decision > screen->score.decision &&
		 (screen->overdue || !bms_is_empty(screen->score.unknown)));
}
#endif
