/*
 * table_index.c
 *	  Which index of a referenced table serves a match, and which one is missing.
 *
 * A B-tree cannot serve "value BETWEEN low AND high": any row below the value may reach up to it.
 * So such a lookup asks for the rows whose reference_span(low, high) overlaps that of the value,
 * which a GiST index finds.  For a prefix or a network it lists all that would match, and a B-tree
 * finds those.  Whether an index is really used is read from the plan.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/table.h"
#include "catalog/pg_am.h"
#include "catalog/pg_type.h"
#include "nodes/makefuncs.h"
#include "nodes/nodeFuncs.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/ruleutils.h"

#include "features/define/columns.h"
#include "features/reference/query.h"
#include "features/reference/table_index.h"
#include "features/table/index_scan.h"

/* An index on the keys replaces the index of names if it leaves at most this many rows */
#define FEW_NAMES 10

static bool index_probes(const RaReference *reference, Oid index, const List *quals, bool ordered);
static char *operand_sql(const RaReference *reference, const ExprState *operand, bool qualified);
static Node *column_mutator(Node *node, void *unused);


bool
ra_lists_prefixes(const RaShape *shape)
{
	return shape->span == RA_SPAN_PREFIX || (shape->span == RA_SPAN_NETWORK &&
		 getBaseType(exprType(ra_uncast((Node *) shape->low->expr))) == CIDROID);
}

char *
ra_index_condition(const RaReference *reference, int param)
{
	const RaShape *shape = &reference->shape;
	char	   *low = shape->low != NULL ? operand_sql(reference, shape->low, true) : NULL;

	if (shape->high != NULL)
		return psprintf("risk_alert.reference_span(%s, %s) && risk_alert.reference_span($%d, $%d)",
						low, operand_sql(reference, shape->high, true), param, param);
	if (shape->span == RA_SPAN_PREFIX)
		return psprintf("%s = ANY (ARRAY(SELECT left($%d, n)"
						" FROM generate_series(0, length($%d)) n))", low, param, param);
	if (ra_lists_prefixes(shape))
		return psprintf("%s = ANY (ARRAY(SELECT set_masklen($%d::cidr, n)"
						" FROM generate_series(0, masklen($%d)) n))", low, param, param);
	return NULL;
}

bool
ra_plan_probes(const RaReference *reference, const Plan *plan, bool ordered)
{
	bool		one_suffices = IsA(plan, BitmapAnd);
	const List *children;
	ListCell   *lc;

	switch (nodeTag(plan))
	{
		case T_IndexScan:
			return index_probes(reference, ((const IndexScan *) plan)->indexid,
								((const IndexScan *) plan)->indexqual, ordered);
		case T_IndexOnlyScan:
			return index_probes(reference, ((const IndexOnlyScan *) plan)->indexid,
								((const IndexOnlyScan *) plan)->indexqual, ordered);
		case T_BitmapIndexScan:
			return index_probes(reference, ((const BitmapIndexScan *) plan)->indexid,
								((const BitmapIndexScan *) plan)->indexqual, ordered);
		case T_Append:
			children = ((const Append *) plan)->appendplans;
			break;
		case T_MergeAppend:
			children = ((const MergeAppend *) plan)->mergeplans;
			break;
		case T_BitmapAnd:
			children = ((const BitmapAnd *) plan)->bitmapplans;
			break;
		case T_BitmapOr:
			children = ((const BitmapOr *) plan)->bitmapplans;
			break;
		default:
			if (plan->lefttree == NULL)
				return IsA(plan, Result);
			if ((ordered && IsA(plan, Sort)) ||
				(reference->shape.row_name != NULL && plan->plan_rows > FEW_NAMES))
				return false;
			children = list_make1(plan->lefttree);
	}
	foreach(lc, children)
	{
		if (ra_plan_probes(reference, lfirst(lc), ordered) == one_suffices)
			return one_suffices;
	}
	return !one_suffices;
}

/*
 * Do these conditions narrow the scan of an index?  A B-tree needs an equality or two bounds on its
 * first column.  One bound is enough if the scan ends with the first row that it finds.
 *
 * A condition such as status = 'active' selects the same rows for every event, so it does not
 * count, unless the lookup ignores the event.  In a B-tree, the next column then acts as the first.
 */
