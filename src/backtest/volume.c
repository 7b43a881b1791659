/*
 * volume.c
 *	  Counts the alerts that each rule would have raised if it were the only one.
 *
 * Events are deduplicated as in alerts/alert.c, on the assumption that no alert is resolved within
 * the stream's "suppress" interval.
 */
#include "postgres.h"

#include "funcapi.h"
#include "utils/builtins.h"
#include "utils/hsearch.h"
#include "utils/timestamp.h"
#include "utils/tuplestore.h"

#include "backtest/request.h"
#include "compat.h"

#define VOLUME_COLUMNS 3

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
	int64		until;			/* later events raise another one */
} Alert;

typedef struct Volume
{
	RaBacktest	test;
	HTAB	   *latest;			/* of Alerts */
	int64	   *fired;			/* parallel to rs->rules */
	int64	   *alerts;			/* likewise */
} Volume;

PG_FUNCTION_INFO_V1(ra_alert_volume);

static void count_event(const RaRow *row, const RaScore *score, void *arg);
static bool joins_alert(Volume *volume, int rule, const RaRow *row);


/*
 * risk_alert_internal._alert_volume(stream text, from_time timestamptz, to_time timestamptz),
 * which returns (rule, fired, alerts)
 */
Datum
ra_alert_volume(PG_FUNCTION_ARGS)
{
	Volume		volume = {0};
	RaBacktest *test = &volume.test;
	HASHCTL		table = {.keysize = sizeof(AlertKey), .entrysize = sizeof(Alert)};
	const RaRuleSet *rs;

	InitMaterializedSRF(fcinfo, 0);
	ra_backtest_begin(test, fcinfo, ra_backtest_stream(fcinfo), 1);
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
		tuplestore_putvalues(test->result->setResult, test->result->setDesc, values, nulls);
	}
	PG_RETURN_NULL();
}

static void
count_event(const RaRow *row, const RaScore *score, void *arg)
{
	Volume	   *volume = arg;
	const RaRuleSet *rs = volume->test.history.rs;

	for (int f = 0; f < score->nfired + score->nshadow; f++)
	{
		const RaRule *fired = ra_score_fired(rs, score, f);

		/* a former condition follows its rule, and counts for it */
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
