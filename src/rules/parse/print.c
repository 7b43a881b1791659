/*
 * print.c
 *	  Deparses analyzed expressions to the canonical text in which they are stored.
 *
 * The server's deparser does the work, under fixed settings and with only pg_catalog in the
 * search_path, so that all other names are schema-qualified (see expr.c).  Three adjustments are
 * needed:
 *
 * 1. Some syntax names no operator (IS DISTINCT FROM, NULLIF, CASE x WHEN y), or one operator for
 *    all columns (row comparison).  When parsed again, it would use the operators of pg_catalog.
 *    If another operator is meant, the construct is rewritten to name it.
 * 2. A column with the same name as a feature is written as event.name.
 * 3. Features and columns of references are Params, which the deparser prints as $1, $2, ...; these
 *    are replaced with their names.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "access/stratnum.h"
#include "catalog/pg_namespace.h"
#include "catalog/pg_operator.h"
#include "catalog/pg_type.h"
#include "nodes/makefuncs.h"
#include "nodes/nodeFuncs.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/ruleutils.h"
#include "utils/syscache.h"

#include "base/compat.h"
#include "features/eval/identity.h"
#include "rules/parse/expr.h"
#include "rules/text/scanner.h"

/* Context of shadowed_mutator() */
typedef struct Shadowing
{
	const RaNames *names;
	bool		all;			/* true if every column is qualified, as in a reference's match */
} Shadowing;

static char *print_items(const RaNames *names, List *items, RaExprKind kind);
static Node *name_operators_mutator(Node *node, void *context);
static Node *test_mutator(Node *node, Node *tested);
static Node *compare_columns(const RowCompareExpr *rows, int column);
static Node *null_test(Node *operand);
static bool is_standard(Oid opno);
static char *used_objects(Node *expr);
static Node *shadowed_mutator(Node *node, const Shadowing *shadowing);
static char *name_params(const RaNames *names, const char *text);


char *
ra_expr_print(const RaNames *names, Node *expr, RaExprKind kind)
{
	int			nestlevel = ra_settings_enter();
	char	   *text;

	if (IsA(expr, List))
	{
		ra_settings_leave(nestlevel);
		return print_items(names, (List *) expr, kind == RA_EXPR_ORDER ? RA_EXPR_MATCH : kind);
	}
	if (kind != RA_EXPR_VALUE && kind != RA_EXPR_FILTER && kind != RA_EXPR_ENTITY)
		expr = shadowed_mutator(expr, &(Shadowing) {names, kind == RA_EXPR_MATCH});
	text = deparse_expression(expr,
							  deparse_context_for(RelationGetRelationName(names->rel),
												  RelationGetRelid(names->rel)),
							  false, false);
	text = name_params(names, text);
	ra_settings_leave(nestlevel);
	return text;
}

static char *
print_items(const RaNames *names, List *items, RaExprKind kind)
{
	StringInfoData text;
	ListCell   *lc;

	initStringInfo(&text);
	foreach(lc, items)
	{
		const TargetEntry *item = lfirst(lc);
		bool		descending = (item->resno & RA_ORDER_DESCENDING) != 0;

		appendStringInfo(&text, "%s%s%s", text.len > 0 ? ", " : "",
						 ra_expr_print(names, (Node *) item->expr, kind),
						 descending ? " DESC" : "");
		if ((item->resno & RA_ORDER_NULLS_REVERSED) != 0)
			appendStringInfoString(&text, descending ? " NULLS LAST" : " NULLS FIRST");
	}
	return text.data;
}

