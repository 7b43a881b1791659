/*
 * explain.c
 *	  explain_event() and explain_alert(): show why an event did or did not raise an alert.
 *
 * Each rule's condition is split at AND, OR and NOT, and each part is evaluated separately with the
 * privileges of the rule's owner.  The models follow, with one row for each input.
 *
 * An alert is explained with the rules, the lists and the clock of its time, and with the feature
 * values that it has recorded.  The row and its references are read as they are now.
 *
 * An event that row-level security hides from the caller is reported as nonexistent.  A feature
 * such as lag() reveals values of other rows, so features and models are withheld if any of those
 * rows may be hidden.
 */
#include "postgres.h"

#include "access/table.h"
#include "catalog/pg_type.h"
#include "funcapi.h"
#include "mb/pg_wchar.h"
#include "miscadmin.h"
#include "nodes/nodeFuncs.h"
#include "utils/builtins.h"
#include "utils/datum.h"
#include "utils/float.h"
#include "utils/fmgroids.h"
#include "utils/jsonb.h"
#include "utils/lsyscache.h"
#include "utils/tuplestore.h"

#include "backtest/api/request.h"
#include "backtest/order/ties.h"
#include "backtest/replay/hidden.h"
#include "base/compat.h"
#include "capture/stream.h"
#include "features/define/json.h"
#include "features/define/placement.h"
#include "features/eval/identity.h"
#include "features/eval/trial.h"
#include "rules/api/assess.h"
#include "rules/api/nearest.h"
#include "rules/api/stored_event.h"
#include "rules/api/visible.h"
#include "rules/list/list.h"
#include "rules/load/catalog/config.h"
#include "rules/load/catalog/version.h"
#include "rules/load/features/models.h"
#include "rules/load/load.h"
#include "rules/load/rules/condition.h"
#include "rules/newrow/session_windows.h"
#include "rules/score/rollout.h"
#include "rules/score/waited.h"

#define COLUMNS 10
#define VALUE_MAX 1000			/* longest text shown, in bytes */

#define WITHHELD "row-level security hides rows from which features are computed"

typedef struct Explanation
{
	RaRuleSet  *rs;
	RaNames		names;
	ReturnSetInfo *result;
	bool		withheld;		/* true if the caller may not see features and models */
	RaInputs   *inputs;			/* what the rules read; NULL unless an alert is being explained */
	Jsonb	   *recorded;		/* the feature values that an alert has recorded */

	/* the current rule */
	const RaRuleRow *rule;
	Node	   *condition;
	RaStored	stored;			/* the state of parsing the current rule */
} Explanation;

typedef enum Truth
{
	PART_FALSE, PART_TRUE, PART_UNKNOWN
} Truth;

/* A subexpression of the rule's condition */
typedef struct Part
{
	const Explanation *explanation;
	const struct Part *whole;	/* the parent AND, OR or NOT; NULL at the top */
	Node	   *expr;
	const char *place;
	bool		isnull;
	bool		holds;
	char	   *error;
	char	   *text;
	JsonbParseState *json;
	Jsonb	   *values;
	RaNearest	nearest;
	List	   *parts;
	int			count[3];		/* number of elements of "parts" with each Truth value */
} Part;

PG_FUNCTION_INFO_V1(ra_explain_event);
PG_FUNCTION_INFO_V1(ra_explain_as_of);

static void begin_explanation(Explanation *explanation, FunctionCallInfo fcinfo);
static RaRow score_event(Explanation *explanation, char *key, List *features);
static void explain_alert(Explanation *explanation, char *key, const RaVersion *version,
						  int64 wait);
static void restore_features(void *arg);
static char *scalar_text(const JsonbValue *value);
static void evaluate_models(RaRuleSet *rs, int64 wait);
static RaRow *row_as_screened(const RaFeatureSet *fs, const RaRow *row);
static void explain_rules(Explanation *explanation, const List *rules, int64 wait);
static void explain_rule(Explanation *explanation);
static void parse_rule(void *arg);
static Part *examine(const Explanation *explanation, Node *expr, const Part *whole,
					 const char *place);
