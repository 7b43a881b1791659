/*
 * basis.c
 *	  What a screen has read to decide a row, so that the worker need not score the row again.
 *
 * The screen passes on which features its score depends on, and for each of their windows a hash of
 * their values.  If another row may have changed a window unseen, the worker computes its features
 * again.  If the hashes are the same, so is the score (worker/score/rulings.c).  Features of sources are
 * left out, like references: other tables count as they were when the row was screened.
 *
 * The screen's rule set has only a part of the stream's features, in the same order
 * (rules/load/rules/screened.c).  So both sides number the windows in the order of their first features.
 */
#include "postgres.h"

#include "common/hashfn.h"
#include "lib/stringinfo.h"
#include "utils/datum.h"
#include "utils/snapmgr.h"

#include "base/compat.h"
#include "features/cache/cache.h"
#include "features/reference/reference.h"
#include "rules/load/features/models.h"
#include "rules/score/basis.h"

static void note_reference(StringInfo basis, const RaReference *reference);
static void add_note(StringInfo basis, RaBasisKind kind, int32 id, int32 value);
static bool is_first_used(const RaFeatureSet *fs, const bool *used, int f);
static uint32 digest_values(const RaFeatureSet *fs, const bool *used, int lookup);
static uint64 digest_measure(const RaEntity *entity, const RaValue *values, int m, uint64 digest);

static inline const RaEntity *
entity_of(const RaFeatureSet *fs, int f)
{
	return &fs->entities[fs->lookups[fs->features[f].lookup].entity];
}

static inline const uint32 *
digests_of(const RaBasis *basis)
{
	return (const uint32 *) (basis->notes + basis->nnotes);
}


RaBasis *
ra_basis_make(RaRuleSet *rs, const RaWindowAccess *look, const bool *used, bool timed, uint64 since)
{
	const RaFeatureSet *fs = &rs->fs;
	RaBasis		head = {.version = fs->version};
	bool	   *compared = palloc(fs->nfeatures);
	StringInfoData data;

	for (int f = 0; f < fs->nfeatures; f++)
		compared[f] = used[f] && entity_of(fs, f)->source == NULL;
	head.xmin = GetActiveSnapshot()->xmin;
	head.xmax = GetActiveSnapshot()->xmax;
	head.own = ra_basis_own(fs, compared, look->ids, look->lookups, look->measures);
	initStringInfo(&data);
	appendBinaryStringInfo(&data, (const char *) &head, offsetof(RaBasis, notes));
	for (int r = 0; r < fs->nreferences; r++)
	{
		const RaReference *reference = &fs->references[r];

		/* skip a reference that a window's values depend on: the worker looks that up, and counts it, itself */
		if (reference->in_windows == NULL && reference->row_serial > since &&
			reference->row_serial <= fs->row_serial)
			note_reference(&data, reference);
	}
	for (RaRule *rule = rs->rules; timed && rule < rs->rules + rs->nrules; rule++)
	{
		if (rule->time_ns > 0)
			add_note(&data, RA_BASIS_TIME, rule->expr.id,
					 (int32) Min(rule->time_ns / 1000, PG_INT32_MAX / 2));
		rule->time_ns = 0;
	}
	for (int f = 0; f < fs->nfeatures; f++)
	{
		uint32		digest;

		if (!is_first_used(fs, compared, f))
			continue;
		digest = digest_values(fs, compared, fs->features[f].lookup);
		appendBinaryStringInfo(&data, (const char *) &digest, sizeof(digest));
		((RaBasis *) data.data)->nwindows++;
	}
	for (int f = 0; f < fs->nfeatures; f++)
	{
		if (f % 8 == 0)
			appendStringInfoChar(&data, 0);
		((uint8 *) data.data)[data.len - 1] |= compared[f] << (f % 8);
	}
	((RaBasis *) data.data)->size = data.len;
	return (RaBasis *) data.data;
}

/* Append the notes about a reference's latest lookup */
static void
note_reference(StringInfo basis, const RaReference *reference)
{
	const RaReferenceRow *row = reference->row;

	add_note(basis, row != NULL ? RA_BASIS_ROW : RA_BASIS_NO_ROW, reference->id, 0);
	for (int attno = 0; row != NULL && (attno = bms_next_member(reference->columns, attno)) >= 0;)
	{
		if (((const bool *) (row->values + row->n))[reference->place[attno]])
			add_note(basis, RA_BASIS_NULL, reference->id, attno);
	}
}

/* Append a note to an RaBasis that has nothing after its notes yet */
static void
add_note(StringInfo basis, RaBasisKind kind, int32 id, int32 value)
{
	RaBasisNote	note = {kind, id, value};

	appendBinaryStringInfo(basis, (const char *) &note, sizeof(note));
	((RaBasis *) basis->data)->nnotes++;
}

