/*
 * after_row.c
 *	  Processing of a screened table's rows after they are stored.
 *
 * The capture trigger reports each change here after it has happened.  The change is recorded in
 * shared memory, so that the next row to be scored counts it (features/overlay/unapplied.c).  A
 * change that cannot be recorded makes screens read the table for a while (overlay/outdated.c).  A
 * failure to record it does not fail the statement.  Only the checks of duplicates
 * (stored/retry.c), limits, payments and reviews do that.
 *
 * If the screen's decision calls for an alert, the alert is written here, in the same transaction,
 * and the row's event in the queue carries a ruling (capture/ruling.h) that says so.  Where writing
 * the alert could fail the transaction or slow it down, the ruling carries the alert, and the
 * worker writes it.  The worker scores a row again if it is not the row that was scored; see also
 * worker/score/rulings.c.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "access/xact.h"
#include "executor/tuptable.h"
#include "miscadmin.h"
#include "storage/lmgr.h"
#include "parser/parse_coerce.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"

#include "alerts/alert.h"
#include "base/extension.h"
#include "capture/bypass/replicated.h"
#include "capture/capture.h"
#include "capture/ruling.h"
#include "capture/waking.h"
#include "features/define/owner.h"
#include "features/define/placement.h"
#include "features/eval/identity.h"
#include "features/eval/trial.h"
#include "features/overlay/outdated.h"
#include "features/overlay/own_rows.h"
#include "features/overlay/source_changes.h"
#include "features/overlay/statement_rows.h"
#include "features/overlay/unapplied.h"
#include "features/overlay/xact_cache.h"
#include "features/reference/reference.h"
#include "rules/api/assess.h"
#include "rules/ddl/depend.h"
#include "rules/load/catalog/locks.h"
#include "rules/newrow/owners.h"
#include "rules/newrow/raised.h"
#include "runtime/warm_start.h"
#include "screen/after_row.h"
#include "screen/payment/event_time.h"
#include "screen/payment/payment.h"
#include "screen/review/fed_rows.h"
#include "screen/review/review.h"
#include "screen/row/gate.h"
#include "screen/row/mark.h"
#include "screen/row/row.h"
#include "screen/row/setup.h"
#include "screen/row/statements.h"
#include "screen/score/altered.h"
#include "screen/score/limits.h"
#include "screen/screen.h"
#include "screen/stats/stalls.h"
#include "screen/stored/deleted.h"
#include "screen/stored/moved.h"
#include "screen/stored/reinsert.h"
#include "screen/stored/retry.h"
#include "screen/stored/updates.h"
#include "screen/timeout/expired.h"

/* A transaction's deletions are recorded individually up to this number of rows */
#define MAX_DELETED 10000

/*
 * A transaction adds at most this many events to open alerts, and leaves the rest to the worker.
 * Each addition creates another version of the alert's row, which later additions must skip.
 */
#define MAX_FOLDED 100

/* A changed row, and the entities that it belongs to */
typedef struct Change
{
	int32		stream_id;
	Relation	rel;
	TupleTableSlot *slots[2];	/* the row, and the new one of an UPDATE */
	RaRuleSet  *rs;
	RaRow		rows[2];
	RaEntityId *ids[2];			/* indexed by entity, like "measures" */
	RaValue   **measures[2];
	bool		measured;		/* true if rs, rows, ids and measures are valid */
	bool		as_scored;		/* true if the row is stored as it was scored; see
								 * take_recorded() */
	bool		raises_limit;	/* true if an UPDATE may exceed a limit */
	const RaRule *raises_past;	/* a limit for which the UPDATE raises the amount of a row that
								 * is older than its window */
	bool		raises_rule;	/* true if an UPDATE may make a rule other than a limit deny or
								 * hold the row */
	bool		moves_maximum;	/* true if an UPDATE changes a column that a limit's maximum
								 * reads */
	bool		raises_number;	/* true if raises_rule, and that rule reads a changed numeric
								 * column */
	bool		cuts_refund;	/* true if an UPDATE takes back room that a refund has made */
	RaAlertDraft *draft;		/* for identify_alert() */
	RaEntityId *announced;		/* these two are for announce() */
	SubTransactionId subxact;
} Change;

/* An alert that is to be written */
typedef struct Alert
{
	RaAlertDraft *draft;
	RaRuling	ruling;
} Alert;

/* The latest command of this transaction whose new rows have been reported */
static CommandId latest_command = FirstCommandId;

/* The stream and the subtransaction of the latest call of ra_after_row_expect() */
static int32 expected_stream = 0;
static TransactionId expected_in = InvalidTransactionId;

static char *record_change(int32 stream_id, Relation rel, char op, TupleTableSlot *row,
						   TupleTableSlot *new_row, Size *ruling_len);
static RaRowChange classify_stored(int32 stream_id, Relation rel, TupleTableSlot *old,
								   TupleTableSlot *row);
