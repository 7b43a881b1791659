/*
 * window_tally.c
 *	  Tallies: how often each value occurs in a range of a window.
 *
 * From one event to the next, a feature's range gains an event and loses a few.  So for each
 * feature with mode() or count_same(), a window caches the range that was noted last, and a hash
 * table of its values with their counts.  The table holds values rather than slots, so a late event
 * changes just one count.  A BYTES value is represented by its offset in the byte area, which stays
 * valid until the window is copied, even if its event is removed.
 *
 * For mode() the table has all values, and a tournament tree over it yields the most frequent one.
 * Node 1 is the root, and the children of node i are 2i and 2i + 1.  Each node names the best place
 * (table entry) below it: the one with the largest count, and among those the one with the smallest
 * Key.number.  Space is reserved for a distinct value in every slot, but only as many places are
 * used as the values need.  This keeps a table with few values in the CPU cache, and makes it cheap
 * to rebuild.
 *
 * For count_same() the table has only frequent hashes, and no tree; rare hashes are counted quickly
 * without it.  A hash is admitted after a reader has counted it, and dropped when it becomes rare.
 * So the table needs one place per TALLY_RARE slots.
 *
 * Unlike a hint, a tally is not verified when it is used.  Any code that changes a window must
 * update or invalidate its tallies.
 */
#include <string.h>

#include "core/window/window.h"
#include "core/window/window_slots.h"
#include "core/window/window_tally.h"

/* A tally, with everything needed to modify it */
typedef struct Counter
{
	Tally	   *tally;
	Table		table;
	Keys		keys;
	uint32_t	room;			/* maximum number of places */
	bool		wide;			/* true if numbers take 64 bits */
	bool		displays;		/* true if equal values can be displayed differently */
	bool		partial;		/* true if it has only the frequent values */
} Counter;

static Counter counter_of(const Window *w, const RaWindowSpec *spec, int m, int nth);
static void counter_locate(Counter *counter);
static void counter_make(Counter *counter, uint32_t p, uint32_t q);
static bool counter_slide(Counter *counter, uint32_t p, uint32_t q);
static bool counter_add(Counter *counter, uint32_t p);
static bool counter_put(Counter *counter, uint32_t place, const Key *key, uint32_t n);
static void counter_remove(Counter *counter, uint32_t p);
static void table_drop(const Table *table, uint32_t hole);
static uint32_t tree_winner(const Table *table, uint32_t node);
static void tree_update(const Table *table, uint32_t place);

/*
 * Layout
 */

static inline int
tallies_of(const RaMeasureSpec *measure, uint32_t capacity)
{
	return capacity >= TALLY_FROM ? measure->tallied : 0;
}

static inline uint64_t
whole_leaves(uint64_t places)
{
	return (places / TALLY_LEAF + 1) * TALLY_LEAF;
}

/* Return a Counter that describes the layout of a measure's tallies, with no pointers set */
static Counter
counter_shape(const RaMeasureSpec *measure, uint32_t flags, uint32_t capacity)
{
	Counter		counter = {.partial = measure->kind == RA_MEASURE_HASH};
	uint64_t	most = counter.partial ? capacity / TALLY_RARE : capacity;
	uint64_t	room = whole_leaves(most + most / 4);

	/* clamp the size; a window that would exceed it cannot be created anyway */
	counter.room = room < UINT32_MAX ? (uint32_t) room : UINT32_MAX;
	if (measure->kind == RA_MEASURE_INT)
		counter.wide = (flags & GROUP_LONG_SUMS) != 0;
	else
		counter.wide = measure->kind != RA_MEASURE_BYTES;
	counter.displays = measure->kind == RA_MEASURE_FLOAT ||
		(measure->kind == RA_MEASURE_INT && (flags & GROUP_DSCALES) != 0);
	return counter;
}

/* Return the size in bytes of a tally with this many places */
static uint64_t
tally_size(const Counter *counter, uint64_t places)
{
	return sizeof(Tally) +
		places * ((counter->wide ? 8 : 4) + sizeof(uint32_t) + counter->displays) +
		(counter->partial ? 0 : 2 * (places / TALLY_LEAF) * sizeof(uint32_t));
}