static void evaluate(void *arg);
static bool uses_features(Node *node, void *context);
static bool add_values(Node *node, Part *part);
static bool is_json_field(const Node *node);
static bool extracts_json(Oid function);
static Truth combine(const Part *whole, const int *count);
static bool changes_outcome(const Part *part, Truth would_be);
static bool decides(const Part *part);
static void put_all(const Part *part);
static void put_part(const Part *part);
static const char *model_error(const Explanation *explanation, const RaModel *model);
static void explain_model(const Explanation *explanation, const RaModel *model);
static void put_numbers(const Explanation *explanation, const RaModel *model, const char *place,
						const char *text, const char *const *names, const double *numbers,
						const char *category);


/* explain_event(stream text, event_key text) */
Datum
ra_explain_event(PG_FUNCTION_ARGS)
{
	Explanation explanation;
	int32		stream_id;
	RaScore		score;
	RaRow		row;
	List	   *rules;

	begin_explanation(&explanation, fcinfo);
	stream_id = explanation.rs->fs.stream_id;
	row = score_event(&explanation, text_to_cstring(PG_GETARG_TEXT_PP(1)),
					  ra_read_features(stream_id, NULL));
	rules = ra_read_rules(stream_id, NULL);
	explain_rules(&explanation, rules, 0);
	for (int m = 0; m < explanation.rs->nmodels; m++)
		explain_model(&explanation, &explanation.rs->models[m]);
	for (int i = 0; i < explanation.rs->nwaits; i++)
	{
		ra_assess_waited(explanation.rs, &row, explanation.rs->waits[i], &score);
		explain_rules(&explanation, rules, explanation.rs->waits[i]);
	}
	table_close(explanation.names.rel, NoLock);
	PG_RETURN_NULL();
}

/*
 * risk_alert_internal._explain_as_of(stream text, event_key text, version bigint,
 * scored_at timestamptz, wait bigint, features jsonb)
 */
Datum
ra_explain_as_of(PG_FUNCTION_ARGS)
{
	Explanation explanation;
	RaVersion	version = {.number = PG_GETARG_INT64(2)};
	bool		earlier;
	RaInputs	inputs;

	begin_explanation(&explanation, fcinfo);
	earlier = version.number != explanation.rs->fs.version;
	if (earlier)
	{
		ra_check_row_security(explanation.rs->fs.relid);
		explanation.rs = ra_version_load(explanation.rs, version.number, NULL, &version);
	}
	else
	{
		version.features = ra_read_features(explanation.rs->fs.stream_id, NULL);
		version.rules = ra_read_rules(explanation.rs->fs.stream_id, NULL);
	}
	inputs = ra_inputs_of_rules(&explanation.rs, earlier);
	explanation.inputs = &inputs;
	explanation.recorded = PG_GETARG_JSONB_P(5);
	if (!JB_ROOT_IS_OBJECT(explanation.recorded))
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("the features of an alert must be a JSON object")));
	ra_clock_set(PG_GETARG_TIMESTAMPTZ(3));

	/* forget the session's windows: they are keyed by their rule set's address, which may be reused */
	ra_session_windows_forget();
	ra_lists_forget_past();
	PG_TRY();
	{
		ra_lists_at(PG_GETARG_TIMESTAMPTZ(3));
		explain_alert(&explanation, text_to_cstring(PG_GETARG_TEXT_PP(1)), &version,
					  PG_GETARG_INT64(4));
	}
	PG_FINALLY();
	{
		ra_lists_now();
		ra_session_windows_forget();
	}
	PG_END_TRY();
	ra_lists_forget_past();
	PG_RETURN_NULL();
}

