/*
 * rescan.c
 *	  rescan(): scores stored rows, and raises the alerts that are due.
 *
 * Without the argument as_of, a backtest's replay scores each row as of its own event time.  With
 * as_of, each row is scored with windows that end at that time, as for a rule that waits; this file
 * calls that a review.  In both cases table alert_event records which rows have had an alert, so a
 * repeated call raises no new ones.
 *
 * The alerts are collected in a tuplestore, and written in batches at the end.  Writing them locks
 * open alerts that the worker may need to update, so the time between writing and commit must be
 * short.
 */
#include "postgres.h"

#include "access/table.h"
#include "catalog/pg_type.h"
#include "common/hashfn.h"
#include "common/int.h"
#include "executor/spi.h"
#include "funcapi.h"
#include "miscadmin.h"
#include "storage/lock.h"
#include "tcop/utility.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/timestamp.h"
#include "utils/tuplestore.h"

#include "alerts/draft.h"
#include "backtest/api/request.h"
#include "backtest/replay/progress.h"
#include "base/arguments.h"
#include "base/compat.h"
#include "base/extension.h"
#include "base/guc.h"
#include "base/kept_plan.h"
#include "capture/bypass/replicated.h"
#include "features/define/owner.h"
#include "features/define/placement.h"
#include "features/eval/identity.h"
#include "features/eval/trial.h"
#include "features/load/table_rows.h"
#include "rules/api/visible.h"
#include "rules/load/catalog/version.h"
#include "rules/score/waited.h"

/* Field 4 of the advisory lock that lets one rescan of a stream run at a time */
#define RESCAN_LOCK_KIND 0x7273

/* Number of rows to fetch, or of alerts to write, in one batch */
#define BATCH 1000

/* For up to this many chosen rows, a replay reads only the entities that they look up */
#define FEW_ROWS 1000

/* How far a subscription may lag during a review.  An idle subscription also appears to lag. */
#define FEED_SLACK (5 * USECS_PER_MINUTE)

typedef struct Rescan
{
	RaHistory	history;
	const char *filter;			/* SQL condition that selects the rows, or NULL */
	bool		as_owner;		/* true if the filter runs as the table's owner, not as the caller */
	bool		reviews;		/* true if rows are scored as of as_of, not as of their own times */
	TimestampTz as_of;			/* the time of the review */
	bool		named;			/* true if the caller has named the rules to evaluate */
	TimestampTz complete;		/* time up to which subscriptions have delivered all rows */
	HTAB	   *chosen;			/* row_hash() of each row that the replay is to rescan; NULL for all rows */
	TimestampTz earliest;		/* event time of the first row that a replay has scored */
	Tuplestorestate *drafts;	/* alerts to write, each as a wait and a packed RaAlertDraft */
	TupleDesc	draft_desc;
	RaStreamCounters counters;
	int64		written;		/* number of rows that have raised an alert or were added to one */
	int64		failed;			/* number of rows for which a rule has failed */
	bool		partial;		/* true if a suspended rule was left out */
} Rescan;

typedef void (*RowCallback) (Rescan *rescan, RaRow *row);

PG_FUNCTION_INFO_V1(ra_rescan);
PG_FUNCTION_INFO_V1(ra_rescan_as_owner);

static Datum run_rescan(FunctionCallInfo fcinfo, bool as_owner);
static void score_rows(void *arg);
static void close_gap(int32 stream_id, int64 scored);
static RaRuleSet *load_rules(const RaRuleSet *present, ArrayType *names, bool reviews);
static List *choose_rules(const RaRuleSet *present, ArrayType *names, bool reviews);
static void check_feeds(Rescan *rescan);
static void await_worker(const RaRuleSet *rs);
static void read_rows(Rescan *rescan, RowCallback callback);
static void choose_row(Rescan *rescan, RaRow *row);
static void review_row(Rescan *rescan, RaRow *row);
static bool is_chosen(const RaRow *row, void *arg);
static void take_replayed(const RaRow *row, const RaScore *score, void *arg);
static void take_score(Rescan *rescan, const RaRow *row, const RaScore *score);
static void warn_of_changed_lists(const Rescan *rescan);
static void write_alerts(Rescan *rescan);
static bool has_reservations(Oid relid);
static void take_reserved_time(RaAlertDraft *draft);

