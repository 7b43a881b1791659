/*
 * outcome.c
 *	  Reports to the client that a screened row is refused, is held, or could not be scored.
 *
 * As with PostgreSQL's own constraints, a role sees values only if it may read them.  The server's
 * log gets the reasons without their values.
 */
#include "postgres.h"

#include "miscadmin.h"
#include "port/pg_bitutils.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/fmgrprotos.h"
#include "utils/jsonb.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"

#include "base/citus.h"
#include "base/extension.h"
#include "base/readers.h"
#include "capture/bypass/untriggered.h"
#include "capture/capture.h"
#include "features/eval/identity.h"
#include "features/overlay/own_rows.h"
#include "rules/api/visible.h"
#include "rules/score/unknown.h"
#include "screen/refusal/outcome.h"
#include "screen/refusal/refused.h"
#include "screen/review/identity.h"
#include "screen/row/errcodes.h"
#include "screen/row/key.h"
#include "screen/row/mark.h"
#include "screen/row/setup.h"
#include "screen/score/decide.h"
#include "screen/score/limits.h"
#include "screen/score/result.h"
#include "screen/stats/counters.h"
#include "screen/stored/deleted.h"

#define CHECK_SETUP "SELECT * FROM risk_alert.check_setup()"

static const char *table_name(const RaScreen *screen);
static const char *find_remedy(const RaScreen *screen);
static void count_failure(RaScreen *screen);
static bool may_lose_row(const RaScreen *screen);
static char *key_of(const RaScreen *screen);
pg_noreturn static void raise_held(int32 stream_id, const char *table, const char *key, const char *then);
static void record_refusal(RaScreen *screen, bool skip);
static void log_refusal(void *arg);
static void describe_reasons(void *arg);
static void write_reasons(void *arg);
static char *format_reasons(const RaScreen *screen, Jsonb *reasons);
static bool may_see_values(const RaScreen *screen);
static bool role_may_see_values(const RaScreen *screen, Oid role);
static const char *shown_key(int32 stream_id, const char *key);

void
ra_screen_report_failure(RaScreen *screen, bool *told_once)
{
	const RaScore *score = &screen->score;
	bool		told = *told_once;

	if (ra_screen_is_complete(screen) && score->failed >= 0)
	{
		screen->failure = psprintf("rule \"%s\": %s", screen->rs->rules[score->failed].expr.name,
								   score->error);
		screen->errcode = score->errcode;
	}
	if (screen->failure != NULL)
	{
		const char *remedy = find_remedy(screen);
		bool		hidden = screen->rs != NULL && screen->rs->broken == NULL && !may_see_values(screen);

		count_failure(screen);
		ereport(WARNING,
				(errmsg(ra_screen_is_complete(screen) ? "a rule failed for a row of table \"%s\"" :
						screen->scored ? "a row of table \"%s\" could be scored only in part" :
						"a row of table \"%s\" could not be scored",
						table_name(screen)),
				 errdetail("%s", hidden ? psprintf("SQLSTATE %s", unpack_sql_state(screen->errcode)) : screen->failure),
				 errhint("%s", remedy)));
	}
	else if (screen->unguarded)
	{
		bool		missing = screen->answer.open_missing;

		screen->failure = screen->answer.shared.unguarded ?
			psprintf("a transaction can hold %d rows of one shared entity to a limit",
					 RA_MOST_OWN_ROWS) : missing ?
			"an open transaction has rows that cannot be counted" :
			psprintf("a transaction can lock " INT64_FORMAT " entities", ra_screen_most_locks());
		screen->errcode = ERRCODE_PROGRAM_LIMIT_EXCEEDED;
		count_failure(screen);
		if (!*told_once)
			ereport(WARNING,
					(errcode(ERRCODE_PROGRAM_LIMIT_EXCEEDED),
					 errmsg(missing ? "rows of table \"%s\" are scored without some uncommitted rows" :
							"further rows of table \"%s\" are scored without waiting for others",
							table_name(screen)),
					 errdetail("Option on_failure applies to them, since %s.", screen->failure),
					 errhint("%s", screen->answer.shared.unguarded ?
							 "Insert fewer rows at a time." :
							 missing ?
							 "Try again when that transaction has ended. It uses different features, "
							 "or risk_alert.feature_memory is too small for its rows." :
							 "Insert fewer rows at a time, or raise max_locks_per_transaction.")));
		*told_once = true;
	}
	else if (screen->answer.missing_nodes != NULL)
	{
		screen->failure = psprintf("no answer came from %s", screen->answer.missing_nodes);
		screen->errcode = ERRCODE_CONNECTION_FAILURE;
		count_failure(screen);
	}
	else if (screen->overdue)
	{
		screen->failure = pstrdup("this node may lack the latest rules or lists");
		screen->errcode = ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE;
		count_failure(screen);
	}

	/* warn of missing nodes even if a rule has failed too, since their rows may be the cause */
	if (screen->scored && screen->answer.missing_nodes != NULL && !told)
	{
		ereport(WARNING,
				(errcode(ERRCODE_CONNECTION_FAILURE),
				 errmsg("rows of table \"%s\" are scored without the rows of some nodes",
						table_name(screen)),
				 errdetail("Option on_failure applies to them, since no answer came from %s.",
						   screen->answer.missing_nodes),
				 errhint("SELECT * FROM risk_alert.cluster_health")));
		*told_once = true;
	}
}

