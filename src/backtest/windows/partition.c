/*
 * partition.c
 *	  Computes the features of one partition, window by window.
 *
 * The visits are sorted by window, so only one window is in memory at a time, and stays in the CPU
 * cache.  The results are then sorted back into the order of the rows.  Both sorts spill to disk.
 *
 * Sorting by one integer is the fastest.  Its high bits are a part of the window's hash, and its
 * low bits the visit's position.  The few windows that share those high bits form a group, and are
 * processed together.
 */
#include "postgres.h"

#include "catalog/pg_operator.h"
#include "catalog/pg_type.h"
#include "miscadmin.h"
#include "utils/datum.h"
#include "utils/tuplesort.h"

#include "backtest/memory_limit.h"
#include "backtest/order/order_check.h"
#include "backtest/order/screened.h"
#include "backtest/windows/as_of.h"
#include "backtest/windows/partition.h"
#include "features/look.h"

#define POSITION_BITS 34

/* Progress and memory are checked once for this many visits */
#define CHECK_VISITS 1024

/* A sort of spool records by an integer */
typedef struct Sorter
{
	Tuplesortstate *state;
	TupleTableSlot *in;
	TupleTableSlot *out;
} Sorter;

typedef struct Window
{
	struct Window *next;		/* in its group */
	int			entity;
	RaEntityHash hash;
	RaThen	   *then;
	RaOrderCheck *order;
} Window;

typedef struct Partition
{
	const RaWindowJob *job;
	RaFindings *findings;
	Sorter		results;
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
} Partition;

static void begin_partition(Partition *partition);
static Window *find_window(Partition *partition, const RaVisit *visit);
static void carry_out(Partition *partition, const RaVisit *visit);
static void note_doubt(RaFindings *findings, const RaVisit *visit, RaOrderDoubt doubt);
static void read_window(Partition *partition, const RaVisit *visit, int lookup);
static void append_feature(Partition *partition, int f);
static RaWindow *load_window(RaFeatureSet *fs, const RaWindowAccess *look, int lookup,
							 int64 needed);
static Sorter begin_sort(void);
static void sort_record(const Sorter *sorter, uint64 key, const void *record);
static void *next_sorted(const Sorter *sorter, uint64 *key);

static const RaWindowMethods methods = {.load = load_window};


void
ra_partition_compute(const RaWindowJob *job, RaSpool *visits, RaSpool *results,
					 RaFindings *findings)
{
	MemoryContext cxt = AllocSetContextCreate(CurrentMemoryContext, "risk_alert partition",
											  ALLOCSET_DEFAULT_SIZES);
	MemoryContext caller = MemoryContextSwitchTo(cxt);
	Partition	partition = {job, findings, begin_sort()};
	Sorter		by_window = begin_sort();
	uint64		n = 0;
	uint64		key;
	void	   *record;

	for (const RaVisit *visit; (visit = ra_spool_next(visits)) != NULL;)
		sort_record(&by_window, (visit->hash.h[0] + visit->entity) << POSITION_BITS | n++, visit);
	ra_spool_end(visits);
	tuplesort_performsort(by_window.state);

	begin_partition(&partition);
	for (uint64 group = 0, i = 1; (record = next_sorted(&by_window, &key)) != NULL; i++)
	{
		RaVisit		visit;

		if (key >> POSITION_BITS != group)
		{
			MemoryContextReset(partition.group_cxt);
			partition.group = NULL;
			if (partition.screened != NULL)
				ra_screened_forget(partition.screened);
			group = key >> POSITION_BITS;
		}
		ra_visit_read(record, job->fs, &visit);
		carry_out(&partition, &visit);
		if (i % CHECK_VISITS != 0)
			continue;
		ra_progress_add(job->progress, CHECK_VISITS);
		ra_check_backtest_memory(cxt, job->fs->name,
								 "It holds all events of one window at a time.");
	}
	tuplesort_end(by_window.state);

	tuplesort_performsort(partition.results.state);
	while ((record = next_sorted(&partition.results, &key)) != NULL)
		memcpy(VARDATA(ra_spool_append(results, VARSIZE(record))), VARDATA(record),
			   VARSIZE(record) - VARHDRSZ);
	tuplesort_end(partition.results.state);
	MemoryContextSwitchTo(caller);
	MemoryContextDelete(cxt);
}

