/*
 * split.c
 *	  The first pass of a backtest: reads the rows, and splits their visits into partitions.
 *
 * To fill the windows, reading starts one longest window before the first scored event.  With a
 * screen, it may also go on after the last one, to find the later events that the screen has seen.
 * Refused rows enter the windows of features that count them, and are not scored.
 *
 * A row's label is not known until the label delay has passed, so the row first visits its windows
 * with the label hidden.  Two more visits then remove that version and add the stored one, and take
 * effect after the label delay.  They are needed only for an entity that reads the label and whose
 * own delay is shorter than the label's.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "executor/executor.h"
#include "miscadmin.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"

#include "backtest/windows/batch.h"
#include "backtest/windows/measures.h"
#include "backtest/windows/screened.h"
#include "backtest/windows/source_rows.h"
#include "backtest/windows/split.h"
#include "capture/xidset.h"
#include "features/compute/last.h"
#include "features/define/computed.h"
#include "features/define/placement.h"
#include "features/eval/trial.h"
#include "features/load/refused_rows.h"
#include "features/overlay/xact_cache.h"

/* Maximum number of rows that are processed in one subtransaction (RaTrial) */
#define PORTION 1000

/* Block size of the spool of rows.  The third pass scores one block per subtransaction. */
#define ROWS_BLOCK ((Size) 128 * 1024)

/* Whether an entity's windows must be corrected when a row's label becomes known */
typedef enum Labelling
{
	UNLABELLED,					/* the windows do not depend on the label's columns */
	LABELLED_IN_TIME,			/* the label is known before any feature reads the event */
	LABELLED_LATE
} Labelling;

/* An entity whose windows are visited */
typedef struct Target
{
	int			index;
	const RaEntity *entity;		/* the tested stream's entity, even if its windows hold a source's
								 * rows */
	const RaNeededEntity *needed;
	int64		from;			/* earliest event time that a needed window can contain */
	List	   *lookups;		/* indexes of the entity's lookups that have needed features */
	Labelling	labelling;
	RaMeasurer *measurer;		/* evaluates the entity's measures; NULL if its windows hold a
								 * source's rows */
	RaVisit    *visit;			/* room for one visit */
} Target;

typedef struct Splitter
{
	RaSplit		split;
	RaWindowJob *job;
	RaFeatureSet *fs;
	RaDoubts   *doubts;
	FileSet    *files;
	MemoryContext cxt;			/* the caller's memory context */
	MemoryContext row_cxt;
	RaBatch    *batch;
	List	   *targets;
	List	   *scans;			/* the scans of the sources' rows */
	int64		spooled_from;	/* event time from which rows are spooled */
	AttrNumber	serial;			/* a key column that may grow with arrival, or 0 */
	RaRefusedReader *reader;	/* reader of refused rows; NULL if no feature counts them */
	const RaRow *refused;		/* next refused row, or NULL */
	const RaRow *stored;		/* the row that is in the feature set's slot, or NULL */
	uint64		number;			/* row number that the next stored or refused row gets */
	uint64		highest;		/* the highest certain arrival number so far */
	Size		floors_room;
} Splitter;

static void begin_job(Splitter *splitter);
static void add_target(Splitter *splitter, int index, RaSieve *sieve);
static bool reads_columns(const RaFeatureSet *fs, const RaColumns *columns, const Bitmapset *read);
static AttrNumber find_serial(const RaFeatureSet *fs);
static void open_rows(Splitter *splitter);
static bool can_narrow(const RaFeatureSet *fs, const RaUnseen *unseen);
static Size split_portion(Splitter *splitter, const RaStoredRow *rows, Size n);
static Size split_rows(Splitter *splitter, const RaStoredRow *rows, Size n);
static void split_row(Splitter *splitter, const RaStoredRow *stored);
static void visit_versions(Splitter *splitter, const Target *target, const RaRow *now,
						   const RaRow *before, const RaRow *screened);
