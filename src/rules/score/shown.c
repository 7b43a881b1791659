/*
 * shown.c
 *	  Rounds computed fractions for display in a reason: 103.23, not 103.2290243902439024.
 *
 * Two decimals are normally shown, or two significant digits if the decimals begin with zeros.  But
 * a reason must not contradict its rule: an average of 10.001 exceeds 10, while "10.00" does not.
 * So the constants and values in the condition are compared with each other twice, exactly and as
 * they would be shown.  While the results differ, all computed fractions get one more decimal.
 *
 * Column values are shown as stored, and so are features that only select or add up such values.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "nodes/nodeFuncs.h"
#include "utils/builtins.h"
#include "utils/fmgrprotos.h"
#include "utils/lsyscache.h"
#include "utils/numeric.h"

#include "base/compat.h"
#include "rules/score/shown.h"

#define DECIMALS 2
#define MAX_MORE_DECIMALS 20

/* A constant in the condition, or a value that the condition or the reason uses */
typedef struct Operand
{
	int			column;			/* as in RaReasonPart; 0 for a constant */
	Oid			type;
	bool		computed;		/* true for a feature whose value may have many decimals */
	Numeric		constant;
} Operand;

typedef struct RaShown
{
	int			n;
	Operand		operands[FLEXIBLE_ARRAY_MEMBER];
} RaShown;

/* An operand's value for the current event */
typedef struct Value
{
	Numeric		exact;			/* NULL if the value is null or not finite */
	Numeric		shown;
	int			decimals;		/* minimum to show; -1 if it is shown unrounded */
} Value;

typedef struct Search
{
	const RaRuleSet *rs;
	const RaNames *names;
	List	   *operands;
} Search;

static bool find_operands(Node *node, Search *search);
static void add_operand(Search *search, int column, Oid type, Datum constant);
static bool is_number(Oid type);
static Numeric as_numeric(Datum value, Oid type);
static Value read_value(const RaRuleSet *rs, const Operand *operand);
static int	least_decimals(Numeric number);
static bool compare_alike(const Value *values, int n);
static int	compare(Numeric a, Numeric b);


struct RaShown *
ra_shown_prepare(const RaRuleSet *rs, const RaNames *names, Node *condition, const RaRule *rule)
{
	Search		search = {rs, names, NIL};
	TupleDesc	values = rs->fs.values->tts_tupleDescriptor;
	bool		any = false;
	RaShown    *shown;
	ListCell   *lc;

	for (int p = 0; p < rule->nreason; p++)
	{
		int			column = rule->reason[p].column;

		if (column < 0)
			add_operand(&search, column, TupleDescAttr(values, -column - 1)->atttypid, 0);
	}
	foreach(lc, search.operands)
		any |= ((Operand *) lfirst(lc))->computed;
	if (!any)
		return NULL;

	/* compare with 0 too, so that a nonzero value is never shown as 0 */
	add_operand(&search, 0, INT4OID, Int32GetDatum(0));
	(void) find_operands(condition, &search);
	shown = MemoryContextAllocZero(rs->fs.cxt, offsetof(RaShown, operands) +
								   list_length(search.operands) * sizeof(Operand));
	foreach(lc, search.operands)
	{
		Operand    *operand = &shown->operands[shown->n++];

		*operand = *(Operand *) lfirst(lc);
		if (operand->column == 0)
		{
			Size		size = VARSIZE(operand->constant);

			operand->constant = memcpy(MemoryContextAlloc(rs->fs.cxt, size), operand->constant,
									   size);
		}
	}
	return shown;
}

static bool
find_operands(Node *node, Search *search)
{
	if (node == NULL)
		return false;
	if (IsA(node, Const))
	{
		Const	   *constant = (Const *) node;

		if (!constant->constisnull)
			add_operand(search, 0, constant->consttype, constant->constvalue);
	}
	else if (IsA(node, Var))
		add_operand(search, ((Var *) node)->varattno, ((Var *) node)->vartype, 0);
	else if (IsA(node, Param) && !ra_is_reference_param(node))
		add_operand(search,
					-(search->names->features[((Param *) node)->paramid - 1].slot + 1),
					((Param *) node)->paramtype, 0);
	return expression_tree_walker(node, find_operands, (void *) search);
}

