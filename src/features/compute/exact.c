/*
 * exact.c
 *	  Computes features from the table, row by row, when the numbers do not fit a window.
 *
 * Sums use numeric arithmetic, which is slow but has no limit on digits.  The events are those that
 * a window would hold: the table's rows, then the current row and, for a screened row, the
 * uncommitted rows of other transactions.
 *
 * A late row needs its features as of many later times (rules/newrow/later_windows.c).  Then the
 * rows are read once and kept, and sums and counts come from a segment tree over them.
 */
#include "postgres.h"

#include "executor/executor.h"
#include "miscadmin.h"
#include "utils/datum.h"
#include "utils/fmgrprotos.h"
#include "utils/memutils.h"

#include "base/compat.h"
#include "features/compute/equal_times.h"
#include "features/compute/exact.h"
#include "features/compute/last.h"
#include "features/define/key_order.h"
#include "features/load/table_rows.h"
#include "features/overlay/open_rows.h"
#include "features/overlay/xact_cache.h"

/* An event that is kept, with the arguments of add_event() */
typedef struct Kept
{
	int64		time;
	List	  **alternatives;	/* NULL if it has none */
	RaValue		values[FLEXIBLE_ARRAY_MEMBER];
} Kept;

/* What a range of events adds to a sum or count; as in RaExactState */
typedef struct Total
{
	int64		n;
	Datum		sum;
	Datum		sumsq;
	int			restart;		/* index after its last event that restarts the window, or 0 */
} Total;

/* The events of a window after "lower", up to "upper" */
typedef struct RaExactRows
{
	int64		lower;
	int64		upper;
	List	   *events;			/* list of Kept, in order of time */
	Total	  **trees;			/* by feature: a segment tree, in which node i covers nodes 2i and 2i + 1; NULL until
								 * needed */
} RaExactRows;

typedef struct Exact
{
	RaFeatureSet *fs;
	const RaWindowAccess *look;
	int			lookup;
	RaEntity   *entity;
	const int64 *lower;			/* by feature: exclusive lower bound of its window */
	RaExactState *states;		/* by feature */
	const RaRecent *recent;		/* has the uncommitted rows; or NULL */
	RaEvent    *open;			/* these rows, in the order of a window */
	int			next_open;		/* index of the first one that is not added yet */
	bool	   *merged;			/* by uncommitted row: true if it was added with its committed version */
	List	   *alternatives[RA_MAX_MEASURES];	/* further values of the row being added */
	int64		later;			/* time of the first event after the row's */
	RaExactRows *keeping;		/* unless NULL, events are only collected here */
	MemoryContext cxt;			/* the caller's memory context */
	bool	   *totalled;		/* by feature: true if add_total() has added its earlier events; or NULL */

	/* for RA_BEFORE_EVENT and RA_BEFORE_EVENT_SWAPPED */
	RaValue    *held;			/* by feature: see add_peer() */
	bool	   *complete;		/* by feature: true once the event that it is computed for is reached */
} Exact;

static void read_rows(Exact *exact, int64 lower, int64 upper);
static void add_table_rows(Exact *exact, RaTableRows *rows);
static void keep_event(Exact *exact, int64 time, const RaValue *values);
static void add_kept(Exact *exact, int64 lower);
static int	first_after(const RaExactRows *rows, int64 time);
static bool add_total(Exact *exact, RaExactRows *rows, int f, int end);
static Total total_of(const Total *tree, int n, int lo, int hi);
static Total join_totals(Total a, Total b);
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
		.states = palloc0(fs->nfeatures * sizeof(RaExactState)), .later = PG_INT64_MAX,
	.cxt = CurrentMemoryContext};
	int64		least = PG_INT64_MAX;
	RaValue		own[RA_MAX_MEASURES] = {0};

	if (look->order >= RA_BEFORE_EVENT)
	{
		exact.held = palloc0(fs->nfeatures * sizeof(RaValue));
		exact.complete = palloc0(fs->nfeatures * sizeof(bool));
		for (int f = 0; f < fs->nfeatures; f++)
			exact.held[f].state = RA_VALUE_NONE;
	}
	for (int i = 0; i < lookup->nfeatures; i++)
	{
		if (ra_look_wants(look, lookup->features[i]))
			least = Min(least, lower[lookup->features[i]]);
	}

	(void) ra_look_snapshot(look);	/* may begin a trial, which measuring needs */
	ra_row_store(fs, row);
	if (!look->foreign)
		(void) ra_measure_row(fs, exact.entity, own);
	for (int i = 0; i < lookup->nfeatures; i++)
	{
		int			f = lookup->features[i];

		exact.states[f].cxt = exact.cxt;
		exact.states[f].fraction = fs->features[f].fraction;
		exact.states[f].same = own[fs->features[f].measure];
	}
	if (look->later != NULL && look->later->exact != NULL)
		add_kept(&exact, least);
	else
		read_rows(&exact, least, ra_look_upper(look, exact.entity));
	if (ra_look_is_own(fs, look, lookup_no))
		add_event(&exact, row->time, own, true);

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

