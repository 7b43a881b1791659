/*
 * late_references.c
 *	  Notices when a backtest uses a referenced row that was stored after the event.
 *
 * A referenced row can be stored after its valid_from, for example if today's exchange rate is
 * published in the afternoon.  When they were scored live, the morning's payments saw yesterday's
 * rate.  A backtest reads the table as it is now, so this file compares the transaction that wrote
 * each referenced row with the event's arrival.
 *
 * An event that was updated, or is on one of several nodes, has no known arrival.  It counts as
 * having arrived on time, that is, no earlier than the preceding event whose arrival is known.
 * History from before watch() was never scored.  Like the rows before the period, it matters only through the windows
 * of scored events.
 */
#include "postgres.h"

#include "nodes/value.h"
#include "utils/lsyscache.h"

#include "backtest/warnings/late_references.h"
#include "base/guc.h"
#include "capture/xidset.h"

/*
 * For one reference, the latest arrival of a referenced row that was stored after an event for
 * which it was found.
 */
typedef struct LateRow
{
	Oid			relid;			/* the referenced table; "name" is the reference's name */
	char	   *name;
	bool		reads_xmin;
	uint64		number;			/* arrival number; PG_UINT64_MAX also if xmin could not be read */
} LateRow;

typedef struct RaLateReferences
{
	RaDoubts   *doubts;
	RaArrivals *arrivals;
	struct RaLateReferences *outer; /* state of the backtest whose rule has started this one, or NULL */
	MemoryContextCallback ended;

	/* the current event */
	uint64		seen;			/* arrival number of the last transaction that the event saw */
	int64		time;
	bool		certain;
	bool		live;			/* true if the event is in the period, and was scored live */

	uint64		watched;		/* arrival number of watch() */
	uint64		reached;		/* the last arrival number that is certain; "watched" if there is none */
	uint64		reached_before; /* value of "reached" when the period began */
	uint64		earliest;		/* lowest "seen" of the live events */
	TransactionId xmin;			/* xmin of the referenced row that was found last */
	uint64		number;			/* arrival number of that xmin */
	List	   *found;			/* LateRows */
} RaLateReferences;

static RaLateReferences *current = NULL;

static void end_watching(void *arg);
static void observe_row(const RaReference *reference, const RaReferenceRow *row);
static LateRow *find_late_row(const RaLateReferences *late, const RaReference *reference);


void
ra_late_references_begin(RaDoubts *doubts)
{
	const RaFeatureSet *fs = &doubts->history->rs->fs;
	RaLateReferences *late;
	RaArrivals *arrivals = doubts->arrivals;

	if (ra_backtest_by_time || (fs->nreferences == 0 && fs->sources == NIL))
		return;
	if (arrivals == NULL)
		arrivals = ra_arrivals(fs->stream_id, fs->relid,
							   doubts->start.restored ? PG_UINT64_MAX : doubts->start.xid);
	late = palloc(sizeof(RaLateReferences));
	*late = (RaLateReferences) {
		.doubts = doubts, .arrivals = arrivals, .outer = current, .ended = {end_watching, late},
		.earliest = PG_UINT64_MAX, .number = PG_UINT64_MAX
	};
	if (arrivals->tables[0].watched < arrivals->next)
		late->watched = ra_arrival_number(arrivals, arrivals->tables[0].watched);
	late->reached = late->reached_before = late->watched;
	MemoryContextRegisterResetCallback(CurrentMemoryContext, &late->ended);
	doubts->late_references = current = late;
	ra_reference_observer = observe_row;
}

/* Memory context callback: stop observing lookups when the backtest ends, also after an error */
static void
end_watching(void *arg)
{
	current = ((RaLateReferences *) arg)->outer;
	if (current == NULL)
		ra_reference_observer = NULL;
}

