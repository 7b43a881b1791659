/*
 * window_slots.h
 *	  Reading and writing the slots of a window's columns; for window*.c only.
 *
 * window_columns.h describes the layout of the columns.
 */
#ifndef RA_CORE_WINDOW_SLOTS_H
#define RA_CORE_WINDOW_SLOTS_H

#include "core/window/window_columns.h"

/* Bits */

static inline uint32_t
popcount(uint64_t x)
{
	/* avoid __builtin_popcountll(), which is a function call on plain x86-64 */
	x -= (x >> 1) & UINT64_C(0x5555555555555555);
	x = (x & UINT64_C(0x3333333333333333)) + ((x >> 2) & UINT64_C(0x3333333333333333));
	x = (x + (x >> 4)) & UINT64_C(0x0f0f0f0f0f0f0f0f);
	return (uint32_t) ((x * UINT64_C(0x0101010101010101)) >> 56);
}

static inline bool
bits_test(Bits bits, uint32_t p)
{
	return (bits.words[p / BLOCK] >> (p % BLOCK)) & 1;
}

static inline uint32_t
bits_rank(Bits bits, uint32_t p)
{
	uint64_t	before = ~(ALL << (p % BLOCK));

	return bits.ranks[p / BLOCK] + popcount(bits.words[p / BLOCK] & before);
}

/* Count the set bits in [p, q) */
static inline uint32_t
bits_count(Bits bits, uint32_t p, uint32_t q)
{
	return bits_rank(bits, q) - bits_rank(bits, p);
}

/* Return a mask of the bits of word k that lie in [p, q).  The range must overlap the word. */
static inline uint64_t
word_range(uint32_t k, uint32_t p, uint32_t q)
{
	uint64_t	mask = ALL;

	if (k == p / BLOCK)
		mask &= ALL << (p % BLOCK);
	if (k == (q - 1) / BLOCK)
		mask &= ALL >> (BLOCK - 1 - (q - 1) % BLOCK);
	return mask;
}

/* Return a mask of the slots of word k whose values count and are finite */
static inline uint64_t
states_finite(const States *states, uint32_t k)
{
	uint64_t	word = states->counts.words ? states->counts.words[k] : ALL;

	if (states->special[0].words)
		word &= ~(states->special[0].words[k] | states->special[1].words[k] |
				  states->special[2].words[k]);
	return word;
}

static inline uint8_t
states_get(const States *states, uint32_t p)
{
	if (states->counts.words && !bits_test(states->counts, p))
		return RA_VALUE_NONE;
	if (states->special[0].words)
	{
		for (int k = 0; k < 3; k++)
			if (bits_test(states->special[k], p))
				return RA_VALUE_NAN + k;
	}
	return RA_VALUE_FINITE;
}

/* Does a measure hold a finite integer before slot end? */
static inline bool
int_holds_finite(const Window *w, const RaWindowSpec *spec, int m, uint32_t end)
{
	uint32_t	n = end - w->start;

	if (!spec->measures[m].always)
		n = bits_count(group_bits(w, m, 0), w->start, end);
	return n > int_head(w, spec, m)->nspecial;
}

/* Prefix sums */

static inline uint64_t
sums_get(Sums sums, uint32_t p)
{
	const SumPart *part;

	if (sums.full)
		return sums.full[p];
	part = sums.parts + p / PART;
	return part->base + (uint64_t) (int64_t) part->more[p % PART];
}

/* Set the prefix sum at p.  This invalidates the later sums of the same SumPart. */
static inline void
sums_set(Sums sums, uint32_t p, uint64_t sum)
{
	SumPart    *part;

	if (sums.full)
	{
		sums.full[p] = sum;
		return;
	}
	part = sums.parts + p / PART;
	if (p % PART == 0)
		part->base = sum;
	part->more[p % PART] = (int32_t) (sum - part->base);
}

static inline int64_t
part_last_value(const SumPart *part)
{
	return (int64_t) (part[1].base - part->base) - part->more[PART - 1];
}

