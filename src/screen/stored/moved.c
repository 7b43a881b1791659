/*
 * moved.c
 *	  The former version of a row that an UPDATE moves to another partition.
 *
 * The capture trigger reports such a row as a DELETE that is followed by an INSERT.  Limits and
 * reviews must treat the two as one update.  Other triggers may write to watched tables in between,
 * so the two are matched by their trigger depth.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "access/table.h"
#include "access/tupconvert.h"
#include "access/xact.h"
#include "utils/memutils.h"
#include "utils/rel.h"

#include "base/citus.h"
#include "base/trigger_depth.h"
#include "screen/stored/moved.h"

/* A row that an UPDATE has just taken from a partition */
typedef struct Moved
{
	HeapTuple	tuple;
	Oid			partition;
	int			depth;			/* pg_trigger_depth() of the capture trigger that has seen it */
	TransactionId xid;			/* the moving subtransaction, which may have been rolled back */
} Moved;

/* At most one row for each depth, the deepest last.  In TopTransactionContext. */
static List *moved_rows = NIL;

/* Is forget_moved() going to be called? */
static bool registered = false;

static Moved take_row(void);
static void forget_moved(void *arg);

void
ra_moved_remember(Relation rel, TupleTableSlot *slot)
{
	static MemoryContextCallback ended = {.func = forget_moved};
	HeapTuple	tuple = ExecFetchSlotHeapTuple(slot, false, NULL);
	Moved		stale = take_row();
	Moved	   *row;
	MemoryContext caller;

	if (stale.tuple != NULL)
		heap_freetuple(stale.tuple);
	if (!HeapTupleHeaderIndicatesMovedPartitions(tuple->t_data))
		return;
	if (!registered)
		MemoryContextRegisterResetCallback(TopTransactionContext, &ended);
	registered = true;
	caller = MemoryContextSwitchTo(TopTransactionContext);
	row = palloc(sizeof(Moved));
	*row = (Moved) {heap_copytuple(tuple), RelationGetRelid(rel), ra_trigger_depth(),
					GetCurrentTransactionId()};
	moved_rows = lappend(moved_rows, row);
	MemoryContextSwitchTo(caller);
}

TupleTableSlot *
ra_moved_take(Relation rel)
{
	Moved		row = take_row();
	Relation	from;
	TupleConversionMap *map;
	TupleTableSlot *slot = NULL;

	if (row.tuple == NULL || (from = try_table_open(row.partition, AccessShareLock)) == NULL)
		return NULL;

	/* a trigger may have dropped the moved row, so that this one belongs to another table */
	if (ra_root_table(row.partition) == ra_root_table(RelationGetRelid(rel)))
	{
		map = convert_tuples_by_name(RelationGetDescr(from), RelationGetDescr(rel));
		slot = MakeSingleTupleTableSlot(CreateTupleDescCopyConstr(RelationGetDescr(rel)),
										&TTSOpsHeapTuple);
		ExecStoreHeapTuple(map != NULL ? execute_attr_map_tuple(row.tuple, map) :
						   heap_copytuple(row.tuple), slot, false);
	}
	table_close(from, NoLock);
	heap_freetuple(row.tuple);
	return slot;
}

/*
 * Remove and return the row of the present trigger depth; its tuple is NULL if there is none.
 * Rows that are deeper or were rolled back are discarded, since their statements have ended.
 */
static Moved
take_row(void)
{
	Moved		result = {0};

	while (moved_rows != NIL && ((Moved *) llast(moved_rows))->depth >= ra_trigger_depth())
	{
		Moved	   *row = llast(moved_rows);

		moved_rows = list_delete_last(moved_rows);
		if (row->depth == ra_trigger_depth() && TransactionIdIsCurrentTransactionId(row->xid))
			result = *row;
		else
			heap_freetuple(row->tuple);
		pfree(row);
	}
	return result;
}

/* Forget all moved rows when TopTransactionContext is reset */
static void
forget_moved(void *arg)
{
	moved_rows = NIL;
	registered = false;
}
