/*
 * window_aggregate.c
 *	  What features read from a window: aggregates, distinct values, the first
 *	  and the last value.
 *
 * Nothing here changes a window.  Ranges arrive as indexes [lo, hi) and are
 * turned into slots [p, q) at once; see window_columns.h.
 */
#include <math.h>
#include <string.h>

#include "core/window/window.h"
#include "core/window/window_bits.h"
#include "core/window/window_slots.h"

/* To count anew is cheaper than to find out whether so many events come again */
#define DISTINCT_GONE 3

/* So many doubles are added up one by one, exactly, if they are too different for one scale */
#define FEW_DOUBLES 1024

/* Sixteen bytes of a column */
typedef uint16_t Lanes16 __attribute__((vector_size(16)));
typedef uint32_t Lanes32 __attribute__((vector_size(16)));

/* The same where it stands; gcc copies what memcpy() brings once more */
typedef Lanes16 Lanes16Unaligned __attribute__((aligned(2), may_alias));
typedef Lanes32 Lanes32Unaligned __attribute__((aligned(4), may_alias));

/* A running aggregate of doubles */
typedef struct FloatState
{
	double		n;				/* a double for speed, exact nevertheless */
	double		sum;
	double		deviations;		/* sum of their squares */
} FloatState;

static bool aggregate_int(const Window *w, const RaWindowSpec *spec, int m, uint32_t p,
						  uint32_t q, const RaValue *self, int want, RaAggregate *result);
static bool add_apart(const RaValue *self, int want, bool first, RaAggregate *result);
static uint8_t dscale_of(const Window *w, const RaWindowSpec *spec, int m, uint32_t p, uint32_t q,
						 int64_t i);
static void extremum_int(const Window *w, const RaWindowSpec *spec, int m, uint32_t p,
						 uint32_t q, bool max, IntBlock *all);
static void aggregate_float(const Window *w, const RaWindowSpec *spec, int m, uint32_t p,
							uint32_t q, const RaValue *self, int want, RaAggregate *result);
static double float_deviations(const double *values, const States *states, uint32_t p, uint32_t q,
							   const double *self);
static bool all_minus_zero(const double *values, const States *states, uint32_t p, uint32_t q,
						   const double *self);
static uint32_t count_distinct(const Window *w, const RaWindowSpec *spec, int m, uint32_t p,
							   uint32_t q);
static uint32_t count_reaching(Distances distances, uint32_t p, uint32_t q);
static bool comes_again(Distances distances, uint32_t p, uint32_t q);

/* member by member, since gcc clears a struct of this size with "rep stos" */
static inline void
aggregate_clear(RaAggregate *result)
{
	result->nan = result->pinf = result->ninf = 0;
	result->sum = 0;
	result->sumsq = 0;
	result->min = result->max = 0;
	result->scale = result->dscale = result->min_dscale = result->max_dscale = 0;
	result->fsum = result->fsxx = result->fmin = result->fmax = 0.0;
}

bool
ra_window_aggregate(const RaWindow *window, const RaWindowSpec *spec, int m, uint32_t lo,
					uint32_t hi, const RaValue *self, int want, RaAggregate *result)
{
	const Window *w = (const Window *) window;
	uint32_t	p = w->start + lo;
	uint32_t	q = w->start + hi;

	aggregate_clear(result);
	result->n = spec->measures[m].always ? q - p : bits_count(group_bits(w, m, 0), p, q);
	if (self && self->state != RA_VALUE_NONE)
		result->n++;
	else
		self = NULL;

	if (spec->measures[m].kind == RA_MEASURE_INT)
		return aggregate_int(w, spec, m, p, q, self, want, result);
	if (spec->measures[m].kind == RA_MEASURE_FLOAT && result->n > 0)
		aggregate_float(w, spec, m, p, q, self, want, result);
	return true;
}

