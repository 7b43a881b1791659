/*
 * window_driver.h
 *	  Compares a window with its reference model; for test_window_random.c and
 *	  ../fuzz/fuzz_window.c.
 *
 * The driver applies random operations, and periodically compares every read function over several
 * ranges.
 */
#ifndef WINDOW_DRIVER_H
#define WINDOW_DRIVER_H

#include "window_model.h"

/*
 * Comparing
 */

static bool
same_double(double a, double b)
{
	return (isnan(a) && isnan(b)) || memcmp(&a, &b, sizeof(a)) == 0;
}

static bool
same_value(const RaMeasureSpec *measure, const RaValue *a, const RaValue *b)
{
	if (a->state != b->state)
		return false;
	switch ((RaMeasureKind) measure->kind)
	{
		case RA_MEASURE_COUNT:
			return true;
		case RA_MEASURE_INT:
			return a->state != RA_VALUE_FINITE ||
				(at_scale(b->v.i, b->scale, a->scale) == a->v.i && a->dscale == b->dscale);
		case RA_MEASURE_FLOAT:
			return same_double(a->v.f, b->v.f);
		case RA_MEASURE_HASH:
		case RA_MEASURE_WORD:
			return a->v.h == b->v.h;
		case RA_MEASURE_BYTES:
			return a->len == b->len && (a->len == 0 || memcmp(a->v.p, b->v.p, a->len) == 0);
	}
	return false;
}

static int
compare_hashes(const void *a, const void *b)
{
	uint64_t	x = *(const uint64_t *) a;
	uint64_t	y = *(const uint64_t *) b;

	return x < y ? -1 : x > y;
}

/*
 * Collect the values that count among events [lo, hi) and self, in order, and return their number
 */
static uint32_t
model_values(const Model *model, int m, uint32_t lo, uint32_t hi, const RaValue *self,
			 const RaValue **values)
{
	uint32_t	n = 0;

	for (uint32_t i = lo; i < hi; i++)
		if (model->events[i].values[m].state != RA_VALUE_NONE)
			values[n++] = &model->events[i].values[m];
	if (self && self->state != RA_VALUE_NONE)
		values[n++] = self;
	return n;
}

static void
check_int(const RaMeasureSpec *measure, const RaValue **values, uint32_t n, const RaAggregate *got)
{
	uint64_t	special[5] = {0, 0, 0, 0, 0};
	ra_int128	sum = 0;
	ra_uint128	sumsq = 0;
	ra_int128	min = INT128_MAX;
	ra_int128	max = -INT128_MAX;
	int			dscale = 0;
	int			min_dscale = 0;
	int			max_dscale = 0;

	for (uint32_t i = 0; i < n; i++)
	{
		ra_int128	value = at_scale(values[i]->v.i, values[i]->scale, got->scale);

		special[values[i]->state]++;
		if (values[i]->state != RA_VALUE_FINITE)
			continue;
		sum += measure->sum ? value : 0;
		sumsq += measure->sumsq ? (ra_uint128) value * (ra_uint128) value : 0;
		dscale = values[i]->dscale > dscale ? values[i]->dscale : dscale;
		min_dscale = value <= min ? values[i]->dscale : min_dscale;
		max_dscale = value >= max ? values[i]->dscale : max_dscale;
		min = value < min ? value : min;
		max = value > max ? value : max;
	}
	CHECK(got->nan == special[RA_VALUE_NAN]);
	CHECK(got->pinf == special[RA_VALUE_PINF]);
	CHECK(got->ninf == special[RA_VALUE_NINF]);
	if (measure->sum)
		CHECK(got->sum == sum);
	if (measure->sum && special[RA_VALUE_FINITE] > 0)
		CHECK(got->dscale == dscale);
	if (measure->sumsq)
		CHECK(got->sumsq == sumsq);
	if (measure->minmax && special[RA_VALUE_FINITE] > 0)
	{
		CHECK(got->min == min);
		CHECK(got->max == max);
		CHECK(got->min_dscale == min_dscale);
		CHECK(got->max_dscale == max_dscale);
	}
}

