/*
 * list_type.c
 *	  Reads the entries of lists, which are stored as text, as values of a data type.
 *
 * A list has no type.  It may be loaded before any rule uses it, and rules may compare it with
 * columns of different types.  So each comparison reads the entries with the input function of its
 * own type, under the fixed settings of rules, and uses that type's default equality.  An entry
 * that is not valid for the type is equal to no value.
 *
 * Types without equality are compared by their text.  So are types that contain a domain: parsing
 * them would run the domain's constraints, and some callers here have a superuser's privileges.
 */
#include "postgres.h"

#include <sys/socket.h>

#include "access/xact.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_type.h"
#include "common/hashfn.h"
#include "miscadmin.h"
#include "utils/array.h"
#include "utils/guc.h"
#include "utils/inet.h"
#include "utils/lsyscache.h"
#include "utils/resowner.h"
#include "utils/syscache.h"
#include "utils/typcache.h"

#include "base/compat.h"
#include "features/eval/identity.h"
#include "rules/list/list_type.h"
#include "rules/list/list_value.h"

PG_FUNCTION_INFO_V1(ra_ambiguous_dates);
PG_FUNCTION_INFO_V1(ra_equal_texts);
PG_FUNCTION_INFO_V1(ra_invalid_texts);

static bool contains_domain(Oid type);
static bool has_one_text(Oid type);
static bool is_integer(const RaListType *type);
static bool parse_integer(const RaListType *type, const char *entry, Datum *value);
static bool is_relative_time(const char *entry);
static bool rejects_input(int sqlerrcode);
static int	parse_until_error(RaListType *type, int first, int n, char *const *entries,
							  Datum *values, bool *valid);
static ArrayType *filter_texts(ArrayType *texts, RaListType *type, char *wanted);

/*
 * risk_alert_internal._equal_texts(texts text[], value text, type oid, collation oid): the texts
 * that are spellings of the value
 */
Datum
ra_equal_texts(PG_FUNCTION_ARGS)
{
	RaListType	type;

	ra_list_type_init(&type, PG_GETARG_OID(2), PG_GETARG_OID(3), CurrentMemoryContext);
	PG_RETURN_ARRAYTYPE_P(filter_texts(PG_GETARG_ARRAYTYPE_P(0), &type,
									   text_to_cstring(PG_GETARG_TEXT_PP(1))));
}

/* risk_alert_internal._invalid_texts(texts text[], type oid): those that the type cannot read */
Datum
ra_invalid_texts(PG_FUNCTION_ARGS)
{
	RaListType	type;

	ra_list_type_init(&type, PG_GETARG_OID(1), InvalidOid, CurrentMemoryContext);
	PG_RETURN_ARRAYTYPE_P(filter_texts(PG_GETARG_ARRAYTYPE_P(0), &type, NULL));
}

/* risk_alert_internal._ambiguous_dates(texts text[], type oid): those that depend on DateStyle */
Datum
ra_ambiguous_dates(PG_FUNCTION_ARGS)
{
	MemoryContext temporary = AllocSetContextCreate(CurrentMemoryContext, "risk_alert list entries",
													ALLOCSET_DEFAULT_SIZES);
	MemoryContext caller;
	RaListType	type;
	Datum	   *texts;
	int			n;
	int			kept = 0;

	ra_list_type_init(&type, PG_GETARG_OID(1), get_typcollation(PG_GETARG_OID(1)),
					  CurrentMemoryContext);
	deconstruct_array(PG_GETARG_ARRAYTYPE_P(0), TEXTOID, -1, false, TYPALIGN_INT, &texts, NULL, &n);
	caller = MemoryContextSwitchTo(temporary);
	for (int i = 0; i < n; i++)
	{
		CHECK_FOR_INTERRUPTS();
		if (ra_list_type_is_ambiguous(&type, TextDatumGetCString(texts[i])))
			texts[kept++] = texts[i];
		MemoryContextReset(temporary);
	}
	MemoryContextSwitchTo(caller);
	MemoryContextDelete(temporary);
	PG_RETURN_ARRAYTYPE_P(construct_array(texts, kept, TEXTOID, -1, false, TYPALIGN_INT));
}

