/*
 * expr.c
 *	  Users' expressions: from text to checked trees.
 *
 * A rule's condition, and a feature's value and filter, are SQL expressions
 * over the columns of one table (and, in conditions, the features of its
 * stream).  PostgreSQL's own grammar and parse analysis read them; hooks say
 * what the names mean.  What comes out is an ordinary expression tree, in which
 * a column is a Var of varno 1 and a feature an external Param.
 *
 * When a user writes an expression, names and literals are understood as the
 * user's session understands them.  Then the tree is printed (print.c) under
 * fixed settings, with a search_path that holds nothing but pg_catalog, so that
 * every other name comes out qualified.  This canonical text is what is stored,
 * and what every process parses again, under the same settings.  So no later
 * change of a search_path changes what a rule means, and the text survives dump
 * and restore.
 *
 * A new text is checked against the rights of its author; stored.c has the rules for a stored one.
 * The volatility of functions is checked by every parse, since it can change.
 * Nothing of the user's runs while we parse, but type input functions of
 * literals; constant folding is the business of the planner (ruleset.c), after
 * the checks.  For a superuser, it is checked before whose code these run (literal.c).
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "catalog/heap.h"
#include "catalog/namespace.h"
#include "catalog/objectaddress.h"
#include "catalog/pg_operator.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_type.h"
#include "miscadmin.h"
#include "nodes/makefuncs.h"
#include "nodes/nodeFuncs.h"
#include "parser/parse_coerce.h"
#include "parser/parse_collate.h"
#include "parser/parse_expr.h"
#include "parser/parse_node.h"
#include "parser/parse_oper.h"
#include "parser/parse_relation.h"
#include "parser/parser.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/regproc.h"
#include "utils/syscache.h"
#include "utils/typcache.h"
#include "utils/varlena.h"

#include "base/compat.h"
#include "features/compute/last.h"
#include "features/eval/identity.h"
#include "rules/check/collations.h"
#include "rules/check/hops.h"
#include "rules/parse/expr.h"
#include "rules/parse/list_calls.h"
#include "rules/parse/literal.h"
#include "rules/parse/references.h"
#include "rules/trust/trust.h"

/* What the hooks and the checks know about the expression at hand */
typedef struct RaExprContext
{
	RaLiterals	literals;		/* first: see literal.h */
	const RaNames *names;
	RaExprKind	kind;
	Oid			owner;
	ParseState *pstate;
	int			location;		/* of the node being checked */
	bool		careful;		/* is it to run superusers' code only? */
} RaExprContext;

const char *const ra_expr_kinds[] = {
	[RA_EXPR_CONDITION] = "a condition",
	[RA_EXPR_INPUT] = "an input of a model",
	[RA_EXPR_REASON] = "a reason",
	[RA_EXPR_VALUE] = "an aggregated value",
	[RA_EXPR_FILTER] = "a filter",
	[RA_EXPR_LABEL] = "a label",
	[RA_EXPR_AMOUNT] = "an amount",
	[RA_EXPR_ENTITY] = "an entity",
	[RA_EXPR_MATCH] = "a match",
	[RA_EXPR_ORDER] = "an order"
};

static bool is_number(Oid type);
static Node *parse_raw(const char *text, const char *what, ParseState *pstate);
static List *parse_order(const RaNames *names, const char *text, Oid owner);
static List *parse_entity(const RaNames *names, const char *text, Oid owner);
static void read_offset(const RaExprContext *cxt, FuncCall *call, double *offset);
static Node *event_mutator(Node *node, void *context);
static Node *transform(RaExprContext *cxt, Node *raw);
static Node *resolve_reference(const RaExprContext *cxt, ColumnRef *cref);
static bool check_raw_walker(Node *node, RaExprContext *cxt);
static void check(RaExprContext *cxt, Node *expr);
static Node *sorted_value(const RaExprContext *cxt, FuncCall *call);
static void read_percentile(const RaExprContext *cxt, FuncCall *call, double *fraction);
static bool is_of_event(const RaExprContext *cxt);
static Node *as_type(const RaExprContext *cxt, Node *expr, Oid wanted);
static bool check_walker(Node *node, RaExprContext *cxt);
static bool check_function(Oid funcid, void *context);
static void check_type(RaExprContext *cxt, Oid type);
static bool is_clock(Oid funcid, void *context);
static bool is_for_rules(Oid funcid, RaExprKind kind);
static bool is_verdict_label(Oid funcid, RaExprKind kind);
static void check_not_temporary(RaExprContext *cxt, Oid classid, Oid objid);
static void check_domain(RaExprContext *cxt, Oid type);
static Node *resolve_name(ParseState *pstate, ColumnRef *cref);
static void begin_parse(RaExprContext *cxt, const RaNames *names, const char *text,
						RaExprKind kind, Oid owner);


/*
 * Errors with a position in a user's text
 */

static void
text_context_callback(void *arg)
{
	int			position = geterrposition();

	/*
	 * The position counts in our text, not in the query that called us.  As an
	 * internal query the text is shown along with it.
	 */
	if (position > 0)
	{
		errposition(0);
		internalerrposition(position);
		internalerrquery(((RaTextContext *) arg)->text);
	}
}

void
ra_text_context_push(RaTextContext *cxt, const char *text)
{
	cxt->text = text;
	cxt->callback.callback = text_context_callback;
	cxt->callback.arg = cxt;
	cxt->callback.previous = error_context_stack;
	error_context_stack = &cxt->callback;
}

void
ra_text_context_pop(RaTextContext *cxt)
{
	error_context_stack = cxt->callback.previous;
}


/*
 * Parsing
 */

Node *
ra_expr_parse(const RaNames *names, const char *text, RaExprKind kind, Oid owner)
{
	return ra_expr_parse_adapted(names, text, kind, owner, NULL, NULL);
}

