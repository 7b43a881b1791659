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

/* Levels range from 0 to RA_LEVELS - 1.  No threshold has level 0, which a missing value has. */
#define RA_LEVELS 36004

/* Return the highest level of a threshold that a value reaches, or that it exceeds if "strict" */
extern int	ra_level_of(double value, bool strict);
extern double ra_level_value(int level);

typedef struct RaThreshold
{
	bool		strict;			/* the value must exceed it */
	int			original;		/* the lowest level that passes the rule as it is written */
	int			level;			/* the result; if it equals "original", the threshold stays */
} RaThreshold;

typedef struct RaFitRule
{
	int			nthresholds;
	RaThreshold *thresholds;

	/* The events for which its other conditions hold */
	size_t		nevents;
	uint32_t   *events;			/* positions in RaFit.events */
	uint16_t   *levels;			/* for each event, those of its nthresholds values */

	/* Results */
	bool		on;
	bool		kept;			/* it stays on whatever the other rules get */
	double		fired_before;	/* the weight of the events for which it fires as it is written */
} RaFitRule;

typedef struct RaFitEvent
{
	float		weight;			/* how many events it stands for */
	bool		fraud;
	bool		recent;			/* it is from the last part of the period */
	uint16_t	fired;			/* for how many rules that are on; the caller sets it to 0 */
} RaFitEvent;

typedef struct RaFit
{
	size_t		nevents;
	RaFitEvent *events;
	int			nrules;
	RaFitRule  *rules;
	double		share;			/* of the events that may alert, overall and among the recent ones */
	void		(*check_interrupts) (void); /* it need not return */
} RaFit;

/* Catch as many frauds as the budget allows.  Rules that add none beyond chance are turned off. */
extern void ra_fit_to_frauds(RaFit *fit);

/* Let all rules fire about equally often, by moving one threshold of each */
extern void ra_fit_to_budget(RaFit *fit);

#endif							/* RA_FIT_H */
