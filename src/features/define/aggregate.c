/*
 * aggregate.c
 *	  The aggregate functions of features, described by one table.
 *
 * A result has the same type, value and text as that of the SQL aggregate of the same name.
 * Windows sum numbers as scaled integers (value / 10^scale), so sums are exact, and core/decimal.c
 * divides them the way numeric does.  Values too large for that fall back to the slower numeric
 * functions.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "common/shortest_dec.h"
#include "utils/builtins.h"
#include "utils/date.h"
#include "utils/datum.h"
#include "utils/float.h"
#include "utils/fmgrprotos.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/numeric.h"
#include "utils/timestamp.h"
#include "utils/typcache.h"

#include "base/compat.h"
#include "core/decimal.h"
#include "features/cache/cache.h"
#include "features/cache/growing.h"
#include "features/define/aggregate.h"
#include "features/define/feature.h"
#include "features/define/mode.h"

static Datum count_value(const RaMeasure *measure, const RaFeatureResult *result);
static Datum distinct_value(const RaMeasure *measure, const RaFeatureResult *result);
static Datum new_value(const RaMeasure *measure, const RaFeatureResult *result);
static Datum sum_value(const RaMeasure *measure, const RaFeatureResult *result);
static Datum avg_value(const RaMeasure *measure, const RaFeatureResult *result);
static Datum stddev_value(const RaMeasure *measure, const RaFeatureResult *result);
static Datum variance_value(const RaMeasure *measure, const RaFeatureResult *result);
static Datum min_value(const RaMeasure *measure, const RaFeatureResult *result);
static Datum max_value(const RaMeasure *measure, const RaFeatureResult *result);
static Datum any_value(const RaMeasure *measure, const RaFeatureResult *result);
static Datum all_value(const RaMeasure *measure, const RaFeatureResult *result);
static Datum continuous_value(const RaMeasure *measure, const RaFeatureResult *result);
static Datum discrete_value(const RaMeasure *measure, const RaFeatureResult *result);
static Datum mode_value(const RaMeasure *measure, const RaFeatureResult *result);
static Datum found_value(const RaMeasure *measure, const RaFeatureResult *result);
static Datum count_exact(const RaMeasure *measure, RaExactState *state);
static Datum distinct_exact(const RaMeasure *measure, RaExactState *state);
static Datum new_exact(const RaMeasure *measure, RaExactState *state);
static Datum sum_exact(const RaMeasure *measure, RaExactState *state);
static Datum avg_exact(const RaMeasure *measure, RaExactState *state);
static Datum stddev_exact(const RaMeasure *measure, RaExactState *state);
static Datum variance_exact(const RaMeasure *measure, RaExactState *state);
static Datum any_exact(const RaMeasure *measure, RaExactState *state);
static Datum all_exact(const RaMeasure *measure, RaExactState *state);
static Datum continuous_exact(const RaMeasure *measure, RaExactState *state);
static Datum discrete_exact(const RaMeasure *measure, RaExactState *state);
static Datum mode_exact(const RaMeasure *measure, RaExactState *state);
static Datum found_exact(const RaMeasure *measure, RaExactState *state);

/* The table of aggregates; RaAggregateKind describes the fields of an entry */
const RaAggregateKind ra_aggregates[] = {
	[RA_AGG_COUNT] = {
		"count", "count", NULL,
		RA_TAKES_EVENTS, RA_READ_SUMMARY, RA_WANT_COUNT, RA_RESULT_COUNT, 0,
		count_value, count_exact
	},
	[RA_AGG_COUNT_DISTINCT] = {
		"count_distinct", "count(DISTINCT ...)", NULL,
		RA_TAKES_HASHABLE, RA_READ_DISTINCT, 0, RA_RESULT_COUNT, 0,
		distinct_value, distinct_exact
	},
	[RA_AGG_COUNT_SAME] = {
		"count_same", "count_same", NULL,
		RA_TAKES_HASHABLE, RA_READ_SAME, 0, RA_RESULT_COUNT, 0,
		distinct_value, count_exact
	},
	[RA_AGG_IS_NEW] = {
		"is_new", "is_new", NULL,
		RA_TAKES_HASHABLE, RA_READ_SAME, 0, RA_RESULT_BOOLEAN, 1,
		new_value, new_exact
	},
	[RA_AGG_SUM] = {
		"sum", "sum", NULL,
		RA_TAKES_NUMBERS, RA_READ_SUMMARY, RA_WANT_SUM, RA_RESULT_SUM, 1,
		sum_value, sum_exact
	},
	[RA_AGG_AVG] = {
		"avg", "avg", NULL,
		RA_TAKES_NUMBERS, RA_READ_SUMMARY, RA_WANT_SUM, RA_RESULT_QUOTIENT, 1,
		avg_value, avg_exact
	},
	[RA_AGG_STDDEV] = {
		"stddev", "stddev", "stddev_samp",
		RA_TAKES_NUMBERS, RA_READ_SUMMARY, RA_WANT_SUM | RA_WANT_SUMSQ, RA_RESULT_QUOTIENT, 2,
		stddev_value, stddev_exact
	},
	[RA_AGG_VARIANCE] = {
		"variance", "variance", "var_samp",
		RA_TAKES_NUMBERS, RA_READ_SUMMARY, RA_WANT_SUM | RA_WANT_SUMSQ, RA_RESULT_QUOTIENT, 2,
		variance_value, variance_exact
	},
	[RA_AGG_MIN] = {
		"min", "min", NULL,
		RA_TAKES_ORDERED, RA_READ_SUMMARY, RA_WANT_MIN, RA_RESULT_ARGUMENT, 1,
		min_value, found_exact
	},
	[RA_AGG_MAX] = {
		"max", "max", NULL,
		RA_TAKES_ORDERED, RA_READ_SUMMARY, RA_WANT_MAX, RA_RESULT_ARGUMENT, 1,
		max_value, found_exact
	},
	[RA_AGG_BOOL_OR] = {
		"bool_or", "bool_or", NULL,
		RA_TAKES_BOOLEANS, RA_READ_SUMMARY, RA_WANT_SUM, RA_RESULT_ARGUMENT, 1,
		any_value, any_exact
	},
	[RA_AGG_BOOL_AND] = {
		"bool_and", "bool_and", "every",
		RA_TAKES_BOOLEANS, RA_READ_SUMMARY, RA_WANT_SUM, RA_RESULT_ARGUMENT, 1,
		all_value, all_exact
	},
	[RA_AGG_PERCENTILE_CONT] = {
		"percentile_cont", "percentile_cont", NULL,
		RA_TAKES_NUMBERS, RA_READ_PERCENTILE, RA_WANT_ORDER, RA_RESULT_DOUBLE, 1,
		continuous_value, continuous_exact
	},
	[RA_AGG_PERCENTILE_DISC] = {
		"percentile_disc", "percentile_disc", NULL,
		RA_TAKES_ORDERED, RA_READ_PERCENTILE, RA_WANT_ORDER, RA_RESULT_ARGUMENT, 1,
		discrete_value, discrete_exact
	},
	[RA_AGG_MODE] = {
		"mode", "mode", NULL,
		RA_TAKES_SORTABLE, RA_READ_VALUES, 0, RA_RESULT_ARGUMENT, 1,
		mode_value, mode_exact
	},
	[RA_AGG_FIRST_SEEN] = {
		"first_seen", "first_seen", NULL,
		RA_TAKES_ANY, RA_READ_FIRST, 0, RA_RESULT_ARGUMENT, 1,
		found_value, found_exact
	},
	[RA_AGG_LAG] = {
		"lag", "lag", NULL,
		RA_TAKES_ANY, RA_READ_LAST, 0, RA_RESULT_ARGUMENT, 1,
		found_value, found_exact
	},
	[RA_AGG_ARRAY] = {
		"array_agg", "array_agg", NULL,
		RA_TAKES_ANY, RA_READ_ROWS, 0, RA_RESULT_ARRAY, 1,
		NULL, NULL
	},
	[RA_AGG_HOPS] = {
		"hops", "hops", NULL,
		RA_TAKES_EVENTS, RA_READ_ROWS, 0, RA_RESULT_INTEGER, 1,
		NULL, NULL
	},
	[RA_AGG_ROWS] = {
		"", "", NULL,
		RA_TAKES_ANY, RA_READ_ROWS, 0, RA_RESULT_ARGUMENT, 0,
		NULL, NULL
	},
	[RA_AGG_FIRST] = {
		"first", "first", NULL,
		RA_TAKES_ANY, RA_READ_FIRST, 0, RA_RESULT_ARGUMENT, 1,
		found_value, found_exact
	}
};

