/*
 * screen.c
 *	  risk_alert.screen(): a BEFORE trigger that scores a row before it is stored.
 *
 * The trigger writes the score and the decision into the row's columns.  If the decision is deny,
 * it can also skip the row or fail the statement.  A row goes through three phases:
 *
 * 1. classify() finds out what kind of row it is.  An INSERT trigger also fires for rows that are
 *	  already stored, and these keep their decision (stored/).  For all others, row/change.c says
 *	  how the change is treated, with or without a life cycle.
 * 2. decide() scores it.  It runs the steps of score/decide.c in the order that choose_step()
 *	  picks.  An ordinary payment takes one step.  A row that only becomes paid is checked by the
 *	  rules that read no window (payment/payout.c).
 * 3. carry_out() refuses the row (refusal/outcome.c), or fills in its columns (row/mark.c).  The
 *	  alert is written once the row is stored (after_row.c).
 *
 * A stored row that the screen has not checked against the limits, such as that of a plain UPDATE,
 * goes through phase 2 afterwards (ra_screen_stored(), and score/limits.c).
 *
 * Features count the rows that are committed when the row is scored, plus the transaction's own
 * changes, regardless of the isolation level and of the worker's lag
 * (features/overlay/unapplied.h).  Concurrent payments do not see each other unless entity locks
 * serialize them (row/entities.c).
 *
 * To compute a feature, the session takes the cached windows and adds the changes that the worker
 * has not applied yet.  If it does not know all of these changes, it reads the window, or its later
 * part, from the table (rules/newrow/cache_trust.c).  A row that arrives out of order must also fit
 * the windows of later rows (rules/newrow/later_windows.c).  With concurrency=pending, an accepted
 * row is reserved until it is stored (score/reserve.c).
 *
 * The queued event carries the decision (capture/ruling.c).  If the row, the rules or a window
 * differs from what the screen saw, the worker scores the row again (worker/score/rulings.c).  A refused
 * row never reaches the queue.  It goes through shared memory to the worker (refusal/refused.c),
 * which also adds it to the windows that count refusals (worker/attempts.c).
 */
#include "postgres.h"

#include "catalog/pg_trigger.h"
#include "commands/trigger.h"
#include "executor/executor.h"
#include "portability/instr_time.h"
#include "utils/inval.h"
#include "utils/rel.h"

#include "base/citus.h"
#include "capture/bypass/replicated.h"
#include "capture/capture.h"
#include "features/overlay/running.h"
#include "features/table/large_reads.h"
#include "rules/newrow/assumed.h"
#include "rules/newrow/owners.h"
#include "rules/score/unknown.h"
#include "runtime/warm_start.h"
#include "screen/after_row.h"
#include "screen/payment/payment.h"
#include "screen/payment/payout.h"
#include "screen/refusal/outcome.h"
#include "screen/review/passes.h"
#include "screen/review/review.h"
#include "screen/review/verdict.h"
#include "screen/row/mark.h"
#include "screen/row/setup.h"
#include "screen/score/altered.h"
#include "screen/score/decide.h"
#include "screen/score/limits.h"
#include "screen/score/reserve.h"
#include "screen/score/result.h"
#include "screen/screen.h"
#include "screen/screening.h"
#include "screen/stats/counters.h"
#include "screen/stored/reinsert.h"
#include "screen/stored/updates.h"
#include "screen/stored/upsert.h"
#include "screen/timeout/expired.h"

/*
 * The maximum number of times that a row is scored again because shards have moved or a table was
 * rewritten
 */
#define MAX_RELOADS 3

/* What the trigger has fired for.  Only the first two kinds get a decision of their own. */
typedef enum RowKind
{
	ROW_NEW,
	ROW_CHANGED,				/* the new version of an updated row */
	ROW_SETTLED,				/* it is not judged: it only moves to another partition, changes
								 * nothing that the rules read, or was decided by an earlier
								 * trigger or a review */
	ROW_RETURNING,				/* the transaction has deleted it, and puts it back */
	ROW_DUPLICATE,				/* a unique index has it already; see Row.duplicate */
	ROW_RETRY,					/* an UPDATE that repeats the stored row, or scores no worse */
	ROW_PAID					/* it becomes paid, the payout check has accepted it, and it keeps
								 * its decision */
} RowKind;

typedef enum Step
{
	STEP_EVALUATE,				/* load the rules, read the row, lock its entities, and score it */
	STEP_ASK_AGAIN,				/* score it under another assumption, in the time that is left */
	STEP_SALVAGE,				/* after a failure, evaluate the rules that it does not affect */
	STEP_AWAIT_NODES,			/* wait for rows that other nodes have reserved */
	STEP_AWAIT_STATEMENTS,		/* wait for rows that running statements of this node have
								 * reserved */
	STEP_AWAIT_UNCOUNTED,		/* wait for a transaction whose rows cannot be counted */
	STEP_AWAIT_DUPLICATE,		/* wait for the transaction that stores a row with the same key */
	STEP_COMPARE,				/* score the stored version of an updated row */
	STEP_DONE
} Step;

/* Which result the row is assumed to be stored with; see assumes_other_result() */
typedef enum Assumption
{
	ASSUME_APPROVED, ASSUME_OWN_RESULT, ASSUME_SETTLED
} Assumption;

