/*
 * origin.c
 *	  What a node keeps about a stream as the origin of rows: reservations, and owners' tickets.
 *
 * A reservation is registered here before an owner hears of it, and stays until its transaction has ended.  So an
 * owner that has lost its state, or is new, can be given all open reservations (send.c).
 *
 * A ticket is dropped before the open reservations are listed for its owner, and a session reads
 * the ticket after registering.  So a reservation is either in that list, or is sent by its session
 * with the new ticket.  test/model/handover.pml checks this.
 */
#include "postgres.h"

#include "mb/pg_wchar.h"
#include "utils/builtins.h"
#include "utils/datum.h"

#include "base/guc.h"
#include "scale/area.h"
#include "scale/origin/origin.h"

/* The reservations of a stream may take 1/MEMORY_SHARE of risk_alert.feature_memory */
#define MEMORY_SHARE 8

typedef struct Reserved
{
	RaReservation it;			/* the reservation; its "row" is not set */
	bool		told;			/* true if the owners know that the row is accepted */
	dsa_pointer row;			/* the row, as ra_pack_row() packs it */
	Size		size;
} Reserved;

typedef struct OwnerState
{
	uint64		ticket;
	NameData	name;
	TimestampTz failing_since;	/* when the owner began to fail to take reservations; 0 if it works */
	char		reason[256];	/* the reason for the owner's latest refusal */
} OwnerState;

struct RaOrigin
{
	uint64		state;			/* value of ra_shared_state() for which the tickets are valid */
	uint64		topology;		/* value of RaRouting.topology for which the tickets are valid */
	RaVector	owners;			/* an OwnerState for each owner */
	RaVector	peers;			/* the name of each peer, as NameData */
	bool		requested;
	bool		verify;
	uint64		last_id;
	Size		bytes;			/* total size of the reservations */
	RaVector	reserved;		/* the Reserved structs, sorted by ID */
};

static Reserved *find_reserved(RaOrigin *origin, uint64 id);
static int	compare_id(const void *id, const void *reserved);
static OwnerState *owner_state(RaOrigin *origin, const RaRouting *routing, int owner);
static RaRow *unpack_row(const RaFeatureSet *fs, char *data, Size size);

RaOrigin *
ra_origin(int32 stream_id, bool apart)
{
	return ra_area_record(RA_RECORD_ORIGIN, stream_id, apart ? "apart" : "", sizeof(RaOrigin));
}

bool
ra_origin_is_apart(const RaOrigin *origin)
{
	return ra_record_name(origin)[0] != '\0';
}

char *
ra_reservation_note(const RaReservation *reservation)
{
	return psprintf(UINT64_FORMAT " " UINT64_FORMAT " %d %d", reservation->id, reservation->xid,
					reservation->replaces, reservation->accepted);
}

RaReservation
ra_reservation_from_note(const char *note, char **end)
{
	RaReservation reservation = {0};
	char	   *next;

	reservation.id = strtou64(note, &next, 10);
	reservation.xid = strtou64(next, &next, 10);
	reservation.replaces = strtol(next, &next, 10) != 0;
	reservation.accepted = strtol(next, end, 10) != 0;
	return reservation;
}

/* Each value follows its column's number, since the captured columns may change while the row is reserved */
StringInfo
ra_pack_row(const RaFeatureSet *fs, const RaRow *row)
{
	StringInfo	packed = makeStringInfo();

	for (int i = 0; i < fs->ncaptured; i++)
	{
		Form_pg_attribute att = TupleDescAttr(fs->row->tts_tupleDescriptor, fs->captured[i] - 1);
		char	   *next;

		if (row->nulls[i] || !bms_is_member(fs->captured[i], fs->placement->groups[false].columns))
			continue;
		appendBinaryStringInfo(packed, (const char *) &fs->captured[i], sizeof(AttrNumber));
		enlargeStringInfo(packed,
						  (int) datumEstimateSpace(row->values[i], false, att->attbyval,
												   att->attlen));
		next = packed->data + packed->len;
		datumSerialize(row->values[i], false, att->attbyval, att->attlen, &next);
		packed->len = (int) (next - packed->data);
	}
	return packed;
}

/* Restore a packed row.  Columns that it lacks are null. */
static RaRow *
unpack_row(const RaFeatureSet *fs, char *data, Size size)
{
	RaRow	   *row = palloc0(sizeof(RaRow));

	row->values = palloc0(fs->ncaptured * sizeof(Datum));
	row->nulls = memset(palloc(fs->ncaptured), true, fs->ncaptured);
	for (const char *end = data + size; data < end;)
	{
		AttrNumber	attno;
		Datum		value;
		bool		isnull;

		memcpy(&attno, data, sizeof(AttrNumber));
		data += sizeof(AttrNumber);
		value = datumRestore(&data, &isnull);
		if (!bms_is_member(attno, fs->placement->groups[false].columns))
			continue;
		row->values[ra_captured_index(fs, attno)] = value;
		row->nulls[ra_captured_index(fs, attno)] = false;
	}
	return row;
}

