/*
 * reader.c
 *	  The worker's side of the event queue.
 *
 * Reading "all IDs above the last one seen" would lose events, because IDs commit out of order.
 * Instead, as in PgQ, each scan of the queue (a tick) takes a snapshot.  Its events are the visible
 * rows whose transaction had not ended at the previous tick.  Rows carry their top-level
 * transaction ID, so the worker's position is just an RaXidSet, which is stored in
 * risk_alert.queue_position.
 *
 * A transaction that runs for hours delays only its own rows.  To keep ticks cheap meanwhile, the
 * reader remembers one of three states for each page:
 *	- it has no unread rows (DONE);
 *	- all its unread rows belong to one running transaction (that xid);
 *	- it must be read (OPEN).
 *
 * That alone would miss a row that is later written to a DONE page.  So a writer flags the block in
 * shared memory (a "note") after writing the row, and thus before committing.  The reader takes its
 * snapshot, then clears the notes and reads their pages.  For every row that the snapshot sees, the
 * note was made before the snapshot.  So either this tick takes the note, or an earlier tick took
 * it, found the row on its page and remembered it.  Several blocks share a note, so some are read
 * needlessly. (A session keeps filling the page that it started, however many pages others have
 * added since.) A table that has no note and no unread rows is not opened.
 *
 * Backlog.  A tick collects a limited number of events.  If there are more, it keeps those of the
 * transactions with the lowest IDs, always whole transactions.  A page remembers the lowest ID that
 * was left on it, so that it is not read again before that transaction's turn.  A transaction that
 * is too large for a tick is left to the caller, which treats it as running and fetches its events
 * page by page.
 *
 * Rotation.  When the current table has grown large and another one is empty, writers are directed
 * to the empty one.  A table is truncated when its lock is available at once (so no transaction
 * that wrote to it is open or prepared) and each of its rows is either dead or covered by the
 * durably stored position.
 */
#include "postgres.h"

#include "access/heapam.h"
#include "access/htup_details.h"
#include "access/relation.h"
#include "access/table.h"
#include "access/xact.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "port/pg_bitutils.h"
#include "storage/bufmgr.h"
#include "storage/lmgr.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/timestamp.h"

#include "base/guc.h"
#include "capture/capture.h"
#include "capture/layout.h"
#include "capture/queue.h"
#include "capture/queue_row.h"
#include "capture/reader.h"
#include "runtime/shmem.h"

/* Number of the column "data"; struct QueueRow has the columns before it */
#define Anum_queue_data		6

/* states of a page; any other value is the one xid it waits for */
#define PAGE_OPEN			UINT64CONST(0)
#define PAGE_DONE			PG_UINT64_MAX

/* no event was left on the page for a later tick */
#define NONE_LEFT			PG_UINT64_MAX

/* With several workers, how often the first one checks the sizes of the queue tables */
#define OTHERS_MS			1000

typedef struct PageState
{
	uint64		waits;			/* PAGE_OPEN, PAGE_DONE or an xid */
	uint64		left;			/* lowest xid with events left for a later tick */
	XLogRecPtr	lsn;			/* the page's LSN when we last read it */
} PageState;

typedef struct QueueTable
{
	Oid			relid;
	Oid			storage;		/* relfilenode: changes with TRUNCATE */
	Relation	rel;			/* open during a transaction */
	BlockNumber nblocks;		/* pages known so far */
	BlockNumber nalloc;
	PageState  *pages;
	BlockNumber first;			/* all pages before this one are done */
	bool		noted;			/* true if "notes" has bits set; their pages are read whatever their state */
	uint64		notes[RA_QUEUE_NOTES / 64];
	bool		known;			/* true if "pages" is valid, so new rows are found through notes */
} QueueTable;

struct RaQueueReader
{
	MemoryContext cxt;
	QueueTable	tables[RA_QUEUE_TABLES];
	Buffer		buffer;			/* pinned by ra_queue_fetch */
	int			buffer_table;
	TimestampTz looked_at;		/* when all tables were opened */
	bool		look_at_all;
};

struct RaQueueSearch
{
	RaQueueTransaction *found;
	int			nalloc;			/* room for its pages */
	int32		latest;			/* the stream of the previous row, since a stream's rows are mostly adjacent */
	int			table;			/* the next page */
	BlockNumber block;
};

