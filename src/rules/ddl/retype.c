/*
 * retype.c
 *	  Adapts stored expressions to columns whose type has changed.
 *
 * Stored text names the types of constants: s = 'failed'::public.status.  If the column gets
 * another type, such as a new enum replacing the old one, no operator accepts both types.  The user
 * wrote s = 'failed' and meant whatever type the column has.  So the text is parsed as if it had
 * just been written: constants of the old type lose their cast.  The resulting operator needs no
 * confirmation, because it is in pg_catalog, like every unqualified operator in stored text.
 *
 * If a numeric column gets a non-numeric type, numbers compared with it become strings, but only in
 * equality tests.  Strings sort differently from numbers: '10' is less than '9'.  So v > 9 is left
 * unchanged, finds no operator, and is reported as broken.
 */
#include "postgres.h"

#include "catalog/pg_authid.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "nodes/makefuncs.h"
#include "nodes/nodeFuncs.h"
#include "parser/parse_coerce.h"
#include "parser/parse_type.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"

#include "features/eval/identity.h"
#include "rules/ddl/retype.h"
#include "rules/load/catalog/config.h"

typedef struct Retyping
{
	const RaNames *names;
	const RaOldTypes *old;
	bool		numbers;		/* true if some numeric column has become non-numeric */
	bool		equality;		/* true if the current node is only tested for equality */
} Retyping;

static void adapt(Node **raw, void *arg);
static bool adapt_walker(Node *node, Retyping *retyping);
static void adapt_node(Node *node, Retyping *retyping);
static bool compares_equality(const A_Expr *expr);
static bool becomes_string(Oid old, Oid type);
static Oid	new_type(TypeName *name, const Retyping *retyping);
static Oid	present_type(Relation rel, int i);
static bool is_number(Oid type);


bool
ra_types_differ(const RaOldTypes *old, Relation rel)
{
	for (int i = 0; i < old->natts; i++)
	{
		if (OidIsValid(old->types[i]) && OidIsValid(present_type(rel, i)) &&
			old->types[i] != present_type(rel, i))
			return true;
	}
	return false;
}

Node *
ra_expr_parse_retyped(const RaNames *names, const char *text, RaExprKind kind, Oid owner,
					  const RaOldTypes *old)
{
	Retyping	retyping = {names, old, false, false};

	for (int i = 0; i < old->natts; i++)
	{
		Oid			type = present_type(names->rel, i);

		if (OidIsValid(type) && becomes_string(old->types[i], type))
			retyping.numbers = true;
	}
	return ra_expr_parse_adapted(names, text, kind, owner, adapt, &retyping);
}

const char *
ra_value_retyped(const RaNames *names, const char *text, const RaOldTypes *old)
{
	for (int i = 0; i < old->natts; i++)
	{
		const char *name;

		if (old->types[i] != FLOAT4OID || !OidIsValid(present_type(names->rel, i)))
			continue;
		name = quote_identifier(NameStr(TupleDescAttr(RelationGetDescr(names->rel), i)->attname));
		if (strcmp(text, psprintf("(%s)::double precision", name)) == 0)
			return name;
	}
	return text;
}

/* Adapt the constants of a raw parse tree to the new types; a callback of ra_expr_parse_adapted() */
static void
adapt(Node **raw, void *arg)
{
	/* the walker modifies the children of a node, so give the root a parent */
	List	   *whole = list_make1(*raw);

	adapt_walker((Node *) whole, arg);
	*raw = linitial(whole);
}

/* Adapt a raw parse tree in place, keeping track of whether a node is only tested for equality */
static bool
adapt_walker(Node *node, Retyping *retyping)
{
	bool		equality = retyping->equality;

	if (node == NULL)
		return false;
	if (IsA(node, A_Expr))
		retyping->equality = compares_equality((A_Expr *) node);
	else if (IsA(node, FuncCall) || IsA(node, MinMaxExpr))
		retyping->equality = false;
	if (IsA(node, CaseExpr))
	{
		CaseExpr   *expr = (CaseExpr *) node;
		ListCell   *lc;

		/* CASE v WHEN 5 compares, too */
		retyping->equality = true;
		adapt_walker((Node *) expr->arg, retyping);
		foreach(lc, expr->args)
			adapt_walker((Node *) lfirst_node(CaseWhen, lc)->expr, retyping);
		retyping->equality = equality;
		foreach(lc, expr->args)
			adapt_walker((Node *) lfirst_node(CaseWhen, lc)->result, retyping);
		adapt_walker((Node *) expr->defresult, retyping);
	}
	else
		adapt_node(node, retyping);
	retyping->equality = equality;
	return false;
}

