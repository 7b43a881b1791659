/*
 * may_fail.c
 *	  Determines whether an expression can fail and whether it depends on settings.
 *
 * Most expressions do neither.  A row can then be scored without a subtransaction and without
 * switching settings, which takes longer than the evaluation itself.  The analysis is conservative:
 * only the node types and functions listed here are considered safe.
 *
 * Arithmetic fails on overflow.  numeric allows 131072 digits before the decimal point, and the
 * types of columns and features bound the digits of the operands.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "access/transam.h"
#include "catalog/pg_language.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_type.h"
#include "nodes/nodeFuncs.h"
#include "nodes/primnodes.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/fmgrprotos.h"
#include "utils/lsyscache.h"
#include "utils/numeric.h"
#include "utils/syscache.h"
#include "utils/typcache.h"

#include "base/compat.h"
#include "features/eval/may_fail.h"

/* Most digits that a numeric result may have to be safe; leaves a margin for rounding */
#define DIGITS_MAX 100000

/*
 * Most digits of a feature that comes from a window: 128 bits times at most 10^128.  A feature
 * computed from the table can have more, but then a trial (trial.h) is already open.
 */
#define FEATURE_DIGITS 200

/* Digits that division by a constant may add: an upper bound on the constant's decimals */
#define DIVISOR_DIGITS 17000

/* Deeper arithmetic is not analyzed, and counts as unsafe */
#define DEPTH_MAX 20

static bool walker(Node *node, RaNature *nature);
static bool is_comparison(const OpExpr *op);
static bool is_comparison_with_list(const ScalarArrayOpExpr *op);
static bool always_fits(OpExpr *op);
static bool is_widening(const FuncExpr *function);
static int	count_digits(Node *node, int depth);
static int	count_digits_of_result(const OpExpr *op, int depth);
static bool is_safe_divisor(Node *node);
static bool depends_on_settings(Oid function, void *context);


void
ra_expr_nature(Node *expr, RaNature *nature)
{
	(void) walker(expr, nature);
}

void
ra_type_nature(Oid type, RaNature *nature)
{
	if (type >= FirstNormalObjectId)
		nature->may_fail = nature->by_settings = true;
}

static bool
walker(Node *node, RaNature *nature)
{
	if (node == NULL)
		return false;
	switch (nodeTag(node))
	{
		case T_List:
		case T_Var:
		case T_Const:
		case T_Param:
		case T_BoolExpr:
		case T_NullTest:
		case T_BooleanTest:
		case T_RelabelType:
			break;
		case T_OpExpr:
			nature->may_fail |= !is_comparison((OpExpr *) node) && !always_fits((OpExpr *) node);
			nature->by_settings |= check_functions_in_node(node, depends_on_settings, NULL);
			break;
		case T_FuncExpr:
			nature->may_fail |= !is_widening((FuncExpr *) node);
			nature->by_settings |= check_functions_in_node(node, depends_on_settings, NULL);
			break;
		case T_ScalarArrayOpExpr:
			nature->may_fail |= !is_comparison_with_list((ScalarArrayOpExpr *) node);
			nature->by_settings |= check_functions_in_node(node, depends_on_settings, NULL);
			break;
		case T_DistinctExpr:
		case T_NullIfExpr:
		case T_CaseExpr:
		case T_CaseWhen:
		case T_CaseTestExpr:
		case T_CoalesceExpr:
		case T_ArrayExpr:
			nature->may_fail = true;
			nature->by_settings |= check_functions_in_node(node, depends_on_settings, NULL);
			break;
		default:
			nature->may_fail = nature->by_settings = true;
			return true;
	}
	return expression_tree_walker(node, walker, (void *) nature);
}

/*
 * Is this a comparison that cannot fail?  That holds for built-in types, with two exceptions: text
 * needs a collation, which columns of different collations do not provide, and arrays need a
 * comparison function for their elements.
 */
static bool
is_comparison(const OpExpr *op)
{
	Oid			type = exprType(linitial(op->args));

	return op->opno < FirstNormalObjectId && type < FirstNormalObjectId &&
		get_op_btree_interpretation(op->opno) != NIL &&
		(OidIsValid(op->inputcollid) || !type_is_collatable(type)) &&
		OidIsValid(lookup_type_cache(type, TYPECACHE_CMP_PROC)->cmp_proc);
}

/* Is this an IN with a constant list whose comparison cannot fail? */
static bool
is_comparison_with_list(const ScalarArrayOpExpr *op)
{
	OpExpr		one = {.opno = op->opno, .inputcollid = op->inputcollid, .args = op->args};

	return IsA(lsecond(op->args), Const) && is_comparison(&one);
}