static bool
aggregate_int(const Window *w, const RaWindowSpec *spec, int m, uint32_t p, uint32_t q,
			  const RaValue *self, int want, RaAggregate *result)
{
	Sums		sums = int_sums(w, spec, m);
	const IntHead *head = int_head(w, spec, m);
	const RaValue *apart = NULL;
	int64_t		i = 0;

	if (head->nspecial > 0)
	{
		States		states = group_states(w, spec, m);

		result->nan = bits_count(states.special[0], p, q);
		result->pinf = bits_count(states.special[1], p, q);
		result->ninf = bits_count(states.special[2], p, q);
	}
	if (self && self->state != RA_VALUE_FINITE)
	{
		result->nan += self->state == RA_VALUE_NAN;
		result->pinf += self->state == RA_VALUE_PINF;
		result->ninf += self->state == RA_VALUE_NINF;
		self = NULL;
	}
	if (self)
	{
		i = self->v.i;
		if (!rescale(&i, self->scale, head->scale))
		{
			apart = self;
			self = NULL;
			i = 0;
		}
	}

	result->scale = head->scale;
	if (want & RA_WANT_SUM)
	{
		result->sum = (ra_int128) (int64_t) (sums_get(sums, q) - sums_get(sums, p)) + i;
		result->dscale = head->dscale;
	}
	if (want & RA_WANT_SUMSQ)
	{
		const uint64_t *squares = int_squares(w, spec, m);

		if (has_squares(w, &spec->measures[m]))
			result->sumsq = load128(squares + 2 * (size_t) q) - load128(squares + 2 * (size_t) p);
		else
			for (uint32_t k = p; k < q; k++)
				result->sumsq += square(int_value(sums, k));
		if (self)
			result->sumsq += square(i);
	}
	if (want & (RA_WANT_MIN | RA_WANT_MAX))
	{
		IntBlock	min;
		IntBlock	max;

		int_block_clear(&min);
		int_block_clear(&max);
		if (want & RA_WANT_MIN)
			extremum_int(w, spec, m, p, q, false, &min);
		if (want & RA_WANT_MAX)
			extremum_int(w, spec, m, p, q, true, &max);
		if (self)
		{
			int_block_add(&min, i);
			int_block_add(&max, i);
		}
		if (want & RA_WANT_MIN)
			result->min = min.min;
		if (want & RA_WANT_MAX)
			result->max = max.max;
	}
	if (spec->measures[m].decimal)
	{
		uint64_t	nfinite = result->n - result->nan - result->pinf - result->ninf;

		/* all that are held are displayed alike, or each one's decimals tell */
		result->dscale = result->min_dscale = result->max_dscale = head->dscale;
		if (group_dscales(w, m))
		{
			if (want & RA_WANT_SUM)
				result->dscale = ra_window_most_decimals(int_dscales(w, spec, m), p, q,
														 head->dscale);
			if (want & RA_WANT_MIN)
				result->min_dscale = dscale_of(w, spec, m, p, q, (int64_t) result->min);
			if (want & RA_WANT_MAX)
				result->max_dscale = dscale_of(w, spec, m, p, q, (int64_t) result->max);
		}
		if (apart)
			return add_apart(apart, want, nfinite == 1, result);
		if (self)
		{
			if (nfinite == 1 || self->dscale > result->dscale)
				result->dscale = self->dscale;
			if (result->min == i)
				result->min_dscale = self->dscale;
			if (result->max == i)
				result->max_dscale = self->dscale;
		}
	}
	return true;
}

/*
 * Add a decimal that does not fit the window's scale to the result, all at a scale
 * that suits both.  first: nothing finite is there yet.
 */
