/*
 * sieve.c
 *	  The sieve, a fast pre-check that finds the conditions that cannot be true for a row.
 *
 * Most rules do not fire for most rows, but the executor needs Datums and numeric arithmetic to
 * find that out.  The sieve evaluates comparisons and arithmetic in doubles instead, with a bound
 * on the error of each value.  It yields the set of outcomes that the executor might have, in the
 * executor's order of evaluation and including errors.  A comparison that is too close to call, and
 * any expression that is not known here, may have every outcome.  So the sieve changes no result.
 */
#include "postgres.h"

#include <float.h>
#include <math.h>

#include "access/transam.h"
#include "catalog/pg_type.h"
#include "miscadmin.h"
#include "nodes/nodeFuncs.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"

#include "backtest/replay/sieve.h"
#include "base/compat.h"
#include "base/guc.h"
#include "core/decimal.h"
#include "features/reference/reference.h"

#define ANY_VALUE (RA_MAY_BE_TRUE | RA_MAY_BE_FALSE | RA_MAY_BE_NULL)
#define ANYTHING (ANY_VALUE | RA_MAY_FAIL)

/* Doubles represent every integer up to this one exactly */
#define MOST_EXACT 9007199254740991.0

/* Arithmetic within these magnitudes neither overflows nor underflows */
#define HUGE_NUMBER 1e150
#define TINY_NUMBER 1e-150

/* A bound on the relative error of one operation; numeric rounds a quotient to about 16 digits */
#define ROUNDING 1e-12

typedef enum Kind
{
	/* numbers */
	CONSTANT, VARIABLE, PLUS, MINUS, TIMES, DIVIDED, ABSOLUTE,

	/* conditions */
	OPAQUE, FLAG, COMPARISON, TESTS_NULL, CONJUNCTION, MAPPED
} Kind;

/* The bits of RaSieveNode.accepts */
enum
{
	LESS = 0x1, EQUAL = 0x2, GREATER = 0x4
};

typedef struct Number
{
	double		value;			/* the number; NaN if it is unknown or its evaluation may fail */
	double		error;
	bool		isnull;
} Number;

struct RaSieveNode
{
	Kind		kind;
	const RaSieve *sieve;
	RaSieveNode *left;
	RaSieveNode *right;
	Oid			type;			/* data type, if the node is a number */
	const Var  *var;			/* the Var that a VARIABLE, FLAG or TESTS_NULL node reads */
	uint64		serial;			/* VARIABLE: the row for which "number" is valid */
	Number		number;			/* VARIABLE: the cached value; CONSTANT: the value */
	int			accepts;		/* COMPARISON: bitmask of the orders (less, equal, greater) that make it true */
	int			outcomes[3];	/* MAPPED: outcomes for a true, false and NULL operand; OPAQUE uses only [0] */
};

struct RaSieve
{
	const RaFeatureSet *fs;
	const RaDeferred *deferred;
	List	   *variables;		/* the VARIABLE nodes, which all conditions share */
};

static RaSieveNode *translate_condition(RaSieve *sieve, Node *expr);
static RaSieveNode *translate_junction(RaSieve *sieve, const BoolExpr *expr);
static RaSieveNode *translate_comparison(RaSieve *sieve, const OpExpr *op);
static RaSieveNode *translate_number(RaSieve *sieve, Node *expr);
static RaSieveNode *translate_variable(RaSieve *sieve, const Var *var);
static RaSieveNode *translate_operator(RaSieve *sieve, const OpExpr *op, const char *const *names,
									   int n, int *found);
static Number read_variable(const RaSieveNode *node);
static Number convert_datum(Oid type, Datum value);
static Number calculate(RaSieveNode *node);
static int	compare(RaSieveNode *node);


RaSieve *
ra_sieve(const RaFeatureSet *fs, const RaDeferred *deferred)
{
	RaSieve    *sieve = palloc(sizeof(RaSieve));

	*sieve = (RaSieve) {fs, deferred};
	return sieve;
}