static void check_time(const Change *change, TupleTableSlot *old, const RaRowChange *classified,
					   const RaDecided *decided);
static bool is_marked_denial(const Change *change, const RaDecided *decided);
static const char *check_limits(const Change *change, char op, TupleTableSlot *old, const RaTransition *transition);
static void check_altered(const Change *change, TupleTableSlot *old,
						  const RaTransition *transition);
static bool may_exceed_shared(const Change *change, const RaTransition *transition);
static bool leaves_limits_alone(const Change *change);
static bool record_rows(Change *change, char op, void **decided);
static RaDecided *take_recorded(Change *change);
static void announce_unscreened(Change *change);
static void announce(void *arg);
static void skip_recording(int32 stream_id, const Change *deleted);
static bool must_be_first(TupleTableSlot *slot, bool old);
static bool is_changing(const RaFeatureSet *source);
static char *judge_unchanged(int32 stream_id, Relation rel, TupleTableSlot *old,
							 TupleTableSlot *row,
							 Size *ruling_len);
static RaRuling judge_update(Change *change, bool raised);
static char *pack_if_needed(const RaRuling *ruling, Size *len);
static RaDecided *adopt_decision(Change *change);
static void identify_alert(void *arg);
static bool are_many_deleted(void);
static bool measure(Change *change);
static bool identify(Change *change);
static void identify_row(void *arg);
static RaRuleSet *screen_ruleset(int32 stream_id);
static void attempt_measuring(void *arg);
static void try_to_measure(void *arg);
static void measure_rows(Change *change);
static bool reads_number(const RaRuleSet *rs, const RaRule *rule, const Bitmapset *columns);
static RaRuling judge_insert(const Change *change, const RaDecided *decided);
static void write_alert(void *arg);
static bool lock_alert_tables(void);


void
ra_screen_note_init(void)
{
	ra_screened_changed_hook = record_change;
	ra_screened_unchanged_hook = judge_unchanged;
	ra_unscreened_hook = ra_cache_unfollow;
	ra_source_changed_hook = ra_source_changed;
	ra_source_changing_hook = is_changing;
	ra_replicated_change_hook = ra_fed_row_changes;
}

void
ra_after_row_expect(int32 stream_id)
{
	expected_stream = stream_id;
	expected_in = GetCurrentTransactionId();
}

void
ra_after_row_xact(XactEvent event)
{
	if (event == XACT_EVENT_COMMIT || event == XACT_EVENT_ABORT || event == XACT_EVENT_PREPARE)
	{
		ra_timeout_forget();
		latest_command = FirstCommandId;
		expected_stream = 0;
		if (ra_recent_overlapped())
			ra_waking_hurry();
	}
}

/* Record a stored change, and return the ruling for its event in the queue, or NULL */
static char *
record_change(int32 stream_id, Relation rel, char op, TupleTableSlot *row, TupleTableSlot *new_row,
			  Size *ruling_len)
{
	Change		change = {stream_id, rel, {row, new_row}};
	void	   *decided = NULL;
	TupleTableSlot *old;
	const Trigger *trigger;
	bool		raised;
	bool		raises_number;
	bool		moves_maximum;
	bool		within_limits = false;
	RaRowChange classified;
	RaTransition *transition = &classified.transition;
	RaRuling	ruling;

	/* the screen has not waited for the extension's update if it fires only for INSERT */
	if (op == RA_OP_UPDATE)
		ra_await_update();
	if (!record_rows(&change, op, &decided) && op == RA_OP_INSERT)
		ra_retry_check_stored(stream_id, rel);
	if (op == RA_OP_DELETE)
		ra_moved_remember(rel, row);
	if (op != RA_OP_INSERT && op != RA_OP_UPDATE)
		return NULL;

	old = op == RA_OP_UPDATE ? row : ra_moved_take(rel);
	if (!change.measured && ra_version_differs())
		ra_gate_stored(stream_id, rel, old);
	classified = classify_stored(stream_id, rel, old, op == RA_OP_UPDATE ? new_row : row);
	if (ra_capture_has_limits(RelationGetRelid(rel)) && transition->to >= RA_OPEN)
	{
		if (!transition->forced)
		{
			check_time(&change, old, &classified, decided);
			if (!is_marked_denial(&change, decided))
				(void) check_limits(&change, op, old, transition);

			/*
			 * The row is within the limits by now.  If it could not be measured, for example
			 * because a table was locked, tell the worker that.
			 */
			within_limits = !change.measured && (op == RA_OP_UPDATE || old == NULL) &&
				(trigger = ra_screen_trigger(rel)) != NULL &&
				!ra_is_marked(rel, trigger, op == RA_OP_UPDATE ? new_row : row, RA_DENY);
		}
		else if (transition->limit_alert == NULL && may_exceed_shared(&change, transition))
			transition->limit_alert = check_limits(&change, op, old, transition);
	}
	check_altered(&change, old, transition);
	if (change.cuts_refund && transition->limit_alert == NULL)
		transition->limit_alert = "a refund that had made room under a limit was taken back";
	if (old == NULL)
		ra_review_take_key(stream_id, rel, row, decided != NULL, transition);
	if (decided != NULL)
	{
		ruling = judge_insert(&change, decided);
		ra_review_stored(stream_id, rel, old, row, false, &classified, &ruling);
		return ra_ruling_pack(&ruling, ruling_len);
	}

	/* an UPDATE that moves a row to another partition is captured as DELETE and INSERT */
	raised = op == RA_OP_UPDATE && (change.raises_rule || !change.measured) &&
		(trigger = ra_screen_trigger(rel)) != NULL && !ra_is_marked(rel, trigger, new_row, RA_DENY);

	/*
	 * a forced or replicated UPDATE cannot be refused, so the worker must compare it with the
	 * limits
	 */
	raised |= change.raises_limit && (ra_replicated_is_settled() || transition->forced);
	raises_number = raised && (change.raises_number || !change.measured);
	moves_maximum = raised && change.moves_maximum;
	change = (Change) {stream_id, rel, {op == RA_OP_UPDATE ? new_row : row}};
	ruling = judge_update(&change, raised);

	/* the screen skips a limit to which an UPDATE adds nothing, so the worker must check it */
	if (moves_maximum)
		ruling.rescore = ruling.raised = true;
	ra_review_stored(stream_id, rel, old, change.slots[0], raises_number, &classified, &ruling);
	ruling.within_limits = within_limits && ruling.raised;
	ruling.rescore |= ruling.within_limits;
	return pack_if_needed(&ruling, ruling_len);
}

