/*
 * list_tests.c
 *	  Finds the calls of in_list() in a rule's condition, for approvals.
 *
 * An approval lifts only the hits that its analyst has seen.  For most rules, it is enough to know
 * that the rule has fired.  But in_list(a, x) OR in_list(b, y) can get a second hit while it fires
 * already.  So a call that the rule can fire without is also compiled on its own, and a review
 * records which of these calls were true (screen/review/details.c).
 */
#include "postgres.h"

#include "nodes/nodeFuncs.h"

#include "rules/load/loader.h"
#include "rules/parse/list_calls.h"

/* Where the walk through a condition is */
typedef struct Walk
{
	RaLoader   *loader;
	RaRule	   *rule;
	bool		optional;		/* true below anything but AND */
	bool		negated;		/* true if being on a list speaks for the row here */
} Walk;

static bool find_calls(Node *node, void *arg);
static bool negates(const Node *node);
static void add_call(const Walk *walk, Node *call);

void
ra_load_list_tests(RaLoader *loader, RaRule *rule, Node *condition)
{
	if (rule->reads_list)
		(void) find_calls(condition, &(Walk) {loader, rule});
}

static bool
find_calls(Node *node, void *arg)
{
	Walk		below = *(Walk *) arg;

	if (node == NULL)
		return false;
	if (IsA(node, FuncExpr) && ra_is_list_call((FuncExpr *) node))
		add_call(arg, node);
	below.optional |= !is_andclause(node);
	below.negated ^= negates(node);
	return expression_tree_walker(node, find_calls, &below);
}

static bool
negates(const Node *node)
{
	const BooleanTest *test = (const BooleanTest *) node;

	return is_notclause(node) || (IsA(node, BooleanTest) &&
								  (test->booltesttype == IS_NOT_TRUE || test->booltesttype == IS_FALSE));
}

/* Note the columns that a call looks up, and compile it if it may be a hit of its own */
static void
add_call(const Walk *walk, Node *call)
{
	RaRuleSet  *rs = walk->loader->rs;
	RaRule	   *rule = walk->rule;
	ExprState  *test = walk->optional && !walk->negated ?
		ra_compile(walk->loader, copyObject(call), &(RaNature) {0}) : NULL;
	MemoryContext caller = MemoryContextSwitchTo(rs->fs.cxt);

	rule->listed_columns = ra_columns_behind(&rs->fs, call, rule->listed_columns);

	/* a screen does not compute all features */
	if (test != NULL && bms_is_empty(ra_features_used(rs, test)))
	{
		RaListTest *added = palloc(sizeof(RaListTest));

		*added = (RaListTest) {test, nodeToString(call)};
		rule->list_tests = lappend(rule->list_tests, added);
	}
	MemoryContextSwitchTo(caller);
}
