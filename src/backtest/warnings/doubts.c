/*
 * doubts.c
 *	  Collects the reasons why a backtest may differ from live scoring ("doubts"), and warns of
 *	  them.
 *
 * A warning names the rule, column, list or partition concerned.  It is raised only if the uncertainty
 * affects rows that the backtest has read and inputs that it uses.
 */
#include "postgres.h"

#include "catalog/pg_authid.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "utils/builtins.h"
#include "utils/fmgrprotos.h"
#include "utils/lsyscache.h"
#include "utils/regproc.h"
#include "utils/timestamp.h"

#include "backtest/warnings/doubts.h"
#include "backtest/warnings/late_references.h"
#include "base/extension.h"
#include "capture/history/change_log.h"
#include "capture/history/row_origin.h"
#include "features/eval/identity.h"
#include "features/reference/reference.h"
#include "rules/list/list_at.h"

/* Convert an event's key, or NULL, to a node and back */
#define save_key(key) ((key) != NULL ? makeString(key) : NULL)
#define restore_key(node) ((node) != NULL ? strVal(node) : NULL)

/* Why the order of arrival is not known, by RaArrivalKind */
static const char *const order_causes[RA_ARRIVAL_KINDS] = {
	[RA_ARRIVAL_HISTORY] = "were restored from a dump",
	[RA_ARRIVAL_ORDERED] = "were stored by one transaction with equal event times",
	[RA_ARRIVAL_UPDATED] = "were updated",
	[RA_ARRIVAL_MOVED] = "were moved to another partition or inserted again",
	[RA_ARRIVAL_REWRITTEN] = "were rewritten by ALTER TABLE",
	[RA_ARRIVAL_FROZEN] = "were frozen before transaction IDs wrapped around"
};

static DateADT first_day_watched_before(const RaFeatureSet *fs);
static bool updated_in_earlier_stream(const RaDoubts *doubts, const RaArrival *arrival);
static void note_attached(RaDoubts *doubts, const RaArrival *arrival, int64 span);
static void report_unevaluated(const RaDoubts *doubts);
static void report_expressions(RaDoubts *doubts);
static void report_definitions(RaDoubts *doubts, const List *changes);
static void report_lists(RaDoubts *doubts);
static void report_lists_without_arrivals(RaDoubts *doubts);
static void report_updates(RaDoubts *doubts, const List *changes);
static void report_removals(RaDoubts *doubts, const List *changes, char kind);
static void report_order(RaDoubts *doubts);
static void report_screened(RaDoubts *doubts);
static void report_tables(RaDoubts *doubts);
static int	errhint_commit_timestamps(void);
static char *day_text(DateADT day);
static char *table_text(Oid relid);


void
ra_doubts_begin(RaDoubts *doubts, const RaHistory *history, const RaUnseen *unseen,
				RaArrivals *arrivals, RaStreamStart start, int64 first)
{
	const RaFeatureSet *fs = &history->rs->fs;

	*doubts = (RaDoubts) {
		.history = history, .unseen = unseen, .arrivals = arrivals, .start = start, .first = first,
		.misleading = fs->time_type == DATEOID, .earliest = PG_UINT64_MAX,
		.watched_before = first_day_watched_before(fs), .cxt = CurrentMemoryContext
	};
	ra_late_references_begin(doubts);
}

/* Return the day on which an earlier stream of this name was created, or DATEVAL_NOEND */
static DateADT
first_day_watched_before(const RaFeatureSet *fs)
{
	Datum		args[2] = {Int32GetDatum(fs->stream_id), CStringGetTextDatum(fs->name)};
	RaIdentity	caller;
	Datum		time;
	bool		isnull;

	ra_become(BOOTSTRAP_SUPERUSERID, &caller);
	(void) ra_settings_enter();		/* safe search_path, until ra_unbecome() */
	if (SPI_execute_with_args("SELECT min(made_at) FROM risk_alert.rule_set"
							  " WHERE stream_id < $1 AND stream = $2",
							  2, (Oid[]) {INT4OID, TEXTOID}, args, NULL, true, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not read the history of stream \"%s\"", fs->name);
	ra_unbecome(&caller);
	time = SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1, &isnull);
	return isnull ? DATEVAL_NOEND : ra_day_of(DatumGetTimestampTz(time));
}

