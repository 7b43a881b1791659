/*
 * limits.h
 *	  Makes limits hold whatever a screen's options are, and for rows that no screen has checked.
 */
#ifndef RA_SCREEN_LIMITS_H
#define RA_SCREEN_LIMITS_H

#include "postgres.h"

#include "screen/row/state.h"

/* Give a screen whose rules are loaded the concurrency that its limits need */
extern void ra_limits_strengthen(RaScreen *screen);

/* Should the limits that have fired be checked again after the triggers that follow the screen? */
extern bool ra_limits_postpone(const RaScreen *screen);

/* May a limit concern the row, judging by its own columns?  The screen must have read it. */
extern bool ra_limits_apply(const RaScreen *screen);

/* Return the name of a limit that denies the row, or that could not be checked for it; or NULL */
extern const char *ra_limits_refusing(const RaScreen *screen);

/* Refuse an update that a limit denies, instead of marking a row that was not denied before */
extern void ra_limits_keep_stored(RaScreen *screen, const Trigger *trigger);

/* Has the screen settled the limits for its row, so that the stored row needs no check? */
extern bool ra_limits_are_settled(const RaScreen *screen);

/* Remember that the screen's row needs no check, if it is stored as this tuple */
extern void ra_limits_pass(const RaScreen *screen, HeapTuple tuple);

/* Has ra_limits_pass() exempted this stored row from the check?  Each of its calls exempts one row. */
extern bool ra_limits_have_passed(const RaRuleSet *rs, const RaRow *row);

#endif							/* RA_SCREEN_LIMITS_H */
