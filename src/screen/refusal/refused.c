/*
 * refused.c
 *	  Passes refused rows to the worker, which writes them to the table refused_event.
 *
 * The transaction that tried to store the row usually rolls back, which would undo anything it
 * wrote to a table.  So the session leaves a note in shared memory, and a worker of its database
 * inserts that in a transaction of its own.  Pending notes are lost in a crash.  So a refusal that
 * raises an alert goes to a file instead (refusal_file.c), as a note followed by the packed alert.
 * The file of a held payment has the payment's terms between the two (review/held.c).
 *
 * The memory is divided into fixed-size blocks, and a note takes as many as it needs.  Each worker
 * has a list of notes, oldest first.  A list may grow only while it is no larger than the remaining
 * free space.  So one list whose worker is not running leaves half of the blocks to the others, two
 * leave a third, and so on.  A note that does not fit is only counted (counters.c).
 *
 * The table gets long texts in clipped form.  For the worker's shadow rules, a note also has the
 * whole row if that fits and the list is short.
 *
 * Many sessions can write files faster than one worker processes them.  During such a backlog, an
 * entity's repeated attempts are numbered in a second series of files, which the worker processes
 * last.  So one entity cannot delay the alerts of the others.
 *
 * One lock protects everything.  It is held to copy one note or one list, and nothing under it can
 * throw.  Only the worker removes notes, after it has committed them.
 */
#include "postgres.h"

#include <unistd.h>

#include "access/htup_details.h"
#include "access/xact.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "storage/latch.h"
#include "storage/lmgr.h"
#include "storage/lwlock.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/datum.h"
#include "utils/fmgroids.h"
#include "utils/guc.h"
#include "utils/hsearch.h"
#include "utils/jsonb.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"

#include "alerts/hits.h"
#include "alerts/stopped.h"
#include "base/extension.h"
#include "capture/history/commit_order.h"
#include "features/define/json.h"
#include "features/eval/identity.h"
#include "rules/score/lifecycle.h"
#include "rules/score/score.h"
#include "runtime/shmem.h"
#include "screen/refusal/refusal_file.h"
#include "screen/refusal/refused.h"
#include "screen/review/details.h"
#include "screen/review/held.h"
#include "screen/stats/counters.h"

#define BLOCKS 8192				/* 4 MB, not touched until rows are refused */
#define BLOCK_SIZE 512
#define BLOCK_ROOM ((Size) BLOCK_SIZE - MAXIMUM_ALIGNOF)
#define NOTE_MAX (32 * BLOCK_ROOM)
#define NONE (-1)

/*
 * Once a list has more blocks than this, new notes omit the unclipped row, to leave room for others
 */
#define WHOLE_BLOCKS (BLOCKS / 16)

/* Delay between attempts to write notes after an error, and the number of attempts */
#define RETRY_MS 1000
#define MAX_TRIES 5

/* One transaction processes at most this many files, since queued events must wait meanwhile */
#define MAX_FILES 256

/* More waiting files than this wake even a busy worker, since they would delay a held payment */
#define FEW_FILES 3

/* The worker looks for newer files after it has processed 1/BACKLOG_PARTS of a backlog */
#define BACKLOG_PARTS 16

/* Delay before a failed file is tried again, unless it failed because of a lock */
#define FILE_RETRY_MS 10000

/*
 * The columns of refused_event that a note fills in; the last ones are left out if the note gets
 * too large
 */
typedef enum Column
{
	STREAM_ID, REFUSED_AT, EVENT_TIME, SCORE, VERSION,
	STREAM, ROLE, APPLICATION, EVENT_KEY, ENTITY, RULES, ERROR_TEXT, REASONS, EVENT, FEATURES,
	HITS,
	COLUMNS,
	FIRED = COLUMNS,			/* not in the table: IDs of the fired rules, for their statistics */
	WHOLE,						/* not in the table: the unclipped row; must be last in a note */
	FIELDS
} Column;

#define FIRST_TEXT STREAM		/* this and later fields are varlenas */

static const struct
{
	const char *name;
	Oid			type;
}			columns[COLUMNS] = {
	[STREAM_ID] = {"stream_id", INT4OID},
	[REFUSED_AT] = {"refused_at", TIMESTAMPTZOID},
	[EVENT_TIME] = {"event_time", TIMESTAMPTZOID},
	[SCORE] = {"score", INT4OID},
	[VERSION] = {"rule_set_version", INT8OID},
	[STREAM] = {"stream", TEXTOID},
	[ROLE] = {"role", TEXTOID},
	[APPLICATION] = {"application_name", TEXTOID},
	[EVENT_KEY] = {"event_key", TEXTOID},
	[ENTITY] = {"entity", TEXTOID},
	[RULES] = {"rules", TEXTARRAYOID},
	[ERROR_TEXT] = {"error", TEXTOID},
	[REASONS] = {"reasons", JSONBOID},
	[EVENT] = {"event", JSONBOID},
	[FEATURES] = {"features", JSONBOID},
	[HITS] = {"hits", JSONBOID}
};

/*
 * A refusal in contiguous memory; the varlena values follow, each MAXALIGNed.  It is also stored in
 * files that outlast an upgrade, so a change of the layout needs a new format (base/state_file.c).
 */
typedef struct Note
{
	uint32		size;			/* including the varlena values */
	bool		read;			/* see RaRefusal */
	uint8		held;			/* 0 unless RaRefusal.held; else 1, plus the number of details in
								 * the terms */
	int			text_max;		/* see RaRefusedEvent */
	bool		isnull[FIELDS];
	Datum		values[FIELDS]; /* for a varlena, its offset in the note */
} Note;

