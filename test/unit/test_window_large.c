/*
 * test_window_large.c
 *	  Compares windows of thousands of events with a plain array, under all kinds of insertions,
 *	  updates and removals: modes, counts of equal values, rare conditions and sums of doubles.
 */
#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "core/window/window.h"
#include "seed.h"

#define MOST	6000			/* events */
#define NRANGES	2				/* features of each measure */

/* The measures */
enum
{
	INTEGER, DECIMAL, DOUBLE, WORD, BYTES, HASH, RARE, NMEASURES
};

typedef struct Event
{
	int64_t		time;
	uint64_t	key;
	RaValue		values[NMEASURES];
} Event;

static RaWindowSpec spec;
static RaWindow *window;
static Event events[MOST];
static uint32_t count;
static uint64_t seed;
static uint32_t nvalues;		/* different values to draw from */
static bool unusual;			/* draw numbers that need another form, too */
static char text[4096];			/* values of BYTES are parts of it */

static uint32_t
draw(uint32_t n)
{
	uint64_t	z = seed += UINT64_C(0x9E3779B97F4A7C15);

	z = (z ^ (z >> 30)) * UINT64_C(0xBF58476D1CE4E5B9);
	z = (z ^ (z >> 27)) * UINT64_C(0x94D049BB133111EB);
	return (uint32_t) ((z ^ (z >> 31)) % n);
}

static RaValue
draw_value(int m)
{
	RaValue		value = {.state = RA_VALUE_FINITE};
	uint32_t	which = draw(nvalues);

	if (m == RARE ? draw(700) > 0 : m != INTEGER && draw(8) == 0)
		return (RaValue) {.state = RA_VALUE_NONE};
	if (m == INTEGER)
		value.v.i = ((int64_t) which - 3) * (unusual && which % 2 ? INT64_C(1) << 32 : 1);
	else if (m == DECIMAL && nvalues < 100 && which < 3)
		value.state = (uint8_t) (RA_VALUE_NAN + which);
	else if (m == DECIMAL)
	{
		value.scale = (int8_t) (unusual ? draw(3) : 0);
		value.dscale = (uint8_t) value.scale;
		value.v.i = ((int64_t) which - 5) * (value.scale == 2 ? 100 : value.scale == 1 ? 10 : 1);
		value.v.i += value.scale == 2 && draw(10) == 0;
	}
	else if (m == DOUBLE)
		value.v.f = which == 0 ? (draw(2) ? 0.0 : -0.0) : which == 1 ? (double) NAN : which / 3.0;
	else if (m == BYTES)
	{
		value.v.p = text + which % 4000;
		value.len = which % 21;
	}
	else
		value.v.h = which * UINT64_C(0x9E3779B97F4A7C15);
	return value;
}

/*
 * Changing the window and the array alike
 */

static RaWindow *
new_window(const RaWindowForm *form, uint32_t capacity, uint32_t bytes)
{
	size_t		size = ra_window_size(&spec, form, capacity, bytes);

	return ra_window_init(memset(malloc(size), 0x5a, size), &spec, form, capacity, bytes, -1);
}

static void
forget_first(uint32_t n)
{
	count -= n;
	memmove(events, events + n, count * sizeof(Event));
}

/* Replace the window with a copy from index lo on, in which the event would fit */
static void
copy(const Event *event, uint32_t lo)
{
	RaWindowForm form;
	RaWindow   *next;

	ra_window_form(window, &spec, &(RaEvent) {event->time, event->key, event->values}, &form);
	next = new_window(&form, count - lo + 1 + draw(count / 4 + 9), window->bytes_live + 4000);
	next->complete_from = window->complete_from;
	ra_window_copy_from(next, window, &spec, lo);
	free(window);
	window = next;
	forget_first(lo);
}

static void
forget(uint32_t i)
{
	memmove(events + i, events + i + 1, (--count - i) * sizeof(Event));
}

static void
add(const Event *event)
{
	RaEvent		added = {event->time, event->key, event->values};
	RaWindowResult result = ra_window_add(window, &spec, &added);
	uint32_t	i = count;

	if (result == RA_WINDOW_FULL)
	{
		copy(event, 0);
		result = ra_window_add(window, &spec, &added);
	}
	if (result == RA_WINDOW_REPLACED)
	{
		while (events[--i].key != event->key)
			;
		forget(i);
	}
	else
		assert_int_equal(result, RA_WINDOW_OK);
	for (i = count++; i > 0 && events[i - 1].time > event->time; i--)
		events[i] = events[i - 1];
	events[i] = *event;
}

static Event
draw_event(int64_t time)
{
	Event		event = {.time = time, .key = seed};

	for (int m = 0; m < spec.nmeasures; m++)
		event.values[m] = draw_value(m);
	return event;
}

