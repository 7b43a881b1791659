/*
 * score.c
 *	  Rules over a row and its features: score, decision, reasons.
 *
 * A condition is an ExprState over two virtual slots: evaluating it costs well
 * below a microsecond.  What can go wrong is the rule author's: an error, or a
 * function that takes too long.
 *
 * Errors and time-outs.  A rule that fails does not fire for the event at hand.  Evaluation
 * goes on with the next rule: the trial (features/eval/trial.h) sees to it that nobody else is
 * concerned.  A rule that ran out of time is tried once more first, since what it had to wait
 * for, or to read in, may be there by now.  So is one that counts for a share of the entities: to
 * find out whether it counts for this one costs more than most rules, so that is done only for a
 * rule that fires, and before one that has failed is tried again.  A rule whose change is being
 * rolled out is the exception: the entity is looked at first, so that a faulty new condition cannot
 * fail for the entities that keep the former one.
 *
 * Which rules are evaluated at all is guard.c's business; for the others it is
 * known that they don't fire.
 */
#include "postgres.h"

#include <math.h>

#include "catalog/pg_type.h"
#include "executor/executor.h"
#include "mb/pg_wchar.h"
#include "miscadmin.h"
#include "port/pg_bitutils.h"
#include "portability/instr_time.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/fmgrprotos.h"
#include "utils/jsonb.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"

#include "base/compat.h"
#include "features/compute/hops.h"
#include "features/define/computed.h"
#include "features/define/json.h"
#include "features/define/placement.h"
#include "features/eval/identity.h"
#include "features/eval/trial.h"
#include "features/reference/by_name.h"
#include "rules/load/features/models.h"
#include "rules/score/decision.h"
#include "rules/score/guard.h"
#include "rules/score/rollout.h"
#include "rules/score/score.h"
#include "rules/score/shown.h"
#include "rules/score/suspend.h"
#include "rules/score/unknown.h"

/* Bytes of a value that a reason shows at most */
#define REASON_VALUE_MAX 200

/* Inputs of a model that a reason names at most */
#define REASON_INPUTS 3

/* Bytes of a text that the features' snapshot keeps at most: jsonb has room for 256 MB */
#define FEATURE_TEXT_MAX (1024 * 1024)

/* An entity with more bytes is shown by so many characters, and a digest of the whole */
#define ENTITY_MAX 10000
#define ENTITY_SHOWN 100

const char *const ra_decision_names[] = {"approve", "challenge", "review", "deny"};
const char *const ra_severity_names[] = {"low", "medium", "high", "critical"};

static void score_rules(RaRuleSet *rs, int64 wait, RaScore *result);
static void try_rules(RaRuleSet *rs, bool evaluate, RaScore *result);
static bool has_effect(const RaRule *rule);
static void evaluate_rules(RaRuleSet *rs, RaScore *result);
static void note_fired(RaRuleSet *rs, RaScore *result, int i);
static void note_unusable(const RaRuleSet *rs, RaScore *result);
static bool evaluate_parts(RaRuleSet *rs, RaRule *rule, RaFetched *fetched);
static bool rule_evaluate(RaRuleSet *rs, RaRule *rule, ExprState *condition);
static void show_reference(RaFeatureSet *fs, RaReasonPart *part, bool plain, StringInfo text);
static void show_expression(RaFeatureSet *fs, RaReasonPart *part, bool plain, StringInfo text);
static void show_matched_words(RaFeatureSet *fs, const RaRule *rule, StringInfo text);
static void add_reference(RaFeatureSet *fs, int index, JsonbParseState **json);
static void name_inputs(const RaRuleSet *rs, const RaRule *rule, StringInfo text);
static char *short_entity(const char *entity, int len);

/* The first rule of the set with at least this index, or -1 */
static inline int
next_candidate(const uint64 *candidates, int nwords, int i)
{
	int			w = i / 64;
	uint64		bits;

	if (w >= nwords)
		return -1;
	bits = candidates[w] & (~UINT64CONST(0) << (i % 64));
	while (bits == 0)
	{
		if (++w >= nwords)
			return -1;
		bits = candidates[w];
	}
	return w * 64 + pg_rightmost_one_pos64(bits);
}

void
ra_score_rules(RaRuleSet *rs, RaScore *result)
{
	ra_score_wait(rs, 0, result);
}

