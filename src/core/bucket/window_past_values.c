/*
 * window_past_values.c
 *	  Building and maintaining the per-bucket data for percentiles, mode() and count_same().
 *
 * See window_past_values.h.  If a bucket has a value without a key (window_keys.h), neither that
 * bucket nor any earlier one keeps this data.  Ranges that include them must read all their events.
 */
#include <string.h>

#include "core/bucket/window_past_values.h"

/* The percentiles of a window share MARKS_OF_ALL samples per bucket, but each gets at least MARKS_FEW */
#define MARKS_OF_ALL	256
#define MARKS_FEW		32

static RaValuesRoom grown_room(const RaWindow *w, const RaWindowSpec *spec, int m,
							   const RaFolding *folding, const RaGrowth *growth);
static int64_t still_asked(const RaWindow *w, const Values *old, const RaGrowth *growth,
						   int64_t usual);
static uint32_t marks_room(const RaWindowSpec *spec, const RaFolding *folding);
static void room_for_edge(RaCountsRoom *room, const Counts *from, const RaWindow *w,
						  const RaWindowSpec *spec, int m, uint32_t lo, uint32_t capacity,
						  uint32_t bytes_capacity);
static uint32_t first_kept(const Past *past, const Past *from, const Values *old,
						   const RaValuesRoom *room, uint32_t nold, const uint16_t *numbers);
static void make_values(Values *values, const RaMeasureSpec *measure, const RaValuesRoom *room,
						uint32_t first, const Values *old, uint32_t nold, const uint16_t *numbers);
static void set_first_aims(Values *values, const RaWindow *w, const RaWindowSpec *spec, int m,
						   uint32_t lo, uint32_t hi);
static bool checksum(KeyScan scan, uint64_t *sum);
static bool count_values(Counts *counts, KeyScan scan, uint32_t span, bool latest);
static void make_marks(Values *values, uint32_t i, KeyScan scan, const RaSearch *search);
static bool change_value(Values *values, const RaMeasureSpec *measure, uint32_t i, const Key *key,
						 bool comes);

static inline size_t
values_size(const RaMeasureSpec *measure, const RaValuesRoom *room)
{
	if (room->spans == 0)
		return sizeof(Values);
	return sizeof(Values) + room->spans * sizeof(SpanNote) + measure->ranked * ranks_size(room) +
		modes_of(measure) * sizeof(Leaders) +
		(measure->tallied > 0 ? ra_counts_size(&room->counts) : 0);
}

static inline uint64_t
key_checksum(const Key *key)
{
	return key_mix(key_mix((uint64_t) key->number) + key->display + 1);
}

/*
 * Growing
 */

size_t
ra_values_grow(const RaWindow *w, const RaWindowSpec *spec, const RaFolding *folding,
			   RaGrowth *growth)
{
	size_t		size = 0;

	for (int m = 0; m < spec->nmeasures; m++)
		if (has_values(&spec->measures[m]))
		{
			growth->values[m] = grown_room(w, spec, m, folding, growth);
			size += values_size(&spec->measures[m], &growth->values[m]);
		}
	return size;
}

