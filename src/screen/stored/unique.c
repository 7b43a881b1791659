/*
 * unique.c
 *	  Finding rows through a table's unique indexes.
 *
 * A screen has to find rows that no query can see: rows that other transactions have not committed
 * yet, and rows that its own transaction has deleted.  So it scans the indexes directly.  These
 * scans lock no rows and take no predicate locks.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/tableam.h"
#include "access/xact.h"
#include "catalog/index.h"
#include "catalog/pg_am.h"
#include "executor/executor.h"
#include "miscadmin.h"
#include "storage/bufmgr.h"
#include "storage/lmgr.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

#include "base/compat.h"
#include "screen/row/row.h"
#include "screen/stored/unique.h"

/* A row's values in the columns of an index */
typedef struct IndexKey
{
	Datum		values[INDEX_MAX_KEYS];
	bool		nulls[INDEX_MAX_KEYS];
} IndexKey;

static bool is_unique_btree(Relation index);
static bool form_key(Relation index, TupleTableSlot *row, EState *estate, IndexKey *key);
static bool form_stream_key(Relation rel, Relation index, const RaFeatureSet *fs, const RaRow *row,
							IndexKey *key);
static IndexScanDesc begin_scan(Relation rel, Relation index, const IndexKey *key,
								Snapshot snapshot);
static bool find_conflict(Relation rel, Relation index, const IndexKey *key, RaConflict *conflict);
static bool visit_versions(Relation rel, Relation index, const IndexKey *key, bool live_too,
						   RaVersionVisitor visit, void *arg);
static bool is_deleted_by_us(TupleTableSlot *slot);


bool
ra_unique_conflict(Relation rel, const List *indexes, TupleTableSlot *row, RaConflict *conflict)
{
	EState	   *estate = CreateExecutorState();
	bool		found = false;

	for (int i = 0; i < list_length(indexes) && !found; i++)
	{
		Relation	index = index_open(list_nth_oid(indexes, i), AccessShareLock);
		IndexKey	key;

		found = is_unique_btree(index) && form_key(index, row, estate, &key) &&
			find_conflict(rel, index, &key, conflict);
		index_close(index, AccessShareLock);
	}
	FreeExecutorState(estate);
	return found;
}

void
ra_unique_wait(Relation rel, RaConflict *conflict)
{
	if (conflict->token != 0)
		SpeculativeInsertionWait(conflict->writer, conflict->token);
	else
		XactLockTableWait(conflict->writer, rel, &conflict->tid, XLTW_InsertIndex);
}

/*
 * Raise a unique violation in the server's own form, since applications parse it for the constraint
 * and the key
 */
void
ra_unique_violation(Relation rel, const RaConflict *conflict, TupleTableSlot *row)
{
	Relation	index = index_open(conflict->index, AccessShareLock);
	IndexKey	key;
	char	   *described;

	(void) form_key(index, row, CreateExecutorState(), &key);
	described = BuildIndexValueDescription(index, key.values, key.nulls);
	ereport(ERROR,
			(errcode(ERRCODE_UNIQUE_VIOLATION),
			 errmsg("duplicate key value violates unique constraint \"%s\"",
					RelationGetRelationName(index)),
			 described != NULL ? errdetail("Key %s already exists.", described) : 0,
			 errtableconstraint(rel, RelationGetRelationName(index))));
}

bool
ra_unique_versions(Relation rel, const RaFeatureSet *fs, const RaRow *row, bool live_too,
				   RaVersionVisitor visit, void *arg)
{
	List	   *indexes = RelationGetIndexList(rel);
	bool		usable = false;
	bool		done = false;

	for (int i = 0; i < list_length(indexes) && !usable; i++)
	{
		Relation	index = index_open(list_nth_oid(indexes, i), AccessShareLock);
		IndexKey	key;

		usable = is_unique_btree(index) && form_stream_key(rel, index, fs, row, &key);
		if (usable)
			done = visit_versions(rel, index, &key, live_too, visit, arg);
		index_close(index, AccessShareLock);
	}
	return done;
}

/*
 * Is this a unique B-tree that rejects duplicates?  An index that is being built concurrently does
 * so once indisready is set.
 */
static bool
is_unique_btree(Relation index)
{
	return index->rd_index->indisunique && index->rd_index->indisready &&
		index->rd_rel->relam == BTREE_AM_OID;
}

/*
 * Compute the row's index entry.  Returns false if the row cannot conflict, because a partial index
 * excludes it or the entry has a NULL that is distinct from others.
 */
static bool
form_key(Relation index, TupleTableSlot *row, EState *estate, IndexKey *key)
{
	IndexInfo  *info = BuildIndexInfo(index);
	ExprContext *econtext = GetPerTupleExprContext(estate);

	econtext->ecxt_scantuple = row;
	if (!ExecQual(ExecPrepareQual(info->ii_Predicate, estate), econtext))
		return false;
	FormIndexDatum(info, row, estate, key->values, key->nulls);
	for (int i = 0; i < info->ii_NumIndexKeyAttrs; i++)
	{
		if (key->nulls[i] && !info->ii_NullsNotDistinct)
			return false;
	}
	return true;
}

