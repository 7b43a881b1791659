/*
 * window_past.c
 *	  Growing a large window, and folding its older events into buckets.
 *
 * See window_past.h for an overview, and window_spans.h for the memory layout.
 */
#include <string.h>

#include "core/bucket/window_past.h"
#include "core/bucket/window_past_values.h"
#include "core/window/window.h"
#include "core/window/window_slots.h"

static void build_past(RaWindow *to, const RaWindow *from, const RaWindowSpec *spec,
					   const RaGrowth *growth);
static void append_old(Past *past, const RaWindow *from, const RaWindowSpec *spec,
					   const RaGrowth *growth, uint16_t *numbers);
static uint32_t new_span_end(const RaWindow *from, const RaGrowth *growth, uint32_t lo);
static void seen_room(const RaWindow *w, const RaWindowSpec *spec, int m, const RaGrowth *growth,
					  RaSeenRoom *room);
static void seen_need(const RaSeen *seen, const RaWindow *events, const RaWindowSpec *spec, int m,
					  uint32_t begin, uint32_t lo, uint32_t hi, RaSeenRoom *room,
					  uint32_t *sixtieths);
static void seen_spare(RaSeenRoom *room, uint32_t sixtieths);
static void keep_counted(Past *past, const RaWindow *from, const RaGrowth *growth);
static void append_new(Past *past, const RaWindow *from, const RaWindowSpec *spec,
					   const RaGrowth *growth);
static bool merge_spans(const RaWindowSpec *spec, Span *span, const Span *next);
static void merge_doubles(SpanDoubles *a, const SpanDoubles *b);
static void set_doubles(SpanDoubles *value, const RaAggregate *all, bool sums);


int64_t
ra_past_from(const RaWindow *w)
{
	const Past *past = past_of(w);

	return past != NULL && past->nspans > 0 ? past->from : w->complete_from;
}

bool
ra_past_has_values(const RaWindow *w)
{
	return w->past != 0 && past_of(w)->values_size > 0;
}

void
ra_past_forget(RaWindow *w)
{
	past_of(w)->nspans = 0;
	past_of(w)->epoch++;
	forget_memos(past_of(w));
	forget_counted(past_of(w));
}

/*
 * Growing and folding
 */

size_t
ra_past_grow(const RaWindow *w, const RaWindowSpec *spec, const RaFolding *folding,
			 const RaEvent *event, uint32_t more, int64_t horizon, RaGrowth *growth)
{
	const Past *past = past_of(w);
	uint32_t	bytes = ra_window_event_bytes(spec, event);
	uint32_t	held = w->count;
	uint64_t	bytes_capacity = 0;
	uint64_t	total = 0;
	uint64_t	size;

	growth->horizon = horizon;
	growth->as_of = folding != NULL ? folding->as_of : (RaAsOf) {0, UINT64_MAX};
	if (folding != NULL && folding->told > 0 && past != NULL)
		growth->as_of.next = past->read_before > folding->told ? past->read_before : folding->told;
	growth->nfold = 0;
	growth->fold = w->complete_from;
	if (folding != NULL && folding->events > 0 && held >= folding->events)
	{
		int64_t		last = ra_window_time(w, held - 1);
		int64_t		time = ra_window_time(w, held - folding->events / 2 - 1);

		/* keep equal times together, and never fold the latest or the incoming event */
		time = time > folding->before ? folding->before : time;
		last = last < event->time ? last : event->time;
		time = time >= last ? last - 1 : time;
		growth->nfold = ra_window_bound(w, time);
		if (growth->nfold < folding->events / 8 + 1)
			growth->nfold = 0;
		else
			growth->fold = time;
		held -= growth->nfold;
	}
	/* per-bucket value data is expensive to move, so grow in larger steps */
	more = ra_past_has_values(w) ? 2 : more;
	growth->capacity = held + (held / more > 4 ? held / more : 4);
	if (bytes > 0 || w->bytes_live > 0)
		bytes_capacity = (uint64_t) w->bytes_live +
			(w->bytes_live / more > 64 ? w->bytes_live / more : 64) + bytes;
	ra_window_form(w, spec, event, &growth->form);
	size = ra_window_size(spec, &growth->form, growth->capacity, bytes_capacity);
	if (size == 0)
		return 0;
	growth->bytes_capacity = (uint32_t) bytes_capacity;

	growth->nspans = 0;
	growth->span_events = 0;
	for (uint32_t i = 0; past != NULL && i < past->nspans; i++)
	{
		const Span *span = span_at(past, span_size(spec), i);

		if (span->end <= horizon)
			continue;
		growth->nspans++;
		total += span->count;
		if (span->piece != 0)
			size += span_piece(w, span)->size;
	}
	if (growth->nspans > 0 || growth->nfold > 0)
	{
		total += growth->nfold;
		if (folding != NULL)
			growth->span_events = folding->events / SPAN_PART;
		if (growth->span_events < 4)
			growth->span_events = 4;
		if (growth->span_events < total / MANY_SPANS)
			growth->span_events = (uint32_t) (total / MANY_SPANS);
		growth->nspans += growth->nfold / growth->span_events + 1;
		if (growth->nspans > MAX_SPANS)
			growth->nspans = MAX_SPANS;
		size += sizeof(Past) + growth->nspans * span_size(spec);
		for (int m = 0; m < spec->nmeasures; m++)
			if (spec->measures[m].distinct)
			{
				seen_room(w, spec, m, growth, &growth->seen[m]);
				size += ra_seen_size(&growth->seen[m], past ? past_seen(past, spec, m) : NULL);
			}
		size += ra_values_grow(w, spec, folding, growth);
	}
	growth->size = size <= RA_WINDOW_MAX_SIZE ? (size_t) size : 0;
	return growth->size;
}

