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

/* Was the row at most a day old when this event was queued?  Older rows are history. */
static inline bool
ra_is_recent(const RaBatchEvent *event)
{
	return event->row.timed && event->row.time > event->came - USECS_PER_DAY;
}

/* Have the event scored if its change from "old" can make an active rule fire.  Call outside a trial. */
extern void ra_rescoring_consider(RaRuleSet *rs, RaBatchEvent *event, const RaRow *old);

/* "event" is scored in place of an earlier change of its row.  Call before setting event->score for that. */
extern void ra_rescoring_merge(RaBatchEvent *event, const RaBatchEvent *earlier);

/* May a scored event raise an alert?  If it is scored only for a change, a rule that the change affects must fire. */
extern bool ra_rescoring_may_alert(const RaRuleSet *rs, const RaBatchEvent *event, const RaScore *score);

#endif							/* RA_RESCORING_H */