/* A row on its way through the trigger */
typedef struct Row
{
	RaScreen	screen;
	RaScreening *statement;
	const TriggerData *call;
	instr_time	start;
	int			locks;			/* ra_screen_locks() at the start */

	RowKind		kind;
	TupleTableSlot *original;	/* ROW_RETURNING: the deleted row */
	RaRetryKind duplicate;		/* ROW_DUPLICATE: what the INSERT does with it */
	RaRetry		retry;

	/* the steps so far */
	Assumption	assumption;
	int			approved_rank;	/* ra_score_rank() of the result under ASSUME_APPROVED */
	int			reloads;
	int			node_waits;
	bool		compared;		/* true after STEP_COMPARE */
	bool		awaited_statements;
	bool		gave_up;		/* true if STEP_AWAIT_UNCOUNTED has timed out */
} Row;

PG_FUNCTION_INFO_V1(ra_screen);

static void remember_inputs(const Row *row);
static void judge(Row *row, const Trigger *trigger);
static void stop_if_due(RaScreen *screen, RaScreening *statement);
static const char *check_stored(RaScreen *screen, const Trigger *trigger);
static RowKind classify(Row *row);
static RowKind classify_change(Row *row);
static void keep_mark(RaScreen *screen, const Trigger *trigger);
static bool keeps_old_decision(Row *row);
static bool keeps_reviewed(Row *row, RaDecision decision);
static bool keeps_stricter(Row *row);
static bool changes_no_input(RaScreen *screen, const TriggerData *call);
static bool records_outcome(Row *row);
static TupleTableSlot *find_original(RaScreen *screen, const TriggerData *call);
static void decide(Row *row);
static Step choose_step(Row *row, Step last);
static Step choose_after_failure(RaScreen *screen);
static bool needs_all_owners(const RaScreen *screen);
static bool assumes_other_result(Row *row);
static bool postpones_limits(const Row *row);
static bool can_check_stored(const RaScreen *screen);
static bool has_outdated_rules(const RaScreen *screen);
static bool awaits_other_nodes(const RaScreen *screen, bool first);
static RaRetryKind examine_duplicate(Row *row);
static void compare_with_stored(Row *row);
static void start_over(Row *row);
static HeapTuple carry_out(Row *row);
static bool needs_no_check(const Row *row);
static HeapTuple admit_unscored(Row *row, HeapTuple tuple);
static HeapTuple apply_decision(Row *row);
static void check_policies(const Row *row);
static void hand_over(Row *row);

Datum
ra_screen(PG_FUNCTION_ARGS)
{
	TriggerData *call = (TriggerData *) fcinfo->context;
	Row			row = {.statement = fcinfo->flinfo->fn_extra, .call = call, .retry.call = call,
	.locks = ra_screen_locks()};
	HeapTuple	result;

	if (row.statement == NULL)
		ra_await_update();
	INSTR_TIME_SET_CURRENT(row.start);
	if ((ra_citus_applies_move() || ra_ending_reservations) && CALLED_AS_TRIGGER(fcinfo))
		return PointerGetDatum(call->tg_newtuple != NULL ? call->tg_newtuple : call->tg_trigtuple);
	if (row.statement == NULL)
		row.statement = ra_screening_begin(fcinfo);
	if (row.statement->restoring)
		return PointerGetDatum(call->tg_trigtuple);

	row.kind = classify(&row);
	judge(&row, call->tg_trigger);
	if (row.kind == ROW_CHANGED && keeps_old_decision(&row))
		row.kind = ROW_SETTLED;
	result = carry_out(&row);
	if (result != NULL && row.screen.has_limits && needs_no_check(&row))
		ra_limits_remember(&row.screen, result);
	if (result != NULL && row.kind != ROW_SETTLED && row.kind != ROW_DUPLICATE)
		ra_payment_remember(&row.screen);
	if (result != NULL)
		remember_inputs(&row);

	ra_screen_unlock(row.locks);
	if (ra_owner_hooks != NULL)
		ra_owner_hooks->settle(result != NULL);
	return PointerGetDatum(result);
}

/* Remember what the rules have read, if a later trigger can change the row */
static void
remember_inputs(const Row *row)
{
	/* a returning row has not been classified, but counts as a new one once it is stored */
	static const RaTransition returns = {RA_ABSENT, RA_OPEN, RA_RELEASE};
	const RaScreen *screen = &row->screen;
	const RaTransition *transition = row->kind == ROW_RETURNING ? &returns :
		&screen->change.transition;
	bool		is_update = screen->replaced != NULL;
	bool		is_denied;

	if (!screen->readable || row->kind == ROW_DUPLICATE ||
		!ra_may_be_altered(screen->rel, is_update, transition))
		return;

	/* the values of a row that is marked as denied must not exempt another row */
	if (row->kind == ROW_NEW || row->kind == ROW_CHANGED)
		is_denied = screen->decision == RA_DENY && ra_screen_marks(&screen->options);
	else
		is_denied = ra_is_marked(screen->rel, row->call->tg_trigger,
								 is_update ? screen->replaced : screen->slot, RA_DENY);
	if (!is_denied)
		ra_altered_remember(screen->rs, is_update ? &screen->old_row : NULL, &screen->row,
							transition);
}

/*
 * Give a classified row its decision.  A row that becomes paid and needs no new decision gets the
 * payout check instead (payment/payout.c).
 */
static void
judge(Row *row, const Trigger *trigger)
{
	RaScreen   *screen = &row->screen;

	if (row->kind == ROW_NEW || row->kind == ROW_CHANGED)
		decide(row);
	if ((row->kind == ROW_SETTLED || row->kind == ROW_RETRY) &&
		ra_payout_is_checked(screen->rs, &screen->change.transition))
	{
		start_over(row);
		row->kind = ROW_CHANGED;
		ra_payout_begin(screen);
		decide(row);
		ra_payout_conclude(screen);
	}
	if (row->kind != ROW_NEW && row->kind != ROW_CHANGED)
		return;
	if (screen->change.guards_payout)
		ra_payment_conclude(screen, trigger);
	if (screen->change.may_use_pass)
		ra_apply_pass(screen);
	if (screen->question.at_payout && screen->decision == RA_APPROVE)
		row->kind = ROW_PAID;
}