static void
begin_explanation(Explanation *explanation, FunctionCallInfo fcinfo)
{
	InitMaterializedSRF(fcinfo, 0);
	*explanation = (Explanation) {
		.rs = ra_backtest_rules(ra_backtest_stream(fcinfo)),
		.result = (ReturnSetInfo *) fcinfo->resultinfo
	};
}

/* Read the event's row and score it.  The caller closes explanation->names.rel. */
static RaRow
score_event(Explanation *explanation, char *key, List *features)
{
	RaFeatureSet *fs = &explanation->rs->fs;
	RaScore		score;
	RaRow		row;
	RaRow	   *screened;

	if (!ra_stored_event(fs, key, &row) || !ra_row_is_visible(fs, &row))
		ereport(ERROR,
				(errcode(ERRCODE_NO_DATA_FOUND),
				 errmsg("stream \"%s\" has no event \"%s\"", fs->name, key),
				 ra_is_spread(fs) && fs->placement->citus == NULL && explanation->inputs == NULL ?
				 errhint("Only this node was searched. Call explain_event() on the node that has "
						 "the row; risk_alert.cluster_alerts shows the node of an alert.") : 0));
	screened = row_as_screened(fs, &row);
	explanation->withheld = !ra_entities_are_visible(fs, &row) ||
		(screened != NULL && !ra_entities_are_visible(fs, screened));

	/*
	 * If features are withheld, do not score the row as the screen saw it, because the choice
	 * between the two results would leak information about hidden rows.
	 */
	ra_assess_stored(explanation->rs, &row, explanation->withheld ? NULL : screened, &score);

	ra_names_load(ra_read_stream(fs->stream_id, NULL), features, &explanation->names);
	explanation->names.references = fs->references;
	explanation->names.nreferences = fs->nreferences;
	return row;
}

static void
explain_alert(Explanation *explanation, char *key, const RaVersion *version, int64 wait)
{
	RaRow		row = score_event(explanation, key, version->features);
	RaScore		score;
	char	   *error;

	if (wait != 0)
		ra_assess_waited(explanation->rs, &row, wait, &score);

	/* if no rule has this wait, it is the row's age in a rescan(), which uses the rules without one */
	if (wait != 0 && ra_next_wait(explanation->rs, wait - 1) != wait)
		wait = 0;
	error = ra_attempt(GetUserId(), restore_features, explanation);
	if (error != NULL)
		ereport(WARNING,
				(errmsg("some features have their present values, not those of the alert"),
				 errdetail("%s", error)));
	evaluate_models(explanation->rs, wait);
	explain_rules(explanation, version->rules, wait);
	for (int m = 0; m < explanation->rs->nmodels; m++)
		explain_model(explanation, &explanation->rs->models[m]);
	table_close(explanation->names.rel, NoLock);
}

/* Replace the computed feature values with the recorded ones */
static void
restore_features(void *arg)
{
	Explanation *explanation = arg;
	RaRuleSet  *rs = explanation->rs;
	TupleTableSlot *slot = rs->fs.values;
	MemoryContext caller =
		MemoryContextSwitchTo(explanation->result->econtext->ecxt_per_tuple_memory);
	int			level = ra_settings_enter();

	for (int f = 0; f < rs->fs.nfeatures; f++)
	{
		const RaFeature *feature = &rs->fs.features[f];
		JsonbValue *value = getKeyJsonValueFromContainer(&explanation->recorded->root,
														 feature->name,
														 (int) strlen(feature->name), NULL);
		Oid			input;
		Oid			param;

		if (value == NULL || value->type == jbvBinary)
			continue;
		getTypeInputInfo(feature->result_type, &input, &param);
		if (value->type != jbvNull)
			slot->tts_values[f] = OidInputFunctionCall(input, scalar_text(value), param, -1);
		slot->tts_isnull[f] = value->type == jbvNull;
	}
	MemoryContextSwitchTo(caller);
	ra_settings_leave(level);
}

