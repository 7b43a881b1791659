/*
 * check_feature.c
 *	  check_feature(): compares a feature's cached values with values computed from the table.
 */
#include "postgres.h"

#include "access/xact.h"
#include "common/hashfn.h"
#include "funcapi.h"
#include "miscadmin.h"
#include "utils/builtins.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"
#include "utils/tuplestore.h"

#include "capture/stream.h"
#include "features/compute/cache_check.h"
#include "features/define/placement.h"
#include "features/eval/identity.h"
#include "features/load/latest.h"
#include "rules/api/assess.h"
#include "runtime/shmem.h"

/* Rows to scan per requested entity; a few entities may account for most rows */
#define ROWS_FOR_ENTITY	100

/* An entity whose window keeps changing is skipped after this many tries */
#define TRIES			5

#define DRAIN_SECONDS	60

#define SH_PREFIX		entities
#define SH_ELEMENT_TYPE	SeenEntity
#define SH_KEY_TYPE		uint64
#define SH_KEY			hash
#define SH_HASH_KEY(tb, key) ((uint32) (key))
#define SH_EQUAL(tb, a, b) ((a) == (b))
#define SH_SCOPE		static inline
#define SH_DECLARE
#define SH_DEFINE
typedef struct SeenEntity
{
	uint64		hash;
	char		status;
} SeenEntity;
#include "lib/simplehash.h"

PG_FUNCTION_INFO_V1(ra_check_feature_fn);

extern Datum ra_drain(PG_FUNCTION_ARGS);	/* shmem.c */

static int	find_feature(const RaRuleSet *rs, const char *name);
static RaCheckResult compare_feature(RaRuleSet *rs, RaRow *row, int feature, RaCheck *check);
static void emit_row(RaRuleSet *rs, const RaRow *row, const RaCheck *check, ReturnSetInfo *result);


/*
 * check_feature(stream text, feature text, sample int, all_compared bool): return a row for each difference or, with
 * all_compared, for each compared entity (entity text, event_key text, event_time timestamptz, value text, expected
 * text)
 */
Datum
ra_check_feature_fn(PG_FUNCTION_ARGS)
{
	char	   *name = text_to_cstring(PG_GETARG_TEXT_PP(0));
	int			sample = PG_GETARG_INT32(2);
	int32		stream_id = ra_stream_by_name(name);
	MemoryContext cxt = AllocSetContextCreate(CurrentMemoryContext, "risk_alert check",
											  ALLOCSET_DEFAULT_SIZES);
	MemoryContext old;
	RaRuleSet  *rs;
	int			feature;
	int			lookup;
	RaLatestRows *latest;
	Snapshot	snapshot;
	entities_hash *seen;
	RaRow		row;
	RaCheck		check;
	char	   *error = NULL;
	int			compared = 0;
	int			differing = 0;

	if (stream_id == 0)
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_OBJECT),
				 errmsg("stream \"%s\" does not exist", name),
				 errhint("The view risk_alert.streams lists the streams.")));
	if (sample < 1)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("sample must be at least 1"),
				 errdetail("It is %d.", sample)));
	if (TransactionIdIsValid(GetTopTransactionIdIfAny()))
		ereport(ERROR,
				(errcode(ERRCODE_ACTIVE_SQL_TRANSACTION),
				 errmsg("features can't be checked in a transaction that has changed something"),
				 errdetail("The windows have what was committed."),
				 errhint("Call check_feature() after COMMIT.")));
	InitMaterializedSRF(fcinfo, 0);
	rs = ra_assess_ruleset_locked(stream_id, RA_COMPLETE, name);
	feature = find_feature(rs, text_to_cstring(PG_GETARG_TEXT_PP(1)));
	lookup = rs->fs.features[feature].lookup;

	snapshot = RegisterSnapshot(GetLatestSnapshot());
	latest = ra_latest_begin(&rs->fs, snapshot);
	seen = entities_create(CurrentMemoryContext, Min(sample, 1000), NULL);
	old = MemoryContextSwitchTo(cxt);
	for (int64 left = (int64) sample * ROWS_FOR_ENTITY; left > 0 && compared < sample; left--)
	{
		RaEntityId	id;
		bool		found;
		RaCheckResult result;

		MemoryContextReset(cxt);
		if (!ra_latest_next(latest, &row))
			break;
		id = ra_entity_id(&rs->fs, &rs->fs.lookups[lookup].columns, &row);
		if (!id.present || entities_lookup(seen, id.hash.h[0]) != NULL)
			continue;
		result = compare_feature(rs, &row, feature, &check);

		/* the window may not reach back to this late row; try the entity's other rows */
		if (result == RA_CHECK_IMPOSSIBLE && check.error == NULL)
			continue;
		(void) entities_insert(seen, id.hash.h[0], &found);
		if (result == RA_CHECK_IMPOSSIBLE)
		{
			if (error == NULL)
				error = MemoryContextStrdup(old, check.error);
			continue;
		}
		compared++;
		differing += result == RA_CHECK_DIFFERS;
		if (result == RA_CHECK_DIFFERS || PG_GETARG_BOOL(3))
			emit_row(rs, &row, &check, (ReturnSetInfo *) fcinfo->resultinfo);
	}
	MemoryContextSwitchTo(old);
	ra_latest_end(latest);
	UnregisterSnapshot(snapshot);

	if (compared == 0 && error != NULL)
		ereport(WARNING, (errmsg("no entity could be compared: %s", error)));
	else if (ra_is_spread(&rs->fs))
		ereport(compared == 0 ? WARNING : NOTICE,
				(errmsg_plural("%d entity compared on this node, %d differing",
							   "%d entities compared on this node, %d differing",
							   compared, compared, differing),
				 errdetail("A node has windows only for the rows that it stores and has scored."),
				 errhint("Call check_feature() on each node that has rows of the stream.")));
	else
		ereport(NOTICE,
				(errmsg_plural("%d entity compared, %d differing", "%d entities compared, %d differing",
							   compared, compared, differing),
				 compared == 0 ? errdetail("None of the latest ones has a window in memory.") : 0));
	return (Datum) 0;
}