static inline int64_t
int_value(Sums sums, uint32_t p)
{
	const SumPart *part;

	if (sums.full)
		return (int64_t) (sums.full[p + 1] - sums.full[p]);
	part = sums.parts + p / PART;
	if (p % PART < PART - 1)
		return part->more[p % PART + 1] - part->more[p % PART];
	return part_last_value(part);
}

static inline bool
is_short(int64_t i)
{
	return i >= -MAX_SHORT && i <= MAX_SHORT;
}

/* Small arithmetic */

static inline uint64_t
magnitude(int64_t i)
{
	return i < 0 ? 0 - (uint64_t) i : (uint64_t) i;
}

static inline ra_uint128
square(int64_t i)
{
	return (ra_uint128) magnitude(i) * magnitude(i);
}

extern bool ra_window_rescale(int64_t *i, int from, int to);

/* Convert *i from scale "from" to scale "to".  Returns false if inexact, or on overflow. */
static inline bool
rescale(int64_t *i, int from, int to)
{
	return from == to || *i == 0 || ra_window_rescale(i, from, to);
}

static inline ra_uint128
load128(const uint64_t *pair)
{
	return (ra_uint128) pair[1] << 64 | pair[0];
}

static inline void
store128(uint64_t *pair, ra_uint128 value)
{
	pair[0] = (uint64_t) value;
	pair[1] = (uint64_t) (value >> 64);
}

/* Map a double to an integer with the same sort order, NaN being greatest; and back */
static inline int64_t
double_key(double f)
{
	int64_t		key;

	if (isnan(f))
		return INT64_MAX;
	if (f == 0.0)				/* 0 and -0 are equal */
		return 0;
	memcpy(&key, &f, sizeof(key));
	return key < 0 ? key ^ INT64_MAX : key;
}

static inline double
key_double(int64_t key)
{
	double		f;

	if (key == INT64_MAX)
		return (double) NAN;
	key = key < 0 ? key ^ INT64_MAX : key;
	memcpy(&f, &key, sizeof(f));
	return f;
}

/* Return the smaller value as min(float8) does: NaN is greatest, and the later one wins a tie */
static inline double
float_smaller(double earlier, double later)
{
	return earlier < later || isnan(later) ? earlier : later;
}

static inline double
float_larger(double earlier, double later)
{
	return earlier > later || isnan(earlier) ? earlier : later;
}

static inline uint32_t
length_size(uint32_t len)
{
	uint32_t	size = 1;

	while (len >= 0x80)
	{
		len >>= 7;
		size++;
	}
	return size;
}

/* Read the length prefix of a value in the byte area, and advance *bytes past the prefix */
static inline uint32_t
read_length(const uint8_t **bytes)
{
	uint32_t	len = 0;
	int			shift = 0;

	while (**bytes & 0x80)
	{
		len |= (uint32_t) (*(*bytes)++ & 0x7f) << shift;
		shift += 7;
	}
	return len | (uint32_t) *(*bytes)++ << shift;
}

/* Append a value to the byte area, and return its offset */
static inline uint32_t
bytes_append(Window *w, const void *data, uint32_t len)
{
	uint32_t	place = w->head.bytes_used;
	uint8_t    *area = byte_area(w);
	uint32_t	used = place;
	uint32_t	rest = len;

	for (; rest >= 0x80; rest >>= 7)
		area[used++] = (uint8_t) (rest | 0x80);
	area[used++] = (uint8_t) rest;
	if (len > 0)
		memmove(area + used, data, len);
	w->head.bytes_used = used + len;
	w->head.bytes_live += used + len - place;
	return place;
}

/* Hashes */

/* Reduce an event key to 48 bits.  Keys are hashes already, so no further mixing is needed. */
static inline uint64_t
fold_key(uint64_t key)
{
	return (key ^ key >> 48) & (ALL >> 16);
}

