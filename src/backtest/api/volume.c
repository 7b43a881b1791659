/*
 * volume.c
 *	  Counts the alerts that each rule would have raised if it were the only one.
 *
 * Events are deduplicated as in alerts/alert.c, on the assumption that no alert is resolved within
 * the stream's "suppress" interval.
 *
 * The rules come from a rule pack.  The pack is added to the stream to obtain the resulting rule
 * set, and that change is rolled back before the replay begins.  The backtest therefore holds no
 * lock that keeps others from changing rules.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "funcapi.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/hsearch.h"
#include "utils/timestamp.h"
#include "utils/tuplestore.h"

#include "backtest/api/request.h"
#include "base/compat.h"

#define VOLUME_COLUMNS 4
#define VOLUME_ARGUMENTS 6

/* Indexes of the result columns of _try_pack() */
enum
{
	TRIED_DEFINITION, TRIED_LATE, TRIED_FROM, TRIED_TO, TRIED_DAYS, TRIED_COLUMNS
};

typedef struct AlertKey
{
	int			rule;			/* index in rs->rules */
	const RaColumns *columns;	/* the rule's entity, or the stream's */
	RaEntityHash entity;
} AlertKey;

/* The latest alert of a rule and an entity */
typedef struct Alert
{
	AlertKey	key;
	int64		until;			/* event time from which an event raises another alert */
} Alert;

typedef struct Volume
{
	RaBacktest	test;
	HTAB	   *latest;			/* the latest Alert for each AlertKey */
	int64	   *fired;			/* for each of rs->rules, the number of events for which it has fired */
	int64	   *alerts;			/* for each of rs->rules, the number of alerts */
} Volume;

PG_FUNCTION_INFO_V1(ra_alert_volume);

static bool try_pack(FunctionCallInfo fcinfo, Datum *tried);
static List *column_names(Datum array);
static void count_event(const RaRow *row, const RaScore *score, void *arg);
static bool joins_alert(Volume *volume, int rule, const RaRow *row);


/*
 * risk_alert_internal._alert_volume(stream text, pack text, columns jsonb, prefix text, search_path
 * text, period interval), which returns (rule, fired, alerts, days)
 */