static char *
scalar_text(const JsonbValue *value)
{
	if (value->type == jbvString)
		return pnstrdup(value->val.string.val, value->val.string.len);
	if (value->type == jbvBool)
		return pstrdup(value->val.boolean ? "true" : "false");
	return OidOutputFunctionCall(F_NUMERIC_OUT, NumericGetDatum(value->val.numeric));
}

/* Evaluate the models again, with the features that are in the slot */
static void
evaluate_models(RaRuleSet *rs, int64 wait)
{
	RaScore		score = {.fired = palloc(Max(rs->nrules, 1) * sizeof(int))};
	RaTrial		trial;
	int			level;

	if (rs->nmodels == 0)
		return;
	level = ra_settings_enter_scoring();
	ra_trial_begin(&trial);
	PG_TRY();
	{
		ra_score_wait(rs, wait, &score);
	}
	PG_CATCH();
	{
		ra_trial_abandon(&trial);
	}
	PG_END_TRY();
	ra_trial_end(&trial);
	ra_settings_leave(level);
}

/* Return the row without the values that screen() filled in, or NULL if it has none */
static RaRow *
row_as_screened(const RaFeatureSet *fs, const RaRow *row)
{
	Bitmapset  *captured = NULL;
	RaHidden	outputs;

	for (int c = 0; c < fs->ncaptured; c++)
		captured = bms_add_member(captured, fs->captured[c]);
	outputs = ra_hidden_by_screen(fs, captured);
	return ra_hide(&outputs, fs, row);
}

/* Explain each RaRuleRow in "rules" that runs and has this wait, using the feature values in the rule set's slot */
static void
explain_rules(Explanation *explanation, const List *rules, int64 wait)
{
	ListCell   *lc;

	foreach(lc, rules)
	{
		const RaRuleRow *rule = explanation->rule = ra_rule_in_force(explanation->rs, lfirst(lc));

		if ((strcmp(rule->status, "active") == 0 || strcmp(rule->status, "shadow") == 0) &&
			rule->wait.day * USECS_PER_DAY + rule->wait.time == wait)
			explain_rule(explanation);
	}
}

static void
explain_rule(Explanation *explanation)
{
	char	   *error = ra_attempt_stored(&explanation->stored, explanation->rule->owner,
										  parse_rule, explanation);
	Part		unreadable = {.explanation = explanation, .place = "", .isnull = true, .error = error};

	if (error != NULL)
		put_part(&unreadable);
	else
		put_all(examine(explanation, explanation->condition, NULL, ""));
}

static void
parse_rule(void *arg)
{
	Explanation *explanation = arg;
	int			level = ra_settings_enter();

	explanation->names.stored = &explanation->stored;
	explanation->condition = ra_expr_parse(&explanation->names, explanation->rule->condition,
										   RA_EXPR_CONDITION, explanation->rule->owner);
	ra_settings_leave(level);
}

static Part *
examine(const Explanation *explanation, Node *expr, const Part *whole, const char *place)
{
	Part	   *part = palloc0(sizeof(Part));
	int			n = 0;
	ListCell   *lc;

	check_stack_depth();
	part->explanation = explanation;
	part->whole = whole;
	part->expr = expr;
	part->place = place;
	part->isnull = true;
	part->error = ra_attempt(ra_stored_role(&explanation->stored), evaluate, part);
	if (!IsA(expr, BoolExpr))
		return part;
	foreach(lc, ((BoolExpr *) expr)->args)
	{
		Part	   *one = examine(explanation, lfirst(lc), part,
								  psprintf("%s%s%d", place, place[0] != '\0' ? "." : "", ++n));

		part->parts = lappend(part->parts, one);
		part->count[one->isnull ? PART_UNKNOWN : one->holds ? PART_TRUE : PART_FALSE]++;
	}
	return part;
}

