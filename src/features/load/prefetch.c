/*
 * prefetch.c
 *	  Asks the kernel for the pages that a query of entities is about to read.
 *
 * An index scan waits for one heap page after the other, although storage can serve many requests
 * at once.  So the query is run twice.  In the first run its scans only walk the index, prefetch
 * the heap pages and return no row.  The executor still supplies the entities and prunes the
 * partitions, and nothing here can change the result of the second run.
 */
#include "postgres.h"

#include <sys/resource.h>

#include "access/genam.h"
#include "access/relscan.h"
#include "access/visibilitymap.h"
#include "executor/executor.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "nodes/nodeFuncs.h"
#include "storage/bufmgr.h"
#include "tcop/pquery.h"
#include "utils/rel.h"
#include "utils/spccache.h"

#include "compat.h"
#include "features/load/covering.h"
#include "features/load/prefetch.h"

/* The most rows that are prefetched for one entity in one partition */
#define PREFETCH_ROWS 256

/* The unit of ru_inblock, in bytes */
#define RUSAGE_BLOCK 512

/* The "versions" argument of the running ra_prefetch_and_close(), for its scans */
static bool needs_versions;

static bool replace_scans(PlanState *node, void *arg);
static TupleTableSlot *prefetch_index_scan(PlanState *node);
static TupleTableSlot *prefetch_index_only_scan(PlanState *node);
static IndexScanDesc begin_scan(ScanState *node, Relation index, ScanKey keys, int nkeys);
static void prefetch_pages(IndexScanDesc scan, IndexOnlyScanState *index_only);
static bool needs_page(IndexOnlyScanState *scan, BlockNumber block);

int64
ra_pages_from_storage(void)
{
	struct rusage usage;

	return getrusage(RUSAGE_SELF, &usage) == 0 ? usage.ru_inblock / (BLCKSZ / RUSAGE_BLOCK) : 0;
}

void
ra_prefetch_and_close(Portal portal, bool versions)
{
	needs_versions = versions;
	(void) replace_scans(portal->queryDesc->planstate, NULL);
	(void) PortalRunFetch(portal, FETCH_FORWARD, FETCH_ALL, None_Receiver);
	SPI_cursor_close(portal);
}

/* Walk the plan, and make its index scans prefetch */
static bool
replace_scans(PlanState *node, void *arg)
{
	if (IsA(node, IndexScanState))
		ExecSetExecProcNode(node, prefetch_index_scan);
	else if (IsA(node, IndexOnlyScanState))
		ExecSetExecProcNode(node, prefetch_index_only_scan);
	return planstate_tree_walker(node, replace_scans, arg);
}

/* In place of ExecIndexScan().  The executor rescans and ends the scan as usual. */
static TupleTableSlot *
prefetch_index_scan(PlanState *node)
{
	IndexScanState *scan = (IndexScanState *) node;

	if (scan->iss_NumRuntimeKeys > 0 && !scan->iss_RuntimeKeysReady)
		ExecReScan(node);
	if (scan->iss_ScanDesc == NULL)
		scan->iss_ScanDesc = begin_scan(&scan->ss, scan->iss_RelationDesc, scan->iss_ScanKeys,
										scan->iss_NumScanKeys);
	prefetch_pages(scan->iss_ScanDesc, NULL);
	return NULL;
}

/* In place of ExecIndexOnlyScan(), likewise */
static TupleTableSlot *
prefetch_index_only_scan(PlanState *node)
{
	IndexOnlyScanState *scan = (IndexOnlyScanState *) node;

	if (scan->ioss_NumRuntimeKeys > 0 && !scan->ioss_RuntimeKeysReady)
		ExecReScan(node);
	if (scan->ioss_ScanDesc == NULL)
		scan->ioss_ScanDesc = begin_scan(&scan->ss, scan->ioss_RelationDesc, scan->ioss_ScanKeys,
										 scan->ioss_NumScanKeys);
	prefetch_pages(scan->ioss_ScanDesc, scan);
	return NULL;
}

/* Begin the index scan of a plan node, in the query's memory */
static IndexScanDesc
begin_scan(ScanState *node, Relation index, ScanKey keys, int nkeys)
{
	IndexScanDesc scan = ra_index_beginscan(node->ss_currentRelation, index,
											node->ps.state->es_snapshot, nkeys, 0);

	index_rescan(scan, keys, nkeys, NULL, 0);
	return scan;
}

/* Prefetch the heap pages of a scan's first rows.  index_only is its node if it is of that kind. */
static void
prefetch_pages(IndexScanDesc scan, IndexOnlyScanState *index_only)
{
	Relation	rel = scan->heapRelation;
	BlockNumber previous = InvalidBlockNumber;

	CHECK_FOR_INTERRUPTS();
	if (get_tablespace_io_concurrency(rel->rd_rel->reltablespace) == 0)
		return;
	for (int n = 0; n < PREFETCH_ROWS && index_getnext_tid(scan, ForwardScanDirection) != NULL; n++)
	{
		BlockNumber block = ItemPointerGetBlockNumber(&scan->xs_heaptid);

		if (block != previous && (index_only == NULL || needs_page(index_only, block)))
			(void) PrefetchBuffer(rel, MAIN_FORKNUM, block);
		previous = block;
	}
}

/* Will this heap page be read for an index-only scan? */
static bool
needs_page(IndexOnlyScanState *scan, BlockNumber block)
{
	if (needs_versions)
		return !ra_page_is_processed(scan, block);
	return !VM_ALL_VISIBLE(scan->ss.ss_currentRelation, block, &scan->ioss_VMBuffer);
}
