/*
 * window_counts.c
 *	  How often each value occurs in each bucket of a history.
 *
 * See window_counts.h.  A "place" packs a bucket number and the number of events in that bucket
 * that have the value.  The count may be 0, and a bucket may have several places.  The places
 * stored inline with a value are sorted by bucket; those added later form a linked list.
 */
#include <string.h>

#include "core/bucket/window_counts.h"

#define SPAN_BITS	12
#define SPAN_MASK	((UINT32_C(1) << SPAN_BITS) - 1)
#define ONE_EVENT	(UINT32_C(1) << SPAN_BITS)
#define MOST_EVENTS (UINT32_MAX >> SPAN_BITS)

/* Size of the cache of recent values in ra_counts_need() */
#define RECENT		512

/* A place that was appended after its value was stored */
typedef struct Added
{
	uint32_t	place;
	uint32_t	before;			/* offset of the previously appended place, or 0 */
} Added;

static void copy_value(Counts *counts, const Counts *from, const CountedValue *old,
					   const uint16_t *to);

static inline uint32_t *
places_of(const Counts *counts, const CountedValue *value)
{
	return (uint32_t *) (uintptr_t) (value + 1) + counts->ranges;
}

static inline Added *
added_at(const Counts *counts, uint32_t offset)
{
	return offset != 0 ? (Added *) ((uintptr_t) counts + offset) : NULL;
}

static inline uint64_t
value_bytes(uint32_t ranges, uint32_t nplaces, uint32_t len)
{
	return sizeof(CountedValue) + sizeof(uint32_t) * (ranges + nplaces + ((uint64_t) len + 3) / 4);
}

static inline uint64_t
buckets_for(const RaCountsRoom *room)
{
	return room->values + room->values / 2 + 8;
}

/*
 * Sizing
 */

size_t
ra_counts_size(const RaCountsRoom *room)
{
	return align8(sizeof(Counts) + buckets_for(room) * sizeof(uint32_t) + room->bytes);
}

RaCountsRoom
ra_counts_room(const Counts *from, uint32_t ranges)
{
	RaCountsRoom room = {0, 0};

	if (from != NULL)
		room = (RaCountsRoom) {from->values,
			from->used - sizeof(Counts) - from->buckets * sizeof(uint32_t)};

	/* slack for late events */
	room.bytes += room.bytes / 32;
	ra_counts_spare(&room, ranges, (uint32_t) (room.values / 32 + 16), 256);
	return room;
}

void
ra_counts_spare(RaCountsRoom *room, uint32_t ranges, uint32_t values, uint32_t bytes)
{
	room->values += values;
	room->bytes += values * value_bytes(ranges, 1, bytes > 0 ? 3 : 0) + bytes;
}

/*
 * Add space for the values of a scan.  An exact count of the new values would need a hash table, but a small cache
 * gives a good upper bound, because most values are either rare or were seen a moment ago.  The scan is divided into
 * parts of span_events events.  Each part overlaps at most two buckets, so a value needs at most two places per part.
 */
void
ra_counts_need(RaCountsRoom *room, const Counts *from, uint32_t ranges, KeyScan scan,
			   uint32_t span_events)
{
	struct
	{
		Key			key;
		uint32_t	part;		/* part of the scan, from 1 */
		uint32_t	places;		/* places reserved for that part */
	}			recent[RECENT];
	uint32_t	begin = scan.p;
	Key			key;

	memset(recent, 0, sizeof(recent));
	while (ra_keys_next(&scan, &key))
	{
		uint32_t	i = (uint32_t) (key_mix((uint64_t) key.number) % RECENT);
		uint32_t	part = span_events > 0 ? (scan.p - 1 - begin) / span_events + 1 : 1;

		if (recent[i].part == 0 || !is_same_key(&recent[i].key, &key))
		{
			recent[i].key = key;
			recent[i].part = part;
			recent[i].places = 0;
			if (from == NULL || ra_counts_find(from, &key) == NULL)
			{
				ra_counts_spare(room, ranges, 1, key.len);
				recent[i].places = 1;
				continue;
			}
		}
		if (recent[i].part != part)
			recent[i].places = 0;
		recent[i].part = part;
		if (span_events > 0 && recent[i].places++ < 2)
			room->bytes += sizeof(Added);
	}
}

