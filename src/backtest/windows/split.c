/*
 * split.c
 *	  The first pass of a backtest: reads the rows, and splits their visits into partitions.
 *
 * To fill the windows, reading starts one longest window before the first scored event.  With a
 * screen, it may also go on after the last one, to find the later events that the screen has seen.
 * Refused rows enter the windows of features that count them, and are not scored.
 *
 * A row whose label was not known yet visits its windows without it.  Further visits replace it by
 * the stored row, and take effect when the label delay has passed.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "executor/executor.h"
#include "miscadmin.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"

#include "backtest/windows/partition.h"
#include "backtest/windows/screened.h"
#include "backtest/windows/split.h"
#include "backtest/windows/visit.h"
#include "capture/xidset.h"
#include "features/eval/trial.h"
#include "features/load/refused_rows.h"
#include "features/update/feed.h"

/* Number of rows in one trial */
#define PORTION 1000

/* A block of spooled rows is also what the last pass scores in one trial */
#define ROWS_BLOCK ((Size) 128 * 1024)

typedef struct Splitter
{
	RaSplit		split;
	RaWindowJob *job;
	RaFeatureSet *fs;
	RaDoubts   *doubts;
	const RaHidden *outputs;
	FileSet    *files;
	MemoryContext cxt;			/* of the caller */
	MemoryContext row_cxt;
	ResourceOwner owner;
	int64		span;			/* length of the longest window */
	int64		spooled_from;	/* event time from which rows are spooled */
	AttrNumber	serial;			/* a key column that may grow with arrival, or 0 */
	List	  **lookups;		/* by entity: the indexes of its lookups */
	int16	   *own_lookups;	/* room for those of one visit */
	RaRefusedReader *reader;	/* of refused rows; NULL: no feature counts them */
	const RaRow *refused;		/* next refused row, or NULL */
	uint64		number;			/* of the current stored or refused row */
	uint64		highest;		/* the highest certain arrival number so far */
	Size		floors_room;
} Splitter;

static void begin_job(Splitter *splitter);
static AttrNumber find_serial(const RaFeatureSet *fs);
static void open_rows(Splitter *splitter);
static void split_portion(Splitter *splitter, const RaStoredRow *rows, Size n);
static void split_row(Splitter *splitter, const RaStoredRow *stored);
static int64 serial_of(const Splitter *splitter, const RaRow *row);
static void split_refused(Splitter *splitter, int64 until);
static void begin_row(Splitter *splitter, RaVisit *visit);
static void visit_windows(Splitter *splitter, RaVisit *visit, const RaRow *row, bool reads);
static void write_visit(Splitter *splitter, const RaVisit *visit);


RaSplit
ra_split_rows(RaWindowJob *job, RaDoubts *doubts, const RaHidden *outputs, FileSet *files)
{
	Splitter	splitter = {.job = job, .fs = job->fs, .doubts = doubts, .outputs = outputs,
	.files = files, .cxt = CurrentMemoryContext};
	RaSplit    *split = &splitter.split;
	Size		n;

	splitter.row_cxt = AllocSetContextCreate(splitter.cxt, "risk_alert replayed row",
											 ALLOCSET_DEFAULT_SIZES);
	begin_job(&splitter);
	open_rows(&splitter);
	ra_progress_phase(job->progress, RA_PHASE_READING, ra_stored_rows_expected(split->reader));
	do
	{
		const RaStoredRow *rows = ra_stored_rows_next(split->reader, &n);

		for (Size i = 0; i < n; i += PORTION)
			split_portion(&splitter, rows + i, Min(n - i, PORTION));
	} while (n > 0);

	/* a screen may have seen the refused rows after the last stored one */
	if (job->screens.checked)
		split_portion(&splitter, NULL, 0);
	if (splitter.reader != NULL)
		ra_refused_rows_close(splitter.reader);
	ra_stored_rows_close(split->reader);
	MemoryContextDelete(splitter.row_cxt);

	for (Size i = job->nfloors; i > 1; i--)
		job->floors[i - 2] = Min(job->floors[i - 2], job->floors[i - 1]);
	return *split;
}