void
ra_doubts_row(RaDoubts *doubts, const RaArrival *arrival, RaArrivalKind kind, int64 span)
{
	MemoryContext caller = MemoryContextSwitchTo(doubts->cxt);
	DateADT		day = ra_day_of(arrival->time);
	bool		updated = kind == RA_ARRIVAL_UPDATED ||
		(kind == RA_ARRIVAL_HISTORY && updated_in_earlier_stream(doubts, arrival));

	ra_late_references_row(doubts, arrival, kind);
	if (updated || kind >= RA_ARRIVAL_UPDATED || doubts->arrivals == NULL)
	{
		if (doubts->written_days == NULL)
			doubts->first_day = day;
		doubts->written_days = bms_add_member(doubts->written_days, day - doubts->first_day);
		if (updated)
			doubts->updated_days = bms_add_member(doubts->updated_days, day - doubts->first_day);
	}
	if (kind == RA_ARRIVAL_REWRITTEN && arrival->number != doubts->rewrite)
	{
		doubts->rewrite = arrival->number;
		doubts->altered = bms_join(doubts->altered,
								   ra_arrival_altered_columns(doubts->arrivals, arrival->number,
															  doubts->history->inputs.columns,
															  doubts->history->columns));
	}
	if (arrival->number != 0 && arrival->time >= doubts->history->from)
		doubts->earliest = Min(doubts->earliest, arrival->number);
	if (kind == RA_ARRIVAL_ATTACHED)
		note_attached(doubts, arrival, span);
	else if (arrival->number != 0 && arrival->number < doubts->attached_number &&
			 arrival->time < doubts->attached_until && arrival->time >= doubts->history->from)
		doubts->attached_late = list_append_unique_oid(doubts->attached_late, doubts->attached);
	MemoryContextSwitchTo(caller);
}

/* Was this row updated, and may an earlier stream of the same name have scored it before unwatch()? */
static bool
updated_in_earlier_stream(const RaDoubts *doubts, const RaArrival *arrival)
{
	Oid			relid;

	if (doubts->arrivals == NULL || ra_day_of(arrival->time) < doubts->watched_before)
		return false;
	relid = doubts->arrivals->tables[arrival->table].relid;
	return get_rel_relkind(relid) == RELKIND_RELATION &&
		ra_row_origin(relid, arrival->place) == RA_ROW_UPDATED;
}

/* Note a row that arrived by ATTACH PARTITION, and the event time until which the row stays in windows */
static void
note_attached(RaDoubts *doubts, const RaArrival *arrival, int64 span)
{
	const RaArrivalTable *table = &doubts->arrivals->tables[arrival->table];

	if (table->relid != doubts->attached)
	{
		uint64		number = ra_arrival_number(doubts->arrivals, table->watched);

		if (number < doubts->attached_number && arrival->time < doubts->attached_until)
			return;
		doubts->attached = table->relid;
		doubts->attached_number = number;
	}
	doubts->attached_until = arrival->time > PG_INT64_MAX - span ? PG_INT64_MAX :
		arrival->time + span;
}

void
ra_doubts_overlap(RaDoubts *doubts, const RaRow *row, bool prepared)
{
	char	  **key = prepared ? &doubts->prepared : &doubts->overlapping;

	if (*key == NULL)
		*key = MemoryContextStrdup(doubts->cxt, ra_key_text(&doubts->history->rs->fs, row));
}

void
ra_doubts_screened(RaDoubts *doubts, RaScreenDoubt doubt, const RaRow *row)
{
	if (!doubts->screened[doubt] && row != NULL)
		doubts->screened_key[doubt] =
			MemoryContextStrdup(doubts->cxt, ra_key_text(&doubts->history->rs->fs, row));
	doubts->screened[doubt] = true;
}

bool
ra_doubts_lost_arrival(const RaDoubts *doubts, const RaArrival *arrival, RaArrivalKind kind)
{
	if (kind == RA_ARRIVAL_HISTORY)
		return doubts->start.restored && arrival->time >= doubts->start.watched_at;
	return kind >= RA_ARRIVAL_UPDATED;
}

List *
ra_doubts_save(const RaDoubts *doubts)
{
	List	   *flags = list_make3_int(doubts->written_days != NULL || OidIsValid(doubts->attached),
									   doubts->first_seen,
									   doubts->arrivals != NULL && doubts->arrivals->pruned);
	List	   *keys = list_make2(save_key(doubts->overlapping), save_key(doubts->prepared));

	for (int kind = 0; kind < RA_ARRIVAL_KINDS; kind++)
		flags = lappend_int(flags, doubts->unordered[kind]);
	for (int doubt = 0; doubt < RA_SCREEN_DOUBTS; doubt++)
	{
		flags = lappend_int(flags, doubts->screened[doubt]);
		keys = lappend(keys, save_key(doubts->screened_key[doubt]));
	}
	return list_make3(flags, keys, ra_late_references_save(doubts));
}