const char *
ra_screen_stored(int32 stream_id, Relation rel, const Trigger *trigger, TupleTableSlot *old,
				 TupleTableSlot *stored, const RaTransition *transition)
{
	bool		pays = transition->action == RA_PAY && !transition->forced;

	return check_stored(&(RaScreen) {.stream_id = stream_id, .rel = rel, .has_limits = true,
									 .slot = stored, .overwritten = old,
									 .question.limits = RA_LIMITS_ONLY, .question.at_payout = pays,
									 .change.transition.forced = transition->forced}, trigger);
}

void
ra_screen_judge_stored(int32 stream_id, Relation rel, const Trigger *trigger, TupleTableSlot *stored,
					   const RaRowChange *change)
{
	RaScreen	screen = {.stream_id = stream_id, .rel = rel, .slot = stored, .change = *change,
	.question.limits = RA_LIMITS_LATER};

	/* only a release or new terms are scored again, and it is too late to use a pass */
	screen.change.scored = ra_is_judged(&change->transition) ? RA_SCORED_ALWAYS : RA_SCORED_NEVER;
	screen.change.may_use_pass = false;
	(void) check_stored(&screen, trigger);
}

void
ra_screen_judge_altered(int32 stream_id, Relation rel, TupleTableSlot *old, TupleTableSlot *stored,
						const List *rule_ids, bool compare)
{
	RaScreen	screen = {.stream_id = stream_id, .rel = rel, .slot = stored, .overwritten = old,
	.change = {.scored = RA_SCORED_ALWAYS, .may_use_pass = true}, .altered = rule_ids};

	ra_payout_begin(&screen);
	if (compare)
	{
		RaScreen	former = screen;

		former.slot = old;
		former.baseline = true;
		(void) check_stored(&former, ra_screen_trigger(rel));
		if ((screen.altered = former.altered) == NIL)
			return;
	}
	(void) check_stored(&screen, ra_screen_trigger(rel));
}

void
ra_screen_try_update(int32 stream_id, Relation rel, const Trigger *trigger, TupleTableSlot *old,
					 TupleTableSlot *new, HTAB *assumed)
{
	RaScreening statement = {0};
	RaStatementRows rows = {0};
	TriggerData call = {.tg_relation = rel, .tg_trigger = unconstify(Trigger *, trigger)};
	Row			row = {.statement = &statement, .call = &call, .locks = ra_screen_locks()};
	RaScreen   *screen = &row.screen;
	const RaTransition *transition = &screen->change.transition;

	statement.screen = (RaScreen) {
		.stream_id = stream_id, .rel = rel, .has_limits = ra_capture_has_limits(RelationGetRelid(rel)),
		.cxt = CurrentMemoryContext, .subxact = GetCurrentSubTransactionId(), .patience = &statement.patience,
		.rows = &rows, .tuple = ExecCopySlotHeapTuple(new), .slot = new, .replaced = old, .dry_run = true,
		.question.assumed = assumed
	};
	ra_screen_configure(&statement.screen, trigger);
	statement.screen.on_deny = RA_DENY_ERROR;
	statement.patience = ra_screening_patience(&statement.screen.options);
	*screen = statement.screen;
	row.kind = classify_change(&row);
	judge(&row, trigger);
	if (row.kind == ROW_CHANGED)
		stop_if_due(screen, &statement);
	if (row.kind == ROW_CHANGED && !screen->question.at_payout && ra_screen_is_complete(screen))
		ra_assume_stored(assumed, &screen->rs->fs, &screen->row, &screen->answer);
	ra_screen_unlock(row.locks);
	if (ra_owner_hooks != NULL)
		ra_owner_hooks->settle(false);

	/*
	 * Check the limits as after_row.c would after the real UPDATE. A paid row may enter further
	 * limits, and a referenced table may have changed its amount.
	 */
	if (screen->has_limits && transition->action == RA_PAY && !transition->forced)
		(void) check_stored(&(RaScreen) {.stream_id = stream_id, .rel = rel, .has_limits = true, .slot = screen->slot,
										 .overwritten = old, .dry_run = true, .question.limits = RA_LIMITS_ONLY,
										 .question.at_payout = true, .question.assumed = assumed}, trigger);
}

/* Raise the error for a row that is held or denied */
static void
stop_if_due(RaScreen *screen, RaScreening *statement)
{
	ra_screen_report_failure(screen, &statement->told_unguarded);
	if (screen->held)
		ra_screen_hold(screen);
	if (ra_screen_refuses(screen))
		ra_screen_refuse(screen);
}

/*
 * Score a row that is already stored, and raise an error if it is stopped.  It is scored like an
 * UPDATE that replaces the row by itself, so that it counts only once.  A forced row is never
 * refused.  Returns the reason for an alert if a forced row exceeds a limit or cannot be checked,
 * and otherwise NULL.  For a baseline, this only removes the rules that fire from stored->altered.
 */