/* Return a copy of a node in the current memory context */
static inline RaSieveNode *
new_node(RaSieveNode node)
{
	return memcpy(palloc(sizeof(node)), &node, sizeof(node));
}

/* Wrap a condition in a node that maps its true, false and NULL results to the given outcomes */
static inline RaSieveNode *
map(RaSieveNode *condition, int if_true, int if_false, int if_null)
{
	return new_node((RaSieveNode) {MAPPED, .left = condition,
								   .outcomes = {if_true, if_false, if_null}});
}

static inline RaSieveNode *
negate(RaSieveNode *condition)
{
	return map(condition, RA_MAY_BE_FALSE, RA_MAY_BE_TRUE, RA_MAY_BE_NULL);
}

/* Is it a column or a feature?  Model outputs are excluded, since reading one can fail. */
static inline bool
is_variable(const RaSieve *sieve, const Node *expr)
{
	const Var  *var = (const Var *) expr;

	return IsA(expr, Var) && var->varattno > 0 &&
		(var->varno != OUTER_VAR || var->varattno <= sieve->fs->nfeatures);
}

static inline bool
is_number(Oid type)
{
	return type == INT2OID || type == INT4OID || type == INT8OID || type == NUMERICOID ||
		type == FLOAT8OID;
}

RaSieveNode *
ra_sieve_add(RaSieve *sieve, Expr *condition)
{
	if (condition == NULL || ra_debug_backtest_by_row)
		return new_node((RaSieveNode) {OPAQUE, .outcomes = {ANYTHING}});
	return translate_condition(sieve, (Node *) condition);
}

static RaSieveNode *
translate_condition(RaSieve *sieve, Node *expr)
{
	RaSieveNode *node = NULL;
	RaNature	nature = {0};

	check_stack_depth();
	if (is_variable(sieve, expr))
		node = new_node((RaSieveNode) {FLAG, sieve, .var = (Var *) expr});
	else if (IsA(expr, BoolExpr))
		node = translate_junction(sieve, (BoolExpr *) expr);
	else if (IsA(expr, OpExpr))
		node = translate_comparison(sieve, (OpExpr *) expr);
	else if (IsA(expr, BooleanTest))
	{
		BoolTestType test = ((BooleanTest *) expr)->booltesttype;
		bool		is = test == IS_TRUE || test == IS_FALSE || test == IS_UNKNOWN;
		int			yes = is ? RA_MAY_BE_TRUE : RA_MAY_BE_FALSE;
		int			no = is ? RA_MAY_BE_FALSE : RA_MAY_BE_TRUE;

		node = map(translate_condition(sieve, (Node *) ((BooleanTest *) expr)->arg),
				   test == IS_TRUE || test == IS_NOT_TRUE ? yes : no,
				   test == IS_FALSE || test == IS_NOT_FALSE ? yes : no,
				   test == IS_UNKNOWN || test == IS_NOT_UNKNOWN ? yes : no);
	}
	else if (IsA(expr, NullTest) && !((NullTest *) expr)->argisrow &&
			 is_variable(sieve, (Node *) ((NullTest *) expr)->arg))
	{
		node = new_node((RaSieveNode) {TESTS_NULL, sieve, .var = (Var *) ((NullTest *) expr)->arg});
		node = ((NullTest *) expr)->nulltesttype == IS_NULL ? node : negate(node);
	}
	if (node != NULL)
		return node;

	/* an unsupported expression can have any value, and a reference lookup in it can also fail */
	ra_expr_nature(expr, &nature);
	return new_node((RaSieveNode) {OPAQUE, .outcomes = {
		nature.may_fail || ra_reference_params(expr, NIL) != NIL ? ANYTHING : ANY_VALUE}});
}

