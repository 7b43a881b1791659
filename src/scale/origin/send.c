/*
 * send.c
 *	  Turns a stream's queued events into changes of shared windows, and sends these to the owners.
 *
 * The order of one row's events is not always known, so the result does not depend on it.  First all inserted rows
 * are added.  Then every version that an UPDATE or DELETE has replaced is removed.  Finally the rows that an UPDATE
 * or DELETE has touched are read from the table, and added as they are now.
 *
 * Nothing is retried or stored.  An owner that may have missed a change loses its ticket, and is brought in sync:
 * it discards its windows, and gets this node's open reservations.  That takes two messages.  The first asks the
 * owner for a new ticket, so that a delayed second message of an earlier attempt, with outdated reservations,
 * cannot be accepted later.
 */
#include "postgres.h"

#include "miscadmin.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"

#include "base/guc.h"
#include "capture/capture.h"
#include "capture/reader.h"
#include "features/load/table_rows.h"
#include "features/table/covering.h"
#include "runtime/shmem.h"
#include "scale/origin/send.h"
#include "scale/owner/activity.h"
#include "scale/transport/message.h"

/* A message is limited to about this many changes, since the questions of payments wait behind it */
#define CHUNK 500

/* What a round sends to one owner */
typedef struct Delivery
{
	uint64		ticket;			/* the ticket that the owner has given us; 0 once it is out of sync */
	uint64		offered;		/* a new ticket that the owner has offered, or 0 */
	List	   *requests;
	int			nsent;
	List	   *settled;		/* RaReservations */
	bool		due;			/* true if a further message must be sent */
	RaCall	   *call;
} Delivery;

typedef struct Changes
{
	RaFeatureSet *fs;
	RaRouting  *routing;
	int32		layout_id;		/* layout ID of the latest event */
	RaLayout   *layout;
	int		   *places;			/* for each captured column that owners get, its position in the layout */
	Bitmapset **read;			/* by entity: the columns that its windows depend on */
	List	   *inserted;		/* RaRows */
	List	   *corrections;	/* RaRequests */
	List	   *touched;		/* Touched structs */
} Changes;

/* A row that has been updated or deleted */
typedef struct Touched
{
	RaRow	   *row;
	List	   *lookups;		/* the elements of RaRouting.entity_lookups whose windows the change affects */
} Touched;

static bool take_event(Changes *changes, const RaQueueEvent *event);
static bool uses_references(const RaFeatureSet *fs, const RaRouting *routing);
static bool use_layout(Changes *changes, int32 layout_id);
static RaRow *unpack_row(const Changes *changes, const char **data, const char *end);
static List *changed_lookups(const Changes *changes, const RaRow *a, const RaRow *b);
static void touch(Changes *changes, RaRow *row, List *lookups);
static void add_touched(Changes *changes);
static List *add_requests(List *requests, List *lookups, RaRequestKind kind, List *rows);
static List *requests_for(RaFeatureSet *fs, RaRouting *routing, List *events, bool *exact);
static int	compare_keys(const ListCell *a, const ListCell *b);
static Delivery *plan_deliveries(const RaFeatureSet *fs, RaRouting *routing, List *requests,
								 const RaNews *news);
static bool send_chunks(const RaFeatureSet *fs, const RaRouting *routing, Delivery *deliveries,
						const RaNews *news);
static StringInfo next_chunk(const RaFeatureSet *fs, const RaRouting *routing, Delivery *delivery,
							 const RaNews *news);
static void bring_in_sync(RaFeatureSet *fs, RaRouting *routing, Delivery *deliveries);

bool
ra_send_events(RaFeatureSet *fs, RaRouting *routing, List *events, const RaNews *news)
{
	RaOrigin   *origin = ra_origin(fs->stream_id, routing->apart);
	uint64		state = ra_shared_state(fs, routing);
	bool		exact = ra_origin_has_state(origin, state);
	bool		in_sync = true;
	List	   *requests;
	Delivery   *deliveries;

	/* after a change of state, old events of a moved shard could undo what its new node has sent */
	if (!exact)
		ra_origin_reset(origin, routing, state);
	if (ra_peer_position(routing, ra_node_name) < 0)
		return true;			/* a node of Citus without shards */
	requests = exact ? requests_for(fs, routing, events, &exact) : NIL;
	if (!exact)
		ra_origin_gap(origin);
	deliveries = plan_deliveries(fs, routing, requests, news);
	while (send_chunks(fs, routing, deliveries, news))
		CHECK_FOR_INTERRUPTS();
	bring_in_sync(fs, routing, deliveries);
	for (int o = 0; o < routing->nowners; o++)
		in_sync &= deliveries[o].ticket != 0;
	return in_sync;
}