static const char *
check_stored(RaScreen *stored, const Trigger *trigger)
{
	RaScreening statement = {0};
	RaStatementRows rows = {0};
	Row			row = {*stored, &statement, .locks = ra_screen_locks()};
	RaScreen   *screen = &row.screen;
	RaScreenOptions *options = &screen->options;
	bool		forced = screen->change.transition.forced;
	bool		limits_only = screen->question.limits == RA_LIMITS_ONLY;
	const char *limit;

	/* it is too late to mark or skip the row */
	ra_screen_configure(screen, trigger);
	options->score_attno = options->decision_attno = InvalidAttrNumber;
	options->skipped_attno = options->result_attno = InvalidAttrNumber;
	screen->on_deny = RA_DENY_ERROR;
	screen->would_mark = screen->overwritten == NULL && options->on_deny == RA_DENY_MARK;
	if (limits_only)
		screen->on_failure = RA_FAIL_OPEN;
	if (screen->altered != NIL)
		screen->concurrency = RA_CONCURRENCY_COMMITTED;
	statement.patience = ra_screening_patience(options);
	screen->cxt = CurrentMemoryContext;
	screen->subxact = GetCurrentSubTransactionId();
	screen->patience = &statement.patience;
	screen->rows = &rows;
	screen->replaced = screen->slot;
	screen->no_wait = ra_timeout_has_expired(screen->stream_id);
	statement.screen = *screen;
	row.kind = screen->change.scored == RA_SCORED_NEVER ? ROW_SETTLED : ROW_CHANGED;
	judge(&row, trigger);
	for (int i = 0; screen->baseline && screen->scored && i < screen->score.nfired; i++)
		stored->altered = list_delete_int(list_copy(stored->altered),
										  ra_score_fired(screen->rs, &screen->score, i)->expr.id);

	/* the limits may have been dropped since the statement began */
	if (!forced && !screen->baseline &&
		(!limits_only || screen->rs == NULL || screen->rs->has_limits) &&
		(screen->altered == NIL || ra_altered_rules_matter(screen, screen->altered)))
	{
		stop_if_due(screen, &statement);
		if (screen->dry_run && ra_screen_is_complete(screen))
			ra_assume_stored(screen->question.assumed, &screen->rs->fs, &screen->row, &screen->answer);
		else if (screen->has_limits && ra_screen_is_complete(screen) &&
				 screen->concurrency == RA_CONCURRENCY_PENDING)
			ra_reserve(&screen->rs->fs, &screen->row, &screen->answer, true, false);
	}
	ra_screen_unlock(row.locks);
	if (ra_owner_hooks != NULL)
		ra_owner_hooks->settle(!screen->dry_run);
	if (!forced)
		return NULL;
	if (screen->failure != NULL ||
		(screen->scored && ra_unknown_limit(screen->rs, &screen->score) != NULL))
		return "a payment that could not be stopped could not be compared with the limits";
	if ((limit = ra_limits_refusing(screen)) == NULL)
		return NULL;
	return psprintf("a payment that could not be stopped exceeds limit \"%s\"", limit);
}


/*
 * 1. What kind of row is it?
 */

static RowKind
classify(Row *row)
{
	RaScreen   *screen = &row->screen;
	const RaScreening *statement = row->statement;
	const TriggerData *call = row->call;

	*screen = statement->screen;
	screen->sources = list_concat(ra_statements_deleted_from(screen->stream_id), screen->detached);
	if (TRIGGER_FIRED_BY_UPDATE(call->tg_event))
	{
		screen->replaced = call->tg_trigslot;
		screen->slot = call->tg_newslot;
		screen->tuple = call->tg_newtuple;
		if (ra_is_writing_verdict(screen->stream_id) ||
			ra_upsert_is_screened(screen, statement, call))
			return ROW_SETTLED;
		return classify_change(row);
	}

	screen->slot = call->tg_trigslot;
	screen->tuple = call->tg_trigtuple;
	if (ra_statement_moves_row(statement->target))
		return ROW_SETTLED;
	if ((row->original = find_original(screen, call)) != NULL)
		return ROW_RETURNING;
	if (classify_change(row) == ROW_SETTLED)
		return ROW_SETTLED;
	row->retry.target = statement->target;
	if (ra_retry_is_expected(&row->retry))
		row->duplicate = ra_upsert_find_duplicate(screen, statement, &row->retry);
	return row->duplicate != RA_RETRY_NONE ? ROW_DUPLICATE : ROW_NEW;
}

/* Set screen->change, and find out from it whether the row must be scored */
static RowKind
classify_change(Row *row)
{
	RaScreen   *screen = &row->screen;
	const TriggerData *call = row->call;
	RaWrite		write = screen->replaced == NULL ? RA_WRITE_INSERT :
		ra_statement_is_upsert(row->statement->target) ? RA_WRITE_UPSERT :
		screen->options.updates ? RA_WRITE_UPDATE : RA_WRITE_UPDATE_AS_NEW;

	screen->change = ra_classify_change(write, ra_payment_prepare(screen, call->tg_trigger));
	switch (screen->change.scored)
	{
		case RA_SCORED_ALWAYS:
			break;
		case RA_SCORED_IF_NEW_INPUT:
			if (changes_no_input(screen, call))
				return ROW_SETTLED;
			break;
		case RA_SCORED_UNLESS_RETRY:
			if (ra_upsert_is_unchanged(screen, call))
				return ROW_RETRY;
			break;
		case RA_SCORED_NEVER:
			keep_mark(screen, call->tg_trigger);
			return ROW_SETTLED;
	}
	if (write == RA_WRITE_INSERT)
		return ROW_NEW;
	return keeps_reviewed(row, RA_DENY) ? ROW_SETTLED : ROW_CHANGED;
}

/* Give a row that is not scored the mark that it had.  A forced payment without one is approved. */
static void
keep_mark(RaScreen *screen, const Trigger *trigger)
{
	const RaTransition *transition = &screen->change.transition;
	TupleTableSlot *old = screen->replaced;

	if (transition->action == RA_RELEASE && transition->forced &&
		(old == NULL || ra_stored_mark(screen->rel, trigger, old) == NULL))
		screen->tuple = ra_mark_as_approved(screen);
	else if (old != NULL)
		screen->tuple = ra_mark_as_stored(screen, old);
}

