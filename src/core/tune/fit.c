/*
 * fit.c
 *	  Chooses the thresholds of rules, so that they keep a budget of alerts on a sample of events.
 *
 * With labels, each alert has a price in frauds, and the rules maximize the frauds less the price of
 * their alerts.  One threshold is moved at a time, to its best level for the events that no other
 * rule catches.  The price begins high, so the most precise rules choose first.  It then falls until
 * it is the share of frauds among all events.  No move may exceed the budget.
 *
 * Without labels, each rule may fire for the same number of events.  A bisection finds the highest
 * number with which all together keep the budget.
 *
 * The budget must also hold among the recent events alone, since counts drift while long windows
 * fill up.  Their labels are withheld, so that the caller can test the result on them.
 */
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "core/tune/fit.h"

/* There are 900 numbers of three digits for each power of ten, from 1.00e-7 to 9.99e12 */
#define PER_DECADE 900
#define LEAST_EXPONENT (-9)
#define ZERO_LEVEL (RA_LEVELS / 2)

/* Each price is this share of the previous one */
#define PRICE_STEP 0.85
#define MOST_SWEEPS 4

/* A rule must catch this many standard deviations more than chance would, and this many frauds more */
#define DEVIATIONS 3
#define EXTRA_FRAUDS 2

#define BISECTIONS 16

/* A rule is rare if it takes at most this share of the budget */
#define RARE 0.01

/* Sums of the weights of events */
typedef struct Tally
{
	double		all;
	double		recent;
	double		frauds;
} Tally;

/* For one threshold of a rule: the events that pass the rule's other thresholds, by their level */
typedef struct Histogram
{
	Tally		at[RA_LEVELS];
} Histogram;

typedef struct Fitting
{
	RaFit	   *fit;
	Tally		total;
	Tally		alerts;			/* the events for which some enabled rule fires */
	double		reserved;		/* the recent alerts of rare rules */
	Histogram	histogram;
} Fitting;

static Fitting *begin_fitting(RaFit *fit);
static void switch_rule(Fitting *fitting, RaFitRule *rule, bool on);
static void fill_histogram(Fitting *fitting, const RaFitRule *rule, int threshold, bool only_new);
static bool improve_rule(Fitting *fitting, RaFitRule *rule, double price);
static void limit_rule(Fitting *fitting, RaFitRule *rule, double most);
static int	finest_threshold(Fitting *fitting, const RaFitRule *rule);
static int	simplest_level(const Histogram *histogram, const RaThreshold *threshold, int level);
static int	lowest_level(const RaThreshold *threshold);
static int	roundness(int level);

static inline void
add_event(Tally *tally, const RaFitEvent *event, double sign)
{
	tally->all += sign * event->weight;
	tally->recent += event->recent ? sign * event->weight : 0;
	tally->frauds += event->fraud ? sign * event->weight : 0;
}

static inline Tally
sum_of(Tally a, Tally b)
{
	return (Tally) {a.all + b.all, a.recent + b.recent, a.frauds + b.frauds};
}

static inline double
labelled(Tally tally)
{
	return tally.all - tally.recent;
}

static inline bool
keeps_budget(const Fitting *fitting, Tally alerts)
{
	return alerts.all <= fitting->fit->share * fitting->total.all + 0.01 &&
		alerts.recent + fitting->reserved <= fitting->fit->share * fitting->total.recent + 0.01;
}

/* Is this a test like "amount > 0", which excludes refunds?  Such a threshold may rise, but never falls. */
static inline bool
is_sign_test(const RaThreshold *threshold)
{
	return threshold->original == ZERO_LEVEL;
}

/* Does a rule's event number n pass all thresholds other than number "except"?  With -1, all are tested. */
static inline bool
meets(const RaFitRule *rule, size_t n, int except)
{
	for (int t = 0; t < rule->nthresholds; t++)
	{
		if (t != except && rule->levels[n * rule->nthresholds + t] < rule->thresholds[t].level)
			return false;
	}
	return true;
}


double
ra_level_value(int level)
{
	int			n = (level > ZERO_LEVEL ? level - ZERO_LEVEL : ZERO_LEVEL - level) - 1;
	int			exponent = n / PER_DECADE + LEAST_EXPONENT;
	double		digits = 100 + n % PER_DECADE;
	double		value = exponent < 0 ? digits / pow(10, -exponent) : digits * pow(10, exponent);

	return level == ZERO_LEVEL ? 0 : level > ZERO_LEVEL ? value : -value;
}

int
ra_level_of(double value, bool strict)
{
	static double values[RA_LEVELS];	/* value of each level, computed on the first call */
	int			low = 0;
	int			high = RA_LEVELS;

	for (int level = RA_LEVELS - 1; values[1] == 0; level--)
		values[level] = ra_level_value(level);
	while (high - low > 1)
	{
		int			middle = (low + high) / 2;

		if (strict ? value > values[middle] : value >= values[middle])
			low = middle;
		else
			high = middle;
	}
	return low;
}

