/*
 * event_time.h
 *	  Sets and checks event times, so that a client cannot evade a limit by choosing the time.
 */
#ifndef RA_SCREEN_EVENT_TIME_H
#define RA_SCREEN_EVENT_TIME_H

#include "postgres.h"

#include "screen/row/state.h"

/*
 * Set the event time of a screened row in a stream with a life cycle.  "rows" has its old and its
 * new version.  The row gets the present time when a draft is released, or when an UPDATE adds
 * money to a row that has left a limit's window.  A row that counts towards a limit keeps its time
 * if the statement sets an earlier one.
 */
extern void ra_set_event_time(RaScreen *screen, RaRow rows[2]);

/* Does an update raise the amount of a row that has left the window of a limit? */
extern bool ra_rises_too_late(const RaRuleSet *rs, RaRow rows[2]);

/*
 * Refuse an UPDATE that has raised the amount of a row which has left the limit's window.  This is
 * for streams without a life cycle, where the screen cannot give the row a new time.  A row of the
 * last day is accepted.  So is one that is old enough for the UPDATE to be a correction of history,
 * unless an end user makes it.
 */
extern void ra_check_old_rise(const RaRuleSet *rs, const RaRule *limit, TupleTableSlot *row, int64 time);

/*
 * Raise an error if a stored row in a stream with limits has a time that the current role may not
 * choose.  Unless may_move is set, also raise one if an UPDATE has moved the time of a row that
 * counts towards a limit backward or into the future.  "old" is the row before an UPDATE, or NULL.
 */
extern void ra_check_event_time(const RaRuleSet *rs, TupleTableSlot *old, TupleTableSlot *row, bool may_move);

#endif							/* RA_SCREEN_EVENT_TIME_H */
