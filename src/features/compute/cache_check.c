/*
 * cache_check.c
 *	  Verifies cached windows against the table.
 *
 * Windows are updated incrementally, so a wrong one would go unnoticed: rows may have been changed
 * while triggers were disabled, or our code may have a bug.  So a feature is computed again
 * independently: the entity's rows are read from the table, and aggregated by plain SQL that is
 * generated from the feature's definition.
 *
 * Both values must describe the same moment, although other sessions keep writing:
 *	1. The window is copied, with the number of its latest change.
 *	2. Then a snapshot is taken.  The worker applies only committed events, so the snapshot sees
 *	   everything that is in the copy.
 *	3. If the values differ, the snapshot may see rows that the worker has not reached yet.  So the
 *	   caller waits until the worker has processed everything that the snapshot sees.  If the
 *	   window's change number is still the same, none of that affected the window, and the copy was
 *	   complete.
 *
 * The rows are read as the table's owner, as for windows (table_rows.c).  The query runs as the
 * feature's owner, and refers to no table, only to these rows.
 */
#include "postgres.h"

#include <math.h>

#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "executor/tuptable.h"
#include "miscadmin.h"
#include "utils/builtins.h"
#include "utils/datum.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/queryenvironment.h"
#include "utils/snapmgr.h"
#include "utils/tuplestore.h"
#include "utils/typcache.h"

#include "features/compute/cache_check.h"
#include "features/compute/look.h"
#include "features/define/owner.h"
#include "features/eval/trial.h"
#include "features/load/table_rows.h"
#include "features/table/equality.h"

/* Private data of given_window(): the window to return, and whether it was too short */
typedef struct Making
{
	RaWindow   *window;
	bool		incomplete;
} Making;

/* An event's features as computed from the window, indexed by feature */
typedef struct Values
{
	Datum	   *values;
	bool	   *nulls;
} Values;

/* The tuplestores that the checking queries read, under the names below */
typedef struct Rows
{
	Tuplestorestate *entity;	/* risk_alert_rows */
	Tuplestorestate *event;		/* risk_alert_event */
} Rows;

static RaCheckResult check(RaFeatureSet *fs, RaRow *row, int lookup, int only, RaCheck *result);
static bool compute_features(RaFeatureSet *fs, const RaRow *row, int lookup, RaEntityHash hash,
							 RaWindow *window, Snapshot snapshot, Values *values);
static RaWindow *given_window(RaFeatureSet *fs, const RaWindowAccess *look, int lookup,
							  int64 needed);
static void provide_rows(RaFeatureSet *fs, const RaRow *row, int lookup, Snapshot snapshot,
						 Rows *rows);
static void register_rows(const char *name, TupleDesc desc, Tuplestorestate *rows);
static RaCheckResult compare_feature(RaFeatureSet *fs, int f, Datum value, bool isnull,
									 MemoryContext cxt, RaCheck *result);
static char *text_of(const RaFeature *feature, Datum value, MemoryContext cxt);
static bool is_same(const RaFeature *feature, Datum value, Datum expected, double tolerance);


RaCheckResult
ra_check_event(RaFeatureSet *fs, RaRow *row, int lookup, int feature, RaCheck *check_result)
{
	RaCheckResult result = RA_CHECK_IMPOSSIBLE;
	void		(*failure_hook) (const RaFeatureSet *, RaExpression *, const RaFailure *) =
		ra_failure_hook;
	int			level = ra_settings_enter();
	RaTrial		trial;

	check_result->error = NULL;
	ra_trial_begin(&trial);
	PG_TRY();
	{
		/* an error during a check must not be recorded as a failed evaluation of an event */
		ra_failure_hook = NULL;
		result = check(fs, row, lookup, feature, check_result);
		ra_trial_end(&trial);
	}
	PG_CATCH();
	{
		ra_failure_hook = failure_hook;
		check_result->error = ra_trial_dismiss(&trial);
		result = RA_CHECK_IMPOSSIBLE;
	}
	PG_END_TRY();
	ra_failure_hook = failure_hook;
	ra_settings_leave(level);
	return result;
}

