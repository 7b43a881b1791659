/*
 * screen.c
 *	  risk_alert.screen(): a BEFORE trigger that scores a row before it is stored.
 *
 * The trigger writes the score and the decision into the row's columns.  If the decision is deny,
 * it can also skip the row or fail the statement.  The alert is written once the row is stored
 * (after_row.c).
 *
 * Features count the rows that are committed when the row is scored, plus the transaction's own
 * changes, regardless of the isolation level and of the worker's lag
 * (features/overlay/unapplied.h).  Concurrent payments do not see each other unless entity locks
 * serialize them (entities.c).
 *
 * An error in scoring must not fail the payment by itself.  So everything that can fail, except
 * locking, runs in a subtransaction, and after an error the option on_failure decides.  If only a
 * rule has failed, the other rules still apply, so a value that breaks one rule does not bypass
 * them.
 *
 * Only new rows are screened as inserts.  An INSERT trigger also fires for rows that are already
 * stored: one that an UPDATE moves to another partition (statements.c), one that the transaction
 * deleted and puts back (reinsert.c), and the retry of a stored one (retry.c).  If ON CONFLICT DO
 * UPDATE changes a stored row, that change is screened as an update, by an INSERT trigger too.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "access/xact.h"
#include "catalog/pg_trigger.h"
#include "catalog/pg_type.h"
#include "commands/trigger.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "storage/proc.h"
#include "utils/builtins.h"
#include "utils/datum.h"
#include "utils/fmgrprotos.h"
#include "utils/jsonb.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"

#include "capture/capture.h"
#include "capture/untriggered.h"
#include "extension.h"
#include "features/eval/identity.h"
#include "features/overlay/running.h"
#include "features/overlay/statement_rows.h"
#include "rules/api/assess.h"
#include "rules/ddl/depend.h"
#include "screen/options.h"
#include "screen/counters.h"
#include "screen/deadline.h"
#include "screen/deleted.h"
#include "screen/detached.h"
#include "screen/entities.h"
#include "screen/refused.h"
#include "screen/reinsert.h"
#include "screen/reserve.h"
#include "screen/retry.h"
#include "screen/row.h"
#include "screen/statements.h"
#include "screen/updates.h"

typedef struct Screen
{
	RaScreenOptions options;

	/* the table */
	int32		stream_id;
	Relation	rel;
	bool		noted;			/* all its changes are recorded in unapplied.c */

	/* the statement */
	MemoryContext cxt;
	int		   *patience;		/* ms that its refusals may still wait for reservations */
	bool		partial;		/* it may store rows that we don't see, or that change later */
	RaStatementRows *rows;
	bool		cascade;		/* a foreign key's action runs it */
	bool		emptied;		/* the transaction may have emptied a detached partition */

	/* the row */
	HeapTuple	tuple;
	TupleTableSlot *slot;		/* the same row */
	TupleTableSlot *replaced;	/* the old row of an UPDATE, or NULL */
	const List *sources;		/* INSERT: tables that a stored row may come back from */
	bool		takes_deleted;	/* it may have the key of one of those rows */

	/* the result */
	RaRuleSet  *rs;
	RaRow		row;
	RaRow		old_row;
	bool		identified;		/* UPDATE: row.key is set */
	RaNewRow	new;
	RaScreenEntities entities;
	RaScore		score;
	RaAlertDraft *draft;
	char	   *failure;		/* why scoring or a rule failed, or NULL */
	int			errcode;		/* SQLSTATE of the failure */
	bool		unguarded;		/* concurrent rows may have been missed */
	bool		scored;
	RaDecision	decision;
	char	   *reasons;
} Screen;

/* State of the trigger for one statement and table */
typedef struct Statement
{
	Screen		screen;
	RaStatementTarget target;
	MemoryContextCallback ended;
	int			proposals;		/* proposed rows when it began */
	bool		nested;			/* in a statement that had reserved rows by then */
	int			patience;
	bool		told_unguarded;
	bool		later_triggers; /* other BEFORE INSERT triggers fire after this one */
	bool		guarded;		/* ra_retry_guard() has been called */
	List	   *detached;		/* former partitions that the transaction uses */
} Statement;

