/*
 * later_windows.c
 *	  Scores a new row against the windows of stored rows with later event times.
 *
 * Rows do not always arrive in the order of their event times.  A row that arrives late enters not
 * only its own window, but also those of the later rows that were accepted without it.  For a limit
 * to hold, it must fit into all of them.  So each sum and count that the row changes is computed as
 * of every later event whose window contains the row, and the row is scored again with the worst of
 * these values so far: the largest or, for a sum that the row lowers, the smallest.  The highest
 * score counts.  The worst values of two features may belong to different times, so a higher score
 * must be confirmed with the values of one time.
 *
 * A rule that reads several sums or counts, such as paid_out > paid_in, has no such worst case.  It
 * always gets values of the same time.  The same holds for rules over one entity whose points reach
 * deny_at only together.
 *
 * Other aggregates, such as lag or avg, keep the value of the row's own time, unless the row was
 * stamped during its transaction.  It has then been overtaken by concurrent rows, and also gets the
 * values as of the latest of them.
 *
 * The cost is one lookup and one evaluation of the rules per later event time, and none for a row
 * that is in order.
 */
#include "postgres.h"

#include "datatype/timestamp.h"
#include "miscadmin.h"
#include "utils/typcache.h"

#include "rules/score/deny.h"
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
	bool	   *follows;		/* by feature: its value is still wanted in this step */
	bool	   *only;			/* likewise, with the features that answer for them */
	RaFeatureResult *results;
	RaFeatureValues chosen;
	RaFeatureValues actual;		/* the values as of the current step; see score_step() */
} Walk;

static bool is_followable(const RaFeatureSet *fs, int lookup);
static bool has_later(const RaFeatureSet *fs, const RaWindowAccess *look, int lookup);
static RaEffect effect_on(const Walk *walk, int lookup);
static bool is_changed(const Walk *walk, const RaFeature *feature);
static Choice choice_for(const Walk *walk, const RaFeature *feature);
static void combine_rules(Walk *walk, RaRuleSet *rs);
static void combine_features(Walk *walk, const Bitmapset *features);
static bool can_combine(const Walk *walk, const RaFeature *feature);
static bool advance(Walk *walk);
static bool must_score_now(const Walk *walk);
static bool contains_row(const Walk *walk, const RaFeature *feature);
static bool may_contain_row(const Walk *walk, const RaFeature *feature);
static bool is_restarted(const Walk *walk, const RaFeature *feature);
static bool is_cut_off(const Walk *walk, const RaFeature *feature);
static bool follow_lookup(Walk *walk, int lookup, bool each);
static void score_step(Walk *walk, RaRuleSet *rs, RaHighest *highest, RaScore *score);
static void take_values(Walk *walk, int lookup, bool actual);
static void compute(Walk *walk, int lookup, bool with_row);
static void take(Walk *walk, int f, bool actual);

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
	combine_rules(&walk, rs);

	while (advance(&walk))
	{
		bool		each = must_score_now(&walk);
		bool		followed = false;

		CHECK_FOR_INTERRUPTS();
		for (int l = 0; l < fs->nlookups; l++)
			followed |= follow_lookup(&walk, l, each);
		if (followed)
			score_step(&walk, rs, &highest, score);
	}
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

/* Find the features that must be scored with values of the same time */
static void
combine_rules(Walk *walk, RaRuleSet *rs)
{
	Bitmapset **jointly = palloc0(walk->fs->nlookups * sizeof(Bitmapset *));
	int			least = ra_deny_points(rs);

	for (int r = 0; r < rs->nrules; r++)
	{
		const RaRule *rule = &rs->rules[r];

		if (rule->status != RA_RULE_ACTIVE)
			continue;
		combine_features(walk, rule->features);
		if (abs(rule->points) < least || rule->points >= rs->deny_at)
			continue;
		for (int f = -1; (f = bms_next_member(rule->features, f)) >= 0;)
		{
			int			l = walk->fs->features[f].lookup;

			jointly[l] = bms_add_member(jointly[l], f);
		}
	}
	for (int l = 0; l < walk->fs->nlookups; l++)
		combine_features(walk, jointly[l]);
}

