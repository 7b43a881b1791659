/*
 * passes.c
 *	  Lets the retry of a refused payment pass once.
 *
 * An analyst grants a pass with pass_once().  That stores the values that the rules read of the
 * refused row, except its key and its times.  The next row with these values uses the pass, in its
 * own transaction, so a rollback gives the pass back.  Passes are looked up only for rows that
 * would be stopped.  A used pass records the row and the rules that it has lifted, so that these do
 * not stop the same row at its payout.  The pass may be on another node
 * (sql/install/scale/retries.sql).
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "utils/array.h"
#include "utils/builtins.h"

#include "features/define/json.h"
#include "features/eval/identity.h"
#include "features/load/refused_rows.h"
#include "rules/score/decision.h"
#include "rules/score/lifecycle.h"
#include "screen/review/held.h"
#include "screen/review/passes.h"
#include "screen/review/review.h"
#include "screen/row/query.h"

static Datum lifted_rules(const RaScreen *screen);

void
ra_apply_pass(RaScreen *screen)
{
	static SPIPlanPtr plan = NULL;
	static SPIPlanPtr elsewhere = NULL;
	Oid			types[] = {TEXTOID, JSONBOID, TEXTARRAYOID};
	Datum		values[3];
	Jsonb	   *event;
	int			level;

	if (screen->decision == RA_APPROVE || !ra_screen_is_complete(screen) || !screen->rs->has_passes ||
		!bms_is_empty(screen->score.unknown) || screen->overdue ||
		ra_is_binding(screen->rs, &screen->score))
		return;

	/* an earlier attempt still waits for its verdict */
	if (screen->held && screen->review_key != NULL)
		return;
	level = ra_settings_enter();
	event = ra_row_json(&screen->rs->fs, &screen->row, RA_REFUSED_TEXT_MAX);
	event = ra_with_currency(&screen->rs->fs, event, screen->slot);
	ra_settings_leave(level);
	values[0] = CStringGetTextDatum(screen->rs->fs.name);
	values[1] = JsonbPGetDatum(event);
	values[2] = lifted_rules(screen);
	if (!ra_screen_call(&plan, "SELECT risk_alert_internal._use_pass($1, $2, $3)", 3, types,
						values))
	{
		if (screen->rs->fs.placement == NULL ||
			!ra_screen_call(&elsewhere, "SELECT risk_alert_internal._use_pass_elsewhere($1, $2, $3)", 3, types, values))
			return;
		ra_held_note_branch();
	}
	screen->decision = RA_APPROVE;
	screen->excuse = RA_RULING_PASSED;
	screen->held = false;
	screen->review_key = NULL;

	/*
	 * scoring has not compared the denied row with later rows, so check the limits once it is
	 * stored
	 */
	screen->question.limits = RA_LIMITS_LATER;
}

bool
ra_pass_has_covered(const RaScreen *screen)
{
	static SPIPlanPtr plan = NULL;

	return screen->rs->has_passes && screen->score.decision == RA_DENY && bms_is_empty(screen->score.unknown) &&
		!ra_is_binding(screen->rs, &screen->score) &&
		ra_screen_call(&plan, "SELECT risk_alert_internal._pass_has_covered($1, $2)", 2,
					   (Oid[]) {TEXTOID, TEXTARRAYOID},
					   (Datum[]) {CStringGetTextDatum(screen->rs->fs.name), lifted_rules(screen)});
}

/*
 * Return a text[] with the row's key, followed by each fired rule that counts against the row,
 * together with the values that the rule has read
 */
static Datum
lifted_rules(const RaScreen *screen)
{
	int			level = ra_settings_enter();
	ArrayBuildState *names = accumArrayResult(NULL, CStringGetTextDatum(ra_key_text(&screen->rs->fs, &screen->row)), false,
											  TEXTOID, CurrentMemoryContext);

	ra_settings_leave(level);
	for (int i = 0; i < screen->score.nfired; i++)
	{
		const RaRule *rule = ra_score_fired(screen->rs, &screen->score, i);

		if (ra_rule_accuses(rule))
			(void) accumArrayResult(names, CStringGetTextDatum(ra_rule_with_inputs(screen->rs, rule, &screen->row)), false,
									TEXTOID, CurrentMemoryContext);
	}
	return makeArrayResult(names, CurrentMemoryContext);
}