/* Identify a row by its key and time */
static inline uint64
row_hash(RaFeatureSet *fs, RaRow row)
{
	ra_row_identify(fs, &row);
	return hash_combine64(row.key, (uint64) row.time);
}

/* rescan(stream, filter, as_of, rules) */
Datum
ra_rescan(PG_FUNCTION_ARGS)
{
	return run_rescan(fcinfo, false);
}

/* _rescan_as_owner(), with the same arguments */
Datum
ra_rescan_as_owner(PG_FUNCTION_ARGS)
{
	return run_rescan(fcinfo, true);
}

/* Score the rows and write their alerts, for rescan() and _rescan_as_owner() */
static Datum
run_rescan(FunctionCallInfo fcinfo, bool as_owner)
{
	RaRuleSet  *present = ra_backtest_rules(ra_backtest_stream(fcinfo));
	Rescan		rescan = {
		.history = {.from = PG_INT64_MIN, .to = PG_INT64_MAX, .all_features = true},
		.filter = PG_ARGISNULL(1) ? NULL : text_to_cstring(PG_GETARG_TEXT_PP(1)),
		.as_owner = as_owner,
		.reviews = !PG_ARGISNULL(2),
		.as_of = PG_ARGISNULL(2) ? 0 : PG_GETARG_TIMESTAMPTZ(2),
		.named = !PG_ARGISNULL(3),
		.earliest = DT_NOEND,
		.drafts = tuplestore_begin_heap(false, false, work_mem),
		.draft_desc = CreateTemplateTupleDesc(2)
	};
	const RaStreamCounters *counters = &rescan.counters;
	RaRuleSet  *rs;
	TupleDesc	desc;
	LOCKTAG		tag;
	ListCell   *lc;

	PreventCommandIfReadOnly("rescan()");
	if (TIMESTAMP_NOT_FINITE(rescan.as_of))
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE), errmsg("as_of must be finite")));
	SET_LOCKTAG_ADVISORY(tag, MyDatabaseId, present->fs.stream_id, 0, RESCAN_LOCK_KIND);
	rs = rescan.history.rs = load_rules(present, PG_ARGISNULL(3) ? NULL : PG_GETARG_ARRAYTYPE_P(3),
										rescan.reviews);
	foreach(lc, lcons_oid(rs->fs.relid, ra_joined_tables(&rs->fs)))
		ra_check_row_security(lfirst_oid(lc));
	(void) LockAcquire(&tag, ExclusiveLock, false, false);
	TupleDescInitEntry(rescan.draft_desc, 1, "wait", INT8OID, -1, 0);
	TupleDescInitEntry(rescan.draft_desc, 2, "draft", BYTEAOID, -1, 0);
	ra_finish_desc(rescan.draft_desc);

	check_feeds(&rescan);
	ra_evaluate_strictly(score_rows, &rescan);
	write_alerts(&rescan);
	if (!rescan.reviews && !rescan.named && !as_owner && !rescan.partial)
		close_gap(rs->fs.stream_id, rescan.filter != NULL ? rescan.counters.scored : PG_INT64_MAX);

	/* warn only for a review, since a replay reports failed rules itself */
	if (rescan.failed > 0 && rescan.reviews)
		ereport(WARNING,
				(errmsg("a rule has failed for " INT64_FORMAT " rows, and has not fired for them",
						rescan.failed)));
	if (ra_is_spread(&rs->fs))
		ereport(WARNING,
				(errmsg("only this node's rows of stream \"%s\" were rescanned", rs->fs.name),
				 errhint("Call rescan() on every node.")));
	(void) get_call_result_type(fcinfo, NULL, &desc);
	PG_RETURN_DATUM(HeapTupleGetDatum(heap_form_tuple(BlessTupleDesc(desc), (Datum[]) {
		Int64GetDatum(counters->scored), Int64GetDatum(counters->alerts),
		Int64GetDatum(rescan.written - counters->alerts), Int64GetDatum(counters->repeated),
		Int64GetDatum(counters->snoozed)
	}, (bool[5]) {false})));
}

