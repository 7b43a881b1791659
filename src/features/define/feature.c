/*
 * feature.c
 *	  From events to windows' measures.
 *
 * A window keeps integers, doubles, hashes and bytes (core/window/window.h); this file
 * knows which PostgreSQL type becomes what.  The way back is in aggregate.c.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "common/hashfn.h"
#include "executor/executor.h"
#include "miscadmin.h"
#include "utils/builtins.h"
#include "utils/date.h"
#include "utils/datum.h"
#include "utils/float.h"
#include "utils/fmgrprotos.h"
#include "utils/memutils.h"
#include "utils/numeric.h"
#include "utils/timestamp.h"

#include "core/decimal.h"
#include "features/define/aggregate.h"
#include "features/define/computed.h"
#include "features/define/feature.h"
#include "features/define/key_order.h"
#include "features/eval/identity.h"
#include "features/eval/trial.h"

static inline bool measure_row(RaFeatureSet *fs, RaEntity *entity, RaValue *values,
							   const RaValue *other, const Bitmapset *changed);
static void check_summand(RaFeatureSet *fs, RaMeasure *measure, const RaValue *value);
static bool measure_evaluate(RaFeatureSet *fs, RaMeasure *measure, Datum *value, bool *isnull);
static Datum pack_columns(const RaFeatureSet *fs, const Bitmapset *columns);

int
ra_captured_index(const RaFeatureSet *fs, AttrNumber attno)
{
	int			lo = 0;
	int			hi = fs->ncaptured - 1;

	while (lo <= hi)
	{
		int			mid = (lo + hi) / 2;

		if (fs->captured[mid] == attno)
			return mid;
		if (fs->captured[mid] < attno)
			lo = mid + 1;
		else
			hi = mid - 1;
	}
	elog(ERROR, "column %d of stream \"%s\" is not captured", attno, fs->name);
	return -1;
}

Datum
ra_row_value(const RaFeatureSet *fs, const RaRow *row, AttrNumber attno, bool *isnull)
{
	int			i;

	if (unlikely(attno >= RA_FIRST_COMPUTED))
		return ra_computed_value(unconstify(RaFeatureSet *, fs), ra_computed(fs, attno), row, isnull);
	if (unlikely(row == NULL))
		return slot_getattr(fs->row, attno, isnull);
	i = ra_captured_index(fs, attno);
	*isnull = row->nulls[i];
	return row->values[i];
}

bool
ra_rows_differ(const RaFeatureSet *fs, const RaRow *a, const RaRow *b, AttrNumber attno)
{
	Form_pg_attribute att = TupleDescAttr(fs->row->tts_tupleDescriptor, attno - 1);
	int			i = ra_captured_index(fs, attno);

	return a->nulls[i] != b->nulls[i] ||
		(!a->nulls[i] && !datum_image_eq(a->values[i], b->values[i], att->attbyval, att->attlen));
}

Bitmapset *
ra_changed_columns(const RaFeatureSet *fs, const RaRow *a, const RaRow *b)
{
	Bitmapset  *columns = NULL;

	for (int i = 0; i < fs->ncaptured; i++)
	{
		if (ra_rows_differ(fs, a, b, fs->captured[i]))
			columns = bms_add_member(columns, fs->captured[i]);
	}
	return columns;
}

bool
ra_affects_entity(const RaFeatureSet *fs, const RaEntity *entity, const Bitmapset *columns)
{
	bool		affects = bms_is_member(fs->time_attno, columns) ||
		(entity->columns.computed && entity->columns.n > 0);

	for (int i = 0; i < fs->key.n; i++)
		affects |= bms_is_member(fs->key.attnos[i], columns);
	for (int i = 0; i < entity->columns.n && !affects; i++)
		affects = bms_is_member(entity->columns.attnos[i], columns);
	for (int m = 0; m < entity->spec.nmeasures && !affects; m++)
		affects = entity->measures[m].is_packed ||
			bms_overlap(entity->measures[m].columns, columns);
	return affects;
}

Datum *
ra_entity_values(const RaFeatureSet *fs, const RaColumns *columns, const RaRow *row)
{
	Datum	   *values = palloc(columns->n * sizeof(Datum));

	for (int i = 0; i < columns->n; i++)
	{
		bool		isnull;

		values[i] = ra_row_value(fs, row, columns->attnos[i], &isnull);
		if (isnull && columns->computed)
			ereport(ERROR,
					(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
					 errmsg("the entity \"%s\" of an event has changed while it was scored",
							columns->names[i])));
	}
	return values;
}

Datum *
ra_lookup_values(const RaFeatureSet *fs, const RaColumns *columns, const RaRow *row)
{
	Datum	   *values = palloc(columns->n * sizeof(Datum));
	bool		isnull = false;

	for (int i = 0; i < columns->n && !isnull; i++)
		values[i] = ra_row_value(fs, row, columns->attnos[i], &isnull);
	return isnull ? NULL : values;
}

/* Hash one value with the type's own extended hash function: equal values hash equal */
static uint64
hash_value(const RaColumns *columns, int i, Datum value, uint64 seed)
{
	return DatumGetUInt64(FunctionCall2Coll((FmgrInfo *) &columns->hash[i], columns->collations[i],
											value, UInt64GetDatum(seed)));
}

