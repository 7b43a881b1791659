/*
 * survey.c
 *	  Decides in which order the events of a large transaction are processed.
 *
 * A transaction of ordinary size is applied to the windows as a whole before any row is scored, so
 * each row sees all rows with earlier times, and all changes to older rows.  A large transaction is
 * processed in portions.  Its rows get the same feature values if its changes to older rows come
 * first, and its new rows follow in order of event time.  Usually that is the order of arrival.  If
 * it is not, as with an unsorted file, the events are sorted (time_order.c).
 *
 * The survey has up to four phases:
 *	1. CHECK reads the events until one is out of order, and records each inserted row's arrival
 *	   time as its place in the order of processing.
 *	2. SORT reads all events again, and sorts them.
 *	3. NUMBER replaces these places with the rows' numbers in sorted order.
 *	4. RESUME skips the events that an earlier worker has processed.
 *
 * A worker that takes over must arrive at the same order.  So event times are read by the layout
 * that each event was captured with, and do not depend on the current rule set.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "miscadmin.h"
#include "utils/date.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/timestamp.h"

#include "base/compat.h"
#include "capture/capture.h"
#include "worker/large/pending.h"
#include "worker/queue/survey.h"
#include "worker/state/streams.h"
#include "worker/state/unpack.h"

/*
 * The places of rows are not tracked for a transaction with more events than this.  A window that
 * is rebuilt meanwhile includes the transaction's later rows from the start.
 */
#define PENDING_MAX		4000000

/* Number of sorted events to fetch between two checks of the time limit */
#define STEP_EVENTS		1024

typedef enum Phase
{
	PHASE_CHECK,				/* next: PHASE_SORT, PHASE_DONE */
	PHASE_SORT,					/* next: PHASE_NUMBER, PHASE_RESUME */
	PHASE_NUMBER,				/* next: PHASE_RESUME */
	PHASE_RESUME,				/* next: PHASE_DONE */
	PHASE_DONE
} Phase;

typedef struct RaSurvey
{
	Phase		phase;
	int			page;			/* next page of the transaction to read */
	MemoryContext page_cxt;
	RaTimedEvent latest;		/* PHASE_CHECK: the last event that has an effect */
	AttrNumber	time_attno;		/* the event time column; 0 if the order does not matter */

	/* the layout used last */
	int32		layout_id;
	RaLayout   *layout;			/* NULL if unknown */
	int			time_column;	/* index in the layout; -1 if it has no event time */
	bool		is_date;
} RaSurvey;

static RaSurvey *begin_survey(RaLane *lane);
static void read_page(RaLane *lane, RaQueueReader *reader, Snapshot snapshot);
static void begin_sort(RaLane *lane);
static void end_pages(RaLane *lane);
static void number_some(RaLane *lane);
static void skip_some(RaLane *lane);
static RaTimedEvent describe_event(RaLane *lane, RaQueueReader *reader, const RaQueueItem *item);
static int64 event_time(RaLane *lane, const RaQueueEvent *queued);
static void load_layout(RaLane *lane, int32 layout_id);

bool
ra_survey(RaLane *lane, RaQueueReader *reader, Snapshot snapshot, TimestampTz until)
{
	if (lane->survey == NULL)
	{
		lane->survey = begin_survey(lane);
		if (lane->done_by_time > 0)
			begin_sort(lane);
	}
	do
	{
		CHECK_FOR_INTERRUPTS();
		switch (lane->survey->phase)
		{
			case PHASE_CHECK:
			case PHASE_SORT:
				if (lane->survey->page < lane->transaction->npages)
					read_page(lane, reader, snapshot);
				else
					end_pages(lane);
				break;
			case PHASE_NUMBER:
				number_some(lane);
				break;
			case PHASE_RESUME:
				skip_some(lane);
				break;
			case PHASE_DONE:
				return true;
		}
	} while (GetCurrentTimestamp() < until);
	return false;
}

static RaSurvey *
begin_survey(RaLane *lane)
{
	RaSurvey   *survey = MemoryContextAllocZero(lane->tick.cxt, sizeof(RaSurvey));
	const RaStream *stream = lane->transaction->npages > 0 ? ra_stream(lane->stream_id) : NULL;

	survey->phase = PHASE_CHECK;
	survey->page_cxt = AllocSetContextCreate(lane->tick.cxt, "risk_alert surveyed page",
											 ALLOCSET_DEFAULT_SIZES);
	survey->latest.time = RA_TIME_FIRST;
	survey->latest.arrived = PG_INT64_MIN;
	survey->time_column = -1;
	if (stream != NULL && stream->rs != NULL &&
		(stream->rs->fs.nentities > 0 || lane->done_by_time > 0))
		survey->time_attno = stream->rs->fs.time_attno;
	if (lane->transaction->nevents <= PENDING_MAX)
		lane->tick.pending = ra_pending_create(lane->tick.cxt, lane->transaction->nevents, true);
	return survey;
}