/* Score the rows that pass the filter, and draft their alerts */
static void
score_rows(void *arg)
{
	Rescan	   *rescan = arg;
	RaHistory  *history = &rescan->history;

	if (rescan->reviews)
	{
		read_rows(rescan, review_row);
		return;
	}
	await_worker(history->rs);

	/*
	 * Choose the rows first if there is a filter or the rows are on several nodes.  A replay scores
	 * the rows of all nodes, but each alert must be raised on the node that stores its row.
	 */
	if (rescan->filter != NULL || ra_is_spread(&history->rs->fs))
	{
		rescan->chosen = hash_create("risk_alert rows to rescan", BATCH,
									 &(HASHCTL) {.keysize = sizeof(uint64),
												 .entrysize = sizeof(uint64),
												 .hcxt = CurrentMemoryContext},
									 HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
		history->from = PG_INT64_MAX;
		history->to = PG_INT64_MIN;
		history->wants = is_chosen;
		read_rows(rescan, choose_row);
		if (list_length(history->few) > FEW_ROWS)
			history->few = NIL;
	}
	history->inputs = ra_inputs_of_rules(&history->rs, true);
	history->waited = take_replayed;
	if (history->from < history->to)
		ra_replay(history, NULL, take_replayed, rescan);
	if (rescan->earliest != DT_NOEND && !ra_backtest_present_lists)
		warn_of_changed_lists(rescan);
}

/* Report the number of rescanned rows to _close_gap(), since they may be the rows that had missed scoring */
static void
close_gap(int32 stream_id, int64 scored)
{
	RaIdentity	caller;

	ra_become(ra_owner_of(ra_extension_relid("gap")), &caller);
	SPI_connect();
	if (SPI_execute(psprintf("SELECT risk_alert_internal._close_gap(%d, " INT64_FORMAT ")",
							 stream_id, scored), false, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not close the gap of stream %d", stream_id);
	SPI_finish();
	ra_unbecome(&caller);
}

/* Load a private rule set in which just the chosen rules are active */
static RaRuleSet *
load_rules(const RaRuleSet *present, ArrayType *names, bool reviews)
{
	int32		stream_id = present->fs.stream_id;
	RaOptionsRow options = ra_read_options(stream_id, NULL);
	int64		epoch = present->epoch;
	RaVersion	version = {
		.number = present->fs.version,
		.review_at = present->review_at,
		.deny_at = present->deny_at,
		.references = ra_read_references(stream_id, NULL),
		.features = ra_read_features(stream_id, NULL),
		.models = ra_read_models(stream_id, NULL, false),
		.rules = choose_rules(present, names, reviews),
		.entity = options.entity,
		.amount = options.amount,
		.amount_sql = options.amount_sql
	};
	RaRuleSet  *rs = ra_ruleset_load_version(stream_id, CurrentMemoryContext, &version);

	if (rs == NULL || rs->broken != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("the stream has been dropped or changed meanwhile")));
	for (const RaProblem *problem = rs->problems; problem < rs->problems + rs->nproblems; problem++)
	{
		if (strcmp(problem->kind, "rule") == 0 || strcmp(problem->kind, "former condition of rule") == 0)
			ereport(ERROR,
					(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
					 errmsg("rule \"%s\" cannot be used", problem->name),
					 errdetail("%s", problem->error),
					 errhint("SELECT * FROM risk_alert.check_setup()")));
	}
	rs->epoch = epoch;
	return rs;
}

/*
 * Return the RaRuleRows of the named rules, or else of the active ones.  A review skips rules that wait, unless
 * they are named, and then evaluates them without the wait.
 */
static List *
choose_rules(const RaRuleSet *present, ArrayType *names, bool reviews)
{
	List	   *all = ra_read_rules(present->fs.stream_id, NULL);
	int			n = 0;
	char	  **wanted = names != NULL ? ra_texts(names, "rules", &n) : NULL;
	List	   *chosen = NIL;
	ListCell   *lc;

	foreach(lc, all)
	{
		RaRuleRow  *rule = lfirst(lc);
		bool		named = false;

		for (int i = 0; i < n && strcmp(rule->status, "retired") != 0; i++)
		{
			if (wanted[i] == NULL || strcmp(wanted[i], rule->name) != 0)
				continue;
			named = true;
			wanted[i] = NULL;
		}
		if (names != NULL ? !named : strcmp(rule->status, "active") != 0 ||
			(reviews && (rule->wait.day != 0 || rule->wait.time != 0)))
			continue;
		rule->status = "active";
		rule->suspended &= !named;
		rule->former_suspended &= !named;
		if (reviews)
			rule->wait = (Interval) {0};
		chosen = lappend(chosen, rule);
	}
	for (int i = 0; i < n; i++)
	{
		if (wanted[i] != NULL)
			ereport(ERROR,
					(errcode(ERRCODE_UNDEFINED_OBJECT),
					 errmsg("stream \"%s\" has no rule \"%s\", or it is retired", present->fs.name,
							wanted[i]),
					 errhint("SELECT rule, status FROM risk_alert.rules WHERE stream = %s",
							 quote_literal_cstr(present->fs.name))));
	}
	return chosen;
}

/*
 * Set rescan->complete, and refuse a review while a subscription lags.  Rules would otherwise mistake rows that are
 * not yet replicated for events that never happened.
 */
static void
check_feeds(Rescan *rescan)
{
	const RaFeatureSet *fs = &rescan->history.rs->fs;
	RaIdentity	caller;
	bool		isnull;

	ra_become(ra_owner_of(ra_extension_relid("alert")), &caller);
	SPI_connect();
	if (SPI_execute(psprintf("SELECT risk_alert_internal._fed_until(%d)", fs->stream_id), false,
					1) != SPI_OK_SELECT)
		elog(ERROR, "could not check the subscriptions");
	rescan->complete = DatumGetTimestampTz(SPI_getbinval(SPI_tuptable->vals[0],
														 SPI_tuptable->tupdesc, 1, &isnull));
	SPI_finish();
	ra_unbecome(&caller);
	if (rescan->reviews &&
		rescan->complete < Min(rescan->as_of, GetCurrentTimestamp() - FEED_SLACK))
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot review stream \"%s\" while a subscription is behind", fs->name),
				 errdetail("Rows until the time of the review may be missing."),
				 errhint("SELECT * FROM risk_alert.protection")));
}

