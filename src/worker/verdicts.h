/*
 * verdicts.h
 *	  Finds the screened rows of a batch whose verdicts stand, and spares them a second scoring.
 */
#ifndef RA_VERDICTS_H
#define RA_VERDICTS_H

#include "postgres.h"

#include "rules/score/score.h"
#include "worker/batch.h"

/* The state for one stream's events in a batch */
typedef struct RaVerdicts
{
	RaRuleSet  *rs;
	uint64	   *shadow;			/* the rules that screens leave out, as in guard.h; NULL if none */
	uint64		accepted;		/* verdicts so far */
} RaVerdicts;

/*
 * Set RaBatchEvent.wanted for the events whose verdicts stand unless one of those features differs.
 * Call after the events are settled, and before they are applied.
 */
extern void ra_verdicts_begin(RaVerdicts *verdicts, RaStream *stream);

/*
 * Given such an event with its row and wanted features stored, return whether its verdict stands.
 * If so, evaluate the shadow rules into *score, and count the screen's work.  Call in a trial.
 */
extern bool ra_verdicts_accept(RaVerdicts *verdicts, const RaBatchEvent *event, RaScore *score);

/* Count the screens' evaluations of rules.  Call before ra_guard_settle(). */
extern void ra_verdicts_end(const RaVerdicts *verdicts);

#endif							/* RA_VERDICTS_H */