/* Compute the space that measure m needs in the next block */
static RaValuesRoom
grown_room(const RaWindow *w, const RaWindowSpec *spec, int m, const RaFolding *folding,
		   const RaGrowth *growth)
{
	const RaMeasureSpec *measure = &spec->measures[m];
	const Past *past = past_of(w);
	const Values *old = past_values(past, spec, m);
	const Counts *counts = old != NULL ? values_counts(old, measure) : NULL;
	RaValuesRoom room = {.from = INT64_MIN};
	uint32_t	lo;

	if (folding != NULL &&
		__builtin_add_overflow(folding->kept_from, spec->unread[m], &room.from))
		room.from = INT64_MAX;
	room.asked = still_asked(w, old, growth, room.from);
	room.from = room.from < room.asked ? room.from : room.asked;
	room.marks = old != NULL ? old->room.marks : marks_room(spec, folding);
	room.from = room.from > growth->horizon ? room.from : growth->horizon;
	for (uint32_t i = old != NULL ? old->first : 0; old != NULL && i < past->nspans; i++)
		room.spans += span_at(past, past->span_size, i)->end > room.from;

	/* the first new bucket with value data may begin earlier than room.from */
	lo = ra_window_bound(w, room.from);
	if (lo < growth->nfold)
	{
		lo = lo > 0 ? ra_window_bound(w, ra_window_time(w, lo - 1) - 1) : 0;
		lo = lo > growth->span_events ? lo - growth->span_events : 0;
		room.spans += (growth->nfold - lo) / growth->span_events + 1;
	}
	else if (room.spans == 0)
		return room;
	room.spans = room.spans < growth->nspans ? room.spans : growth->nspans;
	if (measure->tallied == 0)
		return room;
	room.counts = ra_counts_room(counts, modes_of(measure));
	ra_counts_need(&room.counts, counts, modes_of(measure),
				   ra_keys_begin(w, spec, m, lo, growth->nfold), growth->span_events);
	room_for_edge(&room.counts, counts, w, spec, m, growth->nfold, growth->capacity,
				  growth->bytes_capacity);
	return room;
}

/*
 * Return the time from which value data is kept for late events, or INT64_MAX if no more than usual
 * is kept.  This time advances 25% faster than the window does, and reaches at most twice as far
 * back as the usual one.
 */
static int64_t
still_asked(const RaWindow *w, const Values *old, const RaGrowth *growth, int64_t usual)
{
	ra_int128	earliest = 2 * (ra_int128) usual - growth->fold;
	ra_int128	asked;

	if (old == NULL)
		return INT64_MAX;
	asked = old->asked + ((ra_int128) growth->fold - w->complete_from) * 5 / 4;
	asked = asked > earliest ? asked : earliest;
	return asked < usual ? (int64_t) asked : INT64_MAX;
}

static uint32_t
marks_room(const RaWindowSpec *spec, const RaFolding *folding)
{
	uint32_t	percentiles = 0;
	uint32_t	room;

	for (int m = 0; m < spec->nmeasures; m++)
		percentiles += spec->measures[m].ranked;
	room = percentiles > MARKS_OF_ALL / MARKS_MOST ? MARKS_OF_ALL / percentiles : MARKS_MOST;
	room = room > MARKS_FEW ? room : MARKS_FEW;

	/* small buckets get few samples */
	if (folding != NULL && folding->events / (2 * SPAN_PART) < room)
		room = folding->events / (2 * SPAN_PART);
	return room > MARKS_LEAST ? room : MARKS_LEAST;
}

/*
 * Add space for the unfolded events, which a mode also counts: those from index lo on, and those
 * that the window still has capacity for.
 */
static void
room_for_edge(RaCountsRoom *room, const Counts *from, const RaWindow *w, const RaWindowSpec *spec,
			  int m, uint32_t lo, uint32_t capacity, uint32_t bytes_capacity)
{
	uint32_t	modes = modes_of(&spec->measures[m]);
	bool		bytes = spec->measures[m].kind == RA_MEASURE_BYTES;

	if (modes == 0)
		return;
	ra_counts_need(room, from, modes, ra_keys_begin(w, spec, m, lo, w->count), 0);
	ra_counts_spare(room, modes, capacity - (w->count - lo),
					bytes ? bytes_capacity - w->bytes_live : 0);
}

