/*
 * unknown.c
 *	  Rules of which it is not known whether they fire for an event.
 *
 * A rule is unknown if it fails, is suspended or cannot be loaded (score.c), if time runs out
 * (rules/newrow/salvage.c), if a feature that it reads fails for the row, or if its windows lack
 * rows.  In the last two cases the rule is evaluated on what there is.  If it fires anyway and adds
 * points or raises an alert, it counts as fired: a malformed amount must not lift a limit that is
 * exceeded without it.  If it fires in the event's favour, it does not count.
 *
 * Unknown rules do not change the score.  If they could have changed the decision, a screen's
 * option on_failure applies.  An unknown limit always denies the row.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "port/pg_bitutils.h"
#include "utils/datum.h"
#include "utils/float.h"
#include "utils/fmgrprotos.h"
#include "utils/numeric.h"

#include "features/compute/hops.h"
#include "features/compute/last.h"
#include "features/define/computed.h"
#include "features/define/placement.h"
#include "rules/load/features/models.h"
#include "rules/score/decision.h"
#include "rules/score/rollout.h"
#include "rules/score/unknown.h"

/* A failure of one of a feature's expressions */
typedef struct Failure
{
	const RaFeatureSet *fs;		/* the stream's, or that of a source */
	const RaExpression *expr;
	bool		of_event;		/* true if the scored row fails, or the error does not depend on values */
	int			errcode;
	const char *message;
} Failure;

/* The row that this session is scoring, and the failures so far: one for each expression */
static struct
{
	const RaFeatureSet *fs;
	const RaRow *row;
	MemoryContext cxt;
	List	   *failures;
}			scoring;

static void collect_failure(const RaFeatureSet *fs, RaExpression *expr, const RaFailure *failure);
static bool is_event_stored(const RaFeatureSet *fs);
static bool note_infinite_sums(const RaRuleSet *rs, RaScore *score);
static bool reads_feature(const RaRuleSet *rs, const RaRule *rule, int feature);
static bool is_minus_infinity(Datum value, Oid type);
static bool spoils_rule(const RaRuleSet *rs, const RaRule *rule, const Failure *failure);
static bool spoils_any(const RaFeatureSet *fs, const Bitmapset *features, const Failure *failure);
static bool spoils_feature(const RaFeatureSet *fs, int f, const Failure *failure);
static void note_lacking(const RaRuleSet *rs, RaScore *score, const Bitmapset *lookups, bool limits_too);
static bool is_in_doubt(const RaRuleSet *rs, const RaScore *score, int rule);
static bool has_fired(const RaScore *score, int rule);
static uint32 possible_decisions(const RaRuleSet *rs, const RaScore *score);
static uint32 decision_bit(const RaRuleSet *rs, RaScore *assumed, int points);

/* Can the rule affect an event's score or decision? */
static inline bool
has_say(const RaRule *rule)
{
	return rule->status == RA_RULE_ACTIVE && !rule->idle && (rule->points != 0 || rule->decides);
}

void
ra_note_unknown(const RaRuleSet *rs, RaScore *score, int rule, int errcode, const char *error)
{
	if (!has_say(&rs->rules[rule]))
		return;
	score->unknown = bms_add_member(score->unknown, rule);

	/* report the first error, but prefer one that a retry might avoid to one that the row's values cause */
	if (score->failed >= 0 &&
		(ra_is_caused_by_values(errcode) || !ra_is_caused_by_values(score->errcode)))
		return;
	score->failed = rule;
	score->errcode = errcode;
	score->error = error;
}


/*
 * Features that fail
 */

void
ra_failures_begin(const RaFeatureSet *fs, const RaRow *row)
{
	scoring.fs = fs;
	scoring.row = row;
	scoring.cxt = CurrentMemoryContext;
	scoring.failures = NIL;
	ra_failure_hook = collect_failure;
}

void
ra_failures_end(void)
{
	scoring.failures = NIL;
	ra_failure_hook = NULL;
}

/* Add a feature's failure to scoring.failures; this is the ra_failure_hook of a session */
static void
collect_failure(const RaFeatureSet *fs, RaExpression *expr, const RaFailure *failure)
{
	bool		of_event = failure->kind == RA_ERROR_NOT_NOW || is_event_stored(fs);
	Failure    *noted = NULL;
	MemoryContext caller;
	ListCell   *lc;

	foreach(lc, scoring.failures)
	{
		if (((Failure *) lfirst(lc))->expr == expr)
			noted = lfirst(lc);
	}
	if (noted != NULL && (noted->of_event || !of_event))
		return;
	caller = MemoryContextSwitchTo(scoring.cxt);
	if (noted == NULL)
	{
		noted = palloc(sizeof(Failure));
		scoring.failures = lappend(scoring.failures, noted);
	}

	/* for another row's failure give only the SQLSTATE: the message may quote a value that the payer must not see */
	*noted = (Failure) {fs, expr, of_event, failure->sqlerrcode,
		psprintf("feature \"%s\": %s", expr->name, is_event_stored(fs) ? failure->message :
				 psprintf("SQLSTATE %s", unpack_sql_state(failure->sqlerrcode)))};
	MemoryContextSwitchTo(caller);
}