/* Classify the change of a stored row, and judge it if the screen has not done so in this form */
static RaRowChange
classify_stored(int32 stream_id, Relation rel, TupleTableSlot *old, TupleTableSlot *row)
{
	RaWrite		write = old != NULL ? RA_WRITE_UPDATE : RA_WRITE_INSERT;
	const Trigger *judge_with = NULL;
	RaTransition declared;
	RaRowChange classified;

	if (!ra_has_lifecycle(stream_id))
		return ra_classify_change(write, NULL);
	declared = ra_payment_stored(stream_id, rel, old, row, &judge_with);
	classified = ra_classify_change(write, &declared);

	/* only the worker can judge a change that no screen could stop */
	if (declared.forced || ra_screen_trigger(rel) == NULL)
		ra_waking_note_urgent(stream_id);
	if (judge_with != NULL)
		ra_screen_judge_stored(stream_id, rel, judge_with, row, &classified);
	return classified;
}

/*
 * Check the event time of a stored row in a stream with limits.  A row that an approval or a pass
 * has let through is exempt, since it repeats an earlier attempt with that attempt's time.
 */
static void
check_time(const Change *change, TupleTableSlot *old, const RaRowChange *classified,
		   const RaDecided *decided)
{
	const RaRuleSet *rs = change->rs != NULL ? change->rs : ra_ruleset_known(change->stream_id, RA_FOR_SCREENS);
	TupleTableSlot *row = change->slots[change->slots[1] != NULL];
	RaPaymentState from = classified->transition.from;

	if (rs == NULL || rs->broken != NULL || ra_replicated_is_settled() || (decided != NULL && decided->excuse != RA_RULING_NONE))
		return;
	if (!classified->sets_time && change->raises_past != NULL)
		ra_check_old_rise(rs, change->raises_past, row, change->rows[1].time);
	ra_check_event_time(rs, from >= RA_OPEN ? old : NULL, row,
						classified->sets_time && !ra_may_be_paid(from));
}

/*
 * Is this a new row that the screen has marked as denied?  Only an unmeasured row needs this test,
 * since ra_limits_were_checked() recognizes the others.
 */
static bool
is_marked_denial(const Change *change, const RaDecided *decided)
{
	const Trigger *trigger;

	return !change->measured && decided != NULL && decided->denied &&
		(trigger = ra_screen_trigger(change->rel)) != NULL &&
		ra_is_marked(change->rel, trigger, change->slots[0], RA_DENY);
}

/*
 * Check a stored row against the limits, and return the result of ra_screen_stored().  Returns NULL
 * without a check if the row cannot exceed a limit.
 */
static const char *
check_limits(const Change *change, char op, TupleTableSlot *old, const RaTransition *transition)
{
	int			stored = op == RA_OP_UPDATE ? 1 : 0;
	const Trigger *trigger;

	/* a referenced row may have changed what the payment adds to a limit since it was accepted */
	bool		pays_joined = transition->action == RA_PAY && !transition->forced &&
		(change->rs == NULL || change->rs->lifecycle.joins_limits);

	if (change->measured && (ra_limits_were_checked(change->rs, &change->rows[stored]) ||
							 (op == RA_OP_UPDATE && !change->raises_limit)) && !pays_joined)
		return NULL;

	/*
	 * measuring may have failed because of another rule, so compare just the columns that limits
	 * read
	 */
	if (!change->measured && op == RA_OP_UPDATE && change->rs != NULL && !change->rs->stale &&
		change->rs->has_limits && !ra_screen_computes(change->rel) && !pays_joined &&
		leaves_limits_alone(change))
		return NULL;
	if ((trigger = ra_screen_trigger(change->rel)) == NULL)
		return NULL;
	return ra_screen_stored(change->stream_id, change->rel, trigger, old, change->slots[stored], transition);
}

