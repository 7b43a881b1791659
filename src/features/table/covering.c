/*
 * covering.c
 *	  Lets windows be read by index-only scans.
 *
 * An entity's rows are usually on as many pages as there are rows, while their index entries are
 * adjacent.  So windows are built from only the columns that they need.
 *
 * During a backlog, however, the worker needs each row's xmin to leave out the rows of later
 * batches (RaSkipEvent).  That means a visit to the heap, unless the worker has certainly processed
 * the row.  An all-visible page does not prove that, because VACUUM does not wait for the worker.
 * The LSN of the visibility map's page does:
 *
 * 1. From time to time we take a mark: the WAL insert position, and then the next transaction ID.
 * 2. Setting a bit in the map advances the LSN of the map's page.  So if a row's bit is set and
 *    that LSN is not past the mark, the row was written before the mark, by a lower ID.
 * 3. Once the worker has processed all lower IDs, such a row cannot belong to a later batch.
 *
 * Where a query has to read the rows instead of index_scan.c, ra_open_by_index() misleads the
 * planner, which could otherwise prefer a plain index that exists beside the covering one.  That
 * depends on the server's internals, so risk_alert.use_server_internals turns it off.
 */
#include "postgres.h"

#include "access/visibilitymap.h"
#include "access/xlog.h"
#include "optimizer/pathnode.h"
#include "optimizer/plancat.h"
#include "parser/parsetree.h"
#include "storage/bufmgr.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"

#include "base/compat.h"
#include "base/guc.h"
#include "features/table/covering.h"

/* Rows that were written before this WAL position have transaction IDs below next_xid */
typedef struct Mark
{
	XLogRecPtr	lsn;
	uint64		next_xid;
} Mark;

static Mark reached;				/* the latest mark that the worker has passed */
static Mark ahead;				/* the mark that the worker has yet to pass */
static uint64 processed_before; /* rows of transactions before this one are treated like frozen rows */

static build_simple_rel_hook_type other_rel_hook;
static const RaIndexUse *index_use; /* the index wanted for the query that is being opened */

static void guide_planner(RA_REL_HOOK_PARAMS);
static bool is_suitable(Oid relid, const IndexOptInfo *index);

Bitmapset *
ra_window_columns(const RaFeatureSet *fs, const RaEntity *entity)
{
	Bitmapset  *columns = bms_make_singleton(fs->time_attno);
	bool		known = !entity->columns.computed;

	for (int i = 0; i < fs->key.n; i++)
		columns = bms_add_member(columns, fs->key.attnos[i]);
	for (int m = 0; m < entity->spec.nmeasures; m++)
	{
		columns = bms_add_members(columns, entity->measures[m].columns);
		known &= !entity->measures[m].is_packed;
	}
	for (int i = 0; i < fs->ncaptured && !known; i++)
		columns = bms_add_member(columns, fs->captured[i]);
	return columns;
}

/*
 * A kept plan outlives the statistics that it was made with.  On a small or unanalyzed table, any
 * index looks as good as the right one, even one that reads all rows of the time range.  So while
 * the query is planned, a hook hides the other indexes.
 *
 * The planner also expects one row in a time range that it does not know, and rounds the heap pages
 * of an index-only scan up to one unless the whole table is all-visible.  It would then see no
 * advantage in a covering index, and often choose a smaller one.  So the hook can report the table
 * as all-visible.
 */
Portal
ra_open_by_index(SPIPlanPtr plan, Datum *args, const RaIndexUse *use)
{
	build_simple_rel_hook_type before = build_simple_rel_hook;
	const RaIndexUse *outer = index_use;
	Portal		portal;

	if (!ra_use_server_internals)
		return SPI_cursor_open(NULL, plan, args, NULL, true);
	if (before != guide_planner)
		other_rel_hook = before;
	build_simple_rel_hook = guide_planner;
	index_use = use;
	PG_TRY();
	{
		portal = SPI_cursor_open(NULL, plan, args, NULL, true);
	}
	PG_FINALLY();
	{
		build_simple_rel_hook = before;
		index_use = outer;
	}
	PG_END_TRY();
	return portal;
}

/* The build_simple_rel_hook of ra_open_by_index() */
static void
guide_planner(RA_REL_HOOK_PARAMS)
{
	List	   *suitable = NIL;
	ListCell   *lc;

	if (other_rel_hook != NULL)
		other_rel_hook(RA_REL_HOOK_ARGS);
	if (index_use->index_only)
		rel->allvisfrac = 1;
	foreach(lc, rel->indexlist)
	{
		if (is_suitable(planner_rt_fetch(rel->relid, root)->relid, lfirst(lc)))
			suitable = lappend(suitable, lfirst(lc));
	}
	if (suitable != NIL)
		rel->indexlist = suitable;
}

/* Does the index start with the columns of index_use?  A partition has other column numbers. */
static bool
is_suitable(Oid relid, const IndexOptInfo *index)
{
	const RaColumns *columns = index_use->columns;

	if (index->indpred != NIL || index->nkeycolumns < columns->n + (index_use->time != NULL))
		return false;
	for (int i = 0; i < columns->n; i++)
	{
		AttrNumber	attno = get_attnum(relid, columns->names[i]);
		int			k = 0;

		while (k < columns->n && index->indexkeys[k] != attno)
			k++;
		if (k == columns->n)
			return false;
	}
	return index_use->time == NULL ||
		index->indexkeys[columns->n] == get_attnum(relid, index_use->time);
}

bool
ra_page_is_processed(Relation rel, BlockNumber block, Buffer *map)
{
	XLogRecPtr	lsn;

	if (reached.next_xid > processed_before || !VM_ALL_VISIBLE(rel, block, map))
		return false;

	/* VACUUM sets the bit first and then the LSN, both under this lock */
	LockBuffer(*map, BUFFER_LOCK_SHARE);
	lsn = BufferGetLSNAtomic(*map);
	LockBuffer(*map, BUFFER_LOCK_UNLOCK);

	/* the map of an unlogged table has no LSNs */
	return lsn != InvalidXLogRecPtr && lsn <= reached.lsn;
}

/* Take a new mark only when the previous one is passed, or a worker that lags would pass none */
void
ra_note_processed_before(uint64 xid)
{
	processed_before = xid;
	if (ahead.next_xid > xid)
		return;
	reached = ahead;
	ahead.lsn = GetXLogInsertRecPtr();
	ahead.next_xid = U64FromFullTransactionId(ReadNextFullTransactionId());
}
