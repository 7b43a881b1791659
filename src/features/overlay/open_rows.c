/*
 * open_rows.c
 *	  How uncommitted rows of other transactions count with concurrency=pending.
 *
 * A limit must hold whether the other transactions commit or roll back.  So a row is scored with
 * the extremes that a sum or count can reach (rules/score/outcomes.c), and a policy says which.
 * For the largest value, an uncommitted refund adds zero, and a row that is being updated counts
 * with the larger of its amounts.  For the smallest value, the opposite holds.  An uncommitted row
 * does not restart a window that has a "since" condition.
 */
#include "postgres.h"

#include "features/effect.h"
#include "features/load/rebuild.h"
#include "features/overlay/open_rows.h"

static void classify_measures(const RaFeatureSet *fs, const RaEntity *entity, RaRecent *recent);
static int	compare_events(const void *a, const void *b);
static void copy_bytes(const RaEntity *entity, RaValue *values);

bool
ra_open_policies_differ(RaOpenPolicy a, RaOpenPolicy b, RaOpenPolicy applicable)
{
	return ((a.lowering ^ b.lowering) & applicable.lowering) != 0 ||
		((a.omitted ^ b.omitted) & applicable.omitted) != 0;
}

void
ra_open_rows_prepare(const RaFeatureSet *fs, const RaEntity *entity, RaOpenPolicy policy,
					 RaRecent *recent)
{
	RaEvent    *events = ra_recent_open(recent);
	int			n = 0;

	recent->has_open = true;
	classify_measures(fs, entity, recent);
	recent->policy.lowering = policy.lowering & recent->applicable.lowering;
	recent->policy.omitted = policy.omitted & recent->applicable.omitted;
	qsort(events, recent->nopen, sizeof(RaEvent), compare_events);
	for (int i = 0; i < recent->nopen; i++)
	{
		bool		again = n > 0 && events[n - 1].time == events[i].time &&
			events[n - 1].key == events[i].key;

		/* any version of a row may be the one that is committed, because of savepoints */
		if (again)
			ra_open_row_values(entity, recent, &events[i], events[n - 1].values,
							   unconstify(RaValue *, events[i].values));
		else
			n++;
		events[n - 1] = events[i];
	}
	recent->n -= recent->nopen - n;
	recent->nopen = n;

	/* the cached window is used only if all are new rows, and takes the events as they are */
	for (int i = 0; i < n && !recent->unknown; i++)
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
		if (ra_is_limit(f) && !entity->spec.measures[f->measure].always)
			recent->applicable.omitted |= RA_MEASURE_BIT(f->measure);
		if (f->function == RA_AGG_LAG)
			lagged |= RA_MEASURE_BIT(f->measure);
		if (f->since >= 0 && !entity->spec.measures[f->since].always)
			recent->restarting |= RA_MEASURE_BIT(f->since);
	}
	recent->restarting &= ~aggregated;

	/* lag would still take the row for the previous one, and find it without a value */
	recent->applicable.omitted &= ~lagged;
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

		if ((recent->applicable.lowering & RA_MEASURE_BIT(m)) != 0)
		{
			int			order = ra_summand_compare(&entity->measures[m], &value, &old);

			if ((recent->policy.lowering & RA_MEASURE_BIT(m)) != 0 ? order > 0 : order < 0)
				value = old;

			/* the row still counts as a row */
			if (counts && !ra_value_counts(&value) && !omitted)
				value = (RaValue) {.state = RA_VALUE_FINITE};
		}
		else if (omitted || (recent->restarting & RA_MEASURE_BIT(m)) != 0)
			value = ra_value_counts(&value) ? old : value;
		else if (counts && !ra_value_counts(&value))
			value = old;
		values[m] = value;
	}
}

RaWindow *
ra_open_rows_add(RaWindow *window, const RaEntity *entity, const RaRecent *recent)
{
	const RaWindowSpec *spec = &entity->spec;

	for (int i = 0; i < recent->nopen && window != NULL; i++)
	{
		const RaEvent *event = &ra_recent_open(recent)[i];
		int64		at = ra_window_find(window, event->time, event->key);
		RaValue		stored[RA_MAX_MEASURES];
		RaValue		values[RA_MAX_MEASURES];

		if (at >= 0)
		{
			(void) ra_window_event(window, spec, (uint32) at, stored);
			copy_bytes(entity, stored);
			ra_window_remove(window, spec, event->time, event->key);
		}
		ra_open_row_values(entity, recent, event, at >= 0 ? stored : NULL, values);
		if (!ra_values_fit(entity, values))
			return NULL;
		window = ra_window_append(window, spec, &(RaEvent) {event->time, event->key, values});
	}
	return window;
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
