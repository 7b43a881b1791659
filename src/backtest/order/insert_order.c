/*
 * insert_order.c
 *	  Finds the order in which one transaction has inserted rows of equal event time.
 *
 * The worker counts such rows in the order of insertion.  The table offers three kinds of evidence
 * for that order (a row's "place" is its TID):
 *
 * - A row's header has the number of the command that inserted it.  An UPDATE or DELETE that was
 *	 rolled back overwrites the number, and recovery resets it to 0.
 * - The places on one page follow the order of insertion.  The order of pages usually does too, but
 *	 a row can fill a gap on an earlier page.  VACUUM FULL joins rows of different pages, and
 *	 CLUSTER sorts them.
 * - Keys often grow.
 *
 * Rows are sorted by command ID, unless the IDs may have been overwritten.  Rows of one command
 * stay in key order, unless a page shows that the keys did not grow; then they are sorted by TID.
 * A key from a sequence overrides all other evidence, except the TIDs on a page that VACUUM FULL
 * and CLUSTER have not touched.
 *
 * The callers warn if rows share a window and their order is still in doubt.
 */
#include "postgres.h"

#include "backtest/order/insert_order.h"

/* The evidence that read_signs() collects from the rows in TID order */
typedef struct Signs
{
	bool		keys_fall;		/* true if on some page a row has a lower key than the row before it */
	bool		commands_lost;	/* true if the rows' command IDs cannot be trusted */
	bool		moved;			/* true if the order of TIDs cannot be trusted even within a page */
} Signs;

static bool is_in_order(const RaStoredRow *rows, Size n);
static Signs read_signs(const RaArrivals *arrivals, const RaStoredRow *rows, Size n);
static int	compare_places(const void *a, const void *b);
static int	compare_inserts(const void *a, const void *b);


void
ra_order_inserts(const RaArrivals *arrivals, bool has_sequence, RaStoredRow *rows, Size n)
{
	RaStoredRow *certain;
	Size		ncertain = 0;
	bool		clustered = false;
	bool		by_key;
	Signs		signs;

	if (is_in_order(rows, n))
		return;

	/* rows of unknown arrival keep their positions */
	certain = palloc_extended(n * sizeof(RaStoredRow), MCXT_ALLOC_HUGE);
	for (const RaStoredRow *row = rows; row < rows + n; row++)
	{
		if (!ra_arrival_is_certain(row->kind))
			continue;
		certain[ncertain++] = *row;
		clustered |= row->arrival.number < arrivals->tables[row->arrival.table].clustered;
	}
	qsort(certain, ncertain, sizeof(RaStoredRow), compare_places);
	signs = read_signs(arrivals, certain, ncertain);
	by_key = clustered || (has_sequence && (signs.moved || !signs.keys_fall));
	for (RaStoredRow *row = certain; row < certain + ncertain; row++)
	{
		if (by_key || signs.commands_lost)
			row->inserter.command = FirstCommandId;
		if (!by_key && signs.keys_fall)
			row->inserter.ties = signs.moved ? RA_TIES_BY_MOVED_PLACE : RA_TIES_BY_PLACE;
	}
	qsort(certain, ncertain, sizeof(RaStoredRow), compare_inserts);
	for (Size i = 0, next = 0; i < n; i++)
	{
		if (ra_arrival_is_certain(rows[i].kind))
			rows[i] = certain[next++];
	}
	pfree(certain);
}

/*
 * Are the rows, which come in key order, also in the order of their TIDs and command IDs?  A drop
 * to command ID 0 is ignored, since recovery resets the IDs to 0.
 */
static bool
is_in_order(const RaStoredRow *rows, Size n)
{
	for (Size i = 1; i < n; i++)
	{
		if (compare_places(&rows[i - 1], &rows[i]) > 0 ||
			(rows[i - 1].inserter.command > rows[i].inserter.command &&
			 rows[i].inserter.command != FirstCommandId))
			return false;
	}
	return true;
}

/* Collect the evidence about the order of insertion from rows that are sorted by TID */
static Signs
read_signs(const RaArrivals *arrivals, const RaStoredRow *rows, Size n)
{
	Signs		signs = {0};
	bool		zero_follows = false;	/* true if command 0 is stored after a later command */
	bool		has_second = false;
	Size		zeros = 0;

	for (Size i = 0; i < n; i++)
	{
		const RaStoredRow *row = &rows[i];
		const RaStoredRow *before = &rows[i > 0 ? i - 1 : 0];
		CommandId	command = row->inserter.command;
		bool		same_page = ra_arrival_inserted_before(&before->arrival, &row->arrival, false);

		signs.moved |= row->arrival.number < arrivals->tables[row->arrival.table].repacked;
		signs.keys_fall |= same_page && row->key_order < before->key_order;
		signs.commands_lost |= command == InvalidCommandId;
		has_second |= command == FirstCommandId + 1;
		zeros += command == FirstCommandId;
		if (command >= before->inserter.command || before->inserter.command == InvalidCommandId)
			continue;
		zero_follows |= command == FirstCommandId;

		/*
		 * This row has a lower command number than the row before it.  On a page whose rows have not
		 * moved, that means that the number of one of these rows has been overwritten.
		 */
		signs.commands_lost |= same_page && (command == FirstCommandId || !signs.moved);
	}

	/* if command 0 is stored after a later command, trust the numbers only if one row has 0 and another has 1 */
	signs.commands_lost |= zero_follows && (zeros > 1 || !has_second);
	return signs;
}

/* qsort comparator: by table and TID */
static int
compare_places(const void *a, const void *b)
{
	RaArrival	x = ((const RaStoredRow *) a)->arrival;
	RaArrival	y = ((const RaStoredRow *) b)->arrival;

	return x.table != y.table ? x.table - y.table : ItemPointerCompare(&x.place, &y.place);
}

/* qsort comparator: by command, and then as RaInserter.ties says */
static int
compare_inserts(const void *a, const void *b)
{
	const RaStoredRow *x = a;
	const RaStoredRow *y = b;

	if (x->inserter.command != y->inserter.command)
		return x->inserter.command < y->inserter.command ? -1 : 1;
	if (x->inserter.ties != RA_TIES_BY_KEY)
		return compare_places(a, b);
	return (x->key_order > y->key_order) - (x->key_order < y->key_order);
}
