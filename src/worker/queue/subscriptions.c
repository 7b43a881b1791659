/*
 * subscriptions.c
 *	  Tracks up to which time the subscriptions that feed streams have applied everything.
 *
 * A rule with a wait draws conclusions from the absence of a row, and so does the voiding of
 * reservations.  Neither may run before the subscription has delivered the rows of that time.  A
 * subscriber is not told how much WAL its source has left to send.  We infer it from the keepalive
 * messages that pg_stat_subscription shows:
 *
 * - A walsender sends a keepalive when it has reached the end of WAL that it knew, and then looks
 *	 for the new end.  So a keepalive proves that all changes from before the previous keepalive are
 *	 applied.  The first keepalive of a connection proves nothing.
 * - A walsender also sends a keepalive to a subscriber that is too busy to answer.  Data follows at
 *	 once then, so we count only keepalives that we find to be the latest message.
 * - It also answers the ping of a subscriber that has heard nothing for half of
 *	 wal_receiver_timeout.  The source is idle then, or the walsender is decoding the changes of
 *	 other tables.  The source is idle if its WAL position has not moved.
 *
 * Times are those of the source's clock.  Each call of _feeds() adds an observation, and the worker
 * calls it every second.  RaShared.lock protects the entries.
 *
 * After a schema change at the source (a migration), a subscription stops if the source sends a
 * name, such as that of a new column, that is unknown here, or a number that does not fit.  Its
 * error is kept for the process that applies migrations (publications.c), since the name may be
 * gone again by then.  That pause does not count as a failure while the subscription is due to
 * restart.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "access/xlog.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "common/hashfn.h"
#include "funcapi.h"
#include "mb/pg_wchar.h"
#include "miscadmin.h"
#include "replication/logicalworker.h"
#include "replication/walreceiver.h"
#include "replication/worker_internal.h"
#include "utils/builtins.h"
#include "utils/guc.h"
#include "utils/pg_lsn.h"
#include "utils/timestamp.h"

#include "base/compat.h"
#include "capture/bypass/replicated.h"
#include "features/eval/identity.h"
#include "runtime/shmem.h"
#include "worker/queue/subscriptions.h"

/* Beyond this many running subscriptions, the one that was observed least recently is forgotten */
#define MAX_SUBSCRIPTIONS 256

/*
 * A migration may pause a subscription for this long, plus three times wal_retrieve_retry_interval.
 */
#define RESUME_MS 5000

/* A subscription's row of pg_stat_subscription */
typedef struct Observation
{
	int32		pid;
	TimestampTz message_at;		/* when the latest message was sent */
	TimestampTz keepalive_at;	/* when the latest keepalive was sent; 0 if there was none that
								 * counts */
	XLogRecPtr	keepalive_lsn;
	int64		errors;
	int			timeout;		/* its wal_receiver_timeout */
} Observation;

typedef struct Progress
{
	Oid			subscription;
	TimestampTz first_seen;
	TimestampTz last_seen;
	TimestampTz complete_at;
	Observation known;			/* earlier observations; "errors" is the count when complete_at last
								 * advanced */

	/* the latest error that a migration can have caused */
	Oid			database;
	uint32		error_hash;
	TimestampTz resumes_by;		/* deadline for restarting; a repeat of the same error does not
								 * extend it */
	char		error[512];		/* its message; empty once _missing_columns() has fetched it */
} Progress;

static Progress *entries = NULL;
static emit_log_hook_type prev_emit_log = NULL;

PG_FUNCTION_INFO_V1(ra_subscription_progress);
PG_FUNCTION_INFO_V1(ra_missing_columns);
PG_FUNCTION_INFO_V1(ra_is_resuming);

static void note_migration_error(ErrorData *edata);
static bool is_migration_error(const ErrorData *edata);
static Progress *find_entry(Oid subscription, TimestampTz now, int64 errors);
static void observe(Progress *entry, const Observation *seen);
static void run_deletion(void *sql);

static void
init_area(void *memory, LWLockPadded *locks)
{
	entries = memory;
	memset(entries, 0, MAX_SUBSCRIPTIONS * sizeof(Progress));
}

const RaShmemArea ra_subscriptions_shmem = {
	.name = "risk_alert subscriptions", .size = MAX_SUBSCRIPTIONS * sizeof(Progress),
	.init = init_area
};

void
ra_subscriptions_init(void)
{
	prev_emit_log = emit_log_hook;
	emit_log_hook = note_migration_error;
}