void
ra_score_among(RaRuleSet *rs, uint64 candidates, RaScore *result)
{
	ra_score_begin(result);
	result->candidates = &candidates;
	result->nwords = 1;
	result->chosen = true;
	if (candidates != 0)
		try_rules(rs, true, result);
	result->candidates = NULL;
	ra_score_end(rs, result);
}

void
ra_score_wait(RaRuleSet *rs, int64 wait, RaScore *result)
{
	if (rs->nmodels > 0)
	{
		ra_models_take(rs, 0);
		ra_models_predict(rs, 1);
		ra_models_store(rs, 0);
	}
	score_rules(rs, wait, result);
}

void
ra_score_predicted(RaRuleSet *rs, RaScore *result)
{
	score_rules(rs, 0, result);
}

void
ra_score_begin(RaScore *result)
{
	*result = (RaScore) {.fired = result->fired, .lead = -1, .failed = -1};
}

void
ra_score_chosen(RaRuleSet *rs, const Bitmapset *rules, RaScore *result)
{
	int			nwords = rs->nrules / 64 + 1;
	uint64	   *words = palloc0(nwords * sizeof(uint64));

	for (int i = -1; (i = bms_next_member(rules, i)) >= 0;)
		words[i / 64] |= UINT64CONST(1) << (i % 64);
	result->candidates = words;
	result->nwords = nwords;
	result->chosen = true;
	result->rule = 0;
	try_rules(rs, true, result);
	result->candidates = NULL;
	pfree(words);
}

uint64 *
ra_score_select(RaRuleSet *rs, RaScore *result)
{
	uint64	   *copy;

	try_rules(rs, false, result);
	copy = palloc(result->nwords * sizeof(uint64));
	result->candidates = memcpy(copy, result->candidates, result->nwords * sizeof(uint64));
	return copy;
}

bool
ra_score_resume(RaRuleSet *rs, RaScore *result)
{
	if (result->fetched != NULL)
		result->fetched->needed = NULL;
	try_rules(rs, true, result);
	return result->fetched == NULL || result->fetched->needed == NULL;
}

bool
ra_gate_is_open(const RaRuleSet *rs, const RaRule *rule)
{
	bool		isnull;

	if (rule->idle)
		return false;
	return rule->gate == NULL || rule->suspended ||
		(DatumGetBool(ExecEvalExprSwitchContext(rule->gate, rs->fs.econtext, &isnull)) && !isnull);
}

void
ra_score_end(const RaRuleSet *rs, RaScore *result)
{
	result->score = Max(0, Min(100, result->total));
	ra_decide(rs, result);
}

static void
score_rules(RaRuleSet *rs, int64 wait, RaScore *result)
{
	ra_score_begin(result);
	result->wait = wait;
	if (wait != 0)
		result->candidates = ra_guard_all(rs, &result->nwords);
	try_rules(rs, true, result);
	ra_score_end(rs, result);
}

/*
 * If result->candidates is NULL, set it to the rules that the guards let through.  Then, if asked,
 * evaluate them from result->rule on, and catch their errors.
 */
static void
try_rules(RaRuleSet *rs, bool evaluate, RaScore *result)
{
	MemoryContext cxt = CurrentMemoryContext;
	volatile bool done = false;

	result->again = false;
	while (!done)
	{
		PG_TRY();
		{
			if (result->candidates == NULL)
			{
				result->candidates = ra_guard_candidates(rs, &result->nwords);
				if (ra_guard_is_blind(rs))
					result->candidates = ra_guard_all(rs, &result->nwords);
			}
			if (evaluate)
				evaluate_rules(rs, result);
			done = true;
		}
		PG_CATCH();
		{
			RaFailure	failure;

			ra_trial_failed(&failure, cxt);
			if (result->fetched != NULL)
				result->fetched->part = 0;
			if (result->candidates == NULL)
			{
				/* a value that can't be read: let each rule find out for itself */
				result->candidates = ra_guard_all(rs, &result->nwords);
			}
			else if (!result->again &&
					 (failure.out_of_time || rs->rules[result->rule].rollout < 100))
				result->again = true;
			else
			{
				result->nfailed++;
				if (has_effect(&rs->rules[result->rule]))
					ra_note_unknown(rs, result, result->rule, failure.sqlerrcode, failure.message);
				if (has_effect(&rs->rules[result->rule]) && failure.kind == RA_ERROR_NOT_NOW)
					result->owed = bms_add_member(result->owed, result->rule);
				ra_count_rule_error(rs, &rs->rules[result->rule], &failure);
				result->rule++;
				result->again = false;
			}
		}
		PG_END_TRY();
	}
}

