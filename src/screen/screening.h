/*
 * screening.h
 *	  The state of the trigger screen() for one statement and table.
 */
#ifndef RA_SCREENING_H
#define RA_SCREENING_H

#include "postgres.h"

#include "screen/row/state.h"

/*
 * Set up the state at the trigger's first call, and store it in fn_extra.  Its memory is freed with
 * the statement, after all row triggers have fired.
 */
extern RaScreening *ra_screening_begin(FunctionCallInfo fcinfo);

/* Return the milliseconds that a statement may wait for reserved rows */
extern int	ra_screening_patience(const RaScreenOptions *options);

/*
 * Make sure that no later trigger turns a duplicate into a new row that should have been refused.
 * Returns false if that would go unnoticed.
 */
extern bool ra_screening_guard(RaScreening *statement);

/* Register a new row that is going to be stored, until the end of the statement */
extern void ra_screening_propose(RaScreening *statement, RaScreen *screen);

#endif							/* RA_SCREENING_H */