Node *
ra_expr_parse_adapted(const RaNames *names, const char *text, RaExprKind kind, Oid owner,
					  RaAdaptRaw adapt, void *arg)
{
	Node	   *raw;
	RaExprContext cxt;
	RaTextContext text_cxt;
	Node	   *expr;
	List	   *old_calls;

	if (kind == RA_EXPR_ORDER)
		return (Node *) parse_order(names, text, owner);
	if (kind == RA_EXPR_ENTITY)
		return (Node *) parse_entity(names, text, owner);
	if (kind == RA_EXPR_LABEL && strcmp(text, "confirmed") == 0 &&
		get_attnum(RelationGetRelid(names->rel), text) == InvalidAttrNumber)
		text = "risk_alert.confirmed()";
	ra_text_context_push(&text_cxt, text);
	begin_parse(&cxt, names, text, kind, owner);
	raw = parse_raw(text, ra_expr_kinds[kind], cxt.pstate);
	if (adapt != NULL)
		adapt(&raw, arg);
	old_calls = ra_old_list_calls(raw);
	expr = transform(&cxt, raw);
	if (kind == RA_EXPR_INPUT && !is_number(exprType(expr)))
		assign_expr_collations(cxt.pstate, expr);
	else if (kind != RA_EXPR_VALUE && kind != RA_EXPR_REASON)
		expr = as_type(&cxt, expr, kind == RA_EXPR_AMOUNT ? NUMERICOID :
					   kind == RA_EXPR_INPUT ? FLOAT8OID : BOOLOID);
	ra_resolve_list_calls(expr, old_calls);
	ra_apply_feature_collations(names, expr);
	check(&cxt, expr);
	free_parsestate(cxt.pstate);
	ra_text_context_pop(&text_cxt);
	return expr;
}

/* Parse the items of an ORDER BY clause */
static List *
parse_order(const RaNames *names, const char *text, Oid owner)
{
	char	   *query = psprintf("SELECT ORDER BY %s", text);
	List	   *items = NIL;
	RaExprContext cxt;
	RaTextContext text_cxt;
	List	   *statements;
	SelectStmt *select;
	ListCell   *lc;

	ra_text_context_push(&text_cxt, query);
	begin_parse(&cxt, names, query, RA_EXPR_ORDER, owner);
	statements = raw_parser(query, RAW_PARSE_DEFAULT);
	select = (SelectStmt *) linitial_node(RawStmt, statements)->stmt;
	if (list_length(statements) != 1 || select->limitCount != NULL || select->limitOffset != NULL ||
		select->lockingClause != NIL)
		ereport(ERROR,
				(errcode(ERRCODE_SYNTAX_ERROR),
				 errmsg("order_by must be a list of expressions, each perhaps with DESC")));
	foreach(lc, select->sortClause)
	{
		const SortBy *sort = lfirst(lc);
		Node	   *expr = transform(&cxt, sort->node);
		bool		descending = sort->sortby_dir == SORTBY_DESC;
		bool		reversed = sort->sortby_nulls ==
			(descending ? SORTBY_NULLS_LAST : SORTBY_NULLS_FIRST);

		if (sort->sortby_dir == SORTBY_USING || ra_reference_params(expr, NIL) == NIL)
			ereport(ERROR,
					(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
					 errmsg("each item of order_by must use a column of the reference, with ASC or "
							"DESC"),
					 parser_errposition(cxt.pstate, exprLocation(sort->node))));
		get_sort_group_operators(exprType(expr), true, false, false, NULL, NULL, NULL, NULL);
		check(&cxt, expr);
		items = lappend(items, makeTargetEntry((Expr *) expr,
											   (descending ? RA_ORDER_DESCENDING : 0) |
											   (reversed ? RA_ORDER_NULLS_REVERSED : 0), NULL, false));
	}
	free_parsestate(cxt.pstate);
	ra_text_context_pop(&text_cxt);
	return items;
}

/* Parse a list of expressions, which is read as the arguments of a row constructor */
static List *
parse_entity(const RaNames *names, const char *text, Oid owner)
{
	char	   *list = psprintf("ROW(%s)", text);
	List	   *items = NIL;
	RaExprContext cxt;
	RaTextContext text_cxt;
	Node	   *raw;
	ListCell   *lc;

	ra_text_context_push(&text_cxt, list);
	begin_parse(&cxt, names, list, RA_EXPR_ENTITY, owner);
	raw = parse_raw(list, ra_expr_kinds[RA_EXPR_ENTITY], cxt.pstate);
	if (!IsA(raw, RowExpr))
		ereport(ERROR,
				(errcode(ERRCODE_SYNTAX_ERROR),
				 errmsg("an entity must be a list of columns or expressions")));
	foreach(lc, ((RowExpr *) raw)->args)
	{
		Node	   *expr = transform(&cxt, lfirst(lc));

		check(&cxt, expr);
		items = lappend(items, makeTargetEntry((Expr *) expr, 0, NULL, false));
	}
	free_parsestate(cxt.pstate);
	ra_text_context_pop(&text_cxt);
	return items;
}

/* Is it about one event, with its features?  Others are about any row of the table. */
static bool
is_of_event(const RaExprContext *cxt)
{
	return cxt->kind == RA_EXPR_CONDITION || cxt->kind == RA_EXPR_INPUT ||
		cxt->kind == RA_EXPR_REASON;
}

/* Is its value stored or shown, in whatever type it has? */
static bool
is_kept(const RaExprContext *cxt)
{
	return cxt->kind == RA_EXPR_VALUE || cxt->kind == RA_EXPR_ENTITY || cxt->kind == RA_EXPR_REASON;
}

/* Does a model get values of this type as numbers?  Those of other types are categories. */
static bool
is_number(Oid type)
{
	Oid			wanted = FLOAT8OID;

	return getBaseType(type) == BOOLOID || can_coerce_type(1, &type, &wanted, COERCION_ASSIGNMENT);
}

