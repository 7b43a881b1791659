/*
 * statistics.c
 *	  What the worker counts, on its way to the tables stream_stat and rule_stat.
 *
 * Streams count in RaStream, rules in their rule set, as it is evaluated.  A rule set
 * that is replaced hands its counters over to a hash here.  All of it is written
 * with the queue's position, so that what was processed and what was counted
 * agree, but rules less often, as they are many.
 *
 * How often a rule fired is also kept by the hour, in rule_hour, under the names of stream and
 * rule: that outlives the rule.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "utils/builtins.h"
#include "utils/hsearch.h"
#include "utils/inval.h"
#include "utils/memutils.h"
#include "utils/timestamp.h"
#include "utils/xid8.h"

#include "alerts/rows.h"
#include "base/kept_plan.h"
#include "base/readers.h"
#include "runtime/shmem.h"
#include "worker/state/failure.h"
#include "worker/state/rule_counters.h"
#include "worker/state/streams.h"
#include "worker/state/update_at.h"
#include "worker/stats/inputs.h"
#include "worker/stats/statistics.h"

/* So long it is known how often a rule has fired in an hour */
#define HOURS_KEPT "400 days"

/* The configuration for which start_counting() has been committed, and has last run */
static uint64 started_for = PG_UINT64_MAX;
static uint64 starting_for = PG_UINT64_MAX;

static void flush_streams(HTAB *streams);
static void start_counting(HTAB *streams);
static void flush_rules(HTAB *streams);
static void flush_hour(void);
static void flush_null_alarms(HTAB *streams);
static void forget_hours(TimestampTz hour);
static void suspend(HTAB *streams, const RaRuleCounters *counters);
static bool is_empty(const RaStreamCounters *counters);

void
ra_statistics_write(HTAB *streams, bool rules)
{
	flush_streams(streams);
	ra_failure_write();
	if (rules)
	{
		start_counting(streams);
		flush_rules(streams);
		flush_null_alarms(streams);
		ra_inputs_write();
	}
}

void
ra_statistics_written(HTAB *streams, bool written, bool rules)
{
	HASH_SEQ_STATUS seq;
	RaStream   *stream;

	hash_seq_init(&seq, streams);
	while ((stream = hash_seq_search(&seq)) != NULL)
	{
		if (written)
		{
			memset(&stream->total, 0, sizeof(stream->total));
			stream->has_event_time = false;
			stream->last_skip = NULL;
		}
		else
		{
			stream->total.processed += stream->batch.processed;
			stream->total.scored += stream->batch.scored;
			stream->total.alerts += stream->batch.alerts;
			stream->total.folded += stream->batch.folded;
			stream->total.skipped += stream->batch.skipped;
			stream->total.repeated += stream->batch.repeated;
			stream->total.snoozed += stream->batch.snoozed;
			stream->total.horizon = Max(stream->total.horizon, stream->batch.horizon);
		}
		memset(&stream->batch, 0, sizeof(stream->batch));
		stream->feed.events = NULL;
		stream->feed.nevents = stream->feed.nalloc = 0;
	}
	ra_failure_written(written);
	if (rules)
	{
		RaRuleCounters *counters;

		started_for = starting_for;
		pg_atomic_fetch_add_u64(&ra_my_database()->rules_written, 1);
		if (ra_my_share != 0)
			ra_wake_first_worker();		/* it judges them (periodic.c) */
		hash_seq_init(&seq, ra_rule_counters);
		while ((counters = hash_seq_search(&seq)) != NULL)
			hash_search(ra_rule_counters, &counters->rule_id, HASH_REMOVE, NULL);
	}
}

uint64
ra_rules_written(void)
{
	return pg_atomic_read_u64(&ra_my_database()->rules_written);
}