/* Return the table to name in messages: the watched one, not the row's partition or shard */
static const char *
table_name(const RaScreen *screen)
{
	return get_rel_name(ra_root_table(RelationGetRelid(screen->rel)));
}

/* Return the hint for a row that could not be scored */
static const char *
find_remedy(const RaScreen *screen)
{
	const Trigger *trigger;

	if (screen->scored)
		return CHECK_SETUP;
	if (ra_version_differs() && ra_extension_is_older())
		return RA_UPDATE_HINT;
	if (screen->stream_id != 0 || (trigger = ra_screen_trigger(screen->rel)) == NULL)
		return CHECK_SETUP;
	return psprintf("DROP TRIGGER %s ON %s -- if this database needs no rules. The table is not "
					"watched, as in a copy of the schema alone. To have the rules here, call "
					"risk_alert.watch() and risk_alert.import_rules().",
					quote_identifier(trigger->tgname),
					quote_qualified_identifier(
						get_namespace_name(get_rel_namespace(ra_root_table(screen->rel->rd_id))),
						table_name(screen)));
}

static void
count_failure(RaScreen *screen)
{
	if (screen->dry_run)
		return;
	ra_screen_count(screen->stream_id, RA_SCREEN_FAILED);
	ra_screen_error(screen->stream_id, screen->failure, screen->errcode,
					!screen->scored || screen->overdue || ra_unknown_matters(screen->rs, &screen->score));
}

void
ra_screen_refuse(RaScreen *screen)
{
	bool		skip = screen->on_deny == RA_DENY_SKIP && !may_lose_row(screen);
	const char *remedy = find_remedy(screen);
	const char *limit = ra_limits_refusing(screen);
	const char *for_log = NULL;

	Assert(ra_screen_refuses(screen));
	record_refusal(screen, skip);
	if (skip)
		return;
	if (ra_awaited_result != NULL)
		ra_result_record_refusal(screen, key_of(screen));
	if (screen->review_key != NULL)
		screen->reasons = psprintf("A review has denied event \"%s\".", screen->replaced == NULL ? screen->review_key :
								   shown_key(screen->stream_id, screen->review_key));
	else if (!screen->scored)
		screen->reasons = "It could not be scored.";
	else
	{
		for_log = screen->reasons = format_reasons(screen, ra_score_reasons(screen->rs, &screen->score, true));
		if (may_see_values(screen))
		{
			if (screen->logged_reasons != NULL)
				write_reasons(screen);
			else
				(void) ra_attempt(GetUserId(), describe_reasons, screen);
		}
	}
	ereport(ERROR,
			(errcode(RA_ERRCODE_REFUSED),
			 errmsg("a row of table \"%s\" is refused", table_name(screen)),
			 errdetail("%s%s", screen->reasons, ra_name_row(screen->stream_id, screen->slot, screen->replaced != NULL)),
			 for_log != NULL ? errdetail_log("%s", for_log) : 0,
			 limit != NULL ? err_generic_string(PG_DIAG_CONSTRAINT_NAME, limit) : 0,
			 screen->on_deny != RA_DENY_SKIP ?
			 (screen->scored ? 0 : errhint("%s", remedy)) :
			 screen->cascade ? errhint("Skipping its update would break a foreign key.") :
			 errhint("Skipping it could lose a row that this transaction has removed. To move "
					 "rows, use UPDATE, or DELETE them and insert them unchanged, before any new "
					 "rows. Purge or truncate in a separate transaction.")));
}