/* If a scored UPDATE must keep the decision of the old version, copy that, and return true */
static bool
keeps_old_decision(Row *row)
{
	const RaScreen *screen = &row->screen;

	/* a payment that waits for a verdict keeps waiting, even if the rules would now approve it */
	if (screen->decision < RA_REVIEW && keeps_reviewed(row, RA_REVIEW))
		return true;
	if (screen->change.milder != RA_MILDER_ALWAYS && keeps_stricter(row))
		return true;

	/* an approved payment needs no second review if the UPDATE only records its outcome */
	return screen->decision == RA_REVIEW && screen->change.may_record_outcome &&
		records_outcome(row) && keeps_reviewed(row, RA_APPROVE);
}

/*
 * If a review has given the old version of an updated row this decision, copy its score and
 * decision to the new version, and return true.
 */
static bool
keeps_reviewed(Row *row, RaDecision decision)
{
	RaScreen   *screen = &row->screen;

	if (!ra_review_holds(screen->stream_id, screen->rel, row->call->tg_trigger, screen->replaced,
						 decision))
		return false;
	screen->tuple = ra_mark_as_stored(screen, screen->replaced);
	return true;
}

/*
 * If the old version of an updated row has a stricter decision than the new one, and
 * RaRowChange.milder does not let this UPDATE lift it, keep the old score and decision, and return
 * true.
 */
static bool
keeps_stricter(Row *row)
{
	RaScreen   *screen = &row->screen;
	const RaFeatureSet *fs;
	const char *mark;
	Bitmapset  *changed;
	bool		is_stricter = false;

	if (!screen->readable || screen->held || (mark = ra_stored_mark(screen->rel, row->call->tg_trigger, screen->replaced)) == NULL)
		return false;
	for (int decision = screen->decision + 1; decision <= RA_DENY; decision++)
		is_stricter |= ra_names_decision(mark, (RaDecision) decision);
	if (!is_stricter)
		return false;
	fs = &screen->rs->fs;
	changed = bms_intersect(ra_changed_columns(fs, &screen->old_row, &screen->row), screen->rs->active_columns);
	if (screen->change.milder == RA_MILDER_IF_NEW_NUMBER &&
		(ra_any_number_rises(fs, &screen->old_row, &screen->row, changed) ||
		 ra_any_number_rises(fs, &screen->row, &screen->old_row, changed)))
		return false;
	screen->tuple = ra_mark_as_stored(screen, screen->replaced);
	return true;
}

/*
 * Does an UPDATE change no column that active rules read?  The screen's own columns are ignored.
 * So are those of ra_screen_outcomes(), since recording a payment's outcome must not change its
 * decision.
 */
static bool
changes_no_input(RaScreen *screen, const TriggerData *call)
{
	Bitmapset  *inputs;

	if (!ra_screen_read(screen))
		return false;
	inputs = bms_del_members(ra_screen_active_inputs(call, screen->rs), ra_marked_columns(screen));
	if (ra_screen_same(screen->rel, inputs, screen->slot, screen->replaced))
		return true;
	inputs = bms_del_members(inputs, ra_screen_outcomes(screen->rel, screen->rs));
	return ra_screen_same(screen->rel, inputs, screen->slot, screen->replaced);
}

/*
 * Does an UPDATE only record the payment's outcome?  It must change a column that the stream
 * declares as set later, and no other that active rules read.  The new version must be marked as
 * approved, and its score must be complete.
 */
static bool
records_outcome(Row *row)
{
	RaScreen   *screen = &row->screen;
	const TriggerData *call = row->call;
	Bitmapset  *late;
	Bitmapset  *others;

	if (!ra_screen_is_complete(screen) ||
		!ra_is_marked(screen->rel, call->tg_trigger, call->tg_newslot, RA_APPROVE))
		return false;
	late = ra_screen_late_columns(screen->rel, screen->rs);
	others = bms_del_members(ra_screen_active_inputs(call, screen->rs), ra_marked_columns(screen));
	others = bms_del_members(others, late);
	return !ra_screen_same(screen->rel, late, call->tg_newslot, screen->replaced) &&
		ra_screen_same(screen->rel, others, call->tg_newslot, screen->replaced);
}

/*
 * If the transaction is putting back a row that it has deleted, return the deleted row, else NULL
 */
static TupleTableSlot *
find_original(RaScreen *screen, const TriggerData *call)
{
	RaOrigin	origin = RA_ORIGIN_REPLACEMENT;
	TupleTableSlot *original = NULL;

	if (screen->sources == NIL)
		return NULL;
	if (ra_screen_read(screen))
		origin = ra_reinsert_origin(call, screen->sources, &screen->rs->fs, &screen->row,
									ra_marked_columns(screen), &original);
	screen->takes_deleted = origin != RA_ORIGIN_NEW;
	return original;
}


/*
 * 2. What is its decision?
 */

