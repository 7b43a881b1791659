/*
 * as_of.c
 *	  Point-in-time windows: their contents at the moment an event arrived.
 *
 * A backtest processes events in event-time order.  But some events arrived late, so the worker had
 * not seen them when it scored events with later times.  Each event is therefore scored against a
 * window that holds only the events that arrived before it; ra_then_as_of() arranges that.
 *
 * Each window has two stacks.  "known" holds the window's events in arrival order, the last on top.
 * "late" holds the events that arrived after the current one, the first on top; these are not in
 * the window.  To reach another event's moment of arrival, events move from the top of one stack to
 * the other.  Without late arrivals, events are only pushed onto "known".  History from before the
 * table was watched is on neither stack, because every event sees it.
 *
 * If a row's arrival is not certain, its event stays in the window permanently.  A window cannot
 * return the values that it was given, so an event's row is read again before the event is moved
 * out.
 */
#include "postgres.h"

#include "common/hashfn.h"
#include "utils/hsearch.h"
#include "utils/memutils.h"

#include "backtest/order/as_of.h"
#include "features/load/rebuild.h"

/*
 * Expired windows are removed when there are more windows than this, and more than twice as many as
 * after the last removal.
 */
#define MIN_FORGET 10000

#define CACHE_LINE 64

/* Bytes at the start of a window that tell which other parts of it will be read */
#define WINDOW_HEADER ((Size) 3 * CACHE_LINE)

typedef struct WindowKey
{
	uint64		entity;			/* index into fs->entities */
	RaEntityHash hash;
} WindowKey;

/* The data needed to put an event back into its window */
typedef struct Copy
{
	uint64		key;
	RaValue		values[FLEXIBLE_ARRAY_MEMBER];
} Copy;

typedef struct PastEvent
{
	RaArrival	arrival;
	Copy	   *copy;			/* NULL: it has never left the window */
} PastEvent;

typedef struct Stack
{
	uint64		top;			/* cached arrival number of the top event, or 0 */
	uint32		n;
	uint32		room;
	PastEvent  *events;
} Stack;

/* What check_order() remembers of stored rows */
typedef struct Order
{
	bool		any;			/* there is a row */
	RaArrival	last;			/* arrival of the last row */
	int64		highest;		/* highest serial number */
	int64		highest_lost;	/* the same among rows of unknown arrival, ... */
	int64		lost_time;		/* ... that row's event time ... */
	int			lost_kind;		/* ... and its kind of arrival, or -1 if there is no such row */
	int64		last_serial;	/* of the row "last" */
	uint64		last_step;
	CommandId	last_command;
} Order;

/* A range of positions that includes the unsure ranges of some RaInserters */
typedef struct Unsure
{
	uint64		id;				/* of the inserter; 0 if there are several */
	uint64		from;
	uint64		until;
} Unsure;

/* What check_overlap() remembers of stored rows */
typedef struct Overlap
{
	uint64		highest;		/* highest position of an inserter without an unsure range ... */
	int64		highest_time;	/* ... and the event time of its last row */

	Unsure		unsure;			/* the other inserters ... */
	int64		unsure_time;	/* ... and the event time of their last row */
} Overlap;

/* A summary of how some stored rows arrived */
typedef struct Rows
{
	Order		order;
	Overlap		overlap;
} Rows;

/* The rows that have read a window through a lookup, without entering it.  It may not exist yet. */
typedef struct Readers
{
	WindowKey	key;
	Rows		rows;
} Readers;

typedef struct PastWindow
{
	WindowKey	key;			/* must be first */
	RaWindow   *window;			/* complete only after the last value that did not fit; or NULL */
	int64		latest;			/* if it is NULL, because it is not needed: the latest event time */
	Stack		known;
	Stack		late;
	uint64		first;			/* arrival number of the first event, if certain; else 0 */
	Rows		added;			/* the stored rows that have entered it */
	bool		copies;			/* some event on the stacks may have a copy */
} PastWindow;

/* An entry of the hash table of windows.  It is small, so that the table stays in the CPU cache. */
typedef struct WindowSlot
{
	WindowKey  *key;			/* the start of a PastWindow */
	uint32		hash;
	char		status;
} WindowSlot;