StaticAssertDecl(lengthof(ra_aggregates) == RA_AGG_FIRST + 1,
				 "each aggregate has its line in the table");

/* Layout of RaExactState.doubles */
static const RaWindowSpec doubles_spec = {
	.nmeasures = 1,
	.measures = {{.kind = RA_MEASURE_FLOAT, .always = true}}
};

static RaValueClass number_class(Oid type);
static void keep_double(RaExactState *state, const RaValue *value);
static void exact_sum(RaAggregateFunction function, const RaMeasure *measure, RaExactState *state,
					  Datum value);
static int	exact_compare(const RaMeasure *measure, Datum a, Datum b);
static Datum deviation_value(const RaMeasure *measure, const RaAggregate *a, bool root);
static Datum deviation_exact(const RaExactState *state, bool root);
static Datum numeric_deviation(Datum n, Datum sum, Datum sumsq, bool root);
static Datum number_datum(const RaMeasure *measure, ra_int128 value, int scale, int dscale);
static double as_double(const RaMeasure *measure, const RaValue *value);
static double datum_double(const RaMeasure *measure, Datum value);
static Datum make_numeric(ra_int128 value, int scale, int dscale);
static Datum datum_of(const void *data, Size len);
static Datum special_numeric(const char *text);

/*
 * Names and types
 */

bool
ra_aggregate_by_name(const char *name, RaAggregateFunction *function)
{
	for (int i = 0; i < lengthof(ra_aggregates); i++)
	{
		if (strcmp(name, ra_aggregates[i].name) == 0 ||
			(ra_aggregates[i].alias != NULL && strcmp(name, ra_aggregates[i].alias) == 0))
		{
			*function = (RaAggregateFunction) i;
			return true;
		}
	}
	return false;
}