bool
ra_time_value(const RaFeatureSet *fs, Datum value, int64 *time)
{
	if (fs->time_type == DATEOID)
	{
		DateADT		day = DatumGetDateADT(value);

		*time = (int64) day * USECS_PER_DAY;
		return !DATE_NOT_FINITE(day) && IS_VALID_TIMESTAMP(*time);
	}
	*time = DatumGetTimestamp(value);
	return !TIMESTAMP_NOT_FINITE(*time);
}

bool
ra_row_time(const RaFeatureSet *fs, const RaRow *row, int64 *time)
{
	bool		isnull;
	Datum		value = ra_row_value(fs, row, fs->time_attno, &isnull);

	return !isnull && ra_time_value(fs, value, time);
}

void
ra_row_identify(const RaFeatureSet *fs, RaRow *row)
{
	bool		isnull;
	uint64		seed = ra_cache_seed(0);
	int			i;

	row->timed = ra_row_time(fs, row, &row->time);
	if (!row->timed)
		row->time = 0;

	for (i = 0; i < fs->key.n; i++)
	{
		Datum		v = ra_row_value(fs, row, fs->key.attnos[i], &isnull);

		seed = isnull ? hash_combine64(seed, 1) : hash_value(&fs->key, i, v, seed);
	}
	row->key = seed;
}

void
ra_row_store(RaFeatureSet *fs, const RaRow *row)
{
	TupleTableSlot *slot = fs->row;
	int			i;

	/* columns that are not captured are never read, and NULL */
	if (TTS_EMPTY(slot))
		ExecStoreAllNullTuple(slot);
	for (i = 0; i < fs->ncaptured; i++)
	{
		slot->tts_values[fs->captured[i] - 1] = row->values[i];
		slot->tts_isnull[fs->captured[i] - 1] = row->nulls[i];
	}
	slot->tts_nvalid = slot->tts_tupleDescriptor->natts;
	fs->row_serial++;
}

static inline RaEntityId
begin_id(const RaColumns *columns)
{
	return (RaEntityId) {false, {{ra_cache_seed(0) ^ columns->n, ra_cache_seed(1) ^ columns->n}}};
}

static inline void
add_to_id(RaEntityId *id, const RaColumns *columns, int i, Datum value)
{
	id->hash.h[0] = hash_value(columns, i, value, id->hash.h[0]);
	id->hash.h[1] = hash_value(columns, i, value, id->hash.h[1]);
}

RaEntityId
ra_entity_id(const RaFeatureSet *fs, const RaColumns *columns, const RaRow *row)
{
	RaEntityId	id = begin_id(columns);

	if (columns->foreign)
		return id;
	for (int i = 0; i < columns->n; i++)
	{
		bool		isnull;
		Datum		v = ra_row_value(fs, row, columns->attnos[i], &isnull);

		if (isnull)
			return id;
		add_to_id(&id, columns, i, v);
	}
	id.present = true;
	return id;
}

RaEntityId
ra_entity_id_of(const RaColumns *columns, const Datum *values)
{
	RaEntityId	id = begin_id(columns);

	for (int i = 0; i < columns->n; i++)
		add_to_id(&id, columns, i, values[i]);
	id.present = true;
	return id;
}

RaEntityId
ra_own_id(const RaFeatureSet *fs, const RaEntity *entity, const RaRow *row, bool refused)
{
	RaEntityId	nobody = {false};

	if (entity->counts == (refused ? RA_COUNTS_STORED : RA_COUNTS_REFUSED))
		return nobody;
	return ra_entity_id(fs, &entity->columns, row);
}

