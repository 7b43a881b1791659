/*
 * window_doubles.c
 *	  Exact sums of doubles.
 *
 * A sum that is rounded at each step depends on the order of its values, and a value that leaves
 * the range cannot be subtracted exactly.  So values are added in fixed point: as 128-bit integers
 * times a power of two that suits all of them, with 256 bits for squares.  Only the result is
 * rounded, once.  The sum of a range is then a difference of prefix sums.  These are stored for
 * each block of slots, and the partial blocks at the ends of a range are added up directly.
 *
 * The values may span 100 bits from the highest to the lowest bit in use, which is enough for 0.01
 * next to 10^12.  If they span more, each block has its own sums and scale, and these are merged.
 * Anything more than 100 bits below the largest value of a range may then be truncated, which is
 * far less than floating-point addition loses.
 */
#include <math.h>
#include <string.h>

#include "core/window/window.h"
#include "core/window/window_slots.h"

#define MAX_BITS 100

/* Bit limits for totals that are merged, so that count * squares fits in 256 bits */
#define SUM_BITS 125
#define SQUARES_BITS 225

#define UNKNOWN INT32_MAX

/* Split a finite x so that |x| = *mantissa * 2^exponent, and return the exponent */
static inline int
split_double(double x, uint64_t *mantissa)
{
	uint64_t	bits;
	int			exponent;

	memcpy(&bits, &x, sizeof(bits));
	exponent = (int) (bits >> 52 & 0x7ff);
	*mantissa = bits & ((UINT64_C(1) << 52) - 1);
	if (exponent == 0)
		return -1074;
	*mantissa |= UINT64_C(1) << 52;
	return exponent - 1075;
}

/* Compute x / 2^scale as an integer.  Returns false if that is inexact or too large. */
static inline bool
to_fixed(double x, int scale, ra_int128 *fixed)
{
	uint64_t	mantissa;
	int			shift = split_double(x, &mantissa) - scale;
	ra_int128	i;

	*fixed = 0;
	if (mantissa == 0)
		return true;
	if (shift < 0)
	{
		if (shift < -52 || (mantissa & ((UINT64_C(1) << -shift) - 1)) != 0)
			return false;
		i = mantissa >> -shift;
	}
	else if (shift + 64 - __builtin_clzll(mantissa) > MAX_BITS)
		return false;
	else
		i = (ra_int128) mantissa << shift;
	*fixed = signbit(x) ? -i : i;
	return true;
}

/* Return x / 2^scale truncated to an integer.  The quotient must have a fractional part. */
static inline ra_int128
to_fixed_truncated(double x, int scale)
{
	uint64_t	mantissa;
	int			shift = scale - split_double(x, &mantissa);
	ra_int128	i = shift < 64 ? mantissa >> shift : 0;

	return signbit(x) ? -i : i;
}

/* Integers of 256 bits, the lowest word first */

static inline void
add256(uint64_t *a, const uint64_t *b)
{
	ra_uint128	carry = 0;

	for (int k = 0; k < 4; k++)
	{
		carry += (ra_uint128) a[k] + b[k];
		a[k] = (uint64_t) carry;
		carry >>= 64;
	}
}

static inline void
subtract256(uint64_t *a, const uint64_t *b)
{
	uint64_t	borrow = 0;

	for (int k = 0; k < 4; k++)
	{
		uint64_t	less = a[k] - b[k];
		uint64_t	next = less - borrow;

		borrow = (a[k] < b[k]) | (less < borrow);
		a[k] = next;
	}
}

/* Compute i * i as a 256-bit integer */
static inline void
square256(ra_int128 i, uint64_t *result)
{
	ra_uint128	a = i < 0 ? -(ra_uint128) i : (ra_uint128) i;
	uint64_t	low = (uint64_t) a;
	uint64_t	high = (uint64_t) (a >> 64);
	ra_uint128	lows = (ra_uint128) low * low;
	ra_uint128	mixed = (ra_uint128) low * high;
	ra_uint128	highs = (ra_uint128) high * high;
	uint64_t	twice[4] = {0, (uint64_t) mixed << 1, (uint64_t) (mixed >> 63),
							(uint64_t) (mixed >> 127)};

	result[0] = (uint64_t) lows;
	result[1] = (uint64_t) (lows >> 64);
	result[2] = (uint64_t) highs;
	result[3] = (uint64_t) (highs >> 64);
	add256(result, twice);
}

