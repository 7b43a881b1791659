/*
 * open_rows.c
 *	  How uncommitted rows of other transactions count with concurrency=pending.
 *
 * A limit must hold whether the other transactions commit or roll back.  So a row is scored with
 * the extremes that a sum or count can reach (rules/newrow/outcomes.c), and a policy says which.
 * For the largest value, an uncommitted refund adds zero, and a row that is being updated counts
 * with the larger of its amounts.  For the smallest value, the opposite holds.  In these extremes,
 * an uncommitted row does not restart a window that has a "since" condition.  Under the policy
 * as_committed, the rows of some transactions count as they are, and the others do not count.
 *
 * For count(DISTINCT x) and count_same(x), a row whose x is being changed counts with all of its
 * values, or with none for the smallest count.  A window holds one value per row, so such features
 * are then computed from the table (features/compute/exact.c).
 */
#include "postgres.h"

#include "port/pg_bitutils.h"

#include "features/cache/invariants.h"
#include "features/define/effect.h"
#include "features/load/rebuild.h"
#include "features/overlay/open_rows.h"

static void classify_measures(const RaFeatureSet *fs, const RaEntity *entity, RaRecent *recent);
static bool may_restart(const RaRecent *recent);
static bool may_displace(const RaFeatureSet *fs, const RaEntity *entity);
static int	compare_events(const void *a, const void *b);
static bool is_disputed(const RaEntity *entity, const RaRecent *recent, const RaValue *a,
						const RaValue *b, int m);
static void keep_version(const RaEntity *entity, RaRecent *recent, const RaEvent *earlier,
						 const RaEvent *later);
static List *add_value(const RaEntity *entity, int m, List *values, const RaValue *value);
static void copy_bytes(const RaEntity *entity, RaValue *values);

bool
ra_open_policies_differ(RaOpenPolicy a, RaOpenPolicy b, RaOpenPolicy applicable)
{
	return a.as_committed != b.as_committed || a.rolled_back != b.rolled_back ||
		((a.lowering ^ b.lowering) & applicable.lowering) != 0 ||
		((a.omitted ^ b.omitted) & applicable.omitted) != 0;
}

void
ra_open_rows_prepare(const RaFeatureSet *fs, const RaEntity *entity, RaOpenPolicy policy,
					 RaRecent *recent)
{
	RaEvent    *events = recent->open;
	int			n = 0;

	recent->has_open = true;
	classify_measures(fs, entity, recent);
	recent->policy.lowering = policy.lowering & recent->applicable.lowering;
	recent->policy.omitted = policy.omitted & recent->applicable.omitted;
	recent->policy.as_committed = policy.as_committed;
	recent->policy.rolled_back = policy.rolled_back;
	recent->may_restart = may_restart(recent) || (recent->nopen > 0 && may_displace(fs, entity));
	qsort(events, recent->nopen, sizeof(RaEvent), compare_events);
	for (int i = 0; i < recent->nopen; i++)
	{
		bool		again = n > 0 && events[n - 1].time == events[i].time &&
			events[n - 1].key == events[i].key;

		/* any version of a row may be the one that is committed, because of savepoints */
		if (again)
		{
			keep_version(entity, recent, &events[n - 1], &events[i]);
			ra_open_row_values(entity, recent, &events[i], events[n - 1].values,
							   unconstify(RaValue *, events[i].values));
		}
		else
			n++;
		events[n - 1] = events[i];
	}
	recent->nopen = n;

	/* if no open event replaces a stored row, compute the final values here; replay.c then uses them unchanged */
	for (int i = 0; i < n && !recent->unknown && !recent->open_stored; i++)
		ra_open_row_values(entity, recent, &events[i], NULL,
						   unconstify(RaValue *, events[i].values));
}