char *
ra_expr_canonical(const RaNames *names, Node *expr, RaExprKind kind, Oid owner)
{
	char	   *text;
	int			nestlevel;
	Node	   *again;

	expr = name_operators_mutator(expr, NULL);
	text = ra_expr_print(names, expr, kind);
	nestlevel = ra_settings_enter();
	again = ra_expr_parse(names, text, kind, owner);
	ra_settings_leave(nestlevel);

	/*
	 * The printed text must parse back to the same expression, or the stored rule would not mean what its author wrote.
	 * The two trees may differ in harmless ways, such as in how ANDs are nested or where a constant is converted, but
	 * not in what they use.
	 */
	if (!equal(expr, again) && strcmp(used_objects(expr), used_objects(again)) != 0)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("%s cannot be stored in this form", ra_expr_kinds[kind]),
				 errdetail("It would be read back differently: %s", text)));
	return text;
}

/*
 * Rewrite constructs that use an operator outside pg_catalog without naming it.  Operands may be
 * duplicated, which is safe because they have no side effects.
 */
static Node *
name_operators_mutator(Node *node, void *context)
{
	if (node == NULL)
		return NULL;
	node = expression_tree_mutator(node, name_operators_mutator, context);

	if ((IsA(node, DistinctExpr) || IsA(node, NullIfExpr)) && !is_standard(((OpExpr *) node)->opno))
	{
		OpExpr	   *equal = copyObject((OpExpr *) node);
		Node	   *left = linitial(equal->args);
		Node	   *right = lsecond(equal->args);

		/* DistinctExpr and NullIfExpr have the same struct as OpExpr, so changing the tag converts them */
		NodeSetTag(equal, T_OpExpr);
		equal->opresulttype = BOOLOID;
		equal->opcollid = InvalidOid;
		if (IsA(node, DistinctExpr))
		{
			CoalesceExpr *same = makeNode(CoalesceExpr);

			/* NOT COALESCE(l = r, l IS NULL AND r IS NULL) */
			same->coalescetype = BOOLOID;
			same->args = list_make2(equal, makeBoolExpr(AND_EXPR,
														list_make2(null_test(left),
																   null_test(right)), -1));
			same->location = -1;
			return (Node *) makeBoolExpr(NOT_EXPR, list_make1(same), -1);
		}
		else
		{
			CaseExpr   *unless = makeNode(CaseExpr);
			CaseWhen   *when = makeNode(CaseWhen);

			/* CASE WHEN l = r THEN NULL ELSE l END */
			when->expr = (Expr *) equal;
			when->result = (Expr *) makeNullConst(exprType(left), exprTypmod(left),
												  exprCollation(left));
			when->location = -1;
			unless->casetype = exprType(left);
			unless->casecollid = exprCollation(left);
			unless->args = list_make1(when);
			unless->defresult = copyObject((Expr *) left);
			unless->location = -1;
			return (Node *) unless;
		}
	}

	if (IsA(node, CaseExpr) && ((CaseExpr *) node)->arg != NULL)
	{
		CaseExpr   *choice = (CaseExpr *) node;
		bool		unnamed = false;
		ListCell   *lc;

		foreach(lc, choice->args)
		{
			Expr	   *test = lfirst_node(CaseWhen, lc)->expr;

			unnamed = unnamed || (IsA(test, OpExpr) && !is_standard(((OpExpr *) test)->opno));
		}
		if (unnamed)
		{
			/* CASE WHEN x = y: substitute the tested value into the left operand */
			foreach(lc, choice->args)
			{
				CaseWhen   *when = lfirst_node(CaseWhen, lc);

				if (IsA(when->expr, OpExpr))
					linitial(((OpExpr *) when->expr)->args) =
						test_mutator(linitial(((OpExpr *) when->expr)->args), (Node *) choice->arg);
				else
					when->expr = (Expr *) test_mutator((Node *) when->expr, (Node *) choice->arg);
			}
			choice->arg = NULL;
		}
	}

	if (IsA(node, RowCompareExpr))
	{
		ListCell   *lc;

		foreach(lc, ((RowCompareExpr *) node)->opnos)
		{
			if (!is_standard(lfirst_oid(lc)))
				return compare_columns((RowCompareExpr *) node, 0);
		}
	}
	return node;
}

