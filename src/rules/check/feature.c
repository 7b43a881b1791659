/*
 * feature.c
 *	  Checks the definition of a feature, and returns the form in which it is stored.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "access/relation.h"
#include "catalog/pg_type.h"
#include "funcapi.h"
#include "nodes/makefuncs.h"
#include "nodes/nodeFuncs.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"

#include "base/extension.h"
#include "features/compute/last.h"
#include "rules/check/checks.h"
#include "rules/check/entity.h"
#include "rules/check/feature_type.h"
#include "rules/check/hops.h"
#include "rules/load/load.h"

/* Arguments and result columns of _check_feature() */
enum
{
	ARG_STREAM, ARG_ENTITY, ARG_LOOKUP, ARG_AGGREGATE, ARG_FILTER, ARG_WITHIN, ARG_SEARCH_PATH,
	ARG_OWNER, ARG_SOURCE, ARG_LAST, ARGUMENTS
};

enum
{
	OUT_ENTITY, OUT_LOOKUP, OUT_FUNCTION, OUT_VALUE, OUT_FILTER, OUT_RESULT_TYPE, OUT_ENTITY_SQL,
	OUT_LOOKUP_SQL, OUT_COLUMNS
};

typedef struct Feature
{
	const RaNames *event;		/* the names of the feature's own stream, which the lookup uses */
	RaNames		window;			/* the names of the stream whose rows are aggregated, which all other parts use */
	List	   *entity;			/* the parsed parts of the entity; "lookup" has those of the lookup */
	List	   *lookup;
	Oid			owner;
	int			last;			/* number of latest rows that the feature aggregates; 0 for no such limit */
	bool		has_source;
	Datum		values[OUT_COLUMNS];
	bool		nulls[OUT_COLUMNS];
} Feature;

PG_FUNCTION_INFO_V1(ra_check_feature);

static void check_entity(Feature *feature, const char *entity_text, const char *lookup_text);
static void check_aggregate(Feature *feature, const char *aggregate, const char *filter_text);
static void check_function(const Feature *feature, RaAggregateFunction function, double offset);
static void check_hops(Feature *feature, Node *value);
static Datum labels(const RaNames *names, List *parts);
static void set_text(Feature *feature, int column, const char *text);


/*
 * risk_alert_internal._check_feature(stream_id int, entity text, lookup text, aggregate text,
 * filter text, within interval, search_path text, owner oid, source_id int, last int)
 */
Datum
ra_check_feature(PG_FUNCTION_ARGS)
{
	Feature		feature = {0};
	const RaStreamRow *source = NULL;
	RaChecking	check;
	TupleDesc	desc;
	int64		span;
	int32		span_months;

	ra_check_version();
	for (int i = 0; i < ARG_SOURCE; i++)
	{
		if (PG_ARGISNULL(i) && i != ARG_LOOKUP && i != ARG_FILTER)
			ereport(ERROR,
					(errcode(ERRCODE_NULL_VALUE_NOT_ALLOWED),
					 errmsg("argument %d of risk_alert_internal._check_feature must not be NULL",
							i + 1)));
	}
	if (get_call_result_type(fcinfo, NULL, &desc) != TYPEFUNC_COMPOSITE ||
		desc->natts != OUT_COLUMNS || PG_NARGS() != ARGUMENTS)
		elog(ERROR, "risk_alert_internal._check_feature does not fit the library");
	feature.owner = PG_GETARG_OID(ARG_OWNER);
	feature.has_source = !PG_ARGISNULL(ARG_SOURCE);
	feature.last = PG_ARGISNULL(ARG_LAST) ? 0 : PG_GETARG_INT32(ARG_LAST);
	if (!PG_ARGISNULL(ARG_LAST) && (feature.last < 1 || feature.last > RA_MAX_LAST))
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("last must be between 1 and %d", RA_MAX_LAST),
				 errdetail("It is %d.", feature.last)));
	ra_check_within(PG_GETARG_INTERVAL_P(ARG_WITHIN), &span, &span_months);

	ra_check_begin(&check, PG_GETARG_INT32(ARG_STREAM),
				   text_to_cstring(PG_GETARG_TEXT_PP(ARG_SEARCH_PATH)), feature.owner);
	feature.event = &check.names;
	feature.window = check.names;
	if (feature.has_source)
	{
		source = ra_read_stream(PG_GETARG_INT32(ARG_SOURCE), NULL);
		if (source == NULL)
			ereport(ERROR,
					(errcode(ERRCODE_UNDEFINED_OBJECT),
					 errmsg("the source of the feature no longer exists")));
		ra_names_load(source, NIL, &feature.window);
	}
	check_entity(&feature, text_to_cstring(PG_GETARG_TEXT_PP(ARG_ENTITY)),
				 PG_ARGISNULL(ARG_LOOKUP) ? NULL : text_to_cstring(PG_GETARG_TEXT_PP(ARG_LOOKUP)));
	feature.window.with_event = feature.last > 0 && !feature.has_source;
	check_aggregate(&feature, text_to_cstring(PG_GETARG_TEXT_PP(ARG_AGGREGATE)),
					PG_ARGISNULL(ARG_FILTER) ? NULL : text_to_cstring(PG_GETARG_TEXT_PP(ARG_FILTER)));
	if (source != NULL)
	{
		/* any feature reveals the number and times of the source's rows, so require the right to read their time */
		AttrNumber	time_attno = ra_column_by_name(feature.window.rel, source->event_time);

		if (time_attno != 0)
			ra_check_column_rights(feature.window.rel, time_attno, feature.owner);
		relation_close(feature.window.rel, NoLock);
	}
	ra_check_end(&check);
	PG_RETURN_DATUM(HeapTupleGetDatum(heap_form_tuple(BlessTupleDesc(desc), feature.values,
													  feature.nulls)));
}