/* Does the feature set's slot hold the values of the row that is being scored? */
static bool
is_event_stored(const RaFeatureSet *fs)
{
	if (fs != scoring.fs)
		return false;
	for (int i = 0; i < fs->ncaptured; i++)
	{
		int			column = fs->captured[i] - 1;
		Form_pg_attribute att = TupleDescAttr(fs->row->tts_tupleDescriptor, column);

		if (fs->row->tts_isnull[column] != scoring.row->nulls[i] ||
			(!scoring.row->nulls[i] &&
			 !datum_image_eq(fs->row->tts_values[column], scoring.row->values[i], att->attbyval,
							 att->attlen)))
			return false;
	}
	return true;
}

void
ra_note_failed_features(const RaRuleSet *rs, RaScore *score)
{
	/* by index, since finding a rule's rollout can append to the list */
	for (int i = 0; i < list_length(scoring.failures); i++)
	{
		const Failure *failure = list_nth(scoring.failures, i);

		for (int r = 0; r < rs->nrules; r++)
		{
			const RaRule *rule = &rs->rules[r];

			if (is_in_doubt(rs, score, r) && spoils_rule(rs, rule, failure) &&
				ra_rollout_includes(rs, rule))
				ra_note_unknown(rs, score, r, failure->errcode, failure->message);
		}
	}
	if (note_infinite_sums(rs, score) || scoring.failures != NIL)
		ra_withdraw_unknown(rs, score);
}

/*
 * Make the rules unknown that read a sum or average of -Infinity, since one such amount would lift
 * a limit for the length of its window.  Returns false if there is no such feature.
 */
static bool
note_infinite_sums(const RaRuleSet *rs, RaScore *score)
{
	const RaFeatureSet *fs = &rs->fs;
	bool		found = false;

	for (int f = 0; f < fs->nfeatures; f++)
	{
		const RaFeature *feature = &fs->features[f];

		if ((feature->written != RA_AGG_SUM && feature->written != RA_AGG_AVG) ||
			fs->values->tts_isnull[f] ||
			!is_minus_infinity(fs->values->tts_values[f], feature->result_type))
			continue;
		found = true;
		for (int r = 0; r < rs->nrules; r++)
		{
			if (is_in_doubt(rs, score, r) && reads_feature(rs, &rs->rules[r], f) &&
				ra_rollout_includes(rs, &rs->rules[r]))
				ra_note_unknown(rs, score, r, ERRCODE_NUMERIC_VALUE_OUT_OF_RANGE,
								psprintf("feature \"%s\" is -Infinity", feature->name));
		}
	}
	return found;
}

/* Does the rule read the feature, directly or through a model? */
static bool
reads_feature(const RaRuleSet *rs, const RaRule *rule, int feature)
{
	for (int m = -1; (m = bms_next_member(rule->models, m)) >= 0;)
	{
		if (bms_is_member(feature, rs->models[m].features))
			return true;
	}
	return bms_is_member(feature, rule->features);
}

/* Is this number, of any type that a sum can have, -Infinity? */
static bool
is_minus_infinity(Datum value, Oid type)
{
	if (type == NUMERICOID && numeric_is_inf(DatumGetNumeric(value)))
		return DatumGetFloat8(DirectFunctionCall1(numeric_float8, value)) < 0;
	return (type == FLOAT8OID && DatumGetFloat8(value) == -get_float8_infinity()) ||
		(type == FLOAT4OID && DatumGetFloat4(value) == -get_float4_infinity());
}

bool
ra_rule_depends_on(const RaRuleSet *rs, const RaRule *rule, const RaExpression *expr)
{
	return spoils_rule(rs, rule, &(Failure) {&rs->fs, expr, true});
}

bool
ra_feature_depends_on(const RaFeatureSet *fs, int feature, const RaExpression *expr)
{
	return spoils_feature(fs, feature, &(Failure) {fs, expr, true});
}

