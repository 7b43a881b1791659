/*
 * blame.c
 *	  Tells whether a row is to blame for a window that is over a limit.
 *
 * A deposit must not be refused because paid_out > paid_in holds in a window that it enters, but a
 * withdrawal must.  A condition is taken apart at AND and OR, and each comparison that holds is
 * judged by trying: the row improves it if it no longer holds when the row's part of each sum and
 * count is magnified.  An OR is as bad as its worst part, just as separate rules would be.  An AND
 * improves if one of its parts does.
 *
 * A rule that fires only with the row is always blamed on it.  So no window goes over a limit,
 * whatever the condition does for the magnified values.
 */
#include "postgres.h"

#include <math.h>

#include "catalog/pg_type.h"
#include "executor/executor.h"
#include "miscadmin.h"
#include "nodes/nodeFuncs.h"
#include "optimizer/optimizer.h"
#include "utils/fmgrprotos.h"
#include "utils/numeric.h"

#include "features/eval/identity.h"
#include "features/eval/trial.h"
#include "rules/newrow/blame.h"
#include "rules/newrow/stopping.h"

/* The factor by which a row is magnified; for integers, the most that it may then add */
#define MAGNIFICATION INT64CONST(1000000000000000)

/* What the row does to a condition that holds with it */
typedef enum Impact
{
	BETTER, SAME, WORSE
} Impact;

/* The values with which the parts of a rule's condition are tried */
typedef struct Probe
{
	RaFeatureSet *fs;
	RaRule	   *rule;
	const RaFeatureValues *with;
	const RaFeatureValues *without;
	const RaFeatureValues *magnified;	/* NULL if they cannot be computed */
	const RaInfluence *influences;
} Probe;

static Bitmapset *fired_rules(RaRuleSet *rs, const RaFeatureValues *values, RaScore *score);
static Impact judge_rule(const Probe *probe);
static Impact judge(const Probe *probe, Expr *condition);
static Impact judge_parts(const Probe *probe, const BoolExpr *condition);
static bool holds(const Probe *probe, ExprState *condition, const RaFeatureValues *values);
static RaInfluence influence_on_condition(const Probe *probe, Expr *condition);
static bool magnify(const RaFeatureSet *fs, RaFeatureValues *values, const RaFeatureValues *without,
					const RaInfluence *influences);
static bool magnify_value(Oid type, Datum *value, const Datum *without, int64 factor);

bool
ra_is_blameless(RaRuleSet *rs, const RaFeatureValues *with, const RaFeatureValues *without,
				const RaInfluence *influences, bool must_improve, RaScore *score)
{
	Bitmapset  *fired = fired_rules(rs, with, score);
	RaDecision	decision = score->decision;
	int			least = decision == RA_DENY ? ra_stopping_points(rs) : 1;
	Bitmapset  *anyway;
	RaFeatureValues magnified = {0};
	Probe		probe = {&rs->fs, NULL, with, without, NULL, influences};
	bool		improves = false;

	if (ra_score_rank(score) == 0 || score->nfailed > 0)
		return false;
	ra_values_save(&rs->fs, &magnified);
	anyway = fired_rules(rs, without, score);
	if (score->decision < decision)
		return false;

	if (magnify(&rs->fs, &magnified, without, influences))
		probe.magnified = &magnified;

	for (int r = -1; (r = bms_next_member(fired, r)) >= 0;)
	{
		Impact		impact;

		probe.rule = &rs->rules[r];
		if (probe.rule->points < least && !(probe.rule->decides && probe.rule->decision >= decision))
			continue;

		/* blame the row if the rule fires only with it, or uses a model, whose response to the values is unknown */
		if (!bms_is_member(r, anyway) || probe.rule->models != NULL)
			return false;
		impact = judge_rule(&probe);
		if (impact == WORSE || (impact == SAME && must_improve))
			return false;
		improves |= impact == BETTER;
	}
	return improves || !must_improve;
}

/* Score the row with these values, and return the indexes of the rules that fire */
static Bitmapset *
fired_rules(RaRuleSet *rs, const RaFeatureValues *values, RaScore *score)
{
	Bitmapset  *fired = NULL;

	ra_values_load(&rs->fs, values);
	ra_score_rules(rs, score);
	for (int i = 0; i < score->nfired; i++)
		fired = bms_add_member(fired, score->fired[i]);
	return fired;
}

/* Judge a rule that fires.  If evaluating a part of it fails, the row is blamed. */
static Impact
judge_rule(const Probe *probe)
{
	MemoryContext cxt = CurrentMemoryContext;
	volatile Impact impact = WORSE;

	PG_TRY();
	{
		RaIdentity	save;

		ra_become(probe->rule->owner, &save);
		impact = judge(probe, probe->rule->condition->expr);
		ra_unbecome(&save);
	}
	PG_CATCH();
	{
		RaFailure	failure;

		ra_trial_failed(&failure, cxt);
	}
	PG_END_TRY();
	return impact;
}

