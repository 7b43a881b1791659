/*
 * flow.c
 *	  Tells which columns can reach the result of a stored expression, and how.  forget() uses this.
 *
 * The expression may be from an earlier version of a rule set, whose columns and functions no
 * longer exist.  So only its raw parse tree is used, and no name is looked up.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "catalog/namespace.h"
#include "catalog/pg_type.h"
#include "funcapi.h"
#include "miscadmin.h"
#include "nodes/nodeFuncs.h"
#include "parser/parser.h"
#include "utils/array.h"
#include "utils/builtins.h"

/* What is known about an expression; see _expression_flow() for the meaning of the members */
typedef struct Flow
{
	bool		in_result;		/* true if the current node is not part of a condition */
	List	   *columns;		/* all ColumnRefs */
	List	   *inputs;			/* the ColumnRefs that are outside conditions */
	bool		computable;
	bool		plain;
	bool		folds;
	bool		cuts;
	List	   *type;
	List	   *collation;
} Flow;

/*
 * The built-in functions and types that forget() may evaluate.  A user wrote the expression, and it
 * runs with the privileges of the extension's owner.
 */
static const char *const folding[] = {"lower", "upper", NULL};
static const char *const respelling[] = {
	"btrim", "host", "ltrim", "regexp_replace", "replace", "rtrim", "translate", NULL
};
static const char *const cutting[] = {
	"abs", "encode", "left", "length", "md5", "right", "sha256", "split_part", "substr",
	"substring", NULL
};
static const char *const types[] = {
	"bpchar", "bytea", "date", "float4", "float8", "inet", "int2", "int4", "int8", "numeric",
	"text",
	"uuid", "varchar", NULL
};

PG_FUNCTION_INFO_V1(ra_expression_flow);

static bool follow(Node *node, void *context);
static void follow_condition(Node *node, Flow *flow);
static void note_cast(const TypeCast *cast, Flow *flow);
static void note_step(Flow *flow, bool computable, bool cuts);
static bool is_built_in(List *name, const char *const *names);
static char *make_formula(const char *source, Flow *flow);
static int	compare_locations(const ListCell *a, const ListCell *b);
static char *quoted_name(List *name);
static Datum column_names(List *columns);

/* risk_alert_internal._expression_flow(expression text) */
Datum
ra_expression_flow(PG_FUNCTION_ARGS)
{
	char	   *source = text_to_cstring(PG_GETARG_TEXT_PP(0));
	RawStmt    *raw = linitial_node(RawStmt, raw_parser(source, RAW_PARSE_PLPGSQL_EXPR));
	List	   *targets = castNode(SelectStmt, raw->stmt)->targetList;
	Flow		flow = {.in_result = true,.computable = true,.plain = true};
	TupleDesc	desc;
	Datum		values[9];
	bool		nulls[9] = {0};

	if (get_call_result_type(fcinfo, NULL, &desc) != TYPEFUNC_COMPOSITE)
		elog(ERROR, "return type must be a row type");
	if (list_length(targets) != 1)
		ereport(ERROR,
				(errcode(ERRCODE_SYNTAX_ERROR),
				 errmsg("\"%s\" is not a single expression", source)));
	follow(linitial_node(ResTarget, targets)->val, &flow);
	list_sort(flow.columns, compare_locations);

	values[0] = column_names(flow.columns);
	values[1] = column_names(flow.inputs);
	values[2] = CStringGetTextDatum(make_formula(source, &flow));
	values[3] = BoolGetDatum(flow.computable);
	values[4] = BoolGetDatum(flow.plain);
	values[5] = BoolGetDatum(flow.folds);
	values[6] = BoolGetDatum(flow.cuts);
	values[7] = CStringGetTextDatum(quoted_name(flow.type));
	nulls[7] = flow.type == NIL;
	values[8] = CStringGetTextDatum(quoted_name(flow.collation));
	nulls[8] = flow.collation == NIL;
	PG_RETURN_DATUM(HeapTupleGetDatum(heap_form_tuple(BlessTupleDesc(desc), values, nulls)));
}