static void
flush_streams(HTAB *streams)
{
	static SPIPlanPtr update = NULL;
	static SPIPlanPtr upsert = NULL;
	HASH_SEQ_STATUS seq;
	RaStream   *stream;
	bool		isnull;

	SPI_connect();
	hash_seq_init(&seq, streams);
	while ((stream = hash_seq_search(&seq)) != NULL)
	{
		Oid			types[18] = {INT4OID, INT8OID, INT8OID, INT8OID, INT8OID, INT8OID, TEXTOID,
		TIMESTAMPTZOID, TIMESTAMPTZOID, TEXTOID, INT8OID, TEXTOID, TEXTOID, INT8OID,
		TIMESTAMPTZOID, TIMESTAMPTZOID, XID8OID, TIDOID};
		Datum		values[18];
		char		nulls[19] = "                  ";
		char	   *problem = stream->rs != NULL ? ra_ruleset_problem(stream->rs, false) : NULL;
		ItemPointer place = &stream->stat_place;

		/* rules that wait raise alerts without a new event */
		if (is_empty(&stream->total) && is_empty(&stream->batch))
			continue;
		values[0] = Int32GetDatum(stream->stream_id);
		values[1] = Int64GetDatum(stream->total.processed + stream->batch.processed);
		values[2] = Int64GetDatum(stream->total.scored + stream->batch.scored);
		values[3] = Int64GetDatum(stream->total.alerts + stream->batch.alerts);
		values[4] = Int64GetDatum(stream->total.folded + stream->batch.folded);
		values[5] = Int64GetDatum(stream->total.skipped + stream->batch.skipped);
		if (stream->last_skip)
		{
			values[6] = CStringGetTextDatum(stream->last_skip);
			values[11] = stream->last_skip_plain ? CStringGetTextDatum(stream->last_skip_plain)
				: values[6];
		}
		else
			nulls[6] = nulls[11] = 'n';
		if (stream->has_event_time)
			values[7] = TimestampTzGetDatum(stream->last_event_time);
		else
			nulls[7] = 'n';
		values[8] = TimestampTzGetDatum(GetCurrentTimestamp());
		if (problem)
		{
			values[9] = CStringGetTextDatum(problem);
			values[12] = CStringGetTextDatum(ra_ruleset_problem(stream->rs, true));
		}
		else
			nulls[9] = nulls[12] = 'n';
		values[10] = Int64GetDatum(stream->total.repeated + stream->batch.repeated);
		values[13] = Int64GetDatum(stream->total.snoozed + stream->batch.snoozed);
		values[14] = TimestampTzGetDatum(stream->order.ours.any);
		values[15] = TimestampTzGetDatum(stream->order.ours.change);
		values[16] = FullTransactionIdGetDatum(
			FullTransactionIdFromU64(Max(stream->total.horizon, stream->batch.horizon)));
		values[17] = PointerGetDatum(place);

		if (ItemPointerIsValid(place) &&
			ra_update_at(place,
						 ra_kept_plan(&update, "UPDATE risk_alert.stream_stat SET"
									  " processed = processed + $2, scored = scored + $3,"
									  " alerts = alerts + $4, folded = folded + $5,"
									  " skipped = skipped + $6, last_skip = coalesce($7, last_skip),"
									  " skipped_at = CASE WHEN $6 > 0 THEN $9 ELSE skipped_at END,"
									  " last_event_time = greatest($8, last_event_time),"
									  " last_processed_at = $9, problem = $10,"
									  " repeated = repeated + $11,"
									  " last_skip_plain = coalesce($12, last_skip_plain),"
									  " problem_plain = $13, snoozed = snoozed + $14,"
									  " last_arrival = greatest($15, last_arrival),"
									  " last_change = greatest($16, last_change),"
									  " horizon = greatest($17, horizon)"
									  " WHERE ctid = $18 AND stream_id = $1 RETURNING ctid",
									  18, types), values, nulls))
			continue;

		/* its first row, or VACUUM FULL has moved it */
		if (SPI_execute_plan(ra_kept_plan(&upsert,
										  "INSERT INTO risk_alert.stream_stat AS s (stream_id,"
										  " processed, scored, alerts, folded, skipped, last_skip,"
										  " last_event_time, last_processed_at, problem, repeated,"
										  " last_skip_plain, problem_plain, snoozed,"
										  " last_arrival, last_change, skipped_at, horizon)"
										  " SELECT $1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11,"
										  " $12, $13, $14, $15, $16,"
										  " CASE WHEN $6 > 0 THEN $9 END, $17"
										  " WHERE EXISTS (SELECT FROM risk_alert.stream WHERE stream_id = $1)"
										  " ON CONFLICT (stream_id) DO UPDATE SET"
										  " processed = s.processed + EXCLUDED.processed,"
										  " scored = s.scored + EXCLUDED.scored,"
										  " alerts = s.alerts + EXCLUDED.alerts,"
										  " folded = s.folded + EXCLUDED.folded,"
										  " skipped = s.skipped + EXCLUDED.skipped,"
										  " skipped_at = coalesce(EXCLUDED.skipped_at, s.skipped_at),"
										  " last_skip = coalesce(EXCLUDED.last_skip, s.last_skip),"
										  " last_event_time = greatest(EXCLUDED.last_event_time, s.last_event_time),"
										  " last_processed_at = EXCLUDED.last_processed_at,"
										  " problem = EXCLUDED.problem,"
										  " repeated = s.repeated + EXCLUDED.repeated,"
										  " last_skip_plain = coalesce(EXCLUDED.last_skip_plain,"
										  " s.last_skip_plain),"
										  " problem_plain = EXCLUDED.problem_plain,"
										  " snoozed = s.snoozed + EXCLUDED.snoozed,"
										  " last_arrival = greatest($15, s.last_arrival),"
										  " last_change = greatest($16, s.last_change),"
										  " horizon = greatest($17, s.horizon)"
										  " RETURNING ctid", 17, types),
							 values, nulls, false, 0) != SPI_OK_INSERT_RETURNING)
			elog(ERROR, "could not write statistics of stream %d", stream->stream_id);
		if (SPI_processed == 1)
			*place = *(ItemPointer) DatumGetPointer(SPI_getbinval(SPI_tuptable->vals[0],
																  SPI_tuptable->tupdesc, 1,
																  &isnull));
	}
	SPI_finish();
}

