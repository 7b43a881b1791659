/*
 * mode.c
 *	  The mode aggregate: the most frequent value.
 *
 * SQL's mode() sorts all values.  This code counts them in a hash table, which is faster, and
 * compares values only to break ties.  Values other than numbers and times are counted by their
 * bytes.  If equal values can differ in these, their counts are added up afterwards.  Of equal
 * values, the latest is returned.
 *
 * Usually the window has already done the counting (core/window/window_mode.c) and passes only the
 * most frequent values.  It passes all if they can have several spellings.
 */
#include "postgres.h"

#include <math.h>

#include "access/nbtree.h"
#include "common/hashfn.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/typcache.h"

#include "features/define/aggregate.h"
#include "features/define/mode.h"

/* Hash table entry: a value and its count */
typedef struct Counted
{
	const RaValue *value;
	uint64		n;				/* number of occurrences of the value; 0 if the slot is empty */
	uint32		latest;			/* position of its last occurrence */
} Counted;

static Counted *find_slot(const RaMeasure *measure, Counted *table, uint64 size,
						  const RaValue *value);
static Counted *grow_table(const RaMeasure *measure, Counted *table, uint64 size);
static uint64 merge_spellings(const RaMeasure *measure, Counted *table, uint64 size);
static int	counted_cmp(const void *a, const void *b, void *arg);
static RaValue rescale(const RaValue *own, int scale);
static uint64 hash_of(const RaMeasure *measure, const RaValue *value);
static bool is_equal(const RaMeasure *measure, const RaValue *a, const RaValue *b);
static int	compare(const RaMeasure *measure, Datum a, Datum b);
static int	datum_cmp(const void *a, const void *b, void *arg);


RaValue
ra_mode(const RaMeasure *measure, const RaValues *values, const RaValue *own)
{
	uint64		size = 16;		/* usually there are few distinct values */
	uint64		different = 0;
	Counted    *table = palloc0(size * sizeof(Counted));
	Counted		best = {NULL, 0};
	RaValue		scaled;
	RaValue		result;

	for (uint32 i = 0; i < values->n && own != NULL; i++)
	{
		/* all finite values of a window have the same scale */
		if (values->values[i].state != RA_VALUE_FINITE)
			continue;
		scaled = rescale(own, values->values[i].scale);
		own = &scaled;
		break;
	}
	for (uint32 i = 0; i < values->n + (own != NULL); i++)
	{
		const RaValue *value = i < values->n ? &values->values[i] : own;
		Counted    *place = find_slot(measure, table, size, value);

		place->value = value;
		place->latest = i;
		if (place->n++ == 0 && ++different == size / 2)
		{
			table = grow_table(measure, table, size);
			size *= 2;
		}
	}
	if (measure->several_spellings)
		size = merge_spellings(measure, table, size);
	for (uint64 place = 0; place < size; place++)
	{
		if (table[place].n > best.n ||
			(table[place].n > 0 && table[place].n == best.n &&
			 compare(measure, ra_value_datum(measure, table[place].value),
					 ra_value_datum(measure, best.value)) < 0))
			best = table[place];
	}
	result = *best.value;
	pfree(table);
	return result;
}

Datum
ra_mode_exact(const RaMeasure *measure, const Datum *values, int64 n)
{
	Datum	   *sorted = palloc_extended(n * sizeof(Datum), MCXT_ALLOC_HUGE);
	int64		best = 0;
	int64		most = 0;
	int64		first = 0;

	memcpy(sorted, values, n * sizeof(Datum));
	qsort_arg(sorted, n, sizeof(Datum), datum_cmp, (void *) measure);
	for (int64 i = 0; i < n; i++)
	{
		if (compare(measure, sorted[first], sorted[i]) != 0)
			first = i;
		if (i - first + 1 > most)
		{
			most = i - first + 1;
			best = i;
		}
	}
	return ra_last_equal(measure, values, n, sorted[best]);
}

Datum
ra_last_equal(const RaMeasure *measure, const Datum *values, int64 n, Datum value)
{
	while (n > 1 && compare(measure, values[n - 1], value) != 0)
		n--;
	return values[n - 1];
}

