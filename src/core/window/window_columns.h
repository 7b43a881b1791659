/*
 * window_columns.h
 *	  How a window's block of memory is laid out; for window*.c only.
 *
 * The block is a header, then columns: arrays with one entry per slot, of
 * which there are "capacity".  The events held occupy the slots [start, end).
 * In these files p, q and end are slots, while i, lo and hi are indexes as the
 * callers know them, counted from start.
 *
 * The columns' order is: times; the keys; then a group of columns for each
 * measure, whose place the header tells.  A group begins with its bitmaps, see
 * Bits, and goes on with what its kind needs:
 *
 *	INT		what is held, see IntHead; remembered extrema, see Extremum; prefix
 *			sums, see Sums; if wanted and the window is hinted, prefix sums of the squares;
 *			extrema per block; if decimals are displayed differently, how each one is.
 *	FLOAT	the doubles; extrema per block; if wanted and the window isn't small, what
 *			is held, see DoublesHead, and sums up to each block.
 *	HASH	remembered counts, see Distinct; the hashes, and for each event the
 *			distance back to the previous one with the same hash, see Hashes
 *			and Distances.
 *	WORD	the words.
 *	BYTES	where in the byte area, at the block's end, the value stands: its
 *			length in base 128, then the bytes.
 *
 * Then come the group's tallies, if it has any: see window_tally.h.  A group of numbers that
 * percentiles are wanted of ends with what is remembered near these, see Near.
 *
 * A prefix sum at slot p is that of the slots before p, so these columns have
 * one entry more than there are slots; an event's own value is the difference
 * of two neighbours.  Nothing needs to be rebased when events go at the front.
 *
 * Extrema are kept for each block of 64 slots and used where a range covers
 * the whole block.
 *
 * Hints.  Most of a large window is not in the processor's cache, and its
 * features read it at a few places that move by an event or so each time.  So
 * a window of HINTED slots or more remembers where they were.  Hints are
 * verified where they are used: a wrong one costs time only.
 *
 * Keys matter only among events of the same time, so 48 bits of them are kept.
 */
#ifndef RA_CORE_WINDOW_COLUMNS_H
#define RA_CORE_WINDOW_COLUMNS_H

#include <math.h>
#include <string.h>

#include "core/window/window.h"

#define BLOCK		64			/* slots per bitmap word, and per extremum */
#define ALL			(~UINT64_C(0))
#define MAX_SUM		(UINT64_C(1) << 62)
#define NOWHERE		UINT32_MAX
#define HINTED		64			/* smaller windows fit few cache lines anyway */
#define NEDGES		8			/* ends of ranges that are remembered */
#define NEXTREMA	2			/* extrema that are, per measure */
#define NDISTINCT	2			/* likewise numbers of distinct values */

typedef struct Window
{
	RaWindow	head;
	uint32_t	start;			/* slot of the first event */
	uint32_t	times;			/* offsets from the beginning of the block: */
	uint32_t	keys;
	uint32_t	groups[];		/* one per measure; and GROUP_ flags */
	/* if hinted: uint32_t edges[NEDGES], slots */
} Window;

/* What the form adds to a group, in the lowest bits: offsets are multiples of 8 */
#define GROUP_LONG_SUMS	1
#define GROUP_DSCALES	2
#define GROUP_FLAGS		7

/* What a measure of integers holds, in all */
typedef struct IntHead
{
	uint64_t	magnitude;		/* sum of the absolute values */
	uint32_t	nspecial;		/* NaN and infinities; 0: their bitmaps are not kept */
	int8_t		scale;			/* all are kept times 10^scale */
	uint8_t		dscale;			/* all finite ones are displayed with so many decimals;
								 * or, if each one's are kept, none with more */
	uint16_t	reserved;
} IntHead;

