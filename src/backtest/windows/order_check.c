/*
 * order_check.c
 *	  Finds pairs of rows in a window for which it is unknown whether one saw the other live.
 *
 * Rows come in the order of the replay.  Each is compared with a summary of the earlier ones, which
 * has a fixed size.
 */
#include "postgres.h"

#include "backtest/windows/order_check.h"

/* What check_order() remembers of stored rows */
typedef struct Order
{
	bool		any;			/* true if any row has been seen */
	RaArrival	last;			/* arrival of the last row */
	int64		highest;		/* highest RaVisit.serial among the rows */
	int64		highest_lost;	/* highest RaVisit.serial among the rows of unknown arrival */
	int64		lost_time;		/* event time of the row that has highest_lost */
	int			lost_kind;		/* RaArrivalKind of the row that has highest_lost; -1 if there is none */
	int64		last_serial;	/* RaVisit.serial of the last row */
	uint64		last_step;
	CommandId	last_command;
} Order;

/*
 * A range of commit positions that covers RaInserter.unsure_from to unsure_until for one or more
 * transactions.
 */
typedef struct Unsure
{
	uint64		id;				/* RaInserter.id of the inserter; 0 if there are several */
	uint64		from;
	uint64		until;
} Unsure;

/* What check_overlap() remembers of stored rows */
typedef struct Overlap
{
	uint64		highest;		/* highest commit position among the transactions without an unsure
								 * range */
	int64		highest_time;	/* event time of the last row of the inserter at position "highest" */

	Unsure		unsure;			/* combined range of the inserters that have an unsure range */
	int64		unsure_time;	/* event time of the last row of an inserter with an unsure range */
} Overlap;

/* A summary of how some stored rows arrived */
typedef struct Rows
{
	Order		order;
	Overlap		overlap;
} Rows;

struct RaOrderCheck
{
	const RaEntity *entity;
	bool		has_sequence;
	Rows		added;			/* the stored rows that have entered the window */
	Rows		readers;		/* the rows that have read the window through a lookup, without entering it */
};

static void note_reader(RaOrderCheck *check, const RaVisit *row);
static bool may_precede(const RaOrderCheck *check, const RaVisit *row, const Order *order,
						bool clustered);
static int64 readers_expired(const RaOrderCheck *check, const RaVisit *row);
static void check_rows(const RaOrderCheck *check, Rows *rows, const RaVisit *row,
					   int64 order_expired, int64 overlap_expired, RaOrderDoubt *doubt);
static int	check_order(const RaOrderCheck *check, Order *order, const RaVisit *row, int64 expired);
static bool check_overlap(Overlap *seen, const RaVisit *row, int64 expired, bool *prepared);


RaOrderCheck *
ra_order_check(const RaEntity *entity, bool has_sequence)
{
	RaOrderCheck *check = palloc(sizeof(RaOrderCheck));

	*check = (RaOrderCheck) {entity, has_sequence};
	return check;
}

RaOrderDoubt
ra_order_check_added(RaOrderCheck *check, const RaVisit *row)
{
	int64		expired = row->arrival.time - check->entity->max_span;
	RaOrderDoubt doubt = {.blame = -1};

	check_rows(check, &check->added, row, expired, expired, &doubt);
	if (check->readers.order.any)
	{
		Rows		copy = check->readers;

		check_rows(check, &copy, row, row->arrival.time - 1, readers_expired(check, row), &doubt);
	}
	return doubt;
}

RaOrderDoubt
ra_order_check_read(RaOrderCheck *check, const RaVisit *row)
{
	int64		expired = row->arrival.time - check->entity->max_span;
	RaOrderDoubt doubt = {.blame = -1};
	Rows		copy = check->added;

	check_rows(check, &copy, row, expired, expired, &doubt);

	/* a delayed window ends before the reader's time, so no row that follows can be in it */
	if (check->entity->delay == 0)
		note_reader(check, row);
	return doubt;
}

/* Remember a row that has read the window without entering it */
static void
note_reader(RaOrderCheck *check, const RaVisit *row)
{
	RaOrderDoubt ignored = {.blame = -1};	/* readers do not count each other */
	Rows	   *readers = &check->readers;
	Order		before = readers->order;

	check_rows(check, readers, row, row->arrival.time - 1, readers_expired(check, row), &ignored);

	/* among the readers of one transaction, remember the one that was inserted last */
	if (ra_visit_is_certain(row) && may_precede(check, row, &before, false))
	{
		readers->order.last = before.last;
		readers->order.last_serial = before.last_serial;
		readers->order.last_step = before.last_step;
		readers->order.last_command = before.last_command;
	}
}

/*
 * Is there a sign that the row was inserted before order->last, by the same transaction and with
 * the same event time?  For rows on different pages, a key from a sequence decides, or else the order of the pages.
 */
