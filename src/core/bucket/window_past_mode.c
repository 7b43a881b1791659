/*
 * window_past_mode.c
 *	  mode(x) and count_same(x) over ranges that begin in the bucketed history.
 *
 * window_counts.h gives the number of occurrences of a value in the buckets.  For a mode, each
 * value also has a count over the whole range, which is maintained incrementally, and the most
 * frequent values are tracked as "leaders".  All values are scanned only if no leader beats the
 * upper bound that is known for the other values.
 */
#include <string.h>

#include "core/bucket/window_past_values.h"

/* One mode of a measure */
typedef struct Mode
{
	Counts	   *counts;
	Leaders    *leaders;
	int			nth;
} Mode;

/* The sort key of a candidate for the mode: the higher count wins, then the smaller key */
typedef struct Standing
{
	uint32_t	n;
	int64_t		key;
} Standing;

/* The result buffer.  Values fill it from the front, and their bytes from the back. */
typedef struct Handed
{
	RaValues   *to;
	size_t		room;
	size_t		needed;
	size_t		bytes;
} Handed;

static bool follow_value(void *arg, const Key *key, bool comes);
static RaPastAnswer count_all(const Stretch *s, const Mode *mode, RaLack *lack);
static void find_leaders(const Mode *mode);
static void consider_leader(const Mode *mode, uint32_t offset);
static Standing best_leader(const Mode *mode, uint32_t *offset);
static void emit_value(Handed *handed, const RaMeasureSpec *measure, const Mode *mode,
					   uint32_t offset, uint32_t n);

static inline Mode
mode_of(const Values *values, const RaMeasureSpec *measure, int nth)
{
	return (Mode) {values_counts(values, measure), values_leaders(values, measure, (uint32_t) nth),
		nth};
}

static inline Standing
standing_of(const Mode *mode, uint32_t offset)
{
	const CountedValue *value = counted_at(mode->counts, offset);

	if (value == NULL)
		return (Standing) {0, 0};
	return (Standing) {value->in_range[mode->nth], value->number};
}

static inline Standing
of_others(const Mode *mode)
{
	return (Standing) {mode->leaders->others, mode->leaders->other_key};
}

static inline bool
is_better(Standing a, Standing b)
{
	return a.n > b.n || (a.n == b.n && a.n > 0 && a.key < b.key);
}

RaPastAnswer
ra_past_count_same(RaWindow *w, const RaWindowSpec *spec, int m, int nth, RaBegin begin,
				   RaWindow *until, uint32_t hi, uint64_t hash, bool hash_next, uint64_t *n,
				   RaLack *lack)
{
	Stretch		s;
	RaPastAnswer answer = ra_stretch_open(&s, w, spec, m, begin, until, hi, lack);
	const Counts *counts;
	const CountedValue *value;

	if (answer != RA_PAST_KNOWN)
		return answer;
	*n = ra_window_note_same(until, spec, m, nth, 0, hi, hash, hash_next);
	counts = values_counts(s.values, &spec->measures[m]);
	value = ra_counts_find(counts, &(Key) {(int64_t) hash, NULL, 0, 0});
	if (value == NULL)
		return RA_PAST_KNOWN;
	*n += ra_counts_within(counts, value, s.first, s.last);
	if (s.piece != NULL && ra_counts_within(counts, value, s.first - 1, s.first) > 0)
		*n += ra_window_note_same(s.piece, spec, m, nth, s.lo, s.piece->count, hash, false);
	return RA_PAST_KNOWN;
}

RaPastAnswer
ra_past_mode(RaWindow *w, const RaWindowSpec *spec, int m, int nth, RaBegin begin, RaWindow *until,
			 uint32_t hi, const RaValue *self, bool *with_self, RaValues *to, size_t room,
			 size_t *needed, RaLack *lack)
{
	const RaMeasureSpec *measure = &spec->measures[m];
	bool		ordered = measure->kind == RA_MEASURE_INT || measure->kind == RA_MEASURE_FLOAT;
	Handed		handed = {to, room & ~(size_t) 7, sizeof(RaValues), 0};
	Stretch		s;
	RaPastAnswer answer = ra_stretch_open(&s, w, spec, m, begin, until, hi, lack);
	Mode		mode;
	Standing	best;
	uint32_t	offset;
	Key			own;

	*with_self = self != NULL && self->state != RA_VALUE_NONE;
	if (answer != RA_PAST_KNOWN)
		return answer;
	if (nth >= measure->tallied || (*with_self && !ra_key_of(measure, self, &own)))
		return RA_PAST_UNKNOWN;
	mode = mode_of(s.values, measure, nth);
	if (!ra_stretch_follow(&s, &mode.leaders->followed, follow_value, &mode))
		answer = count_all(&s, &mode, lack);
	if (answer != RA_PAST_KNOWN)
		return answer;
	best = best_leader(&mode, &offset);
	if (mode.leaders->others > 0 &&
		(ordered ? !is_better(best, of_others(&mode)) : best.n <= mode.leaders->others))
	{
		find_leaders(&mode);
		best = best_leader(&mode, &offset);
	}

	/* the current event's value ("self") becomes the only winner, or ties with the best, or has no effect */
	*needed = handed.needed;
	if (handed.room >= sizeof(RaValues))
		to->n = 0;
	if (*with_self)
	{
		const CountedValue *value = ra_counts_find(mode.counts, &own);
		uint32_t	n = value != NULL ? value->in_range[nth] : 0;

		if (n == best.n)
			return RA_PAST_KNOWN;
		*with_self = n + 1 == best.n;
	}
	if (best.n == 0)
		return RA_PAST_KNOWN;
	if (ordered)
		emit_value(&handed, measure, &mode, offset, best.n);
	else if (best.n > mode.leaders->others)
		for (uint32_t k = 0; k < mode.leaders->n; k++)
			emit_value(&handed, measure, &mode, mode.leaders->values[k], best.n);
	else
		for (uint32_t i = 0; i < mode.counts->buckets; i++)
			emit_value(&handed, measure, &mode, counts_buckets(mode.counts)[i], best.n);

	/* if the buffer is too small, ask for extra space, since the number of ties often grows with each event */
	*needed = handed.needed <= handed.room ? handed.needed
		: align8(handed.needed + handed.needed / 4);
	return RA_PAST_KNOWN;
}