bool
ra_measure_row(RaFeatureSet *fs, RaEntity *entity, RaValue *values)
{
	return measure_row(fs, entity, values, NULL, NULL);
}

/*
 * Do the work of ra_measure_row().  Unless "other" is NULL, it has the values of another version of
 * the row, which differs in the "changed" columns.  The return value is then meaningless.
 */
static inline bool
measure_row(RaFeatureSet *fs, RaEntity *entity, RaValue *values, const RaValue *other,
			const Bitmapset *changed)
{
	bool		fits = true;
	int			n = entity->spec.nmeasures;

	if (entity->spec.ordered)
		ra_key_order_value(fs, NULL, &values[--n]);
	for (int m = 0; m < n; m++)
	{
		RaMeasure  *measure = &entity->measures[m];
		Datum		value = (Datum) 0;
		bool		isnull = true;
		bool		counts;

		values[m].state = RA_VALUE_NONE;
		values[m].known = false;
		values[m].scale = 0;
		values[m].dscale = 0;
		values[m].len = 0;
		values[m].v.h = 0;
		if (unlikely(entity->left_out & (UINT64CONST(1) << m)))
			continue;
		if (other != NULL && !measure->is_packed && !bms_overlap(measure->columns, changed))
		{
			values[m] = other[m];
			continue;
		}
		if (measure->attno > 0 && measure->filter == NULL)
		{
			value = fs->row->tts_values[measure->attno - 1];
			isnull = fs->row->tts_isnull[measure->attno - 1];
			counts = !isnull;
		}
		else if (measure->value == NULL && measure->attno == 0 && measure->filter == NULL)
			counts = true;
		else
			counts = ra_measure_evaluate(fs, measure, &value, &isnull);
		if (counts && !ra_measure_value(measure, value, &values[m]))
			fits = false;
		else if (!counts && measure->compared && !isnull)
		{
			(void) ra_measure_value(measure, value, &values[m]);
			values[m].state = RA_VALUE_NONE;
		}
		if (counts && measure->summed)
			check_summand(fs, measure, &values[m]);
	}
	return fits;
}

/*
 * Report a summand of -Infinity as a failure of the feature.  It still counts, as it does in SQL,
 * so no limit on the sum can be exceeded while it is in the window; see also score/unknown.c.
 */
static void
check_summand(RaFeatureSet *fs, RaMeasure *measure, const RaValue *value)
{
	RaFailure	failure = {ERRCODE_NUMERIC_VALUE_OUT_OF_RANGE, false, "a summand is -Infinity"};
	bool		infinite = measure->value_class == RA_CLASS_FLOAT8 ?
		value->v.f == -get_float8_infinity() : value->state == RA_VALUE_NINF;

	if (unlikely(infinite) && ra_failure_hook != NULL)
		ra_failure_hook(fs, &measure->expr, &failure);
}

bool
ra_values_fit(const RaEntity *entity, const RaValue *values)
{
	for (int m = 0; m < entity->spec.nmeasures; m++)
	{
		if (ra_value_is_wide(&values[m]))
			return false;
	}
	return true;
}

void
ra_measure_entities(RaFeatureSet *fs, const RaRow *row, RaEntityId **ids, RaValue ***measures)
{
	ra_measure_entities_wide(fs, row, ids, measures);
	for (int i = 0; i < fs->nentities; i++)
	{
		if (!ra_values_fit(&fs->entities[i], (*measures)[i]))
			(*measures)[i] = NULL;
	}
}

void
ra_measure_entities_wide(RaFeatureSet *fs, const RaRow *row, RaEntityId **ids, RaValue ***measures)
{
	ra_measure_affected(fs, row, NULL, NULL, ids, measures);
}

void
ra_measure_affected(RaFeatureSet *fs, const RaRow *row, const Bitmapset *changed,
					RaValue *const *other, RaEntityId **ids, RaValue ***measures)
{
	*ids = palloc0(Max(fs->nentities, 1) * sizeof(RaEntityId));
	*measures = (RaValue **) palloc0(Max(fs->nentities, 1) * sizeof(RaValue *));
	ResetExprContext(fs->econtext);
	ra_row_store(fs, row);
	for (int i = 0; i < fs->nentities; i++)
	{
		RaEntity   *entity = &fs->entities[i];

		if (changed != NULL && !ra_affects_entity(fs, entity, changed))
			continue;
		(*ids)[i] = ra_own_id(fs, entity, row, false);
		(*measures)[i] = palloc(Max(entity->spec.nmeasures, 1) * sizeof(RaValue));
		(void) measure_row(fs, entity, (*measures)[i], other != NULL ? other[i] : NULL, changed);
	}
}