/* Find the measures that are summed or counted, and those that serve only as a "since" condition */
static void
classify_measures(const RaFeatureSet *fs, const RaEntity *entity, RaRecent *recent)
{
	uint64		aggregated = 0;
	uint64		lagged = 0;

	for (const RaFeature *f = fs->features; f < fs->features + fs->nfeatures; f++)
	{
		if (&fs->entities[fs->lookups[f->lookup].entity] != entity)
			continue;
		aggregated |= RA_MEASURE_BIT(f->measure);
		if (f->function == RA_AGG_SUM)
			recent->applicable.lowering |= RA_MEASURE_BIT(f->measure);
		if (f->function == RA_AGG_COUNT_DISTINCT || f->function == RA_AGG_COUNT_SAME ||
			f->function == RA_AGG_IS_NEW)
			recent->compared |= RA_MEASURE_BIT(f->measure);
		if ((ra_is_cumulative(f) || f->function == RA_AGG_IS_NEW) &&
			!entity->spec.measures[f->measure].always)
			recent->applicable.omitted |= RA_MEASURE_BIT(f->measure);
		if (f->function == RA_AGG_LAG)
			lagged |= RA_MEASURE_BIT(f->measure);
		if (f->since >= 0 && !entity->spec.measures[f->since].always)
			recent->since |= RA_MEASURE_BIT(f->since);
	}
	recent->restarting = recent->since & ~aggregated;

	/* never omit a value that lag() reads: lag() would still take that row as the previous one, and find no value */
	recent->applicable.omitted &= ~lagged;
}

/* Does an open row meet a "since" condition, or may it replace a row that does? */
static bool
may_restart(const RaRecent *recent)
{
	for (uint64 rest = recent->since; rest != 0; rest &= rest - 1)
	{
		for (int i = 0; i < recent->nopen; i++)
		{
			if (recent->open_updates ||
				ra_value_counts(&recent->open[i].values[pg_rightmost_one_pos64(rest)]))
				return true;
		}
	}
	return false;
}

/* Can an open row push another out of a limit with "last"?  That acts like a restart. */
static bool
may_displace(const RaFeatureSet *fs, const RaEntity *entity)
{
	for (const RaFeature *f = fs->features; f < fs->features + fs->nfeatures; f++)
	{
		if (f->last != NULL && ra_is_cumulative(f) &&
			&fs->entities[fs->lookups[f->lookup].entity] == entity)
			return true;
	}
	return false;
}

/* Order by time and key; the versions of a row, which were collected latest first, by age */
static int
compare_events(const void *a, const void *b)
{
	const RaEvent *x = a;
	const RaEvent *y = b;

	if (x->time != y->time)
		return x->time < y->time ? -1 : 1;
	if (x->key != y->key)
		return x->key < y->key ? -1 : 1;
	return (x->values < y->values) - (x->values > y->values);
}

/* Do two versions of a row have different values for a measure whose values are compared? */
static bool
is_disputed(const RaEntity *entity, const RaRecent *recent, const RaValue *a, const RaValue *b,
			int m)
{
	return (recent->compared & RA_MEASURE_BIT(m)) != 0 && ra_value_counts(&a[m]) &&
		ra_value_counts(&b[m]) && !ra_values_equal(entity, m, &a[m], &b[m]);
}

/* Remember the earlier version of a row if the later one hides a value that must count */
static void
keep_version(const RaEntity *entity, RaRecent *recent, const RaEvent *earlier, const RaEvent *later)
{
	for (int m = 0; m < entity->spec.nmeasures; m++)
	{
		if (is_disputed(entity, recent, earlier->values, later->values, m))
		{
			recent->versions = lappend(recent->versions,
									   memcpy(palloc(sizeof(RaEvent)), earlier, sizeof(RaEvent)));
			return;
		}
	}
}

void
ra_open_row_values(const RaEntity *entity, const RaRecent *recent, const RaEvent *event,
				   const RaValue *stored, RaValue *values)
{
	for (int m = 0; m < entity->spec.nmeasures; m++)
	{
		RaValue		value = event->values[m];
		RaValue		old = stored != NULL ? stored[m] : (RaValue) {.state = RA_VALUE_NONE};
		bool		counts = ra_value_counts(&value) || ra_value_counts(&old);
		bool		omitted = (recent->policy.omitted & RA_MEASURE_BIT(m)) != 0;

		if (recent->policy.as_committed)
			value = event->values[m];
		else if ((recent->applicable.lowering & RA_MEASURE_BIT(m)) != 0)
		{
			int			order = ra_summand_compare(&entity->measures[m], &value, &old);

			if ((recent->policy.lowering & RA_MEASURE_BIT(m)) != 0 ? order > 0 : order < 0)
				value = old;

			/* for a count, the row must still be counted, so give it the value zero */
			if (counts && !ra_value_counts(&value) && !omitted)
				value = (RaValue) {.state = RA_VALUE_FINITE};
		}
		else if (omitted && stored != NULL && is_disputed(entity, recent, event->values, stored, m))
			value = (RaValue) {.state = RA_VALUE_NONE};
		else if (omitted || (recent->restarting & RA_MEASURE_BIT(m)) != 0)
			value = ra_value_counts(&value) ? old : value;
		else if (counts && !ra_value_counts(&value))
			value = old;
		values[m] = value;
	}
}