/* Set the row's decision.  A row that turns out to be a duplicate or a retry changes its kind. */
static void
decide(Row *row)
{
	RaScreen   *screen = &row->screen;

	ra_large_read[0] = '\0';
	for (Step step = STEP_EVALUATE; step != STEP_DONE; step = choose_step(row, step))
	{
		switch (step)
		{
			case STEP_EVALUATE:
				row->assumption = ASSUME_APPROVED;
				ra_screen_evaluate(screen);
				break;
			case STEP_ASK_AGAIN:
				ra_screen_ask_again(screen);
				break;
			case STEP_SALVAGE:
				ra_screen_salvage(screen);
				break;
			case STEP_AWAIT_NODES:
				ra_screen_unlock(row->locks);
				ra_screen_await_nodes(screen, row->node_waits++);
				break;
			case STEP_AWAIT_STATEMENTS:
				ra_screen_unlock(row->locks);
				ra_running_wait(screen->answer.statements, screen->patience);
				row->awaited_statements = true;
				break;
			case STEP_AWAIT_UNCOUNTED:
				ra_screen_unlock(row->locks);
				if (screen->question.reserves)
					ra_owner_hooks->settle(false);
				row->gave_up = !ra_screen_await_uncounted(screen);
				break;
			case STEP_AWAIT_DUPLICATE:
				/* the other transaction may need this row's entities to finish */
				ra_screen_unlock(row->locks);
				if (screen->question.reserves)
					ra_owner_hooks->settle(false);
				ra_retry_wait(&row->retry);
				start_over(row);
				break;
			case STEP_COMPARE:
				compare_with_stored(row);
				break;
			case STEP_DONE:
				break;
		}
	}
	if (ra_large_read[0] != '\0' && screen->rs != NULL)
		ra_screen_large_read(screen->stream_id, screen->rs->fs.version, ra_large_read);
}

/* Return the step that follows "last" */
static Step
choose_step(Row *row, Step last)
{
	RaScreen   *screen = &row->screen;

	if (row->kind == ROW_RETRY)
		return STEP_DONE;

	/*
	 * score the row again: a wait outdates the score, and STEP_COMPARE overwrites the rule set's
	 * feature values
	 */
	if (last != STEP_EVALUATE && last != STEP_ASK_AGAIN && last != STEP_SALVAGE)
		return STEP_EVALUATE;

	/* First see whether the row must be scored again, or a failure be handled */
	if (last != STEP_SALVAGE)
	{
		if (needs_all_owners(screen))
		{
			screen->question.combined = true;
			return STEP_ASK_AGAIN;
		}
		if (postpones_limits(row))
		{
			screen->question.limits = RA_LIMITS_LATER;
			return STEP_ASK_AGAIN;
		}
		if (assumes_other_result(row))
			return STEP_ASK_AGAIN;
		if (has_outdated_rules(screen) && row->reloads++ < MAX_RELOADS)
			return STEP_EVALUATE;
		if (screen->failure != NULL)
			return choose_after_failure(screen);
		if (TransactionIdIsValid(screen->answer.uncounted) && !row->gave_up)
			return STEP_AWAIT_UNCOUNTED;
	}
	ra_screen_conclude(screen);

	/*
	 * If the decision depends on reserved rows, wait for them.  They may never be stored, or one
	 * may be a duplicate of this row.
	 */
	if (*screen->patience > 0 && !row->awaited_statements)
	{
		if (awaits_other_nodes(screen, row->node_waits == 0))
			return STEP_AWAIT_NODES;
		if (ra_screen_refuses(screen) && screen->answer.statements != NIL)
			return STEP_AWAIT_STATEMENTS;
	}

	/* a retry of a stored row has been counted twice, and must not be refused for that */
	if (row->kind == ROW_NEW)
	{
		row->duplicate = examine_duplicate(row);
		if (row->duplicate == RA_RETRY_UNDECIDED)
			return STEP_AWAIT_DUPLICATE;
		if (row->duplicate != RA_RETRY_NONE)
			row->kind = ROW_DUPLICATE;
	}
	else if (!row->compared && screen->change.compares && ra_update_may_be_no_worse(screen))
		return STEP_COMPARE;
	else if (screen->decision == RA_APPROVE && screen->rs == NULL &&
			 screen->change.scored == RA_SCORED_UNLESS_RETRY)
		row->kind = ROW_RETRY;	/* it may be a retry, so fail-open keeps the stored decision */
	return STEP_DONE;
}

/*
 * Return the step that follows a failure.  The limits are left to the check of the stored row, so
 * that another rule's failure does not make them refuse the row.  If that check fails itself, it is
 * repeated once without waiting for locks.
 */
static Step
choose_after_failure(RaScreen *screen)
{
	if (!screen->has_limits || screen->locking || screen->no_wait)
		return STEP_SALVAGE;
	if (screen->question.limits == RA_LIMITS_ONLY)
	{
		screen->no_wait = true;
		return STEP_EVALUATE;
	}
	screen->checked_later = can_check_stored(screen);
	return STEP_SALVAGE;
}

/*
 * May a denial have been missed because this row and a simultaneous one reached the owners of two
 * shared entities in opposite orders?
 */
static bool
needs_all_owners(const RaScreen *screen)
{
	return screen->failure == NULL && screen->answer.shared.reserved &&
		!screen->question.combined && screen->score.decision != RA_DENY &&
		ra_screen_sums_owners(screen->rs, &screen->score);
}

/*
 * Change the result that the row is assumed to be stored with, and return true if the row must be
 * scored again.  A feature's filter may read the columns that the screen fills in, so the row's own
 * result can determine how it counts for later and concurrent rows.  The row is first assumed to be
 * approved with a score of 0.  If it then gets another result and is not denied, it is scored again
 * with that result.  The higher score counts.
 */
