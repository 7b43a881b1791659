/*
 * outcomes.c
 *	  Detects, from the results of scoring, that screens or limits do not work as intended.
 *
 * View "protection" reports these problems.  The checks look only at results, so they need not know
 * how a bad payment got stored:
 *
 * 1. Was every stored row seen?  Sessions report those that were not (capture/bypass/missed.c).
 * 2. Did a screen accept a row for which a denying rule fires?  A screened row is scored again if
 *	  it differs from what the screen saw (rulings.c), if an UPDATE raises one of its values
 *	  (rules/newrow/raised.c), or if it arrives after a later payment that did not count it
 *	  (late_rows.c).  Each such row raises an ordinary alert.  Several in a minute are also reported
 *	  as a problem in view "protection".
 * 3. Does an allow rule approve nearly all rows, and so override the others?
 * 4. Does a limit count the rows?  Its filter may match no row, the amounts may have the wrong
 *	  sign, or the rows may begin to count only after their window has passed.
 *
 * stats/inputs.c checks that the rules still get their inputs.
 */
#include "postgres.h"

#include <math.h>

#include "catalog/pg_type.h"
#include "executor/executor.h"
#include "executor/spi.h"
#include "utils/timestamp.h"

#include "base/kept_plan.h"
#include "capture/bypass/missed.h"
#include "features/eval/identity.h"
#include "features/eval/trial.h"
#include "rules/load/rules/condition.h"
#include "worker/score/outcomes.h"
#include "worker/state/streams.h"
#include "worker/stats/inputs.h"

/*
 * Report a problem if, within a minute, at least this many rows and this fraction of all rows were
 * accepted but should have been denied.
 */
#define UNDENIED_ROWS 3
#define UNDENIED_SHARE 0.01

/*
 * Report a problem if allow rules approve at least this many rows and this fraction of all rows.  A
 * row's weight in these counts halves every APPROVED_HALF_LIFE.
 */
#define APPROVED_ROWS 50
#define APPROVED_SHARE 0.95
#define APPROVED_HALF_LIFE (4.0 * USECS_PER_HOUR)

static RaLimitRow classify_row(const RaRuleSet *rs, const RaRule *rule);
static bool is_approved_by_rule(const RaRuleSet *rs, const RaBatchEvent *event,
								const RaScore *score);

/* Does the rule override the score and the rules without a priority? */
static inline bool
is_allow_rule(const RaRule *rule)
{
	return rule->decides && rule->decision == RA_APPROVE && rule->priority > 0;
}

/* Is the rule an active limit that can be evaluated? */
static inline bool
is_watched_limit(const RaRule *rule)
{
	return rule->limit.adds != NULL && rule->limit.feature != NULL && rule->status == RA_RULE_ACTIVE &&
		!rule->suspended;
}

