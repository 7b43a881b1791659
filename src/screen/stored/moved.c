/*
 * moved.c
 *	  The former version of a row that an UPDATE moves to another partition.
 *
 * The capture trigger reports such a row as a DELETE that is directly followed by an INSERT.
 * Limits and reviews must treat the two as one update.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "access/table.h"
#include "access/tupconvert.h"
#include "utils/memutils.h"
#include "utils/rel.h"

#include "base/citus.h"
#include "screen/stored/moved.h"

/* The row that an UPDATE has just taken from a partition, in TopTransactionContext */
static struct
{
	bool		registered;		/* forget_moved() is going to be called */
	HeapTuple	tuple;			/* or NULL */
	Oid			partition;
}			moved;

static void forget_moved(void *arg);

void
ra_moved_remember(Relation rel, TupleTableSlot *slot)
{
	static MemoryContextCallback ended = {.func = forget_moved};
	HeapTuple	tuple = ExecFetchSlotHeapTuple(slot, false, NULL);
	MemoryContext caller;

	if (moved.tuple != NULL)
		heap_freetuple(moved.tuple);
	moved.tuple = NULL;
	if (!HeapTupleHeaderIndicatesMovedPartitions(tuple->t_data))
		return;
	if (!moved.registered)
		MemoryContextRegisterResetCallback(TopTransactionContext, &ended);
	moved.registered = true;
	caller = MemoryContextSwitchTo(TopTransactionContext);
	moved.tuple = heap_copytuple(tuple);
	moved.partition = RelationGetRelid(rel);
	MemoryContextSwitchTo(caller);
}

TupleTableSlot *
ra_moved_take(Relation rel)
{
	HeapTuple	tuple = moved.tuple;
	Relation	from;
	TupleConversionMap *map;
	TupleTableSlot *slot = NULL;

	moved.tuple = NULL;
	if (tuple == NULL || (from = try_table_open(moved.partition, AccessShareLock)) == NULL)
		return NULL;

	/* a trigger may have dropped the moved row, so that this one belongs to another table */
	if (ra_root_table(moved.partition) == ra_root_table(RelationGetRelid(rel)))
	{
		map = convert_tuples_by_name(RelationGetDescr(from), RelationGetDescr(rel));
		slot = MakeSingleTupleTableSlot(CreateTupleDescCopyConstr(RelationGetDescr(rel)),
										&TTSOpsHeapTuple);
		ExecStoreHeapTuple(map != NULL ? execute_attr_map_tuple(tuple, map) : heap_copytuple(tuple),
						   slot, false);
	}
	table_close(from, NoLock);
	heap_freetuple(tuple);
	return slot;
}

/* The reset callback of TopTransactionContext */
static void
forget_moved(void *arg)
{
	memset(&moved, 0, sizeof(moved));
}
