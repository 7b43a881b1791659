/*
 * deleted.c
 *	  Tells new rows from changed copies of rows that the transaction has deleted.
 *
 * Skipping a denied row loses data if the row replaces a deleted one.  reinsert.c finds a deleted
 * row by its key, but the copy may have another key: a corrected time, a new serial number, another
 * partition key.  Nothing proves where a row comes from, so it counts as new only if it looks like
 * a payment that follows a purge.  Compared with every deleted row, it must
 *
 * 1. have a later event time;
 * 2. differ in a column of the key other than the event time, if there is such a column;
 * 3. differ in a column outside the key that rules or features read; and
 * 4. differ in a column of each unique index, such as that of a request ID.
 *
 * The capture trigger reports the deleted rows, but only at the end of their statement, and only up
 * to a limit.  The transaction's statistics tell whether any are missing.  If so, no row counts as
 * new.  A hash collision has the same harmless effect: an error instead of a skipped row.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "access/xact.h"
#include "common/hashfn.h"
#include "utils/builtins.h"
#include "utils/datum.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/syscache.h"
#include "utils/typcache.h"

#include "rules/parse/expr.h"
#include "screen/row/statements.h"
#include "screen/stored/deleted.h"

typedef struct Deleted
{
	Oid			relid;			/* the table or partition */
	TransactionId xid;			/* the subtransaction that deleted the row */
	int64		version;		/* of the rule set, which determines the captured columns */
	int64		time;			/* event time; the minimum if the row has none */
	uint32	   *hashes;			/* one for each captured column */
	List	   *unique;			/* see hash_unique_keys() */
} Deleted;

/* Deleted rows of all streams; in the transaction's memory */
static List *deleted = NIL;

static uint32 *hash_columns(const RaFeatureSet *fs, const RaRow *row);
static List *hash_unique_keys(Relation rel, const RaFeatureSet *fs, TupleTableSlot *slot);
static Bitmapset *unique_columns(Oid index);
static uint32 hash_value(Form_pg_attribute att, Datum value);
static void classify_columns(Relation rel, const RaFeatureSet *fs, const Bitmapset *outputs,
							 Bitmapset **key, Bitmapset **others);
static bool agree_in(const Bitmapset *columns, const uint32 *a, const uint32 *b);
static void forget_deleted(void *arg);


void
ra_deleted_remember(Relation rel, TupleTableSlot *slot, const RaFeatureSet *fs, const RaRow *row)
{
	static MemoryContextCallback ended = {.func = forget_deleted};
	List	   *unique = hash_unique_keys(rel, fs, slot);
	MemoryContext caller = MemoryContextSwitchTo(TopTransactionContext);
	Deleted    *entry = palloc(sizeof(Deleted));

	*entry = (Deleted) {
		.relid = RelationGetRelid(rel),
		.xid = GetCurrentTransactionId(),
		.version = fs->version,
		.time = row->timed ? row->time : PG_INT64_MIN,
		.hashes = hash_columns(fs, row),
		.unique = list_copy(unique)
	};
	deleted = lappend(deleted, entry);
	if (list_length(deleted) == 1)
		MemoryContextRegisterResetCallback(TopTransactionContext, &ended);
	MemoryContextSwitchTo(caller);
}

bool
ra_deleted_may_include(Relation rel, TupleTableSlot *slot, const List *sources,
					   const RaFeatureSet *fs, const RaRow *row, const Bitmapset *outputs)
{
	uint32	   *hashes = hash_columns(fs, row);
	List	   *unique = hash_unique_keys(rel, fs, slot);
	Bitmapset  *key = NULL;
	Bitmapset  *others = NULL;
	int64		compared = 0;
	ListCell   *lc;

	classify_columns(rel, fs, outputs, &key, &others);
	foreach(lc, deleted)
	{
		const Deleted *entry = lfirst(lc);

		if (!list_member_oid(sources, entry->relid) || entry->version != fs->version ||
			!TransactionIdIsCurrentTransactionId(entry->xid))
			continue;
		if (!row->timed || row->time <= entry->time ||
			(key != NULL && agree_in(key, hashes, entry->hashes)) ||
			agree_in(others, hashes, entry->hashes) ||
			list_intersection_int(unique, entry->unique) != NIL)
			return true;
		compared++;
	}
	return compared != ra_statements_count_deleted(sources);
}