bool *
ra_basis_used(const RaFeatureSet *fs, const RaBasis *basis)
{
	const uint8 *bits = (const uint8 *) (digests_of(basis) + basis->nwindows);
	int			nbits = 8 * (int) ((const uint8 *) basis + basis->size - bits);
	bool	   *used = palloc0(fs->nfeatures);

	for (int f = 0, bit = 0; f < fs->nfeatures && bit < nbits; f++)
	{
		if (!fs->features[f].screened)
			continue;
		used[f] = (bits[bit / 8] >> (bit % 8) & 1) != 0;
		bit++;
	}
	return used;
}

bool
ra_basis_matches(const RaFeatureSet *fs, const RaBasis *basis, const bool *compared)
{
	const bool *used = ra_basis_used(fs, basis);
	int			n = 0;

	for (int f = 0; f < fs->nfeatures; f++)
	{
		if (!is_first_used(fs, used, f))
			continue;
		if (n == basis->nwindows ||
			(compared[fs->features[f].lookup] &&
			 digests_of(basis)[n] != digest_values(fs, used, fs->features[f].lookup)))
			return false;
		n++;
	}
	return true;
}

Bitmapset *
ra_basis_omits(const RaRuleSet *rs)
{
	Bitmapset  *columns = NULL;

	for (int r = 0; r < rs->nrules; r++)
		columns = bms_add_members(columns, rs->rules[r].columns);
	for (int m = 0; m < rs->nmodels; m++)
		columns = bms_add_members(columns, rs->models[m].columns);
	for (int f = 0; f < rs->fs.nfeatures; f++)
	{
		if (entity_of(&rs->fs, f)->source != NULL)
			columns = bms_add_members(columns, rs->feature_columns[f]);
	}
	return columns;
}

/* Is this the first feature of its lookup that is used? */
static bool
is_first_used(const RaFeatureSet *fs, const bool *used, int f)
{
	const int  *first = fs->lookups[fs->features[f].lookup].features;

	while (used[f] && !used[*first])
		first++;
	return used[f] && *first == f;
}

/* Hash the IDs and the stored values of a lookup's used features */
static uint32
digest_values(const RaFeatureSet *fs, const bool *used, int lookup)
{
	uint64		digest = ra_cache_seed(0);

	for (int i = 0; i < fs->lookups[lookup].nfeatures; i++)
	{
		int			f = fs->lookups[lookup].features[i];
		const RaFeature *feature = &fs->features[f];
		Datum		value = fs->values->tts_values[f];
		const void *bytes = &value;
		Size		size = sizeof(Datum);

		if (!used[f])
			continue;
		digest = hash_combine64(digest, feature->feature_id);
		if (fs->values->tts_isnull[f])
			continue;
		if (feature->result_typlen == -1)
		{
			struct varlena *whole = PG_DETOAST_DATUM_PACKED(value);

			bytes = VARDATA_ANY(whole);
			size = VARSIZE_ANY_EXHDR(whole);
		}
		else if (!feature->result_typbyval)
		{
			bytes = DatumGetPointer(value);
			size = datumGetSize(value, false, feature->result_typlen);
		}
		digest = hash_bytes_extended(bytes, (int) size, digest);
	}
	return (uint32) digest;
}

uint64
ra_basis_own(const RaFeatureSet *fs, const bool *used, const RaEntityId *ids,
			 const RaEntityId *lookups, RaValue *const *measures)
{
	uint64		digest = 0;

	for (const RaFeature *feature = fs->features; feature < fs->features + fs->nfeatures; feature++)
	{
		int			e = fs->lookups[feature->lookup].entity;
		const RaEntity *entity = &fs->entities[e];

		if (!used[feature - fs->features] || !lookups[feature->lookup].present)
			continue;
		digest = hash_combine64(digest, lookups[feature->lookup].hash.h[0]);
		digest = hash_combine64(digest, ids[e].present ? ids[e].hash.h[0] : 0);
		if (measures[e] == NULL || !ra_entity_has_windows(entity))
			continue;
		digest = digest_measure(entity, measures[e], feature->measure, digest);
		if (feature->since >= 0)
			digest = digest_measure(entity, measures[e], feature->since, digest);
		if (feature->function == RA_AGG_LAG)
			digest = digest_measure(entity, measures[e], feature->which, digest);
	}
	return digest;
}

/* Add a row's value of one of an entity's measures to a hash */
static uint64
digest_measure(const RaEntity *entity, const RaValue *values, int m, uint64 digest)
{
	const RaValue *value = &values[m];

	digest = hash_combine64(digest, value->state << 16 | value->dscale << 8 | (uint8) value->scale);
	if (entity->spec.measures[m].kind == RA_MEASURE_BYTES && value->state != RA_VALUE_NONE)
		return hash_bytes_extended(value->v.p, (int) value->len, digest);
	return hash_combine64(digest, value->v.h);
}