/*
 * Values
 */

/* Return the key's hash slot, or the empty slot where it would be inserted */
static uint32_t *
find_hash_slot(const Counts *counts, const Key *key)
{
	uint32_t   *buckets = counts_buckets(counts);
	uint32_t	i = (uint32_t) ((key_mix((uint64_t) key->number) >> 32) * counts->buckets >> 32);

	for (; buckets[i] != 0; i = i + 1 < counts->buckets ? i + 1 : 0)
	{
		Key			held = ra_counts_key(counts, counted_at(counts, buckets[i]));

		if (is_same_key(&held, key))
			break;
	}
	return &buckets[i];
}

Key
ra_counts_key(const Counts *counts, const CountedValue *value)
{
	return (Key) {value->number, (const uint8_t *) (places_of(counts, value) + value->nplaces),
		value->len, value->display};
}

CountedValue *
ra_counts_find(const Counts *counts, const Key *key)
{
	return counted_at(counts, *find_hash_slot(counts, key));
}

/* Complete and insert the value at the end of the table, whose places are already written */
static CountedValue *
finish_value(Counts *counts, uint32_t *bucket, const Key *key, uint32_t nplaces)
{
	CountedValue *value = counted_at(counts, counts->used);
	uint32_t   *bytes = places_of(counts, value) + nplaces;

	memset(value, 0, value_bytes(counts->ranges, 0, 0));
	value->number = key->number;
	value->len = key->len;
	value->nplaces = (uint16_t) nplaces;
	value->display = key->display;
	if (key->len > 0)
	{
		bytes[(key->len - 1) / 4] = 0;
		memcpy(bytes, key->bytes, key->len);
	}
	*bucket = counts->used;
	counts->used += (uint32_t) value_bytes(counts->ranges, nplaces, key->len);
	counts->values++;
	return value;
}

CountedValue *
ra_counts_enter(Counts *counts, const Key *key)
{
	uint32_t   *bucket = find_hash_slot(counts, key);

	if (*bucket != 0)
		return counted_at(counts, *bucket);
	if (counts->values >= counts->buckets - counts->buckets / 4 ||
		value_bytes(counts->ranges, 1, key->len) > counts->size - counts->used)
		return NULL;
	*places_of(counts, counted_at(counts, counts->used)) = 0;
	return finish_value(counts, bucket, key, 1);
}

void
ra_counts_make(Counts *counts, const RaCountsRoom *room, uint32_t ranges, const Counts *from,
			   const uint16_t *to)
{
	uint32_t	buckets = (uint32_t) buckets_for(room);

	*counts = (Counts) {(uint32_t) ra_counts_size(room),
		(uint32_t) (sizeof(Counts) + buckets * sizeof(uint32_t)), buckets, 0, ranges, 0};
	memset(counts_buckets(counts), 0, buckets * sizeof(uint32_t));
	for (uint32_t i = 0; from != NULL && i < from->buckets; i++)
		if (counts_buckets(from)[i] != 0)
			copy_value(counts, from, counted_at(from, counts_buckets(from)[i]), to);
}

/* Return the first of n sorted places whose bucket number is at least "span" */
static inline uint32_t
place_bound(const uint32_t *places, uint32_t n, uint32_t span)
{
	uint32_t	lo = 0;

	while (lo < n)
	{
		uint32_t	middle = lo + (n - lo) / 2;

		if ((places[middle] & SPAN_MASK) < span)
			lo = middle + 1;
		else
			n = middle;
	}
	return lo;
}

/* Renumber a place and merge it into n sorted places.  Returns the new number of places. */
static inline uint32_t
copy_place(uint32_t *places, uint32_t n, uint32_t place, const uint16_t *to)
{
	uint32_t	span = to[place & SPAN_MASK];
	uint32_t	i = n;

	if (place < ONE_EVENT || span == RA_SEEN_GONE)
		return n;
	if (n > 0 && (places[n - 1] & SPAN_MASK) > span)
		i = place_bound(places, n, span + 1);
	if (i > 0 && (places[i - 1] & SPAN_MASK) == span &&
		(places[i - 1] >> SPAN_BITS) + (place >> SPAN_BITS) <= MOST_EVENTS)
	{
		places[i - 1] += place & ~SPAN_MASK;
		return n;
	}
	if (i < n)
		memmove(&places[i + 1], &places[i], (n - i) * sizeof(uint32_t));
	places[i] = (place & ~SPAN_MASK) | span;
	return n + 1;
}

