/*
 * timeline.c
 *	  Estimates the wall-clock time at which a stored row arrived.
 *
 * now() and in_list() depend on when an event was scored, which need not be its event time: that
 * may be a booking date, or the row may have come late.  A commit timestamp gives the answer.
 * Without one, the event time is the estimate, and is corrected by landmarks.
 *
 * A landmark is a transaction whose ID and time are both on record: one that changed a list, or the
 * stream's rule set.  A row arrived after the landmarks with lower arrival numbers, and before
 * those with higher ones.  Since each change of a list is a landmark, the estimate always tells correctly whether a row
 * arrived before or after such a change.  Only the expiry of an entry, which is no transaction, remains in doubt.
 *
 * A screen scores a row before its commit.  So it may or may not have seen the changes of lists
 * that its own transaction made, or that committed while that was open.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "utils/fmgroids.h"
#include "utils/rel.h"
#include "utils/timestamp.h"

#include "backtest/order/timeline.h"
#include "base/extension.h"
#include "capture/history/change_log.h"

/* Columns of tables list_transaction and rule_set */
#define Anum_list_xid			1
#define Anum_list_started_at	2
#define Anum_version_stream_id	1
#define Anum_version_made_at	4
#define Anum_version_xid		6

/* An event time within this distance of the time of arrival is treated as equal to it */
#define TOLERANCE USECS_PER_SEC

typedef struct Landmark
{
	uint64		number;			/* arrival number; must be first, for ra_compare_xids() */
	TimestampTz not_before;		/* latest time of this and all earlier landmarks */
	TimestampTz not_after;		/* earliest time of this and all later landmarks */
	uint64		list_position;	/* highest commit position of a list change among this and all
								 * earlier landmarks, or 0 */
} Landmark;

struct RaTimeline
{
	Landmark   *marks;			/* the landmarks, sorted by arrival number */
	Size		n;
	Size		room;
	TimestampTz watched_at;
	TimestampTz now;
};

static Size next_landmark(const RaTimeline *timeline, uint64 number);
static Size first_list_change(const RaTimeline *timeline, uint64 position);
static void read_list_changes(RaTimeline *timeline, RaArrivals *arrivals);
static RaStreamStart read_versions(int32 stream_id, RaTimeline *timeline, RaArrivals *arrivals);
static void add_landmark(RaTimeline *timeline, RaArrivals *arrivals, uint64 xid, TimestampTz time,
						 bool at_commit);


RaStreamStart
ra_stream_start(int32 stream_id)
{
	return read_versions(stream_id, NULL, NULL);
}

RaTimeline *
ra_timeline(RaArrivals *arrivals, int32 stream_id)
{
	RaTimeline *timeline = palloc0(sizeof(RaTimeline));
	Landmark   *marks;

	timeline->room = 64;
	timeline->marks = palloc(timeline->room * sizeof(Landmark));
	timeline->now = GetCurrentTimestamp();
	timeline->watched_at = read_versions(stream_id, timeline, arrivals).watched_at;
	read_list_changes(timeline, arrivals);

	marks = timeline->marks;
	qsort(marks, timeline->n, sizeof(Landmark), ra_compare_xids);
	for (Size i = 1; i < timeline->n; i++)
	{
		Size		back = timeline->n - 1 - i;

		marks[i].not_before = Max(marks[i].not_before, marks[i - 1].not_before);
		marks[i].list_position = Max(marks[i].list_position, marks[i - 1].list_position);
		marks[back].not_after = Min(marks[back].not_after, marks[back + 1].not_after);
	}
	return timeline;
}

RaMoment
ra_timeline_moment(const RaTimeline *timeline, const RaArrival *arrival, RaArrivalKind kind,
				   const RaInserter *inserter)
{
	TimestampTz time = kind == RA_ARRIVAL_TIMED ? ra_arrival_time(arrival) : arrival->time;
	RaMoment	moment = {time, time, time, time, kind == RA_ARRIVAL_TIMED, false};
	TimestampTz not_after;
	Size		low;

	if (arrival->number == 0)
		return moment;
	low = next_landmark(timeline,
						inserter->scored_from != 0 ? inserter->scored_from : arrival->number);
	moment.latest = low < timeline->n ? timeline->marks[low].not_after - 1 : timeline->now;

	/*
	 * For an updated or rewritten row only an upper bound is known.  It may have been stored before
	 * watch(), and its event time may be earlier or later than its arrival.
	 */
	if (!ra_arrival_is_certain(kind))
	{
		moment.lists = moment.clock = Min(time, moment.latest);
		moment.earliest = Min(moment.lists, timeline->watched_at);
		moment.unknown = true;
		moment.misleading = time < timeline->watched_at - TOLERANCE;
		return moment;
	}
	moment.earliest = low > 0 ? timeline->marks[low - 1].not_before : timeline->watched_at;
	not_after = moment.latest;
	moment.latest = Max(moment.latest, moment.earliest);
	moment.lists = Max(Min(time, moment.latest), moment.earliest);
	if (moment.exact)
		moment.earliest = moment.latest = moment.lists;
	else
		moment.clock = moment.lists;
	moment.misleading = arrival->time < moment.clock - TOLERANCE ||
		arrival->time > moment.clock + TOLERANCE;

	/* the next landmark began before the previous one, so no time lies between them and the estimate is doubtful */
	if (not_after < moment.earliest)
	{
		moment.earliest = not_after;
		moment.misleading = true;
	}

	/* the row may have been scored on either side of the landmarks in this range */
	if (inserter->scored_until > inserter->scored_from)
	{
		Size		high = next_landmark(timeline, inserter->scored_until);

		if (high > low)
		{
			moment.latest = Max(moment.latest, timeline->marks[high - 1].not_before);
			moment.misleading = true;
		}
	}

	/* a screen may have scored the row before list changes that committed while its transaction was open */
	if (inserter->opened != 0)
	{
		Size		first = first_list_change(timeline, inserter->opened);

		if (first < low)
		{
			moment.earliest = Min(moment.earliest, timeline->marks[first].not_after - 1);
			moment.misleading = true;
		}
	}
	return moment;
}