void
ra_values_move(Past *past, const RaWindow *from, const RaWindowSpec *spec, const RaGrowth *growth,
			   uint32_t nold, const uint16_t *numbers)
{
	for (int m = 0; m < spec->nmeasures; m++)
	{
		const RaMeasureSpec *measure = &spec->measures[m];
		const Values *old = past_values(past_of(from), spec, m);
		Values	   *values;

		if (!has_values(measure))
			continue;
		values = values_place(past, spec, m);
		make_values(values, measure, &growth->values[m],
					first_kept(past, past_of(from), old, &growth->values[m], nold, numbers), old,
					old != NULL ? past_of(from)->nspans : 0, numbers);
		values->keyless = old != NULL && old->keyless &&
			numbers[old->first - 1] + 1U == values->first;
		past->values_size += values->size;
		for (uint32_t i = nold > values->base ? nold : values->base; i < past->nspans; i++)
		{
			uint32_t	lo = ra_window_bound(from, span_begin(past, past->span_size, i));
			KeyScan		scan = ra_keys_begin(from, spec, m, lo,
											 lo + span_at(past, past->span_size, i)->count);

			if (old == NULL && i == values->base)
				set_first_aims(values, from, spec, m, lo, growth->nfold);
			if (!checksum(scan, &span_note(values, i)->checksum))
			{
				values->first = i + 1;
				values->keyless = true;
				continue;
			}
			make_marks(values, i, scan, NULL);
			if (!count_values(values_counts(values, measure), scan, i, true))
			{
				span_note(values, i)->checksum += 1;
				span_at(past, past->span_size, i)->stale = past->crowded = true;
			}
		}
	}
}

/*
 * Return the first bucket from which on value data is kept.  The first nold buckets are old ones.
 */
static uint32_t
first_kept(const Past *past, const Past *from, const Values *old, const RaValuesRoom *room,
		   uint32_t nold, const uint16_t *numbers)
{
	uint32_t	first = span_find(past, past->span_size, room->from);
	uint32_t	without = nold;

	if (old != NULL && old->first == 0)
		without = 0;
	else if (old != NULL && old->first <= from->nspans)
		without = numbers[old->first - 1] == RA_SEEN_GONE ? 0 : numbers[old->first - 1] + 1U;
	first = first > without ? first : without;
	return past->nspans - first > room->spans ? past->nspans - room->spans : first;
}

/* Initialize *values.  Unless "old" is NULL, copy the data of its nold buckets, renumbered. */
static void
make_values(Values *values, const RaMeasureSpec *measure, const RaValuesRoom *room, uint32_t first,
			const Values *old, uint32_t nold, const uint16_t *numbers)
{
	uint16_t	kept[RA_SEEN_SPANS + 1];
	uint32_t	from_span = old != NULL ? old->first : nold;

	*values = (Values) {.size = (uint32_t) values_size(measure, room), .base = first,
		.first = first, .whole = first, .wanted = first, .asked = room->asked, .room = *room,
		.next = *room};
	if (room->spans == 0)
		return;
	memset(values + 1, 0, (uintptr_t) values_leaders(values, measure, modes_of(measure)) -
		   (uintptr_t) (values + 1));
	memset(kept, 0xff, sizeof(kept));	/* fill with RA_SEEN_GONE */
	for (int k = 0; k < measure->ranked && old != NULL; k++)
	{
		*values_ranks(values, k) = *values_ranks(old, k);
		values_ranks(values, k)->followed.epoch = 0;
	}
	for (uint32_t i = from_span; i < nold; i++)
		if (numbers[i] != RA_SEEN_GONE && numbers[i] >= first && span_note(old, i)->missing)
		{
			span_note(values, numbers[i])->missing = true;
			values->whole = numbers[i] + 1U;
		}
	for (uint32_t i = from_span; i < nold; i++)
	{
		if (numbers[i] == RA_SEEN_GONE || numbers[i] < first ||
			span_note(values, numbers[i])->missing)
			continue;
		kept[i] = numbers[i];
		span_note(values, kept[i])->checksum += span_note(old, i)->checksum;
		for (int k = 0; k < measure->ranked; k++)
		{
			const Ranks *ranks = values_ranks(values, k);
			const Marks *from = span_marks(old, values_ranks(old, k), i);
			Marks	   *marks = span_marks(values, ranks, kept[i]);

			if (marks->room == 0)
				memcpy(marks, from, marks_size(from->n));
			else
				ra_marks_join(marks, from, ranks->found);
		}
	}
	if (measure->tallied > 0)
		ra_counts_make(values_counts(values, measure), &room->counts, modes_of(measure),
					   old != NULL ? values_counts(old, measure) : NULL, kept);
}