static inline uint64_t
hashes_get(Hashes hashes, uint32_t p)
{
	uint64_t	hash = hashes.low[p] | (uint64_t) hashes.middle[p] << 16;

	if (hashes.high)
		hash |= (uint64_t) hashes.high[p] << 48;
	return hash;
}

static inline void
hashes_set(Hashes hashes, uint32_t p, uint64_t hash)
{
	hashes.low[p] = (uint16_t) hash;
	hashes.middle[p] = (uint32_t) (hash >> 16);
	if (hashes.high)
		hashes.high[p] = (uint16_t) (hash >> 48);
}

static inline uint32_t
distances_get(Distances distances, uint32_t p)
{
	if (distances.wide)
		return distances.wide[p];
	return distances.narrow[p] == UINT16_MAX ? UINT32_MAX : distances.narrow[p];
}

static inline void
distances_set(Distances distances, uint32_t p, uint32_t distance)
{
	if (distances.wide)
		distances.wide[p] = distance;
	else
		distances.narrow[p] = distance >= UINT16_MAX ? UINT16_MAX : (uint16_t) distance;
}

/* Extrema of blocks */

static inline void
int_block_clear(IntBlock *block)
{
	block->min = INT64_MAX;
	block->max = INT64_MIN;
}

static inline void
int_block_add(IntBlock *block, int64_t i)
{
	block->min = i < block->min ? i : block->min;
	block->max = i > block->max ? i : block->max;
}

/* Reset a block's extrema.  NaN sorts greatest, so any value will replace them. */
static inline void
float_block_clear(FloatBlock *block)
{
	block->min = (double) NAN;
	block->max = (double) -INFINITY;
}

static inline void
float_block_add(FloatBlock *block, double f)
{
	block->min = float_smaller(block->min, f);
	block->max = float_larger(block->max, f);
}

/* Add to a block's extrema the slots of word k that are set in "members" */

static inline void
int_block_add_slots(IntBlock *block, Sums sums, uint32_t k, uint64_t members)
{
	const SumPart *part;

	if (sums.full)
	{
		for (; members; members &= members - 1)
			int_block_add(block, int_value(sums, k * BLOCK + (uint32_t) __builtin_ctzll(members)));
		return;
	}
	part = sums.parts + (size_t) k * (BLOCK / PART);
	for (; members; members >>= PART, part++)
	{
		uint32_t	here = members & ((1 << PART) - 1);

		if (here >> (PART - 1))
			int_block_add(block, part_last_value(part));
		here &= (1 << (PART - 1)) - 1;
		for (; here; here &= here - 1)
		{
			int			i = __builtin_ctz(here);

			int_block_add(block, part->more[i + 1] - part->more[i]);
		}
	}
}

static inline void
float_block_add_slots(FloatBlock *block, const double *values, uint32_t k, uint64_t members)
{
	values += (size_t) k * BLOCK;
	if (members == ALL)
		for (uint32_t i = 0; i < BLOCK; i++)
			float_block_add(block, values[i]);
	else
		for (; members; members &= members - 1)
			float_block_add(block, values[__builtin_ctzll(members)]);
}

static inline void
float_count_special(RaAggregate *result, double f)
{
	if (isnan(f))
		result->nan++;
	else if (isinf(f) && f > 0)
		result->pinf++;
	else if (isinf(f))
		result->ninf++;
}

static inline void
doubles_load(const Window *w, const RaWindowSpec *spec, int m, uint32_t k, RaDoubles *total)
{
	const uint64_t *sums = doubles_sums(w, spec, m, k);

	total->sum = (ra_int128) load128(sums);
	if (spec->measures[m].sumsq)
		memcpy(total->squares, sums + 2, sizeof(total->squares));
}

static inline void
doubles_store(const Window *w, const RaWindowSpec *spec, int m, uint32_t k, const RaDoubles *total)
{
	uint64_t   *sums = doubles_sums(w, spec, m, k);

	store128(sums, (ra_uint128) total->sum);
	if (spec->measures[m].sumsq)
		memcpy(sums + 2, total->squares, sizeof(total->squares));
}

