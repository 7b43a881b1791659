/*
 * owed.h
 *	  Evaluates a rule for the events that it has missed.
 */
#ifndef RA_OWED_H
#define RA_OWED_H

#include "postgres.h"

#include "rules/score/waited.h"
#include "worker/state/streams.h"

/* A timer for an event that a rule has missed has "waited" = RA_OWED + rule ID.  No real wait is so long. */
#define RA_OWED 9000000000000000000

/*
 * A timer for an event that was scored with possibly outdated rules has "waited" = RA_OWED_ALL +
 * ra_publication_count()
 */
#define RA_OWED_ALL 9100000000000000000

/* Return a counter of what has been published to this node: the stream, lists, blocks and overrides */
extern int64 ra_publication_count(int32 stream_id, Snapshot snapshot);

/* Return the active rule that timers with this value of "waited" are owed to, or NULL */
extern const RaRule *ra_owed_rule(const RaRuleSet *rs, int64 waited);

/* Return the indexes of the rules that have missed the event which was just scored */
extern Bitmapset *ra_owed_rules(const RaRuleSet *rs, const RaScore *score);

/*
 * Score a row that the rule has missed, and draft its alert if the rule's result calls for one.
 * Returns false if the rule still cannot be evaluated.  If "rule" is NULL, the row is owed to all
 * rules without a wait.  Call in a trial.
 */
extern bool ra_owed_score(RaStream *stream, const RaRule *rule, const RaRow *row,
						  const RaWaited *how, RaScore *score);

#endif							/* RA_OWED_H */
