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
 * These are the values that the later event itself has once the row is stored: it does not restart
 * its own window, and include_current leaves out that event, not the row.  A row that meets a
 * "since" condition changes the later windows by what it cuts off.  Later events see the row with
 * its score and decision filled in, which matters if a filter reads them.
 *
 * A feature with "last" is followed until so many later rows have pushed the row out.  Until then,
 * the row's place among the last rows does not matter for a sum or count.
 *
 * A rule that reads several sums or counts, such as paid_out > paid_in, has no such worst case.  It
 * always gets values of the same time, also those over a source.  The same holds for rules over one
 * entity whose points reach deny_at only together.  A window that is over the limit anyway does not
 * count if the row does not make it worse (blame.c).
 *
 * With concurrency=committed, only rows that have overtaken this one are followed, and only the
 * window of the latest one is scored.
 *
 * Other aggregates, such as lag or avg, keep the value of the row's own time, unless the row was
 * stamped during its transaction.  It has then been overtaken by concurrent rows, and also gets the
 * values as of the latest of them.
 *
 * The cost is one lookup and one evaluation of the rules per later event time, and none for a row
 * that is in order.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "datatype/timestamp.h"
#include "miscadmin.h"
#include "nodes/nodeFuncs.h"
#include "optimizer/optimizer.h"
#include "utils/fmgrprotos.h"
#include "utils/numeric.h"
#include "utils/typcache.h"

#include "features/compute/last.h"
#include "features/compute/source.h"
#include "rules/newrow/blame.h"
#include "rules/newrow/stopping.h"
#include "rules/newrow/highest.h"
#include "rules/newrow/later_windows.h"

/* Which of its values over several windows a feature takes */
typedef enum Choice
{
	LATEST, LARGEST, SMALLEST,
	EACH						/* each in turn, together with the other features of a rule */
} Choice;

/* Which version of the row counts in a window */
typedef enum Version
{
	NEW_VERSION, OLD_VERSION, NO_VERSION
} Version;

/* The state of stepping through the later event times */
typedef struct Walk
{
	RaFeatureSet *fs;
	const RaWindowAccess *look;
	RaNewRow   *new;
	int64		recent_until;

	int64		time;			/* of the current step */
	bool	   *finished;		/* by lookup: true if its further events are of no interest */
	int64	   *covered;		/* by lookup: its private window is complete up to this time */
	Choice	   *choices;		/* by feature */
	uint64	   *restarted;		/* by lookup: RaLaterEvents.resets before the current step */
	bool	   *swapped;		/* by feature: see find_swapped() */
	bool	   *displaced;		/* by feature: true if the row is no longer among its last rows */
	int64	   *filled_at;		/* by feature: the first step that has enough later rows for that */
	bool	   *follows;		/* by feature: true if its value is still wanted in this step */
	bool	   *only;			/* by feature: true if it is being computed, or answers for that one */
	RaValue   **measures;		/* like look->measures, for new->question->marked */
	RaFeatureResult *results;
	RaSourceWindows *sources;	/* kept from step to step; NULL if there is no source */
	RaFeatureValues own;		/* the values as of the row's own time */
	RaFeatureValues chosen;
	RaFeatureValues actual;		/* the values as of the current step; see score_step() */
} Walk;

