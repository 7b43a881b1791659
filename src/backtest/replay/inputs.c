/*
 * inputs.c
 *	  Finds what a rule set's results depend on, and lets its expressions read an earlier clock.
 *
 * The server's transaction timestamp cannot be set.  So an expression that reads the clock is
 * compiled again, with a parameter in place of each such call.  This is done after planning, and so
 * includes inlined SQL functions such as age(timestamptz).  Other functions cannot be inspected,
 * so they are judged by their declared volatility.
 */
#include "postgres.h"

#include "access/sysattr.h"
#include "access/transam.h"
#include "catalog/pg_language.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_type.h"
#include "executor/executor.h"
#include "miscadmin.h"
#include "nodes/nodeFuncs.h"
#include "optimizer/optimizer.h"
#include "parser/parse_coerce.h"
#include "utils/datetime.h"
#include "utils/fmgroids.h"
#include "utils/formatting.h"
#include "utils/lsyscache.h"
#include "utils/syscache.h"

#include "backtest/replay/inputs.h"
#include "features/compute/hops.h"
#include "features/compute/last.h"
#include "features/define/computed.h"
#include "features/eval/identity.h"
#include "features/reference/reference.h"
#include "rules/load/features/models.h"
#include "rules/load/loader.h"

/* The parameter that replaces now() and similar calls in expressions, so that a replay can set the time */
static ParamExecData clock_param;

/* Context of find_calls() */
typedef struct Search
{
	RaInputs   *inputs;
	const char *caller;
	List	   *functions;		/* the functions that are already noted for this caller */
	bool		reads_clock;
} Search;

static RaInputs examine_rule_set(RaRuleSet *rs, bool replace);
static void add_columns(RaInputs *inputs, const RaFeatureSet *fs, const ExprState *expr);
static bool examine(RaInputs *inputs, const RaRuleSet *rs, const ExprState *expr,
					const char *description);
static bool find_calls(Node *node, Search *search);
static bool note_function(Oid function, void *context);
static bool is_clock(const Node *node);
static bool is_clock_cast(const Node *node);
static ExprState *replace_clock(RaRuleSet *rs, const ExprState *expr, Oid owner);
static Node *clock_mutator(Node *node, void *context);


RaRuleSet *
ra_private_rules(const RaRuleSet *rs)
{
	RaRuleSet  *copy = ra_ruleset_load(rs->fs.stream_id, CurrentMemoryContext);

	if (copy == NULL || copy->broken != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_OBJECT),
				 errmsg("stream \"%s\" does not exist", rs->fs.name)));
	return copy;
}

RaInputs
ra_inputs_of_rules(RaRuleSet **rs, bool is_private)
{
	RaInputs	inputs = examine_rule_set(*rs, is_private);

	if (is_private || inputs.clock_readers == NIL)
		return inputs;
	*rs = ra_private_rules(*rs);
	return examine_rule_set(*rs, true);
}

ExprState *
ra_inputs_add(RaInputs *inputs, RaRuleSet *rs, ExprState *expr, const char *description)
{
	return examine(inputs, rs, expr, description) ? replace_clock(rs, expr, GetUserId()) : expr;
}

void
ra_clock_set(TimestampTz time)
{
	clock_param.value = TimestampTzGetDatum(time);
}

