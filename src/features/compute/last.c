/*
 * last.c
 *	  Features over the last n events of a window.
 *
 * Such a feature may compare rows with the event that is being scored, so nothing can be aggregated
 * in advance.  Its measure keeps the columns that it reads of each row, packed into a bytea.  For
 * each event the last rows are unpacked, and the aggregate is computed from them.
 *
 * A filter that reads only the row is applied before the row is packed.  One that reads the event
 * or another feature is applied here, from the latest row backwards, until n rows have passed.
 */
#include "postgres.h"

#include "executor/executor.h"
#include "miscadmin.h"
#include "utils/array.h"
#include "utils/datum.h"
#include "utils/hsearch.h"
#include "utils/memutils.h"

#include "features/compute/last.h"

/* The value of a nested feature for one of its windows */
typedef struct NestedKey
{
	RaEntityHash hash;
	int64		feature;
} NestedKey;

typedef struct Nested
{
	NestedKey	key;
	NullableDatum value;
} Nested;

static void append_row(RaFeatureResult *result, const RaValue *row);
static void begin_rows(RaFeatureSet *fs, const RaWindowAccess *look, RaLast *last, RaRow *row);
static void unpack_row(const RaFeatureSet *fs, const Bitmapset *columns, Datum packed, RaRow *row);
static void compute_nested(RaFeatureSet *fs, const RaWindowAccess *look, RaLast *last,
						   const RaRow *row, HTAB *known);
static Datum aggregate(const RaFeature *feature, const NullableDatum *values, int n, bool *isnull);


bool
ra_lookup_has_nested(const RaFeatureSet *fs, const RaLookup *lookup)
{
	for (int i = 0; i < lookup->nfeatures; i++)
	{
		const RaLast *last = fs->features[lookup->features[i]].last;

		if (last != NULL && last->nested != NIL)
			return true;
	}
	return false;
}

bool
ra_last_read(const RaEntity *entity, const RaFeature *feature, const RaWindow *window, uint32 lo,
			 uint32 hi, const RaValue *own, RaFeatureResult *result)
{
	uint64		wanted = feature->last->test.filter != NULL ? PG_UINT64_MAX : feature->last->n;

	result->distinct = result->needed = 0;
	result->found = true;
	if (own != NULL)
		append_row(result, own);
	while (result->distinct < wanted &&
		   (hi = ra_window_since(window, &entity->spec, feature->measure, lo, hi)) > lo)
	{
		RaValue		values[RA_MAX_MEASURES];

		(void) ra_window_event(window, &entity->spec, --hi, values);
		append_row(result, &values[feature->measure]);
	}
	return result->distinct >= wanted;
}

/* If the buffer is too small, only the size is noted, and the window will be read again */
static void
append_row(RaFeatureResult *result, const RaValue *row)
{
	if (row->state == RA_VALUE_NONE)
		return;
	if (result->needed + row->len <= result->room)
		memcpy(result->bytes + result->needed, row->v.p, row->len);
	result->needed += INTALIGN(row->len);
	result->distinct++;
}

void
ra_last_from_result(RaFeatureSet *fs, const RaWindowAccess *look, int f,
					const RaFeatureResult *result)
{
	Datum	   *rows = palloc_extended((result->distinct + 1) * sizeof(Datum), MCXT_ALLOC_HUGE);
	const char *next = result->bytes;

	for (uint64 i = result->distinct; i > 0; i--)
	{
		rows[i - 1] = PointerGetDatum(next);
		next += INTALIGN(VARSIZE(next));
	}
	ra_last_from_rows(fs, look, f, rows, (int64) result->distinct);
}

