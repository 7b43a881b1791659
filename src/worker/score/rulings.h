/*
 * rulings.h
 *	  Finds the screened rows of a batch whose rulings stand, and spares them a second scoring.
 */
#ifndef RA_RULINGS_H
#define RA_RULINGS_H

#include "postgres.h"

#include "rules/score/score.h"
#include "worker/state/streams.h"

/* The state for one stream's events in a batch */
typedef struct RaRulings
{
	RaRuleSet  *rs;
	uint64	   *shadow;			/* bitmap of the rules that screens do not evaluate, as in guard.h;
								 * NULL if there are none */
	uint64		accepted;		/* number of rulings that have stood */
} RaRulings;

/*
 * Find the events whose rulings may stand, and set RaBatchEvent.wanted to the features to compare.
 * Call after the events are settled, and before they are applied.
 */
extern void ra_rulings_begin(RaRulings *rulings, RaStream *stream);

/*
 * Return true if an event's ruling stands.  Its row and its wanted features must be stored.  If so, evaluate the
 * shadow rules into *score, and count the screen's work.  Call in a trial.
 */
extern bool ra_rulings_accept(RaRulings *rulings, const RaBatchEvent *event, RaScore *score);

/* Count the screens' evaluations of rules.  Call before ra_guard_settle(). */
extern void ra_rulings_end(const RaRulings *rulings);

#endif							/* RA_RULINGS_H */
