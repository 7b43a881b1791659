/*
 * screening.c
 *	  The state of the trigger screen() for one statement and table.
 */
#include "postgres.h"

#include "catalog/pg_trigger.h"
#include "storage/proc.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"

#include "base/extension.h"
#include "capture/bypass/restoring.h"
#include "capture/capture.h"
#include "features/define/placement.h"
#include "features/eval/trial.h"
#include "features/overlay/running.h"
#include "features/overlay/statement_rows.h"
#include "features/reference/reference.h"
#include "rules/score/basis.h"
#include "screen/row/gate.h"
#include "screen/row/mark.h"
#include "screen/row/setup.h"
#include "screen/score/decide.h"
#include "screen/screening.h"
#include "screen/stored/detached.h"
#include "screen/stored/retry.h"

static void statement_ended(void *arg);
static bool is_capture_deferred(Relation rel);
static void expect_mark(const RaScreen *screen, HeapTuple marked, RaDecided *decided);
static bool is_certain(const RaScreening *statement, const RaScreen *screen);
static Bitmapset *unsettled_columns(const RaScreen *screen);

RaScreening *
ra_screening_begin(FunctionCallInfo fcinfo)
{
	TriggerData *call = (TriggerData *) fcinfo->context;
	RaScreening *statement;
	MemoryContext old;

	if (!CALLED_AS_TRIGGER(fcinfo) || !TRIGGER_FIRED_BEFORE(call->tg_event) ||
		!TRIGGER_FIRED_FOR_ROW(call->tg_event) || TRIGGER_FIRED_BY_DELETE(call->tg_event))
		ereport(ERROR,
				(errcode(ERRCODE_E_R_I_E_TRIGGER_PROTOCOL_VIOLATED),
				 errmsg("risk_alert.screen() must be called by a trigger BEFORE INSERT OR UPDATE "
						"... FOR EACH ROW")));

	ra_capture_await_stream(call->tg_relation);
	statement = MemoryContextAllocZero(fcinfo->flinfo->fn_mcxt, sizeof(RaScreening));
	statement->screen.rel = call->tg_relation;
	statement->screen.cxt = fcinfo->flinfo->fn_mcxt;
	statement->screen.subxact = GetCurrentSubTransactionId();
	old = MemoryContextSwitchTo(fcinfo->flinfo->fn_mcxt);
	ra_screen_configure(&statement->screen, call->tg_trigger);
	statement->screen.stream_id = ra_capture_stream(RelationGetRelid(call->tg_relation),
													&statement->screen.noted);
	statement->screen.has_limits = ra_capture_has_limits(RelationGetRelid(call->tg_relation));

	/* a dump with INSERT commands may have the rows before their stream */
	statement->restoring = TRIGGER_FIRED_BY_INSERT(call->tg_event) &&
		(ra_restoring(RelationGetRelid(call->tg_relation)) ||
		 (statement->screen.stream_id == 0 && ra_is_restore_session()));
	statement->screen.noted &= !is_capture_deferred(call->tg_relation);
	if (ra_version_differs())
	{
		if (!statement->restoring)
			ra_gate_statement(&statement->screen);
	}
	else if (call->tg_relation->rd_rel->relispartition)
		statement->screen.detached = ra_detached_in_use(statement->screen.stream_id);
	MemoryContextSwitchTo(old);
	statement->target = ra_statement_target(fcinfo->flinfo);
	if (TRIGGER_FIRED_BY_INSERT(call->tg_event) && ra_statement_is_upsert(statement->target))
		ra_statement_screen_upserts(statement->target, call->tg_trigger);
	statement->screen.cascade = ra_statement_is_cascade(statement->target);
	statement->later_triggers = ra_has_later_triggers(call->tg_relation, call->tg_trigger,
													  TRIGGER_TYPE_INSERT);
	statement->screen.partial = statement->later_triggers || call->tg_trigger->tgqual != NULL;
	statement->screen.rows = ra_statement_rows(call, fcinfo->flinfo->fn_mcxt);
	statement->nested = ra_running_has_begun();
	statement->patience = ra_screening_patience(&statement->screen.options);
	statement->screen.patience = &statement->patience;
	statement->proposals = ra_proposed_count();
	statement->ended.func = statement_ended;
	statement->ended.arg = statement;
	MemoryContextRegisterResetCallback(fcinfo->flinfo->fn_mcxt, &statement->ended);
	fcinfo->flinfo->fn_extra = statement;
	return statement;
}