bool
ra_measure_evaluate(RaFeatureSet *fs, RaMeasure *measure, Datum *value, bool *isnull)
{
	MemoryContext cxt = CurrentMemoryContext;
	volatile bool counts = false;
	volatile int tries = 0;

	while (tries < 2)
	{
		PG_TRY();
		{
			ra_evaluation_begin(&measure->expr);
			counts = measure_evaluate(fs, measure, value, isnull);
			ra_evaluation_end();
			measure->expr.hung = 0;
			tries = 2;
		}
		PG_CATCH();
		{
			RaFailure	failure;

			ra_trial_failed(&failure, cxt);
			counts = false;
			tries = failure.out_of_time ? tries + 1 : 2;
			if (tries == 2 && ra_failure_hook != NULL)
				ra_failure_hook(fs, &measure->expr, &failure);
		}
		PG_END_TRY();
	}
	return counts;
}

/* Tell each lookup which features have it */
static void
list_features(RaFeatureSet *fs)
{
	int		   *next = MemoryContextAlloc(fs->cxt, Max(fs->nfeatures, 1) * sizeof(int));

	for (int l = 0; l < fs->nlookups; l++)
	{
		fs->lookups[l].features = next;
		for (int f = 0; f < fs->nfeatures; f++)
		{
			if (fs->features[f].lookup == l)
				*next++ = f;
		}
		fs->lookups[l].nfeatures = (int) (next - fs->lookups[l].features);
	}
}

/* Do two features of one window's length come of the same aggregate, as sum and avg do? */
static bool
asks_the_same(const RaFeature *a, const RaFeature *b)
{
	const RaAggregateKind *kind = &ra_aggregates[a->function];
	const RaAggregateKind *other = &ra_aggregates[b->function];

	return kind->look == RA_READ_SUMMARY && other->look == RA_READ_SUMMARY &&
		(kind->want & ~other->want) == 0 &&
		a->lookup == b->lookup && a->measure == b->measure && a->since == b->since &&
		a->include_current == b->include_current;
}

/*
 * Make an entity's windows sort the events of equal time by key, which takes one more measure.  An
 * entity that has none to spare keeps them in arrival order while its window is cached.
 */
static void
order_by_key(const RaFeatureSet *fs, RaEntity *entity)
{
	RaWindowSpec *spec = &entity->spec;

	if (spec->ordered || spec->nmeasures == RA_MAX_MEASURES)
		return;
	spec->ordered = true;
	spec->measures[spec->nmeasures++] = (RaMeasureSpec) {
		.kind = ra_key_order_is_word(fs) ? RA_MEASURE_WORD : RA_MEASURE_BYTES,
		.always = true
	};
}

