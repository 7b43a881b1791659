/*
 * exact.c
 *	  Computes features from the table, row by row, when the numbers do not fit a window.
 *
 * Sums use numeric arithmetic, which is slow but has no limit on digits.  The events are those that
 * a window would hold: the table's rows, then the current row and, for a screened row, the
 * uncommitted rows of other transactions.
 */
#include "postgres.h"

#include "executor/executor.h"
#include "miscadmin.h"
#include "utils/memutils.h"

#include "features/equal_times.h"
#include "features/key_order.h"
#include "features/last.h"
#include "features/load/exact.h"
#include "features/load/table_rows.h"
#include "features/overlay/open_rows.h"

typedef struct Exact
{
	RaFeatureSet *fs;
	const RaWindowAccess *look;
	int			lookup;
	RaEntity   *entity;
	const int64 *lower;			/* by feature */
	RaExactState *states;		/* by feature */
	const RaRecent *recent;		/* has the uncommitted rows; or NULL */
	RaEvent    *open;			/* these rows, in the order of a window */
	int			next_open;		/* those before it have been added */
	bool	   *merged;			/* by uncommitted row: added with its committed version */
	List	   *alternatives[RA_MAX_MEASURES];	/* further values of the row being added */
	int64		later;			/* time of the first event after the row's */

	/* for RA_BEFORE_EVENT and RA_BEFORE_EVENT_SWAPPED */
	RaValue    *held;			/* by feature: see add_peer() */
	bool	   *complete;		/* by feature: the event that it is computed for was reached */
} Exact;

static void add_table_rows(Exact *exact, RaTableRows *rows);
static void merge_open(Exact *exact, const RaRow *other, RaValue *values);
static int	compare_events(const void *a, const void *b, void *arg);
static void add_open_before(Exact *exact, const RaEvent *next);
static void take_open(Exact *exact, const RaEvent *event, const RaValue *stored, RaValue *values);
static void add_event(Exact *exact, int64 time, const RaValue *values, bool is_self);
static void add_to_features(Exact *exact, int64 time, const RaValue *values, bool is_self);
static void add_peer(Exact *exact, int f, const RaValue *value);
static void add_value(Exact *exact, int f, const RaValue *value, List *alternatives);

void
ra_exact_features(RaFeatureSet *fs, const RaWindowAccess *look, int lookup_no, const int64 *lower)
{
	const RaLookup *lookup = &fs->lookups[lookup_no];
	const RaRow *row = look->row;
	Exact		exact = {fs, look, lookup_no, &fs->entities[lookup->entity], lower,
		.states = palloc0(fs->nfeatures * sizeof(RaExactState)), .later = PG_INT64_MAX};
	RaRebuild	rebuild = {.lower = PG_INT64_MAX, .values = ra_look_values(fs, look, lookup_no)};
	MemoryContext caller = CurrentMemoryContext;
	RaValue		own[RA_MAX_MEASURES] = {0};
	RaTableRows *rows;

	if (look->order >= RA_BEFORE_EVENT)
	{
		exact.held = palloc0(fs->nfeatures * sizeof(RaValue));
		exact.complete = palloc0(fs->nfeatures * sizeof(bool));
		for (int f = 0; f < fs->nfeatures; f++)
			exact.held[f].state = RA_VALUE_NONE;
	}
	if (look->recent != NULL && look->recent[lookup_no].nopen > 0)
	{
		Size		size = look->recent[lookup_no].nopen * sizeof(RaEvent);

		exact.recent = &look->recent[lookup_no];
		exact.open = memcpy(palloc(size), ra_recent_open(exact.recent), size);
		qsort_arg(exact.open, exact.recent->nopen, sizeof(RaEvent), compare_events, &exact);
		exact.merged = palloc0(exact.recent->nopen * sizeof(bool));
	}
	for (int i = 0; i < lookup->nfeatures; i++)
	{
		if (ra_look_wants(look, lookup->features[i]))
			rebuild.lower = Min(rebuild.lower, lower[lookup->features[i]]);
	}

	rows = ra_table_rows_open(fs, lookup->entity, 1, &rebuild, ra_look_upper(look, exact.entity),
							  ra_look_snapshot(look));
	ra_row_store(fs, row);
	if (!look->foreign)
		(void) ra_measure_row(fs, exact.entity, own);
	for (int i = 0; i < lookup->nfeatures; i++)
	{
		int			f = lookup->features[i];

		exact.states[f].cxt = caller;
		exact.states[f].fraction = fs->features[f].fraction;
		exact.states[f].same = own[fs->features[f].measure];
	}
	add_table_rows(&exact, rows);
	add_open_before(&exact, NULL);
	if (ra_look_is_own(fs, look, lookup_no))
		add_event(&exact, row->time, own, true);
	ra_table_rows_close(rows);

	ra_row_store(fs, row);
	if (look->later != NULL)
		look->later->next[lookup_no] = exact.later;
	for (int i = 0; i < lookup->nfeatures; i++)
	{
		int			f = lookup->features[i];
		const RaFeature *feature = &fs->features[f];

		if (!ra_look_wants(look, f))
			continue;
		if (feature->last != NULL)
			ra_last_from_rows(fs, look, f, exact.states[f].values, exact.states[f].n);
		else
			fs->values->tts_values[f] = ra_exact_value(feature->function,
													   &exact.entity->measures[feature->measure],
													   &exact.states[f],
													   &fs->values->tts_isnull[f]);
	}
}