/* Judge a stored row again if a trigger after the screen has changed what a rule reads */
static void
check_altered(const Change *change, TupleTableSlot *old, const RaTransition *transition)
{
	int			stored = change->slots[1] != NULL;
	const RaRow *row = &change->rows[stored];
	RaRow		old_row;
	List	   *rule_ids;
	bool		compare;

	if (!change->measured || !ra_may_be_altered(change->rel, old != NULL, transition) ||
		ra_is_marked(change->rel, ra_screen_trigger(change->rel), change->slots[stored], RA_DENY))
		return;
	if (old != NULL)
		ra_screen_row(change->rel, change->rs, old, true, &old_row);
	rule_ids = ra_altered_rules(change->rs, old != NULL ? &old_row : NULL, row, transition);
	if (rule_ids == NIL)
		return;

	/* a row that the rules deny by now can still be lowered */
	compare = old != NULL && !ra_is_judged(transition) &&
		!ra_any_number_rises(&change->rs->fs, &old_row, row,
							 bms_intersect(ra_changed_columns(&change->rs->fs, &old_row, row),
										   change->rs->active_columns));
	ra_screen_judge_altered(change->stream_id, change->rel, old, change->slots[stored], rule_ids,
							compare);
}

/*
 * Must a forced row be compared with the limits here, rather than by the worker?  The worker cannot
 * compare a shared entity's row with later payments (worker/score/late_rows.c).  So in a
 * stream with shared entities, updated and backdated rows are checked now.
 */
static bool
may_exceed_shared(const Change *change, const RaTransition *transition)
{
	if (change->rs != NULL && !ra_has_shared(&change->rs->fs))
		return false;
	return transition->from != RA_ABSENT ||
		(change->measured && change->rows[0].timed &&
		 change->rows[0].time < GetCurrentTransactionStartTimestamp());
}

/* Does an update keep the values of all columns that limits read? */
static bool
leaves_limits_alone(const Change *change)
{
	RaRow		rows[2];

	for (int s = 0; s < 2; s++)
		ra_screen_row(change->rel, change->rs, change->slots[s], true, &rows[s]);
	return !bms_overlap(ra_changed_columns(&change->rs->fs, &rows[0], &rows[1]),
						change->rs->limit_columns);
}

/*
 * Record the change in shared memory.  Returns true for an inserted row that the screen has
 * registered with this key and time.  Sets *decided to an inserted row's decision, if it has one.
 */
static bool
record_rows(Change *change, char op, void **decided)
{
	int			stored = op == RA_OP_UPDATE ? 1 : 0;
	bool		proposed = false;
	bool		noted = false;
	RaWriter	writer = ra_writer_self();
	uint32		stamp = ra_outdated_stamp(change->stream_id);
	RaMeasured	versions[2];

	/* if this transaction has changed the features, other sessions cannot use its records */
	if (ra_stream_invalidated())
		skip_recording(change->stream_id, NULL);
	if (op == RA_OP_DELETE && are_many_deleted())
	{
		skip_recording(change->stream_id, change);
		return false;
	}
	if (op == RA_OP_INSERT && (*decided = take_recorded(change)) != NULL)
		return true;
	if (op == RA_OP_FORGET || !measure(change))
	{
		/* other transactions go on counting the row as the screen has seen it */
		if (op == RA_OP_INSERT)
			ra_recent_keep_reservations();
		if (op == RA_OP_INSERT && identify(change))
			*decided = ra_proposed_tag(&change->rs->fs, &change->rows[0]);
		skip_recording(change->stream_id, NULL);
		return false;
	}

	/*
	 * The row may also belong to windows that we have missed, because measuring an entity has
	 * failed or because there is a newer rule set.
	 */
	if (ra_values_incomplete)
		ra_recent_keep_reservations();
	for (int s = 0; s <= stored && (ra_values_incomplete || change->rs->stale); s++)
	{
		if (change->rows[s].timed)
			ra_outdate((RaOutdated) {change->stream_id, 0, change->rows[s].time, change->rows[s].time});
	}
	for (int s = 0; s <= stored; s++)
		versions[s] = (RaMeasured) {&change->rows[s], change->ids[s], change->measures[s], stamp,
		must_be_first(change->slots[s], op != RA_OP_INSERT && s == 0)};
	if (op != RA_OP_INSERT)
		ra_recent_note(&change->rs->fs, &versions[0], op == RA_OP_UPDATE ? &versions[1] : NULL,
					   op == RA_OP_UPDATE, &writer);
	if (op == RA_OP_DELETE)
		ra_deleted_remember(change->rel, change->slots[0], &change->rs->fs, &change->rows[0]);

	/*
	 * An UPDATE of the key frees the old key.  A deleted row that was already put back under that
	 * key must not go unscreened a second time (stored/reinsert.c).
	 */
	if (op == RA_OP_UPDATE && change->rows[0].key != change->rows[1].key &&
		ra_statements_deleted_from(change->stream_id) != NIL)
		ra_reinsert_admitted(&change->rs->fs, change->ids[0]);
	if (op == RA_OP_INSERT)
		proposed = ra_proposed_stored(&change->rs->fs, &change->rows[0], decided, &noted);
	if (op == RA_OP_INSERT && !proposed && change->rows[0].timed)
		*decided = adopt_decision(change);
	if (op == RA_OP_INSERT && !noted)
		ra_recent_note(&change->rs->fs, NULL, &versions[0], false, &writer);
	if (op != RA_OP_DELETE && !proposed && *decided == NULL)
		announce_unscreened(change);
	return proposed;
}