/* Fill in the job, and create the spools */
static void
begin_job(Splitter *splitter)
{
	const RaHistory *history = splitter->doubts->history;
	const RaFeatureSet *fs = splitter->fs;
	RaWindowJob *job = splitter->job;

	splitter->serial = find_serial(fs);
	job->from = splitter->spooled_from = history->from;
	job->to = history->to;
	job->label_delay = history->delay;
	job->by_arrival = splitter->doubts->arrivals != NULL;
	job->has_sequence =
		splitter->serial != 0 && ra_column_has_sequence(fs->relid, splitter->serial);
	job->screens = ra_screen_facts(splitter->doubts, splitter->serial);
	splitter->floors_room = 1;
	job->floors = palloc(sizeof(uint64));

	splitter->span = ra_longest_window(fs);
	splitter->lookups = palloc0(fs->nentities * sizeof(List *));
	splitter->own_lookups = palloc(fs->nlookups * sizeof(int16));
	for (int l = 0; l < fs->nlookups; l++)
	{
		int			entity = fs->lookups[l].entity;

		splitter->lookups[entity] = lappend_int(splitter->lookups[entity], l);
		if (fs->entities[entity].hops != NULL && ra_lookup_has_any(fs, l, job->needed.features))
			splitter->spooled_from = PG_INT64_MIN;
	}
	splitter->split.rows = ra_spool_create(splitter->files, "rows", 0, ROWS_BLOCK);
	splitter->split.resident = ra_spool_create(splitter->files, "resident", 0, RA_SPOOL_BLOCK);
	splitter->owner = CurrentResourceOwner;
}

/* Return the key's last integer column, which may come from a sequence, or 0 if it has none */
static AttrNumber
find_serial(const RaFeatureSet *fs)
{
	AttrNumber	serial = 0;

	for (int k = 0; k < fs->key.n; k++)
	{
		Oid			type = getBaseType(fs->key.types[k]);

		if (type == INT4OID || type == INT8OID)
			serial = fs->key.attnos[k];
	}
	return serial;
}

/* Begin reading the stored and the refused rows */
static void
open_rows(Splitter *splitter)
{
	RaFeatureSet *fs = splitter->fs;
	const RaDoubts *doubts = splitter->doubts;
	int64		end = ra_screened_end(splitter->job);
	int			unused;

	for (int i = 0; i < fs->nentities && splitter->reader == NULL; i++)
	{
		if (fs->entities[i].counts != RA_COUNTS_STORED)
			splitter->reader = ra_refused_rows_all(fs, doubts->first, end);
	}
	if (splitter->reader != NULL)
		splitter->refused = ra_refused_rows_next(splitter->reader, &unused);
	splitter->split.reader = ra_stored_rows_open(fs, doubts->arrivals, doubts->history->columns,
												 doubts->first, end);
}

/* Split n stored rows, and the refused ones before them.  If n is 0, take all refused rows. */
static void
split_portion(Splitter *splitter, const RaStoredRow *rows, Size n)
{
	RaTrial		trial;

	ra_trial_begin(&trial);
	PG_TRY();
	{
		for (Size i = 0; i < n; i++)
		{
			split_refused(splitter, rows[i].arrival.time);
			split_row(splitter, &rows[i]);
		}
		if (n == 0)
			split_refused(splitter, PG_INT64_MAX);
	}
	PG_CATCH();
	{
		ra_trial_abandon(&trial);
	}
	PG_END_TRY();
	ra_trial_end(&trial);
	MemoryContextSwitchTo(splitter->cxt);
	splitter->split.nrows += n;
	ra_progress_add(splitter->job->progress, n);
}

