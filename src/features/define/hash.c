/*
 * hash.c
 *	  Hashes that stand for values: of keys, entities, and distinct values.
 *
 * PostgreSQL's extended hash functions are made for hash tables, where a
 * collision only costs time; here two values with one hash are one value.
 * Several of them collide by construction, whatever the seed: hashint8extended()
 * folds its argument to 32 bits (as equal int4 and int8 must hash equal),
 * hash_numeric_extended() ignores the sign, and a float's zero leaves the seed as
 * it is.  So these types are hashed here, and so are the types that are made of
 * them: intervals, jsonb, arrays, records and ranges.  char(n) is hashed without its
 * padding.  Other types keep their own function.
 */
#include "postgres.h"

#include <math.h>

#include "access/htup_details.h"
#include "access/transam.h"
#include "catalog/pg_type.h"
#include "common/hashfn.h"
#include "miscadmin.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/date.h"
#include "utils/float.h"
#include "utils/fmgroids.h"
#include "utils/jsonb.h"
#include "utils/lsyscache.h"
#include "utils/multirangetypes.h"
#include "utils/numeric.h"
#include "utils/rangetypes.h"
#include "utils/timestamp.h"
#include "utils/typcache.h"

#include "base/compat.h"
#include "core/window/window.h"
#include "features/define/hash.h"

/* numeric's header on disk, see core/decimal.h */
#define NUMERIC_SIGN_BITS(header)	((header) & 0xC000)
#define NUMERIC_IS_SHORT_HEADER(header) (((header) & 0x8000) != 0)
#define NUMERIC_IS_SPECIAL_HEADER(header) (NUMERIC_SIGN_BITS(header) == 0xC000)

/* How to hash the elements or one field of a value; a list of these is cached in fn_extra */
typedef struct Part
{
	Oid			type;
	int16		typlen;
	bool		typbyval;
	char		typalign;
	FmgrInfo	hash;
} Part;

static PGFunction own_function(Oid type);
static Datum hash_word(PG_FUNCTION_ARGS);
static Datum hash_half_word(PG_FUNCTION_ARGS);
static Datum hash_byte(PG_FUNCTION_ARGS);
static Datum hash_numeric_value(PG_FUNCTION_ARGS);
static Datum hash_float4_value(PG_FUNCTION_ARGS);
static Datum hash_float8_value(PG_FUNCTION_ARGS);
static Datum hash_interval_value(PG_FUNCTION_ARGS);
static Datum hash_timetz_value(PG_FUNCTION_ARGS);
static Datum hash_bpchar_value(PG_FUNCTION_ARGS);
static Datum hash_jsonb_value(PG_FUNCTION_ARGS);
static Datum hash_array_value(PG_FUNCTION_ARGS);
static Datum hash_record_value(PG_FUNCTION_ARGS);
static Datum hash_range_value(PG_FUNCTION_ARGS);
static Datum hash_multirange_value(PG_FUNCTION_ARGS);
static uint64 add_range(FmgrInfo *flinfo, uint64 hash, const RangeType *range);
static Part *find_part(FmgrInfo *flinfo, Oid type);
static uint64 add_part(uint64 hash, Part *part, Oid collation, Datum value, bool isnull);

void
ra_hash_lookup(Oid type, FmgrInfo *finfo, MemoryContext cxt)
{
	TypeCacheEntry *entry = lookup_type_cache(type, TYPECACHE_HASH_EXTENDED_PROC);
	PGFunction	own = own_function(type);

	if (!OidIsValid(entry->hash_extended_proc))
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_FUNCTION),
				 errmsg("values of type %s cannot be hashed", format_type_be(type))));
	fmgr_info_cxt(entry->hash_extended_proc, finfo, cxt);
	if (own != NULL)
		finfo->fn_addr = own;
}

int
ra_hash_version(Oid type)
{
	PGFunction	own = own_function(type);

	return own == NULL || own == hash_word || own == hash_half_word || own == hash_byte ||
		own == hash_numeric_value ? 1 : 2;
}