static Node *
as_type(const RaExprContext *cxt, Node *expr, Oid wanted)
{
	Oid			type = exprType(expr);
	int			location = exprLocation(expr);

	/* models have 1 for true */
	if (getBaseType(type) == BOOLOID && wanted == FLOAT8OID)
	{
		expr = coerce_to_target_type(cxt->pstate, expr, type, INT4OID, -1, COERCION_EXPLICIT,
									 COERCE_IMPLICIT_CAST, -1);
		type = INT4OID;
	}
	expr = coerce_to_target_type(cxt->pstate, expr, type, wanted, -1, COERCION_ASSIGNMENT,
								 COERCE_IMPLICIT_CAST, -1);
	if (expr == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_DATATYPE_MISMATCH),
				 errmsg("%s must be of type %s, not type %s", ra_expr_kinds[cxt->kind],
						format_type_be(wanted), format_type_be(type)),
				 wanted != BOOLOID ? 0 :
				 errhint("Write something that is true or false, such as a comparison."),
				 parser_errposition(cxt->pstate, location)));
	assign_expr_collations(cxt->pstate, expr);
	return expr;
}

void
ra_expr_parse_aggregate(const RaNames *names, const char *text, Oid owner,
						RaAggregateFunction *function, double *fraction,
						struct RaHopsLimits *limits, Node **value, Node **filter)
{
	RaNames		with_event = *names;
	RaExprContext cxt;
	RaTextContext text_cxt;
	ParseCallbackState pcbstate;
	FuncCall   *call;
	Node	   *raw;
	const char *name = NULL;
	RaValueClass value_class;
	Oid			type;
	Oid			result_type;
	int			location;

	ra_text_context_push(&text_cxt, text);
	begin_parse(&cxt, names, text, RA_EXPR_VALUE, owner);
	raw = parse_raw(text, "an aggregate", cxt.pstate);

	call = (FuncCall *) raw;
	if (IsA(raw, FuncCall))
	{
		if (list_length(call->funcname) == 1)
			name = strVal(linitial(call->funcname));
		else if (list_length(call->funcname) == 2 &&
				 strcmp(strVal(linitial(call->funcname)), "pg_catalog") == 0)
			name = strVal(lsecond(call->funcname));
	}
	*fraction = 0.5;
	if (name != NULL && strcmp(name, "median") == 0)
		*function = RA_AGG_PERCENTILE_CONT;
	else if (name == NULL || !ra_aggregate_by_name(name, function) ||
		*function == RA_AGG_COUNT_DISTINCT)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 IsA(raw, FuncCall) ?
				 errmsg("%s is not an aggregate that features can have",
						NameListToString(call->funcname)) :
				 errmsg("an aggregate must be a single function call"),
				 errhint("Use count(*), count(x), count(DISTINCT x), count_same(x), is_new(x), sum(x), avg(x), stddev(x), variance(x), min(x), max(x), bool_or(x), bool_and(x), median(x), percentile_cont(x, 0.9), percentile_disc(x, 0.9), mode(x), lag(x), lag(x, n), first(x), first_seen(), array_agg(x) or hops(x, event.y, n)."),
				 parser_errposition(cxt.pstate, Max(exprLocation(raw), 0))));

	else if (ra_aggregates[*function].look == RA_READ_PERCENTILE)
		read_percentile(&cxt, call, fraction);
	else if (*function == RA_AGG_MODE && call->agg_within_group && call->args == NIL &&
			 list_length(call->agg_order) == 1)
		call->args = list_make1(sorted_value(&cxt, call));
	else if (*function == RA_AGG_LAG)
		read_offset(&cxt, call, fraction);
	else if (*function == RA_AGG_HOPS)
	{
		*limits = ra_hops_take_limits(cxt.pstate, call);
		with_event.with_event = true;
		with_event.nfeatures = 0;
		cxt.names = &with_event;
	}

	if (*function == RA_AGG_FIRST_SEEN && call->args == NIL && !call->agg_star)
	{
		ColumnRef  *time = makeNode(ColumnRef);

		time->fields = list_make1(makeString(pstrdup(names->event_time)));
		time->location = call->location;
		call->args = list_make1(time);
	}

	if (call->over != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("an aggregate of a feature has no OVER clause"),
				 errhint("The arguments entity and within say what is aggregated."),
				 parser_errposition(cxt.pstate, call->location)));
	if (call->agg_order != NIL || call->agg_within_group)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("an aggregate of a feature has no ORDER BY clause"),
				 errhint("Events stand in the order of their time."),
				 parser_errposition(cxt.pstate, call->location)));
	if (call->agg_distinct)
	{
		if (*function != RA_AGG_COUNT || call->agg_star)
			ereport(ERROR,
					(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
					 errmsg("DISTINCT is supported in count(DISTINCT x) only"),
					 parser_errposition(cxt.pstate, call->location)));
		*function = RA_AGG_COUNT_DISTINCT;
	}
	if (call->agg_star ? *function != RA_AGG_COUNT :
		(list_length(call->args) != 1 || call->func_variadic ||
		 IsA(linitial(call->args), NamedArgExpr)))
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_FUNCTION),
				 errmsg("%s takes exactly one expression as its argument", name),
				 *function == RA_AGG_COUNT ? errhint("Or write count(*) to count events.") : 0,
				 *function == RA_AGG_LAG ? errhint("Or write lag(x, n) with a constant n.") : 0,
				 parser_errposition(cxt.pstate, call->location)));

	*filter = NULL;
	if (call->agg_filter != NULL)
	{
		cxt.kind = RA_EXPR_FILTER;
		*filter = as_type(&cxt, transform(&cxt, call->agg_filter), BOOLOID);
		check(&cxt, *filter);
		cxt.kind = RA_EXPR_VALUE;
	}
	if (call->agg_star)
	{
		*value = NULL;
		free_parsestate(cxt.pstate);
		ra_text_context_pop(&text_cxt);
		return;
	}

	*value = transform(&cxt, linitial(call->args));
	if (*function == RA_AGG_FIRST_SEEN &&
		(!IsA(*value, Var) ||
		 ((Var *) *value)->varattno != ra_column_by_name(names->rel, names->event_time)))
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("first_seen() has no argument but the event time"),
				 errhint("Use first(x), within up to 10 years."),
				 parser_errposition(cxt.pstate, call->location)));
	location = exprLocation(*value);
	type = getBaseType(exprType(*value));

	setup_parser_errposition_callback(&pcbstate, cxt.pstate, location);
	ra_aggregate_types(*function, type, &value_class, &result_type);
	cancel_parser_errposition_callback(&pcbstate);

	/* windows keep real as double precision */
	if (value_class == RA_CLASS_FLOAT8 && type == FLOAT4OID)
	{
		*value = coerce_to_target_type(cxt.pstate, *value, exprType(*value), FLOAT8OID, -1,
									   COERCION_EXPLICIT, COERCE_EXPLICIT_CAST, location);
		assign_expr_collations(cxt.pstate, *value);
	}
	check(&cxt, *value);
	free_parsestate(cxt.pstate);
	ra_text_context_pop(&text_cxt);
}