PG_FUNCTION_INFO_V1(ra_screen);

static Datum screen_row(FunctionCallInfo fcinfo);
static Statement *begin_statement(FunctionCallInfo fcinfo);
static void statement_ended(void *arg);
static bool has_later_triggers(const TriggerData *call, int16 event);
static bool is_capture_deferred(Relation rel);
static TupleTableSlot *find_original(Screen *screen, const TriggerData *call, const List *sources);
static RaRetryKind score_insert(Screen *screen, Statement *statement, RaRetry *retry);
static bool score_update(Screen *screen, const Statement *statement, const TriggerData *call);
static bool fires_no_more(const Screen *screen, const Screen *other);
static bool guard_update(Statement *statement);
static void score_row(Screen *screen);
static void score_once(Screen *screen);
static bool is_refused(const Screen *screen);
static void start_over(Screen *screen, const Statement *statement);
static HeapTuple pass_unscored(Statement *statement, HeapTuple tuple);
static HeapTuple pass_retry(Screen *screen, Statement *statement, const TriggerData *call);
static void report_failure(Screen *screen, Statement *statement);
static void count_failure(Screen *screen);
static void refuse(Screen *screen);
static bool may_lose_row(const Screen *screen);
static void assess(void *arg);
static char *attempt(Screen *screen, void (*step) (void *arg));
static void read_row(void *arg);
static TupleTableSlot *without_denial(const Screen *screen);
static void propose(Screen *screen);
static RaDecided *make_decided(Screen *screen);
static MemoryContext decided_context(const Screen *screen);
static void draft_alert(void *arg);
static void write_reasons(void *arg);
static HeapTuple mark(const Screen *screen);
static HeapTuple regenerate(const Screen *screen, HeapTuple tuple);
static HeapTuple mark_as_approved(const Screen *screen);
static HeapTuple mark_as_stored(const Screen *screen, TupleTableSlot *stored);
static Bitmapset *output_columns(const Screen *screen);
static char *skipped(const Screen *screen);
static void set_column(const Screen *screen, AttrNumber attno, char *text, int *n, int *attnos,
					   Datum *values, bool *nulls);


Datum
ra_screen(PG_FUNCTION_ARGS)
{
	int			locks = ra_screen_locks();
	Datum		result = screen_row(fcinfo);

	ra_screen_unlock(locks);
	return result;
}

