/*
 * hops.c
 *	  Checks the definition of a feature with hops(); see features/compute/hops.c.
 *
 * A feature stores one expression, so hops(payee, event.payer, 4) is stored as the function hops_4
 * of ROW(payee, event.payer).  Renames and dependencies then need no special case.
 */
#include "postgres.h"

#include "nodes/nodeFuncs.h"

#include "rules/check/hops.h"

#define EXAMPLE "Write entity => 'payer', lookup => 'payee', " \
	"aggregate => 'hops(payee, event.payer, 4)', with the names of your columns."
#define GENERATED_COLUMN \
	"If an account is an expression or has several columns, store it in a generated column."

static int	read_number(ParseState *pstate, Node *argument, const char *what, int most);


RaHopsLimits
ra_hops_take_limits(ParseState *pstate, FuncCall *call)
{
	RaHopsLimits limits = {.budget = RA_DEFAULT_HOPS_BUDGET};
	RowExpr    *columns = makeNode(RowExpr);
	int			nargs = list_length(call->args);

	if (nargs < 3 || nargs > 4)
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_FUNCTION),
				 errmsg("hops takes two columns, a number of hops and optionally a budget"),
				 errhint(EXAMPLE),
				 parser_errposition(pstate, call->location)));
	if (!IsA(linitial(call->args), ColumnRef) || !IsA(lsecond(call->args), ColumnRef))
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("the first two arguments of hops must be columns, not expressions"),
				 errhint(GENERATED_COLUMN),
				 parser_errposition(pstate, call->location)));
	limits.hops = read_number(pstate, lthird(call->args), "number of hops", RA_MAX_HOPS);
	if (nargs == 4)
		limits.budget = read_number(pstate, lfourth(call->args), "budget of hops",
									RA_MAX_HOPS_BUDGET);
	columns->args = list_truncate(call->args, 2);
	columns->row_format = COERCE_EXPLICIT_CALL;
	columns->location = call->location;
	call->args = list_make1(columns);
	return limits;
}

static int
read_number(ParseState *pstate, Node *argument, const char *what, int most)
{
	const A_Const *number = (const A_Const *) argument;

	if (!IsA(argument, A_Const) || number->isnull || !IsA(&number->val, Integer) ||
		number->val.ival.ival < 1 || number->val.ival.ival > most)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("the %s must be a whole number from 1 to %d", what, most),
				 parser_errposition(pstate, exprLocation(argument))));
	return number->val.ival.ival;
}

void
ra_hops_check_columns(const RaNames *names, List *entity, List *lookup, Node *value,
					  AttrNumber *next, AttrNumber *target)
{
	List	   *args = value != NULL && IsA(value, RowExpr) ? ((RowExpr *) value)->args : NIL;
	AttrNumber	from;

	if (list_length(entity) != 1 || !IsA(linitial(entity), Var) || !IsA(linitial(lookup), Var))
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("the entity and the lookup of hops must be one column each"),
				 errhint(GENERATED_COLUMN)));
	if (list_length(args) != 2 || !IsA(linitial(args), Var) || !ra_is_event_param(lsecond(args)))
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("hops must begin with a column of the table and a column of the event"),
				 errhint(EXAMPLE)));
	from = linitial_node(Var, entity)->varattno;
	*next = linitial_node(Var, args)->varattno;
	*target = (AttrNumber) (lsecond_node(Param, args)->paramid - RA_EVENT_PARAMS);
	if (*next == from || *target == linitial_node(Var, lookup)->varattno)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 *next == from ? errmsg("the first argument of hops must differ from the entity") :
				 errmsg("hops needs a lookup that differs from its second argument"),
				 errdetail("A row leads from its entity to the first argument. A chain leads from "
						   "the event's lookup to the second argument. If lookup is omitted, it is "
						   "the entity."),
				 errhint(EXAMPLE)));
	ra_check_lookup(names->rel, 1, &from, next);
	ra_check_lookup(names->rel, 1, &from, target);
}