/* Expand (a, b) <= (c, d) to a < c OR (a = c AND b <= d), starting at the given column */
static Node *
compare_columns(const RowCompareExpr *rows, int column)
{
	Oid			opno = list_nth_oid(rows->opnos, column);
	Oid			family = list_nth_oid(rows->opfamilies, column);
	Oid			collation = list_nth_oid(rows->inputcollids, column);
	Expr	   *left = list_nth(rows->largs, column);
	Expr	   *right = list_nth(rows->rargs, column);
	bool		last = column == list_length(rows->opnos) - 1;
	bool		ascending = ra_row_compare_ascends(rows);
	Oid			left_type;
	Oid			right_type;
	Node	   *equal;
	Node	   *beyond;

	op_input_types(opno, &left_type, &right_type);
	if (!last)
		opno = get_opfamily_member(family, left_type, right_type,
								   ascending ? BTLessStrategyNumber : BTGreaterStrategyNumber);
	beyond = (Node *) make_opclause(opno, BOOLOID, false, copyObject(left), copyObject(right),
									InvalidOid, collation);
	if (last)
		return beyond;
	equal = (Node *) make_opclause(get_opfamily_member(family, left_type, right_type,
													   BTEqualStrategyNumber),
								   BOOLOID, false, copyObject(left), copyObject(right),
								   InvalidOid, collation);
	equal = (Node *) makeBoolExpr(AND_EXPR, list_make2(equal, compare_columns(rows, column + 1)),
								  -1);
	return (Node *) makeBoolExpr(OR_EXPR, list_make2(beyond, equal), -1);
}

static Node *
null_test(Node *operand)
{
	NullTest   *test = makeNode(NullTest);

	test->arg = copyObject((Expr *) operand);
	test->nulltesttype = IS_NULL;
	test->argisrow = false;
	test->location = -1;
	return (Node *) test;
}

/* Replace the CaseTestExpr placeholder with the expression that the CASE tests */
static Node *
test_mutator(Node *node, Node *tested)
{
	if (node == NULL)
		return NULL;
	if (IsA(node, CaseTestExpr))
		return copyObject(tested);
	if (IsA(node, ArrayCoerceExpr))
	{
		/* the placeholder in its elemexpr stands for an array element; leave it */
		ArrayCoerceExpr *coerce = copyObject((ArrayCoerceExpr *) node);

		coerce->arg = (Expr *) test_mutator((Node *) coerce->arg, tested);
		return (Node *) coerce;
	}
	return expression_tree_mutator(node, test_mutator, (void *) tested);
}

/* Is the operator in pg_catalog, where unnamed operators are looked up? */
static bool
is_standard(Oid opno)
{
	HeapTuple	tuple = SearchSysCache1(OPEROID, ObjectIdGetDatum(opno));
	bool		result;

	if (!HeapTupleIsValid(tuple))
		elog(ERROR, "cache lookup failed for operator %u", opno);
	result = ((Form_pg_operator) GETSTRUCT(tuple))->oprnamespace == PG_CATALOG_NAMESPACE;
	ReleaseSysCache(tuple);
	return result;
}

static bool
used_function(Oid funcid, void *objects)
{
	*(List **) objects = lappend(*(List **) objects, psprintf("function %u", funcid));
	return false;
}

static bool
used_objects_walker(Node *node, List **objects)
{
	char	   *object = NULL;

	if (node == NULL)
		return false;
	if (IsA(node, Var))
		object = psprintf("column %d", ((Var *) node)->varattno);
	else if (IsA(node, Param))
		object = psprintf("feature %d", ((Param *) node)->paramid);
	else if (IsA(node, Const))
	{
		Const	   *con = copyObject((Const *) node);

		con->consttypmod = -1;
		con->location = -1;
		object = nodeToString(con);
	}
	if (object != NULL)
		*objects = lappend(*objects, object);
	check_functions_in_node(node, used_function, objects);
	return expression_tree_walker(node, used_objects_walker, (void *) objects);
}