static void
multiply256(uint64_t *a, uint64_t by)
{
	ra_uint128	carry = 0;

	for (int k = 0; k < 4; k++)
	{
		carry += (ra_uint128) a[k] * by;
		a[k] = (uint64_t) carry;
		carry >>= 64;
	}
}

static inline int
bits256(const uint64_t *a)
{
	for (int k = 3; k >= 0; k--)
		if (a[k] != 0)
			return 64 * k + 64 - __builtin_clzll(a[k]);
	return 0;
}

/* Multiply a by 2^shift, dropping any fraction.  The result must fit. */
static void
shift256(uint64_t *a, int shift)
{
	int			words = shift >= 0 ? shift / 64 : -((63 - shift) / 64);
	int			bits = shift - 64 * words;
	uint64_t	old[4];

	memcpy(old, a, sizeof(old));
	for (int k = 0; k < 4; k++)
	{
		int			from = k - words;

		a[k] = from >= 0 && from < 4 ? old[from] << bits : 0;
		if (bits > 0 && from > 0 && from <= 4)
			a[k] |= old[from - 1] >> (64 - bits);
	}
}

/* Return a * 2^scale as a double, rounded once */
static double
round256(const uint64_t *a, int scale)
{
	int			top = 3;
	int			shift;
	uint64_t	word;
	uint64_t	rest = 0;

	while (top > 0 && a[top] == 0)
		top--;
	if (a[top] == 0)
		return 0.0;
	shift = __builtin_clzll(a[top]);
	word = a[top] << shift;
	if (top > 0)
	{
		if (shift > 0)
			word |= a[top - 1] >> (64 - shift);
		rest = a[top - 1] << shift;
		for (int k = 0; k < top - 1; k++)
			rest |= a[k];
	}
	/* word has more bits than a double; its last bit is a sticky bit for all lower ones */
	return ldexp((double) (word | (rest != 0)), scale + 64 * top - shift);
}

/*
 * Totals
 */

static inline void
total_add(RaDoubles *total, ra_int128 fixed, bool squares)
{
	uint64_t	square[4];

	total->sum += fixed;
	if (squares)
	{
		square256(fixed, square);
		add256(total->squares, square);
	}
}

static inline ra_uint128
sum_magnitude(const RaDoubles *total)
{
	return total->sum < 0 ? -(ra_uint128) total->sum : (ra_uint128) total->sum;
}

/* Return the lowest scale to which a total can be converted within the bit limits */
static int
lowest_scale(const RaDoubles *total)
{
	uint64_t	sum[4] = {0};
	int			by_sum;
	int			by_squares = bits256(total->squares);

	store128(sum, sum_magnitude(total));
	by_sum = bits256(sum);
	if (by_sum == 0 && by_squares == 0)
		return -UNKNOWN;
	by_sum -= SUM_BITS;
	by_squares = (by_squares + 1) / 2 - SQUARES_BITS / 2;
	if (bits256(total->squares) == 0 || by_sum > by_squares)
		return total->scale + by_sum;
	return total->scale + by_squares;
}

static void
total_rescale(RaDoubles *total, int scale)
{
	int			shift = total->scale - scale;
	ra_uint128	sum = sum_magnitude(total);

	if (shift == 0)
		return;
	if (shift > 0)
		sum = shift < 128 ? sum << shift : 0;
	else
	{
		total->cut |= (shift > -128 ? sum << (128 + shift) : sum) != 0;
		sum = shift > -128 ? sum >> -shift : 0;
	}
	total->sum = total->sum < 0 ? -(ra_int128) sum : (ra_int128) sum;
	shift256(total->squares, 2 * shift);
	total->scale = scale;
}

void
ra_window_doubles_join(RaDoubles *total, const RaDoubles *part)
{
	RaDoubles	other = *part;
	int			scale = part->scale < total->scale ? part->scale : total->scale;
	int			lowest;

	if (part->scale == UNKNOWN)
		return;
	if (total->scale == UNKNOWN)
	{
		*total = *part;
		return;
	}
	lowest = lowest_scale(total);
	scale = lowest > scale ? lowest : scale;
	lowest = lowest_scale(part);
	scale = lowest > scale ? lowest : scale;
	total_rescale(total, scale);
	total_rescale(&other, scale);
	total->sum += other.sum;
	total->cut |= other.cut;
	add256(total->squares, other.squares);
}

