/*
 * window_seen.c
 *	  Which buckets of a history contain a value; used for count(DISTINCT x) and is_new(x).
 *
 * See window_seen.h.  The hash table uses open addressing.  A value that is no longer in any bucket
 * keeps its hash slot until the table is rehashed.  The bitmaps follow the hash slots.  In
 * identifiers, "span" is a bucket of the history and "bucket" is a hash slot.
 */
#include <string.h>

#include "core/bucket/window_seen.h"

/*
 * Value.where consists of the USED flag and one of two encodings:
 *
 * - Up to RA_SEEN_FEW "places".  A place has a bucket number + 1, and the number of events in that
 *   bucket that have the value, or 0 if that is unknown.
 * - The MAPPED flag, the number of the value's bitmap, and the buckets [from, to) among which the
 *   value is unsure.
 */
#define USED		(UINT64_C(1) << 63)
#define MAPPED		(UINT64_C(1) << 62)
#define SPAN_BITS	12
#define SPAN_MASK	((UINT32_C(1) << SPAN_BITS) - 1)
#define PLACE_BITS	15
#define PLACE_MASK	((UINT64_C(1) << PLACE_BITS) - 1)
#define MOST_EVENTS	7

typedef struct Value
{
	uint64_t	hash;
	uint64_t	where;			/* 0 for an empty hash slot */
} Value;

/* A run of buckets that remain consecutive after renumbering */
typedef struct Run
{
	uint16_t	from;
	uint16_t	to;
	uint16_t	n;
} Run;

typedef struct Renumbering
{
	const uint16_t *to;
	uint32_t	nruns;
	Run			runs[RA_SEEN_SPANS];
} Renumbering;

typedef struct Layout
{
	uint32_t	buckets;
	uint32_t	words;
	uint32_t	maps;
	size_t		size;
	bool		kept;			/* true if values keep their hash slots, even removed ones */
} Layout;

static inline Value *
buckets_of(const RaSeen *seen)
{
	return (Value *) (uintptr_t) (seen + 1);
}

static inline uint64_t *
map_of(const RaSeen *seen, uint32_t map)
{
	return (uint64_t *) (buckets_of(seen) + seen->buckets) + (size_t) map * seen->words;
}

/* Return the bucket number + 1 of place k, or 0 if the place is empty */
static inline uint32_t
span_in(uint64_t where, int k)
{
	return (uint32_t) (where >> (k * PLACE_BITS)) & SPAN_MASK;
}

static inline uint32_t
events_in(uint64_t where, int k)
{
	return (uint32_t) (where >> (k * PLACE_BITS + SPAN_BITS)) & MOST_EVENTS;
}

static inline uint64_t
put_place(uint64_t where, int k, uint32_t span, uint32_t events)
{
	uint64_t	place = span | (events <= MOST_EVENTS ? events : 0) << SPAN_BITS;

	return (where & ~(PLACE_MASK << (k * PLACE_BITS))) | place << (k * PLACE_BITS);
}

/* Return the place for this bucket, or else an empty place, or else -1 */
static inline int
place_for(uint64_t where, uint32_t span)
{
	int			empty = -1;

	for (int k = 0; k < RA_SEEN_FEW; k++)
	{
		if (span_in(where, k) == span + 1)
			return k;
		if (span_in(where, k) == 0)
			empty = k;
	}
	return empty;
}

/* Add events to place k, which is empty or belongs to this bucket */
static inline uint64_t
add_events(uint64_t where, int k, uint32_t span, uint32_t events)
{
	if (span_in(where, k) != 0)
		events = events > 0 && events_in(where, k) > 0 ? events + events_in(where, k) : 0;
	return put_place(where, k, span + 1, events);
}

static inline uint32_t
unsure_from(uint64_t where)
{
	return (uint32_t) (where >> 32) & SPAN_MASK;
}

static inline uint32_t
unsure_to(uint64_t where)
{
	return (uint32_t) (where >> (32 + SPAN_BITS)) & SPAN_MASK;
}

static inline uint64_t
mapped(uint32_t map, uint32_t from, uint32_t to)
{
	if (from >= to)
		return USED | MAPPED | map;
	return USED | MAPPED | map | (uint64_t) from << 32 | (uint64_t) to << (32 + SPAN_BITS);
}

static inline void
set_bit(uint64_t *map, uint32_t span)
{
	map[span / 64] |= UINT64_C(1) << (span % 64);
}

static inline void
clear_bit(uint64_t *map, uint32_t span)
{
	map[span / 64] &= ~(UINT64_C(1) << (span % 64));
}