static void
change_something(int64_t *now, uint32_t length)
{
	uint32_t	what = count < 100 ? 999 : draw(1000);
	uint32_t	i = count < 100 ? 0 : draw(2) ? draw(count) : count - 1 - draw(20);
	Event		event = draw_event(what < 200 ? events[i].time : (*now += draw(3)) + 1);

	if (what < 100)
	{
		/* with the same hash and no bytes, an event is changed in its place */
		event.key = events[i].key;
		if (events[i].values[BYTES].state == RA_VALUE_NONE)
		{
			event.values[HASH] = events[i].values[HASH];
			event.values[BYTES] = events[i].values[BYTES];
		}
		add(&event);
	}
	else if (what >= 200 && what < 260)
	{
		assert_true(ra_window_remove(window, &spec, events[i].time, events[i].key));
		forget(i);
	}
	else if (what >= 260 && what < 264)
	{
		count -= draw(60);
		ra_window_cut(window, &spec, count);
	}
	else if (what >= 264 && what < 268)
		copy(&event, draw(2) ? 0 : draw(60));
	else
		add(&event);
	if (count > length)
		forget_first(ra_window_trim(window, &spec, events[draw(30)].time));
	assert_int_equal(window->count, count);
}

/*
 * What the array says
 */

static int	sorted_measure;

static int64_t
hundredths(const RaValue *value)
{
	return value->v.i * (value->scale == 0 ? 100 : value->scale == 1 ? 10 : 1);
}

#define SIGN(a, b) (((a) > (b)) - ((a) < (b)))

/* As SQL would; WORD and BYTES in an order that windows don't know */
static int
compare(int m, const RaValue *a, const RaValue *b)
{
	static const int rank[] = {0, 2, 4, 3, 1};	/* by RaValueState */

	if (a->state != RA_VALUE_FINITE || b->state != RA_VALUE_FINITE)
		return SIGN(rank[a->state], rank[b->state]);
	if (m == DECIMAL)
		return SIGN(hundredths(a), hundredths(b));
	if (m == DOUBLE && (isnan(a->v.f) || isnan(b->v.f)))
		return SIGN(isnan(a->v.f) != 0, isnan(b->v.f) != 0);
	if (m == DOUBLE)
		return SIGN(a->v.f, b->v.f);
	if (m == BYTES)
		return a->len != b->len ? SIGN(b->len, a->len) : memcmp(a->v.p, b->v.p, a->len);
	return m == WORD ? SIGN(b->v.h, a->v.h) : SIGN(a->v.i, b->v.i);
}

static int
compare_stably(const void *a, const void *b)
{
	const RaValue *x = *(const RaValue *const *) a;
	const RaValue *y = *(const RaValue *const *) b;
	int			order = compare(sorted_measure, x, y);

	return order != 0 ? order : SIGN(x, y);
}

static RaValue
mode_of(int m, const RaValue *values, uint32_t n)
{
	static const RaValue *sorted[MOST + 1];
	RaValue		best = {.state = RA_VALUE_NONE};
	uint32_t	most = 0;
	uint32_t	run = 0;

	for (uint32_t i = 0; i < n; i++)
		sorted[i] = &values[i];
	sorted_measure = m;
	qsort(sorted, n, sizeof(const RaValue *), compare_stably);
	for (uint32_t i = 0; i < n; i++)
	{
		run = i > 0 && compare(m, sorted[i - 1], sorted[i]) == 0 ? run + 1 : 1;
		if (run > most)
		{
			most = run;
			best = *sorted[i];
		}
	}
	return best;
}

static void
assert_same(int m, const RaValue *a, const RaValue *b)
{
	assert_int_equal(compare(m, a, b), 0);
	assert_int_equal(a->dscale, b->dscale);
	if (m == DOUBLE && a->state == RA_VALUE_FINITE)
		assert_int_equal(signbit(a->v.f), signbit(b->v.f));
}

/* Returns how many values the window handed out */
static uint32_t
check_mode(int m, int nth, uint32_t lo, uint32_t hi)
{
	static RaValue values[MOST + 1];
	RaValue		own = draw_value(m);
	const RaValue *self = draw(3) ? &own : NULL;
	bool		with_self;
	size_t		room = ra_window_mode(window, &spec, m, nth, lo, hi, self, &with_self, NULL, 0);
	RaValues   *handed = malloc(room);
	RaValue		expected;
	RaValue		found;
	uint32_t	n = 0;

	for (uint32_t i = lo; i < hi; i++)
		if (events[i].values[m].state != RA_VALUE_NONE)
			values[n++] = events[i].values[m];
	values[n] = own;
	expected = mode_of(m, values, n + (self && own.state != RA_VALUE_NONE));

	assert_true(ra_window_mode(window, &spec, m, nth, lo, hi, self, &with_self, handed, room) <=
				room);
	n = (uint32_t) handed->n;
	memcpy(values, handed->values, n * sizeof(RaValue));
	values[n] = own;
	found = mode_of(m, values, n + with_self);
	assert_same(m, &found, &expected);
	free(handed);
	return n;
}