static bool
add_apart(const RaValue *self, int want, bool first, RaAggregate *result)
{
	int			scale = self->scale > result->scale ? self->scale : result->scale;
	ra_int128	i = self->v.i;
	ra_uint128	sq = square(self->v.i);

	if (first)
	{
		scale = result->scale = self->scale;
		result->min = result->max = i;
		result->dscale = self->dscale;
	}
	for (; result->scale < scale; result->scale++)
		if (__builtin_mul_overflow(result->sum, (ra_int128) 10, &result->sum) ||
			__builtin_mul_overflow(result->sumsq, (ra_uint128) 100, &result->sumsq) ||
			__builtin_mul_overflow(result->min, (ra_int128) 10, &result->min) ||
			__builtin_mul_overflow(result->max, (ra_int128) 10, &result->max))
			return false;
	for (int from = self->scale; from < scale; from++)
		if (__builtin_mul_overflow(i, (ra_int128) 10, &i) ||
			((want & RA_WANT_SUMSQ) && __builtin_mul_overflow(sq, (ra_uint128) 100, &sq)))
			return false;
	if (__builtin_add_overflow(result->sum, i, &result->sum) ||
		((want & RA_WANT_SUMSQ) && __builtin_add_overflow(result->sumsq, sq, &result->sumsq)))
		return false;
	if (i <= result->min)
	{
		result->min = i;
		result->min_dscale = self->dscale;
	}
	if (i >= result->max)
	{
		result->max = i;
		result->max_dscale = self->dscale;
	}
	if (self->dscale > result->dscale)
		result->dscale = self->dscale;
	return true;
}

/* How the last value in [p, q) that equals i is displayed */
static uint8_t
dscale_of(const Window *w, const RaWindowSpec *spec, int m, uint32_t p, uint32_t q, int64_t i)
{
	Sums		sums = int_sums(w, spec, m);
	const IntBlock *blocks = int_blocks(w, spec, m);
	States		states = group_states(w, spec, m);

	while (p < q)
	{
		uint32_t	k = (q - 1) / BLOCK;
		uint64_t	members = word_range(k, p, q);

		if (members != ALL || blocks[k].min == i || blocks[k].max == i)
			for (members &= states_finite(&states, k); members;)
			{
				uint32_t	r = k * BLOCK + BLOCK - 1 - (uint32_t) __builtin_clzll(members);

				if (int_value(sums, r) == i)
					return int_dscales(w, spec, m)[r];
				members &= ~(UINT64_C(1) << r % BLOCK);
			}
		q = k * BLOCK;
	}
	return 0;
}

/* Add the smallest or largest value of [p, q), and perhaps others of them */
static void
extremum_int(const Window *w, const RaWindowSpec *spec, int m, uint32_t p, uint32_t q, bool max,
			 IntBlock *all)
{
	Sums		sums = int_sums(w, spec, m);
	const IntBlock *blocks = int_blocks(w, spec, m);
	const Extremum *known = ra_window_extremum(w, spec, m, max, p, q);
	States		states;

	if (known)
	{
		int_block_add(all, known->value);
		p = known->to;
		if (p >= q)
			return;
	}
	states = group_states(w, spec, m);
	for (uint32_t k = p / BLOCK; k * BLOCK < q && p < q; k++)
	{
		uint64_t	members = word_range(k, p, q);

		if (members == ALL)
		{
			int_block_add(all, blocks[k].min);
			int_block_add(all, blocks[k].max);
		}
		else
			int_block_add_slots(all, sums, k, members & states_finite(&states, k));
	}
}

/*
 * Add one value as float8's own aggregates do, except that their tests for
 * infinity are left to the end: what isn't finite stays so.
 */
static inline void
float_add(FloatState *state, double f, bool deviations)
{
	state->n += 1.0;
	state->sum += f;
	if (deviations && state->n > 1.0)
	{
		double		distance = f * state->n - state->sum;

		state->deviations += distance * distance / (state->n * (state->n - 1.0));
	}
}

