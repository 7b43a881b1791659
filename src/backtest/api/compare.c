/*
 * compare.c
 *	  backtest_changes() and backtest_proposal(): the present rule set against a changed one.
 *
 * The period is replayed twice under one snapshot.  The first pass remembers the events that alert
 * with the present rules, so memory grows with their number.  The second pass finds which of them
 * still alert, and which others do.  Both passes count the events by decision.  If a changed rule
 * reads a list that has changed, a third pass counts the denials with the present lists.
 */
#include "postgres.h"

#include "access/xlog.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "funcapi.h"
#include "utils/builtins.h"
#include "utils/datum.h"
#include "utils/fmgroids.h"
#include "utils/guc.h"
#include "utils/jsonb.h"
#include "utils/timestamp.h"
#include "utils/tuplestore.h"

#include "backtest/kept/kept.h"
#include "base/compat.h"
#include "base/extension.h"
#include "base/guc.h"
#include "features/define/json.h"
#include "features/define/owner.h"
#include "features/eval/identity.h"
#include "rules/score/unknown.h"

#define DECISIONS (RA_DENY + 1)
#define COLUMNS (6 + DECISIONS)
#define MAX_EXAMPLES 20

#define CHANGED_RULE_SET \
	"SELECT * FROM risk_alert_internal._changed_rule_set(" \
	"$1, $2, pg_catalog.current_setting('search_path'))"

typedef enum Line
{
	ITEM_ALL, ITEM_PRESENT, ITEM_CHANGED, ITEM_GAINED, ITEM_LOST, ITEMS
} Line;

static const char *const item_names[ITEMS] = {"all", "present", "changed", "gained", "lost"};

/* An event that alerts */
typedef struct Hit
{
	int64		time;			/* event time; forms the hash key together with "key" */
	uint64		key;
	char	   *key_text;
	int			score;
	RaLabel		label;
	Datum		amount;			/* the event's amount; 0 if it has none */
	bool		kept;			/* true if the event alerts with the changed rules too */
} Hit;

typedef struct Comparison
{
	RaBacktest	test;			/* the backtest of the current pass */
	RaDecision	decision;		/* the worst decision for the current event so far */
	bool		alerts;			/* true if a result of the current event has raised an alert */
	TimestampTz earliest;		/* time of the first event */
	HTAB	   *hits;			/* the Hits under the present rules */
	List	   *in_order;		/* the Hits of "hits", sorted by event time */
	RaTally		tallies[ITEMS];
	int64		decided[ITEMS][DECISIONS];	/* number of events, for ITEM_PRESENT and ITEM_CHANGED */
	List	   *examples[ITEMS][2];	/* gained or lost Hits: [0] frauds, [1] other events */
} Comparison;

/* The decisions on one event, with the present and with the changed rules */
typedef struct Decided
{
	int64		time;			/* event time; forms the hash key together with "key" */
	uint64		key;
	RaDecision	decisions[2];
} Decided;

typedef struct Decisions
{
	RaBacktest	test;
	int			pass;			/* index into Decided.decisions */
	HTAB	   *events;
} Decisions;

PG_FUNCTION_INFO_V1(ra_backtest_changes);
PG_FUNCTION_INFO_V1(ra_backtest_proposal);
PG_FUNCTION_INFO_V1(ra_compare_decisions);

static Datum fetch_change(const char *query, int nargs, Oid *types, FunctionCallInfo fcinfo,
						  char **stream);
static void note_decision(const RaRow *row, const RaScore *score, void *arg);
static void use_proposed_period(FunctionCallInfo fcinfo);
static void compare(FunctionCallInfo fcinfo, const char *stream, Datum definition, int period);
static void warn_of_refusals(const char *stream, const RaHistory *history);
static void warn_of_changed_lists(const Comparison *comparison, Datum definition);
static int64 count_denied_with_present_lists(const RaBacktest *test);
static void count_only(const RaRow *row, const RaScore *score, void *arg);
static void replay_period(Comparison *comparison, RaReplayed count);
static bool count_decision(Comparison *comparison, Line item, const RaScore *score);
static Hit describe_hit(const RaBacktest *test, const RaRow *row, const RaScore *score);
static void keep_hit(const RaBacktest *test, Hit *hit);
static void count_present(const RaRow *row, const RaScore *score, void *arg);
static void count_changed(const RaRow *row, const RaScore *score, void *arg);
static void count_difference(Comparison *comparison, Line item, const Hit *hit);
static void put_item(const Comparison *comparison, Line item);
static Datum examples_json(const List *hits);