/* Can equal values have different bytes?  B-tree's equalimage function knows. */
bool
ra_has_several_spellings(const RaMeasure *measure)
{
	TypeCacheEntry *type;
	Oid			equal_image;

	if (measure->value_class != RA_CLASS_BYTES)
		return false;
	type = lookup_type_cache(measure->type, TYPECACHE_BTREE_OPFAMILY);
	equal_image = get_opfamily_proc(type->btree_opf, type->btree_opintype, type->btree_opintype,
									BTEQUALIMAGE_PROC);
	return !OidIsValid(equal_image) ||
		!DatumGetBool(OidFunctionCall1Coll(equal_image, measure->collation,
										   ObjectIdGetDatum(type->btree_opintype)));
}

/* Turn the hash table into an array with one entry for all equal values, and return its length */
static uint64
merge_spellings(const RaMeasure *measure, Counted *table, uint64 size)
{
	uint64		n = 0;
	uint64		last = 0;

	for (uint64 i = 0; i < size; i++)
	{
		if (table[i].n > 0)
			table[n++] = table[i];
	}
	qsort_arg(table, n, sizeof(Counted), counted_cmp, (void *) measure);
	for (uint64 i = 1; i < n; i++)
	{
		uint64		total = table[last].n + table[i].n;

		if (counted_cmp(&table[last], &table[i], (void *) measure) != 0)
		{
			table[++last] = table[i];
			continue;
		}
		if (table[i].latest > table[last].latest)
			table[last] = table[i];
		table[last].n = total;
	}
	return last + 1;
}

static int
counted_cmp(const void *a, const void *b, void *arg)
{
	return compare(arg, PointerGetDatum(((const Counted *) a)->value->v.p),
				   PointerGetDatum(((const Counted *) b)->value->v.p));
}

/* Return the slot that holds the value, or the empty slot where it belongs */
static Counted *
find_slot(const RaMeasure *measure, Counted *table, uint64 size, const RaValue *value)
{
	uint64		place = hash_of(measure, value) & (size - 1);

	while (table[place].n > 0 && !is_equal(measure, table[place].value, value))
		place = (place + 1) & (size - 1);
	return &table[place];
}

/* Return a table of twice the size with the same entries, and free the old one */
static Counted *
grow_table(const RaMeasure *measure, Counted *table, uint64 size)
{
	Counted    *larger = palloc_extended(2 * size * sizeof(Counted),
										 MCXT_ALLOC_HUGE | MCXT_ALLOC_ZERO);

	for (uint64 i = 0; i < size; i++)
	{
		if (table[i].n > 0)
			*find_slot(measure, larger, 2 * size, table[i].value) = table[i];
	}
	pfree(table);
	return larger;
}

/* Convert a number to the given scale, as far as possible without losing digits or overflowing */
static RaValue
rescale(const RaValue *own, int scale)
{
	RaValue		result = *own;

	if (own->state != RA_VALUE_FINITE)
		return result;
	while (result.scale > scale && result.v.i % 10 == 0)
	{
		result.v.i /= 10;
		result.scale--;
	}
	while (result.scale < scale && result.v.i <= PG_INT64_MAX / 10 && result.v.i >= PG_INT64_MIN / 10)
	{
		result.v.i *= 10;
		result.scale++;
	}
	return result;
}

static uint64
hash_of(const RaMeasure *measure, const RaValue *value)
{
	uint64		hash;

	if (measure->value_class == RA_CLASS_BYTES)
		return hash_bytes_extended(value->v.p, (int) value->len, 0);
	if (measure->value_class == RA_CLASS_FLOAT8 && (isnan(value->v.f) || value->v.f == 0))
		return isnan(value->v.f) ? 1 : 0;
	hash = (value->v.h + value->state) * UINT64CONST(0x9E3779B97F4A7C15);
	return hash ^ (hash >> 32);
}

static bool
is_equal(const RaMeasure *measure, const RaValue *a, const RaValue *b)
{
	if (measure->value_class == RA_CLASS_BYTES)
		return a->len == b->len && memcmp(a->v.p, b->v.p, a->len) == 0;
	if (measure->value_class == RA_CLASS_FLOAT8)
		return a->v.f == b->v.f || (isnan(a->v.f) && isnan(b->v.f));
	return a->state == b->state && a->scale == b->scale && a->v.h == b->v.h;
}

static int
compare(const RaMeasure *measure, Datum a, Datum b)
{
	TypeCacheEntry *cache = lookup_type_cache(measure->type, TYPECACHE_CMP_PROC_FINFO);

	return DatumGetInt32(FunctionCall2Coll(&cache->cmp_proc_finfo, measure->collation, a, b));
}

static int
datum_cmp(const void *a, const void *b, void *arg)
{
	return compare(arg, *(const Datum *) a, *(const Datum *) b);
}