RaWindow *
ra_past_move(void *mem, const RaWindow *w, const RaWindowSpec *spec, const RaGrowth *growth)
{
	RaWindow   *to = ra_window_init(mem, spec, &growth->form, growth->capacity,
									growth->bytes_capacity, growth->fold);

	ra_window_copy_from(to, w, spec, growth->nfold);
	if (growth->nspans > 0)
		build_past(to, w, spec, growth);
	return to;
}

/* Build the history of a new block from the old buckets and the newly folded events */
static void
build_past(RaWindow *to, const RaWindow *from, const RaWindowSpec *spec, const RaGrowth *growth)
{
	const Past *old = past_of(from);
	size_t		size = span_size(spec);
	uint16_t	numbers[RA_SEEN_SPANS];
	Past	   *past;
	uint32_t	nold;
	uint32_t	offset;

	to->past = to->size;
	past = past_of(to);
	memset(past, 0, sizeof(Past));
	past->epoch = 1;
	past->capacity = growth->nspans;
	past->clock = old != NULL ? old->clock : 0;
	past->span_size = (uint32_t) size;
	past->from = from->complete_from;
	past->read_before = old != NULL ? old->read_before : growth->as_of.next;
	if (old != NULL)
		past->adjusted = old->adjusted;
	memset(numbers, 0xff, sizeof(numbers));		/* fill with RA_SEEN_GONE */
	if (old != NULL && old->nspans > 0)
		append_old(past, from, spec, growth, numbers);
	for (int m = 0; m < spec->nmeasures; m++)
		if (spec->measures[m].distinct)
			ra_seen_make(past_seen(past, spec, m), &growth->seen[m],
						 old != NULL ? past_seen(old, spec, m) : NULL, numbers);
	nold = past->nspans;
	append_new(past, from, spec, growth);
	ra_values_move(past, from, spec, growth, nold, numbers);
	if (old != NULL)
		keep_counted(past, from, growth);

	offset = to->past + past_size(past, spec);
	for (uint32_t i = 0; i < past->nspans; i++)
	{
		Span	   *span = span_at(past, size, i);
		const RaWindow *piece = span_piece(from, span);

		if (piece == NULL)
			continue;
		span->piece = offset;
		offset = place_piece(to, offset, piece);
	}
	to->size = offset;
	if (past->nspans == 0)
		past->from = growth->fold;
	find_stale(past);
}

/*
 * Copy the buckets that are still needed, merging small neighbours.  "numbers" receives the new
 * number of each old bucket.
 */