void
ra_features_arrange(RaFeatureSet *fs)
{
	int			f,
				g;

	list_features(fs);
	for (f = 0; f < fs->nfeatures; f++)
	{
		RaFeature  *feature = &fs->features[f];
		int			entity = fs->lookups[feature->lookup].entity;
		RaEntity   *e = &fs->entities[entity];
		RaMeasureSpec *spec = &e->spec.measures[feature->measure];
		int64		span = feature->span + feature->span_months * (31 * USECS_PER_DAY);
		bool		shared = false;

		feature->answer = f;
		if (e->hops != NULL)
		{
			MemoryContext caller = MemoryContextSwitchTo(fs->cxt);

			fs->hops = bms_add_member(fs->hops, f);
			MemoryContextSwitchTo(caller);
		}
		if (!ra_entity_has_windows(e))
			continue;

		/* a day may be longer, or missing, where clocks or the date line have moved */
		if (feature->zone != NULL)
			span += USECS_PER_DAY;
		if (feature->function == RA_AGG_LAG || feature->function == RA_AGG_FIRST ||
			feature->since >= 0 || feature->last != NULL)
			order_by_key(fs, e);
		e->read_own |= fs->lookups[feature->lookup].own;
		e->max_span = Max(e->max_span, span + e->delay);
		if (feature->function == RA_AGG_SUM || feature->function == RA_AGG_AVG)
			e->measures[feature->measure].summed = true;
		feature->needs_values = ra_aggregate_needs_values(feature->function);
		if (feature->needs_values)
			e->measures[feature->measure].values_span =
				Max(e->measures[feature->measure].values_span, span + e->delay);
		if (spec->kind == RA_MEASURE_HASH)
		{
			spec->span = Max(spec->span, span);
			spec->distinct |= !feature->needs_values;
		}

		feature->begin = feature->noted = 0;
		for (g = 0; g < f; g++)
		{
			RaFeature  *other = &fs->features[g];

			if (fs->lookups[other->lookup].entity != entity)
				continue;
			if (other->span == feature->span && other->span_months == feature->span_months &&
				other->zone == feature->zone &&
				other->calendar.fs == NULL && feature->calendar.fs == NULL)
			{
				feature->begin = other->begin;
				shared = true;
				if (feature->answer == f && asks_the_same(feature, other))
					feature->answer = other->answer;
			}
			else if (!shared)
				feature->begin = Max(feature->begin, other->begin + 1);
			if (other->measure == feature->measure)
			{
				const RaAggregateKind *kind = &ra_aggregates[other->function];

				if (ra_aggregates[feature->function].look == RA_READ_PERCENTILE)
					feature->noted += kind->look == RA_READ_PERCENTILE;
				else if (ra_aggregate_tallies(feature->function))
					feature->noted += ra_aggregate_tallies(other->function);
				else
					feature->noted += kind->look == RA_READ_DISTINCT ||
						(kind->want & (RA_WANT_MIN | RA_WANT_MAX)) != 0;
			}
		}
		if (spec->kind == RA_MEASURE_HASH && span == spec->span)
			spec->begin = feature->begin;
		if (ra_aggregates[feature->function].look == RA_READ_PERCENTILE &&
			feature->noted < RA_FRACTIONS)
			e->spec.fractions[feature->measure][feature->noted] = (float) feature->fraction;
	}
	for (RaEntity *e = fs->entities; e < fs->entities + fs->nentities; e++)
	{
		for (int m = 0; m < e->spec.nmeasures; m++)
		{
			int64		less = e->max_span - e->measures[m].values_span;

			/* as in ra_kept_from() */
			e->spec.unread[m] = less + less / 16;
		}
	}
}

/* Filter and value in the owner's name; false: does not count */
static bool
measure_evaluate(RaFeatureSet *fs, RaMeasure *measure, Datum *value, bool *isnull)
{
	static const RaNature without_settings = {.may_fail = true};
	RaIdentity	save;
	bool		counts = true;

	/* undoing SET costs more than most filters, so only those pay for it that can need it */
	ra_become_to_evaluate(measure->owner, measure->no_settings ? &without_settings : &fs->nature,
						  &save);
	if (measure->filter)
	{
		bool		filter_null;
		Datum		d = ExecEvalExprSwitchContext(measure->filter, fs->econtext, &filter_null);

		counts = !filter_null && DatumGetBool(d);
	}
	if (counts || measure->compared)
	{
		if (measure->attno > 0)
		{
			*value = fs->row->tts_values[measure->attno - 1];
			*isnull = fs->row->tts_isnull[measure->attno - 1];
			counts = counts && !*isnull;
		}
		else if (measure->is_packed)
		{
			MemoryContext caller = MemoryContextSwitchTo(fs->econtext->ecxt_per_tuple_memory);

			*value = pack_columns(fs, measure->packs);
			*isnull = false;
			MemoryContextSwitchTo(caller);
		}
		else if (measure->value)
		{
			*value = ExecEvalExprSwitchContext(measure->value, fs->econtext, isnull);
			counts = counts && !*isnull;
		}
	}
	ra_unbecome(&save);
	return counts;
}

