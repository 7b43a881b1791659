/*
 * screen.c
 *	  risk_alert.screen(): a BEFORE trigger that scores a row before it is stored.
 *
 * The trigger writes the score and the decision into the row's columns.  If the decision is deny,
 * it can also skip the row or fail the statement.  This file finds out what kind of row it is;
 * decide.c scores it, mark.c fills in its columns, and outcome.c refuses it.  The alert is written
 * once the row is stored (after_row.c).
 *
 * Features count the rows that are committed when the row is scored, plus the transaction's own
 * changes, regardless of the isolation level and of the worker's lag
 * (features/overlay/unapplied.h).  Concurrent payments do not see each other unless entity locks
 * serialize them (entities.c).
 *
 * Only new rows are screened as inserts.  An INSERT trigger also fires for rows that are already
 * stored: one that an UPDATE moves to another partition (statements.c), one that the transaction
 * deleted and puts back (reinsert.c), and the retry of a stored one (retry.c).  If ON CONFLICT DO
 * UPDATE changes a stored row, that change is screened as an update, by an INSERT trigger too.
 * If further screens fire for that update, each accepts the decision of an earlier one that is at
 * least as strict.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "catalog/pg_trigger.h"
#include "commands/trigger.h"
#include "portability/instr_time.h"
#include "storage/proc.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"

#include "capture/capture.h"
#include "capture/restoring.h"
#include "citus.h"
#include "extension.h"
#include "features/overlay/running.h"
#include "features/overlay/statement_rows.h"
#include "rules/newrow/owners.h"
#include "screen/counters.h"
#include "screen/decide.h"
#include "screen/mark.h"
#include "screen/outcome.h"
#include "screen/reserve.h"
#include "screen/result.h"
#include "screen/stored/detached.h"
#include "screen/stored/reinsert.h"
#include "screen/stored/retry.h"
#include "screen/stored/statements.h"
#include "screen/stored/updates.h"

/* State of the trigger for one statement and table */
typedef struct Statement
{
	RaScreen	screen;
	RaStatementTarget target;
	MemoryContextCallback ended;
	int			proposals;		/* proposed rows when it began */
	bool		nested;			/* in a statement that had reserved rows by then */
	int			patience;
	bool		restoring;		/* it loads rows of a dump */
	bool		told_unguarded;
	bool		later_triggers; /* other BEFORE INSERT triggers fire after this one */
	Bitmapset  *unsettled;		/* if so: see unsettled_columns(); NULL until needed */
	bool		guarded;		/* ra_retry_guard() has been called */
	HeapTuple	upserted;		/* the last update of an upsert that it has screened, with the
								 * stored row's TID; or NULL */
} Statement;

PG_FUNCTION_INFO_V1(ra_screen);

static Datum screen_row(FunctionCallInfo fcinfo);
static HeapTuple pass_unscored(Statement *statement, HeapTuple tuple);
static HeapTuple pass_retry(RaScreen *screen, Statement *statement, const TriggerData *call);
static bool blanks_result(const RaScreen *screen);
static TupleTableSlot *find_original(RaScreen *screen, const TriggerData *call,
									 const List *sources);
static RaRetryKind score_insert(RaScreen *screen, Statement *statement, RaRetry *retry);
static RaRetryKind find_duplicate(RaScreen *screen, const Statement *statement, RaRetry *retry);
static bool score_update(RaScreen *screen, const Statement *statement, const TriggerData *call);
static bool is_screened_already(RaScreen *screen, const Statement *statement,
								const TriggerData *call);
static bool is_as_strict(const RaScreenOptions *a, const RaScreenOptions *b);
static bool same_entities(const List *a, const List *b);
static void remember_upsert(Statement *statement, const TriggerData *call, HeapTuple tuple);
static Bitmapset *identifying_columns(const RaScreen *screen);
static bool is_no_worse(const RaScreen *screen, const RaScreen *stored);
static Bitmapset *fired_rules(const RaScreen *screen, bool *attempts);
static bool reads_only_attempts(const RaFeatureSet *fs, const RaRule *rule);
static void start_over(RaScreen *screen, const Statement *statement);
static bool guard_update(Statement *statement);
static Statement *begin_statement(FunctionCallInfo fcinfo);
static void statement_ended(void *arg);
static bool is_capture_deferred(Relation rel);
static bool has_later_triggers(const TriggerData *call, int16 event);
static void propose(RaScreen *screen, Statement *statement);
static Bitmapset *unsettled_columns(const RaScreen *screen);