List *
ra_open_row_alternatives(const RaEntity *entity, const RaRecent *recent, const RaEvent *event,
						 const RaValue *stored, int m)
{
	List	   *values;
	ListCell   *lc;

	if ((recent->compared & ~recent->policy.omitted & RA_MEASURE_BIT(m)) == 0 ||
		recent->policy.as_committed || !ra_value_counts(&event->values[m]))
		return NIL;
	values = add_value(entity, m, NIL, &event->values[m]);
	if (stored != NULL)
		values = add_value(entity, m, values, &stored[m]);
	foreach(lc, recent->versions)
	{
		const RaEvent *version = lfirst(lc);

		if (version->time == event->time && version->key == event->key)
			values = add_value(entity, m, values, &version->values[m]);
	}
	return list_delete_first(values);
}

/* Append a copy of the value, if it counts and is not in the list yet */
static List *
add_value(const RaEntity *entity, int m, List *values, const RaValue *value)
{
	ListCell   *lc;

	if (!ra_value_counts(value))
		return values;
	foreach(lc, values)
	{
		if (ra_values_equal(entity, m, lfirst(lc), value))
			return values;
	}
	return lappend(values, memcpy(palloc(sizeof(RaValue)), value, sizeof(RaValue)));
}

RaWindow *
ra_open_rows_add(RaWindow *window, const RaEntity *entity, const RaRecent *recent)
{
	const RaWindowSpec *spec = &entity->spec;

	Assert(ra_window_is_private(window));
	Assert(ra_recent_is_ready(recent));
	for (int i = 0; i < recent->nopen && window != NULL; i++)
	{
		const RaEvent *event = &recent->open[i];
		int64		at = ra_window_find(window, event->time, event->key);
		RaValue		stored[RA_MAX_MEASURES];
		RaValue		values[RA_MAX_MEASURES];

		if (at >= 0)
		{
			(void) ra_window_event(window, spec, (uint32) at, stored);
			copy_bytes(entity, stored);
			ra_window_remove(window, spec, event->time, event->key);
		}
		for (int m = 0; m < spec->nmeasures; m++)
		{
			if (ra_open_row_alternatives(entity, recent, event, at >= 0 ? stored : NULL, m) != NIL)
				return NULL;
		}
		ra_open_row_values(entity, recent, event, at >= 0 ? stored : NULL, values);
		if (!ra_values_fit(entity, values))
			return NULL;
		window = ra_window_append(window, spec, &(RaEvent) {event->time, event->key, values});
	}
	return window;
}

RaWindow *
ra_open_rows_add_range(RaWindow *events, const RaEntity *entity, const RaRecent *recent,
					   const RaLack *lack)
{
	RaRecent	among = *recent;

	for (; among.nopen > 0 && among.open->time <= lack->from; among.nopen--)
		among.open++;
	while (among.nopen > 0 && among.open[among.nopen - 1].time > lack->to)
		among.nopen--;
	return ra_open_rows_add(events, entity, &among);
}

/* Make values that point into a window independent of it */
static void
copy_bytes(const RaEntity *entity, RaValue *values)
{
	for (int m = 0; m < entity->spec.nmeasures; m++)
	{
		if (entity->spec.measures[m].kind == RA_MEASURE_BYTES && values[m].state != RA_VALUE_NONE)
			values[m].v.p = memcpy(palloc(values[m].len), values[m].v.p, values[m].len);
	}
}