/*
 * Return the decision of an inserted row that the screen has already recorded in shared memory, or
 * else NULL. For such a row, change->rows[0] is filled in, but change->ids and change->measures are
 * not.
 */
static RaDecided *
take_recorded(Change *change)
{
	RaRuleSet  *rs = ra_assess_ruleset_ready(change->stream_id);
	RaDecided  *decided = rs != NULL ? ra_proposed_next(&rs->fs, &change->rows[0]) : NULL;

	if (decided == NULL || rs->stale || ra_screen_computes(change->rel))
		return NULL;
	ra_screen_row(change->rel, rs, change->slots[0], true, &change->rows[0]);
	if (ra_screen_fingerprint(&rs->fs, &change->rows[0]) != decided->fingerprint)
		return NULL;
	ra_proposed_take_next();
	(void) must_be_first(change->slots[0], false);
	change->rs = rs;
	change->measured = change->as_scored = true;
	return decided;
}

/*
 * Reserve an unscreened row at the nodes that own its shared entities, if it changes their windows.
 * With concurrency=pending, other payments must count every uncommitted row, screened or not.
 */
static void
announce_unscreened(Change *change)
{
	const RaFeatureSet *fs = &change->rs->fs;
	const RaRow *rows = change->rows;
	int			s = change->slots[1] != NULL ? 1 : 0;
	bool		any = false;

	if (!change->rs->pending || !ra_has_shared(fs) || !rows[s].timed || ra_stream_invalidated())
		return;
	change->announced = palloc0(fs->nentities * sizeof(RaEntityId));
	for (int e = 0; e < fs->nentities; e++)
	{
		const RaEntityId *id = &change->ids[s][e];
		bool		in_place = s == 1 && rows[0].timed && rows[0].time == rows[1].time &&
			change->ids[0][e].present && ra_same_entity(change->ids[0][e].hash, id->hash);

		if (!fs->entities[e].shared || !id->present ||
			ra_effect(&fs->entities[e], change->measures[s][e],
					  in_place ? change->measures[0][e] : NULL).changed == 0)
			continue;
		change->announced[e] = *id;
		any = true;
	}
	change->subxact = GetCurrentSubTransactionId();
	if (!any)
		return;
	ra_nodes_limit(ra_timeout_expired_ms(change->stream_id));
	PG_TRY();
	{
		(void) ra_attempt(GetUserId(), announce, change);
	}
	PG_FINALLY();
	{
		ra_nodes_limit(0);
	}
	PG_END_TRY();
}

/*
 * Reserve the row at the owners of its shared entities; announce_unscreened() runs this in
 * ra_attempt()
 */
static void
announce(void *arg)
{
	Change	   *change = arg;
	bool		replaces = change->slots[1] != NULL;
	int			level = ra_settings_enter_scoring();

	ra_owner_hooks->announce(&change->rs->fs, &change->rows[replaces], change->announced, replaces,
							 change->subxact);
	ra_settings_leave(level);
}

/*
 * Instead of recording a change, mark the cached windows as outdated: at the event time of the
 * deleted row, or at all times if "deleted" is NULL or its time is unknown.
 */
static void
skip_recording(int32 stream_id, const Change *deleted)
{
	const RaRuleSet *rs = deleted != NULL ? ra_assess_ruleset_ready(stream_id) : NULL;
	RaOutdated	range = {stream_id, 0, PG_INT64_MIN, PG_INT64_MAX};

	if (rs != NULL)
	{
		AttrNumber	attno = get_attnum(RelationGetRelid(deleted->rel),
									   get_attname(rs->fs.relid, rs->fs.time_attno, false));
		bool		isnull;
		Datum		value = slot_getattr(deleted->slots[0], attno, &isnull);
		int64		time;

		if (!isnull && ra_time_value(&rs->fs, value, &time))
			range.from = range.to = time;
	}
	ra_kept_drop_all();
	ra_own_rows_lose(stream_id, false);
	ra_outdate(range);
}

