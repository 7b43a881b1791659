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
 * An ordinary rule is not enforced for updates, but the worker raises an alert if it now denies the
 * row, or would hold it for a verdict (worker/outcomes.c).  That is tried if the update changes a
 * column that the rule reads, or takes one of its sums further from zero.  A count matters only if
 * the row moves: labels and outcomes pass the filters of counts all the time.
 */
#include "postgres.h"

#include "utils/timestamp.h"

#include "features/compute/look.h"
#include "features/eval/trial.h"
#include "rules/newrow/raised.h"

static bool adds_to_feature(const RaFeatureSet *fs, const RaFeature *feature, bool strict,
							const RaMeasured *old, const RaMeasured *new);
static bool reads_columns(const RaRuleSet *rs, const RaRule *rule, const Bitmapset *columns);
static bool keeps_time(int64 old, int64 new);
static bool lacks_amount(RaFeatureSet *fs, const RaFeature *feature);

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
	if (old->row->timed == new->row->timed && keeps_time(old->row->time, new->row->time) &&
		(!new->ids[e].present ||
		 (strict && new->row->time <= ra_feature_lower(feature, GetCurrentTimestamp())) ||
		 (old->ids[e].present && ra_same_entity(old->ids[e].hash, new->ids[e].hash))))
		before = &old->measures[e][feature->measure];

	if (feature->written != RA_AGG_SUM)
		return before == NULL || (strict && !ra_value_counts(before));
	direction = ra_summand_compare(measure, after, before);
	return direction > 0 ||
		(!strict && direction < 0 && ra_summand_compare(measure, after, NULL) < 0);
}

/* Is the time the same, or only rounded to milliseconds or seconds, as many drivers return it? */
static bool
keeps_time(int64 old, int64 new)
{
	int64		unit = new % USECS_PER_SEC == 0 ? USECS_PER_SEC : new % 1000 == 0 ? 1000 : 1;

	return old == new || (old > new ? (uint64) old - new : (uint64) new - old) < (uint64) unit;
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
	bool		postponed = mode == RA_LIMITS_LATER ||
		(mode == RA_LIMITS_TOO && question != NULL && former_version(question) != NULL);

	for (RaRule *rule = rs->rules; rs->has_limits && rule < rs->rules + rs->nrules; rule++)
		rule->idle = rule->is_limit ? postponed : mode == RA_LIMITS_ONLY;
}

void
ra_idle_limits(RaRuleSet *rs, bool idle)
{
	for (RaRule *rule = rs->rules; rs->has_limits && rule < rs->rules + rs->nrules; rule++)
		rule->idle = idle && rule->is_limit && rule->status == RA_RULE_ACTIVE;
}

bool
ra_limit_is_joined(const RaRuleSet *rs, const RaRule *rule, uint32 references)
{
	const RaFeature *feature = rule->is_limit ? rule->limit.feature : NULL;
	const RaEntity *entity = feature != NULL ? &rs->fs.entities[rs->fs.lookups[feature->lookup].entity] : NULL;

	return entity != NULL &&
		(((entity->columns.computed ? entity->references : 0) | rule->limit.amount_references) & references) != 0;
}

void
ra_idle_select(RaRuleSet *rs, const RaRow *row, const RaNewRow *new)
{
	RaFeatureSet *fs = &rs->fs;
	const RaRow *former = former_version(new->question);
	RaEntityId *ids;
	RaValue   **measures;
	const Bitmapset *changed;

	ra_idle_reset(rs, new->question);
	if (!rs->has_limits || former == NULL || new->question->limits == RA_LIMITS_LATER)
		return;
	changed = ra_changed_columns(fs, former, row);
	ra_measure_entities_wide(fs, former, &ids, &measures);
	ra_row_store(fs, row);
	for (RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
	{
		if (rule->is_limit)
			rule->idle = !ra_update_raises(rs, rule, changed, &(RaMeasured) {former, ids, measures},
										   &(RaMeasured) {row, new->answer->ids,
														  new->answer->measures});
	}
}
