/*
 * condition.c
 *	  Evaluates ad hoc expressions in the same way as rule conditions.
 */
#include "postgres.h"

#include "executor/executor.h"
#include "nodes/makefuncs.h"
#include "nodes/nodeFuncs.h"
#include "optimizer/optimizer.h"

#include "features/compute/hops.h"
#include "rules/load/features/models.h"
#include "rules/load/load.h"
#include "rules/load/loader.h"
#include "rules/load/rules/condition.h"

/* Mutator context: the names used in parsing, and the feature set that holds their values */
typedef struct Meaning
{
	const RaNames *names;
	const RaFeatureSet *fs;
} Meaning;

static Node *read_features(Node *node, const Meaning *meaning);


ExprState *
ra_condition_compile(RaRuleSet *rs, const RaNames *names, Node *expr)
{
	Meaning		meaning = {names, &rs->fs};
	Node	   *planned = (Node *) expression_planner((Expr *) copyObject(expr));

	(void) ra_use_references(&rs->fs, expr, false);
	return ExecInitExpr((Expr *) read_features(planned, &meaning), NULL);
}

bool
ra_condition_holds(const RaRuleSet *rs, ExprState *condition, bool *isnull)
{
	Datum		value = ra_condition_value(rs, condition, isnull);

	return !*isnull && DatumGetBool(value);
}

Datum
ra_condition_value(const RaRuleSet *rs, ExprState *expr, bool *isnull)
{
	static RaExpression nobody = {.name = "condition"};
	Datum		value;

	ra_evaluation_begin(&nobody);
	if (rs->model_failed)
		ra_models_require(rs, ra_models_used(rs, expr));
	if (rs->fs.hops != NULL)
		ra_hops_require(&rs->fs, ra_hops_used(rs, expr));
	value = ExecEvalExprSwitchContext(expr, rs->fs.econtext, isnull);
	ra_evaluation_end();
	return value;
}

int
ra_value_index(const RaFeatureSet *fs, const char *name)
{
	TupleDesc	desc = fs->values->tts_tupleDescriptor;

	for (int i = 0; i < desc->natts; i++)
		if (strcmp(NameStr(TupleDescAttr(desc, i)->attname), name) == 0)
			return i;
	return -1;
}

/* Replace each Param with a Var that reads the feature's or model's value */
static Node *
read_features(Node *node, const Meaning *meaning)
{
	const Param *param = (const Param *) node;
	const char *name;
	int			slot;

	if (node == NULL || !IsA(node, Param) || ra_is_reference_param(node))
		return node ? expression_tree_mutator(node, read_features, (void *) meaning) : NULL;
	name = meaning->names->features[param->paramid - 1].name;
	slot = ra_value_index(meaning->fs, name);
	if (slot >= 0)
		return (Node *) makeVar(OUTER_VAR, (AttrNumber) (slot + 1), param->paramtype,
								param->paramtypmod, param->paramcollid, 0);
	ereport(ERROR,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("feature \"%s\" cannot be used", name),
			 errhint("SELECT * FROM risk_alert.check_setup()")));
}