/* Copy a value from another table, unless it is no longer in any bucket */
static void
copy_value(Counts *counts, const Counts *from, const CountedValue *old, const uint16_t *to)
{
	uint32_t   *places = places_of(counts, counted_at(counts, counts->used));
	Key			key = ra_counts_key(from, old);
	uint32_t	n = 0;

	for (uint32_t i = 0; i < old->nplaces; i++)
		n = copy_place(places, n, places_of(from, old)[i], to);
	for (const Added *a = added_at(from, old->added); a != NULL; a = added_at(from, a->before))
		n = copy_place(places, n, a->place, to);
	if (n > 0)
		(void) finish_value(counts, find_hash_slot(counts, &key), &key, n);
}

/*
 * Places
 */

/* Return true if the place belongs to this bucket, and its count can be incremented (if "more") or decremented */
static inline bool
may_change(uint32_t place, uint32_t span, bool more)
{
	return (place & SPAN_MASK) == span && place >> SPAN_BITS != (more ? MOST_EVENTS : 0);
}

static uint32_t *
find_place(const Counts *counts, const CountedValue *value, uint32_t span, bool more, bool latest)
{
	uint32_t   *places = places_of(counts, value);

	for (Added *a = added_at(counts, value->added); a != NULL; a = added_at(counts, a->before))
	{
		if (may_change(a->place, span, more))
			return &a->place;
		if (latest)
			return NULL;
	}
	for (uint32_t i = latest ? value->nplaces - 1U : place_bound(places, value->nplaces, span);
		 i < value->nplaces && (places[i] & SPAN_MASK) == span; i++)
		if (may_change(places[i], span, more))
			return &places[i];
	return NULL;
}

bool
ra_counts_add(Counts *counts, const Key *key, uint32_t span, bool latest)
{
	CountedValue *value = ra_counts_enter(counts, key);
	uint32_t   *place;

	if (value == NULL)
		return false;
	value->display = key->display;
	place = find_place(counts, value, span, true, latest);
	if (place != NULL)
		*place += ONE_EVENT;
	else if (value->nplaces == 1 && places_of(counts, value)[0] < ONE_EVENT)
		places_of(counts, value)[0] = ONE_EVENT | span;
	else if (counts->size - counts->used < sizeof(Added))
		return false;
	else
	{
		*added_at(counts, counts->used) = (Added) {ONE_EVENT | span, value->added};
		value->added = counts->used;
		counts->used += sizeof(Added);
	}
	return true;
}

bool
ra_counts_remove(Counts *counts, const Key *key, uint32_t span)
{
	const CountedValue *value = ra_counts_find(counts, key);
	uint32_t   *place = value != NULL ? find_place(counts, value, span, false, false) : NULL;

	if (place != NULL)
		*place -= ONE_EVENT;
	return place != NULL;
}

void
ra_counts_clear(Counts *counts, uint32_t span)
{
	for (uint32_t i = 0; i < counts->buckets; i++)
	{
		const CountedValue *value = counted_at(counts, counts_buckets(counts)[i]);
		uint32_t   *place;

		while (value != NULL && (place = find_place(counts, value, span, false, false)) != NULL)
			*place = span;
	}
}

static inline uint32_t
events_within(uint32_t place, uint32_t first, uint32_t spans)
{
	return (place & SPAN_MASK) - first < spans ? place >> SPAN_BITS : 0;
}

uint32_t
ra_counts_within(const Counts *counts, const CountedValue *value, uint32_t first, uint32_t last)
{
	const uint32_t *places = places_of(counts, value);
	uint32_t	spans = first < last ? last - first : 0;
	uint32_t	n = 0;

	for (uint32_t i = 0; i < value->nplaces; i++)
		n += events_within(places[i], first, spans);
	for (Added *a = added_at(counts, value->added); a != NULL; a = added_at(counts, a->before))
		n += events_within(a->place, first, spans);
	return n;
}
