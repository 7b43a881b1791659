/*
 * send.c
 *	  Turns a stream's queued events into changes of shared windows, and sends these to the owners.
 *
 * The order of one row's events is not always known, so the result does not depend on it.  First
 * all inserted rows are added.  Then every version that an UPDATE or DELETE has replaced is
 * removed.  Finally the rows that these have touched are read from the table, and added as they are
 * now.
 */
#include "postgres.h"

#include "miscadmin.h"
#include "utils/hsearch.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"

#include "capture/capture.h"
#include "capture/reader.h"
#include "features/load/table_rows.h"
#include "guc.h"
#include "scale/calls.h"
#include "scale/message.h"
#include "scale/send.h"

typedef struct Changes
{
	RaFeatureSet *fs;
	RaRouting  *routing;
	int32		layout_id;		/* of the latest event */
	RaLayout   *layout;
	int		   *places;			/* by captured column that owners get: its place in the layout */
	List	   *inserted;		/* these three are lists of RaRows */
	List	   *replaced;
	List	   *touched;
} Changes;

/* The ra_shared_state() under which a stream was sent last */
typedef struct LastState
{
	int32		stream_id;		/* hash key */
	uint64		state;
} LastState;

static bool has_same_state(const RaFeatureSet *fs, const RaRouting *routing);
static bool take_event(Changes *changes, const RaQueueEvent *event);
static bool uses_references(const RaFeatureSet *fs);
static bool use_layout(Changes *changes, int32 layout_id);
static RaRow *unpack_row(const Changes *changes, const char **data, const char *end);
static bool rows_differ(const Changes *changes, const RaRow *a, const RaRow *b);
static List *reread_rows(RaFeatureSet *fs, List *rows);
static List *add_requests(List *requests, const RaRouting *routing, RaRequestKind kind, List *rows);
static bool deliver(const RaFeatureSet *fs, RaRouting *routing, List *requests);

bool
ra_send_events(RaFeatureSet *fs, RaRouting *routing, List *events)
{
	Changes		changes = {fs, routing, .places = palloc(fs->ncaptured * sizeof(int))};
	List	   *requests;
	ListCell   *lc;

	if (!has_same_state(fs, routing))
		return false;
	foreach(lc, events)
	{
		CHECK_FOR_INTERRUPTS();
		if (!take_event(&changes, lfirst(lc)))
			return false;
	}
	requests = add_requests(NIL, routing, RA_ADD_ROW, changes.inserted);
	requests = add_requests(requests, routing, RA_REMOVE_ROW, changes.replaced);
	requests = add_requests(requests, routing, RA_ADD_ROW, reread_rows(fs, changes.touched));
	return deliver(fs, routing, requests);
}

/*
 * Are the features, owners and shards as they were the last time?  Otherwise the events may be of
 * shards that have left, and would undo what their new node has sent since.
 */
static bool
has_same_state(const RaFeatureSet *fs, const RaRouting *routing)
{
	static HTAB *states = NULL;
	HASHCTL		ctl = {.keysize = sizeof(int32), .entrysize = sizeof(LastState)};
	uint64		state = ra_shared_state(fs, routing);
	LastState  *last;
	bool		same;

	if (states == NULL)
		states = hash_create("risk_alert sent streams", 16, &ctl, HASH_ELEM | HASH_BLOBS);
	last = hash_search(states, &fs->stream_id, HASH_ENTER, &same);
	same = same && last->state == state;
	last->state = state;
	return same;
}

/* Note the rows of an event.  Returns false if it does not say exactly what has changed. */
static bool
take_event(Changes *changes, const RaQueueEvent *event)
{
	const char *data = event->data;
	RaRow	   *row;
	RaRow	   *updated;

	if (event->op == RA_OP_REFERENCE)
		return !uses_references(changes->fs);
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
		if (!rows_differ(changes, row, updated))
			return true;
		if (updated->key != row->key || updated->time != row->time)
			changes->touched = lappend(changes->touched, updated);
	}
	changes->replaced = lappend(changes->replaced, row);
	changes->touched = lappend(changes->touched, row);
	return true;
}

/* Do shared windows have values that come from referenced tables? */
static bool
uses_references(const RaFeatureSet *fs)
{
	for (int e = 0; e < fs->nentities; e++)
	{
		if (fs->entities[e].shared && fs->entities[e].references != 0)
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
 * Unpack the next image.  Returns NULL if a value that owners get may have been too large for it.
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

/* Do two versions of a row differ in a column that owners get? */
static bool
rows_differ(const Changes *changes, const RaRow *a, const RaRow *b)
{
	ListCell   *lc;

	foreach(lc, changes->routing->columns)
	{
		if (ra_rows_differ(changes->fs, a, b, changes->fs->captured[lfirst_int(lc)]))
			return true;
	}
	return false;
}

/* Return the stored rows that have the keys of these */
static List *
reread_rows(RaFeatureSet *fs, List *rows)
{
	Size		n = fs->ncaptured;
	List	   *found = NIL;
	ListCell   *lc;

	foreach(lc, rows)
	{
		RaRow	   *row = memcpy(palloc(sizeof(RaRow)), lfirst(lc), sizeof(RaRow));

		row->values = memcpy(palloc(n * sizeof(Datum)), row->values, n * sizeof(Datum));
		row->nulls = memcpy(palloc(n), row->nulls, n);
		if (ra_reread_event(fs, row, GetActiveSnapshot()))
			found = lappend(found, row);
	}
	return found;
}

/* Append a request for each row and shared entity */
static List *
add_requests(List *requests, const RaRouting *routing, RaRequestKind kind, List *rows)
{
	ListCell   *row;
	ListCell   *lookup;

	foreach(row, rows)
	{
		foreach(lookup, routing->entity_lookups)
			requests = lappend(requests, ra_make_request(kind, lfirst(row), lfirst_int(lookup),
														 NULL));
	}
	return requests;
}

/* Send each owner its changes in one message.  Returns true if all have taken them. */
static bool
deliver(const RaFeatureSet *fs, RaRouting *routing, List *requests)
{
	List	  **by_owner = ra_requests_by_owner(fs, routing, requests);
	TimestampTz deadline = TimestampTzPlusMilliseconds(GetCurrentTimestamp(), ra_node_timeout);
	List	   *calls = NIL;
	bool		taken = true;
	ListCell   *lc;

	for (int o = 0; o < routing->nowners; o++)
	{
		if (by_owner[o] != NIL)
			calls = lappend(calls, ra_call(routing->owners[o].name,
										   list_make5(fs->name, ra_int8_text(routing->signature),
													  ra_node_name,
													  ra_write_requests(fs, routing, by_owner[o]),
													  ra_int8_text(deadline))));
	}
	ra_calls_run(calls, "SELECT risk_alert_internal._take_changes($1, $2, $3, $4, $5)",
				 ra_node_timeout);
	foreach(lc, calls)
		taken &= ra_call_value(lfirst(lc)) != NULL;
	ra_calls_end(calls);
	return taken;
}