bool
ra_aggregate_read(const char *stored, RaAggregateFunction *function, double *fraction)
{
	const char *rest = strchr(stored, '(');

	*fraction = strcmp(stored, "lag") == 0 ? 1 : 0;
	if (strncmp(stored, "lag_", 4) == 0)
	{
		*fraction = pg_strtoint32(stored + 4);
		stored = "lag";
	}
	if (ra_hops_read(stored, NULL))
		stored = "hops";
	if (rest == NULL)
		return ra_aggregate_by_name(stored, function);
	if (strcmp(stored, "mode()") == 0)
		return ra_aggregate_by_name("mode", function);
	*fraction = DatumGetFloat8(DirectFunctionCall1(float8in, CStringGetDatum(
								pnstrdup(rest + 1, strcspn(rest + 1, ")")))));
	return ra_aggregate_by_name(pnstrdup(stored, rest - stored), function) &&
		ra_aggregates[*function].look == RA_READ_PERCENTILE;
}

char *
ra_aggregate_write(RaAggregateFunction function, double fraction)
{
	const RaAggregateKind *kind = &ra_aggregates[function];

	if (function == RA_AGG_MODE)
		return pstrdup("mode()");
	if (function == RA_AGG_LAG && fraction > 1)
		return psprintf("lag_%d", (int) fraction);
	if (kind->look != RA_READ_PERCENTILE)
		return pstrdup(kind->name);
	return psprintf("%s(%s)", kind->name, double_to_shortest_decimal(fraction));
}

char *
ra_aggregate_text(const char *stored, const char *value)
{
	if (strcmp(stored, ra_aggregates[RA_AGG_COUNT_DISTINCT].name) == 0)
		return psprintf("count(DISTINCT %s)", value);
	if (strncmp(stored, "lag_", 4) == 0)
		return psprintf("lag(%s, %s)", value, stored + 4);
	if (strchr(stored, '(') != NULL)
		return psprintf("%s WITHIN GROUP (ORDER BY %s)", stored, value);
	return psprintf("%s(%s)", stored, value);
}

void
ra_aggregate_types(RaAggregateFunction function, Oid type,
				   RaValueClass *value_class, Oid *result_type)
{
	const RaAggregateKind *kind = &ra_aggregates[function];
	const char *hint = NULL;
	TypeCacheEntry *typcache;

	*value_class = RA_CLASS_NONE;
	*result_type = InvalidOid;
	switch (kind->argument)
	{
		case RA_TAKES_EVENTS:
			break;
		case RA_TAKES_HASHABLE:
			*value_class = RA_CLASS_HASH;
			typcache = lookup_type_cache(type, TYPECACHE_HASH_EXTENDED_PROC);
			if (!OidIsValid(typcache->hash_extended_proc))
				hint = "Convert the value to a type that can be hashed, such as text.";
			break;
		case RA_TAKES_ANY:
			if (get_typtype(type) == TYPTYPE_PSEUDO)
				hint = "Convert the value to a type that tables can have.";
			else if (function == RA_AGG_ARRAY && !OidIsValid(get_array_type(type)))
				hint = "Convert the value to a type that arrays can hold, such as text.";
			else
				*value_class = get_typbyval(type) ? RA_CLASS_WORD : RA_CLASS_BYTES;
			break;
		case RA_TAKES_BOOLEANS:
			if (type == BOOLOID)
				*value_class = RA_CLASS_BOOL;
			else
				hint = "It takes true and false: write a comparison.";
			break;
		case RA_TAKES_NUMBERS:
			*value_class = number_class(type);
			if (*value_class == RA_CLASS_NONE)
				hint = "It takes numbers: smallint, integer, bigint, numeric, real and "
					"double precision.";
			break;
		case RA_TAKES_ORDERED:
		case RA_TAKES_SORTABLE:
			if (type == DATEOID)
				*value_class = RA_CLASS_DATE;
			else if (type == TIMESTAMPOID || type == TIMESTAMPTZOID)
				*value_class = RA_CLASS_TIMESTAMP;
			else
				*value_class = number_class(type);
			if (*value_class != RA_CLASS_NONE)
				break;
			if (kind->argument == RA_TAKES_ORDERED)
				hint = "It takes numbers, dates and timestamps.";
			else if (!OidIsValid(lookup_type_cache(type, TYPECACHE_CMP_PROC)->cmp_proc))
				hint = "Convert the value to a type that can be sorted, such as text.";
			else
				*value_class = get_typbyval(type) ? RA_CLASS_WORD : RA_CLASS_BYTES;
			break;
	}
	if (hint != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_DATATYPE_MISMATCH),
				 errmsg("%s cannot aggregate values of type %s", kind->sql, format_type_be(type)),
				 errhint("%s", hint)));

	switch (kind->result)
	{
		case RA_RESULT_COUNT:
			*result_type = INT8OID;
			break;
		case RA_RESULT_INTEGER:
			*result_type = INT4OID;
			break;
		case RA_RESULT_DOUBLE:
			*result_type = FLOAT8OID;
			break;
		case RA_RESULT_BOOLEAN:
			*result_type = BOOLOID;
			break;
		case RA_RESULT_ARGUMENT:
			*result_type = *value_class == RA_CLASS_FLOAT8 ? FLOAT8OID : type;
			break;
		case RA_RESULT_ARRAY:
			*result_type = get_array_type(type);
			break;
		case RA_RESULT_SUM:
			*result_type = *value_class == RA_CLASS_FLOAT8 ? FLOAT8OID :
				type == INT2OID || type == INT4OID ? INT8OID : NUMERICOID;
			break;
		case RA_RESULT_QUOTIENT:
			*result_type = *value_class == RA_CLASS_FLOAT8 ? FLOAT8OID : NUMERICOID;
			break;
	}
}