/* Is this arithmetic that cannot overflow or divide by zero?  The walker checks the arguments. */
static bool
always_fits(OpExpr *op)
{
	int			digits;

	switch (get_opcode(op->opno))
	{
		case F_INT4DIV:
		case F_INT48DIV:
		case F_INT84DIV:
		case F_INT8DIV:
			return is_safe_divisor(lsecond(op->args));
		default:
			digits = count_digits((Node *) op, 0);
			return digits >= 0 && digits <= DIGITS_MAX;
	}
}

/* Is this a cast of an integer to a wider integer type or to numeric? */
static bool
is_widening(const FuncExpr *function)
{
	switch (function->funcid)
	{
		case F_INT4_INT2:
		case F_INT8_INT2:
		case F_INT8_INT4:
		case F_NUMERIC_INT2:
		case F_NUMERIC_INT4:
		case F_NUMERIC_INT8:
			return true;
		default:
			return false;
	}
}

/* Return an upper bound on a numeric expression's digits before the point, or -1 if unknown */
static int
count_digits(Node *node, int depth)
{
	if (exprType(node) != NUMERICOID || depth > DEPTH_MAX)
		return -1;
	switch (nodeTag(node))
	{
		case T_Const:
			if (((Const *) node)->constisnull)
				return 0;
			return strlen(DatumGetCString(DirectFunctionCall1(numeric_out,
															  ((Const *) node)->constvalue)));
		case T_Param:			/* a feature; once compiled it is a Var, whose digits are
								 * unbounded */
			return FEATURE_DIGITS;
		case T_Var:
			/* the scale may be below zero */
			return ((Var *) node)->vartypmod < (int32) VARHDRSZ ? -1 : 2 * NUMERIC_MAX_PRECISION;
		case T_FuncExpr:
			return is_widening((FuncExpr *) node) ? 20 : -1;
		case T_OpExpr:
			return count_digits_of_result((OpExpr *) node, depth);
		default:
			return -1;
	}
}

static int
count_digits_of_result(const OpExpr *op, int depth)
{
	int			left = count_digits(linitial(op->args), depth + 1);
	int			right = count_digits(llast(op->args), depth + 1);

	if (left < 0 || right < 0 || left > DIGITS_MAX || right > DIGITS_MAX)
		return -1;
	switch (get_opcode(op->opno))
	{
		case F_NUMERIC_ADD:
		case F_NUMERIC_SUB:
			return Max(left, right) + 1;
		case F_NUMERIC_MUL:
			return left + right;
		case F_NUMERIC_DIV:
			return is_safe_divisor(lsecond(op->args)) ? left + DIVISOR_DIGITS : -1;
		default:
			return -1;
	}
}

/* Is this a safe constant divisor?  0 is not, nor is -1, which overflows the smallest integer. */
static bool
is_safe_divisor(Node *node)
{
	const Const *divisor = (Const *) node;
	int64		value;

	if (!IsA(node, Const) || divisor->constisnull)
		return false;
	switch (divisor->consttype)
	{
		case INT4OID:
			value = DatumGetInt32(divisor->constvalue);
			return value != 0 && value != -1;
		case INT8OID:
			value = DatumGetInt64(divisor->constvalue);
			return value != 0 && value != -1;
		case NUMERICOID:
			return DatumGetBool(DirectFunctionCall2(numeric_ne, divisor->constvalue,
													NumericGetDatum(int64_to_numeric(0))));
		default:
			return false;
	}
}

/*
 * Can the function's result depend on settings?  Built-in immutable functions do not, except for
 * output functions and two that are only declared immutable: age() counts months in the session's
 * time zone, and quote_ident() obeys quote_all_identifiers.  Nor do our two geographic functions.
 */
static bool
depends_on_settings(Oid function, void *context)
{
	/* the functions on parties use fixed settings themselves, for the types that need it */
	static const char *const independent[] = {
		"ra_distance_km", "ra_speed_kmh", "ra_is_blocked", "ra_is_trusted", "ra_overridden_maximum",
		"ra_period_start", "ra_major_units"
	};
	HeapTuple	tuple = SearchSysCache1(PROCOID, ObjectIdGetDatum(function));
	Form_pg_proc proc = (Form_pg_proc) GETSTRUCT(tuple);
	bool		depends = function >= FirstNormalObjectId ||
		proc->prolang != INTERNALlanguageId || proc->provolatile != PROVOLATILE_IMMUTABLE ||
		proc->prorettype == CSTRINGOID || function == F_AGE_TIMESTAMPTZ_TIMESTAMPTZ ||
		function == F_QUOTE_IDENT;

	if (proc->prolang == ClanguageId)
	{
		bool		isnull;
		char	   *symbol = TextDatumGetCString(SysCacheGetAttr(PROCOID, tuple,
																 Anum_pg_proc_prosrc,
																 &isnull));

		depends = true;
		for (size_t i = 0; i < lengthof(independent); i++)
			depends &= strcmp(symbol, independent[i]) != 0;
	}
	ReleaseSysCache(tuple);
	return depends;
}
