/*
 * by_row.c
 *	  Computes features one visit (see visit.h) at a time, with the worker's code for windows.
 *
 * This slower path handles the features that sliding.c does not support, and the visits that it has
 * skipped.  Events are added to a window only when a visit needs them.  A row that arrived late
 * therefore costs at most one window's worth of events, however long the entity's history is.
 *
 * Visits that do not fit in memory are sorted by window.  The sort key is one integer.  Its high
 * bits are a part of the window's hash, and its low bits the visit's position.  The few windows
 * that share those high bits form a group, and are processed together.
 */
#include "postgres.h"

#include "miscadmin.h"
#include "utils/datum.h"

#include "backtest/replay/memory_limit.h"
#include "backtest/windows/as_of.h"
#include "backtest/windows/by_row.h"
#include "backtest/windows/order_check.h"
#include "backtest/windows/screened.h"
#include "base/compat.h"
#include "features/compute/look.h"
#include "features/update/feed.h"

#define POSITION_BITS 34
#define GROUPS (UINT64CONST(1) << (63 - POSITION_BITS))

/* Progress and memory are checked once for this many visits */
#define CHECK_VISITS 1024

typedef struct Window
{
	struct Window *next;		/* next window in the same group */
	int			entity;
	RaEntityHash hash;
	RaAsOfWindow *as_of;		/* the window's events; NULL if no feature is computed from them */
	RaOrderCheck *order;
} Window;

struct RaByRow
{
	const RaWindowJob *job;
	RaFindings *findings;
	RaSorter   *results;
	RaSorter   *visits;
	uint64		nvisits;		/* number of visits in the sorter "visits" */
	MemoryContext group_cxt;	/* holds the windows */
	Window	   *group;
	const Window *window;		/* the window that is being read */
	RaScreened *screened;		/* state of screened.c; NULL if screens need no check */

	/* for reading a window; the arrays are large enough for the stream and its sources */
	MemoryContext visit_cxt;
	RaRow		row;			/* the visiting row; only its time and key are set */
	RaEntityId *ids;
	RaEntityId *lookups;
	bool	   *only;
	RaWindowAccess look;
	RaFeatureResult **raw;		/* by entity, a buffer for the results of ra_lookup_read() */
	StringInfoData result;
};

static void begin_group(RaByRow *state);
static Window *find_window(RaByRow *state, const RaVisit *visit);
static void check_visit(RaByRow *state, const Window *window, const RaVisit *visit);
static void add_visit(const RaByRow *state, const Window *window, const RaVisit *visit);
static void read_window(RaByRow *state, const Window *window, const RaVisit *visit, bool has_cells);
static void append_feature(RaByRow *state, int f, const RaFeatureResult *results);
static RaWindow *load_window(RaFeatureSet *fs, const RaWindowAccess *look, int lookup,
							 int64 needed);

static const RaWindowMethods methods = {.load = load_window};


RaByRow *
ra_by_row(const RaWindowJob *job, RaFindings *findings, RaSorter *results)
{
	const RaFeatureSet *fs = job->fs;
	RaByRow    *state = palloc(sizeof(RaByRow));
	int			most = fs->nfeatures;	/* also an upper bound for entities and lookups */
	RaFeatureResult *own = ra_feature_results(fs);

	*state = (RaByRow) {job, findings, results, ra_sorter(POSITION_BITS), .row.timed = true};
	state->raw = palloc(fs->nentities * sizeof(RaFeatureResult *));
	for (int e = 0; e < fs->nentities; e++)
	{
		const RaFeatureSet *source = job->needed.entities[e].partitioned ? fs->entities[e].source :
			NULL;

		state->raw[e] = source != NULL ? ra_feature_results(source) : own;
		most = Max(most, source != NULL ? source->nfeatures : 0);
	}
	state->group_cxt = AllocSetContextCreate(CurrentMemoryContext, "risk_alert replayed windows",
											 ALLOCSET_DEFAULT_SIZES);
	state->visit_cxt = AllocSetContextCreate(CurrentMemoryContext, "risk_alert visit",
											 ALLOCSET_DEFAULT_SIZES);
	state->screened = ra_screened_begin(job, findings);
	state->ids = palloc0(most * sizeof(RaEntityId));
	state->lookups = palloc0(most * sizeof(RaEntityId));
	state->only = palloc0(most * sizeof(bool));
	state->look = (RaWindowAccess) {
		.methods = &methods,
		.arg = state,
		.row = &state->row,
		.ids = state->ids,
		.lookups = state->lookups,
		.measures = palloc0(most * sizeof(RaValue *)),
		.only = state->only
	};
	initStringInfo(&state->result);
	return state;
}

/* Raise an error if the windows have outgrown the memory limit */
static inline void
check_memory(RaByRow *state)
{
	ra_check_backtest_memory(GetMemoryChunkContext(state), state->job->fs->name,
							 "It holds all events of one window at a time.");
}