static RaValueClass
number_class(Oid type)
{
	switch (type)
	{
		case INT2OID:
			return RA_CLASS_INT2;
		case INT4OID:
			return RA_CLASS_INT4;
		case INT8OID:
			return RA_CLASS_INT8;
		case NUMERICOID:
			return RA_CLASS_NUMERIC;
		case FLOAT4OID:			/* expressions are cast to double precision */
		case FLOAT8OID:
			return RA_CLASS_FLOAT8;
		default:				/* another type */
			return RA_CLASS_NONE;
	}
}

/*
 * Values from windows
 */

Datum
ra_aggregate_value(RaAggregateFunction function, const RaMeasure *measure,
				   const RaFeatureResult *result, bool *isnull)
{
	const RaAggregateKind *kind = &ra_aggregates[function];
	uint64		n = 0;

	switch (kind->look)
	{
		case RA_READ_SUMMARY:
			n = result->aggregate.n;
			break;
		case RA_READ_DISTINCT:
			n = result->distinct;
			break;
		case RA_READ_PERCENTILE:
			n = result->percentile.n;
			break;
		case RA_READ_SAME:
		case RA_READ_VALUES:
		case RA_READ_LAST:
		case RA_READ_FIRST:
			n = result->found;
			break;
		case RA_READ_ROWS:
			elog(ERROR, "the last events are aggregated elsewhere");
	}
	*isnull = n < (uint64) kind->least;
	return *isnull ? (Datum) 0 : kind->value(measure, result);
}

static Datum
count_value(const RaMeasure *measure, const RaFeatureResult *result)
{
	return Int64GetDatum((int64) result->aggregate.n);
}

static Datum
distinct_value(const RaMeasure *measure, const RaFeatureResult *result)
{
	return Int64GetDatum((int64) result->distinct);
}

static Datum
new_value(const RaMeasure *measure, const RaFeatureResult *result)
{
	return BoolGetDatum(result->distinct == 0);
}

static Datum
found_value(const RaMeasure *measure, const RaFeatureResult *result)
{
	if (measure->value_class == RA_CLASS_WORD)
		return (Datum) result->value.v.h;
	return datumCopy(PointerGetDatum(result->bytes), false, measure->typlen);
}

static Datum
sum_value(const RaMeasure *measure, const RaFeatureResult *result)
{
	const RaAggregate *a = &result->aggregate;

	if (measure->value_class == RA_CLASS_FLOAT8)
		return Float8GetDatum(a->fsum);
	if (measure->value_class == RA_CLASS_INT2 || measure->value_class == RA_CLASS_INT4)
		return Int64GetDatum((int64) a->sum);
	if (a->nan > 0 || (a->pinf > 0 && a->ninf > 0))
		return special_numeric("NaN");
	if (a->pinf > 0)
		return special_numeric("Infinity");
	if (a->ninf > 0)
		return special_numeric("-Infinity");
	return make_numeric(a->sum, a->scale, a->dscale);
}

static Datum
avg_value(const RaMeasure *measure, const RaFeatureResult *result)
{
	const RaAggregate *a = &result->aggregate;
	char		buf[RA_DECIMAL_MAX_BYTES];
	size_t		len;

	if (measure->value_class == RA_CLASS_FLOAT8)
		return Float8GetDatum((0.0 + a->fsum) / (double) a->n);	/* no -0, as in SQL */
	/* with NaN or infinite inputs, the average equals the sum */
	if (a->nan + a->pinf + a->ninf > 0)
		return sum_value(measure, result);
	if (ra_decimal_avg(a->sum, a->scale, a->dscale, a->n, buf, &len))
		return datum_of(buf, len);
	return DirectFunctionCall2(numeric_div, make_numeric(a->sum, a->scale, a->dscale),
							   NumericGetDatum(int64_to_numeric((int64) a->n)));
}

static Datum
stddev_value(const RaMeasure *measure, const RaFeatureResult *result)
{
	return deviation_value(measure, &result->aggregate, true);
}

static Datum
variance_value(const RaMeasure *measure, const RaFeatureResult *result)
{
	return deviation_value(measure, &result->aggregate, false);
}

/* Compute the sample variance, or the standard deviation if "root" */
static Datum
deviation_value(const RaMeasure *measure, const RaAggregate *a, bool root)
{
	char		buf[RA_DECIMAL_MAX_BYTES];
	size_t		len;
	Datum		n;
	Datum		squares;

	if (measure->value_class == RA_CLASS_FLOAT8)
	{
		double		variance = a->fsxx / (double) (a->n - 1);

		return Float8GetDatum(root ? sqrt(variance) : variance);
	}
	if (a->nan + a->pinf + a->ninf > 0)
		return special_numeric("NaN");
	if (ra_decimal_deviation(a->sum, a->sumsq, a->scale, a->dscale, a->n, root, buf, &len))
		return datum_of(buf, len);
	n = NumericGetDatum(int64_to_numeric((int64) a->n));

	/* the sum of squares may need all 128 bits, so its last digit is converted separately */
	squares = DirectFunctionCall2(numeric_add,
								  make_numeric(a->sumsq / 10, 2 * a->scale - 1, 2 * a->dscale),
								  make_numeric(a->sumsq % 10, 2 * a->scale, 2 * a->dscale));
	return numeric_deviation(n, make_numeric(a->sum, a->scale, a->dscale), squares, root);
}

