/*
 * by_name.c
 *	  References whose match compares names.
 *
 * If a match demands a least name_score() between the event and the row, an index of the table's
 * names finds the candidates (row_index.c), and reasons show the words that have matched.
 */
#include "postgres.h"

#include "catalog/namespace.h"
#include "executor/executor.h"
#include "nodes/nodeFuncs.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"

#include "features/define/name_score.h"
#include "features/define/owner.h"
#include "features/eval/trial.h"
#include "features/reference/by_name.h"

static bool is_name_score(const Node *node);
static bool is_call(const Node *node, const char *function);
static bool find_method(const Node *call, RaNameMethod *method);
static Expr *argument(const Node *call, int n);
static bool contains_walker(Node *node, void *unused);
static char *explain_row(RaFeatureSet *fs, RaReference *reference);


bool
ra_name_condition_find(Node *match, int index, RaNameCondition *condition)
{
	const OpExpr *comparison = (const OpExpr *) match;
	Oid			function = IsA(match, OpExpr) ? get_opcode(comparison->opno) : InvalidOid;
	bool		score_first = function == F_FLOAT8GE || function == F_FLOAT8GT;
	const Node *score;
	RaNameMethod method;
	bool		row_first;
	ListCell   *lc;

	foreach(lc, is_andclause(match) ? ((BoolExpr *) match)->args : NIL)
	{
		if (ra_name_condition_find(lfirst(lc), index, condition))
			return true;
	}
	if (!score_first && function != F_FLOAT8LE && function != F_FLOAT8LT)
		return false;
	score = list_nth(comparison->args, !score_first);
	if (!is_name_score(score) || !find_method(score, &method))
		return false;

	/* the score is symmetric up to version 3; version 4 and free text split the first argument */
	row_first = method <= RA_NAME_V3 && ra_reads_row((Node *) argument(score, 0), index);
	*condition = (RaNameCondition) {
		argument(score, row_first), argument(score, !row_first),
		list_nth(comparison->args, score_first), method
	};
	return ra_reads_only_row((Node *) condition->row, index) &&
		!ra_reads_row((Node *) list_make2(condition->event, condition->threshold), index);
}

bool
ra_contains_name_score(Node *expr)
{
	return contains_walker(expr, NULL);
}

static bool
contains_walker(Node *node, void *unused)
{
	return node != NULL &&
		(is_name_score(node) || expression_tree_walker(node, contains_walker, unused));
}

/* Is this a call of a function that scores names? */
static bool
is_name_score(const Node *node)
{
	return is_call(node, "name_score") || is_call(node, "name_score_in_text");
}

/* Is this a call of the extension's function with that name? */
static bool
is_call(const Node *node, const char *function)
{
	const FuncExpr *call = (const FuncExpr *) node;

	return IsA(node, FuncExpr) && list_length(call->args) >= 2 &&
		get_func_namespace(call->funcid) == get_namespace_oid("risk_alert", true) &&
		strcmp(get_func_name(call->funcid), function) == 0;
}

/* Find how a call compares names.  Returns false if its version is not a constant. */
static bool
find_method(const Node *call, RaNameMethod *method)
{
	Node	   *version = (Node *) argument(call, 2);

	*method = is_call(call, "name_score") ? RA_NAME_V3 : RA_NAME_IN_TEXT;
	if (version == NULL)
		return true;
	if (!IsA(version, Const) || ((Const *) version)->constisnull)
		return false;
	*method = ra_name_method(DatumGetInt32(((Const *) version)->constvalue));
	return true;
}

/* Return the argument for parameter number n of a call, or NULL */
static Expr *
argument(const Node *call, int n)
{
	ListCell   *lc;

	foreach(lc, ((const FuncExpr *) call)->args)
	{
		NamedArgExpr *named = IsA(lfirst(lc), NamedArgExpr) ? lfirst(lc) : NULL;

		if ((named != NULL ? named->argnumber : foreach_current_index(lc)) == n)
			return named != NULL ? named->arg : lfirst(lc);
	}
	return NULL;
}

char *
ra_reference_explain_names(RaFeatureSet *fs, RaReference *reference)
{
	char	   *volatile text = NULL;
	RaTrial		trial;

	if (reference->row_serial != fs->row_serial || reference->row == NULL)
		return NULL;

	/* the operands are users' expressions, so a failure must not reach the caller */
	ra_trial_begin(&trial);
	PG_TRY();
	{
		MemoryContextSwitchTo(trial.cxt);
		text = explain_row(fs, reference);
		ra_trial_end(&trial);
	}
	PG_CATCH();
	{
		(void) ra_trial_omit(&trial);
	}
	PG_END_TRY();
	return text;
}

static char *
explain_row(RaFeatureSet *fs, RaReference *reference)
{
	RaIdentity	caller;
	Datum		names[2];
	bool		nulls[2];
	double		score;
	char	   *words;

	ra_owner_become(reference->owner, &caller);
	reference->candidate = reference->row;
	names[0] = ExecEvalExpr(reference->shape.event_name, fs->econtext, &nulls[0]);
	names[1] = ExecEvalExpr(reference->shape.row_name, fs->econtext, &nulls[1]);
	ra_unbecome(&caller);
	if (nulls[0] || nulls[1])
		return NULL;
	words = ra_name_explain(names[0], names[1], reference->shape.method, &score);
	return psprintf("name score %.3f: %s", score, words);
}