/* Return the first of the buckets [first, last) whose bit is set, or RA_SEEN_GONE */
static inline uint32_t
first_bit(const uint64_t *map, uint32_t first, uint32_t last)
{
	for (; first < last; first = (first / 64 + 1) * 64)
	{
		uint64_t	bits = map[first / 64] >> (first % 64);

		if (bits != 0)
		{
			first += (uint32_t) __builtin_ctzll(bits);
			return first < last ? first : RA_SEEN_GONE;
		}
	}
	return RA_SEEN_GONE;
}

static inline bool
is_anywhere(uint64_t where)
{
	return (where & ~USED) != 0;
}

/* Return the value's hash slot, or the empty slot where it would be inserted */
static Value *
find_hash_slot(const RaSeen *seen, uint64_t hash)
{
	Value	   *buckets = buckets_of(seen);
	uint64_t	mixed = hash * UINT64_C(0x9E3779B97F4A7C15);
	uint32_t	i = (uint32_t) ((mixed >> 32) * seen->buckets >> 32);

	while (buckets[i].where != 0 && buckets[i].hash != hash)
		if (++i == seen->buckets)
			i = 0;
	return &buckets[i];
}

/* Choose a table's layout.  Keep that of "from", which is fastest to copy, unless it is too small or much too large. */
static Layout
layout_for(const RaSeenRoom *room, const RaSeen *from)
{
	uint32_t	words = (room->spans / 256 + 1) * 4;
	uint64_t	least = (uint64_t) room->values + room->values / 4 + 8;
	Layout		layout = {(uint32_t) (least + room->values / 4 + 8), words, room->maps, 0, false};

	layout.kept = from != NULL && from->buckets / 4 <= least &&
		room->values + (from->used - from->values) < from->buckets - from->buckets / 4;
	if (layout.kept)
		layout.buckets = from->buckets;
	layout.size = sizeof(RaSeen) + (size_t) layout.buckets * sizeof(Value) +
		(size_t) layout.maps * words * sizeof(uint64_t);
	return layout;
}

size_t
ra_seen_size(const RaSeenRoom *room, const RaSeen *from)
{
	return layout_for(room, from).size;
}

static uint32_t
take_map(RaSeen *seen)
{
	uint32_t	map = seen->next_map;

	if (seen->free_map != 0)
	{
		map = seen->free_map - 1;
		seen->free_map = (uint32_t) *map_of(seen, map);
	}
	else if (map == seen->maps)
		return UINT32_MAX;
	else
		seen->next_map++;
	seen->maps_used++;
	memset(map_of(seen, map), 0, seen->words * sizeof(uint64_t));
	return map;
}

static void
give_map_back(RaSeen *seen, uint32_t map)
{
	*map_of(seen, map) = seen->free_map;
	seen->free_map = map + 1;
	seen->maps_used--;
}

/* Record an occurrence of the value in a bucket.  Returns false if no bitmap is left. */
static bool
add_span(RaSeen *seen, Value *value, uint32_t span)
{
	uint64_t	where = value->where;
	uint32_t	number;
	int			k;

	if (where & MAPPED)
	{
		set_bit(map_of(seen, (uint32_t) where), span);
		return true;
	}
	k = place_for(where, span);
	if (k >= 0)
	{
		value->where = add_events(where, k, span, 1);
		return true;
	}
	number = take_map(seen);
	if (number == UINT32_MAX)
		return false;
	set_bit(map_of(seen, number), span);
	for (k = 0; k < RA_SEEN_FEW; k++)
		set_bit(map_of(seen, number), span_in(where, k) - 1);
	value->where = mapped(number, 0, 0);
	return true;
}

/* Replace a value's bitmap by places if few enough buckets remain, unless the value is unsure */
static void
shrink_value(RaSeen *seen, Value *value)
{
	uint32_t	number = (uint32_t) value->where;
	uint32_t	to = unsure_to(value->where);
	uint32_t	from = first_bit(seen->unsure, unsure_from(value->where), to);
	const uint64_t *map = map_of(seen, number);
	uint64_t	where = USED;
	int			n = 0;

	value->where = mapped(number, from, to);
	if (from != RA_SEEN_GONE)
		return;
	for (uint32_t i = 0; i < seen->words; i++)
		for (uint64_t bits = map[i]; bits != 0; bits &= bits - 1)
		{
			if (n == RA_SEEN_FEW)
				return;
			where = put_place(where, n++, i * 64 + (uint32_t) __builtin_ctzll(bits) + 1, 0);
		}
	give_map_back(seen, number);
	value->where = where;
}

