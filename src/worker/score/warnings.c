/*
 * warnings.c
 *	  Raises the alerts of limits that have warn_at.
 *
 * Such a limit has a second rule, which calls near_limit().  It is a shadow rule, so only the
 * worker evaluates it, and it cannot change a decision.  It fires for every payment at or above the
 * threshold, because a refund or a late row could hide the one payment that crosses it.
 * _warn_of_limit() raises an alert unless the entity has one in that period.  The alert has no
 * event, so it holds no payment and does not interfere with the payment's own alert.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "utils/builtins.h"
#include "utils/datum.h"
#include "utils/memutils.h"
#include "utils/timestamp.h"

#include "alerts/alert.h"
#include "features/compute/look.h"
#include "features/eval/trial.h"
#include "worker/score/warnings.h"

/* The arguments of _warn_of_limit() */
static Oid	types[] = {
	INT4OID, INT4OID, TEXTOID, TIMESTAMPTZOID, TIMESTAMPTZOID, TIMESTAMPTZOID, JSONBOID
};

/* Arrays of such arguments, allocated in ra_alert_context() */
static List *noted = NIL;

static void note_warning(RaRuleSet *rs, const RaRow *row, RaRule *rule);

void
ra_warnings_begin(void)
{
	noted = NIL;
}

void
ra_warnings_score_updates(const RaRuleSet *rs, RaFeed *feed)
{
	for (RaBatchEvent *event = feed->events; event < feed->events + feed->nevents; event++)
	{
		if (event->op != RA_OP_UPDATE || event->score || !event->usable || !event->row.timed ||
			event->refused ||
			!bms_overlap(ra_changed_columns(&rs->fs, &event->old, &event->row), rs->limit_columns))
			continue;
		event->score = event->limits_only = event->within_limits = true;
	}
}

void
ra_warnings_note(RaRuleSet *rs, const RaRow *row, const RaScore *score)
{
	MemoryContext cxt = CurrentMemoryContext;

	for (volatile int i = 0; i < score->nfired + score->nshadow; i++)
	{
		if (ra_score_fired(rs, score, i)->warns_of == NULL)
			continue;
		PG_TRY();
		{
			note_warning(rs, row, ra_score_fired(rs, score, i));
		}
		PG_CATCH();
		{
			RaFailure	failure;

			/* the output function of the entity's type has failed */
			ra_trial_failed(&failure, cxt);
			ra_failure_hook(&rs->fs, &ra_score_fired(rs, score, i)->expr, &failure);
		}
		PG_END_TRY();
	}
}

void
ra_warnings_write(void)
{
	static SPIPlanPtr plan = NULL;
	ListCell   *lc;

	if (noted == NIL)
		return;
	SPI_connect();
	if (plan == NULL)
	{
		SPIPlanPtr	made = SPI_prepare("SELECT risk_alert_internal._warn_of_limit"
									   "($1, $2, $3, $4, $5, $6, $7)", lengthof(types), types);

		if (made == NULL || SPI_keepplan(made) != 0)
			elog(ERROR, "could not prepare the call of _warn_of_limit()");
		plan = made;
	}
	foreach(lc, noted)
	{
		if (SPI_execute_plan(plan, lfirst(lc), NULL, false, 0) != SPI_OK_SELECT)
			elog(ERROR, "could not call _warn_of_limit()");
		SPI_freetuptable(SPI_tuptable);
	}
	SPI_finish();
	noted = NIL;
}

static void
note_warning(RaRuleSet *rs, const RaRow *row, RaRule *rule)
{
	const RaFeature *feature = rule->limit.feature;
	int			index = (int) (rule - rs->rules);
	Jsonb	   *reasons = ra_score_reasons(rs, &(RaScore) {.nfired = 1, .fired = &index}, false);
	char	   *entity = ra_entity_text(rs, feature->lookup, row);
	int64		after = feature->per_payment ? row->time - 1 :
		ra_feature_lower(feature, row, row->time);
	int64		before = feature->per_payment ? row->time + 1 :
		ra_leaving_time(feature, row, row->time);
	MemoryContext caller;
	Datum	   *args;

	if (entity == NULL)
		return;
	caller = MemoryContextSwitchTo(ra_alert_context());
	args = palloc(lengthof(types) * sizeof(Datum));
	args[0] = Int32GetDatum(rs->fs.stream_id);
	args[1] = Int32GetDatum(rule->expr.id);
	args[2] = CStringGetTextDatum(entity);
	args[3] = TimestampTzGetDatum(row->time);
	args[4] = TimestampTzGetDatum(IS_VALID_TIMESTAMP(after) ? after : DT_NOBEGIN);
	args[5] = TimestampTzGetDatum(before);
	args[6] = datumCopy(JsonbPGetDatum(reasons), false, -1);
	noted = lappend(noted, args);
	MemoryContextSwitchTo(caller);
}
