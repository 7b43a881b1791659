/*
 * window_spans.h
 *	  Memory layout of the bucketed history; for src/core/bucket only.
 *
 * The history ("past") follows the window's own columns in the same block of memory.  It consists
 * of a header, the buckets ("spans") in time order, an RaSeen for each measure whose distinct
 * values are counted, the data for percentiles and value counts (window_past_values.h), and the
 * events of the loaded buckets ("pieces").
 *
 * Each bucket begins where the previous one ends, and the last one ends at the window's
 * complete_from.  Events with the same time are never split between two buckets.  A bucket
 * initially covers some hundreds of events; when there are too many buckets, neighbours are merged.
 */
#ifndef RA_CORE_WINDOW_SPANS_H
#define RA_CORE_WINDOW_SPANS_H

#include "core/bucket/window_past.h"
#include "core/bucket/window_seen.h"
#include "core/window/window_slots.h"

/* The target size of a bucket is at least RaFolding.events / SPAN_PART events */
#define SPAN_PART 128

/* Target limit on the number of buckets.  Their sizes vary, so there may be twice as many. */
#define MANY_SPANS 1024
#define MAX_SPANS (2 * MANY_SPANS + 16)
_Static_assert(MAX_SPANS < RA_SEEN_SPANS, "spans have numbers in window_seen.h");

/* Number of buckets kept loaded (for range starts and late events), unless a lookup needs more */
#define MAX_PIECES 8

#define NBEGINS 4
#define NMEMOS 16
#define NCOUNTED 15

typedef struct Span
{
	int64_t		end;			/* covers the times after the previous bucket, up to this one */
	RaAsOf		as_of;			/* the transactions that its aggregates reflect */
	uint32_t	count;			/* number of events */
	uint32_t	piece;			/* offset of its loaded events from the block's start, or 0 */
	uint32_t	used;			/* Past.clock when the loaded events were last used */
	bool		stale;			/* true if it must be read from the table before use */
	/* the aggregates of each measure follow, see value_size() */
} Span;

/*
 * A bucket's aggregates for an integer measure (SpanValue) and for a float measure (SpanDoubles).
 * For other kinds of measure only the count n is stored.
 */
typedef struct SpanValue
{
	uint32_t	n;				/* number of values that count */
	bool		alike;			/* true if all values have the display scale dscale */
	uint32_t	special[3];		/* numbers of NaN, infinity and -infinity */
	int8_t		scale;
	uint8_t		dscale;			/* this and the following are as in RaAggregate */
	uint8_t		min_dscale;
	uint8_t		max_dscale;
	int64_t		sum;
	int64_t		min;
	int64_t		max;
	uint64_t	sumsq[2];
} SpanValue;

typedef struct SpanDoubles
{
	uint32_t	n;
	uint32_t	special[3];
	double		min;
	double		max;
	RaDoubles	doubles;
} SpanDoubles;

/* A cached aggregate over whole buckets */
typedef struct Memo
{
	uint32_t	m;
	uint32_t	first;			/* covers buckets [first, last) */
	uint32_t	last;			/* 0 if the entry is unused */
	uint32_t	reserved;
	RaAggregate total;			/* all aggregates of measure m */
} Memo;

/* A cached count of distinct values */
typedef struct Counted
{
	RaBegin		begin;			/* start of the range */
	uint32_t	to;				/* the range ends before this slot; 0 if unused */
	uint32_t	n;
	int64_t		until;			/* complete_from of the window that has the slot */
	uint16_t	m;
	uint16_t	nth;			/* identifies one of the measure's ranges */
	bool		in_piece;		/* true if the slot is in a loaded bucket, not the main window */
} Counted;

/* Which changes the aggregates of buckets were adjusted for, in addition to Span.as_of */
typedef struct Adjusted
{
	uint64_t	next;			/* no change of this or a later transaction was applied */
	uint64_t	xid;			/* if not 0, the transaction of the latest change */
	int64_t		arrived;		/* its changes were applied up to this arrival time, and no further */
} Adjusted;