/* Write the visits of a stored row, and spool the row if the last pass needs it */
static void
split_row(Splitter *splitter, const RaStoredRow *stored)
{
	const RaFeatureSet *fs = splitter->fs;
	const RaDoubts *doubts = splitter->doubts;
	const RaHistory *history = doubts->history;
	RaVisit		visit = {.arrival = stored->arrival, .kind = stored->kind,
	.inserter = stored->inserter};
	bool		scored = stored->arrival.time >= history->from;
	RaRow		now;
	const RaRow *before;
	const RaRow *screened;

	begin_row(splitter, &visit);
	now = ra_stored_row(splitter->split.reader, stored);
	visit.key = now.key;
	visit.serial = serial_of(splitter, &now);
	if (ra_doubts_lost_arrival(doubts, &stored->arrival, stored->kind))
		visit.flags |= RA_VISIT_LOST;
	if (doubts->arrivals != NULL &&
		stored->arrival.number < doubts->arrivals->tables[stored->arrival.table].clustered)
		visit.flags |= RA_VISIT_CLUSTERED;
	if (now.time >= history->to)
	{
		visit_windows(splitter, &visit, &now, false);
		return;
	}

	ra_doubts_row(splitter->doubts, &stored->arrival, stored->kind, splitter->span);
	if (now.time >= splitter->spooled_from)
	{
		ra_stored_row_save(stored, visit.row, splitter->split.rows);
		splitter->split.nspooled++;
	}
	before = ra_hide(&history->late, fs, &now);
	screened = scored ? ra_hide(splitter->outputs, fs, before != NULL ? before : &now) : NULL;
	if (screened != NULL)
	{
		visit.flags |= RA_VISIT_SCREENED;
		visit_windows(splitter, &visit, screened, true);
		visit.flags &= ~RA_VISIT_SCREENED;
	}
	visit_windows(splitter, &visit, before != NULL ? before : &now, scored);
	if (before != NULL)
	{
		visit.flags = RA_VISIT_REMOVES;
		visit_windows(splitter, &visit, before, false);
		visit.flags = RA_VISIT_RESTORES;
		visit_windows(splitter, &visit, &now, false);
	}
}

/* Return RaVisit.serial */
static int64
serial_of(const Splitter *splitter, const RaRow *row)
{
	const RaFeatureSet *fs = splitter->fs;
	AttrNumber	serial = splitter->serial;
	bool		isnull = true;
	Datum		value = serial != 0 ? ra_row_value(fs, row, serial, &isnull) : (Datum) 0;

	if (isnull)
		return -1 - (int64) splitter->number;
	if (TupleDescAttr(fs->row->tts_tupleDescriptor, serial - 1)->attlen == sizeof(int32))
		return DatumGetInt32(value);
	return DatumGetInt64(value);
}

/* Write the visits of the refused rows up to an event time. */
static void
split_refused(Splitter *splitter, int64 until)
{
	RaArrivals *arrivals = splitter->doubts->arrivals;

	while (splitter->refused != NULL && splitter->refused->time <= until)
	{
		const RaRow *row = splitter->refused;
		RaVisit		visit = {.key = row->key, .arrival.time = row->time,
		.flags = RA_VISIT_REFUSED, .kind = RA_ARRIVAL_ORDERED};
		TransactionId xmin = ra_refused_rows_xmin(splitter->reader, &visit.arrival.place);
		int			unused;

		if (arrivals != NULL)
			visit.arrival.number = ra_arrival_of_refusal(arrivals, &visit.arrival.place, xmin);
		if (visit.arrival.number != 0 && splitter->job->screens.checked)
			visit.inserter.id =
				ra_arrival_position(arrivals, ra_widen_xid_at(xmin, arrivals->next));
		begin_row(splitter, &visit);
		visit_windows(splitter, &visit, row, false);
		splitter->refused = ra_refused_rows_next(splitter->reader, &unused);
	}
}

/* Switch to an empty context, number the visit's row, and take its arrival into the floors */
static void
begin_row(Splitter *splitter, RaVisit *visit)
{
	RaWindowJob *job = splitter->job;
	uint64		arrival = visit->arrival.number;

	CHECK_FOR_INTERRUPTS();
	MemoryContextReset(splitter->row_cxt);
	MemoryContextSwitchTo(splitter->row_cxt);
	visit->row = splitter->number++;
	if (visit->row % RA_FLOOR_ROWS == 0)
	{
		if (job->nfloors == splitter->floors_room)
		{
			splitter->floors_room *= 2;
			job->floors = repalloc(job->floors, splitter->floors_room * sizeof(uint64));
		}
		job->floors[job->nfloors++] = PG_UINT64_MAX;
	}
	if (arrival != 0 && arrival < splitter->highest)
		job->floors[job->nfloors - 1] = Min(job->floors[job->nfloors - 1], arrival);
	else if (ra_visit_is_certain(visit))
		splitter->highest = arrival;
}