/* Set the aims before the first lookup, from the percentiles of events [lo, hi) */
static void
set_first_aims(Values *values, const RaWindow *w, const RaWindowSpec *spec, int m, uint32_t lo,
			   uint32_t hi)
{
	for (int k = 0; k < spec->measures[m].ranked; k++)
	{
		double		fraction = k < RA_FRACTIONS ? (double) spec->fractions[m][k] : 0.5;
		RaPercentile percentile;
		Key			key;

		ra_window_percentile(w, spec, m, k, lo, hi, NULL, fraction, true, &percentile);
		if (percentile.n > 0 && ra_key_of(&spec->measures[m], &percentile.value, &key))
			values_ranks(values, k)->found = key.number;
	}
}

/* Compute the checksum of a scan's values.  Returns false if a value has no key. */
static bool
checksum(KeyScan scan, uint64_t *sum)
{
	Key			key;

	*sum = 0;
	while (ra_keys_next(&scan, &key))
		*sum += key_checksum(&key);
	return !scan.failed;
}

static bool
count_values(Counts *counts, KeyScan scan, uint32_t span, bool latest)
{
	Key			key;

	while (counts != NULL && ra_keys_next(&scan, &key))
		if (!ra_counts_add(counts, &key, span, latest))
			return false;
	return true;
}

/*
 * Sample bucket i for each percentile.  "search" is the search it may have been read for, or NULL.
 */
static void
make_marks(Values *values, uint32_t i, KeyScan scan, const RaSearch *search)
{
	for (int k = 0; k < scan.spec->measures[scan.m].ranked; k++)
	{
		const Ranks *ranks = values_ranks(values, k);
		bool		searched = search != NULL && is_searched(search, scan.m, k);

		ra_marks_make(span_marks(values, ranks, i), values->room.marks, scan,
					  searched ? search->aim : ranks->found);
	}
}

/*
 * Installing a bucket that was read
 */

/*
 * Plan the value data of a block that is about to load a bucket, and return its size.  The plan is saved in
 * Values.next for ra_values_copy(), since readers may add values in between.  The new block will not contain those
 * values.
 */
size_t
ra_values_make_room(RaWindow *w, const RaWindowSpec *spec, const RaWindow *events)
{
	size_t		size = 0;

	for (int m = 0; m < spec->nmeasures && past_of(w)->values_size > 0; m++)
	{
		const RaMeasureSpec *measure = &spec->measures[m];
		Values	   *values;

		if (!has_values(measure))
			continue;
		values = values_place(past_of(w), spec, m);
		values->next.spans = values->room.spans + (values->base - values->wanted);
		values->wanted = values->base;	/* reset the request, so that later loads can succeed if
										 * this block is too large */
		if (values->next.spans > 0 && measure->tallied > 0)
		{
			const Counts *counts = values->room.spans > 0 ? values_counts(values, measure) : NULL;

			values->next.counts = ra_counts_room(counts, modes_of(measure));
			ra_counts_need(&values->next.counts, counts, modes_of(measure),
						   ra_keys_begin(events, spec, m, 0, events->count), UINT32_MAX);
			room_for_edge(&values->next.counts, counts, w, spec, m, 0, w->capacity,
						  w->bytes_capacity);
		}
		size += values_size(measure, &values->next);
	}
	return size;
}

void
ra_values_copy(Past *past, const Past *from, const RaWindowSpec *spec)
{
	uint16_t	numbers[RA_SEEN_SPANS];

	for (uint32_t i = 0; i < from->nspans; i++)
		numbers[i] = (uint16_t) i;
	past->values_size = 0;
	for (int m = 0; m < spec->nmeasures && from->values_size > 0; m++)
		if (has_values(&spec->measures[m]))
		{
			const Values *old = values_place(from, spec, m);
			Values	   *values = values_place(past, spec, m);

			make_values(values, &spec->measures[m], &old->next,
						old->base - (old->next.spans - old->room.spans), past_values(from, spec, m),
						from->nspans, numbers);
			for (uint32_t i = values->base; i < old->base; i++)
				span_note(values, i)->missing = true;
			values->whole = old->whole;
			values->first = old->keyless ? old->first : values->base;
			values->keyless = old->keyless;
			values->asked = old->asked;
			past->values_size += values->size;
		}
}