/* emit_log_hook: keep a subscription's error after a migration, and wake the worker */
static void
note_migration_error(ErrorData *edata)
{
	if (edata->elevel == ERROR && IsLogicalWorker() && is_migration_error(edata))
	{
		TimestampTz now = GetCurrentTimestamp();
		uint32		hash = hash_bytes((const unsigned char *) edata->message, (int) strlen(edata->message));

		/*
		 * Quoted words in the message are later read as names, so replace a message that may quote
		 * a row's value.
		 */
		const char *message = ERRCODE_TO_CATEGORY(edata->sqlerrcode) == ERRCODE_DATA_EXCEPTION ?
			"a value does not fit" : edata->message;
		Progress   *entry;

		LWLockAcquire(ra_shared->lock, LW_EXCLUSIVE);
		entry = find_entry(MyLogicalRepWorker->subid, now, 0);
		if (entry->error_hash != hash)
			entry->resumes_by =
				TimestampTzPlusMilliseconds(now,
											RESUME_MS + 3 * (int64) wal_retrieve_retry_interval);
		entry->database = MyDatabaseId;
		entry->error_hash = hash;
		strlcpy(entry->error, message,
				pg_mbcliplen(message, (int) strlen(message), sizeof(entry->error) - 1) + 1);
		LWLockRelease(ra_shared->lock);
		ra_wake_first_worker();
	}
	if (prev_emit_log != NULL)
		prev_emit_log(edata);
}

/*
 * Return true for the errors that a subscription gets if its source sends an unknown name or a
 * wider number.
 */
static bool
is_migration_error(const ErrorData *edata)
{
	const char *id = edata->message_id != NULL ? edata->message_id : "";

	return strstr(id, "is missing replicated column") != NULL ||
		strstr(id, "target relation \"%s.%s\" does not exist") != NULL ||
		edata->sqlerrcode == ERRCODE_NUMERIC_VALUE_OUT_OF_RANGE ||
		edata->sqlerrcode == ERRCODE_INVALID_TEXT_REPRESENTATION;
}

bool
ra_subscriptions_stopped(void)
{
	TimestampTz now = GetCurrentTimestamp();
	bool		found = false;

	LWLockAcquire(ra_shared->lock, LW_SHARED);
	for (const Progress *entry = entries; entry < entries + MAX_SUBSCRIPTIONS; entry++)
		found |= entry->database == MyDatabaseId && entry->error[0] != '\0' &&
			now < entry->resumes_by;
	LWLockRelease(ra_shared->lock);
	return found;
}

/*
 * _missing_columns(subscription): return and clear the error that a migration has caused, or an
 * empty string.
 */
Datum
ra_missing_columns(PG_FUNCTION_ARGS)
{
	char		error[sizeof(entries->error)] = "";

	LWLockAcquire(ra_shared->lock, LW_EXCLUSIVE);
	for (Progress *entry = entries; entry < entries + MAX_SUBSCRIPTIONS; entry++)
	{
		if (entry->subscription != PG_GETARG_OID(0))
			continue;
		strlcpy(error, entry->error, sizeof(error));
		entry->error[0] = '\0';
	}
	LWLockRelease(ra_shared->lock);
	PG_RETURN_TEXT_P(cstring_to_text(error));
}

/*
 * _is_resuming(subscription): return true if a migration has stopped the subscription, and it is
 * due to restart.
 */
Datum
ra_is_resuming(PG_FUNCTION_ARGS)
{
	TimestampTz now = GetCurrentTimestamp();
	bool		found = false;

	if (entries == NULL)
		PG_RETURN_BOOL(false);
	LWLockAcquire(ra_shared->lock, LW_SHARED);
	for (const Progress *entry = entries; entry < entries + MAX_SUBSCRIPTIONS; entry++)
		found |= entry->subscription == PG_GETARG_OID(0) && now < entry->resumes_by;
	LWLockRelease(ra_shared->lock);
	PG_RETURN_BOOL(found);
}

/*
 * _subscription_progress(subscription, pid, message_at, keepalive_at, keepalive_lsn, errors):
 * record an observation of a subscription.  Returns the time up to which it has applied everything,
 * when it was first observed, and whether it has had an error since it last made progress.
 */
Datum
ra_subscription_progress(PG_FUNCTION_ARGS)
{
	Observation seen = {PG_GETARG_INT32(1), PG_GETARG_TIMESTAMPTZ(2), PG_GETARG_TIMESTAMPTZ(3),
	PG_GETARG_LSN(4), PG_GETARG_INT64(5), ra_subscription_timeout(PG_GETARG_OID(0))};
	TimestampTz now = GetCurrentTimestamp();
	TupleDesc	desc;
	Progress   *entry;
	Datum		values[3];

	if (entries == NULL || get_call_result_type(fcinfo, NULL, &desc) != TYPEFUNC_COMPOSITE)
		PG_RETURN_NULL();
	LWLockAcquire(ra_shared->lock, LW_EXCLUSIVE);
	entry = find_entry(PG_GETARG_OID(0), now, seen.errors);
	if (now < entry->resumes_by)
		entry->known.errors = seen.errors;
	observe(entry, &seen);
	values[0] = TimestampTzGetDatum(entry->complete_at);
	values[1] = TimestampTzGetDatum(entry->first_seen);
	values[2] = BoolGetDatum(seen.errors > entry->known.errors);
	LWLockRelease(ra_shared->lock);
	PG_RETURN_DATUM(HeapTupleGetDatum(heap_form_tuple(desc, values, (bool[3]) {false})));
}

