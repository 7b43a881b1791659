/*
 * verdict.c
 *	  Writes the verdict of a review into the payment's row.
 *
 * The verdict is written by an ordinary UPDATE, so the table's triggers and constraints apply.  It
 * runs as the table's owner (features/eval/owner_session.c).  The screen recognizes that UPDATE by
 * ra_is_writing_verdict(), and does not judge it.
 */
#include "postgres.h"

#include "access/table.h"
#include "access/xact.h"
#include "executor/spi.h"
#include "fmgr.h"
#include "rewrite/rewriteHandler.h"
#include "utils/builtins.h"
#include "utils/ruleutils.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"

#include "base/trigger_depth.h"
#include "features/define/owner.h"
#include "features/eval/identity.h"
#include "features/eval/owner_session.h"
#include "features/table/rewritten.h"
#include "rules/load/catalog/config.h"
#include "screen/json/target.h"
#include "screen/review/verdict.h"
#include "screen/row/mark.h"

/* The argument of update_decision() */
typedef struct Verdict
{
	const RaTarget *target;
	List	   *key;
	const char *decision;
} Verdict;

/* The UPDATE that is writing a verdict */
typedef struct Writing
{
	int32		stream_id;		/* 0 if there is none */
	int			depth;			/* pg_trigger_depth() of its own triggers */
} Writing;

static Writing writing;

PG_FUNCTION_INFO_V1(ra_write_verdict);
PG_FUNCTION_INFO_V1(ra_deny_unpaid);

static void update_decision(void *arg);

/*
 * _write_verdict(stream, event_key, decision): lock a row, and write the decision to it if it is
 * marked for review or has no decision.  Returns the decision that the row has afterwards, or NULL
 * if it is gone.  If the application has written a value other than approve, such as "cancelled",
 * that is returned as deny.  With the decision "review", the row is only locked.
 */
Datum
ra_write_verdict(PG_FUNCTION_ARGS)
{
	RaTarget	target = ra_target_open(fcinfo);
	char	   *decision = text_to_cstring(PG_GETARG_TEXT_PP(2));
	RaIdentity	caller;
	List	   *key;
	bool		writes = false;

	if (target.screen.decision_attno == 0 && target.screen.result_attno == 0)
		ra_target_find_screens(&target, true);

	/* a restore loads the reviews before it creates the triggers */
	if (target.screen.decision_attno == 0 && target.screen.result_attno == 0)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("the verdict could not be written to table %s", target.table),
				 errdetail("It has no screen with a decision_column or a result_column."),
				 errhint("Give it one with risk_alert.add_screen() or "
						 "risk_alert.alter_screen().")));
	ra_owner_become(target.rel->rd_rel->relowner, &caller);
	key = ra_target_parse_key(&target, text_to_cstring(PG_GETARG_TEXT_PP(1)));
	SPI_connect();
	if (ra_target_select_answer(&target, key, " FOR NO KEY UPDATE"))
	{
		char	   *present = ra_target_decision();

		if (present != NULL && !ra_names_decision(present, RA_REVIEW))
			decision = ra_names_decision(present, RA_APPROVE) ? "approve" : "deny";
		else
			writes = !ra_names_decision(decision, RA_REVIEW);
	}
	else if (IsolationUsesXactSnapshot() &&
			 ra_rewritten_after(RelationGetRelid(target.rel), GetTransactionSnapshot()))
		ereport(ERROR,
				(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
				 errmsg("could not serialize access due to a concurrent change of table %s",
						target.table),
				 errdetail("A table that has been rewritten looks empty to an older snapshot."),
				 errhint("Repeat the transaction.")));
	else
		decision = NULL;
	SPI_finish();
	ra_unbecome(&caller);
	if (writes)
		ra_in_owner_session(target.rel, update_decision, &(Verdict) {&target, key, decision});
	table_close(target.rel, NoLock);
	if (decision == NULL)
		PG_RETURN_NULL();
	PG_RETURN_TEXT_P(cstring_to_text(decision));
}

/*
 * _deny_unpaid(stream, event_key, event_time): lock a row, and mark it as denied if it is approved
 * and not paid.  A row with another time is a later payment that has taken the key.
 */