/* Return our hash function for a base type, or NULL if the type's own one is used */
static PGFunction
own_function(Oid type)
{
	switch (lookup_type_cache(type, TYPECACHE_HASH_EXTENDED_PROC)->hash_extended_proc)
	{
		case F_HASH_NUMERIC_EXTENDED:
			return hash_numeric_value;
		case F_HASHFLOAT4EXTENDED:
			return hash_float4_value;
		case F_HASHFLOAT8EXTENDED:
			return hash_float8_value;
		case F_INTERVAL_HASH_EXTENDED:
			return hash_interval_value;
		case F_TIMETZ_HASH_EXTENDED:
			return hash_timetz_value;
		case F_HASHBPCHAREXTENDED:
			return hash_bpchar_value;
		case F_JSONB_HASH_EXTENDED:
			return hash_jsonb_value;
		case F_HASH_ARRAY_EXTENDED:
			return hash_array_value;
		case F_HASH_RECORD_EXTENDED:
			return hash_record_value;
		case F_HASH_RANGE_EXTENDED:
			return hash_range_value;
		case F_HASH_MULTIRANGE_EXTENDED:
			return hash_multirange_value;
	}

	if (type == CHAROID)
		return hash_byte;

	/* equal is bitwise equal for all of these */
	if (get_typbyval(type) && (type < FirstNormalObjectId || get_typtype(type) == TYPTYPE_ENUM))
		return get_typlen(type) == sizeof(int32) ? hash_half_word : hash_word;
	return NULL;
}

/* The finalizer of splitmix64 (Steele, Lea and Flood, 2014): a bijection */
static inline uint64
mix(uint64 x)
{
	x += UINT64CONST(0x9E3779B97F4A7C15);
	x = (x ^ (x >> 30)) * UINT64CONST(0xBF58476D1CE4E5B9);
	x = (x ^ (x >> 27)) * UINT64CONST(0x94D049BB133111EB);
	return x ^ (x >> 31);
}

/* Extend a hash by a word */
static inline uint64
add_word(uint64 hash, uint64 word)
{
	return mix(mix(word ^ hash) + hash);
}

static Datum
hash_word(PG_FUNCTION_ARGS)
{
	PG_RETURN_UINT64(add_word(PG_GETARG_INT64(1), (uint64) PG_GETARG_DATUM(0)));
}

/* A large oid or enum has the sign's bits above it if it comes from a tuple, else zeros */
static Datum
hash_half_word(PG_FUNCTION_ARGS)
{
	PG_RETURN_UINT64(add_word(PG_GETARG_INT64(1), (uint64) Int32GetDatum(PG_GETARG_INT32(0))));
}

/* C's char is signed on x86 and unsigned on ARM, but all nodes must choose the same owner */
static Datum
hash_byte(PG_FUNCTION_ARGS)
{
	PG_RETURN_UINT64(add_word(PG_GETARG_INT64(1), (uint64) (int8) PG_GETARG_CHAR(0)));
}

/* Over sign, weight and digits, without zeros at either end */
static Datum
hash_numeric_value(PG_FUNCTION_ARGS)
{
	struct varlena *v = PG_DETOAST_DATUM_PACKED(PG_GETARG_DATUM(0));
	uint64		seed = (uint64) PG_GETARG_INT64(1);
	const char *data = VARDATA_ANY(v);
	Size		len = VARSIZE_ANY_EXHDR(v);
	uint16		header;
	int16		weight;
	bool		negative;
	int16		digit;

	memcpy(&header, data, sizeof(header));
	if (NUMERIC_IS_SPECIAL_HEADER(header))
		PG_RETURN_UINT64(mix(mix(header ^ seed) + seed));
	if (NUMERIC_IS_SHORT_HEADER(header))
	{
		negative = (header & 0x2000) != 0;
		/* seven bits, sign-extended */
		weight = (header & 0x0040) ? (int16) (header | ~0x003F) : (int16) (header & 0x003F);
		data += sizeof(uint16);
		len -= sizeof(uint16);
	}
	else
	{
		negative = NUMERIC_SIGN_BITS(header) == 0x4000;
		memcpy(&weight, data + sizeof(uint16), sizeof(weight));
		data += 2 * sizeof(uint16);
		len -= 2 * sizeof(uint16);
	}

	while (len >= sizeof(digit))
	{
		memcpy(&digit, data, sizeof(digit));
		if (digit != 0)
			break;
		data += sizeof(digit);
		len -= sizeof(digit);
		weight--;
	}
	while (len >= sizeof(digit))
	{
		memcpy(&digit, data + len - sizeof(digit), sizeof(digit));
		if (digit != 0)
			break;
		len -= sizeof(digit);
	}
	if (len < sizeof(digit))
		PG_RETURN_UINT64(mix(seed));	/* zero */

	/* short numbers, which most are, without the general function */
	seed ^= (uint64) (uint16) weight << 1 | negative;
	if (len <= sizeof(uint64))
	{
		uint64		digits = 0;

		memcpy(&digits, data, len);
		PG_RETURN_UINT64(mix(mix(digits ^ mix(seed)) + len));
	}
	PG_RETURN_UINT64(mix(hash_bytes_extended((const unsigned char *) data, (int) len, mix(seed))));
}