void
ra_window_doubles_clear(RaDoubles *total)
{
	memset(total, 0, sizeof(*total));
	total->scale = UNKNOWN;
}

bool
ra_window_doubles_change(RaDoubles *total, double x, bool added, bool squares)
{
	ra_int128	fixed;
	uint64_t	square[4];

	if (total->scale == UNKNOWN || total->cut || !to_fixed(x, total->scale, &fixed))
		return false;
	total->sum += added ? fixed : -fixed;
	if (!squares)
		return true;
	square256(fixed, square);
	if (added)
		add256(total->squares, square);
	else
		subtract256(total->squares, square);
	return true;
}

void
ra_window_doubles_finish(RaAggregate *result, bool deviations)
{
	const RaDoubles *total = &result->doubles;
	uint64_t	squares[4];
	uint64_t	square[4];

	if (result->nan > 0 || (result->pinf > 0 && result->ninf > 0))
		result->fsum = result->fsxx = (double) NAN;
	else if (result->pinf > 0 || result->ninf > 0)
	{
		result->fsum = result->pinf > 0 ? (double) INFINITY : (double) -INFINITY;
		result->fsxx = (double) NAN;
	}
	else
	{
		result->fsum = total->sum != 0 ? ldexp((double) total->sum, total->scale) : 0.0;
		result->fsxx = 0.0;
		if (!deviations)
			return;

		/* compute the sum of squared deviations as (n * sum(x^2) - sum(x)^2) / n */
		memcpy(squares, total->squares, sizeof(squares));
		multiply256(squares, result->n);
		square256(total->sum, square);
		subtract256(squares, square);
		if (result->n > 1 && total->scale != UNKNOWN)
			result->fsxx = round256(squares, 2 * total->scale) / (double) result->n;
		if (!isfinite(result->fsum) || !isfinite(result->fsxx))
			result->fsxx = (double) NAN;
	}
}

/*
 * A window's totals
 */

/*
 * Return a scale at which the finite values of [p, q) and *more (if not NULL) are all exact, or UNKNOWN if all are
 * zero.  If no scale works, set *fits to false and return one that suits the largest value.
 */
static int
find_scale(const Window *w, const RaWindowSpec *spec, int m, uint32_t p, uint32_t q,
		   const double *more, bool *fits)
{
	const double *values = float_values(w, spec, m);
	States		states = group_states(w, spec, m);
	int			lowest = UNKNOWN;
	int			highest = -UNKNOWN;

	for (uint32_t r = p; r < q + (more != NULL); r++)
	{
		double		x = r < q ? values[r] : *more;
		uint64_t	mantissa;
		int			exponent;

		if (x == 0.0 || !isfinite(x) || (r < q && states_get(&states, r) == RA_VALUE_NONE))
			continue;
		exponent = split_double(x, &mantissa);
		if (exponent + 64 - __builtin_clzll(mantissa) > highest)
			highest = exponent + 64 - __builtin_clzll(mantissa);
		if (exponent + __builtin_ctzll(mantissa) < lowest)
			lowest = exponent + __builtin_ctzll(mantissa);
	}
	*fits = lowest == UNKNOWN || highest - lowest <= MAX_BITS;
	if (lowest == UNKNOWN)
		return UNKNOWN;
	if (!*fits)
		return highest - MAX_BITS;
	/* leave room for both larger and smaller values */
	return lowest - (MAX_BITS - (highest - lowest)) / 2;
}

/* Does the window store sums per block?  Small windows add up their values on each read. */
static inline bool
has_sums(const Window *w, const RaMeasureSpec *measure)
{
	return measure->sum && w->head.capacity >= DOUBLES_KEPT;
}

/* Add a finite value that is not too large for the total's scale */
static inline void
add_double(RaDoubles *total, double x, bool squares)
{
	ra_int128	fixed;

	if (!to_fixed(x, total->scale, &fixed))
	{
		fixed = to_fixed_truncated(x, total->scale);
		total->cut = true;
	}
	total_add(total, fixed, squares);
}

/* Add the finite values of slots [p, q).  Values that do not count are stored as 0. */
static void
add_slots(const Window *w, const RaWindowSpec *spec, int m, uint32_t p, uint32_t q, bool squares,
		  RaDoubles *total)
{
	const double *values = float_values(w, spec, m);

	for (uint32_t r = p; r < q; r++)
		if (isfinite(values[r]))
			add_double(total, values[r], squares);
}

