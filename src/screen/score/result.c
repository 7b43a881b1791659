/*
 * result.c
 *	  The result of screening a row as JSON, for result_column and for decide().
 *
 * It is an object with decision, score, reasons and the version of the rule set.  If some rules
 * could not be evaluated, "skipped" says which.
 */
#include "postgres.h"

#include "miscadmin.h"
#include "utils/json.h"
#include "utils/rls.h"

#include "features/eval/identity.h"
#include "rules/api/visible.h"
#include "screen/row/mark.h"
#include "screen/score/decide.h"
#include "screen/score/limits.h"
#include "screen/score/result.h"

/* The argument and result of write_reasons() */
typedef struct Describing
{
	const RaScreen *screen;
	Jsonb	   *reasons;
} Describing;

RaAwaitedResult *ra_awaited_result = NULL;

static char *reasons_text(const RaScreen *screen);
static void describe_reasons(void *arg);
static void write_reasons(void *arg);

/* Is decide() waiting for this row's result? */
static inline bool
is_awaited(const RaScreen *screen)
{
	return ra_awaited_result != NULL && ra_awaited_result->stream_id == screen->stream_id &&
		ra_awaited_result->result == NULL &&
		(screen->replaced == NULL || screen->change.transition.from == RA_DRAFT);
}

/* Is the row denied by the option on_failure, after a timeout of the screen or of a lock? */
static inline bool
is_denied_for_time(const RaScreen *screen)
{
	return screen->decision == RA_DENY && screen->failure != NULL &&
		(screen->timed_out || screen->errcode == ERRCODE_LOCK_NOT_AVAILABLE) &&
		!(screen->scored && screen->score.decision == RA_DENY);
}

bool
ra_result_is_wanted(const RaScreen *screen)
{
	return screen->options.result_attno != InvalidAttrNumber || is_awaited(screen);
}

void
ra_result_record(RaScreen *screen)
{
	StringInfoData json;
	const char *skipped;

	if (!ra_result_is_wanted(screen))
		return;
	if (is_awaited(screen) && ra_awaited_result->fails_on_timeout && is_denied_for_time(screen))
		ereport(ERROR,
				(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
				 errmsg("the payment could not be scored in time"),
				 errhint("Nothing was decided, so try again.")));
	initStringInfo(&json);
	appendStringInfo(&json, "{\"decision\": \"%s\", \"score\": %s, \"reasons\": %s, \"version\": %s",
					 ra_decision_names[screen->decision],
					 screen->scored ? psprintf("%d", screen->score.score) : "null",
					 reasons_text(screen),
					 screen->rs != NULL ? psprintf(INT64_FORMAT, screen->rs->fs.version) : "null");
	if ((skipped = ra_screen_skipped(screen)) != NULL)
	{
		appendStringInfoString(&json, ", \"skipped\": ");
		escape_json(&json, skipped);
	}
	if (screen->decision == RA_DENY && ra_limits_refusing(screen) != NULL)
	{
		appendStringInfoString(&json, ", \"limit\": ");
		escape_json(&json, ra_limits_refusing(screen));
	}
	if (is_awaited(screen) && ra_awaited_result->members != NULL)
		appendStringInfoString(&json, ra_awaited_result->members);
	appendStringInfoChar(&json, '}');
	screen->result = json.data;
	if (is_awaited(screen))
		ra_awaited_result->result = MemoryContextStrdup(ra_awaited_result->cxt, json.data);
}

void
ra_result_record_refusal(RaScreen *screen, const char *key)
{
	if (!is_awaited(screen))
		return;
	ra_result_record(screen);
	ra_awaited_result->refused = true;
	ra_awaited_result->refused_key = key != NULL ? MemoryContextStrdup(ra_awaited_result->cxt, key) : NULL;
	ra_awaited_result->repeated = screen->review_key != NULL;
}

bool
ra_screen_hides_values(const RaScreen *screen)
{
	ListCell   *lc;

	foreach(lc, lappend_oid(ra_joined_tables(&screen->rs->fs), screen->rs->fs.relid))
	{
		/*
		 * check the outer user too, since the caller of a SECURITY DEFINER function sees its errors
		 */
		if (check_enable_rls(lfirst_oid(lc), InvalidOid, true) == RLS_ENABLED ||
			(GetOuterUserId() != GetUserId() && check_enable_rls(lfirst_oid(lc), GetOuterUserId(), true) == RLS_ENABLED))
			return true;
	}
	return false;
}

/*
 * Return the reasons as JSON. Their values are omitted if the role may not see them, or if
 * formatting one fails.
 */
static char *
reasons_text(const RaScreen *screen)
{
	Describing	describing = {screen};

	if (!screen->scored || screen->score.nfired == 0)
		return "[]";
	if (ra_screen_hides_values(screen) || ra_attempt(GetUserId(), describe_reasons, &describing) != NULL)
		describing.reasons = ra_score_reasons(screen->rs, &screen->score, true);
	return JsonbToCString(NULL, &describing.reasons->root, (int) VARSIZE(describing.reasons));
}

/* A step of ra_attempt(): call write_reasons() without waiting for locks */
static void
describe_reasons(void *arg)
{
	ra_screen_describe(((Describing *) arg)->screen, write_reasons, arg);
}

/* Build the reasons with their values, under the fixed settings that scoring uses */
static void
write_reasons(void *arg)
{
	Describing *describing = arg;
	int			level = ra_settings_enter_scoring();

	describing->reasons = ra_score_reasons(describing->screen->rs, &describing->screen->score,
										   false);
	ra_settings_leave(level);
}
