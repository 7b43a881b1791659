/*
 * window_same.c
 *	  Counting the occurrences of one value in a range.
 *
 * Each event stores the distance back to the previous event with the same value (Distances in
 * window_columns.h), so occurrences are counted by following this chain.  The counts of frequent
 * values are cached (window_tally.c).
 */
#include "core/window/window.h"
#include "core/window/window_slots.h"
#include "core/window/window_tally.h"

static bool tallied_count(const Window *w, const RaWindowSpec *spec, int m, int nth, uint32_t p,
						  uint32_t q, uint64_t hash, uint64_t *n);
static uint32_t count_slots(const Keys *keys, uint32_t p, uint32_t q, uint64_t hash);

uint64_t
ra_window_same(const RaWindow *window, const RaWindowSpec *spec, int m, uint32_t lo, uint32_t hi,
			   uint64_t hash, bool hash_next, uint64_t most)
{
	const Window *w = (const Window *) window;
	Distances	distances = hash_distances(w, spec, m);
	uint32_t	p = w->start + lo;
	uint32_t	q = w->start + hi;
	uint32_t	distance = 0;
	uint64_t	n = 0;

	/* the current event is usually stored already, and links to the previous occurrence */
	if (hash_next && q < window_end(w) && hashes_get(hash_values(w, spec, m), q) == hash)
		distance = distances_get(distances, q);
	if (distance == 0)
	{
		q = ra_window_find_hash(w, spec, m, p, q, hash);
		if (q == NOWHERE || most == 0)
			return 0;
		n = 1;
		distance = distances_get(distances, q);
	}
	for (; distance <= q - p && n < most; n++)
	{
		q -= distance;
		distance = distances_get(distances, q);
	}
	return n;
}

uint64_t
ra_window_count_same(const RaWindow *window, const RaWindowSpec *spec, int m, int nth, uint32_t lo,
					 uint32_t hi, uint64_t hash, bool hash_next)
{
	const Window *w = (const Window *) window;
	uint64_t	n;

	if (tallied_count(w, spec, m, nth, w->start + lo, w->start + hi, hash, &n))
		return n;
	return ra_window_same(window, spec, m, lo, hi, hash, hash_next, UINT64_MAX);
}

uint64_t
ra_window_note_same(RaWindow *window, const RaWindowSpec *spec, int m, int nth, uint32_t lo,
					uint32_t hi, uint64_t hash, bool hash_next)
{
	Window	   *w = (Window *) window;
	uint64_t	n;

	ra_tally_note(w, spec, m, nth, w->start + lo, w->start + hi);
	if (tallied_count(w, spec, m, nth, w->start + lo, w->start + hi, hash, &n))
		return n;
	n = ra_window_same(window, spec, m, lo, hi, hash, hash_next, UINT64_MAX);
	ra_tally_admit(w, spec, m, nth, hash, (uint32_t) n);
	return n;
}

/*
 * Count a hash in slots [p, q) using the tally.  Returns false if the tally lacks the hash, or covers a distant
 * range.
 */
static bool
tallied_count(const Window *w, const RaWindowSpec *spec, int m, int nth, uint32_t p, uint32_t q,
			  uint64_t hash, uint64_t *n)
{
	Key			key = key_of_number(NULL, (int64_t) hash);
	Table		table;
	const Tally *tally = ra_tally_near(w, spec, m, nth, p, q, &table);
	Keys		keys;

	if (tally == NULL)
		return false;
	*n = table.counts[ra_table_find(&table, &key)];

	/* do not use the tally if following the chain of occurrences takes no more steps */
	if (*n <= tally_distance(tally, p, q))
		return false;
	keys = ra_tally_keys(w, spec, m);
	*n += count_slots(&keys, p, tally->from, hash) + count_slots(&keys, tally->to, q, hash);
	*n -= count_slots(&keys, tally->from, p, hash) + count_slots(&keys, q, tally->to, hash);
	return true;
}

/* Count the events with this hash in slots [p, q); 0 if q <= p */
static uint32_t
count_slots(const Keys *keys, uint32_t p, uint32_t q, uint64_t hash)
{
	uint32_t	n = 0;

	for (; p < q; p++)
		n += hashes_get(keys->hashes, p) == hash && states_get(&keys->states, p) != RA_VALUE_NONE;
	return n;
}