/* Header of the history */
typedef struct Past
{
	int64_t		from;			/* events up to this time have been dropped */
	uint64_t	read_before;	/* the events that were read into the window come from transactions
								 * before this one */
	uint64_t	epoch;			/* advanced to invalidate Followed states; never 0 */
	uint32_t	values_size;	/* bytes used by window_past_values.h, or 0 */
	uint32_t	nspans;
	uint32_t	capacity;		/* room for buckets; see past_seen() for what follows them */
	uint32_t	clock;			/* counts uses of loaded buckets, to evict the least recently used */
	uint32_t	next_memo;		/* "memos" is a ring, and this is the next entry to overwrite */
	uint32_t	span_size;		/* bytes per bucket, with its aggregates */
	uint32_t	next_counted;	/* like next_memo, for "counted" */
	uint32_t	next_begin;		/* like next_memo, for "begins" */
	uint32_t	begins[NBEGINS];	/* hints: buckets in which recent ranges began */
	bool		crowded;		/* true if a value did not fit; the next load adds space */
	bool		any_stale;		/* true if a bucket may be stale */
	Memo		memos[NMEMOS];
	Counted		counted[NCOUNTED];
	Adjusted	adjusted;
} Past;

/* The buckets [first, last) that a range overlaps */
typedef struct Range
{
	uint32_t	first;
	uint32_t	last;			/* exclusive */
	bool		within;			/* true if the range begins inside the first bucket */
} Range;

/* Compute a bucket's aggregates from events [lo, hi) of a window */
extern void ra_span_set_values(const RaWindowSpec *spec, Span *span, const RaWindow *events,
							   uint32_t lo, uint32_t hi);

/* Add the distinct values of events [lo, hi) to a bucket.  Returns false if out of space. */
extern bool ra_span_add_seen(Past *past, const RaWindowSpec *spec, uint32_t span,
							 const RaWindow *events, uint32_t lo, uint32_t hi);

/* Return the space that measure m's RaSeen needs in order to take in a bucket's events */
extern RaSeenRoom ra_span_seen_room(const RaWindow *w, const RaWindowSpec *spec, int m,
									const RaWindow *events);

/* Return the loaded events of bucket i.  If it is not loaded, fill in *lack and return NULL. */
extern RaWindow *ra_span_open(RaWindow *w, uint32_t i, bool note, RaLack *lack);

/* Return true if no bucket in [first, last) is stale; otherwise fill in *lack for the first one */
extern bool ra_span_fresh(const Past *past, uint32_t first, uint32_t last, RaLack *lack);

/* Fill in *lack with a request to read bucket i */
extern void ra_span_lacks(const Past *past, uint32_t i, bool keep, RaLack *lack);

/* Aggregate buckets [first, last).  Returns false if the decimals have no common scale. */
extern bool ra_span_total(const Past *past, const RaWindowSpec *spec, int m, uint32_t first,
						  uint32_t last, RaAggregate *total);

/* Return the RA_WANT_* flags for the aggregates that a bucket stores for this measure */
extern int	ra_span_want(const RaMeasureSpec *measure);

/* Find the buckets that have events after "begin" and before the window "until" */
extern Range ra_span_range(const RaWindow *w, RaBegin begin, const RaWindow *until, bool note);

/* Accessors */

static inline Past *
past_of(const RaWindow *w)
{
	return w->past != 0 ? at((const Window *) w, w->past) : NULL;
}

static inline size_t
value_size(const RaMeasureSpec *measure)
{
	if (measure->kind == RA_MEASURE_INT)
		return sizeof(SpanValue);
	return measure->kind == RA_MEASURE_FLOAT ? sizeof(SpanDoubles) : sizeof(uint64_t);
}

