/*
 * feature.h
 *	  From events to windows' measures.
 */
#ifndef RA_FEATURE_H
#define RA_FEATURE_H

#include "postgres.h"

#include "features/cache/cache.h"
#include "features/define/featureset.h"

/*
 * One row of a stream's table, in the rule set's captured columns.  Values may
 * point into memory of the caller's batch.
 */
typedef struct RaRow
{
	Datum	   *values;			/* ncaptured */
	bool	   *nulls;
	bool		timed;			/* event time is neither NULL nor infinite */
	int64		time;			/* microseconds since 2000 (UTC), if timed */
	uint64		key;			/* hash of the key */
} RaRow;

/* An entity's identity: not present if one of its columns is NULL */
typedef struct RaEntityId
{
	bool		present;
	RaEntityHash hash;
} RaEntityId;

/*
 * What entities' windows need to know of the features, and features of each
 * other; when all are loaded.
 */
extern void ra_features_arrange(RaFeatureSet *fs);

/*
 * What the time column holds, in microseconds as in timestamptz; false: no time, or an infinite one
 */
extern bool ra_time_value(const RaFeatureSet *fs, Datum value, int64 *time);

/* How far an event time without a time zone can be from UTC */
#define RA_MAX_ZONE_OFFSET (14 * USECS_PER_HOUR)

/* Get the event time of a row.  Returns false if it has none. */
extern bool ra_row_time(const RaFeatureSet *fs, const RaRow *row, int64 *time);

/* Fill timed, time and key from values */
extern void ra_row_identify(const RaFeatureSet *fs, RaRow *row);

/* The key as text: a single column's output, else as a row value */
extern char *ra_key_text(const RaFeatureSet *fs, const RaRow *row);

/* Make row the one that expressions of fs read */
extern void ra_row_store(RaFeatureSet *fs, const RaRow *row);

/* The place of a column among a row's values */
extern int	ra_captured_index(const RaFeatureSet *fs, AttrNumber attno);

/*
 * A column's value by attribute number of the root table, or that of a computed one.  If "row" is
 * NULL, it is that of the stored row.
 */
extern Datum ra_row_value(const RaFeatureSet *fs, const RaRow *row, AttrNumber attno, bool *isnull);

/* Do two rows have different bytes in a captured column? */
extern bool ra_rows_differ(const RaFeatureSet *fs, const RaRow *a, const RaRow *b, AttrNumber attno);

/* Return the captured columns in which they do */
extern Bitmapset *ra_changed_columns(const RaFeatureSet *fs, const RaRow *a, const RaRow *b);

/* Can an update of these columns change what a row adds to an entity's windows, or where? */
extern bool ra_affects_entity(const RaFeatureSet *fs, const RaEntity *entity,
							  const Bitmapset *columns);

/* The row's values of those columns, in the current context */
extern Datum *ra_entity_values(const RaFeatureSet *fs, const RaColumns *columns, const RaRow *row);

/* The same, or NULL if one of them is NULL */
extern Datum *ra_lookup_values(const RaFeatureSet *fs, const RaColumns *columns, const RaRow *row);

/* The entity that has these values, none of which is NULL */
extern RaEntityId ra_entity_id_of(const RaColumns *columns, const Datum *values);

/* Who the row's entity is, by the given columns */
extern RaEntityId ra_entity_id(const RaFeatureSet *fs, const RaColumns *columns, const RaRow *row);

/* The same for the entity whose windows the row is in; refused: it is not stored */
extern RaEntityId ra_own_id(const RaFeatureSet *fs, const RaEntity *entity, const RaRow *row,
							bool refused);

/*
 * A "wide" value is a numeric with too many digits for a window.  It has the state RA_VALUE_NONE,
 * and v.p and len describe its datum.
 */
static inline bool
ra_value_is_wide(const RaValue *value)
{
	return value->state == RA_VALUE_NONE && value->len > 0;
}

static inline bool
ra_value_counts(const RaValue *value)
{
	return value->state != RA_VALUE_NONE || value->len > 0;
}

/* Can a window take these values of a row, one per measure? */
extern bool ra_values_fit(const RaEntity *entity, const RaValue *values);

/*
 * How the row counts for each measure of an entity; the row must be stored.  A value or
 * filter that fails does not count; a trial (trial.h) must be under way.  Returns false if a
 * value is wide.
 */
extern bool ra_measure_row(RaFeatureSet *fs, RaEntity *entity, RaValue *values);

/*
 * Store the row, which is or will be in the table; who it is, and how it counts, for each entity:
 * NULL if a number is too large
 */
extern void ra_measure_entities(RaFeatureSet *fs, const RaRow *row, RaEntityId **ids,
								RaValue ***measures);

/* The same, but with the values also where some are wide */
extern void ra_measure_entities_wide(RaFeatureSet *fs, const RaRow *row, RaEntityId **ids,
									 RaValue ***measures);

/*
 * The same, but entities that an update of these columns does not affect are not present.  "other"
 * is NULL, or the result for the row's other version, whose unaffected values are then copied.
 */
extern void ra_measure_affected(RaFeatureSet *fs, const RaRow *row, const Bitmapset *changed,
								RaValue *const *other, RaEntityId **ids, RaValue ***measures);

/*
 * Filter and value of one measure of the stored row, with its owner's rights; false: it does
 * not count, or has failed.  In a trial, as ra_measure_row().
 */
extern bool ra_measure_evaluate(RaFeatureSet *fs, RaMeasure *measure, Datum *value, bool *isnull);

/* Convert a value to the form that windows keep.  Returns false if it is wide. */
extern bool ra_measure_value(RaMeasure *measure, Datum value, RaValue *out);

/* Is "other" a version of the row, which may be NULL? */
static inline bool
ra_is_version_of(const RaRow *row, const RaRow *other)
{
	return row != NULL && row->timed && other->key == row->key && other->time == row->time;
}

#endif							/* RA_FEATURE_H */