/* Go on with result->rule, which tells after an error whose it was */
static void
evaluate_rules(RaRuleSet *rs, RaScore *result)
{
	Oid			as = InvalidOid;	/* whose rights are in force */
	RaIdentity	save;
	int			i = result->rule;

	while ((i = next_candidate(result->candidates, result->nwords, i)) >= 0)
	{
		RaRule	   *rule = &rs->rules[i];
		bool		fired;

		result->rule = i++;
		if (rule->wait != result->wait || rule->idle ||
			(rs->active_only && rule->status != RA_RULE_ACTIVE))
			continue;
		if (unlikely(rule->suspended || rule->condition == NULL))
		{
			note_unusable(rs, result);
			continue;
		}

		/* rules mostly have one owner: change identity as seldom as possible */
		if (rule->owner != as)
		{
			if (OidIsValid(as))
				ra_unbecome(&save);
			ra_become_to_evaluate(rule->owner, &rs->nature, &save);
			as = rule->owner;
		}

		rule->included = true;
		if (unlikely(rule->changing) && !ra_rollout_includes(rs, rule))
		{
			result->again = false;
			continue;
		}
		if (!result->again)
		{
			rule->evaluated++;
			rule->let_through += !result->chosen;
		}
		if (result->again)
			rule->included = ra_rollout_includes(rs, rule);
		if (result->fetched != NULL ? result->fetched->timed :
			rule->samples++ % RA_TIME_SAMPLE == 0)
		{
			instr_time	start,
						end;

			INSTR_TIME_SET_CURRENT(start);
			fired = evaluate_parts(rs, rule, result->fetched);
			INSTR_TIME_SET_CURRENT(end);
			INSTR_TIME_SUBTRACT(end, start);
			rule->time_ns += INSTR_TIME_GET_DOUBLE(end) * 1e9 * RA_TIME_SAMPLE;
		}
		else
			fired = evaluate_parts(rs, rule, result->fetched);
		if (result->fetched != NULL && result->fetched->needed != NULL)
			break;
		result->again = false;
		if (unlikely(rule->errors_in_row > 0 || rule->expr.hung > 0))
			rule->errors_in_row = rule->expr.hung = 0;
		if (fired)
		{
			rule->included = rule->changing || ra_rollout_includes(rs, rule);
			note_fired(rs, result, result->rule);
		}
	}
	if (OidIsValid(as))
		ra_unbecome(&save);
}

/* Does the rule have a say about the event at hand?  Others are only counted. */
static bool
has_effect(const RaRule *rule)
{
	return rule->status == RA_RULE_ACTIVE && rule->included;
}

/* Rule number i has fired */
static void
note_fired(RaRuleSet *rs, RaScore *result, int i)
{
	RaRule	   *rule = &rs->rules[i];
	int			at;

	rule->fired++;
	if (!has_effect(rule))
	{
		result->fired[rs->nrules - ++result->nshadow] = i;
		return;
	}
	result->total += rule->worth;
	result->severity = Max(result->severity, rule->severity);

	/* keep fired rules in order: most points first, then by name */
	for (at = result->nfired++; at > 0; at--)
	{
		RaRule	   *before = &rs->rules[result->fired[at - 1]];

		if (before->worth > rule->worth ||
			(before->worth == rule->worth && strcmp(before->expr.name, rule->expr.name) <= 0))
			break;
		result->fired[at] = result->fired[at - 1];
	}
	result->fired[at] = i;
}

void
ra_score_count(RaRuleSet *rs, int nfired, const int32 *fired)
{
	for (int i = 0; i < rs->nrules; i++)
	{
		RaRule	   *rule = &rs->rules[i];

		if (rule->former)
			continue;
		if (rule->condition != NULL && !rule->suspended && ra_rule_is_screened(rule))
			rule->evaluated++;
		for (int f = 0; f < nfired; f++)
			rule->fired += rule->expr.id == fired[f];
	}
}