/*
 * Check a float aggregate: sums against their definition in long double, and extrema against the
 * logic of float8smaller() and float8larger().
 */
static void
check_float(const RaMeasureSpec *measure, const RaValue **values, uint32_t n,
			const RaAggregate *got)
{
	long double sum = 0;
	long double magnitude = 0;
	long double sxx = 0;
	double		min = 0;
	double		max = 0;
	uint32_t	nan = 0;
	uint32_t	pinf = 0;
	uint32_t	ninf = 0;

	for (uint32_t i = 0; i < n; i++)
	{
		double		value = values[i]->v.f;

		nan += isnan(value) != 0;
		pinf += isinf(value) && value > 0;
		ninf += isinf(value) && value < 0;
		sum += value;
		magnitude += fabsl(value);
		min = i == 0 || !(!isnan(min) && (isnan(value) || min < value)) ? value : min;
		max = i == 0 || !(!isnan(value) && (isnan(max) || max > value)) ? value : max;
	}
	if (n == 0)
		return;
	CHECK(got->nan == nan && got->pinf == pinf && got->ninf == ninf);
	if (nan > 0 || (pinf > 0 && ninf > 0))
		CHECK(isnan(got->fsum));
	else if (pinf + ninf > 0)
		CHECK(got->fsum == (pinf > 0 ? (double) INFINITY : (double) -INFINITY));
	else if (magnitude < DBL_MAX)
		CHECK(fabsl(got->fsum - sum) <= magnitude * 1e-15L);
	for (uint32_t i = 0; i < n; i++)
		sxx += (values[i]->v.f - sum / n) * (values[i]->v.f - sum / n);
	if (nan + pinf + ninf > 0 || sxx > 2 * (long double) DBL_MAX)
		CHECK(isnan(got->fsxx));
	else if (magnitude < 1e150L)
		CHECK(fabsl(got->fsxx - sxx) <= sxx * 1e-12L + magnitude * magnitude * 1e-30L + DBL_MIN);
	if (measure->minmax)
	{
		CHECK(same_double(got->fmin, min));
		CHECK(same_double(got->fmax, max));
	}
}

/* Exercise hints as real use does, with ranges that slide and are noted */
static void
check_noted(const Model *model, int m)
{
	const RaMeasureSpec *measure = &model->spec.measures[m];
	RaWindow   *w = model->window;

	for (int nth = 0; nth < 3; nth++)
	{
		int64_t		begin = model->now - (8 << 3 * nth);
		uint32_t	lo = model_bound(model, begin);

		CHECK(ra_window_begin(w, &model->spec, nth + 7 * m, begin) == lo);
		ra_window_note_begin(w, &model->spec, nth + 7 * m, lo);
		CHECK(ra_window_begin(w, &model->spec, RA_WINDOW_NOW, begin) == lo);
		ra_window_note_begin(w, &model->spec, RA_WINDOW_NOW, lo);
		if (measure->kind == RA_MEASURE_INT && measure->minmax)
			ra_window_note_extremum(w, &model->spec, m, nth, lo, w->count - (w->count > lo),
									nth % 2);
		while (measure->span > 0 && lo < w->count &&
			   model->now - model->events[lo].time > measure->span)
			lo++;
		if (measure->kind == RA_MEASURE_HASH)
			ra_window_note_distinct(w, &model->spec, m, nth, lo, w->count - (w->count > lo));
	}
}

/* Compare two values in SQL's sort order */
static int
compare_values(RaMeasureKind kind, const RaValue *a, const RaValue *b)
{
	static const int places[] = {0, 2, 4, 3, 1};	/* sort position of each RaValueState */
	ra_int128	x = a->v.i;
	ra_int128	y = b->v.i;

	if (kind == RA_MEASURE_FLOAT)
	{
		if (isnan(a->v.f) || isnan(b->v.f))
			return (isnan(a->v.f) != 0) - (isnan(b->v.f) != 0);
		return (a->v.f > b->v.f) - (a->v.f < b->v.f);
	}
	if (a->state != RA_VALUE_FINITE || b->state != RA_VALUE_FINITE)
		return places[a->state] - places[b->state];
	/* once a value exceeds 64 bits, the comparison is decided */
	for (int scale = a->scale; scale < b->scale && x <= INT64_MAX && x >= INT64_MIN; scale++)
		x *= 10;
	for (int scale = b->scale; scale < a->scale && y <= INT64_MAX && y >= INT64_MIN; scale++)
		y *= 10;
	return (x > y) - (x < y);
}