static inline uint32
hash_key(const WindowKey *key)
{
	return murmurhash32((uint32) (key->hash.h[0] ^ (key->hash.h[1] >> 32)) + (uint32) key->entity);
}

#define SH_PREFIX windows
#define SH_ELEMENT_TYPE WindowSlot
#define SH_KEY_TYPE WindowKey *
#define SH_KEY key
#define SH_HASH_KEY(tb, k) hash_key(k)
#define SH_EQUAL(tb, a, b) ((a)->entity == (b)->entity && ra_same_entity((a)->hash, (b)->hash))
#define SH_STORE_HASH
#define SH_GET_HASH(tb, a) (a)->hash
#define SH_SCOPE static inline
#define SH_DECLARE
#define SH_DEFINE
#include "lib/simplehash.h"

struct RaThen
{
	const RaFeatureSet *fs;
	const RaNeeded *needed;
	windows_hash *windows;
	PastWindow **latest;		/* by entity: window that was looked up last, or NULL */
	MemoryContext cxt;			/* holds the windows and stacks */
	long		forget_at;		/* window count that triggers the next removal */
	HTAB	   *readers;		/* NULL until there are any */
	long		forget_readers_at;
	RaThenRead	read;
	void	   *arg;
	RaArrival	now;			/* arrival of the current row */
	bool		certain;		/* the row arrived then, and not before */
};

static void prefetch_entity(const RaThen *past, int entity, const RaEntityId *ids, int nrows);
static void note_reader(RaThen *past, int entity, RaEntityHash hash, const RaOrderedRow *row);
static int64 readers_expired(const RaThen *past, int entity, const RaOrderedRow *row);
static void check_rows(const RaThen *past, Rows *rows, const RaOrderedRow *row, int64 order_expired,
					   int64 overlap_expired, RaOrderDoubt *doubt);
static bool may_precede(const RaArrival *now, const RaOrderedRow *row, const Order *order,
						bool clustered);
static int	check_order(const RaThen *past, Order *order, const RaOrderedRow *row, int64 expired);
static bool check_overlap(const RaThen *past, Overlap *seen, const RaInserter *inserter,
						  int64 expired, bool *prepared);
static PastWindow *find_window(const RaThen *past, int entity, RaEntityHash hash);
static void put_event(PastWindow *in, const RaEntity *entity, const RaEvent *event);
static void set_aside(RaThen *past, PastWindow *in);
static void bring_back(RaThen *past, PastWindow *in);
static bool top_is_later(const Stack *stack, uint64 number);
static PastEvent pop(Stack *stack);
static void push(Stack *stack, const PastEvent *event, const RaEntity *entity, int64 horizon);
static void clear_stack(Stack *stack, const RaWindowSpec *spec);
static Copy *make_copy(const RaWindowSpec *spec, const RaEvent *event);
static void free_copy(const RaWindowSpec *spec, Copy *copy);
static RaWindow *new_window(const RaEntity *entity, int64 complete_from);
static int64 latest_held(const RaWindow *window);


RaThen *
ra_then(const RaFeatureSet *fs, const RaNeeded *needed, RaThenRead read, void *arg)
{
	RaThen	   *past = palloc0(sizeof(RaThen));

	past->fs = fs;
	past->needed = needed;
	past->read = read;
	past->arg = arg;
	past->cxt = AllocSetContextCreate(CurrentMemoryContext, "risk_alert replayed windows",
									  ALLOCSET_DEFAULT_SIZES);
	past->windows = windows_create(past->cxt, 1024, NULL);
	past->latest = palloc0(Max(fs->nentities, 1) * sizeof(PastWindow *));
	past->forget_at = past->forget_readers_at = MIN_FORGET;
	return past;
}

void
ra_then_prefetch(const RaThen *past, const RaEntityId *ids, int nrows)
{
	for (int entity = 0; entity < past->fs->nentities; entity++)
		prefetch_entity(past, entity, ids, nrows);
}