/* Compute the total of [p, q) and *more (if not NULL) directly, at a scale chosen for them */
static void
own_total(const Window *w, const RaWindowSpec *spec, int m, uint32_t p, uint32_t q,
		  const double *more, bool squares, RaDoubles *total)
{
	bool		fits;

	ra_window_doubles_clear(total);
	total->scale = find_scale(w, spec, m, p, q, more, &fits);
	if (total->scale == UNKNOWN)
		return;
	add_slots(w, spec, m, p, q, squares, total);
	if (more != NULL)
		add_double(total, *more, squares);
}

static void
count_special(const double *values, uint32_t p, uint32_t q, uint32_t *special)
{
	for (uint32_t r = p; r < q; r++)
		if (!isfinite(values[r]))
			special[isnan(values[r]) ? 0 : values[r] > 0 ? 1 : 2]++;
}

/* Rebuild the running counts of NaN and infinities, for the full blocks from that of slot p on */
static void
special_rebuild(const Window *w, const RaWindowSpec *spec, int m, uint32_t p)
{
	for (uint32_t k = p / BLOCK; (k + 1) * BLOCK <= window_end(w); k++)
	{
		uint32_t   *special = doubles_block(w, spec, m, k + 1)->special;

		if (k == w->start / BLOCK)
			memset(doubles_block(w, spec, m, k)->special, 0, 3 * sizeof(uint32_t));
		memcpy(special, doubles_block(w, spec, m, k)->special, 3 * sizeof(uint32_t));
		count_special(float_values(w, spec, m), k * BLOCK < w->start ? w->start : k * BLOCK,
					  (k + 1) * BLOCK, special);
	}
}

/* Rebuild the per-block sums from slot p's block on, when no single scale suits all values */
static void
wide_rebuild(const Window *w, const RaWindowSpec *spec, int m, uint32_t p)
{
	for (uint32_t k = p / BLOCK; (k + 1) * BLOCK <= window_end(w); k++)
	{
		DoublesBlock *block = doubles_block(w, spec, m, k + 1);
		RaDoubles	total;

		own_total(w, spec, m, k * BLOCK < w->start ? w->start : k * BLOCK, (k + 1) * BLOCK, NULL,
				  spec->measures[m].sumsq, &total);
		doubles_store(w, spec, m, k + 1, &total);
		block->scale = (int16_t) (total.scale == UNKNOWN ? INT16_MAX : total.scale);
		block->cut = total.cut;
	}
}

/* Rebuild the sums from the block of slot p on.  With "all", choose a new scale and rebuild all. */
void
ra_window_doubles_rebuild(const Window *w, const RaWindowSpec *spec, int m, uint32_t p, bool all)
{
	const RaMeasureSpec *measure = &spec->measures[m];
	uint32_t	end = window_end(w);
	DoublesHead *head;
	RaDoubles	total;
	bool		fits;

	if (!has_sums(w, measure))
		return;
	head = doubles_head(w, spec, m);
	if (all)
	{
		uint32_t	special[3] = {0};

		count_special(float_values(w, spec, m), w->start, end, special);
		head->nspecial = special[0] + special[1] + special[2];
		head->scale = find_scale(w, spec, m, w->start, end, NULL, &fits);
		head->wide = !fits;
		p = w->start;
		memset(doubles_sums(w, spec, m, p / BLOCK), 0, doubles_size(measure));
	}
	if (head->nspecial > 0)
		special_rebuild(w, spec, m, p);
	if (head->wide)
		wide_rebuild(w, spec, m, p);
	if (head->wide || head->scale == UNKNOWN)
		return;
	ra_window_doubles_clear(&total);
	total.scale = head->scale;
	doubles_load(w, spec, m, p / BLOCK, &total);
	for (uint32_t k = p / BLOCK; k * BLOCK < end; k++)
	{
		uint32_t	from = k * BLOCK < w->start ? w->start : k * BLOCK;
		uint32_t	to = (k + 1) * BLOCK < end ? (k + 1) * BLOCK : end;

		add_slots(w, spec, m, from, to, measure->sumsq, &total);
		doubles_store(w, spec, m, k + 1, &total);
	}
}