static Datum
screen_row(FunctionCallInfo fcinfo)
{
	TriggerData *call = (TriggerData *) fcinfo->context;
	Statement  *statement = fcinfo->flinfo->fn_extra;
	Screen		screen;
	RaRetry		retry = {.call = call};
	RaRetryKind kind = RA_RETRY_NONE;
	List	   *sources;
	TupleTableSlot *original;
	bool		duplicate;
	instr_time	start;

	INSTR_TIME_SET_CURRENT(start);
	if (statement == NULL)
		statement = begin_statement(fcinfo);
	screen = statement->screen;
	screen.tuple = call->tg_trigtuple;
	screen.slot = call->tg_trigslot;
	sources = list_concat(ra_statements_deleted_from(screen.stream_id), statement->detached);
	if (TRIGGER_FIRED_BY_UPDATE(call->tg_event))
	{
		screen.replaced = call->tg_trigslot;
		screen.slot = call->tg_newslot;
		screen.tuple = call->tg_newtuple;
		if (!score_update(&screen, statement, call))
			return PointerGetDatum(pass_retry(&screen, statement, call));
	}
	else if (ra_statement_moves_row(statement->target))
		return PointerGetDatum(pass_unscored(statement, screen.tuple));
	else if ((original = find_original(&screen, call, sources)) != NULL)
		return PointerGetDatum(pass_unscored(statement, mark_as_stored(&screen, original)));
	else
		kind = score_insert(&screen, statement, &retry);

	if (kind == RA_RETRY_UPDATE)
		return PointerGetDatum(pass_unscored(statement,
											 mark_as_stored(&screen, retry.conflict.stored)));

	/* a duplicate that is not refused goes on if it might be stored after all */
	duplicate = kind == RA_RETRY_VIOLATION || kind == RA_RETRY_IGNORED;
	if (duplicate &&
		(is_refused(&screen) || !(statement->later_triggers || retry.conflict.deferrable)))
	{
		if (kind == RA_RETRY_VIOLATION)
			ra_unique_violation(screen.rel, &retry.conflict, retry.row);
		return PointerGetDatum(NULL);
	}

	report_failure(&screen, statement);
	if (!duplicate)
	{
		ra_screen_time(screen.stream_id, start);
		ra_screen_count(screen.stream_id, RA_SCREEN_APPROVED + screen.decision);
	}
	if (is_refused(&screen))
	{
		refuse(&screen);
		return PointerGetDatum(NULL);
	}
	if (screen.scored && screen.options.concurrency == RA_CONCURRENCY_PENDING)
		ra_reserve(&screen.rs->fs, &screen.row, &screen.new, screen.noted);
	if (screen.scored && sources != NIL)
		ra_reinsert_admitted(&screen.rs->fs, screen.new.ids);
	if (screen.scored && screen.noted && screen.replaced == NULL)
		propose(&screen);
	else
		statement->screen.partial = true;
	if (screen.replaced == NULL)
		return PointerGetDatum(mark(&screen));
	if (screen.identified)
		ra_updates_remember(&screen.rs->fs, &screen.row,
							screen.scored ? make_decided(&screen) : NULL);
	return PointerGetDatum(regenerate(&screen, mark(&screen)));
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
pass_retry(Screen *screen, Statement *statement, const TriggerData *call)
{
	if (screen->identified && has_later_triggers(call, TRIGGER_TYPE_UPDATE))
	{
		RaDecided	unchanged = {
			.fingerprint = ra_screen_fingerprint(&screen->rs->fs, &screen->row)
		};

		ra_updates_remember(&screen->rs->fs, &screen->row, &unchanged);
	}
	return pass_unscored(statement, screen->tuple);
}

/* If the transaction puts back a row that it has deleted from one of these tables, return that */
static TupleTableSlot *
find_original(Screen *screen, const TriggerData *call, const List *sources)
{
	RaOrigin	origin = RA_ORIGIN_REPLACEMENT;
	TupleTableSlot *original = NULL;

	if (sources == NIL)
		return NULL;
	if (attempt(screen, read_row) == NULL)
		origin = ra_reinsert_origin(call, sources, &screen->rs->fs, &screen->row,
									output_columns(screen), &original);
	screen->sources = sources;
	screen->takes_deleted = origin != RA_ORIGIN_NEW;
	return original;
}

/*
 * Score a row of an INSERT and, unless it is approved, find out whether it is a duplicate.  An
 * upsert asks for approved rows too, since EXCLUDED must not bring a new decision to a retry.
 */
static RaRetryKind
score_insert(Screen *screen, Statement *statement, RaRetry *retry)
{
	int			locks = ra_screen_locks();
	bool		always = ra_statement_is_upsert(statement->target) && !statement->later_triggers;
	RaRetryKind kind;

	for (;;)
	{
		score_row(screen);
		if (screen->decision == RA_APPROVE && !always)
			return RA_RETRY_NONE;
		retry->target = statement->target;
		retry->tuple = mark_as_approved(screen);
		kind = ra_retry_examine(retry);
		if (kind != RA_RETRY_UNDECIDED)
			break;

		/*
		 * The other transaction may need this row's entities to finish.  If it is rolled back, the
		 * score counts a row that never was, so the row is scored again in any case.
		 */
		ra_screen_unlock(locks);
		ra_retry_wait(retry);
		start_over(screen, statement);
	}

	if (kind == RA_RETRY_UPDATE)
		return guard_update(statement) ? kind : RA_RETRY_NONE;
	return screen->decision == RA_APPROVE ? RA_RETRY_NONE : kind;
}

/*
 * Score the new version of a row.  Returns false if the update is the retry of an upsert, which
 * changes nothing that the screen reads, or only brings a new event time that does no harm.
 */
static bool
score_update(Screen *screen, const Statement *statement, const TriggerData *call)
{
	Bitmapset  *columns;
	Screen		stored;

	if (!ra_statement_is_upsert(statement->target) || attempt(screen, read_row) != NULL)
	{
		score_row(screen);

		/* without rules, an upsert may be a retry, so fail-open keeps the stored decision */
		return screen->rs != NULL || screen->decision != RA_APPROVE ||
			!ra_statement_is_upsert(statement->target);
	}
	columns = bms_join(ra_screen_inputs(call, &screen->rs->fs), output_columns(screen));
	if (ra_screen_same(screen->rel, columns, screen->slot, screen->replaced))
		return false;
	columns = bms_del_member(columns, get_attnum(RelationGetRelid(screen->rel),
												 get_attname(screen->rs->fs.relid,
															 screen->rs->fs.time_attno, false)));
	score_row(screen);
	if (screen->decision == RA_APPROVE ||
		!ra_screen_same(screen->rel, columns, screen->slot, screen->replaced))
		return true;

	/* scoring the stored row overwrites what the rule set knows of the new one */
	stored = *screen;
	start_over(&stored, statement);
	stored.slot = stored.replaced;
	score_row(&stored);
	if (stored.scored && stored.decision >= screen->decision && fires_no_more(screen, &stored))
		return false;
	start_over(screen, statement);
	score_row(screen);
	return true;
}

/* Has every rule that fired for the row also fired for the other one? */
static bool
fires_no_more(const Screen *screen, const Screen *other)
{
	Bitmapset  *fired = NULL;

	if (!screen->scored || screen->rs != other->rs)
		return false;
	for (int i = 0; i < screen->score.nfired; i++)
		fired = bms_add_member(fired, screen->score.fired[i]);
	for (int i = 0; i < other->score.nfired; i++)
		fired = bms_del_member(fired, other->score.fired[i]);
	return bms_is_empty(fired);
}

/* Discard the result of scoring the row */
static void
start_over(Screen *screen, const Statement *statement)
{
	Screen		fresh = statement->screen;

	fresh.tuple = screen->tuple;
	fresh.slot = screen->slot;
	fresh.replaced = screen->replaced;
	fresh.sources = screen->sources;
	fresh.takes_deleted = screen->takes_deleted;
	*screen = fresh;
}

/*
 * Make sure that no later trigger turns a duplicate for DO UPDATE into a new row that should have
 * been refused.  Returns false if that would go unnoticed.
 */
static bool
guard_update(Statement *statement)
{
	const Screen *screen = &statement->screen;

	if (!statement->later_triggers || screen->options.on_deny == RA_DENY_MARK || statement->guarded)
		return true;
	if (!screen->noted)
		return false;
	ra_retry_guard(screen->stream_id, screen->cxt);
	statement->guarded = true;
	return true;
}

/*
 * Score the row.  Before it is refused because of reserved rows, wait until these are stored: they
 * may be left out after all, or this row may turn out to be their duplicate.
 */
static void
score_row(Screen *screen)
{
	int			locks = ra_screen_locks();

	score_once(screen);
	if (!is_refused(screen) || screen->new.statements == NIL || *screen->patience <= 0)
		return;
	ra_screen_unlock(locks);
	ra_running_wait(screen->new.statements, screen->patience);
	screen->new.statements = NIL;
	score_once(screen);
}

/* Score the row within the time limit */
static void
score_once(Screen *screen)
{
	if (screen->options.timeout == 0)
		assess(screen);
	else if (!ra_within_time(screen->options.timeout, assess, screen))
	{
		screen->failure = psprintf("it took longer than %d ms", screen->options.timeout);
		screen->errcode = ERRCODE_QUERY_CANCELED;
		ra_screen_count(screen->stream_id, RA_SCREEN_TIMED_OUT);
	}
	screen->scored = screen->failure == NULL;
	screen->decision = screen->scored ? screen->score.decision : RA_APPROVE;

	/* on_failure applies if scoring, a rule or locking has failed */
	if (!screen->scored || screen->score.failed >= 0 || screen->unguarded)
		screen->decision = Max(screen->decision, (RaDecision) screen->options.on_failure);
}

static bool
is_refused(const Screen *screen)
{
	return screen->decision == RA_DENY && screen->options.on_deny != RA_DENY_MARK;
}

/* Count a failure of scoring, of a rule or of locking, and warn of it */
static void
report_failure(Screen *screen, Statement *statement)
{
	const RaScore *score = &screen->score;

	if (screen->scored && score->failed >= 0)
	{
		screen->failure = psprintf("rule \"%s\": %s", screen->rs->rules[score->failed].expr.name,
								   score->error);
		screen->errcode = score->errcode;
	}
	if (screen->failure != NULL)
	{
		count_failure(screen);
		ereport(WARNING,
				(errmsg(screen->scored ? "a rule failed for a row of table \"%s\"" :
						"a row of table \"%s\" could not be scored",
						RelationGetRelationName(screen->rel)),
				 errdetail("%s", screen->failure),
				 errhint("SELECT * FROM risk_alert.check_setup()")));
	}
	else if (screen->unguarded)
	{
		bool		memory = screen->new.open_missing;

		screen->failure = memory ?
			"an open transaction has rows that could not be recorded" :
			psprintf("a transaction can lock " INT64_FORMAT " entities", ra_screen_most_locks());
		screen->errcode = ERRCODE_PROGRAM_LIMIT_EXCEEDED;
		count_failure(screen);
		if (!statement->told_unguarded)
			ereport(WARNING,
					(errcode(ERRCODE_PROGRAM_LIMIT_EXCEEDED),
					 errmsg("further rows of table \"%s\" are scored without waiting for others",
							RelationGetRelationName(screen->rel)),
					 errdetail("Option on_failure applies to them, since %s.", screen->failure),
					 errhint("%s", memory ?
							 "This ends with that transaction. If it is a large one, raise "
							 "risk_alert.feature_memory." :
							 "Insert fewer rows at a time, or raise max_locks_per_transaction.")));
		statement->told_unguarded = true;
	}
}

static void
count_failure(Screen *screen)
{
	ra_screen_count(screen->stream_id, RA_SCREEN_FAILED);
	ra_screen_error(screen->stream_id, screen->failure, screen->errcode);
}

/* Record the refusal; then raise an error, or return if the row is to be skipped */
static void
refuse(Screen *screen)
{
	bool		skip = screen->options.on_deny == RA_DENY_SKIP && !may_lose_row(screen);

	ra_refused_note(&(RaRefusal) {
		.stream_id = screen->stream_id,
		.table = RelationGetRelationName(screen->rel),
		.rs = screen->row.values != NULL ? screen->rs : NULL,
		.row = &screen->row,
		.score = screen->scored ? &screen->score : NULL,
		.read = screen->new.read,
		.error = screen->failure
	});
	ra_screen_count(screen->stream_id, skip ? RA_SCREEN_SKIPPED : RA_SCREEN_REFUSED);
	if (skip)
		return;
	if (!screen->scored)
		screen->reasons = "It could not be scored.";
	else if (ra_attempt(GetUserId(), write_reasons, screen) != NULL)
		screen->reasons = psprintf("Score %d.", screen->score.score);
	ereport(ERROR,
			(errcode(RA_ERRCODE_REFUSED),
			 errmsg("a row of table \"%s\" is refused", RelationGetRelationName(screen->rel)),
			 errdetail("%s", screen->reasons),
			 screen->options.on_deny != RA_DENY_SKIP ? 0 :
			 screen->cascade ? errhint("Skipping its update would break a foreign key.") :
			 errhint("Skipping it could lose a row that this transaction has removed. To move "
					 "rows, use UPDATE, or DELETE them and insert them unchanged, before any new "
					 "rows. Purge or truncate in a separate transaction.")));
}

/* Could the row stand for one that the transaction has removed, so that skipping it loses data? */
static bool
may_lose_row(const Screen *screen)
{
	/* a skipped update leaves the row as it was, which in a cascade breaks the foreign key */
	if (screen->replaced != NULL)
		return screen->cascade;

	/* rows that were truncated or dropped can't be recognized, so this may be one of them */
	if (screen->takes_deleted || screen->emptied || ra_untriggered_reduced(screen->stream_id))
		return true;
	if (screen->sources == NIL)
		return false;
	return !screen->scored ||
		ra_deleted_may_include(screen->rel, screen->sources, &screen->rs->fs, &screen->row,
							   output_columns(screen));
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

	statement = MemoryContextAllocZero(fcinfo->flinfo->fn_mcxt, sizeof(Statement));
	statement->screen.rel = call->tg_relation;
	statement->screen.cxt = fcinfo->flinfo->fn_mcxt;
	old = MemoryContextSwitchTo(fcinfo->flinfo->fn_mcxt);
	ra_screen_options(call->tg_relation, call->tg_trigger->tgnargs, call->tg_trigger->tgargs,
						&statement->screen.options);
	statement->screen.stream_id = ra_capture_stream(RelationGetRelid(call->tg_relation),
													&statement->screen.noted);
	statement->screen.noted &= !is_capture_deferred(call->tg_relation);
	if (call->tg_relation->rd_rel->relispartition)
		statement->detached = ra_detached_in_use(statement->screen.stream_id,
												 &statement->screen.emptied);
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


/*
 * Scoring
 */

/* Read the row, lock its entities and score it; an error is left in screen->failure */
static void
assess(void *arg)
{
	Screen	   *screen = arg;
	RaNewRow   *new = &screen->new;

	screen->failure = attempt(screen, read_row);
	if (screen->failure == NULL && screen->options.concurrency != RA_CONCURRENCY_COMMITTED)
	{
		screen->unguarded = !ra_screen_lock(&screen->entities,
											screen->options.concurrency == RA_CONCURRENCY_SERIAL);

		/* while we waited, somebody may have changed the rules */
		if (screen->rs->stale)
			screen->failure = attempt(screen, read_row);
	}
	if (screen->failure != NULL)
		return;
	new->noted = screen->noted && screen->replaced == NULL &&
		!ra_statements_change(screen->stream_id, screen->partial, screen->cxt) &&
		!ra_stream_invalidated();
	new->stored = screen->partial ? ra_statement_stored(screen->rows) : 0;
	new->found = &screen->rows->found;
	new->all_features = screen->unguarded;
	new->open_too = screen->options.concurrency == RA_CONCURRENCY_PENDING;

	/* a deleted row that comes back must also fit beside the rows that have taken its place */
	new->later_too = screen->options.concurrency != RA_CONCURRENCY_COMMITTED ||
		screen->takes_deleted;
	screen->failure = ra_assess_new(screen->rs, &screen->row, new, &screen->score,
									&screen->errcode);
	screen->unguarded |= new->open_missing;
}

/*
 * Run a step and return its error message, or NULL.  A subtransaction costs a microsecond, so it is
 * used only if the step can fail.
 */
static char *
attempt(Screen *screen, void (*step) (void *arg))
{
	char	   *failure;

	screen->row.values = NULL;	/* they may belong to another rule set */
	screen->identified = false;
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

/* Load the rules, extract the columns that they need, and compute the row's lock keys */
static void
read_row(void *arg)
{
	Screen	   *screen = arg;
	RaRuleSet  *rs = screen->rs;

	if (rs == NULL)
		rs = screen->rs = ra_assess_ruleset(screen->stream_id,
											RelationGetRelationName(screen->rel));
	ra_screen_row(screen->rel, rs, without_denial(screen), false, &screen->row);
	if (screen->replaced != NULL)
	{
		ra_screen_row(screen->rel, rs, screen->replaced, true, &screen->old_row);
		screen->new.replaced = &screen->old_row;
		ra_row_identify(&rs->fs, &screen->row);
		screen->identified = true;
	}
	if (screen->options.concurrency != RA_CONCURRENCY_COMMITTED)
		ra_screen_entities(rs, &screen->row, screen->options.entities, &screen->entities);
}

/*
 * Return the row to be scored.  If it brings the decision deny along, that is replaced by approve.
 * Otherwise a feature that leaves out denied rows would leave out this one, and let it pass.
 */
static TupleTableSlot *
without_denial(const Screen *screen)
{
	AttrNumber	attno = screen->options.decision_attno;
	Form_pg_attribute att;
	HeapTuple	tuple;
	Datum		value;
	bool		isnull;

	if (attno == InvalidAttrNumber)
		return screen->slot;
	att = TupleDescAttr(RelationGetDescr(screen->rel), attno - 1);
	value = slot_getattr(screen->slot, attno, &isnull);
	if (isnull ||
		!datum_image_eq(value, ra_screen_value(screen->rel, attno, pstrdup("deny")), att->attbyval,
						att->attlen))
		return screen->slot;
	value = ra_screen_value(screen->rel, attno, pstrdup("approve"));
	tuple = heap_modify_tuple_by_cols(ExecCopySlotHeapTuple(screen->slot),
									  RelationGetDescr(screen->rel), 1, (int[]) {attno}, &value,
									  &isnull);
	return ra_screen_slot(screen->rel, tuple);
}

/* Register a new row that is going to be stored, until the end of the statement */
static void
propose(Screen *screen)
{
	ra_proposed_add(&screen->rs->fs, &screen->row, screen->new.ids, make_decided(screen),
					screen->cxt, &screen->rows->found);
}

/*
 * Collect the row's fired rules and the draft of its alert.  Returns NULL if a rule has failed.
 * The worker then scores the row again, because it counts errors and eventually suspends the rule.
 */
static RaDecided *
make_decided(Screen *screen)
{
	const RaScore *score = &screen->score;
	int			n = score->nfired + score->nshadow;
	RaDecided  *decided;

	if (score->nfailed > 0 ||
		(score->decision != RA_APPROVE && score->lead >= 0 &&
		 ra_attempt(GetUserId(), draft_alert, screen) != NULL))
		return NULL;

	decided = MemoryContextAlloc(decided_context(screen),
								 offsetof(RaDecided, fired) + n * sizeof(int32));
	decided->draft = screen->draft;
	decided->fingerprint = ra_screen_fingerprint(&screen->rs->fs, &screen->row);
	decided->nfired = n;
	for (int i = 0; i < n; i++)
		decided->fired[i] = ra_score_fired(screen->rs, score, i)->expr.id;
	return decided;
}

/* A new row's decision lasts as long as the statement; updates.c copies that of an update */
static MemoryContext
decided_context(const Screen *screen)
{
	return screen->replaced == NULL ? screen->cxt : CurrentMemoryContext;
}

/* Draft the alert.  If an output function fails here, the worker raises the alert instead. */
static void
draft_alert(void *arg)
{
	static RaStreamCounters counters;	/* the worker counts */
	Screen	   *screen = arg;
	int			level = ra_settings_enter_scoring();

	screen->draft = ra_alert_draft(decided_context(screen), screen->rs, &counters, &screen->row,
								   &screen->score, false);
	ra_settings_leave(level);
}

/* Build the error detail: the score, then a line "rule (points): reason" per fired rule */
static void
write_reasons(void *arg)
{
	Screen	   *screen = arg;
	const RaScore *score = &screen->score;
	int			level = ra_settings_enter_scoring();
	Datum		reasons = JsonbPGetDatum(ra_score_reasons(screen->rs, score, false));
	StringInfoData lines;

	ra_settings_leave(level);
	initStringInfo(&lines);
	appendStringInfo(&lines, "Score %d.", score->score);
	for (int i = 0; i < score->nfired; i++)
	{
		const RaRule *rule = &screen->rs->rules[score->fired[i]];
		Datum		reason = DirectFunctionCall2(jsonb_array_element, reasons, Int32GetDatum(i));

		appendStringInfo(&lines, "\n%s (%d): %s", rule->expr.name, rule->worth,
						 TextDatumGetCString(DirectFunctionCall2(jsonb_object_field_text, reason,
																 CStringGetTextDatum("text"))));
	}
	if (score->failed >= 0)
		appendStringInfo(&lines, "\nRule \"%s\" failed.",
						 screen->rs->rules[score->failed].expr.name);
	if (screen->unguarded)
		appendStringInfoString(&lines, screen->new.open_missing ?
							   "\nRows of an open transaction are not known." :
							   "\nIts transaction has too many entities.");
	screen->reasons = lines.data;
}


/*
 * The row's columns
 */

/* Return the row with its score, decision and skipped rules filled in */
static HeapTuple
mark(const Screen *screen)
{
	int			n = 0;
	int			attnos[3];
	Datum		values[3];
	bool		nulls[3];

	if (screen->options.score_attno != InvalidAttrNumber)
		set_column(screen, screen->options.score_attno,
				   screen->scored ? psprintf("%d", screen->score.score) : NULL, &n, attnos, values,
				   nulls);
	if (screen->options.decision_attno != InvalidAttrNumber)
		set_column(screen, screen->options.decision_attno,
				   screen->scored || screen->decision != RA_APPROVE ?
				   pstrdup(ra_decision_names[screen->decision]) : NULL, &n, attnos, values, nulls);
	if (screen->options.skipped_attno != InvalidAttrNumber)
		set_column(screen, screen->options.skipped_attno, skipped(screen), &n, attnos, values,
				   nulls);
	return n == 0 ? screen->tuple : heap_modify_tuple_by_cols(screen->tuple,
															  RelationGetDescr(screen->rel), n,
															  attnos, values, nulls);
}

/*
 * Compute the generated columns of an updated row, which may depend on the decision.  The server
 * does that itself if the catalog has a trigger for the update.
 */
static HeapTuple
regenerate(const Screen *screen, HeapTuple tuple)
{
	if (tuple == screen->tuple || screen->rel->trigdesc->trig_update_before_row ||
		!ra_screen_computes(screen->rel))
		return tuple;
	return ExecCopySlotHeapTuple(ra_screen_complete(screen->rel, tuple));
}

/*
 * Mark the row for the search in unique indexes, whose predicates may read the decision.  It is a
 * duplicate if it would be one when approved.
 */
static HeapTuple
mark_as_approved(const Screen *screen)
{
	Screen		approved = {.options = screen->options, .rel = screen->rel, .tuple = screen->tuple,
							.scored = true, .decision = RA_APPROVE};

	return mark(&approved);
}

/*
 * Give the row the score and decision of a stored one, which may be of another partition.  A
 * restored row keeps them that way, and so does a retry whose DO UPDATE writes them back.
 */
static HeapTuple
mark_as_stored(const Screen *screen, TupleTableSlot *stored)
{
	TupleDesc	desc = RelationGetDescr(screen->rel);
	Bitmapset  *columns = output_columns(screen);
	int			n = 0;
	int			attnos[3];
	Datum		values[3];
	bool		nulls[3];

	for (int attno = -1; (attno = bms_next_member(columns, attno)) >= 0; n++)
	{
		const char *name = NameStr(TupleDescAttr(desc, attno - 1)->attname);

		attnos[n] = attno;
		values[n] = slot_getattr(stored, SPI_fnumber(stored->tts_tupleDescriptor, name), &nulls[n]);
	}
	return n == 0 ? screen->tuple :
		heap_modify_tuple_by_cols(screen->tuple, desc, n, attnos, values, nulls);
}

/* The columns that the screen fills in */
static Bitmapset *
output_columns(const Screen *screen)
{
	Bitmapset  *columns = bms_make_singleton(screen->options.score_attno);

	columns = bms_add_member(columns, screen->options.decision_attno);
	columns = bms_add_member(columns, screen->options.skipped_attno);
	return bms_del_member(columns, InvalidAttrNumber);
}

/*
 * The value for the column of skipped rules.  It has only their names, since an error message may
 * contain values that the row's readers must not see.
 */
static char *
skipped(const Screen *screen)
{
	StringInfoData text;

	if (screen->failure == NULL)
		return NULL;
	if (!screen->scored)
		return pstrdup("(all)");
	initStringInfo(&text);
	if (screen->unguarded)
		appendStringInfoString(&text, "(waiting)");
	for (int r = -1; (r = bms_next_member(screen->score.missed, r)) >= 0;)
	{
		const char *name = screen->rs->rules[r].expr.name;
		bool		fits = text.len + strlen(name) + strlen(", , ...") <= RA_SCREEN_SKIPPED_MAX;

		appendStringInfo(&text, "%s%s", text.len > 0 ? ", " : "", fits ? name : "...");
		if (!fits)
			break;
	}
	return text.data;
}

static void
set_column(const Screen *screen, AttrNumber attno, char *text, int *n, int *attnos, Datum *values,
		   bool *nulls)
{
	attnos[*n] = attno;
	nulls[*n] = text == NULL;
	values[*n] = ra_screen_value(screen->rel, attno, text);
	(*n)++;
}
