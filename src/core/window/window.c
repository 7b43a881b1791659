/*
 * window.c
 *	  Adding events to a window, changing them, and removing them.
 *
 * See window.h for what a window is, window_columns.h for what its memory
 * looks like.
 *
 * Room.  Trimming merely advances the first slot; once the last slot is taken,
 * all columns are moved to slot 0 to win the room back.  To move n events for
 * the sake of a few slots would make every append O(n), so a window that has
 * less than a sixteenth to win reports FULL instead: ra_window_copy() to a
 * larger one compacts as well.  So does one whose sums would have to be long.
 *
 * Order.  An event is added in this order: find its place, and the event it
 * replaces; check everything that can refuse it; only then change the window.
 */
#include <math.h>
#include <string.h>

#include "core/bucket/window_past.h"
#include "core/window/window.h"
#include "core/window/window_bits.h"
#include "core/window/window_blocks.h"
#include "core/window/window_slots.h"
#include "core/window/window_tally.h"

static void window_restart(Window *w, const RaWindowSpec *spec);
static uint32_t place_among_equals(const Window *w, const RaWindowSpec *spec, uint32_t hi,
								   const RaEvent *event);
static void forget_hints(Window *w, const RaWindowSpec *spec, uint32_t p);
static RaWindowResult window_values_fit(const Window *w, const RaWindowSpec *spec,
										const RaEvent *event, int64_t replaced);
static bool window_holds(const Window *w, const RaWindowSpec *spec, uint32_t p,
						 const RaEvent *event);
static bool window_change(Window *w, const RaWindowSpec *spec, uint32_t p, const RaEvent *event);
static void int_change(Window *w, const RaWindowSpec *spec, int m, uint32_t p, const RaValue *value);
static void window_insert(Window *w, const RaWindowSpec *spec, uint32_t p, const RaEvent *event);
static void window_delete(Window *w, const RaWindowSpec *spec, uint32_t p);
static void window_shortened(Window *w, const RaWindowSpec *spec, uint32_t p);
static void special_insert(Window *w, const RaWindowSpec *spec, int m, int nth, uint32_t p,
						   uint8_t state);
static void int_insert(Window *w, const RaWindowSpec *spec, int m, uint32_t p,
					   const RaValue *value);
static void int_delete(Window *w, const RaWindowSpec *spec, int m, uint32_t p);
static void hash_insert(Window *w, const RaWindowSpec *spec, int m, uint32_t p,
						const RaValue *value);
static void hash_delete(Window *w, const RaWindowSpec *spec, int m, uint32_t p);
static void window_forget(Window *w, const RaWindowSpec *spec, uint32_t n, uint32_t p);

RaWindow *
ra_window_init(void *mem, const RaWindowSpec *spec, const RaWindowForm *form, uint32_t capacity,
			   uint32_t bytes_capacity, int64_t complete_from)
{
	Window	   *w = mem;

	memset(w, 0, sizeof(Window));
	w->head.size = (uint32_t) ra_window_layout(spec, form, capacity, bytes_capacity, w);
	w->head.capacity = capacity;
	w->head.bytes_capacity = bytes_capacity;
	w->head.complete_from = complete_from;
	if (hinted(capacity))
		memset(window_edges(w, spec), 0, NEDGES * sizeof(uint32_t));
	window_restart(w, spec);
	for (int m = 0; m < spec->nmeasures && form; m++)
		if (spec->measures[m].kind == RA_MEASURE_INT)
			int_head(w, spec, m)->scale = form->scale[m];
	return &w->head;
}

/*
 * Changing windows
 */

