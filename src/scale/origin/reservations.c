/*
 * reservations.c
 *	  The rows that the current transaction has reserved at owners.
 *
 * The exchange process finds out by itself when a transaction has ended, and only has to be woken then.  What it
 * cannot see is recorded here: whether a screen has refused a row, and whether a savepoint was rolled back.
 */
#include "postgres.h"

#include "access/xact.h"
#include "common/hashfn.h"
#include "utils/memutils.h"

#include "features/overlay/own_rows.h"
#include "scale/origin/exchange.h"
#include "scale/origin/reservations.h"
#include "scale/scale.h"

/* A transaction reserves at most this many rows that are stored without being screened */
#define MOST_UNSCREENED 100

typedef struct Made
{
	RaOrigin   *origin;
	RaReservation reservation;
	SubTransactionId subxact;
	StringInfo	row;			/* the packed row; NULL once it is accepted */
	uint64		hash;			/* hash of the packed row */
	bool		screened;
} Made;

/*
 * The transaction's reservations (Made), oldest first, in TopTransactionContext.  All are accepted, except those
 * for the row that is being screened.
 */
static List *made = NIL;

/* How many unscreened rows the transaction has offered to ra_reserve_stored() */
static int	unscreened = 0;

static void end_last(void);
static int	count_screened(void);

/* Identify a packed row */
static inline uint64
hash_row(const StringInfoData *packed)
{
	return hash_bytes_extended((const unsigned char *) packed->data, packed->len, 0);
}

const RaReservation *
ra_reserve_screened(const RaFeatureSet *fs, const RaRow *row, bool replaces,
					SubTransactionId subxact)
{
	uint64		xid = U64FromFullTransactionId(GetTopFullTransactionId());
	RaOrigin   *origin = ra_origin(fs->stream_id, false);
	MemoryContext caller = MemoryContextSwitchTo(TopTransactionContext);
	StringInfo	packed = ra_pack_row(fs, row);
	Made	   *one = NULL;

	for (int i = list_length(made) - 1; i >= 0 && one == NULL; i--)
	{
		Made	   *other = list_nth(made, i);

		if (other->row == NULL)
			break;
		if (other->origin == origin && other->row->len == packed->len &&
			memcmp(other->row->data, packed->data, packed->len) == 0)
			one = other;
	}
	if (one == NULL)
	{
		one = palloc(sizeof(Made));
		*one = (Made) {origin, {.xid = xid, .replaces = replaces}, subxact, packed,
		hash_row(packed), true};
		made = lappend(made, one);
		ra_exchange_note_reserving();
		(void) ra_origin_reserve(origin, &one->reservation, packed);
	}
	MemoryContextSwitchTo(caller);
	return one->reservation.id != 0 ? &one->reservation : NULL;
}

const RaReservation *
ra_reserve_stored(const RaFeatureSet *fs, const RaRow *row, bool replaces,
				  SubTransactionId subxact)
{
	static int	next = 0;
	const RaReservation *reservation;
	uint64		hash;

	if (unscreened > MOST_UNSCREENED)
		return NULL;
	hash = hash_row(ra_pack_row(fs, row));

	/* search from the previous match, since a statement's rows arrive here in the order of their screening */
	for (int i = 0; i < list_length(made); i++)
	{
		const Made *one = list_nth(made, (next + i) % list_length(made));

		if (one->hash != hash || one->origin != ra_origin(fs->stream_id, false))
			continue;
		next = (next + i) % list_length(made);
		return NULL;
	}
	if (++unscreened > MOST_UNSCREENED)
		return NULL;
	reservation = ra_reserve_screened(fs, row, replaces, subxact);
	((Made *) llast(made))->screened = false;
	ra_reservations_settle(true);
	return reservation;
}

void
ra_reservations_settle(bool accepted)
{
	for (int i = list_length(made) - 1; i >= 0; i--)
	{
		Made	   *one = list_nth(made, i);

		if (one->row == NULL)
			break;
		pfree(one->row->data);
		one->row = NULL;
		if (accepted)
			ra_origin_settle(one->origin, one->reservation.id, true);
		else
			end_last();
	}
}

/* End the latest reservation, and have its owners told */
static void
end_last(void)
{
	Made	   *one = llast(made);

	made = list_delete_last(made);
	ra_origin_settle(one->origin, one->reservation.id, false);
	ra_exchange_wake();
}

/* Count the rows that screens have reserved.  The owners may not have heard of any others. */
static int
count_screened(void)
{
	int			n = 0;
	ListCell   *lc;

	foreach(lc, made)
		n += ((Made *) lfirst(lc))->screened;
	return n;
}

void
ra_reserve_prepared(const RaFeatureSet *fs, const RaRow *row, uint64 xid, bool replaces)
{
	(void) ra_origin_reserve(ra_origin(fs->stream_id, false),
							 &(RaReservation) {.xid = xid, .replaces = replaces, .accepted = true},
							 ra_pack_row(fs, row));
}

void
ra_reservations_xact(XactEvent event)
{
	int			unreserved = event == XACT_EVENT_COMMIT || event == XACT_EVENT_PRE_PREPARE ?
		ra_own_rows_count() - count_screened() : 0;

	/* an updated row counts twice in "unreserved", so double the threshold */
	bool		bulk = unreserved > 2 * MOST_UNSCREENED;

	if (event == XACT_EVENT_PRE_PREPARE && unreserved > 0 && ra_exchange_before_prepare(bulk) &&
		unscreened > MOST_UNSCREENED)
		ereport(WARNING,
				(errcode(ERRCODE_PROGRAM_LIMIT_EXCEEDED),
				 errmsg("screens on other nodes have counted only %d of this transaction's "
						"unscreened changes", MOST_UNSCREENED),
				 errdetail("If it has also made payments there, these may exceed a limit."),
				 errhint("Make bulk changes and payments in separate transactions.")));
	if (event != XACT_EVENT_COMMIT && event != XACT_EVENT_ABORT && event != XACT_EVENT_PREPARE)
		return;
	if (unreserved > 0)
		ra_exchange_after_commit(bulk);
	else if (made != NIL)
		ra_exchange_wake();
	made = NIL;
	unscreened = 0;
}

void
ra_reservations_subxact(SubXactEvent event, SubTransactionId subid)
{
	while (event == SUBXACT_EVENT_ABORT_SUB && made != NIL &&
		   ((Made *) llast(made))->subxact >= subid)
		end_last();
}
