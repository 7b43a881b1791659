/*
 * aggregate.h
 *	  The aggregate functions of features, described by one table.
 *
 * An aggregate is computed either from a window or, if the values do not fit a window, from table
 * rows (the "exact" functions).  RA_READ_SUMMARY means running totals such as count, sum and
 * minimum.
 *
 * To add an aggregate, add it to RaAggregateFunction and to the table in aggregate.c.
 */
#ifndef RA_AGGREGATE_H
#define RA_AGGREGATE_H

#include "postgres.h"

#include "features/define/featureset.h"

/* Argument types that an aggregate accepts */
typedef enum RaArgument
{
	RA_TAKES_EVENTS,			/* any type, or no argument: count(*) */
	RA_TAKES_HASHABLE,
	RA_TAKES_ANY,
	RA_TAKES_BOOLEANS,
	RA_TAKES_NUMBERS,
	RA_TAKES_ORDERED,			/* numbers, dates and timestamps */
	RA_TAKES_SORTABLE			/* any type that can be sorted */
} RaArgument;

/* The function that reads a range of a window for an aggregate */
typedef enum RaReadKind
{
	RA_READ_SUMMARY,			/* ra_window_aggregate() */
	RA_READ_DISTINCT,			/* ra_window_distinct() */
	RA_READ_SAME,				/* ra_window_same() */
	RA_READ_PERCENTILE,			/* ra_window_percentile() */
	RA_READ_VALUES,				/* ra_window_mode() */
	RA_READ_ROWS,				/* ra_last_read() */
	RA_READ_LAST,				/* ra_window_last() */
	RA_READ_FIRST				/* ra_window_first() */
} RaReadKind;

/* Result type of an aggregate */
typedef enum RaResultType
{
	RA_RESULT_COUNT,			/* bigint */
	RA_RESULT_INTEGER,
	RA_RESULT_DOUBLE,			/* double precision */
	RA_RESULT_BOOLEAN,
	RA_RESULT_ARGUMENT,			/* the argument's type */
	RA_RESULT_ARRAY,			/* an array of the argument's type */
	RA_RESULT_SUM,				/* the argument's type or the next wider one: sum() */
	RA_RESULT_QUOTIENT			/* numeric, or double precision: avg() */
} RaResultType;

/*
 * Raw result of reading a window for one feature.  It is converted to a Datum after the window's
 * lock has been released.  Words in capitals name the RaReadKind that uses a field.
 */
typedef struct RaFeatureResult
{
	RaAggregate aggregate;		/* SUMMARY: the running totals */
	uint64		distinct;		/* DISTINCT, SAME, ROWS: number of values or events */
	RaPercentile percentile;	/* PERCENTILE: the raw percentile */
	bool		found;			/* LAST, FIRST, VALUES: there is a result; SAME: the current
								 * event has a value */
	RaValue		value;			/* LAST, FIRST: the result; VALUES: the current event's value, if
								 * it can affect the result */
	Size		room;			/* allocated size of "bytes" */
	char	   *bytes;			/* copy of a RA_CLASS_BYTES value; VALUES: RaValues */
	Size		needed;			/* if > room, enlarge "bytes" and read again */
} RaFeatureResult;

/*
 * State for computing an aggregate from table rows, when a window cannot hold the values.  Exact
 * numbers are summed as numeric.
 */
typedef struct RaExactState
{
	int64		n;				/* number of values counted; LAST, FIRST: 1 if found */
	Datum		sum;			/* sum of the values, as a numeric */
	Datum		sumsq;			/* sum of their squares, as a numeric */
	RaWindow   *doubles;		/* the values to be summed, if they are doubles */
	Datum		value;			/* the minimum, maximum, last or first value */
	uint64	   *hashes;			/* DISTINCT: the hashes of the values */
	RaValue		same;			/* SAME: the current event's value; set by the caller */
	double		fraction;		/* PERCENTILE: the fraction; set by the caller */
	Datum	   *values;
	MemoryContext cxt;			/* holds the state's data; set by the caller, which may then
								 * reset the current context between rows */
} RaExactState;

typedef struct RaAggregateKind
{
	const char *name;			/* name as stored in the feature's definition */
	const char *sql;			/* name as users write it */
	const char *alias;			/* another accepted name, or NULL */
	RaArgument	argument;
	RaReadKind	look;
	int			want;			/* RA_WANT_* flags: what the measure must keep */
	RaResultType result;
	int			least;			/* minimum number of values for a non-NULL result */
	Datum		(*value) (const RaMeasure *measure, const RaFeatureResult *result);
	Datum		(*exact) (const RaMeasure *measure, RaExactState *state);
} RaAggregateKind;

extern const RaAggregateKind ra_aggregates[];	/* indexed by RaAggregateFunction */

extern bool ra_aggregate_by_name(const char *name, RaAggregateFunction *function);

/*
 * Parse and build the "function" column of a feature: the aggregate's name, followed for a
 * percentile by its fraction, as in percentile_cont(0.95).  lag(x, 2) is lag_2.  For the limits of
 * hops(), see hops.h.
 */
extern bool ra_aggregate_read(const char *stored, RaAggregateFunction *function, double *fraction);
extern char *ra_aggregate_write(RaAggregateFunction function, double fraction);

/* Return the call as users write it, given the stored function and the argument's text */
extern char *ra_aggregate_text(const char *stored, const char *value);

/*
 * Determine how windows store an argument of the given type, and the aggregate's result type.
 * Raises an error if the aggregate does not accept the type.
 */
extern void ra_aggregate_types(RaAggregateFunction function, Oid type,
							   RaValueClass *value_class, Oid *result_type);

/* Convert a value stored in a window back to a Datum of its original type */
extern Datum ra_value_datum(const RaMeasure *measure, const RaValue *value);

/* Return the hash that windows store for a value of RA_CLASS_HASH */
extern uint64 ra_measure_hash(const RaMeasure *measure, Datum value);

/* Convert the raw result of reading a window to the feature's value */
extern Datum ra_aggregate_value(RaAggregateFunction function, const RaMeasure *measure,
								const RaFeatureResult *result, bool *isnull);

/* Compute an aggregate from rows: add each qualifying value in time order, then get the result */
extern void ra_exact_add(RaAggregateFunction function, const RaMeasure *measure,
						 RaExactState *state, const RaValue *measured);
extern Datum ra_exact_value(RaAggregateFunction function, const RaMeasure *measure,
							RaExactState *state, bool *isnull);

/* Do windows keep value counts for each feature with this aggregate (RaMeasureSpec.tallied)? */
extern bool ra_aggregate_tallies(RaAggregateFunction function);

/*
 * Must the buckets of a large window keep quantile samples or value counts for this aggregate?  See
 * core/bucket/window_past_values.h.
 */
extern bool ra_aggregate_needs_values(RaAggregateFunction function);

#define RA_DEFAULT_HOPS_BUDGET 10000

/* The constant arguments of hops() */
typedef struct RaHopsLimits
{
	int			hops;			/* maximum number of rows in a chain */
	int			budget;			/* maximum number of rows passing the filter that a search visits */
} RaHopsLimits;

/*
 * Parse and build the "function" column of hops(): hops_4, or with a budget hops_4_50000.
 * ra_hops_read() returns false for other functions; "limits" may be NULL.
 */
extern bool ra_hops_read(const char *stored, RaHopsLimits *limits);
extern char *ra_hops_write(RaHopsLimits limits);

#endif							/* RA_AGGREGATE_H */
