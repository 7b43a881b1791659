/*
 * rescoring.c
 *	  Chooses the UPDATEs that are scored again in a stream without the option "rescore".
 *
 * A row is scored again if an UPDATE affects an active rule: it changes a column that the rule or
 * one of its models reads, gives the row another entity, or adds to one of the rule's features.
 * Most UPDATEs only record a good outcome, and do none of this.  Limits are left out, since
 * unchecked.c decides which changes are compared with them.
 *
 * No screen can stop a forced or replicated UPDATE that marks a row as paid.  Such a payout affects
 * the rules that read lists or referenced rows, since those may have changed after the payment was
 * accepted.
 *
 * Two restrictions keep a bulk UPDATE from raising alerts for history:
 *
 * - For a row that is more than a day old, only changes to its terms count.  The terms are its
 *	 amounts, its entities, and the columns that are checked against sanctions lists and blocks.
 *	 They do not include labels, or columns that are set later.
 * - An alert is raised only if an affected rule fires.  The other rules were evaluated when the row
 *	 was scored before.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "executor/executor.h"
#include "parser/parse_coerce.h"
#include "utils/datum.h"
#include "utils/lsyscache.h"

#include "capture/bypass/replicated.h"
#include "features/define/computed.h"
#include "features/define/effect.h"
#include "features/eval/trial.h"
#include "rules/load/features/models.h"
#include "rules/score/lifecycle.h"
#include "worker/score/rescoring.h"

/* What an active rule reads */
typedef struct Inputs
{
	Bitmapset  *columns;		/* the columns that it reads without a feature */
	Bitmapset  *features;		/* the features that it or its models read */
} Inputs;

/* What the active rules of a rule set read */
typedef struct RaRescoring
{
	Bitmapset  *columns;		/* all columns that they read, directly or through features */
	Bitmapset  *terms;			/* the columns whose change counts for a row of any age */
	Bitmapset  *states;			/* the columns that the conditions of the life cycle read */
	Bitmapset  *of_payout;		/* the numbers of the rules that an unchecked payout affects */
	Bitmapset **entities;		/* by lookup: the columns of its entity */
	Inputs		any;			/* the union of "rules" */
	Inputs	   *rules;			/* by rule; empty for a rule that is left out */
} RaRescoring;

static RaRescoring *find_inputs(RaRuleSet *rs);
static void find_terms(const RaRuleSet *rs, RaRescoring *inputs);
static bool is_unchecked_payout(const RaRuleSet *rs, const RaRow *old, const RaRow *row);
static Bitmapset *affected_features(RaRuleSet *rs, const Bitmapset *changed, const RaRow *old, const RaRow *row);
static bool adds_to_measure(RaFeatureSet *fs, RaMeasure *measure, const RaRow *old, const RaRow *row);

void
ra_rescoring_consider(RaRuleSet *rs, RaBatchEvent *event, const RaRow *old)
{
	const RaRuling *ruling = event->ruling;
	const RaRescoring *inputs;
	Bitmapset  *changed;
	Bitmapset  *features;
	const Bitmapset *paid = NULL;
	Bitmapset  *rules = NULL;
	bool		lenient = false;

	/*
	 * Nothing is left to do if a screen has judged the change, or if all rules are evaluated
	 * anyway.
	 */
	if (rs->rescored != NIL || !event->usable || event->refused || !event->row.timed ||
		(ruling != NULL ? !ruling->raised || ruling->alert != RA_RULING_NONE : event->score && !event->limits_only))
		return;
	inputs = rs->rescoring != NULL ? rs->rescoring : find_inputs(rs);
	changed = ra_changed_columns(&rs->fs, old, &event->row);
	if (inputs->of_payout != NULL && bms_overlap(changed, inputs->states) &&
		is_unchecked_payout(rs, old, &event->row))
		paid = inputs->of_payout;
	changed = bms_int_members(changed, ra_is_recent(event) ? inputs->columns : inputs->terms);
	if (bms_is_empty(changed) && paid == NULL)
		return;
	features = affected_features(rs, changed, old, &event->row);
	if ((features == NULL && paid == NULL && !bms_overlap(inputs->any.columns, changed)) ||
		ra_is_draft(rs, old) || ra_is_draft(rs, &event->row))
		return;

	ResetExprContext(rs->fs.econtext);
	ra_row_store(&rs->fs, &event->row);
	for (int r = 0; r < rs->nrules; r++)
	{
		const RaRule *rule = &rs->rules[r];

		if (!bms_overlap(inputs->rules[r].columns, changed) &&
			!bms_overlap(inputs->rules[r].features, features) && !bms_is_member(r, paid))
			continue;

		/* a rule in the row's favor can cause an alert by no longer firing */
		if (rule->points < 0 || (rule->decides && !ra_is_alert(rule->decision)))
			lenient = true;
		else if (ra_gate_is_open(rs, rule))
			rules = bms_add_member(rules, r);
	}
	if (rules == NULL && !lenient)
		return;
	event->affected = lenient || event->score ? NULL : rules;
	event->score = event->rescores = true;
	event->limits_only = event->only_moved = false;
	event->within_limits |= !event->unchecked;
	event->ruling = NULL;
}