/* Add the table's rows, up to the first one that is later than the current row */
static void
add_table_rows(Exact *exact, RaTableRows *rows)
{
	const RaWindowAccess *look = exact->look;
	MemoryContext caller = CurrentMemoryContext;
	MemoryContext row_cxt = AllocSetContextCreate(caller, "risk_alert row", ALLOCSET_DEFAULT_SIZES);

	while (exact->later == PG_INT64_MAX)
	{
		RaValue		values[RA_MAX_MEASURES];
		const RaRow *other;
		int			k;

		CHECK_FOR_INTERRUPTS();
		MemoryContextReset(row_cxt);
		MemoryContextSwitchTo(row_cxt);
		other = ra_table_rows_next(rows, &k);
		if (other == NULL)
			break;

		/* the current row counts with the values passed in, not with those in the table */
		if (!other->timed ||
			(ra_is_version_of(look->row, other) &&
			 ra_look_is_own(exact->fs, look, exact->lookup)) ||
			(other = ra_look_visible(look, rows, other)) == NULL)
			continue;
		ra_row_store(exact->fs, other);
		ResetExprContext(exact->fs->econtext);
		(void) ra_measure_row(exact->fs, exact->entity, values);
		MemoryContextSwitchTo(row_cxt);
		add_open_before(exact, &(RaEvent) {other->time, other->key, values});
		merge_open(exact, other, values);
		add_event(exact, other->time, values, false);
	}
	MemoryContextSwitchTo(caller);
}

/* If another transaction is changing the row, replace its values by those that count */
static void
merge_open(Exact *exact, const RaRow *other, RaValue *values)
{
	for (int i = exact->next_open; exact->recent != NULL && i < exact->recent->nopen; i++)
	{
		const RaEvent *event = &exact->open[i];

		if (event->time != other->time)
			break;
		if (event->key != other->key)
			continue;
		take_open(exact, event, values, values);
		exact->merged[i] = true;
	}
}

/* Order events as a window does: by time, and then by key if a feature depends on that */
static int
compare_events(const void *a, const void *b, void *arg)
{
	const RaEvent *x = a;
	const RaEvent *y = b;
	const Exact *exact = arg;
	int			order = exact->entity->spec.nmeasures - 1;

	if (x->time != y->time)
		return x->time < y->time ? -1 : 1;
	if (!exact->entity->spec.ordered)
		return 0;
	return ra_key_order_compare(exact->fs, &x->values[order], &y->values[order]);
}

/* Add the uncommitted rows without a committed version that precede "next"; all if it is NULL */
static void
add_open_before(Exact *exact, const RaEvent *next)
{
	for (; exact->recent != NULL && exact->next_open < exact->recent->nopen; exact->next_open++)
	{
		const RaEvent *event = &exact->open[exact->next_open];
		RaValue		values[RA_MAX_MEASURES];

		if (next != NULL && compare_events(event, next, exact) >= 0)
			break;
		if (exact->merged[exact->next_open] ||
			(event->time == exact->look->row->time && event->key == exact->look->row->key))
			continue;
		take_open(exact, event, NULL, values);
		add_event(exact, event->time, values, false);
	}
}