/* Does the failure concern a feature that the rule reads, directly or through a model? */
static bool
spoils_rule(const RaRuleSet *rs, const RaRule *rule, const Failure *failure)
{
	for (int m = -1; (m = bms_next_member(rule->models, m)) >= 0;)
	{
		if (spoils_any(&rs->fs, rs->models[m].features, failure))
			return true;
	}
	return spoils_any(&rs->fs, rule->features, failure);
}

/* Does the failure concern one of these features? */
static bool
spoils_any(const RaFeatureSet *fs, const Bitmapset *features, const Failure *failure)
{
	for (int f = -1; (f = bms_next_member(features, f)) >= 0;)
	{
		if (spoils_feature(fs, f, failure))
			return true;
	}
	return false;
}

/*
 * Does the failure make a feature's value unreliable?  A bad value in an earlier row does not, because
 * that row is left out.  If the expression also reads the event, either row may be the cause.
 */
static bool
spoils_feature(const RaFeatureSet *fs, int f, const Failure *failure)
{
	const RaFeature *feature = &fs->features[f];
	const RaLookup *lookup = &fs->lookups[feature->lookup];
	const RaEntity *entity = &fs->entities[lookup->entity];
	const RaExpression *expr = failure->expr;
	const RaLast *last = feature->last;
	ListCell   *lc;

	if (entity->hops != NULL)
		return expr == &entity->hops->event_test.expr ||
			(expr == &entity->hops->test.expr && failure->of_event);
	if (last != NULL && (expr == &last->value.expr || expr == &last->test.expr))
		return failure->of_event || last->reads_inner;
	foreach(lc, last != NULL ? last->nested : NIL)
	{
		if (spoils_feature(fs, lfirst_int(lc), failure))
			return true;
	}
	if (!failure->of_event)
		return false;
	if (ra_columns_compute(fs, &lookup->columns, expr))
		return true;
	if (entity->source != NULL)
		return spoils_feature(entity->source, feature->source_feature, failure);
	return expr == &entity->measures[feature->measure].expr ||
		(feature->function == RA_AGG_LAG && expr == &entity->measures[feature->which].expr) ||
		(feature->since >= 0 && expr == &entity->measures[feature->since].expr) ||
		ra_columns_compute(fs, &entity->columns, expr);
}


/*
 * Windows that lack rows
 */

void
ra_note_missing_nodes(const RaRuleSet *rs, RaScore *score)
{
	note_lacking(rs, score, ra_remote_lookups(&rs->fs), true);
}

Bitmapset *
ra_remote_lookups(const RaFeatureSet *fs)
{
	Bitmapset  *lookups = NULL;

	/* on Citus, the shard of a local entity may be on another node too */
	for (int l = 0; l < fs->nlookups; l++)
	{
		const RaEntity *entity = &fs->entities[fs->lookups[l].entity];

		if (entity->shared || !ra_entity_has_windows(entity) ||
			(fs->placement != NULL && fs->placement->shard_missing))
			lookups = bms_add_member(lookups, l);
	}
	return lookups;
}

void
ra_note_missing_payments(const RaRuleSet *rs, RaScore *score, bool limits_too)
{
	const RaFeatureSet *fs = &rs->fs;
	Bitmapset  *lookups = NULL;

	for (int l = 0; l < fs->nlookups; l++)
	{
		const RaEntity *entity = &fs->entities[fs->lookups[l].entity];

		if (ra_entity_has_windows(entity) && entity->counts != RA_COUNTS_REFUSED)
			lookups = bms_add_member(lookups, l);
	}
	note_lacking(rs, score, lookups, limits_too);
}

/* Make the rules unknown that read one of these lookups */
static void
note_lacking(const RaRuleSet *rs, RaScore *score, const Bitmapset *lookups, bool limits_too)
{
	for (int r = 0; r < rs->nrules; r++)
	{
		if (!bms_overlap(rs->rules[r].lookups, lookups) || !is_in_doubt(rs, score, r) ||
			(rs->rules[r].is_limit && !limits_too))
			continue;
		score->unknown = bms_add_member(score->unknown, r);
		score->lacking = bms_add_member(score->lacking, r);
	}
	ra_withdraw_unknown(rs, score);
}

/* Should this rule become unknown if a feature that it reads is unreliable? */
static bool
is_in_doubt(const RaRuleSet *rs, const RaScore *score, int rule)
{
	const RaRule *it = &rs->rules[rule];

	return has_say(it) && it->wait == 0 && !bms_is_member(rule, score->unknown) &&
		!(ra_rule_accuses(it) && it->graded == NULL && has_fired(score, rule));
}

/* Is the rule among those that count for the score? */
static bool
has_fired(const RaScore *score, int rule)
{
	for (int i = 0; i < score->nfired; i++)
	{
		if (score->fired[i] == rule)
			return true;
	}
	return false;
}