bool
ra_origin_reserve(RaOrigin *origin, RaReservation *reservation, const StringInfoData *row)
{
	dsa_pointer copy;

	if (*(volatile Size *) &origin->bytes > (Size) ra_feature_memory * 1024 / MEMORY_SHARE)
		return false;
	copy = ra_area_copy(row->data, row->len);
	LWLockAcquire(ra_area_lock(), LW_EXCLUSIVE);
	reservation->id = ++origin->last_id;
	*(Reserved *) ra_vector_append(&origin->reserved, sizeof(Reserved)) =
		(Reserved) {*reservation, false, copy, row->len};
	origin->bytes += sizeof(Reserved) + row->len;
	LWLockRelease(ra_area_lock());
	return true;
}

void
ra_origin_settle(RaOrigin *origin, uint64 id, bool accepted)
{
	Reserved   *reserved;

	LWLockAcquire(ra_area_lock(), LW_EXCLUSIVE);
	reserved = find_reserved(origin, id);
	if (reserved != NULL && accepted)
		reserved->it.accepted = true;
	else if (reserved != NULL)
		reserved->it.ended = true;
	LWLockRelease(ra_area_lock());
}

/* Return the reservation with an id, or NULL.  The caller holds the lock. */
static Reserved *
find_reserved(RaOrigin *origin, uint64 id)
{
	return origin->reserved.n == 0 ? NULL :
		bsearch(&id, ra_vector_items(&origin->reserved), origin->reserved.n, sizeof(Reserved),
				compare_id);
}

/* For bsearch() */
static int
compare_id(const void *id, const void *reserved)
{
	uint64		a = *(const uint64 *) id;
	uint64		b = ((const Reserved *) reserved)->it.id;

	return (a > b) - (a < b);
}

/* Return the state of an owner, or NULL if the tickets were issued under different nodes or owners */
static OwnerState *
owner_state(RaOrigin *origin, const RaRouting *routing, int owner)
{
	return origin->topology == routing->topology && owner < origin->owners.n ?
		(OwnerState *) ra_vector_items(&origin->owners) + owner : NULL;
}

uint64
ra_origin_ticket(RaOrigin *origin, const RaRouting *routing, int owner, uint64 id)
{
	const OwnerState *state;
	Reserved   *reserved;
	uint64		ticket;

	LWLockAcquire(ra_area_lock(), id != 0 ? LW_EXCLUSIVE : LW_SHARED);
	state = owner_state(origin, routing, owner);
	ticket = state != NULL ? state->ticket : 0;
	if (id != 0 && (reserved = find_reserved(origin, id)) != NULL)
		reserved->it.owners |= RA_OWNER_BIT(owner);
	LWLockRelease(ra_area_lock());
	return ticket;
}

long
ra_origin_trouble(RaOrigin *origin, const RaRouting *routing, int owner, bool failed)
{
	TimestampTz now = failed ? GetCurrentTimestamp() : 0;
	OwnerState *state;
	long		ms = 0;

	LWLockAcquire(ra_area_lock(), LW_EXCLUSIVE);
	state = owner_state(origin, routing, owner);
	if (state != NULL && (state->failing_since == 0 || state->failing_since > now))
		state->failing_since = now;
	if (state != NULL)
		ms = TimestampDifferenceMilliseconds(state->failing_since, now);
	LWLockRelease(ra_area_lock());
	return ms;
}

void
ra_origin_request(RaOrigin *origin, bool verify)
{
	LWLockAcquire(ra_area_lock(), LW_EXCLUSIVE);
	origin->requested = true;
	origin->verify |= verify;
	LWLockRelease(ra_area_lock());
}

bool
ra_origin_has_state(RaOrigin *origin, uint64 state)
{
	bool		same;

	LWLockAcquire(ra_area_lock(), LW_SHARED);
	same = origin->state == state;
	LWLockRelease(ra_area_lock());
	return same;
}

RaNews
ra_origin_news(RaOrigin *origin, const RaXidSet *ended)
{
	RaNews		news = {0};
	RaReservation *settled;
	Reserved   *all;
	int			kept = 0;
	int			nsettled = 0;

	LWLockAcquire(ra_area_lock(), LW_EXCLUSIVE);
	settled = palloc(origin->reserved.n * sizeof(RaReservation));
	all = ra_vector_items(&origin->reserved);
	for (int i = 0; i < origin->reserved.n; i++)
	{
		all[i].it.ended |= ra_xidset_ended(ended, all[i].it.xid);
		if (all[i].it.ended || all[i].it.accepted != all[i].told)
			settled[nsettled++] = all[i].it;
		all[i].told = all[i].it.accepted;
		if (!all[i].it.ended)
		{
			all[kept++] = all[i];
			continue;
		}
		origin->bytes -= sizeof(Reserved) + all[i].size;
		dsa_free(ra_area(), all[i].row);
	}
	news.oldest = kept > 0 ? all[0].it.id : origin->last_id + 1;
	news.open = kept > 0;
	ra_vector_truncate(&origin->reserved, kept);
	news.due = origin->requested;
	news.verify = origin->verify;
	origin->requested = origin->verify = false;
	for (int o = 0; o < origin->owners.n; o++)
		news.due |= ((OwnerState *) ra_vector_items(&origin->owners))[o].ticket == 0;
	LWLockRelease(ra_area_lock());
	for (int i = 0; i < nsettled; i++)
		news.settled = lappend(news.settled, &settled[i]);
	return news;
}