static int
compare_strings(const ListCell *a, const ListCell *b)
{
	return strcmp(lfirst(a), lfirst(b));
}

/* Return a sorted list, as text, of the distinct functions, constants and names in a tree */
static char *
used_objects(Node *expr)
{
	List	   *objects = NIL;
	const char *last = "";
	StringInfoData buf;
	ListCell   *lc;

	used_objects_walker(expr, &objects);
	list_sort(objects, compare_strings);
	initStringInfo(&buf);
	foreach(lc, objects)
	{
		if (strcmp(lfirst(lc), last) != 0)
			appendStringInfo(&buf, "%s\n", (char *) lfirst(lc));
		last = lfirst(lc);
	}
	return buf.data;
}

/*
 * Replace each column that has a feature's name with a Param numbered after the features.
 * name_params() then prints it as event.name.
 */
static Node *
shadowed_mutator(Node *node, const Shadowing *shadowing)
{
	const RaNames *names = shadowing->names;

	if (node == NULL)
		return NULL;
	if (IsA(node, Var))
	{
		Var		   *var = (Var *) node;
		Form_pg_attribute att = TupleDescAttr(RelationGetDescr(names->rel), var->varattno - 1);

		if (shadowing->all || ra_feature_by_name(names, NameStr(att->attname)) >= 0)
		{
			Param	   *param = makeNode(Param);

			param->paramkind = PARAM_EXTERN;
			param->paramid = names->nfeatures + var->varattno;
			param->paramtype = var->vartype;
			param->paramtypmod = var->vartypmod;
			param->paramcollid = var->varcollid;
			param->location = -1;
			return (Node *) param;
		}
	}
	return expression_tree_mutator(node, shadowed_mutator, (void *) shadowing);
}

/*
 * Replace each $n with its name, and drop parentheses around the whole expression.  The SQL scanner
 * is used so that string literals are left alone.
 */
static char *
name_params(const RaNames *names, const char *text)
{
	StringInfoData buf;
	int			copied = 0;
	int			depth = 0;
	int			last = -1;		/* where the last token is, and ... */
	int			closed = -1;	/* ... the parenthesis that matches the first token */
	bool		strip;

	initStringInfo(&buf);
	for (const RaToken *token = ra_scan_tokens(text); token->code != RA_TOKEN_END;
		 token = token->next)
	{
		last = token->start;
		if (token->code == '(')
			depth++;
		else if (token->code == ')')
		{
			depth--;
			if (depth == 0 && closed < 0)
				closed = token->start;
		}
		else if (token->code == RA_TOKEN_PARAM)
		{
			int			id = pg_strtoint32(token->value + 1);
			const char *name;

			appendBinaryStringInfo(&buf, text + copied, token->start - copied);
			copied = token->end;

			if (id >= RA_REFERENCE_PARAMS)
				appendStringInfoString(&buf, ra_reference_column_name(names->references, id));
			else if (id > names->nfeatures)
			{
				AttrNumber	attno = id -
					(id >= RA_EVENT_PARAMS ? RA_EVENT_PARAMS : names->nfeatures);

				name = NameStr(TupleDescAttr(RelationGetDescr(names->rel), attno - 1)->attname);
				appendStringInfo(&buf, "%s.%s", RA_ROW_ALIAS, quote_identifier(name));
			}
			else
				appendStringInfoString(&buf,
									   quote_identifier(names->features[id - 1].name));
		}
	}
	appendStringInfoString(&buf, text + copied);

	strip = (text[0] == '(' && closed >= 0 && closed == last && text[last + 1] == '\0');
	if (strip)
	{
		buf.data[buf.len - 1] = '\0';
		return buf.data + 1;
	}
	return buf.data;
}
