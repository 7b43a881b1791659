/*
 * source_rows.c
 *	  Scans each source (another stream that features read) once, and turns its rows into visits.
 *
 * For features over a source, the source's rows enter the windows and the tested stream's rows read
 * them.  The two kinds of rows are merged in event-time order, with the source's rows first among
 * equal times.  A source row that counts for no feature is left out.
 */
#include "postgres.h"

#include "executor/executor.h"
#include "miscadmin.h"

#include "backtest/order/stored_rows.h"
#include "backtest/replay/sources.h"
#include "backtest/windows/measures.h"
#include "backtest/windows/source_rows.h"
#include "features/overlay/xact_cache.h"

/* An entity of the tested stream whose windows are filled with the source's rows */
typedef struct Target
{
	const RaEntity *entity;		/* the source's entity */
	int64		from;			/* earliest event time that a needed window can contain */
	RaMeasurer *measurer;
	RaVisit    *visit;
} Target;

typedef struct SourceScan
{
	RaFeatureSet *fs;
	RaSourceWindows *sources;
	List	   *targets;
	RaStoredRows *reader;
	const RaStoredRow *rows;	/* the rows that have been fetched */
	Size		n;
	Size		next;
	bool		at_end;
} SourceScan;

static SourceScan *open_scan(const RaWindowJob *job, RaSourceWindows *sources,
							 RaFeatureSet *source);
static int	add_row(const SourceScan *scan, const RaStoredRow *stored, RaBatch *batch);


List *
ra_source_scans(const RaWindowJob *job, RaSourceWindows *sources)
{
	List	   *scans = NIL;
	ListCell   *lc;

	foreach(lc, job->fs->sources)
	{
		SourceScan *scan = open_scan(job, sources, lfirst(lc));

		scans = scan != NULL ? lappend(scans, scan) : scans;
	}
	return scans;
}

/* Begin a scan of a source's rows.  Returns NULL if no partition needs the source. */
static SourceScan *
open_scan(const RaWindowJob *job, RaSourceWindows *sources, RaFeatureSet *source)
{
	RaSieve    *sieve = ra_sieve(source, NULL);
	SourceScan *scan = palloc(sizeof(SourceScan));
	int64		from = PG_INT64_MAX;

	*scan = (SourceScan) {source, sources};
	for (int e = 0; e < job->fs->nentities; e++)
	{
		const RaNeededEntity *needed = &job->needed.entities[e];
		const RaEntity *entity = ra_window_entity(job->fs, e);
		Target	   *target;

		if (job->fs->entities[e].source != source || !needed->partitioned)
			continue;
		target = palloc(sizeof(Target));
		*target = (Target) {entity, ra_time_before(job->from, needed->span),
			ra_measurer(sieve, entity, needed->measures), palloc0(ra_visit_size(&entity->spec))};
		target->visit->entity = (int16) e;
		target->visit->lookup = -1;
		scan->targets = lappend(scan->targets, target);
		from = Min(from, target->from);
	}
	if (scan->targets == NIL)
		return NULL;
	scan->reader = ra_stored_rows_open(source, ra_source_arrivals(sources, source), NULL, from,
									   job->to, NIL);
	return scan;
}

void
ra_source_scans_close(List *scans)
{
	ListCell   *lc;

	foreach(lc, scans)
		ra_stored_rows_close(((SourceScan *) lfirst(lc))->reader);
}

void
ra_source_scans_fetch(List *scans)
{
	ListCell   *lc;

	foreach(lc, scans)
	{
		SourceScan *scan = lfirst(lc);

		if (scan->next < scan->n || scan->at_end)
			continue;
		scan->rows = ra_stored_rows_next(scan->reader, &scan->n);
		scan->next = 0;
		scan->at_end = scan->n == 0;
	}
}

bool
ra_source_scans_advance(List *scans, int64 time, uint64 row, RaBatch *batch, uint64 *nvisits)
{
	ListCell   *lc;

	foreach(lc, scans)
	{
		SourceScan *scan = lfirst(lc);

		for (; scan->next < scan->n && scan->rows[scan->next].arrival.time <= time; scan->next++)
		{
			ra_batch_begin_row(batch, row);
			*nvisits += add_row(scan, &scan->rows[scan->next], batch);
		}
		if (scan->next == scan->n && !scan->at_end)
			return false;
	}
	return true;
}

/* Add the visits of a row, and return their number */
static int
add_row(const SourceScan *scan, const RaStoredRow *stored, RaBatch *batch)
{
	RaFeatureSet *fs = scan->fs;
	MemoryContext caller;
	RaRow		row;
	int			added = 0;
	ListCell   *lc;

	CHECK_FOR_INTERRUPTS();
	ResetExprContext(fs->econtext);
	caller = MemoryContextSwitchTo(fs->econtext->ecxt_per_tuple_memory);
	row = ra_stored_row(scan->reader, stored);
	ra_row_store(fs, &row);
	if (stored->kind >= RA_ARRIVAL_UPDATED)
		ra_sources_note_changed(scan->sources, list_make1_int(fs->stream_id));
	foreach(lc, scan->targets)
	{
		const Target *target = lfirst(lc);
		const RaWindowSpec *spec = &target->entity->spec;
		RaVisit    *visit = target->visit;
		bool		counts = false;
		bool		fits;
		RaEntityId	id;

		if (row.time < target->from)
			continue;
		fits = ra_measure_needed(fs, target->measurer, visit->measures);
		for (int m = 0; m < spec->nmeasures - (spec->ordered ? 1 : 0); m++)
			counts |= ra_value_counts(&visit->measures[m]);
		if (!counts || !(id = ra_entity_id(fs, &target->entity->columns, &row)).present)
			continue;
		visit->hash = id.hash;
		visit->key = row.key;
		visit->arrival.time = row.time;
		visit->arrival.number = ra_arrival_is_certain(stored->kind) ? stored->arrival.number : 0;
		visit->kind = stored->kind;
		visit->flags = RA_VISIT_OWN | RA_VISIT_ENTERS | (fits ? RA_VISIT_MEASURED : 0);
		ra_batch_add(batch, visit);
		added++;
	}
	MemoryContextSwitchTo(caller);
	return added;
}