void
ra_fit_to_frauds(RaFit *fit)
{
	Fitting	   *fitting = begin_fitting(fit);
	double		chance = fitting->total.frauds / labelled(fitting->total);

	for (double price = 1; price > chance && chance > 0;)
	{
		bool		changed = true;

		price = fmax(price * PRICE_STEP, chance);
		for (int sweep = 0; sweep < MOST_SWEEPS && changed; sweep++)
		{
			changed = false;
			for (int r = 0; r < fit->nrules; r++)
				changed |= improve_rule(fitting, &fit->rules[r], price);
		}
	}
}

void
ra_fit_to_budget(RaFit *fit)
{
	Fitting	   *fitting = begin_fitting(fit);
	double		low = 0;
	double		high = fit->share * fitting->total.all + 1;

	/* rules without a threshold cannot be made rarer, so they get up to half of the budget first */
	for (RaFitRule *rule = fit->rules; rule < fit->rules + fit->nrules; rule++)
	{
		switch_rule(fitting, rule, rule->fired_before > 0 && finest_threshold(fitting, rule) < 0);
		rule->kept = rule->on && keeps_budget(fitting, sum_of(fitting->alerts, fitting->alerts));
		switch_rule(fitting, rule, rule->kept);
	}
	for (int step = 0; step <= BISECTIONS; step++)
	{
		double		most = step < BISECTIONS ? (low + high) / 2 : low;

		for (int r = 0; r < fit->nrules; r++)
			limit_rule(fitting, &fit->rules[r], most);
		if (keeps_budget(fitting, fitting->alerts))
			low = most;
		else
			high = most;
	}
}

/* Sum up the events, and begin with all rules off and as they are written */
static Fitting *
begin_fitting(RaFit *fit)
{
	static Fitting state;		/* too large for the stack */
	Fitting	   *fitting = &state;

	fitting->fit = fit;
	fitting->total = fitting->alerts = (Tally) {0};
	fitting->reserved = 0;
	for (size_t e = 0; e < fit->nevents; e++)
		add_event(&fitting->total, &fit->events[e], 1);
	for (RaFitRule *rule = fit->rules; rule < fit->rules + fit->nrules; rule++)
	{
		rule->on = false;
		for (int t = 0; t < rule->nthresholds; t++)
			rule->thresholds[t].level = rule->thresholds[t].original;
		switch_rule(fitting, rule, true);
		rule->fired_before = fitting->alerts.all;
		rule->rare = rule->fired_before <= RARE * fit->share * fitting->total.all;
		fitting->reserved += rule->rare ? fitting->alerts.recent : 0;
		switch_rule(fitting, rule, false);
		fitting->alerts = (Tally) {0};	/* drop rounding errors */
	}
	return fitting;
}

/* Turn a rule on or off, and count its alerts accordingly */
static void
switch_rule(Fitting *fitting, RaFitRule *rule, bool on)
{
	for (size_t n = 0; n < rule->nevents && rule->on != on; n++)
	{
		RaFitEvent *event = &fitting->fit->events[rule->events[n]];

		if (meets(rule, n, -1) && (on ? event->fired++ : --event->fired) == 0)
			add_event(&fitting->alerts, event, on ? 1 : -1);
	}
	rule->on = on;
}

/*
 * Tally by level the events that pass the rule's other thresholds.  With "only_new", leave out the events that
 * alert already.  For a rule without thresholds, all events have level 1.
 */
static void
fill_histogram(Fitting *fitting, const RaFitRule *rule, int threshold, bool only_new)
{
	fitting->fit->check_interrupts();
	memset(&fitting->histogram, 0, sizeof(Histogram));
	for (size_t n = 0; n < rule->nevents; n++)
	{
		const RaFitEvent *event = &fitting->fit->events[rule->events[n]];

		if ((!only_new || event->fired == 0) && meets(rule, n, threshold))
			add_event(&fitting->histogram.at[rule->nthresholds == 0 ? 1 :
											 rule->levels[n * rule->nthresholds + threshold]], event, 1);
	}
}

/* Move the rule's threshold that gains most at this price, or turn the rule off.  Returns true for a change. */
static bool
improve_rule(Fitting *fitting, RaFitRule *rule, double price)
{
	double		chance = fitting->total.frauds / labelled(fitting->total);
	bool		was_on = rule->on;
	double		best = 0;
	int			best_threshold = -1;
	int			best_level = 0;
	bool		moves;

	switch_rule(fitting, rule, false);
	for (int t = 0; t < rule->nthresholds || t == 0; t++)
	{
		Tally		added = {0};
		int			lowest = rule->nthresholds > 0 ? lowest_level(&rule->thresholds[t]) : 1;

		fill_histogram(fitting, rule, t, true);
		for (int level = RA_LEVELS - 1; level >= lowest; level--)
		{
			double		gain;
			double		expected;

			added = sum_of(added, fitting->histogram.at[level]);
			if (!keeps_budget(fitting, sum_of(fitting->alerts, added)))
				break;
			gain = added.frauds - price * labelled(added);
			expected = chance * labelled(added);
			if (gain > best + 1e-6 &&
				added.frauds >= expected + DEVIATIONS * sqrt(expected) + EXTRA_FRAUDS)
			{
				best = gain;
				best_threshold = t;
				best_level = rule->nthresholds > 0 ? simplest_level(&fitting->histogram, &rule->thresholds[t], level) : 0;
			}
		}
	}
	moves = best_level != 0 && best_level != rule->thresholds[best_threshold].level;
	if (moves)
		rule->thresholds[best_threshold].level = best_level;
	for (int t = 0; t < rule->nthresholds && best_threshold < 0; t++)
		rule->thresholds[t].level = rule->thresholds[t].original;
	switch_rule(fitting, rule, best_threshold >= 0);
	return moves || was_on != rule->on;
}

