/*
 * window_form.c
 *	  Choosing a window's form (RaWindowForm), and rescaling its decimals.
 *
 * A measure's decimals are stored multiplied by 10^scale.  The first value sets the scale.  A value
 * with more fractional digits raises it; a value that would then overflow 64 bits lowers it as far
 * as all values allow.  Either change happens while the window is copied.  Only if neither helps is
 * the window unable to hold the event.
 */
#include <string.h>

#include "core/window/window.h"
#include "core/window/window_slots.h"

#define MAX_POWER 18			/* largest power of 10 that fits in 63 bits */

static const int64_t power10[MAX_POWER + 1] = {
	INT64_C(1), INT64_C(10), INT64_C(100), INT64_C(1000), INT64_C(10000), INT64_C(100000),
	INT64_C(1000000), INT64_C(10000000), INT64_C(100000000), INT64_C(1000000000),
	INT64_C(10000000000), INT64_C(100000000000), INT64_C(1000000000000),
	INT64_C(10000000000000), INT64_C(100000000000000), INT64_C(1000000000000000),
	INT64_C(10000000000000000), INT64_C(100000000000000000), INT64_C(1000000000000000000)
};

static bool scale_fits(const Window *w, const RaWindowSpec *spec, int m, const RaValue *value,
					   int scale, bool *long_sums);
static int	least_scale(const Window *w, const RaWindowSpec *spec, int m, const RaValue *value);
static bool displayed_differently(const Window *w, const RaWindowSpec *spec, int m,
								  const RaValue *value);

void
ra_window_form(const RaWindow *window, const RaWindowSpec *spec, const RaEvent *event,
			   RaWindowForm *form)
{
	const Window *w = (const Window *) window;

	memset(form, 0, sizeof(*form));
	for (int m = 0; m < spec->nmeasures; m++)
	{
		const RaValue *value = &event->values[m];

		if (spec->measures[m].kind == RA_MEASURE_INT)
			ra_window_int_form(w, spec, m, value->state == RA_VALUE_FINITE ? value : NULL, form);
	}
}

/*
 * Choose the form of an integer measure for its stored values plus "value" (may be NULL).  Returns
 * false if no scale works; the form then suits the stored values only.
 */
bool
ra_window_int_form(const Window *w, const RaWindowSpec *spec, int m, const RaValue *value,
				   RaWindowForm *form)
{
	const RaMeasureSpec *measure = &spec->measures[m];
	int			present = int_head(w, spec, m)->scale;
	int			scale = present;
	bool		long_sums;
	bool		fits;

	if (value && !int_holds_finite(w, spec, m, window_end(w)))
		scale = value->scale;
	fits = scale_fits(w, spec, m, value, scale, &long_sums);
	if (!fits && measure->decimal && value)
	{
		if (value->scale > scale)
		{
			scale = value->scale;
			fits = scale_fits(w, spec, m, value, scale, &long_sums);
		}
		if (!fits)
		{
			scale = least_scale(w, spec, m, value);
			fits = scale_fits(w, spec, m, value, scale, &long_sums);
		}
	}
	form->scale[m] = (int8_t) (fits ? scale : present);
	if (!fits || long_sums)
		form->long_sums |= UINT64_C(1) << m;
	if (displayed_differently(w, spec, m, value))
		form->dscales |= UINT64_C(1) << m;
	return fits;
}

/* Return true if the stored values and "value" fit at this scale.  Sets *long_sums if they need 64-bit sums. */
static bool
scale_fits(const Window *w, const RaWindowSpec *spec, int m, const RaValue *value, int scale,
		   bool *long_sums)
{
	const RaMeasureSpec *measure = &spec->measures[m];
	const IntHead *head = int_head(w, spec, m);
	Sums		sums = int_sums(w, spec, m);
	bool		summed = measure->sum || measure->sumsq;
	uint64_t	total = 0;
	uint32_t	p = w->start;
	uint32_t	end = window_end(w);

	*long_sums = false;

	/* at an unchanged scale, stored short values are known to fit and to stay short */
	if (scale == head->scale && !group_long_sums(w, m))
	{
		total = head->magnitude;
		p = end;
	}
	for (; p < end + (value != NULL); p++)
	{
		int64_t		i = p < end ? int_value(sums, p) : value->v.i;

		if (!rescale(&i, p < end ? head->scale : value->scale, scale))
			return false;
		*long_sums |= !is_short(i);
		total += magnitude(i);
		if (summed && (magnitude(i) >= MAX_SUM || total >= MAX_SUM))
			return false;
	}
	return true;
}

