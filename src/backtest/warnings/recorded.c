/*
 * recorded.c
 *	  Compares a backtest's results with the alerts that were recorded live.
 *
 * doubts.c warns of the changes that leave a record.  Others leave none, such as a dropped screen
 * or a replaced function that is only called by another function.  This file notices them by their
 * effect.  Table alert_event has the score of each event that alerted, and is read alongside the
 * stream's table in event-time order.  Only events that the replayed rules scored live are
 * compared.  There are two kinds of differences:
 *
 * - The record contradicts the backtest.  That is certain.
 * - The backtest alerts, and there is no record.  The event may also have been snoozed or skipped,
 *	 it may still be queued, or its record may have been deleted or renamed by forget().  It is not
 *	  known which events these are, but the stream's counters tell how many.  So only the missing records in excess of
 *	  that number count as differences.  Even then, earlier rules may have scored the event while the replayed ones were
 *	  being committed or were prepared, so the warning does not say which rules scored it.
 *
 * All queries use the snapshot with which the stream's table is read.  They run as superuser,
 * because only the extension's owner may read its tables.
 */
#include "postgres.h"

#include "catalog/pg_authid.h"
#include "catalog/pg_type.h"
#include "common/hashfn.h"
#include "executor/spi.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/rls.h"
#include "utils/timestamp.h"

#include "backtest/warnings/recorded.h"
#include "base/guc.h"
#include "capture/xidset.h"
#include "features/eval/identity.h"

/* Number of records fetched at a time */
#define PORTION 1000

/* A row of alert_event */
typedef struct Record
{
	int64		time;			/* event time; forms the hash key together with "key" */
	uint64		key;			/* hash of the key's text */
	int			score;
	bool		same_rules;		/* true if the event's alert shows that the replayed rules scored it */
} Record;

struct RaRecorded
{
	const RaFeatureSet *fs;
	MemoryContext cxt;
	bool		restored;
	/* the moment at which the replayed rules went live */
	uint64		since_number;	/* arrival number of that moment; PG_UINT64_MAX if the rules are not live */
	TimestampTz since_time;
	TimestampTz now;

	Portal		portal;
	int64		read_until;		/* all records before this event time have been read */
	HTAB	   *records;		/* the Records that have not been matched with an event */
	int64	   *times;			/* event times of the records read, ascending */
	Size		ntimes;
	Size		behind;			/* number of elements of "times" that precede the current event */

	int64		counted;		/* number of events that have alerted, according to the stream's counters */
	int64		excused;		/* number of events that were snoozed, skipped or repeated, or are queued */
	int64		matched;		/* number of matched records of events that were captured on this server */

	int64		contradicted;	/* number of events whose record differs from the backtest */
	char	   *contradicted_key;	/* key of the first event whose record differs */
	int64		missing;		/* number of events that alert in the backtest and have no record */
	char	   *missing_key;

	/* set by ra_recorded_close() */
	int64		different;		/* number of events whose live result certainly differs */
	const char *different_key;	/* key of one such event, or NULL */
};

/*
 * Query for the oldest rule set version that scores events like version $2, with no different
 * version in between, and for the stream's counters.  It returns no row if version $2 is not
 * committed.
 */
static const char *const version_query =
"SELECT first.version, first.made_at, first.xmin, s.version = v.version,"
" COALESCE(t.alerts + t.folded, 0),"
" COALESCE(t.snoozed + t.skipped + t.repeated, 0) + COALESCE(q.events, 0)"
" FROM risk_alert.rule_set v JOIN risk_alert.stream s USING (stream_id)"
" LEFT JOIN risk_alert.stream_stat t USING (stream_id)"
" LEFT JOIN risk_alert_internal._queued() q USING (stream_id),"
" LATERAL (SELECT f.version, f.made_at, f.xmin FROM risk_alert.rule_set f"
"  WHERE f.stream_id = $1 AND f.version > COALESCE(("
"   SELECT o.version FROM risk_alert.rule_set o WHERE o.stream_id = $1 AND o.version < $2"
"   AND (o.definition - '{rules,features,suppress,audit_share}'::text[] IS DISTINCT FROM"
"        v.definition - '{rules,features,suppress,audit_share}'::text[]"
"    OR jsonb_path_query_array(o.definition, '$.rules[*] ? (@.status == \"active\")') <>"
"       jsonb_path_query_array(v.definition, '$.rules[*] ? (@.status == \"active\")')"
"    OR EXISTS (SELECT FROM jsonb_array_elements(o.definition -> 'features') a,"
"                           jsonb_array_elements(v.definition -> 'features') b"
"                WHERE a -> 'name' = b -> 'name' AND a <> b))"
"   ORDER BY o.version DESC LIMIT 1), 0)"
"  ORDER BY f.version LIMIT 1) first"
" WHERE v.stream_id = $1 AND v.version = $2 AND v.definition IS NOT NULL";