Datum
ra_alert_volume(PG_FUNCTION_ARGS)
{
	Volume		volume = {0};
	RaBacktest *test = &volume.test;
	HASHCTL		table = {.keysize = sizeof(AlertKey), .entrysize = sizeof(Alert)};
	const RaRuleSet *rs;
	Datum		tried[TRIED_COLUMNS];

	InitMaterializedSRF(fcinfo, 0);
	if (!try_pack(fcinfo, tried))
		PG_RETURN_NULL();
	*test = (RaBacktest) {
		.history.rs = ra_backtest_rules(ra_backtest_stream(fcinfo)),
		.history.from = DatumGetTimestampTz(tried[TRIED_FROM]),
		.history.to = DatumGetTimestampTz(tried[TRIED_TO]),
		.history.unlike_live = true,
		.history.pack_columns = column_names(tried[TRIED_LATE]),
		.result = (ReturnSetInfo *) fcinfo->resultinfo,
		.cxt = CurrentMemoryContext
	};
	ra_backtest_use_definition(test, tried[TRIED_DEFINITION]);
	ra_backtest_prepare(test);
	rs = test->history.rs;
	table.hcxt = CurrentMemoryContext;
	volume.latest = hash_create("risk_alert alert volume", 1024, &table,
								HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
	volume.fired = palloc0(rs->nrules * sizeof(int64));
	volume.alerts = palloc0(rs->nrules * sizeof(int64));
	test->history.waited = count_event;
	ra_replay(&test->history, NULL, count_event, &volume);
	hash_destroy(volume.latest);

	for (int r = 0; r < rs->nrules; r++)
	{
		Datum		values[VOLUME_COLUMNS];
		bool		nulls[VOLUME_COLUMNS] = {false};

		if (rs->rules[r].former)
			continue;
		values[0] = CStringGetTextDatum(rs->rules[r].expr.name);
		values[1] = Int64GetDatum(volume.fired[r]);
		values[2] = Int64GetDatum(ra_rule_accuses(&rs->rules[r]) ? volume.alerts[r] : 0);
		values[3] = tried[TRIED_DAYS];
		tuplestore_putvalues(test->result->setResult, test->result->setDesc, values, nulls);
	}
	PG_RETURN_NULL();
}

/*
 * Call _try_pack() with our arguments; returns false if there is nothing to test.  The caller must not be able to pass
 * a rule set's definition directly, because a definition names the roles that its rules run as.
 */
static bool
try_pack(FunctionCallInfo fcinfo, Datum *tried)
{
	Oid			types[] = {TEXTOID, TEXTOID, JSONBOID, TEXTOID, TEXTOID, INTERVALOID};
	Datum		args[VOLUME_ARGUMENTS];
	char		nulls[VOLUME_ARGUMENTS];
	bool		found;

	for (int i = 0; i < VOLUME_ARGUMENTS; i++)
	{
		args[i] = PG_GETARG_DATUM(i);
		nulls[i] = PG_ARGISNULL(i) ? 'n' : ' ';
	}
	SPI_connect();
	if (SPI_execute_with_args("SELECT * FROM risk_alert_internal._try_pack($1, $2, $3, $4, $5, $6)",
							  VOLUME_ARGUMENTS, types, args, nulls, false, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not try the pack");
	found = SPI_processed > 0;
	for (int i = 0; found && i < TRIED_COLUMNS; i++)
	{
		Form_pg_attribute att = TupleDescAttr(SPI_tuptable->tupdesc, i);
		bool		isnull;
		Datum		value = SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, i + 1,
										  &isnull);

		if (isnull)
			elog(ERROR, "the trial of a pack has returned a null");
		tried[i] = SPI_datumTransfer(value, att->attbyval, att->attlen);
	}
	SPI_finish();
	return found;
}

/* Convert an array of texts into a list of C strings */
static List *
column_names(Datum array)
{
	ArrayIterator iterator = array_create_iterator(DatumGetArrayTypeP(array), 0, NULL);
	List	   *names = NIL;
	Datum		name;
	bool		isnull;

	while (array_iterate(iterator, &name, &isnull))
		names = lappend(names, TextDatumGetCString(name));
	return names;
}

static void
count_event(const RaRow *row, const RaScore *score, void *arg)
{
	Volume	   *volume = arg;
	const RaRuleSet *rs = volume->test.history.rs;

	for (int f = 0; f < score->nfired + score->nshadow; f++)
	{
		const RaRule *fired = ra_score_fired(rs, score, f);

		/* a changed rule's former condition is the next element of rs->rules, and is counted as that rule */
		int			rule = (int) (fired - rs->rules) - (fired->former ? 1 : 0);

		volume->fired[rule]++;
		if (!joins_alert(volume, rule, row))
			volume->alerts[rule]++;
	}
}

/* Would the event be added to an earlier alert of the rule?  If not, remember the one it raises. */
static bool
joins_alert(Volume *volume, int rule, const RaRow *row)
{
	const RaRuleSet *rs = volume->test.history.rs;
	const RaColumns *candidates[] = {rs->rules[rule].entity, rs->entity};

	for (int i = 0; i < lengthof(candidates); i++)
	{
		RaEntityId	id;
		AlertKey	key;
		Alert	   *alert;
		bool		found;

		if (candidates[i] == NULL)
			continue;
		id = ra_entity_id(&rs->fs, candidates[i], row);
		if (!id.present)
			continue;
		memset(&key, 0, sizeof(key));
		key.rule = rule;
		key.columns = candidates[i];
		key.entity = id.hash;
		alert = hash_search(volume->latest, &key, HASH_ENTER, &found);
		if (found && row->time < alert->until)
			return true;
		alert->until = DatumGetTimestamp(DirectFunctionCall2(timestamp_pl_interval,
															 TimestampGetDatum(row->time),
															 PointerGetDatum(&rs->suppress)));
		return false;
	}
	return false;
}