RaWindowResult
ra_window_add(RaWindow *window, const RaWindowSpec *spec, const RaEvent *event)
{
	Window	   *w = (Window *) window;
	uint32_t	i;
	int64_t		replaced = -1;
	RaWindowResult result;

	if (event->time <= window->complete_from)
		return RA_WINDOW_OLD;

	i = ra_window_bound(window, event->time);
	if (i > 0 && window_times(w)[w->start + i - 1] == event->time)
	{
		replaced = ra_window_find_key(w, i, event->key);
		if (spec->ordered)
			i = place_among_equals(w, spec, i, event);
	}

	result = window_values_fit(w, spec, event, replaced);
	if (result != RA_WINDOW_OK)
		return result;

	if (spec->earliest > 0 && replaced < 0 && window->count >= spec->earliest)
	{
		if (i == window->count)
			return RA_WINDOW_OK;
		window_delete(w, spec, window_end(w) - 1);
	}

	if (replaced >= 0)
	{
		/* The commonest replacement is the same event once more, the next one other values of it */
		if (replaced + 1 == i &&
			(window_holds(w, spec, w->start + i - 1, event) ||
			 window_change(w, spec, w->start + i - 1, event)))
			return RA_WINDOW_REPLACED;
	}
	else if (window_end(w) == window->capacity &&
			 (w->start == 0 || w->start < window->capacity / 16))
		return RA_WINDOW_FULL;
	if (ra_window_event_bytes(spec, event) > window->bytes_capacity - window->bytes_used)
		return RA_WINDOW_FULL;

	if (replaced >= 0)
	{
		window_delete(w, spec, w->start + (uint32_t) replaced);
		i -= replaced < i;
	}
	else if (window_end(w) == window->capacity)
	{
		if (w->head.past != 0)
			ra_past_uncount(&w->head, spec, 0);
		ra_window_move(w, w, spec, w->start);
	}
	window_insert(w, spec, w->start + i, event);
	return replaced >= 0 ? RA_WINDOW_REPLACED : RA_WINDOW_OK;
}

int
ra_window_compare_order(RaMeasureKind kind, const RaValue *a, const RaValue *b)
{
	int			order;

	if (kind == RA_MEASURE_WORD)
		return (a->v.h > b->v.h) - (a->v.h < b->v.h);
	order = memcmp(a->v.p, b->v.p, a->len < b->len ? a->len : b->len);
	return order != 0 ? order : (a->len > b->len) - (a->len < b->len);
}

uint32_t
ra_window_event_bytes(const RaWindowSpec *spec, const RaEvent *event)
{
	uint64_t	bytes = 0;

	for (int m = 0; m < spec->nmeasures; m++)
		if (spec->measures[m].kind == RA_MEASURE_BYTES && event->values[m].state != RA_VALUE_NONE)
			bytes += (uint64_t) length_size(event->values[m].len) + event->values[m].len;
	return bytes < UINT32_MAX ? (uint32_t) bytes : UINT32_MAX;
}

bool
ra_window_remove(RaWindow *window, const RaWindowSpec *spec, int64_t time, uint64_t key)
{
	Window	   *w = (Window *) window;
	int64_t		i = ra_window_find(window, time, key);

	if (i < 0)
		return false;
	window_delete(w, spec, w->start + (uint32_t) i);
	if (spec->earliest > 0 && window->count + 1 >= spec->earliest)
		window->complete_from = INT64_MAX;
	return true;
}

void
ra_window_cut(RaWindow *window, const RaWindowSpec *spec, uint32_t lo)
{
	Window	   *w = (Window *) window;
	uint32_t	p = w->start + lo;

	if (lo >= window->count)
		return;
	forget_hints(w, spec, p);
	ra_window_near_clear(w, spec);
	ra_tallies_keep(w, spec, w->start, p);
	window_forget(w, spec, window->count - lo, p);
	window->count = lo;
	window_shortened(w, spec, p);
}

RaEvent
ra_window_event(const RaWindow *window, const RaWindowSpec *spec, uint32_t i, RaValue *values)
{
	const Window *w = (const Window *) window;

	for (int m = 0; m < spec->nmeasures; m++)
		ra_window_fetch(w, spec, m, w->start + i, &values[m]);
	return (RaEvent) {ra_window_time(window, i), hashes_get(window_keys(w), w->start + i), values};
}