/* Add the table's rows and the uncommitted ones */
static void
read_rows(Exact *exact, int64 lower, int64 upper)
{
	const RaWindowAccess *look = exact->look;
	RaRebuild	rebuild = {ra_look_values(exact->fs, look, exact->lookup), .lower = lower};
	RaTableRows *rows;

	if (look->recent != NULL && look->recent[exact->lookup].nopen > 0)
	{
		Size		size = look->recent[exact->lookup].nopen * sizeof(RaEvent);

		exact->recent = &look->recent[exact->lookup];
		exact->open = memcpy(palloc(size), exact->recent->open, size);
		qsort_arg(exact->open, exact->recent->nopen, sizeof(RaEvent), compare_events, exact);
		exact->merged = palloc0(exact->recent->nopen * sizeof(bool));
	}
	rows = ra_table_rows_open(exact->fs, exact->fs->lookups[exact->lookup].entity, 1, &rebuild,
							  upper, ra_look_snapshot(look));
	add_table_rows(exact, rows);
	add_open_before(exact, NULL);
	ra_table_rows_close(rows);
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
	if (exact->keeping != NULL)
		keep_event(exact, time, values);
	else
		add_to_features(exact, time, values, is_self);
	memset(exact->alternatives, 0, exact->entity->spec.nmeasures * sizeof(List *));
}

/* Append a copy of an event and its alternatives to exact->keeping */
static void
keep_event(Exact *exact, int64 time, const RaValue *values)
{
	int			n = exact->entity->spec.nmeasures;
	MemoryContext caller = MemoryContextSwitchTo(exact->cxt);
	Kept	   *kept = palloc0(offsetof(Kept, values) + n * sizeof(RaValue));
	ListCell   *lc;

	kept->time = time;
	for (int m = 0; m < n; m++)
	{
		kept->values[m] = values[m];
		if (ra_value_is_wide(&values[m]) ||
			(exact->entity->spec.measures[m].kind == RA_MEASURE_BYTES && values[m].len > 0))
			kept->values[m].v.p = memcpy(palloc(values[m].len), values[m].v.p, values[m].len);
		foreach(lc, exact->alternatives[m])
		{
			if (kept->alternatives == NULL)
				kept->alternatives = (List **) palloc0(n * sizeof(List *));
			kept->alternatives[m] = lappend(kept->alternatives[m],
											memcpy(palloc(sizeof(RaValue)), lfirst(lc),
												   sizeof(RaValue)));
		}
	}
	exact->keeping->events = lappend(exact->keeping->events, kept);
	MemoryContextSwitchTo(caller);
}

/* Add the events like read_rows(), but reuse those that were kept for an earlier time if they cover the range */
static void
add_kept(Exact *exact, int64 lower)
{
	const RaWindowAccess *look = exact->look;
	const RaLookup *lookup = &exact->fs->lookups[exact->lookup];
	RaExactRows *rows = look->later->exact[exact->lookup];
	int			begin;

	if (rows == NULL || rows->lower > lower || rows->upper < look->row->time)
	{
		rows = exact->keeping = palloc0(sizeof(RaExactRows));
		rows->lower = Min(lower, ra_time_before(look->row->time, exact->entity->max_span));
		rows->upper = ra_look_upper(look, exact->entity);
		rows->trees = (Total **) palloc0(exact->fs->nfeatures * sizeof(Total *));
		read_rows(exact, rows->lower, rows->upper);
		look->later->exact[exact->lookup] = rows;
		exact->keeping = NULL;
	}

	/* add events one by one from the row's time on, or from earlier if a feature cannot use a total */
	begin = first_after(rows, ra_time_before(look->row->time, Max(exact->entity->delay, 1)));
	exact->totalled = palloc0(exact->fs->nfeatures * sizeof(bool));
	for (int i = 0, end = begin; i < lookup->nfeatures; i++)
	{
		int			f = lookup->features[i];

		if (ra_look_wants(look, f) && !(exact->totalled[f] = add_total(exact, rows, f, end)))
			begin = Min(begin, first_after(rows, exact->lower[f]));
	}
	for (int i = begin; i < list_length(rows->events) && exact->later == PG_INT64_MAX; i++)
	{
		const Kept *kept = list_nth(rows->events, i);

		if (kept->alternatives != NULL)
			memcpy((void *) exact->alternatives, (void *) kept->alternatives,
				   exact->entity->spec.nmeasures * sizeof(List *));
		add_event(exact, kept->time, kept->values, false);
	}
}