bool
ra_check_stands(const RaCheck *check)
{
	return ra_cache_unchanged(check->instance, check->hash, check->change);
}

static RaCheckResult
check(RaFeatureSet *fs, RaRow *row, int lookup, int only, RaCheck *result)
{
	const RaColumns *columns = &fs->lookups[lookup].columns;
	const RaEntity *entity = &fs->entities[fs->lookups[lookup].entity];
	MemoryContext cxt = CurrentMemoryContext;
	RaEntityId	id = ra_entity_id(fs, columns, row);
	RaEntityId	stored_id;
	RaWindow   *window;
	Snapshot	snapshot;
	Values		with = {0};		/* the features including the event itself */
	Values		without = {0};
	Rows		rows;
	RaCheckResult overall = RA_CHECK_IMPOSSIBLE;

	if (entity->counts != RA_COUNTS_STORED || !id.present || entity->columns.computed ||
		entity->references != 0)
		return RA_CHECK_IMPOSSIBLE;
	result->instance = ra_cache_find_instance(entity->layout_hash);
	result->hash = id.hash;
	window = ra_cache_copy(result->instance, id.hash, &result->change);
	if (window == NULL)
		return RA_CHECK_IMPOSSIBLE;

	/* take the snapshot after copying the window, so that it sees everything in the copy */
	snapshot = RegisterSnapshot(GetLatestSnapshot());
	PushActiveSnapshot(snapshot);
	if (ra_reread_row(fs, row, snapshot) && row->timed)
	{
		stored_id = ra_entity_id(fs, columns, row);
		if (stored_id.present && memcmp(&stored_id.hash, &id.hash, sizeof(id.hash)) == 0 &&
			(window->past == 0 || row->time > window->complete_from) &&
			compute_features(fs, row, lookup, id.hash, window, snapshot, &with))
		{
			(void) ra_window_remove(window, &entity->spec, row->time, row->key);
			(void) compute_features(fs, row, lookup, id.hash, window, snapshot, &without);

			SPI_connect();
			provide_rows(fs, row, lookup, snapshot, &rows);
			for (int f = 0; f < fs->nfeatures && overall != RA_CHECK_DIFFERS; f++)
			{
				const RaFeature *feature = &fs->features[f];
				const Values *values = feature->include_current && feature->function != RA_AGG_LAG &&
					feature->function != RA_AGG_IS_NEW ? &with : &without;
				RaCheckResult one;

				if (feature->lookup != lookup || (only >= 0 && f != only))
					continue;
				one = compare_feature(fs, f, values->values[f], values->nulls[f], cxt, result);
				if (one != RA_CHECK_IMPOSSIBLE)
					overall = one;
			}
			tuplestore_end(rows.entity);
			tuplestore_end(rows.event);
			SPI_finish();
		}
	}
	PopActiveSnapshot();
	UnregisterSnapshot(snapshot);
	return overall;
}

/*
 * Compute a lookup's features from the given window.  Returns false if the window does not reach
 * back far enough.  The event is not passed as a member of the window, because its value would then
 * be taken from the row instead of the window.
 */
static bool
compute_features(RaFeatureSet *fs, const RaRow *row, int lookup, RaEntityHash hash,
				 RaWindow *window, Snapshot snapshot, Values *values)
{
	static const RaWindowMethods methods = {.load = given_window};

	/* use a copy, since the window may be freed when the events of a bucket are merged into it */
	Making		making = {memcpy(palloc_extended(window->size, MCXT_ALLOC_HUGE), window,
								 window->size)};
	int			entity = fs->lookups[lookup].entity;
	RaValue    *measures = palloc(Max(fs->entities[entity].spec.nmeasures, 1) * sizeof(RaValue));
	RaEntityId *lookups = palloc0(fs->nlookups * sizeof(RaEntityId));
	RaWindowAccess event = {
		.methods = &methods,
		.arg = &making,
		.row = row,
		.lookups = lookups,
		.measures = palloc0(fs->nentities * sizeof(RaValue *)),
		.snapshot = snapshot
	};
	RaTrial		trial;

	lookups[lookup].present = true;
	lookups[lookup].hash = hash;
	ra_row_store(fs, row);

	/*
	 * Users' expressions are evaluated for the event, and with "last" for the window's rows.  One
	 * that fails rolls back the innermost trial, which must not be the one that holds the snapshot.
	 */
	ra_trial_begin(&trial);
	if (ra_measure_row(fs, &fs->entities[entity], measures))
		event.measures[entity] = measures;
	ra_features_compute(fs, &event, ra_feature_results(fs));
	ra_trial_end(&trial);
	values->values = palloc(fs->nfeatures * sizeof(Datum));
	values->nulls = palloc(fs->nfeatures * sizeof(bool));
	memcpy(values->values, fs->values->tts_values, fs->nfeatures * sizeof(Datum));
	memcpy(values->nulls, fs->values->tts_isnull, fs->nfeatures * sizeof(bool));
	return !making.incomplete;
}