/* Tree walker: record in the Flow what a node and its children do to the values of columns */
static bool
follow(Node *node, void *context)
{
	Flow	   *flow = context;

	check_stack_depth();
	if (node == NULL)
		return false;
	switch (nodeTag(node))
	{
		case T_ColumnRef:
			flow->columns = lappend(flow->columns, node);
			if (flow->in_result)
				flow->inputs = lappend(flow->inputs, node);
			return false;
		case T_A_Const:
			{
				A_Const    *constant = (A_Const *) node;

				/* a string with .* or .+ may be a regular expression that keeps only part of the value */
				if (flow->in_result && !constant->isnull && IsA(&constant->val, String) &&
					(strstr(constant->val.sval.sval, ".*") ||
					 strstr(constant->val.sval.sval, ".+")))
					flow->cuts = true;
				return false;
			}
		case T_CaseExpr:
			{
				CaseExpr   *choice = (CaseExpr *) node;
				ListCell   *cell;

				follow_condition((Node *) choice->arg, flow);
				foreach(cell, choice->args)
				{
					follow_condition((Node *) lfirst_node(CaseWhen, cell)->expr, flow);
					follow((Node *) lfirst_node(CaseWhen, cell)->result, flow);
				}
				return follow((Node *) choice->defresult, flow);
			}
		case T_TypeCast:
			note_cast((TypeCast *) node, flow);
			return follow(((TypeCast *) node)->arg, flow);
		case T_CollateClause:
			if (flow->in_result && flow->collation == NIL)
				flow->collation = ((CollateClause *) node)->collname;
			break;
		case T_FuncCall:
			{
				List	   *name = ((FuncCall *) node)->funcname;

				if (is_built_in(name, folding))
					flow->folds |= flow->in_result;
				else if (is_built_in(name, respelling))
					note_step(flow, true, false);
				else
					note_step(flow, is_built_in(name, cutting), true);
				break;
			}
		case T_A_Expr:
			{
				A_Expr	   *operation = (A_Expr *) node;

				if (operation->kind == AEXPR_NULLIF)
				{
					follow_condition(operation->rexpr, flow);
					return follow(operation->lexpr, flow);
				}
				note_step(flow, operation->kind == AEXPR_OP && list_length(operation->name) == 1,
						  true);
				break;
			}
		case T_BoolExpr:
		case T_NullTest:
			note_step(flow, true, true);
			break;
		case T_CoalesceExpr:
		case T_List:
			break;
		default:
			note_step(flow, false, true);
			break;
	}
	return raw_expression_tree_walker(node, follow, flow);
}

/* Follow an expression that selects a result, but is not part of it */
static void
follow_condition(Node *node, Flow *flow)
{
	bool		in_result = flow->in_result;

	flow->in_result = false;
	follow(node, flow);
	flow->in_result = in_result;
}

/* Record a cast.  The outermost one that is not of a constant tells how the result is compared. */
static void
note_cast(const TypeCast *cast, Flow *flow)
{
	if (!is_built_in(cast->typeName->names, types))
		flow->computable = false;
	if (!flow->in_result || IsA(cast->arg, A_Const))
		return;
	if (flow->type == NIL && cast->typeName->arrayBounds == NIL)
		flow->type = cast->typeName->names;
	if (cast->typeName->typmods != NIL)
		flow->cuts = true;
}

/* Record an operation that changes a value in more than its type or case */
static void
note_step(Flow *flow, bool computable, bool cuts)
{
	flow->computable &= computable;
	if (flow->in_result)
	{
		flow->plain = false;
		flow->cuts |= cuts;
	}
}

/* Is the name one of these, either without a schema or in pg_catalog? */
static bool
is_built_in(List *name, const char *const *names)
{
	if (list_length(name) > 2 ||
		(list_length(name) == 2 && strcmp(strVal(linitial(name)), "pg_catalog") != 0))
		return false;
	for (; *names != NULL; names++)
	{
		if (strcmp(strVal(llast(name)), *names) == 0)
			return true;
	}
	return false;
}

/*
 * Return the expression with "input" in place of each column.  If a column cannot be replaced, the expression is marked
 * as not computable.
 */
static char *
make_formula(const char *source, Flow *flow)
{
	StringInfoData result;
	ListCell   *cell;
	int			done = 0;

	initStringInfo(&result);
	foreach(cell, flow->columns)
	{
		ColumnRef  *column = lfirst_node(ColumnRef, cell);
		char	   *written = quoted_name(column->fields);

		if (column->location < done ||
			strncmp(source + column->location, written, strlen(written)) != 0)
		{
			flow->computable = false;
			continue;
		}
		appendBinaryStringInfo(&result, source + done, column->location - done);
		appendStringInfoString(&result, "input");
		done = column->location + (int) strlen(written);
	}
	appendStringInfoString(&result, source + done);
	return result.data;
}

/* Order ColumnRefs by their position in the text */
static int
compare_locations(const ListCell *a, const ListCell *b)
{
	return ((ColumnRef *) lfirst(a))->location - ((ColumnRef *) lfirst(b))->location;
}

/* Write a qualified name as PostgreSQL does in a stored expression */
static char *
quoted_name(List *name)
{
	StringInfoData result;
	ListCell   *cell;

	initStringInfo(&result);
	foreach(cell, name)
		appendStringInfo(&result, "%s%s", result.len > 0 ? "." : "",
						 IsA(lfirst(cell), String) ? quote_identifier(strVal(lfirst(cell))) : "*");
	return result.data;
}

/* Return the names of ColumnRefs as a text array, such as {who,prev.payer}, without quotes */
static Datum
column_names(List *columns)
{
	ArrayBuildState *names = initArrayResult(TEXTOID, CurrentMemoryContext, false);
	ListCell   *cell;

	foreach(cell, columns)
		accumArrayResult(names,
						 CStringGetTextDatum(NameListToString(lfirst_node(ColumnRef, cell)->fields)),
						 false, TEXTOID, CurrentMemoryContext);
	return makeArrayResult(names, CurrentMemoryContext);
}
