/*
 * owed.h
 *	  Evaluates a rule for the events that it has missed.
 */
#ifndef RA_OWED_H
#define RA_OWED_H

#include "postgres.h"

#include "rules/score/waited.h"
#include "worker/state/streams.h"

/*
 * A rule has missed an event if it could not be evaluated for it.  The event then gets a timer
 * whose column "waited" is RA_OWED plus the rule's ID.  No real wait is that long.
 */
#define RA_OWED 9000000000000000000

/*
 * A timer for an event that was scored with possibly outdated rules has "waited" = RA_OWED_ALL +
 * ra_publication_count()
 */
#define RA_OWED_ALL 9100000000000000000

/*
 * Return a number that changes whenever this node receives a new version of the stream's rules, a
 * list, a block or an override of a limit from another node.
 */
extern int64 ra_publication_count(int32 stream_id, Snapshot snapshot);

/* Return the active rule that has missed the events whose timers have this "waited", or NULL */
extern const RaRule *ra_owed_rule(const RaRuleSet *rs, int64 waited);

/* Return the indexes of the rules that have missed the event which was just scored */
extern Bitmapset *ra_owed_rules(const RaRuleSet *rs, const RaScore *score);

/*
 * Score a row that the rule has missed, and draft its alert if the rule's result calls for one.
 * Returns false if the rule still cannot be evaluated.  If "rule" is NULL, the row is scored again
 * with all rules that have no wait.  Call after ra_trial_begin().
 */
extern bool ra_owed_score(RaStream *stream, const RaRule *rule, const RaRow *row,
						  const RaWaited *how, RaScore *score);

#endif							/* RA_OWED_H */