void
ra_leaders_uncount(RaWindow *w, const RaWindowSpec *spec, int m, uint32_t slot)
{
	const Values *values = past_values(past_of(w), spec, m);

	for (uint32_t k = 0; k < modes_of(&spec->measures[m]) && values != NULL; k++)
	{
		Mode		mode = mode_of(values, &spec->measures[m], (int) k);

		ra_unfollow(w, spec, m, slot, &mode.leaders->followed, follow_value, &mode);
	}
}

/* Follower callback: update a value's count in the range, and the leaders */
static bool
follow_value(void *arg, const Key *key, bool comes)
{
	const Mode *mode = arg;
	CountedValue *value = comes ? ra_counts_enter(mode->counts, key)
		: ra_counts_find(mode->counts, key);

	if (value == NULL)
		return false;
	value->in_range[mode->nth] += comes ? 1 : UINT32_MAX;
	if (comes)
	{
		value->display = key->display;
		consider_leader(mode, counted_offset(mode->counts, value));
	}
	return true;
}

/* Count the occurrences of each value in the range from scratch */
static RaPastAnswer
count_all(const Stretch *s, const Mode *mode, RaLack *lack)
{
	for (uint32_t i = 0; i < mode->counts->buckets; i++)
	{
		CountedValue *value = counted_at(mode->counts, counts_buckets(mode->counts)[i]);

		if (value != NULL)
			value->in_range[mode->nth] = ra_counts_within(mode->counts, value, s->first, s->last);
	}
	for (int edge = 0; edge < 2; edge++)
	{
		KeyScan		scan = ra_stretch_edge(s, edge);
		Key			key;

		while (ra_keys_next(&scan, &key))
		{
			CountedValue *value = ra_counts_enter(mode->counts, &key);

			if (value == NULL)
			{
				/* out of space: request a bucket, because loading it rebuilds the block with more space */
				s->past->crowded = true;
				ra_span_lacks(s->past, s->first - (s->piece != NULL), true, lack);
				return RA_PAST_LACKING;
			}
			value->in_range[mode->nth]++;
			value->display = edge == 1 ? key.display : value->display;
		}
		if (scan.failed)
			return RA_PAST_UNKNOWN;
	}
	find_leaders(mode);
	ra_stretch_note(s, &mode->leaders->followed);
	return RA_PAST_KNOWN;
}

static void
find_leaders(const Mode *mode)
{
	mode->leaders->n = mode->leaders->others = 0;
	for (uint32_t i = 0; i < mode->counts->buckets; i++)
		consider_leader(mode, counts_buckets(mode->counts)[i]);
}

/* Make a value a leader if it beats the bound for the others, replacing the worst leader */
static void
consider_leader(const Mode *mode, uint32_t offset)
{
	Leaders    *leaders = mode->leaders;
	Standing	worst = standing_of(mode, offset);
	uint32_t	place = NLEADERS;

	if (!is_better(worst, of_others(mode)))
		return;
	for (uint32_t k = 0; k < leaders->n; k++)
		if (leaders->values[k] == offset)
			return;
	if (leaders->n < NLEADERS)
	{
		leaders->values[leaders->n++] = offset;
		return;
	}
	for (uint32_t k = 0; k < NLEADERS; k++)
		if (is_better(worst, standing_of(mode, leaders->values[k])))
		{
			worst = standing_of(mode, leaders->values[k]);
			place = k;
		}
	if (place < NLEADERS)
		leaders->values[place] = offset;
	if (is_better(worst, of_others(mode)))
	{
		leaders->others = worst.n;
		leaders->other_key = worst.key;
	}
}

static Standing
best_leader(const Mode *mode, uint32_t *offset)
{
	*offset = 0;
	for (uint32_t k = 0; k < mode->leaders->n; k++)
		if (is_better(standing_of(mode, mode->leaders->values[k]), standing_of(mode, *offset)))
			*offset = mode->leaders->values[k];
	return standing_of(mode, *offset);
}

/*
 * Append a value to the result if it occurs n times.  Its size is counted even if it does not fit.
 */
static void
emit_value(Handed *handed, const RaMeasureSpec *measure, const Mode *mode, uint32_t offset,
		   uint32_t n)
{
	Key			key;

	if (standing_of(mode, offset).n != n)
		return;
	key = ra_counts_key(mode->counts, counted_at(mode->counts, offset));
	handed->bytes += align8(key.len);
	handed->needed += sizeof(RaValue) + align8(key.len);
	if (handed->needed > handed->room)
		return;
	key.bytes = memcpy((char *) handed->to + handed->room - handed->bytes, key.bytes, key.len);
	handed->to->values[handed->to->n++] = ra_key_value(measure, &key);
}