Datum
ra_screen(PG_FUNCTION_ARGS)
{
	int			locks = ra_screen_locks();
	Datum		result = screen_row(fcinfo);

	ra_screen_unlock(locks);
	if (ra_owner_hooks != NULL)
		ra_owner_hooks->settle(DatumGetPointer(result) != NULL);
	return result;
}

static Datum
screen_row(FunctionCallInfo fcinfo)
{
	TriggerData *call = (TriggerData *) fcinfo->context;
	Statement  *statement = fcinfo->flinfo->fn_extra;
	RaScreen	screen;
	RaRetry		retry = {.call = call};
	RaRetryKind kind = RA_RETRY_NONE;
	List	   *sources;
	TupleTableSlot *original;
	bool		duplicate;
	HeapTuple	marked;
	instr_time	start;

	INSTR_TIME_SET_CURRENT(start);
	if (ra_citus_applies_move() && CALLED_AS_TRIGGER(fcinfo))
		return PointerGetDatum(call->tg_newtuple != NULL ? call->tg_newtuple : call->tg_trigtuple);
	if (statement == NULL)
		statement = begin_statement(fcinfo);
	if (statement->restoring)
		return PointerGetDatum(call->tg_trigtuple);
	screen = statement->screen;
	screen.tuple = call->tg_trigtuple;
	screen.slot = call->tg_trigslot;
	sources = list_concat(ra_statements_deleted_from(screen.stream_id), screen.detached);
	if (TRIGGER_FIRED_BY_UPDATE(call->tg_event))
	{
		screen.replaced = call->tg_trigslot;
		screen.slot = call->tg_newslot;
		screen.tuple = call->tg_newtuple;
		if (is_screened_already(&screen, statement, call))
			return PointerGetDatum(pass_unscored(statement, screen.tuple));
		if (!score_update(&screen, statement, call))
			return PointerGetDatum(pass_retry(&screen, statement, call));
	}
	else if (ra_statement_moves_row(statement->target))
		return PointerGetDatum(pass_unscored(statement, screen.tuple));
	else if ((original = find_original(&screen, call, sources)) != NULL)
		return PointerGetDatum(pass_unscored(statement, ra_mark_as_stored(&screen, original)));
	else
		kind = score_insert(&screen, statement, &retry);

	if (kind == RA_RETRY_UPDATE)
		return PointerGetDatum(pass_unscored(statement,
											 ra_mark_as_stored(&screen, retry.conflict.stored)));

	/* a later trigger may skip a duplicate; if not, the index or the guard raises the error */
	if (kind == RA_RETRY_VIOLATION && ra_screen_refuses(&screen) && statement->later_triggers &&
		!retry.conflict.deferrable && guard_update(statement))
		return PointerGetDatum(pass_unscored(statement, ra_mark_as_approved(&screen)));

	/* a duplicate that is not refused goes on if it might be stored after all */
	duplicate = kind == RA_RETRY_VIOLATION || kind == RA_RETRY_IGNORED;
	if (duplicate &&
		(ra_screen_refuses(&screen) || !(statement->later_triggers || retry.conflict.deferrable)))
	{
		if (kind == RA_RETRY_VIOLATION)
			ra_unique_violation(screen.rel, &retry.conflict, retry.row);
		if (!statement->later_triggers)
			ra_retry_check_constraints(&retry);
		return PointerGetDatum(NULL);
	}

	ra_screen_report_failure(&screen, &statement->told_unguarded);
	if (!duplicate)
	{
		ra_screen_time(screen.stream_id, start);
		ra_screen_count(screen.stream_id, RA_SCREEN_APPROVED + screen.decision);
	}
	if (ra_screen_refuses(&screen))
	{
		ra_screen_refuse(&screen);
		return PointerGetDatum(NULL);
	}
	ra_result_record(&screen);

	/* the next row of the entity must not be scored before this one is reserved */
	Assert(!ra_screen_is_complete(&screen) || ra_screen_locks_suffice(&screen));
	if (ra_screen_is_complete(&screen) && screen.options.concurrency == RA_CONCURRENCY_PENDING)
		ra_reserve(&screen.rs->fs, &screen.row, &screen.new, screen.noted);
	if (ra_screen_is_complete(&screen) && sources != NIL)
		ra_reinsert_admitted(&screen.rs->fs, screen.new.ids);
	if (ra_screen_is_complete(&screen) && screen.noted && screen.replaced == NULL &&
		!screen.likely_duplicate)
		propose(&screen, statement);
	else
		statement->screen.partial = true;
	if (screen.replaced == NULL)
		return PointerGetDatum(ra_mark(&screen));
	if (screen.identified)
		ra_updates_remember(&screen.rs->fs, &screen.row,
							ra_screen_is_complete(&screen) ? ra_screen_decided(&screen) : NULL);
	marked = ra_mark_generated(&screen, ra_mark(&screen));
	remember_upsert(statement, call, marked);
	return PointerGetDatum(marked);
}

