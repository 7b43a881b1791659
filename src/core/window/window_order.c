/*
 * window_order.c
 *	  Percentiles over a range of a window.
 *
 * Sorting a large window for each event would take milliseconds.  But from one event to the next, a
 * percentile moves by only a position or two in sort order.  So a window caches the values near the
 * percentile, with their counts and the number of smaller values (see Near).  Adding or removing an
 * event changes one of these numbers.  The whole range is scanned again only when the percentile
 * leaves the cached values, typically after hundreds of events:
 *
 * 1. Find the values some hundred ranks below and above the percentile.  For each, build a
 *    histogram of 1024 equal parts between the minimum and the maximum, and repeat within the part
 *    that contains the rank.
 * 2. Collect the values between these two.
 *
 * Values are compared as 64-bit integers.  Doubles are mapped to integers with the same sort order,
 * NaN being greatest.  NaN and infinite decimals are counted separately.
 */
#include <math.h>
#include <string.h>

#include "core/window/window.h"
#include "core/window/window_slots.h"

#define PARTS 1024

/* The finite values of a measure */
typedef struct Column
{
	States		states;
	Sums		sums;
	const double *doubles;		/* the values of a FLOAT measure; else NULL */
} Column;

/* A range being read, with its cached values and counts */
typedef struct Range
{
	Column		column;
	Near	   *near;
	Near	   *own;			/* private space for rebuilding "near"; NULL to rebuild in place */
	uint32_t	p;
	uint32_t	q;
	uint64_t	nfinite;		/* number of finite values in the range */
	uint64_t	special[3];		/* numbers of NaN, +Inf and -Inf */
} Range;

/* A value converted to a window's scale: its floor, and whether a fraction remains */
typedef struct Single
{
	ra_int128	floor;
	bool		more;
} Single;

static Range range_of(const Window *w, const RaWindowSpec *spec, int m, uint32_t p, uint32_t q);
static bool near_slide(Near *near, const Column *column, uint32_t p, uint32_t q);
static void near_make(Near *near, const Range *range, uint64_t rank);
static int64_t near_get(Range *range, uint64_t rank);
static int64_t find_value(const Range *range, int64_t low, int64_t high, uint64_t rank);
static void value_at(const Window *w, const RaWindowSpec *spec, int m, Range *range,
					 const RaValue *self, uint64_t rank, bool display, RaValue *value);
static uint8_t display_of(const Window *w, const RaWindowSpec *spec, int m, const Range *range,
						  int64_t key);

/*
 * Values as integers
 */

static Column
column_of(const Window *w, const RaWindowSpec *spec, int m)
{
	Column		column = {group_states(w, spec, m), {NULL, NULL}, NULL};

	if (spec->measures[m].kind == RA_MEASURE_FLOAT)
		column.doubles = float_values(w, spec, m);
	else
		column.sums = int_sums(w, spec, m);
	return column;
}

static inline int64_t
column_key(const Column *column, uint32_t p)
{
	return column->doubles ? double_key(column->doubles[p]) : int_value(column->sums, p);
}

static inline bool
column_counts(const Column *column, uint32_t p)
{
	return (states_finite(&column->states, p / BLOCK) >> (p % BLOCK)) & 1;
}

/* Fetch the finite values of word k that lie in slots [p, q), and return their number */
static uint32_t
column_keys(const Column *column, uint32_t k, uint32_t p, uint32_t q, int64_t keys[BLOCK])
{
	uint64_t	members = word_range(k, p, q) & states_finite(&column->states, k);
	uint32_t	n = 0;

	if (members == ALL && column->sums.parts)
	{
		const SumPart *part = column->sums.parts + (size_t) k * (BLOCK / PART);

		for (; n < BLOCK; part++)
		{
			for (int i = 0; i < PART - 1; i++)
				keys[n++] = part->more[i + 1] - part->more[i];
			keys[n++] = part_last_value(part);
		}
	}
	else
		for (; members; members &= members - 1)
			keys[n++] = column_key(column, k * BLOCK + (uint32_t) __builtin_ctzll(members));
	return n;
}

/*
 * The cache of values near a percentile
 */

static inline uint32_t *
near_counts(Near *near)
{
	return (uint32_t *) (near->values + near->room);
}

static void
near_copy(Near *to, Near *from)
{
	uint32_t	room = to->room;

	memcpy(to, from, sizeof(Near) + from->n * sizeof(int64_t));
	to->room = room;
	memcpy(near_counts(to), near_counts(from), from->n * sizeof(uint32_t));
}

