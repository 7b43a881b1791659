/*
 * kept.c
 *	  The features of a period, kept under a name for later backtests.
 *
 * keep_features() replays the period with all features, and stores their values (chunks.c).  A
 * later replay reads the rows from the table as always, and takes only the features from there.  It
 * has the same results, warnings and checks of privileges as one that computes them.  So a set is a
 * cache: if it is stale (signature.c), the replay says so and computes the features.
 *
 * A set is written and checked under the snapshot with which the rows are read.  Its row in table
 * kept_set is written last, so that no lock is held while the features are computed.
 */
#include "postgres.h"

#include "access/xlog.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "tcop/utility.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/timestamp.h"

#include "backtest/kept/kept.h"
#include "backtest/kept/signature.h"
#include "base/guc.h"
#include "features/eval/identity.h"
#include "rules/load/catalog/config.h"
#include "rules/load/catalog/version.h"

/* Argument of check_for_view() */
typedef struct Check
{
	const char *stream;
	const char *name;
	const char *cause;
} Check;

PG_FUNCTION_INFO_V1(ra_keep_features);
PG_FUNCTION_INFO_V1(ra_kept_staleness);

static void store_set(const RaKept *kept, Datum expires);
static RaKept *find_set(RaBacktest *test, const char *name);
static Datum value_at(int column);
static const char *find_change(RaKept *kept);
static void check_for_view(void *arg);
static char *quote_time(int64 time);


/*
 * keep_features(stream text, name text, from_time timestamptz, to_time timestamptz, label text,
 * label_delay interval, expires interval)
 */
Datum
ra_keep_features(PG_FUNCTION_ARGS)
{
	RaBacktest	test;
	RaKept		kept = {&test, true, .owner = GetUserId(), .by_time = ra_backtest_by_time};
	RaFeatureSet *fs;
	int			level;

	if (RecoveryInProgress())
		ereport(ERROR,
				(errcode(ERRCODE_READ_ONLY_SQL_TRANSACTION),
				 errmsg("features cannot be kept on a standby"),
				 errdetail("keep_features() stores them in a table."),
				 errhint("Run the backtest without \"kept\". rule_variants() tests many conditions "
						 "in one pass.")));
	PreventCommandIfReadOnly("keep_features()");
	ra_backtest_begin(&test, fcinfo, ra_backtest_stream(fcinfo), 2);
	ra_check_row_security(test.history.rs->fs.relid);
	ra_backtest_read_label_only(&test, fcinfo, 4);
	ra_backtest_prepare(&test);
	ra_backtest_compile_label(&test);
	fs = &test.history.rs->fs;

	level = ra_settings_enter();
	SPI_connect();
	ra_kept_query("SELECT risk_alert_internal._begin_keeping($1, $2, $3, $4)", false,
				  4, (Oid[]) {TEXTOID, TEXTOID, INTERVALOID, OIDOID},
				  (Datum[]) {PG_GETARG_DATUM(0), PG_GETARG_DATUM(1), PG_GETARG_DATUM(6),
				  ObjectIdGetDatum(kept.owner)},
				  psprintf(" %c%c ", PG_ARGISNULL(1) ? 'n' : ' ', PG_ARGISNULL(6) ? 'n' : ' '));
	kept.id = DatumGetInt64(value_at(1));
	kept.name = text_to_cstring(PG_GETARG_TEXT_PP(1));
	kept.signed_features = ra_sign_features(&test);
	kept.signed_label = ra_sign_label(&test);
	kept.signed_rows = ra_sign_rows(fs, test.history.from, test.history.to);
	test.history.all_features = true;
	test.history.kept = &kept;
	ra_replay(&test.history, NULL, NULL, NULL);
	store_set(&kept, PG_GETARG_DATUM(6));
	SPI_finish();
	ra_settings_leave(level);
	PG_RETURN_INT64(kept.events);
}