static bool
may_precede(const RaOrderCheck *check, const RaVisit *row, const Order *order, bool clustered)
{
	const RaArrival *now = &row->arrival;
	const RaArrival *last = &order->last;

	if (ra_arrival_inserted_before(now, last, clustered))
		return true;
	if (now->time != last->time || now->number != last->number ||
		row->inserter.step != order->last_step || row->inserter.command != order->last_command)
		return false;
	if (row->inserter.ties != RA_TIES_BY_KEY)
		return !ra_place_confirms(last, now, row->inserter.ties);
	if (ra_arrival_inserted_before(last, now, false))
		return false;
	return check->has_sequence ? row->serial < order->last_serial :
		ra_arrival_on_earlier_page(now, last);
}

/*
 * Return the event time up to which earlier readers of the window cannot have counted the current
 * row.  The worker never counts an event that is later than the row it scores, but a screen may, so
 * the limit is then a whole window earlier.
 */
static int64
readers_expired(const RaOrderCheck *check, const RaVisit *row)
{
	return row->arrival.time - (row->inserter.opened != 0 ? check->entity->max_span : 1);
}

/*
 * Compare the current row with earlier ones, add any finding to *doubt, and add the row to *rows.
 * Each of the two checks ignores the rows up to the given event time.
 */
static void
check_rows(const RaOrderCheck *check, Rows *rows, const RaVisit *row, int64 order_expired,
		   int64 overlap_expired, RaOrderDoubt *doubt)
{
	int			blame = check_order(check, &rows->order, row, order_expired);
	bool		prepared;

	if (doubt->blame < 0)
		doubt->blame = blame;
	if (check_overlap(&rows->overlap, row, overlap_expired, &prepared))
	{
		doubt->overlaps = true;
		doubt->prepared |= prepared;
	}
}

/*
 * Check whether the row may have arrived before an earlier row of the replay, and add it to *order.
 * Returns the RaArrivalKind to name as the cause in the warning, or -1 if there is no sign of that.
 */
static int
check_order(const RaOrderCheck *check, Order *order, const RaVisit *row, int64 expired)
{
	const RaArrival *now = &row->arrival;
	bool		lost = (row->flags & RA_VISIT_LOST) != 0;
	bool		certain = ra_visit_is_certain(row);
	int			blame = -1;

	if (!order->any || order->last.time <= expired)
		*order = (Order) {.any = true, .highest = PG_INT64_MIN, .lost_kind = -1};
	if (order->lost_time <= expired)
		order->lost_kind = -1;

	if (lost && row->serial < order->highest)
		blame = row->kind;
	else if (order->lost_kind >= 0 && row->serial < order->highest_lost)
		blame = order->lost_kind;
	else if (certain && may_precede(check, row, order, row->flags & RA_VISIT_CLUSTERED))
		blame = RA_ARRIVAL_ORDERED;

	if (lost && (order->lost_kind < 0 || row->serial > order->highest_lost))
	{
		order->highest_lost = row->serial;
		order->lost_time = now->time;
		order->lost_kind = row->kind;
	}
	order->highest = Max(order->highest, row->serial);
	order->last = *now;
	order->last_serial = row->serial;
	order->last_step = row->inserter.step;
	order->last_command = row->inserter.command;
	if (!certain)
		order->last.number = 0;
	return blame;
}

/* Did the row's transaction overlap that of an earlier row?  *prepared tells whether one of them was prepared. */
static bool
check_overlap(Overlap *seen, const RaVisit *row, int64 expired, bool *prepared)
{
	const RaInserter *inserter = &row->inserter;
	bool		unsure = inserter->unsure_from != 0;
	uint64		from = unsure ? inserter->unsure_from : inserter->id;
	uint64		until = Max(inserter->unsure_until, inserter->id);
	bool		overlaps;

	if (inserter->id == 0)
		return false;
	if (seen->unsure_time <= expired)
		seen->unsure = (Unsure) {0};
	overlaps = inserter->id != seen->unsure.id && from <= seen->unsure.until &&
		until >= seen->unsure.from;
	*prepared = overlaps && seen->unsure.until == PG_UINT64_MAX;

	if (unsure)
	{
		overlaps |= seen->highest >= from && seen->highest_time > expired;
		*prepared |= inserter->prepared;
		if (seen->unsure.until == 0)
			seen->unsure = (Unsure) {inserter->id, from, until};
		else if (seen->unsure.id != inserter->id)
			seen->unsure = (Unsure) {0, Min(from, seen->unsure.from),
			Max(until, seen->unsure.until)};
		seen->unsure_time = row->arrival.time;
	}
	else if (inserter->id >= seen->highest || seen->highest_time <= expired)
	{
		seen->highest = inserter->id;
		seen->highest_time = row->arrival.time;
	}
	return overlaps;
}
