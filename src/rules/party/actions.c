/*
 * actions.c
 *	  Looks up what analysts have done about a party: blocks, trust, and overrides of limits.
 *
 * The actions are rows of table party_action (sql/install/parties/actions.sql).  Of a party's actions
 * that have not expired, the one that began last applies.  The others stay for backtests.
 *
 * The table is indexed by a key, which is a hash of the party's text that ignores capitals, spaces
 * and trailing zeros.  The rows with a payment's key are then compared as the column's type compares.
 *
 * Nearly all payments have no action, so each process keeps a Bloom filter of the keys.  A new row
 * invalidates the table's primary key, as for lists (rules/list/list.c), and that empties the filter.
 * Each lookup then adds one batch of keys, and uses the index until the filter is complete.
 *
 * The table is read with the catalog snapshot, and without checking privileges.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/stratnum.h"
#include "access/table.h"
#include "catalog/pg_collation.h"
#include "catalog/pg_type.h"
#include "common/string.h"
#include "fmgr.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/formatting.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"

#include "base/extension.h"
#include "base/invalidate.h"
#include "features/eval/identity.h"
#include "rules/list/list.h"
#include "rules/list/list_type.h"
#include "rules/party/actions.h"

/* Size of the Bloom filter.  With two bits for each key, 50,000 actions give 3 % false positives. */
#define FILTER_BITS (1 << 19)
#define FILTER_BATCH 256

/* Columns of table party_action */
enum
{
	ACTION_KEY = 1, ACTION_NAME, ACTION_STREAM, ACTION_SUBJECT, ACTION_PARTS, ACTION_MAXIMUM,
	ACTION_BEGAN_AT, ACTION_UNTIL
};

/* The party, or the entity of a limit, whose action is looked up */
typedef struct Question
{
	const char *stream;			/* the limit's stream; NULL if a party is looked up */
	const char *subject;		/* the limit's name, or the party's kind */
	int			n;				/* number of parts */
	const RaPartyValue *parts;	/* the party, or the parts of the limit's entity */
	const TimestampTz *at;		/* time of the lookup; NULL means now, or the time that a backtest has set */
} Question;

/* The action that applies */
typedef struct Answer
{
	const char *action;			/* the action's name, such as "block"; "" if no action applies */
	Datum		maximum;		/* the limit's overridden maximum as a numeric, or 0 */
} Answer;

/* The values passed to an SQL function, kept in fn_extra so that their types are looked up only once */
typedef struct CallSite
{
	int			n;
	RaPartyValue parts[FLEXIBLE_ARRAY_MEMBER];
} CallSite;

static struct
{
	Oid			primary_key;	/* the index whose invalidation resets the filter */
	uint8	   *bits;			/* the Bloom filter, of FILTER_BITS bits */
	bool		is_valid;		/* true if the filter has all keys up to last_key */
	int64		last_key;		/* the highest key added so far */
	bool		is_complete;	/* true if the table has no keys above last_key */
}			filter;

PG_FUNCTION_INFO_V1(ra_action_key);
PG_FUNCTION_INFO_V1(ra_is_blocked);
PG_FUNCTION_INFO_V1(ra_is_trusted);
PG_FUNCTION_INFO_V1(ra_overridden_maximum);

static bool has_standing(FunctionCallInfo fcinfo, const char *action);
static const CallSite *read_arguments(FunctionCallInfo fcinfo, int first);
static Answer find_action(const Question *question);
static Answer read_action(const Question *question, int64 key);
static bool is_about(const Question *question, const Datum *values, const bool *nulls);
static bool equals_text(const RaPartyValue *part, char *text);
static char *part_text(const RaPartyValue *part);
static uint64 add_to_key(uint64 key, const char *text);
static bool may_have(int64 key);
static void extend_filter(void);
static void invalidate_filter(Oid relid);

/* risk_alert_internal._action_key(subject text, parts text[]) */
Datum
ra_action_key(PG_FUNCTION_ARGS)
{
	uint64		key = add_to_key(0, text_to_cstring(PG_GETARG_TEXT_PP(0)));
	Datum	   *parts;
	int			n;

	deconstruct_array(PG_GETARG_ARRAYTYPE_P(1), TEXTOID, -1, false, TYPALIGN_INT, &parts, NULL, &n);
	for (int i = 0; i < n; i++)
		key = add_to_key(key, TextDatumGetCString(parts[i]));
	PG_RETURN_INT64((int64) key);
}