uint64_t
ra_tallies_size(const RaMeasureSpec *measure, uint32_t flags, uint32_t capacity)
{
	Counter		counter;

	if (tallies_of(measure, capacity) == 0)
		return 0;
	counter = counter_shape(measure, flags, capacity);
	return measure->tallied * tally_size(&counter, counter.room);
}

static Counter
counter_of(const Window *w, const RaWindowSpec *spec, int m, int nth)
{
	const RaMeasureSpec *measure = &spec->measures[m];
	Counter		counter = counter_shape(measure, w->groups[m] & GROUP_FLAGS, w->head.capacity);
	char	   *end = group_end(w, spec, m);

	if (remembers_near(measure, w->head.capacity))
		end -= measure->ranked * NEAR_SIZE(near_room(w->head.capacity));
	end -= (size_t) (nth % measure->tallied + 1) * tally_size(&counter, counter.room);
	counter.tally = (Tally *) (void *) end;
	counter.keys = ra_tally_keys(w, spec, m);
	return counter;
}

/* Set the table's column pointers, which depend on its size */
static void
counter_locate(Counter *counter)
{
	Table	   *table = &counter->table;
	uint32_t	size = counter->tally->size;
	uint32_t   *numbers = (uint32_t *) (counter->tally + 1);
	uint32_t   *rest;

	table->size = size;
	table->area = counter->keys.area;
	table->wide = counter->wide ? (void *) numbers : NULL;
	table->narrow = counter->wide ? NULL : (void *) numbers;
	table->counts = numbers + (counter->wide ? 2 : 1) * (size_t) size;
	rest = table->counts + size;
	table->tree = counter->partial ? NULL : rest;
	table->displays = counter->displays ? (uint8_t *) (rest + (size_t) 2 * table_leaves(table))
		: NULL;
}

/* Locate a tally and its table.  Returns false if the tally is invalid. */
static bool
counter_open(Counter *counter, const Window *w, const RaWindowSpec *spec, int m, int nth)
{
	*counter = counter_of(w, spec, m, nth);
	counter_locate(counter);
	return counter->tally->size > 0;
}

/*
 * Values
 */

Keys
ra_tally_keys(const Window *w, const RaWindowSpec *spec, int m)
{
	Keys		keys = {.kind = spec->measures[m].kind, .states = group_states(w, spec, m)};

	if (keys.kind == RA_MEASURE_INT)
	{
		keys.sums = int_sums(w, spec, m);
		keys.dscales = int_dscales(w, spec, m);
	}
	else if (keys.kind == RA_MEASURE_HASH)
		keys.hashes = hash_values(w, spec, m);
	else
		keys.column = group_columns(w, spec, m);
	if (keys.kind == RA_MEASURE_BYTES)
		keys.area = byte_area(w);
	return keys;
}

bool
ra_tally_key(const Keys *keys, uint32_t p, Key *key)
{
	if (states_get(&keys->states, p) != RA_VALUE_FINITE)
		return false;
	switch (keys->kind)
	{
		case RA_MEASURE_COUNT:
			return false;
		case RA_MEASURE_INT:
			*key = (Key) {int_value(keys->sums, p), NULL, 0, keys->dscales ? keys->dscales[p] : 0};
			break;
		case RA_MEASURE_FLOAT:
			*key = key_of_double(((const double *) keys->column)[p]);
			break;
		case RA_MEASURE_HASH:
			*key = key_of_number(NULL, (int64_t) hashes_get(keys->hashes, p));
			break;
		case RA_MEASURE_WORD:
			*key = key_of_number(NULL, ((const int64_t *) keys->column)[p]);
			break;
		case RA_MEASURE_BYTES:
			*key = key_of_number(keys->area, ((const uint32_t *) keys->column)[p]);
			break;
	}
	return true;
}

/*
 * Tables
 */

static inline uint64_t
mix(uint64_t x)
{
	x = (x ^ x >> 32) * UINT64_C(0xBF58476D1CE4E5B9);
	return (x ^ x >> 29) * UINT64_C(0x94D049BB133111EB);
}