/*
 * Wait until the worker has caught up, or raise an error.  The worker might otherwise raise the same alerts, and
 * would then have to wait for our commit.
 */
static void
await_worker(const RaRuleSet *rs)
{
	bool		isnull;

	SPI_connect();
	if (SPI_execute("SELECT risk_alert.drain()", false, 1) != SPI_OK_SELECT ||
		!DatumGetBool(SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1, &isnull)))
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot rescan stream \"%s\" while the worker is behind", rs->fs.name),
				 errdetail("It may still raise the alerts of these rows itself."),
				 errhint("SELECT * FROM risk_alert.stat_streams")));
	SPI_finish();
}

/*
 * Call "callback" for each row of this node that passes the filter.  The rows are read with the caller's
 * privileges, or with those of the table's owner if as_owner is set.
 */
static void
read_rows(Rescan *rescan, RowCallback callback)
{
	RaFeatureSet *fs = &rescan->history.rs->fs;
	MemoryContext cxt = AllocSetContextCreate(CurrentMemoryContext, "risk_alert row",
											  ALLOCSET_DEFAULT_SIZES);
	Datum	   *values = palloc((fs->ncaptured + 1) * sizeof(Datum));
	bool	   *nulls = palloc(fs->ncaptured + 1);
	StringInfo	sql = makeStringInfo();
	RaProgress *progress;
	RaIdentity	caller;
	Portal		portal;

	appendStringInfoString(sql, "SELECT 1");
	ra_append_columns(sql, fs);
	appendStringInfoString(sql, " FROM ");
	ra_append_table(sql, fs);
	if (rescan->filter != NULL)
		appendStringInfo(sql, " WHERE (%s\n)", rescan->filter);
	SPI_connect();
	if (rescan->as_owner)
		ra_owner_become(ra_owner_of(fs->relid), &caller);
	portal = SPI_cursor_open_with_args(NULL, sql->data, 0, NULL, NULL, NULL, true,
									   CURSOR_OPT_NO_SCROLL);
	if (rescan->as_owner)
		ra_unbecome(&caller);

	/* check the column types, since a filter could close its parenthesis and add a UNION with other types */
	for (int c = 0; c < fs->ncaptured; c++)
	{
		if (getBaseType(TupleDescAttr(portal->tupDesc, c + 1)->atttypid) !=
			getBaseType(TupleDescAttr(fs->row->tts_tupleDescriptor, fs->captured[c] - 1)->atttypid))
			ereport(ERROR, (errcode(ERRCODE_SYNTAX_ERROR), errmsg("filter must be a condition")));
	}
	progress = ra_progress_begin(fs->stream_id);
	ra_progress_phase(progress, RA_PHASE_SCORING,
					  portal->queryDesc->plannedstmt->planTree->plan_rows, 1);
	PG_TRY();
	{
		for (uint64 n = BATCH; n == BATCH;)
		{
			SPITupleTable *table;

			if (rescan->as_owner)
				ra_owner_become(ra_owner_of(fs->relid), &caller);
			SPI_cursor_fetch(portal, true, BATCH);
			if (rescan->as_owner)
				ra_unbecome(&caller);
			table = SPI_tuptable;
			for (n = 0; n < table->numvals; n++)
			{
				MemoryContext spi = MemoryContextSwitchTo(cxt);
				RaRow		row = {values + 1, nulls + 1};

				CHECK_FOR_INTERRUPTS();
				heap_deform_tuple(table->vals[n], table->tupdesc, values, nulls);
				ra_row_identify(fs, &row);
				if (row.timed)
					callback(rescan, &row);
				ra_progress_add(progress, 1);
				MemoryContextSwitchTo(spi);
				MemoryContextReset(cxt);
			}
			SPI_freetuptable(table);
		}
	}
	PG_FINALLY();
	{
		ra_progress_end(progress);
	}
	PG_END_TRY();
	SPI_cursor_close(portal);
	SPI_finish();
}