static void
evaluate(void *arg)
{
	Part	   *part = arg;
	const Explanation *explanation = part->explanation;
	int			level = ra_settings_enter();
	ExprState  *compiled;
	ExprState  *state;

	part->text = ra_expr_print(&explanation->names, part->expr, RA_EXPR_CONDITION);
	if (explanation->withheld && uses_features(part->expr, NULL))
		ereport(ERROR, (errcode(ERRCODE_INSUFFICIENT_PRIVILEGE), errmsg(WITHHELD)));
	ra_jsonb_push(&part->json, WJB_BEGIN_OBJECT, NULL);
	(void) add_values(part->expr, part);
	part->values = JsonbValueToJsonb(ra_jsonb_push(&part->json, WJB_END_OBJECT, NULL));

	state = compiled = ra_condition_compile(explanation->rs, &explanation->names, part->expr);
	if (explanation->inputs != NULL)
		state = ra_inputs_add(explanation->inputs, explanation->rs, state, "the condition");
	part->holds = ra_condition_holds(explanation->rs, state, &part->isnull);

	/* skip a part that reads the clock, since ra_nearest() would compute its threshold with the present time */
	if (state == compiled)
		ra_nearest(explanation->rs, &explanation->names, part->expr, part->holds, &part->nearest);
	ra_settings_leave(level);
}

/* Tree walker: does the expression use a feature, a model or a reference? */
static bool
uses_features(Node *node, void *context)
{
	return node != NULL &&
		(IsA(node, Param) || expression_tree_walker(node, uses_features, context));
}

/*
 * Tree walker: add the values of the columns and features used by the part to part->json.  A field
 * of a JSON column is shown instead of the whole document.
 */
static bool
add_values(Node *node, Part *part)
{
	RaRuleSet  *rs = part->explanation->rs;
	const RaNames *names = &part->explanation->names;
	RaFeatureSet *fs = &rs->fs;
	const TupleTableSlot *slot = fs->row;
	const char *name = NULL;
	int			i = -1;
	Datum		value = (Datum) 0;
	bool		isnull = true;
	Oid			output;
	bool		varlena;

	if (node == NULL)
		return false;
	if (IsA(node, Var))
	{
		i = ((Var *) node)->varattno - 1;
		name = get_attname(fs->relid, ((Var *) node)->varattno, false);
	}
	else if (is_json_field(node))
	{
		name = ra_expr_print(names, node, RA_EXPR_CONDITION);
		value = ra_condition_value(rs, ra_condition_compile(rs, names, node), &isnull);
		if (!isnull)
			value = datumCopy(value, false, -1);
	}
	else if (ra_is_reference_param(node))
	{
		name = ra_reference_column_name(fs->references, ((Param *) node)->paramid);
		value = ra_reference_shown(fs, ((Param *) node)->paramid, &isnull);
	}
	else if (IsA(node, Param))
	{
		slot = fs->values;
		name = names->features[((Param *) node)->paramid - 1].name;
		i = ra_value_index(fs, name);
		if (i < 0)
			return false;
	}
	else
		return expression_tree_walker(node, add_values, (void *) part);
	if (i >= 0)
	{
		value = slot->tts_values[i];
		isnull = slot->tts_isnull[i];
	}

	ra_json_string(&part->json, WJB_KEY, name);
	getTypeOutputInfo(exprType(node), &output, &varlena);
	if (isnull)
		ra_json_null(&part->json);
	else
		ra_json_value(&part->json, value, getBaseType(exprType(node)), output, VALUE_MAX);
	return false;
}