bool
ra_doubts_restore(RaDoubts *doubts, const List *saved)
{
	const List *flags = linitial(saved);
	const List *keys = lsecond(saved);

	doubts->first_seen = lsecond_int(flags);
	if (doubts->arrivals != NULL)
		doubts->arrivals->pruned |= lthird_int(flags);
	doubts->overlapping = restore_key(linitial(keys));
	doubts->prepared = restore_key(lsecond(keys));
	for (int kind = 0; kind < RA_ARRIVAL_KINDS; kind++)
		doubts->unordered[kind] = list_nth_int(flags, 3 + kind);
	for (int doubt = 0; doubt < RA_SCREEN_DOUBTS; doubt++)
	{
		doubts->screened[doubt] = list_nth_int(flags, 3 + RA_ARRIVAL_KINDS + doubt);
		doubts->screened_key[doubt] = restore_key(list_nth(keys, 2 + doubt));
	}
	ra_late_references_restore(doubts, lthird(saved));
	return linitial_int(flags);
}

void
ra_doubts_report(RaDoubts *doubts)
{
	List	   *changes = ra_change_log_changes(doubts->history->rs->fs.stream_id);

	if (doubts->first < doubts->history->to && doubts->history->from < doubts->history->to)
	{
		report_removals(doubts, changes, RA_CHANGE_DELETE);
		report_removals(doubts, changes, RA_CHANGE_PARTITION);
	}
	report_updates(doubts, changes);
	if (doubts->scored > 0)
	{
		report_unevaluated(doubts);
		report_expressions(doubts);
	}
	if (doubts->scored > 0 && doubts->arrivals != NULL)
	{
		report_definitions(doubts, changes);
		report_lists(doubts);
		report_order(doubts);
		report_screened(doubts);
		report_tables(doubts);
	}
	else if (doubts->scored > 0)
		report_lists_without_arrivals(doubts);
}