/* Write the set's row in table kept_set */
static void
store_set(const RaKept *kept, Datum expires)
{
	const RaBacktest *test = kept->test;
	const RaFeatureSet *fs = &test->history.rs->fs;
	char	   *streams = psprintf("%d", fs->stream_id);
	Datum		args[] = {
		CStringGetTextDatum(kept->name), TimestampTzGetDatum(test->history.from),
		TimestampTzGetDatum(test->history.to), expires, PointerGetDatum(test->delay),
		CStringGetTextDatum(kept->findings), Int64GetDatum(kept->id),
		ObjectIdGetDatum(kept->owner), Int64GetDatum(kept->events), Int64GetDatum(kept->bytes),
		BoolGetDatum(kept->by_time), Int64GetDatum(kept->signed_features),
		Int64GetDatum(kept->signed_label), Int64GetDatum(kept->signed_rows), 0, 0
	};
	Oid			types[] = {
		TEXTOID, TIMESTAMPTZOID, TIMESTAMPTZOID, INTERVALOID, INTERVALOID, TEXTOID, INT8OID, OIDOID,
		INT8OID, INT8OID, BOOLOID, INT8OID, INT8OID, INT8OID, INT4ARRAYOID, INT8OID
	};
	char		nulls[lengthof(args)];
	ListCell   *lc;

	foreach(lc, fs->sources)
		streams = psprintf("%s,%d", streams, ((RaFeatureSet *) lfirst(lc))->stream_id);
	memset(nulls, ' ', sizeof(nulls));
	nulls[4] = test->history.delay > 0 ? ' ' : 'n';

	/* count erasures under the snapshot that read the rows, so that a later forget() is not taken as applied */
	ra_kept_query(psprintf("SELECT ids, risk_alert_internal._count_erasures(ids)"
						   " FROM array_cat('{%s}', ARRAY(SELECT s.stream_id"
						   " FROM risk_alert.stream s JOIN risk_alert.reference r USING (relation)"
						   " WHERE r.stream_id IN (%s))) ids",
						   streams, streams), true, 0, NULL, NULL, NULL);
	args[lengthof(args) - 2] = value_at(1);
	args[lengthof(args) - 1] = value_at(2);
	ra_kept_query("SELECT risk_alert_internal._end_keeping(ROW($7, $15[1], $1, $2, $3, $5, $8,"
				  " now(), clock_timestamp() + $4, $9, $10, $11, $12, $13, $14, $6, $15, $16))",
				  false, lengthof(args), types, args, nulls);
}

void
ra_backtest_use_kept(RaBacktest *test, FunctionCallInfo fcinfo, int period, int name)
{
	if (PG_ARGISNULL(name))
		return;
	test->history.kept = find_set(test, text_to_cstring(PG_GETARG_TEXT_PP(name)));
	if (PG_ARGISNULL(period))
		test->history.from = test->history.kept->from;
	if (PG_ARGISNULL(period + 1))
		test->history.to = test->history.kept->to;
}

/* Read a set's row.  Raises an error if there is none. */
static RaKept *
find_set(RaBacktest *test, const char *name)
{
	const RaFeatureSet *fs = &test->history.rs->fs;
	RaKept	   *kept = palloc(sizeof(RaKept));
	MemoryContext caller = CurrentMemoryContext;
	int			level = ra_settings_enter();

	SPI_connect();
	ra_kept_query("SELECT kept_id, from_time, to_time, owner, events, bytes, by_time,"
				  " signed_features, signed_label, signed_rows, findings FROM risk_alert.kept_set"
				  " WHERE stream_id = $1 AND name = $2 AND expires_at > statement_timestamp()",
				  true, 2, (Oid[]) {INT4OID, TEXTOID},
				  (Datum[]) {Int32GetDatum(fs->stream_id), CStringGetTextDatum(name)}, NULL);
	if (SPI_processed == 0)
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_OBJECT),
				 errmsg("stream \"%s\" has no kept features \"%s\"", fs->name, name),
				 errdetail("They may have expired, or forget() may have dropped them."),
				 errhint("SELECT * FROM risk_alert.kept_features")));
	MemoryContextSwitchTo(caller);
	*kept = (RaKept) {
		test, false, DatumGetInt64(value_at(1)), pstrdup(name), DatumGetTimestampTz(value_at(2)),
			DatumGetTimestampTz(value_at(3)), DatumGetObjectId(value_at(4)),
			DatumGetInt64(value_at(5)), DatumGetInt64(value_at(6)), DatumGetBool(value_at(7)),
			DatumGetInt64(value_at(8)), DatumGetInt64(value_at(9)), DatumGetInt64(value_at(10)),
			TextDatumGetCString(value_at(11))
	};
	SPI_finish();
	ra_settings_leave(level);
	return kept;
}

void
ra_kept_query(const char *sql, bool read_only, int n, Oid *types, Datum *args, const char *nulls)
{
	RaIdentity	caller;

	ra_become(BOOTSTRAP_SUPERUSERID, &caller);
	if (SPI_execute_with_args(sql, n, types, args, nulls, read_only, 0) < 0)
		elog(ERROR, "could not execute %s", sql);
	ra_unbecome(&caller);
}

