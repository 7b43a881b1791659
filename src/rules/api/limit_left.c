/*
 * limit_left.c
 *	  limit_left(): how much an entity can still spend under a limit.
 *
 * The window is read from the table, since the cached one may lack the payment that the caller has
 * just made.  Only the limit's own feature and maximum are computed.
 */
#include "postgres.h"

#include "access/xact.h"
#include "catalog/pg_type.h"
#include "executor/tuptable.h"
#include "utils/builtins.h"
#include "utils/datum.h"
#include "utils/fmgrprotos.h"
#include "utils/lsyscache.h"
#include "utils/numeric.h"
#include "utils/timestamp.h"

#include "features/define/effect.h"
#include "features/define/placement.h"
#include "features/eval/identity.h"
#include "rules/api/assess.h"
#include "rules/api/event.h"
#include "rules/load/condition.h"
#include "rules/newrow/session_windows.h"

/* Rows count that are dated up to this far ahead, since an application's clock may be fast */
#define CLOCK_SKEW (5 * USECS_PER_MINUTE)

/* The arguments and the result of compute_left() */
typedef struct Inquiry
{
	RaRuleSet  *rs;
	const RaRule *rule;
	RaRow		row;
	bool		has_entity;
	Datum		left;
} Inquiry;

PG_FUNCTION_INFO_V1(ra_limit_left);

static const RaRule *find_limit(const RaRuleSet *rs, const char *name);
static void compute_left(RaReading *reading, void *arg);
static Datum left_at_time(Inquiry *inquiry, RaReading *reading);
static Datum subtract(Datum from, Datum value, Oid type);

/* risk_alert.limit_left(stream text, name text, entity jsonb) */
Datum
ra_limit_left(PG_FUNCTION_ARGS)
{
	char	   *stream = text_to_cstring(PG_GETARG_TEXT_PP(0));
	char	   *name = text_to_cstring(PG_GETARG_TEXT_PP(1));
	Jsonb	   *event = PG_GETARG_JSONB_P(2);
	Inquiry		inquiry = {ra_assess_ruleset_locked(ra_assess_stream(stream, event), RA_COMPLETE,
													stream)};
	RaFeatureSet *fs = &inquiry.rs->fs;
	const RaFeature *feature;
	int			sqlstate;
	char	   *failure;

	inquiry.rule = find_limit(inquiry.rs, name);
	feature = inquiry.rule->limit.feature;
	ra_event_row(fs, event, &inquiry.row);
	failure = ra_assess_step(inquiry.rs, compute_left, &inquiry, &sqlstate);
	if (failure == NULL && ra_missing_nodes(fs) != NULL)
	{
		failure = psprintf("No answer came from %s.", ra_missing_nodes(fs));
		sqlstate = ERRCODE_CONNECTION_FAILURE;
	}
	if (failure != NULL)
		ereport(ERROR,
				(errcode(sqlstate),
				 errmsg("could not compute what is left of limit \"%s\"", name),
				 errdetail("%s", failure),
				 errhint("SELECT * FROM risk_alert.check_setup()")));
	if (!inquiry.has_entity)
		ereport(ERROR,
				(errcode(ERRCODE_NULL_VALUE_NOT_ALLOWED),
				 errmsg("the entity of limit \"%s\" is missing or null", name),
				 errdetail("The limit is for each %s.",
						   fs->entities[fs->lookups[feature->lookup].entity].label),
				 errhint("Pass its columns as the fields of a JSON object.")));
	PG_RETURN_DATUM(inquiry.left);
}

/* Return the active or shadow limit of this name, or raise an error if it cannot be evaluated */
static const RaRule *
find_limit(const RaRuleSet *rs, const char *name)
{
	for (const RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
	{
		if (!rule->is_limit || strcmp(rule->expr.name, name) != 0)
			continue;
		if (rule->condition == NULL || rule->limit.feature == NULL)
			ereport(ERROR,
					(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
					 errmsg("limit \"%s\" cannot be evaluated", name),
					 errhint("SELECT * FROM risk_alert.check_setup()")));
		return rule;
	}
	ereport(ERROR,
			(errcode(ERRCODE_UNDEFINED_OBJECT),
			 errmsg("stream \"%s\" has no active or shadow limit \"%s\"", rs->fs.name, name),
			 errhint("SELECT name, status FROM risk_alert.limits WHERE stream = %s",
					 quote_literal_cstr(rs->fs.name))));
}

/* The step of ra_limit_left() */
static void
compute_left(RaReading *reading, void *arg)
{
	Inquiry    *inquiry = arg;
	RaFeatureSet *fs = &inquiry->rs->fs;
	RaRow	   *row = &inquiry->row;
	bool		is_now;

	ra_reading_try(reading);
	ra_row_identify(fs, row);

	/* the default is the start of the transaction, and rows may have come since */
	is_now = row->time == GetCurrentTransactionStartTimestamp();
	if (is_now)
		row->time = GetCurrentTimestamp();
	ra_row_store(fs, row);
	inquiry->has_entity = row->timed &&
		ra_entity_id(fs, &fs->lookups[inquiry->rule->limit.feature->lookup].columns, row).present;
	if (!inquiry->has_entity)
		return;
	inquiry->left = left_at_time(inquiry, reading);
	if (!is_now)
		return;
	row->time += CLOCK_SKEW;
	ra_row_store(fs, row);
	inquiry->left = DirectFunctionCall2(numeric_smaller, inquiry->left,
										left_at_time(inquiry, reading));
}

/* Return what is left at the row's time.  That is nothing if the maximum is NULL. */
static Datum
left_at_time(Inquiry *inquiry, RaReading *reading)
{
	RaFeatureSet *fs = &inquiry->rs->fs;
	const RaFeature *feature = inquiry->rule->limit.feature;
	RaMeasure  *measure = ra_feature_measure(fs, feature);
	int			f = (int) (feature - fs->features);
	Datum		zero = NumericGetDatum(int64_to_numeric(0));
	uint64		found = 0;
	RaIdentity	caller;
	Datum		own;
	Datum		left;
	bool		isnull;

	ra_placement_begin(fs, RA_FOR_ANY_ROW);
	ExecStoreAllNullTuple(fs->values);
	ra_session_lookup(inquiry->rs, &inquiry->row, &(RaQuestion) {.found = &found}, reading,
					  feature->lookup, 0);
	ra_become(inquiry->rule->owner, &caller);
	left = ra_condition_value(inquiry->rs, inquiry->rule->limit.maximum, &isnull);
	ra_unbecome(&caller);
	if (isnull)
		return zero;
	if (!fs->values->tts_isnull[f])
		left = subtract(left, fs->values->tts_values[f], feature->result_type);

	/* the feature includes the given row, which is no payment */
	if (ra_measure_evaluate(fs, measure, &own, &isnull))
		left = DirectFunctionCall2(numeric_sub, left, feature->written == RA_AGG_SUM ?
								   subtract(zero, own, measure->type) :
								   NumericGetDatum(int64_to_numeric(-1)));
	return datumCopy(DirectFunctionCall2(numeric_larger, left, zero), false, -1);
}

/* Subtract a number of any type from a numeric */
static Datum
subtract(Datum from, Datum value, Oid type)
{
	Oid			output;
	bool		varlena;

	getTypeOutputInfo(type, &output, &varlena);
	value = DirectFunctionCall3(numeric_in, CStringGetDatum(OidOutputFunctionCall(output, value)),
								ObjectIdGetDatum(InvalidOid), Int32GetDatum(-1));
	return DirectFunctionCall2(numeric_sub, from, value);
}
