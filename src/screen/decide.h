/*
 * decide.h
 *	  Scores the row that the trigger screen() has fired for.
 */
#ifndef RA_SCREEN_DECIDE_H
#define RA_SCREEN_DECIDE_H

#include "postgres.h"

#include "screen/state.h"

/* Load the rules and read the row without scoring it; false if that fails */
extern bool ra_screen_read(RaScreen *screen);

/*
 * Score the row.  Before it is refused because of reserved rows, wait until these are stored: they
 * may be left out after all, or this row may turn out to be their duplicate.
 */
extern void ra_screen_decide(RaScreen *screen);

/* With concurrency=serial, lock the entities of a stored row, within the screen's time limit */
extern void ra_screen_lock_stored(const RaScreen *screen, TupleTableSlot *stored);

/* Is the row denied, and is it then not stored? */
extern bool ra_screen_refuses(const RaScreen *screen);

/*
 * Collect the row's fired rules and the draft of its alert.  Returns NULL if a rule has failed.
 * The row is then left to the worker, which counts the error.
 */
extern RaDecided *ra_screen_decided(RaScreen *screen);

/*
 * Run a step that describes the result.  A reason or an entity may read a table that scoring has
 * not needed.  The screen's timeout is over by now, so the step does not wait for locks if there is
 * one.
 */
extern void ra_screen_describe(const RaScreen *screen, void (*step) (void *arg), void *arg);

#endif							/* RA_SCREEN_DECIDE_H */
