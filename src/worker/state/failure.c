/*
 * failure.c
 *	  Collects failures of rules and features for table failed_evaluation.
 *
 * An expression that fails for one event often fails for many.  The table keeps the latest KEPT
 * failures of each expression; stat_rules counts all failures.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "utils/builtins.h"
#include "utils/hsearch.h"
#include "utils/memutils.h"
#include "utils/timestamp.h"

#include "alerts/rows.h"
#include "base/readers.h"
#include "features/eval/trial.h"
#include "worker/state/failure.h"
#include "worker/state/streams.h"
#include "worker/state/transaction.h"

/*
 * Number of failures that are kept for each rule or feature; the SQL in ra_failure_write() repeats
 * this number.
 */
#define KEPT 100

typedef struct NotedKey
{
	int32		id;				/* rule_id or feature_id */
	int32		is_feature;
} NotedKey;

/* The number of unwritten failures of one rule or feature */
typedef struct NotedCount
{
	NotedKey	key;
	int			n;
} NotedCount;

typedef struct Noted
{
	NotedKey	key;
	int32		stream_id;
	TimestampTz event_time;
	TimestampTz failed_at;
	Datum		event_key;		/* this and the following Datums are of type text */
	Datum		sqlstate;
	Datum		message;
} Noted;

#define FEATURE_FAILED "feature \"%s\" could not be computed of an event: %s"

/* The FROM item through which the statements below read the noted failures */
#define NOTED_ROWS \
	"unnest($1) AS d (is_feature bool, id int, stream_id int, event_key text," \
	" event_time timestamptz, sqlstate text, message text, failed_at timestamptz)"

/*
 * The failures that are not written yet, allocated in noted_cxt; those of the current batch come
 * last.
 */
static MemoryContext noted_cxt = NULL;
static HTAB *counts;
static Noted *noted;
static int	nnoted;
static int	nnoted_alloc;
static int	nowed;

static RaStream *failing_stream;

static void note(const RaFeatureSet *fs, RaExpression *expr, const RaFailure *failure);
static char *stored_key(const RaFeatureSet *fs, TimestampTz *time);

void
ra_failure_begin(void)
{
	static uint64 begun_in = 0;

	/*
	 * Discard the failures that an aborted batch has noted, but only once per batch: its timers
	 * call this again.
	 */
	ra_failure_hook = note;
	if (begun_in == ra_batch_number)
		return;
	begun_in = ra_batch_number;
	while (nnoted > nowed)
	{
		NotedCount *count = hash_search(counts, &noted[--nnoted].key, HASH_FIND, NULL);

		count->n--;
	}
}

void
ra_failure_stream(RaStream *stream)
{
	failing_stream = stream;
}

