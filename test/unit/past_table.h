/*
 * past_table.h
 *	  Test fixture: a plain list of events, and a large window maintained from it as by the worker.
 *
 * The list plays the role of the table: buckets that the window requests are read from it.  See
 * core/bucket/window_past.h for the terms.
 */
#ifndef RA_TEST_PAST_TABLE_H
#define RA_TEST_PAST_TABLE_H

#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "core/window/window.h"
#include "core/bucket/window_past.h"

#define NMEASURES 6
#define AMOUNT 0				/* decimals, with sums and extrema */
#define FLAGGED 1				/* how many events pass a filter */
#define WORD 2					/* first and last values, with a filter */
#define FEE 3					/* doubles */
#define PLACE 4					/* distinct values */
#define TOWN 5					/* bytes */
#ifndef MAX_EVENTS
#define MAX_EVENTS 20000
#endif

typedef struct Row
{
	int64_t		time;
	uint64_t	key;
	RaValue		values[NMEASURES];
} Row;

typedef struct Table
{
	RaWindowSpec spec;
	RaFolding	folding;
	RaWindow   *window;
	int			n;
	Row			rows[MAX_EVENTS];	/* sorted by time, then by arrival */
	int64_t		from;			/* no range begins earlier */
	uint64_t	next_key;
	uint64_t	xid;
	long		reads;
	long		rows_read;
	uint32_t	places;			/* number of distinct PLACE values */
	bool		ahead;			/* reads may overtake changes; see read_ahead() */
	bool		untold;			/* the table has a change not yet applied to the window */
	void		(*shape) (const struct Table *t, Row *row);	/* optional: adjusts new rows */
} Table;

static void learn(Table *t, const RaLack *wanted);

static uint64_t random_state;

static uint32_t
draw(uint32_t below)
{
	random_state = random_state * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
	return (uint32_t) (random_state >> 33) % below;
}

/* Allocate memory that is not zeroed, as if it had held another window */
static void *
new_block(size_t size)
{
	return memset(malloc(size), 0xA5, size);
}

static Table *
new_table(uint32_t folding)
{
	Table	   *t = calloc(1, sizeof(Table));

	t->spec.nmeasures = NMEASURES;
	t->spec.measures[AMOUNT] = (RaMeasureSpec) {.kind = RA_MEASURE_INT, .sum = true, .sumsq = true,
		.minmax = true, .decimal = true};
	t->spec.measures[FLAGGED] = (RaMeasureSpec) {.kind = RA_MEASURE_COUNT};
	t->spec.measures[WORD] = (RaMeasureSpec) {.kind = RA_MEASURE_WORD};
	t->spec.measures[FEE] = (RaMeasureSpec) {.kind = RA_MEASURE_FLOAT, .sum = true, .sumsq = true,
		.minmax = true};
	t->spec.measures[PLACE] = (RaMeasureSpec) {.kind = RA_MEASURE_HASH, .distinct = true};
	t->spec.measures[TOWN] = (RaMeasureSpec) {.kind = RA_MEASURE_BYTES};
	t->folding.events = folding;
	t->folding.kept_from = INT64_MIN;
	t->folding.before = INT64_MAX;
	t->next_key = 1;
	t->places = 50;
	t->from = -1000;
	t->window = ra_window_init(malloc(ra_window_size(&t->spec, NULL, 4, 0)), &t->spec, NULL, 4, 0,
							   t->from);
	return t;
}

static void
free_table(Table *t)
{
	free(t->window);
	free(t);
}

static Row
draw_row(Table *t, int64_t time)
{
	Row			row = {.time = time, .key = t->next_key++ * UINT64_C(0x9E3779B97F4A7C15)};

	if (draw(8) > 0)
		row.values[AMOUNT] = (RaValue) {.state = RA_VALUE_FINITE, .scale = 2, .dscale = 2,
			.v.i = (int64_t) draw(100000) - 20000};
	if (draw(200) == 0)
		row.values[AMOUNT] = (RaValue) {.state = (uint8_t) (RA_VALUE_NAN + draw(3))};
	if (draw(300) == 0)
		row.values[AMOUNT] = (RaValue) {.state = RA_VALUE_FINITE, .scale = 4, .dscale = 4,
			.v.i = draw(1000000)};
	if (draw(3) == 0)
		row.values[FLAGGED].state = RA_VALUE_FINITE;
	if (draw(40) == 0)
		row.values[WORD] = (RaValue) {.state = RA_VALUE_FINITE, .v.h = draw(1000)};
	if (draw(9) > 0)
		row.values[FEE] = (RaValue) {.state = RA_VALUE_FINITE, .v.f = draw(100000) / 1000.0 - 20};
	if (draw(500) == 0)
		row.values[FEE].v.f = draw(2) ? (double) INFINITY : draw(2) ? (double) NAN : 1e9;
	if (draw(10) > 0)
		row.values[PLACE] = (RaValue) {.state = RA_VALUE_FINITE, .known = true,
			.v.h = draw(t->places) * UINT64_C(0xD6E8FEB86659FD93)};
	if (t->shape != NULL)
		t->shape(t, &row);
	return row;
}

static int
rows_until(const Table *t, int64_t time)
{
	int			lo = 0;
	int			hi = t->n;

	while (lo < hi)
	{
		int			middle = (lo + hi) / 2;

		if (t->rows[middle].time <= time)
			lo = middle + 1;
		else
			hi = middle;
	}
	return lo;
}

static RaEvent
event_of(const Row *row)
{
	return (RaEvent) {row->time, row->key, row->values};
}