/* Warn of rules that are broken or suspended, which would otherwise seem never to fire */
static void
report_unevaluated(const RaDoubts *doubts)
{
	const RaRuleSet *rs = doubts->history->rs;

	for (const RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
	{
		if (rule->condition == NULL || rule->suspended)
			ereport(WARNING,
					(errmsg("rule \"%s\" was not evaluated", rule->expr.name),
					 rule->error != NULL ? errdetail("It cannot be loaded: %s.", rule->error) :
					 errdetail("It is suspended."),
					 errhint("SELECT * FROM risk_alert.check_setup()")));
	}
}

/* Warn of each reference in the bitmap "used" whose table keeps no history, or got its rows late */
static void
report_references(RaDoubts *doubts, const RaFeatureSet *fs, uint32 used)
{
	for (int r = 0; r < fs->nreferences; r++)
	{
		if (fs->references[r].relid == ra_extension_relid("sanctions_cause"))
			continue;			/* this table's rows never change */
		if ((used & (1U << r)) != 0 && fs->references[r].time_attno == 0)
			ereport(WARNING,
					(errmsg("reference \"%s\" has no valid_from", fs->references[r].name),
					 errdetail("Events saw the present rows of table \"%s\", not those of their time.",
							   get_rel_name(fs->references[r].relid)),
					 errhint("If its rows change, keep each version with the time from which it "
							 "holds, and name that column in valid_from.")));
		else if ((used & (1U << r)) != 0)
			ra_late_references_report(doubts, &fs->references[r]);
	}
}

/* Warn of expressions whose past values are uncertain: they read the clock, settings, references or tables */
static void
report_expressions(RaDoubts *doubts)
{
	const RaInputs *inputs = &doubts->history->inputs;
	const RaFeatureSet *fs = &doubts->history->rs->fs;
	ListCell   *lc;

	foreach(lc, inputs->clock_readers)
	{
		if (doubts->untimed > 0)
			ereport(WARNING,
					(errmsg("%s reads the clock, but it is not known when some events arrived",
							(char *) lfirst(lc)),
					 errdetail("For " INT64_FORMAT " of " INT64_FORMAT " events, now() returned an "
							   "estimate that is based on the event time.",
							   doubts->untimed, doubts->scored),
					 errhint_commit_timestamps()));
	}
	report_references(doubts, fs, inputs->references);
	foreach(lc, fs->sources)
	{
		const RaFeatureSet *source = lfirst(lc);
		uint32		used = 0;

		for (int r = 0; r < source->nreferences; r++)
			used |= source->references[r].shown != NULL ? source->references[r].needs : 0;
		report_references(doubts, source, used);
	}
	foreach(lc, inputs->clock_casts)
		ereport(WARNING,
				(errmsg("%s reads the clock by a cast from text", (char *) lfirst(lc)),
				 errdetail("It saw the present time, not the time of each event."),
				 errhint("Use now() or CURRENT_DATE.")));
	foreach(lc, inputs->setting_readers)
		ereport(WARNING,
				(errmsg("%s reads a setting with current_setting()", (char *) lfirst(lc)),
				 errdetail("It saw the present value, not the one at the time of each event."),
				 errhint("Keep changing values in a list or in the rule, which have a history.")));
	foreach(lc, inputs->calls)
	{
		const RaStableCall *call = lfirst(lc);

		ereport(WARNING,
				(errmsg("%s calls function %s, which may read tables or the clock", call->caller,
						format_procedure(call->function)),
				 errdetail("The function saw them as they are now, not as they were for each "
						   "event."),
				 errhint("Keep changing values in a list, which has a history. If the function "
						 "reads neither, declare it IMMUTABLE.")));
	}
}

/* Warn of used columns and functions that were altered after events had arrived */
static void
report_definitions(RaDoubts *doubts, const List *changes)
{
	List	   *functions = ra_arrival_altered_functions(doubts->arrivals, doubts->earliest);
	StringInfoData names;
	ListCell   *lc;

	foreach(lc, changes)
	{
		const RaRowChange *change = lfirst(lc);

		if (change->kind == RA_CHANGE_CONVERT && doubts->written_days != NULL &&
			bms_is_member(change->attnum, doubts->history->inputs.columns))
			doubts->altered = bms_add_member(doubts->altered, change->attnum);
	}
	initStringInfo(&names);
	for (int attno = -1; (attno = bms_next_member(doubts->altered, attno)) >= 0;)
		appendStringInfo(&names, "%s\"%s\"", names.len > 0 ? " or " : "",
						 get_attname(doubts->history->rs->fs.relid, (AttrNumber) attno, false));
	if (names.len > 0)
		ereport(WARNING,
				(errmsg("ALTER TABLE may have changed the values of column %s", names.data),
				 errdetail("Rules and features saw the present values, not the earlier ones.")));
	foreach(lc, functions)
		ereport(WARNING,
				(errmsg("function %s was replaced or altered after events were scored",
						format_procedure(lfirst_oid(lc))),
				 errdetail("Rules and features used its present definition.")));
}

/* Warn of lists whose lookups depended on an unknown or unreliably estimated time of arrival */
static void
report_lists(RaDoubts *doubts)
{
	List	   *names = ra_lists_in_doubt(doubts->misleading || doubts->differs);
	List	   *unconfirmed = ra_lists_in_doubt(false);
	ListCell   *lc;

	foreach(lc, names)
		ereport(WARNING,
				(errmsg("it is not known whether some events arrived before or after a change of "
						"list \"%s\"", (char *) lfirst(lc)),
				 errdetail("An entry has expired, the change came while their transaction was open, "
						   "or the rows were written again after it. Their event times were used."),
				 list_member_ptr(unconfirmed, lfirst(lc)) ?
				 errhint("If rows arrive at their event times, "
						 "SET risk_alert.backtest_by_time = on.") :
				 doubts->arrivals->scorer == RA_SCORER_WORKER ? errhint_commit_timestamps() :
				 errhint("Change lists in transactions of their own, and keep those with screened "
						 "rows short. For entries that expire, set track_commit_timestamp = on.")));
}

/* Warn of changed lists if the rows are on several nodes, where times of arrival are not known */
static void
report_lists_without_arrivals(RaDoubts *doubts)
{
	ListCell   *lc;

	foreach(lc, ra_lists_in_doubt(false))
		ereport(WARNING,
				(errmsg("it is not known whether some events arrived before or after a change of "
						"list \"%s\"", (char *) lfirst(lc)),
				 errdetail("The rows are on several nodes, so their event times were used."),
				 errhint("If rows arrive at their event times, "
						 "SET risk_alert.backtest_by_time = on.")));
}

/*
 * Warn of columns that the backtest uses and that were updated in rows that it has read.  A row whose event time
 * was updated may have moved out of the days that were read, so for that column only the change log is consulted.
 */
static void
report_updates(RaDoubts *doubts, const List *changes)
{
	const RaHistory *history = doubts->history;
	const RaUnseen *unseen = doubts->unseen;
	Bitmapset  *declared = bms_intersect(unseen->later, unseen->inserted.columns);
	Bitmapset  *used = bms_difference(history->inputs.columns,
									  bms_union(history->label_columns, declared));
	Bitmapset  *unrecorded = bms_copy(doubts->updated_days);
	Bitmapset  *changed = NULL;
	ListCell   *lc;

	foreach(lc, changes)
	{
		const RaRowChange *change = lfirst(lc);

		if (change->kind != RA_CHANGE_UPDATE)
			continue;
		if (change->attnum == history->rs->fs.time_attno && history->from < history->to &&
			change->first_day >= ra_day_of(doubts->first) &&
			change->first_day <= ra_day_of(history->to - 1))
			changed = bms_add_member(changed, change->attnum);
		if (doubts->scored == 0 || change->first_day < doubts->first_day ||
			!bms_is_member(change->first_day - doubts->first_day, doubts->written_days))
			continue;
		unrecorded = bms_del_member(unrecorded, change->first_day - doubts->first_day);
		if (bms_is_member(change->attnum, used))
			changed = bms_add_member(changed, change->attnum);
	}
	for (int attno = -1; (attno = bms_next_member(changed, attno)) >= 0;)
		ereport(WARNING,
				(errmsg("column \"%s\" was updated after rows were stored",
						get_attname(history->rs->fs.relid, (AttrNumber) attno, false)),
				 bms_is_member(attno, unseen->later) ?
				 errdetail("A pack expects that, so each updated row was scored without it.") :
				 errdetail("Rules and features saw its present values, not the earlier ones."),
				 attno == history->rs->fs.time_attno ? 0 :
				 errhint("If it is an outcome that is set after the row was scored, name it in "
						 "set_later of risk_alert.alter_stream().")));
	if (doubts->scored > 0 && !bms_is_empty(unrecorded))
		ereport(WARNING,
				(errmsg("rows of %s were updated, and it is not known in which columns",
						day_text(doubts->first_day + bms_next_member(unrecorded, -1))),
				 errdetail("The capture trigger did not fire, the table was watched again since, or "
						   "the extension had a version before 0.3. Rules and features saw the "
						   "present values.")));
}

/* Warn of rows that were deleted, or removed with their partition, from the days that were read */
static void
report_removals(RaDoubts *doubts, const List *changes, char kind)
{
	DateADT		from = ra_day_of(doubts->first);
	DateADT		to = ra_day_of(doubts->history->to - 1);
	DateADT		last = DATEVAL_NOBEGIN;
	ListCell   *lc;

	foreach(lc, changes)
	{
		const RaRowChange *change = lfirst(lc);

		if (change->kind == kind && change->first_day <= to && change->last_day >= from)
			last = Max(last, Min(change->last_day, to));
	}
	if (last != DATEVAL_NOBEGIN)
		ereport(WARNING,
				(kind == RA_CHANGE_DELETE ?
				 errmsg("rows with event times up to %s were deleted", day_text(last)) :
				 errmsg("a partition with event times up to %s was dropped, detached or truncated",
						day_text(last)),
				 errdetail("The removed rows were not scored, and are missing from the windows of "
						   "other events."),
				 errhint("Choose a from_time that is later than that day by the length of the "
						 "longest window.")));
}

/* Warn of rows that may not have arrived in the order that was assumed */
static void
report_order(RaDoubts *doubts)
{
	for (int kind = 0; kind < RA_ARRIVAL_KINDS; kind++)
	{
		if (doubts->unordered[kind])
			ereport(WARNING,
					(errmsg("the order of arrival is not known for rows that %s",
							order_causes[kind]),
					 errdetail("They count as having arrived in the order of event time and key, "
							   "but nothing confirms that order.")));
	}
	if (doubts->arrivals->pruned)
		ereport(WARNING,
				(errmsg("the order of arrival is no longer known for rows of concurrent "
						"transactions"),
				 errdetail("They count as having arrived in the order of their transaction IDs."),
				 errhint("risk_alert.commit_order_retention and risk_alert.commit_order_size set how "
						 "long the order is kept.")));
	if (doubts->overlapping != NULL)
		ereport(WARNING,
				(errmsg("the order of arrival is not known for rows of overlapping transactions"),
				 errdetail("Such rows share a window, and may or may not have counted each other. "
						   "The first event concerned is \"%s\".", doubts->overlapping)));
	if (doubts->prepared != NULL)
		ereport(WARNING,
				(errmsg("the order of arrival is not known for rows of prepared transactions"),
				 errdetail("They count as having arrived before COMMIT PREPARED. The first event "
						   "concerned is \"%s\".", doubts->prepared),
				 doubts->arrivals->scorer == RA_SCORER_WORKER ? errhint_commit_timestamps() : 0));
	if (doubts->first_seen)
		ereport(WARNING,
				(errmsg("first_seen counts events that arrived late"),
				 errdetail("An entity's earliest event arrived after others, which did not see it "
						   "when they were scored.")));
}

/* Warn of events for which a screen may have seen other rows than the backtest did */
static void
report_screened(RaDoubts *doubts)
{
	if (doubts->screened[RA_SCREEN_ORDER] && !doubts->unordered[RA_ARRIVAL_ORDERED])
		ereport(WARNING,
				(errmsg("rows of one transaction may not have been screened in the order of their "
						"event times"),
				 errdetail("The screen saw only the rows that were inserted before, but the "
						   "backtest counts all with earlier times. The first event concerned is "
						   "\"%s\".", doubts->screened_key[RA_SCREEN_ORDER]),
				 errhint("Insert the rows of a transaction in the order of their event times.")));
	else if (doubts->screened[RA_SCREEN_RESCORED] && doubts->differs)
		ereport(WARNING,
				(errmsg("rows of one transaction were not screened in the order of their event "
						"times"),
				 errdetail("The backtest has the screen's result. The worker also counted the rows "
						   "that were inserted later, and may have raised the score. The first "
						   "event concerned is \"%s\".", doubts->screened_key[RA_SCREEN_RESCORED]),
				 errhint("Insert the rows of a transaction in the order of their event times.")));
	if (doubts->screened[RA_SCREEN_ATTEMPT])
		ereport(WARNING,
				(errmsg("it is not known whether some rows were screened before or after a refused "
						"attempt"),
				 errdetail("The attempt was recorded while their transaction was open. The first "
						   "event concerned is \"%s\".", doubts->screened_key[RA_SCREEN_ATTEMPT])));
	if (doubts->screened[RA_SCREEN_LATER])
		ereport(WARNING,
				(errmsg("rows that arrived late may have been screened against later events"),
				 errdetail("A screen does that with concurrency pending or serial, and for a row "
						   "that was overtaken during its transaction. The backtest scores each "
						   "row as of its own time, which can give a lower score.")));
}

/* Warn of rows that entered windows without being captured */
static void
report_tables(RaDoubts *doubts)
{
	const RaArrivals *arrivals = doubts->arrivals;
	ListCell   *lc;

	if (doubts->history->rs->fs.nentities == 0)
		return;
	foreach(lc, doubts->attached_late)
		ereport(WARNING,
				(errmsg("partition %s was attached after events that count its rows",
						table_text(lfirst_oid(lc))),
				 errdetail("Its rows count as having arrived on time, although those events may "
						   "not have seen them.")));
	for (int t = 0; t < arrivals->ntables; t++)
	{
		if (!arrivals->tables[t].uncaptured)
			continue;
		ereport(WARNING,
				(errmsg("table %s receives rows by logical replication that are not captured",
						table_text(arrivals->tables[t].relid)),
				 errdetail("They count in the backtest, but were missing from the windows that "
						   "were in memory when they arrived."),
				 errhint("ALTER TABLE %s ENABLE ALWAYS TRIGGER risk_alert_capture",
						 table_text(arrivals->tables[0].relid))));
		break;
	}
}

static int
errhint_commit_timestamps(void)
{
	return errhint("With track_commit_timestamp = on, the server records when rows arrive. To go "
				   "by event times alone, SET risk_alert.backtest_by_time = on.");
}

static char *
day_text(DateADT day)
{
	return DatumGetCString(DirectFunctionCall1(date_out, DateADTGetDatum(day)));
}

static char *
table_text(Oid relid)
{
	return DatumGetCString(DirectFunctionCall1(regclassout, ObjectIdGetDatum(relid)));
}