/*
 * Return a subscription's entry, creating it in place of the least recently observed one if
 * necessary.
 */
static Progress *
find_entry(Oid subscription, TimestampTz now, int64 errors)
{
	Progress   *entry = &entries[0];

	for (int i = 1; i < MAX_SUBSCRIPTIONS && entry->subscription != subscription; i++)
	{
		if (entries[i].subscription == subscription || entries[i].last_seen < entry->last_seen)
			entry = &entries[i];
	}
	if (entry->subscription != subscription)
		*entry = (Progress) {subscription, now, now, DT_NOBEGIN, {.errors = errors}};
	entry->last_seen = now;
	return entry;
}

/* Advance entry->complete_at to the time up to which the observation proves that all is applied */
static void
observe(Progress *entry, const Observation *seen)
{
	Observation *known = &entry->known;

	if (seen->pid != known->pid)
		*known = (Observation) {.pid = seen->pid, .errors = known->errors};
	known->errors = Min(known->errors, seen->errors);	/* statistics can be reset */
	if (!XLogRecPtrIsInvalid(seen->keepalive_lsn) && seen->keepalive_at == seen->message_at &&
		seen->keepalive_at > known->keepalive_at)
	{
		bool		idle = seen->keepalive_lsn == known->keepalive_lsn;
		bool		answer = seen->timeout > 0 &&
			TimestampDifferenceExceeds(known->message_at, seen->keepalive_at, seen->timeout / 2);

		if (known->keepalive_at != 0 && (idle || !answer))
		{
			entry->complete_at = idle ? seen->keepalive_at : known->keepalive_at;
			known->errors = seen->errors;
		}
		known->keepalive_at = seen->keepalive_at;
		known->keepalive_lsn = seen->keepalive_lsn;
	}
	known->message_at = Max(known->message_at, seen->message_at);
}

TimestampTz
ra_subscriptions_complete(int32 stream_id)
{
	static SPIPlanPtr plan = NULL;
	bool		isnull;

	if (plan == NULL)
	{
		SPIPlanPtr	made = SPI_prepare("SELECT risk_alert_internal._fed_until($1)", 1,
									   (Oid[]) {INT4OID});

		if (made == NULL || SPI_keepplan(made) != 0)
			elog(ERROR, "could not prepare the query about subscriptions");
		plan = made;
	}
	if (SPI_execute_plan(plan, (Datum[]) {Int32GetDatum(stream_id)}, NULL, true, 1) != SPI_OK_SELECT)
		elog(ERROR, "could not check the subscriptions of stream %d", stream_id);
	return DatumGetTimestampTz(SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1,
											 &isnull));
}

void
ra_subscriptions_void(void)
{
	ra_end_reservations("SELECT * FROM risk_alert_internal._voidings()");
}

void
ra_end_reservations(const char *query)
{
	SPITupleTable *deletions;

	if (SPI_execute(query, false, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not find the tables with reservations");
	deletions = SPI_tuptable;
	for (uint64 i = 0; i < deletions->numvals; i++)
	{
		bool		isnull;
		Datum		owner = SPI_getbinval(deletions->vals[i], deletions->tupdesc, 1, &isnull);
		char	   *sql = SPI_getvalue(deletions->vals[i], deletions->tupdesc, 2);
		char	   *failure;

		/* ra_attempt() catches errors, so the flag is always reset */
		ra_ending_reservations = true;
		failure = ra_attempt(DatumGetObjectId(owner), run_deletion, sql);
		ra_ending_reservations = false;
		if (failure != NULL && ra_attempt_errcode() != ERRCODE_LOCK_NOT_AVAILABLE)
			ereport(WARNING,
					(errcode(ra_attempt_errcode()),
					 errmsg("could not void reservations: %s", failure),
					 errdetail("The statement was: %s", sql)));
	}
}

/*
 * Run a DELETE or UPDATE on a user's table.  It fails rather than wait for a lock, which would hold
 * up events.
 */
static void
run_deletion(void *sql)
{
	(void) set_config_option("lock_timeout", "1ms", PGC_USERSET, PGC_S_SESSION, GUC_ACTION_SAVE,
							 true, 0, false);
	SPI_connect();
	if (SPI_execute(sql, false, 0) < 0)
		elog(ERROR, "could not execute %s", (char *) sql);
	SPI_finish();
}