/* The extrema of [p, q), which is within one block; none if these can't be among those wanted */
static inline FloatBlock
float_edge(const Window *w, const RaWindowSpec *spec, int m, uint32_t p, uint32_t q, int want,
		   const FloatBlock *others)
{
	const FloatBlock *block = float_blocks(w, spec, m) + p / BLOCK;
	States		states;
	FloatBlock	edge;

	float_block_clear(&edge);
	if (p >= q ||
		(p / BLOCK < w->head.capacity / BLOCK &&
		 (!(want & RA_WANT_MIN) || block->min > others->min) &&
		 (!(want & RA_WANT_MAX) || block->max < others->max)))
		return edge;
	states = group_states(w, spec, m);
	float_block_add_slots(&edge, float_values(w, spec, m), p / BLOCK,
						  word_range(p / BLOCK, p, q) & states_finite(&states, p / BLOCK));
	return edge;
}

static inline void
float_block_join(FloatBlock *earlier, FloatBlock later)
{
	earlier->min = float_smaller(earlier->min, later.min);
	earlier->max = float_larger(earlier->max, later.max);
}

/* Whole blocks first: then it is mostly known that the ends of the range don't matter */
static FloatBlock
extrema_float(const Window *w, const RaWindowSpec *spec, int m, uint32_t p, uint32_t q, int want)
{
	const FloatBlock *blocks = float_blocks(w, spec, m);
	uint32_t	first = (p + BLOCK - 1) / BLOCK;
	uint32_t	last = q / BLOCK;
	FloatBlock	whole;
	FloatBlock	all;

	float_block_clear(&whole);
	if (last < first)
		return float_edge(w, spec, m, p, q, want, &whole);
	for (uint32_t k = first; k < last; k++)
		float_block_join(&whole, blocks[k]);
	all = float_edge(w, spec, m, p, first * BLOCK, want, &whole);
	float_block_join(&all, whole);
	float_block_join(&all, float_edge(w, spec, m, last * BLOCK, q, want, &whole));
	return all;
}

static void
aggregate_float(const Window *w, const RaWindowSpec *spec, int m, uint32_t p, uint32_t q,
				const RaValue *self, int want, RaAggregate *result)
{
	const double *values = float_values(w, spec, m);
	States		states = group_states(w, spec, m);

	if (want & (RA_WANT_MIN | RA_WANT_MAX))
	{
		FloatBlock	all = extrema_float(w, spec, m, p, q, want);

		if (self)
			float_block_add(&all, self->v.f);
		result->fmin = all.min;
		result->fmax = all.max;
	}

	ra_window_doubles_clear(&result->doubles);
	if (want & (RA_WANT_SUM | RA_WANT_SUMSQ))
	{
		const double *own = self ? &self->v.f : NULL;

		ra_window_doubles_special(w, spec, m, p, q, result);
		if (own && !isfinite(*own))
		{
			float_count_special(result, *own);
			own = NULL;
		}
		ra_window_doubles_total(w, spec, m, p, q, own, (want & RA_WANT_SUMSQ) != 0,
								&result->doubles);
		if (!result->doubles.cut || q - p > FEW_DOUBLES ||
			result->nan + result->pinf + result->ninf > 0)
			ra_window_doubles_finish(result, (want & RA_WANT_SUMSQ) != 0);
		else
		{
			result->fsum = ra_window_doubles_sum(w, spec, m, p, q, own);
			result->fsxx = (want & RA_WANT_SUMSQ) ? float_deviations(values, &states, p, q, own)
				: 0.0;
		}
		if (result->fsum == 0.0 && all_minus_zero(values, &states, p, q, own))
			result->fsum = -0.0;
	}
}

/* Squared deviations of doubles that are too different for sums without rounding */
static double
float_deviations(const double *values, const States *states, uint32_t p, uint32_t q,
				 const double *self)
{
	FloatState	state = {0.0, 0.0, 0.0};

	for (uint32_t r = p; r < q; r++)
		if (states_get(states, r) != RA_VALUE_NONE)
			float_add(&state, values[r], true);
	if (self)
		float_add(&state, *self, true);
	return isfinite(state.sum) && isfinite(state.deviations) ? state.deviations : (double) NAN;
}