static RaInputs
examine_rule_set(RaRuleSet *rs, bool replace)
{
	RaInputs	inputs = ra_inputs_of_features(&rs->fs);

	for (RaModel *model = rs->models; model < rs->models + rs->nmodels; model++)
	{
		for (int i = 0; i < (int) model->compiled->ninputs; i++)
		{
			RaInput    *input = &model->inputs[i];

			if (examine(&inputs, rs, input->expr,
						psprintf("input %d of model \"%s\"", i + 1, model->expr.name)) && replace)
				input->expr = replace_clock(rs, input->expr, model->owner);
		}
	}
	for (RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
	{
		if (rule->condition != NULL &&
			examine(&inputs, rs, rule->condition, psprintf("rule \"%s\"", rule->expr.name)) &&
			replace)
			rule->condition = replace_clock(rs, rule->condition, rule->owner);
	}
	return inputs;
}

/* Features are immutable, so only their columns and references matter */
RaInputs
ra_inputs_of_features(const RaFeatureSet *fs)
{
	RaInputs	inputs = {.columns = bms_make_singleton(fs->time_attno)};
	ListCell   *lc;

	foreach(lc, ra_feature_expressions(fs))
		add_columns(&inputs, fs, lfirst(lc));
	for (const RaFeature *feature = fs->features; feature < fs->features + fs->nfeatures; feature++)
	{
		inputs.columns = ra_column_reads(fs, inputs.columns, feature->calendar.zone);
		inputs.columns = ra_column_reads(fs, inputs.columns, feature->calendar.anchor);
	}
	for (const RaLookup *lookup = fs->lookups; lookup < fs->lookups + fs->nlookups; lookup++)
	{
		const RaEntity *entity = &fs->entities[lookup->entity];

		inputs.columns = ra_columns_read(fs, &entity->columns, inputs.columns);
		inputs.columns = ra_columns_read(fs, &lookup->columns, inputs.columns);
		if (entity->hops != NULL)
		{
			inputs.columns = bms_add_member(inputs.columns, entity->hops->next);
			inputs.columns = bms_add_member(inputs.columns, entity->hops->target);
		}
		for (int m = 0; m < entity->spec.nmeasures; m++)
		{
			if (entity->measures[m].attno > 0)
				inputs.columns = bms_add_member(inputs.columns, entity->measures[m].attno);
		}
	}
	return inputs;
}

List *
ra_feature_expressions(const RaFeatureSet *fs)
{
	List	   *all = NIL;
	ListCell   *lc;

	foreach(lc, fs->computed)
		all = lappend(all, ((RaComputed *) lfirst(lc))->state);
	for (const RaFeature *feature = fs->features; feature < fs->features + fs->nfeatures; feature++)
	{
		if (feature->last != NULL)
			all = lappend(lappend(all, feature->last->value.value), feature->last->test.filter);
	}
	for (const RaEntity *entity = fs->entities; entity < fs->entities + fs->nentities; entity++)
	{
		if (entity->hops != NULL)
			all = lappend(lappend(all, entity->hops->test.filter), entity->hops->event_test.filter);
		for (int m = 0; m < entity->spec.nmeasures; m++)
			all = lappend(lappend(all, entity->measures[m].value), entity->measures[m].filter);
	}
	return list_difference_ptr(all, list_make1(NULL));
}

/* Add the references and the columns of the event that an expression reads */
static void
add_columns(RaInputs *inputs, const RaFeatureSet *fs, const ExprState *expr)
{
	Bitmapset  *used = NULL;
	ListCell   *lc;

	pull_varattnos((Node *) expr->expr, 1, &used);
	pull_varattnos((Node *) expr->expr, INNER_VAR, &used);	/* for event.x; see
															 * features/compute/last.h */
	foreach(lc, ra_reference_params((Node *) expr->expr, NIL))
		inputs->references |=
			fs->references[ra_paramid_reference(lfirst_node(Param, lc)->paramid)].needs;
	for (int r = 0; r < fs->nreferences; r++)
	{
		if ((inputs->references & (1U << r)) != 0)
			pull_varattnos((Node *) fs->references[r].inputs, 1, &used);
	}
	for (int i = -1; (i = bms_next_member(used, i)) >= 0;)
	{
		if (i + FirstLowInvalidHeapAttributeNumber > 0 &&
			i + FirstLowInvalidHeapAttributeNumber <= fs->row->tts_tupleDescriptor->natts)
			inputs->columns = bms_add_member(inputs->columns,
											 i + FirstLowInvalidHeapAttributeNumber);
	}
}

/* Add an expression's inputs.  Returns true if it reads the clock. */
static bool
examine(RaInputs *inputs, const RaRuleSet *rs, const ExprState *expr, const char *description)
{
	Search		search = {inputs, description, NIL, false};

	add_columns(inputs, &rs->fs, expr);
	inputs->features = bms_join(inputs->features, ra_features_used(rs, expr));
	(void) find_calls((Node *) expr->expr, &search);
	if (search.reads_clock)
		inputs->clock_readers = lappend(inputs->clock_readers, pstrdup(description));
	inputs->by_time |= search.reads_clock;
	return search.reads_clock;
}

static bool
find_calls(Node *node, Search *search)
{
	if (node == NULL)
		return false;
	search->reads_clock |= is_clock(node);
	if (is_clock_cast(node))
		search->inputs->clock_casts = list_append_unique_ptr(search->inputs->clock_casts,
															 (void *) search->caller);
	(void) check_functions_in_node(node, note_function, search);
	return expression_tree_walker(node, find_calls, (void *) search);
}

/*
 * Record a call of current_setting(), or of a user-defined function that is not immutable.
 * Functions in C are not added to the list of calls, since the stable ones mostly depend only on
 * settings.
 */
static bool
note_function(Oid function, void *context)
{
	Search	   *search = context;
	HeapTuple	tuple;
	Form_pg_proc proc;

	if (function == F_CURRENT_SETTING_TEXT || function == F_CURRENT_SETTING_TEXT_BOOL)
		search->inputs->setting_readers = list_append_unique_ptr(search->inputs->setting_readers,
																 (void *) search->caller);
	if (function < FirstNormalObjectId || list_member_oid(search->functions, function))
		return false;
	search->functions = lappend_oid(search->functions, function);
	tuple = SearchSysCache1(PROCOID, ObjectIdGetDatum(function));
	if (!HeapTupleIsValid(tuple))
		elog(ERROR, "cache lookup failed for function %u", function);
	proc = (Form_pg_proc) GETSTRUCT(tuple);
	if (proc->provolatile != PROVOLATILE_IMMUTABLE)
	{
		search->inputs->by_time = true;
		if (proc->prolang != ClanguageId && proc->prolang != INTERNALlanguageId)
		{
			RaStableCall *call = palloc(sizeof(RaStableCall));

			*call = (RaStableCall) {search->caller, function};
			search->inputs->calls = lappend(search->inputs->calls, call);
		}
	}
	ReleaseSysCache(tuple);
	return false;
}

static bool
is_clock(const Node *node)
{
	if (IsA(node, FuncExpr))
	{
		Oid			function = ((const FuncExpr *) node)->funcid;

		return function == F_NOW || function == F_TRANSACTION_TIMESTAMP ||
			function == F_STATEMENT_TIMESTAMP;
	}

	/* an SQLValueFunction reads the clock unless it returns a name, as CURRENT_USER does */
	return IsA(node, SQLValueFunction) && exprType(node) != NAMEOID;
}

/* Is this a cast like 'now'::text::timestamptz, whose input function reads the clock? */
static bool
is_clock_cast(const Node *node)
{
	const Const *arg;
	const char *value;

	if (!IsA(node, CoerceViaIO) || TypeCategory(exprType(node)) != TYPCATEGORY_DATETIME)
		return false;

	/* the planner has already applied the output function to a constant */
	arg = (const Const *) ((const CoerceViaIO *) node)->arg;
	if (!IsA(arg, Const) || arg->constisnull || arg->consttype != CSTRINGOID)
		return false;
	value = DatumGetCString(arg->constvalue);
	value = asc_tolower(value, strlen(value));
	return strstr(value, NOW) || strstr(value, TODAY) || strstr(value, TOMORROW) ||
		strstr(value, YESTERDAY);
}

/*
 * Compile an expression again, with clock_param in place of the clock.  This is done as the expression's owner, because
 * compiling checks the privilege to call its functions.
 */
static ExprState *
replace_clock(RaRuleSet *rs, const ExprState *expr, Oid owner)
{
	RaIdentity	caller;
	ExprState  *state;

	rs->fs.econtext->ecxt_param_exec_vals = &clock_param;
	ra_become(owner, &caller);
	state = ExecInitExpr((Expr *) clock_mutator((Node *) expr->expr, NULL), NULL);
	ra_unbecome(&caller);
	return state;
}

static Node *
clock_mutator(Node *node, void *context)
{
	Param	   *param;

	if (node == NULL)
		return NULL;
	if (!is_clock(node))
		return expression_tree_mutator(node, clock_mutator, context);
	param = makeNode(Param);
	param->paramkind = PARAM_EXEC;
	param->paramtype = TIMESTAMPTZOID;
	param->paramtypmod = -1;
	param->location = -1;
	return coerce_to_target_type(NULL, (Node *) param, TIMESTAMPTZOID, exprType(node),
								 exprTypmod(node), COERCION_EXPLICIT, COERCE_EXPLICIT_CAST, -1);
}