/* The events that ra_queue_collect() has found so far */
typedef struct Collection
{
	RaQueueReader *reader;
	Snapshot	snapshot;
	RaQueueRange *range;
	RaQueueItem *items;
	uint64		n;
	uint64		nalloc;
	uint64		xid;			/* transaction of the latest item */
	uint64		nxid;			/* number of consecutive items of that transaction */
} Collection;

static void forget_pages(RaQueueReader *reader);
static void open_table(RaQueueReader *reader, int t);
static void table_collect(Collection *c, int t);
static void take_notes(RaShare *share, QueueTable *table, int t);
static inline bool is_noted(const QueueTable *table, BlockNumber block);
static bool page_collect(Collection *c, int t, BlockNumber block);
static void trim_items(Collection *c);
static void search_page(RaQueueReader *reader, RaQueueSearch *search);
static void *item_room(RaQueueItem **items, uint64 n, uint64 *nalloc);
static bool table_covered(Relation rel, RaXidSet *const *low);
static int	compare_arrivals(const void *a, const void *b);
static int	compare_transactions(const void *a, const void *b);
static int	compare_pages(const void *a, const void *b);
#ifdef USE_ASSERT_CHECKING
static bool had_ended(const RaXidSet *set, Snapshot snapshot);
static bool items_fit_range(const Collection *c);
static bool are_first_pages_done(const QueueTable *table);
#endif


static RaShare *
my_share(const RaQueueRange *range)
{
	RaDatabase *db = ra_my_database();

	return range->exchanged != 0 ? &db->exchange : &db->shares[ra_my_share];
}

/* Does the range have events of that stream? */
static inline bool
is_wanted(const RaQueueRange *range, int32 stream_id)
{
	if (range->exchanged != 0)
		return (range->exchanged & RA_STREAM_BIT(stream_id)) != 0;
	return range->stream_id != 0 ? stream_id == range->stream_id : ra_share_is_mine(stream_id);
}

RaQueueReader *
ra_queue_reader(MemoryContext cxt)
{
	RaQueueReader *reader = MemoryContextAllocZero(cxt, sizeof(RaQueueReader));

	reader->cxt = cxt;
	reader->buffer = InvalidBuffer;
	return reader;
}

void
ra_queue_reader_reset(RaQueueReader *reader)
{
	int			t;

	forget_pages(reader);
	for (t = 0; t < RA_QUEUE_TABLES; t++)
		reader->tables[t].rel = NULL;
	/* the end of the transaction has already released the pin and closed the tables */
	reader->buffer = InvalidBuffer;
}

static void
forget_pages(RaQueueReader *reader)
{
	int			t;

	for (t = 0; t < RA_QUEUE_TABLES; t++)
	{
		reader->tables[t].nblocks = 0;
		reader->tables[t].first = 0;
		reader->tables[t].known = false;
	}
}

/*
 * Is it time to check the tables for other workers' events?  The first worker truncates the tables,
 * but gets no notes about rows that are written for other workers.
 */
static bool
is_time_for_others(RaQueueReader *reader)
{
	TimestampTz now;

	if (ra_my_share != 0 || ra_share_count(ra_my_database()) == 1)
		return false;
	now = GetCurrentTimestamp();
	if (now >= reader->looked_at && !TimestampDifferenceExceeds(reader->looked_at, now, OTHERS_MS))
		return false;
	reader->looked_at = now;
	return true;
}

RaQueueItem *
ra_queue_collect(RaQueueReader *reader, Snapshot snapshot, RaQueueRange *range, uint64 *nitems)
{
	Collection	c = {.reader = reader, .snapshot = snapshot, .range = range};
	bool		settled = true;
	int			t;

	/* the events of a transaction that the snapshot does not see would be taken for rolled back */
	Assert(range->stream_id != 0 || had_ended(range->now, snapshot));

	range->cut = range->before != 0 ? range->before : PG_UINT64_MAX;
	range->nlarge = 0;
	range->large_xids = NULL;

	/* set the flag before taking the notes, so that ra_queue_unsettled() always sees either a note or the flag */
	if (range->stream_id == 0)
		pg_atomic_write_u32(&my_share(range)->queue_unsettled, 1);
	reader->look_at_all = range->stream_id == 0 && is_time_for_others(reader);
	for (t = 0; t < RA_QUEUE_TABLES; t++)
		table_collect(&c, t);
	trim_items(&c);
	Assert(items_fit_range(&c));

	/* advance table->first only after trim_items(), which decides on which pages events are left */
	for (t = 0; t < RA_QUEUE_TABLES && range->stream_id == 0; t++)
	{
		QueueTable *table = &reader->tables[t];

		while (table->first < table->nblocks && table->pages[table->first].waits == PAGE_DONE &&
			   table->pages[table->first].left == NONE_LEFT)
			table->first++;
		Assert(are_first_pages_done(table));
		settled = settled && table->first == table->nblocks;
	}
	if (range->stream_id == 0 && settled && range->cut == PG_UINT64_MAX && range->nlarge == 0)
		pg_atomic_write_u32(&my_share(range)->queue_unsettled, 0);
	*nitems = c.n;
	return c.items;
}