/* SQL's sum of these is -0 */
static bool
all_minus_zero(const double *values, const States *states, uint32_t p, uint32_t q,
			   const double *self)
{
	if (self && !(*self == 0.0 && signbit(*self)))
		return false;
	for (uint32_t r = p; r < q; r++)
		if (states_get(states, r) != RA_VALUE_NONE && !(values[r] == 0.0 && signbit(values[r])))
			return false;
	return true;
}

uint64_t
ra_window_distinct(const RaWindow *window, const RaWindowSpec *spec, int m, uint32_t lo,
				   uint32_t hi, const RaValue *self, bool self_next)
{
	const Window *w = (const Window *) window;
	Distances	distances = hash_distances(w, spec, m);
	uint32_t	p = w->start + lo;
	uint32_t	q = w->start + hi;
	uint64_t	n = count_distinct(w, spec, m, p, q);

	if (!self || self->state == RA_VALUE_NONE)
		return n;
	/* an event that is held knows where the one before it is */
	if (self_next && q < window_end(w) && distances_get(distances, q) != 0 &&
		hashes_get(hash_values(w, spec, m), q) == self->v.h)
		return n + (distances_get(distances, q) > q - p);
	return n + (ra_window_find_hash(w, spec, m, p, q, self->v.h) == NOWHERE);
}

void
ra_window_note_distinct(RaWindow *window, const RaWindowSpec *spec, int m, int nth, uint32_t lo,
						uint32_t hi)
{
	const Window *w = (const Window *) window;
	Distinct   *known;

	if (!hinted(window->capacity) || hi - lo < HINTED)
		return;
	known = hash_distinct(w, spec, m) + nth % NDISTINCT;
	known->n = count_distinct(w, spec, m, w->start + lo, w->start + hi);
	known->from = w->start + lo;
	known->to = w->start + hi;
}

/* Distinct values in [p, q) */
static uint32_t
count_distinct(const Window *w, const RaWindowSpec *spec, int m, uint32_t p, uint32_t q)
{
	Distances	distances = hash_distances(w, spec, m);

	if (hinted(w->head.capacity) && q - p >= HINTED)
	{
		for (int k = 0; k < NDISTINCT; k++)
		{
			Distinct	known = hash_distinct(w, spec, m)[k];

			if (known.to == 0 || known.from > p || p - known.from > DISTINCT_GONE ||
				known.to < p || known.to > q || q - known.to > HINTED)
				continue;
			/* without what has left in front, if it doesn't come again */
			for (; known.from < p; known.from++)
				if (distances_get(distances, known.from) != 0 &&
					!comes_again(distances, known.from, known.to))
					known.n--;
			/* and with what has come behind, if it wasn't there */
			for (; known.to < q; known.to++)
				known.n += distances_get(distances, known.to) > known.to - p;
			return known.n;
		}
	}
	return count_reaching(distances, p, q);
}

/* How many distances in [p, q) lead before p */
static uint32_t
count_reaching(Distances distances, uint32_t p, uint32_t q)
{
	uint32_t	n = q - p;
	uint32_t	i = 0;
	uint32_t	within = 0;		/* those that don't */

	if (distances.narrow)
	{
		const uint16_t *column = distances.narrow + p;
		Lanes16		index = {0, 1, 2, 3, 4, 5, 6, 7};
		Lanes16		sum = {0};

		/* n fits 16 bits, hence so does each lane's sum */
		for (; i + 16 <= n; i += 16, index += 16)
		{
			const Lanes16Unaligned *a = (const Lanes16Unaligned *) (column + i);

			sum -= (Lanes16) (a[0] <= index);
			sum -= (Lanes16) (a[1] <= index + 8);
		}
		for (int k = 0; k < 8; k++)
			within += sum[k];
		for (; i < n; i++)
			within += column[i] <= i;
	}
	else
	{
		const uint32_t *column = distances.wide + p;
		Lanes32		index = {0, 1, 2, 3};
		Lanes32		sum = {0};

		for (; i + 8 <= n; i += 8, index += 8)
		{
			const Lanes32Unaligned *a = (const Lanes32Unaligned *) (column + i);

			sum -= (Lanes32) (a[0] <= index);
			sum -= (Lanes32) (a[1] <= index + 4);
		}
		for (int k = 0; k < 4; k++)
			within += sum[k];
		for (; i < n; i++)
			within += column[i] <= i;
	}
	return n - within;
}

