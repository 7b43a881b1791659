/*
 * limits.h
 *	  Enforces limits regardless of a screen's options, also for rows that it has not checked.
 */
#ifndef RA_SCREEN_LIMITS_H
#define RA_SCREEN_LIMITS_H

#include "postgres.h"

#include "screen/row/state.h"

/* Set screen->concurrency to what the limits need.  The rules must be loaded. */
extern void ra_limits_strengthen(RaScreen *screen);

/* Should the limits that have fired be checked again after the triggers that follow the screen? */
extern bool ra_limits_postpone(const RaScreen *screen);

/* May a limit apply to the row, judging by its own columns?  The screen must have read the row. */
extern bool ra_limits_apply(const RaScreen *screen);

/* Return the name of a limit that denies the row, or that could not be checked for it; or NULL */
extern const char *ra_limits_refusing(const RaScreen *screen);

/*
 * If a limit denies an UPDATE of a row that was not denied before, make the statement fail instead
 * of marking the row
 */
extern void ra_limits_keep_stored(RaScreen *screen, const Trigger *trigger);

/* Has the screen fully checked the limits for its row, so that the stored row needs no check? */
extern bool ra_limits_are_settled(const RaScreen *screen);

/*
 * Remember that the row needs no check of the limits after it is stored, provided that it is stored
 * with the values of "tuple"
 */
extern void ra_limits_remember(const RaScreen *screen, HeapTuple tuple);

/* Has a call of ra_limits_remember() exempted this stored row?  That uses the exemption up. */
extern bool ra_limits_were_checked(const RaRuleSet *rs, const RaRow *row);

#endif							/* RA_SCREEN_LIMITS_H */