/* The sum of booleans is the number of those that are true */
static Datum
any_value(const RaMeasure *measure, const RaFeatureResult *result)
{
	return BoolGetDatum(result->aggregate.sum > 0);
}

static Datum
all_value(const RaMeasure *measure, const RaFeatureResult *result)
{
	return BoolGetDatum(result->aggregate.sum == (ra_int128) result->aggregate.n);
}

/* NaN sorts above infinity, as in numeric */
static Datum
min_value(const RaMeasure *measure, const RaFeatureResult *result)
{
	const RaAggregate *a = &result->aggregate;

	if (measure->value_class == RA_CLASS_FLOAT8)
		return Float8GetDatum(a->fmin);
	if (a->ninf > 0)
		return special_numeric("-Infinity");
	if (a->n > a->nan + a->pinf)
		return number_datum(measure, a->min, a->scale, a->min_dscale);
	return special_numeric(a->pinf > 0 ? "Infinity" : "NaN");
}

static Datum
max_value(const RaMeasure *measure, const RaFeatureResult *result)
{
	const RaAggregate *a = &result->aggregate;

	if (measure->value_class == RA_CLASS_FLOAT8)
		return Float8GetDatum(a->fmax);
	if (a->nan > 0)
		return special_numeric("NaN");
	if (a->pinf > 0)
		return special_numeric("Infinity");
	if (a->n > a->ninf)
		return number_datum(measure, a->max, a->scale, a->max_dscale);
	return special_numeric("-Infinity");
}

/* Interpolate as SQL's percentile_cont() does, in double precision for all number types */
static Datum
continuous_value(const RaMeasure *measure, const RaFeatureResult *result)
{
	const RaPercentile *p = &result->percentile;
	double		f = as_double(measure, &p->value);

	if (p->between > 0)
		f += p->between * (as_double(measure, &p->next) - f);
	return Float8GetDatum(f);
}

static Datum
discrete_value(const RaMeasure *measure, const RaFeatureResult *result)
{
	return ra_value_datum(measure, &result->percentile.value);
}

static Datum
mode_value(const RaMeasure *measure, const RaFeatureResult *result)
{
	const RaValue *own = result->value.state != RA_VALUE_NONE ? &result->value : NULL;
	RaValue		mode = ra_mode(measure, (const RaValues *) result->bytes, own);

	return ra_value_datum(measure, &mode);
}

Datum
ra_value_datum(const RaMeasure *measure, const RaValue *value)
{
	if (measure->value_class == RA_CLASS_WORD)
		return (Datum) value->v.h;
	if (measure->value_class == RA_CLASS_BYTES)
		return datumCopy(PointerGetDatum(value->v.p), false, measure->typlen);
	if (measure->value_class == RA_CLASS_FLOAT8)
		return Float8GetDatum(value->v.f);
	if (measure->value_class == RA_CLASS_BOOL)
		return BoolGetDatum(value->v.i != 0);
	if (ra_value_is_wide(value))
		return PointerGetDatum(value->v.p);
	if (value->state != RA_VALUE_FINITE)
		return special_numeric(value->state == RA_VALUE_NAN ? "NaN" :
							   value->state == RA_VALUE_PINF ? "Infinity" : "-Infinity");
	return number_datum(measure, value->v.i, value->scale, value->dscale);
}

static double
as_double(const RaMeasure *measure, const RaValue *value)
{
	switch ((RaValueState) value->state)
	{
		case RA_VALUE_NAN:
			return get_float8_nan();
		case RA_VALUE_PINF:
			return get_float8_infinity();
		case RA_VALUE_NINF:
			return -get_float8_infinity();
		case RA_VALUE_NONE:
		case RA_VALUE_FINITE:
			break;
	}
	if (measure->value_class == RA_CLASS_FLOAT8)
		return value->v.f;
	return datum_double(measure, number_datum(measure, value->v.i, value->scale, value->dscale));
}

static double
datum_double(const RaMeasure *measure, Datum value)
{
	switch (measure->value_class)
	{
		case RA_CLASS_INT2:
			return DatumGetInt16(value);
		case RA_CLASS_INT4:
			return DatumGetInt32(value);
		case RA_CLASS_INT8:
			return (double) DatumGetInt64(value);
		case RA_CLASS_NUMERIC:
			return DatumGetFloat8(DirectFunctionCall1(numeric_float8, value));
		case RA_CLASS_FLOAT8:
			return DatumGetFloat8(value);
		case RA_CLASS_NONE:
		case RA_CLASS_BOOL:
		case RA_CLASS_DATE:
		case RA_CLASS_TIMESTAMP:
		case RA_CLASS_HASH:
		case RA_CLASS_WORD:
		case RA_CLASS_BYTES:
			break;
	}
	elog(ERROR, "values of class %d are not numbers", (int) measure->value_class);
	return 0;
}

