/*
 * window_past_change.c
 *	  Applying late, updated and deleted events to the bucketed history.
 *
 * See window_past.h.
 */
#include <string.h>

#include "core/bucket/window_past.h"
#include "core/bucket/window_past_values.h"
#include "core/window/window.h"
#include "core/window/window_slots.h"

static bool change_values(Past *past, const RaWindowSpec *spec, Span *span,
						  const RaPastChange *change);
static bool change_seen(Past *past, const RaWindowSpec *spec, int m, const Span *span,
						const RaValue *before, const RaValue *after);
static bool change_piece(Past *past, const RaWindowSpec *spec, const Span *span, RaWindow *piece,
						 const RaPastChange *change);
static bool change_doubles(const RaMeasureSpec *measure, SpanDoubles *value, const RaValue *change,
						   bool added);
static bool remove_integer(const RaMeasureSpec *measure, SpanValue *value, const RaValue *old);
static bool add_integer(const RaMeasureSpec *measure, SpanValue *value, const RaValue *new);

static inline bool
same_hash(const RaValue *a, const RaValue *b)
{
	return a->state == b->state && (a->state == RA_VALUE_NONE || a->v.h == b->v.h);
}

/* Return the bucket that contains the time, or NULL if there is none */
static Span *
span_around(const RaWindow *w, int64_t time)
{
	const Past *past = past_of(w);

	if (past == NULL || past->nspans == 0 || time <= past->from || time > w->complete_from)
		return NULL;
	return span_at(past, past->span_size, span_find(past, past->span_size, time - 1));
}

void
ra_past_doubt(RaWindow *w, int64_t time)
{
	Span	   *span = span_around(w, time);

	if (span == NULL)
		return;
	span->piece = 0;
	span->stale = past_of(w)->any_stale = true;
	past_of(w)->epoch++;
	forget_memos(past_of(w));
	forget_counted(past_of(w));
}

uint32_t
ra_past_spans(const RaWindow *w)
{
	return w->past != 0 ? past_of(w)->nspans : 0;
}

RaSpanExtent
ra_past_span(const RaWindow *w, uint32_t i)
{
	const Past *past = past_of(w);
	const Span *span = span_at(past, past->span_size, i);

	return (RaSpanExtent) {span_begin(past, past->span_size, i), span->end, span->count,
		span->stale};
}

uint32_t
ra_past_span_after(const RaWindow *w, int64_t time)
{
	return w->past != 0 ? span_find(past_of(w), past_of(w)->span_size, time) : 0;
}

bool
ra_past_is_crowded(const RaWindow *w)
{
	return w->past != 0 && past_of(w)->crowded;
}

/*
 * Update a loaded bucket's aggregates and RaAsOf after transaction xid changed one of its events.
 * If the bucket may already have reflected that transaction, the change may have overwritten a
 * later one, so the bucket no longer counts as settled.
 */
static void
finish_piece_change(Past *past, const RaWindowSpec *spec, Span *span, const RaWindow *piece,
					uint64_t xid, uint64_t told)
{
	if (xid < span->as_of.next)
		span->as_of.settled = 0;
	if (told > span->as_of.next)
		span->as_of.next = told;
	ra_span_set_values(spec, span, piece, 0, piece->count);
	past->epoch++;
	forget_memos(past);
	forget_counted_pieces(past);
}

bool
ra_past_change(RaWindow *w, const RaWindowSpec *spec, const RaPastChange *change)
{
	Span	   *span = span_around(w, change->time);
	RaWindow   *piece;

	if (span == NULL || span->stale)
		return false;

	/*
	 * Skip a change that was made before the bucket was read.  An insertion is not skipped, because
	 * that read may have left the event out.
	 */
	if (change->xid != 0 && change->xid < span->as_of.settled && change->before != NULL)
		return false;
	piece = span_piece(w, span);
	if (piece == NULL)
	{
		if (change->xid != 0 && change->xid >= span->as_of.next &&
			change_values(past_of(w), spec, span, change))
		{
			Adjusted   *adjusted = &past_of(w)->adjusted;

			if (change->xid >= adjusted->next)
				adjusted->next = change->xid + 1;
			adjusted->xid = change->arrived != 0 ? change->xid : 0;
			adjusted->arrived = change->arrived;
			forget_memos(past_of(w));
			return true;
		}
		ra_past_doubt(w, change->time);
		return false;
	}
	if (!change_piece(past_of(w), spec, span, piece, change))
	{
		ra_past_doubt(w, change->time);
		return false;
	}
	finish_piece_change(past_of(w), spec, span, piece, change->xid, change->told);
	return false;
}

