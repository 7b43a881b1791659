/*
 * limits.c
 *	  Recognizes the rules that are limits, and loads what is needed to enforce them.
 *
 * A limit is a denying rule whose condition is a call of risk_alert.over_limit(), together with the
 * sum or count of the same name (sql/install/rules/limits.sql).  The planner inlines that call, so
 * the rule is evaluated like any other.  screen/score/limits.c describes what else screens do for a limit.
 */
#include "postgres.h"

#include "catalog/namespace.h"
#include "catalog/pg_type.h"
#include "nodes/makefuncs.h"
#include "nodes/nodeFuncs.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"

#include "features/define/effect.h"
#include "rules/load/rules/limits.h"

/* Positions of the arguments of over_limit() */
#define ARG_MAXIMUM 1
#define ARG_FILTER 2
#define ARG_ADDS 3

static Node *argument(Node *call, int position);
static Node *reverse(Node *adds);
static bool is_active_limit(const RaRuleSet *rs, const char *name);
static const RaFeature *find_feature(const RaFeatureSet *fs, const char *name);

void
ra_load_limit(RaLoader *loader, RaRule *rule, Node *condition, Oid owner)
{
	Node	   *maximum;
	Node	   *named;
	MemoryContext caller;

	if (!IsA(condition, FuncExpr) || list_length(((FuncExpr *) condition)->args) <= ARG_ADDS)
		elog(ERROR, "the condition of limit \"%s\" is no call of over_limit()", rule->expr.name);
	maximum = argument(condition, ARG_MAXIMUM);
	if (loader->rs->kind == RA_COMPLETE)
	{
		RaNature   *nature = &loader->rs->nature;

		rule->limit.maximum = ra_compile(loader, maximum, nature);
		rule->limit.filter = ra_compile(loader, argument(condition, ARG_FILTER), nature);
		rule->limit.adds = ra_compile(loader, argument(condition, ARG_ADDS), nature);
		rule->limit.refunds = ra_compile(loader, reverse(argument(condition, ARG_ADDS)), nature);
	}
	caller = MemoryContextSwitchTo(loader->rs->fs.cxt);
	rule->limit.maximum_columns = ra_columns_behind(&loader->rs->fs, maximum, NULL);
	MemoryContextSwitchTo(caller);

	named = list_nth(((FuncExpr *) condition)->args, ARG_MAXIMUM);
	if (IsA(named, NamedArgExpr))
		((NamedArgExpr *) named)->arg = (Expr *) ra_override_maximum(loader, rule, maximum, owner);
}

void
ra_load_warning(RaLoader *loader, RaRule *rule, Node *condition, Oid owner)
{
	FuncExpr   *call = (FuncExpr *) condition;
	Const	   *name;

	if (!IsA(call, FuncExpr) || strcmp(get_func_name(call->funcid), "near_limit") != 0 ||
		get_func_namespace(call->funcid) != get_namespace_oid("risk_alert", false))
		return;
	name = linitial(call->args);
	if (!IsA(name, Const) || name->constisnull || IsA(lsecond(call->args), NamedArgExpr))
		return;
	rule->warns_of = MemoryContextStrdup(loader->rs->fs.cxt, TextDatumGetCString(name->constvalue));
	lsecond(call->args) = ra_override_maximum(loader, rule, lsecond(call->args), owner);
}

/*
 * Make a limit's reason show the overridden maximum.  This relies on _limit_parts(), which ends the reason with
 * concat(used, ' is over the limit of ', maximum).
 */
void
ra_override_in_reason(RaLoader *loader, const RaRule *rule, Node *reason, Oid owner)
{
	Node	   *last = IsA(reason, CaseExpr) ? (Node *) ((CaseExpr *) reason)->defresult : reason;
	List	   *parts = IsA(last, FuncExpr) ? ((FuncExpr *) last)->args : NIL;

	if ((rule->is_limit || rule->warns_of != NULL) && list_length(parts) == 3 &&
		exprType(lthird(parts)) == NUMERICOID)
		lthird(parts) = ra_override_maximum(loader, rule, lthird(parts), owner);
}