/* Return the place at which probing for a key starts */
static inline uint32_t
table_home(const Table *table, const Key *key)
{
	uint64_t	hash = mix(table->area ? key->len : (uint64_t) key->number);

	for (uint32_t i = 0; i < key->len; i += 8)
	{
		uint64_t	word = 0;

		if (key->len - i >= 8)
			memcpy(&word, key->bytes + i, 8);
		else
			for (uint32_t j = i; j < key->len; j++)
				word = word << 8 | key->bytes[j];
		hash = mix(hash ^ word);
	}
	return (uint32_t) ((hash >> 32) * table->size >> 32);
}

static inline uint32_t
table_next(const Table *table, uint32_t place)
{
	return place + 1 < table->size ? place + 1 : 0;
}

uint32_t
ra_table_find(const Table *table, const Key *key)
{
	uint32_t	place = table_home(table, key);

	for (; table->counts[place] > 0; place = table_next(table, place))
	{
		Key			held = key_of_number(table->area, table_number(table, place));

		if (table->area == NULL ? held.number == key->number
			: held.len == key->len &&
			(held.len == 0 || memcmp(held.bytes, key->bytes, held.len) == 0))
			break;
	}
	return place;
}

/* Delete an entry, moving later entries of its probe sequence back so that they are still found */
static void
table_drop(const Table *table, uint32_t hole)
{
	for (uint32_t place = table_next(table, hole); table->counts[place] > 0;
		 place = table_next(table, place))
	{
		Key			key = table_key(table, place);
		uint32_t	home = table_home(table, &key);

		if (hole < place ? hole < home && home <= place : hole < home || home <= place)
			continue;
		table->counts[hole] = 0;
		table_put(table, hole, &key, table->counts[place]);
		tree_update(table, hole);
		hole = place;
	}
	table->counts[hole] = 0;
	tree_update(table, hole);
}

static inline uint32_t
better_place(const Table *table, uint32_t a, uint32_t b)
{
	if (table->counts[a] != table->counts[b])
		return table->counts[a] > table->counts[b] ? a : b;
	return table->counts[a] == 0 || table_number(table, a) <= table_number(table, b) ? a : b;
}

/* Return the best place below a node, assuming that its children are up to date */
static uint32_t
tree_winner(const Table *table, uint32_t node)
{
	uint32_t	first;
	uint32_t	best;

	if (node < table_leaves(table))
		return better_place(table, table->tree[(size_t) 2 * node], table->tree[2 * node + 1]);
	best = first = (node - table_leaves(table)) * TALLY_LEAF;
	for (uint32_t place = first + 1; place < first + TALLY_LEAF; place++)
		best = better_place(table, best, place);
	return best;
}

/* Update the tree after one place has changed */
static void
tree_update(const Table *table, uint32_t place)
{
	if (!table->tree)
		return;
	for (uint32_t node = table_leaves(table) + place / TALLY_LEAF; node > 0; node /= 2)
	{
		uint32_t	winner = tree_winner(table, node);

		if (winner == table->tree[node] && winner != place)
			break;
		table->tree[node] = winner;
	}
}

/*
 * Counting
 */

const Tally *
ra_tally_near(const Window *w, const RaWindowSpec *spec, int m, int nth, uint32_t p, uint32_t q,
			  Table *table)
{
	Counter		counter;

	if (q - p < 2 * TALLY_RARE || tallies_of(&spec->measures[m], w->head.capacity) == 0 ||
		!counter_open(&counter, w, spec, m, nth) || tally_distance(counter.tally, p, q) >= q - p)
		return NULL;
	*table = counter.table;
	return counter.tally;
}

void
ra_tally_note(Window *w, const RaWindowSpec *spec, int m, int nth, uint32_t p, uint32_t q)
{
	Counter		counter;

	/* keep no tally for a short range, where counting the values costs no more than looking them up */
	if (q - p < 2 * TALLY_RARE || tallies_of(&spec->measures[m], w->head.capacity) == 0)
		return;
	if (!counter_open(&counter, w, spec, m, nth) || !counter_slide(&counter, p, q))
		counter_make(&counter, p, q);
}

