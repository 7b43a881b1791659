/*
 * replayed_rows.c
 *	  Remembers the rows that a backtest has replayed, for as long as they are in a window.
 *
 * Every row is added, but rows are looked up only if an entity's numbers do not fit a window, which
 * never happens in most backtests.  A large hash table would cost a CPU cache miss for each row.
 * So rows are appended to a queue of blocks, and move to a hash table at the next lookup.
 */
#include "postgres.h"

#include "lib/ilist.h"
#include "miscadmin.h"
#include "utils/hsearch.h"

#include "backtest/order/replayed_rows.h"

#define BLOCK_ROWS 1024

typedef struct Entry
{
	int64		time;			/* hash key, with "key" */
	uint64		key;
	uint64		number;
} Entry;

typedef struct EntryBlock
{
	dlist_node	node;
	int			n;
	Entry		rows[BLOCK_ROWS];
} EntryBlock;

struct RaReplayedRows
{
	MemoryContext cxt;
	int64		span;
	int64		latest;			/* event time of the last row */
	dlist_head	queue;			/* the rows since the last lookup; only the last block has room */
	HTAB	   *table;			/* the earlier rows */
	long		forget_at;		/* size of the table at which expired rows are removed */
};

static EntryBlock *append_block(RaReplayedRows *seen);
static void empty_queue(RaReplayedRows *seen);
static void remove_expired(RaReplayedRows *seen);


RaReplayedRows *
ra_replayed_rows(int64 span)
{
	HASHCTL		ctl = {.keysize = offsetof(Entry, number), .entrysize = sizeof(Entry)};
	RaReplayedRows *seen = palloc0(sizeof(RaReplayedRows));

	seen->cxt = ctl.hcxt = CurrentMemoryContext;
	seen->span = span;
	seen->table = hash_create("risk_alert replayed rows", BLOCK_ROWS, &ctl,
							  HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
	seen->forget_at = BLOCK_ROWS;
	dlist_init(&seen->queue);
	(void) append_block(seen);
	return seen;
}

void
ra_replayed_rows_add(RaReplayedRows *seen, const RaRow *row, uint64 number)
{
	EntryBlock *block = dlist_tail_element(EntryBlock, node, &seen->queue);

	seen->latest = row->time;
	if (block->n == BLOCK_ROWS)
		block = append_block(seen);
	block->rows[block->n++] = (Entry) {row->time, row->key, number};
}

/* Append an empty block to the queue, after freeing the blocks whose rows have all expired */
static EntryBlock *
append_block(RaReplayedRows *seen)
{
	EntryBlock *block;

	while (!dlist_is_empty(&seen->queue))
	{
		block = dlist_head_element(EntryBlock, node, &seen->queue);
		if (block->rows[BLOCK_ROWS - 1].time > seen->latest - seen->span)
			break;
		dlist_delete(&block->node);
		pfree(block);
	}
	block = MemoryContextAlloc(seen->cxt, sizeof(EntryBlock));
	block->n = 0;
	dlist_push_tail(&seen->queue, &block->node);
	return block;
}

bool
ra_replayed_rows_find(RaReplayedRows *seen, const RaRow *row, uint64 *number)
{
	Entry		key = {row->time, row->key};
	const Entry *found;

	empty_queue(seen);
	found = hash_search(seen->table, &key, HASH_FIND, NULL);
	if (found != NULL)
		*number = found->number;
	return found != NULL;
}

/* Move the queued rows to the hash table, and leave one empty block */
static void
empty_queue(RaReplayedRows *seen)
{
	dlist_mutable_iter iter;

	dlist_foreach_modify(iter, &seen->queue)
	{
		EntryBlock *block = dlist_container(EntryBlock, node, iter.cur);

		CHECK_FOR_INTERRUPTS();
		for (const Entry *row = block->rows; row < block->rows + block->n; row++)
			*(Entry *) hash_search(seen->table, row, HASH_ENTER, NULL) = *row;
		block->n = 0;
		if (dlist_has_next(&seen->queue, iter.cur))
		{
			dlist_delete(iter.cur);
			pfree(block);
		}
	}
	if (hash_get_num_entries(seen->table) > seen->forget_at)
		remove_expired(seen);
}

/* Remove expired rows from the hash table */
static void
remove_expired(RaReplayedRows *seen)
{
	HASH_SEQ_STATUS seq;
	const Entry *row;

	hash_seq_init(&seq, seen->table);
	while ((row = hash_seq_search(&seq)) != NULL)
	{
		if (row->time <= seen->latest - seen->span)
			(void) hash_search(seen->table, row, HASH_REMOVE, NULL);
	}
	seen->forget_at = Max(2 * hash_get_num_entries(seen->table), seen->forget_at);
}
