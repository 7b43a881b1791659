/*
 * sliding.c
 *	  Computes the common aggregates of one window for all its visits, column by column.
 *
 * The visits (see visit.h) that enter the window are called its events here, and those that read it
 * are its readers.  A reader normally sees a contiguous range of events, from the start of the
 * feature's window up to the reader itself.  Each feature can therefore be computed in one loop
 * over an array (a "column") of the events' values, in which that range slides forward.  The
 * results go into cells (cells.h).
 *
 * The results equal those of features/compute/look.c.  In the following cases RaCells.filled is
 * left false, and by_row.c computes the features with that code instead:
 *
 * - a visit for which an earlier event in the window had not arrived yet,
 * - a visit whose window has events of equal time that are not in key order, or have equal keys,
 * - a result of lag() that is longer than a cell, and
 * - all visits of a window with corrected labels, or with numbers that are not finite or too large.
 */
#include "postgres.h"

#include "common/int.h"
#include "miscadmin.h"
#include "port/pg_bitutils.h"

#include "backtest/windows/sliding.h"
#include "features/compute/look.h"
#include "features/update/feed.h"

/* Limit for the total of the absolute values in a sum; live windows have the same limit */
#define MOST_SUM (INT64CONST(1) << 62)

/* A visit that reads the window */
typedef struct Reader
{
	int64		time;
	uint32		visit;			/* index of the visit among the window's visits */
	uint32		lo;				/* the range of events [lo, hi) for the current feature */
	uint32		hi;
	int16		lookup;
	bool		own;			/* true if the visit's row counts for features that include the current event */
} Reader;

typedef struct Sliding
{
	const RaWindowVisits *window;
	const RaEntity *entity;
	uint32		nreaders;
	Reader	   *readers;

	/* by event */
	uint32		nevents;
	uint32	   *events;			/* for each event, the index of its visit */
	int64	   *times;

	/*
	 * By visit: the current measure, as an integer scaled to "scale", or for a hash as the index of
	 * the first visit that has it.
	 */
	int64	   *values;
	bool	   *counts;			/* by visit, true if it counts for the current measure */
	uint8	   *dscales;
	int			scale;
	bool		dscales_differ;

	uint32	   *work;			/* room for one number for each visit */
	uint32	   *slots;			/* room for a hash table of the visits */
} Sliding;

static bool slide_lookup(Sliding *s, const RaWindowJob *job, int lookup);
static bool find_readers(Sliding *s);
static int64 find_clash(Sliding *s, uint32 first);
static bool slide_feature(Sliding *s, const RaFeature *feature, int lookup, Size cell_at);
static void find_ranges(Sliding *s, const RaFeature *feature);
static bool load_numbers(Sliding *s, int m, bool summed);
static void load_hashes(Sliding *s, int m);
static uint32 number_hash(Sliding *s, uint32 visit, uint64 hash, uint64 *hashes, uint32 mask);
static void slide_sums(Sliding *s, const RaFeature *feature, int lookup, Size cell_at);
static void slide_extremum(Sliding *s, const RaFeature *feature, int lookup, Size cell_at);
static void slide_distinct(Sliding *s, const RaFeature *feature, int lookup, Size cell_at);
static void slide_lag(Sliding *s, const RaFeature *feature, int lookup, Size cell_at);

/* Return a reader's cell */
static inline RaCell *
cell_of(const Sliding *s, const Reader *reader, Size cell_at)
{
	return (RaCell *) ((char *) ra_cells_at(s->window, reader->visit) + cell_at);
}

/* Return a measure of a visit */
static inline const RaValue *
value_at(const Sliding *s, uint32 visit, int m)
{
	return &ra_visit_at(s->window, visit)->measures[m];
}

/* Does the reader's own row count for the feature, whose measure has been loaded? */
static inline bool
counts_itself(const Sliding *s, const Reader *reader, const RaFeature *feature)
{
	return reader->own && feature->include_current && s->counts[reader->visit];
}

/* Return the size of a hash table for n values */
static inline uint32
table_size(uint32 n)
{
	return pg_nextpower2_32(2 * n);
}

Size
ra_sliding_size(uint32 n)
{
	return n * (sizeof(Reader) + 2 * sizeof(int64) + 2 * sizeof(uint32) + 2) +
		table_size(n) * sizeof(uint32);
}

