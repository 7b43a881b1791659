/*
 * window_past_distinct.c
 *	  count(DISTINCT x) and is_new(x) over ranges that begin in the bucketed history.
 *
 * A range has three parts: the events of the loaded bucket in which it begins, whole buckets, whose
 * values window_seen.h records, and the events of the window in which it ends.
 *
 * A feature's range slides with each event: some values leave at the start, and some enter at the
 * end.  So the last counts are cached, and updated by searching the rest of the range for each
 * value that leaves or enters.
 */
#include <string.h>

#include "core/bucket/window_past.h"
#include "core/bucket/window_past_values.h"
#include "core/window/window.h"
#include "core/window/window_slots.h"

/* A cached count is reused if each end of its range moves by at most this many events */
#define FAR 2048

typedef struct Counting
{
	const RaWindowSpec *spec;
	int			m;
	const RaSeen *seen;
	uint32_t	first;			/* whole buckets [first, last) */
	uint32_t	last;
	const Window *piece;		/* loaded bucket before them, or NULL */
	uint32_t	begin;			/* slot at which the range begins in that bucket */
	const Window *until;		/* window in which the range ends */
} Counting;

static bool begin_counting(const RaWindow *w, const RaWindowSpec *spec, int m, RaBegin begin,
						   Range range, const RaWindow *until, Counting *c);
static uint32_t count_all(const Counting *c, uint32_t end);
static bool range_has_value(const Counting *c, uint32_t end, uint64_t hash);
static bool spans_have_value(const Counting *c, uint64_t hash);
static bool is_first_occurrence(const Counting *c, uint32_t slot);
static bool move_begin(const Past *past, const RaWindow *w, const Counting *c, RaBegin begin,
					   Counted *counted);
static bool is_last_occurrence(const Counting *c, const Window *piece, uint32_t span, uint32_t slot,
							   uint32_t end);
static bool is_sure(const Past *past, uint32_t unsure, RaLack *lack);
static const Counted *find_counted(const Past *past, int m, int nth, bool in_piece);
static void note_counted(Past *past, const Counted *counted);

bool
ra_past_distinct(RaWindow *w, const RaWindowSpec *spec, int m, int nth, RaBegin begin,
				 const RaWindow *until, uint32_t hi, const RaValue *self, bool self_next, bool note,
				 uint64_t *n, RaLack *lack)
{
	Past	   *past = past_of(w);
	Range		range = ra_span_range(w, begin, until, note);
	uint32_t	end = ((const Window *) until)->start + hi;
	const Counted *before = find_counted(past, m, nth, until != w);
	Counted		counted = {0};
	Counting	c;

	if (range.within && ra_span_open(w, range.first, note, lack) == NULL)
		return false;
	(void) begin_counting(w, spec, m, begin, range, until, &c);
	/* a cached count does not reflect changes to a stale bucket, so such a bucket must be read first */
	if (!ra_span_fresh(past, c.first, c.last, lack))
		return false;
	if (before != NULL && (until == w || before->until == until->complete_from))
		counted = *before;

	/* check for unsure buckets, unless that was done for these buckets when the count was cached */
	if ((counted.to == 0 || !range.within ||
		 counted.begin.time <= span_begin(past, past->span_size, range.first) ||
		 counted.begin.time >= span_at(past, past->span_size, range.first)->end) &&
		!is_sure(past, ra_seen_any_unsure(c.seen, c.first, c.last), lack))
		return false;
	if (counted.to == 0 || (counted.to > end ? counted.to - end : end - counted.to) > FAR ||
		!move_begin(past, w, &c, begin, &counted))
		counted.n = count_all(&c, end);
	else
	{
		for (; counted.to < end; counted.to++)
			counted.n += is_first_occurrence(&c, counted.to);
		while (counted.to > end)
			counted.n -= is_first_occurrence(&c, --counted.to);
	}
	if (note)
	{
		counted.in_piece = until != w;
		counted.until = until->complete_from;
		counted.begin = begin;
		counted.to = end;
		counted.m = (uint16_t) m;
		counted.nth = (uint16_t) nth;
		note_counted(past, &counted);
	}

	*n = counted.n;
	if (self == NULL || self->state == RA_VALUE_NONE)
		return true;
	/* for a stored event, its distance shows whether it is the first occurrence */
	if (self_next && end < window_end(c.until) &&
		distances_get(hash_distances(c.until, spec, m), end) != 0 &&
		hashes_get(hash_values(c.until, spec, m), end) == self->v.h)
		*n += is_first_occurrence(&c, end);
	else
		*n += !range_has_value(&c, end, self->v.h);
	return true;
}