static void begin_walk(Walk *walk, const RaRuleSet *rs);
static void find_swapped(Walk *walk, const RaRuleSet *rs);
static bool counts_only_marked(const Walk *walk, const RaFeature *feature);
static bool is_combined_with(Expr *condition, int f, const Bitmapset *columns);
static Bitmapset *attributes_of(Expr *expr, bool features);
static bool is_followable(const RaFeatureSet *fs, int lookup);
static const RaFeatureSet *source_of(const RaFeatureSet *fs, int lookup);
static bool has_later(const RaFeatureSet *fs, const RaWindowAccess *look, int lookup);
static RaEffect effect_on(const Walk *walk, int lookup);
static bool is_changed(const Walk *walk, const RaFeature *feature);
static Choice choice_for(const Walk *walk, const RaFeature *feature);
static void combine_rules(Walk *walk, RaRuleSet *rs);
static int	first_alike(const RaFeatureSet *fs, int lookup);
static void combine_features(Walk *walk, const Bitmapset *features);
static bool can_combine(const Walk *walk, const RaFeature *feature);
static bool advance(Walk *walk);
static bool must_score_now(const Walk *walk);
static bool contains_row(const Walk *walk, const RaFeature *feature);
static bool may_contain_row(const Walk *walk, const RaFeature *feature);
static bool restarts(const Walk *walk, const RaFeature *feature, Version version);
static bool is_reached(const Walk *walk, const RaFeature *feature);
static bool is_cut_off(const Walk *walk, const RaFeature *feature);
static bool follow_lookup(Walk *walk, int lookup, bool each);
static void score_step(Walk *walk, RaRuleSet *rs, RaHighest *highest, RaScore *score);
static void take_values(Walk *walk, int lookup, bool actual);
static bool is_blameless(Walk *walk, RaRuleSet *rs, const RaFeatureValues *with, RaScore *score);
static Datum zero_of(Oid type);
static RaInfluence influence_on(const Walk *walk, int f);
static bool is_same_value(const RaFeature *feature, int f, const RaFeatureValues *a,
						  const RaFeatureValues *b);
static int	compare_values(const RaFeature *feature, Datum a, Datum b);
static RaPeerOrder order_for(const Walk *walk, int f);
static void compute(Walk *walk, int f, Version version);
static void note_displaced(Walk *walk, int f, RaWindowAccess step);
static RaMeasure *summand_of(const RaFeatureSet *fs, const RaFeature *feature);
static void subtract_row(Walk *walk, int f);
static void take(Walk *walk, int f, bool actual);

bool
ra_walk_later_windows(RaRuleSet *rs, const RaWindowAccess *look, RaNewRow *new,
					  int64 recent_until, bool excused, RaScore *score)
{
	RaFeatureSet *fs = &rs->fs;
	Walk		walk = {fs, look, new, recent_until};
	RaHighest	highest = {0};
	bool		any = false;
	int64		latest = look->row->time;

	for (int l = 0; l < fs->nlookups; l++)
		any |= has_later(fs, look, l);
	if (!any || (score->decision == RA_DENY && !excused))
		return !excused;

	begin_walk(&walk, rs);
	if (!excused)
		ra_highest_note(&highest, rs, score);
	combine_rules(&walk, rs);
	if (fs->sources != NIL)
	{
		walk.sources = ra_source_windows();
		walk.sources->instances = look->instances;
	}
	look->later->exact = (struct RaExactRows **) palloc0(fs->nlookups * sizeof(void *));

	while (advance(&walk))
	{
		bool		each = must_score_now(&walk);
		bool		followed = false;

		CHECK_FOR_INTERRUPTS();
		for (int l = 0; l < fs->nlookups; l++)
			followed |= follow_lookup(&walk, l, each);
		if (followed && new->question->later_too)
			score_step(&walk, rs, &highest, score);
		else if (followed)
			latest = walk.time;
	}
	if (latest > look->row->time)
	{
		walk.time = latest;
		score_step(&walk, rs, &highest, score);
	}
	if (highest.values.datums == NULL)
		return false;
	ra_highest_restore(&highest, rs, score);
	return true;
}

bool
ra_improves_own_window(RaRuleSet *rs, const RaWindowAccess *look, RaNewRow *new,
					   RaScore *score)
{
	Walk		walk = {&rs->fs, look, new, .time = look->row->time};
	bool		improves;

	if (score->decision == RA_APPROVE)
		return false;
	begin_walk(&walk, rs);
	improves = is_blameless(&walk, rs, &walk.own, score);
	ra_values_load(&rs->fs, &walk.own);
	ra_score_rules(rs, score);
	return improves;
}