/*
 * backtest_changes(stream text, change text, from_time timestamptz, to_time timestamptz,
 * label text, label_delay interval, amount text, kept text)
 */
Datum
ra_backtest_changes(PG_FUNCTION_ARGS)
{
	char	   *stream;
	Datum		definition;

	if (RecoveryInProgress())
		ereport(ERROR,
				(errcode(ERRCODE_READ_ONLY_SQL_TRANSACTION),
				 errmsg("backtest_changes() cannot run on a standby"),
				 errdetail("It runs the statements, and rolls them back."),
				 errhint("Call risk_alert.propose_changes() on the primary, and "
						 "risk_alert.backtest_proposal() here.")));
	definition = fetch_change(CHANGED_RULE_SET, 2, (Oid[]) {TEXTOID, TEXTOID}, fcinfo, &stream);
	compare(fcinfo, stream, definition, 2);
	PG_RETURN_NULL();
}

/* backtest_proposal(proposal_id bigint, from_time timestamptz, ...) */
Datum
ra_backtest_proposal(PG_FUNCTION_ARGS)
{
	char	   *stream;
	Datum		definition = fetch_change("SELECT *"
										  " FROM risk_alert_internal._proposed_rule_set($1, true)",
										  1, (Oid[]) {INT8OID}, fcinfo, &stream);

	if (PG_ARGISNULL(1) && PG_ARGISNULL(2))
		use_proposed_period(fcinfo);
	compare(fcinfo, stream, definition, 1);
	PG_RETURN_NULL();
}

/*
 * _compare_decisions(stream text, change text, from_time timestamptz, to_time timestamptz)
 *
 * This remembers every event, so it is for short periods.
 */
Datum
ra_compare_decisions(PG_FUNCTION_ARGS)
{
	char	   *stream;
	Datum		definition = fetch_change(CHANGED_RULE_SET, 2, (Oid[]) {TEXTOID, TEXTOID}, fcinfo,
										  &stream);
	HASHCTL		ctl = {.keysize = offsetof(Decided, decisions), .entrysize = sizeof(Decided),
	.hcxt = CurrentMemoryContext};
	Decisions	all = {.events = hash_create("risk_alert decisions", 1024, &ctl,
											 HASH_ELEM | HASH_BLOBS | HASH_CONTEXT)};
	RaBacktest	passes[2];
	int64		counts[DECISIONS * DECISIONS] = {0};
	HASH_SEQ_STATUS scan;
	const Decided *event;

	InitMaterializedSRF(fcinfo, 0);
	ra_backtest_begin(&passes[0], fcinfo, stream, 2);
	passes[1] = passes[0];
	ra_backtest_use_definition(&passes[1], definition);
	for (all.pass = 0; all.pass < 2; all.pass++)
	{
		all.test = passes[all.pass];
		ra_backtest_prepare(&all.test);
		ra_replay(&all.test.history, NULL, note_decision, &all);
	}

	hash_seq_init(&scan, all.events);
	while ((event = hash_seq_search(&scan)) != NULL)
		counts[event->decisions[0] * DECISIONS + event->decisions[1]]++;
	for (int i = 0; i < DECISIONS * DECISIONS; i++)
	{
		Datum		values[] = {CStringGetTextDatum(ra_decision_names[i / DECISIONS]),
		CStringGetTextDatum(ra_decision_names[i % DECISIONS]), Int64GetDatum(counts[i])};

		if (counts[i] > 0)
			tuplestore_putvalues(all.test.result->setResult, all.test.result->setDesc, values,
								 (bool[3]) {false});
	}
	PG_RETURN_NULL();
}

