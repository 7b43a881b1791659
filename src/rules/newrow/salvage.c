/*
 * salvage.c
 *	  Evaluates as many rules as possible for a new row whose scoring has failed or timed out.
 *
 * Normally all features are computed before any rule is evaluated, so one window that cannot be
 * read, or one slow function, ends it all.  That must not lift the limits which do not depend on
 * it.  So the row is scored again, rule by rule, and each rule computes only what it reads.
 *
 * This second attempt can run out of time too.  So it leaves out what the first one was busy with,
 * does not wait for locks, and begins with the rules that are most likely to be quick.  If the
 * first attempt was busy with a feature's value or filter, each rule evaluates only the measures
 * that it needs, because other features of the same entity may be just as slow.
 *
 * Features are computed as of the row's own time.  Whether the row also fits beside concurrent and
 * later ones remains unknown.
 */
#include "postgres.h"

#include "executor/executor.h"

#include "base/no_wait.h"
#include "features/define/computed.h"
#include "features/define/placement.h"
#include "features/eval/identity.h"
#include "rules/api/assess.h"
#include "rules/load/features/models.h"
#include "rules/newrow/salvage.h"
#include "rules/score/unknown.h"

/* The order in which rules are evaluated */
typedef enum Turn
{
	TURN_FIRED,					/* it has fired in the first attempt */
	TURN_COLUMNS,				/* it reads only the row and lists */
	TURN_WINDOWS,				/* it also reads this node's windows */
	TURN_REST,
	TURN_NEVER
} Turn;

struct RaSalvage
{
	RaRuleSet  *rs;
	RaRow	   *row;
	const RaQuestion *question;
	RaAnswer   *answer;
	RaScore    *score;
	Turn	   *turns;			/* by rule */
	Bitmapset  *unusable;		/* lookups that are slow or have failed */
	Bitmapset  *computed;		/* lookups whose features are in the slot */
	Bitmapset  *evaluated;		/* rules that have been evaluated */
	bool		slow_measure;	/* true if time ran out in a feature's value or filter */
	int			rule;			/* index of the rule that is being evaluated */
};

static bool is_measure(const RaFeatureSet *fs, const RaExpression *expr);
static Bitmapset *slow_lookups(const RaFeatureSet *fs, const RaExpression *slow);
static Turn choose_turn(const RaRuleSet *rs, const RaRule *rule, const RaExpression *slow);
static void evaluate_all(void *arg);
static void evaluate_rule(RaReading *reading, void *arg);
static void compute_lookup(RaSalvage *salvage, RaReading *reading, int l);


RaSalvage *
ra_salvage_begin(RaRuleSet *rs, RaRow *row, const RaQuestion *question, RaAnswer *answer,
				 RaScore *score, bool timed_out, const RaExpression *slow)
{
	RaSalvage  *salvage = palloc(sizeof(RaSalvage));

	*salvage = (RaSalvage) {rs, row, question, answer, score,
	palloc((rs->nrules + 1) * sizeof(Turn))};
	salvage->slow_measure = is_measure(&rs->fs, slow);
	if (timed_out && !salvage->slow_measure)
		salvage->unusable = slow_lookups(&rs->fs, slow);
	for (int r = 0; r < rs->nrules; r++)
		salvage->turns[r] = choose_turn(rs, &rs->rules[r], slow);
	for (int i = 0; i < score->nfired; i++)
		salvage->turns[score->fired[i]] = TURN_FIRED;

	score->fired = palloc((rs->nrules + 1) * sizeof(int));
	ra_score_begin(score);
	score->partial = true;
	ExecStoreAllNullTuple(rs->fs.values);
	ra_placement_begin(&rs->fs, RA_FOR_OWN_ROW);
	return salvage;
}

/* Is this the expression of a measure in the stream's own windows? */
static bool
is_measure(const RaFeatureSet *fs, const RaExpression *expr)
{
	for (const RaEntity *entity = fs->entities; entity < fs->entities + fs->nentities; entity++)
	{
		for (int m = 0; m < entity->spec.nmeasures; m++)
		{
			if (expr == &entity->measures[m].expr)
				return true;
		}
	}
	return false;
}

/*
 * Return the lookups that would take too long again: the one that was being computed, all shared
 * ones if that is shared, and those that evaluate the slow expression.
 */
static Bitmapset *
slow_lookups(const RaFeatureSet *fs, const RaExpression *slow)
{
	bool		nodes = fs->busy_lookup >= 0 &&
		fs->entities[fs->lookups[fs->busy_lookup].entity].shared;
	Bitmapset  *lookups = NULL;

	for (int l = 0; l < fs->nlookups; l++)
	{
		const RaLookup *lookup = &fs->lookups[l];
		const RaEntity *entity = &fs->entities[lookup->entity];

		if (l == fs->busy_lookup || (nodes && entity->shared) ||
			ra_columns_compute(fs, &lookup->columns, slow))
			lookups = bms_add_member(lookups, l);
	}
	return lookups;
}

/*
 * Choose when to evaluate a rule.  The interrupted rule is tried again, last, unless it calls a
 * user's function or reads a reference.
 */
static Turn
choose_turn(const RaRuleSet *rs, const RaRule *rule, const RaExpression *slow)
{
	Turn		turn = rule->may_wait || rule->models != NULL ? TURN_REST : TURN_COLUMNS;

	if (slow == &rule->expr)
		return rule->may_wait ? TURN_NEVER : TURN_REST;
	if (is_measure(&rs->fs, slow) && ra_rule_depends_on(rs, rule, slow))
		return TURN_NEVER;
	for (int m = -1; (m = bms_next_member(rule->models, m)) >= 0;)
	{
		if (slow == &rs->models[m].expr)
			return TURN_NEVER;
	}
	for (int l = -1; (l = bms_next_member(rule->lookups, l)) >= 0;)
	{
		const RaEntity *entity = &rs->fs.entities[rs->fs.lookups[l].entity];
		bool		plain = ra_entity_has_windows(entity) && !entity->shared &&
			entity->references == 0;

		turn = Max(turn, plain ? TURN_WINDOWS : TURN_REST);
	}
	return turn;
}

