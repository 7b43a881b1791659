/*
 * nearest.c
 *	  Finds the nearest value that would have changed the result of a comparison.
 *
 * One side of a comparison is the tested value, the other the threshold.  The tested value is the
 * left side unless that is constant.  Either side may be any expression, as in amount > 5 *
 * card_avg_30d.
 *
 * Integers, dates and numeric(p,s) columns are discrete, so the answer is a specific value: 1.99
 * for amount < 2.  For other types the answer is the threshold, if that value itself changes the
 * result, or else a bound such as "< 2".
 */
#include "postgres.h"

#include "access/stratnum.h"
#include "catalog/namespace.h"
#include "catalog/pg_type.h"
#include "nodes/nodeFuncs.h"
#include "utils/builtins.h"
#include "utils/date.h"
#include "utils/fmgrprotos.h"
#include "utils/lsyscache.h"
#include "utils/numeric.h"
#include "utils/typcache.h"

#include "rules/api/nearest.h"
#include "rules/load/rules/condition.h"

/* Pseudo strategy number for <>, which is in no btree operator family */
#define NOT_EQUAL 6

static Node *strip_name(Node *argument);
static int	relation_of(const OpExpr *op);
static int	commuted(int relation);
static int	negated(int relation);
static Node *without_widening(Node *expr);
static int	decimals_of(Node *expr);
static char *evaluate(RaRuleSet *rs, const RaNames *names, Node *expr);
static char *next_value(int relation, const char *threshold, int decimals);
static char *next_date(int relation, const char *threshold);


void
ra_nearest(RaRuleSet *rs, const RaNames *names, Node *expr, bool holds, RaNearest *result)
{
	static const char *const symbols[] = {NULL, "<", "<=", "=", ">=", ">", "<>"};
	int			relation = IsA(expr, OpExpr) ? relation_of((OpExpr *) expr) : 0;
	Node	   *value;
	Node	   *threshold;
	int			decimals;

	memset(result, 0, sizeof(RaNearest));
	if (IsA(expr, FuncExpr) &&
		strcmp(get_func_name(((FuncExpr *) expr)->funcid), "over_limit") == 0 &&
		get_func_namespace(((FuncExpr *) expr)->funcid) == get_namespace_oid("risk_alert", false))
	{
		/* a limit compares its first two arguments, "used" and "maximum" */
		result->actual = evaluate(rs, names, strip_name(linitial(((FuncExpr *) expr)->args)));
		result->threshold = evaluate(rs, names, strip_name(lsecond(((FuncExpr *) expr)->args)));
	}
	if (relation == 0)
		return;
	value = linitial(((OpExpr *) expr)->args);
	threshold = lsecond(((OpExpr *) expr)->args);
	if (ra_expr_columns(value, NULL) == NULL && ra_expr_first_feature(value) < 0)
	{
		Node	   *left = value;

		value = threshold;
		threshold = left;
		relation = commuted(relation);
	}
	value = without_widening(value);
	result->actual = evaluate(rs, names, value);
	result->threshold = evaluate(rs, names, threshold);
	if (result->actual == NULL || result->threshold == NULL)
		return;

	/* get the relation that a value must satisfy to change the result */
	if (holds)
		relation = negated(relation);
	decimals = decimals_of(value);
	if (strpbrk(result->threshold, "NnIi") != NULL)
		decimals = -1;			/* NaN and infinities have no neighbours */
	if (decimals >= 0 && relation != NOT_EQUAL)
		result->nearest = next_value(relation, result->threshold, decimals);
	else if (exprType(value) == DATEOID && exprType(threshold) == DATEOID &&
			 relation != NOT_EQUAL && strpbrk(result->threshold, "iB") == NULL)
		result->nearest = next_date(relation, result->threshold);
	else if (relation == BTLessStrategyNumber || relation == BTGreaterStrategyNumber ||
			 relation == NOT_EQUAL)
		result->nearest = psprintf("%s %s", symbols[relation], result->threshold);
	else
		result->nearest = result->threshold;
}

static Node *
strip_name(Node *argument)
{
	return IsA(argument, NamedArgExpr) ? (Node *) ((NamedArgExpr *) argument)->arg : argument;
}

/* Return the btree strategy or NOT_EQUAL; 0 if this is no comparison of numbers or times */
static int
relation_of(const OpExpr *op)
{
	Oid			type;
	Oid			family;
	char		category;
	bool		preferred;
	int			relation;

	if (list_length(op->args) != 2)
		return 0;
	type = getBaseType(exprType(linitial(op->args)));
	get_type_category_preferred(type, &category, &preferred);
	if (category != TYPCATEGORY_NUMERIC && category != TYPCATEGORY_DATETIME &&
		category != TYPCATEGORY_TIMESPAN)
		return 0;
	family = lookup_type_cache(type, TYPECACHE_BTREE_OPFAMILY)->btree_opf;
	if (!OidIsValid(family))
		return 0;
	relation = get_op_opfamily_strategy(op->opno, family);
	if (relation == 0 &&
		get_op_opfamily_strategy(get_negator(op->opno), family) == BTEqualStrategyNumber)
		relation = NOT_EQUAL;
	return relation;
}

