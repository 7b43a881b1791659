/*
 * window_marks.c
 *	  Quantile samples: selected values with exact ranks.
 *
 * See window_marks.h.
 */
#include <string.h>

#include "core/bucket/window_marks.h"

/* Sparse samples are chosen from at most SAMPLE values, at least SAMPLE_STEP events apart */
#define SAMPLE		256
#define SAMPLE_STEP 16

static void gather_value(Gathering *g, int64_t key, uint32_t count, uint8_t display);
static void add_sparse_marks(Marks *marks, KeyScan scan, Zone dense, Zone all);
static void recount_marks(Marks *marks, KeyScan scan);

/* Return the number of sparse samples on each side.  One less than this number is left free for late events. */
static inline uint32_t
sparse_marks(uint32_t room)
{
	return room / 16 + 1;
}

/* Return the index of the first sample that is >= key, or marks->n if there is none */
static inline uint32_t
find_mark(const Marks *marks, int64_t key)
{
	uint32_t	lo = 0;
	uint32_t	n = marks->n;

	while (n > 0)
	{
		uint32_t	half = n / 2;
		bool		smaller = marks->marks[lo + half].key < key;

		lo += smaller ? half + 1 : 0;
		n = smaller ? n - half - 1 : half;
	}
	return lo;
}

static inline bool
has_key(const Marks *marks, uint32_t i, int64_t key)
{
	return i < marks->n && marks->marks[i].key == key;
}

/* Return the number of values below sample i; for i = marks->n, the number of all values */
static inline uint64_t
values_before(const Marks *marks, uint32_t i)
{
	return i < marks->n ? marks->marks[i].below : marks->values;
}

/* Return the number of values in the gap just below sample i */
static inline uint64_t
gap_before(const Marks *marks, uint32_t i)
{
	return values_before(marks, i) -
		(i > 0 ? values_before(marks, i - 1) + marks->marks[i - 1].count : 0);
}

static inline Mark
mark_of(int64_t key, uint64_t below, uint64_t count, uint8_t display)
{
	return (Mark) {key, below & MARKS_VALUES, count & MARKS_VALUES, display};
}

static inline void
insert_mark(Marks *marks, uint32_t i, Mark mark)
{
	memmove(&marks->marks[i + 1], &marks->marks[i], (marks->n++ - i) * sizeof(Mark));
	marks->marks[i] = mark;
}

static inline void
drop_mark(Marks *marks, uint32_t i)
{
	memmove(&marks->marks[i], &marks->marks[i + 1], (--marks->n - i) * sizeof(Mark));
}

/*
 * Building
 */

void
ra_marks_make(Marks *marks, uint32_t room, KeyScan scan, int64_t aim)
{
	Gathering	g = ra_gather_begin(marks, room, room + 1 - 3 * sparse_marks(room), aim, ALL_KEYS);
	Zone		all = {INT64_MAX, INT64_MIN};
	Key			key;

	for (KeyScan each = scan; ra_keys_next(&each, &key);)
	{
		ra_gather_key(&g, &key);
		all.low = key.number < all.low ? key.number : all.low;
		all.high = key.number > all.high ? key.number : all.high;
	}
	ra_gather_end(&g);
	if (g.held == marks->values)
		return;
	add_sparse_marks(marks, scan, g.zone, all);
	recount_marks(marks, scan);
}

static void
add_key(Marks *marks, int64_t key)
{
	uint32_t	i = find_mark(marks, key);

	if (!has_key(marks, i, key))
		insert_mark(marks, i, mark_of(key, 0, 0, 0));
}

/* Add sparse samples: the extrema, half way from them to the dense zone, a quarter, and so on */
static void
add_sparse_marks(Marks *marks, KeyScan scan, Zone dense, Zone all)
{
	int64_t		sample[SAMPLE];
	uint32_t	n = 0;
	uint32_t	smaller = 0;
	uint32_t	larger = 0;
	Key			key;

	scan.step = (scan.end - scan.p) / SAMPLE + 1;
	scan.step = scan.step < SAMPLE_STEP ? SAMPLE_STEP : scan.step;
	while (ra_keys_next(&scan, &key))
	{
		uint32_t	i = n++;

		for (; i > 0 && sample[i - 1] > key.number; i--)
			sample[i] = sample[i - 1];
		sample[i] = key.number;
		smaller += key.number < dense.low;
		larger += key.number > dense.high;
	}
	add_key(marks, all.low);
	add_key(marks, all.high);
	for (uint32_t k = 1; k < sparse_marks(marks->room); k++)
	{
		if (smaller >> k > 0)
			add_key(marks, sample[smaller - (smaller >> k)]);
		if (larger >> k > 0)
			add_key(marks, sample[n - 1 - larger + (larger >> k)]);
	}
}