void
ra_outcomes_note_missed(const RaQueueEvent *queued)
{
	static SPIPlanPtr plan = NULL;
	Oid			types[] = {INT4OID, TIMESTAMPTZOID, TIMESTAMPTZOID, INT8OID};
	RaMissed	missed;

	if (queued->len != sizeof(missed))
		return;
	memcpy(&missed, queued->data, sizeof(missed));
	SPI_connect();
	if (SPI_execute_plan(ra_kept_plan(&plan, "SELECT risk_alert_internal._note_gap($1, $2, $3, $4)",
									  lengthof(types), types),
						 (Datum[]) {Int32GetDatum(queued->stream_id),
									TimestampTzGetDatum(missed.began),
									TimestampTzGetDatum(queued->arrived),
									Int64GetDatum(missed.rows)},
						 NULL, false, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not record the missed rows of stream %d", queued->stream_id);
	SPI_finish();
}

void
ra_outcomes_count(RaStream *stream, const RaBatchEvent *event, const RaScore *score)
{
	const RaRuleSet *rs = stream->rs;
	RaOutcomeCounts *counts = &stream->outcomes;

	counts->scored++;
	counts->undenied += score != NULL && score->decision == RA_DENY && event->ruling != NULL &&
		!event->ruling->denied && !event->ruling->confirms && !event->limits_only &&
		event->ruling->alert != RA_RULING_PASSED;
	counts->weight++;
	counts->approved += is_approved_by_rule(rs, event, score);

	for (const RaRule *rule = rs->rules; rs->has_limits && rule < rs->rules + rs->nrules; rule++)
	{
		if ((event->arrived || event->released) && is_watched_limit(rule))
			ra_inputs_count_for_limit(&rs->fs, rule->expr.id, classify_row(rs, rule));
	}
}

void
ra_outcomes_count_update(RaStream *stream, const RaBatchEvent *event)
{
	RaRuleSet  *rs = stream->rs;
	RaFeatureSet *fs = &rs->fs;

	for (const RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
	{
		const RaValue *measures;

		if (!is_watched_limit(rule) || !event->usable || !event->row.timed || event->released)
			continue;
		measures = event->measures[fs->lookups[rule->limit.feature->lookup].entity];
		if (measures == NULL || !ra_value_counts(&measures[rule->limit.feature->measure]))
			continue;
		ResetExprContext(fs->econtext);
		ra_row_store(fs, &event->old);
		if (classify_row(rs, rule) == RA_ROW_FILTERED)
			ra_inputs_count_for_limit(fs, rule->expr.id,
									  ra_limit_has_window(rule) && event->row.time <=
									  ra_feature_lower(rule->limit.feature, &event->row,
													   event->came) ?
									  RA_ROW_LATE : RA_ROW_COUNTED);
	}
}

/* Return whether a limit counts the current row (ra_row_store()), or why it does not */
static RaLimitRow
classify_row(const RaRuleSet *rs, const RaRule *rule)
{
	MemoryContext cxt = CurrentMemoryContext;
	volatile RaLimitRow result = RA_ROW_EMPTY;

	PG_TRY();
	{
		RaIdentity	caller;
		bool		isnull;

		ra_become_to_evaluate(rule->owner, &rs->nature, &caller);
		result = !ra_condition_holds(rs, rule->limit.filter, &isnull) ? RA_ROW_FILTERED :
			ra_condition_holds(rs, rule->limit.adds, &isnull) ? RA_ROW_COUNTED :
			ra_condition_holds(rs, rule->limit.refunds, &isnull) ? RA_ROW_REFUND : RA_ROW_EMPTY;
		ra_unbecome(&caller);
	}
	PG_CATCH();
	{
		RaFailure	failure;

		/*
		 * Ignore the error: the screen has evaluated the same expressions, and reports their
		 * errors.
		 */
		ra_trial_failed(&failure, cxt);
	}
	PG_END_TRY();
	return result;
}

/* Has an allow rule fired for the event, in the worker or else in the screen? */
static bool
is_approved_by_rule(const RaRuleSet *rs, const RaBatchEvent *event, const RaScore *score)
{
	if (score != NULL)
		return score->lead >= 0 && is_allow_rule(&rs->rules[score->lead]);

	/* the ruling lists the deciding rule first */
	for (const RaRule *rule = rs->rules;
		 event->ruling->nfired > 0 && rule < rs->rules + rs->nrules; rule++)
	{
		if (rule->expr.id == event->ruling->fired[0])
			return is_allow_rule(rule);
	}
	return false;
}

void
ra_outcomes_begin(RaStream *stream)
{
	RaOutcomeCounts *counts = &stream->outcomes;
	TimestampTz now = GetCurrentTransactionStartTimestamp();
	double		decay = exp2((double) Min(counts->weighed_at - now, 0) / APPROVED_HALF_LIFE);

	if (now < counts->minute || now > counts->minute + USECS_PER_MINUTE)
	{
		counts->minute = now;
		counts->scored = counts->undenied = counts->reported = 0;
	}
	if (counts->version != stream->rs->fs.version)
		decay = 0;
	counts->version = stream->rs->fs.version;
	counts->weighed_at = now;
	counts->weight *= decay;
	counts->approved *= decay;
}

void
ra_outcomes_end(RaStream *stream)
{
	RaOutcomeCounts *counts = &stream->outcomes;

	if (counts->undenied > counts->reported && counts->undenied >= UNDENIED_ROWS &&
		(double) counts->undenied >= UNDENIED_SHARE * (double) counts->scored)
	{
		ra_inputs_note_outcome(stream->stream_id, RA_OUTCOME_UNDENIED, true);
		counts->reported = counts->undenied;
	}
	ra_inputs_note_outcome(stream->stream_id, RA_OUTCOME_APPROVED,
						   rint(counts->approved) >= APPROVED_ROWS &&
						   counts->approved >= APPROVED_SHARE * counts->weight);
}
