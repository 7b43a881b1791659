/*
 * test_window_past.c
 *	  Tests of src/core/bucket/window_past.c: large windows with bucketed history give the same
 *	  results as a plain list of all events.
 *
 * Expected values are computed from the list by simple loops.
 */
#include "past_table.h"
#include "seed.h"

static RaBegin
behind(int64_t time)
{
	return (RaBegin) {time, 0};
}

static void
check_amounts(const Table *t, int lo, int hi, const RaAggregate *result)
{
	uint64_t	n = 0;
	uint64_t	special[3] = {0, 0, 0};
	uint64_t	finite = 0;
	ra_int128	sum = 0;
	ra_int128	sumsq = 0;
	ra_int128	min = 0;
	ra_int128	max = 0;
	int			dscale = 0;
	int			min_dscale = 0;

	for (int i = lo; i < hi; i++)
	{
		const RaValue *value = &t->rows[i].values[AMOUNT];
		ra_int128	v;

		if (value->state == RA_VALUE_NONE)
			continue;
		n++;
		if (value->state != RA_VALUE_FINITE)
		{
			special[value->state - RA_VALUE_NAN]++;
			continue;
		}
		v = fourth(value->v.i, value->scale);
		sum += v;
		sumsq += v * v;
		if (finite == 0 || v <= min)
		{
			min = v;
			min_dscale = value->dscale;
		}
		max = finite == 0 || v > max ? v : max;
		dscale = value->dscale > dscale ? value->dscale : dscale;
		finite++;
	}
	assert_int_equal(result->n, n);
	assert_int_equal(result->nan, special[0]);
	assert_int_equal(result->pinf, special[1]);
	assert_int_equal(result->ninf, special[2]);
	if (finite == 0)
		return;
	assert_true(fourth(result->sum, result->scale) == sum);
	assert_true(fourth(fourth((ra_int128) result->sumsq, result->scale), result->scale) == sumsq);
	assert_true(fourth(result->min, result->scale) == min);
	assert_true(fourth(result->max, result->scale) == max);
	assert_int_equal(result->dscale, dscale);
	assert_int_equal(result->min_dscale, min_dscale);
}

static void
check_fees(const Table *t, int lo, int hi, const RaAggregate *result)
{
	uint64_t	n = 0;
	uint64_t	special = 0;
	long double sum = 0;
	long double sumsq = 0;
	double		min = (double) INFINITY;
	double		max = (double) -INFINITY;

	for (int i = lo; i < hi; i++)
	{
		double		x = t->rows[i].values[FEE].v.f;

		if (t->rows[i].values[FEE].state == RA_VALUE_NONE)
			continue;
		n++;
		special += !isfinite(x);
		sum += x;
		sumsq += (long double) x * x;
		min = x < min ? x : min;
		max = x > max ? x : max;
	}
	assert_int_equal(result->n, n);
	if (n == 0)
		return;
	assert_int_equal(result->nan + result->pinf + result->ninf, special);
	if (special > 0)
	{
		assert_true(!isfinite(result->fsum));
		return;
	}
	assert_true(fabsl(result->fsum - sum) <= sumsq * 1e-15L + 1e-12L);
	assert_true(fabsl(result->fsxx - (sumsq - sum * sum / n)) <= sumsq * 1e-14L);
	assert_true(result->fmin == min && result->fmax == max);
}

static int
distinct_places(const Table *t, int lo, int hi)
{
	static uint64_t seen[16384];
	static uint32_t calls[16384];	/* in which call of this function that was written */
	static uint32_t call;
	int			n = 0;

	call++;
	for (int i = lo; i < hi; i++)
	{
		const RaValue *value = &t->rows[i].values[PLACE];
		uint32_t	k = (uint32_t) (value->v.h >> 50);

		if (value->state == RA_VALUE_NONE)
			continue;
		for (; calls[k % 16384] == call && seen[k % 16384] != value->v.h; k++)
			;
		n += calls[k % 16384] != call;
		calls[k % 16384] = call;
		seen[k % 16384] = value->v.h;
	}
	return n;
}