/* Hand the row on.  The statement's further rows find it in the table. */
static HeapTuple
pass_unscored(Statement *statement, HeapTuple tuple)
{
	statement->screen.partial = true;
	return tuple;
}

/* Hand on the retry of an upsert.  The worker scores it if a later trigger makes it a change. */
static HeapTuple
pass_retry(RaScreen *screen, Statement *statement, const TriggerData *call)
{
	if (blanks_result(screen))
	{
		screen->tuple = ra_mark_generated(screen, ra_mark_as_stored(screen, screen->replaced));
		screen->slot = ra_screen_slot(screen->rel, screen->tuple);
	}

	Assert(!ra_screen_is_complete(screen) || ra_screen_locks_suffice(screen));

	/* other transactions must count the row at its new time */
	if (ra_screen_is_complete(screen) && screen->options.concurrency == RA_CONCURRENCY_PENDING)
		ra_reserve(&screen->rs->fs, &screen->row, &screen->new, screen->noted);
	if (screen->identified && has_later_triggers(call, TRIGGER_TYPE_UPDATE))
	{
		RaDecided	unchanged = {
			.fingerprint = ra_screen_fingerprint(&screen->rs->fs, &screen->row)
		};

		ra_updates_remember(&screen->rs->fs, &screen->row, &unchanged);
	}
	else if (screen->identified && !statement->later_triggers &&
			 ra_screen_same(screen->rel, ra_screen_inputs(call, &screen->rs->fs), screen->slot,
							screen->replaced))
		screen->rows->unchanged++;	/* further rows can still use the cached windows */
	return pass_unscored(statement, screen->tuple);
}

/*
 * Does the update overwrite the stored score or decision with NULL, 0, approve, or a text that is
 * no decision?  Applications that write all fields back do that in a retry.
 */
static bool
blanks_result(const RaScreen *screen)
{
	return !ra_screen_same(screen->rel, ra_marked_columns(screen), screen->slot,
						   screen->replaced) &&
		ra_mark_reset(screen) == screen->slot;
}

/* If the transaction puts back a row that it has deleted from one of these tables, return that */
static TupleTableSlot *
find_original(RaScreen *screen, const TriggerData *call, const List *sources)
{
	RaOrigin	origin = RA_ORIGIN_REPLACEMENT;
	TupleTableSlot *original = NULL;

	if (sources == NIL)
		return NULL;
	if (ra_screen_read(screen))
		origin = ra_reinsert_origin(call, sources, &screen->rs->fs, &screen->row,
									ra_marked_columns(screen), &original);
	screen->sources = sources;
	screen->takes_deleted = origin != RA_ORIGIN_NEW;
	return original;
}

/*
 * Score a row of an INSERT and, unless it is approved, find out whether it is a duplicate.  An
 * upsert asks for approved rows too, since EXCLUDED must not bring a new decision to a retry.
 */