static void
find_runs(Renumbering *renumbering, const uint16_t *to, uint32_t nspans)
{
	Run		   *run = NULL;

	renumbering->to = to;
	renumbering->nruns = 0;
	for (uint32_t i = 0; i < nspans && i < RA_SEEN_SPANS; i++)
	{
		if (to[i] == RA_SEEN_GONE)
			continue;
		if (run == NULL || run->from + run->n != (int) i || run->to + run->n != to[i])
		{
			run = &renumbering->runs[renumbering->nruns++];
			*run = (Run) {(uint16_t) i, to[i], 0};
		}
		run->n++;
	}
}

/* Copy the bits of "from" into "map", renumbering the buckets */
static void
renumber_map(uint64_t *map, const uint64_t *from, const Renumbering *renumbering)
{
	for (uint32_t r = 0; r < renumbering->nruns; r++)
	{
		uint32_t	source = renumbering->runs[r].from;
		uint32_t	target = renumbering->runs[r].to;
		uint32_t	end = source + renumbering->runs[r].n;

		while (source < end)
		{
			uint32_t	n = 64 - (source % 64 > target % 64 ? source % 64 : target % 64);

			n = n < end - source ? n : end - source;
			map[target / 64] |= (from[source / 64] >> (source % 64) & ~UINT64_C(0) >> (64 - n))
				<< (target % 64);
			source += n;
			target += n;
		}
	}
}

/* Renumber the buckets of a value that was just copied from another table */
static void
renumber_value(RaSeen *seen, Value *value, const RaSeen *from, const Renumbering *renumbering)
{
	const uint16_t *to = renumbering->to;
	uint64_t	old = value->where;
	uint32_t	first = unsure_from(old);
	uint32_t	last = unsure_to(old);
	uint32_t	number;

	if (!(old & MAPPED))
	{
		value->where = USED;
		for (int k = 0; k < RA_SEEN_FEW; k++)
		{
			uint32_t	span = span_in(old, k) != 0 ? to[span_in(old, k) - 1] : RA_SEEN_GONE;

			if (span != RA_SEEN_GONE)
				value->where = add_events(value->where, place_for(value->where, span), span,
										  events_in(old, k));
		}
		return;
	}
	number = take_map(seen);
	renumber_map(map_of(seen, number), map_of(from, (uint32_t) old), renumbering);
	while (first < last && to[first] == RA_SEEN_GONE)
		first++;
	while (first < last && to[last - 1] == RA_SEEN_GONE)
		last--;
	value->where = first < last ? mapped(number, to[first], to[last - 1] + 1U)
		: mapped(number, 0, 0);
	shrink_value(seen, value);
}

void
ra_seen_make(RaSeen *seen, const RaSeenRoom *room, const RaSeen *from, const uint16_t *to)
{
	Layout		layout = layout_for(room, from);
	Renumbering renumbering;

	memset(seen, 0, sizeof(RaSeen));
	seen->size = (uint32_t) layout.size;
	seen->buckets = layout.buckets;
	seen->words = layout.words;
	seen->maps = layout.maps;
	if (!layout.kept)
		memset(buckets_of(seen), 0, layout.buckets * sizeof(Value));
	if (from == NULL)
		return;
	find_runs(&renumbering, to, from->words * 64);
	renumber_map(seen->unsure, from->unsure, &renumbering);
	for (uint32_t i = 0; i < from->buckets; i++)
	{
		const Value *old = &buckets_of(from)[i];
		Value	   *value;

		if (!layout.kept && !is_anywhere(old->where))
			continue;
		value = layout.kept ? &buckets_of(seen)[i] : find_hash_slot(seen, old->hash);
		*value = *old;
		if (is_anywhere(old->where))
			renumber_value(seen, value, from, &renumbering);
		seen->used += value->where != 0;
		seen->values += is_anywhere(value->where);
	}
}

bool
ra_seen_add(RaSeen *seen, uint64_t hash, uint32_t span)
{
	Value	   *value = find_hash_slot(seen, hash);
	bool		was_anywhere = is_anywhere(value->where);

	if (value->where == 0)
	{
		/* keep an eighth of the hash slots empty, so that probe sequences stay short */
		if (seen->used >= seen->buckets - seen->buckets / 8 - 1)
			return false;
		value->hash = hash;
		value->where = USED;
		seen->used++;
	}
	if (!add_span(seen, value, span))
		return false;
	seen->values += !was_anywhere;
	return true;
}