/* Add a row to rescan->chosen, and extend the replay's period to include the row */
static void
choose_row(Rescan *rescan, RaRow *row)
{
	uint64		hash = row_hash(&rescan->history.rs->fs, *row);

	(void) hash_search(rescan->chosen, &hash, HASH_ENTER, NULL);
	rescan->history.from = Min(rescan->history.from, row->time);
	rescan->history.to = Max(rescan->history.to, row->time + 1);
	if (list_length(rescan->history.few) <= FEW_ROWS)
	{
		MemoryContext caller = MemoryContextSwitchTo(rescan->history.rs->fs.cxt);
		RaRow	   *copy = palloc(sizeof(RaRow));

		*copy = ra_copy_row(&rescan->history.rs->fs, row);
		rescan->history.few = lappend(rescan->history.few, copy);
		MemoryContextSwitchTo(caller);
	}
}

/* Score a row as of the time of the review, unless the row's event time is later */
static void
review_row(Rescan *rescan, RaRow *row)
{
	RaScore		score = {0};
	int64		age;
	int			level;

	if (pg_sub_s64_overflow(rescan->as_of, row->time, &age) || age < 0)
		return;
	ra_assess_waited(rescan->history.rs, row, age, &score);
	level = ra_settings_enter_scoring();
	rescan->counters.scored++;
	take_score(rescan, row, &score);
	ra_settings_leave(level);
}