/*
 * Invalidate a cached range that begins or ends in bucket i.  Even if the bucket has the same
 * values as before, their times may have changed.
 */
static void
invalidate_edges(const Past *past, uint32_t i, Followed *followed)
{
	int64_t		begin = span_begin(past, past->span_size, i);

	if ((followed->in_piece && followed->until == begin) ||
		(followed->begin.time >= begin &&
		 followed->begin.time < span_at(past, past->span_size, i)->end))
		followed->epoch = 0;
}

bool
ra_values_renew(Past *past, const RaWindowSpec *spec, uint32_t i, const RaWindow *events,
				const RaLack *lack)
{
	for (int m = 0; m < spec->nmeasures; m++)
	{
		Values	   *values = past_values(past, spec, m);
		Counts	   *counts;
		KeyScan		scan;
		uint64_t	sum;
		bool		missing;

		if (values == NULL || i < values->first)
			continue;
		scan = ra_keys_begin(events, spec, m, 0, events->count);
		if (!checksum(scan, &sum))
		{
			values->first = i + 1;
			values->keyless = true;
			past->epoch++;
			continue;
		}
		for (int k = 0; k < spec->measures[m].ranked; k++)
			invalidate_edges(past, i, &values_ranks(values, k)->followed);
		for (uint32_t k = 0; k < modes_of(&spec->measures[m]); k++)
			invalidate_edges(past, i, &values_leaders(values, &spec->measures[m], k)->followed);
		missing = span_note(values, i)->missing;
		if (missing || !lack->keep || sum != span_note(values, i)->checksum)
			make_marks(values, i, scan, &lack->search);
		if (!missing && sum == span_note(values, i)->checksum)
			continue;

		/* invalidate the cached ranges, unless the bucket had no data, in which case none of them includes it */
		past->epoch += !missing;
		counts = values_counts(values, &spec->measures[m]);
		if (counts != NULL && !missing)
			ra_counts_clear(counts, i);
		*span_note(values, i) = (SpanNote) {sum + !count_values(counts, scan, i, false), false};
		if (sum != span_note(values, i)->checksum)
			return false;
	}
	return true;
}

/*
 * Changes
 */

bool
ra_values_change(Past *past, const RaWindowSpec *spec, int m, uint32_t i, const RaValue *before,
				 const RaValue *after)
{
	const RaMeasureSpec *measure = &spec->measures[m];
	Values	   *values = past_values(past, spec, m);
	bool		goes = before != NULL && before->state != RA_VALUE_NONE;
	bool		comes = after != NULL && after->state != RA_VALUE_NONE;
	Key			old;
	Key			new;

	if (!span_has_values(values, i) || !(goes || comes))
		return true;
	if ((goes && !ra_key_of(measure, before, &old)) || (comes && !ra_key_of(measure, after, &new)))
		return false;
	if (goes && comes && is_same_key(&old, &new) && old.display == new.display)
		return true;
	past->epoch++;
	if (!goes || change_value(values, measure, i, &old, false))
	{
		if (!comes || change_value(values, measure, i, &new, true))
			return true;
		past->crowded |= measure->tallied > 0;
	}

	/* the change was partly applied: spoil the checksum, so that the next read rebuilds the data */
	span_note(values, i)->checksum += 1;
	return false;
}

static bool
change_value(Values *values, const RaMeasureSpec *measure, uint32_t i, const Key *key, bool comes)
{
	Counts	   *counts = values_counts(values, measure);

	for (int k = 0; k < measure->ranked; k++)
	{
		Marks	   *marks = span_marks(values, values_ranks(values, k), i);

		if (!(comes ? ra_marks_add(marks, key) : ra_marks_remove(marks, key)))
			return false;
	}
	if (counts != NULL &&
		!(comes ? ra_counts_add(counts, key, i, false) : ra_counts_remove(counts, key, i)))
		return false;
	span_note(values, i)->checksum += comes ? key_checksum(key) : -key_checksum(key);
	return true;
}