static inline size_t
value_offset(const RaWindowSpec *spec, int m)
{
	size_t		offset = sizeof(Span);

	for (int k = 0; k < m; k++)
		offset += value_size(&spec->measures[k]);
	return offset;
}

static inline size_t
span_size(const RaWindowSpec *spec)
{
	return value_offset(spec, spec->nmeasures);
}

static inline Span *
span_at(const Past *past, size_t size, uint32_t i)
{
	return (Span *) ((char *) (uintptr_t) (past + 1) + i * size);
}

static inline SpanValue *
span_value(const Span *span, size_t offset)
{
	return (SpanValue *) ((char *) (uintptr_t) span + offset);
}

static inline SpanDoubles *
span_doubles(const Span *span, size_t offset)
{
	return (SpanDoubles *) ((char *) (uintptr_t) span + offset);
}

/* Return the RaSeen of a "distinct" measure.  For m = nmeasures, return the end of the last one. */
static inline RaSeen *
past_seen(const Past *past, const RaWindowSpec *spec, int m)
{
	char	   *p = (char *) span_at(past, past->span_size, past->capacity);

	for (int k = 0; k < m; k++)
		if (spec->measures[k].distinct)
			p += ((const RaSeen *) (const void *) p)->size;
	return (RaSeen *) (void *) p;
}

static inline uint32_t
past_size(const Past *past, const RaWindowSpec *spec)
{
	return (uint32_t) ((char *) past_seen(past, spec, spec->nmeasures) - (const char *) past) +
		past->values_size;
}

static inline int64_t
span_begin(const Past *past, size_t size, uint32_t i)
{
	return i > 0 ? span_at(past, size, i - 1)->end : past->from;
}

/* Return the first bucket that ends after the time, or the number of buckets if none does */
static inline uint32_t
span_find(const Past *past, size_t size, int64_t time)
{
	uint32_t	lo = 0;
	uint32_t	hi = past->nspans;

	while (lo < hi)
	{
		uint32_t	middle = lo + (hi - lo) / 2;

		if (span_at(past, size, middle)->end <= time)
			lo = middle + 1;
		else
			hi = middle;
	}
	return lo;
}

/* Return the index of a range's first event in the loaded bucket in which the range begins */
static inline uint32_t
begin_index(const RaWindow *piece, RaBegin begin)
{
	return ra_window_bound(piece, begin.time) + begin.skip;
}

static inline uint32_t
span_number(const Past *past, const Span *span)
{
	return (uint32_t) (((const char *) span - (const char *) (past + 1)) / past->span_size);
}

static inline RaWindow *
span_piece(const RaWindow *w, const Span *span)
{
	return span->piece != 0 ? at((const Window *) w, span->piece) : NULL;
}

static inline void
forget_memos(Past *past)
{
	for (int k = 0; k < NMEMOS; k++)
		past->memos[k].last = 0;
}

/* Invalidate all cached distinct counts */
static inline void
forget_counted(Past *past)
{
	for (int k = 0; k < NCOUNTED; k++)
		past->counted[k].to = 0;
}

/* Invalidate the cached distinct counts that depend on event positions in a loaded bucket */
static inline void
forget_counted_pieces(Past *past)
{
	for (int k = 0; k < NCOUNTED; k++)
		if (past->counted[k].in_piece || past->counted[k].begin.skip > 0)
			past->counted[k].to = 0;
}

/* Recompute Past.any_stale */
static inline void
find_stale(Past *past)
{
	past->any_stale = false;
	for (uint32_t i = 0; i < past->nspans; i++)
		past->any_stale |= span_at(past, past->span_size, i)->stale;
}

/* Copy a loaded bucket to this offset of a block, and return the next free offset */
static inline uint32_t
place_piece(RaWindow *to, uint32_t offset, const RaWindow *piece)
{
	memcpy((char *) to + offset, piece, piece->size);
	return offset + (uint32_t) align8(piece->size);
}

#endif							/* RA_CORE_WINDOW_SPANS_H */
