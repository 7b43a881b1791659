/*
 * compile.c
 *	  Compiles a rule set's parsed expressions into executable form.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "catalog/pg_type.h"
#include "executor/executor.h"
#include "nodes/makefuncs.h"
#include "nodes/nodeFuncs.h"
#include "optimizer/optimizer.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/syscache.h"

#include "base/compat.h"
#include "features/define/effect.h"
#include "features/eval/identity.h"
#include "rules/load/features/models.h"
#include "rules/load/loader.h"

static Node *slots_mutator(Node *node, RaLoader *loader);
static bool domains_walker(Node *node, List **items);


static bool is_gate(Node *conjunct);
static void add_part(const RaRuleSet *rs, RaRule *rule, List *conjuncts, Bitmapset *features);
static ExprState *compile_conjuncts(const RaRule *rule, List *conjuncts);

static Node *
slots_mutator(Node *node, RaLoader *loader)
{
	if (node == NULL)
		return NULL;
	if (IsA(node, Param) && !ra_is_reference_param(node))
	{
		Param	   *param = (Param *) node;
		int			slot = loader->names.features[param->paramid - 1].slot;

		return (Node *) makeVar(OUTER_VAR, slot + 1, param->paramtype, param->paramtypmod,
								param->paramcollid, 0);
	}
	return expression_tree_mutator(node, slots_mutator, (void *) loader);
}

/*
 * Record a dependency on each domain that the expression casts to.  Domain constraints are compiled
 * into the expression for the lifetime of the rule set.  The planner records no such dependency,
 * because the server initializes a plan's expressions for each execution.
 */
static bool
domains_walker(Node *node, List **items)
{
	if (node == NULL)
		return false;
	if (IsA(node, CoerceToDomain))
	{
		for (Oid type = exprType(node); get_typtype(type) == TYPTYPE_DOMAIN;)
		{
			HeapTuple	tuple = SearchSysCache1(TYPEOID, ObjectIdGetDatum(type));
			PlanInvalItem *item = makeNode(PlanInvalItem);

			item->cacheId = TYPEOID;
			item->hashValue = GetSysCacheHashValue1(TYPEOID, ObjectIdGetDatum(type));
			*items = lappend(*items, item);
			type = ((Form_pg_type) GETSTRUCT(tuple))->typbasetype;
			ReleaseSysCache(tuple);
		}
	}
	return expression_tree_walker(node, domains_walker, (void *) items);
}

ExprState *
ra_compile(RaLoader *loader, Node *expr, RaNature *nature)
{
	RaRuleSet  *rs = loader->rs;
	List	   *relids;
	List	   *inval_items;
	Expr	   *planned;
	ExprState  *state;
	MemoryContext old;
	RaIdentity	caller;
	ListCell   *lc;

	ra_become(ra_stored_role(&loader->stored), &caller);
	planned = ra_plan_expression((Expr *) expr, &relids, &inval_items);
	domains_walker((Node *) planned, &inval_items);
	ra_expr_nature((Node *) planned, nature);
	nature->may_fail |= ra_use_references(&rs->fs, expr, true);
	foreach(lc, ra_reference_params(expr, NIL))
	{
		int			index = ra_paramid_reference(lfirst_node(Param, lc)->paramid);

		nature->by_settings |= !rs->fs.references[index].no_settings;
	}
	planned = (Expr *) slots_mutator((Node *) planned, loader);

	old = MemoryContextSwitchTo(rs->fs.cxt);
	state = ExecInitExpr(copyObject(planned), NULL);
	rs->inval_items = list_concat(rs->inval_items, copyObject(inval_items));
	MemoryContextSwitchTo(old);
	ra_unbecome(&caller);
	return state;
}