/* Replay callback: has choose_row() seen the row? */
static bool
is_chosen(const RaRow *row, void *arg)
{
	Rescan	   *rescan = arg;
	uint64		hash = row_hash(&rescan->history.rs->fs, *row);

	return hash_search(rescan->chosen, &hash, HASH_FIND, NULL) != NULL;
}

/* Replay callback: pass the score to take_score(), if the rule's wait has surely passed */
static void
take_replayed(const RaRow *row, const RaScore *score, void *arg)
{
	Rescan	   *rescan = arg;

	if (score->wait > 0 && row->time + score->wait > rescan->complete)
		return;
	rescan->counters.scored += score->wait == 0;
	rescan->earliest = Min(rescan->earliest, row->time);
	take_score(rescan, row, score);
}

/* If the score raises an alert that is not snoozed, add a draft of it to rescan->drafts */
static void
take_score(Rescan *rescan, const RaRow *row, const RaScore *score)
{
	RaAlertDraft *draft;
	char	   *packed;
	Size		len;

	rescan->failed += score->nfailed > 0;
	rescan->partial |= score->owed != NULL;
	if (!ra_is_alert(score->decision) || score->lead < 0)
		return;
	draft = ra_alert_draft(CurrentMemoryContext, rescan->history.rs, &rescan->counters, row, score,
						   false);
	if (ra_alert_snoozed(draft))
	{
		rescan->counters.snoozed++;
		return;
	}
	packed = ra_alert_pack(draft, &len);
	tuplestore_putvalues(rescan->drafts, rescan->draft_desc,
						 (Datum[]) {Int64GetDatum(score->wait),
						 PointerGetDatum(cstring_to_text_with_len(packed, (int) len))},
						 (bool[2]) {false});
}

/*
 * Warn of lists that have changed since the first rescanned row.  A replay uses lists as they were, but the caller
 * may be looking for values that were listed later.
 */