void
ra_queue_sort(RaQueueItem *items, uint64 nitems)
{
	if (nitems > 1)
		qsort(items, nitems, sizeof(RaQueueItem), compare_arrivals);
}

RaQueueTransaction *
ra_queue_find(RaQueueReader *reader, uint64 xid, int32 stream_id)
{
	return ra_queue_search_on(reader, ra_queue_search(xid, stream_id), DT_NOEND);
}

RaQueueSearch *
ra_queue_search(uint64 xid, int32 stream_id)
{
	RaQueueSearch *search = palloc0(sizeof(RaQueueSearch));

	search->found = palloc0(sizeof(RaQueueTransaction));
	search->found->xid = xid;
	search->found->stream_id = stream_id;
	search->found->inserts_only = true;
	search->nalloc = 1024;
	search->found->pages = palloc(search->nalloc * sizeof(RaQueuePage));
	return search;
}

RaQueueTransaction *
ra_queue_search_on(RaQueueReader *reader, RaQueueSearch *search, TimestampTz until)
{
	RaQueueTransaction *found = search->found;

	for (; search->table < RA_QUEUE_TABLES; search->table++, search->block = 0)
	{
		BlockNumber nblocks;

		open_table(reader, search->table);
		nblocks = RelationGetNumberOfBlocks(reader->tables[search->table].rel);
		while (search->block < nblocks)
		{
			search_page(reader, search);
			if (++search->block % 16 == 0 && GetCurrentTimestamp() >= until)
				return NULL;
		}
	}
	qsort(found->pages, found->npages, sizeof(RaQueuePage), compare_pages);
	return found;
}

static void
search_page(RaQueueReader *reader, RaQueueSearch *search)
{
	RaQueueTransaction *found = search->found;
	int64		first = PG_INT64_MAX;
	Buffer		buffer;
	Page		page;
	OffsetNumber off,
				max;

	CHECK_FOR_INTERRUPTS();
	buffer = ReadBuffer(reader->tables[search->table].rel, search->block);
	LockBuffer(buffer, BUFFER_LOCK_SHARE);
	page = BufferGetPage(buffer);
	max = PageIsNew(page) ? 0 : PageGetMaxOffsetNumber(page);
	for (off = FirstOffsetNumber; off <= max; off++)
	{
		ItemId		lp = PageGetItemId(page, off);
		const QueueRow *row;

		if (!ItemIdIsNormal(lp))
			continue;
		row = queue_row((HeapTupleHeader) PageGetItem(page, lp));
		if (row->xid != found->xid ||
			(found->stream_id != 0 && row->stream_id != found->stream_id))
			continue;
		if (row->stream_id != search->latest)
			found->streams = list_append_unique_int(found->streams, row->stream_id);
		search->latest = row->stream_id;
		first = Min(first, row->arrived);
		found->nevents++;
		if (row->op != RA_OP_INSERT)
			found->inserts_only = false;
	}
	UnlockReleaseBuffer(buffer);
	if (first == PG_INT64_MAX)
		return;

	if (found->npages == search->nalloc)
	{
		search->nalloc *= 2;
		found->pages = repalloc_huge(found->pages, search->nalloc * sizeof(RaQueuePage));
	}
	found->pages[found->npages].first = first;
	found->pages[found->npages].block = search->block;
	found->pages[found->npages++].table = search->table;
}

