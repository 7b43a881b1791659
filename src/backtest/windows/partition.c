/*
 * partition.c
 *	  Computes the features of one partition, window by window.
 *
 * The visits are sorted by window, so only one window is in memory at a time, and stays in the CPU
 * cache.  The results are then sorted back into the order of the rows.  Both sorts spill to disk.
 *
 * The sort key is one integer.  Its high bits are a part of the window's hash, and its
 * low bits the visit's position.  The few windows that share those high bits form a group, and are
 * processed together.
 */
#include "postgres.h"

#include "utils/datum.h"

#include "backtest/memory_limit.h"
#include "backtest/windows/as_of.h"
#include "backtest/windows/order_check.h"
#include "backtest/windows/partition.h"
#include "backtest/windows/screened.h"
#include "backtest/windows/sorter.h"
#include "compat.h"
#include "features/look.h"

#define POSITION_BITS 34
#define GROUPS (UINT64CONST(1) << (63 - POSITION_BITS))

/* Each sort gets a quarter of the memory limit, but more than this gains nothing */
#define MOST_SORT_KB (256 * 1024)

/* Progress and memory are checked once for this many visits */
#define CHECK_VISITS 1024

typedef struct Window
{
	struct Window *next;		/* in its group */
	int			entity;
	RaEntityHash hash;
	RaAsOfWindow *as_of;
	RaOrderCheck *order;
} Window;

struct RaPartitions
{
	const RaWindowJob *job;
	RaFindings *findings;
	MemoryContext cxt;
	RaSorter   *visits;
	RaSorter   *results;
	MemoryContext group_cxt;	/* holds the windows */
	Window	   *group;
	Window	   *window;			/* of the current visit */
	RaScreened *screened;		/* NULL if no screen can cause doubts */

	/* for reading a window */
	MemoryContext visit_cxt;
	RaRow		row;			/* has only the time and the key */
	RaEntityId *ids;
	RaEntityId *lookups;
	RaWindowAccess look;
	RaFeatureResult *raw;
	StringInfoData result;
};

static Window *find_window(RaPartitions *state, const RaVisit *visit);
static void carry_out(RaPartitions *state, const RaVisit *visit);
static void note_doubt(RaFindings *findings, const RaVisit *visit, RaOrderDoubt doubt);
static void read_window(RaPartitions *state, const RaVisit *visit, int lookup);
static void append_feature(RaPartitions *state, int f);
static RaWindow *load_window(RaFeatureSet *fs, const RaWindowAccess *look, int lookup,
							 int64 needed);

static const RaWindowMethods methods = {.load = load_window};


RaPartitions *
ra_partitions_begin(const RaWindowJob *job, RaFindings *findings)
{
	const RaFeatureSet *fs = job->fs;
	MemoryContext cxt = AllocSetContextCreate(CurrentMemoryContext, "risk_alert partitions",
											  ALLOCSET_DEFAULT_SIZES);
	MemoryContext caller = MemoryContextSwitchTo(cxt);
	RaPartitions *state = palloc(sizeof(RaPartitions));

	*state = (RaPartitions) {job, findings, cxt,
		ra_sorter(Min(ra_backtest_memory / 4, MOST_SORT_KB), POSITION_BITS),
	ra_sorter(Min(ra_backtest_memory / 4, MOST_SORT_KB), 0)};
	state->group_cxt = AllocSetContextCreate(CurrentMemoryContext,
												 "risk_alert replayed windows",
												 ALLOCSET_DEFAULT_SIZES);
	state->visit_cxt = AllocSetContextCreate(CurrentMemoryContext, "risk_alert visit",
												 ALLOCSET_DEFAULT_SIZES);
	state->screened = ra_screened_begin(job, state->findings);
	state->row.timed = true;
	state->ids = palloc0(fs->nentities * sizeof(RaEntityId));
	state->lookups = palloc0(fs->nlookups * sizeof(RaEntityId));
	state->look = (RaWindowAccess) {
		.methods = &methods,
		.arg = state,
		.row = &state->row,
		.ids = state->ids,
		.lookups = state->lookups,
		.measures = palloc0(fs->nentities * sizeof(RaValue *)),
		.only = job->needed.in_partitions
	};
	state->raw = ra_feature_results(fs);
	initStringInfo(&state->result);
	MemoryContextSwitchTo(caller);
	return state;
}

void
ra_partitions_end(RaPartitions *state)
{
	MemoryContextDelete(state->cxt);
}

void
ra_partition_compute(RaPartitions *state, RaSpool *visits, RaSpool *results)
{
	const RaWindowJob *job = state->job;
	uint64		n = 0;
	uint64		key;
	void	   *record;

	for (const RaVisit *visit; (visit = ra_spool_next(visits)) != NULL;)
		ra_sorter_put(state->visits,
					  ((visit->hash.h[0] + visit->entity) % GROUPS) << POSITION_BITS | n++, visit);
	ra_spool_end(visits);

	for (uint64 group = GROUPS, i = 1; (record = ra_sorter_next(state->visits, &key)) != NULL; i++)
	{
		RaVisit		visit;

		if (key >> POSITION_BITS != group)
		{
			MemoryContextReset(state->group_cxt);
			state->group = NULL;
			if (state->screened != NULL)
				ra_screened_forget(state->screened);
			group = key >> POSITION_BITS;
		}
		ra_visit_read(record, job->fs, &visit);
		carry_out(state, &visit);
		if (i % CHECK_VISITS != 0)
			continue;
		ra_progress_add(job->progress, CHECK_VISITS);
		ra_check_backtest_memory(state->cxt, job->fs->name,
								 "It holds all events of one window at a time.");
	}

	while ((record = ra_sorter_next(state->results, &key)) != NULL)
		memcpy(VARDATA(ra_spool_append(results, VARSIZE(record))), VARDATA(record),
			   VARSIZE(record) - VARHDRSZ);
}