/* Record a failure of an expression for the current row (fs->row).  This is the ra_failure_hook. */
static void
note(const RaFeatureSet *fs, RaExpression *expr, const RaFailure *failure)
{
	NotedKey	key = {expr->id, expr->is_feature};
	TimestampTz time;
	char	   *event_key;
	NotedCount *count;
	Noted	   *entry;
	MemoryContext old;
	bool		found;

	if (noted_cxt == NULL)
		noted_cxt = AllocSetContextCreate(TopMemoryContext, "risk_alert failures",
										  ALLOCSET_DEFAULT_SIZES);
	if (counts == NULL)
	{
		HASHCTL		ctl;

		memset(&ctl, 0, sizeof(ctl));
		ctl.keysize = sizeof(NotedKey);
		ctl.entrysize = sizeof(NotedCount);
		ctl.hcxt = noted_cxt;
		counts = hash_create("risk_alert failures", 64, &ctl,
							 HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
	}
	count = hash_search(counts, &key, HASH_ENTER, &found);
	if (!found)
		count->n = 0;
	if (count->n == KEPT)
		return;
	event_key = stored_key(fs, &time);

	old = MemoryContextSwitchTo(noted_cxt);
	if (nnoted == nnoted_alloc)
	{
		nnoted_alloc = Max(2 * nnoted_alloc, 64);
		noted = noted ? repalloc(noted, nnoted_alloc * sizeof(Noted))
			: palloc(nnoted_alloc * sizeof(Noted));
	}
	entry = &noted[nnoted];
	entry->key = key;
	entry->stream_id = fs->stream_id;
	entry->event_time = time;
	entry->failed_at = GetCurrentTimestamp();
	entry->event_key = CStringGetTextDatum(event_key);
	entry->sqlstate = CStringGetTextDatum(unpack_sql_state(failure->sqlerrcode));
	entry->message = CStringGetTextDatum(failure->message);
	if (expr->is_feature)
		ra_note_skip(failing_stream,
					 psprintf(FEATURE_FAILED, expr->name, failure->message),
					 psprintf(FEATURE_FAILED, expr->name, ra_plain_error(failure->sqlerrcode)));
	MemoryContextSwitchTo(old);
	nnoted++;
	count->n++;

	if (expr->is_feature && !expr->reported)
		ereport(WARNING,
				(errmsg("feature \"%s\" of stream \"%s\" could not be computed of an event: %s",
						expr->name, fs->name, failure->message),
				 errdetail("The view failed_evaluations lists such events; this message is not "
						   "repeated."),
				 errhint("Make its value or filter safe for all rows, for example with NULLIF or "
						 "CASE.")));
	expr->reported = true;
}

/* Return the key of the current row (fs->row) as text, and set *time to its event time */
static char *
stored_key(const RaFeatureSet *fs, TimestampTz *time)
{
	MemoryContext cxt = CurrentMemoryContext;
	char	   *volatile text = "?";
	RaRow		row;

	row.time = 0;
	row.values = palloc(fs->ncaptured * sizeof(Datum));
	row.nulls = palloc(fs->ncaptured * sizeof(bool));
	for (int i = 0; i < fs->ncaptured; i++)
	{
		row.values[i] = fs->row->tts_values[fs->captured[i] - 1];
		row.nulls[i] = fs->row->tts_isnull[fs->captured[i] - 1];
	}
	PG_TRY();
	{
		ra_row_identify(fs, &row);
		text = ra_key_text(fs, &row);
	}
	PG_CATCH();
	{
		RaFailure	failure;

		/* the output function of the key's type has failed, so the key stays "?" */
		ra_trial_failed(&failure, cxt);
	}
	PG_END_TRY();
	*time = row.time;
	return text;
}

void
ra_failure_write(void)
{
	static SPIPlanPtr insert = NULL;
	static SPIPlanPtr trim = NULL;
	static TupleDesc columns = NULL;
	RaRows		rows;

	if (nnoted == 0)
		return;
	ra_rows_begin(&rows, &columns, nnoted, 8,
				  (Oid[]) {BOOLOID, INT4OID, INT4OID, TEXTOID, TIMESTAMPTZOID,
				  TEXTOID, TEXTOID, TIMESTAMPTZOID});
	for (int i = 0; i < nnoted; i++)
		ra_rows_add(&rows, (Datum[]) {BoolGetDatum(noted[i].key.is_feature),
					Int32GetDatum(noted[i].key.id),
					Int32GetDatum(noted[i].stream_id),
					noted[i].event_key,
					TimestampTzGetDatum(noted[i].event_time),
					noted[i].sqlstate,
					noted[i].message,
					TimestampTzGetDatum(noted[i].failed_at)});

	/*
	 * Write one entry per event, even if the event was repeated or its row was read again for a
	 * window.
	 */
	SPI_connect();
	ra_rows_execute(&rows, &insert,
					"INSERT INTO risk_alert.failed_evaluation (is_feature, id, stream_id,"
					" event_key, event_time, sqlstate, message, failed_at, event_id)"
					" SELECT DISTINCT ON (d.is_feature, d.id, d.event_key, d.event_time) d.*,"
					" risk_alert_internal._event_id(d.event_key)"
					" FROM " NOTED_ROWS
					" ON CONFLICT (is_feature, id, event_id, event_time) DO UPDATE"
					" SET sqlstate = EXCLUDED.sqlstate, message = EXCLUDED.message,"
					" failed_at = EXCLUDED.failed_at",
					SPI_OK_INSERT);
	ra_rows_execute(&rows, &trim, "DELETE FROM risk_alert.failed_evaluation f"
					" USING (SELECT DISTINCT d.is_feature, d.id FROM " NOTED_ROWS ") d,"
					" LATERAL (SELECT o.event_id, o.event_time FROM risk_alert.failed_evaluation o"
					" WHERE o.is_feature = d.is_feature AND o.id = d.id"
					" ORDER BY o.failed_at DESC OFFSET 100) o"
					" WHERE f.is_feature = d.is_feature AND f.id = d.id"
					" AND f.event_id = o.event_id AND f.event_time = o.event_time",
					SPI_OK_DELETE);
	SPI_finish();
}

void
ra_failure_written(bool written)
{
	if (!written)
		nowed = nnoted;
	else if (counts != NULL)
	{
		MemoryContextReset(noted_cxt);
		counts = NULL;
		noted = NULL;
		nnoted = nnoted_alloc = nowed = 0;
	}
}