/* Translate AND, OR or NOT.  "a OR b" is evaluated like "NOT (NOT a AND NOT b)". */
static RaSieveNode *
translate_junction(RaSieve *sieve, const BoolExpr *expr)
{
	RaSieveNode *rest = NULL;

	for (int i = list_length(expr->args) - 1; i >= 0; i--)
	{
		RaSieveNode *arg = translate_condition(sieve, list_nth(expr->args, i));

		rest = new_node((RaSieveNode) {CONJUNCTION, .right = rest,
									   .left = expr->boolop == OR_EXPR ? negate(arg) : arg});
	}
	return expr->boolop == AND_EXPR ? rest : negate(rest);
}

/* Translate a comparison of two numbers.  Returns NULL for any other operator. */
static RaSieveNode *
translate_comparison(RaSieve *sieve, const OpExpr *op)
{
	/* ordered so that an operator's index plus 1 is its value of RaSieveNode.accepts */
	static const char *const names[] = {"<", "=", "<=", ">", "<>", ">="};
	int			found;
	RaSieveNode *node = translate_operator(sieve, op, names, lengthof(names), &found);

	if (node == NULL)
		return NULL;
	node->kind = COMPARISON;
	node->accepts = found + 1;
	return node;
}

/* Translate a numeric expression.  Returns NULL if the sieve does not support it. */
static RaSieveNode *
translate_number(RaSieve *sieve, Node *expr)
{
	static const char *const names[] = {"+", "-", "*", "/"};
	Oid			type = exprType(expr);
	RaSieveNode *node;
	int			found;

	check_stack_depth();
	if (!is_number(type))
		return NULL;
	if (is_variable(sieve, expr))
		return translate_variable(sieve, (Var *) expr);
	if (IsA(expr, Const))
		return new_node((RaSieveNode) {CONSTANT, .number = ((Const *) expr)->constisnull ?
									   (Number) {.isnull = true} :
									   convert_datum(type, ((Const *) expr)->constvalue)});
	if (IsA(expr, OpExpr))
	{
		node = translate_operator(sieve, (OpExpr *) expr, names, lengthof(names), &found);
		if (node == NULL || (PLUS + found == DIVIDED && type != NUMERICOID && type != FLOAT8OID))
			return NULL;
		node->kind = (Kind) (PLUS + found);
		return node;
	}
	switch (IsA(expr, FuncExpr) ? ((FuncExpr *) expr)->funcid : InvalidOid)
	{
		case F_INT4_INT2:
		case F_INT8_INT2:
		case F_INT8_INT4:
		case F_NUMERIC_INT2:
		case F_NUMERIC_INT4:
		case F_NUMERIC_INT8:
		case F_FLOAT8_INT2:
		case F_FLOAT8_INT4:
		case F_FLOAT8_INT8:
		case F_FLOAT8_NUMERIC:
			return translate_number(sieve, linitial(((FuncExpr *) expr)->args));
		case F_ABS_NUMERIC:
		case F_ABS_FLOAT8:
			node = translate_number(sieve, linitial(((FuncExpr *) expr)->args));
			return node == NULL ? NULL :
				new_node((RaSieveNode) {ABSOLUTE, .left = node, .type = type});
		default:
			return NULL;
	}
}

/* Return the node of a numeric column or feature */
static RaSieveNode *
translate_variable(RaSieve *sieve, const Var *var)
{
	ListCell   *lc;

	foreach(lc, sieve->variables)
	{
		const Var  *other = ((RaSieveNode *) lfirst(lc))->var;

		if (other->varno == var->varno && other->varattno == var->varattno)
			return lfirst(lc);
	}
	sieve->variables = lappend(sieve->variables,
							   new_node((RaSieveNode) {VARIABLE, sieve, .var = var,
													   .serial = PG_UINT64_MAX}));
	return llast(sieve->variables);
}

/*
 * If "op" is a built-in operator on two numbers, and its name is among the n "names", return a node with its operands,
 * and set *found to the index of the name.  Otherwise return NULL.
 */
