/*
 * raised.h
 *	  Finds the limits and the stopping rules that an UPDATE may make fire.
 */
#ifndef RA_RAISED_H
#define RA_RAISED_H

#include "postgres.h"

#include "features/overlay/unapplied.h"
#include "rules/newrow/new_row.h"
#include "rules/score/score.h"

/*
 * Can the change from "old" to "new" take the row over a limit, or make another rule fire that
 * denies or holds it by itself?  "changed" has the columns that differ.  The new row must be stored
 * in the feature set, and a trial must be under way if a feature can fail.
 */
extern bool ra_update_raises(RaRuleSet *rs, const RaRule *rule, const Bitmapset *changed,
							 const RaMeasured *old, const RaMeasured *new);

/*
 * Does an update void, lower or move a refund that has made room in the present window of a limit?
 */
extern bool ra_update_cuts_refund(const RaRuleSet *rs, const RaRule *limit, const RaMeasured *old,
								  const RaMeasured *new);

/*
 * Set RaRule.idle for a row.  ra_idle_reset() assumes that an update adds to no limit, and
 * ra_idle_select() corrects that once the row is measured, and sets RaAnswer.aggravated.  The question may
 * be NULL.
 */
extern void ra_idle_reset(RaRuleSet *rs, const RaQuestion *question);
extern void ra_idle_select(RaRuleSet *rs, const RaRow *row, const RaNewRow *new);

/* Set RaRule.idle, which skips a rule, for all active limits if "idle" is true; clear it for all other rules */
extern void ra_idle_limits(RaRuleSet *rs, bool idle);

#endif							/* RA_RAISED_H */