/* Convert an integer stored in a window back to the measure's type */
static Datum
number_datum(const RaMeasure *measure, ra_int128 value, int scale, int dscale)
{
	switch (measure->value_class)
	{
		case RA_CLASS_INT2:
			return Int16GetDatum((int16) value);
		case RA_CLASS_INT4:
			return Int32GetDatum((int32) value);
		case RA_CLASS_DATE:
			return DateADTGetDatum((DateADT) value);
		case RA_CLASS_INT8:
		case RA_CLASS_TIMESTAMP:
			return Int64GetDatum((int64) value);
		case RA_CLASS_NUMERIC:
			return make_numeric(value, scale, dscale);
		case RA_CLASS_NONE:
		case RA_CLASS_BOOL:
		case RA_CLASS_FLOAT8:
		case RA_CLASS_HASH:
		case RA_CLASS_WORD:
		case RA_CLASS_BYTES:
			break;
	}
	elog(ERROR, "values of class %d are not kept as integers", (int) measure->value_class);
	return (Datum) 0;
}

/*
 * Values from rows
 */

uint64
ra_measure_hash(const RaMeasure *measure, Datum value)
{
	return DatumGetUInt64(FunctionCall2Coll((FmgrInfo *) &measure->hash, measure->collation, value,
											UInt64GetDatum(ra_cache_seed(0))));
}

/* Replace *place with a copy of the value in the state's context, freeing the old value */
static void
set_copy(const RaExactState *state, Datum *place, Datum value, bool typbyval, int typlen)
{
	MemoryContext old = MemoryContextSwitchTo(state->cxt);

	value = datumCopy(value, typbyval, typlen);
	MemoryContextSwitchTo(old);
	if (!typbyval && *place != (Datum) 0)
		pfree(DatumGetPointer(*place));
	*place = value;
}

void
ra_exact_add(RaAggregateFunction function, const RaMeasure *measure, RaExactState *state,
			 const RaValue *measured)
{
	const RaAggregateKind *kind = &ra_aggregates[function];
	bool		has_datum = measure->value_class != RA_CLASS_NONE &&
		measure->value_class != RA_CLASS_HASH;
	Datum		value = has_datum ? ra_value_datum(measure, measured) : (Datum) 0;
	bool		better = false;

	switch (kind->look)
	{
		case RA_READ_SUMMARY:
			state->n++;
			if ((kind->want & RA_WANT_SUM) && measure->value_class == RA_CLASS_FLOAT8)
				keep_double(state, measured);
			else if (kind->want & RA_WANT_SUM)
				exact_sum(function, measure, state, value);
			/* among equal values take the last; their display scales may differ */
			if (kind->want & RA_WANT_MIN)
				better = state->n == 1 || exact_compare(measure, value, state->value) <= 0;
			if (kind->want & RA_WANT_MAX)
				better = state->n == 1 || exact_compare(measure, value, state->value) >= 0;
			break;
		case RA_READ_DISTINCT:
			if ((state->n & (state->n - 1)) == 0)
			{
				Size		room = Max(state->n * 2, 16) * sizeof(uint64);

				state->hashes = state->hashes ? repalloc_huge(state->hashes, room)
					: MemoryContextAlloc(state->cxt, room);
			}
			state->hashes[state->n++] = measured->v.h;
			break;
		case RA_READ_SAME:
			state->n += state->same.known && measured->v.h == state->same.v.h;
			break;
		case RA_READ_PERCENTILE:
		case RA_READ_VALUES:
		case RA_READ_ROWS:
			if ((state->n & (state->n - 1)) == 0)
			{
				Size		room = Max(state->n * 2, 16) * sizeof(Datum);

				state->values = state->values ? repalloc_huge(state->values, room)
					: MemoryContextAlloc(state->cxt, room);
			}
			state->values[state->n] = (Datum) 0;
			set_copy(state, &state->values[state->n++], value, measure->typbyval, measure->typlen);
			break;
		case RA_READ_LAST:
			better = true;
			state->n = 1;
			break;
		case RA_READ_FIRST:
			better = state->n == 0;
			state->n = 1;
			break;
	}
	if (better)
		set_copy(state, &state->value, value, measure->typbyval, measure->typlen);
}

Datum
ra_exact_value(RaAggregateFunction function, const RaMeasure *measure, RaExactState *state,
			   bool *isnull)
{
	const RaAggregateKind *kind = &ra_aggregates[function];

	*isnull = (kind->look == RA_READ_SAME ? state->same.known : state->n) < kind->least;
	if (*isnull)
		return (Datum) 0;
	if (state->doubles != NULL)
	{
		RaFeatureResult result = {0};

		(void) ra_window_aggregate(state->doubles, &doubles_spec, 0, 0, state->doubles->count, NULL,
								   kind->want, &result.aggregate);
		return kind->value(measure, &result);
	}
	return kind->exact(measure, state);
}