/* Return the number of distinct cached values that are smaller than key */
static uint32_t
near_find(const Near *near, int64_t key)
{
	uint32_t	lo = 0;
	uint32_t	hi = near->n;

	while (lo < hi)
	{
		uint32_t	middle = (lo + hi) / 2;

		if (near->values[middle] < key)
			lo = middle + 1;
		else
			hi = middle;
	}
	return lo;
}

static void
near_clear(Near *near)
{
	near->from = near->to = 0;
	near->below = near->held = near->n = 0;
	near->lowest = near->highest = true;
}

static void
near_drop(Near *near, uint32_t i)
{
	near->n--;
	near->held -= near_counts(near)[i];
	memmove(near->values + i, near->values + i + 1, (near->n - i) * sizeof(int64_t));
	memmove(near_counts(near) + i, near_counts(near) + i + 1, (near->n - i) * sizeof(uint32_t));
}

/* Add a value that belongs among the cached ones */
static void
near_gather(Near *near, int64_t key)
{
	uint32_t	i = near_find(near, key);

	if (i < near->n && near->values[i] == key)
	{
		near_counts(near)[i]++;
		near->held++;
		return;
	}
	if (near->n == near->room)
	{
		/* the cache is full: drop the value farthest from the last result, possibly the new one */
		if (near_find(near, near->middle) > near->room / 2)
		{
			near->lowest = false;
			near->below += i > 0 ? near_counts(near)[0] : 1;
			if (i == 0)
				return;
			near_drop(near, 0);
			i--;
		}
		else
		{
			near->highest = false;
			if (i == near->n)
				return;
			near_drop(near, near->n - 1);
		}
	}
	memmove(near->values + i + 1, near->values + i, (near->n - i) * sizeof(int64_t));
	memmove(near_counts(near) + i + 1, near_counts(near) + i, (near->n - i) * sizeof(uint32_t));
	near->values[i] = key;
	near_counts(near)[i] = 1;
	near->held++;
	near->n++;
}

/* Account for a value that enters the range */
static void
near_add(Near *near, int64_t key)
{
	if (!near->lowest && key < near->values[0])
		near->below++;
	else if (near->highest || key <= near->values[near->n - 1])
		near_gather(near, key);
}

/* Account for a value that leaves the range.  Returns false if the cache becomes invalid. */
static bool
near_remove(Near *near, int64_t key)
{
	uint32_t	i;

	if (!near->lowest && key < near->values[0])
	{
		near->below--;
		return true;
	}
	if (!near->highest && key > near->values[near->n - 1])
		return true;
	i = near_find(near, key);
	near->held--;
	if (--near_counts(near)[i] == 0)
		near_drop(near, i);
	return near->n > 0 || (near->lowest && near->highest);
}

/* Move the cache to slots [p, q).  Returns false if it must be rebuilt, or if that is cheaper. */
static bool
near_slide(Near *near, const Column *column, uint32_t p, uint32_t q)
{
	uint32_t	moved;

	if (near->to <= near->from || near->to <= p || near->from >= q)
		return false;
	moved = (near->from < p ? p - near->from : near->from - p) +
		(near->to < q ? q - near->to : near->to - q);
	if (moved > (q - p) / 8)
		return false;
	for (; near->to < q; near->to++)
		if (column_counts(column, near->to))
			near_add(near, column_key(column, near->to));
	while (near->from > p)
		if (column_counts(column, --near->from))
			near_add(near, column_key(column, near->from));
	for (; near->from < p; near->from++)
		if (column_counts(column, near->from) && !near_remove(near, column_key(column, near->from)))
			return false;
	while (near->to > q)
		if (column_counts(column, --near->to) && !near_remove(near, column_key(column, near->to)))
			return false;
	return true;
}

/* Is the value of this rank cached? */
static bool
near_covers(const Near *near, uint64_t rank)
{
	return rank >= near->below && rank - near->below < near->held;
}