/*
 * Consequences
 */

void
ra_withdraw_unknown(const RaRuleSet *rs, RaScore *score)
{
	int			kept = 0;

	score->severity = 0;
	for (int i = 0; i < score->nfired; i++)
	{
		const RaRule *rule = &rs->rules[score->fired[i]];

		if (!ra_rule_accuses(rule) && bms_is_member(score->fired[i], score->unknown))
		{
			score->total -= rule->worth;
			continue;
		}
		score->fired[kept++] = score->fired[i];
		score->severity = Max(score->severity, rule->severity);
	}
	score->nfired = kept;
	ra_score_end(rs, score);
}

RaDecision
ra_decision_or(const RaRuleSet *rs, const RaScore *score, RaOnFailure on_failure)
{
	RaDecision	worst = ra_worst_decision(rs, score);

	if (ra_unknown_limit(rs, score) != NULL)
		return RA_DENY;
	if (!ra_unknown_matters(rs, score))
		return score->decision;
	return Max(score->decision, ra_failure_decision(on_failure, worst, ra_can_hold(rs)));
}

RaDecision
ra_failure_decision(RaOnFailure on_failure, RaDecision worst, bool can_hold)
{
	if (on_failure == RA_FAIL_SAFE)
		return can_hold ? Min(worst, RA_REVIEW) : worst;
	return on_failure == RA_FAIL_CLOSED ? RA_DENY : on_failure == RA_FAIL_REVIEW ? RA_REVIEW : RA_APPROVE;
}

/* Skip a limit whose conditions on the row alone (its gate) are false, as for a refund: it does not apply */
const RaRule *
ra_unknown_limit(const RaRuleSet *rs, const RaScore *score)
{
	for (int r = -1; (r = bms_next_member(score->unknown, r)) >= 0;)
	{
		if (rs->rules[r].is_limit && ra_gate_is_open(rs, &rs->rules[r]))
			return &rs->rules[r];
	}
	return NULL;
}

bool
ra_unknown_matters(const RaRuleSet *rs, const RaScore *score)
{
	return possible_decisions(rs, score) != 1U << score->decision;
}

RaDecision
ra_worst_decision(const RaRuleSet *rs, const RaScore *score)
{
	return (RaDecision) pg_leftmost_one_pos32(possible_decisions(rs, score));
}

/*
 * Return a bit for the score's decision, and for those that the unknown rules could have led to.  It is enough to try
 * the lowest and the highest possible score, each without and with one unknown rule that decides: of several such
 * rules, only one wins.
 */
static uint32
possible_decisions(const RaRuleSet *rs, const RaScore *score)
{
	RaScore		assumed = {0};
	int			lowest = score->total;
	int			highest = score->total;
	uint32		possible = 1U << score->decision;

	if (bms_is_empty(score->unknown))
		return possible;
	assumed.fired = palloc((score->nfired + 1) * sizeof(int));
	for (int i = 0; i < score->nfired; i++)
	{
		if (!bms_is_member(score->fired[i], score->unknown))
			assumed.fired[assumed.nfired++] = score->fired[i];
		else
		{
			lowest -= rs->rules[score->fired[i]].worth;
			highest -= rs->rules[score->fired[i]].worth;
		}
	}
	for (int r = -1; (r = bms_next_member(score->unknown, r)) >= 0;)
		*(rs->rules[r].points < 0 ? &lowest : &highest) += rs->rules[r].points;

	possible |= decision_bit(rs, &assumed, lowest) | decision_bit(rs, &assumed, highest);
	assumed.nfired++;
	for (int r = -1; (r = bms_next_member(score->unknown, r)) >= 0;)
	{
		assumed.fired[assumed.nfired - 1] = r;
		possible |= decision_bit(rs, &assumed, lowest) | decision_bit(rs, &assumed, highest);
	}
	return possible;
}

/* Return the bit of the decision that the rules in assumed->fired and this sum of points give */
static uint32
decision_bit(const RaRuleSet *rs, RaScore *assumed, int points)
{
	assumed->score = Max(0, Min(100, points));
	return 1U << ra_decision_of(rs, assumed);
}

List *
ra_rule_names(const RaRuleSet *rs, const Bitmapset *rules)
{
	List	   *names = NIL;

	for (int r = -1; (r = bms_next_member(rules, r)) >= 0;)
	{
		/* a rule whose change is being rolled out has two entries */
		if (!rs->rules[r].former || !bms_is_member(r - 1, rules))
			names = lappend(names, unconstify(char *, rs->rules[r].expr.name));
	}
	return names;
}
