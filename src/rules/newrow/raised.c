/*
 * raised.c
 *	  Finds the limits and the stopping rules that an UPDATE may make fire.
 *
 * A limit judges an update only if it adds to a window: it raises the amount, makes the row pass
 * the filter, or moves a row that counts to another entity or time.  So a payment can always be
 * lowered or voided, even if its window stays above the maximum.  A limit to which the update
 * adds nothing is "idle" for the row, and is not evaluated.  So is one whose window the row has
 * left, if the row only gets another entity, as the payments of a reissued card do.
 *
 * An ordinary rule stops an update only if that makes the decision worse (screen/stored/upsert.c).  A rule that fires
 * before and after counts as worse if the update raises the amount, or a number or total that the rule reads.
 *
 * When a row becomes paid, the rules that accuse it because of a window are idle, so that a payment is never refused
 * for its successors.  Limits whose entity or amount is in a referenced table are checked again then.
 *
 * If no screen has judged an update, the worker raises an alert if a rule now denies the
 * row, or would hold it for a verdict (worker/score/outcomes.c).  That is tried if the update changes a
 * column that the rule reads, or takes one of its sums further from zero.  A count matters only if
 * the row moves: labels and outcomes pass the filters of counts all the time.
 */
#include "postgres.h"

#include "utils/timestamp.h"

#include "features/compute/look.h"
#include "features/eval/trial.h"
#include "rules/load/features/models.h"
#include "rules/load/rules/limits.h"
#include "rules/newrow/raised.h"
#include "rules/score/lifecycle.h"

static bool adds_to_feature(const RaFeatureSet *fs, const RaFeature *feature, bool strict,
							const RaMeasured *old, const RaMeasured *new);
static bool reads_columns(const RaRuleSet *rs, const RaRule *rule, const Bitmapset *columns);
static bool lacks_amount(RaFeatureSet *fs, const RaFeature *feature);
static bool aggravates(const RaRuleSet *rs, const RaRule *rule, const Bitmapset *changed, const RaMeasured *old,
					   const RaMeasured *new);

bool
ra_update_raises(RaRuleSet *rs, const RaRule *rule, const Bitmapset *changed, const RaMeasured *old,
				 const RaMeasured *new)
{
	RaFeatureSet *fs = &rs->fs;

	if (rule->is_limit)
		return rule->limit.feature == NULL ||
			(ra_values_incomplete && reads_columns(rs, rule, changed)) ||
			adds_to_feature(fs, rule->limit.feature, true, old, new) ||
			(bms_overlap(rule->limit.amount_columns, changed) &&
			 lacks_amount(fs, rule->limit.feature));

	if (!ra_rule_denies(rs, rule) && !ra_rule_holds(rs, rule))
		return false;
	if (bms_overlap(rule->columns, changed) ||
		(ra_values_incomplete && reads_columns(rs, rule, changed)))
		return true;
	for (int f = -1; (f = bms_next_member(rule->features, f)) >= 0;)
	{
		if (ra_is_plain_total(fs, &fs->features[f]) &&
			adds_to_feature(fs, &fs->features[f], false, old, new))
			return true;
	}
	return false;
}

bool
ra_update_cuts_refund(const RaRuleSet *rs, const RaRule *limit, const RaMeasured *old,
					  const RaMeasured *new)
{
	const RaFeature *feature = limit->limit.feature;
	const RaMeasure *measure;
	const RaValue *before;
	int			e;

	if (feature == NULL || feature->written != RA_AGG_SUM || !old->row->timed)
		return false;
	e = rs->fs.lookups[feature->lookup].entity;
	if (old->measures[e] == NULL || new->measures[e] == NULL || !old->ids[e].present)
		return false;
	measure = ra_feature_measure(&rs->fs, feature);
	before = &old->measures[e][feature->measure];
	return ra_summand_compare(measure, before, NULL) < 0 &&
		!ra_has_left_window(limit, old->row, old->row->time) &&
		(!new->ids[e].present || !ra_same_entity(old->ids[e].hash, new->ids[e].hash) ||
		 ra_summand_compare(measure, &new->measures[e][feature->measure], before) > 0);
}

/* Does the rule or one of its features read one of these columns, or is the event time among them? */
static bool
reads_columns(const RaRuleSet *rs, const RaRule *rule, const Bitmapset *columns)
{
	Bitmapset  *inputs = bms_make_singleton(rs->fs.time_attno);
	Bitmapset  *features = NULL;

	ra_add_rule_inputs(rs, rule, &inputs, &features);
	return bms_overlap(inputs, columns);
}

/*
 * Does the update add to a sum or count?  With "strict", as for a limit, a row that newly passes a count's filter adds
 * to it.  Without "strict", taking a sum further below zero counts as adding.
 */
