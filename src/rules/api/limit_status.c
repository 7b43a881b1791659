/*
 * limit_status.c
 *	  limit_status() and limit_left(): how much an entity can still spend under a limit.
 *
 * The entity's rows are read from the table, since the cached window may lack the payment that the
 * caller has just made.  A payment must also fit into the windows of the rows that are dated later,
 * so the amount left is the smallest remainder of any window that would include the payment.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "access/xact.h"
#include "catalog/pg_constraint.h"
#include "catalog/pg_type.h"
#include "executor/tuptable.h"
#include "funcapi.h"
#include "miscadmin.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/datum.h"
#include "utils/fmgrprotos.h"
#include "utils/lsyscache.h"
#include "utils/numeric.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"

#include "base/compat.h"
#include "features/compute/look.h"
#include "features/define/calendar.h"
#include "features/define/computed.h"
#include "features/define/effect.h"
#include "features/define/placement.h"
#include "features/eval/identity.h"
#include "features/load/entity_filter.h"
#include "features/load/table_rows.h"
#include "rules/api/assess.h"
#include "rules/api/event.h"
#include "rules/load/rules/condition.h"
#include "rules/newrow/session_windows.h"
#include "rules/party/actions.h"

/* The columns of limit_status() */
enum
{
	OUT_MAXIMUM, OUT_USED, OUT_LEFT, OUT_FREES_AT, OUT_COLUMNS
};

/* A row that counts toward the limit */
typedef struct Counted
{
	int64		time;
	Datum		total;			/* running total up to and including this row, as a numeric */
} Counted;

/* The arguments and the result of compute_status() */
typedef struct Inquiry
{
	RaRuleSet  *rs;
	const RaRule *rule;
	RaFeature	feature;		/* the limit's feature, with the zone and anchor of "row" */
	bool		has_period;		/* false if the zone or anchor is null or invalid */
	const RaColumns *entity;
	RaRow		row;
	Datum	   *values;			/* values of the entity's parts; NULL if one of them is missing */
	int			part;			/* the part that compute_part() evaluates */
	char	   *printed;		/* its value as text, or NULL */
	bool		is_direct;		/* true if the caller gave "values" directly, not as columns of the row */
	bool		is_dated;		/* true if the caller gave an event time */
	List	   *counted;		/* Counted rows in time order, from the start of the current window */
	Datum		result[OUT_COLUMNS];
	bool		nulls[OUT_COLUMNS];
} Inquiry;

PG_FUNCTION_INFO_V1(ra_limit_left);
PG_FUNCTION_INFO_V1(ra_limit_status);
PG_FUNCTION_INFO_V1(ra_limit_part);

static void compute_part(RaReading *reading, void *arg);
static Inquiry inquire(FunctionCallInfo fcinfo);
static const RaRule *find_limit(const RaRuleSet *rs, const char *name);
static Jsonb *as_gate_stores(const RaFeatureSet *fs, Jsonb *event);
static bool has_field(Jsonb *event, const char *name);
static bool read_parts(Inquiry *inquiry, Jsonb *event);
static char *find_part(const Inquiry *inquiry, Jsonb *event, int part);
static void compute_status(RaReading *reading, void *arg);
static Datum find_override(const Inquiry *inquiry);
static void link_row(Inquiry *inquiry, const Bitmapset *needed, Snapshot snapshot);
static void read_counted(Inquiry *inquiry, Snapshot snapshot, MemoryContext cxt);
static int	count_until(const Inquiry *inquiry, int64 time);
static Datum used_at(const Inquiry *inquiry, int64 time);
static Datum left_at(const Inquiry *inquiry, int64 time);
static Datum to_numeric(Datum value, Oid type);

/* risk_alert.limit_left(stream text, name text, entity jsonb) */
Datum
ra_limit_left(PG_FUNCTION_ARGS)
{
	PG_RETURN_DATUM(inquire(fcinfo).result[OUT_LEFT]);
}