static RaSieveNode *
translate_operator(RaSieve *sieve, const OpExpr *op, const char *const *names, int n, int *found)
{
	RaSieveNode node = {.type = op->opresulttype};

	if (op->opno >= FirstGenbkiObjectId || list_length(op->args) != 2)
		return NULL;
	for (*found = 0; *found < n && strcmp(names[*found], get_opname(op->opno)) != 0;)
		(*found)++;
	if (*found == n || (node.left = translate_number(sieve, linitial(op->args))) == NULL ||
		(node.right = translate_number(sieve, lsecond(op->args))) == NULL)
		return NULL;
	return new_node(node);
}


/*
 * Evaluation
 */

/* Return the slot of a column or feature */
static inline const TupleTableSlot *
slot_of(const RaSieveNode *node)
{
	return node->var->varno == OUTER_VAR ? node->sieve->fs->values : node->sieve->fs->row;
}

/* Is the node a feature that is still in its cell (see cells.h)?  Such a feature is never NULL. */
static inline bool
is_deferred(const RaSieveNode *node)
{
	return node->var->varno == OUTER_VAR && node->sieve->deferred != NULL &&
		node->sieve->deferred->cells[node->var->varattno - 1] != NULL;
}

/* Evaluate a numeric node.  A variable is read only once for each row. */
static inline Number
evaluate(RaSieveNode *node)
{
	if (node->kind == VARIABLE && node->serial != node->sieve->fs->row_serial)
	{
		node->number = read_variable(node);
		node->serial = node->sieve->fs->row_serial;
	}
	return node->kind <= VARIABLE ? node->number : calculate(node);
}

static Number
read_variable(const RaSieveNode *node)
{
	int			index = node->var->varattno - 1;
	Number		number = {0};

	if (is_deferred(node))
		number.value = ra_deferred_estimate(node->sieve->deferred, index, &number.error);
	else if (slot_of(node)->tts_isnull[index])
		number.isnull = true;
	else
		number = convert_datum(node->var->vartype, slot_of(node)->tts_values[index]);
	return number;
}

static Number
convert_datum(Oid type, Datum value)
{
	const struct varlena *numeric = (const struct varlena *) DatumGetPointer(value);
	double		result = NAN;

	if (type == INT2OID || type == INT4OID)
		return (Number) {type == INT2OID ? DatumGetInt16(value) : DatumGetInt32(value)};
	if (type == FLOAT8OID)
		return (Number) {isfinite(DatumGetFloat8(value)) ? DatumGetFloat8(value) : NAN};
	if (type == INT8OID)
	{
		result = (double) DatumGetInt64(value);
		if (fabs(result) <= MOST_EXACT)
			return (Number) {result};
	}
	else if (VARATT_IS_EXTERNAL(numeric) || VARATT_IS_COMPRESSED(numeric) ||
			 !ra_decimal_to_double(VARDATA_ANY(numeric), VARSIZE_ANY_EXHDR(numeric), &result))
		result = NAN;
	return (Number) {result, fabs(result) * DBL_EPSILON};
}

/*
 * Evaluate an arithmetic node with its error bound.  The value is NaN if the executor might fail.
 */
static Number
calculate(RaSieveNode *node)
{
	Number		a = evaluate(node->left);
	Number		b = node->kind == ABSOLUTE ? a : evaluate(node->right);
	Number		result = {NAN};
	double		most = node->type == INT2OID ? PG_INT16_MAX : node->type == INT4OID ? PG_INT32_MAX :
		node->type == INT8OID ? MOST_EXACT : HUGE_NUMBER;

	if (isnan(a.value) || isnan(b.value))
		return result;
	if (a.isnull || b.isnull)
		return (Number) {.isnull = true};
	if (node->kind == ABSOLUTE)
		return (Number) {fabs(a.value), a.error};
	if (node->kind == PLUS || node->kind == MINUS)
		result = (Number) {node->kind == PLUS ? a.value + b.value : a.value - b.value,
						   a.error + b.error};
	else if (node->kind == TIMES)
		result = (Number) {a.value * b.value,
						   fabs(a.value) * b.error + fabs(b.value) * a.error + a.error * b.error};
	else if (fabs(b.value) > 2 * b.error)
		result = (Number) {a.value / b.value,
						   (a.error + fabs(a.value / b.value) * b.error) /
						   (fabs(b.value) - b.error)};
	if (most == HUGE_NUMBER)
		result.error += fabs(result.value) * ROUNDING;
	if (!(fabs(result.value) + result.error <= most) ||
		(node->kind >= TIMES && fabs(result.value) < TINY_NUMBER && a.value != 0 && b.value != 0))
		result.value = NAN;
	return result;
}