/* What the call's WITHIN GROUP clause sorts by, which is taken off */
static Node *
sorted_value(const RaExprContext *cxt, FuncCall *call)
{
	const SortBy *sort = linitial_node(SortBy, call->agg_order);

	if (sort->sortby_dir != SORTBY_DEFAULT && sort->sortby_dir != SORTBY_ASC)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("an aggregate of a feature sorts from the smallest value on"),
				 errhint("Leave out DESC. The percentile 0.9 is then 0.1."),
				 parser_errposition(cxt->pstate, call->location)));
	call->agg_order = NIL;
	call->agg_within_group = false;
	return sort->node;
}

/*
 * What percentile_cont(0.9) WITHIN GROUP (ORDER BY x) says, or for short percentile_cont(x, 0.9);
 * leaves x as the call's one argument
 */
static void
read_percentile(const RaExprContext *cxt, FuncCall *call, double *fraction)
{
	const char *name = strVal(llast(call->funcname));
	Node	   *number = NULL;

	if (call->agg_within_group && list_length(call->args) == 1 && list_length(call->agg_order) == 1)
	{
		number = linitial(call->args);
		call->args = list_make1(sorted_value(cxt, call));
	}
	else if (!call->agg_within_group && list_length(call->args) == 2)
	{
		number = lsecond(call->args);
		call->args = list_make1(linitial(call->args));
	}
	if (number == NULL || !IsA(number, A_Const) || ((A_Const *) number)->isnull ||
		!(IsA(&((A_Const *) number)->val, Integer) || IsA(&((A_Const *) number)->val, Float)))
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_FUNCTION),
				 errmsg("%s takes a number from 0 to 1 and an expression", name),
				 errhint("Write %s(0.9) WITHIN GROUP (ORDER BY x), or %s(x, 0.9).", name, name),
				 parser_errposition(cxt->pstate, call->location)));
	if (IsA(&((A_Const *) number)->val, Integer))
		*fraction = intVal(&((A_Const *) number)->val);
	else
		*fraction = floatVal(&((A_Const *) number)->val);
	if (*fraction < 0 || *fraction > 1)
		ereport(ERROR,
				(errcode(ERRCODE_NUMERIC_VALUE_OUT_OF_RANGE),
				 errmsg("percentile value %g is not between 0 and 1", *fraction),
				 parser_errposition(cxt->pstate, ((A_Const *) number)->location)));
}

/* Read how far lag(x, n) goes back, and leave x as the call's one argument */
static void
read_offset(const RaExprContext *cxt, FuncCall *call, double *offset)
{
	const A_Const *number = list_length(call->args) == 2 ? lsecond(call->args) : NULL;

	*offset = 1;
	if (number == NULL)
		return;
	if (!IsA(number, A_Const) || number->isnull || !IsA(&number->val, Integer) ||
		number->val.ival.ival < 1 || number->val.ival.ival > RA_MAX_LAST)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("the second argument of lag must be a whole number from 1 to %d", RA_MAX_LAST),
				 parser_errposition(cxt->pstate, exprLocation(lsecond(call->args)))));
	*offset = number->val.ival.ival;
	call->args = list_make1(linitial(call->args));
}

static void
begin_parse(RaExprContext *cxt, const RaNames *names, const char *text,
			RaExprKind kind, Oid owner)
{
	cxt->names = names;
	cxt->kind = kind;
	cxt->owner = owner;
	cxt->location = -1;
	cxt->careful = ra_trust_needed(owner);
	cxt->pstate = make_parsestate(NULL);
	cxt->pstate->p_sourcetext = text;
	cxt->pstate->p_pre_columnref_hook = resolve_name;
	cxt->pstate->p_ref_hook_state = cxt;

	/*
	 * Our Vars refer to this range table entry; it is not put into the
	 * namespace, since resolve_name() deals with all names.
	 */
	addRangeTableEntryForRelation(cxt->pstate, names->rel, AccessShareLock,
								  NULL, false, false);
}

/*
 * The raw tree of the one expression that text must be
 */