bool
ra_measure_value(RaMeasure *measure, Datum value, RaValue *out)
{
	out->state = RA_VALUE_FINITE;
	switch (measure->value_class)
	{
		case RA_CLASS_NONE:
			break;
		case RA_CLASS_BOOL:
			out->v.i = DatumGetBool(value);
			break;
		case RA_CLASS_INT2:
			out->v.i = DatumGetInt16(value);
			break;
		case RA_CLASS_INT4:
			out->v.i = DatumGetInt32(value);
			break;
		case RA_CLASS_INT8:
			out->v.i = DatumGetInt64(value);
			break;
		case RA_CLASS_DATE:
			out->v.i = DatumGetDateADT(value);
			break;
		case RA_CLASS_TIMESTAMP:
			out->v.i = DatumGetTimestamp(value);
			break;
		case RA_CLASS_NUMERIC:
			{
				struct varlena *v = (struct varlena *) DatumGetPointer(value);

				/* 1-byte headers are fine, compressed or external ones not */
				if (VARATT_IS_EXTENDED(v) && !VARATT_IS_SHORT(v))
					v = PG_DETOAST_DATUM_PACKED(value);
				ra_decimal_read(VARDATA_ANY(v), VARSIZE_ANY_EXHDR(v), out);
				if (out->state != RA_VALUE_NONE)
					break;
				out->len = VARSIZE_ANY(v);
				out->v.p = memcpy(palloc(out->len), v, out->len);
				return false;
			}
		case RA_CLASS_FLOAT8:
			out->v.f = DatumGetFloat8(value);
			break;
		case RA_CLASS_HASH:
			out->v.h = ra_measure_hash(measure, value);
			out->known = true;
			break;
		case RA_CLASS_WORD:
			/* as it comes from a tuple: see hash.c */
			if (measure->typlen == sizeof(int32))
				value = Int32GetDatum(DatumGetInt32(value));
			out->v.h = (uint64) value;
			break;
		case RA_CLASS_BYTES:
			if (measure->typlen == -1)
				value = PointerGetDatum(PG_DETOAST_DATUM(value));
			/* a computed value lives no longer than the expression context */
			if (measure->attno == 0)
				value = datumCopy(value, false, measure->typlen);
			out->len = datumGetSize(value, false, measure->typlen);
			out->v.p = DatumGetPointer(value);
			break;
	}
	return true;
}

char *
ra_key_text(const RaFeatureSet *fs, const RaRow *row)
{
	StringInfoData buf;
	int			i;

	initStringInfo(&buf);
	for (i = 0; i < fs->key.n; i++)
	{
		bool		isnull;
		Datum		v = ra_row_value(fs, row, fs->key.attnos[i], &isnull);
		char	   *text = isnull ? NULL : OutputFunctionCall(&fs->key.output[i], v);
		const char *p;
		bool		quote;

		if (fs->key.n == 1)
			return text ? text : pstrdup("");
		appendStringInfoChar(&buf, i == 0 ? '(' : ',');
		if (text == NULL)
			continue;
		/* unambiguous, in the way of a row value's text */
		quote = *text == '\0' || strpbrk(text, "\"\\(), \t\n\r\v\f") != NULL;
		if (quote)
			appendStringInfoChar(&buf, '"');
		for (p = text; *p; p++)
		{
			if (*p == '"' || *p == '\\')
				appendStringInfoChar(&buf, *p);
			appendStringInfoChar(&buf, *p);
		}
		if (quote)
			appendStringInfoChar(&buf, '"');
	}
	appendStringInfoChar(&buf, ')');
	return buf.data;
}

/* Pack these columns of the stored row into a bytea, which compute/last.c unpacks */
static Datum
pack_columns(const RaFeatureSet *fs, const Bitmapset *columns)
{
	StringInfoData packed;

	initStringInfo(&packed);
	appendStringInfoSpaces(&packed, VARHDRSZ);
	for (int attno = -1; (attno = bms_next_member(columns, attno)) >= 0;)
	{
		Form_pg_attribute att = TupleDescAttr(fs->row->tts_tupleDescriptor, attno - 1);
		bool		isnull = fs->row->tts_isnull[attno - 1];
		Datum		value = fs->row->tts_values[attno - 1];
		char	   *end;

		if (!isnull && att->attlen == -1)
			value = PointerGetDatum(PG_DETOAST_DATUM(value));
		enlargeStringInfo(&packed,
						  (int) datumEstimateSpace(value, isnull, att->attbyval, att->attlen));
		end = packed.data + packed.len;
		datumSerialize(value, isnull, att->attbyval, att->attlen, &end);
		packed.len = (int) (end - packed.data);
	}
	SET_VARSIZE(packed.data, packed.len);
	return PointerGetDatum(packed.data);
}