/* Return the outcomes of a comparison */
static int
compare(RaSieveNode *node)
{
	Number		a = evaluate(node->left);
	Number		b = evaluate(node->right);
	double		error = a.error + b.error;
	int			order = a.value < b.value ? LESS : a.value > b.value ? GREATER : EQUAL;

	if (isnan(a.value) || isnan(b.value))
		return ANYTHING;
	if (a.isnull || b.isnull)
		return RA_MAY_BE_NULL;
	if (error > 0 && fabs(a.value - b.value) <= 2 * error)
		return RA_MAY_BE_TRUE | RA_MAY_BE_FALSE;
	return (node->accepts & order) != 0 ? RA_MAY_BE_TRUE : RA_MAY_BE_FALSE;
}

/* Return the outcomes of AND, which stops at the first operand that is false */
static inline int
test_conjunction(RaSieveNode *node)
{
	int			so_far = RA_MAY_BE_TRUE;

	for (; node != NULL && (so_far & (RA_MAY_BE_TRUE | RA_MAY_BE_NULL)) != 0; node = node->right)
	{
		int			next = node->left->kind == COMPARISON ? compare(node->left) :
			ra_sieve_test(node->left);
		bool		may_be_null = (next & RA_MAY_BE_NULL) != 0 ||
			((so_far & RA_MAY_BE_NULL) != 0 && (next & RA_MAY_BE_TRUE) != 0);

		so_far = ((so_far | next) & (RA_MAY_BE_FALSE | RA_MAY_FAIL)) |
			(so_far & next & RA_MAY_BE_TRUE) | (may_be_null ? RA_MAY_BE_NULL : 0);
	}
	return so_far;
}

int
ra_sieve_test(RaSieveNode *node)
{
	int			outcomes;

	switch (node->kind)
	{
		case COMPARISON:
			return compare(node);
		case CONJUNCTION:
			return test_conjunction(node);
		case FLAG:
			return slot_of(node)->tts_isnull[node->var->varattno - 1] ? RA_MAY_BE_NULL :
				DatumGetBool(slot_of(node)->tts_values[node->var->varattno - 1]) ? RA_MAY_BE_TRUE :
				RA_MAY_BE_FALSE;
		case TESTS_NULL:
			return !is_deferred(node) && slot_of(node)->tts_isnull[node->var->varattno - 1] ?
				RA_MAY_BE_TRUE : RA_MAY_BE_FALSE;
		case MAPPED:
			outcomes = ra_sieve_test(node->left);
			return (outcomes & RA_MAY_FAIL) |
				((outcomes & RA_MAY_BE_TRUE) != 0 ? node->outcomes[0] : 0) |
				((outcomes & RA_MAY_BE_FALSE) != 0 ? node->outcomes[1] : 0) |
				((outcomes & RA_MAY_BE_NULL) != 0 ? node->outcomes[2] : 0);
		default:
			return node->outcomes[0];
	}
}

uint64
ra_sieve_candidates(const List *conditions)
{
	uint64		candidates = 0;
	ListCell   *lc;

	foreach(lc, conditions)
	{
		if (ra_may_fire(ra_sieve_test(lfirst(lc))))
			candidates |= UINT64CONST(1) << foreach_current_index(lc);
	}
	return candidates;
}