/* risk_alert.limit_status(), with the same arguments */
Datum
ra_limit_status(PG_FUNCTION_ARGS)
{
	Inquiry		inquiry = inquire(fcinfo);
	TupleDesc	desc;
	ListCell   *lc;

	/* frees_at is the first time at which a row leaves the window and the amount left grows */
	inquiry.nulls[OUT_FREES_AT] = true;
	foreach(lc, inquiry.counted)
	{
		int64		time = ra_leaving_time(&inquiry.feature, NULL, ((Counted *) lfirst(lc))->time);

		CHECK_FOR_INTERRUPTS();
		if (time == DT_NOEND)
			break;
		if (inquiry.rs->fs.time_type == DATEOID)
			time += (USECS_PER_DAY - time % USECS_PER_DAY) % USECS_PER_DAY;
		if (DatumGetBool(DirectFunctionCall2(numeric_le, left_at(&inquiry, time), inquiry.result[OUT_LEFT])))
			continue;
		inquiry.result[OUT_FREES_AT] =
			TimestampTzGetDatum(ra_calendar_instant(&inquiry.feature, time));
		inquiry.nulls[OUT_FREES_AT] = false;
		break;
	}
	(void) get_call_result_type(fcinfo, NULL, &desc);
	PG_RETURN_DATUM(HeapTupleGetDatum(heap_form_tuple(BlessTupleDesc(desc), inquiry.result, inquiry.nulls)));
}

/* risk_alert_internal._limit_part(stream text, name text, event jsonb, part text) */
Datum
ra_limit_part(PG_FUNCTION_ARGS)
{
	char	   *stream = text_to_cstring(PG_GETARG_TEXT_PP(0));
	Jsonb	   *event = PG_GETARG_JSONB_P(2);
	char	   *part = text_to_cstring(PG_GETARG_TEXT_PP(3));
	Inquiry		inquiry = {ra_assess_ruleset_locked(ra_assess_stream(stream, event), RA_COMPLETE,
													stream)};
	RaFeatureSet *fs = &inquiry.rs->fs;
	int			sqlstate;

	inquiry.rule = find_limit(inquiry.rs, text_to_cstring(PG_GETARG_TEXT_PP(1)));
	inquiry.entity = &fs->entities[fs->lookups[inquiry.rule->limit.feature->lookup].entity].columns;
	ra_event_row(fs, as_gate_stores(fs, event), &inquiry.row);
	for (; inquiry.part < inquiry.entity->n; inquiry.part++)
	{
		if (strncmp(inquiry.entity->names[inquiry.part], part, NAMEDATALEN - 1) == 0 &&
			ra_assess_step(inquiry.rs, compute_part, &inquiry, &sqlstate) == NULL &&
			inquiry.printed != NULL)
			PG_RETURN_TEXT_P(cstring_to_text(inquiry.printed));
	}
	PG_RETURN_NULL();
}

/* Evaluate one part of the entity for the row; a callback of ra_assess_step() */
static void
compute_part(RaReading *reading, void *arg)
{
	Inquiry    *inquiry = arg;
	RaFeatureSet *fs = &inquiry->rs->fs;
	Datum		value;
	bool		isnull;
	Oid			output;
	bool		varlena;
	int			level;

	reading->snapshot = RegisterSnapshotOnOwner(GetLatestSnapshot(), reading->owner);
	ra_reading_try(reading);
	ra_row_identify(fs, &inquiry->row);
	value = ra_row_value(fs, &inquiry->row, inquiry->entity->attnos[inquiry->part], &isnull);
	getTypeOutputInfo(inquiry->entity->types[inquiry->part], &output, &varlena);
	level = ra_settings_enter();
	inquiry->printed = isnull ? NULL : OidOutputFunctionCall(output, value);
	ra_settings_leave(level);
}

/* Compute all columns of limit_status() except frees_at, or raise an error */
static Inquiry
inquire(FunctionCallInfo fcinfo)
{
	char	   *stream = text_to_cstring(PG_GETARG_TEXT_PP(0));
	char	   *name = text_to_cstring(PG_GETARG_TEXT_PP(1));
	Jsonb	   *event = PG_GETARG_JSONB_P(2);
	Inquiry		inquiry = {ra_assess_ruleset_locked(ra_assess_stream(stream, event), RA_COMPLETE,
													stream)};
	RaFeatureSet *fs = &inquiry.rs->fs;
	const RaEntity *entity;
	int			sqlstate;
	char	   *failure;

	inquiry.rule = find_limit(inquiry.rs, name);
	entity = &fs->entities[fs->lookups[inquiry.rule->limit.feature->lookup].entity];
	inquiry.entity = &entity->columns;
	event = as_gate_stores(fs, event);
	ra_event_row(fs, event, &inquiry.row);
	inquiry.is_dated = has_field(event, get_attname(fs->relid, fs->time_attno, false));
	inquiry.is_direct = entity->columns.computed && read_parts(&inquiry, event);
	failure = ra_assess_step(inquiry.rs, compute_status, &inquiry, &sqlstate);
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
	if (inquiry.values == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_NULL_VALUE_NOT_ALLOWED),
				 errmsg("the entity of limit \"%s\" is missing or null", name),
				 errdetail("The limit is for each %s.", entity->label),
				 errhint("Pass its columns as the fields of a JSON object.")));
	inquiry.result[OUT_USED] = used_at(&inquiry, inquiry.row.time);
	inquiry.result[OUT_LEFT] = left_at(&inquiry, inquiry.row.time);
	return inquiry;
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