RaQueueItem *
ra_queue_page(RaQueueReader *reader, Snapshot snapshot, const RaQueueTransaction *transaction,
			  int n, int64 after, int *nitems)
{
	const RaQueuePage *at = &transaction->pages[n];
	RaQueueItem *items = NULL;
	uint64		count = 0;
	uint64		nalloc = 0;
	Buffer		buffer;
	Page		page;
	OffsetNumber off,
				max;

	Assert(n >= 0 && n < transaction->npages);
	open_table(reader, at->table);
	buffer = ReadBuffer(reader->tables[at->table].rel, at->block);
	LockBuffer(buffer, BUFFER_LOCK_SHARE);
	page = BufferGetPage(buffer);
	max = PageIsNew(page) ? 0 : PageGetMaxOffsetNumber(page);
	for (off = FirstOffsetNumber; off <= max; off++)
	{
		ItemId		lp = PageGetItemId(page, off);
		HeapTupleData tuple;
		const QueueRow *row;
		RaQueueItem *item;

		if (!ItemIdIsNormal(lp))
			continue;
		tuple.t_data = (HeapTupleHeader) PageGetItem(page, lp);
		tuple.t_len = ItemIdGetLength(lp);
		tuple.t_tableOid = reader->tables[at->table].relid;
		ItemPointerSet(&tuple.t_self, at->block, off);
		row = queue_row(tuple.t_data);
		if (row->xid != transaction->xid || row->arrived <= after ||
			(transaction->stream_id != 0 && row->stream_id != transaction->stream_id) ||
			!HeapTupleSatisfiesVisibility(&tuple, snapshot, buffer))
			continue;
		item = item_room(&items, count++, &nalloc);
		item->arrived = row->arrived;
		item->xid = row->xid;
		item->table = at->table;
		item->tid = tuple.t_self;
	}
	UnlockReleaseBuffer(buffer);
	ra_queue_sort(items, count);
	*nitems = (int) count;
	return items;
}

RaQueueState
ra_queue_open(RaQueueReader *reader)
{
	RaQueueState state = RA_QUEUE_SAME;
	int			t;

	for (t = 0; t < RA_QUEUE_TABLES; t++)
	{
		if (reader->tables[t].rel == NULL)
			reader->tables[t].rel = try_relation_open(ra_queue_relid(t), AccessShareLock);
		if (reader->tables[t].rel == NULL)
			return RA_QUEUE_GONE;
		if (RelationGetForm(reader->tables[t].rel)->relfilenode != reader->tables[t].storage)
			state = RA_QUEUE_MOVED;
	}

	/* the tables were rewritten, so the next collection must read all pages of all tables */
	if (state == RA_QUEUE_MOVED)
		forget_pages(reader);
	return state;
}

void
ra_queue_fetch(RaQueueReader *reader, const RaQueueItem *item, RaQueueEvent *event)
{
	QueueTable *table = &reader->tables[item->table];
	BlockNumber block = ItemPointerGetBlockNumber(&item->tid);
	Page		page;
	ItemId		lp;
	HeapTupleData tuple;
	const QueueRow *row;
	bool		isnull;
	Datum		data;

	Assert(table->rel != NULL && CheckRelationLockedByMe(table->rel, AccessShareLock, true));
	if (reader->buffer == InvalidBuffer || reader->buffer_table != item->table ||
		BufferGetBlockNumber(reader->buffer) != block)
	{
		if (reader->buffer != InvalidBuffer)
			ReleaseBuffer(reader->buffer);
		reader->buffer = ReadBuffer(table->rel, block);
		reader->buffer_table = item->table;

		/*
		 * A committed queue row never changes, and moves within its page only
		 * under a lock for which nobody else may have a pin.  So ours is enough
		 * to read rows, once whoever had that lock is done.
		 */
		LockBuffer(reader->buffer, BUFFER_LOCK_SHARE);
		LockBuffer(reader->buffer, BUFFER_LOCK_UNLOCK);
	}

	page = BufferGetPage(reader->buffer);
	if (ItemPointerGetOffsetNumber(&item->tid) > PageGetMaxOffsetNumber(page) ||
		!ItemIdIsNormal(PageGetItemId(page, ItemPointerGetOffsetNumber(&item->tid))))
		ereport(ERROR,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("event (%u,%u) of queue table \"%s\" is missing", block,
						ItemPointerGetOffsetNumber(&item->tid),
						RelationGetRelationName(table->rel))));
	lp = PageGetItemId(page, ItemPointerGetOffsetNumber(&item->tid));
	tuple.t_data = (HeapTupleHeader) PageGetItem(page, lp);
	tuple.t_len = ItemIdGetLength(lp);
	tuple.t_tableOid = RelationGetRelid(table->rel);
	tuple.t_self = item->tid;

	row = queue_row(tuple.t_data);
	event->arrived = row->arrived;
	event->xid = row->xid;
	/* widen xmin, which is never before the top-level ID */
	event->subxid = row->xid + (HeapTupleHeaderGetRawXmin(tuple.t_data) - (uint32) row->xid);
	event->stream_id = row->stream_id;
	event->layout_id = row->layout_id;
	event->op = row->op;
	event->data = NULL;
	event->len = 0;
	data = heap_getattr(&tuple, Anum_queue_data, RelationGetDescr(table->rel), &isnull);
	if (!isnull)
	{
		bytea	   *b = DatumGetByteaPCopy(data);

		event->data = VARDATA(b);
		event->len = VARSIZE(b) - VARHDRSZ;
		if (event->layout_id == 0 && event->op != RA_OP_REFERENCE && event->op != RA_OP_FORGET)
			event->layout_id = ra_layout_described(&event->data, &event->len);
	}
}