static void
append_old(Past *past, const RaWindow *from, const RaWindowSpec *spec, const RaGrowth *growth,
		   uint16_t *numbers)
{
	const Past *old = past_of(from);
	size_t		size = span_size(spec);

	past->from = old->from;
	for (uint32_t i = 0; i < old->nspans; i++)
	{
		const Span *span = span_at(old, size, i);
		Span	   *last = past->nspans > 0 ? span_at(past, size, past->nspans - 1) : NULL;

		if (span->end <= growth->horizon)
		{
			past->from = span->end;
			continue;
		}
		if (last != NULL && last->count + span->count <= growth->span_events &&
			merge_spans(spec, last, span))
		{
			numbers[i] = (uint16_t) (past->nspans - 1);
			continue;
		}
		if (last == NULL || past->nspans < past->capacity - 1)
		{
			memcpy(span_at(past, size, past->nspans++), span, size);
			numbers[i] = (uint16_t) (past->nspans - 1);
			continue;
		}
		/* out of space: merge the buckets anyway, and have the result read from the table */
		last->end = span->end;
		last->count += span->count;
		last->piece = 0;
		last->stale = true;
		numbers[i] = (uint16_t) (past->nspans - 1);
	}
}

/* Return the end index of the new bucket that begins with event lo */
static uint32_t
new_span_end(const RaWindow *from, const RaGrowth *growth, uint32_t lo)
{
	uint32_t	hi = lo + growth->span_events < growth->nfold ? lo + growth->span_events
		: growth->nfold;

	return ra_window_bound(from, ra_window_time(from, hi - 1));
}

/* Append buckets for the events that are being folded */
static void
append_new(Past *past, const RaWindow *from, const RaWindowSpec *spec, const RaGrowth *growth)
{
	size_t		size = span_size(spec);
	uint32_t	lo = ra_window_bound(from, growth->horizon);

	if (past->nspans == 0 && growth->horizon > past->from)
		past->from = growth->horizon < growth->fold ? growth->horizon : growth->fold;
	while (lo < growth->nfold)
	{
		/* the last available bucket takes all remaining events */
		uint32_t	hi = past->nspans == past->capacity - 1 ? growth->nfold
			: new_span_end(from, growth, lo);
		Span	   *span = span_at(past, size, past->nspans++);

		memset(span, 0, size);
		span->end = hi < growth->nfold ? ra_window_time(from, hi - 1) : growth->fold;
		span->as_of = growth->as_of;
		ra_span_set_values(spec, span, from, lo, hi);
		if (!ra_span_add_seen(past, spec, past->nspans - 1, from, lo, hi))
			span->stale = past->crowded = true;
		lo = hi;
	}
	/* extend the last bucket over any remaining time without events */
	if (past->nspans > 0)
		span_at(past, size, past->nspans - 1)->end = growth->fold;
}

/*
 * Distinct values
 */

/* Compute the space that measure m's RaSeen needs in the next block */
static void
seen_room(const RaWindow *w, const RaWindowSpec *spec, int m, const RaGrowth *growth,
		  RaSeenRoom *room)
{
	const Past *past = past_of(w);
	const RaSeen *seen = past != NULL ? past_seen(past, spec, m) : NULL;
	uint32_t	begin = ra_window_bound(w, growth->horizon);
	uint32_t	sixtieths = 0;

	*room = (RaSeenRoom) {0, 0, growth->nspans};
	for (uint32_t lo = begin, hi; lo < growth->nfold; lo = hi)
	{
		hi = new_span_end(w, growth, lo);
		seen_need(seen, w, spec, m, begin, lo, hi, room, &sixtieths);
	}
	if (seen != NULL)
	{
		room->values += seen->values;
		room->maps += seen->maps_used;
	}
	seen_spare(room, sixtieths);
}

/*
 * Add to *room the new values of events [lo, hi), which will become a bucket; those from "begin" to lo are already
 * counted.
 *
 * Also estimate the bitmaps needed, in sixtieths.  A value needs a bitmap once it is in more than
 * RA_SEEN_FEW buckets, so a value that is n buckets short of that counts as 1/n of a bitmap.
 */
static void
seen_need(const RaSeen *seen, const RaWindow *events, const RaWindowSpec *spec, int m,
		  uint32_t begin, uint32_t lo, uint32_t hi, RaSeenRoom *room, uint32_t *sixtieths)
{
	const Window *w = (const Window *) events;
	Distances	distances = hash_distances(w, spec, m);
	Hashes		hashes = hash_values(w, spec, m);

	for (uint32_t i = lo; i < hi; i++)
	{
		uint32_t	distance = distances_get(distances, w->start + i);
		uint32_t	spans;

		/* skip repeated values, and events without a value */
		if (distance <= i - lo)
			continue;
		spans = seen != NULL ? ra_seen_spans(seen, hashes_get(hashes, w->start + i)) : 0;
		room->values += spans == 0 && distance > i - begin;
		if (spans <= RA_SEEN_FEW)
			*sixtieths += 60 / (RA_SEEN_FEW + 1 - spans);
	}
}

