/*
 * test_window_values.c
 *	  Percentiles, mode, count_same() and "since" of large windows with bucketed history: they give
 *	  the same results as a sorted list of all events, and read few of those events.
 */
#define MAX_EVENTS 70000

#include "past_table.h"
#include "seed.h"

static const double fractions[] = {0.5, 0.95, 0, 1, 0.01};

/* The events [lo, hi) of the list, and the one behind them as the event at hand if "own" */
typedef struct Asked
{
	int			lo;
	int			hi;
	bool		own;
	int64_t		lower;
	int64_t		upto;
	bool		since;			/* behind the last event that has a WORD */
} Asked;

/* The same in the window */
typedef struct Found
{
	RaBegin		begin;
	RaWindow   *until;
	uint32_t	hi;
} Found;

static double fraction;			/* of AMOUNT's first percentile, and of FEE's */
static int	shape;
static long known;
static long unknown;

static void
shape_row(const Table *t, Row *row)
{
	static const char towns[] = "Aachen Basel Cork Delft Evora Faro Gent Hull Imola Jena Kiel Lund Metz";
	RaValue    *amount = &row->values[AMOUNT];
	RaValue    *fee = &row->values[FEE];

	if (draw(7) > 0)
		row->values[TOWN] = (RaValue) {.state = RA_VALUE_FINITE, .len = draw(shape % 2 ? 3 : 20),
			.v.p = towns + draw(t->places) % 50};
	if (draw(4) > 0)
		row->values[WORD].state = RA_VALUE_NONE;
	if (shape == 4)				/* no NaN */
		*amount = (RaValue) {.state = RA_VALUE_FINITE, .v.i = draw(100)};
	if (amount->state != RA_VALUE_FINITE || fee->state != RA_VALUE_FINITE)
		return;
	if (shape == 1)				/* few values */
	{
		amount->v.i = amount->v.i % 5 * 100;
		fee->v.f = draw(2) ? (double) draw(3) : -0.0;
	}
	else if (shape == 2)		/* they only grow, or only shrink */
	{
		amount->v.i = row->time * 7 + draw(3);
		fee->v.f = (double) -row->time;
	}
	else if (shape == 3)		/* they jump, and are of all sizes */
	{
		amount->v.i += row->time / 700 % 2 * 10000000;
		fee->v.f = ldexp(1 + draw(1000), (int) draw(40) - 20) * (row->time / 900 % 2 ? 1 : -1);
	}
}

static Table *
table_with_values(uint32_t folding)
{
	Table	   *t = new_table(folding);

	t->spec.measures[AMOUNT].ranked = 2;
	t->spec.measures[FEE].ranked = 1;
	t->spec.measures[PLACE].distinct = true;
	for (int m = 0; m < NMEASURES; m++)
		t->spec.measures[m].tallied = m != FLAGGED;
	t->spec.fractions[AMOUNT][0] = t->spec.fractions[FEE][0] = (float) fraction;
	t->spec.fractions[AMOUNT][1] = 0.25F;
	t->shape = shape_row;
	free(t->window);
	t->window = ra_window_init(malloc(ra_window_size(&t->spec, NULL, 4, 0)), &t->spec, NULL, 4, 0,
							   t->from);
	return t;
}

/*
 * The oracle: sort, as SQL does
 */

static int	sorted_measure;

static int
compare_values(const void *x, const void *y)
{
	static const int order[] = {[RA_VALUE_NINF] = 0, [RA_VALUE_FINITE] = 1, [RA_VALUE_PINF] = 2,
		[RA_VALUE_NAN] = 3};
	const RaValue *a = x;
	const RaValue *b = y;

	if (a->state != b->state || a->state != RA_VALUE_FINITE)
		return order[a->state] - order[b->state];
	if (sorted_measure == AMOUNT)
		return (fourth(a->v.i, a->scale) > fourth(b->v.i, b->scale)) -
			(fourth(a->v.i, a->scale) < fourth(b->v.i, b->scale));
	if (sorted_measure == FEE && (isnan(a->v.f) || isnan(b->v.f)))
		return !!isnan(a->v.f) - !!isnan(b->v.f);
	if (sorted_measure == FEE)
		return (a->v.f > b->v.f) - (a->v.f < b->v.f);
	if (sorted_measure == TOWN)
		return a->len != b->len ? (int) a->len - (int) b->len : memcmp(a->v.p, b->v.p, a->len);
	return (a->v.h > b->v.h) - (a->v.h < b->v.h);
}

