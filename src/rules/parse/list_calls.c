/*
 * list_calls.c
 *	  Fixes the type by which each call of in_list() in an expression compares.
 *
 * The parser resolves a call with citext or char(n) to in_list(text, text), and adds a cast to
 * text.  That cast must not change the comparison, but one that the user wrote must.  The two can
 * be told apart only here: the deparser prints both alike, and the planner merges casts that only
 * relabel.  So the implicit cast is removed, and the call goes to in_list(text, anyelement), which
 * compares by the type of its argument.
 *
 * This file also reads a stored format.  Rules of version 0.2, also those in exported files, have
 * the parser's cast: risk_alert.in_list('l'::text, (mail)::text).  In a call of that form, with a
 * cast on the list's name too, the cast counts as the parser's.  A cast that the user wrote is
 * stored with a further cast to varchar, so that it is not mistaken for the parser's cast.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "nodes/makefuncs.h"
#include "nodes/nodeFuncs.h"
#include "parser/parse_coerce.h"
#include "parser/parse_func.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"

#include "rules/parse/list_calls.h"

static bool find_old_walker(Node *node, List **locations);
static bool resolve_walker(Node *node, List *old_calls);
static bool is_plain_text(Node *value);
static Node *compared_value(Node *argument, bool old_form);
static Node *optional_cast_operand(Node *value);

List *
ra_old_list_calls(Node *raw)
{
	List	   *locations = NIL;

	(void) find_old_walker(raw, &locations);
	return locations;
}

void
ra_resolve_list_calls(Node *expr, List *old_calls)
{
	(void) resolve_walker(expr, old_calls);
}

static bool
find_old_walker(Node *node, List **locations)
{
	FuncCall   *call = (FuncCall *) node;

	if (node == NULL)
		return false;
	if (IsA(node, FuncCall) && list_length(call->funcname) == 2 && call->args != NIL &&
		IsA(linitial(call->args), TypeCast) &&
		IsA(linitial_node(TypeCast, call->args)->arg, A_Const))
		*locations = lappend_int(*locations, call->location);
	return raw_expression_tree_walker(node, find_old_walker, (void *) locations);
}

static bool
resolve_walker(Node *node, List *old_calls)
{
	if (node == NULL)
		return false;
	if (IsA(node, FuncExpr) && ra_is_list_call((FuncExpr *) node))
	{
		static const Oid types[] = {TEXTOID, ANYELEMENTOID};
		FuncExpr   *call = (FuncExpr *) node;
		Node	   *first = linitial(call->args);
		bool		swapped = IsA(first, NamedArgExpr) && ((NamedArgExpr *) first)->argnumber == 1;
		ListCell   *value = list_nth_cell(call->args, swapped ? 0 : 1);

		lfirst(value) = compared_value(lfirst(value), list_member_int(old_calls, call->location));
		if (!is_plain_text(lfirst(value)))
			call->funcid = LookupFuncName(list_make2(makeString("risk_alert"),
													 makeString("in_list")),
										  lengthof(types), types, false);
	}
	return expression_tree_walker(node, resolve_walker, (void *) old_calls);
}

bool
ra_is_list_call(const FuncExpr *call)
{
	return list_length(call->args) == 2 && strcmp(get_func_name(call->funcid), "in_list") == 0 &&
		strcmp(get_namespace_name(get_func_namespace(call->funcid)), "risk_alert") == 0;
}

/*
 * Is the value text or varchar, also below its casts?  The call can then stay in_list(text, text), which matters if the
 * rule's owner may execute only that variant.
 */
static bool
is_plain_text(Node *value)
{
	Oid			type = getBaseType(exprType(value));

	if (type != TEXTOID && type != VARCHAROID)
		return false;
	if (IsA(value, RelabelType))
		return is_plain_text((Node *) ((RelabelType *) value)->arg);
	if (IsA(value, FuncExpr))
		return ((FuncExpr *) value)->funcformat == COERCE_EXPLICIT_CALL &&
			((FuncExpr *) value)->funcid != F_TEXT_BPCHAR;
	return !IsA(value, CollateExpr) && !IsA(value, NamedArgExpr) && !IsA(value, CoerceToDomain);
}

/* Return the argument without the parser's cast; varchar and domains over text are cast to text */
static Node *
compared_value(Node *argument, bool old_form)
{
	Node	   *value = strip_implicit_coercions(argument);
	Node	   *operand = optional_cast_operand(value);
	Oid			type;

	/* the parser puts its cast below a NamedArgExpr or CollateExpr, so look inside those */
	if (IsA(argument, NamedArgExpr))
	{
		NamedArgExpr *named = (NamedArgExpr *) argument;

		named->arg = (Expr *) compared_value((Node *) named->arg, old_form);
		return argument;
	}
	if (IsA(argument, CollateExpr))
	{
		CollateExpr *collate = (CollateExpr *) argument;

		collate->arg = (Expr *) compared_value((Node *) collate->arg, old_form);
		return argument;
	}
	if (operand != NULL && old_form)
		value = operand;
	else if (operand != NULL)
		value = (Node *) makeRelabelType((Expr *) value, VARCHAROID, -1, exprCollation(value),
										 COERCE_EXPLICIT_CAST);
	type = exprType(value);
	if (type != TEXTOID && (getBaseType(type) == TEXTOID || getBaseType(type) == VARCHAROID))
		return (Node *) makeRelabelType((Expr *) value, TEXTOID, -1, exprCollation(value),
										COERCE_IMPLICIT_CAST);
	return value;
}

/*
 * If the value is a cast to text that changes the comparison, and that the parser would have added
 * by itself, return its operand; otherwise NULL.
 */
static Node *
optional_cast_operand(Node *value)
{
	Oid			text_type = TEXTOID;
	Node	   *operand;
	Oid			type;

	if (IsA(value, RelabelType))
		operand = (Node *) ((RelabelType *) value)->arg;
	else if (IsA(value, FuncExpr) && ((FuncExpr *) value)->funcformat == COERCE_EXPLICIT_CAST)
		operand = linitial(((FuncExpr *) value)->args);
	else
		return NULL;
	type = getBaseType(exprType(operand));
	return exprType(value) == TEXTOID && type != TEXTOID && type != VARCHAROID &&
		can_coerce_type(1, &type, &text_type, COERCION_IMPLICIT) ? operand : NULL;
}