/* Is this a path of constant keys into a JSON column, written with operators or subscripts? */
static bool
is_json_field(const Node *node)
{
	const Node *document;
	const List *keys;
	ListCell   *lc;

	check_stack_depth();
	if (IsA(node, SubscriptingRef) && ((SubscriptingRef *) node)->refcontainertype == JSONBOID)
	{
		document = (Node *) ((SubscriptingRef *) node)->refexpr;
		keys = ((SubscriptingRef *) node)->refupperindexpr;
	}
	else if (IsA(node, OpExpr) && extracts_json(get_opcode(((OpExpr *) node)->opno)))
	{
		document = linitial(((OpExpr *) node)->args);
		keys = list_make1(lsecond(((OpExpr *) node)->args));
	}
	else
		return false;
	foreach(lc, keys)
	{
		if (!IsA(lfirst(lc), Const))
			return false;
	}
	if (IsA(document, RelabelType))
		document = (Node *) ((RelabelType *) document)->arg;
	return IsA(document, Var) || is_json_field(document);
}

/* Is this the function of one of the operators ->, ->>, #> and #>> for json or jsonb? */
static bool
extracts_json(Oid function)
{
	static const Oid functions[] = {
		F_JSON_ARRAY_ELEMENT, F_JSON_ARRAY_ELEMENT_TEXT, F_JSON_EXTRACT_PATH,
		F_JSON_EXTRACT_PATH_TEXT, F_JSON_OBJECT_FIELD, F_JSON_OBJECT_FIELD_TEXT,
		F_JSONB_ARRAY_ELEMENT, F_JSONB_ARRAY_ELEMENT_TEXT, F_JSONB_EXTRACT_PATH,
		F_JSONB_EXTRACT_PATH_TEXT, F_JSONB_OBJECT_FIELD, F_JSONB_OBJECT_FIELD_TEXT
	};

	for (int i = 0; i < lengthof(functions); i++)
	{
		if (functions[i] == function)
			return true;
	}
	return false;
}

/* Return the value of an AND, OR or NOT with these numbers of false, true and unknown operands */
static Truth
combine(const Part *whole, const int *count)
{
	switch (((BoolExpr *) whole->expr)->boolop)
	{
		case AND_EXPR:
			return count[PART_FALSE] > 0 ? PART_FALSE :
				count[PART_UNKNOWN] > 0 ? PART_UNKNOWN : PART_TRUE;
		case OR_EXPR:
			return count[PART_TRUE] > 0 ? PART_TRUE :
				count[PART_UNKNOWN] > 0 ? PART_UNKNOWN : PART_FALSE;
		default:
			return count[PART_UNKNOWN] > 0 ? PART_UNKNOWN :
				count[PART_TRUE] > 0 ? PART_FALSE : PART_TRUE;
	}
}

/* Would the rule's outcome change if only this part had the value would_be? */
static bool
changes_outcome(const Part *part, Truth would_be)
{
	Truth		was = part->isnull ? PART_UNKNOWN : part->holds ? PART_TRUE : PART_FALSE;

	for (const Part *whole = part->whole; whole != NULL; whole = whole->whole)
	{
		int			count[3];

		memcpy(count, whole->count, sizeof(count));
		count[was]--;
		count[would_be]++;
		was = combine(whole, whole->count);
		would_be = combine(whole, count);
	}
	return (was == PART_TRUE) != (would_be == PART_TRUE);
}

static bool
decides(const Part *part)
{
	return changes_outcome(part, PART_TRUE) || changes_outcome(part, PART_FALSE);
}

static void
put_all(const Part *part)
{
	ListCell   *lc;

	put_part(part);
	foreach(lc, part->parts)
		put_all(lfirst(lc));
}

