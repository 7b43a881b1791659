/*
 * suspend.c
 *	  Counts the errors of rules in the worker, and suspends a rule that would hold it up.
 *
 * An error costs little and may be caused by the event's values, so errors never suspend a rule.
 * Otherwise a payer could switch a rule off by sending malformed payments.
 *
 * A rule that runs out of time for every event delays the alerts of all other rules, and is
 * suspended.  A payer can send values that take long, too.  So an active rule must also run out of
 * time for an empty event, which has nothing from any payer.  A shadow rule protects nothing and
 * needs no approval, so it gets no such benefit of the doubt.
 */
#include "postgres.h"

#include "executor/executor.h"

#include "features/eval/identity.h"
#include "guc.h"
#include "rules/score/guard.h"
#include "rules/score/suspend.h"

static bool must_suspend(RaRuleSet *rs, RaRule *rule, const RaFailure *failure);
static void evaluate_condition(RaRuleSet *rs, void *arg);
static bool *make_all_null(TupleTableSlot *slot);


void
ra_count_rule_error(RaRuleSet *rs, RaRule *rule, const RaFailure *failure)
{
	if (!ra_budget_in_worker())
		return;
	if (ra_failure_hook != NULL)
		ra_failure_hook(&rs->fs, &rule->expr, failure);

	/* if its guard has ruled it out for an event since the last error, the series has ended */
	if (ra_guard_passed(rs, rule))
		rule->errors_in_row = 0;
	rule->errors++;
	rule->errors_in_row++;
	if (failure->out_of_time)
		rule->time_ns += ra_rule_timeout * 1e6;
	rule->last_errcode = failure->sqlerrcode;
	if (rule->last_error == NULL || strcmp(rule->last_error, failure->message) != 0)
	{
		if (rule->last_error != NULL)
			pfree(rule->last_error);
		rule->last_error = MemoryContextStrdup(rs->fs.cxt, failure->message);
	}
	if (!must_suspend(rs, rule, failure))
		return;
	ra_guard_suspend(rs, rule);
	ereport(WARNING,
			(errmsg("rule \"%s\" of stream \"%s\" is suspended after " UINT64_FORMAT " errors in a row",
					rule->expr.name, rs->fs.name, rule->errors_in_row),
			 errdetail("Last error: %s", failure->message),
			 errhint("Correct it with risk_alert.alter_rule(), which also ends the suspension.")));
}

/* Has the rule failed often enough, and would it take too long for further events as well? */
static bool
must_suspend(RaRuleSet *rs, RaRule *rule, const RaFailure *failure)
{
	if (!failure->out_of_time || ra_rule_error_limit == 0 ||
		rule->errors_in_row < (uint64) ra_rule_error_limit)
		return false;
	return rule->status != RA_RULE_ACTIVE || ra_is_slow_for_any_event(rs, evaluate_condition, rule);
}

/* Evaluate a rule's condition, and ignore the result */
static void
evaluate_condition(RaRuleSet *rs, void *arg)
{
	RaRule	   *rule = arg;
	RaIdentity	caller;
	bool		isnull;

	ra_become(rule->owner, &caller);
	ra_evaluation_begin(&rs->fs, &rule->expr);
	(void) ExecEvalExprSwitchContext(rule->condition, rs->fs.econtext, &isnull);
	ra_evaluation_end();
	ra_unbecome(&caller);
}

bool
ra_is_slow_for_any_event(RaRuleSet *rs, void (*step) (RaRuleSet *rs, void *arg), void *arg)
{
	RaFeatureSet *fs = &rs->fs;
	MemoryContext cxt = CurrentMemoryContext;
	bool	   *row_nulls = make_all_null(fs->row);
	bool	   *value_nulls = make_all_null(fs->values);
	volatile bool slow = false;

	fs->row_serial++;
	PG_TRY();
	{
		step(rs, arg);
	}
	PG_CATCH();
	{
		RaFailure	failure;

		ra_trial_failed(&failure, cxt);
		slow = failure.out_of_time;
	}
	PG_END_TRY();
	memcpy(fs->row->tts_isnull, row_nulls, fs->row->tts_tupleDescriptor->natts);
	memcpy(fs->values->tts_isnull, value_nulls, fs->values->tts_tupleDescriptor->natts);
	fs->row_serial++;
	return slow;
}

/* Set all null flags of a virtual slot, and return a copy of the former ones */
static bool *
make_all_null(TupleTableSlot *slot)
{
	Size		n = slot->tts_tupleDescriptor->natts;
	bool	   *former = memcpy(palloc(n), slot->tts_isnull, n);

	memset(slot->tts_isnull, true, n);
	return former;
}