static RaValue sorted[MAX_EVENTS];

static int
sort_values(const Table *t, int m, const Asked *asked)
{
	int			n = 0;

	for (int i = asked->lo; i < asked->hi + asked->own; i++)
		if (t->rows[i].values[m].state != RA_VALUE_NONE)
			sorted[n++] = t->rows[i].values[m];
	sorted_measure = m;
	qsort(sorted, (size_t) n, sizeof(RaValue), compare_values);
	return n;
}

/* The smallest of the most frequent ones */
static const RaValue *
mode_of_sorted(int n)
{
	int			best = 0;
	int			most = 0;

	for (int i = 0, first = 0; i < n; i++)
	{
		first = compare_values(&sorted[first], &sorted[i]) == 0 ? first : i;
		if (i - first + 1 > most)
		{
			most = i - first + 1;
			best = i;
		}
	}
	return &sorted[best];
}

/*
 * Asking
 */

static const RaValue *
own_value(const Table *t, int m, const Asked *asked)
{
	return asked->own ? &t->rows[asked->hi].values[m] : NULL;
}

static RaPastAnswer
ask_percentile(Table *t, int m, int nth, const Asked *asked, const Found *found, bool check,
			   RaLack *lack)
{
	double		part = nth == 0 ? fraction : 0.25;
	bool		continuous = draw(2) == 0;
	RaPercentile result;
	RaPastAnswer answer = ra_past_percentile(t->window, &t->spec, m, nth, found->begin, found->until,
											 found->hi, own_value(t, m, asked), part, continuous,
											 &result, lack);
	double		place;
	int			n;

	if (answer != RA_PAST_KNOWN || !check)
		return answer;
	n = sort_values(t, m, asked);
	assert_int_equal(result.n, n);
	if (n == 0)
		return answer;
	place = continuous ? part * (n - 1) : fmax(ceil(part * n) - 1, 0);
	assert_int_equal(compare_values(&result.value, &sorted[(int) floor(place)]), 0);
	assert_true(result.between == place - floor(place));
	if (result.between > 0)
		assert_int_equal(compare_values(&result.next, &sorted[(int) ceil(place)]), 0);
	return answer;
}

static RaPastAnswer
ask_mode(Table *t, int m, const Asked *asked, const Found *found, bool check, RaLack *lack)
{
	static uint64_t space[100000];
	RaValues   *values = (RaValues *) space;
	RaPastAnswer answer;
	RaValue		winner;
	size_t		needed = sizeof(RaValues);
	size_t		room;
	bool		with_self;
	int			n;

	do
	{
		room = needed;
		assert_true(room <= sizeof(space));
		answer = ra_past_mode(t->window, &t->spec, m, 0, found->begin, found->until, found->hi,
							  own_value(t, m, asked), &with_self, values, room, &needed, lack);
	} while (answer == RA_PAST_KNOWN && needed > room);
	if (answer != RA_PAST_KNOWN || !check)
		return answer;
	n = sort_values(t, m, asked);
	assert_int_equal(n > 0, values->n + with_self > 0);
	if (n == 0)
		return answer;

	/* those that are handed out tie */
	winner = with_self ? *own_value(t, m, asked) : values->values[0];
	for (uint64_t i = 0; i < values->n; i++)
		if (compare_values(&values->values[i], &winner) < 0)
			winner = values->values[i];
	assert_int_equal(compare_values(&winner, mode_of_sorted(n)), 0);
	return answer;
}