Datum
ra_deny_unpaid(PG_FUNCTION_ARGS)
{
	RaTarget	target = ra_target_open(fcinfo);
	const char *paid = ra_read_options(target.stream_id, NULL).lifecycle[RA_IF_PAID];
	RaIdentity	caller;
	List	   *key;
	bool		writes;

	if (paid != NULL && (target.screen.decision_attno != 0 || target.screen.result_attno != 0))
	{
		ra_owner_become(target.rel->rd_rel->relowner, &caller);
		key = ra_target_parse_key(&target, text_to_cstring(PG_GETARG_TEXT_PP(1)));
		SPI_connect();
		writes = ra_target_select_answer(&target, key,
										 psprintf(" AND NOT (%s) FOR NO KEY UPDATE", paid)) &&
			ra_target_decision() != NULL && ra_names_decision(ra_target_decision(), RA_APPROVE);
		writes = writes && ra_target_select_time(&target, key) == PG_GETARG_TIMESTAMPTZ(2);
		SPI_finish();
		ra_unbecome(&caller);
		if (writes)
			ra_in_owner_session(target.rel, update_decision, &(Verdict) {&target, key, "deny"});
	}
	table_close(target.rel, NoLock);
	PG_RETURN_VOID();
}

/* Write a decision to the screen's columns, and check that the row has kept it */
static void
update_decision(void *arg)
{
	const Verdict *verdict = arg;
	const RaTarget *target = verdict->target;
	const char *decision = verdict->decision;
	AttrNumber	attno = target->screen.decision_attno;
	const char *result = ra_target_quote(target, target->screen.result_attno);
	RaTargetSql update = {0};
	Writing		outer = writing;
	volatile bool updated = false;

	/*
	 * Bypass row-level security, so that no policy hides the payment.  That is not done if the
	 * table has rewrite rules, whose actions must obey their own policies.
	 */
	update.unforced = target->rel->rd_rules == NULL;
	SPI_connect();
	initStringInfo(&update.sql);
	appendStringInfo(&update.sql, "UPDATE %s SET ", target->table);
	if (attno != 0)
		appendStringInfo(&update.sql, "%s = %s%s", ra_target_quote(target, attno),
						 quote_literal_cstr(decision),
						 target->screen.result_attno != 0 ? ", " : "");
	if (target->screen.result_attno != 0)
		appendStringInfo(&update.sql,
						 "%s = COALESCE(%s::pg_catalog.jsonb, '{}') OPERATOR(pg_catalog.||)"
						 " '{\"decision\": \"%s\", \"reviewed\": true}'", result, result, decision);

	/*
	 * restart the reservation's expiry, so that the application has the full time to make the
	 * payment
	 */
	if (target->reserved != 0 && ra_target_column(target, target->reserved)->atthasdef)
		appendStringInfo(&update.sql, ", %1$s = CASE WHEN %1$s IS NOT NULL THEN %2$s END",
						 ra_target_quote(target, target->reserved),
						 deparse_expression(build_column_default(target->rel, target->reserved), NIL, false, false));
	else if (ra_target_is_gate(target))
		appendStringInfoString(&update.sql, ", expires_at = DEFAULT");
	ra_target_append_where(target, &update, verdict->key);
	appendStringInfoString(&update.sql, " RETURNING ");
	ra_target_append_answer(target, &update);
	writing = (Writing) {target->stream_id, ra_trigger_depth() + 1};
	PG_TRY();
	{
		updated = ra_target_run(target, &update) > 0;
	}
	PG_FINALLY();
	{
		writing = outer;
	}
	PG_END_TRY();
	if (!updated || ra_target_decision() == NULL ||
		strncmp(ra_target_decision(), decision, strlen(decision)) != 0)
		ereport(ERROR,
				(errcode(ERRCODE_TRIGGERED_DATA_CHANGE_VIOLATION),
				 errmsg("the verdict could not be written to table %s", target->table),
				 errdetail("A trigger has skipped the update, or has changed the decision."),
				 errhint("Let the table's triggers pass an update of the screen's columns.")));
	SPI_finish();
}

bool
ra_is_writing_verdict(int32 stream_id)
{
	return writing.stream_id == stream_id && writing.depth == ra_trigger_depth();
}