static RaRetryKind
score_insert(RaScreen *screen, Statement *statement, RaRetry *retry)
{
	int			locks = ra_screen_locks();
	bool		always = ra_statement_is_upsert(statement->target) && !statement->later_triggers;
	RaRetryKind kind;

	retry->target = statement->target;
	kind = ra_retry_is_expected(retry) ? find_duplicate(screen, statement, retry) : RA_RETRY_NONE;
	if (kind != RA_RETRY_NONE)
		return kind;

	for (;;)
	{
		ra_screen_decide(screen);
		if (screen->decision == RA_APPROVE && !always)
			return RA_RETRY_NONE;
		retry->tuple = ra_mark_as_approved(screen);
		kind = ra_retry_examine(retry, true);
		if (kind != RA_RETRY_UNDECIDED)
			break;

		/*
		 * The other transaction may need this row's entities to finish.  If it is rolled back, the
		 * score counts a row that never was, so the row is scored again in any case.
		 */
		ra_screen_unlock(locks);
		if (screen->new.shared.reserves)
			ra_owner_hooks->settle(false);
		ra_retry_wait(retry);
		start_over(screen, statement);
	}

	if (kind == RA_RETRY_UPDATE)
		return guard_update(statement) ? kind : RA_RETRY_NONE;
	return screen->decision == RA_APPROVE ? RA_RETRY_NONE : kind;
}

/*
 * Find out, before the row is scored, whether ON CONFLICT applies to it.  Scoring a duplicate would
 * take time, and would lock entities that the statement does not change.  If later triggers
 * can change the key, the row must be scored in any case.
 */
static RaRetryKind
find_duplicate(RaScreen *screen, const Statement *statement, RaRetry *retry)
{
	int			locks = ra_screen_long_locks();
	RaRetryKind kind;

	retry->tuple = ra_mark_as_approved(screen);
	for (;;)
	{
		kind = ra_retry_examine(retry, false);
		if (statement->later_triggers)
		{
			screen->likely_duplicate = kind == RA_RETRY_IGNORED || kind == RA_RETRY_UPDATE;
			return RA_RETRY_NONE;
		}

		/* the entities come first: a transaction that holds them may want this row next */
		if (kind == RA_RETRY_UPDATE)
		{
			ra_screen_lock_stored(screen, retry->conflict.stored);
			kind = ra_retry_examine(retry, true);
		}
		if (kind != RA_RETRY_UNDECIDED)
			return kind == RA_RETRY_VIOLATION ? RA_RETRY_NONE : kind;

		/* the transaction that holds the row may need the entities to finish */
		ra_screen_unlock_long(locks);
		ra_retry_wait(retry);
	}
}

/*
 * Score the new version of a row.  Returns false if the update is the retry of an upsert, which
 * changes nothing that active rules read, or only brings a new event time or key that does no harm.
 */
static bool
score_update(RaScreen *screen, const Statement *statement, const TriggerData *call)
{
	Bitmapset  *columns;
	RaScreen	stored;

	if (!ra_statement_is_upsert(statement->target) || !ra_screen_read(screen))
	{
		ra_screen_decide(screen);

		/* without rules, an upsert may be a retry, so fail-open keeps the stored decision */
		return screen->rs != NULL || screen->decision != RA_APPROVE ||
			!ra_statement_is_upsert(statement->target);
	}
	columns = bms_join(ra_screen_active_inputs(call, screen->rs), ra_marked_columns(screen));
	if (blanks_result(screen))
		columns = bms_del_members(columns, ra_marked_columns(screen));
	if (ra_screen_same(screen->rel, columns, screen->slot, screen->replaced))
		return false;
	columns = bms_del_members(columns, identifying_columns(screen));
	screen->new.check_move = ra_screen_same(screen->rel, columns, screen->slot, screen->replaced);
	ra_screen_decide(screen);
	if (screen->decision == RA_APPROVE || !screen->new.adds_nothing || screen->unguarded)
		return true;

	/*
	 * It is a retry only if the stored row fires the same rules.  Only committed rows count for
	 * that, since others may only seem to exceed a limit.  Scoring overwrites what the rule set
	 * knows of the new row.
	 */
	stored = *screen;
	start_over(&stored, statement);
	stored.slot = stored.replaced;
	stored.baseline = true;
	ra_screen_decide(&stored);
	if (is_no_worse(screen, &stored))
		return false;
	start_over(screen, statement);
	ra_screen_decide(screen);
	return true;
}