/* If there are several sums or counts, and the row changes one of them, choose EACH for all */
static void
combine_features(Walk *walk, const Bitmapset *features)
{
	int			n = 0;
	bool		changed = false;

	for (int f = -1; (f = bms_next_member(features, f)) >= 0;)
	{
		if (!can_combine(walk, &walk->fs->features[f]))
			continue;
		n++;
		changed |= is_changed(walk, &walk->fs->features[f]);
	}
	for (int f = -1; n > 1 && changed && (f = bms_next_member(features, f)) >= 0;)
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
		!is_restarted(walk, feature);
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
		changed |= is_changed(walk, feature) && may_contain_row(walk, feature) &&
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

/*
 * Does it, or can it at a later step?  The start of a window of months can move back by less than a
 * day: a month before 29 March 09:00 is earlier than a month before 28 March 16:00.
 */
static bool
may_contain_row(const Walk *walk, const RaFeature *feature)
{
	return ra_feature_lower(feature, walk->time) <
		walk->look->row->time + (feature->span_months != 0 ? USECS_PER_DAY : 0);
}

/* Does the row itself restart a window with a "since" condition? */
static bool
is_restarted(const Walk *walk, const RaFeature *feature)
{
	return feature->since >= 0 &&
		(effect_on(walk, feature->lookup).changed & RA_MEASURE_BIT(feature->since)) != 0;
}

/* Has the row itself, or a later event so far, restarted it? */
static bool
is_cut_off(const Walk *walk, const RaFeature *feature)
{
	return is_restarted(walk, feature) ||
		(feature->since >= 0 &&
		 (walk->look->resets[feature->lookup] & RA_MEASURE_BIT(feature->since)) != 0);
}

/*
 * Update a lookup's features in walk->chosen; those with the choice EACH only if "each" is set.
 * Returns false if there were none to update.
 */
static bool
follow_lookup(Walk *walk, int l, bool each)
{
	const RaLookup *lookup = &walk->fs->lookups[l];
	bool		at_event = !walk->finished[l] && walk->look->next[l] == walk->time &&
		is_followable(walk->fs, l);
	bool		any = false;

	for (int i = 0; i < lookup->nfeatures; i++)
	{
		int			f = lookup->features[i];

		if (walk->choices[f] == EACH)
			walk->follows[f] = each;
		else
			walk->follows[f] = at_event && may_contain_row(walk, &walk->fs->features[f]) &&
				(walk->choices[f] != LATEST ||
				 (walk->time <= walk->recent_until && contains_row(walk, &walk->fs->features[f])));
		any |= walk->follows[f];
	}
	if (any)
		take_values(walk, l, false);
	else
		walk->finished[l] |= at_event;
	return any;
}

/*
 * Score the row with the chosen values.  If that raises its score, score it also with the sums and
 * counts as they are at this step, and let the lower of the two scores count.
 */
static void
score_step(Walk *walk, RaRuleSet *rs, RaHighest *highest, RaScore *score)
{
	RaFeatureSet *fs = walk->fs;
	int			worst;

	ra_values_load(fs, &walk->chosen);
	ra_score_rules(rs, score);
	worst = score->score;
	if (worst > highest->score)
	{
		ra_values_save(fs, &walk->actual);
		for (int f = 0; f < fs->nfeatures; f++)
			walk->follows[f] = walk->choices[f] != LATEST && can_combine(walk, &fs->features[f]);
		for (int l = 0; l < fs->nlookups; l++)
			take_values(walk, l, true);
		ra_values_load(fs, &walk->actual);
		ra_score_rules(rs, score);
		if (score->score > worst)
		{
			ra_values_load(fs, &walk->chosen);
			ra_score_rules(rs, score);
		}
	}
	ra_highest_note(highest, rs, score);
}

/* Compute the lookup's features that follow, and take them into walk->actual or walk->chosen */
static void
take_values(Walk *walk, int l, bool actual)
{
	const RaLookup *lookup = &walk->fs->lookups[l];
	bool		any = false;

	for (int i = 0; i < lookup->nfeatures; i++)
		any |= walk->follows[lookup->features[i]];
	if (!any)
		return;

	compute(walk, l, true);
	any = false;
	for (int i = 0; i < lookup->nfeatures; i++)
	{
		int			f = lookup->features[i];
		const RaFeature *feature = &walk->fs->features[f];

		if (!walk->follows[f])
			continue;
		if (walk->choices[f] == LATEST ||
			(contains_row(walk, feature) && !is_cut_off(walk, feature)))
		{
			take(walk, f, actual);
			walk->follows[f] = false;
		}
		else if (actual || walk->choices[f] == EACH)
			any = true;
		else
			walk->follows[f] = false;
	}
	if (!any)
		return;

	/* the row has left these windows, but they are scored together with one that it is still in */
	compute(walk, l, false);
	for (int i = 0; i < lookup->nfeatures; i++)
	{
		if (walk->follows[lookup->features[i]])
			take(walk, lookup->features[i], actual);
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

/* Take the feature's current value into walk->actual, or into walk->chosen if it is the choice */
static void
take(Walk *walk, int f, bool actual)
{
	const RaFeatureSet *fs = walk->fs;
	Choice		choice = walk->choices[f];
	bool		extreme = !actual && (choice == LARGEST || choice == SMALLEST);
	RaFeatureValues *values = actual ? &walk->actual : &walk->chosen;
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
	values->datums[f] = value;
	values->nulls[f] = isnull;
}