static void
note_decision(const RaRow *row, const RaScore *score, void *arg)
{
	Decisions  *all = arg;
	const RaRuleSet *rs = all->test.history.rs;
	Decided		key = {.time = row->time, .key = row->key};
	bool		found;
	Decided    *event = hash_search(all->events, &key, HASH_ENTER, &found);

	if (!found)
		*event = key;
	event->decisions[all->pass] = ra_decision_or(rs, score, rs->on_failure);
}

/*
 * Run a query that returns a stream's name and its changed definition.  The query's parameters are the first nargs
 * arguments of the SQL function.
 */
static Datum
fetch_change(const char *query, int nargs, Oid *types, FunctionCallInfo fcinfo, char **stream)
{
	MemoryContext caller = CurrentMemoryContext;
	Datum		args[2];
	char		nulls[2];
	Datum		definition;
	bool		isnull;

	for (int i = 0; i < nargs; i++)
	{
		args[i] = PG_GETARG_DATUM(i);
		nulls[i] = PG_ARGISNULL(i) ? 'n' : ' ';
	}
	SPI_connect();
	if (SPI_execute_with_args(query, nargs, types, args, nulls, false, 0) != SPI_OK_SELECT ||
		SPI_processed != 1)
		elog(ERROR, "could not compute the changed rule set");
	definition = SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 2, &isnull);
	if (isnull)
		elog(ERROR, "the changed rule set is null");
	definition = SPI_datumTransfer(definition, false, -1);
	*stream = MemoryContextStrdup(caller,
								  SPI_getvalue(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1));
	SPI_finish();
	return definition;
}

