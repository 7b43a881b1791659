/*
 * window_past_look.c
 *	  Aggregates, and first and last values, over ranges that begin in the bucketed history.
 *
 * Successive ranges of a feature usually begin in the same bucket and include all later buckets.
 * The aggregate of these whole buckets is cached in a Memo until a bucket changes.
 */
#include <string.h>

#include "core/bucket/window_past.h"
#include "core/bucket/window_spans.h"
#include "core/window/window.h"
#include "core/window/window_slots.h"

static bool prepend_aggregate(const RaMeasureSpec *measure, RaAggregate *total,
							  const RaAggregate *part);
static void prepend_doubles(RaAggregate *total, const RaAggregate *part);
static const RaAggregate *whole_spans(Past *past, const RaWindowSpec *spec, int m, uint32_t first,
									  uint32_t last, bool note, RaAggregate *room, bool *fits,
									  RaLack *lack);
static bool is_outdone(const Span *span, const RaWindowSpec *spec, int m, int want,
					   const RaAggregate *total);

/*
 * Reading
 */

void
ra_span_lacks(const Past *past, uint32_t i, bool keep, RaLack *lack)
{
	lack->from = span_begin(past, past->span_size, i);
	lack->to = span_at(past, past->span_size, i)->end;
	lack->events = span_at(past, past->span_size, i)->count;
	lack->keep = keep || past->crowded;
	lack->as_of = (RaAsOf) {0, UINT64_MAX};
}

RaWindow *
ra_span_open(RaWindow *w, uint32_t i, bool note, RaLack *lack)
{
	Past	   *past = past_of(w);
	Span	   *span = span_at(past, past->span_size, i);

	if (span->piece == 0)
		ra_span_lacks(past, i, true, lack);
	else if (note)
		span->used = ++past->clock;
	return span_piece(w, span);
}

void
ra_past_begin(const RaWindow *w, RaLack *lack)
{
	const Past *past = past_of(w);

	lack->begun = past != NULL ? past->clock : 0;
}

RaWindow *
ra_past_piece(RaWindow *w, const RaWindowSpec *spec, int64_t time, bool note, RaLack *lack)
{
	return ra_span_open(w, span_find(past_of(w), span_size(spec), time - 1), note, lack);
}

/* Like span_find(), for the start of a range: tries the hints first */
static inline uint32_t
find_begin(Past *past, int64_t lower, bool note)
{
	size_t		size = past->span_size;
	uint32_t	i;

	for (int k = 0; k < NBEGINS; k++)
	{
		i = past->begins[k];
		if (i < past->nspans && lower < span_at(past, size, i)->end &&
			(i == 0 || lower >= span_begin(past, size, i)))
			return i;
	}
	i = span_find(past, size, lower);
	if (note)
		past->begins[past->next_begin++ % NBEGINS] = i;
	return i;
}

Range
ra_span_range(const RaWindow *w, RaBegin begin, const RaWindow *until, bool note)
{
	Past	   *past = past_of(w);
	Range		range = {0, 0, false};

	if (past == NULL || past->nspans == 0)
		return range;
	range.first = find_begin(past, begin.time, note);
	range.last = until == w ? past->nspans : span_find(past, past->span_size, until->complete_from);
	range.within = range.first < range.last &&
		(begin.skip > 0 || begin.time > span_begin(past, past->span_size, range.first));
	return range;
}

bool
ra_span_fresh(const Past *past, uint32_t first, uint32_t last, RaLack *lack)
{
	for (uint32_t i = first; past->any_stale && i < last; i++)
		if (span_at(past, past->span_size, i)->stale)
		{
			ra_span_lacks(past, i, false, lack);
			return false;
		}
	return true;
}

bool
ra_past_aggregate(RaWindow *w, const RaWindowSpec *spec, int m, RaBegin begin,
				  const RaWindow *until, int want, bool note, RaAggregate *result, bool *fits,
				  RaLack *lack)
{
	const RaMeasureSpec *measure = &spec->measures[m];
	Past	   *past = past_of(w);
	Range		range = ra_span_range(w, begin, until, note);
	uint32_t	whole = range.first + range.within;
	RaWindow   *piece = NULL;
	RaAggregate part;

	*fits = true;
	if (range.first >= range.last)
		return true;
	if (range.within)
	{
		piece = ra_span_open(w, range.first, note, lack);
		if (piece == NULL)
			return false;
	}
	if (whole < range.last)
	{
		const RaAggregate *spans = whole_spans(past, spec, m, whole, range.last, note, &part, fits,
											   lack);

		if (spans == NULL)
			return false;
		*fits = *fits && prepend_aggregate(measure, result, spans);
	}
	if (piece != NULL && *fits)
	{
		uint32_t	lo = ra_window_begin(piece, spec, 0, begin.time);

		if (note)
			ra_window_note_begin(piece, spec, 0, lo);
		lo += begin.skip;
		if (is_outdone(span_at(past, past->span_size, range.first), spec, m, want, result))
		{
			(void) ra_window_aggregate(piece, spec, m, lo, piece->count, NULL, RA_WANT_COUNT,
									   &part);
			result->n += part.n;
			return true;
		}
		(void) ra_window_aggregate(piece, spec, m, lo, piece->count, NULL, want, &part);
		*fits = prepend_aggregate(measure, result, &part);
	}
	if (measure->kind == RA_MEASURE_FLOAT && (want & (RA_WANT_SUM | RA_WANT_SUMSQ)) &&
		result->n > 0)
		ra_window_doubles_finish(result, (want & RA_WANT_SUMSQ) != 0);
	return true;
}