bool
ra_past_same(RaWindow *w, const RaWindowSpec *spec, int m, RaBegin begin, const RaWindow *until,
			 uint32_t hi, uint64_t hash, bool note, bool *any, RaLack *lack)
{
	Range		range = ra_span_range(w, begin, until, note);
	Counting	c;

	if ((range.within && ra_span_open(w, range.first, note, lack) == NULL) ||
		!ra_span_fresh(past_of(w), range.first + range.within, range.last, lack))
		return false;
	(void) begin_counting(w, spec, m, begin, range, until, &c);
	*any = range_has_value(&c, c.until->start + hi, hash);
	return *any || is_sure(past_of(w), ra_seen_unsure(c.seen, hash, c.first, c.last), lack);
}

/* Return true if "unsure" is RA_SEEN_GONE; otherwise request that bucket in *lack */
static bool
is_sure(const Past *past, uint32_t unsure, RaLack *lack)
{
	if (unsure != RA_SEEN_GONE)
		ra_span_lacks(past, unsure, false, lack);
	return unsure == RA_SEEN_GONE;
}

void
ra_past_uncount(RaWindow *w, const RaWindowSpec *spec, uint32_t slot)
{
	Past	   *past = past_of(w);

	for (int m = 0; m < spec->nmeasures && past->values_size > 0; m++)
	{
		ra_ranks_uncount(w, spec, m, slot);
		ra_leaders_uncount(w, spec, m, slot);
	}
	for (int k = 0; k < NCOUNTED; k++)
	{
		Counted    *counted = &past->counted[k];
		Counting	c;

		if (counted->to <= slot || counted->in_piece)
			continue;
		/* take the slots out one by one, since they are usually few; if that is not possible, drop the cached count */
		if (slot <= ((const Window *) w)->start || counted->to - slot > FAR ||
			!begin_counting(w, spec, counted->m, counted->begin,
							ra_span_range(w, counted->begin, w, false), w, &c))
			counted->to = 0;
		while (counted->to > slot)
			counted->n -= is_first_occurrence(&c, --counted->to);
	}
}

/* Set up *c for a range.  Returns false if it begins inside a bucket that is not loaded. */
static bool
begin_counting(const RaWindow *w, const RaWindowSpec *spec, int m, RaBegin begin, Range range,
			   const RaWindow *until, Counting *c)
{
	const Past *past = past_of(w);
	const RaWindow *piece;

	*c = (Counting) {.spec = spec, .m = m, .seen = past_seen(past, spec, m),
		.first = range.first + range.within, .last = range.last, .until = (const Window *) until};
	if (!range.within)
		return true;
	piece = span_piece(w, span_at(past, past->span_size, range.first));
	if (piece == NULL)
		return false;
	c->piece = (const Window *) piece;
	c->begin = c->piece->start + begin_index(piece, begin);
	return true;
}

/* Count the distinct values of the range up to slot "end" from scratch */
static uint32_t
count_all(const Counting *c, uint32_t end)
{
	uint32_t	n = ra_seen_count(c->seen, c->first, c->last);
	uint32_t	start = c->until->start;
	Distances	distances = hash_distances(c->until, c->spec, c->m);
	Hashes		hashes = hash_values(c->until, c->spec, c->m);

	for (uint32_t p = start; p < end; p++)
		if (distances_get(distances, p) > p - start)
			n += !spans_have_value(c, hashes_get(hashes, p));
	if (c->piece == NULL)
		return n;
	distances = hash_distances(c->piece, c->spec, c->m);
	hashes = hash_values(c->piece, c->spec, c->m);
	for (uint32_t p = c->begin; p < window_end(c->piece); p++)
		if (distances_get(distances, p) > p - c->begin)
			n += !ra_seen_within(c->seen, hashes_get(hashes, p), c->first, c->last);
	return n;
}

