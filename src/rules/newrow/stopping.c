/*
 * stopping.c
 *	  Determines which rules can affect whether a payment is denied or held.
 *
 * With deny_at 80, a rule of 100 points can affect the decision, and so can two rules of 40.  An
 * additional rule of 10 cannot, whichever of the others fire.  The same goes for review_at, if a
 * review does more than raise an alert.
 *
 * If a rule cannot affect the decision, no smaller rule can.  So rules are processed in descending
 * order of absolute points, tracking the set of possible sums.  A sum is dropped once the remaining
 * rules cannot move it across the threshold.  When no sum is left, the remaining rules are irrelevant.
 */
#include "postgres.h"

#include "rules/newrow/stopping.h"
#include "rules/score/score.h"

#define MOST_POINTS 100

/* Skip the analysis if the rules can subtract more points than this in total */
#define MOST_TAKEN	2000

/*
 * The possible sums, starting at "least", and the points that the remaining rules can add (give)
 * and subtract (take)
 */
typedef struct Sums
{
	int			least;
	int			n;
	bool	   *possible;
	int			give;
	int			take;
} Sums;

static int	find_points(const RaRuleSet *rs, int threshold);
static void add_rule(Sums *sums, const RaRule *rule);
static bool drop_decided(Sums *sums, int threshold);

int
ra_stopping_points(RaRuleSet *rs)
{
	if (rs->stopping_points == 0)
	{
		int			points = find_points(rs, rs->deny_at);

		if (ra_heeds_reviews(rs))
			points = Min(points, find_points(rs, rs->review_at));
		rs->stopping_points = points > MOST_POINTS ? 1 : points;
	}
	return rs->stopping_points;
}

/* Return the least points of a rule that can move a score across the threshold; more than MOST_POINTS if none can */
static int
find_points(const RaRuleSet *rs, int threshold)
{
	Sums		sums = {0};
	int			points = MOST_POINTS;

	for (const RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
	{
		if (ra_rule_weight(rule) > 0)
			*(rule->points > 0 ? &sums.give : &sums.take) += abs(rule->points);
	}
	if (sums.give < threshold)
		return MOST_POINTS + 1;
	if (threshold <= 0 || sums.take > MOST_TAKEN)
		return 1;
	sums.least = -sums.take;
	sums.n = threshold + 2 * sums.take;
	sums.possible = palloc0(sums.n * sizeof(bool));
	sums.possible[-sums.least] = true;
	for (; points > 1; points--)
	{
		for (const RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
		{
			if (ra_rule_weight(rule) > 0 && abs(rule->points) == points)
				add_rule(&sums, rule);
		}
		if (!drop_decided(&sums, threshold))
			break;
	}
	pfree(sums.possible);
	return points;
}

/* Extend the sums by a rule that may or may not fire.  A model's rule can give partial points. */
static void
add_rule(Sums *sums, const RaRule *rule)
{
	int			points = abs(rule->points);
	int			step = rule->graded != NULL ? 1 : points;

	for (int added = 0; added < points; added += step)
	{
		for (int i = sums->n - 1; rule->points > 0 && i >= step; i--)
			sums->possible[i] |= sums->possible[i - step];
		for (int i = 0; rule->points < 0 && i + step < sums->n; i++)
			sums->possible[i] |= sums->possible[i + step];
	}
	*(rule->points > 0 ? &sums->give : &sums->take) -= points;
}

/* Drop the sums whose outcome is already certain.  Returns true if any sum is left. */
static bool
drop_decided(Sums *sums, int threshold)
{
	bool		any = false;

	for (int i = 0; i < sums->n; i++)
	{
		int			sum = sums->least + i;

		sums->possible[i] &= sum + sums->give >= threshold && sum - sums->take < threshold;
		any |= sums->possible[i];
	}
	return any;
}