/*
 * Prefix sums.  They stand as they are, in 64 bits, if the measure's sums are
 * long.  Else they stand in parts: the sum before the part's first slot, and
 * what each slot has more than that.  Then all values held are at most MAX_SHORT
 * in size, so that wherever the parts begin, 32 bits are enough.
 */
#define PART		16
#define MAX_SHORT	(INT32_MAX / (PART - 1))

typedef struct SumPart
{
	uint64_t	base;
	int32_t		more[PART];		/* the column's last part is cut off at its end */
} SumPart;

typedef struct Sums
{
	uint64_t   *full;			/* one of them is NULL */
	SumPart    *parts;
} Sums;

/*
 * A remembered extremum: of the finite values in slots [from, to), "value" is
 * the smallest or the largest one, and the last such stands in slot "at".  What
 * is trimmed does not make this untrue.
 */
typedef struct Extremum
{
	uint32_t	from;
	uint32_t	to;				/* 0: nothing is remembered */
	uint32_t	at;
	bool		max;
	int64_t		value;
} Extremum;

/* A remembered number of distinct values in slots [from, to), likewise */
typedef struct Distinct
{
	uint32_t	from;
	uint32_t	to;				/* 0: nothing is remembered */
	uint32_t	n;
} Distinct;

/*
 * The values near a percentile of slots [from, to): up to "room" different ones, how
 * often each is there, and how many smaller ones there are.  No value is missing
 * between the first and the last of them.  Nothing is remembered if to <= from.
 * This is kept true while events come and go: see window_order.c.
 */
typedef struct Near
{
	uint32_t	from;
	uint32_t	to;
	uint32_t	below;			/* smaller values */
	uint32_t	held;			/* values here: the sum of counts */
	uint32_t	room;
	uint32_t	n;				/* different values */
	int64_t		middle;			/* what was looked for last */
	bool		lowest;			/* there is no smaller value, and one that comes will be here */
	bool		highest;		/* likewise no larger one */
	int64_t		values[];		/* ascending; then as many counts of 32 bits */
} Near;

#ifndef NEAR_FROM
#define NEAR_FROM	256			/* in windows of so many slots */
#define NEAR_LEAST	64			/* so much room, or ... */
#define NEAR_SHARE	512			/* ... one for so many slots; */
#define NEAR_MOST	1024		/* all even */
#endif
#define NEAR_SIZE(room) (sizeof(Near) + (room) * (sizeof(int64_t) + sizeof(uint32_t)))

/*
 * A set of slots that can count its members in any range: one bit per slot,
 * and per word the members before it.  Bits below start and at end or above
 * are unspecified, ranks are comparable but not absolute.  The word of slot
 * "end" has always been initialized.
 */
typedef struct Bits
{
	uint64_t   *words;
	uint32_t   *ranks;
} Bits;

/* Which slots count for a measure, and which of them hold special values */
typedef struct States
{
	Bits		counts;			/* words is NULL if all count */
	Bits		special[3];		/* NaN, +Inf, -Inf; words is NULL if there are none */
} States;

/*
 * 64-bit hashes (or 48-bit ones, if high is NULL), split so that a search
 * reads 2 bytes per slot.
 */
typedef struct Hashes
{
	uint16_t   *low;
	uint32_t   *middle;
	uint16_t   *high;
} Hashes;

/*
 * Distances in events to the previous one with the same hash: 0 if the event
 * doesn't count, the maximum if there is no previous one, or none within the
 * measure's span.  A distance that
 * leads before the first event is stale and means the same.  So an event is
 * the first of its hash among [lo, ...) if and only if distance > i - lo.  16
 * bits are enough for windows of up to 65535 events.
 */
typedef struct Distances
{
	uint16_t   *narrow;			/* one of them is NULL */
	uint32_t   *wide;
} Distances;

/* Extrema of a block; (max, min) of the type if it is empty */
typedef struct IntBlock
{
	int64_t		min;
	int64_t		max;
} IntBlock;

typedef struct FloatBlock
{
	double		min;
	double		max;
} FloatBlock;