/* Rebuild the cache around this rank among the finite values */
static void
near_make(Near *near, const Range *range, uint64_t rank)
{
	int64_t		keys[BLOCK];
	int64_t		low = INT64_MAX;
	int64_t		high = INT64_MIN;
	uint64_t	first = rank > near->room / 2 ? rank - near->room / 2 : 0;
	uint64_t	last = first + near->room - 1;
	uint32_t	n;

	near_clear(near);
	near->from = range->p;
	near->to = range->q;
	near->lowest = first == 0;
	near->highest = last >= range->nfinite - 1;
	if (!near->lowest || !near->highest)
	{
		for (uint32_t k = range->p / BLOCK; k * BLOCK < range->q; k++)
		{
			n = column_keys(&range->column, k, range->p, range->q, keys);
			for (uint32_t i = 0; i < n; i++)
			{
				low = keys[i] < low ? keys[i] : low;
				high = keys[i] > high ? keys[i] : high;
			}
		}
		if (!near->highest)
			high = find_value(range, low, high, last);
		if (!near->lowest)
			low = find_value(range, low, high, first);
	}
	else
	{
		low = INT64_MIN;
		high = INT64_MAX;
	}

	for (uint32_t k = range->p / BLOCK; k * BLOCK < range->q; k++)
	{
		n = column_keys(&range->column, k, range->p, range->q, keys);
		for (uint32_t i = 0; i < n; i++)
		{
			if (keys[i] < low)
				near->below++;
			else if (keys[i] <= high)
				near_gather(near, keys[i]);
		}
	}
}

/*
 * Return the value of this rank among the finite values.  The rank must be less than their number.
 */
static int64_t
near_get(Range *range, uint64_t rank)
{
	uint32_t	i = 0;

	if (!near_covers(range->near, rank))
	{
		if (range->own)
			range->near = range->own;
		near_make(range->near, range, rank);
	}
	for (rank -= range->near->below; rank >= near_counts(range->near)[i]; i++)
		rank -= near_counts(range->near)[i];
	return range->near->values[i];
}

/*
 * Like near_get(), but by scanning the column.  The result lies between low and high, and no value
 * may be below low.
 */
static int64_t
find_value(const Range *range, int64_t low, int64_t high, uint64_t rank)
{
	int64_t		keys[BLOCK];
	uint32_t	n;

	while (low < high)
	{
		uint32_t	counts[PARTS] = {0};
		uint64_t	width = (uint64_t) high - (uint64_t) low;
		uint64_t	part = 0;
		int			shift = 0;

		while (width >> shift >= PARTS)
			shift++;
		for (uint32_t k = range->p / BLOCK; k * BLOCK < range->q; k++)
		{
			n = column_keys(&range->column, k, range->p, range->q, keys);
			for (uint32_t i = 0; i < n; i++)
			{
				uint64_t	distance = (uint64_t) keys[i] - (uint64_t) low;

				if (distance <= width)
					counts[distance >> shift]++;
			}
		}
		for (; rank >= counts[part]; part++)
			rank -= counts[part];
		low = (int64_t) ((uint64_t) low + (part << shift));
		if ((uint64_t) high - (uint64_t) low >= UINT64_C(1) << shift)
			high = (int64_t) ((uint64_t) low + ((UINT64_C(1) << shift) - 1));
	}
	return low;
}

/*
 * Queries
 */

static Range
range_of(const Window *w, const RaWindowSpec *spec, int m, uint32_t p, uint32_t q)
{
	Range		range = {column_of(w, spec, m), NULL, NULL, p, q, q - p, {0, 0, 0}};

	if (!spec->measures[m].always)
		range.nfinite = bits_count(group_bits(w, m, 0), p, q);
	if (range.column.states.special[0].words)
		for (int k = 0; k < 3; k++)
		{
			range.special[k] = bits_count(range.column.states.special[k], p, q);
			range.nfinite -= range.special[k];
		}
	return range;
}

void
ra_window_ranks(uint64_t n, double fraction, bool continuous, uint64_t *first, uint64_t *second,
				double *between)
{
	double		place = continuous ? fraction * (double) (n - 1) : ceil(fraction * (double) n);

	if (continuous)
	{
		*first = (uint64_t) floor(place);
		*second = (uint64_t) ceil(place);
		*between = place - (double) *first;
		return;
	}
	*first = *second = place > 1.0 ? (uint64_t) place - 1 : 0;
	*between = 0.0;
}