void
ra_tally_admit(Window *w, const RaWindowSpec *spec, int m, int nth, uint64_t hash, uint32_t n)
{
	Key			key = key_of_number(NULL, (int64_t) hash);
	Counter		counter;

	/*
	 * require twice the threshold, so that a borderline hash is not admitted and dropped repeatedly
	 */
	if (n >= 2 * TALLY_RARE && tallies_of(&spec->measures[m], w->head.capacity) > 0 &&
		counter_open(&counter, w, spec, m, nth))
		(void) counter_put(&counter, ra_table_find(&counter.table, &key), &key, n);
}

/* Rebuild the tally for slots [p, q).  Starts over with a larger table whenever it overflows. */
static void
counter_make(Counter *counter, uint32_t p, uint32_t q)
{
	Tally	   *tally = counter->tally;
	uint32_t   *tree;

	do
	{
		uint64_t	expected = tally->different < q - p ? tally->different : q - p;
		uint64_t	size = whole_leaves(4 * expected + (uint64_t) 2 * TALLY_LEAF);

		*tally = (Tally) {p, p, size < counter->room ? (uint32_t) size : counter->room, 0};
		counter_locate(counter);
		memset(counter->table.counts, 0, tally->size * sizeof(uint32_t));
		tree = counter->table.tree;
		counter->table.tree = NULL;
		if (counter->partial)
			tally->to = q;
		while (tally->to < q && counter_add(counter, tally->to))
			tally->to++;
	} while (tally->size == 0);

	counter->table.tree = tree;
	for (uint32_t node = 2 * table_leaves(&counter->table) - 1; tree && node > 0; node--)
		tree[node] = tree_winner(&counter->table, node);
}

/*
 * Move the tally to slots [p, q).  Returns false if the caller must rebuild it, because that is
 * cheaper or the table has overflowed.
 */
static bool
counter_slide(Counter *counter, uint32_t p, uint32_t q)
{
	Tally	   *tally = counter->tally;

	if (counter->partial && tally->different == 0)
	{
		tally->from = p;
		tally->to = q;
		return true;
	}
	if (tally_distance(tally, p, q) > (q - p) / 4)
		return false;
	while (tally->from < p)
		counter_remove(counter, tally->from++);
	while (tally->to > q)
		counter_remove(counter, --tally->to);
	while (tally->to < q)
		if (!counter_add(counter, tally->to++))
			return false;
	while (tally->from > p)
		if (!counter_add(counter, --tally->from))
			return false;
	return true;
}

/* Count the event in slot p.  If the table overflows, invalidate the tally and return false. */
static bool
counter_add(Counter *counter, uint32_t p)
{
	Key			key;
	uint32_t	place;

	if (!ra_tally_key(&counter->keys, p, &key))
		return true;
	place = ra_table_find(&counter->table, &key);
	if (counter->partial && counter->table.counts[place] == 0)
		return true;
	return counter_put(counter, place, &key, 1);
}

/* Add n occurrences of a key at its place.  Overflow is handled as for counter_add(). */
static bool
counter_put(Counter *counter, uint32_t place, const Key *key, uint32_t n)
{
	Tally	   *tally = counter->tally;
	uint32_t	before = counter->table.counts[place];

	/* invalidate a table that gets over half full, unless it has its maximum size, which suffices for any range */
	if (before == 0 && ++tally->different > tally->size / 2 && tally->size < counter->room)
	{
		tally->size = 0;
		return false;
	}
	table_put(&counter->table, place, key, before + n);
	tree_update(&counter->table, place);
	return true;
}

/* Remove the event in slot p from the tally */
static void
counter_remove(Counter *counter, uint32_t p)
{
	const Table *table = &counter->table;
	Key			key;
	uint32_t	place;

	if (!ra_tally_key(&counter->keys, p, &key))
		return;
	place = ra_table_find(table, &key);
	if (table->counts[place] > (counter->partial ? TALLY_RARE : 1))
	{
		table->counts[place]--;
		tree_update(table, place);
	}
	else if (table->counts[place] > 0)
	{
		table_drop(table, place);
		counter->tally->different--;
	}
}

