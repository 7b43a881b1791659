/*
 * literal.c
 *	  Delays the conversion of string literals until their types have been checked.
 *
 * Parse analysis infers the type of a literal such as '{1,2}' and immediately calls that type's
 * input function.  For a superuser's expression we must first check who owns that code (trust.c).
 * So literals are replaced with parameters of unknown type.  The parser resolves those like unknown
 * literals, but calls a hook to coerce them.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "nodes/makefuncs.h"
#include "nodes/nodeFuncs.h"
#include "parser/parse_coerce.h"

#include "features/eval/identity.h"
#include "rules/parse/literal.h"
#include "rules/trust/trust.h"

static bool hide_walker(Node *node, RaLiterals *literals);
static Node *make_param(ParseState *pstate, ParamRef *ref);
static Node *read_string(ParseState *pstate, Param *param, Oid type, int32 typmod, int location);
static Node *restore_mutator(Node *node, ParseState *pstate);


void
ra_literals_hide(RaLiterals *literals, ParseState *pstate, Node *raw)
{
	memset(literals, 0, sizeof(RaLiterals));
	pstate->p_paramref_hook = make_param;
	pstate->p_coerce_param_hook = read_string;
	hide_walker(raw, literals);
}

static bool
hide_walker(Node *node, RaLiterals *literals)
{
	/* a type modifier, such as 'x' in geometry('x'), is not an expression */
	if (node == NULL || IsA(node, TypeName))
		return false;

	if (IsA(node, TypeCast))
		literals->cast = ((TypeCast *) node)->arg;
	else if (IsA(node, FuncCall) && list_length(((FuncCall *) node)->args) == 1)
		literals->cast = linitial(((FuncCall *) node)->args);	/* date('2026-01-01') */
	else if (IsA(node, A_Const) && !((A_Const *) node)->isnull &&
			 IsA(&((A_Const *) node)->val, String))
	{
		ParamRef   *ref = (ParamRef *) node;
		int			location = ((A_Const *) node)->location;

		StaticAssertStmt(sizeof(ParamRef) <= sizeof(A_Const), "no room for a ParamRef");
		literals->strings = lappend(literals->strings, copyObject(node));
		if (node == literals->cast)
			literals->casts = bms_add_member(literals->casts, list_length(literals->strings));
		NodeSetTag(ref, T_ParamRef);
		ref->number = list_length(literals->strings);
		ref->location = location;
		return false;
	}
	return raw_expression_tree_walker(node, hide_walker, (void *) literals);
}

/* Parser hook: make the Param for a hidden literal.  Its number is negative; features' are not. */
static Node *
make_param(ParseState *pstate, ParamRef *ref)
{
	Param	   *param = makeNode(Param);

	param->paramkind = PARAM_EXTERN;
	param->paramid = -ref->number;
	param->paramtype = UNKNOWNOID;
	param->paramtypmod = -1;
	param->paramcollid = InvalidOid;
	param->location = ref->location;
	return (Node *) param;
}

static Node *
make_string(ParseState *pstate, const Param *param)
{
	RaLiterals *literals = pstate->p_ref_hook_state;
	A_Const    *string = list_nth_node(A_Const, literals->strings, -param->paramid - 1);

	return (Node *) make_const(pstate, string);
}

/* Parser hook: check the type and convert a hidden literal to it.  Returns NULL for a feature. */
static Node *
read_string(ParseState *pstate, Param *param, Oid type, int32 typmod, int location)
{
	RaLiterals *literals = pstate->p_ref_hook_state;
	bool		cast;
	Oid			reader;
	RaIdentity	save;
	Node	   *value;

	if (param->paramid > 0)
		return NULL;
	cast = bms_is_member(-param->paramid, literals->casts);
	reader = ra_trust_constant(pstate, type, param->location);
	if (OidIsValid(reader))
		ra_become(reader, &save);
	value = coerce_type(pstate, make_string(pstate, param), UNKNOWNOID, type, typmod,
						cast ? COERCION_EXPLICIT : COERCION_IMPLICIT,
						cast ? COERCE_EXPLICIT_CAST : COERCE_IMPLICIT_CAST, location);
	if (OidIsValid(reader))
		ra_unbecome(&save);
	return value;
}

Node *
ra_literals_restore(RaLiterals *literals, ParseState *pstate, Node *expr)
{
	return literals->strings == NIL ? expr : restore_mutator(expr, pstate);
}

static Node *
restore_mutator(Node *node, ParseState *pstate)
{
	if (node == NULL)
		return NULL;
	if (IsA(node, Param) && ((Param *) node)->paramid < 0)
		return make_string(pstate, (Param *) node);
	return expression_tree_mutator(node, restore_mutator, (void *) pstate);
}