/*
 * Return the value of RaMeasured.first for a row version: true if it may be recorded only if no
 * other change of the row has been.  That applies if triggers may report the row's changes out of
 * order.  "old" is true for the version that is replaced or deleted.  Also advances latest_command.
 */
static bool
must_be_first(TupleTableSlot *slot, bool old)
{
	HeapTuple	tuple = TTS_IS_BUFFERTUPLE(slot) ? ((HeapTupleTableSlot *) slot)->tuple : NULL;
	bool		superseded = ra_capture_superseded(slot);

	if (tuple == NULL ||
		!TransactionIdIsCurrentTransactionId(HeapTupleHeaderGetXmin(tuple->t_data)))
		return old || superseded;
	if (old)
		return superseded && HeapTupleHeaderGetCmax(tuple->t_data) < latest_command;
	latest_command = Max(latest_command, HeapTupleHeaderGetCmin(tuple->t_data));
	return superseded;
}

/*
 * May this transaction have changed rows of the stream "source" that the capture trigger has not
 * reported yet?
 */
static bool
is_changing(const RaFeatureSet *source)
{
	return ra_statements_copying(source->stream_id) ||
		ra_statements_change(source->stream_id, true, NULL, 0);
}

/* Return the decision of a row whose key or time a later trigger has changed, or NULL */
static RaDecided *
adopt_decision(Change *change)
{
	RaDecided  *decided = ra_proposed_changed(&change->rs->fs, &change->rows[0]);

	if (decided == NULL || decided->draft == NULL)
		return decided;
	change->draft = decided->draft;
	return ra_attempt(GetUserId(), identify_alert, change) == NULL ? decided : NULL;
}

/* Give the alert the row's stored key and time */
static void
identify_alert(void *arg)
{
	Change	   *change = arg;
	int			level = ra_settings_enter_scoring();

	ra_alert_identify(change->draft, change->rs, &change->rows[0]);
	ra_settings_leave(level);
}

/*
 * Count a deleted row, and return whether the transaction has reached MAX_DELETED. A purge deletes
 * many rows of all entities.  Recording each would be slow, and would take memory from the windows.
 */
static bool
are_many_deleted(void)
{
	static uint64 transaction = 0;
	static int	deleted;
	uint64		current = U64FromFullTransactionId(GetTopFullTransactionId());

	if (transaction != current)
		deleted = 0;
	transaction = current;
	deleted = Min(deleted + 1, MAX_DELETED);
	return deleted == MAX_DELETED;
}

/*
 * Compute the entities and measures of the changed row; false if that fails.  A subtransaction is
 * used only if measuring can fail.
 */
static bool
measure(Change *change)
{
	ra_values_incomplete = false;
	change->rs = ra_assess_ruleset_ready(change->stream_id);
	if (change->rs == NULL)
		change->rs = screen_ruleset(change->stream_id);
	if (change->rs != NULL && !change->rs->fs.nature.may_fail && !ra_screen_computes(change->rel) &&
		ra_referenced_lock_measured(&change->rs->fs))
	{
		measure_rows(change);
		return change->measured = true;
	}

	/* if the screen has timed out, limit the time here too, since a feature may be the cause */
	if (!ra_run_watched(change->stream_id, ra_timeout_expired_ms(change->stream_id),
						attempt_measuring, change))
		change->measured = false;
	return change->measured;
}

/*
 * Read the key and time of a row that could not be measured, for example because a referenced table
 * is locked.  These find the screen's decision, whose alert the worker might not raise by itself.
 * Returns false if there is no such decision to find.
 */
static bool
identify(Change *change)
{
	/* the rule set may be stale, but fits the table, which has been locked since the screen ran */
	RaRuleSet  *rs = ra_ruleset_known(change->stream_id, RA_FOR_SCREENS);

	if (expected_stream != change->stream_id || !TransactionIdIsCurrentTransactionId(expected_in) ||
		rs == NULL || rs->broken != NULL || ra_stream_invalidated())
		return false;
	change->rs = rs;
	return ra_attempt(GetUserId(), identify_row, change) == NULL;
}

/* A step of ra_attempt(): fill in change->rows[0] */
static void
identify_row(void *arg)
{
	Change	   *change = arg;
	int			level = ra_settings_enter_scoring();

	ra_screen_row(change->rel, change->rs, change->slots[0], true, &change->rows[0]);
	ra_row_identify(&change->rs->fs, &change->rows[0]);
	ra_settings_leave(level);
}

/*
 * Return the rule set that has screened the running statement's rows, although it may be stale by
 * now.  Loading a new one would have to wait for a migration of any table that it reads.  Returns
 * NULL if there is no such rule set, or if measuring reads a referenced table, whose definition may
 * have changed.
 */