void
ra_window_note_percentile(RaWindow *window, const RaWindowSpec *spec, int m, int nth, uint32_t lo,
						  uint32_t hi, double fraction)
{
	const Window *w = (const Window *) window;
	uint32_t	p = w->start + lo;
	uint32_t	q = w->start + hi;
	Near	   *near;
	Range		range;
	uint64_t	first;
	uint64_t	second;
	double		between;

	if (!remembers_near(&spec->measures[m], window->capacity))
		return;
	range = range_of(w, spec, m, p, q);
	if (range.nfinite == 0)
		return;

	/* cover one more rank on each side, since the current event may be smaller or larger */
	ra_window_ranks(range.nfinite, fraction, true, &first, &second, &between);
	first -= first > 0;
	second = second + 2 < range.nfinite ? second + 2 : range.nfinite - 1;
	near = near_values(w, spec, m, nth);
	if (!near_slide(near, &range.column, p, q) || !near_covers(near, first) ||
		!near_covers(near, second))
		near_make(near, &range, first);
	range.near = near;
	near->middle = near_get(&range, first);
}

void
ra_window_percentile(const RaWindow *window, const RaWindowSpec *spec, int m, int nth, uint32_t lo,
					 uint32_t hi, const RaValue *self, double fraction, bool continuous,
					 RaPercentile *result)
{
	const Window *w = (const Window *) window;
	Range		range = range_of(w, spec, m, w->start + lo, w->start + hi);
	uint64_t	space[NEAR_SIZE(NEAR_MOST) / sizeof(uint64_t)];
	uint64_t	first;
	uint64_t	second;

	if (self && self->state == RA_VALUE_NONE)
		self = NULL;
	result->n = range.nfinite + range.special[0] + range.special[1] + range.special[2] +
		(self != NULL);
	if (result->n == 0)
		return;

	range.near = range.own = (Near *) (void *) space;
	near_clear(range.own);
	range.own->room = near_room(window->capacity);
	range.own->middle = 0;
	if (remembers_near(&spec->measures[m], window->capacity))
	{
		Near	   *near = near_values(w, spec, m, nth);

		if (near->from == range.p && near->to == range.q)
			range.near = near;
		else if (near->to > near->from)
		{
			near_copy(range.own, near);
			if (!near_slide(range.own, &range.column, range.p, range.q))
				near_clear(range.own);
		}
	}
	ra_window_ranks(result->n, fraction, continuous, &first, &second, &result->between);
	value_at(w, spec, m, &range, self, first, !continuous, &result->value);
	if (second != first)
		value_at(w, spec, m, &range, self, second, false, &result->next);
}

/* Convert a value to a window's scale, for comparison */
static Single
single_of(const RaValue *value, bool is_double, int scale)
{
	Single		single = {value->v.i, false};
	int			from = value->scale;

	if (is_double)
	{
		single.floor = double_key(value->v.f);
		return single;
	}
	for (; from > scale; from--)
	{
		int			digit = (int) (single.floor % 10);

		single.floor = single.floor / 10 - (digit < 0);
		single.more |= digit != 0;
	}
	/* stop scaling once beyond 64 bits, where the value is already larger or smaller than all stored ones */
	for (; from < scale && single.floor <= INT64_MAX && single.floor >= INT64_MIN; from++)
		single.floor *= 10;
	return single;
}

/* Fetch the value of this rank among the range's values and self, in SQL's sort order */
static void
value_at(const Window *w, const RaWindowSpec *spec, int m, Range *range,
		 const RaValue *self, uint64_t rank, bool display, RaValue *value)
{
	bool		is_double = range->column.doubles != NULL;
	uint64_t	special[3];
	uint64_t	nfinite = range->nfinite;
	const RaValue *single = NULL;
	int64_t		key;

	memcpy(special, range->special, sizeof(special));
	if (self && self->state != RA_VALUE_FINITE)
		special[self->state - RA_VALUE_NAN]++;
	else if (self)
	{
		single = self;
		nfinite++;
	}

	memset(value, 0, sizeof(*value));
	if (rank < special[2] || rank - special[2] >= nfinite)
	{
		if (rank < special[2])
			value->state = RA_VALUE_NINF;
		else
			value->state = rank - special[2] - nfinite < special[1] ? RA_VALUE_PINF : RA_VALUE_NAN;
		return;
	}
	rank -= special[2];

	if (single)
	{
		int			scale = is_double ? 0 : int_head(w, spec, m)->scale;
		Single		mine = single_of(single, is_double, scale);

		/* self has this rank if it lies between the values of ranks rank - 1 and rank */
		if (rank > 0 && mine.floor < (key = near_get(range, rank - 1)))
			single = NULL;
		else if (rank < range->nfinite)
		{
			key = near_get(range, rank);
			if (mine.floor > key || (mine.floor == key && mine.more))
				single = NULL;
		}
		if (single)
		{
			*value = *single;
			return;
		}
	}
	else
		key = near_get(range, rank);

	value->state = RA_VALUE_FINITE;
	if (is_double)
	{
		value->v.f = key_double(key);
		return;
	}
	value->v.i = key;
	value->scale = int_head(w, spec, m)->scale;
	value->dscale = int_head(w, spec, m)->dscale;
	if (display && int_dscales(w, spec, m))
		value->dscale = display_of(w, spec, m, range, key);
}