/* Allocate what it takes to carry out visits */
static void
begin_partition(Partition *partition)
{
	const RaWindowJob *job = partition->job;
	const RaFeatureSet *fs = job->fs;

	partition->group_cxt = AllocSetContextCreate(CurrentMemoryContext,
												 "risk_alert replayed windows",
												 ALLOCSET_DEFAULT_SIZES);
	partition->visit_cxt = AllocSetContextCreate(CurrentMemoryContext, "risk_alert visit",
												 ALLOCSET_DEFAULT_SIZES);
	partition->screened = ra_screened_begin(job, partition->findings);
	partition->row.timed = true;
	partition->ids = palloc0(fs->nentities * sizeof(RaEntityId));
	partition->lookups = palloc0(fs->nlookups * sizeof(RaEntityId));
	partition->look = (RaWindowAccess) {
		.methods = &methods,
		.arg = partition,
		.row = &partition->row,
		.ids = partition->ids,
		.lookups = partition->lookups,
		.measures = palloc0(fs->nentities * sizeof(RaValue *)),
		.only = job->needed.in_partitions
	};
	partition->raw = ra_feature_results(fs);
	initStringInfo(&partition->result);
}

/* Find the window of a visit in the current group, or create it */
static Window *
find_window(Partition *partition, const RaVisit *visit)
{
	const RaWindowJob *job = partition->job;
	MemoryContext caller;
	Window	   *window;

	for (window = partition->group; window != NULL; window = window->next)
	{
		if (window->entity == visit->entity && ra_same_entity(window->hash, visit->hash))
			return window;
	}
	caller = MemoryContextSwitchTo(partition->group_cxt);
	window = palloc(sizeof(Window));
	*window = (Window) {partition->group, visit->entity, visit->hash};
	window->then = ra_then(job, visit->entity, job->needed.partitioned[visit->entity]);
	window->order = ra_order_check(&job->fs->entities[visit->entity], job->has_sequence);
	partition->group = window;
	MemoryContextSwitchTo(caller);
	return window;
}

/* Compute the features that a row reads from a window, add the row, and check its order */
static void
carry_out(Partition *partition, const RaVisit *visit)
{
	const RaWindowJob *job = partition->job;
	Window	   *window = partition->window = find_window(partition, visit);
	bool		scored = visit->arrival.time >= job->from;
	RaOrderDoubt doubt;

	if ((visit->flags & RA_VISIT_CORRECTS) != 0)
	{
		ra_then_add(window->then, visit);
		return;
	}
	if (partition->screened != NULL && (visit->flags & RA_VISIT_SCREENED) == 0)
		ra_screened_visit(partition->screened, visit);
	if (visit->arrival.time >= job->to)
		return;

	if (!ra_then_as_of(window->then, &visit->arrival) && visit->nlookups > 0)
		partition->findings->first_seen = true;
	for (int i = 0; i < visit->nlookups; i++)
		read_window(partition, visit, visit->lookups[i]);
	if ((visit->flags & RA_VISIT_SCREENED) != 0)
		return;
	if ((visit->flags & RA_VISIT_OWN) != 0)
		ra_then_add(window->then, visit);

	if (!job->by_arrival || (visit->flags & RA_VISIT_REFUSED) != 0)
		return;
	doubt = (visit->flags & RA_VISIT_OWN) != 0 ? ra_order_check_added(window->order, visit) :
		ra_order_check_read(window->order, visit);
	if (scored)
		note_doubt(partition->findings, visit, doubt);
}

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
read_window(Partition *partition, const RaVisit *visit, int lookup)
{
	RaFeatureSet *fs = partition->job->fs;
	const bool *wanted = partition->job->needed.in_partitions;
	StringInfo	record = &partition->result;
	RaResult	result = {0, (int16) lookup, visit->flags & RA_VISIT_SCREENED, false, visit->row};
	MemoryContext caller;

	if (!ra_lookup_has_any(fs, lookup, wanted))
		return;
	MemoryContextReset(partition->visit_cxt);
	caller = MemoryContextSwitchTo(partition->visit_cxt);
	partition->row.time = visit->arrival.time;
	partition->row.key = visit->key;
	partition->ids[visit->entity] = (RaEntityId) {visit->flags & RA_VISIT_OWN, visit->hash};
	partition->lookups[lookup] = (RaEntityId) {true, visit->hash};
	partition->look.measures[visit->entity] = visit->measures;
	result.known = ra_lookup_read(fs, &partition->look, lookup, partition->raw);

	memcpy(record->data, &result, sizeof(result));
	record->len = sizeof(result);
	for (int i = 0; result.known && i < fs->lookups[lookup].nfeatures; i++)
	{
		if (wanted[fs->lookups[lookup].features[i]])
			append_feature(partition, fs->lookups[lookup].features[i]);
	}
	SET_VARSIZE(record->data, record->len);
	MemoryContextSwitchTo(caller);
	sort_record(&partition->results, visit->row, record->data);
}

