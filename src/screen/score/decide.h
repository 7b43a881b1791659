/*
 * decide.h
 *	  The steps that score the row that the trigger screen() has fired for.
 */
#ifndef RA_SCREEN_DECIDE_H
#define RA_SCREEN_DECIDE_H

#include "postgres.h"

#include "screen/row/state.h"

/* Load the rules and read the row without scoring it; false if that fails */
extern bool ra_screen_read(RaScreen *screen);

/*
 * Load the rules, read the row, lock its entities and score it, within the screen's timeout.  This
 * sets either screen->scored or screen->failure.
 */
extern void ra_screen_evaluate(RaScreen *screen);

/* Ask the rules again after the question or the assumed result has changed, in the time that is left */
extern void ra_screen_ask_again(RaScreen *screen);

/* After a failure, evaluate the rules that still can be, and set screen->scored if there are any */
extern void ra_screen_salvage(RaScreen *screen);

/* Set the decision from the score, the unknown rules and the option on_failure */
extern void ra_screen_conclude(RaScreen *screen);

/*
 * Pause, then make the nodes with open rows report their state to the owners of shared entities.
 * The time taken is subtracted from RaScreen.patience.  "waits" is the number of earlier calls for
 * the row.
 */
extern void ra_screen_await_nodes(RaScreen *screen, int waits);

/* With concurrency=serial, lock the entities of a stored row, within the screen's time limit */
extern void ra_screen_lock_stored(const RaScreen *screen, TupleTableSlot *stored);

/*
 * Collect the row's fired rules and the draft of its alert.  Returns NULL if a rule has failed.
 * The row is then left to the worker, which counts the error.
 */
extern RaDecided *ra_screen_decided(RaScreen *screen);

/*
 * Run a step that describes the result, as for reasons or an alert.  It may read a table that scoring has not needed.
 * The screen's timer has stopped by now, so the step does not wait for locks if the screen has a timeout or the score
 * is partial.
 */
extern void ra_screen_describe(const RaScreen *screen, void (*step) (void *arg), void *arg);

/*
 * Must the screen itself raise the alert of a stored row, instead of leaving that to the worker?  It must if the row
 * may wait for a verdict, or if scoring has failed, since the worker's score can differ.
 */
extern bool ra_screen_owes_alert(const RaScreen *screen);

/* For an incompletely scored row with ra_screen_owes_alert(), build just the alert; NULL if it needs none */
extern RaDecided *ra_screen_alert_only(RaScreen *screen);

/*
 * Wait for the end of the transaction RaAnswer.uncounted.  Returns false if the screen's timeout or
 * lock_timeout comes first.
 */
extern bool ra_screen_await_uncounted(RaScreen *screen);

#endif							/* RA_SCREEN_DECIDE_H */