/*
 * Move a threshold so that the rule fires for at most "most" events, or turn it off.  Its threshold
 * stays above the median, unless it was written lower.
 */
static void
limit_rule(Fitting *fitting, RaFitRule *rule, double most)
{
	const Histogram *histogram = &fitting->histogram;
	int			t;
	double		all = 0;
	double		fired = 0;
	int			lowest = 0;

	switch_rule(fitting, rule, false);
	for (t = 0; t < rule->nthresholds; t++)
		rule->thresholds[t].level = rule->thresholds[t].original;
	if ((t = finest_threshold(fitting, rule)) < 0)
	{
		switch_rule(fitting, rule, rule->kept || (rule->fired_before > 0 && rule->fired_before <= most));
		return;
	}
	fill_histogram(fitting, rule, t, false);
	for (int level = 1; level < RA_LEVELS; level++)
		all += histogram->at[level].all;
	for (int level = RA_LEVELS - 1, end = lowest_level(&rule->thresholds[t]); level >= end; level--)
	{
		fired += histogram->at[level].all;
		if (fired > most || (level < rule->thresholds[t].original && fired > all / 2))
			break;
		lowest = histogram->at[level].all > 0 ? level : lowest;
	}
	if (lowest != 0)
		rule->thresholds[t].level = simplest_level(histogram, &rule->thresholds[t], lowest);
	switch_rule(fitting, rule, lowest != 0);
}

/* Return the threshold of a rule whose values have the most different levels; -1 if it has only sign tests */
static int
finest_threshold(Fitting *fitting, const RaFitRule *rule)
{
	int			best = -1;
	int			most = -1;

	for (int t = 0; t < rule->nthresholds; t++)
	{
		int			levels = 0;

		if (is_sign_test(&rule->thresholds[t]))
			continue;
		fill_histogram(fitting, rule, t, false);
		for (int level = 1; level < RA_LEVELS; level++)
			levels += fitting->histogram.at[level].all > 0;
		best = levels > most ? t : best;
		most = levels > most ? levels : most;
	}
	return best;
}

/*
 * Return the simplest level at which the same events pass as at "level", which some event has.  Prefer the original
 * or the present level, and then the roundest, so that a count is compared with a whole number.  Among equally
 * round levels take the one nearest the middle, which leaves room on both sides.
 */
static int
simplest_level(const Histogram *histogram, const RaThreshold *threshold, int level)
{
	int			lowest = level;
	int			best = level;
	double		middle;

	while (lowest > 1 && histogram->at[lowest - 1].all == 0)
		lowest--;
	if (threshold->original >= lowest && threshold->original <= level)
		return threshold->original;
	if (threshold->level >= lowest && threshold->level <= level)
		return threshold->level;
	if (lowest == 1)			/* no event is below, so there is no middle */
		lowest = ra_level_of(floor(ra_level_value(level)), false);
	if (lowest < lowest_level(threshold))
		lowest = lowest_level(threshold);
	middle = (ra_level_value(lowest) + ra_level_value(level)) / 2;
	for (int other = lowest; other < level; other++)
	{
		int			order = roundness(other) - roundness(best);

		if (order > 0 || (order == 0 && fabs(ra_level_value(other) - middle) < fabs(ra_level_value(best) - middle)))
			best = other;
	}
	return best;
}

/*
 * Return the lowest level at which a threshold keeps its meaning.  It never falls below 1, 0 or -1,
 * and a value of exactly that still fails if it failed before.  So "above average" stays above it,
 * "several" stays more than one, and a share stays positive.  Upper bounds are negated, so -1 keeps
 * "below average" below it.
 */
static int
lowest_level(const RaThreshold *threshold)
{
	for (int point = 1; point >= -1; point--)
	{
		int			level = ra_level_of(point, false);

		if (threshold->original >= level)
			return level + (threshold->original > level && (!threshold->strict || point == 0));
	}
	return 1;
}

/* Rank how round a level's value is: whole numbers rank highest, and then those with fewer digits */
static int
roundness(int level)
{
	int			digits = (abs(level - ZERO_LEVEL) - 1) % PER_DECADE;
	double		value = ra_level_value(level);

	return 3 * (value == floor(value)) + (digits % 10 == 0) + (digits % 100 == 0);
}