void
ra_screen_hold(RaScreen *screen)
{
	char	   *key = key_of(screen);

	if (screen->dry_run && screen->review_key == NULL)
		ereport(ERROR,
				(errcode(RA_ERRCODE_HELD),
				 errmsg("a row of table \"%s\" needs a review", table_name(screen)),
				 errdetail("It needs a review, which opens when the payment is attempted.")));
	record_refusal(screen, false);
	ra_result_record_refusal(screen, key);
	raise_held(screen->stream_id, table_name(screen), screen->replaced == NULL ? key : shown_key(screen->stream_id, key),
			   screen->changed_detail != NULL && screen->review_key == NULL ?
			   psprintf("Column \"%s\" differs from the earlier version of this payment, so that it needs a review of its own. "
						"If the column does not say who is paid, declare the stream's parties", screen->changed_detail) :
			   pg_popcount64(screen->rs->lifecycle.generated_keys) == screen->rs->fs.key.n ||
			   screen->replaced != NULL ?
			   "Repeat the statement once it is approved" :
			   "Repeat the statement with the same key once it is approved");
}

void
ra_refuse_payout(int32 stream_id, Relation rel, TupleTableSlot *row, RaDecision decision)
{
	const char *table = get_rel_name(ra_root_table(RelationGetRelid(rel)));

	if (decision == RA_REVIEW)
		raise_held(stream_id, table, shown_key(stream_id, ra_stored_key(ra_read_stream(stream_id, NULL), row)),
				   "It can be paid once it is approved");
	ereport(ERROR,
			(errcode(RA_ERRCODE_REFUSED),
			 errmsg("a row of table \"%s\" is refused", table),
			 errdetail("It has been denied, and cannot be paid.%s", ra_name_row(stream_id, row, true)),
			 errhint("Make it void, and insert a new payment.")));
}

char *
ra_name_row(int32 stream_id, TupleTableSlot *row, bool is_stored)
{
	const RaStreamRow *stream = ra_read_stream(stream_id, NULL);
	const char *key = stream != NULL ? ra_stored_key(stream, row) : NULL;

	return key == NULL ? "" : psprintf("\nEvent: %s", is_stored ? shown_key(stream_id, key) : key);
}

/* Return the key under which the row is reviewed or refused; NULL if the row could not be read */
static char *
key_of(const RaScreen *screen)
{
	int			level;
	char	   *key;

	if (screen->review_key != NULL || !screen->readable)
		return screen->review_key;
	level = ra_settings_enter();
	key = ra_key_text(&screen->rs->fs, &screen->row);
	ra_settings_leave(level);
	return key;
}

/*
 * Raise the error for a row that waits for a verdict.  Applications parse the detail, so keep its
 * form.
 */
static void
raise_held(int32 stream_id, const char *table, const char *key, const char *then)
{
	ereport(ERROR,
			(errcode(RA_ERRCODE_HELD),
			 errmsg("a row of table \"%s\" waits for a verdict", table),
			 errdetail("Event: %s", key),
			 errhint("SELECT risk_alert.event_status(%s, %s) -- %s.",
					 quote_literal_cstr(ra_read_stream(stream_id, NULL)->name), quote_literal_cstr(key), then)));
}

/* Log and count a row that is refused, held or skipped */
static void
record_refusal(RaScreen *screen, bool skip)
{
	if (screen->dry_run)
		return;
	ra_screen_describe(screen, log_refusal, screen);
	ra_screen_count(screen->stream_id, skip ? RA_SCREEN_SKIPPED : RA_SCREEN_REFUSED);
}

/* Add the row to the log of refused rows */
static void
log_refusal(void *arg)
{
	RaScreen   *screen = arg;

	screen->logged_reasons = ra_refused_note(&(RaRefusal) {
		.stream_id = screen->stream_id,
		.table = RelationGetRelationName(screen->rel),
		.rs = screen->row.values != NULL ? screen->rs : NULL,
		.row = &screen->row, .slot = screen->slot,
		.score = screen->scored ? &screen->score : NULL,
		.read = screen->answer.read,
		.alerts = screen->would_mark,
		.held = screen->held && screen->review_key == NULL,
		.terms = screen->held && screen->review_key == NULL ? ra_held_terms(screen) : (Datum) 0,
		.repeated = screen->review_key != NULL,
		.error = screen->failure
	});
}

/* A step of ra_attempt(): write the detail of the error */
static void
describe_reasons(void *arg)
{
	ra_screen_describe(arg, write_reasons, arg);
}