uint32_t
ra_window_trim(RaWindow *window, const RaWindowSpec *spec, int64_t horizon)
{
	Window	   *w = (Window *) window;
	uint32_t	n;

	if (horizon <= window->complete_from)
		return 0;
	/* what there is of the past is older still */
	if (window->past != 0)
		ra_past_forget(window);
	window->complete_from = horizon;
	n = ra_window_bound(window, horizon);
	if (n == 0)
		return 0;

	/* What goes at the front leaves all columns valid */
	if (n < window->count)
	{
		ra_window_near_trim(w, spec, w->start + n);
		ra_tallies_keep(w, spec, w->start + n, window_end(w));
		window_forget(w, spec, n, w->start);
	}
	w->start += n;
	window->count -= n;
	if (window->count == 0)
		window_restart(w, spec);
	return n;
}

/* Make a window without events ready for the first one */
static void
window_restart(Window *w, const RaWindowSpec *spec)
{
	w->start = 0;
	w->head.bytes_used = 0;
	w->head.bytes_live = 0;
	for (int m = 0; m < spec->nmeasures; m++)
	{
		for (int k = 0; k < group_nbits(&spec->measures[m]); k++)
		{
			Bits		bits = group_bits(w, m, k);

			bits.words[0] = 0;
			bits.ranks[0] = 0;
		}
		if (spec->measures[m].kind == RA_MEASURE_INT)
		{
			memset(int_head(w, spec, m), 0, sizeof(IntHead));
			sums_set(int_sums(w, spec, m), 0, 0);
			if (spec->measures[m].sumsq)
				store128(int_squares(w, spec, m), 0);
		}
	}
	forget_hints(w, spec, 0);
	ra_window_near_clear(w, spec);
	ra_tallies_clear(w, spec);
	for (int m = 0; m < spec->nmeasures; m++)
		if (spec->measures[m].kind == RA_MEASURE_FLOAT)
			ra_window_doubles_rebuild(w, spec, m, 0, true);
}

/*
 * Return the index of a new event in an ordered window, where the events of its time end before
 * index hi.  The last one is tried first, because the order is usually that of arrival.
 */
static uint32_t
place_among_equals(const Window *w, const RaWindowSpec *spec, uint32_t hi, const RaEvent *event)
{
	int			m = spec->nmeasures - 1;
	uint32_t	lo = 0;

	for (uint32_t i = hi - 1; lo < hi; i = lo + (hi - lo) / 2)
	{
		RaValue		held;

		ra_window_fetch(w, spec, m, w->start + i, &held);
		if (window_times(w)[w->start + i] == event->time &&
			ra_window_compare_order(spec->measures[m].kind, &held, &event->values[m]) > 0)
			hi = i;
		else
			lo = i + 1;
	}
	return hi;
}

/* Slots from p on are about to change, or to be used for something else */
static void
forget_hints(Window *w, const RaWindowSpec *spec, uint32_t p)
{
	if (w->head.past != 0)
		ra_past_uncount(&w->head, spec, p);
	if (!hinted(w->head.capacity))
		return;
	for (int m = 0; m < spec->nmeasures; m++)
	{
		if (spec->measures[m].kind == RA_MEASURE_INT && spec->measures[m].minmax)
		{
			/* a session that adds an event for a moment must not cost the next one a search */
			for (int k = 0; k < NEXTREMA; k++)
			{
				Extremum   *known = int_extrema(w, spec, m) + k;

				if (p == 0 || known->to > p)
					known->to = p > 0 && known->at < p ? p : 0;
			}
		}
		else if (spec->measures[m].kind == RA_MEASURE_HASH)
		{
			for (int k = 0; k < NDISTINCT; k++)
			{
				Distinct   *known = hash_distinct(w, spec, m) + k;

				if (p == 0 || (known->to > p && (known->from >= p || known->to - p > HINTED)))
					known->to = 0;
				while (known->to > p)
				{
					known->to--;
					known->n -= distances_get(hash_distances(w, spec, m), known->to) >
						known->to - known->from;
				}
			}
		}
	}
}

/*
 * Do integers stay exact if that event comes, for the one at index "replaced"
 * if that is not negative?  A measure without sums takes any value: single
 * values are exact even where their prefix sums wrap.  FULL: they would in
 * another form.
 */