/*
 * Maintaining the tallies when the window changes
 */

/* Reset the tallies of a window that is new or has become empty */
void
ra_tallies_clear(Window *w, const RaWindowSpec *spec)
{
	for (int m = 0; m < spec->nmeasures; m++)
		for (int k = 0; k < tallies_of(&spec->measures[m], w->head.capacity); k++)
			*counter_of(w, spec, m, k).tally = (Tally) {0, 0, 0, 0};
}

/* Update the tallies after an event was inserted at slot p, before other events */
void
ra_tallies_insert(Window *w, const RaWindowSpec *spec, uint32_t p)
{
	Counter		counter;

	for (int m = 0; m < spec->nmeasures; m++)
		for (int k = 0; k < tallies_of(&spec->measures[m], w->head.capacity); k++)
		{
			if (!counter_open(&counter, w, spec, m, k) || counter.tally->to <= p)
				continue;
			counter.tally->to++;
			if (counter.tally->from > p)
				counter.tally->from++;
			else if (!counter_add(&counter, p))
				counter_make(&counter, counter.tally->from, counter.tally->to);
		}
}

/* Update the tallies before the event in slot p is removed */
void
ra_tallies_delete(Window *w, const RaWindowSpec *spec, uint32_t p)
{
	Counter		counter;

	for (int m = 0; m < spec->nmeasures; m++)
		for (int k = 0; k < tallies_of(&spec->measures[m], w->head.capacity); k++)
		{
			if (!counter_open(&counter, w, spec, m, k) || counter.tally->to <= p)
				continue;
			counter.tally->to--;
			if (counter.tally->from > p)
				counter.tally->from--;
			else
				counter_remove(&counter, p);
		}
}

/* Update the tallies before all events outside slots [p, q) are removed */
void
ra_tallies_keep(Window *w, const RaWindowSpec *spec, uint32_t p, uint32_t q)
{
	Counter		counter;

	for (int m = 0; m < spec->nmeasures; m++)
		for (int k = 0; k < tallies_of(&spec->measures[m], w->head.capacity); k++)
		{
			uint32_t	from;
			uint32_t	to;

			if (!counter_open(&counter, w, spec, m, k))
				continue;
			from = counter.tally->from > p ? counter.tally->from : p;
			to = counter.tally->to < q ? counter.tally->to : q;
			if (from >= to || !counter_slide(&counter, from, to))
				counter.tally->size = 0;
		}
}

/*
 * Update the tallies after events moved from slot "start" to slot 0 of the same or another window
 */
void
ra_tallies_move(Window *to, const Window *from, const RaWindowSpec *spec, uint32_t start)
{
	for (int m = 0; m < spec->nmeasures; m++)
	{
		const RaMeasureSpec *measure = &spec->measures[m];

		if (tallies_of(measure, from->head.capacity) == 0)
			continue;
		for (int k = 0; k < tallies_of(measure, to->head.capacity); k++)
		{
			Counter		source = counter_of(from, spec, m, k);
			Counter		counter = counter_of(to, spec, m, k);
			Tally		old = *source.tally;
			bool		same_numbers = measure->kind != RA_MEASURE_BYTES;

			if (measure->kind == RA_MEASURE_INT)
				same_numbers = counter.wide == source.wide && counter.displays == source.displays &&
					int_head(to, spec, m)->scale == int_head(from, spec, m)->scale;
			*counter.tally = (Tally) {0, 0, 0, old.different};
			if (old.size == 0 || old.to <= start)
				continue;
			if (to != from && (!same_numbers || old.from < start || old.size > counter.room))
			{
				counter_make(&counter, old.from > start ? old.from - start : 0, old.to - start);
				continue;
			}
			if (to != from)
				memcpy(counter.tally, source.tally, tally_size(&source, old.size));
			*counter.tally = (Tally) {old.from - start, old.to - start, old.size, old.different};
		}
	}
}