/* Could skipping the row lose data, because it replaces a row that the transaction has removed? */
static bool
may_lose_row(const RaScreen *screen)
{
	/* a skipped update leaves the row as it was, which in a cascade breaks the foreign key */
	if (screen->replaced != NULL)
		return screen->cascade;

	/* rows that were truncated or dropped can't be recognized, so this may be one of them */
	if (screen->takes_deleted || ra_untriggered_reduced(screen->stream_id))
		return true;

	/*
	 * we cannot recognize rows of a detached partition, or those that a statement has yet to delete
	 */
	if (ra_statements_deleting(screen->stream_id) || screen->detached != NIL)
		return true;
	if (screen->sources == NIL || screen->replaced != NULL)
		return false;
	return !ra_screen_is_complete(screen) ||
		ra_deleted_may_include(screen->rel, screen->slot, screen->sources, &screen->rs->fs,
							   &screen->row, ra_marked_columns(screen));
}

/* Set the error's detail to the reasons with their values */
static void
write_reasons(void *arg)
{
	RaScreen   *screen = arg;
	Jsonb	   *reasons = screen->logged_reasons;

	if (reasons == NULL)
	{
		int			level = ra_settings_enter_scoring();

		reasons = ra_score_reasons(screen->rs, &screen->score, false);
		ra_settings_leave(level);
	}
	screen->reasons = format_reasons(screen, reasons);
}

/* Build the error detail: the score, then a line "rule (points): reason" per fired rule */
static char *
format_reasons(const RaScreen *screen, Jsonb *reasons)
{
	const RaScore *score = &screen->score;
	const RaRule *unchecked = ra_unknown_limit(screen->rs, score);
	StringInfoData lines;

	initStringInfo(&lines);
	appendStringInfo(&lines, "Score %d.", score->score);
	for (int i = 0; i < score->nfired; i++)
	{
		const RaRule *rule = &screen->rs->rules[score->fired[i]];
		Datum		reason = DirectFunctionCall2(jsonb_array_element, JsonbPGetDatum(reasons), Int32GetDatum(i));

		appendStringInfo(&lines, "\n%s (%d): %s", rule->expr.name, rule->worth,
						 TextDatumGetCString(DirectFunctionCall2(jsonb_object_field_text, reason,
																 CStringGetTextDatum("text"))));
	}
	if (score->failed >= 0 && !score->partial)
		appendStringInfo(&lines, "\nRule \"%s\" failed.",
						 screen->rs->rules[score->failed].expr.name);
	if (unchecked != NULL)
		appendStringInfo(&lines, "\nLimit \"%s\" could not be checked.", unchecked->expr.name);
	if (score->partial)
		appendStringInfoString(&lines, "\nIt could be scored only in part.");
	else if (screen->unguarded)
		appendStringInfoString(&lines, screen->answer.shared.unguarded ?
							   "\nIts transaction has too many rows of a shared entity." :
							   screen->answer.open_missing ?
							   "\nRows of an open transaction are not known." :
							   "\nIts transaction has too many entities.");
	if (screen->answer.missing_nodes != NULL)
		appendStringInfo(&lines, "\nNo answer came from %s.", screen->answer.missing_nodes);
	if (screen->overdue)
		appendStringInfoString(&lines, "\nThis node may lack the latest rules or lists.");
	return lines.data;
}

/*
 * May the client see the values that rules read?  The caller of a SECURITY DEFINER function sees
 * its errors too.
 */
static bool
may_see_values(const RaScreen *screen)
{
	return !ra_screen_hides_values(screen) && role_may_see_values(screen, GetUserId()) &&
		(GetOuterUserId() == GetUserId() || role_may_see_values(screen, GetOuterUserId()));
}

/* Can the role read all tables that the rules read, or get the reasons from risk_assess()? */
static bool
role_may_see_values(const RaScreen *screen, Oid role)
{
	Oid			scorer = get_role_oid("risk_alert_scorer", true);
	ListCell   *lc;

	if (OidIsValid(scorer) && has_privs_of_role(role, scorer))
		return true;
	foreach(lc, lappend_oid(ra_joined_tables(&screen->rs->fs), screen->rs->fs.relid))
	{
		if (!ra_sees_values(lfirst_oid(lc), role))
			return false;
	}
	return true;
}

/* Return the key of an updated row, or "?" if the current user may not select it */
static const char *
shown_key(int32 stream_id, const char *key)
{
	const RaStreamRow *stream = ra_read_stream(stream_id, NULL);
	ListCell   *lc;

	if (pg_class_aclcheck(stream->relid, GetUserId(), ACL_SELECT) == ACLCHECK_OK)
		return key;
	foreach(lc, stream->key)
	{
		AttrNumber	attnum = get_attnum(stream->relid, lfirst(lc));

		if (attnum == InvalidAttrNumber ||
			pg_attribute_aclcheck(stream->relid, attnum, GetUserId(), ACL_SELECT) != ACLCHECK_OK)
			return "?";
	}
	return key;
}
