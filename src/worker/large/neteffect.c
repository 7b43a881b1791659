/*
 * neteffect.c
 *	  The net effect of a large transaction on each row.
 *
 * A transaction of ordinary size is processed in one batch, where events.c works out its net effect
 * on each row.  A transaction that is processed in portions may insert a row in the first portion
 * and update or delete it in the last.  So before the first portion:
 *	1. All its events are read, and distributed over temporary files by the hash of their row.
 *	2. Each file is sorted by row (stream, hash of the key) and arrival.  For each row we decide
 *	   which event represents its final state, and which events are void.
 *	3. These decisions ("fates"), except for "keep", are distributed over files by arrival time.
 *	   Each file is sorted when it is needed.
 *
 * The files are small enough that no step takes long, and other streams' events are processed
 * between steps.  An UPDATE that changes the key ends one row and begins another; such pairs are
 * kept in memory and resolved at the end.
 */
#include "postgres.h"

#include "common/hashfn.h"
#include "miscadmin.h"
#include "utils/hsearch.h"
#include "utils/memutils.h"
#include "utils/timestamp.h"

#include "base/spill_file.h"
#include "capture/capture.h"
#include "worker/large/neteffect.h"
#include "worker/state/unpack.h"

/* Target number of events per file; it is exceeded if that would take more than MAX_FILES files */
#define FILE_EVENTS		50000
#define MAX_FILES		256

typedef enum Change
{
	INSERTED, UPDATED, DELETED,
	LEFT,						/* an UPDATE of the key, seen from the row's old key */
	ENTERED						/* the same UPDATE, seen from the new key */
} Change;

/* What becomes of a row under one key */
typedef struct Fate
{
	int64		place;			/* queue location of the event that has the row's final values */
	bool		deleted;
	int64		left_by;		/* arrival time of the UPDATE that took it to another key, or 0 */
} Fate;

/* An UPDATE that changed a row's key */
typedef struct Move
{
	int64		arrived;		/* hash key */
	Fate		fate;			/* what becomes of the row under its new key */
} Move;

/* A row that was inserted, and then got another key */
typedef struct Moved
{
	int64		arrived;		/* arrival time of the INSERT */
	int64		left_by;
} Moved;

/* An event, with the hash of its row's key for sorting by row */
typedef struct RowEvent
{
	uint64		key;
	int64		arrived;
	int64		place;
	int32		stream_id;
	Change		change;
} RowEvent;

/* The RaNetFate of an event whose fate is not RA_NET_KEEP */
typedef struct Effect
{
	int64		arrived;
	int64		place;
	int64		fate;
} Effect;

/*
 * A temporary file of events or effects, with a buffer of unwritten ones.  BufFile is not used,
 * because it cannot be closed without being written, which fails when the disk is full.
 */
typedef struct Spill
{
	File		file;			/* 0 until the first write */
	off_t		written;
	char	   *buffer;			/* BLCKSZ bytes; NULL until something is added */
	int			used;
	int			n;
} Spill;

struct RaNetEffects
{
	MemoryContext cxt;
	const RaQueueTransaction *transaction;
	int			nfiles;

	/* state while the net effects are being computed */
	int			page;			/* next page of the transaction to read */
	int			decided;		/* number of files of row events whose effects are decided */
	Spill	   *rows;
	HTAB	   *moves;
	List	   *moved;			/* of Moved */

	/*
	 * The effects, divided among files by arrival time; each file covers a range of the
	 * transaction's pages.
	 */
	Spill	   *files;
	int			loaded;			/* index of the file that "effects" was read from, or -1 */
	Effect	   *effects;
	bool		any;			/* true if any file has an effect */
};

static void read_page(RaNetEffects *e, RaQueueReader *reader, Snapshot snapshot);
static void add_row(RaNetEffects *e, int32 stream_id, uint64 key, const RaQueueItem *item,
					Change change);