/* Extend a hash by a float.  All NaNs are equal, and so are both zeros. */
static uint64
add_float(uint64 hash, double value)
{
	uint64		bits;

	if (isnan(value))
		value = get_float8_nan();
	else if (value == 0)
		value = 0;
	memcpy(&bits, &value, sizeof(bits));
	return add_word(hash, bits);
}

static Datum
hash_float4_value(PG_FUNCTION_ARGS)
{
	PG_RETURN_UINT64(add_float(PG_GETARG_INT64(1), PG_GETARG_FLOAT4(0)));
}

static Datum
hash_float8_value(PG_FUNCTION_ARGS)
{
	PG_RETURN_UINT64(add_float(PG_GETARG_INT64(1), PG_GETARG_FLOAT8(0)));
}

/* Intervals are equal if they are equally long, with 30 days to a month */
static Datum
hash_interval_value(PG_FUNCTION_ARGS)
{
	const Interval *interval = PG_GETARG_INTERVAL_P(0);
	int64		days = (int64) interval->month * DAYS_PER_MONTH + interval->day;
	ra_uint128	length = (ra_int128) days * USECS_PER_DAY + interval->time;

	PG_RETURN_UINT64(add_word(add_word(PG_GETARG_INT64(1), (uint64) length),
							  (uint64) (length >> 64)));
}

static Datum
hash_timetz_value(PG_FUNCTION_ARGS)
{
	const TimeTzADT *time = PG_GETARG_TIMETZADT_P(0);

	PG_RETURN_UINT64(add_word(add_word(PG_GETARG_INT64(1), time->time), time->zone));
}

/* With a nondeterministic collation, hashbpcharextended() may include the trailing spaces */
static Datum
hash_bpchar_value(PG_FUNCTION_ARGS)
{
	BpChar	   *value = PG_GETARG_BPCHAR_PP(0);
	int			len = bpchartruelen(VARDATA_ANY(value), VARSIZE_ANY_EXHDR(value));
	text	   *trimmed = cstring_to_text_with_len(VARDATA_ANY(value), len);
	Datum		hash = DirectFunctionCall2Coll(hashbpcharextended, PG_GET_COLLATION(),
											   PointerGetDatum(trimmed), PG_GETARG_DATUM(1));

	pfree(trimmed);
	PG_FREE_IF_COPY(value, 0);
	return hash;
}

/* Over all tokens.  An object's keys are stored in sorted order. */
static Datum
hash_jsonb_value(PG_FUNCTION_ARGS)
{
	Jsonb	   *jsonb = PG_GETARG_JSONB_P(0);
	uint64		hash = add_word(PG_GETARG_INT64(1), JB_ROOT_IS_SCALAR(jsonb));
	JsonbIterator *it = JsonbIteratorInit(&jsonb->root);
	JsonbIteratorToken token;
	JsonbValue	value;

	while ((token = JsonbIteratorNext(&it, &value, false)) != WJB_DONE)
	{
		hash = add_word(hash, token);
		if (token != WJB_KEY && token != WJB_VALUE && token != WJB_ELEM)
			continue;
		hash = add_word(hash, value.type);
		if (value.type == jbvString)
			hash = hash_bytes_extended((const unsigned char *) value.val.string.val,
									   value.val.string.len, hash);
		else if (value.type == jbvNumeric)
			hash = DatumGetUInt64(DirectFunctionCall2(hash_numeric_value,
													  NumericGetDatum(value.val.numeric),
													  UInt64GetDatum(hash)));
		else if (value.type == jbvBool)
			hash = add_word(hash, value.val.boolean);
	}
	PG_FREE_IF_COPY(jsonb, 0);
	PG_RETURN_UINT64(hash);
}

/* Over dimensions, lower bounds and elements, all of which array_eq() compares */
static Datum
hash_array_value(PG_FUNCTION_ARGS)
{
	ArrayType  *array = PG_GETARG_ARRAYTYPE_P(0);
	uint64		hash = add_word(PG_GETARG_INT64(1), ARR_NDIM(array));
	Part	   *part = find_part(fcinfo->flinfo, ARR_ELEMTYPE(array));
	Datum	   *values;
	bool	   *nulls;
	int			n;

	for (int i = 0; i < ARR_NDIM(array); i++)
		hash = add_word(add_word(hash, ARR_DIMS(array)[i]), ARR_LBOUND(array)[i]);
	deconstruct_array(array, part->type, part->typlen, part->typbyval, part->typalign, &values,
					  &nulls, &n);
	for (int i = 0; i < n; i++)
		hash = add_part(hash, part, PG_GET_COLLATION(), values[i], nulls[i]);
	pfree(values);
	pfree(nulls);
	PG_FREE_IF_COPY(array, 0);
	PG_RETURN_UINT64(hash);
}