/* Update the sums after a value was stored in slot p, for a new event or an existing one */
void
ra_window_doubles_put(const Window *w, const RaWindowSpec *spec, int m, uint32_t p,
					  const RaValue *value, bool new_event)
{
	const RaMeasureSpec *measure = &spec->measures[m];
	DoublesHead *head;
	RaDoubles	total;
	ra_int128	fixed = 0;

	if (!has_sums(w, measure))
		return;
	head = doubles_head(w, spec, m);
	if (value->state != RA_VALUE_NONE && !isfinite(value->v.f))
	{
		if (head->nspecial++ == 0)
			special_rebuild(w, spec, m, w->start);
	}
	else if (value->state != RA_VALUE_NONE && value->v.f != 0.0 && !head->wide &&
			 (head->scale == UNKNOWN || !to_fixed(value->v.f, head->scale, &fixed)))
	{
		ra_window_doubles_rebuild(w, spec, m, p, true);
		return;
	}
	if (p + 1 < window_end(w) || !new_event || head->wide)
	{
		ra_window_doubles_rebuild(w, spec, m, p, false);
		return;
	}
	if (head->nspecial > 0)
		special_rebuild(w, spec, m, p);
	if (head->scale == UNKNOWN)
		return;
	ra_window_doubles_clear(&total);
	doubles_load(w, spec, m, p / BLOCK + (p % BLOCK != 0), &total);
	total_add(&total, fixed, measure->sumsq);
	doubles_store(w, spec, m, p / BLOCK + 1, &total);
}

/* Subtract the NaNs and infinities of n events from slot p on from nspecial, before these are removed or replaced */
void
ra_window_doubles_forget(const Window *w, const RaWindowSpec *spec, int m, uint32_t n, uint32_t p)
{
	const double *values = float_values(w, spec, m);
	States		states = group_states(w, spec, m);
	DoublesHead *head;

	if (!has_sums(w, &spec->measures[m]))
		return;
	head = doubles_head(w, spec, m);
	for (uint32_t r = p; r < p + n && head->nspecial > 0; r++)
		head->nspecial -= states_get(&states, r) != RA_VALUE_NONE && !isfinite(values[r]);
}

/* Add the numbers of NaNs and infinities in [p, q) to *result */
void
ra_window_doubles_special(const Window *w, const RaWindowSpec *spec, int m, uint32_t p, uint32_t q,
						  RaAggregate *result)
{
	uint32_t	first = (p + BLOCK - 1) / BLOCK;
	uint32_t	last = q / BLOCK;
	uint32_t	special[3] = {0};

	if (has_sums(w, &spec->measures[m]))
	{
		if (doubles_head(w, spec, m)->nspecial == 0)
			return;
		if (last > first)
		{
			for (int k = 0; k < 3; k++)
				special[k] = doubles_block(w, spec, m, last)->special[k] -
					doubles_block(w, spec, m, first)->special[k];
			count_special(float_values(w, spec, m), p, first * BLOCK, special);
			p = last * BLOCK;
		}
	}
	count_special(float_values(w, spec, m), p, q, special);
	result->nan += special[0];
	result->pinf += special[1];
	result->ninf += special[2];
}

/* Merge the sums of blocks [first, last), each of which has its own scale, into *total */
static void
join_blocks(const Window *w, const RaWindowSpec *spec, int m, uint32_t first, uint32_t last,
			RaDoubles *total)
{
	for (uint32_t k = first; k < last; k++)
	{
		const DoublesBlock *block = doubles_block(w, spec, m, k + 1);
		RaDoubles	part = {.scale = block->scale, .cut = block->cut};

		if (block->scale == INT16_MAX)
			continue;
		doubles_load(w, spec, m, k + 1, &part);
		ra_window_doubles_join(total, &part);
	}
}

static inline void
total_subtract(RaDoubles *total, const RaDoubles *part)
{
	total->sum -= part->sum;
	subtract256(total->squares, part->squares);
}