void
ra_slide(const RaWindowJob *job, const RaWindowVisits *all, void *memory)
{
	const RaFeatureSet *fs = job->fs;
	RaWindowVisits window = *all;
	uint32		n = window.n;
	Sliding		s = {&window, ra_window_entity(fs, window.entity), .readers = memory};

	/* the rows after the period serve only to check the screens */
	while (window.n > 0 && ra_visit_at(&window, window.n - 1)->arrival.time >= job->to)
		window.n--;
	s.times = (int64 *) (s.readers + n);
	s.values = s.times + n;
	s.events = (uint32 *) (s.values + n);
	s.work = s.events + n;
	s.slots = s.work + n;
	s.counts = (bool *) (s.slots + table_size(n));
	s.dscales = (uint8 *) (s.counts + n);
	if (window.cells_size == sizeof(RaCells) || !find_readers(&s))
		return;
	for (const Reader *reader = s.readers; reader < s.readers + s.nreaders; reader++)
	{
		const RaVisit *visit = ra_visit_at(&window, reader->visit);
		RaCells    *cells = ra_cells_at(&window, reader->visit);

		cells->row = visit->row;
		cells->lookup = visit->lookup;
		cells->screened = (visit->flags & RA_VISIT_SCREENED) != 0;
		cells->filled = true;
	}
	for (int l = 0; l < fs->nlookups; l++)
	{
		if (fs->lookups[l].entity == window.entity && !slide_lookup(&s, job, l))
		{
			for (uint32 i = 0; i < window.n; i++)
				ra_cells_at(&window, i)->filled = false;
			return;
		}
	}
}

/* Compute all cells of a lookup.  Returns false if a value is not finite or too large. */
static bool
slide_lookup(Sliding *s, const RaWindowJob *job, int lookup)
{
	for (int i = 0; i < job->fs->lookups[lookup].nfeatures; i++)
	{
		int			f = job->fs->lookups[lookup].features[i];
		Size		cell_at = job->needed.cell_at[f];

		CHECK_FOR_INTERRUPTS();
		if (cell_at != 0 && !slide_feature(s, ra_window_feature(job->fs, f), lookup, cell_at))
			return false;
	}
	return true;
}

/*
 * Fill in s->events, and s->readers with the visits that see a contiguous range of events.  Returns
 * false if there is no such reader, or if a visit corrects a label or has measures that do not fit
 * a window.
 */
static bool
find_readers(Sliding *s)
{
	const RaEntity *entity = s->entity;
	uint32	   *latest = s->work;	/* queue of the window's events; its head arrived last */
	uint32		oldest = 0;
	uint32		nlatest = 0;
	int64		clash = PG_INT64_MIN;	/* time of the last events that are out of order */
	uint32		hi = 0;

	for (uint32 i = 0; i < s->window->n; i++)
	{
		const RaVisit *visit = ra_visit_at(s->window, i);
		int64		time = visit->arrival.time;
		uint64		number = visit->arrival.number;
		int64		expired = ra_needed_from(entity, time);

		if ((visit->flags & RA_VISIT_CORRECTS) != 0 || (visit->flags & RA_VISIT_MEASURED) == 0)
			return false;
		if (i == 0 || ra_visit_at(s->window, i - 1)->arrival.time != time)
			clash = Max(clash, find_clash(s, i));
		while (oldest < nlatest && ra_visit_at(s->window, latest[oldest])->arrival.time < expired)
			oldest++;
		while (hi < s->nevents && s->times[hi] <= time - entity->delay)
			hi++;
		if (visit->lookup >= 0 && (clash == PG_INT64_MIN || clash < expired) &&
			(number == 0 || oldest == nlatest ||
			 ra_visit_at(s->window, latest[oldest])->arrival.number <= number))
			s->readers[s->nreaders++] = (Reader) {time, i, 0, hi, visit->lookup,
				(visit->flags & RA_VISIT_OWN) != 0 && entity->delay == 0};

		if ((visit->flags & RA_VISIT_ENTERS) == 0)
			continue;
		s->events[s->nevents] = i;
		s->times[s->nevents++] = time;
		if (!ra_visit_is_certain(visit))
			continue;
		while (nlatest > oldest &&
			   ra_visit_at(s->window, latest[nlatest - 1])->arrival.number <= number)
			nlatest--;
		latest[nlatest++] = i;
	}
	return s->nreaders > 0;
}

/*
 * Check the events that have the same time as visit "first".  Returns that time if a live window
 * would reorder some of them, or replace one with another of the same key.  Otherwise returns
 * PG_INT64_MIN.
 */