static Node *
parse_raw(const char *text, const char *what, ParseState *pstate)
{
	List	   *statements = raw_parser(text, RAW_PARSE_PLPGSQL_EXPR);
	SelectStmt *select = (SelectStmt *) linitial_node(RawStmt, statements)->stmt;
	ResTarget  *target;
	Node	   *surplus = NULL;

	Assert(IsA(select, SelectStmt));

	if (select->targetList == NIL)
		ereport(ERROR,
				(errcode(ERRCODE_SYNTAX_ERROR),
				 errmsg("%s must not be empty", what)));
	target = linitial_node(ResTarget, select->targetList);

	/*
	 * The grammar takes what may follow SELECT.  The error stands where the
	 * surplus begins, as far as we know that.
	 */
	if (list_length(select->targetList) > 1)
		surplus = lsecond(select->targetList);
	else if (select->fromClause != NIL)
		surplus = linitial(select->fromClause);
	else if (select->whereClause != NULL)
		surplus = select->whereClause;
	else if (select->groupClause != NIL)
		surplus = linitial(select->groupClause);
	else if (select->havingClause != NULL)
		surplus = select->havingClause;
	else if (select->windowClause != NIL)
		surplus = linitial(select->windowClause);
	else if (select->sortClause != NIL)
		surplus = linitial(select->sortClause);
	else if (select->limitOffset != NULL)
		surplus = select->limitOffset;
	else if (select->limitCount != NULL)
		surplus = select->limitCount;
	else if (select->lockingClause != NIL)
		surplus = linitial(select->lockingClause);
	else if (select->distinctClause != NIL || select->op != SETOP_NONE ||
			 target->name != NULL || target->indirection != NIL)
		surplus = (Node *) target;

	if (surplus != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_SYNTAX_ERROR),
				 errmsg("%s must be a single expression", what),
				 parser_errposition(pstate, exprLocation(surplus))));
	return target->val;
}

static Node *
transform(RaExprContext *cxt, Node *raw)
{
	Node	   *expr;

	check_raw_walker(raw, cxt);
	if (cxt->careful)
		ra_literals_hide(&cxt->literals, cxt->pstate, raw);
	expr = transformExpr(cxt->pstate, raw, EXPR_KIND_OTHER);
	if (cxt->careful)
		expr = ra_literals_restore(&cxt->literals, cxt->pstate, expr);

	/* a string or NULL of no particular type, as a SELECT would take it */
	if (exprType(expr) == UNKNOWNOID && is_kept(cxt))
		expr = coerce_type(cxt->pstate, expr, UNKNOWNOID, TEXTOID, -1,
						   COERCION_IMPLICIT, COERCE_IMPLICIT_CAST, -1);
	assign_expr_collations(cxt->pstate, expr);
	return expr;
}

/*
 * Column-reference hook: what a name means.  Never leaves it to the parser,
 * which knows no tables here.
 *
 * In conditions a feature goes before a column of the same name, which can only
 * have been added (or renamed so) later: rules keep their meaning.  event.name and
 * tablename.name are always columns.
 */
static Node *
resolve_name(ParseState *pstate, ColumnRef *cref)
{
	RaExprContext *cxt = pstate->p_ref_hook_state;
	const RaNames *names = cxt->names;
	Relation	rel = names->rel;
	const char *relname = RelationGetRelationName(rel);
	int			nfields = list_length(cref->fields);
	Node	   *last = llast(cref->fields);
	const char *name;
	Node	   *column;
	int			feature;
	bool		model;
	bool		in_feature = cxt->kind == RA_EXPR_VALUE || cxt->kind == RA_EXPR_FILTER;
	bool		of_event;
	char	   *hint;

	if (IsA(last, A_Star))
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("%s cannot use whole rows", ra_expr_kinds[cxt->kind]),
				 errhint("Name the columns."),
				 parser_errposition(pstate, cref->location)));
	name = strVal(last);
	column = resolve_reference(cxt, cref);
	if (column != NULL)
		return column;

	if (nfields > 1)
	{
		const char *first = strVal(linitial(cref->fields));
		const char *nspname = get_namespace_name(RelationGetNamespace(rel));
		bool		known;

		known = (nfields == 2 &&
				 (strcmp(first, relname) == 0 || strcmp(first, RA_ROW_ALIAS) == 0)) ||
			(nfields == 3 && nspname != NULL && strcmp(first, nspname) == 0 &&
			 strcmp(strVal(lsecond(cref->fields)), relname) == 0);
		if (!known)
			ereport(ERROR,
					(errcode(ERRCODE_UNDEFINED_TABLE),
					 errmsg("%s cannot refer to %s", ra_expr_kinds[cxt->kind],
							NameListToString(cref->fields)),
					 nfields == 2 && ra_column_by_name(rel, first) != 0 ?
					 errhint("To take a field of column %s, write (%s).%s.",
							 first, quote_identifier(first), quote_identifier(name)) :
					 nfields == 3 && strcmp(first, RA_ROW_ALIAS) == 0 ?
					 errhint("Only a column of table \"%s\" can follow \"event.\".", relname) :
					 errhint("Use columns of table \"%s\". For those of another table, create a "
							 "reference with risk_alert.create_reference().", relname),
					 parser_errposition(pstate, cref->location)));
	}

	/* in a feature, columns are those of each row in the window, unless they are the event's */
	of_event = nfields == 2 && in_feature && strcmp(strVal(linitial(cref->fields)), relname) != 0;
	if (of_event && !names->with_event)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("a feature cannot refer to %s", NameListToString(cref->fields)),
				 errdetail("Only a feature with hops(), or with \"last\" and without a source, can "
						   "use the event that is being scored."),
				 errhint("Write %s for the column of the row in the window. To compare rows with "
						 "the event, add last => n, or use count_same(x) or is_new(x).",
						 quote_identifier(name)),
				 parser_errposition(pstate, cref->location)));

	feature = (nfields == 1) ? ra_feature_by_name(names, name) : -1;
	model = feature >= 0 && names->features[feature].model;
	if (feature >= 0 && ((is_of_event(cxt) && !(model && cxt->kind == RA_EXPR_INPUT)) ||
						 (in_feature && names->with_event && names->features[feature].nestable)))
	{
		RaFeatureName *f = &names->features[feature];
		Param	   *param;

		if (f->error != NULL)
			ereport(ERROR,
					(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
					 errmsg("%s \"%s\" cannot be computed: %s", f->model ? "model" : "feature", name,
							f->error),
					 parser_errposition(pstate, cref->location)));
		param = makeNode(Param);
		param->paramkind = PARAM_EXTERN;
		param->paramid = feature + 1;
		param->paramtype = f->type;
		param->paramtypmod = -1;
		param->paramcollid = get_typcollation(f->type);
		param->location = cref->location;
		return (Node *) param;
	}

	column = ra_column_reference(rel, name, cref->location);
	if (column != NULL)
		return of_event ? event_mutator(column, NULL) : column;

	if (SystemAttributeByName(name) != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("%s cannot use system column \"%s\"", ra_expr_kinds[cxt->kind], name),
				 parser_errposition(pstate, cref->location)));
	if (nfields == 1 && (strcmp(name, relname) == 0 || strcmp(name, RA_ROW_ALIAS) == 0))
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("%s cannot use whole rows", ra_expr_kinds[cxt->kind]),
				 errhint("Name the columns."),
				 parser_errposition(pstate, cref->location)));
	if (feature >= 0)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("%s cannot use %s \"%s\"", ra_expr_kinds[cxt->kind],
						model ? "model" : "feature", name),
				 errdetail(model ? "Only conditions of rules use models." :
						   names->with_event ?
						   "A nested feature cannot have \"last\", lag(x, n), hops, count_same or "
						   "is_new." :
						   "Of features, only those with \"last\" can use other features."),
				 parser_errposition(pstate, cref->location)));

	hint = ra_similar_names(names, name, is_of_event(cxt) && nfields == 1);
	ereport(ERROR,
			(errcode(ERRCODE_UNDEFINED_COLUMN),
			 is_of_event(cxt) && nfields == 1 ?
			 errmsg("\"%s\" is neither a column of table \"%s\" nor a feature of its stream",
					name, relname) :
			 errmsg("column \"%s\" of table \"%s\" does not exist", name, relname),
			 hint != NULL ? errhint("%s", hint) :
			 is_of_event(cxt) ?
			 errhint("The view risk_alert.features lists the features.") : 0,
			 parser_errposition(pstate, cref->location)));
	return NULL;				/* keep compiler quiet */
}