static RaWindowResult
window_values_fit(const Window *w, const RaWindowSpec *spec, const RaEvent *event, int64_t replaced)
{
	RaWindowResult result = RA_WINDOW_OK;

	for (int m = 0; m < spec->nmeasures; m++)
	{
		const RaMeasureSpec *measure = &spec->measures[m];
		const RaValue *value = &event->values[m];
		const IntHead *head;
		int64_t		i = value->v.i;
		bool		fits = true;

		if (measure->kind != RA_MEASURE_INT || value->state != RA_VALUE_FINITE)
			continue;
		head = int_head(w, spec, m);
		if ((value->scale != head->scale || value->dscale != head->dscale) &&
			int_holds_finite(w, spec, m, window_end(w)))
		{
			fits = rescale(&i, value->scale, head->scale);
			if (value->dscale != head->dscale && !group_dscales(w, m))
				result = RA_WINDOW_FULL;
		}
		if (!is_short(i) && !group_long_sums(w, m))
			result = RA_WINDOW_FULL;
		if (fits && (measure->sum || measure->sumsq))
		{
			uint64_t	held = head->magnitude;

			if (replaced >= 0)
				held -= magnitude(int_value(int_sums(w, spec, m), w->start + (uint32_t) replaced));
			fits = held + magnitude(i) < MAX_SUM;
		}
		if (!fits)
		{
			RaWindowForm form = {0, 0, {0}};

			if (!measure->decimal || !ra_window_int_form(w, spec, m, value, &form))
				return RA_WINDOW_RANGE;
			result = RA_WINDOW_FULL;
		}
	}
	return result;
}

/* Are the values in slot p those of the event? */
static bool
window_holds(const Window *w, const RaWindowSpec *spec, uint32_t p, const RaEvent *event)
{
	for (int m = 0; m < spec->nmeasures; m++)
	{
		const RaValue *value = &event->values[m];
		RaValue		held;

		ra_window_fetch(w, spec, m, p, &held);
		if (held.state != value->state)
			return false;
		if (held.state == RA_VALUE_NONE)
			continue;
		switch ((RaMeasureKind) spec->measures[m].kind)
		{
			case RA_MEASURE_COUNT:
				break;
			case RA_MEASURE_INT:
				if (held.state == RA_VALUE_FINITE)
				{
					int64_t		i = value->v.i;

					if (!rescale(&i, value->scale, held.scale) || held.v.i != i ||
						held.dscale != value->dscale)
						return false;
				}
				break;
			case RA_MEASURE_FLOAT:	/* bit by bit, as NaN is not equal to itself */
			case RA_MEASURE_HASH:
			case RA_MEASURE_WORD:
				if (held.v.h != value->v.h)
					return false;
				break;
			case RA_MEASURE_BYTES:
				if (held.len != value->len ||
					(held.len > 0 && memcmp(held.v.p, value->v.p, held.len) != 0))
					return false;
				break;
		}
	}
	return true;
}

/*
 * Give the event in slot p other values, without moving any other event.  False: that takes more
 * than this, and nothing has changed.
 */