static int
find_feature(const RaRuleSet *rs, const char *name)
{
	for (int f = 0; f < rs->fs.nfeatures; f++)
	{
		const RaFeature *feature = &rs->fs.features[f];
		const RaEntity *entity = &rs->fs.entities[rs->fs.lookups[feature->lookup].entity];

		if (strcmp(feature->name, name) != 0)
			continue;
		if (entity->counts != RA_COUNTS_STORED)
			ereport(ERROR,
					(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
					 errmsg("feature \"%s\" counts rows that are not in the table", name),
					 errdetail("It counts those that screening has refused.")));
		if (feature->function == RA_AGG_ROWS || entity->hops != NULL || entity->columns.computed ||
			entity->references != 0)
			ereport(ERROR,
					(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
					 errmsg("feature \"%s\" cannot be checked this way", name),
					 entity->hops != NULL ?
					 errdetail("hops() reads the table each time, and has no windows to compare.") :
					 errdetail("It has a source or \"last\", or its windows depend on an expression "
							   "as entity or on a reference."),
					 errhint("SELECT risk_alert.feature_sql(%s, %s) -- and compare with risk_assess()",
							 quote_literal_cstr(rs->fs.name), quote_literal_cstr(name))));
		if (entity->shared)
			ereport(ERROR,
					(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
					 errmsg("feature \"%s\" cannot be checked this way", name),
					 errdetail("Its entity is shared: the windows have rows of several nodes."),
					 errhint("Compare an alert's features with those of backtest_events(), which "
							 "reads the tables of all nodes.")));
		return f;
	}
	ereport(ERROR,
			(errcode(ERRCODE_UNDEFINED_OBJECT),
			 errmsg("feature \"%s\" of stream \"%s\" does not exist", name, rs->fs.name),
			 errhint("The view risk_alert.features lists the features.")));
}

/*
 * Compare the feature for one row.  On a difference, wait for the worker to catch up and check that
 * the difference remains.
 */
static RaCheckResult
compare_feature(RaRuleSet *rs, RaRow *row, int feature, RaCheck *check)
{
	Interval	timeout = {.time = DRAIN_SECONDS * USECS_PER_SEC};

	for (int i = 0; i < TRIES; i++)
	{
		RaCheckResult result = ra_check_event(&rs->fs, row, rs->fs.features[feature].lookup, feature,
											  check);

		if (result != RA_CHECK_DIFFERS)
			return result;
		if (!DatumGetBool(DirectFunctionCall1(ra_drain, IntervalPGetDatum(&timeout))))
			ereport(ERROR,
					(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
					 errmsg("features can't be checked while the worker is behind"),
					 errhint("SELECT * FROM risk_alert.check_setup()")));
		if (ra_check_stands(check))
			return RA_CHECK_DIFFERS;
	}
	check->error = "its window is changed again and again";
	return RA_CHECK_IMPOSSIBLE;
}

static void
emit_row(RaRuleSet *rs, const RaRow *row, const RaCheck *check, ReturnSetInfo *result)
{
	int			level = ra_settings_enter();
	const char *texts[] = {
		ra_entity_text(rs, rs->fs.features[check->feature].lookup, row), ra_key_text(&rs->fs, row),
		NULL, check->value, check->expected
	};
	Datum		values[lengthof(texts)] = {0};
	bool		nulls[lengthof(texts)];

	for (int i = 0; i < lengthof(texts); i++)
	{
		nulls[i] = texts[i] == NULL;
		if (!nulls[i])
			values[i] = CStringGetTextDatum(texts[i]);
	}
	values[2] = TimestampTzGetDatum(row->time);
	nulls[2] = false;
	tuplestore_putvalues(result->setResult, result->setDesc, values, nulls);
	ra_settings_leave(level);
}
