/*
 * suspend.c
 *	  Counts the errors of rules in the worker, and suspends a rule that would hold it up.
 *
 * An error costs little and is caused by the event's values, so errors never suspend a rule.
 * Otherwise a payer could switch a rule off by sending malformed payments.
 *
 * A rule that runs out of time for every event delays the alerts of all other rules, and is
 * suspended.  A payer can send values that take long, too.  So an active rule is suspended only if it
 * also times out for two made-up events.  Shadow rules are suspended without this test.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "executor/executor.h"
#include "utils/lsyscache.h"

#include "base/guc.h"
#include "features/eval/identity.h"
#include "features/reference/query.h"
#include "rules/score/guard.h"
#include "rules/score/suspend.h"

/* The contents of a virtual slot */
typedef struct Saved
{
	TupleTableSlot *slot;
	Datum	   *values;
	bool	   *nulls;
} Saved;

static bool must_suspend(RaRuleSet *rs, RaRule *rule, const RaFailure *failure);
static void evaluate_condition(RaRuleSet *rs, void *arg);
static bool times_out(RaRuleSet *rs, void (*step) (RaRuleSet *rs, void *arg), void *arg);
static Saved save_values(TupleTableSlot *slot);
static void restore_values(const Saved *saved);
static void make_up_values(TupleTableSlot *slot, int n);


void
ra_count_rule_error(RaRuleSet *rs, RaRule *rule, const RaFailure *failure)
{
	if (ra_failure_hook != NULL && (ra_budget_in_worker() || ra_replay_context != NULL))
		ra_failure_hook(&rs->fs, &rule->expr, failure);
	if (!ra_budget_in_worker())
		return;

	/* restart the count of consecutive errors if the rule's guard has ruled out an event since the last error */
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
	ra_evaluation_begin(&rule->expr);
	(void) ExecEvalExprSwitchContext(rule->condition, rs->fs.econtext, &isnull);
	ra_evaluation_end();
	ra_unbecome(&caller);
}

bool
ra_is_slow_for_any_event(RaRuleSet *rs, void (*step) (RaRuleSet *rs, void *arg), void *arg)
{
	RaFeatureSet *fs = &rs->fs;
	Saved		row = save_values(fs->row);
	Saved		features = save_values(fs->values);
	bool		slow = true;

	for (int n = 1; n <= 2 && slow; n++)
	{
		make_up_values(fs->row, n);
		make_up_values(fs->values, n);
		fs->row_serial++;
		slow = times_out(rs, step, arg);
	}
	restore_values(&row);
	restore_values(&features);
	fs->row_serial++;
	return slow;
}

/* Run a step, and tell whether it has failed by a timeout */
static bool
times_out(RaRuleSet *rs, void (*step) (RaRuleSet *rs, void *arg), void *arg)
{
	MemoryContext cxt = CurrentMemoryContext;
	volatile bool slow = false;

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
	return slow;
}

/* Copy the arrays of a virtual slot */
static Saved
save_values(TupleTableSlot *slot)
{
	Size		n = slot->tts_tupleDescriptor->natts;

	return (Saved) {slot, memcpy(palloc(n * sizeof(Datum)), slot->tts_values, n * sizeof(Datum)),
	memcpy(palloc(n), slot->tts_isnull, n)};
}

/* Copy the arrays from save_values() back into their slot */
static void
restore_values(const Saved *saved)
{
	Size		n = saved->slot->tts_tupleDescriptor->natts;

	memcpy(saved->slot->tts_values, saved->values, n * sizeof(Datum));
	memcpy(saved->slot->tts_isnull, saved->nulls, n);
}

/*
 * Fill a virtual slot with the number n in each column's type.  NULL would not do, since a strict function is not
 * called for it.  Only columns of other types are set to NULL.
 */
static void
make_up_values(TupleTableSlot *slot, int n)
{
	for (int i = 0; i < slot->tts_tupleDescriptor->natts; i++)
	{
		Form_pg_attribute att = TupleDescAttr(slot->tts_tupleDescriptor, i);
		Oid			type = att->attisdropped ? InvalidOid : getBaseType(att->atttypid);
		Oid			input;
		Oid			parameter;

		slot->tts_isnull[i] = false;
		switch (type)
		{
			case BOOLOID:
				slot->tts_values[i] = BoolGetDatum(n == 1);
				break;
			case DATEOID:
			case TIMESTAMPOID:
			case TIMESTAMPTZOID:
			case INT2OID:
			case INT4OID:
			case INT8OID:
				/* NOLINTNEXTLINE(bugprone-branch-clone): they differ on 32-bit platforms */
				slot->tts_values[i] = att->attlen < 8 ? Int32GetDatum(n) : Int64GetDatum(n);
				break;
			case BPCHAROID:
			case FLOAT4OID:
			case FLOAT8OID:
			case JSONBOID:
			case NUMERICOID:
			case TEXTOID:
			case VARCHAROID:
				getTypeInputInfo(type, &input, &parameter);
				slot->tts_values[i] = OidInputFunctionCall(input, psprintf("%d", n), parameter, -1);
				break;
			default:
				slot->tts_isnull[i] = true;
				break;
		}
	}
}