static bool
window_change(Window *w, const RaWindowSpec *spec, uint32_t p, const RaEvent *event)
{
	uint32_t	end = window_end(w);

	for (int m = 0; m < spec->nmeasures; m++)
	{
		const RaMeasureSpec *measure = &spec->measures[m];
		const RaValue *value = &event->values[m];
		RaValue		held;

		if (measure->kind == RA_MEASURE_COUNT || measure->kind == RA_MEASURE_FLOAT ||
			measure->kind == RA_MEASURE_WORD)
			continue;
		ra_window_fetch(w, spec, m, p, &held);
		if (measure->kind == RA_MEASURE_INT
			? held.state > RA_VALUE_FINITE || value->state > RA_VALUE_FINITE ||
			(measure->decimal && !int_holds_finite(w, spec, m, end))
			: held.state != value->state || (held.state != RA_VALUE_NONE && held.v.h != value->v.h))
			return false;
	}
	if (ra_past_has_values(&w->head))
		ra_past_uncount(&w->head, spec, p);
	ra_window_near_delete(w, spec, p);
	ra_tallies_delete(w, spec, p);
	for (int m = 0; m < spec->nmeasures; m++)
	{
		const RaMeasureSpec *measure = &spec->measures[m];
		const RaValue *value = &event->values[m];
		bool		counts = value->state != RA_VALUE_NONE;
		uint64_t   *words;

		if (measure->kind == RA_MEASURE_FLOAT)
			ra_window_doubles_forget(w, spec, m, 1, p);
		if (!measure->always)
			ra_bits_change(group_bits(w, m, 0), p, end, counts);
		if (measure->kind == RA_MEASURE_INT)
			int_change(w, spec, m, p, value);
		else if (measure->kind == RA_MEASURE_FLOAT || measure->kind == RA_MEASURE_WORD)
		{
			words = group_columns(w, spec, m);
			words[p] = 0;
			if (counts)
				memcpy(&words[p], &value->v, sizeof(uint64_t));
		}
		if (measure->kind == RA_MEASURE_FLOAT)
			ra_window_doubles_put(w, spec, m, p, value, false);
		if (has_blocks(measure))
			ra_block_rebuild(w, spec, m, p / BLOCK);
	}
	ra_window_near_insert(w, spec, p);
	ra_tallies_insert(w, spec, p);
	return true;
}

/* Make a gap of one entry in a column, or close it */

static inline void
column_open(void *column, size_t width, uint32_t p, uint32_t end)
{
	char	   *gap = (char *) column + p * width;

	if (p < end)				/* appending is the common case */
		memmove(gap + width, gap, (end - p) * width);
}

static inline void
column_close(void *column, size_t width, uint32_t p, uint32_t end)
{
	char	   *gap = (char *) column + p * width;

	memmove(gap, gap + width, (end - p - 1) * width);
}

/* Put the event into slot p; the caller has checked that there is room */
static void
window_insert(Window *w, const RaWindowSpec *spec, uint32_t p, const RaEvent *event)
{
	uint32_t	end = window_end(w);
	Hashes		keys = window_keys(w);

	if (p < end)
		forget_hints(w, spec, p);
	column_open(window_times(w), sizeof(int64_t), p, end);
	column_open(keys.middle, sizeof(uint32_t), p, end);
	column_open(keys.low, sizeof(uint16_t), p, end);
	window_times(w)[p] = event->time;
	hashes_set(keys, p, fold_key(event->key));
	w->head.count++;

	for (int m = 0; m < spec->nmeasures; m++)
	{
		const RaMeasureSpec *measure = &spec->measures[m];
		const RaValue *value = &event->values[m];
		bool		counts = value->state != RA_VALUE_NONE;
		int			nth = 0;
		uint64_t   *words;
		uint32_t   *places;

		/* the first decimal brings its scale */
		if (measure->decimal && value->state == RA_VALUE_FINITE &&
			!int_holds_finite(w, spec, m, end))
		{
			int_head(w, spec, m)->scale = value->scale;
			int_head(w, spec, m)->dscale = value->dscale;
		}
		if (!measure->always)
			bits_insert(group_bits(w, m, nth++), p, end, counts);

		switch ((RaMeasureKind) measure->kind)
		{
			case RA_MEASURE_COUNT:
				break;
			case RA_MEASURE_INT:
				if (measure->decimal)
					special_insert(w, spec, m, nth, p, value->state);
				int_insert(w, spec, m, p, value);
				break;
			case RA_MEASURE_FLOAT:
			case RA_MEASURE_WORD:
				words = group_columns(w, spec, m);
				column_open(words, sizeof(uint64_t), p, end);
				words[p] = 0;
				if (counts)
					memcpy(&words[p], &value->v, sizeof(uint64_t));
				break;
			case RA_MEASURE_HASH:
				hash_insert(w, spec, m, p, value);
				break;
			case RA_MEASURE_BYTES:
				places = group_columns(w, spec, m);
				column_open(places, sizeof(uint32_t), p, end);
				places[p] = counts ? bytes_append(w, value->v.p, value->len) : 0;
				break;
		}
		if (has_blocks(measure))
			blocks_insert(w, spec, m, p, value);
		if (measure->kind == RA_MEASURE_FLOAT)
			ra_window_doubles_put(w, spec, m, p, value, true);
	}
	if (p < end)
	{
		ra_window_near_insert(w, spec, p);
		ra_tallies_insert(w, spec, p);
	}
}