void
ra_queue_release(RaQueueReader *reader)
{
	int			t;

	if (reader->buffer != InvalidBuffer)
		ReleaseBuffer(reader->buffer);
	reader->buffer = InvalidBuffer;
	for (t = 0; t < RA_QUEUE_TABLES; t++)
	{
		if (reader->tables[t].rel)
			table_close(reader->tables[t].rel, NoLock);
		reader->tables[t].rel = NULL;
	}
}

void
ra_queue_empty_soon(void)
{
	pg_atomic_write_u32(&ra_my_database()->empty_queue, 1);
	if (ra_my_share != 0)
		ra_wake_first_worker();
}

/* Should further events go to another table, so that this one can be emptied? */
static bool
is_full(const QueueTable *table)
{
	return (table->nblocks > 0 && pg_atomic_read_u32(&ra_my_database()->empty_queue) != 0) ||
		(uint64) table->nblocks * BLCKSZ >= (uint64) ra_queue_rotate_size * 1024;
}

bool
ra_queue_rotation_due(RaQueueReader *reader)
{
	uint32		current = pg_atomic_read_u32(&ra_my_database()->queue_current) % RA_QUEUE_TABLES;
	int			i;

	if (is_full(&reader->tables[current]))
		return true;
	for (i = 0; i < RA_QUEUE_TABLES; i++)
	{
		QueueTable *table = &reader->tables[i];

		if (i != (int) current && table->nblocks > 0 && table->first == table->nblocks)
			return true;
	}
	return false;
}

void
ra_queue_rotate(RaQueueReader *reader, RaXidSet *const *low)
{
	RaDatabase *db = ra_my_database();
	uint32		current = pg_atomic_read_u32(&db->queue_current) % RA_QUEUE_TABLES;
	int			i;

	Assert(ra_is_worker() && ra_my_share == 0);
	if (is_full(&reader->tables[current]))
	{
		for (i = 1; i < RA_QUEUE_TABLES; i++)
		{
			uint32		next = (current + i) % RA_QUEUE_TABLES;

			if (reader->tables[next].nblocks == 0)
			{
				pg_atomic_write_u32(&db->queue_current, next);
				current = next;
				pg_atomic_write_u32(&db->empty_queue, 0);
				break;
			}
		}
	}

	for (i = 0; i < RA_QUEUE_TABLES && low != NULL; i++)
	{
		QueueTable *table = &reader->tables[i];
		Relation	rel;
		bool		covered;

		if (i == (int) current || table->nblocks == 0 || table->first < table->nblocks)
			continue;
		if (!ConditionalLockRelationOid(table->relid, AccessExclusiveLock))
			continue;
		rel = try_relation_open(table->relid, NoLock);
		if (rel == NULL)
			continue;
		covered = table_covered(rel, low);
		relation_close(rel, NoLock);
		if (covered)
		{
			char	   *sql = psprintf("TRUNCATE risk_alert.queue_%d", i);
			int			rc;

			SPI_connect();
			rc = SPI_execute(sql, false, 0);
			if (rc != SPI_OK_UTILITY)
				elog(ERROR, "could not truncate queue table: %s", SPI_result_code_string(rc));
			SPI_finish();
			table->nblocks = 0;
			table->first = 0;

			/* remember the new file, so that our own TRUNCATE is not taken for another session's rewrite */
			rel = relation_open(table->relid, NoLock);
			table->storage = RelationGetForm(rel)->relfilenode;
			relation_close(rel, NoLock);
		}
	}
}

