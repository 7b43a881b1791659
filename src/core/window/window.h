/*
 * window.h
 *	  One entity's events in time order, and exact aggregates over any part
 *	  of them.
 *
 * A window is one contiguous, position-independent block of memory (no
 * pointers), so that it can be copied with memcpy, live in shared memory or
 * in a backend's own.  It holds, for every event of one entity, the event
 * time, a hash of the event's key, and one column per measure.  A measure is
 * a (value, filter) pair that some feature aggregates.  Events stand sorted by
 * time.  Among equal times they are sorted by the last measure if the window is
 * "ordered"; apart from that, the later arrival stands behind the earlier one.
 *
 * Sums are prefix sums, so a range costs two look-ups whatever its length.
 * Integers wrap modulo 2^64 (squares: 2^128); a range's true sum is exact
 * because ra_window_add() refuses an event (RA_WINDOW_RANGE) once the sum of
 * the absolute values held would reach 2^62.  That concerns measures with sum
 * or sumsq; others take any integer.
 *
 * Keys tell apart events of the same time only.  They must be good hashes: a
 * window keeps 48 bits of them.
 *
 * Decimals are integers times a power of ten.  A window keeps all decimals of a
 * measure with one scale, which is as large as they need, so that each column
 * of decimals costs what its values cost and not what its type allows.  How many
 * decimals a value is displayed with is kept as well, since SQL's aggregates
 * hand it on.
 *
 * Small integers take less memory than large ones, and decimals that are all
 * displayed alike less than others.  What a window has room for is its form;
 * ra_window_form() tells which one its events need.
 *
 * A window may be for the first events only.  What comes behind these is not kept, so
 * once one of them goes, the window is complete from nowhere on.
 *
 * Nothing here allocates, locks, or fails other than by its return value.
 */
#ifndef RA_CORE_WINDOW_H
#define RA_CORE_WINDOW_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* as aligned as palloc() and a shared-memory allocator make it */
__extension__ typedef __int128 ra_int128 __attribute__((aligned(8)));
__extension__ typedef unsigned __int128 ra_uint128 __attribute__((aligned(8)));

#define RA_MAX_MEASURES 64		/* measures of one entity */
#define RA_FRACTIONS	4		/* see RaWindowSpec */

typedef enum RaMeasureKind
{
	RA_MEASURE_COUNT,			/* no value: count(*) FILTER (...) */
	RA_MEASURE_INT,				/* 64-bit integers, also decimals */
	RA_MEASURE_FLOAT,			/* doubles */
	RA_MEASURE_HASH,			/* 64-bit hashes, for count(DISTINCT x) */
	RA_MEASURE_WORD,			/* 8 opaque bytes, for lag(x) and first(x) */
	RA_MEASURE_BYTES			/* opaque bytes of any length, likewise */
} RaMeasureKind;

/* What the features that read a measure need of it */
typedef struct RaMeasureSpec
{
	uint8_t		kind;			/* RaMeasureKind */
	bool		always;			/* every event counts: no filter, never NULL */
	bool		sum;			/* INT, FLOAT: sum or avg wanted */
	bool		sumsq;			/* INT, FLOAT: stddev or variance wanted (implies sum) */
	bool		minmax;			/* INT, FLOAT: min or max wanted */
	bool		decimal;		/* INT: values have scales, and can be NaN or infinite */
	uint8_t		ranked;			/* INT, FLOAT: so many features want a percentile */
	uint8_t		tallied;		/* so many want the mode; HASH: count_same() */
	bool		distinct;		/* HASH: count(DISTINCT) or is_new() wanted of a window's past */
	int64_t		span;			/* HASH: > 0: ranges end less than this after they
								 * begin, see ra_window_distinct() ... */
	int			begin;			/* ... and the number of the longest one's begin */
} RaMeasureSpec;

/* The columns of a window; the same for all entities of one definition */
typedef struct RaWindowSpec
{
	int			nmeasures;
	uint32_t	earliest;		/* > 0: only so many events are kept, the first ones */
	RaMeasureSpec measures[RA_MAX_MEASURES];

	/*
	 * Hints for large windows (window_past.h), by measure: the fractions of its first percentiles,
	 * and how much less time than the window keeps is read by those and by what is tallied
	 */
	float		fractions[RA_MAX_MEASURES][RA_FRACTIONS];
	int64_t		unread[RA_MAX_MEASURES];

	bool		ordered;		/* the last measure, a WORD or BYTES that every event has, sorts
								 * the events of equal time */
} RaWindowSpec;

/* How an event counts for a measure */
typedef enum RaValueState
{
	RA_VALUE_NONE,				/* filtered out, or NULL */
	RA_VALUE_FINITE,
	RA_VALUE_NAN,				/* the rest: RA_MEASURE_INT only; doubles carry their own */
	RA_VALUE_PINF,
	RA_VALUE_NINF
} RaValueState;