/*
 * Does the hash of slot p, which counts, come again before q?  Then its next one leads to p:
 * [p, q) is within the measure's span.  One column is read, and that from the front to where it is.
 */
static bool
comes_again(Distances distances, uint32_t p, uint32_t q)
{
	uint32_t	n = q - p;
	uint32_t	i = 1;

	if (distances.narrow)
	{
		const uint16_t *column = distances.narrow + p;
		Lanes16		index = {1, 2, 3, 4, 5, 6, 7, 8};

		for (; i + 32 <= n; i += 32, index += 32)
		{
			const Lanes16Unaligned *a = (const Lanes16Unaligned *) (column + i);
			Lanes16		match = (Lanes16) (a[0] == index) | (Lanes16) (a[1] == index + 8) |
				(Lanes16) (a[2] == index + 16) | (Lanes16) (a[3] == index + 24);
			uint64_t	any[2];

			memcpy(any, &match, sizeof(any));
			if ((any[0] | any[1]) != 0)
				return true;
		}
		for (; i < n; i++)
			if (column[i] == i)
				return true;
	}
	else
	{
		const uint32_t *column = distances.wide + p;

		for (; i < n; i++)
			if (column[i] == i)
				return true;
	}
	return false;
}

bool
ra_window_last(const RaWindow *window, const RaWindowSpec *spec, int m, int which, uint32_t lo,
			   uint32_t hi, RaValue *value)
{
	const Window *w = (const Window *) window;
	uint32_t	p = ra_bits_last(group_states(w, spec, which).counts, w->start + lo, w->start + hi);

	if (p == NOWHERE)
		return false;
	ra_window_fetch(w, spec, m, p, value);
	return value->state != RA_VALUE_NONE;
}

bool
ra_window_first(const RaWindow *window, const RaWindowSpec *spec, int m, uint32_t lo, uint32_t hi,
				RaValue *value)
{
	const Window *w = (const Window *) window;
	uint32_t	p = ra_bits_first(group_states(w, spec, m).counts, w->start + lo, w->start + hi);

	if (p == NOWHERE)
		return false;
	ra_window_fetch(w, spec, m, p, value);
	return true;
}

/* What slot p holds for a measure */
void
ra_window_fetch(const Window *w, const RaWindowSpec *spec, int m, uint32_t p, RaValue *value)
{
	States		states = group_states(w, spec, m);
	void	   *columns = group_columns(w, spec, m);

	memset(value, 0, sizeof(RaValue));
	value->state = states_get(&states, p);
	if (value->state == RA_VALUE_NONE)
		return;
	switch ((RaMeasureKind) spec->measures[m].kind)
	{
		case RA_MEASURE_COUNT:
			break;
		case RA_MEASURE_INT:
			if (value->state == RA_VALUE_FINITE)
			{
				const uint8_t *dscales = int_dscales(w, spec, m);

				value->v.i = int_value(int_sums(w, spec, m), p);
				value->scale = int_head(w, spec, m)->scale;
				value->dscale = dscales ? dscales[p] : int_head(w, spec, m)->dscale;
			}
			break;
		case RA_MEASURE_FLOAT:
			value->v.f = ((double *) columns)[p];
			break;
		case RA_MEASURE_HASH:
			value->v.h = hashes_get(hash_values(w, spec, m), p);
			break;
		case RA_MEASURE_WORD:
			value->v.h = ((uint64_t *) columns)[p];
			break;
		case RA_MEASURE_BYTES:
			{
				const uint8_t *bytes = byte_area(w) + ((uint32_t *) columns)[p];

				value->len = read_length(&bytes);
				value->v.p = bytes;
			}
			break;
	}
}