/* Return the relation with its operands swapped */
static int
commuted(int relation)
{
	return relation == NOT_EQUAL ? NOT_EQUAL : BTGreaterStrategyNumber + 1 - relation;
}

static int
negated(int relation)
{
	switch (relation)
	{
		case BTLessStrategyNumber:
			return BTGreaterEqualStrategyNumber;
		case BTLessEqualStrategyNumber:
			return BTGreaterStrategyNumber;
		case BTEqualStrategyNumber:
			return NOT_EQUAL;
		case BTGreaterEqualStrategyNumber:
			return BTLessStrategyNumber;
		case BTGreaterStrategyNumber:
			return BTLessEqualStrategyNumber;
		default:
			return BTEqualStrategyNumber;
	}
}

static bool
is_integer(Oid type)
{
	return type == INT2OID || type == INT4OID || type == INT8OID;
}

/* Strip the casts that widen an integer to the type of the other operand */
static Node *
without_widening(Node *expr)
{
	for (;;)
	{
		Node	   *arg = NULL;

		if (IsA(expr, RelabelType))
			arg = (Node *) ((RelabelType *) expr)->arg;
		else if (IsA(expr, FuncExpr) && list_length(((FuncExpr *) expr)->args) == 1 &&
				 ((FuncExpr *) expr)->funcformat != COERCE_EXPLICIT_CALL)
			arg = linitial(((FuncExpr *) expr)->args);
		if (arg == NULL || !is_integer(getBaseType(exprType(arg))) ||
			(is_integer(exprType(expr)) &&
			 get_typlen(exprType(expr)) < get_typlen(getBaseType(exprType(arg)))))
			return expr;
		expr = arg;
	}
}

/* Return the maximum scale of the expression's values; -1 if unlimited or not a number */
static int
decimals_of(Node *expr)
{
	int32		typmod = exprTypmod(expr);
	Oid			type = getBaseTypeAndTypmod(exprType(expr), &typmod);

	if (is_integer(type))
		return 0;
	if (type != NUMERICOID || typmod < (int32) VARHDRSZ)
		return -1;
	/* as numeric_typmod_scale(), which is not exported; the scale may be negative */
	return Max((((typmod - VARHDRSZ) & 0x7ff) ^ 1024) - 1024, 0);
}

/* Evaluate the expression and return its value as text, or NULL if it is null */
static char *
evaluate(RaRuleSet *rs, const RaNames *names, Node *expr)
{
	bool		isnull;
	Datum		value = ra_condition_value(rs, ra_condition_compile(rs, names, expr), &isnull);
	Oid			output;
	bool		varlena;

	if (isnull)
		return NULL;
	getTypeOutputInfo(exprType(expr), &output, &varlena);
	return OidOutputFunctionCall(output, value);
}

static Numeric
numeric_of(const char *text)
{
	return DatumGetNumeric(DirectFunctionCall3(numeric_in, CStringGetDatum(text),
											   ObjectIdGetDatum(InvalidOid), Int32GetDatum(-1)));
}

/*
 * Return the number with this many decimals that is nearest to the threshold and satisfies the
 * relation, or NULL if there is none.
 */
static char *
next_value(int relation, const char *threshold, int decimals)
{
	Datum		limit = NumericGetDatum(numeric_of(threshold));
	Datum		value = DirectFunctionCall2(numeric_trunc, limit, Int32GetDatum(decimals));
	Datum		step = NumericGetDatum(numeric_of(psprintf("1e-%d", decimals)));
	int			compared = DatumGetInt32(DirectFunctionCall2(numeric_cmp, value, limit));

	/* value is the limit truncated toward zero */
	if (relation == BTEqualStrategyNumber && compared != 0)
		return NULL;
	if ((relation == BTLessStrategyNumber && compared >= 0) ||
		(relation == BTLessEqualStrategyNumber && compared > 0))
		value = DirectFunctionCall2(numeric_sub, value, step);
	else if ((relation == BTGreaterStrategyNumber && compared <= 0) ||
			 (relation == BTGreaterEqualStrategyNumber && compared < 0))
		value = DirectFunctionCall2(numeric_add, value, step);
	return DatumGetCString(DirectFunctionCall1(numeric_out, value));
}

static char *
next_date(int relation, const char *threshold)
{
	DateADT		day = DatumGetDateADT(DirectFunctionCall1(date_in, CStringGetDatum(threshold)));

	if (relation == BTLessStrategyNumber)
		day--;
	else if (relation == BTGreaterStrategyNumber)
		day++;
	return DatumGetCString(DirectFunctionCall1(date_out, DateADTGetDatum(day)));
}