/* Does the value occur in the range before slot "end"? */
static bool
range_has_value(const Counting *c, uint32_t end, uint64_t hash)
{
	return spans_have_value(c, hash) ||
		ra_window_find_hash(c->until, c->spec, c->m, c->until->start, end, hash) != NOWHERE;
}

/* Does the value occur in the part of the range that precedes its last window? */
static bool
spans_have_value(const Counting *c, uint64_t hash)
{
	return ra_seen_within(c->seen, hash, c->first, c->last) ||
		(c->piece != NULL && ra_seen_within(c->seen, hash, c->first - 1, c->first) &&
		 ra_window_find_hash(c->piece, c->spec, c->m, c->begin, window_end(c->piece), hash) !=
		 NOWHERE);
}

/* Is the event in this slot of the last window the first one with its value in the range? */
static bool
is_first_occurrence(const Counting *c, uint32_t slot)
{
	return distances_get(hash_distances(c->until, c->spec, c->m), slot) > slot - c->until->start &&
		!spans_have_value(c, hashes_get(hash_values(c->until, c->spec, c->m), slot));
}

/*
 * Move the start of a cached count from counted->begin to "begin".  The events between the two
 * leave or re-enter the range; each value is counted at its last occurrence.  Returns false if
 * these events are not loaded, or are too many.
 */
static bool
move_begin(const Past *past, const RaWindow *w, const Counting *c, RaBegin begin, Counted *counted)
{
	size_t		size = past->span_size;
	bool		back = begin.time < counted->begin.time;
	int64_t		from = back ? begin.time : counted->begin.time;
	int64_t		to = back ? counted->begin.time : begin.time;
	uint32_t	span = span_find(past, size, from);
	uint32_t	moved = 0;
	uint32_t	events = 0;

	if (begin.skip > 0 || counted->begin.skip > 0)
		return from == to && begin.skip == counted->begin.skip;
	for (; from < to && span < c->last && span_begin(past, size, span) < to; span++)
	{
		const RaWindow *piece = span_piece(w, span_at(past, size, span));
		uint32_t	i;
		uint32_t	end;

		if (piece == NULL)
			return false;
		i = ra_window_bound(piece, from);
		end = ra_window_bound(piece, to);
		events += end - i;
		if (events > FAR)
			return false;
		for (; i < end; i++)
			moved += is_last_occurrence(c, (const Window *) piece, span,
										((const Window *) piece)->start + i, counted->to);
	}
	/* give up if the old or the new start lies beyond the buckets */
	if (to > c->until->head.complete_from)
		return false;
	counted->n += back ? moved : -moved;
	return true;
}

/* Is the event in this slot of a loaded bucket the last one with its value before slot "end"? */
static bool
is_last_occurrence(const Counting *c, const Window *piece, uint32_t span, uint32_t slot,
				   uint32_t end)
{
	uint64_t	hash;

	if (distances_get(hash_distances(piece, c->spec, c->m), slot) == 0)
		return false;
	hash = hashes_get(hash_values(piece, c->spec, c->m), slot);
	return !ra_seen_within(c->seen, hash, span + 1, c->last) &&
		ra_window_find_hash(piece, c->spec, c->m, slot + 1, window_end(piece), hash) == NOWHERE &&
		ra_window_find_hash(c->until, c->spec, c->m, c->until->start, end, hash) == NOWHERE;
}

static const Counted *
find_counted(const Past *past, int m, int nth, bool in_piece)
{
	for (int k = 0; k < NCOUNTED; k++)
		if (past->counted[k].to > 0 && past->counted[k].m == m && past->counted[k].nth == nth &&
			past->counted[k].in_piece == in_piece)
			return &past->counted[k];
	return NULL;
}

static void
note_counted(Past *past, const Counted *counted)
{
	Counted    *place = (Counted *) (uintptr_t) find_counted(past, counted->m, counted->nth,
														   counted->in_piece);

	if (place == NULL)
		place = &past->counted[past->next_counted++ % NCOUNTED];
	*place = *counted;
}