/* Delete the event in slot p */
static void
window_delete(Window *w, const RaWindowSpec *spec, uint32_t p)
{
	uint32_t	end = window_end(w);
	Hashes		keys = window_keys(w);

	forget_hints(w, spec, p);
	ra_window_near_delete(w, spec, p);
	ra_tallies_delete(w, spec, p);
	window_forget(w, spec, 1, p);
	column_close(window_times(w), sizeof(int64_t), p, end);
	column_close(keys.middle, sizeof(uint32_t), p, end);
	column_close(keys.low, sizeof(uint16_t), p, end);

	for (int m = 0; m < spec->nmeasures; m++)
	{
		const RaMeasureSpec *measure = &spec->measures[m];

		switch ((RaMeasureKind) measure->kind)
		{
			case RA_MEASURE_COUNT:
				break;
			case RA_MEASURE_INT:
				int_delete(w, spec, m, p);
				break;
			case RA_MEASURE_FLOAT:
			case RA_MEASURE_WORD:
				column_close(group_columns(w, spec, m), sizeof(uint64_t), p, end);
				break;
			case RA_MEASURE_HASH:
				hash_delete(w, spec, m, p);
				break;
			case RA_MEASURE_BYTES:
				column_close(group_columns(w, spec, m), sizeof(uint32_t), p, end);
				break;
		}
		for (int k = 0; k < group_nbits_kept(w, spec, m); k++)
			ra_bits_delete(group_bits(w, m, k), p, end);
	}

	w->head.count--;
	window_shortened(w, spec, p);
}

/* Events from slot p on have gone, or moved up: make anew what is kept for blocks */
static void
window_shortened(Window *w, const RaWindowSpec *spec, uint32_t p)
{
	if (w->head.count == 0)
	{
		window_restart(w, spec);
		return;
	}
	for (int m = 0; m < spec->nmeasures; m++)
		if (has_blocks(&spec->measures[m]))
			ra_blocks_rebuild(w, spec, m, p);
	for (int m = 0; m < spec->nmeasures; m++)
		if (spec->measures[m].kind == RA_MEASURE_FLOAT)
			ra_window_doubles_rebuild(w, spec, m, p, false);
}

/* Take the n events from slot p on out of the totals of what is held */
static void
window_forget(Window *w, const RaWindowSpec *spec, uint32_t n, uint32_t p)
{
	for (int m = 0; m < spec->nmeasures; m++)
	{
		const RaMeasureSpec *measure = &spec->measures[m];

		if (measure->kind == RA_MEASURE_INT)
		{
			Sums		sums = int_sums(w, spec, m);
			IntHead    *head = int_head(w, spec, m);

			for (uint32_t q = p; q < p + n; q++)
				head->magnitude -= magnitude(int_value(sums, q));
			if (head->nspecial > 0)
			{
				States		states = group_states(w, spec, m);

				for (int k = 0; k < 3; k++)
					head->nspecial -= bits_count(states.special[k], p, p + n);
			}
		}
		else if (measure->kind == RA_MEASURE_FLOAT)
			ra_window_doubles_forget(w, spec, m, n, p);
		else if (measure->kind == RA_MEASURE_BYTES)
		{
			States		states = group_states(w, spec, m);
			const uint32_t *places = group_columns(w, spec, m);

			for (uint32_t q = p; q < p + n; q++)
			{
				const uint8_t *value = byte_area(w) + places[q];
				uint32_t	len;

				if (states_get(&states, q) == RA_VALUE_NONE)
					continue;
				len = read_length(&value);
				w->head.bytes_live -= length_size(len) + len;
			}
		}
	}
}

