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
	RA_CLASS_BOOL,				/* stored as a 64-bit integer, like the integer classes; 1 is true */
	RA_CLASS_INT2,
	RA_CLASS_INT4,
	RA_CLASS_INT8,
	RA_CLASS_NUMERIC,			/* stored as a 64-bit integer, with a scale for each value */
	RA_CLASS_DATE,
	RA_CLASS_TIMESTAMP,			/* timestamp and timestamptz */
	RA_CLASS_FLOAT8,			/* float8; float4 is cast to float8 when the feature is created */
	RA_CLASS_HASH,				/* hash of any type, as for count(DISTINCT x) */
	RA_CLASS_WORD,				/* the datum of a pass-by-value type, for lag, first and mode */
	RA_CLASS_BYTES				/* the bytes of a pass-by-reference datum, for lag, first and mode */
} RaValueClass;

typedef enum RaAggregateFunction
{
	RA_AGG_COUNT,				/* count(*), count(x) */
	RA_AGG_COUNT_DISTINCT,
	RA_AGG_COUNT_SAME,			/* number of events that have the current event's value */
	RA_AGG_IS_NEW,				/* true if no earlier event has the current event's value */
	RA_AGG_SUM,
	RA_AGG_AVG,
	RA_AGG_STDDEV,				/* sample standard deviation, like SQL's stddev */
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
	RA_AGG_HOPS,				/* hops(): the shortest chain of rows between two accounts; see hops.c */
	RA_AGG_ROWS,				/* internal, for a feature with "last" or a source; see RaFeature.written */
	RA_AGG_FIRST				/* must be last: see aggregate.c */
} RaAggregateFunction;

/* A (value, filter) pair that an entity's windows store for each event */
typedef struct RaMeasure
{
	RaExpression expr;			/* must be first; names the feature that created the measure */
	RaValueClass value_class;
	Oid			type;			/* data type of the value */
	int16		typlen;
	bool		typbyval;
	AttrNumber	attno;			/* if > 0, the value is simply this column */
	ExprState  *value;			/* expression for the value if attno is not set; NULL for count(*) */
	ExprState  *filter;			/* condition that an event must meet; NULL if every event counts */
	Bitmapset  *columns;		/* columns that value and filter read, also through references */
	bool		no_settings;	/* true if value and filter are known to neither read nor change a setting */
	bool		is_packed;		/* true if the value is a whole row, as features/compute/last.c packs it */
	Bitmapset  *packs;			/* if is_packed, the columns that the packed row contains */
	FmgrInfo	hash;			/* for RA_CLASS_HASH, the type's extended hash function */
	bool		compared;		/* for RA_CLASS_HASH, true if filtered-out events need a value too */
	bool		summed;			/* true if a feature computes the measure's sum or average */
	bool		several_spellings;	/* for mode, true if equal values can have different bytes */
	int64		values_span;	/* longest window plus delay of features with needs_values */
	Oid			collation;
	Oid			owner;			/* role that value and filter run as */
} RaMeasure;

/*
 * How a feature with "last" is computed from the rows that its measure keeps.  The expressions read
 * a row of the window as the stored row.  The inner slot holds the event's columns, and then the nested features'
 * values.
 */
typedef struct RaLast
{
	int			n;
	RaMeasure	value;			/* the value that is aggregated; this measure has no filter */
	RaMeasure	test;			/* the filter, if it reads the inner slot; this measure has no value */
	List	   *nested;			/* indexes of the features that are computed for each row */
	TupleTableSlot *inner;
	bool		reads_inner;	/* true if the value or the filter reads the inner slot */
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
	int64		delay;			/* time by which the features' windows end before the event, in us */
	uint64		layout_hash;	/* identifies the relation, its storage, columns and measures */
	uint64		values_hash;	/* like layout_hash, but independent of the storage */
	uint64		identity_hash;	/* like layout_hash, but independent of the measures */
	RaWindowSpec spec;
	RaMeasure  *measures;		/* array of spec.nmeasures measures */
	uint64		left_out;		/* bitmap of measures not to evaluate; see ra_session_lookup() */
	int64		max_span;		/* longest window plus delay, in us (month = 31 days) */
	bool		read_own;		/* true if some feature reads the window that the event belongs to */
	bool		has_index;		/* true if a btree index starts with the columns, followed by the time */
	bool		shared;			/* true if events read windows that have rows of other nodes */
	bool		apart;			/* true if kept apart from the entities that screens read (rules/load/rules/screened.c) */
	bool		unscreened;		/* true if "apart" is set, and screens read another entity with the same columns */
	bool		is_short;		/* true if this is a second window, for short features (rules/load/features/short_windows.c) */
	uint64		sibling_layout; /* values_hash of this entity's short or long counterpart; 0 if there is none */
	uint32		references;		/* bitmap of the references that the entity's windows depend on */
	char	   *label;			/* name for messages, such as 'card_id' or 'device, country' */

	/* If not NULL, the entity has no windows, and stands for a lookup of this other stream (source.c) */
	struct RaFeatureSet *source;
	int			source_lookup;

	/* If not NULL, the entity has no windows, and belongs to one hops() feature (hops.c) */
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
	RaColumns	columns;		/* the event's columns, with the same types as the entity's */
	bool		own;			/* true if the lookup selects the window that the event itself belongs to */
	int			nfeatures;
	int		   *features;		/* indexes of the features that use this lookup, ascending */
} RaLookup;