/* Return the bytes of the terms that follow a note in its file */
static inline int
terms_size(const Note *note)
{
	return note->held > 0 ? RA_TERMS_SIZE + (note->held - 1) * RA_DETAIL_SIZE : 0;
}

/* The argument and the results of describe() */
typedef struct Description
{
	const RaRefusal *refusal;
	bool		plain;			/* true to leave out the row's values */
	Note	   *note;
	RaAlertDraft *draft;		/* its alert, or NULL */
} Description;

/* Files that the worker processes together; the argument and the results of raise_alerts() */
typedef struct Portion
{
	List	   *files;
	List	   *done;			/* the files that may be removed after the commit */
	List	   *notes;			/* the notes of the files that had not been processed before */
} Portion;

/* The files that the worker has found in the directory */
typedef struct Listing
{
	MemoryContext cxt;
	List	   *files;			/* RaRefusalFile of this worker's streams */
	int			next;			/* index of the first one that has not been tried */
	uint64		refused;		/* RaShare.refused before the directory was read */
} Listing;

/* The files that have failed.  Listings leave them out until the delay has passed. */
typedef struct Failures
{
	HTAB	   *files;			/* set of RaRefusalId; NULL if there are none */
	TimestampTz since;			/* when the first of them failed */
	bool		locked;			/* true if one has failed because of a lock, so that drain() must
								 * wait */
} Failures;

typedef struct NoteBlock
{
	int			next;
	char		room[BLOCK_ROOM] pg_attribute_aligned(MAXIMUM_ALIGNOF);
} NoteBlock;

/* The notes for one worker; lists are indexed like the databases in RaShared */
typedef struct NoteList
{
	Oid			dboid;
	int			first;
	int			last;
	int			nblocks;
	int64		series;			/* ID of this worker's even series of files; the odd one follows
								 * it */
	int64		nfiles[2];		/* number of files in each of the two series */
} NoteList;

typedef struct Notes
{
	LWLock	   *lock;			/* protects all of this */
	int			nfree;
	int			free;			/* head of the list of freed blocks */
	int			untouched;		/* first block that has never been used */
	uint32		entities[1024]; /* hashes of the entities of recent files */
	NoteList	lists[RA_MAX_DATABASES][RA_MAX_WORKERS];
	NoteBlock	blocks[BLOCKS];
} Notes;

/* The rules that fired for a refused row */
typedef struct Uncounted
{
	int32		stream_id;
	int			nfired;
	int32		fired[FLEXIBLE_ARRAY_MEMBER];
} Uncounted;

static Notes *notes = NULL;

/* In the worker: refusals not yet added to the rules' counters, in TopMemoryContext */
static List *uncounted = NIL;

/*
 * The initial value makes a new worker list the files at once, since its predecessor may have left
 * some
 */
static Listing listing = {.refused = PG_UINT64_MAX};
static Failures failures = {NULL};

void		(*ra_refused_written_hook) (const RaRefusedEvent *refused, int n) = NULL;

static inline int
blocks_of(const Note *note)
{
	return (note->size + BLOCK_ROOM - 1) / BLOCK_ROOM;
}

/* Return a note's value of a column that is not NULL */
static inline Datum
value_of(const Note *note, Column column)
{
	return column < FIRST_TEXT ? note->values[column] :
		PointerGetDatum((const char *) note + note->values[column]);
}

/* Return the even ID of a new series of files.  The time only serves to make it unique. */
static inline int64
new_series(int share)
{
	return (GetCurrentTimestamp() * RA_MAX_WORKERS + share) * 2;
}

static bool retry_needs_worker(const RaRefusal *refusal);
static void describe(void *arg);
static bool deserves_alert(const RaRuleSet *rs, const RaScore *score);
static RaAlertDraft *draft_alert(const Description *description, const Note *note);
static bool keep_in_file(RaDatabase *db, const Description *description, bool *is_long);
static RaRefusalId next_file(RaDatabase *db, const Note *note);
static bool is_pausing(TimestampTz since, int ms);
static bool is_retry_due(void);
static void note_failure(const RaRefusalFile *file, bool locked);
static void list_files(const RaDatabase *db, uint64 refused);
static void process_files(List *files, List **done, List **pending);
static void raise_alerts(void *arg);
static bool is_recorded(const Note *note);
static void put(Note *note, Column column, Datum value);
static void put_text(Note *note, Column column, const char *text);
static void put_score(Note *note, const RaRefusal *refusal, bool plain);
static void put_fired(Note *note, const RaRuleSet *rs, const RaScore *score);
static bool keep(RaDatabase *db, Note *note, bool *is_long);
static NoteList *find_list(const RaDatabase *db, int share);
static void append(NoteList *list, int b);
static void reclaim(void);
static int	take_block(void);
static void remove_blocks(NoteList *list, int n);
static char *copy_notes(const NoteList *list, int nblocks);
static int64 *insert_notes(const List *pending);
static Datum column_array(const List *pending, Column column);
static void copy_for_hook(const Note *note, int64 id, MemoryContext cxt, RaRefusedEvent *refused);
static void keep_for_counting(const Note *note);
static SPIPlanPtr prepare_insert(void);


static void
init_area(void *memory, LWLockPadded *locks)
{
	notes = memory;
	memset(notes, 0, offsetof(Notes, blocks));
	notes->lock = &locks->lock;
	notes->nfree = BLOCKS;
	notes->free = NONE;
}

const RaShmemArea ra_refused_shmem = {
	.name = "risk_alert refused", .size = sizeof(Notes), .tranche = "risk_alert_refused",
	.nlocks = 1, .init = init_area
};


/*
 * The session's side
 */