/* Return the display scale of the last value in the range that equals key */
static uint8_t
display_of(const Window *w, const RaWindowSpec *spec, int m, const Range *range, int64_t key)
{
	for (uint32_t r = range->q; r-- > range->p;)
		if (int_value(range->column.sums, r) == key && column_counts(&range->column, r))
			return int_dscales(w, spec, m)[r];
	return 0;
}

/*
 * Maintaining the caches when the window changes
 */

void
ra_window_near_clear(Window *w, const RaWindowSpec *spec)
{
	for (int m = 0; m < spec->nmeasures; m++)
		for (int k = 0; k < spec->measures[m].ranked; k++)
			if (remembers_near(&spec->measures[m], w->head.capacity))
			{
				Near	   *near = near_values(w, spec, m, k);

				near_clear(near);
				near->room = near_room(w->head.capacity);
				near->middle = 0;
			}
}

/* Update the caches after an event was inserted at slot p, before other events */
void
ra_window_near_insert(Window *w, const RaWindowSpec *spec, uint32_t p)
{
	for (int m = 0; m < spec->nmeasures; m++)
	{
		Column		column;

		if (!remembers_near(&spec->measures[m], w->head.capacity))
			continue;
		column = column_of(w, spec, m);
		for (int k = 0; k < spec->measures[m].ranked; k++)
		{
			Near	   *near = near_values(w, spec, m, k);

			if (near->to <= p)
				continue;
			near->to++;
			if (near->from > p)
				near->from++;
			else if (column_counts(&column, p))
				near_add(near, column_key(&column, p));
		}
	}
}

/* Update the caches before the event in slot p is removed */
void
ra_window_near_delete(Window *w, const RaWindowSpec *spec, uint32_t p)
{
	for (int m = 0; m < spec->nmeasures; m++)
	{
		Column		column;

		if (!remembers_near(&spec->measures[m], w->head.capacity))
			continue;
		column = column_of(w, spec, m);
		for (int k = 0; k < spec->measures[m].ranked; k++)
		{
			Near	   *near = near_values(w, spec, m, k);

			if (near->to <= p)
				continue;
			if (near->from <= p && column_counts(&column, p) &&
				!near_remove(near, column_key(&column, p)))
				near_clear(near);
			else
			{
				near->to--;
				near->from -= near->from > p;
			}
		}
	}
}

/* Update the caches before the events preceding slot p are trimmed */
void
ra_window_near_trim(Window *w, const RaWindowSpec *spec, uint32_t p)
{
	for (int m = 0; m < spec->nmeasures; m++)
	{
		Column		column;

		if (!remembers_near(&spec->measures[m], w->head.capacity))
			continue;
		column = column_of(w, spec, m);
		for (int k = 0; k < spec->measures[m].ranked; k++)
		{
			Near	   *near = near_values(w, spec, m, k);

			if (near->from < p && !near_slide(near, &column, p, near->to))
				near_clear(near);
		}
	}
}

/* Update the caches when events move from slot "start" to slot 0 of the same or another window */
void
ra_window_near_move(Window *to, const Window *from, const RaWindowSpec *spec, uint32_t start)
{
	for (int m = 0; m < spec->nmeasures; m++)
	{
		const RaMeasureSpec *measure = &spec->measures[m];

		if (!remembers_near(measure, to->head.capacity) ||
			!remembers_near(measure, from->head.capacity))
			continue;
		for (int k = 0; k < measure->ranked; k++)
		{
			Near	   *near = near_values(to, spec, m, k);
			Near	   *old = near_values(from, spec, m, k);

			if (to != from && old->n <= near->room)
				near_copy(near, old);
			if (near->from < start || near->to <= near->from ||
				(measure->kind == RA_MEASURE_INT &&
				 int_head(to, spec, m)->scale != int_head(from, spec, m)->scale))
				near_clear(near);
			else
			{
				near->from -= start;
				near->to -= start;
			}
		}
	}
}
