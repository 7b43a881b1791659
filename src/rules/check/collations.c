/*
 * collations.c
 *	  The collation of features that return a value of their argument, such as lag(mail).
 *
 * Comparisons and list lookups of such a feature use its argument's collation, so they ignore case
 * if the column does.  Everything else uses the default collation, as it always has: stored rules
 * would otherwise begin to fail, because most functions refuse a nondeterministic collation.
 */
#include "postgres.h"

#include "access/relation.h"
#include "catalog/namespace.h"
#include "catalog/pg_collation.h"
#include "nodes/nodeFuncs.h"
#include "utils/lsyscache.h"

#include "base/compat.h"
#include "base/extension.h"
#include "features/eval/identity.h"
#include "rules/check/collations.h"
#include "rules/load/load.h"

/* A feature whose argument is being parsed */
typedef struct Argument
{
	const RaNames *names;
	const RaFeatureRow *row;
	Oid			collation;
	RaStored	stored;
} Argument;

static void parse_argument(void *arg);
static bool comparisons_walker(Node *node, const RaNames *names);
static bool is_comparison(Oid opno);
static Oid	collation_of(const RaNames *names, List *args);


Oid
ra_feature_collation(const RaNames *names, const RaFeatureRow *row)
{
	Argument	argument = {names, row, get_typcollation(row->result_type)};

	if (OidIsValid(argument.collation) && row->value != NULL)
	{
		int			level = ra_settings_enter();

		(void) ra_attempt_stored(&argument.stored, row->owner, parse_argument, &argument);
		ra_settings_leave(level);
	}
	return argument.collation;
}

/* Parse a feature's argument to find its collation; a callback of ra_attempt() */
static void
parse_argument(void *arg)
{
	Argument   *argument = arg;
	const RaFeatureRow *row = argument->row;
	const RaStreamRow *source = row->source_id != 0 ? ra_read_stream(row->source_id, NULL) : NULL;
	RaNames		names = *argument->names;

	if (source != NULL)
		ra_names_load(source, NIL, &names);
	names.with_event = row->last > 0;
	names.stored = &argument->stored;
	argument->collation = exprCollation(ra_expr_parse(&names, row->value, RA_EXPR_VALUE, row->owner));
	if (source != NULL)
		relation_close(names.rel, NoLock);
}

void
ra_apply_feature_collations(const RaNames *names, Node *expr)
{
	(void) comparisons_walker(expr, names);
}

static bool
comparisons_walker(Node *node, const RaNames *names)
{
	if (node == NULL)
		return false;
	if (IsA(node, OpExpr) || IsA(node, DistinctExpr) || IsA(node, NullIfExpr))
	{
		OpExpr	   *op = (OpExpr *) node;

		if (op->inputcollid == DEFAULT_COLLATION_OID && is_comparison(op->opno))
			op->inputcollid = collation_of(names, op->args);
	}
	else if (IsA(node, ScalarArrayOpExpr))
	{
		ScalarArrayOpExpr *op = (ScalarArrayOpExpr *) node;

		if (op->inputcollid == DEFAULT_COLLATION_OID && is_comparison(op->opno))
			op->inputcollid = collation_of(names, op->args);
	}
	else if (IsA(node, FuncExpr))
	{
		FuncExpr   *call = (FuncExpr *) node;

		if (call->inputcollid == DEFAULT_COLLATION_OID && !IsA(llast(call->args), NamedArgExpr) &&
			get_func_namespace(call->funcid) == get_namespace_oid(RA_EXTENSION, true))
		{
			/* in_list() reads the collation of its argument */
			call->inputcollid = collation_of(names, call->args);
			if (call->inputcollid != DEFAULT_COLLATION_OID)
				exprSetCollation(llast(call->args), call->inputcollid);
		}
	}
	return expression_tree_walker(node, comparisons_walker, (void *) names);
}

static bool
is_comparison(Oid opno)
{
	return get_op_btree_interpretation(opno) != NIL;
}

/*
 * Return the collation of the first argument that is a feature with a collation of its own.  Returns the default
 * collation if there is no such argument, or if any argument has a COLLATE clause.
 */
static Oid
collation_of(const RaNames *names, List *args)
{
	Oid			collation = DEFAULT_COLLATION_OID;
	ListCell   *lc;

	foreach(lc, args)
	{
		Node	   *arg = lfirst(lc);

		while (IsA(arg, RelabelType))
			arg = (Node *) ((RelabelType *) arg)->arg;
		if (IsA(arg, CollateExpr))
			return DEFAULT_COLLATION_OID;
		if (IsA(arg, Param) && ((Param *) arg)->paramid <= names->nfeatures &&
			collation == DEFAULT_COLLATION_OID &&
			OidIsValid(names->features[((Param *) arg)->paramid - 1].collation))
			collation = names->features[((Param *) arg)->paramid - 1].collation;
	}
	return collation;
}