/* risk_alert.is_blocked(kind text, value anyelement) */
Datum
ra_is_blocked(PG_FUNCTION_ARGS)
{
	PG_RETURN_BOOL(has_standing(fcinfo, "block"));
}

/* risk_alert.is_trusted(kind text, value anyelement) */
Datum
ra_is_trusted(PG_FUNCTION_ARGS)
{
	PG_RETURN_BOOL(has_standing(fcinfo, "trust"));
}

/* risk_alert.overridden_maximum(stream text, name text, at timestamptz, VARIADIC entity "any") */
Datum
ra_overridden_maximum(PG_FUNCTION_ARGS)
{
	const CallSite *site = read_arguments(fcinfo, 3);
	TimestampTz at = PG_ARGISNULL(2) ? 0 : PG_GETARG_TIMESTAMPTZ(2);
	Datum		maximum;

	if (site == NULL || PG_ARGISNULL(0) || PG_ARGISNULL(1))
		PG_RETURN_NULL();
	maximum = find_action(&(Question) {text_to_cstring(PG_GETARG_TEXT_PP(0)),
									   text_to_cstring(PG_GETARG_TEXT_PP(1)), site->n, site->parts,
									   PG_ARGISNULL(2) ? NULL : &at}).maximum;
	fcinfo->isnull = maximum == (Datum) 0;
	return maximum;
}

Datum
ra_limit_override(const char *stream, const char *name, int n, const RaPartyValue *entity)
{
	return find_action(&(Question) {stream, name, n, entity}).maximum;
}

/* Does this action apply to the party in the function's arguments? */
static bool
has_standing(FunctionCallInfo fcinfo, const char *action)
{
	const CallSite *site = read_arguments(fcinfo, 1);

	return site != NULL && !PG_ARGISNULL(0) &&
		strcmp(find_action(&(Question) {NULL, text_to_cstring(PG_GETARG_TEXT_PP(0)), 1,
										site->parts}).action, action) == 0;
}

/* Return the arguments from "first" on with their types, or NULL if one of them is NULL */
static const CallSite *
read_arguments(FunctionCallInfo fcinfo, int first)
{
	CallSite   *site = fcinfo->flinfo->fn_extra;

	if (site == NULL)
	{
		site = MemoryContextAlloc(fcinfo->flinfo->fn_mcxt,
								  sizeof(CallSite) + PG_NARGS() * sizeof(RaPartyValue));
		site->n = PG_NARGS() - first;
		for (int i = 0; i < site->n; i++)
			site->parts[i] = (RaPartyValue) {0, getBaseType(get_fn_expr_argtype(fcinfo->flinfo, first + i)),
											 PG_GET_COLLATION()};
		fcinfo->flinfo->fn_extra = site;
	}
	for (int i = 0; i < site->n; i++)
	{
		if (PG_ARGISNULL(first + i))
			return NULL;
		site->parts[i].value = PG_GETARG_DATUM(first + i);
	}
	return site;
}

/* Return the action that applies to a party or entity.  The table is read only if the filter may have the key. */
static Answer
find_action(const Question *question)
{
	uint64		key = add_to_key(0, question->subject);

	for (int i = 0; i < question->n; i++)
		key = add_to_key(key, part_text(&question->parts[i]));
	return may_have((int64) key) ? read_action(question, (int64) key) : (Answer) {""};
}

