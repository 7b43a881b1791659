/*
 * passes.c
 *	  Lets the retry of a refused payment pass once.
 *
 * pass_once() stores the values that the rules read of the refused row, except its key and its
 * times.  The next row with these values uses the pass, in its own transaction, so a rollback gives
 * the pass back.  Only rows that would be stopped look for one.  The pass may be on another node
 * (sql/install/scale/retries.sql).
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "utils/builtins.h"

#include "features/define/json.h"
#include "features/eval/identity.h"
#include "features/load/refused_rows.h"
#include "rules/score/decision.h"
#include "screen/refusal/held.h"
#include "screen/refusal/passes.h"
#include "screen/refusal/review.h"

void
ra_apply_pass(RaScreen *screen)
{
	static SPIPlanPtr plan = NULL;
	static SPIPlanPtr elsewhere = NULL;
	Oid			types[] = {TEXTOID, JSONBOID};
	Datum		values[2];
	int			level;

	if (screen->decision == RA_APPROVE || !ra_screen_is_complete(screen) || !screen->rs->has_passes ||
		!bms_is_empty(screen->score.unknown) || screen->overdue ||
		ra_is_binding(screen->rs, &screen->score))
		return;

	/* an earlier attempt still waits for its verdict */
	if (screen->held && screen->review_key != NULL)
		return;
	level = ra_settings_enter();
	values[0] = CStringGetTextDatum(screen->rs->fs.name);
	values[1] = JsonbPGetDatum(ra_with_currency(ra_row_json(&screen->rs->fs, &screen->row, RA_REFUSED_TEXT_MAX),
												screen->slot));
	ra_settings_leave(level);
	if (!ra_review_call(&plan, "SELECT risk_alert_internal._use_pass($1, $2)", 2, types, values))
	{
		if (!ra_held_may_ask_nodes(screen) ||
			!ra_review_call(&elsewhere, "SELECT risk_alert_internal._use_pass_elsewhere($1, $2)", 2, types, values))
			return;
		ra_held_note_branch();
	}
	screen->decision = RA_APPROVE;
	screen->excuse = RA_RULING_PASSED;
	screen->held = false;
	screen->review_key = NULL;

	/* a denied row is not compared with later rows, so check the limits again once it is stored */
	screen->question.limits = RA_LIMITS_LATER;
}