void
ra_list_type_init(RaListType *type, Oid oid, Oid collation, MemoryContext cxt)
{
	bool		deterministic;
	TypeCacheEntry *cache;
	Oid			function;
	bool		ignored;

	/* check the OIDs, since a caller in SQL can pass any number */
	if (!get_typisdefined(oid) ||
		(OidIsValid(collation) && !SearchSysCacheExists1(COLLOID, ObjectIdGetDatum(collation))))
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_OBJECT),
				 errmsg("type with OID %u or collation with OID %u does not exist", oid,
						collation)));
	deterministic = !OidIsValid(collation) || get_collation_isdeterministic(collation);

	memset(type, 0, sizeof(*type));
	type->oid = getBaseType(oid);
	if (type->oid == VARCHAROID)
		type->oid = TEXTOID;
	type->collation = collation;
	get_type_category_preferred(type->oid, &type->category, &ignored);
	getTypeOutputInfo(type->oid, &function, &ignored);
	fmgr_info_cxt(function, &type->output, cxt);

	cache = lookup_type_cache(type->oid, TYPECACHE_EQ_OPR | TYPECACHE_HASH_PROC);
	type->by_value = !(type->oid == TEXTOID && deterministic) && OidIsValid(cache->eq_opr) &&
		type->category != TYPCATEGORY_PSEUDOTYPE && !contains_domain(type->oid);
	type->by_text = !type->by_value || (deterministic && has_one_text(type->oid));
	if (!type->by_value)
		return;

	fmgr_info_cxt(get_opcode(cache->eq_opr), &type->equal, cxt);
	if (OidIsValid(cache->hash_proc))
		fmgr_info_cxt(cache->hash_proc, &type->hash, cxt);
	getTypeInputInfo(type->oid, &function, &type->ioparam);
	fmgr_info_cxt(function, &type->input, cxt);
	type->needs_settings = func_volatile(function) != PROVOLATILE_IMMUTABLE;
}

static bool
contains_domain(Oid type)
{
	TupleDesc	desc;
	bool		found = false;

	check_stack_depth();
	switch (get_typtype(type))
	{
		case TYPTYPE_DOMAIN:
			return true;
		case TYPTYPE_RANGE:
			return contains_domain(get_range_subtype(type));
		case TYPTYPE_MULTIRANGE:
			return contains_domain(get_multirange_range(type));
		case TYPTYPE_COMPOSITE:
			desc = lookup_rowtype_tupdesc(type, -1);
			for (int i = 0; i < desc->natts && !found; i++)
				found = !TupleDescAttr(desc, i)->attisdropped &&
					contains_domain(TupleDescAttr(desc, i)->atttypid);
			ReleaseTupleDesc(desc);
			return found;
		default:
			return type_is_array(type) && contains_domain(get_element_type(type));
	}
}

/* Are equal values of the type known to be printed alike, under any settings? */
static bool
has_one_text(Oid type)
{
	switch (type)
	{
		case INT2OID:
		case INT4OID:
		case INT8OID:
		case BPCHAROID:
		case UUIDOID:
		case INETOID:
		case CIDROID:
		case MACADDROID:
		case MACADDR8OID:
			return true;
		default:
			return type_is_enum(type);
	}
}

const char *
ra_list_type_text(RaListType *type, Datum value, char *buf, int *len)
{
	text	   *string;
	const char *result;

	switch (type->oid)
	{
		case INT2OID:
			*len = pg_itoa(DatumGetInt16(value), buf);
			return buf;
		case INT4OID:
			*len = pg_ltoa(DatumGetInt32(value), buf);
			return buf;
		case INT8OID:
			*len = pg_lltoa(DatumGetInt64(value), buf);
			return buf;
		case TEXTOID:
		case BPCHAROID:
			string = DatumGetTextPP(value);
			*len = VARSIZE_ANY_EXHDR(string);
			if (type->oid == BPCHAROID)
				*len = bpchartruelen(VARDATA_ANY(string), *len);
			return VARDATA_ANY(string);
		default:
			result = OutputFunctionCall(&type->output, value);
			*len = strlen(result);
			return result;
	}
}

/*
 * Parsing
 */

void
ra_list_type_parse_all(RaListType *type, int n, char *const *entries, Datum *values, bool *valid)
{
	int			level = type->needs_settings ? ra_settings_enter() : -1;

	for (int i = 0; i < n; i++)
	{
		if (is_integer(type))
			valid[i] = parse_integer(type, entries[i], &values[i]);
		else if ((i = parse_until_error(type, i, n, entries, values, valid)) < n)
			valid[i] = false;
	}
	ra_settings_leave(level);
}