/* Compute the prefix sums at slot p, starting from the nearer end of its block */
static void
sums_before(const Window *w, const RaWindowSpec *spec, int m, uint32_t p, bool squares,
			RaDoubles *total)
{
	uint32_t	k = p / BLOCK;
	uint32_t	end = (k + 1) * BLOCK < window_end(w) ? (k + 1) * BLOCK : window_end(w);
	RaDoubles	behind;

	ra_window_doubles_clear(total);
	total->scale = doubles_head(w, spec, m)->scale;
	if (k * BLOCK >= w->start && p - k * BLOCK <= end - p)
	{
		doubles_load(w, spec, m, k, total);
		add_slots(w, spec, m, k * BLOCK, p, squares, total);
		return;
	}
	behind = *total;
	doubles_load(w, spec, m, k + 1, total);
	add_slots(w, spec, m, p, end, squares, &behind);
	total_subtract(total, &behind);
}

/* Compute the total of the finite values of [p, q) and *self (if not NULL) */
void
ra_window_doubles_total(const Window *w, const RaWindowSpec *spec, int m, uint32_t p, uint32_t q,
						const double *self, bool squares, RaDoubles *total)
{
	const RaMeasureSpec *measure = &spec->measures[m];
	uint32_t	first = (p + BLOCK - 1) / BLOCK;
	uint32_t	last = q / BLOCK;
	const DoublesHead *head;
	ra_int128	fixed;
	RaDoubles	part;

	if (!has_sums(w, measure) || (squares && !measure->sumsq) || q - p < BLOCK / 4 ||
		(last <= first && doubles_head(w, spec, m)->wide))
	{
		own_total(w, spec, m, p, q, self, squares, total);
		return;
	}
	head = doubles_head(w, spec, m);
	ra_window_doubles_clear(total);
	if (head->wide)
	{
		own_total(w, spec, m, p, first * BLOCK, NULL, squares, total);
		join_blocks(w, spec, m, first, last, total);
		own_total(w, spec, m, last * BLOCK, q, self, squares, &part);
		ra_window_doubles_join(total, &part);
		return;
	}
	if (head->scale != UNKNOWN)
	{
		sums_before(w, spec, m, q, squares, total);
		sums_before(w, spec, m, p, squares, &part);
		total_subtract(total, &part);
		if (!squares)
			memset(total->squares, 0, sizeof(total->squares));
	}
	if (self == NULL)
		return;
	if (head->scale != UNKNOWN && to_fixed(*self, head->scale, &fixed))
		total_add(total, fixed, squares);
	else
	{
		own_total(w, spec, m, q, q, self, squares, &part);
		ra_window_doubles_join(total, &part);
	}
}

/*
 * Return the exact sum of arbitrary doubles, rounded once.  This keeps a list of non-overlapping
 * partial sums, in which the rounding error of each addition becomes another partial sum (Shewchuk,
 * "Adaptive Precision Floating-Point Arithmetic", 1997).
 */
double
ra_window_doubles_sum(const Window *w, const RaWindowSpec *spec, int m, uint32_t p, uint32_t q,
					  const double *self)
{
	const double *values = float_values(w, spec, m);
	States		states = group_states(w, spec, m);
	double		parts[48];		/* 2,098 bits in parts of 53, and some to spare */
	int			n = 0;
	double		sum;
	double		error = 0.0;

	for (uint32_t r = p; r < q + (self != NULL); r++)
	{
		double		x = r < q ? values[r] : *self;
		int			kept = 0;

		if (r < q && states_get(&states, r) == RA_VALUE_NONE)
			continue;
		for (int k = 0; k < n; k++)
		{
			double		y = parts[k];
			double		larger = fabs(x) < fabs(y) ? y : x;
			double		smaller = fabs(x) < fabs(y) ? x : y;
			volatile double high = larger + smaller;
			volatile double used = high - larger;
			double		low = smaller - used;

			if (low != 0.0)
				parts[kept++] = low;
			x = high;
		}
		n = kept;
		parts[n++] = x;
		if (!isfinite(x))
			return x;
	}
	if (n == 0)
		return 0.0;

	/* add from the largest part down; the remaining parts break a tie in rounding */
	sum = parts[--n];
	while (n > 0 && error == 0.0)
	{
		double		x = sum;
		double		y = parts[--n];
		volatile double high = x + y;
		volatile double used = high - x;

		sum = high;
		error = y - used;
	}
	if (n > 0 && ((error < 0.0 && parts[n - 1] < 0.0) || (error > 0.0 && parts[n - 1] > 0.0)))
	{
		double		twice = error * 2.0;
		volatile double other = sum + twice;
		volatile double used = other - sum;

		if (used == twice)
			sum = other;
	}
	return sum;
}