/* Read the rows with this key, and return the latest matching action that has not expired */
static Answer
read_action(const Question *question, int64 key)
{
	Relation	rel = table_open(ra_extension_relid("party_action"), AccessShareLock);
	TupleDesc	desc = RelationGetDescr(rel);
	TimestampTz at = question->at != NULL ? *question->at : ra_lists_time();
	TimestampTz latest = DT_NOBEGIN;
	Answer		answer = {""};
	List	   *rows = NIL;
	ScanKeyData by_key;
	SysScanDesc scan;
	HeapTuple	tuple;
	ListCell   *lc;

	ScanKeyInit(&by_key, ACTION_KEY, BTEqualStrategyNumber, F_INT8EQ, Int64GetDatum(key));
	scan = systable_beginscan(rel, ra_extension_relid("party_action_key"), true, NULL, 1, &by_key);
	while ((tuple = systable_getnext(scan)) != NULL)
		rows = lappend(rows, heap_copytuple(tuple));
	foreach(lc, rows)
	{
		Datum		values[ACTION_UNTIL];
		bool		nulls[ACTION_UNTIL];
		TimestampTz began;

		for (int i = 0; i < ACTION_UNTIL; i++)
			values[i] = heap_getattr(lfirst(lc), i + 1, desc, &nulls[i]);
		began = nulls[ACTION_BEGAN_AT - 1] ? DT_NOEND : DatumGetTimestampTz(values[ACTION_BEGAN_AT - 1]);
		if (began == DT_NOEND || began > at || began <= latest || !is_about(question, values, nulls))
			continue;
		if (!nulls[ACTION_UNTIL - 1] && DatumGetTimestampTz(values[ACTION_UNTIL - 1]) <= at)
			continue;
		latest = began;
		answer = (Answer) {TextDatumGetCString(values[ACTION_NAME - 1])};
		if (!nulls[ACTION_MAXIMUM - 1])
			answer.maximum = PointerGetDatum(PG_DETOAST_DATUM_COPY(values[ACTION_MAXIMUM - 1]));
	}
	systable_endscan(scan);
	table_close(rel, AccessShareLock);
	return answer;
}

/* Is a row of the table about the question's party or entity? */
static bool
is_about(const Question *question, const Datum *values, const bool *nulls)
{
	const char *action = TextDatumGetCString(values[ACTION_NAME - 1]);
	Datum	   *parts;
	int			n;
	bool		equal;

	if (question->stream != NULL)
		equal = strcmp(action, "limit") == 0 &&
			strcmp(TextDatumGetCString(values[ACTION_STREAM - 1]), question->stream) == 0;
	else
		equal = nulls[ACTION_STREAM - 1] && strcmp(action, "note") != 0;
	deconstruct_array(DatumGetArrayTypeP(values[ACTION_PARTS - 1]), TEXTOID, -1, false, TYPALIGN_INT,
					  &parts, NULL, &n);
	equal = equal && n == question->n &&
		strcmp(TextDatumGetCString(values[ACTION_SUBJECT - 1]), question->subject) == 0;
	for (int i = 0; equal && i < n; i++)
		equal = equals_text(&question->parts[i], TextDatumGetCString(parts[i]));
	return equal;
}

/* Is the text equal to the value, either literally or when parsed as the value's type? */
static bool
equals_text(const RaPartyValue *part, char *text)
{
	RaListType	type;
	Datum		value;
	bool		is_valid = false;

	if (strcmp(part_text(part), text) == 0)
		return true;
	ra_list_type_init(&type, part->type, part->collation, CurrentMemoryContext);
	if (type.by_value)
		ra_list_type_parse_all(&type, 1, &text, &value, &is_valid);
	return is_valid && ra_list_type_equal(&type, part->value, value);
}

/* Return a value as text that does not depend on settings */
static char *
part_text(const RaPartyValue *part)
{
	Oid			output;
	bool		varlena;
	char	   *printed;
	int			level;

	switch (part->type)
	{
		case INT4OID:
			return DatumGetCString(DirectFunctionCall1(int4out, part->value));
		case INT8OID:
			return DatumGetCString(DirectFunctionCall1(int8out, part->value));
		case UUIDOID:
			return DatumGetCString(DirectFunctionCall1(uuid_out, part->value));
		case TEXTOID:
		case VARCHAROID:
		case BPCHAROID:
			return TextDatumGetCString(part->value);
		default:
			level = ra_settings_enter();
			getTypeOutputInfo(part->type, &output, &varlena);
			printed = OidOutputFunctionCall(output, part->value);
			ra_settings_leave(level);
			return printed;
	}
}

/* Mix a text into a hash key.  Spellings that some type considers equal must give the same result. */
static uint64
add_to_key(uint64 key, const char *text)
{
	size_t		len = strlen(text);
	bool		is_fraction = memchr(text, '.', len) != NULL;

	if (!pg_is_ascii(text))
	{
		text = str_tolower(text, len, DEFAULT_COLLATION_OID);
		len = strlen(text);
	}
	while (len > 0 && (text[len - 1] == ' ' || (is_fraction && text[len - 1] == '0')))
		len--;
	len -= len > 0 && text[len - 1] == '.';

	/* FNV-1a; the keys are stored, so this must never change */
	for (size_t i = 0; i < len; i++)
		key = (key ^ ((unsigned char) text[i] | 0x20)) * UINT64CONST(0x100000001b3);
	return (key ^ (key >> 29)) * UINT64CONST(0x9e3779b97f4a7c15);
}