/* Return the index of the first event that is later than the time */
static int
first_after(const RaExactRows *rows, int64 time)
{
	int			lo = 0;
	int			hi = list_length(rows->events);

	while (lo < hi)
	{
		int			middle = lo + (hi - lo) / 2;

		if (((const Kept *) list_nth(rows->events, middle))->time <= time)
			lo = middle + 1;
		else
			hi = middle;
	}
	return lo;
}

/*
 * Add the events of a feature's window before index "end" as one total.  Returns false if its aggregate has no total.
 */
static bool
add_total(Exact *exact, RaExactRows *rows, int f, int end)
{
	const RaFeature *feature = &exact->fs->features[f];
	const RaMeasure *measure = &exact->entity->measures[feature->measure];
	const RaAggregateKind *kind = &ra_aggregates[feature->function];
	int			n = list_length(rows->events);
	Total	   *tree = rows->trees[f];
	Total		total;

	if (kind->look != RA_READ_SUMMARY || (kind->want & (RA_WANT_MIN | RA_WANT_MAX)) != 0 ||
		measure->value_class == RA_CLASS_FLOAT8)
		return false;
	if (tree == NULL)
	{
		tree = palloc_extended(sizeof(Total) * 2 * n, MCXT_ALLOC_HUGE);
		for (int i = 0; i < n; i++)
		{
			const RaValue *values = ((const Kept *) list_nth(rows->events, i))->values;
			RaExactState one = {.cxt = exact->cxt};

			if (ra_value_counts(&values[feature->measure]))
				ra_exact_add(feature->function, measure, &one, &values[feature->measure]);
			tree[n + i] = (Total) {one.n, one.sum, one.sumsq,
			feature->since >= 0 && ra_value_counts(&values[feature->since]) ? i + 1 : 0};
		}
		for (int i = n - 1; i > 0; i--)
			tree[i] = join_totals(tree[(Size) 2 * i], tree[2 * i + 1]);
		rows->trees[f] = tree;
	}
	total = total_of(tree, n, first_after(rows, exact->lower[f]), end);
	if (total.restart > 0)
		total = total_of(tree, n, total.restart, end);

	/* copy the sums, since the state frees them when it adds a value */
	exact->states[f].n = total.n;
	exact->states[f].sum = total.sum != 0 ? datumCopy(total.sum, false, -1) : 0;
	exact->states[f].sumsq = total.sumsq != 0 ? datumCopy(total.sumsq, false, -1) : 0;
	return true;
}

/* Return the total of the events [lo, hi), from a tree over n events */
static Total
total_of(const Total *tree, int n, int lo, int hi)
{
	Total		total = {0};

	for (lo += n, hi += n; lo < hi; lo /= 2, hi /= 2)
	{
		if (lo % 2 == 1)
			total = join_totals(total, tree[lo++]);
		if (hi % 2 == 1)
			total = join_totals(total, tree[--hi]);
	}
	return total;
}

/* Add two totals, in any order */
static Total
join_totals(Total a, Total b)
{
	Total		total = a.n > 0 ? a : b;

	if (a.sum != 0 && b.sum != 0)
		total.sum = DirectFunctionCall2(numeric_add, a.sum, b.sum);
	if (a.sumsq != 0 && b.sumsq != 0)
		total.sumsq = DirectFunctionCall2(numeric_add, a.sumsq, b.sumsq);
	total.n = a.n + b.n;
	total.restart = Max(a.restart, b.restart);
	return total;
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

		if (!ra_look_wants(exact->look, f) || time <= exact->lower[f] ||
			(exact->totalled != NULL && exact->totalled[f] && time < exact->look->row->time))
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
