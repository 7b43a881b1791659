/*
 * event_time.h
 *	  Gives a payment its event time, and keeps a writer from choosing the window of a limit.
 */
#ifndef RA_SCREEN_EVENT_TIME_H
#define RA_SCREEN_EVENT_TIME_H

#include "postgres.h"

#include "screen/row/state.h"

/*
 * In a stream with a life cycle, write the time at which the screened row counts; "rows" has its old and new version.
 * That is the moment when a draft is released, or when an old row brings new money.  A row that takes room under a limit
 * keeps its time if the statement sets an earlier one.
 */
extern void ra_set_event_time(RaScreen *screen, RaRow rows[2]);

/* Does an update raise the amount of a row that has left the window of a limit? */
extern bool ra_rises_too_late(const RaRuleSet *rs, RaRow rows[2]);

/*
 * Without a life cycle, the screen writes no times.  So refuse a row whose amount an UPDATE has raised after it has left
 * the limit's window, unless it is so old that this is a correction of history.
 */
extern void ra_check_old_rise(const RaRuleSet *rs, const RaRule *limit, TupleTableSlot *row, int64 time);

/*
 * Raise an error if a stored row under a limit has a time that its writer may not choose, or if an UPDATE has taken
 * the row out of a present window, unless may_move is set.  "old" is the row before an UPDATE, or NULL.
 */
extern void ra_check_event_time(const RaRuleSet *rs, TupleTableSlot *old, TupleTableSlot *row, bool may_move);

#endif							/* RA_SCREEN_EVENT_TIME_H */