static void
open_table(RaQueueReader *reader, int t)
{
	QueueTable *table = &reader->tables[t];
	Oid			storage;

	/* a table that is open must not be left over from an earlier transaction */
	Assert(table->rel == NULL || CheckRelationLockedByMe(table->rel, AccessShareLock, true));

	if (table->rel == NULL)
		table->rel = table_open(ra_queue_relid(t), AccessShareLock);
	table->relid = RelationGetRelid(table->rel);
	storage = RelationGetForm(table->rel)->relfilenode;
	if (storage != table->storage)
	{
		table->storage = storage;
		table->nblocks = 0;
		table->first = 0;
	}
}

/* May a page have events for the range, even if nothing was written to it since the last look? */
static inline bool
is_due(const PageState *state, const RaQueueRange *range)
{
	return state->left < range->cut || state->waits == PAGE_OPEN ||
		(state->waits != PAGE_DONE && ra_xidset_ended(range->now, state->waits));
}

/*
 * Collect events from the pages of one table that can hold new ones.  For a single stream, which
 * lags behind the others, read all pages.
 */
static void
table_collect(Collection *c, int t)
{
	QueueTable *table = &c->reader->tables[t];
	RaQueueRange *range = c->range;
	BlockNumber nblocks;
	BlockNumber block;
	BlockNumber first;

	if (range->stream_id != 0)
	{
		open_table(c->reader, t);
		nblocks = RelationGetNumberOfBlocks(table->rel);
		for (block = 0; block < nblocks; block++)
			(void) page_collect(c, t, block);
		return;
	}

	take_notes(my_share(range), table, t);
	if (table->known && table->first == table->nblocks && !table->noted && !c->reader->look_at_all)
		return;

	open_table(c->reader, t);
	nblocks = RelationGetNumberOfBlocks(table->rel);
	if (nblocks > table->nalloc)
	{
		BlockNumber want = Max(nblocks + nblocks / 2, 1024);

		if (table->pages)
			table->pages = repalloc_huge(table->pages, want * sizeof(PageState));
		else
			table->pages = MemoryContextAllocHuge(c->reader->cxt, want * sizeof(PageState));
		table->nalloc = want;
	}
	while (table->nblocks < nblocks)
	{
		table->pages[table->nblocks].waits = PAGE_OPEN;
		table->pages[table->nblocks++].left = NONE_LEFT;
	}

	/*
	 * Pages before table->first were finished, so only those with a note can have changed.  After
	 * an error the recorded state of pages is unreliable, and ra_queue_reader_reset() discards it.
	 */
	first = table->first;
	for (int w = 0; table->noted && w < RA_QUEUE_NOTES / 64; w++)
	{
		for (uint64 left = table->notes[w]; left != 0; left &= left - 1)
		{
			for (block = w * 64 + pg_rightmost_one_pos64(left); block < table->first;
				 block += RA_QUEUE_NOTES)
			{
				if (page_collect(c, t, block))
					first = Min(first, block);
			}
		}
	}
	for (block = table->first; block < nblocks; block++)
	{
		PageState  *state = &table->pages[block];

		/* the page waited for a large transaction, which has since been processed separately */
		if (state->waits != PAGE_OPEN && state->waits != PAGE_DONE &&
			ra_xidset_ended(range->low, state->waits))
			state->waits = PAGE_DONE;
		if (is_noted(table, block) || is_due(state, range))
			(void) page_collect(c, t, block);
	}

	table->first = first;
	table->noted = false;
	memset(table->notes, 0, sizeof(table->notes));
	table->known = true;
}

/* Take and clear the table's notes.  Call after taking the snapshot, before reading the size. */
static void
take_notes(RaShare *share, QueueTable *table, int t)
{
	/* a note that another process takes is lost to the share's reader */
	Assert(share->pid == MyProcPid);

	if (pg_atomic_exchange_u32(&share->queue_noted[t], 0) == 0)
		return;
	table->noted = true;
	for (int w = 0; w < RA_QUEUE_NOTES / 64; w++)
	{
		if (pg_atomic_read_u64(&share->queue_notes[t][w]) != 0)
			table->notes[w] |= pg_atomic_exchange_u64(&share->queue_notes[t][w], 0);
	}
}

static inline bool
is_noted(const QueueTable *table, BlockNumber block)
{
	return (table->notes[block % RA_QUEUE_NOTES / 64] >> (block % 64) & 1) != 0;
}