static void
check_entity(Feature *feature, const char *entity_text, const char *lookup_text)
{
	List	   *entity = ra_entity_parse(&feature->window, entity_text, "entity", feature->owner);
	List	   *lookup = ra_entity_parse(feature->event, lookup_text ? lookup_text : entity_text,
										 "lookup", feature->owner);
	ListCell   *lc;

	foreach(lc, list_concat_copy(entity,
								 ra_entity_check(&feature->window, entity, feature->event, lookup)))
		ra_check_executable(lfirst(lc), entity_text);
	feature->entity = entity;
	feature->lookup = lookup;
	feature->values[OUT_ENTITY] = labels(&feature->window, entity);
	feature->values[OUT_LOOKUP] = labels(feature->event, lookup);
	set_text(feature, OUT_ENTITY_SQL, ra_entity_canonical(&feature->window, entity, feature->owner));
	set_text(feature, OUT_LOOKUP_SQL, ra_entity_canonical(feature->event, lookup, feature->owner));
}

static void
check_aggregate(Feature *feature, const char *aggregate, const char *filter_text)
{
	const RaNames *names = &feature->window;
	RaAggregateFunction function;
	RaValueClass value_class;
	double		fraction;
	RaHopsLimits limits;
	Node	   *value;
	Node	   *filter;
	Oid			result_type;

	ra_expr_parse_aggregate(names, aggregate, feature->owner, &function, &fraction, &limits, &value,
							&filter);
	check_function(feature, function, fraction);
	if (function == RA_AGG_HOPS)
		check_hops(feature, value);
	ra_aggregate_types(function, value != NULL ? getBaseType(exprType(value)) : InvalidOid,
					   &value_class, &result_type);
	ra_check_feature_type(feature->owner, result_type, RelationGetRelid(names->rel));
	feature->values[OUT_RESULT_TYPE] = ObjectIdGetDatum(result_type);
	set_text(feature, OUT_FUNCTION, function == RA_AGG_HOPS ? ra_hops_write(limits) :
			 ra_aggregate_write(function, fraction));
	if (value != NULL)
		ra_check_executable(value, aggregate);
	set_text(feature, OUT_VALUE,
			 value != NULL ? ra_expr_canonical(names, value, RA_EXPR_VALUE, feature->owner) : NULL);

	/* refuse FILTER, which by SQL's rules would apply only after the last events have been chosen */
	if (filter != NULL && feature->last > 0)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("the aggregate of a feature with \"last\" has no FILTER clause"),
				 errhint("To take the last events that meet a condition, pass it as filter. To count "
						 "those of the last events that meet it, write sum((condition)::int).")));
	if (filter != NULL)
		ra_check_executable(filter, aggregate);
	if (filter_text != NULL)
	{
		Node	   *argument = ra_expr_parse(names, filter_text, RA_EXPR_FILTER, feature->owner);

		ra_check_executable(argument, filter_text);
		filter = filter == NULL ? argument : (Node *) make_andclause(list_make2(filter, argument));
	}
	if (function == RA_AGG_FIRST_SEEN && filter != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("first_seen() has no filter"),
				 errhint("Use first(x), within up to 10 years.")));
	set_text(feature, OUT_FILTER,
			 filter != NULL ? ra_expr_canonical(names, filter, RA_EXPR_FILTER, feature->owner) : NULL);
}

/* Refuse an aggregate that conflicts with the feature's source or "last", or that needs "last" and lacks it */
static void
check_function(const Feature *feature, RaAggregateFunction function, double offset)
{
	const char *name = ra_aggregates[function].sql;
	bool		compares = ra_aggregates[function].look == RA_READ_SAME;

	if (compares && feature->has_source)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("a feature with a source cannot have %s", name),
				 errhint("Add the value to entity and lookup, and use count(*).")));
	if ((compares || function == RA_AGG_FIRST_SEEN) && feature->last > 0)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("a feature with \"last\" cannot have %s", name),
				 compares ? errhint("Write sum((x = event.x)::int).") : errhint("Use first(x).")));
	if (function == RA_AGG_ARRAY && feature->last == 0)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("array_agg needs a limit on the number of events"),
				 errhint("Add last => 100, or another number up to %d.", RA_MAX_LAST)));
	if (function == RA_AGG_LAG && feature->last > 0 && offset > feature->last)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("lag goes back further than the last %d events", feature->last),
				 errhint("Write last => %d.", (int) offset)));
}

/* Check the columns of hops(), and let its filter read the event, but no features */
static void
check_hops(Feature *feature, Node *value)
{
	AttrNumber	next;
	AttrNumber	target;

	if (feature->has_source || feature->last > 0)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("a feature with %s cannot have hops",
						feature->has_source ? "a source" : "\"last\""),
				 errhint("Leave out %s.", feature->has_source ? "source" : "last")));
	ra_hops_check_columns(&feature->window, feature->entity, feature->lookup, value, &next,
						  &target);
	feature->window.with_event = true;
	feature->window.nfeatures = 0;
}

static Datum
labels(const RaNames *names, List *parts)
{
	ArrayBuildState *array = initArrayResult(NAMEOID, CurrentMemoryContext, false);
	ListCell   *lc;

	foreach(lc, parts)
		(void) accumArrayResult(array,
								DirectFunctionCall1(namein,
													CStringGetDatum(ra_entity_label(names, lfirst(lc)))),
								false, NAMEOID, CurrentMemoryContext);
	return makeArrayResult(array, CurrentMemoryContext);
}

static void
set_text(Feature *feature, int column, const char *text)
{
	feature->nulls[column] = text == NULL;
	if (text != NULL)
		feature->values[column] = CStringGetTextDatum(text);
}
