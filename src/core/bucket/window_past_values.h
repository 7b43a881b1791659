/*
 * window_past_values.h
 *	  Per-bucket data for percentiles, mode() and count_same(); for src/core/bucket only.
 *
 * These features cannot be computed from sums.  Each bucket ("span") therefore has quantile samples
 * ("marks", window_marks.h) for each percentile, and value counts (window_counts.h) for the other
 * two.  Like the bucket's other aggregates, both can be rebuilt from the bucket's events alone.
 *
 * A window may reach much further back than these features read, so its older buckets do not keep
 * this data.  If a late event needs it, those buckets are read one after another, and their data is
 * kept for a while.
 *
 * Each feature also caches the state of its last range, and updates that incrementally ("follows"
 * the range) as events enter and leave.  After any other change, the state is rebuilt from the
 * buckets.
 */
#ifndef RA_CORE_WINDOW_PAST_VALUES_H
#define RA_CORE_WINDOW_PAST_VALUES_H

#include "core/bucket/window_counts.h"
#include "core/bucket/window_marks.h"
#include "core/bucket/window_spans.h"

#define RANGE_MARKS 512
#define NLEADERS	32

/* The range that a cached state describes */
typedef struct Followed
{
	RaBegin		begin;
	int64_t		until;			/* complete_from of the window in which the range ends */
	uint32_t	to;				/* the range ends before this slot */
	bool		in_piece;		/* true if that window is a loaded bucket, not the main window */
	uint64_t	epoch;			/* the state is valid only while this equals Past.epoch */
} Followed;

/* State of one percentile, followed by the samples of its range and then those of each bucket */
typedef struct Ranks
{
	Followed	followed;
	int64_t		found;			/* the latest result, around which new buckets are sampled densely */
	int64_t		read;			/* end time of the bucket that was read last */
} Ranks;

/* State of one mode: the most frequent values of its range, by CountedValue.in_range */
typedef struct Leaders
{
	Followed	followed;
	uint32_t	n;
	uint32_t	others;			/* upper bound for the count of any other value */
	int64_t		other_key;		/* lower bound for the key of another value with that count */
	uint32_t	values[NLEADERS];	/* offsets into Counts */
} Leaders;

typedef struct SpanNote
{
	uint64_t	checksum;		/* checksum of the bucket's values */
	bool		missing;		/* true if the bucket has no samples and no counts */
} SpanNote;

/*
 * Header of one measure's data.  It is followed by a SpanNote for each bucket, Ranks for each
 * percentile, Leaders for each mode, and Counts; or by nothing if room.spans is 0.
 */
typedef struct Values
{
	uint32_t	size;
	uint32_t	base;			/* first bucket for which space is reserved */
	uint32_t	first;			/* earlier buckets have no data here */
	uint32_t	whole;			/* all buckets from this one on have their data */
	uint32_t	wanted;			/* the next load reserves space from this bucket on */
	bool		keyless;		/* true if bucket first - 1 has a value without a key */
	int64_t		asked;			/* earliest start of a recent range */
	RaValuesRoom room;
	RaValuesRoom next;			/* see ra_values_make_room() */
} Values;

/* Plan this data for the window's next block, and return its size in bytes */
extern size_t ra_values_grow(const RaWindow *w, const RaWindowSpec *spec, const RaFolding *folding,
							 RaGrowth *growth);

/*
 * Fill in that data, once the new block has its buckets.  The first "old" buckets come from the
 * previous block; "numbers" maps old bucket numbers to new ones, as for ra_seen_make().
 */
extern void ra_values_move(Past *past, const RaWindow *from, const RaWindowSpec *spec,
						   const RaGrowth *growth, uint32_t old, const uint16_t *numbers);

/* The same two steps for a block that keeps its buckets and is about to load one of them */
extern size_t ra_values_make_room(RaWindow *w, const RaWindowSpec *spec, const RaWindow *events);
extern void ra_values_copy(Past *past, const Past *from, const RaWindowSpec *spec);

/* Rebuild the data of bucket i from the events read for "lack".  Returns false if out of space. */
extern bool ra_values_renew(Past *past, const RaWindowSpec *spec, uint32_t i,
							const RaWindow *events, const RaLack *lack);

/*
 * Replace one value in bucket i; "before" or "after" may be NULL.  Returns false if the bucket must
 * be read again.
 */
extern bool ra_values_change(Past *past, const RaWindowSpec *spec, int m, uint32_t i,
							 const RaValue *before, const RaValue *after);

/*
 * A range being read, split into a leading edge, whole buckets and a trailing edge.  See
 * window_past_follow.c.
 */