/* Sums of doubles are kept in windows with room for so many events */
#define DOUBLES_KEPT 128

/* What a measure of doubles holds, in all */
typedef struct DoublesHead
{
	int32_t		scale;			/* sums are kept times 2^scale; INT32_MAX: all values are zero */
	uint32_t	nspecial;		/* NaN and infinities */
	bool		wide;			/* finite values are too different: each block has its own sums */
} DoublesHead;

/* What stands behind the sums that are kept for a block */
typedef struct DoublesBlock
{
	uint32_t	special[3];		/* NaN, infinity and -infinity before the block; kept if any is */
	int16_t		scale;			/* if wide: of the sums; INT16_MAX: all values are zero */
	bool		cut;			/* likewise, as in RaDoubles */
} DoublesBlock;

/* Where things are */

static inline uint64_t
align8(uint64_t n)
{
	return (n + 7) & ~UINT64_C(7);
}

static inline void *
at(const Window *w, uint64_t offset)
{
	return (char *) (uintptr_t) w + offset;
}

static inline uint32_t
window_end(const Window *w)
{
	return w->start + w->head.count;
}

static inline int64_t *
window_times(const Window *w)
{
	return at(w, w->times);
}

static inline bool
hinted(uint32_t capacity)
{
	return capacity >= HINTED;
}

/* Where ranges began, and at last where they ended; if the window is hinted */
static inline uint32_t *
window_edges(const Window *w, const RaWindowSpec *spec)
{
	return (uint32_t *) (uintptr_t) w->groups + spec->nmeasures;
}

static inline int
edge_number(int nth)
{
	return nth == RA_WINDOW_NOW ? NEDGES - 1 : nth % (NEDGES - 1);
}

static inline uint64_t
bits_size(uint32_t capacity)
{
	uint64_t	words = capacity / BLOCK + 1;

	return align8(words * (sizeof(uint64_t) + sizeof(uint32_t)));
}

static inline bool
distances_narrow(uint32_t capacity)
{
	return capacity <= UINT16_MAX;
}

static inline bool
group_long_sums(const Window *w, int m)
{
	return (w->groups[m] & GROUP_LONG_SUMS) != 0;
}

static inline bool
group_dscales(const Window *w, int m)
{
	return (w->groups[m] & GROUP_DSCALES) != 0;
}

static inline void *
group_begin(const Window *w, int m)
{
	return at(w, w->groups[m] & ~(uint32_t) GROUP_FLAGS);
}

/* Bytes of n prefix sums */
static inline uint64_t
sums_size(uint64_t n, bool long_sums)
{
	uint64_t	rest = n % PART;

	if (long_sums)
		return n * sizeof(uint64_t);
	return n / PART * sizeof(SumPart) +
		(rest > 0 ? align8(offsetof(SumPart, more) + rest * sizeof(int32_t)) : 0);
}

static inline int
group_nbits(const RaMeasureSpec *measure)
{
	return (measure->always ? 0 : 1) +
		(measure->kind == RA_MEASURE_INT && measure->decimal ? 3 : 0);
}

static inline void *
group_columns(const Window *w, const RaWindowSpec *spec, int m)
{
	return (char *) group_begin(w, m) +
		group_nbits(&spec->measures[m]) * bits_size(w->head.capacity);
}

static inline Bits
group_bits(const Window *w, int m, int nth)
{
	Bits		bits;

	bits.words = (uint64_t *) group_begin(w, m) + nth * (bits_size(w->head.capacity) / sizeof(uint64_t));
	bits.ranks = (uint32_t *) (bits.words + w->head.capacity / BLOCK + 1);
	return bits;
}

static inline IntHead *
int_head(const Window *w, const RaWindowSpec *spec, int m)
{
	return group_columns(w, spec, m);
}

