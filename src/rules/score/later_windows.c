/*
 * later_windows.c
 *	  Scores a new row against the windows of stored rows with later event times.
 *
 * Rows do not always arrive in the order of their event times.  A row that arrives late enters not
 * only its own window, but also those of the later rows that were accepted without it.  For a limit
 * to hold, it must fit into all of them.  So each sum and count that the row changes is computed as
 * of every later event whose window contains the row, and the row is scored again with the worst of
 * these values: the largest or, for a sum that the row lowers, the smallest.  The highest score
 * counts.
 *
 * A rule that reads several sums or counts, such as paid_out > paid_in, has no such worst case.  It
 * needs values of the same moment, so the row is scored at each of the later times.
 *
 * Other aggregates, such as lag or avg, keep the value of the row's own time, unless the row was
 * stamped during its transaction.  It has then been overtaken by concurrent rows, and also gets the
 * values as of the latest of them.
 *
 * The cost is one lookup in the window per later event time, and none for a row that is in order.
 */
#include "postgres.h"

#include "miscadmin.h"
#include "utils/typcache.h"

#include "rules/score/highest.h"
#include "rules/score/later_windows.h"

/* Which of its values over several windows a feature takes */
typedef enum Choice
{
	LATEST, LARGEST, SMALLEST,
	EACH						/* each in turn, together with the other features of a rule */
} Choice;

/* The state of stepping through the later event times */
typedef struct Walk
{
	RaFeatureSet *fs;
	const RaWindowAccess *look;
	const RaEffect *effects;
	int64		recent_until;

	int64		time;			/* of the current step */
	bool	   *finished;		/* by lookup: its further events are of no interest */
	int64	   *covered;		/* by lookup: its private window is complete up to this time */
	Choice	   *choices;		/* by feature */
	bool	   *follows;		/* by feature: it is computed in this step */
	bool	   *only;			/* likewise, with the features that answer for them */
	RaFeatureResult *results;
	RaFeatureValues chosen;
} Walk;

static bool is_followable(const RaFeatureSet *fs, int lookup);
static bool has_later(const RaFeatureSet *fs, const RaWindowAccess *look, int lookup);
static RaEffect effect_on(const Walk *walk, int lookup);
static bool is_changed(const Walk *walk, const RaFeature *feature);
static Choice choice_for(const Walk *walk, const RaFeature *feature);
static void combine_features(Walk *walk, const RaRule *rule);
static bool can_combine(const Walk *walk, const RaFeature *feature);
static bool advance(Walk *walk);
static bool must_score_now(const Walk *walk);
static bool contains_row(const Walk *walk, const RaFeature *feature);
static bool is_cut_off(const Walk *walk, const RaFeature *feature);
static void follow_lookup(Walk *walk, int lookup, bool each);
static void compute(Walk *walk, int lookup, bool with_row);
static void choose(Walk *walk, int f);

void
ra_score_later_windows(RaRuleSet *rs, const RaWindowAccess *look, const RaEffect *effects,
					   int64 recent_until, RaScore *score)
{
	RaFeatureSet *fs = &rs->fs;
	Walk		walk = {fs, look, effects, recent_until};
	RaHighest	highest = {0};
	bool		any = false;

	for (int l = 0; l < fs->nlookups; l++)
		any |= has_later(fs, look, l);
	if (!any || score->decision == RA_DENY)
		return;

	/* lazy.c may have left some out */
	ra_features_compute(fs, look, ra_feature_results(fs));
	ra_highest_note(&highest, rs, score);
	ra_values_save(fs, &walk.chosen);

	walk.finished = palloc0(fs->nlookups * sizeof(bool));
	walk.covered = palloc(fs->nlookups * sizeof(int64));
	walk.choices = palloc(fs->nfeatures * sizeof(Choice));
	walk.follows = palloc(fs->nfeatures * sizeof(bool));
	walk.only = palloc(fs->nfeatures * sizeof(bool));
	walk.results = ra_feature_results(fs);
	for (int l = 0; l < fs->nlookups; l++)
	{
		look->resets[l] = 0;
		walk.covered[l] = ra_look_upper(look, &fs->entities[fs->lookups[l].entity]);
	}
	for (int f = 0; f < fs->nfeatures; f++)
		walk.choices[f] = choice_for(&walk, &fs->features[f]);
	for (int r = 0; r < rs->nrules; r++)
		combine_features(&walk, &rs->rules[r]);

	while (advance(&walk))
	{
		bool		each = must_score_now(&walk);

		CHECK_FOR_INTERRUPTS();
		for (int l = 0; l < fs->nlookups; l++)
			follow_lookup(&walk, l, each);
		if (!each)
			continue;
		ra_values_load(fs, &walk.chosen);
		ra_score_rules(rs, score);
		ra_highest_note(&highest, rs, score);
	}
	ra_values_load(fs, &walk.chosen);
	ra_score_rules(rs, score);
	ra_highest_restore(&highest, rs, score);
}