static void
remove_span(RaSeen *seen, Value *value, uint32_t span)
{
	if (!is_anywhere(value->where))
		return;
	if (value->where & MAPPED)
	{
		clear_bit(map_of(seen, (uint32_t) value->where), span);
		shrink_value(seen, value);
	}
	else
		for (int k = 0; k < RA_SEEN_FEW; k++)
			if (span_in(value->where, k) == span + 1)
				value->where = put_place(value->where, k, 0, 0);
	seen->values -= !is_anywhere(value->where);
}

static void
make_unsure(RaSeen *seen, Value *value, uint32_t span)
{
	uint32_t	from = unsure_from(value->where);
	uint32_t	to = unsure_to(value->where);

	set_bit(seen->unsure, span);
	value->where = mapped((uint32_t) value->where, to == 0 || span < from ? span : from,
						  span >= to ? span + 1 : to);
}

bool
ra_seen_remove(RaSeen *seen, uint64_t hash, uint32_t span, RaSeenOthers others)
{
	Value	   *value = find_hash_slot(seen, hash);

	if (value->where & MAPPED)
	{
		if (others == RA_SEEN_SOME_OTHER)
			return true;
		if (others == RA_SEEN_NOT_KNOWN)
			make_unsure(seen, value, span);
	}
	else if (others != RA_SEEN_NO_OTHER)
	{
		int			k = place_for(value->where, span);
		uint32_t	events = k >= 0 ? events_in(value->where, k) : 0;

		if (events == 0)
			return others == RA_SEEN_SOME_OTHER;
		if (events > 1 || others == RA_SEEN_SOME_OTHER)
		{
			value->where = put_place(value->where, k, span + 1, events - 1);
			return true;
		}
	}
	remove_span(seen, value, span);
	return true;
}

void
ra_seen_clear(RaSeen *seen, uint32_t span)
{
	Value	   *buckets = buckets_of(seen);

	clear_bit(seen->unsure, span);
	for (uint32_t i = 0; i < seen->buckets; i++)
		remove_span(seen, &buckets[i], span);
}

uint32_t
ra_seen_spans(const RaSeen *seen, uint64_t hash)
{
	uint64_t	where = find_hash_slot(seen, hash)->where;
	uint32_t	n = 0;

	if (where & MAPPED)
		return RA_SEEN_FEW + 1;
	for (int k = 0; k < RA_SEEN_FEW; k++)
		n += span_in(where, k) != 0;
	return n;
}

/* Is the value in any of the buckets [first, last)?  The range must not be empty. */
static inline bool
is_within(const RaSeen *seen, uint64_t where, uint32_t first, uint32_t last)
{
	if (where & MAPPED)
		return first_bit(map_of(seen, (uint32_t) where), first, last) != RA_SEEN_GONE;
	for (int k = 0; k < RA_SEEN_FEW; k++)
		if (span_in(where, k) - 1 - first < last - first && span_in(where, k) != 0)
			return true;
	return false;
}

bool
ra_seen_within(const RaSeen *seen, uint64_t hash, uint32_t first, uint32_t last)
{
	return first < last && is_within(seen, find_hash_slot(seen, hash)->where, first, last);
}

uint32_t
ra_seen_count(const RaSeen *seen, uint32_t first, uint32_t last)
{
	const Value *buckets = buckets_of(seen);
	uint32_t	n = 0;

	for (uint32_t i = 0; first < last && i < seen->buckets; i++)
		n += is_anywhere(buckets[i].where) && is_within(seen, buckets[i].where, first, last);
	return n;
}

static inline uint32_t
find_unsure(const RaSeen *seen, uint64_t where, uint32_t first, uint32_t last)
{
	if (!(where & MAPPED) || unsure_to(where) == 0 || is_within(seen, where, first, last))
		return RA_SEEN_GONE;
	return first_bit(seen->unsure, unsure_from(where) > first ? unsure_from(where) : first,
					 unsure_to(where) < last ? unsure_to(where) : last);
}

uint32_t
ra_seen_unsure(const RaSeen *seen, uint64_t hash, uint32_t first, uint32_t last)
{
	return find_unsure(seen, find_hash_slot(seen, hash)->where, first, last);
}

uint32_t
ra_seen_any_unsure(const RaSeen *seen, uint32_t first, uint32_t last)
{
	const Value *buckets = buckets_of(seen);
	uint32_t	span = RA_SEEN_GONE;

	if (first_bit(seen->unsure, first, last) == RA_SEEN_GONE)
		return RA_SEEN_GONE;
	for (uint32_t i = 0; i < seen->buckets && span == RA_SEEN_GONE; i++)
		span = find_unsure(seen, buckets[i].where, first, last);
	return span;
}