Jsonb *
ra_refused_note(const RaRefusal *refusal)
{
	RaDatabase *db = ra_my_database();
	Description description = {.refusal = refusal};
	bool		is_long = false;
	bool		described = notes != NULL && ra_attempt(GetUserId(), describe, &description) == NULL;

	/* an output function may have failed; then try without the row's values */
	description.plain = !described;
	if (!described && notes != NULL)
		described = ra_attempt(GetUserId(), describe, &description) == NULL;

	if (!described ||
		!(keep_in_file(db, &description, &is_long) ||
		  (db != NULL && keep(db, description.note, &is_long))))
		ra_screen_count(refusal->stream_id, RA_SCREEN_UNRECORDED);
	else if (refusal->held || is_long || retry_needs_worker(refusal))
		ra_wake_workers_of(RA_STREAM_BIT(refusal->stream_id));
	else if (description.draft != NULL)
		ra_wake_idle_workers(RA_STREAM_BIT(refusal->stream_id));
	else
		ra_wake_workers_later(RA_STREAM_BIT(refusal->stream_id));
	if (!described || description.plain || description.note->isnull[REASONS])
		return NULL;
	return (Jsonb *) ((char *) description.note + description.note->values[REASONS]);
}

/*
 * Should the worker be woken at once for the sake of the client's next attempt?  It should if
 * features count refused rows, or if the worker has to load this row's windows into the cache.
 */
static bool
retry_needs_worker(const RaRefusal *refusal)
{
	for (int e = 0; refusal->rs != NULL && e < refusal->rs->fs.nentities; e++)
	{
		if (refusal->rs->fs.entities[e].counts != RA_COUNTS_STORED)
			return true;
	}
	return refusal->read;
}

static void
describe(void *arg)
{
	Description *description = arg;
	const RaRefusal *refusal = description->refusal;
	RaRuleSet  *rs = refusal->rs;
	int			level = ra_settings_enter_scoring();
	Note	   *note = memset(palloc(NOTE_MAX), 0, MAXALIGN(sizeof(Note)));
	Jsonb	   *event = NULL;

	note->size = MAXALIGN(sizeof(Note));
	note->read = refusal->read;
	note->held = refusal->held ? 1 + (VARSIZE(DatumGetPointer(refusal->terms)) - VARHDRSZ - RA_TERMS_SIZE) / RA_DETAIL_SIZE : 0;
	memset(note->isnull, true, sizeof(note->isnull));
	put(note, STREAM_ID, Int32GetDatum(refusal->stream_id));
	put(note, REFUSED_AT, TimestampTzGetDatum(GetCurrentTimestamp()));
	put_text(note, STREAM, rs != NULL ? rs->fs.name : refusal->table);
	put_text(note, ROLE, GetUserNameFromId(GetSessionUserId(), true));
	put_text(note, APPLICATION, application_name);
	put_text(note, ERROR_TEXT, refusal->error);
	if (rs != NULL)
	{
		put(note, VERSION, Int64GetDatum(rs->fs.version));
		ra_row_identify(&rs->fs, refusal->row);
		if (refusal->row->timed)
			put(note, EVENT_TIME, TimestampTzGetDatum(refusal->row->time));
	}
	if (rs != NULL && !description->plain)
	{
		/* features need the row's values, so shorten long texts until the row fits */
		for (int max = RA_REFUSED_TEXT_MAX; max > 0 && note->isnull[EVENT]; max /= 10)
		{
			event = ra_with_currency(&rs->fs, ra_row_json(&rs->fs, refusal->row, max),
									 refusal->slot);
			note->text_max = max;
			put(note, EVENT, JsonbPGetDatum(event));
		}
		put_text(note, EVENT_KEY, ra_key_text(&rs->fs, refusal->row));
	}
	if (refusal->score != NULL)
		put_score(note, refusal, description->plain);

	/* a text longer than NOTE_MAX makes the row too large, so put() omits it */
	if (event != NULL && ra_clipped_columns(&rs->fs, event, note->text_max) != NULL)
		put(note, WHOLE,
			JsonbPGetDatum(ra_with_currency(&rs->fs, ra_row_json(&rs->fs, refusal->row, NOTE_MAX),
											refusal->slot)));
	description->draft = refusal->repeated ? NULL : draft_alert(description, note);
	ra_settings_leave(level);
	description->note = note;
}

/*
 * Do the fired rules call for an alert?  Rules that refuse quietly, such as limits, do not count.
 */
static bool
deserves_alert(const RaRuleSet *rs, const RaScore *score)
{
	int			points = 0;

	for (int i = 0; i < score->nfired; i++)
	{
		const RaRule *rule = ra_score_fired(rs, score, i);

		if (rule->refuses_quietly)
			continue;
		if (rule->alert_on_refusal || (rule->decides && ra_is_alert(rule->decision)))
			return true;
		points += rule->worth;
	}
	return points > 0 && points >= Min(rs->review_at, rs->deny_at);
}

/* Return the alert of a refusal, if the row is held or its rules call for one */
static RaAlertDraft *
draft_alert(const Description *description, const Note *note)
{
	const RaRefusal *refusal = description->refusal;
	const RaScore *score = refusal->score;
	bool		wanted = refusal->held ||
		(score != NULL && score->lead >= 0 && (refusal->alerts || deserves_alert(refusal->rs, score)));
	RaScore		stopped;
	RaRow		row;
	RaAlertDraft *draft;

	if (!wanted)
		return NULL;
	row = *refusal->row;
	if (!row.timed)
		row.time = DatumGetTimestampTz(note->values[REFUSED_AT]);
	if (score == NULL || score->lead < 0)
		return ra_alert_unscored(ra_read_stream(refusal->stream_id, NULL),
								 ra_key_text(&refusal->rs->fs, &row), row.time,
								 refusal->error != NULL ? "on_failure" : "review_at",
								 refusal->error != NULL ? "the row could not be scored" : "every row is reviewed");
	stopped = *score;
	stopped.decision = refusal->held ? RA_REVIEW : RA_DENY;
	draft = ra_alert_draft(CurrentMemoryContext, refusal->rs, NULL, &row, &stopped,
						   description->plain);
	return ra_alert_snoozed(draft) && !refusal->held ? NULL : draft;
}

