/*
 * altered.h
 *	  Finds the rules whose columns a trigger has changed after the screen saw the row.
 */
#ifndef RA_SCREEN_ALTERED_H
#define RA_SCREEN_ALTERED_H

#include "postgres.h"

#include "screen/row/state.h"

/*
 * Does a screen see each such change of the table, and can another trigger change the row after
 * it?  Changes that no rule may stop, such as forced ones, give false.
 */
extern bool ra_may_be_altered(Relation rel, bool is_update, const RaTransition *transition);

/* Remember the values that the screen has seen.  "old" is the version before an UPDATE, or NULL. */
extern void ra_altered_remember(const RaRuleSet *rs, const RaRow *old, const RaRow *row,
								const RaTransition *transition);

/* Return the ids of the rules whose columns have other values in this stored row */
extern List *ra_altered_rules(const RaRuleSet *rs, const RaRow *old, const RaRow *row,
							  const RaTransition *transition);

/* Is one of these rules needed to stop the screen's row?  An unknown rule counts as fired. */
extern bool ra_altered_rules_matter(const RaScreen *screen, const List *rule_ids);

#endif							/* RA_SCREEN_ALTERED_H */
