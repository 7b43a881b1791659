/*
 * window_past.h
 *	  Bucketed history: the older events of a large window, kept as aggregates per time bucket.
 *
 * A large merchant's window does not fit in memory.  A window that has grown large therefore stores
 * only its recent events individually, those later than complete_from.  The history follows them in
 * the same block of memory.  It divides the older events into buckets of hundreds or thousands of
 * events, and keeps only the count, sums and extrema of each bucket.
 *
 * In identifiers, "past" stands for the bucketed history, "span" for a bucket, and "piece" for the
 * events of a loaded bucket.  To "fold" events is to turn them into buckets.  A "lack" is a
 * request to read a bucket from the table.
 *
 * A range that begins inside a bucket needs that bucket's events, which only the table has.  The
 * caller is told which bucket to read, and the window keeps that bucket loaded, since the next
 * ranges will begin nearby.  So each event is read once more when it leaves a range, and memory is
 * bounded by the number of buckets.
 *
 * A late, updated or deleted event is applied to the events of its bucket if these are loaded, and
 * otherwise to the bucket's aggregates.  The latter is not always possible: after the minimum is
 * removed, for example, the new minimum is unknown.  The bucket is then marked stale, and is read
 * again before its next use.
 *
 * Percentiles, mode() and count_same() need more than sums: see window_past_values.h.
 *
 * A loaded bucket shows which events it contains, but aggregates do not.  Since the table may be
 * ahead of the changes applied to the window, each bucket records which transactions it reflects
 * (RaAsOf).  If that does not decide whether the bucket already includes a change, the bucket is
 * marked stale.
 *
 * As in window.h, nothing allocates, locks, or fails other than by its return value.
 */
#ifndef RA_CORE_WINDOW_PAST_H
#define RA_CORE_WINDOW_PAST_H

#include "core/bucket/window_seen.h"
#include "core/window/window.h"

/* Which transactions a set of events reflects, like a snapshot's xmin and xmax */
typedef struct RaAsOf
{
	uint64_t	settled;		/* values written by earlier transactions are all included; 0 if
								 * unknown */
	uint64_t	next;			/* nothing from this or a later transaction is included */
} RaAsOf;

/* Parameters that decide when older events are folded into buckets */
typedef struct RaFolding
{
	uint32_t	events;			/* fold windows with this many events; 0: never */
	int64_t		before;			/* fold only events up to this time, and always leave at least
								 * half of "events" unfolded */
	RaAsOf		as_of;			/* transactions that the window reflects */
	uint64_t	told;			/* if > 0, all changes applied since the window was read come from
								 * transactions before this one */
	int64_t		kept_from;		/* no earlier event is needed; see RaWindowSpec.unread */
} RaFolding;

/*
 * State of a percentile search, kept while buckets are read for it (window_past_order.c).  This is
 * only a hint: a wrong state costs time but does not change the result.
 */
typedef struct RaSearch
{
	bool		active;
	int			m;				/* the measure, and which of its percentiles */
	int			nth;
	uint32_t	guesses;
	int64_t		aim;			/* buckets that are read are sampled densely around this key */
	int64_t		low;			/* the result lies between low and high */
	int64_t		high;
} RaSearch;

/* A request to read one bucket from the table: the events later than "from", up to "to" */
typedef struct RaLack
{
	int64_t		from;
	int64_t		to;
	bool		keep;			/* true: keep the bucket loaded, with ra_past_keep(); false: use
								 * ra_past_refresh() */
	uint32_t	events;			/* estimated number of events; 0 if unknown */
	uint32_t	begun;			/* the history's clock when the lookup began; see ra_past_begin() */
	RaAsOf		as_of;			/* set by the caller that reads the events */
	RaSearch	search;			/* zeroed at the start of a lookup, then preserved until the lookup
								 * is complete */
} RaLack;

/* Return the time after which the window covers all events, individually or in buckets */
extern int64_t ra_past_from(const RaWindow *w);

/* Space requirements of the structures in window_counts.h and window_past_values.h */
typedef struct RaCountsRoom
{
	uint64_t	values;
	uint64_t	bytes;
} RaCountsRoom;

typedef struct RaValuesRoom
{
	int64_t		from;			/* keep values for buckets that end after this time */
	int64_t		asked;			/* earliest time needed for late events, or INT64_MAX; "from" takes
								 * it into account */
	uint32_t	spans;			/* maximum number of such buckets */
	uint32_t	marks;			/* quantile samples per bucket and percentile */
	RaCountsRoom counts;
} RaValuesRoom;

/*
 * The plan for a window's next block of memory, when the window grows or is folded.  ra_past_grow()
 * makes the plan.  ra_past_move() builds the new block, while other processes may still read the
 * old one.
 */