/* Recompute the counts and ranks of all samples.  The greatest value must be among the samples. */
static void
recount_marks(Marks *marks, KeyScan scan)
{
	uint32_t	gaps[MARKS_MOST] = {0};
	uint32_t	counts[MARKS_MOST] = {0};
	uint64_t	below = 0;
	Key			key;

	while (ra_keys_next(&scan, &key))
	{
		uint32_t	i = find_mark(marks, key.number);

		if (marks->marks[i].key != key.number)
			gaps[i]++;
		else
		{
			counts[i]++;
			marks->marks[i].display = key.display;
		}
	}
	for (uint32_t i = 0; i < marks->n; i++)
	{
		Mark	   *mark = &marks->marks[i];

		*mark = mark_of(mark->key, below + gaps[i], counts[i], (uint8_t) mark->display);
		below += gaps[i] + counts[i];
	}
}

/* Merge in the samples of later events.  A sample is kept only if its exact rank in the other set is known. */
void
ra_marks_join(Marks *marks, const Marks *later, int64_t aim)
{
	Mark		both[2 * MARKS_MOST];
	uint32_t	most = marks->room + 1 - sparse_marks(marks->room);
	uint32_t	n = 0;
	uint32_t	nearest = 0;
	uint32_t	from;

	for (uint32_t i = 0, j = 0; i < marks->n || j < later->n;)
	{
		int64_t		key = j == later->n ||
			(i < marks->n && marks->marks[i].key < later->marks[j].key)
			? marks->marks[i].key : later->marks[j].key;
		const Mark *a = has_key(marks, i, key) ? &marks->marks[i] : NULL;
		const Mark *b = has_key(later, j, key) ? &later->marks[j] : NULL;

		if ((a != NULL || gap_before(marks, i) == 0) && (b != NULL || gap_before(later, j) == 0))
		{
			both[n++] = mark_of(key, values_before(marks, i) + values_before(later, j),
								(a ? (uint64_t) a->count : 0) + (b ? (uint64_t) b->count : 0),
								(uint8_t) (b ? b->display : a ? a->display : 0));
			nearest += key < aim;
		}
		i += a != NULL;
		j += b != NULL;
	}
	marks->values += later->values;
	marks->n = n < most ? n : most;
	if (n == 0)
		return;

	/* if there are too many, keep those around the aim, and the extrema */
	from = nearest > marks->n / 2 ? nearest - marks->n / 2 : 0;
	from = from < n - marks->n ? from : n - marks->n;
	memcpy(marks->marks, both + from, marks->n * sizeof(Mark));
	marks->marks[0] = both[0];
	marks->marks[marks->n - 1] = both[n - 1];
}

/*
 * Adding and removing values
 */

bool
ra_marks_add(Marks *marks, const Key *key)
{
	uint32_t	i = find_mark(marks, key->number);

	if (marks->values >= MARKS_VALUES)
		return false;
	if (!has_key(marks, i, key->number) && gap_before(marks, i) == 0 && marks->n < marks->room)
		insert_mark(marks, i, mark_of(key->number, values_before(marks, i), 0, 0));
	if (has_key(marks, i, key->number))
	{
		marks->marks[i].count++;
		marks->marks[i++].display = key->display;
	}
	for (; i < marks->n; i++)
		marks->marks[i].below++;
	marks->values++;
	return true;
}

bool
ra_marks_remove(Marks *marks, const Key *key)
{
	uint32_t	i = find_mark(marks, key->number);

	if (!has_key(marks, i, key->number))
	{
		if (gap_before(marks, i) == 0)
			return false;
	}
	else if (marks->marks[i].count == 1)
		drop_mark(marks, i);
	else
		marks->marks[i++].count--;
	for (; i < marks->n; i++)
		marks->marks[i].below--;
	marks->values--;
	return true;
}

