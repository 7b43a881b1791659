/*
 * basis.c
 *	  What a screen has read to decide a row, so that the worker need not score the row again.
 *
 * The screen passes on which features its score depends on, and a hash of their values.  The worker
 * computes these features from its windows, which by then have the concurrent payments too.  If the
 * hash is the same, so is the score (worker/verdicts.c).  Features of sources are left out, like
 * references: other tables count as they were when the row was screened.
 *
 * The screen's rule set has only a part of the stream's features, in the same order
 * (rules/load/screened.c).
 */
#include "postgres.h"

#include "common/hashfn.h"
#include "lib/stringinfo.h"
#include "utils/datum.h"

#include "base/compat.h"
#include "features/cache/cache.h"
#include "features/reference/reference.h"
#include "rules/score/basis.h"

static void note_reference(StringInfo basis, const RaReference *reference);
static void add_note(StringInfo basis, RaBasisKind kind, int32 id, int32 value);
static uint64 compute_digest(const RaFeatureSet *fs, const RaBasis *basis);
static int	next_feature(const RaFeatureSet *fs, const RaBasis *basis, int f, int *place);

static inline const RaEntity *
entity_of(const RaFeatureSet *fs, int f)
{
	return &fs->entities[fs->lookups[fs->features[f].lookup].entity];
}


RaBasis *
ra_basis_make(RaRuleSet *rs, const bool *used, bool timed, uint64 since)
{
	const RaFeatureSet *fs = &rs->fs;
	RaBasis		head = {.version = fs->version};
	StringInfoData data;
	RaBasis	   *basis;

	initStringInfo(&data);
	appendBinaryStringInfo(&data, (const char *) &head, offsetof(RaBasis, notes));
	for (int r = 0; r < fs->nreferences; r++)
	{
		const RaReference *reference = &fs->references[r];

		/* the worker counts its own lookups of a reference that a window's values depend on */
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
		if (f % 8 == 0)
			appendStringInfoChar(&data, 0);
		if (used[f] && entity_of(fs, f)->source == NULL)
			((uint8 *) data.data)[data.len - 1] |= 1 << (f % 8);
	}
	basis = (RaBasis *) data.data;
	basis->size = data.len;
	basis->digest = compute_digest(fs, basis);
	return basis;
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

/* Append a note to an RaBasis that has no bitmap yet */
static void
add_note(StringInfo basis, RaBasisKind kind, int32 id, int32 value)
{
	RaBasisNote	note = {kind, id, value};

	appendBinaryStringInfo(basis, (const char *) &note, sizeof(note));
	((RaBasis *) basis->data)->nnotes++;
}

void
ra_basis_features(const RaFeatureSet *fs, const RaBasis *basis, bool *wanted)
{
	for (int f = -1, place = 0; (f = next_feature(fs, basis, f, &place)) >= 0;)
		wanted[f] = true;
}

bool
ra_basis_matches(const RaFeatureSet *fs, const RaBasis *basis)
{
	return compute_digest(fs, basis) == basis->digest;
}

/* Hash the IDs and the stored values of the features that the screen has used */
static uint64
compute_digest(const RaFeatureSet *fs, const RaBasis *basis)
{
	uint64		digest = ra_cache_seed(0);

	for (int f = -1, place = 0; (f = next_feature(fs, basis, f, &place)) >= 0;)
	{
		const RaFeature *feature = &fs->features[f];
		Datum		value = fs->values->tts_values[f];
		const void *bytes = &value;
		Size		size = sizeof(Datum);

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
	return digest;
}

/* Return the first feature after f that is in the digest, or -1.  *place counts the screen's. */
static int
next_feature(const RaFeatureSet *fs, const RaBasis *basis, int f, int *place)
{
	const uint8 *bits = (const uint8 *) (basis->notes + basis->nnotes);
	int			nbits = 8 * (int) ((const uint8 *) basis + basis->size - bits);

	while (++f < fs->nfeatures && *place < nbits)
	{
		int			bit = *place;

		if (!fs->features[f].screened)
			continue;
		(*place)++;
		if ((bits[bit / 8] >> (bit % 8) & 1) != 0)
			return f;
	}
	return -1;
}
