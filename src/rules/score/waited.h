/*
 * waited.h
 *	  Scores an event with the rules that wait, as of the end of their wait.
 */
#ifndef RA_WAITED_H
#define RA_WAITED_H

#include "postgres.h"

#include "features/compute/source.h"
#include "rules/score/score.h"

typedef struct RaWaited
{
	Snapshot	snapshot;		/* for reading tables */
	const RaInstance *instances;	/* cached windows that are up to date, or NULL */
	RaSourceWindows *sources;	/* windows of other streams, or NULL */
	RaPrivateWindows *windows;	/* windows of the stream itself, kept from event to event */
	bool		all_features;	/* true to compute all features, even if there is no alert */
} RaWaited;

/* Return the shortest wait of a rule or draft that exceeds "after", or 0 if there is none */
extern int64 ra_next_wait(const RaRuleSet *rs, int64 after);

/*
 * Score a stored row with the rules that have this wait, in microseconds.  The row and its features
 * are left in the rule set's slots.  Call in a trial; score->fired must have room for all rules.
 */
extern void ra_score_waited(RaRuleSet *rs, const RaRow *row, int64 wait, const RaWaited *how,
							RaScore *score);

/* The same outside a trial, with all features and the active snapshot */
extern void ra_assess_waited(RaRuleSet *rs, const RaRow *row, int64 wait, RaScore *score);

#endif							/* RA_WAITED_H */