void
ra_split_condition(RaLoader *loader, RaRule *rule)
{
	RaRuleSet  *rs = loader->rs;
	List	   *conjuncts = make_ands_implicit(rule->condition->expr);
	List	   *gate = NIL;
	List	   *pending = NIL;
	Bitmapset  *features = bms_copy(rule->hops);	/* in the first part, so that a failed hops() fails the rule */
	Bitmapset  *limited = NULL;
	RaIdentity	caller;
	ListCell   *lc;

	ra_become(ra_stored_role(&loader->stored), &caller);
	foreach(lc, conjuncts)
	{
		Bitmapset  *used = ra_features_used(rs, &(ExprState) {.expr = lfirst(lc)});

		if (is_gate(lfirst(lc)))
		{
			gate = lappend(gate, lfirst(lc));
			continue;
		}
		if (pending != NIL && !bms_is_subset(used, features))
		{
			add_part(rs, rule, pending, features);
			pending = NIL;
			features = NULL;
		}
		pending = lappend(pending, lfirst(lc));
		features = bms_join(features, used);
	}
	add_part(rs, rule, pending, features);
	rule->gate = gate != NIL ? compile_conjuncts(rule, gate) : NULL;
	ra_unbecome(&caller);

	for (int f = -1; (f = bms_next_member(rule->features, f)) >= 0;)
	{
		const RaFeature *feature = &rs->fs.features[f];

		if (ra_is_cumulative(feature) ||
			rs->fs.entities[rs->fs.lookups[feature->lookup].entity].source)
			limited = bms_add_member(limited, feature->lookup);
	}
	rule->combines = bms_num_members(limited) > 1;
}

/* Does a conjunct read only the row, and can it be evaluated before the others without failing? */
static bool
is_gate(Node *conjunct)
{
	RaNature	nature = {0};
	Bitmapset  *slots = NULL;

	ra_expr_nature(conjunct, &nature);
	pull_varattnos(conjunct, OUTER_VAR, &slots);
	return !nature.may_fail && !nature.by_settings && slots == NULL &&
		ra_reference_params(conjunct, NIL) == NIL;
}

/* Append a part to a screen's rule */
static void
add_part(const RaRuleSet *rs, RaRule *rule, List *conjuncts, Bitmapset *features)
{
	RaRulePart *part;

	if (rs->kind != RA_FOR_SCREENS)
		return;
	part = palloc(sizeof(RaRulePart));
	*part = (RaRulePart) {conjuncts != NIL ? compile_conjuncts(rule, conjuncts) : rule->condition,
	features};
	rule->parts = lappend(rule->parts, part);
}

/* Compile the AND of some conjuncts of a rule's condition */
static ExprState *
compile_conjuncts(const RaRule *rule, List *conjuncts)
{
	if (list_length(conjuncts) == list_length(make_ands_implicit(rule->condition->expr)))
		return rule->condition;
	return ExecInitExpr(make_ands_explicit(conjuncts), NULL);
}

int
ra_first_lookup(const RaLoader *loader, Node *expr)
{
	int			first = ra_expr_first_feature(expr);
	int			slot = first >= 0 ? loader->names.features[first].slot : -1;
	const RaModel *model = ra_model_at(loader->rs, slot);

	return slot < 0 ? -1 : model != NULL ? model->lookup : loader->rs->fs.features[slot].lookup;
}

Bitmapset *
ra_features_used(const RaRuleSet *rs, const ExprState *expr)
{
	Bitmapset  *used = NULL;
	Bitmapset  *features = NULL;

	pull_varattnos((Node *) expr->expr, OUTER_VAR, &used);
	for (int i = -1; (i = bms_next_member(used, i)) >= 0;)
	{
		int			slot = i + FirstLowInvalidHeapAttributeNumber - 1;

		if (ra_model_at(rs, slot) == NULL)
			features = bms_add_member(features, slot);
	}
	bms_free(used);
	return features;
}

Bitmapset *
ra_hops_used(const RaRuleSet *rs, const ExprState *expr)
{
	Bitmapset  *features = ra_features_used(rs, expr);
	Bitmapset  *models = ra_models_used(rs, expr);

	for (int m = -1; (m = bms_next_member(models, m)) >= 0;)
		features = bms_add_members(features, rs->models[m].features);
	for (int f = -1; (f = bms_next_member(features, f)) >= 0;)
	{
		if (rs->fs.features[f].function != RA_AGG_HOPS)
			features = bms_del_member(features, f);
	}
	return features;
}

void
ra_add_lookups(const RaRuleSet *rs, const ExprState *expr, Bitmapset **lookups)
{
	Bitmapset  *used = NULL;
	MemoryContext old;

	pull_varattnos((Node *) expr->expr, OUTER_VAR, &used);
	old = MemoryContextSwitchTo(rs->fs.cxt);
	for (int i = -1; (i = bms_next_member(used, i)) >= 0;)
	{
		int			slot = i + FirstLowInvalidHeapAttributeNumber - 1;
		const RaModel *model = ra_model_at(rs, slot);

		if (model == NULL)
			*lookups = bms_add_member(*lookups, rs->fs.features[slot].lookup);
		else
			*lookups = bms_add_members(*lookups, model->lookups);
	}
	MemoryContextSwitchTo(old);
}