/* The last event of the range may be the one at hand */
static bool
check_places(const Table *t, int lo, int hi, int64_t lower, const RaWindow *until, uint32_t to,
			 bool note, RaLack *lack)
{
	bool		own = to > 0 && draw(2) == 0;
	uint64_t	hash = draw(t->places) * UINT64_C(0xD6E8FEB86659FD93);
	uint64_t	n;
	bool		any;
	int			i = lo;

	if (!ra_past_same(t->window, &t->spec, PLACE, behind(lower), until, to, hash, note, &any, lack))
		return false;
	while (i < hi && (t->rows[i].values[PLACE].state == RA_VALUE_NONE ||
					  t->rows[i].values[PLACE].v.h != hash))
		i++;
	assert_int_equal(any, i < hi);
	if (!ra_past_distinct(t->window, &t->spec, PLACE, (int) draw(2), behind(lower), until,
						  own ? to - 1 : to, own ? &t->rows[hi - 1].values[PLACE] : NULL,
						  draw(2) == 0, note, &n, lack))
		return false;
	assert_int_equal(n, distinct_places(t, lo, hi));
	return true;
}

/* Ask for all that there is in (lower, upto] */
static void
check_range(Table *t, int64_t lower, int64_t upto)
{
	int			lo = rows_until(t, lower);
	int			hi = rows_until(t, upto);
	RaLack		lack = {0};
	int			m = AMOUNT;

	for (int tries = 0; m < NMEASURES; tries++)
	{
		RaWindow   *until = t->window;
		RaAggregate result;
		bool		note = draw(2) == 0;
		bool		fits;
		uint32_t	from = 0;
		uint32_t	to;

		assert_true(tries < 5000);
		ra_past_begin(t->window, &lack);
		if (upto <= until->complete_from)
		{
			until = ra_past_piece(t->window, &t->spec, upto, note, &lack);
			if (until == NULL)
			{
				learn(t, &lack);
				continue;
			}
		}
		to = ra_window_bound(until, upto);
		if (lower > until->complete_from)
			from = ra_window_bound(until, lower);
		assert_true(ra_window_aggregate(until, &t->spec, m, from, to, NULL,
										m == AMOUNT || m == FEE ? 0x0f : RA_WANT_COUNT, &result));
		if (lower < until->complete_from &&
			!ra_past_aggregate(t->window, &t->spec, m, behind(lower), until, 0x0f, note, &result, &fits,
							   &lack))
		{
			learn(t, &lack);
			continue;
		}
		if (m == AMOUNT)
			check_amounts(t, lo, hi, &result);
		else if (m == FEE)
			check_fees(t, lo, hi, &result);
		else
		{
			uint64_t	n = 0;
			const Row  *first = NULL;
			const Row  *last = NULL;
			RaValue		value;
			bool		any;

			for (int i = lo; i < hi; i++)
			{
				if (t->rows[i].values[m].state == RA_VALUE_NONE)
					continue;
				first = first == NULL ? &t->rows[i] : first;
				last = &t->rows[i];
				n++;
			}
			assert_int_equal(result.n, n);
			if (m == PLACE && lower < until->complete_from &&
				!check_places(t, lo, hi, lower, until, to, note, &lack))
			{
				learn(t, &lack);
				continue;
			}
			if (m == WORD && lower < until->complete_from)
			{
				if (!ra_past_first(t->window, &t->spec, m, behind(lower), until, note, &any, &value, &lack))
				{
					learn(t, &lack);
					continue;
				}
				if (!any)
					any = ra_window_first(until, &t->spec, m, from, to, &value);
				assert_int_equal(any, n > 0);
				if (any)
					assert_int_equal(value.v.h, first->values[m].v.h);

				any = ra_window_last(until, &t->spec, m, m, from, to, &value);
				if (!any && !ra_past_last(t->window, &t->spec, m, m, behind(lower), until, note, &any,
										  &value, &lack))
				{
					learn(t, &lack);
					continue;
				}
				assert_int_equal(any, n > 0);
				if (any)
					assert_int_equal(value.v.h, last->values[m].v.h);
			}
		}
		m++;
	}
}