/*
 * Return the index of the first landmark with a higher arrival number.  A landmark with the same
 * number counts as earlier, because a row sees the changes of its own transaction.
 */
static Size
next_landmark(const RaTimeline *timeline, uint64 number)
{
	Size		low = 0;
	Size		high = timeline->n;

	while (low < high)
	{
		Size		middle = low + (high - low) / 2;

		if (timeline->marks[middle].number <= number)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

/* Return the index of the first change of a list that committed at this position or later */
static Size
first_list_change(const RaTimeline *timeline, uint64 position)
{
	Size		low = 0;
	Size		high = timeline->n;

	while (low < high)
	{
		Size		middle = low + (high - low) / 2;

		if (timeline->marks[middle].list_position < position)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

static void
read_list_changes(RaTimeline *timeline, RaArrivals *arrivals)
{
	Relation	rel = table_open(ra_extension_relid("list_transaction"), AccessShareLock);
	TupleDesc	desc = RelationGetDescr(rel);
	SysScanDesc scan = systable_beginscan(rel, InvalidOid, false, NULL, 0, NULL);
	HeapTuple	tuple;
	bool		isnull;

	while (HeapTupleIsValid(tuple = systable_getnext(scan)))
		add_landmark(timeline, arrivals,
					 DatumGetUInt64(heap_getattr(tuple, Anum_list_xid, desc, &isnull)),
					 DatumGetTimestampTz(heap_getattr(tuple, Anum_list_started_at, desc, &isnull)),
					 true);
	systable_endscan(scan);
	table_close(rel, AccessShareLock);
}

/*
 * Return when the first version of the stream's rule set was made.  Unless "timeline" is NULL, also add the versions to
 * it as landmarks.
 */
static RaStreamStart
read_versions(int32 stream_id, RaTimeline *timeline, RaArrivals *arrivals)
{
	Relation	rel = table_open(ra_extension_relid("rule_set"), AccessShareLock);
	TupleDesc	desc = RelationGetDescr(rel);
	RaStreamStart start = {GetCurrentTimestamp(), PG_UINT64_MAX, false};
	ScanKeyData key;
	SysScanDesc scan;
	HeapTuple	tuple;

	ScanKeyInit(&key, Anum_version_stream_id, BTEqualStrategyNumber, F_INT4EQ,
				Int32GetDatum(stream_id));
	scan = systable_beginscan(rel, ra_extension_relid("rule_set_pkey"), true, NULL, 1, &key);
	while (HeapTupleIsValid(tuple = systable_getnext(scan)))
	{
		bool		isnull;
		uint64		xid = DatumGetUInt64(heap_getattr(tuple, Anum_version_xid, desc, &isnull));
		Datum		made_at = heap_getattr(tuple, Anum_version_made_at, desc, &isnull);

		/* in a row restored from a dump, the stored ID is another server's and differs from xmin */
		bool		restored = (TransactionId) xid != HeapTupleHeaderGetRawXmin(tuple->t_data);

		if (DatumGetTimestampTz(made_at) < start.watched_at)
			start = (RaStreamStart) {DatumGetTimestampTz(made_at), xid, restored};
		if (timeline != NULL && !restored)
			add_landmark(timeline, arrivals, xid, DatumGetTimestampTz(made_at), false);
	}
	systable_endscan(scan);
	table_close(rel, AccessShareLock);
	return start;
}

/*
 * Add a landmark for a transaction that began at "time".  A list change ("at_commit") is placed at
 * its commit, because rows saw the change from then on.  Other transactions serve only as time
 * references, so they are placed at their start.
 */
static void
add_landmark(RaTimeline *timeline, RaArrivals *arrivals, uint64 xid, TimestampTz time,
			 bool at_commit)
{
	uint64		number;

	/* ignore a transaction that began after the backtest */
	if (xid >= arrivals->next)
		return;
	if (timeline->n == timeline->room)
	{
		timeline->room *= 2;
		timeline->marks = repalloc_huge(timeline->marks, timeline->room * sizeof(Landmark));
	}
	number = at_commit ? ra_arrival_number(arrivals, xid) :
		ra_arrival_number_of_start(arrivals, xid);
	timeline->marks[timeline->n++] = (Landmark) {
		number, time, time, at_commit ? ra_arrival_position(arrivals, xid) : 0
	};
}