/*
 * The columns of a measure: each of these functions runs while count includes
 * the event inserted, or still the one deleted.
 */

/* Which slots have NaN or infinity is kept only while any has; that is seldom */
static void
special_insert(Window *w, const RaWindowSpec *spec, int m, int nth, uint32_t p, uint8_t state)
{
	IntHead    *head = int_head(w, spec, m);
	uint32_t	end = window_end(w) - 1;
	bool		special = state >= RA_VALUE_NAN;

	if (head->nspecial == 0 && !special)
		return;
	for (int k = 0; k < 3; k++)
	{
		Bits		bits = group_bits(w, m, nth + k);

		if (head->nspecial == 0)
		{
			memset(bits.words, 0, (end / BLOCK + 1) * sizeof(uint64_t));
			memset(bits.ranks, 0, (end / BLOCK + 1) * sizeof(uint32_t));
		}
		bits_insert(bits, p, end, state == RA_VALUE_NAN + k);
	}
	head->nspecial += special;
}

static void
int_insert(Window *w, const RaWindowSpec *spec, int m, uint32_t p, const RaValue *value)
{
	uint32_t	end = window_end(w);
	Sums		sums = int_sums(w, spec, m);
	uint8_t    *dscales = int_dscales(w, spec, m);
	IntHead    *head = int_head(w, spec, m);
	int64_t		i = value->state == RA_VALUE_FINITE ? value->v.i : 0;

	(void) rescale(&i, value->scale, head->scale);
	head->magnitude += magnitude(i);
	if (dscales)
	{
		column_open(dscales, sizeof(uint8_t), p, end - 1);
		dscales[p] = value->state == RA_VALUE_FINITE ? value->dscale : 0;
		head->dscale = dscales[p] > head->dscale ? dscales[p] : head->dscale;
	}
	if (p + 1 == end)			/* the common case */
		sums_set(sums, end, sums_get(sums, p) + (uint64_t) i);
	else
		ra_window_sums_insert(sums, p, end, i);
	if (has_squares(w, &spec->measures[m]))
	{
		uint64_t   *squares = int_squares(w, spec, m);

		column_open(squares, 2 * sizeof(uint64_t), p + 1, end);
		store128(squares + 2 * (size_t) (p + 1), load128(squares + 2 * (size_t) p));
		for (uint32_t q = p + 1; q <= end; q++)
			store128(squares + 2 * (size_t) q, load128(squares + 2 * (size_t) q) + square(i));
	}
}

/* The value in slot p becomes another one; neither is special */
static void
int_change(Window *w, const RaWindowSpec *spec, int m, uint32_t p, const RaValue *value)
{
	uint32_t	end = window_end(w);
	Sums		sums = int_sums(w, spec, m);
	uint8_t    *dscales = int_dscales(w, spec, m);
	IntHead    *head = int_head(w, spec, m);
	int64_t		before = int_value(sums, p);
	int64_t		i = value->state == RA_VALUE_FINITE ? value->v.i : 0;

	(void) rescale(&i, value->scale, head->scale);
	if (dscales)
	{
		dscales[p] = value->state == RA_VALUE_FINITE ? value->dscale : 0;
		head->dscale = dscales[p] > head->dscale ? dscales[p] : head->dscale;
	}
	for (int k = 0; k < NEXTREMA && spec->measures[m].minmax && hinted(w->head.capacity); k++)
		if (int_extrema(w, spec, m)[k].to > p)
			int_extrema(w, spec, m)[k].to = 0;
	if (i == before)
		return;
	head->magnitude += magnitude(i) - magnitude(before);
	ra_window_sums_change(sums, p, end, (int64_t) ((uint64_t) i - (uint64_t) before));
	if (has_squares(w, &spec->measures[m]))
	{
		uint64_t   *squares = int_squares(w, spec, m);
		ra_uint128	more = square(i) - square(before);

		for (uint32_t q = p + 1; q <= end; q++)
			store128(squares + 2 * (size_t) q, load128(squares + 2 * (size_t) q) + more);
	}
}