/* Append the value of a feature to the result, as RaResult describes */
static void
append_feature(Partition *partition, int f)
{
	const RaFeatureSet *fs = partition->job->fs;
	const RaFeature *feature = &fs->features[f];
	const RaMeasure *measures = fs->entities[fs->lookups[feature->lookup].entity].measures;
	StringInfo	record = &partition->result;
	bool		byval = feature->result_typbyval;
	int			typlen = feature->result_typlen;
	bool		isnull = false;
	Datum		value;
	char	   *end;

	if (feature->last == NULL)
		value = ra_aggregate_value(feature->function, &measures[feature->measure],
								   &partition->raw[feature->answer], &isnull);
	else
	{
		const RaFeatureResult *raw = &partition->raw[f];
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
	return ra_then_load(((Partition *) look->arg)->window->then, fs, look, lookup, needed);
}


/*
 * Sorting records
 */

/* Begin a sort, which may use a quarter of the memory limit */
static Sorter
begin_sort(void)
{
	TupleDesc	desc = CreateTemplateTupleDesc(2);
	Sorter		sorter;

	/* a record would be misaligned by the short header of a bytea, which oidvector never gets */
	TupleDescInitEntry(desc, 1, "key", INT8OID, -1, 0);
	TupleDescInitEntry(desc, 2, "record", OIDVECTOROID, -1, 0);
	sorter.state = tuplesort_begin_heap(desc, 1, (AttrNumber[]) {1}, (Oid[]) {Int8LessOperator},
										(Oid[]) {InvalidOid}, (bool[]) {false},
										ra_backtest_memory / 4, NULL, TUPLESORT_NONE);
	sorter.in = MakeSingleTupleTableSlot(desc, &TTSOpsVirtual);
	sorter.out = MakeSingleTupleTableSlot(desc, &TTSOpsMinimalTuple);
	return sorter;
}

static void
sort_record(const Sorter *sorter, uint64 key, const void *record)
{
	TupleTableSlot *slot = ExecClearTuple(sorter->in);

	CHECK_FOR_INTERRUPTS();
	slot->tts_values[0] = UInt64GetDatum(key);
	slot->tts_values[1] = PointerGetDatum(record);
	slot->tts_isnull[0] = slot->tts_isnull[1] = false;
	tuplesort_puttupleslot(sorter->state, ExecStoreVirtualTuple(slot));
}

/* Return the next record and its key, or NULL at the end.  It is valid until the next call. */
static void *
next_sorted(const Sorter *sorter, uint64 *key)
{
	CHECK_FOR_INTERRUPTS();
	if (!tuplesort_gettupleslot(sorter->state, true, false, sorter->out, NULL))
		return NULL;
	slot_getallattrs(sorter->out);
	*key = DatumGetUInt64(sorter->out->tts_values[0]);
	return DatumGetPointer(sorter->out->tts_values[1]);
}