/* Has an earlier trigger screened this update of an upsert, so that nothing is left to do? */
static bool
is_screened_already(RaScreen *screen, const Statement *statement, const TriggerData *call)
{
	const ResultRelInfo *table = statement->target.table;

	if (!ra_statement_is_upsert(statement->target))
		return false;
	for (int i = 0; table->ri_TrigDesc->triggers[i].tgoid != call->tg_trigger->tgoid; i++)
	{
		const Statement *other = table->ri_TrigFunctions[i].fn_extra;

		if (table->ri_TrigDesc->triggers[i].tgfoid != call->tg_trigger->tgfoid || other == NULL ||
			other->upserted == NULL ||
			!ItemPointerEquals(&other->upserted->t_self, &call->tg_trigslot->tts_tid) ||
			!is_as_strict(&other->screen.options, &screen->options))
			continue;

		/* a trigger in between may have changed the row */
		if (ra_screen_same(screen->rel,
						   ra_screen_inputs(call, ra_screen_read(screen) ? &screen->rs->fs : NULL),
						   screen->slot, ra_screen_slot(screen->rel, other->upserted)))
			return true;
	}
	return false;
}

/* Does a screen with the options a enforce and record everything that one with b would? */
static bool
is_as_strict(const RaScreenOptions *a, const RaScreenOptions *b)
{
	return a->on_deny >= b->on_deny && a->on_failure >= b->on_failure &&
		(b->concurrency == RA_CONCURRENCY_COMMITTED ||
		 (a->concurrency == b->concurrency && same_entities(a->entities, b->entities))) &&
		(b->score_attno == 0 || a->score_attno == b->score_attno) &&
		(b->decision_attno == 0 || a->decision_attno == b->decision_attno) &&
		(b->skipped_attno == 0 || a->skipped_attno == b->skipped_attno) &&
		(b->result_attno == 0 || a->result_attno == b->result_attno);
}

/* Do two lists of entities, each a list of column names, have the same elements in order? */
static bool
same_entities(const List *a, const List *b)
{
	if (list_length(a) != list_length(b))
		return false;
	for (int e = 0; e < list_length(a); e++)
	{
		const List *of_a = list_nth(a, e);
		const List *of_b = list_nth(b, e);

		if (list_length(of_a) != list_length(of_b))
			return false;
		for (int c = 0; c < list_length(of_a); c++)
		{
			if (strcmp(list_nth(of_a, c), list_nth(of_b, c)) != 0)
				return false;
		}
	}
	return true;
}

/* Keep the screened update of an upsert for is_screened_already() of later triggers */
static void
remember_upsert(Statement *statement, const TriggerData *call, HeapTuple tuple)
{
	MemoryContext caller;

	if (!ra_statement_is_upsert(statement->target))
		return;
	if (statement->upserted != NULL)
		heap_freetuple(statement->upserted);
	caller = MemoryContextSwitchTo(statement->screen.cxt);
	statement->upserted = heap_copytuple(tuple);
	statement->upserted->t_self = call->tg_trigslot->tts_tid;
	MemoryContextSwitchTo(caller);
}

/* The event time and the key, as columns of the trigger's table */
static Bitmapset *
identifying_columns(const RaScreen *screen)
{
	const RaFeatureSet *fs = &screen->rs->fs;
	Oid			relid = RelationGetRelid(screen->rel);
	const char *time = get_attname(fs->relid, fs->time_attno, false);
	Bitmapset  *columns = bms_make_singleton(get_attnum(relid, time));

	for (int k = 0; k < fs->key.n; k++)
		columns = bms_add_member(columns, get_attnum(relid, fs->key.names[k]));
	return columns;
}

/*
 * Is the row's result no worse than that of the stored one?  Rules over refused attempts are left
 * out: the retry of a stored payment is no further attempt, however many were made since.
 */
