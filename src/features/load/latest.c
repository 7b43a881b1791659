/*
 * latest.c
 *	  Finds recently stored rows of a table without using an index.
 *
 * New rows usually go to the end of a table, and to the newest partition, or to a slightly older
 * one if partitions are created in advance.  So the table is read backwards, block by block.  The
 * order is not guaranteed, but a search for recently active entities finds most of them early.
 *
 * Only stored columns are read and no user-defined code runs, so there is no need to switch roles.
 * Tables that cannot be locked at once are skipped.
 */
#include "postgres.h"

#include <math.h>

#include "access/relation.h"
#include "access/tableam.h"
#include "catalog/pg_class.h"
#include "catalog/pg_inherits.h"
#include "common/pg_prng.h"
#include "executor/tuptable.h"
#include "miscadmin.h"
#include "storage/bufmgr.h"
#include "storage/lmgr.h"
#include "utils/datum.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"

#include "base/compat.h"
#include "features/define/placement.h"
#include "features/load/latest.h"

struct RaLatestRows
{
	MemoryContext cxt;			/* holds this struct and all its data */
	const RaFeatureSet *fs;
	Snapshot	snapshot;
	List	   *tables;			/* OIDs of the tables to read, the next one last */

	/* the table at hand, if any */
	Relation	rel;
	AttrNumber *attnos;			/* attribute numbers of the captured columns in "rel" */
	TupleTableSlot *slot;
	BlockNumber blocks;			/* number of blocks of "rel" that are not read yet */
	TableScanDesc scan;			/* scan of the current block, or NULL */
};

static bool open_table(RaLatestRows *latest);
static void close_table(RaLatestRows *latest);
static void begin_block(RaLatestRows *latest, BlockNumber block);
static bool next_of_block(RaLatestRows *latest);
static void take_row(const RaLatestRows *latest, RaRow *row);


RaLatestRows *
ra_latest_begin(const RaFeatureSet *fs, Snapshot snapshot)
{
	RaLatestRows *latest = palloc0(sizeof(RaLatestRows));
	ListCell   *lc;

	latest->cxt = CurrentMemoryContext;
	latest->fs = fs;
	latest->snapshot = snapshot;
	foreach(lc, ra_local_tables(fs))
	{
		if (get_rel_relkind(fs->relid) == RELKIND_PARTITIONED_TABLE)
			latest->tables = list_concat(latest->tables,
										 find_all_inheritors(lfirst_oid(lc), NoLock, NULL));
		else
			latest->tables = lappend_oid(latest->tables, lfirst_oid(lc));
	}
	list_sort(latest->tables, list_oid_cmp);
	return latest;
}

bool
ra_latest_next(RaLatestRows *latest, RaRow *row)
{
	while (!ra_latest_next_in_block(latest, row))
	{
		if (!ra_latest_next_block(latest))
			return false;
	}
	return true;
}

bool
ra_latest_next_block(RaLatestRows *latest)
{
	MemoryContext old = MemoryContextSwitchTo(latest->cxt);
	bool		more = (latest->rel != NULL && latest->blocks > 0) || open_table(latest);

	CHECK_FOR_INTERRUPTS();
	if (more)
		begin_block(latest, --latest->blocks);
	MemoryContextSwitchTo(old);
	return more;
}

bool
ra_latest_next_in_block(RaLatestRows *latest, RaRow *row)
{
	if (latest->scan == NULL || !next_of_block(latest))
		return false;
	take_row(latest, row);
	return true;
}

void
ra_latest_tell(const RaLatestRows *latest, RaLatestPosition *position)
{
	if (latest->rel != NULL)
		*position = (RaLatestPosition) {RelationGetRelid(latest->rel), latest->blocks};
}

void
ra_latest_seek(RaLatestRows *latest, const RaLatestPosition *position)
{
	if (!OidIsValid(position->table))
		return;
	while (latest->tables != NIL && llast_oid(latest->tables) > position->table)
		latest->tables = list_delete_last(latest->tables);
	if (open_table(latest) && RelationGetRelid(latest->rel) == position->table)
		latest->blocks = Min(latest->blocks, position->blocks);
}

void
ra_latest_end(RaLatestRows *latest)
{
	close_table(latest);
	list_free(latest->tables);
	pfree(latest);
}