/*
 * FROM and WHERE clauses for the stream's rows in alert_event.  They leave out audit samples,
 * alerts of rules that wait, and rows that were not scored.
 */
#define FROM_RECORDS \
" FROM risk_alert.alert_event e JOIN risk_alert.alert a USING (alert_id)" \
" WHERE e.stream_id = $1 AND e.wait = 0 AND a.decision <> 'approve' AND e.rules <> '{}'"

/*
 * Returns the period's records, and whether each was certainly scored by one of the versions $2 to $3.  An alert names
 * the version of only one of its events; its other events came after it was raised.
 */
static const char *const records_query =
"SELECT e.event_time, e.event_key, e.score,"
" a.rule_set_version BETWEEN $2 AND $3 AND (a.events = 1 OR a.raised_at >= $4)"
FROM_RECORDS " AND e.event_time >= $5 AND e.event_time < $6 ORDER BY e.event_time";

static void run_query(const char *sql, const RaFeatureSet *fs);
static Datum value_at(uint64 row, int column);
static Record record_key(int64 time, const char *key);
static bool has_record_at(RaRecorded *recorded, int64 time);
static bool arrived_under_rules(const RaRecorded *recorded, const RaStoredRow *stored);
static int	errdetail_difference(bool contradicted, const char *key);
static int	errhint_causes(const RaFeatureSet *fs, const Bitmapset *outputs);
static int64 count_excused(const RaRecorded *recorded);


RaRecorded *
ra_recorded_open(const RaHistory *history, RaArrivals *arrivals, bool restored)
{
	const RaFeatureSet *fs = &history->rs->fs;
	HASHCTL		ctl = {.keysize = offsetof(Record, score), .entrysize = sizeof(Record)};
	Oid			types[] = {INT4OID, INT8OID, INT8OID, TIMESTAMPTZOID, TIMESTAMPTZOID,
	TIMESTAMPTZOID};
	Datum		args[lengthof(types)];
	RaRecorded *recorded;
	RaIdentity	caller;
	bool		is_current;

	if (arrivals == NULL || ra_backtest_present_lists ||
		bms_overlap(history->label_columns, history->inputs.columns))
		return NULL;
	run_query(version_query, fs);
	if (SPI_processed == 0)
		return NULL;

	recorded = palloc0(sizeof(RaRecorded));
	recorded->fs = fs;
	recorded->cxt = ctl.hcxt = CurrentMemoryContext;
	recorded->restored = restored;
	is_current = DatumGetBool(value_at(0, 4));
	recorded->since_number = !is_current ? PG_UINT64_MAX :
		ra_arrival_number(arrivals,
						  ra_widen_xid_at(DatumGetTransactionId(value_at(0, 3)), arrivals->next));
	recorded->since_time = DatumGetTimestampTz(value_at(0, 2));
	recorded->now = GetCurrentTimestamp();
	recorded->counted = DatumGetInt64(value_at(0, 5));
	recorded->excused = DatumGetInt64(value_at(0, 6));
	recorded->read_until = PG_INT64_MIN;
	recorded->times = palloc(PORTION * sizeof(int64));
	recorded->records = hash_create("risk_alert recorded alerts", PORTION, &ctl,
									HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);

	args[0] = Int32GetDatum(fs->stream_id);
	args[1] = value_at(0, 1);
	args[2] = Int64GetDatum(fs->version);
	args[3] = TimestampTzGetDatum(is_current ? recorded->since_time : DT_NOEND);
	args[4] = TimestampTzGetDatum(history->from);
	args[5] = TimestampTzGetDatum(history->to);
	ra_become(BOOTSTRAP_SUPERUSERID, &caller);
	(void) ra_settings_enter();
	recorded->portal = SPI_cursor_open_with_args(NULL, records_query, lengthof(types), types, args,
												 NULL, true, CURSOR_OPT_NO_SCROLL);
	ra_unbecome(&caller);
	return recorded;
}

