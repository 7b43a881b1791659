/*
 * snooze.h
 *	  Snoozes, which silence rules for one entity (see sql/install/alerts/snooze.sql).
 */
#ifndef RA_SNOOZE_H
#define RA_SNOOZE_H

#include "postgres.h"

#include "rules/score/score.h"

/*
 * Return true if snoozes cover every rule that speaks against the row.  "shown" has the columns of
 * the entity that its alert would be about, or is NULL.  With "only_shown", no other entity of the
 * row is looked at, because the output function of one has failed.  The snoozes must also
 * cover "pairs", which is as in RaHits.
 */
extern bool ra_snoozed(const RaRuleSet *rs, const RaScore *score, const RaRow *row,
					   const RaColumns *shown, bool only_shown, Datum pairs);

#endif							/* RA_SNOOZE_H */