/* Compute the values and alternatives with which the next add_event() adds an uncommitted row */
static void
take_open(Exact *exact, const RaEvent *event, const RaValue *stored, RaValue *values)
{
	for (int m = 0; m < exact->entity->spec.nmeasures; m++)
		exact->alternatives[m] = ra_open_row_alternatives(exact->entity, exact->recent, event,
														  stored, m);
	ra_open_row_values(exact->entity, exact->recent, event, stored, values);
}

/* Add an event with its alternatives, if any.  Events must come in order of time. */
static void
add_event(Exact *exact, int64 time, const RaValue *values, bool is_self)
{
	add_to_features(exact, time, values, is_self);
	memset(exact->alternatives, 0, exact->entity->spec.nmeasures * sizeof(List *));
}

/* Add an event to the features whose windows contain it */
static void
add_to_features(Exact *exact, int64 time, const RaValue *values, bool is_self)
{
	const RaLookup *lookup = &exact->fs->lookups[exact->lookup];
	bool		is_peer = !is_self && time == exact->look->row->time;

	if (time > exact->look->row->time)
		exact->later = Min(exact->later, time);
	if (time > exact->look->row->time - exact->entity->delay)
		return;
	for (int i = 0; i < lookup->nfeatures; i++)
	{
		int			f = lookup->features[i];
		const RaFeature *feature = &exact->fs->features[f];
		bool		restarts;

		if (!ra_look_wants(exact->look, f) || time <= exact->lower[f])
			continue;
		restarts = !is_self && feature->since >= 0 && ra_value_counts(&values[feature->since]);
		if (restarts && exact->look->later != NULL && is_peer)
			exact->look->later->resets[exact->lookup] |= UINT64CONST(1) << feature->since;
		if (is_peer && exact->look->order >= RA_BEFORE_EVENT)
		{
			if (!exact->complete[f])
				add_peer(exact, f, &values[feature->measure]);
			exact->complete[f] |= restarts;
			continue;
		}
		if (restarts)
		{
			exact->states[f].n = 0;
			continue;
		}
		if (is_self && (!ra_look_counts_row(exact->look, feature) ||
						feature->function == RA_AGG_LAG ||
						feature->function == RA_AGG_IS_NEW))
			continue;

		/* lag is NULL if the latest event that passes the filter has no value */
		if (feature->function == RA_AGG_LAG && ra_value_counts(&values[feature->which]))
			exact->states[f].n = 0;
		add_value(exact, f, &values[feature->measure], exact->alternatives[feature->measure]);
	}
}

/*
 * Add an event of the row's time, when a sum or count is computed for such an event.  If that event
 * does not count itself, each value is held back until the next one shows that it is not the last.
 */
static void
add_peer(Exact *exact, int f, const RaValue *value)
{
	const RaFeature *feature = &exact->fs->features[f];
	List	   *alternatives = exact->alternatives[feature->measure];

	if (ra_look_counts_event(exact->look, feature))
	{
		add_value(exact, f, value, alternatives);
		return;
	}
	add_value(exact, f, &exact->held[f], alternatives);
	exact->held[f] = *value;
	if (ra_value_is_wide(value))
	{
		Size		size = VARSIZE_ANY(value->v.p);

		exact->held[f].v.p = memcpy(MemoryContextAlloc(exact->states[f].cxt, size), value->v.p,
									size);
	}
}

/* Add a value to a feature, and its alternatives if the feature compares values */
static void
add_value(Exact *exact, int f, const RaValue *value, List *alternatives)
{
	const RaFeature *feature = &exact->fs->features[f];
	const RaMeasure *measure = &exact->entity->measures[feature->measure];
	ListCell   *lc;

	if (ra_value_counts(value))
		ra_exact_add(feature->function, measure, &exact->states[f], value);
	if (feature->function != RA_AGG_COUNT_DISTINCT && feature->function != RA_AGG_COUNT_SAME)
		return;
	foreach(lc, alternatives)
		ra_exact_add(feature->function, measure, &exact->states[f], lfirst(lc));
}