static void
warn_of_changed_lists(const Rescan *rescan)
{
	const RaRuleSet *rs = rescan->history.rs;
	Datum	   *ids = palloc(rs->nrules * sizeof(Datum));
	bool		uses_models = false;
	int			level = ra_settings_enter();
	RaIdentity	caller;

	/* suggest naming the rules, since otherwise a resolved alert with the same decision would hide the row */
	const char *argument = rescan->named ? "" :
		psprintf(" with \"rules => ARRAY(SELECT rule FROM risk_alert.rules WHERE stream = %s AND "
				 "status = 'active')\"", quote_literal_cstr(rs->fs.name));

	for (int r = 0; r < rs->nrules; r++)
	{
		ids[r] = Int32GetDatum(rs->rules[r].expr.id);
		uses_models |= rs->rules[r].models != NULL;
	}
	ra_become(ra_owner_of(ra_extension_relid("alert")), &caller);
	SPI_connect();
	if (SPI_execute_with_args("SELECT risk_alert_internal._changed_lists($1, $2, $3, $4)", 4,
							  (Oid[]) {INT4OID, INT4ARRAYOID, BOOLOID, TIMESTAMPTZOID},
							  (Datum[]) {Int32GetDatum(rs->fs.stream_id),
							  PointerGetDatum(construct_array(ids, rs->nrules, INT4OID, 4, true,
															  TYPALIGN_INT)),
							  BoolGetDatum(uses_models), TimestampTzGetDatum(rescan->earliest)},
							  NULL, false, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not look for changed lists");
	for (uint64 i = 0; i < SPI_processed; i++)
		ereport(WARNING,
				(errmsg("list \"%s\" has changed since the first of the rescanned rows",
						SPI_getvalue(SPI_tuptable->vals[i], SPI_tuptable->tupdesc, 1)),
				 errdetail("Each row was checked against the list as it was when the row arrived, "
						   "so later entries have raised no alert."),
				 errhint("To use the present lists, call rescan() again%s after: "
						 "SET risk_alert.backtest_present_lists = on", argument)));
	SPI_finish();
	ra_unbecome(&caller);
	ra_settings_leave(level);
}

/* Raise the drafted alerts, or add their rows to open ones */
static void
write_alerts(Rescan *rescan)
{
	TupleTableSlot *slot = MakeSingleTupleTableSlot(rescan->draft_desc, &TTSOpsMinimalTuple);
	bool		reserves = !rescan->reviews && has_reservations(rescan->history.rs->fs.relid);
	int			level = ra_settings_enter();
	RaIdentity	caller;

	ra_become(ra_owner_of(ra_extension_relid("alert")), &caller);
	for (int n = BATCH; n == BATCH;)
	{
		ra_alert_begin();
		for (n = 0; n < BATCH && tuplestore_gettupleslot(rescan->drafts, true, false, slot); n++)
		{
			const bytea *packed;
			RaAlertDraft *draft;

			slot_getallattrs(slot);
			packed = DatumGetByteaPP(slot->tts_values[1]);
			draft = ra_alert_unpack(VARDATA_ANY(packed), VARSIZE_ANY_EXHDR(packed),
									&rescan->counters);
			draft->wait = DatumGetInt64(slot->tts_values[0]);
			if (reserves)
				take_reserved_time(draft);
			if (rescan->named || rescan->reviews)
				ra_alert_may_add_rules(draft);
			else if (draft->wait == 0)
				ra_alert_may_escalate(draft);
			ra_alert_add(draft);
		}
		rescan->written += ra_alert_write(true);
	}
	ra_unbecome(&caller);
	ra_settings_leave(level);
	ExecDropSingleTupleTableSlot(slot);
	tuplestore_end(rescan->drafts);
}

/*
 * Does the table have the trigger that replaces a reservation (a row stored in advance by "decide")
 * with the replicated row of the same payment?
 */
static bool
has_reservations(Oid relid)
{
	Relation	rel = table_open(relid, AccessShareLock);
	bool		found = false;

	for (int i = 0; rel->trigdesc != NULL && i < rel->trigdesc->numtriggers; i++)
		found |= ra_replicated_is_confirm(rel->trigdesc->triggers[i].tgfoid);
	table_close(rel, NoLock);
	return found;
}

/*
 * Give the draft the event time under which the row's earlier alert is recorded, if there is one.  That alert may
 * have been raised for the payment's reservation, which has another event time.
 */
static void
take_reserved_time(RaAlertDraft *draft)
{
	static SPIPlanPtr plan = NULL;
	bool		isnull;

	SPI_connect();
	if (SPI_execute_plan(ra_kept_plan(&plan, "SELECT event_time FROM risk_alert.alert_event"
									  " WHERE stream_id = $1 AND event_id = $2 AND wait = $3"
									  " ORDER BY event_time DESC", 3,
									  (Oid[]) {INT4OID, TEXTOID, INT8OID}),
						 (Datum[]) {Int32GetDatum(draft->stream_id), draft->id,
						 Int64GetDatum(draft->wait)}, NULL, false, 1) != SPI_OK_SELECT)
		elog(ERROR, "could not look for the alert of a reservation");
	if (SPI_processed > 0)
		draft->time = DatumGetTimestampTz(SPI_getbinval(SPI_tuptable->vals[0],
														SPI_tuptable->tupdesc, 1, &isnull));
	SPI_finish();
}
