/*
 * prefetch.c
 *	  Asks the kernel for the pages that a query of entities is about to read.
 *
 * An index scan waits for one heap page after the other, although storage can serve many requests
 * at once.  So before the query runs, we look up its entities through the index access method, and
 * prefetch the heap pages that the entries point to.  The query's plan only tells us which indexes
 * of which partitions it uses.  Nothing here can change its result, or modifies the executor's
 * state, so risk_alert.use_server_internals does not turn it off.
 */
#include "postgres.h"

#include <sys/resource.h>

#include "access/genam.h"
#include "access/relscan.h"
#include "access/stratnum.h"
#include "access/sysattr.h"
#include "access/visibilitymap.h"
#include "catalog/pg_am.h"
#include "executor/executor.h"
#include "miscadmin.h"
#include "nodes/nodeFuncs.h"
#include "optimizer/clauses.h"
#include "optimizer/optimizer.h"
#include "storage/bufmgr.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/partcache.h"
#include "utils/rel.h"
#include "utils/spccache.h"

#include "compat.h"
#include "features/load/covering.h"
#include "features/load/prefetch.h"

/* The most rows that are prefetched for one entity in one partition */
#define PREFETCH_ROWS 256

/* The unit of ru_inblock, in bytes */
#define RUSAGE_BLOCK 512

/* The lookups in one index, whose key begins with the entity's columns and the event time */
typedef struct Lookup
{
	const RaPrefetch *wanted;
	Relation	table;
	Relation	index;
	bool		index_only;
	ScanKeyData keys[INDEX_MAX_KEYS + 1];	/* one for each of these columns, two for the time */
	int			columns[INDEX_MAX_KEYS];	/* by key: its position in the entity */
	Buffer		map;			/* a page of the visibility map */
} Lookup;

static bool visit_scans(PlanState *node, void *wanted);
static void prefetch_entities(Lookup *lookup, Snapshot snapshot);
static bool make_keys(Lookup *lookup);
static bool is_column(const Lookup *lookup, int k, const char *name, Oid type);
static bool init_key(ScanKey key, Relation index, int k, StrategyNumber strategy, Datum value);
static List *entity_constraints(const Lookup *lookup);
static void prefetch_pages(Lookup *lookup, IndexScanDesc scan);
static bool needs_page(Lookup *lookup, BlockNumber block);

int64
ra_pages_from_storage(void)
{
	struct rusage usage;

	return getrusage(RUSAGE_SELF, &usage) == 0 ? usage.ru_inblock / (BLCKSZ / RUSAGE_BLOCK) : 0;
}

void
ra_prefetch(QueryDesc *query, RaPrefetch *wanted)
{
	(void) visit_scans(query->planstate, wanted);
}

/* Walk the plan, and prefetch for each of its index scans */
static bool
visit_scans(PlanState *node, void *wanted)
{
	Lookup		lookup = {.wanted = wanted, .index_only = IsA(node, IndexOnlyScanState)};

	if (!lookup.index_only && !IsA(node, IndexScanState))
		return planstate_tree_walker(node, visit_scans, wanted);
	lookup.table = ((ScanState *) node)->ss_currentRelation;
	lookup.index = lookup.index_only ? ((IndexOnlyScanState *) node)->ioss_RelationDesc :
		((IndexScanState *) node)->iss_RelationDesc;
	if (get_tablespace_io_concurrency(lookup.table->rd_rel->reltablespace) > 0 &&
		make_keys(&lookup))
		prefetch_entities(&lookup, node->state->es_snapshot);
	return false;
}

/* Prefetch the pages of each entity that the table or partition can hold */
static void
prefetch_entities(Lookup *lookup, Snapshot snapshot)
{
	const RaPrefetch *wanted = lookup->wanted;
	int			ncolumns = wanted->columns->n;
	EState	   *estate = CreateExecutorState();
	MemoryContext caller = MemoryContextSwitchTo(estate->es_query_cxt);
	ExprContext *econtext = GetPerTupleExprContext(estate);
	ExprState  *constraints = ExecPrepareCheck(entity_constraints(lookup), estate);
	TupleTableSlot *row = MakeSingleTupleTableSlot(RelationGetDescr(lookup->table), &TTSOpsVirtual);
	IndexScanDesc scan = ra_index_beginscan(lookup->table, lookup->index, snapshot, ncolumns + 2,
											0);

	econtext->ecxt_scantuple = ExecStoreAllNullTuple(row);
	for (int e = 0; e < wanted->n; e++)
	{
		CHECK_FOR_INTERRUPTS();
		ResetExprContext(econtext);
		for (int k = 0; k < ncolumns; k++)
		{
			int			place = lookup->index->rd_index->indkey.values[k] - 1;
			Datum		value = wanted->entities[e].values[lookup->columns[k]];

			/* the index compares it while it has a page locked */
			if (TupleDescAttr(row->tts_tupleDescriptor, place)->attlen == -1)
				value = PointerGetDatum(PG_DETOAST_DATUM_PACKED(value));
			row->tts_values[place] = lookup->keys[k].sk_argument = value;
			row->tts_isnull[place] = false;
		}
		if (!ExecCheck(constraints, econtext))
			continue;
		index_rescan(scan, lookup->keys, ncolumns + 2, NULL, 0);
		prefetch_pages(lookup, scan);
	}
	if (BufferIsValid(lookup->map))
		ReleaseBuffer(lookup->map);
	index_endscan(scan);
	ExecDropSingleTupleTableSlot(row);
	MemoryContextSwitchTo(caller);
	FreeExecutorState(estate);
}