/* How many of a measure's bitmaps are kept up to date: the first ones */
static inline int
group_nbits_kept(const Window *w, const RaWindowSpec *spec, int m)
{
	const RaMeasureSpec *measure = &spec->measures[m];

	if (measure->kind == RA_MEASURE_INT && measure->decimal &&
		int_head(w, spec, m)->nspecial == 0)
		return measure->always ? 0 : 1;
	return group_nbits(measure);
}

static inline States
group_states(const Window *w, const RaWindowSpec *spec, int m)
{
	const RaMeasureSpec *measure = &spec->measures[m];
	int			nth = 0;
	States		states = {{NULL, NULL}, {{NULL, NULL}, {NULL, NULL}, {NULL, NULL}}};

	if (!measure->always)
		states.counts = group_bits(w, m, nth++);
	if (nth < group_nbits_kept(w, spec, m))
		for (int k = 0; k < 3; k++)
			states.special[k] = group_bits(w, m, nth++);
	return states;
}

/* NEXTREMA of them, if the window is hinted and the measure has extrema */
static inline Extremum *
int_extrema(const Window *w, const RaWindowSpec *spec, int m)
{
	return (Extremum *) (int_head(w, spec, m) + 1);
}

static inline void *
int_sums_column(const Window *w, const RaWindowSpec *spec, int m)
{
	Extremum   *extrema = int_extrema(w, spec, m);

	if (spec->measures[m].minmax && hinted(w->head.capacity))
		extrema += NEXTREMA;
	return extrema;
}

static inline Sums
int_sums(const Window *w, const RaWindowSpec *spec, int m)
{
	Sums		sums = {NULL, NULL};

	if (group_long_sums(w, m))
		sums.full = int_sums_column(w, spec, m);
	else
		sums.parts = int_sums_column(w, spec, m);
	return sums;
}

/* Are there prefix sums of the squares?  A small window adds the squares up when it is read. */
static inline bool
has_squares(const Window *w, const RaMeasureSpec *measure)
{
	return measure->sumsq && hinted(w->head.capacity);
}

/* Return the size of the prefix sums of squares, in words.  A small window has one unused entry. */
static inline uint64_t
squares_words(const RaMeasureSpec *measure, uint32_t capacity)
{
	return !measure->sumsq ? 0 : hinted(capacity) ? 2 * ((uint64_t) capacity + 1) : 2;
}

/* Squares take two words each, the lower one first */
static inline uint64_t *
int_squares(const Window *w, const RaWindowSpec *spec, int m)
{
	return (uint64_t *) int_sums_column(w, spec, m) +
		sums_size((uint64_t) w->head.capacity + 1, group_long_sums(w, m)) / sizeof(uint64_t);
}

static inline IntBlock *
int_blocks(const Window *w, const RaWindowSpec *spec, int m)
{
	return (IntBlock *) (int_squares(w, spec, m) +
						 squares_words(&spec->measures[m], w->head.capacity));
}

/* Decimals to display of each finite value, 0 of others; NULL: all like IntHead says */
static inline uint8_t *
int_dscales(const Window *w, const RaWindowSpec *spec, int m)
{
	IntBlock   *blocks = int_blocks(w, spec, m);

	if (!group_dscales(w, m))
		return NULL;
	return (uint8_t *) (blocks + (spec->measures[m].minmax ? w->head.capacity / BLOCK : 0));
}

static inline double *
float_values(const Window *w, const RaWindowSpec *spec, int m)
{
	return group_columns(w, spec, m);
}

static inline FloatBlock *
float_blocks(const Window *w, const RaWindowSpec *spec, int m)
{
	return (FloatBlock *) (float_values(w, spec, m) + w->head.capacity);
}

/* Bytes of one sum, which comes with that of the squares if these are wanted */
static inline size_t
doubles_size(const RaMeasureSpec *measure)
{
	return (measure->sumsq ? 6 : 2) * sizeof(uint64_t) + sizeof(DoublesBlock);
}