static int64
find_clash(Sliding *s, uint32 first)
{
	const RaWindowSpec *spec = &s->entity->spec;
	int			order = spec->nmeasures - 1;
	int64		time = ra_visit_at(s->window, first)->arrival.time;
	const RaValue *before = NULL;
	uint32		end = first + 1;
	uint32		size;

	while (end < s->window->n && ra_visit_at(s->window, end)->arrival.time == time)
		end++;
	if (end == first + 1)
		return PG_INT64_MIN;
	size = table_size(end - first);
	memset(s->slots, 0, size * sizeof(uint32));
	for (uint32 i = first; i < end; i++)
	{
		const RaVisit *visit = ra_visit_at(s->window, i);

		if ((visit->flags & RA_VISIT_ENTERS) == 0)
			continue;
		if (number_hash(s, i, visit->key, (uint64 *) s->values, size - 1) != i ||
			(spec->ordered && before != NULL && (visit->flags & RA_VISIT_MEASURED) != 0 &&
			 ra_window_compare_order(spec->measures[order].kind, before,
									 &visit->measures[order]) > 0))
			return time;
		before = (visit->flags & RA_VISIT_MEASURED) != 0 ? &visit->measures[order] : NULL;
	}
	return PG_INT64_MIN;
}

/*
 * Look up a hash in the hash table s->slots, and return the index of the first visit that had it.
 * If the hash is new, enter and return "visit".  The array "hashes" stores each visit's hash.
 */
static uint32
number_hash(Sliding *s, uint32 visit, uint64 hash, uint64 *hashes, uint32 mask)
{
	uint32		slot = (uint32) hash & mask;

	while (s->slots[slot] != 0 && hashes[s->slots[slot] - 1] != hash)
		slot = (slot + 1) & mask;
	if (s->slots[slot] == 0)
		s->slots[slot] = visit + 1;
	hashes[visit] = hash;
	return s->slots[slot] - 1;
}

/* Compute the cells of one feature.  Returns false if a value is not finite or too large. */
static bool
slide_feature(Sliding *s, const RaFeature *feature, int lookup, Size cell_at)
{
	const RaAggregateKind *kind = &ra_aggregates[feature->function];

	find_ranges(s, feature);
	if (kind->look == RA_READ_LAST)
		slide_lag(s, feature, lookup, cell_at);
	else if (kind->look != RA_READ_SUMMARY)
	{
		load_hashes(s, feature->measure);
		slide_distinct(s, feature, lookup, cell_at);
	}
	else if (kind->want == RA_WANT_COUNT)
	{
		for (uint32 i = 0; i < s->window->n; i++)
			s->counts[i] = value_at(s, i, feature->measure)->state != RA_VALUE_NONE;
		slide_sums(s, feature, lookup, cell_at);
	}
	else if (!load_numbers(s, feature->measure, (kind->want & RA_WANT_SUM) != 0))
		return false;
	else if ((kind->want & RA_WANT_SUM) != 0)
		slide_sums(s, feature, lookup, cell_at);
	else
		slide_extremum(s, feature, lookup, cell_at);
	return true;
}

/*
 * Set each reader's "lo" to the first event in the feature's window.  "lo" can decrease from one
 * reader to the next, because months differ in length.
 */
static void
find_ranges(Sliding *s, const RaFeature *feature)
{
	bool		fixed = feature->zone == NULL && feature->span_months == 0;
	uint32		lo = 0;
	uint32		restart = 0;	/* index after the last event that matches "since" */
	uint32		seen = 0;		/* number of events checked for "since" */

	for (Reader *reader = s->readers; reader < s->readers + s->nreaders; reader++)
	{
		int64		end = reader->time - s->entity->delay;
		int64		lower = fixed && end >= PG_INT64_MIN + feature->span ? end - feature->span :
			ra_feature_lower(feature, NULL, feature->zone != NULL ? reader->time : end);

		while (lo < reader->hi && s->times[lo] <= lower)
			lo++;
		while (lo > 0 && s->times[lo - 1] > lower)
			lo--;
		for (; feature->since >= 0 && seen < reader->hi; seen++)
		{
			if (value_at(s, s->events[seen], feature->since)->state != RA_VALUE_NONE)
				restart = seen + 1;
		}
		reader->lo = Max(lo, restart);
	}
}

/*
 * Load measure m into s->values, as integers with a common decimal scale.  Returns false if a value
 * is not finite or overflows, or if "summed" is true and their sum could overflow.
 */
