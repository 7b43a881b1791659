/*
 * featureset.h
 *	  The features of a stream, compiled for this process: the entities that have windows, the
 *	  measures that the windows store, and the aggregates computed from them.
 *
 * In this file, "span" is the length of a window, not a bucket.
 */
#ifndef RA_FEATURESET_H
#define RA_FEATURESET_H

#include "postgres.h"

#include "access/attnum.h"
#include "executor/tuptable.h"
#include "fmgr.h"
#include "nodes/execnodes.h"

#include "core/window/window.h"
#include "features/define/columns.h"
#include "features/eval/budget.h"
#include "features/eval/may_fail.h"

/* How a value is represented in a window */
typedef enum RaValueClass
{
	RA_CLASS_NONE,				/* count(*): no value */
	RA_CLASS_BOOL,				/* stored in 64-bit integers: 1 is true */
	RA_CLASS_INT2,
	RA_CLASS_INT4,
	RA_CLASS_INT8,
	RA_CLASS_NUMERIC,			/* likewise, with a scale for each value */
	RA_CLASS_DATE,
	RA_CLASS_TIMESTAMP,			/* timestamp and timestamptz */
	RA_CLASS_FLOAT8,			/* (float4 is cast to it at creation) */
	RA_CLASS_HASH,				/* hash of any type, as for count(DISTINCT x) */
	RA_CLASS_WORD,				/* pass-by-value types: lag, first, mode */
	RA_CLASS_BYTES				/* other types for these: the datum's bytes */
} RaValueClass;

typedef enum RaAggregateFunction
{
	RA_AGG_COUNT,				/* count(*), count(x) */
	RA_AGG_COUNT_DISTINCT,
	RA_AGG_COUNT_SAME,			/* events with the current event's value */
	RA_AGG_IS_NEW,				/* no earlier event has that value */
	RA_AGG_SUM,
	RA_AGG_AVG,
	RA_AGG_STDDEV,				/* sample, as SQL's stddev */
	RA_AGG_VARIANCE,
	RA_AGG_MIN,
	RA_AGG_MAX,
	RA_AGG_BOOL_OR,
	RA_AGG_BOOL_AND,
	RA_AGG_PERCENTILE_CONT,
	RA_AGG_PERCENTILE_DISC,
	RA_AGG_MODE,
	RA_AGG_FIRST_SEEN,			/* time of the entity's first event ever */
	RA_AGG_LAG,
	RA_AGG_ARRAY,				/* array_agg; only over the last events */
	RA_AGG_HOPS,				/* see hops.c */
	RA_AGG_ROWS,				/* internal: see RaFeature.written */
	RA_AGG_FIRST				/* must be last: see aggregate.c */
} RaAggregateFunction;

/* A (value, filter) pair that an entity's windows store for each event */
typedef struct RaMeasure
{
	RaExpression expr;			/* must be first; the feature that created the measure */
	RaValueClass value_class;
	Oid			type;			/* of the value */
	int16		typlen;
	bool		typbyval;
	AttrNumber	attno;			/* if > 0, the value is simply this column */
	ExprState  *value;			/* otherwise this expression; NULL for count(*) */
	ExprState  *filter;			/* NULL: every event counts */
	Bitmapset  *columns;		/* that value and filter read, also through references */
	bool		no_settings;	/* they are known to neither read nor change a setting */
	bool		is_packed;		/* instead, the value is the row as features/compute/last.c packs it ... */
	Bitmapset  *packs;			/* ... with these columns */
	FmgrInfo	hash;			/* HASH: extended hash function */
	bool		compared;		/* HASH: the value is needed for filtered-out events too */
	bool		summed;			/* a feature computes its sum or average */
	bool		several_spellings;	/* for mode: equal values can have different bytes */
	int64		values_span;	/* longest window plus delay of features with needs_values */
	Oid			collation;
	Oid			owner;			/* role that value and filter run as */
} RaMeasure;

/*
 * How a feature with "last" is computed from the rows that its measure keeps.  The expressions read
 * a row of the window as the stored row.  They read the event's columns from the inner slot, where
 * the values of the nested features follow them.
 */
typedef struct RaLast
{
	int			n;
	RaMeasure	value;			/* what is aggregated; it has no filter */
	RaMeasure	test;			/* has the filter if that reads the inner slot, and no value */
	List	   *nested;			/* indexes of the features that are computed for each row */
	TupleTableSlot *inner;
	bool		reads_inner;	/* the value or the filter does */
	int			taken;			/* number of rows that the latest computation aggregated */
} RaLast;

/*
 * Length of an unbounded window.  It reaches back before any event time, yet subtracting it from a
 * time still fits in 64 bits.
 */
#define RA_FOREVER (PG_INT64_MAX / 2)

/*
 * Number of events in a window that keeps only the earliest ones (first_seen).  Two, because one of
 * them may be the current event, which does not count.
 */
#define RA_EARLIEST 2

/* Which events a window contains: stored rows, rows that screen() refused, or both */
typedef enum RaCounts
{
	RA_COUNTS_STORED, RA_COUNTS_REFUSED, RA_COUNTS_ALL
} RaCounts;

/* The name of the entity that has no columns, and so one window with all rows */
#define RA_ALL_ROWS "all"