/* Make columns those of the event that is being scored */
static Node *
event_mutator(Node *node, void *context)
{
	const Var  *var = (const Var *) node;
	Param	   *param;

	if (node == NULL || !IsA(node, Var))
		return node != NULL ? expression_tree_mutator(node, event_mutator, context) : NULL;
	param = makeNode(Param);
	*param = (Param) {param->xpr, PARAM_EXTERN, RA_EVENT_PARAMS + var->varattno, var->vartype,
	var->vartypmod, var->varcollid, var->location};
	return (Node *) param;
}

/*
 * Return the column of a reference that a name stands for, or NULL if it is no such name.  In a
 * reference's own match and order, its columns need no qualification, as in SQL.
 */
static Node *
resolve_reference(const RaExprContext *cxt, ColumnRef *cref)
{
	const RaNames *names = cxt->names;
	const char *name = strVal(llast(cref->fields));
	bool		qualified = list_length(cref->fields) > 1;
	int			index = -1;
	Param	   *param;

	if (list_length(cref->fields) == 2)
		index = ra_reference_by_name(names, strVal(linitial(cref->fields)));
	else if (!qualified && (cxt->kind == RA_EXPR_MATCH || cxt->kind == RA_EXPR_ORDER))
		index = names->nreferences - 1;
	param = index >= 0 ? ra_reference_column(names, index, name) : NULL;
	if (param == NULL && index >= 0 && qualified)
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_COLUMN),
				 errmsg("column \"%s\" of table \"%s\" does not exist", name,
						get_rel_name(names->references[index].relid)),
				 parser_errposition(cxt->pstate, cref->location)));
	if (param != NULL && !qualified && ra_column_by_name(names->rel, name) != 0)
		ereport(ERROR,
				(errcode(ERRCODE_AMBIGUOUS_COLUMN),
				 errmsg("column reference \"%s\" is ambiguous", name),
				 errhint("Write %s or %s.",
						 quote_qualified_identifier(names->references[index].name, name),
						 quote_qualified_identifier(RA_ROW_ALIAS, name)),
				 parser_errposition(cxt->pstate, cref->location)));
	if (param != NULL)
		param->location = cref->location;
	return (Node *) param;
}


/*
 * Checks
 */

/*
 * What is better refused before parse analysis: it has a position here, and
 * analysis would complain in terms of other commands.  And in_list() is ours, whatever functions
 * of that name the search_path finds.
 */
static bool
check_raw_walker(Node *node, RaExprContext *cxt)
{
	if (node == NULL)
		return false;
	if (IsA(node, SubLink))
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("%s cannot contain a sub-select", ra_expr_kinds[cxt->kind]),
				 is_of_event(cxt) ?
				 errhint("Use a feature for what other events say, in_list() for what lists say.") : 0,
				 parser_errposition(cxt->pstate, exprLocation(node))));
	if (IsA(node, ParamRef))
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_PARAMETER),
				 errmsg("%s has no parameters", ra_expr_kinds[cxt->kind]),
				 parser_errposition(cxt->pstate, exprLocation(node))));
	if (IsA(node, FuncCall) && ((FuncCall *) node)->over != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_WINDOWING_ERROR),
				 errmsg("%s cannot call window functions", ra_expr_kinds[cxt->kind]),
				 is_of_event(cxt) ?
				 errhint("Create a feature and use its name.") : 0,
				 parser_errposition(cxt->pstate, exprLocation(node))));
	if (IsA(node, FuncCall) && list_length(((FuncCall *) node)->funcname) == 1 &&
		strcmp(strVal(linitial(((FuncCall *) node)->funcname)), "in_list") == 0)
		((FuncCall *) node)->funcname = lcons(makeString("risk_alert"), ((FuncCall *) node)->funcname);
	return raw_expression_tree_walker(node, check_raw_walker, (void *) cxt);
}