/*
 * Write a refusal that has an alert to a file, and set *is_long as keep() does.  Returns false for
 * any other refusal.
 */
static bool
keep_in_file(RaDatabase *db, const Description *description, bool *is_long)
{
	RaShare    *share;
	int32		stream_id = description->refusal->stream_id;
	StringInfoData data;
	Size		len;
	char	   *alert;

	if (description->draft == NULL)
		return false;
	alert = ra_alert_pack(description->draft, &len);
	initStringInfo(&data);
	appendBinaryStringInfo(&data, (const char *) description->note, (int) description->note->size);
	if (description->note->held)
		appendBinaryStringInfo(&data, VARDATA(DatumGetPointer(description->refusal->terms)), terms_size(description->note));
	appendBinaryStringInfo(&data, alert, (int) len);
	if (!ra_refusal_file_write(stream_id, next_file(db, description->note), &data))
		ereport(ERROR,
				(errcode(ERRCODE_IO_ERROR),
				 errmsg("could not record the alert of a refused row"),
				 errhint("The server's log says why.")));

	/* without a worker, the file waits until one starts */
	if (db == NULL)
		return true;
	LWLockAcquire(notes->lock, LW_EXCLUSIVE);
	share = &db->shares[ra_share_of(db, stream_id)];
	*is_long = pg_atomic_add_fetch_u64(&share->refused, 1) >
		pg_atomic_read_u64(&share->refused_written) + FEW_FILES;
	LWLockRelease(notes->lock);
	return true;
}

/* Choose the series and the number of a note's file */
static RaRefusalId
next_file(RaDatabase *db, const Note *note)
{
	int32		stream_id = DatumGetInt32(note->values[STREAM_ID]);
	uint32		hash = stream_id +
		(note->isnull[ENTITY] ? 0 : datum_image_hash(value_of(note, ENTITY), false, -1));
	uint32	   *recent = &notes->entities[hash % lengthof(notes->entities)];
	RaShare    *share;
	NoteList   *list;
	RaRefusalId id;
	bool		yields;

	/*
	 * Without a worker, start a new series.  Another session may start the same one, so the PID
	 * serves as the file's number.
	 */
	if (db == NULL)
		return (RaRefusalId) {new_series(0), MyProcPid};
	LWLockAcquire(notes->lock, LW_EXCLUSIVE);
	share = &db->shares[ra_share_of(db, stream_id)];
	list = find_list(db, (int) (share - db->shares));
	yields = *recent == hash && pg_atomic_read_u64(&share->refused) >
		pg_atomic_read_u64(&share->refused_written) + MAX_FILES;
	*recent = hash;
	id = (RaRefusalId) {list->series + yields, ++list->nfiles[yields]};
	LWLockRelease(notes->lock);
	return id;
}

/* Add the score, rules, reasons, features and hits, in the same form as in an alert */
static void
put_score(Note *note, const RaRefusal *refusal, bool plain)
{
	RaRuleSet  *rs = refusal->rs;
	const RaScore *score = refusal->score;
	Datum	   *names = palloc(Max(score->nfired, 1) * sizeof(Datum));
	const RaColumns *columns;
	char	   *entity = plain ? NULL : ra_score_entity(rs, score, refusal->row, &columns);

	for (int i = 0; i < score->nfired; i++)
		names[i] = CStringGetTextDatum(rs->rules[score->fired[i]].expr.name);
	put(note, SCORE, Int32GetDatum(score->score));
	put(note, RULES, PointerGetDatum(construct_array(names, score->nfired, TEXTOID, -1, false,
													 TYPALIGN_INT)));
	put_fired(note, rs, score);
	if (entity != NULL)
		put_text(note, ENTITY, entity);
	put(note, REASONS, JsonbPGetDatum(ra_score_reasons(rs, score, plain)));
	put(note, FEATURES, JsonbPGetDatum(ra_score_features(rs, plain || score->partial)));

	/* show fewer entries until they fit */
	for (int limit = RA_MAX_HITS; limit > 0 && note->isnull[HITS]; limit /= 2)
	{
		Datum		lines = ra_hits(rs, score, limit).lines;

		if (lines == (Datum) 0)
			break;
		put(note, HITS, lines);
	}
}

/*
 * Add the IDs of the rules that fired, including those that do not count because the row is outside
 * their rollout
 */
static void
put_fired(Note *note, const RaRuleSet *rs, const RaScore *score)
{
	int			n = score->nfired + score->nshadow;
	Datum	   *ids = palloc(Max(n, 1) * sizeof(Datum));

	for (int i = 0; i < n; i++)
	{
		int			place = i < score->nfired ? i : rs->nrules - 1 - (i - score->nfired);

		ids[i] = Int32GetDatum(rs->rules[score->fired[place]].expr.id);
	}
	put(note, FIRED, PointerGetDatum(construct_array(ids, n, INT4OID, sizeof(int32), true,
													 TYPALIGN_INT)));
}

static void
put(Note *note, Column column, Datum value)
{
	if (column >= FIRST_TEXT)
	{
		Size		size = VARSIZE_ANY(DatumGetPointer(value));

		if (size > NOTE_MAX - note->size)
			return;
		memcpy((char *) note + note->size, DatumGetPointer(value), size);
		memset((char *) note + note->size + size, 0, MAXALIGN(size) - size);
		value = note->size;
		note->size += MAXALIGN(size);
	}
	note->values[column] = value;
	note->isnull[column] = false;
}