/* For a gate, trim the event's texts and make empty ones null, as screen/gates/payment.c does */
static Jsonb *
as_gate_stores(const RaFeatureSet *fs, Jsonb *event)
{
	JsonbIterator *it = JsonbIteratorInit(&event->root);
	JsonbParseState *json = NULL;
	JsonbIteratorToken token;
	JsonbValue	value;

	if (!JB_ROOT_IS_OBJECT(event) ||
		!OidIsValid(get_relation_constraint_oid(fs->relid, "risk_alert_gate", true)))
		return event;
	while ((token = JsonbIteratorNext(&it, &value, true)) != WJB_END_OBJECT)
	{
		if (token == WJB_VALUE && value.type == jbvString)
		{
			text	   *given = cstring_to_text_with_len(value.val.string.val,
														 value.val.string.len);

			value.val.string.val = TextDatumGetCString(
				DirectFunctionCall2(btrim, PointerGetDatum(given), CStringGetTextDatum(" \t\r\n")));
			value.val.string.len = strlen(value.val.string.val);
			value.type = value.val.string.len > 0 ? jbvString : jbvNull;
		}
		ra_jsonb_push(&json, token, token == WJB_BEGIN_OBJECT ? NULL : &value);
	}
	return JsonbValueToJsonb(ra_jsonb_push(&json, WJB_END_OBJECT, NULL));
}

static bool
has_field(Jsonb *event, const char *name)
{
	return DatumGetBool(DirectFunctionCall2(jsonb_exists, JsonbPGetDatum(event),
											CStringGetTextDatum(name)));
}

/* Set inquiry->values if the object has a field for each part of the entity */
static bool
read_parts(Inquiry *inquiry, Jsonb *event)
{
	const RaColumns *entity = inquiry->entity;
	Datum	   *values = palloc(Max(entity->n, 1) * sizeof(Datum));

	for (int i = 0; i < entity->n; i++)
	{
		char	   *text = find_part(inquiry, event, i);
		Oid			input;
		Oid			parameter;

		if (text == NULL)
			return false;
		getTypeInputInfo(entity->types[i], &input, &parameter);
		values[i] = OidInputFunctionCall(input, text, parameter, -1);
	}
	inquiry->values = values;
	return entity->computed;
}

/*
 * Return the text of the event's field for a part of the entity, or NULL.  For the part a.owner, that is the field
 * "a.owner", or else "owner" unless the stream's table has a column of that name.
 */
static char *
find_part(const Inquiry *inquiry, Jsonb *event, int part)
{
	const char *name = inquiry->entity->names[part];
	const char *column = strchr(name, '.');
	bool		isnull;
	Datum		value = jsonb_get_element(event, &(Datum) {CStringGetTextDatum(name)}, 1, &isnull, true);

	if (isnull && column != NULL && get_attnum(inquiry->rs->fs.relid, column + 1) == InvalidAttrNumber)
		value = jsonb_get_element(event, &(Datum) {CStringGetTextDatum(column + 1)}, 1, &isnull, true);
	return isnull ? NULL : TextDatumGetCString(value);
}