static inline DoublesHead *
doubles_head(const Window *w, const RaWindowSpec *spec, int m)
{
	return (DoublesHead *) (float_blocks(w, spec, m) +
							(spec->measures[m].minmax ? w->head.capacity / BLOCK : 0));
}

/* The sum of all slots before block k; if wide, of block k - 1 */
static inline uint64_t *
doubles_sums(const Window *w, const RaWindowSpec *spec, int m, uint32_t k)
{
	return (uint64_t *) ((char *) doubles_head(w, spec, m) + align8(sizeof(DoublesHead)) +
						 k * doubles_size(&spec->measures[m]));
}

static inline DoublesBlock *
doubles_block(const Window *w, const RaWindowSpec *spec, int m, uint32_t k)
{
	return (DoublesBlock *) doubles_sums(w, spec, m, k + 1) - 1;
}

/* NDISTINCT of them, if the window is hinted */
static inline Distinct *
hash_distinct(const Window *w, const RaWindowSpec *spec, int m)
{
	return group_columns(w, spec, m);
}

static inline uint32_t *
hash_columns(const Window *w, const RaWindowSpec *spec, int m)
{
	Distinct   *known = hash_distinct(w, spec, m);

	return (uint32_t *) (known + (hinted(w->head.capacity) ? NDISTINCT : 0));
}

static inline Hashes
hash_values(const Window *w, const RaWindowSpec *spec, int m)
{
	uint32_t	capacity = w->head.capacity;
	Hashes		hashes;

	hashes.middle = hash_columns(w, spec, m);
	hashes.low = (uint16_t *) (hashes.middle + capacity);
	hashes.high = hashes.low + capacity;
	if (!distances_narrow(capacity))	/* wide distances stand between */
	{
		hashes.low += 2 * (size_t) capacity;
		hashes.high += 2 * (size_t) capacity;
	}
	return hashes;
}

static inline Distances
hash_distances(const Window *w, const RaWindowSpec *spec, int m)
{
	uint32_t	capacity = w->head.capacity;
	uint32_t   *middle = hash_columns(w, spec, m);
	Distances	distances = {NULL, NULL};

	if (distances_narrow(capacity))
		distances.narrow = (uint16_t *) (middle + capacity) + 2 * (size_t) capacity;
	else
		distances.wide = middle + capacity;
	return distances;
}

static inline Hashes
window_keys(const Window *w)
{
	Hashes		keys;

	keys.middle = at(w, w->keys);
	keys.low = (uint16_t *) (keys.middle + w->head.capacity);
	keys.high = NULL;
	return keys;
}

static inline uint8_t *
byte_area(const Window *w)
{
	uint32_t	end = w->head.past != 0 ? w->head.past : w->head.size;

	return at(w, end - align8(w->head.bytes_capacity));
}

static inline bool
remembers_near(const RaMeasureSpec *measure, uint32_t capacity)
{
	return measure->ranked > 0 && capacity >= NEAR_FROM;
}

static inline uint32_t
near_room(uint32_t capacity)
{
	uint32_t	room = capacity / NEAR_SHARE & ~(uint32_t) 1;

	return room < NEAR_LEAST ? NEAR_LEAST : room > NEAR_MOST ? NEAR_MOST : room;
}

static inline char *
group_end(const Window *w, const RaWindowSpec *spec, int m)
{
	return m + 1 < spec->nmeasures ? group_begin(w, m + 1) : (void *) byte_area(w);
}

/* One for each percentile of the measure, at the end of its group */
static inline Near *
near_values(const Window *w, const RaWindowSpec *spec, int m, int nth)
{
	char	   *end = group_end(w, spec, m);

	return (Near *) (void *) (end - (size_t) (nth % spec->measures[m].ranked + 1) *
							  NEAR_SIZE(near_room(w->head.capacity)));
}

#endif							/* RA_CORE_WINDOW_COLUMNS_H */