void
ra_by_row_window(RaByRow *state, const RaWindowVisits *visits)
{
	const RaWindowJob *job = state->job;
	const RaNeededEntity *needed = &job->needed.entities[visits->entity];
	const RaEntity *entity = ra_window_entity(job->fs, visits->entity);
	bool		checks = false;
	bool		reads = false;
	uint32		added = 0;
	Window	   *window;

	/* skip the window if no visit needs features or an order check; rows that were never captured need no check */
	for (uint32 i = 0; i < visits->n; i++)
	{
		const RaVisit *visit = ra_visit_at(visits, i);

		checks |= visit->arrival.number != 0 || (visit->flags & RA_VISIT_LOST) != 0;
		reads |= visit->lookup >= 0 && (needed->has_rest || !ra_cells_at(visits, i)->filled);
	}
	if (!checks && !reads)
		return;
	begin_group(state);
	window = find_window(state, ra_visit_at(visits, 0));
	for (uint32 i = 0; i < visits->n; i++)
	{
		const RaVisit *visit = ra_visit_at(visits, i);
		bool		filled = ra_cells_at(visits, i)->filled;

		CHECK_FOR_INTERRUPTS();
		if (checks)
			check_visit(state, window, visit);
		if (visit->lookup < 0 || (filled && !needed->has_rest))
			continue;
		for (int64 from = ra_needed_from(entity, visit->arrival.time); added < i; added++)
		{
			if (ra_visit_at(visits, added)->arrival.time >= from)
				add_visit(state, window, ra_visit_at(visits, added));
		}
		read_window(state, window, visit, filled);
		if ((i + 1) % CHECK_VISITS == 0)
			check_memory(state);
	}
}

void
ra_by_row_put(RaByRow *state, const RaVisit *visit)
{
	RaVisit    *record = ra_visit_flatten(&ra_window_entity(state->job->fs, visit->entity)->spec,
										  visit);

	ra_sorter_put(state->visits,
				  ((visit->hash.h[0] + visit->entity) % GROUPS) << POSITION_BITS | state->nvisits++,
				  record);
	pfree(record);
}

void
ra_by_row_sorted(RaByRow *state)
{
	uint64		key;
	RaVisit    *visit;

	for (uint64 group = GROUPS, i = 1; (visit = ra_sorter_next(state->visits, &key)) != NULL; i++)
	{
		const Window *window;

		if (key >> POSITION_BITS != group)
			begin_group(state);
		group = key >> POSITION_BITS;
		ra_visit_restore(&ra_window_entity(state->job->fs, visit->entity)->spec, visit);
		window = find_window(state, visit);
		check_visit(state, window, visit);
		if (visit->lookup >= 0)
			read_window(state, window, visit, false);
		add_visit(state, window, visit);
		if (i % CHECK_VISITS != 0)
			continue;
		ra_progress_add(state->job->progress, CHECK_VISITS);
		check_memory(state);
	}
	state->nvisits = 0;
	ra_sorter_shrink(state->visits);
}

/* Begin a new group, and free the windows of the previous one */
static void
begin_group(RaByRow *state)
{
	MemoryContextReset(state->group_cxt);
	state->group = NULL;
	if (state->screened != NULL)
		ra_screened_forget(state->screened);
}

/* Find the window of a visit in the current group, or create it */
static Window *
find_window(RaByRow *state, const RaVisit *visit)
{
	const RaWindowJob *job = state->job;
	MemoryContext caller;
	Window	   *window;

	for (window = state->group; window != NULL; window = window->next)
	{
		if (window->entity == visit->entity && ra_same_entity(window->hash, visit->hash))
			return window;
	}
	caller = MemoryContextSwitchTo(state->group_cxt);
	window = palloc(sizeof(Window));
	*window = (Window) {state->group, visit->entity, visit->hash};
	if (job->needed.entities[visit->entity].partitioned)
		window->as_of = ra_as_of_window(job, visit->entity);
	window->order = ra_order_check(&job->fs->entities[visit->entity], job->has_sequence);
	state->group = window;
	MemoryContextSwitchTo(caller);
	return window;
}

/*
 * Check whether it is certain which other rows of the window the visit's row saw when it was scored
 * live.  If not, record a cause for a warning in state->findings.
 */
static void
check_visit(RaByRow *state, const Window *window, const RaVisit *visit)
{
	const RaWindowJob *job = state->job;
	RaFindings *findings = state->findings;
	RaOrderDoubt doubt;

	if (!job->by_arrival || (visit->flags & (RA_VISIT_CORRECTS | RA_VISIT_SCREENED)) != 0 ||
		job->fs->entities[visit->entity].source != NULL)
		return;
	if (state->screened != NULL)
		ra_screened_visit(state->screened, visit);
	if (visit->arrival.time >= job->to || (visit->flags & RA_VISIT_REFUSED) != 0 ||
		(visit->flags & (RA_VISIT_OWN | RA_VISIT_ENTERS)) == RA_VISIT_OWN)
		return;
	doubt = (visit->flags & RA_VISIT_ENTERS) != 0 ? ra_order_check_added(window->order, visit) :
		ra_order_check_read(window->order, visit);
	if (visit->arrival.time < job->from)
		return;
	if (doubt.blame >= 0)
		findings->unordered[doubt.blame] = true;
	if (doubt.overlaps)
		findings->overlapping[doubt.prepared] = Min(findings->overlapping[doubt.prepared],
													visit->row);
}