static void
random_changes_agree_with_the_table(void **state)
{
	(void) state;
	for (uint32_t seed = 1; seed <= test_cases(60); seed++)
	{
		uint32_t	folding = seed % 3 == 0 ? 4096 : 16 << seed % 4;
		uint32_t	ties = seed % 5 == 0 ? 300 : 3;
		Table	   *t = new_table(folding);
		int64_t		now = 0;

		random_state = test_seed(seed);
		t->places = seed % 4 == 0 ? 3000 : seed % 4 * 40;
		t->ahead = seed % 7 < 3;
		for (int step = 0; step < 6000; step++)
		{
			now += draw(ties) == 0 ? draw(20) : 0;
			insert(t, draw(10) == 0 ? now - draw(seed % 2 ? 300 : 3000) : now);
			if (draw(12) == 0 && t->n > 0)
				delete(t, (int) draw((uint32_t) t->n));
			if (draw(12) == 0 && t->n > 0)
				update(t, (int) draw((uint32_t) t->n));
			if (draw(30) == 0)
			{
				int64_t		upto = draw(4) == 0 ? now - draw(2000) : now;
				int64_t		lower = upto - 1 - (int64_t) draw(4) * 1000 - draw(50);

				t->from = now - 8000 > t->from ? now - 8000 : t->from;
				if (lower >= ra_past_from(t->window) && lower >= t->from)
					check_range(t, lower, upto);
			}
		}
		free_table(t);
	}
}

/* One range that moves on, and sometimes back, while events come, change and go in all places */
static void
distinct_values_follow_the_range(void **state)
{
	(void) state;
	for (uint32_t seed = 1; seed <= 6; seed++)
	{
		Table	   *t = new_table(256);

		random_state = test_seed(seed);
		t->places = seed % 2 ? 60 : 4000;
		t->ahead = seed % 3 == 0;
		for (int i = 0; i < 7000; i++)
		{
			int64_t		upto = draw(6) == 0 ? i - (int64_t) draw(12) : i;
			RaLack		lack = {0};

			insert(t, draw(20) == 0 ? i - (int64_t) draw(20) : i);
			if (i < 3000)
				continue;
			/* mostly where the range begins */
			if (draw(10) == 0)
				insert(t, i - 2500 + (int64_t) draw(draw(2) ? 2500 : 30));
			if (draw(10) == 0)
				update(t, rows_until(t, i - 2500 + draw(draw(2) ? 2500 : 30)) - 1);
			if (draw(10) == 0)
				delete(t, rows_until(t, i - 2500 + draw(draw(2) ? 2500 : 30)) - 1);
			if (upto <= t->window->complete_from)
				continue;
			ra_past_begin(t->window, &lack);
			while (!check_places(t, rows_until(t, upto - 2500), rows_until(t, upto), upto - 2500,
								 t->window, ra_window_bound(t->window, upto), true, &lack))
			{
				learn(t, &lack);
				ra_past_begin(t->window, &lack);
			}
		}
		free_table(t);
	}
}

static void
check_all_places(Table *t)
{
	RaLack		lack = {0};
	uint64_t	n;

	ra_past_begin(t->window, &lack);
	while (!ra_past_distinct(t->window, &t->spec, PLACE, 0, behind(t->from), t->window, t->window->count,
							 NULL, false, true, &n, &lack))
		learn(t, &lack);
	assert_int_equal(n, distinct_places(t, 0, t->n));
}

/* When there are too many spans, some become one that has to be read: late events still count */
static void
too_many_spans_miss_no_value(void **state)
{
	Table	   *t = new_table(64);
	RaEvent		event;
	RaGrowth	growth;
	RaWindow   *next;

	(void) state;
	random_state = test_seed(17);
	for (int i = 0; i < 2000; i++)
		insert(t, i);
	check_all_places(t);

	event = event_of(&t->rows[t->n - 1]);
	assert_true(ra_past_grow(t->window, &t->spec, &t->folding, &event, 2, t->from, &growth) > 0);
	growth.nspans = 8;
	next = ra_past_move(malloc(growth.size), t->window, &t->spec, &growth);
	free(t->window);
	t->window = next;
	check_all_places(t);

	t->places = 1000000;
	for (int i = 0; i < 10; i++)
		insert(t, 1500);
	check_all_places(t);
	free_table(t);
}