/* Return the position in the filter of a key's first (which = 0) or second bit */
static inline uint32
bit_of(int64 key, int which)
{
	return (uint32) ((uint64) key >> (which == 0 ? 45 : 26)) % FILTER_BITS;
}

/* May the table have a row with this key? */
static bool
may_have(int64 key)
{
	if (!filter.is_valid || !filter.is_complete)
	{
		extend_filter();
		return true;
	}
	for (int i = 0; i < 2; i++)
	{
		if ((filter.bits[bit_of(key, i) / 8] & (1 << bit_of(key, i) % 8)) == 0)
			return false;
	}
	return true;
}

/* Add the next batch of keys to the filter.  An invalidation meanwhile makes the next call start over. */
static void
extend_filter(void)
{
	Relation	rel = table_open(ra_extension_relid("party_action"), AccessShareLock);
	Relation	index = index_open(ra_extension_relid("party_action_key"), AccessShareLock);
	ScanKeyData after;
	SysScanDesc scan;
	HeapTuple	tuple = NULL;
	bool		isnull;

	if (filter.bits == NULL)
	{
		filter.bits = MemoryContextAlloc(TopMemoryContext, FILTER_BITS / 8);
		ra_on_relcache(invalidate_filter);
	}
	if (!filter.is_valid)
	{
		filter.primary_key = ra_extension_relid("party_action_pkey");
		memset(filter.bits, 0, FILTER_BITS / 8);
		filter.last_key = PG_INT64_MIN;
		filter.is_complete = false;
		filter.is_valid = true;
	}
	ScanKeyInit(&after, ACTION_KEY, BTGreaterStrategyNumber, F_INT8GT, Int64GetDatum(filter.last_key));
	scan = systable_beginscan_ordered(rel, index, NULL, 1, &after);
	for (int n = 0; n < FILTER_BATCH && (tuple = systable_getnext_ordered(scan, ForwardScanDirection)) != NULL; n++)
	{
		filter.last_key = DatumGetInt64(heap_getattr(tuple, ACTION_KEY, RelationGetDescr(rel), &isnull));
		for (int i = 0; i < 2; i++)
			filter.bits[bit_of(filter.last_key, i) / 8] |= 1 << bit_of(filter.last_key, i) % 8;
	}
	filter.is_complete = tuple == NULL;
	systable_endscan_ordered(scan);
	index_close(index, AccessShareLock);
	table_close(rel, AccessShareLock);
}

/* Relcache callback: invalidate the filter if the table's primary key is invalidated */
static void
invalidate_filter(Oid relid)
{
	if (!OidIsValid(relid) || relid == filter.primary_key)
		filter.is_valid = false;
}

List *
ra_action_subjects(const char *action, Snapshot snapshot)
{
	List	   *subjects = NIL;
	Relation	rel;
	Relation	index;

	rel = table_open(ra_extension_relid("party_action"), AccessShareLock);
	index = index_open(ra_extension_relid("party_action_subject"), AccessShareLock);

	/* each scan skips to the next subject */
	for (const char *subject = ""; subject != NULL;)
	{
		ScanKeyData keys[2];
		SysScanDesc scan;
		HeapTuple	tuple;
		bool		isnull;

		ScanKeyInit(&keys[0], ACTION_NAME, BTEqualStrategyNumber, F_TEXTEQ, CStringGetTextDatum(action));
		ScanKeyInit(&keys[1], ACTION_SUBJECT, BTGreaterStrategyNumber, F_TEXT_GT, CStringGetTextDatum(subject));
		scan = systable_beginscan_ordered(rel, index, snapshot, 2, keys);
		tuple = systable_getnext_ordered(scan, ForwardScanDirection);
		subject = tuple == NULL ? NULL :
			TextDatumGetCString(heap_getattr(tuple, ACTION_SUBJECT, RelationGetDescr(rel), &isnull));
		systable_endscan_ordered(scan);
		if (subject != NULL)
			subjects = lappend(subjects, makeString(unconstify(char *, subject)));
	}
	index_close(index, AccessShareLock);
	table_close(rel, AccessShareLock);
	return subjects;
}