void
ra_late_references_row(RaDoubts *doubts, const RaArrival *arrival, RaArrivalKind kind)
{
	RaLateReferences *late = doubts->late_references;

	if (late == NULL)
		return;
	late->time = arrival->time;
	late->certain = ra_arrival_is_certain(kind);
	if (late->certain)
		late->reached = arrival->number;
	if (arrival->time < doubts->history->from)
		late->reached_before = late->reached;
	late->seen = arrival->number != 0 ? Min(arrival->number, late->reached) : late->reached;
	late->live = arrival->time >= doubts->history->from &&
		(late->certain || ((arrival->number != 0 || doubts->arrivals == NULL) &&
						   arrival->time >= doubts->start.watched_at));
	if (late->live)
		late->earliest = Min(late->earliest, late->seen);
}

void
ra_late_references_rewind(RaDoubts *doubts)
{
	if (doubts->late_references != NULL)
		doubts->late_references->reached = doubts->late_references->reached_before;
}

/* RaReferenceObserver callback: remember a referenced row that arrived after the current event */
static void
observe_row(const RaReference *reference, const RaReferenceRow *row)
{
	RaLateReferences *late = current;
	LateRow    *found;

	if (!late->live && reference->in_windows == NULL)
		return;
	if (row->xmin != late->xmin)
	{
		late->xmin = row->xmin;
		late->number = !TransactionIdIsValid(row->xmin) ? PG_UINT64_MAX :
			!TransactionIdIsNormal(row->xmin) ? 0 :
			ra_arrival_number(late->arrivals, ra_widen_xid_at(row->xmin, late->arrivals->next));
	}
	if (late->number <= late->seen || (!late->certain && ra_arrived_by(late->number, late->time)))
		return;
	found = find_late_row(late, reference);
	if (found == NULL)
	{
		MemoryContext caller = MemoryContextSwitchTo(late->doubts->cxt);

		found = palloc(sizeof(LateRow));
		*found = (LateRow) {reference->relid, reference->name, reference->reads_xmin};
		late->found = lappend(late->found, found);
		MemoryContextSwitchTo(caller);
	}
	found->number = Max(found->number, late->number);
}

/* Return the reference's entry, or NULL */
static LateRow *
find_late_row(const RaLateReferences *late, const RaReference *reference)
{
	ListCell   *lc;

	foreach(lc, late->found)
	{
		LateRow    *found = lfirst(lc);

		if (found->relid == reference->relid && strcmp(found->name, reference->name) == 0)
			return found;
	}
	return NULL;
}

List *
ra_late_references_save(const RaDoubts *doubts)
{
	List	   *saved = NIL;
	ListCell   *lc;

	foreach(lc, doubts->late_references != NULL ? doubts->late_references->found : NIL)
	{
		const LateRow *found = lfirst(lc);
		List	   *numbers = list_make4_oid(found->relid, found->reads_xmin, found->number >> 32,
											 (Oid) found->number);

		saved = lappend(saved, list_make2(makeString(found->name), numbers));
	}
	return saved;
}

void
ra_late_references_restore(RaDoubts *doubts, const List *saved)
{
	ListCell   *lc;

	foreach(lc, saved)
	{
		const List *numbers = lsecond(lfirst(lc));
		LateRow    *found = palloc(sizeof(LateRow));

		*found = (LateRow) {linitial_oid(numbers), strVal(linitial(lfirst(lc))),
		lsecond_oid(numbers), (uint64) lthird_oid(numbers) << 32 | lfourth_oid(numbers)};
		doubts->late_references->found = lappend(doubts->late_references->found, found);
	}
}

void
ra_late_references_report(const RaDoubts *doubts, const RaReference *reference)
{
	const RaLateReferences *late = doubts->late_references;
	const LateRow *found = late != NULL ? find_late_row(late, reference) : NULL;

	if (found == NULL || found->number <= late->earliest)
		return;
	ereport(WARNING,
			(errmsg("rows of reference \"%s\" may have been stored after the events that use them",
					reference->name),
			 found->reads_xmin ?
			 errdetail("The backtest used rows of table \"%s\" from their valid_from on. Live, "
					   "events did not see rows that were inserted or updated later.",
					   get_rel_name(reference->relid)) :
			 errdetail("To tell when they were stored, the reference's owner needs SELECT on all "
					   "of table \"%s\".", get_rel_name(reference->relid)),
			 errhint("Store each row before its valid_from. To go by valid_from and event times "
					 "alone, SET risk_alert.backtest_by_time = on.")));
}