/* Adapt one cast, constant or array to the new types, and then its children */
static void
adapt_node(Node *node, Retyping *retyping)
{
	if (IsA(node, A_ArrayExpr))
	{
		ListCell   *lc;

		/* cast the elements to the new type, since an array of untyped literals would be text[] */
		foreach(lc, ((A_ArrayExpr *) node)->elements)
		{
			Node	   *element = lfirst(lc);
			Oid			type = IsA(element, TypeCast) ?
				new_type(((TypeCast *) element)->typeName, retyping) :
				InvalidOid;

			if (OidIsValid(type))
			{
				((TypeCast *) element)->typeName = makeTypeNameFromOid(getBaseType(type), -1);
				element = ((TypeCast *) element)->arg;
			}
			adapt_walker(element, retyping);
		}
		return;
	}
	else if (IsA(node, TypeCast))
	{
		TypeCast   *cast = (TypeCast *) node;
		Oid			type = new_type(cast->typeName, retyping);

		if (OidIsValid(type))
			cast->typeName = makeTypeNameFromOid(IsA(cast->arg, A_Const) ? UNKNOWNOID :
												 getBaseType(type), -1);
	}
	else if (IsA(node, A_Const) && retyping->numbers && retyping->equality &&
			 !((A_Const *) node)->isnull)
	{
		A_Const    *constant = (A_Const *) node;

		if (IsA(&constant->val, Integer))
		{
			char	   *digits = psprintf("%d", intVal(&constant->val));

			constant->val.sval.type = T_String;
			constant->val.sval.sval = digits;
		}
		else if (IsA(&constant->val, Float))
		{
			char	   *digits = castNode(Float, &constant->val)->fval;

			constant->val.sval.type = T_String;
			constant->val.sval.sval = digits;
		}
	}
	raw_expression_tree_walker(node, adapt_walker, (void *) retyping);
}

/* Is it =, <>, IN, or another comparison that asks only whether values are equal? */
static bool
compares_equality(const A_Expr *expr)
{
	const char *name = strVal(llast(expr->name));

	return strcmp(name, "=") == 0 || strcmp(name, "<>") == 0;
}

/*
 * If "name" is the old type of a changed column, return the column's new type, or the array type
 * for an array.  Returns InvalidOid if there is no such column or if constants cannot be converted.
 * A name that no longer resolves matches any old type that has been dropped.
 */
static Oid
new_type(TypeName *name, const Retyping *retyping)
{
	Oid			named = LookupTypeNameOid(NULL, name, true);
	Oid			element = OidIsValid(named) ? get_element_type(named) : InvalidOid;

	for (int i = 0; i < retyping->old->natts; i++)
	{
		Oid			old = retyping->old->types[i];
		Oid			type = present_type(retyping->names->rel, i);

		if (!OidIsValid(old) || !OidIsValid(type) || old == type ||
			(becomes_string(old, type) && !retyping->equality))
			continue;
		if (OidIsValid(named) ? named == old : get_typlen(old) == 0)
			return type;
		if (element == old && OidIsValid(element))
			return get_array_type(type);
	}
	return InvalidOid;
}

/* Return the current type of the column with attribute number i + 1, or InvalidOid if it is gone */
static Oid
present_type(Relation rel, int i)
{
	TupleDesc	desc = RelationGetDescr(rel);

	return i < desc->natts && !TupleDescAttr(desc, i)->attisdropped ?
		TupleDescAttr(desc, i)->atttypid :
		InvalidOid;
}

/* Does the type change from numeric to non-numeric? */
static bool
becomes_string(Oid old, Oid type)
{
	return is_number(old) && !is_number(type);
}

static bool
is_number(Oid type)
{
	char		category;
	bool		preferred;

	if (!OidIsValid(type) || get_typlen(type) == 0)
		return false;
	get_type_category_preferred(type, &category, &preferred);
	return category == TYPCATEGORY_NUMERIC;
}

void
ra_check_retyped_key(int32 stream_id, const RaOldTypes *old)
{
	RaStreamRow *stream = ra_read_stream(stream_id, NULL);
	bool		respelled = false;
	bool		waits;
	RaIdentity	caller;
	ListCell   *lc;

	foreach(lc, stream != NULL ? stream->key : NIL)
	{
		AttrNumber	attno = get_attnum(stream->relid, lfirst(lc));

		respelled |= attno > 0 && attno <= old->natts &&
			TypeCategory(old->types[attno - 1]) != TypeCategory(get_atttype(stream->relid, attno));
	}
	if (!respelled)
		return;
	ra_become(BOOTSTRAP_SUPERUSERID, &caller);
	SPI_connect();
	waits = SPI_execute(psprintf("SELECT FROM risk_alert.review WHERE stream_id OPERATOR(pg_catalog.=) %d"
								 " AND state OPERATOR(pg_catalog.=) 'waiting'", stream_id),
						false, 1) == SPI_OK_SELECT && SPI_processed > 0;
	SPI_finish();
	ra_unbecome(&caller);
	if (waits)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_IN_USE),
				 errmsg("cannot change the type of the key of stream \"%s\" while payments wait for a verdict",
						stream->name),
				 errdetail("Their reviews know them by the key as it is written now."),
				 errhint("SELECT * FROM risk_alert.reviews WHERE stream = %s AND state = 'waiting' "
						 "-- decide these first", quote_literal_cstr(stream->name))));
}