static int
compare_ints(const void *a, const void *b)
{
	return compare_values(RA_MEASURE_INT, *(const RaValue *const *) a, *(const RaValue *const *) b);
}

static int
compare_floats(const void *a, const void *b)
{
	return compare_values(RA_MEASURE_FLOAT, *(const RaValue *const *) a,
						  *(const RaValue *const *) b);
}

/* Check several percentiles of a range.  Sorts "values" in place. */
static void
check_percentiles(const Model *model, int m, uint32_t lo, uint32_t hi, const RaValue *self,
				  const RaValue **values, uint32_t n)
{
	static const double fractions[] = {0.5, 0.95, 0.0, 1.0, 0.01, 0.3333};
	RaMeasureKind kind = (RaMeasureKind) model->spec.measures[m].kind;

	if (n > 0)
		qsort(values, n, sizeof(RaValue *), kind == RA_MEASURE_INT ? compare_ints : compare_floats);
	for (int nth = 0; nth < 6; nth++)
	{
		double		fraction = fractions[nth];
		uint32_t	row = n > 0 ? (uint32_t) ceil(fraction * n) : 0;
		double		place = fraction * ((double) n - 1);
		bool		displayed = kind == RA_MEASURE_FLOAT;
		RaPercentile got;

		if (nth < model->spec.measures[m].ranked)
			ra_window_note_percentile(model->window, &model->spec, m, nth, lo, hi, fraction);
		ra_window_percentile(model->window, &model->spec, m, nth, lo, hi, self, fraction, false,
							 &got);
		CHECK(got.n == n);
		if (n == 0)
			continue;
		row = row > 0 ? row - 1 : 0;
		CHECK(got.between == 0 && compare_values(kind, &got.value, values[row]) == 0);
		for (uint32_t i = 0; i < n && !displayed; i++)
			displayed = compare_values(kind, &got.value, values[i]) == 0 &&
				got.value.dscale == values[i]->dscale;
		CHECK(displayed);

		ra_window_percentile(model->window, &model->spec, m, nth, lo, hi, self, fraction, true,
							 &got);
		CHECK(compare_values(kind, &got.value, values[(uint32_t) floor(place)]) == 0);
		CHECK(got.between == place - floor(place));
		if (got.between > 0)
			CHECK(compare_values(kind, &got.next, values[(uint32_t) ceil(place)]) == 0);
	}
}