/* Find the limit's maximum and the rows that count toward it; a callback of ra_assess_step() */
static void
compute_status(RaReading *reading, void *arg)
{
	Inquiry    *inquiry = arg;
	RaFeatureSet *fs = &inquiry->rs->fs;
	RaRow	   *row = &inquiry->row;
	RaIdentity	caller;
	Datum		maximum;
	Datum		override;
	Bitmapset  *needed;

	reading->snapshot = RegisterSnapshotOnOwner(GetLatestSnapshot(), reading->owner);
	ra_reading_try(reading);
	ra_row_identify(fs, row);

	/* the event time defaults to the start of the transaction, but later rows must count too */
	if (row->time == GetCurrentTransactionStartTimestamp())
		row->time = GetCurrentTimestamp();
	if (!inquiry->is_direct || !row->timed)
		inquiry->values = row->timed ? ra_lookup_values(fs, inquiry->entity, row) : NULL;
	if (inquiry->values == NULL)
		return;
	ra_placement_begin(fs, RA_FOR_ANY_ROW);
	inquiry->feature = *inquiry->rule->limit.feature;
	needed = ra_column_reads(fs, bms_copy(inquiry->rule->limit.maximum_columns),
							 inquiry->feature.calendar.zone);
	needed = ra_column_reads(fs, needed, inquiry->feature.calendar.anchor);
	if (inquiry->is_direct && needed != NULL)
		link_row(inquiry, needed, reading->snapshot);
	inquiry->has_period = ra_calendar_bind(&inquiry->feature, row);
	if (inquiry->feature.on_dates && !inquiry->is_dated &&
		row->time / USECS_PER_DAY == GetCurrentTransactionStartTimestamp() / USECS_PER_DAY)
		row->time = ra_calendar_event_time(&inquiry->feature, row, GetCurrentTimestamp());
	ra_row_store(fs, row);
	ra_become(inquiry->rule->owner, &caller);
	maximum = ra_condition_value(inquiry->rs, inquiry->rule->limit.maximum, &inquiry->nulls[OUT_MAXIMUM]);
	ra_unbecome(&caller);
	if ((override = find_override(inquiry)) != (Datum) 0)
	{
		maximum = override;
		inquiry->nulls[OUT_MAXIMUM] = false;
	}
	if (!inquiry->nulls[OUT_MAXIMUM])
		inquiry->result[OUT_MAXIMUM] = datumCopy(maximum, false, -1);
	if (!inquiry->feature.per_payment)
		read_counted(inquiry, reading->snapshot, CurrentMemoryContext);
}

/* Return the maximum that override_limit() has given the entity, or 0 */
static Datum
find_override(const Inquiry *inquiry)
{
	const RaColumns *entity = inquiry->entity;
	RaPartyValue *parts = palloc(Max(entity->n, 1) * sizeof(RaPartyValue));

	for (int i = 0; i < entity->n; i++)
		parts[i] = (RaPartyValue) {inquiry->values[i], getBaseType(entity->types[i]), entity->collations[i]};
	if (entity->n == 0)
		parts[0] = (RaPartyValue) {CStringGetTextDatum(""), TEXTOID};
	return ra_limit_override(inquiry->rs->fs.name, inquiry->rule->expr.name, Max(entity->n, 1),
							 parts);
}

/*
 * Set the row's join column to a value from which the references lead to the requested entity.  This is needed if the
 * limit's maximum, zone or anchor reads those references, and so "needed" has that column.
 */
static void
link_row(Inquiry *inquiry, const Bitmapset *needed, Snapshot snapshot)
{
	RaFeatureSet *fs = &inquiry->rs->fs;
	const RaEntity *entity = &fs->entities[fs->lookups[inquiry->rule->limit.feature->lookup].entity];
	const RaEntityFilter *filter = ra_entity_filter(fs, entity, 1, &(RaRebuild) {inquiry->values}, snapshot, 0);
	ArrayType  *keys = filter->link != 0 ? DatumGetArrayTypeP(filter->link_values) : NULL;
	ArrayIterator each;
	int			i;

	if (keys == NULL || !bms_is_member(filter->link, needed))
		return;
	i = ra_captured_index(fs, filter->link);
	each = array_create_iterator(keys, 0, NULL);
	while (ARR_ELEMTYPE(keys) == getBaseType(get_atttype(fs->relid, filter->link)) &&
		   array_iterate(each, &inquiry->row.values[i], &inquiry->row.nulls[i]))
	{
		if (ra_entity_filter_find(filter, fs, entity, &inquiry->row) == 0)
			return;
	}
	ereport(ERROR,
			(errcode(ERRCODE_NO_DATA_FOUND),
			 errmsg("its maximum depends on column \"%s\", and no value of that leads to this entity",
					get_attname(fs->relid, filter->link, false))));
}

