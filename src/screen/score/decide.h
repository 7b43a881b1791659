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

/*
 * Evaluate the rules again, after screen->question or the assumed result has changed.  This gets
 * only the time that the previous evaluation has left.
 */
extern void ra_screen_ask_again(RaScreen *screen);

/*
 * After an error or a timeout, evaluate the rules that it does not affect.  Sets screen->scored if
 * there are any.
 */
extern void ra_screen_salvage(RaScreen *screen);

/* Set the decision from the score, the rules whose result is unknown, and the option on_failure */
extern void ra_screen_conclude(RaScreen *screen);

/*
 * Wait for rows that other nodes have reserved.  After a pause, this makes those nodes tell the
 * owners of the shared entities which of the rows are committed or rolled back.  The time taken is
 * subtracted from RaScreen.patience.  "waits" is the number of earlier calls for the row.
 */
extern void ra_screen_await_nodes(RaScreen *screen, int waits);

/* With concurrency=serial, lock the entities of a stored row, within the screen's time limit */
extern void ra_screen_lock_stored(const RaScreen *screen, TupleTableSlot *stored);

/*
 * Return the row's decision, with its fired rules and the draft of its alert.  Returns NULL if a
 * rule or the drafting has failed.  The worker then scores the row again, and counts the error.
 */
extern RaDecided *ra_screen_decided(RaScreen *screen);

/*
 * Run a step that builds the reasons or the alert of a result.  Such a step may read a table that
 * scoring did not need, and the screen's timer is not running.  So if the screen has a timeout or
 * the score is partial, the step fails instead of waiting for a lock.
 */
extern void ra_screen_describe(const RaScreen *screen, void (*step) (void *arg), void *arg);

/*
 * Must the screen itself raise the alert of a stored row, instead of leaving that to the worker?
 * It must if the row may wait for a verdict, or if scoring has failed, since the worker's score can
 * differ.
 */
extern bool ra_screen_owes_alert(const RaScreen *screen);

/*
 * Build only the alert of an incompletely scored row.  Returns NULL unless ra_screen_owes_alert()
 * is true and the row needs an alert.
 */
extern RaDecided *ra_screen_alert_only(RaScreen *screen);

/*
 * Wait for the end of the transaction RaAnswer.uncounted.  Returns false if the screen's timeout or
 * lock_timeout comes first.
 */
extern bool ra_screen_await_uncounted(RaScreen *screen);

#endif							/* RA_SCREEN_DECIDE_H */