/* Allocate the walk's arrays, and start with the values of the row's own time */
static void
begin_walk(Walk *walk, const RaRuleSet *rs)
{
	RaFeatureSet *fs = walk->fs;

	/* compute all features, since lazy.c may have left some out */
	ra_features_compute(fs, walk->look, ra_feature_results(fs));
	ra_values_save(fs, &walk->own);
	ra_values_save(fs, &walk->chosen);

	walk->finished = palloc0(fs->nlookups * sizeof(bool));
	walk->covered = palloc(fs->nlookups * sizeof(int64));
	walk->choices = palloc(fs->nfeatures * sizeof(Choice));
	walk->restarted = palloc0(fs->nlookups * sizeof(uint64));
	walk->swapped = palloc0(fs->nfeatures * sizeof(bool));
	walk->displaced = palloc0(fs->nfeatures * sizeof(bool));
	walk->filled_at = palloc(fs->nfeatures * sizeof(int64));
	for (int f = 0; f < fs->nfeatures; f++)
		walk->filled_at[f] = PG_INT64_MAX;
	walk->follows = palloc(fs->nfeatures * sizeof(bool));
	walk->only = palloc(fs->nfeatures * sizeof(bool));
	walk->measures = palloc(Max(fs->nentities, 1) * sizeof(RaValue *));
	walk->results = ra_feature_results(fs);
	for (int i = 0; i < fs->nentities; i++)
		walk->measures[i] = walk->look->measures[i] != NULL ? walk->new->answer->measures[i] : NULL;
	for (int l = 0; l < fs->nlookups; l++)
	{
		walk->look->later->resets[l] = 0;
		walk->covered[l] = ra_look_upper(walk->look, &fs->entities[fs->lookups[l].entity]);
	}
	for (int f = 0; f < fs->nfeatures; f++)
		walk->choices[f] = choice_for(walk, &fs->features[f]);
	find_swapped(walk, rs);
}

/*
 * Set walk->swapped for the features that must count the later event in place of the late row.  Rules read the late
 * row's columns, also at later times.  A rule such as "spent + amount > 1000" adds the row itself to a feature without
 * include_current.  That feature must then leave out the row and count the later event, which gives the same total.  So
 * must count_same, which counts the row's value and not the event's.  A filter such as "decision = 'approve'" leaves
 * the row out of its own window too, whatever include_current says.
 */
