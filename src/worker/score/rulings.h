/*
 * rulings.h
 *	  Avoids scoring a screened row again if the screen's result (its ruling) is still valid.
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
	uint64		accepted;		/* number of rulings that were found valid */
} RaRulings;

/*
 * Find the events whose rulings may still be valid, and set RaBatchEvent.wanted to the features
 * that must be computed for them.  Call after ra_events_settle() and before ra_apply().
 */
extern void ra_rulings_begin(RaRulings *rulings, RaStream *stream);

/*
 * Return true if an event's ruling is still valid.  In that case, also evaluate the shadow rules
 * into *score, and add the screen's work to the statistics.  The event's row and its wanted
 * features must be in the feature set's slots.  Call after ra_trial_begin().
 */
extern bool ra_rulings_accept(RaRulings *rulings, const RaBatchEvent *event, RaScore *score);

/*
 * Count each valid ruling as an evaluation of the screened rules.  Call before ra_guard_settle().
 */
extern void ra_rulings_end(const RaRulings *rulings);

#endif							/* RA_RULINGS_H */