static void
put_text(Note *note, Column column, const char *text)
{
	if (text != NULL)
		put(note, column, CStringGetTextDatum(text));
}

/*
 * Append the note to its worker's list; false if there is no room.  Sets *is_long if the list is so
 * long that the worker should be woken at once.
 */
static bool
keep(RaDatabase *db, Note *note, bool *is_long)
{
	int			needed;
	NoteList   *list;
	bool		fits;
	int			share;

	LWLockAcquire(notes->lock, LW_EXCLUSIVE);
	share = ra_share_of(db, DatumGetInt32(note->values[STREAM_ID]));
	list = find_list(db, share);
	if (list->nblocks > WHOLE_BLOCKS && !note->isnull[WHOLE])
	{
		note->size = note->values[WHOLE];
		note->isnull[WHOLE] = true;
	}
	*is_long = list->nblocks > WHOLE_BLOCKS / 4;
	needed = blocks_of(note);
	if (list->nblocks + needed > notes->nfree)
		reclaim();
	fits = list->nblocks + needed <= notes->nfree;
	for (int i = 0; fits && i < needed; i++)
	{
		int			b = take_block();

		memcpy(notes->blocks[b].room, (char *) note + i * BLOCK_ROOM,
			   Min(BLOCK_ROOM, note->size - i * BLOCK_ROOM));
		append(list, b);
	}
	if (fits)
		pg_atomic_fetch_add_u64(&db->shares[share].refused, 1);
	LWLockRelease(notes->lock);
	return fits;
}


/* The following functions manage lists and blocks.  The caller must hold the lock. */

static NoteList *
find_list(const RaDatabase *db, int share)
{
	NoteList   *list = &notes->lists[db - ra_shared->databases][share];

	Assert(LWLockHeldByMeInMode(notes->lock, LW_EXCLUSIVE));

	/* discard notes of a database that had this slot before */
	if (list->dboid != db->dboid)
	{
		remove_blocks(list, list->nblocks);
		*list = (NoteList) {.dboid = db->dboid, .series = new_series(share)};
	}
	return list;
}

/* Free the notes of databases that no longer have a slot */
static void
reclaim(void)
{
	for (int i = 0; i < RA_MAX_DATABASES; i++)
	{
		for (int k = 0; k < RA_MAX_WORKERS; k++)
			if (notes->lists[i][k].nblocks > 0)
				(void) find_list(&ra_shared->databases[i], k);
	}
}

/* Append a block that was just allocated, or is being moved from another list */
static void
append(NoteList *list, int b)
{
	if (list->nblocks++ == 0)
		list->first = b;
	else
		notes->blocks[list->last].next = b;
	list->last = b;
}

static int
take_block(void)
{
	int			b = notes->free;

	if (b == NONE)
		b = notes->untouched++;
	else
		notes->free = notes->blocks[b].next;
	Assert(notes->nfree > 0 && b >= 0 && b < BLOCKS);
	notes->nfree--;
	return b;
}

/* Free the first n blocks of the list */
static void
remove_blocks(NoteList *list, int n)
{
	Assert(LWLockHeldByMeInMode(notes->lock, LW_EXCLUSIVE));
	Assert(n <= list->nblocks);
	for (int i = 0; i < n; i++)
	{
		int			b = list->first;

		list->first = notes->blocks[b].next;
		notes->blocks[b].next = notes->free;
		notes->free = b;
	}
	list->nblocks -= n;
	notes->nfree += n;
}


/*
 * The worker's side
 */

void
ra_refused_divide(RaDatabase *db)
{
	NoteList	all = {.dboid = db->dboid};
	List	   *files;
	ListCell   *lc;

	Assert(ra_is_worker() && ra_my_share == 0);
	if (notes == NULL)
		return;

	/*
	 * Count each waiting file and note for its new worker, including files from before a restart.
	 * The counts of the former workers are never marked as written, so drain() keeps waiting until
	 * it notices the new division.
	 */
	files = ra_refusal_file_list();
	foreach(lc, files)
	{
		const RaRefusalFile *file = lfirst(lc);

		pg_atomic_fetch_add_u64(&db->shares[ra_share_of(db, file->stream_id)].refused, 1);
	}
	list_free_deep(files);
	LWLockAcquire(notes->lock, LW_EXCLUSIVE);
	for (int k = 0; k < RA_MAX_WORKERS; k++)
	{
		NoteList   *list = find_list(db, k);

		for (int i = 0, b = list->first; i < list->nblocks; i++)
		{
			int			next = notes->blocks[b].next;

			append(&all, b);
			b = next;
		}
		list->nblocks = 0;
	}
	for (int i = 0, b = all.first; i < all.nblocks;)
	{
		const Note *note = (const Note *) notes->blocks[b].room;
		int			n = blocks_of(note);
		int			share = ra_share_of(db, DatumGetInt32(note->values[STREAM_ID]));

		pg_atomic_fetch_add_u64(&db->shares[share].refused, 1);
		for (int end = i + n; i < end; i++)
		{
			int			next = notes->blocks[b].next;

			append(&notes->lists[db - ra_shared->databases][share], b);
			b = next;
		}
	}
	LWLockRelease(notes->lock);
}

