/*
 * row_origin.c
 *	  What the header of a stored row tells about the transaction that wrote it.
 *
 * Freezing sets a flag in the header and leaves xmin as it was, and the system column shows that
 * raw value.  A frozen row can be of any age, so once 32-bit IDs have wrapped around, its xmin may
 * equal the ID of a recent transaction.  Only the header has the flag, and reading it costs a
 * buffer lookup.  Callers therefore compare the widened xmin first, and ask here only about the
 * rows that seem recent.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "access/table.h"
#include "access/tableam.h"
#include "executor/tuptable.h"
#include "storage/bufmgr.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

#include "capture/history/row_origin.h"
#include "capture/xidset.h"

/* A whole page is read at this many consecutive requests for its rows */
#define PAGE_REQUESTS 3

static RaRowOrigin read_row(Oid relid, ItemPointerData ctid, CommandId *command);
static void read_page(RaPageOrigins *page);
static RaRowOrigin origin_of(HeapTupleHeader header, CommandId *command);
static bool is_xmin_ambiguous(HeapTupleHeader header);


bool
ra_row_inserted_by_xmin(Oid relid, ItemPointerData ctid)
{
	return ra_row_origin(relid, ctid) == RA_ROW_INSERTED;
}

RaRowOrigin
ra_row_origin(Oid relid, ItemPointerData ctid)
{
	CommandId	command;

	return read_row(relid, ctid, &command);
}

/* Fetch one row version, and return its origin */
static RaRowOrigin
read_row(Oid relid, ItemPointerData ctid, CommandId *command)
{
	Relation	rel = table_open(relid, AccessShareLock);
	TupleTableSlot *slot = table_slot_create(rel, NULL);
	RaRowOrigin origin = RA_ROW_UPDATED;

	*command = InvalidCommandId;
	if (table_tuple_fetch_row_version(rel, &ctid, SnapshotAny, slot))
	{
		bool		should_free;
		HeapTuple	version = ExecFetchSlotHeapTuple(slot, false, &should_free);

		origin = origin_of(version->t_data, command);
		if (should_free)
			heap_freetuple(version);
	}
	ExecDropSingleTupleTableSlot(slot);
	table_close(rel, AccessShareLock);
	return origin;
}

RaRowOrigin
ra_row_origin_cached(RaPageOrigins *page, Oid relid, ItemPointerData ctid, CommandId *command)
{
	BlockNumber block = ItemPointerGetBlockNumber(&ctid);
	OffsetNumber offset = ItemPointerGetOffsetNumber(&ctid);

	if (relid != page->relid || block != page->block)
	{
		page->relid = relid;
		page->block = block;
		page->asked = page->n = 0;
	}
	if (page->asked < PAGE_REQUESTS && ++page->asked == PAGE_REQUESTS)
		read_page(page);
	if (offset > page->n)
		return read_row(relid, ctid, command);
	*command = page->commands[offset - 1];
	return page->origins[offset - 1];
}

/* Fill in the origins of all row versions on the page, if the table is a heap */
static void
read_page(RaPageOrigins *page)
{
	Relation	rel = table_open(page->relid, AccessShareLock);

	if (rel->rd_tableam == GetHeapamTableAmRoutine())
	{
		Buffer		buffer = ReadBuffer(rel, page->block);
		Page		contents = BufferGetPage(buffer);

		LockBuffer(buffer, BUFFER_LOCK_SHARE);
		page->n = Min(PageGetMaxOffsetNumber(contents), MaxHeapTuplesPerPage);
		for (OffsetNumber offset = FirstOffsetNumber; offset <= page->n; offset++)
		{
			ItemId		item = PageGetItemId(contents, offset);

			page->origins[offset - 1] = !ItemIdIsNormal(item) ? RA_ROW_UPDATED :
				origin_of((HeapTupleHeader) PageGetItem(contents, item),
						  &page->commands[offset - 1]);
		}
		UnlockReleaseBuffer(buffer);
	}
	table_close(rel, AccessShareLock);
}

/* Return what a tuple header tells about the row's origin */
static RaRowOrigin
origin_of(HeapTupleHeader header, CommandId *command)
{
	/*
	 * An UPDATE or DELETE overwrites the command, even if it is rolled back.  That shows only until
	 * the row is frozen or locked, so callers must still check the commands against each other.
	 */
	bool		intact = HeapTupleHeaderGetRawXmax(header) == InvalidTransactionId ||
		HEAP_XMAX_IS_LOCKED_ONLY(header->t_infomask);

	*command = intact ? HeapTupleHeaderGetRawCommandId(header) : InvalidCommandId;
	if ((header->t_infomask & HEAP_UPDATED) != 0)
		return RA_ROW_UPDATED;
	return is_xmin_ambiguous(header) ? RA_ROW_FROZEN : RA_ROW_INSERTED;
}

/* Can the row be a multiple of 2^32 transactions older than its widened xmin says? */
static bool
is_xmin_ambiguous(HeapTupleHeader header)
{
	return HeapTupleHeaderXminFrozen(header) &&
		ra_widen_xid(HeapTupleHeaderGetRawXmin(header)) > PG_UINT32_MAX;
}
