/*
 * screened.h
 *	  Finds the part of a stream's configuration that screens need.
 */
#ifndef RA_LOAD_SCREENED_H
#define RA_LOAD_SCREENED_H

#include "postgres.h"

#include "rules/load/load.h"
#include "rules/load/ruleset.h"

/* Do screens evaluate this rule?  They do if it is active and has no wait. */
static inline bool
ra_rule_row_is_screened(const RaRuleRow *rule)
{
	return strcmp(rule->status, "active") == 0 && rule->wait.day == 0 && rule->wait.time == 0;
}

/*
 * Set "screened" in the rows of the models, features and references that screens need.  Features
 * that have the flag already count as needed.
 */
extern void ra_mark_screened(RaVersion *config, const RaOptionsRow *options);

/* After ra_mark_screened(), remove all rows that screens do not need */
extern void ra_keep_screened(RaVersion *config);

/* Does the table, or a partition of it, have a screen?  Sets rs->on_failure, rs->pending and rs->marks. */
extern bool ra_find_screens(Relation rel, RaRuleSet *rs);

/* Add to "columns" those that captured events of this layout carry, unless they have been dropped */
extern Bitmapset *ra_add_layout_columns(Bitmapset *columns, Relation rel, int32 layout_id);

#endif							/* RA_LOAD_SCREENED_H */
