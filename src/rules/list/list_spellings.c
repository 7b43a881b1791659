/*
 * list_spellings.c
 *	  An index from the values of one type to the ways in which a list spells them.
 *
 * Lists are looked up by text (list.c, list_at.c).  This index tells which texts to look for:
 * '0004711' for the integer 4711, or '192.0.2.0/24' for the address 192.0.2.9.  It does not say
 * whether they are still listed, so it knows nothing of expiry, removals or rollbacks, and only
 * grows until its list is read again.
 *
 * If equal values of the type are printed alike, entries that are spelled that way are left out.
 * The index of a clean list of integers, UUIDs or addresses is therefore empty, whatever its
 * length.
 *
 * Most entries of long lists are plain: integers, UUIDs, IPv4 addresses and e-mail addresses in
 * their usual, lower-case form.  For the common types, including citext and numeric, a lookup can
 * tell which plain entry would equal its value.  So only the other entries are read, through the
 * partial index list_entry_unusual, whose predicate defines what is plain.  For the remaining
 * types, every entry is read.
 *
 * Networks in their usual form are plain too (list_networks.c).  Others are hashed by their prefix,
 * and a lookup probes once for each prefix length in the list.
 */
#include "postgres.h"

#include <sys/socket.h>

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/pg_collation.h"
#include "catalog/pg_type.h"
#include "common/hashfn.h"
#include "miscadmin.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/inet.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/rel.h"

#include "base/compat.h"
#include "base/extension.h"
#include "features/eval/budget.h"
#include "features/table/large_reads.h"
#include "rules/list/list.h"
#include "rules/list/list_networks.h"
#include "rules/list/list_scan.h"
#include "rules/list/list_spellings.h"

/* columns of both risk_alert.list_entry and risk_alert.list_past */
#define Anum_list	1
#define Anum_value	2

typedef struct Spelling
{
	struct Spelling *next;		/* next spelling with the same hash */
	char		entry[FLEXIBLE_ARRAY_MEMBER];
} Spelling;

typedef struct Bucket
{
	uint32		hash;
	char		status;
	Spelling   *first;
} Bucket;

#define SH_PREFIX buckets
#define SH_ELEMENT_TYPE Bucket
#define SH_KEY_TYPE uint32
#define SH_KEY hash
#define SH_HASH_KEY(tb, key) (key)
#define SH_EQUAL(tb, a, b) ((a) == (b))
#define SH_SCOPE static inline
#define SH_DECLARE
#define SH_DEFINE
#include "lib/simplehash.h"

struct RaSpellings
{
	MemoryContext cxt;			/* holds the whole index */
	RaListType	type;
	bool		is_citext;
	bool		skips_plain;	/* true if plain entries need not be read */
	buckets_hash *buckets;
	Bitmapset  *prefixes[2];	/* prefix lengths of the IPv4 and of the IPv6 entries */
	Bitmapset  *plain_sizes;	/* sizes of the plain networks, which are not read */
	List	   *pending;		/* entries that are not indexed yet, as C strings */
	RaListProgress progress;	/* how much of table list_entry has been read */
	char	   *name;			/* the list's name, if the index includes its history */
};

/* Indexes that include the history, and the command for which they were read */
static MemoryContext history_cxt = NULL;
static List *history_indexes = NIL;
static TimestampTz history_statement;
static CommandId history_command;

static bool is_for(const RaSpellings *index, const RaListType *type);
static RaSpellings *create_index(const RaListType *type);
static void read_entries(RaSpellings *index, int32 list_id);
static void read_history(RaSpellings *index, const text *name);
static bool add_row(RaSpellings *index, Relation rel, HeapTuple tuple);
static void add_pending(RaSpellings *index);
static void add_entry(RaSpellings *index, const char *entry, Datum value);
static void keep_index(List **indexes, MemoryContext cxt, RaSpellings *index);
static void forget_history(void *arg);
static List *plain_spelling(const RaSpellings *index, Datum value);
static List *find_address(RaSpellings *index, Datum value, bool networks, List *found);
static uint32 hash_prefix(inet *address, int bits);