/* Collect doubles in a window of their own, so that their sum is rounded as in any other window */
static void
keep_double(RaExactState *state, const RaValue *value)
{
	MemoryContext old = MemoryContextSwitchTo(state->cxt);

	if (state->n == 1)
	{
		if (state->doubles != NULL)
			pfree(state->doubles);
		state->doubles = ra_window_empty(&doubles_spec, 0);
	}
	state->doubles = ra_window_append(state->doubles, &doubles_spec,
									  &(RaEvent) {.time = state->n, .values = value});
	MemoryContextSwitchTo(old);
	if (state->doubles == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_PROGRAM_LIMIT_EXCEEDED),
				 errmsg("a window has too many floating-point values to sum them from the table"),
				 errdetail("They need more than 1 GB of memory."),
				 errhint("Cast the feature's argument to numeric.")));
}

static void
exact_sum(RaAggregateFunction function, const RaMeasure *measure, RaExactState *state, Datum value)
{
	bool		squares = (ra_aggregates[function].want & RA_WANT_SUMSQ) != 0;

	if (measure->value_class == RA_CLASS_BOOL)
		value = NumericGetDatum(int64_to_numeric(DatumGetBool(value)));
	else if (measure->value_class == RA_CLASS_INT2)
		value = DirectFunctionCall1(int2_numeric, value);
	else if (measure->value_class == RA_CLASS_INT4)
		value = DirectFunctionCall1(int4_numeric, value);
	else if (measure->value_class == RA_CLASS_INT8)
		value = DirectFunctionCall1(int8_numeric, value);
	set_copy(state, &state->sum,
			 state->n == 1 ? value : DirectFunctionCall2(numeric_add, state->sum, value),
			 false, -1);
	if (squares)
	{
		Datum		square = DirectFunctionCall2(numeric_mul, value, value);

		if (state->n > 1)
			square = DirectFunctionCall2(numeric_add, state->sumsq, square);
		set_copy(state, &state->sumsq, square, false, -1);
	}
}

static int
exact_compare(const RaMeasure *measure, Datum a, Datum b)
{
	switch (measure->value_class)
	{
		case RA_CLASS_NUMERIC:
			return DatumGetInt32(DirectFunctionCall2(numeric_cmp, a, b));
		case RA_CLASS_FLOAT8:
			return DatumGetInt32(DirectFunctionCall2(btfloat8cmp, a, b));
		case RA_CLASS_INT2:
			return DatumGetInt16(a) < DatumGetInt16(b) ? -1 : DatumGetInt16(a) > DatumGetInt16(b);
		case RA_CLASS_INT4:
		case RA_CLASS_DATE:
			return DatumGetInt32(a) < DatumGetInt32(b) ? -1 : DatumGetInt32(a) > DatumGetInt32(b);
		case RA_CLASS_INT8:
		case RA_CLASS_TIMESTAMP:
			return DatumGetInt64(a) < DatumGetInt64(b) ? -1 : DatumGetInt64(a) > DatumGetInt64(b);
		case RA_CLASS_NONE:
		case RA_CLASS_BOOL:
		case RA_CLASS_HASH:
		case RA_CLASS_WORD:
		case RA_CLASS_BYTES:
			break;
	}
	elog(ERROR, "values of class %d are not compared", (int) measure->value_class);
	return 0;
}

static int
hash_cmp(const void *a, const void *b)
{
	uint64		x = *(const uint64 *) a;
	uint64		y = *(const uint64 *) b;

	return x < y ? -1 : x > y;
}

static Datum
count_exact(const RaMeasure *measure, RaExactState *state)
{
	return Int64GetDatum(state->n);
}

static Datum
new_exact(const RaMeasure *measure, RaExactState *state)
{
	return BoolGetDatum(state->n == 0);
}

static Datum
distinct_exact(const RaMeasure *measure, RaExactState *state)
{
	int64		distinct = 0;

	if (state->n > 1)
		qsort(state->hashes, state->n, sizeof(uint64), hash_cmp);
	for (int64 i = 0; i < state->n; i++)
		distinct += i == 0 || state->hashes[i] != state->hashes[i - 1];
	return Int64GetDatum(distinct);
}

static int
value_cmp(const void *a, const void *b, void *arg)
{
	return exact_compare(arg, *(const Datum *) a, *(const Datum *) b);
}

static Datum
continuous_exact(const RaMeasure *measure, RaExactState *state)
{
	double		place = state->fraction * (double) (state->n - 1);
	int64		first = (int64) floor(place);
	double		f;

	qsort_arg(state->values, state->n, sizeof(Datum), value_cmp, (void *) measure);
	f = datum_double(measure, state->values[first]);
	if (place > (double) first)
		f += (place - (double) first) * (datum_double(measure, state->values[first + 1]) - f);
	return Float8GetDatum(f);
}

static Datum
discrete_exact(const RaMeasure *measure, RaExactState *state)
{
	int64		row = (int64) ceil(state->fraction * (double) state->n);
	Size		size = state->n * sizeof(Datum);
	Datum	   *sorted = memcpy(palloc_extended(size, MCXT_ALLOC_HUGE), state->values, size);

	qsort_arg(sorted, state->n, sizeof(Datum), value_cmp, (void *) measure);
	return ra_last_equal(measure, state->values, state->n, sorted[Max(row, 1) - 1]);
}

static Datum
mode_exact(const RaMeasure *measure, RaExactState *state)
{
	return ra_mode_exact(measure, state->values, state->n);
}

