/*
 * window_mode.c
 *	  mode(): the most frequent values of a range.
 *
 * A tally (window_tally.c) has the value counts of the range that was noted last.  A reader must
 * not modify the tally, and often needs a slightly different range.  So it proceeds as follows:
 *
 * 1. In a small private table, count the values of the events that are in only one of the two
 *    ranges.  Without a tally, these are all events of the reader's range.
 * 2. Find the best of these values, including their counts in the tally.
 * 3. Find the best of the other values in the tally's tree.  This takes at most one descent for
 *    each value of step 1.
 * 4. Return the best value.  If only the server can order the values, return all that are equally
 *    frequent.
 *
 * If the private table overflows, the caller gets all values of the range and counts them itself.
 * NaN and infinite decimals are in no table; they are counted from their bitmaps.
 */
#include <string.h>

#include "core/window/window.h"
#include "core/window/window_slots.h"
#include "core/window/window_tally.h"

/* Added to differences of counts so that none is 0, which marks an empty place */
#define BIAS (UINT32_C(1) << 31)

/* A value, and how often it is in the range */
typedef struct Counted
{
	Key			key;
	uint32_t	n;
} Counted;

/* State of the search for a range's mode */
typedef struct Search
{
	Keys		keys;
	const IntHead *head;		/* for an INT measure; else NULL */
	uint32_t	p;
	uint32_t	q;
	Table		noted;			/* the tally's table; its size is 0 if there is no tally */
	Table		changes;		/* count in the range minus count in the tally, plus BIAS */
	uint32_t	nchanges;		/* places used in "changes" */
	Counted		best;

	/* The result.  Values fill it from the front, and their bytes from the back. */
	RaValues   *to;
	size_t		room;
	size_t		needed;
	size_t		bytes;
} Search;

static bool count_changes(Search *search, uint32_t p, uint32_t q, int change);
static Counted count_of(const Search *search, Key key);
static uint32_t count_of_self(const Search *search, const RaValue *self, const uint32_t *special);
static void find_best(Search *search, uint32_t node);
static void emit_ties(Search *search, uint32_t node);
static void emit_key(Search *search, const Key *key);
static void emit_value(Search *search, RaValue value);
static uint8_t last_display(const Search *search, int64_t number);

static inline bool
is_better(const Counted *a, const Counted *b)
{
	return a->n > b->n || (a->n == b->n && a->n > 0 && a->key.number < b->key.number);
}

static inline bool
has_changed(const Search *search, const Key *key)
{
	return search->nchanges > 0 && search->changes.counts[ra_table_find(&search->changes, key)] > 0;
}

void
ra_window_note_mode(RaWindow *window, const RaWindowSpec *spec, int m, int nth, uint32_t lo,
					uint32_t hi)
{
	Window	   *w = (Window *) window;

	ra_tally_note(w, spec, m, nth, w->start + lo, w->start + hi);
}