RaSpellings *
ra_spellings_get(List **indexes, MemoryContext cxt, int32 list_id, const RaListType *type)
{
	RaSpellings *index = NULL;
	ListCell   *lc;

	foreach(lc, *indexes)
	{
		if (is_for(lfirst(lc), type))
			index = lfirst(lc);
	}
	if (index == NULL)
	{
		/* store the index before filling it, so that an interrupted read can be continued */
		index = create_index(type);
		keep_index(indexes, cxt, index);
	}
	if (!index->progress.done)
		read_entries(index, list_id);
	add_pending(index);
	return index;
}

void
ra_spellings_note(List *indexes, const text *entry)
{
	ListCell   *lc;

	foreach(lc, indexes)
	{
		RaSpellings *index = lfirst(lc);
		MemoryContext old = MemoryContextSwitchTo(index->cxt);

		index->pending = lappend(index->pending, text_to_cstring(entry));
		MemoryContextSwitchTo(old);
	}
}

RaSpellings *
ra_spellings_with_history(const text *name, const RaListType *type)
{
	static MemoryContextCallback callback = {.func = forget_history};
	volatile int len = VARSIZE_ANY_EXHDR(name);
	RaSpellings *volatile index;
	ListCell   *lc;

	if (history_cxt != NULL && (history_statement != GetCurrentStatementStartTimestamp() ||
								history_command != GetCurrentCommandId(false)))
		MemoryContextDelete(history_cxt);
	if (history_cxt == NULL)
	{
		history_cxt = AllocSetContextCreate(TopTransactionContext, "risk_alert past spellings",
											ALLOCSET_SMALL_SIZES);
		MemoryContextRegisterResetCallback(history_cxt, &callback);
		history_statement = GetCurrentStatementStartTimestamp();
		history_command = GetCurrentCommandId(false);
	}
	foreach(lc, history_indexes)
	{
		index = lfirst(lc);
		if (is_for(index, type) && strncmp(index->name, VARDATA_ANY(name), len) == 0 &&
			index->name[len] == '\0')
			return index;
	}

	/* do not charge the loading time to the rule that first needs the list */
	ra_budget_pause();
	PG_TRY();
	{
		/* read current entries before past ones, so that an entry removed in between is found twice, not missed */
		index = create_index(type);
		read_entries(index, ra_list_id(VARDATA_ANY(name), len));
		read_history(index, name);
		add_pending(index);
	}
	PG_FINALLY();
	{
		ra_budget_resume();
	}
	PG_END_TRY();
	keep_index(&history_indexes, history_cxt, index);
	return index;
}

static bool
is_for(const RaSpellings *index, const RaListType *type)
{
	return index->type.oid == type->oid && index->type.collation == type->collation;
}

static RaSpellings *
create_index(const RaListType *type)
{
	MemoryContext cxt = AllocSetContextCreate(CurrentMemoryContext, "risk_alert list spellings",
											  ALLOCSET_DEFAULT_SIZES);
	RaSpellings *index = MemoryContextAllocZero(cxt, sizeof(RaSpellings));

	index->cxt = cxt;
	ra_list_type_init(&index->type, type->oid, type->collation, cxt);
	index->buckets = buckets_create(cxt, 16, NULL);
	index->is_citext = type->by_value && strcmp(get_func_name(type->input.fn_oid), "citextin") == 0;
	index->skips_plain = index->is_citext || type->oid == NUMERICOID ||
		(type->by_text && type->oid != CIDROID && type->oid != MACADDROID &&
		 type->oid != MACADDR8OID);
	return index;
}

/* Add the list's entries, or the rest of them if an earlier call was interrupted */
static void
read_entries(RaSpellings *index, int32 list_id)
{
	Relation	rel = table_open(ra_extension_relid("list_entry"), AccessShareLock);
	SysScanDesc scan;
	HeapTuple	tuple;

	add_pending(index);
	if (index->skips_plain && ra_list_type_is_network(&index->type))
	{
		MemoryContext old = MemoryContextSwitchTo(index->cxt);

		index->plain_sizes = ra_network_sizes(list_id);
		MemoryContextSwitchTo(old);
	}
	scan = ra_list_scan_begin(rel, index->skips_plain ? "list_entry_unusual" : "list_entry_pkey",
							  list_id, &index->progress);
	for (int64 n = 1; HeapTupleIsValid(tuple = systable_getnext(scan)); n++)
	{
		if (!add_row(index, rel, tuple))
			continue;
		ra_list_scan_save(scan, tuple, &index->progress, index->cxt);
		ra_check_read("lists", "", n, 0);
	}
	systable_endscan(scan);
	table_close(rel, AccessShareLock);
	index->progress.done = true;
}

