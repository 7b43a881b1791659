/*
 * outcome.h
 *	  Reports to the client that a screened row is refused, is held, or could not be scored.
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

/* Raise the error for a held row, and make the worker open a review unless the row has one */
pg_noreturn extern void ra_screen_hold(RaScreen *screen);

/* Raise the error for a stored row with the decision review or deny that would become paid */
pg_noreturn extern void ra_refuse_payout(int32 stream_id, Relation rel, TupleTableSlot *row,
										 RaDecision decision);

/*
 * Return the last line of a refusal's error detail, "Event: key", with its leading line break.  The
 * error for a held row has the same line.  The key of a row that is already stored is shown only to
 * a role that may read it.
 */
extern char *ra_name_row(int32 stream_id, TupleTableSlot *row, bool is_stored);

#endif							/* RA_SCREEN_OUTCOME_H */