/* Replace the period in the arguments of backtest_proposal() with the proposal's, if it has one */
static void
use_proposed_period(FunctionCallInfo fcinfo)
{
	int			level = ra_settings_enter();
	TimestampTz bounds[2] = {DT_NOBEGIN, DT_NOEND};
	Datum		id = PG_GETARG_DATUM(0);

	SPI_connect();
	if (SPI_execute_with_args("SELECT from_time, to_time FROM risk_alert.proposals"
							  " WHERE proposal_id = $1",
							  1, (Oid[]) {INT8OID}, &id, NULL, true, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not read the period of a proposal");
	for (int i = 0; i < 2 && SPI_processed > 0; i++)
	{
		NullableDatum *arg = &fcinfo->args[1 + i];

		arg->value = SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1 + i,
								   &arg->isnull);
		if (!arg->isnull)
			bounds[i] = DatumGetTimestampTz(arg->value);
	}
	SPI_finish();
	ra_settings_leave(level);
	if (bounds[0] != DT_NOBEGIN || bounds[1] != DT_NOEND)
		ereport(NOTICE,
				(errmsg("the backtest covers the period that the proposer chose, from %s to %s",
						OidOutputFunctionCall(F_TIMESTAMPTZ_OUT, TimestampTzGetDatum(bounds[0])),
						OidOutputFunctionCall(F_TIMESTAMPTZ_OUT, TimestampTzGetDatum(bounds[1]))),
				 errhint("For all events, pass from_time => '-infinity'.")));
}

static void
compare(FunctionCallInfo fcinfo, const char *stream, Datum definition, int period)
{
	HASHCTL		ctl = {.keysize = offsetof(Hit, key_text), .entrysize = sizeof(Hit)};
	Comparison	comparison = {.earliest = DT_NOEND};
	RaBacktest *test = &comparison.test;
	RaBacktest	changed;
	ListCell   *lc;

	InitMaterializedSRF(fcinfo, 0);
	ctl.hcxt = CurrentMemoryContext;
	comparison.hits = hash_create("risk_alert alerting events", 1024, &ctl,
								  HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);

	/* load the changed rules first, so that an error in them is raised before any replay */
	ra_backtest_begin(test, fcinfo, stream, period);
	if (period + 5 < PG_NARGS())	/* backtest_proposal() has no argument "kept" */
		ra_backtest_use_kept(test, fcinfo, period, period + 5);
	ra_backtest_read_label(test, fcinfo, period + 2);
	changed = *test;
	ra_backtest_use_definition(&changed, definition);

	warn_of_refusals(stream, &test->history);
	replay_period(&comparison, count_present);
	*test = changed;
	replay_period(&comparison, count_changed);
	if (comparison.earliest != DT_NOEND && !ra_backtest_present_lists)
		warn_of_changed_lists(&comparison, definition);

	foreach(lc, comparison.in_order)
	{
		if (!((Hit *) lfirst(lc))->kept)
			count_difference(&comparison, ITEM_LOST, lfirst(lc));
	}
	for (Line item = ITEM_ALL; item < ITEMS; item++)
		put_item(&comparison, item);
}

/*
 * Warn if payments were refused in the period.  They are not in the table, so a rule that refuses payments would seem
 * safe to drop.
 */
static void
warn_of_refusals(const char *stream, const RaHistory *history)
{
	Datum		args[3] = {CStringGetTextDatum(stream), TimestampTzGetDatum(history->from),
	TimestampTzGetDatum(history->to)};
	int			level = ra_settings_enter();

	SPI_connect();
	if (SPI_execute_with_args("SELECT count(*) FROM risk_alert.refused_events WHERE stream = $1"
							  " AND event_time >= $2 AND event_time < $3 HAVING count(*) > 0",
							  3, (Oid[]) {TEXTOID, TIMESTAMPTZOID, TIMESTAMPTZOID}, args, NULL,
							  true, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not count the refused rows");
	if (SPI_processed > 0)
		ereport(WARNING,
				(errmsg("the comparison leaves out the rows that screening has refused"),
				 errdetail("The period has %s of them. The changed rules may let them pass.",
						   SPI_getvalue(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1)),
				 errhint("SELECT * FROM risk_alert.refused_events WHERE stream = %s",
						 quote_literal_cstr(stream))));
	SPI_finish();
	ra_settings_leave(level);
}

/*
 * Warn if a changed rule reads a list that has changed.  A backtest uses lists as they were at each event, so a rule on
 * a newly filled list would seem harmless.
 */
static void
warn_of_changed_lists(const Comparison *comparison, Datum definition)
{
	Datum		args[3] = {Int32GetDatum(comparison->test.history.rs->fs.stream_id), definition,
	TimestampTzGetDatum(comparison->earliest)};
	int			level = ra_settings_enter();
	RaIdentity	caller;
	SPITupleTable *lists;
	int64		denied;

	SPI_connect();
	ra_become(ra_owner_of(ra_extension_relid("alert")), &caller);
	if (SPI_execute_with_args("SELECT risk_alert_internal._changed_lists($1, NULL, false, $3, $2)",
							  3, (Oid[]) {INT4OID, JSONBOID, TIMESTAMPTZOID}, args, NULL, true,
							  0) != SPI_OK_SELECT)
		elog(ERROR, "could not look for changed lists");
	lists = SPI_tuptable;
	ra_unbecome(&caller);
	ra_settings_leave(level);
	denied = lists->numvals > 0 ? count_denied_with_present_lists(&comparison->test) : 0;
	for (uint64 i = 0; i < lists->numvals; i++)
		ereport(WARNING,
				(errmsg("list \"%s\" has changed since the first of the compared events",
						SPI_getvalue(lists->vals[i], lists->tupdesc, 1)),
				 errdetail("Each event was checked against the list as it was then. With the "
						   "present lists, the changed rules would deny %lld of the events instead "
						   "of %lld.", (long long) denied,
						   (long long) comparison->decided[ITEM_CHANGED][RA_DENY]),
				 errhint("To use the present lists, compare again after: "
						 "SET risk_alert.backtest_present_lists = on")));
	SPI_finish();
}

/*
 * Replay the period again with the present contents of the lists, and return the number of denied
 * events.  Warnings are suppressed, since the earlier pass has raised them.
 */
static int64
count_denied_with_present_lists(const RaBacktest *test)
{
	Comparison	again = {.test = *test};
	int			level = NewGUCNestLevel();

	(void) set_config_option("risk_alert.backtest_present_lists", "on", PGC_USERSET, PGC_S_SESSION,
							 GUC_ACTION_SAVE, true, 0, false);
	(void) set_config_option("client_min_messages", "error", PGC_USERSET, PGC_S_SESSION,
							 GUC_ACTION_SAVE, true, 0, false);
	again.test.history.waited = count_only;
	ra_replay(&again.test.history, NULL, count_only, &again);
	AtEOXact_GUC(true, level);
	return again.decided[ITEM_CHANGED][RA_DENY];
}

/* Replay callback that only counts the event's decision */
static void
count_only(const RaRow *row, const RaScore *score, void *arg)
{
	(void) count_decision(arg, ITEM_CHANGED, score);
}

static void
replay_period(Comparison *comparison, RaReplayed count)
{
	RaBacktest *test = &comparison->test;

	ra_backtest_prepare(test);
	ra_backtest_compile_label(test);
	test->history.waited = count;
	ra_replay(&test->history, NULL, count, comparison);
}

/*
 * Count an event under its worst decision.  An event has one further result for each wait that rules have.  Returns
 * true for the event's first result that alerts; a decision that comes only from on_failure does not alert.
 */
static bool
count_decision(Comparison *comparison, Line item, const RaScore *score)
{
	const RaRuleSet *rs = comparison->test.history.rs;
	bool		alerted = score->wait != 0 && comparison->alerts;

	if (score->wait == 0)
		comparison->decision = ra_decision_or(rs, score, rs->on_failure);
	else
	{
		comparison->decided[item][comparison->decision]--;
		comparison->decision = Max(comparison->decision, score->decision);
	}
	comparison->decided[item][comparison->decision]++;
	comparison->alerts = alerted || ra_is_alert(score->decision);
	return comparison->alerts && !alerted;
}

/* Return a Hit for the current event.  Its pointers are valid only while that row is replayed. */
static Hit
describe_hit(const RaBacktest *test, const RaRow *row, const RaScore *score)
{
	return (Hit) {
		.time = row->time, .key = row->key, .key_text = ra_key_text(&test->history.rs->fs, row),
		.score = score->score, .label = ra_backtest_label(test), .amount = ra_backtest_amount(test)
	};
}

/* Copy a Hit's key text and amount into the memory context of the whole backtest */
static void
keep_hit(const RaBacktest *test, Hit *hit)
{
	MemoryContext caller = MemoryContextSwitchTo(test->cxt);

	hit->key_text = pstrdup(hit->key_text);
	if (hit->amount != (Datum) 0)
		hit->amount = datumCopy(hit->amount, false, -1);
	MemoryContextSwitchTo(caller);
}

static void
count_present(const RaRow *row, const RaScore *score, void *arg)
{
	Comparison *comparison = arg;
	const RaBacktest *test = &comparison->test;
	MemoryContext caller;
	Hit			hit;
	Hit		   *entry;
	bool		found;

	if (score->wait == 0)
	{
		RaLabel		label = ra_backtest_label(test);

		comparison->earliest = Min(comparison->earliest, row->time);
		ra_tally_add(test, &comparison->tallies[ITEM_ALL], label,
					 label == RA_FRAUD ? ra_backtest_amount(test) : (Datum) 0);
	}
	if (!count_decision(comparison, ITEM_PRESENT, score))
		return;
	hit = describe_hit(test, row, score);
	ra_tally_add(test, &comparison->tallies[ITEM_PRESENT], hit.label, hit.amount);

	/* rows of different nodes can have the same key and time */
	entry = hash_search(comparison->hits, &hit, HASH_ENTER, &found);
	if (found)
		return;
	*entry = hit;
	keep_hit(test, entry);
	caller = MemoryContextSwitchTo(test->cxt);
	comparison->in_order = lappend(comparison->in_order, entry);
	MemoryContextSwitchTo(caller);
}

static void
count_changed(const RaRow *row, const RaScore *score, void *arg)
{
	Comparison *comparison = arg;
	Hit			hit;
	Hit		   *present;

	if (!count_decision(comparison, ITEM_CHANGED, score))
		return;
	hit = describe_hit(&comparison->test, row, score);
	ra_tally_add(&comparison->test, &comparison->tallies[ITEM_CHANGED], hit.label, hit.amount);
	present = hash_search(comparison->hits, &hit, HASH_FIND, NULL);
	if (present != NULL)
		present->kept = true;
	else
		count_difference(comparison, ITEM_GAINED, &hit);
}

/*
 * Count an event that alerts only with the changed rules (gained) or only with the present ones
 * (lost).  Remember it as an example if there are not enough yet.
 */
static void
count_difference(Comparison *comparison, Line item, const Hit *hit)
{
	const RaBacktest *test = &comparison->test;
	List	  **examples = &comparison->examples[item][hit->label != RA_FRAUD];
	MemoryContext caller;
	Hit		   *copy;

	ra_tally_add(test, &comparison->tallies[item], hit->label, hit->amount);
	if (list_length(*examples) == MAX_EXAMPLES)
		return;
	caller = MemoryContextSwitchTo(test->cxt);
	copy = palloc(sizeof(Hit));
	*copy = *hit;
	keep_hit(test, copy);
	*examples = lappend(*examples, copy);
	MemoryContextSwitchTo(caller);
}

/*
 * Emit (item, events, frauds, legitimate, fraud_amount, examples, approved, challenged, review,
 * denied).  Frauds come first among the examples.
 */
static void
put_item(const Comparison *comparison, Line item)
{
	const RaBacktest *test = &comparison->test;
	const RaTally *tally = &comparison->tallies[item];
	List	   *examples = list_concat_copy(comparison->examples[item][0],
											comparison->examples[item][1]);
	Datum		values[COLUMNS] = {CStringGetTextDatum(item_names[item])};
	bool		nulls[COLUMNS] = {false};

	values[1] = Int64GetDatum(tally->events);
	values[2] = Int64GetDatum(tally->frauds);
	values[3] = Int64GetDatum(tally->legitimate);
	nulls[2] = nulls[3] = test->label == NULL;
	values[4] = ra_tally_amount(test, tally, &nulls[4]);
	values[5] = examples_json(list_truncate(examples, MAX_EXAMPLES));
	nulls[5] = item != ITEM_GAINED && item != ITEM_LOST;
	for (int decision = 0; decision < DECISIONS; decision++)
	{
		values[6 + decision] = Int64GetDatum(comparison->decided[item][decision]);
		nulls[6 + decision] = item != ITEM_PRESENT && item != ITEM_CHANGED;
	}
	tuplestore_putvalues(test->result->setResult, test->result->setDesc, values, nulls);
}

/* Return example events as a JSON array.  An amount is written as a string, so that no client loses digits. */
static Datum
examples_json(const List *hits)
{
	JsonbParseState *json = NULL;
	ListCell   *lc;

	ra_jsonb_push(&json, WJB_BEGIN_ARRAY, NULL);
	foreach(lc, hits)
	{
		const Hit  *hit = lfirst(lc);

		ra_jsonb_push(&json, WJB_BEGIN_OBJECT, NULL);
		ra_json_string(&json, WJB_KEY, "event_key");
		ra_json_string(&json, WJB_VALUE, hit->key_text);
		ra_json_string(&json, WJB_KEY, "event_time");
		ra_json_value(&json, TimestampTzGetDatum(hit->time), TIMESTAMPTZOID, F_TIMESTAMPTZ_OUT, 0);
		ra_json_string(&json, WJB_KEY, "score");
		ra_json_value(&json, Int32GetDatum(hit->score), INT4OID, F_INT4OUT, 0);
		ra_json_string(&json, WJB_KEY, "fraud");
		if (hit->label == RA_UNLABELLED)
			ra_json_null(&json);
		else
			ra_json_value(&json, BoolGetDatum(hit->label == RA_FRAUD), BOOLOID, F_BOOLOUT, 0);
		ra_json_string(&json, WJB_KEY, "amount");
		if (hit->amount == (Datum) 0)
			ra_json_null(&json);
		else
			ra_json_string(&json, WJB_VALUE, OidOutputFunctionCall(F_NUMERIC_OUT, hit->amount));
		ra_jsonb_push(&json, WJB_END_OBJECT, NULL);
	}
	return JsonbPGetDatum(JsonbValueToJsonb(ra_jsonb_push(&json, WJB_END_ARRAY, NULL)));
}