/* Turn events into requests.  Clears *exact if the events do not say exactly what has changed. */
static List *
requests_for(RaFeatureSet *fs, RaRouting *routing, List *events, bool *exact)
{
	Changes		changes = {fs, routing, .places = palloc(fs->ncaptured * sizeof(int)),
	.read = (Bitmapset **) palloc0(fs->nentities * sizeof(Bitmapset *))};
	ListCell   *lc;

	foreach(lc, events != NIL ? routing->entity_lookups : NIL)
	{
		int			e = fs->lookups[lfirst_int(lc)].entity;
		const RaColumns *columns = &fs->entities[e].columns;

		changes.read[e] = ra_window_columns(fs, &fs->entities[e]);
		for (int c = 0; c < columns->n && !columns->computed; c++)
			changes.read[e] = bms_add_member(changes.read[e], columns->attnos[c]);
	}
	foreach(lc, events)
	{
		CHECK_FOR_INTERRUPTS();
		if (!(*exact = take_event(&changes, lfirst(lc))))
			return NIL;
	}

	/* an updated row must be removed and added in one message, or a payment could miss it */
	add_touched(&changes);
	list_sort(changes.corrections, compare_keys);
	return list_concat(add_requests(NIL, routing->entity_lookups, RA_ADD_ROW, changes.inserted),
					   changes.corrections);
}

/* Order requests by the keys of their rows, and removals first */
static int
compare_keys(const ListCell *a, const ListCell *b)
{
	const RaRequest *x = lfirst(a);
	const RaRequest *y = lfirst(b);

	if (x->row->key != y->row->key)
		return x->row->key < y->row->key ? -1 : 1;
	return (x->kind == RA_ADD_ROW) - (y->kind == RA_ADD_ROW);
}

/* Note the rows of an event.  Returns false if it does not say exactly what has changed. */
static bool
take_event(Changes *changes, const RaQueueEvent *event)
{
	const char *data = event->data;
	RaRow	   *row;
	RaRow	   *updated;
	List	   *lookups = changes->routing->entity_lookups;

	if (event->op == RA_OP_REFERENCE)
		return !uses_references(changes->fs, changes->routing);
	if (event->op == RA_OP_FORGET || !use_layout(changes, event->layout_id) ||
		(row = unpack_row(changes, &data, event->data + event->len)) == NULL)
		return false;
	if (event->op == RA_OP_INSERT)
	{
		changes->inserted = lappend(changes->inserted, row);
		return true;
	}
	if (event->op == RA_OP_UPDATE)
	{
		if ((updated = unpack_row(changes, &data, event->data + event->len)) == NULL)
			return false;
		if ((lookups = changed_lookups(changes, row, updated)) == NIL)
			return true;
		if (updated->key != row->key || updated->time != row->time)
			touch(changes, updated, lookups);
	}
	changes->corrections = add_requests(changes->corrections, lookups, RA_REMOVE_ROW,
										list_make1(row));
	touch(changes, row, lookups);
	return true;
}

/* Note that a row is to be read again */
static void
touch(Changes *changes, RaRow *row, List *lookups)
{
	Touched    *touched = palloc(sizeof(Touched));

	*touched = (Touched) {row, lookups};
	changes->touched = lappend(changes->touched, touched);
}

/* Do shared windows have values that come from referenced tables? */
static bool
uses_references(const RaFeatureSet *fs, const RaRouting *routing)
{
	for (int e = 0; e < fs->nentities; e++)
	{
		if (ra_is_routed(routing, &fs->entities[e]) && fs->entities[e].references != 0)
			return true;
	}
	return false;
}

/* Prepare for events of a layout.  Returns false if it lacks a column that owners get. */
static bool
use_layout(Changes *changes, int32 layout_id)
{
	const RaFeatureSet *fs = changes->fs;
	const RaLayout *layout;
	ListCell   *lc;

	if (changes->layout != NULL && changes->layout_id == layout_id)
		return true;
	changes->layout_id = layout_id;
	layout = changes->layout = ra_layout_load(layout_id, CurrentMemoryContext);
	if (layout == NULL)
		return false;
	foreach(lc, changes->routing->columns)
	{
		AttrNumber	attno = fs->captured[lfirst_int(lc)];
		int			place = 0;

		while (place < layout->n && layout->attnums[place] != attno)
			place++;
		if (place == layout->n || TupleDescAttr(layout->desc, place)->atttypid !=
			TupleDescAttr(fs->row->tts_tupleDescriptor, attno - 1)->atttypid)
			return false;
		changes->places[lfirst_int(lc)] = place;
	}
	return true;
}

/*
 * Unpack an event's next row image.  Returns NULL if a value that owners need may have been omitted as too large.
 */