static void
check_range(const Model *model, int m, uint32_t lo, uint32_t hi, const RaValue *self)
{
	const RaMeasureSpec *measure = &model->spec.measures[m];
	const RaValue **values = malloc((hi - lo + 1) * sizeof(RaValue *));
	uint32_t	n;
	uint32_t	held;
	int			want = RA_WANT_COUNT;
	RaAggregate got;
	RaValue		value;
	bool		fits;

	/* no range is longer than the span allows */
	while (measure->span > 0 && lo < hi &&
		   model->events[hi - 1].time - model->events[lo].time > measure->span)
		lo++;
	n = model_values(model, m, lo, hi, self, values);
	held = model_values(model, m, lo, hi, NULL, values);

	if (measure->kind == RA_MEASURE_FLOAT)
		want |= RA_WANT_SUM | RA_WANT_SUMSQ;
	if (measure->sum)
		want |= RA_WANT_SUM;
	if (measure->sumsq)
		want |= RA_WANT_SUMSQ;
	if (measure->minmax)
		want |= RA_WANT_MIN | RA_WANT_MAX;
	model_values(model, m, lo, hi, self, values);

	fits = ra_window_aggregate(model->window, &model->spec, m, lo, hi, self, want, &got);
	CHECK(fits || (self && self->state == RA_VALUE_FINITE && model->mixed && measure->decimal));
	CHECK(got.n == n);
	check_noted(model, m);
	if (measure->kind == RA_MEASURE_INT)
	{
		if (fits)
			check_int(measure, values, n, &got);
	}
	else if (measure->kind == RA_MEASURE_FLOAT)
		check_float(measure, values, n, &got);
	else if (measure->kind == RA_MEASURE_HASH)
	{
		uint64_t   *hashes = malloc((n + 1) * sizeof(uint64_t));
		uint64_t	distinct = 0;

		for (uint32_t i = 0; i < n; i++)
			hashes[i] = values[i]->v.h;
		qsort(hashes, n, sizeof(uint64_t), compare_hashes);
		for (uint32_t i = 0; i < n; i++)
			distinct += i == 0 || hashes[i] != hashes[i - 1];
		free(hashes);
		CHECK(ra_window_distinct(model->window, &model->spec, m, lo, hi, self, false) == distinct);

		/* count the occurrences of a value from the range, and of the next event's value */
		for (int next = 0; next < 2; next++)
		{
			const RaValue *same = n > 0 ? values[n / 2] : NULL;
			uint64_t	found = 0;

			if (next)
				same = hi < model->count && (measure->span == 0 || lo == hi ||
											 model->events[hi].time - model->events[lo].time <=
											 measure->span)
					? &model->events[hi].values[m] : NULL;
			if (!same || same->state == RA_VALUE_NONE)
				continue;
			for (uint32_t i = 0; i < held; i++)
				found += values[i]->v.h == same->v.h;
			CHECK(ra_window_same(model->window, &model->spec, m, lo, hi, same->v.h, next,
								 UINT64_MAX) == found);
			CHECK(ra_window_same(model->window, &model->spec, m, lo, hi, same->v.h, next,
								 1) == (found > 0));
		}

		/* the next event as self */
		if (!self && hi < model->count &&
			(measure->span == 0 || lo == hi ||
			 model->events[hi].time - model->events[lo].time <= measure->span))
		{
			uint64_t	more = ra_window_distinct(model->window, &model->spec, m, lo, hi + 1, NULL,
												  false);

			self = &model->events[hi].values[m];
			CHECK(ra_window_distinct(model->window, &model->spec, m, lo, hi, self, true) == more);
			self = NULL;
		}
	}

	CHECK(ra_window_first(model->window, &model->spec, m, lo, hi, &value) == (held > 0));
	if (held > 0)
		CHECK(same_value(measure, &value, values[0]));
	CHECK(ra_window_last(model->window, &model->spec, m, m, lo, hi, &value) == (held > 0));
	if (held > 0)
		CHECK(same_value(measure, &value, values[held - 1]));

	/* the value of m in the last event that counts for another measure, if any */
	{
		int			which = (m + 1) % model->spec.nmeasures;
		uint32_t	i = hi;
		bool		found;

		while (i > lo && model->events[i - 1].values[which].state == RA_VALUE_NONE)
			i--;
		found = i > lo && model->events[i - 1].values[m].state != RA_VALUE_NONE;
		CHECK(ra_window_last(model->window, &model->spec, m, which, lo, hi, &value) == found);
		if (found)
			CHECK(same_value(measure, &value, &model->events[i - 1].values[m]));
	}
	{
		size_t		needed = ra_window_values(model->window, &model->spec, m, lo, hi, NULL, 0);
		RaValues   *copy = malloc(needed);

		model_values(model, m, lo, hi, NULL, values);
		CHECK(ra_window_values(model->window, &model->spec, m, lo, hi, copy, needed) == needed);
		CHECK(copy->n == held);
		for (uint32_t i = 0; i < held; i++)
			CHECK(same_value(measure, &copy->values[i], values[i]));
		free(copy);
	}
	if (measure->kind == RA_MEASURE_INT || measure->kind == RA_MEASURE_FLOAT)
	{
		model_values(model, m, lo, hi, self, values);
		check_percentiles(model, m, lo, hi, self, values, n);
	}
	free(values);
}