void
ra_last_from_rows(RaFeatureSet *fs, const RaWindowAccess *look, int f, const Datum *rows, int64 n)
{
	const RaFeature *feature = &fs->features[f];
	const RaMeasure *measure =
		&fs->entities[fs->lookups[feature->lookup].entity].measures[feature->measure];
	RaLast	   *last = feature->last;
	NullableDatum *values = palloc((Min(n, last->n) + 1) * sizeof(NullableDatum));
	int			taken = 0;
	HASHCTL		ctl = {.keysize = sizeof(NestedKey), .entrysize = sizeof(Nested),
	.hcxt = CurrentMemoryContext};
	HTAB	   *known = NULL;
	RaRow		row;

	if (last->nested != NIL && n > 0)
		known = hash_create("risk_alert nested features", 16, &ctl,
							HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
	begin_rows(fs, look, last, &row);
	while (n > 0 && taken < last->n)
	{
		NullableDatum *value = &values[taken];

		CHECK_FOR_INTERRUPTS();
		unpack_row(fs, measure->packs, rows[--n], &row);
		compute_nested(fs, look, last, &row, known);
		ResetExprContext(fs->econtext);
		ra_row_store(fs, &row);
		fs->econtext->ecxt_innertuple = last->inner;
		if (last->test.filter != NULL &&
			!ra_measure_evaluate(fs, &last->test, &value->value, &value->isnull))
			continue;
		value->isnull = !ra_measure_evaluate(fs, &last->value, &value->value, &value->isnull);
		if (!value->isnull && last->value.value != NULL)
			value->value = datumCopy(value->value, last->value.typbyval, last->value.typlen);
		taken++;
	}
	last->taken = taken;
	hash_destroy(known);
	ra_row_store(fs, look->row);
	fs->values->tts_values[f] = aggregate(feature, values, taken, &fs->values->tts_isnull[f]);
}

/* Put the event into the inner slot, and make *row a copy of it for unpack_row() to overwrite */
static void
begin_rows(RaFeatureSet *fs, const RaWindowAccess *look, RaLast *last, RaRow *row)
{
	Size		n = fs->ncaptured;

	ExecStoreAllNullTuple(last->inner);
	for (int i = 0; i < fs->ncaptured; i++)
	{
		last->inner->tts_values[fs->captured[i] - 1] = look->row->values[i];
		last->inner->tts_isnull[fs->captured[i] - 1] = look->row->nulls[i];
	}
	*row = *look->row;
	row->values = memcpy(palloc(n * sizeof(Datum)), row->values, n * sizeof(Datum));
	row->nulls = memcpy(palloc(n), row->nulls, n);
}

static void
unpack_row(const RaFeatureSet *fs, const Bitmapset *columns, Datum packed, RaRow *row)
{
	char	   *next = VARDATA(DatumGetPointer(packed));
	int			i = 0;

	for (int attno = -1; (attno = bms_next_member(columns, attno)) >= 0;)
	{
		while (fs->captured[i] != attno)
			i++;
		row->values[i] = datumRestore(&next, &row->nulls[i]);
	}
}

/* Identify the window that a row looks up, which may be a window of another stream (a source) */
static RaEntityId
looked_up_id(const RaFeatureSet *fs, int lookup, const RaRow *row)
{
	const RaColumns *columns = &fs->lookups[lookup].columns;
	const RaEntity *entity = &fs->entities[fs->lookups[lookup].entity];
	Datum	   *values;

	if (entity->source == NULL)
		return ra_entity_id(fs, columns, row);
	values = ra_lookup_values(fs, columns, row);
	if (values == NULL)
		return (RaEntityId) {.present = false};
	return ra_entity_id_of(&entity->source->lookups[entity->source_lookup].columns, values);
}

/*
 * Compute the nested features for a row of the window into the inner slot.  A value depends only on
 * the window that the row looks up, so "known" keeps it for the further rows.
 */
static void
compute_nested(RaFeatureSet *fs, const RaWindowAccess *look, RaLast *last, const RaRow *row,
			   HTAB *known)
{
	int			place = fs->row->tts_tupleDescriptor->natts;
	ListCell   *lc;

	foreach(lc, last->nested)
	{
		int			f = lfirst_int(lc);
		RaEntityId	id = looked_up_id(fs, fs->features[f].lookup, row);
		NestedKey	key = {id.present ? id.hash : (RaEntityHash) {{0}}, f};
		bool		found;
		Nested	   *nested = hash_search(known, &key, HASH_ENTER, &found);

		if (!found)
			nested->value.value = ra_feature_for_row(fs, look, f, row, &nested->value.isnull);
		last->inner->tts_values[place] = nested->value.value;
		last->inner->tts_isnull[place] = nested->value.isnull;
		place++;
	}
}

/* Aggregate n values, the latest first */
static Datum
aggregate(const RaFeature *feature, const NullableDatum *values, int n, bool *isnull)
{
	RaLast	   *last = feature->last;
	RaExactState state = {.fraction = feature->fraction, .cxt = CurrentMemoryContext};

	if (feature->written == RA_AGG_LAG)
	{
		*isnull = n < last->n || values[n - 1].isnull;
		return *isnull ? (Datum) 0 : values[n - 1].value;
	}
	if (feature->written == RA_AGG_ARRAY)
	{
		ArrayBuildState *array = initArrayResult(last->value.type, CurrentMemoryContext, false);

		for (int i = 0; i < n; i++)
			(void) accumArrayResult(array, values[i].value, values[i].isnull, last->value.type,
									CurrentMemoryContext);
		*isnull = n == 0;
		return makeArrayResult(array, CurrentMemoryContext);
	}
	for (int i = n - 1; i >= 0; i--)
	{
		RaValue		measured = {0};

		if (values[i].isnull)
			continue;
		(void) ra_measure_value(&last->value, values[i].value, &measured);
		ra_exact_add(feature->written, &last->value, &state, &measured);
	}
	return ra_exact_value(feature->written, &last->value, &state, isnull);
}