typedef struct RaGrowth
{
	RaWindowForm form;
	uint32_t	capacity;
	uint32_t	bytes_capacity;
	int64_t		horizon;		/* buckets that end by this time are dropped */
	int64_t		fold;			/* events up to this time are folded into buckets */
	uint32_t	nfold;			/* number of these events */
	uint32_t	span_events;	/* target number of events per bucket */
	uint32_t	nspans;			/* capacity, in buckets */
	RaAsOf		as_of;			/* transactions that the new buckets reflect */
	RaSeenRoom	seen[RA_MAX_MEASURES];	/* for measures with "distinct" */
	RaValuesRoom values[RA_MAX_MEASURES];	/* for ranked or tallied measures */
	size_t		size;
} RaGrowth;

/*
 * Plan the next block and return its size, or 0 if it would be too large.  The block has room for
 * the event, plus 1/more of the current contents.  No feature may need events up to the horizon.
 */
extern size_t ra_past_grow(const RaWindow *w, const RaWindowSpec *spec, const RaFolding *folding,
						   const RaEvent *event, uint32_t more, int64_t horizon, RaGrowth *growth);
extern RaWindow *ra_past_move(void *mem, const RaWindow *w, const RaWindowSpec *spec,
							  const RaGrowth *growth);

/*
 * Keep a bucket loaded.  "events" is a window with the events that "lack" asked for.
 *
 * ra_past_make_room() unloads the least recently used buckets and returns the size of the next
 * block; ra_past_keep() builds that block.  They return 0 and NULL, respectively, if the window no
 * longer has such a bucket, or if there is not enough room.
 */
extern size_t ra_past_make_room(RaWindow *w, const RaWindowSpec *spec, const RaWindow *events,
								const RaLack *lack);
extern RaWindow *ra_past_keep(void *mem, const RaWindow *w, const RaWindowSpec *spec,
							  const RaWindow *events, const RaLack *lack);

/*
 * Try to load a bucket in place, into the memory of another loaded bucket.  Call this first; if it
 * returns false, use the two functions above.
 */
extern bool ra_past_exchange(RaWindow *w, const RaWindowSpec *spec, const RaWindow *events,
							 const RaLack *lack);

/*
 * Recompute a bucket from its events, in place and without keeping it loaded.  If its values do not
 * fit, the bucket is stale afterwards.
 */
extern void ra_past_refresh(RaWindow *w, const RaWindowSpec *spec, const RaWindow *events,
							const RaLack *lack);

/* The insertion, update or deletion of an event that is not later than complete_from */
typedef struct RaPastChange
{
	int64_t		time;
	uint64_t	key;
	uint64_t	xid;			/* transaction that made the change; 0 if the values below may not
								 * be the ones that the table had */
	uint64_t	told;			/* as in RaFolding, including this change */
	const RaValue *before;		/* one per measure; NULL for an insertion */
	const RaValue *after;		/* likewise; NULL for a deletion */
	int64_t		arrived;		/* grows with the changes of a transaction; 0 if unknown */
} RaPastChange;

/*
 * Apply a change to the history.  Returns true if aggregates were adjusted directly.  That is not
 * idempotent: the same change must not be applied again unless ra_past_doubt() is called first.
 */
extern bool ra_past_change(RaWindow *w, const RaWindowSpec *spec, const RaPastChange *change);

/*
 * Apply a change to a private copy of a history, unless the history includes it already.  If that
 * is unknown, the bucket is marked stale.  change->arrived must be less than the value that
 * ra_past_change() gets for this change, and greater than those for the transaction's earlier ones.
 */
extern void ra_past_replay(RaWindow *w, const RaWindowSpec *spec, const RaPastChange *change);

/*
 * Move an existing event after all other events with the same time.  Does nothing unless its bucket
 * is loaded, since aggregates do not record the order of events.
 */
extern void ra_past_arrive(RaWindow *w, const RaWindowSpec *spec, const RaEvent *event,
						   uint64_t told);

/* Invalidate the bucket that contains the time, because it may differ from the table */
extern void ra_past_doubt(RaWindow *w, int64_t time);

/* Return true if a value was rejected for lack of space.  The next block will then be given more space. */
extern bool ra_past_is_crowded(const RaWindow *w);

/* Take the events from this slot on out of the cached results, before these slots change */
extern void ra_past_uncount(RaWindow *w, const RaWindowSpec *spec, uint32_t slot);

/* Drop all buckets, when no feature needs them any more */
extern void ra_past_forget(RaWindow *w);

/* Describes a bucket, which covers the times later than "from", up to "to" */
typedef struct RaSpanExtent
{
	int64_t		from;
	int64_t		to;
	uint32_t	events;
	bool		stale;
} RaSpanExtent;

/* Return the number of buckets, and describe bucket i */
extern uint32_t ra_past_spans(const RaWindow *w);
extern RaSpanExtent ra_past_span(const RaWindow *w, uint32_t i);