static RaPastAnswer
ask_places(Table *t, const Asked *asked, const Found *found, bool check, RaLack *lack)
{
	uint64_t	hash = draw(t->places) * UINT64_C(0xD6E8FEB86659FD93);
	uint64_t	same;
	uint64_t	distinct;
	RaPastAnswer answer = ra_past_count_same(t->window, &t->spec, PLACE, 0, found->begin,
											 found->until, found->hi, hash, asked->own, &same, lack);
	int			n;

	if (answer != RA_PAST_KNOWN || !check)
		return answer;
	for (int i = asked->lo; i < asked->hi; i++)
		same -= t->rows[i].values[PLACE].state != RA_VALUE_NONE &&
			t->rows[i].values[PLACE].v.h == hash;
	assert_int_equal(same, 0);

	/* these for the sake of ranges that begin among events of one time */
	if (!ra_past_distinct(t->window, &t->spec, PLACE, 0, found->begin, found->until, found->hi,
						  own_value(t, PLACE, asked), asked->own, true, &distinct, lack))
		return RA_PAST_LACKING;
	n = sort_values(t, PLACE, asked);
	for (int i = 0; i < n; i++)
		distinct -= i == 0 || sorted[i].v.h != sorted[i - 1].v.h;
	assert_int_equal(distinct, 0);
	return answer;
}

static RaPastAnswer
ask_count(Table *t, const Asked *asked, const Found *found, RaLack *lack)
{
	RaAggregate result;
	bool		fits;

	(void) ra_window_aggregate(found->until, &t->spec, FLAGGED, 0, found->hi, NULL, RA_WANT_COUNT,
							   &result);
	if (!ra_past_aggregate(t->window, &t->spec, FLAGGED, found->begin, found->until, RA_WANT_COUNT,
						   true, &result, &fits, lack))
		return RA_PAST_LACKING;
	for (int i = asked->lo; i < asked->hi; i++)
		result.n -= t->rows[i].values[FLAGGED].state != RA_VALUE_NONE;
	assert_int_equal(result.n, 0);
	return RA_PAST_KNOWN;
}

#define QUESTIONS 9

static RaPastAnswer
ask(Table *t, int question, const Asked *asked, bool check, RaLack *lack)
{
	static const int modes[] = {AMOUNT, FEE, WORD, TOWN};
	Found		found = {{asked->lower, 0}, t->window, 0};

	ra_past_begin(t->window, lack);
	if (asked->upto <= t->window->complete_from)
		found.until = ra_past_piece(t->window, &t->spec, asked->upto, true, lack);
	if (found.until == NULL)
		return RA_PAST_LACKING;
	found.hi = ra_window_bound(found.until, asked->upto) - asked->own;

	/* else the past is not asked */
	if (asked->lower >= found.until->complete_from ||
		(asked->since && ra_window_since(found.until, &t->spec, WORD, 0, found.hi) > 0))
		return RA_PAST_KNOWN;
	if (asked->since &&
		!ra_past_since(t->window, &t->spec, WORD, &found.begin, found.until, true, lack))
		return RA_PAST_LACKING;
	known += check;
	if (question < 3)
		return ask_percentile(t, question < 2 ? AMOUNT : FEE, question % 2, asked, &found, check,
							  lack);
	if (question < 7)
		return ask_mode(t, modes[question - 3], asked, &found, check, lack);
	return question == 7 ? ask_places(t, asked, &found, check, lack)
		: ask_count(t, asked, &found, lack);
}

/* Ask all about (lower, upto]; check: compare one answer in so many, 0: none */
static void
ask_all(Table *t, int64_t lower, int64_t upto, bool since, uint32_t check)
{
	Asked		asked = {rows_until(t, lower), rows_until(t, upto), false, lower, upto, since};
	RaLack		lack = {0};

	asked.own = asked.hi > asked.lo && t->rows[asked.hi - 1].time == upto && draw(4) > 0;
	asked.hi -= asked.own;
	for (int i = asked.lo; since && i < asked.hi; i++)
		if (t->rows[i].values[WORD].state != RA_VALUE_NONE)
			asked.lo = i + 1;
	for (int question = 0, tries = 0; question < QUESTIONS - (check == 0);)
	{
		RaPastAnswer answer = ask(t, question, &asked, check > 0 && draw(check) == 0, &lack);

		assert_true(tries++ < 100000);
		if (answer == RA_PAST_LACKING)
			learn(t, &lack);
		else
			question++;
		unknown += answer == RA_PAST_UNKNOWN;
	}
}