static int64 serial_of(const Splitter *splitter, const RaRow *row);
static void split_refused(Splitter *splitter, int64 until);
static void begin_row(Splitter *splitter, RaVisit *visit);
static void visit_windows(Splitter *splitter, const Target *target, const RaRow *row, bool reads);
static RaEntityId lookup_id(const RaFeatureSet *fs, const RaLookup *lookup, const RaRow *row);
static void write_visit(Splitter *splitter, const Target *target, int lookup, RaEntityHash hash,
						int flags);


RaSplit
ra_split_rows(RaWindowJob *job, RaDoubts *doubts, RaSourceWindows *sources, FileSet *files,
			  double share)
{
	Splitter	splitter = {.job = job, .fs = job->fs, .doubts = doubts, .files = files,
	.cxt = CurrentMemoryContext};
	RaSplit    *split = &splitter.split;
	Size		n;

	splitter.row_cxt = AllocSetContextCreate(splitter.cxt, "risk_alert replayed row",
											 ALLOCSET_DEFAULT_SIZES);
	begin_job(&splitter);
	open_rows(&splitter);
	splitter.scans = ra_source_scans(job, sources);
	splitter.batch = ra_batch(job, files, split->partitions);
	ra_progress_phase(job->progress, RA_PHASE_READING, ra_stored_rows_expected(split->reader),
					  share);
	do
	{
		const RaStoredRow *rows = ra_stored_rows_next(split->reader, &n);

		for (Size i = 0; i < n;)
			i += split_portion(&splitter, rows + i, Min(n - i, PORTION));
	} while (n > 0);

	/* a screen may have seen the refused rows after the last stored one */
	if (job->screens.checked)
		(void) split_portion(&splitter, NULL, 0);
	ra_batch_end(splitter.batch);
	ra_source_scans_close(splitter.scans);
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
	RaSieve    *sieve = ra_sieve(fs, NULL);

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

	splitter->split.varies = palloc0(fs->nentities * sizeof(bool));
	for (int e = 0; e < fs->nentities; e++)
	{
		if (job->needed.entities[e].partitioned || job->needed.entities[e].resident)
			add_target(splitter, e, sieve);
	}
	for (int f = -1; (f = bms_next_member(fs->hops, f)) >= 0;)
	{
		if (job->needed.features[f])
			splitter->spooled_from = PG_INT64_MIN;
	}
	splitter->split.rows = ra_spool_create(splitter->files, "rows", 0, ROWS_BLOCK);
	splitter->split.resident = ra_spool_create(splitter->files, "resident", 0, RA_SPOOL_BLOCK);
}

/* Prepare to visit the windows of an entity */
static void
add_target(Splitter *splitter, int index, RaSieve *sieve)
{
	const RaHistory *history = splitter->doubts->history;
	const Bitmapset *unseen = splitter->doubts->unseen->updated.columns;
	const RaFeatureSet *fs = splitter->fs;
	const RaEntity *entity = &fs->entities[index];
	const RaNeededEntity *needed = &splitter->job->needed.entities[index];
	Target	   *target = palloc(sizeof(Target));
	bool	   *varies = &splitter->split.varies[index];
	bool		label_is_read = false;	/* true if a lookup reads one of the label's columns */

	*target = (Target) {index, entity, needed, history->from,
		.visit = palloc0(ra_visit_size(&ra_window_entity(fs, index)->spec))};
	for (int l = 0; l < fs->nlookups; l++)
	{
		if (fs->lookups[l].entity != index ||
			!ra_lookup_has_any(fs, l, splitter->job->needed.features))
			continue;
		target->lookups = lappend_int(target->lookups, l);
		*varies |= reads_columns(fs, &fs->lookups[l].columns, unseen);
		label_is_read |= reads_columns(fs, &fs->lookups[l].columns, history->late.columns);
	}
	splitter->targets = lappend(splitter->targets, target);
	if (entity->source != NULL)
		return;
	target->from = ra_time_before(history->from, needed->span);
	target->measurer = ra_measurer(sieve, entity, needed->measures);
	*varies |= unseen != NULL && ra_affects_entity(fs, entity, unseen);
	for (int m = 0; m < entity->spec.nmeasures; m++)
		label_is_read |= entity->spec.measures[m].kind == RA_MEASURE_HASH &&
			entity->measures[m].compared;
	if (history->late.columns != NULL && ra_affects_entity(fs, entity, history->late.columns))
		target->labelling = entity->delay >= history->delay && !label_is_read && !*varies ?
			LABELLED_IN_TIME : LABELLED_LATE;
}