/* Add a visit's event or label correction to the window, unless the visit only reads */
static void
add_visit(const RaByRow *state, const Window *window, const RaVisit *visit)
{
	if (window->as_of == NULL || visit->arrival.time >= state->job->to)
		return;
	if ((visit->flags & RA_VISIT_ENTERS) != 0)
		(void) ra_as_of_move(window->as_of, &visit->arrival);
	if ((visit->flags & (RA_VISIT_ENTERS | RA_VISIT_CORRECTS)) != 0)
		ra_as_of_add(window->as_of, visit);
}

/* Compute the features that a visit reads, and pass them to the sort */
static void
read_window(RaByRow *state, const Window *window, const RaVisit *visit, bool has_cells)
{
	RaFeatureSet *fs = state->job->fs;
	const RaNeeded *needed = &state->job->needed;
	const RaLookup *lookup = &fs->lookups[visit->lookup];
	const RaEntity *own = &fs->entities[visit->entity];
	RaFeatureSet *set = own->source != NULL ? own->source : fs;
	int			set_lookup = own->source != NULL ? own->source_lookup : visit->lookup;
	int			set_entity = set->lookups[set_lookup].entity;
	RaResult	result = {{0, visit->lookup, false, visit->row},
						  visit->flags & RA_VISIT_SCREENED, false, has_cells};
	StringInfo	record = &state->result;
	List	   *features = NIL;
	MemoryContext caller;
	ListCell   *lc;

	if (window->as_of == NULL)
		return;
	if (!ra_as_of_move(window->as_of, &visit->arrival))
		state->findings->first_seen = true;
	MemoryContextReset(state->visit_cxt);
	caller = MemoryContextSwitchTo(state->visit_cxt);
	memset(state->only, 0, set->nfeatures * sizeof(bool));
	for (int i = 0; i < lookup->nfeatures; i++)
	{
		int			f = lookup->features[i];
		const RaFeature *feature = ra_window_feature(fs, f);

		if (!needed->in_partitions[f] || (has_cells && needed->cell_at[f] != 0))
			continue;
		features = lappend_int(features, f);
		state->only[feature - set->features] = state->only[feature->answer] = true;
	}
	if (features != NIL)
	{
		state->window = window;
		state->row.time = visit->arrival.time;
		state->row.key = visit->key;
		state->ids[set_entity] = (RaEntityId) {visit->flags & RA_VISIT_OWN, visit->hash};
		state->lookups[set_lookup] = (RaEntityId) {true, visit->hash};
		state->look.measures[set_entity] = ra_visit_measures(visit);
		result.known = ra_lookup_read(set, &state->look, set_lookup, state->raw[visit->entity]);

		memcpy(record->data, &result, offsetof(RaResult, values));
		record->len = offsetof(RaResult, values);
		foreach(lc, result.known ? features : NIL)
			append_feature(state, lfirst_int(lc), state->raw[visit->entity]);
		SET_VARSIZE(record->data, record->len);
	}
	MemoryContextSwitchTo(caller);
	if (features != NIL)
		ra_sorter_put(state->results, visit->row, record->data);
}

/* Append the value of a feature to the result, as RaResult describes */
static void
append_feature(RaByRow *state, int f, const RaFeatureResult *results)
{
	const RaFeatureSet *fs = state->job->fs;
	const RaFeature *feature = ra_window_feature(fs, f);
	StringInfo	record = &state->result;
	bool		byval = feature->result_typbyval;
	int			typlen = feature->result_typlen;
	bool		isnull = false;
	Datum		value;
	char	   *end;

	if (feature->last == NULL)
		value = ra_aggregate_value(feature->function, ra_window_measure(fs, f),
								   &results[feature->answer], &isnull);
	else
	{
		const RaFeatureResult *raw = &results[f];
		Size		size = VARHDRSZ + sizeof(uint32) + raw->needed;
		uint32	   *rows = palloc(size);

		SET_VARSIZE(rows, size);
		rows[1] = (uint32) raw->distinct;
		memcpy(rows + 2, raw->bytes, raw->needed);
		value = PointerGetDatum(rows);
		byval = false;
		typlen = -1;
	}
	enlargeStringInfo(record, (int) datumEstimateSpace(value, isnull, byval, typlen));
	end = record->data + record->len;
	datumSerialize(value, isnull, byval, typlen, &end);
	record->len = (int) (end - record->data);
}

/* RaWindowMethods.load callback: return the window that read_window() is reading */
static RaWindow *
load_window(RaFeatureSet *fs, const RaWindowAccess *look, int lookup, int64 needed)
{
	return ra_as_of_load(((RaByRow *) look->arg)->window->as_of, fs, look, lookup, needed);
}