/* Check or sort the unprocessed events on the transaction's next page */
static void
read_page(RaLane *lane, RaQueueReader *reader, Snapshot snapshot)
{
	RaSurvey   *survey = lane->survey;
	MemoryContext old = MemoryContextSwitchTo(survey->page_cxt);
	int			n;
	RaQueueItem *items = ra_queue_page(reader, snapshot, lane->transaction, survey->page++,
									   lane->done_through, &n);

	for (int i = 0; i < n; i++)
	{
		RaTimedEvent event = describe_event(lane, reader, &items[i]);

		if (survey->phase == PHASE_SORT)
		{
			ra_time_order_add(lane->by_time, &event);
			continue;
		}
		if (event.inserts && lane->tick.pending != NULL)
			ra_pending_note(lane->tick.pending, event.row, event.arrived);
		if (event.time == RA_TIME_LAST || survey->time_attno == 0)
			continue;
		if (event.time < survey->latest.time ||
			(event.time > survey->latest.time && event.arrived < survey->latest.arrived))
		{
			begin_sort(lane);
			break;
		}
		survey->latest = event;
	}
	MemoryContextSwitchTo(old);
	MemoryContextReset(survey->page_cxt);
}

static void
begin_sort(RaLane *lane)
{
	lane->by_time = ra_time_order_create(lane->tick.cxt);
	lane->survey->phase = PHASE_SORT;
	lane->survey->page = 0;
}

static void
end_pages(RaLane *lane)
{
	if (lane->survey->phase == PHASE_CHECK)
	{
		lane->survey->phase = PHASE_DONE;
		return;
	}
	ra_time_order_rewind(lane->by_time);
	lane->survey->phase = lane->tick.pending != NULL ? PHASE_NUMBER : PHASE_RESUME;
}

static void
number_some(RaLane *lane)
{
	RaTimedEvent event;

	for (int i = 0; i < STEP_EVENTS; i++)
	{
		if (!ra_time_order_next(lane->by_time, &event))
		{
			ra_time_order_rewind(lane->by_time);
			lane->survey->phase = PHASE_RESUME;
			return;
		}
		if (event.inserts)
			ra_pending_note(lane->tick.pending, event.row,
							(int64) ra_time_order_fetched(lane->by_time));
	}
}

static void
skip_some(RaLane *lane)
{
	RaTimedEvent event;

	for (int i = 0; i < STEP_EVENTS; i++)
	{
		if ((int64) ra_time_order_fetched(lane->by_time) >= lane->done_by_time ||
			!ra_time_order_next(lane->by_time, &event))
		{
			lane->survey->phase = PHASE_DONE;
			return;
		}
	}
}

/*
 * Return an event's sort key.  If the event inserts a row that the transaction does not delete
 * again, also return the hash of the row's final key.
 */
static RaTimedEvent
describe_event(RaLane *lane, RaQueueReader *reader, const RaQueueItem *item)
{
	RaTimedEvent event = {RA_TIME_FIRST, item->arrived, 0, item->tid, item->table, false};
	RaQueueItem image = *item;
	RaNetFate	fate = lane->effects == NULL ? RA_NET_KEEP :
		ra_net_effect(lane->effects, item->arrived, &image);
	RaQueueEvent queued;
	uint64		before;
	uint64		after = 0;

	if (fate == RA_NET_VOID)
	{
		event.time = RA_TIME_LAST;
		return event;
	}
	ra_queue_fetch(reader, fate == RA_NET_IMAGE ? &image : item, &queued);
	if (queued.op != RA_OP_INSERT && fate != RA_NET_IMAGE)
		return event;
	if (lane->tick.pending != NULL)
		event.inserts = ra_events_keys(&queued, &before, &after);
	event.row = ra_pending_row(queued.stream_id, after);
	if (fate != RA_NET_REPLACED && lane->survey->time_attno != 0)
		event.time = event_time(lane, &queued);
	return event;
}

/* Return the event time of an INSERT's or UPDATE's new row, or RA_TIME_LAST if it has none */
static int64
event_time(RaLane *lane, const RaQueueEvent *queued)
{
	RaSurvey   *survey = lane->survey;
	const char *data = queued->data;
	Datum	   *values;
	bool	   *nulls;
	Timestamp	time;

	if (survey->layout == NULL || survey->layout_id != queued->layout_id)
		load_layout(lane, queued->layout_id);
	if (survey->time_column < 0)
		return RA_TIME_LAST;
	values = palloc(survey->layout->n * sizeof(Datum));
	nulls = palloc(survey->layout->n * sizeof(bool));
	for (int images = queued->op == RA_OP_UPDATE ? 2 : 1; images > 0; images--)
		(void) ra_image_unpack(survey->layout, &data, queued->data + queued->len, values, nulls);
	if (nulls[survey->time_column])
		return RA_TIME_LAST;
	if (survey->is_date)
		time = ra_date_to_timestamp(DatumGetDateADT(values[survey->time_column]));
	else
		time = DatumGetTimestamp(values[survey->time_column]);
	return TIMESTAMP_NOT_FINITE(time) ? RA_TIME_LAST : time;
}

static void
load_layout(RaLane *lane, int32 layout_id)
{
	RaSurvey   *survey = lane->survey;

	survey->layout_id = layout_id;
	survey->layout = ra_layout_load(layout_id, lane->tick.cxt);
	survey->time_column = -1;
	for (int i = 0; survey->layout != NULL && i < survey->layout->n; i++)
	{
		Oid			type = getBaseType(TupleDescAttr(survey->layout->desc, i)->atttypid);

		if (survey->layout->attnums[i] == survey->time_attno &&
			(type == DATEOID || type == TIMESTAMPOID || type == TIMESTAMPTZOID))
		{
			survey->time_column = i;
			survey->is_date = type == DATEOID;
		}
	}
}