size_t
ra_window_mode(const RaWindow *window, const RaWindowSpec *spec, int m, int nth, uint32_t lo,
			   uint32_t hi, const RaValue *self, bool *with_self, RaValues *to, size_t room)
{
	const Window *w = (const Window *) window;
	uint32_t	p = w->start + lo;
	uint32_t	q = w->start + hi;
	Search		search = {
		.keys = ra_tally_keys(w, spec, m), .p = p, .q = q,
		.to = to, .room = room & ~(size_t) 7, .needed = sizeof(RaValues)
	};
	const Tally *tally = ra_tally_near(w, spec, m, nth, p, q, &search.noted);
	uint32_t	from = tally ? tally->from : p;
	uint32_t	until = tally ? tally->to : p;
	uint32_t	moved = tally ? tally_distance(tally, p, q) : q - p;
	int64_t		numbers[TALLY_DIFFERENCE];
	uint32_t	counts[TALLY_DIFFERENCE];
	uint8_t		displays[TALLY_DIFFERENCE];
	uint32_t	size = moved < TALLY_DIFFERENCE / 2 ? 2 * moved + 1 : TALLY_DIFFERENCE;
	uint32_t	special[3] = {0, 0, 0};
	uint32_t	most;

	*with_self = self != NULL && self->state != RA_VALUE_NONE;
	if (search.keys.kind == RA_MEASURE_INT)
		search.head = int_head(w, spec, m);

	/* step 1 of the file header: count the events that are in only one of the two ranges */
	search.changes = (Table) {size, search.keys.area, numbers, NULL, counts, displays, NULL};
	memset(counts, 0, size * sizeof(uint32_t));
	if (!count_changes(&search, from, p, -1) || !count_changes(&search, p, from, 1) ||
		!count_changes(&search, q, until, -1) || !count_changes(&search, until, q, 1))
		return ra_window_values(window, spec, m, lo, hi, to, room);

	/* steps 2 and 3: find the best of the changed values, and then of the others */
	for (uint32_t place = 0; place < size; place++)
		if (counts[place] > 0)
		{
			Counted		counted = count_of(&search, table_key(&search.changes, place));

			if (is_better(&counted, &search.best))
				search.best = counted;
		}
	if (tally)
		find_best(&search, 1);
	most = search.best.n;
	for (int k = 0; k < 3 && search.keys.states.special[0].words; k++)
	{
		special[k] = bits_count(search.keys.states.special[k], p, q);
		most = special[k] > most ? special[k] : most;
	}

	/* the current event's value ("self") becomes the only winner, or ties with the best, or has no effect */
	if (search.room >= sizeof(RaValues))
		to->n = 0;
	if (*with_self)
	{
		uint32_t	n = count_of_self(&search, self, special);

		if (n == most)
			return search.needed;
		*with_self = n + 1 == most;
	}
	if (most == 0)
		return search.needed;

	/* step 4: return the best value, or all that are equally frequent */
	for (int k = 0; k < 3; k++)
		if (special[k] == most)
			emit_value(&search, (RaValue) {.state = (uint8_t) (RA_VALUE_NAN + k)});
	if (search.keys.kind == RA_MEASURE_WORD || search.keys.kind == RA_MEASURE_BYTES)
	{
		for (uint32_t place = 0; place < size; place++)
			if (counts[place] > 0)
			{
				Counted		counted = count_of(&search, table_key(&search.changes, place));

				if (counted.n == most)
					emit_key(&search, &counted.key);
			}
		if (tally)
			emit_ties(&search, 1);
	}
	else if (search.best.n == most)
		emit_key(&search, &search.best.key);

	/* the number of ties often grows with each event, so ask for some extra space */
	return search.needed <= search.room ? search.needed : align8(search.needed + search.needed / 4);
}

/*
 * Add "change" (1 or -1) to the count of each value in slots [p, q); nothing if q <= p.  Returns
 * false if there are too many distinct values.
 */
static bool
count_changes(Search *search, uint32_t p, uint32_t q, int change)
{
	const Table *table = &search->changes;

	for (; p < q; p++)
	{
		Key			key;
		uint32_t	place;
		uint32_t	n;

		if (!ra_tally_key(&search->keys, p, &key))
			continue;
		place = ra_table_find(table, &key);
		n = table->counts[place];
		if (n == 0 && ++search->nchanges > table->size / 2)
			return false;
		table_put(table, place, &key, (n > 0 ? n : BIAS) + (uint32_t) change);
	}
	return true;
}

/* Count a value in the range.  The result's display is MIXED if the tally displays the value differently. */
static Counted
count_of(const Search *search, Key key)
{
	uint32_t	change = search->changes.counts[ra_table_find(&search->changes, &key)];
	Counted		counted = {key, change > 0 ? change - BIAS : 0};

	if (search->noted.size > 0)
	{
		const Table *noted = &search->noted;
		uint32_t	place = ra_table_find(noted, &key);

		counted.n += noted->counts[place];
		if (noted->counts[place] > 0 && noted->displays && noted->displays[place] != key.display)
			counted.key.display = MIXED;
	}
	return counted;
}