/*
 * Return true if the bucket cannot affect the total: only min or only max is wanted, and it has no more extreme value
 */
static bool
is_outdone(const Span *span, const RaWindowSpec *spec, int m, int want, const RaAggregate *total)
{
	const SpanValue *value;

	if (want != RA_WANT_MIN && want != RA_WANT_MAX)
		return false;
	if (spec->measures[m].kind == RA_MEASURE_FLOAT)
	{
		const SpanDoubles *doubles = span_doubles(span, value_offset(spec, m));

		return total->n > 0 &&
			(want == RA_WANT_MIN ? doubles->min >= total->fmin : doubles->max <= total->fmax);
	}
	value = span_value(span, value_offset(spec, m));
	return total->n > total->nan + total->pinf + total->ninf && value->scale == total->scale &&
		(value->special[0] | value->special[1] | value->special[2]) == 0 &&
		(want == RA_WANT_MIN ? value->min >= total->min : value->max <= total->max);
}

/*
 * Return the aggregate of buckets [first, last), from a memo or computed into *room.  Returns NULL
 * if one of the buckets is stale.
 */
static const RaAggregate *
whole_spans(Past *past, const RaWindowSpec *spec, int m, uint32_t first, uint32_t last, bool note,
			RaAggregate *room, bool *fits, RaLack *lack)
{
	/* try the latest memos first */
	for (uint32_t k = 1; k <= NMEMOS; k++)
	{
		const Memo *memo = &past->memos[(past->next_memo - k) % NMEMOS];

		if (memo->last == last && memo->first == first && memo->m == (uint32_t) m)
			return &memo->total;
	}
	if (!ra_span_fresh(past, first, last, lack))
		return NULL;
	*fits = ra_span_total(past, spec, m, first, last, room);
	if (note && *fits)
		past->memos[past->next_memo++ % NMEMOS] = (Memo) {(uint32_t) m, first, last, 0, *room};
	return room;
}

bool
ra_span_total(const Past *past, const RaWindowSpec *spec, int m, uint32_t first, uint32_t last,
			  RaAggregate *total)
{
	size_t		size = span_size(spec);
	size_t		offset = value_offset(spec, m);

	memset(total, 0, sizeof(*total));
	for (uint32_t i = last; i-- > first;)
	{
		const SpanValue *value = span_value(span_at(past, size, i), offset);
		RaAggregate part;

		if (spec->measures[m].kind == RA_MEASURE_FLOAT)
		{
			const SpanDoubles *doubles = span_doubles(span_at(past, size, i), offset);

			part.n = doubles->n;
			part.doubles = doubles->doubles;
			part.fmin = doubles->min;
			part.fmax = doubles->max;
			part.nan = doubles->special[0];
			part.pinf = doubles->special[1];
			part.ninf = doubles->special[2];
			prepend_doubles(total, &part);
			continue;
		}
		if (spec->measures[m].kind != RA_MEASURE_INT)
		{
			total->n += value->n;
			continue;
		}
		part.n = value->n;
		part.nan = value->special[0];
		part.pinf = value->special[1];
		part.ninf = value->special[2];
		part.sum = value->sum;
		part.sumsq = load128(value->sumsq);
		part.min = value->min;
		part.max = value->max;
		part.scale = value->scale;
		part.dscale = value->dscale;
		part.min_dscale = value->min_dscale;
		part.max_dscale = value->max_dscale;
		if (!prepend_aggregate(&spec->measures[m], total, &part))
			return false;
	}
	return true;
}

/* Convert the sums and extrema of an aggregate to a larger scale.  Returns false on overflow. */
static bool
raise_scale(RaAggregate *a, int scale)
{
	for (; a->scale < scale; a->scale++)
		if (__builtin_mul_overflow(a->sum, (ra_int128) 10, &a->sum) ||
			__builtin_mul_overflow(a->sumsq, (ra_uint128) 100, &a->sumsq) ||
			__builtin_mul_overflow(a->min, (ra_int128) 10, &a->min) ||
			__builtin_mul_overflow(a->max, (ra_int128) 10, &a->max))
			return false;
	return true;
}