/*
 * The rule under way is suspended or could not be loaded.  Such a rule may not have its entity, so
 * it is unknown for all events unless its rollout is 0.
 */
static void
note_unusable(const RaRuleSet *rs, RaScore *result)
{
	const RaRule *rule = &rs->rules[result->rule];

	if (rule->status != RA_RULE_ACTIVE || (rule->rollout == 0 && !rule->former))
		return;
	result->owed = bms_add_member(result->owed, result->rule);
	if (rule->error != NULL)
		ra_note_unknown(rs, result, result->rule, rule->errcode, rule->error);
	else
		ra_note_unknown(rs, result, result->rule, ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE,
						"it is suspended");
}

/* Does the rule fire?  With "fetched", stop at a part whose features are missing, and say so. */
static inline bool
evaluate_parts(RaRuleSet *rs, RaRule *rule, RaFetched *fetched)
{
	bool		fired = true;

	if (fetched == NULL)
		return rule_evaluate(rs, rule, rule->condition);
	for (; fired && fetched->part < list_length(rule->parts); fetched->part++)
	{
		const RaRulePart *part = list_nth(rule->parts, fetched->part);

		for (int f = -1; (f = bms_next_member(part->features, f)) >= 0;)
		{
			fetched->used[f] = true;
			if (!fetched->known[f])
				fetched->needed = part->features;
		}
		if (fetched->needed != NULL)
			return false;
		fired = rule_evaluate(rs, rule, part->test);
	}
	fetched->part = 0;
	return fired;
}

/* Evaluate a rule's condition or a part of it.  The caller has become the rule's owner. */
static bool
rule_evaluate(RaRuleSet *rs, RaRule *rule, ExprState *condition)
{
	bool		isnull;
	Datum		d;

	ra_evaluation_begin(&rule->expr);
	if (unlikely(rs->model_failed))
		ra_models_require(rs, rule->models);
	if (unlikely(rs->fs.hops != NULL))
		ra_hops_require(&rs->fs, rule->hops);
	d = ExecEvalExprSwitchContext(condition, rs->fs.econtext, &isnull);
	ra_evaluation_end();
	rule->worth = rule->points;
	if (rule->graded != NULL && !isnull)
	{
		rule->worth = (int) rint(rule->points * ra_model_says(rs, rule->graded));
		return DatumGetBool(d) && (rule->worth != 0 || rule->decides);
	}
	return !isnull && DatumGetBool(d);
}

Jsonb *
ra_score_reasons(RaRuleSet *rs, const RaScore *score, bool plain)
{
	JsonbParseState *json = NULL;
	const char *missing = ra_missing_nodes(&rs->fs);
	int			i;

	ra_jsonb_push(&json, WJB_BEGIN_ARRAY, NULL);
	for (i = 0; i < score->nfired; i++)
	{
		RaRule	   *rule = &rs->rules[score->fired[i]];
		StringInfoData text;
		int			p;

		initStringInfo(&text);
		for (p = 0; p < rule->nreason; p++)
		{
			RaReasonPart *part = &rule->reason[p];
			TupleTableSlot *slot = part->column > 0 ? rs->fs.row : rs->fs.values;
			int			a = part->column > 0 ? part->column - 1 : -part->column - 1;
			char	   *value = NULL;

			appendStringInfoString(&text, part->literal);
			if (part->reference != 0)
				show_reference(&rs->fs, part, plain || score->partial, &text);
			if (part->source != NULL)
				show_expression(&rs->fs, part, plain || score->partial, &text);
			if (part->column == 0)
				continue;
			if (slot->tts_isnull[a])
				appendStringInfoString(&text, "null");
			else if (plain)
				appendStringInfoChar(&text, '?');
			else if (part->column < 0 && ra_hops_is_unknown(&rs->fs, a))
				appendStringInfoString(&text, "unknown");
			else
			{
				if (part->column < 0)
					value = ra_shown_text(rs, rule, a);
				if (value == NULL)
					value = OutputFunctionCall(&part->output, slot->tts_values[a]);
				ra_clip(&text, value, REASON_VALUE_MAX);
			}
		}
		if (rule->explained != NULL && rule->worth > 0)
			name_inputs(rs, rule, &text);
		if (rule->shown_names != 0 && !plain && !score->partial)
			show_matched_words(&rs->fs, rule, &text);
		if (missing != NULL && rule->lookups != NULL)
			appendStringInfo(&text, " (without the rows of %s)", missing);
		ra_jsonb_push(&json, WJB_BEGIN_OBJECT, NULL);
		ra_json_string(&json, WJB_KEY, "rule");
		ra_json_string(&json, WJB_VALUE, rule->expr.name);
		ra_json_string(&json, WJB_KEY, "points");
		ra_json_value(&json, Int32GetDatum(rule->worth), INT4OID, InvalidOid, 0);
		ra_json_string(&json, WJB_KEY, "text");
		ra_json_string(&json, WJB_VALUE, text.data);
		if (rule->decides)
		{
			ra_json_string(&json, WJB_KEY, "decision");
			ra_json_string(&json, WJB_VALUE, ra_decision_names[rule->decision]);
		}
		if (rule->former)
		{
			ra_json_string(&json, WJB_KEY, "former");
			ra_json_value(&json, BoolGetDatum(true), BOOLOID, F_BOOLOUT, 0);
		}
		else if (rule->rollout < 100)
		{
			ra_json_string(&json, WJB_KEY, "rollout");
			ra_json_value(&json, Int32GetDatum(rule->rollout), INT4OID, InvalidOid, 0);
		}
		ra_jsonb_push(&json, WJB_END_OBJECT, NULL);
	}
	return JsonbValueToJsonb(ra_jsonb_push(&json, WJB_END_ARRAY, NULL));
}

