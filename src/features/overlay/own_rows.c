/*
 * own_rows.c
 *	  The current transaction's changes of shared entities.
 *
 * A screen counts what its own transaction has written, but owners get changes only after the
 * commit.  So the transaction keeps copies of these rows, and sends them along with its questions.
 */
#include "postgres.h"

#include "access/xact.h"
#include "utils/datum.h"
#include "utils/hsearch.h"
#include "utils/memutils.h"

#include "features/define/placement.h"
#include "features/overlay/own_rows.h"
#include "features/overlay/request.h"

/* A transaction stops copying rows after this many */
#define MOST_COPIES 100000

/* What has happened to all windows of a stream, or to one of them */
typedef struct Changed
{
	uint64		layout;			/* the window's layout, or 0 in a stream's entry; the first three fields are the key */
	RaEntityHash hash;			/* the window's entity; 0 in a stream's entry */
	int64		stream_id;
	RaOwnRows	state;
	List	   *changes;		/* in a window's entry, its Changes */
	int64		version;		/* in a stream's entry, the rule set version for which rows are copied, or 0 */
	bool		referenced;		/* in a stream's entry, true if a referenced table has changed */
} Changed;

typedef struct Change
{
	RaRequestKind kind;
	const RaRow *row;
	TransactionId xid;			/* the (sub)transaction that made the change */
} Change;

/* In TopTransactionContext; NULL until the first change */
static HTAB *changed = NULL;
static int	ncopies;
static bool unlisted;			/* true if some changes of shared entities have no copy */

static Changed *find_changed(int32 stream_id, const RaEntity *entity, RaEntityHash hash);
static void forget_changes(void *arg);
static void note_version(const RaFeatureSet *fs, const RaMeasured *version, RaRequestKind kind,
						 TransactionId xid);
static RaRow *copy_row(const RaFeatureSet *fs, const RaRow *row);

void
ra_own_rows_note(const RaFeatureSet *fs, const RaMeasured *old, const RaMeasured *new,
				 TransactionId xid)
{
	Changed    *stream = find_changed(fs->stream_id, NULL, (RaEntityHash) {0});
	MemoryContext caller;

	if (ncopies >= MOST_COPIES)
		stream->state = RA_OWN_TOO_MANY;
	else if (stream->version != 0 && stream->version != fs->version)
		stream->state = RA_OWN_UNKNOWN;
	unlisted |= stream->state != RA_OWN_LISTED;
	if (stream->state != RA_OWN_LISTED)
		return;
	stream->version = fs->version;
	caller = MemoryContextSwitchTo(TopTransactionContext);
	if (old != NULL)
		note_version(fs, old, RA_REMOVE_ROW, xid);
	if (new != NULL)
		note_version(fs, new, RA_ADD_ROW, xid);
	MemoryContextSwitchTo(caller);
}

void
ra_own_rows_lose(int32 stream_id, bool referenced)
{
	Changed    *stream = find_changed(stream_id, NULL, (RaEntityHash) {0});

	stream->referenced |= referenced;
	if (!referenced && stream->state == RA_OWN_LISTED)
		stream->state = RA_OWN_UNKNOWN;
}

int
ra_own_rows_count(void)
{
	return changed == NULL ? 0 : unlisted ? INT_MAX : ncopies;
}

RaOwnRows
ra_own_rows(const RaFeatureSet *fs, int lookup, RaEntityHash hash, List **changes)
{
	const RaEntity *entity = &fs->entities[fs->lookups[lookup].entity];
	const Changed *stream;
	const Changed *window;
	ListCell   *lc;

	*changes = NIL;
	if (changed == NULL)
		return RA_OWN_LISTED;
	stream = find_changed(fs->stream_id, NULL, (RaEntityHash) {0});
	if (stream->state != RA_OWN_LISTED)
		return stream->state;
	if ((stream->version != 0 && stream->version != fs->version) ||
		(stream->referenced && entity->references != 0))
		return RA_OWN_UNKNOWN;
	window = find_changed(fs->stream_id, entity, hash);
	foreach(lc, window->state == RA_OWN_LISTED ? window->changes : NIL)
	{
		const Change *change = lfirst(lc);

		if (TransactionIdIsCurrentTransactionId(change->xid))
			*changes = lappend(*changes, ra_make_request(change->kind, change->row, lookup, NULL));
	}
	return window->state;
}

/* Return the entry of a window, or of the stream if there is no entity; create it if necessary */
static Changed *
find_changed(int32 stream_id, const RaEntity *entity, RaEntityHash hash)
{
	Changed		key = {entity != NULL ? entity->layout_hash : 0, hash, stream_id};
	Changed    *entry;
	bool		found;

	if (changed == NULL)
	{
		static MemoryContextCallback ended = {forget_changes};
		HASHCTL		ctl = {.keysize = offsetof(Changed, state), .entrysize = sizeof(Changed),
		.hcxt = TopTransactionContext};

		changed = hash_create("risk_alert own rows", 8, &ctl,
							  HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
		ncopies = 0;
		unlisted = false;
		MemoryContextRegisterResetCallback(TopTransactionContext, &ended);
	}
	entry = hash_search(changed, &key, HASH_ENTER, &found);
	if (!found)
		*entry = key;
	return entry;
}

/* Called when the transaction's memory is freed */
static void
forget_changes(void *arg)
{
	changed = NULL;
}

/* Add a version of a row to the changes of its shared windows. */
static void
note_version(const RaFeatureSet *fs, const RaMeasured *version, RaRequestKind kind,
			 TransactionId xid)
{
	Change	   *change = NULL;

	for (int e = 0; e < fs->nentities && version->row->timed; e++)
	{
		Changed    *window;
		ListCell   *lc;

		if (!fs->entities[e].shared || !version->ids[e].present)
			continue;
		window = find_changed(fs->stream_id, &fs->entities[e], version->ids[e].hash);
		if (list_length(window->changes) >= RA_MOST_OWN_ROWS)
			window->state = RA_OWN_TOO_MANY;
		unlisted |= window->state != RA_OWN_LISTED;
		if (window->state != RA_OWN_LISTED)
			continue;
		foreach(lc, version->first ? window->changes : NIL)
		{
			if (ra_is_version_of(((Change *) lfirst(lc))->row, version->row))
				window->state = RA_OWN_UNKNOWN;
		}
		if (change == NULL)
		{
			change = palloc(sizeof(Change));
			*change = (Change) {kind, copy_row(fs, version->row), xid};
			ncopies++;
		}
		window->changes = lappend(window->changes, change);
	}
}

/* Copy a row with the columns that owners get; the others are null */
static RaRow *
copy_row(const RaFeatureSet *fs, const RaRow *row)
{
	RaRow	   *copy = memcpy(palloc(sizeof(RaRow)), row, sizeof(RaRow));

	copy->values = palloc0(fs->ncaptured * sizeof(Datum));
	copy->nulls = palloc(fs->ncaptured * sizeof(bool));
	for (int i = 0; i < fs->ncaptured; i++)
	{
		Form_pg_attribute att = TupleDescAttr(fs->row->tts_tupleDescriptor, fs->captured[i] - 1);

		copy->nulls[i] = row->nulls[i] ||
			!bms_is_member(fs->captured[i], fs->placement->groups[false].columns);
		if (!copy->nulls[i])
			copy->values[i] = datumCopy(row->values[i], att->attbyval, att->attlen);
	}
	return copy;
}