static bool
adds_to_feature(const RaFeatureSet *fs, const RaFeature *feature, bool strict,
				const RaMeasured *old, const RaMeasured *new)
{
	int			e = fs->lookups[feature->lookup].entity;
	const RaMeasure *measure = ra_feature_measure(fs, feature);
	const RaValue *before = NULL;
	const RaValue *after;
	int			direction;

	/* there are no measures for an entity that the changed columns do not affect */
	if (new->measures[e] == NULL || !ra_value_counts(after = &new->measures[e][feature->measure]))
		return false;

	/* a row that loses its entity, as with ON DELETE SET NULL, enters no other window */
	if (old->row->timed == new->row->timed && ra_keeps_time(old->row->time, new->row->time) &&
		(!new->ids[e].present ||
		 (strict && !feature->per_payment &&
		  new->row->time <= ra_present_lower(feature, new->row)) ||
		 (old->ids[e].present && ra_same_entity(old->ids[e].hash, new->ids[e].hash))))
		before = &old->measures[e][feature->measure];

	if (feature->written != RA_AGG_SUM)
		return before == NULL || (strict && !ra_value_counts(before));
	direction = ra_summand_compare(measure, after, before);
	return direction > 0 ||
		(!strict && direction < 0 && ra_summand_compare(measure, after, NULL) < 0);
}

/* Is the amount of the stored row NULL, or does computing it fail? */
static bool
lacks_amount(RaFeatureSet *fs, const RaFeature *feature)
{
	RaMeasure	unfiltered = *ra_feature_measure(fs, feature);
	Datum		value;
	bool		isnull;

	unfiltered.filter = NULL;
	return !ra_measure_evaluate(fs, &unfiltered, &value, &isnull);
}

/* Return the version of the row that an update has changed, or NULL if the row counts as new */
static const RaRow *
former_version(const RaQuestion *question)
{
	if (question->limits == RA_LIMITS_ONLY)
		return question->overwritten;
	return question->as_new ? NULL : question->replaced;
}

void
ra_idle_reset(RaRuleSet *rs, const RaQuestion *question)
{
	RaLimitsMode mode = question != NULL ? question->limits : RA_LIMITS_TOO;
	bool		at_payout = question != NULL && question->at_payout;
	bool		postponed = mode == RA_LIMITS_LATER ||
		(mode == RA_LIMITS_TOO && question != NULL && former_version(question) != NULL);

	if (!rs->has_limits && !rs->has_idle && !at_payout)
		return;
	rs->has_idle = at_payout;
	for (RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
		rule->idle = rule->is_limit ? postponed : mode == RA_LIMITS_ONLY || (at_payout && !ra_rule_checks_payout(rule));
}

void
ra_idle_limits(RaRuleSet *rs, bool idle)
{
	for (RaRule *rule = rs->rules; rs->has_limits && rule < rs->rules + rs->nrules; rule++)
		rule->idle = idle && rule->is_limit && rule->status == RA_RULE_ACTIVE;
}

void
ra_idle_select(RaRuleSet *rs, const RaRow *row, const RaNewRow *new)
{
	RaFeatureSet *fs = &rs->fs;
	const RaRow *former = former_version(new->question);
	RaEntityId *ids;
	RaValue   **measures;
	const Bitmapset *changed;
	bool		rises;

	ra_idle_reset(rs, new->question);
	if (former == NULL || (new->question->at_payout && new->question->limits != RA_LIMITS_ONLY))
		return;
	changed = ra_changed_columns(fs, former, row);
	rises = new->question->limits != RA_LIMITS_ONLY && ra_payment_rises(rs, former, row);
	ra_measure_entities_wide(fs, former, &ids, &measures);
	ra_row_store(fs, row);
	for (RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
	{
		RaMeasured	before = {former, ids, measures};
		RaMeasured	after = {row, new->answer->ids, new->answer->measures};

		if (rule->is_limit && new->question->limits != RA_LIMITS_LATER)
			rule->idle = !ra_update_raises(rs, rule, changed, &before, &after) &&
				!(new->question->at_payout && ra_limit_is_joined(rs, rule, PG_UINT32_MAX));
		if (!rule->idle && (rule->is_limit || rises || aggravates(rs, rule, changed, &before, &after)))
			new->answer->aggravated = bms_add_member(new->answer->aggravated, (int) (rule - rs->rules));
	}
	ra_row_store(fs, row);
}

/*
 * Does an update add to a total that the rule reads, or take another number that it reads further from zero?  A rule that
 * compares several totals, as in paid_out > paid_in, can get worse by a change of a number in either direction.  Another
 * value that is on a list is another hit.
 */
static bool
aggravates(const RaRuleSet *rs, const RaRule *rule, const Bitmapset *changed, const RaMeasured *old,
		   const RaMeasured *new)
{
	const RaFeatureSet *fs = &rs->fs;
	Bitmapset  *columns = bms_copy(rule->columns);

	if ((rule->reads_list || rule->hit_references != 0) && bms_overlap(bms_difference(columns, rs->lifecycle.columns), changed))
		return true;
	for (int f = -1; (f = bms_next_member(rule->features, f)) >= 0;)
	{
		if (!ra_is_plain_total(fs, &fs->features[f]))
			columns = bms_add_members(columns, rs->feature_columns[f]);
		else if (adds_to_feature(fs, &fs->features[f], false, old, new))
			return true;
		if (bms_membership(rule->features) == BMS_MULTIPLE &&
			ra_any_number_rises(fs, new->row, old->row, bms_intersect(rs->feature_columns[f], changed)))
			return true;
	}
	for (int m = -1; (m = bms_next_member(rule->models, m)) >= 0;)
		columns = bms_add_members(columns, rs->models[m].columns);
	return ra_any_number_rises(fs, old->row, new->row, bms_int_members(columns, changed));
}