static RaRuleSet *
screen_ruleset(int32 stream_id)
{
	RaRuleSet  *rs = ra_ruleset_known(stream_id, RA_FOR_SCREENS);

	if (rs == NULL || !ra_proposed_with(&rs->fs) || ra_stream_invalidated() || ra_culprit != NULL)
		return NULL;
	for (int r = 0; r < rs->fs.nreferences; r++)
	{
		if (rs->fs.references[r].in_windows != NULL)
			return NULL;
	}
	return rs;
}

/* Measure in a subtransaction, and set change->measured */
static void
attempt_measuring(void *arg)
{
	((Change *) arg)->measured = ra_attempt(GetUserId(), try_to_measure, arg) == NULL;
}

/*
 * Lock the referenced tables and measure the rows.  This runs in a trial (features/eval/trial.h),
 * which confines the error of a user's expression.
 */
static void
try_to_measure(void *arg)
{
	Change	   *change = arg;
	RaTrial		trial;
	int			level;

	/* the screen's timer has stopped, so we must not wait for a referenced table */
	ra_check_version();
	if (change->rs == NULL && ra_referenced_lock_screened(change->stream_id))
		change->rs = ra_assess_ruleset(change->stream_id, RA_FOR_SCREENS, NULL);
	if (change->rs == NULL || !ra_referenced_lock_measured(&change->rs->fs))
		ereport(ERROR,
				(errcode(ERRCODE_LOCK_NOT_AVAILABLE),
				 errmsg("could not lock the tables of the stream's references and sources")));
	level = change->rs->fs.nature.by_settings || ra_screen_computes(change->rel) ?
		ra_settings_enter_scoring() : -1;
	ra_trial_begin(&trial);
	PG_TRY();
	{
		measure_rows(change);
	}
	PG_CATCH();
	{
		ra_trial_abandon(&trial);
	}
	PG_END_TRY();
	ra_trial_end(&trial);
	ra_settings_leave(level);
}

/*
 * Compute the entities and measures of the stored rows, and find out which rules an UPDATE may
 * affect.  The screen's values cannot be reused, since triggers, including screen(), may have
 * changed the row.
 */
static void
measure_rows(Change *change)
{
	RaRuleSet  *rs = change->rs;
	const Bitmapset *changed = NULL;

	for (int s = 0; s < 2 && change->slots[s] != NULL; s++)
	{
		ra_screen_row(change->rel, rs, change->slots[s], true, &change->rows[s]);
		ra_row_identify(&rs->fs, &change->rows[s]);
	}

	if (change->slots[1] != NULL)
		changed = ra_changed_columns(&rs->fs, &change->rows[0], &change->rows[1]);

	/* the owners of shared entities need all values of a row */
	for (int s = 0; s < 2 && change->slots[s] != NULL; s++)
		ra_measure_affected(&rs->fs, &change->rows[s], ra_has_shared(&rs->fs) ? NULL : changed,
							s == 1 && !ra_has_shared(&rs->fs) ? change->measures[0] : NULL,
							&change->ids[s], &change->measures[s]);

	for (const RaRule *rule = rs->rules; changed != NULL && rule < rs->rules + rs->nrules; rule++)
	{
		RaMeasured	old = {&change->rows[0], change->ids[0], change->measures[0]};
		RaMeasured	new = {&change->rows[1], change->ids[1], change->measures[1]};

		change->cuts_refund |= rule->is_limit && ra_rule_is_screened(rule) &&
			ra_update_cuts_refund(rs, rule, &old, &new);
		if (ra_update_raises(rs, rule, changed, &old, &new))
		{
			*(rule->is_limit ? &change->raises_limit : &change->raises_rule) = true;
			if (rule->is_limit && bms_overlap(rule->limit.amount_columns, changed) && change->rows[1].timed &&
				ra_has_left_window(rule, &change->rows[1], change->rows[1].time))
				change->raises_past = rule;
			change->raises_number |= !rule->is_limit && reads_number(rs, rule, changed);
		}
		else if (rule->is_limit && bms_overlap(rule->limit.maximum_columns, changed))
			/* the UPDATE adds nothing to the limit, so it can only cause an alert */
			change->raises_rule = change->moves_maximum = true;
	}
}

/* Is one of these columns a number that the rule or its features read? */
static bool
reads_number(const RaRuleSet *rs, const RaRule *rule, const Bitmapset *columns)
{
	Bitmapset  *inputs = NULL;
	Bitmapset  *features = NULL;

	ra_add_rule_inputs(rs, rule, &inputs, &features);
	for (int attno = -1; (attno = bms_next_member(columns, attno)) >= 0;)
	{
		if (bms_is_member(attno, inputs) &&
			TypeCategory(get_atttype(rs->fs.relid, attno)) == TYPCATEGORY_NUMERIC)
			return true;
	}
	return false;
}