static void
find_swapped(Walk *walk, const RaRuleSet *rs)
{
	const RaFeatureSet *fs = walk->fs;

	for (int f = 0; f < fs->nfeatures; f++)
	{
		const RaFeature *feature = &fs->features[f];
		const RaMeasure *measure = summand_of(fs, feature);
		Bitmapset  *summed;

		walk->swapped[f] = !feature->include_current && feature->function == RA_AGG_COUNT_SAME;
		if (feature->written != RA_AGG_SUM || !ra_is_cumulative(feature) ||
			(feature->include_current && !counts_only_marked(walk, feature)))
			continue;
		summed = measure->attno > 0 ? bms_make_singleton(measure->attno) :
			attributes_of(measure->value->expr, false);
		for (const RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
			walk->swapped[f] |= rule->status == RA_RULE_ACTIVE && rule->condition != NULL &&
				bms_is_member(f, rule->features) &&
				is_combined_with(rule->condition->expr, f, summed);
	}
}

/* Does the row pass the feature's filter only once it has its score and decision? */
static bool
counts_only_marked(const Walk *walk, const RaFeature *feature)
{
	int			entity = walk->fs->lookups[feature->lookup].entity;

	return ra_value_counts(&walk->new->answer->measures[entity][feature->measure]) &&
		!ra_value_counts(&walk->new->answer->own_measures[entity][feature->measure]);
}

/* Does one comparison of the condition read both feature f and one of these columns? */
static bool
is_combined_with(Expr *condition, int f, const Bitmapset *columns)
{
	ListCell   *lc;

	check_stack_depth();
	if (!is_andclause(condition) && !is_orclause(condition))
		return bms_is_member(f + 1, attributes_of(condition, true)) &&
			bms_overlap(columns, attributes_of(condition, false));
	foreach(lc, ((BoolExpr *) condition)->args)
	{
		if (is_combined_with(lfirst(lc), f, columns))
			return true;
	}
	return false;
}

/* The attribute numbers of the features, or else of the row's columns, that an expression reads */
static Bitmapset *
attributes_of(Expr *expr, bool features)
{
	List	   *vars = pull_var_clause((Node *) expr, 0);
	Bitmapset  *attributes = NULL;
	ListCell   *lc;

	foreach(lc, vars)
	{
		const Var  *var = lfirst(lc);

		if ((var->varno == OUTER_VAR) == features && var->varattno > 0)
			attributes = bms_add_member(attributes, var->varattno);
	}
	return attributes;
}

static bool
is_followable(const RaFeatureSet *fs, int lookup)
{
	const RaEntity *entity = &fs->entities[fs->lookups[lookup].entity];

	return entity->delay == 0 && entity->spec.earliest == 0;
}

/* The other stream whose rows the lookup reads, or NULL */
static const RaFeatureSet *
source_of(const RaFeatureSet *fs, int lookup)
{
	return fs->entities[fs->lookups[lookup].entity].source;
}

/* Does the window that was read last have an event later than the time that it was read for? */
static bool
has_later(const RaFeatureSet *fs, const RaWindowAccess *look, int lookup)
{
	return look->later->next[lookup] <= look->later->until && is_followable(fs, lookup);
}

static RaEffect
effect_on(const Walk *walk, int lookup)
{
	return ra_look_is_own(walk->fs, walk->look, lookup) ?
		walk->new->answer->effects[walk->fs->lookups[lookup].entity] : (RaEffect) {0};
}

/* Can the row change the feature's later values, by what it adds or by where they begin? */
static bool
is_changed(const Walk *walk, const RaFeature *feature)
{
	return (effect_on(walk, feature->lookup).changed & RA_MEASURE_BIT(feature->measure)) != 0 ||
		restarts(walk, feature, NEW_VERSION) != restarts(walk, feature, OLD_VERSION);
}

/* Choose which of its values over the later windows a feature takes; combine_rules() may change that to EACH */
static Choice
choice_for(const Walk *walk, const RaFeature *feature)
{
	bool		lowered =
		(effect_on(walk, feature->lookup).lowered & RA_MEASURE_BIT(feature->measure)) != 0;

	if (!ra_is_cumulative(feature) || !is_changed(walk, feature))
		return LATEST;

	/* try each window: the row that this one pushes out of the last n may be larger or smaller */
	if (feature->last != NULL)
		return is_followable(walk->fs, feature->lookup) && walk->new->question->later_too ?
			EACH : LATEST;

	/* try each window: what a restart cuts off may be positive or negative */
	if (restarts(walk, feature, NEW_VERSION) != restarts(walk, feature, OLD_VERSION) &&
		is_followable(walk->fs, feature->lookup) && walk->new->question->later_too)
		return EACH;
	return feature->function == RA_AGG_SUM && lowered ? SMALLEST : LARGEST;
}

/* Find the features that must be scored with values of the same time */
static void
combine_rules(Walk *walk, RaRuleSet *rs)
{
	Bitmapset **jointly = palloc0(walk->fs->nlookups * sizeof(Bitmapset *));
	int			least = ra_stopping_points(rs);

	for (int r = 0; r < rs->nrules; r++)
	{
		const RaRule *rule = &rs->rules[r];

		if (rule->status != RA_RULE_ACTIVE || rule->wait != 0)
			continue;
		combine_features(walk, rule->features);
		if (ra_rule_weight(rule) < least || rule->points >= rs->deny_at)
			continue;
		for (int f = -1; (f = bms_next_member(rule->features, f)) >= 0;)
		{
			int			l = first_alike(walk->fs, walk->fs->features[f].lookup);

			jointly[l] = bms_add_member(jointly[l], f);
		}
	}
	for (int l = 0; l < walk->fs->nlookups; l++)
		combine_features(walk, jointly[l]);
}

/* Return one lookup that stands for both the short and the long window of an entity */
static int
first_alike(const RaFeatureSet *fs, int lookup)
{
	const RaLookup *own = &fs->lookups[lookup];

	for (int l = 0; l < lookup; l++)
	{
		if (fs->entities[fs->lookups[l].entity].sibling_layout ==
			fs->entities[own->entity].values_hash &&
			memcmp(fs->lookups[l].columns.attnos, own->columns.attnos,
				   own->columns.n * sizeof(AttrNumber)) == 0)
			return l;
	}
	return lookup;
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

/* Are the feature's later values known?  A swapped count needs the row to be in its window. */
static bool
can_combine(const Walk *walk, const RaFeature *feature)
{
	const RaFeatureSet *source = source_of(walk->fs, feature->lookup);

	if (source != NULL)
		return ra_is_cumulative(&source->features[feature->source_feature]);
	return ra_is_cumulative(feature) && is_followable(walk->fs, feature->lookup) &&
		!(restarts(walk, feature, NEW_VERSION) &&
		  ((walk->swapped[feature - walk->fs->features] && feature->written != RA_AGG_SUM) ||
		   !walk->new->question->later_too));
}

/* Go to the next event time of any lookup; false if there is none */
static bool
advance(Walk *walk)
{
	walk->time = PG_INT64_MAX;
	for (int l = 0; l < walk->fs->nlookups; l++)
	{
		walk->restarted[l] = walk->look->later->resets[l];
		if (!walk->finished[l] && has_later(walk->fs, walk->look, l))
			walk->time = Min(walk->time, walk->look->later->next[l]);
	}
	return walk->time != PG_INT64_MAX;
}

/*
 * Must the features with the choice EACH be scored at this step?  They are scored at the events of the row's own
 * entities and of mutual sources, as long as the row still changes one of them.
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
		at_event |= walk->look->later->next[feature->lookup] == walk->time &&
			(ra_look_is_own(walk->fs, walk->look, feature->lookup) ||
			 source_of(walk->fs, feature->lookup) != NULL);
		changed |= is_changed(walk, feature) && may_contain_row(walk, feature) &&
			!is_cut_off(walk, feature);
	}
	return at_event && changed;
}

/* Does the feature's time range at the current step still include the row's time? */
static bool
contains_row(const Walk *walk, const RaFeature *feature)
{
	return ra_feature_lower(feature, walk->look->row, walk->time) < walk->look->row->time;
}

/*
 * Does the feature's time range include the row's time at this step, or can it at a later one?  The start of a window
 * of months can move back by less than a day: a month before 29 March 09:00 is earlier than a month before 28 March
 * 16:00.
 */
static bool
may_contain_row(const Walk *walk, const RaFeature *feature)
{
	return ra_feature_lower(feature, walk->look->row, walk->time) <
		walk->look->row->time + (feature->span_months != 0 ? USECS_PER_DAY : 0);
}

/* Does this version of the row restart the feature's window for later events? */
static bool
restarts(const Walk *walk, const RaFeature *feature, Version version)
{
	const RaNewRow *new = walk->new;
	int			entity = walk->fs->lookups[feature->lookup].entity;
	bool		now;

	if (feature->since < 0 || version == NO_VERSION ||
		!ra_look_is_own(walk->fs, walk->look, feature->lookup))
		return false;
	now = ra_value_counts(&new->answer->measures[entity][feature->since]);
	if (version == NEW_VERSION)
		return now;
	if (new->answer->before != NULL && new->answer->before[entity] != NULL)
		return ra_value_counts(&new->answer->before[entity][feature->since]);
	return now != ((new->answer->effects[entity].changed & RA_MEASURE_BIT(feature->since)) != 0);
}

/*
 * Have later events displaced the row, or restarted the feature's window?  An event of the current
 * step does not restart its own window, but does restart that of a row that is scored after it.
 */
static bool
is_cut_off(const Walk *walk, const RaFeature *feature)
{
	const uint64 *resets = walk->new->question->later_too ? walk->restarted :
		walk->look->later->resets;

	return walk->displaced[feature - walk->fs->features] ||
		(feature->since >= 0 && (resets[feature->lookup] & RA_MEASURE_BIT(feature->since)) != 0);
}

/* Does the feature's window at the current step reach back to the row? */
static bool
is_reached(const Walk *walk, const RaFeature *feature)
{
	return contains_row(walk, feature) && !is_cut_off(walk, feature);
}

/*
 * Update a lookup's features in walk->chosen; those with the choice EACH only if "each" is set.
 * Returns false if there were none to update.
 */
static bool
follow_lookup(Walk *walk, int l, bool each)
{
	const RaLookup *lookup = &walk->fs->lookups[l];
	bool		at_event = !walk->finished[l] && walk->look->later->next[l] == walk->time &&
		is_followable(walk->fs, l);
	bool		any = false;

	for (int i = 0; i < lookup->nfeatures; i++)
	{
		int			f = lookup->features[i];

		if (walk->choices[f] == EACH)
			walk->follows[f] = each;
		else if (source_of(walk->fs, l) != NULL)
			walk->follows[f] = walk->time <= walk->recent_until;	/* at each overtaking row */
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
 * counts as they are at this step, and let the lower of the two scores count.  Neither counts if
 * the row is not to blame for it.
 */
static void
score_step(Walk *walk, RaRuleSet *rs, RaHighest *highest, RaScore *score)
{
	RaFeatureSet *fs = walk->fs;
	int			worst;

	ra_values_load(fs, &walk->chosen);
	ra_score_rules(rs, score);
	worst = ra_score_rank(score);
	if (worst > highest->rank)
	{
		ra_values_save(fs, &walk->actual);
		for (int f = 0; f < fs->nfeatures; f++)
			walk->follows[f] = walk->choices[f] != LATEST && can_combine(walk, &fs->features[f]);
		for (int l = 0; l < fs->nlookups; l++)
			take_values(walk, l, true);
		if (walk->new->outcome.may_excuse && is_blameless(walk, rs, &walk->actual, score))
		{
			walk->new->answer->excused = true;
			return;
		}
		ra_values_load(fs, &walk->actual);
		ra_score_rules(rs, score);
		if (ra_score_rank(score) > worst)
		{
			ra_values_load(fs, &walk->chosen);
			ra_score_rules(rs, score);
		}
	}

	/* with an equal score, a backdated row keeps showing the values of its own time */
	if (ra_score_rank(score) > highest->rank || walk->time <= walk->recent_until ||
		highest->values.datums == NULL)
		ra_highest_note(highest, rs, score);
}

/* Compute the lookup's features that follow, and take them into walk->actual or walk->chosen */
static void
take_values(Walk *walk, int l, bool actual)
{
	const RaLookup *lookup = &walk->fs->lookups[l];

	for (int i = 0; i < lookup->nfeatures; i++)
	{
		int			f = lookup->features[i];
		const RaFeature *feature = &walk->fs->features[f];

		if (!walk->follows[f])
			continue;
		compute(walk, f, NEW_VERSION);

		/* a window that the row has left counts only together with one that it is still in */
		if (walk->choices[f] == LATEST ||
			(can_combine(walk, feature) &&
			 (actual || walk->choices[f] == EACH || is_reached(walk, feature))))
			take(walk, f, actual);
	}
}

/*
 * Would the window of the current step, whose values are "with", be as bad without the row?  An
 * update that changes the row's time or entities has no single window to compare with.
 */
static bool
is_blameless(Walk *walk, RaRuleSet *rs, const RaFeatureValues *with, RaScore *score)
{
	RaFeatureSet *fs = walk->fs;
	bool		update = walk->look->replaced != NULL;
	bool		own = walk->time == walk->look->row->time;
	RaInfluence *influences;
	RaFeatureValues without = {0};

	if (update && walk->new->answer->before == NULL)
		return false;
	influences = palloc(fs->nfeatures * sizeof(RaInfluence));
	ra_values_load(fs, with);
	ra_values_save(fs, &without);
	for (int f = 0; f < fs->nfeatures; f++)
	{
		influences[f] = influence_on(walk, f);
		if (influences[f] != RA_INFLUENCE_ADDS)
			continue;
		compute(walk, f, update ? OLD_VERSION : NO_VERSION);
		without.datums[f] = fs->values->tts_values[f];
		without.nulls[f] = fs->values->tts_isnull[f];

		/* a sum can be empty just because this outcome leaves out the uncommitted rows */
		if (own && without.nulls[f] && !with->nulls[f])
		{
			without.datums[f] = zero_of(fs->features[f].result_type);
			without.nulls[f] = false;
		}
		if (is_same_value(&fs->features[f], f, with, &without))
			influences[f] = RA_INFLUENCE_NONE;
	}
	ra_row_store(fs, walk->look->row);
	return !walk->new->answer->shared.drifted &&
		ra_is_blameless(rs, with, &without, influences, own, score);
}

/* Zero as a value of a sum's type */
static Datum
zero_of(Oid type)
{
	if (type == NUMERICOID)
		return NumericGetDatum(int64_to_numeric(0));
	return type == FLOAT8OID ? Float8GetDatum(0) : Int64GetDatum(0);
}

/* How the row can affect a feature's value at the current step */
static RaInfluence
influence_on(const Walk *walk, int f)
{
	const RaFeature *feature = &walk->fs->features[f];

	if (!is_changed(walk, feature))
		return walk->choices[f] == LATEST && walk->time <= walk->recent_until ?
			RA_INFLUENCE_UNKNOWN : RA_INFLUENCE_NONE;
	if (!can_combine(walk, feature))
		return RA_INFLUENCE_UNKNOWN;
	if (!is_reached(walk, feature))
		return RA_INFLUENCE_NONE;
	if (feature->function == RA_AGG_COUNT_SAME || walk->swapped[f] ||
		(!feature->include_current && order_for(walk, f) != RA_BEFORE_EVENT))
		return RA_INFLUENCE_UNKNOWN;
	return RA_INFLUENCE_ADDS;
}

/* Is feature f the same in both sets of values?  An empty sum counts as zero. */
static bool
is_same_value(const RaFeature *feature, int f, const RaFeatureValues *a, const RaFeatureValues *b)
{
	Oid			type = feature->result_type;

	if (type != NUMERICOID && type != FLOAT8OID && type != INT8OID)
		return false;
	return compare_values(feature, a->nulls[f] ? zero_of(type) : a->datums[f],
						  b->nulls[f] ? zero_of(type) : b->datums[f]) == 0;
}

static int
compare_values(const RaFeature *feature, Datum a, Datum b)
{
	TypeCacheEntry *type = lookup_type_cache(feature->result_type, TYPECACHE_CMP_PROC_FINFO);

	return DatumGetInt32(FunctionCall2(&type->cmp_proc_finfo, a, b));
}

/*
 * Return where the row goes among the events of this step.  Sums and counts are computed for the later event, with the
 * row before it; other features as if the row came after it.
 */
static RaPeerOrder
order_for(const Walk *walk, int f)
{
	if (!walk->new->question->later_too || walk->time == walk->look->row->time ||
		walk->choices[f] == LATEST ||
		!ra_look_is_own(walk->fs, walk->look, walk->fs->features[f].lookup))
		return RA_AFTER_ALL_PEERS;
	return walk->swapped[f] && !walk->fs->features[f].include_current ?
		RA_BEFORE_EVENT_SWAPPED : RA_BEFORE_EVENT;
}

/* Compute a feature as of the current step into fs->values, with this version of the row stored */
static void
compute(Walk *walk, int f, Version version)
{
	RaFeatureSet *fs = walk->fs;
	const RaFeature *feature = &fs->features[f];
	int			l = feature->lookup;
	RaWindowAccess step = *walk->look;
	RaRow		moved = version == OLD_VERSION ? *walk->look->replaced : *walk->look->row;
	bool		late = walk->choices[f] != LATEST && walk->time > walk->look->row->time;
	bool		counts = version != NO_VERSION && (!late || is_reached(walk, feature));

	/* change the key, so that a stored row of the later time is not taken for this row */
	moved.key = ~moved.key;
	moved.time = walk->time;
	step.row = &moved;
	step.sources = walk->sources;
	step.order = order_for(walk, f);
	if (late && restarts(walk, feature, version))
	{
		step.restart = &walk->look->row->time;
		counts = false;
	}
	if (version == OLD_VERSION)
		step.measures = walk->new->answer->before;
	else if (walk->new->question->marked != NULL && step.order != RA_AFTER_ALL_PEERS &&
			 !(walk->swapped[f] && feature->include_current))
	{
		moved.values = walk->new->question->marked->values;
		moved.nulls = walk->new->question->marked->nulls;
		step.measures = walk->measures;
	}
	if (!counts)
		step.ids = NULL;

	memset(walk->only, false, fs->nfeatures * sizeof(bool));
	walk->only[f] = walk->only[feature->answer] = true;
	step.only = walk->only;

	if (walk->time > walk->covered[l])
	{
		step.later->windows[l] = NULL;
		walk->covered[l] = ra_look_upper(&step, &fs->entities[fs->lookups[l].entity]);
	}
	if (late && feature->last != NULL && !walk->displaced[f])
		note_displaced(walk, f, step);
	ra_lookup_compute(fs, &step, l, walk->results);

	/* compute again without the row if reading the window has shown that an event of this step cuts it off */
	if (late && counts && is_cut_off(walk, feature))
		compute(walk, f, NO_VERSION);
	if (step.restart != NULL && step.order != RA_AFTER_ALL_PEERS && walk->swapped[f] &&
		feature->written == RA_AGG_SUM && version == NEW_VERSION)
		subtract_row(walk, f);
	if (walk->new->question->marked != NULL)
		ra_row_store(fs, walk->look->row);
}

/* Find out whether later rows have pushed the row out of a feature's last n at the current step */
static void
note_displaced(Walk *walk, int f, RaWindowAccess step)
{
	const RaFeature *feature = &walk->fs->features[f];

	step.restart = &walk->look->row->time;
	step.ids = NULL;
	if (step.order == RA_BEFORE_EVENT_SWAPPED)
		step.order = RA_BEFORE_EVENT;
	ra_lookup_compute(walk->fs, &step, feature->lookup, walk->results);
	if (feature->last->taken < feature->last->n)
		return;

	/* an event that only the filter leaves out of its own window displaces from the next step on */
	walk->filled_at[f] = Min(walk->filled_at[f], walk->time);
	walk->displaced[f] = walk->filled_at[f] < walk->time ||
		!(walk->swapped[f] && feature->include_current);
}

/* The measure whose values a sum adds up */
static RaMeasure *
summand_of(const RaFeatureSet *fs, const RaFeature *feature)
{
	if (feature->last != NULL)
		return &feature->last->value;
	return &fs->entities[fs->lookups[feature->lookup].entity].measures[feature->measure];
}

/*
 * Subtract the row's summand from a swapped sum.  The rule adds it, but a row that restarts a
 * window is not part of the later ones.
 */
static void
subtract_row(Walk *walk, int f)
{
	RaFeatureSet *fs = walk->fs;
	const RaFeature *feature = &fs->features[f];
	RaMeasure  *measure = summand_of(fs, feature);
	Datum	   *sum = &fs->values->tts_values[f];
	Datum		summand;
	bool		isnull;

	ra_row_store(fs, walk->new->question->marked != NULL ? walk->new->question->marked :
				 walk->look->row);
	if (!ra_measure_evaluate(fs, measure, &summand, &isnull))
		return;
	if (fs->values->tts_isnull[f])
		*sum = zero_of(feature->result_type);
	fs->values->tts_isnull[f] = false;
	if (measure->value_class == RA_CLASS_FLOAT8)
		*sum = DirectFunctionCall2(float8mi, *sum, summand);
	else if (measure->value_class == RA_CLASS_NUMERIC)
		*sum = DirectFunctionCall2(numeric_sub, *sum, summand);
	else if (measure->value_class == RA_CLASS_INT8)
		*sum = DirectFunctionCall2(numeric_sub, *sum, DirectFunctionCall1(int8_numeric, summand));
	else
		*sum = DirectFunctionCall2(measure->value_class == RA_CLASS_INT4 ? int84mi : int82mi, *sum,
								   summand);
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

	/* if only the latest window is scored, the values of those in between do not count */
	if (extreme && !walk->new->question->later_too)
	{
		values->datums[f] = walk->own.datums[f];
		values->nulls[f] = walk->own.nulls[f];
	}
	if (extreme && isnull)
		return;
	if (extreme && !walk->chosen.nulls[f])
	{
		int			order = compare_values(&fs->features[f], value, walk->chosen.datums[f]);

		if (choice == LARGEST ? order <= 0 : order >= 0)
			return;
	}
	values->datums[f] = value;
	values->nulls[f] = isnull;
}