static bool
load_numbers(Sliding *s, int m, bool summed)
{
	int			dscale = -1;
	int64		total = 0;

	s->scale = 0;
	s->dscales_differ = false;
	for (uint32 i = 0; i < s->window->n; i++)
	{
		const RaValue *value = value_at(s, i, m);

		s->counts[i] = value->state != RA_VALUE_NONE;
		s->dscales[i] = value->dscale;
		if (!s->counts[i])
			continue;
		if (value->state != RA_VALUE_FINITE)
			return false;
		s->scale = Max(s->scale, value->scale);
		s->dscales_differ |= dscale >= 0 && dscale != value->dscale;
		dscale = value->dscale;
	}
	for (uint32 i = 0; i < s->window->n; i++)
	{
		const RaValue *value = value_at(s, i, m);
		int64		number = s->counts[i] ? value->v.i : 0;

		for (int scale = (int) value->scale; scale < s->scale && number != 0; scale++)
		{
			if (pg_mul_s64_overflow(number, 10, &number))
				return false;
		}
		if (summed && (number <= -MOST_SUM || number >= MOST_SUM ||
					   (total += number < 0 ? -number : number) >= MOST_SUM))
			return false;
		s->values[i] = number;
	}
	return true;
}

/*
 * Load a hashed measure into s->values.  Each hash is replaced with the index of the first visit
 * that has it, so that it can be used as an array index.
 */
static void
load_hashes(Sliding *s, int m)
{
	uint32		n = s->window->n;
	uint32		size = table_size(n);

	memset(s->slots, 0, size * sizeof(uint32));
	for (uint32 i = 0; i < n; i++)
	{
		const RaValue *value = value_at(s, i, m);

		s->counts[i] = value->state != RA_VALUE_NONE;
		s->work[i] = s->counts[i] || value->known ?
			number_hash(s, i, value->v.h, (uint64 *) s->values, size - 1) : 0;
	}
	for (uint32 i = 0; i < n; i++)
		s->values[i] = s->work[i];
}

/* The running totals of slide_sums() */
typedef struct Totals
{
	int			want;
	int64		n;
	int64		sum;
	ra_uint128	squares;
	int			dscale;			/* upper bound on the number of decimals of the values */
	uint32	   *by_dscale;		/* number of values with each dscale; NULL if all have the same dscale */
} Totals;

/* Add a visit's value to the totals if "sign" is 1, or take it away if that is -1 */
static inline void
add_value(const Sliding *s, Totals *totals, uint32 visit, int sign)
{
	totals->n += s->counts[visit] ? sign : 0;
	if (totals->want == RA_WANT_COUNT || !s->counts[visit])
		return;
	totals->sum += sign * s->values[visit];
	if ((totals->want & RA_WANT_SUMSQ) != 0)
		totals->squares += (ra_uint128) ((ra_int128) (sign * s->values[visit]) * s->values[visit]);
	totals->dscale = Max(totals->dscale, s->dscales[visit]);
	if (totals->by_dscale != NULL)
		totals->by_dscale[s->dscales[visit]] += sign;
}

/* Fill in the cells of a count, or of an aggregate that is computed from sums */
static void
slide_sums(Sliding *s, const RaFeature *feature, int lookup, Size cell_at)
{
	uint32		by_dscale[PG_UINT8_MAX + 1];
	Totals		totals = {ra_aggregates[feature->function].want};
	uint32		lo = 0;
	uint32		hi = 0;

	if (totals.want != RA_WANT_COUNT && s->dscales_differ)
		totals.by_dscale = memset(by_dscale, 0, sizeof(by_dscale));
	for (const Reader *reader = s->readers; reader < s->readers + s->nreaders; reader++)
	{
		RaCell	   *cell = cell_of(s, reader, cell_at);
		bool		itself = counts_itself(s, reader, feature);

		if (reader->lookup != lookup)
			continue;
		while (hi < reader->hi)
			add_value(s, &totals, s->events[hi++], 1);
		while (lo < reader->lo)
			add_value(s, &totals, s->events[lo++], -1);
		while (lo > reader->lo)
			add_value(s, &totals, s->events[--lo], 1);
		if (totals.want == RA_WANT_COUNT)
		{
			cell->n = 1;
			cell->value = totals.n + itself;
			continue;
		}
		if (itself)
			add_value(s, &totals, reader->visit, 1);
		while (totals.by_dscale != NULL && totals.dscale > 0 && by_dscale[totals.dscale] == 0)
			totals.dscale--;
		cell->n = (uint32) totals.n;
		cell->value = totals.sum;
		cell->scale = (int8) s->scale;
		cell->dscale = (uint8) totals.dscale;
		if ((totals.want & RA_WANT_SUMSQ) != 0)
			cell->squares[0] = totals.squares;
		if (itself)
			add_value(s, &totals, reader->visit, -1);
	}
}

/*
 * Does visit a replace the earlier visit b as the extremum?  On a tie it does, so that the result has the later value's
 * display scale.
 */