/* Judge a condition or a part of it.  One that is false with the row counts as improved. */
static Impact
judge(const Probe *probe, Expr *condition)
{
	ExprState  *state = probe->rule->condition;
	RaInfluence influence;

	check_stack_depth();
	if (condition != state->expr)
		state = ExecInitExpr(condition, NULL);
	if (!holds(probe, state, probe->with))
		return BETTER;
	if (!holds(probe, state, probe->without))
		return WORSE;
	if (is_andclause(condition) || is_orclause(condition))
		return judge_parts(probe, (BoolExpr *) condition);

	influence = influence_on_condition(probe, condition);
	if (influence == RA_INFLUENCE_NONE)
		return SAME;
	if (influence == RA_INFLUENCE_UNKNOWN || probe->magnified == NULL)
		return WORSE;
	return holds(probe, state, probe->magnified) ? WORSE : BETTER;
}

/* Judge an AND or OR that holds with and without the row */
static Impact
judge_parts(const Probe *probe, const BoolExpr *condition)
{
	Impact		worst = BETTER;
	ListCell   *lc;

	foreach(lc, condition->args)
	{
		Impact		impact = judge(probe, lfirst(lc));

		if (impact == BETTER && condition->boolop == AND_EXPR)
			return BETTER;
		worst = Max(worst, impact);
	}
	return worst;
}

static bool
holds(const Probe *probe, ExprState *condition, const RaFeatureValues *values)
{
	bool		isnull;
	Datum		result;

	ra_values_load(probe->fs, values);
	ra_evaluation_begin(&probe->rule->expr);
	result = ExecEvalExprSwitchContext(condition, probe->fs->econtext, &isnull);
	ra_evaluation_end();
	return !isnull && DatumGetBool(result);
}

/* The strongest influence on any feature that a condition reads */
static RaInfluence
influence_on_condition(const Probe *probe, Expr *condition)
{
	List	   *vars = pull_var_clause((Node *) condition, 0);
	RaInfluence influence = RA_INFLUENCE_NONE;
	ListCell   *lc;

	foreach(lc, vars)
	{
		const Var  *var = lfirst(lc);

		if (var->varno == OUTER_VAR && var->varattno <= probe->fs->nfeatures)
			influence = Max(influence, probe->influences[var->varattno - 1]);
	}
	return influence;
}

/* Multiply the row's part of all values by the same factor; false if that is impossible */
static bool
magnify(const RaFeatureSet *fs, RaFeatureValues *values, const RaFeatureValues *without,
		const RaInfluence *influences)
{
	int64		factor = MAGNIFICATION;

	for (int f = 0; f < fs->nfeatures; f++)
	{
		double		part;

		if (influences[f] != RA_INFLUENCE_ADDS || values->nulls[f] ||
			fs->features[f].result_type != INT8OID)
			continue;
		part = (double) DatumGetInt64(values->datums[f]) -
			(without->nulls[f] ? 0 : (double) DatumGetInt64(without->datums[f]));
		factor = Min(factor, (int64) (MAGNIFICATION / Max(fabs(part), 1)));
	}
	for (int f = 0; f < fs->nfeatures; f++)
	{
		if (influences[f] == RA_INFLUENCE_ADDS && !values->nulls[f] &&
			!magnify_value(fs->features[f].result_type, &values->datums[f],
						   without->nulls[f] ? NULL : &without->datums[f], factor))
			return false;
	}
	return true;
}

/* Add (*value - *without) * factor to *value.  A NULL pointer stands for zero. */
static bool
magnify_value(Oid type, Datum *value, const Datum *without, int64 factor)
{
	if (type == INT8OID)
	{
		int64		with = DatumGetInt64(*value);

		if (factor == 0 || fabs((double) with) > (double) (PG_INT64_MAX / 2))
			return false;
		*value = Int64GetDatum(with + (with - (without ? DatumGetInt64(*without) : 0)) * factor);
	}
	else if (type == FLOAT8OID)
	{
		double		with = DatumGetFloat8(*value);
		double		part = with - (without ? DatumGetFloat8(*without) : 0);

		*value = Float8GetDatum(with + part * (double) factor);
	}
	else if (type == NUMERICOID)
	{
		Datum		part = without ? DirectFunctionCall2(numeric_sub, *value, *without) : *value;

		part = DirectFunctionCall2(numeric_mul, part, NumericGetDatum(int64_to_numeric(factor)));
		*value = DirectFunctionCall2(numeric_add, *value, part);
	}
	else
		return false;
	return true;
}