/* Prepare the scan keys.  Returns false if the planner has chosen an index of another form. */
static bool
make_keys(Lookup *lookup)
{
	const RaPrefetch *wanted = lookup->wanted;
	const RaColumns *columns = wanted->columns;
	Relation	index = lookup->index;
	int			n = columns->n;

	if (index->rd_rel->relam != BTREE_AM_OID || IndexRelationGetNumberOfKeyAttributes(index) <= n ||
		!is_column(lookup, n, wanted->time_name, wanted->time_type))
		return false;
	for (int k = 0; k < n; k++)
	{
		int			c = 0;

		while (c < n && !is_column(lookup, k, columns->names[c], columns->types[c]))
			c++;
		if (c == n || !init_key(&lookup->keys[k], index, k, BTEqualStrategyNumber, (Datum) 0))
			return false;
		lookup->columns[k] = c;
	}
	return init_key(&lookup->keys[n], index, n, BTGreaterStrategyNumber, wanted->after) &&
		init_key(&lookup->keys[n + 1], index, n, BTLessEqualStrategyNumber, wanted->until);
}

/* Is column k of the index this column of the table?  Its number can differ between partitions. */
static bool
is_column(const Lookup *lookup, int k, const char *name, Oid type)
{
	int			attno = lookup->index->rd_index->indkey.values[k];
	Form_pg_attribute column;

	if (attno <= 0)
		return false;
	column = TupleDescAttr(RelationGetDescr(lookup->table), attno - 1);
	return strcmp(NameStr(column->attname), name) == 0 &&
		getBaseType(column->atttypid) == getBaseType(type);
}

/*
 * Make a scan key that compares column k of an index with a value of its own type.  Returns false
 * if its operator class lacks the operator.
 */
static bool
init_key(ScanKey key, Relation index, int k, StrategyNumber strategy, Datum value)
{
	Oid			type = index->rd_opcintype[k];
	Oid			opno = get_opfamily_member(index->rd_opfamily[k], type, type, (int16) strategy);

	if (!OidIsValid(opno))
		return false;
	ScanKeyEntryInitialize(key, 0, (AttrNumber) (k + 1), strategy, InvalidOid,
						   index->rd_indcollation[k], get_opcode(opno), value);
	return true;
}

/*
 * Return the constraints of a partition that read only the entity's columns.  Those that could fail
 * for some value are left out: expressions, and operators that are not leakproof.
 */
static List *
entity_constraints(const Lookup *lookup)
{
	Bitmapset  *known = NULL;
	List	   *constraints = NIL;
	ListCell   *lc;

	for (int k = 0; k < lookup->wanted->columns->n; k++)
		known = bms_add_member(known, lookup->index->rd_index->indkey.values[k] -
							   FirstLowInvalidHeapAttributeNumber);
	foreach(lc, RelationGetPartitionQual(lookup->table))
	{
		Node	   *constraint = lfirst(lc);
		bool		is_hash = IsA(constraint, FuncExpr) &&
			((FuncExpr *) constraint)->funcid == F_SATISFIES_HASH_PARTITION;
		Bitmapset  *used = NULL;

		pull_varattnos(constraint, 1, &used);
		if (bms_is_subset(used, known) &&
			!contain_leaked_vars(is_hash ? (Node *) ((FuncExpr *) constraint)->args : constraint))
			constraints = lappend(constraints, constraint);
	}
	return constraints;
}

/* Prefetch the heap pages of a scan's first rows */
static void
prefetch_pages(Lookup *lookup, IndexScanDesc scan)
{
	BlockNumber previous = InvalidBlockNumber;

	for (int n = 0; n < PREFETCH_ROWS && index_getnext_tid(scan, ForwardScanDirection) != NULL; n++)
	{
		BlockNumber block = ItemPointerGetBlockNumber(&scan->xs_heaptid);

		if (block != previous && needs_page(lookup, block))
			(void) PrefetchBuffer(lookup->table, MAIN_FORKNUM, block);
		previous = block;
	}
}

/* Will the query read this heap page? */
static bool
needs_page(Lookup *lookup, BlockNumber block)
{
	if (!lookup->index_only)
		return true;
	if (lookup->wanted->versions)
		return !ra_page_is_processed(lookup->table, block, &lookup->map);
	return !VM_ALL_VISIBLE(lookup->table, block, &lookup->map);
}
