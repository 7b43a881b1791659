/*
 * window_prefetch.c
 *	  Prefetching the parts of a window that are about to be accessed.
 *
 * A CPU can wait for only one or two dozen cache lines at a time, so only the lines that are likely
 * to be needed are prefetched.
 */
#include "core/window/window.h"
#include "core/window/window_slots.h"

#define CACHE_LINE 64

/* Windows up to this size (bytes) are fetched whole */
#define FETCH_WHOLE 1536

/* Cache lines to prefetch where a column scan starts; the hardware prefetcher does the rest */
#define NLINES 4

/* Number of recent events searched for an earlier occurrence of a value to prefetch */
#define FETCH_BACK 1024

_Static_assert(NEDGES - 1 <= 8, "RaWindowReads has a bit for each");

/*
 * GCC takes a function that only prefetches for one without any effect, and drops the calls that it
 * has not inlined yet.  The empty statement counts as an effect.
 */
static inline void
fetch(const void *p)
{
	__builtin_prefetch(p);
	__asm__ __volatile__("");
}

/* Prefetch n cache lines starting at p, forwards (step 1) or backwards (-1) */
static inline void
fetch_lines(const void *p, int n, int step)
{
	for (int k = 0; k < n; k++)
		fetch((const char *) p + (ptrdiff_t) k * step * CACHE_LINE);
}

static inline void
fetch_sum(Sums sums, uint32_t p)
{
	if (sums.full)
		fetch(sums.full + p);
	else
	{
		const SumPart *part = sums.parts + p / PART;

		fetch(&part->more[p % PART]);
		if (((uintptr_t) &part->more[p % PART] ^ (uintptr_t) part) >= CACHE_LINE)
			fetch(part);
	}
}

/* Prefetch the whole window.  Returns false, doing nothing, if it is too large. */
static inline bool
fetch_whole(const Window *w)
{
	uint32_t	size = w->head.size;

	for (uint32_t offset = 0; offset < size && size <= FETCH_WHOLE; offset += CACHE_LINE)
		fetch(at(w, offset));
	return size <= FETCH_WHOLE;
}

static inline void
fetch_key(const Window *w, uint32_t p)
{
	Hashes		keys = window_keys(w);

	fetch(keys.low + p);
	fetch(keys.middle + p);
}

/* Prefetch the bitmap word of slot p, and the number of set bits before it */
static inline void
fetch_count(const Window *w, const RaWindowSpec *spec, int m, uint32_t p)
{
	if (!spec->measures[m].always)
	{
		Bits		counts = group_bits(w, m, 0);

		fetch(counts.words + p / BLOCK);
		fetch(counts.ranks + p / BLOCK);
	}
}

static inline void
fetch_distances(Distances distances, uint32_t p, uint32_t n)
{
	size_t		size = distances.narrow ? sizeof(uint16_t) : sizeof(uint32_t);
	size_t		lines = n * size / CACHE_LINE + 1;

	fetch_lines(distances.narrow ? (void *) (distances.narrow + p) : (void *) (distances.wide + p),
				lines < NLINES ? (int) lines : NLINES, 1);
}

/* Prefetch a measure's value in slot p */
static inline void
fetch_value(const Window *w, const RaWindowSpec *spec, int m, uint32_t p)
{
	Hashes		hashes;

	switch ((RaMeasureKind) spec->measures[m].kind)
	{
		case RA_MEASURE_COUNT:
			break;
		case RA_MEASURE_INT:
			fetch_sum(int_sums(w, spec, m), p);
			break;
		case RA_MEASURE_HASH:
			hashes = hash_values(w, spec, m);
			fetch(hashes.low + p);
			fetch(hashes.middle + p);
			fetch(hashes.high + p);
			fetch_distances(hash_distances(w, spec, m), p, 1);
			break;
		case RA_MEASURE_FLOAT:
		case RA_MEASURE_WORD:
			fetch((uint64_t *) group_columns(w, spec, m) + p);
			break;
		case RA_MEASURE_BYTES:
			fetch((uint32_t *) group_columns(w, spec, m) + p);
			break;
	}
}

