/*
 * graph.c
 *	  The recent rows of each account, in which a backtest searches for hops().
 *
 * The edges of an account form a list from the latest one backwards.  They are allocated in blocks,
 * and a block is freed once all its edges have left the window.  A link has the time of the edge
 * that it points to, so a search stops before it reaches a freed one.
 *
 * A chain of hops never includes a row with the same time as the scored event.  The rows of the
 * latest time are therefore kept out of the lists until a later row comes.  Otherwise each search
 * would have to skip them, and there can be very many if event times are dates.
 */
#include "postgres.h"

#include "utils/hsearch.h"
#include "utils/memutils.h"

#include "backtest/replay/hidden.h"
#include "backtest/windows/graph.h"

#define BLOCK_EDGES 1024

/* Expired accounts are removed when the number of accounts exceeds this, and has doubled since the last removal */
#define MIN_FORGET 1000

typedef struct Account
{
	RaEntityHash hash;			/* hash key */
	RaEdgeLink	latest;
} Account;

/* A block of edges.  It has a memory context of its own, which also holds the values of the edges' rows. */
typedef struct EdgeBlock
{
	int			n;
	RaEdge		edges[BLOCK_EDGES];
} EdgeBlock;

struct RaGraph
{
	const RaFeatureSet *fs;
	const RaEntity *entity;
	MemoryContext cxt;
	HTAB	   *accounts;
	long		forget_at;
	List	   *blocks;			/* the blocks that hold the edges, in order of time */
	RaEdge	   *waiting;		/* the edges of the latest time, linked to each other */
};

static void link_waiting(RaGraph *graph);
static EdgeBlock *append_block(RaGraph *graph, int64 horizon);
static void forget_accounts(RaGraph *graph, int64 horizon);


RaGraph *
ra_graph(const RaFeatureSet *fs, int entity)
{
	HASHCTL		ctl = {.keysize = sizeof(RaEntityHash), .entrysize = sizeof(Account),
	.hcxt = CurrentMemoryContext};
	RaGraph    *graph = palloc(sizeof(RaGraph));

	*graph = (RaGraph) {fs, &fs->entities[entity], CurrentMemoryContext,
		hash_create("risk_alert accounts", MIN_FORGET, &ctl, HASH_ELEM | HASH_BLOBS | HASH_CONTEXT),
	MIN_FORGET};
	return graph;
}

void
ra_graph_add(RaGraph *graph, const RaRow *row, uint64 arrival)
{
	EdgeBlock  *block = graph->blocks != NIL ? llast(graph->blocks) : NULL;
	MemoryContext caller;

	if (graph->waiting != NULL && graph->waiting->row.time < row->time)
		link_waiting(graph);
	if (block == NULL || block->n == BLOCK_EDGES)
		block = append_block(graph, row->time - graph->entity->max_span);
	caller = MemoryContextSwitchTo(GetMemoryChunkContext(block));
	block->edges[block->n] = (RaEdge) {{0, graph->waiting}, arrival, ra_copy_row(graph->fs, row)};
	graph->waiting = &block->edges[block->n++];
	MemoryContextSwitchTo(caller);
}

/* Put the waiting edges into the lists of their accounts */
static void
link_waiting(RaGraph *graph)
{
	const RaColumns *columns = &graph->entity->columns;

	while (graph->waiting != NULL)
	{
		RaEdge	   *edge = graph->waiting;
		bool		isnull;
		Datum		value = ra_row_value(graph->fs, &edge->row, columns->attnos[0], &isnull);
		RaEntityId	id;
		Account    *account;
		bool		found;

		graph->waiting = edge->earlier.edge;
		if (isnull)
			continue;
		id = ra_entity_id_of(columns, &value);
		account = hash_search(graph->accounts, &id.hash, HASH_ENTER, &found);
		edge->earlier = found ? account->latest : (RaEdgeLink) {PG_INT64_MIN};
		account->latest = (RaEdgeLink) {edge->row.time, edge};
	}
}

/*
 * Append an empty block.  First free the blocks that have no edge later than "horizon".  If there
 * are many accounts, also remove those that have no such edge.
 */
static EdgeBlock *
append_block(RaGraph *graph, int64 horizon)
{
	MemoryContext caller = MemoryContextSwitchTo(graph->cxt);
	EdgeBlock  *block;

	while (graph->blocks != NIL &&
		   (block = linitial(graph->blocks))->edges[BLOCK_EDGES - 1].row.time <= horizon)
	{
		MemoryContextDelete(GetMemoryChunkContext(block));
		graph->blocks = list_delete_first(graph->blocks);
	}
	if (hash_get_num_entries(graph->accounts) > graph->forget_at)
		forget_accounts(graph, horizon);

	/* use small allocation blocks, since the last one of each context is mostly unused */
	block = MemoryContextAlloc(AllocSetContextCreate(graph->cxt, "risk_alert edges",
													 ALLOCSET_SMALL_SIZES), sizeof(EdgeBlock));
	block->n = 0;
	graph->blocks = lappend(graph->blocks, block);
	MemoryContextSwitchTo(caller);
	return block;
}

/* Remove the accounts that have no edge after "horizon" */
static void
forget_accounts(RaGraph *graph, int64 horizon)
{
	HASH_SEQ_STATUS seq;
	Account    *account;

	hash_seq_init(&seq, graph->accounts);
	while ((account = hash_seq_search(&seq)) != NULL)
	{
		if (account->latest.time <= horizon)
			(void) hash_search(graph->accounts, &account->hash, HASH_REMOVE, NULL);
	}
	graph->forget_at = Max(2 * hash_get_num_entries(graph->accounts), MIN_FORGET);
}

RaEdgeLink
ra_graph_latest(const RaGraph *graph, RaEntityHash account)
{
	const Account *found = hash_search(graph->accounts, &account, HASH_FIND, NULL);

	return found != NULL ? found->latest : (RaEdgeLink) {PG_INT64_MIN};
}