RaSeenRoom
ra_span_seen_room(const RaWindow *w, const RaWindowSpec *spec, int m, const RaWindow *events)
{
	const Past *past = past_of(w);
	const RaSeen *seen = past_seen(past, spec, m);
	RaSeenRoom	room = {0, 0, past->capacity};
	uint32_t	sixtieths = 0;

	seen_need(seen, events, spec, m, 0, 0, events->count, &room, &sixtieths);
	room.values += seen->values;
	room.maps += seen->maps_used;
	seen_spare(&room, sixtieths);
	return room;
}

/* Add the estimated bitmaps to *room, plus some slack for late events */
static void
seen_spare(RaSeenRoom *room, uint32_t sixtieths)
{
	room->maps += sixtieths / 60 + 1;
	room->maps += room->maps / 8 + 4;
}

bool
ra_span_add_seen(Past *past, const RaWindowSpec *spec, uint32_t span, const RaWindow *events,
				 uint32_t lo, uint32_t hi)
{
	const Window *w = (const Window *) events;

	for (int m = 0; m < spec->nmeasures; m++)
	{
		RaSeen	   *seen;
		Distances	distances;
		Hashes		hashes;

		if (!spec->measures[m].distinct)
			continue;
		seen = past_seen(past, spec, m);
		distances = hash_distances(w, spec, m);
		hashes = hash_values(w, spec, m);
		for (uint32_t i = lo; i < hi; i++)
			if (distances_get(distances, w->start + i) != 0 &&
				!ra_seen_add(seen, hashes_get(hashes, w->start + i), span))
				return false;
	}
	return true;
}

/* Carry the cached distinct counts over to the new block, adjusting their slots */
static void
keep_counted(Past *past, const RaWindow *from, const RaGrowth *growth)
{
	uint32_t	first = ((const Window *) from)->start + growth->nfold;

	past->next_counted = past_of(from)->next_counted;
	for (int k = 0; k < NCOUNTED; k++)
	{
		Counted		counted = past_of(from)->counted[k];

		if (counted.in_piece || counted.to <= first || counted.begin.time < past->from)
			counted.to = 0;
		else
			counted.to -= first;
		past->counted[k] = counted;
	}
}

/* Merge the next bucket into this one.  Returns false if scales differ or a sum would overflow. */
static bool
merge_spans(const RaWindowSpec *spec, Span *span, const Span *next)
{
	size_t		offset = sizeof(Span);

	for (int m = 0; m < spec->nmeasures; offset += value_size(&spec->measures[m++]))
	{
		SpanValue  *a = span_value(span, offset);
		const SpanValue *b = span_value(next, offset);
		int64_t		sum;

		if (spec->measures[m].kind == RA_MEASURE_INT && a->n > 0 && b->n > 0 &&
			(a->scale != b->scale ||
			 (spec->measures[m].sum && __builtin_add_overflow(a->sum, b->sum, &sum)) ||
			 load128(a->sumsq) + load128(b->sumsq) < load128(a->sumsq)))
			return false;
	}
	offset = sizeof(Span);
	for (int m = 0; m < spec->nmeasures; offset += value_size(&spec->measures[m++]))
	{
		SpanValue  *a = span_value(span, offset);
		const SpanValue *b = span_value(next, offset);
		uint32_t	finite = a->n;

		if (spec->measures[m].kind == RA_MEASURE_FLOAT)
		{
			merge_doubles(span_doubles(span, offset), span_doubles(next, offset));
			continue;
		}
		if (spec->measures[m].kind != RA_MEASURE_INT)
		{
			a->n += b->n;
			continue;
		}
		if (b->n == 0)
			continue;
		for (int k = 0; k < 3; k++)
			finite -= a->special[k];
		if (finite == 0)
		{
			uint32_t	n = a->n;
			uint32_t	special[3];

			memcpy(special, a->special, sizeof(special));
			*a = *b;
			a->n += n;
			for (int k = 0; k < 3; k++)
				a->special[k] += special[k];
			continue;
		}
		finite = b->n;
		for (int k = 0; k < 3; k++)
		{
			finite -= b->special[k];
			a->special[k] += b->special[k];
		}
		a->n += b->n;
		if (finite == 0)
			continue;
		a->sum = (int64_t) ((uint64_t) a->sum + (uint64_t) b->sum);
		store128(a->sumsq, load128(a->sumsq) + load128(b->sumsq));
		a->alike = a->alike && b->alike && a->dscale == b->dscale;
		a->dscale = b->dscale > a->dscale ? b->dscale : a->dscale;
		if (b->min <= a->min)
		{
			a->min = b->min;
			a->min_dscale = b->min_dscale;
		}
		if (b->max >= a->max)
		{
			a->max = b->max;
			a->max_dscale = b->max_dscale;
		}
	}
	span->end = next->end;
	span->count += next->count;
	if (next->as_of.settled < span->as_of.settled)
		span->as_of.settled = next->as_of.settled;
	if (next->as_of.next > span->as_of.next)
		span->as_of.next = next->as_of.next;
	span->stale |= next->stale;
	span->piece = 0;
	return true;
}