void
ra_refused_write(void)
{
	static bool started = false;
	static int	tries = 0;
	static TimestampTz tried_at = 0;
	static MemoryContext written_cxt = NULL;
	RaRefusedEvent *written;
	int			nwritten = 0;
	RaDatabase *db = ra_my_database();
	RaShare    *share = db != NULL ? &db->shares[ra_my_share] : NULL;
	uint64		reached;
	NoteList   *list;
	Oid			relid;
	char	   *copy;
	int			nblocks;
	List	   *pending = NIL;
	List	   *files = NIL;
	List	   *done = NIL;
	int64	   *ids;
	bool		continues = listing.next < list_length(listing.files);
	int			end;
	ListCell   *lc;

	Assert(ra_is_worker() && !IsTransactionState());

	/*
	 * skip a new worker's first call: the hook needs state that the worker's first batch sets up
	 * afterwards
	 */
	if (!started)
	{
		started = true;
		SetLatch(MyLatch);
		return;
	}
	if (notes == NULL || db == NULL)
		return;
	reached = pg_atomic_read_u64(&share->refused);
	if (tries > 0 ? is_pausing(tried_at, RETRY_MS) :
		!continues && reached == listing.refused && !is_retry_due())
		return;

	SetCurrentStatementStartTimestamp();
	StartTransactionCommand();
	PushActiveSnapshot(GetTransactionSnapshot());

	/* scoring must not wait because somebody has locked the table */
	relid = ra_extension_relid("refused_event");
	if (!OidIsValid(relid) || !ConditionalLockRelationOid(relid, RowExclusiveLock) ||
		!ConditionalLockRelationOid(ra_extension_relid("refusal_progress"), RowExclusiveLock))
	{
		PopActiveSnapshot();
		CommitTransactionCommand();
		return;
	}
	LWLockAcquire(notes->lock, LW_EXCLUSIVE);
	list = find_list(db, ra_my_share);
	nblocks = list->nblocks;
	LWLockRelease(notes->lock);
	copy = copy_notes(list, nblocks);
	tried_at = GetCurrentTimestamp();
	tries++;
	if (written_cxt == NULL)
		written_cxt = AllocSetContextCreate(TopMemoryContext, "risk_alert refused rows",
											ALLOCSET_DEFAULT_SIZES);
	MemoryContextReset(written_cxt);
	SPI_connect();
	if (!continues ||
		(reached != listing.refused && listing.next > list_length(listing.files) / BACKLOG_PARTS))
		list_files(db, reached);
	end = Min(listing.next + MAX_FILES, list_length(listing.files));
	for (int i = listing.next; i < end; i++)
	{
		if (tries <= MAX_TRIES)
			files = lappend(files, list_nth(listing.files, i));
		else
			note_failure(list_nth(listing.files, i), false);
	}
	if (files != NIL)
		process_files(files, &done, &pending);
	if (done != NIL)
		ra_refusal_files_done(done);
	for (int b = 0; b < nblocks; b += blocks_of(llast(pending)))
		pending = lappend(pending, copy + b * BLOCK_ROOM);
	written = MemoryContextAlloc(written_cxt, (list_length(pending) + 1) * sizeof(RaRefusedEvent));
	foreach(lc, tries == 1 ? pending : NIL)
		keep_for_counting(lfirst(lc));
	ids = tries <= MAX_TRIES && pending != NIL ? insert_notes(pending) : NULL;
	foreach(lc, pending)
	{
		const Note *note = lfirst(lc);
		int64		id = ids != NULL ? ids[foreach_current_index(lc)] : 0;

		if (ids == NULL)
			ra_screen_count(DatumGetInt32(note->values[STREAM_ID]), RA_SCREEN_UNRECORDED);
		else if (id != 0 && !note->isnull[EVENT] && !note->isnull[EVENT_TIME])
			copy_for_hook(note, id, written_cxt, &written[nwritten++]);
	}
	MemoryContextSwitchTo(written_cxt);
	done = list_copy(done);
	SPI_finish();

	/*
	 * record the commit order, so that a backtest knows which open transactions may see these rows
	 */
	if (nwritten > 0)
		ra_commit_order_note(GetTopTransactionId());

	/* a crash loses pending notes anyway, so wait for the WAL flush only before removing files */
	if (done != NIL)
		ForceSyncCommit();
	(void) set_config_option("synchronous_commit", "off", PGC_USERSET, PGC_S_SESSION,
							 GUC_ACTION_LOCAL, true, 0, false);
	PopActiveSnapshot();
	CommitTransactionCommand();

	foreach(lc, done)
		(void) unlink(((RaRefusalFile *) lfirst(lc))->path);
	listing.next = end;

	LWLockAcquire(notes->lock, LW_EXCLUSIVE);
	remove_blocks(list, nblocks);
	LWLockRelease(notes->lock);
	tries = 0;
	if (ra_refused_written_hook != NULL && nwritten > 0)
		ra_refused_written_hook(written, nwritten);
	MemoryContextReset(written_cxt);
	pg_atomic_fetch_add_u64(&db->refused_changes, 1);

	/*
	 * Come back at once if there is more to do.  A call that continued a backlog may have consumed
	 * the wake-up for newer files.
	 */
	if (continues || end < list_length(listing.files))
		SetLatch(MyLatch);
	if (end == list_length(listing.files) && !failures.locked)
		pg_atomic_write_u64(&share->refused_written, listing.refused);
	ConditionVariableBroadcast(&db->drain_cv);
}

/* Have fewer than ms milliseconds passed?  A clock that is set back ends the pause. */
static bool
is_pausing(TimestampTz since, int ms)
{
	TimestampTz now = GetCurrentTimestamp();

	return now >= since && now < TimestampTzPlusMilliseconds(since, ms);
}

static bool
is_retry_due(void)
{
	return failures.files != NULL &&
		!is_pausing(failures.since, failures.locked ? RETRY_MS : FILE_RETRY_MS);
}