/* Add the earlier entries of the list with this name */
static void
read_history(RaSpellings *index, const text *name)
{
	Relation	rel = table_open(ra_extension_relid("list_past"), AccessShareLock);
	ScanKeyData key;
	SysScanDesc scan;
	HeapTuple	tuple;

	index->name = MemoryContextStrdup(index->cxt, text_to_cstring(name));
	ScanKeyInit(&key, Anum_list, BTEqualStrategyNumber, F_TEXTEQ, PointerGetDatum(name));
	scan = systable_beginscan(rel, InvalidOid, false, NULL, 1, &key);
	while (HeapTupleIsValid(tuple = systable_getnext(scan)))
		(void) add_row(index, rel, tuple);
	systable_endscan(scan);
	table_close(rel, AccessShareLock);
}

/* Add a row's value to the pending entries.  Returns true if that has completed a batch. */
static bool
add_row(RaSpellings *index, Relation rel, HeapTuple tuple)
{
	bool		isnull;
	Datum		entry = heap_getattr(tuple, Anum_value, RelationGetDescr(rel), &isnull);
	MemoryContext old = MemoryContextSwitchTo(index->cxt);

	index->pending = lappend(index->pending, TextDatumGetCString(entry));
	MemoryContextSwitchTo(old);
	if (list_length(index->pending) < RA_LIST_BATCH)
		return false;
	add_pending(index);
	return true;
}

/* Parse and index the pending entries.  After an error this may be repeated. */
static void
add_pending(RaSpellings *index)
{
	int			n = list_length(index->pending);
	MemoryContext temporary;
	MemoryContext old;
	char	  **entries;
	Datum	   *values;
	bool	   *valid;

	if (n == 0)
		return;
	CHECK_FOR_INTERRUPTS();
	temporary = AllocSetContextCreate(CurrentMemoryContext, "risk_alert list entries",
									  ALLOCSET_DEFAULT_SIZES);
	old = MemoryContextSwitchTo(temporary);
	entries = palloc(n * sizeof(char *));
	values = palloc(n * sizeof(Datum));
	valid = palloc(n * sizeof(bool));
	for (int i = 0; i < n; i++)
		entries[i] = list_nth(index->pending, i);
	ra_list_type_parse_all(&index->type, n, entries, values, valid);
	for (int i = 0; i < n; i++)
	{
		if (valid[i])
			add_entry(index, entries[i], values[i]);
	}
	MemoryContextSwitchTo(old);
	MemoryContextDelete(temporary);
	list_free_deep(index->pending);
	index->pending = NIL;
}

static bool
is_usual_spelling(RaListType *type, const char *entry, Datum value)
{
	char		buf[RA_LIST_TEXT_BUFFER];
	int			len;
	const char *usual = ra_list_type_text(type, value, buf, &len);

	return strncmp(entry, usual, len) == 0 && entry[len] == '\0';
}

/* Index an entry under its parsed value, unless a lookup by the value's text would find the entry anyway */
static void
add_entry(RaSpellings *index, const char *entry, Datum value)
{
	bool		is_network = ra_list_type_is_network(&index->type);
	inet	   *address = NULL;
	uint32		hash;
	Bucket	   *bucket;
	Spelling   *spelling;
	bool		found;

	if (is_network)
	{
		value = ra_list_unmap_address(value);
		address = DatumGetInetPP(value);
	}
	if (index->type.by_text && (!is_network || ip_bits(address) == ip_maxbits(address)) &&
		is_usual_spelling(&index->type, entry, value))
		return;

	if (is_network)
	{
		MemoryContext old = MemoryContextSwitchTo(index->cxt);
		Bitmapset **prefixes = &index->prefixes[ip_family(address) == PGSQL_AF_INET6];

		*prefixes = bms_add_member(*prefixes, ip_bits(address));
		MemoryContextSwitchTo(old);
	}
	hash = is_network ? hash_prefix(address, ip_bits(address)) :
		ra_list_type_hash(&index->type, value);
	bucket = buckets_insert(index->buckets, hash, &found);
	if (!found)
		bucket->first = NULL;
	for (spelling = bucket->first; spelling != NULL; spelling = spelling->next)
	{
		if (strcmp(spelling->entry, entry) == 0)
			return;
	}
	spelling = MemoryContextAlloc(index->cxt, offsetof(Spelling, entry) + strlen(entry) + 1);
	strcpy(spelling->entry, entry);
	spelling->next = bucket->first;
	bucket->first = spelling;
}