static void
merge_doubles(SpanDoubles *a, const SpanDoubles *b)
{
	if (b->n == 0)
		return;
	a->min = a->n > 0 ? float_smaller(a->min, b->min) : b->min;
	a->max = a->n > 0 ? float_larger(a->max, b->max) : b->max;
	a->n += b->n;
	for (int k = 0; k < 3; k++)
		a->special[k] += b->special[k];
	ra_window_doubles_join(&a->doubles, &b->doubles);
}

int
ra_span_want(const RaMeasureSpec *measure)
{
	return (measure->kind == RA_MEASURE_INT || measure->sum ? RA_WANT_SUM : 0) |
		(measure->sumsq ? RA_WANT_SUMSQ : 0) | (measure->minmax ? RA_WANT_MIN | RA_WANT_MAX : 0);
}

/* Compute a bucket's aggregates from events [lo, hi) of a window */
void
ra_span_set_values(const RaWindowSpec *spec, Span *span, const RaWindow *events, uint32_t lo,
				   uint32_t hi)
{
	size_t		offset = sizeof(Span);

	span->count = hi - lo;
	span->stale = false;
	for (int m = 0; m < spec->nmeasures; offset += value_size(&spec->measures[m++]))
	{
		const RaMeasureSpec *measure = &spec->measures[m];
		bool		integers = measure->kind == RA_MEASURE_INT;
		SpanValue  *value = span_value(span, offset);
		RaAggregate all;

		(void) ra_window_aggregate(events, spec, m, lo, hi, NULL, ra_span_want(measure), &all);
		if (measure->kind == RA_MEASURE_FLOAT)
		{
			set_doubles(span_doubles(span, offset), &all, measure->sum);
			continue;
		}
		value->n = (uint32_t) all.n;
		if (!integers)
			continue;
		value->alike = !group_dscales((const Window *) events, m);
		value->special[0] = (uint32_t) all.nan;
		value->special[1] = (uint32_t) all.pinf;
		value->special[2] = (uint32_t) all.ninf;
		value->scale = (int8_t) all.scale;
		value->dscale = (uint8_t) all.dscale;
		value->min_dscale = (uint8_t) all.min_dscale;
		value->max_dscale = (uint8_t) all.max_dscale;
		value->sum = (int64_t) all.sum;
		value->min = (int64_t) all.min;
		value->max = (int64_t) all.max;
		store128(value->sumsq, all.sumsq);
	}
}

static void
set_doubles(SpanDoubles *value, const RaAggregate *all, bool sums)
{
	value->n = (uint32_t) all->n;
	value->special[0] = (uint32_t) all->nan;
	value->special[1] = (uint32_t) all->pinf;
	value->special[2] = (uint32_t) all->ninf;
	value->min = all->fmin;
	value->max = all->fmax;
	ra_window_doubles_clear(&value->doubles);
	if (all->n == 0 || !sums)
		return;

	/* copy member by member, so that the padding stays zero */
	value->doubles.sum = all->doubles.sum;
	memcpy(value->doubles.squares, all->doubles.squares, sizeof(value->doubles.squares));
	value->doubles.scale = all->doubles.scale;
	value->doubles.cut = all->doubles.cut;
}