/* Read the entity's rows that count toward the limit into inquiry->counted, which is allocated in cxt */
static void
read_counted(Inquiry *inquiry, Snapshot snapshot, MemoryContext cxt)
{
	RaFeatureSet *fs = &inquiry->rs->fs;
	const RaFeature *feature = &inquiry->feature;
	int			e = fs->lookups[feature->lookup].entity;
	RaMeasure  *measure = ra_feature_measure(fs, feature);
	RaRebuild	wanted = {inquiry->values, ra_feature_lower(feature, NULL, inquiry->row.time)};
	Datum		total = NumericGetDatum(int64_to_numeric(0));
	RaTableRows *rows = ra_table_rows_open(fs, e, 1, &wanted, PG_INT64_MAX - 1, snapshot);
	const RaRow *row;
	int			number;

	while ((row = ra_table_rows_next(rows, &number)) != NULL)
	{
		MemoryContext reader;
		Counted    *counted;
		Datum		value;
		bool		isnull;

		ResetExprContext(fs->econtext);
		ra_row_store(fs, row);

		/* a row that matches "since" resets the total; ignoring later resets can only understate the amount left */
		if (feature->since >= 0 && row->time <= inquiry->row.time &&
			ra_measure_evaluate(fs, &fs->entities[e].measures[feature->since], &value, &isnull))
		{
			inquiry->counted = NIL;
			total = NumericGetDatum(int64_to_numeric(0));
			continue;
		}
		if (!row->timed || !ra_measure_evaluate(fs, measure, &value, &isnull))
			continue;
		value = feature->written == RA_AGG_SUM ? to_numeric(value, measure->type) :
			NumericGetDatum(int64_to_numeric(1));
		reader = MemoryContextSwitchTo(cxt);
		total = DirectFunctionCall2(numeric_add, total, value);
		counted = palloc(sizeof(Counted));
		*counted = (Counted) {row->time, total};
		inquiry->counted = lappend(inquiry->counted, counted);
		MemoryContextSwitchTo(reader);
	}
	ra_table_rows_close(rows);
}

/* Return the number of counted rows with an event time up to and including "time" */
static int
count_until(const Inquiry *inquiry, int64 time)
{
	int			low = 0;
	int			high = list_length(inquiry->counted);

	while (low < high)
	{
		int			middle = low + (high - low) / 2;

		if (((Counted *) list_nth(inquiry->counted, middle))->time <= time)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

/* Return the sum of the window that ends at this time */
static Datum
used_at(const Inquiry *inquiry, int64 time)
{
	int			ends[] = {count_until(inquiry, time),
	count_until(inquiry, ra_feature_lower(&inquiry->feature, NULL, time))};
	Datum		totals[2];

	for (int i = 0; i < 2; i++)
		totals[i] = ends[i] > 0 ? ((Counted *) list_nth(inquiry->counted, ends[i] - 1))->total :
			NumericGetDatum(int64_to_numeric(0));
	return DirectFunctionCall2(numeric_sub, totals[0], totals[1]);
}

/* Return the largest payment that the limit allows at this time, or zero if it denies all */
static Datum
left_at(const Inquiry *inquiry, int64 time)
{
	Datum		zero = NumericGetDatum(int64_to_numeric(0));
	Datum		used = used_at(inquiry, time);

	if (inquiry->nulls[OUT_MAXIMUM] || !inquiry->has_period)
		return zero;
	for (int i = count_until(inquiry, time); i < list_length(inquiry->counted); i++)
	{
		int64		later = ((Counted *) list_nth(inquiry->counted, i))->time;

		if (ra_feature_lower(&inquiry->feature, NULL, later) >= time)
			break;
		used = DirectFunctionCall2(numeric_larger, used, used_at(inquiry, later));
	}
	return DirectFunctionCall2(numeric_larger, DirectFunctionCall2(numeric_sub, inquiry->result[OUT_MAXIMUM], used),
							   zero);
}

/* Convert a number of any type to numeric */
static Datum
to_numeric(Datum value, Oid type)
{
	Oid			output;
	bool		varlena;

	if (type == NUMERICOID)
		return value;
	getTypeOutputInfo(type, &output, &varlena);
	return DirectFunctionCall3(numeric_in, CStringGetDatum(OidOutputFunctionCall(output, value)),
							   ObjectIdGetDatum(InvalidOid), Int32GetDatum(-1));
}
