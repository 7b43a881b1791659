/*
 * screening.h
 *	  The state of the trigger screen() for one statement and table.
 */
#ifndef RA_SCREENING_H
#define RA_SCREENING_H

#include "postgres.h"

#include "screen/row/state.h"

/*
 * Set up the statement's state at the trigger's first call, and store it in fn_extra.  It is freed
 * with the statement, after all row triggers have fired.
 */
extern RaScreening *ra_screening_begin(FunctionCallInfo fcinfo);

/* Return the milliseconds that a statement may wait for reserved rows */
extern int	ra_screening_patience(const RaScreenOptions *options);

/*
 * Make the statement fail if a later trigger turns a duplicate into a new row, which would then
 * bypass the screen.  Returns false if such a change cannot be detected.
 */
extern bool ra_screening_guard(RaScreening *statement);

/*
 * Register a scored new row and its decision until the statement ends.  The statement's later rows
 * then count it, and after_row.c finds the decision.  "marked" is the row with its result.
 */
extern void ra_screening_propose(RaScreening *statement, RaScreen *screen, HeapTuple marked);

#endif							/* RA_SCREENING_H */
