/*
 * owed.c
 *	  Evaluates a rule for the events that it has missed.
 *
 * An active rule may be unusable for days, because it is suspended, a privilege was revoked, or a
 * table or node that it reads is gone.  That must neither hold up the stream's other rules nor
 * count as "did not fire".  So each such event gets a timer for that rule (timers.c), and is scored
 * again, as of its own time, once the rule works.  We say that the event is owed to the rule.  The
 * timers are deleted if the rule is no longer active.
 *
 * A node may lack rules or lists that were published while it was unreachable.  During that time,
 * each event gets a timer for all rules.  Once the node has caught up, the event is scored again if
 * any rules or lists have arrived.
 */
#include "postgres.h"

#include "executor/spi.h"

#include "features/define/placement.h"
#include "rules/load/features/models.h"
#include "rules/newrow/raised.h"
#include "rules/score/guard.h"
#include "rules/score/unknown.h"
#include "worker/score/owed.h"
#include "worker/score/scoring.h"
#include "worker/score/timers.h"
#include "worker/state/streams.h"

/* A rule's counters, saved before an event is scored again so that they can be restored */
typedef struct Counters
{
	uint64		evaluated;
	uint64		fired;
	uint64		errors;
	uint64		errors_in_row;
} Counters;

int64
ra_publication_count(int32 stream_id, Snapshot snapshot)
{
	char	   *sql = psprintf("SELECT (1 + COALESCE(sum(epoch), 0))::int8 FROM (SELECT epoch FROM risk_alert.list_epoch"
							   " UNION ALL SELECT count(began_at) FROM risk_alert.party_action WHERE action IN ('block', 'limit')"
							   " UNION ALL SELECT epoch FROM risk_alert.stream WHERE stream_id = %d) p", stream_id);
	int64		count;
	bool		isnull;

	SPI_connect();
	if (SPI_execute_snapshot(SPI_prepare(sql, 0, NULL), NULL, NULL, snapshot, InvalidSnapshot, true, false,
							 1) != SPI_OK_SELECT)
		elog(ERROR, "could not count the publications of stream %d", stream_id);
	count = DatumGetInt64(SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1, &isnull));
	SPI_finish();
	return count;
}

/*
 * Return the rule that these timers are owed to, or NULL.  During a rollout a rule has two entries.
 * If the former one failed to load, return that, so that the timers wait.
 */
const RaRule *
ra_owed_rule(const RaRuleSet *rs, int64 waited)
{
	for (const RaRule *rule = rs->rules; waited > RA_OWED && rule < rs->rules + rs->nrules; rule++)
	{
		if (rule->expr.id == waited - RA_OWED && rule->status == RA_RULE_ACTIVE)
			return rule->changing && rule[1].error != NULL ? rule + 1 : rule;
	}
	return NULL;
}

Bitmapset *
ra_owed_rules(const RaRuleSet *rs, const RaScore *score)
{
	Bitmapset  *owed = bms_copy(score->owed);
	const Bitmapset *lacking = ra_missing_nodes(&rs->fs) != NULL ? ra_remote_lookups(&rs->fs) : NULL;

	for (int r = 0; r < rs->nrules && (lacking != NULL || rs->model_failed); r++)
	{
		const RaRule *rule = &rs->rules[r];
		bool		missed = bms_overlap(rule->lookups, lacking);

		for (int m = -1; (m = bms_next_member(rule->models, m)) >= 0;)
			missed |= rs->models[m].failures[rs->model_place].kind == RA_ERROR_NOT_NOW;
		if (missed && rule->status == RA_RULE_ACTIVE && rule->wait == score->wait)
			owed = bms_add_member(owed, r);
	}

	/*
	 * A rule that has fired need not be evaluated again, with two exceptions.  A graded rule may
	 * get other points, and a rule in the event's favor may have fired only because rows were
	 * missing.
	 */
	for (int i = 0; i < score->nfired; i++)
	{
		if (ra_rule_accuses(&rs->rules[score->fired[i]]) && rs->rules[score->fired[i]].graded == NULL)
			owed = bms_del_member(owed, score->fired[i]);
	}
	for (int r = -1; (r = bms_next_member(owed, r)) >= 0;)
	{
		if (rs->rules[r].idle)
			owed = bms_del_member(owed, r);
	}
	return owed;
}

bool
ra_owed_score(RaStream *stream, const RaRule *rule, const RaRow *row, const RaWaited *how,
			  RaScore *score)
{
	RaRuleSet  *rs = stream->rs;
	Counters   *before = palloc(rs->nrules * sizeof(Counters));
	const Bitmapset *owed;
	bool		evaluated = true;
	bool		fires = rule == NULL;

	for (const RaRule *it = rs->rules; it < rs->rules + rs->nrules; it++)
		before[it - rs->rules] = (Counters) {it->evaluated, it->fired, it->errors, it->errors_in_row};

	/* the other rules add their points, but limits are not evaluated again */
	ra_guard_begin(rs);
	ra_idle_limits(rs, rule != NULL && !rule->is_limit);
	ra_score_waited(rs, row, rule != NULL ? rule->wait : 0, how, score);
	ra_guard_settle(rs);
	owed = rule != NULL ? ra_owed_rules(rs, score) : NULL;
	for (int r = -1; (r = bms_next_member(owed, r)) >= 0;)
		evaluated &= rs->rules[r].expr.id != rule->expr.id;

	/* the alert may also need the points of a rule that has failed this time */
	if (evaluated)
		ra_timers_owe(rs, row, score);
	ra_idle_limits(rs, false);

	/*
	 * Restore the counters, since the statistics already include this event, except for this rule's
	 * result.
	 */
	for (int r = 0; r < rs->nrules; r++)
	{
		if (evaluated && rule != NULL && rs->rules[r].expr.id == rule->expr.id)
			continue;
		rs->rules[r].evaluated = before[r].evaluated;
		rs->rules[r].fired = before[r].fired;
		rs->rules[r].errors = before[r].errors;
		rs->rules[r].errors_in_row = before[r].errors_in_row;
	}

	/* draft the alert as for an UPDATE, so that it revises the row's existing alert */
	for (int i = 0; i < score->nfired && !fires; i++)
		fires = ra_score_fired(rs, score, i)->expr.id == rule->expr.id;
	if ((fires || (evaluated && !ra_rule_accuses(rule))) && ra_is_alert(score->decision) && score->lead >= 0)
		ra_scoring_draft(stream, &(RaBatchEvent) {.op = RA_OP_UPDATE, .row = *row}, score);
	return evaluated;
}