void
ra_past_replay(RaWindow *w, const RaWindowSpec *spec, const RaPastChange *change)
{
	const Span *span = span_around(w, change->time);
	RaPastChange known = *change;
	Adjusted	adjusted;

	if (span == NULL)
		return;
	adjusted = past_of(w)->adjusted;
	if (span->piece == 0 && change->xid >= span->as_of.next && change->xid < adjusted.next)
	{
		if (change->xid != adjusted.xid || change->arrived == 0)
			known.xid = 0;
		else if (change->arrived < adjusted.arrived)
			return;
	}
	(void) ra_past_change(w, spec, &known);

	/* restore Past.adjusted, since further replayed changes must be compared with what the copy included at first */
	past_of(w)->adjusted = adjusted;
}

/* Apply a change to the events of a loaded bucket.  Returns false if out of space. */
static bool
change_piece(Past *past, const RaWindowSpec *spec, const Span *span, RaWindow *piece,
			 const RaPastChange *change)
{
	RaEvent		event = {change->time, change->key, change->after};
	int64_t		held = ra_window_find(piece, change->time, change->key);
	RaValue		before[RA_MAX_MEASURES];

	for (int m = 0; m < spec->nmeasures; m++)
	{
		before[m].state = RA_VALUE_NONE;
		if (held >= 0 && (spec->measures[m].distinct || has_values(&spec->measures[m])))
			ra_window_fetch((const Window *) piece, spec, m,
							((const Window *) piece)->start + (uint32_t) held, &before[m]);
		if (!ra_values_change(past, spec, m, span_number(past, span), &before[m],
							  change->after != NULL ? &change->after[m] : NULL))
			return false;
	}
	if (change->after == NULL)
		(void) ra_window_remove(piece, spec, change->time, change->key);
	else
	{
		RaWindowResult result = ra_window_add(piece, spec, &event);

		if (result != RA_WINDOW_OK && result != RA_WINDOW_REPLACED)
			return false;
	}
	for (int m = 0; m < spec->nmeasures; m++)
	{
		const Window *w = (const Window *) piece;
		const RaValue *after = change->after != NULL ? &change->after[m] : NULL;

		if (!spec->measures[m].distinct || (after != NULL && same_hash(&before[m], after)))
			continue;
		forget_counted(past);
		if (before[m].state != RA_VALUE_NONE)
		{
			uint32_t	other = ra_window_find_hash(w, spec, m, w->start, window_end(w),
													before[m].v.h);

			(void) ra_seen_remove(past_seen(past, spec, m), before[m].v.h, span_number(past, span),
								  other == NOWHERE ? RA_SEEN_NO_OTHER : RA_SEEN_SOME_OTHER);
		}
		if (after != NULL && after->state != RA_VALUE_NONE &&
			!ra_seen_add(past_seen(past, spec, m), after->v.h, span_number(past, span)))
		{
			past->crowded = true;
			return false;
		}
	}
	return true;
}

void
ra_past_arrive(RaWindow *w, const RaWindowSpec *spec, const RaEvent *event, uint64_t told)
{
	Span	   *span = span_around(w, event->time);
	RaWindow   *piece = span != NULL ? span_piece(w, span) : NULL;

	if (piece == NULL || ra_window_find(piece, event->time, event->key) < 0)
		return;
	if (ra_window_add(piece, spec, event) != RA_WINDOW_REPLACED)
		ra_past_doubt(w, event->time);
	else
		finish_piece_change(past_of(w), spec, span, piece, 0, told);
}

/* Apply a change to a bucket's aggregates.  On failure, returns false and leaves them invalid. */
static bool
change_values(Past *past, const RaWindowSpec *spec, Span *span, const RaPastChange *change)
{
	size_t		offset = sizeof(Span);

	for (int m = 0; m < spec->nmeasures; offset += value_size(&spec->measures[m++]))
	{
		SpanValue  *value = span_value(span, offset);
		const RaValue *before = change->before != NULL ? &change->before[m] : NULL;
		const RaValue *after = change->after != NULL ? &change->after[m] : NULL;

		if (!ra_values_change(past, spec, m, span_number(past, span), before, after))
			return false;
		if (spec->measures[m].kind == RA_MEASURE_FLOAT)
		{
			SpanDoubles *doubles = span_doubles(span, offset);

			if (before != NULL && after != NULL && before->state == after->state &&
				before->v.h == after->v.h)
				continue;
			if ((before != NULL && !change_doubles(&spec->measures[m], doubles, before, false)) ||
				(after != NULL && !change_doubles(&spec->measures[m], doubles, after, true)))
				return false;
			continue;
		}
		if (spec->measures[m].distinct && !change_seen(past, spec, m, span, before, after))
			return false;
		if (spec->measures[m].kind != RA_MEASURE_INT)
		{
			value->n -= before != NULL && before->state != RA_VALUE_NONE;
			value->n += after != NULL && after->state != RA_VALUE_NONE;
			continue;
		}
		/* skip a measure whose value is unchanged; usually the change was to another column */
		if (before != NULL && after != NULL && before->state == after->state &&
			(before->state != RA_VALUE_FINITE ||
			 (before->v.i == after->v.i && before->scale == after->scale &&
			  before->dscale == after->dscale)))
			continue;
		if ((before != NULL && !remove_integer(&spec->measures[m], value, before)) ||
			(after != NULL && !add_integer(&spec->measures[m], value, after)))
			return false;
	}
	span->count -= change->before != NULL;
	span->count += change->after != NULL;
	return true;
}