/* Move a window into its next, larger block, and free the old one */
static RaWindow *
grown(const Table *t, RaWindow *w, const RaEvent *event, const RaFolding *folding)
{
	RaGrowth	growth;
	size_t		size = ra_past_grow(w, &t->spec, folding, event, 2, t->from, &growth);
	RaWindow   *next;

	assert_true(size > 0);
	next = ra_past_move(new_block(size), w, &t->spec, &growth);
	assert_true(next->size <= size);
	free(w);
	return next;
}

static RaWindow *
append(const Table *t, RaWindow *w, const Row *row, const RaFolding *folding)
{
	RaEvent		event = event_of(row);
	int64_t		old_from = w->complete_from;
	RaWindowResult result = ra_window_add(w, &t->spec, &event);

	if (result == RA_WINDOW_FULL)
	{
		w = grown(t, w, &event, folding);
		result = ra_window_add(w, &t->spec, &event);
	}
	assert_true(result == RA_WINDOW_OK || result == RA_WINDOW_REPLACED ||
				(result == RA_WINDOW_OLD && event.time <= old_from));
	return w;
}

/* Apply a change to the history as the worker does: once, or again after an invalidation */
static void
change(Table *t, const Row *before, const Row *after)
{
	RaPastChange change = {after ? after->time : before->time, after ? after->key : before->key,
		t->xid + 1, t->xid + 2, before ? before->values : NULL, after ? after->values : NULL, 0};

	t->xid++;
	if (change.time > t->window->complete_from)
		return;
	if (draw(20) == 0)
		change.xid = 0;
	if (ra_past_change(t->window, &t->spec, &change) && draw(10) == 0)
	{
		ra_past_doubt(t->window, change.time);
		ra_past_change(t->window, &t->spec, &change);
	}
}

/* Sometimes read the bucket that contains the time before a change is applied to the window */
static void
read_ahead(Table *t, int64_t time)
{
	RaLack		lack = {0};

	if (!t->ahead || draw(4) > 0 || time <= ra_past_from(t->window) ||
		time > t->window->complete_from)
		return;
	ra_past_begin(t->window, &lack);
	if (ra_past_piece(t->window, &t->spec, time, true, &lack) != NULL)
		return;
	lack.keep = draw(2) == 0;
	t->untold = true;
	learn(t, &lack);
	t->untold = false;
}

static void
insert(Table *t, int64_t time)
{
	int			i = rows_until(t, time);
	Row			row = draw_row(t, time);

	assert_true(t->n < MAX_EVENTS);
	memmove(&t->rows[i + 1], &t->rows[i], (size_t) (t->n - i) * sizeof(Row));
	t->rows[i] = row;
	t->n++;
	read_ahead(t, time);
	change(t, NULL, &row);
	t->folding.as_of.next = t->folding.told = t->xid + 1;
	t->window = append(t, t->window, &row, &t->folding);
}

static void
update(Table *t, int i)
{
	Row			before = t->rows[i];
	Row			after = draw_row(t, before.time);
	int			last = rows_until(t, before.time) - 1;

	after.key = before.key;
	if (draw(2) == 0)
		after.values[AMOUNT] = before.values[AMOUNT];
	if (draw(2) == 0)
		after.values[PLACE] = before.values[PLACE];
	/* an updated row moves after the other rows with the same time */
	memmove(&t->rows[i], &t->rows[i + 1], (size_t) (last - i) * sizeof(Row));
	t->rows[last] = after;
	read_ahead(t, after.time);
	change(t, &before, &after);
	if (after.time > t->window->complete_from)
	{
		t->folding.as_of.next = t->folding.told = t->xid + 1;
		t->window = append(t, t->window, &after, &t->folding);
	}
}

static void
delete(Table *t, int i)
{
	Row			row = t->rows[i];

	memmove(&t->rows[i], &t->rows[i + 1], (size_t) (t->n - i - 1) * sizeof(Row));
	t->n--;
	read_ahead(t, row.time);
	change(t, &row, NULL);
	if (row.time > t->window->complete_from)
		assert_true(ra_window_remove(t->window, &t->spec, row.time, row.key));
}

/* Read the requested bucket from the table, and install it in the window */
static void
learn(Table *t, const RaLack *wanted)
{
	RaLack		read = *wanted;
	const RaLack *lack = &read;
	RaWindow   *events = ra_window_init(malloc(ra_window_size(&t->spec, NULL, 4, 0)), &t->spec,
										NULL, 4, 0, lack->from);

	assert_true(lack->from < lack->to);
	read.as_of.settled = read.as_of.next = t->xid + 1 + t->untold;
	t->reads++;
	for (int i = rows_until(t, lack->from); i < t->n && t->rows[i].time <= lack->to; i++)
	{
		events = append(t, events, &t->rows[i], NULL);
		t->rows_read++;
	}
	if (!lack->keep)
		ra_past_refresh(t->window, &t->spec, events, lack);
	else if (!ra_past_exchange(t->window, &t->spec, events, lack))
	{
		size_t		size = ra_past_make_room(t->window, &t->spec, events, lack);
		RaWindow   *next;
		RaLack		other;

		assert_true(size > 0);
		/* simulate concurrent readers between the two steps */
		for (int i = 0; i < 3 && t->n > 0; i++)
		{
			int64_t		time = t->rows[draw((uint32_t) t->n)].time;

			if (time > ra_past_from(t->window) && time <= t->window->complete_from)
				(void) ra_past_piece(t->window, &t->spec, time, true, &other);
		}
		next = ra_past_keep(new_block(size), t->window, &t->spec, events, lack);
		assert_int_equal(next->size, size);
		free(t->window);
		t->window = next;
	}
	free(events);
}

/* Convert a decimal to scale 4 */
static ra_int128
fourth(ra_int128 i, int scale)
{
	for (; scale < 4; scale++)
		i *= 10;
	return i;
}

#endif							/* RA_TEST_PAST_TABLE_H */