/* Can the values in "columns", which identify a window, depend on a column in "read"? */
static bool
reads_columns(const RaFeatureSet *fs, const RaColumns *columns, const Bitmapset *read)
{
	return read != NULL && bms_overlap(ra_columns_read(fs, columns, NULL), read);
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
		if (fs->entities[i].counts != RA_COUNTS_STORED &&
			splitter->job->needed.entities[i].span > 0)
			splitter->reader = ra_refused_rows_all(fs, doubts->first, end);
	}
	if (splitter->reader != NULL)
		splitter->refused = ra_refused_rows_next(splitter->reader, &unused);
	splitter->split.reader = ra_stored_rows_open(fs, doubts->arrivals, doubts->history->columns,
												 doubts->first, end,
												 can_narrow(fs, doubts->unseen) ?
												 doubts->history->few : NIL);
	if (ra_unseen_needs_updates(doubts->unseen))
		ra_stored_rows_find_updates(splitter->split.reader);
}

/* Do the features of a row read only rows of this node that share a stored value with it? */
static bool
can_narrow(const RaFeatureSet *fs, const RaUnseen *unseen)
{
	for (const RaLookup *lookup = fs->lookups; lookup < fs->lookups + fs->nlookups; lookup++)
	{
		const RaEntity *entity = &fs->entities[lookup->entity];

		if (entity->source == NULL &&
			(entity->columns.computed || lookup->columns.computed || entity->hops != NULL ||
			 ra_lookup_has_nested(fs, lookup) ||
			 bms_is_member(entity->columns.attnos[0], unseen->updated.columns) ||
			 bms_is_member(lookup->columns.attnos[0], unseen->updated.columns) ||
			 !OidIsValid(get_array_type(getBaseType(lookup->columns.types[0])))))
			return false;
	}
	return !ra_is_spread(fs);
}

/* Call split_rows() in a subtransaction (RaTrial), and return the number of stored rows done */
static Size
split_portion(Splitter *splitter, const RaStoredRow *rows, Size n)
{
	volatile Size done = 0;
	RaTrial		trial;

	ra_source_scans_fetch(splitter->scans);
	ra_trial_begin(&trial);
	PG_TRY();
	{
		done = split_rows(splitter, rows, n);
	}
	PG_CATCH();
	{
		ra_trial_abandon(&trial);
	}
	PG_END_TRY();
	ra_trial_end(&trial);
	MemoryContextSwitchTo(splitter->cxt);
	splitter->split.nrows += done;
	ra_progress_add(splitter->job->progress, done);
	return done;
}

/*
 * Write the visits of n stored rows, and of the refused rows and source rows that precede them.  If n is 0, write those
 * of all remaining refused rows.  Returns the number of stored rows done, which is less than n if a source must fetch
 * more rows.
 */