/* A kind of entity: there is one window for each combination of values of these columns */
typedef struct RaEntity
{
	RaColumns	columns;
	RaCounts	counts;
	int64		delay;			/* its features' windows end this long before the event */
	uint64		layout_hash;	/* identifies the relation, its storage, columns and measures */
	uint64		values_hash;	/* like layout_hash, but independent of the storage */
	uint64		identity_hash;	/* like layout_hash, but independent of the measures */
	RaWindowSpec spec;
	RaMeasure  *measures;		/* spec.nmeasures of them */
	uint64		left_out;		/* bitmap of measures not to evaluate; see ra_session_lookup() */
	int64		max_span;		/* longest window plus delay, in us (month = 31 days) */
	bool		read_own;		/* some feature reads the event's own window */
	bool		has_index;		/* a btree index starts with the columns, then the time */
	bool		shared;			/* events read windows that have rows of other nodes */
	bool		apart;			/* kept apart from what screens read (rules/load/screened.c) ... */
	bool		unscreened;		/* ... which has another entity with the same columns */
	bool		is_short;		/* see rules/load/short_windows.c */
	uint64		sibling_layout; /* values_hash of the other, short or long, entity with this
								 * identity; or 0 */
	uint32		references;		/* bitmap of the references that its windows depend on */
	char	   *label;			/* 'card_id' or 'device, country' */

	/* Unless NULL, it has no windows, and stands for a lookup in this set; see source.c */
	struct RaFeatureSet *source;
	int			source_lookup;

	/* Unless NULL, it has no windows, and belongs to one feature; see hops.c */
	struct RaHops *hops;
} RaEntity;

static inline bool
ra_entity_has_windows(const RaEntity *entity)
{
	return entity->source == NULL && entity->hops == NULL;
}

/* An entity, and the columns of the event that select which of its windows to read */
typedef struct RaLookup
{
	int			entity;			/* index in RaFeatureSet.entities */
	RaColumns	columns;		/* the event's columns, same types */
	bool		own;			/* selects the window that the event itself belongs to */
	int			nfeatures;
	int		   *features;		/* indexes of the features that use it, ascending */
} RaLookup;

typedef struct RaFeature
{
	int32		feature_id;
	uint64		stamp;			/* changes whenever the feature does, even if it is changed back */
	char	   *name;
	int			lookup;			/* index in RaFeatureSet.lookups */
	int			measure;		/* index in the entity's measures */
	int			which;			/* lag: the measure that counts events passing the filter */
	RaAggregateFunction function;
	RaAggregateFunction written;	/* the user's aggregate; differs from "function" only if that is
									 * RA_AGG_ROWS, for a feature with "last" or a source */
	RaLast	   *last;			/* or NULL; see last.c */
	int			source_feature; /* if its entity has a source, its index there */
	double		fraction;		/* of a percentile; for lag, how many events it goes back */
	int64		span;			/* window length in us (1 day = 24 h), or RA_FOREVER ... */
	int32		span_months;	/* ... plus calendar months */
	struct pg_tz *zone;			/* time zone of a calendar window, or NULL */
	int			since;			/* the window starts after the last event that counts for this
								 * measure; -1 if only the length applies */
	int			begin;			/* number of this window length among the entity's */
	int			noted;			/* number of its hint among the measure's, in a window */
	int			answer;			/* feature whose raw result it uses; usually itself */
	bool		screened;		/* the rule set of screens has it too */
	bool		include_current;
	bool		needs_values;	/* see ra_aggregate_needs_values() */
	Oid			collation;		/* of its values */
	Oid			result_type;
	Oid			result_output;	/* its output function */
	int16		result_typlen;
	bool		result_typbyval;
} RaFeature;

/* A stream's table and its features.  rules/load/ruleset.h adds the rules. */
typedef struct RaFeatureSet
{
	MemoryContext cxt;			/* holds everything below */
	int32		stream_id;
	char	   *name;			/* name of the stream */
	int64		version;		/* version of its rule set */
	Oid			relid;			/* root table */
	struct RaPlacement *placement;	/* NULL if that table has all rows */
	AttrNumber	time_attno;
	Oid			time_type;		/* timestamptz, timestamp or date */
	NameData	payload;		/* the column that takes a whole event in JSON; may be empty */
	RaColumns	key;

	int			ncaptured;		/* columns that events carry, ascending */
	AttrNumber *captured;

	int			nentities;
	RaEntity   *entities;
	int			nlookups;
	RaLookup   *lookups;
	int			nfeatures;
	RaFeature  *features;		/* by feature_id */
	int			nreferences;
	struct RaReference *references; /* in the order of their creation; some may be broken */
	List	   *computed;		/* RaComputeds; see computed.h */
	List	   *sources;		/* RaFeatureSets of other streams that features read */
	bool		confirmed;		/* it is a source of only confirmed frauds; see confirmed.c */
	Bitmapset  *hops;			/* indexes of the features with hops() */
	uint64		row_serial;		/* changes whenever another row is stored in "row" */
	int			busy_lookup;	/* the lookup that is being computed, or -1 */
	RaNature	nature;			/* of all measures, and of key and entity column types */

	/*
	 * Expressions read columns (varno 1) from the scan slot and features
	 * (OUTER_VAR) from the outer slot of econtext; both are virtual slots.
	 */
	TupleTableSlot *row;		/* the root table's row type */
	TupleTableSlot *aside;		/* takes its place while an entity is computed; or NULL */
	TupleTableSlot *values;		/* one column per feature, then per model */
	ExprContext *econtext;
	struct EState *estate;
} RaFeatureSet;

/* Return the length of the longest window, with its delay */
static inline int64
ra_longest_window(const RaFeatureSet *fs)
{
	int64		span = 0;

	for (int i = 0; i < fs->nentities; i++)
		span = Max(span, fs->entities[i].max_span);
	return span;
}

#endif							/* RA_FEATURESET_H */