/* Where a calendar window finds the zone and anchor of a row; see calendar.c */
typedef struct RaRowCalendar
{
	struct RaFeatureSet *fs;	/* NULL if they are the same for all rows */
	AttrNumber	zone;			/* numbers of columns or expressions, as in RaColumns */
	AttrNumber	anchor;
	Oid			anchor_type;
} RaRowCalendar;

typedef struct RaFeature
{
	int32		feature_id;
	uint64		stamp;			/* value that changes whenever the feature is altered, even if altered back */
	char	   *name;
	int			lookup;			/* index in RaFeatureSet.lookups */
	int			measure;		/* index in the entity's measures */
	int			which;			/* for lag, index of the measure that counts the events passing the filter */
	RaAggregateFunction function;
	RaAggregateFunction written;	/* the user's aggregate; differs from "function" only if that is
									 * RA_AGG_ROWS, for a feature with "last" or a source */
	RaLast	   *last;			/* how to compute a feature with "last" (last.c); otherwise NULL */
	int			source_feature; /* if the entity has a source, the feature's index in the source's set */
	double		fraction;		/* a percentile's fraction; for lag, the number of events to go back */
	int64		span;			/* window length in us (1 day = 24 h), or RA_FOREVER */
	int32		span_months;	/* calendar months that are added to "span" */
	struct pg_tz *zone;			/* time zone of a calendar window, or NULL */
	int64		anchor;			/* local time at which one of its periods starts */
	bool		on_dates;		/* true if its event times are dates, and so are local already */
	bool		per_payment;	/* true if it belongs to a limit on single payments */
	RaRowCalendar calendar;		/* replaces "zone" and "anchor" for each row */
	int			since;			/* index of the measure after whose last matching event the window starts; -1 if only
								 * the length applies */
	int			begin;			/* index of the window length among the distinct lengths of the entity's features */
	int			noted;			/* index of the feature's hint among those that a window keeps for the measure */
	int			answer;			/* index of the feature whose raw result is reused; usually this feature */
	bool		screened;		/* true if the rule set of screens also has this feature */
	bool		include_current;
	bool		needs_values;	/* true if buckets must keep samples or value counts (ra_aggregate_needs_values()) */
	Oid			collation;		/* collation of the aggregated values */
	Oid			result_type;
	Oid			result_output;	/* output function of result_type */
	int16		result_typlen;
	bool		result_typbyval;
} RaFeature;

/* A stream's table and its features.  rules/load/ruleset.h adds the rules. */
typedef struct RaFeatureSet
{
	MemoryContext cxt;			/* holds everything below */
	int32		stream_id;
	char	   *name;			/* name of the stream */
	int64		version;		/* version of the stream's rule set */
	Oid			relid;			/* root table */
	struct RaPlacement *placement;	/* where the rows are stored; NULL if the root table has them all */
	AttrNumber	time_attno;
	Oid			time_type;		/* timestamptz, timestamp or date */
	NameData	currency;		/* name of the column that is declared to have it; may be empty */
	NameData	payload;		/* name of the column that takes a whole event as JSON; may be empty */
	RaColumns	key;

	int			ncaptured;		/* number of columns that events carry; "captured" lists them, ascending */
	AttrNumber *captured;

	int			nentities;
	RaEntity   *entities;
	int			nlookups;
	RaLookup   *lookups;
	int			nfeatures;
	RaFeature  *features;		/* sorted by feature_id */
	int			nreferences;
	struct RaReference *references; /* in the order of their creation; some may be broken */
	List	   *computed;		/* RaComputeds; see computed.h */
	List	   *sources;		/* RaFeatureSets of other streams that features read */
	bool		confirmed;		/* true if this set is a source that has only confirmed frauds (confirmed.c) */
	bool		mutual;			/* true for a source that is screened, and sums its reader too */
	Bitmapset  *hops;			/* indexes of the features with hops() */
	uint64		row_serial;		/* number that changes whenever another row is stored in "row" */
	int			busy_lookup;	/* index of the lookup that is being computed, or -1 */
	RaNature	nature;			/* combined nature of all measures, and of the key and entity column types */

	/*
	 * Expressions read columns (varno 1) from the scan slot and features
	 * (OUTER_VAR) from the outer slot of econtext; both are virtual slots.
	 */
	TupleTableSlot *row;		/* the current row, of the root table's row type */
	TupleTableSlot *aside;		/* replaces "row" while an entity's expression is evaluated; may be NULL */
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