static void
begin_case(uint32_t seed)
{
	random_state = test_seed(seed);
	shape = (int) (seed % 4);
	fraction = fractions[seed % 5];
	known = unknown = 0;
}

/*
 * Tests
 */

static void
random_changes_agree_with_the_table(void **state)
{
	(void) state;
	for (uint32_t seed = 1; seed <= test_cases(20); seed++)
	{
		uint32_t	ties = seed % 3 == 0 ? 60 : 3;
		int64_t		now = 0;
		Table	   *t;

		begin_case(seed);
		t = table_with_values(seed % 7 < 2 ? 512 : 32 << seed % 3);
		t->places = seed % 6 == 0 ? 3000 : 40;
		t->ahead = seed % 7 < 3;
		for (int m = 0; m < NMEASURES && seed % 5 < 3; m++)
			t->spec.unread[m] = 1000 + 450 * ((m + seed) % 6);
		for (int step = 0; step < 3500; step++)
		{
			now += draw(ties) == 0 ? draw(3 * ties) : 0;
			insert(t, draw(10) == 0 ? now - draw(seed % 2 ? 300 : 3000) : now);
			if (draw(12) == 0 && t->n > 0)
				delete(t, (int) draw((uint32_t) t->n));
			if (draw(12) == 0 && t->n > 0)
				update(t, (int) draw((uint32_t) t->n));
			if (draw(40) == 0)
			{
				int64_t		upto = draw(4) == 0 ? now - draw(1000) : now;
				int64_t		lower = upto - 1 - (int64_t) draw(4) * 700 - draw(50);

				t->from = now - 3300 > t->from ? now - 3300 : t->from;
				t->folding.kept_from = t->from;
				if (lower >= ra_past_from(t->window) && lower >= t->from)
					ask_all(t, lower, upto, draw(3) == 0, 1);
			}
		}
		assert_true(known > 20);
		assert_int_equal(unknown, 0);
		free_table(t);
	}
}

/* One range that moves on, and sometimes back, while events come, change and go in all places */
static void
answers_follow_the_range(void **state)
{
	(void) state;
	for (uint32_t seed = 1; seed <= 4; seed++)
	{
		Table	   *t;

		begin_case(seed);
		t = table_with_values(seed % 2 ? 256 : 1024);
		t->places = seed % 2 ? 60 : 4000;
		for (int i = 0; i < 4500; i++)
		{
			int64_t		upto = draw(6) == 0 ? i - (int64_t) draw(12) : i;

			insert(t, draw(20) == 0 ? i - (int64_t) draw(20) : i);
			if (i < 2500)
				continue;
			if (draw(100) == 0)
				insert(t, i - 2000 + (int64_t) draw(draw(2) ? 2000 : 30));
			if (draw(100) == 0)
				update(t, rows_until(t, i - draw(draw(2) ? 2000 : 30)) - 1);
			if (draw(100) == 0)
				delete(t, rows_until(t, i - draw(draw(2) ? 2000 : 30)) - 1);
			t->from = i - 2200;
			ask_all(t, upto - 2000, upto, false, 20);
		}
		assert_int_equal(unknown, 0);
		free_table(t);
	}
}

/* An event that stays where it is gets other numbers, while a range that has it is remembered */
static void
numbers_change_in_place(void **state)
{
	Table	   *t;

	(void) state;
	begin_case(5);
	shape = 4;
	t = table_with_values(256);
	for (int i = 0; i < 700; i++)
		insert(t, i);
	for (int k = 0; k < 200; k++)
	{
		Row		   *row = &t->rows[600 + draw(99)];

		row->values[TOWN].state = RA_VALUE_NONE;
		row->values[FEE] = (RaValue) {.state = RA_VALUE_FINITE, .v.f = -100};
		row->values[WORD] = (RaValue) {.state = RA_VALUE_FINITE, .v.h = 7};
		t->window = append(t, t->window, row, &t->folding);
		ask_all(t, 400, 699, false, 1);
	}
	free_table(t);
}