void
ra_salvage_run(void *salvage)
{
	int			level = ra_settings_enter_scoring();

	ra_without_waiting(evaluate_all, salvage);
	ra_settings_leave(level);
}

/* Evaluate the rules turn by turn, and in each turn first those that can deny on their own */
static void
evaluate_all(void *arg)
{
	RaSalvage  *salvage = arg;
	RaRuleSet  *rs = salvage->rs;

	for (int round = 0; round < 2 * TURN_NEVER; round++)
	{
		for (int r = 0; r < rs->nrules; r++)
		{
			const RaRule *rule = &rs->rules[r];
			int			errcode;

			if (2 * (int) salvage->turns[r] + (ra_rule_weight(rule) < rs->deny_at) != round ||
				bms_overlap(rule->lookups, salvage->unusable))
				continue;
			salvage->rule = r;
			rs->fs.busy_lookup = -1;
			if (ra_assess_step(rs, evaluate_rule, salvage, &errcode) != NULL &&
				rs->fs.busy_lookup >= 0)
				salvage->unusable = bms_add_member(salvage->unusable, rs->fs.busy_lookup);
		}
	}
}

/* Compute the features and models of the rule under way, and evaluate it */
static void
evaluate_rule(RaReading *reading, void *arg)
{
	RaSalvage  *salvage = arg;
	RaRuleSet  *rs = salvage->rs;
	const RaRule *rule = &rs->rules[salvage->rule];

	ra_failures_begin(&rs->fs, salvage->row);
	ra_reading_try(reading);
	ra_row_identify(&rs->fs, salvage->row);
	if (!salvage->row->timed && !bms_is_empty(rule->lookups))
		return;
	if (salvage->question->replaced != NULL)
		ra_row_identify(&rs->fs, salvage->question->replaced);
	ra_row_store(&rs->fs, salvage->row);
	for (int l = -1; (l = bms_next_member(rule->lookups, l)) >= 0;)
	{
		if (bms_is_member(l, salvage->computed))
			continue;
		compute_lookup(salvage, reading, l);
		ra_note_failed_features(rs, salvage->score);
	}
	for (int m = -1; (m = bms_next_member(rule->models, m)) >= 0;)
		ra_model_take(rs, &rs->models[m], 0);
	if (rule->models != NULL)
	{
		ra_models_predict(rs, 1);
		ra_models_store(rs, 0);
	}
	ra_score_chosen(rs, bms_make_singleton(salvage->rule), salvage->score);
	salvage->evaluated = bms_add_member(salvage->evaluated, salvage->rule);
	ra_note_failed_features(rs, salvage->score);
}

/* Compute a lookup's features.  Those whose measures are left out keep their former values. */
static void
compute_lookup(RaSalvage *salvage, RaReading *reading, int l)
{
	RaRuleSet  *rs = salvage->rs;
	RaFeatureSet *fs = &rs->fs;
	const RaEntity *entity = &fs->entities[fs->lookups[l].entity];
	NullableDatum *former = palloc(fs->nfeatures * sizeof(NullableDatum));
	Bitmapset  *spoiled = NULL;
	uint64		left_out = 0;

	for (int m = 0; salvage->slow_measure && m < entity->spec.nmeasures; m++)
	{
		const RaMeasure *measure = &entity->measures[m];

		if ((measure->value == NULL && measure->filter == NULL) ||
			ra_rule_depends_on(rs, &rs->rules[salvage->rule], &measure->expr))
			continue;
		left_out |= UINT64CONST(1) << m;
		for (int f = 0; f < fs->nfeatures; f++)
		{
			if (ra_feature_depends_on(fs, f, &measure->expr))
				spoiled = bms_add_member(spoiled, f);
		}
	}
	for (int f = -1; (f = bms_next_member(spoiled, f)) >= 0;)
		former[f] = (NullableDatum) {fs->values->tts_values[f], fs->values->tts_isnull[f]};

	ra_session_lookup(rs, salvage->row, salvage->question, reading, l, left_out);

	for (int f = -1; (f = bms_next_member(spoiled, f)) >= 0;)
	{
		fs->values->tts_values[f] = former[f].value;
		fs->values->tts_isnull[f] = former[f].isnull;
	}
	if (left_out == 0)
		salvage->computed = bms_add_member(salvage->computed, l);
}

bool
ra_salvage_end(RaSalvage *salvage, int errcode, const char *error)
{
	RaRuleSet  *rs = salvage->rs;
	RaScore    *score = salvage->score;

	/* a rule that became unknown through a failed feature before its turn is known after all if it has since fired */
	for (int i = 0; i < score->nfired; i++)
	{
		if (ra_rule_accuses(&rs->rules[score->fired[i]]) && rs->rules[score->fired[i]].graded == NULL)
			score->unknown = bms_del_member(score->unknown, score->fired[i]);
	}
	for (int r = 0; r < rs->nrules; r++)
	{
		if (!bms_is_member(r, salvage->evaluated))
			ra_note_unknown(rs, score, r, errcode, error);
	}
	ra_withdraw_unknown(rs, score);
	ra_row_store(&rs->fs, salvage->row);
	salvage->answer->missing_nodes = ra_missing_nodes(&rs->fs);
	return !bms_is_empty(salvage->evaluated);
}