static void
show_reference(RaFeatureSet *fs, RaReasonPart *part, bool plain, StringInfo text)
{
	bool		isnull = false;
	Datum		value = plain ? (Datum) 0 : ra_reference_shown(fs, part->reference, &isnull);

	if (plain || isnull)
		appendStringInfoString(text, plain ? "?" : "null");
	else
		ra_clip(text, OutputFunctionCall(&part->output, value), REASON_VALUE_MAX);
}

/* Append the value of an expression, which is null if it fails or could not be loaded */
static void
show_expression(RaFeatureSet *fs, RaReasonPart *part, bool plain, StringInfo text)
{
	bool		isnull = true;
	Datum		value = plain || part->computed == NULL ? (Datum) 0 :
		ra_computed_value(fs, part->computed, NULL, &isnull);

	if (isnull)
		appendStringInfoString(text, plain ? "?" : "null");
	else
		ra_clip(text, OutputFunctionCall(&part->output, value), REASON_VALUE_MAX);
}

/* Append " (name score 0.812: ...)" for each reference of the rule that has found a row by name */
static void
show_matched_words(RaFeatureSet *fs, const RaRule *rule, StringInfo text)
{
	for (int r = 0; r < fs->nreferences; r++)
	{
		const char *words = (rule->shown_names & (1U << r)) == 0 ? NULL :
			ra_reference_explain_names(fs, &fs->references[r]);

		if (words == NULL)
			continue;
		appendStringInfoString(text, " (");
		ra_clip(text, words, 2 * REASON_VALUE_MAX);
		appendStringInfoChar(text, ')');
	}
}

/* ": amount +31, card_tx_1h +12": the rule's points, shared among what has raised the margin */
static void
name_inputs(const RaRuleSet *rs, const RaRule *rule, StringInfo text)
{
	const RaModel *model = rule->explained;
	const RaContribution *most = ra_model_contributions(rs, model);

	for (uint32 i = 0; i < Min(model->compiled->ninputs, REASON_INPUTS); i++)
	{
		int			points = (int) rint(rule->worth * most[i].share);

		if (points == 0)
			break;
		appendStringInfoString(text, i == 0 ? ": " : ", ");
		ra_clip(text, model->inputs[most[i].input].text, REASON_VALUE_MAX);
		appendStringInfo(text, " +%d", points);
	}
}

