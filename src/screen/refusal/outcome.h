/*
 * outcome.h
 *	  Tells the client of a screened row that could not be scored or is refused.
 */
#ifndef RA_SCREEN_OUTCOME_H
#define RA_SCREEN_OUTCOME_H

#include "postgres.h"

#include "screen/state.h"

/*
 * Count a failure of scoring, of a rule or of locking, and warn of it.  *told_once limits the
 * warnings about locking and missing nodes to one per statement.
 */
extern void ra_screen_report_failure(RaScreen *screen, bool *told_once);

/* Record the refusal; then raise an error, or return if the row is to be skipped */
extern void ra_screen_refuse(RaScreen *screen);

#endif							/* RA_SCREEN_OUTCOME_H */