typedef struct Stretch
{
	RaWindow   *w;
	const RaWindowSpec *spec;
	int			m;
	Past	   *past;
	Values	   *values;
	RaBegin		begin;
	RaWindow   *piece;			/* leading edge: a loaded bucket, or NULL */
	uint32_t	lo;				/* index at which the range begins in it */
	uint32_t	first;			/* whole buckets [first, last) */
	uint32_t	last;
	RaWindow   *until;			/* trailing edge: the window in which the range ends */
	uint32_t	hi;				/* the range ends before this index */
} Stretch;

/* Set up *s for a range, and check that its buckets have all the data needed */
extern RaPastAnswer ra_stretch_open(Stretch *s, RaWindow *w, const RaWindowSpec *spec, int m,
									RaBegin begin, RaWindow *until, uint32_t hi, RaLack *lack);

/* Return a scan over the leading (0) or the trailing (1) edge */
extern KeyScan ra_stretch_edge(const Stretch *s, int edge);

/* Callback that adds a value to a cached state, or removes it.  False invalidates the state. */
typedef bool (*Follower) (void *arg, const Key *key, bool comes);

/* Move a cached state to this range.  Returns false if the state is invalid and must be rebuilt. */
extern bool ra_stretch_follow(const Stretch *s, Followed *followed, Follower follower, void *arg);

/* Record that a cached state describes this range, e.g. after rebuilding it */
extern void ra_stretch_note(const Stretch *s, Followed *followed);

/* ra_past_uncount() for one range, for all percentiles of a measure, and for all its modes */
extern void ra_unfollow(RaWindow *w, const RaWindowSpec *spec, int m, uint32_t slot,
						Followed *followed, Follower follower, void *arg);
extern void ra_ranks_uncount(RaWindow *w, const RaWindowSpec *spec, int m, uint32_t slot);
extern void ra_leaders_uncount(RaWindow *w, const RaWindowSpec *spec, int m, uint32_t slot);

static inline bool
is_searched(const RaSearch *search, int m, int nth)
{
	return search->active && search->m == m && search->nth == nth;
}

/* Accessors */

static inline bool
has_values(const RaMeasureSpec *measure)
{
	return measure->ranked > 0 || measure->tallied > 0;
}

static inline uint32_t
modes_of(const RaMeasureSpec *measure)
{
	return measure->kind != RA_MEASURE_HASH ? measure->tallied : 0;
}

/* Return the address of measure m's data, without checking that there is any */
static inline Values *
values_place(const Past *past, const RaWindowSpec *spec, int m)
{
	char	   *p = (char *) past_seen(past, spec, spec->nmeasures);

	for (int k = 0; k < m; k++)
		if (has_values(&spec->measures[k]))
			p += ((const Values *) (const void *) p)->size;
	return (Values *) (void *) p;
}

/* Return measure m's data, or NULL if no bucket has any */
static inline Values *
past_values(const Past *past, const RaWindowSpec *spec, int m)
{
	Values	   *values;

	if (past == NULL || past->values_size == 0 || !has_values(&spec->measures[m]))
		return NULL;
	values = values_place(past, spec, m);
	return values->room.spans > 0 ? values : NULL;
}

static inline SpanNote *
span_note(const Values *values, uint32_t i)
{
	return (SpanNote *) (uintptr_t) (values + 1) + (i - values->base);
}

/* Is the data of bucket i present and maintained? */
static inline bool
span_has_values(const Values *values, uint32_t i)
{
	return values != NULL && i >= values->first && !span_note(values, i)->missing;
}

static inline size_t
ranks_size(const RaValuesRoom *room)
{
	return sizeof(Ranks) + marks_size(RANGE_MARKS) + room->spans * marks_size(room->marks);
}

static inline Ranks *
values_ranks(const Values *values, int nth)
{
	return (Ranks *) ((uintptr_t) span_note(values, values->base + values->room.spans) +
					  (size_t) nth * ranks_size(&values->room));
}

static inline Marks *
range_marks(const Ranks *ranks)
{
	return (Marks *) (uintptr_t) (ranks + 1);
}

static inline Marks *
span_marks(const Values *values, const Ranks *ranks, uint32_t i)
{
	return (Marks *) ((uintptr_t) range_marks(ranks) + marks_size(RANGE_MARKS) +
					  (i - values->base) * marks_size(values->room.marks));
}

static inline Leaders *
values_leaders(const Values *values, const RaMeasureSpec *measure, uint32_t nth)
{
	return (Leaders *) (void *) values_ranks(values, measure->ranked) + nth;
}

static inline Counts *
values_counts(const Values *values, const RaMeasureSpec *measure)
{
	if (measure->tallied == 0)
		return NULL;
	return (Counts *) (void *) values_leaders(values, measure, modes_of(measure));
}

#endif							/* RA_CORE_WINDOW_PAST_VALUES_H */