/*
 * Prefetch the rows' windows of one entity.  Each step reads an address from the memory that the
 * previous step has fetched.  It is taken for all rows at once, so that their cache misses overlap.
 */
static void
prefetch_entity(const RaThen *past, int entity, const RaEntityId *ids, int nrows)
{
	const windows_hash *table = past->windows;
	const RaWindowSpec *spec = &past->fs->entities[entity].spec;
	const PastWindow *found[RA_THEN_GROUP];
	uint32		hashes[RA_THEN_GROUP];
	int			nhashes = 0;
	int			n = 0;

	for (int i = 0; i < nrows; i++)
	{
		const RaEntityId *id = &ids[i * past->fs->nentities + entity];

		if (!id->present)
			continue;
		hashes[nhashes] = hash_key(&(WindowKey) {entity, id->hash});
		__builtin_prefetch(&table->data[hashes[nhashes++] & table->sizemask]);
	}
	for (int i = 0; i < nhashes; i++)
	{
		/* a lookup would wait for the key; if the hashes collide, only a prefetch is wasted */
		const WindowSlot *slot = &table->data[hashes[i] & table->sizemask];

		while (slot->status == windows_SH_IN_USE && slot->hash != hashes[i])
			slot = &table->data[(slot - table->data + 1) & table->sizemask];
		if (slot->status != windows_SH_IN_USE)
			continue;
		for (Size at = 0; at < sizeof(PastWindow) + CACHE_LINE - 1; at += CACHE_LINE)
			__builtin_prefetch((const char *) slot->key + at);
		found[n++] = (const PastWindow *) slot->key;
	}
	for (int i = 0; i < n; i++)
	{
		if (found[i]->window == NULL)
			continue;
		for (Size at = 0; at < WINDOW_HEADER; at += CACHE_LINE)
			__builtin_prefetch((const char *) found[i]->window + at);
		if (found[i]->known.events != NULL)
			__builtin_prefetch(&found[i]->known.events[found[i]->known.n]);
	}
	for (int i = 0; i < n; i++)
	{
		if (found[i]->window == NULL)
			continue;
		ra_window_prefetch_end(found[i]->window, spec);
		ra_window_prefetch_ranges(found[i]->window, spec, &past->needed->reads[entity], false);
	}
}

void
ra_then_at(RaThen *past, const RaArrival *arrival, bool certain)
{
	past->now = arrival != NULL ? *arrival : (RaArrival) {0};
	past->certain = certain && past->now.number != 0;
}

bool
ra_then_as_of(RaThen *past, int entity, RaEntityHash hash)
{
	PastWindow *in = find_window(past, entity, hash);
	uint64		number = past->now.number != 0 ? past->now.number : PG_UINT64_MAX;

	if (in == NULL)
		return true;
	while (in->late.n > 0 && !top_is_later(&in->late, number))
		bring_back(past, in);
	while (top_is_later(&in->known, number))
		set_aside(past, in);
	return past->fs->entities[entity].spec.earliest == 0 || in->first <= number;
}

void
ra_then_add(RaThen *past, int entity, RaEntityHash hash, const RaEvent *event, bool refused)
{
	const RaEntity *e = &past->fs->entities[entity];
	MemoryContext caller = MemoryContextSwitchTo(past->cxt);
	PastWindow *in = find_window(past, entity, hash);

	if (in == NULL)
	{
		bool		found;

		in = palloc0(sizeof(PastWindow));
		in->key = (WindowKey) {entity, hash};
		(void) windows_insert(past->windows, &in->key, &found);

		/* collisions cost mispredicted branches, and a slot is far smaller than a window */
		if (past->windows->members > past->windows->size / 4)
			windows_grow(past->windows, past->windows->size * 2);
		if (past->needed->entities[entity] && ra_needed_here(past->needed, hash))
			in->window = new_window(e, PG_INT64_MIN);
		in->latest = event->time;
		in->first = past->certain ? past->now.number : 0;
	}
	if (in->window != NULL)
		put_event(in, e, event);
	else
		in->latest = Max(in->latest, event->time);

	/* a window of the earliest events cannot give one up, and its stack would never shrink */
	if (in->window != NULL && event->values != NULL && past->certain && e->spec.earliest == 0)
	{
		PastEvent	added = {past->now, refused ? make_copy(&e->spec, event) : NULL};

		in->copies |= refused;
		push(&in->known, &added, e, event->time - e->max_span);
	}
	MemoryContextSwitchTo(caller);
}