/* Update a bucket's distinct values for a change, without knowing whether other events still have the removed value */
static bool
change_seen(Past *past, const RaWindowSpec *spec, int m, const Span *span, const RaValue *before,
			const RaValue *after)
{
	if (before != NULL && after != NULL && same_hash(before, after))
		return true;
	forget_counted(past);
	if (before != NULL && before->state != RA_VALUE_NONE &&
		!ra_seen_remove(past_seen(past, spec, m), before->v.h, span_number(past, span),
						RA_SEEN_NOT_KNOWN))
		return false;
	if (after == NULL || after->state == RA_VALUE_NONE)
		return true;
	if (ra_seen_add(past_seen(past, spec, m), after->v.h, span_number(past, span)))
		return true;
	past->crowded = true;
	return false;
}

/*
 * Add or remove a double.  Returns false unless the value is finite, is not an extremum, and fits
 * the bucket's sums.
 */
static bool
change_doubles(const RaMeasureSpec *measure, SpanDoubles *value, const RaValue *change, bool added)
{
	double		x = change->v.f;

	if (change->state == RA_VALUE_NONE)
		return true;
	if (!isfinite(x) || value->n < 2 ||
		(measure->minmax && !(x > value->min && x < value->max)) ||
		(measure->sum && !ra_window_doubles_change(&value->doubles, x, added, measure->sumsq)))
		return false;
	value->n += added ? 1 : UINT32_MAX;
	return true;
}

static inline uint32_t
finite_values(const SpanValue *value)
{
	return value->n - value->special[0] - value->special[1] - value->special[2];
}

/* Remove an integer or decimal from the aggregates.  Returns false if that cannot be done. */
static bool
remove_integer(const RaMeasureSpec *measure, SpanValue *value, const RaValue *old)
{
	int64_t		i = old->v.i;

	if (old->state == RA_VALUE_NONE)
		return true;
	if (value->n == 0)
		return false;
	if (old->state != RA_VALUE_FINITE)
	{
		value->n--;
		return value->special[old->state - RA_VALUE_NAN]-- > 0;
	}
	if (finite_values(value) == 0 || !rescale(&i, old->scale, value->scale) ||
		(measure->decimal && !value->alike))
		return false;
	if (measure->minmax && finite_values(value) > 1 && (i <= value->min || i >= value->max))
		return false;
	value->n--;
	value->sum = (int64_t) ((uint64_t) value->sum - (uint64_t) i);
	if (measure->sumsq)
		store128(value->sumsq, load128(value->sumsq) - square(i));
	return true;
}

/* Add an integer or decimal to the aggregates.  Returns false if that cannot be done. */
static bool
add_integer(const RaMeasureSpec *measure, SpanValue *value, const RaValue *new)
{
	int64_t		i = new->v.i;
	int64_t		sum;

	if (new->state == RA_VALUE_NONE)
		return true;
	if (new->state != RA_VALUE_FINITE)
	{
		value->n++;
		value->special[new->state - RA_VALUE_NAN]++;
		return true;
	}
	/*
	 * fail if the value does not fit the aggregates, or is their first finite value, which would have to set the
	 * scale
	 */
	if (finite_values(value) == 0 || !rescale(&i, new->scale, value->scale) ||
		(measure->decimal && (!value->alike || new->dscale != value->dscale)) ||
		(measure->sum && __builtin_add_overflow(value->sum, i, &sum)) ||
		(measure->sumsq && load128(value->sumsq) + square(i) < square(i)))
		return false;
	value->n++;
	value->sum = (int64_t) ((uint64_t) value->sum + (uint64_t) i);
	if (measure->sumsq)
		store128(value->sumsq, load128(value->sumsq) + square(i));
	value->min = i < value->min ? i : value->min;
	value->max = i > value->max ? i : value->max;
	return true;
}