static void
check(RaExprContext *cxt, Node *expr)
{
	if (cxt->careful)
		ra_trust_expression(cxt->pstate, expr, is_kept(cxt));
	check_walker(expr, cxt);
}

static bool
check_walker(Node *node, RaExprContext *cxt)
{
	Oid			opno = InvalidOid;
	bool		returns_set = false;

	if (node == NULL)
		return false;
	switch (nodeTag(node))
	{
		case T_Aggref:
		case T_GroupingFunc:
			ereport(ERROR,
					(errcode(ERRCODE_GROUPING_ERROR),
					 errmsg("%s cannot call aggregate functions", ra_expr_kinds[cxt->kind]),
					 is_of_event(cxt) ?
					 errhint("Create a feature and use its name.") : 0,
					 parser_errposition(cxt->pstate, exprLocation(node))));
			break;
		case T_Var:
			ra_check_column_use(cxt->names, ((Var *) node)->varattno, cxt->owner);
			return false;
		case T_Param:
			if (ra_is_reference_param(node))
				ra_check_reference_rights(cxt->names, ((Param *) node)->paramid, cxt->owner);
			else if (ra_is_event_param(node))
				ra_check_column_use(cxt->names, ((Param *) node)->paramid - RA_EVENT_PARAMS,
									cxt->owner);
			return false;
		case T_FuncExpr:
			returns_set = ((FuncExpr *) node)->funcretset;
			break;
		case T_OpExpr:
			opno = ((OpExpr *) node)->opno;
			returns_set = ((OpExpr *) node)->opretset;
			break;
		case T_DistinctExpr:
		case T_NullIfExpr:
			opno = ((OpExpr *) node)->opno;
			break;
		case T_ScalarArrayOpExpr:
			opno = ((ScalarArrayOpExpr *) node)->opno;
			break;
		case T_SQLValueFunction:
			if (!is_of_event(cxt))
				ereport(ERROR,
						(errcode(ERRCODE_INVALID_OBJECT_DEFINITION),
						 errmsg("%s must depend on nothing but the event's row",
								ra_expr_kinds[cxt->kind]),
						 errhint("A window's events are looked at again and again; use the event's own time."),
						 parser_errposition(cxt->pstate, exprLocation(node))));
			break;
		case T_SubLink:
		case T_SubPlan:
		case T_WindowFunc:
		case T_NextValueExpr:
		case T_CurrentOfExpr:
		case T_SetToDefault:
			elog(ERROR, "unexpected node in an expression: %d", (int) nodeTag(node));
			break;
		default:
			break;
	}

	cxt->location = exprLocation(node);
	if (returns_set)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("%s cannot call set-returning functions", ra_expr_kinds[cxt->kind]),
				 parser_errposition(cxt->pstate, cxt->location)));
	if (OidIsValid(opno))
		check_not_temporary(cxt, OperatorRelationId, opno);
	if (cxt->names->stored != NULL)
		ra_stored_has_node(cxt->names->stored, node, opno);
	check_functions_in_node(node, check_function, cxt);

	switch (nodeTag(node))
	{
		case T_Const:
		case T_RelabelType:
		case T_ConvertRowtypeExpr:
		case T_RowExpr:
			check_type(cxt, exprType(node));
			break;
		case T_CoerceViaIO:
		case T_ArrayCoerceExpr:
		case T_CoerceToDomain:
			check_type(cxt, exprType(node));
			check_domain(cxt, exprType(node));
			break;
		default:
			break;
	}
	return expression_tree_walker(node, check_walker, (void *) cxt);
}

/*
 * Callback for each function that an expression calls, by whatever syntax
 */
static bool
check_function(Oid funcid, void *context)
{
	RaExprContext *cxt = context;
	HeapTuple	tuple = SearchSysCache1(PROCOID, ObjectIdGetDatum(funcid));
	Form_pg_proc proc;
	char		volatility;

	if (!HeapTupleIsValid(tuple))
		elog(ERROR, "cache lookup failed for function %u", funcid);
	proc = (Form_pg_proc) GETSTRUCT(tuple);
	volatility = proc->provolatile;
	ReleaseSysCache(tuple);

	if (volatility == PROVOLATILE_VOLATILE)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_OBJECT_DEFINITION),
				 errmsg("%s cannot call volatile function %s",
						ra_expr_kinds[cxt->kind], format_procedure(funcid)),
				 errhint("Only functions that are declared IMMUTABLE or STABLE can be used."),
				 parser_errposition(cxt->pstate, cxt->location)));

	/* what we provide is not for rules, risk_score() of a rule's own stream least of all */
	if ((get_func_namespace(funcid) == get_namespace_oid("risk_alert", true) &&
		 !is_for_rules(funcid, cxt->kind)) ||
		get_func_namespace(funcid) == get_namespace_oid("risk_alert_internal", true))
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_OBJECT_DEFINITION),
				 errmsg("%s cannot call function %s", ra_expr_kinds[cxt->kind],
						format_procedure(funcid)),
				 errdetail("Of the extension's functions only in_list(), distance_km(), "
						   "speed_kmh() and those that compare with a sanctions list are meant for "
						   "rules."),
				 parser_errposition(cxt->pstate, cxt->location)));

	/*
	 * A window is built from the table at any time, so what counts in it must
	 * not depend on when or by whom that is done.  Stable functions of
	 * pg_catalog mostly depend on settings, which are fixed here.
	 */
	if ((!is_of_event(cxt) || cxt->kind == RA_EXPR_REASON) && volatility == PROVOLATILE_STABLE &&
		(funcid >= FirstNormalObjectId || is_clock(funcid, NULL)) &&
		!is_verdict_label(funcid, cxt->kind))
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_OBJECT_DEFINITION),
				 errmsg("%s cannot call function %s, which is not immutable",
						ra_expr_kinds[cxt->kind], format_procedure(funcid)),
				 ra_trust_alert_text ? 0 :
				 errdetail("What counts in a window must depend on nothing but the event's row."),
				 errhint("Use the function in a rule's condition, or declare it IMMUTABLE if it is."),
				 parser_errposition(cxt->pstate, cxt->location)));

	if ((cxt->names->stored == NULL || ra_stored_calls(cxt->names->stored, funcid)) &&
		!ra_may_execute(funcid, cxt->owner))
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("permission denied for function %s", format_procedure(funcid)),
				 errdetail("It would run with the rights of role %s.",
						   GetUserNameFromId(cxt->owner, false)),
				 errhint("GRANT EXECUTE ON FUNCTION %s TO %s", format_procedure(funcid),
						 quote_identifier(GetUserNameFromId(cxt->owner, false))),
				 parser_errposition(cxt->pstate, cxt->location)));

	check_not_temporary(cxt, ProcedureRelationId, funcid);
	return false;
}