static bool
is_followable(const RaFeatureSet *fs, int lookup)
{
	const RaEntity *entity = &fs->entities[fs->lookups[lookup].entity];

	return entity->delay == 0 && entity->spec.earliest == 0;
}

/* Does the window that was read last have an event later than the time that it was read for? */
static bool
has_later(const RaFeatureSet *fs, const RaWindowAccess *look, int lookup)
{
	return look->next[lookup] <= look->until && is_followable(fs, lookup);
}

static RaEffect
effect_on(const Walk *walk, int lookup)
{
	return ra_look_is_own(walk->fs, walk->look, lookup) ?
		walk->effects[walk->fs->lookups[lookup].entity] : (RaEffect) {0};
}

static bool
is_changed(const Walk *walk, const RaFeature *feature)
{
	return (effect_on(walk, feature->lookup).changed & RA_MEASURE_BIT(feature->measure)) != 0;
}

/* The choice for a feature that is the only sum or count of its rules */
static Choice
choice_for(const Walk *walk, const RaFeature *feature)
{
	bool		lowered =
		(effect_on(walk, feature->lookup).lowered & RA_MEASURE_BIT(feature->measure)) != 0;

	if (!ra_is_limit(feature) || !is_changed(walk, feature))
		return LATEST;
	return feature->function == RA_AGG_SUM && lowered ? SMALLEST : LARGEST;
}

/* If a rule reads several sums or counts, and the row changes one of them, choose EACH for all */
static void
combine_features(Walk *walk, const RaRule *rule)
{
	int			n = 0;
	bool		changed = false;

	if (rule->status != RA_RULE_ACTIVE)
		return;
	for (int f = -1; (f = bms_next_member(rule->features, f)) >= 0;)
	{
		if (!can_combine(walk, &walk->fs->features[f]))
			continue;
		n++;
		changed |= is_changed(walk, &walk->fs->features[f]);
	}
	for (int f = -1; n > 1 && changed && (f = bms_next_member(rule->features, f)) >= 0;)
	{
		if (can_combine(walk, &walk->fs->features[f]))
			walk->choices[f] = EACH;
	}
}

/* Later values are not known if the row itself restarts the feature's window */
static bool
can_combine(const Walk *walk, const RaFeature *feature)
{
	return ra_is_limit(feature) && is_followable(walk->fs, feature->lookup) &&
		!is_cut_off(walk, feature);
}

/* Go to the next event time of any lookup; false if there is none */
static bool
advance(Walk *walk)
{
	walk->time = PG_INT64_MAX;
	for (int l = 0; l < walk->fs->nlookups; l++)
	{
		if (!walk->finished[l] && has_later(walk->fs, walk->look, l))
			walk->time = Min(walk->time, walk->look->next[l]);
	}
	return walk->time != PG_INT64_MAX;
}

/*
 * Features with the choice EACH are scored at the events of the row's own entities, as long as the
 * row still changes one of them.
 */
static bool
must_score_now(const Walk *walk)
{
	bool		at_event = false;
	bool		changed = false;

	for (int f = 0; f < walk->fs->nfeatures; f++)
	{
		const RaFeature *feature = &walk->fs->features[f];

		if (walk->choices[f] != EACH)
			continue;
		at_event |= walk->look->next[feature->lookup] == walk->time &&
			ra_look_is_own(walk->fs, walk->look, feature->lookup);
		changed |= is_changed(walk, feature) && contains_row(walk, feature) &&
			!is_cut_off(walk, feature);
	}
	return at_event && changed;
}

/* Does the feature's time range at the current step still include the row's time? */
static bool
contains_row(const Walk *walk, const RaFeature *feature)
{
	return ra_feature_lower(feature, walk->time) < walk->look->row->time;
}