/*
 * Write a visit for each window that the row belongs to and, if "reads" is set, for each that it
 * looks up.  *visit describes the row.
 */
static void
visit_windows(Splitter *splitter, RaVisit *visit, const RaRow *row, bool reads)
{
	RaFeatureSet *fs = splitter->fs;
	const RaWindowJob *job = splitter->job;
	uint16		flags = visit->flags;

	ResetExprContext(fs->econtext);
	ra_row_store(fs, row);
	for (int i = 0; i < fs->nentities; i++)
	{
		RaEntity   *entity = &fs->entities[i];
		bool		keeps_events = job->needed.partitioned[i] || job->needed.resident[i];
		const List *lookups = reads ? splitter->lookups[i] : NIL;
		RaValue		measures[RA_MAX_MEASURES];
		int16		nown = 0;
		RaEntityId	own;
		ListCell   *lc;

		if (!ra_entity_has_windows(entity))
			continue;

		/* the row may have been read only for the longer windows of another entity */
		if (row->time < ra_needed_from(entity, job->from))
			continue;

		/* a label that is known only after the event has left the window changes nothing */
		if ((flags & RA_VISIT_CORRECTS) != 0 &&
			(!keeps_events || job->label_delay >= entity->max_span))
			continue;
		own = ra_own_id(fs, entity, row, flags & RA_VISIT_REFUSED);
		if (!own.present && lookups == NIL)
			continue;
		visit->entity = (int16) i;
		visit->measures = keeps_events && row->time < job->to && (flags & RA_VISIT_REMOVES) == 0 &&
			ra_measure_row(fs, entity, measures) ? measures : NULL;
		foreach(lc, lookups)
		{
			int16		l = (int16) lfirst_int(lc);
			const RaLookup *lookup = &fs->lookups[l];
			RaEntityId	id = lookup->own ? own : ra_entity_id(fs, &lookup->columns, row);

			if (id.present && own.present && ra_same_entity(id.hash, own.hash))
				splitter->own_lookups[nown++] = l;
			else if (id.present)
			{
				visit->hash = id.hash;
				visit->lookups = &l;
				visit->nlookups = 1;
				write_visit(splitter, visit);
			}
		}
		if (!own.present)
			continue;
		visit->flags = flags | RA_VISIT_OWN;
		visit->hash = own.hash;
		visit->lookups = splitter->own_lookups;
		visit->nlookups = nown;
		write_visit(splitter, visit);
		visit->flags = flags;
	}
	visit->lookups = NULL;
	visit->measures = NULL;
}

/* Append a visit to its partition and, if it changes a window that the session keeps, there too */
static void
write_visit(Splitter *splitter, const RaVisit *visit)
{
	RaSplit    *split = &splitter->split;
	int			p = ra_partition_of(visit->entity, visit->hash);

	if (split->partitions[p] == NULL)
	{
		MemoryContext caller = MemoryContextSwitchTo(splitter->cxt);
		ResourceOwner trial = CurrentResourceOwner;

		CurrentResourceOwner = splitter->owner;
		split->partitions[p] = ra_spool_create(splitter->files, RA_VISITS_SPOOL, p, RA_SPOOL_BLOCK);
		CurrentResourceOwner = trial;
		MemoryContextSwitchTo(caller);
	}
	ra_visit_write(split->partitions[p], splitter->fs, visit);
	split->nvisits++;
	if (splitter->job->needed.resident[visit->entity] &&
		(visit->flags & (RA_VISIT_OWN | RA_VISIT_SCREENED)) == RA_VISIT_OWN)
		ra_visit_write(split->resident, splitter->fs, visit);
}