/* Emit (rule, part, condition, holds, values, error, decides, actual, threshold, nearest) */
static void
put_part(const Part *part)
{
	const Explanation *explanation = part->explanation;
	const char *texts[] = {part->error, part->nearest.actual, part->nearest.threshold,
	part->nearest.nearest};
	static const int places[] = {5, 7, 8, 9};
	Datum		values[COLUMNS] = {0};
	bool		nulls[COLUMNS] = {false};

	values[0] = CStringGetTextDatum(explanation->rule->name);
	values[1] = CStringGetTextDatum(part->place);
	values[2] = CStringGetTextDatum(part->text != NULL ? part->text
									: explanation->rule->condition);
	nulls[3] = part->isnull;
	values[3] = BoolGetDatum(part->holds);
	nulls[4] = part->values == NULL;
	if (!nulls[4])
		values[4] = JsonbPGetDatum(part->values);
	nulls[6] = part->error != NULL;
	values[6] = BoolGetDatum(!nulls[6] && decides(part));
	for (int i = 0; i < lengthof(places); i++)
	{
		nulls[places[i]] = texts[i] == NULL;
		if (texts[i] != NULL)
			values[places[i]] = CStringGetTextDatum(texts[i]);
	}
	tuplestore_putvalues(explanation->result->setResult, explanation->result->setDesc, values,
						 nulls);
}


/*
 * Models
 */

/* Return why the model's numbers cannot be shown, or NULL */
static const char *
model_error(const Explanation *explanation, const RaModel *model)
{
	return explanation->withheld ? WITHHELD : ra_model_error(explanation->rs, model);
}

static void
explain_model(const Explanation *explanation, const RaModel *model)
{
	static const char *const of_model[] = {"probability", "margin", "base"};
	static const char *const of_input[] = {"value", "contribution", "share"};
	const RaRuleSet *rs = explanation->rs;
	uint32		n = model_error(explanation, model) == NULL ? model->compiled->ninputs : 0;
	const RaContribution *all = n > 0 ? ra_model_contributions(rs, model) : NULL;
	double		margin = model->margins[rs->model_place];
	double		base = margin;
	int			level = ra_settings_enter();

	for (uint32 i = 0; i < n; i++)
		base -= all[i].margin;
	put_numbers(explanation, model, "model", psprintf("version %d", model->version), of_model,
				(double[]) {ra_model_says(rs, model), margin, base}, NULL);
	for (uint32 i = 0; i < n; i++)
	{
		int			input = all[i].input;
		double		value = ra_model_inputs(rs, model)[input];
		const char *category = NULL;

		if (ra_model_input_kind(model->compiled, input) == RA_INPUT_TEXT)
			category = ra_model_category(model->compiled, input, value);
		put_numbers(explanation, model, psprintf("input %d", input + 1), model->inputs[input].text,
					of_input, (double[]) {value, all[i].margin, all[i].share}, category);
	}
	ra_settings_leave(level);
}

/*
 * Emit a row with three named numbers in "values", or with the model's error.  A category, in
 * UTF-8, is shown instead of the first number.
 */
static void
put_numbers(const Explanation *explanation, const RaModel *model, const char *place,
			const char *text, const char *const *names, const double *numbers, const char *category)
{
	const char *error = model_error(explanation, model);
	JsonbParseState *json = NULL;
	Datum		values[COLUMNS] = {CStringGetTextDatum(model->expr.name),
	CStringGetTextDatum(place), CStringGetTextDatum(text)};
	bool		nulls[COLUMNS];

	ra_jsonb_push(&json, WJB_BEGIN_OBJECT, NULL);
	for (int i = 0; i < 3; i++)
	{
		ra_json_string(&json, WJB_KEY, names[i]);
		if (i == 0 && category != NULL)
			ra_json_string(&json, WJB_VALUE, pg_any_to_server(category, strlen(category), PG_UTF8));
		else if (isnan(numbers[i]))
			ra_json_null(&json);
		else
			ra_json_value(&json, Float8GetDatum(numbers[i]), FLOAT8OID, F_FLOAT8OUT, 0);
	}
	if (error == NULL)
		values[4] = JsonbPGetDatum(JsonbValueToJsonb(ra_jsonb_push(&json, WJB_END_OBJECT, NULL)));
	else
		values[5] = CStringGetTextDatum(error);
	for (int c = 0; c < COLUMNS; c++)
		nulls[c] = values[c] == (Datum) 0;
	tuplestore_putvalues(explanation->result->setResult, explanation->result->setDesc, values,
						 nulls);
}
