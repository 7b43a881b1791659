/*
 * followed.c
 *	  What decide() does besides on a followed table: it waits for the feed, and judges stored rows.
 *
 * A replicated payment has no decision if the application has not asked first, or if the source has
 * changed its terms since.  It is judged by an UPDATE that the screen takes for the release of a
 * draft, so it counts once, and gets a mark, an alert and a review like a new payment.
 */
#include "postgres.h"

#include "access/sysattr.h"
#include "access/table.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "utils/builtins.h"

#include "base/trigger_depth.h"
#include "capture/bypass/migrations.h"
#include "features/define/owner.h"
#include "features/eval/owner_session.h"
#include "runtime/warm_start.h"
#include "screen/json/followed.h"
#include "screen/json/store.h"
#include "screen/row/change.h"
#include "screen/row/query.h"

/* A call waits for the feed as long as the screen's timeout, but at least this long */
#define LEAST_PATIENCE_MS 5000

/* The argument of update_row() */
typedef struct Judging
{
	const RaTarget *target;
	List	   *key;
	bool		anyway;
	RaAwaitedResult *awaited;
} Judging;

PG_FUNCTION_INFO_V1(ra_judge_stored);

static void update_row(void *arg);

void
ra_followed_catch_up(FunctionCallInfo fcinfo)
{
	static SPIPlanPtr plan = NULL;
	RaTarget	target;
	bool		is_gate;
	int			ms;

	ra_await_update();
	if (!ra_migrations_follows_any())
		return;
	target = ra_target_open(fcinfo);
	is_gate = ra_target_is_gate(&target);
	table_close(target.rel, AccessShareLock);

	/* a gate must work while the source of its references is down */
	if (is_gate)
		return;
	ms = Max(target.screen.timeout, LEAST_PATIENCE_MS);
	(void) ra_screen_call(&plan, "SELECT risk_alert_internal._catch_up($1, $2)", 2,
						  (Oid[]) {INT4OID, INT4OID},
						  (Datum[]) {Int32GetDatum(target.stream_id), Int32GetDatum(ms)});
}

/* _judge_stored(stream, event_key, anyway): return false if the screen has refused the row */
Datum
ra_judge_stored(PG_FUNCTION_ARGS)
{
	RaTarget	target = ra_target_open(fcinfo);
	RaAwaitedResult awaited = {target.stream_id, CurrentMemoryContext, .fails_on_timeout = true};

	SPI_connect();
	ra_followed_judge(&target, ra_target_parse_key(&target, text_to_cstring(PG_GETARG_TEXT_PP(1))),
					  PG_GETARG_BOOL(2), &awaited);
	SPI_finish();
	table_close(target.rel, NoLock);
	PG_RETURN_BOOL(!awaited.refused);
}

void
ra_followed_judge(const RaTarget *target, List *key, bool anyway, RaAwaitedResult *awaited)
{
	RaLateJudging outer = ra_late_judging;
	Judging		own = {target, key, anyway, awaited};

	ra_late_judging = (RaLateJudging) {target->stream_id, ra_trigger_depth() + 1};
	PG_TRY();
	{
		/* the application's role may have no more than SELECT and INSERT */
		ra_in_owner_session(target->rel, update_row, &own);
	}
	PG_FINALLY();
	{
		ra_late_judging = outer;
	}
	PG_END_TRY();
}

static void
update_row(void *arg)
{
	const Judging *call = arg;
	const RaTarget *target = call->target;
	const char *asked = call->awaited->members;
	RaTargetSql update = {0};
	Bitmapset  *primary = RelationGetIndexAttrBitmap(target->rel, INDEX_ATTR_BITMAP_PRIMARY_KEY);

	SPI_connect();
	if (ra_target_select_answer(target, call->key, " FOR NO KEY UPDATE") &&
		(call->anyway || ra_target_decision() == NULL))
	{
		bool		isnull;
		Datum		result = SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc,
										   RA_STORED_RESULT, &isnull);
		const char *kept = isnull ? "[]" : ra_target_result_field(result, "kept");

		/* the new result goes on listing the values that the source lacks (replicated.c) */
		if (kept != NULL)
			call->awaited->members = psprintf("%s, \"kept\": %s", asked != NULL ? asked : "", kept);
		initStringInfo(&update.sql);
		appendStringInfo(&update.sql, "UPDATE %1$s SET %2$s = %2$s", target->table,
						 ra_target_quote(target, target->reserved));

		/* limits must count it together with the payments that have passed since it was stored */
		if (!call->anyway && ra_target_column(target, target->time)->atthasdef &&
			!bms_is_member(target->time - FirstLowInvalidHeapAttributeNumber, primary))
			appendStringInfo(&update.sql, ", %s = DEFAULT", ra_target_quote(target, target->time));
		ra_target_append_where(target, &update, call->key);
		(void) ra_store_screened(target, &update, call->awaited);
		call->awaited->members = asked;
	}
	SPI_finish();
}

void
ra_send_decision(int32 stream_id, const char *key)
{
	static SPIPlanPtr plan = NULL;

	(void) ra_screen_call(&plan, "SELECT risk_alert_internal._send_decision($1, $2)", 2,
						  (Oid[]) {INT4OID, TEXTOID},
						  (Datum[]) {Int32GetDatum(stream_id), CStringGetTextDatum(key)});
}