static bool
assumes_other_result(Row *row)
{
	RaScreen   *screen = &row->screen;
	int			rank = ra_score_rank(&screen->score);

	if (screen->failure != NULL || screen->question.marked == NULL)
		return false;
	if (row->assumption == ASSUME_APPROVED && rank > 0 && screen->score.decision != RA_DENY)
	{
		row->assumption = ASSUME_OWN_RESULT;
		row->approved_rank = rank;
		screen->assumed_decision = screen->score.decision;
		screen->assumed_score = screen->score.score;
		return true;
	}

	/*
	 * the first score was higher, so compute it again to restore its feature values in the rule set
	 */
	if (row->assumption == ASSUME_OWN_RESULT && rank < row->approved_rank)
	{
		row->assumption = ASSUME_SETTLED;
		screen->assumed_decision = RA_APPROVE;
		screen->assumed_score = 0;
		return true;
	}
	return false;
}

/* Has a limit fired for a row that a later trigger may still change? */
static bool
postpones_limits(const Row *row)
{
	const RaScreen *screen = &row->screen;

	if (!screen->has_limits || screen->failure != NULL || screen->baseline || screen->dry_run ||
		screen->question.limits != RA_LIMITS_TOO || !ra_limits_postpone(screen))
		return false;
	if (screen->replaced != NULL ?
		!ra_has_later_triggers(screen->rel, row->call->tg_trigger, TRIGGER_TYPE_UPDATE) :
		!row->statement->later_triggers)
		return false;
	return can_check_stored(screen);
}

/* Will the capture trigger fire?  Only that can check the stored row against the limits. */
static bool
can_check_stored(const RaScreen *screen)
{
	for (int i = 0; i < screen->rel->trigdesc->numtriggers; i++)
	{
		const Trigger *trigger = &screen->rel->trigdesc->triggers[i];

		if (ra_trigger_fires(trigger) && trigger->tgqual == NULL && ra_is_capture_trigger(trigger))
			return true;
	}
	return false;
}

/*
 * Has scoring missed rows because the rule set is outdated?  A partition may have been rewritten
 * while the row waited for its lock.  Citus may have moved and dropped a shard that the rule set
 * names, or the owners of shared entities may have new features.
 */
static bool
has_outdated_rules(const RaScreen *screen)
{
	if (screen->rs == NULL || screen->timed_out)
		return false;
	if (ra_ruleset_lost_storage(screen->rs))
		return true;
	if (screen->answer.missing_nodes == NULL && (screen->failure == NULL || !ra_citus_installed()))
		return false;
	AcceptInvalidationMessages();
	return screen->rs->stale;
}

/*
 * Should the row be scored again because of rows that the owners of shared entities have reserved?
 * These may have been committed or rolled back a moment ago, or be about to be refused themselves.
 */
static bool
awaits_other_nodes(const RaScreen *screen, bool first)
{
	const RaSharedRow *shared = &screen->answer.shared;

	return ra_screen_is_complete(screen) && shared->reserving != NIL &&
		(shared->blocked || (shared->decisive && (first || shared->undecided)));
}

/*
 * Find out whether a scored row is a duplicate of a stored one.  That is skipped for an approved
 * row, except in an upsert, where EXCLUDED must not give a retry a new decision.
 */
static RaRetryKind
examine_duplicate(Row *row)
{
	RaScreening *statement = row->statement;
	bool		approved = row->screen.decision == RA_APPROVE;
	RaRetryKind kind;

	if (approved && (!ra_statement_is_upsert(statement->target) || statement->later_triggers))
		return RA_RETRY_NONE;
	row->retry.tuple = ra_mark_as_approved(&row->screen);
	kind = ra_retry_examine(&row->retry, true);
	if (kind == RA_RETRY_UPDATE)
		return ra_screening_guard(statement) ? kind : RA_RETRY_NONE;
	return approved && kind != RA_RETRY_UNDECIDED ? RA_RETRY_NONE : kind;
}

/*
 * Score the old version of an updated row whose new version is not approved.  The row keeps its
 * decision if the old version fires the same rules.  Only committed rows are counted for the old
 * version, since uncommitted ones could make it seem to exceed a limit.
 */
static void
compare_with_stored(Row *row)
{
	Row			stored = *row;

	row->compared = true;
	start_over(&stored);
	stored.locks = ra_screen_locks();
	stored.screen.slot = stored.screen.replaced;
	stored.screen.baseline = true;
	decide(&stored);
	if (ra_upsert_is_no_worse(&row->screen, &stored.screen))
		row->kind = ROW_RETRY;
	else
		start_over(row);
}

/* Discard the result of scoring the row */
static void
start_over(Row *row)
{
	RaScreen	fresh = row->statement->screen;

	fresh.tuple = row->screen.tuple;
	fresh.slot = row->screen.slot;
	fresh.replaced = row->screen.replaced;
	fresh.sources = row->screen.sources;
	fresh.takes_deleted = row->screen.takes_deleted;
	fresh.change = row->screen.change;
	fresh.changed_detail = row->screen.changed_detail;
	row->screen = fresh;
	row->reloads = row->node_waits = 0;
	row->awaited_statements = false;
}


/*
 * 3. What becomes of it?
 */