static void
add_operand(Search *search, int column, Oid type, Datum constant)
{
	Operand    *operand;
	ListCell   *lc;

	type = getBaseType(type);
	if (!is_number(type))
		return;
	foreach(lc, search->operands)
	{
		if (column != 0 && ((Operand *) lfirst(lc))->column == column)
			return;
	}
	operand = palloc0(sizeof(Operand));
	operand->column = column;
	operand->type = type;
	if (column == 0)
		operand->constant = as_numeric(constant, type);
	else if (-column > search->rs->fs.nfeatures)
		operand->computed = true;	/* a model's probability */
	else if (column < 0)
	{
		RaAggregateFunction function = search->rs->fs.features[-column - 1].written;

		operand->computed = function == RA_AGG_AVG || function == RA_AGG_STDDEV ||
			function == RA_AGG_VARIANCE || function == RA_AGG_PERCENTILE_CONT ||
			(function == RA_AGG_SUM && (type == FLOAT4OID || type == FLOAT8OID));
	}
	search->operands = lappend(search->operands, operand);
}

static bool
is_number(Oid type)
{
	return type == INT2OID || type == INT4OID || type == INT8OID || type == NUMERICOID ||
		type == FLOAT4OID || type == FLOAT8OID;
}

/* Convert a number to numeric.  A float is converted through its text. */
static Numeric
as_numeric(Datum value, Oid type)
{
	char	   *text;

	switch (type)
	{
		case INT2OID:
			return int64_to_numeric(DatumGetInt16(value));
		case INT4OID:
			return int64_to_numeric(DatumGetInt32(value));
		case INT8OID:
			return int64_to_numeric(DatumGetInt64(value));
		case NUMERICOID:
			return DatumGetNumeric(value);
		default:
			text = DatumGetCString(DirectFunctionCall1(type == FLOAT4OID ? float4out : float8out,
													   value));
			return DatumGetNumeric(DirectFunctionCall3(numeric_in, CStringGetDatum(text),
													   ObjectIdGetDatum(InvalidOid),
													   Int32GetDatum(-1)));
	}
}

char *
ra_shown_text(const RaRuleSet *rs, const RaRule *rule, int feature)
{
	const RaShown *shown = rule->shown;
	Value	   *values;
	int			wanted = -1;

	for (int i = 0; shown != NULL && i < shown->n; i++)
		if (shown->operands[i].computed && shown->operands[i].column == -(feature + 1))
			wanted = i;
	if (wanted < 0)
		return NULL;

	values = palloc(shown->n * sizeof(Value));
	for (int i = 0; i < shown->n; i++)
		values[i] = read_value(rs, &shown->operands[i]);
	for (int more = 0; values[wanted].decimals >= 0 && more <= MAX_MORE_DECIMALS; more++)
	{
		for (int i = 0; i < shown->n; i++)
		{
			if (values[i].decimals >= 0)
				values[i].shown = DatumGetNumeric(
					DirectFunctionCall2(numeric_round, NumericGetDatum(values[i].exact),
										Int32GetDatum(values[i].decimals + more)));
		}
		if (compare_alike(values, shown->n))
			return DatumGetCString(DirectFunctionCall1(numeric_out,
													   NumericGetDatum(values[wanted].shown)));
	}
	return NULL;
}

static Value
read_value(const RaRuleSet *rs, const Operand *operand)
{
	const TupleTableSlot *slot = operand->column > 0 ? rs->fs.row : rs->fs.values;
	int			i = operand->column > 0 ? operand->column - 1 : -operand->column - 1;
	Value		value = {operand->constant, operand->constant, -1};

	if (operand->column == 0 || slot->tts_isnull[i])
		return value;
	value.exact = as_numeric(slot->tts_values[i], operand->type);
	if (numeric_is_nan(value.exact) || numeric_is_inf(value.exact))
		value.exact = NULL;
	value.shown = value.exact;
	if (operand->computed && value.exact != NULL)
		value.decimals = least_decimals(value.exact);
	return value;
}

/* Return the minimum number of decimals to show, or -1 if the number needs no rounding */
static int
least_decimals(Numeric number)
{
	const char *text = DatumGetCString(DirectFunctionCall1(numeric_out, NumericGetDatum(number)));
	const char *point = strchr(text, '.');
	int			decimals = DECIMALS;

	if (point == NULL)
		return -1;
	if (strspn(text, "-0") == point - text && strspn(point + 1, "0") < strlen(point + 1))
		decimals += (int) strspn(point + 1, "0");
	return strlen(point + 1) > decimals ? decimals : -1;
}

/* Do the rounded values compare with each other as the exact values do? */
static bool
compare_alike(const Value *values, int n)
{
	for (int i = 0; i < n; i++)
	{
		if (values[i].decimals < 0)
			continue;
		for (int j = 0; j < n; j++)
			if (values[j].exact != NULL && compare(values[i].exact, values[j].exact) !=
				compare(values[i].shown, values[j].shown))
				return false;
	}
	return true;
}

static int
compare(Numeric a, Numeric b)
{
	return DatumGetInt32(DirectFunctionCall2(numeric_cmp, NumericGetDatum(a), NumericGetDatum(b)));
}