/* Find the window of a visit in the current group, or create it */
static Window *
find_window(RaPartitions *state, const RaVisit *visit)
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
	window->as_of = ra_as_of_window(job, visit->entity, job->needed.partitioned[visit->entity]);
	window->order = ra_order_check(&job->fs->entities[visit->entity], job->has_sequence);
	state->group = window;
	MemoryContextSwitchTo(caller);
	return window;
}

/* Compute the features that a row reads from a window, add the row, and check its order */
static void
carry_out(RaPartitions *state, const RaVisit *visit)
{
	const RaWindowJob *job = state->job;
	Window	   *window = state->window = find_window(state, visit);
	bool		scored = visit->arrival.time >= job->from;
	RaOrderDoubt doubt;

	if ((visit->flags & RA_VISIT_CORRECTS) != 0)
	{
		ra_as_of_add(window->as_of, visit);
		return;
	}
	if (state->screened != NULL && (visit->flags & RA_VISIT_SCREENED) == 0)
		ra_screened_visit(state->screened, visit);
	if (visit->arrival.time >= job->to)
		return;

	if (!ra_as_of_move(window->as_of, &visit->arrival) && visit->nlookups > 0)
		state->findings->first_seen = true;
	for (int i = 0; i < visit->nlookups; i++)
		read_window(state, visit, visit->lookups[i]);
	if ((visit->flags & RA_VISIT_SCREENED) != 0)
		return;
	if ((visit->flags & RA_VISIT_OWN) != 0)
		ra_as_of_add(window->as_of, visit);

	if (!job->by_arrival || (visit->flags & RA_VISIT_REFUSED) != 0)
		return;
	doubt = (visit->flags & RA_VISIT_OWN) != 0 ? ra_order_check_added(window->order, visit) :
		ra_order_check_read(window->order, visit);
	if (scored)
		note_doubt(state->findings, visit, doubt);
}

/* Add a doubt about the order of a scored row to the findings */
static void
note_doubt(RaFindings *findings, const RaVisit *visit, RaOrderDoubt doubt)
{
	uint64	   *first = &findings->overlapping[doubt.prepared];

	if (doubt.blame >= 0)
		findings->unordered[doubt.blame] = true;
	if (doubt.overlaps)
		*first = Min(*first, visit->row);
}

/* Compute the features of a lookup from the current window, and pass them to the sort */
static void
read_window(RaPartitions *state, const RaVisit *visit, int lookup)
{
	RaFeatureSet *fs = state->job->fs;
	const bool *wanted = state->job->needed.in_partitions;
	StringInfo	record = &state->result;
	RaResult	result = {0, (int16) lookup, visit->flags & RA_VISIT_SCREENED, false, visit->row};
	MemoryContext caller;

	if (!ra_lookup_has_any(fs, lookup, wanted))
		return;
	MemoryContextReset(state->visit_cxt);
	caller = MemoryContextSwitchTo(state->visit_cxt);
	state->row.time = visit->arrival.time;
	state->row.key = visit->key;
	state->ids[visit->entity] = (RaEntityId) {visit->flags & RA_VISIT_OWN, visit->hash};
	state->lookups[lookup] = (RaEntityId) {true, visit->hash};
	state->look.measures[visit->entity] = visit->measures;
	result.known = ra_lookup_read(fs, &state->look, lookup, state->raw);

	memcpy(record->data, &result, sizeof(result));
	record->len = sizeof(result);
	for (int i = 0; result.known && i < fs->lookups[lookup].nfeatures; i++)
	{
		if (wanted[fs->lookups[lookup].features[i]])
			append_feature(state, fs->lookups[lookup].features[i]);
	}
	SET_VARSIZE(record->data, record->len);
	MemoryContextSwitchTo(caller);
	ra_sorter_put(state->results, visit->row, record->data);
}

/* Append the value of a feature to the result, as RaResult describes */
static void
append_feature(RaPartitions *state, int f)
{
	const RaFeatureSet *fs = state->job->fs;
	const RaFeature *feature = &fs->features[f];
	const RaMeasure *measures = fs->entities[fs->lookups[feature->lookup].entity].measures;
	StringInfo	record = &state->result;
	bool		byval = feature->result_typbyval;
	int			typlen = feature->result_typlen;
	bool		isnull = false;
	Datum		value;
	char	   *end;

	if (feature->last == NULL)
		value = ra_aggregate_value(feature->function, &measures[feature->measure],
								   &state->raw[feature->answer], &isnull);
	else
	{
		const RaFeatureResult *raw = &state->raw[f];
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

/* See RaWindowMethods.load */
static RaWindow *
load_window(RaFeatureSet *fs, const RaWindowAccess *look, int lookup, int64 needed)
{
	return ra_as_of_load(((RaPartitions *) look->arg)->window->as_of, fs, look, lookup, needed);
}