Datum
ra_list_type_parse(RaListType *type, const char *entry)
{
	Datum		value;
	int			level;

	if (is_integer(type) && parse_integer(type, entry, &value))
		return value;
	level = type->needs_settings ? ra_settings_enter() : -1;
	value = InputFunctionCall(&type->input, unconstify(char *, entry), type->ioparam, -1);
	ra_settings_leave(level);
	return value;
}

bool
ra_list_type_parse_in_order(RaListType *type, const char *entry, int order, Datum *value)
{
	static const char *const styles[] = {
		[DATEORDER_YMD] = "ISO, YMD", [DATEORDER_DMY] = "ISO, DMY", [DATEORDER_MDY] = "ISO, MDY"
	};
	char	   *string = unconstify(char *, entry);
	bool		valid;
	int			outer;
	int			inner;

	if (!type->needs_settings)
	{
		ra_list_type_parse_all(type, 1, &string, value, &valid);
		return valid;
	}
	outer = ra_settings_enter();
	inner = NewGUCNestLevel();
	(void) set_config_option("datestyle", styles[order], PGC_USERSET, PGC_S_SESSION,
							 GUC_ACTION_SAVE, true, 0, false);
	if (parse_until_error(type, 0, 1, &string, value, &valid) == 0)
		valid = false;
	AtEOXact_GUC(false, inner);
	ra_settings_leave(outer);
	return valid;
}

bool
ra_list_type_is_ambiguous(RaListType *type, const char *entry)
{
	static const int others[] = {DATEORDER_DMY, DATEORDER_YMD};
	Datum		usual;
	bool		valid;

	/* no need to parse if no setting affects the type, or if a date begins with a full year */
	if (!type->needs_settings || type->category == TYPCATEGORY_ENUM ||
		(type->category == TYPCATEGORY_DATETIME && strspn(entry, "0123456789") == 4 &&
		 entry[4] == '-'))
		return false;

	valid = ra_list_type_parse_in_order(type, entry, DATEORDER_MDY, &usual);
	for (int i = 0; i < lengthof(others); i++)
	{
		Datum		other;

		if (ra_list_type_parse_in_order(type, entry, others[i], &other) != valid ||
			(valid && !ra_list_type_equal(type, usual, other)))
			return true;
	}
	return false;
}

static bool
is_integer(const RaListType *type)
{
	return type->oid == INT2OID || type->oid == INT4OID || type->oid == INT8OID;
}

static bool
parse_integer(const RaListType *type, const char *entry, Datum *value)
{
	int64		n;

	if (!ra_list_integer(entry, type->oid, &n))
		return false;
	*value = type->oid == INT8OID ? Int64GetDatum(n) : Int32GetDatum((int32) n);
	return true;
}

/* Would the meaning of the entry depend on when a process reads it? */
static bool
is_relative_time(const char *entry)
{
	static const char *const words[] = {"now", "today", "tomorrow", "yesterday"};

	for (int i = 0; i < lengthof(words); i++)
	{
		if (pg_strncasecmp(entry, words[i], strlen(words[i])) == 0)
			return true;
	}
	return false;
}

/*
 * Does the error mean that the entry is invalid?  Input functions use many SQLSTATEs, so this lists the ones that have
 * other causes.
 */
static bool
rejects_input(int sqlerrcode)
{
	int			category = ERRCODE_TO_CATEGORY(sqlerrcode);

	return category != ERRCODE_TRANSACTION_ROLLBACK && category != ERRCODE_INSUFFICIENT_RESOURCES &&
		category != ERRCODE_OPERATOR_INTERVENTION && category != ERRCODE_SYSTEM_ERROR &&
		sqlerrcode != ERRCODE_LOCK_NOT_AVAILABLE;
}

/*
 * Parse entries [first, n) in one subtransaction.  Returns the index of the first one that raises
 * an error, or n.
 *
 * A parallel query cannot have subtransactions.  There the error is only discarded, which suffices
 * because the input functions that get here run no SQL, and hold no lock when they reject a value.
 */