/* Collect the events of one page.  Returns false if it was skipped: unchanged, and nothing due. */
static bool
page_collect(Collection *c, int t, BlockNumber block)
{
	QueueTable *table = &c->reader->tables[t];
	RaQueueRange *range = c->range;
	uint64		waits_for = 0;
	bool		waits_for_many = false;
	uint64		left = NONE_LEFT;
	Buffer		buffer;
	Page		page;
	OffsetNumber off,
				max;

	CHECK_FOR_INTERRUPTS();

	/* trim early, so that a large transaction is excluded before its other pages are collected */
	if (c->n >= 2 * range->most || c->nxid > range->large)
		trim_items(c);

	buffer = ReadBuffer(table->rel, block);
	LockBuffer(buffer, BUFFER_LOCK_SHARE);
	page = BufferGetPage(buffer);
	if (range->stream_id == 0)
	{
		PageState  *state = &table->pages[block];

		/*
		 * Skip a page whose LSN is unchanged: it only shares its note with another page, as thousands do while a large
		 * transaction writes.  Without WAL the LSN is 0, and the page must be read.
		 */
		if (!is_due(state, range) &&
			state->lsn == PageGetLSN(page) && state->lsn != InvalidXLogRecPtr)
		{
			UnlockReleaseBuffer(buffer);
			return false;
		}
		state->lsn = PageGetLSN(page);
	}
	max = PageIsNew(page) ? 0 : PageGetMaxOffsetNumber(page);
	for (off = FirstOffsetNumber; off <= max; off++)
	{
		ItemId		lp = PageGetItemId(page, off);
		HeapTupleData tuple;
		const QueueRow *row;
		RaQueueItem *item;

		if (!ItemIdIsNormal(lp))
			continue;
		tuple.t_data = (HeapTupleHeader) PageGetItem(page, lp);
		tuple.t_len = ItemIdGetLength(lp);
		tuple.t_tableOid = table->relid;
		ItemPointerSet(&tuple.t_self, block, off);
		row = queue_row(tuple.t_data);

		if (ra_xidset_ended(range->low, row->xid) || !is_wanted(range, row->stream_id))
			continue;			/* processed, rolled back, or not wanted */
		if (!ra_xidset_ended(range->now, row->xid))
		{
			if (waits_for != 0 && waits_for != row->xid)
				waits_for_many = true;
			waits_for = row->xid;
			continue;
		}
		if (row->xid >= range->cut)
		{
			left = Min(left, row->xid);
			continue;
		}
		if (!HeapTupleSatisfiesVisibility(&tuple, c->snapshot, buffer))
			continue;			/* rolled back, perhaps to a savepoint */

		item = item_room(&c->items, c->n++, &c->nalloc);
		item->arrived = row->arrived;
		item->xid = row->xid;
		item->table = t;
		item->tid = tuple.t_self;
		if (row->xid != c->xid)
			c->nxid = 0;
		c->xid = row->xid;
		c->nxid++;
	}
	UnlockReleaseBuffer(buffer);

	if (range->stream_id == 0)
	{
		table->pages[block].waits = waits_for_many ? PAGE_OPEN : waits_for != 0 ? waits_for :
			PAGE_DONE;
		table->pages[block].left = left;
	}
	return true;
}

/*
 * Sort by transaction, take out large ones, and keep about as many events as are
 * wanted.
 */
static void
trim_items(Collection *c)
{
	RaQueueRange *range = c->range;
	uint64		kept = 0;
	uint64		begin,
				end;

	if (c->n > 1)
		qsort(c->items, c->n, sizeof(RaQueueItem), compare_transactions);

	for (begin = 0; begin < c->n; begin = end)
	{
		uint64		xid = c->items[begin].xid;

		for (end = begin; end < c->n && c->items[end].xid == xid; end++)
			;
		if (end - begin > range->large)
		{
			range->large_xids = range->large_xids ?
				repalloc(range->large_xids, (range->nlarge + 1) * sizeof(uint64)) :
				palloc(sizeof(uint64));
			range->large_xids[range->nlarge++] = xid;
			ra_xidset_exclude(range->now, xid, GetMemoryChunkContext(range->now));
			continue;
		}
		if (kept + (end - begin) > range->most && kept > 0)
		{
			range->cut = xid;
			break;
		}
		if (kept != begin)
			memmove(c->items + kept, c->items + begin, (end - begin) * sizeof(RaQueueItem));
		kept += end - begin;
	}
	c->nxid = 0;

	/* note on their pages that the remaining events are left for a later tick */
	for (; begin < c->n && range->stream_id == 0; begin++)
	{
		const RaQueueItem *item = &c->items[begin];
		BlockNumber block = ItemPointerGetBlockNumber(&item->tid);
		PageState  *state = &c->reader->tables[item->table].pages[block];

		state->left = Min(state->left, item->xid);
	}
	c->n = kept;
}

