/*
 * fit.h
 *	  Chooses the thresholds of rules, so that they keep a budget of alerts on a sample of events.
 *
 * A rule fires if its other conditions hold and each of its values reaches its threshold.  Values
 * and thresholds are represented by levels, which stand for the numbers with three significant digits.
 */
#ifndef RA_FIT_H
#define RA_FIT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Levels range from 0 to RA_LEVELS - 1.  Level 0 stands for a missing value, and no threshold has it. */
#define RA_LEVELS 36004

/* Return the highest level of a threshold that a value reaches, or that it exceeds if "strict" */
extern int	ra_level_of(double value, bool strict);
extern double ra_level_value(int level);

typedef struct RaThreshold
{
	bool		strict;			/* true if the value must exceed the threshold, not just reach it */
	int			original;		/* the lowest level that passes the rule as it is written */
	int			level;			/* the fitted level; if it equals "original", the threshold is unchanged */
} RaThreshold;

typedef struct RaFitRule
{
	int			nthresholds;
	RaThreshold *thresholds;

	/* The events for which the rule's other conditions hold */
	size_t		nevents;
	uint32_t   *events;			/* positions in RaFit.events */
	uint16_t   *levels;			/* for each event, the levels of its nthresholds values */

	/* Results */
	bool		on;
	bool		kept;			/* true if the rule stays on regardless of the other rules */
	bool		rare;			/* true if it is too rare to judge; the caller may leave it on */
	double		fired_before;	/* total weight of the events for which the rule fires as written */
} RaFitRule;

typedef struct RaFitEvent
{
	float		weight;			/* number of events that this sampled event stands for */
	bool		fraud;
	bool		recent;			/* true if it is from the last part, which has no labels */
	uint16_t	fired;			/* number of enabled rules that fire for it; the caller sets this to 0 */
} RaFitEvent;

typedef struct RaFit
{
	size_t		nevents;
	RaFitEvent *events;
	int			nrules;
	RaFitRule  *rules;
	double		share;			/* fraction of the events that may alert, overall and among the recent ones */
	void		(*check_interrupts) (void); /* called regularly; need not return */
} RaFit;

/* Catch as many frauds as the budget allows.  Rules that add none beyond chance are turned off. */
extern void ra_fit_to_frauds(RaFit *fit);

/* Let all rules fire about equally often, by moving one threshold of each */
extern void ra_fit_to_budget(RaFit *fit);

#endif							/* RA_FIT_H */