static void
note_failure(const RaRefusalFile *file, bool locked)
{
	HASHCTL		ctl = {.keysize = sizeof(RaRefusalId), .entrysize = sizeof(RaRefusalId)};

	if (failures.files == NULL)
		failures = (Failures) {hash_create("risk_alert failed files", 16, &ctl,
										   HASH_ELEM | HASH_BLOBS), GetCurrentTimestamp()};
	failures.locked |= locked;
	(void) hash_search(failures.files, &file->id, HASH_ENTER, NULL);
}

/*
 * List the worker's files again.  The caller must have read "refused" before this call, so that it
 * counts no file that the listing misses.
 */
static void
list_files(const RaDatabase *db, uint64 refused)
{
	MemoryContext caller;
	ListCell   *lc;

	if (is_retry_due())
	{
		hash_destroy(failures.files);
		failures = (Failures) {NULL};
	}
	if (listing.cxt == NULL)
		listing.cxt = AllocSetContextCreate(TopMemoryContext, "risk_alert refusal files",
											ALLOCSET_DEFAULT_SIZES);
	MemoryContextReset(listing.cxt);
	listing = (Listing) {.cxt = listing.cxt, .refused = refused};
	caller = MemoryContextSwitchTo(listing.cxt);
	foreach(lc, ra_refusal_file_list())
	{
		RaRefusalFile *file = lfirst(lc);

		if (ra_share_of(db, file->stream_id) == ra_my_share &&
			(failures.files == NULL || !hash_search(failures.files, &file->id, HASH_FIND, NULL)))
			listing.files = lappend(listing.files, file);
	}
	MemoryContextSwitchTo(caller);
}

/*
 * Raise the alerts of files, and append the results of raise_alerts() to *done and *pending.  After
 * an error each half is tried by itself, so that a file that fails does not hold up the others.
 */
static void
process_files(List *files, List **done, List **pending)
{
	Portion		portion = {files};
	char	   *failure = ra_attempt(GetUserId(), raise_alerts, &portion);
	int			half = list_length(files) / 2;

	if (failure == NULL)
	{
		*done = list_concat(*done, portion.done);
		*pending = list_concat(*pending, portion.notes);
	}
	else if (half > 0)
	{
		process_files(list_copy_head(files, half), done, pending);
		process_files(list_copy_tail(files, half), done, pending);
	}
	else
	{
		note_failure(linitial(files), ra_attempt_errcode() == ERRCODE_LOCK_NOT_AVAILABLE);
		ereport(WARNING, (errmsg("could not raise the alert in file \"%s\": %s",
								 ((RaRefusalFile *) linitial(files))->path, failure)));
	}
}

/* A step of ra_attempt(): read a Portion's files, open their reviews, and write their alerts */
static void
raise_alerts(void *arg)
{
	static RaStreamCounters counters;
	Portion    *portion = arg;
	ListCell   *lc;

	ra_alert_begin();
	foreach(lc, portion->files)
	{
		RaRefusalFile *file = lfirst(lc);
		bool		is_done = ra_refusal_file_is_done(file);
		StringInfo	data = is_done ? NULL : ra_refusal_file_read(file->path);
		Note	   *note = data != NULL ? (Note *) data->data : NULL;
		RaAlertDraft *draft;
		Size		alert_at;

		if (is_done || note != NULL)
			portion->done = lappend(portion->done, file);
		if (note == NULL || (file->id.series == RA_OLD_SERIES && is_recorded(note)))
			continue;
		alert_at = note->size + terms_size(note);
		draft = ra_alert_unpack(data->data + alert_at, data->len - alert_at, &counters);
		ra_alert_of_refusal(draft, note->isnull[EVENT] ? (Datum) 0 : value_of(note, EVENT));
		if (!note->held ||
			ra_held_open_review(draft, data->data + note->size, terms_size(note),
								DatumGetTimestampTz(note->values[REFUSED_AT])))
			ra_alert_add(draft);
		portion->notes = lappend(portion->notes, note);
	}
	(void) ra_alert_write(true);
}

/* Is the note in table refused_event?  Version 0.6 kept no other record of a processed file. */
static bool
is_recorded(const Note *note)
{
	bool		has_key = !note->isnull[EVENT_KEY];

	if (SPI_execute_with_args("SELECT FROM risk_alert.refused_event WHERE stream_id = $1"
							  " AND refused_at = $2 AND COALESCE(event_key = $3, true)", 3,
							  (Oid[]) {INT4OID, TIMESTAMPTZOID, TEXTOID},
							  (Datum[]) {note->values[STREAM_ID], note->values[REFUSED_AT],
										 has_key ? value_of(note, EVENT_KEY) : (Datum) 0},
							  has_key ? NULL : "  n", true, 1) != SPI_OK_SELECT)
		elog(ERROR, "could not read the refused rows");
	return SPI_processed > 0;
}

/*
 * Copy the first blocks of the list into consecutive memory.  nblocks must have been read under the
 * lock: keep() appends a note block by block, so any other count may end in the middle of a note.
 * The blocks are still there, since only this worker removes them.
 */
static char *
copy_notes(const NoteList *list, int nblocks)
{
	char	   *copy = palloc(Max(nblocks, 1) * BLOCK_ROOM);
	int			b;

	LWLockAcquire(notes->lock, LW_SHARED);
	b = list->first;
	for (int i = 0; i < nblocks; i++)
	{
		memcpy(copy + i * BLOCK_ROOM, notes->blocks[b].room, BLOCK_ROOM);
		b = notes->blocks[b].next;
	}
	LWLockRelease(notes->lock);
	return copy;
}

/*
 * Insert notes into refused_event, and return their IDs; 0 if a trigger has skipped the row.  It is
 * one statement, since preparing the table's indexes costs more than a row does.
 */
