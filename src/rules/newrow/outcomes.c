/*
 * outcomes.c
 *	  The outcomes of open transactions for which a row is scored with concurrency=pending.
 *
 * A sum or count with uncommitted rows can end up anywhere between a smallest and a largest value
 * (features/overlay/open_rows.c).  Which of them is worse depends on the rule, so both are tried.
 * Most rules read one such measure, and two outcomes serve them all.  A rule that reads several, as
 * in cash > 0.5 * total, needs all their combinations.  These are the "extremes", and the last
 * of them is the outcome in which all open transactions roll back.
 *
 * The extremes may be impossible, so they do not count where the row only improves them.  They also
 * leave out what an uncommitted restart of a window does.  So if a window was excused, or a restart
 * is uncertain, the extremes are followed by every combination of transactions that may commit.
 * Transactions beyond a limit are assumed to commit.
 */
#include "postgres.h"

#include "port/pg_bitutils.h"

#include "features/define/effect.h"
#include "rules/newrow/stopping.h"
#include "rules/newrow/outcomes.h"
#include "rules/score/score.h"

/* For a denied row, vary at most this many transactions: each combination costs a round trip */
#define MAX_WRITERS_IF_DENIED 2

static uint64 *combined_measures(RaRuleSet *rs, const uint64 *uncertain);
static void add_to_group(const RaFeatureSet *fs, RaOutcomes *outcomes, int group, int entity,
						 uint64 measures);
static uint64 *smallest_measures(const RaOutcomes *outcomes);

RaOutcomes
ra_outcomes(RaRuleSet *rs, const RaCacheTrust *trust)
{
	const uint64 *uncertain = trust->uncertain;
	const uint64 *combined = combined_measures(rs, uncertain);
	RaOutcomes	outcomes = {.nentities = rs->fs.nentities, .writers = trust->writers,
	.restarts = trust->restarts, .nvaried = -1};
	int			n = 0;

	for (int e = 0; e < rs->fs.nentities; e++)
	{
		if ((uncertain[e] & ~combined[e]) != 0)
			add_to_group(&rs->fs, &outcomes, 0, e, uncertain[e] & ~combined[e]);
		for (int m = 0; m < rs->fs.entities[e].spec.nmeasures; m++)
		{
			if ((combined[e] & RA_MEASURE_BIT(m)) != 0)
				add_to_group(&rs->fs, &outcomes, n++ % RA_MAX_VARIED, e, RA_MEASURE_BIT(m));
		}
	}
	return outcomes;
}

bool
ra_outcomes_next(RaOutcomes *outcomes, bool excused, bool denied, RaOpenOutcome *outcome)
{
	int			nwriters = list_length(outcomes->writers);

	if (outcomes->extreme < 1 << outcomes->ngroups)
	{
		outcomes->extreme++;
		*outcome = (RaOpenOutcome) {outcomes->extreme < 1 << outcomes->ngroups,
		smallest_measures(outcomes)};
		return true;
	}
	if (!excused && !outcomes->restarts)
		return false;
	if (outcomes->nvaried < 0)
		outcomes->nvaried = Min(nwriters, denied ? MAX_WRITERS_IF_DENIED : RA_MAX_WRITERS);

	/* the outcome in which all roll back was the last extreme */
	if (outcomes->combination == (1 << outcomes->nvaried) - (outcomes->nvaried == nwriters))
		return false;
	*outcome = (RaOpenOutcome) {.open_too = true, .as_committed = true};
	for (int i = 0; i < outcomes->nvaried; i++)
	{
		if ((outcomes->combination & (1 << i)) != 0)
			outcome->rolled_back = lappend_oid(outcome->rolled_back,
											   list_nth_oid(outcomes->writers, i));
	}
	outcomes->combination++;
	return true;
}

/* Return, by entity, the uncertain measures of rules that can deny and read several of them */
static uint64 *
combined_measures(RaRuleSet *rs, const uint64 *uncertain)
{
	const RaFeatureSet *fs = &rs->fs;
	uint64	   *combined = palloc0(fs->nentities * sizeof(uint64));
	uint64	   *read = palloc(fs->nentities * sizeof(uint64));
	int			least = ra_stopping_points(rs);

	for (const RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
	{
		int			n = 0;

		if (ra_rule_weight(rule) < least)
			continue;
		memset(read, 0, fs->nentities * sizeof(uint64));
		for (int f = -1; (f = bms_next_member(rule->features, f)) >= 0;)
		{
			int			e = fs->lookups[fs->features[f].lookup].entity;

			read[e] |= uncertain[e] & RA_MEASURE_BIT(fs->features[f].measure);
		}
		for (int e = 0; e < fs->nentities; e++)
			n += pg_popcount64(read[e]);
		for (int e = 0; e < fs->nentities && n > 1; e++)
			combined[e] |= read[e];
	}
	return combined;
}

static void
add_to_group(const RaFeatureSet *fs, RaOutcomes *outcomes, int group, int entity, uint64 measures)
{
	while (outcomes->ngroups <= group)
		outcomes->groups[outcomes->ngroups++] = palloc0(fs->nentities * sizeof(uint64));
	outcomes->groups[group][entity] |= measures;
}

/* Return, by entity, the measures that are at their smallest in the current extreme */
static uint64 *
smallest_measures(const RaOutcomes *outcomes)
{
	uint64	   *least = palloc0(outcomes->nentities * sizeof(uint64));

	for (int g = 0; g < outcomes->ngroups; g++)
	{
		for (int e = 0; e < outcomes->nentities && (outcomes->extreme & (1 << g)) != 0; e++)
			least[e] |= outcomes->groups[g][e];
	}
	return least;
}