static Size
split_rows(Splitter *splitter, const RaStoredRow *rows, Size n)
{
	for (Size i = 0; i < n; i++)
	{
		split_refused(splitter, rows[i].arrival.time);
		if (!ra_source_scans_advance(splitter->scans, rows[i].arrival.time, splitter->number,
									 splitter->batch, &splitter->split.nvisits))
			return i;
		split_row(splitter, &rows[i]);
	}
	if (n == 0)
		split_refused(splitter, PG_INT64_MAX);
	return n;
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
	const RaRow *before = NULL;
	const RaRow *screened = NULL;
	RaRow		now;
	ListCell   *lc;

	begin_row(splitter, &visit);
	now = ra_stored_row(splitter->split.reader, stored);
	visit.key = now.key;
	visit.serial = serial_of(splitter, &now);
	if (ra_doubts_lost_arrival(doubts, &stored->arrival, stored->kind))
		visit.flags |= RA_VISIT_LOST;
	if (doubts->arrivals != NULL &&
		stored->arrival.number < doubts->arrivals->tables[stored->arrival.table].clustered)
		visit.flags |= RA_VISIT_CLUSTERED;
	if (now.time < history->to)
	{
		ra_doubts_row(splitter->doubts, &stored->arrival, stored->kind, splitter->job->needed.span);
		before = ra_hide(&history->late, fs, &now);
	}
	if (now.time < history->to && now.time >= splitter->spooled_from)
	{
		ra_stored_row_save(stored, visit.row, splitter->split.rows);
		splitter->split.nspooled++;
	}
	if (now.time < history->to && now.time >= history->from)
		screened = ra_hide(ra_unseen_by(doubts->unseen, stored->updated), fs,
						   before != NULL ? before : &now);
	foreach(lc, splitter->targets)
	{
		const Target *target = lfirst(lc);

		if (now.time < target->from || (now.time >= history->to && target->measurer == NULL))
			continue;
		*target->visit = visit;
		visit_versions(splitter, target, &now, before, screened);
	}
}

/*
 * Write a row's visits to an entity's windows.  The row has up to three versions: "now" is the
 * stored one, "before" has the label hidden, and "screened" also lacks the columns that were set
 * after it was first scored.  The last two are NULL if there is nothing to hide.
 */
static void
visit_versions(Splitter *splitter, const Target *target, const RaRow *now, const RaRow *before,
			   const RaRow *screened)
{
	const RaWindowJob *job = splitter->job;
	RaVisit    *visit = target->visit;
	bool		scored = now->time >= job->from && now->time < job->to;

	/* if the row's arrival is uncertain, let it see the source's rows by event time alone */
	if (target->measurer == NULL && !ra_visit_is_certain(visit))
		visit->arrival.number = 0;
	if (screened != NULL && splitter->split.varies[target->index])
	{
		visit->flags |= RA_VISIT_SCREENED;
		visit_windows(splitter, target, screened, true);
		visit->flags &= ~RA_VISIT_SCREENED;
	}
	visit_windows(splitter, target,
				  before != NULL && target->labelling != LABELLED_IN_TIME ? before : now, scored);

	/* a label that is known only after the event has left the window changes nothing */
	if (before == NULL || target->labelling != LABELLED_LATE ||
		job->label_delay >= target->needed->span)
		return;
	visit->flags = RA_VISIT_REMOVES;
	visit_windows(splitter, target, before, false);
	visit->flags = RA_VISIT_RESTORES;
	visit_windows(splitter, target, now, false);
}

/*
 * Return the row's RaVisit.serial: the value of the key's integer column or, if there is none, a
 * negative number that falls with each row.
 */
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
		ListCell   *lc;

		if (arrivals != NULL)
			visit.arrival.number = ra_arrival_of_refusal(arrivals, &visit.arrival.place, xmin);
		if (visit.arrival.number != 0 && splitter->job->screens.checked)
			visit.inserter.id =
				ra_arrival_position(arrivals, ra_widen_xid_at(xmin, arrivals->next));
		begin_row(splitter, &visit);
		foreach(lc, splitter->targets)
		{
			const Target *target = lfirst(lc);

			*target->visit = visit;
			if (target->measurer != NULL && row->time >= target->from)
				visit_windows(splitter, target, row, false);
		}
		splitter->refused = ra_refused_rows_next(splitter->reader, &unused);
	}
}