static bool
is_no_worse(const RaScreen *screen, const RaScreen *stored)
{
	bool		attempts = false;
	bool		unused;
	Bitmapset  *fired;
	Bitmapset  *before;

	if (!ra_screen_is_complete(screen) || !ra_screen_is_complete(stored) || screen->rs != stored->rs)
		return false;
	fired = fired_rules(screen, &attempts);
	before = fired_rules(stored, &unused);
	if (stored->decision >= screen->decision)
		return bms_is_subset(fired, before);

	/* a rule that has failed, or that no longer subtracts points, may be the cause too */
	return attempts && screen->score.failed < 0 && bms_equal(fired, before);
}

/* The rules that fired, except for those over refused attempts; *attempts is set if there is one */
static Bitmapset *
fired_rules(const RaScreen *screen, bool *attempts)
{
	Bitmapset  *fired = NULL;

	for (int i = 0; i < screen->score.nfired; i++)
	{
		if (reads_only_attempts(&screen->rs->fs, ra_score_fired(screen->rs, &screen->score, i)))
			*attempts = true;
		else
			fired = bms_add_member(fired, screen->score.fired[i]);
	}
	return fired;
}

/* Does the rule read features, and do all of them count only refused rows? */
static bool
reads_only_attempts(const RaFeatureSet *fs, const RaRule *rule)
{
	for (int l = -1; (l = bms_next_member(rule->lookups, l)) >= 0;)
	{
		if (fs->entities[fs->lookups[l].entity].counts != RA_COUNTS_REFUSED)
			return false;
	}
	return !bms_is_empty(rule->lookups);
}

/* Discard the result of scoring the row */
static void
start_over(RaScreen *screen, const Statement *statement)
{
	RaScreen	fresh = statement->screen;

	fresh.tuple = screen->tuple;
	fresh.slot = screen->slot;
	fresh.replaced = screen->replaced;
	fresh.sources = screen->sources;
	fresh.takes_deleted = screen->takes_deleted;
	*screen = fresh;
}

/*
 * Make sure that no later trigger turns a duplicate into a new row that should have been refused.
 * Returns false if that would go unnoticed.
 */
static bool
guard_update(Statement *statement)
{
	const RaScreen *screen = &statement->screen;

	if (!statement->later_triggers || screen->options.on_deny == RA_DENY_MARK || statement->guarded)
		return true;
	if (!screen->noted)
		return false;
	ra_retry_guard(screen->stream_id, screen->cxt);
	statement->guarded = true;
	return true;
}

/*
 * Set up the trigger's state for a statement and table.  Its memory is freed with the statement,
 * after all row triggers have fired.
 */
static Statement *
begin_statement(FunctionCallInfo fcinfo)
{
	TriggerData *call = (TriggerData *) fcinfo->context;
	Statement  *statement;
	MemoryContext old;

	if (!CALLED_AS_TRIGGER(fcinfo) || !TRIGGER_FIRED_BEFORE(call->tg_event) ||
		!TRIGGER_FIRED_FOR_ROW(call->tg_event) || TRIGGER_FIRED_BY_DELETE(call->tg_event))
		ereport(ERROR,
				(errcode(ERRCODE_E_R_I_E_TRIGGER_PROTOCOL_VIOLATED),
				 errmsg("risk_alert.screen() must be called by a trigger BEFORE INSERT OR UPDATE "
						"... FOR EACH ROW")));

	ra_capture_await_stream(call->tg_relation);
	statement = MemoryContextAllocZero(fcinfo->flinfo->fn_mcxt, sizeof(Statement));
	statement->screen.rel = call->tg_relation;
	statement->screen.cxt = fcinfo->flinfo->fn_mcxt;
	statement->screen.subxact = GetCurrentSubTransactionId();
	old = MemoryContextSwitchTo(fcinfo->flinfo->fn_mcxt);
	ra_screen_options(call->tg_relation, call->tg_trigger->tgnargs, call->tg_trigger->tgargs,
						&statement->screen.options);
	statement->screen.stream_id = ra_capture_stream(RelationGetRelid(call->tg_relation),
													&statement->screen.noted);

	/* a dump with INSERT commands may have the rows before their stream */
	statement->restoring = TRIGGER_FIRED_BY_INSERT(call->tg_event) &&
		(ra_restoring(RelationGetRelid(call->tg_relation)) ||
		 (statement->screen.stream_id == 0 && ra_is_restore_session()));
	statement->screen.noted &= !is_capture_deferred(call->tg_relation);
	if (call->tg_relation->rd_rel->relispartition)
		statement->screen.detached = ra_detached_in_use(statement->screen.stream_id);
	MemoryContextSwitchTo(old);
	statement->target = ra_statement_target(fcinfo->flinfo);
	if (TRIGGER_FIRED_BY_INSERT(call->tg_event) && ra_statement_is_upsert(statement->target))
		ra_statement_screen_upserts(statement->target, call->tg_trigger);
	statement->screen.cascade = ra_statement_is_cascade(statement->target);
	statement->later_triggers = has_later_triggers(call, TRIGGER_TYPE_INSERT);
	statement->screen.partial = statement->later_triggers || call->tg_trigger->tgqual != NULL;
	statement->screen.rows = ra_statement_rows(call, fcinfo->flinfo->fn_mcxt);
	statement->nested = ra_running_has_begun();
	statement->patience = statement->screen.options.timeout > 0 ?
		Min(statement->screen.options.timeout, DeadlockTimeout) : DeadlockTimeout;
	statement->screen.patience = &statement->patience;
	statement->proposals = ra_proposed_count();
	statement->ended.func = statement_ended;
	statement->ended.arg = statement;
	MemoryContextRegisterResetCallback(fcinfo->flinfo->fn_mcxt, &statement->ended);
	fcinfo->flinfo->fn_extra = statement;
	return statement;
}