/* Run a query whose parameters are the stream and the version of its rule set */
static void
run_query(const char *sql, const RaFeatureSet *fs)
{
	RaIdentity	caller;

	ra_become(BOOTSTRAP_SUPERUSERID, &caller);
	(void) ra_settings_enter();		/* safe search_path, until ra_unbecome() */
	if (SPI_execute_with_args(sql, 2, (Oid[]) {INT4OID, INT8OID},
							  (Datum[]) {Int32GetDatum(fs->stream_id), Int64GetDatum(fs->version)},
							  NULL, true, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not read the records of stream \"%s\"", fs->name);
	ra_unbecome(&caller);
}

/* Return a value of the last query's result, which has no NULLs */
static Datum
value_at(uint64 row, int column)
{
	bool		isnull;

	return SPI_getbinval(SPI_tuptable->vals[row], SPI_tuptable->tupdesc, column, &isnull);
}

void
ra_recorded_advance(RaRecorded *recorded, int64 time)
{
	while (recorded->read_until <= time)
	{
		SPI_cursor_fetch(recorded->portal, true, PORTION);
		recorded->ntimes -= recorded->behind;
		memmove(recorded->times, recorded->times + recorded->behind,
				recorded->ntimes * sizeof(int64));
		recorded->behind = 0;
		recorded->times = repalloc_huge(recorded->times,
										(recorded->ntimes + PORTION) * sizeof(int64));
		for (uint64 i = 0; i < SPI_processed; i++)
		{
			char	   *key = TextDatumGetCString(value_at(i, 2));
			Record		wanted = record_key(DatumGetTimestampTz(value_at(i, 1)), key);
			Record	   *record = hash_search(recorded->records, &wanted, HASH_ENTER, NULL);

			record->score = DatumGetInt32(value_at(i, 3));
			record->same_rules = DatumGetBool(value_at(i, 4));
			recorded->read_until = recorded->times[recorded->ntimes++] = record->time;
			pfree(key);
		}
		if (SPI_processed < PORTION)
			recorded->read_until = PG_INT64_MAX;
		SPI_freetuptable(SPI_tuptable);
	}
}

static Record
record_key(int64 time, const char *key)
{
	return (Record) {time, hash_bytes_extended((const unsigned char *) key, strlen(key), 0)};
}

void
ra_recorded_compare(RaRecorded *recorded, const RaStoredRow *stored, const RaRow *row,
					const RaScore *score)
{
	bool		alerts = ra_is_alert(score->decision) && score->lead >= 0;
	bool		certain = ra_arrival_is_certain(stored->kind);
	const Record *record;
	Record		wanted;
	char	   *key;

	/*
	 * Most events have no record, so check the time first, which is cheaper than building the key.
	 */
	if (!has_record_at(recorded, row->time) && !alerts)
		return;
	key = ra_key_text(recorded->fs, row);
	wanted = record_key(row->time, key);

	/* the removed hash entry stays readable until another entry is inserted */
	record = hash_search(recorded->records, &wanted, HASH_REMOVE, NULL);
	if (record == NULL)
	{
		if (alerts && arrived_under_rules(recorded, stored) && recorded->missing++ == 0)
			recorded->missing_key = MemoryContextStrdup(recorded->cxt, key);
		return;
	}
	recorded->matched += certain;
	if (alerts && record->score == score->score)
		return;
	if (record->same_rules && recorded->contradicted++ == 0)
		recorded->contradicted_key = MemoryContextStrdup(recorded->cxt, key);
}

/* Is there a record with this event time?  The time must not decrease from call to call. */
static bool
has_record_at(RaRecorded *recorded, int64 time)
{
	while (recorded->behind < recorded->ntimes && recorded->times[recorded->behind] < time)
		recorded->behind++;
	return recorded->behind < recorded->ntimes && recorded->times[recorded->behind] == time;
}

/* Did the row arrive while the replayed rules were live?  If in doubt, its event time decides. */
static bool
arrived_under_rules(const RaRecorded *recorded, const RaStoredRow *stored)
{
	const RaArrival *arrival = &stored->arrival;
	int64		margin = recorded->fs->time_type == TIMESTAMPTZOID ? 0 : RA_MAX_ZONE_OFFSET;

	/* PG_UINT64_MAX is the arrival number of the current transaction */
	if (arrival->number <= recorded->since_number || arrival->number == PG_UINT64_MAX)
		return false;
	return ra_arrival_is_certain(stored->kind) ||
		(!recorded->restored && arrival->time >= recorded->since_time + margin &&
		 arrival->time <= recorded->now);
}

bool
ra_recorded_close(RaRecorded *recorded)
{
	SPI_cursor_close(recorded->portal);
	recorded->different = recorded->contradicted;
	recorded->different_key = recorded->contradicted_key;
	if (recorded->missing > recorded->excused)
	{
		int64		excused = count_excused(recorded);

		recorded->different += Max(recorded->missing - excused, 0);
		if (recorded->different_key == NULL && excused == 0)
			recorded->different_key = recorded->missing_key;
	}
	return recorded->different > 0;
}

void
ra_recorded_report(const RaRecorded *recorded, const Bitmapset *outputs)
{
	int64		different = recorded->different;
	const char *key = recorded->different_key;

	if (check_enable_rls(recorded->fs->relid, InvalidOid, true) == RLS_ENABLED)
		key = NULL;
	ereport(WARNING,
			(errmsg_plural("the backtest differs from the live alerts in at least %lld event",
						   "the backtest differs from the live alerts in at least %lld events",
						   (unsigned long) different, (long long) different),
			 errdetail_difference(recorded->contradicted > 0, key),
			 errhint_causes(recorded->fs, outputs)));
}

/* Add an errdetail for the kind of difference.  "key" is an example event's key, or NULL. */
static int
errdetail_difference(bool contradicted, const char *key)
{
	if (contradicted && key != NULL)
		return errdetail("The same rules gave another score at the time, for example to event "
						 "\"%s\".", key);
	if (contradicted)
		return errdetail("The same rules gave another score at the time.");
	if (key != NULL)
		return errdetail("It alerts for events that have no alert, such as event \"%s\".", key);
	return errdetail("It alerts for events that have no alert.");
}

/*
 * Add an errhint with the possible causes of a difference, beginning with the columns in "outputs",
 * which were set after rows were scored.
 */
static int
errhint_causes(const RaFeatureSet *fs, const Bitmapset *outputs)
{
	StringInfoData columns;

	initStringInfo(&columns);
	for (int attno = -1; (attno = bms_next_member(outputs, attno)) >= 0;)
		appendStringInfo(&columns,
						 "Column \"%s\" may not have had its default when rows were scored. ",
						 get_attname(fs->relid, (AttrNumber) attno, false));
	if (fs->nreferences > 0)
		appendStringInfoString(&columns, "Rows of referenced tables may have been added or changed "
							   "after the events. ");
	return errhint("%sScreens or functions may have changed since, rows may have arrived late, "
				   "shortly before a change of the rules or lists, or without being captured, or "
				   "refused rows and list history may have been deleted.", columns.data);
}

/* Return how many events may lack a record although they would have alerted live */
static int64
count_excused(const RaRecorded *recorded)
{
	int64		kept = recorded->matched;

	/* skip this after a restore: a dump has the records but not the counters, so the count would hide deletions */
	if (!recorded->restored)
	{
		run_query("SELECT count(*)" FROM_RECORDS, recorded->fs);
		kept = DatumGetInt64(value_at(0, 1));
	}

	/* unmatched records may belong to events whose key has changed, so excuse as many events */
	return recorded->excused + Max(recorded->counted - kept, 0) +
		hash_get_num_entries(recorded->records);
}