/* Return the smallest scale at which "value" and all stored values are integers */
static int
least_scale(const Window *w, const RaWindowSpec *spec, int m, const RaValue *value)
{
	int			held_scale = int_head(w, spec, m)->scale;
	Sums		sums = int_sums(w, spec, m);
	uint32_t	end = window_end(w);
	int			least = INT8_MIN;

	for (uint32_t p = w->start; p <= end; p++)
	{
		int64_t		i = p < end ? int_value(sums, p) : value->v.i;
		int			scale = p < end ? held_scale : value->scale;

		if (i == 0)
			continue;
		for (; scale > least && i % 10 == 0; i /= 10)
			scale--;
		least = scale > least ? scale : least;
	}
	return least;
}

/* Do the finite values differ in how many decimals are displayed? */
static bool
displayed_differently(const Window *w, const RaWindowSpec *spec, int m, const RaValue *value)
{
	const uint8_t *dscales = int_dscales(w, spec, m);
	int			dscale = value ? value->dscale : -1;
	States		states;

	if (!dscales)
		return value && value->dscale != int_head(w, spec, m)->dscale &&
			int_holds_finite(w, spec, m, window_end(w));
	states = group_states(w, spec, m);
	for (uint32_t p = w->start; p < window_end(w); p++)
	{
		if (states_get(&states, p) != RA_VALUE_FINITE)
			continue;
		if (dscale >= 0 && dscales[p] != dscale)
			return true;
		dscale = dscales[p];
	}
	return false;
}

bool
ra_window_rescale(int64_t *i, int from, int to)
{
	int			power = to - from;
	int64_t		result;

	if (power > MAX_POWER || power < -MAX_POWER)
		return false;
	if (power < 0)
	{
		if (*i % power10[-power] != 0)
			return false;
		result = *i / power10[-power];
	}
	else if (__builtin_mul_overflow(*i, power10[power], &result))
		return false;
	*i = result;
	return true;
}

/*
 * Move an integer measure from slots [start, end) of a window to slot 0 of the same or another
 * window.  The bitmaps must have been moved already.
 */
void
ra_window_int_move(Window *to, const Window *from, const RaWindowSpec *spec, int m,
				   uint32_t start, uint32_t end)
{
	const RaMeasureSpec *measure = &spec->measures[m];
	IntHead		head = *int_head(from, spec, m);
	IntHead    *to_head = int_head(to, spec, m);
	Sums		sums = int_sums(from, spec, m);
	Sums		to_sums = int_sums(to, spec, m);
	uint64_t   *to_squares = int_squares(to, spec, m);
	const uint8_t *dscales = int_dscales(from, spec, m);
	uint8_t    *to_dscales = int_dscales(to, spec, m);
	uint32_t	n = end - start;
	int			scale = to_head->scale;

	*to_head = head;
	if (scale == head.scale)
		ra_window_sums_move(to_sums, sums, start, end);
	else
	{
		uint64_t	sum = 0;

		to_head->scale = (int8_t) scale;
		to_head->magnitude = 0;
		sums_set(to_sums, 0, 0);
		for (uint32_t p = 0; p < n; p++)
		{
			int64_t		i = int_value(sums, start + p);

			/* this cannot fail, since the form was chosen so that all values fit */
			(void) rescale(&i, head.scale, scale);
			to_head->magnitude += magnitude(i);
			sum += (uint64_t) i;
			sums_set(to_sums, p + 1, sum);
		}
		for (int k = 0; k < NEXTREMA && measure->minmax && hinted(to->head.capacity); k++)
			int_extrema(to, spec, m)[k].to = 0;
	}

	if (has_squares(to, measure) && has_squares(from, measure) && scale == head.scale)
		memmove(to_squares, int_squares(from, spec, m) + 2 * (size_t) start,
				((size_t) n + 1) * 2 * sizeof(uint64_t));
	else if (has_squares(to, measure))
	{
		store128(to_squares, 0);
		for (uint32_t p = 0; p < n; p++, to_squares += 2)
			store128(to_squares + 2, load128(to_squares) + square(int_value(to_sums, p)));
	}

	if (dscales && to_dscales)
		memmove(to_dscales, dscales + start, n);
	else if (to_dscales)
	{
		States		states = group_states(to, spec, m);

		for (uint32_t p = 0; p < n; p++)
			to_dscales[p] = states_get(&states, p) == RA_VALUE_FINITE ? head.dscale : 0;
	}
	else if (dscales)
		to_head->dscale = ra_window_most_decimals(dscales, start, end, UINT8_MAX);
}

/* Return the largest display scale in [p, q), stopping early once "enough" is reached */
uint8_t
ra_window_most_decimals(const uint8_t *dscales, uint32_t p, uint32_t q, uint8_t enough)
{
	uint8_t		most = 0;

	/* start with the latest slots, which are in the CPU cache */
	while (p < q && most < enough)
	{
		uint32_t	n = q - p < BLOCK ? q - p : BLOCK;

		q -= n;
		for (uint32_t i = 0; i < n; i++)
			most = dscales[q + i] > most ? dscales[q + i] : most;
	}
	return most;
}
