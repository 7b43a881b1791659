/*
 * window_counts.h
 *	  How often each value occurs in each bucket of a history; for src/core/window and bucket only.
 *
 * This is a hash table indexed by key (window_keys.h).  A value takes about 30 bytes, plus a 4-byte
 * "place" for each bucket ("span") that contains it.  New values and places are appended, and
 * places are sorted when the table is rebuilt.  Buckets are numbered as in window_seen.h.
 *
 * The member "buckets" and counts_buckets() refer to the slots of the hash table, not to buckets of
 * the history.
 */
#ifndef RA_CORE_WINDOW_COUNTS_H
#define RA_CORE_WINDOW_COUNTS_H

#include "core/bucket/window_past.h"
#include "core/window/window_keys.h"

/* Header, followed by the hash slots and then the values.  Offsets are relative to the header. */
typedef struct Counts
{
	uint32_t	size;			/* bytes of the whole table */
	uint32_t	used;			/* bytes in use */
	uint32_t	buckets;		/* number of hash slots */
	uint32_t	values;			/* number of values */
	uint32_t	ranges;			/* length of CountedValue.in_range */
	uint32_t	reserved;
} Counts;

typedef struct __attribute__((packed, aligned(4))) CountedValue
{
	int64_t		number;
	uint32_t	len;
	uint32_t	added;			/* offset of the most recently appended place, or 0 */
	uint16_t	nplaces;
	uint8_t		display;		/* Key.display of the latest occurrence */
	uint8_t		reserved;
	uint32_t	in_range[];		/* Counts.ranges counters for the caller's use; followed by the
								 * places and the key's bytes */
} CountedValue;

extern size_t ra_counts_size(const RaCountsRoom *room);

/* Return the space needed for the contents of "from" (may be NULL), plus some slack */
extern RaCountsRoom ra_counts_room(const Counts *from, uint32_t ranges);

/*
 * Add space for the values of a scan, which will go into buckets of at least span_events events.
 * Pass 0 if the values will not be added to any bucket.
 */
extern void ra_counts_need(RaCountsRoom *room, const Counts *from, uint32_t ranges, KeyScan scan,
						   uint32_t span_events);

/* Add space for "values" new values with a total length of "bytes" */
extern void ra_counts_spare(RaCountsRoom *room, uint32_t ranges, uint32_t values, uint32_t bytes);

/* Build a table from the contents of "from", renumbering the buckets as ra_seen_make() does */
extern void ra_counts_make(Counts *counts, const RaCountsRoom *room, uint32_t ranges,
						   const Counts *from, const uint16_t *to);

/* Look up a key, or look it up and create it if missing.  NULL if not found, or out of space. */
extern CountedValue *ra_counts_find(const Counts *counts, const Key *key);
extern CountedValue *ra_counts_enter(Counts *counts, const Key *key);

/*
 * Count one more occurrence of the key in a bucket.  "latest" promises that no later bucket has
 * any.  Returns false if out of space.
 */
extern bool ra_counts_add(Counts *counts, const Key *key, uint32_t span, bool latest);

/* Count one occurrence less.  Returns false if the bucket has none. */
extern bool ra_counts_remove(Counts *counts, const Key *key, uint32_t span);

/* Remove all occurrences in a bucket */
extern void ra_counts_clear(Counts *counts, uint32_t span);

/* Return the number of occurrences of a value in buckets [first, last) */
extern uint32_t ra_counts_within(const Counts *counts, const CountedValue *value, uint32_t first,
								 uint32_t last);

extern Key ra_counts_key(const Counts *counts, const CountedValue *value);

static inline CountedValue *
counted_at(const Counts *counts, uint32_t offset)
{
	return offset != 0 ? (CountedValue *) ((uintptr_t) counts + offset) : NULL;
}

static inline uint32_t
counted_offset(const Counts *counts, const CountedValue *value)
{
	return (uint32_t) ((const char *) value - (const char *) counts);
}

static inline uint32_t *
counts_buckets(const Counts *counts)
{
	return (uint32_t *) (uintptr_t) (counts + 1);
}

#endif							/* RA_CORE_WINDOW_COUNTS_H */