/* Return the first bucket that ends after the time, or the number of buckets if none does */
extern uint32_t ra_past_span_after(const RaWindow *w, int64_t time);

/*
 * Reading the history.
 *
 * These functions cover the part of a range that precedes the window "until", which is either w
 * itself or one of its loaded buckets.  They return false if a bucket must be read first; *lack
 * then says which one.  With "note" they update hints and cached results, which requires an
 * exclusive lock on the window.
 */

/* The start of a range: after "time", and after the first "skip" events of the next microsecond */
typedef struct RaBegin
{
	int64_t		time;
	uint32_t	skip;
} RaBegin;

/*
 * Start a lookup.  Call this before reading the first range, and again when the lookup restarts
 * after a bucket was read.  Loaded buckets that are used (with "note") from now on stay loaded
 * until the next call, because the lookup needs all of them at once.
 */
extern void ra_past_begin(const RaWindow *w, RaLack *lack);

/* Return the events of the bucket that contains the time, or NULL if it is not loaded */
extern RaWindow *ra_past_piece(RaWindow *w, const RaWindowSpec *spec, int64_t time, bool note,
							   RaLack *lack);

/*
 * Add the range to *result, which holds the aggregate of the events that follow the range.  Sets
 * *fits to false if the decimals have no common scale at which they fit in 128 bits.
 */
extern bool ra_past_aggregate(RaWindow *w, const RaWindowSpec *spec, int m, RaBegin begin,
							  const RaWindow *until, int want, bool note, RaAggregate *result,
							  bool *fits, RaLack *lack);

/*
 * Compute count(DISTINCT measure m) over the events from "begin" to just before index hi of
 * "until", plus self, as ra_window_distinct() does.  nth identifies one of the measure's ranges.  A
 * range close to the previous one with that nth is cheap; any other costs O(distinct values).
 */
extern bool ra_past_distinct(RaWindow *w, const RaWindowSpec *spec, int m, int nth, RaBegin begin,
							 const RaWindow *until, uint32_t hi, const RaValue *self,
							 bool self_next, bool note, uint64_t *n, RaLack *lack);

/* Set *any to whether an event in such a range counts for measure m and has this hash */
extern bool ra_past_same(RaWindow *w, const RaWindowSpec *spec, int m, RaBegin begin,
						 const RaWindow *until, uint32_t hi, uint64_t hash, bool note, bool *any,
						 RaLack *lack);

/*
 * Fetch the value of measure m from the first event that counts for m, or from the last event that
 * counts for measure "which".  *any says whether there is such an event; *found says whether there
 * is one and its value counts for m.
 */
extern bool ra_past_first(RaWindow *w, const RaWindowSpec *spec, int m, RaBegin begin,
						  const RaWindow *until, bool note, bool *any, RaValue *value,
						  RaLack *lack);
extern bool ra_past_last(RaWindow *w, const RaWindowSpec *spec, int m, int which, RaBegin begin,
						 const RaWindow *until, bool note, bool *found, RaValue *value,
						 RaLack *lack);

/* Advance *begin past the last event that counts for measure m, if the range has one */
extern bool ra_past_since(RaWindow *w, const RaWindowSpec *spec, int m, RaBegin *begin,
						  const RaWindow *until, bool note, RaLack *lack);

typedef enum RaPastAnswer
{
	RA_PAST_KNOWN,
	RA_PAST_LACKING,			/* *lack says which bucket to read first */
	RA_PAST_UNKNOWN				/* the caller must read all events of the range */
} RaPastAnswer;

/* Do the buckets keep the data that the next three functions need? */
extern bool ra_past_has_values(const RaWindow *w);

/*
 * The counterparts of ra_window_percentile(), ra_window_count_same() and ra_window_mode(), for a
 * range that ends before index hi of "until".  They always update hints, as if called with "note".
 * *needed receives the size in bytes that ra_window_mode() would return.
 */
extern RaPastAnswer ra_past_percentile(RaWindow *w, const RaWindowSpec *spec, int m, int nth,
									   RaBegin begin, RaWindow *until, uint32_t hi,
									   const RaValue *self, double fraction, bool continuous,
									   RaPercentile *result, RaLack *lack);
extern RaPastAnswer ra_past_count_same(RaWindow *w, const RaWindowSpec *spec, int m, int nth,
									   RaBegin begin, RaWindow *until, uint32_t hi, uint64_t hash,
									   bool hash_next, uint64_t *n, RaLack *lack);
extern RaPastAnswer ra_past_mode(RaWindow *w, const RaWindowSpec *spec, int m, int nth,
								 RaBegin begin, RaWindow *until, uint32_t hi, const RaValue *self,
								 bool *with_self, RaValues *to, size_t room, size_t *needed,
								 RaLack *lack);

#endif							/* RA_CORE_WINDOW_PAST_H */
