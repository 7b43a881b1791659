/*
 * timers.c
 *	  Schedules and evaluates the rules that wait for some time after an event.
 *
 * Table risk_alert.timer has one row, a timer, for each event that such a rule has yet to evaluate.
 * The row holds the longest wait that the event has been evaluated for, not the time when it is
 * due, so a timer stays valid when the rules' waits change.  Timers are written in the transaction
 * that moves the queue position or raises their alerts.  So each is evaluated once, also across
 * crashes.  Events also get timers for rules whose status is "draft", since a rule's status counts
 * only when the wait ends.
 *
 * A wait that is new for its stream also applies to stored events.  The change of the rule leaves a
 * request for that in the same table (see _cover_wait()): a row without a key, whose "waited" is
 * the negated wait.  The request asks for timers for all events that are later than the request's
 * event_time.  The worker creates them in portions, in order of time, and advances the request.
 * Meanwhile it evaluates none of the stream's timers, since an event whose timer is gone would get
 * another one.
 *
 * An event that a rule has missed has a timer for that rule too; see owed.c.  While the rule still
 * fails, one of its timers is tried from time to time, each in turn.
 *
 * If subscriptions feed the stream, a wait ends only when they have delivered all rows up to the
 * end of the wait.
 *
 * The worker remembers when each stream's next timer is due, and reads the table only then.  It
 * also remembers that timer's key, and starts its index scans there.  While an old snapshot is
 * open, as during pg_dump, the scans would otherwise step over all timers that were deleted since
 * that snapshot.
 */
#include "postgres.h"

#include "access/table.h"
#include "access/xact.h"
#include "catalog/pg_type.h"
#include "miscadmin.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"

#include "alerts/rows.h"
#include "features/define/columns.h"
#include "features/define/owner.h"
#include "features/eval/trial.h"
#include "features/load/table_rows.h"
#include "rules/ddl/restore.h"
#include "rules/load/catalog/published.h"
#include "rules/score/waited.h"
#include "runtime/shmem.h"
#include "worker/queue/subscriptions.h"
#include "worker/score/owed.h"
#include "worker/score/scoring.h"
#include "worker/score/timers.h"
#include "worker/state/failure.h"
#include "worker/state/streams.h"
#include "worker/state/transaction.h"

/* Maximum number of timers that one transaction evaluates for a stream */
#define PORTION 1000

/*
 * Number of stored events that one transaction creates timers for.  It is larger if the event time
 * has no index, since each portion then scans the whole table.
 */
#define COVER_PORTION 10000
#define COVER_PORTION_UNINDEXED 100000

/* Pause before due timers are tried again, if their stream was held up or had an error */
#define RETRY_MS 200

/* Pause before a rule is tried again for an event that it has missed */
#define OWED_RETRY_MS 5000

/* Interval between checks of whether this node has caught up with publications */
#define STALE_RETRY_MS 1000

/* A stream's list of stages is read again if it is older than this when timers become due */
#define RELIST_MS 60000

/*
 * SQL fragments for the queries of run().  PARAMETER unpacks its parameter as row "d".  REMAINING
 * selects the timers of that stage, starting at the first one that we remember.
 */
#define PARAMETER "unnest($1) AS d (stream_id int, waited bigint, first timestamptz," \
	" first_id text, until timestamptz, skipped int, portion int)"
#define REMAINING "risk_alert.timer t WHERE t.stream_id = d.stream_id AND t.waited = d.waited" \
	" AND (t.event_time, t.event_id) >= (d.first, d.first_id)"

/* The distinct values of timer.waited for a stream, found by one index lookup each */
#define STAGES(stream) \
	"WITH RECURSIVE stage (waited) AS (" \
	" SELECT min(waited) FROM risk_alert.timer WHERE stream_id = " stream \
	" UNION ALL SELECT (SELECT min(t.waited) FROM risk_alert.timer t" \
	" WHERE t.stream_id = " stream " AND t.waited > s.waited) FROM stage s WHERE s.waited IS NOT NULL)"

typedef struct Waiting
{
	int32		stream_id;		/* hash key */
	TimestampTz due;			/* no timer is due earlier */
	uint64		offered_in;		/* the transaction in which ra_timers_next() returned it */
	TimestampTz listed_at;		/* when "stages" was read from the table; 0: it is not valid */
	List	   *stages;
	TimestampTz fed_until;		/* result of ra_subscriptions_complete() */
	TimestampTz fed_seen_at;	/* when "fed_until" was read; 0 if it is not known */
} Waiting;

/* A stage consists of the timers of a stream that have the same value of "waited" */
typedef struct Stage
{
	int64		waited;
	TimestampTz first;			/* no timer of the stage has a lower event time */
	char	   *first_id;		/* the lowest event_id at that time; NULL if unknown */

	/* for the timers of events that a rule has missed (owed.c) */
	int			failing;		/* number of leading timers to skip because they have failed */
	bool		works;			/* true if the latest attempt has succeeded */
	TimestampTz retry_at;		/* otherwise, when the next attempt is due; 0 means now */
} Stage;

