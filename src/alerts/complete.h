/*
 * complete.h
 *	  Adds the features that a screen does not compute to the alerts that it has raised.
 */
#ifndef RA_COMPLETE_H
#define RA_COMPLETE_H

#include "postgres.h"

#include "features/define/feature.h"
#include "rules/load/ruleset.h"

/*
 * Keep the features of the event that the worker has just scored, in ra_alert_context().  "row" has
 * the key and time under which the screen raised its alert.  Call in a trial.
 */
extern void ra_alert_note_features(RaRuleSet *rs, const RaRow *row);

/* Add what was kept to the alerts, after these are written.  Call outside a trial. */
extern void ra_alert_complete_features(void);

/* Discard what a failed batch has kept */
extern void ra_alert_forget_features(void);

#endif							/* RA_COMPLETE_H */