typedef struct RaValue
{
	uint8_t		state;			/* RaValueState */
	uint8_t		dscale;			/* INT: decimals to display; 0 unless it is a decimal */
	int8_t		scale;			/* INT: the value is v.i / 10^scale; likewise */
	bool		known;			/* HASH: v.h is there, even if the event doesn't count */
	uint32_t	len;			/* BYTES: length */
	union
	{
		int64_t		i;			/* INT */
		double		f;			/* FLOAT */
		uint64_t	h;			/* HASH, WORD */
		const void *p;			/* BYTES */
	}			v;
} RaValue;

typedef struct RaEvent
{
	int64_t		time;			/* microseconds, any epoch */
	uint64_t	key;			/* hash of the event's key */
	const RaValue *values;		/* one per measure */
} RaEvent;

/* Opaque to callers but for the counters, which they may read */
typedef struct RaWindow
{
	uint32_t	size;			/* bytes of the whole block */
	uint32_t	capacity;		/* events there is room for */
	uint32_t	count;			/* events held */
	uint32_t	bytes_capacity; /* room for values of RA_MEASURE_BYTES */
	uint32_t	bytes_used;		/* of it, incl. garbage of removed events */
	uint32_t	bytes_live;		/* of it, without the garbage: what a copy uses */
	int64_t		complete_from;	/* all events later than this are held */
	uint32_t	past;			/* where the earlier ones' aggregates are (window_past.h), or 0 */
	uint32_t	reserved;
	/* implementation's own fields follow in the block */
} RaWindow;

/* What a window has room for, besides the number of its events */
typedef struct RaWindowForm
{
	uint64_t	long_sums;		/* bit m: measure m can hold integers of any size */
	uint64_t	dscales;		/* bit m: ... decimals that are displayed differently */
	int8_t		scale[RA_MAX_MEASURES];	/* decimals are kept times 10^scale */
} RaWindowForm;

typedef enum RaWindowResult
{
	RA_WINDOW_OK,				/* added */
	RA_WINDOW_REPLACED,			/* the key was there: value replaced, event now
								 * placed like a new one */
	RA_WINDOW_FULL,				/* no room, or less than 1/16 to win by compacting,
								 * or another form is needed: nothing changed;
								 * copy to a larger one, retry */
	RA_WINDOW_RANGE,			/* a sum could overflow: nothing changed */
	RA_WINDOW_OLD				/* time <= complete_from: nothing changed */
} RaWindowResult;

/* A sum of doubles without rounding, and one of their squares: see window_doubles.c */
typedef struct RaDoubles
{
	ra_int128	sum;			/* times 2^scale */
	uint64_t	squares[4];		/* times 2^(2 * scale); the lowest word first */
	int			scale;
	bool		cut;			/* values were too different: the lowest bits are gone */
} RaDoubles;

/* The aggregate of a range; which fields are filled depends on the measure */
typedef struct RaAggregate
{
	uint64_t	n;				/* values that count, special ones included */
	uint64_t	nan;			/* of them.  Filled for INT, and for FLOAT with sums: all zero, */
	uint64_t	pinf;			/* and fsum or fsxx not finite, means that finite values */
	uint64_t	ninf;			/* overflowed, where float8 sums fail */
	ra_int128	sum;			/* INT, finite values: times 10^scale, */
	ra_uint128	sumsq;			/* times 10^(2 * scale), */
	ra_int128	min;			/* and these valid if n > nan + pinf + ninf */
	ra_int128	max;
	int			scale;
	int			dscale;			/* decimals to display: the most that a value has, */
	int			min_dscale;		/* and those of the last value that is the smallest ... */
	int			max_dscale;		/* ... or the largest */
	double		fsum;			/* FLOAT: sum, and sum of squared deviations, rounded once; */
	double		fsxx;			/* NaN and infinities as float8's own aggregates treat */
	double		fmin;			/* them (for avg(), add 0.0 to fsum: it may be -0); */
	double		fmax;			/* fmin, fmax: NaN greatest; all valid if n > 0 */
	RaDoubles	doubles;		/* the sums of the finite values, if any are wanted */
} RaAggregate;

/* What stands at a fraction of the way through sorted values */
typedef struct RaPercentile
{
	uint64_t	n;				/* values that count; if > 0: */
	RaValue		value;
	double		between;		/* > 0: so far on the way from there ... */
	RaValue		next;			/* ... to the value behind it */
} RaPercentile;

#define RA_WANT_COUNT	0x00
#define RA_WANT_SUM		0x01
#define RA_WANT_SUMSQ	0x02
#define RA_WANT_MIN		0x04
#define RA_WANT_MAX		0x08
#define RA_WANT_ORDER	0x10	/* percentiles: not of ra_window_aggregate() */