/* A request to create timers for stored events, because a rule with a new wait was added */
typedef struct Request
{
	int64		wait;
	TimestampTz after;			/* later events may lack a timer */
} Request;

static MemoryContext timers_cxt;
static HTAB *waiting;
static uint64 known_generation; /* configuration generation for which "waiting" is complete */
static TimestampTz not_before;	/* after an error, no timers are evaluated before this time */
static uint64 written_in;		/* ra_batch_number of the last transaction that wrote timers */
static uint64 left_in;
static List *unstored = NIL;	/* RaRows for ra_timers_store_owed(), in the transaction's memory */

static Waiting *note_due(int32 stream_id, TimestampTz due);
static Datum key_texts(const RaFeatureSet *fs, const RaRow *row);
static void find_streams(void);
static void note_timer(int32 stream_id, int64 waited, TimestampTz time);
static TimestampTz limit_to_feeds(Waiting *entry, TimestampTz horizon);
static void list_stages(Waiting *entry);
static void forget_stages(Waiting *entry);
static void advance_stage(int32 stream_id, Stage *stage);
static TimestampTz stage_due(const RaRuleSet *rs, const Stage *stage);
static void note_remaining(const RaStream *stream, Waiting *entry, TimestampTz horizon);
static SPITupleTable *run(SPIPlanPtr *plan, const char *sql, int32 stream_id, const Stage *stage,
						  TimestampTz until);
static void cover_portion(RaRuleSet *rs, TimestampTz horizon, Snapshot snapshot);
static List *take_requests(int32 stream_id);
static int	cover_portion_size(const RaFeatureSet *fs);
static int64 elapsed_wait(const RaRuleSet *rs, List *requests, int64 time, TimestampTz horizon);
static void insert_missing_timers(const RaRows *rows);
static int	fire_stage(RaStream *stream, Stage *stage, TimestampTz horizon, Snapshot snapshot);
static bool read_row(RaFeatureSet *fs, Datum key, Snapshot snapshot, RaRow *row);
static void add_timer(RaRows *rows, const RaFeatureSet *fs, const RaRow *row, int64 waited);
static void begin_timers(RaRows *rows, int room);
static void insert_timers(const RaRows *rows);