static inline bool
supersedes(const Sliding *s, const RaFeature *feature, uint32 a, uint32 b)
{
	return feature->function == RA_AGG_MAX ? s->values[a] >= s->values[b] :
		s->values[a] <= s->values[b];
}

/* Fill in the cells of min or max */
static void
slide_extremum(Sliding *s, const RaFeature *feature, int lookup, Size cell_at)
{
	uint32	   *queue = s->work;	/* the events that no later one supersedes */
	uint32		head = 0;
	uint32		tail = 0;
	uint32		lo = 0;
	uint32		hi = 0;

	for (const Reader *reader = s->readers; reader < s->readers + s->nreaders; reader++)
	{
		RaCell	   *cell = cell_of(s, reader, cell_at);
		int64		best = -1;

		if (reader->lookup != lookup)
			continue;
		if (reader->lo < lo)
		{
			head = tail = 0;
			hi = reader->lo;
		}
		for (lo = reader->lo; hi < reader->hi; hi++)
		{
			if (!s->counts[s->events[hi]])
				continue;
			while (tail > head && supersedes(s, feature, s->events[hi], s->events[queue[tail - 1]]))
				tail--;
			queue[tail++] = hi;
		}
		while (head < tail && queue[head] < lo)
			head++;
		if (head < tail)
			best = s->events[queue[head]];
		if (counts_itself(s, reader, feature) &&
			(best < 0 || supersedes(s, feature, reader->visit, (uint32) best)))
			best = reader->visit;
		if (best < 0)
			continue;
		cell->n = 1;
		cell->value = s->values[best];
		cell->scale = (int8) s->scale;
		cell->dscale = s->dscales[best];
	}
}

/* Add an event (sign 1) or remove it (sign -1).  Returns the change in the distinct count. */
static inline int
count_value(const Sliding *s, uint32 event, int sign)
{
	uint32		visit = s->events[event];
	uint32	   *held = &s->work[s->values[visit]];

	if (!s->counts[visit])
		return 0;
	*held += sign;
	return *held == (sign > 0 ? 1 : 0) ? sign : 0;
}

/* Fill in the cells of count(DISTINCT), is_new or count_same */
static void
slide_distinct(Sliding *s, const RaFeature *feature, int lookup, Size cell_at)
{
	int64		distinct = 0;
	uint32		lo = 0;
	uint32		hi = 0;

	memset(s->work, 0, s->window->n * sizeof(uint32));
	for (const Reader *reader = s->readers; reader < s->readers + s->nreaders; reader++)
	{
		RaCell	   *cell = cell_of(s, reader, cell_at);
		bool		itself = counts_itself(s, reader, feature);
		bool		known = value_at(s, reader->visit, feature->measure)->known;
		uint32		same;

		if (reader->lookup != lookup)
			continue;
		while (hi < reader->hi)
			distinct += count_value(s, hi++, 1);
		while (lo < reader->lo)
			distinct += count_value(s, lo++, -1);
		while (lo > reader->lo)
			distinct += count_value(s, --lo, 1);
		same = known || s->counts[reader->visit] ? s->work[s->values[reader->visit]] : 0;
		cell->n = known || feature->function != RA_AGG_IS_NEW;
		cell->value = feature->function == RA_AGG_COUNT_DISTINCT ?
			distinct + (itself && same == 0) :
			feature->function == RA_AGG_IS_NEW ? same == 0 : same + itself;
	}
}

/* Fill in the cells of lag */
static void
slide_lag(Sliding *s, const RaFeature *feature, int lookup, Size cell_at)
{
	uint32		end = 0;		/* index after the last event that passes the filter */
	uint32		hi = 0;

	for (const Reader *reader = s->readers; reader < s->readers + s->nreaders; reader++)
	{
		RaCell	   *cell = cell_of(s, reader, cell_at);
		const RaValue *value;

		for (; hi < reader->hi; hi++)
		{
			if (value_at(s, s->events[hi], feature->which)->state != RA_VALUE_NONE)
				end = hi + 1;
		}
		if (reader->lookup != lookup || end <= reader->lo)
			continue;
		value = value_at(s, s->events[end - 1], feature->measure);
		if (value->state == RA_VALUE_NONE)
			continue;
		if (feature->result_typbyval)
		{
			cell->n = 1;
			cell->value = value->v.i;
		}
		else if (value->len <= RA_CELL_BYTES)
		{
			cell->n = value->len;
			memcpy((char *) cell + offsetof(RaCell, value), value->v.p, value->len);
		}
		else
			ra_cells_at(s->window, reader->visit)->filled = false;
	}
}
