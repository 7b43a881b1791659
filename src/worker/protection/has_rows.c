/*
 * has_rows.c
 *	  Tells whether a referenced table is empty, without waiting for it or keeping it locked.
 *
 * A table that is reloaded by DELETE and COPY can begin with many blocks of dead rows.  So the
 * block in which a row was found is tried first the next time.
 */
#include "postgres.h"

#include "access/heapam.h"
#include "access/relation.h"
#include "access/tableam.h"
#include "access/xlog.h"
#include "catalog/pg_inherits.h"
#include "fmgr.h"
#include "storage/bufmgr.h"
#include "storage/lmgr.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

#include "worker/protection/has_rows.h"

/*
 * The block in which a row was last found, indexed by the table's OID modulo the array's length.
 * These are only hints, so collisions do no harm.
 */
static BlockNumber found_in[61];

PG_FUNCTION_INFO_V1(ra_has_rows);

static bool find_row(Relation rel);
static bool scan_for_row(Relation rel, Snapshot snapshot, BlockNumber only, BlockNumber *found);

/*
 * risk_alert_internal._has_rows(table): return true if the table has a row, or NULL if that cannot
 * be determined.
 */
Datum
ra_has_rows(PG_FUNCTION_ARGS)
{
	bool		known;
	bool		found = ra_table_has_rows(PG_GETARG_OID(0), &known);

	if (!known)
		PG_RETURN_NULL();
	PG_RETURN_BOOL(found);
}

bool
ra_table_has_rows(Oid root, bool *known)
{
	List	   *tables = get_rel_relkind(root) == RELKIND_PARTITIONED_TABLE ?
		find_all_inheritors(root, NoLock, NULL) : list_make1_oid(root);
	ListCell   *lc;

	*known = true;
	foreach(lc, tables)
	{
		Oid			relid = lfirst_oid(lc);
		Relation	rel;
		bool		found = false;

		if (!ConditionalLockRelationOid(relid, AccessShareLock))
		{
			*known = false;
			continue;
		}
		rel = try_relation_open(relid, NoLock);
		if (rel == NULL || rel->rd_rel->relkind == RELKIND_FOREIGN_TABLE ||
			(RecoveryInProgress() && !RelationIsPermanent(rel)))
			*known = false;
		else if (rel->rd_rel->relkind == RELKIND_RELATION)
			found = find_row(rel);
		if (rel != NULL)
			relation_close(rel, NoLock);
		UnlockRelationOid(relid, AccessShareLock);
		if (found)
		{
			*known = true;
			return true;
		}
	}
	return false;
}

/*
 * Return true if the table, which the caller has locked, has a row.  Takes a new snapshot, since an
 * older one misses rows after TRUNCATE.
 */
static bool
find_row(Relation rel)
{
	BlockNumber *hint = &found_in[RelationGetRelid(rel) % lengthof(found_in)];
	Snapshot	snapshot = RegisterSnapshot(GetLatestSnapshot());
	bool		found = rel->rd_tableam == GetHeapamTableAmRoutine() &&
		*hint < RelationGetNumberOfBlocks(rel) && scan_for_row(rel, snapshot, *hint, hint);

	found = found || scan_for_row(rel, snapshot, InvalidBlockNumber, hint);
	UnregisterSnapshot(snapshot);
	return found;
}

/* Look for a visible row in one block of a heap, or in all blocks, and set *found to its block */
static bool
scan_for_row(Relation rel, Snapshot snapshot, BlockNumber only, BlockNumber *found)
{
	TupleTableSlot *slot = table_slot_create(rel, NULL);
	TableScanDesc scan = table_beginscan_strat(rel, snapshot, 0, NULL, true, false);
	bool		has_row;

	if (only != InvalidBlockNumber)
		heap_setscanlimits(scan, only, 1);
	has_row = table_scan_getnextslot(scan, ForwardScanDirection, slot);
	if (has_row)
		*found = ItemPointerGetBlockNumberNoCheck(&slot->tts_tid);
	ExecDropSingleTupleTableSlot(slot);
	table_endscan(scan);
	return has_row;
}