void
ra_timers_init(MemoryContext cxt)
{
	HASHCTL		ctl = {.keysize = sizeof(int32), .entrysize = sizeof(Waiting), .hcxt = cxt};

	timers_cxt = cxt;
	waiting = hash_create("risk_alert streams with timers", 16, &ctl,
						  HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
	known_generation = ra_config_generation - 1;
	not_before = 0;
}

/* Note that a timer of the stream is due at that time, and return the stream's entry */
static Waiting *
note_due(int32 stream_id, TimestampTz due)
{
	bool		found;
	Waiting    *entry = hash_search(waiting, &stream_id, HASH_ENTER, &found);

	if (!found)
		*entry = (Waiting) {stream_id, due, 0};
	entry->due = Min(entry->due, due);
	return entry;
}

/* Note that the stream has a new timer, which may precede the first one of its stage */
static void
note_timer(int32 stream_id, int64 waited, TimestampTz time)
{
	Waiting    *entry = note_due(stream_id, DT_NOEND);
	MemoryContext caller;
	Stage	   *stage;
	int			i;

	for (i = 0; i < list_length(entry->stages); i++)
	{
		stage = list_nth(entry->stages, i);
		if (stage->waited > waited)
			break;
		if (stage->waited < waited)
			continue;
		if (time <= stage->first)
		{
			if (stage->first_id != NULL)
				pfree(stage->first_id);
			stage->first = time;
			stage->first_id = NULL;
		}
		return;
	}
	caller = MemoryContextSwitchTo(timers_cxt);
	stage = palloc(sizeof(Stage));
	*stage = (Stage) {waited, time};
	entry->stages = list_insert_nth(entry->stages, i, stage);
	MemoryContextSwitchTo(caller);
}

/* Return an event time plus a wait, clamped so that it cannot overflow */
static inline TimestampTz
due_at(int64 time, int64 wait)
{
	return Min(time, PG_INT64_MAX - 1 - wait) + wait;
}

void
ra_timers_set(RaStream *stream)
{
	static SPIPlanPtr move_plan = NULL;
	static TupleDesc move_columns = NULL;
	const RaFeatureSet *fs = &stream->rs->fs;
	RaRows		added;

	SPI_connect();
	begin_timers(&added, stream->feed.nevents);
	for (int e = 0; e < stream->feed.nevents; e++)
	{
		const RaBatchEvent *event = &stream->feed.events[e];

		if (stream->rs->nstages == 0 || !(ra_has_arrived(event) || (event->released && event->row.timed)))
			continue;
		add_timer(&added, fs, &event->row, 0);
		note_due(fs->stream_id, due_at(event->row.time, stream->rs->stages[0]));
	}
	insert_timers(&added);

	/* move the timers of updated rows one by one, since the batch may update a row again */
	for (int e = 0; e < stream->feed.nevents; e++)
	{
		const RaBatchEvent *event = &stream->feed.events[e];
		RaRows		moved;

		if (!event->usable || event->op != RA_OP_UPDATE || !event->old.timed || !event->row.timed ||
			(event->old.key == event->row.key && event->old.time == event->row.time))
			continue;
		ra_rows_begin(&moved, &move_columns, 1, 5,
					  (Oid[]) {INT4OID, TIMESTAMPTZOID, TEXTARRAYOID, TIMESTAMPTZOID, TEXTARRAYOID});
		ra_rows_add(&moved, (Datum[]) {Int32GetDatum(fs->stream_id),
					TimestampTzGetDatum(event->old.time), key_texts(fs, &event->old),
					TimestampTzGetDatum(event->row.time), key_texts(fs, &event->row)});
		ra_rows_by_index(&moved, &move_plan,
						 "WITH d AS (SELECT * FROM unnest($1) AS d (stream_id int,"
						 " old_time timestamptz, old_key text[], new_time timestamptz,"
						 " new_key text[])),"
						 " gone AS (DELETE FROM risk_alert.timer t USING d,"
						 " LATERAL (" STAGES("d.stream_id") " SELECT waited FROM stage) s"
						 " WHERE (t.stream_id, t.waited, t.event_time, t.event_id) = (d.stream_id,"
						 " s.waited, d.old_time, risk_alert_internal._event_id(d.old_key::text))"
						 " RETURNING t.waited)"
						 " INSERT INTO risk_alert.timer SELECT d.stream_id, g.waited, d.new_time,"
						 " risk_alert_internal._event_id(d.new_key::text), d.new_key"
						 " FROM d, gone g ON CONFLICT DO NOTHING", SPI_OK_INSERT);
		note_due(fs->stream_id, due_at(event->row.time, ra_next_wait(stream->rs, 0)))->listed_at = 0;
		written_in = ra_batch_number;
	}
	SPI_finish();
}

void
ra_timers_owe(const RaRuleSet *rs, const RaRow *row, const RaScore *score)
{
	const Bitmapset *owed = ra_owed_rules(rs, score);
	MemoryContext caller = MemoryContextSwitchTo(TopTransactionContext);

	for (int r = -1; (r = bms_next_member(owed, r)) >= 0;)
	{
		if (unstored == NIL || ((RaRows *) llast(unstored))->n == PORTION)
		{
			unstored = lappend(unstored, palloc(sizeof(RaRows)));
			begin_timers(llast(unstored), PORTION);
		}
		add_timer(llast(unstored), &rs->fs, row, RA_OWED + rs->rules[r].expr.id);
		note_due(rs->fs.stream_id, TimestampTzPlusMilliseconds(GetCurrentTimestamp(), RETRY_MS));
	}
	MemoryContextSwitchTo(caller);
}

void
ra_timers_store_owed(void)
{
	if (unstored == NIL)
		return;
	SPI_connect();
	for (; unstored != NIL; unstored = list_delete_last(unstored))
		insert_timers(llast(unstored));
	SPI_finish();
}

void
ra_timers_owe_stale(RaStream *stream, Snapshot snapshot)
{
	RaStalePeriod period = ra_stale_period_hook();
	bool		all = period.ended >= GetCurrentTransactionStartTimestamp();
	int64		count = 0;
	RaRows		added = {0};

	for (int e = 0; e < stream->feed.nevents && period.began != 0; e++)
	{
		const RaBatchEvent *event = &stream->feed.events[e];

		/*
		 * Once the node has caught up, only rows that were screened before then may have met
		 * outdated rules.
		 */
		if (!event->score || !(all || (event->ruling != NULL && event->came <= period.ended)))
			continue;
		if (added.n == 0)
		{
			if (!ra_takes_publications(stream->rs))
				return;
			count = all ? ra_publication_count(stream->stream_id, snapshot) : 0;
			begin_timers(&added, stream->feed.nevents);
		}
		add_timer(&added, &stream->rs->fs, &event->row, RA_OWED_ALL + count);
	}
	if (added.n == 0)
		return;
	note_due(stream->stream_id, TimestampTzPlusMilliseconds(GetCurrentTimestamp(), RETRY_MS));
	SPI_connect();
	insert_timers(&added);
	SPI_finish();
}

bool
ra_timers_exist(int32 stream_id)
{
	if (known_generation != ra_config_generation)
		find_streams();
	return hash_search(waiting, &stream_id, HASH_FIND, NULL) != NULL;
}

void
ra_timers_retry_owed(void)
{
	HASH_SEQ_STATUS seq;
	Waiting    *entry;
	ListCell   *lc;

	hash_seq_init(&seq, waiting);
	while ((entry = hash_seq_search(&seq)) != NULL)
	{
		foreach(lc, entry->stages)
		{
			Stage	   *stage = lfirst(lc);

			stage->retry_at = 0;
			if (stage->waited > RA_OWED && stage->first != DT_NOEND)
				entry->due = DT_NOBEGIN;
		}
	}
}

/* Return the values of the row's key as a text[] */
static Datum
key_texts(const RaFeatureSet *fs, const RaRow *row)
{
	ArrayBuildState *texts = initArrayResult(TEXTOID, CurrentMemoryContext, false);

	for (int i = 0; i < fs->key.n; i++)
	{
		bool		isnull;
		Datum		value = ra_row_value(fs, row, fs->key.attnos[i], &isnull);

		if (!isnull)
			value = CStringGetTextDatum(OutputFunctionCall(&fs->key.output[i], value));
		(void) accumArrayResult(texts, value, isnull, TEXTOID, CurrentMemoryContext);
	}
	return makeArrayResult(texts, CurrentMemoryContext);
}

static void
begin_timers(RaRows *rows, int room)
{
	static TupleDesc columns = NULL;

	ra_rows_begin(rows, &columns, Max(room, 1), 4,
				  (Oid[]) {INT4OID, INT8OID, TIMESTAMPTZOID, TEXTARRAYOID});
}

static void
add_timer(RaRows *rows, const RaFeatureSet *fs, const RaRow *row, int64 waited)
{
	ra_rows_add(rows, (Datum[]) {Int32GetDatum(fs->stream_id), Int64GetDatum(waited),
				TimestampTzGetDatum(row->time), key_texts(fs, row)});
	note_timer(fs->stream_id, waited, row->time);
}

static void
insert_timers(const RaRows *rows)
{
	static SPIPlanPtr plan = NULL;

	if (rows->n == 0)
		return;
	ra_rows_execute(rows, &plan,
					"INSERT INTO risk_alert.timer SELECT d.stream_id, d.waited, d.event_time,"
					" risk_alert_internal._event_id(d.key::text), d.key FROM unnest($1)"
					" AS d (stream_id int, waited bigint, event_time timestamptz, key text[])"
					" ON CONFLICT DO NOTHING", SPI_OK_INSERT);
	written_in = ra_batch_number;
}

int32
ra_timers_next(TimestampTz horizon, int32 only)
{
	HASH_SEQ_STATUS seq;
	Waiting    *entry;

	if (known_generation != ra_config_generation)
		find_streams();
	if (hash_get_num_entries(waiting) == 0 || horizon < not_before)
		return 0;
	hash_seq_init(&seq, waiting);
	while ((entry = hash_seq_search(&seq)) != NULL)
	{
		if (entry->due > horizon || entry->offered_in == ra_batch_number ||
			(only != 0 && entry->stream_id != only))
			continue;
		entry->offered_in = ra_batch_number;
		hash_seq_term(&seq);
		return entry->stream_id;
	}
	return 0;
}

/*
 * Mark each of our streams that has timers as due.  After a start or a change of the rules, we do
 * not know when its timers are due.
 */
static void
find_streams(void)
{
	uint64		generation = ra_config_generation;

	ra_ruleset_listen();
	SPI_connect();
	if (SPI_execute("SELECT s.stream_id FROM risk_alert.stream s WHERE (SELECT min(t.waited)"
					" FROM risk_alert.timer t WHERE t.stream_id = s.stream_id) IS NOT NULL",
					false, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not find the streams with timers");
	for (uint64 i = 0; i < SPI_processed; i++)
	{
		bool		isnull;
		int32		stream_id = DatumGetInt32(SPI_getbinval(SPI_tuptable->vals[i],
															SPI_tuptable->tupdesc, 1, &isnull));

		if (ra_share_is_mine(stream_id))
			note_due(stream_id, DT_NOBEGIN)->listed_at = 0;
	}
	SPI_finish();
	known_generation = generation;
}

int
ra_timers_fire(RaStream *stream, TimestampTz horizon, Snapshot snapshot)
{
	Waiting    *entry = note_due(stream->stream_id, DT_NOEND);
	TimestampTz unfinished = DT_NOEND;	/* time of the first timer left in the previous stage */
	TimestampTz fed;
	int			alerts = 0;
	ListCell   *lc;

	entry->due = DT_NOEND;

	/* without a layout, the stream is still being restored, and its rows may be missing */
	if (stream->rs == NULL || stream->rs->broken != NULL || stream->rs->layout_id == 0)
	{
		forget_stages(entry);
		(void) hash_search(waiting, &stream->stream_id, HASH_REMOVE, NULL);
		return 0;
	}
	if (ra_restore_holds_timers())
	{
		entry->due = TimestampTzPlusMilliseconds(GetCurrentTimestamp(), RETRY_MS);
		entry->listed_at = 0;
		return 0;
	}

	SPI_connect();
	if (TimestampDifferenceExceeds(entry->listed_at, horizon, RELIST_MS))
		list_stages(entry);
	fed = limit_to_feeds(entry, horizon);

	/* iterate over a copy, since firing a stage can add the next one */
	foreach(lc, list_copy(entry->stages))
	{
		Stage	   *stage = lfirst(lc);

		/* handle requests for timers first; no timer is evaluated until they are done */
		if (stage->waited < 0)
		{
			cover_portion(stream->rs, horizon, snapshot);
			list_stages(entry);
			break;
		}

		/*
		 * Skip a stage that is not due.  Also wait while the previous stage has timers of the same
		 * time left, since each of them would reset this stage's remembered key.
		 */
		if (stage_due(stream->rs, stage) > fed ||
			(stage->first == unfinished && stage->waited < RA_OWED))
			continue;
		alerts += fire_stage(stream, stage, fed, snapshot);
		advance_stage(stream->stream_id, stage);
		unfinished = stage->first;
	}
	note_remaining(stream, entry, fed);
	if (entry->due > fed && entry->due <= horizon)
		entry->due = TimestampTzPlusMilliseconds(GetCurrentTimestamp(), RETRY_MS);
	SPI_finish();
	return alerts;
}

/*
 * Return the horizon, or the time up to which the stream's subscriptions have delivered all rows if
 * that is earlier.  Rows that they have applied after the horizon are not in the tick's snapshot,
 * so we rely only on progress that the previous call saw before the horizon.
 */
static TimestampTz
limit_to_feeds(Waiting *entry, TimestampTz horizon)
{
	TimestampTz known = entry->fed_seen_at != 0 && entry->fed_seen_at < horizon ?
		entry->fed_until : DT_NOBEGIN;

	entry->fed_until = ra_subscriptions_complete(entry->stream_id);
	entry->fed_seen_at = entry->fed_until == DT_NOEND ? 0 : GetCurrentTimestamp();
	return entry->fed_until == DT_NOEND ? horizon : Min(horizon, Min(known, entry->fed_until));
}

/* Read the stream's stages from the table: one for each value of "waited", in ascending order */
static void
list_stages(Waiting *entry)
{
	static SPIPlanPtr plan = NULL;
	static const char sql[] =
		"SELECT s.waited, (SELECT min(t.event_time) FROM risk_alert.timer t"
		" WHERE t.stream_id = d.stream_id AND t.waited = s.waited) FROM " PARAMETER ","
		" LATERAL (" STAGES("d.stream_id") " SELECT waited FROM stage WHERE waited IS NOT NULL) s";
	SPITupleTable *rows = run(&plan, sql, entry->stream_id, &(Stage) {0}, 0);
	Waiting		former = *entry;
	bool		isnull;
	ListCell   *lc;
	ListCell   *old;

	entry->stages = NIL;
	for (uint64 i = 0; i < rows->numvals; i++)
		note_timer(entry->stream_id,
				   DatumGetInt64(SPI_getbinval(rows->vals[i], rows->tupdesc, 1, &isnull)),
				   DatumGetTimestampTz(SPI_getbinval(rows->vals[i], rows->tupdesc, 2, &isnull)));
	foreach(lc, entry->stages)
	{
		foreach(old, former.stages)
		{
			if (((Stage *) lfirst(old))->waited == ((Stage *) lfirst(lc))->waited)
				((Stage *) lfirst(lc))->failing = ((Stage *) lfirst(old))->failing;
		}
	}
	forget_stages(&former);
	entry->listed_at = GetCurrentTimestamp();
}

/* Free the stream's stages */
static void
forget_stages(Waiting *entry)
{
	ListCell   *lc;

	foreach(lc, entry->stages)
	{
		if (((Stage *) lfirst(lc))->first_id != NULL)
			pfree(((Stage *) lfirst(lc))->first_id);
	}
	list_free_deep(entry->stages);
	entry->stages = NIL;
}

/* Find the first timer that a stage has left.  If there is none, its time becomes DT_NOEND. */
static void
advance_stage(int32 stream_id, Stage *stage)
{
	static SPIPlanPtr plan = NULL;
	static const char sql[] =
		"SELECT t.* FROM " PARAMETER ", LATERAL (SELECT t.event_time, t.event_id FROM " REMAINING
		" ORDER BY t.event_time, t.event_id LIMIT 1) t";
	SPITupleTable *rows = run(&plan, sql, stream_id, stage, 0);
	bool		isnull;

	if (stage->first_id != NULL)
		pfree(stage->first_id);
	stage->first = DT_NOEND;
	stage->first_id = NULL;
	if (rows->numvals == 0)
		return;
	stage->first = DatumGetTimestampTz(SPI_getbinval(rows->vals[0], rows->tupdesc, 1, &isnull));
	stage->first_id = MemoryContextStrdup(timers_cxt,
										  SPI_getvalue(rows->vals[0], rows->tupdesc, 2));
}

/*
 * Return the time at which a stage is due.  Requests for timers are due at once, and so are timers
 * that no rule waits for.
 */
static TimestampTz
stage_due(const RaRuleSet *rs, const Stage *stage)
{
	int64		wait = ra_next_wait(rs, stage->waited);
	const RaRule *owed = ra_owed_rule(rs, stage->waited);

	if (stage->first == DT_NOEND || (owed != NULL && (owed->error != NULL || owed->suspended)))
		return DT_NOEND;

	/* a transaction that began before the node caught up may have the old rules */
	if (stage->waited >= RA_OWED_ALL && ra_stale_period_hook().ended >= GetCurrentTransactionStartTimestamp())
		return TimestampTzPlusMilliseconds(GetCurrentTimestamp(), STALE_RETRY_MS);
	if (stage->retry_at != 0)
		return stage->retry_at;
	return stage->waited >= 0 && wait > 0 ? due_at(stage->first, wait) : DT_NOBEGIN;
}

/* Note when the stream's remaining timers are due.  This transaction will not evaluate them. */
static void
note_remaining(const RaStream *stream, Waiting *entry, TimestampTz horizon)
{
	ListCell   *lc;

	foreach(lc, entry->stages)
		entry->due = Min(entry->due, stage_due(stream->rs, lfirst(lc)));
	if (entry->due <= horizon)
		left_in = ra_batch_number;
}

/* Run a query whose parameter is one row, as PARAMETER describes it */
static SPITupleTable *
run(SPIPlanPtr *plan, const char *sql, int32 stream_id, const Stage *stage, TimestampTz until)
{
	static TupleDesc columns = NULL;
	RaRows		rows;

	ra_rows_begin(&rows, &columns, 1, 7,
				  (Oid[]) {INT4OID, INT8OID, TIMESTAMPTZOID, TEXTOID, TIMESTAMPTZOID, INT4OID,
				  INT4OID});
	ra_rows_add(&rows, (Datum[]) {Int32GetDatum(stream_id), Int64GetDatum(stage->waited),
				TimestampTzGetDatum(stage->first),
				CStringGetTextDatum(stage->first_id != NULL ? stage->first_id : ""),
				TimestampTzGetDatum(until), Int32GetDatum(stage->failing),
				Int32GetDatum(stage->waited > RA_OWED && !stage->works ? 1 : PORTION)});
	ra_rows_by_index(&rows, plan, sql, SPI_OK_SELECT);
	return SPI_tuptable;
}

/* Create timers for the next portion of the stored events that the stream's requests ask for */
static void
cover_portion(RaRuleSet *rs, TimestampTz horizon, Snapshot snapshot)
{
	RaFeatureSet *fs = &rs->fs;
	List	   *requests = take_requests(fs->stream_id);
	int			portion = cover_portion_size(fs);
	TimestampTz after = DT_NOEND;
	const RaRow *last;
	List	   *rows;
	RaRows		timers;
	ListCell   *lc;

	written_in = ra_batch_number;
	foreach(lc, requests)
		after = Min(after, ((Request *) lfirst(lc))->after);
	rows = requests != NIL ? ra_read_keys_after(fs, after, portion, snapshot) : NIL;
	for (int from = 0; from < list_length(rows); from += PORTION)
	{
		begin_timers(&timers, PORTION);
		for (int i = from; i < Min(from + PORTION, list_length(rows)); i++)
		{
			const RaRow *row = list_nth(rows, i);

			if (row->timed)
				add_timer(&timers, fs, row, elapsed_wait(rs, requests, row->time, horizon));
		}
		insert_missing_timers(&timers);
	}

	/*
	 * The requests are done if the portion is not full or has reached the infinite times, which
	 * sort last.
	 */
	last = list_length(rows) >= portion ? llast(rows) : NULL;
	if (last == NULL || !last->timed)
		return;
	begin_timers(&timers, list_length(requests));
	foreach(lc, requests)
	{
		const Request *request = lfirst(lc);

		ra_rows_add(&timers, (Datum[]) {Int32GetDatum(fs->stream_id), Int64GetDatum(-request->wait),
					TimestampTzGetDatum(Max(request->after, last->time)),
					PointerGetDatum(construct_empty_array(TEXTOID))});
	}
	insert_timers(&timers);
}

/* Delete the stream's requests, and return those whose wait a rule still has */
static List *
take_requests(int32 stream_id)
{
	static SPIPlanPtr plan = NULL;
	static const char sql[] =
		"WITH gone AS (DELETE FROM risk_alert.timer t WHERE t.waited < 0 AND t.stream_id ="
		" (SELECT d.stream_id FROM " PARAMETER ")"
		" RETURNING t.stream_id, -t.waited AS wait, t.event_time)"
		" SELECT g.wait, g.event_time FROM gone g WHERE EXISTS (SELECT FROM risk_alert.rule r"
		" WHERE r.stream_id = g.stream_id AND r.status <> 'retired'"
		" AND extract(epoch FROM r.wait) * 1000000 = g.wait)";
	SPITupleTable *rows = run(&plan, sql, stream_id, &(Stage) {0}, 0);
	List	   *requests = NIL;

	for (uint64 i = 0; i < rows->numvals; i++)
	{
		Request    *request = palloc(sizeof(Request));
		bool		isnull;

		request->wait = DatumGetInt64(SPI_getbinval(rows->vals[i], rows->tupdesc, 1, &isnull));
		request->after = DatumGetInt64(SPI_getbinval(rows->vals[i], rows->tupdesc, 2, &isnull));
		requests = lappend(requests, request);
	}
	return requests;
}

/* Return the number of stored events to read at a time */
static int
cover_portion_size(const RaFeatureSet *fs)
{
	Relation	rel = table_open(fs->relid, AccessShareLock);
	bool		indexed = ra_entity_has_index(rel, 0, NULL, fs->time_attno);

	table_close(rel, NoLock);
	return indexed ? COVER_PORTION : COVER_PORTION_UNINDEXED;
}

/*
 * Return the value of "waited" for the new timer of a stored event.  It is the longest wait that
 * has already ended for the event and is shorter than any wait requested for it.  This keeps rules
 * from evaluating the event a second time.
 */
static int64
elapsed_wait(const RaRuleSet *rs, List *requests, int64 time, TimestampTz horizon)
{
	int64		requested = PG_INT64_MAX;
	int64		elapsed = 0;
	ListCell   *lc;

	foreach(lc, requests)
	{
		const Request *request = lfirst(lc);

		if (time > request->after)
			requested = Min(requested, request->wait);
	}
	for (int i = 0; i < rs->nstages; i++)
	{
		if (rs->stages[i] < requested && due_at(time, rs->stages[i]) <= horizon)
			elapsed = rs->stages[i];
	}
	return elapsed;
}

/* Insert the timers of one stream, except for events that already have a timer */
static void
insert_missing_timers(const RaRows *rows)
{
	static SPIPlanPtr plan = NULL;

	ra_rows_by_index(rows, &plan,
					 "WITH d AS MATERIALIZED (SELECT d.stream_id, d.waited, d.event_time,"
					 " risk_alert_internal._event_id(d.key::text) AS event_id, d.key"
					 " FROM unnest($1)"
					 " AS d (stream_id int, waited bigint, event_time timestamptz, key text[])),"
					 " stages AS MATERIALIZED (" STAGES("(SELECT stream_id FROM d LIMIT 1)")
					 " SELECT waited FROM stage WHERE waited < " CppAsString2(RA_OWED) ")"
					 " INSERT INTO risk_alert.timer SELECT * FROM d WHERE NOT EXISTS ("
					 "SELECT FROM stages s, LATERAL (SELECT FROM risk_alert.timer t"
					 " WHERE (t.stream_id, t.waited, t.event_time, t.event_id)"
					 " = (d.stream_id, s.waited, d.event_time, d.event_id) OFFSET 0) t OFFSET 0)"
					 " ON CONFLICT DO NOTHING", SPI_OK_INSERT);
}

/*
 * Evaluate a portion of a stage's due timers.  Each then moves to the next stage, or is deleted if
 * no rule has a longer wait.  Returns the number of events that raised an alert or joined one.
 */
static int
fire_stage(RaStream *stream, Stage *stage, TimestampTz horizon, Snapshot snapshot)
{
	static SPIPlanPtr plan = NULL;
	RaRuleSet  *rs = stream->rs;
	int64		waited = stage->waited;
	int64		wait = ra_next_wait(rs, waited);
	SPITupleTable *due = run(&plan,
							 "WITH gone AS (DELETE FROM risk_alert.timer WHERE ctid = ANY (ARRAY("
							 "SELECT t.ctid FROM " PARAMETER ", LATERAL (SELECT t.ctid FROM "
							 REMAINING " AND t.event_time <= d.until"
							 " ORDER BY t.event_time, t.event_id"
							 " OFFSET d.skipped LIMIT d.portion) t)) RETURNING key, event_time)"
							 " SELECT key, event_time FROM gone ORDER BY event_time, key",
							 stream->stream_id, stage, wait > 0 ? horizon - wait : DT_NOEND);
	RaWaited	how = {snapshot, stream->feed.instances, ra_source_windows(),
	ra_private_windows(RA_PRIVATE_BYTES)};
	RaScore		score = {.fired = palloc(Max(rs->nrules, 1) * sizeof(int))};
	MemoryContext caller = CurrentMemoryContext;
	MemoryContext row_cxt = AllocSetContextCreate(caller, "risk_alert timer", ALLOCSET_DEFAULT_SIZES);
	const RaRule *owed = ra_owed_rule(rs, waited);
	bool		outdated = waited >= RA_OWED_ALL &&
		waited - RA_OWED_ALL != ra_publication_count(stream->stream_id, snapshot);
	RaRows		again;
	RaTrial		trial;

	written_in = ra_batch_number;
	/* if no timer is left beyond the failed ones, retry those from the start */
	stage->works = due->numvals > 0;
	if (!stage->works)
		stage->failing = 0;
	stage->retry_at = 0;
	begin_timers(&again, PORTION);
	ra_failure_stream(stream);
	ra_alert_begin();
	ra_trial_begin(&trial);
	for (uint64 i = 0; (wait > 0 || owed != NULL || outdated) && i < due->numvals; i++)
	{
		bool		isnull;
		bool		is_due;
		Datum		key;
		RaRow		row;

		CHECK_FOR_INTERRUPTS();
		MemoryContextReset(row_cxt);
		MemoryContextSwitchTo(row_cxt);
		key = SPI_getbinval(due->vals[i], due->tupdesc, 1, &isnull);
		row.time = DatumGetTimestampTz(SPI_getbinval(due->vals[i], due->tupdesc, 2, &isnull));
		if (!read_row(&rs->fs, key, snapshot, &row))
		{
			stream->batch.skipped += owed != NULL;
			if (owed != NULL)
				ra_note_skip(stream, "a row was deleted before a rule could be evaluated for it", NULL);
			continue;
		}
		if (outdated)
		{
			(void) ra_owed_score(stream, NULL, &row, &how, &score);
			ra_timers_owe(rs, &row, &score);
			continue;
		}
		if (owed != NULL)
		{
			if (stage->works && ra_owed_score(stream, owed, &row, &how, &score))
				continue;
			stage->failing += stage->works;
			stage->works = false;
			stage->retry_at = TimestampTzPlusMilliseconds(GetCurrentTimestamp(), OWED_RETRY_MS);
			MemoryContextSwitchTo(caller);
			add_timer(&again, &rs->fs, &row, waited);
			continue;
		}

		/*
		 * Check again, since the row's event time may have been raised after its timer was stored.
		 */
		is_due = row.time <= horizon - wait;
		if (is_due)
		{
			ra_score_waited(rs, &row, wait, &how, &score);
			ra_timers_owe(rs, &row, &score);
		}
		if (is_due && ra_is_alert(score.decision) && score.lead >= 0)
			ra_scoring_draft(stream, &(RaBatchEvent) {.op = RA_OP_INSERT, .row = row}, &score);
		MemoryContextSwitchTo(caller);
		if (!is_due || ra_next_wait(rs, wait) > 0)
			add_timer(&again, &rs->fs, &row, is_due ? wait : waited);
	}
	ra_trial_end(&trial);
	insert_timers(&again);
	ra_timers_store_owed();
	return ra_alert_write(true);
}

/*
 * Read the row with a timer's key into *row.  The caller sets row->time to the timer's event time.
 * Returns false if the row is gone or has no time.  Call after ra_trial_begin().
 */
static bool
read_row(RaFeatureSet *fs, Datum key, Snapshot snapshot, RaRow *row)
{
	MemoryContext cxt = CurrentMemoryContext;
	volatile bool valid;
	Datum	   *texts;
	bool	   *nulls;
	int			n;

	row->values = palloc0(fs->ncaptured * sizeof(Datum));
	row->nulls = memset(palloc(fs->ncaptured), true, fs->ncaptured);
	deconstruct_array(DatumGetArrayTypeP(key), TEXTOID, -1, false, TYPALIGN_INT, &texts, &nulls, &n);
	valid = n == fs->key.n;
	PG_TRY();
	{
		RaIdentity	save;

		/* input functions can run the constraints of domains, which are users' code */
		ra_owner_become(ra_owner_of(fs->relid), &save);
		for (int i = 0; i < n && valid; i++)
		{
			int			c = ra_captured_index(fs, fs->key.attnos[i]);
			Oid			input;
			Oid			ioparam;

			getTypeInputInfo(fs->key.types[i], &input, &ioparam);
			row->nulls[c] = nulls[i];
			if (!nulls[i])
				row->values[c] = OidInputFunctionCall(input, TextDatumGetCString(texts[i]), ioparam,
													  -1);
		}
		ra_unbecome(&save);
	}
	PG_CATCH();
	{
		RaFailure	failure;

		/*
		 * The key column's type has changed and rejects the stored value, so treat the row as gone.
		 */
		ra_trial_failed(&failure, cxt);
		valid = false;
	}
	PG_END_TRY();
	return valid && ra_reread_event(fs, row, snapshot) && row->timed;
}

bool
ra_timers_written(void)
{
	return written_in == ra_batch_number;
}

bool
ra_timers_left(void)
{
	return left_in == ra_batch_number;
}

bool
ra_timers_postponed(TimestampTz horizon)
{
	return horizon < not_before && hash_get_num_entries(waiting) > 0;
}

void
ra_timers_undo(bool pause)
{
	unstored = NIL;
	known_generation = ra_config_generation - 1;
	if (pause)
		not_before = TimestampTzPlusMilliseconds(GetCurrentTimestamp(), RETRY_MS);
}

long
ra_timers_pause(long longest)
{
	TimestampTz now = GetCurrentTimestamp();
	HASH_SEQ_STATUS seq;
	Waiting    *entry;

	if (waiting == NULL)
		return longest;
	if (not_before > now)
		longest = Min(longest, RETRY_MS);
	hash_seq_init(&seq, waiting);
	while ((entry = hash_seq_search(&seq)) != NULL)
	{
		if (entry->due <= now)
			longest = Min(longest, entry->offered_in == ra_batch_number ? RETRY_MS : 1);
		else if (entry->due < TimestampTzPlusMilliseconds(now, longest))
			longest = (long) ((entry->due - now) / 1000) + 1;
	}
	return longest;
}
