/*
 * warnings.h
 *	  Raises the alerts of limits that have warn_at.
 */
#ifndef RA_WARNINGS_H
#define RA_WARNINGS_H

#include "postgres.h"

#include "features/update/feed.h"
#include "rules/score/score.h"

/* Forget the noted warnings; call together with ra_alert_begin() */
extern void ra_warnings_begin(void);

/* Have the warnings evaluated for the UPDATEs that change what a limit reads */
extern void ra_warnings_score_updates(const RaRuleSet *rs, RaFeed *feed);

/* Note the warnings that have fired for the stored row.  Call after ra_trial_begin(). */
extern void ra_warnings_note(RaRuleSet *rs, const RaRow *row, const RaScore *score);

/* Raise the alerts of the noted warnings, unless their entities and periods have one already */
extern void ra_warnings_write(void);

#endif							/* RA_WARNINGS_H */
