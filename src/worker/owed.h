/*
 * owed.h
 *	  Evaluates a rule for the events that it has missed.
 */
#ifndef RA_OWED_H
#define RA_OWED_H

#include "postgres.h"

#include "rules/score/waited.h"
#include "worker/batch.h"

/* A timer whose "waited" is this plus a rule's ID is owed to that rule.  No wait is so long. */
#define RA_OWED 9000000000000000000

/* One whose "waited" is this plus ra_publication_count() was scored with rules that may be outdated */
#define RA_OWED_ALL 9100000000000000000

/* Return a number that grows with each publication of the stream or a list, block and override that reaches this node */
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