static RaRow *
unpack_row(const Changes *changes, const char **data, const char *end)
{
	const RaLayout *layout = changes->layout;
	int			n = changes->fs->ncaptured;
	Datum	   *values = palloc(layout->n * sizeof(Datum));
	bool	   *nulls = palloc(layout->n * sizeof(bool));
	RaImage		image = ra_image_unpack(layout, data, end, values, nulls);
	RaRow	   *row = palloc(sizeof(RaRow));
	ListCell   *lc;

	row->values = palloc0(n * sizeof(Datum));
	row->nulls = memset(palloc(n), true, n);
	foreach(lc, changes->routing->columns)
	{
		int			place = changes->places[lfirst_int(lc)];

		if (image != RA_IMAGE_COMPLETE && nulls[place] &&
			TupleDescAttr(layout->desc, place)->attlen == -1)
			return NULL;
		row->values[lfirst_int(lc)] = values[place];
		row->nulls[lfirst_int(lc)] = nulls[place];
	}
	ra_row_identify(changes->fs, row);
	return row;
}

/* Return those of RaRouting.entity_lookups for which two versions of a row differ */
static List *
changed_lookups(const Changes *changes, const RaRow *a, const RaRow *b)
{
	const RaFeatureSet *fs = changes->fs;
	Bitmapset  *differing = NULL;
	List	   *lookups = NIL;
	ListCell   *lc;

	foreach(lc, changes->routing->columns)
	{
		if (ra_rows_differ(fs, a, b, fs->captured[lfirst_int(lc)]))
			differing = bms_add_member(differing, fs->captured[lfirst_int(lc)]);
	}
	foreach(lc, changes->routing->entity_lookups)
	{
		if (bms_overlap(differing, changes->read[fs->lookups[lfirst_int(lc)].entity]))
			lookups = lappend_int(lookups, lfirst_int(lc));
	}
	return lookups;
}

/* Add the touched rows to the corrections, as they are stored now */
static void
add_touched(Changes *changes)
{
	Size		n = changes->fs->ncaptured;
	ListCell   *lc;

	foreach(lc, changes->touched)
	{
		const Touched *touched = lfirst(lc);
		RaRow	   *row = memcpy(palloc(sizeof(RaRow)), touched->row, sizeof(RaRow));

		row->values = memcpy(palloc(n * sizeof(Datum)), row->values, n * sizeof(Datum));
		row->nulls = memcpy(palloc(n), row->nulls, n);
		if (ra_reread_event(changes->fs, row, GetActiveSnapshot()))
			changes->corrections = add_requests(changes->corrections, touched->lookups, RA_ADD_ROW,
												list_make1(row));
	}
}

/* Append a request for each row and lookup */
static List *
add_requests(List *requests, List *lookups, RaRequestKind kind, List *rows)
{
	ListCell   *row;
	ListCell   *lookup;

	foreach(row, rows)
	{
		foreach(lookup, lookups)
			requests = lappend(requests, ra_make_request(kind, lfirst(row), lfirst_int(lookup),
														 NULL));
	}
	return requests;
}

/* Return a Delivery for each owner.  The changes for an owner that is down go to its substitutes. */
static Delivery *
plan_deliveries(const RaFeatureSet *fs, RaRouting *routing, List *requests, const RaNews *news)
{
	RaOrigin   *origin = ra_origin(fs->stream_id, routing->apart);
	Delivery   *deliveries = palloc0(routing->nowners * sizeof(Delivery));
	ListCell   *lc;

	foreach(lc, requests)
	{
		int			first = ra_first_owner(fs, routing, lfirst(lc));
		int			live = ra_live_owner(fs, routing, lfirst(lc));

		if (live != first)
			ra_origin_set_ticket(origin, first, 0);
		if (live >= 0)
			deliveries[live].requests = lappend(deliveries[live].requests, lfirst(lc));
	}
	for (int o = 0; o < routing->nowners; o++)
	{
		Delivery   *delivery = &deliveries[o];

		delivery->ticket = ra_origin_ticket(origin, routing, o, 0);
		foreach(lc, delivery->ticket != 0 ? news->settled : NIL)
		{
			if ((((RaReservation *) lfirst(lc))->owners & RA_OWNER_BIT(o)) != 0)
				delivery->settled = lappend(delivery->settled, lfirst(lc));
		}
		if (delivery->ticket == 0)
			delivery->requests = NIL;
		delivery->due = delivery->ticket == 0 || delivery->requests != NIL ||
			delivery->settled != NIL || (news->verify && !ra_node_is_down(routing->owners[o].name));
	}
	return deliveries;
}