/* Return the address of the n-th item, enlarging the array if necessary */
static void *
item_room(RaQueueItem **items, uint64 n, uint64 *nalloc)
{
	if (n == *nalloc)
	{
		*nalloc = *nalloc ? *nalloc * 2 : 256;
		*items = *items ? repalloc_huge(*items, *nalloc * sizeof(RaQueueItem)) :
			palloc(*nalloc * sizeof(RaQueueItem));
	}
	return *items + n;
}

/*
 * Has the transaction of every row ended in "low", the stored position of the row's worker?  The caller holds an
 * exclusive lock, so all transactions that wrote here have ended.
 */
static bool
table_covered(Relation rel, RaXidSet *const *low)
{
	const RaDatabase *db = ra_my_database();
	BlockNumber nblocks = RelationGetNumberOfBlocks(rel);
	BlockNumber block;
	bool		covered = true;

	Assert(CheckRelationLockedByMe(rel, AccessExclusiveLock, false));
	for (block = 0; block < nblocks && covered; block++)
	{
		Buffer		buffer = ReadBuffer(rel, block);
		Page		page;
		OffsetNumber off,
					max;

		CHECK_FOR_INTERRUPTS();
		LockBuffer(buffer, BUFFER_LOCK_SHARE);
		page = BufferGetPage(buffer);
		max = PageIsNew(page) ? 0 : PageGetMaxOffsetNumber(page);
		for (off = FirstOffsetNumber; off <= max && covered; off++)
		{
			ItemId		lp = PageGetItemId(page, off);

			if (ItemIdIsNormal(lp))
			{
				const QueueRow *row = queue_row((HeapTupleHeader) PageGetItem(page, lp));

				covered = ra_xidset_ended(low[ra_share_of(db, row->stream_id)], row->xid);
			}
		}
		UnlockReleaseBuffer(buffer);
	}
	return covered;
}

static int
compare_arrivals(const void *a, const void *b)
{
	int64		x = ((const RaQueueItem *) a)->arrived;
	int64		y = ((const RaQueueItem *) b)->arrived;

	return x < y ? -1 : x > y;
}

static int
compare_transactions(const void *a, const void *b)
{
	uint64		x = ((const RaQueueItem *) a)->xid;
	uint64		y = ((const RaQueueItem *) b)->xid;

	return x < y ? -1 : x > y ? 1 : compare_arrivals(a, b);
}

static int
compare_pages(const void *a, const void *b)
{
	int64		x = ((const RaQueuePage *) a)->first;
	int64		y = ((const RaQueuePage *) b)->first;

	return x < y ? -1 : x > y;
}

#ifdef USE_ASSERT_CHECKING
/* Had all transactions of the set ended when the snapshot was taken? */
static bool
had_ended(const RaXidSet *set, Snapshot snapshot)
{
	uint64		next = U64FromFullTransactionId(ReadNextFullTransactionId());

	for (uint32 i = 0; i < snapshot->xcnt; i++)
	{
		if (ra_xidset_ended(set, ra_widen_xid_at(snapshot->xip[i], next)))
			return false;
	}
	return set->xmax <= ra_widen_xid_at(snapshot->xmax, next);
}

/* Are the items in order, each there once, and all of unprocessed transactions before the cut? */
static bool
items_fit_range(const Collection *c)
{
	for (uint64 i = 0; i < c->n; i++)
	{
		RaQueueItem *item = &c->items[i];

		if (item->xid >= c->range->cut || !ra_xidset_ended(c->range->now, item->xid) ||
			ra_xidset_ended(c->range->low, item->xid))
			return false;
		if (i > 0 && (compare_transactions(item - 1, item) > 0 ||
					  (item[-1].table == item->table &&
					   ItemPointerEquals(&item[-1].tid, &item->tid))))
			return false;
	}
	return true;
}

/* Is nothing unread on the pages before table->first?  They are not read again without a note. */
static bool
are_first_pages_done(const QueueTable *table)
{
	if (table->first > table->nblocks)
		return false;
	for (BlockNumber block = 0; block < table->first; block++)
	{
		if (table->pages[block].waits != PAGE_DONE || table->pages[block].left != NONE_LEFT)
			return false;
	}
	return true;
}
#endif