/* Write an inserted row's alert, if any, and return the ruling */
static RaRuling
judge_insert(const Change *change, const RaDecided *decided)
{
	static bool writing = false;
	Alert		alert = {decided->draft};

	if (decided->excuse != RA_RULING_NONE)
		alert.ruling.alert = decided->excuse;
	else if (decided->draft != NULL)
		alert.ruling.alert = ra_alert_snoozed(decided->draft) ? RA_RULING_SNOOZED :
			RA_RULING_DEFERRED;

	/* if a trigger on table alert has inserted this row, alerts are being written already */
	if (alert.ruling.alert == RA_RULING_DEFERRED && !writing)
	{
		writing = true;
		PG_TRY();
		{
			(void) ra_attempt(ra_owner_of(ra_extension_relid("alert")), write_alert, &alert);
		}
		PG_FINALLY();
		{
			writing = false;
		}
		PG_END_TRY();
	}
	if (alert.ruling.alert == RA_RULING_DEFERRED)
		alert.ruling.draft = ra_alert_pack(decided->draft, &alert.ruling.draft_len);
	alert.ruling.rescore = !change->as_scored &&
		decided->fingerprint != ra_screen_fingerprint(&change->rs->fs, &change->rows[0]);
	alert.ruling.basis = alert.ruling.rescore ? NULL : decided->basis;
	alert.ruling.reserved = decided->reserved;
	alert.ruling.denied = decided->denied;
	alert.ruling.nfired = decided->nfired;
	alert.ruling.fired = decided->fired;
	return alert.ruling;
}

/*
 * Write the alert, or leave it to the worker.  The worker always sends the notification, because a
 * transaction that has used NOTIFY cannot be prepared.  Adding an event to an open alert updates
 * that alert.  Under REPEATABLE READ that fails if another transaction has just done the same, so
 * only new alerts are written at that level.
 */
static void
write_alert(void *arg)
{
	static uint64 transaction = 0;
	static int	folded;
	uint64		current = U64FromFullTransactionId(GetTopFullTransactionId());
	Alert	   *alert = arg;
	bool		may_fold;

	if (!lock_alert_tables())
		return;
	if (transaction != current)
		folded = 0;
	transaction = current;
	may_fold = !IsolationUsesXactSnapshot() && folded < MAX_FOLDED;

	ra_alert_begin();
	ra_alert_add(alert->draft);
	if (may_fold ? ra_alert_write(false) == 0 : !ra_alert_write_if_new())
		return;
	folded += !ra_alert_raised(alert->draft);
	alert->ruling.notification = ra_alert_notification(alert->draft);
	alert->ruling.alert = ra_alert_raised(alert->draft) ? RA_RULING_RAISED : RA_RULING_FOLDED;
}

/*
 * Lock the tables that an alert is written to.  Returns false instead of waiting if one is locked,
 * for example by VACUUM FULL.
 */
static bool
lock_alert_tables(void)
{
	static const char *const tables[] = {"alert", "alert_event", "alert_change"};

	for (int i = 0; i < (int) lengthof(tables); i++)
	{
		if (!ConditionalLockRelationOid(ra_extension_relid(tables[i]), RowExclusiveLock))
			return false;
	}
	return true;
}

/* Return the packed ruling for an UPDATE that has changed no captured column, or NULL */
static char *
judge_unchanged(int32 stream_id, Relation rel, TupleTableSlot *old, TupleTableSlot *row,
				Size *ruling_len)
{
	Change		change = {stream_id, rel, {row}};
	RaRuling	ruling;
	RaRowChange classified;

	/* the columns that decide a payment's state are captured, so the state is the same */
	RaTransition same = {.action = RA_STAY};

	ra_await_update();
	if (ra_version_differs())
		ra_gate_stored(stream_id, rel, old);
	ruling = judge_update(&change, false);
	classified = ra_classify_change(RA_WRITE_UPDATE, ra_has_lifecycle(stream_id) ? &same : NULL);
	ra_review_stored(stream_id, rel, old, row, false, &classified, &ruling);
	return pack_if_needed(&ruling, ruling_len);
}

/*
 * Return the ruling for the new version of an updated row.  "raised" is true if the row is not
 * marked as denied, and the UPDATE may make a rule deny or hold it.
 */
static RaRuling
judge_update(Change *change, bool raised)
{
	RaRuling	ruling;

	if (!ra_updates_waiting() || !(measure(change) || identify(change)) ||
		!ra_updates_take(&change->rs->fs, &change->rows[0], &ruling))
		ruling = (RaRuling) {.rescore = raised, .raised = true};
	return ruling;
}

/* Pack the result of judge_update(); NULL if the worker has nothing to do */
static char *
pack_if_needed(const RaRuling *ruling, Size *len)
{
	return ruling->rescore || ruling->alert != RA_RULING_NONE ? ra_ruling_pack(ruling, len) :
		NULL;
}
