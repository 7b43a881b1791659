/*
 * window_seen.h
 *	  Which buckets of a history contain a value; used for count(DISTINCT x) and is_new(x).
 *
 * This is a hash table indexed by the values' hashes.  Most values are either rare or common.  The
 * entry of a rare value lists the numbers of its few buckets ("spans"); a common value has a
 * bitmap.  Memory therefore grows with the number of distinct values, not with the number of
 * events.
 *
 * When an event is deleted, other events of its bucket may still have the same value.  A rare value
 * has a small counter per bucket to decide that.  A common value is removed from the bucket, and
 * both the value and the bucket are flagged "unsure".  This matters only for a range in which no
 * other bucket contains the value; the bucket must then be read again.
 *
 * Buckets have the same numbers as in the history, from 0, and are renumbered along with it.  As in
 * window.h, everything is in one block without pointers, and nothing fails other than by its return
 * value.
 */
#ifndef RA_CORE_WINDOW_SEEN_H
#define RA_CORE_WINDOW_SEEN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Limit on the number of buckets */
#define RA_SEEN_SPANS	4095
#define RA_SEEN_WORDS	64

typedef struct RaSeen
{
	uint32_t	size;			/* bytes of the whole block */
	uint32_t	buckets;		/* number of hash slots */
	uint32_t	used;			/* hash slots that are or were occupied */
	uint32_t	values;			/* number of values that are in at least one bucket */
	uint32_t	words;			/* words per bitmap, each for 64 buckets */
	uint32_t	maps;			/* capacity, in bitmaps */
	uint32_t	next_map;		/* first bitmap that has never been used */
	uint32_t	free_map;		/* head of the list of free bitmaps, + 1 */
	uint32_t	maps_used;
	uint32_t	reserved;
	uint64_t	unsure[RA_SEEN_WORDS];	/* buckets that may contain unrecorded values */
} RaSeen;

/* Space requirements of a table */
typedef struct RaSeenRoom
{
	uint32_t	values;
	uint32_t	maps;			/* values that are in more than RA_SEEN_FEW buckets */
	uint32_t	spans;
} RaSeenRoom;

#define RA_SEEN_FEW		4

/* Return the size of a table that is built from "from" (may be NULL), whose layout may be kept */
extern size_t ra_seen_size(const RaSeenRoom *room, const RaSeen *from);

/*
 * Build a table, with the contents of "from" unless that is NULL.  "to" gives the new number of
 * each old bucket, in ascending order, or RA_SEEN_GONE to drop the bucket.
 */
#define RA_SEEN_GONE	UINT16_MAX
extern void ra_seen_make(RaSeen *seen, const RaSeenRoom *room, const RaSeen *from,
						 const uint16_t *to);

/* Record one more occurrence of a value in a bucket.  Returns false if out of space. */
extern bool ra_seen_add(RaSeen *seen, uint64_t hash, uint32_t span);

/* Whether another event in the bucket has the same value */
typedef enum RaSeenOthers
{
	RA_SEEN_NO_OTHER,
	RA_SEEN_SOME_OTHER,
	RA_SEEN_NOT_KNOWN
} RaSeenOthers;

/* Remove one occurrence.  Returns false if the bucket must be read to find out what remains. */
extern bool ra_seen_remove(RaSeen *seen, uint64_t hash, uint32_t span, RaSeenOthers others);

/* Remove all values from a bucket */
extern void ra_seen_clear(RaSeen *seen, uint32_t span);

/* Return the number of buckets that contain a value; RA_SEEN_FEW + 1 if the value has a bitmap */
extern uint32_t ra_seen_spans(const RaSeen *seen, uint64_t hash);

/* Is the value known to be in any of the buckets [first, last)? */
extern bool ra_seen_within(const RaSeen *seen, uint64_t hash, uint32_t first, uint32_t last);

/* Count the values that are known to be in any of the buckets [first, last).  Costs O(all values). */
extern uint32_t ra_seen_count(const RaSeen *seen, uint32_t first, uint32_t last);

/*
 * Return a bucket that must be read before ra_seen_within() is exact for this value, or before
 * ra_seen_count() is exact, respectively; RA_SEEN_GONE if there is none.  The second function costs
 * O(all values) if a bucket of the range is unsure.
 */
extern uint32_t ra_seen_unsure(const RaSeen *seen, uint64_t hash, uint32_t first, uint32_t last);
extern uint32_t ra_seen_any_unsure(const RaSeen *seen, uint32_t first, uint32_t last);

#endif							/* RA_CORE_WINDOW_SEEN_H */