/* Append an index to *indexes, and move it from the caller's memory context to cxt */
static void
keep_index(List **indexes, MemoryContext cxt, RaSpellings *index)
{
	MemoryContext old = MemoryContextSwitchTo(cxt);

	*indexes = lappend(*indexes, index);
	MemoryContextSetParent(index->cxt, cxt);
	MemoryContextSwitchTo(old);
}

static void
forget_history(void *arg)
{
	history_cxt = NULL;
	history_indexes = NIL;
}

/*
 * Lookups
 */

static inline Spelling *
first_spelling(RaSpellings *index, uint32 hash)
{
	Bucket	   *bucket = buckets_lookup(index->buckets, hash);

	return bucket != NULL ? bucket->first : NULL;
}

List *
ra_spellings_find(RaSpellings *index, Datum value, bool networks)
{
	RaListType *type = &index->type;
	List	   *found = NIL;

	if (ra_list_type_is_network(type))
	{
		Datum		unmapped = ra_list_unmap_address(value);

		if (unmapped != value)
			found = find_address(index, unmapped, networks,
								 list_make1(OutputFunctionCall(&type->output, unmapped)));
		return find_address(index, value, networks, found);
	}
	found = plain_spelling(index, value);
	if (index->buckets->members == 0)
		return found;
	for (Spelling *s = first_spelling(index, ra_list_type_hash(type, value)); s; s = s->next)
	{
		if (ra_list_type_equal(type, ra_list_type_parse(type, s->entry), value))
			found = lappend(found, s->entry);
	}
	return found;
}

/*
 * Return a list with the plain entry that would equal the value.  Returns NIL for most integers and other values whose
 * only plain entry is their usual text, which a lookup tries anyway.
 */
static List *
plain_spelling(const RaSpellings *index, Datum value)
{
	Oid			type = index->type.oid;
	int64		n = type == INT8OID ? DatumGetInt64(value) :
		type == INT4OID ? DatumGetInt32(value) : 0;

	if (index->is_citext)
		return list_make1(TextDatumGetCString(DirectFunctionCall1Coll(lower, DEFAULT_COLLATION_OID,
																	  value)));
	if (type == NUMERICOID)
	{
		value = DirectFunctionCall1(numeric_trim_scale, value);
		return list_make1(DatumGetCString(DirectFunctionCall1(numeric_out, value)));
	}

	/* an integer written as 1.234.567.890 looks like an IPv4 address, and so counts as a plain entry */
	if (n >= 1000000000 && n < INT64CONST(1000000000000))
		return list_make1(psprintf("%d.%03d.%03d.%03d", (int) (n / 1000000000),
								   (int) (n / 1000000 % 1000), (int) (n / 1000 % 1000),
								   (int) (n % 1000)));
	return NIL;
}

/* Append the entries that equal the address or, with "networks", contain it */
static List *
find_address(RaSpellings *index, Datum value, bool networks, List *found)
{
	inet	   *address = DatumGetInetPP(value);
	Bitmapset  *prefixes = index->prefixes[ip_family(address) == PGSQL_AF_INET6];
	int			bits = -1;

	while ((bits = bms_next_member(prefixes, bits)) >= 0 && bits <= ip_bits(address))
	{
		for (Spelling *s = first_spelling(index, hash_prefix(address, bits)); s; s = s->next)
		{
			Datum		entry = ra_list_unmap_address(ra_list_type_parse(&index->type, s->entry));

			if (DatumGetBool(DirectFunctionCall2(networks ? network_subeq : network_eq, value,
												 entry)))
				found = lappend(found, s->entry);
		}
	}
	return networks ? ra_networks_around(value, index->plain_sizes, found) : found;
}

/* Hash the first bits of an address, together with their number */
static uint32
hash_prefix(inet *address, int bits)
{
	unsigned char key[1 + 16] = {bits};

	memcpy(key + 1, ip_addr(address), (bits + 7) / 8);
	if (bits % 8 != 0)
		key[1 + bits / 8] &= 0xFF << (8 - bits % 8);
	return hash_bytes(key, sizeof(key));
}