/*
 * Bytes needed for a window of that capacity; 0 if that exceeds
 * RA_WINDOW_MAX_SIZE (bytes_capacity may be a sum that 32 bits don't hold).
 */
#define RA_WINDOW_MAX_SIZE	((size_t) 1 << 30)
extern size_t ra_window_size(const RaWindowSpec *spec, const RaWindowForm *form,
							 uint32_t capacity, uint64_t bytes_capacity);

/*
 * Make an empty window in mem (8-byte aligned, of at least ra_window_size()).  form
 * NULL, here and above: the smallest.
 */
extern RaWindow *ra_window_init(void *mem, const RaWindowSpec *spec, const RaWindowForm *form,
								uint32_t capacity, uint32_t bytes_capacity, int64_t complete_from);

/* The form that the window's events and one more need */
extern void ra_window_form(const RaWindow *w, const RaWindowSpec *spec, const RaEvent *event,
						   RaWindowForm *form);

/*
 * Copy src's events and complete_from into dst, an empty window with room for
 * them and of a form that they allow; drops garbage bytes.  The way to grow, to
 * shrink, and to compact.
 */
extern void ra_window_copy(RaWindow *dst, const RaWindow *src, const RaWindowSpec *spec);

/* The same without the events before index lo, and without complete_from */
extern void ra_window_copy_from(RaWindow *dst, const RaWindow *src, const RaWindowSpec *spec,
								uint32_t lo);

/*
 * Add an event, or replace the one with its key (at the same time).  Appending
 * costs O(1) per measure (HASH: a look back for the same value within the span), a late event
 * O(events behind it).  BYTES must not point into the window itself.
 */
extern RaWindowResult ra_window_add(RaWindow *w, const RaWindowSpec *spec, const RaEvent *event);

/* Compare two values of the measure that sorts an ordered window: unsigned words, or bytewise */
extern int	ra_window_compare_order(RaMeasureKind kind, const RaValue *a, const RaValue *b);

/* Bytes an event needs in the RA_MEASURE_BYTES area */
extern uint32_t ra_window_event_bytes(const RaWindowSpec *spec, const RaEvent *event);

/* Remove the event with that time and key; false if it isn't there */
extern bool ra_window_remove(RaWindow *w, const RaWindowSpec *spec, int64_t time, uint64_t key);

/* Remove the events from index lo on */
extern void ra_window_cut(RaWindow *w, const RaWindowSpec *spec, uint32_t lo);

/* The event at index i, with a value for each measure in "values"; BYTES point into the window */
extern RaEvent ra_window_event(const RaWindow *w, const RaWindowSpec *spec, uint32_t i,
							   RaValue *values);

/*
 * Forget events with time <= horizon; sets complete_from (never backwards).
 * Returns how many were dropped.
 */
extern uint32_t ra_window_trim(RaWindow *w, const RaWindowSpec *spec, int64_t horizon);

/* Index of the first event later than time (= number of events up to time) */
extern uint32_t ra_window_bound(const RaWindow *w, int64_t time);

/*
 * The same, with a hint where the nth such index was; if somebody leaves one:
 * by time it moves little, so that it is found near.  RA_WINDOW_NOW instead of
 * n: that of the event being scored, where ranges end.
 */
#define RA_WINDOW_NOW	(-1)
extern uint32_t ra_window_begin(const RaWindow *w, const RaWindowSpec *spec, int nth, int64_t time);
extern void ra_window_note_begin(RaWindow *w, const RaWindowSpec *spec, int nth, uint32_t lo);

/*
 * Note the extremum of the range for ra_window_aggregate(), which then finds it
 * in O(1), as well for ranges that begin and end a little later.  INT only; nth
 * tells apart what is noted of one measure.
 */
extern void ra_window_note_extremum(RaWindow *w, const RaWindowSpec *spec, int m, int nth,
									uint32_t lo, uint32_t hi, bool max);

/* Note the number of distinct values for ra_window_distinct(), likewise */
extern void ra_window_note_distinct(RaWindow *w, const RaWindowSpec *spec, int m, int nth,
									uint32_t lo, uint32_t hi);

/* Index of the event with that time and key, or -1 */
extern int64_t ra_window_find(const RaWindow *w, int64_t time, uint64_t key);

/* The same, if it is known that ra_window_bound() of the time is hi */
extern int64_t ra_window_find_before(const RaWindow *w, uint32_t hi, int64_t time, uint64_t key);

/* Time of the event at index i */
extern int64_t ra_window_time(const RaWindow *w, uint32_t i);