/* Has the row itself, or a later event so far, restarted a window with a "since" condition? */
static bool
is_cut_off(const Walk *walk, const RaFeature *feature)
{
	uint64		resets = walk->look->resets[feature->lookup] |
		effect_on(walk, feature->lookup).changed;

	return feature->since >= 0 && (resets & RA_MEASURE_BIT(feature->since)) != 0;
}

/* Update a lookup's features in walk->chosen; those with the choice EACH only if "each" is set */
static void
follow_lookup(Walk *walk, int l, bool each)
{
	const RaLookup *lookup = &walk->fs->lookups[l];
	bool		at_event = !walk->finished[l] && walk->look->next[l] == walk->time &&
		is_followable(walk->fs, l);
	bool		any = false;
	bool		any_without_row = false;

	for (int i = 0; i < lookup->nfeatures; i++)
	{
		int			f = lookup->features[i];

		if (walk->choices[f] == EACH)
			walk->follows[f] = each;
		else
			walk->follows[f] = at_event && contains_row(walk, &walk->fs->features[f]) &&
				(walk->choices[f] != LATEST || walk->time <= walk->recent_until);
		any |= walk->follows[f];
	}
	if (!any)
	{
		walk->finished[l] |= at_event;
		return;
	}

	compute(walk, l, true);
	for (int i = 0; i < lookup->nfeatures; i++)
	{
		int			f = lookup->features[i];
		const RaFeature *feature = &walk->fs->features[f];

		if (!walk->follows[f])
			continue;
		if (walk->choices[f] == LATEST ||
			(contains_row(walk, feature) && !is_cut_off(walk, feature)))
		{
			choose(walk, f);
			walk->follows[f] = false;
		}
		else if (walk->choices[f] == EACH)
			any_without_row = true;
		else
			walk->follows[f] = false;
	}
	if (!any_without_row)
		return;

	/* the row has left these windows, but their rule also reads one that it is still in */
	compute(walk, l, false);
	for (int i = 0; i < lookup->nfeatures; i++)
	{
		if (walk->follows[lookup->features[i]])
			choose(walk, lookup->features[i]);
	}
}

/* Compute the lookup's features that follow, as of the current step, into fs->values */
static void
compute(Walk *walk, int l, bool with_row)
{
	RaFeatureSet *fs = walk->fs;
	const RaLookup *lookup = &fs->lookups[l];
	RaWindowAccess step = *walk->look;
	RaRow		moved = *walk->look->row;

	/* a stored row of the later time must not be taken for this one, even if it has its key */
	moved.key = ~moved.key;
	moved.time = walk->time;
	step.row = &moved;
	if (!with_row)
		step.ids = palloc0(fs->nentities * sizeof(RaEntityId));

	memset(walk->only, false, fs->nfeatures * sizeof(bool));
	for (int i = 0; i < lookup->nfeatures; i++)
	{
		int			f = lookup->features[i];

		/* a private window that is built now must also reach back far enough for later steps */
		bool		wanted = walk->follows[f] || walk->choices[f] == EACH;

		walk->only[f] |= wanted;
		walk->only[fs->features[f].answer] |= wanted;
	}
	step.only = walk->only;

	if (walk->time > walk->covered[l])
	{
		step.private_windows[l] = NULL;
		walk->covered[l] = ra_look_upper(&step, &fs->entities[lookup->entity]);
	}
	ra_lookup_compute(fs, &step, l, walk->results);
}

/* Take the feature's current value into walk->chosen if it is the better choice */
static void
choose(Walk *walk, int f)
{
	const RaFeatureSet *fs = walk->fs;
	Choice		choice = walk->choices[f];
	bool		extreme = choice == LARGEST || choice == SMALLEST;
	Datum		value = fs->values->tts_values[f];
	bool		isnull = fs->values->tts_isnull[f];

	if (extreme && isnull)
		return;
	if (extreme && !walk->chosen.nulls[f])
	{
		TypeCacheEntry *type = lookup_type_cache(fs->features[f].result_type,
												 TYPECACHE_CMP_PROC_FINFO);
		int			order = DatumGetInt32(FunctionCall2(&type->cmp_proc_finfo, value,
														walk->chosen.datums[f]));

		if (choice == LARGEST ? order <= 0 : order >= 0)
			return;
	}
	walk->chosen.datums[f] = value;
	walk->chosen.nulls[f] = isnull;
}