void
ra_window_prefetch_end(const RaWindow *window, const RaWindowSpec *spec)
{
	const Window *w = (const Window *) window;
	uint32_t	end = window_end(w);

	if (fetch_whole(w))
		return;
	fetch(window_times(w) + w->start);
	fetch(window_times(w) + end);
	fetch_key(w, end);
	for (int m = 0; m < spec->nmeasures; m++)
	{
		const RaMeasureSpec *measure = &spec->measures[m];

		fetch_count(w, spec, m, end);
		fetch_value(w, spec, m, end);
		if (measure->kind == RA_MEASURE_INT)
			fetch(int_head(w, spec, m));
		if (measure->kind == RA_MEASURE_INT && measure->minmax)
			fetch(int_blocks(w, spec, m) + end / BLOCK);

		/* the backward search for an equal value, and the time at which that search stops */
		if (measure->kind == RA_MEASURE_HASH && measure->span > 0 && hinted(window->capacity))
		{
			fetch(window_times(w) + window_edges(w, spec)[edge_number(measure->begin)]);
			fetch_lines(hash_values(w, spec, m).low + end, NLINES, -1);
		}
	}
}

void
ra_window_reads(RaWindowReads *reads, int m, int nth, int want)
{
	reads->begins[m] |= (uint8_t) (1 << edge_number(nth));
	reads->all |= reads->begins[m];
	if (want & (RA_WANT_MIN | RA_WANT_MAX))
		reads->extrema |= UINT64_C(1) << m;
}

/* Return the slot at which the range of the lowest bit in "begins" began last time */
static inline uint32_t
begin_of(const Window *w, const RaWindowSpec *spec, unsigned begins)
{
	uint32_t	edge = hinted(w->head.capacity) ? window_edges(w, spec)[__builtin_ctz(begins)] : 0;

	return edge > w->start ? edge : w->start;
}

void
ra_window_prefetch_ranges(const RaWindow *window, const RaWindowSpec *spec,
						  const RaWindowReads *reads, bool held)
{
	const Window *w = (const Window *) window;
	uint32_t	here = window_end(w);

	if (fetch_whole(w))
		return;
	if (held && hinted(window->capacity) && window_edges(w, spec)[NEDGES - 1] > 0)
		here = window_edges(w, spec)[NEDGES - 1];
	fetch(window_times(w) + here);
	if (held)
		fetch_key(w, here);
	else if (here > 0)
		fetch(window_times(w) + here - 1);
	for (unsigned all = reads->all; all != 0; all &= all - 1)
		fetch(window_times(w) + begin_of(w, spec, all));

	for (int m = 0; m < spec->nmeasures; m++)
	{
		RaMeasureKind kind = (RaMeasureKind) spec->measures[m].kind;
		unsigned	begins = reads->begins[m];

		if (begins == 0)
			continue;
		fetch_value(w, spec, m, here);
		if (kind != RA_MEASURE_HASH)
			fetch_count(w, spec, m, here);
		if (kind == RA_MEASURE_INT || kind == RA_MEASURE_HASH)
			fetch(group_columns(w, spec, m));
		if (kind == RA_MEASURE_INT && (reads->extrema >> m & 1))
			fetch((char *) int_head(w, spec, m) + CACHE_LINE);
		for (; begins != 0; begins &= begins - 1)
		{
			uint32_t	begin = begin_of(w, spec, begins);

			if (kind == RA_MEASURE_HASH)
				fetch_distances(hash_distances(w, spec, m), begin, here - begin);
			else
				fetch_count(w, spec, m, begin);
			if (kind == RA_MEASURE_INT)
				fetch_sum(int_sums(w, spec, m), begin);
		}
	}
}

void
ra_window_prefetch_values(const RaWindow *window, const RaWindowSpec *spec, const RaValue *values)
{
	const Window *w = (const Window *) window;
	uint32_t	end = window_end(w);
	uint32_t	n = window->count < FETCH_BACK ? window->count : FETCH_BACK;

	if (window->size <= FETCH_WHOLE)
		return;
	for (int m = 0; m < spec->nmeasures; m++)
	{
		Hashes		hashes;
		uint32_t	r;

		if (spec->measures[m].kind != RA_MEASURE_HASH || values[m].state == RA_VALUE_NONE)
			continue;
		hashes = hash_values(w, spec, m);
		r = ra_window_find_low(hashes, end - n, end, (uint16_t) values[m].v.h);
		if (r != NOWHERE)
		{
			fetch(hashes.middle + r);
			fetch(hashes.high + r);
		}
	}
}