/* Send the next message to each owner that is due one.  Returns false if there was none. */
static bool
send_chunks(const RaFeatureSet *fs, const RaRouting *routing, Delivery *deliveries,
			const RaNews *news)
{
	RaOrigin   *origin = ra_origin(fs->stream_id, routing->apart);
	List	   *calls = NIL;

	for (int o = 0; o < routing->nowners; o++)
	{
		deliveries[o].call = !deliveries[o].due ? NULL :
			ra_message_call(next_chunk(fs, routing, &deliveries[o], news), routing->owners[o].name,
							RA_CHANNEL_QUICK);
		calls = deliveries[o].call != NULL ? lappend(calls, deliveries[o].call) : calls;
	}
	ra_calls_run(calls);
	for (int o = 0; o < routing->nowners; o++)
	{
		Delivery   *delivery = &deliveries[o];
		RaMessage	reply;

		if (delivery->call == NULL || (reply = ra_reply_open(delivery->call)).kind == RA_REPLY_OK)
			continue;
		ra_origin_set_ticket(origin, o, 0);
		delivery->ticket = 0;
		delivery->due = false;
		if (reply.kind == RA_REPLY_OFFER)
			delivery->offered = (uint64) ra_message_number(&reply);
		else
			ra_origin_note_refusal(origin, o, ra_message_text(&reply));
	}
	return calls != NIL;
}

/*
 * Make the next message for an owner.  The last message of a round also lists the ids of the settled reservations:
 * positive if the reservation was accepted, and negated if it has ended.
 */
static StringInfo
next_chunk(const RaFeatureSet *fs, const RaRouting *routing, Delivery *delivery, const RaNews *news)
{
	StringInfo	message = ra_message_begin(RA_MESSAGE_CHANGES, fs, routing, delivery->ticket);
	List	   *chunk = NIL;
	ListCell   *lc;

	for (; delivery->nsent < list_length(delivery->requests); delivery->nsent++)
	{
		RaRequest  *request = list_nth(delivery->requests, delivery->nsent);

		if (list_length(chunk) >= CHUNK &&
			((RaRequest *) llast(chunk))->row->key != request->row->key)
			break;
		chunk = lappend(chunk, request);
	}
	delivery->due = delivery->nsent < list_length(delivery->requests);
	ra_message_add_number(message, delivery->due ? 0 : (int64) news->oldest);
	ra_message_add_number(message, delivery->due ? 0 : list_length(delivery->settled));
	foreach(lc, delivery->due ? NIL : delivery->settled)
	{
		const RaReservation *reservation = lfirst(lc);

		ra_message_add_number(message, (int64) reservation->id * (reservation->ended ? -1 : 1));
	}
	ra_write_requests(message, routing, chunk);
	return message;
}

/* Send the owners that have offered a ticket their share of the open reservations */
static void
bring_in_sync(RaFeatureSet *fs, RaRouting *routing, Delivery *deliveries)
{
	RaOrigin   *origin = ra_origin(fs->stream_id, routing->apart);
	bool		any = false;
	int64		latest;
	List	   *calls = NIL;
	ListCell   *lc;
	ListCell   *cell;

	for (int o = 0; o < routing->nowners; o++)
	{
		any |= deliveries[o].offered != 0;
		deliveries[o].requests = NIL;
	}
	if (!any)
		return;
	latest = ra_activity_bound(fs);
	ra_recent_require_prepared(fs->stream_id, false);
	foreach(lc, ra_origin_open(origin, fs))
	{
		RaReservation *reservation = lfirst(lc);

		foreach(cell, add_requests(NIL, routing->entity_lookups, RA_RESERVE_ROW,
								   list_make1(reservation->row)))
		{
			int			owner = ra_first_owner(fs, routing, lfirst(cell));

			((RaRequest *) lfirst(cell))->note = ra_reservation_note(reservation);
			if (owner >= 0)
				deliveries[owner].requests = lappend(deliveries[owner].requests, lfirst(cell));
		}
	}
	for (int o = 0; o < routing->nowners; o++)
	{
		StringInfo	message;

		if (deliveries[o].offered == 0)
			continue;
		message = ra_message_begin(RA_MESSAGE_SYNC, fs, routing, deliveries[o].offered);
		ra_message_add_number(message, latest);
		ra_write_requests(message, routing, deliveries[o].requests);
		deliveries[o].call = ra_message_call(message, routing->owners[o].name, RA_CHANNEL_QUICK);
		calls = lappend(calls, deliveries[o].call);
	}
	ra_calls_run(calls);
	for (int o = 0; o < routing->nowners; o++)
	{
		if (deliveries[o].offered == 0 || ra_reply_open(deliveries[o].call).kind != RA_REPLY_OK)
			continue;
		deliveries[o].ticket = deliveries[o].offered;
		ra_origin_set_ticket(origin, o, deliveries[o].ticket);
		if (routing->apart)
			continue;

		/* the owner has discarded its windows, so wake our workers to have the large windows loaded again */
		pg_atomic_fetch_add_u32(&ra_my_database()->syncs, 1);
		ra_wake_workers_of(RA_STREAM_BIT(fs->stream_id));
	}
}