void
ra_link_limits(RaRuleSet *rs)
{
	const RaFeatureSet *fs = &rs->fs;
	MemoryContext caller = MemoryContextSwitchTo(fs->cxt);

	for (RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
	{
		Bitmapset  *features = NULL;
		const RaMeasure *measure;

		if (rule->warns_of != NULL && is_active_limit(rs, rule->warns_of))
			rule->limit.feature = find_feature(fs, rule->warns_of);
		if (rule->limit.feature == NULL)
			rule->warns_of = NULL;
		rs->has_warnings |= rule->warns_of != NULL;
		if (!rule->is_limit)
			continue;
		rule->limit.feature = find_feature(fs, rule->expr.name);
		if (rule->limit.feature != NULL)
		{
			measure = ra_feature_measure(fs, rule->limit.feature);
			if (measure->attno > 0)
				rule->limit.amount_columns = bms_make_singleton(measure->attno);
			else if (measure->value != NULL)
				rule->limit.amount_columns = ra_columns_behind(fs, (Node *) measure->value->expr,
															   NULL);
			if (measure->value != NULL)
				rule->limit.amount_references = ra_sole_references((Node *) measure->value->expr);
		}
		if (ra_rule_is_screened(rule))
		{
			rs->has_limits = rs->pending = true;
			ra_add_rule_inputs(rs, rule, &rs->limit_columns, &features);
		}
	}
	if (rs->has_limits)
	{
		rs->limit_columns = bms_add_member(rs->limit_columns, fs->time_attno);
		for (int k = 0; k < fs->key.n; k++)
			rs->limit_columns = bms_add_member(rs->limit_columns, fs->key.attnos[k]);
	}
	MemoryContextSwitchTo(caller);
}

bool
ra_limit_is_joined(const RaRuleSet *rs, const RaRule *rule, uint32 references)
{
	const RaFeature *feature = rule->is_limit ? rule->limit.feature : NULL;
	const RaEntity *entity = feature != NULL ? &rs->fs.entities[rs->fs.lookups[feature->lookup].entity] : NULL;

	return entity != NULL &&
		(((entity->columns.computed ? entity->references : 0) | rule->limit.amount_references) & references) != 0;
}

/* Return an argument of a function call, without its name */
static Node *
argument(Node *call, int position)
{
	Node	   *node = list_nth(((FuncExpr *) call)->args, position);

	return IsA(node, NamedArgExpr) ? (Node *) ((NamedArgExpr *) node)->arg : node;
}

/* Turn "amount > 0" into "amount < 0".  Returns constant false for a limit on a count, which has no such test. */
static Node *
reverse(Node *adds)
{
	OpExpr	   *test = IsA(adds, OpExpr) ? copyObject((OpExpr *) adds) : NULL;

	if (test == NULL || list_length(test->args) != 2)
		return makeBoolConst(false, false);
	test->opno = OpernameGetOprid(list_make2(makeString("pg_catalog"), makeString("<")),
								  exprType(linitial(test->args)), exprType(lsecond(test->args)));
	test->opfuncid = InvalidOid;
	return OidIsValid(test->opno) ? (Node *) test : makeBoolConst(false, false);
}

static bool
is_active_limit(const RaRuleSet *rs, const char *name)
{
	for (const RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
	{
		if (rule->is_limit && strcmp(rule->expr.name, name) == 0)
			return rule->status == RA_RULE_ACTIVE;
	}
	return false;
}

/* Return the feature of this name, or NULL if it could not be loaded */
static const RaFeature *
find_feature(const RaFeatureSet *fs, const char *name)
{
	for (const RaFeature *feature = fs->features; feature < fs->features + fs->nfeatures; feature++)
	{
		if (strcmp(feature->name, name) == 0)
			return feature;
	}
	return NULL;
}