int
ra_screening_patience(const RaScreenOptions *options)
{
	return options->timeout > 0 ? Min(options->timeout, DeadlockTimeout) : DeadlockTimeout;
}

/* Forget the rows of ra_screening_propose(), and let the statement's reservations expire */
static void
statement_ended(void *arg)
{
	RaScreening *statement = arg;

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

		if (trigger->tgdeferrable && ra_is_capture_trigger(trigger))
			return true;
	}
	return false;
}

bool
ra_screening_guard(RaScreening *statement)
{
	const RaScreen *screen = &statement->screen;

	if (!statement->later_triggers || screen->on_deny == RA_DENY_MARK || statement->guarded)
		return true;
	if (!screen->noted)
		return false;
	ra_retry_guard(screen->stream_id, screen->cxt);
	statement->guarded = true;
	return true;
}

void
ra_screening_propose(RaScreening *statement, RaScreen *screen, HeapTuple marked)
{
	RaMeasured	scored = {&screen->row, screen->answer.ids, screen->answer.measures, screen->stamp};
	bool		certain = is_certain(statement, screen);
	RaDecided  *decided = ra_screen_decided(screen);

	if (!certain && decided != NULL && decided->basis != NULL)
		expect_mark(screen, marked, decided);
	if (statement->later_triggers && statement->unsettled == NULL)
		statement->unsettled = unsettled_columns(screen);
	ra_proposed_add(&screen->rs->fs, &scored, certain && decided != NULL, decided,
					statement->unsettled, screen->cxt, &screen->rows->found);
}

/*
 * Let the row count as unchanged if it is stored with the screen's result in it.  Features often
 * read that result, to leave out denied rows, and the basis covers them.  It does not cover a rule,
 * model or source that reads the result, so the worker then scores the row again.
 */
static void
expect_mark(const RaScreen *screen, HeapTuple marked, RaDecided *decided)
{
	const RaRuleSet *rs = screen->rs;
	const RaFeatureSet *fs = &rs->fs;
	RaRow		row = ra_screen_marked_row(screen->rel, fs, &screen->row,
										   ra_marked_columns(screen), marked);
	Bitmapset  *changed = ra_changed_columns(fs, &screen->row, &row);

	if (!bms_is_empty(changed) && !bms_overlap(changed, ra_basis_omits(rs)))
		decided->fingerprint = ra_screen_fingerprint(fs, &row);
}

/* Is a new row going to be stored, and to count in its windows, just as it was scored? */
static bool
is_certain(const RaScreening *statement, const RaScreen *screen)
{
	const RaFeatureSet *fs = &screen->rs->fs;
	const ModifyTableState *node = statement->target.node;

	if (statement->later_triggers || !screen->question.noted || ra_values_incomplete ||
		screen->rs->stale || ra_has_shared(fs) || ra_screen_computes(screen->rel) ||
		(node != NULL && ((const ModifyTable *) node->ps.plan)->onConflictAction != ONCONFLICT_NONE))
		return false;

	/* an entity may come from a referenced row, which another trigger may yet store */
	for (int r = 0; r < fs->nreferences; r++)
	{
		if (fs->references[r].in_entity)
			return false;
	}

	/* a row is not final if the rules read a column that the screen fills in */
	return screen->question.later_too ? screen->question.marked == NULL :
		!ra_screen_reads(screen->rel, fs, ra_marked_columns(screen));
}

/*
 * Return the root table's columns that may change after scoring: key, event time and the screen's
 * own columns
 */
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