static Datum
hash_record_value(PG_FUNCTION_ARGS)
{
	HeapTupleHeader record = PG_GETARG_HEAPTUPLEHEADER(0);
	uint64		hash = PG_GETARG_INT64(1);
	TupleDesc	desc = lookup_rowtype_tupdesc(HeapTupleHeaderGetTypeId(record),
											  HeapTupleHeaderGetTypMod(record));
	HeapTupleData tuple = {.t_len = HeapTupleHeaderGetDatumLength(record), .t_data = record};

	for (int i = 0; i < desc->natts; i++)
	{
		Form_pg_attribute att = TupleDescAttr(desc, i);
		Datum		value;
		bool		isnull;

		if (att->attisdropped)
			continue;
		value = heap_getattr(&tuple, i + 1, desc, &isnull);
		hash = add_part(hash, find_part(fcinfo->flinfo, att->atttypid), att->attcollation, value,
						isnull);
	}
	ReleaseTupleDesc(desc);
	PG_FREE_IF_COPY(record, 0);
	PG_RETURN_UINT64(hash);
}

static Datum
hash_range_value(PG_FUNCTION_ARGS)
{
	PG_RETURN_UINT64(add_range(fcinfo->flinfo, PG_GETARG_INT64(1), PG_GETARG_RANGE_P(0)));
}

static Datum
hash_multirange_value(PG_FUNCTION_ARGS)
{
	MultirangeType *multirange = PG_GETARG_MULTIRANGE_P(0);
	uint64		hash = add_word(PG_GETARG_INT64(1), multirange->rangeCount);
	TypeCacheEntry *type = lookup_type_cache(MultirangeTypeGetOid(multirange),
											 TYPECACHE_MULTIRANGE_INFO);

	for (int i = 0; i < (int) multirange->rangeCount; i++)
		hash = add_range(fcinfo->flinfo, hash, multirange_get_range(type->rngtype, multirange, i));
	PG_RETURN_UINT64(hash);
}

/* Extend a hash by a range: its flags, and the bounds that it has */
static uint64
add_range(FmgrInfo *flinfo, uint64 hash, const RangeType *range)
{
	TypeCacheEntry *type = lookup_type_cache(RangeTypeGetOid(range), TYPECACHE_RANGE_INFO);
	Part	   *part = find_part(flinfo, type->rngelemtype->type_id);
	RangeBound	lower;
	RangeBound	upper;
	bool		empty;

	range_deserialize(type, range, &lower, &upper, &empty);
	hash = add_word(hash, empty << 2 | lower.inclusive << 1 | upper.inclusive);
	hash = add_part(hash, part, type->rng_collation, lower.val, empty || lower.infinite);
	return add_part(hash, part, type->rng_collation, upper.val, empty || upper.infinite);
}

/* Return how to hash a part of this type, for the function that hashes the whole value */
static Part *
find_part(FmgrInfo *flinfo, Oid type)
{
	MemoryContext old;
	Part	   *part;
	ListCell   *lc;

	foreach(lc, (List *) flinfo->fn_extra)
	{
		if (((Part *) lfirst(lc))->type == type)
			return lfirst(lc);
	}
	old = MemoryContextSwitchTo(flinfo->fn_mcxt);
	part = palloc(sizeof(Part));
	part->type = type;
	get_typlenbyvalalign(type, &part->typlen, &part->typbyval, &part->typalign);
	ra_hash_lookup(getBaseType(type), &part->hash, flinfo->fn_mcxt);
	flinfo->fn_extra = lappend(flinfo->fn_extra, part);
	MemoryContextSwitchTo(old);
	return part;
}

/* Extend a hash by an element, a field or a bound */
static uint64
add_part(uint64 hash, Part *part, Oid collation, Datum value, bool isnull)
{
	check_stack_depth();
	hash = add_word(hash, isnull);
	return isnull ? hash :
		DatumGetUInt64(FunctionCall2Coll(&part->hash, collation, value, UInt64GetDatum(hash)));
}