static int64 *
insert_notes(const List *pending)
{
	static SPIPlanPtr plan = NULL;
	int64	   *ids = palloc0(list_length(pending) * sizeof(int64));
	Datum		arrays[COLUMNS];
	uint64		row = 0;
	ListCell   *lc;

	if (plan == NULL)
		plan = prepare_insert();
	for (int c = 0; c < COLUMNS; c++)
		arrays[c] = column_array(pending, c);
	if (SPI_execute_plan(plan, arrays, NULL, false, 0) != SPI_OK_INSERT_RETURNING)
		elog(ERROR, "could not write what was refused");
	foreach(lc, pending)
	{
		Datum		values[2];
		bool		nulls[2];

		if (row == SPI_processed)
			break;
		heap_deform_tuple(SPI_tuptable->vals[row], SPI_tuptable->tupdesc, values, nulls);
		if (SPI_processed < (uint64) list_length(pending) &&
			DatumGetTimestampTz(values[1]) != DatumGetTimestampTz(value_of(lfirst(lc), REFUSED_AT)))
			continue;
		ids[foreach_current_index(lc)] = DatumGetInt64(values[0]);
		row++;
	}
	SPI_freetuptable(SPI_tuptable);
	return ids;
}

/*
 * Return the element type of the array in which a column is passed.  RULES goes as text, since
 * arrays cannot nest.
 */
static inline Oid
passed_type(Column column)
{
	return column == RULES ? TEXTOID : columns[column].type;
}

/* Return an array of the notes' values of a column */
static Datum
column_array(const List *pending, Column column)
{
	ArrayBuildState *array = initArrayResult(passed_type(column), CurrentMemoryContext, false);
	FmgrInfo	output;
	ListCell   *lc;

	fmgr_info(F_ARRAY_OUT, &output);
	foreach(lc, pending)
	{
		const Note *note = lfirst(lc);
		Datum		value = note->isnull[column] ? (Datum) 0 : value_of(note, column);

		if (column == RULES && !note->isnull[column])
			value = CStringGetTextDatum(OutputFunctionCall(&output, value));
		(void) accumArrayResult(array, value, note->isnull[column], passed_type(column),
								CurrentMemoryContext);
	}
	return makeArrayResult(array, CurrentMemoryContext);
}

/* Copy what ra_refused_written_hook needs, since the note is freed with the transaction */
static void
copy_for_hook(const Note *note, int64 id, MemoryContext cxt, RaRefusedEvent *refused)
{
	MemoryContext old = MemoryContextSwitchTo(cxt);

	refused->stream_id = DatumGetInt32(note->values[STREAM_ID]);
	refused->refused_id = id;
	refused->event = DatumGetJsonbPCopy(value_of(note, EVENT));
	refused->read = note->read;
	refused->text_max = note->text_max;
	refused->whole = note->isnull[WHOLE] ? NULL : DatumGetJsonbPCopy(value_of(note, WHOLE));
	MemoryContextSwitchTo(old);
}

/*
 * Keep the fired rules for ra_refused_count().  That runs in the next batch, which can load the
 * stream's current rule set.
 */
static void
keep_for_counting(const Note *note)
{
	ArrayType  *fired;
	MemoryContext caller;
	Uncounted  *row;
	int			n;

	if (note->isnull[FIRED])
		return;
	fired = (ArrayType *) ((char *) note + note->values[FIRED]);
	n = ArrayGetNItems(ARR_NDIM(fired), ARR_DIMS(fired));
	caller = MemoryContextSwitchTo(TopMemoryContext);
	row = palloc(offsetof(Uncounted, fired) + n * sizeof(int32));
	row->stream_id = DatumGetInt32(note->values[STREAM_ID]);
	row->nfired = n;
	memcpy(row->fired, ARR_DATA_PTR(fired), n * sizeof(int32));
	uncounted = lappend(uncounted, row);
	MemoryContextSwitchTo(caller);
}

void
ra_refused_count(bool (*rules_of) (int32 stream_id, RaRuleSet **rs))
{
	/* from the end, where deleting from a list is cheap */
	for (int i = list_length(uncounted) - 1; i >= 0; i--)
	{
		Uncounted  *row = list_nth(uncounted, i);
		RaRuleSet  *rs;

		if (!rules_of(row->stream_id, &rs))
			continue;
		if (rs != NULL)
			ra_score_count(rs, row->nfired, row->fired);
		uncounted = list_delete_nth_cell(uncounted, i);
		pfree(row);
	}
}

/* Prepare the INSERT of a refused row */
static SPIPlanPtr
prepare_insert(void)
{
	Oid			types[COLUMNS];
	StringInfoData names;
	StringInfoData params;
	SPIPlanPtr	plan;

	initStringInfo(&names);
	initStringInfo(&params);
	for (int c = 0; c < COLUMNS; c++)
	{
		types[c] = get_array_type(passed_type(c));
		appendStringInfo(&names, "%s%s", c > 0 ? ", " : "", columns[c].name);
		appendStringInfo(&params, "%spg_catalog.unnest($%d)%s", c > 0 ? ", " : "", c + 1,
						 c == RULES ? "::pg_catalog.text[]" : "");
	}
	plan = SPI_prepare_cursor(psprintf("INSERT INTO risk_alert.refused_event (%s) SELECT %s"
									   " RETURNING refused_id, refused_at", names.data, params.data),
							  COLUMNS, types, CURSOR_OPT_GENERIC_PLAN);
	if (plan == NULL)
		elog(ERROR, "could not prepare a statement: %s", SPI_result_code_string(SPI_result));
	SPI_keepplan(plan);
	return plan;
}