static void
model_check(const Model *model, Source *source)
{
	const RaWindow *w = model->window;

	CHECK(w->count == model->count && w->count <= w->capacity);
	CHECK(w->complete_from == model->complete_from);
	CHECK(w->bytes_live <= w->bytes_used && w->bytes_used <= w->bytes_capacity);
	for (uint32_t i = 0; i < model->count; i++)
	{
		const ModelEvent *event = &model->events[i];

		CHECK(ra_window_time(w, i) == event->time);
		if (i % 5 == 0)
		{
			CHECK(ra_window_find(w, event->time, event->key) == i);
			CHECK(ra_window_bound(w, event->time) == model_bound(model, event->time));
		}
	}
	CHECK(ra_window_bound(w, INT64_MIN) == 0);
	CHECK(ra_window_bound(w, INT64_MAX) == model->count);
	CHECK(ra_window_find(w, model->now, UINT64_MAX) == -1);

	for (int m = 0; m < model->spec.nmeasures; m++)
	{
		uint32_t	lo = draw_below(source, model->count + 1);
		uint32_t	hi = lo + draw_below(source, model->count - lo + 1);
		RaValue		self = draw_value(source, model, &model->spec.measures[m]);

		check_range(model, m, 0, model->count, NULL);
		check_range(model, m, lo, hi, &self);
		check_range(model, m, lo, hi, NULL);
		check_range(model, m, lo, model->count, NULL);
		if (model->spec.measures[m].kind == RA_MEASURE_BYTES && self.state != RA_VALUE_NONE)
			free((void *) (uintptr_t) self.v.p);
	}
}

/* Apply one random operation to both the window and the model */
static void
model_step(Model *model, Source *source)
{
	uint32_t	op = draw_below(source, 64);
	uint32_t	pick = draw_below(source, model->count);

	if (op < 50)
	{
		ModelEvent	event;

		memset(&event, 0, sizeof(event));
		event.time = model->now + draw_below(source, 3) - 1;
		event.key = draw_below(source, 8);
		if (op < 8 && model->count > 0)
			event.time = model->events[pick].time;	/* late, or replacing */
		else if (op == 8)
			event.time = model->now - 200 + draw_below(source, 256);
		if (op == 9)
			event.key <<= 61;
		if (event.time > model->now)
			model->now = event.time;
		for (int m = 0; m < model->spec.nmeasures; m++)
			event.values[m] = draw_value(source, model, &model->spec.measures[m]);
		if (op == 10 && model->count > 0)
		{
			/* add an identical event again */
			free_values(model, event.values);
			event = model->events[pick];
			for (int m = 0; m < model->spec.nmeasures; m++)
				if (model->spec.measures[m].kind == RA_MEASURE_BYTES &&
					event.values[m].state != RA_VALUE_NONE)
				{
					event.values[m].v.p = malloc(event.values[m].len + 1);
					memcpy((void *) (uintptr_t) event.values[m].v.p,
						   model->events[pick].values[m].v.p, event.values[m].len);
				}
		}
		model_add(model, source, &event);
	}
	else if (op < 56)
	{
		if (model->count > 0 && op < 55)
			model_remove(model, model->events[pick].time, model->events[pick].key);
		else
			model_remove(model, model->now, 1000);
	}
	else if (op < 60)
	{
		int64_t		horizon = model->complete_from + draw_below(source, 4) - 1;

		if (op == 59 && model->count > 0)
			horizon = model->events[pick / 4].time;
		model_trim(model, horizon);
	}
	else if (op < 62)
		model_relocate(model);
	else
	{
		uint64_t	more = draw_below(source, 4) == 0 ? draw(source) : 0;
		model_resize(model, model->count + draw_below(source, 80),
					 model->window->bytes_live + draw_below(source, 80), more);
	}

	if (model->count > model->max_count)
		model_trim(model, model->events[model->count - model->max_count].time);
	if (draw_below(source, 16) == 0)
		model->now += draw_below(source, 5);
}

#endif							/* WINDOW_DRIVER_H */