static Datum
found_exact(const RaMeasure *measure, RaExactState *state)
{
	return state->value;
}

static Datum
sum_exact(const RaMeasure *measure, RaExactState *state)
{
	if (measure->value_class == RA_CLASS_INT2 || measure->value_class == RA_CLASS_INT4)
		return DirectFunctionCall1(numeric_int8, state->sum);
	return state->sum;
}

static Datum
any_exact(const RaMeasure *measure, RaExactState *state)
{
	return BoolGetDatum(DatumGetInt64(DirectFunctionCall1(numeric_int8, state->sum)) > 0);
}

static Datum
all_exact(const RaMeasure *measure, RaExactState *state)
{
	return BoolGetDatum(DatumGetInt64(DirectFunctionCall1(numeric_int8, state->sum)) == state->n);
}

static Datum
avg_exact(const RaMeasure *measure, RaExactState *state)
{
	return DirectFunctionCall2(numeric_div, state->sum,
							   NumericGetDatum(int64_to_numeric(state->n)));
}

static Datum
stddev_exact(const RaMeasure *measure, RaExactState *state)
{
	return deviation_exact(state, true);
}

static Datum
variance_exact(const RaMeasure *measure, RaExactState *state)
{
	return deviation_exact(state, false);
}

static Datum
deviation_exact(const RaExactState *state, bool root)
{
	return numeric_deviation(NumericGetDatum(int64_to_numeric(state->n)), state->sum,
							 state->sumsq, root);
}

/*
 * Numeric
 */

/*
 * Sample variance (n * sum of squares - sum squared) / (n * (n - 1)), or its root.
 *
 * SQL rounds the root to as many decimals as the variance has.  numeric_sqrt() may give
 * more, and rounding these would round twice; so compare squares instead.
 */
static Datum
numeric_deviation(Datum n, Datum sum, Datum sumsq, bool root)
{
	Datum		one = NumericGetDatum(int64_to_numeric(1));
	Datum		zero = NumericGetDatum(int64_to_numeric(0));
	Datum		variance;
	Datum		result;
	Datum		middle;
	int			scale;

	variance = DirectFunctionCall2(numeric_sub, DirectFunctionCall2(numeric_mul, n, sumsq),
								   DirectFunctionCall2(numeric_mul, sum, sum));
	if (numeric_is_nan(DatumGetNumeric(variance)))
		return variance;
	if (DatumGetBool(DirectFunctionCall2(numeric_le, variance, zero)))
		return zero;
	variance = DirectFunctionCall2(numeric_div, variance,
								   DirectFunctionCall2(numeric_mul, n,
													   DirectFunctionCall2(numeric_sub, n, one)));
	if (!root)
		return variance;

	scale = DatumGetInt32(DirectFunctionCall1(numeric_scale, variance));
	result = DirectFunctionCall2(numeric_trunc, DirectFunctionCall1(numeric_sqrt, variance),
								 Int32GetDatum(scale));
	middle = DirectFunctionCall2(numeric_add, result, make_numeric(5, scale + 1, scale + 1));
	middle = DirectFunctionCall2(numeric_mul, middle, middle);
	if (DatumGetBool(DirectFunctionCall2(numeric_le, middle, variance)))
		result = DirectFunctionCall2(numeric_add, result, make_numeric(1, scale, scale));
	return result;
}

static Datum
make_numeric(ra_int128 value, int scale, int dscale)
{
	char		buf[RA_DECIMAL_MAX_BYTES];

	return datum_of(buf, ra_decimal_from_int128(value, scale, dscale, buf));
}

static Datum
datum_of(const void *data, Size len)
{
	struct varlena *v = palloc(VARHDRSZ + len);

	SET_VARSIZE(v, VARHDRSZ + len);
	memcpy(VARDATA(v), data, len);
	return PointerGetDatum(v);
}

static Datum
special_numeric(const char *text)
{
	return DirectFunctionCall3(numeric_in, CStringGetDatum(text), ObjectIdGetDatum(InvalidOid),
							   Int32GetDatum(-1));
}

bool
ra_aggregate_tallies(RaAggregateFunction function)
{
	return function == RA_AGG_MODE || function == RA_AGG_COUNT_SAME;
}

bool
ra_aggregate_needs_values(RaAggregateFunction function)
{
	return ra_aggregate_tallies(function) || ra_aggregates[function].look == RA_READ_PERCENTILE;
}

bool
ra_hops_read(const char *stored, RaHopsLimits *limits)
{
	const char *hops = stored + strlen("hops_");
	const char *budget;

	if (strncmp(stored, "hops_", strlen("hops_")) != 0)
		return false;
	if (limits == NULL)
		return true;
	budget = strchr(hops, '_');
	limits->hops = pg_strtoint32(pnstrdup(hops, strcspn(hops, "_")));
	limits->budget = budget != NULL ? pg_strtoint32(budget + 1) : RA_DEFAULT_HOPS_BUDGET;
	return true;
}

char *
ra_hops_write(RaHopsLimits limits)
{
	if (limits.budget == RA_DEFAULT_HOPS_BUDGET)
		return psprintf("hops_%d", limits.hops);
	return psprintf("hops_%d_%d", limits.hops, limits.budget);
}