extern void ra_window_doubles_rebuild(const Window *w, const RaWindowSpec *spec, int m, uint32_t p,
									  bool all);
extern void ra_window_doubles_put(const Window *w, const RaWindowSpec *spec, int m, uint32_t p,
								  const RaValue *value, bool new_event);
extern void ra_window_doubles_forget(const Window *w, const RaWindowSpec *spec, int m, uint32_t n,
									 uint32_t p);
extern void ra_window_doubles_special(const Window *w, const RaWindowSpec *spec, int m, uint32_t p,
									  uint32_t q, RaAggregate *result);
extern void ra_window_doubles_total(const Window *w, const RaWindowSpec *spec, int m, uint32_t p,
									uint32_t q, const double *self, bool squares,
									RaDoubles *total);
extern double ra_window_doubles_sum(const Window *w, const RaWindowSpec *spec, int m, uint32_t p,
									uint32_t q, const double *self);
extern void ra_window_doubles_clear(RaDoubles *total);
extern void ra_window_doubles_join(RaDoubles *total, const RaDoubles *part);
extern bool ra_window_doubles_change(RaDoubles *total, double x, bool added, bool squares);

/* Compute fsum, and optionally fsxx, from the exact sums and the counts of NaN and infinities */
extern void ra_window_doubles_finish(RaAggregate *result, bool deviations);

extern uint64_t ra_window_layout(const RaWindowSpec *spec, const RaWindowForm *form,
								 uint32_t capacity, uint64_t bytes_capacity, Window *w);
extern void ra_window_move(Window *to, const Window *from, const RaWindowSpec *spec,
						   uint32_t start);
extern void ra_window_sums_insert(Sums sums, uint32_t p, uint32_t end, int64_t i);
extern void ra_window_sums_change(Sums sums, uint32_t p, uint32_t end, int64_t i);
extern void ra_window_sums_delete(Sums sums, uint32_t p, uint32_t end);
extern void ra_window_sums_move(Sums to, Sums from, uint32_t start, uint32_t end);
extern bool ra_window_int_form(const Window *w, const RaWindowSpec *spec, int m,
							   const RaValue *value, RaWindowForm *form);
extern void ra_window_int_move(Window *to, const Window *from, const RaWindowSpec *spec, int m,
							   uint32_t start, uint32_t end);
extern uint8_t ra_window_most_decimals(const uint8_t *dscales, uint32_t p, uint32_t q,
									   uint8_t enough);
extern void ra_window_fetch(const Window *w, const RaWindowSpec *spec, int m, uint32_t p,
							RaValue *value);
extern uint32_t ra_window_bound_from(const Window *w, uint32_t guess, int64_t time);
extern int64_t ra_window_find_key(const Window *w, uint32_t hi, uint64_t key);
extern uint32_t ra_window_find_hash(const Window *w, const RaWindowSpec *spec, int m, uint32_t p,
									uint32_t q, uint64_t hash);
extern const Extremum *ra_window_extremum(const Window *w, const RaWindowSpec *spec, int m,
										  bool max, uint32_t p, uint32_t q);
extern void ra_window_near_clear(Window *w, const RaWindowSpec *spec);
extern void ra_window_near_insert(Window *w, const RaWindowSpec *spec, uint32_t p);
extern void ra_window_near_delete(Window *w, const RaWindowSpec *spec, uint32_t p);
extern void ra_window_near_trim(Window *w, const RaWindowSpec *spec, uint32_t p);
extern void ra_window_near_move(Window *to, const Window *from, const RaWindowSpec *spec,
								uint32_t start);
extern void ra_window_shift_hints(Window *to, const Window *from, const RaWindowSpec *spec,
								  uint32_t start);

#endif							/* RA_CORE_WINDOW_SLOTS_H */