/* Return the window that is being checked, and note if it is too short */
static RaWindow *
given_window(RaFeatureSet *fs, const RaWindowAccess *look, int lookup, int64 needed)
{
	Making	   *making = look->arg;

	making->incomplete = ra_past_from(making->window) > needed;
	return making->window;
}

/* Make the event, and the rows of the entity that it looks up, available to SPI queries */
static void
provide_rows(RaFeatureSet *fs, const RaRow *row, int lookup, Snapshot snapshot, Rows *rows)
{
	const RaColumns *given = &fs->lookups[lookup].columns;
	const RaEntity *entity = &fs->entities[fs->lookups[lookup].entity];
	int			n = entity->columns.n;
	Oid		   *types = palloc((n + 2) * sizeof(Oid));
	Datum	   *args = palloc((n + 2) * sizeof(Datum));
	const char *time = quote_identifier(get_attname(fs->relid, fs->time_attno, false));
	int64		since = row->time < PG_INT64_MIN + entity->max_span ? PG_INT64_MIN
		: row->time - entity->max_span;
	StringInfoData sql;
	SPIPlanPtr	plan;
	RaIdentity	caller;
	TupleDesc	desc;

	initStringInfo(&sql);
	appendStringInfoString(&sql, "SELECT ");
	ra_append_columns(&sql, fs);
	sql.data[strlen("SELECT ")] = ' ';	/* the first column's comma */
	appendStringInfoString(&sql, " FROM ");
	ra_append_table(&sql, fs);
	appendStringInfo(&sql, " WHERE t.%s > $%d AND t.%s <= $%d", time, n + 1, time, n + 2);
	for (int i = 0; i < n; i++)
	{
		bool		isnull;

		types[i] = getBaseType(entity->columns.types[i]);
		args[i] = ra_row_value(fs, row, given->attnos[i], &isnull);
		appendStringInfo(&sql, " AND t.%s %s $%d", quote_identifier(entity->columns.names[i]),
						 ra_equality_operator(entity->columns.types[i]), i + 1);
	}
	/* a window that keeps only the earliest events can be checked against the first few rows */
	if (entity->spec.earliest > 0)
		appendStringInfo(&sql, " ORDER BY t.%s LIMIT 10", time);
	types[n] = types[n + 1] = fs->time_type;
	args[n] = ra_time_datum(fs, since);
	args[n + 1] = ra_time_datum(fs, row->time);

	ra_owner_check(fs);
	ra_owner_become(ra_owner_of(fs->relid), &caller);
	plan = SPI_prepare(sql.data, n + 2, types);
	if (plan == NULL || SPI_execute_snapshot(plan, args, NULL, snapshot, InvalidSnapshot, true,
											 false, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not read events of stream \"%s\"", fs->name);
	ra_unbecome(&caller);

	desc = SPI_tuptable->tupdesc;
	rows->entity = tuplestore_begin_heap(false, false, work_mem);
	for (uint64 i = 0; i < SPI_processed; i++)
		tuplestore_puttuple(rows->entity, SPI_tuptable->vals[i]);
	register_rows("risk_alert_rows", desc, rows->entity);
	rows->event = tuplestore_begin_heap(false, false, work_mem);
	tuplestore_putvalues(rows->event, desc, row->values, row->nulls);
	register_rows("risk_alert_event", desc, rows->event);
}

static void
register_rows(const char *name, TupleDesc desc, Tuplestorestate *rows)
{
	EphemeralNamedRelation relation = palloc0(sizeof(EphemeralNamedRelationData));

	relation->md.name = pstrdup(name);
	relation->md.reliddesc = InvalidOid;
	relation->md.tupdesc = desc;
	relation->md.enrtype = ENR_NAMED_TUPLESTORE;
	relation->md.enrtuples = (double) tuplestore_tuple_count(rows);
	relation->reldata = rows;
	if (SPI_register_relation(relation) != SPI_OK_REL_REGISTER)
		elog(ERROR, "could not provide relation \"%s\"", name);
}

/* Compare the feature's value with what its query finds; texts are made in the given context */
static RaCheckResult
compare_feature(RaFeatureSet *fs, int f, Datum value, bool isnull, MemoryContext cxt,
				RaCheck *result)
{
	const RaFeature *feature = &fs->features[f];
	const RaEntity *entity = &fs->entities[fs->lookups[feature->lookup].entity];
	Oid			int4 = INT4OID;
	Datum		arg = Int32GetDatum(feature->feature_id);
	RaIdentity	caller;
	char	   *sql;
	bool		same;

	if (SPI_execute_with_args("SELECT risk_alert_internal._feature_check($1)", 1, &int4, &arg,
							  NULL, true, 1) != SPI_OK_SELECT || SPI_processed != 1)
		elog(ERROR, "could not read the definition of feature \"%s\"", feature->name);
	sql = SPI_getvalue(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1);
	if (sql == NULL)
		return RA_CHECK_IMPOSSIBLE;

	ra_become(entity->measures[feature->measure].owner, &caller);
	if (SPI_execute(sql, true, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not compute feature \"%s\"", feature->name);
	same = SPI_processed == 0 && isnull;
	result->feature = f;
	result->value = isnull ? NULL : text_of(feature, value, cxt);
	result->expected = NULL;
	for (uint64 i = 0; i < SPI_processed && !same; i++)
	{
		HeapTuple	tuple = SPI_tuptable->vals[i];
		TupleDesc	desc = SPI_tuptable->tupdesc;
		bool		expected_null;
		bool		no_tolerance;
		Datum		expected = SPI_getbinval(tuple, desc, 1, &expected_null);
		Datum		tolerance = SPI_getbinval(tuple, desc, 2, &no_tolerance);

		if (expected_null || isnull)
			same = expected_null && isnull;
		else
			same = is_same(feature, value, expected,
						   no_tolerance ? 0 : DatumGetFloat8(tolerance));
		result->expected = expected_null ? NULL : text_of(feature, expected, cxt);
	}
	ra_unbecome(&caller);
	return same ? RA_CHECK_SAME : RA_CHECK_DIFFERS;
}

static char *
text_of(const RaFeature *feature, Datum value, MemoryContext cxt)
{
	return MemoryContextStrdup(cxt, OidOutputFunctionCall(feature->result_output, value));
}

static bool
is_same(const RaFeature *feature, Datum value, Datum expected, double tolerance)
{
	Oid			type = getBaseType(feature->result_type);
	TypeCacheEntry *cache;

	if (datum_image_eq(value, expected, feature->result_typbyval, feature->result_typlen))
		return true;
	/* allow for rounding, unless the expected value is NaN, which no tolerance would match */
	if (type == FLOAT8OID && tolerance > 0 && !isnan(DatumGetFloat8(expected)))
		return fabs(DatumGetFloat8(value) - DatumGetFloat8(expected)) <= tolerance;

	/* the same number may have more than one representation */
	cache = lookup_type_cache(type, TYPECACHE_EQ_OPR_FINFO);
	return OidIsValid(cache->eq_opr_finfo.fn_oid) &&
		DatumGetBool(FunctionCall2Coll(&cache->eq_opr_finfo, get_typcollation(type), value,
									   expected));
}