/*
 * Give new breakers and alarms their starting point, before the counters get the events that have
 * come since they were defined
 */
static void
start_counting(HTAB *streams)
{
	static SPIPlanPtr plan = NULL;
	static long nstreams = 0;
	Oid			type = INT4OID;
	HASH_SEQ_STATUS seq;
	RaStream   *stream;

	if (nstreams != hash_get_num_entries(streams))
		started_for = PG_UINT64_MAX;
	nstreams = hash_get_num_entries(streams);
	starting_for = ra_config_generation;
	if (started_for == starting_for)
		return;
	SPI_connect();
	hash_seq_init(&seq, streams);
	while ((stream = hash_seq_search(&seq)) != NULL)
	{
		if (stream->rs != NULL && ra_share_is_mine(stream->stream_id) &&
			SPI_execute_plan(ra_kept_plan(&plan, "SELECT risk_alert_internal._start_counting($1)",
										  1, &type),
							 (Datum[]) {Int32GetDatum(stream->stream_id)}, NULL, false,
							 0) != SPI_OK_SELECT)
			elog(ERROR, "could not start the alarms of stream %d", stream->stream_id);
	}
	SPI_finish();
}

static void
flush_rules(HTAB *streams)
{
	static SPIPlanPtr plan = NULL;
	static TupleDesc columns = NULL;
	HASH_SEQ_STATUS seq;
	RaStream   *stream;
	RaRuleCounters *counters;
	RaRows		rows;
	int			n;

	hash_seq_init(&seq, streams);
	while ((stream = hash_seq_search(&seq)) != NULL)
		if (stream->rs)
			ra_rule_counters_absorb(stream->rs);

	n = hash_get_num_entries(ra_rule_counters);
	if (n == 0)
		return;
	SPI_connect();
	ra_rows_begin(&rows, &columns, n, 8,
				  (Oid[]) {INT4OID, INT8OID, INT8OID, INT8OID, INT8OID, TEXTOID,
				  INT8OID, TEXTOID});
	hash_seq_init(&seq, ra_rule_counters);
	while ((counters = hash_seq_search(&seq)) != NULL)
		ra_rows_add(&rows, (Datum[]) {Int32GetDatum(counters->rule_id),
					Int64GetDatum(counters->evaluated),
					Int64GetDatum(counters->fired),
					Int64GetDatum(counters->errors),
					Int64GetDatum(counters->errors_in_row),
					counters->last_error[0] ? CStringGetTextDatum(counters->last_error) : (Datum) 0,
					Int64GetDatum((int64) (counters->time_ns / 1000)),
					CStringGetTextDatum(ra_plain_error(counters->last_errcode))});
	ra_rows_execute(&rows, &plan,
					"INSERT INTO risk_alert.rule_stat AS s (rule_id, evaluated, fired,"
					" errors, errors_in_row, last_error, last_error_at, time_us, last_error_plain)"
					" SELECT d.rule_id, d.evaluated, d.fired, d.errors, d.errors_in_row, d.last_error,"
					" CASE WHEN d.last_error IS NOT NULL THEN clock_timestamp() END, d.time_us,"
					" CASE WHEN d.last_error IS NOT NULL THEN d.plain END"
					" FROM unnest($1) AS d (rule_id int, evaluated bigint, fired bigint, errors bigint,"
					" errors_in_row bigint, last_error text, time_us bigint, plain text)"
					" WHERE EXISTS (SELECT FROM risk_alert.rule r WHERE r.rule_id = d.rule_id)"
					" ON CONFLICT (rule_id) DO UPDATE SET"
					" evaluated = s.evaluated + EXCLUDED.evaluated,"
					" fired = s.fired + EXCLUDED.fired,"
					" errors = s.errors + EXCLUDED.errors,"
					" errors_in_row = EXCLUDED.errors_in_row,"
					" last_error = coalesce(EXCLUDED.last_error, s.last_error),"
					" last_error_at = coalesce(EXCLUDED.last_error_at, s.last_error_at),"
					" time_us = s.time_us + EXCLUDED.time_us,"
					" last_error_plain = coalesce(EXCLUDED.last_error_plain, s.last_error_plain)",
					SPI_OK_INSERT);
	flush_hour();
	hash_seq_init(&seq, ra_rule_counters);
	while ((counters = hash_seq_search(&seq)) != NULL)
		if (counters->suspend)
			suspend(streams, counters);
	SPI_finish();
}