static void
statement_ended(void *arg)
{
	Statement  *statement = arg;

	ra_proposed_settle(statement->proposals);
	if (!statement->nested)
		ra_running_end();
}

/* May the table's rows be captured only at COMMIT, by a constraint trigger of the user's? */
static bool
is_capture_deferred(Relation rel)
{
	for (int i = 0; i < rel->trigdesc->numtriggers; i++)
	{
		const Trigger *trigger = &rel->trigdesc->triggers[i];

		if (trigger->tgdeferrable && !trigger->tgisinternal &&
			strcmp(get_func_name(trigger->tgfoid), "capture") == 0 &&
			strcmp(get_namespace_name(get_func_namespace(trigger->tgfoid)), RA_EXTENSION) == 0)
			return true;
	}
	return false;
}

/* Do other triggers come after this one, which may change the row? */
static bool
has_later_triggers(const TriggerData *call, int16 event)
{
	const TriggerDesc *desc = call->tg_relation->trigdesc;
	int			i = 0;

	while (i < desc->numtriggers && desc->triggers[i].tgoid != call->tg_trigger->tgoid)
		i++;
	for (i++; i < desc->numtriggers; i++)
	{
		if (TRIGGER_TYPE_MATCHES(desc->triggers[i].tgtype, TRIGGER_TYPE_ROW, TRIGGER_TYPE_BEFORE,
								 event))
			return true;
	}
	return false;
}

/* Register a new row that is going to be stored, until the end of the statement */
static void
propose(RaScreen *screen, Statement *statement)
{
	if (statement->later_triggers && statement->unsettled == NULL)
		statement->unsettled = unsettled_columns(screen);
	ra_proposed_add(&screen->rs->fs, &screen->row, screen->new.ids, ra_screen_decided(screen),
					statement->unsettled, screen->cxt, &screen->rows->found);
}

/* The root table's key and time, which a later trigger may set, and the columns that we fill in */
static Bitmapset *
unsettled_columns(const RaScreen *screen)
{
	const RaFeatureSet *fs = &screen->rs->fs;
	MemoryContext caller = MemoryContextSwitchTo(screen->cxt);
	Bitmapset  *marked = ra_marked_columns(screen);
	Bitmapset  *columns = bms_make_singleton(fs->time_attno);

	for (int k = 0; k < fs->key.n; k++)
		columns = bms_add_member(columns, fs->key.attnos[k]);
	for (int attno = -1; (attno = bms_next_member(marked, attno)) >= 0;)
	{
		Form_pg_attribute att = TupleDescAttr(RelationGetDescr(screen->rel), attno - 1);

		columns = bms_add_member(columns, get_attnum(fs->relid, NameStr(att->attname)));
	}
	MemoryContextSwitchTo(caller);
	return columns;
}