/*
 * Queries
 */

bool
ra_marks_zone(const Marks *marks, int64_t key, Zone *zone)
{
	uint32_t	lo = find_mark(marks, key);
	uint32_t	hi = lo + has_key(marks, lo, key);

	if (lo == hi && gap_before(marks, lo) > 0)
		return false;
	while (lo > 0 && gap_before(marks, lo) == 0 && marks->marks[lo - 1].key >= zone->low)
		lo--;
	if (gap_before(marks, lo) > 0)
		zone->low = marks->marks[lo].key;
	while (hi < marks->n && gap_before(marks, hi) == 0 && marks->marks[hi].key <= zone->high)
		hi++;
	if (gap_before(marks, hi) > 0)
		zone->high = marks->marks[hi - 1].key;
	return true;
}

const Mark *
ra_marks_at(const Marks *marks, uint64_t rank)
{
	uint32_t	lo = 0;
	uint32_t	hi = marks->n;

	while (lo < hi)
	{
		uint32_t	middle = (lo + hi) / 2;

		if (values_before(marks, middle) + marks->marks[middle].count <= rank)
			lo = middle + 1;
		else
			hi = middle;
	}
	return lo < marks->n && values_before(marks, lo) <= rank ? &marks->marks[lo] : NULL;
}

double
ra_marks_estimate(const Marks *marks, int64_t key)
{
	uint32_t	i = find_mark(marks, key);
	double		share = 0.5;		/* fraction of the gap that is above the key */

	if (has_key(marks, i, key))
		return (double) (values_before(marks, i) + marks->marks[i].count);
	if (i > 0 && i < marks->n)
		share = (double) ((uint64_t) marks->marks[i].key - (uint64_t) key) /
			(double) ((uint64_t) marks->marks[i].key - (uint64_t) marks->marks[i - 1].key);
	return (double) values_before(marks, i) - share * (double) gap_before(marks, i);
}

/*
 * Gathering
 */

Gathering
ra_gather_begin(Marks *marks, uint32_t room, uint32_t most, int64_t aim, Zone zone)
{
	marks->n = 0;
	marks->room = room;
	marks->values = 0;
	return (Gathering) {marks, most, aim, zone, 0, 0};
}

void
ra_gather_key(Gathering *g, const Key *key)
{
	g->marks->values++;
	gather_value(g, key->number, 1, key->display);
}

void
ra_gather_marks(Gathering *g, const Marks *marks)
{
	uint32_t	i = find_mark(marks, g->zone.low);

	g->marks->values += marks->values;
	g->below += values_before(marks, i);
	for (; i < marks->n && marks->marks[i].key <= g->zone.high; i++)
		gather_value(g, marks->marks[i].key, (uint32_t) marks->marks[i].count,
					 (uint8_t) marks->marks[i].display);
}

/* Count occurrences of a key, and sample the key if it lies in the zone */
static void
gather_value(Gathering *g, int64_t key, uint32_t count, uint8_t display)
{
	Marks	   *marks = g->marks;
	uint32_t	i;

	g->below += key < g->zone.low ? count : 0;
	if ((uint64_t) key - (uint64_t) g->zone.low > (uint64_t) g->zone.high - (uint64_t) g->zone.low)
		return;
	i = find_mark(marks, key);
	if (has_key(marks, i, key))
	{
		marks->marks[i] = mark_of(key, 0, (uint64_t) marks->marks[i].count + count, display);
		return;
	}
	insert_mark(marks, i, mark_of(key, 0, count, display));
	if (marks->n <= g->most)
		return;

	/* too many samples: drop one from the side of the aim that has more */
	if (marks->marks[marks->n / 2].key < g->aim)
	{
		g->below += marks->marks[0].count;
		g->zone.low = marks->marks[0].key + 1;
		drop_mark(marks, 0);
	}
	else
		g->zone.high = marks->marks[--marks->n].key - 1;
}

void
ra_gather_end(Gathering *g)
{
	for (uint32_t i = 0; i < g->marks->n; i++)
	{
		g->marks->marks[i].below = (g->below + g->held) & MARKS_VALUES;
		g->held += g->marks->marks[i].count;
	}
}