/*
 * Most rules fire for few events, so these are fewer rows than in rule_stat.  A name that was used
 * again within a second has two counters, which ON CONFLICT would refuse: they are added up.
 */
static void
flush_hour(void)
{
	static SPIPlanPtr plan = NULL;
	static TupleDesc columns = NULL;
	TimestampTz now = GetCurrentTimestamp();
	TimestampTz hour = now - now % USECS_PER_HOUR;
	HASH_SEQ_STATUS seq;
	RaRuleCounters *counters;
	RaRows		rows;

	ra_rows_begin(&rows, &columns, hash_get_num_entries(ra_rule_counters), 4,
				  (Oid[]) {TIMESTAMPTZOID, TEXTOID, TEXTOID, INT8OID});
	hash_seq_init(&seq, ra_rule_counters);
	while ((counters = hash_seq_search(&seq)) != NULL)
	{
		if (counters->fired > 0)
			ra_rows_add(&rows, (Datum[]) {TimestampTzGetDatum(hour),
						CStringGetTextDatum(counters->stream),
						CStringGetTextDatum(counters->rule),
						Int64GetDatum(counters->fired)});
	}
	if (rows.n == 0)
		return;
	ra_rows_execute(&rows, &plan,
					"INSERT INTO risk_alert.rule_hour AS h (hour, stream, rule, fired)"
					" SELECT d.hour, d.stream, d.rule, sum(d.fired)"
					" FROM unnest($1) AS d (hour timestamptz, stream text, rule text, fired bigint)"
					" GROUP BY d.hour, d.stream, d.rule"
					" ON CONFLICT (hour, stream, rule) DO UPDATE SET fired = h.fired + EXCLUDED.fired",
					SPI_OK_INSERT);
	forget_hours(hour);
}