static void
int_delete(Window *w, const RaWindowSpec *spec, int m, uint32_t p)
{
	uint32_t	end = window_end(w);
	Sums		sums = int_sums(w, spec, m);
	uint8_t    *dscales = int_dscales(w, spec, m);
	int64_t		i = int_value(sums, p);

	if (dscales)
		column_close(dscales, sizeof(uint8_t), p, end);
	ra_window_sums_delete(sums, p, end);
	if (has_squares(w, &spec->measures[m]))
	{
		uint64_t   *squares = int_squares(w, spec, m);

		column_close(squares, 2 * sizeof(uint64_t), p + 1, end + 1);
		for (uint32_t q = p + 1; q < end; q++)
			store128(squares + 2 * (size_t) q, load128(squares + 2 * (size_t) q) - square(i));
	}
}

static void
hash_insert(Window *w, const RaWindowSpec *spec, int m, uint32_t p, const RaValue *value)
{
	Hashes		hashes = hash_values(w, spec, m);
	Distances	distances = hash_distances(w, spec, m);
	uint32_t	end = window_end(w);
	uint32_t	distance = 0;
	bool		counts = value->state != RA_VALUE_NONE;
	uint64_t	hash = counts ? value->v.h : 0;
	int64_t		value_time = window_times(w)[p];

	if (counts)
	{
		uint32_t	first = w->start;
		uint32_t	previous;

		/* further back than any range reaches is as good as nowhere */
		if (spec->measures[m].span > 0 && value_time > INT64_MIN + spec->measures[m].span)
			first += ra_window_begin(&w->head, spec, spec->measures[m].begin,
									 value_time - spec->measures[m].span - 1);
		previous = ra_window_find_hash(w, spec, m, first, p, hash);

		distance = previous == NOWHERE ? UINT32_MAX : p - previous;
	}
	column_open(hashes.low, sizeof(uint16_t), p, end - 1);
	column_open(hashes.middle, sizeof(uint32_t), p, end - 1);
	column_open(hashes.high, sizeof(uint16_t), p, end - 1);
	if (distances.narrow)
		column_open(distances.narrow, sizeof(uint16_t), p, end - 1);
	else
		column_open(distances.wide, sizeof(uint32_t), p, end - 1);
	hashes_set(hashes, p, hash);
	distances_set(distances, p, distance);

	/*
	 * What leads across the new event leads one further, except that the next
	 * event with the same hash now leads to it.
	 */
	for (uint32_t q = p + 1; q < end; q++)
	{
		distance = distances_get(distances, q);
		if (distance == 0)
			continue;
		if (counts && hashes_get(hashes, q) == hash)
		{
			distances_set(distances, q, q - p);
			counts = false;
		}
		else if (distance >= q - p && distance != UINT32_MAX)
			distances_set(distances, q, distance + 1);
	}
}

static void
hash_delete(Window *w, const RaWindowSpec *spec, int m, uint32_t p)
{
	Hashes		hashes = hash_values(w, spec, m);
	Distances	distances = hash_distances(w, spec, m);
	uint32_t	end = window_end(w);
	uint32_t	deleted = distances_get(distances, p);

	/* What led to the event leads where it led; what led across, one less */
	for (uint32_t q = p + 1; q < end; q++)
	{
		uint32_t	distance = distances_get(distances, q);

		if (distance == 0 || distance == UINT32_MAX)
			continue;
		if (distance > q - p)
			distances_set(distances, q, distance - 1);
		else if (distance == q - p)
			distances_set(distances, q, deleted == UINT32_MAX ? deleted : distance + deleted - 1);
	}
	column_close(hashes.low, sizeof(uint16_t), p, end);
	column_close(hashes.middle, sizeof(uint32_t), p, end);
	column_close(hashes.high, sizeof(uint16_t), p, end);
	if (distances.narrow)
		column_close(distances.narrow, sizeof(uint16_t), p, end);
	else
		column_close(distances.wide, sizeof(uint32_t), p, end);
}