/* Spans of many values have few marks: they are read when the percentile has moved, else not */
static void
few_events_are_read(void **state)
{
	(void) state;
	for (uint32_t seed = 20; seed < 24; seed++)
	{
		Table	   *t;
		long		before;

		begin_case(seed);
		t = table_with_values(8192);
		for (int i = 0; i < 60000; i++)
			insert(t, i);
		ask_all(t, 999, 59999, false, 1);
		assert_true(t->rows_read < 5L * 60000);
		before = t->rows_read;
		for (int i = 60000; i < 60300; i++)
		{
			insert(t, i);
			ask_all(t, i - 59000, i, false, i % 100 == 99);
		}

		/* for three percentiles; all that leave the range are among them */
		assert_true(t->rows_read - before < 300L * 20);
		free_table(t);
	}
}

/* A number of 19 digits has no key: ranges that have its span are not told, later ones are */
static void
long_numbers_are_left_to_the_events(void **state)
{
	Table	   *t;
	Row			before;

	(void) state;
	begin_case(5);
	t = table_with_values(256);
	for (int i = 0; i < 2000; i++)
		insert(t, i);
	before = t->rows[500];
	t->rows[500].values[AMOUNT] = (RaValue) {.state = RA_VALUE_FINITE, .scale = 4, .dscale = 4,
		.v.i = INT64_C(1234567890123456789)};
	change(t, &before, &t->rows[500]);
	ask_all(t, 100, 1999, false, 1);
	assert_int_equal(unknown, 3);
	for (int i = 2000; i < 2500; i++)
		insert(t, i);
	t->rows_read = 0;
	ask_all(t, 100, 2499, false, 1);
	assert_true(t->rows_read < 100);
	ask_all(t, 600, 2499, false, 1);
	assert_int_equal(unknown, 6);
	free_table(t);
}

/* Rows that are read for the range of an event that is so late */
static long
read_for_late(Table *t, int64_t late)
{
	int64_t		upto = t->n - 1 - late;

	t->rows_read = 0;
	ask_all(t, upto - 4000, upto, false, 1);
	assert_int_equal(unknown, 0);
	return t->rows_read;
}

static void
insert_more(Table *t, int n)
{
	for (int i = 0; i < n; i++)
	{
		t->folding.kept_from = t->n - 30000;
		insert(t, t->n);
	}
}

/* Spans have values as far back as these are read: late events cost what their lateness adds */
static void
values_are_kept_where_needed(void **state)
{
	Table	   *t;
	size_t		usual;

	(void) state;
	begin_case(5);
	t = table_with_values(256);
	for (int m = 0; m < NMEASURES; m++)
		t->spec.unread[m] = 25800;
	insert_more(t, 25000);
	usual = t->window->size;
	assert_in_range(read_for_late(t, 0), 0, 200);
	assert_in_range(read_for_late(t, 2000), 1500, 2500);

	/* others that are as late find them */
	insert_more(t, 1000);
	assert_in_range(read_for_late(t, 2000), 0, 600);

	/* what lies between two ranges is not read */
	assert_in_range(read_for_late(t, 20000), 4000, 4600);
	assert_in_range(read_for_late(t, 19990), 0, 200);

	/* when nobody is late any more, they go */
	insert_more(t, 20000);
	assert_true(t->window->size < usual * 5 / 4);
	assert_in_range(read_for_late(t, 2000), 1500, 2500);
	free_table(t);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(random_changes_agree_with_the_table),
		cmocka_unit_test(answers_follow_the_range),
		cmocka_unit_test(numbers_change_in_place),
		cmocka_unit_test(few_events_are_read),
		cmocka_unit_test(long_numbers_are_left_to_the_events),
		cmocka_unit_test(values_are_kept_where_needed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