static void
check_same(int nth, uint32_t lo, uint32_t hi, bool note)
{
	uint64_t	hash = draw_value(HASH).v.h;
	uint64_t	n = 0;

	for (uint32_t i = lo; i < hi; i++)
		n += events[i].values[HASH].state != RA_VALUE_NONE && events[i].values[HASH].v.h == hash;
	if (note)
		assert_int_equal(ra_window_note_same(window, &spec, HASH, nth, lo, hi, hash, true), n);
	else
		assert_int_equal(ra_window_count_same(window, &spec, HASH, nth, lo, hi, hash, true), n);
}

static void
check_rare(uint32_t lo, uint32_t hi)
{
	uint32_t	first = lo;
	uint32_t	behind = hi;
	RaValue		value;

	while (first < hi && events[first].values[RARE].state == RA_VALUE_NONE)
		first++;
	while (behind > lo && events[behind - 1].values[RARE].state == RA_VALUE_NONE)
		behind--;
	assert_int_equal(ra_window_since(window, &spec, RARE, lo, hi), behind);
	assert_int_equal(ra_window_first(window, &spec, RARE, lo, hi, &value), first < hi);
	if (first < hi)
		assert_same(RARE, &value, &events[first].values[RARE]);
	assert_int_equal(ra_window_last(window, &spec, INTEGER, RARE, lo, hi, &value), behind > lo);
	if (behind > lo)
		assert_same(INTEGER, &value, &events[behind - 1].values[INTEGER]);
}

static void
check_event(uint32_t i)
{
	RaValue		values[NMEASURES];
	RaEvent		event = ra_window_event(window, &spec, i, values);

	assert_int_equal(event.time, events[i].time);
	assert_int_equal(ra_window_find(window, event.time, event.key), i);
	for (int m = 0; m < NMEASURES; m++)
		assert_same(m, &event.values[m], &events[i].values[m]);
}

/*
 * Tests
 */

static void
begin(uint32_t values)
{
	static const uint8_t kinds[NMEASURES] = {
		RA_MEASURE_INT, RA_MEASURE_INT, RA_MEASURE_FLOAT, RA_MEASURE_WORD, RA_MEASURE_BYTES,
		RA_MEASURE_HASH, RA_MEASURE_WORD
	};

	spec = (RaWindowSpec) {.nmeasures = NMEASURES};
	for (int m = 0; m < NMEASURES; m++)
		spec.measures[m] = (RaMeasureSpec) {.kind = kinds[m], .tallied = m == RARE ? 0 : NRANGES};
	spec.measures[INTEGER].always = true;
	spec.measures[INTEGER].ranked = 1;
	spec.measures[DECIMAL].decimal = true;
	spec.measures[DOUBLE].sum = true;
	nvalues = values;
	seed = test_seed(nvalues);
	unusual = false;
	for (size_t i = 0; i < sizeof(text); i++)
		text[i] = (char) draw(256);
	count = 0;
	window = new_window(NULL, 4, 0);
}

/* Note ranges as the worker does, and ask for those, for similar ones and for any */
static void
run(uint32_t values, uint32_t length, int steps, int checks)
{
	int64_t		now = 0;

	begin(values);
	for (int step = 0; step < steps; step++)
	{
		int			nth = (int) draw(NRANGES);
		uint32_t	hi;
		uint32_t	lo;

		unusual = step / (steps / 5) == 2;
		change_something(&now, length);
		hi = count - draw(draw(300) ? count / 200 + 1 : count);
		lo = nth == 0 ? draw(hi / 200 + 1) : hi - hi / 3;
		if (draw(4) == 0)
		{
			for (int m = 0; m < HASH; m++)
				ra_window_note_mode(window, &spec, m, nth, lo, hi);
			check_same(nth, lo, hi, true);
		}
		if (draw((uint32_t) (steps / checks)) > 0)
			continue;
		if (draw(4) == 0)
		{
			lo += draw((hi - lo) / (1 + draw(8)) + 1);
			hi -= draw((hi - lo) / (1 + draw(8)) + 1);
		}
		for (int m = 0; m < HASH; m++)
			(void) check_mode(m, nth, lo, hi);
		check_same(nth, lo, hi, false);
		check_rare(lo, hi);
		check_event(draw(count));
	}
	free(window);
}