/*
 * Aggregate measure m over the events [lo, hi) and, if self is not NULL, one
 * more value behind them.  O(1) for counts and integer sums; O(block + n /
 * block) for min and max, unless noted.
 *
 * False: that value and the others have no scale in common with which 128 bits
 * are enough; the result is void.  Only decimals can be that different.
 */
extern bool ra_window_aggregate(const RaWindow *w, const RaWindowSpec *spec, int m,
								uint32_t lo, uint32_t hi, const RaValue *self,
								int want, RaAggregate *result);

/*
 * count(DISTINCT value) over [lo, hi) and self: O(n) with a small constant,
 * less if a similar range was noted.
 * self_next: self is the event at index hi, if that is held.  If the measure
 * has a span, times within the range, and self's, must not differ by more.
 */
extern uint64_t ra_window_distinct(const RaWindow *w, const RaWindowSpec *spec, int m,
								   uint32_t lo, uint32_t hi, const RaValue *self,
								   bool self_next);

/*
 * The percentile of the values of [lo, hi) and self, as SQL's percentile_cont() (if
 * continuous) or percentile_disc() finds it.  O(1) if a similar range was noted for
 * the same fraction, as one percentile of each "nth" of a measure is; else O(n), a
 * few times.
 */
extern void ra_window_percentile(const RaWindow *w, const RaWindowSpec *spec, int m, int nth,
								 uint32_t lo, uint32_t hi, const RaValue *self, double fraction,
								 bool continuous, RaPercentile *result);
extern void ra_window_note_percentile(RaWindow *w, const RaWindowSpec *spec, int m, int nth,
									  uint32_t lo, uint32_t hi, double fraction);

/* Which of n > 0 values these two take, counted from 0 */
extern void ra_window_ranks(uint64_t n, double fraction, bool continuous, uint64_t *first,
							uint64_t *second, double *between);

/*
 * How many events of [lo, hi) have that hash, or "most" if these are more.  O(that many);
 * and O(n) with a small constant to find the last one, unless hash_next: the event at index hi
 * may have the hash, too, and is as near to the others as the measure's span demands.
 */
extern uint64_t ra_window_same(const RaWindow *w, const RaWindowSpec *spec, int m, uint32_t lo,
							   uint32_t hi, uint64_t hash, bool hash_next, uint64_t most);

/*
 * The same without a limit.  A frequent hash takes O(1) if it was noted with a similar range,
 * as one range of each "nth" of a measure is.  The second function notes them as well.
 */
extern uint64_t ra_window_count_same(const RaWindow *w, const RaWindowSpec *spec, int m, int nth,
									 uint32_t lo, uint32_t hi, uint64_t hash, bool hash_next);
extern uint64_t ra_window_note_same(RaWindow *w, const RaWindowSpec *spec, int m, int nth,
									uint32_t lo, uint32_t hi, uint64_t hash, bool hash_next);

/* Values that were copied; BYTES stand behind them, 8-byte aligned */
typedef struct RaValues
{
	uint64_t	n;
	RaValue		values[];
} RaValues;

/* Copy the values of [lo, hi) if there is room; returns how many bytes that takes at most */
extern size_t ra_window_values(const RaWindow *w, const RaWindowSpec *spec, int m, uint32_t lo,
							   uint32_t hi, RaValues *to, size_t room);

/*
 * Like ra_window_values(), but leaves out what does not matter for the mode of [lo, hi) and self.
 * That mode is the one of the values copied and, if *with_self, of self behind them.  Of equal
 * values, the last one tells how it is displayed.
 *
 * O(log n) if a similar range was noted, as one range of each "nth" of a measure is; else O(n).
 * WORD and BYTES have no order here, so all that are most frequent are copied.
 */
extern size_t ra_window_mode(const RaWindow *w, const RaWindowSpec *spec, int m, int nth,
							 uint32_t lo, uint32_t hi, const RaValue *self, bool *with_self,
							 RaValues *to, size_t room);
extern void ra_window_note_mode(RaWindow *w, const RaWindowSpec *spec, int m, int nth, uint32_t lo,
								uint32_t hi);

/* Index behind the last event of [lo, hi) that counts for measure m; lo if there is none */
extern uint32_t ra_window_since(const RaWindow *w, const RaWindowSpec *spec, int m, uint32_t lo,
								uint32_t hi);

/*
 * The value of measure m in the last event among [lo, hi) that counts for
 * measure "which"; or the first value that counts: true and *value, whose BYTES
 * point into w; false if there is no such event, or its value doesn't count.
 * O(log n).
 */
extern bool ra_window_last(const RaWindow *w, const RaWindowSpec *spec, int m, int which,
						   uint32_t lo, uint32_t hi, RaValue *value);
extern bool ra_window_first(const RaWindow *w, const RaWindowSpec *spec, int m,
							uint32_t lo, uint32_t hi, RaValue *value);

#endif							/* RA_CORE_WINDOW_H */