static bool
is_clock(Oid funcid, void *context)
{
	return funcid == F_NOW || funcid == F_TRANSACTION_TIMESTAMP ||
		funcid == F_STATEMENT_TIMESTAMP || funcid == F_AGE_TIMESTAMPTZ ||
		funcid == F_AGE_TIMESTAMP || funcid == F_AGE_XID;
}

static bool
clock_walker(Node *node, void *context)
{
	return node != NULL &&
		(IsA(node, SQLValueFunction) || check_functions_in_node(node, is_clock, NULL) ||
		 expression_tree_walker(node, clock_walker, NULL));
}

bool
ra_expr_reads_clock(Node *expr)
{
	return clock_walker(expr, NULL);
}

/* Check a type of which the expression makes a value */
static void
check_type(RaExprContext *cxt, Oid type)
{
	check_not_temporary(cxt, TypeRelationId, type);
	if (cxt->names->stored != NULL)
		ra_stored_converts_to(cxt->names->stored, type);
}

/* One of ours that conditions may call */
static bool
is_for_rules(Oid funcid, RaExprKind kind)
{
	static const char *const names[] = {
		"address_part", "at_least", "bic_country", "birth_date_agrees", "calendar", "countries_in",
		"country_agrees", "country_code", "distance_km", "fixed_thresholds", "iban_country",
		"identifier_forms", "identifier_key", "identifiers_in", "in_list", "is_blocked",
		"is_trusted", "major_units", "name_grade", "name_is_comparable", "name_part", "name_score",
		"name_score_in_text", "near_limit", "over_limit", "overridden_maximum", "part_of_hit",
		"period_start", "rare_words", "rescan_on_load", "speed_kmh"
	};
	const char *name = get_func_name(funcid);

	for (int i = 0; i < (int) lengthof(names); i++)
	{
		if (strcmp(name, names[i]) == 0)
			return true;
	}
	return is_verdict_label(funcid, kind);
}

/* Is this risk_alert.confirmed() in a label? */
static bool
is_verdict_label(Oid funcid, RaExprKind kind)
{
	return kind == RA_EXPR_LABEL && strcmp(get_func_name(funcid), "confirmed") == 0 &&
		get_func_namespace(funcid) == get_namespace_oid("risk_alert", true);
}

/*
 * Temporary objects go away with the session, rules don't
 */
static void
check_not_temporary(RaExprContext *cxt, Oid classid, Oid objid)
{
	ObjectAddress address;

	if (objid < FirstNormalObjectId)
		return;
	ObjectAddressSet(address, classid, objid);
	if (isAnyTempNamespace(get_object_namespace(&address)))
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_OBJECT_DEFINITION),
				 errmsg("%s cannot use temporary objects", ra_expr_kinds[cxt->kind]),
				 errdetail("They go away with the session."),
				 parser_errposition(cxt->pstate, cxt->location)));
}

/*
 * Conversion to a domain runs its constraints
 */
static void
check_domain(RaExprContext *cxt, Oid type)
{
	Oid			element = get_base_element_type(type);
	DomainConstraintRef *ref;
	ListCell   *lc;

	if (OidIsValid(element))
		type = element;
	if (get_typtype(type) != TYPTYPE_DOMAIN)
		return;
	ref = palloc0(sizeof(DomainConstraintRef));
	InitDomainConstraintRef(type, ref, CurrentMemoryContext, false);
	foreach(lc, ref->constraints)
	{
		DomainConstraintState *constraint = lfirst(lc);

		if (constraint->check_expr != NULL)
			check_walker((Node *) constraint->check_expr, cxt);
	}
}

/*
 * Rules tell their readers about the values they see
 */
void
ra_check_column_rights(Relation rel, AttrNumber attno, Oid role)
{
	Oid			relid = RelationGetRelid(rel);

	if (pg_class_aclcheck(relid, role, ACL_SELECT) != ACLCHECK_OK &&
		pg_attribute_aclcheck(relid, attno, role, ACL_SELECT) != ACLCHECK_OK)
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("permission denied for column \"%s\" of table \"%s\"",
						NameStr(TupleDescAttr(RelationGetDescr(rel), attno - 1)->attname),
						RelationGetRelationName(rel)),
				 errhint("GRANT SELECT (%s) ON %s TO %s",
						 quote_identifier(NameStr(TupleDescAttr(RelationGetDescr(rel),
																attno - 1)->attname)),
						 quote_qualified_identifier(get_namespace_name(RelationGetNamespace(rel)),
													RelationGetRelationName(rel)),
						 quote_identifier(GetUserNameFromId(role, false)))));
}