/* Count the occurrences in the range of self, a value that does not come from the window */
static uint32_t
count_of_self(const Search *search, const RaValue *self, const uint32_t *special)
{
	Key			key = {0, NULL, 0, 0};

	if (self->state != RA_VALUE_FINITE)
		return special[self->state - RA_VALUE_NAN];
	if (search->keys.kind == RA_MEASURE_FLOAT)
		key = key_of_double(self->v.f);
	else if (search->keys.kind == RA_MEASURE_BYTES)
		key = (Key) {0, self->v.p, self->len, 0};
	else
		key.number = self->v.i;
	if (search->head && !rescale(&key.number, self->scale, search->head->scale))
		return 0;
	return count_of(search, key).n;
}

/*
 * Make the value at a place of the tally the best one if it is better.  Returns false if it seems
 * better but is in the table of changes, so that its count in the tally does not apply.
 */
static bool
consider_place(Search *search, uint32_t place)
{
	Counted		counted = {.n = search->noted.counts[place]};

	if (counted.n == 0 || counted.n < search->best.n)
		return true;
	counted.key = table_key(&search->noted, place);
	if (!is_better(&counted, &search->best))
		return true;
	if (has_changed(search, &counted.key))
		return false;
	search->best = counted;
	return true;
}

/* Search the subtree of a node for the best value, ignoring values in the table of changes */
static void
find_best(Search *search, uint32_t node)
{
	uint32_t	leaves = table_leaves(&search->noted);

	if (consider_place(search, search->noted.tree[node]))
		return;
	if (node < leaves)
	{
		find_best(search, 2 * node);
		find_best(search, 2 * node + 1);
	}
	else
		for (uint32_t i = 0; i < TALLY_LEAF; i++)
			(void) consider_place(search, (node - leaves) * TALLY_LEAF + i);
}

/* Emit the values in a subtree that tie with the best one and are not in the table of changes */
static void
emit_ties(Search *search, uint32_t node)
{
	const Table *noted = &search->noted;
	uint32_t	leaves = table_leaves(noted);

	if (noted->counts[noted->tree[node]] < search->best.n)
		return;
	if (node < leaves)
	{
		emit_ties(search, 2 * node);
		emit_ties(search, 2 * node + 1);
		return;
	}
	for (uint32_t i = 0; i < TALLY_LEAF; i++)
	{
		uint32_t	place = (node - leaves) * TALLY_LEAF + i;
		Key			key;

		if (noted->counts[place] != search->best.n)
			continue;
		key = table_key(noted, place);
		if (!has_changed(search, &key))
			emit_key(search, &key);
	}
}

static void
emit_key(Search *search, const Key *key)
{
	RaValue		value = {.state = RA_VALUE_FINITE, .v.i = key->number};
	uint8_t		display = key->display == MIXED ? last_display(search, key->number) : key->display;

	if (search->head)
	{
		value.scale = search->head->scale;
		value.dscale = search->keys.dscales ? display : search->head->dscale;
	}
	else if (search->keys.kind == RA_MEASURE_FLOAT)
		value.v.f = display ? -0.0 : key_double(key->number);
	else if (search->keys.kind == RA_MEASURE_BYTES)
	{
		value.v.p = key->bytes;
		value.len = key->len;
	}
	emit_value(search, value);
}

/* Append a value to the result.  Its size is counted even if it does not fit. */
static void
emit_value(Search *search, RaValue value)
{
	search->bytes += align8(value.len);
	search->needed += sizeof(RaValue) + align8(value.len);
	if (search->needed > search->room)
		return;
	if (search->keys.kind == RA_MEASURE_BYTES)
		value.v.p = memcpy((char *) search->to + search->room - search->bytes, value.v.p,
						   value.len);
	search->to->values[search->to->n++] = value;
}

/* Return Key.display of the last value in the range that has this number */
static uint8_t
last_display(const Search *search, int64_t number)
{
	Key			key;

	for (uint32_t r = search->q; r-- > search->p;)
		if (ra_tally_key(&search->keys, r, &key) && key.number == number)
			return key.display;
	return 0;
}