void
ra_rescoring_merge(RaBatchEvent *event, const RaBatchEvent *earlier)
{
	event->affected = earlier->affected == NULL || (event->score && event->affected == NULL) ? NULL :
		bms_union(event->affected, earlier->affected);
}

bool
ra_rescoring_may_alert(const RaRuleSet *rs, const RaBatchEvent *event, const RaScore *score)
{
	if (event->affected == NULL)
		return true;
	for (int i = 0; i < score->nfired; i++)
	{
		if (bms_is_member(score->fired[i], event->affected) ||
			(event->unchecked && rs->rules[score->fired[i]].is_limit))
			return true;
	}
	return false;
}

/* Work out what the active rules read, cache that in rs->rescoring, and return it */
static RaRescoring *
find_inputs(RaRuleSet *rs)
{
	const RaFeatureSet *fs = &rs->fs;
	MemoryContext caller = MemoryContextSwitchTo(fs->cxt);
	RaRescoring *inputs = palloc0(sizeof(RaRescoring));
	ListCell   *lc;

	inputs->rules = palloc0(rs->nrules * sizeof(Inputs));
	for (int r = 0; r < rs->nrules; r++)
	{
		const RaRule *rule = &rs->rules[r];
		Inputs	   *own = &inputs->rules[r];

		if (!ra_rule_is_screened(rule) || rule->is_limit)
			continue;
		ra_add_rule_inputs(rs, rule, &inputs->columns, &own->features);
		own->columns = bms_copy(rule->columns);
		for (int m = -1; (m = bms_next_member(rule->models, m)) >= 0;)
			own->columns = bms_add_members(own->columns, rs->models[m].columns);

		/*
		 * Include the entity's columns, since a name cleared for one entity is still a hit for
		 * another.
		 */
		foreach(lc, rule->hit_entities)
			own->columns = ra_columns_read(fs, lfirst(lc), own->columns);
		if (ra_rule_accuses(rule) && ra_rule_checks_payout(rule) &&
			(rule->reads_list || rule->is_binding || rule->may_wait))
			inputs->of_payout = bms_add_member(inputs->of_payout, r);
		if (rule->is_binding)
			inputs->terms = bms_add_members(inputs->terms, own->columns);
		inputs->any.columns = bms_add_members(inputs->any.columns, own->columns);
		inputs->any.features = bms_add_members(inputs->any.features, own->features);
	}
	inputs->columns = bms_add_members(inputs->columns, inputs->any.columns);
	inputs->entities = palloc(fs->nlookups * sizeof(Bitmapset *));
	for (int l = 0; l < fs->nlookups; l++)
		inputs->entities[l] = ra_columns_read(fs, &fs->lookups[l].columns, NULL);
	for (int i = 0; i < RA_LIFE_CONDITIONS; i++)
		inputs->states = ra_column_reads(fs, inputs->states, rs->lifecycle.conditions[i]);
	find_terms(rs, inputs);
	MemoryContextSwitchTo(caller);
	return rs->rescoring = inputs;
}