/* Give the event of that index a place that no other one has */
static void
move_to(Table *t, int i, uint64_t place)
{
	Row			before = t->rows[i];

	t->rows[i].values[PLACE] = (RaValue) {.state = RA_VALUE_FINITE, .known = true,
		.v.h = place * UINT64_C(0xD6E8FEB86659FD93)};
	change(t, &before, &t->rows[i]);
}

/* Values that are gone keep their buckets for a while: new ones find room all the same */
static void
rare_values_are_replaced(void **state)
{
	Table	   *t = new_table(256);

	(void) state;
	random_state = test_seed(19);
	t->places = 1000000000;
	for (int i = 0; i < 1500; i++)
		insert(t, i);
	for (uint64_t place = 1; place < 6000; place++)
	{
		int			i = (int) draw(1000);

		if (t->rows[i].values[PLACE].state == RA_VALUE_NONE)
			continue;
		move_to(t, i, place);
		check_all_places(t);
	}
	free_table(t);
}

/* A common value that leaves one event is still in the range: nothing has to be read for that */
static void
common_values_change_without_reading(void **state)
{
	Table	   *t = new_table(4096);
	long		before;

	(void) state;
	random_state = test_seed(23);
	for (int i = 0; i < 19000; i++)
		insert(t, i);
	check_all_places(t);
	before = t->reads;
	for (int k = 0; k < 1000; k++)
	{
		move_to(t, (int) draw(12000), draw(t->places));
		check_all_places(t);
	}
	/* change() leaves one in seven in doubt */
	assert_true(t->reads - before < 200);
	free_table(t);
}

/* A month of a large shop: its memory doesn't grow with its events, nor does what is read */
static void
large_windows_stay_small(void **state)
{
	Table	   *t = new_table(1024);

	(void) state;
	random_state = test_seed(7);
	for (int i = 0; i < 19000; i++)
	{
		insert(t, i);
		if (i > 10000 && i % 7 == 0)
			check_range(t, i - 10000, i);
	}
	assert_true(t->window->size < 512 * 1024);
	/* each event once, when it leaves the range; and not all spans begin where it does */
	assert_true(t->rows_read < 9000 + 2000);
	free_table(t);
}

/* Late changes of closed spans are read once, however many there are */
static void
changes_cost_what_they_touch(void **state)
{
	Table	   *t = new_table(256);
	long		before;

	(void) state;
	random_state = test_seed(11);
	for (int i = 0; i < 10000; i++)
		insert(t, i);
	check_range(t, 10, 9999);
	before = t->rows_read;
	for (int i = 0; i < 5000; i++)
		insert(t, 10 + draw(9000));
	check_range(t, 10, 9999);
	assert_true(t->rows_read - before <= 15000);
	free_table(t);
}

/* One answer may need many ranges that begin in spans of their own */
static void
many_ranges_begin_at_once(void **state)
{
	Table	   *t = new_table(256);
	int			known = 0;

	(void) state;
	random_state = test_seed(13);
	for (int i = 0; i < 10000; i++)
		insert(t, i);
	for (int tries = 0; known < 30; tries++)
	{
		RaLack		lack = {0};

		assert_true(tries < 100);
		ra_past_begin(t->window, &lack);
		for (known = 0; known < 30; known++)
		{
			RaAggregate result;
			bool		fits;

			memset(&result, 0, sizeof(result));
			if (!ra_past_aggregate(t->window, &t->spec, AMOUNT, behind(5 + known * 200), t->window, 0x0f,
								   true, &result, &fits, &lack))
			{
				learn(t, &lack);
				break;
			}
		}
	}
	free_table(t);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(random_changes_agree_with_the_table),
		cmocka_unit_test(distinct_values_follow_the_range),
		cmocka_unit_test(too_many_spans_miss_no_value),
		cmocka_unit_test(rare_values_are_replaced),
		cmocka_unit_test(common_values_change_without_reading),
		cmocka_unit_test(large_windows_stay_small),
		cmocka_unit_test(changes_cost_what_they_touch),
		cmocka_unit_test(many_ranges_begin_at_once),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
