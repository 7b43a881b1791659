/*
 * hops.c
 *	  Compiles features with hops(); see features/compute/hops.c.
 */
#include "postgres.h"

#include "miscadmin.h"
#include "nodes/makefuncs.h"
#include "nodes/nodeFuncs.h"
#include "optimizer/optimizer.h"

#include "features/define/placement.h"
#include "features/reference/reference.h"
#include "rules/check/hops.h"
#include "rules/load/loader.h"

static void check_placement(const RaFeatureSet *fs);
static List *event_conjuncts(Node *filter);
static Node *event_mutator(Node *node, void *context);


void
ra_load_hops(RaLoader *loader, RaFeatureDraft *draft, List *entity, List *lookup, Node *value,
			 Node *filter)
{
	RaFeatureSet *fs = &loader->rs->fs;
	RaFeature  *feature = &draft->feature;
	RaHops	   *hops = MemoryContextAllocZero(fs->cxt, sizeof(RaHops));
	RaEntity	e = {.hops = hops};
	RaLookup	l = {.entity = fs->nentities};
	List	   *of_event = event_conjuncts(filter);
	MemoryContext old;

	check_placement(fs);
	(void) ra_hops_read(draft->row->function, &hops->limits);
	ra_hops_check_columns(&loader->names, entity, lookup, value, &hops->next, &hops->target);
	hops->test.expr = (RaExpression) {true, feature->feature_id, feature->name};
	hops->test.owner = ra_stored_role(&loader->stored);
	hops->event_test = hops->test;
	if (of_event != NIL)
		hops->event_test.filter =
			ra_compile(loader, event_mutator((Node *) make_ands_explicit(of_event), NULL),
					   &fs->nature);
	if (filter != NULL)
		hops->test.filter = ra_compile(loader, event_mutator(filter, NULL), &fs->nature);

	e.columns = ra_load_columns(loader, 1, &linitial_node(Var, entity)->varattno);
	l.columns = ra_load_columns(loader, 1, &linitial_node(Var, lookup)->varattno);
	e.columns.foreign = l.columns.foreign = true;
	e.label = e.columns.names[0];
	e.has_index = ra_entity_has_index(loader->names.rel, 1, e.columns.attnos, fs->time_attno);
	e.max_span = feature->span + feature->span_months * (31 * USECS_PER_DAY);
	old = MemoryContextSwitchTo(fs->cxt);
	e.measures = palloc0(sizeof(RaMeasure));
	hops->event = MakeSingleTupleTableSlot(fs->row->tts_tupleDescriptor, &TTSOpsVirtual);
	MemoryContextSwitchTo(old);

	feature->since = -1;
	feature->include_current = true;
	feature->lookup = fs->nlookups;
	fs->entities[fs->nentities++] = e;
	fs->lookups[fs->nlookups++] = l;
	fs->nature.may_fail = true;
}

/*
 * Refuse hops() if the stream's rows are on several nodes.  _spread_problem() checks that when the feature is defined,
 * but the table can be distributed afterwards.
 */
static void
check_placement(const RaFeatureSet *fs)
{
	if (ra_is_spread(fs))
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("hops cannot be used on a cluster-wide stream or a distributed table"),
				 errdetail("A chain may pass through the rows of any node."),
				 errhint("Define the feature on a table that has all its rows on one node.")));
}

/* Return the conjuncts that read neither the row nor its references.  The filter may be NULL. */
static List *
event_conjuncts(Node *filter)
{
	List	   *conjuncts = NIL;
	ListCell   *lc;

	check_stack_depth();
	if (is_andclause(filter))
	{
		foreach(lc, ((BoolExpr *) filter)->args)
			conjuncts = list_concat(conjuncts, event_conjuncts(lfirst(lc)));
	}
	else if (filter != NULL && !contain_var_clause(filter) &&
			 ra_reference_params(filter, NIL) == NIL)
		conjuncts = list_make1(filter);
	return conjuncts;
}

/* Turn the Params of the event's columns into columns of the inner slot */
static Node *
event_mutator(Node *node, void *context)
{
	const Param *param = (const Param *) node;

	if (node == NULL || !ra_is_event_param(node))
		return node != NULL ? expression_tree_mutator(node, event_mutator, context) : NULL;
	return (Node *) makeVar(INNER_VAR, (AttrNumber) (param->paramid - RA_EVENT_PARAMS),
							param->paramtype, param->paramtypmod, param->paramcollid, 0);
}
