/*
 * rescoring.h
 *	  Chooses the UPDATEs that are scored again in a stream without the option "rescore".
 */
#ifndef RA_RESCORING_H
#define RA_RESCORING_H

#include "postgres.h"

#include "datatype/timestamp.h"

#include "features/update/feed.h"
#include "rules/score/score.h"

/* Was the row's event time less than a day old when this event was queued? */
static inline bool
ra_is_recent(const RaBatchEvent *event)
{
	return event->row.timed && event->row.time > event->came - USECS_PER_DAY;
}

/*
 * Mark the event for scoring if its change from "old" can make an active rule fire.  Do not call
 * between ra_trial_begin() and ra_trial_end().
 */
extern void ra_rescoring_consider(RaRuleSet *rs, RaBatchEvent *event, const RaRow *old);

/*
 * Add the rules that an earlier change of the row affects to those of "event", which is scored in
 * its place.  Call before setting event->score for that purpose.
 */
extern void ra_rescoring_merge(RaBatchEvent *event, const RaBatchEvent *earlier);

/*
 * Return true if a scored event may raise an alert.  If it was scored only because of a change, one
 * of the rules that the change affects must have fired.
 */
extern bool ra_rescoring_may_alert(const RaRuleSet *rs, const RaBatchEvent *event, const RaScore *score);

#endif							/* RA_RESCORING_H */