/*
 * Build the index entry from the stream's key; false if the index is invalid or partial, or has a
 * column outside that key
 */
static bool
form_stream_key(Relation rel, Relation index, const RaFeatureSet *fs, const RaRow *row,
				IndexKey *key)
{
	if (!index->rd_index->indisvalid || RelationGetIndexPredicate(index) != NIL)
		return false;
	for (int i = 0; i < IndexRelationGetNumberOfKeyAttributes(index); i++)
	{
		AttrNumber	attno = index->rd_index->indkey.values[i];
		int			k = 0;

		while (k < fs->key.n && get_attnum(RelationGetRelid(rel), fs->key.names[k]) != attno)
			k++;
		if (k == fs->key.n)
			return false;
		key->values[i] = ra_row_value(fs, row, fs->key.attnos[k], &key->nulls[i]);
	}
	return true;
}

/* Start a scan for the entries that equal the key, by the index's operators and collations */
static IndexScanDesc
begin_scan(Relation rel, Relation index, const IndexKey *key, Snapshot snapshot)
{
	int			n = IndexRelationGetNumberOfKeyAttributes(index);
	IndexScanDesc scan = ra_index_beginscan(rel, index, snapshot, n, 0);
	ScanKeyData keys[INDEX_MAX_KEYS];

	for (int i = 0; i < n; i++)
	{
		Oid			equal = get_opfamily_member(index->rd_opfamily[i], index->rd_opcintype[i],
												index->rd_opcintype[i], BTEqualStrategyNumber);

		ScanKeyEntryInitialize(&keys[i], key->nulls[i] ? SK_ISNULL | SK_SEARCHNULL : 0, i + 1,
							   BTEqualStrategyNumber, InvalidOid, index->rd_indcollation[i],
							   get_opcode(equal), key->values[i]);
	}
	index_rescan(scan, keys, n, NULL, 0);
	return scan;
}

/*
 * Find a row with this key.  A dirty snapshot sees the same rows as the index's own check, and
 * reports the transaction that the check would wait for.
 */
static bool
find_conflict(Relation rel, Relation index, const IndexKey *key, RaConflict *conflict)
{
	TupleTableSlot *slot = table_slot_create(rel, NULL);
	SnapshotData dirty = {0};
	IndexScanDesc scan;
	bool		found;

	InitDirtySnapshot(dirty);
	scan = begin_scan(rel, index, key, &dirty);
	found = index_getnext_slot(scan, ForwardScanDirection, slot);
	if (found)
		*conflict = (RaConflict) {
			.index = RelationGetRelid(index),
			.deferrable = !index->rd_index->indimmediate,
			.stored = ra_screen_slot(rel, ExecCopySlotHeapTuple(slot)),
			.tid = slot->tts_tid,
			.writer = TransactionIdIsValid(dirty.xmin) ? dirty.xmin : dirty.xmax,
			.token = dirty.speculativeToken
		};
	index_endscan(scan);
	ExecDropSingleTupleTableSlot(slot);
	return found;
}

/*
 * Visit the versions with this key.  VACUUM keeps those that our transaction has deleted, and their
 * index entries, until it ends.  The scan runs backward, where the latest version usually is.
 */
static bool
visit_versions(Relation rel, Relation index, const IndexKey *key, bool live_too,
			   RaVersionVisitor visit, void *arg)
{
	TupleTableSlot *slot = table_slot_create(rel, NULL);
	IndexScanDesc scan = begin_scan(rel, index, key, SnapshotAny);
	bool		done = false;

	while (!done && index_getnext_slot(scan, BackwardScanDirection, slot))
	{
		CHECK_FOR_INTERRUPTS();
		if (is_deleted_by_us(slot) ||
			(live_too && table_tuple_satisfies_snapshot(rel, slot, SnapshotSelf)))
			done = visit(slot, arg);
	}
	index_endscan(scan);
	ExecDropSingleTupleTableSlot(slot);
	return done;
}

/*
 * Has the current transaction deleted this version, outside of savepoints that were rolled back?
 * A version that was updated or moved to another partition does not point to itself.
 */
static bool
is_deleted_by_us(TupleTableSlot *slot)
{
	BufferHeapTupleTableSlot *heap = (BufferHeapTupleTableSlot *) slot;
	HeapTupleHeader tuple;
	bool		deleted;

	if (!TTS_IS_BUFFERTUPLE(slot))
		return false;
	tuple = heap->base.tuple->t_data;
	LockBuffer(heap->buffer, BUFFER_LOCK_SHARE);
	deleted = !(tuple->t_infomask & HEAP_XMAX_INVALID) &&
		!HEAP_XMAX_IS_LOCKED_ONLY(tuple->t_infomask) &&
		ItemPointerEquals(&tuple->t_ctid, &slot->tts_tid) &&
		TransactionIdIsCurrentTransactionId(HeapTupleHeaderGetUpdateXid(tuple));
	LockBuffer(heap->buffer, BUFFER_LOCK_UNLOCK);
	return deleted;
}