static int
parse_until_error(RaListType *type, int first, int n, char *const *entries, Datum *values,
				  bool *valid)
{
	MemoryContext cxt = CurrentMemoryContext;
	ResourceOwner owner = CurrentResourceOwner;
	volatile bool nested = !IsInParallelMode();
	volatile int i = first;

	if (nested)
		BeginInternalSubTransaction(NULL);
	MemoryContextSwitchTo(cxt);
	PG_TRY();
	{
		for (; i < n; i++)
		{
			valid[i] = type->category != TYPCATEGORY_DATETIME || !is_relative_time(entries[i]);
			if (valid[i])
				values[i] = InputFunctionCall(&type->input, entries[i], type->ioparam, -1);
		}
		if (nested)
			ReleaseCurrentSubTransaction();
	}
	PG_CATCH();
	{
		ErrorData  *error;

		MemoryContextSwitchTo(cxt);
		error = CopyErrorData();
		FlushErrorState();
		if (nested)
			RollbackAndReleaseCurrentSubTransaction();
		MemoryContextSwitchTo(cxt);
		CurrentResourceOwner = owner;
		if (i == n || !rejects_input(error->sqlerrcode))
			ReThrowError(error);
		FreeErrorData(error);
	}
	PG_END_TRY();
	MemoryContextSwitchTo(cxt);
	CurrentResourceOwner = owner;
	return i;
}

/*
 * Comparing
 */

bool
ra_list_type_equal(RaListType *type, Datum a, Datum b)
{
	if (ra_list_type_is_network(type))
	{
		a = ra_list_unmap_address(a);
		b = ra_list_unmap_address(b);
	}
	return DatumGetBool(FunctionCall2Coll(&type->equal, type->collation, a, b));
}

uint32
ra_list_type_hash(RaListType *type, Datum value)
{
	char	   *string;
	int			level;

	if (OidIsValid(type->hash.fn_oid))
		return DatumGetUInt32(FunctionCall1Coll(&type->hash, type->collation, value));

	/* hash the value's text, since types such as money and bit have no hash function */
	level = type->needs_settings ? ra_settings_enter() : -1;
	string = OutputFunctionCall(&type->output, value);
	ra_settings_leave(level);
	return hash_bytes((const unsigned char *) string, strlen(string));
}

bool
ra_list_type_is_network(const RaListType *type)
{
	return type->oid == INETOID || type->oid == CIDROID;
}

Datum
ra_list_unmap_address(Datum address)
{
	static const unsigned char prefix[12] = {[10] = 0xFF, [11] = 0xFF};
	inet	   *mapped = DatumGetInetPP(address);
	inet	   *result;

	if (ip_family(mapped) != PGSQL_AF_INET6 || ip_bits(mapped) < 8 * sizeof(prefix) ||
		memcmp(ip_addr(mapped), prefix, sizeof(prefix)) != 0)
		return address;
	result = palloc0(sizeof(inet));
	ip_family(result) = PGSQL_AF_INET;
	ip_bits(result) = ip_bits(mapped) - 8 * sizeof(prefix);
	memcpy(ip_addr(result), ip_addr(mapped) + sizeof(prefix), 4);
	SET_INET_VARSIZE(result);
	return InetPGetDatum(result);
}

/* Return the texts that are equal to "wanted", or the invalid ones if that is NULL */
static ArrayType *
filter_texts(ArrayType *texts, RaListType *type, char *wanted)
{
	MemoryContext temporary = AllocSetContextCreate(CurrentMemoryContext, "risk_alert list entries",
													ALLOCSET_DEFAULT_SIZES);
	MemoryContext caller = CurrentMemoryContext;
	bool		parse = type->by_value;
	Datum		target = 0;
	Datum	   *elements;
	int			n;
	int			kept = 0;

	if (parse && wanted != NULL)
		ra_list_type_parse_all(type, 1, &wanted, &target, &parse);
	deconstruct_array(texts, TEXTOID, -1, false, TYPALIGN_INT, &elements, NULL, &n);
	MemoryContextSwitchTo(temporary);
	for (int first = 0; first < n; first += RA_LIST_BATCH)
	{
		int			count = Min(RA_LIST_BATCH, n - first);
		char	   *entries[RA_LIST_BATCH];
		Datum		values[RA_LIST_BATCH];
		bool		valid[RA_LIST_BATCH];

		CHECK_FOR_INTERRUPTS();
		for (int i = 0; i < count; i++)
			entries[i] = TextDatumGetCString(elements[first + i]);
		if (parse)
			ra_list_type_parse_all(type, count, entries, values, valid);
		for (int i = 0; i < count; i++)
		{
			if (wanted == NULL ? parse && !valid[i] :
				!parse ? strcmp(entries[i], wanted) == 0 :
				valid[i] && ra_list_type_equal(type, values[i], target))
				elements[kept++] = elements[first + i];
		}
		MemoryContextReset(temporary);
	}
	MemoryContextSwitchTo(caller);
	MemoryContextDelete(temporary);
	return construct_array(elements, kept, TEXTOID, -1, false, TYPALIGN_INT);
}