/* Once an hour */
static void
forget_hours(TimestampTz hour)
{
	static TimestampTz forgotten = 0;

	if (forgotten == hour)
		return;
	forgotten = hour;
	if (SPI_execute("DELETE FROM risk_alert.rule_hour WHERE ctid = ANY (ARRAY("
					"SELECT ctid FROM risk_alert.rule_hour"
					" WHERE hour < now() - interval '" HOURS_KEPT "' FOR UPDATE SKIP LOCKED))",
					false, 0) != SPI_OK_DELETE)
		elog(ERROR, "could not delete old statistics of rules");
}

/*
 * How often columns were NULL that have an alarm.  It is a share that counts, so nobody minds if
 * the events of a second are lost or counted twice.  They are lost while somebody changes the
 * alarm.
 */
static void
flush_null_alarms(HTAB *streams)
{
	static SPIPlanPtr plan = NULL;
	Oid			types[3] = {INT4OID, INT8OID, INT8OID};
	HASH_SEQ_STATUS seq;
	RaStream   *stream;

	hash_seq_init(&seq, streams);
	while ((stream = hash_seq_search(&seq)) != NULL)
	{
		RaRuleSet  *rs = stream->rs;

		if (rs == NULL || rs->null_events == 0)
			continue;
		for (int i = 0; i < rs->nnull_alarms; i++)
		{
			RaNullAlarm *alarm = &rs->null_alarms[i];

			SPI_connect();
			if (SPI_execute_plan(ra_kept_plan(&plan, "UPDATE risk_alert.alarm_state"
											  " SET events = events + $2, hits = hits + $3"
											  " WHERE alarm_id = (SELECT alarm_id"
											  " FROM risk_alert.alarm_state WHERE alarm_id = $1"
											  " FOR NO KEY UPDATE SKIP LOCKED)", 3, types),
								 (Datum[]) {Int32GetDatum(alarm->alarm_id),
								 Int64GetDatum(rs->null_events), Int64GetDatum(alarm->nulls)},
								 NULL, false, 0) != SPI_OK_UPDATE)
				elog(ERROR, "could not write statistics of alarm %d", alarm->alarm_id);
			SPI_finish();
			alarm->nulls = 0;
		}
		rs->null_events = 0;
	}
}

/* Mark the rule; as an administrator's correction may be under way, never wait for it */
static void
suspend(HTAB *streams, const RaRuleCounters *counters)
{
	RaStream   *stream = hash_search(streams, &counters->stream_id, HASH_FIND, NULL);

	if (SPI_execute_with_args("UPDATE risk_alert.rule SET suspended_at = clock_timestamp(),"
							  " suspended_for = $2, suspended_for_plain = $3, former_suspended = $4"
							  " WHERE rule_id = (SELECT rule_id FROM risk_alert.rule"
							  " WHERE rule_id = $1"
							  " AND (suspended_at IS NULL OR ($4 AND NOT former_suspended))"
							  " FOR NO KEY UPDATE SKIP LOCKED)",
							  4, (Oid[]) {INT4OID, TEXTOID, TEXTOID, BOOLOID},
							  (Datum[]) {Int32GetDatum(counters->rule_id),
							  CStringGetTextDatum(counters->last_error),
							  CStringGetTextDatum(ra_plain_error(counters->last_errcode)),
							  BoolGetDatum(counters->suspend_former)},
							  NULL, false, 0) != SPI_OK_UPDATE)
		elog(ERROR, "could not suspend rule %d", counters->rule_id);
	if (SPI_processed > 0 && stream && stream->rs)
		CacheInvalidateRelcacheByRelid(stream->rs->fs.relid);
}

static bool
is_empty(const RaStreamCounters *counters)
{
	return counters->processed + counters->alerts + counters->folded + counters->snoozed == 0;
}