static void
few_values_agree_with_the_array(void **state)
{
	(void) state;
	run(2, 400, 4000, 400);
	run(7, 400, 6000, 1000);
	run(12, 3000, 8000, 100);
}

static void
many_values_agree_with_the_array(void **state)
{
	(void) state;
	run(60, 2500, 8000, 100);
	run(300, 500, 6000, 600);
	run(1000000, 300, 4000, 400);
	run(5000, 3000, 8000, 100);
}

/* Without a tally, all values of so many different ones would be handed out */
static void
a_tally_outlasts_changes_and_serves_similar_ranges(void **state)
{
	int64_t		now = 0;

	(void) state;
	begin(1000000);
	while (count < 5000)
		change_something(&now, MOST);
	assert_int_equal(check_mode(INTEGER, 0, 0, count), count);
	ra_window_note_mode(window, &spec, INTEGER, 0, 0, count);
	ra_window_note_mode(window, &spec, INTEGER, 1, count / 2, count);
	for (int step = 0; step < 400; step++)
		change_something(&now, 5000);
	ra_window_cut(window, &spec, count -= 50);
	copy(&events[0], 10);
	assert_true(check_mode(INTEGER, 0, 0, count) <= 1);
	assert_true(check_mode(INTEGER, 1, count / 2, count) <= 1);
	free(window);
}

static void
a_window_that_is_cut_to_nothing_begins_anew(void **state)
{
	int64_t		now = 0;

	(void) state;
	begin(7);
	for (int round = 0; round < 3; round++)
	{
		while (count < 500)
			change_something(&now, MOST);
		for (int m = 0; m < HASH; m++)
		{
			(void) check_mode(m, 0, 0, count);
			ra_window_note_mode(window, &spec, m, 0, 0, count);
		}
		ra_window_cut(window, &spec, count);
		assert_int_equal(window->count, count);
		ra_window_cut(window, &spec, count = 0);
		assert_int_equal(window->count, 0);
		assert_int_equal(window->bytes_live, 0);
	}
	free(window);
}

/* Large values are whole numbers and small ones multiples of 2^-40, so both have exact sums */
static void
check_sum(uint32_t lo, uint32_t hi)
{
	ra_int128	large = 0;
	ra_int128	small = 0;
	double		special = 0.0;
	long double size = 0.0;
	RaAggregate result;

	for (uint32_t i = lo; i < hi; i++)
	{
		double		f = events[i].values[DOUBLE].v.f;

		if (!isfinite(f))
			special += f;
		else if (fabs(f) > 1e10)
			large += (ra_int128) f;
		else
			small += (ra_int128) ldexp(f, 40);
		size += fabs(f);
	}
	assert_true(ra_window_aggregate(window, &spec, DOUBLE, lo, hi, NULL, RA_WANT_SUM, &result));
	if (isnan(special))
		assert_true(isnan(result.fsum));
	else if (isinf(special))
		assert_true(result.fsum == special);
	else
		assert_true(fabsl(result.fsum - (long double) large - ldexpl((long double) small, -40)) <=
					ldexpl(size, -52));
}

static void
very_different_doubles_are_summed_closely(void **state)
{
	static const double specials[] = {NAN, INFINITY, -INFINITY};

	(void) state;
	begin(7);
	for (int64_t now = 0; now < 9000; now++)
	{
		Event		event = draw_event(now < 100 || draw(20) ? now : events[draw(count)].time);
		double		f = ldexp(draw(2000000000) - 1e9, -30);
		uint32_t	i = draw(count + 1);

		/* stretches of small values only lie between those with both */
		if (now / 2000 % 2 == 1 && draw(10) == 0)
			f *= 1e30;
		if (now % 2900 == 2899)
			f = specials[now / 2900];
		event.values[DOUBLE] = (RaValue) {.state = RA_VALUE_FINITE, .v.f = f};
		if (i < count && draw(30) == 0)
		{
			event.time = events[i].time;
			event.key = events[i].key;
		}
		add(&event);
		if (count > 5000)
			forget_first(ra_window_trim(window, &spec, events[100].time));
		if (now % 500 == 499)
			ra_window_cut(window, &spec, count -= draw(100));
		if (now % 10 == 0)
		{
			uint32_t	lo = draw(count);

			check_sum(lo, lo + 1 + draw(count - lo));
			check_sum(lo, count);
		}
	}
	free(window);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(few_values_agree_with_the_array),
		cmocka_unit_test(many_values_agree_with_the_array),
		cmocka_unit_test(a_tally_outlasts_changes_and_serves_similar_ranges),
		cmocka_unit_test(a_window_that_is_cut_to_nothing_begins_anew),
		cmocka_unit_test(very_different_doubles_are_summed_closely),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