/* Return a value of the last query's first row, which has no NULLs */
static Datum
value_at(int column)
{
	bool		isnull;

	return SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, column, &isnull);
}

bool
ra_kept_is_fresh(RaKept *kept)
{
	const RaHistory *history = &kept->test->history;
	const char *cause;

	if (history->from < kept->from || history->to > kept->to)
		cause = "they do not cover the period";
	else if (kept->by_time != ra_backtest_by_time)
		cause = "they were kept with another risk_alert.backtest_by_time";
	else if ((cause = find_change(kept)) == NULL && kept->signed_label != ra_sign_label(kept->test))
		cause = "they were kept with another label or label_delay";
	if (cause != NULL && !kept->noticed)
		ereport(NOTICE,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("kept features \"%s\" are not used: %s", kept->name, cause),
				 errdetail("The features are computed again."),
				 kept->test->is_private ? 0 : ra_errhint_keep(kept)));
	kept->noticed |= cause != NULL;
	return cause == NULL;
}

/* Return why the kept features are stale, or NULL.  This checks only the causes that apply to every caller. */
static const char *
find_change(RaKept *kept)
{
	if (kept->signed_features != ra_sign_features(kept->test))
		return "features or screens have changed";
	if (kept->rows_checked)
		return NULL;
	if (RecoveryInProgress())
		return "a standby does not have their values";
	ra_kept_query("SELECT FROM risk_alert.kept_chunk WHERE kept_id = $1 LIMIT 1", true,
				  1, (Oid[]) {INT8OID}, (Datum[]) {Int64GetDatum(kept->id)}, NULL);
	if (SPI_processed == 0 && kept->events > 0)
		return "their values were lost in a crash or failover";
	if (kept->signed_rows != ra_sign_rows(&kept->test->history.rs->fs, kept->from, kept->to))
		return "rows have changed";
	kept->rows_checked = true;
	return NULL;
}

/*
 * _kept_staleness(stream text, name text).  Returns why the set is stale.  An error that would make a backtest fail
 * also counts as a cause.
 */
Datum
ra_kept_staleness(PG_FUNCTION_ARGS)
{
	Check		check = {ra_backtest_stream(fcinfo), text_to_cstring(PG_GETARG_TEXT_PP(1))};
	const char *error = ra_attempt(GetUserId(), check_for_view, &check);

	if (error == NULL && check.cause == NULL)
		PG_RETURN_NULL();
	PG_RETURN_TEXT_P(cstring_to_text(error != NULL ? error : check.cause));
}

/* Find out why a set is stale, for _kept_staleness(); a callback of ra_attempt() */
static void
check_for_view(void *arg)
{
	Check	   *check = arg;
	RaBacktest	test = {.history.rs = ra_backtest_rules(check->stream)};
	RaKept	   *kept = find_set(&test, check->name);
	int			level = ra_settings_enter();

	ra_check_row_security(test.history.rs->fs.relid);
	test.features = ra_read_features(test.history.rs->fs.stream_id, NULL);
	SPI_connect();
	check->cause = find_change(kept);
	SPI_finish();
	ra_settings_leave(level);
}

int
ra_errhint_keep(const RaKept *kept)
{
	const RaBacktest *test = kept->test;
	const char *delay = test->delay == NULL ? "NULL" :
		quote_literal_cstr(OidOutputFunctionCall(F_INTERVAL_OUT, PointerGetDatum(test->delay)));

	if (RecoveryInProgress())
		return 0;
	if (!has_privs_of_role(GetUserId(), kept->owner) &&
		!has_privs_of_role(GetUserId(), get_role_oid("risk_alert_admin", false)))
		return errhint("Their owner or an administrator can refresh them.");
	return errhint("SELECT risk_alert.keep_features(%s, %s, %s, %s%s)",
				   quote_literal_cstr(test->history.rs->fs.name), quote_literal_cstr(kept->name),
				   quote_time(Min(kept->from, test->history.from)),
				   quote_time(Max(kept->to, test->history.to)),
				   test->label_text == NULL ? "" :
				   psprintf(", %s, %s", quote_literal_cstr(test->label_text), delay));
}

/* Return a time as a literal */
static char *
quote_time(int64 time)
{
	return quote_literal_cstr(OidOutputFunctionCall(F_TIMESTAMPTZ_OUT, TimestampTzGetDatum(time)));
}