/* Hash each captured column, into an array in the current context.  2000 and 2000.00 are equal. */
static uint32 *
hash_columns(const RaFeatureSet *fs, const RaRow *row)
{
	uint32	   *hashes = palloc0(fs->ncaptured * sizeof(uint32));

	for (int i = 0; i < fs->ncaptured; i++)
	{
		if (!row->nulls[i])
			hashes[i] = hash_value(TupleDescAttr(fs->row->tts_tupleDescriptor, fs->captured[i] - 1),
								   row->values[i]);
	}
	return hashes;
}

/*
 * Return a hash for each unique index in which the row has no NULL.  It covers the names and values
 * of the columns other than the event time, so it is the same in all partitions.
 */
static List *
hash_unique_keys(Relation rel, const RaFeatureSet *fs, TupleTableSlot *slot)
{
	AttrNumber	time_attno = get_attnum(RelationGetRelid(rel),
										get_attname(fs->relid, fs->time_attno, false));
	List	   *hashes = NIL;
	ListCell   *lc;

	foreach(lc, RelationGetIndexList(rel))
	{
		Bitmapset  *columns = bms_del_member(unique_columns(lfirst_oid(lc)), time_attno);
		bool		isnull = bms_is_empty(columns);
		uint32		hash = 0;

		for (int attno = -1; !isnull && (attno = bms_next_member(columns, attno)) >= 0;)
		{
			Form_pg_attribute att = TupleDescAttr(RelationGetDescr(rel), attno - 1);
			Datum		value;

			/* a generated column is not computed yet when the row is screened */
			if (att->attgenerated)
				continue;
			value = slot_getattr(slot, attno, &isnull);
			if (!isnull)
				hash += murmurhash32(string_hash(NameStr(att->attname), NAMEDATALEN) +
									 hash_value(att, value));
		}
		if (!isnull)
			hashes = lappend_int(hashes, (int) hash);
	}
	return hashes;
}

/* Return the columns that the key of an index is made of, or NULL if the index is not unique */
static Bitmapset *
unique_columns(Oid index)
{
	HeapTuple	tuple = SearchSysCache1(INDEXRELID, ObjectIdGetDatum(index));
	Form_pg_index form;
	Bitmapset  *columns = NULL;
	Datum		expressions;
	bool		isnull;

	if (!HeapTupleIsValid(tuple))
		return NULL;
	form = (Form_pg_index) GETSTRUCT(tuple);
	expressions = SysCacheGetAttr(INDEXRELID, tuple, Anum_pg_index_indexprs, &isnull);
	if (form->indisunique && !isnull)
		columns = ra_expr_columns(stringToNode(TextDatumGetCString(expressions)), NULL);
	for (int i = 0; form->indisunique && i < form->indnkeyatts; i++)
	{
		if (form->indkey.values[i] > 0)
			columns = bms_add_member(columns, form->indkey.values[i]);
	}
	ReleaseSysCache(tuple);
	return columns;
}

static uint32
hash_value(Form_pg_attribute att, Datum value)
{
	TypeCacheEntry *type = lookup_type_cache(att->atttypid, TYPECACHE_HASH_PROC_FINFO);

	if (!OidIsValid(type->hash_proc))
		return datum_image_hash(value, att->attbyval, att->attlen);
	return DatumGetUInt32(FunctionCall1Coll(&type->hash_proc_finfo, att->attcollation, value));
}

/*
 * Sort the captured columns into those of the key and the others, without the event time and
 * "outputs"
 */
static void
classify_columns(Relation rel, const RaFeatureSet *fs, const Bitmapset *outputs, Bitmapset **key,
				 Bitmapset **others)
{
	for (int i = 0; i < fs->ncaptured; i++)
	{
		AttrNumber	attno = fs->captured[i];
		const char *name = get_attname(fs->relid, attno, false);
		bool		in_key = false;

		if (attno == fs->time_attno ||
			bms_is_member(get_attnum(RelationGetRelid(rel), name), outputs))
			continue;
		for (int k = 0; k < fs->key.n; k++)
			in_key |= fs->key.attnos[k] == attno;
		if (in_key)
			*key = bms_add_member(*key, i);
		else
			*others = bms_add_member(*others, i);
	}
}

/* Are two rows' hashes equal at all of these positions? */
static bool
agree_in(const Bitmapset *columns, const uint32 *a, const uint32 *b)
{
	for (int i = -1; (i = bms_next_member(columns, i)) >= 0;)
	{
		if (a[i] != b[i])
			return false;
	}
	return true;
}

static void
forget_deleted(void *arg)
{
	deleted = NIL;
}