RaOrderDoubt
ra_then_check_added(RaThen *past, int entity, RaEntityHash hash, const RaOrderedRow *row)
{
	WindowKey	key = {entity, hash};
	Rows	   *added = &find_window(past, entity, hash)->added;
	int64		expired = past->now.time - past->fs->entities[entity].max_span;
	RaOrderDoubt doubt = {.blame = -1};
	const Readers *readers = NULL;

	check_rows(past, added, row, expired, expired, &doubt);
	if (past->readers != NULL)
		readers = hash_search(past->readers, &key, HASH_FIND, NULL);
	if (readers != NULL)
	{
		Rows		copy = readers->rows;

		check_rows(past, &copy, row, past->now.time - 1, readers_expired(past, entity, row),
				   &doubt);
	}
	return doubt;
}

RaOrderDoubt
ra_then_check_read(RaThen *past, int entity, RaEntityHash hash, const RaOrderedRow *row)
{
	const PastWindow *in = find_window(past, entity, hash);
	int64		expired = past->now.time - past->fs->entities[entity].max_span;
	RaOrderDoubt doubt = {.blame = -1};

	if (in != NULL)
	{
		Rows		copy = in->added;

		check_rows(past, &copy, row, expired, expired, &doubt);
	}

	/* a delayed window ends before the reader's time, so no row that follows can be in it */
	if (past->fs->entities[entity].delay == 0)
		note_reader(past, entity, hash, row);
	return doubt;
}

