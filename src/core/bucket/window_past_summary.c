/*
 * window_past_summary.c
 *	  Checkpoints: a large window's history without any individual events, in a form for storing.
 *
 * A checkpoint ("summary") has the same memory layout as any window, so only a build with that
 * layout can read it.  ra_past_summary_format() identifies the layout.
 */
#include <string.h>

#include "core/bucket/window_past.h"
#include "core/bucket/window_past_values.h"
#include "core/window/window.h"
#include "core/window/window_slots.h"

/* Increment this when the meaning of anything stored in a window changes */
#define FORMAT 3

static bool same_integers(const RaMeasureSpec *measure, const RaAggregate *a, const RaAggregate *b);
static bool same_doubles(const RaMeasureSpec *measure, RaAggregate *a, const RaAggregate *b);
static bool has_seen(const RaSeen *seen, uint32_t span, const RaWindow *events,
					 const RaWindowSpec *spec, int m);

uint64_t
ra_past_summary_format(void)
{
	const size_t parts[] = {FORMAT, sizeof(Window), sizeof(Past), sizeof(Span), sizeof(SpanValue),
		sizeof(SpanDoubles), sizeof(RaSeen), sizeof(IntHead), sizeof(Values), sizeof(Ranks),
		sizeof(SpanNote), sizeof(Leaders), sizeof(Counts), sizeof(CountedValue), sizeof(RaValue)};
	uint64_t	format = 0;

	for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++)
		format = format * 1000003 + parts[i];
	return format;
}

size_t
ra_past_summary_size(const RaWindow *w, const RaWindowSpec *spec)
{
	if (ra_past_spans(w) == 0)
		return 0;
	return ra_window_size(spec, NULL, 0, 0) + past_size(past_of(w), spec);
}

RaWindow *
ra_past_summarize(void *mem, const RaWindow *w, const RaWindowSpec *spec)
{
	uint32_t	size = past_size(past_of(w), spec);
	RaWindow   *summary;
	Past	   *past;

	memset(mem, 0, ra_window_size(spec, NULL, 0, 0));
	summary = ra_window_init(mem, spec, NULL, 0, 0, w->complete_from);
	summary->past = summary->size;
	summary->size += size;
	past = memcpy(past_of(summary), past_of(w), size);
	for (uint32_t i = 0; i < past->nspans; i++)
		span_at(past, past->span_size, i)->piece = 0;

	/* unused space contains leftover data, which should not be stored */
	memset(span_at(past, past->span_size, past->nspans), 0,
		   (size_t) (past->capacity - past->nspans) * past->span_size);
	for (int m = 0; m < spec->nmeasures; m++)
		if (spec->measures[m].distinct)
			ra_seen_wipe(past_seen(past, spec, m));
	ra_values_wipe(past, spec);
	past->epoch++;
	memset(past->memos, 0, sizeof(past->memos));
	memset(past->counted, 0, sizeof(past->counted));
	return summary;
}

void
ra_past_resume(RaWindow *w, uint64_t next_xid)
{
	past_of(w)->read_before = next_xid;
	past_of(w)->adjusted = (Adjusted) {.next = next_xid};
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
ra_past_agrees(const RaWindow *w, const RaWindowSpec *spec, uint32_t i, const RaWindow *events)
{
	const Past *past = past_of(w);

	if (span_at(past, past->span_size, i)->count != events->count)
		return false;
	for (int m = 0; m < spec->nmeasures; m++)
	{
		const RaMeasureSpec *measure = &spec->measures[m];
		RaAggregate held;
		RaAggregate read;

		(void) ra_span_total(past, spec, m, i, i + 1, &held);
		(void) ra_window_aggregate(events, spec, m, 0, events->count, NULL, ra_span_want(measure),
								   &read);
		if (held.n != read.n || held.nan != read.nan || held.pinf != read.pinf ||
			held.ninf != read.ninf)
			return false;
		if (measure->distinct && !has_seen(past_seen(past, spec, m), i, events, spec, m))
			return false;
		if (!ra_values_agree(past, spec, m, i, events))
			return false;
		if (held.n == held.nan + held.pinf + held.ninf)
			continue;
		if (measure->kind == RA_MEASURE_INT && !same_integers(measure, &held, &read))
			return false;
		if (measure->kind == RA_MEASURE_FLOAT && !same_doubles(measure, &held, &read))
			return false;
	}
	return true;
}

/* Are a / 10^scale_a and b / 10^scale_b equal? */
static bool
same_decimal(ra_int128 a, int scale_a, ra_int128 b, int scale_b)
{
	for (; scale_a < scale_b; scale_a++)
		if (__builtin_mul_overflow(a, (ra_int128) 10, &a))
			return false;
	for (; scale_b < scale_a; scale_b++)
		if (__builtin_mul_overflow(b, (ra_int128) 10, &b))
			return false;
	return a == b;
}

static bool
same_integers(const RaMeasureSpec *measure, const RaAggregate *a, const RaAggregate *b)
{
	return (!measure->sum || same_decimal(a->sum, a->scale, b->sum, b->scale)) &&
		(!measure->minmax || (same_decimal(a->min, a->scale, b->min, b->scale) &&
							  same_decimal(a->max, a->scale, b->max, b->scale)));
}

static bool
same_double(double a, double b)
{
	return a == b || (isnan(a) && isnan(b));
}

static bool
same_doubles(const RaMeasureSpec *measure, RaAggregate *a, const RaAggregate *b)
{
	if (measure->minmax && !(same_double(a->fmin, b->fmin) && same_double(a->fmax, b->fmax)))
		return false;
	if (!measure->sum || a->doubles.cut || b->doubles.cut)
		return true;
	ra_window_doubles_finish(a, false);
	return same_double(a->fsum, b->fsum);
}

/* Is every value of the events recorded for the bucket, or else flagged as unsure there? */
static bool
has_seen(const RaSeen *seen, uint32_t span, const RaWindow *events, const RaWindowSpec *spec,
		 int m)
{
	const Window *w = (const Window *) events;
	Distances	distances = hash_distances(w, spec, m);
	Hashes		hashes = hash_values(w, spec, m);

	for (uint32_t p = w->start; p < window_end(w); p++)
	{
		uint64_t	hash = hashes_get(hashes, p);

		if (distances_get(distances, p) != 0 && !ra_seen_within(seen, hash, span, span + 1) &&
			ra_seen_unsure(seen, hash, span, span + 1) == RA_SEEN_GONE)
			return false;
	}
	return true;
}