/* Begin a row: switch to an empty memory context, number the row, and update job->floors with its arrival */
static void
begin_row(Splitter *splitter, RaVisit *visit)
{
	RaWindowJob *job = splitter->job;
	uint64		arrival = visit->arrival.number;

	CHECK_FOR_INTERRUPTS();
	MemoryContextReset(splitter->row_cxt);
	MemoryContextSwitchTo(splitter->row_cxt);
	splitter->stored = NULL;
	visit->row = splitter->number++;
	ra_batch_begin_row(splitter->batch, visit->row);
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
 * Write a visit for the entity's window that the row belongs to.  If "reads" is true, also write
 * one for each window that the row looks up.  The caller has filled in the row's fields of
 * target->visit.
 */
static void
visit_windows(Splitter *splitter, const Target *target, const RaRow *row, bool reads)
{
	RaFeatureSet *fs = splitter->fs;
	RaVisit    *visit = target->visit;
	const List *lookups = reads ? target->lookups : NIL;
	int			own_lookup = -1;
	int			flags = 0;
	RaEntityId	own;
	ListCell   *lc;

	if (splitter->stored != row)
	{
		ResetExprContext(fs->econtext);
		ra_row_store(fs, row);
		splitter->stored = row;
	}
	own = ra_own_id(fs, target->entity, row, visit->flags & RA_VISIT_REFUSED);
	if (!own.present && lookups == NIL)
		return;
	if (target->measurer == NULL)
		flags = RA_VISIT_MEASURED;
	else if (row->time < splitter->job->to && (visit->flags & RA_VISIT_REMOVES) == 0)
		flags = ra_measure_needed(fs, target->measurer, visit->measures) ? RA_VISIT_MEASURED : 0;
	else
		memset(visit->measures, 0, target->entity->spec.nmeasures * sizeof(RaValue));

	/* to save a visit, the row's last lookup of its own window also adds the row to it */
	foreach(lc, lookups)
	{
		const RaLookup *lookup = &fs->lookups[lfirst_int(lc)];
		RaEntityId	id = lookup->own ? own : lookup_id(fs, lookup, row);
		bool		is_own = id.present && own.present && ra_same_entity(id.hash, own.hash);

		if (is_own && own_lookup >= 0)
			write_visit(splitter, target, own_lookup, own.hash, flags | RA_VISIT_OWN);
		if (is_own)
			own_lookup = lfirst_int(lc);
		else if (id.present)
			write_visit(splitter, target, lfirst_int(lc), id.hash, flags);
	}
	if ((visit->flags & (RA_VISIT_SCREENED | RA_VISIT_CORRECTS)) == 0)
		flags |= RA_VISIT_ENTERS;
	if (own.present)
		write_visit(splitter, target, own_lookup, own.hash, flags | RA_VISIT_OWN);
}

/* Identify the window that a row reads.  For a source's window, the values are hashed like the source's own rows. */
static RaEntityId
lookup_id(const RaFeatureSet *fs, const RaLookup *lookup, const RaRow *row)
{
	const RaEntity *entity = &fs->entities[lookup->entity];
	const Datum *values;

	if (entity->source == NULL)
		return ra_entity_id(fs, &lookup->columns, row);
	values = ra_lookup_values(fs, &lookup->columns, row);
	return values == NULL ? (RaEntityId) {false} :
		ra_entity_id_of(&entity->source->lookups[entity->source_lookup].columns, values);
}

/* Add a visit to the batch.  If it changes a window of resident.c, also spool it for that file. */
static void
write_visit(Splitter *splitter, const Target *target, int lookup, RaEntityHash hash, int flags)
{
	RaVisit    *visit = target->visit;

	visit->entity = (int16) target->index;
	visit->lookup = (int16) lookup;
	visit->hash = hash;
	visit->flags |= flags;
	ra_batch_add(splitter->batch, visit);
	splitter->split.nvisits++;
	if (target->needed->resident && (visit->flags & (RA_VISIT_ENTERS | RA_VISIT_CORRECTS)) != 0)
		ra_spool_put(splitter->split.resident, ra_visit_flatten(&target->entity->spec, visit));
	visit->flags &= ~flags;
}