/* Add the aggregate of earlier events to *total.  Returns false on overflow at the common scale. */
static bool
prepend_aggregate(const RaMeasureSpec *measure, RaAggregate *total, const RaAggregate *part)
{
	uint64_t	held = total->n - total->nan - total->pinf - total->ninf;
	uint64_t	added = part->n - part->nan - part->pinf - part->ninf;
	RaAggregate scaled;

	if (measure->kind == RA_MEASURE_FLOAT)
	{
		prepend_doubles(total, part);
		return true;
	}
	total->n += part->n;
	total->nan += part->nan;
	total->pinf += part->pinf;
	total->ninf += part->ninf;
	if (added == 0)
		return true;
	if (held == 0)
	{
		total->sum = part->sum;
		total->sumsq = part->sumsq;
		total->min = part->min;
		total->max = part->max;
		total->scale = part->scale;
		total->dscale = part->dscale;
		total->min_dscale = part->min_dscale;
		total->max_dscale = part->max_dscale;
		return true;
	}
	if (part->scale != total->scale)
	{
		scaled = *part;
		part = &scaled;
		if (!raise_scale(&scaled, total->scale) || !raise_scale(total, scaled.scale))
			return false;
	}
	if (__builtin_add_overflow(total->sum, part->sum, &total->sum) ||
		__builtin_add_overflow(total->sumsq, part->sumsq, &total->sumsq))
		return false;
	if (part->min < total->min)
	{
		total->min = part->min;
		total->min_dscale = part->min_dscale;
	}
	if (part->max > total->max)
	{
		total->max = part->max;
		total->max_dscale = part->max_dscale;
	}
	total->dscale = part->dscale > total->dscale ? part->dscale : total->dscale;
	return true;
}

static void
prepend_doubles(RaAggregate *total, const RaAggregate *part)
{
	if (part->n == 0)
		return;
	if (total->n == 0)
	{
		*total = *part;
		return;
	}
	total->n += part->n;
	total->nan += part->nan;
	total->pinf += part->pinf;
	total->ninf += part->ninf;
	total->fmin = float_smaller(part->fmin, total->fmin);
	total->fmax = float_larger(part->fmax, total->fmax);
	ra_window_doubles_join(&total->doubles, &part->doubles);
}

/* Might an event of the bucket count for the measure?  Always true for a stale bucket. */
static bool
may_count(const Span *span, size_t offset)
{
	return span->stale || span_value(span, offset)->n > 0;
}

bool
ra_past_first(RaWindow *w, const RaWindowSpec *spec, int m, RaBegin begin, const RaWindow *until,
			  bool note, bool *any, RaValue *value, RaLack *lack)
{
	Range		range = ra_span_range(w, begin, until, note);
	size_t		offset = value_offset(spec, m);

	*any = false;
	for (uint32_t i = range.first; i < range.last && !*any; i++)
	{
		const RaWindow *piece;
		uint32_t	lo = 0;

		if (!may_count(span_at(past_of(w), span_size(spec), i), offset))
			continue;
		piece = ra_span_open(w, i, note, lack);
		if (piece == NULL)
			return false;
		if (i == range.first && range.within)
			lo = begin_index(piece, begin);
		*any = ra_window_first(piece, spec, m, lo, piece->count, value);
	}
	return true;
}

bool
ra_past_last(RaWindow *w, const RaWindowSpec *spec, int m, int which, RaBegin begin,
			 const RaWindow *until, bool note, bool *found, RaValue *value, RaLack *lack)
{
	Range		range = ra_span_range(w, begin, until, note);
	size_t		offset = value_offset(spec, which);

	*found = false;
	for (uint32_t i = range.last; i-- > range.first;)
	{
		const RaWindow *piece;
		RaAggregate counting;
		uint32_t	lo = 0;

		if (!may_count(span_at(past_of(w), span_size(spec), i), offset))
			continue;
		piece = ra_span_open(w, i, note, lack);
		if (piece == NULL)
			return false;
		if (i == range.first && range.within)
			lo = begin_index(piece, begin);
		(void) ra_window_aggregate(piece, spec, which, lo, piece->count, NULL, RA_WANT_COUNT,
								   &counting);
		if (counting.n > 0)
		{
			*found = ra_window_last(piece, spec, m, which, lo, piece->count, value);
			return true;
		}
	}
	return true;
}

bool
ra_past_since(RaWindow *w, const RaWindowSpec *spec, int m, RaBegin *begin, const RaWindow *until,
			  bool note, RaLack *lack)
{
	const Past *past = past_of(w);
	Range		range = ra_span_range(w, *begin, until, note);
	size_t		offset = value_offset(spec, m);

	for (uint32_t i = range.last; i-- > range.first;)
	{
		const RaWindow *piece;
		uint32_t	lo;
		uint32_t	behind;

		if (!may_count(span_at(past, past->span_size, i), offset))
			continue;
		piece = ra_span_open(w, i, note, lack);
		if (piece == NULL)
			return false;
		lo = i == range.first ? begin_index(piece, *begin) : 0;
		behind = ra_window_since(piece, spec, m, lo, piece->count);
		if (behind == lo)
			continue;
		begin->time = ra_window_time(piece, behind - 1) - 1;
		begin->skip = behind - ra_window_bound(piece, begin->time);
		break;
	}
	return true;
}