/* Remember a row that has read a window without entering it */
static void
note_reader(RaThen *past, int entity, RaEntityHash hash, const RaOrderedRow *row)
{
	WindowKey	key = {entity, hash};
	RaOrderDoubt ignored = {.blame = -1};	/* readers do not count each other */
	Readers    *readers;
	Order		before;
	bool		found;

	if (past->readers == NULL)
	{
		HASHCTL		ctl = {.keysize = sizeof(WindowKey), .entrysize = sizeof(Readers)};

		ctl.hcxt = past->cxt;
		past->readers = hash_create("risk_alert readers of windows", MIN_FORGET, &ctl,
									HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
	}
	else if (hash_get_num_entries(past->readers) > past->forget_readers_at)
	{
		HASH_SEQ_STATUS seq;

		hash_seq_init(&seq, past->readers);
		while ((readers = hash_seq_search(&seq)) != NULL)
		{
			if (readers->rows.order.last.time <=
				past->now.time - past->fs->entities[readers->key.entity].max_span)
				(void) hash_search(past->readers, &readers->key, HASH_REMOVE, NULL);
		}
		past->forget_readers_at = Max(2 * hash_get_num_entries(past->readers), MIN_FORGET);
	}

	readers = hash_search(past->readers, &key, HASH_ENTER, &found);
	if (!found)
		*readers = (Readers) {.key = key};
	before = readers->rows.order;
	check_rows(past, &readers->rows, row, past->now.time - 1, readers_expired(past, entity, row),
			   &ignored);

	/* of one transaction's readers, keep the one that was inserted last */
	if (past->certain && may_precede(&past->now, row, &before, false))
	{
		readers->rows.order.last = before.last;
		readers->rows.order.last_serial = before.last_serial;
		readers->rows.order.last_step = before.last_step;
		readers->rows.order.last_command = before.last_command;
	}
}

/*
 * Is there a sign that the row was inserted before order->last, by the same transaction and with
 * the same event time?  Across pages, a key from a sequence tells, or else the order of the pages.
 */
static bool
may_precede(const RaArrival *now, const RaOrderedRow *row, const Order *order, bool clustered)
{
	const RaArrival *last = &order->last;

	if (ra_arrival_inserted_before(now, last, clustered))
		return true;
	if (now->time != last->time || now->number != last->number ||
		row->inserter->step != order->last_step || row->inserter->command != order->last_command)
		return false;
	if (row->inserter->ties != RA_TIES_BY_KEY)
		return !ra_place_confirms(last, now, row->inserter->ties);
	if (ra_arrival_inserted_before(last, now, false))
		return false;
	return row->has_sequence ? row->serial < order->last_serial :
		ra_arrival_on_earlier_page(now, last);
}

/*
 * Return the event time up to which readers cannot have counted the current row.  The worker counts
 * no event with a later time, but a screen may.
 */
static int64
readers_expired(const RaThen *past, int entity, const RaOrderedRow *row)
{
	return past->now.time - (row->inserter->opened != 0 ? past->fs->entities[entity].max_span : 1);
}

/*
 * Compare the current row with earlier ones, add any finding to *doubt, and add the row to *rows.
 * Each of the two checks ignores the rows up to the given event time.
 */
static void
check_rows(const RaThen *past, Rows *rows, const RaOrderedRow *row, int64 order_expired,
		   int64 overlap_expired, RaOrderDoubt *doubt)
{
	int			blame = check_order(past, &rows->order, row, order_expired);
	bool		prepared;

	if (doubt->blame < 0)
		doubt->blame = blame;
	if (check_overlap(past, &rows->overlap, row->inserter, overlap_expired, &prepared))
	{
		doubt->overlaps = true;
		doubt->prepared |= prepared;
	}
}

/* Return RaOrderDoubt.blame */
static int
check_order(const RaThen *past, Order *order, const RaOrderedRow *row, int64 expired)
{
	const RaArrival *now = &past->now;
	int			blame = -1;

	if (!order->any || order->last.time <= expired)
		*order = (Order) {.any = true, .highest = PG_INT64_MIN, .lost_kind = -1};
	if (order->lost_time <= expired)
		order->lost_kind = -1;

	if (row->lost && row->serial < order->highest)
		blame = row->kind;
	else if (order->lost_kind >= 0 && row->serial < order->highest_lost)
		blame = order->lost_kind;
	else if (past->certain && may_precede(now, row, order, row->clustered))
		blame = RA_ARRIVAL_ORDERED;

	if (row->lost && (order->lost_kind < 0 || row->serial > order->highest_lost))
	{
		order->highest_lost = row->serial;
		order->lost_time = now->time;
		order->lost_kind = row->kind;
	}
	order->highest = Max(order->highest, row->serial);
	order->last = *now;
	order->last_serial = row->serial;
	order->last_step = row->inserter->step;
	order->last_command = row->inserter->command;
	if (!past->certain)
		order->last.number = 0;
	return blame;
}

/* Return RaOrderDoubt.overlaps */
static bool
check_overlap(const RaThen *past, Overlap *seen, const RaInserter *inserter, int64 expired,
			  bool *prepared)
{
	bool		unsure = inserter->unsure_from != 0;
	uint64		from = unsure ? inserter->unsure_from : inserter->id;
	uint64		until = Max(inserter->unsure_until, inserter->id);
	bool		overlaps;

	if (inserter->id == 0)
		return false;
	if (seen->unsure_time <= expired)
		seen->unsure = (Unsure) {0};
	overlaps = inserter->id != seen->unsure.id && from <= seen->unsure.until &&
		until >= seen->unsure.from;
	*prepared = overlaps && seen->unsure.until == PG_UINT64_MAX;

	if (unsure)
	{
		overlaps |= seen->highest >= from && seen->highest_time > expired;
		*prepared |= inserter->prepared;
		if (seen->unsure.until == 0)
			seen->unsure = (Unsure) {inserter->id, from, until};
		else if (seen->unsure.id != inserter->id)
			seen->unsure = (Unsure) {0, Min(from, seen->unsure.from),
			Max(until, seen->unsure.until)};
		seen->unsure_time = past->now.time;
	}
	else if (inserter->id >= seen->highest || seen->highest_time <= expired)
	{
		seen->highest = inserter->id;
		seen->highest_time = past->now.time;
	}
	return overlaps;
}

void
ra_then_remove(RaThen *past, int entity, RaEntityHash hash, int64 time, uint64 key)
{
	const RaWindowSpec *spec = &past->fs->entities[entity].spec;
	PastWindow *in = find_window(past, entity, hash);

	if (in == NULL || in->window == NULL)
		return;
	(void) ra_window_remove(in->window, spec, time, key);

	/* drop the copy: if the event is added again, it has different values */
	for (uint32 i = 0; i < in->known.n && in->copies; i++)
	{
		PastEvent  *event = &in->known.events[i];

		if (event->copy == NULL || event->arrival.time != time || event->copy->key != key)
			continue;
		free_copy(spec, event->copy);
		event->copy = NULL;
	}
}

RaWindow *
ra_then_find(const RaThen *past, int entity, RaEntityHash hash)
{
	const PastWindow *in = find_window(past, entity, hash);

	return in != NULL ? in->window : NULL;
}

void
ra_then_forget(RaThen *past, int64 time)
{
	windows_iterator iterator;
	WindowSlot *slot;

	if (past->windows->members <= past->forget_at)
		return;
	memset(past->latest, 0, past->fs->nentities * sizeof(PastWindow *));
	windows_start_iterate(past->windows, &iterator);
	while ((slot = windows_iterate(past->windows, &iterator)) != NULL)
	{
		PastWindow *each = (PastWindow *) slot->key;
		const RaEntity *entity = &past->fs->entities[each->key.entity];
		int64		latest = each->window != NULL ? latest_held(each->window) : each->latest;

		for (uint32 i = 0; i < each->late.n; i++)
			latest = Max(latest, each->late.events[i].arrival.time);
		if (latest > time - entity->max_span)
			continue;
		clear_stack(&each->known, &entity->spec);
		clear_stack(&each->late, &entity->spec);
		if (each->window != NULL)
			pfree(each->window);
		windows_delete_item(past->windows, slot);
		pfree(each);
	}
	past->forget_at = Max(2 * (long) past->windows->members, MIN_FORGET);
}

static PastWindow *
find_window(const RaThen *past, int entity, RaEntityHash hash)
{
	PastWindow *latest = past->latest[entity];
	const WindowSlot *slot;

	if (latest != NULL && ra_same_entity(latest->key.hash, hash))
		return latest;
	slot = windows_lookup(past->windows, &(WindowKey) {entity, hash});
	past->latest[entity] = slot != NULL ? (PastWindow *) slot->key : NULL;
	return past->latest[entity];
}

/*
 * Add an event to the window.  If the event does not fit, replace the window with an empty,
 * incomplete one.  Features are then computed from the table (see row_as_of() in replay.c).
 */
static void
put_event(PastWindow *in, const RaEntity *entity, const RaEvent *event)
{
	int64		latest = Max(latest_held(in->window), event->time);

	if (in->window->count == in->window->capacity)
		ra_window_trim(in->window, &entity->spec, event->time - entity->max_span);
	if (event->values != NULL)
		in->window = ra_window_append(in->window, &entity->spec, event);
	else
	{
		pfree(in->window);
		in->window = NULL;
	}
	if (in->window != NULL)
		return;
	for (uint32 i = 0; i < in->late.n; i++)
		latest = Max(latest, in->late.events[i].arrival.time);
	in->window = new_window(entity, latest);
	clear_stack(&in->known, &entity->spec);
	clear_stack(&in->late, &entity->spec);
}


/* Moving events between the stacks */

/* Move the top event of "known" out of the window and onto "late", unless it has to stay */
static void
set_aside(RaThen *past, PastWindow *in)
{
	int			entity = (int) in->key.entity;
	const RaWindowSpec *spec = &past->fs->entities[entity].spec;
	PastEvent	event = pop(&in->known);
	MemoryContext caller = CurrentMemoryContext;

	if (event.copy == NULL)
	{
		RaEvent		read;

		if (event.arrival.time <= in->window->complete_from)
			return;
		past->read(&event.arrival, entity, &read, past->arg);
		if (read.values == NULL)
			return;
		MemoryContextSwitchTo(past->cxt);
		event.copy = make_copy(spec, &read);
		in->copies = true;
	}
	MemoryContextSwitchTo(past->cxt);
	if (ra_window_remove(in->window, spec, event.arrival.time, event.copy->key))
		push(&in->late, &event, &past->fs->entities[entity], PG_INT64_MIN);
	else
		free_copy(spec, event.copy);
	MemoryContextSwitchTo(caller);
}

/* Move the top event of "late" back into the window and onto "known" */
static void
bring_back(RaThen *past, PastWindow *in)
{
	const RaEntity *entity = &past->fs->entities[in->key.entity];
	MemoryContext caller = MemoryContextSwitchTo(past->cxt);
	PastEvent	event = pop(&in->late);

	put_event(in, entity, &(RaEvent) {event.arrival.time, event.copy->key, event.copy->values});
	push(&in->known, &event, entity, PG_INT64_MIN);
	MemoryContextSwitchTo(caller);
}

/* Did the top event arrive after the given arrival number? */
static bool
top_is_later(const Stack *stack, uint64 number)
{
	return stack->top > number;
}

static PastEvent
pop(Stack *stack)
{
	PastEvent	event = stack->events[--stack->n];

	stack->top = stack->n > 0 ? stack->events[stack->n - 1].arrival.number : 0;
	return event;
}

/*
 * Push an event.  If the stack is full, first drop the events up to "horizon", which have expired.
 */
static void
push(Stack *stack, const PastEvent *event, const RaEntity *entity, int64 horizon)
{
	if (stack->n == stack->room)
	{
		uint32		n = stack->n;

		stack->n = 0;
		for (uint32 i = 0; i < n; i++)
		{
			if (stack->events[i].arrival.time > horizon)
				stack->events[stack->n++] = stack->events[i];
			else if (stack->events[i].copy != NULL)
				free_copy(&entity->spec, stack->events[i].copy);
		}
		if (stack->n >= stack->room - stack->room / 4)
		{
			stack->room = Max(2 * stack->room, 4);
			stack->events = stack->events == NULL ? palloc(stack->room * sizeof(PastEvent)) :
				repalloc_huge(stack->events, stack->room * sizeof(PastEvent));
		}
	}
	stack->events[stack->n++] = *event;
	stack->top = event->arrival.number;
}

static void
clear_stack(Stack *stack, const RaWindowSpec *spec)
{
	for (uint32 i = 0; i < stack->n; i++)
	{
		if (stack->events[i].copy != NULL)
			free_copy(spec, stack->events[i].copy);
	}
	if (stack->events != NULL)
		pfree(stack->events);
	*stack = (Stack) {0};
}

static Copy *
make_copy(const RaWindowSpec *spec, const RaEvent *event)
{
	Copy	   *copy = palloc(offsetof(Copy, values) + spec->nmeasures * sizeof(RaValue));

	copy->key = event->key;
	for (int m = 0; m < spec->nmeasures; m++)
	{
		RaValue    *value = &copy->values[m];

		*value = event->values[m];
		if (spec->measures[m].kind == RA_MEASURE_BYTES && value->state != RA_VALUE_NONE)
			value->v.p = memcpy(palloc(Max(value->len, 1)), value->v.p, value->len);
	}
	return copy;
}

static void
free_copy(const RaWindowSpec *spec, Copy *copy)
{
	for (int m = 0; m < spec->nmeasures; m++)
	{
		if (spec->measures[m].kind == RA_MEASURE_BYTES && copy->values[m].state != RA_VALUE_NONE)
			pfree((void *) copy->values[m].v.p);
	}
	pfree(copy);
}


static RaWindow *
new_window(const RaEntity *entity, int64 complete_from)
{
	return ra_window_init(palloc(ra_window_size(&entity->spec, NULL, 4, 0)), &entity->spec, NULL, 4,
						  0, complete_from);
}

/* Return the time of the window's latest event, or complete_from if the window is empty */
static int64
latest_held(const RaWindow *window)
{
	return window->count > 0 ? ra_window_time(window, window->count - 1) : window->complete_from;
}