/* Return the row to store, or NULL to leave it out */
static HeapTuple
carry_out(Row *row)
{
	RaScreen   *screen = &row->screen;
	RaScreening *statement = row->statement;
	RaConflict *conflict = &row->retry.conflict;

	switch (row->kind)
	{
		case ROW_NEW:
		case ROW_CHANGED:
			return apply_decision(row);
		case ROW_SETTLED:
			return admit_unscored(row, screen->tuple);
		case ROW_PAID:
			return admit_unscored(row, ra_mark_generated(screen,
								  ra_mark_as_stored(screen, screen->replaced)));
		case ROW_RETURNING:
			return admit_unscored(row, ra_mark_as_stored(screen, row->original));
		case ROW_RETRY:
			return admit_unscored(row, ra_upsert_admit_retry(screen, statement, row->call));
		case ROW_DUPLICATE:
			break;
	}
	if (row->duplicate == RA_RETRY_UPDATE)
		return admit_unscored(row, ra_mark_as_stored(screen, conflict->stored));

	/* treat a duplicate that is not refused like a new row if it might be stored after all */
	if (!ra_screen_refuses(screen) && (statement->later_triggers || conflict->deferrable))
		return apply_decision(row);
	if (row->duplicate == RA_RETRY_VIOLATION)
	{
		/*
		 * a later trigger may skip the duplicate; if not, the unique index or
		 * ra_retry_check_stored() rejects it
		 */
		if (statement->later_triggers && !conflict->deferrable && ra_screening_guard(statement))
			return admit_unscored(row, ra_mark_as_approved(screen));
		ra_unique_violation(screen->rel, conflict, row->retry.row);
	}
	if (!statement->later_triggers)
		ra_retry_check_constraints(&row->retry);
	return NULL;
}

/* Is a row that the trigger returns known to be within the limits, if it is stored as it is now? */
static bool
needs_no_check(const Row *row)
{
	if (row->kind == ROW_RETURNING)
		return row->screen.readable;

	/* a retry with a new time may be over a limit, but adds nothing */
	if (row->kind == ROW_RETRY)
		return ra_screen_is_complete(&row->screen);
	return row->kind != ROW_SETTLED && row->kind != ROW_PAID && ra_limits_are_settled(&row->screen);
}

/*
 * Return the tuple without a new decision.  The row is not registered, so note that the statement's
 * later rows must look for it in the table.
 */
static HeapTuple
admit_unscored(Row *row, HeapTuple tuple)
{
	row->statement->screen.partial = true;
	return tuple;
}

/*
 * Refuse a scored row, or else return it with its result filled in, and register it so that later
 * rows count it.
 */
static HeapTuple
apply_decision(Row *row)
{
	RaScreen   *screen = &row->screen;
	RaScreening *statement = row->statement;
	bool		complete = ra_screen_is_complete(screen);
	HeapTuple	marked;

	/* a limit can refuse an UPDATE even if the screen only marks */
	if (screen->held || ra_screen_refuses(screen) || (screen->decision == RA_DENY && screen->replaced != NULL))
		check_policies(row);
	ra_screen_report_failure(screen, &statement->told_unguarded);
	if (row->kind != ROW_DUPLICATE)
	{
		ra_screen_time(screen->stream_id, row->start);
		ra_screen_count(screen->stream_id, RA_SCREEN_APPROVED + screen->decision);
	}
	if (screen->has_limits && screen->replaced != NULL &&
		screen->change.transition.action != RA_RELEASE)
		ra_limits_keep_stored(screen, row->call->tg_trigger);
	if (screen->held)
		ra_screen_hold(screen);
	if (ra_screen_refuses(screen))
	{
		ra_screen_refuse(screen);
		return NULL;
	}
	ra_result_record(screen);
	marked = ra_mark(screen);

	/* the next row of the entity must not be scored before this one is reserved */
	Assert(!complete || ra_screen_locks_suffice(screen));
	if (complete && screen->concurrency == RA_CONCURRENCY_PENDING)
		ra_reserve(&screen->rs->fs, &screen->row, &screen->answer, screen->replaced != NULL,
				   screen->noted);
	if (complete && screen->sources != NIL)
		ra_reinsert_admitted(&screen->rs->fs, screen->answer.ids);
	if (complete && screen->noted && screen->replaced == NULL && !screen->likely_duplicate)
		ra_screening_propose(statement, screen, marked);
	else
		statement->screen.partial = true;
	hand_over(row);
	if (screen->replaced == NULL)
		return marked;
	marked = ra_mark_generated(screen, marked);
	ra_upsert_remember(statement, row->call, marked);
	return marked;
}

/*
 * Raise the error of row-level security or of a view's CHECK OPTION, if one would reject the row.
 * The server checks these after the triggers, and so never for a row that we refuse.  Without this
 * check, a forbidden attempt would learn the screen's decision, and would count as a refusal.
 */
static void
check_policies(const Row *row)
{
	RaStatementTarget target = row->statement->target;
	TupleTableSlot *slot;

	if (target.table == NULL || target.table->ri_WithCheckOptions == NIL)
		return;
	slot = ra_screen_complete(row->screen.rel, ra_mark_as_approved(&row->screen));
	ExecWithCheckOptions(row->screen.replaced != NULL ? WCO_RLS_UPDATE_CHECK : WCO_RLS_INSERT_CHECK, target.table, slot,
						 target.node->ps.state);
	ExecWithCheckOptions(WCO_VIEW_CHECK, target.table, slot, target.node->ps.state);
}

/* Hand the alert of an updated or partly scored row to after_row.c */
static void
hand_over(Row *row)
{
	RaScreen   *screen = &row->screen;
	bool		is_update = screen->replaced != NULL;
	RaDecided  *decided = NULL;

	if (screen->decision == RA_REVIEW && ra_screen_owes_alert(screen))
		ra_review_expect();
	if (is_update ? !screen->identified : row->kind != ROW_NEW || screen->likely_duplicate)
		return;
	if (is_update && ra_screen_is_complete(screen))
		decided = ra_screen_decided(screen);
	if (decided == NULL && screen->draft == NULL)
		decided = ra_screen_alert_only(screen);
	if (screen->draft != NULL || screen->excuse != RA_RULING_NONE)
		ra_after_row_expect(screen->stream_id);
	if (is_update || decided != NULL)
		ra_updates_remember(&screen->rs->fs, &screen->row, decided);
}