static bool
index_probes(const RaReference *reference, Oid index, const List *quals, bool ordered)
{
	Relation	rel = index_open(index, AccessShareLock);
	Oid			method = rel->rd_rel->relam;
	const RaShape *shape = &reference->shape;
	int			bounds = ordered && shape->nkeys == 0 && !ra_shape_encloses(shape);
	int			first = 0;
	ListCell   *lc;

	foreach(lc, quals)
	{
		const OpExpr *qual = lfirst(lc);
		const List *args = IsA(qual, OpExpr) ? qual->args :
			IsA(qual, ScalarArrayOpExpr) ? ((const ScalarArrayOpExpr *) qual)->args : NIL;
		bool		equality;

		if (args == NIL ||
			(method == BTREE_AM_OID && ((Var *) ra_uncast(linitial(args)))->varattno != first + 1))
			continue;
		equality = method != BTREE_AM_OID || !IsA(qual, OpExpr) ||
			get_op_opfamily_strategy(qual->opno, rel->rd_opfamily[first]) == BTEqualStrategyNumber;
		if (IsA(ra_uncast(lsecond(args)), Const) && reference->inputs != NIL)
			first += equality;
		else
			bounds += equality ? 2 : 1;
	}
	index_close(rel, NoLock);
	return method != BRIN_AM_OID && bounds >= 2;
}

char *
ra_index_definition(const RaReference *reference)
{
	const RaShape *shape = &reference->shape;
	char	   *low = shape->low != NULL ? operand_sql(reference, shape->low, false) : NULL;
	StringInfoData columns;

	if (shape->nkeys == 0 && shape->high != NULL)
		return psprintf("USING gist (risk_alert.reference_span(%s, %s))", low,
						operand_sql(reference, shape->high, false));
	if (shape->nkeys == 0 && (shape->span == RA_SPAN_RANGE || shape->span == RA_SPAN_NETWORK))
		return psprintf("USING gist (%s%s)", low, shape->span == RA_SPAN_RANGE ? "" : " inet_ops");
	if (shape->nkeys == 0 && ra_shape_encloses(shape))
		return shape->span == RA_SPAN_PREFIX ? psprintf("(%s)", low) : NULL;

	initStringInfo(&columns);
	for (const RaShapeKey *key = shape->keys; key < shape->keys + shape->nkeys; key++)
	{
		appendStringInfo(&columns, ", %s", operand_sql(reference, key->row, false));
		if (key->collation != exprCollation(ra_uncast((Node *) key->row->expr)))
			appendStringInfo(&columns, " COLLATE %s", generate_collation_name(key->collation));
	}
	if (reference->time_attno != 0)
		appendStringInfo(&columns, ", %s",
						 quote_identifier(get_attname(reference->relid, reference->time_attno,
													  false)));
	return columns.len > 0 ? psprintf("(%s)", columns.data + 2) : NULL;
}

/* Print an operand that reads only the referenced row, in a form that CREATE INDEX accepts */
static char *
operand_sql(const RaReference *reference, const ExprState *operand, bool qualified)
{
	Node	   *expr = ra_candidate_columns(ra_uncast((Node *) operand->expr));
	char	   *sql = deparse_expression(expr, deparse_context_for(reference->name,
																   reference->relid),
										 qualified, true);

	return IsA(expr, Var) ? sql : psprintf("(%s)", sql);
}

Node *
ra_candidate_columns(Node *operand)
{
	return column_mutator(operand, NULL);
}

/* The mutator of ra_candidate_columns() */
static Node *
column_mutator(Node *node, void *unused)
{
	const Param *param = (const Param *) node;

	if (ra_is_reference_param(node))
		return (Node *) makeVar(1, ra_paramid_attno(param->paramid), param->paramtype,
								param->paramtypmod, param->paramcollid, 0);
	return node != NULL ? expression_tree_mutator(node, column_mutator, unused) : NULL;
}

bool
ra_has_time_index(const RaFeatureSet *fs, const RaReference *reference)
{
	const RaReference *first = ra_reference_first(fs, reference);
	Relation	rel = table_open(fs->relid, AccessShareLock);
	bool		found = ra_entity_has_index(rel, 0, NULL, fs->time_attno) ||
		(first != NULL && ra_entity_has_index(rel, 1, &first->shape.event_attno, fs->time_attno));

	table_close(rel, NoLock);
	return found;
}
