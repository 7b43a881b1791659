/*
 * outcome.h
 *	  Tells the client of a screened row that could not be scored, is refused or is held.
 */
#ifndef RA_SCREEN_OUTCOME_H
#define RA_SCREEN_OUTCOME_H

#include "postgres.h"

#include "base/compat.h"
#include "screen/row/state.h"

/*
 * Count a failure of scoring, of a rule or of locking, and warn of it.  *told_once limits the
 * warnings about locking and missing nodes to one per statement.
 */
extern void ra_screen_report_failure(RaScreen *screen, bool *told_once);

/* Record the refusal; then raise an error, or return if the row is to be skipped */
extern void ra_screen_refuse(RaScreen *screen);

/* Have a review opened for a row that is held, unless it has one, and raise an error */
pg_noreturn extern void ra_screen_hold(RaScreen *screen);

/* Raise the error for a stored row with the decision review or deny that would become paid */
pg_noreturn extern void ra_refuse_payout(int32 stream_id, Relation rel, TupleTableSlot *row,
										 RaDecision decision);

/*
 * Return the line with which the detail of a refusal ends, including its line break.  It names the row, as the error for a
 * held one does.  The key of a row that is already stored is shown only to a role that may read it.
 */
extern char *ra_name_row(int32 stream_id, TupleTableSlot *row, bool is_stored);

#endif							/* RA_SCREEN_OUTCOME_H */