Jsonb *
ra_score_features(RaRuleSet *rs, bool plain)
{
	JsonbParseState *json = NULL;
	char	   *missing = ra_missing_nodes(&rs->fs);
	int			f;

	ra_jsonb_push(&json, WJB_BEGIN_OBJECT, NULL);
	for (f = 0; f < rs->fs.nfeatures && !plain; f++)
	{
		RaFeature  *feature = &rs->fs.features[f];

		ra_json_string(&json, WJB_KEY, feature->name);
		if (rs->fs.values->tts_isnull[f])
			ra_json_null(&json);
		else
			ra_json_value(&json, rs->fs.values->tts_values[f], feature->result_type,
					   feature->result_output, FEATURE_TEXT_MAX);
	}
	for (f = 0; f < rs->nmodels && !plain; f++)
	{
		const RaModel *model = &rs->models[f];

		ra_json_string(&json, WJB_KEY, model->expr.name);
		if (ra_model_error(rs, model) != NULL)
			ra_json_null(&json);
		else
			ra_json_value(&json, Float8GetDatum(ra_model_says(rs, model)), FLOAT8OID, F_FLOAT8OUT,
						  0);
	}
	for (f = 0; f < rs->fs.nreferences && !plain; f++)
		add_reference(&rs->fs, f, &json);
	if (missing != NULL)
	{
		ra_json_string(&json, WJB_KEY, "_missing_nodes");
		ra_json_string(&json, WJB_VALUE, missing);
	}
	return JsonbValueToJsonb(ra_jsonb_push(&json, WJB_END_OBJECT, NULL));
}

/* Add the columns that the rule set uses of a reference, under names such as fx.usd */
static void
add_reference(RaFeatureSet *fs, int index, JsonbParseState **json)
{
	const RaReference *reference = &fs->references[index];

	for (int attno = -1; (attno = bms_next_member(reference->shown, attno)) >= 0;)
	{
		Form_pg_attribute att = TupleDescAttr(reference->desc, attno - 1);
		bool		isnull;
		Datum		value = ra_reference_shown(fs, ra_reference_paramid(index, attno), &isnull);
		Oid			output;
		bool		varlena;

		ra_json_string(json, WJB_KEY, psprintf("%s.%s", reference->name, NameStr(att->attname)));
		getTypeOutputInfo(att->atttypid, &output, &varlena);
		if (isnull)
			ra_json_null(json);
		else
			ra_json_value(json, value, getBaseType(att->atttypid), output, FEATURE_TEXT_MAX);
	}
}

char *
ra_entity_text(RaRuleSet *rs, int lookup_no, const RaRow *row)
{
	RaLookup   *lookup = &rs->fs.lookups[lookup_no];
	RaColumns	entity = lookup->columns;

	entity.names = rs->fs.entities[lookup->entity].columns.names;
	return ra_columns_text(rs, &entity, row);
}

char *
ra_columns_text(const RaRuleSet *rs, const RaColumns *entity, const RaRow *row)
{
	StringInfoData buf;

	if (entity->n == 0)
		return pstrdup(RA_ALL_ROWS);
	initStringInfo(&buf);
	for (int i = 0; i < entity->n; i++)
	{
		bool		isnull;
		Datum		v = ra_row_value(&rs->fs, row, entity->attnos[i], &isnull);

		if (isnull)
			return NULL;
		appendStringInfo(&buf, "%s%s=%s", i > 0 ? ", " : "", entity->names[i],
						 OutputFunctionCall(&entity->output[i], v));
	}
	return buf.len <= ENTITY_MAX ? buf.data : short_entity(buf.data, buf.len);
}

char *
ra_score_entity(const RaRuleSet *rs, const RaScore *score, const RaRow *row,
				const RaColumns **columns)
{
	char	   *text = NULL;

	*columns = score->lead >= 0 ? rs->rules[score->lead].entity : NULL;
	if (*columns != NULL)
		text = ra_columns_text(rs, *columns, row);
	if (text == NULL && rs->entity != NULL)
	{
		*columns = rs->entity;
		text = ra_columns_text(rs, *columns, row);
	}
	return text;
}

/* doc/exact/features.md says how to compute it in SQL, to find an entity's alerts */
static char *
short_entity(const char *entity, int len)
{
	Datum		whole = PointerGetDatum(cstring_to_text_with_len(entity, len));
	Datum		digest = DirectFunctionCall2(binary_encode, DirectFunctionCall1(sha256_bytea, whole),
											 CStringGetTextDatum("hex"));

	return psprintf("%.*s...%s", pg_mbcharcliplen(entity, len, ENTITY_SHOWN), entity,
					TextDatumGetCString(digest));
}