void
ra_origin_reset(RaOrigin *origin, const RaRouting *routing, uint64 state)
{
	bool		has_rows = routing != NULL && ra_peer_position(routing, ra_node_name) >= 0;

	LWLockAcquire(ra_area_lock(), LW_EXCLUSIVE);
	origin->state = origin->topology = 0;
	ra_vector_truncate(&origin->owners, 0);
	for (int o = 0; has_rows && o < routing->nowners; o++)
		namestrcpy(&((OwnerState *) ra_vector_append(&origin->owners, sizeof(OwnerState)))->name,
				   routing->owners[o].name);
	ra_vector_truncate(&origin->peers, 0);
	for (int p = 0; routing != NULL && p < list_length(routing->peers); p++)
		namestrcpy(ra_vector_append(&origin->peers, sizeof(NameData)),
				   ((RaPeer *) list_nth(routing->peers, p))->name);
	origin->state = state;
	origin->topology = routing != NULL ? routing->topology : 0;
	LWLockRelease(ra_area_lock());
}

void
ra_origin_gap(RaOrigin *origin)
{
	LWLockAcquire(ra_area_lock(), LW_EXCLUSIVE);
	for (int o = 0; o < origin->owners.n; o++)
		((OwnerState *) ra_vector_items(&origin->owners))[o].ticket = 0;
	LWLockRelease(ra_area_lock());
}

void
ra_origin_set_ticket(RaOrigin *origin, int owner, uint64 ticket)
{
	OwnerState *state;

	LWLockAcquire(ra_area_lock(), LW_EXCLUSIVE);
	state = (OwnerState *) ra_vector_items(&origin->owners) + owner;
	state->ticket = ticket;
	if (ticket != 0)
		*state = (OwnerState) {ticket, state->name};
	LWLockRelease(ra_area_lock());
}

void
ra_origin_note_refusal(RaOrigin *origin, int owner, const char *reason)
{
	OwnerState *state;

	LWLockAcquire(ra_area_lock(), LW_EXCLUSIVE);
	state = (OwnerState *) ra_vector_items(&origin->owners) + owner;
	strlcpy(state->reason, reason,
			pg_mbcliplen(reason, (int) strlen(reason), sizeof(state->reason) - 1) + 1);
	if (state->failing_since == 0)
		state->failing_since = GetCurrentTimestamp();
	LWLockRelease(ra_area_lock());
}

char *
ra_origin_refusal(RaOrigin *origin, const char *node, int ms)
{
	char	   *reason = NULL;

	LWLockAcquire(ra_area_lock(), LW_SHARED);
	for (int o = 0; o < origin->owners.n; o++)
	{
		const OwnerState *state = (OwnerState *) ra_vector_items(&origin->owners) + o;

		if (strcmp(NameStr(state->name), node) == 0 && state->failing_since != 0 &&
			TimestampDifferenceExceeds(state->failing_since, GetCurrentTimestamp(), ms))
			reason = pstrdup(state->reason[0] != '\0' ? state->reason :
							 "it does not hear from all nodes, or has other features "
							 "than this one");
	}
	LWLockRelease(ra_area_lock());
	return reason;
}

List *
ra_origin_peers(RaOrigin *origin)
{
	List	   *names = NIL;

	LWLockAcquire(ra_area_lock(), LW_SHARED);
	for (int p = 0; p < origin->peers.n; p++)
		names = lappend(names, pstrdup(NameStr(((NameData *) ra_vector_items(&origin->peers))[p])));
	LWLockRelease(ra_area_lock());
	return names;
}

List *
ra_origin_open(RaOrigin *origin, const RaFeatureSet *fs)
{
	List	   *open = NIL;
	ListCell   *lc;

	LWLockAcquire(ra_area_lock(), LW_EXCLUSIVE);
	for (int i = 0; i < origin->reserved.n; i++)
	{
		Reserved   *reserved = (Reserved *) ra_vector_items(&origin->reserved) + i;
		RaReservation *copy;

		if (reserved->it.ended)
			continue;
		reserved->it.owners = PG_UINT64_MAX;
		copy = memcpy(palloc(sizeof(RaReservation)), &reserved->it, sizeof(RaReservation));
		copy->row = unpack_row(fs, dsa_get_address(ra_area(), reserved->row), reserved->size);
		open = lappend(open, copy);
	}
	LWLockRelease(ra_area_lock());
	foreach(lc, open)
		ra_row_identify(fs, ((RaReservation *) lfirst(lc))->row);
	return open;
}