/*
 * Add the amount and the entities to inputs->terms.  If the stream declares no amount, any numeric
 * column may be the amount.
 */
static void
find_terms(const RaRuleSet *rs, RaRescoring *inputs)
{
	const RaFeatureSet *fs = &rs->fs;
	Bitmapset  *numbers = NULL;

	for (int attno = -1; rs->amount == 0 && (attno = bms_next_member(inputs->columns, attno)) >= 0;)
	{
		if (TypeCategory(get_atttype(fs->relid, (AttrNumber) attno)) == TYPCATEGORY_NUMERIC)
			numbers = bms_add_member(numbers, attno);
	}
	numbers = bms_del_member(bms_del_members(numbers, rs->late_columns), rs->label_column);
	inputs->terms = ra_column_reads(fs, bms_join(inputs->terms, bms_difference(numbers, inputs->states)), rs->amount);
	for (int l = 0; l < fs->nlookups; l++)
		inputs->terms = bms_add_members(inputs->terms, inputs->entities[l]);
	inputs->terms = bms_int_members(inputs->terms, inputs->columns);
}

/* Does the change mark the row as paid in a way that no screen could stop? */
static bool
is_unchecked_payout(const RaRuleSet *rs, const RaRow *old, const RaRow *row)
{
	RaTransition transition = ra_transition(rs, old, row);

	return transition.action == RA_PAY && (transition.forced || ra_is_subscribed(rs->fs.relid));
}

/* Return the features of active rules whose values for this row the change can have made worse */
static Bitmapset *
affected_features(RaRuleSet *rs, const Bitmapset *changed, const RaRow *old, const RaRow *row)
{
	RaFeatureSet *fs = &rs->fs;
	const RaRescoring *inputs = rs->rescoring;
	Bitmapset  *features = NULL;
	RaTrial		trial;

	if (fs->nature.may_fail)
		ra_trial_begin(&trial);
	ResetExprContext(fs->econtext);
	for (int f = -1; (f = bms_next_member(inputs->any.features, f)) >= 0;)
	{
		const RaFeature *feature = &fs->features[f];
		const RaLookup *lookup = &fs->lookups[feature->lookup];
		const RaEntity *entity = &fs->entities[lookup->entity];
		bool		affected;

		if (!bms_overlap(rs->feature_columns[f], changed))
			continue;
		if (bms_overlap(inputs->entities[feature->lookup], changed))
			affected = true;
		else if (feature->last != NULL || feature->since >= 0 || feature->function == RA_AGG_COUNT_SAME ||
				 !ra_entity_has_windows(entity))
			affected = !bms_is_subset(bms_intersect(rs->feature_columns[f], changed), inputs->states);
		else if (!lookup->own || !feature->include_current || entity->delay != 0)
			affected = false;	/* the row is not in the window that it reads */
		else
			affected = adds_to_measure(fs, ra_feature_measure(fs, feature), old, row);
		if (affected)
			features = bms_add_member(features, f);
	}
	if (fs->nature.may_fail)
		ra_trial_end(&trial);
	return features;
}

/* Return true if the new row counts in a measure, and the old row did not or had another value */
static bool
adds_to_measure(RaFeatureSet *fs, RaMeasure *measure, const RaRow *old, const RaRow *row)
{
	Datum		before = (Datum) 0;
	Datum		after = (Datum) 0;
	bool		was_null = true;
	bool		is_null = true;

	ra_row_store(fs, row);
	if (!ra_measure_evaluate(fs, measure, &after, &is_null))
		return false;
	ra_row_store(fs, old);
	if (!ra_measure_evaluate(fs, measure, &before, &was_null))
		return true;
	return (measure->attno > 0 || measure->value != NULL) && !is_null &&
		(was_null || !datum_image_eq(before, after, measure->typbyval, measure->typlen));
}