bool
ra_latest_pick(const RaFeatureSet *fs, Snapshot snapshot, RaRow *row)
{
	RaLatestRows *latest = ra_latest_begin(fs, snapshot);
	bool		found = false;
	int			rows = 0;

	/* pick the latest table or partition with probability 1/2, the one before it with 1/4, and so on */
	while (open_table(latest) && latest->tables != NIL && pg_prng_bool(&pg_global_prng_state))
		;
	if (latest->rel != NULL && latest->blocks > 0)
	{
		/* prefer recent blocks: the last one is as likely as the two before it together, or the four before those */
		double		distance = exp(pg_prng_double(&pg_global_prng_state) *
								   log((double) latest->blocks + 1)) - 1;

		begin_block(latest, latest->blocks - 1 -
					Min((BlockNumber) distance, latest->blocks - 1));
		while (next_of_block(latest))
		{
			/* reservoir sampling: each row of the block is equally likely to be returned */
			if (pg_prng_uint64_range(&pg_global_prng_state, 0, rows++) == 0)
				take_row(latest, row);
			found = true;
		}
	}
	ra_latest_end(latest);
	return found;
}

/* Open the next table that has rows.  If there is none, keep the current one and return false. */
static bool
open_table(RaLatestRows *latest)
{
	const RaFeatureSet *fs = latest->fs;

	while (latest->tables != NIL)
	{
		Oid			relid = llast_oid(latest->tables);
		Relation	rel;

		latest->tables = list_delete_last(latest->tables);
		if (!ConditionalLockRelationOid(relid, AccessShareLock))
			continue;
		rel = try_relation_open(relid, NoLock);
		if (rel == NULL)
			UnlockRelationOid(relid, AccessShareLock);
		else if (rel->rd_rel->relkind != RELKIND_RELATION ||
				 rel->rd_tableam->scan_set_tidrange == NULL ||
				 RelationGetNumberOfBlocks(rel) == 0)
			relation_close(rel, AccessShareLock);
		else
		{
			close_table(latest);
			latest->rel = rel;
			latest->blocks = RelationGetNumberOfBlocks(rel);
			latest->slot = table_slot_create(rel, NULL);
			latest->attnos = palloc(Max(fs->ncaptured, 1) * sizeof(AttrNumber));
			for (int i = 0; i < fs->ncaptured; i++)
				latest->attnos[i] = relid == fs->relid ? fs->captured[i]
					: get_attnum(relid, get_attname(fs->relid, fs->captured[i], false));
			return true;
		}
	}
	return false;
}

static void
close_table(RaLatestRows *latest)
{
	if (latest->rel == NULL)
		return;
	if (latest->scan != NULL)
		table_endscan(latest->scan);
	latest->scan = NULL;
	ExecDropSingleTupleTableSlot(latest->slot);
	pfree(latest->attnos);
	relation_close(latest->rel, AccessShareLock);
	latest->rel = NULL;
}

static void
begin_block(RaLatestRows *latest, BlockNumber block)
{
	ItemPointerData first;
	ItemPointerData last;

	if (latest->scan != NULL)
		table_endscan(latest->scan);
	ItemPointerSet(&first, block, FirstOffsetNumber);
	ItemPointerSet(&last, block, MaxOffsetNumber);
	latest->scan = ra_table_beginscan_tidrange(latest->rel, latest->snapshot, &first, &last);
}

/* Fetch the block's next row, also going backwards */
static bool
next_of_block(RaLatestRows *latest)
{
	return table_scan_getnextslot_tidrange(latest->scan, BackwardScanDirection, latest->slot);
}

static void
take_row(const RaLatestRows *latest, RaRow *row)
{
	const RaFeatureSet *fs = latest->fs;

	row->values = palloc0(Max(fs->ncaptured, 1) * sizeof(Datum));
	row->nulls = palloc(Max(fs->ncaptured, 1) * sizeof(bool));
	for (int i = 0; i < fs->ncaptured; i++)
	{
		Form_pg_attribute att = TupleDescAttr(latest->slot->tts_tupleDescriptor,
											  latest->attnos[i] - 1);
		Datum		value = slot_getattr(latest->slot, latest->attnos[i], &row->nulls[i]);

		if (!row->nulls[i])
			row->values[i] = datumCopy(value, att->attbyval, att->attlen);
	}
	ra_row_identify(fs, row);
}