static void decide(RaNetEffects *e, RowEvent *events, int n);
static void set_fate(RaNetEffects *e, int64 entered, Fate fate);
static void follow_moved(RaNetEffects *e);
static void add_effect(RaNetEffects *e, int64 arrived, RaNetFate fate, int64 place);
static void spill_write(RaNetEffects *e, Spill *spill, const void *data, size_t size);
static void *spill_read_all(const Spill *spill);
static void spill_drop(Spill *spill);
static int	find_file(const RaNetEffects *e, int64 arrived);
static int	compare_rows(const void *a, const void *b);
static int	compare_effects(const void *a, const void *b);

RaNetEffects *
ra_net_effects(const RaQueueTransaction *transaction, MemoryContext cxt)
{
	MemoryContext old = MemoryContextSwitchTo(cxt);
	RaNetEffects *e = palloc0(sizeof(RaNetEffects));
	HASHCTL		ctl;

	e->cxt = cxt;
	e->transaction = transaction;
	e->nfiles = (int) Min(transaction->nevents / FILE_EVENTS + 1, MAX_FILES);
	e->rows = palloc0(e->nfiles * sizeof(Spill));
	e->files = palloc0(e->nfiles * sizeof(Spill));
	e->loaded = -1;
	memset(&ctl, 0, sizeof(ctl));
	ctl.keysize = sizeof(int64);
	ctl.entrysize = sizeof(Move);
	ctl.hcxt = cxt;
	e->moves = hash_create("risk_alert changed keys", 64, &ctl,
						   HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
	MemoryContextSwitchTo(old);
	return e;
}

bool
ra_net_effects_build(RaNetEffects *e, RaQueueReader *reader, Snapshot snapshot, TimestampTz until)
{
	MemoryContext old = MemoryContextSwitchTo(e->cxt);

	while (e->decided < e->nfiles && GetCurrentTimestamp() < until)
	{
		CHECK_FOR_INTERRUPTS();
		if (e->page < e->transaction->npages)
			read_page(e, reader, snapshot);
		else
		{
			Spill	   *rows = &e->rows[e->decided];
			RowEvent   *events = spill_read_all(rows);

			qsort(events, rows->n, sizeof(RowEvent), compare_rows);
			decide(e, events, rows->n);
			pfree(events);
			spill_drop(rows);
			if (++e->decided == e->nfiles)
				follow_moved(e);
		}
	}
	MemoryContextSwitchTo(old);
	return e->decided == e->nfiles;
}

RaNetFate
ra_net_effect(RaNetEffects *e, int64 arrived, RaQueueItem *image)
{
	int			file = find_file(e, arrived);
	Effect		key = {arrived};
	const Effect *effect;

	if (e->files[file].n == 0)
		return RA_NET_KEEP;
	if (e->loaded != file)
	{
		MemoryContext old = MemoryContextSwitchTo(e->cxt);	/* the files' buffers must outlive the
															 * batch */

		if (e->effects != NULL)
			pfree(e->effects);
		e->effects = NULL;
		e->loaded = -1;
		e->effects = spill_read_all(&e->files[file]);
		qsort(e->effects, e->files[file].n, sizeof(Effect), compare_effects);
		e->loaded = file;
		MemoryContextSwitchTo(old);
	}
	effect = bsearch(&key, e->effects, e->files[file].n, sizeof(Effect), compare_effects);
	if (effect == NULL)
		return RA_NET_KEEP;
	image->table = (uint8) (effect->place >> 48);
	ItemPointerSet(&image->tid, (BlockNumber) (effect->place >> 16), (OffsetNumber) effect->place);
	return (RaNetFate) effect->fate;
}

void
ra_net_effects_end(RaNetEffects *e)
{
	for (int i = 0; i < e->nfiles; i++)
	{
		spill_drop(&e->rows[i]);
		spill_drop(&e->files[i]);
	}
	hash_destroy(e->moves);
	if (e->effects != NULL)
		pfree(e->effects);
	pfree(e->rows);
	pfree(e->files);
	pfree(e);
}

/* Read the transaction's next page of the queue, and distribute its events over the files */
static void
read_page(RaNetEffects *e, RaQueueReader *reader, Snapshot snapshot)
{
	static MemoryContext page_cxt = NULL;
	RaQueueItem *items;
	int			n;

	if (page_cxt == NULL)
		page_cxt = AllocSetContextCreate(TopMemoryContext, "risk_alert page",
										 ALLOCSET_DEFAULT_SIZES);
	MemoryContextReset(page_cxt);
	MemoryContextSwitchTo(page_cxt);
	items = ra_queue_page(reader, snapshot, e->transaction, e->page, PG_INT64_MIN, &n);
	for (int i = 0; i < n; i++)
	{
		RaQueueEvent event;
		uint64		before;
		uint64		after;

		ra_queue_fetch(reader, &items[i], &event);
		if (!ra_events_keys(&event, &before, &after))
			continue;
		switch (event.op)
		{
			case RA_OP_INSERT:
				add_row(e, event.stream_id, after, &items[i], INSERTED);
				break;
			case RA_OP_DELETE:
				add_row(e, event.stream_id, before, &items[i], DELETED);
				break;
			case RA_OP_UPDATE:
				if (before == after)
					add_row(e, event.stream_id, after, &items[i], UPDATED);
				else
				{
					add_row(e, event.stream_id, before, &items[i], LEFT);
					add_row(e, event.stream_id, after, &items[i], ENTERED);
				}
				break;
			default:
				break;
		}
	}
	MemoryContextSwitchTo(e->cxt);
	e->page++;
}

static void
add_row(RaNetEffects *e, int32 stream_id, uint64 key, const RaQueueItem *item, Change change)
{
	RowEvent	event;

	memset(&event, 0, sizeof(event));
	event.key = key;
	event.arrived = item->arrived;
	event.place = (int64) item->table << 48 |
		(int64) ItemPointerGetBlockNumber(&item->tid) << 16 |
		ItemPointerGetOffsetNumber(&item->tid);
	event.stream_id = stream_id;
	event.change = change;
	spill_write(e, &e->rows[hash_combine64(key, (uint64) stream_id) % e->nfiles], &event,
				sizeof(event));
}

static void
add_effect(RaNetEffects *e, int64 arrived, RaNetFate fate, int64 place)
{
	Effect		effect = {arrived, place, fate};

	spill_write(e, &e->files[find_file(e, arrived)], &effect, sizeof(effect));
	e->any = true;
}

bool
ra_net_effects_any(const RaNetEffects *effects)
{
	return effects->any;
}

static void
spill_write(RaNetEffects *e, Spill *spill, const void *data, size_t size)
{
	if (spill->buffer == NULL)
		spill->buffer = MemoryContextAlloc(e->cxt, BLCKSZ);
	if (spill->used + size > BLCKSZ)
	{
		ra_spill_write(&spill->file, spill->buffer, spill->used, spill->written, NULL);
		spill->written += spill->used;
		spill->used = 0;
	}
	memcpy(spill->buffer + spill->used, data, size);
	spill->used += size;
	spill->n++;
}

/* Return the whole content of a spill file, including its buffer */
static void *
spill_read_all(const Spill *spill)
{
	char	   *all = MemoryContextAllocHuge(CurrentMemoryContext,
											 Max(spill->written + spill->used, 1));

	if (spill->written > 0)
		ra_spill_read(spill->file, all, spill->written, 0);
	if (spill->used > 0)
		memcpy(all + spill->written, spill->buffer, spill->used);
	return all;
}

static void
spill_drop(Spill *spill)
{
	if (spill->file != 0)
		FileClose(spill->file);
	if (spill->buffer != NULL)
		pfree(spill->buffer);
	memset(spill, 0, sizeof(Spill));
}

/* Return the file that holds the fate of an event with this arrival time */
static int
find_file(const RaNetEffects *e, int64 arrived)
{
	int			low = 0;
	int			high = e->nfiles;

	while (high - low > 1)
	{
		int			middle = (low + high) / 2;
		int64		page = (int64) middle * e->transaction->npages / e->nfiles;

		if (e->transaction->pages[page].first <= arrived)
			low = middle;
		else
			high = middle;
	}
	return low;
}

static int
compare_rows(const void *a, const void *b)
{
	const RowEvent *x = a;
	const RowEvent *y = b;

	if (x->stream_id != y->stream_id)
		return x->stream_id < y->stream_id ? -1 : 1;
	if (x->key != y->key)
		return x->key < y->key ? -1 : 1;
	if (x->arrived != y->arrived)
		return x->arrived < y->arrived ? -1 : 1;

	/*
	 * An UPDATE of the key yields two events with the same arrival time; sort LEFT before ENTERED.
	 */
	return (int) x->change - (int) y->change;
}

static int
compare_effects(const void *a, const void *b)
{
	int64		x = ((const Effect *) a)->arrived;
	int64		y = ((const Effect *) b)->arrived;

	return x < y ? -1 : x > y;
}

/* Decide the net effect of each row's events */
static void
decide(RaNetEffects *e, RowEvent *events, int n)
{
	int32		stream = 0;
	uint64		key = 0;
	int64		inserted = 0;	/* arrival time of the INSERT that created the row, or 0 */
	int64		entered = 0;	/* arrival time of the UPDATE that gave the row this key, or 0 */
	int64		place = 0;		/* queue location of the row's latest UPDATE; 0 if none has
								 * followed */
	int64		first = 0;		/* queue location of the first event under this key */
	bool		deleted = false;	/* true if a row that existed before the transaction was
									 * deleted */

	for (int i = 0; i <= n; i++)
	{
		const RowEvent *event = &events[i];
		int64		arrived;

		if (i == n || event->stream_id != stream || event->key != key)
		{
			if (inserted != 0 && place != 0)
				add_effect(e, inserted, RA_NET_IMAGE, place);
			if (entered != 0)
				set_fate(e, entered, (Fate) {.place = place});
			if (i == n)
				break;
			stream = event->stream_id;
			key = event->key;
			first = event->place;
			inserted = entered = place = 0;
			deleted = false;
		}

		arrived = event->arrived;
		switch (event->change)
		{
			case INSERTED:
				if (deleted)
					add_effect(e, arrived, RA_NET_REPLACED, first);
				else
					inserted = arrived;
				deleted = false;
				place = 0;
				break;
			case UPDATED:
				place = event->place;
				if (inserted != 0)
					add_effect(e, arrived, RA_NET_VOID, 0);
				break;
			case DELETED:
				if (inserted != 0)
				{
					add_effect(e, inserted, RA_NET_VOID, 0);
					add_effect(e, arrived, RA_NET_VOID, 0);
				}
				else if (entered != 0)
					set_fate(e, entered, (Fate) {.deleted = true});
				else
					deleted = true;
				inserted = entered = 0;
				break;
			case LEFT:
				if (inserted != 0)
				{
					Moved	   *moved = palloc(sizeof(Moved));

					moved->arrived = inserted;
					moved->left_by = arrived;
					e->moved = lappend(e->moved, moved);
				}
				else if (entered != 0)
					set_fate(e, entered, (Fate) {.left_by = arrived});
				inserted = entered = 0;
				break;
			case ENTERED:
				entered = arrived;
				place = event->place;
				break;
		}
	}
}

static void
set_fate(RaNetEffects *e, int64 entered, Fate fate)
{
	Move	   *move = hash_search(e->moves, &entered, HASH_ENTER, NULL);

	move->fate = fate;
}

/*
 * Decide the fate of each INSERT whose row later got another key, by following its changes of key.
 */
static void
follow_moved(RaNetEffects *e)
{
	ListCell   *lc;

	foreach(lc, e->moved)
	{
		const Moved *moved = lfirst(lc);
		const Move *move = hash_search(e->moves, &moved->left_by, HASH_FIND, NULL);

		while (move != NULL && move->fate.left_by != 0)
			move = hash_search(e->moves, &move->fate.left_by, HASH_FIND, NULL);
		if (move == NULL)
			elog(ERROR, "an event of a transaction is missing in the queue");
		if (move->fate.deleted)
			add_effect(e, moved->arrived, RA_NET_VOID, 0);
		else
			add_effect(e, moved->arrived, RA_NET_IMAGE, move->fate.place);
	}
}
